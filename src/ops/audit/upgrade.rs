//! `webhook check`: finds the images of Pods and workloads that new settings of the webhook would refuse.
//!
//! During an outage, an administrator must be able to raise `stale` or to add an exemption. So an outage is no finding, and
//! the images are compared by the votes that the webhook has kept. Only an image that loses its exemption must be readable.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use quorate_admission::policies::{ClusterPolicies, PolicySettings, ProjectReader};
use quorate_admission::vote_store::fetch_kept_parts;
use quorate_clients::kubernetes::pods::{NamespaceFilter, visit_unfinished_pods};
use quorate_clients::kubernetes::workloads::{fetch_checked_namespaces, visit_workloads};
use quorate_clients::kubernetes::{KubernetesClient, ResourceCollection};
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::policy_trusts::locate_trusted_roots;
use quorate_clients::sigstore::trust::{BuiltInInstance, TrustedRootLocation};
use quorate_cluster::ended_protections::list_ended_protections;
use quorate_cluster::install::WEBHOOK_NAME;
use quorate_cluster::listed_object::{ListedObject, NeededImages};
use quorate_cluster::name::expand_image_name;
use quorate_cluster::namespaces::find_enforcement_mode;
use quorate_cluster::upgrade::{InstalledWebhook, adds_withdrawal_or_revocation};
use quorate_cluster::{
    AdmissionDecision, ByProject, ClusterSettings, EnforcementMode, ImageCoverage, ImageUse, RunningImageId,
    Workload, find_image_coverage,
};
use quorate_report::webhook::{AffectedImage, UpgradeFindings};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest};
use quorate_verify::policy::Policy;
use tokio::time::{Instant, timeout_at};

use super::{ObjectSource, TrustedPolicy, check_workloads};
use crate::ops::verify::{CheckRequest, VerifySource};

/// The settings that decide which images a webhook admits.
pub(crate) struct ComparedSettings(pub(crate) ClusterPolicies);

/// An image that Pods or workloads need.
pub(crate) struct RunningImage {
    image_use: ImageUse,
    namespaces: BTreeSet<String>,
}

impl RunningImage {
    /// This image, named by its digest. `None` if only a tag is known.
    fn to_pinned(&self) -> Option<Self> {
        let image = self.image_use.image.as_ref().ok()?;
        let ((Some(RunningImageId::Image(digest)), _) | (_, TagOrDigest::Digest(digest))) =
            (&self.image_use.running, &image.target)
        else {
            return None;
        };

        let image = Ok(image.repository.at_digest(*digest));
        let image_use = ImageUse { image, running: None, ..self.image_use.clone() };
        Some(Self { image_use, namespaces: self.namespaces.clone() })
    }

    /// Whether only a tag is known, and the `new` settings end the exemption of a digest to which it may point.
    fn may_lose_exemption(&self, installed: &ComparedSettings, new: &ComparedSettings) -> bool {
        let (Ok(Reference { repository, .. }), None) = (&self.image_use.image, self.to_pinned()) else {
            return false;
        };

        let exemptions = installed.0.others().cluster.iter().flat_map(ClusterSettings::exemptions);
        let mut digests = exemptions.filter_map(|exemption| exemption.digest);
        digests.any(|digest| installed.exempts(repository, digest) && !new.exempts(repository, digest))
    }
}

impl ComparedSettings {
    /// The settings of an installed webhook.
    pub(crate) fn from_installed(installed: &InstalledWebhook, plain_http: &[String]) -> Result<Self, Error> {
        Self::parse_installed(installed, plain_http)
            .map_err(|why| Error::undecided(format!("the installed settings are invalid: {why}")))
    }

