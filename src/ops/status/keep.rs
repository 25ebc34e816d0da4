//! The manifests and tags that a clean-up must keep for a release.

use futures_util::future::{try_join, try_join_all};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, Tag};

use super::tags::RepositoryTags;
use crate::registry::{Referrers, Registry, RegistryError, referrers_tag_for};
use crate::report::status::KeepList;

/// Adds the votes and other attachments of the manifests in `keep`, and all their tags.
pub(super) async fn complete_keep_list(
    registry: &Registry,
    tags: &RepositoryTags<'_>,
    keep: &mut KeepList,
) -> Result<(), Error> {
    let subjects = keep.digests.clone();
    let attachment_tags: Vec<&Tag> =
        subjects.iter().flat_map(|subject| list_attachment_tags(tags, *subject)).collect();

    let referrers = subjects.iter().map(|subject| list_referrers(registry, tags.repository, *subject));
    let tagged = attachment_tags
        .iter()
        .map(async |&tag| registry.fetch_manifest_head(&tags.repository.at_tag(tag.clone())).await);
    let (referrers, tagged) = try_join(try_join_all(referrers), try_join_all(tagged)).await?;
    keep.digests.extend(referrers.iter().flatten().map(|referrer| referrer.digest));
    keep.digests.extend(tagged.iter().flatten().map(|manifest| manifest.digest));

    let other_tags = keep.digests.iter().filter_map(|digest| tags.by_digest.get(digest)).flatten();
    keep.tags = other_tags.map(|tag| &tag.name).chain(attachment_tags).cloned().collect();
    keep.is_complete = tags.left_out == 0 && tags.unreadable.is_empty();
    Ok(())
}

/// The tags that begin with `sha256-<hex>`: votes, the list of referrers, and cosign's signatures.
fn list_attachment_tags<'a>(tags: &'a RepositoryTags<'_>, subject: Digest) -> Vec<&'a Tag> {
    let Some(prefix) = referrers_tag_for(subject) else { return Vec::new() };
    tags.listed.range(prefix.clone()..).take_while(|tag| tag.as_str().starts_with(prefix.as_str())).collect()
}

async fn list_referrers(
    registry: &Registry,
    repository: &Repository,
    subject: Digest,
) -> Result<Vec<Descriptor>, RegistryError> {
    match registry.fetch_referrers(repository, subject).await? {
        Referrers::Listed(listed) => Ok(listed),
        Referrers::Unsupported => registry.fetch_referrers_tag(repository, subject).await,
    }
}
