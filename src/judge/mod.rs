//! The steps from a registry to a verdict, which the commands and the webhook share.
//!
//! This code only reads. The rules are in [`quorate_verify`].
//!
//! | file | job |
//! |---|---|
//! | `context`, `image_parts` | fetches an image and its votes, and judges them |
//! | `log_check`, `contract_check` | asks the release logs and contracts of the policy |
//! | `tagged_release`, `version_tags` | reads the release under a tag |
//! | `requirements` | the caller's additions to the policy |
//! | `shared_checks` | results that many verdicts of one run need |
//! | `answer` | a verdict or an error in one line |

pub(crate) mod answer;
pub(crate) mod context;
#[cfg(feature = "anchor-evm")]
pub(crate) mod contract_check;
pub(crate) mod image_parts;
pub(crate) mod log_check;
pub(crate) mod requirements;
pub(crate) mod shared_checks;
pub(crate) mod tagged_release;
pub(crate) mod version_tags;
