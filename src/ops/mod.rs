//! The commands, one file each, and what they share.
//!
//! A command fetches data, has `judge` decide, acts on the decision, and returns a report.

pub(crate) mod anchor;
pub(crate) mod assemble;
mod attachments;
pub(crate) mod attest;
pub(crate) mod audit;
pub(crate) mod broken_policy;
mod builder_reports;
pub(crate) mod compare;
#[cfg(feature = "anchor-evm")]
pub(crate) mod contract_votes;
mod difference;
mod early_stop;
pub(crate) mod init;
pub(crate) mod inspect;
pub(crate) mod monitor;
pub(crate) mod pack;
pub(crate) mod parent_index;
pub(crate) mod promote;
pub(crate) mod publish;
pub(crate) mod push;
pub(crate) mod ready;
pub(crate) mod rebuild;
pub(crate) mod record;
pub(crate) mod release_search;
pub(crate) mod sign;
pub(crate) mod status;
pub(crate) mod verify;
mod vote_copy;
pub(crate) mod withdraw;
