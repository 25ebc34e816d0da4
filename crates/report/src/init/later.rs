//! The steps that the first release does not need. `init --dry-run` prints them.

use quorate_init::{ExistingBuild, Forge, LatestTagState, POLICY_PATH};
use quorate_types::oci::NixSystem;
use quorate_verify::attestation::summary::SUMMARY_V1;

use super::advice::InitAdvice;
use super::paragraph::AdviceParagraph;
use crate::printed_command::PrintedCommand;

impl InitAdvice<'_> {
    pub(super) fn list_later_sections(&self) -> [(&'static str, Vec<AdviceParagraph>); 2] {
        let later = self.describe_second_builder().into_iter().chain([self.describe_withdrawal()]);
        let optional = self
            .describe_keeping_old_build()
            .into_iter()
            .chain(self.describe_trial_and_rollback())
            .chain(self.describe_readme());
        [("Later", later.collect()), ("Optional", optional.collect())]
    }

    fn describe_withdrawal(&self) -> AdviceParagraph {
        let start = match self.project.forge() {
            Forge::GitLab => "start the job `quorate:move-latest`",
            Forge::GitHub | Forge::Forgejo | Forge::Gitea => "start the workflow by hand",
        };
        let image = format!("{}:{}", self.project.image(), self.project.image_tag("1.4.2"));
        AdviceParagraph::new(format!(
            "to withdraw a release, run this command, merge its change of the policy, and {start}:"
        ))
        .with_lines([PrintedCommand::new("policy withdraw", image).to_string()])
    }

    /// How to try the new jobs, and how to return to the old ones.
    fn describe_trial_and_rollback(&self) -> Vec<AdviceParagraph> {
        let image = self.project.image();
        let latest = self.project.latest_tag();
        let workflow = self.project.workflow_path();
        let dry_run = match self.project.forge() {
            Forge::GitHub => "`dry-run: true` below `release:`, `with:`",
            Forge::GitLab => "`dry-run: true` below `inputs:`",
            Forge::Forgejo | Forge::Gitea => "`--dry-run` to the last `quorate promote`",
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
                format!("to go back, restore the old workflow, remove {workflow}, and move `{latest}` back:");
            let command = format!("docker buildx imagetools create --tag {image}:{latest} {image}@{digest}");
            paragraphs.push(AdviceParagraph::new(text).with_lines([command]));
        }

        paragraphs
    }

    /// How to sign in the old workflow, instead of replacing its build with ko or jib.
    fn describe_keeping_old_build(&self) -> Option<AdviceParagraph> {
        let project = self.project;
        if project.forge() != Forge::GitHub || project.variant().is_some() {
            return None;
        }

        let jobs = self.old_jobs.select_release_jobs(Some(project.image()));
        let (path, build_step, attest_input) = jobs.builds().find_map(|(line, build)| match build {
            ExistingBuild::Ko(_) => {
                Some((&line.path, "ko (with `--oci-layout-path result`)", "result: result"))
            }
            ExistingBuild::Jib => Some((
                &line.path,
                "jib (the code of the commit can then sign as this builder)",
                "digests: target/jib-image.digest",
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
            "to keep the build of {path}, add two steps after {build_step}, in one job for each platform. The build must push the tag \
             in `image`. {signer}. Move the job `release` there, with your job in `needs:`, and `arch: {arch}` instead of \
             `quorate:`. Run that workflow for git tags, and remove {}",
            project.workflow_path()
        );

        Some(AdviceParagraph::new(text).with_lines([
            format!("- uses: {}", project.action_reference("setup")),
            format!("- uses: {}", project.action_reference("attest")),
            "  with:".to_owned(),
            format!("    image: {}:git-${{{{ github.sha }}}}-amd64", project.image()),
            "    builder: github".to_owned(),
            format!("    target: {}", project.vote_target()),
            "    system: x86_64-linux".to_owned(),
            format!("    {attest_input}"),
        ]))
    }

    /// Lines for the README of the project, and the settings that they need.
    fn describe_readme(&self) -> [AdviceParagraph; 3] {
        let project = self.project;
        let url = project.repository().url();
        let image = project.image();
        let latest = project.latest_tag();
        let workflow = project.workflow_path();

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
        let root = self.trusted_root_path().map_or_default(|path| format!(" --trusted-root {path}"));

        [
            AdviceParagraph::new("tell users in your README how to check the image:").with_lines([
                format!("- In a browser: [download the HTML page of a release]({url}/{place}) and open it."),
                format!("- With quorate, in a clone: `{}`", self.compose_verify()),
                format!(
                    "- With cosign, which trusts our release job instead of counting votes: `cosign verify-attestation \
                     --type {SUMMARY_V1} --key record.key.pub{root} {image}:{latest}`"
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
