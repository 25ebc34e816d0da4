//! The image indexes that contain the image of one platform. Some nodes and manifests only name that image, and a
//! quorum approves an index.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_report::verdict::VerifiedImage;
use quorate_types::oci::{Digest, ImageIndex, Repository};
use quorate_types::reason::Reason;
use quorate_verify::policy::VerdictOutcome;
use quorate_verify::policy::model::version::ReleaseVersion;

/// The most tags of a repository that are read.
const MAX_TAGS_SEARCHED: usize = 200;
/// The most indexes for one image. Anyone with push access can create one.
const MAX_PARENT_INDEXES: usize = 8;
/// Tags that are read at the same time.
const MAX_CONCURRENT_TAGS: usize = 8;

/// Whether an image was refused because it is the image of one platform, and for nothing else.
pub(crate) fn is_refused_as_platform_image(verified: &VerifiedImage) -> bool {
    let refusals = &verified.verdict.refusals;
    matches!(verified.verdict.outcome, VerdictOutcome::Refused)
        && refusals.iter().all(|refusal| refusal.reason == Reason::NotAnIndex)
}

/// For each of `platform_images`, the indexes that contain it and that a tag of the repository names. Those of the newest versions
/// come first. Nothing in an index is verified.
pub(crate) async fn find_parent_indexes(
    registry: &Registry,
    repository: &Repository,
    platform_images: &BTreeSet<Digest>,
) -> BTreeMap<Digest, Vec<Digest>> {
    let mut parents_by_image: BTreeMap<Digest, Vec<Digest>> = BTreeMap::new();
    let list_tags = |client: Registry| async move { client.list_tags(repository).await };
    let Ok(Some((supplier, tags))) = registry.find_supplier(repository, list_tags).await else {
        return parents_by_image;
    };
    let registry = &supplier;

    let tags = tags.into_iter().filter(|tag| !is_attachment_tag(tag));
    let mut tags: Vec<_> = tags.map(|tag| (ReleaseVersion::from_tag(&tag), tag)).collect();
    // The highest version comes first, and tags without a version come last.
    tags.sort_by(|one, other| other.cmp(one));
    tags.truncate(MAX_TAGS_SEARCHED);

    let reads = tags.into_iter().map(|(_, tag)| async move {
        let manifest = registry.fetch_manifest(&repository.at_tag(tag)).await.ok().flatten()?;
        ImageIndex::parse(manifest.bytes).ok()
    });
    let mut indexes = stream::iter(reads).buffered(MAX_CONCURRENT_TAGS);

    while let Some(index) = indexes.next().await {
        let Some(index) = index else { continue };
        for child in index.manifests.iter().filter(|child| platform_images.contains(&child.digest)) {
            let parents = parents_by_image.entry(child.digest).or_default();
            if parents.len() < MAX_PARENT_INDEXES && !parents.contains(&index.digest()) {
                parents.push(index.digest());
            }
        }
    }
    parents_by_image
}
