//! The plain settings of `assemble`.

use std::path::Path;
use std::str::FromStr;

use quorate_image::ImageStore;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Reference, Repository, Tag, TagOrDigest};

use crate::cli::policy_loader::PolicyRequest;
use crate::cli::value_parsers::parse_image_name;
use crate::ops::assemble::options::AssembleOptions;

pub(super) const DIGEST_NOT_ALLOWED: &str =
    "the images determine the digest of the index; use a repository or a tag";

/// What the user has decided about an index.
pub(super) struct AssembleSettings<'a> {
    pub(super) policy: PolicyRequest<'a>,
    pub(super) options: AssembleOptions<'a>,
    pub(super) target: &'a IndexDestination,
    pub(super) typed_tags: Vec<TagArg>,
    pub(super) prints_raw_index: bool,
    pub(super) digest_file: Option<&'a Path>,
    pub(super) metadata_file: Option<&'a Path>,
}

#[derive(Clone)]
pub(super) struct IndexDestination {
    pub(super) store: ImageStore,
    pub(super) tag: Option<Tag>,
    /// Whether the argument names an image by its digest, which is an error.
    pub(super) has_digest: bool,
    /// The argument as it was typed.
    pub(super) typed: String,
}

/// A value of `--tag`. A whole image name is only read to print the command that works.
#[derive(Debug, Clone)]
pub(super) struct TagArg {
    pub(super) repository: Option<Repository>,
    pub(super) tag: Tag,
}

impl FromStr for TagArg {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        match (text.parse(), parse_image_name(text)) {
            (Ok(tag), _) => Ok(Self { repository: None, tag }),
            (_, Ok(Reference { repository, target: TagOrDigest::Tag(tag) })) => {
                Ok(Self { repository: Some(repository), tag })
            }
            (Err(error), _) => Err(error),
        }
    }
}
