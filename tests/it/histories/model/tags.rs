//! The tag rules (invariants 17, 32 and 33).

use super::Image;
use super::image::ApprovedCommit;
use crate::histories::git::{Commit, GitRef, Version};

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TagRules {
    /// No `[[image.tag]]`: `latest` is the newest release, and versions and lines are immutable.
    Default,
    /// The rules of `init`: versions are immutable. Lines and `latest` are the newest release with a git tag.
    Init,
    /// As `Init`, but `latest` also accepts branches, and `edge` follows `main`.
    WithEdge,
}

#[derive(Clone, Copy, PartialEq)]
pub enum TagKind {
    Immutable,
    Newest,
    Forward,
    /// A tag without a rule: a candidate, or a tag for votes.
    Unruled,
}

/// Whether a tag accepts a commit. A higher value is a better fit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fit {
    Refused,
    /// `promote` leaves the tag where it is. The manual does not state whether `verify` refuses it.
    Prerelease,
    /// The manual is silent.
    Unspecified,
    Accepted(Position),
}

/// How new a release is for a tag.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    /// The version, if it counts for the tag.
    pub version: Option<Version>,
    pub commit: Commit,
}

impl TagKind {
    pub fn is_mutable(self) -> bool {
        matches!(self, Self::Newest | Self::Forward)
    }
}

impl TagRules {
    pub fn classify(self, tag: &str) -> TagKind {
        match tag {
            "latest" => TagKind::Newest,
            "edge" => TagKind::Forward,
            _ if tag.starts_with("git-") || tag.starts_with("sha256-") => TagKind::Unruled,
            _ if self == Self::Default || Version::parse(tag).is_some() => TagKind::Immutable,
            _ => TagKind::Newest,
        }
    }

    /// The tags that follow from a git ref, without `latest`.
    pub fn list_tags(self, git_ref: GitRef) -> Vec<String> {
        match git_ref {
            GitRef::Main if self == Self::WithEdge => vec!["edge".to_owned()],
            GitRef::Main => Vec::new(),
            GitRef::Tag(version) if self == Self::Default || !version.is_final => vec![version.to_string()],
            GitRef::Tag(version) => [version.to_string()].into_iter().chain(version.lines()).collect(),
        }
    }
}

impl Image {
    pub(super) fn fit_tag_to_commit(&self, tag: &str, approved: &ApprovedCommit) -> Fit {
        let accept_if = |is_accepted: bool| {
            if is_accepted {
                Fit::Accepted(Position { version: None, commit: approved.commit })
            } else {
                Fit::Refused
            }
        };
        let mut versions = approved.list_versions();
        match self.tag_rules.classify(tag) {
            TagKind::Unruled => accept_if(true),
            TagKind::Forward => accept_if(approved.refs.contains(&GitRef::Main)),
            TagKind::Immutable if self.tag_rules == TagRules::Default => {
                self.fit_default_version_tag(tag, approved)
            }
            TagKind::Immutable => accept_if(versions.any(|version| version.to_string() == tag)),
            TagKind::Newest => versions
                .filter(|version| tag == "latest" || version.is_in_line(tag))
                .map(|version| match version {
                    Version { is_final: false, .. } => Fit::Prerelease,
                    _ => Fit::Accepted(Position { version: Some(version), commit: approved.commit }),
                })
                .max()
                .unwrap_or(accept_if(
                    tag == "latest" && (self.tag_rules != TagRules::Init || approved.is_tagged),
                )),
        }
    }

    /// Without tag rules, a version tag names a version or its line, with an optional `v` and an optional suffix.
    fn fit_default_version_tag(&self, tag: &str, approved: &ApprovedCommit) -> Fit {
        let accepted = Fit::Accepted(Position { version: None, commit: approved.commit });
        if self.list_versions().next().is_none() {
            return if self.has_pending_version() { Fit::Unspecified } else { accepted };
        }
        let name = tag.trim_start_matches('v').trim_end_matches("-alpine");
        let fit = |version: Version| match version.to_string() {
            whole if whole == name || version.is_final && version.is_in_line(name) => accepted,
            // `-rc.1` could be a suffix, and a pre-release could belong to its line.
            whole if name.starts_with(&format!("{whole}-")) || version.is_in_line(name) => Fit::Unspecified,
            _ => Fit::Refused,
        };
        approved.list_versions().map(fit).max().unwrap_or(Fit::Refused)
    }
}
