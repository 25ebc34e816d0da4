//! The source from which a run reads its policy and its trusted root, with the messages about it.

use std::path::Path;
use std::sync::Arc;

use quorate_system::files;
use quorate_system::messages::Messages;
use quorate_system::policy_source::PolicySource;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;
use tokio::sync::OnceCell;

pub(in crate::cli) struct SelectedSource {
    pub(in crate::cli) place: PolicySource,
    /// The file of `--trusted-root` or `--tuf-root`, which is read once.
    root: OnceCell<Option<Vec<u8>>>,
}

impl SelectedSource {
    pub(super) fn new(place: PolicySource) -> Arc<Self> {
        Arc::new(Self { place, root: OnceCell::new() })
    }

    /// For a run without a policy, and for a service, whose options only name files on the disk.
    pub(in crate::cli) fn on_disk() -> &'static Self {
        static DISK: SelectedSource =
            SelectedSource { place: PolicySource::Disk, root: OnceCell::const_new() };
        &DISK
    }

    pub(in crate::cli) fn is_commit(&self) -> bool {
        self.place.commit_files().is_some()
    }

    /// Prints the commit from which `files` come, such as "the policy `quorate.toml`".
    pub(in crate::cli) async fn announce(&self, files: &str, messages: &impl Messages) -> Result<(), Error> {
        if let Some(commit) = self.place.describe_commit().await? {
            messages.note(&to_printable_line(&format!("using {files} of {commit}")));
        }
        Ok(())
    }

    /// The content of the file in `--trusted-root` or `--tuf-root`, unless it is to be read from the disk.
    pub(in crate::cli) async fn read_root(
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
        let Some((root, commit)) = self.place.read_root(path).await?.zip(self.place.commit_files()) else {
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
