//! The next step for the maintainers of a release that is not approved.

use std::collections::BTreeSet;

use quorate_types::oci::Digest;
use quorate_types::policy_change::PolicyHint;
use quorate_types::reason::Reason;
use quorate_verify::policy::decision::outlook::QuorumObstacle;
use quorate_verify::policy::{PlatformRow, Verdict, VerdictOutcome, VoteStatus};

use crate::missing_votes::{has_revoked_vote, has_vote_to_fix, list_helpers};

/// The library returns hints as `&'static str`, and `concat!` takes no constant.
macro_rules! votes_elsewhere_advice {
    () => {
        "If the votes are in another repository, such as the origin of a mirror, add `--votes-from REPOSITORY`"
    };
}

macro_rules! ignore_nar_hashes {
    (advice) => {
        "the images are equal. To ignore narHashes, set this in `[[image]]`"
    };
    (line) => {
        "agree = \"image\""
    };
}

/// A missing vote can be in a repository that the command has not read.
pub const VOTES_ELSEWHERE_ADVICE: &str = votes_elsewhere_advice!();

/// The step that removes the main cause of a refusal.
#[derive(Clone, Copy)]
pub(crate) enum RefusalAdvice {
    /// The fix of the first reason for which the image itself is refused.
    FixRefusal(Option<Reason>),
    FindConflict,
    FindDissentCause,
    IgnoreNarHashes,
    CheckClock,
    AllowSource,
    MakePlatformOptional,
    AddKey,
    ReplaceSilentBuilder,
    ReleaseNewerCommit,
    CorrectEpoch,
    TagNewVersion,
    FixRejectedVotes,
    GetFirstVote,
    HearAllBuilders,
    VoteForGitTag,
    ReplaceRevokedVote,
    AgreeOnBuild,
    RenewVotes,
    RepeatJob,
}

impl RefusalAdvice {
    /// `None` if the release is approved.
    pub(crate) fn choose(verdict: &Verdict) -> Option<Self> {
        Some(match verdict.outcome {
            VerdictOutcome::Met(_) => return None,
            VerdictOutcome::Refused => {
                Self::FixRefusal(verdict.refusals.first().map(|refusal| refusal.reason))
            }
            VerdictOutcome::Equivocation => Self::FindConflict,
            VerdictOutcome::Dissent if is_only_about_nar_hashes(verdict) => Self::IgnoreNarHashes,
            VerdictOutcome::Dissent => Self::FindDissentCause,
            VerdictOutcome::Short if has_vote_from_future(verdict) => Self::CheckClock,
            VerdictOutcome::Short if verdict.repairs.is_empty() && has_vote_for_other_source(verdict) => {
                Self::AllowSource
            }
            VerdictOutcome::Short => {
                verdict.quorum_obstacle().map_or_else(|| Self::for_missing_votes(verdict), Self::for_obstacle)
            }
        })
    }

    /// The step if further votes do not help now.
    fn for_obstacle(obstacle: &QuorumObstacle) -> Self {
        match obstacle {
            QuorumObstacle::MissingPlatform => Self::MakePlatformOptional,
            QuorumObstacle::TooFewKeys => Self::AddKey,
            QuorumObstacle::SilentBuilder => Self::ReplaceSilentBuilder,
            QuorumObstacle::LowSequence => Self::ReleaseNewerCommit,
            QuorumObstacle::FutureEpoch => Self::CorrectEpoch,
            QuorumObstacle::TakenVersion(_) => Self::TagNewVersion,
        }
    }

    fn for_missing_votes(verdict: &Verdict) -> Self {
        let rows = &verdict.platforms;
        let helpers = rows.iter().flat_map(|row| list_helpers(verdict, row));
        let to_fix: Vec<_> = helpers.filter(|cell| has_vote_to_fix(cell)).collect();
        let reasons: BTreeSet<Reason> = to_fix.iter().filter_map(|cell| cell.reason).collect();
        let has_rejected_vote =
            rows.iter().flat_map(|row| &row.cells).any(|cell| cell.status == VoteStatus::Rejected);

        if verdict.group.is_none() && has_rejected_vote {
            Self::FixRejectedVotes
        } else if verdict.group.is_none() {
            Self::GetFirstVote
        } else if rows.iter().all(|row| row.have >= row.need) {
            Self::HearAllBuilders
        } else if reasons.contains(&Reason::VersionMissing) {
            Self::VoteForGitTag
        } else if to_fix.into_iter().any(has_revoked_vote) {
            Self::ReplaceRevokedVote
        } else if reasons.contains(&Reason::OtherGroup) {
            Self::AgreeOnBuild
        } else if verdict.has_expired_quorum() {
            Self::RenewVotes
        } else if !reasons.is_empty() {
            Self::FixRejectedVotes
        } else {
            Self::RepeatJob
        }
    }

    /// Whether the step is a change of the policy. For [`Self::FixRefusal`], the reason decides that.
    pub(crate) fn changes_policy(self) -> bool {
        matches!(
            self,
            Self::IgnoreNarHashes
                | Self::AllowSource
                | Self::MakePlatformOptional
                | Self::AddKey
                | Self::ReplaceSilentBuilder
        )
    }

