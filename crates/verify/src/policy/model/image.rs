//! The requirements for a release of an image.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;

use jiff::{SignedDuration, Timestamp};
use quorate_types::glob::Glob;
use quorate_types::nix::NarHash;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Digest, ImageConfig, NixSystem, Platform, Repository, Tag};
use serde::Deserialize;

use crate::attestation::{BuildContent, CommitHash};
use crate::policy::model::builder::IndependenceDomains;
use crate::policy::model::git_refs::matches_ref;
use crate::policy::model::tag::{ReleaseOrder, RequiredQuorum, TagKind, TagRule, find_tag_rule};
use crate::policy::model::version::{GitTagTemplate, ReleaseVersion};
use crate::policy::question::VerdictPurpose;

/// What the votes for one image must have in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum AgreementLevel {
    /// The complete result of the build (its narHash), and the image configuration.
    #[default]
    Build,
    /// Only the image configuration, which contains the digest of each layer.
    Image,
}

impl AgreementLevel {
    /// The name in a policy and in output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Build => "build",
            Self::Image => "image",
        }
    }

    /// The part of a content that must be equal in all votes.
    pub fn compared_part(self, content: BuildContent) -> (Digest, Option<NarHash>) {
        match self {
            Self::Build => (content.config_digest, Some(content.nar_hash)),
            Self::Image => (content.config_digest, None),
        }
    }
}

/// The requirements for a release of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageRule {
    pub(in crate::policy) pattern: RepositoryPattern,
    pub(in crate::policy) accepted_names: BTreeSet<Repository>,
    /// The platforms that every release must have.
    pub required: BTreeMap<Platform, NixSystem>,
    /// The platforms that a release may have in addition.
    pub optional: BTreeMap<Platform, NixSystem>,
    /// Optional platforms that are required from a sequence on, with this sequence.
    pub since: BTreeMap<Platform, u64>,
    /// Whether one image without an index is accepted.
    pub single: bool,
    /// The quorum that an image needs to run. The strictest environment decides, unless the policy sets
    /// `verify`.
    pub quorum_to_run: RequiredQuorum,
    /// The quorum of each environment.
    pub environments: BTreeMap<String, NonZeroU32>,
    /// The domains in which votes must differ, in addition to the operator.
    pub distinct_by: IndependenceDomains,
    /// What the votes must have in common.
    pub agree: AgreementLevel,
    /// Whether every builder of a platform must vote.
    pub hear_all: bool,
    /// How many distinct operators can agree on every required platform.
    pub active_operators: usize,
    /// The sources that may be built. Empty: any.
    pub sources: BTreeSet<String>,
    /// The flake attributes that may be built. Empty: any.
    pub targets: BTreeSet<String>,
    /// The git refs that a vote may name. Empty: any.
    pub refs: BTreeSet<String>,
    /// The optional fields that a vote must have.
    pub required_fields: BTreeSet<OptionalVoteField>,
    /// The maximum age of a vote when tags move.
    pub max_age: Option<SignedDuration>,
    /// The maximum age of a vote when an image is verified.
    pub verify_max_age: Option<SignedDuration>,
    /// Votes from before this moment do not count.
    pub epoch: Option<Timestamp>,
    /// Votes with a lower sequence do not count.
    pub min_sequence: u64,
    /// Other predicate types that count in addition to quorate's own, such as SLSA provenance. They do not
    /// name the content of an image.
    pub types: BTreeSet<&'static str>,
    /// How the git tags contain the version of a release.
    pub git_tags: GitTagTemplate,
    /// Releases that must no longer run.
    pub withdrawn: Vec<Withdrawal>,
    pub(in crate::policy) tag_rules: Vec<TagRule>,
}

/// A release that must no longer run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Withdrawal {
    /// The configuration digests of its images. Unlike an index, a configuration cannot be changed without
    /// changing the image.
    pub configs: BTreeSet<Digest>,
    /// The commit of the release. Every build of it is withdrawn too.
    pub commit: Option<CommitHash>,
    /// The reason, which the verdict shows.
    pub reason: String,
}

