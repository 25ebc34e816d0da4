//! The commit by which a printed command names a policy file. A vote runs in the checkout of a release, where that file is older.

use std::path::Path;

use quorate_system::ci::commit_files::CheckoutFolders;
use quorate_system::ci::committed_policy::read_committed_policy;
use quorate_system::ci::default_branch::{is_detached_from_default_branch, list_default_branches};
use quorate_system::ci::git;
use quorate_types::oci::Digest;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;

use super::policy_args::PolicySourceArgs;
use super::session::CommandSession;

/// The result of a search for a version of a policy file.
pub(super) enum PolicyCommit {
    Found(CommitHash),
    NotFound,
    /// The file is in no checkout that git can read.
    OutsideCheckout,
}

/// A commit whose policy at `path` has a wanted digest. The default branch precedes the checked-out commit, because other
/// builders can fetch it.
pub(super) async fn find_policy_commit(path: &Path, is_wanted: impl Fn(Digest) -> bool) -> PolicyCommit {
    let Some(checkout) =
        CheckoutFolders::find().await.ok().flatten().filter(|checkout| checkout.contains(path))
    else {
        return PolicyCommit::OutsideCheckout;
    };

    let branches = list_default_branches(&checkout, path).await.unwrap_or_default();
    let head = git::find_head_commit().await;
    for commit in branches.into_iter().map(|branch| branch.commit).chain(head) {
        let read = read_committed_policy(checkout.at(&commit), path).await;
        if read.is_ok_and(|committed| is_wanted(committed.policy.digest())) {
            return PolicyCommit::Found(commit);
        }
    }
    PolicyCommit::NotFound
}

impl PolicySourceArgs {
    /// Lets printed votes name the commit of `policy`. If there is none, returns the warning for a report that prints a vote.
    pub(super) async fn name_policy_for_votes(
        &self,
        policy: &Policy,
        session: &CommandSession,
    ) -> Option<String> {
        if self.policy_ref.is_given() {
            return None;
        }

        let path = self.policy_path();
        match Box::pin(find_policy_commit(path, |digest| digest == policy.digest())).await {
            PolicyCommit::Found(commit) => {
                // Otherwise, the policy of a release would look like the current policy (invariant 9).
                if !Box::pin(is_detached_from_default_branch(&commit, path)).await {
                    session.typed.set_policy_commit(commit);
                }
                None
            }
            PolicyCommit::OutsideCheckout => None,
            PolicyCommit::NotFound => Some(format!(
                "the policy `{}` is not committed, so a vote in another checkout cannot read it. Commit it with its key files on \
                 the default branch, push it, and run this command again",
                path.display()
            )),
        }
    }
}