    /// [`Self::text`], with its lines to copy apart from the advice.
    pub(crate) fn to_policy_hint(self) -> PolicyHint {
        match self {
            Self::IgnoreNarHashes => {
                PolicyHint::new(ignore_nar_hashes!(advice)).with_lines(ignore_nar_hashes!(line))
            }
            _ => PolicyHint::new(self.text()),
        }
    }

    pub(crate) fn text(self) -> &'static str {
        match self {
            Self::FixRefusal(reason) => reason.map_or("", Reason::hint),
            Self::FindConflict => {
                "find out why one builder signed two results for one build, before you trust it again. If one is a mistake, add \
                 a waiver (`[[waive]]`) to the policy"
            }
            Self::FindDissentCause => {
                "find the cause before you trust either build. If the dissent is a mistake, add a waiver \
                 (`[[waive]]`) to the policy"
            }
            Self::IgnoreNarHashes => concat!(ignore_nar_hashes!(advice), ":\n", ignore_nar_hashes!(line)),
            Self::CheckClock => {
                "a vote is later than the clock of this machine: check the clock, then try again"
            }
            Self::AllowSource => Reason::SourceNotAllowed.hint(),
            Self::MakePlatformOptional => {
                "more votes do not help. If this release cannot have the platform, as a backport, move the \
                 platform from `since` to `optional` in the policy"
            }
            Self::AddKey => {
                "too few builders have a key that is valid now, as `quorate policy check` shows: add a key, or a builder with \
                 `quorate policy add-builder`, and have it attest"
            }
            Self::ReplaceSilentBuilder => {
                "`hear_all` also requires the vote of a builder that has no valid key now: give it a new key, or delete it from the \
                 policy"
            }
            Self::ReleaseNewerCommit => {
                "release a newer commit; no vote counts for a build below `min_sequence`"
            }
            Self::CorrectEpoch => {
                "the `epoch` of the policy is in the future: correct it, or have the builders attest after that time"
            }
            Self::TagNewVersion => {
                "create a git tag with a new version; more votes do not move an immutable tag"
            }
            Self::FixRejectedVotes => {
                "fix the rejected votes; `quorate explain CODE` has the cause and the fix of each code in the report"
            }
            Self::GetFirstVote => {
                concat!(
                    "no builder of the policy has voted for this image: repeat their jobs, or read the output of their `rebuild`. ",
                    votes_elsewhere_advice!()
                )
            }
            Self::HearAllBuilders => {
                "the policy requires a vote from every builder: repeat the job of each missing builder, or read the output of its `rebuild`"
            }
            Self::VoteForGitTag => {
                "these builders must vote for the git tag: run their jobs for that git tag, or read the output of their `rebuild`"
            }
            Self::ReplaceRevokedVote => {
                "give the builder its new key and today's policy. Then repeat its job, or read the output of its `rebuild`"
            }
            Self::AgreeOnBuild => {
                "have all builders attest one build, with the same commit, sequence and target. If the repository or source differs, attest again with the policy or `--source-uri`"
            }
            Self::RenewVotes => {
                "have these builders build the release again, and renew their votes with `attest --again`"
            }
            Self::RepeatJob => {
                concat!(
                    "repeat the job of a missing builder, or read the output of its `rebuild`; `quorate explain missing` has more. ",
                    votes_elsewhere_advice!()
                )
            }
        }
    }
}

/// Whether `agree = "image"` would end the dissent, as when two builders get one image from different Nix store paths.
pub(crate) fn is_only_about_nar_hashes(verdict: &Verdict) -> bool {
    verdict.repairs.is_empty() && verdict.platforms.iter().all(has_only_equal_images)
}

/// Whether all builders that dissent about a platform got the same image as the others.
fn has_only_equal_images(row: &PlatformRow) -> bool {
    let configs: BTreeSet<Digest> =
        row.cells.iter().filter_map(|cell| Some(cell.content?.config_digest)).collect();
    let nar_hashes: BTreeSet<_> = row.cells.iter().filter_map(|cell| Some(cell.content?.nar_hash)).collect();
    let mut dissents = row.cells.iter().filter(|cell| cell.status == VoteStatus::Dissent);
    dissents
        .all(|cell| cell.reason == Some(Reason::ContentDiffers) && configs.len() == 1 && nar_hashes.len() > 1)
}

/// Whether a vote is rejected because it is later than the clock. Further votes would be rejected too.
pub(crate) fn has_vote_from_future(verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    cells.any(|cell| cell.reason == Some(Reason::TimeInFuture))
}

/// After a rename of the git repository, the votes of further builders would be rejected too.
fn has_vote_for_other_source(verdict: &Verdict) -> bool {
    let short = verdict.platforms.iter().filter(|row| row.have < row.need);
    short.flat_map(|row| &row.cells).any(|cell| cell.reason == Some(Reason::SourceNotAllowed))
}
