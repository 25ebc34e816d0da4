//! Runs a build command where it cannot read the key, the registry login or other builds.
//!
//! bubblewrap makes the mounts. The command is root of a second user namespace, which cannot change them.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_system::process::keep_only_variables;
use quorate_types::error::Error;
use tokio::process::Command;

use crate::build_log::find_missing_program;
use crate::failure_hint::{find_sandbox_hint, mentions_unmapped_id};
use crate::id_mapping::{IdMapping, NOBODY, is_root, list_words_to_leave_root};
use crate::machine_view::BindMount;
use crate::output::{BuildFolder, to_result_variable};
use crate::programs::{NETWORK_VARIABLES, command_with_umask, find_program, run_for_text};
use crate::requirements::{describe_namespace_fix, require_program};
use crate::unwritable_path_error;

/// The programs of the machine and their settings. A build can read these paths.
const SYSTEM_PATHS: &[&str] = &[
    "/bin",
    "/etc/alternatives",
    "/etc/ca-certificates",
    "/etc/containers/policy.json",
    "/etc/containers/registries.conf",
    "/etc/containers/registries.conf.d",
    "/etc/crypto-policies",
    "/etc/group",
    "/etc/hosts",
    "/etc/ld.so.cache",
    // `settings.xml` is left out, because it can contain passwords.
    "/etc/maven/logging",
    "/etc/maven/m2.conf",
    "/etc/nsswitch.conf",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/pki/ca-trust",
    "/etc/pki/tls/certs",
    "/etc/protocols",
    "/etc/resolv.conf",
    "/etc/services",
    "/etc/ssl/cert.pem",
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
/// How the folders in `/etc` begin to which Java in `/usr` has links, such as `java-17-openjdk`.
const JAVA_SETTINGS_PREFIX: &str = "java";
/// Programs that are often installed by hand, outside of `/usr`. A build can run those on `PATH`.
const BUILDKIT_PROGRAMS: [&str; 11] = [
    "buildctl",
    "buildkit-qemu-aarch64",
    "buildkit-qemu-arm",
    "buildkit-qemu-i386",
    "buildkit-qemu-ppc64le",
    "buildkit-qemu-riscv64",
    "buildkit-qemu-s390x",
    "buildkit-qemu-x86_64",
    "buildkit-runc",
    "buildkitd",
    "runc",
];
/// Settings with which buildah and tar work in a user namespace.
const NAMESPACE_SETTINGS: [(&str, &str); 3] =
    [("BUILDAH_ISOLATION", "chroot"), ("STORAGE_DRIVER", "vfs"), ("TAR_OPTIONS", "--no-same-owner")];
/// The setting with which buildah works in a namespace that has only one user.
const SINGLE_USER_SETTING: (&str, &str) = ("STORAGE_OPTS", "vfs.ignore_chown_errors=true");
/// Removes `nodev` and `nosuid` from the writable mounts. Otherwise, the kernel refuses buildah's mounts for `RUN`. This
/// permits nothing: a user namespace cannot create devices, and bubblewrap sets `no_new_privs`.
const RELAX_MOUNTS: &str = "for folder in /dev /build/*/ /tmp /var /var/tmp; do \
    test -w \"$folder\" && mount -o remount,bind,dev,suid \"$folder\" 2>/dev/null; done; exec sh \"$@\"";
/// The folder with `--pull-login`.
const LOGIN_FOLDER: &str = "/build/login";
/// The folder with the files of a [`StoreMount`].
pub(crate) const MOUNTED_STORE: &str = "/build/store";

/// A Nix store that a command can read at [`MOUNTED_STORE`], and mount at its usual place.
pub(crate) struct StoreMount {
    pub(crate) store: BindMount,
    /// The emulators of the machine, and the paths of its store that they need.
    pub(crate) emulators: Vec<BindMount>,
}

/// The surroundings of a build that must not change its result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuildConditions {
    Usual,
    /// Other paths, another host name and another time zone, as on another builder.
    Varied,
}

/// What a build may use in addition to its checkout.
#[derive(Debug, Clone)]
pub struct Sandbox {
    pub network: bool,
    /// Absolute paths that the build can read.
    pub mounts: Vec<PathBuf>,
    /// Names of variables that the build gets.
    pub variables: Vec<String>,
    /// Files and folders that the build must not read.
    pub secrets: Vec<PathBuf>,
    /// `None` for a flake, which needs only one user.
    pub ids: Option<IdMapping>,
}

