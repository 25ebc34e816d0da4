//! The commands, one file each, and what they share.
//!
//! A command fetches data, lets [`crate::policy`] decide, acts on the decision, and returns a report.

pub mod anchor;
pub(crate) mod answer;
pub mod assemble;
mod assemble_sources;
mod attachment_copy;
mod attachment_search;
pub mod attest;
pub mod audit;
mod audit_signatures;
pub(crate) mod cluster_pods;
pub mod compare;
pub(crate) mod context;
#[cfg(feature = "anchor-evm")]
pub mod contract_votes;
mod copy;
mod difference;
mod early_stop;
mod explain;
pub(crate) mod image_parts;
pub mod init;
pub mod inspect;
pub(crate) mod log_check;
mod log_search;
mod log_writer;
pub mod monitor;
pub mod pack;
pub(crate) mod parent_index;
pub mod promote;
pub mod push;
pub(crate) mod rebuild;
pub mod record;
pub(crate) mod requirements;
pub mod sign;
pub mod verify;
pub mod withdraw;

pub(crate) use answer::answer_from_error;
pub(crate) use image_parts::fetch_required_manifest;

pub use crate::compat::ops::root::*;
