//! The settings by which a run judges images, and the steps from a registry to a verdict.
//!
//! If a verdict can do without a repository in `names`, that repository counts as down after five seconds
//! (invariant 30). For commands and the webhook's refresh, the limit applies to each request with its retries. A Pod
//! cannot wait, so for admission and nodes it applies to all requests together.
//!
//! If `--timeout` ends first, an approval becomes exit code 3, and a refusal remains. If the time of a refresh ends
//! first, the repository counts as down, so that the kept votes are renewed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join, try_join_all};
use futures_util::{FutureExt as _, TryFutureExt as _};
use quorate_clients::parallel::join_until_error;
use quorate_clients::registry::{
    CollectedBundles, RawManifest, Registry, SkippedManifest, UnlistedVotes, VoteSearch, is_denied,
};
use quorate_image::ImageStore;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Descriptor, Digest, Repository, Tag};
use quorate_verify::attestation::{BundleRejection, NamedTrusts};
use quorate_verify::policy::decision::promotion::{CommitHints, decide_promotion};
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::previous_release::list_vote_subjects;
use quorate_verify::policy::{DecisionInput, ImageRule, Policy, ReleaseExpectations, Verdict, decide};
use quorate_verify::unread_votes;
use quorate_verify::unread_votes::UnreadVotes;

use super::image_parts::{
    GatheredImage, accepted_predicate_types, find_withheld_vote_error, lacks_manifest_or_config,
    list_child_manifests, read_manifest_and_config, verify_bundle_signer, verify_image_parts_with,
};
use super::shared_checks::{RunLogCache, SharedChecks};

/// The time limit for the repositories in `names`, if the verdict does not depend on an answer of them.
pub const ORIGIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How [`ORIGIN_TIMEOUT`] applies (invariant 30).
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OriginWait {
    /// To each request. If the time of the command ends first, no approval stands.
    Command,
    /// To each request. If the time of the refresh ends first, the origin counts as down, so that kept votes are renewed.
    Refresh,
    /// To all requests together, because a Pod cannot wait.
    Admission,
}

impl OriginWait {
    /// The client for origins that the verdict can do without.
    fn limit_client(self, registry: &Registry) -> Registry {
        let time_left = registry.time_left();
        match self {
            Self::Command => registry.with_deadline(time_left).with_request_limit(ORIGIN_TIMEOUT),
            // The rest of the time is for the proofs of release logs.
            Self::Refresh => registry.with_deadline(time_left / 4 * 3).with_request_limit(ORIGIN_TIMEOUT),
            Self::Admission => registry.with_deadline(time_left.min(ORIGIN_TIMEOUT)),
        }
    }
}

/// The registry client, policy and trust settings of a run.
#[derive(Clone)]
pub struct JudgingContext<'a> {
    pub registry: Registry,
    pub policy: &'a Policy,
    pub trusts: &'a NamedTrusts,
    /// Further repositories from which votes are read.
    pub votes_from: &'a [Repository],
    /// The newest release that each moving tag may take. Only `publish` has such limits.
    pub ceilings: &'a TagCeilings,
    purpose: VotePurpose,
    origin_wait: OriginWait,
    /// Set if the image is judged for a promotion, or for a release log.
    commit_hints: Option<&'a CommitHints>,
    /// Whether every verdict stands without the votes in an unreadable repository of `names`.
    are_names_optional: bool,
    /// Set if the run judges the same images many times.
    shared_checks: Option<&'a SharedChecks>,
}

/// What the votes are read for. On a registry with the referrers API, a vote only has a tag if the registry did not list it
/// at once, and both purposes read these tags. They differ if the registry denies that read.
///
/// A third purpose, the position of a release, gives no verdict: see [`TagReader`](super::tagged_release::TagReader).
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum VotePurpose {
    /// A verdict for this moment. A denied tag counts as absent, because Artifactory denies absent tags to some logins.
    Check,
    /// A result that lasts, such as a moved tag or an offline bundle. A denied tag is an error.
    LastingResult,
}

/// The repository that has an image, and the repository whose rule judges it. They differ before `promote --to` copies.
#[derive(Clone, Copy)]
pub struct ImageRepositories<'a> {
    pub stored_in: &'a Repository,
    pub judged_as: &'a Repository,
}

