//! `audit`: checks the images of Kubernetes objects as the webhook would.

pub(crate) mod cluster_pods;
pub(crate) mod upgrade;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use quorate_admission::policies::PolicySettings;
use quorate_clients::registry::Registry;
use quorate_cluster::{
    AdmissionDecision, ByProject, ClusterSettings, ImageUse, RepositoryAdmission, RunningImageId, Workload,
};
use quorate_judge::image_parts::resolve_current_digest;
use quorate_report::audit::{AuditResult, AuditedImage};
use quorate_report::verdict::{VerdictNoteCode, VerifiedImage, describe_verdict};
use quorate_system::clock;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Repository, TagOrDigest};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use super::parent_index::{find_parent_indexes, is_refused_as_platform_image};
use super::verify::{CheckRequest, check_images};
use quorate_judge::answer::answer_from_error;

/// The time limit for one image. A rate limit can require a pause of a minute, and a release log only gets half of this time.
const IMAGE_TIMEOUT: Duration = Duration::from_secs(150);
/// How many tags are resolved concurrently.
const MAX_CONCURRENT_TAGS: usize = 8;
/// How many projects are checked concurrently. Each has the memory limit of a run.
const MAX_CONCURRENT_PROJECTS: usize = 4;

/// The settings of the cluster.
#[derive(Debug, Clone, Copy)]
pub(crate) struct AuditRules<'a> {
    /// The policy.
    pub(crate) policy: &'a Policy,
    /// The `cluster.toml`, if there is one.
    pub(crate) cluster: Option<&'a ClusterSettings>,
    /// The trusted roots of the policy.
    pub(crate) trusts: &'a NamedTrusts,
}

/// A policy of a cluster with its trusts.
pub(crate) struct TrustedPolicy<'a> {
    pub(crate) settings: &'a PolicySettings,
    pub(crate) trusts: NamedTrusts,
    /// Why `trusts` is empty. The images that need votes are then undecided, and exemptions still apply.
    pub(crate) root_failure: Option<Error>,
}

impl<'a> TrustedPolicy<'a> {
    pub(crate) fn new(settings: &'a PolicySettings, trusts: Result<NamedTrusts, Error>) -> Self {
        Self { settings, root_failure: trusts.as_ref().err().cloned(), trusts: trusts.unwrap_or_default() }
    }

    pub(crate) fn to_rules(&self) -> AuditRules<'_> {
        AuditRules {
            policy: &self.settings.policy,
            cluster: self.settings.cluster.as_ref(),
            trusts: &self.trusts,
        }
    }

    pub(crate) fn to_request(&self, image: &ImageName) -> Result<CheckRequest, Error> {
        if let Some(failure) = &self.root_failure {
            return Err(failure.clone());
        }
        let further_vote_repositories = self.settings.votes_from.clone();
        Ok(CheckRequest { further_vote_repositories, ..CheckRequest::new(image.clone()) })
    }
}

/// Where the audited objects come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ObjectSource {
    ApiServer,
    /// Their author can invent a `status`.
    Manifests,
}

/// An image to check: its name in an object, and the running image if there is one.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct AuditedImageKey {
    /// The reference, or an invalid name with its error.
    image: Result<ImageName, (String, String)>,
    running: Option<RunningImageId>,
    /// Whether the name in a Pod's spec must pass in addition to its running image (invariant 12).
    checks_name: bool,
}

impl AuditedImageKey {
    fn from_use(image_use: &ImageUse, source: ObjectSource) -> Self {
        let image = match &image_use.image {
            Ok(reference) => Ok(ImageName::new(reference.clone(), &image_use.written)),
            Err(error) => Err((image_use.written.clone(), error.to_string())),
        };
        let checks_name =
            image_use.can_start || (image_use.running.is_some() && source == ObjectSource::Manifests);
        Self { image, running: image_use.running.clone(), checks_name }
    }

    /// The additional check of the name, if `kubectl apply` can start the image.
    fn to_check_by_name(&self) -> Option<Self> {
        self.checks_name.then(|| Self { image: self.image.clone(), running: None, checks_name: false })
    }
}

