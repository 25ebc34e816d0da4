//! `publish`: copies the approved releases of a build repository to a public one, and checks the public tags.
//!
//! A run keeps no state. `policy::plan::offers` and `policy::plan::publisher` decide, `promote` writes, and `status` judges.
//!
//! | file | job |
//! |---|---|
//! | `request` | the inputs |
//! | `git_tags` | the git tags, on which all sources must agree |
//! | `release_tags` | the release tags of both repositories, and where they differ |
//! | `built_images` | the verdicts on the tags of the build repository, and the ceilings that follow from them |
//! | `offer` | the plan and the promotion of one offered tag |
//! | `advice` | the remedies for a refused offer |
//! | `check` | the marks of `status` on the public tags, and the tags that an interrupted run has left out |
//! | `later_votes` | with `--all`: the votes and dissents that the public repository lacks |

mod advice;
mod built_images;
mod check;
mod git_tags;
mod later_votes;
mod offer;
mod release_tags;
mod request;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_report::publish::{OfferReport, OfferResult, PublishReport};
use quorate_types::error::Error;
use quorate_types::limits::MAX_OFFERED_VERSIONS;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::offers::{Offers, SkippedTag};
use quorate_verify::policy::plan::publisher::Publisher;
use quorate_verify::policy::plan::tag_names::{TagNames, VersionOffer};

use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_report::promote::PromoteReport;

use self::release_tags::ComparedTags;
use self::request::Snapshot;
pub(crate) use self::request::{GitSource, PublishRequest};
use super::promote::PromoteArguments;

/// A run that has read git and the tags of both repositories.
struct PublishRun<'a> {
    request: &'a PublishRequest<'a>,
    publisher: Publisher<'a>,
    /// The tags before the first write.
    tags: &'a ComparedTags,
    snapshot: Snapshot,
    ceilings: TagCeilings,
    /// The moving tags whose ceiling could not be read. A version that would get one of them is left to the next run.
    unknown_ceilings: BTreeMap<Tag, Error>,
    /// The results so far.
    offers: Vec<OfferReport>,
    pending_moves: Vec<PendingMove>,
    /// The images of refused offers that a quorum has built as other releases.
    other_releases: Vec<Digest>,
    /// The time for which the next promotion waits. One outage that outlasts it ends the waiting of the whole run.
    wait: Option<Duration>,
}

/// Does one run.
///
/// # Errors
/// If git or a list of tags cannot be read. Later failures are in the report.
pub(crate) async fn publish_releases(request: &PublishRequest<'_>) -> Result<PublishReport, Error> {
    let rules = request.policy.rules_for_repository(request.public);
    let git_tags = request.fetch_git_tags(&rules).await?;
    let names = TagNames::new(&rules, &git_tags);
    let snapshot = request.take_snapshot();
    let tags = request.compare_tags(&snapshot, &names).await?;

    let limit = if request.covers_all { usize::MAX } else { MAX_OFFERED_VERSIONS };
    let offers = Offers::list(&names, &tags.build.listed, &tags.public.listed, limit);
    let mut run = PublishRun {
        request,
        publisher: Publisher { names: &names, build: &tags.build, public: &tags.public },
        tags: &tags,
        snapshot,
        ceilings: TagCeilings::default(),
        unknown_ceilings: BTreeMap::new(),
        offers: Vec::new(),
        pending_moves: Vec::new(),
        other_releases: Vec::new(),
        wait: Some(request.wait),
    };

    Box::pin(run.read_ceilings()).await;
    let deferred = Box::pin(run.make_offers(&offers)).await;
    let check = Box::pin(run.check_and_complete()).await;
    run.advise_giving_up(check.as_ref().and_then(|check| check.as_ref().ok()), deferred);
    let later_votes = Box::pin(run.copy_later_votes()).await;

    Ok(PublishReport {
        build: request.build.clone(),
        public: request.public.clone(),
        policy: request.policy.digest(),
        dry_run: request.dry_run,
        git_versions: names.git_versions.count_versions(),
        built_versions: tags.build.versions.values().collect::<BTreeSet<_>>().len(),
        offers: run.offers,
        deferred,
        without_rule: offers.without_rule,
        check,
        later_votes,
        is_interrupted: request.interrupt.is_interrupted(),
    })
}

impl PublishRun<'_> {
    /// Returns the number of versions and other immutable tags that are left to a later run.
    async fn make_offers(&mut self, offers: &Offers) -> usize {
        // Moving tags come first, because they need the public votes from before the run's first write.
        Box::pin(self.offer_single_tags(&offers.moving_tags)).await;
        for tag in &offers.immutable_tags {
            Box::pin(self.offer_single_tags(std::slice::from_ref(tag))).await;
        }
        for offer in &offers.versions {
            Box::pin(self.offer_version(offer)).await;
        }
        let further_count = Box::pin(self.offer_further_lines(&offers.further_lines)).await;

        self.offers.extend(offers.skipped.iter().map(|SkippedTag { tag, version, cause }| OfferReport {
            tag: tag.clone(),
            version: version.clone(),
            result: OfferResult::Skipped(*cause),
        }));
        offers.deferred.saturating_sub(further_count)
    }

    /// Versions that cannot be published do not use up the limit. Returns the number of offered versions.
    async fn offer_further_lines(&mut self, offers: &[VersionOffer]) -> usize {
        let mut offered = BTreeSet::new();
        for offer in offers {
            let promoted = self.offers.iter().filter(|one| one.is_published() || one.is_undecided());
            let promoted: BTreeSet<_> = promoted.filter_map(|one| one.version.as_ref()).collect();
            if promoted.len() >= MAX_OFFERED_VERSIONS {
                break;
            }

            if self.request.unless_interrupted(self.may_have_votes(&offer.tag)).await == Some(true) {
                Box::pin(self.offer_version(offer)).await;
                offered.insert(&offer.version);
            }
        }
        offered.len()
    }

    /// Keeps the result of an offer, and prints it at once.
    fn record_offer(&mut self, offer: OfferReport) {
        self.request.messages.progress(&offer.to_log_line(self.request.dry_run));
        self.offers.push(offer);
    }

    /// A context on the snapshot that reads votes in `evidence_from`. Its time limit begins now.
    fn context<'s>(&'s self, votes_from: &'s [Repository], timeout: Duration) -> JudgingContext<'s> {
        let PublishRequest { policy, trusts, .. } = self.request;
        let registry = self.snapshot.registry.with_deadline(timeout);
        JudgingContext::new(&registry, policy, trusts, votes_from, VotePurpose::Check)
            .with_shared_checks(&self.snapshot.checks)
            .with_ceilings(&self.ceilings)
    }

    /// The further repositories with votes about a public image. A check could do without the build repository during its
    /// outage, but would then miss a late dissent.
    fn list_vote_repositories(&self) -> Vec<Repository> {
        let build = (!self.tags.build.listed.is_empty()).then(|| self.request.build.clone());
        self.request.votes_from.iter().cloned().chain(build).collect()
    }
}

/// The move of a single tag to a release that was published before. Either CI has moved the tag late, or a person has rolled
/// the public tag back.
struct PendingMove {
    tag: Tag,
    arguments: PromoteArguments,
    plan: PromoteReport,
}
