//! Runs a build command where it cannot read the key, the registry login or other builds.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use tokio::process::Command;

use super::output::BuildFolder;
use super::programs::{NETWORK_VARIABLES, command, text};
use super::unwritable;
use crate::error::Error;
use crate::process::keep_variables;

/// The programs of the machine and their settings. A build can read these paths.
const SYSTEM_PATHS: [&str; 25] = [
    "/bin",
    "/etc/alternatives",
    "/etc/ca-certificates",
    "/etc/containers/policy.json",
    "/etc/containers/registries.conf",
    "/etc/containers/registries.conf.d",
    "/etc/group",
    "/etc/hosts",
    "/etc/ld.so.cache",
    "/etc/nsswitch.conf",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/certs",
    "/etc/resolv.conf",
    "/etc/ssl/certs",
    "/etc/static/ssl",
    "/lib",
    "/lib32",
    "/lib64",
    "/nix/store",
    "/run/current-system/sw",
    "/sbin",
    "/sys",
    "/usr",
];
/// The user and group of builds that root starts. Root could change kernel settings in `/proc`, even without capabilities.
const NOBODY: &str = "65534";
/// Settings with which buildah and tar work in a namespace that has only one user.
const SINGLE_USER_SETTINGS: [(&str, &str); 4] = [
    ("BUILDAH_ISOLATION", "chroot"),
    ("STORAGE_DRIVER", "vfs"),
    ("STORAGE_OPTS", "vfs.ignore_chown_errors=true"),
    ("TAR_OPTIONS", "--no-same-owner"),
];

/// The hint for a failed command.
pub(super) const LIMITS_HINT: &str = "the build sees only its checkout and the programs in /usr; allow more with \
    `--network`, `--mount PATH` or `--pass-env NAME`";

/// The hint for a machine on which bubblewrap does not work.
pub(super) const ISOLATION_HINT: &str = "install bubblewrap and allow user namespaces; or use two containers: \
    `--build-only DIR` without the key, then `--sign-only DIR`";

/// What a build may use in addition to its checkout.
#[derive(Debug, Clone)]
pub(crate) struct Sandbox {
    pub(crate) network: bool,
    /// Absolute paths that the build can read.
    pub(crate) mounts: Vec<PathBuf>,
    /// Names of variables that the build gets.
    pub(crate) variables: Vec<String>,
    /// Files and folders that the build must not read.
    pub(crate) secrets: Vec<PathBuf>,
}

impl Sandbox {
    fn readable(&self) -> impl Iterator<Item = &Path> {
        let system = SYSTEM_PATHS.iter().map(Path::new).filter(|path| path.exists());
        system.chain(self.mounts.iter().map(PathBuf::as_path))
    }

    /// Checks that no secret is below a readable path, and that this machine can isolate builds.
    pub(super) async fn check(&self) -> Result<(), Error> {
        for secret in self.secrets.iter().filter_map(|path| path.canonicalize().ok()) {
            let contains_secret =
                |path: &&Path| path.canonicalize().is_ok_and(|path| secret.starts_with(path));
            if let Some(readable) = self.readable().find(contains_secret) {
                let (secret, readable) = (secret.display(), readable.display());
                return Err(Error::request(format!(
                    "a build could read `{secret}`, because it is in `{readable}`"
                ))
                .hint("keep keys, logins and the state folder outside of /usr and of each `--mount`"));
            }
        }
        text(self.bubblewrap(&[]).arg("true")).await.map(drop).map_err(|error| {
            Error::request("this machine cannot isolate a build command").because(error).hint(ISOLATION_HINT)
        })
    }

    /// A program that sees this machine, except for the secret files and other processes.
    ///
    /// Nix evaluates a flake outside of its sandbox, and copies each local file that the flake fetches to the store.
    pub(super) fn hiding_secrets(&self, program: &str) -> Command {
        let mut hidden = command("bwrap");
        hidden.args(["--dev-bind", "/", "/", "--unshare-pid", "--proc", "/proc", "--die-with-parent"]);
        for secret in self.secrets.iter().filter_map(|path| path.canonicalize().ok()) {
            if secret.is_file() {
                hidden.args(["--ro-bind", "/dev/null"]).arg(secret);
            }
        }
        if is_root() {
            // bubblewrap covers parts of `/proc` for root. Then the sandbox of Nix cannot mount its own.
            hidden.args(["unshare", "--pid", "--fork", "--mount-proc"]);
        }
        hidden.arg(program);
        hidden
    }

    /// A shell in the checkout of a build. The script is its next argument, and writes the image to `$RESULT`.
    pub(super) async fn shell(&self, folder: &BuildFolder) -> Result<Command, Error> {
        let scratch = |name: &str| folder.scratch().join(name);
        let writable = [
            (scratch("home"), "/build/home"),
            (scratch("tmp"), "/tmp"),
            (scratch("run"), "/run"),
            (scratch("var"), "/var"),
            (scratch("tmp"), "/var/tmp"),
            (folder.source(), "/build/source"),
            (folder.out(), "/build/out"),
        ];
        for (path, _) in &writable {
            fs::create_dir_all(path).map_err(unwritable(path))?;
        }
        if is_root() {
            let owner = format!("{NOBODY}:{NOBODY}");
            text(command("chown").args(["-hR", &owner]).args([folder.scratch(), folder.out()])).await?;
        }
        let mut shell = self.bubblewrap(&writable);
        shell.env("HOME", "/build/home").env("RESULT", "/build/out/result").envs(SINGLE_USER_SETTINGS);
        shell.args(["sh", "-c", "cd /build/source && exec sh -euc \"$0\""]);
        Ok(shell)
    }

    /// The sandbox, without the program to run in it.
    fn bubblewrap(&self, writable: &[(PathBuf, &str)]) -> Command {
        let mut sandbox = command("bwrap");
        keep_variables(&mut sandbox, |name| {
            self.variables.iter().any(|kept| kept == name)
                || self.network && NETWORK_VARIABLES.contains(&name)
        });
        sandbox.args(["--unshare-ipc", "--unshare-pid", "--unshare-uts", "--unshare-cgroup-try"]);
        sandbox.args((!self.network).then_some("--unshare-net"));
        sandbox.args(["--die-with-parent", "--new-session", "--hostname", "localhost", "--chdir", "/"]);
        sandbox.args(["--proc", "/proc", "--dev", "/dev", "--chmod", "1777", "/dev/shm", "--dir", "/build"]);
        for (path, inside) in writable {
            sandbox.arg("--bind").arg(path).arg(inside);
        }
        // Without `--dir`, only their owner could enter these folders.
        for parent in self.readable().flat_map(|path| path.ancestors().skip(1)).collect::<BTreeSet<_>>() {
            sandbox.arg("--dir").arg(parent);
        }
        for path in self.readable() {
            sandbox.arg("--ro-bind").args([path, path]);
        }
        if is_root() {
            sandbox.args([
                "setpriv",
                "--reuid",
                NOBODY,
                "--regid",
                NOBODY,
                "--clear-groups",
                "--inh-caps=-all",
            ]);
        }
        // buildah needs the capabilities of a user namespace. In a second namespace, they cannot change the mounts above.
        sandbox.args(["unshare", "--user", "--map-root-user", "--mount"]);
        sandbox
    }
}

fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}
