//! The flake package to build, and the source of quorate's CI workflows and actions (`--pieces`).

use std::str::FromStr;

use super::{Home, HomeError};
use crate::attestation::{CommitHash, predicate::CommitHashError};
use crate::oci::Repository;

/// A package of a flake, `packages.<system>.<package>`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Package(String);

/// The name of a package is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("`{0}` is not the name of a package: letters, digits, `_` and `-`, as in `app-image`")]
pub struct PackageError(String);

/// The repository of quorate from which jobs take workflows and actions, at one commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pieces {
    home: Home,
    commit: CommitHash,
}

/// Why a value of `--pieces` is invalid.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PiecesError {
    /// `@COMMIT` is missing.
    #[error("`{0}` names no commit: write it out, as in `github.com/OWNER/quorate@COMMIT`")]
    NoCommit(String),
    /// The revision is not a full commit hash. Branches and tags are refused because they can move.
    #[error(transparent)]
    Commit(#[from] CommitHashError),
    /// The repository URL is invalid.
    #[error(transparent)]
    Home(#[from] HomeError),
}

impl Package {
    /// The name of the package.
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A name for the result of a build command, from the last part of the image's repository.
    #[doc(hidden)]
    pub fn name_after(image: &Repository) -> Self {
        let name = image.path().rsplit('/').next().unwrap_or_default();
        let name: String = name.replace('.', "-").chars().take(90).collect();
        name.parse().unwrap_or_else(|_| Self(format!("image-{name}")))
    }
}

impl FromStr for Package {
    type Err = PackageError;

    fn from_str(text: &str) -> Result<Self, PackageError> {
        let first = |b: u8| b.is_ascii_alphabetic() || b == b'_';
        let rest = |b: u8| first(b) || b.is_ascii_digit() || b == b'-';
        if text.bytes().next().is_some_and(first) && text.bytes().all(rest) && text.len() <= 100 {
            Ok(Self(text.to_owned()))
        } else {
            Err(PackageError(text.chars().take(100).collect()))
        }
    }
}

impl Pieces {
    /// The repository with the workflows and actions.
    pub fn home(&self) -> &Home {
        &self.home
    }

    /// The pinned commit.
    pub fn commit(&self) -> &CommitHash {
        &self.commit
    }
}

impl FromStr for Pieces {
    type Err = PiecesError;

    fn from_str(text: &str) -> Result<Self, PiecesError> {
        let (place, commit) = text
            .trim()
            .rsplit_once('@')
            .ok_or_else(|| PiecesError::NoCommit(text.chars().take(200).collect()))?;
        let url = if place.contains("://") { place.to_owned() } else { format!("https://{place}") };
        Ok(Self { commit: commit.parse()?, home: url.parse()? })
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
            let pieces: Pieces = text.parse().unwrap();
            assert_eq!(pieces.home().url(), "https://github.com/OWNER/quorate");
        }
        for text in ["github.com/OWNER/quorate", "github.com/OWNER/quorate@main", "quorate@", "@", ""] {
            assert!(text.parse::<Pieces>().is_err(), "{text:?}");
        }
        assert!(format!("OWNER/quorate@{commit}").parse::<Pieces>().is_err(), "the host is written out");
    }
}
