//! `webhook` and `node verify`: whether a cluster may run an image.
//!
//! Votes are cached, not verdicts: each request is decided by the current rules and the current time.

#[cfg(feature = "anchor-evm")]
use std::collections::BTreeSet;
#[cfg(feature = "anchor-evm")]
use std::sync::Mutex;
use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use futures_util::future::join_all;

use super::log_cache::{InCluster, LogCache};
use super::rules::Rules;
use super::vote_cache::{Completeness, Generation, ImageVotes, VoteCache};
use super::vote_import::{SharedVotes, import_votes};
use super::vote_store::Folder;
use crate::clock;
use crate::cluster::review::Answered;
use crate::cluster::{Answer, Pulled, Use, Workload, standing};
use crate::error::{Error, Kind};
use crate::oci::{Reference, TagOrDigest};
use crate::ops::answer::{failed, judged, unjudged};
use crate::ops::log_check::check_logs;
#[cfg(feature = "anchor-evm")]
use crate::policy::ContractRule;
use crate::policy::Verdict;
use crate::registry::Registry;
use crate::report::verdict::Note;

/// The size limit of a page of cached votes for another replica, in bytes.
pub const MAX_SHARED: usize = 32 << 20;

/// The answer for one image.
pub(crate) struct ImageAnswer {
    pub(crate) answer: Answer,
    /// The reason for the answer, in one line. Empty for a plain approval.
    pub(crate) why: String,
    /// Whether the registry is down, so that kept votes decided.
    pub(crate) is_late: bool,
}

impl ImageAnswer {
    /// The answer for an image that could not be judged.
    pub(crate) fn from_error(error: &Error) -> Self {
        let (answer, why) = failed(error);
        Self { answer, why, is_late: false }
    }
}

/// Decides for a cluster which images may run.
pub struct Guard {
    generation: RwLock<Arc<Generation>>,
    pub(super) votes: Arc<VoteCache>,
    logs: LogCache,
    /// Contracts that have counted the votes on an image.
    #[cfg(feature = "anchor-evm")]
    counted: Mutex<BTreeSet<(ContractRule, Reference)>>,
}

impl Guard {
    /// A guard that reads votes from `registry` and keeps them in `folder`.
    pub fn new(rules: Rules, registry: Registry, folder: Folder) -> Arc<Self> {
        Arc::new(Self {
            generation: RwLock::new(Generation::new(rules)),
            votes: VoteCache::new(registry, folder),
            logs: LogCache::default(),
            #[cfg(feature = "anchor-evm")]
            counted: Mutex::default(),
        })
    }

