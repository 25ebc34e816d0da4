//! When a release log confirms an image and its tag.

use jiff::{SignedDuration, Timestamp};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Digest, Tag, media_type};
use quorate_types::reason::Reason;

use super::{edit_votes, judge, log_of, record, sign};
use crate::policy::tests::samples::{SampleImage, SampleLog, sample_time};
use crate::policy::{ImageUnderCheck, Policy, ReleaseExpectations, Verdict};
use crate::release_log::check::{ReleaseLogQuery, TagToConfirm, can_pass_without_log};
use crate::release_log::{ReleaseLog, ReleaseLogEntry, ReleaseRecord};
use crate::tlog::{LogPolicy, SignedCheckpoint};

const TAG_RULES: &str = r#"tag = [
    { name = "latest", rule = "newest" },
    { name = "{major}.{minor}", rule = "newest" },
    { name = "edge", rule = "forward" },
    { name = "v*", rule = "immutable" },
]"#;
const V142: &str = "1 v1.4.2 v1.4.2";
const V150: &str = "2 v1.5.0 v1.5.0";
const V143: &str = "4 v1.4.3 v1.4.3";

/// A policy with [`TAG_RULES`] that has withdrawn the commit `f`.
fn policy() -> Policy {
    let (commit, config) = ("f".repeat(40), Digest::of(b""));
    let withdrawn =
        format!(r#"withdrawn = [{{ reason = "CVE", commit = "{commit}", configs = ["{config}"] }}]"#);
    SampleLog::new("owner").policy(&format!("{TAG_RULES}\n{withdrawn}"))
}

/// The record of a release that was promoted while the policy had withdrawn nothing.
fn logged(image: &str, commit: &str) -> ReleaseRecord {
    record(&SampleLog::new("owner").policy(""), image, commit)
}

/// The same release, with its tags in another repository.
fn in_staging(release: &ReleaseRecord) -> ReleaseRecord {
    let mut bytes = release.to_bytes();
    // The hash of that repository follows the index.
    let at = memchr::memmem::find(&bytes, release.index_digest().as_bytes()).unwrap() + 32;
    bytes[at..at + 32].copy_from_slice(Digest::of(b"ghcr.io/acme/staging").as_bytes());
    ReleaseRecord::parse(&bytes).unwrap()
}

/// A release whose votes name another repository.
fn of_another_project(image: &str, commit: &str) -> ReleaseRecord {
    let mut verdict = judge(&policy(), image, commit);
    verdict.group.as_mut().unwrap().name = "ghcr.io/acme/other".parse().unwrap();
    ReleaseRecord::from_verdict(&verdict).unwrap()
}

fn query<'a>(policy: &'a Policy, verdict: &'a Verdict) -> ReleaseLogQuery<'a> {
    ReleaseLogQuery::new(policy, &policy.release_logs()[0], verdict)
}

#[test]
fn a_signed_log_or_its_proof_shows_the_entry_of_a_release() {
    let policy = policy();
    let releases = [of_another_project("app", V150), logged("old", V142), logged("app", V150)];
    let [log, forged] = ["owner", "stranger"].map(|key| sign(&SampleLog::new(key), log_of(releases.clone())));
    let [app, unlogged] = ["app", "unlogged"].map(|image| judge(&policy, image, V150));
    let [app, unlogged] = [&app, &unlogged].map(|verdict| query(&policy, verdict));
    let entry = ReleaseLogEntry {
        log: "ghcr.io/acme/app".to_owned(),
        index: 2,
        size: 3,
        witnessed_at: sample_time(),
    };

    assert_eq!(app.find_in_log(&log), Ok(Some(entry.clone())));
    assert_eq!(app.find_in_log(&forged).unwrap_err().reason, Reason::AnchorInvalid);
    assert_eq!(unlogged.find_in_log(&log), Ok(None));
    assert_eq!(unlogged.refusal_for_missing_entry(&log).reason, Reason::AnchorMissing);
    for (log, count) in [(&log, "3 releases"), (&log_of([logged("old", V142)]), "one release")] {
        let detail = unlogged.refusal_for_missing_entry(log).detail;
        assert_eq!(detail, format!("the log `ghcr.io/acme/app` has {count}, but not this one"));
    }

    let proofs = [0, 1, 2].map(|index| log.inclusion_proof(index).unwrap());
    assert_eq!(app.find_in_proofs(&proofs), Some(entry));
    assert_eq!(app.find_in_proofs(&proofs[..2]), None);
}

#[test]
fn a_release_is_refused_if_the_log_has_another_result_of_its_build() {
    let policy = policy();
    // The log has the image for one commit, and its votes approve it for another.
    let verdict = judge(&policy, "app", V150);
    let check = |commit_of_other: &str| {
        let releases = [logged("app", V142), logged("fix", V143), logged("other", commit_of_other)];
        let (log, query) = (sign(&SampleLog::new("owner"), log_of(releases)), query(&policy, &verdict));
        query.check_contradictions(&log, &query.find_in_log(&log).unwrap().unwrap())
    };

    assert_eq!(check("3 main main"), Ok(()));
    for commit in [V142, V150] {
        let refusal = check(commit).unwrap_err();
        assert_eq!(refusal.reason, Reason::AnchorContradiction);
        assert!(refusal.detail.contains("entry 0") && refusal.detail.contains("entry 2"), "{refusal:?}");
    }
}

#[test]
fn only_a_trusted_checkpoint_within_max_age_confirms_a_tag() {
    let policy = policy();
    let verdict = judge(&policy, "app", V142);
    let check = |log: &ReleaseLog, now: Timestamp| {
        let result = query(&policy, &verdict).check_checkpoint_age(log, &"latest".parse().unwrap(), now);
        result.map_err(|refusal| refusal.reason)
    };
    let unsigned = log_of([logged("app", V142)]);
    let [log, forged] = ["owner", "stranger"].map(|key| sign(&SampleLog::new(key), unsigned.clone()));
    let limit = sample_time() + SignedDuration::from_hours(7 * 24);

    assert_eq!(check(&log, limit), Ok(()));
    assert_eq!(check(&log, limit + SignedDuration::from_secs(1)), Err(Reason::AnchorStale));
    assert_eq!(check(&forged, limit), Err(Reason::AnchorInvalid));
    assert_eq!(check(&unsigned, limit), Err(Reason::AnchorInvalid));
}

/// The indexes of the entries that are newer than the image `tagged` of `commit`, under the tag `latest`.
fn find_newer(commit: &str, releases: &[ReleaseRecord]) -> Vec<usize> {
    let (policy, log) = (policy(), log_of(releases.to_vec()));
    let verdict = judge(&policy, "tagged", commit);
    let entries = query(&policy, &verdict).find_newer_entries(
        &log,
        &"latest".parse().unwrap(),
        &verdict,
        sample_time(),
    );
    entries.iter().map(|entry| releases.iter().position(|one| one == entry.release).unwrap()).collect()
}

#[test]
fn each_newer_image_is_judged_once_and_the_newest_first() {
    let releases = [
        logged("minor", "3 v1.6.0 v1.6.0"),
        logged("major", "5 v1.5.1 v1.5.1"),
        logged("major", "6 v2.0.0 v2.0.0"),
        // Entries that do not raise the position of their image.
        logged("major", "6 v2.0.0+2 v2.0.0+2"),
        logged("minor", "7 v1.5.2 v1.5.2"),
    ];
    assert_eq!(find_newer(V150, &releases), [2, 0]);
}

#[test]
fn only_a_valid_later_release_of_the_same_repository_is_newer() {
    const V160: &str = "3 v1.6.0 v1.6.0";
    for (what, release, is_newer) in [
        ("a higher version", logged("new", V160), true),
        ("a lower version", logged("new", V143), false),
        ("the same version", logged("new", V150), false),
        ("the same image", logged("tagged", V160), false),
        ("a withdrawn release", logged("new", "f v1.6.0 v1.6.0"), false),
        ("a release in staging", in_staging(&logged("new", V160)), false),
        ("another project", of_another_project("new", V160), false),
    ] {
        assert_eq!(find_newer(V150, &[logged("tagged", V150), release]) == [1], is_newer, "{what}");
    }
}

#[test]
fn a_repository_without_releases_of_its_own_follows_its_source() {
    let [tagged, new] = [logged("tagged", V142), logged("new", V150)].map(|release| in_staging(&release));
    assert_eq!(find_newer(V142, &[tagged, new, of_another_project("other", V143)]), [1]);
}

#[test]
fn a_higher_version_of_each_form_is_newer_whatever_its_sequence_is() {
    for (current, commit, is_newer) in [
        ("2 v1.4 v1.4", "3 v1.5 v1.5", true),
        ("2 v1.4 v1.4", "1 v1.5 v1.5", true),
        ("2 v1.4.2 v1.4.2", "3 v1.4.2.1 v1.4.2.1", true),
        ("2 v1.4.2 v1.4.2", "3 v1.5 v1.5", true),
        ("2 v1.4.2.1 v1.4.2.1", "3 v1.4.2 v1.4.2", false),
        ("2 v1.4.2 v1.4.2", "3 v1.5.0rc1 v1.5.0rc1", false),
    ] {
        assert_eq!(
            find_newer(current, &[logged("new", commit)]) == [0],
            is_newer,
            "{commit} after {current}"
        );
    }
}

/// The result for a tag that names `tagged`, if the log has `release`, and the registry returns `served` for it.
fn confirm_tag(
    tag: &str,
    tagged: &SampleImage,
    release: ReleaseRecord,
    served: Option<&SampleImage>,
) -> &'static str {
    let (policy, log, tag) = (policy(), log_of([release]), tag.parse::<Tag>().unwrap());
    let judge = |image: &SampleImage| image.verdict(&policy, &ReleaseExpectations::for_tagged_release(&tag));
    let current = judge(tagged);
    let query = query(&policy, &current);
    assert_eq!(query.tag_to_confirm(&tag), Some(TagToConfirm::Mutable(&tag)));

    let entries = query.find_newer_entries(&log, &tag, &current, sample_time());
    let Some(entry) = entries.first() else { return "newest" };
    match query.refuse_if_outdated(&tag, entry, &current, served.map(judge).as_ref()) {
        Ok(None) => "stays",
        Ok(Some(refusal)) => refusal.reason.code(),
        Err(error) if error.kind() == ErrorKind::Undecided => "undecided",
        Err(error) => panic!("{error}"),
    }
}

