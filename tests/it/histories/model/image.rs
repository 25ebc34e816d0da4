//! An image and its set of approved commits (invariants 2 and 33).

use std::collections::BTreeSet;
use std::fmt;

use super::{Fit, Model, Position, TagRules, Vote};
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::steps::RepositoryRole;

#[derive(Clone)]
pub struct Image {
    pub digest: String,
    pub completeness: Completeness,
    pub is_withdrawn: bool,
    /// Whether the release log has the image, or the policy needs no log.
    pub is_logged: bool,
    /// Whether the release log has another image for one of its commits.
    pub is_contradicted: bool,
    pub commits: Vec<ApprovedCommit>,
    /// The votes and dissents that are neither revoked nor waived.
    pub votes: Vec<Vote>,
    pub tag_rules: TagRules,
}

/// Which of the platforms' images the registry still has.
#[derive(Clone, Copy, PartialEq)]
pub enum Completeness {
    All,
    Some,
    None,
}

/// A commit with a quorum on each platform, and without a dissent.
#[derive(Clone, PartialEq)]
pub struct ApprovedCommit {
    pub commit: Commit,
    /// The refs that have a quorum of their own.
    pub refs: BTreeSet<GitRef>,
    /// The versions that some votes state, but too few.
    pub pending_versions: BTreeSet<Version>,
    /// Whether a quorum states a git tag, even if not the same one.
    pub is_tagged: bool,
}

impl ApprovedCommit {
    pub fn list_versions(&self) -> impl Iterator<Item = Version> {
        self.refs.iter().filter_map(|git_ref| git_ref.version())
    }
}

impl Model {
    /// The image with this tag or digest, judged by these votes.
    pub fn judge_image<'a>(
        &self,
        place: RepositoryRole,
        reference: &str,
        votes: impl IntoIterator<Item = &'a Vote>,
    ) -> Option<Image> {
        let (repository, policy) = (self.repository(place), &self.policy);
        let index = repository.find(reference)?;
        let platforms: Vec<&str> = index.children().collect();
        let is_valid = |vote: &&Vote| {
            platforms.contains(&vote.subject.as_str())
                && !policy.revoked.contains(vote.builder.as_str())
                && !policy.waived.contains(&vote.statement)
        };
        let votes: Vec<Vote> = votes.into_iter().filter(is_valid).cloned().collect();
        let tally = Tally { votes: &votes, platforms: &platforms, quorum: policy.setup.quorum };
        let stated: BTreeSet<Commit> = votes.iter().map(|vote| vote.commit).collect();
        let commits: Vec<ApprovedCommit> =
            stated.into_iter().filter_map(|commit| tally.approve(commit)).collect();
        let is_approved = |commit: Commit| commits.iter().any(|approved| approved.commit == commit);

        let configs: Vec<&str> =
            platforms.iter().filter_map(|digest| repository.find(digest)?.config()).collect();
        let (own_entries, other_entries): (Vec<_>, Vec<_>) =
            self.release_log.iter().partition(|entry| entry.image == index.digest);
        Some(Image {
            digest: index.digest.clone(),
            completeness: match configs.len() {
                0 => Completeness::None,
                count if count < platforms.len() => Completeness::Some,
                _ => Completeness::All,
            },
            is_withdrawn: policy.withdrawals.iter().any(|withdrawal| {
                withdrawal.configs.iter().any(|config| configs.contains(&config.as_str()))
                    || withdrawal.commit.is_some_and(is_approved)
            }),
            is_logged: !policy.setup.has_release_log || !own_entries.is_empty(),
            is_contradicted: other_entries.iter().any(|other| {
                is_approved(other.commit) || own_entries.iter().any(|own| own.commit == other.commit)
            }),
            commits,
            votes,
            tag_rules: policy.setup.tag_rules,
        })
    }
}

struct Tally<'a> {
    votes: &'a [Vote],
    /// The manifest of each platform.
    platforms: &'a [&'a str],
    quorum: usize,
}

