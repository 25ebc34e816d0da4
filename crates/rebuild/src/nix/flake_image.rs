//! Puts the image of a flake's output into the folder of the build, where it outlasts the store.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use quorate_image::nix::image::derive_image_config;
use quorate_storage::build_output::BuildOutput;
use quorate_storage::outgoing_image::export_nix2container_image;
use quorate_storage::tree::compute_nar_hash;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::attestation::BuildContent;

use super::command::store_directory;
use super::sandbox_paths::SandboxPaths;
use super::store::{NixStore, StoreKind};
use super::store_links::resolve_in_store;
use crate::build_order::{BuildOrder, checkout_shell};
use crate::free_space::count_free_bytes;
use crate::log_writer::run_logged;
use crate::machine_view::BindMount;
use crate::output::BuildFolder;
use crate::programs::run_for_text;
use crate::removal::force_remove_folder;
use crate::requirements::require_program;
use crate::sandbox::{BuildConditions, MOUNTED_STORE, StoreMount};
use crate::unwritable_path_error;

/// `output` is a store path with an image, with the image JSON of nix2container, or with a program that prints an image.
/// It can also be a link to such a file in the store.
pub(super) async fn collect_image(
    store: &NixStore<'_>,
    output: &Path,
    order: &BuildOrder<'_>,
    folder: &BuildFolder,
) -> Result<(), Error> {
    folder.mark_as_flake()?;
    let resolve = |path: &Path| resolve_in_store(path, &store_directory(), |path| store.locate(path));
    let target = resolve(output)
        .map_err(|error| {
            Error::undecided(format!("the output `{}` is no image", output.display())).caused_by(error)
        })
        .map_err(|error| {
            error.hint("the project must copy the image into the output, or link to a store path")
        })?;
    let stored = store.locate(&target);
    let format = BuildOutput::Path(stored.clone());
    let is_program = format.is_image_script();

    let is_exported = format.is_image_json()
        && !is_expected_json(&stored, order)
        && export_layers(store, &stored, folder).await?;
    let copy = if is_program || is_exported { folder.store_output_path() } else { folder.image_path() };
    let copier = NixStore { writable: Vec::from_iter(copy.parent().map(Path::to_owned)), ..store.clone() };
    run_for_text(copier.isolated_command("cp").arg("-RP").args([&stored, &copy])).await?;

    if target != output && output.parent() == Some(&store_directory()) {
        keep_link_if_expected(&store.locate(output), order, folder)?;
    }
    if is_program { run_image_program(store, &target, folder).await } else { Ok(()) }
}

/// The CI jobs hand over the target of a link, and so state its narHash. `attest --result` hashes the link itself, as Nix
/// does. Both are results of this build, so the vote gets the narHash that the other builders have stated.
fn keep_link_if_expected(link: &Path, order: &BuildOrder<'_>, folder: &BuildFolder) -> Result<(), Error> {
    let is_stated = |hash| order.job.is_some_and(|job| job.nar_hashes.contains(&hash));
    if !compute_nar_hash(link).is_ok_and(is_stated) {
        return Ok(());
    }

    let copy = folder.store_output_path();
    force_remove_folder(&copy)?;
    link.read_link().and_then(|target| symlink(target, &copy)).map_err(unwritable_path_error(&copy))
}

/// Whether an image JSON is the result of the other builders. No comparison then needs its layers.
fn is_expected_json(json: &Path, order: &BuildOrder<'_>) -> bool {
    let read_content = || {
        let config_digest = derive_image_config(&files::read_file(json).ok()?).ok()?.digest;
        Some(BuildContent { config_digest, nar_hash: compute_nar_hash(json).ok()? })
    };
    order.job.is_some_and(|job| read_content().is_some_and(|content| job.is_expected_result(content)))
}

