//! A bare repository that has no settings, hooks or attributes of the checkout, the user or the machine (invariant 9).

use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use quorate_verify::attestation::CommitHash;
use tempfile::TempDir;
use tokio::process::Command;

use crate::files;
use crate::git::{self, GitFailure, GitFailureKind};

/// Git sets most of these for a hook, and they lead back to the checkout.
const CHECKOUT_VARIABLES: [&str; 9] = [
    "GIT_ALTERNATE_OBJECT_DIRECTORIES",
    "GIT_ATTR_SOURCE",
    "GIT_COMMON_DIR",
    "GIT_CONFIG_COUNT",
    "GIT_CONFIG_PARAMETERS",
    "GIT_INDEX_FILE",
    "GIT_OBJECT_DIRECTORY",
    "GIT_SHALLOW_FILE",
    "GIT_WORK_TREE",
];

const SETTINGS: [&str; 4] = [
    "core.attributesFile=/dev/null",
    // A fetch would offer the refs of the checkout, whose history may be cut off.
    "core.alternateRefsPrefixes=refs/none/",
    "gc.auto=0",
    "maintenance.auto=false",
];

/// Dropping it deletes the repository.
pub(super) struct TemporaryRepository {
    /// The current folder of git, so that a relative path in a setting leads to no checked-out file.
    pub(super) folder: PathBuf,
    _owner: TempDir,
}

impl TemporaryRepository {
    /// Only creates the folder. That is enough to list the refs of a remote.
    pub(super) fn new() -> Result<Self, GitFailure> {
        let create = || {
            let owner = tempfile::Builder::new().permissions(fs::Permissions::from_mode(0o700)).tempdir()?;
            std::io::Result::Ok(Self { folder: owner.path().canonicalize()?, _owner: owner })
        };
        create().map_err(|error| to_write_failure(&error))
    }

    /// With a link `.git` to the data of a checkout, for a setting such as `store --file=.git/credentials`.
    pub(super) fn beside_link_to(checkout_data: &Path) -> Result<Self, GitFailure> {
        let repository = Self::new()?;
        symlink(checkout_data, repository.folder.join(".git")).map_err(|error| to_write_failure(&error))?;
        Ok(repository)
    }

    /// `object_id` is an example of its IDs.
    pub(super) async fn create(&self, object_id: &str) -> Result<(), GitFailure> {
        let mut init = self.new_command(&["init", "--quiet", "--bare", "--template="]);
        git::read_offline(init.envs([git::object_format_variable(object_id)])).await.map(drop)
    }

    /// The repository also finds the objects in this folder. Their IDs fix their content, so the checkout gains no influence.
    pub(super) async fn create_with_objects_of(
        &self,
        objects: &Path,
        commit: &CommitHash,
    ) -> Result<(), GitFailure> {
        self.create(commit.as_str()).await?;
        self.write("repository/objects/info/alternates", objects.as_os_str().as_bytes())
    }

    /// Lets a fetch tell the server that this commit is here, without its history.
    pub(super) async fn offer_commit(&self, commit: &CommitHash) -> Result<(), GitFailure> {
        // No command of git writes this list without a fetch. Unlike a ref, it is a plain file in each format of a repository.
        self.write("repository/shallow", format!("{commit}\n").as_bytes())?;
        let mut add_ref = self.new_command(&["update-ref", "refs/heads/checked-out", commit.as_str()]);
        git::read_offline(&mut add_ref).await.map(drop)
    }

    /// Joins files with certificates, and returns the path of the result.
    pub(super) fn store_authorities(&self, sources: &[PathBuf]) -> Result<PathBuf, GitFailure> {
        const FILE: &str = "authorities.pem";

        let mut joined = String::new();
        for source in sources {
            let text = files::read_text(source).map_err(|error| {
                GitFailure::new(
                    GitFailureKind::Certificate,
                    format!("cannot read `{}`: {error}", source.display()),
                )
            })?;
            joined.push_str(&text);
            joined.push('\n');
        }
        self.write(FILE, joined.as_bytes())?;
        Ok(self.folder.join(FILE))
    }

    /// Writes a file below the folder. The data of git is in `repository`.
    pub(super) fn write(&self, path: impl AsRef<Path>, content: &[u8]) -> Result<(), GitFailure> {
        let path = self.folder.join(path);
        let written =
            fs::create_dir_all(files::parent_folder(&path)).and_then(|()| fs::write(&path, content));
        written.map_err(|error| to_write_failure(&error))
    }

    pub(super) async fn has_object(&self, id: &str) -> bool {
        git::read_offline(&mut self.new_command(&["cat-file", "-e", id])).await.is_ok()
    }

    /// Whether the commit is here with all its folders. A partial clone can lack them.
    pub(super) async fn has_folders_of(&self, commit: &CommitHash) -> bool {
        let list =
            ["rev-list", "--no-walk", "--objects", "--filter=blob:none", "--quiet", commit.as_str(), "--"];
        git::read_offline(&mut self.new_command(&list)).await.is_ok()
    }

    pub(super) fn new_command(&self, arguments: &[&str]) -> Command {
        let settings: Vec<&str> = SETTINGS.into_iter().flat_map(|setting| ["-c", setting]).collect();
        let mut git = git::new_git_command(&settings);
        for name in CHECKOUT_VARIABLES {
            git.env_remove(name);
        }

        git.args(arguments)
            .current_dir(&self.folder)
            .env("GIT_DIR", self.folder.join("repository"))
            .env("GIT_CONFIG_GLOBAL", "/dev/null")
            .env("GIT_CONFIG_NOSYSTEM", "1")
            .env("GIT_ATTR_NOSYSTEM", "1");
        git
    }
}

fn to_write_failure(error: &std::io::Error) -> GitFailure {
    GitFailure::new(
        GitFailureKind::TemporaryFolder,
        format!("cannot write to a temporary folder in TMPDIR: {error}"),
    )
}
