//! Checks which images may form one release index. `assemble` uses these checks.

use std::collections::{BTreeMap, BTreeSet};

use super::attachment::BUILDKIT_REFERENCE_TYPE;
use super::handover::Stated;
use super::index::IndexError;
use super::layer::Machine;
use super::{
    Annotations, Config, Descriptor, Digest, ImageIndex, Manifest, Place, Platform, Reference, System,
    Target, media_type,
};
pub use crate::reason::Fault;

/// The label or manifest annotation that names the source commit (image-spec, `annotations.md`).
const REVISION: &str = "org.opencontainers.image.revision";
/// The most indexes around an index inside a source.
const MAX_NESTING: usize = 4;

/// Why the images cannot form a release. The detail names the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Refusal {
    /// The kind, with its code and hint.
    pub fault: Fault,
    /// The reason in words.
    pub detail: String,
}

/// An image whose manifest and configuration have been read.
#[derive(Debug, Clone)]
pub struct Image {
    /// The source that names or contains the image.
    pub place: Place,
    /// Its manifest.
    pub manifest: Manifest,
    /// Its configuration.
    pub config: Config,
    descriptor: Descriptor,
    platform: Platform,
    revisions: BTreeSet<String>,
}

/// Requirements for the release.
#[derive(Debug, Clone, Default)]
pub struct Expected {
    /// The required and the optional platforms.
    pub platforms: Option<Platforms>,
    /// The commit that every image must state.
    pub commit: Option<String>,
}

/// Platforms of a release.
#[derive(Debug, Clone)]
pub struct Platforms {
    /// Platforms that the release must have.
    pub required: BTreeSet<Platform>,
    /// Platforms that the release may have in addition.
    pub optional: BTreeSet<Platform>,
    /// The source of the requirement: `--platforms`, or the policy.
    pub by: &'static str,
}

/// The children of an index, divided into images and other artifacts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Flattened {
    /// Images.
    pub images: Vec<Descriptor>,
    /// BuildKit's attestations and other artifacts, which are left out.
    pub attestations: Vec<Descriptor>,
}

/// The entries of an index, by their descriptors.
#[doc(hidden)]
#[derive(Debug)]
pub struct IndexEntries {
    /// Manifests that may be images.
    pub images: Vec<Descriptor>,
    /// Indexes inside the index.
    pub indexes: Vec<Descriptor>,
    /// BuildKit's attestations and other artifacts.
    pub artifacts: Vec<Descriptor>,
}

/// Whether an entry of an index states a platform that an image can run on.
fn has_platform(child: &Descriptor) -> bool {
    child.platform.as_ref().is_some_and(|p| (p.os(), p.architecture()) != ("unknown", "unknown"))
}

/// Whether an entry of an index is an artifact that some tools list there, such as an SBOM or a signature. An entry with
/// a platform is never left out: another tool could run it.
#[doc(hidden)]
pub fn is_artifact(child: &Descriptor, manifest: &[u8]) -> bool {
    !has_platform(child) && Manifest::parse(manifest.to_vec()).is_ok_and(|manifest| !manifest.is_image())
}

/// The refusal of an index that lists no image.
#[doc(hidden)]
pub fn without_images(place: &Place) -> Refusal {
    Refusal { fault: Fault::NotAnImage, detail: format!("`{place}` is an index without images") }
}

fn refuse<T>(fault: Fault, place: &Place, why: impl std::fmt::Display) -> Result<T, Refusal> {
    Err(Refusal { fault, detail: format!("`{place}` {why}") })
}

/// The refusal of an image that lacks a part.
pub fn absent(place: &Place, part: Digest) -> Refusal {
    Refusal { fault: Fault::Malformed, detail: format!("`{place}` names {part}, which is absent") }
}

