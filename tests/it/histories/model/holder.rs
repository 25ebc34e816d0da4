//! The image under an existing tag: which of its commits decides, and how new it is.

use std::collections::BTreeSet;

use super::image::ApprovedCommit;
use super::{Fit, Image, Position, TagKind, Vote};
use crate::histories::git::{Commit, Version};

/// What the image under a mutable tag is.
#[derive(Clone, Copy, PartialEq)]
pub enum Holder {
    Release(Fit),
    /// A release that is no longer approved, at the newest position that a vote or dissent states.
    Former(Position),
    /// An image without a vote.
    Stranger,
}

impl Image {
    /// The image during the promotion of another index. The promoted versions belong to that index, even before their tags
    /// exist.
    pub fn beside_promoted(mut self, promoted: &Self) -> Self {
        for version in promoted.list_versions() {
            self.version_tags.entry(version).or_insert(self.digest == promoted.digest);
        }
        self
    }

    pub fn as_holder(&self, tag: &str) -> Holder {
        // Under the tag, an image with a later release no longer belongs to the commits below `min_sequence`.
        let mut image = self.clone();
        if self.tags.contains(tag) && self.find_last_commit_with_quorum(tag) >= Some(self.first_commit) {
            image.standing.retain(|vote| vote.commit >= self.first_commit);
            image.votes.retain(|vote| vote.commit >= self.first_commit);
        }
        image.select_holder(tag)
    }

    fn select_holder(&self, tag: &str) -> Holder {
        let stated = || self.standing.iter().map(|vote| vote.commit);
        let has_owner = stated().any(|commit| self.can_belong_to(commit, tag));
        let counts = |commit: Commit| !has_owner || self.can_belong_to(commit, tag);

        let approved = self.commits_for(tag).iter().filter(|approved| counts(approved.commit));
        let best = approved.map(|approved| self.fit_as_released(tag, approved)).max();
        let has_waiting_version = self.votes.iter().any(|vote| {
            let is_approved = self.commits_for(tag).iter().any(|approved| approved.commit == vote.commit);
            let has_version = self.list_stated_versions(vote.commit).next().is_some();
            counts(vote.commit)
                && !is_approved
                && has_version
                && self.tag_rules.accepts_ref(tag, vote.git_ref)
        });

        match best.filter(|fit| !self.is_withdrawal_disputed && !self.has_newer_dispute(tag, *fit)) {
            Some(fit) if matches!(fit, Fit::Accepted(_)) || !has_waiting_version => Holder::Release(fit),
            _ => self.find_former_position(tag).map_or(Holder::Stranger, Holder::Former),
        }
    }

    /// If some versions of the commit have their version tag on this index, only those rank it. The exception is a tag on
    /// this index that accepts none of them.
    fn fit_as_released(&self, tag: &str, approved: &ApprovedCommit) -> Fit {
        let has_tag = |version: Version| self.version_tags.get(&version) == Some(&true);
        let whole = self.without_other_indexes(approved, &[]);
        let mut released = whole.clone();
        if approved.list_versions().any(has_tag) {
            released.refs.retain(|git_ref| git_ref.version().is_none_or(has_tag));
        }

        match self.fit_existing_tag(tag, &released) {
            fit @ (Fit::Refused | Fit::Prerelease) if self.tags.contains(tag) => {
                fit.max(self.fit_existing_tag(tag, &whole))
            }
            fit => fit,
        }
    }

    /// Whether a statement has a further version of a commit that was released with this index. Fewer builders than the quorum
    /// must not lower the index, so they only replace their own statements.
    fn states_unreleased_version(&self, statement: &Vote, tag: &str) -> bool {
        let has_tag = |version: Version| self.version_tags.get(&version) == Some(&true);
        let of_commit = self.statements.iter().filter(|other| other.commit == statement.commit);
        let released = of_commit.filter(|other| other.git_ref.version().is_some_and(has_tag));
        let builders: BTreeSet<_> = released.map(|other| &other.builder).collect();

        statement.git_ref.version().is_some_and(|version| !has_tag(version))
            && (builders.len() >= self.quorum_of_tag(tag) || builders.contains(&statement.builder))
    }

