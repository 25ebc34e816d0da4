//! The next step after a build has failed, from the last lines of its log.

use std::path::Path;

use quorate_system::files;

use crate::build_log::{find_missing_program, find_script_failure};

const FOREIGN_PROGRAM: (&[&str], &str) = (
    &["exec format error"],
    "a step for another platform needs an emulator: install QEMU (Debian: `qemu-user-static`), or build only this machine's `--platform`",
);
/// Nix refuses a step for a system that is neither its own nor, in a store of `rebuild`, that of the image.
const FOREIGN_SYSTEM_ERRORS: &[&str] = &["is required to build", "required system"];
/// Parts of messages in lower case, and the hint for their cause. The first match applies.
const CAUSES: [(&[&str], &str); 3] = [
    FOREIGN_PROGRAM,
    (
        &["e: version '", "breaks: world[", "no match for argument"],
        "the mirror no longer has this version of the package: install from a snapshot, or in a base image of the project",
    ),
    (
        &["failed to calculate checksum", "checking on sources under"],
        "the commit lacks a file that `COPY` names: check `context` in the build script. If an earlier job compiled the file, compile it in a stage of the Dockerfile",
    ),
];
/// Parts of Nix's messages in lower case, and the hint for their cause.
const NIX_CAUSES: [(&[&str], &str); 9] = [
    FOREIGN_PROGRAM,
    (
        FOREIGN_SYSTEM_ERRORS,
        "a step for another platform needs an emulator: install QEMU (Debian: `qemu-user-static`) and add the system to `extra-platforms` in nix.conf, or build only this machine's `--platform`",
    ),
    (
        &["does not provide attribute"],
        "check `--package` and `--platform` against the outputs that `nix flake show` lists. `--package` also takes an output such as `.#images.app`",
    ),
    (
        &["could not read username"],
        "if this input is private, add a login that can only read it to `~/.netrc` of this user",
    ),
    (
        &["http error 401", "http error 403", "http error 404", "permission denied (publickey"],
        "if this input is private, give this user a login that can read it: `netrc-file` or `access-tokens` in nix.conf, or a login of git",
    ),
    (
        &["bad owner or permissions on"],
        "in the sandbox, ssh refuses settings that it includes from a file of root. As this user, run `mkdir -p ~/.ssh; touch ~/.ssh/config` and `git config --global core.sshCommand 'ssh -F ~/.ssh/config'`",
    ),
    (&["requires lock file changes"], "the project must run `nix flake lock`, and commit `flake.lock`"),
    (
        &["unexpected flake input attribute 'submodules'", "unexpected flake input attribute 'lfs'"],
        "`inputs.self` needs Nix 2.27 or later: upgrade Nix on this machine",
    ),
    (
        &["git repository \"/", "repository 'file:", "path '//", "download 'file:"],
        "a flake only sees its checkout, the programs of the machine and the files of Nix: allow another path with `--mount PATH`",
    ),
];
const NETWORK_ERRORS: [&str; 9] = [
    "resolv",
    "dial tcp",
    "unreachable",
    "connect",
    "name resolution",
    "eai_again",
    "unknownhost",
    "failed to fetch",
    "bad address",
];
/// How Nix, curl, git, apt and container tools report a download that has failed.
const DOWNLOAD_ERRORS: [&str; 11] = [
    "unable to download",
    "cannot download",
    "curl: (",
    "could not resolve host",
    "unable to access 'http",
    "failed to fetch",
    "temporary failure resolving",
    "dial tcp",
    "failed to do request",
    "source metadata",
    "initializing source",
];
/// How BuildKit and buildah name the pull of a base image.
const BASE_IMAGE_STEPS: [&str; 3] = ["source metadata", "initializing source", "pull access denied"];
const DENIALS: [&str; 5] =
    ["unauthorized", "forbidden", "denied", "insufficient_scope", "authentication required"];
const PULL_LOGIN_HINT: &str = "the registry has denied a base image. If its name is right, pass a login that can only read it with \
    `--pull-login FILE`, which `skopeo login --authfile FILE HOST` writes";
const MISSING_FILE_ERRORS: [&str; 2] = ["not found", "no such file"];
const SECRET_MOUNTS: [&str; 3] = ["type=secret", "/run/secrets/", "no secret with id"];
const MISSING_VARIABLE_ERRORS: [&str; 2] = ["not set", "unbound variable"];
/// The kernel answers these calls with "Invalid argument" if the user namespace lacks the ID.
const CALLS_WITH_ID: [&str; 5] = ["chown", "chgrp", "ownership", "setgroups", "setup user"];
const UNMAPPED_ID_ERRORS: [&str; 3] = ["unmapped user", "unmapped uid", "unmapped gid"];

