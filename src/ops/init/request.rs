//! The values that the user gives to `init`, and those that are still missing.

use quorate_init::{
    BUILD_SCRIPT, BUILD_SCRIPT_COMMAND, BuildChoice, BuildMethod, DerivedSetting, ExistingBuild,
    ExistingReleaseJobs, FlakeImage, FlakeOutputs, Forge, GitTagPattern, ImageTagPrefix, ImageVariant,
    ReleaseBranch, SettingOption, UnclearBuild, WorkflowSource, have_same_name, is_named_like_project,
};
use quorate_report::init::InitCommand;
use quorate_types::error::Error;
use quorate_types::oci::{Platform, Reference, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use super::builder_key::CiBuilderKey;
use super::detect::DetectedProject;
use super::earlier_setup::{EarlierPolicy, EarlierSetup};
use super::search;

/// The values from options and from the answers of the user. `init` derives the others.
#[derive(Clone)]
pub(crate) struct InitRequest {
    pub(crate) image: Option<Repository>,
    pub(crate) platforms: Vec<Platform>,
    pub(crate) package: Option<FlakeOutputs>,
    pub(crate) build: Option<String>,
    pub(crate) variant: Option<ImageVariant>,
    pub(crate) workflow_source: Option<WorkflowSource>,
    pub(crate) public_key: Option<PublicKey>,
    pub(crate) job_image: Option<Reference>,
    pub(crate) transparency: Option<TransparencyLevel>,
    pub(crate) branch: Option<ReleaseBranch>,
    pub(crate) git_tags: Option<GitTagPattern>,
    pub(crate) image_tag_prefix: Option<ImageTagPrefix>,
    /// The options of this run, with the answers of the user.
    pub(crate) command: InitCommand,
    /// Set if the image is added to an existing policy.
    pub(crate) earlier: Option<EarlierSetup>,
    pub(crate) scope: InitScope,
}

/// The files that a run writes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum InitScope {
    /// The policy, the jobs, and the build script.
    Project,
    Script,
    Policy,
}

/// A value that the user must give.
#[derive(PartialEq, Eq)]
pub(crate) enum MissingValue {
    Forge,
    Image,
    PublicKey,
    JobImage,
    Build(UnclearBuild),
    /// The policy has this repository, with another build.
    Variant(Repository),
}

impl InitRequest {
    /// The values that cannot be derived. Without a forge, these are the values that every unknown forge needs.
    pub(crate) fn list_missing(&self, forge: Option<Forge>, detected: &DetectedProject) -> Vec<MissingValue> {
        let mut missing = Vec::new();
        if forge.is_none() {
            missing.push(MissingValue::Forge);
        }
        let forge = forge.unwrap_or(Forge::Gitea);

        let image = self.choose_image(forge, detected).map(|image| image.value);
        if image.is_none() {
            missing.push(MissingValue::Image);
        }

        let can_create_key = CiBuilderKey::default_path(&detected.home).is_some();
        if self.public_key.is_none() && self.needs_key(forge, detected) && !can_create_key {
            missing.push(MissingValue::PublicKey);
        }
        if self.job_image.is_none() && forge == Forge::GitLab {
            missing.push(MissingValue::JobImage);
        }
        if let Err(unclear) = self.choose_build(image.as_ref(), detected) {
            missing.push(MissingValue::Build(unclear));
        }

        missing.retain(|value| match self.scope {
            InitScope::Project => true,
            InitScope::Script => matches!(value, MissingValue::Image | MissingValue::Build(_)),
            InitScope::Policy => *value == MissingValue::Image,
        });
        missing
    }

