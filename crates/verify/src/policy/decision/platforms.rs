//! Which platforms a release must have, may have, and has.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{NixSystem, Platform};
use quorate_types::reason::Reason;

use super::image_under_check::{ImageUnderCheck, PlatformImage, buildkit_attestation_note};
use super::refusal::Refusal;
use super::tally::{BuilderVoteResult, PlatformTally};
use crate::policy::model::ImageRule;
use crate::policy::question::{ReleaseExpectations, VerdictPurpose};

/// Compares the platforms of an image with those that the rule and the caller require.
pub(super) struct PlatformRules<'a> {
    rule: &'a ImageRule,
    expected: &'a ReleaseExpectations,
    /// All platforms that the image states, including those with a broken manifest or configuration.
    present_platforms: BTreeSet<Platform>,
    scope: VerdictScope,
}

/// What the verdict is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum VerdictScope {
    /// A release, which must have every platform that the rule requires.
    Release,
    /// One image without an index that is about to run. It only needs its own platform.
    SingleImage,
    /// An image that could not be read. No platform is reported as missing.
    Unreadable,
}

impl<'a> PlatformRules<'a> {
    pub(super) fn new(
        rule: &'a ImageRule,
        candidate: &ImageUnderCheck,
        images: &BTreeMap<Platform, PlatformImage>,
        expected: &'a ReleaseExpectations,
    ) -> Self {
        let stated = candidate.manifest_descriptors().iter().filter_map(|child| child.platform.as_ref());
        let present = stated.chain(images.keys()).cloned().collect();

        let scope = match (candidate.is_index(), images.is_empty(), &expected.purpose) {
            (true, ..) | (false, false, VerdictPurpose::Promote(_) | VerdictPurpose::Leave(_)) => {
                VerdictScope::Release
            }
            (false, false, VerdictPurpose::Verify | VerdictPurpose::VerifyPinned(_)) => {
                VerdictScope::SingleImage
            }
            (false, true, _) => VerdictScope::Unreadable,
        };

        Self { rule, expected, present_platforms: present, scope }
    }

    /// Whether the verdict covers all platforms of a release.
    pub(super) fn covers_all_platforms(&self) -> bool {
        self.scope == VerdictScope::Release && self.expected.platforms.is_empty()
    }

    /// Refusals for required platforms that are missing, for platforms that the policy does not name, and for
    /// missing platforms that the caller requested.
    pub(super) fn find_refusals(&self, images: &BTreeMap<Platform, PlatformImage>) -> Vec<Refusal> {
        let rule = self.rule;
        let mut refusals = Vec::new();

        if self.scope == VerdictScope::Release {
            for platform in rule.required.keys() {
                if !self.present_platforms.contains(platform) {
                    let detail = format!("the policy requires {platform}, but the image does not have it");
                    refusals.push(new_refusal(Reason::PlatformMissing, detail));
                }
            }
        }

        for platform in images.keys() {
            if !rule.required.contains_key(platform) && !rule.optional.contains_key(platform) {
                let note = buildkit_attestation_note(platform);
                let detail = format!("the image has {platform}, but the policy does not name it{note}");
                refusals.push(new_refusal(Reason::PlatformExtra, detail));
            }
        }

        let absent = self.expected.platforms.difference(&self.present_platforms);
        for platform in absent.filter(|_| self.scope != VerdictScope::Unreadable) {
            let detail = format!("the image does not have the requested platform {platform}");
            refusals.push(new_refusal(Reason::PlatformMissing, detail));
        }

        refusals
    }

    /// Platforms that a release of this sequence must have, but the image does not, each with the first
    /// sequence that requires it.
    pub(super) fn missing_for_sequence(&self, sequence: u64) -> impl Iterator<Item = (&Platform, u64)> {
        let since = self.rule.since.iter().map(|(platform, since)| (platform, *since));
        since.filter(move |(platform, since)| {
            self.scope == VerdictScope::Release
                && *since <= sequence
                && !self.present_platforms.contains(*platform)
        })
    }

    /// A refusal for each platform that is missing for a release of this sequence.
    pub(super) fn refusals_for_sequence(&self, sequence: u64) -> impl Iterator<Item = Refusal> {
        self.missing_for_sequence(sequence).map(move |(platform, since)| {
            new_refusal(
                Reason::PlatformMissing,
                format!("the policy requires {platform} from the sequence {since} on; this release has sequence {sequence}, but not the platform"),
            )
        })
    }

    /// The platforms to show: those that a release of this sequence requires, those that the image has, and
    /// those with a dissent or conflicting votes.
    pub(super) fn platforms_to_report(
        &self,
        images: &BTreeMap<Platform, PlatformImage>,
        tallies: &BTreeMap<Platform, PlatformTally<'_>>,
        sequence: Option<u64>,
    ) -> BTreeMap<Platform, Option<NixSystem>> {
        let mut platforms: Vec<&Platform> = Vec::new();
        if self.scope != VerdictScope::SingleImage {
            platforms.extend(self.rule.required.keys());
        }
        if let Some(sequence) = sequence {
            platforms.extend(self.missing_for_sequence(sequence).map(|(platform, _)| platform));
        }
        platforms.extend(images.keys());
        platforms.retain(|platform| self.expected.includes_platform(platform));

        for (platform, tally) in tallies {
            if tally.results.values().any(BuilderVoteResult::is_dissent_or_conflict) {
                platforms.push(platform);
            }
        }

        platforms.into_iter().map(|platform| (platform.clone(), NixSystem::for_platform(platform))).collect()
    }
}

fn new_refusal(reason: Reason, detail: String) -> Refusal {
    Refusal { reason, detail }
}
