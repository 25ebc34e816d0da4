//! Which platforms a release must have, may have, and has.

use std::collections::{BTreeMap, BTreeSet};

use super::candidate::{Candidate, PlatformImage, Refusal, buildkit_note};
use super::model::ImageRule;
use super::question::{Expected, Purpose};
use super::tally::{BuilderResult, Tally};
use crate::oci::{Platform, System};
use crate::reason::Reason;

/// Compares the platforms of an image with those that the rule and the caller require.
pub(super) struct PlatformRules<'a> {
    rule: &'a ImageRule,
    expected: &'a Expected,
    /// All platforms that the image states, including those with a broken manifest or configuration.
    present: BTreeSet<Platform>,
    scope: Scope,
}

/// What the verdict is about.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Scope {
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
        candidate: &Candidate,
        images: &BTreeMap<Platform, PlatformImage>,
        expected: &'a Expected,
    ) -> Self {
        let stated = candidate.manifests().iter().filter_map(|child| child.platform.as_ref());
        let present = stated.chain(images.keys()).cloned().collect();
        let scope = match (candidate.is_index(), images.is_empty(), &expected.purpose) {
            (true, ..) | (false, false, Purpose::Promote(_) | Purpose::Leave(_)) => Scope::Release,
            (false, false, Purpose::Verify) => Scope::SingleImage,
            (false, true, _) => Scope::Unreadable,
        };
        Self { rule, expected, present, scope }
    }

    /// Whether the verdict covers all platforms of a release.
    pub(super) fn is_whole(&self) -> bool {
        self.scope == Scope::Release && self.expected.platforms.is_empty()
    }

    /// Refusals for required platforms that are missing, for platforms that the policy does not name, and for
    /// missing platforms that the caller requested.
    pub(super) fn refusals(&self, images: &BTreeMap<Platform, PlatformImage>) -> Vec<Refusal> {
        let rule = self.rule;
        let named = |platform: &&Platform| {
            rule.required.contains_key(*platform) || rule.optional.contains_key(*platform)
        };
        let whole = self.scope == Scope::Release;
        let missing = rule.required.keys().filter(|platform| whole && !self.present.contains(*platform));
        let missing = missing.map(|platform| {
            refusal(
                Reason::PlatformMissing,
                format!("the policy requires {platform}, but the image does not have it"),
            )
        });
        let extra = images.keys().filter(|platform| !named(platform));
        let extra = extra.map(|platform| {
            refusal(
                Reason::PlatformExtra,
                format!(
                    "the image has {platform}, but the policy does not name it{}",
                    buildkit_note(platform)
                ),
            )
        });
        let requested = self.expected.platforms.difference(&self.present);
        let requested = requested.map(|platform| {
            refusal(
                Reason::PlatformMissing,
                format!("the image does not have the requested platform {platform}"),
            )
        });
        missing.chain(extra).chain(requested).collect()
    }

    /// Platforms that a release of this sequence must have, but the image does not, each with the first
    /// sequence that requires it.
    pub(super) fn missing_since(&self, sequence: u64) -> impl Iterator<Item = (&Platform, u64)> {
        let since = self.rule.since.iter().map(|(platform, since)| (platform, *since));
        since.filter(move |(platform, since)| {
            self.scope == Scope::Release && *since <= sequence && !self.present.contains(*platform)
        })
    }

    /// A refusal for each platform that is missing for a release of this sequence.
    pub(super) fn refusals_since(&self, sequence: u64) -> impl Iterator<Item = Refusal> {
        self.missing_since(sequence).map(move |(platform, since)| {
            refusal(
                Reason::PlatformMissing,
                format!("the policy requires {platform} from the sequence {since} on; this release has sequence {sequence}, but not the platform"),
            )
        })
    }

    /// The platforms to show: those that a release of this sequence requires, those that the image has, and
    /// those with a dissent or conflicting votes.
    pub(super) fn rows(
        &self,
        images: &BTreeMap<Platform, PlatformImage>,
        tallies: &BTreeMap<Platform, Tally<'_>>,
        sequence: Option<u64>,
    ) -> BTreeMap<Platform, Option<System>> {
        let disputed = tallies
            .iter()
            .filter(|(_, tally)| tally.results.values().any(BuilderResult::contradicts))
            .map(|(platform, _)| platform);
        let missing_since = sequence
            .into_iter()
            .flat_map(|sequence| self.missing_since(sequence))
            .map(|(platform, _)| platform);
        let is_single = self.scope == Scope::SingleImage;
        let required = self.rule.required.keys().filter(|_| !is_single);
        required
            .chain(missing_since)
            .chain(images.keys())
            .filter(|platform| self.expected.includes(platform))
            .chain(disputed)
            .map(|platform| (platform.clone(), System::for_platform(platform)))
            .collect()
    }
}

fn refusal(reason: Reason, detail: String) -> Refusal {
    Refusal { reason, detail }
}
