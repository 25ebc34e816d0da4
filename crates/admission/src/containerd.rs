//! The folders of containerd: its image verifier programs, and its settings for registries.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind::NotFound;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use futures_util::future::join_all;
use quorate_clients::registry;
use quorate_clients::registry::Registry;
use quorate_cluster::containerd::{ContainerdConfig, ImageVerifierFile, describe_unreachable_host};
use quorate_types::error::Error;
use quorate_types::oci::Reference;
use quorate_verify::policy::WeakSpot;

use super::policies::ClusterPolicies;

/// The entries of the folder; none if the folder does not exist.
///
/// # Errors
/// When the folder cannot be read.
pub fn read_verifier_folder(folder: &Path) -> Result<Vec<ImageVerifierFile>, Error> {
    let read_error =
        |error| Error::undecided(format!("cannot read the folder `{}`", folder.display())).caused_by(error);
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == NotFound => return Ok(Vec::new()),
        entries => entries.map_err(read_error)?,
    };

    let own_program = std::env::current_exe().and_then(fs::canonicalize).ok();
    entries.map(|entry| Ok(inspect_verifier(&entry.map_err(read_error)?, own_program.as_deref()))).collect()
}

fn inspect_verifier(entry: &fs::DirEntry, own_program: Option<&Path>) -> ImageVerifierFile {
    let name = entry.file_name().to_string_lossy().into_owned();
    let path = entry.path();

    // containerd follows links when it starts a program.
    let is_program = fs::metadata(&path)
        .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0);
    // A copy of this program, or a script that starts it, is recognised by its name.
    let is_own_program = own_program.is_some() && fs::canonicalize(&path).ok().as_deref() == own_program;

    ImageVerifierFile {
        is_ours: is_program && (is_own_program || name.contains("quorate")),
        name,
        is_program,
    }
}

/// A registry of the policy for which containerd has mirrors or certificates. `quorate` does not use them.
pub struct ContainerdHostProbe {
    host: String,
    folder: String,
    /// Whether the cluster file has a mirror for the registry.
    has_mirror: bool,
    /// Why `quorate` cannot reach the registry without these settings.
    connection_error: Option<String>,
}

/// Finds the registries of the policies that have settings in containerd, and tries to reach each of them.
pub async fn probe_configured_hosts(
    containerd: &ContainerdConfig,
    policies: &ClusterPolicies,
    registry: &Registry,
) -> Vec<ContainerdHostProbe> {
    // Any response shows that a registry is reachable, so the image need not exist.
    let rules = policies.values().flat_map(|settings| {
        let rules = settings.policy.image_rules().iter();
        rules.filter(|rule| settings.project().is_none_or(|project| project.overlaps(rule.pattern())))
    });
    let images = rules.map(|rule| format!("{}:latest", rule.repository().replace('*', "any")));
    let images = images.filter_map(|image| image.parse::<Reference>().ok());
    let by_host: BTreeMap<String, Reference> =
        images.map(|image| (image.repository.host().to_owned(), image)).collect();

    let probes = by_host.into_iter().map(|(host, image)| probe_host(containerd, registry, host, image));
    join_all(probes).await.into_iter().flatten().collect()
}

/// Tries to reach a registry. Returns `None` if containerd has no settings for it.
async fn probe_host(
    containerd: &ContainerdConfig,
    registry: &Registry,
    host: String,
    image: Reference,
) -> Option<ContainerdHostProbe> {
    let folder =
        containerd.host_config_folders(&host).into_iter().find(|folder| Path::new(folder).is_dir())?;

    let connection_error = match registry.fetch_current_digest(&image).await {
        Err(
            error @ (registry::RegistryError::Unreachable { .. } | registry::RegistryError::Timeout { .. }),
        ) => Some(Error::from(error).to_string_with_causes()),
        _ => None,
    };
    let has_mirror = registry.find_mirror(&image.repository).is_some();
    Some(ContainerdHostProbe { host, folder, has_mirror, connection_error })
}

impl ContainerdHostProbe {
    /// The problem, if only containerd can reach the registry.
    pub fn unreachable_problem(&self) -> Option<WeakSpot> {
        Some(describe_unreachable_host(&self.host, &self.folder, self.connection_error.as_ref()?))
    }

    /// The note that `quorate` depends on a registry for which containerd may use a mirror.
    pub fn mirror_note(&self) -> Option<String> {
        let Self { host, folder, has_mirror, connection_error } = self;
        if *has_mirror || connection_error.is_some() || !Path::new(folder).join("hosts.toml").exists() {
            return None;
        }

        Some(format!("`quorate` reads votes from {host} itself, not from a mirror in `{folder}/hosts.toml`"))
    }
}