/// An optional field of a vote that a policy can require.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OptionalVoteField {
    /// The repository that was built.
    SourceUri,
    /// The git ref that was built.
    Ref,
    /// The flake attribute that was built.
    Target,
    /// The end of the build, as the builder states it.
    BuiltAt,
    /// The digest of `flake.lock`.
    FlakeLockHash,
    /// The digest of a list of the closure that was built.
    ClosureManifest,
    /// The binary caches that the build could use.
    Substituters,
    /// The CI run of the build.
    Invocation,
}

impl OptionalVoteField {
    /// The name in a statement and in a policy.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::SourceUri => "sourceUri",
            Self::Ref => "ref",
            Self::Target => "target",
            Self::BuiltAt => "builtAt",
            Self::FlakeLockHash => "flakeLockHash",
            Self::ClosureManifest => "closureManifest",
            Self::Substituters => "substituters",
            Self::Invocation => "invocation",
        }
    }
}

impl ImageRule {
    /// The repositories that the rule applies to.
    pub fn pattern(&self) -> &RepositoryPattern {
        &self.pattern
    }

    /// The repository or path that the rule applies to, as the policy writes it.
    pub fn repository(&self) -> String {
        self.pattern.to_string()
    }

    /// Other repository names that statements may contain, such as that of a mirror.
    pub fn accepted_names(&self) -> &BTreeSet<Repository> {
        &self.accepted_names
    }

    /// Whether a statement with `name` can be about an image of `repository`.
    pub fn accepts_statement_name(&self, name: &Repository, repository: &Repository) -> bool {
        if self.accepted_names.is_empty() { name == repository } else { self.accepted_names.contains(name) }
    }

    /// The required and optional platforms.
    pub fn platforms(&self) -> impl Iterator<Item = (&Platform, NixSystem)> {
        self.required.iter().chain(&self.optional).map(|(platform, system)| (platform, *system))
    }

    /// The platform of an image without an index. It is the platform of the rule that the configuration
    /// matches, or else the one that the configuration states.
    ///
    /// # Errors
    /// Two platforms of the rule that the configuration matches, if it does not state the variant.
    pub(in crate::policy) fn platform_for_config(
        &self,
        config: &ImageConfig,
    ) -> Result<Platform, [&Platform; 2]> {
        let matching = config.find_matching_platform(self.platforms().map(|(platform, _)| platform))?;
        Ok(matching.unwrap_or(&config.platform).clone())
    }

    /// The tag rule that applies to `tag`.
    pub(in crate::policy) fn find_tag_rule(&self, tag: &Tag) -> Option<&TagRule> {
        find_tag_rule(&self.tag_rules, |rule| rule, tag)
    }

    /// How the policy lets `tag` move. `None` if the policy does not govern the tag.
    pub fn find_tag_kind(&self, tag: &Tag) -> Option<TagKind> {
        self.find_tag_rule(tag).map(|rule| rule.kind)
    }

    /// Whether a release of `version` gets `tag` from a tag rule, or may get it from a rule with `*`.
    pub fn has_tag_for_version(&self, tag: &Tag, version: &ReleaseVersion) -> bool {
        self.find_tag_rule(tag).is_some_and(|rule| {
            rule.takes_version(tag, version) && rule.derive_tag(Some(version)).is_none_or(|own| own == *tag)
        })
    }

    /// The tags that a release of this git ref usually gets. Only its votes decide that.
    pub fn guess_release_tags(&self, git_ref: &str) -> BTreeSet<Tag> {
        let version = self.parse_version_of_ref(git_ref);
        let derive = |rule: &TagRule| {
            let version = version.as_ref().filter(|version| rule.accepts_version(version));
            rule.derive_tag(version).filter(|_| rule.build_filter.accepts_ref(Some(git_ref)))
        };
        self.tag_rules.iter().filter_map(derive).collect()
    }

