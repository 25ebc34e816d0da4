//! Loads the rules of the webhook: its files, and the trusted roots that they name.
//!
//! An outage of Sigstore stops neither a start nor a reload. A start uses the TUF cache until it expires, and a
//! changed file uses the roots that are loaded.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::{TrustedRootLoader, TrustedRootLocation, TrustedRootSetting};
use quorate_cluster::ClusterSettings;
use quorate_terminal::Printer;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::policy::Policy;
use tokio::sync::watch;

use super::rules::AdmissionRules;
use super::tuf_archive::TufCacheArchive;

/// A running webhook fetches a trusted root again when its cache is older than this.
const ROOT_REFRESH_AFTER: Duration = Duration::from_secs(6 * 3_600);
/// How often the age and the expiry of the cache are checked.
const ROOT_CHECK_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// The cache is used if a TUF repository takes longer than this.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit of a second attempt, for a trusted root that is neither cached nor loaded.
const FETCH_TIMEOUT_WITHOUT_CACHE: Duration = Duration::from_secs(60);

/// The contents of the files that can change while the webhook runs.
pub struct WebhookSettings {
    pub policy: Policy,
    pub cluster: Option<ClusterSettings>,
    /// The source of each trust, in the order of the policy.
    pub trust_sources: Vec<TrustedRootLocation>,
    /// The digest of the file in `--trusted-root`.
    pub trusted_root_digest: Option<Digest>,
}

/// The digests of the settings, to detect changes.
#[derive(PartialEq, Eq)]
struct SettingsDigests {
    policy: Digest,
    cluster: Option<Digest>,
    trusted_root: Option<Digest>,
}

impl WebhookSettings {
    fn digests(&self) -> SettingsDigests {
        SettingsDigests {
            policy: self.policy.digest(),
            cluster: self.cluster.as_ref().map(ClusterSettings::digest),
            trusted_root: self.trusted_root_digest,
        }
    }

    /// The setting that has selected one of `trust_sources`.
    fn find_root_setting(&self, source: &TrustedRootLocation) -> TrustedRootSetting {
        let mut trusts = self.policy.trusts().values().zip(&self.trust_sources);
        let found = trusts.find(|(_, known)| *known == source);
        found.map_or(TrustedRootSetting::CommandLine, |(rule, _)| TrustedRootSetting::for_rule(rule))
    }
}

/// Where the rules of the webhook come from.
pub struct AdmissionRulesSource<'a> {
    pub read_settings: &'a dyn Fn() -> Result<WebhookSettings, Error>,
    /// Whether no TUF repository may be contacted.
    pub is_offline: bool,
    pub evidence_from: Vec<Repository>,
}

/// A trusted root from a TUF repository.
#[derive(Clone, PartialEq, Eq)]
struct LoadedTrustedRoot {
    source: TrustedRootLocation,
    json: Vec<u8>,
}

/// Loads the rules, and detects when they change.
pub(super) struct AdmissionRulesLoader<'a> {
    source: AdmissionRulesSource<'a>,
    registry: Registry,
    /// The folder of the TUF cache.
    tuf_cache: PathBuf,
    printer: Printer,
    /// The settings and trusted roots of the rules that were loaded last.
    loaded_digests: Option<SettingsDigests>,
    roots: Vec<LoadedTrustedRoot>,
    roots_checked_at: Instant,
    /// The cached TUF repositories of `roots`.
    pub(super) tuf_archive: watch::Sender<TufCacheArchive>,
}

impl<'a> AdmissionRulesLoader<'a> {
    pub(super) fn new(
        source: AdmissionRulesSource<'a>,
        registry: Registry,
        tuf_cache: PathBuf,
        printer: Printer,
    ) -> Self {
        Self {
            source,
            registry,
            tuf_cache,
            printer,
            loaded_digests: None,
            roots: Vec::new(),
            roots_checked_at: Instant::now(),
            tuf_archive: watch::Sender::default(),
        }
    }

    /// Loads the rules for a start, or after a file has changed. Only new TUF repositories are contacted.
    pub(super) async fn load_rules(&mut self, settings: WebhookSettings) -> Result<AdmissionRules, Error> {
        let mut roots = Vec::new();
        for source in settings.trust_sources.iter().filter(|source| source.tuf_url().is_some()) {
            let known = self.roots.iter().chain(&roots).find(|root| root.source == *source).cloned();
            roots.push(match known {
                Some(root) => root,
                None => self.fetch_new_root(&settings, source).await?,
            });
        }

        self.assemble_rules(settings, roots).await
    }

