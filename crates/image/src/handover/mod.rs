//! The files that build jobs pass to `assemble` and `attest`: digest files, metadata of buildx and
//! `docker/metadata-action`, `.env` files and plans.
//!
//! These files are untrusted. They are parsed strictly, and their claims are compared with the images.

mod descriptor;
mod digest_name;
mod docker_metadata;
mod env;
mod plan;
mod pushed;

use std::collections::BTreeMap;
use std::fmt;

pub use descriptor::{parse_image_source, parse_image_sources};
pub use digest_name::{parse_digest_file, parse_digest_file_name};
pub use docker_metadata::DockerMetadata;
pub use env::{ImageEnvFile, parse_env_file};
pub use plan::AssemblyPlan;
pub use pushed::PushedImageId;
use quorate_types::oci::reference::add_default_registry;
use quorate_types::oci::{Descriptor, Digest, Platform, Reference, Repository};

use crate::ImageLocation;

/// An image for an index, with its expected properties.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageSource {
    /// The location of the image.
    pub place: ImageLocation,
    /// The expected properties of the image.
    pub stated: StatedImageProperties,
}

/// The properties of an image according to a file, a plan or an index. Missing values are not checked.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StatedImageProperties {
    /// The platform of the image.
    pub platform: Option<Platform>,
    /// The media type of the manifest.
    pub media_type: Option<String>,
    /// The size of the manifest in bytes.
    pub size: Option<u64>,
    /// Annotations for the image's descriptor in the index.
    pub annotations: BTreeMap<String, String>,
    /// The name of the file with these values, for messages.
    pub by: Option<String>,
}

/// A file of a build job is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct HandoverFileError(String);

impl HandoverFileError {
    fn new(reason: impl fmt::Display) -> Self {
        Self(reason.to_string())
    }
}

impl From<ImageLocation> for ImageSource {
    fn from(place: ImageLocation) -> Self {
        Self { place, stated: StatedImageProperties::default() }
    }
}

impl ImageSource {
    /// The image that a file names by its digest.
    fn in_repository(repository: &Repository, digest: Digest, stated: StatedImageProperties) -> Self {
        Self { place: ImageLocation::Registry(repository.at_digest(digest)), stated }
    }
}

impl From<&Descriptor> for StatedImageProperties {
    /// Copies the platform, the media type and the size, but not the annotations.
    fn from(descriptor: &Descriptor) -> Self {
        Self {
            platform: descriptor.platform.clone(),
            media_type: Some(descriptor.media_type.clone()),
            size: Some(descriptor.size),
            annotations: BTreeMap::new(),
            by: None,
        }
    }
}

/// Returns the repository of one name in the `image.name` field of buildx.
fn parse_image_name(name: &str) -> Option<Repository> {
    parse_repository(&add_default_registry(name))
}

fn parse_repository(name: &str) -> Option<Repository> {
    let tagged = name.parse::<Reference>().map(|reference| reference.repository);
    tagged.or_else(|_| name.parse()).ok()
}
