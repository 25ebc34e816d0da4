//! Checks which images may form one release index. `assemble` uses these checks.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::annotation;
use quorate_types::oci::index::IndexError;
use quorate_types::oci::layer::ElfMachine;
use quorate_types::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, Manifest, NixSystem, Platform, Reference, TagOrDigest,
    media_type,
};
pub use quorate_types::reason::ImageFaultCode;

use crate::attachment::BUILDKIT_REFERENCE_TYPE;
use crate::handover::StatedImageProperties;
use crate::{Annotations, ImageLocation};

/// The most indexes around an index inside a source.
const MAX_INDEX_NESTING: usize = 4;
/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 100;
/// The length of a short hash of git.
pub const MIN_HASH_DIGITS: usize = 7;
/// How to assemble images for arm/v6 and arm/v7 that state no variant.
const BOTH_VARIANTS_ADVICE: &str = "For both variants, assemble from tags that end in `-armv6` and `-armv7`";

/// Why the images cannot form a release. The detail names the source.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssemblyRefusal {
    /// The kind, with its code and hint.
    pub fault: ImageFaultCode,
    /// The reason in words.
    pub detail: String,
}

/// An image whose manifest and configuration have been read.
#[derive(Debug, Clone)]
pub struct SourceImage {
    /// The source that names or contains the image.
    pub place: ImageLocation,
    /// Its manifest.
    pub manifest: Manifest,
    /// Its configuration.
    pub config: ImageConfig,
    descriptor: Descriptor,
    platform: Platform,
    /// Whether `platform` is only arm/v7 because that is the default for `arm`.
    is_variant_guessed: bool,
    revisions: BTreeSet<String>,
}

/// Requirements for the release.
#[derive(Debug, Clone, Default)]
pub struct ReleaseRequirements {
    /// The required and the optional platforms.
    pub platforms: Option<RequiredPlatforms>,
    /// The commit that every image must state.
    pub commit: Option<String>,
}

/// Platforms of a release.
#[derive(Debug, Clone)]
pub struct RequiredPlatforms {
    /// Platforms that the release must have.
    pub required: BTreeSet<Platform>,
    /// Platforms that the release may have in addition.
    pub optional: BTreeSet<Platform>,
    /// The source of the requirement: `--platform`, or the policy.
    pub by: &'static str,
}

/// The children of an index, divided into images and other artifacts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlattenedIndex {
    /// Images.
    pub images: Vec<Descriptor>,
    /// BuildKit's attestations and other artifacts, which are left out.
    pub attestations: Vec<Descriptor>,
}

/// The entries of an index, by their descriptors.
#[derive(Debug)]
pub struct IndexEntries {
    /// Manifests that may be images.
    pub images: Vec<Descriptor>,
    /// Indexes inside the index.
    pub indexes: Vec<Descriptor>,
    /// BuildKit's attestations and other artifacts.
    pub artifacts: Vec<Descriptor>,
}

/// Whether an entry of an index is an artifact that some tools list there, such as an SBOM or a signature.
///
/// If the entry states a platform, unknown types of layers are not enough: it could be an encrypted image.
pub fn is_artifact_entry(child: &Descriptor, manifest: &[u8]) -> bool {
    let Ok(manifest) = Manifest::parse(manifest.to_vec()) else { return false };
    if child.has_real_platform() { has_type_of_artifact(&manifest) } else { !manifest.is_image() }
}

/// Whether a manifest states the type of an artifact, in its own field or as the type of its configuration.
fn has_type_of_artifact(manifest: &Manifest) -> bool {
    manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type)
}

/// The refusal of an index that lists no image.
pub fn empty_index_refusal(location: &ImageLocation) -> AssemblyRefusal {
    AssemblyRefusal {
        fault: ImageFaultCode::NotAnImage,
        detail: format!("`{location}` is an index without images"),
    }
}

fn refuse_source<T>(
    fault: ImageFaultCode,
    location: &ImageLocation,
    reason: impl std::fmt::Display,
) -> Result<T, AssemblyRefusal> {
    Err(AssemblyRefusal { fault, detail: format!("`{location}` {reason}") })
}

