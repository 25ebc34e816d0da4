//! `verify` and the other commands that judge an image, and the policy.

mod agreement;
mod example_policies;
mod explain_split;
mod git_refs;
mod html_report;
mod image_user;
mod inspect;
mod packs;
mod page;
pub(crate) mod page_cases;
mod policy_rules;
mod project_changes;
mod refused_release;
mod retired_builders;
mod roles;
mod signed_vectors;
mod status;
mod unread_votes;
mod verify;
mod witnessed_log;
