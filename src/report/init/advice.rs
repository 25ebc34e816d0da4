//! The text of `init` on stderr: the derived settings, the required steps, and then the optional ones.

use std::fmt::Write as _;
use std::path::Path;

use quorate_init::{
    BUILDER_KEY_SECRET, BUILDKIT_VERSION, DerivedSetting, ExistingBuild, ExistingCiJobs, Forge,
    LatestTagState, POLICY_PATH, ProjectSettings, PushingLineKind, SIGNING_RUNNER_LABEL,
    SubmodulesAndLfsFiles,
};
use quorate_types::oci::NixSystem;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::summary::SUMMARY_V1;

use crate::report::style::push_line_wrapped_at;

/// The most lines of old jobs that are listed.
const MAX_OLD_JOB_LINES: usize = 30;

/// A setting of the project as text, with its source.
pub(crate) struct DerivedSettingRow {
    pub(crate) name: &'static str,
    pub(crate) derived: DerivedSetting<String>,
    /// The option that changes the setting, or the place in the files.
    pub(crate) changed_by: &'static str,
}

/// The settings that `init` made on the forge.
#[derive(Debug, Default)]
pub(crate) struct ForgeChanges {
    pub(crate) stored_secrets: Vec<&'static str>,
    pub(crate) has_protected_tags: bool,
    /// The settings that could not be made, each with the reason.
    pub(crate) failures: Vec<String>,
}

/// Everything that the advice depends on.
pub(crate) struct InitAdvice<'a> {
    pub(crate) project: &'a ProjectSettings,
    pub(crate) settings: &'a [DerivedSettingRow],
    pub(crate) old_jobs: &'a ExistingCiJobs,
    pub(crate) linked_sources: &'a SubmodulesAndLfsFiles,
    /// Whether `init` writes the script that runs BuildKit.
    pub(crate) has_new_script: bool,
    pub(crate) latest: LatestTagState,
    /// The private key that `init` created.
    pub(crate) key_file: Option<&'a Path>,
    pub(crate) forge_changes: &'a ForgeChanges,
}

/// A sentence that is wrapped, and lines below it that stay as they are, because the user copies them.
pub(super) struct AdviceParagraph {
    text: String,
    verbatim_lines: Vec<String>,
}

impl AdviceParagraph {
    pub(super) fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), verbatim_lines: Vec::new() }
    }

    pub(super) fn with_lines(mut self, lines: impl IntoIterator<Item = String>) -> Self {
        self.verbatim_lines.extend(lines);
        self
    }

    fn write(&self, text: &mut String, label: &str, columns: usize) {
        let indent = label.chars().count();
        push_line_wrapped_at(text, label, indent, &to_printable_line(&self.text), columns);
        for line in &self.verbatim_lines {
            let _ = writeln!(text, "{:indent$}  {}", "", to_printable_line(line));
        }
    }
}