/// The refusal of an image that lacks a part.
pub fn missing_part_refusal(location: &ImageLocation, part: Digest) -> AssemblyRefusal {
    AssemblyRefusal {
        fault: ImageFaultCode::Malformed,
        detail: format!("`{location}` names {part}, which is absent"),
    }
}

/// Compares a fetched manifest or index with its descriptor.
pub fn check_stated_type_and_size(
    location: &ImageLocation,
    stated: &StatedImageProperties,
    media_type: &str,
    size: usize,
) -> Result<(), AssemblyRefusal> {
    if let Some(claimed) = stated.media_type.as_deref().filter(|claimed| *claimed != media_type) {
        return refuse_source(
            ImageFaultCode::DescriptorMismatch,
            location,
            format_args!("is of type `{media_type}`, but its descriptor has `{claimed}`"),
        );
    }

    match stated.size.filter(|claimed| *claimed != size as u64) {
        Some(claimed) => refuse_source(
            ImageFaultCode::DescriptorMismatch,
            location,
            format_args!("has {size} bytes, but its descriptor has {claimed}"),
        ),
        None => Ok(()),
    }
}

/// Divides the children of an index into images, and artifacts that are known by their descriptors. An index inside the
/// index is refused.
pub fn flatten_index(location: &ImageLocation, bytes: Vec<u8>) -> Result<FlattenedIndex, AssemblyRefusal> {
    let IndexEntries { images, artifacts, .. } = classify_index_entries(location, bytes, MAX_INDEX_NESTING)?;
    if images.is_empty() {
        return Err(empty_index_refusal(location));
    }
    Ok(FlattenedIndex { images, attestations: artifacts })
}

/// Divides the entries of an index by their descriptors. `nesting` is the number of indexes around this index.
pub fn classify_index_entries(
    location: &ImageLocation,
    bytes: Vec<u8>,
    nesting: usize,
) -> Result<IndexEntries, AssemblyRefusal> {
    let index = match ImageIndex::parse(bytes) {
        Ok(index) => index,
        Err(error) => {
            return refuse_source(ImageFaultCode::Malformed, location, format_args!("is malformed: {error}"));
        }
    };

    let mut entries = IndexEntries { images: Vec::new(), indexes: Vec::new(), artifacts: Vec::new() };
    for child in index.manifests {
        let is_manifest = media_type::is_manifest(&child.media_type);
        let is_index = media_type::is_index(&child.media_type);
        // A manifest is only left out if it has both the platform `unknown` and BuildKit's annotation.
        let is_attestation =
            child.platform.is_some() && child.annotations.contains_key(BUILDKIT_REFERENCE_TYPE);

        if !child.has_real_platform() && (is_attestation || !(is_manifest || is_index)) {
            entries.artifacts.push(child);
        } else if is_manifest {
            entries.images.push(child);
        } else if !is_index {
            let why =
                format_args!("is an index that contains {} of type `{}`", child.digest, child.media_type);
            return refuse_source(ImageFaultCode::NotAnImage, location, why);
        } else if nesting < MAX_INDEX_NESTING {
            entries.indexes.push(child);
        } else {
            return refuse_source(
                ImageFaultCode::Nested,
                location,
                format_args!("contains the index {}, which is nested too deeply", child.digest),
            );
        }
    }

    Ok(entries)
}

/// The requirement that the entry of an inner index places on its images: its platform, if it states one.
pub fn inherit_platform(index: &Descriptor) -> StatedImageProperties {
    let platform = if index.has_real_platform() { index.platform.clone() } else { None };
    StatedImageProperties { platform, ..StatedImageProperties::default() }
}

/// Reads the manifest of an image.
pub fn parse_image_manifest(location: &ImageLocation, bytes: Vec<u8>) -> Result<Manifest, AssemblyRefusal> {
    let manifest = match Manifest::parse(bytes) {
        Ok(manifest) => manifest,
        Err(error) => {
            return refuse_source(ImageFaultCode::Malformed, location, format_args!("is malformed: {error}"));
        }
    };

    if has_type_of_artifact(&manifest) {
        return refuse_source(ImageFaultCode::NotAnImage, location, "is an artifact, not an image");
    }
    if let Some(layer) = manifest.layers.iter().find(|layer| layer.has_urls) {
        return refuse_source(
            ImageFaultCode::Malformed,
            location,
            format_args!("has the layer {} with `urls`", layer.digest),
        );
    }

    Ok(manifest)
}

