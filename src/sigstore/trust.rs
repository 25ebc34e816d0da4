//! Where trusted roots come from: a file, or a TUF repository with a cache (The Update Framework,
//! specification 1.0).
//!
//! `sigstore-tuf` checks signatures, versions and expiry. This module fetches and caches the files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use sigstore_trust_root::SigstoreInstance;
use sigstore_tuf::transport::FetchFuture;
use sigstore_tuf::{FileStore, MetadataStore, Repository, StoreRepository, Updater, UpdaterConfig};
use url::Url;

use crate::attestation::{LogOperators, SigstoreTrust, TransparencyRequirement};
use crate::clock;
use crate::error::Error;
use crate::files;
use crate::http::HttpClient;
use crate::http::service::{ServiceClient, unexpected_response_error};
use crate::oci::Digest;
use crate::policy::TrustRule;
use crate::text::decode_byte_order_mark;

/// The TUF target with the trusted root.
const TARGET: &str = "trusted_root.json";
/// The targets with the signing services: all of them, and only those with a Rekor v2.
const SERVICES: &str = "signing_config.v0.2.json";
const SERVICES_V2: &str = "signing_config_rekor_v2.v0.2.json";
/// The file in the cache whose modification time is the time of the last fetch.
pub(crate) const FETCHED: &str = "fetched";
/// The size limit of a file in a TUF repository: 4 MiB. Most metadata has lower limits.
const MAX_BYTES: u64 = 4 << 20;

/// Where a trusted root comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrustSource {
    /// A built-in Sigstore instance: its TUF repository, or offline its embedded trusted root.
    Instance(Instance),
    /// A file.
    File(PathBuf),
    /// The contents of a file.
    Json(Vec<u8>),
    /// A TUF repository with its initial root.
    Tuf {
        /// The base URL of the metadata. Targets are in `targets/`.
        url: Url,
        /// The contents of `root.json`, in any version.
        root: Vec<u8>,
    },
}

impl TrustSource {
    /// The address of the TUF repository, if the trusted root comes from one.
    pub(crate) fn tuf_url(&self) -> Option<&str> {
        match self {
            Self::Instance(instance) => Some(instance.url()),
            Self::Tuf { url, .. } => Some(url.as_str()),
            Self::File(_) | Self::Json(_) => None,
        }
    }

    /// The folder of the TUF repository in a cache. Each combination of address and initial root has its own.
    pub(crate) fn cache_folder(&self) -> Option<String> {
        let (url, first) = match self {
            Self::Instance(instance) => (instance.url().parse().ok()?, instance.root()),
            Self::Tuf { url, root } => (url.clone(), root.as_slice()),
            Self::File(_) | Self::Json(_) => return None,
        };
        let key = Digest::of(&[url.as_str().as_bytes(), first].concat()).to_hex();
        Some(format!("{}-{}", url.host_str().unwrap_or_default(), key.get(..16).unwrap_or_default()))
    }
}

/// The instances that are built in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Instance {
    /// The public-good instance of the Sigstore project.
    PublicGood,
    /// The staging instance, only for tests.
    Staging,
}

impl Instance {
    /// Whether `url` is the Fulcio of a built-in instance.
    pub fn of_fulcio(url: &Url) -> bool {
        url.scheme() == "https"
            && matches!(url.host_str(), Some("fulcio.sigstore.dev" | "fulcio.sigstage.dev"))
    }

    fn url(self) -> &'static str {
        match self {
            Self::PublicGood => "https://tuf-repo-cdn.sigstore.dev/",
            Self::Staging => "https://tuf-repo-cdn.sigstage.dev/",
        }
    }

    /// The initial TUF root, from which later roots are verified.
    fn root(self) -> &'static [u8] {
        match self {
            Self::PublicGood => include_bytes!("trust/public-good.root.json"),
            Self::Staging => include_bytes!("trust/staging.root.json"),
        }
    }

    /// The trusted root of the day when the `sigstore-*` crates were released.
    fn trusted_root(self) -> &'static str {
        match self {
            Self::PublicGood => SigstoreInstance::PublicGood,
            Self::Staging => SigstoreInstance::Staging,
        }
        .embedded_trusted_root_json()
    }
}

/// The files that a [`TrustSource`] provides.
struct Published {
    /// The JSON of a trusted root.
    root: Vec<u8>,
    /// The JSON of the `SigningConfig`, if the source has one.
    services: Option<Vec<u8>>,
    /// A description of the source, for messages.
    from: String,
}

