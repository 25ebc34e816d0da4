//! Finds out where the store paths of a build come from.

use std::collections::BTreeSet;
use std::path::Path;

use quorate_types::error::Error;

use super::nix::{NIXOS_CACHE_KEY, NixSettings, nix_command, nix_store_command};
use super::programs::run_for_text;

/// Keeps the arguments of a program below the limit of the kernel.
const PATHS_PER_CALL: usize = 1_000;

/// A derivation and all its inputs. Each path comes after the paths that it refers to.
pub(super) struct DerivationClosure {
    derivations: Vec<String>,
    /// Sources, and the outputs that the store has.
    contents: Vec<String>,
}

impl DerivationClosure {
    pub(super) async fn query(derivation: &str) -> Result<Self, Error> {
        let query = ["--query", "--requisites", "--include-outputs", derivation];
        let paths = run_for_text(nix_store_command(None).args(query)).await?;

        let is_derivation =
            |path: &String| Path::new(path).extension().is_some_and(|extension| extension == "drv");
        let (derivations, contents) = paths.lines().map(str::to_owned).partition(is_derivation);
        Ok(Self { derivations, contents })
    }

    /// The outputs that this machine or its remote builders have built. Outputs with a fixed hash cannot differ, and are
    /// left out.
    pub(super) async fn locally_built_outputs(&self, nix: &NixSettings) -> Result<Vec<String>, Error> {
        let mut own = BTreeSet::new();
        for paths in self.contents.chunks(PATHS_PER_CALL) {
            let lines = run_for_text(nix_command(None).args(["path-info", "--sigs"]).args(paths)).await?;
            for (path, origin) in lines.lines().map(parse_origin) {
                if origin == StorePathOrigin::Local
                    || origin == StorePathOrigin::Other && !is_in_allowed_cache(nix, path).await
                {
                    own.insert(path.to_owned());
                }
            }
        }

        Ok(self.contents.iter().filter(|path| own.contains(*path)).cloned().collect())
    }

    /// The derivations of [`Self::locally_built_outputs`].
    ///
    /// The deriver that the store has recorded for an output is not used: it can be another derivation, or be deleted.
    pub(super) async fn locally_built_derivations(&self, nix: &NixSettings) -> Result<Vec<String>, Error> {
        let own: BTreeSet<String> = self.locally_built_outputs(nix).await?.into_iter().collect();

        let mut pending: Vec<&[String]> = self.derivations.chunks(PATHS_PER_CALL).rev().collect();
        let mut found = Vec::new();
        // Nix prints the outputs of several derivations as one list, so a group with an own output is halved.
        while let Some(group) = pending.pop() {
            let outputs =
                run_for_text(nix_store_command(None).args(["--query", "--outputs"]).args(group)).await?;
            if !outputs.lines().any(|output| own.contains(output)) {
                continue;
            }

            if let [derivation] = group {
                found.push(derivation.clone());
            } else {
                let (earlier, later) = group.split_at(group.len() / 2);
                pending.extend([later, earlier]);
            }
        }
        Ok(found)
    }
}

/// Whether the output paths of a derivation follow from its inputs. They do not if it depends on a content-addressed
/// derivation, whose output cannot be told from an output with a fixed hash.
pub(super) async fn has_input_addressed_outputs(derivation: &str) -> bool {
    run_for_text(nix_store_command(None).args(["--query", "--outputs", derivation])).await.is_ok()
}

/// Checks that each store path of a build was built here, is named by its content, or is signed by an allowed cache.
/// The store may have paths of the project's cache from other builds.
pub(super) async fn check_closure_origin(nix: &NixSettings, derivation: &str) -> Result<(), Error> {
    let keys = ["--option", "trusted-public-keys", &nix.cache_keys.join(" ")];
    for paths in DerivationClosure::query(derivation).await?.contents.chunks(PATHS_PER_CALL) {
        let verified =
            run_for_text(nix_command(None).args(["store", "verify", "--no-contents"]).args(keys).args(paths))
                .await;
        verified.map_err(|error| {
            Error::undecided("a part of the build was not built here, and no allowed cache has signed it")
                .caused_by(error)
                .hint("remove the path with `nix-store --delete`, or allow its cache with `--cache-key KEY`")
        })?;
    }
    Ok(())
}

/// How a path came into the store.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum StorePathOrigin {
    /// A source, or an output with a fixed hash.
    ContentAddressed,
    Local,
    NixosCache,
    /// Another cache, or a remote builder.
    Other,
}

/// Parses a line of `nix path-info --sigs`: the path, then `ultimate` if it was built here, its content address and its
/// signatures.
fn parse_origin(line: &str) -> (&str, StorePathOrigin) {
    let mut words = line.split_whitespace();
    let path = words.next().unwrap_or_default();
    let names: Vec<&str> = words.filter_map(|word| word.split(':').next()).collect();

    let origin = if names.contains(&"ca") {
        StorePathOrigin::ContentAddressed
    } else if names.contains(&"ultimate") {
        StorePathOrigin::Local
    } else if NIXOS_CACHE_KEY.split_once(':').is_some_and(|(name, _)| names.contains(&name)) {
        StorePathOrigin::NixosCache
    } else {
        StorePathOrigin::Other
    };
    (path, origin)
}

/// Whether an allowed cache has a path. If no cache answers, the path counts as built here, and is built again.
async fn is_in_allowed_cache(nix: &NixSettings, path: &str) -> bool {
    for cache in &nix.caches {
        let query = ["path-info", "--option", "substituters", "", "--store", cache, path];
        if run_for_text(nix_command(None).args(query)).await.is_ok() {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_signature_does_not_hide_a_local_build() {
        for (words, origin) in [
            ("ultimate", StorePathOrigin::Local),
            ("ultimate home-1:c2ln cache.nixos.org-1:c2ln", StorePathOrigin::Local),
            ("ultimate ca:fixed:r:sha256:1b8m", StorePathOrigin::ContentAddressed),
            ("cache.nixos.org-1:c2ln", StorePathOrigin::NixosCache),
            ("cachix-1:c2ln", StorePathOrigin::Other),
            ("", StorePathOrigin::Other),
        ] {
            assert_eq!(parse_origin(&format!("/nix/store/x-app  \t{words}")), ("/nix/store/x-app", origin));
        }
    }
}