#[test]
fn a_mutable_tag_must_name_the_newest_release_that_it_accepts() {
    let fix = SampleImage::new("fix", &[V143]);
    for (tag, commits, expected) in [
        ("latest", &[V142][..], "tag-outdated"),
        ("latest", &[V142, V150, "3 main main"], "newest"),
        ("1.4", &[V142, V150], "tag-outdated"),
        ("1.5", &[V142, V150], "newest"),
    ] {
        let tagged = SampleImage::new("tagged", commits);
        assert_eq!(confirm_tag(tag, &tagged, logged("fix", V143), Some(&fix)), expected, "{tag} {commits:?}");
    }
}

#[test]
fn a_release_that_needs_a_vote_for_a_prerelease_keeps_its_position() {
    const MIXED: &str = "4 main v1.5.0-rc.1";
    let mixed = SampleImage::new("mixed", &[MIXED]);
    for (commit, expected) in [("3 main main", "tag-outdated"), ("5 main main", "newest")] {
        let tagged = SampleImage::new("tagged", &[commit]);
        assert_eq!(
            confirm_tag("latest", &tagged, logged("mixed", MIXED), Some(&mixed)),
            expected,
            "{commit}"
        );
    }
}

#[test]
fn neither_a_registry_nor_a_builder_keeps_an_old_tag_valid() {
    let tagged = SampleImage::new("tagged", &[V142]);
    let confirm = |served: Option<&SampleImage>| confirm_tag("latest", &tagged, logged("fix", V143), served);
    for (what, commits, expected) in [
        ("further votes", &[V143, "5 main main"][..], "tag-outdated"),
        ("too few votes", &["4 v1.4.3"], "undecided"),
        ("only votes without a version", &["5 main main"], "undecided"),
        ("only votes for the tagged version", &[V142], "undecided"),
        ("a dissent about another commit", &["5 main main !main"], "undecided"),
        ("a dissent about the logged commit", &["4 v1.4.3 v1.4.3 !v1.4.3"], "undecided"),
        ("one vote for a withdrawn commit", &[V143, "f main"], "undecided"),
        ("votes for a withdrawn commit", &[V143, "f main main"], "undecided"),
    ] {
        assert_eq!(confirm(Some(&SampleImage::new("fix", commits))), expected, "{what}");
    }

    assert_eq!(confirm(None), "undecided", "no index");
    let mut fix = SampleImage::new("fix", &[V143]);
    fix.candidate = ImageUnderCheck::from_manifest_bytes(
        fix.candidate.repository().clone(),
        media_type::INDEX,
        fix.candidate.bytes().to_vec(),
    );
    fix.candidate.add_manifest(&fix.candidate.manifest_descriptors()[0].clone(), None);
    assert_eq!(confirm(Some(&fix)), "undecided", "no manifest");
}

