//! The policy, and the decision under it.
//!
//! [`decide()`] is a pure function: no I/O, no clock of its own, and no dependence on the order of the votes.
//! It returns a [`Verdict`]. Only a verdict of `met` contains an [`Approval`], and only an approval moves a
//! tag.
//!
//! ```text
//! Policy               the rules and the builders, parsed from TOML           (model, parser)
//! ImageEvidence        the statements about an image                          (question)
//! ReleaseExpectations  the requirements of the caller                         (question)
//!    │
//! CollectedVotes       each statement is a vote, or is rejected               (collected_votes, vote)
//!    │
//!    │                 votes are grouped by build: commit, sequence, source, target
//! PlatformTally        how many operators agree, for each platform            (tally, distinct_builders)
//!    │
//! Release              one commit, with the versions that its votes state     (stated_facts, release)
//!    │
//! Selection            the release that the request means                     (selection, release_names, ownership)
//!    │
//! Verdict              `met` contains an Approval, which permits tags to move (verdict, approval)
//!    │
//! TagPlan              what a promotion does with each tag                    (promotion, moves, plan)
//! ```

mod approval;
pub mod builder;
pub mod candidate;
#[doc(hidden)]
pub mod collected_votes;
pub mod consent;
pub(crate) mod decision;
mod distinct_builders;
#[doc(hidden)]
pub mod former_release;
#[doc(hidden)]
pub mod git_refs;
pub(crate) mod model;
pub mod moves;
#[doc(hidden)]
pub mod ownership;
pub(crate) mod parser;
#[doc(hidden)]
pub mod plan;
mod platforms;
#[doc(hidden)]
pub mod promotion;
pub mod question;
#[doc(hidden)]
pub mod rebuild;
#[doc(hidden)]
pub mod rejected_votes;
mod release;
mod release_names;
#[doc(hidden)]
pub mod requested_quorum;
mod selection;
mod stated_facts;
pub mod tag;
mod tally;
pub(crate) mod time_values;
pub mod verdict;
pub mod version;
pub mod vote;
pub mod weak;

#[cfg(test)]
mod props;
#[cfg(test)]
pub(crate) mod samples;
#[cfg(test)]
mod second_model;
#[cfg(test)]
mod small_world;
#[cfg(test)]
mod vectors;

pub use builder::{Builder, IndependenceDomain, IndependenceDomains};
pub use candidate::{Candidate, Refusal};
pub use decision::decide;
pub use model::{
    AgreementLevel, ContractRule, ImageRule, Policy, ReleaseLogRule, TrustRule, TrustedRootSource, Waiver,
};
pub use parser::error::PolicyError;
pub use question::{ImageEvidence, ReleaseExpectations, VerdictPurpose};
pub use tag::{BuildFilter, Glob, RequiredQuorum, TagKind, TagRule};
pub use verdict::{Approval, BuilderCell, PlatformRow, Verdict, VerdictOutcome, VoteStatus};
pub use weak::{WeakSpot, find_weak_spots};
#[doc(hidden)]
pub use {approval::OtherVersion, approval::TagSearchScope, decision::DecisionInput};

pub use crate::compat::policy::*;
pub use crate::compat::renamed::policy::root::*;
