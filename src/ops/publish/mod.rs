//! `publish`: copies the approved releases of a build repository to a public one, and checks the public tags.
//!
//! A run keeps no state. `policy::plan::offers` and `policy::plan::publisher` decide, `promote` writes, and `status` judges.
//!
//! | file | job |
//! |---|---|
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

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU32;
use std::time::Duration;

use quorate_clients::registry::Registry;
use quorate_report::printed_command::UserOptions;
use quorate_report::publish::{OfferReport, OfferResult, PublishReport};
use quorate_system::files;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::limits::MAX_OFFERED_VERSIONS;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::offers::{Offers, SkippedTag};
use quorate_verify::policy::plan::publisher::Publisher;
use quorate_verify::policy::plan::tag_names::{TagNames, VersionOffer};

pub(crate) use self::git_tags::GitSource;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::shared_checks::SharedChecks;

use self::offer::PendingMove;
use self::release_tags::ComparedTags;
use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::promote::FollowedBranch;
use crate::ops::record::RecordSigner;

/// The settings of a run.
pub(crate) struct PublishRequest<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) policy: &'a Policy,
    pub(crate) trusts: &'a NamedTrusts,
    /// The branch of a fetched policy.
    pub(crate) followed_branch: Option<&'a FollowedBranch<'a>>,
    pub(crate) build: &'a Repository,
    pub(crate) public: &'a Repository,
    pub(crate) sources: Vec<GitSource>,
    /// Whether every version is offered, every release is judged, and later votes are copied.
    pub(crate) covers_all: bool,
    pub(crate) dry_run: bool,
    /// How long a promotion waits for the end of an outage.
    pub(crate) wait: Duration,
    /// The time limit for git, and for each step of a promotion.
    pub(crate) step_timeout: Duration,
    /// The time limit for a copy, and for reading a whole repository.
    pub(crate) long_timeout: Duration,
    pub(crate) user_options: UserOptions,
    /// The typed command with another value for `--adopt`. `None` if it may contain a secret.
    pub(crate) format_adopting_command: &'a (dyn Fn(&str) -> Option<String> + Sync),
    pub(crate) interrupt: &'a Interrupt,
    pub(crate) messages: &'a (dyn Messages + Sync),
    // The options that each promotion gets.
    pub(crate) votes_from: Vec<Repository>,
    pub(crate) quorum: Option<NonZeroU32>,
    pub(crate) environment: Option<String>,
    pub(crate) adopt: Vec<Digest>,
    pub(crate) no_attachments: bool,
    pub(crate) record_signer: Option<&'a RecordSigner<'a>>,
    pub(crate) log_keys: Option<&'a ReleaseLogKeys>,
}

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

/// The answers of the registries since the last write.
struct Snapshot {
    registry: Registry,
    checks: SharedChecks,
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

impl PublishRequest<'_> {
    fn take_snapshot(&self) -> Snapshot {
        let registry = self.registry.with_snapshot(files::cache_folder("manifests"));
        Snapshot { registry, checks: SharedChecks::default() }
    }

    /// The result of work that only reads. After its first write, a run must notice an interrupt itself.
    async fn unless_interrupted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        if self.interrupt.is_interrupted() {
            return None;
        }
        self.interrupt.run_with_grace_period(Duration::ZERO, Box::pin(work)).await
    }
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