#[test]
fn an_undecided_tag_names_the_problem_of_the_newer_release() {
    let (policy, log, tag) = (policy(), log_of([logged("fix", V143)]), "latest".parse::<Tag>().unwrap());
    let judge = |image: &str, commits: &[&str]| {
        SampleImage::new(image, commits).verdict(&policy, &ReleaseExpectations::for_tagged_release(&tag))
    };
    let current = judge("tagged", &[V142]);
    let query = query(&policy, &current);
    let entries = query.find_newer_entries(&log, &tag, &current, sample_time());

    for (commits, problem) in [
        (&["4 v1.4.3 v1.4.3 !v1.4.3"][..], "a builder disputes it"),
        (&[V143, "f main main"], "the policy refuses the image"),
        (&["4 v1.4.3"], "does not return it with all its votes"),
    ] {
        let error =
            query.refuse_if_outdated(&tag, &entries[0], &current, Some(&judge("fix", commits))).unwrap_err();
        assert!(error.to_string().contains(problem), "{commits:?}: {error}");
    }
}

/// `promote` moves a `forward` tag between two builds of one commit in both directions.
#[test]
fn a_later_build_of_the_same_commit_does_not_outdate_a_forward_tag() {
    let tagged = SampleImage::new("tagged", &["1 main main"]);
    for (commit, expected) in [("1 main main", "stays"), ("2 main main", "tag-outdated")] {
        let later = edit_votes(SampleImage::new("later", &[commit]), |vote| vote.build.sequence = 9);
        let release = ReleaseRecord::from_verdict(&later.verdict(&policy(), &ReleaseExpectations::default()));
        assert_eq!(confirm_tag("edge", &tagged, release.unwrap(), Some(&later)), expected, "{commit}");
    }
}

