//! The plain settings of `assemble`.

use std::path::Path;
use std::str::FromStr;

use quorate_image::ImageStore;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Reference, Repository, Tag, TagOrDigest};

use crate::cli::policy_loader::PolicyRequest;
use crate::cli::value_parsers::parse_image_name;
use crate::ops::assemble::options::AssembleOptions;

pub(in crate::cli) const DIGEST_NOT_ALLOWED: &str =
    "the images determine the digest of the index; use a repository or a tag";

/// What the user has decided about an index.
pub(in crate::cli) struct AssembleSettings<'a> {
    pub(in crate::cli) policy: PolicyRequest<'a>,
    pub(in crate::cli) options: AssembleOptions<'a>,
    pub(in crate::cli) target: &'a IndexDestination,
    pub(in crate::cli) typed_tags: Vec<TagArg>,
    pub(in crate::cli) prints_raw_index: bool,
    pub(in crate::cli) digest_file: Option<&'a Path>,
    pub(in crate::cli) metadata_file: Option<&'a Path>,
}

#[derive(Clone)]
pub(in crate::cli) struct IndexDestination {
    pub(in crate::cli) store: ImageStore,
    pub(in crate::cli) tag: Option<Tag>,
    /// Whether the argument names an image by its digest, which is an error.
    pub(in crate::cli) has_digest: bool,
    /// The argument as it was typed.
    pub(in crate::cli) typed: String,
}

/// A value of `--tag`. A whole image name is only read to print the command that works.
#[derive(Debug, Clone)]
pub(in crate::cli) struct TagArg {
    pub(in crate::cli) repository: Option<Repository>,
    pub(in crate::cli) tag: Tag,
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
