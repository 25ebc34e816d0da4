//! Which releases `rebuild` finds: the tags of candidates, `--since`, withdrawals, and the platforms of `--work`.

use quorate_support::upstream::{UpstreamProject, first_build_detail, list_build_statuses};
use quorate_support::{AMD64, ARM64, ProgramOutput, build_image};
use serde_json::Value;

use super::fake_nix::{new_project, publish_and_vote};

const IMAGE: &str = "origin/x86_64-linux.tar";
/// All commits and annotated tags of the tests are one second older.
const AFTER_THE_COMMITS: &str = "2025-11-21T04:40:01Z";
/// With this prefix, `rebuild` does not find the tag `git-COMMIT`.
const OTHER_PREFIX: [&str; 2] = ["--commit-prefix", "ci-"];

/// Publishes an image with its first vote, and gives the candidate a further tag.
fn publish_as(project: &UpstreamProject, git_tag: &str, image: &str, candidate: &str) {
    let commit = project.git(&["rev-parse", "HEAD"]);
    project.publish(&commit, &[image]);
    project.vote(&commit, &format!("refs/tags/{git_tag}"), image, &[]);

    let pushed = project.env.reference("pushed");
    project.env.quorate(&["push", image, &pushed]).exits(0);
    project.env.quorate(&["assemble", &project.env.reference(candidate), &pushed]).exits(0);
}

#[test]
fn a_candidate_is_found_by_its_git_tag() {
    for (git_tag, candidate) in [("v1.4.2", "ci-v1.4.2"), ("web/v1.4.2", "ci-web-v1.4.2")] {
        let project = new_project();
        let commit = publish_and_vote(&project, git_tag);
        let detail = first_build_detail(&project.rebuild(&OTHER_PREFIX).exits(0));
        assert!(detail.contains(&format!("ci-{commit}, ")), "{detail}");
        assert!(detail.ends_with(candidate), "{detail}");

        publish_as(&project, git_tag, IMAGE, candidate);
        assert_eq!(list_build_statuses(&project.rebuild(&OTHER_PREFIX).exits(0)), ["v1.4.2 voted"]);
        assert!(project.is_approved(&commit));

        // After a move of the git tag, the candidate is the build of another commit.
        project.commit_and_tag(git_tag);
        assert_eq!(list_build_statuses(&project.rebuild(&OTHER_PREFIX).exits(0)), ["v1.4.2 waiting"]);
    }
}

#[test]
fn the_candidate_of_the_commit_comes_before_the_candidate_of_the_git_tag() {
    let project = new_project();
    publish_and_vote(&project, "v1.4.2");
    project.env.quorate(&["push", "other.tar", &project.env.reference("git-v1.4.2")]).exits(0);
    assert_eq!(list_build_statuses(&project.rebuild(&[]).exits(0)), ["v1.4.2 voted"]);
}

#[test]
fn each_git_tag_of_a_commit_has_its_own_candidate() {
    let project = new_project();
    publish_and_vote(&project, "v1.4.2");
    publish_as(&project, "v1.4.2", IMAGE, "ci-v1.4.2");
    project.git(&["tag", "v1.5.0"]);
    let rebuild = |code| list_build_statuses(&project.rebuild(&OTHER_PREFIX).exits(code));
    assert_eq!(rebuild(0), ["v1.4.2 voted", "v1.5.0 waiting"]);

    project.env.quorate(&["promote", &project.env.reference("ci-v1.4.2"), "--tag", "1.4.2"]).exits(0);
    publish_as(&project, "v1.5.0", "other.tar", "ci-v1.5.0");
    assert_eq!(rebuild(1), ["v1.4.2 already", "v1.5.0 differs"]);
}

