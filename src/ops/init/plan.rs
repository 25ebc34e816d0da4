//! The files that `init` writes, and the changes that it makes on the forge.

use std::path::Path;

use quorate_clients::registry::Registry;
use quorate_init::{
    BasicSettings, BuildChoice, BuildMethod, FlakePackage, Forge, GeneratedFile, LatestTagState, POLICY_PATH,
    ProjectSettings, SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH, have_same_name, list_flake_builds,
};
use quorate_rebuild::committed_files::list_tracked_links;
use quorate_report::init::{DerivedSettingRow, ForgeChanges, InitAdvice, InitCommand, InitReport, InitRun};
use quorate_system::files;
use quorate_system::git;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::adoption::AdoptedImage;

use super::builder_key::CiBuilderKey;
use super::detect::DetectedProject;
use super::earlier_setup::EarlierSetup;
use super::forge_settings::ForgeApi;
use super::pieces::{ProgramOrigin, ci_file_copies};
use super::previous_release::is_previous_release;
use super::request::InitRequest;
use super::search::find_hidden_workflows;
use super::settings::InitSettings;
use crate::ops::init::new_files;
use crate::ops::init::new_files::create_all_or_none;

/// A new project, before anything is written.
pub(crate) struct InitPlan {
    pub(crate) project: ProjectSettings,
    /// The policy, the release workflow and the build script.
    pub(crate) own_files: Vec<GeneratedFile>,
    /// The files of a private Sigstore, and the workflows and actions that the jobs cannot take from elsewhere.
    copies: Vec<GeneratedFile>,
    detected: DetectedProject,
    settings: InitSettings,
    setting_rows: Vec<DerivedSettingRow>,
    new_key: Option<CiBuilderKey>,
    /// Whether the policy exists, and gets another image.
    extends_policy: bool,
    /// Steps that depend on the existing files.
    further_steps: Vec<String>,
    command: InitCommand,
    /// The other images of the checkout.
    other_builds: Vec<BuildChoice>,
    /// The new files that git ignores.
    ignored_files: Vec<String>,
}

impl InitPlan {
    /// Checks that the forge has jobs for these settings.
    pub(crate) fn check_settings(
        request: &InitRequest,
        forge: Forge,
        detected: &DetectedProject,
        settings: &InitSettings,
    ) -> Result<(), Error> {
        let key = request.prepare_new_key(forge, detected)?;
        let project =
            build_project(request, forge, detected, settings, key.as_ref(), &ProgramOrigin::default())?;
        plan_project_files(&project).map(drop)
    }

    pub(crate) async fn new(
        request: &InitRequest,
        forge: Forge,
        detected: DetectedProject,
        settings: InitSettings,
        origin: &ProgramOrigin,
        registry: Option<&Registry>,
    ) -> Result<Self, Error> {
        let new_key = request.prepare_new_key(forge, &detected)?;
        let project = build_project(request, forge, &detected, &settings, new_key.as_ref(), origin)?;
        let adopted_image = match settings.latest {
            LatestTagState::PointsTo(latest) => {
                Some(Box::pin(name_adopted_image(registry, &project, latest)).await)
            }
            _ => None,
        };
        let project = project.with_adopted_image(adopted_image);

        let top = &detected.checkout.top;
        let [mut policy, workflow] = plan_project_files(&project)?;
        let mut further_steps = Vec::new();
        if let Some(earlier) = &request.earlier {
            policy = earlier.extend_policy(top, &project)?;
            further_steps = earlier.list_steps(&project);
        }

        let mut own_files = vec![policy, workflow];
        if let BuildMethod::Dockerfile(build) = &settings.build.value {
            own_files.push(GeneratedFile {
                path: request.script_path().to_owned(),
                text: build.render_script(project.git_tags()),
            });
        }

        let mut copies = detected.sigstore.files.clone();
        if project.has_workflow_copies() {
            copies.extend(ci_file_copies(forge, origin.archives.as_deref()));
        }

        let extends_policy = request.earlier.is_some();
        copies.retain(|file| {
            if extends_policy { files::is_absent(&top.join(&file.path)) } else { !is_in_checkout(top, file) }
        });

        if forge == Forge::GitHub && project.has_workflow_copies() {
            further_steps.extend(list_archive_obstacles(top).await);
        }

        if let Some((old, new)) = find_hidden_workflows(top, project.workflow_path()) {
            further_steps.push(format!(
                "move your other workflows, such as tests, from {old} to {new}. The forge only reads one of these folders, \
                 so they would no longer run"
            ));
        }

        let other_builds =
            if extends_policy { Vec::new() } else { list_other_builds(&detected, &settings, &project) };
        let paths: Vec<&str> = own_files.iter().chain(&copies).map(|file| file.path.as_str()).collect();
        let ignored_files = git::list_ignored_paths(top, &paths).await;

        Ok(Self {
            setting_rows: settings.to_rows(request, &detected),
            project,
            own_files,
            copies,
            detected,
            settings,
            new_key,
            extends_policy,
            further_steps,
            command: request.command.clone(),
            other_builds,
            ignored_files,
        })
    }

