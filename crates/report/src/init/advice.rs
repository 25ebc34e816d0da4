//! The text of `init` on stderr: the derived settings, the files, and then the required steps.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_init::{
    BUILDKIT_VERSION, BuildChoice, CiSecret, ExistingCiJobs, Forge, GeneratedFile, LatestTagState,
    ProjectSettings, ReleaseBranch, SIGNING_RUNNER_LABEL, SubmodulesAndLfsFiles, list_required_secrets,
};
use quorate_verify::policy::forge_patterns::ProtectedRefs;

use super::paragraph::{AdviceParagraph, cite_page, render_next_steps, write_sections};
use super::release_bots::describe_release_bot;
use super::{DerivedSettingRow, InitRun, shorten_copy_path};

/// The settings that `init` made on the forge.
#[derive(Debug, Default)]
pub struct ForgeChanges {
    pub stored_secrets: Vec<CiSecret>,
    pub has_protected_tags: bool,
    /// The settings that could not be made, each with the reason.
    pub failures: Vec<String>,
}

/// Everything that the advice depends on.
pub struct InitAdvice<'a> {
    pub project: &'a ProjectSettings,
    /// `None` if the advice is not for a run of the program.
    pub run: Option<InitRun<'a>>,
    /// The files that are written, or that a preview would write.
    pub files: &'a [GeneratedFile],
    /// The images of the checkout that the new jobs do not build.
    pub other_builds: &'a [BuildChoice],
    pub settings: &'a [DerivedSettingRow],
    pub old_jobs: &'a ExistingCiJobs,
    /// `None` if the checkout does not know the default branch of its remote.
    pub default_branch: Option<&'a ReleaseBranch>,
    pub linked_sources: &'a SubmodulesAndLfsFiles,
    /// Whether `init` writes the script that runs BuildKit.
    pub has_new_script: bool,
    pub latest: LatestTagState,
    /// The private key that `init` created.
    pub key_file: Option<&'a Path>,
    pub forge_changes: &'a ForgeChanges,
    pub further_steps: &'a [String],
    pub ignored_files: &'a [String],
}

