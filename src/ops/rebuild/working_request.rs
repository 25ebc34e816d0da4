//! How to change a command that names an image, so that `rebuild` knows what to build.

use quorate_types::oci::Reference;

/// Formats the user's command for an image with one change. `None` if the command cannot be printed.
pub(crate) type FormatRequestCallback<'a> = &'a dyn Fn(&Reference, &WorkingRequest) -> Option<String>;

/// A change of a request after which `rebuild` knows what to build.
pub(crate) enum WorkingRequest {
    /// Names the image by the tag of its candidate.
    Candidate(Reference),
    /// States the git tag of the image with `--ref`.
    GitTag(String),
    /// Names only the repository, and so all its recent candidates.
    Repository,
}
