//! The keys of `--signed-by`, in a folder from which git can verify signatures.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::text::decode_byte_order_mark;
use tempfile::TempDir;
use tokio::process::Command;

use super::programs::{command_with_umask, run_for_text};
use super::requirements::require_program;
use super::unwritable_path_error;
use crate::{clock, files};

const ALLOWED_SIGNERS_FILE: &str = "allowed_signers";
/// gpg starts no agent, and gets no key from the network.
const GPG_SETTINGS: &str = "no-autostart\nno-auto-key-retrieve\n";

/// The only keys whose signatures count.
pub(crate) struct SignerKeys(TempDir);

impl SignerKeys {
    /// Reads files with SSH or `OpenPGP` keys. The result is a temporary folder in `state`.
    pub(crate) async fn read(paths: &[PathBuf], state: &Path) -> Result<Self, Error> {
        let folder = tempfile::Builder::new()
            .prefix("signers-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir_in(state);
        let keys = Self(folder.map_err(unwritable_path_error(state))?);
        keys.write("gpg.conf", GPG_SETTINGS.as_bytes())?;

        let mut allowed_signers = Vec::new();
        for path in paths {
            let unusable = || {
                Error::invalid_request(format!("cannot use `{}` as `--signed-by`", path.display())).hint("name git's allowed signers file, a public SSH key, or the output of `gpg --export --armor`")
            };
            let bytes =
                decode_byte_order_mark(files::read_file(path).map_err(|error| unusable().caused_by(error))?);

            match std::str::from_utf8(&bytes) {
                Ok(text) if text.contains("PRIVATE KEY") => {
                    return Err(unusable().caused_by("it has a private key"));
                }
                Ok(text) if !text.contains("BEGIN PGP PUBLIC KEY") => {
                    require_program("ssh-keygen", "openssh-client")?;
                    allowed_signers.extend(
                        list_current_signers(text, clock::now()).map_err(|why| unusable().caused_by(why))?,
                    );
                }
                _ => {
                    require_program("gpg", "gnupg")?;
                    keys.import_openpgp(&bytes).await.map_err(|error| unusable().caused_by(error))?;
                }
            }
        }

        keys.write(ALLOWED_SIGNERS_FILE, (allowed_signers.join("\n") + "\n").as_bytes())?;
        Ok(keys)
    }

    /// Makes a git command without other settings trust these keys.
    pub(super) fn configure_git(&self, git: &mut Command) {
        let mut setting = OsString::from("gpg.ssh.allowedSignersFile=");
        setting.push(self.0.path().join(ALLOWED_SIGNERS_FILE));

        // X.509 signatures would rest on the authorities of the machine.
        git.arg("-c").arg(setting).args(["-c", "gpg.x509.program=false"]);
        git.env("GNUPGHOME", self.0.path()).env("TZ", "UTC");
    }

    async fn import_openpgp(&self, keys: &[u8]) -> Result<(), Error> {
        let file = self.write("keys", keys)?;
        let mut gpg = command_with_umask("gpg");
        run_for_text(gpg.env("GNUPGHOME", self.0.path()).args(["--batch", "--import"]).arg(file))
            .await
            .map(drop)
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<PathBuf, Error> {
        let file = self.0.path().join(name);
        fs::write(&file, bytes).map_err(unwritable_path_error(&file))?;
        Ok(file)
    }
}

/// The lines of an allowed signers file that have not expired. A public key without a name gets one.
///
/// git compares `valid-before` with the time in the tag, which the thief of an expired key can choose.
fn list_current_signers(text: &str, now: Timestamp) -> Result<Vec<String>, String> {
    let mut lines = Vec::new();
    for (line, number) in text.lines().map(str::trim).zip(1_usize..) {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }

        // Each SSH key in base64 begins with these letters, and follows its type.
        match line.split_whitespace().position(|word| word.starts_with("AAAA")) {
            None | Some(0) => return Err(format!("line {number} has no public key")),
            Some(1) => lines.push(format!("maintainer {line}")),
            Some(_) => lines.push(line.to_owned()),
        }
    }
    if lines.is_empty() {
        return Err("it has no key".to_owned());
    }

    lines.retain(|line| !has_expired(line, now));
    Ok(lines)
}

/// Whether a line has `valid-before="YYYYMMDD[HHMM[SS]]"` with a past time, read as UTC.
fn has_expired(line: &str, now: Timestamp) -> bool {
    let now = now.strftime("%Y%m%d%H%M%S").to_string();
    line.to_ascii_lowercase().split("valid-before=").skip(1).any(|value| {
        let digits: String = value.trim_start_matches('"').chars().take_while(char::is_ascii_digit).collect();
        digits < now
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_current_keys_are_kept() {
        let count = |text: &str| {
            list_current_signers(text, "2026-06-01T12:00:00Z".parse().unwrap()).map(|lines| lines.len())
        };
        for (end, expected) in [("20260601", 0), ("202606011159Z", 0), ("202606011201", 1), ("20260602Z", 1)]
        {
            assert_eq!(
                count(&format!("a namespaces=\"git\",Valid-Before=\"{end}\" ssh-ed25519 AAAAC3")),
                Ok(expected)
            );
        }

        assert_eq!(count("# keys\r\n\r\nssh-ed25519 AAAAC3 laptop\r\n"), Ok(1));
        assert_eq!(count("# keys\n"), Err("it has no key".to_owned()));
        assert_eq!(count("\n<html>"), Err("line 2 has no public key".to_owned()));
    }
}
