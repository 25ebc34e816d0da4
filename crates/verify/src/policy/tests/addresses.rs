//! The repository and source that a new vote names after a project has moved.

use super::sample_changes::WITH_PROVENANCES;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_key;
use crate::attestation::{CertificateIdentity, Signer, SubjectAlternativeName};
use crate::policy::decision::address::{NewVote, ReleaseAddress};

const NEW: &str = "git+https://github.com/acme/app";
const NEW_IN_CAPITALS: &str = "git+https://github.com/Acme/App";
const OLD: &str = "git+https://git.example/app";
const FORK: &str = "git+https://git.example/fork";

/// Runs `check` on the new vote of `signer` for the commit `1` of `main`, which it has built from [`NEW`].
fn with_new_vote<T>(lines: &str, signer: &Signer, check: impl Fn(NewVote<'_>) -> T) -> T {
    let policy =
        sample_policy(&format!("quorum = 2\nrefs = ['main', 'v*']\n{WITH_PROVENANCES}\n{lines}"), "");
    let own = SampleImage::new("app", &["1 - - main"]).with_source(NEW);
    check(NewVote { policy: &policy, statement: own.evidence.attestations[0].statement(), signer })
}

/// The address that `signer` chooses, given the statements about `image`.
fn choose_address(lines: &str, signer: &Signer, image: &SampleImage) -> ReleaseAddress {
    with_new_vote(lines, signer, |vote| vote.choose_address(&image.evidence, sample_time()))
}

fn third_builder() -> Signer {
    sample_key("basement").into()
}

fn votes_under(source: &str, commit: &str) -> SampleImage {
    SampleImage::new("app", &[commit]).with_source(source)
}

#[test]
fn a_new_vote_names_the_source_with_the_most_support() {
    let sources = format!("sources = [{NEW:?}, {OLD:?}]");
    for (why, under_old, under_new, expected) in [
        ("no vote exists", "1 -", "1 -", NEW),
        ("another operator has voted", "1 main", "1 -", OLD),
        ("the builder's own source wins a tie", "1 main", "1 - main", NEW),
        ("votes for the same ref come first", "1 main", "1 v1.0.0 v1.0.0", OLD),
        ("then the number of operators", "1 v1.0.0 v1.0.0", "1 v1.0.0", OLD),
        ("then the builder's earlier vote", "1 - - main", "1 -", OLD),
        ("which is less than a vote of another operator", "1 v1.0.0", "1 - - main", OLD),
        ("a vote for another commit is no support", "2 main", "1 -", NEW),
        ("nor is a rejected vote", "1 feature", "1 -", NEW),
    ] {
        let votes = || votes_under(OLD, under_old).with_statements_of(votes_under(NEW, under_new));
        for image in [votes(), votes().with_provenances_of("github")] {
            let address = choose_address(&sources, &third_builder(), &image);
            assert_eq!(address.source.as_deref(), Some(expected), "{why}");
        }
    }

    let after_dissent = choose_address(&sources, &third_builder(), &votes_under(OLD, "1 !main"));
    assert_eq!(after_dissent.source.as_deref(), Some(NEW));
}

#[test]
fn a_new_vote_follows_other_votes_to_a_former_repository() {
    let former = "docker.io/acme/app";
    let image = votes_under(NEW, "1 main").change_statements(|vote| vote.name = former.parse().unwrap());
    let choose = |lines: &str| choose_address(lines, &third_builder(), &image).repository.to_string();

    assert_eq!(choose(&format!("names = ['ghcr.io/acme/app', {former:?}]")), former);
    assert_eq!(choose(""), "ghcr.io/acme/app");
}

#[test]
fn a_builder_only_names_another_source_if_the_policy_lists_both() {
    let both = format!("sources = [{NEW:?}, {OLD:?}]");
    for (lines, repository, source, expected) in [
        (both.as_str(), "ghcr.io/acme/app", Some(OLD), true),
        (&both, "ghcr.io/acme/other", Some(OLD), false),
        (&both, "ghcr.io/acme/app", Some(FORK), false),
        ("", "ghcr.io/acme/app", Some(NEW_IN_CAPITALS), true),
        ("", "ghcr.io/acme/app", Some(OLD), false),
        ("", "ghcr.io/acme/app", None, false),
    ] {
        let address =
            ReleaseAddress { repository: repository.parse().unwrap(), source: source.map(Into::into) };
        let can_name = with_new_vote(lines, &third_builder(), |vote| vote.can_name(&address));
        assert_eq!(can_name, expected, "{address:?} with {lines:?}");
    }

    let beside_fork = choose_address("", &third_builder(), &votes_under(FORK, "1 main main"));
    assert_eq!(beside_fork.source.as_deref(), Some(NEW));
}

#[test]
fn a_first_vote_has_the_letter_case_of_the_policy() {
    for (sources, expected) in [(&[NEW_IN_CAPITALS][..], NEW_IN_CAPITALS), (&[NEW_IN_CAPITALS, NEW], NEW)] {
        let address =
            choose_address(&format!("sources = {sources:?}"), &third_builder(), &votes_under(NEW, "1 -"));
        assert_eq!(address.source.as_deref(), Some(expected), "{sources:?}");
    }
}

#[test]
fn a_keyless_vote_keeps_the_source_of_its_certificate() {
    const JOB: &str = "https://git.example/ci/.ci/build.yml@refs/heads/main";
    let job = Signer::Certificate(Box::new(CertificateIdentity {
        issuer: "https://ci.example".to_owned(),
        san: SubjectAlternativeName::Uri(JOB.to_owned()),
        claims: [].into(),
    }));

    for (claims, other_vote, expected) in [
        ("source", "1 main", NEW),
        ("source", "1 -", NEW),
        ("workflow", "1 main", OLD),
        ("workflow", "1 -", NEW_IN_CAPITALS),
    ] {
        let lines = format!(
            "sources = [{NEW_IN_CAPITALS:?}, {OLD:?}]\n[[builder]]\nname = 'ci'\noperator = 'CI'\n\
             issuer = 'https://ci.example'\nsan = {JOB:?}\nclaims = {claims:?}"
        );
        let address = choose_address(&lines, &job, &votes_under(OLD, other_vote));
        assert_eq!(address.source.as_deref(), Some(expected), "{claims}, {other_vote}");
    }
}

#[test]
fn only_a_counted_vote_for_the_same_release_has_another_nar_hash() {
    let own = SampleImage::new("app", &["1 - - main"]);
    let equal = own.evidence.attestations[0].statement();
    let mut other = equal.clone();
    other.build.content.nar_hash = quorate_types::nix::NarHash::from_bytes([9; 32]);

    for (lines, statement, votes, expected) in [
        ("", &other, "1 main", Some("github")),
        ("", equal, "1 main", None),
        ("agree = 'image'", &other, "1 main", None),
        ("", &other, "2 main", None),
        ("", &other, "1 feature", None),
    ] {
        let policy = sample_policy(&format!("quorum = 2\nrefs = ['main']\n{lines}"), "");
        let image = SampleImage::new("app", &[votes]);
        let vote = NewVote { policy: &policy, statement, signer: &third_builder() };
        let found = vote.find_other_nar_hash(&image.evidence, sample_time());
        assert_eq!(found.map(|(builder, _)| builder.name.as_str()), expected, "{lines} {votes}");
    }
}
