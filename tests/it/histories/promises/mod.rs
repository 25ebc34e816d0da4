//! The promises that each command must keep. Each check is a pure function of the model and of an outcome.
//!
//! If the manual is silent, a check accepts both results.

/// Returns a violation of the promise, unless the condition holds.
macro_rules! require {
    ($condition:expr, $promise:ident, $($detail:tt)+) => {
        let holds: bool = $condition;
        if !holds {
            let promise = $crate::histories::promises::Promise::$promise;
            return Err($crate::histories::promises::Violation { promise, detail: format!($($detail)+) });
        }
    };
}

pub mod advice;
pub mod build;
pub mod check;
pub mod disputes;
pub mod dry_run;
pub mod failed_write;
pub mod promote;
pub mod publish;
pub mod recovery;
pub mod scheduled_job;
pub mod status;
pub mod tag_writes;
pub mod untag;
pub mod wait;

use super::process::Outcome;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Promise {
    /// An approval needs a quorum, no dissent or withdrawal, and a tag that fits (invariants 1, 2 and 32).
    NoWrongApproval,
    /// A disputed release stays refused until a waiver, the revocation of its builder, or the deletion of the dissent
    /// (invariant 37).
    DisputesLast,
    /// A command has the exit code that the state requires. After a fault, it can also give up (invariant 30).
    RightExitCode,
    /// A tag is only written for an approved image that it accepts (invariants 7 and 16).
    OnlyApprovedWrites,
    /// An immutable tag never moves, and a mutable tag only by its rule (invariants 17 and 18).
    OnlyAllowedMoves,
    /// A promotion takes no tag from an approved release for a release that it does not name (invariant 17).
    RollbacksLast,
    /// Without `--allow-rollback`, no command returns a moving tag to a marked release. An undisturbed rollback marks the release
    /// that a tag leaves, and not its target (invariant 60).
    MarksHold,
    /// After exit code 0, each requested tag names the release or a newer one (invariant 19).
    TagsAfterSuccess,
    /// A release keeps its images, whatever happens to the candidate tags (invariant 31).
    ReleasesLast,
    /// `--untag` deletes no manifest, leaves each release a lasting name, and adds no tag.
    UntagLosesNothing,
    /// A repeated `push` leaves the tag on the image that has the votes.
    PushKeepsTag,
    /// `attest` stores its vote, with at most one tag (invariants 13 and 34).
    VoteIsStored,
    /// After a move, `attest` signs the names of the release's earlier votes, so that the votes add up.
    VotesAddUp,
    /// `--wait` waits for the requested commit and for no other, also through an outage (invariant 34).
    WaitingWorks,
    /// `--wait` downloads each manifest and blob once (invariant 27).
    DownloadsOnce,
    /// A cluster admits an image that it admitted before, also during an outage (invariant 20).
    KeptVotesCount,
    /// A disturbed promotion and one repeat reach the tags of an undisturbed promotion (invariant 34).
    RepeatRecovers,
    /// The retry of a write keeps what another job has written since the first attempt (invariants 18 and 40).
    RetryLosesNothing,
    /// After a success, a repeat stores nothing and logs nothing (invariant 14).
    RepeatChangesNothing,
    /// `--dry-run` stores nothing, and predicts the exit code, and exactly the written release tags with their images
    /// (invariant 16).
    DryRunPredicts,
    /// `status` stores nothing, marks the tags that `verify` refuses, and shows the plan of `promote`.
    StatusAgrees,
    /// The `promote` command of `status` succeeds, and writes a tag (invariant 36).
    NextCommandAdvances,
    /// Without the git tags, `status` advises no further version of a commit whose final version is released.
    NoMistakeIsAdvised,
    /// A printed `promote` command only writes tags if its report has a plan. It has the key of the release log, and takes
    /// no tag from an approved release for a third one (invariant 36).
    OnlyPlansAdvise,
    /// Without environments, a higher quorum turns no refusal into an approval (invariants 33 and 40).
    HigherQuorumApprovesNothing,
    /// A clean-up by a complete list of `status` changes no verdict (invariant 37).
    CleanUpLosesNothing,
    /// The scheduled job only releases a version that the origin has, at the commit of its git tag.
    JobFollowsGit,
    /// The scheduled job moves no tag to a version that was released before, and none to another image than its own.
    JobUndoesNoRollback,
    /// The scheduled job promotes each late version, or fails. After an interruption, it completes `latest`, or fails.
    JobHidesNothing,
    /// `release` and `promote --ready` leave the same tags as the commands of their steps, whose writes have their own promises.
    CommandEqualsItsSteps,
    /// `publish` only writes to the public repository, and only tags that `verify` approves (invariant 49).
    PublishWritesApprovedTags,
    /// `publish` only creates the tag of a version whose git tag points to its commit (invariant 49).
    PublishFollowsGit,
    /// `publish` moves no tag beyond the version that it has in the build repository (invariant 49).
    PublishKeepsCeilings,
    /// `publish` moves neither `latest` nor a line to a release that was public before, under any name (invariant 49).
    PublishKeepsRollbacks,
    /// If two tags of one pattern agree in each repository, `publish` moves both or neither.
    PublishMovesTagsTogether,
    /// After exit code 0 of `publish --all`, `status` marks nothing in the public repository, except for the tags that the
    /// build repository holds back (invariant 49).
    PublishHidesNothing,
    /// After exit code 0 of `publish --all`, each approved release tag of the build repository is public, or is named in the
    /// report (invariant 49).
    PublishLosesNothing,
}

#[derive(Debug, PartialEq)]
pub struct Violation {
    pub promise: Promise,
    pub detail: String,
}

pub type CheckResult = Result<(), Violation>;

/// The exit codes of a command whose result is not specified.
const ANY_RESULT: &[i32] = &[0, 1, 2, 3];

/// Checks the exit code. `subject` describes the image of the command.
fn check_exit_code(outcome: &Outcome, expected: &[i32], subject: &str) -> CheckResult {
    let Outcome { code, fault, .. } = outcome;
    require!(
        outcome.has_given_up() || code.is_some_and(|code| expected.contains(&code)),
        RightExitCode,
        "{subject}: exit code {code:?} instead of {expected:?}, with the fault {fault:?}"
    );
    Ok(())
}