fn mentions_any(log: &[String], parts: &[&str]) -> bool {
    log.iter().map(|line| line.to_lowercase()).any(|line| parts.iter().any(|part| line.contains(part)))
}

pub fn lacks_emulator(log: &[String]) -> bool {
    // Nix has the same message for a missing feature, such as `kvm`.
    let is_foreign_system =
        |line| mentions_any(line, FOREIGN_SYSTEM_ERRORS) && mentions_any(line, &["features {}"]);
    mentions_any(log, FOREIGN_PROGRAM.0) || log.chunks(1).any(is_foreign_system)
}

pub fn has_failed_download(log: &[String]) -> bool {
    mentions_any(log, &DOWNLOAD_ERRORS)
}

/// The hint of the build script itself, or the hint for a known message.
pub(crate) fn find_hint_in_log(log: &[String]) -> Option<&str> {
    let last_hint = log.last().and_then(|line| line.strip_prefix("hint: "));
    let of_script = last_hint.or_else(|| find_script_failure(log).map(|(_, hint)| hint));
    let is_denied_pull = |line| mentions_any(line, &BASE_IMAGE_STEPS) && mentions_any(line, &DENIALS);

    of_script
        .or_else(|| CAUSES.iter().find(|(parts, _)| mentions_any(log, parts)).map(|(_, hint)| *hint))
        .or_else(|| log.chunks(1).any(is_denied_pull).then_some(PULL_LOGIN_HINT))
}

/// The hint for a known message of Nix.
pub(crate) fn find_nix_hint(log: &[String]) -> Option<&'static str> {
    NIX_CAUSES.iter().find(|(parts, _)| mentions_any(log, parts)).map(|(_, hint)| *hint)
}

/// The script that a build command could not start, because the commit does not have it.
pub(crate) fn find_missing_script<'a>(command: &'a str, checkout: &Path, log: &[String]) -> Option<&'a str> {
    let mut words = command.split_whitespace().map(|word| word.trim_matches(['"', '\'', ';']));
    let script = match words.find(|word| !word.contains('='))? {
        "sh" | "bash" => words.find(|word| !word.starts_with('-'))?,
        program if program.contains('/') => program,
        _ => return None,
    };

    let is_reported = log.last()?.contains(script) && mentions_any(log, &MISSING_FILE_ERRORS);
    let is_missing = Path::new(script).is_relative() && files::is_absent(&checkout.join(script));
    // With `sh -c make`, the word is a program on `PATH`.
    (is_reported && is_missing && find_missing_program(log).is_none()).then_some(script)
}

/// Whether a build has used a user or group ID that it does not have.
pub(crate) fn mentions_unmapped_id(log: &[String]) -> bool {
    let is_refused_call =
        |line: &[String]| mentions_any(line, &CALLS_WITH_ID) && mentions_any(line, &["invalid argument"]);
    log.chunks(1).any(is_refused_call) || mentions_any(log, &UNMAPPED_ID_ERRORS)
}

/// The hint for a failed step that mounts a build secret. Without an optional secret, the step fails with any message, so
/// only its instruction shows the secret.
fn find_secret_hint(log: &[String], variables: &[String]) -> Option<&'static str> {
    let is_about_secret = |line: &&[String]| {
        mentions_any(line, &SECRET_MOUNTS)
            || mentions_any(line, &["solve: secret "]) && mentions_any(line, &MISSING_FILE_ERRORS)
    };
    let lines: Vec<&[String]> = log.chunks(1).filter(is_about_secret).collect();
    let names_pull =
        |line: &&[String]| line.concat().split([' ', ',', '=', ':', '/']).any(|word| word == "pull");

    Some(if lines.is_empty() {
        return None;
    } else if !variables.iter().any(|name| name == "PULL_SECRET") {
        "if the step needs its build secret, name that secret `pull` in the Dockerfile and in the CI job, and pass its \
         content with `--pass-env PULL_SECRET`"
    } else if lines.iter().any(names_pull) {
        "if the step needs the build secret `pull`, check the content of PULL_SECRET"
    } else {
        "PULL_SECRET becomes the build secret `pull`: if the step needs it, use that name in the Dockerfile and in the CI job"
    })
}