/// A verdict, and the votes that it rests on.
pub struct JudgedImage {
    pub gathered: GatheredImage,
    pub verdict: Verdict,
    /// Why a repository in `names` could not be read, if the verdict stands without its votes.
    pub unread_origin: Option<UnreadVotes>,
}

/// The votes of a [`JudgedImage`], without its verdict.
pub struct ReadVotes {
    pub gathered: GatheredImage,
    pub unread_origin: Option<UnreadVotes>,
}

impl From<JudgedImage> for ReadVotes {
    fn from(JudgedImage { gathered, unread_origin, .. }: JudgedImage) -> Self {
        Self { gathered, unread_origin }
    }
}

impl<'a> From<&'a Repository> for ImageRepositories<'a> {
    fn from(repository: &'a Repository) -> Self {
        Self { stored_in: repository, judged_as: repository }
    }
}

impl JudgedImage {
    /// Whether the image is approved by the votes in its own repository, and another repository of `names` is unread.
    pub fn is_approved_without_origin(&self) -> bool {
        self.unread_origin.is_some() && self.verdict.approval().is_some()
    }
}

impl<'a> JudgingContext<'a> {
    pub fn new(
        registry: &Registry,
        policy: &'a Policy,
        trusts: &'a NamedTrusts,
        votes_from: &'a [Repository],
        purpose: VotePurpose,
    ) -> Self {
        Self {
            registry: registry.clone(),
            policy,
            trusts,
            votes_from,
            ceilings: TagCeilings::NONE,
            purpose,
            origin_wait: OriginWait::Command,
            commit_hints: None,
            are_names_optional: false,
            shared_checks: None,
        }
    }

    pub fn with_purpose(self, purpose: VotePurpose) -> Self {
        Self { purpose, ..self }
    }

    pub fn with_origin_wait(self, origin_wait: OriginWait) -> Self {
        Self { origin_wait, ..self }
    }

    pub fn with_ceilings(self, ceilings: &'a TagCeilings) -> Self {
        Self { ceilings, ..self }
    }

    /// A context that selects the release, and its environment, as a promotion does.
    pub fn with_commit_hints(self, hints: &'a CommitHints) -> Self {
        Self { commit_hints: Some(hints), ..self }
    }

    /// A context that verifies each bundle and each release log once. No other policy may use the same `checks`.
    pub fn with_shared_checks(self, checks: &'a SharedChecks) -> Self {
        Self { shared_checks: Some(checks), ..self }
    }

