//! Loads the rules of the webhook: its files, and the trusted roots that they name.
//!
//! An outage of Sigstore stops neither a start nor a reload. A start uses the TUF cache until it expires, and a
//! changed file uses the roots that are loaded. A root that does not load only concerns its project (invariant 53).
//!
//! A project's TUF repository that hangs delays the start of a replica by up to 12 seconds, and the reload that adds it
//! by one second.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::TrustedRootLoader;
use quorate_cluster::project::Project;
use quorate_cluster::{ByProject, ClusterSettings};
use quorate_terminal::Printer;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::NamedTrusts;
use tokio::sync::watch;

use super::policies::{ClusterPolicies, PolicySettings};
use super::rules::AdmissionRules;
use super::shared_read::SharedRead;
use super::trusted_roots::{FETCH_TIMEOUT, RootFetcher, TufRoots};
use super::tuf_archive::TufCacheArchive;

/// A new replica waits this long for the roots of projects, so that a cache can replace a repository that hangs.
const WAIT_AT_START: Duration = FETCH_TIMEOUT.saturating_add(Duration::from_secs(2));
/// A reload waits this long for the new root of a project. A later reload takes a root that needs more time.
const WAIT_AT_RELOAD: Duration = Duration::from_secs(1);

/// The contents of the files that can change while the webhook runs.
pub struct WebhookSettings {
    pub policies: ClusterPolicies,
    /// The digest of the file in `--trusted-root`.
    pub trusted_root_digest: Option<Digest>,
}

/// Where the rules of the webhook come from.
pub struct AdmissionRulesSource<'a> {
    pub read_settings: &'a dyn Fn() -> Result<WebhookSettings, Error>,
    /// Whether no TUF repository may be contacted.
    pub is_offline: bool,
}

/// The rules that the webhook is to use.
pub(super) struct LoadedRules {
    pub(super) rules: ByProject<Arc<AdmissionRules>>,
    pub(super) has_changed: bool,
    /// The failures of trusted roots, by project. `None` stands for the only policy of a cluster without projects.
    pub(super) problems: BTreeMap<Option<String>, Error>,
}

/// The rules for one policy, and what they were made from.
#[derive(Clone)]
struct LoadedPolicy {
    rules: Arc<AdmissionRules>,
    /// The settings with their fetched roots. `None` if the rules lack their trusts, and thus approve nothing.
    inputs: Option<Arc<PolicySettings>>,
    trusted_root_digest: Option<Digest>,
}

impl LoadedPolicy {
    fn has_files_of(&self, settings: &PolicySettings) -> bool {
        let cluster_digest =
            |cluster: &Option<ClusterSettings>| cluster.as_ref().map(ClusterSettings::digest);
        self.rules.policy.digest() == settings.policy.digest()
            && cluster_digest(&self.rules.cluster) == cluster_digest(&settings.cluster)
    }
}

/// Loads the rules, and detects when they change.
pub(super) struct AdmissionRulesLoader<'a> {
    read_settings: &'a dyn Fn() -> Result<WebhookSettings, Error>,
    roots: TufRoots,
    loaded: Option<ByProject<LoadedPolicy>>,
    /// The warnings about the current policies, which were printed.
    warnings: BTreeSet<String>,
    /// The cached TUF repositories of `roots`.
    pub(super) tuf_archive: watch::Sender<TufCacheArchive>,
}

impl<'a> AdmissionRulesLoader<'a> {
    pub(super) fn new(
        source: &AdmissionRulesSource<'a>,
        registry: Registry,
        tuf_cache: PathBuf,
        printer: Printer,
    ) -> Self {
        Self {
            read_settings: source.read_settings,
            roots: TufRoots::new(RootFetcher { registry, tuf_cache, is_offline: source.is_offline, printer }),
            loaded: None,
            warnings: BTreeSet::new(),
            tuf_archive: watch::Sender::default(),
        }
    }

    /// Reads the files again, and loads their rules.
    pub(super) async fn reload_rules(&mut self) -> Result<LoadedRules, Error> {
        let settings = (self.read_settings)()?;
        self.load_rules(&settings).await
    }

    /// Loads the rules. Those of a policy stay the same if neither a file nor a trusted root has changed.
    pub(super) async fn load_rules(&mut self, settings: &WebhookSettings) -> Result<LoadedRules, Error> {
        let policies = &settings.policies;
        self.print_new_warnings(policies);
        self.fetch_roots(policies).await;

        let results =
            policies.map_async(async |one| self.load_policy(one, settings.trusted_root_digest).await).await;
        let mut problems = BTreeMap::new();
        for (one, (_, problem)) in policies.values().zip(results.values()) {
            let project = one.project_name().map(str::to_owned);
            problems.extend(problem.clone().map(|error| (project, one.to_root_error(error))));
        }
        let loaded = results.try_map(|(loaded, _)| loaded.clone())?;

        if problems.is_empty() {
            self.roots.retain(|source| policies.values().any(|one| one.trust_sources.contains(source)));
        }
        let is_known = |one: &LoadedPolicy| {
            self.find_loaded(one.rules.project_name()).is_some_and(|old| Arc::ptr_eq(&old.rules, &one.rules))
        };
        let has_changed = !loaded.values().all(is_known);
        let rules = loaded.map(|one| one.rules.clone());
        self.loaded = Some(loaded);
        Ok(LoadedRules { rules, has_changed, problems })
    }

