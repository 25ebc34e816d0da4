//! The folder of one build. The code that was built controls its content.

use std::ffi::OsString;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_clients::credentials::pull_login::PullLogin;
use quorate_clients::registry::Registry;
use quorate_storage::build_output::BuildOutput;
use quorate_storage::tree;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::NixSystem;
use quorate_verify::attestation::BuildContent;

use crate::build_log::read_last_lines;
use crate::unwritable_path_error;

/// A larger result is refused. A sparse file needs no disk space, but hashing it could take days.
const MAX_RESULT_GIB: u64 = 64;
const LOGIN_FILE: &str = "config.json";
const FLAKE_MARKER: &str = "flake";
const COMPLETE_MARKER: &str = "complete";

/// The value of `$RESULT`. It is absolute, and begins with one `/..` for each folder of the checkout's path. So
/// `./$RESULT` and `$PWD/$RESULT` name the image too, as they do in the CI jobs.
pub(crate) fn to_result_variable(checkout: &Path, image: &Path) -> OsString {
    let mut path = OsString::from("/..".repeat(checkout.components().skip(1).count()));
    path.push(image);
    path
}

/// The text of a marker. The building half could have made it a pipe, or a link to the key.
pub(crate) fn read_marker(marker: &Path) -> Option<String> {
    marker.symlink_metadata().ok().filter(fs::Metadata::is_file)?;
    Some(String::from_utf8_lossy(&files::read_file(marker).ok()?).into_owned())
}

/// The first or second build of a job.
pub struct BuildFolder(PathBuf);

