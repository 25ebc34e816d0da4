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
use super::command::{
    FEATURE_OPTIONS, locate_nix_program, nix_command_without_store, store_directory, without_secrets,
};
use super::flake_build::{FlakeBuild, PreparedCheckout};
use super::flake_image::collect_image;
use super::folder::NixFolder;
use super::installation::NixInstallation;
use super::needed_files::list_files_of_nix;
use super::sandbox_paths::SandboxPaths;
use super::store::{EarlierStore, NixStore, StoreKind};
use super::store_choice::StoreChoice;
use super::store_location::{LocationEffect, find_location_effect, try_mounted_store};
use super::version::NixVersion;
use super::{AllowedCaches, NO_FLAKE_HINT};
use crate::build_order::{BuildAttempt, BuildOrder};
use crate::machine_view::MachineView;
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
        format!("SeparateFlake({:?}, {:?}, {})", self.caches.urls, self.caches.keys, self.installables)
    }

    /// Refuses a Nix with which each flake can run programs, and change later builds.
    pub(crate) async fn check_version() -> Result<(), Error> {
        require_nix()?;
        let version = NixVersion::parse(&run_for_text(nix_command_without_store().arg("--version")).await?);
        if !version.uses_git_archive() {
            return Ok(());
        }
        Err(Error::invalid_request(format!(
            "{version} builds for no vote, because a flake could run programs outside its sandbox, and change later builds"
        ))
        .hint("put Nix 2.27 or later first on this account's PATH"))
    }

    /// Checks that this machine can hide its files from Nix, and that Nix starts without them.
    pub(crate) async fn check_isolation(sandbox: &Sandbox) -> Result<(), Error> {
        require_nix()?;
        require_program("bwrap", "bubblewrap")?;
        let view = MachineView {
            readable: list_files_of_nix(sandbox),
            secrets: &sandbox.secrets,
            ..MachineView::default()
        };
        let mut nix = without_secrets(view.to_command(locate_nix_program("nix")));
        let Err(error) = run_for_text(nix.args(FEATURE_OPTIONS).arg("--version")).await else {
            return Ok(());
        };

        Err(if run_for_text(without_secrets(view.to_command("cp")).arg("--version")).await.is_ok() {
            Error::invalid_request("Nix does not start in the sandbox")
                .caused_by(error)
                .hint("if Nix is installed outside of /usr and /nix, add its folder with `--mount PATH`")
        } else {
            Error::invalid_request("this machine cannot hide the key from a flake")
                .caused_by(error)
                .hint(describe_namespace_fix())
        })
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
        discard_folder(self.folder.of_evaluation().path(), messages)?;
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

        if count_missing_bytes(self.folder.path()) > 0 {
            discard_folder(self.folder.of_old_store().path(), messages)?;
        }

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
        let checkout = PreparedCheckout::prepare(installable, folder, sandbox.is_some()).await?;
        let build = ImageBuild { choice, installable, order, folder, checkout: &checkout };

        let lasting = NixStore {
            kind: choice.kind,
            sandbox_paths: &choice.sandbox_paths,
            needs_daemon: choice.needs_daemon,
            system: Some(order.system),
            ..self.own_store(sandbox).await?
        };

        if order.attempt == BuildAttempt::Second {
            // With an empty folder, this build shares no built output with the first.
            let folder = NixFolder::below(&folder.scratch_folder());
            let second = NixStore {
                folder,
                earlier_stores: choice.list_untrusted_store(self.folder.clone()),
                ..lasting
            };
            return Box::pin(build.run(&second, None)).await;
        }
        if choice.kind == StoreKind::Machine {
            return Box::pin(build.run(&lasting, None)).await;
        }
        Box::pin(self.build_in_lasting_store(&build, &lasting, messages)).await
    }

    async fn build_in_lasting_store(
        &self,
        build: &ImageBuild<'_>,
        lasting: &NixStore<'_>,
        messages: &dyn Messages,
    ) -> Result<Option<LocationEffect>, Error> {
        // The first check is for a build that was interrupted.
        let check_store = || remove_store_if_changed(lasting, build.choice.links_input_files, messages);
        check_store().await?;
        mark_as_unchecked(&self.folder)?;

        // The store of `--check` serves no vote.
        let built = if build.order.job.is_none() {
            Box::pin(build.run(lasting, None)).await
        } else {
            let folder = self.folder.of_evaluation();
            let temporary_folder = folder.temporary_folder();
            fs::create_dir_all(&temporary_folder).map_err(unwritable_path_error(&temporary_folder))?;
            let trusted = EarlierStore { folder: self.folder.clone(), is_trusted: true };
            let earlier_stores =
                [vec![trusted], build.choice.list_untrusted_store(self.folder.of_old_store())].concat();
            Box::pin(build.run(
                &NixStore { folder, temporary_folder, earlier_stores, ..lasting.clone() },
                Some(lasting),
            ))
            .await
        };

        // A forged source could also have reached an honest commit, from a cache or from the old store.
        let checked = check_store().await.and_then(|forged| match forged {
            Some(path) => Err(Error::undecided(format!(
                "the build has used `{path}`, which does not have its content hash"
            ))
            .caused_by("a cache or a step of the build has forged it")),
            None => Ok(()),
        });
        let built = built.and_then(|effect| checked.map(|()| effect));
        if built.is_err() {
            // A changed path of that store would fail each evaluation that imports from it.
            discard_folder(self.folder.of_old_store().path(), messages)?;
        }
        built
    }

    async fn own_store<'a>(&'a self, sandbox: Option<&'a Sandbox>) -> Result<NixStore<'a>, Error> {
        Ok(NixStore {
            kind: StoreKind::Own,
            folder: self.folder.clone(),
            temporary_folder: self.temporary_folder(),
            installation: self.installation.get_or_try_init(|| Box::pin(NixInstallation::detect())).await?,
            caches: &self.caches,
            earlier_stores: Vec::new(),
            system: None,
            readable: Vec::new(),
            writable: Vec::new(),
            needs_daemon: false,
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

            StoreChoice::make(&self.own_store(sandbox).await?, order.job.is_some(), messages).await
        };
        self.choice.get_or_try_init(choose).await
    }
}

