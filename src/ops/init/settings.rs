//! The settings of a new project, each with its source.

use quorate_clients::registry::{Access, Registry};
use quorate_init::{
    BuildMethod, DerivedSetting, DockerfileBuild, ExistingReleaseJobs, FlakeOutputs, Forge, GitTagFormat,
    LatestTagState, ProjectError, ReleaseBranch, ReleaseRules, SettingOption, SettingSource,
};
use quorate_report::init::DerivedSettingRow;
use quorate_types::error::Error;
use quorate_types::oci::{ImageIndex, NixSystem, Platform, Repository};
use quorate_types::text::to_printable_line;

use super::detect::DetectedProject;
use super::request::{InitRequest, InitScope};
use super::search::{find_old_jobs, read_checkout_file};

/// The settings that `init` derives, unless the user gives them.
pub(crate) struct InitSettings {
    pub(crate) image: DerivedSetting<Repository>,
    pub(super) systems: DerivedSetting<Vec<NixSystem>>,
    pub(crate) build: DerivedSetting<BuildMethod>,
    pub(super) image_tag_prefix: DerivedSetting<String>,
    pub(super) git_tags: GitTagFormat,
    /// Its source and its doubts are also those of the git tags.
    pub(super) branch: DerivedSetting<Option<ReleaseBranch>>,
    /// The tag that follows the newest release, and its image.
    pub(super) latest_tag: String,
    pub(super) latest: LatestTagState,
    published_platforms: Vec<Platform>,
    pub(super) description: Option<String>,
}

impl InitSettings {
    /// Completes a request. Without `registry`, the state of the tag `latest` stays unknown. `previous` are the settings
    /// before the last answer of the user.
    pub(crate) async fn derive(
        request: &InitRequest,
        forge: Forge,
        detected: &DetectedProject,
        registry: Option<&Registry>,
        previous: Option<&Self>,
    ) -> Result<Self, Error> {
        let image = request
            .choose_image(forge, detected)
            .ok_or_else(|| Error::invalid_request("`--image` is missing"))?;
        let mut build = match request.choose_build(Some(&image.value), detected) {
            Ok(build) => build,
            // A policy does not state the build. A known build only helps to find the platforms.
            Err(_) if request.scope == InitScope::Policy => {
                DerivedSetting::assumed(BuildMethod::Command(String::new()), "the project's own jobs")
            }
            Err(unclear) => {
                let error = Error::invalid_request("`--build` or `--package` is missing");
                return Err(error.hint(unclear.finding.unwrap_or_default()));
            }
        };

        let jobs =
            detected.old_jobs.select_release_jobs(Some(&image.value)).with_variant(request.variant.as_ref());
        if request.image.is_some() && !request.has_build() {
            let push =
                jobs.find_separate_push(&image.value, &build.value).filter(|push| push.has_other_build);
            build = build.guessed_if([
                push.map(|push| format!("the job that pushes at {} has another build", push.line))
            ]);
        }

        let mut description = jobs.find_description().map(str::to_owned);
        if let BuildMethod::Dockerfile(build) = &mut build.value {
            let dockerfile = read_checkout_file(&detected.checkout.top, build.file()).unwrap_or_default();
            build.add_release_values(&dockerfile, &detected.home);
            description = description.or_else(|| DockerfileBuild::find_description(&dockerfile));
        }

        let latest_tag = jobs.derive_latest_tag();
        let previous = previous
            .filter(|previous| previous.image.value == image.value && previous.latest_tag == latest_tag);
        let (latest, published_platforms) = match (previous, registry) {
            (Some(previous), _) => (previous.latest, previous.published_platforms.clone()),
            (None, Some(registry)) => fetch_latest_tag(registry, &image.value, &latest_tag).await,
            (None, None) => (LatestTagState::Unknown, Vec::new()),
        };

        let systems = choose_systems(request, detected, &build, jobs.derive_systems(&published_platforms))?;
        let old_git_tags = jobs.derive_git_tags(&detected.checkout.tags, forge);
        let (git_tags, branch) = choose_releases(request, forge, detected, &jobs, &old_git_tags)?;

        let image_tag_prefix = match &request.image_tag_prefix {
            Some(given) => DerivedSetting::from_option(given.as_str().to_owned(), SettingOption::ImageTags),
            None if git_tags.format_tag("") == old_git_tags.value.format_tag("") => jobs.derive_tag_prefix(),
            // A job that pushes the name of its git tag has other image tags now.
            None => find_old_jobs(
                &detected.checkout.top,
                &detected.home,
                &git_tags,
                detected.default_branch.as_ref(),
            )
            .select_release_jobs(Some(&image.value))
            .with_variant(request.variant.as_ref())
            .derive_tag_prefix(),
        };

        Ok(Self {
            image,
            systems,
            build,
            image_tag_prefix,
            git_tags,
            branch,
            latest_tag,
            latest,
            published_platforms,
            description,
        })
    }

