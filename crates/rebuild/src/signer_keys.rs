//! The keys of `--signed-by`, in a folder from which git can verify signatures.

use std::ffi::OsString;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use quorate_system::{clock, files};
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::signers_file::{SignerEntry, SignerEntryKind, read_signers_file};
use tempfile::TempDir;
use tokio::process::Command;

use crate::programs::{command_with_umask, run_for_text};
use crate::requirements::require_program;
use crate::unwritable_path_error;

const ALLOWED_SIGNERS_FILE: &str = "allowed_signers";
/// gpg starts no agent, and gets no key from the network.
const GPG_SETTINGS: &str = "no-autostart\nno-auto-key-retrieve\n";
const SSH_LINE_HINT: &str =
    r#"write each SSH key as `NAME[,NAME] [namespaces="git",valid-before="YYYYMMDD"] TYPE KEY`"#;

/// The only keys whose signatures count.
pub struct SignerKeys {
    folder: TempDir,
    /// The lines of the allowed signers file, each with its place in the user's files.
    ssh_lines: Vec<(String, KeyPlace)>,
    expired_ssh_fingerprints: Vec<String>,
    unreadable_lines: Vec<(&'static str, KeyPlace)>,
    has_openpgp_keys: bool,
}

/// A file, and the number of a line.
struct KeyPlace(PathBuf, usize);

impl SignerKeys {
    /// Reads files with SSH or `OpenPGP` keys. The result is a temporary folder in `state`.
    pub async fn read(paths: &[PathBuf], state: &Path) -> Result<Self, Error> {
        let folder = tempfile::Builder::new()
            .prefix("signers-")
            .permissions(fs::Permissions::from_mode(0o700))
            .tempdir_in(state);
        let mut keys = Self {
            folder: folder.map_err(unwritable_path_error(state))?,
            ssh_lines: Vec::new(),
            expired_ssh_fingerprints: Vec::new(),
            unreadable_lines: Vec::new(),
            has_openpgp_keys: false,
        };
        keys.write("gpg.conf", GPG_SETTINGS.as_bytes())?;

        for path in paths {
            keys.add_file(path).await?;
        }

        let allowed_signers: String = keys.ssh_lines.iter().flat_map(|(line, _)| [line, "\n"]).collect();
        keys.write(ALLOWED_SIGNERS_FILE, allowed_signers.as_bytes())?;
        Ok(keys)
    }

    async fn add_file(&mut self, path: &Path) -> Result<(), Error> {
        let unusable = |part: &str| {
            Error::invalid_request(format!("cannot use {part}`{}` as `--signed-by`", path.display())).hint(
                "name git's allowed signers file, a public SSH key, or the output of `gpg --export --armor`",
            )
        };
        let bytes = files::read_file(path).map_err(|error| unusable("").caused_by(error))?;
        // `gpg --export` without `--armor` writes no text.
        let Ok(text) = decode_text(&bytes).into_intact() else {
            require_program("gpg", "gnupg")?;
            return self.import_openpgp(&bytes).await.map_err(|error| unusable("").caused_by(error));
        };

        for SignerEntry { line, kind } in
            read_signers_file(&text, clock::now()).map_err(|why| unusable("").caused_by(why))?
        {
            let place = KeyPlace(path.to_owned(), line);
            match kind {
                SignerEntryKind::Ssh(content) => {
                    require_program("ssh-keygen", "openssh-client")?;
                    self.ssh_lines.push((content, place));
                }
                SignerEntryKind::ExpiredSsh { fingerprint } => {
                    self.expired_ssh_fingerprints.push(fingerprint);
                }
                SignerEntryKind::Unreadable(why) => self.unreadable_lines.push((why, place)),
                // The block may revoke a key, so the run cannot go on without it.
                SignerEntryKind::OpenPgp(block) => {
                    require_program("gpg", "gnupg")?;
                    let imported = self.import_openpgp(block.as_bytes()).await;
                    imported.map_err(|error| unusable(&format!("line {line} of ")).caused_by(error))?;
                }
            }
        }
        Ok(())
    }

    /// Makes a git command without other settings trust these keys.
    pub(crate) fn configure_git(&self, git: &mut Command) {
        let mut setting = OsString::from("gpg.ssh.allowedSignersFile=");
        setting.push(self.folder.path().join(ALLOWED_SIGNERS_FILE));

        // X.509 signatures would rest on the authorities of the machine.
        git.arg("-c").arg(setting).args(["-c", "gpg.x509.program=false"]);
        git.env("GNUPGHOME", self.folder.path()).env("TZ", "UTC");
    }

    pub(crate) fn has_ssh_keys(&self) -> bool {
        !(self.ssh_lines.is_empty()
            && self.expired_ssh_fingerprints.is_empty()
            && self.unreadable_lines.is_empty())
    }

    pub(crate) fn has_openpgp_keys(&self) -> bool {
        self.has_openpgp_keys
    }

    pub(crate) fn is_expired_ssh_key(&self, fingerprint: &str) -> bool {
        self.expired_ssh_fingerprints.iter().any(|expired| expired == fingerprint)
    }

    /// Fails if a line gave no key, because that key may have made a signature that is not accepted. `messages` are those of
    /// ssh-keygen, which names each line that it skips.
    pub(crate) fn require_readable_lines(&self, messages: &str) -> Result<(), Error> {
        let skipped = messages.lines().find_map(|message| {
            let (number, why) =
                message.rsplit_once(&format!("/{ALLOWED_SIGNERS_FILE}:"))?.1.split_once(": ")?;
            let (_, place) = self.ssh_lines.get(number.parse::<usize>().ok()?.checked_sub(1)?)?;
            // Other messages are about a key that was read, and does not apply.
            ["bad options", "invalid", "missing"]
                .iter()
                .any(|start| why.starts_with(start))
                .then_some((why, place))
        });
        let dropped = self.unreadable_lines.first().map(|(why, place)| (*why, place));

        let Some((why, KeyPlace(path, line))) = skipped.or(dropped) else { return Ok(()) };
        Err(Error::invalid_request(format!(
            "cannot read line {line} of `{}` in `--signed-by`",
            path.display()
        ))
        .caused_by(to_printable_line(why.trim()))
        .hint(SSH_LINE_HINT))
    }

    async fn import_openpgp(&mut self, keys: &[u8]) -> Result<(), Error> {
        let file = self.write("keys", keys)?;
        let mut gpg = command_with_umask("gpg");
        run_for_text(gpg.env("GNUPGHOME", self.folder.path()).args(["--batch", "--import"]).arg(file))
            .await?;
        self.has_openpgp_keys = true;
        Ok(())
    }

    fn write(&self, name: &str, bytes: &[u8]) -> Result<PathBuf, Error> {
        let file = self.folder.path().join(name);
        fs::write(&file, bytes).map_err(unwritable_path_error(&file))?;
        Ok(file)
    }
}
