//! The rules of the policy's model that no verdict of the other tests shows.

use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Repository, Slot};

use super::samples::{SampleImage, SampleLog, sample_policy};
use super::vectors::sample_key;
use crate::policy::parser::error::table_error;
use crate::policy::question::CommitHints;
use crate::policy::{AgreementLevel, Policy, ReleaseExpectations, TransparencyLevel, VerdictPurpose};

fn parse_repository(name: &str) -> Repository {
    format!("ghcr.io/acme/{name}").parse().unwrap()
}

fn image_table(name: &str, lines: &str) -> String {
    format!(
        "[[image]]\nrepository = 'ghcr.io/acme/{name}'\nplatforms = ['linux/amd64']\nquorum = 2\n{lines}\n"
    )
}

#[test]
fn a_repository_only_agrees_on_images_if_all_its_rules_do() {
    for (first, second, expected) in [
        ("image", "image", AgreementLevel::Image),
        ("image", "build", AgreementLevel::Build),
        ("build", "image", AgreementLevel::Build),
    ] {
        let second = image_table("app", &format!("targets = ['cuda']\nagree = '{second}'"));
        let policy =
            sample_policy(&format!("quorum = 2\ntargets = ['app']\nagree = '{first}'\n{second}"), "");
        assert_eq!(policy.agreement(&parse_repository("app")), expected);
        let for_target = |target| policy.agreement_for_target(&parse_repository("app"), target);
        let own_levels = policy.image_rules().iter().map(|rule| rule.agree);
        assert!(own_levels.eq([Some("app"), Some("cuda")].map(for_target)));
        assert_eq!([None, Some("other")].map(for_target), [expected; 2]);
        assert_eq!(policy.agreement(&parse_repository("without-rule")), AgreementLevel::Build);
    }
}

#[test]
fn a_release_log_applies_to_the_images_that_it_lists_or_else_to_all() {
    for (images, expected) in [
        ("", [true, true, true]),
        ("images = ['ghcr.io/acme/app']", [true, false, false]),
        ("images = ['ghcr.io/acme/tools/*']", [false, true, true]),
        ("images = ['ghcr.io/acme/tools/one']", [false, true, false]),
    ] {
        let lines = format!(
            "quorum = 2\n{}[[anchor]]\nlog = 'log'\nmax_age = '7d'\n{images}",
            image_table("tools/*", "")
        );
        let policy = sample_policy(&lines, &SampleLog::new("owner").policy_file());

        let repositories = ["app", "tools/one", "tools/two"].map(parse_repository);
        assert_eq!(
            repositories.each_ref().map(|one| policy.requires_log_or_contract(one)),
            expected,
            "{images}"
        );
        assert_eq!(
            repositories.each_ref().map(|one| policy.release_logs_for(one).len() == 1),
            expected,
            "{images}"
        );
    }
}

#[test]
fn a_withdrawn_digest_counts_in_all_rules_and_a_commit_only_in_its_own() {
    let image = SampleImage::new("app", &["a main main"]);
    let vote = image.evidence.attestations[0].statement();
    let other = SampleImage::new("other", &["a main"]).candidate.digest();
    let is_withdrawn =
        |policy: Policy| image.verdict(&policy, &ReleaseExpectations::default()).is_withdrawn();

    for (fields, in_own_rule, in_other_rule) in [
        (format!("configs = ['{}']", vote.build.content.config_digest), true, true),
        (format!("configs = ['{}']", vote.subject), true, true),
        (format!("configs = ['{}']", image.candidate.digest()), true, true),
        (format!("configs = ['{other}'], commit = '{}'", vote.build.commit), true, false),
        (format!("configs = ['{other}']"), false, false),
    ] {
        let entry = format!("withdrawn = [{{ reason = 'CVE', {fields} }}]");
        let rules = [entry.clone(), image_table("web", &entry)];
        let found = rules.map(|lines| is_withdrawn(sample_policy(&format!("quorum = 2\n{lines}"), "")));
        assert_eq!(found, [in_own_rule, in_other_rule], "{fields}");
    }
}

#[test]
fn a_builder_has_its_slots_and_its_keys_that_are_not_revoked() {
    let policy = sample_policy(
        "quorum = 2\n[[builder]]\nname = 'own'\noperator = 'own'\nslots = ['one', 'two']\nkeys = [\
         { key = 'stolen.pub', revoked = 'compromised' }, { key = 'lost.pub', revoked = { from = 2100-01-01T00:00:00Z } }, \
         { key = 'own.pub' }]",
        "",
    );

    assert_eq!(policy.builders()[0].unrevoked_keys().collect::<Vec<_>>(), [&sample_key("own")]);
    let slots = policy.slots();
    assert_eq!(
        slots.iter().map(Slot::as_str).collect::<Vec<_>>(),
        ["one", "two", "github", "garnix", "basement"]
    );
}

