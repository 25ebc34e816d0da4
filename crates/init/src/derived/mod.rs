//! The settings that `init` derives from a checkout, each with its source.
//!
//! A wrong setting silently changes the next release. So a setting differs from its default only on clear evidence, and
//! is marked as a guess if the evidence is incomplete.

mod attributes;
mod build;
mod build_method;
mod old_builds;
mod releases;
mod setting;

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{NixSystem, Platform, Repository};

pub use self::build::{BuildChoice, UnclearBuild, list_flake_builds};
pub use self::build_method::BuildMethod;
pub use self::old_builds::SeparatePush;
pub use self::setting::{DerivedSetting, SettingOption, SettingSource};
use crate::existing::{CiImageJob, ImagePush, PushedTagKind};
use crate::workflow::DEFAULT_SYSTEMS;
use crate::{
    ExistingBuild, ExistingCiJobs, FileLine, Forge, ForgeRepository, ImageVariant, OldStep, PushingLineKind,
};

/// The most sources or alternatives that a sentence names.
const MAX_LISTED_ITEMS: usize = 4;

/// The old jobs that release one image.
pub struct ExistingReleaseJobs<'a> {
    /// The image, if the old jobs name it.
    image: Option<&'a Repository>,
    /// The variant of the image, if it is not the main one.
    variant: Option<&'a ImageVariant>,
    /// All jobs that can push the image.
    pushing_jobs: Vec<&'a CiImageJob>,
    /// The jobs among them that describe a release. A job for nightly images can have other platforms.
    describing_jobs: Vec<&'a CiImageJob>,
}

impl ExistingCiJobs {
    /// The repository of the image: the one that the old jobs push, or else the project's repository on its forge.
    pub fn derive_image(&self, forge: Forge, home: &ForgeRepository) -> Option<DerivedSetting<Repository>> {
        let default: Option<Repository> =
            forge.default_image_repository(home).and_then(|image| image.parse().ok());
        let jobs = self.select_release_jobs(None).describing_jobs;
        let pushes = || jobs.iter().flat_map(|job| &job.pushes);
        let named_pushes = || pushes().filter_map(|push| Some((push.repository.as_ref()?, &push.line)));

        let found = named_pushes()
            .find(|(repository, _)| Some(*repository) == default.as_ref())
            .or_else(|| named_pushes().find(|(repository, _)| is_named_like_project(repository, home)))
            .or_else(|| named_pushes().next());
        let Some((repository, line)) = found else {
            let unread = pushes()
                .map(|push| &push.line)
                .chain(jobs.iter().filter_map(|job| job.probable_push.as_ref()))
                .next();
            let doubt = unread.map(|line| format!("{line} may push an image whose name `init` cannot read"));
            return Some(
                DerivedSetting::assumed(default?, "the default: the registry of the forge")
                    .guessed_if([doubt]),
            );
        };

        let others =
            named_pushes().map(|(other, _)| other).filter(|other| !have_same_name(other, repository));
        let others = join_first_distinct(others);
        let doubt = others.map(|others| format!("the old jobs also push {others}, and the new jobs do not"));
        let has_other_name = Some(repository) != default.as_ref() && !is_named_like_project(repository, home);
        let name_doubt = has_other_name.then(|| "its name is not the name of the project".to_owned());

        let unread = pushes().find(|push| has_other_name && push.repository.is_none());
        let unread = unread.map(|push| format!("{} may push the image under another name", push.line));

        Some(
            DerivedSetting::from_line(repository.clone(), line)
                .with_doubts([name_doubt, doubt])
                .guessed_if([unread]),
        )
    }

    /// Whether the old release pushes an image with another name than this one.
    pub fn pushes_other_image(&self, image: &Repository) -> bool {
        let jobs = self.select_release_jobs(None).describing_jobs;
        let mut repositories =
            jobs.iter().flat_map(|job| &job.pushes).filter_map(|push| push.repository.as_ref());
        repositories.any(|other| !have_same_name(image, other))
    }