/// Loads trusted roots, with the TLS roots, the proxies and the deadline of a run.
pub struct Roots {
    http: HttpClient,
    offline: bool,
    cache: Option<PathBuf>,
    /// How long the cache is used without a fetch. If set, the cache is also used when a fetch fails.
    lasts: Option<Duration>,
    /// The target with the signing services.
    services: &'static str,
}

impl Roots {
    /// Creates a loader. If `offline` is set, it contacts no TUF repository.
    pub(crate) fn with_client(http: &HttpClient, offline: bool) -> Self {
        Self { http: http.clone(), offline, cache: files::cache("tuf"), lasts: None, services: SERVICES }
    }

    /// Uses only signing services with a Rekor v2.
    #[must_use]
    pub(crate) fn only_v2(self) -> Self {
        Self { services: SERVICES_V2, ..self }
    }

    /// Caches TUF files in `folder`, and fetches them again only after `lasts`. If that fails, the cache is
    /// used until its metadata expires.
    #[must_use]
    pub fn kept(self, folder: &Path, lasts: Duration) -> Self {
        Self { cache: Some(folder.to_owned()), lasts: Some(lasts), ..self }
    }

    /// Loads a trusted root. `note` receives messages for the user.
    ///
    /// # Errors
    /// When the root is unavailable or fails verification. Offline, an invalid cache is an error: the
    /// built-in root does not replace it.
    pub async fn load(
        &self,
        source: &TrustSource,
        transparency: TransparencyRequirement,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        self.load_with(source, transparency, &LogOperators::default(), note).await
    }

    /// Like [`load`](Self::load), with requirements on the operators of the logs.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub async fn load_with(
        &self,
        source: &TrustSource,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        self.published(source, false, &note).await?.trust(transparency, operators, note)
    }

    /// Loads a trusted root with the requirements of a policy, and also returns its JSON.
    pub(crate) async fn load_for_rule(
        &self,
        source: &TrustSource,
        rule: &TrustRule,
        note: impl Fn(&str),
    ) -> Result<(SigstoreTrust, Vec<u8>), Error> {
        let published = self.published(source, false, &note).await?;
        let trust = published.trust(rule.transparency.clone(), &rule.operators, note)?;
        Ok((if rule.only_v2 { trust.require_rekor_v2() } else { trust }, published.root))
    }

    /// Loads the JSON of a trusted root, without parsing it.
    pub(crate) async fn load_json(
        &self,
        source: &TrustSource,
        note: impl Fn(&str),
    ) -> Result<Vec<u8>, Error> {
        Ok(self.published(source, false, note).await?.root)
    }

    /// Loads a trusted root, and the `SigningConfig` that is published with it, if there is one.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub async fn load_to_sign(
        &self,
        source: &TrustSource,
        note: impl Fn(&str),
    ) -> Result<(SigstoreTrust, Option<Vec<u8>>), Error> {
        let published = self.published(source, true, &note).await?;
        let trust = published.trust(TransparencyRequirement::default(), &LogOperators::default(), note)?;
        Ok((trust, published.services))
    }

    async fn published(
        &self,
        source: &TrustSource,
        services: bool,
        note: impl Fn(&str),
    ) -> Result<Published, Error> {
        let services = services.then_some(self.services);
        let only_root = |root: Vec<u8>, from: String| Ok(Published { root, services: None, from });
        let (url, first) = match source {
            TrustSource::File(path) => {
                let shown = path.display();
                let bytes = files::read(path).map_err(|error| {
                    Error::undecided(format!("cannot read the trusted root `{shown}`")).caused_by(error)
                })?;
                return only_root(decode_byte_order_mark(bytes), format!("`{shown}`"));
            }
            TrustSource::Json(bytes) => return only_root(bytes.clone(), "of the policy".to_owned()),
            TrustSource::Instance(instance) => (parse(instance.url())?, instance.root().to_vec()),
            TrustSource::Tuf { url, root } => (url.clone(), root.clone()),
        };
        let cache = self.cache.as_deref().zip(source.cache_folder());
        let cache = cache.map(|(folder, name)| Cache::new(&folder.join(name)));
        let kept = cache.as_ref().filter(|cache| cache.is_filled());
        let (root, services) = match (self.offline, kept, source) {
            (false, Some(cache), _) if self.lasts.is_some() => {
                self.cached_or_fetched(&url, &first, cache).await?
            }
            (false, ..) => {
                self.fetch(ServiceClient::with_client(&self.http), &url, &first, cache.as_ref(), services)
                    .await?
            }
            (true, Some(cache), _) => read(cache, &first, services.filter(|name| cache.has(name))).await?,
            (true, None, TrustSource::Instance(instance)) => {
                note(
                    "the TUF repository is not cached: the trusted root that is built in \
                     is used, and may contain keys that have been replaced",
                );
                (instance.trusted_root().as_bytes().to_vec(), None)
            }
            (true, None, _) => {
                return Err(Error::undecided(format!("the TUF repository {url} is not cached"))
                    .hint("run the command once without `--offline`, or give `--trusted-root`"));
            }
        };
        Ok(Published { root, services, from: format!("of {url}") })
    }

    /// Uses the cache if it is recent. Otherwise fetches the targets, and falls back to the cache.
    async fn cached_or_fetched(&self, url: &Url, root: &[u8], cache: &Cache) -> Result<Targets, Error> {
        let is_new = cache.age().zip(self.lasts).is_some_and(|(age, lasts)| age < lasts);
        if is_new && let Ok(kept) = read(cache, root, None).await {
            return Ok(kept);
        }
        let service = ServiceClient::with_client(&self.http).with_few_retries();
        match self.fetch(service, url, root, Some(cache), None).await {
            Err(error) => read(cache, root, None).await.map_err(|_| error),
            fetched => fetched,
        }
    }

    async fn fetch(
        &self,
        service: ServiceClient,
        url: &Url,
        root: &[u8],
        cache: Option<&Cache>,
        services: Option<&str>,
    ) -> Result<Targets, Error> {
        let failed = || Error::undecided(format!("cannot get the trusted root from {url}"));
        let hint = "`--offline` uses the cache until it expires; `--trusted-root` uses a file";
        let remote = Remote { service, base: directory(url)? };
        let work = async {
            let updater = updater(remote, root)?;
            let updater = match cache {
                Some(cache) => updater.with_store(cache.clone()),
                None => updater,
            };
            targets(updater, services).await
        };
        // The deadline of the run limits each request.
        let targets = work.await.map_err(|error| failed().caused_by(error).hint(hint))?;
        cache.inspect(|cache| cache.fetched());
        Ok(targets)
    }
}