#[test]
fn each_level_of_transparency_is_read_as_it_is_written() {
    for level in TransparencyLevel::ALL {
        let policy = sample_policy(&format!("quorum = 2\n{}", level.to_policy_table()), "");
        assert_eq!(TransparencyLevel::required_by(&policy.trusts()["default"]), level);
        assert_eq!(level.has_log(), level.as_str().starts_with("rekor"));
        assert_eq!(level.to_policy_table().is_empty(), level == TransparencyLevel::Rekor);
    }
}

#[test]
fn the_values_of_a_rule_are_shown_as_they_are_written() {
    const FIELDS: [&str; 8] = [
        "sourceUri",
        "ref",
        "target",
        "builtAt",
        "flakeLockHash",
        "closureManifest",
        "substituters",
        "invocation",
    ];

    for (agree, kind, git_tags) in [
        ("build", "immutable", "v{version}"),
        ("image", "forward", "web/{version}"),
        ("image", "newest", "{version}-web"),
    ] {
        let lines = format!(
            "quorum = 2\nagree = '{agree}'\ngit_tags = '{git_tags}'\nrequired_fields = {FIELDS:?}\n\
             tag = [{{ name = 'latest', rule = '{kind}' }}]"
        );
        let policy = sample_policy(&lines, "");
        let rule = &policy.image_rules()[0];

        assert_eq!(rule.repository(), "ghcr.io/acme/app");
        assert_eq!((rule.agree.as_str(), rule.tag_rules()[0].kind.as_str()), (agree, kind));
        assert_eq!(rule.git_tags.to_string(), git_tags);
        assert_eq!(rule.required_fields.iter().map(|field| field.as_str()).collect::<Vec<_>>(), FIELDS);
    }
}

#[test]
fn a_repository_only_has_a_form_of_git_tags_if_all_its_rules_have_it() {
    for (second, expected) in [("web-v{version}", "web-v{version}"), ("cuda-v{version}", "v{version}")] {
        let second = image_table("app", &format!("targets = ['cuda']\ngit_tags = '{second}'"));
        let policy = sample_policy(
            &format!("quorum = 2\ntargets = ['app']\ngit_tags = 'web-v{{version}}'\n{second}"),
            "",
        );
        assert_eq!(policy.git_tags_for(&parse_repository("app")).to_string(), expected);
    }
}

#[test]
fn a_rule_lists_its_refs_and_those_of_its_tags_with_their_full_names() {
    let policy = sample_policy(
        "quorum = 2\nrefs = ['main', 'refs/tags/*']\ntag = [{ name = 'latest', rule = 'newest', refs = ['v*'] }]",
        "",
    );
    assert_eq!(
        policy.image_rules()[0].list_ref_patterns(),
        ["main", "refs/heads/main", "refs/tags/*", "v*", "refs/tags/v*"].into()
    );
}

#[test]
fn the_tag_in_the_name_of_an_image_reaches_the_decision() {
    let digest = SampleImage::new("app", &["a main"]).candidate.digest();
    let tag = || "1.4.2".parse().unwrap();
    for (suffix, resolved, purpose, source) in [
        (":1.4.2".to_owned(), Some(tag()), VerdictPurpose::Verify, Some(tag())),
        (format!(":1.4.2@{digest}"), None, VerdictPurpose::VerifyPinned(tag()), Some(tag())),
        (format!("@{digest}"), None, VerdictPurpose::Verify, None),
    ] {
        let image: ImageName = format!("ghcr.io/acme/app{suffix}").parse().unwrap();
        let expected = ReleaseExpectations::default().with_tag_of(&image);
        assert_eq!((expected.tag, expected.purpose), (resolved, purpose), "{suffix}");
        assert_eq!(CommitHints::for_image(&image).source_tag, source, "{suffix}");
    }
}

#[test]
fn an_error_does_not_repeat_a_password_in_the_name_of_its_table() {
    for (table, place) in [
        ("[[image]] r.example/app", "[[image]] r.example/app"),
        ("[[image]] me:secret@r.example/app", "[[image]]"),
    ] {
        assert_eq!(table_error(table, "wrong").to_string(), format!("{place}: wrong"));
    }
}
