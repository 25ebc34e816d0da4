//! Chooses the steps that can resolve an alarm. No step may harm an approved release (invariant 36).
//!
//! After a revocation, the text of `status` leaves out the steps that would give up a good release. The JSON report
//! keeps them. To find such a release, its tag is judged without the revocation. Dissents of the revoked key and
//! release logs count for that comparison. The tag of a withdrawn version only has to be excused (invariant 50).

use quorate_types::reason::Reason;

use super::checked_tag::{CheckedTag, RefusedImage, ReleaseBeforeRevocation};
use super::refusal_cause::{RefusalCause, is_revocation};
use crate::policy::decision::withdrawn_images::SafeWithdrawal;
use crate::policy::model::tag::TagKind;
use crate::policy::model::version::ReleaseVersion;

/// A refused release tag without an excuse, with the facts that its own check does not show.
#[allow(clippy::struct_excessive_bools, reason = "each is an independent fact")]
pub struct Alarm<'a> {
    pub tag: &'a CheckedTag,
    pub successor: Successor,
    /// Whether a builder has signed anything about the image.
    pub has_votes: bool,
    /// Whether `promote` approves the image, perhaps only for a lower environment.
    pub is_promotable: bool,
    /// Whether the image also has a tag without an alarm. A clean-up deletes images without tags.
    pub has_other_tag: bool,
    /// Whether the tag has a version from before the first vote, and its image is no candidate.
    pub is_from_before_votes: bool,
    /// Whether the image has an alarm under a tag that is not from before the first vote.
    pub has_newer_alarm: bool,
    /// The result of [`CheckedTag::precedes_each_quorum`].
    pub precedes_each_quorum: bool,
    /// Whether it also precedes a release that has lost its quorum by a revocation.
    pub precedes_revoked_quorum: bool,
    /// `None` if each withdrawal of the image would end an approved release.
    pub withdrawal: Option<SafeWithdrawal>,
    /// Whether `publish` fills the repository. Its owner may have no key that votes, and a run offers a removed tag again.
    pub is_public_copy: bool,
}

/// Whether an approved release would take the tag, if the refused image did not have it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Successor {
    None,
    /// The command of a promotion moves the tag.
    Ready,
    /// `promote` would not move the tag, or would move it back to an older release.
    Blocked,
}

/// A step that can resolve an alarm, in the order of the JSON report. Steps that lose nothing come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AlarmRemedy {
    /// Votes are rejected for this reason, because the trusted root lacks their log or authority.
    UseTrustedRoot(Reason),
    /// Copies the deleted parts of an image from the build repository again.
    CopyImage,
    /// Points an immutable tag to its successor, without `promote`.
    RestoreTag,
    /// Moves a tag back to its successor.
    MoveBack,
    /// Votes are rejected for this reason.
    FixVotes(Reason),
    Vote,
    /// New votes for a release whose votes are older than `verify_max_age`.
    RenewVotes,
    /// A vote that replaces the vote of a revoked key.
    ReplaceVote,
    /// A vote that gives a withdrawn release the quorum for its version.
    VoteForWithdrawn,
    SettleDispute {
        can_withdraw: bool,
    },
    /// The policy only withdraws the commit, or some of the images.
    CompleteWithdrawal(SafeWithdrawal),
    /// Adds a release with its quorum to the release log.
    LogRelease,
    /// The check has another reason, such as a release log without recent signatures.
    ReadRefusal,
    /// A tag such as `latest` has no approved release to return to.
    NextRelease,
    /// Keeps `publish` from offering the version again after its tag is removed.
    StopOffers(SafeWithdrawal),
    /// The image needs another tag before it loses this one.
    KeepImage,
    RemoveTag,
}

/// How many readers need a remedy. People run the last command of a report, so its text has this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum RemedyRank {
    /// Would harm a release that only needs a new vote. The text leaves it out.
    Needless,
    /// Gives a release up.
    LastResort,
    /// Leaves the refused release as it is.
    Detour,
    Usual,
    /// Precedes all work on new releases.
    Urgent,
}

