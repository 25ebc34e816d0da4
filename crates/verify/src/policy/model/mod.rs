//! The policy as the decision uses it. Its types cannot contain an invalid policy.

pub mod builder;
pub mod git_refs;
mod image;
pub mod names;
mod release_log;
pub mod tag;
pub mod tag_role;
pub mod time_values;
mod trust;
pub mod version;
mod withdrawal;

use std::collections::BTreeMap;

pub use image::{AgreementLevel, ImageRule, OptionalVoteField, Withdrawal};
use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository, Slot, Tag};
pub(crate) use release_log::RepositoryScope;
pub use release_log::{ContractRule, ReleaseLogRule};
pub use trust::{TransparencyLevel, TrustRule, TrustedRootSource};
pub(crate) use withdrawal::{ImageDigests, ReleaseIdentity};

use self::builder::Builder;
use self::version::GitTagTemplate;
use crate::attestation::{AcceptedSigner, NamedTrusts, Signer, SigstoreTrust};

/// A policy: rules for images, and the builders that may vote.
#[derive(Debug, Clone)]
pub struct Policy {
    pub(super) digest: Digest,
    pub(super) image_rules: Vec<ImageRule>,
    pub(super) builders: Vec<Builder>,
    pub(super) trusts: BTreeMap<String, TrustRule>,
    /// The names of the tables `[trust.NAME]` that no builder uses.
    pub(super) unused_trusts: Vec<String>,
    pub(super) waivers: Vec<Waiver>,
    pub(super) release_logs: Vec<ReleaseLogRule>,
    pub(super) contracts: Vec<ContractRule>,
}

/// Excludes one signed statement from the decision. It counts neither as a vote nor as a dissent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Waiver {
    /// The SHA-256 of the signed statement.
    pub statement: Digest,
    /// The reason, which the verdict shows.
    pub reason: String,
    /// The end of the waiver. From then on the statement counts again.
    pub until: Timestamp,
}

fn find_strictest_agreement(rules: &[&ImageRule]) -> AgreementLevel {
    let is_image = !rules.is_empty() && rules.iter().all(|rule| rule.agree == AgreementLevel::Image);
    if is_image { AgreementLevel::Image } else { AgreementLevel::Build }
}

impl Policy {
    /// The SHA-256 of the policy, which every verdict contains.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The builders that may vote, in the order of the file.
    pub fn builders(&self) -> &[Builder] {
        &self.builders
    }

    /// The image rules, in the order of the file.
    pub fn image_rules(&self) -> &[ImageRule] {
        &self.image_rules
    }

    /// Whether both policies have the same rules and builders, apart from their withdrawals and revocations.
    pub fn is_same_except_for_withdrawals(&self, other: &Self) -> bool {
        let reduce = |policy: &Self| {
            let Self {
                mut image_rules,
                mut builders,
                trusts,
                waivers,
                release_logs,
                contracts,
                digest: _,
                unused_trusts: _,
            } = policy.clone();
            for rule in &mut image_rules {
                rule.withdrawn.clear();
                // It follows from the revocations.
                rule.active_operators = 0;
            }
            for credential in builders.iter_mut().flat_map(|builder| &mut builder.credentials) {
                credential.revoked = builder::Revocation::Never;
            }
            (image_rules, builders, trusts, waivers, release_logs, contracts)
        };
        reduce(self) == reduce(other)
    }

    /// This policy without `names`, so that each rule only leads to its own repository. The digest stays.
    #[must_use]
    pub fn without_other_names(mut self) -> Self {
        for rule in &mut self.image_rules {
            rule.accepted_names.clear();
        }
        self
    }

    /// The first rule for `repository`.
    pub fn find_image_rule(&self, repository: &Repository) -> Option<&ImageRule> {
        self.rules_for_repository(repository).into_iter().next()
    }

    /// What the votes for `repository` must have in common, by the strictest of its rules.
    pub fn agreement(&self, repository: &Repository) -> AgreementLevel {
        find_strictest_agreement(&self.rules_for_repository(repository))
    }

    /// The rule under which a builder signs. Any other signer, such as the signer of a record, has the default rule. If no
    /// builder has that rule, the least public one applies.
    pub fn find_signing_rule(&self, builder: Option<&Builder>) -> Option<&TrustRule> {
        let name = builder.map_or(NamedTrusts::DEFAULT, |builder| &builder.trust);
        let publicity = |rule: &&TrustRule| (TransparencyLevel::required_by(rule), !rule.has_private_root());
        self.trusts().get(name).or_else(|| self.trusts().values().min_by_key(publicity))
    }

    /// What the votes for one target must have in common. Each variant of a repository has its own rule.
    pub fn agreement_for_target(&self, repository: &Repository, target: Option<&str>) -> AgreementLevel {
        let mut rules = self.rules_for_repository(repository);
        rules.retain(|rule| rule.allows_target(target));
        if rules.is_empty() { self.agreement(repository) } else { find_strictest_agreement(&rules) }
    }