    /// The position of a release among those that `tag` takes, given its record in a release log. `None` if
    /// the tag does not take the release, or never moves.
    pub fn release_order_for(
        &self,
        tag: &Tag,
        (target, git_ref): (Option<&str>, Option<&str>),
        sequence: u64,
        quorum: u32,
    ) -> Option<ReleaseOrder> {
        let rule = self.find_tag_rule(tag).filter(|rule| rule.kind != TagKind::Immutable)?;
        let is_allowed =
            self.allows_target(target) && self.allows_ref(git_ref) && self.allows_sequence(sequence);
        // Without environments, a lower quorum only shows that the policy has changed since the release.
        let is_for_lower_environment =
            !self.environments.is_empty() && quorum < rule.required_quorum.quorum.get();
        if !is_allowed || is_for_lower_environment {
            return None;
        }

        let passes_build_filter =
            rule.build_filter.accepts_target(target) && rule.build_filter.accepts_ref(git_ref);
        let stated = git_ref.and_then(|git_ref| self.git_tags.parse_version(git_ref));
        let version = rule.accepted_version(tag, passes_build_filter, stated.as_slice()).ok()?;

        let ordering_version = if rule.kind == TagKind::Newest { version.cloned() } else { None };
        Some((ordering_version, sequence))
    }

    /// Whether a vote may name this flake attribute.
    pub(crate) fn allows_target(&self, target: Option<&str>) -> bool {
        self.targets.is_empty() || target.is_some_and(|target| self.targets.contains(target))
    }

    /// The version in a git ref, if the rule accepts votes for this ref.
    pub fn parse_version_of_ref(&self, git_ref: &str) -> Option<ReleaseVersion> {
        self.git_tags.parse_version(git_ref).filter(|_| self.allows_ref(Some(git_ref)))
    }

    /// Whether a vote may name this git ref. A `*` in the policy matches any characters.
    pub(crate) fn allows_ref(&self, git_ref: Option<&str>) -> bool {
        let is_listed =
            |git_ref: &str| self.refs.iter().any(|known| matches_ref(known, git_ref, &self.git_tags));
        self.refs.is_empty() || git_ref.is_some_and(is_listed)
    }

    /// The patterns in `refs` of the rule and of its tag rules. A short form comes with its full name.
    pub fn list_ref_patterns(&self) -> BTreeSet<&str> {
        let of_tags = self.tag_rules.iter().flat_map(|rule| &rule.build_filter.refs).map(Glob::as_str);
        self.refs.iter().map(String::as_str).chain(of_tags).collect()
    }

    /// Whether a vote may name this sequence.
    pub(crate) fn allows_sequence(&self, sequence: u64) -> bool {
        sequence >= self.min_sequence
    }

    /// The quorum that `purpose` requires. For several tags it is the strictest one. A tag without a rule
    /// needs the quorum for running the image.
    pub fn required_quorum(&self, purpose: &VerdictPurpose) -> &RequiredQuorum {
        let quorum_of_tag =
            |tag: &Tag| self.find_tag_rule(tag).map_or(&self.quorum_to_run, |rule| &rule.required_quorum);
        match purpose {
            VerdictPurpose::Verify | VerdictPurpose::VerifyPinned(_) => &self.quorum_to_run,
            // The lowest quorum of all tags. Each tag is checked against its own quorum later.
            VerdictPurpose::Promote(tags) if tags.is_empty() => {
                self.tag_rules.iter().map(|rule| &rule.required_quorum).min().unwrap_or(&self.quorum_to_run)
            }
            VerdictPurpose::Promote(tags) => {
                tags.iter().map(quorum_of_tag).max().unwrap_or(&self.quorum_to_run)
            }
            VerdictPurpose::Leave(tag) => quorum_of_tag(tag),
        }
    }

    /// Whether votes need a verified time.
    pub(in crate::policy) fn needs_verified_time(&self) -> bool {
        self.max_age.is_some() || self.verify_max_age.is_some() || self.epoch.is_some()
    }

    /// The tag rules, in the order of the policy. The first one that matches a tag applies.
    pub fn tag_rules(&self) -> &[TagRule] {
        &self.tag_rules
    }
}