impl AlarmRemedy {
    pub(crate) fn rank(self) -> RemedyRank {
        match self {
            Self::StopOffers(_) | Self::KeepImage | Self::RemoveTag => RemedyRank::LastResort,
            Self::MoveBack | Self::NextRelease => RemedyRank::Detour,
            Self::UseTrustedRoot(_)
            | Self::CopyImage
            | Self::RestoreTag
            | Self::FixVotes(_)
            | Self::Vote
            | Self::RenewVotes
            | Self::VoteForWithdrawn
            | Self::SettleDispute { .. }
            | Self::CompleteWithdrawal(_)
            | Self::LogRelease
            | Self::ReadRefusal => RemedyRank::Usual,
            Self::ReplaceVote => RemedyRank::Urgent,
        }
    }
}

impl Alarm<'_> {
    /// The steps that can resolve the alarm. The list is empty if the next promotion, or the remedy of another alarm,
    /// resolves it.
    pub fn choose_remedies(&self) -> Vec<AlarmRemedy> {
        let Some(image) = &self.tag.refusal else { return Vec::new() };
        let has_successor = self.successor != Successor::None;

        match image.cause {
            // This tag is excused once its image has lost the newer tags.
            _ if self.is_from_before_votes && self.has_newer_alarm && !self.has_votes => Vec::new(),
            // A corrected git tag gives the version of a withdrawn commit to another image.
            cause if self.is_immutable() && has_successor && cause != RefusalCause::PartlyWithdrawn => {
                vec![AlarmRemedy::RestoreTag]
            }
            // In both cases, the release itself may be good, so its tags should stay.
            RefusalCause::UntrustedVotes(reason) => vec![AlarmRemedy::UseTrustedRoot(reason)],
            RefusalCause::DeletedImage if self.is_public_copy && !self.is_immutable() => {
                vec![AlarmRemedy::CopyImage]
            }
            _ if self.is_immutable() || !has_successor => self.choose_without_successor(image),
            _ if self.successor == Successor::Ready => Vec::new(),
            // No promotion takes the tag, so its release is the newer one.
            cause @ RefusalCause::MissingLogEntry => self.list_repairs(cause),
            cause => [vec![AlarmRemedy::MoveBack], self.list_repairs(cause)].concat(),
        }
    }

    /// The rank of one of the chosen remedies. The owner of a public copy cannot vote, and so needs all of them.
    pub fn rank_remedy(&self, remedy: AlarmRemedy) -> RemedyRank {
        let can_replace_vote =
            !self.is_public_copy && self.choose_remedies().contains(&AlarmRemedy::ReplaceVote);
        let is_ended_by_vote = can_replace_vote && self.tag.only_lacks_revoked_votes();
        // A forgery can look the same. Its deletion is advised once the policy has withdrawn it.
        let may_be_release = match self.tag.refusal.as_ref().and_then(|image| image.before_revocation) {
            Some(ReleaseBeforeRevocation::Approved) => true,
            Some(ReleaseBeforeRevocation::LackedVotes) => self.precedes_each_quorum,
            None => false,
        };
        // Until the revocation, a newer release with the quorum has shown that this one is history.
        let is_from_before_second_builder = !self.is_public_copy
            && self.has_votes
            && self.precedes_revoked_quorum
            && self.tag.refusal.as_ref().is_some_and(|image| image.cause == RefusalCause::TooFewVotes(None));

        match remedy.rank() {
            RemedyRank::LastResort | RemedyRank::Detour if is_ended_by_vote => RemedyRank::Needless,
            RemedyRank::LastResort if can_replace_vote && may_be_release => RemedyRank::Needless,
            RemedyRank::LastResort if is_from_before_second_builder => RemedyRank::Needless,
            rank => rank,
        }
    }

    fn is_immutable(&self) -> bool {
        self.tag.kind == TagKind::Immutable
    }

    fn choose_without_successor(&self, image: &RefusedImage) -> Vec<AlarmRemedy> {
        let repairs = self.list_repairs(image.cause);
        let has_version = self.is_immutable() || ReleaseVersion::from_tag(&self.tag.name).is_some();

        match image.cause {
            RefusalCause::Dispute | RefusalCause::MissingLogEntry => repairs,
            RefusalCause::PartlyWithdrawn if self.is_immutable() && self.withdrawal.is_some() => repairs,
            // A tag that `verify` refuses for a stale log, for example, is no mistake.
            RefusalCause::Other if self.has_votes => repairs,
            RefusalCause::DeletedImage if self.has_votes && !self.is_public_copy => repairs,
            _ if has_version => [repairs, self.list_removal_steps(image)].concat(),
            RefusalCause::TooFewVotes(Some(reason)) if is_revocation(reason) => repairs,
            // A rollback would not help, because the votes of an older release expire first.
            _ if self.tag.has_expired_quorum() => repairs,
            RefusalCause::TooFewVotes(_) if self.has_votes => {
                [repairs, vec![AlarmRemedy::NextRelease]].concat()
            }
            _ => vec![AlarmRemedy::NextRelease],
        }
    }

    /// The steps that address the cause of the refusal, and leave the tag in place.
    fn list_repairs(&self, cause: RefusalCause) -> Vec<AlarmRemedy> {
        match cause {
            RefusalCause::Withdrawn { .. }
                if self.tag.revoked_votes().is_some() && self.successor == Successor::None =>
            {
                vec![AlarmRemedy::ReplaceVote]
            }
            RefusalCause::Withdrawn { .. } | RefusalCause::PartlyWithdrawn if !self.is_immutable() => {
                vec![AlarmRemedy::NextRelease]
            }
            RefusalCause::Withdrawn { can_get_votes } => {
                Vec::from_iter(can_get_votes.then_some(AlarmRemedy::VoteForWithdrawn))
            }
            RefusalCause::PartlyWithdrawn => {
                Vec::from_iter(self.withdrawal.map(AlarmRemedy::CompleteWithdrawal))
            }
            RefusalCause::Dispute => {
                let can_withdraw = self.withdrawal == Some(SafeWithdrawal::Images);
                vec![AlarmRemedy::SettleDispute { can_withdraw }]
            }
            RefusalCause::UntrustedVotes(reason) => vec![AlarmRemedy::UseTrustedRoot(reason)],
            RefusalCause::TooFewVotes(Some(reason)) if is_revocation(reason) => {
                vec![AlarmRemedy::ReplaceVote]
            }
            RefusalCause::TooFewVotes(_) if self.tag.has_expired_quorum() => vec![AlarmRemedy::RenewVotes],
            RefusalCause::TooFewVotes(rejection) => {
                rejection.map(AlarmRemedy::FixVotes).into_iter().chain([AlarmRemedy::Vote]).collect()
            }
            RefusalCause::MissingLogEntry => vec![AlarmRemedy::LogRelease],
            RefusalCause::DeletedImage if self.is_public_copy => vec![AlarmRemedy::CopyImage],
            RefusalCause::DeletedImage | RefusalCause::WrongTag | RefusalCause::Other => {
                vec![AlarmRemedy::ReadRefusal]
            }
        }
    }

    fn list_removal_steps(&self, image: &RefusedImage) -> Vec<AlarmRemedy> {
        let is_needed = image.has_needed_statements || self.is_promotable;
        if is_needed && !self.has_other_tag {
            return vec![AlarmRemedy::KeepImage];
        }

        let may_be_offered = match image.cause {
            RefusalCause::TooFewVotes(_) => self.has_votes,
            cause => cause == RefusalCause::DeletedImage,
        };
        let stops_offers = self.is_public_copy && self.is_immutable() && may_be_offered;
        // A forged index can contain images of the real release in the build repository, so only the index is withdrawn.
        let withdrawal = (stops_offers && !is_needed && self.withdrawal.is_some())
            .then_some(AlarmRemedy::StopOffers(SafeWithdrawal::Index(self.tag.image)));
        withdrawal.into_iter().chain([AlarmRemedy::RemoveTag]).collect()
    }
}
