//! The builds of the old jobs, each with the tags that it gets.

use quorate_types::oci::Repository;

use super::{ExistingReleaseJobs, have_same_name};
use crate::existing::{CiImageJob, ImagePush, PushedTagKind};
use crate::{ExistingBuild, FileLine, ImageVariant};

/// A build of an old job, and the pushes of its image.
pub(super) struct PushedBuild<'a> {
    pub(super) line: &'a FileLine,
    pub(super) build: &'a ExistingBuild,
    pushes: Vec<&'a ImagePush>,
}

impl PushedBuild<'_> {
    /// The variant that the tags name, if the image gets neither `latest` nor a plain version.
    pub(super) fn find_variant(&self) -> Option<ImageVariant> {
        let is_main_tag =
            |push: &&ImagePush| matches!(push.tag, PushedTagKind::Latest | PushedTagKind::Version { .. });
        if self.pushes.iter().any(is_main_tag) {
            return None;
        }

        let tags = || self.pushes.iter().filter_map(|push| push.tag.as_named());
        tags().find_map(ImageVariant::in_suffixed_tag).or_else(|| tags().find_map(|tag| tag.parse().ok()))
    }

    /// The repository that gets the image, unless the build may be for the image of `jobs`.
    pub(super) fn find_other_repository(&self, jobs: &ExistingReleaseJobs<'_>) -> Option<Repository> {
        let is_own = |push: &&ImagePush| jobs.image.is_some() && jobs.is_same_image(push.repository.as_ref());
        if self.pushes.iter().any(is_own) {
            return None;
        }

        // With a matrix, the builds of all images have all pushes.
        let mut repositories = self.pushes.iter().filter_map(|push| push.repository.as_ref());
        let first = repositories.next()?;
        repositories.all(|other| have_same_name(first, other)).then(|| first.clone())
    }
}

impl CiImageJob {
    /// If a job has several builds, a push belongs to the last build before it. docker/metadata-action names the tags of
    /// the build that pushes its output, or else of the next build.
    pub(super) fn list_pushed_builds(&self) -> impl Iterator<Item = PushedBuild<'_>> {
        let lines = || self.builds.iter().map(|(line, _)| line);
        let find_build = move |push: &ImagePush| {
            let pushes_output =
                |other: &&ImagePush| !other.precedes_build && other.metadata_line == push.metadata_line;
            let user = if push.precedes_build { self.pushes.iter().find(pushes_output) } else { None };
            let push = user.unwrap_or(push);

            let earlier = lines().filter(|line| **line <= push.line).max();
            let later = lines().filter(|line| **line > push.line).min();
            if push.precedes_build { later.or(earlier) } else { earlier.or(later) }
        };

        self.builds.iter().map(move |(line, build)| {
            let pushes = self.pushes.iter().filter(|push| find_build(push) == Some(line)).collect();
            PushedBuild { line, build, pushes }
        })
    }

    /// A step that may build an image in a way that `init` cannot repeat, with its description.
    pub(super) fn find_unread_build(
        &self,
        has_file: impl Fn(&str) -> bool,
    ) -> Option<(&FileLine, &'static str)> {
        let of_tool = self.builds.iter().find_map(|(line, build)| match build {
            ExistingBuild::Other(tool) => Some((line, *tool)),
            ExistingBuild::Dockerfile(build) if !has_file(&build.file) => {
                Some((line, "a Dockerfile that the checkout does not have"))
            }
            _ => None,
        });

        // If only a script pushes, it pushes the build of its job.
        let only_pushes = self.pushes.is_empty() && !self.builds.is_empty();
        of_tool.or(self.probable_push.as_ref().filter(|_| !only_pushes).map(|line| (line, "a script")))
    }
}
