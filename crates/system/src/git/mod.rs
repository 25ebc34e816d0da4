//! Runs git, because a parser of `.git` would get worktrees, submodules, replaced objects and ownership wrong.
//!
//! Each caller prepares a command with the isolation that it needs, and [`GitRun`] runs it.
//!
//! | file | job |
//! |---|---|
//! | `run`, `failure` | one run of git, and why it has failed |
//! | `remote` | requests to another repository: stalls, outages and passwords |
//! | `checkout` | questions about the current checkout |
//! | `remote_refs` | questions about another repository |

mod checkout;
mod failure;
mod remote;
mod remote_refs;
mod run;

pub use checkout::*;
pub use failure::{GitFailure, GitFailureKind};
pub use remote::GitRemote;
pub use remote_refs::*;
pub use run::{GitRun, object_format_variable};
pub(crate) use run::{new_git_command, read_offline, read_offline_text};
