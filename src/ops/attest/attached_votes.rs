//! Reads what is attached to an image before a builder adds its vote.

use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::try_join;
use quorate_clients::registry::{CollectedBundles, Registry, UnlistedVotes, VoteSearch};
use quorate_judge::image_parts::VOTE_PREDICATE_TYPES;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, Slot, media_type};

use super::request::VoteRequest;
use crate::ops::sign::find_legacy_signatures;

/// After this time, a dissent is signed without the votes or configurations that could not be read.
const DISSENT_WAITS_FOR_READS: Duration = Duration::from_secs(20);

/// The votes on an image, including the unlisted votes in `slot`, and the warnings for the builder of its first bundle.
pub(super) async fn fetch_attached_votes(
    registry: &Registry,
    repository: &Repository,
    image: Digest,
    slot: &Slot,
) -> Result<(CollectedBundles, Vec<String>), Error> {
    let slots = std::slice::from_ref(slot);
    let search = VoteSearch { repository, subject: image, slots, predicate_types: &VOTE_PREDICATE_TYPES };
    let legacy_warnings = find_legacy_signatures(registry, repository, image).map(Ok);
    let (votes, legacy_warnings) =
        try_join(registry.read_votes(search, UnlistedVotes::Read), legacy_warnings).await?;

    // Only the first bundle hides older signatures.
    let has_bundle = !votes.bundles.is_empty() || votes.others.iter().any(is_bundle);
    let warnings = if has_bundle { Vec::new() } else { legacy_warnings? };
    Ok((votes, warnings))
}

/// The client that reads votes before a new statement is signed. For a dissent, it does not wait for the end of an outage,
/// because the dissent is signed without these votes too.
pub(super) fn limit_wait_for_votes(registry: &Registry, request: &VoteRequest) -> Registry {
    if request.options.record_dissent { limit_optional_reads(registry) } else { registry.clone() }
}

/// The client for reads that a dissent can do without. They leave time to sign and attach it.
pub(super) fn limit_optional_reads(registry: &Registry) -> Registry {
    registry.with_deadline((registry.time_left() / 2).min(DISSENT_WAITS_FOR_READS))
}

fn is_bundle(referrer: &Descriptor) -> bool {
    referrer.artifact_type.as_deref() == Some(media_type::BUNDLE)
}
