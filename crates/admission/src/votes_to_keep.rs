//! Which votes on an image are kept on disk: all that can change a verdict, within the limits of one file.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_cluster::kept::MAX_HEADER_BYTES;
use quorate_judge::image_parts::{AnyAttestation, VerifiedBundle};
use quorate_types::oci::Digest;
use quorate_types::oci::pack::{ImageParts, MAX_PARTS};
use quorate_verify::attestation::predicate::DISSENT_V1;
use quorate_verify::attestation::{BuildContent, Signer};
use quorate_verify::policy::Verdict;

/// Space for the digest, size and media type of each part in a file.
const BYTES_PER_PART: usize = 300;

/// The change to the file of an image.
pub(super) struct VoteSelection {
    pub(super) bundles_to_keep: BTreeMap<Digest, Arc<[u8]>>,
    pub(super) bundles_to_remove: BTreeSet<Digest>,
}

/// Selects the bundles to keep of an image, and those to remove from its file.
///
/// Of bundles with equal statements, the first and the last are enough. If the others do not fit, the
/// signer with the most bytes loses some. So no builder can crowd out a dissent of another. `stored_bundles` has
/// the bundles that are there now, and may grow to `max_bytes` bytes.
pub(super) fn select_votes_to_keep(
    parts: &ImageParts,
    stored_bundles: &BTreeSet<Digest>,
    proven: &[VerifiedBundle],
    max_bytes: usize,
) -> VoteSelection {
    let children_bytes: usize = parts.children.values().map(|part| stored_part_size(&part.bytes)).sum();
    let available_bytes =
        max_bytes.saturating_sub(MAX_HEADER_BYTES + stored_part_size(&parts.root.bytes) + children_bytes);
    let max_bundles = MAX_PARTS.saturating_sub(1 + parts.children.len());

    let mut signers = group_bundles_by_signer(proven);
    let mut bytes: usize = signers.values().map(|bundles| stored_bundles_size(bundles)).sum();
    let mut count: usize = signers.values().map(Vec::len).sum();
    while bytes > available_bytes || count > max_bundles {
        let largest = signers.values_mut().max_by_key(|bundles| stored_bundles_size(bundles));
        // The last bundle of a signer is the least important.
        let Some(removed) = largest.and_then(Vec::pop) else { break };
        bytes -= stored_part_size(&removed.bundle_bytes);
        count -= 1;
    }

    let kept = signers.into_values().flatten();
    let kept: BTreeMap<_, _> =
        kept.map(|vote| (Digest::of(&vote.bundle_bytes), vote.bundle_bytes.clone())).collect();
    let verified: BTreeSet<Digest> = proven.iter().map(|vote| Digest::of(&vote.bundle_bytes)).collect();

    // Today's rules reject the other bundles of the file. Later rules may accept them, so they stay
    // while there is room.
    let rejected = stored_bundles.iter().filter_map(|digest| parts.bundles.get_key_value(digest));
    let rejected: Vec<_> = rejected.filter(|(digest, _)| !verified.contains(digest)).collect();
    let rejected_bytes: usize = rejected.iter().map(|(_, bundle)| stored_part_size(bundle)).sum();
    let rejected_fit = bytes + rejected_bytes <= available_bytes && count + rejected.len() <= max_bundles;

    let is_needless =
        |digest: &&Digest| !kept.contains_key(digest) && (!rejected_fit || verified.contains(digest));
    let needless = stored_bundles.iter().filter(is_needless).copied().collect();
    VoteSelection { bundles_to_keep: kept, bundles_to_remove: needless }
}

/// Whether a builder dissents or has conflicting votes. A waived statement counts, because its waiver can end.
pub(super) fn has_dissent_or_conflict(verdict: &Verdict, proven: &[VerifiedBundle]) -> bool {
    verdict.has_any_dispute() || proven.iter().any(|vote| is_dissent(&vote.attestation))
}

/// The first and last bundle with each statement, by signer: dissents, one vote for each result, then the others, newest first.
fn group_bundles_by_signer(proven: &[VerifiedBundle]) -> BTreeMap<&Signer, Vec<&VerifiedBundle>> {
    let earliest_time =
        |vote: &VerifiedBundle| vote.attestation.verified_time_range().map(|(start, _)| start);
    let latest_time = |vote: &VerifiedBundle| vote.attestation.verified_time_range().map(|(_, end)| end);

    let mut first_and_last: BTreeMap<(Digest, &Signer), [&VerifiedBundle; 2]> = BTreeMap::new();
    for vote in proven {
        let [first, last] =
            first_and_last.entry(vote.attestation.statement_digest_and_signer()).or_insert([vote, vote]);
        if earliest_time(vote) < earliest_time(first) {
            *first = vote;
        }
        if latest_time(vote) > latest_time(last) {
            *last = vote;
        }
    }

    let mut signers: BTreeMap<&Signer, Vec<&VerifiedBundle>> = BTreeMap::new();
    for ((_, signer), [first, last]) in first_and_last {
        let bundles = signers.entry(signer).or_default();
        bundles.push(first);
        if first.bundle_bytes != last.bundle_bytes {
            bundles.push(last);
        }
    }

    for bundles in signers.values_mut() {
        // Dissents come first: `false` sorts before `true`.
        bundles.sort_by_key(|vote| (!is_dissent(&vote.attestation), earliest_time(vote)));

        // A vote with another result blocks the image, too.
        let mut results = BTreeSet::new();
        let (decisive, mut repeated): (Vec<&VerifiedBundle>, Vec<&VerifiedBundle>) =
            bundles.iter().copied().partition(|vote| {
                is_dissent(&vote.attestation) || results.insert(stated_result(&vote.attestation))
            });

        // A cluster usually runs the latest versions of an unchanged image. Without a log, only the sequence orders them.
        repeated.sort_by_key(|vote| Reverse((latest_time(vote), stated_sequence(&vote.attestation))));
        *bundles = [decisive, repeated].concat();
    }
    signers
}

/// The manifest of a vote, and the hashes that it states.
fn stated_result(attestation: &AnyAttestation) -> (Digest, Option<BuildContent>) {
    let content = match attestation {
        AnyAttestation::Statement(vote) => Some(vote.statement().build.content),
        AnyAttestation::Provenance(_) => None,
    };
    (attestation.manifest_digest(), content)
}

fn stated_sequence(attestation: &AnyAttestation) -> Option<u64> {
    match attestation {
        AnyAttestation::Statement(vote) => Some(vote.statement().build.sequence),
        AnyAttestation::Provenance(_) => None,
    }
}

fn is_dissent(attestation: &AnyAttestation) -> bool {
    attestation.predicate_type() == DISSENT_V1
}

fn stored_bundles_size(bundles: &[&VerifiedBundle]) -> usize {
    bundles.iter().map(|vote| stored_part_size(&vote.bundle_bytes)).sum()
}

/// The space that a part needs in the file, which stores it in base64.
fn stored_part_size(part: &[u8]) -> usize {
    part.len().div_ceil(3) * 4 + BYTES_PER_PART
}
