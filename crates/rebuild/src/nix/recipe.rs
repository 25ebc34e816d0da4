//! How this machine builds a flake: which output, and in which store.

use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::nix::{Installable, Installables};
use quorate_types::oci::NixSystem;
use tokio::sync::OnceCell;

use super::changed_paths::{is_unchecked, mark_as_unchecked, remove_store_if_changed};
use super::command::{nix_command_without_store, store_directory};
use super::export_attributes::{add_upgrade_hint, may_change_derivation};
use super::flake_build::FlakeBuild;
use super::flake_image::collect_image;
use super::folder::NixFolder;
use super::sandbox_paths::SandboxPaths;
use super::store::{NixStore, StoreKind};
use super::store_choice::StoreChoice;
use super::store_location::{find_location_effect, try_mounted_store};
use super::{AllowedCaches, NO_FLAKE_HINT};
use crate::caveat::BuildCaveat;
use crate::machine::{BuildAttempt, BuildOrder};
use crate::output::{BuildFolder, force_remove_folder};
use crate::programs::run_for_text;
use crate::requirements::{describe_namespace_fix, require_program};
use crate::sandbox::Sandbox;

/// The owner's settings for flakes, and the store of one run.
#[derive(Debug)]
pub struct FlakeRecipe {
    caches: AllowedCaches,
    /// If the list is empty, the target of the votes is the name of the package.
    installables: Installables,
    folder: NixFolder,
    /// Made before the first build of a run.
    choice: OnceCell<StoreChoice>,
}

impl FlakeRecipe {
    /// `state` is the locked state folder.
    pub fn new(caches: AllowedCaches, installables: Installables, state: &Path) -> Self {
        Self { caches, installables, folder: NixFolder::in_state(state), choice: OnceCell::new() }
    }

    /// The settings that can change the result of a build.
    pub(crate) fn describe_settings(&self) -> String {
        format!("Flake({:?}, {:?}, {})", self.caches.urls, self.caches.keys, self.installables)
    }

    /// Checks that this machine can hide the key from Nix.
    pub(crate) async fn check_isolation(sandbox: &Sandbox) -> Result<(), Error> {
        require_program("nix", "nix-bin").map_err(|error| error.hint(NO_FLAKE_HINT))?;
        require_program("bwrap", "bubblewrap")?;
        run_for_text(nix_command_without_store(Some(sandbox)).arg("--version")).await.map(drop).map_err(
            |error| {
                Error::invalid_request("this machine cannot hide the key from a flake")
                    .caused_by(error)
                    .hint(describe_namespace_fix())
            },
        )
    }

    /// The output of the flake for one image, as it was written.
    pub(crate) fn select_installable(
        &self,
        system: NixSystem,
        target: Option<&str>,
    ) -> Result<Installable, Error> {
        if !self.installables.is_empty() {
            return self.installables.find_entry(system).cloned().ok_or_else(|| {
                Error::invalid_request(format!("`--package` names no output for {}", system.platform()))
                    .hint(format!("add `--package {}=INSTALLABLE`", system.tag_suffix()))
            });
        }

        let hint = "add `--package NAME` for a flake, or `--build COMMAND`";
        let target = target.ok_or_else(|| {
            Error::invalid_request("the votes name no target, so the package to build is not known")
                .hint(hint)
        })?;
        target.parse().map_err(|error| {
            Error::invalid_request("the target is not a package").caused_by(error).hint(hint)
        })
    }

    /// The folder that the builds fill.
    pub(crate) fn store_location(&self) -> PathBuf {
        match self.choice.get() {
            Some(StoreChoice { kind: StoreKind::Machine, .. }) => store_directory(),
            _ => self.folder.path().to_owned(),
        }
    }

    /// Deletes paths from the store of `rebuild`, and then the caches of Nix, until their disk misses no bytes.
    pub(crate) async fn free_space(&self, count_missing_bytes: impl Fn(&Path) -> u64) -> Result<(), Error> {
        let missing = count_missing_bytes(self.folder.path());
        if missing == 0 || files::is_absent(&self.folder.store_root()) {
            return Ok(());
        }

        let mut collect =
            self.own_store(None).nix_store_command(&["--gc", "--max-freed", &missing.to_string()]);
        // A path that an interrupted build has changed must not leave before the outputs that were built from it. On a full
        // disk, Nix may be unable to open its database.
        if is_unchecked(&self.folder) || run_for_text(&mut collect).await.is_err() {
            self.folder.remove_store()?;
        }
        if count_missing_bytes(self.folder.path()) > 0 {
            force_remove_folder(&self.folder.cache_folder())
        } else {
            Ok(())
        }
    }

