//! The policy in the current folder, which protects its tags from `push` and `assemble`.

use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use super::session::CommandSession;
use crate::ops::broken_policy::BrokenPolicy;

/// The policy in the current folder, or its text if it does not load. `None` without that file.
pub(super) fn read_folder_policy(
    session: &CommandSession,
) -> Result<Option<Result<Policy, BrokenPolicy>>, Error> {
    let Some(path) = files::find_default_policy() else { return Ok(None) };
    let error = match session.read_policy(&path) {
        Ok(policy) => return Ok(Some(Ok(policy))),
        Err(error) => error,
    };

    let Ok(bytes) = files::read_file(&path) else { return Err(error) };
    Ok(Some(Err(BrokenPolicy { text: String::from_utf8_lossy(&bytes).into_owned(), error })))
}