/// Checks each distinct image of the workloads. Only contacts repositories that the policy names. `build_request`
/// creates the verification request for an image.
pub(crate) async fn check_workloads<'a>(
    registry: &Registry,
    rules: impl Into<ByProject<AuditRules<'a>>>,
    workloads: Vec<Workload>,
    source: ObjectSource,
    build_request: impl Fn(&ImageName) -> Result<CheckRequest, Error>,
) -> AuditResult {
    let rules = rules.into();
    let cluster = rules.others().cluster;
    let registry = &registry.with_mirrors(cluster);
    let to_key = |image_use: &ImageUse| AuditedImageKey::from_use(image_use, source);

    let mut by_project = BTreeMap::new();
    for check in workloads.iter().flat_map(|one| &one.uses).map(to_key) {
        let own =
            *check.image.as_ref().map_or(rules.others(), |image| rules.select(&image.reference.repository));
        let project = own.cluster.and_then(ClusterSettings::project_name);
        by_project.entry(project).or_insert((own, BTreeSet::new())).1.insert(check);
    }

    // A project whose vote repository hangs must not use up the time of its neighbours.
    let mut project_checks = Vec::new();
    for (own, checks) in by_project.into_values() {
        project_checks.push(Box::pin(check_project(registry, own, checks, &build_request)));
    }
    let mut project_results = stream::iter(project_checks).buffer_unordered(MAX_CONCURRENT_PROJECTS);
    let mut reports = BTreeMap::new();
    let mut judged_by_name = BTreeMap::new();
    while let Some(project) = project_results.next().await {
        reports.extend(project.reports);
        judged_by_name.extend(project.results);
    }
    let (checks, images): (Vec<_>, Vec<_>) = reports.into_iter().unzip();

    let positions: BTreeMap<&AuditedImageKey, usize> = checks.iter().zip(0..).collect();
    let position_of = |image_use: &ImageUse| positions.get(&to_key(image_use)).copied().unwrap_or_default();
    let workloads = workloads.into_iter().map(|workload| {
        let image_positions = workload.uses.iter().map(position_of).collect();
        (workload, image_positions)
    });

    let mut judged = BTreeMap::new();
    for (image, result) in &judged_by_name {
        judged.entry(image.reference.clone()).or_insert_with(|| result.clone());
    }
    let digests = rules.hash_policies(|rules| rules.policy.digest());
    AuditResult {
        policy: digests.combined,
        projects: digests.projects,
        cluster: cluster.map(ClusterSettings::digest),
        workloads: workloads.collect(),
        images,
        judged,
        judged_by_name,
        unchecked: BTreeMap::new(),
    }
}

/// The answers for the images of one policy, and the verdicts that have led to them.
struct ProjectAudit {
    reports: Vec<(AuditedImageKey, AuditedImage)>,
    results: BTreeMap<ImageName, Result<VerifiedImage, Error>>,
}

async fn check_project(
    registry: &Registry,
    rules: AuditRules<'_>,
    checks: BTreeSet<AuditedImageKey>,
    build_request: impl Fn(&ImageName) -> Result<CheckRequest, Error>,
) -> ProjectAudit {
    let mut auditor = ImageAuditor {
        registry,
        rules,
        build_request,
        results: BTreeMap::new(),
        parents: BTreeMap::new(),
        unread_tags: BTreeMap::new(),
    };

    let by_name: Vec<AuditedImageKey> = checks.iter().filter_map(AuditedImageKey::to_check_by_name).collect();
    let first_images =
        checks.iter().chain(&by_name).filter_map(|check| auditor.select_image_to_judge(check)).collect();
    auditor.judge_all(first_images).await;

    let named_images = checks.iter().filter_map(|check| auditor.select_named_index(check)).collect();
    auditor.judge_all(named_images).await;
    auditor.judge_parent_indexes(&checks).await;

    auditor.resolve_tags_with_exemptions().await;
    let current_tags = auditor.resolve_running_tags(&checks).await;
    let reports = checks.into_iter().map(|check| {
        let report = auditor.to_image_report(&check, &current_tags);
        (check, report)
    });
    ProjectAudit { reports: reports.collect(), results: auditor.results }
}

/// What the tag of a running image names now.
#[derive(Clone, Copy)]
enum TagState {
    NoKnownChange,
    Gone,
    At(Digest),
}

/// The decision on an image, with its reason.
struct AuditAnswer<'a> {
    /// The image whose result led to the decision, if there is one.
    judged_as: Option<&'a ImageName>,
    decision: AdmissionDecision,
    detail: String,
}

impl AuditAnswer<'_> {
    fn undecided(kind: ErrorKind, detail: String) -> Self {
        Self { judged_as: None, decision: AdmissionDecision::Undecided(kind), detail }
    }
}

