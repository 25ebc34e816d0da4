//! The line ends that the `.gitattributes` of a commit require. They change the digest of a policy.

use std::path::{Path, PathBuf};

use super::temporary_repository::TemporaryRepository;
use crate::git::{self, GitFailure};

/// These attributes take precedence, so that git converts nothing but line ends.
const NO_OTHER_CONVERSION: &[u8] = b"* -filter -ident -working-tree-encoding\n";

/// The content as a checkout without any settings would write it. `attributes` has each `.gitattributes` on the way to `path`.
pub(super) async fn convert_line_ends(
    path: &Path,
    content: Vec<u8>,
    attributes: &[(PathBuf, Vec<u8>)],
) -> Result<Vec<u8>, GitFailure> {
    // Without settings, only `eol=crlf` changes a line end.
    if !attributes.iter().any(|(_, text)| String::from_utf8_lossy(text).contains("eol=crlf")) {
        return Ok(content);
    }

    let repository = TemporaryRepository::new()?;
    let work_tree = repository.folder.join("tree");
    repository.create("").await?;
    repository.write("repository/info/attributes", NO_OTHER_CONVERSION)?;
    repository.write("content", &content)?;
    for (file, text) in attributes {
        repository.write(work_tree.join(file), text)?;
    }

    let new_command = |arguments: &[&str]| {
        let mut git = repository.new_command(arguments);
        // Before version 2.32, git always reads the settings in the home folder.
        git.current_dir(&work_tree)
            .env("GIT_WORK_TREE", &work_tree)
            .env("HOME", &repository.folder)
            .env_remove("XDG_CONFIG_HOME");
        git
    };
    let id =
        git::read_offline(&mut new_command(&["hash-object", "-w", "--no-filters", "../content"])).await?;
    let id = String::from_utf8_lossy(&id);
    git::read_offline(new_command(&["cat-file", "--filters", "--path"]).arg(path).arg(id.trim_end())).await
}