impl SourceImage {
    /// Creates an image, and compares its platform with the tag suffix and the descriptors.
    ///
    /// # Errors
    /// When one of them is for another platform, or no system builds for it.
    pub fn new(
        location: &ImageLocation,
        stated: &[&StatedImageProperties],
        manifest: Manifest,
        config: Option<&[u8]>,
    ) -> Result<Self, AssemblyRefusal> {
        let Some(config) = config else { return Err(missing_part_refusal(location, manifest.config.digest)) };
        let config = match ImageConfig::parse(config) {
            Ok(config) => config,
            Err(error) => {
                return refuse_source(
                    ImageFaultCode::Malformed,
                    location,
                    format_args!("has a malformed configuration: {error}"),
                );
            }
        };

        let named_platform = find_named_platform(location, stated, &config)?;
        let is_variant_guessed = named_platform.is_none() && config.system().is_none();
        let platform =
            require_known_platform(location, named_platform.unwrap_or_else(|| config.platform.clone()))?;

        let find_revision =
            |annotations: &BTreeMap<String, String>| annotations.get(annotation::REVISION).cloned();
        Ok(Self {
            place: location.clone(),
            descriptor: Descriptor {
                annotations: stated.iter().flat_map(|stated| stated.annotations.clone()).collect(),
                ..manifest.descriptor()
            },
            platform,
            is_variant_guessed,
            revisions: [find_revision(&config.labels), find_revision(&manifest.annotations)]
                .into_iter()
                .flatten()
                .collect(),
            manifest,
            config,
        })
    }
}

impl SourceImage {
    /// The platform under which an index lists the image.
    pub fn platform(&self) -> &Platform {
        &self.platform
    }

    /// A sentence for the user, if nothing shows the variant of this `arm` image.
    pub fn describe_guessed_variant(&self) -> Option<String> {
        self.is_variant_guessed.then(|| {
            format!("`{}` states no variant of `arm`, so it counts as {}", self.place, self.platform)
        })
    }

    /// Checks that the image has a program for its platform. `programs` has one program of the layers for each machine.
    /// Programs for other machines are allowed in addition, because an image may contain firmware or test data.
    ///
    /// # Errors
    /// When there are programs, and none for the platform.
    pub fn check_has_native_program(
        &self,
        programs: &BTreeMap<ElfMachine, String>,
    ) -> Result<(), AssemblyRefusal> {
        let machine = NixSystem::for_platform(&self.platform).map(NixSystem::elf_machine);
        match programs.first_key_value() {
            Some((other, program)) if machine.is_none_or(|machine| !programs.contains_key(&machine)) => {
                refuse_source(
                    ImageFaultCode::Programs,
                    &self.place,
                    format_args!("is an image for {}, but its `{program}` is for {other}", self.platform),
                )
            }
            _ => Ok(()),
        }
    }
}

/// Gives each `arm` image without a variant the only one of `platforms` that it matches, unless another image states that
/// platform. Nix writes no variant, and a digest has no suffix that could show it.
pub fn choose_missing_variants(images: &mut [SourceImage], platforms: &BTreeSet<Platform>) {
    let (guessed, stated): (Vec<_>, Vec<_>) = images.iter_mut().partition(|image| image.is_variant_guessed);
    for image in guessed {
        if let Ok(Some(platform)) = image.config.find_matching_platform(platforms)
            && NixSystem::for_platform(platform).is_some()
            && stated.iter().all(|other| other.platform != *platform)
        {
            image.platform.clone_from(platform);
            image.is_variant_guessed = false;
        }
    }
}

/// The end of a refusal about `platform`. It is empty unless a guessed variant may be the cause.
fn explain_guessed_variant<'i>(
    images: impl IntoIterator<Item = &'i SourceImage>,
    platform: &Platform,
) -> String {
    let mut matching = images.into_iter().filter(|image| image.config.matches_platform(platform));
    let guess = matching.find_map(SourceImage::describe_guessed_variant);
    guess.map_or_default(|guess| format!(". {guess}. {BOTH_VARIANTS_ADVICE}"))
}