impl InitAdvice<'_> {
    /// The advice, for a terminal with this width. Only a preview has the later steps, so that the others fit on a screen.
    pub fn render(&self, is_preview: bool, columns: usize) -> String {
        const HEADING: &str = "settings (`--dry-run` also shows their options, and later steps)";
        let settings = self.run.map(|run| run.render_settings(HEADING, self.settings, is_preview, columns));
        let mut text = settings.unwrap_or_default();

        if self.project.uses_public_log_by_default() {
            let published = if self.project.has_key() {
                "the key and the time of each vote"
            } else {
                "the repository's name"
            };
            let choices = format!(
                "Sigstore's public log keeps {published} permanently. Other choices: `--transparency none`, `timestamp`, or your own Sigstore."
            );
            AdviceParagraph::new(choices).write(&mut text, "  ", columns);
        }

        let sections = [
            ("Files", self.describe_files()),
            ("Done on the forge", self.describe_forge_changes()),
            ("Not taken over", self.list_dropped_parts()),
        ];
        write_sections(&mut text, &sections, columns);
        if is_preview {
            write_sections(&mut text, &self.list_later_sections(), columns);
        }

        text + self.render_steps(columns).trim_end()
    }

    /// The steps to the first release and to the second builder. A step that the project does not need is left out.
    pub fn render_steps(&self, columns: usize) -> String {
        let mut steps = self.list_settings_to_check();
        steps.extend(self.list_ci_steps());
        steps.extend(self.further_steps.iter().map(AdviceParagraph::new));
        steps.extend(self.describe_protection());
        steps.extend(self.list_old_release_steps());
        if self.project.releases_git_tags() {
            steps.push(describe_release_bot(
                self.project.forge(),
                self.project.workflow_path(),
                self.old_jobs,
            ));
        }
        steps.extend(self.describe_adoption());
        steps.push(self.describe_commit());
        steps.extend(self.describe_check());
        steps.push(self.describe_release());
        steps.push(self.describe_way_to_second_builder());
        render_next_steps(&steps, columns)
    }

    fn describe_forge_changes(&self) -> Vec<AdviceParagraph> {
        let ForgeChanges { stored_secrets, has_protected_tags, .. } = self.forge_changes;
        let mut paragraphs = Vec::new();

        for name in stored_secrets {
            let paragraph = match self.key_file {
                Some(file) if *name == CiSecret::BuilderKey => {
                    AdviceParagraph::new(format!("stored the secret {name}. You can delete its copy:"))
                        .with_lines([file.display().to_string()])
                }
                _ => AdviceParagraph::new(format!(
                    "stored the secret {name}, a new token of your account that can write packages"
                )),
            };
            paragraphs.push(paragraph);
        }

        if *has_protected_tags {
            let text = format!(
                "protected the git tags `{}`. Add other maintainers here:",
                self.project.git_tags().format_tag("*")
            );
            let page = format!("{}/settings/tags", self.project.repository().url());
            paragraphs.push(AdviceParagraph::new(text).with_lines([page]));
        }

        paragraphs
    }

    fn list_settings_to_check(&self) -> Vec<AdviceParagraph> {
        let guesses = self.settings.iter().any(|row| row.derived.is_guess()).then(|| {
            AdviceParagraph::new(
                "check each guess above. To correct one, undo the changes of this run, and run `init` on a \
                 terminal, or with other options",
            )
        });

        let unreadable = self.old_jobs.unreadable_files.iter().map(|(path, why)| {
            AdviceParagraph::new(format!(
                "check whether {path} pushes images: `init` cannot search it ({why})"
            ))
        });

        guesses.into_iter().chain(unreadable).collect()
    }

    /// The steps that let the new jobs run.
    fn list_ci_steps(&self) -> Vec<AdviceParagraph> {
        let forge = self.project.forge();
        let image = self.project.image();
        let mut steps = Vec::new();

        // A further image uses the workflows that the first one has.
        if self.project.has_workflow_copies() && forge == Forge::GitHub && !self.project.is_further_image() {
            let restart =
                self.run.map(|run| run.format_restart("--pieces", "github.com/OWNER/quorate@COMMIT"));
            let text = format!(
                "use runners that have `quorate`, or publish your own copy on github.com (see {}) and start again:",
                cite_page("docs/install.md")
            );
            steps.push(AdviceParagraph::new(text).with_lines(restart));
        }

        let workflow = self.project.workflow_path();
        if forge == Forge::GitLab && self.project.is_further_image() {
            let job = format!(
                "release-{}: {{ stage: build, trigger: {{ include: {workflow}, strategy: depend }}, variables: {{ QUORATE_JOB_PARENT_SOURCE: $CI_PIPELINE_SOURCE }} }}",
                self.project.vote_target()
            );
            steps.push(AdviceParagraph::new("add this job to .gitlab-ci.yml:").with_lines([job]));
        } else if forge == Forge::GitLab {
            steps.push(AdviceParagraph::new(format!(
                "add `include: {workflow}` to .gitlab-ci.yml, or `- {workflow}` to an existing list. If the file has \
                 `stages`, they must include `build` and `deploy`. Its `workflow: rules` must allow the pipelines of your releases"
            )));
        }

        if forge == Forge::GitLab && !self.project.is_further_image() {
            steps.push(AdviceParagraph::new(
                "in Settings > CI/CD > Variables, set \"Minimum role to use pipeline variables\" to \"No one allowed\". Otherwise a \
                 build can start a pipeline with its own variables",
            ));
        }

        steps.extend(self.describe_secrets());
        // `init` only stores the key if the forge needs no such rules, or has them.
        let has_stored_key = self.forge_changes.stored_secrets.contains(&CiSecret::BuilderKey);
        if matches!(forge, Forge::Forgejo | Forge::Gitea) && !has_stored_key {
            steps.push(AdviceParagraph::new(
                "protect all branches and all git tags (`**`) with lists of the people who may push and merge. For git tags, \
                 list only those who may release. On Forgejo, and on Gitea before 1.26, a build can otherwise push a workflow \
                 that reads the key",
            ));
        }
        if matches!(forge, Forge::Forgejo | Forge::Gitea) {
            steps.push(AdviceParagraph::new(
                "give the token an account of its own, in a team that can only write packages: every branch can read the secrets, so all who can push one can release",
            ));
        }

        steps.extend(self.describe_runners());
        steps.extend(self.describe_linked_sources());

        if image.host() == "ghcr.io"
            && self.old_jobs.is_empty()
            && matches!(self.latest, LatestTagState::PointsTo(_))
        {
            steps.push(AdviceParagraph::new(format!(
                "let this repository write the package {image}: in the settings of the package, below \"Manage Actions \
                 access\", add the repository with the role Write"
            )));
        }

        steps
    }

    fn describe_secrets(&self) -> Option<AdviceParagraph> {
        let mut secrets = list_required_secrets(self.project);
        secrets.retain(|(secret, _)| !self.forge_changes.stored_secrets.contains(secret));
        if secrets.is_empty() {
            return None;
        }
        let needs_key = secrets.iter().any(|(secret, _)| *secret == CiSecret::BuilderKey);

        let page = match self.project.forge() {
            Forge::GitHub => "settings/secrets/actions",
            Forge::GitLab => "-/settings/ci_cd",
            Forge::Forgejo | Forge::Gitea => "settings/actions/secrets",
        };
        let mut lines = vec![format!("{}/{page}", self.project.repository().url())];
        if needs_key && let Some(file) = self.key_file {
            lines.push(format!("the private key: {}", file.display()));
        }

        let descriptions: Vec<&str> = secrets.iter().map(|(_, description)| *description).collect();
        // The other forges have a step of their own, or protected variables.
        let limit = if needs_key && self.project.forge() == Forge::GitHub {
            ". Everyone who can push a branch can read the key. Delete its file afterwards"
        } else {
            ""
        };
        let step = AdviceParagraph::new(format!("add these secrets: {}{limit}", descriptions.join(", ")));
        Some(step.with_lines(lines))
    }

    /// GitHub has hosted runners.
    fn describe_runners(&self) -> Option<AdviceParagraph> {
        const GITLAB_SIGNING_RUNNER: &str =
            "The jobs that sign and release need another runner, the only one that accepts untagged jobs";

        let project = self.project;
        let labels = project.systems().iter().map(|system| format!("`{}`", project.runner_label(*system)));
        let labels = labels.collect::<Vec<_>>().join(", ");

        let mut programs = match project.build_command() {
            Some(_) if self.has_new_script => format!("Docker, or BuildKit {BUILDKIT_VERSION} and runc"),
            Some(_) => "the programs of the build".to_owned(),
            None => "nix".to_owned(),
        };
        if project.build_command().is_some() && self.linked_sources.has_lfs_files {
            programs.push_str("; also git-lfs");
        }

        Some(AdviceParagraph::new(match project.forge() {
            Forge::GitHub => return None,
            Forge::GitLab if project.build_command().is_some() => format!(
                "provide a runner for each of these tags, or the jobs never start: {labels}. Despite their names, they need \
                 no Nix. The job image needs {programs}{}. {GITLAB_SIGNING_RUNNER}",
                if self.has_new_script { ", and its container must be privileged" } else { "" }
            ),
            Forge::GitLab => {
                format!(
                    "provide a runner for each of these tags, or the jobs never start: {labels}. {GITLAB_SIGNING_RUNNER}"
                )
            }
            Forge::Forgejo | Forge::Gitea => format!(
                "provide a runner for each of these labels, or the jobs never start: {labels} (with {programs}), and \
                 `{SIGNING_RUNNER_LABEL}` (with quorate and `capacity: 4`). All need bash, git, node and GNU tar"
            ),
        }))
    }

    /// The step for a project with submodules or LFS files, if the user may have to act.
    fn describe_linked_sources(&self) -> Option<AdviceParagraph> {
        let SubmodulesAndLfsFiles { has_submodules, has_lfs_files, .. } = *self.linked_sources;
        let flake = self.project.flake_outputs();

        let mut sentences = Vec::new();
        if has_submodules {
            let lacks_submodules = flake.is_some_and(|outputs| !outputs.has_submodules());
            sentences.push(if lacks_submodules && self.project.is_further_image() {
                "the builders fetch no submodules. If the image needs them, remove the new files and the new `[[image]]`, \
                 and run `init` with a `--package` such as `.?submodules=1#image`"
            } else if lacks_submodules {
                "the builders fetch no submodules. If the image needs them, remove the new files, and run `init` with a \
                 `--package` such as `.?submodules=1#image`"
            } else {
                "the jobs fetch all submodules. If a submodule is private, add the secret PULL_LOGIN, with a read-only login \
                 as `HOST=USER:PASSWORD`"
            });
        }
        if has_lfs_files && flake.is_some() {
            sentences.push("check that the image needs no LFS file: the builders of a flake fetch none");
        }

        (!sentences.is_empty()).then(|| AdviceParagraph::new(sentences.join(". Also ")))
    }

    fn describe_commit(&self) -> AdviceParagraph {
        const COMMIT: &str = "commit the files to the default branch";
        if self.ignored_files.is_empty() {
            return AdviceParagraph::new(COMMIT);
        }

        let paths: BTreeSet<&str> = self.ignored_files.iter().map(|path| shorten_copy_path(path)).collect();
        AdviceParagraph::new(format!("{COMMIT}. git ignores some, so first run:"))
            .with_lines([format!("git add -f :/{}", Vec::from_iter(paths).join(" :/"))])
    }

    /// The step for a project whose old jobs may have left a release, if the registry was not read.
    fn describe_adoption(&self) -> Option<AdviceParagraph> {
        if self.latest != LatestTagState::Unknown || self.old_jobs.is_empty() {
            return None;
        }

        let (value, otherwise) = if self.project.branch().is_some() || self.project.is_further_image() {
            ("DIGEST", "")
        } else {
            ("previous", ". If that image has no version tag, use its digest")
        };
        let setting = match self.project.forge() {
            Forge::GitHub => format!("`adopt: {value}` to the job `release`"),
            Forge::GitLab => format!("`adopt: {value}` below `inputs:`"),
            Forge::Forgejo | Forge::Gitea => format!("`QUORATE_ADOPT: {value}` to the job `release`"),
        };
        Some(AdviceParagraph::new(format!(
            "if `quorate resolve {}:{}` prints a digest, add {setting}{otherwise}",
            self.project.image(),
            self.project.latest_tag()
        )))
    }

    fn describe_protection(&self) -> Option<AdviceParagraph> {
        let project = self.project;
        let page = match project.forge() {
            Forge::GitHub => "settings/rules",
            Forge::GitLab => "-/settings/repository",
            _ if project.branch().is_some() => "settings/branches",
            _ if self.forge_changes.has_protected_tags => return None,
            Forge::Forgejo | Forge::Gitea => "settings/tags",
        };

        let git_tags = ProtectedRefs::covering(&project.git_tags().refs_pattern());
        let deeper_tags = (git_tags.iter().find_map(ProtectedRefs::deeper_pattern_on_github))
            .filter(|_| project.forge() == Forge::GitHub && project.releases_git_tags())
            .map_or_default(|pattern| format!(" and `{pattern}`"));
        // GitLab protects that branch by itself, and the other forges have a step for all branches.
        let policy_branch = if project.forge() == Forge::GitHub {
            ". Also require reviews on the default branch, which has the policy"
        } else {
            ""
        };
        Some(AdviceParagraph::new(format!(
            "protect {}{deeper_tags}{policy_branch}: {}/{page}",
            project.describe_release_refs(),
            project.repository().url()
        )))
    }

    fn describe_release(&self) -> AdviceParagraph {
        let short_version = self.project.git_tags().find_short_next_version();
        let warning = short_version.filter(|_| self.project.branch().is_none()).map(|version| {
            let tag = self.project.image_tag(&version);
            format!(". The image tag `{tag}` would later move to {version}.1, so prefer {version}.0")
        });
        let start = format!("release{}", warning.unwrap_or_default());

        let text = match self.latest {
            LatestTagState::PointsTo(digest) => {
                // The new files do not change the image of a flake, but they change the labels of a Dockerfile's image.
                let change = if self.project.flake_outputs().is_some() {
                    ". Change the image first, or `status` reports the last release as unapproved"
                } else {
                    ""
                };
                format!("{start}{change}. `{}` then moves from {digest}:", self.project.latest_tag())
            }
            _ if self.project.image().host() == "ghcr.io"
                && (self.latest == LatestTagState::Absent || self.old_jobs.is_empty()) =>
            {
                format!("{start}. A new GHCR package can be private: then change its visibility")
            }
            _ => format!("{start}:"),
        };

        let tag = self.project.git_tags().next_tag();
        let command = match self.project.branch() {
            Some(branch) => format!("git push origin {branch}"),
            None if self.project.release_event_types().is_some() => {
                format!("gh release create {tag} --generate-notes")
            }
            None => format!("git tag {tag} && git push origin {tag}"),
        };
        AdviceParagraph::new(text).with_lines([command])
    }
}
