//! The settings of `assemble`.

use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::handover::ImageSource;
use quorate_image::release::ReleaseRequirements;
use quorate_image::{Annotations, ImageStore};

/// The media type of an index.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IndexType {
    /// An OCI image index.
    Oci,
    /// Docker's manifest list.
    Docker,
}

/// The inputs of `assemble`.
#[derive(Debug)]
pub(crate) struct AssembleRequest {
    /// The destination of the index.
    pub(crate) store: ImageStore,
    /// The tags of the index. Without tags, the index is written only by digest.
    pub(crate) tags: Vec<CandidateTag>,
    /// The images. Images from other locations are copied to the destination.
    pub(crate) sources: Vec<ImageSource>,
    /// The required platforms and commit.
    pub(crate) expected: ReleaseRequirements,
    /// Annotations of the index and its descriptors.
    pub(crate) annotations: Annotations,
    /// The media type of the index. The default is OCI, with a fallback to Docker's type if the registry
    /// refuses an OCI index of Docker manifests.
    pub(crate) index_type: Option<IndexType>,
    /// Whether to read the layers as well.
    pub(crate) check_content: bool,
    /// Whether to write nothing.
    pub(crate) dry_run: bool,
}