    fn print_new_warnings(&mut self, policies: &ClusterPolicies) {
        let warnings: BTreeSet<_> =
            policies.values().flat_map(PolicySettings::list_project_warnings).collect();
        for warning in warnings.difference(&self.warnings) {
            self.roots.fetcher.printer.print_warning(warning);
        }
        self.warnings = warnings;
    }

    /// Starts the fetches that are due, and waits for those of new TUF repositories.
    async fn fetch_roots(&mut self, policies: &ClusterPolicies) {
        let has_fetched_earlier = self.roots.collect_results().await;
        let sources = policies.values().flat_map(PolicySettings::list_tuf_sources);
        let first_fetches: Vec<_> =
            sources.filter_map(|(source, setting)| self.roots.request(source, setting)).collect();

        let all_ended = join_all(first_fetches.iter().map(SharedRead::wait));
        if policies.project_list().is_empty() {
            all_ended.await;
        } else {
            let time_limit = if self.loaded.is_none() { WAIT_AT_START } else { WAIT_AT_RELOAD };
            let _ = tokio::time::timeout(time_limit, all_ended).await;
        }

        if self.roots.collect_results().await || has_fetched_earlier {
            self.tuf_archive.send_replace(self.roots.read_archive());
        }
    }

    fn find_loaded(&self, project: Option<&str>) -> Option<&LoadedPolicy> {
        self.loaded.as_ref()?.find(project)
    }

    /// The rules for one policy, and the failure of its trusted roots. Only a project gets rules without these roots.
    async fn load_policy(
        &self,
        settings: &PolicySettings,
        trusted_root_digest: Option<Digest>,
    ) -> (Result<LoadedPolicy, Error>, Option<Error>) {
        let load = async {
            let inputs = settings.with_fetched_roots(|source| self.roots.find_json(source))?;
            self.assemble_rules(inputs, trusted_root_digest).await
        };

        match (load.await, settings.project()) {
            (Ok(loaded), _) => {
                (Ok(loaded), settings.trust_sources.iter().find_map(|source| self.roots.find_failure(source)))
            }
            (Err(error), Some(project)) => {
                (self.load_without_new_roots(settings, project).await, Some(error))
            }
            (Err(error), None) => (Err(error), None),
        }
    }

    /// A project keeps its last policy and roots, but gets the new cluster file with its exemptions (invariant 21). That
    /// policy was not meant for other repositories, so after a change of them, the project approves nothing.
    async fn load_without_new_roots(
        &self,
        settings: &PolicySettings,
        project: &Project,
    ) -> Result<LoadedPolicy, Error> {
        let previous = self.find_loaded(Some(project.name()));
        if let Some(inputs) = previous.and_then(|previous| previous.inputs.as_deref())
            && inputs.project().map(Project::repositories) == Some(project.repositories())
        {
            let inputs = PolicySettings { cluster: settings.cluster.clone(), ..inputs.clone() };
            return self.assemble_rules(inputs, None).await;
        }

        let same = previous.filter(|previous| previous.inputs.is_none() && previous.has_files_of(settings));
        Ok(same.cloned().unwrap_or_else(|| LoadedPolicy {
            rules: to_rules(settings, NamedTrusts::default()),
            inputs: None,
            trusted_root_digest: None,
        }))
    }

    /// Creates the rules without a request, unless the loaded rules were made from the same inputs.
    async fn assemble_rules(
        &self,
        inputs: PolicySettings,
        trusted_root_digest: Option<Digest>,
    ) -> Result<LoadedPolicy, Error> {
        if let Some(previous) = self.find_loaded(inputs.project_name())
            && previous.has_files_of(&inputs)
            && previous.trusted_root_digest == trusted_root_digest
            && previous.inputs.as_ref().is_some_and(|old| old.trust_sources == inputs.trust_sources)
        {
            return Ok(previous.clone());
        }

        let RootFetcher { registry, printer, .. } = &self.roots.fetcher;
        let trusts =
            inputs.load_trusts(&TrustedRootLoader::with_client(registry.http(), true), printer).await?;
        Ok(LoadedPolicy {
            rules: to_rules(&inputs, trusts),
            inputs: Some(Arc::new(inputs)),
            trusted_root_digest,
        })
    }
}

fn to_rules(settings: &PolicySettings, trusts: NamedTrusts) -> Arc<AdmissionRules> {
    let PolicySettings { policy, cluster, votes_from, .. } = settings.clone();
    Arc::new(AdmissionRules { policy, cluster, trusts, votes_from })
}
