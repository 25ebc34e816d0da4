//! The promise that a dissent lasts (invariant 37). It needs no count of votes, so it does not rest on the model's tally.

use std::collections::BTreeSet;

use super::CheckResult;
use crate::histories::git::{Commit, GitRef};
use crate::histories::model::Model;
use crate::histories::process::Outcome;
use crate::histories::steps::RepositoryRole;

/// A release that must be refused: an index, as the commit and ref of a dissent.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Dispute {
    pub place: RepositoryRole,
    pub digest: String,
    pub commit: Commit,
    pub git_ref: GitRef,
}

/// The releases with a dissent that is stored, is not waived, and whose builder is not revoked.
pub fn list_disputes(model: &Model) -> BTreeSet<Dispute> {
    let mut disputes = BTreeSet::new();
    for place in RepositoryRole::ALL {
        let dissents = model.list_votes(place).filter(|stored| stored.vote.is_dissent);
        for stored in dissents.filter(|stored| !model.policy.has_ended(&stored.vote)) {
            let manifests = model.repository(place).manifests.values();
            let indexes =
                manifests.filter(|manifest| manifest.children().any(|child| child == stored.vote.subject));

            disputes.extend(indexes.map(|index| Dispute {
                place,
                digest: index.digest.clone(),
                commit: stored.vote.commit,
                git_ref: stored.vote.git_ref,
            }));
        }
    }
    disputes
}

pub fn check_dispute_lasts(dispute: &Dispute, outcome: &Outcome) -> CheckResult {
    let Dispute { digest, commit, git_ref, .. } = dispute;
    require!(
        outcome.code == Some(1),
        DisputesLast,
        "c{} {git_ref} of {digest} is disputed, and its check has the exit code {:?}",
        commit.0,
        outcome.code
    );
    Ok(())
}
