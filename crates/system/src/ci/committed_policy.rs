//! A policy in a commit, with the files that it names.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_types::encoding::require_utf8;
use quorate_types::error::Error;
use quorate_verify::policy::{Policy, PolicyError};

use super::commit_files::{CheckoutFolders, CommitFile, CommitFiles};
use super::git;
use crate::files;

/// Each file costs several runs of `git`, and a policy names about one for each key.
const MAX_POLICY_FILES: usize = 256;

pub(super) const PARTIAL_CLONE_HINT: &str =
    "if this is a partial clone, check that commit out once, so that git downloads its files";

/// A policy with the bytes that its digest covers.
pub struct PolicyWithFiles {
    pub policy: Policy,
    pub text: String,
    /// The content of each file, by its name in the policy.
    pub named_files: BTreeMap<String, Vec<u8>>,
}

/// Reads the policy at `path`. Only named files outside the checkout come from the disk.
pub async fn read_committed_policy(commit: CommitFiles<'_>, path: &Path) -> Result<PolicyWithFiles, Error> {
    let text = read_policy_text(commit, path).await?;

    let mut named_files = BTreeMap::new();
    let (parsed, read) = parse_with_files(commit, path, &text, |name, file| {
        let bytes = match file {
            CommitFile::Content(bytes) => bytes.clone(),
            CommitFile::Outside(place) => files::read_file(place).map_err(|error| error.to_string())?,
            CommitFile::Missing => return Err("the commit has no such file".to_owned()),
            CommitFile::TooLarge => return Err(files::FILE_TOO_LARGE.to_owned()),
            CommitFile::Unreadable(why) => return Err(why.clone()),
        };
        named_files.insert(name.to_owned(), bytes.clone());
        Ok(bytes)
    })
    .await;

    let policy = parsed.map_err(|cause| {
        let refuse = |hint: &str| {
            Error::invalid_request(format!(
                "the policy `{}` of {} is refused",
                path.display(),
                commit.describe()
            ))
            .hint_policy_change(hint)
        };
        let error = if read.values().any(|file| matches!(file, CommitFile::Unreadable(_))) {
            to_read_error(commit, path)
        } else if read.values().any(|file| matches!(file, CommitFile::Missing)) {
            refuse("commit that file too. No file is read from the checkout or a submodule")
        } else {
            refuse("check that commit out, correct the policy with `quorate policy check`, and commit it")
        };
        error.caused_by(cause)
    })?;
    Ok(PolicyWithFiles { policy, text, named_files })
}

/// The content of a file of a cluster's project, or why the commit has none. It is only an error if `git` fails.
pub async fn read_project_file(
    commit: CommitFiles<'_>,
    path: &Path,
) -> Result<Result<Vec<u8>, String>, Error> {
    Ok(match commit.read(path).await {
        CommitFile::Content(bytes) => Ok(bytes),
        CommitFile::Missing => Err(format!("{} has no such file", commit.describe())),
        CommitFile::Outside(_) => Err("it is outside the checkout, so no commit has it".to_owned()),
        CommitFile::TooLarge => Err(files::FILE_TOO_LARGE.to_owned()),
        CommitFile::Unreadable(why) => return Err(to_read_error(commit, path).caused_by(why)),
    })
}

/// Whether the policy on the disk differs both from `used_text` and from the checked-out commit. False if that is not known.
pub async fn has_uncommitted_policy(checkout: &CheckoutFolders, path: &Path, used_text: &str) -> bool {
    // A link to a pipe would block the read.
    let Some(Ok(on_disk)) = path.is_file().then(|| files::read_file(path)) else { return false };
    // Git may convert the ends of lines in a checkout.
    let differs_from = |text: &str| String::from_utf8_lossy(&on_disk).lines().ne(text.lines());
    if !differs_from(used_text) {
        return false;
    }

    let head = git::find_git_line(&["rev-parse", "--verify", "HEAD"]).await.ok().flatten();
    let Some(Ok(head)) = head.map(|head| head.parse()) else { return false };
    read_policy_text(checkout.at(&head), path).await.is_ok_and(|text| differs_from(&text))
}

async fn read_policy_text(commit: CommitFiles<'_>, path: &Path) -> Result<String, Error> {
    let shown = path.display();
    match commit.read(path).await {
        CommitFile::Content(bytes) => require_utf8(&bytes).map_err(|error| {
            Error::invalid_request(format!("the policy `{shown}` of {} is not UTF-8", commit.describe())).caused_by(error)
        }),
        CommitFile::Outside(_) => Err(Error::invalid_request(format!("the policy `{shown}` is outside the checkout, so no commit has it"))
            .hint("give `--policy` a path inside the checkout. To read that file, leave out `--policy-ref` and `--fetch-policy`")),
        CommitFile::Missing => Err(Error::invalid_request(format!("{} has no file `{shown}`", commit.describe())).hint(format!(
            "give `--policy` the path of the policy from the current folder. If the policy is new, commit and push it{}",
            if commit.is_fetched() { "" } else { ", and read it from the remote with `--fetch-policy`" }
        ))),
        CommitFile::TooLarge => Err(Error::invalid_request(format!("cannot read the policy `{shown}` of {}", commit.describe()))
            .caused_by(files::FILE_TOO_LARGE)),
        CommitFile::Unreadable(why) => Err(to_read_error(commit, path).caused_by(why)),
    }
}

fn to_read_error(commit: CommitFiles<'_>, path: &Path) -> Error {
    Error::undecided(format!("cannot read the policy `{}` of {}", path.display(), commit.describe()))
        .hint(PARTIAL_CLONE_HINT)
}

/// Parses the `text` of the policy at `path`, and returns the files that it has named, even if it is invalid. `to_content`
/// gives the parser the content of each one.
pub(super) async fn parse_with_files(
    commit: CommitFiles<'_>,
    path: &Path,
    text: &str,
    mut to_content: impl FnMut(&str, &CommitFile) -> Result<Vec<u8>, String>,
) -> (Result<Policy, PolicyError>, BTreeMap<String, CommitFile>) {
    let mut read: BTreeMap<String, CommitFile> = BTreeMap::new();

    // The parser cannot wait for `git`, so it starts again after each file that it has asked for.
    loop {
        let mut wanted = None;
        let parsed = Policy::parse(text, |name| {
            let Some(file) = read.get(name) else {
                wanted = Some(name.to_owned());
                return Err(format!("the policy names more than {MAX_POLICY_FILES} files"));
            };
            to_content(name, file)
        });

        let Some(name) = wanted.filter(|_| read.len() < MAX_POLICY_FILES) else { return (parsed, read) };
        let file = commit.read(&path.with_file_name(&name)).await;
        read.insert(name, file);
    }
}
