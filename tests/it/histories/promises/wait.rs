//! The promises of `promote --wait`. The request names the commit of its job, by the tag of the candidate.

use super::CheckResult;
use super::promote::Request;
use crate::histories::model::{Completeness, Model};
use crate::histories::process::Process;

#[derive(Clone, Copy, PartialEq)]
pub enum Waiting {
    Required,
    Allowed,
    Forbidden,
}

pub fn expect_waiting(model: &Model, request: &Request<'_>) -> Waiting {
    let Some(image) = request.find_release(model) else { return Waiting::Required };
    let commit = request.commit;
    if image.has_approved_commit(commit) && !image.has_pending_version() {
        return Waiting::Forbidden;
    }
    let can_succeed = image.completeness == Completeness::All
        && !image.is_withdrawn
        && image.votes.iter().all(|vote| !vote.is_dissent);
    let is_newest = image.commits.iter().all(|approved| approved.commit < commit);
    // Without a vote or `--expect-commit`, nothing shows that the commit is newer than the approved ones.
    let is_known = image.commits.is_empty()
        || request.expected_commit().is_some()
        || image.votes.iter().any(|vote| vote.commit == commit);
    if can_succeed && is_newest && is_known { Waiting::Required } else { Waiting::Allowed }
}

/// Checks a process that waits, or has ended.
pub fn check_waiting(
    before: &Model,
    request: &Request<'_>,
    process: &Process,
    is_waiting: bool,
) -> CheckResult {
    let subject =
        request.find_release(before).map_or("a missing image".to_owned(), |image| image.to_string());
    let (commit, fault) = (request.commit.0, process.injector.fired);
    match expect_waiting(before, request) {
        Waiting::Required => {
            require!(
                is_waiting,
                WaitingWorks,
                "promote of {subject} did not wait for c{commit}, with the fault {fault:?}"
            );
        }
        Waiting::Forbidden => {
            require!(!is_waiting, WaitingWorks, "promote of {subject} waits, but c{commit} is approved");
        }
        Waiting::Allowed => {}
    }
    let repeated = process.find_repeated_download().filter(|_| is_waiting && fault.is_none());
    require!(repeated.is_none(), DownloadsOnce, "{} was downloaded again", repeated.unwrap());
    Ok(())
}
