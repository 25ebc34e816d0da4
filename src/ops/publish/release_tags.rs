//! The release tags of both repositories. HEAD requests show their digests, and are no pulls.

use std::collections::BTreeSet;

use futures_util::future::{join, try_join};
use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::model::tag_role::find_tag_role;
use quorate_verify::policy::plan::offers::TagRoute;
use quorate_verify::policy::plan::publisher::TagListing;
use quorate_verify::policy::plan::tag_names::TagNames;

use super::request::{PublishRequest, Snapshot};

const MAX_CONCURRENT_TAGS: usize = 64;

pub(super) struct ComparedTags {
    pub(super) build: TagListing,
    pub(super) public: TagListing,
}

impl PublishRequest<'_> {
    /// Resolves the release tags of both repositories.
    pub(super) async fn compare_tags(
        &self,
        snapshot: &Snapshot,
        names: &TagNames<'_>,
    ) -> Result<ComparedTags, Error> {
        let registry = &snapshot.registry.with_deadline(self.long_timeout);
        let (build, public) =
            try_join(list_tags(registry, self.build, names), list_tags(registry, self.public, names)).await?;

        let find_kind =
            |tag: &Tag| find_tag_role(tag, names.rules).kind_in_checks().filter(|_| !is_attachment_tag(tag));
        // A tag such as `1.4.2-amd64` is never offered, so it only matters if it is public.
        let is_compared = |tag: &Tag| {
            find_kind(tag).is_some() && (public.contains(tag) || TagRoute::find(names.rules, tag).is_some())
        };

        let (build, public) = join(
            resolve_tags(registry, self.build, names, &build, is_compared),
            resolve_tags(registry, self.public, names, &public, is_compared),
        )
        .await;
        Ok(ComparedTags { build, public })
    }
}

/// A proxy that has lost its route returns a 404 for the list too. So an absent repository needs a second proof.
async fn list_tags(
    registry: &Registry,
    repository: &Repository,
    names: &TagNames<'_>,
) -> Result<BTreeSet<Tag>, Error> {
    if let Some(listed) = registry.list_tags(repository).await? {
        let has_lost_capitals = registry.lists_tags_in_lower_case(repository);
        return Ok(if has_lost_capitals { names.restore_capitals(listed) } else { listed });
    }

    if registry.confirm_missing_image(&repository.at_digest(Digest::of(b""))).await? {
        return Ok(BTreeSet::new());
    }
    Err(Error::undecided(format!("cannot find out whether `{repository}` exists"))
        .hint("run the same command again"))
}

async fn resolve_tags(
    registry: &Registry,
    repository: &Repository,
    names: &TagNames<'_>,
    listed: &BTreeSet<Tag>,
    is_wanted: impl Fn(&Tag) -> bool,
) -> TagListing {
    let reads = (listed.iter().filter(|tag| is_wanted(tag)))
        .map(async |tag| (tag, registry.fetch_manifest_head(&repository.at_tag(tag.clone())).await));
    let mut reads = stream::iter(reads).buffered(MAX_CONCURRENT_TAGS);

    let mut tags = TagListing::new(names, listed.clone());
    while let Some((tag, head)) = reads.next().await {
        match head {
            Ok(head) => tags.images.extend(head.map(|head| (tag.clone(), head.digest))),
            Err(error) => drop(tags.unreadable.insert(tag.clone(), error.into())),
        }
    }
    tags
}

impl ComparedTags {
    /// The release tags that both repositories have.
    pub(super) fn list_common(&self) -> impl Iterator<Item = &Tag> {
        self.build.images.keys().filter(|tag| self.public.images.contains_key(tag))
    }

    pub(super) fn differs(&self, tag: &Tag) -> bool {
        self.build.find_digest(tag) != self.public.find_digest(tag)
    }

    /// The first failure to resolve a tag.
    pub(super) fn find_error(&self) -> Option<Error> {
        self.build.unreadable.values().chain(self.public.unreadable.values()).next().cloned()
    }

    /// Both images of each tag that differs. If the public repository has the built one, that release may lack the tag.
    pub(super) fn list_differing_images(&self) -> impl Iterator<Item = Digest> {
        let differing = self.build.list_images().filter(|(tag, _)| self.differs(tag));
        differing.flat_map(|(tag, built)| self.public.find_digest(tag).into_iter().chain([built]))
    }
}
