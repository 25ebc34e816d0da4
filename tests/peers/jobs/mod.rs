//! The CI jobs, on real forges and runners.

pub(crate) mod actions;
pub(crate) mod build_scripts;
pub(crate) mod ci_builder;
pub(crate) mod current_policy;
mod first_month;
pub(crate) mod first_releases;
pub(crate) mod forge;
pub(crate) mod forge_project;
pub(crate) mod gitea;
pub(crate) mod gitlab;
mod gitlab_api;
pub(crate) mod handed_over;
pub(crate) mod hosted_runner;
pub(crate) mod hostile_build;
pub(crate) mod late_votes;
pub(crate) mod logged_releases;
pub(crate) mod manual;
pub(crate) mod merge_job;
mod merge_project;
pub(crate) mod new_platform;
pub(crate) mod next_recipe;
pub(crate) mod nix_matrix;
pub(crate) mod page_upload;
pub(crate) mod printed_jobs;
mod raised_quorum;
mod untidy_project;
