//! The steps of `init` that lead to two agreeing builds.

use std::fmt::Write as _;

use quorate_init::{
    BUILD_SCRIPT_COMMAND, BUILDKIT_VERSION, FlakeOutputs, Forge, POLICY_PATH, ProjectSettings,
    SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH,
};
use quorate_types::oci::NixSystem;

use super::advice::{AdviceParagraph, InitAdvice};
use crate::style::quote_for_shell;

/// The placeholder for a repository that belongs to the second builder.
const VOTES_REPOSITORY: &str = "REGISTRY/OWNER/votes";

impl InitAdvice<'_> {
    /// The step that finds the causes of differing builds, unless the build cannot run in the sandbox.
    pub(super) fn describe_check(&self) -> Option<AdviceParagraph> {
        let mut command = "quorate rebuild --check".to_owned();
        if let Some(outputs) = self.project.flake_outputs() {
            command.push_str(&self.format_package(outputs));
            // By default, the check builds for the system of the machine, which the flake may not have.
            if let [only] = self.project.systems() {
                let _ = write!(command, " --platform {}", only.tag_suffix());
            }
        } else {
            let build = self.project.build_command().filter(|build| !needs_docker(build))?;
            let _ = write!(command, "{} --network", self.format_git_hosts());
            if build != BUILD_SCRIPT_COMMAND {
                let _ = write!(command, " --build {}", quote_for_shell(build));
            }
        }

        let text = format!("build twice, on Linux with {}:", self.list_programs());
        Some(AdviceParagraph::new(text).with_lines([command]))
    }

    /// The steps that add a second builder, with and without write access to the repository of the image.
    pub(super) fn describe_second_builder(&self) -> [AdviceParagraph; 5] {
        let project = self.project;
        let rebuild = self.compose_rebuild();

        let mut start = format!(
            "its owner runs it in a clone of the project, with {}, and with a registry login that can push votes",
            self.list_programs()
        );
        if project.build_command().is_some_and(needs_docker) {
            start.push_str(". COMMAND must build the same image as the CI jobs, without a Docker daemon");
        } else if self.has_new_script && project.systems().len() > 1 {
            start.push_str(". `RUN` steps for another platform need QEMU");
        } else if project.build_command().is_none() && project.has_several_hosts() {
            start.push_str(". For another platform, Nix needs QEMU and `extra-platforms`");
        }

        let (setting, place) = match project.forge() {
            Forge::GitHub => ("evidence-from", "`release:`, `with:`"),
            Forge::GitLab => ("QUORATE_VOTES_FROM", "a top-level `variables:`"),
            Forge::Forgejo | Forge::Gitea => ("QUORATE_VOTES_FROM", "`release:`, `env:`"),
        };
        let read_votes = format!(
            "in that case, add `{setting}: {VOTES_REPOSITORY}` below {place} in {}. Users must name the repository too:",
            project.workflow_path()
        );
        let verify = format!(
            "quorate verify {}:{} --policy {POLICY_PATH}{} --votes-from {VOTES_REPOSITORY}",
            project.image(),
            project.latest_tag(),
            self.format_trusted_root()
        );

        let add_builder = format!(
            "quorate policy add-builder basement --operator NAME --public-key basement.key.pub >> {POLICY_PATH}"
        );

        [
            AdviceParagraph::new("add a second builder of another operator. Its owner creates the key, and you commit the policy:")
                .with_lines(["quorate key generate basement.key".to_owned(), add_builder]),
            AdviceParagraph::new(start + ":").with_lines([rebuild.clone()]),
            AdviceParagraph::new("without write access to your registry, it stores the votes in a public repository of its owner:")
                .with_lines([format!("{rebuild} --votes-to {VOTES_REPOSITORY}")]),
            AdviceParagraph::new(read_votes).with_lines([verify]),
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
                "{step}: add one with `17 */3 * * *` for the default branch. It costs 240 pipelines a month, which also \
                 run your other jobs. Keep them out with this first rule; a job without `rules` also needs the second:"
            ))
            .with_lines([
                format!("{}/-/pipeline_schedules", project.repository().url()),
                "- { if: $CI_PIPELINE_SOURCE == \"schedule\", when: never }".to_owned(),
                "- { when: on_success }".to_owned(),
            ]),
        }
    }

    /// The option for a private Sigstore after a space, or an empty text.
    pub(super) fn format_trusted_root(&self) -> String {
        if self.project.has_trusted_root() {
            format!(" --trusted-root {TRUSTED_ROOT_PATH}")
        } else {
            String::new()
        }
    }

    fn format_git_hosts(&self) -> String {
        self.linked_sources.other_hosts.iter().flat_map(|host| [" --git-host ", host]).collect()
    }

    /// The options that name the outputs of a flake, after a space.
    fn format_package(&self, outputs: &FlakeOutputs) -> String {
        let git_hosts = if outputs.has_submodules() { self.format_git_hosts() } else { String::new() };
        format!("{git_hosts} --package {}", quote_for_shell(&outputs.to_option_value()))
    }

    fn compose_rebuild(&self) -> String {
        let systems: Vec<&str> = self.project.systems().iter().map(NixSystem::tag_suffix).collect();
        let mut command = format!(
            "quorate rebuild --policy {POLICY_PATH} --key basement.key --platform {} --every 10m{}",
            systems.join(","),
            self.format_trusted_root()
        );

        if self.project.is_further_image() {
            let _ = write!(command, " {}", self.project.image());
        }
        command.push_str(&format_variant_options(self.project));

        if let Some(level) = self.project.transparency() {
            let _ = write!(command, " --transparency {}", level.as_str());
        }
        if self.project.has_signing_config() {
            let _ = write!(command, " --signing-config {SIGNING_CONFIG_PATH}");
        }

        if let Some(build) = self.project.build_command() {
            let build = if needs_docker(build) { "COMMAND".to_owned() } else { quote_for_shell(build) };
            let _ = write!(command, "{} --network --build {build}", self.format_git_hosts());
        }
        if let Some(outputs) = self.project.flake_outputs().filter(|_| self.project.has_own_installables()) {
            command.push_str(&self.format_package(outputs));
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

/// The options with which `rebuild` finds a variant, after a space. Empty for the main image.
pub fn format_variant_options(project: &ProjectSettings) -> String {
    let options =
        || format!(" --target {} --commit-prefix {}", project.vote_target(), project.commit_prefix());
    project.variant().map(|_| options()).unwrap_or_default()
}

/// Whether a build command needs a Docker daemon, which the sandbox of `rebuild` does not have.
fn needs_docker(build: &str) -> bool {
    build.split_whitespace().any(|word| word == "docker")
}
