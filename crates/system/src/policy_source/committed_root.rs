//! The file of `--trusted-root` or `--tuf-root`, if the policy comes from a commit. Its author can forge votes, so it must
//! not come from the checked-out release (invariant 9).

use std::path::Path;

use quorate_types::error::Error;

use super::commit_files::{CommitFile, CommitFiles, PathEnd};
use super::git_error::to_git_error;
use crate::{files, git};

/// The content of `path` in a checkout of the `named` commit. `None` for a file on the disk that is the same for the checked-out
/// commit, such as a download.
pub(super) async fn read_committed_root(
    named: CommitFiles<'_>,
    path: &Path,
) -> Result<Option<Vec<u8>>, Error> {
    let problem = format!("cannot read `{}` of {}", path.display(), named.describe());

    let outside = match named.read(path).await? {
        CommitFile::Content(bytes) => return Ok(Some(bytes)),
        CommitFile::TooLarge => return Err(Error::invalid_request(&problem).caused_by(files::FILE_TOO_LARGE)),
        CommitFile::Outside(place) => Some(place),
        CommitFile::Missing => None,
    };
    if !Box::pin(depends_on_checked_out_commit(named, path)).await? {
        return Ok(None);
    }

    let place = outside.ok_or_else(|| {
        let path = path.display();
        Error::invalid_request(format!("`{path}` comes from the checked-out commit, and {} lacks it", named.describe())).hint(
            "a release must not choose its trusted root. Commit the file on the branch of the policy, and push it. Or \
             name a file that you trust, outside the checkout",
        )
    })?;
    files::read_file(&place).map(Some).map_err(|error| Error::undecided(&problem).caused_by(error))
}

/// Whether the checked-out commit has the file, or has another link or submodule on the way to it than the `named` commit.
async fn depends_on_checked_out_commit(named: CommitFiles<'_>, path: &Path) -> Result<bool, Error> {
    // After `git init` and `git fetch`, nothing is checked out.
    let Some(head) = git::find_git_line(&["rev-parse", "--verify", "HEAD"]).await.map_err(to_git_error)?
    else {
        return Ok(false);
    };
    let head = git::parse_commit(&head).map_err(to_git_error)?;

    // A link that is in no commit can lead to a checked-out file too.
    let on_disk = path.canonicalize().unwrap_or_else(|_| path.to_owned());
    for path in [path, &on_disk] {
        let end = CommitFiles::in_checkout(named.checkout, &head).follow_path(path).await?;
        if matches!(end, PathEnd::File { .. }) || end != named.follow_path(path).await? {
            return Ok(true);
        }
    }
    Ok(false)
}