impl Published {
    fn trust(
        &self,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        let from = &self.from;
        let trust = SigstoreTrust::with_operators(&self.root, transparency, operators).map_err(|error| {
            Error::undecided(format!("the trusted root {from} cannot be used")).caused_by(error)
        })?;
        for entry in trust.ignored_entries() {
            note(&format!("an entry of the trusted root {from} cannot be read and is ignored: {entry}"));
        }
        Ok(trust)
    }
}

/// Reads the targets from the cache. Verifies all metadata again, because other programs can write there.
async fn read(cache: &Cache, root: &[u8], services: Option<&str>) -> Result<Targets, Error> {
    let work = async {
        let updater = updater(StoreRepository::new(cache.clone()), root)?;
        targets(updater.with_store(cache.clone()), services).await
    };
    work.await.map_err(|error| {
        Error::undecided(format!("the cached TUF repository is invalid: `{}`", cache.folder.display()))
            .caused_by(error)
            .hint("run the command once without `--offline`; if the cache has not expired, find out what changed it")
    })
}

fn updater(repository: impl Repository + 'static, root: &[u8]) -> sigstore_tuf::Result<Updater> {
    let mut config = UpdaterConfig::default();
    config.target_max_length = MAX_BYTES;
    Ok(Updater::new(repository, root)?.with_config(config))
}

/// The trusted root, and the `SigningConfig` if it was requested and exists.
type Targets = (Vec<u8>, Option<Vec<u8>>);

async fn targets(mut updater: Updater, services: Option<&str>) -> sigstore_tuf::Result<Targets> {
    let now = clock::now();
    updater.refresh(now).await?;
    let root = updater.get_target(TARGET, now).await?;
    let services = match services {
        Some(name) if updater.get_target_info(name, now).await?.is_some() => {
            Some(updater.get_target(name, now).await?)
        }
        _ => None,
    };
    Ok((root, services))
}

/// A TUF repository on the network.
struct Remote {
    service: ServiceClient,
    base: Url,
}