    /// The rules for `repository`, or else those for the longest path above it. Several rules for one
    /// repository have different targets.
    pub fn rules_for_repository(&self, repository: &Repository) -> Vec<&ImageRule> {
        let is_matching = |rule: &&ImageRule| rule.pattern.covers(repository);
        let longest =
            self.image_rules.iter().filter(is_matching).map(|rule| rule.pattern.specificity()).max();
        self.image_rules
            .iter()
            .filter(is_matching)
            .filter(|rule| Some(rule.pattern.specificity()) == longest)
            .collect()
    }

    /// The rules for `repository` that govern at least one of the `tags`, or else all its rules.
    pub fn rules_for_tags(&self, repository: &Repository, tags: &[Tag]) -> Vec<&ImageRule> {
        let all = self.rules_for_repository(repository);
        let governs_a_tag = |rule: &&ImageRule| tags.iter().any(|tag| rule.find_tag_kind(tag).is_some());
        let matching: Vec<&ImageRule> = all.iter().copied().filter(governs_a_tag).collect();
        if matching.is_empty() { all } else { matching }
    }

    /// The form of the git tags of a repository. If its rules differ, short refs are read by the default form.
    pub fn git_tags_for(&self, repository: &Repository) -> GitTagTemplate {
        let mut forms: Vec<_> =
            self.rules_for_repository(repository).into_iter().map(|rule| &rule.git_tags).collect();
        forms.dedup();
        if let [form] = forms[..] { form.clone() } else { GitTagTemplate::default() }
    }

    /// The builder that made a signature.
    pub fn find_builder(&self, signer: &Signer) -> Option<&Builder> {
        self.builders.iter().find(|builder| builder.find_credential(signer).is_some())
    }

    /// Checks that `trusts` has each trust of the policy, with its trusted root and its requirements.
    ///
    /// # Errors
    /// If a trust is missing or weaker. The dissents of its builders could be lost, or their votes count too easily.
    pub fn check_trusts(&self, trusts: &NamedTrusts) -> Result<(), Error> {
        for (name, rule) in &self.trusts {
            if let Some(weakness) = rule.find_weakness(trusts.get(name)) {
                return Err(Error::undecided(format!("the trust `{name}` of the policy {weakness}"))
                    .hint("use `quorate::Verifier`, which loads all trusts of a policy"));
            }
        }
        Ok(())
    }

    /// All keys and certificate identities that may sign for a builder, each with the builder's trust.
    ///
    /// If a trust of the policy is missing from `trusts`, or weaker there, no signer is accepted.
    pub fn accepted_signers<'a>(
        &'a self,
        trusts: &'a NamedTrusts,
    ) -> impl Iterator<Item = (&'a AcceptedSigner, &'a SigstoreTrust)> {
        let builders = if self.check_trusts(trusts).is_ok() { self.builders.as_slice() } else { &[] };
        builders
            .iter()
            .filter_map(|builder| Some((builder, trusts.get(&builder.trust)?)))
            .flat_map(|(builder, trust)| builder.credentials.iter().map(move |c| (&c.may_sign, trust)))
    }

    /// All slots in which votes of builders may be stored.
    pub fn slots(&self) -> Vec<Slot> {
        self.builders.iter().flat_map(|builder| builder.slots.iter().cloned()).collect()
    }

    /// The trusts of all builders, by name.
    pub fn trusts(&self) -> &BTreeMap<String, TrustRule> {
        &self.trusts
    }

    /// The waiver of the statement with this SHA-256, if it has not ended.
    pub fn find_waiver(&self, statement: Digest, now: Timestamp) -> Option<&Waiver> {
        self.waivers.iter().find(|waiver| waiver.statement == statement && now < waiver.until)
    }

    /// The release logs that must contain the releases of `repository`.
    pub fn release_logs_for(&self, repository: &Repository) -> Vec<&ReleaseLogRule> {
        self.release_logs.iter().filter(|anchor| anchor.images.covers(repository)).collect()
    }

    /// The contracts that must have counted the votes for releases of `repository`.
    pub fn contracts_for(&self, repository: &Repository) -> Vec<&ContractRule> {
        self.contracts.iter().filter(|contract| contract.images.covers(repository)).collect()
    }

    /// Whether releases of `repository` must be in a release log or a contract.
    pub fn requires_log_or_contract(&self, repository: &Repository) -> bool {
        !self.release_logs_for(repository).is_empty() || !self.contracts_for(repository).is_empty()
    }

    /// All release logs, in the order of the file.
    pub fn release_logs(&self) -> &[ReleaseLogRule] {
        &self.release_logs
    }

    /// All waivers, in the order of the file.
    pub fn waivers(&self) -> &[Waiver] {
        &self.waivers
    }
}
