//! Three bad days of a project with a quorum of two: a builder is down, a package changes, and a release is broken.
//!
//! The steps are those that the program and the manual print. Each day must end without an alarm, so that the next real
//! one is noticed.

use std::path::Path;
use std::time::SystemTime;

use jiff::{SignedDuration, Timestamp};
use quorate_support::upstream::UpstreamProject;
use quorate_support::waiting::wait_for_expiry;
use quorate_support::{ProgramOutput, SOURCE, build_image};

use super::fake_nix::new_project;

const OPERATIONS_PAGE: &str = include_str!("../../../docs/runbooks/README.md");
const BUILDER_PAGE: &str = include_str!("../../../docs/guides/rebuilder.md");
const DISSENT_PAGE: &str = include_str!("../../../docs/runbooks/dissent.md");

/// The words with which `status` raises an alarm about a tag.
const ALARM: &str = "an unapproved image";

/// A project whose CI job is the builder `github`. The builder `basement` runs `rebuild`.
struct Project {
    upstream: UpstreamProject,
    last_commit_time: Timestamp,
    /// The `--since` of `basement`.
    since: Option<String>,
}

impl Project {
    fn start() -> Self {
        let last_commit_time = Timestamp::now() - SignedDuration::from_hours(24);
        let project = Self { upstream: new_project(), last_commit_time, since: None };

        project
            .run("quorate policy new ghcr.io/acme/app --platform amd64 --public-key github.key.pub,basement.key.pub > quorate.toml")
            .exits(0);
        let rule = format!("quorum = 2\nsources = [\"{SOURCE}\"]\ntargets = [\"image\"]");
        project.upstream.env.edit_policy("quorum = 2", &rule);
        project
    }

    /// Runs lines as a reader of the manual, whose image is `ghcr.io/acme/app`.
    fn run(&self, lines: &str) -> ProgramOutput {
        let lines = lines.replace("ghcr.io/acme/app", &self.upstream.env.repository());
        let mut shell = self.upstream.rebuilder_command(Path::new("sh"), &["-ec", &lines]);
        for name in ["BUILDER", "OUTPUT", "POLICY", "REBUILD_REF", "REBUILD_STATE", "SINCE"] {
            shell.env_remove(format!("QUORATE_{name}"));
        }
        ProgramOutput::from_command(&mut shell)
    }

    /// Tags a new commit, and runs the CI jobs that give it a candidate with the first vote.
    fn tag_version(&mut self, version: &str) {
        self.last_commit_time += SignedDuration::from_mins(1);
        self.upstream.env.write("origin/x86_64-linux.tar", build_image("amd64", version).docker_archive());
        self.run(&format!(
            "cd origin
            git add --all
            GIT_COMMITTER_DATE='{} +0000' git -c user.name=a -c user.email=a@r.example commit --quiet --message {version}
            git tag v{version}",
            self.last_commit_time.as_second()
        ))
        .exits(0);
        self.run_ci_jobs(version, "origin/x86_64-linux.tar");
    }

    fn run_ci_jobs(&self, version: &str, result: &str) {
        self.run(&format!(
            "quorate push {result} ghcr.io/acme/app:build-amd64
            quorate assemble ghcr.io/acme/app:git-v{version} ghcr.io/acme/app:build-amd64
            quorate attest ghcr.io/acme/app:git-v{version} --builder github --key github.key --result {result} \\
                --commit {} --sequence {} --source-uri {SOURCE} --ref refs/tags/v{version} --target image",
            self.upstream.git(&["rev-parse", "HEAD"]),
            self.last_commit_time.as_second()
        ))
        .exits(0);
    }

    /// From now on, `basement` gets another image for this version than CI got. Later commits are reproducible again.
    fn change_package(&self, version: &str) {
        let commit = self.upstream.git(&["rev-parse", &format!("v{version}")]);
        let hook = format!("if [ $(cat .git/HEAD) = {commit} ]; then cp ~/other.tar \"$RESULT\"; fi\n");
        self.upstream.env.write("hook", self.upstream.read("hook") + &hook);
    }

