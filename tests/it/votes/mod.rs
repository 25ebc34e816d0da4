//! Signing votes, and reading them. The hostile bundles are in `crates/verify/src/attestation/tests/`.

mod attest;
mod differing_build;
mod digest_folder;
mod keyless;
mod lasting_dissent;
mod library;
mod many_votes;
mod moved_project;
mod other_nar_hash;
pub(crate) mod other_tool;
mod slips;
mod transparency;
mod tuf_trusted_root;
mod uncounted_votes;
mod vote_repositories;
mod vote_tags;
