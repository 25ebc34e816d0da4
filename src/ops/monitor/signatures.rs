//! Matches signatures from transparency logs with the images that they are attached to.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{join_all, try_join_all};
use quorate_clients::registry::{Access, Registry, UnlistedVotes, VoteSearch, is_denied, tag_writer};
use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::{AnyAttestation, verify_any_bundle};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::{Digest, ImageIndex, Repository, Tag, TagOrDigest, media_type};
use quorate_verify::attestation::envelope::pre_auth_encoding;
use quorate_verify::attestation::{Bundle, Provenance, RawBundle};
use quorate_verify::monitor::repositories::{
    find_judged_repository, is_only_in_names, list_policy_repositories, require_searchable_rules,
};
use quorate_verify::monitor::{OpenSignature, SignedDigest};
use quorate_verify::policy::consent::{AnyStatement, is_confirmed_by_other_operator};
use quorate_verify::policy::{ImageEvidence, Policy};

const MAX_CONCURRENT_TAGS: usize = 16;
/// After this many errors, the search stops: the registry is at fault.
const MAX_SEARCH_ERRORS: usize = 20;

/// The reads that have failed in a search for signatures.
#[derive(Default)]
pub(super) struct SearchFailures {
    /// After one of these errors, a signature that was not found is no finding.
    pub(super) errors: Vec<Error>,
    /// The first denial of each repository that is only in `names`. It prevents no finding, or it would hide each stolen key.
    pub(super) denials: BTreeMap<Repository, Error>,
}

impl SearchFailures {
    fn add(&mut self, policy: &Policy, repository: &Repository, error: Error) {
        if is_denied(&error) && is_only_in_names(policy, repository) {
            self.denials.entry(repository.clone()).or_insert(error);
        } else {
            self.errors.push(error);
        }
    }
}

/// Removes the signatures that votes of other operators corroborate, and notes the image of each of the rest.
/// A signature without a known image is searched for in all listed repositories if it is `is_due`.
pub(super) async fn remove_corroborated_signatures(
    context: &JudgingContext<'_>,
    repositories: &[Repository],
    signatures: &mut Vec<OpenSignature>,
    is_due: &dyn Fn(&OpenSignature) -> bool,
) -> SearchFailures {
    let mut failures = SearchFailures::default();
    let known_images: BTreeSet<_> = signatures.iter().filter_map(|open| open.image.clone()).collect();
    for image in known_images {
        let TagOrDigest::Digest(digest) = image.target else { continue };
        for include_unlisted in [false, true] {
            if !signatures.iter().any(|open| open.image.as_ref() == Some(&image)) {
                break;
            }
            match fetch_attached_bundles(context, &image.repository, digest, include_unlisted).await {
                Ok(bundles) => {
                    match_signatures_to_bundles(signatures, context, &image.repository, digest, &bundles);
                }
                Err(error) => failures.add(context.policy, &image.repository, error),
            }
        }
    }

    let has_missing = |open: &[OpenSignature]| open.iter().any(|open| open.image.is_none() && is_due(open));
    if !has_missing(signatures) {
        return failures;
    }

    let rules_check = require_searchable_rules(context.policy, repositories);
    let repositories: BTreeSet<Repository> =
        list_policy_repositories(context.policy).into_iter().chain(repositories.iter().cloned()).collect();

    let mut search = SearchFailures::default();
    // Few votes are stored but not listed, and finding them costs a request for each builder.
    for include_unlisted in [false, true] {
        if include_unlisted && !search.errors.is_empty() {
            break;
        }
        for repository in &repositories {
            let searched = search_repository(
                context,
                repository,
                include_unlisted,
                signatures,
                &has_missing,
                &mut search,
            )
            .await;
            if let Err(error) = searched {
                search.add(context.policy, repository, error);
            }
        }
    }
    search.errors.extend(rules_check.err());

    // Failures do not matter if every signature was found.
    if has_missing(signatures) {
        failures.errors.append(&mut search.errors);
        failures.denials.append(&mut search.denials);
    }
    if failures.errors.is_empty() {
        let now = clock::now();
        let missing = signatures.iter_mut().filter(|open| open.image.is_none() && is_due(open));
        missing.for_each(|open| open.last_search = Some(now));
    }
    failures
}

/// Searches the images of a repository until no signature is missing. Adds errors to `failures` and goes on.
async fn search_repository(
    context: &JudgingContext<'_>,
    repository: &Repository,
    include_unlisted: bool,
    signatures: &mut Vec<OpenSignature>,
    has_missing: &dyn Fn(&[OpenSignature]) -> bool,
    failures: &mut SearchFailures,
) -> Result<(), Error> {
    context.registry.announce_access(repository, Access::Pull)?;
    let tags = context.registry.list_tags(repository).await?.unwrap_or_default();
    // The newest tags are mostly at the end of the list.
    let tags: Vec<Tag> = tags.into_iter().rev().filter(|tag| !tag_writer::is_attachment_tag(tag)).collect();

    let mut seen = BTreeSet::new();
    for tags in tags.chunks(MAX_CONCURRENT_TAGS) {
        if !has_missing(signatures) || failures.errors.len() > MAX_SEARCH_ERRORS {
            break;
        }

        let mut new_images = Vec::new();
        for named in
            join_all(tags.iter().map(|tag| fetch_image_digests(&context.registry, repository, tag))).await
        {
            match named {
                Ok(images) => new_images.extend(images.into_iter().filter(|digest| seen.insert(*digest))),
                Err(error) => failures.add(context.policy, repository, error),
            }
        }

        let found = join_all(
            new_images
                .iter()
                .map(|digest| fetch_attached_bundles(context, repository, *digest, include_unlisted)),
        )
        .await;
        for (digest, found) in new_images.into_iter().zip(found) {
            match found {
                Ok(bundles) => match_signatures_to_bundles(signatures, context, repository, digest, &bundles),
                Err(error) => failures.add(context.policy, repository, error),
            }
        }
    }
    Ok(())
}