    fn quorum_of_tag(&self, tag: &str) -> usize {
        if tag == "staging" { 1 } else { self.quorum }
    }

    /// How new the image is for a tag that names it, or that could move to it as a newer release.
    pub fn fit_as_holder(&self, tag: &str) -> Fit {
        match self.as_holder(tag) {
            Holder::Release(fit) if self.is_intact() => fit,
            _ => Fit::Refused,
        }
    }

    /// Whether a version tag shows that the index was released as a disputed commit, which is newer than `fit`.
    fn has_newer_dispute(&self, tag: &str, fit: Fit) -> bool {
        let mut disputed = self.commits_with_quorum.iter().filter(|commit| !self.commits.contains(commit));
        disputed.any(|commit| {
            let has_tag =
                commit.list_versions().any(|version| self.version_tags.get(&version) == Some(&true));
            has_tag && commit.commit >= self.first_commit && self.fit_as_released(tag, commit) > fit
        })
    }

    fn find_former_position(&self, tag: &str) -> Option<Position> {
        if self.statements.iter().all(|vote| vote.is_dissent) {
            return None;
        }

        let follows_versions = self.tag_rules.classify(tag) == TagKind::Newest;
        let find_newest = |statements: &[Vote]| {
            let ranked =
                statements.iter().filter(|vote| !self.states_unreleased_version(vote, tag)).map(|vote| {
                    let version = vote.git_ref.version().filter(|_| !self.tag_rules.follows_branch(tag));
                    let can_own = self.has_signs_of(vote.commit, version.as_slice(), statements);
                    let position = Position {
                        version: if follows_versions { version } else { None },
                        commit: vote.commit,
                    };
                    (can_own, (self.tag_rules.accepts_ref(tag, vote.git_ref), position))
                });
            ranked.max()
        };

        // Fewer builders than the quorum must not move the tag back, by claiming the index for an older commit.
        let by_quorum = find_newest(&self.list_votes_with_quorum(tag)).filter(|(can_own, _)| *can_own);
        let newest = find_newest(&self.statements).into_iter().chain(by_quorum).map(|(_, order)| order).max();
        newest.map(|(_, position)| position)
    }

    /// The votes whose commit and ref enough builders state for a tag, whether these votes still count or not.
    fn list_votes_with_quorum(&self, tag: &str) -> Vec<Vote> {
        let quorum = self.quorum_of_tag(tag);
        let votes = || self.statements.iter().filter(|vote| !vote.is_dissent);
        let has_quorum = |vote: &&Vote| {
            let same = votes().filter(|other| other.commit == vote.commit && other.git_ref == vote.git_ref);
            same.map(|other| &other.builder).collect::<BTreeSet<_>>().len() >= quorum
        };
        votes().filter(has_quorum).cloned().collect()
    }

    fn can_belong_to(&self, commit: Commit, tag: &str) -> bool {
        if self.tag_rules.follows_branch(tag) {
            return self.has_signs_of(commit, &[], &self.standing);
        }

        let approved = self.commits.iter().filter(|approved| approved.commit == commit);
        let mut versions: Vec<Version> = approved.flat_map(ApprovedCommit::list_versions).collect();
        if versions.is_empty() {
            versions.extend(self.list_stated_versions(commit));
        }
        self.has_signs_of(commit, &versions, &self.standing)
    }

    /// The tags of a commit's versions show its index. Without them, the time in the index does.
    fn has_signs_of(&self, commit: Commit, versions: &[Version], votes: &[Vote]) -> bool {
        if versions.iter().any(|version| self.version_tags.get(version) == Some(&true)) {
            return true;
        }
        let is_elsewhere =
            !versions.is_empty() && versions.iter().all(|version| self.version_tags.contains_key(version));
        let has_other_time = votes.iter().any(|vote| vote.commit != commit && Some(vote.commit) == self.time);
        !is_elsewhere && !has_other_time
    }
}
