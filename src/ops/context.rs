//! The settings by which a run judges images, and the steps from a registry to a verdict.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join, join_all, try_join, try_join_all};

use super::gather::{Gathered, assess, children, content, predicate_types, withheld};
use crate::attestation::{Rejection, Trusts};
use crate::clock;
use crate::error::Error;
use crate::oci::pack::Parts;
use crate::oci::{Digest, Repository, Slot, Store};
use crate::policy::{
    Expected, ImageRule, Outcome, Policy, Purpose, Status, Verdict, decide, decide_promotion,
};
use crate::registry::{RawManifest, Registry, Skipped};

/// The time limit for reading votes in the other repositories that a rule names.
const OTHER_NAMES_TIMEOUT: Duration = Duration::from_secs(5);

/// The registry client, policy and trust settings of a run.
#[derive(Clone)]
pub(crate) struct Context<'a> {
    pub(crate) registry: Registry,
    pub(crate) policy: &'a Policy,
    pub(crate) trusts: &'a Trusts,
    /// Further repositories from which votes are read.
    pub(crate) evidence_from: &'a [Repository],
}

/// The repository that has an image, and the repository whose rule judges it. They differ before `promote --to` copies.
#[derive(Clone, Copy)]
pub(crate) struct Location<'a> {
    pub(crate) stored_in: &'a Repository,
    pub(crate) judged_as: &'a Repository,
}

/// When the repositories that a rule lists in `names` are read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OtherNames {
    Never,
    IfVotesAreMissing,
    Always,
}

/// The votes in the repositories that a rule lists in `names`.
#[derive(Default)]
struct OtherVotes {
    bundles: Vec<Vec<u8>>,
    /// The error of a repository that could not be read.
    failure: Option<Error>,
}

/// A verdict on the votes that could be read.
pub(crate) struct Judged {
    pub(crate) gathered: Gathered,
    pub(crate) verdict: Verdict,
    /// The error of a repository in `names` that could not be read.
    pub(crate) failure: Option<Error>,
}

impl<'a> From<&'a Repository> for Location<'a> {
    fn from(repository: &'a Repository) -> Self {
        Self { stored_in: repository, judged_as: repository }
    }
}

impl<'a> Context<'a> {
    pub(crate) fn new(
        registry: &Registry,
        policy: &'a Policy,
        trusts: &'a Trusts,
        evidence_from: &'a [Repository],
    ) -> Self {
        Self { registry: registry.clone(), policy, trusts, evidence_from }
    }

    /// A context whose requests have their own deadline and memory limit.
    pub(crate) fn with_deadline(&self, deadline: Duration) -> Self {
        Self { registry: self.registry.with_deadline(deadline), ..*self }
    }

    /// A context whose requests have their own memory limit, for one of many images.
    pub(crate) fn with_own_memory(&self) -> Self {
        Self { registry: self.registry.share(1), ..*self }
    }

    /// Fetches an image and its votes, and judges it.
    pub(crate) async fn judge(
        &self,
        location: Location<'_>,
        image: RawManifest,
        expected: &Expected,
    ) -> Result<(Gathered, Verdict), Error> {
        let (mut parts, skipped) = self.fetch(location, image).await?;
        self.judge_parts(location, &mut parts, skipped, expected).await
    }

    /// Fetches an image and its votes, for a caller that judges it once for each tag.
    pub(crate) async fn gather(
        &self,
        repository: &Repository,
        image: RawManifest,
    ) -> Result<Gathered, Error> {
        let (mut parts, skipped) = self.fetch(repository.into(), image).await?;
        let expected = Expected::default();
        Ok(self
            .complete(repository.into(), &mut parts, &skipped, &expected, OtherNames::Never)
            .await?
            .gathered)
    }