    /// Checks that a flake has an image for each platform.
    pub(super) fn check_systems(&self) -> Result<(), Error> {
        let Some(outputs) = self.build.value.flake_outputs() else { return Ok(()) };
        outputs.check_systems(&self.systems.value).map_err(|why| {
            Error::invalid_request(why.to_string()).hint(
                "change `--platform`, or name the image of each platform: `--package 'amd64=.#ONE,arm64=.#OTHER'`. In an \
                 attribute, `SYSTEM` stands for the system of the platform, as in `.#legacyPackages.SYSTEM.app.image`",
            )
        })
    }

    /// The settings that the new files depend on.
    pub(crate) fn to_rows(
        &self,
        request: &InitRequest,
        detected: &DetectedProject,
    ) -> Vec<DerivedSettingRow> {
        let build = (request.scope != InitScope::Policy).then(|| self.to_build_row(request));
        let mut rows: Vec<_> = build.into_iter().chain([self.to_releases_row()]).collect();
        if request.scope != InitScope::Script {
            let image = DerivedSettingRow {
                name: "image",
                derived: self.image.with_value(self.image.value.to_string()),
                changed_by: "`--image`",
                options: vec![(SettingOption::Image, self.image.value.to_string())],
            };
            let platforms = DerivedSettingRow {
                name: "platforms",
                derived: self.systems.with_value(self.join_platforms()),
                changed_by: "`--platform`",
                options: vec![(SettingOption::Platform, self.join_platforms().replace(' ', ""))],
            };
            rows.splice(..0, [image, platforms]);
            rows.push(self.to_image_tags_row(request));
        }

        if detected.old_jobs.may_push() || matches!(self.latest, LatestTagState::PointsTo(_)) {
            for row in &mut rows {
                row.derived = row.derived.clone().guessed_unless_read();
            }
        }
        rows
    }

    fn to_build_row(&self, request: &InitRequest) -> DerivedSettingRow {
        let command = self.build.value.command(request.script_path()).unwrap_or_default();
        let (text, changed_by) = match &self.build.value {
            BuildMethod::Flake(outputs) => (format_nix_build(outputs, &self.systems.value), "`--package`"),
            BuildMethod::Command(_) => (command, "`--build`"),
            BuildMethod::Dockerfile(build) => {
                (format!("{}, with {command}", build.to_option_value()), "`--build`")
            }
        };
        let options = vec![self.build.value.to_option()];
        DerivedSettingRow { name: "build", derived: self.build.with_value(text), changed_by, options }
    }

    fn releases_git_tags(&self) -> bool {
        self.git_tags.is_released_with(self.branch.value.as_ref())
    }

    fn to_releases_row(&self) -> DerivedSettingRow {
        let mut phrases = Vec::new();
        let mut options = Vec::new();
        if let Some(branch) = &self.branch.value {
            phrases.push(format!("the branch `{branch}`"));
            options.push((SettingOption::Branch, branch.to_string()));
        }
        if self.releases_git_tags() {
            let pattern = self.git_tags.to_option_value();
            let event = self.git_tags.release_event_types().map_or("", |_| ", with a release on GitHub");
            phrases.push(format!("the tags `{pattern}`{event}"));
            options.push((SettingOption::GitTags, pattern));
        }

        let derived = self.branch.with_value(phrases.join(" and "));
        DerivedSettingRow { name: "releases", derived, changed_by: "`--git-tags`, `--branch`", options }
    }

    fn to_image_tags_row(&self, request: &InitRequest) -> DerivedSettingRow {
        let row = |derived, options| DerivedSettingRow {
            name: "image tags",
            derived,
            changed_by: "`--image-tags`",
            options,
        };
        if !self.releases_git_tags() {
            // A branch has no versions, so there is no form to choose.
            return row(
                DerivedSetting { doubt: None, ..self.branch.with_value(self.latest_tag.clone()) },
                Vec::new(),
            );
        }

        let prefix = &self.image_tag_prefix.value;
        let suffix = request.variant.as_ref().map_or_default(|name| format!("-{}", name.as_str()));
        let versions = ["1.4.2", "1.4", "1"].map(|version| format!("{prefix}{version}{suffix}, "));
        let derived = self.image_tag_prefix.with_value(versions.concat() + &self.latest_tag);
        row(derived, vec![(SettingOption::ImageTags, format!("{prefix}{{version}}"))])
    }

    pub(crate) fn to_release_rules<'a>(&'a self, request: &'a InitRequest) -> ReleaseRules<'a> {
        ReleaseRules {
            git_tags: &self.git_tags,
            branch: self.branch.value.as_ref(),
            image_tag_prefix: &self.image_tag_prefix.value,
            variant: request.variant.as_ref(),
            latest_tag: &self.latest_tag,
        }
    }

    pub(crate) fn list_platforms(&self) -> Vec<Platform> {
        self.systems.value.iter().map(NixSystem::platform).collect()
    }

    fn join_platforms(&self) -> String {
        self.list_platforms().iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }

