//! The model: which images are approved, and which tags accept them. It shares no code with `quorate`.
//!
//! The model reads its facts from the store of the registry. So it needs no guess about a command that was killed.

mod holder;
mod image;
mod marks;
mod stored;
mod tags;

use std::collections::BTreeSet;

pub use holder::Holder;
pub use image::{ApprovedCommit, Completeness, Image};
pub use marks::is_mark_tag;
use quorate_bed::{Store, StoredRepository};
pub use stored::{BUNDLE, LogEntry, StoreReader, StoredVote, VOTE_PREDICATE, Vote, VoteNames};
pub use tags::{Fit, PATTERN_TAGS, Position, TagKind, TagRules};

use super::addresses::Addresses;
use super::git::{Commit, GitRef, Version};
use super::steps::{RepositoryRole, SOURCE, Setup};

#[derive(Clone, PartialEq)]
pub struct Policy {
    pub setup: Setup,
    /// The source of today's jobs.
    pub source: &'static str,
    /// The builders whose statements do not count.
    pub revoked: BTreeSet<&'static str>,
    /// The one of these builders that the file does not list at all.
    pub unlisted: Option<&'static str>,
    /// The digests of the waived statements.
    pub waived: BTreeSet<String>,
    pub withdrawals: Vec<Withdrawal>,
    /// The oldest commit that `min_sequence` allows.
    pub first_commit: Commit,
}

#[derive(Clone, PartialEq)]
pub struct Withdrawal {
    pub configs: Vec<String>,
    pub commit: Option<Commit>,
}

impl Policy {
    pub fn new(setup: Setup) -> Self {
        Self {
            setup,
            source: SOURCE,
            revoked: BTreeSet::new(),
            unlisted: None,
            waived: BTreeSet::new(),
            withdrawals: Vec::new(),
            first_commit: Commit(0),
        }
    }

    /// Whether a statement is waived, or its builder revoked. Nothing else ends a dissent.
    pub fn has_ended(&self, vote: &Vote) -> bool {
        self.revoked.contains(vote.builder.as_str()) || self.waived.contains(&vote.statement)
    }

    /// Whether a vote or dissent counts. Only a vote can need a log.
    pub fn counts(&self, vote: &Vote) -> bool {
        !self.has_ended(vote) && (vote.is_dissent || !self.lacks_log(vote))
    }

    pub fn lacks_log(&self, vote: &Vote) -> bool {
        self.setup.needs_transparency && !vote.is_logged
    }

    /// Adds a withdrawal, unless its image is withdrawn already.
    pub fn withdraw(&mut self, withdrawal: Withdrawal) {
        if self.withdrawals.iter().all(|earlier| earlier.configs != withdrawal.configs) {
            self.withdrawals.push(withdrawal);
        }
    }
}

/// The registry and the policy at one moment.
pub struct Model {
    pub store: Store,
    pub policy: Policy,
    pub addresses: Addresses,
    pub votes: Vec<StoredVote>,
    pub release_log: Vec<LogEntry>,
}

impl Model {
    pub fn repository(&self, place: RepositoryRole) -> &StoredRepository {
        self.store.repository(place.path())
    }

    /// The stored votes that count for images in a place. A mirror also has the votes of its origin, and with a
    /// second name, the origin has those of the mirror.
    pub fn list_votes(&self, place: RepositoryRole) -> impl Iterator<Item = &StoredVote> {
        self.votes.iter().filter(move |stored| {
            stored.place == place
                || stored.place == RepositoryRole::Origin
                || self.policy.setup.has_second_name
        })
    }

    /// Whether a vote names the repository of a place.
    pub fn is_named_by(&self, place: RepositoryRole, vote: &Vote) -> bool {
        vote.names.repository.ends_with(self.addresses.path(place))
    }

    /// The image with this tag or digest, judged by all its votes.
    pub fn find_image(&self, place: RepositoryRole, reference: &str) -> Option<Image> {
        self.judge_image(place, reference, self.list_votes(place).map(|stored| &stored.vote))
    }

    /// The tags of a place that have a rule, and their digests.
    pub fn list_release_tags(&self, place: RepositoryRole) -> impl Iterator<Item = (&String, &String)> {
        self.repository(place).tags.iter().filter(|(tag, _)| self.classify(tag) != TagKind::Unruled)
    }

    pub fn classify(&self, tag: &str) -> TagKind {
        self.policy.setup.tag_rules.classify(tag)
    }

    /// The highest version tag that names a valid release of its version, of the versions that `tag` accepts.
    pub fn find_highest_version_tag(&self, place: RepositoryRole, tag: &str) -> Option<Version> {
        let versions = self.repository(place).tags.keys().filter_map(|other| Version::parse(other));
        let is_released = |version: &Version| {
            let image = self.find_image(place, &version.to_string());
            image.is_some_and(|image| {
                image.is_valid_release()
                    && image.list_versions().any(|own| own == *version)
                    && !self.is_marked(place, &image.digest, tag)
            })
        };
        versions
            .filter(|version| self.policy.setup.tag_rules.accepts_ref(tag, GitRef::Tag(*version)))
            .filter(is_released)
            .max()
    }
}