impl Sandbox {
    pub(crate) fn readable_paths(&self) -> Vec<PathBuf> {
        let settings = fs::read_dir("/etc").into_iter().flatten().flatten();
        let java =
            settings.filter(|entry| entry.file_name().to_string_lossy().starts_with(JAVA_SETTINGS_PREFIX));
        let system = SYSTEM_PATHS.iter().map(PathBuf::from).chain(java.map(|entry| entry.path()));
        let mut paths: Vec<PathBuf> =
            system.filter(|path| path.exists()).chain(self.mounts.clone()).collect();

        for program in BUILDKIT_PROGRAMS.into_iter().filter_map(find_program) {
            // The program on `PATH` can be a link to another folder.
            for file in program.canonicalize().into_iter().chain([program.clone()]) {
                if !paths.iter().any(|path| file.starts_with(path)) {
                    paths.push(file);
                }
            }
        }
        paths
    }

    /// Checks that no secret is below a readable path, and that this machine can isolate builds.
    pub(crate) async fn check_isolation(&self) -> Result<(), Error> {
        let readable = self.readable_paths();
        for secret in self.secrets.iter().filter_map(|path| path.canonicalize().ok()) {
            let contains_secret =
                |path: &&PathBuf| path.canonicalize().is_ok_and(|path| secret.starts_with(path));
            if let Some(readable) = readable.iter().find(contains_secret) {
                let secret = secret.display();
                let readable = readable.display();
                return Err(Error::invalid_request(format!(
                    "a build could read `{secret}`, because it is in `{readable}`"
                ))
                .hint("keep keys, logins and the state folder outside of /usr and of each `--mount`"));
            }
        }

        require_program("bwrap", "bubblewrap")?;
        require_program("unshare", "util-linux")?;
        run_for_text(self.bubblewrap_command(&[], None, "localhost").arg("true")).await.map(drop).map_err(
            |error| {
                Error::invalid_request("this machine cannot isolate a build command")
                    .caused_by(error)
                    .hint(describe_namespace_fix())
            },
        )
    }

    /// The hint for a command that failed with these last lines.
    pub(crate) fn describe_limits(&self, log: &[String]) -> Option<String> {
        if let Some(IdMapping::Subordinate(ids)) = &self.ids
            && mentions_unmapped_id(log)
        {
            return Some(ids.describe_limit());
        }

        let mount = self.describe_missing_mount(log);
        let ids = self.ids.as_ref().and_then(IdMapping::fix);
        let ids =
            ids.map(|fix| format!("base images, `RUN`, `USER` and `chown` need subordinate IDs: {fix}"));

        let option =
            mount.or_else(|| find_sandbox_hint(log, self.network, &self.variables).map(str::to_owned));
        option.into_iter().chain(ids).reduce(|first, second| format!("{first}; {second}"))
    }

    /// The hint for a program that this machine has, but that a failed build could not see.
    fn describe_missing_mount(&self, log: &[String]) -> Option<String> {
        let readable = self.readable_paths();
        let program = find_missing_program(log).and_then(find_program)?;
        let files = [program.canonicalize().ok()?, program];
        let hidden = files.into_iter().find(|file| !readable.iter().any(|path| file.starts_with(path)))?;

        let folder = hidden.parent()?.display();
        let program = hidden.display();
        Some(format!(
            "the build cannot see `{program}`: add `--mount {folder}`, or the folder of its toolchain"
        ))
    }

