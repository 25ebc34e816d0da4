//! Sorts the refusals of `verify` by the kind of remedy that they need.

use quorate_types::reason::Reason;

use crate::policy::decision::verdict::{Verdict, VerdictOutcome, VoteStatus};
use crate::policy::question::ImageEvidence;

/// Why `verify` refuses a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum RefusalCause {
    /// By digest or by `min_sequence`.
    Withdrawn {
        can_get_votes: bool,
    },
    /// By its commit, or by the digests of only some images.
    PartlyWithdrawn,
    Dispute,
    DeletedImage,
    /// The trusted root lacks the log or the authority of a vote, which gives this reason.
    UntrustedVotes(Reason),
    /// With the reason of a builder's rejected vote, if there is one.
    TooFewVotes(Option<Reason>),
    /// The rule of the tag does not accept this kind of release.
    WrongTag,
    /// The release has its quorum, and only a release log or a contract lacks it.
    MissingLogEntry,
    Other,
}

impl RefusalCause {
    pub(super) fn find(verdict: &Verdict, evidence: &ImageEvidence, is_withdrawn_by_digest: bool) -> Self {
        let has_refusal = |reason| verdict.refusals.iter().any(|refusal| refusal.reason == reason);
        let cells = verdict.platforms.iter().flat_map(|platform| &platform.cells);
        let mut rejections =
            cells.filter(|cell| cell.status == VoteStatus::Rejected).filter_map(|cell| cell.reason);
        let revocation = rejections.clone().find(|reason| is_revocation(*reason));
        let rejection = rejections.next();
        let reason = verdict.refusals.first().map(|refusal| refusal.reason).or(rejection);

        if is_withdrawn_by_digest || reason == Some(Reason::SequenceTooLow) {
            let can_get_votes = !has_refusal(Reason::ChildAbsent) && !has_refusal(Reason::NotAnIndex);
            return Self::Withdrawn { can_get_votes };
        }

        match (&verdict.outcome, reason) {
            (VerdictOutcome::Dissent | VerdictOutcome::Equivocation, _) => Self::Dispute,
            _ if verdict.is_withdrawal_disputed => Self::Dispute,
            _ if verdict.is_withdrawn() => Self::PartlyWithdrawn,
            _ if has_refusal(Reason::ChildAbsent) => Self::DeletedImage,
            _ if verdict.only_lacks_log_entry() => Self::MissingLogEntry,
            (VerdictOutcome::Short, _) | (_, Some(Reason::TagVersion)) => {
                let mut unverified = evidence.rejections.iter().map(|rejection| rejection.reason);
                unverified
                    .find(|reason| depends_on_trusted_root(*reason))
                    .map_or(Self::TooFewVotes(revocation.or(rejection)), Self::UntrustedVotes)
            }
            (_, Some(Reason::TagFeed | Reason::TagPrerelease)) => Self::WrongTag,
            _ => Self::Other,
        }
    }
}

fn depends_on_trusted_root(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::CertificateUntrusted
            | Reason::CertificateSct
            | Reason::LogUnknown
            | Reason::LogTime
            | Reason::TimestampInvalid
    )
}

/// Whether a vote with this rejection was signed by a key that the policy revokes.
pub fn is_revocation(reason: Reason) -> bool {
    matches!(reason, Reason::KeyRevoked | Reason::KeyCompromised)
}