    /// The jobs that release an image. If no job names this image, each job may be its job.
    pub fn select_release_jobs<'a>(&'a self, image: Option<&'a Repository>) -> ExistingReleaseJobs<'a> {
        let names_image = |job: &CiImageJob| {
            job.pushes.iter().any(|push| {
                push.repository.as_ref().map(last_path_component) == image.map(last_path_component)
            })
        };
        let image = if self.jobs.iter().any(names_image) { image } else { None };

        let may_push = |job: &&CiImageJob| {
            image.is_none() || names_image(job) || job.pushes.iter().all(|push| push.repository.is_none())
        };
        let pushing_jobs: Vec<&CiImageJob> = self.jobs.iter().filter(may_push).collect();

        let is_release_tag = |tag: &PushedTagKind| {
            !matches!(
                tag,
                PushedTagKind::Named(_)
                    | PushedTagKind::OfPlatform(_)
                    | PushedTagKind::Other
                    | PushedTagKind::Absent
            )
        };
        let select = |is_selected: &dyn Fn(&CiImageJob) -> bool| {
            let workflows: BTreeSet<&str> =
                pushing_jobs.iter().filter(|job| is_selected(job)).map(|job| &*job.workflow).collect();
            let jobs = pushing_jobs.iter().copied().filter(|job| workflows.contains(&*job.workflow));
            Some(jobs.collect::<Vec<_>>()).filter(|jobs| !jobs.is_empty())
        };
        let describing_jobs = select(&|job| job.runs_for_git_tags())
            .or_else(|| select(&|job| job.pushes.iter().any(|push| is_release_tag(&push.tag))))
            .unwrap_or_else(|| pushing_jobs.clone());

        ExistingReleaseJobs { image, variant: None, pushing_jobs, describing_jobs }
    }
}

impl<'a> ExistingReleaseJobs<'a> {
    pub fn with_variant(self, variant: Option<&'a ImageVariant>) -> Self {
        Self { variant, ..self }
    }

    /// The tag that follows the newest release. A variant keeps the name that the old jobs push.
    pub fn derive_latest_tag(&self) -> String {
        let Some(variant) = self.variant else { return "latest".to_owned() };
        let old_tags = self.list_other_tags();
        let [usual, ..] = variant.list_latest_tags();
        variant.list_latest_tags().into_iter().find(|tag| old_tags.contains(tag.as_str())).unwrap_or(usual)
    }

