//! `publish`: copies the approved releases of a build repository to a public one, and checks the public tags.
//!
//! A run keeps no state. `policy::plan::offers` and `policy::plan::publisher` decide, `promote` writes, and `status` judges.
//!
//! | file | job |
//! |---|---|
//! | `git_tags` | the git tags, on which all sources must agree |
//! | `release_tags` | the release tags of both repositories, and where they differ |
//! | `offer` | the plan and the promotion of one offered tag |
//! | `advice` | the remedies for a refused offer |
//! | `check` | the marks of `status` on the public tags, and the tags that an interrupted run has left out |
//! | `later_votes` | with `--all`: the votes and dissents that the public repository lacks |

mod advice;
mod check;
mod git_tags;
mod later_votes;
mod offer;
mod release_tags;

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::time::Duration;

use quorate_clients::registry::Registry;
use quorate_report::printed_command::UserOptions;
use quorate_report::publish::{OfferReport, OfferResult, PublishReport};
use quorate_system::files;
use quorate_system::interrupt::Interrupt;
use quorate_types::error::Error;
use quorate_types::limits::MAX_OFFERED_VERSIONS;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::plan::offers::{ListedNames, Offers, list_versions};
use quorate_verify::policy::plan::publisher::{OfferSkipCause, Publisher};
use quorate_verify::policy::plan::release_tags::ImageVersions;
use quorate_verify::policy::{ImageRule, Policy};

pub(crate) use self::git_tags::GitSource;
use self::release_tags::ComparedTags;
use crate::judge::context::{JudgingContext, VotePurpose};
use crate::judge::shared_checks::SharedChecks;
use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::record::PromotionRecordSigner;

/// The settings of a run.
pub(crate) struct PublishRequest<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) policy: &'a Policy,
    pub(crate) trusts: &'a NamedTrusts,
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
    pub(crate) interrupt: &'a Interrupt,
    pub(crate) progress: &'a (dyn Fn(&str) + Sync),
    // The options that each promotion gets.
    pub(crate) evidence_from: Vec<Repository>,
    pub(crate) quorum: Option<NonZeroU32>,
    pub(crate) environment: Option<String>,
    pub(crate) adopt: Vec<Digest>,
    pub(crate) no_attachments: bool,
    pub(crate) record_signer: Option<&'a PromotionRecordSigner<'a>>,
    pub(crate) log_keys: Option<&'a ReleaseLogKeys>,
}

/// A run that has read git and the tags of both repositories.
struct PublishRun<'a> {
    request: &'a PublishRequest<'a>,
    publisher: Publisher<'a>,
    /// The tags before the first write.
    tags: ComparedTags,
    snapshot: Snapshot,
    /// The results so far.
    offers: Vec<OfferReport>,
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
    let git_versions = git_tags.list_versions(&rules);
    let snapshot = request.take_snapshot();
    let tags = request.compare_tags(&snapshot).await?;

    let names = ListedNames { git: &git_versions, build: &tags.build.listed, public: &tags.public.listed };
    let limit = if request.covers_all { usize::MAX } else { MAX_OFFERED_VERSIONS };
    let offers = Offers::list(&rules, &names, limit);
    let publisher = Publisher {
        rules: &rules,
        git_tags: &git_tags,
        built_versions: list_versions(&rules, &tags.build.listed),
        public_images: ImageVersions::from_tags(&rules, tags.public.list_images()),
    };

    let mut run =
        PublishRun { request, publisher, tags, snapshot, offers: Vec::new(), wait: Some(request.wait) };
    Box::pin(run.make_offers(&offers)).await;
    let check = Box::pin(run.check_and_complete()).await;
    let later_votes = Box::pin(run.copy_later_votes()).await;

    Ok(PublishReport {
        build: request.build.clone(),
        public: request.public.clone(),
        policy: request.policy.digest(),
        dry_run: request.dry_run,
        git_versions: git_versions.count_versions(),
        built_versions: run.count_built_versions(),
        offers: run.offers,
        deferred: offers.deferred,
        without_rule: offers.without_rule,
        check,
        later_votes,
        is_interrupted: request.interrupt.is_interrupted(),
    })
}

impl PublishRequest<'_> {
    fn rules(&self) -> Vec<&ImageRule> {
        self.policy.rules_for_repository(self.public)
    }

    fn take_snapshot(&self) -> Snapshot {
        let registry = self.registry.with_snapshot(files::cache_folder("manifests"));
        Snapshot { registry, checks: SharedChecks::new() }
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
    /// Lone tags come first. The copy of a version would make its votes look like those of an earlier run.
    async fn make_offers(&mut self, offers: &Offers) {
        for tag in &offers.lone_tags {
            Box::pin(self.offer_lone_tag(tag)).await;
        }
        for offer in &offers.versions {
            Box::pin(self.offer_version(offer)).await;
        }

        self.offers.extend(offers.without_git_tag.iter().map(|(tag, version)| OfferReport {
            tag: tag.clone(),
            version: Some(version.clone()),
            result: OfferResult::Skipped(OfferSkipCause::GitTagMissing),
        }));
    }

    /// A context on the snapshot that reads votes in `evidence_from`. Its time limit begins now.
    fn context<'s>(&'s self, evidence_from: &'s [Repository], timeout: Duration) -> JudgingContext<'s> {
        let PublishRequest { policy, trusts, .. } = self.request;
        let registry = self.snapshot.registry.with_deadline(timeout);
        JudgingContext::new(&registry, policy, trusts, evidence_from, VotePurpose::Check)
            .with_shared_checks(&self.snapshot.checks)
    }

    /// The further repositories with votes about a public image. A check could do without the build repository during its
    /// outage, but would then miss a late dissent.
    fn list_vote_repositories(&self) -> Vec<Repository> {
        let build = (!self.tags.build.listed.is_empty()).then(|| self.request.build.clone());
        self.request.evidence_from.iter().cloned().chain(build).collect()
    }

    fn count_built_versions(&self) -> usize {
        self.publisher.built_versions.iter().collect::<BTreeSet<_>>().len()
    }
}
