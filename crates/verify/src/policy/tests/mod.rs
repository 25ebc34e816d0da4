//! The tests of the decision and of the tag plan as a whole, and their sample data.

mod addresses;
mod approvals;
mod complete_checks;
mod dissents;
mod explanations;
mod model_rules;
mod newest_releases;
mod one_builder;
mod predictions;
mod promotions;
mod props;
mod random;
mod rebuild_plans;
mod refusals;
mod release_tags;
mod repairs;
mod sample_changes;
pub(crate) mod samples;
mod scheduled_jobs;
mod second_model;
mod selection;
mod small_world;
mod stated_versions;
mod tag_rules;
mod tag_searches;
pub(crate) mod vectors;
mod verdicts;
