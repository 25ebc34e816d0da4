//! The values that the user gives to `init`, and those that are still missing.

use quorate_init::{
    BUILD_SCRIPT, BUILD_SCRIPT_COMMAND, BuildMethod, DerivedSetting, FlakeOutputs, Forge, ReleaseBranch,
    WorkflowSource,
};
use quorate_types::error::Error;
use quorate_types::oci::{Platform, Reference, Repository};
use quorate_verify::attestation::PublicKey;
use quorate_verify::policy::TransparencyLevel;

use super::builder_key::CiBuilderKey;
use super::detect::DetectedProject;
use super::earlier_setup::EarlierSetup;
use super::search;

/// The values from options and from the answers of the user. `init` derives the others.
pub(crate) struct InitRequest {
    pub(crate) image: Option<Repository>,
    pub(crate) platforms: Vec<Platform>,
    pub(crate) package: Option<FlakeOutputs>,
    pub(crate) build: Option<String>,
    pub(crate) workflow_source: Option<WorkflowSource>,
    pub(crate) public_key: Option<PublicKey>,
    pub(crate) job_image: Option<Reference>,
    pub(crate) transparency: Option<TransparencyLevel>,
    pub(crate) branch: Option<ReleaseBranch>,
    /// Set if the image is added to an existing policy.
    pub(crate) earlier: Option<EarlierSetup>,
}

/// A value that the user must give.
#[derive(PartialEq, Eq)]
pub(crate) enum MissingValue {
    Forge,
    Image,
    PublicKey,
    JobImage,
    /// `finding` describes what the checkout has instead of one clear build.
    Build {
        finding: Option<String>,
    },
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
        if let Err(finding) = self.choose_build(image.as_ref(), detected) {
            missing.push(MissingValue::Build { finding });
        }

        missing
    }

    pub(super) fn choose_image(
        &self,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Option<DerivedSetting<Repository>> {
        match &self.image {
            Some(image) => Some(DerivedSetting::from_option(image.clone(), "--image")),
            None => detected.old_jobs.derive_image(forge, &detected.home),
        }
    }

    /// The given build, or else the build of the checkout. The error describes what was found instead.
    pub(super) fn choose_build(
        &self,
        image: Option<&Repository>,
        detected: &DetectedProject,
    ) -> Result<DerivedSetting<BuildMethod>, Option<String>> {
        let top = &detected.checkout.top;
        let jobs = detected.old_jobs.select_release_jobs(image);
        let read_file = |path: &str| search::read_checkout_file(top, path).ok();

        match (self.build.as_deref(), &self.package) {
            (Some(path), _) if search::is_named_like_dockerfile(path) => {
                let found = search::open_dockerfile(top, path.trim_start_matches("./"));
                found
                    .map(|found| jobs.use_dockerfile(&found))
                    .ok_or_else(|| Some(format!("{path} is not a Dockerfile below the top of the checkout")))
            }
            // This command asks for the script of `init`.
            (Some(BUILD_SCRIPT_COMMAND), _) if read_file(BUILD_SCRIPT).is_none() => {
                jobs.derive_build(&[], &search::find_dockerfiles(top), read_file)
            }
            (Some(command), _) => {
                Ok(DerivedSetting::from_option(BuildMethod::Command(command.to_owned()), "--build"))
            }
            (None, Some(given)) => {
                let outputs =
                    jobs.use_outputs(given, &detected.flake_images).map_err(|why| Some(why.to_string()))?;
                Ok(DerivedSetting::from_option(BuildMethod::Flake(outputs), "--package"))
            }
            (None, None) if self.earlier.is_some() => {
                Err(Some("a further image needs its own build".to_owned()))
            }
            (None, None) => {
                jobs.derive_build(&detected.flake_images, &search::find_dockerfiles(top), read_file)
            }
        }
    }

    /// Takes over the settings of the existing jobs, if the checkout has a policy without the given image.
    pub(crate) fn continue_earlier_setup(
        &mut self,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Result<(), Error> {
        let Some(image) = &self.image else { return Ok(()) };
        let Some(earlier) = EarlierSetup::find(&detected.checkout.top, forge, image)? else { return Ok(()) };

        self.public_key.clone_from(&earlier.key);
        self.transparency = self.transparency.or(earlier.transparency());
        self.workflow_source =
            self.workflow_source.take().or_else(|| earlier.workflow_source(detected.home.host()));
        self.earlier = Some(earlier);
        Ok(())
    }

    /// The path of a new build script.
    pub(super) fn script_path(&self) -> &'static str {
        self.earlier.as_ref().map_or(BUILD_SCRIPT, |earlier| earlier.new_script_path)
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