    pub(super) fn choose_image(
        &self,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Option<DerivedSetting<Repository>> {
        if let Some(image) = &self.image {
            return Some(DerivedSetting::from_option(image.clone(), SettingOption::Image));
        }

        let usual = detected.old_jobs.derive_image(forge, &detected.home);
        match self.choose_build(usual.as_ref().map(|usual| &usual.value), detected) {
            Ok(build) if !matches!(build.value, BuildMethod::Command(_)) => {
                let image = find_repository_of_build(&build.value, usual, detected)?;
                Some(check_same_job(image, &build.value, forge, detected))
            }
            _ => usual,
        }
    }

    /// The old jobs that release the image. If the image is only the first of several, all jobs count.
    pub(super) fn select_old_jobs<'a>(
        &'a self,
        image: Option<&'a Repository>,
        detected: &'a DetectedProject,
    ) -> ExistingReleaseJobs<'a> {
        let is_chosen = self.image.is_some() || self.has_build();
        let image = image.filter(|image| is_chosen || is_named_like_project(image, &detected.home));
        detected.old_jobs.select_release_jobs(image).with_variant(self.variant.as_ref())
    }

    pub(super) fn has_build(&self) -> bool {
        self.build.is_some() || self.package.is_some()
    }

    /// The given build, or else the only build of the checkout.
    pub(super) fn choose_build(
        &self,
        image: Option<&Repository>,
        detected: &DetectedProject,
    ) -> Result<DerivedSetting<BuildMethod>, UnclearBuild> {
        let top = &detected.checkout.top;
        let jobs = self.select_old_jobs(image, detected);
        // A preview of the script shows a new script, although the project has one.
        let read_file = |path: &str| {
            search::read_checkout_file(top, path)
                .ok()
                .filter(|_| self.scope != InitScope::Script || path != BUILD_SCRIPT)
        };
        let is_old_dockerfile = |value: &str| {
            jobs.builds().any(
                |(_, old)| matches!(old, ExistingBuild::Dockerfile(old) if old.to_option_value() == value),
            )
        };

        match (self.build.as_deref(), &self.package) {
            (Some(value), _) if search::is_named_like_dockerfile(value) || is_old_dockerfile(value) => {
                let given = search::open_given_dockerfile(top, value).map_err(UnclearBuild::because)?;
                Ok(jobs.use_dockerfile(&given))
            }
            // This command asks for the script of `init`.
            (Some(BUILD_SCRIPT_COMMAND), _) if read_file(BUILD_SCRIPT).is_none() => {
                let jobs =
                    if self.image.is_some() { jobs } else { detected.old_jobs.select_release_jobs(None) };
                jobs.derive_build(&[], &search::find_dockerfiles(top), read_file)
            }
            (Some(command), _) => Ok(DerivedSetting::from_option(
                BuildMethod::Command(command.to_owned()),
                SettingOption::Build,
            )),
            (None, Some(given)) => {
                let outputs = jobs
                    .use_outputs(given, &detected.flake_images)
                    .map_err(|why| UnclearBuild::because(why.to_string()))?;
                Ok(DerivedSetting::from_option(BuildMethod::Flake(outputs), SettingOption::Package))
            }
            (None, None) if self.earlier.is_some() || self.variant.is_some() => {
                let mut old_builds =
                    jobs.list_old_builds(&detected.flake_images, |path| read_file(path).is_some());
                old_builds.retain(|old| {
                    old.variant.is_some() && old.variant == self.variant && old.repository.is_none()
                });
                match &old_builds[..] {
                    [only] => Ok(only.build.clone()),
                    _ => Err(UnclearBuild::because("a further image needs its own build")),
                }
            }
            (None, None) => {
                jobs.derive_build(&detected.flake_images, &search::find_dockerfiles(top), read_file)
            }
        }
    }

    /// Takes over the settings of the existing jobs, if the request adds an image or a variant to the policy. Returns the
    /// missing value if it has a new build, but names neither.
    pub(crate) fn continue_earlier_setup(
        &mut self,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Result<Option<MissingValue>, Error> {
        let top = &detected.checkout.top;
        let policy = match EarlierPolicy::read(top) {
            Ok(Some(policy)) => policy,
            Err(error) if self.image.is_some() || self.variant.is_some() => return Err(error),
            _ => return Ok(None),
        };
        let Some(mut image) = self.image.clone().or_else(|| policy.find_first_repository()) else {
            return Ok(None);
        };

        if policy.has_image(&image, self.variant.as_ref()) {
            let build = self.choose_build(Some(&image), detected).ok();
            let new_build = build.filter(|build| {
                self.variant.is_none() && self.has_build() && policy.lacks_build(top, forge, &build.value)
            });
            let Some(build) = new_build else { return Ok(None) };

            // quorate's Nix module gives each image its own repository.
            let of_module =
                detected.find_flake_image(&build.value).and_then(|found| found.repository.clone());
            match of_module.filter(|other| self.image.is_none() && !policy.has_image(other, None)) {
                Some(repository) => image = repository,
                None => return Ok(Some(MissingValue::Variant(image))),
            }
        }

        let earlier = EarlierSetup::new(top, policy, forge, &image, self.variant.as_ref())?;
        self.image = Some(image);
        self.public_key.clone_from(&earlier.key);
        self.transparency = self.transparency.or(earlier.transparency());
        self.workflow_source =
            self.workflow_source.take().or_else(|| earlier.workflow_source(detected.home.host()));
        self.earlier = Some(earlier);
        Ok(None)
    }

    /// The path of a new build script.
    pub(super) fn script_path(&self) -> &str {
        self.earlier.as_ref().map_or(BUILD_SCRIPT, |earlier| &earlier.new_script_path)
    }

    /// Without a log, the jobs sign with a key: a certificate would still publish the name of the repository.
    fn needs_key(&self, forge: Forge, detected: &DetectedProject) -> bool {
        detected.needs_key(forge) || !self.transparency.unwrap_or_default().has_log()
    }

    /// The key that `init` creates, if the jobs need one and the user gave none.
    pub(super) fn prepare_new_key(
        &self,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Result<Option<CiBuilderKey>, Error> {
        if self.public_key.is_some() || self.earlier.is_some() || !self.needs_key(forge, detected) {
            return Ok(None);
        }
        CiBuilderKey::default_path(&detected.home).map(CiBuilderKey::load_or_generate).transpose()
    }
}

/// The repository that the old jobs or quorate's Nix module have for a build. Otherwise it is the `usual` one, unless that
/// may belong to another image.
fn find_repository_of_build(
    build: &BuildMethod,
    usual: Option<DerivedSetting<Repository>>,
    detected: &DetectedProject,
) -> Option<DerivedSetting<Repository>> {
    let is_usual = |old: &BuildChoice| {
        old.repository
            .as_ref()
            .zip(usual.as_ref())
            .is_some_and(|(old, usual)| have_same_name(old, &usual.value))
    };
    let (own, others): (Vec<_>, Vec<_>) = detected
        .list_old_builds()
        .into_iter()
        .partition(|old| old.build.value.to_option() == build.to_option());
    if own.iter().any(is_usual) {
        return usual;
    }
    if let Some(old) = own.iter().find_map(|old| Some(old.build.with_value(old.repository.clone()?))) {
        return Some(DerivedSetting { doubt: None, ..old });
    }

    if let Some(FlakeImage { repository: Some(repository), line, .. }) = detected.find_flake_image(build) {
        return Some(DerivedSetting::read(repository.clone(), format!("{line} and the option `registry`")));
    }

    let is_of_other_build = others.iter().any(is_usual);
    usual.filter(|usual| {
        is_named_like_project(&usual.value, &detected.home)
            || !is_of_other_build && !detected.old_jobs.pushes_other_image(&usual.value)
    })
}

/// Makes a repository a guess if it comes from another job than the build. If it seems to belong to another image, the guess
/// is the default instead: a release would replace the `latest` of that image.
fn check_same_job(
    image: DerivedSetting<Repository>,
    build: &BuildMethod,
    forge: Forge,
    DetectedProject { old_jobs, home, .. }: &DetectedProject,
) -> DerivedSetting<Repository> {
    let Some(push) = old_jobs.select_release_jobs(None).find_separate_push(&image.value, build) else {
        return image;
    };

    let reason =
        format!("{} pushes {}, but another job builds `{}`", push.line, image.value, build.to_option().1);
    let is_other_image = push.has_other_build && !is_named_like_project(&image.value, home);
    let default = forge.default_image_repository(home).and_then(|name| name.parse().ok());
    match default.filter(|_| is_other_image) {
        Some(default) => DerivedSetting::assumed(default, "the default").guessed_if([Some(reason)]),
        None => image.guessed_if([Some(reason)]),
    }
}
