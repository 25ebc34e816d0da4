//! Matches signatures from transparency logs with the images that they are attached to.

use std::cell::LazyCell;
use std::collections::BTreeSet;

use futures_util::future::{join_all, try_join_all};

use super::context::Context;
use super::gather::{AnyAttestation, verify_any_bundle};
use crate::attestation::envelope::pre_auth_encoding;
use crate::attestation::{Bundle, Provenance, RawBundle};
use crate::clock;
use crate::error::Error;
use crate::limits::MAX_INDEX_MANIFESTS;
use crate::monitor::{OpenSignature, SignedDigest};
use crate::oci::{Digest, ImageIndex, Repository, Tag, TagOrDigest, media_type};
use crate::policy::consent::{AnyStatement, is_confirmed_by_other_operator};
use crate::policy::{ImageEvidence, Policy};
use crate::registry::tag_writer;
use crate::registry::{self, Access, Registry};

const MAX_CONCURRENT_TAGS: usize = 16;
/// After this many errors, the search stops: the registry is at fault.
const MAX_ERRORS: usize = 20;

/// Removes the signatures that votes of other operators corroborate, and notes the image of each of the rest.
/// A signature without a known image is searched for in all listed repositories if it is `due`. Returns the
/// errors.
pub(super) async fn remove_corroborated(
    context: &Context<'_>,
    repositories: &[Repository],
    open: &mut Vec<OpenSignature>,
    due: &dyn Fn(&OpenSignature) -> bool,
) -> Vec<Error> {
    let mut errors = Vec::new();
    let known: BTreeSet<_> = open.iter().filter_map(|open| open.image.clone()).collect();
    for image in known {
        let TagOrDigest::Digest(digest) = image.target else { continue };
        for unlisted in [false, true] {
            if !open.iter().any(|open| open.image.as_ref() == Some(&image)) {
                break;
            }
            match attached_bundles(context, &image.repository, digest, unlisted).await {
                Ok(bundles) => match_bundles(open, context, &image.repository, digest, &bundles),
                Err(error) => errors.push(error),
            }
        }
    }
    let is_missing = |open: &[OpenSignature]| open.iter().any(|open| open.image.is_none() && due(open));
    if !is_missing(open) {
        return errors;
    }
    let exact = context.policy.image_rules().iter().filter_map(|rule| rule.repository().parse().ok());
    let repositories: BTreeSet<Repository> = exact.chain(repositories.iter().cloned()).collect();
    let mut unread = Vec::new();
    // Few votes are stored but not listed, and finding them costs a request for each builder.
    for unlisted in [false, true] {
        if unlisted && !unread.is_empty() {
            break;
        }
        for place in &repositories {
            let looked = search_repository(context, place, unlisted, open, &is_missing, &mut unread).await;
            unread.extend(looked.err());
        }
    }
    for rule in context.policy.image_rules() {
        if !repositories.iter().any(|place| rule.pattern().covers(place)) {
            unread.push(
                Error::undecided(format!("the repositories below `{}` cannot be listed", rule.repository()))
                    .hint("name them with `--repository`"),
            );
        }
    }
    // Errors do not matter if every signature was found.
    if is_missing(open) {
        errors.append(&mut unread);
    }
    if errors.is_empty() {
        let now = clock::now();
        let missing = open.iter_mut().filter(|open| open.image.is_none() && due(open));
        missing.for_each(|open| open.looked = Some(now));
    }
    errors
}

/// Searches the images of a repository until no signature is missing. Adds errors to `unread` and goes on.
async fn search_repository(
    context: &Context<'_>,
    place: &Repository,
    unlisted: bool,
    open: &mut Vec<OpenSignature>,
    is_missing: &dyn Fn(&[OpenSignature]) -> bool,
    unread: &mut Vec<Error>,
) -> Result<(), Error> {
    context.registry.announce_access(place, Access::Pull)?;
    let tags = context.registry.list_tags(place).await?.unwrap_or_default();
    // The newest tags are mostly at the end of the list.
    let tags: Vec<Tag> = tags.into_iter().rev().filter(|tag| !tag_writer::is_attachment_tag(tag)).collect();
    let mut seen = BTreeSet::new();
    for tags in tags.chunks(MAX_CONCURRENT_TAGS) {
        if !is_missing(open) || unread.len() > MAX_ERRORS {
            break;
        }
        let mut new = Vec::new();
        for named in join_all(tags.iter().map(|tag| images_of_tag(&context.registry, place, tag))).await {
            match named {
                Ok(images) => new.extend(images.into_iter().filter(|digest| seen.insert(*digest))),
                Err(error) => unread.push(error),
            }
        }
        let found =
            join_all(new.iter().map(|digest| attached_bundles(context, place, *digest, unlisted))).await;
        for (digest, found) in new.into_iter().zip(found) {
            match found {
                Ok(bundles) => match_bundles(open, context, place, digest, &bundles),
                Err(error) => unread.push(error),
            }
        }
    }
    Ok(())
}

