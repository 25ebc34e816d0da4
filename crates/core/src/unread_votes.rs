//! Whether a verdict stands if a repository in `names` cannot be read. That repository may have a dissent.

use crate::error::Error;
use crate::oci::Repository;
use crate::policy::{Verdict, VerdictOutcome};

/// A repository whose votes could not be read.
#[derive(Debug)]
pub struct UnreadVotes {
    pub repository: Repository,
    pub failure: Error,
}

impl UnreadVotes {
    /// The error of a run that needs these votes.
    pub fn into_error(self) -> Error {
        let Self { repository, failure } = self;
        let hint = failure.hint_text().unwrap_or("run the same command again").to_owned();
        Error::undecided(format!(
            "the votes in `{repository}`, which the policy lists in `names`, cannot be read"
        ))
        .caused_by(failure)
        .hint(hint)
    }
}

/// Whether `verdict` stands without the unread votes. `local_verdict` is the verdict on only the votes of `repository`.
///
/// A dissent or another refusal stands. An approval only stands behind an air gap: the repository is a mirror with a
/// quorum of its own, and its origin is down or cannot be reached.
pub fn is_valid_without_unread_votes(
    verdict: &Verdict,
    local_verdict: &Verdict,
    repository: &Repository,
    unread: &UnreadVotes,
) -> bool {
    match verdict.outcome {
        VerdictOutcome::Met(_) => {
            is_mirror_with_quorum(local_verdict, repository) && unread.failure.is_outage()
        }
        _ => is_final_refusal(verdict),
    }
}

/// Whether the verdict on the votes of `repository` can stand if the other repositories do not answer.
pub fn can_decide_locally(local_verdict: &Verdict, repository: &Repository) -> bool {
    is_final_refusal(local_verdict) || is_mirror_with_quorum(local_verdict, repository)
}

fn is_final_refusal(verdict: &Verdict) -> bool {
    !matches!(verdict.outcome, VerdictOutcome::Met(_) | VerdictOutcome::Short)
        && !verdict.is_refused_for_its_tag()
}

/// Whether the image is approved by votes that name another repository.
fn is_mirror_with_quorum(local_verdict: &Verdict, repository: &Repository) -> bool {
    local_verdict.approval().is_some()
        && local_verdict.group.as_ref().is_some_and(|group| group.name != *repository)
}
