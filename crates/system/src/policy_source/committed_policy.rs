//! A policy in a commit, with the files that it names.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_types::error::Error;
use quorate_types::limits::{MAX_COMMITTED_POLICY_BYTES, MAX_COMMITTED_POLICY_FILES};
use quorate_verify::policy::PolicyDocument;

use super::commit_files::{CommitFile, CommitFiles};
use crate::files::{self, PolicyWithFiles};

const CORRECTION_HINT: &str =
    "check that commit out, correct the policy with `quorate policy check`, and commit it";

/// Reads the policy at `path`. Only named files outside the checkout come from the disk, and none without a checkout.
pub async fn read_committed_policy(commit: CommitFiles<'_>, path: &Path) -> Result<PolicyWithFiles, Error> {
    let name = format!("`{}` of {}", path.display(), commit.describe());
    let text = files::decode_policy(&read_policy_bytes(commit, path).await?, &name)?;
    let refuse =
        |hint: &str| Error::invalid_request(format!("the policy {name} is refused")).hint_policy_change(hint);

    let document = PolicyDocument::parse(&text).map_err(|cause| refuse(CORRECTION_HINT).caused_by(cause))?;

    let mut named_files = BTreeMap::new();
    let mut total_bytes = text.len();
    // The parser reports it when it asks for that file, so that the error has the line.
    let mut unreadable = None;
    for file in document.list_named_files() {
        if !named_files.contains_key(file) {
            match read_named_file(commit, &path.with_file_name(file)).await? {
                Ok(bytes) => named_files.insert(file.to_owned(), bytes),
                Err(problem) => {
                    unreadable = Some(problem);
                    break;
                }
            };
        }

        total_bytes += named_files.get(file).map_or(0, Vec::len);
        if let Some(excess) = describe_excess(named_files.len(), total_bytes) {
            return Err(refuse(
                "write keys into the policy itself, and remove the files that it does not need",
            )
            .caused_by(excess));
        }
    }

    let mut hint = CORRECTION_HINT;
    let loaded = document.load(&mut |file| {
        named_files.get(file).cloned().ok_or_else(|| {
            let problem =
                unreadable.take().unwrap_or_else(|| UnreadableFile::new("it was not read", CORRECTION_HINT));
            hint = problem.hint;
            problem.cause
        })
    });
    let policy = loaded.map_err(|cause| refuse(hint).caused_by(cause))?;
    Ok(PolicyWithFiles { policy, text, named_files })
}

fn describe_excess(file_count: usize, total_bytes: usize) -> Option<String> {
    if file_count > MAX_COMMITTED_POLICY_FILES {
        return Some(format!("it names more than {MAX_COMMITTED_POLICY_FILES} files"));
    }
    (total_bytes > MAX_COMMITTED_POLICY_BYTES).then(|| {
        format!("together with its files, it has more than {} MiB", MAX_COMMITTED_POLICY_BYTES >> 20)
    })
}

/// Why a file that a policy names has no content.
struct UnreadableFile {
    cause: String,
    hint: &'static str,
}

impl UnreadableFile {
    fn new(cause: impl Into<String>, hint: &'static str) -> Self {
        Self { cause: cause.into(), hint }
    }
}

/// The outer error is that of `git`.
async fn read_named_file(
    commit: CommitFiles<'_>,
    path: &Path,
) -> Result<Result<Vec<u8>, UnreadableFile>, Error> {
    Ok(match commit.read(path).await? {
        CommitFile::Content(bytes) => Ok(bytes),
        CommitFile::Outside(_) if commit.checkout.is_bare() => Err(UnreadableFile::new(
            "it is outside the commit",
            "commit that file too. A builder reads no file outside the commit",
        )),
        CommitFile::Outside(place) => {
            files::read_file(&place).map_err(|error| UnreadableFile::new(error.to_string(), CORRECTION_HINT))
        }
        CommitFile::TooLarge => Err(UnreadableFile::new(files::FILE_TOO_LARGE, CORRECTION_HINT)),
        CommitFile::Missing => Err(UnreadableFile::new(
            "the commit has no such file",
            "commit that file too. No file is read from the checkout or a submodule",
        )),
    })
}

/// The content of a file of a cluster's project, or why the commit has none. It is only an error if `git` fails.
pub async fn read_project_file(
    commit: CommitFiles<'_>,
    path: &Path,
) -> Result<Result<Vec<u8>, String>, Error> {
    Ok(match commit.read(path).await? {
        CommitFile::Content(bytes) => Ok(bytes),
        CommitFile::Missing => Err(format!("{} has no such file", commit.describe())),
        CommitFile::Outside(_) => Err("it is outside the checkout, so no commit has it".to_owned()),
        CommitFile::TooLarge => Err(files::FILE_TOO_LARGE.to_owned()),
    })
}

async fn read_policy_bytes(commit: CommitFiles<'_>, path: &Path) -> Result<Vec<u8>, Error> {
    let shown = path.display();
    match commit.read(path).await? {
        CommitFile::Content(bytes) => Ok(bytes),
        CommitFile::Outside(_) => Err(Error::invalid_request(format!("the policy `{shown}` is outside the checkout, so no commit has it"))
            .hint("give `--policy` a path inside the checkout. To read that file, leave out `--policy-ref` and `--fetch-policy`")),
        CommitFile::Missing => Err(Error::invalid_request(format!("{} has no file `{shown}`", commit.describe())).hint(format!(
            "give `--policy` the path of the policy from the current folder. If the policy is new, commit and push it{}",
            if commit.is_fetched() { " to that branch" } else { ", and read it from the remote with `--fetch-policy`" }
        ))),
        CommitFile::TooLarge => Err(Error::invalid_request(format!("cannot read the policy `{shown}` of {}", commit.describe()))
            .caused_by(files::FILE_TOO_LARGE)),
    }
}
