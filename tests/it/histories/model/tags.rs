//! The tag rules (invariants 17, 32 and 33).

use super::Image;
use super::image::ApprovedCommit;
use crate::histories::git::{Commit, GitRef, Version};

/// Two moving tags under the rule `stable-*`. No promotion derives them.
pub const PATTERN_TAGS: [&str; 2] = ["stable-eu", "stable-us"];

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TagRules {
    /// No `[[image.tag]]`: `latest` is the newest release, and versions and lines are immutable.
    Default,
    /// Versions are immutable. Lines and `latest` are the newest release with a git tag. The [`PATTERN_TAGS`] follow all builds.
    OnlyGitTags,
    /// The image rule that `init` writes. It has these tag rules without the pattern, and its jobs only build git tags.
    Init,
    /// The same in a project whose git tags begin with `web-`. The rule has `git_tags`.
    InitWithPrefix,
    /// The image rule of `init --branch main` in a project with git tags: `latest` only follows `main`.
    InitWithBranch,
    /// The same in a project without git tags. Its only tag is `latest`.
    InitOnlyBranch,
    /// The image rule that `policy new` writes. It has the tag rules of `Init`.
    PolicyNew,
    /// As `PolicyNew`, but `latest` also accepts branches, and `edge` follows `main`.
    WithEdge,
    /// As `WithEdge`, but instead of `edge`, the tag `staging` follows all builds, and needs only one vote.
    Environments,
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
    /// `promote` leaves the tag where it is, and `verify` refuses it.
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
    pub fn is_written_by_init(self) -> bool {
        matches!(self, Self::Init | Self::InitWithPrefix | Self::InitWithBranch | Self::InitOnlyBranch)
    }

    pub fn git_tag_prefix(self) -> &'static str {
        if self == Self::InitWithPrefix { "web-" } else { "" }
    }

    /// Whether a tag only accepts builds of `main`. Versions mean nothing to such a tag.
    pub fn follows_branch(self, tag: &str) -> bool {
        tag == "edge" || tag == "latest" && matches!(self, Self::InitWithBranch | Self::InitOnlyBranch)
    }

    pub fn classify(self, tag: &str) -> TagKind {
        match tag {
            "latest" => TagKind::Newest,
            "edge" | "staging" => TagKind::Forward,
            _ if PATTERN_TAGS.contains(&tag) => TagKind::Forward,
            _ if tag.starts_with("git-") || tag.starts_with("sha256-") => TagKind::Unruled,
            _ if self == Self::Default || Version::parse(tag).is_some() => TagKind::Immutable,
            _ => TagKind::Newest,
        }
    }

    /// The tags that follow from a git ref, without `latest`.
    pub fn list_tags(self, git_ref: GitRef) -> Vec<String> {
        let mut tags = match git_ref {
            GitRef::Main if self == Self::WithEdge => vec!["edge".to_owned()],
            GitRef::Main => Vec::new(),
            GitRef::Tag(version) if self == Self::Default || !version.is_final => vec![version.to_string()],
            GitRef::Tag(version) => [version.to_string()].into_iter().chain(version.lines()).collect(),
        };
        tags.extend((self == Self::Environments).then(|| "staging".to_owned()));
        tags
    }

    /// Whether a mutable tag accepts a build of this git ref.
    pub fn accepts_ref(self, tag: &str, git_ref: GitRef) -> bool {
        match (tag, git_ref) {
            ("staging", _) => true,
            _ if PATTERN_TAGS.contains(&tag) => true,
            _ if self.follows_branch(tag) => git_ref == GitRef::Main,
            (_, GitRef::Main) => {
                tag == "latest"
                    && !matches!(
                        self,
                        Self::OnlyGitTags | Self::Init | Self::InitWithPrefix | Self::PolicyNew
                    )
            }
            (_, GitRef::Tag(version)) => version.is_final && (tag == "latest" || version.is_in_line(tag)),
        }
    }
}

impl Image {
    /// Invariant 51: votes for a pre-release give a commit its position, but neither approve nor write `latest`.
    pub(super) fn without_prerelease_votes(&self, fit: Fit, tag: &str, approved: &ApprovedCommit) -> Fit {
        let has_quorum = if self.tag_rules.accepts_ref(tag, GitRef::Main) {
            approved.is_final_or_main
        } else {
            approved.is_final
        };
        if has_quorum || self.tag_rules.classify(tag) != TagKind::Newest {
            fit
        } else {
            fit.min(Fit::Prerelease)
        }
    }

    /// A build of `main` keeps its tag if its commit later becomes a pre-release.
    pub(super) fn fit_existing_tag(&self, tag: &str, approved: &ApprovedCommit) -> Fit {
        let is_branch_build =
            approved.refs.contains(&GitRef::Main) && self.tag_rules.accepts_ref(tag, GitRef::Main);
        match self.fit_tag_to_commit(tag, approved) {
            Fit::Prerelease if is_branch_build => {
                Fit::Accepted(Position { version: None, commit: approved.commit })
            }
            fit => fit,
        }
    }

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
            _ if self.tag_rules.follows_branch(tag) => accept_if(approved.refs.contains(&GitRef::Main)),
            TagKind::Forward => accept_if(true),
            TagKind::Immutable if self.tag_rules == TagRules::Default => {
                Self::fit_default_version_tag(tag, approved)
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
                    tag == "latest" && (self.tag_rules.accepts_ref(tag, GitRef::Main) || approved.is_tagged),
                )),
        }
    }

    /// Without tag rules, a version tag names a version that a quorum states, or its line, with an optional `v` and suffix.
    fn fit_default_version_tag(tag: &str, approved: &ApprovedCommit) -> Fit {
        let accepted = Fit::Accepted(Position { version: None, commit: approved.commit });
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