/// The platform that the tag or the descriptors of an image state. It must match the configuration.
fn find_named_platform(
    location: &ImageLocation,
    stated: &[&StatedImageProperties],
    config: &ImageConfig,
) -> Result<Option<Platform>, AssemblyRefusal> {
    let tag = match location {
        ImageLocation::Registry(Reference { target: TagOrDigest::Tag(tag), .. }) => Some(tag.clone()),
        ImageLocation::Registry(_) => None,
        ImageLocation::Layout(reference) => reference.entry.tag(),
    };

    let tag_platform =
        tag.and_then(|tag| NixSystem::from_tag_suffix(tag.as_str())).map(|system| system.platform());
    if let Some(suffix) = tag_platform.as_ref().filter(|suffix| !config.matches_platform(suffix)) {
        return refuse_source(
            ImageFaultCode::SuffixMismatch,
            location,
            format_args!("is named for {suffix}, but is an image for {}", config.platform),
        );
    }

    let mut named_platform = tag_platform;
    for claimed in stated.iter().filter_map(|stated| stated.platform.as_ref()) {
        let actual = named_platform.as_ref().unwrap_or(&config.platform);
        // Even if the config has no variant, the tag and the descriptors must agree on one.
        if !config.matches_platform(claimed) || named_platform.as_ref().is_some_and(|named| named != claimed)
        {
            return refuse_source(
                ImageFaultCode::PlatformMismatch,
                location,
                format_args!("is handed over for {claimed}, but is an image for {actual}"),
            );
        }
        named_platform = Some(claimed.clone());
    }

    Ok(named_platform)
}

fn require_known_platform(location: &ImageLocation, platform: Platform) -> Result<Platform, AssemblyRefusal> {
    if NixSystem::for_platform(&platform).is_none() {
        return refuse_source(
            ImageFaultCode::PlatformUnknown,
            location,
            format_args!("is an image for {platform}, which no Nix system builds for"),
        );
    }
    Ok(platform)
}

/// Creates one index of several images. Returns it with the source of each child, in the order of the index.
///
/// # Errors
/// When the images conflict with each other or with `expected`.
pub fn assemble_release_index(
    images: &[SourceImage],
    expected: &ReleaseRequirements,
    annotations: &Annotations,
) -> Result<(ImageIndex, Vec<ImageLocation>), AssemblyRefusal> {
    let mut by_digest = BTreeMap::new();
    for image in images {
        if let Some(other) = by_digest.insert(image.descriptor.digest, image) {
            return refuse_source(
                ImageFaultCode::DuplicateDigest,
                &image.place,
                format_args!("and `{}` are one image, {}", other.place, image.descriptor.digest),
            );
        }
    }

    let mut by_platform = BTreeMap::new();
    for image in images {
        if let Some(other) = by_platform.insert(&image.platform, image) {
            return refuse_source(
                ImageFaultCode::DuplicatePlatform,
                &image.place,
                describe_duplicate_platform(other, image),
            );
        }
    }

    if let Some(wanted) = &expected.platforms {
        check_platform_set(wanted, &by_platform)?;
    }
    check_same_commit(images, expected.commit.as_deref())?;
    if let Some(absent) = annotations.platforms().find(|platform| !by_platform.contains_key(platform)) {
        return Err(AssemblyRefusal {
            fault: ImageFaultCode::AnnotationPlatform,
            detail: format!("an annotation is for {absent}, and no image is"),
        });
    }

    let children = by_platform
        .iter()
        .map(|(platform, image)| {
            let mut child = Descriptor { platform: Some((*platform).clone()), ..image.descriptor.clone() };
            child.annotations.extend(annotations.for_descriptor(platform));
            child
        })
        .collect();
    let index =
        ImageIndex::assemble(children, annotations.index().clone()).map_err(|error: IndexError| {
            AssemblyRefusal { fault: ImageFaultCode::Malformed, detail: error.to_string() }
        })?;

    let places = index
        .manifests
        .iter()
        .filter_map(|child| by_digest.get(&child.digest).map(|image| image.place.clone()))
        .collect();
    Ok((index, places))
}

