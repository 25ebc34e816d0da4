//! The inputs of `push`.

use quorate_storage::build_output::BuildOutput;
use quorate_storage::outgoing_image::PrepareOptions;
use quorate_types::oci::{NixSystem, Repository, Tag};
use quorate_verify::policy::Policy;

use crate::ops::broken_policy::BrokenPolicy;

/// An image to push, and its targets.
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(crate) struct PushRequest {
    /// The result of the build.
    pub(crate) source: BuildOutput,
    /// Each repository once, with the tags that the image gets there.
    pub(crate) targets: Vec<(Repository, Vec<Tag>)>,
    /// The platform suffix to add to each tag.
    pub(crate) suffix: Option<PlatformTagSuffix>,
    /// The system of the build, if the user named it.
    pub(crate) system: Option<NixSystem>,
    /// How the result of the build is read.
    pub(crate) how: PrepareOptions,
    /// Whether the user chose no compression. Then layers get gzip, unless the build has its own manifest, or a tag
    /// already names the image in another form.
    pub(crate) usual: bool,
    /// Whether layers are compressed with zstd.
    pub(crate) zstd: bool,
    /// Whether layers are skipped that this machine has compressed or checked before.
    pub(crate) reuse: bool,
    /// The policy whose release tags are refused.
    pub(crate) policy: Option<Policy>,
    /// Takes the place of a policy in the current folder that does not load.
    pub(crate) broken_policy: Option<BrokenPolicy>,
    /// Whether to contact no registry.
    pub(crate) dry_run: bool,
}

/// The form of the platform at the end of a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PlatformTagSuffix {
    /// `amd64`.
    Architecture,
    /// `x86_64-linux`.
    System,
}
