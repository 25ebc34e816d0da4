//! Finds the release that a version names, for `promote` and `policy withdraw`. Checks never search.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_judge::context::JudgingContext;
use quorate_judge::version_tags::fetch_tag_digests;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::candidate_search::{CandidateSearch, VotedCandidate};
use quorate_verify::policy::{Policy, ReleaseExpectations, TagKind};

const MAX_CONCURRENT_IMAGES: usize = 16;

/// The `typed` tag if it exists, or else a tag that the policy gives this version.
pub(crate) async fn find_version_tag(
    registry: &Registry,
    policy: &Policy,
    (repository, typed): (&Repository, &Tag),
    version: &ReleaseVersion,
) -> Result<Option<Reference>, Error> {
    let rules = policy.rules_for_repository(repository);
    // Each variant has its own version tag, so only the typed one is certain.
    let tag_rules = rules.iter().filter(|_| rules.len() == 1).flat_map(|rule| rule.tag_rules());
    let derived = tag_rules
        .filter(|rule| rule.kind == TagKind::Immutable)
        .filter_map(|rule| rule.derive_tag(Some(version)));
    let tags: Vec<_> = [typed.clone()].into_iter().chain(derived.filter(|tag| tag != typed)).collect();

    for tag in tags {
        let tagged = repository.at_tag(tag);
        if registry.fetch_current_digest(&tagged).await?.is_some() {
            return Ok(Some(tagged));
        }
    }
    Ok(None)
}

/// The only candidate for which a vote states the version.
///
/// # Errors
/// If there are several, or if a candidate cannot be read.
pub(crate) async fn find_candidate(
    context: &JudgingContext<'_>,
    repository: &Repository,
    version: &ReleaseVersion,
) -> Result<Option<VotedCandidate>, Error> {
    let search = &CandidateSearch { policy: context.policy, repository, version };
    let listed = context.registry.list_tags(repository).await?.unwrap_or_default();
    let tags: Vec<Tag> =
        listed.into_iter().filter(|tag| !is_attachment_tag(tag) && search.may_name(tag)).collect();

    let mut tags_by_image: BTreeMap<Digest, BTreeSet<Tag>> = BTreeMap::new();
    for (tag, digest) in fetch_tag_digests(&context.registry, repository, &tags).await? {
        tags_by_image.entry(digest).or_default().insert(tag);
    }

    let reads =
        tags_by_image.iter().map(|(digest, tags)| Box::pin(read_candidates(context, search, *digest, tags)));
    let found: Vec<_> =
        stream::iter(reads.collect::<Vec<_>>()).buffered(MAX_CONCURRENT_IMAGES).try_collect().await?;
    let mut found: Vec<_> = found.into_iter().flatten().collect();

    if found.len() > 1 {
        let names: Vec<_> =
            found.iter().map(|candidate| format!("`{}`", repository.at_tag(candidate.tag.clone()))).collect();
        return Err(Error::invalid_request(format!(
            "several candidates have a vote for {version}: {}",
            names.join(", ")
        ))
        .hint("name the candidate of the commit to which the git tag points"));
    }
    Ok(found.pop())
}

async fn read_candidates(
    context: &JudgingContext<'_>,
    search: &CandidateSearch<'_>,
    digest: Digest,
    tags: &BTreeSet<Tag>,
) -> Result<Vec<VotedCandidate>, Error> {
    let context = context.with_own_memory();
    let Some(image) = context.registry.fetch_manifest(&search.repository.at_digest(digest)).await? else {
        return Ok(Vec::new());
    };

    let read = context.fetch_votes(search.repository, image, &ReleaseExpectations::default()).await?;
    Ok(search.list_candidates(tags, &read.gathered.evidence))
}