/// Compares a fetched manifest or index with its descriptor.
pub fn as_stated(place: &Place, stated: &Stated, media_type: &str, size: usize) -> Result<(), Refusal> {
    if let Some(claimed) = stated.media_type.as_deref().filter(|claimed| *claimed != media_type) {
        return refuse(
            Fault::DescriptorMismatch,
            place,
            format_args!("is of type `{media_type}`, but its descriptor has `{claimed}`"),
        );
    }
    match stated.size.filter(|claimed| *claimed != size as u64) {
        Some(claimed) => refuse(
            Fault::DescriptorMismatch,
            place,
            format_args!("has {size} bytes, but its descriptor has {claimed}"),
        ),
        None => Ok(()),
    }
}

/// Divides the children of an index into images, and artifacts that are known by their descriptors. An index inside the
/// index is refused.
pub fn flatten(place: &Place, bytes: Vec<u8>) -> Result<Flattened, Refusal> {
    let IndexEntries { images, artifacts, .. } = divide_entries(place, bytes, MAX_NESTING)?;
    if images.is_empty() {
        return Err(without_images(place));
    }
    Ok(Flattened { images, attestations: artifacts })
}

/// Divides the entries of an index by their descriptors. `nesting` is the number of indexes around this index.
#[doc(hidden)]
pub fn divide_entries(place: &Place, bytes: Vec<u8>, nesting: usize) -> Result<IndexEntries, Refusal> {
    let index = match ImageIndex::parse(bytes) {
        Ok(index) => index,
        Err(error) => return refuse(Fault::Malformed, place, format_args!("is malformed: {error}")),
    };
    let mut entries = IndexEntries { images: Vec::new(), indexes: Vec::new(), artifacts: Vec::new() };
    for child in index.manifests {
        let (is_manifest, is_index) =
            (media_type::is_manifest(&child.media_type), media_type::is_index(&child.media_type));
        // A manifest is only left out if it has both the platform `unknown` and BuildKit's annotation.
        let is_attestation =
            child.platform.is_some() && child.annotations.contains_key(BUILDKIT_REFERENCE_TYPE);
        if !has_platform(&child) && (is_attestation || !(is_manifest || is_index)) {
            entries.artifacts.push(child);
        } else if is_manifest {
            entries.images.push(child);
        } else if !is_index {
            let why =
                format_args!("is an index that contains {} of type `{}`", child.digest, child.media_type);
            return refuse(Fault::NotAnImage, place, why);
        } else if nesting < MAX_NESTING {
            entries.indexes.push(child);
        } else {
            return refuse(
                Fault::Nested,
                place,
                format_args!("contains the index {}, which is nested too deeply", child.digest),
            );
        }
    }
    Ok(entries)
}

/// The requirement that the entry of an inner index places on its images: its platform, if it states one.
#[doc(hidden)]
pub fn inherit_platform(index: &Descriptor) -> Stated {
    Stated { platform: index.platform.clone().filter(|_| has_platform(index)), ..Stated::default() }
}

/// Reads the manifest of an image.
pub fn manifest(place: &Place, bytes: Vec<u8>) -> Result<Manifest, Refusal> {
    let manifest = match Manifest::parse(bytes) {
        Ok(manifest) => manifest,
        Err(error) => return refuse(Fault::Malformed, place, format_args!("is malformed: {error}")),
    };
    if manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type) {
        return refuse(Fault::NotAnImage, place, "is an artifact, not an image");
    }
    if let Some(layer) = manifest.layers.iter().find(|layer| layer.has_urls) {
        return refuse(Fault::Malformed, place, format_args!("has the layer {} with `urls`", layer.digest));
    }
    Ok(manifest)
}

impl Image {
    /// Creates an image, and compares its platform with the tag suffix and the descriptors.
    ///
    /// # Errors
    /// When one of them is for another platform, or no system builds for it.
    pub fn new(
        place: &Place,
        stated: &[&Stated],
        manifest: Manifest,
        config: Option<&[u8]>,
    ) -> Result<Self, Refusal> {
        let Some(config) = config else { return Err(absent(place, manifest.config.digest)) };
        let config = match Config::parse(config) {
            Ok(config) => config,
            Err(error) => {
                return refuse(
                    Fault::Malformed,
                    place,
                    format_args!("has a malformed configuration: {error}"),
                );
            }
        };
        let platform = platform(place, stated, &config)?;
        let revision = |of: &BTreeMap<String, String>| of.get(REVISION).cloned();
        Ok(Self {
            place: place.clone(),
            descriptor: Descriptor {
                annotations: stated.iter().flat_map(|stated| stated.annotations.clone()).collect(),
                ..manifest.descriptor()
            },
            platform,
            revisions: [revision(&config.labels), revision(&manifest.annotations)]
                .into_iter()
                .flatten()
                .collect(),
            manifest,
            config,
        })
    }
}

