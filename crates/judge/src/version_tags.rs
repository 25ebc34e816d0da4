//! Reads the tags of an image's versions. If several commits have the image, they show which commit an index belongs to.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::{try_join, try_join_all};
use quorate_clients::registry::Registry;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::ImageUnderCheck;
use quorate_verify::policy::decision::ownership::list_version_tags_to_read;

use super::context::JudgingContext;
use super::image_parts::GatheredImage;

/// The repositories of a promotion. They only differ with `--to`.
#[derive(Clone, Copy)]
pub struct VersionTagReader<'a> {
    pub context: &'a JudgingContext<'a>,
    pub source: &'a Repository,
    pub destination: &'a Repository,
    /// The time limit for the tags of one image.
    pub timeout: Duration,
}

/// The version tags of one image that exist.
pub struct VersionTags {
    pub at_destination: BTreeMap<Tag, Digest>,
    /// Empty without `--to`.
    pub at_source: BTreeMap<Tag, Digest>,
}

impl VersionTagReader<'_> {
    pub async fn read(self, image: &GatheredImage) -> Result<VersionTags, Error> {
        let Self { context, source, destination, timeout } = self;
        let tags =
            Vec::from_iter(list_version_tags_to_read(context.policy, &image.candidate, &image.evidence));
        let source_tags: &[Tag] = if source == destination { &[] } else { &tags };

        let registry = context.registry.with_deadline(timeout);
        let (at_source, at_destination) = try_join(
            fetch_tag_digests(&registry, source, source_tags),
            fetch_tag_digests(&registry, destination, &tags),
        )
        .await?;
        Ok(VersionTags { at_destination, at_source })
    }
}

impl VersionTags {
    pub fn add_to(&self, candidate: &mut ImageUnderCheck) {
        let mut digests: BTreeMap<Tag, BTreeSet<Digest>> = BTreeMap::new();
        for (tag, digest) in self.at_source.iter().chain(&self.at_destination) {
            digests.entry(tag.clone()).or_default().insert(*digest);
        }
        candidate.set_version_tags(digests);
    }
}

/// The digests that these tags name. Tags that do not exist are left out.
pub async fn fetch_tag_digests(
    registry: &Registry,
    repository: &Repository,
    tags: &[Tag],
) -> Result<BTreeMap<Tag, Digest>, Error> {
    let mut reads = Vec::new();
    for tag in tags {
        reads.push(async move { registry.fetch_current_digest(&repository.at_tag(tag.clone())).await });
    }

    let digests = try_join_all(reads).await?;
    Ok(tags.iter().zip(digests).filter_map(|(tag, digest)| Some((tag.clone(), digest?))).collect())
}
