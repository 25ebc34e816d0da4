//! The commands, one file each, and what they share.
//!
//! A command fetches data, has `judge` decide, acts on the decision, and returns a report.

pub mod anchor;
pub mod assemble;
mod attachments;
pub mod attest;
pub mod audit;
pub mod compare;
#[cfg(feature = "anchor-evm")]
pub mod contract_votes;
mod difference;
mod early_stop;
pub mod init;
pub mod inspect;
pub mod monitor;
pub mod pack;
pub(crate) mod parent_index;
pub mod promote;
pub(crate) mod publish;
pub mod push;
pub(crate) mod rebuild;
pub mod record;
pub mod sign;
pub(crate) mod status;
pub mod verify;
mod vote_copy;
pub mod withdraw;

pub use crate::compat::ops::root::*;
