//! The builds of the old jobs, each with the tags that it gets.

use quorate_types::oci::Repository;

use super::build_method::BuildMethod;
use super::{ExistingReleaseJobs, have_same_name, join_distinct};
use crate::existing::{CiImageJob, ImagePush, PushedTagKind};
use crate::flake_outputs::find_target;
use crate::{ExistingBuild, FileLine, ImageVariant};

/// A build of an old job, and the pushes of its image.
pub(super) struct PushedBuild<'a> {
    pub(super) line: &'a FileLine,
    pub(super) build: &'a ExistingBuild,
    pushes: Vec<&'a ImagePush>,
    job: &'a CiImageJob,
}

/// A push of an image in a job that does not run the chosen build.
pub struct SeparatePush<'a> {
    pub line: &'a FileLine,
    /// Whether that job has another build, so that the repository probably belongs to another image.
    pub has_other_build: bool,
}

impl<'a> ExistingReleaseJobs<'a> {
    /// The first push of the image, if an old job runs this build, and no job does both.
    pub fn find_separate_push(&self, image: &Repository, build: &BuildMethod) -> Option<SeparatePush<'a>> {
        let has_build = |job: &CiImageJob| job.builds.iter().any(|(_, old)| build.repeats(old));
        let find_push =
            |job: &'a CiImageJob| job.pushes.iter().find(|push| push.repository.as_ref() == Some(image));
        let jobs = || self.describing_jobs.iter().copied();

        if !jobs().any(has_build)
            || jobs().any(|job| job.runs_builds && has_build(job) && find_push(job).is_some())
        {
            return None;
        }
        jobs().find_map(|job| {
            let has_other_build = !job.builds.is_empty() && !has_build(job);
            Some(SeparatePush { line: &find_push(job)?.line, has_other_build })
        })
    }
}

impl BuildMethod {
    /// Whether this build takes the place of an old one, which may be for a single platform.
    pub fn repeats(&self, old: &ExistingBuild) -> bool {
        let target = match (self, old) {
            (Self::Dockerfile(new), ExistingBuild::Dockerfile(old)) => {
                return new.to_option_value() == old.to_option_value();
            }
            (Self::Command(command), ExistingBuild::Ko(package)) => {
                return command.contains(&format!("ko-layout {package} "));
            }
            (_, ExistingBuild::Flake(name)) => name.parse().ok().as_ref().and_then(find_target),
            (_, ExistingBuild::FlakeAttribute(installable)) => find_target(installable),
            (_, ExistingBuild::OtherFlake(outputs)) => Some(outputs.target().clone()),
            _ => None,
        };
        self.flake_outputs().is_some_and(|outputs| Some(outputs.target()) == target.as_ref())
    }
}

impl PushedBuild<'_> {
    /// Is highest for the build of a release. A build for a test pushes nothing, and a build of a branch no version.
    pub(super) fn rank_as_release(&self) -> [bool; 3] {
        let has_version = self.pushes.iter().any(|push| matches!(push.tag, PushedTagKind::Version { .. }));
        [!self.pushes.is_empty(), self.job.runs_for_git_tags(), has_version]
    }

    /// Why the paths of the build may be wrong. `init` evaluates no conditions, so it can follow the wrong `cd`.
    pub(super) fn doubt_folder(&self) -> Option<String> {
        (self.job.builds_in_folders.contains(self.line))
            .then(|| format!("{} builds after a change of folder", self.line))
    }

    /// Why the arguments may be wrong: another build of the same Dockerfile, for the same tags or for none, has others.
    pub(super) fn doubt_arguments(&self, all: &[Self], jobs: &ExistingReleaseJobs<'_>) -> Option<String> {
        let ExistingBuild::Dockerfile(own) = self.build else { return None };
        let destination = |old: &Self| (old.find_other_repository(jobs), old.find_variant());

        let mut first_line = None;
        let mut names = Vec::new();
        for old in all {
            if let ExistingBuild::Dockerfile(other) = old.build
                && other.to_option_value() == own.to_option_value()
                && own.list_differing_arguments(other).next().is_some()
                && (old.pushes.is_empty() || destination(old) == destination(self))
            {
                first_line.get_or_insert(old.line);
                names.extend(own.list_differing_arguments(other));
            }
        }
        Some(format!("{} builds it too, with other values of {}", first_line?, join_distinct(names)?))
    }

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
    /// If a job has several builds, a push belongs to the build that has named its image, or else to a build before it.
    /// docker/metadata-action names the tags of the build that pushes its output, or else of the next build.
    pub(super) fn list_pushed_builds(&self) -> impl Iterator<Item = PushedBuild<'_>> {
        let lines = || self.builds.iter().map(|(line, _)| line);
        let find_build = move |push: &ImagePush| {
            let pushes_output =
                |other: &&ImagePush| !other.precedes_build && other.metadata_line == push.metadata_line;
            let user = if push.precedes_build { self.pushes.iter().find(pushes_output) } else { None };
            let push = user.unwrap_or(push);

            let named = lines().find(|line| push.build_line.as_ref() == Some(line));
            let earlier = || self.guess_build_before(&push.line);
            let later = || lines().filter(|line| **line > push.line).min();
            named.or_else(|| {
                if push.precedes_build { later().or_else(earlier) } else { earlier().or_else(later) }
            })
        };
        let owners: Vec<_> = self.pushes.iter().map(|push| (push, find_build(push))).collect();

        self.builds.iter().map(move |(line, build)| {
            let pushes =
                owners.iter().filter(|(_, owner)| *owner == Some(line)).map(|(push, _)| *push).collect();
            PushedBuild { line, build, pushes, job: self }
        })
    }

    /// The last build before a push. If its Dockerfile was built several times without a push between, nothing shows that
    /// the last image is the release, and the first one is taken.
    fn guess_build_before(&self, push_line: &FileLine) -> Option<&FileLine> {
        let earlier = self.builds.iter().filter(|(line, _)| line <= push_line);
        let (last_line, last) = earlier.clone().max_by_key(|(line, _)| line)?;
        let ExistingBuild::Dockerfile(last) = last else { return Some(last_line) };

        let real_pushes = self.pushes.iter().filter(|push| !push.precedes_build);
        let last_push = real_pushes.map(|push| &push.line).filter(|line| *line < last_line).max();
        let alike = earlier.filter(|(line, build)| {
            Some(line) > last_push
                && matches!(build, ExistingBuild::Dockerfile(other) if other.to_option_value() == last.to_option_value())
        });
        alike.map(|(line, _)| line).min()
    }

    /// A step that may build an image in a way that `init` cannot repeat, with its description.
    pub(super) fn find_unread_build(
        &self,
        has_file: impl Fn(&str) -> bool,
    ) -> Option<(&FileLine, &'static str)> {
        let of_tool = self.builds.iter().find_map(|(line, build)| match build {
            ExistingBuild::Other(tool) => Some((line, *tool)),
            ExistingBuild::Dockerfile(build) if !has_file(&build.file) => {
                Some((line, "a Dockerfile that is missing from the checkout or larger than 256 KiB"))
            }
            _ => None,
        });

        // If only a script pushes, it pushes the build of its job.
        let only_pushes = self.pushes.is_empty() && !self.builds.is_empty();
        of_tool.or(self.probable_push.as_ref().filter(|_| !only_pushes).map(|line| (line, "a script")))
    }
}
