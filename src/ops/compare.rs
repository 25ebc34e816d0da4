//! `compare`: shows how two images differ. They may be in registries, in
//! layouts, or in the output of a build.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use futures_util::future::{try_join, try_join_all};
use quorate_clients::registry::Registry;
use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode};
use quorate_image::{ImageLocation, ImageStore};
use quorate_rebuild::output::BuildFolder;
use quorate_report::split::PlatformDifferences;
use quorate_storage::build_output::BuildOutput;
use quorate_storage::images;
use quorate_storage::outgoing_image::{OutgoingImage, PrepareOptions};
use quorate_types::error::Error;
use quorate_types::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, Manifest, NixSystem, Platform, media_type,
};

use super::difference::{ComparedImage, ImageComparison, LayerLocation};

/// Where to read an image or an index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum CompareSource {
    /// A registry, or an OCI image layout.
    Place(ImageLocation),
    /// The output of a build.
    Built(BuildOutput),
}

/// Compares two images, platform by platform. If one of them has a single platform,
/// only that platform is compared.
///
/// # Errors
/// If one of them cannot be read.
pub(crate) async fn compare_images(
    registry: &Registry,
    one: &CompareSource,
    other: &CompareSource,
) -> Result<Vec<PlatformDifferences>, Error> {
    let (ours, theirs) =
        try_join(read_platform_images(registry, one), read_platform_images(registry, other)).await?;

    let platforms: BTreeSet<&Platform> = ours.keys().chain(theirs.keys()).collect();
    let both_are_single = ours.len() == 1 && theirs.len() == 1;
    // An image for one platform is not compared with the other platforms of an index.
    let is_compared = |platform: &&Platform| {
        let is_wanted_by = |side: &ImagesByPlatform| side.len() > 1 || side.contains_key(*platform);
        both_are_single || (is_wanted_by(&ours) && is_wanted_by(&theirs))
    };
    let mut pairs = Vec::new();
    for platform in platforms.into_iter().filter(is_compared) {
        // An index can have several images for a platform. Each of them is compared.
        let sides = [&ours, &theirs].map(|side| side.get(platform).map_or(&[][..], Vec::as_slice));
        let pair_count = sides[0].len().max(sides[1].len());
        for position in 0..pair_count {
            // The side with fewer images repeats its last one.
            let pair = sides.map(|images| images.get(position).or(images.last()));
            pairs.push((platform, pair));
        }
    }

    let mut comparisons = Vec::new();
    // One comparison at a time bounds the memory.
    for &(platform, sides) in &pairs {
        let ImageComparison { differences, causes, .. } = if let [Some(ours), Some(theirs)] = sides {
            ours.compare_with(registry, theirs, pairs.len()).await?
        } else {
            let [ours, theirs] =
                sides.map(|side| if side.is_some() { "there" } else { "not there" }.to_owned());
            ImageComparison::of_unexplained(BuildDifference {
                cause: DifferenceCauseCode::Fields,
                at: platform.to_string(),
                ours,
                theirs,
            })
        };

        // The report needs a digest for each side, even for one that lacks the platform.
        let absent_digest = Digest::of(b"");
        let [ours, theirs] = sides.map(|side| side.map_or(absent_digest, |side| side.config.digest));
        comparisons.push(PlatformDifferences {
            platform: platform.clone(),
            builders: Vec::new(),
            ours,
            theirs,
            differences,
            causes,
        });
    }
    Ok(comparisons)
}

/// Compares two images for one system. A build result may also have images for other systems, but a place names one manifest.
pub(super) async fn compare_platform_images(
    registry: &Registry,
    sources: [&CompareSource; 2],
    system: NixSystem,
) -> Result<PlatformDifferences, Error> {
    let read = async |source: &CompareSource| match source {
        CompareSource::Built(built) => open_built_image(registry, built, system).await,
        CompareSource::Place(place) => {
            let mut images = read_stored_images(registry, place).await?.into_values().flatten();
            images.next().ok_or_else(|| no_readable_image_error(&place.to_string()))
        }
    };
    let (ours, theirs) = try_join(read(sources[0]), read(sources[1])).await?;

    let ImageComparison { differences, causes, .. } = ours.compare_with(registry, &theirs, 1).await?;
    Ok(PlatformDifferences {
        platform: system.platform(),
        builders: Vec::new(),
        ours: ours.config.digest,
        theirs: theirs.config.digest,
        differences,
        causes,
    })
}

/// The images of one source, which has at least one.
type ImagesByPlatform = BTreeMap<Platform, Vec<ComparedImage>>;

