//! `--vote-store`: keeps the votes and trusted roots of all replicas in the Kubernetes API.
//!
//! Requests are answered from the replica's own folder, so they never wait for the API. One task keeps the folder and
//! the store equal:
//!
//! - It watches the store, and adds the votes of each entry to the folder. A deleted entry changes nothing there.
//! - It writes each entry that lacks votes of the folder. A write names the resource version that was just imported,
//!   so it cannot overwrite the votes of another replica.
//! - It deletes the entries that exceed the limits. One entry has all votes on an image, so a dissent leaves only
//!   together with the votes that it blocks.
//!
//! Votes prove themselves, but the times and tags in an entry do not. So replicas sign their entries, and take only
//! verified dissents from other entries.

pub mod audit_dissents;
mod client;
mod entry;
mod import;
pub(super) mod sync;

pub(super) use client::KubernetesVoteStore;
pub use client::fetch_kept_parts;

/// The entries in one page of a list. Even the largest objects then fit into a response.
const ENTRIES_PER_PAGE: usize = 40;
