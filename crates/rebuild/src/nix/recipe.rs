//! How this machine builds a flake: which output, and in which store.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::nix::{Installable, Installables};
use quorate_types::oci::NixSystem;
use tokio::sync::OnceCell;

use super::changed_paths::{is_unchecked, mark_as_unchecked, remove_store_if_changed};
use super::command::{nix_command_without_store, store_directory};
use super::flake_build::FlakeBuild;
use super::flake_image::collect_image;
use super::folder::NixFolder;
use super::installation::NixInstallation;
use super::sandbox_paths::SandboxPaths;
use super::store::{NixStore, StoreKind};
use super::store_choice::StoreChoice;
use super::store_location::{LocationEffect, find_location_effect, try_mounted_store};
use super::version::NixVersion;
use super::{AllowedCaches, NO_FLAKE_HINT};
use crate::id_mapping::is_root;
use crate::machine::{BuildAttempt, BuildOrder};
use crate::output::BuildFolder;
use crate::programs::run_for_text;
use crate::removal::discard_folder;
use crate::requirements::{describe_namespace_fix, require_program};
use crate::sandbox::Sandbox;
use crate::unwritable_path_error;

/// The owner's settings for flakes, and the store of one run.
#[derive(Debug)]
pub struct FlakeRecipe {
    caches: AllowedCaches,
    /// If the list is empty, the target of the votes is the name of the package.
    installables: Installables,
    folder: NixFolder,
    installation: OnceCell<NixInstallation>,
    /// Made before the first build of a run.
    choice: OnceCell<StoreChoice>,
}

impl FlakeRecipe {
    /// `state` is the locked state folder.
    pub fn new(caches: AllowedCaches, installables: Installables, state: &Path) -> Self {
        let folder = NixFolder::below(state);
        Self { caches, installables, folder, installation: OnceCell::new(), choice: OnceCell::new() }
    }

    /// The settings that can change the result of a build. Earlier versions wrote another first word. Their results are not used,
    /// because an old Nix or a flake may have changed them.
    pub(crate) fn describe_settings(&self) -> String {
        format!("CheckedFlake({:?}, {:?}, {})", self.caches.urls, self.caches.keys, self.installables)
    }

    /// Refuses a Nix with which each flake can run programs, and change later builds.
    pub(crate) async fn check_version() -> Result<(), Error> {
        require_nix()?;
        let version =
            NixVersion::parse(&run_for_text(nix_command_without_store(None).arg("--version")).await?);
        if !version.uses_git_archive() {
            return Ok(());
        }
        Err(Error::invalid_request(format!(
            "{version} builds for no vote, because a flake could run programs outside its sandbox, and change later builds"
        ))
        .hint("put Nix 2.27 or later first on this account's PATH"))
    }

    /// Bubblewrap does not confine root, which can change the settings of the kernel. Build users only help against the steps of
    /// a build, and not against programs that an evaluation starts.
    pub(crate) fn check_account() -> Result<(), Error> {
        if !is_root() {
            return Ok(());
        }
        Err(Error::invalid_request("root builds no flake in a run that signs, because the flake could read the key").hint(
            "run `rebuild` in an account of its own. Or use two containers: `--build-only DIR` without the key, then `--sign-only DIR`",
        ))
    }

