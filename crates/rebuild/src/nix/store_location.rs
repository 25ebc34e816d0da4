//! Keeps the location of the store out of a flake.
//!
//! If the files of a store are not at their usual place, Nix before 2.27 evaluates `./.` to their real path. A flake can then
//! fail, as `lib.fileset.gitTracked` does in nix2container, or give another image than with `nix build`.

use std::fs;
use std::path::Path;

use quorate_types::error::{Error, ErrorKind};
use quorate_types::nix::Installable;

use super::command::use_cache_folder;
use super::flake_build::{FlakeBuild, PreparedCheckout};
use super::store::{NixStore, format_store_uri};
use crate::build_order::BuildOrder;
use crate::output::BuildFolder;
use crate::programs::{run_for_messages, run_for_text};
use crate::unwritable_path_error;

/// Prints the folder that the evaluation takes for the store.
const PRINT_LOCATION: &str = r#"toString (import (builtins.toFile "location" "./."))"#;
/// Nix names this option when it refuses an import from a derivation.
const IMPORT_OPTION: &str = "allow-import-from-derivation";

/// Whether this version of Nix shows a flake where the files of the store really are.
pub(super) async fn shows_store_location(store: &NixStore<'_>) -> Result<bool, Error> {
    let mut evaluate = store.nix_command(&["eval", "--raw", "--impure", "--expr", PRINT_LOCATION]);
    Ok(Path::new(&run_for_text(&mut evaluate).await?).starts_with(store.root()))
}

/// The store with its files mounted at their usual place, if the flake can be evaluated there.
///
/// The mount hides the store of the machine. That store may contain Nix itself, git, their settings, or an emulator.
pub(super) async fn try_mounted_store<'a>(
    store: &NixStore<'a>,
    installable: &Installable,
    order: &BuildOrder<'_>,
    folder: &BuildFolder,
    checkout: &PreparedCheckout,
) -> Result<Option<NixStore<'a>>, Error> {
    if !store.sandbox_paths.closure.is_empty() {
        return Ok(None);
    }

    let files = store.to_mount().files;
    fs::create_dir_all(&files).map_err(unwritable_path_error(&files))?;
    let mounted = NixStore { is_mounted: true, ..store.clone() };
    let mut evaluate =
        FlakeBuild::new(&mounted, installable, order, folder, checkout).await.derivation_command();
    Ok(run_for_text(&mut evaluate).await.is_ok().then_some(mounted))
}

/// How the location of the store affects a flake.
#[derive(Clone, Copy)]
pub enum LocationEffect {
    /// The flake reads its own path, and gets another derivation.
    Certain,
    /// The flake imports from a derivation, so the effect cannot be tested.
    Possible,
}

/// Evaluates the flake in two empty stores. Both have the same paths, and only the first has its files at
/// these paths. `None` if the location does not change the derivation.
pub(super) async fn find_location_effect(build: &FlakeBuild<'_>) -> Option<LocationEffect> {
    let scratch = build.store().temporary_folder.join("location");
    let place = scratch.join("usual/store");
    let evaluate_in = |name: &str| {
        let root = scratch.join(name);
        let mut evaluate = build.derivation_command();
        use_cache_folder(evaluate.env("NIX_STORE_DIR", &place), &scratch.join("cache"));
        evaluate.args(["--option", "store", &format_store_uri(&root, &root.join("store"))]);
        // No cache has the paths of these stores, so an import would have to build the compilers first.
        evaluate.args(["--option", IMPORT_OPTION, "false"]);
        evaluate
    };

    let Ok(usual) = run_for_text(&mut evaluate_in("usual")).await else {
        let failure = run_for_messages(&mut evaluate_in("usual")).await.ok()?;
        return failure.messages.contains(IMPORT_OPTION).then_some(LocationEffect::Possible);
    };
    let moved = run_for_text(&mut evaluate_in("moved")).await.ok();
    (moved != Some(usual)).then_some(LocationEffect::Certain)
}

impl LocationEffect {
    /// `fault` tells what has happened.
    pub fn to_error(self, kind: ErrorKind, fault: &str) -> Error {
        let (needs, cause) = match self {
            Self::Certain => ("needs", "the flake reads its own path"),
            Self::Possible => ("may need", "the flake imports from a derivation, and may read its own path"),
        };
        Error::new(kind, format!("{fault}, and this flake {needs} Nix 2.27 or later under `rebuild`"))
            .caused_by(format!("{cause}, which earlier versions change in the store of `rebuild`"))
            .hint("upgrade Nix on this machine")
    }
}