/// The digest of the image that a tag names, or of each image in its index.
async fn images_of_tag(registry: &Registry, place: &Repository, tag: &Tag) -> Result<Vec<Digest>, Error> {
    // Anyone with push access can push this, so it gets a memory limit of its own. Invalid content has no
    // votes.
    let raw = match registry.with_memory_share(1).fetch_manifest(&place.at_tag(tag.clone())).await {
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

/// All bundles that are attached to an image, of any type. `unlisted` adds those that the registry does not
/// list.
async fn attached_bundles(
    context: &Context<'_>,
    place: &Repository,
    image: Digest,
    unlisted: bool,
) -> Result<Vec<Vec<u8>>, Error> {
    let slots = context.policy.slots();
    let repositories = context.places_of_votes(place);
    let context = &context.with_own_memory();
    let found = repositories.into_iter().map(async |place| {
        let mut found = context.registry.collect_bundles(place, image, &slots, &[]).await?;
        if unlisted {
            found
                .bundles
                .extend(context.registry.collect_unlisted_bundles(place, image, &slots, &[]).await?.bundles);
        }
        Ok::<_, registry::RegistryError>(found)
    });
    match try_join_all(found).await {
        Ok(found) => Ok(found.into_iter().flat_map(|found| found.bundles).collect()),
        // Other clients cannot read invalid content either, so none of it counts.
        Err(error) if error.is_bad_content() => Ok(Vec::new()),
        Err(error) => Err(error.into()),
    }
}

/// Removes the corroborated signatures in these bundles, and notes the image of the others.
fn match_bundles(
    open: &mut Vec<OpenSignature>,
    context: &Context<'_>,
    place: &Repository,
    image: Digest,
    bundles: &[Vec<u8>],
) {
    let evidence = LazyCell::new(|| verified(context, bundles));
    for bytes in bundles {
        let Ok(sealed) = RawBundle::parse(bytes) else { continue };
        let payload = sealed.payload();
        let names = [
            SignedDigest::Message(Digest::of(&pre_auth_encoding(payload))),
            SignedDigest::Statement(Digest::of(payload)),
        ];
        let Some(builder) = open.iter().find(|open| names.contains(&open.signed)).map(|open| &open.builder)
        else {
            continue;
        };
        let statement = statement_in(bytes, payload, context.policy);
        let about = match &statement {
            Some(AnyStatement::Build(statement)) => statement.manifest_digest(),
            Some(AnyStatement::Other(provenance)) => provenance.manifest,
            None => image,
        };
        // An attacker can attach a vote to an image that others approved. Only the image that the vote is
        // about matters.
        if about != image {
            continue;
        }
        let is_shared = |said: &AnyStatement| {
            is_confirmed_by_other_operator(context.policy, place, (builder, said), &evidence, clock::now())
        };
        // A statement that cannot be a vote needs no corroboration.
        if statement.as_ref().is_none_or(is_shared) {
            open.retain(|open| !names.contains(&open.signed));
        } else {
            let same = open.iter_mut().filter(|open| names.contains(&open.signed));
            same.for_each(|open| open.image = Some(place.at_digest(image)));
        }
    }
}

fn verified(context: &Context<'_>, bundles: &[Vec<u8>]) -> ImageEvidence {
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
fn statement_in(bundle: &[u8], payload: &[u8], policy: &Policy) -> Option<AnyStatement> {
    if let Ok(bundle) = Bundle::parse(bundle) {
        return Some(AnyStatement::Build(bundle.statement().clone()));
    }
    let other = Provenance::parse(payload).ok()?;
    let accepted = policy.image_rules().iter().any(|rule| rule.types.contains(other.predicate_type));
    accepted.then_some(AnyStatement::Other(other))
}
