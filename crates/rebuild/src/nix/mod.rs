//! Builds flakes. A vote rests only on store paths that `rebuild` built, that a hash names, or that an allowed cache signed.
//!
//! ```text
//! recipe             which output is built, and in which store
//! flake_build        runs `nix build`
//! handover           brings the derivations of an evaluation into the lasting store
//! flake_image        makes an image of the output
//! store_links        follows an output that is a link
//! installation       the settings of Nix
//! version            the versions that build for no vote
//! folder             the store and the caches of Nix, below the state folder
//! command            starts Nix without secrets
//! needed_files       the settings, programs and logins that Nix can read
//! store              runs Nix on one store, with only the allowed caches
//! changed_paths      finds a build that has written to its inputs
//! content_hashes     finds a path with a false content address
//! sandbox_paths      the emulators of the machine, for a build in another store
//! store_location     Nix before 2.27 shows a flake where the store is
//! store_choice       whether this machine can have a store of its own
//! machine_store      if it cannot: the origin of the paths in the store of the machine
//! ```

mod changed_paths;
mod command;
mod content_hashes;
mod flake_build;
mod flake_image;
mod folder;
mod handover;
mod installation;
mod machine_store;
mod needed_files;
mod recipe;
mod sandbox_paths;
mod store;
mod store_choice;
mod store_links;
mod store_location;
mod version;

use std::path::PathBuf;

pub use recipe::FlakeRecipe;
use serde::{Deserialize, Serialize};
pub use store_location::LocationEffect;
use url::Url;

pub const NIXOS_CACHE: &str = "https://cache.nixos.org/";
const NIXOS_CACHE_KEY: &str = "cache.nixos.org-1:6NCHdD59X431o0gWypbMrAURkbJ16ZPMQFGspcDShjY=";

const NO_FLAKE_HINT: &str = "for a project without a flake, add `--build COMMAND`";

/// The binary caches that the owner of the machine allows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AllowedCaches {
    urls: Vec<String>,
    keys: Vec<String>,
}

impl AllowedCaches {
    /// The key of cache.nixos.org need not be in `keys`.
    pub fn new(urls: &[String], mut keys: Vec<String>) -> Self {
        if urls.iter().any(|url| url.trim_end_matches('/') == NIXOS_CACHE.trim_end_matches('/')) {
            keys.push(NIXOS_CACHE_KEY.to_owned());
        }
        Self { urls: urls.iter().map(|url| remove_trusted_parameter(url)).collect(), keys }
    }

    /// Whether all caches and keys of `other` are allowed too.
    fn includes(&self, other: &Self) -> bool {
        other.urls.iter().all(|url| self.urls.contains(url))
            && other.keys.iter().all(|key| self.keys.contains(key))
    }

    /// The folders of the caches on this machine.
    fn list_folders(&self) -> impl Iterator<Item = PathBuf> {
        self.urls
            .iter()
            .filter_map(|url| Url::parse(url).ok().filter(|url| url.scheme() == "file")?.to_file_path().ok())
    }

    /// Whether the owner has named a key. It may belong to a remote builder.
    fn has_named_key(&self) -> bool {
        self.keys.iter().any(|key| key != NIXOS_CACHE_KEY)
    }
}

/// With the parameter `trusted`, Nix would take paths from a cache without a signature.
fn remove_trusted_parameter(url: &str) -> String {
    let Some((address, query)) = url.split_once('?') else { return url.to_owned() };
    let kept: Vec<&str> = query.split('&').filter(|parameter| !parameter.starts_with("trusted=")).collect();
    if kept.is_empty() { address.to_owned() } else { format!("{address}?{}", kept.join("&")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cache_cannot_be_trusted_without_its_key() {
        let urls = ["file:///a?trusted=1", "s3://b?region=eu&trusted=true&priority=1", "https://c"];
        let caches = AllowedCaches::new(&urls.map(str::to_owned), Vec::new());
        assert_eq!(caches.urls, ["file:///a", "s3://b?region=eu&priority=1", "https://c"]);
    }
}