/// Writes the image as an OCI layout. Returns `false` if its layers cannot be read, or would fill the disk.
async fn export_layers(store: &NixStore<'_>, json: &Path, folder: &BuildFolder) -> Result<bool, Error> {
    let layout = folder.scratch_folder().join("layout");
    let max_bytes = count_free_bytes(&folder.scratch_folder()).unwrap_or(u64::MAX) / 2;

    let paths: [PathBuf; 3] = [json.to_owned(), store.root(), layout.clone()];
    let export = move || export_nix2container_image(&paths[0], &paths[1], &paths[2], max_bytes);
    // The error is not shown: an image JSON can name any file of this machine as a layer.
    if !matches!(tokio::task::spawn_blocking(export).await, Ok(Ok(()))) {
        return Ok(false);
    }

    fs::rename(&layout, folder.image_path()).map_err(unwritable_path_error(&folder.out_folder()))?;
    Ok(true)
}

/// Runs the result of `streamLayeredImage`, which is code of the project. It needs the store at its usual place.
async fn run_image_program(store: &NixStore<'_>, program: &Path, folder: &BuildFolder) -> Result<(), Error> {
    if let Some(sandbox) = store.sandbox {
        sandbox.check_isolation().await?;
    }
    // The result of a flake is used for all refs of the commit, so the program must not find the ref.
    force_remove_folder(&folder.source_folder().join(".git"))?;

    let mut shell = match (store.kind, store.sandbox) {
        (StoreKind::Machine, sandbox) => {
            let mut shell = checkout_shell(sandbox, folder, BuildConditions::Usual).await?;
            shell.arg(r#""$PROGRAM" >"$RESULT""#);
            shell
        }
        (StoreKind::Own, Some(sandbox)) => {
            require_program("mount", "mount")?;
            let mount = StoreMount { store: store.to_mount(), emulators: prepare_emulators(store).await? };
            let mut shell = sandbox.shell_command(folder, BuildConditions::Usual, Some(&mount)).await?;
            // On NixOS, the mount hides the programs of the machine, so it is the last step.
            shell.arg(format!(r#"mount --rbind {MOUNTED_STORE} "$PLACE"; "$PROGRAM" >"$RESULT""#));
            shell.env("PLACE", mount.store.place);
            shell
        }
        (StoreKind::Own, None) => {
            let mut shell = checkout_shell(None, folder, BuildConditions::Usual).await?;
            shell.arg(concat!(
                r#"nix --extra-experimental-features nix-command shell --store "$STORE" "$PROGRAM" "#,
                r#"--command "$PROGRAM" >"$RESULT""#
            ));
            shell.env("STORE", store.own_store_uri());
            shell
        }
    };
    run_logged(shell.env("PROGRAM", program), &folder.log_path()).await
}

/// The mounts with which a program for another platform runs on NixOS. A path of the machine's store gets an empty mount point
/// in the store of `rebuild`. Nix replaces it if a build needs this path.
async fn prepare_emulators(store: &NixStore<'_>) -> Result<Vec<BindMount>, Error> {
    let SandboxPaths { closure, emulators } = store.sandbox_paths;
    let mut mounts: Vec<BindMount> =
        emulators.iter().cloned().map(|(files, place)| BindMount { files, place }).collect();
    if mounts.is_empty() {
        return Ok(mounts);
    }

    // The program must get its own libraries, so a path that both stores have is not replaced.
    let own_paths = store.list_paths().await?;
    for path in closure.difference(&own_paths).map(Path::new) {
        let mount_point = store.locate(path);
        // A flake may have left a link there.
        force_remove_folder(&mount_point)?;
        let created =
            if path.is_dir() { fs::create_dir_all(&mount_point) } else { fs::write(&mount_point, "") };
        created.map_err(unwritable_path_error(&mount_point))?;

        let place = Path::new(MOUNTED_STORE).join(path.file_name().unwrap_or_default());
        mounts.push(BindMount { files: path.to_owned(), place });
    }
    Ok(mounts)
}