impl Image {
    /// Checks that the image has a program for its platform. `programs` has one program of the layers for each machine.
    /// Programs for other machines are allowed in addition, because an image may contain firmware or test data.
    ///
    /// # Errors
    /// When there are programs, and none for the platform.
    pub fn runs(&self, programs: &BTreeMap<Machine, String>) -> Result<(), Refusal> {
        let machine = System::for_platform(&self.platform).map(System::machine);
        match programs.first_key_value() {
            Some((other, program)) if machine.is_none_or(|machine| !programs.contains_key(&machine)) => {
                refuse(
                    Fault::Programs,
                    &self.place,
                    format_args!("is an image for {}, but its `{program}` is for {other}", self.platform),
                )
            }
            _ => Ok(()),
        }
    }
}

/// The platform of an image, from its configuration. If the configuration has no variant, the tag or the descriptor
/// names it.
fn platform(place: &Place, stated: &[&Stated], config: &Config) -> Result<Platform, Refusal> {
    let tag = match place {
        Place::Registry(Reference { target: Target::Tag(tag), .. }) => Some(tag.clone()),
        Place::Registry(_) => None,
        Place::Layout(reference) => reference.entry.tag(),
    };
    let suffix = tag.and_then(|tag| System::from_tag_suffix(tag.as_str())).map(|system| system.platform());
    if let Some(suffix) = suffix.as_ref().filter(|suffix| !config.fits(suffix)) {
        return refuse(
            Fault::SuffixMismatch,
            place,
            format_args!("is named for {suffix}, but is an image for {}", config.platform),
        );
    }
    let mut named = suffix;
    for claimed in stated.iter().filter_map(|stated| stated.platform.as_ref()) {
        let is = named.as_ref().unwrap_or(&config.platform);
        // Even if the config has no variant, the tag and the descriptors must agree on one.
        if !config.fits(claimed) || named.as_ref().is_some_and(|named| named != claimed) {
            return refuse(
                Fault::PlatformMismatch,
                place,
                format_args!("is handed over for {claimed}, but is an image for {is}"),
            );
        }
        named = Some(claimed.clone());
    }
    known(place, named.unwrap_or_else(|| config.platform.clone()))
}

fn known(place: &Place, platform: Platform) -> Result<Platform, Refusal> {
    if System::for_platform(&platform).is_none() {
        return refuse(
            Fault::PlatformUnknown,
            place,
            format_args!("is an image for {platform}, which no Nix system builds for"),
        );
    }
    Ok(platform)
}

/// Creates one index of several images. Returns it with the source of each child, in the order of the index.
///
/// # Errors
/// When the images conflict with each other or with `expected`.
pub fn assemble(
    images: &[Image],
    expected: &Expected,
    annotations: &Annotations,
) -> Result<(ImageIndex, Vec<Place>), Refusal> {
    let mut by_digest = BTreeMap::new();
    for image in images {
        if let Some(other) = by_digest.insert(image.descriptor.digest, image) {
            return refuse(
                Fault::DuplicateDigest,
                &image.place,
                format_args!("and `{}` are one image, {}", other.place, image.descriptor.digest),
            );
        }
    }
    let mut by_platform = BTreeMap::new();
    for image in images {
        if let Some(other) = by_platform.insert(&image.platform, image) {
            return refuse(Fault::DuplicatePlatform, &image.place, describe_duplicate(other, image));
        }
    }
    if let Some(wanted) = &expected.platforms {
        complete(wanted, &by_platform)?;
    }
    same_commit(images, expected.commit.as_deref())?;
    if let Some(absent) = annotations.platforms().find(|platform| !by_platform.contains_key(platform)) {
        return Err(Refusal {
            fault: Fault::AnnotationPlatform,
            detail: format!("an annotation is for {absent}, and no image is"),
        });
    }
    let children = by_platform
        .iter()
        .map(|(platform, image)| {
            let mut child = Descriptor { platform: Some((*platform).clone()), ..image.descriptor.clone() };
            child.annotations.extend(annotations.descriptor(platform));
            child
        })
        .collect();
    let index = ImageIndex::assemble(children, annotations.index().clone())
        .map_err(|error: IndexError| Refusal { fault: Fault::Malformed, detail: error.to_string() })?;
    let places = index
        .manifests
        .iter()
        .filter_map(|child| by_digest.get(&child.digest).map(|image| image.place.clone()))
        .collect();
    Ok((index, places))
}

