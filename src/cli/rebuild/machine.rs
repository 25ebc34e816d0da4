//! The options of `rebuild` that describe how this machine builds.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::credentials::Credentials;
use quorate_clients::credentials::pull_login::PullLogin;
use quorate_rebuild::id_mapping::IdMapping;
use quorate_rebuild::machine::{BuildMachine, BuildRecipe};
use quorate_rebuild::nix::{AllowedCaches, FlakeRecipe, NIXOS_CACHE};
use quorate_rebuild::sandbox::Sandbox;
use quorate_types::error::Error;
use quorate_types::git_address::GitHost;
use quorate_types::nix::Installables;

use super::logins::{LoginCheck, readable_secret_error};
use super::secrets::{SecretLocations, find_signing_secret};
use crate::cli::value_parsers::{
    PATH_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_duration, parse_path,
};

/// Folders with the open files of this process.
const FILE_DESCRIPTOR_FOLDERS: [&str; 2] = ["/dev/fd", "/proc/self/fd"];

#[derive(Args, Clone)]
#[command(next_help_heading = "Build")]
pub(super) struct BuildMachineArgs {
    /// Command that writes the image to `$RESULT`
    ///
    /// For a project without a flake. The command runs in the checkout, and also gets `SYSTEM` and `SOURCE_DATE_EPOCH`.
    #[arg(long, value_name = "COMMAND", env = "QUORATE_REBUILD_BUILD")]
    build: Option<String>,
    /// Package of the flake [default: the target]
    ///
    /// It can be an installable such as `./deploy#packages.SYSTEM.image`.
    /// `SYSTEM` is replaced by the Nix system of the image. `arm64=.#image-arm64` applies to one platform, and may be
    /// repeated for others. With `.?submodules=1#NAME`, the checkout gets its submodules.
    #[arg(long, value_name = "NAME", conflicts_with = "build", env = "QUORATE_REBUILD_PACKAGE")]
    package: Vec<Installables>,
    /// Let the command use the network
    ///
    /// This includes the services on this machine.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NETWORK")]
    network: bool,
    /// Let the build read this path, such as a toolchain. May be repeated
    #[arg(long, value_name = "PATH", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_MOUNT")]
    mount: Vec<SeparatedList<PathBuf>>,
    /// Pass this environment variable to the command. May be repeated
    #[arg(long, value_name = "NAME", env = "QUORATE_PASS_ENV")]
    pass_env: Vec<SeparatedList<String>>,
    /// Read-only registry login for the command's base images, as a `config.json` of docker
    ///
    /// The command finds it through `DOCKER_CONFIG` and `REGISTRY_AUTH_FILE`. A login that can push is refused.
    #[arg(long, value_name = "FILE", conflicts_with = "package", env = "QUORATE_REBUILD_PULL_LOGIN")]
    pull_login: Option<PathBuf>,
    /// Also fetch submodules and LFS files from this host. May be repeated [default: only the host of the source]
    #[arg(long, value_name = "HOST", env = "QUORATE_REBUILD_GIT_HOST")]
    git_host: Vec<SeparatedList<GitHost>>,
    /// Binary cache that Nix may use, or `none`. Leave out the project's cache. May be repeated
    #[arg(long, value_name = "URL", default_value = NIXOS_CACHE, env = "QUORATE_REBUILD_CACHE")]
    cache: Vec<SeparatedList<String>>,
    /// Public key of another cache than cache.nixos.org, or of a remote builder. May be repeated
    #[arg(long, value_name = "KEY", env = "QUORATE_REBUILD_CACHE_KEY")]
    cache_key: Vec<SeparatedList<String>>,
    /// Stop a build after this time
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "6h", env = "QUORATE_BUILD_TIMEOUT")]
    build_timeout: Duration,
    /// Start no build with less free disk space, and stop a build at a tenth of it
    ///
    /// To free this space, `rebuild` removes failed builds and logs, then old results of `--build-only`, then paths of its
    /// Nix store, and then the images of differences.
    #[arg(long, value_name = "GB", default_value_t = 10, env = "QUORATE_MIN_FREE")]
    min_free: u64,
}

impl BuildMachineArgs {
    pub(super) fn has_fixed_recipe(&self) -> bool {
        self.build.is_some() || !self.package.is_empty()
    }

