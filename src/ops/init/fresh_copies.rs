//! `init --only actions`: replaces a project's copies of the workflows and actions of quorate.

use std::path::Path;

use quorate_init::{Forge, GeneratedFile};
use quorate_system::files;
use quorate_types::error::Error;

use super::pieces::{ci_file_copies, fetch_released_archives, find_installation_origin};
use super::search::read_checkout_file;
use crate::ops::init::new_files::{check_can_create, create_all_or_none};

/// The copies of this version, before they are written.
pub(crate) struct FreshCopies {
    pub(crate) replaced: Vec<GeneratedFile>,
    pub(crate) added: Vec<GeneratedFile>,
}

/// The forges for which a checkout has copies. Gitea has the same copies as Forgejo.
pub(crate) fn list_forges_with_copies(top: &Path) -> Vec<Forge> {
    let has_copies = |forge: &Forge| {
        ci_file_copies(*forge, None).iter().any(|file| read_old_copy(top, &file.path).is_some())
    };
    [Forge::GitHub, Forge::GitLab, Forge::Forgejo].into_iter().filter(has_copies).collect()
}

impl FreshCopies {
    pub(crate) async fn plan(top: &Path, forges: &[Forge], is_offline: bool) -> Result<Self, Error> {
        let origin = if is_offline { None } else { find_installation_origin().await };
        let archives = match &origin {
            Some(origin) => fetch_released_archives(origin).await,
            None => None,
        };

        let mut copies = Self { replaced: Vec::new(), added: Vec::new() };
        for file in forges.iter().flat_map(|forge| ci_file_copies(*forge, archives.as_deref())) {
            match read_old_copy(top, &file.path) {
                Some(old) if downloads_program(&old) && !downloads_program(&file.text) => {
                    return Err(lost_download_error(&file.path));
                }
                Some(_) => copies.replaced.push(file),
                None => {
                    check_can_create(top, Path::new(&file.path)).map_err(|error| {
                        error.hint("nothing was written. `init` only replaces its own copies, and follows no link: move it away")
                    })?;
                    copies.added.push(file);
                }
            }
        }
        Ok(copies)
    }

    pub(crate) fn write(&self, top: &Path) -> Result<(), Error> {
        create_all_or_none(top, &self.added)?;
        self.replaced.iter().try_for_each(|GeneratedFile { path, text }| {
            files::write_file(&top.join(path), text.as_bytes()).map_err(|error| {
                Error::invalid_request(format!("cannot write `{path}`"))
                    .caused_by(error)
                    .hint("some copies may be new already. Run the command again before you commit them")
            })
        })
    }
}

/// The text of a copy. A link may lead to any file, and a project's own job can have the name of a copied workflow.
fn read_old_copy(top: &Path, path: &str) -> Option<String> {
    let mut parts = Path::new(path).ancestors().filter(|part| !part.as_os_str().is_empty());
    if parts.any(|part| top.join(part).is_symlink()) {
        return None;
    }

    let text = read_checkout_file(top, path).ok()?;
    let is_workflow = text.contains("workflow_call:") && text.contains("/.github/quorate/");
    let is_component = text.contains("$[[ inputs.") && text.contains("quorate:promote");
    (path.contains("/quorate/") || is_workflow || is_component).then_some(text)
}

fn downloads_program(copy: &str) -> bool {
    copy.contains("released_archives='") && !copy.contains("released_archives=''")
}

fn lost_download_error(path: &str) -> Error {
    Error::undecided(format!("`{path}` downloads `quorate`, but no download of this version was found")).hint(
        "nothing was written. Use a released program, without `--offline`. If the runners have `quorate`, delete this \
         file, and run the command again",
    )
}