    /// The release logs of the run, if its verdicts share them.
    pub(crate) fn shared_logs(&self) -> Option<&'a RunLogCache> {
        self.shared_checks.map(|checks| &checks.logs)
    }

    /// A context whose requests have their own deadline and memory limit.
    pub fn with_deadline(&self, deadline: Duration) -> Self {
        Self { registry: self.registry.with_deadline(deadline), ..*self }
    }

    /// A context whose requests have their own memory limit, for one of many images.
    pub fn with_own_memory(&self) -> Self {
        self.with_memory_share(1)
    }

    /// A context with one of `parts` equal shares of the memory limit, for work on several images at a time.
    pub fn with_memory_share(&self, parts: usize) -> Self {
        Self { registry: self.registry.with_memory_share(parts), ..*self }
    }

    /// A context that reads with another client, such as the client of an origin that replaces its mirror.
    pub fn with_client(&self, registry: Registry) -> Self {
        Self { registry, ..*self }
    }

    /// A context that reads each repository at its own registry.
    fn without_mirrors(&self) -> Self {
        Self { registry: self.registry.with_mirrors(None), ..*self }
    }

    /// The client for the votes in `repository`. Only the repository of the image is read in its mirror: the mirror may
    /// lack a builder's repository, and with it a dissent.
    fn client_for_votes(&self, location: ImageRepositories<'_>, repository: &Repository) -> Registry {
        if repository == location.stored_in {
            self.registry.clone()
        } else {
            self.registry.with_mirrors(None)
        }
    }

    /// Fetches an image and its votes, and judges it.
    pub async fn fetch_and_judge(
        &self,
        location: ImageRepositories<'_>,
        image: RawManifest,
        expected: &ReleaseExpectations,
    ) -> Result<JudgedImage, Error> {
        let (mut parts, skipped) = self.fetch_image_parts(location, image).await?;
        self.judge_parts(location, &mut parts, &skipped, BTreeMap::new(), expected).await
    }

    /// Fetches an image and its votes, and does without the repositories in `names` that cannot be read.
    pub(super) async fn fetch_readable_votes(
        &self,
        repository: &Repository,
        image: RawManifest,
        expected: &ReleaseExpectations,
    ) -> Result<GatheredImage, Error> {
        let context = Self { are_names_optional: true, ..self.clone() };
        Ok(context.fetch_votes(repository, image, expected).await?.gathered)
    }

    /// The votes of [`Self::fetch_and_judge`], for a caller that decides by itself. Only an unreadable repository in `names`
    /// needs a verdict here.
    pub async fn fetch_votes(
        &self,
        repository: &Repository,
        image: RawManifest,
        expected: &ReleaseExpectations,
    ) -> Result<ReadVotes, Error> {
        let location = repository.into();
        let (mut parts, skipped) = self.fetch_image_parts(location, image).await?;
        if !self.origin_repositories(location).is_empty() {
            let judged = self.judge_parts(location, &mut parts, &skipped, BTreeMap::new(), expected).await?;
            return Ok(judged.into());
        }

        match find_withheld_vote_error(self.policy, repository, &skipped) {
            Some(error) => Err(error),
            None => {
                Ok(ReadVotes { gathered: self.verify_votes(location, &parts, &skipped), unread_origin: None })
            }
        }
    }

    /// The votes on an image that `tag` could name as its release, without their bundles.
    pub(super) async fn fetch_votes_for_tag(
        &self,
        repository: &Repository,
        tag: &Tag,
        image: RawManifest,
    ) -> Result<GatheredImage, Error> {
        let digest = image.digest;
        let expected = ReleaseExpectations::for_tagged_release(tag);
        let gather = Box::pin(async {
            self.fetch_votes(repository, image, &expected).await.map(|votes| votes.gathered)
        });

        let (candidate, evidence) = match self.shared_checks {
            Some(checks) => {
                checks.gather_once(&self.registry, &repository.at_tag(tag.clone()), digest, gather).await?
            }
            None => gather.await.map(|gathered| (gathered.candidate, gathered.evidence))?,
        };
        Ok(GatheredImage { candidate, evidence, verified_bundles: Vec::new() })
    }

    /// Fetches an image and its votes, without the repositories in `names`, for a caller that approves nothing.
    pub async fn fetch_verified_votes(
        &self,
        repository: &Repository,
        image: RawManifest,
    ) -> Result<GatheredImage, Error> {
        Ok(self.judge_without_origins(repository, image, &ReleaseExpectations::default()).await?.gathered)
    }

    /// Like [`Self::fetch_and_judge`], but the repositories in `names` are not read.
    pub async fn judge_without_origins(
        &self,
        repository: &Repository,
        image: RawManifest,
        expected: &ReleaseExpectations,
    ) -> Result<JudgedImage, Error> {
        let (parts, skipped) = self.fetch_image_parts(repository.into(), image).await?;
        self.judge_own_votes(repository.into(), &parts, &skipped, expected)
    }

    /// The first half of [`Self::fetch_and_judge`]: fetches manifests, configurations and bundles. It also returns the attached
    /// artifacts that cannot be votes.
    pub async fn fetch_image_parts(
        &self,
        location: ImageRepositories<'_>,
        image: RawManifest,
    ) -> Result<(ImageParts, Vec<BundleRejection>), Error> {
        self.policy.check_trusts(self.trusts)?;

        let mut parts = ImageParts::from_root(&image.media_type, image.bytes);
        let children = list_child_manifests(&parts, self.policy, location.judged_as);
        let mut repositories = self.vote_repositories(location.stored_in);
        repositories.remove(location.stored_in);

        let reads = children.iter().map(|child| {
            let votes = repositories
                .iter()
                .map(|repository| self.collect_required_votes(location, repository, child.digest));
            try_join(self.fetch_child(location, &parts, child), try_join_all(votes))
        });
        let found = join_until_error(reads.collect()).await?;

        let mut skipped = Vec::new();
        for (child, ((content, own_votes), further_votes)) in children.iter().zip(found) {
            for part in content {
                parts.add_child(part);
            }
            for collected in std::iter::once(own_votes).chain(further_votes) {
                for bundle in collected.bundles {
                    parts.add_bundle(bundle);
                }
                skipped.extend(to_rejections(collected.skipped, Some(child.digest)));
            }
        }
        Ok((parts, skipped))
    }

    /// The manifest, the configuration and the votes of one platform. They all come from the mirror, or all from the origin:
    /// the empty list of a registry without the image must not replace votes that could not be read.
    async fn fetch_child(
        &self,
        location: ImageRepositories<'_>,
        parts: &ImageParts,
        child: &Descriptor,
    ) -> Result<(Vec<ImagePart>, CollectedBundles), Error> {
        let repository = location.stored_in;
        let store = &ImageStore::Repository(repository.clone());
        let read = |client: Registry| {
            async move {
                let context = self.with_client(client);
                let content = read_manifest_and_config(&context.registry, store, parts, child);
                try_join(content, context.collect_votes(location, repository, child.digest)).await
            }
            .boxed()
        };

        let read_whole = |client| {
            read(client)
                .map_ok(|(content, votes)| (!lacks_manifest_or_config(&content)).then_some((content, votes)))
        };
        if self.registry.find_mirror(repository).is_some()
            && let Some(whole) = self.registry.read_mirror_or_origin(repository, read_whole).await?
        {
            return Ok(whole);
        }

        // If a part is absent, the decision names it.
        read(self.registry.clone()).await
    }

    /// The second half of [`Self::fetch_and_judge`], for callers that add or remove bundles first.
    ///
    /// It adds the votes in the repositories of the policy's `names` to `parts`: a copy does not get later dissents, and a
    /// pull-through cache can miss them. The bundles in `cached_bundles` come from earlier reads, and are added too.
    ///
    /// # Errors
    /// If a repository cannot be read, unless the verdict [stands](unread_votes::is_valid_without_unread_votes) without its votes.
    pub async fn judge_parts(
        &self,
        location: ImageRepositories<'_>,
        parts: &mut ImageParts,
        skipped: &[BundleRejection],
        cached_bundles: BTreeMap<Digest, Arc<[u8]>>,
        expected: &ReleaseExpectations,
    ) -> Result<JudgedImage, Error> {
        let with_own_votes = self.judge_own_votes(location, parts, skipped, expected)?;

        let own_count = parts.bundles.len();
        let needs_origin_votes = cached_bundles.is_empty()
            && !self.are_names_optional
            && !unread_votes::can_decide_locally(&with_own_votes.verdict);
        let mut client = if needs_origin_votes {
            self.registry.with_memory_share(1)
        } else {
            self.origin_wait.limit_client(&self.registry)
        };
        // The webhook has many reads at a time, and repeats one that exceeds its share with the whole limit.
        let is_in_share = self.origin_wait != OriginWait::Command && self.registry.has_memory_share();
        if is_in_share {
            client = client.within_memory_share_of(&self.registry);
        }

        let origins = self.origin_repositories(location);
        let failures =
            self.with_client(client).without_mirrors().add_origin_votes(location, &origins, parts).await;
        // An outage is the least severe failure, and that of the origin matters most among them.
        let unread = failures
            .into_iter()
            .min_by_key(|unread| (unread.failure.is_outage(), !unread.is_origin_of(&with_own_votes.verdict)));
        let unread = match unread {
            Some(unread) if is_in_share && self.registry.is_over_memory_limit() => {
                return Err(unread.into_error());
            }
            unread => unread,
        };
        parts.bundles.extend(cached_bundles);

        let mut with_all_votes = None;
        if parts.bundles.len() > own_count {
            with_all_votes = Some(self.verify_and_decide(location, parts, skipped, expected));
        }

        let verdict = &with_all_votes.as_ref().unwrap_or(&with_own_votes).verdict;
        let mirror = self.registry.find_mirror(location.stored_in);
        match unread {
            Some(unread)
                if !self.are_names_optional
                    && !unread_votes::is_valid_without_unread_votes(
                        verdict,
                        &with_own_votes.verdict,
                        mirror.as_ref().unwrap_or(location.stored_in),
                        &unread,
                    ) =>
            {
                Err(match mirror {
                    Some(mirror) if unread.repository == *location.stored_in => {
                        unread.into_mirror_error(&mirror)
                    }
                    _ => unread.into_error(),
                })
            }
            unread_origin => Ok(JudgedImage { unread_origin, ..with_all_votes.unwrap_or(with_own_votes) }),
        }
    }

    /// Whether any repository has a bundle that may be a vote on the image of one platform. Nothing is verified.
    pub async fn has_bundles(&self, repository: &Repository, image: Digest) -> Result<bool, Error> {
        let found = self.collect_votes_everywhere(repository, image).await?;
        Ok(found.iter().any(|collected| !collected.bundles.is_empty()))
    }

    /// Whether each repository has answered that it has no statement about any platform of an image. A bundle counts
    /// whoever has signed it, and also if the registry only lists it.
    pub async fn is_without_votes(
        &self,
        repository: &Repository,
        image: &RawManifest,
    ) -> Result<bool, Error> {
        let Some(subjects) = list_vote_subjects(&image.media_type, &image.bytes) else { return Ok(false) };

        let reads = subjects.into_iter().map(|subject| self.collect_votes_everywhere(repository, subject));
        let found = try_join_all(reads).await?;
        Ok(found
            .iter()
            .flatten()
            .all(|collected| collected.bundles.is_empty() && collected.skipped.is_empty()))
    }

    async fn collect_votes_everywhere(
        &self,
        repository: &Repository,
        image: Digest,
    ) -> Result<Vec<CollectedBundles>, Error> {
        let location = repository.into();
        let places = self.vote_repositories(repository).into_iter().chain(self.origin_repositories(location));
        try_join_all(places.map(|place| self.collect_votes(location, place, image))).await
    }

    /// The repositories that may have votes on an image of `repository`.
    pub fn vote_repositories<'r>(&'r self, repository: &'r Repository) -> BTreeSet<&'r Repository> {
        self.votes_from.iter().chain([repository]).collect()
    }

    /// Verifies the bundles of `parts`, and decides.
    fn verify_and_decide(
        &self,
        location: ImageRepositories<'_>,
        parts: &ImageParts,
        skipped: &[BundleRejection],
        expected: &ReleaseExpectations,
    ) -> JudgedImage {
        let gathered = self.verify_votes(location, parts, skipped);
        let verdict = self.decide(&gathered, expected);
        JudgedImage { gathered, verdict, unread_origin: None }
    }

    fn verify_votes(
        &self,
        location: ImageRepositories<'_>,
        parts: &ImageParts,
        skipped: &[BundleRejection],
    ) -> GatheredImage {
        let checks = self.shared_checks.filter(|_| SharedChecks::can_keep_bundles(parts));
        let verify = |bundle: &[u8]| {
            let verify = || verify_bundle_signer(bundle, self.policy, self.trusts);
            checks.map_or_else(verify, |checks| checks.verify_once(bundle, verify))
        };
        verify_image_parts_with(location.judged_as, parts, skipped.to_vec(), self.policy, verify)
    }

    /// Decides on votes that are verified already.
    pub fn decide(&self, gathered: &GatheredImage, expected: &ReleaseExpectations) -> Verdict {
        let GatheredImage { candidate, evidence, .. } = gathered;
        let policy = self.policy;
        let now = clock::now();

        match self.commit_hints {
            Some(hints) => {
                decide_promotion(&DecisionInput { policy, candidate, evidence, now, expected }, hints)
            }
            None => decide(policy, candidate, evidence, now, expected),
        }
    }

    /// Decides on the votes in `parts`, unless the registry has withheld one.
    pub fn judge_own_votes(
        &self,
        location: ImageRepositories<'_>,
        parts: &ImageParts,
        skipped: &[BundleRejection],
        expected: &ReleaseExpectations,
    ) -> Result<JudgedImage, Error> {
        if let Some(error) = find_withheld_vote_error(self.policy, location.judged_as, skipped) {
            return Err(error);
        }

        Ok(self.verify_and_decide(location, parts, skipped, expected))
    }

    /// The bundles in a repository of `--votes-from`. A builder's repository only exists after
    /// its first vote, and its name may be mistyped.
    async fn collect_required_votes(
        &self,
        location: ImageRepositories<'_>,
        repository: &Repository,
        image: Digest,
    ) -> Result<CollectedBundles, Error> {
        let collected = self.collect_votes(location, repository, image).await;
        if repository == location.judged_as {
            return collected;
        }

        match collected {
            Ok(collected) if collected.bundles.is_empty() => {
                Box::pin(self.registry.note_absent_vote_repository(repository)).await;
                Ok(collected)
            }
            // GHCR denies anonymous reads of an absent repository (bytecodealliance/wasm-pkg-tools#40).
            Err(error) if is_denied(&error) => {
                let situation = format!("`{repository}` is private, or its builder has not voted yet");
                Err(error.clone().hint(situation).add_hints_of(&error))
            }
            collected => collected,
        }
    }

    /// The bundles that one repository has for the image of one platform.
    async fn collect_votes(
        &self,
        location: ImageRepositories<'_>,
        repository: &Repository,
        image: Digest,
    ) -> Result<CollectedBundles, Error> {
        let slots = &self.policy.slots();
        let predicate_types = &accepted_predicate_types(self.policy, location.judged_as);
        let search = VoteSearch { repository, subject: image, slots, predicate_types };
        let unlisted = match self.purpose {
            VotePurpose::Check => UnlistedVotes::Read,
            VotePurpose::LastingResult => UnlistedVotes::Require,
        };
        Ok(self.client_for_votes(location, repository).read_votes(search, unlisted).await?)
    }

    /// The repositories in the policy's `names` that are not among the [places of votes](Self::vote_repositories), and the
    /// repository of the image if it was read in a mirror.
    fn origin_repositories<'r>(&'r self, location: ImageRepositories<'r>) -> BTreeSet<&'r Repository> {
        let already_read = self.vote_repositories(location.stored_in);
        let names = self
            .policy
            .rules_for_repository(location.judged_as)
            .into_iter()
            .flat_map(ImageRule::accepted_names);
        let mirrored = self.registry.find_mirror(location.stored_in).map(|_| location.stored_in);
        names
            .filter(|name| *name != location.judged_as && !already_read.contains(name))
            .chain(mirrored)
            .collect()
    }

    /// Adds the votes in the [origin repositories](Self::origin_repositories) to `parts`.
    /// Returns the failures to read them.
    async fn add_origin_votes(
        &self,
        location: ImageRepositories<'_>,
        origins: &BTreeSet<&Repository>,
        parts: &mut ImageParts,
    ) -> Vec<UnreadVotes> {
        if origins.is_empty() {
            return Vec::new();
        }

        let mut reads = Vec::new();
        for image in list_child_manifests(parts, self.policy, location.judged_as) {
            for &origin in origins {
                let read = self.collect_votes(location, origin, image.digest).boxed();
                reads.push(async move { (origin, self.registry.read_unless_silent(origin, read).await) });
            }
        }

        let results = join_all(reads).await;
        let is_out_of_time = self.origin_wait == OriginWait::Command && self.registry.time_left().is_zero();

        let mut failures = Vec::new();
        for (origin, result) in results {
            match result {
                Ok(collected) => {
                    for bundle in collected.bundles {
                        parts.add_bundle(bundle);
                    }
                    let skipped: Vec<_> = to_rejections(collected.skipped, None).collect();
                    if let Some(failure) = find_withheld_vote_error(self.policy, location.judged_as, &skipped)
                    {
                        failures.push(UnreadVotes { repository: origin.clone(), failure, is_out_of_time });
                    }
                }
                Err(failure) => {
                    failures.push(UnreadVotes { repository: origin.clone(), failure, is_out_of_time });
                }
            }
        }
        failures
    }
}

/// Attached artifacts that cannot be votes, as a verdict lists them.
fn to_rejections(
    skipped: Vec<SkippedManifest>,
    manifest: Option<Digest>,
) -> impl Iterator<Item = BundleRejection> {
    skipped.into_iter().map(move |SkippedManifest { digest, reason, detail }| BundleRejection {
        bundle: digest,
        reason,
        detail,
        signer: None,
        manifest,
    })
}
