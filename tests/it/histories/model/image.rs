//! An image and its set of approved commits (invariants 2 and 33).

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use super::{Fit, Model, TagRules, Vote, VoteNames};
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::steps::RepositoryRole;

#[derive(Clone)]
#[allow(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub struct Image {
    pub digest: String,
    pub completeness: Completeness,
    pub is_withdrawn: bool,
    /// Whether the image is only withdrawn by too few votes for a withdrawn commit, while others state another commit.
    pub is_withdrawal_disputed: bool,
    /// Whether the release log has the image, or the policy needs no log.
    pub is_logged: bool,
    /// Whether the release log has another image for one of its commits.
    pub is_contradicted: bool,
    pub commits: Vec<ApprovedCommit>,
    /// The commits that are approved for the lowest environment.
    pub staged_commits: Vec<ApprovedCommit>,
    /// The commits that would be approved without the dissents and `min_sequence`.
    pub commits_with_quorum: Vec<ApprovedCommit>,
    /// The same for the lowest environment.
    pub commits_with_lowest_quorum: Vec<ApprovedCommit>,
    /// The oldest commit that `min_sequence` allows.
    pub first_commit: Commit,
    /// The commit whose time the index has.
    pub time: Option<Commit>,
    /// For each stated version that has a tag: whether the tag names this index.
    pub version_tags: BTreeMap<Version, bool>,
    /// The tags that point to this index.
    pub tags: BTreeSet<String>,
    /// All votes and dissents about the image.
    pub statements: Vec<Vote>,
    /// The statements that are neither revoked nor waived. They show the commits that the index can belong to.
    pub standing: Vec<Vote>,
    /// The votes and dissents that count.
    pub votes: Vec<Vote>,
    pub tag_rules: TagRules,
    pub quorum: usize,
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
    /// Whether a quorum states final versions, even if not the same one.
    pub is_final: bool,
    /// Whether a quorum states final versions or `main`.
    pub is_final_or_main: bool,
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
        let signed: Vec<&Vote> =
            votes.into_iter().filter(|vote| platforms.contains(&vote.subject.as_str())).collect();
        // A vote without a required log entry is only read if it disagrees with another statement.
        let is_disputed = |vote: &Vote| {
            signed
                .iter()
                .any(|other| other.is_dissent && other.subject == vote.subject && other.commit == vote.commit)
        };
        let statements: Vec<Vote> = signed
            .iter()
            .copied()
            .filter(|vote| !policy.lacks_log(vote) || is_disputed(vote))
            .cloned()
            .collect();
        let standing: Vec<Vote> = statements.iter().filter(|vote| !policy.has_ended(vote)).cloned().collect();
        let mut votes = standing.clone();
        votes.retain(|vote| policy.counts(vote));
        let supporting: Vec<Vote> = votes.iter().filter(|vote| !vote.is_dissent).cloned().collect();

        let recent: Vec<Vote> =
            votes.iter().filter(|vote| vote.commit >= policy.first_commit).cloned().collect();
        let tally = Tally { votes: &recent, platforms: &platforms, quorum: policy.setup.quorum };
        let lowest_quorum = if policy.setup.tag_rules == TagRules::Environments { 1 } else { tally.quorum };
        let commits = tally.approve_all();
        let staged_commits = Tally { quorum: lowest_quorum, ..tally }.approve_all();
        let commits_with_quorum = Tally { votes: &supporting, ..tally }.approve_all();
        let commits_with_lowest_quorum =
            Tally { votes: &supporting, quorum: lowest_quorum, ..tally }.approve_all();
        let created = index.json["annotations"]["org.opencontainers.image.created"].as_str();
        let seconds = created.map(|text| text.parse::<jiff::Timestamp>().unwrap().as_second().unsigned_abs());
        let is_approved = |commit: Commit| staged_commits.iter().any(|approved| approved.commit == commit);

        let configs: Vec<&str> =
            platforms.iter().filter_map(|digest| repository.find(digest)?.config()).collect();
        let (own_entries, other_entries): (Vec<_>, Vec<_>) =
            self.release_log.iter().partition(|entry| entry.image == index.digest);

        let is_withdrawn_commit =
            |commit: Commit| policy.withdrawals.iter().any(|entry| entry.commit == Some(commit));
        let mut withdrawn_configs = policy.withdrawals.iter().flat_map(|entry| &entry.configs);
        let is_withdrawn_image = withdrawn_configs.any(|config| configs.contains(&config.as_str()));
        let is_withdrawn =
            is_withdrawn_image || supporting.iter().any(|vote| is_withdrawn_commit(vote.commit));
        let is_withdrawal_confirmed = is_withdrawn_image
            || supporting.iter().all(|vote| vote.commit == supporting[0].commit)
            || commits_with_quorum.iter().any(|approved| is_withdrawn_commit(approved.commit));

        Some(Image {
            digest: index.digest.clone(),
            completeness: match configs.len() {
                0 => Completeness::None,
                count if count < platforms.len() => Completeness::Some,
                _ => Completeness::All,
            },
            is_withdrawn,
            is_withdrawal_disputed: is_withdrawn && !is_withdrawal_confirmed,
            is_logged: !policy.setup.has_release_log || !own_entries.is_empty(),
            is_contradicted: other_entries.iter().any(|other| {
                is_approved(other.commit) || own_entries.iter().any(|own| own.commit == other.commit)
            }),
            commits,
            staged_commits,
            commits_with_quorum,
            commits_with_lowest_quorum,
            first_commit: policy.first_commit,
            time: seconds.map(Commit::from_sequence),
            version_tags: self.find_version_tags(place, &index.digest, &statements),
            tags: (repository.tags.iter().filter(|(_, digest)| **digest == index.digest))
                .map(|(tag, _)| tag.clone())
                .collect(),
            statements,
            standing,
            votes,
            tag_rules: policy.setup.tag_rules,
            quorum: policy.setup.quorum,
        })
    }

    /// The version tags in a place and in the origin: see [`Image::version_tags`].
    pub fn find_version_tags(
        &self,
        place: RepositoryRole,
        digest: &str,
        statements: &[Vote],
    ) -> BTreeMap<Version, bool> {
        let mut found = BTreeMap::new();
        for version in statements.iter().filter_map(|vote| vote.git_ref.version()) {
            for place in [place, RepositoryRole::Origin] {
                for tag in [version.to_string(), format!("v{version}")] {
                    if let Some(named) = self.repository(place).tags.get(&tag) {
                        *found.entry(version).or_default() |= named == digest;
                    }
                }
            }
        }
        found
    }
}