#[test]
fn a_git_tag_that_is_moved_after_its_release_needs_a_new_version() {
    let project = new_project();
    let released = publish_and_vote(&project, "v1.4.2");
    project.rebuild(&[]).exits(0);
    project.env.quorate(&["promote", &project.candidate(&released)]).exits(0);

    project.env.write(IMAGE, build_image("amd64", "fixed").docker_archive());
    project.commit_and_tag("v1.4.2");
    publish_as(&project, "v1.4.2", IMAGE, "ci-v1.4.2");
    let rebuild = || project.rebuild(&OTHER_PREFIX).exits(0);
    let expected = format!(
        "the git tag has moved, but `1.4.2` is already released from commit {released:.12}; release this commit under a new version"
    );
    assert_eq!(first_build_detail(&rebuild()), expected);

    let config = build_image("amd64", "v1.4.2").config_digest;
    project.env.edit_policy(
        "targets",
        &format!("withdrawn = [{{ configs = ['{config}'], reason = 'bad' }}]\ntargets"),
    );
    assert_eq!(first_build_detail(&rebuild()), expected);

    project.git(&["tag", "v1.4.3"]);
    assert_eq!(list_build_statuses(&rebuild()), ["v1.4.2 waiting", "v1.4.3 waiting"]);
    publish_as(&project, "v1.4.3", IMAGE, "ci-v1.4.3");
    assert_eq!(list_build_statuses(&rebuild()), ["v1.4.2 waiting", "v1.4.3 voted"]);
}

#[test]
fn since_takes_a_date_or_time_and_includes_it() {
    let project = new_project();
    project.commit_and_tag("v1.0.0");
    for (included, left_out) in [
        ("2025-11-21", "2025-11-22"),
        ("2025-11-21T04:40:00Z", AFTER_THE_COMMITS),
        ("2025-11-21T05:40:00+01:00", "2025-11-20T23:40:01-05:00"),
        ("2025-11-21 04:40", "2025-11-21 04:41 UTC"),
        ("2025-11-21 05:40:00 +0100", "2025-11-21 05:40:01 +0100"),
        ("Fri Nov 21 05:40:00 2025 +0100", "Mon Dec 1 05:40:00 2025 +0100"),
    ] {
        let run = project.rebuild(&["--since", included]).exits(0);
        assert_eq!(list_build_statuses(&run), ["v1.0.0 waiting"], "{included}");
        let run = project.rebuild(&["--since", left_out]).exits(0).notes("leaves out 1 git tag");
        assert!(list_build_statuses(&run).is_empty(), "{left_out}");
    }
    for invalid in ["2025-13-01", "21.11.2025", "30"] {
        project.rebuild(&["--since", invalid]).exits(2).notes("a date such as");
    }
}

