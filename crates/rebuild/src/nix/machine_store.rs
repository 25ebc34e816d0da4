//! Keeps paths of an unknown origin out of a build in the store of the machine.
//!
//! Nix calls each output "built here", whatever it was built from. So only the record of `rebuild` proves a build.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::error::Error;

use super::folder::OUTPUTS_FILE;
use super::store::{NixStore, PATHS_PER_CALL, StorePathInfo, is_derivation};
use crate::programs::run_for_text;

/// After a deletion, the evaluation can import from other derivations than before.
const MAX_EVALUATIONS: usize = 10;

/// A build whose inputs in the store all have a known origin.
pub(super) struct CheckedInputs<'a> {
    store: &'a NixStore<'a>,
    /// All derivations of the evaluation, also those from which it only imports.
    derivations: Vec<String>,
    /// The paths that the store had before the evaluation.
    earlier_paths: BTreeSet<String>,
    own_outputs: BTreeMap<String, String>,
}

impl<'a> CheckedInputs<'a> {
    /// Deletes the paths of an unknown origin that a build would use. `evaluate` lists the derivations of the build.
    pub(super) async fn prepare(
        store: &'a NixStore<'a>,
        evaluate: impl AsyncFn() -> Result<Vec<String>, Error>,
    ) -> Result<Self, Error> {
        for _ in 0..MAX_EVALUATIONS {
            let earlier_paths = store.list_paths().await?;
            let mut own_outputs: BTreeMap<String, String> =
                store.folder.read_record(OUTPUTS_FILE).unwrap_or_default();
            own_outputs.retain(|path, _| earlier_paths.contains(path));
            let inputs = Self { store, derivations: evaluate().await?, earlier_paths, own_outputs };

            let unproven: Vec<String> = inputs.find_unproven_paths().await?.into_keys().collect();
            if !unproven.iter().any(|path| inputs.was_in_store(path)) {
                return Ok(inputs);
            }

            // The evaluation may have built the new paths from the earlier ones.
            store.delete_paths(&unproven).await.map_err(|error| {
                unknown_origin_error().caused_by(error).hint(
                    "remove the links that `nix-store --query --roots PATH` prints, or allow the cache of the path with \
                     `--cache-key KEY`",
                )
            })?;
        }
        Err(changing_store_error())
    }

    /// For `--check`, which signs nothing, and so has no reason to delete the user's builds. `obstacle` is why it has no store
    /// of its own.
    pub(super) async fn prepare_without_deleting(
        store: &'a NixStore<'a>,
        evaluate: impl AsyncFn() -> Result<Vec<String>, Error>,
        obstacle: &str,
    ) -> Result<Self, Error> {
        let earlier_paths = store.list_paths().await?;
        let inputs =
            Self { store, derivations: evaluate().await?, earlier_paths, own_outputs: BTreeMap::new() };

        match inputs.find_unproven_paths().await?.keys().find(|path| inputs.was_in_store(path)) {
            Some(path) => Err(foreign_path_error(path, obstacle)),
            None => Ok(inputs),
        }
    }

    /// Deletes the outputs that this build has made, unless a path of another build refers to one of them.
    pub(super) async fn delete_new_outputs(&self) -> Result<(), Error> {
        let mut outputs: Vec<String> = self.find_unproven_paths().await?.into_keys().collect();
        outputs.retain(|path| !self.was_in_store(path));

        let closure = self.list_closure().await?;
        let referrers = self.store.run_for_paths(&["--query", "--referrers-closure"], &outputs).await?;
        if !referrers.iter().all(|path| closure.contains(path)) {
            return Err(changing_store_error());
        }
        self.store.delete_paths(&outputs).await
    }

    pub(super) fn was_in_store(&self, path: &str) -> bool {
        self.earlier_paths.contains(path)
    }

    /// Records the paths that the build of `output` has made, so that later builds can use them.
    pub(super) async fn record_build(mut self, output: &str) -> Result<(), Error> {
        let built = self.check_new_paths(output).await?;
        self.own_outputs.extend(built);
        self.store.folder.write_record(OUTPUTS_FILE, &self.own_outputs)
    }