impl BuildFolder {
    /// `builds` must be a path without links.
    pub fn new(builds: &Path, job: &str, number: usize) -> Self {
        Self(builds.join(job).join(number.to_string()))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// The files that are removed after the build.
    pub(crate) fn scratch_folder(&self) -> PathBuf {
        self.0.join("scratch")
    }

    pub(crate) fn source_folder(&self) -> PathBuf {
        self.scratch_folder().join("source")
    }

    /// The folder with the build's copy of `--pull-login`.
    pub(crate) fn login(&self) -> PathBuf {
        self.scratch_folder().join("login")
    }

    pub(crate) fn write_login(&self, login: &PullLogin) -> Result<(), Error> {
        let folder = self.login();
        DirBuilder::new().mode(0o700).create(&folder).map_err(unwritable_path_error(&folder))?;
        fs::write(folder.join(LOGIN_FILE), login.config().expose()).map_err(unwritable_path_error(&folder))
    }

    /// The variables with which build tools find the login, if there is one. The build sees its folder at `seen_at`.
    pub(crate) fn login_variables(&self, seen_at: &Path) -> Vec<(&'static str, PathBuf)> {
        if files::is_absent(&self.login().join(LOGIN_FILE)) {
            return Vec::new();
        }
        vec![("DOCKER_CONFIG", seen_at.to_owned()), ("REGISTRY_AUTH_FILE", seen_at.join(LOGIN_FILE))]
    }

    pub(crate) fn out_folder(&self) -> PathBuf {
        self.0.join("out")
    }

    /// The image that the build wrote.
    pub fn image_path(&self) -> PathBuf {
        self.out_folder().join("result")
    }

    /// The output of a flake if the image was made of it: a program, an image JSON or a link. Votes contain its narHash.
    pub(crate) fn store_output_path(&self) -> PathBuf {
        self.0.join("program")
    }

    pub(crate) fn mark_as_flake(&self) -> Result<(), Error> {
        fs::write(self.0.join(FLAKE_MARKER), "").map_err(unwritable_path_error(&self.0))
    }

    /// Whether `image` is the image in a build folder, and a flake has built it. Neither the signing half nor `compare` knows the
    /// recipe.
    pub fn is_image_of_flake(image: &Path) -> bool {
        let folder = image.ancestors().nth(2).map(|path| Self(path.to_owned()));
        folder.is_some_and(|folder| folder.image_path() == image && folder.is_of_flake())
    }

    pub fn is_of_flake(&self) -> bool {
        self.0.join(FLAKE_MARKER).is_file()
    }

    pub fn log_path(&self) -> PathBuf {
        self.0.join("build.log")
    }

    /// Marks the build as complete. The next run replaces a folder without this mark.
    pub fn mark_complete(&self) -> Result<(), Error> {
        fs::write(self.0.join(COMPLETE_MARKER), "").map_err(unwritable_path_error(&self.0))
    }

    pub fn is_complete(&self) -> bool {
        self.0.join(COMPLETE_MARKER).exists()
    }

    /// Whether the build is complete, and its image has not been removed.
    pub fn has_result(&self) -> bool {
        self.is_complete() && !files::is_absent(&self.image_path())
    }

    /// Whether the folder exists, and no link leads to it. A build without a sandbox can replace it by a link.
    pub fn is_real_folder(&self) -> bool {
        self.0.canonicalize().is_ok_and(|resolved| resolved == self.0)
    }

    /// Whether the build is complete, without following a link.
    pub(crate) fn has_own_complete_marker(&self) -> bool {
        self.is_real_folder() && read_marker(&self.0.join(COMPLETE_MARKER)).is_some()
    }

    /// When the build has ended. `None` if the folder does not exist.
    pub fn read_end_time(&self) -> Option<SystemTime> {
        let paths = [self.0.join(COMPLETE_MARKER), self.0.clone()];
        paths.iter().find_map(|path| path.symlink_metadata().and_then(|found| found.modified()).ok())
    }

    /// The files that no later step reads, except for the log.
    pub fn list_leftovers(&self) -> Vec<PathBuf> {
        let failed_result = if self.is_complete() { Vec::new() } else { self.list_result_files() };
        [vec![self.scratch_folder()], failed_result].concat()
    }

    /// The image, and the output that it was made of.
    pub fn list_result_files(&self) -> Vec<PathBuf> {
        vec![self.out_folder(), self.store_output_path()]
    }

    /// The last whole lines of the log, safe to print.
    pub fn last_log_lines(&self) -> Vec<String> {
        read_last_lines(&self.log_path()).unwrap_or_default()
    }

    /// Reads the result of the build. A link is only hashed itself if that gives one of the other builders' `stated_hashes`.
    pub async fn read_result(
        &self,
        registry: &Registry,
        system: NixSystem,
        stated_hashes: &[NarHash],
    ) -> Result<BuildContent, Error> {
        let unusable = |cause: Box<dyn std::error::Error + Send + Sync>| {
            Error::undecided("the build left no usable image")
                .caused_by(cause)
                .hint("`--package` must name an image, and `--build` must write an OCI layout or an image archive to `$RESULT`")
        };

        let hashed = if files::is_absent(&self.store_output_path()) {
            self.image_path()
        } else {
            self.store_output_path()
        };
        let image = BuildOutput::Path(
            self.resolve_contained_path(&self.image_path()).map_err(|error| unusable(error.into()))?,
        );
        // The narHash of a link only covers the text of its target.
        let of_link = hashed.is_symlink().then(|| tree::compute_nar_hash(&hashed).ok()).flatten();
        let nar_hash = match of_link.filter(|hash| stated_hashes.contains(hash)) {
            Some(hash) => Ok(hash),
            None => self.resolve_contained_path(&hashed).and_then(|path| tree::compute_nar_hash(&path)),
        };
        let nar_hash = nar_hash.map_err(|error| unusable(error.into()))?;

        let digest = image
            .config_digest(registry, system)
            .await
            .and_then(|found| found.ok_or_else(|| image.unknown_format_error()));
        Ok(BuildContent { nar_hash, config_digest: digest.map_err(|error| unusable(error.into()))? })
    }

    /// Resolves a path. Fails if a link at or below it leaves this folder, if it contains a pipe or a device, or if it
    /// is too large.
    fn resolve_contained_path(&self, path: &Path) -> io::Result<PathBuf> {
        let root = self.resolve_links(path)?;

        let mut pending = vec![root.clone()];
        let mut bytes = 0_u64;
        while let Some(path) = pending.pop() {
            if path.symlink_metadata()?.is_dir() {
                for entry in fs::read_dir(&path)? {
                    pending.push(entry?.path());
                }
            } else if !self.resolve_links(&path)?.is_file() {
                return Err(io::Error::other(format!("`{}` is not a regular file", path.display())));
            }

            bytes = bytes.saturating_add(path.metadata()?.len());
            if bytes > MAX_RESULT_GIB << 30 {
                return Err(io::Error::other(format!("the result is larger than {MAX_RESULT_GIB} GiB")));
            }
        }
        Ok(root)
    }

    /// Resolves the links in one path. Fails if the result is outside of this folder.
    fn resolve_links(&self, path: &Path) -> io::Result<PathBuf> {
        let resolved = path.canonicalize()?;
        if resolved.starts_with(&self.0) {
            return Ok(resolved);
        }
        Err(io::Error::other(format!("the link `{}` leaves the folder of the build", path.display())))
    }
}
