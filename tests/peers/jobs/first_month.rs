//! What follows the last step of a guide for a merge job: a second release, a backport, a git tag that the page does not protect,
//! a withdrawal during the wait, a late vote, and a withdrawal of that release.

use quorate_support::peers::process::ServerProcess;

use super::actions::WorkflowResult;
use super::forge_project::assert_contains;
use super::manual::{BRANCHES_PAGE, read_code_span, read_printed_block, replace_printed};
use super::merge_project::{BUILDER_SERVICE, MergeProject};

const NEWEST: &str = "1.6.0";

/// A project that needs two votes, and has an old release `v1.4.1` from before the guide.
pub(super) struct FirstMonth<'a, 'b> {
    pub(super) project: &'a mut MergeProject<'b>,
    pub(super) page: &'static str,
    pub(super) workflow: String,
    /// The option with which the workflow waits, such as `--wait 1h`.
    pub(super) wait: &'static str,
    /// The commands that create the git tag `v1.4.2`.
    pub(super) create_git_tag: String,
    /// The folder of the second builder, with its script `run`.
    pub(super) builder_folder: &'static str,
    /// The files that the page copies to the branch of an older line, in addition to the workflow.
    pub(super) files_of_backport: &'static [&'static str],
}

impl FirstMonth<'_, '_> {
    pub(super) fn live(mut self) {
        self.release_with_second_vote(NEWEST, "", 0);
        self.assert_latest_is_newest();
        self.verify("latest", 0, &format!("version {NEWEST}"));

        self.release_backport();
        self.refuse_unprotected_git_tag();
        self.withdraw_during_wait();
        self.release_late_and_withdraw();
    }

    fn release_backport(&mut self) {
        let checkout = &self.project.checkout;
        checkout.git(&["switch", "--quiet", "--discard-changes", "--create", "release/1.3", "v1.4.1"]);
        for file in self.files_of_backport {
            checkout.git(&["checkout", "main", "--", file]);
        }
        let branches = read_code_span(BRANCHES_PAGE, "--on-branch '");
        let script = format!("repository/{}/run", self.builder_folder);
        checkout.env.write(
            &script,
            replace_printed(&self.project.read(&script), "--signed-by", &format!("{branches} --signed-by")),
        );

        self.release_with_second_vote("1.3.1", "", 0);
        self.verify("1.3.1", 0, "version 1.3.1");
        self.assert_latest_is_newest();
        self.project.checkout.git(&["switch", "--quiet", "main"]);
    }

    /// act knows no environments, so a job with a key has it, as on a plan without them. Only the policy stops this git tag.
    fn refuse_unprotected_git_tag(&mut self) {
        let workflow = replace_printed(&self.workflow, "tags: [v*]", "tags: ['*']");
        self.commit(&replace_printed(&workflow, self.wait, "--wait 1s"), "9.9.9");
        let reason = if self.workflow.contains("id-token") { "signer-unknown" } else { "ref-not-allowed" };
        self.project.run_workflow_for("refs/tags/9.9.9").exits(1).logs(reason);

        let rebuild = replace_printed(BUILDER_SERVICE, "--every 10m", "--output json");
        let round = self.project.run_as_builder(&format!("cd {}\n{rebuild}", self.builder_folder)).exits(0);
        assert!(!round.stdout.contains("9.9.9"), "{}", round.stdout);

        self.assert_latest_is_newest();
    }

    fn release_late_and_withdraw(&mut self) {
        self.commit(&replace_printed(&self.workflow, self.wait, "--wait 1s"), "v1.8.0");
        self.project.run_workflow_for("refs/tags/v1.8.0").exits(1).logs("1 (2 needed)");
        let rebuild = replace_printed(BUILDER_SERVICE, "--every 10m", "--ref refs/tags/v1.8.0");
        self.project.run_as_builder(&format!("cd {}\n{rebuild}", self.builder_folder)).exits(0);

        self.project.run_ready_workflow(self.page, "schedule").exits(0);
        self.verify("latest", 0, "version 1.8.0");

        self.project.run_script(&format_withdrawal("1.8.0")).exits(0);
        self.project.run_ready_workflow(self.page, "push").exits(0).logs("a withdrawn release keeps `1.8`");
        self.assert_latest_is_newest();
    }

    fn withdraw_during_wait(&mut self) {
        self.release_with_second_vote("1.7.0", &format_withdrawal("1.7.0"), 1).logs("CVE-2026-1234");

        // The builder has read the withdrawal too.
        assert_contains(&self.project.read("log-of-the-wait"), "withdrawn: CVE-2026-1234");
        self.verify("git-v1.7.0", 1, "CVE-2026-1234");
        self.assert_latest_is_newest();
        self.project.run_script("quorate resolve ghcr.io/acme/app:1.7.0").exits(2).notes("there is no image");
    }

    /// Once CI has voted, and so has read the policy, the maintainer runs `during_wait`. Then the second builder has its round.
    /// The workflow must exit with `code`.
    fn release_with_second_vote(&mut self, version: &str, during_wait: &str, code: i32) -> WorkflowResult {
        let git_tag = format!("v{version}");
        self.commit(&replace_printed(&self.workflow, self.wait, "--wait 10m"), &git_tag);

        let folder = self.builder_folder;
        let rebuild = replace_printed(BUILDER_SERVICE, "--every 10m", &format!("--ref refs/tags/{git_tag}"));
        let script = format!(
            "count_votes() {{ quorate verify ghcr.io/acme/app:git-{git_tag} --policy-ref main 2>&1 | grep -c ' 1 (2 needed)'; }}
            until [ \"$(count_votes)\" = 2 ]; do sleep 1; done
            {during_wait}
            cd {folder}
            exec {rebuild}"
        );
        let log = self.project.checkout.path("log-of-the-wait");
        let (builder, ()) =
            ServerProcess::start(&mut self.project.builder_shell(&script), &log, |_| Some(()));

        let run = self.project.run_workflow_for(&format!("refs/tags/{git_tag}"));
        assert_eq!(run.code, code, "{}{}", run.log, self.project.read("log-of-the-wait"));
        // A withdrawal can end the job before the builder has voted.
        builder.wait_for_exit();
        run
    }

    fn commit(&mut self, workflow: &str, git_tag: &str) {
        self.project.commit(workflow, git_tag);
        self.project.run_script(&replace_printed(&self.create_git_tag, "v1.4.2", git_tag)).exits(0);
    }

    #[track_caller]
    fn verify(&self, tag: &str, code: i32, text: &str) {
        assert_contains(&self.project.verify_in_clone(self.page, tag).exits(code).stdout, text);
    }

    #[track_caller]
    fn assert_latest_is_newest(&self) {
        assert_eq!(self.project.tag_digest("latest"), self.project.tag_digest(NEWEST));
    }
}

/// The command of the runbook, and the commit of its change.
fn format_withdrawal(version: &str) -> String {
    let steps = read_printed_block("runbooks/roll-back.md", "policy withdraw");
    let withdraw = replace_printed(steps.lines().next().unwrap(), "1.5.0", version);
    let commit = "git -c user.name=a -c user.email=a@r.example commit --message Withdraw quorate.toml";
    format!("{}\n{commit}", withdraw.trim_start_matches("$ "))
}
