//! `--adopt previous`: tags leave the last release from before the first vote.

use quorate_bed::{Fault, Registry, RegistryOptions};
use quorate_support::{ProgramOutput, Release, TestEnv};
use snapbox::str;

use super::steps::{LINE_RULES, list_writes, promote_traced, tag_result};

const PREVIOUS: [&str; 2] = ["--adopt", "previous"];

fn start() -> TestEnv {
    TestEnv::start().with_one_platform().with_rules(LINE_RULES)
}

fn tag_by_hand(env: &TestEnv, digest: &str, tags: &str) {
    for tag in tags.split(' ') {
        env.move_tag_by_hand(tag, digest);
    }
}

fn push_old_release(env: &TestEnv, sequence: &str, tags: &str) -> Release {
    let release = env.assemble_commit(sequence);
    tag_by_hand(env, &release.digest, tags);
    release
}

/// The option changes nothing about the refusal.
#[track_caller]
fn assert_refused(env: &TestEnv, release: &Release, tag: &str) {
    let refused = promote_traced(env, release, &PREVIOUS).exits(1);
    assert_eq!(list_writes(env), [""; 0]);
    assert_eq!(tag_result(&refused.json(), tag)["reason"], "tag-unverified");
    assert_eq!(refused.json()["tags"], env.promote(release, &[]).exits(1).json()["tags"]);
}

#[track_caller]
fn assert_no_warning(output: ProgramOutput) {
    assert_eq!(output.exits(0).stderr, "");
}

#[test]
fn an_image_that_is_not_the_previous_release_keeps_its_tag() {
    for (under_latest, other) in [
        ("latest", "1.4.1"),
        ("latest 1.4 1", "nightly"),
        ("latest 1.4.0", "1.4.1"),
        ("latest 1.4.1 1.5.0", "20.04.1"),
        ("latest 1.5.0", "1.4.1"),
        ("latest 1.4.1 1.5", "nightly"),
        ("latest 1.4.1-rc.1", "1.4.1"),
        ("latest 1.5.0-rc.1", "1.4.1"),
        ("latest v1.4.2", "1.4.1"),
    ] {
        let env = start();
        push_old_release(&env, "1", under_latest);
        push_old_release(&env, "2", other);
        assert_refused(&env, &env.approved_version("1.4.2", "10"), "latest");
    }
}

#[test]
fn a_higher_tag_on_another_image_and_a_prerelease_do_not_stop_the_first_release() {
    for (under_latest, other) in
        [("latest 1.4.1", "20.04.1"), ("latest 1.4.1", "1.5.0"), ("latest 1.4.2-rc0", "1.4.1")]
    {
        let env = start();
        push_old_release(&env, "1", under_latest);
        push_old_release(&env, "2", other);

        let release = env.approved_version("1.4.2", "10");
        env.promote(&release, &PREVIOUS).exits(0);
        assert_eq!(env.tag_digest("latest"), Some(release.digest), "{under_latest}, {other}");
    }
}

#[test]
fn a_release_without_a_version_has_no_previous_release() {
    let env = start();
    push_old_release(&env, "1", "latest 1.4.1");
    assert_refused(&env, &env.approved_ref("refs/heads/main", "10"), "latest");
}

#[test]
fn an_image_with_any_statement_keeps_its_tag() {
    let disputed = start();
    let old = push_old_release(&disputed, "1", "latest 1.4.1");
    disputed.dissent(&old, "basement", "refs/tags/v1.4.1", "1");

    let with_newer_vote = start();
    let old = push_old_release(&with_newer_vote, "1", "latest 1.4.1");
    with_newer_vote.vote(&old, "github", "refs/tags/v2.0.0", "1");

    let with_former_builder = start();
    let old = push_old_release(&with_former_builder, "1", "latest 1.4.1");
    with_former_builder.vote(&old, "basement", "refs/tags/v2.0.0", "1");
    let policy = with_former_builder.read_policy();
    with_former_builder.write_policy(policy.split_once("[[builder]]\nname = \"basement\"").unwrap().0);

    // The policy requires an index, so a verdict reads no votes for this image.
    let without_index = start();
    let old = without_index.candidate_with_one_vote("refs/tags/v2.0.0", "1");
    tag_by_hand(&without_index, &old.images[0].manifest_digest, "latest 1.4.1");

    for env in [disputed, with_newer_vote, with_former_builder, without_index] {
        assert_refused(&env, &env.approved_version("1.4.2", "10"), "latest");
    }
}

