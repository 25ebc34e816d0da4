//! The steps of `init` that lead to two agreeing builds.

use quorate_init::{
    BUILD_SCRIPT_COMMAND, BUILDKIT_VERSION, FlakeOutputs, Forge, POLICY_PATH, ProjectSettings,
    SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH,
};
use quorate_verify::policy::TransparencyLevel;

use super::advice::InitAdvice;
use super::old_steps::find_secret_variable;
use super::paragraph::{AdviceParagraph, cite_page};
use crate::printed_command::PrintedCommand;

/// The placeholder for a repository that belongs to the second builder.
const VOTES_REPOSITORY: &str = "REGISTRY/OWNER/votes";

impl InitAdvice<'_> {
    /// The step that finds the causes of differing builds, unless the build cannot run in the sandbox.
    pub(super) fn describe_check(&self) -> Option<AdviceParagraph> {
        let mut command = PrintedCommand::without_arguments("rebuild").with_switch("--check");
        if let Some(outputs) = self.project.flake_outputs() {
            command = self.add_package(command, outputs);
            // By default, the check builds for the system of the machine, which the flake may not have.
            if let [only] = self.project.systems() {
                command = command.with_option("--platform", only.tag_suffix());
            }
        } else {
            let build = self.project.build_command().filter(|build| !needs_docker(build))?;
            command = self.add_script_options(command);
            if build != BUILD_SCRIPT_COMMAND {
                command = command.with_option("--build", build);
            }
        }

        let text = format!("build twice, on Linux with {}:", self.list_programs());
        Some(AdviceParagraph::new(text).with_lines([command.to_string()]))
    }

    /// The last step. The first image of a project may have a second builder already.
    pub(super) fn describe_way_to_second_builder(&self) -> AdviceParagraph {
        let condition = if self.project.is_further_image() { "if the quorum is still 1, " } else { "" };
        AdviceParagraph::new(format!(
            "{condition}add a second builder, and set `quorum = 2`: see {}",
            cite_page("docs/guides/rebuilder.md")
        ))
    }

    /// The steps that add a second builder, with and without write access to the repository of the image.
    pub(super) fn describe_second_builder(&self) -> [AdviceParagraph; 5] {
        let project = self.project;
        let rebuild = self.compose_rebuild();

        let mut start = format!(
            "its owner runs it in an account of its own, with {}, and with a registry login that can push votes",
            self.list_programs()
        );
        start.push_str(
            ". That login must not be able to write to the git repository, or it also gets the vote of CI",
        );
        if project.forge() == Forge::GitHub {
            start.push_str(": give its account no such access, and its token no scope `repo`");
        }
        start.push_str(". It only builds commits of the branches that you release, so protect them");
        if project.build_command().is_some_and(needs_docker) {
            start.push_str(". COMMAND must build the same image as the CI jobs, without a Docker daemon");
        } else if self.has_new_script && project.systems().len() > 1 {
            start.push_str(". `RUN` steps for another platform need QEMU");
        } else if project.build_command().is_none() && project.has_several_hosts() {
            start.push_str(". For another platform, Nix needs QEMU");
        }

        let (setting, place) = match project.forge() {
            Forge::GitHub => ("evidence-from", "`release:`, `with:`"),
            Forge::GitLab => ("QUORATE_VOTES_FROM", "a top-level `variables:`"),
            Forge::Forgejo | Forge::Gitea => ("QUORATE_VOTES_FROM", "`release:`, `env:`"),
        };
        let read_votes = format!(
            "in that case, add `{setting}: {VOTES_REPOSITORY}` below {place} in {}, also on the branches of backports. Users must name the repository too:",
            project.workflow_path()
        );
        let verify = self.compose_verify().with_option("--votes-from", VOTES_REPOSITORY);

        let add_builder =
            "quorate policy add-builder basement --operator NAME --public-key ../basement.key.pub";

        [
            AdviceParagraph::new(
                "add a second builder of another operator. Its owner creates the key, and you commit the \
                 policy:",
            )
            .with_lines(["quorate key generate ../basement.key".to_owned(), add_builder.to_owned()]),
            AdviceParagraph::new(start + ":").with_lines([rebuild.to_string()]),
            AdviceParagraph::new(
                "without write access to your registry, it stores the votes in a public repository of its \
                 owner:",
            )
            .with_lines([rebuild.with_option("--votes-to", VOTES_REPOSITORY).to_string()]),
            AdviceParagraph::new(read_votes).with_lines([verify.to_string()]),
            self.describe_quorum_of_two(),
        ]
    }

    /// The step that requires the second vote. From then on, a vote can be late.
    fn describe_quorum_of_two(&self) -> AdviceParagraph {
        let project = self.project;
        let quorum =
            format!("when it has voted for `{}`, set `quorum = 2` in the policy", project.latest_tag());
        if !project.lacks_schedule() {
            return AdviceParagraph::new(quorum);
        }

        let step = format!("{quorum}. A schedule then releases the versions whose last vote is late");
        let edit = format!("remove the `#` before `schedule:` in {}", project.workflow_path());
        match project.forge() {
            Forge::GitHub => AdviceParagraph::new(format!(
                "{step}: {edit}. It costs 240 runs a month, and each takes minutes if it must compile `quorate`"
            )),
            Forge::Forgejo | Forge::Gitea => {
                AdviceParagraph::new(format!("{step}: {edit}. It costs 240 short runs a month"))
            }
            Forge::GitLab => AdviceParagraph::new(format!(
                "{step}: add one with `17 */3 * * *` for the default branch. It costs 240 pipelines a \
                 month, which also run your other jobs. Keep them out with this first rule; a job without \
                 `rules` also needs the second:"
            ))
            .with_lines([
                format!("{}/-/pipeline_schedules", project.repository().url()),
                "- { if: $CI_PIPELINE_SOURCE == \"schedule\", when: never }".to_owned(),
                "- { when: on_success }".to_owned(),
            ]),
        }
    }

    /// The trusted root of a private Sigstore.
    pub(super) fn trusted_root_path(&self) -> Option<&'static str> {
        self.project.has_trusted_root().then_some(TRUSTED_ROOT_PATH)
    }

    fn add_git_hosts(&self, rebuild: PrintedCommand) -> PrintedCommand {
        rebuild.with_options("--git-host", self.linked_sources.other_hosts.iter())
    }

    /// Adds the options that a build command needs in the sandbox.
    fn add_script_options(&self, rebuild: PrintedCommand) -> PrintedCommand {
        let secret = self.run.and_then(|run| find_secret_variable(&self.select_old_jobs(), run.build));
        self.add_git_hosts(rebuild).with_switch("--network").with_options("--pass-env", secret)
    }

    /// The branches that have the released commits, unless that is only the default branch.
    fn list_source_branches(&self) -> Option<String> {
        let default_branch = self.default_branch.map_or("main".to_owned(), ToString::to_string);
        let branch =
            self.project.branch().map(ToString::to_string).filter(|branch| *branch != default_branch)?;
        Some(if self.project.releases_git_tags() { format!("{default_branch},{branch}") } else { branch })
    }

    /// Adds the options that name the outputs of a flake.
    fn add_package(&self, rebuild: PrintedCommand, outputs: &FlakeOutputs) -> PrintedCommand {
        let rebuild = if outputs.has_submodules() { self.add_git_hosts(rebuild) } else { rebuild };
        rebuild.with_option("--package", outputs.to_option_value())
    }

    /// The check of the newest release, in a clone of the project.
    pub(super) fn compose_verify(&self) -> PrintedCommand {
        PrintedCommand::new("verify", format!("{}:{}", self.project.image(), self.project.latest_tag()))
            .with_option("--policy", POLICY_PATH)
            .with_options("--trusted-root", self.trusted_root_path())
    }

    fn compose_rebuild(&self) -> PrintedCommand {
        let project = self.project;
        let mut command = start_rebuild_command(project)
            .with_option("--source", project.repository().url())
            .with_option("--key", "../basement.key")
            .with_options("--on-branch", self.list_source_branches())
            .with_option("--every", "10m")
            .with_options("--trusted-root", self.trusted_root_path())
            .with_options("--transparency", project.transparency().map(TransparencyLevel::as_str))
            .with_options("--signing-config", project.has_signing_config().then_some(SIGNING_CONFIG_PATH));

        if let Some(build) = project.build_command() {
            let build = if needs_docker(build) { "COMMAND" } else { build };
            command = self.add_script_options(command).with_option("--build", build);
        }
        if let Some(outputs) = project.flake_outputs() {
            command = self.add_package(command, outputs);
        }

        command
    }

    /// The programs that `rebuild` needs for this project.
    fn list_programs(&self) -> String {
        let lfs = if self.linked_sources.has_lfs_files { ", git-lfs" } else { "" };
        match self.project.build_command() {
            Some(_) if self.has_new_script => {
                format!("bubblewrap{lfs}, runc and BuildKit {BUILDKIT_VERSION}")
            }
            Some(_) => format!("bubblewrap{lfs} and the programs of the build"),
            None => "bubblewrap and nix".to_owned(),
        }
    }
}

/// `rebuild` with the arguments that tell this image from the other images and variants of its policy.
pub fn start_rebuild_command(project: &ProjectSettings) -> PrintedCommand {
    let command = PrintedCommand::new("rebuild", project.image().to_string());
    if project.variant().is_some() {
        return command
            .with_option("--target", project.vote_target())
            .with_option("--commit-prefix", project.commit_prefix());
    }

    let is_implied = match project.flake_outputs() {
        Some(_) => !project.has_own_installables(),
        None => project.image().path().rsplit('/').next() == Some(project.vote_target()),
    };
    command.with_options("--target", (!is_implied).then(|| project.vote_target()))
}

/// Whether a build command needs a Docker daemon, which the sandbox of `rebuild` does not have.
fn needs_docker(build: &str) -> bool {
    build.split_whitespace().any(|word| word == "docker")
}