struct Tally<'a> {
    votes: &'a [Vote],
    /// The manifest of each platform.
    platforms: &'a [&'a str],
    quorum: usize,
}

impl Tally<'_> {
    fn approve_all(&self) -> Vec<ApprovedCommit> {
        let stated: BTreeSet<Commit> = self.votes.iter().map(|vote| vote.commit).collect();
        stated.into_iter().filter_map(|commit| self.approve(commit)).collect()
    }

    fn approve(&self, commit: Commit) -> Option<ApprovedCommit> {
        let votes = || self.votes.iter().filter(move |vote| vote.commit == commit);
        let has_quorum = |counts: &dyn Fn(GitRef) -> bool| {
            votes().any(|first| {
                let agreeing = || votes().filter(|vote| vote.names == first.names && counts(vote.git_ref));
                self.platforms.iter().all(|platform| {
                    let counted = agreeing().filter(|vote| vote.subject == *platform);
                    counted.map(|vote| &vote.builder).collect::<BTreeSet<_>>().len() >= self.quorum
                })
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
            is_final: has_quorum(&|git_ref| git_ref.version().is_some_and(|version| version.is_final)),
            is_final_or_main: has_quorum(&|git_ref| git_ref.version().is_none_or(|version| version.is_final)),
        })
    }
}

