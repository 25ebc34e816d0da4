//! The answer about a running image, in one word and one line.

use quorate_cluster::AdmissionDecision;
use quorate_types::error::Error;

pub fn answer_from_error(error: &Error) -> (AdmissionDecision, String) {
    let why: Vec<String> = std::iter::once(error.to_string()).chain(error.causes()).collect();
    (AdmissionDecision::Undecided(error.kind()), why.join(": "))
}
