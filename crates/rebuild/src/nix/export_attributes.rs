//! Finds out whether `export-subst` or `export-ignore` changes a flake on this machine.
//!
//! Nix before 2.20 reads a commit with `git archive`, which applies these attributes. Later versions ignore them. The build
//! keeps the attributes, because the other builders may have an old Nix too.

use std::fs;
use std::path::Path;

use quorate_types::error::Error;

use super::command::use_cache_folder;
use super::flake_build::FlakeBuild;
use crate::git::isolated_git_command_in;
use crate::output::BuildFolder;
use crate::programs::run_for_text;
use crate::unwritable_path_error;

const CAUSE: &str =
    "Nix before 2.20 applies `export-subst` and `export-ignore` of `.gitattributes` to the source";

/// Whether the derivation of a build may be another one without the attributes. This turns them off in the checkout, so it
/// must run after the build.
pub(super) async fn may_change_derivation(
    build: &FlakeBuild<'_>,
    folder: &BuildFolder,
) -> Result<bool, Error> {
    let checkout = folder.source_folder();
    if build.store().installation.find_old_version().is_none() || !has_export_attributes(&checkout).await? {
        return Ok(false);
    }

    let evaluate = || {
        let mut nix = build.derivation_command();
        // If the attributes change nothing, the store already has each output from which the flake imports.
        nix.args(["--option", "max-jobs", "0", "--option", "builders", ""]);
        nix
    };
    let Ok(with_attributes) = run_for_text(&mut evaluate()).await else { return Ok(true) };

    let info = checkout.join(".git/info");
    fs::create_dir_all(&info)
        .and_then(|()| fs::write(info.join("attributes"), "* -export-subst -export-ignore\n"))
        .map_err(unwritable_path_error(&info))?;
    // The usual cache has the source that Nix has already read for this commit.
    let mut nix = evaluate();
    use_cache_folder(&mut nix, &build.store().temporary_folder.join("cache-without-attributes"));
    let without_attributes = run_for_text(&mut nix).await;
    Ok(without_attributes.ok() != Some(with_attributes))
}

async fn has_export_attributes(checkout: &Path) -> Result<bool, Error> {
    // Unlike `git grep`, this command also succeeds if it finds nothing. The checkout has only one commit.
    let search =
        ["log", "--format=%H", "--text", "-Gexport-(subst|ignore)", "--", ":(glob)**/.gitattributes"];
    Ok(!run_for_text(isolated_git_command_in(checkout).args(search)).await?.is_empty())
}

/// The error for an image that differs from the published image.
pub(crate) fn export_attributes_error() -> Error {
    Error::undecided("the image differs, and this flake may need Nix 2.20 or later")
        .caused_by(CAUSE)
        .hint("upgrade Nix on this machine")
}

/// Extends the hint of a failed build.
pub(super) fn add_upgrade_hint(error: Error) -> Error {
    error.add_hint(format!("if a file of the commit is missing or changed, upgrade Nix, because {CAUSE}"))
}
