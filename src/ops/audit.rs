//! `audit`: checks the images of Kubernetes objects as the webhook would.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};

use super::answer::{failed, judged, unjudged};
use super::parent_index::{is_part, parent_indexes};
use super::verify::{self, several};
use crate::attestation::NamedTrusts;
use crate::clock;
use crate::cluster::{
    AdmissionDecision, ClusterSettings, ImageCoverage, ImageUse, RunningImageId, Workload,
    find_image_coverage,
};
use crate::error::{Error, ErrorKind};
use crate::oci::{Digest, Reference, Repository, TagOrDigest};
use crate::policy::Policy;
use crate::registry::Registry;
use crate::report::audit::{Audit, Image};
use crate::report::verdict::{VerdictNoteCode, Verified};

/// The time limit for one image.
const IMAGE_TIMEOUT: Duration = Duration::from_secs(60);
/// How many tags are resolved concurrently.
const MAX_CONCURRENT_TAGS: usize = 8;

/// The settings of the cluster.
#[derive(Debug, Clone, Copy)]
pub struct Rules<'a> {
    /// The policy.
    pub policy: &'a Policy,
    /// The `cluster.toml`, if there is one.
    pub cluster: Option<&'a ClusterSettings>,
    /// The trusted roots of the policy.
    pub trusts: &'a NamedTrusts,
}

/// An image to check: its name in an object, and the running image if there is one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct ImageCheck {
    /// The reference, or an invalid name with its error.
    image: Result<Reference, (String, String)>,
    running: Option<RunningImageId>,
    /// Whether `kubectl apply` can start the image by its name as well.
    can_start: bool,
}

impl ImageCheck {
    fn of(one: &ImageUse) -> Self {
        let image = one.image.clone().map_err(|error| (one.written.clone(), error.to_string()));
        Self { image, running: one.running.clone(), can_start: one.can_start }
    }

    /// The additional check of the name, if `kubectl apply` can start the image.
    fn by_name(&self) -> Option<Self> {
        self.can_start.then(|| Self { image: self.image.clone(), running: None, can_start: false })
    }
}

/// Checks each distinct image of the workloads. Only contacts repositories that the policy names. `request`
/// creates the verification request for an image.
pub async fn run(
    registry: &Registry,
    rules: Rules<'_>,
    workloads: Vec<Workload>,
    request: impl Fn(&Reference) -> Result<verify::Request, Error>,
) -> Audit {
    let all: BTreeSet<ImageCheck> = workloads.iter().flat_map(|one| &one.uses).map(ImageCheck::of).collect();
    let mut judge = Judge { registry, rules, request, judged: BTreeMap::new(), parents: BTreeMap::new() };
    let by_name: Vec<ImageCheck> = all.iter().filter_map(ImageCheck::by_name).collect();
    let first = all.iter().chain(&by_name).filter_map(|check| judge.first(check)).collect();
    judge.judge_all(first).await;
    let second = all.iter().filter_map(|check| judge.second(check)).collect();
    judge.judge_all(second).await;
    judge.judge_parents(&all).await;
    let moved = judge.moved(&all).await;
    let images: Vec<Image> = all.iter().map(|check| judge.image(check, &moved)).collect();
    let numbers: BTreeMap<&ImageCheck, usize> = all.iter().zip(0..).collect();
    let number = |one: &ImageUse| numbers.get(&ImageCheck::of(one)).copied().unwrap_or_default();
    let workloads = workloads.into_iter().map(|one| {
        let numbers = one.uses.iter().map(number).collect();
        (one, numbers)
    });
    Audit {
        policy: rules.policy.digest(),
        cluster: rules.cluster.map(ClusterSettings::digest),
        workloads: workloads.collect(),
        images,
        judged: judge.judged,
        unchecked: BTreeMap::new(),
    }
}

struct Judge<'a, F> {
    registry: &'a Registry,
    rules: Rules<'a>,
    request: F,
    judged: BTreeMap<Reference, Result<Verified, Error>>,
    /// For the image of one platform, the indexes that contain it.
    parents: BTreeMap<Reference, Vec<Reference>>,
}

impl<'a, F: Fn(&Reference) -> Result<verify::Request, Error>> Judge<'a, F> {
    /// Judges the images that were not judged before.
    async fn judge_all(&mut self, mut images: BTreeSet<Reference>) {
        images.retain(|image| !self.judged.contains_key(image));
        let requests = images.iter().map(&self.request).collect();
        let Rules { policy, trusts, .. } = self.rules;
        let answers = several(self.registry, policy, trusts, requests, IMAGE_TIMEOUT).await;
        self.judged.extend(images.into_iter().zip(answers));
    }