    /// A shell in the checkout of a build. The script is its next argument, and writes the image to `$RESULT`.
    pub(crate) async fn shell_command(
        &self,
        folder: &BuildFolder,
        conditions: BuildConditions,
        store: Option<&StoreMount>,
    ) -> Result<Command, Error> {
        let [source, home, host_name] = match conditions {
            BuildConditions::Usual => ["/build/source", "/build/home", "localhost"],
            BuildConditions::Varied => ["/build/other-checkout", "/build/other-user", "other.localhost"],
        };

        let scratch = |name: &str| folder.scratch_folder().join(name);
        let writable = [
            (scratch("home"), home),
            // Java ignores `HOME`, and takes root's folder from `/etc/passwd`. If both were one folder, `--mount /root/.cargo/bin`
            // would leave a `.cargo` in `HOME` that the build cannot write to.
            (scratch("root"), "/root"),
            (scratch("tmp"), "/tmp"),
            (scratch("run"), "/run"),
            (scratch("var"), "/var"),
            (scratch("tmp"), "/var/tmp"),
            (folder.login(), LOGIN_FOLDER),
            (folder.source_folder(), source),
            (folder.out_folder(), "/build/out"),
        ];
        for (path, _) in &writable {
            fs::create_dir_all(path).map_err(unwritable_path_error(path))?;
        }

        if is_root() {
            let owner = format!("{NOBODY}:{NOBODY}");
            run_for_text(
                command_with_umask("chown").args(["-hR", &owner]).args(writable.iter().map(|(path, _)| path)),
            )
            .await?;
        }

        let mut shell = self.bubblewrap_command(&writable, store, host_name);
        let result = to_result_variable(Path::new(source), Path::new("/build/out/result"));
        shell.env("HOME", home).env("RESULT", result).envs(NAMESPACE_SETTINGS);
        shell.envs(folder.login_variables(Path::new(LOGIN_FOLDER)));
        if conditions == BuildConditions::Varied {
            shell.env("TZ", "UTC-13");
        }
        shell.args(["sh", "-c", &format!("cd {source} && exec sh -euc \"$0\"")]);
        Ok(shell)
    }

    /// A program that may change all files of a build. `None` if this process may do that.
    pub(crate) fn command_as_owner(&self, program: &str) -> Option<Command> {
        match &self.ids {
            Some(IdMapping::Subordinate(ids)) if !is_root() => Some(ids.command_as_owner(program)),
            _ => None,
        }
    }

    /// The sandbox, without the program to run in it.
    fn bubblewrap_command(
        &self,
        writable: &[(PathBuf, &str)],
        store: Option<&StoreMount>,
        host_name: &str,
    ) -> Command {
        let mut sandbox = self.command_as_owner("bwrap").unwrap_or_else(|| command_with_umask("bwrap"));
        keep_only_variables(&mut sandbox, |name| {
            self.variables.iter().any(|kept| kept == name)
                || self.network && NETWORK_VARIABLES.contains(&name)
        });

        sandbox.args(["--unshare-ipc", "--unshare-pid", "--unshare-uts", "--unshare-cgroup-try"]);
        if !self.network {
            sandbox.arg("--unshare-net");
        }
        sandbox.args(["--die-with-parent", "--new-session", "--hostname", host_name, "--chdir", "/"]);
        sandbox.args(["--proc", "/proc", "--dev", "/dev", "--chmod", "1777", "/dev/shm", "--dir", "/build"]);
        for (path, inside) in writable {
            sandbox.arg("--bind").arg(path).arg(inside);
        }
        if let Some(StoreMount { store, emulators }) = store {
            sandbox.arg("--ro-bind").arg(&store.files).args([MOUNTED_STORE, "--dir"]).arg(&store.place);
            for BindMount { files, place } in emulators {
                if let Some(folder) = place.parent() {
                    sandbox.arg("--dir").arg(folder);
                }
                sandbox.arg("--ro-bind").args([files, place]);
            }
        }

        let readable = self.readable_paths();
        // Without `--dir`, only their owner could enter these folders.
        for parent in readable.iter().flat_map(|path| path.ancestors().skip(1)).collect::<BTreeSet<_>>() {
            sandbox.arg("--dir").arg(parent);
        }
        for path in &readable {
            sandbox.arg("--ro-bind").args([path, path]);
        }

        if let Some(IdMapping::Subordinate(ids)) = &self.ids {
            // bubblewrap covers parts of `/proc`. Then a container runtime cannot mount its own.
            sandbox.args(["--dir", "/tmp", "unshare", "--mount-proc", "sh", "-c", RELAX_MOUNTS, "sh"]);
            sandbox.args(ids.enter_build()).args(["unshare", "--mount"]);
            return sandbox;
        }

        if is_root() {
            sandbox.args(list_words_to_leave_root());
        }
        sandbox.args(["unshare", "--user", "--map-root-user", "--mount"]).envs([SINGLE_USER_SETTING]);
        sandbox
    }
}