    /// Loads the rules if a file or a trusted root has changed.
    pub(super) async fn load_rules_if_changed(&mut self) -> Result<Option<AdmissionRules>, Error> {
        let settings = (self.source.read_settings)()?;
        let is_loaded = |source: &TrustedRootLocation| {
            source.tuf_url().is_none() || self.roots.iter().any(|root| root.source == *source)
        };
        if self.loaded_digests != Some(settings.digests()) || !settings.trust_sources.iter().all(is_loaded) {
            return self.load_rules(settings).await.map(Some);
        }

        if self.roots_checked_at.elapsed() < ROOT_CHECK_INTERVAL {
            return Ok(None);
        }

        let mut roots = Vec::new();
        for LoadedTrustedRoot { source, .. } in &self.roots {
            roots.push(self.fetch_root(&settings, source, ROOT_REFRESH_AFTER, FETCH_TIMEOUT).await?);
        }
        let rules =
            if roots == self.roots { None } else { Some(self.assemble_rules(settings, roots).await?) };

        self.publish_tuf_archive();
        self.roots_checked_at = Instant::now();
        Ok(rules)
    }

    /// Fetches a trusted root that is not loaded yet. If that fails, the cache is used.
    async fn fetch_new_root(
        &self,
        settings: &WebhookSettings,
        source: &TrustedRootLocation,
    ) -> Result<LoadedTrustedRoot, Error> {
        if !self.source.is_offline
            && let Some(url) = source.tuf_url()
        {
            self.printer.print_message(&format!("fetching the trusted root from {url}"));
        }

        let started = Instant::now();
        match self.fetch_root(settings, source, Duration::ZERO, FETCH_TIMEOUT).await {
            Err(_) if started.elapsed() >= FETCH_TIMEOUT / 2 => {
                self.fetch_root(settings, source, Duration::ZERO, FETCH_TIMEOUT_WITHOUT_CACHE).await
            }
            result => result,
        }
    }

    /// Fetches a trusted root, unless its cache is younger than `max_age`.
    async fn fetch_root(
        &self,
        settings: &WebhookSettings,
        source: &TrustedRootLocation,
        max_age: Duration,
        time_limit: Duration,
    ) -> Result<LoadedTrustedRoot, Error> {
        let roots = TrustedRootLoader::with_client(
            self.registry.with_deadline(time_limit).http(),
            self.source.is_offline,
        )
        .with_cache(&self.tuf_cache, max_age);
        let json = roots.load_json(source, settings.find_root_setting(source), &self.printer).await?;
        Ok(LoadedTrustedRoot { source: source.clone(), json })
    }

    /// Creates the rules without a request, and remembers what they were made from.
    async fn assemble_rules(
        &mut self,
        settings: WebhookSettings,
        roots: Vec<LoadedTrustedRoot>,
    ) -> Result<AdmissionRules, Error> {
        let mut trusts = Vec::new();
        for ((name, rule), source) in settings.policy.trusts().iter().zip(&settings.trust_sources) {
            let loaded = roots.iter().find(|root| root.source == *source);
            let source =
                loaded.map_or_else(|| source.clone(), |root| TrustedRootLocation::Json(root.json.clone()));
            let (trust, _) = TrustedRootLoader::with_client(self.registry.http(), true)
                .load_for_rule(&source, rule, &self.printer)
                .await?;
            trusts.push((name.clone(), trust));
        }

        self.loaded_digests = Some(settings.digests());
        self.roots = roots;
        self.publish_tuf_archive();

        let WebhookSettings { policy, cluster, .. } = settings;
        let evidence_from = self.source.evidence_from.clone();
        Ok(AdmissionRules { policy, cluster, trusts: trusts.into_iter().collect(), evidence_from })
    }

    fn publish_tuf_archive(&self) {
        let folders = self.roots.iter().filter_map(|root| root.source.cache_folder_name());
        self.tuf_archive.send_replace(TufCacheArchive::read_from_cache(&self.tuf_cache, folders));
    }
}
