//! The released names of methods in `policy`.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Descriptor, Digest, Manifest, NixSystem, Reference, Repository, Tag};

use crate::attestation::{
    AcceptedSigner, BuildContent, NamedTrusts, PublicKey, Signer, SigstoreTrust, Statement,
    VerificationSummary, VerifierId,
};
use crate::policy::decision::candidate::Candidate;
use crate::policy::decision::refusal::Refusal;
use crate::policy::decision::verdict::{BuilderCell, Verdict};
use crate::policy::decision::vote::VoteGroup;
use crate::policy::model::builder::{
    Builder, BuilderCredential, IndependenceDomain, IndependenceDomains, Revocation, ValidityPeriod,
};
use crate::policy::model::tag::{BuildFilter, ReleaseOrder, RequiredQuorum, TagKind, TagMismatch};
use crate::policy::model::version::{GitTagTemplate, ReleaseVersion};
use crate::policy::model::{AgreementLevel, ContractRule, ImageRule, Policy, ReleaseLogRule, Waiver};
use crate::policy::plan::moves::{CurrentTagTarget, TagMove};
use crate::policy::question::VerdictPurpose;
use crate::policy::{Approval, TagSearchScope};

#[doc(hidden)]
impl Approval {
    /// The released name of [`Self::policy_digest`].
    pub fn policy(&self) -> Digest {
        self.policy_digest()
    }

    /// The released name of [`Self::is_sequence_confirmed`].
    pub fn is_ordered(&self) -> bool {
        self.is_sequence_confirmed()
    }

    /// The released name of [`Self::tag_quorums`].
    pub fn bars(&self) -> BTreeSet<&RequiredQuorum> {
        self.tag_quorums()
    }

    /// The released name of [`Self::to_verification_summary`].
    pub fn summary(&self, verifier: &VerifierId, time: Timestamp) -> VerificationSummary {
        self.to_verification_summary(verifier, time)
    }

    /// The released name of [`Self::release_order_for`].
    pub fn newness(&self, tag: &Tag) -> Option<ReleaseOrder> {
        self.release_order_for(tag)
    }

    /// The released name of [`Self::permitted_tag_kind`].
    pub fn permits(&self, tag: &Tag) -> Option<TagKind> {
        self.permitted_tag_kind(tag)
    }

    /// The builds that `tag` takes, if this release is none of them.
    pub fn find_excluding_filter(&self, tag: &Tag) -> Option<&BuildFilter> {
        let rule = self.rule_for_tag(tag)?;
        matches!(self.position_for_tag(tag), Err(TagMismatch::BuildFilter)).then_some(&rule.feed)
    }

    /// The released name of [`Self::find_excluding_filter`].
    pub fn is_not_fed(&self, tag: &Tag) -> Option<&BuildFilter> {
        self.find_excluding_filter(tag)
    }

    /// The released name of [`Self::release_tags`].
    pub fn tags(&self) -> Vec<Tag> {
        self.release_tags()
    }

    /// The `listed` tags whose names contain a higher version than this release, and that may name a release
    /// that `tag` takes. The highest version comes first.
    pub fn tags_with_higher_version(&self, tag: &Tag, listed: &BTreeSet<Tag>) -> Vec<Tag> {
        self.possibly_newer_tags(tag, listed, TagSearchScope::HigherVersions)
    }

    /// The released name of [`Self::tags_with_higher_version`].
    pub fn newer(&self, tag: &Tag, listed: &BTreeSet<Tag>) -> Vec<Tag> {
        self.tags_with_higher_version(tag, listed)
    }

    /// The released name of [`Self::is_frozen_line_tag`].
    pub fn is_line(&self, tag: &Tag) -> bool {
        self.is_frozen_line_tag(tag)
    }

    /// The released name of [`Self::suggest_git_tags_setting`].
    pub fn missing_line(&self) -> Option<String> {
        self.suggest_git_tags_setting()
    }
}

#[doc(hidden)]
impl Builder {
    /// The released name of [`Self::has_name_or_id`].
    pub fn goes_by(&self, id: &str) -> bool {
        self.has_name_or_id(id)
    }

    /// The released name of [`Self::find_credential`].
    pub fn credential(&self, signer: &Signer) -> Option<&BuilderCredential> {
        self.find_credential(signer)
    }

