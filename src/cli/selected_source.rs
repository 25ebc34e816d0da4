//! The source from which a run reads its policy and its trusted root, with the messages about it.

use std::path::{Path, PathBuf};

use quorate_report::style::quote_for_shell;
use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_system::policy_source::{LocalChange, PolicySource};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use tokio::sync::OnceCell;

pub(super) struct SelectedSource {
    pub(super) source: PolicySource,
    /// The file of `--trusted-root` or `--tuf-root`, which is read once.
    root: OnceCell<Option<Vec<u8>>>,
}

/// A sign that the user expects another policy than the source has.
pub(super) struct PolicyDoubt {
    pub(super) problem: String,
    pub(super) advice: String,
}

impl PolicyDoubt {
    pub(super) fn to_warning(&self) -> String {
        format!("{}: {}", self.problem, self.advice)
    }
}

impl SelectedSource {
    pub(super) fn new(source: PolicySource) -> Self {
        Self { source, root: OnceCell::new() }
    }

    /// Prints the commit from which `files` come, such as "the policy `quorate.toml`".
    pub(super) async fn announce(&self, files: &str, messages: &impl Messages) -> Result<(), Error> {
        if let Some(commit) = self.source.describe_commit().await? {
            messages.note(&to_printable_line(&format!("using {files} of {commit}")));
        }
        Ok(())
    }

    /// The doubt if another branch may have a later policy.
    pub(super) async fn find_later_branch(&self) -> Option<PolicyDoubt> {
        let name = self.source.commit_files()?.name()?;
        if let PolicySource::Commit(_, named) = &self.source {
            let upstream = to_printable_line(&named.find_later_upstream().await?);
            return Some(PolicyDoubt {
                problem: format!("`{name}` is behind `{upstream}`, so its policy may be outdated"),
                advice: format!("update the branch, or use `--policy-ref {}`", quote_for_shell(&upstream)),
            });
        }

        self.source.as_fetched()?.may_be_of_fork().then(|| PolicyDoubt {
            problem: format!("this clone has a remote `upstream`, so `{name}` may have the outdated policy of a fork"),
            advice: "name the project's remote, with `--fetch-policy --policy-ref upstream/HEAD`, or with `origin/HEAD`"
                .to_owned(),
        })
    }

    /// A doubt for each change to these files that only the checkout has.
    pub(super) async fn list_local_changes(&self, paths: &[PathBuf]) -> Result<Vec<PolicyDoubt>, Error> {
        let Some(commit) = self.source.commit_files() else { return Ok(Vec::new()) };
        let used = commit.name().map_or_else(|| commit.describe(), |name| format!("`{name}`"));

        let to_doubt = |change| match change {
            LocalChange::Uncommitted(path) => PolicyDoubt {
                problem: to_printable_line(&format!(
                    "`{}` has changes that are not committed",
                    path.display()
                )),
                advice: format!(
                    "they only apply once {used} has them, so commit and push them, or undo them"
                ),
            },
            LocalChange::Unpushed(branch) => PolicyDoubt {
                problem: to_printable_line(&format!(
                    "`{branch}` has changes to the policy that {used} lacks"
                )),
                advice: format!(
                    "they only apply once {used} has them, so push and merge them. If it has them, run `git fetch`"
                ),
            },
        };
        Ok(self.source.list_local_changes(paths).await?.into_iter().map(to_doubt).collect())
    }

    /// Prints a warning for each doubt about these files.
    pub(super) async fn warn_of_doubts(&self, paths: &[PathBuf], messages: &impl Messages) {
        if let Some(doubt) = self.find_later_branch().await {
            messages.warn(&doubt.to_warning());
        }
        match self.list_local_changes(paths).await {
            Ok(doubts) => doubts.iter().for_each(|doubt| messages.warn(&doubt.to_warning())),
            Err(error) => {
                messages.note(&format!(
                    "the policy is not compared with the checkout: {}",
                    error.to_string_with_causes()
                ));
            }
        }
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
        let Some((root, commit)) = self.source.read_root(path).await?.zip(self.source.commit_files()) else {
            return Ok(None);
        };

        // A link to a pipe would block the read.
        if path.is_file() && !files::read_file(path).is_ok_and(|on_disk| on_disk == root) {
            messages.note(&to_printable_line(&format!(
                "using `{}` of commit {:.12}, like the policy. The file on the disk differs",
                path.display(),
                commit.hash().as_str()
            )));
        }
        Ok(Some(root))
    }
}
