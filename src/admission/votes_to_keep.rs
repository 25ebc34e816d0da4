//! Which votes on an image are kept on disk: all that can change a verdict, within the limits of one file.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::attestation::Signer;
use crate::attestation::predicate::DISSENT_V1;
use crate::cluster::kept::MAX_HEAD;
use crate::oci::Digest;
use crate::oci::pack::{ImageParts, MAX_PARTS};
use crate::ops::gather::{Proof, Proven};
use crate::policy::{Verdict, VoteStatus};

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
/// signer with the most bytes loses some. So no builder can crowd out a dissent of another. `file` has
/// the bundles that are there now, and may grow to `max_length` bytes.
pub(super) fn to_keep(
    parts: &ImageParts,
    file: &BTreeSet<Digest>,
    proven: &[Proven],
    max_length: usize,
) -> VoteSelection {
    let content: usize = parts.children.values().map(|part| size(&part.bytes)).sum();
    let room = max_length.saturating_sub(MAX_HEAD + size(&parts.root.bytes) + content);
    let most = MAX_PARTS.saturating_sub(1 + parts.children.len());
    let mut signers = by_signer(proven);
    let all = |signers: &BTreeMap<&Signer, Vec<&Proven>>| -> (usize, usize) {
        let bundles = signers.values().flatten();
        bundles.fold((0, 0), |(bytes, count), one| (bytes + size(&one.bundle), count + 1))
    };
    let (mut bytes, mut count) = all(&signers);
    while bytes > room || count > most {
        let bytes_of = |bundles: &Vec<&Proven>| bundles.iter().map(|one| size(&one.bundle)).sum::<usize>();
        let largest = signers.values_mut().max_by_key(|bundles| bytes_of(bundles));
        let Some(removed) = largest.and_then(Vec::pop) else { break };
        (bytes, count) = (bytes - size(&removed.bundle), count - 1);
    }
    let kept = signers.into_values().flatten();
    let kept: BTreeMap<_, _> = kept.map(|one| (Digest::of(&one.bundle), one.bundle.clone())).collect();
    let verified: BTreeSet<Digest> = proven.iter().map(|one| Digest::of(&one.bundle)).collect();
    // Today's rules reject the other bundles of the file. Later rules may accept them, so they stay
    // while there is room.
    let rejected = file.iter().filter_map(|digest| parts.bundles.get_key_value(digest));
    let rejected: Vec<_> = rejected.filter(|(digest, _)| !verified.contains(digest)).collect();
    let rejected_fit = bytes + rejected.iter().map(|(_, bundle)| size(bundle)).sum::<usize>() <= room
        && count + rejected.len() <= most;
    let is_needless =
        |digest: &&Digest| !kept.contains_key(digest) && (!rejected_fit || verified.contains(digest));
    let needless = file.iter().filter(is_needless).copied().collect();
    VoteSelection { bundles_to_keep: kept, bundles_to_remove: needless }
}

/// Whether a builder dissents or has conflicting votes. A waived statement counts, because its waiver can end.
pub(super) fn has_dissent(verdict: &Verdict, proven: &[Proven]) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    cells.any(|cell| matches!(cell.status, VoteStatus::Dissent | VoteStatus::Equivocation))
        || !verdict.waived.is_empty()
        || proven.iter().any(|one| is_dissent(&one.attestation))
}

/// The first and last bundle with each statement, by signer: dissents first, then by age.
fn by_signer(proven: &[Proven]) -> BTreeMap<&Signer, Vec<&Proven>> {
    let seen = |one: &Proven| one.attestation.seen().unzip();
    let mut ends: BTreeMap<(Digest, &Signer), [&Proven; 2]> = BTreeMap::new();
    for one in proven {
        let [first, last] = ends.entry(one.attestation.said()).or_insert([one, one]);
        if seen(one).0 < seen(first).0 {
            *first = one;
        }
        if seen(one).1 > seen(last).1 {
            *last = one;
        }
    }
    let mut signers: BTreeMap<&Signer, Vec<&Proven>> = BTreeMap::new();
    for ((_, signer), [first, last]) in ends {
        let bundles = signers.entry(signer).or_default();
        bundles.push(first);
        if first.bundle != last.bundle {
            bundles.push(last);
        }
    }
    for bundles in signers.values_mut() {
        bundles.sort_by_key(|one| (!is_dissent(&one.attestation), seen(one).0));
    }
    signers
}

fn is_dissent(attestation: &Proof) -> bool {
    attestation.predicate_type() == DISSENT_V1
}

/// The space that a part needs in the file, which stores it in base64.
fn size(part: &[u8]) -> usize {
    part.len().div_ceil(3) * 4 + BYTES_PER_PART
}
