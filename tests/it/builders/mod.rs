//! `init`, CI jobs and the second builder.

mod bad_days;
mod build_settings;
pub(crate) mod checkout;
mod ci;
pub(crate) mod fake_nix;
mod first_policy;
mod git_forms;
mod init;
mod init_choices;
mod init_derivation;
mod init_existing;
mod init_old_job;
mod init_parts;
mod init_pieces;
mod init_proposal;
mod rebuild;
mod rebuild_access;
mod rebuild_layers;
mod rebuild_named_image;
mod rebuild_options;
mod rebuild_search;
mod rebuild_state;
mod rebuild_submodules;
mod rebuild_votes;
mod services;