    /// Writes the key and the files. With `forge`, it also stores the secrets and protects the git tags.
    pub(crate) async fn apply(&self, forge: Option<ForgeApi>) -> Result<ForgeChanges, Error> {
        if let Some(key) = &self.new_key {
            if let Some(forge) = &forge {
                forge.check_key_is_safe(&self.project).await?;
            }
            key.save()?;
        }

        let top = &self.detected.checkout.top;
        let (changed, new): (Vec<_>, Vec<_>) =
            self.list_files().into_iter().partition(|file| self.extends_policy && file.path == POLICY_PATH);
        create_all_or_none(top, &new)?;
        for GeneratedFile { path, text } in changed {
            files::write_file(&top.join(&path), text.as_bytes()).map_err(|error| {
                Error::invalid_request(format!("cannot write `{path}`"))
                    .caused_by(error)
                    .hint("remove the new files, and run `init` again")
            })?;
        }

        let Some(forge) = forge else { return Ok(ForgeChanges::default()) };
        let private_key = self.new_key.as_ref().map(|key| &key.private);
        Ok(forge.configure_repository(&self.project, private_key).await)
    }

    /// The settings and the next steps, for a terminal with this number of columns.
    pub(crate) fn render_advice(
        &self,
        forge_changes: &ForgeChanges,
        is_preview: bool,
        has_reviewed_settings: bool,
        columns: usize,
    ) -> String {
        let Self { project, detected, settings, new_key, .. } = self;
        let files = self.list_files();
        let run = InitRun {
            command: &self.command,
            build: &settings.build.value,
            checkout_root: &detected.checkout.top,
            written_files: if is_preview { &[] } else { &files },
            has_reviewed_settings,
        };

        let advice = InitAdvice {
            run: Some(run),
            files: &files,
            other_builds: &self.other_builds,
            project,
            settings: &self.setting_rows,
            old_jobs: &detected.old_jobs,
            default_branch: detected.default_branch.as_ref(),
            linked_sources: &detected.linked_sources,
            has_new_script: matches!(settings.build.value, BuildMethod::Dockerfile(_)),
            latest: settings.latest,
            key_file: new_key.as_ref().map(|key| key.file.as_path()),
            forge_changes,
            further_steps: &self.further_steps,
            ignored_files: &self.ignored_files,
        };
        advice.render(is_preview, columns)
    }

    pub(crate) fn to_report(&self, is_written: bool, has_shown_paths: bool) -> InitReport {
        InitReport {
            checkout_root: self.detected.checkout.top.clone(),
            files: self.list_files(),
            is_written,
            has_shown_paths,
        }
    }

    fn list_files(&self) -> Vec<GeneratedFile> {
        self.own_files.iter().chain(&self.copies).cloned().collect()
    }
}

/// The value of `--adopt` for the image that `latest` points to. Without a registry, that is its digest.
async fn name_adopted_image(
    registry: Option<&Registry>,
    project: &ProjectSettings,
    latest: Digest,
) -> AdoptedImage {
    match registry {
        Some(registry) if is_previous_release(registry, project, latest).await == Some(true) => {
            AdoptedImage::Previous
        }
        _ => AdoptedImage::Digest(latest),
    }
}