    fn parse_installed(installed: &InstalledWebhook, plain_http: &[String]) -> Result<Self, String> {
        let read_text = |option: &str| {
            let bytes = installed.read_option_file(option);
            bytes.map(|bytes| bytes.map(|bytes| String::from_utf8_lossy(&bytes).into_owned()))
        };

        let cluster_text = read_text("--cluster")?;
        let with_projects = cluster_text.as_deref().map(ClusterSettings::parse_with_projects).transpose();
        if let Some(cluster) = &with_projects.map_err(|error| error.to_string())?.flatten() {
            let read = ProjectReader { cluster, default_root: None, plain_http }
                .read_all(|path| installed.read_file(path));
            return read.map(|(policies, _)| Self(policies)).map_err(|error| error.to_string_with_causes());
        }

        let policy = read_text("--policy")?.unwrap_or_default();
        let policy =
            Policy::parse(&policy, |path| installed.read_file(path)).map_err(|error| error.to_string())?;
        let cluster = cluster_text.map(|text| ClusterSettings::parse(&text, &policy));
        let cluster = cluster.transpose().map_err(|error| error.to_string())?;

        let root = locate_installed_root(installed)?;
        let trust_sources = locate_trusted_roots(&policy, || Ok(root.clone()), plain_http)
            .map_err(|error| error.to_string())?;
        let votes_from = ["--votes-from", "--evidence-from"]
            .into_iter()
            .flat_map(|name| installed.list_option_values(name))
            .map(str::parse);
        let votes_from =
            votes_from.collect::<Result<Vec<Repository>, _>>().map_err(|error| error.to_string())?;

        Ok(Self(PolicySettings { policy, cluster, trust_sources, votes_from }.into()))
    }

    /// Whether a webhook with these settings has a copy of each TUF repository that the `new` policy needs.
    pub(crate) fn has_tuf_repositories_of(&self, new: &PolicySettings) -> bool {
        new.list_tuf_sources()
            .all(|(source, _)| self.0.values().any(|one| one.trust_sources.contains(source)))
    }

    /// A sentence for each protection of the `installed` settings that these settings end.
    pub(crate) fn list_ended_protections(&self, installed: &Self) -> BTreeSet<String> {
        let [installed, new] =
            [installed, self].map(|all| all.0.map(|one| (&one.policy, one.cluster.as_ref())));
        list_ended_protections(&installed, &new, clock::now())
    }

    /// Whether the installed policy that judges `image` gets a further withdrawal or revocation.
    ///
    /// A policy that is new to a repository has a history of both, which is not meant for the images that run.
    pub(crate) fn is_urgent_for(&self, image: &str, installed: &Self) -> bool {
        let Ok(Reference { repository, .. }) = expand_image_name(image) else { return false };
        let [before, new] = [installed, self].map(|all| all.0.select(&repository));
        let coverage =
            find_image_coverage(&before.policy, before.cluster.as_ref(), &repository, None, clock::now());

        matches!(coverage, ImageCoverage::Judged)
            && before.project_name() == new.project_name()
            && adds_withdrawal_or_revocation(&before.policy, &new.policy)
    }

    /// Whether these settings add a withdrawal or a revocation to the `installed` ones, and change nothing else. No image in
    /// use could stop such an upgrade.
    pub(crate) fn only_adds_withdrawals_to(&self, installed: &Self) -> bool {
        let [cluster, installed_cluster] = [self, installed].map(|all| all.0.others().cluster.as_ref());
        let pairs = || installed.0.values().zip(self.0.values());
        let has_same_rules = |(before, new): (&PolicySettings, &PolicySettings)| {
            before.policy.is_same_except_for_withdrawals(&new.policy)
                && before.votes_from == new.votes_from
                && before.trust_sources.iter().cloned().eq(new.trust_sources.iter().map(to_installed_root))
        };

        ClusterSettings::have_same_effect(cluster, installed_cluster)
            && pairs().all(has_same_rules)
            && pairs().any(|(before, new)| adds_withdrawal_or_revocation(&before.policy, &new.policy))
    }

    pub(crate) fn enforces(&self, namespace: &str) -> bool {
        find_enforcement_mode(self.0.others().cluster.as_ref(), namespace) == EnforcementMode::Enforce
    }

    fn exempts(&self, repository: &Repository, digest: Digest) -> bool {
        let PolicySettings { policy, cluster, .. } = self.0.select(repository);
        let coverage = find_image_coverage(policy, cluster.as_ref(), repository, Some(digest), clock::now());
        matches!(coverage, ImageCoverage::Exempt(_))
    }
}

