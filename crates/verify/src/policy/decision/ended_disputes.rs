//! The disputes that a change of the policy would end.

use std::collections::BTreeSet;

use quorate_types::oci::{Digest, Platform};

use super::verdict::Verdict;

/// A builder that dissents or has conflicting votes under one policy, and not under another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct EndedDispute {
    pub builder: String,
    pub platform: Platform,
}

/// The disputes about the release of `current` that `new` lacks. Both verdicts are about one image.
///
/// They are compared by their statements, so a new name of a builder ends none. The outcomes do not matter: a dispute also
/// ends if the release then lacks votes, as after the replacement of a key.
pub fn list_ended_disputes(current: &Verdict, new: &Verdict) -> BTreeSet<EndedDispute> {
    // A policy without a rule for the image judges no statement, and approves nothing.
    if new.platforms.is_empty() {
        return BTreeSet::new();
    }

    let mut lasting: BTreeSet<&Digest> = list_disputes(new).flat_map(|(_, statements)| statements).collect();
    // The new policy may select another release of the image.
    lasting.extend(new.other_dissents.iter().flat_map(|dissent| &dissent.statements));

    let ended = list_disputes(current).filter(|(_, statements)| statements.is_disjoint(&lasting));
    ended.map(|(dispute, _)| dispute).collect()
}

/// The disputes about the release of a verdict, each with the statements of its builder.
fn list_disputes(verdict: &Verdict) -> impl Iterator<Item = (EndedDispute, BTreeSet<&Digest>)> {
    verdict.platforms.iter().flat_map(|row| {
        let cells = row.cells.iter().filter(|cell| cell.status.is_dispute());
        cells.map(|cell| {
            let dispute = EndedDispute { builder: cell.builder.clone(), platform: row.platform.clone() };
            (dispute, cell.statements.keys().collect())
        })
    })
}
