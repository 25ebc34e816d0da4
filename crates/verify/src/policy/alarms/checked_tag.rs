//! A release tag, with the facts of its check that can excuse a refusal.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;

use crate::attestation::StatementClaim;
use crate::policy::decision::candidate::Candidate;
use crate::policy::decision::verdict::{Approval, Verdict, VerdictOutcome};
use crate::policy::decision::vote::{ProvenanceVote, Vote};
use crate::policy::model::tag::TagKind;
use crate::policy::model::tag_role::{
    find_whole_version, has_whole_version, is_tag_for_version, is_tag_named_after,
};
use crate::policy::model::version::{ReleaseVersion, list_versions_in_tag};
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::ImageEvidence;
use crate::policy::withdrawn_images::is_withdrawn_by_digest;

/// A release tag that `verify` has judged.
#[derive(Debug, Clone)]
pub struct CheckedTag {
    pub(super) name: Tag,
    pub(super) kind: TagKind,
    /// The digest that the tag points to.
    pub(super) image: Digest,
    /// The version or line in the name.
    version_in_name: Option<ReleaseVersion>,
    /// The sequence and the version in the verdict. They may rest on a single statement.
    pub(super) stated_release: Option<(u64, ReleaseVersion)>,
    pub(super) result: Result<ApprovedRelease, RefusedImage>,
}

#[derive(Debug, Clone)]
pub(super) struct ApprovedRelease {
    pub(super) sequence: u64,
    /// Provenances state no sequence.
    pub(super) is_sequence_confirmed: bool,
    pub(super) version: Option<ReleaseVersion>,
    /// The build of a branch can pass under any version tag. Its version is then only the name of that tag.
    pub(super) is_version_confirmed: bool,
}

#[derive(Debug, Clone)]
pub(super) struct RefusedImage {
    pub(super) is_withdrawn_by_digest: bool,
    /// The versions that a quorum states, that fit the tag, and that are withdrawn by digest or by `min_sequence`.
    pub(super) withdrawn_versions: BTreeSet<ReleaseVersion>,
    /// Whether further votes for the tag's version would approve the image, if it were not withdrawn.
    pub(super) only_lacks_votes: bool,
    /// The sequence and the version, if this is the version tag of a release with too few votes, but some on each platform.
    pub(super) short_release: Option<(u64, ReleaseVersion)>,
}

/// A git ref that votes state for each image of an index.
struct VotedRef {
    version: Option<ReleaseVersion>,
    has_quorum: bool,
}

impl CheckedTag {
    /// `verdict` is the result of `verify` for the candidate under this tag.
    pub fn new(
        policy: &Policy,
        candidate: &Candidate,
        evidence: &ImageEvidence,
        now: Timestamp,
        (name, kind): (&Tag, TagKind),
        verdict: &Verdict,
    ) -> Self {
        let rules = &policy.rules_for_tags(candidate.repository(), std::slice::from_ref(name));
        let version_in_name = find_version_in_name(name, kind, rules);
        let version_of_tag = version_in_name.as_ref().filter(|_| kind == TagKind::Immutable);
        let check = TagCheck { policy, candidate, evidence, now, rules, name, version_of_tag, verdict };

        Self {
            name: name.clone(),
            kind,
            image: verdict.digest,
            stated_release: verdict.group.as_ref().map(|group| group.sequence).zip(verdict.version.clone()),
            result: match verdict.approval() {
                Some(approval) => Ok(check.describe_approval(approval)),
                None => Err(check.describe_refusal()),
            },
            version_in_name,
        }
    }

    /// The version in the name, and the refusal. `None` for an approved tag, and for `latest`, which is never excused.
    pub(super) fn to_versioned_refusal(&self) -> Option<(&ReleaseVersion, &RefusedImage)> {
        self.version_in_name.as_ref().zip(self.result.as_ref().err())
    }

    /// Whether the tag is immutable, and its name has this version, and not only one of its lines.
    pub(super) fn is_version_tag_of(&self, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
        self.kind == TagKind::Immutable && has_whole_version(&self.name, version, rules)
    }
}

/// The version or line in the name of a release tag. The number in a moving tag such as `latest-cuda12` is neither.
fn find_version_in_name(name: &Tag, kind: TagKind, rules: &[&ImageRule]) -> Option<ReleaseVersion> {
    match rules.iter().find_map(|rule| rule.find_tag_rule(name)) {
        Some(rule) if rule.is_template() => rule.guess_version_in_tag(name),
        _ if kind == TagKind::Immutable => ReleaseVersion::find_in_tag(name),
        _ => list_versions_in_tag(name).into_iter().next(),
    }
}

/// The input and the verdict of one check.
struct TagCheck<'a> {
    policy: &'a Policy,
    candidate: &'a Candidate,
    evidence: &'a ImageEvidence,
    now: Timestamp,
    rules: &'a [&'a ImageRule],
    name: &'a Tag,
    /// The version in the name of an immutable tag.
    version_of_tag: Option<&'a ReleaseVersion>,
    verdict: &'a Verdict,
}