    fn run_round(&self) -> ProgramOutput {
        let since = self.since.as_ref().map_or_default(|time| format!("--since {time}"));
        self.run(&format!(
            "quorate rebuild --policy quorate.toml --key basement.key --state basement {since}"
        ))
    }

    fn promote(&self, version: &str) -> ProgramOutput {
        self.run(&format!("quorate promote ghcr.io/acme/app:git-v{version}"))
    }

    fn release(&mut self, version: &str) {
        self.tag_version(version);
        self.run_round().exits(0);
        self.promote(version).exits(0);
    }

    fn read_status(&self) -> String {
        let status = self.run("quorate status").exits(0);
        // A phrase may be wrapped.
        format!("{}{}", status.stdout, status.stderr).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Checks that nothing raises an alarm or asks for a step, and that these tags point to the approved `version`.
    #[track_caller]
    fn assert_clean(&self, version: &str, tags: &[&str]) {
        let status = self.read_status();
        assert!(!status.contains('✗') && !status.contains("quorate "), "{status}");
        self.run_round().exits(0);

        self.run(
            "git init --quiet --initial-branch=main maintainer
            cp quorate.toml root.json maintainer
            cd maintainer
            git add quorate.toml
            git -c user.name=a -c user.email=a@r.example commit --quiet --allow-empty --message policy
            git config remote.origin.url \"$PWD\"
            echo '# an edit' >> quorate.toml",
        )
        .exits(0);
        let preview = find_line(BUILDER_PAGE, "quorate status");
        self.run(&format!("cd maintainer\n{preview}")).exits(0);

        for tag in tags {
            let verified =
                self.run(&format!("quorate verify ghcr.io/acme/app:{tag} --policy quorate.toml")).exits(0);
            assert!(verified.stdout.contains(&format!("version {version}")), "{}", verified.stdout);
        }
    }
}

/// The first line of a page or an output that begins with `start`.
#[track_caller]
fn find_line<'a>(text: &'a str, start: &str) -> &'a str {
    let line = text.lines().map(str::trim).find(|line| line.starts_with(start));
    line.unwrap_or_else(|| panic!("no line begins with `{start}`:\n{text}"))
}

/// A time in whole seconds that is later than all steps so far, and that has passed.
fn wait_for_next_second() -> String {
    let next = Timestamp::from_second(Timestamp::now().as_second() + 1).unwrap();
    wait_for_expiry("the next second", SystemTime::try_from(next).unwrap());
    next.to_string()
}

fn release_a_fix_while_the_builder_is_down(project: &mut Project) {
    project.tag_version("1.0.1");
    project.promote("1.0.1").exits(1).notes("1 vote is missing on linux/amd64: basement");

    project.run("quorate promote ghcr.io/acme/app:git-v1.0.1 --quorum 1").exits(2).notes("spare");
    let explanation = project.run("quorate explain missing").exits(0).stdout;
    assert!(explanation.contains("spare"), "{explanation}");

    // Signed git tags need ssh-keygen, which only the tests with peers have.
    let script = BUILDER_PAGE.split("```sh\n").find(|block| block.contains("--package image")).unwrap();
    let (script, _) = script.split_once("```").unwrap();
    let round = script
        .replace("--signed-by allowed_signers", "")
        .replace("--print-installer >install.sh", "--since 2d --key spare.key --ref v1.0.1");
    project.run("quorate key generate spare.key").exits(0);
    project.run(&find_line(OPERATIONS_PAGE, "quorate policy add-builder").replace("../", "")).exits(0);
    project.upstream.push_policy(&project.upstream.env.read_policy());
    project.run(&round).exits(0);
    project.promote("1.0.1").exits(0);

    // The builder returns after a package has changed. Its difference is a finding, until its owner leaves the fix out.
    project.change_package("1.0.1");
    project.run_round().exits(1).notes("differs");
    project.run_round().exits(1).notes("differs");
    let now = wait_for_next_second();
    project.since = Some(now.clone());

    let retirement = find_line(OPERATIONS_PAGE, "revoked = ").replace("2026-12-30T09:41:07Z", &now);
    project.upstream.env.edit_policy("name = \"spare\"", &format!("name = \"spare\"\n{retirement}"));
    project.assert_clean("1.0.1", &["latest", "1", "1.0"]);
}

