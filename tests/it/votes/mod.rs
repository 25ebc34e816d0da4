//! Signing votes, and verifying their bundles.

pub(crate) mod attest;
pub(crate) mod certificate_bundles;
pub(crate) mod hostile_bundles;
pub(crate) mod keyless;
mod lasting_dissent;
mod library;
mod many_votes;
mod moved_project;
mod recorded_bundles;
mod transparency;
pub(crate) mod tuf_trusted_root;
pub(crate) mod vote_repositories;
pub(crate) mod vote_tags;
pub(crate) mod wycheproof;