/// Why two images for one platform conflict. The text continues the source of `second`.
fn describe_duplicate_platform(first: &SourceImage, second: &SourceImage) -> String {
    let platform = &first.platform;
    let one = first.descriptor.digest;
    let other = second.descriptor.digest;
    let cause = if first.config.digest == second.config.digest {
        ", which differ only in their compression or manifest".to_owned()
    } else {
        explain_guessed_variant([first, second], platform)
    };

    if first.place == second.place {
        format!("has two images for {platform}: {one} and {other}{cause}")
    } else {
        format!("and `{}` are both for {platform}: {other} and {one}{cause}", first.place)
    }
}

/// Removes the images of one source that it also has with gzip layers, and returns their digests. All container
/// runtimes can read gzip.
pub fn remove_non_gzip_duplicates(images: &mut Vec<SourceImage>) -> Vec<Digest> {
    let is_gzip =
        |image: &SourceImage| image.manifest.layers.iter().all(|layer| layer.media_type.ends_with("gzip"));
    let content_key = |image: &SourceImage| (image.platform.clone(), image.config.digest);
    let with_gzip: BTreeSet<_> = images.iter().filter(|image| is_gzip(image)).map(content_key).collect();

    let removed = images.extract_if(.., |image| !is_gzip(image) && with_gzip.contains(&content_key(image)));
    removed.map(|image| image.descriptor.digest).collect()
}

fn check_platform_set(
    wanted: &RequiredPlatforms,
    images: &BTreeMap<&Platform, &SourceImage>,
) -> Result<(), AssemblyRefusal> {
    if let Some(missing) = wanted.required.iter().find(|platform| !images.contains_key(platform)) {
        let cause = explain_guessed_variant(images.values().copied(), missing);
        return Err(AssemblyRefusal {
            fault: ImageFaultCode::PlatformMissing,
            detail: format!("there is no image for {missing}, which {} requires{cause}", wanted.by),
        });
    }

    let is_allowed =
        |platform: &Platform| wanted.required.contains(platform) || wanted.optional.contains(platform);
    match images.iter().find(|(platform, _)| !is_allowed(platform)) {
        Some((extra, image)) => refuse_source(
            ImageFaultCode::PlatformExtra,
            &image.place,
            format_args!("is an image for {extra}, which {} does not allow", wanted.by),
        ),
        None => Ok(()),
    }
}

/// Whether the revision label of an image is the hash of `commit`, or a short form of it.
pub fn is_revision_of_commit(revision: &str, commit: &str) -> bool {
    let hash = revision.trim().to_ascii_lowercase();
    revision == commit || (hash.len() >= MIN_HASH_DIGITS && commit.starts_with(&hash))
}

/// Checks that the images name the same commit. An image may omit its commit, unless `commit` is given.
fn check_same_commit(images: &[SourceImage], commit: Option<&str>) -> Result<(), AssemblyRefusal> {
    let truncate = |revision: &str| revision.chars().take(MAX_QUOTED_CHARS).collect::<String>();
    if let Some(commit) = commit {
        for image in images {
            if image.revisions.is_empty() {
                let why = format_args!("does not name its commit (`{}`)", annotation::REVISION);
                return refuse_source(ImageFaultCode::RevisionMissing, &image.place, why);
            }
            if let Some(other) =
                image.revisions.iter().find(|revision| !is_revision_of_commit(revision, commit))
            {
                let why = format_args!("was built from {}, not from {commit}", truncate(other));
                return refuse_source(ImageFaultCode::RevisionMismatch, &image.place, why);
            }
        }
        return Ok(());
    }

    let mut revisions =
        images.iter().flat_map(|image| image.revisions.iter().map(move |revision| (image, revision)));
    let Some((first, revision)) = revisions.next() else { return Ok(()) };
    match revisions.find(|(_, other)| *other != revision) {
        Some((image, other)) => refuse_source(
            ImageFaultCode::RevisionsDiffer,
            &image.place,
            format_args!(
                "was built from {}, and `{}` from {}",
                truncate(other),
                first.place,
                truncate(revision)
            ),
        ),
        None => Ok(()),
    }
}