/// Reads the image that a build has left for a system.
pub(super) async fn open_built_image(
    registry: &Registry,
    built: &BuildOutput,
    system: NixSystem,
) -> Result<ComparedImage, Error> {
    let how =
        PrepareOptions { store_root: PathBuf::from("/"), gzip: false, run: false, system: Some(system) };
    to_compared_image(OutgoingImage::from_build_output(registry, built, &how).await?, built)
}

fn to_compared_image(outgoing: OutgoingImage, built: &BuildOutput) -> Result<ComparedImage, Error> {
    let manifest = outgoing.manifest.clone();
    let config = outgoing.config_bytes()?;
    let is_nix_result = built.is_in_nix_store() || BuildFolder::is_image_of_flake(built.path());

    let layers = LayerLocation::Built { image: Arc::new(outgoing), is_nix_result };
    ComparedImage::new(Some(manifest), &config, layers)
        .ok_or_else(|| no_readable_image_error(&built.to_string()))
}

async fn read_platform_images(
    registry: &Registry,
    source: &CompareSource,
) -> Result<ImagesByPlatform, Error> {
    match source {
        CompareSource::Built(built) => read_built_images(registry, built).await,
        CompareSource::Place(place) => read_stored_images(registry, place).await,
    }
}

async fn read_built_images(registry: &Registry, built: &BuildOutput) -> Result<ImagesByPlatform, Error> {
    let mut images = ImagesByPlatform::new();
    for outgoing in Box::pin(OutgoingImage::list_in_build_output(registry, built)).await? {
        let image = to_compared_image(outgoing, built)?;
        let platform = image.config.platform.clone();
        let others = images.entry(platform.clone()).or_default();

        // Unlike the images of an index, the images of an archive need not belong together.
        if others.iter().any(|other| other.config.digest != image.config.digest) {
            return Err(Error::invalid_request(format!("`{built}` has several images for {platform}")).hint(
                "name one of them: `docker-archive:PATH:NAME`, `oci-archive:PATH:NAME` or `oci:PATH:NAME`",
            ));
        }
        others.push(image);
    }
    Ok(images)
}

async fn read_stored_images(registry: &Registry, place: &ImageLocation) -> Result<ImagesByPlatform, Error> {
    let raw = images::require_manifest_at(registry, place).await?;
    let store = place.store();
    let source_name = place.to_string();

    let manifests = if media_type::is_index(&raw.media_type) {
        let index = ImageIndex::parse(raw.bytes)
            .map_err(|error| no_readable_image_error(&source_name).caused_by(error))?;
        // A missing manifest could have any content, so the comparison fails.
        let fetch_child = async |digest: Digest| {
            let absent =
                || Error::invalid_request(format!("`{source_name}` names {digest}, which is missing"));
            images::fetch_stored_manifest(registry, &store, digest).await?.ok_or_else(absent)
        };
        // Tools list artifacts of other types as well.
        let is_image = |one: &&Descriptor| {
            media_type::is_manifest(&one.media_type) || media_type::is_index(&one.media_type)
        };
        try_join_all(index.manifests.iter().filter(is_image).map(|one| fetch_child(one.digest))).await?
    } else {
        vec![raw]
    };

    let reads = manifests.into_iter().map(async |raw| {
        let manifest = Manifest::parse(raw.bytes)
            .map_err(|error| no_readable_image_error(&source_name).caused_by(error))?;
        read_compared_image(registry, &store, manifest, &source_name).await
    });
    let mut images = ImagesByPlatform::new();
    for (platform, image) in try_join_all(reads).await?.into_iter().flatten() {
        images.entry(platform).or_default().push(image);
    }

    // Two sources without images do not count as equal.
    if images.is_empty() { Err(no_readable_image_error(&source_name)) } else { Ok(images) }
}

/// Reads an image. `None` for another artifact.
async fn read_compared_image(
    registry: &Registry,
    store: &ImageStore,
    manifest: Manifest,
    source_name: &str,
) -> Result<Option<(Platform, ComparedImage)>, Error> {
    if manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type) {
        return Ok(None);
    }

    let config = images::fetch_stored_blob(registry, store, &manifest.config, ImageConfig::MAX_BYTES).await?;
    let is_artifact = !manifest.is_image();
    let image = config
        .and_then(|config| ComparedImage::new(Some(manifest), &config, LayerLocation::Store(store.clone())));
    if image.is_none() && is_artifact {
        return Ok(None);
    }

    let image = image.ok_or_else(|| no_readable_image_error(source_name))?;
    // BuildKit stores build records like images, with the platform `unknown`.
    if image.config.platform.os() == "unknown" {
        return Ok(None);
    }
    Ok(Some((image.config.platform.clone(), image)))
}

fn no_readable_image_error(source_name: &str) -> Error {
    Error::invalid_request(format!("`{source_name}` contains no image that can be read"))
}