    /// The first half of [`Self::judge`]: fetches manifests, configurations and bundles. It also returns the attached
    /// artifacts that cannot be votes.
    pub(crate) async fn fetch(
        &self,
        location: Location<'_>,
        image: RawManifest,
    ) -> Result<(Parts, Vec<Rejection>), Error> {
        let Self { registry, policy, .. } = self;
        let mut parts = Parts::of(&image.media_type, image.bytes);
        let children = children(&parts, policy, location.judged_as);
        let types = predicate_types(policy, location.judged_as);
        let (slots, store) = (policy.slots(), Store::Repository(location.stored_in.clone()));
        let places = self.places_of_votes(location.stored_in);
        let found = try_join_all(children.iter().map(|child| {
            let attached = places.iter().map(|place| registry.collect(place, child.digest, &slots, &types));
            let attached = try_join_all(attached);
            try_join(content(registry, &store, &parts, child), async { Ok(attached.await?) })
        }))
        .await?;
        let mut skipped = Vec::new();
        for (child, (content, everywhere)) in children.iter().zip(found) {
            for part in content {
                parts.add_child(part);
            }
            for collected in everywhere {
                for bundle in collected.bundles {
                    parts.add_bundle(bundle);
                }
                skipped.extend(rejections(collected.skipped, Some(child.digest)));
            }
        }
        Ok((parts, skipped))
    }

    /// The second half of [`Self::judge`], for callers that add or remove bundles first.
    ///
    /// If votes are missing, it adds the votes that the registry has but does not list. For an image that is to run, it
    /// also reads the repositories in `names`: a pull-through cache passes on images, but not their votes.
    pub(crate) async fn judge_parts(
        &self,
        location: Location<'_>,
        parts: &mut Parts,
        skipped: Vec<Rejection>,
        expected: &Expected,
    ) -> Result<(Gathered, Verdict), Error> {
        let names = if expected.purpose == Purpose::Verify {
            OtherNames::IfVotesAreMissing
        } else {
            OtherNames::Never
        };
        let judged = self.complete(location, parts, &skipped, expected, names).await?;
        Ok((judged.gathered, judged.verdict))
    }

    /// Like [`Self::judge_parts`], for an image that is to run. The bundles in `kept` come from earlier reads. They
    /// count too, and are added to `parts`.
    ///
    /// A repository in `names` that cannot be read may have a new dissent. If an approval needs the kept bundles,
    /// this returns the error of that repository. After a refusal, [`Judged::failure`] contains that error.
    pub(crate) async fn judge_with_kept(
        &self,
        repository: &Repository,
        parts: &mut Parts,
        skipped: &[Rejection],
        kept: BTreeMap<Digest, Arc<[u8]>>,
        expected: &Expected,
    ) -> Result<Judged, Error> {
        let has_all = |parts: &Parts| kept.keys().all(|bundle| parts.bundles.contains_key(bundle));
        // The repository that had a kept vote also gets new dissents.
        let names = if has_all(parts) { OtherNames::IfVotesAreMissing } else { OtherNames::Always };
        let read = self.complete(repository.into(), parts, skipped, expected, names).await?;
        if has_all(parts) {
            return Ok(Judged { failure: None, ..read });
        }
        parts.bundles.extend(kept);
        let (gathered, verdict) = self.decide(repository, parts, skipped, expected);
        match read.failure {
            failure if verdict.approval().is_none() => Ok(Judged { gathered, verdict, failure }),
            Some(error) if read.verdict.approval().is_none() => Err(error),
            _ => Ok(Judged { gathered, verdict, failure: None }),
        }
    }

    /// The repositories that may have votes on an image of `repository`.
    pub(crate) fn places_of_votes<'r>(&'r self, repository: &'r Repository) -> BTreeSet<&'r Repository> {
        self.evidence_from.iter().chain([repository]).collect()
    }

    /// Verifies the bundles of `parts`, and decides.
    fn decide(
        &self,
        repository: &Repository,
        parts: &Parts,
        skipped: &[Rejection],
        expected: &Expected,
    ) -> (Gathered, Verdict) {
        let gathered = assess(repository, parts, skipped.to_vec(), self.policy, self.trusts);
        let decide = if matches!(expected.purpose, Purpose::Promote(_)) { decide_promotion } else { decide };
        let verdict = decide(self.policy, &gathered.candidate, &gathered.evidence, clock::now(), expected);
        (gathered, verdict)
    }

