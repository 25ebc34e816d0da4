//! Whether the branch of a fetched policy has changed it since the fetch.

use quorate_types::error::Error;

use super::commit_files::CommitFiles;
use super::remote_branch::FetchedCommit;

impl FetchedCommit {
    /// Asks the remote whether the branch has changed a file that was read from this commit.
    pub async fn has_later_change(&self) -> Result<bool, Error> {
        if !self.has_branch_moved().await? {
            return Ok(false);
        }

        let later = self.fetch_again().await?;
        let files = CommitFiles::in_download(self);
        let later_files = CommitFiles::in_download(&later);
        for path in &self.list_read_paths() {
            if files.follow_path(path).await? != later_files.follow_path(path).await? {
                return Ok(true);
            }
        }

        self.record_equal_commit(later);
        Ok(false)
    }
}