    fn generation(&self) -> Arc<Generation> {
        self.generation.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// The current rules.
    pub fn rules(&self) -> Arc<Rules> {
        self.generation().rules.clone()
    }

    /// A page of the kept votes, for another replica: the images that were used last first, up to [`MAX_SHARED`] bytes.
    pub(crate) fn kept_votes(&self, page: usize) -> Vec<u8> {
        self.votes.folder.page(MAX_SHARED, page)
    }

    /// Keeps the votes of another replica, and returns the number of images for which that worked.
    pub(crate) fn import_all(&self, images: impl Iterator<Item = SharedVotes>) -> usize {
        let rules = self.rules();
        let results = images.map(|votes| import_votes(&self.votes.folder, &rules, votes));
        results.filter_map(|result| result.map_err(|error| self.votes.report_trouble(error)).ok()).count()
    }

    /// Why votes could not be kept since the last call.
    pub fn trouble(&self) -> Option<Error> {
        self.votes.trouble()
    }

    /// Replaces the rules from the next request on. All votes are verified again.
    pub fn replace(&self, rules: Rules) {
        *self.generation.write().unwrap_or_else(PoisonError::into_inner) = Generation::new(rules);
    }

    /// Reloads logins, and forgets the detected features of registries.
    pub fn renew(&self) {
        self.votes.renew();
    }

    /// The answer for each image of an object, within `time`.
    pub async fn answers<'a>(
        self: &Arc<Self>,
        workload: &'a Workload,
        namespace: &str,
        time: Duration,
    ) -> (Arc<Rules>, Vec<Answered<'a>>) {
        let generation = self.generation();
        let until = tokio::time::Instant::now() + time;
        let one = async |one: &'a Use| match &one.image {
            Ok(image) => {
                let request = ImageRequest { image, name: image, namespace, until };
                let ImageAnswer { answer, why, is_late } = self.answer(&generation, request).await;
                Answered { one, answer, why, late: is_late }
            }
            Err(error) => Answered {
                one,
                answer: Answer::Undecided(Kind::Request),
                why: error.to_string(),
                late: false,
            },
        };
        let answers = join_all(workload.uses.iter().map(one)).await;
        (generation.rules.clone(), answers)
    }

    /// The answer for an image that a node is about to pull, within `time`.
    pub(crate) async fn answer_pull(&self, pulled: &Pulled, time: Duration) -> ImageAnswer {
        let until = tokio::time::Instant::now() + time;
        let Pulled { image, tag } = pulled;
        let by_tag = tag.as_ref().map(|tag| image.repository.at_tag(tag.clone()));
        let request = ImageRequest { image, name: by_tag.as_ref().unwrap_or(image), namespace: "", until };
        self.answer(&self.generation(), request).await
    }

    async fn answer(&self, generation: &Arc<Generation>, request: ImageRequest<'_>) -> ImageAnswer {
        let ImageRequest { image, namespace, until, .. } = request;
        let standing = |digest| {
            let Rules { policy, cluster, .. } = &*generation.rules;
            standing(policy, cluster.as_ref(), &image.repository, digest, clock::now())
        };
        let digest = match image.target {
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => None,
        };
        if let Some((answer, why)) = unjudged(standing(digest)) {
            return ImageAnswer { answer, why, is_late: false };
        }
        let found = match self.votes.find(generation, image, namespace, until).await {
            Ok(found) => found,
            Err(error) => return ImageAnswer::from_error(&error),
        };
        let (answer, why) = match self.verdict(generation, request, &found).await {
            Err(error) => failed(&error),
            Ok(verdict) => {
                let mut judged = judged(&verdict);
                if judged.0.is_yes() && found.image.completeness == Completeness::WithoutOrigin {
                    Note::OriginUnread.text().clone_into(&mut judged.1);
                }
                // An exemption may be for the digest that the tag names.
                let exempt = || unjudged(standing(Some(verdict.digest)));
                if judged.0.is_yes() { judged } else { exempt().unwrap_or(judged) }
            }
        };
        ImageAnswer { answer, why, is_late: found.is_late }
    }

    /// The verdict on an image, with the checks of the release logs.
    async fn verdict(
        &self,
        generation: &Arc<Generation>,
        request: ImageRequest<'_>,
        found: &ImageVotes,
    ) -> Result<Verdict, Error> {
        let ImageRequest { name, namespace, until, .. } = request;
        let ImageVotes { image, is_late } = found;
        let policy = &generation.rules.policy;
        let verdict = image.verdict(&generation.rules, name)?;
        if !policy.requires_log_or_contract(&name.repository) {
            return Ok(verdict);
        }
        let tag = match &name.target {
            TagOrDigest::Tag(tag) => Some(tag),
            TagOrDigest::Digest(_) => None,
        };
        // While the registry is down, a tag keeps the digest that the logs allowed before.
        let is_known = *is_late && self.votes.named(generation, name) == Some(verdict.digest);
        let kept = is_late.then_some(&image.proofs);
        let logs = InCluster {
            votes: &self.votes,
            logs: &self.logs,
            #[cfg(feature = "anchor-evm")]
            counted: &self.counted,
            generation,
            namespace,
            until,
            kept,
        };
        let check = check_logs(&logs, policy, tag.filter(|_| !is_known), verdict);
        let too_late = "the checks of `[[anchor]]` in the policy took too long; the next request may succeed";
        let Ok(checked) = tokio::time::timeout_at(until, check).await else {
            return Err(Error::undecided(too_late));
        };
        let verdict = checked?.verdict;
        if let Some(tag) = tag.filter(|_| !is_late && verdict.approval().is_some()) {
            self.votes.remember_tag(name, tag, image).await;
        }
        Ok(verdict)
    }
}

/// A request to check one image.
#[derive(Clone, Copy)]
struct ImageRequest<'a> {
    image: &'a Reference,
    /// The name in the request, which can have a tag where `image` has a digest.
    name: &'a Reference,
    /// Empty if it is not known.
    namespace: &'a str,
    until: tokio::time::Instant,
}