#[test]
fn a_candidate_beyond_the_age_limit_gets_a_note() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.rebuild(&["--since", "30d", "-o", "text"]).shows(snapbox::str![[r#"
--- stdout
nothing to build: no branch or recent tag has a candidate for this platform
--- stderr
note: the age limit leaves out 1 git tag; `--since any` lifts it
--- exit code 0

"#]]);

    let run = project.rebuild(&["--since", "any"]).exits(0);
    assert_eq!(list_build_statuses(&run), ["v1.0.0 voted"]);
    assert!(!run.stderr.contains("--since"), "{}", run.stderr);
}

#[test]
fn the_text_lists_each_open_build_and_few_earlier_votes() {
    let project = new_project();
    for tag in ["v1.0.0", "v1.1.0", "v1.2.0", "v1.3.0"] {
        publish_and_vote(&project, tag);
    }
    project.rebuild(&[]).exits(0);
    project.commit_and_tag("v1.4.0");

    // The commits have one time, so the order of the rows depends on their hashes.
    let text = project.rebuild(&["-o", "text"]).exits(0).stdout;
    assert_eq!(text.matches("voted before").count(), 2, "{text}");
    assert!(text.contains("· v1.4.0"), "{text}");
    assert!(text.ends_with("  and 2 other earlier votes\n0 new votes, 4 earlier, 1 open\n"), "{text}");
    assert_eq!(list_build_statuses(&project.rebuild(&[])).len(), 5);
}

#[test]
fn a_late_tag_on_an_earlier_commit_gets_its_vote_after_any_pause() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let rebuild = || list_build_statuses(&project.rebuild(&["--since", AFTER_THE_COMMITS]).exits(0));
    assert!(rebuild().is_empty());
    project.git(&["tag", "v1.1.0"]);
    assert_eq!(rebuild(), ["v1.1.0 waiting"]);

    // That round was months ago.
    let mut state: Value = serde_json::from_str(&project.read("state/state.json")).unwrap();
    state["newTags"]["refs/tags/v1.1.0"] = AFTER_THE_COMMITS.into();
    project.env.write("state/state.json", state.to_string());
    project.vote(&commit, "refs/tags/v1.1.0", IMAGE, &[]);
    assert_eq!(rebuild(), ["v1.1.0 voted"]);
}

#[test]
fn only_a_commit_without_the_script_gets_the_advice_since() {
    let project = new_project();
    project.env.write("origin/present", "cat absent");
    publish_and_vote(&project, "v1.0.0");
    for (command, is_missing) in [
        ("sh ./build-image", true),
        ("A=1 sh -eu build-image", true),
        ("./build-image", true),
        ("sh ./present", false),
        ("sh -c absent", false),
        ("/absent/build-image", false),
    ] {
        let run = project.build_only(&["--build", command]).exits(3);
        assert_eq!(run.stderr.contains("--since"), is_missing, "{command}: {}", run.stderr);
    }
}

#[test]
fn a_runner_builds_only_its_platform_of_the_work() {
    let project = new_project();
    let images = [IMAGE, "origin/aarch64-linux.tar"];
    for (image, (architecture, _)) in images.into_iter().zip([AMD64, ARM64]) {
        project.env.write(image, build_image(architecture, "one").docker_archive());
    }
    let commit = project.commit_and_tag("v1.0.0");
    project.publish(&commit, &images);
    for image in images {
        project.vote(&commit, "refs/tags/v1.0.0", image, &[]);
    }
    project.rebuild(&["--sign-only", "builds", "--work", "work.json", "--platform", "amd64,arm64"]).exits(0);

    project.build_only(&["--work", "work.json", "--platform", "arm64"]).exits(0);
    assert_eq!(project.read("builds.log"), ".#packages.aarch64-linux.app\n");

    let mut all = project.rebuild_command_without_key(&["--build-only", "builds", "--work", "work.json"]);
    let run =
        project.without_key_files(|| ProgramOutput::from_command(all.env_remove("QUORATE_BUILD_PLATFORM")));
    assert_eq!(list_build_statuses(&run.exits(0)), ["v1.0.0 built", "v1.0.0 built"]);
}

#[test]
fn a_round_skips_a_withdrawn_image_unless_it_is_named() {
    let project = new_project();
    project.env.write(IMAGE, build_image("amd64", "one").docker_archive());
    let differing = project.commit_and_tag("v1.1.0");
    project.publish(&differing, &["other.tar"]);
    project.vote(&differing, "refs/tags/v1.1.0", "other.tar", &[]);
    let rebuild = |more: &[&str], code| list_build_statuses(&project.rebuild(more).exits(code));

    // A withdrawn commit is not enough.
    let entry = format!(
        "[[image.withdrawn]]\nconfigs = ['sha256:{differing:0<64}']\ncommit = '{differing}'\nreason = 'bad'"
    );
    project.env.add_rules(&entry);
    let text = project.rebuild(&["-o", "text"]).exits(1).stdout;
    assert!(text.contains(" built ") && text.contains(" pushed "), "{text}");

    let candidate = project.candidate(&differing);
    let entry = project.env.quorate(&["policy", "withdraw", &candidate, "--reason", "drift"]).exits(0).stdout;
    project.env.add_rules(&entry);
    let builds = project.read("builds.log");
    assert_eq!(rebuild(&[], 0), ["v1.1.0 withdrawn"]);
    let text = project.rebuild(&["--state", "new", "-o", "text"]).exits(0).stdout;
    assert!(text.contains("withdrawn: drift") && text.contains("0 open, 1 withdrawn"), "{text}");
    assert_eq!(project.read("builds.log"), builds);

    assert_eq!(rebuild(&[&candidate], 1), ["v1.1.0 differs"]);
}