    /// The released name of [`Self::unrevoked_keys`].
    pub fn keys(&self) -> impl Iterator<Item = &PublicKey> {
        self.unrevoked_keys()
    }

    /// The released name of [`Self::can_vote_for`].
    pub fn builds(&self, system: NixSystem) -> bool {
        self.can_vote_for(system)
    }

    /// The released name of [`Self::domain_value`].
    pub fn domain(&self, domain: IndependenceDomain) -> Option<&str> {
        self.domain_value(domain)
    }

    /// The released name of [`Self::has_uncompromised_credential`].
    pub fn has_voice(&self) -> bool {
        self.has_uncompromised_credential()
    }
}

#[doc(hidden)]
impl BuilderCredential {
    /// The released name of [`Self::needs_verified_time`].
    pub fn is_timed(&self) -> bool {
        self.needs_verified_time()
    }
}

#[doc(hidden)]
impl IndependenceDomains {
    /// The released name of [`Self::describe_extra_domains`].
    pub fn besides(&self) -> Option<String> {
        self.describe_extra_domains()
    }
}

#[doc(hidden)]
impl ValidityPeriod {
    /// The released name of [`Self::contains_range`].
    pub fn holds(&self, earliest: Timestamp, latest: Timestamp) -> bool {
        self.contains_range(earliest, latest)
    }
}

#[doc(hidden)]
impl Revocation {
    /// The released name of [`Self::is_revoked_at`].
    pub fn covers(self, time: Timestamp) -> bool {
        self.is_revoked_at(time)
    }
}

#[doc(hidden)]
impl Candidate {
    /// The released name of [`Self::from_manifest_bytes`].
    pub fn read(repository: Repository, stated_type: &str, bytes: Vec<u8>) -> Self {
        Self::from_manifest_bytes(repository, stated_type, bytes)
    }

    /// The released name of [`Self::manifest_descriptors`].
    pub fn manifests(&self) -> &[Descriptor] {
        self.manifest_descriptors()
    }

    /// The released name of [`Self::parsed_manifests`].
    pub fn children(&self) -> impl Iterator<Item = &Manifest> {
        self.parsed_manifests()
    }

    /// The released name of [`Self::config_digests`].
    pub fn configs(&self) -> BTreeMap<Digest, Digest> {
        self.config_digests()
    }
}

#[doc(hidden)]
impl ReleaseLogRule {
    /// The released name of [`Self::reference`].
    pub fn place(&self) -> &Reference {
        self.reference()
    }

    /// The released name of [`Self::pending_reference`].
    pub fn next(&self) -> &Reference {
        self.pending_reference()
    }
}

#[doc(hidden)]
impl AgreementLevel {
    /// The released name of [`Self::compared_part`].
    pub fn part(self, content: BuildContent) -> (Digest, Option<NarHash>) {
        self.compared_part(content)
    }
}

#[doc(hidden)]
impl ImageRule {
    /// The released name of [`Self::accepted_names`].
    pub fn names(&self) -> &BTreeSet<Repository> {
        self.accepted_names()
    }

    /// The released name of [`Self::accepts_statement_name`].
    pub fn speaks_of(&self, name: &Repository, repository: &Repository) -> bool {
        self.accepts_statement_name(name, repository)
    }

    /// The released name of [`Self::find_tag_kind`].
    pub fn tag(&self, tag: &Tag) -> Option<TagKind> {
        self.find_tag_kind(tag)
    }

    /// The released name of [`Self::release_order_for`].
    pub fn newness(
        &self,
        tag: &Tag,
        (target, git_ref): (Option<&str>, Option<&str>),
        sequence: u64,
        quorum: u32,
    ) -> Option<ReleaseOrder> {
        self.release_order_for(tag, (target, git_ref), sequence, quorum)
    }

    /// The released name of [`Self::tag_and_ref_versions`].
    pub fn versions_of(
        &self,
        tag: &Tag,
        git_ref: Option<&str>,
    ) -> Option<(ReleaseVersion, Option<ReleaseVersion>)> {
        self.tag_and_ref_versions(tag, git_ref)
    }

    /// The released name of [`Self::required_quorum`].
    pub fn bar(&self, purpose: &VerdictPurpose) -> &RequiredQuorum {
        self.required_quorum(purpose)
    }
}

