//! The release logs and contracts that must contain a release before it runs.

use std::fmt;

use jiff::SignedDuration;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Reference, Repository};
use url::Url;

use super::image::ImageRule;
use crate::attestation::LogKey;
use crate::tlog::LogPolicy;

/// A release log. The releases of its images must be in it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseLogRule {
    /// The key of the log, and the witnesses that must have cosigned it.
    pub log: LogPolicy,
    /// The maximum age of the cosignatures when the newest release is determined.
    pub max_age: SignedDuration,
    /// Whether images may run if the log cannot be reached.
    pub may_be_missed: bool,
    /// The images whose releases must be in the log.
    pub images: RepositoryScope,
    pub(in crate::policy) key: LogKey,
    pub(in crate::policy) reference: Reference,
    pub(in crate::policy) pending_reference: Reference,
}

impl ReleaseLogRule {
    /// The name and key of the log.
    pub fn key(&self) -> &LogKey {
        &self.key
    }

    /// The tag that stores the log.
    pub fn reference(&self) -> &Reference {
        &self.reference
    }

    /// The tag that stores the next version of the log until witnesses have cosigned it.
    pub fn pending_reference(&self) -> &Reference {
        &self.pending_reference
    }
}

/// A contract that must have counted the votes of a release. The contract itself defines the accepted keys.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContractRule {
    /// The address of the contract.
    pub address: [u8; 20],
    /// The id of the chain.
    pub chain: u64,
    /// How many operators the contract requires.
    pub quorum: usize,
    /// The RPC endpoints of the chain.
    pub rpc: Vec<Url>,
    /// How many RPC endpoints must return the same state.
    pub agree: usize,
    /// The maximum age of the block that contains the state.
    pub max_age: SignedDuration,
    /// Whether images may run if the endpoints cannot be reached.
    pub may_be_missed: bool,
    /// The images whose releases the contract must have counted.
    pub images: RepositoryScope,
}

/// Shows only the hosts of the endpoints, because their addresses may contain API keys.
impl fmt::Debug for ContractRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { address, chain, quorum, rpc, agree, max_age, may_be_missed, images } = self;
        f.debug_struct("ContractRule")
            .field("address", address)
            .field("chain", chain)
            .field("quorum", quorum)
            .field("rpc", &rpc.iter().filter_map(Url::host_str).collect::<Vec<_>>())
            .field("agree", agree)
            .field("max_age", max_age)
            .field("may_be_missed", may_be_missed)
            .field("images", images)
            .finish()
    }
}

/// The repositories that an `[[anchor]]` applies to. Empty: all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RepositoryScope(pub(in crate::policy) Vec<RepositoryPattern>);

impl RepositoryScope {
    /// Whether the `[[anchor]]` applies to `repository`.
    pub fn covers(&self, repository: &Repository) -> bool {
        self.0.is_empty() || self.0.iter().any(|images| images.covers(repository))
    }

    /// Whether the `[[anchor]]` applies to some repositories of a rule.
    pub(in crate::policy) fn overlaps(&self, rule: &RepositoryPattern) -> bool {
        self.0.is_empty() || self.0.iter().any(|images| patterns_overlap(images, rule))
    }

    /// An entry that matches none of the image rules.
    pub(in crate::policy) fn find_unused_pattern(&self, rules: &[ImageRule]) -> Option<&RepositoryPattern> {
        self.0.iter().find(|images| !rules.iter().any(|rule| patterns_overlap(images, rule.pattern())))
    }

    /// The entries, as the policy writes them.
    pub fn to_pattern_strings(&self) -> Vec<String> {
        self.0.iter().map(ToString::to_string).collect()
    }
}

fn patterns_overlap(images: &RepositoryPattern, rule: &RepositoryPattern) -> bool {
    images == rule || images.is_broader_than(rule) || rule.is_broader_than(images)
}
