//! The trusted roots that a running webhook has from TUF repositories.
//!
//! Each repository is read in the background, so one that hangs delays neither another one nor a reload.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::{TrustedRootLoader, TrustedRootLocation, TrustedRootSetting};
use quorate_terminal::Printer;
use quorate_types::error::Error;

use super::shared_read::SharedRead;
use super::tuf_archive::TufCacheArchive;

/// A running webhook fetches a trusted root again when its cache is older than this.
const ROOT_REFRESH_AFTER: Duration = Duration::from_hours(6);
/// How often the age and the expiry of the cache are checked.
const ROOT_CHECK_INTERVAL: Duration = Duration::from_mins(30);
/// The cache is used if a TUF repository takes longer than this.
pub(super) const FETCH_TIMEOUT: Duration = Duration::from_secs(10);
/// The time limit of a second attempt, for a trusted root that is neither cached nor loaded.
const FETCH_TIMEOUT_WITHOUT_CACHE: Duration = Duration::from_secs(60);

/// Reads TUF repositories through a cache.
#[derive(Clone)]
pub(super) struct RootFetcher {
    pub(super) registry: Registry,
    /// The folder of the TUF cache.
    pub(super) tuf_cache: PathBuf,
    /// Whether no TUF repository may be contacted.
    pub(super) is_offline: bool,
    pub(super) printer: Printer,
}

impl RootFetcher {
    /// Fetches a trusted root that is not loaded yet. If that fails, the cache is used.
    async fn fetch_new(
        &self,
        source: &TrustedRootLocation,
        setting: TrustedRootSetting,
    ) -> Result<Vec<u8>, Error> {
        let started = Instant::now();
        match self.fetch(source, setting, Duration::ZERO, FETCH_TIMEOUT).await {
            Err(_) if started.elapsed() >= FETCH_TIMEOUT / 2 => {
                self.fetch(source, setting, Duration::ZERO, FETCH_TIMEOUT_WITHOUT_CACHE).await
            }
            result => result,
        }
    }

    /// Fetches a trusted root, unless its cache is younger than `max_age`.
    async fn fetch(
        &self,
        source: &TrustedRootLocation,
        setting: TrustedRootSetting,
        max_age: Duration,
        time_limit: Duration,
    ) -> Result<Vec<u8>, Error> {
        let loader =
            TrustedRootLoader::with_client(self.registry.with_deadline(time_limit).http(), self.is_offline);
        loader.with_cache(&self.tuf_cache, max_age).load_json(source, setting, &self.printer).await
    }
}

/// The state of one TUF repository.
struct TufRoot {
    source: TrustedRootLocation,
    /// The last trusted root that was fetched.
    json: Option<Vec<u8>>,
    /// When the last fetch ended, and its error.
    last_fetch: Option<(Instant, Option<Error>)>,
    pending: Option<SharedRead<Vec<u8>, Error>>,
}

impl TufRoot {
    fn is_due(&self) -> bool {
        let is_current =
            matches!(&self.last_fetch, Some((time, None)) if time.elapsed() < ROOT_CHECK_INTERVAL);
        self.pending.is_none() && !is_current
    }
}

pub(super) struct TufRoots {
    pub(super) fetcher: RootFetcher,
    roots: Vec<TufRoot>,
}

impl TufRoots {
    pub(super) fn new(fetcher: RootFetcher) -> Self {
        Self { fetcher, roots: Vec::new() }
    }

    /// Starts to fetch a trusted root, unless it is current. Returns the fetch if it is the first one.
    pub(super) fn request(
        &mut self,
        source: &TrustedRootLocation,
        setting: TrustedRootSetting,
    ) -> Option<SharedRead<Vec<u8>, Error>> {
        let is_new = self.find(source).is_none();
        if is_new {
            self.roots.push(TufRoot { source: source.clone(), json: None, last_fetch: None, pending: None });
            if let Some(url) = source.tuf_url().filter(|_| !self.fetcher.is_offline) {
                self.fetcher.printer.print_message(&format!("fetching the trusted root from {url}"));
            }
        }

        let root = self.roots.iter_mut().find(|root| root.source == *source && root.is_due())?;
        let (fetcher, source, is_loaded) = (self.fetcher.clone(), source.clone(), root.json.is_some());
        let fetch = async move {
            let result = if is_loaded {
                fetcher.fetch(&source, setting, ROOT_REFRESH_AFTER, FETCH_TIMEOUT).await
            } else {
                fetcher.fetch_new(&source, setting).await
            };
            result.map_err(Arc::new)
        };
        root.pending = Some(SharedRead::start(fetch, || Error::undecided("the fetch was interrupted")));
        root.pending.clone().filter(|_| is_new)
    }

    /// Takes the results of the fetches that have ended. Returns whether one of them has succeeded.
    pub(super) async fn collect_results(&mut self) -> bool {
        let mut has_fetched = false;
        for root in &mut self.roots {
            let Some(ended) = root.pending.take_if(|fetch| !fetch.is_pending()) else { continue };
            let result = ended.wait().await;

            root.last_fetch = Some((Instant::now(), result.as_ref().err().map(|error| Error::clone(error))));
            if let Ok(json) = result {
                root.json = Some(json);
                has_fetched = true;
            }
        }
        has_fetched
    }

    fn find(&self, source: &TrustedRootLocation) -> Option<&TufRoot> {
        self.roots.iter().find(|root| root.source == *source)
    }

    /// The last trusted root of a repository, even if a later fetch has failed.
    pub(super) fn find_json(&self, source: &TrustedRootLocation) -> Result<Vec<u8>, Error> {
        self.find(source).and_then(|root| root.json.clone()).ok_or_else(|| {
            self.find_failure(source).unwrap_or_else(|| {
                Error::undecided(format!("{} has not answered yet", source.tuf_url().unwrap_or_default()))
            })
        })
    }

    /// The error of the last fetch.
    pub(super) fn find_failure(&self, source: &TrustedRootLocation) -> Option<Error> {
        self.find(source)?.last_fetch.as_ref()?.1.clone()
    }

    pub(super) fn retain(&mut self, is_needed: impl Fn(&TrustedRootLocation) -> bool) {
        self.roots.retain(|root| is_needed(&root.source));
    }

    /// The cached TUF repositories of the loaded roots.
    pub(super) fn read_archive(&self) -> TufCacheArchive {
        let loaded = self.roots.iter().filter(|root| root.json.is_some());
        TufCacheArchive::read_from_cache(
            &self.fetcher.tuf_cache,
            loaded.filter_map(|root| root.source.cache_folder_name()),
        )
    }
}
