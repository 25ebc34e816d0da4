//! The repository and source that a new vote must name to count together with the votes of its release.
//!
//! Votes only count together if they name the same repository and source. That cannot change, because clusters with
//! earlier versions must reach the same verdict. So after a move, a builder signs the names of the existing votes.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::Repository;

use super::vote::{ProvenanceVote, Vote, VoteGroup};
use crate::attestation::source::{is_same_source, normalize_source};
use crate::attestation::{Signer, Statement, StatementClaim};
use crate::policy::model::builder::{Builder, CommitClaimSource};
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::ImageEvidence;

/// Where a statement locates a release.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ReleaseAddress {
    pub repository: Repository,
    /// The git repository, in its normal form.
    pub source: Option<String>,
}

/// A statement that is yet to be signed. It names the repository that has the image.
#[derive(Clone, Copy)]
pub struct NewVote<'a> {
    pub policy: &'a Policy,
    pub statement: &'a Statement,
    pub signer: &'a Signer,
}

/// The operators that have voted under one address.
#[derive(Default)]
struct Support<'a> {
    /// The other operators with a vote for the git ref of the new vote, which is what `rebuild` waits for.
    for_same_ref: BTreeSet<&'a str>,
    others: BTreeSet<&'a str>,
    /// Whether the signer's operator has voted. Then a repeated command signs nothing new.
    has_own_vote: bool,
}

impl ReleaseAddress {
    pub fn of(statement: &Statement) -> Self {
        let VoteGroup { name, source, .. } = VoteGroup::from_statement(statement);
        Self { repository: name, source }
    }
}

impl ImageRule {
    /// Whether a builder that has built the source `own` may name `other` instead: both are one repository, or `sources`
    /// lists both. A rule without `sources` accepts any source, but does not state that two sources are one project.
    pub(crate) fn treats_sources_as_one(&self, own: Option<&str>, other: Option<&str>) -> bool {
        let Some((own, other)) = own.zip(other) else { return own == other };
        let is_listed = |source: &str| self.sources.iter().any(|listed| is_same_source(listed, source));
        is_same_source(own, other) || is_listed(own) && is_listed(other)
    }
}

impl<'a> NewVote<'a> {
    /// The address that the builder can sign, and that most other operators have voted under. Only the address comes from
    /// other votes: the commit, the ref and the result stay the builder's own.
    pub fn choose_address(&self, evidence: &'a ImageEvidence, now: Timestamp) -> ReleaseAddress {
        let Some(rule) = self.find_rule() else { return ReleaseAddress::of(self.statement) };
        let own = self.spell_own_address(rule);
        let own_operator = self.policy.find_builder(self.signer).map(|builder| builder.operator.as_str());

        let mut supports: BTreeMap<ReleaseAddress, Support<'_>> = BTreeMap::new();
        for (builder, git_ref, address) in self.list_votes_for_release(rule, &own, evidence, now) {
            if !self.can_name_source(rule, address.source.as_deref()) {
                continue;
            }

            let support = supports.entry(address).or_default();
            if own_operator == Some(&builder.operator) {
                support.has_own_vote = true;
                continue;
            }
            support.others.insert(&builder.operator);
            if git_ref == self.statement.build.git_ref.as_deref() {
                support.for_same_ref.insert(&builder.operator);
            }
        }

        let best = supports.into_iter().max_by_key(|(address, support)| {
            (support.for_same_ref.len(), support.others.len(), support.has_own_vote, *address == own)
        });
        best.map_or(own, |(address, _)| address)
    }

    /// Whether the policy would let the builder sign this address.
    pub fn can_name(&self, address: &ReleaseAddress) -> bool {
        self.find_rule().is_some_and(|rule| {
            rule.accepts_statement_name(&address.repository, &self.statement.name)
                && self.can_name_source(rule, address.source.as_deref())
        })
    }

    pub(super) fn find_rule(&self) -> Option<&'a ImageRule> {
        let mut rules = self.policy.rules_for_repository(&self.statement.name).into_iter();
        let target = self.statement.build.target.as_deref();
        rules.find(|rule| rule.allows_target(target) || self.statement.disputes_every_target())
    }

    /// The builder's own address, with the source in the letter case of the policy.
    fn spell_own_address(&self, rule: &ImageRule) -> ReleaseAddress {
        let mut own = ReleaseAddress::of(self.statement);
        // The rule of a mirror may only accept the name of the origin. A dissent counts under any accepted name.
        if self.statement.claim != StatementClaim::Build
            && !rule.accepts_statement_name(&own.repository, &own.repository)
            && let Some(name) = rule.accepted_names().first()
        {
            own.repository = name.clone();
        }

        if let Some(source) = &own.source
            && !rule.sources.contains(source)
            && let Some(listed) = rule.sources.iter().find(|listed| is_same_source(listed, source))
            && self.can_name_source(rule, Some(listed))
        {
            own.source = Some(listed.clone());
        }
        own
    }

    fn can_name_source(&self, rule: &ImageRule, source: Option<&str>) -> bool {
        let own = self.statement.build.source_uri.as_deref();
        if self.is_source_in_certificate() {
            return own.map(normalize_source).as_deref() == source;
        }
        rule.treats_sources_as_one(own, source)
    }

    /// Whether the vote only counts if it names the source that the signer's certificate has.
    pub fn is_source_in_certificate(&self) -> bool {
        let credential =
            self.policy.find_builder(self.signer).and_then(|builder| builder.find_credential(self.signer));
        matches!(self.signer, Signer::Certificate(_))
            && credential.is_none_or(|credential| credential.claims == CommitClaimSource::Source)
    }

    /// The builder, git ref and address of each vote for this commit that the rule accepts, whatever its age is.
    fn list_votes_for_release(
        &self,
        rule: &ImageRule,
        own: &ReleaseAddress,
        evidence: &'a ImageEvidence,
        now: Timestamp,
    ) -> Vec<(&'a Builder, Option<&'a str>, ReleaseAddress)> {
        let Self { policy, statement, .. } = *self;
        let group = VoteGroup::from_statement(statement);
        let mut found = Vec::new();

        for attestation in &evidence.attestations {
            if let Ok(vote) = Vote::judge_attestation(attestation, policy, rule, &statement.name, now, None)
                && vote.rejection.is_none()
                && vote.statement.claim == StatementClaim::Build
                && group.is_same_release(vote.statement)
            {
                found.push((
                    vote.builder,
                    vote.statement.build.git_ref.as_deref(),
                    ReleaseAddress::of(vote.statement),
                ));
            }
        }

        for attestation in &evidence.provenances {
            if let Ok(vote) =
                ProvenanceVote::judge_attestation(attestation, policy, rule, &statement.name, now, None)
                && vote.rejection.is_none()
                && vote.statement.commit == group.commit
            {
                // A provenance without a source supports the votes of any source.
                let source =
                    vote.statement.source_uri.as_deref().map(|source| normalize_source(source).into_owned());
                let address = ReleaseAddress {
                    repository: vote.statement.name.clone(),
                    source: source.or(own.source.clone()),
                };
                found.push((vote.builder, vote.statement.git_ref.as_deref(), address));
            }
        }
        found
    }
}
