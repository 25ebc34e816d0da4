//! The files that `init` writes, and the changes that it makes on the forge.

use std::path::Path;

use quorate_init::{
    BuildMethod, FlakePackage, Forge, GeneratedFile, LatestTagState, OptionalProjectSettings,
    ProjectSettings, RequiredSettings, SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH, WorkflowSource,
};
use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use super::builder_key::CiBuilderKey;
use super::detect::DetectedProject;
use super::forge_settings::ForgeApi;
use super::request::InitRequest;
use super::settings::InitSettings;
use crate::ci::pieces::{ci_file_copies, fetch_released_archives, find_installation_origin};
use crate::files;
use crate::files::new_files;
use crate::files::new_files::create_all_or_none;
use crate::registry::Registry;
use crate::report::init::{ForgeChanges, InitAdvice, InitReport};

/// A new project, before anything is written.
pub(crate) struct InitPlan {
    pub(crate) project: ProjectSettings,
    /// The policy, the release workflow and the build script.
    pub(crate) own_files: Vec<GeneratedFile>,
    /// The files of a private Sigstore, and the workflows and actions that the jobs cannot take from elsewhere.
    copies: Vec<GeneratedFile>,
    detected: DetectedProject,
    settings: InitSettings,
    new_key: Option<CiBuilderKey>,
}

impl InitPlan {
    /// Plans a project. Without `registry`, no network is used.
    pub(crate) async fn new(
        request: &InitRequest,
        forge: Forge,
        detected: DetectedProject,
        registry: Option<&Registry>,
    ) -> Result<Self, Error> {
        let settings = InitSettings::derive(request, forge, &detected, registry).await?;
        let new_key = request.prepare_new_key(forge, &detected)?;
        let origin = if request.workflow_source.is_some() { None } else { find_installation_origin().await };
        let project = build_project(request, forge, &detected, &settings, new_key.as_ref(), origin.clone())?;

        let mut own_files = plan_project_files(&project)?.to_vec();
        if let BuildMethod::Dockerfile(build) = &settings.build.value {
            own_files.push(build.render_script());
        }

        let mut copies = detected.sigstore.files.clone();
        if project.has_workflow_copies() {
            let archives = match &origin {
                Some(origin) if registry.is_some() => fetch_released_archives(origin).await,
                _ => None,
            };
            copies.extend(ci_file_copies(forge, archives.as_deref()));
        }
        copies.retain(|file| !is_in_checkout(&detected.checkout.top, file));

        Ok(Self { project, own_files, copies, detected, settings, new_key })
    }

    /// Writes the key and the files. With `forge`, it also stores the secrets and protects the git tags.
    pub(crate) async fn apply(&self, forge: Option<ForgeApi>) -> Result<ForgeChanges, Error> {
        if let Some(key) = &self.new_key {
            key.save()?;
        }
        create_all_or_none(&self.detected.checkout.top, &self.list_files())?;

        let Some(forge) = forge else { return Ok(ForgeChanges::default()) };
        let private_key = self.new_key.as_ref().map(|key| &key.private);
        Ok(forge.configure_repository(&self.project, private_key).await)
    }

    /// The settings and the next steps, for a terminal with this number of columns.
    pub(crate) fn render_advice(&self, forge_changes: &ForgeChanges, columns: usize) -> String {
        let Self { project, detected, settings, new_key, .. } = self;
        let advice = InitAdvice {
            project,
            settings: &settings.to_setting_rows(project),
            old_jobs: &detected.old_jobs,
            linked_sources: &detected.linked_sources,
            has_new_script: matches!(settings.build.value, BuildMethod::Dockerfile(_)),
            latest: settings.latest,
            key_file: new_key.as_ref().map(|key| key.file.as_path()),
            forge_changes,
        };
        advice.render(columns)
    }

    pub(crate) fn to_report(&self, is_written: bool) -> InitReport {
        InitReport { checkout_root: self.detected.checkout.top.clone(), files: self.list_files(), is_written }
    }

    fn list_files(&self) -> Vec<GeneratedFile> {
        self.own_files.iter().chain(&self.copies).cloned().collect()
    }
}

/// `origin` is the repository that this program was installed from.
fn build_project(
    request: &InitRequest,
    forge: Forge,
    DetectedProject { checkout, home, sigstore, .. }: &DetectedProject,
    settings: &InitSettings,
    new_key: Option<&CiBuilderKey>,
    origin: Option<WorkflowSource>,
) -> Result<ProjectSettings, Error> {
    let image = settings.image.value.clone();
    let systems = settings.systems.value.clone();
    let package = match &settings.build.value {
        BuildMethod::Flake(package) => package.clone(),
        _ => request.package.clone().unwrap_or_else(|| FlakePackage::from_image_name(&image)),
    };

    let extras = OptionalProjectSettings {
        build: settings.build.value.command().map(str::to_owned),
        adopt: if let LatestTagState::PointsTo(digest) = settings.latest { Some(digest) } else { None },
        trusted_root: sigstore.has_file(TRUSTED_ROOT_PATH),
        signing_config: sigstore.has_file(SIGNING_CONFIG_PATH),
        key: new_key.map(|key| &key.public).or(request.public_key.as_ref()).cloned(),
        job_image: request.job_image.clone(),
    };

    let (pieces, source) = match origin {
        Some(origin) if !forge.can_use_workflows(home, &origin) => (None, Some(origin)),
        origin => (request.workflow_source.clone().or(origin), None),
    };
    let required = RequiredSettings { forge, home: home.clone(), image, systems, package };
    let project = ProjectSettings::from_required_settings(required, pieces, extras)
        .map_err(|why| settings.explain_refusal(why))?;
    let project = project.with_git_tags(checkout.tags.clone()).with_program_source(source);
    Ok(project
        .with_transparency(request.transparency)
        .with_image_tag_prefix(&settings.image_tag_prefix.value))
}

/// The files for the project. The policy among them is checked.
///
/// # Errors
/// If the policy is not valid, for example because a platform was given twice.
pub fn plan_project_files(project: &ProjectSettings) -> Result<[GeneratedFile; 2], Error> {
    let files = project.generate_files();
    let [policy, _] = &files;
    Policy::parse(&policy.text, |file| Err(format!("`{file}` is not expected"))).map_err(|error| {
        Error::invalid_request("these options do not make a valid policy").caused_by(error)
    })?;
    Ok(files)
}

/// Checks that the files do not exist yet.
///
/// # Errors
/// If one of them exists.
pub fn require_files_absent(top: &Path, paths: &[&str]) -> Result<(), Error> {
    paths.iter().try_for_each(|path| new_files::check_can_create(top, Path::new(path)))
}

fn is_in_checkout(top: &Path, file: &GeneratedFile) -> bool {
    files::read_file(&top.join(file.path)).is_ok_and(|bytes| bytes == file.text.as_bytes())
}