    /// Checks that this machine can hide the key from Nix.
    pub(crate) async fn check_isolation(sandbox: &Sandbox) -> Result<(), Error> {
        require_nix()?;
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

    /// The folders that Nix fills.
    pub(crate) fn list_filled_folders(&self) -> Vec<PathBuf> {
        let uses_machine_store = self.choice.get().is_some_and(|choice| choice.kind == StoreKind::Machine);
        uses_machine_store.then(store_directory).into_iter().chain([self.folder.path().to_owned()]).collect()
    }

    /// Empties the store and the caches of Nix, unless this version has filled them with only the allowed caches.
    pub(crate) fn restrict_store(&self, messages: &dyn Messages) -> Result<(), Error> {
        self.folder.restrict_to(&self.caches, messages)
    }

    fn temporary_folder(&self) -> PathBuf {
        let elsewhere = self.choice.get().and_then(|choice| choice.executable_folder.as_ref());
        elsewhere.map_or_else(|| self.folder.temporary_folder(), |folder| folder.path().join("tmp"))
    }

    /// A Nix that is stopped leaves the files of its steps behind.
    pub(crate) fn remove_temporary_files(&self, messages: &dyn Messages) -> Result<(), Error> {
        discard_folder(&self.temporary_folder(), messages)
    }

    fn reset_temporary_folder(&self, messages: &dyn Messages) -> Result<(), Error> {
        self.remove_temporary_files(messages)?;
        fs::create_dir_all(self.temporary_folder()).map_err(unwritable_path_error(self.folder.path()))
    }

    /// Deletes paths from the store of `rebuild`, and then the caches of Nix, until their disk misses no bytes.
    pub(crate) async fn free_space(
        &self,
        sandbox: Option<&Sandbox>,
        count_missing_bytes: impl Fn(&Path) -> u64,
        messages: &dyn Messages,
    ) -> Result<(), Error> {
        self.remove_temporary_files(messages)?;

        let missing = count_missing_bytes(self.folder.path());
        if missing > 0 && !files::is_absent(&self.folder.store_root()) {
            let store = self.own_store(sandbox).await?;
            let mut collect = store.nix_store_command(&["--gc", "--max-freed", &missing.to_string()]);
            // A path that an interrupted build has changed must not leave before the outputs that were built from it. On a
            // full disk, Nix may be unable to open its database. It also keeps the files that a flake has put beside that.
            if is_unchecked(&self.folder)
                || run_for_text(&mut collect).await.is_err()
                || count_missing_bytes(self.folder.path()) > 0
            {
                self.folder.remove_store(messages)?;
            }
        }

        if count_missing_bytes(self.folder.path()) > 0 {
            discard_folder(&self.folder.cache_folder(), messages)?;
        }
        Ok(())
    }

    /// Builds an output of the flake in the checkout of `folder`.
    pub(crate) async fn build(
        &self,
        installable: &Installable,
        order: &BuildOrder<'_>,
        folder: &BuildFolder,
        sandbox: Option<&Sandbox>,
        messages: &dyn Messages,
    ) -> Result<Option<LocationEffect>, Error> {
        let choice = self.choose_store(order, sandbox, messages).await?;
        self.reset_temporary_folder(messages)?;
        let first_store = NixStore {
            kind: choice.kind,
            sandbox_paths: &choice.sandbox_paths,
            ..self.own_store(sandbox).await?
        };
        let build_in = async |store: &NixStore<'_>| {
            Box::pin(build_image(store, choice, installable, order, folder)).await
        };

        if order.attempt == BuildAttempt::Second {
            // With an empty folder, this build shares no built output with the first.
            let can_copy = choice.kind == StoreKind::Own && !choice.has_content_addressed_derivations;
            let earlier_store = can_copy.then(|| self.folder.clone());
            let folder = NixFolder::below(&folder.scratch_folder());
            return build_in(&NixStore { folder, earlier_store, ..first_store }).await;
        }
        if choice.kind == StoreKind::Machine {
            return build_in(&first_store).await;
        }

        // The first check is for a build that was interrupted.
        let check_store = || remove_store_if_changed(&first_store, choice.links_input_files, messages);
        check_store().await?;
        mark_as_unchecked(&self.folder)?;
        let built = build_in(&first_store).await;
        let checked = check_store().await;
        built.and_then(|effect| checked.map(|()| effect))
    }

    async fn own_store<'a>(&'a self, sandbox: Option<&'a Sandbox>) -> Result<NixStore<'a>, Error> {
        Ok(NixStore {
            kind: StoreKind::Own,
            folder: self.folder.clone(),
            temporary_folder: self.temporary_folder(),
            installation: self.installation.get_or_try_init(|| Box::pin(NixInstallation::detect())).await?,
            caches: &self.caches,
            earlier_store: None,
            sandbox,
            sandbox_paths: SandboxPaths::none(),
            is_mounted: false,
        })
    }

    /// After `--retry`, also removes the outputs of earlier runs.
    async fn choose_store(
        &self,
        order: &BuildOrder<'_>,
        sandbox: Option<&Sandbox>,
        messages: &dyn Messages,
    ) -> Result<&StoreChoice, Error> {
        let choose = async || {
            if order.attempt == BuildAttempt::Retry {
                self.folder.remove(messages)?;
                self.restrict_store(messages)?;
            }
            self.reset_temporary_folder(messages)?;

            let store = self.own_store(sandbox).await?;
            // Users of `--check` rely on the sandbox, which does not confine root. `--build-only` promises none.
            if sandbox.is_some() && is_root() {
                messages.warn(
                    "Nix runs as root, so a flake may take over this machine. Run `rebuild` in an account of its own",
                );
            }
            StoreChoice::make(&store, order.job.is_some(), messages).await
        };
        self.choice.get_or_try_init(choose).await
    }
}

fn require_nix() -> Result<(), Error> {
    require_program("nix", "nix-bin").map_err(|error| error.hint(format!("install Nix, or {NO_FLAKE_HINT}")))
}

/// Builds an output in one store, and puts its image into the folder of the build.
async fn build_image(
    store: &NixStore<'_>,
    choice: &StoreChoice,
    installable: &Installable,
    order: &BuildOrder<'_>,
    folder: &BuildFolder,
) -> Result<Option<LocationEffect>, Error> {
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

    let effect =
        if choice.shows_location && mounted.is_none() { find_location_effect(&build).await } else { None };

    let output = build.run().await.map_err(|error| match (effect, order.job) {
        (None, _) => error,
        // A job is only retried with growing pauses if it is undecided.
        (Some(effect), Some(_)) => effect.to_error(ErrorKind::Undecided, "the build failed"),
        (Some(effect), None) => effect.to_error(ErrorKind::Request, "the build failed"),
    })?;
    collect(&output).await?;
    Ok(effect)
}