    /// Checks the paths that have entered the store during the build of `output`. Returns the narHash of each built path.
    pub(super) async fn check_new_paths(&self, output: &str) -> Result<BTreeMap<String, String>, Error> {
        // Nix knows no output paths of content-addressed derivations, so it would not list these inputs.
        let outputs = self.store.run_for_paths(&["--query", "--outputs"], &self.derivations).await;
        let outputs = outputs.map_err(|error| {
            Error::undecided(
                "the origin of content-addressed derivations cannot be checked in the store of the machine",
            )
            .caused_by(error)
            .hint("remove the cause that the warning about the Nix store names")
        })?;
        if !outputs.iter().any(|path| path == output) {
            return Err(changing_store_error());
        }

        let mut built = BTreeMap::new();
        for (path, info) in self.find_unproven_paths().await? {
            if !info.is_built_here {
                return Err(unknown_origin_error()
                    .caused_by(format!("`{path}` was copied into the store during the build"))
                    .hint(
                        "if it comes from a remote builder, allow the key of this builder with \
                         `--cache-key KEY`",
                    ));
            }
            built.insert(path, info.nar_hash);
        }
        Ok(built)
    }

    /// The derivations of the build, with their inputs and outputs in the store.
    async fn list_closure(&self) -> Result<BTreeSet<String>, Error> {
        let query = ["--query", "--requisites", "--include-outputs"];
        Ok(BTreeSet::from_iter(self.store.run_for_paths(&query, &self.derivations).await?))
    }

    /// The inputs and outputs in the store that have no content hash, no allowed signature and no record.
    async fn find_unproven_paths(&self) -> Result<BTreeMap<String, StorePathInfo>, Error> {
        let closure = self.list_closure().await?;
        let contents: Vec<String> = closure.into_iter().filter(|path| !is_derivation(path)).collect();

        let mut unproven = self.store.query_paths(&contents).await?;
        unproven.retain(|path, info| self.own_outputs.get(path) != Some(&info.nar_hash));

        let claimed: Vec<String> = unproven
            .iter()
            .filter(|(_, info)| self.claims_proof(info))
            .map(|(path, _)| path.clone())
            .collect();
        for paths in claimed.chunks(PATHS_PER_CALL) {
            // With `--sigs-needed`, a build in the store is no proof.
            let mut verify = self.store.query_command(&[
                "store",
                "verify",
                "--quiet",
                "--no-contents",
                "--sigs-needed",
                "1",
            ]);
            run_for_text(verify.args(paths)).await.map_err(|error| {
                unknown_origin_error()
                    .caused_by(error)
                    .hint("check `--cache-key`, or remove the path with `nix-store --delete`")
            })?;
        }

        unproven.retain(|_, info| !self.claims_proof(info));
        Ok(unproven)
    }

    /// Whether a path states a content hash, or a signature with the name of an allowed key.
    fn claims_proof(&self, info: &StorePathInfo) -> bool {
        let names_allowed_key = |signature: &String| {
            self.store.caches.keys.iter().any(|key| key.split(':').next() == signature.split(':').next())
        };
        info.content_address.is_some() || info.signatures.iter().any(names_allowed_key)
    }
}

/// The refusal of a check that could only build a path after deleting it.
pub(super) fn foreign_path_error(path: &str, obstacle: &str) -> Error {
    Error::invalid_request(format!(
        "`--check` cannot have a Nix store of its own, and would have to delete `{path}` from the store of \
         the machine"
    ))
    .caused_by(obstacle)
    .hint(
        "run the check before `nix build`, as on a new CI runner. For a store of its own, it needs the \
         sandbox of Nix for this user, and a `--state DIR` that can hold programs",
    )
}

fn unknown_origin_error() -> Error {
    Error::undecided(
        "the build needs a store path that `rebuild` has not built, and that no allowed cache has signed",
    )
}

fn changing_store_error() -> Error {
    Error::undecided("the Nix store of the machine has changed during the build")
        .hint("stop other builds of this flake on the machine")
}
