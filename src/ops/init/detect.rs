//! The facts that `init` finds in the checkout.

use std::path::PathBuf;

use quorate_init::{
    BuildChoice, BuildMethod, ExistingCiJobs, FlakeImage, Forge, ForgeRepository, ForgeRepositoryError,
    GitTagFormat, ReleaseBranch, SubmodulesAndLfsFiles,
};
use quorate_system::git;
use quorate_types::error::Error;

use super::private_sigstore::PrivateSigstore;
use super::search;

/// A git checkout that the files are written for.
#[derive(Debug, Clone)]
pub(crate) struct ProjectCheckout {
    /// The top folder.
    pub(crate) top: PathBuf,
    /// The git tags of its releases.
    pub(crate) tags: GitTagFormat,
}

/// Finds the checkout that contains the current folder.
///
/// # Errors
/// If there is none, or git fails.
pub(crate) async fn find_checkout() -> Result<ProjectCheckout, Error> {
    let top = git::find_checkout_root()
        .await
        .map_err(|why| Error::undecided("git could not look for a checkout").caused_by(why))?;
    let top = top.ok_or_else(|| {
        Error::invalid_request("this folder is not in a git checkout")
            .hint("run `quorate init` in your project, or run `git init` first")
    })?;

    let tags = git::list_git_tags().await;

    Ok(ProjectCheckout { top, tags: GitTagFormat::from_existing_tags(tags.iter().map(String::as_str)) })
}

/// The repository of the project, from the remote `origin`.
///
/// # Errors
/// If there is no such remote, or its web address is unknown.
pub(crate) async fn detect_project_home() -> Result<ForgeRepository, Error> {
    const HINT: &str = "name the repository: `--source-uri https://github.com/acme/app`";

    let origin = git::find_origin_url().await;
    let origin = origin.map_err(|why| {
        Error::invalid_request("the remote `origin` has no plain URL").caused_by(why).hint(HINT)
    })?;
    let origin = origin.ok_or_else(|| {
        Error::invalid_request("`--source-uri` must be given: there is no remote `origin`").hint(HINT)
    })?;

    origin.parse().map_err(|error| {
        let hint = match &error {
            ForgeRepositoryError::SshPort(likely) => format!("name the web address: `--source-uri {likely}`"),
            _ => HINT.to_owned(),
        };
        Error::invalid_request("cannot derive the repository from the remote `origin`")
            .caused_by(error)
            .hint(hint)
    })
}

/// The facts that `init` found in the checkout and in the environment.
pub(crate) struct DetectedProject {
    pub(crate) checkout: ProjectCheckout,
    pub(crate) home: ForgeRepository,
    pub(crate) default_branch: Option<ReleaseBranch>,
    pub(crate) old_jobs: ExistingCiJobs,
    pub(crate) flake_images: Vec<FlakeImage>,
    pub(crate) linked_sources: SubmodulesAndLfsFiles,
    pub(crate) sigstore: PrivateSigstore,
}

impl DetectedProject {
    pub(crate) async fn find(
        checkout: ProjectCheckout,
        home: ForgeRepository,
        sigstore: PrivateSigstore,
    ) -> Self {
        let default_branch = git::find_origin_default_branch().await.ok().and_then(|name| name?.parse().ok());
        let old_jobs = search::find_old_jobs(&checkout.top, &home, &checkout.tags, default_branch.as_ref());
        let flake_images = search::find_image_packages(&checkout.top);
        let linked_sources =
            SubmodulesAndLfsFiles::find(&home, |path| search::read_checkout_file(&checkout.top, path).ok());
        Self { checkout, home, default_branch, old_jobs, flake_images, linked_sources, sigstore }
    }

    /// The builds of all images that the old jobs release, each with its repository.
    pub(super) fn list_old_builds(&self) -> Vec<BuildChoice> {
        let has_file = |path: &str| self.checkout.top.join(path).is_file();
        self.old_jobs.select_release_jobs(None).list_old_builds(&self.flake_images, has_file)
    }

    /// The package of the flake that a build makes.
    pub(super) fn find_flake_image(&self, build: &BuildMethod) -> Option<&FlakeImage> {
        let outputs = build.flake_outputs()?;
        self.flake_images.iter().find(|image| image.package == *outputs.target())
    }

    /// The forge, by the host of the repository or by its CI files.
    pub(crate) fn forge(&self) -> Option<Forge> {
        Forge::from_known_host(&self.home).or_else(|| search::detect_forge(&self.checkout.top))
    }

    /// Whether the jobs cannot sign with their identity.
    pub(super) fn needs_key(&self, forge: Forge) -> bool {
        !forge.supports_keyless_signing(&self.home)
            || !self.sigstore.files.is_empty() && !self.sigstore.has_authority
    }
}