/// The option that allows what the sandbox may have denied. `variables` are the names of `--pass-env`.
pub(crate) fn find_sandbox_hint(
    log: &[String],
    has_network: bool,
    variables: &[String],
) -> Option<&'static str> {
    if !has_network && mentions_any(log, &NETWORK_ERRORS) {
        Some("the build has no network: add `--network`")
    } else if let Some(hint) = find_secret_hint(log, variables) {
        Some(hint)
    } else if mentions_any(log, &MISSING_VARIABLE_ERRORS) {
        Some("the build gets no variables of this machine: pass one with `--pass-env NAME`")
    } else if mentions_any(log, &MISSING_FILE_ERRORS) {
        Some("the build sees only its checkout and the programs in /usr: allow more with `--mount PATH`")
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_failure_gets_the_hint_for_its_cause() {
        for (line, advice) in [
            ("#5 0.717 exec /bin/sh: exec format error", "QEMU"),
            ("#6 2.1 E: Version '7.88.1-10' for 'curl' was not found", "snapshot"),
            ("error: failed to calculate checksum of ref a::b: \"/app\": not found", "a stage"),
            ("hint: install buildkitd", "install buildkitd"),
            (
                "error: failed to resolve source metadata for r.example/base:1: 401 Unauthorized",
                "--pull-login",
            ),
            (
                "Error: initializing source docker://r.example/base:1: requested access is denied",
                "--pull-login",
            ),
        ] {
            assert!(find_hint_in_log(&[line.to_owned()]).unwrap().contains(advice), "{line}");
        }

        for line in [
            "failed to resolve source metadata for r.example/base:1: not found",
            "sh: ./a: Permission denied",
        ] {
            assert_eq!(find_hint_in_log(&[line.to_owned()]), None, "{line}");
        }

        let offline = ["Temporary failure resolving 'deb.debian.org'".to_owned()];
        assert!(find_sandbox_hint(&offline, false, &[]).unwrap().contains("--network"));
        assert_eq!(find_sandbox_hint(&offline, true, &[]), None);
    }

    #[test]
    fn a_missing_feature_is_no_missing_emulator() {
        let log =
            |features| [format!("error: a 'aarch64-linux' with features {features} is required to build")];
        assert!(lacks_emulator(&log("{}")) && !lacks_emulator(&log("{kvm}")));
    }

    /// Nix fetches such an input with git, which reads no login from nix.conf.
    #[test]
    fn a_private_git_input_gets_the_login_of_git() {
        let log =
            ["fatal: could not read Username for 'https://git.example': terminal prompts disabled"
                .to_owned()];
        assert_eq!(
            find_nix_hint(&log),
            Some("if this input is private, add a login that can only read it to `~/.netrc` of this user")
        );
    }

    #[test]
    fn a_missing_build_secret_gets_the_step_that_is_still_open() {
        let passed = ["PULL_SECRET".to_owned()];
        for log in [
            "error: failed to solve: secret NAME: not found",
            "#5 0.1 cat: /run/secrets/NAME: No such file or directory",
            "npm error 404 Not Found\n   4 | >>> RUN --mount=type=secret,id=NAME,target=/root/.npmrc npm ci",
        ] {
            let find = |name: &str, variables: &[String]| {
                let log: Vec<_> = log.replace("NAME", name).lines().map(str::to_owned).collect();
                find_sandbox_hint(&log, true, variables).unwrap()
            };
            for name in ["npmrc", "pull"] {
                assert!(find(name, &[]).ends_with("`--pass-env PULL_SECRET`"), "{log}");
            }
            assert!(find("npmrc", &passed).contains("use that name"), "{log}");
            assert!(find("pull", &passed).contains("check the content"), "{log}");
        }

        let other = ["sh: 1: /opt/sdk/bin/secret: not found".to_owned()];
        assert!(find_sandbox_hint(&other, true, &[]).unwrap().contains("`--mount PATH`"));
    }

    #[test]
    fn only_the_hint_of_the_last_error_outlasts_later_lines() {
        let mut log =
            ["error: no daemon", "hint: install it", "rm: cannot remove 'a'"].map(str::to_owned).to_vec();
        assert_eq!(find_hint_in_log(&log), Some("install it"));
        log.push("error: failed to solve".to_owned());
        assert_eq!(find_hint_in_log(&log), None);
    }

    #[test]
    fn a_refused_id_is_recognised() {
        for (line, is_unmapped) in [
            ("#6 0.1 chown: /srv: Invalid argument", true),
            ("#6 0.1 chown: changing ownership of '/srv': Invalid argument", true),
            ("error: failed to solve: lchown /srv/a: invalid argument", true),
            ("unable to setup user: cannot set uid to unmapped user in user namespace", true),
            ("unable to start container process: unable to setup user: invalid argument", true),
            ("#6 0.1 chown: /srv: No such file or directory", false),
            ("mount: invalid argument", false),
        ] {
            assert_eq!(mentions_unmapped_id(&[line.to_owned()]), is_unmapped, "{line}");
        }
    }
}
