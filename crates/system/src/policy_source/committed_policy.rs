//! A policy in a commit, with the files that it names.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use super::commit_files::{CommitFile, CommitFiles};
use crate::files::{self, PolicyWithFiles};

/// Each file costs several runs of `git`, and a policy names about one for each key.
const MAX_POLICY_FILES: usize = 256;

/// Reads the policy at `path`. Only named files outside the checkout come from the disk, and none without a checkout.
pub async fn read_committed_policy(commit: CommitFiles<'_>, path: &Path) -> Result<PolicyWithFiles, Error> {
    let name = format!("`{}` of {}", path.display(), commit.describe());
    let text = files::decode_policy(&read_policy_bytes(commit, path).await?, &name)?;
    let refuse =
        |hint: &str| Error::invalid_request(format!("the policy {name} is refused")).hint_policy_change(hint);

    // The parser cannot wait for `git`, so it starts again after each file that it has asked for.
    let mut read: BTreeMap<String, Result<Vec<u8>, String>> = BTreeMap::new();
    let mut hint = "check that commit out, correct the policy with `quorate policy check`, and commit it";
    let policy = loop {
        let mut wanted = None;
        let parsed = Policy::parse(&text, |file| {
            read.get(file).cloned().unwrap_or_else(|| {
                wanted = Some(file.to_owned());
                Err(format!("the policy names more than {MAX_POLICY_FILES} files"))
            })
        });
        let Some(file) = wanted.filter(|_| read.len() < MAX_POLICY_FILES) else {
            break parsed.map_err(|cause| refuse(hint).caused_by(cause))?;
        };

        let content = match commit.read(&path.with_file_name(&file)).await? {
            CommitFile::Content(bytes) => Ok(bytes),
            CommitFile::Outside(_) if commit.checkout.is_bare() => {
                hint = "commit that file too. A builder reads no file outside the commit";
                Err("it is outside the commit".to_owned())
            }
            CommitFile::Outside(place) => files::read_file(&place).map_err(|error| error.to_string()),
            CommitFile::TooLarge => Err(files::FILE_TOO_LARGE.to_owned()),
            CommitFile::Missing => {
                hint = "commit that file too. No file is read from the checkout or a submodule";
                Err("the commit has no such file".to_owned())
            }
        };
        read.insert(file, content);
    };

    let named_files = read.into_iter().filter_map(|(file, content)| Some((file, content.ok()?))).collect();
    Ok(PolicyWithFiles { policy, text, named_files })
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
