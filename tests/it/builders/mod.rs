//! `init`, CI jobs and the second builder.

mod bad_days;
mod build_settings;
pub(crate) mod ci;
pub(crate) mod init;
pub(crate) mod init_choices;
pub(crate) mod init_derivation;
pub(crate) mod init_existing;
mod init_old_job;
mod init_parts;
mod init_proposal;
pub(crate) mod rebuild;
pub(crate) mod rebuild_access;
mod rebuild_named_image;
mod rebuild_search;
pub(crate) mod rebuild_submodules;
mod services;