    pub fn find_description(&self) -> Option<&'a str> {
        self.describing_jobs.iter().copied().find_map(|job| job.description.as_deref())
    }

    /// The jobs that move `latest`. One may be in the workflow of a branch, which does not describe the release.
    fn list_latest_jobs(&self) -> impl Iterator<Item = &'a CiImageJob> {
        let moves_latest = |push: &ImagePush| {
            push.tag == PushedTagKind::Latest && self.is_same_image(push.repository.as_ref())
        };
        self.pushing_jobs.iter().copied().filter(move |job| job.pushes.iter().any(moves_latest))
    }

    /// The steps of the old release, in the order of their files.
    pub fn list_steps(&self) -> Vec<&OldStep> {
        let jobs = self.describing_jobs.iter().copied().chain(self.list_latest_jobs());
        let steps = jobs.flat_map(|job| &job.steps);
        steps
            .map(|step| ((&step.line, &step.title), step))
            .collect::<BTreeMap<_, _>>()
            .into_values()
            .collect()
    }

    /// The line with which a job joins the images that other jobs have built.
    pub fn find_merge_job(&self) -> Option<&FileLine> {
        let is_fed = |job: &&&CiImageJob| self.describing_jobs.len() > 1 || !job.builds.is_empty();
        let mut jobs = self.describing_jobs.iter().filter(|job| !job.runs_builds).filter(is_fed);
        jobs.find_map(|job| job.index_creation.as_ref())
    }

    /// The line of a Dockerfile build in a workflow, whose job pushes the image itself. GitLab has no workflows.
    pub fn find_pushed_docker_build(&self) -> Option<&FileLine> {
        let is_dockerfile =
            |(_, build): &(FileLine, ExistingBuild)| matches!(build, ExistingBuild::Dockerfile(_));
        // Next to a script or another build, the Dockerfile may be that of a helper.
        let has_only_dockerfiles = |job: &CiImageJob| {
            job.runs_builds && job.probable_push.is_none() && job.builds.iter().all(is_dockerfile)
        };

        let job = self
            .describing_jobs
            .iter()
            .find(|job| job.workflow.contains("/workflows/") && has_only_dockerfiles(job))?;
        job.builds.first().map(|(line, _)| line)
    }

    /// The first other repository to which the old jobs push this image.
    pub fn find_copy(&self) -> Option<&Repository> {
        let image = self.image?;
        let pushes = self.describing_jobs.iter().flat_map(|job| &job.pushes);
        pushes
            .filter_map(|push| push.repository.as_ref())
            .find(|other| *other != image && have_same_name(other, image))
    }

    /// A line that pushes an image whose name cannot be read, in addition to this image.
    pub fn find_unread_push(&self) -> Option<&FileLine> {
        let mut pushes = self
            .describing_jobs
            .iter()
            .flat_map(|job| job.pushes.iter().filter(|push| !job.has_computed_names(push)));
        pushes.find(|push| self.image.is_some() && push.repository.is_none()).map(|push| &push.line)
    }

    /// The platforms of a release. `published` has the platforms of the current `latest`, if they are known.
    pub fn derive_systems(&self, published: &[Platform]) -> DerivedSetting<Vec<NixSystem>> {
        let mentions = || self.describing_jobs.iter().flat_map(|job| &job.platforms);
        let named_platforms = || mentions().filter_map(|(line, platform)| Some((line, platform.as_ref()?)));
        let mut platforms: BTreeSet<Platform> =
            named_platforms().map(|(_, platform)| platform).chain(published).cloned().collect();
        let current = (!published.is_empty()).then(|| "the current `latest`".to_owned());
        let sources = join_first_distinct(named_platforms().map(|(line, _)| line.to_string()).chain(current));

        let multi_platform_line = if platforms.len() < 2 {
            self.describing_jobs
                .iter()
                .find_map(|job| job.index_creation.as_ref().or(job.arm_mention.as_ref()))
        } else {
            None
        };
        let script_line = self
            .describing_jobs
            .iter()
            .filter(|job| job.pushes.is_empty())
            .find_map(|job| job.probable_push.as_ref());
        let unread_platform_line = mentions().find(|(_, platform)| platform.is_none()).map(|(line, _)| line);
        let push_line = if platforms.is_empty() {
            self.describing_jobs.iter().flat_map(|job| &job.pushes).map(|push| &push.line).next()
        } else {
            None
        };
        let unclear_line = if published.is_empty() {
            unread_platform_line.or(multi_platform_line).or(script_line).or(push_line)
        } else {
            None
        };

        let unsupported = join_first_distinct(
            platforms.iter().filter(|platform| NixSystem::for_platform(platform).is_none()),
        );
        platforms.retain(|platform| NixSystem::for_platform(platform).is_some());
        let found_count = platforms.len();
        if unclear_line.is_some() || platforms.is_empty() {
            platforms
                .extend(DEFAULT_SYSTEMS.iter().filter_map(|system| Platform::from_any_name(system).ok()));
        }

        let mut of_latest = self.list_latest_jobs().flat_map(|job| &job.platforms);
        let is_missing = |platform: &Platform| {
            NixSystem::for_platform(platform).is_some() && !platforms.contains(platform)
        };
        let further = of_latest.find(|(_, platform)| platform.as_ref().is_some_and(is_missing));
        let further = further.map(|(line, _)| format!("{line} builds `latest` for a further platform"));

        let systems = platforms.iter().filter_map(NixSystem::for_platform).collect();
        let setting = match sources {
            Some(sources) if found_count == platforms.len() => DerivedSetting::read(systems, sources),
            Some(sources) => DerivedSetting::assumed(systems, format!("the default, and from {sources}")),
            None => DerivedSetting::assumed(systems, "the default"),
        };
        let unclear =
            unclear_line.map(|line| format!("`init` cannot read all platforms of the old release at {line}"));
        let lost = unsupported
            .map(|names| format!("quorate does not support {names}, so the next release lacks it"));
        setting.guessed_if([unclear, further]).with_doubts([lost])
    }

    /// The text before the version in the tags of the image, such as `v`.
    pub fn derive_tag_prefix(&self) -> DerivedSetting<String> {
        let pushes = || self.describing_jobs.iter().flat_map(|job| &job.pushes);
        let mut prefixes = BTreeMap::new();
        // If no version is pushed under the name of the image, the project's other images show the form.
        let is_own = |push: &&ImagePush| self.is_same_image(push.repository.as_ref());
        let has_own = pushes().filter(is_own).any(|push| matches!(push.tag, PushedTagKind::Version { .. }));
        for push in pushes().filter(|push| !has_own || is_own(push)) {
            if let PushedTagKind::Version { prefix, .. } = &push.tag {
                prefixes.entry((prefix.len(), prefix)).or_insert(&push.line);
            }
        }

        let Some(((_, prefix), line)) = prefixes.pop_first() else {
            let unread = pushes().find(|push| push.tag == PushedTagKind::Unknown).map(|push| &push.line);
            let unread =
                unread.or_else(|| self.describing_jobs.iter().find_map(|job| job.probable_push.as_ref()));
            let line = unread.or_else(|| pushes().next().map(|push| &push.line));
            let doubt = line.map(|line| {
                format!(
                    "`init` reads no version in the tags at {line}; if they begin with `v`, use \
                     `v{{version}}`"
                )
            });
            return DerivedSetting::assumed(String::new(), "the default").guessed_if([doubt]);
        };

        let others = join_first_distinct(prefixes.keys().map(|(_, prefix)| format!("`{prefix}{{version}}`")));
        let doubt = others
            .map(|others| format!("the old jobs also push {others}, which needs a tag rule of its own"));
        let unread = self.find_unread_tag().map(|line| {
            format!(
                "`init` cannot read the tag that {line} pushes; if it begins with `v`, use `v{{version}}`"
            )
        });
        let new_tags = self.list_new_tags(prefix).map(|tags| format!("; the old jobs do not push {tags}"));
        DerivedSetting::read(prefix.clone(), format!("{line}{}", new_tags.unwrap_or_default()))
            .with_doubts([doubt])
            .guessed_if([(!has_own).then(|| "these are the tags of another image".to_owned()), unread])
    }

    /// A line that may push the image with a tag that only a run would show.
    fn find_unread_tag(&self) -> Option<&FileLine> {
        self.describing_jobs.iter().find_map(|job| {
            let unread = job.pushes.iter().find(|push| {
                push.tag == PushedTagKind::Unknown
                    && self.is_same_image(push.repository.as_ref())
                    && !job.has_computed_names(push)
            });
            unread.map(|push| &push.line).or_else(|| job.find_pushing_script())
        })
    }

    /// Examples of the tags that only the new jobs write. `None` if there is none, or if the old tags are not all known.
    fn list_new_tags(&self, prefix: &str) -> Option<String> {
        let pushes = self.pushing_jobs.iter().flat_map(|job| &job.pushes);
        let old_tags: Vec<_> = pushes.map(|push| &push.tag).collect();
        if self.variant.is_some() || old_tags.contains(&&PushedTagKind::Unknown) {
            return None;
        }

        let has_version = |wanted: usize| {
            old_tags.iter().any(|tag| match tag {
                PushedTagKind::Version { numbers, .. } => *numbers == wanted,
                // A job can have its line as a constant, such as `1`.
                PushedTagKind::Named(name) => name.strip_prefix(prefix).is_some_and(|line| {
                    line.split('.').map(str::parse::<u32>).all(|number| number.is_ok())
                        && line.split('.').count() == wanted
                }),
                _ => false,
            })
        };
        let has_latest =
            old_tags.iter().any(|tag| matches!(tag, PushedTagKind::Latest | PushedTagKind::ImplicitLatest));

        let versions =
            [("1.4.2", 3), ("1.4", 2), ("1", 1)].into_iter().filter(|(_, numbers)| !has_version(*numbers));
        let versions = versions.map(|(example, _)| format!("{prefix}{example}"));
        join_first_distinct(versions.chain((!has_latest).then(|| "latest".to_owned())))
    }

    /// Whether a push can be for the image, also in another registry.
    fn is_same_image(&self, repository: Option<&Repository>) -> bool {
        self.image.zip(repository).is_none_or(|(image, other)| have_same_name(image, other))
    }

    /// The jobs that the old release waits for, each with its first line. The new jobs do not wait for them.
    pub fn list_awaited_jobs(&self) -> BTreeMap<&str, &FileLine> {
        let awaited = self.describing_jobs.iter().rev().flat_map(|job| &job.awaited_jobs);
        awaited.map(|(line, name)| (name.as_str(), line)).collect()
    }

    /// The tags besides `latest` and the versions that the old jobs move.
    pub fn list_other_tags(&self) -> BTreeSet<&str> {
        self.list_own_pushes().filter_map(|push| push.tag.as_named()).collect()
    }

    /// The tags of single platforms that the old jobs move. No release writes them.
    pub fn list_platform_tags(&self) -> BTreeSet<&str> {
        let tags = self.list_own_pushes().map(|push| &push.tag);
        tags.filter_map(
            |tag| if let PushedTagKind::OfPlatform(name) = tag { Some(name.as_str()) } else { None },
        )
        .collect()
    }

    fn list_own_pushes(&self) -> impl Iterator<Item = &ImagePush> {
        let pushes = self.pushing_jobs.iter().flat_map(|job| &job.pushes);
        pushes.filter(|push| self.is_same_image(push.repository.as_ref()))
    }

    /// The files of the jobs that create the index of a release, or else of those that push it.
    pub fn list_releasing_files(&self) -> BTreeSet<&str> {
        let jobs = || self.describing_jobs.iter();
        let merging: BTreeSet<_> =
            jobs().filter_map(|job| Some(job.index_creation.as_ref()?.path.as_str())).collect();
        if !merging.is_empty() {
            return merging;
        }

        let lines = jobs().flat_map(|job| job.pushes.iter().map(|push| &push.line).chain(&job.probable_push));
        lines.map(|line| line.path.as_str()).collect()
    }

    /// The lines that push tags of releases, or that may do so.
    pub fn list_pushing_lines(&self) -> BTreeMap<FileLine, PushingLineKind> {
        let mut lines = BTreeMap::new();
        for job in &self.pushing_jobs {
            for push in job.pushes.iter().filter(|push| self.is_same_image(push.repository.as_ref())) {
                let kind = match &push.tag {
                    PushedTagKind::Named(tag) if self.variant.is_some_and(|variant| variant.has_tag(tag)) => {
                        PushingLineKind::ReleaseTag
                    }
                    PushedTagKind::Unknown => PushingLineKind::UnknownTag,
                    _ if self.variant.is_some() => continue,
                    PushedTagKind::Latest | PushedTagKind::ImplicitLatest | PushedTagKind::Version { .. } => {
                        PushingLineKind::ReleaseTag
                    }
                    PushedTagKind::Named(_)
                    | PushedTagKind::OfPlatform(_)
                    | PushedTagKind::Other
                    | PushedTagKind::Absent => continue,
                };
                let listed = lines.entry(push.line.clone()).or_insert(kind);
                *listed = kind.min(*listed);
            }

            if let Some(line) = job.find_pushing_script() {
                lines.insert(line.clone(), PushingLineKind::UnknownTag);
            }
        }

        lines
    }
}

