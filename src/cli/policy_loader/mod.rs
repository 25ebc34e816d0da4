//! Loads the policy of each command (invariant 9). A command states its need, and gets the policy together with its source.
//!
//! | file | job |
//! |---|---|
//! | `need` | the table: where the policy of each need comes from, and what a doubt means |
//! | `request` | the steps from the options to the policy |
//! | `source` | the selected source, from which the trusted root comes too |
//! | `doubts` | the signs that a source may not have the project's current policy |
//! | `file`, `url` | a policy on the disk |
//! | `missing` | the errors of a command without a policy |

mod doubts;
mod file;
mod missing;
mod need;
mod request;
mod source;
mod url;

pub(super) use file::{print_policy_warnings, read_policy_file, read_policy_silently};
pub(super) use need::{DEFAULT_POLICY, PolicyNeed};
pub(super) use request::{LoadedPolicy, PolicyRequest};
pub(super) use source::SelectedSource;
