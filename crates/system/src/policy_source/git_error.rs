//! The error of a failed run of git in the checkout.

use quorate_types::error::Error;

use crate::git::GitFailure;

/// The error if `git` fails in the checkout.
pub(super) fn to_git_error(why: GitFailure) -> Error {
    Error::undecided("cannot read the checkout for the policy").caused_by(why)
}