    /// Whether an exemption or a policy rule applies to an image.
    fn standing(&self, image: &Reference, digest: Option<Digest>) -> ImageCoverage<'a> {
        let Rules { policy, cluster, .. } = self.rules;
        find_image_coverage(policy, cluster, &image.repository, digest, clock::now())
    }

    /// The image to judge first. A running digest has priority over the tag, which may have moved.
    fn first(&self, ImageCheck { image, running, .. }: &ImageCheck) -> Option<Reference> {
        let image = image.as_ref().ok()?;
        let known = digest_of(image, running.as_ref());
        let judged = matches!(self.standing(image, known), ImageCoverage::Judged);
        Some(match running {
            Some(RunningImageId::Other(_)) => return None,
            Some(RunningImageId::Image(digest)) => image.repository.at_digest(*digest),
            _ => image.clone(),
        })
        .filter(|_| judged)
    }

    /// The image that the object names, if the running digest belongs to a single platform.
    fn second(&self, check: &ImageCheck) -> Option<Reference> {
        let first = self.judged.get(&self.first(check)?)?.as_ref().ok()?;
        check.image.clone().ok().filter(|_| is_part(first))
    }

    /// Finds the indexes of images of one platform that are not in the image that the object names, and judges them.
    async fn judge_parents(&mut self, all: &BTreeSet<ImageCheck>) {
        let mut parts: BTreeMap<&Repository, BTreeSet<Digest>> = BTreeMap::new();
        for check in all {
            if let Ok(image) = &check.image
                && let Some((_, Ok(part))) = self.verdict(check, image)
                && is_part(part)
            {
                parts.entry(&image.repository).or_default().insert(part.verdict.digest);
            }
        }
        for (repository, parts) in parts {
            let registry = self.registry.with_deadline(IMAGE_TIMEOUT.min(self.registry.time_left()));
            for (part, parents) in parent_indexes(&registry, repository, &parts).await {
                let parents: Vec<Reference> =
                    parents.into_iter().map(|parent| repository.at_digest(parent)).collect();
                self.judge_all(parents.iter().cloned().collect()).await;
                self.parents.insert(repository.at_digest(part), parents);
            }
        }
    }

    /// The index that contains the image of one platform: an approved one, if there is any.
    fn parent(&self, part: &Verified) -> Option<(&Reference, &Result<Verified, Error>)> {
        let part = part.verdict.repository.at_digest(part.verdict.digest);
        let parents = || self.parents.get(&part).into_iter().flatten();
        let is_approved = |index: &&Reference| {
            self.judged.get(*index).is_some_and(|found| {
                found.as_ref().is_ok_and(|verified| verified.verdict.approval().is_some())
            })
        };
        self.judged.get_key_value(parents().find(is_approved).or_else(|| parents().next())?)
    }

    /// Resolves the tags from which running images were started. `None` means that a tag no longer exists.
    async fn moved(&self, all: &BTreeSet<ImageCheck>) -> BTreeMap<Reference, Option<Digest>> {
        let begun = |check: &ImageCheck| {
            let ImageCheck { image: Ok(image), running: Some(RunningImageId::Image(_)), .. } = check else {
                return None;
            };
            let tagged = matches!(image.target, TagOrDigest::Tag(_)) && self.first(check).is_some();
            Some(image.clone()).filter(|image| tagged && !self.judged.contains_key(image))
        };
        let tags: BTreeSet<Reference> = all.iter().filter_map(begun).collect();
        let now = stream::iter(tags).map(|tag| async {
            let now = self
                .registry
                .with_deadline(IMAGE_TIMEOUT.min(self.registry.time_left()))
                .fetch_current_digest(&tag)
                .await;
            Some((tag, now.ok()?))
        });
        now.buffered(MAX_CONCURRENT_TAGS).filter_map(async |known| known).collect().await
    }

    fn image(&self, check: &ImageCheck, moved: &BTreeMap<Reference, Option<Digest>>) -> Image {
        let ImageCheck { image, running, .. } = check;
        let (by, (answer, why)) = match image {
            Ok(image) => self.answer(check, image),
            Err((_, why)) => (None, (AdmissionDecision::Undecided(ErrorKind::Request), why.clone())),
        };
        let now = image.as_ref().ok().and_then(|image| self.now(image, running.as_ref(), moved));
        let note = match (running, now) {
            (Some(RunningImageId::Image(digest)), Some(Some(now))) if now != *digest => {
                Some(format!("its tag names {now} now: the next Pod runs that image"))
            }
            (_, Some(None)) => Some("its tag is gone: the next Pod may not start".to_owned()),
            _ => None,
        };
        Image {
            image: image.as_ref().map_or_else(|(written, _)| written.clone(), ToString::to_string),
            running: running.clone(),
            answer,
            why,
            notes: note.into_iter().collect(),
            by: by.cloned(),
        }
    }

    /// The digest to which the name of a running image now resolves. `None` if no change is known, and
    /// `Some(None)` if the tag no longer exists.
    #[allow(clippy::option_option, reason = "not known, or known to be gone")]
    fn now(
        &self,
        image: &Reference,
        running: Option<&RunningImageId>,
        moved: &BTreeMap<Reference, Option<Digest>>,
    ) -> Option<Option<Digest>> {
        match (self.judged.get(image), running) {
            (Some(Ok(named)), Some(RunningImageId::Image(digest))) if !named.holds.contains_key(digest) => {
                Some(Some(named.verdict.digest))
            }
            _ => moved.get(image).copied(),
        }
    }

    /// The judged image, if there is one, and the answer with its reason.
    fn answer(
        &self,
        check: &ImageCheck,
        image: &Reference,
    ) -> (Option<&Reference>, (AdmissionDecision, String)) {
        let running = self.one_answer(check, image);
        let Some(by_name) = check.by_name().filter(|_| running.1.0.is_allowed()) else { return running };
        let (by, (answer, why)) = self.one_answer(&by_name, image);
        if answer.is_allowed() {
            return running;
        }
        (
            by,
            (
                answer,
                format!("`status` names another image, but `kubectl apply` would start this one: {why}"),
            ),
        )
    }

    fn one_answer(
        &self,
        check: &ImageCheck,
        image: &Reference,
    ) -> (Option<&Reference>, (AdmissionDecision, String)) {
        let running = check.running.as_ref();
        if let Some(answer) = unjudged(self.standing(image, digest_of(image, running))) {
            return (None, answer);
        }
        let unknown = |why: String| (None, (AdmissionDecision::Undecided(ErrorKind::Undecided), why));
        if let Some(RunningImageId::Other(id)) = running {
            return unknown(format!("the node reports the image ID `{id}`, which is not a digest"));
        }
        let Some((by, result)) = self.verdict(check, image) else {
            let why = "the node reports only the config digest, and the image that the object \
                       names now has another config";
            return unknown(why.to_owned());
        };
        let answer = match result {
            Err(error) => failed(error),
            Ok(verified) if is_part(verified) && by != image => {
                return unknown(
                    "the node only names the image of one platform, and no tag names an index that contains it".to_owned(),
                );
            }
            Ok(verified) => {
                let mut found = judged(&verified.verdict);
                if let Some((index, _)) = self.parent(verified).filter(|_| is_part(verified)) {
                    found.1 =
                        format!("{}; it is the image of one platform: name the index, `{index}`", found.1);
                }
                if verified.notes.contains(&VerdictNoteCode::OriginUnread) && found.0.is_allowed() {
                    VerdictNoteCode::OriginUnread.text().clone_into(&mut found.1);
                }
                // An exemption may apply to the digest that the tag names.
                let exempt = || unjudged(self.standing(image, Some(verified.verdict.digest)));
                if found.0.is_allowed() { found } else { exempt().unwrap_or(found) }
            }
        };
        (Some(by), answer)
    }

    /// The judged image and its result. `None` if no judged image matches the running image.
    fn verdict(
        &self,
        check: &ImageCheck,
        image: &Reference,
    ) -> Option<(&Reference, &Result<Verified, Error>)> {
        let first = self.judged.get_key_value(&self.first(check)?)?;
        let named = self.judged.get_key_value(image);
        let holds = |verified: &Verified| match &check.running {
            Some(RunningImageId::Image(digest)) => verified.holds.contains_key(digest),
            Some(RunningImageId::Config(config)) => verified.holds.values().any(|held| held == config),
            _ => true,
        };
        match (first, &check.running) {
            ((by, Ok(part)), Some(RunningImageId::Image(_))) if is_part(part) && by != image => {
                let named = named.filter(|(_, whole)| whole.as_ref().is_ok_and(holds));
                named.or_else(|| self.parent(part)).or(Some(first))
            }
            ((_, Ok(verified)), Some(RunningImageId::Config(_))) if !holds(verified) => None,
            _ => Some(first),
        }
    }
}

/// The digest of an image, if it is known without a registry request.
fn digest_of(image: &Reference, running: Option<&RunningImageId>) -> Option<Digest> {
    match (running, &image.target) {
        (Some(RunningImageId::Image(digest)), _) | (_, TagOrDigest::Digest(digest)) => Some(*digest),
        _ => None,
    }
}