    /// The error for settings that no workflow supports. It names the source and the option of the setting.
    pub(super) fn explain_refusal(&self, why: ProjectError) -> Error {
        let choice = match why {
            ProjectError::Runner(_) => format!(
                "the platforms are {} ({}). A flake needs a cross-compiled package for each of them, such as `image-armv7`. Or leave out the others with `--platform amd64,arm64`",
                self.join_platforms(),
                self.systems.source
            ),
            ProjectError::ShortLogin(_) => {
                format!(
                    "the image is {} ({}). Choose another registry with `--image`",
                    self.image.value, self.image.source
                )
            }
            ProjectError::OwnGitHub(_) | ProjectError::Elsewhere { .. } => {
                "if your clone uses an SSH alias, give the project's web address with `--source-uri`. Otherwise, choose other options".to_owned()
            }
            _ => "choose other options".to_owned(),
        };

        Error::invalid_request("`init` has no CI workflow for this project").caused_by(why).hint(format!(
            "{}, or write your own CI jobs with `quorate push`, `attest`, `assemble` and `promote`",
            to_printable_line(&choice)
        ))
    }
}

/// `old` has the systems of the old release.
fn choose_systems(
    request: &InitRequest,
    detected: &DetectedProject,
    build: &DerivedSetting<BuildMethod>,
    old: DerivedSetting<Vec<NixSystem>>,
) -> Result<DerivedSetting<Vec<NixSystem>>, Error> {
    if !request.platforms.is_empty() {
        let systems = request.platforms.iter().map(find_system).collect::<Result<_, _>>()?;
        return Ok(DerivedSetting::from_option(systems, SettingOption::Platform));
    }
    let of_packages = build.value.flake_outputs().and_then(FlakeOutputs::list_named_systems);
    let of_module = detected.find_flake_image(&build.value).and_then(|image| {
        Some(DerivedSetting::read(
            image.systems.clone()?,
            format!("{} and the option `linuxSystems`", image.line),
        ))
    });
    let Some(named) = of_packages.map(|systems| build.with_value(systems)).or(of_module) else {
        return Ok(old);
    };

    let is_default = matches!(old.source, SettingSource::Assumed(_));
    let lost = old.value.iter().find(|system| !is_default && !named.value.contains(system));
    let lost = lost
        .map(|system| format!("the old release may have {}, and no package is for it", system.platform()));
    Ok(DerivedSetting { doubt: None, ..named }.guessed_if([lost]))
}

/// The git tags and the branch that are released. With `--git-tags`, only `--branch` adds a branch.
fn choose_releases(
    request: &InitRequest,
    forge: Forge,
    detected: &DetectedProject,
    jobs: &ExistingReleaseJobs<'_>,
    old_tags: &DerivedSetting<GitTagFormat>,
) -> Result<(GitTagFormat, DerivedSetting<Option<ReleaseBranch>>), Error> {
    let branch = request.branch.clone();
    if let Some(given) = &request.git_tags {
        let git_tags = (detected.checkout.tags.for_option(given, &old_tags.value, forge))
            .map_err(|why| Error::invalid_request(format!("`--git-tags` cannot be used: {why}")))?;
        return Ok((git_tags, DerivedSetting::from_option(branch, SettingOption::GitTags)));
    }

    let setting = if branch.is_none() {
        jobs.derive_branch(old_tags)
    } else if old_tags.value.is_released_with(branch.as_ref()) {
        old_tags.with_value(branch)
    } else {
        DerivedSetting::from_option(branch, SettingOption::Branch)
    };
    Ok((old_tags.value.clone(), setting))
}

fn format_nix_build(outputs: &FlakeOutputs, systems: &[NixSystem]) -> String {
    if let Some(package) = outputs.as_package() {
        return format!("nix build .#{}", package.as_str());
    }

    let installables = systems.iter().filter_map(|system| outputs.for_system(*system));
    format!("nix build {}", installables.map(|found| found.to_string()).collect::<Vec<_>>().join(" "))
}

fn find_system(platform: &Platform) -> Result<NixSystem, Error> {
    NixSystem::for_platform(platform)
        .ok_or_else(|| Error::invalid_request(format!("`--platform`: quorate does not support {platform}")))
}

/// The image that a tag such as `latest` names, and its platforms if it is an index.
async fn fetch_latest_tag(
    registry: &Registry,
    repository: &Repository,
    tag: &str,
) -> (LatestTagState, Vec<Platform>) {
    let (Ok(tag), Ok(())) = (tag.parse(), registry.announce_access(repository, Access::Pull)) else {
        return (LatestTagState::Unknown, Vec::new());
    };

    match registry.fetch_manifest(&repository.at_tag(tag)).await {
        Err(_) => (LatestTagState::Unknown, Vec::new()),
        Ok(None) => (LatestTagState::Absent, Vec::new()),
        Ok(Some(manifest)) => {
            let children = ImageIndex::parse(manifest.bytes).map_or_default(|index| index.manifests);
            // BuildKit gives its attestations the platform `unknown/unknown`.
            let platforms = children.into_iter().filter_map(|child| child.platform);
            (
                LatestTagState::PointsTo(manifest.digest),
                platforms.filter(|platform| platform.os() != "unknown").collect(),
            )
        }
    }
}