fn recover_from_changed_packages(project: &mut Project) {
    // If the builder's result is the right one today, the CI jobs get it too when they run again.
    project.tag_version("1.0.2");
    project.change_package("1.0.2");
    project.run_round().exits(1).notes("differs");
    project.run_ci_jobs("1.0.2", "other.tar");
    project.run_round().exits(0);
    project.promote("1.0.2").exits(0);
    project.assert_clean("1.0.2", &["latest"]);

    project.tag_version("1.1.0");
    project.change_package("1.1.0");
    project.run_round().exits(1).notes("differs");
    let refused = project.promote("1.1.0").exits(1).notes("1 vote is missing on linux/amd64: basement");
    assert!(!refused.stderr.contains("spare"), "{}", refused.stderr);

    let explanation = project.run("quorate explain differs").exits(0).stdout;
    assert!(explanation.contains("withdraw"), "{explanation}");
    project.run(&find_line(DISSENT_PAGE, "quorate policy withdraw").replace("1.4.3", "1.1.0")).exits(0);
    project.release("1.1.1");
    project.assert_clean("1.1.1", &["latest", "1", "1.1"]);
}

fn roll_back_a_broken_release(project: &mut Project) {
    project.release("1.1.2");

    let tip = project.run("quorate rollback").exits(2).stderr;
    let rollback = &tip[tip.find("quorate promote").unwrap()..];
    let rollback = rollback.split(['\n', '`']).next().unwrap();
    project.run(&rollback.replace("VERSION", "1.1.1")).exits(0);

    let status = project.run("quorate status").exits(0).stdout;
    assert!(status.contains("rolled back"), "{status}");
    project.run("quorate policy withdraw 1.1.2").exits(0);

    project.run("quorate verify ghcr.io/acme/app:1.1.2 --policy quorate.toml").exits(1).notes("withdrawn");
    project.assert_clean("1.1.1", &["latest", "1", "1.1"]);
}

#[test]
fn three_bad_days_end_without_an_alarm_and_a_moved_tag_still_raises_one() {
    let mut project = Project::start();
    project.release("1.0.0");

    release_a_fix_while_the_builder_is_down(&mut project);
    recover_from_changed_packages(&mut project);
    roll_back_a_broken_release(&mut project);

    project.tag_version("1.2.0");
    for (tag, destination) in [("latest", "1.1.2"), ("1.1", "1.1.2"), ("latest", "git-v1.2.0")] {
        project.upstream.env.move_tag_by_hand(tag, destination);
        let status = project.read_status();
        assert!(status.contains(&format!("`{tag}` names {ALARM}")), "{status}");

        project.upstream.env.move_tag_by_hand(tag, "1.1.1");
        assert!(!project.read_status().contains(ALARM));
    }
}

#[test]
fn a_second_image_stops_no_vote_and_costs_no_git_tag() {
    let mut project = Project::start();
    project.release("1.0.0");

    let policy = project.upstream.env.read_policy();
    let (image, _) = policy[policy.find("[[image]]").unwrap()..].split_once("[[builder]]").unwrap();
    project.upstream.env.write_policy(format!(
        "{policy}\n{}",
        image.replace("acme/app\"\nplatforms", "acme/worker\"\nplatforms")
    ));
    project.tag_version("1.1.0");

    let rebuild = "quorate rebuild --key basement.key --policy quorate.toml --state basement -o json";
    project.run(&format!("{rebuild} --package image")).exits(2).notes("leave out these options");
    let round = project.run(rebuild).exits(0).stdout;
    assert!(round.contains("waiting for its candidate") && !round.contains("delete"), "{round}");
    project.promote("1.1.0").exits(0);
}