impl Image {
    /// Whether the image is complete, and not withdrawn.
    pub fn is_intact(&self) -> bool {
        self.completeness == Completeness::All && !self.is_withdrawn
    }

    /// Whether a tag may leave the image for any release.
    pub fn is_withdrawn_for(&self, tag: &str) -> bool {
        self.is_withdrawn && !self.is_withdrawal_disputed
            || self.find_last_commit_with_quorum(tag).is_some_and(|commit| commit < self.first_commit)
    }

    pub(super) fn find_last_commit_with_quorum(&self, tag: &str) -> Option<Commit> {
        let commits =
            if tag == "staging" { &self.commits_with_lowest_quorum } else { &self.commits_with_quorum };
        commits.iter().map(|approved| approved.commit).max()
    }

    /// Whether the votes approve the image, whatever the release log contains.
    pub fn is_approved(&self) -> bool {
        self.is_intact() && !self.commits.is_empty()
    }

    pub fn is_valid_release(&self) -> bool {
        self.is_approved() && self.is_logged && !self.is_contradicted
    }

    /// The commits that have the quorum of a tag.
    pub fn commits_for(&self, tag: &str) -> &[ApprovedCommit] {
        if tag == "staging" { &self.staged_commits } else { &self.commits }
    }

    /// The names in the votes for a commit.
    pub fn list_vote_names(&self, commit: Commit) -> BTreeSet<&VoteNames> {
        let votes = self.votes.iter().filter(|vote| vote.commit == commit && !vote.is_dissent);
        votes.map(|vote| &vote.names).collect()
    }

    pub fn has_pending_version(&self) -> bool {
        self.commits.iter().any(|commit| !commit.pending_versions.is_empty())
    }

    pub fn list_versions(&self) -> impl Iterator<Item = Version> {
        self.commits.iter().flat_map(ApprovedCommit::list_versions)
    }

    pub fn list_stated_versions(&self, commit: Commit) -> impl Iterator<Item = Version> {
        self.votes.iter().filter(move |vote| vote.commit == commit).filter_map(|vote| vote.git_ref.version())
    }

    /// The commit and the version that a tag names, if a vote or dissent states that version.
    pub fn find_named_release(&self, tag: &str) -> Option<(Commit, Version)> {
        let version = Version::parse(tag.trim_start_matches('v').trim_end_matches("-alpine"))?;
        self.votes.iter().find(|vote| vote.git_ref == GitRef::Tag(version)).map(|vote| (vote.commit, version))
    }

    /// The commit without the versions whose tags name other indexes, unless they are `requested`, or all its versions.
    pub fn without_other_indexes(&self, approved: &ApprovedCommit, requested: &[Version]) -> ApprovedCommit {
        let is_kept = |version: Version| {
            requested.contains(&version) || self.version_tags.get(&version) != Some(&false)
        };
        let mut narrowed = approved.clone();
        if approved.list_versions().any(is_kept) {
            narrowed.refs.retain(|git_ref| git_ref.version().is_none_or(is_kept));
        }
        narrowed
    }

    /// How a tag that is to be written fits the image: the best commit decides.
    pub fn fit_tag(&self, tag: &str) -> Fit {
        self.commits_for(tag)
            .iter()
            .map(|commit| self.without_prerelease_votes(self.fit_tag_to_commit(tag, commit), tag, commit))
            .max()
            .unwrap_or(Fit::Refused)
    }

    /// How the tag of a check fits the image. If the tag names a release, only that release counts.
    pub fn fit_checked_tag(&self, tag: &str) -> Fit {
        let named = self.find_named_release(tag);
        let commits =
            self.commits.iter().filter(|approved| named.is_none_or(|(commit, _)| commit == approved.commit));
        commits
            .map(|commit| self.without_prerelease_votes(self.fit_existing_tag(tag, commit), tag, commit))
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
