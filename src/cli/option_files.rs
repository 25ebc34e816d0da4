//! Files that options name.

use std::path::Path;

use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::attestation::{PublicKey, pem};

/// The content of a file that an option names.
pub(super) fn read_option_file(path: &Path) -> Result<Vec<u8>, Error> {
    files::read_file(path).map_err(|error| unreadable_error(path, error))
}

/// The text of a file that an option names.
pub(super) fn read_option_text(path: &Path) -> Result<String, Error> {
    files::read_text(path).map_err(|error| unreadable_error(path, error))
}

fn unreadable_error(path: &Path, cause: std::io::Error) -> Error {
    Error::invalid_request(format!("cannot read `{}`", format_path(path))).caused_by(cause)
}

/// Writes the file that `option` names.
pub(super) fn write_option_file(option: &str, path: &Path, bytes: &[u8]) -> Result<(), Error> {
    files::write_file(path, bytes).map_err(|cause| {
        let error = Error::undecided(format!("cannot write `{}`", format_path(path)));
        files::blame_folder(error, cause, files::parent_folder(path), &format!("`{option}`"))
    })
}

/// The public key in a file that an option names.
pub(super) fn read_public_key(path: &Path) -> Result<PublicKey, Error> {
    let no_key = || Error::invalid_request(format!("`{}` is not a public key", format_path(path)));
    let text = pem::decode_key_file(&read_option_file(path)?).map_err(|error| no_key().caused_by(error))?;
    PublicKey::from_text(&text).map_err(|error| no_key().caused_by(error))
}

/// A path as text.
pub(super) fn format_path(path: &Path) -> String {
    path.display().to_string()
}
