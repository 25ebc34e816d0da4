//! `policy withdraw`: lists the digests that a policy needs to withdraw a release.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate_clients::registry::Registry;
use quorate_image::ImageStore;
use quorate_storage::images;
use quorate_types::error::Error;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::{
    Descriptor, Digest, ImageIndex, Manifest, Platform, Reference, Repository, Tag, media_type,
};
use quorate_verify::policy::model::version::ReleaseVersion;

use quorate_judge::image_parts::fetch_required_manifest;

/// The most version tags that are read to find the tags of an image.
const MAX_VERSION_TAGS: usize = 16;
/// The time for reading these tags.
const VERSION_TAGS_TIMEOUT: Duration = Duration::from_secs(5);

/// The digest of an index or image, and the configuration digest of each image in it.
///
/// If an image is deleted, or has no configuration, the list has the digest of the reference instead. A policy accepts that
/// digest too.
///
/// # Errors
/// If the registry could not be read, or the reference is not an image.
pub(crate) async fn fetch_config_digests(
    registry: &Registry,
    image: &Reference,
) -> Result<(Digest, Vec<(Option<Platform>, Digest)>), Error> {
    let raw_manifest = fetch_required_manifest(registry, image).await?;
    let malformed =
        |what: Digest| Error::invalid_request(format!("`{}@{what}` is not an image", image.repository));
    let digest = raw_manifest.digest;

    if media_type::is_manifest(&raw_manifest.media_type) {
        let manifest =
            Manifest::parse(raw_manifest.bytes).map_err(|error| malformed(digest).caused_by(error))?;
        return Ok((digest, vec![(None, manifest.config.digest)]));
    }
    // Docker's schema 1 has no configuration.
    if !media_type::is_index(&raw_manifest.media_type) {
        return Ok((digest, vec![(None, digest)]));
    }

    let index = ImageIndex::parse(raw_manifest.bytes).map_err(|error| malformed(digest).caused_by(error))?;
    let store = ImageStore::Repository(image.repository.clone());
    // A manifest without a platform is not an image of a release.
    let images = index.manifests.iter().filter(|child| child.platform.is_some()).take(MAX_INDEX_MANIFESTS);

    let reads = images.map(async |child: &Descriptor| {
        let Some(raw) = images::fetch_stored_manifest(registry, &store, child.digest).await? else {
            return Ok(None);
        };
        let manifest =
            Manifest::parse(raw.bytes).map_err(|error| malformed(child.digest).caused_by(error))?;
        Ok::<_, Error>(Some((child.platform.clone(), manifest.config.digest)))
    });

    let configs = try_join_all(reads).await?;
    let index_entry = configs.contains(&None).then_some((None, digest));
    Ok((digest, configs.into_iter().flatten().chain(index_entry).collect()))
}

/// The highest version tags in `tags` that name one of the `images`. Tags that cannot be read are left out.
pub(super) async fn find_version_tags_of_images(
    registry: &Registry,
    repository: &Repository,
    tags: &BTreeSet<Tag>,
    images: &BTreeSet<Digest>,
) -> Vec<Tag> {
    let mut versions: Vec<(ReleaseVersion, &Tag)> =
        tags.iter().filter_map(|tag| Some((ReleaseVersion::from_tag(tag)?, tag))).collect();
    versions.sort();
    let registry = &registry.with_deadline(VERSION_TAGS_TIMEOUT);
    let highest = versions.split_off(versions.len().saturating_sub(MAX_VERSION_TAGS));

    let mut reads = Vec::new();
    for (_, tag) in highest {
        reads.push(async move {
            let digest = registry.fetch_current_digest(&repository.at_tag(tag.clone())).await.ok()??;
            images.contains(&digest).then(|| tag.clone())
        });
    }

    let found: BTreeSet<Tag> = join_all(reads).await.into_iter().flatten().collect();
    found.into_iter().collect()
}