    /// Decides. If that needs more votes, it adds them to `parts`, and decides again.
    async fn complete(
        &self,
        location: Location<'_>,
        parts: &mut Parts,
        skipped: &[Rejection],
        expected: &Expected,
        names: OtherNames,
    ) -> Result<Judged, Error> {
        if let Some(error) = withheld(self.policy, location.judged_as, skipped) {
            return Err(error);
        }
        let (gathered, verdict) = self.decide(location.judged_as, parts, skipped, expected);
        let is_short = matches!(verdict.outcome, Outcome::Short);
        let unlisted =
            async { if is_short { self.unlisted_votes(location, &verdict).await } else { Ok(Vec::new()) } };
        let elsewhere = async {
            if names == OtherNames::Always || names == OtherNames::IfVotesAreMissing && is_short {
                let images = children(parts, self.policy, location.judged_as);
                let images: Vec<Digest> = images.iter().map(|child| child.digest).collect();
                self.votes_under_other_names(location, &images).await
            } else {
                Ok(OtherVotes::default())
            }
        };
        let (unlisted, elsewhere) = join(unlisted, elsewhere).await;
        let (unlisted, OtherVotes { bundles, failure }) = (unlisted?, elsewhere?);
        let known = parts.bundles.len();
        for bundle in unlisted.into_iter().chain(bundles) {
            parts.add_bundle(bundle);
        }
        let (gathered, verdict) = if parts.bundles.len() == known {
            (gathered, verdict)
        } else {
            self.decide(location.judged_as, parts, skipped, expected)
        };
        Ok(Judged { gathered, verdict, failure })
    }

    /// The bundles that the registry has but does not list, of the builders whose votes are not counted.
    async fn unlisted_votes(&self, location: Location<'_>, verdict: &Verdict) -> Result<Vec<Vec<u8>>, Error> {
        let Self { registry, policy, .. } = self;
        let types = predicate_types(policy, location.judged_as);
        let places = self.places_of_votes(location.stored_in);
        let mut unlisted = Vec::new();
        for row in &verdict.platforms {
            let Some(image) = row.digest else { continue };
            let missing = row.cells.iter().filter(|cell| cell.status != Status::Counted);
            let builders =
                missing.filter_map(|cell| policy.builders().iter().find(|b| b.name == cell.builder));
            let slots: Vec<Slot> = builders.flat_map(|builder| builder.slots.iter().cloned()).collect();
            let (slots, types) = (Arc::new(slots), &types);
            unlisted.extend(places.iter().map(|place| {
                let slots = slots.clone();
                async move { registry.unlisted(place, image, &slots, types).await }
            }));
        }
        Ok(try_join_all(unlisted).await?.into_iter().flat_map(|found| found.bundles).collect())
    }

    /// The votes in the repositories that a rule lists in `names`. A repository that cannot be read adds no votes.
    async fn votes_under_other_names(
        &self,
        location: Location<'_>,
        images: &[Digest],
    ) -> Result<OtherVotes, Error> {
        let read = self.places_of_votes(location.stored_in);
        let names = self.policy.rules(location.judged_as).into_iter().flat_map(ImageRule::names);
        let names: BTreeSet<&Repository> =
            names.filter(|name| *name != location.judged_as && !read.contains(name)).collect();
        let registry = &self.registry.with_deadline(OTHER_NAMES_TIMEOUT.min(self.registry.time_left()));
        let (slots, types) = (&self.policy.slots(), &predicate_types(self.policy, location.judged_as));
        let mut found = Vec::new();
        for name in names {
            found.extend(images.iter().map(|image| registry.collect(name, *image, slots, types)));
        }
        let (mut votes, mut skipped) = (OtherVotes::default(), Vec::new());
        for result in join_all(found).await {
            match result {
                Ok(collected) => {
                    votes.bundles.extend(collected.bundles);
                    skipped.extend(rejections(collected.skipped, None));
                }
                Err(error) => votes.failure = Some(error.into()),
            }
        }
        withheld(self.policy, location.judged_as, &skipped).map_or(Ok(votes), Err)
    }
}

/// Attached artifacts that cannot be votes, as a verdict lists them.
fn rejections(skipped: Vec<Skipped>, manifest: Option<Digest>) -> impl Iterator<Item = Rejection> {
    skipped.into_iter().map(move |Skipped { digest, reason, detail }| Rejection {
        bundle: digest,
        reason,
        detail,
        signer: None,
        manifest,
    })
}
