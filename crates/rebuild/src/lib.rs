//! The parts of `quorate rebuild` that run other programs or use the disk.
//!
//! ```text
//! mirror             the refs of a git repository, and fresh checkouts
//!   mirror_settings  resets its hooks and settings
//! source_check       the signature and the branch of a release, with signer_keys
//! checkout           their submodules, LFS files and file modes
//! machine            one build, within limits of time and disk space
//!   build_order      what is built
//!   disk_space       what is removed if space is missing, by the measure of free_space
//!   requirements     what the machine needs, and the fix for each fault
//!   sandbox          by a command
//!   id_mapping       its users and groups
//!   nix              by a flake, in a Nix store of its own
//!   machine_view     shows Nix only what it needs, and lets it write only to its own folders
//! programs, git      run git, Nix and the sandbox
//! output             the folder of a build, read as untrusted input
//! job_folder         recognises the folders of earlier jobs without a state
//! removal            removes such folders
//! log_writer         writes the log of a build, up to a limit
//! build_log          the lines that explain a failed build
//! failure_hint       its cause, and the next step
//! state              results, failures and notifications of earlier runs
//! unwritable         the errors for a full or read-only folder
//! work_list          the jobs that the signing half passes to the building half
//! ```
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod build_log;
pub mod build_order;
mod checkout;
pub mod committed_files;
pub mod disk_space;
pub mod failure_hint;
mod free_space;
mod git;
pub mod id_mapping;
pub mod job;
pub mod job_folder;
mod log_writer;
pub mod machine;
mod machine_view;
pub mod mirror;
mod mirror_settings;
pub mod nix;
pub mod output;
mod programs;
pub mod removal;
mod requirements;
pub mod sandbox;
pub mod signer_keys;
pub mod source_check;
mod source_signature;
pub mod state;
mod unwritable;
pub mod work_list;

pub use unwritable::{is_disk_full, unwritable_path_error};