impl TagCheck<'_> {
    fn describe_approval(&self, approval: &Approval) -> ApprovedRelease {
        let confirmed =
            find_whole_version(self.name, approval.approved_versions(), self.rules).or(approval.version());
        ApprovedRelease {
            sequence: approval.sequence(),
            is_sequence_confirmed: approval.is_sequence_confirmed(),
            version: confirmed.or(self.version_of_tag).cloned(),
            is_version_confirmed: confirmed.is_some(),
        }
    }

    fn describe_refusal(&self) -> RefusedImage {
        let Self { policy, candidate, rules, name, verdict, .. } = *self;
        let is_withdrawn_by_digest = is_withdrawn_by_digest(policy, candidate);
        let withdrawn_refs: Vec<_> =
            rules.iter().flat_map(|rule| self.list_withdrawn_refs(rule, is_withdrawn_by_digest)).collect();
        let confirmed = withdrawn_refs.iter().filter(|voted| voted.has_quorum);
        let withdrawn_versions = (confirmed.filter_map(|voted| voted.version.clone()))
            .filter(|version| is_tag_for_version(name, version, rules));

        // A check of a line such as `1.4` reports `tag-version` if another commit of the image is approved.
        let is_harmless = |reason| matches!(reason, Reason::Withdrawn | Reason::TagVersion);
        let only_lacks_votes = match verdict.outcome {
            VerdictOutcome::Short => true,
            VerdictOutcome::Refused => {
                verdict.refusals.iter().all(|refusal| is_harmless(refusal.reason))
                    && (is_withdrawn_by_digest || !verdict.has_disputed_platform())
            }
            _ => false,
        };

        RefusedImage {
            is_withdrawn_by_digest,
            withdrawn_versions: withdrawn_versions.collect(),
            only_lacks_votes,
            short_release: self.find_short_release(&withdrawn_refs).filter(|_| only_lacks_votes),
        }
    }

    /// The release whose version tag this is, if it has a vote on each platform.
    fn find_short_release(&self, withdrawn_refs: &[VotedRef]) -> Option<(u64, ReleaseVersion)> {
        let Self { name, rules, .. } = *self;
        let Verdict { group, platforms, commit_versions, version, .. } = self.verdict;
        let (sequence, stated) = match group {
            Some(group) if platforms.iter().all(|platform| platform.have > 0) => {
                (group.sequence, find_whole_version(name, commit_versions, rules).or(version.as_ref()))
            }
            // No vote below `min_sequence` is counted. Such a release precedes each approved one.
            _ if !is_withdrawn_by_digest(self.policy, self.candidate) && !withdrawn_refs.is_empty() => {
                let mut versions = withdrawn_refs.iter().filter_map(|voted| voted.version.as_ref());
                (0, find_whole_version(name, versions.clone(), rules).or(versions.next()))
            }
            _ => return None,
        };

        // The version 1.4 gets its tag from the rule for lines, which is not immutable.
        let version = stated.or(self.version_of_tag)?;
        let is_version_tag = self.version_of_tag.is_some() || has_whole_version(name, version, rules);
        (is_version_tag && is_tag_named_after(name, version, rules)).then(|| (sequence, version.clone()))
    }

    /// The git refs in the valid votes, whatever their age is. Unless the image is withdrawn by digest, only the votes below
    /// `min_sequence` are taken.
    fn list_withdrawn_refs(&self, rule: &ImageRule, is_withdrawn_by_digest: bool) -> Vec<VotedRef> {
        let Self { policy, candidate, evidence, now, .. } = *self;
        let is_withdrawn = |sequence| is_withdrawn_by_digest || !rule.allows_sequence(sequence);
        // The tag `1.5.0-cuda` is no tag of the withdrawn 1.5.0 of another target.
        let tag_rule = rule.find_tag_rule(self.name);
        let has_target = |target: Option<&str>| tag_rule.is_none_or(|rule| rule.feed.accepts_target(target));

        let repository = candidate.repository();
        let votes = (evidence.attestations.iter())
            .filter(|attestation| is_withdrawn(attestation.statement().build.sequence))
            .filter_map(|attestation| Vote::new(attestation, policy, rule, repository, now, None).ok())
            .filter(|vote| vote.rejection.is_none() && vote.statement.claim == StatementClaim::Build)
            .filter(|vote| has_target(vote.statement.build.target.as_deref()))
            .map(|vote| (&vote.statement.build.git_ref, vote.statement.manifest_digest(), vote.builder));
        // A provenance states no sequence, so it never meets `min_sequence`.
        let provenances = (evidence.provenances.iter().filter(|_| is_withdrawn(0)))
            .filter_map(|attestation| {
                ProvenanceVote::new(attestation, policy, rule, repository, now, None).ok()
            })
            .filter(|vote| vote.rejection.is_none())
            .map(|vote| (&vote.statement.git_ref, vote.statement.manifest, vote.builder));

        let mut by_ref: BTreeMap<_, BTreeMap<Digest, BTreeSet<_>>> = BTreeMap::new();
        for (git_ref, manifest, builder) in votes.chain(provenances) {
            by_ref.entry(git_ref).or_default().entry(manifest).or_default().insert(&builder.operator);
        }

        let refs = by_ref.into_iter().filter_map(|(git_ref, by_image)| {
            let images = candidate.manifest_descriptors().iter();
            let operators = images.map(|image| by_image.get(&image.digest).map(BTreeSet::len)).min()??;
            Some(VotedRef {
                version: git_ref.as_deref().and_then(|git_ref| rule.git_tags.parse_version(git_ref)),
                has_quorum: operators >= rule.run.quorum.get() as usize,
            })
        });
        refs.collect()
    }
}