    /// The name of the package, if all platforms have the same one.
    pub(super) fn find_package_name(&self) -> Option<&str> {
        let mut names =
            self.package.iter().flat_map(Installables::entries).map(|(_, package)| package.name());
        names.next().filter(|first| names.all(|name| name == *first))
    }

    /// These options with a command, if they name no build.
    pub(super) fn or_command(&self, command: &str) -> Self {
        let build = if self.has_fixed_recipe() { self.build.clone() } else { Some(command.to_owned()) };
        Self { build, ..self.clone() }
    }

    /// The binary caches of a flake's build.
    pub(super) fn binary_caches(&self) -> Option<Vec<String>> {
        if self.build.is_some() {
            return None;
        }
        Some(flatten_lists(&self.cache).into_iter().filter(|cache| cache != "none").collect())
    }

    /// A machine that keeps its builds away from the secrets.
    pub(super) async fn to_sandboxed_machine(
        &self,
        secrets: SecretLocations,
        state: &Path,
        logins: &LoginCheck<'_>,
    ) -> Result<BuildMachine, Error> {
        if let Some(name) = flatten_lists(&self.pass_env).iter().find(|name| secrets.is_secret_variable(name))
        {
            return Err(Error::invalid_request(format!(
                "`--pass-env {name}` would give the build a key, a login or an identity"
            ))
            .hint("leave the variable out"));
        }

        let is_descriptor =
            |path: &&PathBuf| FILE_DESCRIPTOR_FOLDERS.iter().any(|folder| path.starts_with(folder));
        if let Some(path) = secrets.files.iter().find(is_descriptor) {
            return Err(Error::invalid_request(format!(
                "cannot use the open file `{}`: it must be read again for each vote",
                path.display()
            ))
            .hint("name the file itself, or use `env:NAME`"));
        }

        let to_absolute = |path: &PathBuf| {
            let found = path.metadata().and_then(|_| std::path::absolute(path));
            found.map_err(|error| {
                Error::invalid_request(format!("cannot mount `{}`", path.display())).caused_by(error)
            })
        };

        let ids = if self.build.is_some() { Some(IdMapping::detect().await) } else { None };
        let sandbox = Sandbox {
            network: self.network,
            mounts: flatten_lists(&self.mount).iter().map(to_absolute).collect::<Result<_, _>>()?,
            variables: flatten_lists(&self.pass_env),
            secrets: [secrets.files, Credentials::from_environment().config_files()].concat(),
            ids,
        };
        self.to_machine(Some(sandbox), state, logins).await
    }

    /// A machine without a sandbox. It must have no identity, key or login that `quorate` can find.
    pub(super) async fn to_machine_without_secrets(
        &self,
        state: &Path,
        logins: &LoginCheck<'_>,
    ) -> Result<BuildMachine, Error> {
        if let Some(secret) = find_signing_secret() {
            return Err(readable_secret_error(&secret));
        }
        self.to_machine(None, state, logins).await
    }

    async fn to_machine(
        &self,
        sandbox: Option<Sandbox>,
        state: &Path,
        logins: &LoginCheck<'_>,
    ) -> Result<BuildMachine, Error> {
        let recipe = self.to_recipe(state)?;
        let pull_login = match &self.pull_login {
            Some(path) => Some(PullLogin::read(path).await?),
            None => None,
        };
        let machine = BuildMachine {
            recipe,
            sandbox,
            git_hosts: flatten_lists(&self.git_host),
            pull_login,
            timeout: self.build_timeout,
            min_free_gb: self.min_free,
        };

        Box::pin(logins.check(&machine)).await?;
        Ok(machine)
    }

    fn to_recipe(&self, state: &Path) -> Result<BuildRecipe, Error> {
        if let Some(command) = &self.build {
            return Ok(BuildRecipe::Command(command.clone()));
        }

        let caches =
            AllowedCaches::new(&self.binary_caches().unwrap_or_default(), flatten_lists(&self.cache_key));
        let installables = Installables::merge(&self.package)
            .map_err(|error| Error::invalid_request("`--package` is repeated").caused_by(error))?;
        Ok(BuildRecipe::Flake(FlakeRecipe::new(caches, installables, state)))
    }
}