/// Why two images for one platform conflict. The text continues the source of `second`.
fn describe_duplicate(first: &Image, second: &Image) -> String {
    let (platform, one, other) = (&first.platform, first.descriptor.digest, second.descriptor.digest);
    let cause = if first.config.digest == second.config.digest {
        ", which differ only in their compression or manifest"
    } else {
        ""
    };
    if first.place == second.place {
        format!("has two images for {platform}: {one} and {other}{cause}")
    } else {
        format!("and `{}` are both for {platform}: {other} and {one}{cause}", first.place)
    }
}

/// Removes the images of one source that it also has with gzip layers, and returns their digests. All container
/// runtimes can read gzip.
#[doc(hidden)]
pub fn remove_recompressed(images: &mut Vec<Image>) -> Vec<Digest> {
    let is_gzip =
        |image: &Image| image.manifest.layers.iter().all(|layer| layer.media_type.ends_with("gzip"));
    let content = |image: &Image| (image.platform.clone(), image.config.digest);
    let with_gzip: BTreeSet<_> = images.iter().filter(|image| is_gzip(image)).map(content).collect();
    let removed = images.extract_if(.., |image| !is_gzip(image) && with_gzip.contains(&content(image)));
    removed.map(|image| image.descriptor.digest).collect()
}

fn complete(wanted: &Platforms, there: &BTreeMap<&Platform, &Image>) -> Result<(), Refusal> {
    if let Some(missing) = wanted.required.iter().find(|platform| !there.contains_key(platform)) {
        return Err(Refusal {
            fault: Fault::PlatformMissing,
            detail: format!("there is no image for {missing}, which {} requires", wanted.by),
        });
    }
    let allowed =
        |platform: &Platform| wanted.required.contains(platform) || wanted.optional.contains(platform);
    match there.iter().find(|(platform, _)| !allowed(platform)) {
        Some((extra, image)) => refuse(
            Fault::PlatformExtra,
            &image.place,
            format_args!("is an image for {extra}, which {} does not allow", wanted.by),
        ),
        None => Ok(()),
    }
}

/// Checks that the images name the same commit. An image may omit its commit, unless `commit` is given.
fn same_commit(images: &[Image], commit: Option<&str>) -> Result<(), Refusal> {
    let shown = |revision: &str| revision.chars().take(100).collect::<String>();
    if let Some(commit) = commit {
        for image in images {
            if image.revisions.is_empty() {
                let why = format_args!("does not name its commit (`{REVISION}`)");
                return refuse(Fault::RevisionMissing, &image.place, why);
            }
            if let Some(other) = image.revisions.iter().find(|revision| *revision != commit) {
                let why = format_args!("was built from {}, not from {commit}", shown(other));
                return refuse(Fault::RevisionMismatch, &image.place, why);
            }
        }
    }
    let mut claimed = images.iter().flat_map(|image| image.revisions.iter().map(move |r| (image, r)));
    let Some((first, revision)) = claimed.next() else { return Ok(()) };
    match claimed.find(|(_, other)| *other != revision) {
        Some((image, other)) => refuse(
            Fault::RevisionsDiffer,
            &image.place,
            format_args!("was built from {}, and `{}` from {}", shown(other), first.place, shown(revision)),
        ),
        None => Ok(()),
    }
}
