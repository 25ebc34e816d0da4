//! Adds the votes of other replicas to the folder of this replica.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use quorate_cluster::kept::{KeptVotes, KeptVotesHeader, MAX_ENTRY_BYTES};
use quorate_judge::image_parts::{GatheredImage, VerifiedBundle, verify_image_parts};
use quorate_judge::requirements::build_requirements;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::pack::ImageParts;
use quorate_verify::policy::{VerdictPurpose, decide};

use super::rules::AdmissionRules;
use super::vote_folder::{NewVotes, VoteFolder, VoteOrigin};
use super::votes_to_keep::{has_dissent_or_conflict, select_votes_to_keep};

/// A time that is further in the future is ignored. It would keep old votes usable for too long.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(5);

/// The votes on an image that a replica shares.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct SharedVotes {
    pub(crate) kept: KeptVotes,
    /// Whether the replica found a dissent or conflicting votes among them.
    pub(crate) has_dissent: bool,
}

/// Adds votes that are known to come from a replica, with their times and tags.
///
/// Like all kept votes, they are verified before use. They are verified here only if two different sets must fit
/// into one file.
pub(super) fn import_replica_votes(
    folder: &VoteFolder,
    rules: &AdmissionRules,
    votes: SharedVotes,
) -> Result<(), Error> {
    let SharedVotes { mut kept, mut has_dissent } = votes;
    forget_future_times(&mut kept.header);

    let mut bundles_to_remove = BTreeSet::new();
    let lacks_votes =
        |own: &KeptVotes| kept.parts.bundles.keys().any(|digest| !own.parts.bundles.contains_key(digest));
    // Rules that verify no vote cannot tell which votes are needless.
    if let Some(own) = folder.read_votes(&kept.header.image())?.filter(lacks_votes)
        && rules.check_can_verify(&kept.header.repository).is_ok()
    {
        kept.merge(own);
        let verified = verify_kept_votes(rules, &kept);
        has_dissent |= verified.has_dissent;

        let stored_bundles = kept.parts.bundles.keys().copied().collect();
        bundles_to_remove =
            select_votes_to_keep(&kept.parts, &stored_bundles, &verified.proven, MAX_ENTRY_BYTES)
                .bundles_to_remove;
    }

    folder.add_votes(NewVotes { kept, bundles_to_remove, has_dissent, origin: VoteOrigin::Replica }).map(drop)
}

/// Adds votes of unknown origin, if they contain a verified dissent. Their times and tags are ignored.
pub(super) fn import_foreign_dissent(
    folder: &VoteFolder,
    rules: &AdmissionRules,
    kept: &KeptVotes,
) -> Result<(), Error> {
    // After an error, the entry stays in the store, and is imported again.
    rules.check_can_verify(&kept.header.repository)?;
    let verified = verify_kept_votes(rules, kept);
    if !verified.has_dissent {
        return Ok(());
    }

    let mut kept = copy_without_votes(kept);
    kept.parts.bundles =
        verified.proven.into_iter().map(|vote| (Digest::of(&vote.bundle_bytes), vote.bundle_bytes)).collect();
    import_replica_votes(folder, rules, SharedVotes { kept, has_dissent: true })
}

/// The votes that fit into `max_bytes` bytes, with a share for each builder. They can block the image, but
/// cannot approve it during an outage.
pub(super) fn reduce_votes_to_size(rules: &AdmissionRules, kept: &KeptVotes, max_bytes: usize) -> KeptVotes {
    let mut reduced = copy_without_votes(kept);
    let proven = verify_kept_votes(rules, kept).proven;
    reduced.parts.bundles =
        select_votes_to_keep(&reduced.parts, &BTreeSet::new(), &proven, max_bytes).bundles_to_keep;
    reduced
}

/// An entry with only the index of `kept`. Its time is too old for use in an outage.
fn copy_without_votes(kept: &KeptVotes) -> KeptVotes {
    let header = KeptVotesHeader { answered: Timestamp::UNIX_EPOCH, tags: [].into(), ..kept.header.clone() };
    KeptVotes {
        header,
        parts: ImageParts::from_root(&kept.parts.root.media_type, kept.parts.root.bytes.clone()),
    }
}

fn forget_future_times(header: &mut KeptVotesHeader) {
    let is_past = |time: Timestamp| time.duration_since(clock::now()) <= MAX_CLOCK_SKEW;
    header.tags.retain(|_, time| is_past(*time));
    if !is_past(header.answered) {
        header.answered = Timestamp::UNIX_EPOCH;
    }
}

struct VerifiedVotes {
    proven: Vec<VerifiedBundle>,
    has_dissent: bool,
}

fn verify_kept_votes(rules: &AdmissionRules, kept: &KeptVotes) -> VerifiedVotes {
    let AdmissionRules { policy, trusts, .. } = rules;
    let repository = &kept.header.repository;
    let GatheredImage { candidate, evidence, verified_bundles: proven } =
        verify_image_parts(repository, &kept.parts, Vec::new(), policy, trusts);

    let has_dissent =
        build_requirements(policy, repository, None, None, VerdictPurpose::Verify).is_ok_and(|expected| {
            has_dissent_or_conflict(&decide(policy, &candidate, &evidence, clock::now(), &expected), &proven)
        });
    VerifiedVotes { proven, has_dissent }
}
