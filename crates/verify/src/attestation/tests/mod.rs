//! Hostile bundles, each next to the valid bundle that it was made from. The servers of `quorate-bed` log and timestamp them.
//!
//! They cover what an attacker can make of public votes, and what a careless or malicious builder could sign.

#![allow(clippy::too_many_lines, reason = "tables")]

// Helpers.
mod certificate_fixture;
mod edits;
mod key_fixture;
mod outcomes;
mod samples;
mod signing;

// Tests.
mod certificates;
mod changed_fields;
mod crafted_signatures;
mod decisions;
mod formats;
mod gathered;
mod identities;
mod key_files;
mod log_entries;
mod missing_proofs;
mod rekor_v1;
mod schemes;
mod statements;
mod timestamps;
mod trusted_roots;
mod trusts;
mod watched_signers;
mod witnesses;
mod wycheproof;