#[doc(hidden)]
impl Policy {
    /// The released name of [`Self::image_rules`].
    pub fn images(&self) -> &[ImageRule] {
        self.image_rules()
    }

    /// The released name of [`Self::find_image_rule`].
    pub fn image(&self, repository: &Repository) -> Option<&ImageRule> {
        self.find_image_rule(repository)
    }

    /// The released name of [`Self::rules_for_repository`].
    pub fn rules(&self, repository: &Repository) -> Vec<&ImageRule> {
        self.rules_for_repository(repository)
    }

    /// The released name of [`Self::rules_for_tags`].
    pub fn rules_for(&self, repository: &Repository, tags: &[Tag]) -> Vec<&ImageRule> {
        self.rules_for_tags(repository, tags)
    }

    /// The released name of [`Self::find_builder`].
    pub fn builder(&self, signer: &Signer) -> Option<&Builder> {
        self.find_builder(signer)
    }

    /// The released name of [`Self::accepted_signers`].
    pub fn may_sign<'a>(
        &'a self,
        trusts: &'a NamedTrusts,
    ) -> impl Iterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)> {
        self.accepted_signers(trusts)
    }

    /// The released name of [`Self::find_waiver`].
    pub fn waiver(&self, statement: Digest, now: Timestamp) -> Option<&Waiver> {
        self.find_waiver(statement, now)
    }

    /// The released name of [`Self::release_logs_for`].
    pub fn anchors_of(&self, repository: &Repository) -> Vec<&ReleaseLogRule> {
        self.release_logs_for(repository)
    }

    /// The released name of [`Self::contracts_for`].
    pub fn contracts_of(&self, repository: &Repository) -> Vec<&ContractRule> {
        self.contracts_for(repository)
    }

    /// The released name of [`Self::requires_log_or_contract`].
    pub fn is_anchored(&self, repository: &Repository) -> bool {
        self.requires_log_or_contract(repository)
    }

    /// The released name of [`Self::release_logs`].
    pub fn anchors(&self) -> &[ReleaseLogRule] {
        self.release_logs()
    }
}

#[doc(hidden)]
impl TagMove {
    /// The released name of [`Self::required_allowance`].
    pub fn allowed(self) -> Option<&'static str> {
        self.required_allowance()
    }
}

#[doc(hidden)]
impl CurrentTagTarget {
    /// The released name of [`Self::from_verdict`].
    pub fn of(verdict: &Verdict, tag: &Tag) -> Self {
        Self::from_verdict(verdict, tag)
    }
}

#[doc(hidden)]
impl BuildFilter {
    /// The released name of [`Self::accepts_any_ref`].
    pub fn is_open(&self) -> bool {
        self.accepts_any_ref()
    }

    /// The released name of [`Self::accepts_ref`].
    pub fn takes(&self, git_ref: Option<&str>) -> bool {
        self.accepts_ref(git_ref)
    }
}

#[doc(hidden)]
impl BuilderCell {
    /// The released name of [`Self::can_still_count`].
    pub fn may_yet_count(&self) -> bool {
        self.can_still_count()
    }
}

#[doc(hidden)]
impl Verdict {
    /// The released name of [`Self::with_refusal`].
    #[must_use]
    pub fn refused(self, refusal: Refusal) -> Self {
        self.with_refusal(refusal)
    }

    /// The released name of [`Self::can_still_reach_quorum`].
    pub fn is_within_reach(&self) -> bool {
        self.can_still_reach_quorum()
    }
}

#[doc(hidden)]
impl ReleaseVersion {
    /// The released name of [`Self::equals_or_is_line_of`].
    pub fn covers(&self, other: &Self) -> bool {
        self.equals_or_is_line_of(other)
    }
}

#[doc(hidden)]
impl GitTagTemplate {
    /// The released name of [`Self::parse_version`].
    pub fn version(&self, git_ref: &str) -> Option<ReleaseVersion> {
        self.parse_version(git_ref)
    }
}

#[doc(hidden)]
impl VoteGroup {
    /// Whether a statement is about this build.
    pub fn contains_statement(&self, statement: &Statement) -> bool {
        *self == Self::from_statement(statement)
    }

    /// The released name of [`Self::contains_statement`].
    pub fn is_of(&self, statement: &Statement) -> bool {
        self.contains_statement(statement)
    }
}