#[test]
fn a_version_tag_that_no_vote_confirms_must_not_belong_to_another_entry() {
    let policy = policy();
    let log = log_of([logged("tagged", V142), logged("other", V150)]);
    let verdict =
        SampleImage::new("tagged", &[V142, "3 main main"]).verdict(&policy, &ReleaseExpectations::default());
    let query = query(&policy, &verdict);
    let [own, taken, free] = ["v1.4.2", "v1.5.0", "v1.6.0"].map(|tag| tag.parse::<Tag>().unwrap());

    assert_eq!(query.tag_to_confirm(&own), None);
    assert_eq!(query.tag_to_confirm(&taken), Some(TagToConfirm::OtherVersion(&taken)));
    assert_eq!(query.check_version_tag(&log, &taken).unwrap_err().reason, Reason::TagVersion);
    assert_eq!(query.check_version_tag(&log, &free), Ok(()));
    assert_eq!(query.check_version_tag(&log, &own), Ok(()));
}

#[test]
fn only_an_outage_passes_and_only_if_the_policy_allows_it() {
    assert!(can_pass_without_log(true, &Error::outage("503")));
    assert!(!can_pass_without_log(true, &Error::undecided("another chain")));
    assert!(!can_pass_without_log(false, &Error::outage("503")));
}

/// Invariant 1.
#[test]
fn too_many_newer_entries_leave_a_tag_undecided() {
    let policy = policy();
    let verdict = judge(&policy, "app", V142);
    let error = query(&policy, &verdict).too_many_newer_error(&"latest".parse().unwrap(), 99);
    assert_eq!(error.kind(), ErrorKind::Undecided);
    assert!(!can_pass_without_log(true, &error));
}

#[test]
fn a_checkpoint_needs_a_valid_cosignature_unless_its_policy_requires_none() {
    let keys = SampleLog::new("owner");
    let [own, other] = [V142, V150].map(|commit| keys.sign(&log_of([logged("app", commit)])));
    let [(note, valid), (_, invalid)] =
        [&own, &other].map(|signed| signed.text().split_at(signed.text().rfind('\u{2014}').unwrap()));

    for (quorum, cosignature, expected) in [
        ("one", valid, Ok(Some(sample_time()))),
        ("one", invalid, Err("the cosignature of one.test is invalid")),
        ("one", "", Err("too few witnesses cosigned it; it lacks: one.test")),
        ("none", "", Ok(None)),
    ] {
        let policy: LogPolicy =
            keys.policy_file().replace("quorum one", &format!("quorum {quorum}")).parse().unwrap();
        let signed = SignedCheckpoint::parse(&format!("{note}{cosignature}")).unwrap();
        assert_eq!(policy.verify_cosignature_time(signed.checkpoint()), expected.map_err(str::to_owned));
    }
}
