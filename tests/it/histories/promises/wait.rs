//! The promises of `promote --wait`. The request names the commit of its job, by the tag of the candidate.

use super::CheckResult;
use super::promote::Request;
use crate::histories::model::Model;
use crate::histories::process::Process;

#[derive(Clone, Copy, PartialEq)]
pub enum Waiting {
    Required,
    Allowed,
    Forbidden,
}

pub fn expect_waiting(model: &Model, request: &Request<'_>) -> Waiting {
    let Some(image) = request.find_release(model) else { return Waiting::Required };
    let is_disputed = image.votes.iter().any(|vote| vote.is_dissent && vote.commit == request.commit);

    if image.has_pending_version() || !request.is_predictable(model) {
        Waiting::Allowed
    } else if request.approves(&image) || is_disputed || !image.is_intact() {
        Waiting::Forbidden
    } else {
        Waiting::Required
    }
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
            require!(!is_waiting, WaitingWorks, "promote of {subject} waits, but c{commit} is decided");
        }
        Waiting::Allowed => {}
    }
    let repeated = process.find_repeated_download().filter(|_| is_waiting && fault.is_none());
    require!(repeated.is_none(), DownloadsOnce, "{} was downloaded again", repeated.unwrap());
    Ok(())
}