impl Remote {
    async fn get(&self, path: &str, max: u64) -> sigstore_tuf::Result<Option<Vec<u8>>> {
        let url = self.base.join(path).map_err(|error| {
            sigstore_tuf::Error::transport_with_source(format!("no URL for {path:?}"), error)
        })?;
        let limit = usize::try_from(max.min(MAX_BYTES)).unwrap_or(usize::MAX);
        let answer = self.service.fetch(&url, limit).await.map_err(|error| {
            sigstore_tuf::Error::transport_with_source(
                format!("cannot fetch {path} from the repository"),
                error,
            )
        })?;
        match answer.status {
            200 => Ok(Some(answer.bytes)),
            404 => Ok(None),
            // Object stores return 403 for missing files, such as the next root. The 403 of a proxy is an
            // error.
            403 if path.ends_with(".root.json") && is_object_store(&answer.bytes) => Ok(None),
            status => Err(sigstore_tuf::Error::transport(
                unexpected_response_error(&url, status, &answer.bytes).to_string(),
            )),
        }
    }
}

/// Whether a response is the `AccessDenied` that S3-compatible stores return for a missing object.
fn is_object_store(answer: &[u8]) -> bool {
    let (code, start) = (b"<Code>AccessDenied</Code>", &answer[..answer.len().min(1024)]);
    start.windows(code.len()).any(|part| part == code)
}

impl Repository for Remote {
    fn fetch_metadata<'a>(&'a self, name: &'a str, max_length: u64) -> FetchFuture<'a> {
        Box::pin(self.get(name, max_length))
    }

    fn fetch_target<'a>(&'a self, path: &'a str, max_length: u64) -> FetchFuture<'a> {
        Box::pin(async move { self.get(&format!("targets/{path}"), max_length).await })
    }
}

/// The cached files of one TUF repository. Reads have a size limit.
#[derive(Debug, Clone)]
struct Cache {
    folder: PathBuf,
    files: FileStore,
}

impl Cache {
    fn new(folder: &Path) -> Self {
        Self { folder: folder.to_owned(), files: FileStore::new(folder) }
    }

    /// Whether the cache has any content. A partial or unreadable cache counts as filled.
    fn is_filled(&self) -> bool {
        ["timestamp.json", "snapshot.json", "targets.json", "targets"]
            .iter()
            .any(|name| !matches!(self.folder.join(name).try_exists(), Ok(false)))
    }
}

impl Cache {
    /// Records the time of a successful fetch.
    fn fetched(&self) {
        // If this fails, the next run fetches again.
        let _ = std::fs::write(self.folder.join(FETCHED), b"");
    }

    /// The time since the last successful fetch.
    fn age(&self) -> Option<Duration> {
        std::fs::metadata(self.folder.join(FETCHED)).ok()?.modified().ok()?.elapsed().ok()
    }

    /// Whether a target is cached. An unreadable target counts as cached.
    fn has(&self, target: &str) -> bool {
        !matches!(self.folder.join("targets").join(target).try_exists(), Ok(false))
    }
}

impl MetadataStore for Cache {
    fn load(&self, name: &str) -> sigstore_tuf::Result<Option<Vec<u8>>> {
        match files::read(&self.folder.join(name)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(sigstore_tuf::Error::io(format!("reading {name}"), error)),
        }
    }

    fn store(&self, name: &str, bytes: &[u8]) -> sigstore_tuf::Result<()> {
        self.files.store(name, bytes)
    }
}

fn parse(url: &str) -> Result<Url, Error> {
    Url::parse(url).map_err(|error| Error::invalid_request(format!("`{url}` is not a URL")).caused_by(error))
}

/// Adds a trailing slash, so that `Url::join` appends to the path.
fn directory(url: &Url) -> Result<Url, Error> {
    if url.path().ends_with('/') { Ok(url.clone()) } else { parse(&format!("{url}/")) }
}

#[cfg(test)]
mod tests {
    use sigstore_tuf::TrustedMetadataSet;

    use super::*;

    #[test]
    fn the_built_in_roots_are_valid() {
        crate::init().unwrap();
        for instance in [Instance::PublicGood, Instance::Staging] {
            let metadata = TrustedMetadataSet::from_root(instance.root()).unwrap();
            assert!(metadata.root().consistent_snapshot);
            SigstoreTrust::from_json(instance.trusted_root().as_bytes()).unwrap();
            assert!(parse(instance.url()).unwrap().path().ends_with('/'));
        }
    }
}
