//! The steps of `init` about the old jobs: the push to delete, and the parts that the new jobs do not have.

use quorate_init::{
    BuildChoice, ExistingBuild, ExistingCiJobs, ExistingReleaseJobs, Forge, ImageVariant, LatestTagState,
    POLICY_PATH, PushingLineKind,
};
use quorate_verify::policy::plan::adoption::AdoptedImage;

use super::advice::InitAdvice;
use super::old_steps::list_other_steps;
use super::paragraph::{AdviceParagraph, WorkflowPathShortener, cite_page};

/// Words of a CI file that suggest a push in a way that `init` does not know.
const REGISTRY_WORDS: [&str; 5] = ["docker", "ghcr", "packages: write", "registry", "REGISTRY"];
/// Further images are only counted.
const MAX_OTHER_BUILDS: usize = 5;
/// Further jobs that the old build waits for are not named.
const MAX_AWAITED_JOBS: usize = 10;

/// The note that precedes all other output, if the project can keep its build: in a matrix with a merge job, or in one job.
pub fn render_kept_build_note(
    all_jobs: &ExistingCiJobs,
    jobs: &ExistingReleaseJobs<'_>,
    columns: usize,
) -> Option<String> {
    let builds_flake = jobs.builds().any(|(_, build)| {
        matches!(
            build,
            ExistingBuild::Flake(_) | ExistingBuild::FlakeAttribute(_) | ExistingBuild::OtherFlake(_)
        )
    });
    let builds_dockerfile = jobs.builds().any(|(_, build)| matches!(build, ExistingBuild::Dockerfile(_)));
    let is_nix = builds_flake && !builds_dockerfile;
    // The guides are for workflows, which GitLab does not have.
    let find_nix2container =
        || all_jobs.find_line(&[".copyTo"]).filter(|line| line.path.contains("/workflows/"));

    let way = if let Some(line) = jobs.find_merge_job() {
        format!("build jobs, and change only the merge job at {line}")
    } else {
        let line = if is_nix { find_nix2container() } else { jobs.find_pushed_docker_build().cloned() };
        format!("build at {}, and add one job that releases it", line?)
    };
    let guide = if is_nix { "docs/guides/nix2container.md" } else { "docs/guides/merge-job.md" };
    let note =
        format!("you can keep your {way}: see {}. `init` writes new build jobs instead", cite_page(guide));

    let mut text = String::new();
    AdviceParagraph::new(note).write(&mut text, "note: ", columns);
    Some(text.trim_end().to_owned())
}