    /// Builds an output of the flake in the checkout of `folder`.
    pub(crate) async fn build(
        &self,
        installable: &Installable,
        order: &BuildOrder<'_>,
        folder: &BuildFolder,
        sandbox: Option<&Sandbox>,
        progress: &dyn Fn(&str),
    ) -> Result<Option<BuildCaveat>, Error> {
        let choice = self.choose_store(order, sandbox, progress).await?;
        let first_store =
            NixStore { kind: choice.kind, sandbox_paths: &choice.sandbox_paths, ..self.own_store(sandbox) };
        let build_in = async |store: &NixStore<'_>| {
            Box::pin(build_image(store, choice, installable, order, folder)).await
        };

        if order.attempt == BuildAttempt::Second {
            // With an empty folder, this build shares no built output with the first.
            let can_copy = choice.kind == StoreKind::Own && !choice.has_content_addressed_derivations;
            let earlier_store = can_copy.then(|| first_store.own_store_uri());
            let folder = NixFolder::below(&folder.scratch_folder());
            return build_in(&NixStore { folder, earlier_store, ..first_store }).await;
        }
        if choice.kind == StoreKind::Machine {
            return build_in(&first_store).await;
        }

        // The first check is for a build that was interrupted.
        let check_store = || remove_store_if_changed(&first_store, choice.links_input_files, progress);
        check_store().await?;
        mark_as_unchecked(&self.folder)?;
        let built = build_in(&first_store).await;
        let checked = check_store().await;
        built.and_then(|caveat| checked.map(|()| caveat))
    }

    fn own_store<'a>(&'a self, sandbox: Option<&'a Sandbox>) -> NixStore<'a> {
        NixStore {
            kind: StoreKind::Own,
            folder: self.folder.clone(),
            caches: &self.caches,
            earlier_store: None,
            sandbox,
            sandbox_paths: SandboxPaths::none(),
            is_mounted: false,
        }
    }

    /// Before the first build of a run, also removes the outputs that the run may not use.
    async fn choose_store(
        &self,
        order: &BuildOrder<'_>,
        sandbox: Option<&Sandbox>,
        progress: &dyn Fn(&str),
    ) -> Result<&StoreChoice, Error> {
        let choose = async || {
            if order.attempt == BuildAttempt::Retry {
                self.folder.remove()?;
            }
            self.folder.restrict_to(&self.caches)?;
            StoreChoice::make(&self.own_store(sandbox), order.job.is_some(), progress).await
        };
        self.choice.get_or_try_init(choose).await
    }
}

/// Builds an output in one store, and puts its image into the folder of the build.
async fn build_image(
    store: &NixStore<'_>,
    choice: &StoreChoice,
    installable: &Installable,
    order: &BuildOrder<'_>,
    folder: &BuildFolder,
) -> Result<Option<BuildCaveat>, Error> {
    let mounted = if choice.shows_location {
        try_mounted_store(store, installable, order, folder).await?
    } else {
        None
    };
    let build = FlakeBuild::new(mounted.as_ref().unwrap_or(store), installable, order, folder).await?;
    let collect = async |output: &str| collect_image(store, Path::new(output), order, folder).await;
    if let (None, Some(obstacle)) = (order.job, &choice.obstacle) {
        return Box::pin(build.check_in_machine_store(obstacle, collect)).await.map(|()| None);
    }

    let effect = if choice.shows_location && mounted.is_none() {
        find_location_effect(&build, &folder.scratch_folder().join("location")).await
    } else {
        None
    };

    let built = build.run().await;
    // Both builds of `--check` have the same Nix.
    let has_changed_source =
        if order.job.is_some() { Box::pin(may_change_derivation(&build, folder)).await } else { Ok(false) };
    let output = built.map_err(|error| match (effect, order.job) {
        (None, _) if matches!(has_changed_source, Ok(true)) => add_upgrade_hint(error),
        (None, _) => error,
        // A job is only retried with growing pauses if it is undecided.
        (Some(effect), Some(_)) => effect.to_error(ErrorKind::Undecided, "the build failed"),
        (Some(effect), None) => effect.to_error(ErrorKind::Request, "the build failed"),
    })?;
    collect(&output).await?;
    Ok(effect
        .map(BuildCaveat::StoreLocation)
        .or(has_changed_source?.then_some(BuildCaveat::ExportAttributes)))
}