impl Tally<'_> {
    fn approve(&self, commit: Commit) -> Option<ApprovedCommit> {
        let votes = || self.votes.iter().filter(move |vote| vote.commit == commit);
        let has_quorum = |counts: &dyn Fn(GitRef) -> bool| {
            self.platforms.iter().all(|platform| {
                let counted = votes().filter(|vote| vote.subject == *platform && counts(vote.git_ref));
                counted.map(|vote| &vote.builder).collect::<BTreeSet<_>>().len() >= self.quorum
            })
        };
        if votes().any(|vote| vote.is_dissent) || !has_quorum(&|_| true) {
            return None;
        }
        let (refs, pending): (BTreeSet<GitRef>, _) =
            votes().map(|vote| vote.git_ref).partition(|stated| has_quorum(&|git_ref| git_ref == *stated));
        let pending_versions = pending.into_iter().filter_map(GitRef::version).collect();
        Some(ApprovedCommit {
            commit,
            refs,
            pending_versions,
            is_tagged: has_quorum(&|git_ref| git_ref != GitRef::Main),
        })
    }
}

impl Image {
    /// Whether the votes approve the image, whatever the release log contains.
    pub fn is_approved(&self) -> bool {
        self.completeness == Completeness::All && !self.is_withdrawn && !self.commits.is_empty()
    }

    pub fn is_valid_release(&self) -> bool {
        self.is_approved() && self.is_logged && !self.is_contradicted
    }

    pub fn has_approved_commit(&self, commit: Commit) -> bool {
        self.commits.iter().any(|approved| approved.commit == commit)
    }

    pub fn has_pending_version(&self) -> bool {
        self.commits.iter().any(|commit| !commit.pending_versions.is_empty())
    }

    pub fn list_versions(&self) -> impl Iterator<Item = Version> {
        self.commits.iter().flat_map(ApprovedCommit::list_versions)
    }

    /// The approved commits. With `only`, at most that one.
    pub fn select_commits(&self, only: Option<Commit>) -> impl Iterator<Item = &ApprovedCommit> {
        self.commits.iter().filter(move |approved| only.is_none_or(|only| only == approved.commit))
    }

    /// How a tag fits the image: the best commit decides.
    pub fn fit_tag(&self, tag: &str) -> Fit {
        self.fit_tag_by(tag, None)
    }

    /// How new the image is for a tag that names it. A pre-release counts as a build without a version.
    pub fn fit_as_holder(&self, tag: &str) -> Fit {
        match (self.fit_tag(tag), self.commits.last()) {
            (Fit::Prerelease, Some(newest)) => {
                Fit::Accepted(Position { version: None, commit: newest.commit })
            }
            (fit, _) => fit,
        }
    }

    /// How a tag fits the selected commits.
    pub fn fit_tag_by(&self, tag: &str, only: Option<Commit>) -> Fit {
        self.select_commits(only)
            .map(|commit| self.fit_tag_to_commit(tag, commit))
            .max()
            .unwrap_or(Fit::Refused)
    }
}

impl fmt::Display for Image {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let commits = self.commits.iter().map(|approved| {
            let refs: Vec<String> = approved.refs.iter().map(ToString::to_string).collect();
            format!("c{} {}", approved.commit.0, refs.join("+"))
        });
        let remarks = [
            (self.commits.is_empty(), "no approved commit"),
            (self.votes.iter().any(|vote| vote.is_dissent), "dissent"),
            (self.is_withdrawn, "withdrawn"),
            (self.completeness != Completeness::All, "images deleted"),
            (!self.is_logged, "not logged"),
        ];
        let remarks =
            remarks.into_iter().filter(|(applies, _)| *applies).map(|(_, remark)| remark.to_owned());
        write!(
            f,
            "{} ({})",
            &self.digest["sha256:".len()..][..6],
            commits.chain(remarks).collect::<Vec<_>>().join(", ")
        )
    }
}