impl InitAdvice<'_> {
    /// The whole advice, for a terminal with this width.
    pub(crate) fn render(&self, columns: usize) -> String {
        let mut text = "the new files have these settings:\n".to_owned();
        for DerivedSettingRow { name, derived, changed_by } in self.settings {
            AdviceParagraph::new(&derived.value).write(&mut text, &format!("  {name:<12}"), columns);
            let is_given = derived.source.contains(changed_by);
            let change = if is_given { String::new() } else { format!("; to change: {changed_by}") };
            AdviceParagraph::new(format!("({}{change})", derived.source)).write(
                &mut text,
                &" ".repeat(14),
                columns,
            );
        }
        if self.project.uses_public_log_by_default() {
            let published = if self.project.has_key() {
                "the key and the time of each vote"
            } else {
                "the repository's name"
            };
            let choices = format!(
                "Sigstore's public log keeps {published} permanently. Other choices: `--transparency none`, \
                 `--transparency timestamp`, or your own Sigstore services."
            );
            AdviceParagraph::new(choices).write(&mut text, "  ", columns);
        }
        AdviceParagraph::new("To use another option, remove the new files and run `init` again.")
            .write(&mut text, "  ", columns);
        let sections = [("Done on the forge", self.describe_forge_changes())];
        write_sections(&mut text, &sections, columns);
        text = text + "\n" + &self.render_steps(columns);
        let later = self.describe_second_builder().into_iter().chain([self.describe_withdrawal()]);
        let optional = self
            .describe_keeping_old_build()
            .into_iter()
            .chain(self.describe_trial_and_rollback())
            .chain(self.describe_readme());
        write_sections(&mut text, &[("Later", later.collect()), ("Optional", optional.collect())], columns);
        text.trim_end().to_owned()
    }

    /// The steps to the first release, numbered.
    pub(crate) fn render_steps(&self, columns: usize) -> String {
        let steps = self
            .list_settings_to_check()
            .into_iter()
            .chain(self.list_ci_steps())
            .chain(self.describe_old_push_lines());
        let mut text = "Next steps:\n".to_owned();
        for (number, step) in steps.chain(self.list_release_steps()).enumerate() {
            step.write(&mut text, &format!("{:>3}. ", number + 1), columns);
        }
        text
    }

    fn describe_forge_changes(&self) -> Vec<AdviceParagraph> {
        let ForgeChanges { stored_secrets, has_protected_tags, .. } = self.forge_changes;
        let stored =
            stored_secrets.iter().map(|name| match self.key_file.filter(|_| *name == BUILDER_KEY_SECRET) {
                Some(file) => {
                    AdviceParagraph::new(format!("stored the secret {name}. You can delete its copy:"))
                        .with_lines([file.display().to_string()])
                }
                None => AdviceParagraph::new(format!(
                    "stored the secret {name}, a new token of your account that can write packages"
                )),
            });
        let protected = has_protected_tags.then(|| {
            AdviceParagraph::new(format!(
                "protected the git tags `{}`. Add other maintainers here:",
                self.project.git_tags().format_tag("*")
            ))
            .with_lines([format!("{}/settings/tags", self.project.repository().url())])
        });
        stored.chain(protected).collect()
    }

    fn list_settings_to_check(&self) -> Vec<AdviceParagraph> {
        let doubts = self.settings.iter().filter_map(|DerivedSettingRow { name, derived, changed_by }| {
            Some(AdviceParagraph::new(format!(
                "check the {name} ({changed_by}): {}",
                derived.doubt.as_ref()?
            )))
        });
        let unreadable = self.old_jobs.unreadable_files.iter().map(|(path, why)| {
            AdviceParagraph::new(format!(
                "check whether {path} pushes images: `init` cannot search it ({why})"
            ))
        });
        doubts.chain(unreadable).collect()
    }

    /// The steps that let the new jobs run.
    fn list_ci_steps(&self) -> Vec<AdviceParagraph> {
        let (forge, image) = (self.project.forge(), self.project.image());
        let mut steps = Vec::new();
        if self.project.has_workflow_copies() && forge == Forge::GitHub {
            steps.push(
                AdviceParagraph::new(
                    "make `quorate` available to the jobs: no public repository with its source is known. Use runners that \
                     have `quorate`. Or push the source to github.com, remove the new files, and run:",
                )
                .with_lines(["quorate init --pieces github.com/OWNER/quorate@COMMIT".to_owned()]),
            );
        }
        if forge == Forge::GitLab {
            let workflow = forge.release_workflow_path();
            steps.push(AdviceParagraph::new(format!(
                "add `include: {workflow}` to .gitlab-ci.yml, or `- {workflow}` to an existing list. If the file has \
                 `stages`, they must include `build` and `deploy`"
            )));
        }
        steps.extend(self.describe_secrets());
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
        let mut secrets = self.project.required_secrets();
        secrets
            .retain(|secret| !self.forge_changes.stored_secrets.iter().any(|name| secret.starts_with(name)));
        let needs_key = secrets.first()?.starts_with(BUILDER_KEY_SECRET);
        let page = match self.project.forge() {
            Forge::GitHub => "settings/secrets/actions",
            Forge::GitLab => "-/settings/ci_cd",
            Forge::Forgejo | Forge::Gitea => "settings/actions/secrets",
        };
        let key =
            self.key_file.filter(|_| needs_key).map(|file| format!("the private key: {}", file.display()));
        let step = AdviceParagraph::new(format!("add these secrets to the CI jobs: {}", secrets.join(", ")));
        Some(step.with_lines([format!("{}/{page}", self.project.repository().url())]).with_lines(key))
    }

    /// GitHub has hosted runners.
    fn describe_runners(&self) -> Option<AdviceParagraph> {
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
            Forge::GitLab if self.has_new_script => format!(
                "provide a runner for each of these tags, or the jobs never start: {labels}. The job image needs {programs}, \
                 and its container must be privileged"
            ),
            Forge::GitLab => {
                format!("provide a runner for each of these tags, or the jobs never start: {labels}")
            }
            Forge::Forgejo | Forge::Gitea => format!(
                "provide a runner for each of these labels, or the jobs never start: {labels} (with {programs}), and \
                 `{SIGNING_RUNNER_LABEL}` (with quorate). All need git and node"
            ),
        }))
    }

    /// The step for a project with submodules or LFS files, if the user may have to act.
    fn describe_linked_sources(&self) -> Option<AdviceParagraph> {
        let SubmodulesAndLfsFiles { has_submodules, has_lfs_files, .. } = *self.linked_sources;
        match self.project.build_command() {
            Some(_) if has_submodules => Some(AdviceParagraph::new(
                "the jobs fetch all submodules. If a submodule is private, add the secret PULL_LOGIN, with a read-only login \
                 as `HOST=USER:PASSWORD`",
            )),
            None if has_submodules || has_lfs_files => Some(AdviceParagraph::new(
                "check that the image needs no submodule and no LFS file: the builders of a flake fetch neither. Make such \
                 files inputs of the flake",
            )),
            _ => None,
        }
    }

    /// The step that stops the old jobs from moving the tags of releases.
    fn describe_old_push_lines(&self) -> Option<AdviceParagraph> {
        const CAN_MISS: &str = "`init` can miss such lines, for example in scripts and in actions";
        let found = self.old_jobs.select_release_jobs(Some(self.project.image())).list_pushing_lines();
        if found.is_empty() {
            let may_have_pushed = !self.old_jobs.is_empty()
                || matches!(self.latest, LatestTagState::PointsTo(_))
                || self.latest == LatestTagState::Unknown && self.old_jobs.has_files();
            let text =
                format!("check that no old job pushes `latest` or a version: none was found, but {CAN_MISS}");
            return may_have_pushed.then(|| AdviceParagraph::new(text));
        }
        let lines = found.iter().take(MAX_OLD_JOB_LINES).map(|(line, kind)| match kind {
            PushingLineKind::ReleaseTag => format!("{line}: {}", self.old_jobs.line_text(line)),
            PushingLineKind::ImplicitLatest => format!("{line}: adds `latest`; set `flavor: latest=false`"),
            PushingLineKind::UnknownTag => {
                format!("{line} (if it is such a tag): {}", self.old_jobs.line_text(line))
            }
            PushingLineKind::Script => {
                format!("{line} (if it pushes images): {}", self.old_jobs.line_text(line))
            }
        });
        let more = found
            .len()
            .checked_sub(MAX_OLD_JOB_LINES)
            .filter(|more| *more > 0)
            .map(|more| format!("and {more} more"));
        let text = format!(
            "remove the lines that push `latest` or a version: only the new jobs may move these tags. {CAN_MISS}"
        );
        Some(AdviceParagraph::new(text).with_lines(lines).with_lines(more))
    }

    fn list_release_steps(&self) -> Vec<AdviceParagraph> {
        let project = self.project;
        let (url, image, workflow) =
            (project.repository().url(), project.image(), project.forge().release_workflow_path());
        let (adopt, rule, page) = match project.forge() {
            Forge::GitHub => ("`adopt: DIGEST` below `release:`, `with:`", "a tag ruleset", "settings/rules"),
            Forge::GitLab => ("`adopt: DIGEST` below `inputs:`", "protected tags", "-/settings/repository"),
            Forge::Forgejo | Forge::Gitea => {
                ("`QUORATE_ADOPT: DIGEST` below `release:`, `env:`", "protected tags", "settings/tags")
            }
        };
        let resolve = format!("quorate resolve {image}:latest");
        let adoption = (self.latest == LatestTagState::Unknown).then(|| {
            let text = format!(
                "if {image}:latest exists already, add {adopt} in {workflow}, so that the first release can replace it. This \
                 prints the digest:"
            );
            AdviceParagraph::new(text).with_lines([resolve.clone()])
        });
        let commit = AdviceParagraph::new(
            "commit the files to the default branch: releases use the policy of this branch",
        );
        let protection = (!self.forge_changes.has_protected_tags).then(|| {
            let tags = project.git_tags().format_tag("*");
            let text =
                format!("protect the tags `{tags}` with {rule}: with a quorum of one, everyone who can push such a tag can release");
            AdviceParagraph::new(text).with_lines([format!("{url}/{page}")])
        });
        let mut release = "release".to_owned();
        if let LatestTagState::PointsTo(digest) = self.latest {
            let _ = write!(release, ". `latest` then moves from {digest} to the release");
            if !self.old_jobs.is_empty() {
                let _ = write!(
                    release,
                    ". If the old jobs move it before, put the digest of `{resolve}` into {workflow}"
                );
            }
        }
        let tag = project.git_tags().next_tag();
        let release = AdviceParagraph::new(release + ":")
            .with_lines([format!("git tag {tag} && git push origin {tag}")]);
        [adoption, Some(commit), self.describe_check(), protection, Some(release)]
            .into_iter()
            .flatten()
            .collect()
    }

    fn describe_withdrawal(&self) -> AdviceParagraph {
        let start = match self.project.forge() {
            Forge::GitLab => "start the job `quorate:move-latest`",
            Forge::GitHub | Forge::Forgejo | Forge::Gitea => "start the workflow by hand",
        };
        let image = format!("{}:{}", self.project.image(), self.project.image_tag("1.4.2"));
        AdviceParagraph::new(format!("to withdraw a release, commit this change of the policy, and {start}:"))
            .with_lines([format!("quorate policy withdraw {image} >> {POLICY_PATH}")])
    }

    /// How to try the new jobs, and how to return to the old ones.
    fn describe_trial_and_rollback(&self) -> Vec<AdviceParagraph> {
        let (image, workflow) = (self.project.image(), self.project.forge().release_workflow_path());
        let dry_run = match self.project.forge() {
            Forge::GitHub => "`dry-run: true` below `release:`, `with:`",
            Forge::GitLab => "`dry-run: true` below `inputs:`",
            Forge::Forgejo | Forge::Gitea => "`--dry-run` to the command `quorate promote`",
        };
        let mut paragraphs = Vec::new();
        if self.latest != LatestTagState::Absent || !self.old_jobs.is_empty() {
            let text = format!(
                "to try the new jobs in addition to the old ones, add {dry_run} in {workflow}. Then no tag moves"
            );
            paragraphs.push(AdviceParagraph::new(text));
        }
        if let LatestTagState::PointsTo(digest) = self.latest {
            let text =
                format!("to go back, restore the old workflow, remove {workflow}, and move `latest` back:");
            let command = format!("docker buildx imagetools create --tag {image}:latest {image}@{digest}");
            paragraphs.push(AdviceParagraph::new(text).with_lines([command]));
        }
        paragraphs
    }

    /// How to sign in the old workflow, instead of replacing its build.
    fn describe_keeping_old_build(&self) -> Option<AdviceParagraph> {
        let project = Some(self.project).filter(|project| project.forge() == Forge::GitHub)?;
        let jobs = self.old_jobs.select_release_jobs(Some(project.image()));
        let (path, name, output) = jobs.builds().find_map(|(line, build)| match build {
            ExistingBuild::Dockerfile(_) if self.old_jobs.line_text(line).contains("build-push-action") => Some((
                &line.path,
                "docker/build-push-action (with `id: build` and `provenance: false`; for equal builds, also with the variable \
                 SOURCE_DATE_EPOCH and `outputs: type=image,rewrite-timestamp=true`)",
                "build-metadata: ${{ steps.build.outputs.metadata }}",
            )),
            ExistingBuild::Ko(_) => Some((&line.path, "ko (with `--oci-layout-path result`)", "result: result")),
            ExistingBuild::Jib => Some((
                &line.path,
                "jib (the code of the commit can then sign as this builder)",
                "build-metadata: target/jib-image.id",
            )),
            _ => None,
        })?;
        let signer = if project.has_key() {
            "Give `attest` the input `key: env:BUILDER_KEY` and this secret".to_owned()
        } else {
            let san = format!("{}/{path}@{}", project.repository().url(), project.git_tags().refs_pattern());
            format!("Give the job `id-token: write`, and set `san = \"{san}\"` in {POLICY_PATH}")
        };
        let arch = project.systems().iter().map(NixSystem::tag_suffix).collect::<Vec<_>>().join(",");
        let text = format!(
            "to keep the build of {path}, add two steps after {name}, in one job for each platform. The build must push the tag \
             in `image`. {signer}. Move the job `release` there, with your job in `needs:`, and `arch: {arch}` instead of \
             `quorate:`. Run that workflow for git tags, and remove {}",
            project.forge().release_workflow_path()
        );
        Some(AdviceParagraph::new(text).with_lines([
            format!("- uses: {}", project.action_reference("setup")),
            format!("- uses: {}", project.action_reference("attest")),
            "  with:".to_owned(),
            format!("    image: {}:git-${{{{ github.sha }}}}-amd64", project.image()),
            "    builder: github".to_owned(),
            format!("    target: {}", project.vote_target()),
            "    system: x86_64-linux".to_owned(),
            format!("    {output}"),
        ]))
    }

    /// Lines for the README of the project, and the settings that they need.
    fn describe_readme(&self) -> [AdviceParagraph; 3] {
        let project = self.project;
        let (url, image, workflow) =
            (project.repository().url(), project.image(), project.forge().release_workflow_path());
        let (place, page, record) = match project.forge() {
            Forge::GitHub => (
                "releases",
                "the input `page: FILE` and the secret `release-token`",
                "the secret `record-key`",
            ),
            Forge::GitLab => ("-/artifacts", "the input `page: FILE`", "the input `record-key: env:NAME`"),
            Forge::Forgejo | Forge::Gitea => (
                "releases",
                "a last step with the action `page` of quorate",
                "`--record --key env:NAME` for `quorate promote`",
            ),
        };
        let root = self.format_trusted_root();
        [
            AdviceParagraph::new("tell users in your README how to check the image:").with_lines([
                format!("- In a browser: [download the HTML page of a release]({url}/{place}) and open it."),
                format!("- With quorate, in a clone: `quorate verify {image}:latest --policy {POLICY_PATH}{root}`"),
                format!(
                    "- With cosign, which trusts our release job instead of counting votes: `cosign verify-attestation \
                     --type {SUMMARY_V1} --key record.key.pub{root} {image}:latest`"
                ),
            ]),
            AdviceParagraph::new(format!(
                "for the browser, commit the empty page that `.ci/page build` creates in the source of quorate. In {workflow}, \
                 add {page}"
            )),
            AdviceParagraph::new(format!(
                "for cosign, run `quorate key generate ../record.key`, and commit a copy of `record.key.pub`. In {workflow}, add \
                 {record}"
            )),
        ]
    }
}

/// Writes lists with their headings. An empty list is left out.
fn write_sections(text: &mut String, sections: &[(&str, Vec<AdviceParagraph>)], columns: usize) {
    for (heading, paragraphs) in sections.iter().filter(|(_, paragraphs)| !paragraphs.is_empty()) {
        let _ = writeln!(text, "\n{heading}:");
        for paragraph in paragraphs {
            paragraph.write(text, "  - ", columns);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_are_wrapped_and_commands_stay_whole() {
        let mut text = String::new();
        let step = AdviceParagraph::new("push a git tag to release:")
            .with_lines(["git push origin v1.0.0".to_owned()]);
        step.write(&mut text, "  1. ", 20);
        assert_eq!(text, "  1. push a git tag\n     to release:\n       git push origin v1.0.0\n");
    }
}