#[test]
fn a_failed_read_is_no_lack_of_votes() {
    let former = Registry::start(RegistryOptions::default());
    let env = TestEnv::start().with_one_platform();
    env.add_rules(&format!("names = [\"{}\", \"{}/acme/app\"]", env.repository(), former.host()));
    let old = push_old_release(&env, "1", "latest 1.4.1");
    let new = env.approved_version("1.4.2", "10");

    let votes = format!("referrers/{}", old.images[0].manifest_digest);
    let own = &env.bed.registry;
    for (registry, path) in [(own, "tags/list"), (own, "manifests/1.4.1"), (own, &votes), (&former, &votes)] {
        registry.add_fault(Fault::status(403).path(path));
        let failed = promote_traced(&env, &new, &PREVIOUS);
        assert_eq!((failed.code, list_writes(&env)), (3, vec![]), "{path}: {}", failed.stderr);
        registry.clear_faults();
    }

    former.add_fault(Fault::status(403).path(&votes));
    env.promote(&new, &PREVIOUS).exits(3).notes(&format!("\n--adopt {}", old.digest));
    env.promote(&new, &["--adopt", &format!("previous,{}", old.digest), "--dry-run"]).exits(0);
    former.clear_faults();
    env.promote(&new, &PREVIOUS).exits(0);
}

#[test]
fn a_blocked_image_needs_its_digest() {
    let env = start();
    let old = push_old_release(&env, "1", "latest 1.4.1");
    let new = env.approved_version("1.4.2", "10");
    env.bed
        .registry
        .add_fault(Fault::status(412).path(&format!("manifests/{}", old.images[0].manifest_digest)));

    env.promote(&new, &PREVIOUS).exits(3).notes("which the registry blocks").notes(&old.digest);
    assert_eq!(env.tag_digest("latest"), Some(old.digest));
}

#[test]
fn a_backport_takes_no_tag_from_a_higher_version_without_votes() {
    let env = start();
    push_old_release(&env, "1", "1.3.0 1.3");
    let newer = push_old_release(&env, "2", "1.4.1 1.4 1 latest");
    let fix = env.approved_version("1.3.1", "10");

    let refused = promote_traced(&env, &fix, &PREVIOUS).exits(1).notes("--tag 1.3,1.3.1");
    assert_eq!(list_writes(&env), [""; 0]);
    assert!(!refused.stderr.contains("warning"), "{}", refused.stderr);
    for tag in ["1", "latest"] {
        assert_eq!(tag_result(&refused.json(), tag)["reason"], "tag-unverified");
    }

    env.promote(&fix, &["--adopt", "previous", "--tag", "1.3,1.3.1"]).exits(0);
    assert_eq!(["1.3", "1"].map(|tag| env.tag_digest(tag)), [Some(fix.digest), Some(newer.digest)]);
}

#[test]
fn publish_does_not_accept_the_value() {
    let env = start();
    let arguments = ["publish", &env.repository(), "--to", &format!("{}-public", env.repository())];
    env.quorate(&[&arguments[..], &PREVIOUS].concat()).exits(2).notes("invalid value 'previous'");
    env.quorate_with(&arguments, &[("QUORATE_ADOPT", "previous")]).exits(2).notes("invalid value 'previous'");
}

