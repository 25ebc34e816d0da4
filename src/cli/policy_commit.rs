//! The search for a commit that has another version of a policy file.

use std::path::Path;

use quorate_system::git;
use quorate_system::policy_source::{
    CheckoutFolders, CommitFiles, list_default_branch_commits, read_committed_policy,
};
use quorate_types::oci::Digest;
use quorate_verify::attestation::CommitHash;

/// The result of a search for a version of a policy file.
pub(super) enum PolicyCommit {
    Found(CommitHash),
    NotFound,
    /// The file is in no checkout that git can read.
    OutsideCheckout,
}

/// A commit whose policy at `path` has another digest than `current`. The default branch precedes the checked-out commit,
/// because its policy is the one in use.
pub(super) async fn find_other_policy_commit(path: &Path, current: Digest) -> PolicyCommit {
    let Some(checkout) =
        CheckoutFolders::find().await.ok().flatten().filter(|checkout| checkout.contains(path))
    else {
        return PolicyCommit::OutsideCheckout;
    };

    // If both `main` and `master` could be meant, a contributor may have pushed one of them.
    let mut branches = list_default_branch_commits().await.unwrap_or_default();
    let copies = branches.pop().filter(|_| branches.is_empty()).unwrap_or_default();
    let head = git::find_head_commit().await;
    for commit in copies.into_iter().chain(head) {
        let read = read_committed_policy(CommitFiles::in_checkout(&checkout, &commit), path).await;
        if read.is_ok_and(|committed| committed.policy.digest() != current) {
            return PolicyCommit::Found(commit);
        }
    }
    PolicyCommit::NotFound
}
