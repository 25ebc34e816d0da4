//! The option `--pieces`.

use std::fmt;
use std::str::FromStr;

use quorate_init::{ForgeRepository, WorkflowSource, WorkflowSourceError};
use quorate_system::messages::Messages;
use quorate_types::error::Error;

use crate::ops::init::pin_published_workflows;

/// The value for a project that wants copies.
pub(super) const COPIES: &str = "copies";

/// From where the jobs of a project take the workflows of quorate.
#[derive(Clone)]
pub(super) enum PiecesArg {
    Copies,
    Pinned(WorkflowSource),
    /// A repository that has published the version of this program.
    Unpinned(ForgeRepository),
}

impl PiecesArg {
    /// The repository with its commit, or `None` for copies.
    pub(super) async fn pin(
        self,
        is_offline: bool,
        messages: &impl Messages,
    ) -> Result<Option<WorkflowSource>, Error> {
        match self {
            Self::Copies => Ok(None),
            Self::Pinned(source) => Ok(Some(source)),
            Self::Unpinned(repository) if is_offline => {
                Err(Error::invalid_request("with `--offline`, `--pieces` needs a commit")
                    .hint(format!("remove `--offline`, or pass `{}@COMMIT`", format_address(&repository))))
            }
            Self::Unpinned(repository) => pin_published_workflows(&repository, messages).await.map(Some),
        }
    }
}

impl FromStr for PiecesArg {
    type Err = WorkflowSourceError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        if text == COPIES {
            return Ok(Self::Copies);
        }

        // An earlier `@` belongs to the user of an address, as in `git@github.com:OWNER/quorate`.
        if text.rsplit_once('@').is_some_and(|(start, _)| start.replace("://", "").contains('/')) {
            return text.parse().map(Self::Pinned);
        }
        let has_scheme_or_user = text.contains("://") || text.contains('@');
        let url = if has_scheme_or_user { text.to_owned() } else { format!("https://{text}") };
        Ok(Self::Unpinned(url.parse()?))
    }
}

impl fmt::Display for PiecesArg {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Copies => f.write_str(COPIES),
            Self::Pinned(source) => write!(f, "{}@{}", format_address(source.repository()), source.commit()),
            Self::Unpinned(repository) => f.write_str(format_address(repository)),
        }
    }
}

fn format_address(repository: &ForgeRepository) -> &str {
    repository.url().trim_start_matches("https://")
}