#[test]
fn one_value_serves_the_first_release_a_backport_and_later_releases() {
    let env = start();
    push_old_release(&env, "1", "1.3.0 1.3");
    let old = push_old_release(&env, "2", "1.4.1 1.4 1 latest");
    assert_no_warning(env.promote(&env.approved_version("1.4.2-rc.1", "9"), &PREVIOUS));

    let first = env.approved_version("1.4.2", "10");
    env.promote(&first, &["--adopt", "previous", "--dry-run", "--quiet"])
        .exits(0)
        .notes("warning: `1`, `1.4`, `latest` would leave the image of `1.4.1`");
    assert_eq!(env.tag_digest("latest"), Some(old.digest));
    env.quorate(&["promote", &first.reference, "--adopt", "previous"]).shows(str![[r#"
--- stdout
✓ promoted  server1.example/acme/app
  version 1.4.2, commit 4a44dc153642, sequence 10
  sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa

platform     votes         github     garnix     basement
linux/amd64  2 (2 needed)  ✓ counted  ✓ counted  · missing

✓ 1       sha256:bbbbbbbbbbbb… → 1.4.2 (`--adopt`)
✓ 1.4     sha256:bbbbbbbbbbbb… → 1.4.2 (`--adopt`)
✓ 1.4.2   new
✓ latest  sha256:bbbbbbbbbbbb… → 1.4.2 (`--adopt`)
--- stderr
warning: `1`, `1.4`, `latest` left the image of `1.4.1`, which has no votes (`--adopt previous`). If that is not your release from before the first vote, find out who pushed sha256:bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb
--- exit code 0

"#]]);
    assert_no_warning(env.promote(&first, &PREVIOUS));

    let fix = env.approved_version("1.3.1", "20");
    let report =
        env.promote(&fix, &PREVIOUS).exits(0).notes("warning: `1.3` left the image of `1.3.0`").json();
    assert_eq!(tag_result(&report, "1.3")["allowed"], "adopt");
    assert_eq!(["1.3", "1"].map(|tag| env.tag_digest(tag)), [Some(fix.digest), Some(first.digest)]);

    let later = env.approved_version("1.5.0", "30");
    assert_no_warning(env.promote(&later, &PREVIOUS));
    assert_eq!(env.tag_digest("latest"), Some(later.digest));
}

#[test]
fn the_previous_release_can_be_a_single_image_with_another_spelling_of_its_tag() {
    let env = start();
    let old = env.push("latest", "amd64", "from before");
    env.move_tag_by_hand("v1.4.1", &old.manifest_digest);
    let new = env.approved_version("1.4.2", "10");

    // An interrupted run has written the version tag.
    env.promote(&new, &["--tag", "1.4.2"]).exits(0);
    env.promote(&new, &PREVIOUS).exits(0).notes("`latest` left the image of `v1.4.1`");
    assert_eq!(env.tag_digest("latest"), Some(new.digest));
}

#[test]
fn the_value_combines_with_digests() {
    let env = start();
    push_old_release(&env, "1", "1.4.1 1.4");
    let nightly = push_old_release(&env, "2", "latest");
    let new = env.approved_version("1.4.2", "10");
    env.promote(&new, &PREVIOUS).exits(1).notes(&nightly.digest);

    let both = format!("previous,{}", nightly.digest);
    env.promote(&new, &["--adopt", &both]).exits(0).notes("warning: `1.4` left the image of `1.4.1`");
    assert_eq!(["1.4", "latest"].map(|tag| env.tag_digest(tag).unwrap()), [new.digest.as_str(); 2]);
}

#[test]
fn a_copy_leaves_the_previous_release_of_its_own_repository() {
    let env = TestEnv::start().with_one_platform();
    let public = format!("{}-public", env.repository());
    let policy = env.read_policy();
    let (images, builders) = policy.split_at(policy.find("[[builder]]").unwrap());
    let rule = images[images.find("[[image]]").unwrap()..].replace(&env.repository(), &public);
    env.write_policy(format!("{images}{rule}names = [\"{}\"]\n\n{builders}", env.repository()));

    let old = push_old_release(&env, "1", "latest 1.4.1");
    let new = env.approved_version("1.4.2", "10");
    let copy_old = |tag: &str| {
        let host = env.host();
        let manifest = quorate_bed::client::get_manifest(&host, "acme/app-public", "old").unwrap();
        let kind = "application/vnd.oci.image.index.v1+json";
        assert_eq!(
            quorate_bed::client::put_manifest(&host, "acme/app-public", tag, kind, &manifest.body).unwrap(),
            201
        );
    };
    env.quorate(&["assemble", &format!("{public}:old"), &env.reference("git-1-amd64")]).exits(0);
    let options = ["--adopt", "previous", "--to", &public];

    copy_old("latest");
    env.promote(&new, &options).exits(1).notes("tag-unverified");
    copy_old("1.4.1");
    env.promote(&new, &options).exits(0).notes("`latest` left the image of `1.4.1`");
    assert_eq!(env.tag_digest("latest"), Some(old.digest));
}
