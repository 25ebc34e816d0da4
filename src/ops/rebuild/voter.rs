//! What a run of `rebuild` needs to vote.

use futures_util::future::LocalBoxFuture;
use quorate_report::attest::AttestOutcome;
use quorate_types::error::Error;
use quorate_types::oci::{Repository, Slot};
use quorate_verify::attestation::{BuildRemarks, PublicKey};

use crate::ops::attest::VoteRequest;

/// Runs `attest` with a fresh login and identity token.
pub(crate) type SignVoteCallback<'a> =
    &'a dyn Fn(VoteRequest) -> LocalBoxFuture<'a, Result<Vec<AttestOutcome>, Error>>;

/// This builder, and the parts of its votes that are equal for all builds.
pub(crate) struct VoterSettings {
    pub(crate) name: String,
    /// `None` for a keyless builder, and in the building half.
    pub(crate) key: Option<PublicKey>,
    /// `false` for a signing half without a work list. Its building half does not know the key, and so does not see that
    /// only another key has voted.
    pub(crate) can_start_builds: bool,
    pub(crate) slot: Slot,
    /// The repository for the votes, if it is not the repository of the image.
    pub(crate) votes_to: Option<Repository>,
    /// Replaces the committer time.
    pub(crate) sequence: Option<u64>,
    pub(crate) remarks: BuildRemarks,
    pub(crate) record_dissent: bool,
}