/// The digest of the image that a tag names, or of each image in its index.
async fn fetch_image_digests(
    registry: &Registry,
    repository: &Repository,
    tag: &Tag,
) -> Result<Vec<Digest>, Error> {
    // Anyone with push access can push this, so it gets a memory limit of its own. Invalid content has no
    // votes.
    let raw = match registry.with_memory_share(1).fetch_manifest(&repository.at_tag(tag.clone())).await {
        Ok(Some(raw)) => raw,
        Ok(None) => return Ok(Vec::new()),
        Err(error) if error.is_bad_content() => return Ok(Vec::new()),
        Err(error) => return Err(error.into()),
    };
    if !media_type::is_index(&raw.media_type) {
        return Ok(vec![raw.digest]);
    }

    let index = ImageIndex::parse(raw.bytes).ok();
    let children = index.into_iter().flat_map(|index| index.manifests).take(MAX_INDEX_MANIFESTS);
    Ok(children.map(|child| child.digest).collect())
}

/// All bundles that are attached to an image, of any type. `include_unlisted` adds those that the registry does not
/// list.
async fn fetch_attached_bundles(
    context: &JudgingContext<'_>,
    image_repository: &Repository,
    image: Digest,
    include_unlisted: bool,
) -> Result<Vec<Vec<u8>>, Error> {
    let slots = context.policy.slots();
    let repositories = context.vote_repositories(image_repository);
    let context = &context.with_own_memory();

    let unlisted = if include_unlisted { UnlistedVotes::Read } else { UnlistedVotes::Skip };
    let found = repositories.into_iter().map(|repository| {
        let search = VoteSearch { repository, subject: image, slots: &slots, predicate_types: &[] };
        context.registry.read_votes(search, unlisted)
    });

    match try_join_all(found).await {
        Ok(found) => Ok(found.into_iter().flat_map(|found| found.bundles).collect()),
        // Other clients cannot read invalid content either, so none of it counts.
        Err(error) if error.is_bad_content() => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

/// Removes the corroborated signatures in these bundles, and notes the image of the others.
fn match_signatures_to_bundles(
    signatures: &mut Vec<OpenSignature>,
    context: &JudgingContext<'_>,
    repository: &Repository,
    image: Digest,
    bundles: &[Vec<u8>],
) {
    let evidence = LazyCell::new(|| verify_bundles(context, bundles));
    for bytes in bundles {
        let Ok(bundle) = RawBundle::parse(bytes) else { continue };
        let payload = bundle.payload();
        let signed_digests = [
            SignedDigest::Message(Digest::of(&pre_auth_encoding(payload))),
            SignedDigest::Statement(Digest::of(payload)),
        ];
        if !signatures.iter().any(|open| signed_digests.contains(&open.signed)) {
            continue;
        }

        let statement = parse_vote_statement(bytes, payload, context.policy);
        let subject = match &statement {
            Some(AnyStatement::Build(statement)) => statement.manifest_digest(),
            Some(AnyStatement::Other(provenance)) => provenance.manifest,
            None => image,
        };
        // An attacker can attach a vote to an image that others approved. Only the image that the vote is
        // about matters.
        if subject != image {
            continue;
        }

        // Anyone can sign the same statement, so each signature needs another operator than its own.
        let is_corroborated = |open: &OpenSignature| {
            let builder = find_builder_name(context.policy, open);
            // A statement that cannot be a vote needs no corroboration.
            statement.as_ref().is_none_or(|vote| {
                is_confirmed_by_other_operator(
                    context.policy,
                    &find_judged_repository(context.policy, repository),
                    (builder, vote),
                    &evidence,
                    clock::now(),
                )
            })
        };
        signatures.retain(|open| !(signed_digests.contains(&open.signed) && is_corroborated(open)));

        for open in signatures.iter_mut().filter(|open| signed_digests.contains(&open.signed)) {
            open.image = Some(repository.at_digest(image));
        }
    }
}

/// Today's name of the builder of a signature. Otherwise, the vote of a renamed builder would confirm itself.
fn find_builder_name<'a>(policy: &'a Policy, open: &'a OpenSignature) -> &'a str {
    let owners = policy.builders().iter().filter(|builder| {
        builder.credentials.iter().any(|credential| credential.may_sign.to_string() == open.signer)
    });
    let names = owners.map(|builder| builder.name.as_str());
    names.max_by_key(|name| *name == open.builder).unwrap_or(&open.builder)
}

fn verify_bundles(context: &JudgingContext<'_>, bundles: &[Vec<u8>]) -> ImageEvidence {
    let mut evidence = ImageEvidence::default();
    for bytes in bundles {
        match verify_any_bundle(bytes, context.policy, context.trusts) {
            Ok(AnyAttestation::Statement(verified)) => evidence.attestations.push(verified),
            Ok(AnyAttestation::Provenance(verified)) => evidence.provenances.push(verified),
            Err(_) => {}
        }
    }
    evidence
}

/// The statement in a bundle, if it can be a vote for any image of the policy.
fn parse_vote_statement(bundle: &[u8], payload: &[u8], policy: &Policy) -> Option<AnyStatement> {
    if let Ok(bundle) = Bundle::parse(bundle) {
        return Some(AnyStatement::Build(bundle.statement().clone()));
    }

    let provenance = Provenance::parse(payload).ok()?;
    let is_accepted = policy.image_rules().iter().any(|rule| rule.types.contains(provenance.predicate_type));
    is_accepted.then_some(AnyStatement::Other(provenance))
}
