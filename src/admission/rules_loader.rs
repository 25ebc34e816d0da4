//! Loads the rules of the webhook: its files, and the trusted roots that they name.
//!
//! An outage of Sigstore stops neither a start nor a reload. A start uses the TUF cache until it expires, and a
//! changed file uses the roots that are loaded.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use tokio::sync::watch;

use super::rules::Rules;
use super::tuf_archive::TufArchive;
use crate::cluster::Cluster;
use crate::error::Error;
use crate::oci::{Digest, Repository};
use crate::policy::Policy;
use crate::registry::Registry;
use crate::sigstore::trust::{Roots, TrustSource};
use crate::terminal::Printer;

/// A running webhook fetches a trusted root again when its cache is older than this.
const ROOT_REFRESH_AFTER: Duration = Duration::from_secs(6 * 3_600);
/// How often the age and the expiry of the cache are checked.
const ROOT_CHECK_INTERVAL: Duration = Duration::from_secs(30 * 60);
/// The cache is used if a TUF repository takes longer than this.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit of a second attempt, for a trusted root that is neither cached nor loaded.
const FETCH_TIMEOUT_WITHOUT_CACHE: Duration = Duration::from_secs(60);

/// The contents of the files that can change while the webhook runs.
pub(crate) struct Settings {
    pub(crate) policy: Policy,
    pub(crate) cluster: Option<Cluster>,
    /// The source of each trust, in the order of the policy.
    pub(crate) trust_sources: Vec<TrustSource>,
    /// The digest of the file in `--trusted-root`.
    pub(crate) trusted_root: Option<Digest>,
}

/// The digests of the settings, to detect changes.
#[derive(PartialEq, Eq)]
struct SettingsDigests {
    policy: Digest,
    cluster: Option<Digest>,
    trusted_root: Option<Digest>,
}

impl Settings {
    fn digests(&self) -> SettingsDigests {
        SettingsDigests {
            policy: self.policy.digest(),
            cluster: self.cluster.as_ref().map(Cluster::digest),
            trusted_root: self.trusted_root,
        }
    }
}

/// Where the rules of the webhook come from.
pub(crate) struct RulesSource<'a> {
    pub(crate) read_settings: &'a dyn Fn() -> Result<Settings, Error>,
    /// Whether no TUF repository may be contacted.
    pub(crate) is_offline: bool,
    pub(crate) evidence_from: Vec<Repository>,
}

/// A trusted root from a TUF repository.
#[derive(Clone, PartialEq, Eq)]
struct TufRoot {
    source: TrustSource,
    json: Vec<u8>,
}

/// Loads the rules, and detects when they change.
pub(super) struct RulesLoader<'a> {
    source: RulesSource<'a>,
    registry: Registry,
    /// The folder of the TUF cache.
    cache: PathBuf,
    printer: Printer,
    /// The settings and trusted roots of the rules that were loaded last.
    digests: Option<SettingsDigests>,
    roots: Vec<TufRoot>,
    roots_checked_at: Instant,
    /// The cached TUF repositories of `roots`.
    pub(super) archive: watch::Sender<TufArchive>,
}

impl<'a> RulesLoader<'a> {
    pub(super) fn new(source: RulesSource<'a>, registry: Registry, cache: PathBuf, printer: Printer) -> Self {
        let (archive, roots_checked_at) = (watch::Sender::default(), Instant::now());
        Self { source, registry, cache, printer, digests: None, roots: Vec::new(), roots_checked_at, archive }
    }

    /// Loads the rules for a start, or after a file has changed. Only new TUF repositories are contacted.
    pub(super) async fn load_rules(&mut self, settings: Settings) -> Result<Rules, Error> {
        let mut roots = Vec::new();
        for source in settings.trust_sources.iter().filter(|source| source.tuf_url().is_some()) {
            let known = self.roots.iter().chain(&roots).find(|root| root.source == *source).cloned();
            roots.push(match known {
                Some(root) => root,
                None => self.fetch_new_root(source).await?,
            });
        }
        self.assemble_rules(settings, roots).await
    }

    /// Loads the rules if a file or a trusted root has changed.
    pub(super) async fn load_changed(&mut self) -> Result<Option<Rules>, Error> {
        let settings = (self.source.read_settings)()?;
        let is_loaded = |source: &TrustSource| {
            source.tuf_url().is_none() || self.roots.iter().any(|root| root.source == *source)
        };
        if self.digests != Some(settings.digests()) || !settings.trust_sources.iter().all(is_loaded) {
            return self.load_rules(settings).await.map(Some);
        }
        if self.roots_checked_at.elapsed() < ROOT_CHECK_INTERVAL {
            return Ok(None);
        }
        let mut roots = Vec::new();
        for TufRoot { source, .. } in &self.roots {
            roots.push(self.fetch_root(source, ROOT_REFRESH_AFTER, FETCH_TIMEOUT).await?);
        }
        let rules =
            if roots == self.roots { None } else { Some(self.assemble_rules(settings, roots).await?) };
        self.archive_roots();
        self.roots_checked_at = Instant::now();
        Ok(rules)
    }

    /// Fetches a trusted root that is not loaded yet. If that fails, the cache is used.
    async fn fetch_new_root(&self, source: &TrustSource) -> Result<TufRoot, Error> {
        if let Some(url) = source.tuf_url().filter(|_| !self.source.is_offline) {
            self.printer.talk(&format!("fetching the trusted root from {url}"));
        }
        let begun = Instant::now();
        match self.fetch_root(source, Duration::ZERO, FETCH_TIMEOUT).await {
            Err(_) if begun.elapsed() >= FETCH_TIMEOUT / 2 => {
                self.fetch_root(source, Duration::ZERO, FETCH_TIMEOUT_WITHOUT_CACHE).await
            }
            result => result,
        }
    }

    /// Fetches a trusted root, unless its cache is younger than `max_age`.
    async fn fetch_root(
        &self,
        source: &TrustSource,
        max_age: Duration,
        limit: Duration,
    ) -> Result<TufRoot, Error> {
        let roots = Roots::with_client(self.registry.with_deadline(limit).http(), self.source.is_offline)
            .kept(&self.cache, max_age);
        let json = roots.load_json(source, |text| self.note(text)).await?;
        Ok(TufRoot { source: source.clone(), json })
    }

    /// Creates the rules without a request, and remembers what they were made from.
    async fn assemble_rules(&mut self, settings: Settings, roots: Vec<TufRoot>) -> Result<Rules, Error> {
        let mut trusts = Vec::new();
        for ((name, rule), source) in settings.policy.trusts().iter().zip(&settings.trust_sources) {
            let loaded = roots.iter().find(|root| root.source == *source);
            let source = loaded.map_or_else(|| source.clone(), |root| TrustSource::Json(root.json.clone()));
            let (trust, _) = Roots::with_client(self.registry.http(), true)
                .load_for_rule(&source, rule, |text| self.note(text))
                .await?;
            trusts.push((name.clone(), trust));
        }
        (self.digests, self.roots) = (Some(settings.digests()), roots);
        self.archive_roots();
        let Settings { policy, cluster, .. } = settings;
        let evidence_from = self.source.evidence_from.clone();
        Ok(Rules { policy, cluster, trusts: trusts.into_iter().collect(), evidence_from })
    }

    fn archive_roots(&self) {
        let folders = self.roots.iter().filter_map(|root| root.source.cache_folder());
        self.archive.send_replace(TufArchive::read(&self.cache, folders));
    }

    fn note(&self, text: &str) {
        self.printer.talk(&format!("note: {text}"));
    }
}
