//! The files that `init` generates: the policy, the release workflow and the build script.
//!
//! These files control releases, and inputs such as remote URLs are untrusted. Names are therefore parsed
//! into types that cannot contain quotes, line breaks or expressions.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

mod build_script;
mod derived;
mod existing;
pub mod first_policy;
mod flake;
mod flake_outputs;
mod forge;
mod home;
mod linked_sources;
mod pieces;
mod policy;
mod project;
mod release_branch;
mod release_tags;
mod secrets;
mod tag_options;
mod tag_rules;
mod tag_trigger;
mod template;
mod variant;
mod workflow;

pub use build_script::{BUILD_SCRIPT, BUILD_SCRIPT_COMMAND, BUILDKIT_VERSION};
pub use derived::{
    BuildChoice, BuildMethod, DerivedSetting, ExistingReleaseJobs, SeparatePush, SettingOption,
    SettingSource, UnclearBuild, have_same_name, is_named_like_project, list_flake_builds,
};
pub use existing::{
    DockerfileBuild, ExistingBuild, ExistingCiJobs, FileLine, LatestTagState, OldStep, PushingLineKind,
};
pub use flake::{FlakeImage, find_flake_images};
pub use flake_outputs::{FlakeOutputError, FlakeOutputs};
pub use forge::{Forge, SIGNING_RUNNER_LABEL, UnknownForgeError};
pub use home::{ForgeRepository, ForgeRepositoryError};
pub use linked_sources::SubmodulesAndLfsFiles;
pub use pieces::{FlakePackage, FlakePackageError, WorkflowSource, WorkflowSourceError};
pub use project::{BasicSettings, ExistingWorkflows, ProjectError, ProjectSettings};
pub use release_branch::ReleaseBranch;
pub use release_tags::GitTagFormat;
pub use secrets::CiSecret;
pub use tag_options::{GitTagPattern, ImageTagPrefix};
pub use tag_rules::ReleaseRules;
pub use variant::ImageVariant;
pub use workflow::list_required_secrets;

/// The path of the policy, from the top of the checkout.
pub const POLICY_PATH: &str = "quorate.toml";

/// The trusted root of a private Sigstore, from the top of the checkout.
pub const TRUSTED_ROOT_PATH: &str = "trusted_root.json";

/// The services of a private Sigstore, from the top of the checkout.
pub const SIGNING_CONFIG_PATH: &str = "signing_config.json";

/// A file to be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GeneratedFile {
    /// The path from the top of the checkout.
    pub path: String,
    /// The contents of the file.
    pub text: String,
}

impl ProjectSettings {
    /// The policy and the release workflow.
    pub fn generate_files(&self) -> [GeneratedFile; 2] {
        [
            GeneratedFile { path: POLICY_PATH.to_owned(), text: self.generate_policy() },
            GeneratedFile {
                path: self.workflow_path.clone(),
                text: workflow::generate_release_workflow(self),
            },
        ]
    }
}
