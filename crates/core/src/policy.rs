//! The policy, and the decision under it.

pub use quorate_verify::policy::{
    AgreementLevel, Approval, BuildFilter, Builder, BuilderCell, Candidate, ContractRule, Glob,
    ImageEvidence, ImageRule, IndependenceDomain, IndependenceDomains, PlatformRow, Policy, PolicyError,
    Refusal, ReleaseExpectations, ReleaseLogRule, RequiredQuorum, TagKind, TagRule, TrustRule,
    TrustedRootSource, Verdict, VerdictOutcome, VerdictPurpose, VoteStatus, Waiver, WeakSpot, decide,
    find_weak_spots,
};
#[doc(hidden)]
pub use quorate_verify::policy::{
    AgreementLevel as Agreement, BuildFilter as Feed, BuilderCell as Cell, ContractRule as Contract,
    ImageEvidence as Evidence, IndependenceDomain as Domain, IndependenceDomains as Domains,
    ReleaseExpectations as Expected, ReleaseLogRule as Anchor, RequiredQuorum as Bar,
    TrustedRootSource as TrustSource, VerdictOutcome as Outcome, VerdictPurpose as Purpose,
    VoteStatus as Status, find_weak_spots as weak_spots,
};

/// Builders, their credentials, and how votes must differ to count separately.
pub mod builder {
    pub use quorate_verify::policy::model::builder::{
        Builder, BuilderCredential, CommitClaimSource, IndependenceDomain, IndependenceDomains, Revocation,
        ValidityPeriod,
    };
    #[doc(hidden)]
    pub use quorate_verify::policy::model::builder::{
        BuilderCredential as Credential, CommitClaimSource as Claims, IndependenceDomain as Domain,
        IndependenceDomains as Domains, ValidityPeriod as Window,
    };
}

/// The image that is judged: an index with the manifests and configurations of its children. If the rule has
/// `single = true`, it can also be one manifest.
pub mod candidate {
    pub use quorate_verify::policy::{Candidate, Refusal};
}

/// Whether a statement would count together with a vote of another operator.
pub mod consent {
    pub use quorate_verify::policy::consent::{AnyStatement, is_confirmed_by_other_operator};
    #[doc(hidden)]
    pub use quorate_verify::policy::consent::{
        AnyStatement as Said, is_confirmed_by_other_operator as is_shared,
    };
}

/// Decides whether and how a tag may move, given what it names now.
pub mod moves {
    pub use quorate_verify::policy::plan::moves::{
        CurrentTagTarget, ExpectedTagTarget, MoveAllowances, TagMove, plan_tag_move,
    };
    #[doc(hidden)]
    pub use quorate_verify::policy::plan::moves::{
        CurrentTagTarget as Before, ExpectedTagTarget as Old, MoveAllowances as Allowances, TagMove as Move,
        plan_tag_move as plan,
    };
}

/// The input of a decision: the votes and attestations of an image, and what the caller expects of the release.
pub mod question {
    pub use quorate_verify::policy::question::{ImageEvidence, ReleaseExpectations, VerdictPurpose};
    #[doc(hidden)]
    pub use quorate_verify::policy::question::{
        ImageEvidence as Evidence, ReleaseExpectations as Expected, VerdictPurpose as Purpose,
    };
}

/// The tags that a policy governs, and how they may move.
pub mod tag {
    pub use quorate_verify::policy::model::tag::{
        BuildFilter, Glob, ReleaseOrder, RequiredQuorum, TagKind, TagPattern, TagRule,
    };
    #[doc(hidden)]
    pub use quorate_verify::policy::model::tag::{
        BuildFilter as Feed, RequiredQuorum as Bar, TagPattern as Pattern,
    };
}

/// The verdict, which text, JSON, Markdown and exit codes present in different ways.
pub mod verdict {
    pub use quorate_verify::policy::decision::verdict::{
        Approval, BuilderCell, IgnoredStatement, PlatformRow, Verdict, VerdictOutcome, VoteStatus,
        WaivedStatement,
    };
    #[doc(hidden)]
    pub use quorate_verify::policy::decision::verdict::{
        BuilderCell as Cell, IgnoredStatement as Ignored, VerdictOutcome as Outcome, VoteStatus as Status,
        WaivedStatement as Waived,
    };
    #[doc(hidden)]
    pub use quorate_verify::policy::model::tag::ReleaseOrder as Newness;
}

/// Versions in git tags, and tags that are named by versions.
pub mod version {
    pub use quorate_verify::policy::model::version::{GitTagTemplate, ReleaseVersion, TagTemplate};
    #[doc(hidden)]
    pub use quorate_verify::policy::model::version::{
        GitTagTemplate as GitTags, ReleaseVersion as Version, TagTemplate as Template,
    };
}

/// From a verified attestation to a vote: finds the builder that signed it, and applies the rule.
pub mod vote {
    pub use quorate_verify::policy::decision::vote::{VoteGroup, predict_vote_rejection};
    #[doc(hidden)]
    pub use quorate_verify::policy::decision::vote::{
        VoteGroup as Group, predict_vote_rejection as foreseen,
    };
}

/// Warnings about weak spots of a policy.
pub mod weak {
    #[doc(hidden)]
    pub use quorate_verify::policy::weak::find_weak_spots as weak_spots;
    pub use quorate_verify::policy::weak::{WeakSpot, find_weak_spots};
}

#[doc(hidden)]
pub mod decide {
    pub use quorate_verify::policy::decision::decide;
    pub use quorate_verify::policy::question::{
        ImageEvidence as Evidence, ReleaseExpectations as Expected, VerdictPurpose as Purpose,
    };
}

#[doc(hidden)]
pub mod file {
    pub use quorate_verify::policy::model::{
        AgreementLevel as Agreement, ContractRule as Contract, ImageRule, OptionalVoteField as Field, Policy,
        ReleaseLogRule as Anchor, TrustRule, TrustedRootSource as TrustSource, Waiver,
        Withdrawal as Withdrawn,
    };
    pub use quorate_verify::policy::parser::error::PolicyError;
}