fn build_project(
    request: &InitRequest,
    forge: Forge,
    DetectedProject { home, sigstore, .. }: &DetectedProject,
    settings: &InitSettings,
    new_key: Option<&CiBuilderKey>,
    origin: &ProgramOrigin,
) -> Result<ProjectSettings, Error> {
    settings.check_systems()?;

    let image = settings.image.value.clone();
    let systems = settings.systems.value.clone();
    let flake_outputs = settings.build.value.flake_outputs().cloned();
    let package = match (&flake_outputs, &request.package) {
        (Some(outputs), _) => outputs.target().clone(),
        (None, Some(given)) => given.as_package().ok_or_else(|| {
            Error::invalid_request("with `--build`, `--package` is only a name for the votes, such as `app`")
                .hint("to build a flake, leave out `--build`")
        })?,
        (None, None) => FlakePackage::from_image_name(&image).with_variant(request.variant.as_ref()),
    };

    let uses_file = |path| {
        sigstore.has_file(path) || request.earlier.as_ref().is_some_and(|earlier| earlier.uses_file(path))
    };
    let basics = BasicSettings {
        forge,
        home: home.clone(),
        image,
        systems,
        package,
        flake_outputs,
        workflow_source: request.workflow_source.clone().or_else(|| origin.workflows.clone()),
        key: new_key.map(|key| &key.public).or(request.public_key.as_ref()).cloned(),
        job_image: request.job_image.clone(),
        build: settings.build.value.command(request.script_path()),
    };
    let project = ProjectSettings::new(basics).map_err(|why| settings.explain_refusal(why))?;

    let workflow_path =
        request.earlier.as_ref().map_or(forge.release_workflow_path(), |earlier| &earlier.new_workflow_path);
    Ok(project
        .with_git_tags(settings.git_tags.clone())
        .with_program_source(origin.source.clone())
        .with_branch(settings.branch.value.clone())
        .with_workflow_path(workflow_path.to_owned())
        .with_trusted_root(uses_file(TRUSTED_ROOT_PATH))
        .with_signing_config(uses_file(SIGNING_CONFIG_PATH))
        .with_variant(request.variant.clone(), settings.latest_tag.clone())
        .with_description(settings.description.clone())
        .with_existing_workflows(request.earlier.as_ref().map_or_default(EarlierSetup::classify_workflow))
        .with_transparency(request.transparency)
        .with_image_tag_prefix(&settings.image_tag_prefix.value))
}

/// The images of the old jobs and of the flake that the new jobs do not build.
fn list_other_builds(
    detected: &DetectedProject,
    settings: &InitSettings,
    project: &ProjectSettings,
) -> Vec<BuildChoice> {
    let mut builds = detected.list_old_builds();
    for build in list_flake_builds(&detected.flake_images) {
        if builds.iter().all(|old| old.build.value.to_option() != build.value.to_option()) {
            builds.push(BuildChoice { build, repository: None, variant: None });
        }
    }

    // The name of a package does not show that it is an image, unless a job pushes it.
    let certain: Vec<_> = detected
        .flake_images
        .iter()
        .filter(|image| image.is_certain && image.is_in_packages)
        .cloned()
        .collect();
    let certain = list_flake_builds(&certain);
    builds.retain(|choice| {
        choice.build.value.flake_outputs().is_none()
            || choice.repository.is_some()
            || certain.iter().any(|image| image.value == choice.build.value)
    });

    for choice in &mut builds {
        choice.repository.take_if(|repository| have_same_name(repository, project.image()));
    }
    builds.retain(|choice| {
        let is_other_variant = choice.variant.is_some() && choice.variant.as_ref() != project.variant();
        choice.build.value.to_option() != settings.build.value.to_option() || is_other_variant
    });
    builds
}

/// The files for the project. The policy among them is checked.
///
/// # Errors
/// If the policy is not valid, for example because a platform was given twice.
pub(crate) fn plan_project_files(project: &ProjectSettings) -> Result<[GeneratedFile; 2], Error> {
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
pub(crate) fn require_files_absent(top: &Path, paths: &[&str]) -> Result<(), Error> {
    paths.iter().try_for_each(|path| new_files::check_can_create(top, Path::new(path)))
}

fn is_in_checkout(top: &Path, file: &GeneratedFile) -> bool {
    files::read_file(&top.join(&file.path)).is_ok_and(|bytes| bytes == file.text.as_bytes())
}

/// GitHub's runner takes the copied actions from an archive of the repository.
async fn list_archive_obstacles(top: &Path) -> Vec<String> {
    let mut steps = Vec::new();
    if git::is_left_out_of_archives(top, &[".github", ".github/", ".github/quorate"]).await {
        steps.push(
            "remove `export-ignore` for .github from .gitattributes, or the jobs lack their actions"
                .to_owned(),
        );
    }

    if let Some(link) =
        list_tracked_links().await.unwrap_or_default().iter().find(|link| !top.join(link).exists())
    {
        steps.push(format!(
            "remove the link {link}: it has no target, so GitHub's runner cannot unpack the actions"
        ));
    }

    steps
}