/// Reads the objects of the webhook in `namespace`. `None` before the first installation.
pub(crate) async fn fetch_installed_webhook(
    client: &KubernetesClient,
    namespace: &str,
) -> Result<Option<InstalledWebhook>, Error> {
    let fetch = async |group: &str, plural: &str| {
        let collection = ResourceCollection::new(group, Some(namespace), plural);
        let found = client.get(&collection, WEBHOOK_NAME).await;
        found.map_err(|error| {
            Error::undecided(format!("cannot read `{plural}/{WEBHOOK_NAME}`")).caused_by(error)
        })
    };

    let Some(deployment) = fetch("apis/apps/v1", "deployments").await? else { return Ok(None) };
    let config_map = fetch("api/v1", "configmaps").await?.unwrap_or_default();
    Ok(Some(InstalledWebhook { deployment, config_map }))
}

/// A trusted root as an installed webhook has it: with the content of its file.
fn to_installed_root(root: &TrustedRootLocation) -> TrustedRootLocation {
    let content = match root {
        TrustedRootLocation::File(path) => files::read_file(path).ok(),
        TrustedRootLocation::CommittedFile(_, content) => Some(content.clone()),
        _ => None,
    };
    content.map_or_else(|| root.clone(), TrustedRootLocation::Json)
}

/// The trusted root that the options of the installed webhook name.
fn locate_installed_root(installed: &InstalledWebhook) -> Result<Option<TrustedRootLocation>, String> {
    if let Some(json) = installed.read_option_file("--trusted-root")? {
        return Ok(Some(TrustedRootLocation::Json(json)));
    }
    if let Some(url) = installed.list_option_values("--tuf-url").first() {
        let url = url.parse().map_err(|_| format!("`{url}` is not a URL"))?;
        let root = installed.read_option_file("--tuf-root")?.unwrap_or_default();
        return Ok(Some(TrustedRootLocation::Tuf { url, root }));
    }

    let is_staging = installed.list_option_values("--trust") == ["staging"];
    Ok(is_staging.then_some(TrustedRootLocation::Instance(BuiltInInstance::Staging)))
}

/// The images that Pods and workloads need, in the namespaces that a webhook in `own_namespace` checks. If only workloads
/// cannot be listed, it also returns that failure.
pub(crate) async fn list_needed_images(
    client: &KubernetesClient,
    installed: &ComparedSettings,
    own_namespace: &str,
    namespace_selector: Option<&str>,
    left_out: &[String],
) -> Result<(Vec<RunningImage>, Option<Error>), Error> {
    let namespaces = fetch_checked_namespaces(client, own_namespace, namespace_selector).await?;

    let mut needed = NeededImages::default();
    let mut images = BTreeMap::new();
    let mut add_object = |object: ListedObject| {
        if !namespaces.contains(object.namespace()) || left_out.iter().any(|name| name == object.namespace())
        {
            return;
        }

        let has_rule = |repository: &Repository| {
            installed.0.select(repository).policy.find_image_rule(repository).is_some()
        };
        for image_use in needed.select(&object, has_rule) {
            let key = (image_use.written.clone(), image_use.running.clone());
            let image_use = ImageUse { can_start: false, ..image_use.clone() };
            let image = images.entry(key).or_insert(RunningImage { image_use, namespaces: BTreeSet::new() });
            image.namespaces.insert(object.namespace().to_owned());
        }
    };

    visit_unfinished_pods(client, &NamespaceFilter::default(), &mut add_object).await?;
    let listed = visit_workloads(client, &mut add_object).await;
    Ok((images.into_values().collect(), listed.err()))
}

/// Judges images by one set of settings.
pub(crate) struct SettingsJudge<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) settings: &'a ComparedSettings,
    pub(crate) policies: &'a ByProject<TrustedPolicy<'a>>,
    /// The time limit of each call of [`Self::judge`].
    pub(crate) time_limit: Duration,
}