impl InitAdvice<'_> {
    pub(super) fn list_old_release_steps(&self) -> Vec<AdviceParagraph> {
        [self.describe_old_push(), self.describe_clean_up()].into_iter().flatten().collect()
    }

    /// What the old jobs do, and the new jobs do not. The first release does not need it, unless the project does.
    pub(super) fn list_dropped_parts(&self) -> Vec<AdviceParagraph> {
        let parts = [
            self.describe_awaited_jobs(),
            self.describe_other_builds(),
            self.describe_other_tags(),
            describe_platform_tags(&self.select_old_jobs()).filter(|_| !self.project.is_further_image()),
            self.describe_copy(),
        ];
        let steps = self.run.map(|run| list_other_steps(&self.select_old_jobs(), run.build, &[]));
        steps.into_iter().flatten().chain(parts.into_iter().flatten()).collect()
    }

    fn describe_awaited_jobs(&self) -> Option<AdviceParagraph> {
        let jobs = self.select_old_jobs();
        let awaited = jobs.list_awaited_jobs();
        let line = awaited.values().min()?;
        let names: Vec<&str> = awaited.keys().copied().take(MAX_AWAITED_JOBS).collect();
        Some(AdviceParagraph::new(format!(
            "the old build waits for `{}` ({line}), and the new jobs do not. If the image needs such a job, or its success, add \
             the job to {}, and to the `needs` of the build",
            names.join("`, `"),
            self.project.workflow_path()
        )))
    }

    pub(super) fn select_old_jobs(&self) -> ExistingReleaseJobs<'_> {
        self.old_jobs.select_release_jobs(Some(self.project.image())).with_variant(self.project.variant())
    }

    /// The step that stops the old jobs from moving the tags of releases.
    ///
    /// It advises no edit of single tags: without its tags, docker/metadata-action falls back to the version.
    fn describe_old_push(&self) -> Option<AdviceParagraph> {
        let places = match self.describe_pushing_lines() {
            Some(places) => places,
            None if self.may_have_pushed() => "No such job was found".to_owned(),
            None => return None,
        };

        let release_job = match self.project.forge() {
            Forge::GitLab => "quorate:promote",
            Forge::GitHub | Forge::Forgejo | Forge::Gitea => "release",
        };
        let adoption = match self.project.adopted_image() {
            Some(AdoptedImage::Previous) => "",
            _ if self.project.is_further_image() => {
                ", and add the digest of its image tag, such as `1.3`, to `adopt`"
            }
            _ => ", and add `previous` to `adopt`",
        };
        Some(AdviceParagraph::new(format!(
            "delete the job that pushes `{}` or a version, or its push; removing only its tags is not enough. {places}, but \
             `init` can miss one. Before a backport, make the same changes on its branch{adoption}. Jobs that need the old \
             push, such as a deployment, must now follow the job `{release_job}` in {}",
            self.project.latest_tag(),
            self.project.workflow_path()
        )))
    }

    /// The places that show which old jobs push, as the start of a sentence. `None` if there is no place.
    fn describe_pushing_lines(&self) -> Option<String> {
        let found = self.select_old_jobs().list_pushing_lines();
        let join = |wanted: PushingLineKind| {
            let lines = found.iter().filter(|(_, kind)| **kind == wanted).map(|(line, _)| line.to_string());
            lines.reduce(|joined, line| joined + ", " + &line)
        };

        let sentence = match (join(PushingLineKind::ReleaseTag), join(PushingLineKind::UnknownTag)) {
            (Some(certain), Some(possible)) => {
                format!("Such tags are at {certain}, and perhaps at {possible}")
            }
            (Some(certain), None) => format!("Such tags are at {certain}"),
            (None, possible) => format!("The job may be at {}", possible?),
        };
        Some(WorkflowPathShortener::default().shorten(&sentence))
    }

    fn may_have_pushed(&self) -> bool {
        !self.old_jobs.is_empty()
            || matches!(self.latest, LatestTagState::PointsTo(_))
            || self.old_jobs.find_line(&REGISTRY_WORDS).is_some()
    }

    /// The commands that add the other images of the checkout.
    fn describe_other_builds(&self) -> Option<AdviceParagraph> {
        let run = self.run.filter(|_| !self.other_builds.is_empty())?;
        let format_command = |BuildChoice { build, repository, variant }: &BuildChoice| {
            let (option, value) = build.value.to_option();
            let command = run.command.to_further_image().with_values(option.as_str(), [value]);
            match (repository, variant) {
                (Some(repository), _) => command.with_values("--image", [repository]),
                (None, Some(variant)) => command.with_values("--variant", [variant.as_str()]),
                (None, None) => command.with_values("--image", ["REPOSITORY"]),
            }
            .to_string()
        };

        let text = match self.other_builds.len() {
            1 => "the new jobs do not build one further image. To add it".to_owned(),
            count => {
                format!("the new jobs do not build {count} further images. To add one, run a line such as")
            }
        };
        let has_unknown_place =
            self.other_builds.iter().any(|choice| choice.repository.is_none() && choice.variant.is_none());
        let alternative = if has_unknown_place {
            " (for the same repository, with `--variant NAME` instead of `--image`)"
        } else {
            ""
        };
        Some(
            AdviceParagraph::new(format!("{text}{alternative}:"))
                .with_lines(self.other_builds.iter().take(MAX_OTHER_BUILDS).map(format_command)),
        )
    }

    /// The tags that belong to no release tag and to no known variant. The first run of `init` has named them already.
    fn describe_other_tags(&self) -> Option<AdviceParagraph> {
        let jobs = self.select_old_jobs();
        let variants = || {
            self.other_builds
                .iter()
                .filter_map(|choice| choice.variant.as_ref())
                .chain(self.project.variant())
        };
        let mut tags = Vec::from_iter(jobs.list_other_tags());
        tags.retain(|tag| !variants().any(|variant| variant.has_tag(tag)));
        if tags.is_empty() || self.project.is_further_image() {
            return None;
        }

        let variant = tags.iter().find_map(|tag| ImageVariant::in_suffixed_tag(tag));
        let variant = variant.as_ref().map_or("NAME", ImageVariant::as_str);
        Some(AdviceParagraph::new(format!(
            "old jobs still move `{}` without votes. If such a tag belongs to another image, run \
             `init --variant {variant}` with its `--build` or `--package`",
            tags.join("`, `")
        )))
    }

    /// How to keep pushing to a second registry.
    fn describe_copy(&self) -> Option<AdviceParagraph> {
        let jobs = self.select_old_jobs();
        let (finding, copy) = if let Some(copy) = jobs.find_copy() {
            (format!("the old jobs also push {copy}"), copy.to_string())
        } else {
            let line = jobs.find_unread_push()?;
            (
                format!("{line} may push to a second repository, whose name `init` cannot read"),
                "REPOSITORY".to_owned(),
            )
        };
        let setting = match self.project.forge() {
            Forge::GitHub => format!(
                "`copy-to: {copy}` and the secrets COPY_USERNAME and COPY_PASSWORD to the job `release`"
            ),
            Forge::GitLab => {
                format!("`copy-to: {copy}` below `inputs:`, and its login to DOCKER_AUTH_CONFIG")
            }
            Forge::Forgejo | Forge::Gitea => {
                format!("a second `quorate promote` with `--to {copy}` and its login")
            }
        };

        Some(AdviceParagraph::new(format!(
            "{finding}. To copy each release there, add {setting}. In {POLICY_PATH}, repeat the \
             `[[image]]` for that repository, with `names = [\"{}\"]`",
            self.project.image()
        )))
    }

    fn describe_clean_up(&self) -> Option<AdviceParagraph> {
        let line = self.old_jobs.find_clean_up()?;
        Some(AdviceParagraph::new(format!(
            "check the clean-up in {line}: releases need their untagged images, and the tags `git-*` and `sha256-*`"
        )))
    }
}

pub(super) fn describe_platform_tags(jobs: &ExistingReleaseJobs<'_>) -> Option<AdviceParagraph> {
    let tags = Vec::from_iter(jobs.list_platform_tags());
    (!tags.is_empty()).then(|| {
        AdviceParagraph::new(format!(
            "your jobs push `{}`, and no release writes the tag of a single platform. Tell users to pull the tag without \
             the platform, or they stay on an old image",
            tags.join("`, `")
        ))
    })
}
