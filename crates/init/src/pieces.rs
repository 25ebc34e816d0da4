//! The flake package to build, and the source of quorate's CI workflows and actions (`--pieces`).

use std::str::FromStr;

use quorate_types::oci::Repository;
use quorate_verify::attestation::CommitHash;
use quorate_verify::attestation::predicate::CommitHashError;

use crate::{ForgeRepository, ForgeRepositoryError, ImageVariant};

const MAX_PACKAGE_CHARS: usize = 100;
/// Leaves room for the prefix `image-`.
const MAX_DERIVED_PACKAGE_CHARS: usize = 90;
/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 200;

/// A package of a flake, `packages.<system>.<package>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlakePackage(String);

/// The name of a package is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not the name of a package: letters, digits, `_` and `-`, as in `app-image`")]
pub struct FlakePackageError(String);

/// The repository of quorate from which jobs take workflows and actions, at one commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WorkflowSource {
    repository: ForgeRepository,
    commit: CommitHash,
}

/// Why a value of `--pieces` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WorkflowSourceError {
    /// `@COMMIT` is missing.
    #[error("`{0}` names no commit: write it out, as in `github.com/OWNER/quorate@COMMIT`")]
    NoCommit(String),
    /// The revision is not a full commit hash. Branches and tags are refused because they can move.
    #[error(transparent)]
    Commit(#[from] CommitHashError),
    /// The repository URL is invalid.
    #[error(transparent)]
    Home(#[from] ForgeRepositoryError),
}

impl FlakePackage {
    /// The name of the package.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A name for the result of a build command, from the last part of the image's repository.
    pub fn from_image_name(image: &Repository) -> Self {
        let name = image.path().rsplit('/').next().unwrap_or_default();
        let name: String = name.replace('.', "-").chars().take(MAX_DERIVED_PACKAGE_CHARS).collect();
        name.parse().unwrap_or_else(|_| Self(format!("image-{name}")))
    }

    /// The name for a variant of this image.
    pub fn with_variant(self, variant: Option<&ImageVariant>) -> Self {
        let Some(variant) = variant else { return self };
        let suffix = format!("-{}", variant.as_str().replace('.', "-"));
        Self(self.0.chars().take(MAX_PACKAGE_CHARS - suffix.len()).chain(suffix.chars()).collect())
    }
}

impl FromStr for FlakePackage {
    type Err = FlakePackageError;

    fn from_str(text: &str) -> Result<Self, FlakePackageError> {
        let is_valid_first = |b: u8| b.is_ascii_alphabetic() || b == b'_';
        let is_valid_rest = |b: u8| is_valid_first(b) || b.is_ascii_digit() || b == b'-';
        if text.bytes().next().is_some_and(is_valid_first)
            && text.bytes().all(is_valid_rest)
            && text.len() <= MAX_PACKAGE_CHARS
        {
            Ok(Self(text.to_owned()))
        } else {
            Err(FlakePackageError(text.chars().take(MAX_PACKAGE_CHARS).collect()))
        }
    }
}

impl WorkflowSource {
    /// The repository with the workflows and actions.
    pub fn repository(&self) -> &ForgeRepository {
        &self.repository
    }

    /// The pinned commit.
    pub fn commit(&self) -> &CommitHash {
        &self.commit
    }
}

impl FromStr for WorkflowSource {
    type Err = WorkflowSourceError;

    fn from_str(text: &str) -> Result<Self, WorkflowSourceError> {
        let (location, commit) = text
            .trim()
            .rsplit_once('@')
            .ok_or_else(|| WorkflowSourceError::NoCommit(text.chars().take(MAX_QUOTED_CHARS).collect()))?;
        let url = if location.contains("://") { location.to_owned() } else { format!("https://{location}") };
        Ok(Self { commit: commit.parse()?, repository: url.parse()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_are_pinned() {
        let commit = "5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392";
        for text in [
            format!("github.com/OWNER/quorate@{commit}"),
            format!("https://github.com/OWNER/quorate@{commit}"),
        ] {
            let pieces: WorkflowSource = text.parse().unwrap();
            assert_eq!(pieces.repository().url(), "https://github.com/OWNER/quorate");
        }
        for text in ["github.com/OWNER/quorate", "github.com/OWNER/quorate@main", "quorate@", "@", ""] {
            assert!(text.parse::<WorkflowSource>().is_err(), "{text:?}");
        }
        assert!(
            format!("OWNER/quorate@{commit}").parse::<WorkflowSource>().is_err(),
            "the host is written out"
        );
    }
}
