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
//!    │                 `short` contains the votes that would help             (outlook, outlook_finder)
//!    │
//! TagPlan              what a promotion does with each tag                    (plan)
//! ```
//!
//! The files from `collected_votes` to `approval` are in the folder `decision`.

pub mod advice;
pub mod alarms;
pub mod consent;
pub mod decision;
pub mod forge_patterns;
pub mod model;
pub mod moved_git_tag;
pub mod own_vote;
pub mod parser;
pub mod plan;
pub mod question;
pub mod rebuild;
pub mod rejected_votes;
pub mod requested_quorum;
#[cfg(test)]
pub(crate) mod tests;
mod vote_renewal;
pub mod weak;

pub use decision::approval::{OtherVersion, TagSearchScope};
pub use decision::image_under_check::ImageUnderCheck;
pub use decision::refusal::Refusal;
pub use decision::verdict::{Approval, BuilderCell, PlatformRow, Verdict, VerdictOutcome, VoteStatus};
pub use decision::{DecisionInput, decide};
pub use model::builder::{Builder, IndependenceDomain, IndependenceDomains};
pub use model::tag::{BuildFilter, Glob, RequiredQuorum, TagKind, TagRule};
pub use model::{
    AgreementLevel, ContractRule, ImageRule, Policy, ReleaseLogRule, TransparencyLevel, TrustRule,
    TrustedRootSource, Waiver,
};
pub use parser::PolicyDocument;
pub use parser::error::PolicyError;
pub use question::{ImageEvidence, ReleaseExpectations, VerdictPurpose};
pub use weak::{WeakSpot, find_weak_spots};
