//! The folders of containerd: its image verifier programs, and its settings for registries.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind::NotFound;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use futures_util::future::join_all;

use crate::cluster::containerd::{Containerd, Entry, describe_unreachable_host};
use crate::error::Error;
use crate::oci::Reference;
use crate::policy::{Policy, WeakSpot};
use crate::registry::{self, Registry};

/// The entries of the folder; none if the folder does not exist.
///
/// # Errors
/// When the folder cannot be read.
pub fn in_folder(folder: &Path) -> Result<Vec<Entry>, Error> {
    let cannot =
        |error| Error::undecided(format!("cannot read the folder `{}`", folder.display())).because(error);
    let entries = match fs::read_dir(folder) {
        Err(error) if error.kind() == NotFound => return Ok(Vec::new()),
        entries => entries.map_err(cannot)?,
    };
    let this = std::env::current_exe().and_then(fs::canonicalize).ok();
    let look = |entry: std::io::Result<fs::DirEntry>| {
        let entry = entry.map_err(cannot)?;
        let (name, path) = (entry.file_name().to_string_lossy().into_owned(), entry.path());
        // containerd follows links when it starts a program.
        let is_program = fs::metadata(&path)
            .is_ok_and(|metadata| metadata.is_file() && metadata.permissions().mode() & 0o111 != 0);
        // A copy of this program, or a script that starts it, is recognised by its name.
        let is_this = this.is_some() && fs::canonicalize(&path).ok() == this;
        Ok(Entry { is_ours: is_program && (is_this || name.contains("quorate")), name, is_program })
    };
    entries.map(look).collect()
}

/// A registry of the policy for which containerd has mirrors or certificates. `quorate` does not use them.
pub(crate) struct HostSettings {
    host: String,
    folder: String,
    /// Why `quorate` cannot reach the registry without these settings.
    failure: Option<String>,
}

/// Finds the registries of the policy that have settings in containerd, and tries to reach each of them.
pub(crate) async fn probe_hosts(
    containerd: &Containerd,
    policy: &Policy,
    registry: &Registry,
) -> Vec<HostSettings> {
    // Any response shows that a registry is reachable, so the image need not exist.
    let images =
        policy.image_rules().iter().map(|rule| format!("{}:latest", rule.repository().replace('*', "any")));
    let images = images.filter_map(|image| image.parse::<Reference>().ok());
    let by_host: BTreeMap<String, Reference> =
        images.map(|image| (image.repository.host().to_owned(), image)).collect();
    let probe = async |(host, image): (String, Reference)| {
        let folder =
            containerd.folders_of_host(&host).into_iter().find(|folder| Path::new(folder).is_dir())?;
        let failure = match registry.digest_now(&image).await {
            Err(error @ (registry::Error::Unreachable { .. } | registry::Error::Timeout { .. })) => {
                Some(Error::from(error).with_causes())
            }
            _ => None,
        };
        Some(HostSettings { host, folder, failure })
    };
    join_all(by_host.into_iter().map(probe)).await.into_iter().flatten().collect()
}

impl HostSettings {
    /// The problem, if only containerd can reach the registry.
    pub(crate) fn problem(&self) -> Option<WeakSpot> {
        Some(describe_unreachable_host(&self.host, &self.folder, self.failure.as_ref()?))
    }

    /// The note that `quorate` depends on a registry for which containerd may use a mirror.
    pub(crate) fn note(&self) -> Option<String> {
        let Self { host, folder, failure } = self;
        (failure.is_none() && Path::new(folder).join("hosts.toml").exists()).then(|| {
            format!("`quorate` reads votes from {host} itself, not from a mirror in `{folder}/hosts.toml`")
        })
    }
}
