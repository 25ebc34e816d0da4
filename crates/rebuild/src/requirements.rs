//! What a machine needs before its first build, and the fix for each fault.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use quorate_types::error::Error;
use rustix::fs::{Access, access};

use crate::programs::find_program;

/// The alternative to each fix of the sandbox.
const TWO_CONTAINERS: &str = "use two containers: `--build-only DIR` without the key, then `--sign-only DIR`";

/// The rules of an `AppArmor` profile that restricts nothing. With `ix`, bubblewrap and its children keep this profile,
/// instead of Ubuntu's profiles without capabilities.
const APPARMOR_RULES: &str = "userns, capability, mount, umount, pivot_root, network, unix, ptrace, signal, mqueue, \
    dbus, /{,**} rwlkm, /** ix,";

/// Kernel settings with the value that turns user namespaces off, and a value that turns them on.
const NAMESPACE_SETTINGS: [(&str, u32); 2] =
    [("kernel.unprivileged_userns_clone", 1), ("user.max_user_namespaces", 15_000)];

/// Fails if a program is not on `PATH`. `package` is its package in Debian and Ubuntu.
pub(crate) fn require_program(program: &str, package: &str) -> Result<(), Error> {
    find_program(program).map(drop).ok_or_else(|| {
        Error::invalid_request(format!("`{program}` is not installed, or not on PATH"))
            .hint(format!("install it; on Debian and Ubuntu: `apt-get install {package}`"))
    })
}

/// The hint for a failed build, if it cannot start programs in its folder, such as `./gradlew`.
pub(crate) fn describe_noexec_fix(folder: &Path) -> Option<String> {
    let program = tempfile::NamedTempFile::new_in(folder).ok()?;
    fs::set_permissions(&program, Permissions::from_mode(0o700)).ok()?;
    if access(program.path(), Access::EXEC_OK).is_ok() {
        return None;
    }

    let fix = "a build cannot start programs in its folder, which is mounted `noexec`: choose a folder on another file system \
        with `--state DIR` or `--build-only DIR`; in a systemd unit, replace `DynamicUser=yes` with a fixed `User=`";
    Some(fix.to_owned())
}

/// The hint for a machine on which bubblewrap does not work.
pub(crate) fn describe_namespace_fix() -> String {
    let is_off = |(setting, _): &(&str, u32)| read_kernel_setting(setting).as_deref() == Some("0");
    if let Some((setting, on)) = NAMESPACE_SETTINGS.into_iter().find(is_off) {
        return format!(
            "user namespaces are turned off: run `sudo sysctl {setting}={on}`, and save the setting in /etc/sysctl.d; or \
             {TWO_CONTAINERS}"
        );
    }

    // Ubuntu's profile for bubblewrap also applies if the restriction is turned off.
    if read_kernel_setting("kernel.apparmor_restrict_unprivileged_userns").as_deref() == Some("1")
        || Path::new("/etc/apparmor.d/bwrap-userns-restrict").exists()
    {
        let program = std::env::current_exe().unwrap_or_else(|_| "/usr/local/bin/quorate".into());
        let program = program.display().to_string().replace('\'', "'\\''");
        return format!(
            "AppArmor restricts user namespaces. Either {TWO_CONTAINERS}. Or allow them for quorate:\n\
             echo 'abi <abi/4.0>, profile quorate \"{program}\" flags=(attach_disconnected) {{ {APPARMOR_RULES} }}' | sudo \
             tee /etc/apparmor.d/quorate\n\
             sudo apparmor_parser --replace /etc/apparmor.d/quorate"
        );
    }

    format!(
        "install bubblewrap and allow user namespaces; or {TWO_CONTAINERS}. For a Dockerfile, the first container needs \
         `--privileged --user 0` and a volume at /var/lib/buildkit, so keep the key on another host"
    )
}

fn read_kernel_setting(name: &str) -> Option<String> {
    let value = fs::read_to_string(Path::new("/proc/sys").join(name.replace('.', "/"))).ok()?;
    Some(value.trim().to_owned())
}
