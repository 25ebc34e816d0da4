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
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod answer;
pub mod context;
#[cfg(feature = "anchor-evm")]
pub mod contract_check;
pub mod image_parts;
pub mod log_check;
pub mod requirements;
pub mod shared_checks;
pub mod tagged_release;
pub mod version_tags;
