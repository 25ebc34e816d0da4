//! Whether a verdict stands if a repository in `names` cannot be read. That repository may have a dissent.

use quorate_types::error::Error;
use quorate_types::oci::Repository;

use crate::policy::decision::outlook::QuorumObstacle;
use crate::policy::{Verdict, VerdictOutcome};

const OUT_OF_TIME_HINT: &str = "run the same command again, with a longer `--timeout`";

/// A repository whose votes could not be read.
#[derive(Debug)]
pub struct UnreadVotes {
    pub repository: Repository,
    pub failure: Error,
    /// Whether the time of a command ended during the read. That does not show that the registry is down.
    pub is_out_of_time: bool,
}

impl UnreadVotes {
    /// Whether the counted votes of an approval were signed for this repository, so that it also gets their dissents.
    pub fn is_origin_of(&self, verdict: &Verdict) -> bool {
        verdict.approval().is_some()
            && verdict.group.as_ref().is_some_and(|group| group.name == self.repository)
    }

    /// The error of a run that needs these votes.
    pub fn into_error(self) -> Error {
        let Self { repository, failure, is_out_of_time } = self;
        let is_outage = failure.is_outage();
        let message =
            format!("the votes in `{repository}`, which the policy lists in `names`, cannot be read");
        let error = Error::undecided(message).wrap(failure).or_hint("run the same command again");

        if !is_outage {
            error.add_hint(
                "if the repository is closed for good, remove it from `names`, and get new votes for the release: \
                 first with `quorate attest`, then also with `rebuild`, whose `--since` must include the release",
            )
        } else if is_out_of_time {
            error.hint(OUT_OF_TIME_HINT)
        } else {
            error
        }
    }

    /// The error of a run that has read the repository only in its `mirror`, and needs the votes at the origin.
    pub fn into_mirror_error(self, mirror: &Repository) -> Error {
        let Self { repository, failure, is_out_of_time } = self;
        let hint = if is_out_of_time {
            OUT_OF_TIME_HINT.to_owned()
        } else if failure.is_outage() {
            format!("copy the votes to `{mirror}`: without its origin, a mirror needs a quorum of its own")
        } else {
            format!("the registry answers, and may have a dissent: add a login for {}", repository.host())
        };

        Error::undecided(format!("the votes in `{repository}` cannot be read, only those in its mirror"))
            .caused_by(failure)
            .hint(hint)
    }
}

/// Whether `verdict` stands without the unread votes. `local_verdict` is the verdict on only the votes of `repository`.
///
/// A dissent or another refusal stands. An approval only stands if `repository` has a quorum of its own. If these votes
/// name the repository, it is the origin, and needs no other one. A mirror needs its origin, except during an outage.
/// No approval stands if the command has run out of time.
pub fn is_valid_without_unread_votes(
    verdict: &Verdict,
    local_verdict: &Verdict,
    repository: &Repository,
    unread: &UnreadVotes,
) -> bool {
    match verdict.outcome {
        VerdictOutcome::Met(_) if unread.is_out_of_time => false,
        VerdictOutcome::Met(_) => {
            let is_origin = local_verdict.group.as_ref().is_some_and(|group| group.name == *repository);
            local_verdict.approval().is_some() && (is_origin || unread.failure.is_outage())
        }
        _ => is_final_refusal(verdict),
    }
}

/// Whether the verdict on the votes of the image's repository can stand if the other repositories do not answer.
pub fn can_decide_locally(local_verdict: &Verdict) -> bool {
    is_final_refusal(local_verdict) || local_verdict.approval().is_some()
}

/// Whether more votes could approve the image: it has too few, or none for the commit that its tag needs.
pub fn lacks_votes(verdict: &Verdict) -> bool {
    matches!(verdict.outcome, VerdictOutcome::Short) || verdict.is_refused_for_its_tag()
}

/// Whether a version only waits for the votes of other builders. If a platform has no counted vote, the policy does not fit
/// the release job itself, and no later vote would repair that. No vote frees a version that is taken.
pub fn is_pending(verdict: &Verdict) -> bool {
    verdict.can_still_reach_quorum()
        && !matches!(verdict.quorum_obstacle(), Some(QuorumObstacle::TakenVersion(_)))
        && verdict.version.is_some()
        && verdict.platforms.iter().all(|platform| platform.have > 0)
}

fn is_final_refusal(verdict: &Verdict) -> bool {
    verdict.approval().is_none() && !lacks_votes(verdict)
}
