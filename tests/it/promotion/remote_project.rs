//! A project whose policy is on a git remote, and a job in the shallow checkout of its git tag.

use std::process::{Child, Command, Stdio};

use quorate_support::waiting::wait_for_message;
use quorate_support::{ProgramOutput, Release, TestEnv};

/// The git repository `forge` has the default branch `trunk`, with the policy of the [`TestEnv`]. The folder `job` has checked out
/// the git tag `v1`, whose policy has a quorum of 1.
pub(super) struct RemoteProject {
    pub(super) env: TestEnv,
}

impl RemoteProject {
    pub(super) fn start() -> Self {
        let tags = "tag = [{ name = '{version}', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]";
        let project = Self { env: TestEnv::start().with_one_platform().with_rules(tags) };
        project.env.write("weak.toml", project.env.policy_text(1));
        project.env.write(".gitconfig", "[user]\nname = a\nemail = a@r.example\n");

        let lines = "git init -q -b trunk forge; cd forge
            cp ../*.pub ../root.json .; cp ../weak.toml quorate.toml; git add .; git commit -m weak; git tag v1
            git clone --depth 1 --branch v1 file://$PWD ../job";
        project.run_in(".", lines).exits(0);
        project.push_policy();
        project
    }

    /// 1.0.0 has its votes, `pod.yaml` uses it, and the folder `laptop` is a full clone.
    pub(super) fn start_with_laptop() -> (Self, Release) {
        let project = Self::start();
        let release = project.env.approved_version("1.0.0", "10");
        let pod =
            "apiVersion: v1\nkind: Pod\nmetadata:\n  name: a\nspec:\n  containers:\n  - name: a\n    image: ";
        project.env.write("pod.yaml", format!("{pod}{}\n", release.reference));
        project.run_in(".", "git clone -q forge laptop").exits(0);
        (project, release)
    }

    /// Commits the policy and the trusted root of the [`TestEnv`] on the default branch.
    pub(super) fn push_policy(&self) {
        self.run_in(
            "forge",
            "cp ../quorate.toml ../root.json ../*.pub .; git add .; git commit --allow-empty -m policy",
        )
        .exits(0);
    }

    pub(super) fn command_in(&self, folder: &str, lines: &str) -> Command {
        let mut shell = self.env.example_command(&lines.replace("APP", &self.env.repository()));
        shell.current_dir(self.env.path(folder)).env("GIT_COMMITTER_DATE", "1763700000 +0100");
        shell
    }

    /// Runs lines in a shell. `APP` is the repository, and in the messages `TRUNK` is the short hash of the default branch.
    pub(super) fn run_in(&self, folder: &str, lines: &str) -> ProgramOutput {
        let mut run = ProgramOutput::from_command(&mut self.command_in(folder, lines));
        let tip = std::fs::read_to_string(self.env.path("forge/.git/refs/heads/trunk"));
        if let Ok(tip) = tip {
            run.stderr = run.stderr.replace(&tip[..12], "TRUNK");
        }
        run
    }

    pub(super) fn run(&self, lines: &str) -> ProgramOutput {
        self.run_in("job", lines)
    }

    /// Starts `promote` in the job, and returns once it has printed `message`.
    pub(super) fn start_promotion(&self, arguments: &str, message: &str) -> Child {
        let mut command = self.command_in("job", &format!("exec quorate promote -o json {arguments}"));
        let mut child =
            command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
        wait_for_message(&mut child, message);
        child
    }

    /// Asserts that the last of these lines prints the rules and the digest of the default branch's policy.
    #[track_caller]
    pub(super) fn assert_reads_trunk(&self, lines: &str) -> ProgramOutput {
        let run = self.run(lines).exits(0);
        assert_eq!(run.stdout, self.run_in("forge", "quorate policy check").exits(0).stdout, "{lines}");
        run
    }
}