fn require_nix() -> Result<(), Error> {
    require_program("nix", "nix-bin").map_err(|error| error.hint(format!("install Nix, or {NO_FLAKE_HINT}")))
}

/// One build of an image, without its stores.
struct ImageBuild<'a> {
    choice: &'a StoreChoice,
    installable: &'a Installable,
    order: &'a BuildOrder<'a>,
    folder: &'a BuildFolder,
    checkout: &'a PreparedCheckout,
}

impl ImageBuild<'_> {
    /// Evaluates the output in `store`, builds it there or in `lasting`, and puts its image into the folder of the build.
    async fn run(
        &self,
        store: &NixStore<'_>,
        lasting: Option<&NixStore<'_>>,
    ) -> Result<Option<LocationEffect>, Error> {
        let Self { choice, installable, order, folder, checkout } = *self;
        let mounted = if choice.shows_location {
            try_mounted_store(store, installable, order, folder, checkout).await?
        } else {
            None
        };
        let build =
            FlakeBuild::new(mounted.as_ref().unwrap_or(store), installable, order, folder, checkout).await;
        let collect = async |output: &str| {
            collect_image(lasting.unwrap_or(store), Path::new(output), order, folder).await
        };
        if let (None, Some(obstacle)) = (order.job, &choice.obstacle) {
            return Box::pin(build.check_in_machine_store(obstacle, collect)).await.map(|()| None);
        }

        let effect = if choice.shows_location && mounted.is_none() {
            find_location_effect(&build).await
        } else {
            None
        };
        let output = async {
            match lasting {
                Some(lasting) => build.move_to(lasting).await?.run().await,
                None => build.run().await,
            }
        };
        let output = Box::pin(output).await.map_err(|error| match (effect, order.job) {
            (None, _) => error,
            // A job is only retried with growing pauses if it is undecided.
            (Some(effect), Some(_)) => effect.to_error(ErrorKind::Undecided, "the build failed"),
            (Some(effect), None) => effect.to_error(ErrorKind::Request, "the build failed"),
        })?;
        collect(&output).await?;
        Ok(effect)
    }
}