impl SettingsJudge<'_> {
    /// The answer for each image, in their order, and whether all were judged within the time limit.
    async fn judge(&self, images: &[&RunningImage], source: &VerifySource) -> (Vec<AffectedImage>, bool) {
        let build_request = |image: &ImageName| {
            let request = self.policies.select(&image.reference.repository).to_request(image)?;
            Ok(CheckRequest { source: source.clone(), ..request })
        };

        let registry = self.registry.with_deadline(self.time_limit);
        let rules = self.policies.map(TrustedPolicy::to_rules);
        let uses = images.iter().map(|image| image.image_use.clone()).collect();
        let workloads = vec![Workload { uses, ..Workload::default() }];
        let audit =
            Box::pin(check_workloads(&registry, rules, workloads, ObjectSource::ApiServer, build_request))
                .await;

        let answers = audit.image_uses().zip(images).map(|((image_use, audited), image)| AffectedImage {
            image: image_use.written.clone(),
            answer: audited.answer,
            detail: audited.detail.clone(),
            namespaces: image.namespaces.iter().cloned().collect(),
        });
        (answers.collect(), !registry.time_left().is_zero())
    }
}

/// Judges the running images by the new settings, and those that may not run also by the installed settings. The webhook
/// keeps its votes in `namespace`.
pub(crate) async fn compare_answers(
    images: &[RunningImage],
    installed: &SettingsJudge<'_>,
    new: &SettingsJudge<'_>,
    client: &KubernetesClient,
    namespace: &str,
) -> UpgradeFindings {
    let (answers, _) = new.judge(&images.iter().collect::<Vec<_>>(), &VerifySource::Registry).await;
    let (suspects, answers): (Vec<_>, Vec<_>) =
        images.iter().zip(answers).filter(|(_, after)| !after.answer.is_allowed()).unzip();
    let (installed_answers, _) = installed.judge(&suspects, &VerifySource::Registry).await;

    let names: BTreeSet<&str> = images.iter().map(|image| remove_pin(&image.image_use.written)).collect();
    let mut findings = UpgradeFindings { image_count: names.len(), ..UpgradeFindings::default() };
    let mut doubtful = Vec::new();
    let kept_votes_deadline = Instant::now() + new.time_limit;
    for ((image, mut after), mut before) in suspects.into_iter().zip(answers).zip(installed_answers) {
        if matches!(before.answer, AdmissionDecision::Undecided(_)) {
            let by_kept_votes = judge_by_kept_votes(image, installed, new, client, namespace);
            if let Ok(Some(answers)) = timeout_at(kept_votes_deadline, by_kept_votes).await {
                (before, after) = answers;
            }
        }

        // A namespace can also become enforced through its selector, so the installed cluster file is not compared.
        let is_enforced = after.namespaces.iter().any(|name| new.settings.enforces(name));
        match (before.answer, after.answer) {
            (_, after) if after.is_allowed() => {}
            // The webhook has no kept votes for an exempt image, so a failed read stops its next Pod too.
            (AdmissionDecision::Exempt(_), _) => findings.lost.push(after),
            (AdmissionDecision::Undecided(_), _)
                if image.may_lose_exemption(installed.settings, new.settings) =>
            {
                after.detail =
                    format!("its tag may point to a digest whose exemption ends: {}", after.detail);
                findings.lost.push(after);
            }
            (AdmissionDecision::Met(_), AdmissionDecision::Undecided(_)) => doubtful.push(image),
            (AdmissionDecision::Undecided(_), _) | (_, AdmissionDecision::Undecided(_)) => {
                findings.undecided.push(after);
            }
            (before, _) if before.is_allowed() => findings.lost.push(after),
            _ if is_enforced => {
                let switches_to_enforce =
                    |name: &&String| new.settings.enforces(name) && !installed.settings.enforces(name);
                let unready = after.namespaces.iter().filter(switches_to_enforce);
                findings.unready_namespaces.extend(unready.map(|name| (name.clone(), after.image.clone())));
                findings.newly_enforced.push(after);
            }
            _ => {}
        }
    }

    // If only the new settings fail to read an image, twice, they are the cause: for example a mistyped host.
    let (answers, is_in_time) = new.judge(&doubtful, &VerifySource::Registry).await;
    let (installed_answers, _) = installed.judge(&doubtful, &VerifySource::Registry).await;
    for (before, after) in installed_answers.into_iter().zip(answers) {
        let is_caused_by_settings = is_in_time && before.answer.is_allowed();
        if !after.answer.is_allowed() {
            let list = if is_caused_by_settings { &mut findings.lost } else { &mut findings.undecided };
            list.push(after);
        }
    }
    list_each_image_once(findings)
}

