//! Finds the keys, logins and identity tokens that a build must not get.

use std::fs;
use std::path::{Path, PathBuf};

use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_types::encoding::decode_text;
use quorate_verify::attestation::pem;

/// Variables with which a build could sign as the CI job.
const IDENTITY_VARIABLES: [&str; 4] = [
    "ACTIONS_ID_TOKEN_REQUEST_TOKEN",
    "BUILDKITE_AGENT_ACCESS_TOKEN",
    "CIRCLE_OIDC_TOKEN_V2",
    "SIGSTORE_ID_TOKEN",
];
/// Variables from which `quorate` reads logins without an option.
const LOGIN_VARIABLES: [&str; 2] = ["DOCKER_AUTH_CONFIG", "GITHUB_TOKEN"];
/// The end of the first and of the last line of a private key in PEM.
const PEM_PRIVATE_KEY_MARKER: &str = "PRIVATE KEY-----";
/// A larger file is not searched for a private key.
const MAX_KEY_FILE_BYTES: u64 = 64 << 10;

/// The files and variables that options name as keys or logins.
pub(super) struct SecretLocations {
    pub(super) files: Vec<PathBuf>,
    pub(super) variables: Vec<String>,
}

impl SecretLocations {
    /// Whether a variable contains a key, a login or an identity token.
    pub(super) fn is_secret_variable(&self, name: &str) -> bool {
        self.variables.iter().any(|secret| secret == name)
            || LOGIN_VARIABLES.contains(&name)
            || is_signing_variable(name)
    }
}

/// Describes an identity token or a private key that a program without a sandbox could read.
pub(super) fn find_signing_secret() -> Option<String> {
    let mut names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let variable = names.find(|name| is_signing_variable(name)).map(|name| format!("the variable {name}"));
    variable.or_else(|| find_key_file().map(|path| format!("the key `{}`", path.display())))
}

/// Searches the current folder, the home folder, the secrets of a container, the open files, and the files that variables
/// name.
fn find_key_file() -> Option<PathBuf> {
    let folders =
        [Some(".".into()), std::env::home_dir(), Some("/run/secrets".into()), Some("/dev/fd".into())];
    let entries = folders.into_iter().flatten().filter_map(|folder| fs::read_dir(folder).ok()).flatten();
    // A GitLab variable of the type "file" contains the path of the secret.
    let paths_in_variables =
        std::env::vars_os().map(|(_, value)| PathBuf::from(value)).filter(|path| path.is_absolute());

    entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        .chain(paths_in_variables)
        .find(|path| is_key_file(path))
}

fn is_key_file(path: &Path) -> bool {
    let is_small = path.metadata().is_ok_and(|file| file.is_file() && file.len() <= MAX_KEY_FILE_BYTES);
    let Some(Ok(bytes)) = is_small.then(|| fs::read(path)) else { return false };

    // A build can also use the key in a file that is damaged elsewhere.
    let text =
        pem::decode_key_file(&bytes).unwrap_or_else(|_| decode_text(&bytes).into_lossy().replace('\0', ""));
    is_private_key(&KeySource::File(path.to_owned()), &text)
}

/// Whether a variable contains an identity token or a private key.
fn is_signing_variable(name: &str) -> bool {
    let value = std::env::var(name).unwrap_or_default();
    !value.is_empty()
        && (IDENTITY_VARIABLES.contains(&name)
            || is_private_key(&KeySource::Environment(name.to_owned()), &value))
}

/// Whether `text`, the content of `source`, is a private key in a form that `--key` reads. Keys that are encrypted or of
/// another type also count.
fn is_private_key(source: &KeySource, text: &str) -> bool {
    pem::normalize_pem_block(text, "KEY").matches(PEM_PRIVATE_KEY_MARKER).count() >= 2
        || KeyPair::load(source, "").is_ok()
}
