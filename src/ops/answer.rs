//! The answer about a running image, in one word and one line.

use crate::cluster::{AdmissionDecision, ImageCoverage};
use crate::error::Error;
use crate::policy::Verdict;
use crate::report::verdict::describe_refusal;

/// The answer if nothing is judged. `None` if the policy decides.
pub(crate) fn answer_without_verdict(standing: ImageCoverage<'_>) -> Option<(AdmissionDecision, String)> {
    match standing {
        ImageCoverage::Exempt(exemption) => {
            Some((AdmissionDecision::Exempt(exemption.digest), exemption.reason.clone()))
        }
        ImageCoverage::Judged => None,
        ImageCoverage::Uncovered => {
            let why = "neither the policy nor an exemption of the cluster matches it";
            Some((AdmissionDecision::Uncovered, why.to_owned()))
        }
    }
}

pub(crate) fn answer_from_verdict(verdict: &Verdict) -> (AdmissionDecision, String) {
    if verdict.approval().is_some() {
        (AdmissionDecision::Met(verdict.digest), String::new())
    } else {
        (AdmissionDecision::Refused(verdict.digest), describe_refusal(verdict))
    }
}

pub(crate) fn answer_from_error(error: &Error) -> (AdmissionDecision, String) {
    let why: Vec<String> = std::iter::once(error.to_string()).chain(error.causes()).collect();
    (AdmissionDecision::Undecided(error.kind()), why.join(": "))
}
