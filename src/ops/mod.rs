//! The commands, one file each, and what they share.
//!
//! A command fetches data, lets [`quorate_verify::policy`] decide, acts on the decision, and returns a report.

pub mod anchor;
pub(crate) mod answer;
pub mod assemble;
mod attachments;
pub mod attest;
pub mod audit;
pub mod compare;
pub(crate) mod context;
#[cfg(feature = "anchor-evm")]
pub mod contract_votes;
mod difference;
mod early_stop;
pub(crate) mod image_parts;
pub mod init;
pub mod inspect;
pub(crate) mod log_check;
pub mod monitor;
pub mod pack;
pub(crate) mod parent_index;
pub mod promote;
pub mod push;
pub(crate) mod rebuild;
pub mod record;
pub(crate) mod requirements;
mod shared_checks;
pub mod sign;
pub(crate) mod status;
pub mod verify;
mod vote_copy;
pub mod withdraw;

pub(crate) use answer::answer_from_error;
pub(crate) use image_parts::fetch_required_manifest;
pub(crate) use shared_checks::SharedChecks;

pub use crate::compat::ops::root::*;