/// A Pod and the template of its workload are judged separately, because only the Pod has the digest that runs. The most
/// severe finding stands for both.
fn list_each_image_once(mut findings: UpgradeFindings) -> UpgradeFindings {
    let mut listed = BTreeSet::<String>::new();
    for list in [&mut findings.lost, &mut findings.newly_enforced, &mut findings.undecided] {
        list.retain(|affected| !listed.contains(remove_pin(&affected.image)));
        // The name with the digest comes first, and stays.
        list.sort_by_cached_key(|affected| {
            (remove_pin(&affected.image).to_owned(), Reverse(affected.image.len()))
        });
        list.dedup_by(|repeated, first| {
            let is_same_image = remove_pin(&repeated.image) == remove_pin(&first.image);
            if is_same_image {
                first.namespaces.append(&mut repeated.namespaces);
            }
            is_same_image
        });

        for affected in list {
            affected.namespaces.sort();
            affected.namespaces.dedup();
            listed.insert(remove_pin(&affected.image).to_owned());
        }
    }
    findings
}

/// The name in the template of a workload, for the `app:1.0@sha256:…` that the webhook has written into a Pod.
fn remove_pin(image: &str) -> &str {
    let has_tag = |name: &&str| name.rsplit('/').next().is_some_and(|last| last.contains(':'));
    image.split_once('@').map(|(name, _)| name).filter(has_tag).unwrap_or(image)
}

/// The answers of the installed and the new settings. `None` unless the kept votes decide both.
async fn judge_by_kept_votes(
    image: &RunningImage,
    installed: &SettingsJudge<'_>,
    new: &SettingsJudge<'_>,
    client: &KubernetesClient,
    namespace: &str,
) -> Option<(AffectedImage, AffectedImage)> {
    let image = image.to_pinned()?;
    let source =
        VerifySource::Pack(fetch_kept_parts(client, namespace, image.image_use.image.as_ref().ok()?).await?);

    let decide = async |judge: &SettingsJudge<'_>| {
        let (mut answers, _) = judge.judge(&[&image], &source).await;
        answers.pop().filter(|one| !matches!(one.answer, AdmissionDecision::Undecided(_)))
    };
    Some((decide(installed).await?, decide(new).await?))
}

#[cfg(test)]
mod tests {
    use quorate_types::error::ErrorKind;

    use super::*;

    #[test]
    fn an_image_is_listed_once_with_its_most_severe_finding() {
        let affected = |(image, namespace): (&str, &str)| AffectedImage {
            image: image.to_owned(),
            answer: AdmissionDecision::Undecided(ErrorKind::Request),
            detail: String::new(),
            namespaces: vec![namespace.to_owned()],
        };
        let findings = list_each_image_once(UpgradeFindings {
            lost: [("web:1", "shop"), ("pay", "shop"), ("web:1@sha256:a", "lab"), ("web:1", "shop")]
                .map(affected)
                .into(),
            undecided: [("web:1@sha256:b", "shop"), ("r:5000/mail@sha256:c", "shop")].map(affected).into(),
            ..UpgradeFindings::default()
        });

        let describe = |list: &[AffectedImage]| -> Vec<String> {
            list.iter().map(|one| format!("{} in {}", one.image, one.namespaces.join(", "))).collect()
        };
        assert_eq!(describe(&findings.lost), ["pay in shop", "web:1@sha256:a in lab, shop"]);
        assert_eq!(describe(&findings.undecided), ["r:5000/mail@sha256:c in shop"]);
    }
}
