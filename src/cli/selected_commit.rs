//! The commit from which a run reads its policy and its trusted root, with the warnings about later policies.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_report::style::quote_for_shell;
use quorate_system::ci::commit_files::{CheckoutFolders, CommitFiles};
use quorate_system::ci::committed_policy::{PolicyWithFiles, has_uncommitted_policy, read_committed_policy};
use quorate_system::ci::committed_root::read_committed_root;
use quorate_system::ci::default_branch::{find_later_policy_of_upstream, find_unpushed_policy};
use quorate_system::ci::named_commit::{NamedCommit, format_commit_date, to_git_error};
use quorate_system::ci::remote_branch::{FetchedCommit, RemoteBranch};
use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::Policy;
use tokio::sync::OnceCell;

/// The commit of `--policy-ref` or `--fetch-policy`.
pub(super) struct SelectedCommit {
    checkout: CheckoutFolders,
    /// For messages, such as `origin/main`.
    name: String,
    named: NamedCommit,
    pub(super) fetched: Option<FetchedCommit>,
    /// The file of `--trusted-root` or `--tuf-root`, which is read once.
    root: OnceCell<Option<Vec<u8>>>,
}

impl SelectedCommit {
    /// A commit of the checkout.
    pub(super) async fn resolve(name: &str) -> Result<Self, Error> {
        let checkout = find_checkout("--policy-ref").await?;
        let named = NamedCommit::resolve(name).await?;
        Ok(Self { checkout, name: name.to_owned(), named, fetched: None, root: OnceCell::new() })
    }

    /// The last commit of a remote's branch, or else of the default branch of `origin`.
    pub(super) async fn fetch(name: Option<&str>, time_limit: Duration) -> Result<Self, Error> {
        let checkout = find_checkout("--fetch-policy").await?;
        let fetched = RemoteBranch::select(name, &checkout, time_limit).await?.fetch().await?;
        Ok(Self {
            checkout,
            name: format!("{}/{}", fetched.remote(), fetched.branch),
            named: fetched.to_named_commit(),
            fetched: Some(fetched),
            root: OnceCell::new(),
        })
    }

    pub(super) fn hash(&self) -> &CommitHash {
        &self.named.commit
    }

    pub(super) fn is_in_checkout(&self, path: &Path) -> bool {
        self.checkout.contains(path)
    }

    pub(super) fn files(&self) -> CommitFiles<'_> {
        match &self.fetched {
            Some(fetched) => fetched.files(&self.checkout),
            None => self.checkout.at(self.hash()),
        }
    }

    pub(super) async fn read_and_announce_policy(
        &self,
        path: &Path,
        messages: &impl Messages,
    ) -> Result<Policy, Error> {
        let name = &self.name;
        for warning in Box::pin(self.list_later_branches(path, messages)).await {
            messages.warn(&warning);
        }

        let PolicyWithFiles { policy, text, .. } = read_committed_policy(self.files(), path).await?;
        if Box::pin(has_uncommitted_policy(&self.checkout, path, &text)).await {
            messages.warn(&to_printable_line(&format!(
                "`{}` has changes that are not committed. They do not apply until `{name}` has them",
                path.display()
            )));
        }

        self.announce(&format!("the policy `{}`", path.display()), messages).await?;
        Ok(policy)
    }

    /// Tells that the projects of a cluster come from this commit. `policies` has the path of each project's policy.
    pub(super) async fn announce_projects(
        &self,
        folder: &Path,
        policies: &[PathBuf],
        messages: &impl Messages,
    ) -> Result<(), Error> {
        let mut warnings = BTreeSet::new();
        for path in policies {
            warnings.extend(Box::pin(self.list_later_branches(path, messages)).await);
        }
        for warning in warnings {
            messages.warn(&warning);
        }
        self.announce(&format!("the policies in `{}`", folder.display()), messages).await
    }

    async fn announce(&self, files: &str, messages: &impl Messages) -> Result<(), Error> {
        let date = match &self.fetched {
            Some(fetched) => format_commit_date(fetched.committer_time),
            None => self.named.read_date().await?,
        };
        let branch = if self.named.git_ref.is_some() { format!("`{}`, ", self.name) } else { String::new() };
        messages.note(&to_printable_line(&format!(
            "using {files} of {branch}commit {:.12} from {date}",
            self.hash().as_str()
        )));
        Ok(())
    }

    /// A warning for each branch that may have a later policy.
    async fn list_later_branches(&self, path: &Path, messages: &impl Messages) -> Vec<String> {
        let mut warnings = Vec::new();
        let name = &self.name;
        let upstream = match &self.fetched {
            Some(fetched) => {
                let later = Box::pin(find_later_policy_of_upstream(&self.checkout, fetched, path)).await;
                later.map(|upstream| upstream.short_name)
            }
            None => self.named.find_later_upstream().await,
        };
        if let Some(upstream) = upstream {
            warnings.push(to_printable_line(&format!(
                "`{name}` is behind `{upstream}`, so its policy may be outdated. Update the branch, or use `--policy-ref {}`",
                quote_for_shell(&upstream)
            )));
        }

        match Box::pin(find_unpushed_policy(&self.checkout, &self.named, path)).await {
            Ok(None) => {}
            Ok(Some(local)) => warnings.push(to_printable_line(&format!(
                "`{}` has changes to the policy that `{name}` lacks, so they do not apply. Push them, and run the command again",
                local.short_name
            ))),
            Err(why) => messages.note(&to_printable_line(&format!("`{name}` is not compared with its local branch: {why}"))),
        }
        warnings
    }

    /// The content of the file in `--trusted-root` or `--tuf-root`, unless it is to be read from the disk.
    pub(super) async fn read_root(
        &self,
        path: &Path,
        messages: &impl Messages,
    ) -> Result<Option<Vec<u8>>, Error> {
        let read = || Box::pin(self.read_and_announce_root(path, messages));
        self.root.get_or_try_init(read).await.cloned()
    }

    async fn read_and_announce_root(
        &self,
        path: &Path,
        messages: &impl Messages,
    ) -> Result<Option<Vec<u8>>, Error> {
        let Some(root) = read_committed_root(&self.checkout, self.files(), path).await? else {
            return Ok(None);
        };

        // A link to a pipe would block the read.
        if path.is_file() && !files::read_file(path).is_ok_and(|on_disk| on_disk == root) {
            messages.note(&to_printable_line(&format!(
                "using `{}` of commit {:.12}, like the policy. The file on the disk differs",
                path.display(),
                self.hash().as_str()
            )));
        }
        Ok(Some(root))
    }
}

async fn find_checkout(option: &str) -> Result<CheckoutFolders, Error> {
    CheckoutFolders::find().await.map_err(to_git_error)?.ok_or_else(|| {
        Error::invalid_request(format!(
            "`{option}` needs a git checkout, but this folder is in none, or `git` is not installed"
        ))
        .hint("run the command in a clone of the project, or name a file with only `--policy FILE`")
    })
}
