//! `init`: writes a policy and a workflow for a project that has none.

mod build_script;
mod builder_key;
mod detect;
pub(crate) mod earlier_setup;
mod forge_settings;
mod fresh_copies;
pub(crate) mod new_files;
mod pieces;
mod plan;
mod previous_release;
mod private_sigstore;
mod request;
mod search;
mod settings;

pub(crate) use self::detect::DetectedProject;
pub(crate) use self::detect::{detect_project_home, find_checkout};
pub(crate) use self::forge_settings::ForgeApi;
pub(crate) use self::fresh_copies::{FreshCopies, list_forges_with_copies};
pub(crate) use self::pieces::{ProgramOrigin, pin_published_workflows};
pub(crate) use self::plan::InitPlan;
pub(crate) use self::plan::require_files_absent;
pub(crate) use self::private_sigstore::PrivateSigstore;
pub(crate) use self::request::{InitRequest, InitScope, MissingValue};
pub(crate) use self::search::{detect_forge, is_named_like_dockerfile};
pub(crate) use self::settings::InitSettings;