/// Whether two repositories, which may be in different registries, are for one image.
pub fn have_same_name(one: &Repository, other: &Repository) -> bool {
    last_path_component(one) == last_path_component(other)
}

pub fn is_named_like_project(image: &Repository, home: &ForgeRepository) -> bool {
    home.path().rsplit('/').next().is_some_and(|name| name.eq_ignore_ascii_case(last_path_component(image)))
}

/// The last part of a repository.
fn last_path_component(repository: &Repository) -> &str {
    repository.path().rsplit('/').next().unwrap_or_default()
}

/// Joins the first different items with commas. `None` if there is no item.
fn join_first_distinct(items: impl Iterator<Item = impl ToString>) -> Option<String> {
    let mut texts: Vec<String> = Vec::new();
    for text in items.map(|item| item.to_string()) {
        if texts.len() <= MAX_LISTED_ITEMS && !texts.contains(&text) {
            texts.push(if texts.len() == MAX_LISTED_ITEMS { "…".to_owned() } else { text });
        }
    }
    (!texts.is_empty()).then(|| texts.join(", "))
}

/// Like [`join_first_distinct`], but with all names. The user must act on each of them.
fn join_distinct<'a>(names: impl IntoIterator<Item = &'a str>) -> Option<String> {
    let mut seen = BTreeSet::new();
    let names: Vec<&str> = names.into_iter().filter(|name| seen.insert(*name)).collect();
    (!names.is_empty()).then(|| names.join(", "))
}
