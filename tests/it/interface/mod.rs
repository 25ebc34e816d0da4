//! Input, help, schemas and the manual, for all commands.

mod bad_input;
mod cmd;
mod common_options;
mod docs;
mod examples;
mod explained_words;
mod first_steps;
mod former_variables;
mod fuzz;
mod help_examples;
pub(crate) mod help_pages;
mod input_spellings;
mod man_pages;
mod misplaced_secrets;
mod new_user;
mod open_files;
mod policy_edits;
mod printed_commands;
mod private_keys;
mod quiet;
mod schemas;
mod short_help;
mod snapshots;
mod state_folders;
mod texts;
mod usage_tips;
