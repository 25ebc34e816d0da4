//! The answer about a running image, in one word and one line.

use quorate_cluster::AdmissionDecision;
use quorate_report::verdict::{VerdictNoteCode, describe_refusal, format_version_suffix};
use quorate_types::error::Error;
use quorate_verify::policy::Verdict;

/// The reason for a verdict, in one line. It is empty for a plain approval.
pub fn describe_verdict(verdict: &Verdict, is_origin_unread: bool) -> String {
    match verdict.approval() {
        None => describe_refusal(verdict) + &format_version_suffix(verdict),
        Some(_) if is_origin_unread => VerdictNoteCode::OriginUnread.text().to_owned(),
        Some(_) => String::new(),
    }
}

pub fn answer_from_error(error: &Error) -> (AdmissionDecision, String) {
    let why: Vec<String> = std::iter::once(error.to_string()).chain(error.causes()).collect();
    (AdmissionDecision::Undecided(error.kind()), why.join(": "))
}