struct ImageAuditor<'a, F> {
    registry: &'a Registry,
    rules: AuditRules<'a>,
    build_request: F,
    results: BTreeMap<ImageName, Result<VerifiedImage, Error>>,
    /// For the image of one platform, the indexes that contain it. They are judged under the same pinned tag.
    parents: BTreeMap<ImageName, Vec<ImageName>>,
    /// The tags whose votes cannot be read, if they may point to an exempt digest.
    unread_tags: BTreeMap<ImageName, TagState>,
}

impl<F: Fn(&ImageName) -> Result<CheckRequest, Error>> ImageAuditor<'_, F> {
    /// Judges the images that were not judged before.
    async fn judge_all(&mut self, mut images: BTreeSet<ImageName>) {
        images.retain(|image| !self.results.contains_key(image));
        let requests = images.iter().map(&self.build_request);

        let AuditRules { policy, trusts, .. } = self.rules;
        let answers = check_images(self.registry, policy, trusts, requests.collect(), IMAGE_TIMEOUT).await;
        self.results.extend(images.into_iter().zip(answers));
    }

    fn admission_for<'i>(&'i self, image: &'i ImageName) -> RepositoryAdmission<'i> {
        let AuditRules { policy, cluster, .. } = self.rules;
        RepositoryAdmission { policy, cluster, repository: &image.reference.repository, now: clock::now() }
    }

    /// The image to judge first. A running digest has priority over the tag, which may have moved. A version in that tag
    /// must still fit (invariant 32).
    fn select_image_to_judge(
        &self,
        AuditedImageKey { image, running, .. }: &AuditedImageKey,
    ) -> Option<ImageName> {
        let image = image.as_ref().ok()?;
        let known_digest = find_known_digest(image, running.as_ref());
        if self.admission_for(image).decide_without_votes(known_digest).is_some() {
            return None;
        }

        match running {
            Some(RunningImageId::Other(_)) => None,
            Some(RunningImageId::Image(digest)) => Some(ImageName {
                reference: image.reference.repository.at_digest(*digest),
                pinned_tag: image.tag().cloned(),
            }),
            _ => Some(image.clone()),
        }
    }

    /// The image that the object names, if the running digest belongs to a single platform.
    fn select_named_index(&self, check: &AuditedImageKey) -> Option<ImageName> {
        let first = self.results.get(&self.select_image_to_judge(check)?)?.as_ref().ok()?;
        if is_refused_as_platform_image(first) { check.image.clone().ok() } else { None }
    }

    /// Finds the indexes of images of one platform that are not in the image that the object names, and judges them.
    async fn judge_parent_indexes(&mut self, checks: &BTreeSet<AuditedImageKey>) {
        let mut platform_images: BTreeMap<&Repository, BTreeMap<ImageName, Digest>> = BTreeMap::new();
        for check in checks {
            if let Ok(image) = &check.image
                && let Some((name, Ok(part))) = self.find_result(check, image)
                && is_refused_as_platform_image(part)
            {
                platform_images
                    .entry(&image.reference.repository)
                    .or_default()
                    .insert(name.clone(), part.verdict.digest);
            }
        }

        for (repository, parts) in platform_images {
            let registry = self.registry.with_deadline(IMAGE_TIMEOUT.min(self.registry.time_left()));
            let digests: BTreeSet<Digest> = parts.values().copied().collect();
            let indexes = find_parent_indexes(&registry, repository, &digests).await;

            for (name, part) in parts {
                let to_name = |index: &Digest| ImageName {
                    reference: repository.at_digest(*index),
                    pinned_tag: name.pinned_tag.clone(),
                };
                let parents: Vec<ImageName> = indexes.get(&part).into_iter().flatten().map(to_name).collect();
                self.judge_all(parents.iter().cloned().collect()).await;
                self.parents.insert(name, parents);
            }
        }
    }

    /// The index that contains the image of one platform: an approved one, if there is any.
    fn find_parent_index(
        &self,
        platform_image: &ImageName,
    ) -> Option<(&ImageName, &Result<VerifiedImage, Error>)> {
        let parents = || self.parents.get(platform_image).into_iter().flatten();
        let is_approved = |index: &&ImageName| {
            self.results.get(*index).is_some_and(|found| {
                found.as_ref().is_ok_and(|verified| verified.verdict.approval().is_some())
            })
        };
        self.results.get_key_value(parents().find(is_approved).or_else(|| parents().next())?)
    }

    /// Resolves the tags from which running images were started. Tags that cannot be read are left out.
    async fn resolve_running_tags(
        &self,
        checks: &BTreeSet<AuditedImageKey>,
    ) -> BTreeMap<ImageName, TagState> {
        let tags: BTreeSet<ImageName> =
            checks.iter().filter_map(|check| self.select_tag_to_resolve(check)).collect();
        self.resolve_tags(tags).await
    }

    /// An exempt digest needs no votes, but the error of a tag does not tell its digest.
    async fn resolve_tags_with_exemptions(&mut self) {
        let exemptions = self.rules.cluster.iter().flat_map(|cluster| cluster.exemptions());
        let digests: Vec<Digest> = exemptions.filter_map(|exemption| exemption.digest).collect();
        let may_be_exempt = |image: &&ImageName| {
            let is_exempt =
                |digest: &Digest| self.admission_for(image).decide_without_votes(Some(*digest)).is_some();
            image.resolved_tag().is_some() && digests.iter().any(is_exempt)
        };

        let unread = self.results.iter().filter(|(_, result)| result.is_err()).map(|(image, _)| image);
        let tags = unread.filter(may_be_exempt).cloned().collect();
        self.unread_tags = self.resolve_tags(tags).await;
    }

    async fn resolve_tags(&self, tags: BTreeSet<ImageName>) -> BTreeMap<ImageName, TagState> {
        let resolutions = stream::iter(tags).map(|tag| async {
            let registry = self.registry.with_deadline(IMAGE_TIMEOUT.min(self.registry.time_left()));
            let digest = resolve_current_digest(&registry, &tag.reference).await;
            Some((tag, digest.ok()?.map_or(TagState::Gone, TagState::At)))
        });
        resolutions.buffered(MAX_CONCURRENT_TAGS).filter_map(async |known| known).collect().await
    }

    /// The tag from which a running image was started, unless the tag was judged already.
    fn select_tag_to_resolve(&self, check: &AuditedImageKey) -> Option<ImageName> {
        let AuditedImageKey { image: Ok(image), running: Some(RunningImageId::Image(_)), .. } = check else {
            return None;
        };

        let is_judged_tag = image.resolved_tag().is_some() && self.select_image_to_judge(check).is_some();
        (is_judged_tag && !self.results.contains_key(image)).then(|| image.clone())
    }

    fn to_image_report(
        &self,
        check: &AuditedImageKey,
        current_tags: &BTreeMap<ImageName, TagState>,
    ) -> AuditedImage {
        let AuditedImageKey { image, running, .. } = check;
        let tag_state = match image {
            Ok(image) => self.find_tag_state(image, running.as_ref(), current_tags),
            Err(_) => TagState::NoKnownChange,
        };

        let AuditAnswer { judged_as, decision, detail } = match image {
            Ok(image) => self.answer_with_name_check(check, image),
            Err((_, detail)) => AuditAnswer::undecided(ErrorKind::Request, detail.clone()),
        };

        let note = match (running, tag_state) {
            (Some(RunningImageId::Image(digest)), TagState::At(now)) if now != *digest => {
                Some(format!("its tag names {now} now: the next Pod runs that image"))
            }
            (_, TagState::Gone) => Some("its tag is gone: the next Pod may not start".to_owned()),
            _ => None,
        };

        AuditedImage {
            image: image
                .as_ref()
                .map_or_else(|(written, _)| written.clone(), |image| image.reference.to_string()),
            written_name: image.as_ref().ok().cloned(),
            project: self.rules.cluster.and_then(ClusterSettings::project_name).map(str::to_owned),
            running: running.clone(),
            answer: decision,
            detail,
            notes: note.into_iter().collect(),
            by: judged_as.map(|image| image.reference.clone()),
            pinned_tag: judged_as.and_then(|image| image.pinned_tag.clone()),
        }
    }

    fn find_tag_state(
        &self,
        image: &ImageName,
        running: Option<&RunningImageId>,
        current_tags: &BTreeMap<ImageName, TagState>,
    ) -> TagState {
        // The result for `IMAGE:TAG@DIGEST` does not show where the tag points.
        if image.resolved_tag().is_none() {
            return TagState::NoKnownChange;
        }

        match (self.results.get(image), running) {
            (Some(Ok(named)), Some(RunningImageId::Image(digest)))
                if !named.config_digests.contains_key(digest) =>
            {
                TagState::At(named.verdict.digest)
            }
            _ => current_tags.get(image).copied().unwrap_or(TagState::NoKnownChange),
        }
    }

    /// The answer for the running image. If it is allowed, the image that its name would start must be allowed too.
    fn answer_with_name_check(&self, check: &AuditedImageKey, image: &ImageName) -> AuditAnswer<'_> {
        let running = self.answer_single_check(check, image);
        if !running.decision.is_allowed() {
            return running;
        }
        let Some(by_name) = check.to_check_by_name() else { return running };

        let AuditAnswer { judged_as, decision, detail } = self.answer_single_check(&by_name, image);
        if decision.is_allowed() {
            return running;
        }

        let detail =
            format!("the image in `status` passes, but a new Pod would use the name in `spec`: {detail}");
        AuditAnswer { judged_as, decision, detail }
    }

    fn answer_single_check(&self, check: &AuditedImageKey, image: &ImageName) -> AuditAnswer<'_> {
        let running = check.running.as_ref();
        let digest = match (running, self.unread_tags.get(image)) {
            (None, Some(TagState::At(digest))) => Some(*digest),
            _ => find_known_digest(image, running),
        };
        if let Some((decision, detail)) = self.admission_for(image).decide_without_votes(digest) {
            return AuditAnswer { judged_as: None, decision, detail };
        }

        let undecided = |detail: String| AuditAnswer::undecided(ErrorKind::Undecided, detail);
        if let Some(RunningImageId::Other(id)) = running {
            return undecided(format!("the node reports the image ID `{id}`, which is not a digest"));
        }
        let Some((judged_as, result)) = self.find_result(check, image) else {
            let detail = "the node reports only the config digest, and the image that the object \
                       names now has another config";
            return undecided(detail.to_owned());
        };

        let (decision, detail) = match result {
            Err(error) => answer_from_error(error),
            Ok(verified) if is_refused_as_platform_image(verified) && judged_as != image => {
                return undecided(
                    "the node only names the image of one platform, and no tag names an index that contains it".to_owned(),
                );
            }
            Ok(verified) => {
                let is_origin_unread = verified.notes.contains(&VerdictNoteCode::OriginUnread);
                let mut reason = describe_verdict(&verified.verdict, is_origin_unread);
                if is_refused_as_platform_image(verified)
                    && let Some((ImageName { reference: index, .. }, _)) = self.find_parent_index(judged_as)
                {
                    reason = format!("{reason}; it is the image of one platform: name the index, `{index}`");
                }
                self.admission_for(image).decide_judged_image(
                    verified.verdict.digest,
                    verified.release.as_ref(),
                    reason,
                )
            }
        };
        AuditAnswer { judged_as: Some(judged_as), decision, detail }
    }

    /// The judged image and its result. `None` if no judged image matches the running image.
    fn find_result(
        &self,
        check: &AuditedImageKey,
        image: &ImageName,
    ) -> Option<(&ImageName, &Result<VerifiedImage, Error>)> {
        let first = self.results.get_key_value(&self.select_image_to_judge(check)?)?;
        let named = self.results.get_key_value(image);
        let contains_running = |verified: &VerifiedImage| match &check.running {
            Some(RunningImageId::Image(digest)) => verified.config_digests.contains_key(digest),
            Some(RunningImageId::Config(config)) => {
                verified.config_digests.values().any(|listed| listed == config)
            }
            _ => true,
        };

        match (first, &check.running) {
            ((judged_as, Ok(part)), Some(RunningImageId::Image(_)))
                if is_refused_as_platform_image(part) && judged_as != image =>
            {
                let named = named.filter(|(_, whole)| whole.as_ref().is_ok_and(contains_running));
                named.or_else(|| self.find_parent_index(judged_as)).or(Some(first))
            }
            ((_, Ok(verified)), Some(RunningImageId::Config(_))) if !contains_running(verified) => None,
            _ => Some(first),
        }
    }
}

/// The digest of an image, if it is known without a registry request.
fn find_known_digest(image: &ImageName, running: Option<&RunningImageId>) -> Option<Digest> {
    match (running, &image.reference.target) {
        (Some(RunningImageId::Image(digest)), _) | (_, TagOrDigest::Digest(digest)) => Some(*digest),
        _ => None,
    }
}
