//! Brings the derivations of an evaluation into the lasting store (invariant 29).
//!
//! A flake may have run a program during its evaluation, so each answer of that store is hostile. The paths go through the
//! files of a binary cache, because a direct copy would keep a forged time of registration. The Nix that reads these files
//! only admits paths with a content hash or an allowed signature.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_types::error::Error;

use super::command::store_directory;
use super::store::{NixStore, PATHS_PER_CALL, StorePathInfo, encode_parameter, is_derivation};
use crate::log_writer::run_logged;

const HASH_LENGTH: usize = 32;
const MAX_NAME_LENGTH: usize = 211;

/// The paths that the lasting store lacks.
struct MissingPaths(BTreeMap<String, StorePathInfo>);

/// Copies the sources and derivations, and returns all paths of the lasting store.
///
/// The outputs from which the evaluation has imported are built again. Otherwise each release would repeat them, and a derivation
/// that refers to one could not be copied.
pub(super) async fn hand_over(
    evaluation: &NixStore<'_>,
    lasting: &NixStore<'_>,
    log: &Path,
) -> Result<BTreeSet<String>, Error> {
    let mut present = lasting.list_paths().await?;
    let mut missing = MissingPaths::read(evaluation, |path| !present.contains(path)).await?;

    loop {
        let copied = missing.take_provable();
        copy_through_files(evaluation, lasting, &copied, log).await?;
        present.extend(copied);

        let imports = missing.take_built_by(&present);
        if imports.is_empty() {
            return Ok(present);
        }
        for derivations in imports.chunks(PATHS_PER_CALL) {
            let outputs = derivations.iter().map(|derivation| format!("{derivation}^*"));
            run_logged(lasting.query_command(&["build", "--no-link"]).args(outputs), log).await?;
        }
        present = lasting.list_paths().await?;
    }
}

/// Copies the inputs of a derivation that the store of version 0.16.0 has with a content hash or a signature.
pub(super) async fn take_from_old_store(
    old: &NixStore<'_>,
    lasting: &NixStore<'_>,
    derivation: &str,
    log: &Path,
) -> Result<(), Error> {
    let mut steps = lasting.run_for_paths(&["--query", "--requisites"], &[derivation.to_owned()]).await?;
    steps.retain(|path| is_derivation(path));
    let outputs = BTreeSet::from_iter(lasting.run_for_paths(&["--query", "--outputs"], &steps).await?);

    let wanted = &outputs - &lasting.list_paths().await?;
    let copied = MissingPaths::read(old, |path| wanted.contains(path)).await?.take_provable();
    copy_through_files(old, lasting, &copied, log).await
}

async fn copy_through_files(
    from: &NixStore<'_>,
    to: &NixStore<'_>,
    paths: &[String],
    log: &Path,
) -> Result<(), Error> {
    let folder = from.folder.handover_folder();
    let cache = format!("file://{}?compression=none", encode_parameter(&folder));
    let writer = NixStore { writable: vec![folder.clone()], ..from.clone() };
    let reader = NixStore { readable: vec![folder], ..to.clone() };

    for paths in paths.chunks(PATHS_PER_CALL) {
        run_logged(writer.query_command(&["copy", "--quiet", "--to", &cache]).args(paths), log).await?;
        run_logged(reader.query_command(&["copy", "--quiet", "--from", &cache]).args(paths), log).await?;
    }
    Ok(())
}

impl MissingPaths {
    async fn read(store: &NixStore<'_>, is_wanted: impl Fn(&str) -> bool) -> Result<Self, Error> {
        let mut paths = store.list_paths().await?;
        paths.retain(|path| is_store_path(path) && is_wanted(path));
        store.query_paths(&Vec::from_iter(paths)).await.map(Self)
    }

    /// Removes the paths that have a content hash or a signature, and refer to no missing path without one.
    fn take_provable(&mut self) -> Vec<String> {
        let mut referrers: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
        for (path, info) in &self.0 {
            for reference in &info.references {
                referrers.entry(reference).or_default().push(path);
            }
        }

        let unproven =
            self.0.iter().filter(|(_, info)| info.content_address.is_none() && info.signatures.is_empty());
        let mut pending: Vec<&str> = unproven.map(|(path, _)| path.as_str()).collect();
        let mut held_back = BTreeSet::new();
        while let Some(path) = pending.pop() {
            if held_back.insert(path.to_owned()) {
                pending.extend(referrers.get(path).into_iter().flatten());
            }
        }
        self.0.extract_if(.., |path, _| !held_back.contains(path)).map(|(path, _)| path).collect()
    }

    /// Removes the outputs of the derivations among `present`, and returns these derivations.
    fn take_built_by(&mut self, present: &BTreeSet<String>) -> Vec<String> {
        let can_be_built = |_: &String, info: &mut StorePathInfo| {
            info.content_address.is_none()
                && info
                    .deriver
                    .as_ref()
                    .is_some_and(|deriver| is_derivation(deriver) && present.contains(deriver))
        };
        let derivations: BTreeSet<String> =
            self.0.extract_if(.., can_be_built).filter_map(|(_, info)| info.deriver).collect();
        derivations.into_iter().collect()
    }
}

/// Nix would take any other text for a flake, and evaluate it.
fn is_store_path(text: &str) -> bool {
    let file =
        text.strip_prefix(&*store_directory().to_string_lossy()).and_then(|rest| rest.strip_prefix('/'));
    file.and_then(|file| file.split_once('-')).is_some_and(|(hash, name)| {
        let is_digit = |c: char| c.is_ascii_digit() || c.is_ascii_lowercase() && !"eout".contains(c);
        let has_only_dots = name.split('-').next().is_some_and(|start| [".", ".."].contains(&start));
        hash.len() == HASH_LENGTH
            && hash.chars().all(is_digit)
            && (1..=MAX_NAME_LENGTH).contains(&name.len())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "+-._?=".contains(c))
            && !has_only_dots
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_text_of_a_store_path_reaches_the_lasting_store() {
        let start = format!("{}/{}-", store_directory().display(), "0a".repeat(16));
        for (name, is_valid) in [
            ("app-1.0+b.drv", true),
            (".bashrc", true),
            ("source#app", false),
            ("a/b", false),
            ("", false),
            ("..-a", false),
        ] {
            assert_eq!(is_store_path(&format!("{start}{name}")), is_valid, "{name}");
        }
        assert!(
            !is_store_path("--no-check-sigs") && !is_store_path(&format!("{}a", start.replace('a', "e")))
        );
    }

    #[test]
    fn a_path_that_refers_to_an_import_follows_its_build() {
        let mut missing = MissingPaths(
            serde_json::from_value(json!({
                "source": {"narHash": "", "ca": "a"},
                "tool": {"narHash": "", "signatures": ["a"], "references": ["tool"]},
                "import.drv": {"narHash": "", "ca": "a", "references": ["source"]},
                "import": {"narHash": "", "ultimate": true, "deriver": "import.drv"},
                "text": {"narHash": "", "ca": "a", "references": ["import"]},
                "app.drv": {"narHash": "", "ca": "a", "references": ["text"]},
                "planted": {"narHash": "", "ultimate": true, "deriver": "github:a/b"},
            }))
            .unwrap(),
        );

        let present = BTreeSet::from_iter(missing.take_provable());
        assert_eq!(Vec::from_iter(&present), ["import.drv", "source", "tool"]);
        assert_eq!(missing.take_built_by(&present), ["import.drv"]);
        assert_eq!(missing.take_provable(), ["app.drv", "text"]);
        assert_eq!(missing.take_built_by(&present), [""; 0]);
    }
}
