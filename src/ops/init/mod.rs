//! `init`: writes a policy and a workflow for a project that has none.

mod builder_key;
mod forge_settings;
mod search;

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

pub(crate) use self::builder_key::CiBuilderKey;
pub(crate) use self::forge_settings::ForgeApi;
pub(crate) use self::search::{detect_forge, find_image_packages, find_old_jobs, read_checkout_file};
use crate::ci::git;
use crate::clock;
pub use crate::compat::renamed::ops::init::*;
use crate::error::Error;
use crate::files;
use crate::files::new_files;
use crate::oci::{ImageIndex, Platform, Repository};
use crate::policy::Policy;
use crate::project::{
    FlakePackage, ForgeRepository, ForgeRepositoryError, GeneratedFile, GitTagFormat, LatestTagState,
    ProjectSettings, SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH, find_image_package,
};
use crate::registry::{Access, Registry};
use crate::sigstore::signing_config::SigningServices;

/// A git checkout that the files are written for.
#[derive(Debug, Clone)]
pub struct ProjectCheckout {
    /// The top folder.
    pub top: PathBuf,
    /// The package of the flake that builds the image, if that is clear.
    pub package: Option<FlakePackage>,
    /// The git tags of its releases.
    pub(crate) tags: GitTagFormat,
}

/// Finds the checkout that contains the current folder.
///
/// # Errors
/// If there is none, or git fails.
pub async fn find_checkout() -> Result<ProjectCheckout, Error> {
    let top = git::find_checkout_root()
        .await
        .map_err(|why| Error::undecided("git could not look for a checkout").caused_by(why))?;
    let top = top.ok_or_else(|| {
        Error::invalid_request("this folder is not in a git checkout")
            .hint("run `quorate init` in your project, or run `git init` first")
    })?;
    let flake = files::read_file(&top.join("flake.nix")).unwrap_or_default();
    let package = find_image_package(&String::from_utf8_lossy(&flake));
    let tags = git::list_git_tags().await;
    Ok(ProjectCheckout {
        top,
        package,
        tags: GitTagFormat::from_existing_tags(tags.iter().map(String::as_str)),
    })
}

/// The repository of the project, from the remote `origin`.
///
/// # Errors
/// If there is no such remote, or its web address is unknown.
pub async fn detect_project_home() -> Result<ForgeRepository, Error> {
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

/// The image that the tag `latest` names, and its platforms if it is an index.
pub(crate) async fn fetch_latest_tag(
    registry: &Registry,
    repository: &Repository,
) -> (LatestTagState, Vec<Platform>) {
    let found = match ("latest".parse(), registry.announce_access(repository, Access::Pull)) {
        (Ok(tag), Ok(())) => registry.fetch_manifest(&repository.at_tag(tag)).await.ok(),
        _ => None,
    };
    match found {
        None => (LatestTagState::Unknown, Vec::new()),
        Some(None) => (LatestTagState::Absent, Vec::new()),
        Some(Some(manifest)) => {
            let children = ImageIndex::parse(manifest.bytes).map(|index| index.manifests).unwrap_or_default();
            // BuildKit gives its attestations the platform `unknown/unknown`.
            let platforms = children.into_iter().filter_map(|child| child.platform);
            (
                LatestTagState::PointsTo(manifest.digest),
                platforms.filter(|platform| platform.os() != "unknown").collect(),
            )
        }
    }
}

/// The private Sigstore that the variables of `quorate` name.
#[derive(Debug, Clone, Default)]
pub(crate) struct PrivateSigstore {
    /// The files that its jobs need: the trusted root, and the services.
    pub(crate) files: Vec<GeneratedFile>,
    /// Whether jobs can sign without a key.
    pub(crate) has_authority: bool,
}

impl PrivateSigstore {
    pub(crate) fn has_file(&self, path: &str) -> bool {
        self.files.iter().any(|file| file.path == path)
    }

    /// Reads the files and addresses in the variables; `None` without a trusted root.
    ///
    /// # Errors
    /// If a file cannot be read.
    pub(crate) fn from_variables(
        read_variable: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<Self>, Error> {
        let read_file = |name: &str| -> Result<Option<String>, Error> {
            let Some(path) = read_variable(name) else { return Ok(None) };
            let bytes = files::read_file(Path::new(&path)).map_err(|why| {
                Error::invalid_request(format!("cannot read `{path}`, the file in {name}")).caused_by(why)
            })?;
            Ok(Some(String::from_utf8_lossy(&bytes).into_owned()))
        };
        let (root, mut services) = (read_file("QUORATE_TRUSTED_ROOT")?, read_file("QUORATE_SIGNING_CONFIG")?);
        let addresses = ["QUORATE_FULCIO_URL", "QUORATE_REKOR_URL", "QUORATE_TSA_URL"].map(&read_variable);
        if services.is_none() && addresses.iter().any(Option::is_some) {
            services =
                Some(format_signing_config(&addresses, read_variable("QUORATE_REKOR_VERSION").as_deref()));
        }
        let Some(root) = root else { return Ok(None) };
        let has_authority = match &services {
            Some(services) => SigningServices::from_json(services, clock::now())?.fulcio.is_some(),
            // The jobs sign with the public services.
            None => true,
        };
        let services = services.map(|text| GeneratedFile { path: SIGNING_CONFIG_PATH, text });
        let files =
            [GeneratedFile { path: TRUSTED_ROOT_PATH, text: root }].into_iter().chain(services).collect();
        Ok(Some(Self { files, has_authority }))
    }
}

/// A Sigstore `SigningConfig` with the addresses of Fulcio, Rekor and a timestamp authority.
fn format_signing_config([fulcio, rekor, tsa]: &[Option<String>; 3], rekor_version: Option<&str>) -> String {
    let service = |url: &Option<String>, version: u32| -> Value {
        let since = json!({"start": "2020-01-01T00:00:00Z"});
        let services = url
            .iter()
            .map(|url| json!({"url": url, "majorApiVersion": version, "validFor": since, "operator": url}));
        services.collect()
    };
    let config = json!({
        "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
        "caUrls": service(fulcio, 1),
        "rekorTlogUrls": service(rekor, if rekor_version == Some("1") { 1 } else { 2 }),
        "rekorTlogConfig": {"selector": "ANY"},
        "tsaUrls": service(tsa, 1),
        "tsaConfig": {"selector": "ANY"},
    });
    format!("{config:#}\n")
}

/// Leaves out files that the checkout has already.
pub(crate) fn drop_existing_files(top: &Path, files: Vec<GeneratedFile>) -> Vec<GeneratedFile> {
    let is_unchanged = |file: &GeneratedFile| {
        files::read_file(&top.join(file.path)).is_ok_and(|bytes| bytes == file.text.as_bytes())
    };
    files.into_iter().filter(|file| !is_unchanged(file)).collect()
}
