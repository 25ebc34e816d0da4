//! The ref of a remote that has the policy, and its commit in the output of `git ls-remote`.
//!
//! The author of a release can create git tags. So a short name only means a branch (invariant 9).

use std::fmt;

use quorate_verify::attestation::CommitHash;

/// The part of `--policy-ref` after the remote.
pub(super) enum RemoteRef {
    DefaultBranch,
    Branch(String),
    /// Such as `refs/tags/policy`.
    Other(String),
    Commit(CommitHash),
}

/// The commit that a [`RemoteRef`] has now.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct RefTip {
    /// For the default branch, its real name.
    pub(super) name: String,
    pub(super) commit: CommitHash,
}

impl RemoteRef {
    pub(super) fn parse(name: &str) -> Self {
        if name == "HEAD" {
            Self::DefaultBranch
        } else if let Some(branch) = name.strip_prefix("refs/heads/") {
            Self::Branch(branch.to_owned())
        } else if name.starts_with("refs/") {
            Self::Other(name.to_owned())
        } else {
            name.to_ascii_lowercase().parse().map_or_else(|_| Self::Branch(name.to_owned()), Self::Commit)
        }
    }

    /// The names in a listing that can have the commit. The first one that is listed counts.
    pub(super) fn list_full_names(&self) -> Vec<String> {
        match self {
            Self::DefaultBranch => vec!["HEAD".to_owned()],
            Self::Branch(branch) => vec![format!("refs/heads/{branch}")],
            // An annotated git tag has a hash of its own.
            Self::Other(name) => vec![format!("{name}^{{}}"), name.clone()],
            Self::Commit(_) => Vec::new(),
        }
    }

    /// Reads the output of `git ls-remote --symref`. It also has refs that only end in the wanted name, such as `refs/tags/HEAD`.
    pub(super) fn find_tip(&self, listing: &str) -> Option<RefTip> {
        let full_names = self.list_full_names();
        let list_values = || {
            full_names.iter().flat_map(|name| {
                let refs = listing.lines().filter_map(|line| line.split_once('\t'));
                refs.filter(move |(_, listed)| listed == name).map(|(value, _)| value)
            })
        };

        let name = match self {
            // A remote that is itself a checkout can have a git tag checked out. Its `HEAD` then names no branch.
            Self::DefaultBranch => list_values().find_map(|value| value.strip_prefix("ref: refs/heads/"))?,
            Self::Branch(name) | Self::Other(name) => name,
            Self::Commit(commit) => return Some(RefTip { name: commit.to_string(), commit: commit.clone() }),
        };
        Some(RefTip { name: name.to_owned(), commit: list_values().find_map(|value| value.parse().ok())? })
    }
}

impl fmt::Display for RemoteRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DefaultBranch => f.write_str("default branch"),
            Self::Branch(branch) => write!(f, "branch `{branch}`"),
            Self::Other(name) => write!(f, "ref `{name}`"),
            Self::Commit(commit) => write!(f, "commit {commit}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_exact_name_of_a_branch_counts() {
        let [branch, trap] = ["a", "b"].map(|digit| digit.repeat(40));
        let traps = format!(
            "{trap}\trefs/tags/HEAD\n{trap}\trefs/tags/refs/heads/main\nref: refs/heads/x\trefs/remotes/o/HEAD\n\
             {trap}\trefs/heads/x/refs/heads/main\n{trap}\trefs/tags/main\n"
        );
        let whole = format!("{traps}ref: refs/heads/main\tHEAD\n{branch}\tHEAD\n{branch}\trefs/heads/main\n");
        let tip = || Some(RefTip { name: "main".to_owned(), commit: branch.parse().unwrap() });

        for wanted in ["HEAD", "main", "refs/heads/main"].map(RemoteRef::parse) {
            assert_eq!(wanted.find_tip(&whole), tip());
            assert_eq!(wanted.find_tip(&traps), None);
            assert_eq!(wanted.find_tip(&format!("{trap}\tHEAD\n")), None);
            assert_eq!(wanted.find_tip(&format!("ref: refs/tags/main\tHEAD\n{trap}\tHEAD\n")), None);
        }
    }

    #[test]
    fn no_branch_passes_for_a_git_tag_or_a_hash() {
        let [wanted, trap] = ["a", "b"].map(|digit| digit.repeat(40));
        let traps = format!("{trap}\trefs/heads/refs/tags/p\n{trap}\trefs/heads/{wanted}\n");
        let find = |name: &str, refs: &str| {
            Some(RemoteRef::parse(name).find_tip(&format!("{traps}{refs}"))?.commit.to_string())
        };

        assert_eq!(find("refs/tags/p", ""), None);
        for found in [
            find("refs/tags/p", &format!("{wanted}\trefs/tags/p\n")),
            find("refs/tags/p", &format!("{trap}\trefs/tags/p\n{wanted}\trefs/tags/p^{{}}\n")),
            find(&wanted.to_uppercase(), ""),
        ] {
            assert_eq!(found.as_ref(), Some(&wanted));
        }
    }
}
