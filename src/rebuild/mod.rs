//! The parts of `quorate rebuild` that run other programs or use the disk.
//!
//! ```text
//! mirror             the refs of a git repository, and fresh checkouts
//! machine            one build, within limits of time and disk space
//!   sandbox          by a command
//!   flake_build      by a flake
//!   nix, nix_store   the Nix of this machine, and the origin of its store paths
//! programs           runs git, Nix and the sandbox
//! output             the folder of a build, read as untrusted input
//! state              results, failures and notifications of earlier runs
//! work_list          the jobs that the signing half passes to the building half
//! ```

mod flake_build;
pub(crate) mod job;
pub(crate) mod machine;
pub(crate) mod mirror;
pub(crate) mod nix;
mod nix_store;
pub(crate) mod output;
mod programs;
pub(crate) mod sandbox;
pub(crate) mod state;
pub(crate) mod work_list;

use std::io;
use std::path::Path;

use crate::error::Error;

/// Makes the error for a file or folder that cannot be written.
pub(crate) fn unwritable(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| {
        Error::undecided(format!("cannot write `{}`", path.display()))
            .because(error)
            .hint("check the free disk space and the permissions, then run the command again")
    }
}
