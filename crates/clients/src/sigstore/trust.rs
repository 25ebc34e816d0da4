//! Where trusted roots come from: a file, or a TUF repository with a cache (The Update Framework,
//! specification 1.0).
//!
//! `sigstore-tuf` checks signatures, versions and expiry. This module fetches and caches the files.

use std::path::{Path, PathBuf};
use std::time::Duration;

use quorate_system::messages::{Messages, NoMessages};
use quorate_system::{clock, files};
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::trust::TrustError;
use quorate_verify::attestation::{LogOperators, SigstoreTrust, TransparencyRequirement};
use quorate_verify::policy::{Policy, TrustRule, TrustedRootSource};
use sigstore_trust_root::SigstoreInstance;
use sigstore_tuf::transport::FetchFuture;
use sigstore_tuf::{
    FileStore, MetadataStore, Repository, StoreRepository, TrustedMetadataSet, Updater, UpdaterConfig,
};
use url::Url;

use crate::http::HttpClient;
use crate::http::service::{ServiceClient, unexpected_response_error};

/// The TUF target with the trusted root.
const TRUSTED_ROOT_TARGET: &str = "trusted_root.json";
/// The targets with the signing services: all of them, and only those with a Rekor v2.
const SIGNING_CONFIG_TARGET: &str = "signing_config.v0.2.json";
const REKOR_V2_SIGNING_CONFIG_TARGET: &str = "signing_config_rekor_v2.v0.2.json";
/// The file in the cache whose modification time is the time of the last fetch.
pub const LAST_FETCH_FILE: &str = "fetched";
/// The size limit of a file in a TUF repository: 4 MiB. Most metadata has lower limits.
const MAX_TUF_FILE_BYTES: u64 = 4 << 20;
const MALFORMED_ROOT_HINT: &str = "the file must contain one trusted root, as JSON. `gh attestation trusted-root` prints \
    one on each line: keep only the line of your instance";
const MALFORMED_TUF_ROOT_HINT: &str = "`tuf_root` in the policy, or `--tuf-root`, must name a `root.json` of that repository, \
    preferably the newest. A `trusted_root.json` belongs in `trusted_root` or `--trusted-root`";

/// Where a trusted root comes from.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TrustedRootLocation {
    /// A built-in Sigstore instance: its TUF repository, or offline its embedded trusted root.
    Instance(BuiltInInstance),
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
    /// The path and the contents of a file in a git commit.
    CommittedFile(PathBuf, Vec<u8>),
}

impl TrustedRootLocation {
    /// A trusted root without logs and authorities, for signatures that need only a key.
    pub fn empty() -> Self {
        let root = serde_json::json!({
            "mediaType": "application/vnd.dev.sigstore.trustedroot+json;version=0.1",
            "tlogs": [], "certificateAuthorities": [], "ctlogs": [], "timestampAuthorities": [],
        });
        Self::Json(root.to_string().into_bytes())
    }

    /// The address of the TUF repository, if the trusted root comes from one.
    pub fn tuf_url(&self) -> Option<&str> {
        match self {
            Self::Instance(instance) => Some(instance.tuf_url()),
            Self::Tuf { url, .. } => Some(url.as_str()),
            Self::File(_) | Self::Json(_) | Self::CommittedFile(..) => None,
        }
    }

    /// The folder of the TUF repository in a cache. Each combination of address and initial root has its own.
    pub fn cache_folder_name(&self) -> Option<String> {
        let (url, initial_root) = match self {
            Self::Instance(instance) => (instance.tuf_url().parse().ok()?, instance.initial_tuf_root()),
            Self::Tuf { url, root } => (url.clone(), root.as_slice()),
            Self::File(_) | Self::Json(_) | Self::CommittedFile(..) => return None,
        };

        let key = Digest::of(&[url.as_str().as_bytes(), initial_root].concat()).to_hex();
        Some(format!("{}-{}", url.host_str().unwrap_or_default(), key.get(..16).unwrap_or_default()))
    }
}

/// The setting that selects a trusted root. The policy overrides the options, so a hint must name the right one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrustedRootSetting {
    /// An option such as `--tuf-url`, or its default.
    CommandLine,
    /// A `[trust]` table.
    Policy,
}

impl TrustedRootSetting {
    pub fn for_rule(rule: &TrustRule) -> Self {
        if matches!(rule.source, TrustedRootSource::Given) { Self::CommandLine } else { Self::Policy }
    }

    /// How to use a file instead of a TUF repository.
    fn advise_root_file(self) -> &'static str {
        match self {
            Self::CommandLine => "`--trusted-root` uses a file",
            Self::Policy => "to use a file, replace `tuf` and `tuf_root` in the policy with `trusted_root`",
        }
    }
}

/// The instances that are built in.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BuiltInInstance {
    /// The public-good instance of the Sigstore project.
    PublicGood,
    /// The staging instance, only for tests.
    Staging,
}

impl BuiltInInstance {
    /// Whether `url` is the Fulcio of a built-in instance.
    pub fn is_built_in_fulcio(url: &Url) -> bool {
        url.scheme() == "https"
            && matches!(url.host_str(), Some("fulcio.sigstore.dev" | "fulcio.sigstage.dev"))
    }

    fn tuf_url(self) -> &'static str {
        match self {
            Self::PublicGood => "https://tuf-repo-cdn.sigstore.dev/",
            Self::Staging => "https://tuf-repo-cdn.sigstage.dev/",
        }
    }

    /// The initial TUF root, from which later roots are verified.
    fn initial_tuf_root(self) -> &'static [u8] {
        match self {
            Self::PublicGood => include_bytes!("trust/public-good.root.json"),
            Self::Staging => include_bytes!("trust/staging.root.json"),
        }
    }

    /// The trusted root of the day when the `sigstore-*` crates were released.
    fn embedded_trusted_root(self) -> &'static str {
        match self {
            Self::PublicGood => SigstoreInstance::PublicGood,
            Self::Staging => SigstoreInstance::Staging,
        }
        .embedded_trusted_root_json()
    }
}

/// The files that a [`TrustedRootLocation`] provides.
pub struct TrustFiles {
    /// The JSON of a trusted root.
    trusted_root: Vec<u8>,
    /// The JSON of the `SigningConfig`, if the source has one.
    pub signing_config: Option<Vec<u8>>,
    /// A description of the source, for messages.
    description: String,
    tuf_url: Option<Url>,
}

/// Loads trusted roots, with the TLS roots, the proxies and the deadline of a run.
pub struct TrustedRootLoader {
    http: HttpClient,
    offline: bool,
    cache: Option<PathBuf>,
    /// How long the cache is used without a fetch. If set, the cache is also used when a fetch fails.
    cache_lifetime: Option<Duration>,
    /// The target with the signing services.
    signing_config_target: &'static str,
}

impl TrustedRootLoader {
    /// Creates a loader. If `offline` is set, it contacts no TUF repository.
    pub fn with_client(http: &HttpClient, offline: bool) -> Self {
        Self {
            http: http.clone(),
            offline,
            cache: files::cache_folder("tuf"),
            cache_lifetime: None,
            signing_config_target: SIGNING_CONFIG_TARGET,
        }
    }

    /// Uses only signing services with a Rekor v2.
    #[must_use]
    pub fn with_only_rekor_v2(self) -> Self {
        Self { signing_config_target: REKOR_V2_SIGNING_CONFIG_TARGET, ..self }
    }

    /// Caches TUF files in `folder`, and fetches them again only after `lifetime`. If that fails, the cache is
    /// used until its metadata expires.
    #[must_use]
    pub fn with_cache(self, folder: &Path, lifetime: Duration) -> Self {
        Self { cache: Some(folder.to_owned()), cache_lifetime: Some(lifetime), ..self }
    }

    /// Loads a trusted root.
    ///
    /// # Errors
    /// When the root is unavailable or fails verification. Offline, an invalid cache is an error: the
    /// built-in root does not replace it.
    pub async fn load_trust(
        &self,
        source: &TrustedRootLocation,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        messages: &impl Messages,
    ) -> Result<SigstoreTrust, Error> {
        self.load_files(source, false, messages).await?.to_trust(transparency, operators, messages)
    }

    /// Loads a trusted root with the requirements of a policy, and also returns its JSON.
    pub async fn load_for_rule(
        &self,
        source: &TrustedRootLocation,
        rule: &TrustRule,
        messages: &impl Messages,
    ) -> Result<(SigstoreTrust, Vec<u8>), Error> {
        let trust_files =
            self.load_for_setting(source, TrustedRootSetting::for_rule(rule), false, messages).await?;
        let trust = trust_files.report_problems(rule.to_trust(&trust_files.trusted_root), messages)?;
        Ok((trust, trust_files.trusted_root))
    }

    /// Loads the JSON of a trusted root, without parsing it.
    pub async fn load_json(
        &self,
        source: &TrustedRootLocation,
        setting: TrustedRootSetting,
        messages: &impl Messages,
    ) -> Result<Vec<u8>, Error> {
        Ok(self.load_for_setting(source, setting, false, messages).await?.trusted_root)
    }

    pub async fn load_files(
        &self,
        source: &TrustedRootLocation,
        wants_signing_config: bool,
        messages: &impl Messages,
    ) -> Result<TrustFiles, Error> {
        self.load_for_setting(source, TrustedRootSetting::CommandLine, wants_signing_config, messages).await
    }

    async fn load_for_setting(
        &self,
        source: &TrustedRootLocation,
        setting: TrustedRootSetting,
        wants_signing_config: bool,
        messages: &impl Messages,
    ) -> Result<TrustFiles, Error> {
        let config_target = wants_signing_config.then_some(self.signing_config_target);
        let (url, initial_root) = match source {
            TrustedRootLocation::File(path) => return TrustFiles::read_root_file(path),
            TrustedRootLocation::CommittedFile(path, bytes) => {
                return TrustFiles::from_file(path, bytes);
            }
            TrustedRootLocation::Json(bytes) => return Ok(TrustFiles::from_policy(bytes)),
            TrustedRootLocation::Instance(instance) => {
                (parse_url(instance.tuf_url())?, instance.initial_tuf_root().to_vec())
            }
            TrustedRootLocation::Tuf { url, root } => {
                check_initial_tuf_root(url.as_str(), root)?;
                (url.clone(), root.clone())
            }
        };

        let cache = self.cache.as_deref().zip(source.cache_folder_name());
        let cache = cache.map(|(folder, name)| TufCache::new(&folder.join(name)));
        let filled_cache = cache.as_ref().filter(|cache| cache.is_filled());

        let is_online = !self.offline;
        let (root, signing_config) = match (filled_cache, source) {
            (Some(cache), _) if is_online && self.cache_lifetime.is_some() && !wants_signing_config => self
                .read_cache_or_fetch(&url, &initial_root, cache)
                .await
                .map_err(|error| advise_other_sources(error, setting))?,
            _ if is_online => self
                .fetch_targets(
                    ServiceClient::with_client(&self.http),
                    &url,
                    &initial_root,
                    cache.as_ref(),
                    config_target,
                )
                .await
                .map_err(|error| advise_other_sources(error, setting))?,
            (Some(cache), _) => {
                read_cached_targets(cache, &initial_root, config_target.filter(|name| cache.has_target(name)))
                    .await?
            }
            (None, TrustedRootLocation::Instance(instance)) => {
                messages.warn(
                    "the TUF repository is not cached: the trusted root that is built in \
                     is used, and may contain keys that have been replaced",
                );
                (instance.embedded_trusted_root().as_bytes().to_vec(), None)
            }
            (None, _) => {
                return Err(Error::undecided(format!("the TUF repository {url} is not cached")).hint(
                    format!(
                        "run the command once without `--offline`; {}\n{}",
                        setting.advise_root_file(),
                        describe_cache_requirement(self.cache.as_deref())
                    ),
                ));
            }
        };

        Ok(TrustFiles {
            trusted_root: root,
            signing_config,
            description: format!("of {url}"),
            tuf_url: Some(url),
        })
    }

    /// Uses the cache if it is recent. Otherwise fetches the targets, and falls back to the cache.
    /// Never returns a `SigningConfig`.
    async fn read_cache_or_fetch(
        &self,
        url: &Url,
        root: &[u8],
        cache: &TufCache,
    ) -> Result<TufTargets, Error> {
        let is_recent = cache.age().zip(self.cache_lifetime).is_some_and(|(age, lifetime)| age < lifetime);
        if is_recent && let Ok(cached) = read_cached_targets(cache, root, None).await {
            return Ok(cached);
        }

        let service = ServiceClient::with_client(&self.http).with_few_retries();
        match self.fetch_targets(service, url, root, Some(cache), None).await {
            Err(error) => read_cached_targets(cache, root, None).await.map_err(|_| error),
            fetched => fetched,
        }
    }

    async fn fetch_targets(
        &self,
        service: ServiceClient,
        url: &Url,
        root: &[u8],
        cache: Option<&TufCache>,
        config_target: Option<&str>,
    ) -> Result<TufTargets, Error> {
        let remote = RemoteTufRepository { service, base: with_trailing_slash(url)? };
        let work = async {
            let updater = new_tuf_updater(remote, root)?;
            let updater = match cache {
                Some(cache) => updater.with_store(cache.clone()),
                None => updater,
            };
            refresh_and_get_targets(updater, config_target).await
        };

        // The deadline of the run limits each request.
        let targets = work.await.map_err(|error| {
            Error::undecided(format!("cannot get the trusted root from {url}")).caused_by(error)
        })?;
        if let Some(cache) = cache {
            cache.record_fetch();
        }

        Ok(targets)
    }
}

impl TrustFiles {
    fn read_root_file(path: &Path) -> Result<Self, Error> {
        let bytes = files::read_file(path).map_err(|error| {
            Error::undecided(format!("cannot read the trusted root `{}`", path.display())).caused_by(error)
        })?;
        Self::from_file(path, &bytes)
    }

    fn from_file(path: &Path, bytes: &[u8]) -> Result<Self, Error> {
        let description = format!("`{}`", path.display());
        let json = decode_text(bytes).into_intact().map_err(|error| {
            Error::invalid_request(format!("the trusted root {description} cannot be used"))
                .caused_by(error)
                .hint(MALFORMED_ROOT_HINT)
        })?;
        Ok(Self { trusted_root: json.into_bytes(), signing_config: None, description, tuf_url: None })
    }

    fn from_policy(root: &[u8]) -> Self {
        let description = "of the policy".to_owned();
        Self { trusted_root: root.to_vec(), signing_config: None, description, tuf_url: None }
    }

    pub fn to_trust(
        &self,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        messages: &impl Messages,
    ) -> Result<SigstoreTrust, Error> {
        let trust = SigstoreTrust::with_operators(&self.trusted_root, transparency, operators);
        Ok(self.report_problems(trust, messages)?.with_tuf_url(self.tuf_url.as_ref().map(Url::as_str)))
    }

    /// Names the source in the error about an unusable trusted root, and in a warning for each ignored entry.
    fn report_problems(
        &self,
        trust: Result<SigstoreTrust, TrustError>,
        messages: &impl Messages,
    ) -> Result<SigstoreTrust, Error> {
        let from = &self.description;
        let trust = trust.map_err(|error| {
            // Another run can download another root, but would read the same file.
            let is_malformed_file = self.tuf_url.is_none() && matches!(error, TrustError::Malformed(_));
            let message = format!("the trusted root {from} cannot be used");
            if is_malformed_file {
                Error::invalid_request(message).caused_by(error).hint(MALFORMED_ROOT_HINT)
            } else {
                Error::undecided(message).caused_by(error)
            }
        })?;

        for entry in trust.ignored_entries() {
            messages
                .warn(&format!("an entry of the trusted root {from} cannot be read and is ignored: {entry}"));
        }
        Ok(trust)
    }
}

/// Loads each trusted root and TUF root that is a local file, as a check would, and fails if one cannot be used. `given_file`
/// applies to each trust for which the policy names no trusted root.
pub fn check_local_trusted_roots(policy: &Policy, given_file: Option<&Path>) -> Result<(), Error> {
    for rule in policy.trusts().values() {
        let files = match (&rule.source, given_file) {
            (TrustedRootSource::Json(root), _) => TrustFiles::from_policy(root),
            (TrustedRootSource::Given, Some(path)) => TrustFiles::read_root_file(path)?,
            (TrustedRootSource::Tuf { url, root }, _) => {
                check_initial_tuf_root(url, root)?;
                continue;
            }
            _ => continue,
        };
        files.report_problems(rule.to_trust(&files.trusted_root), &NoMessages)?;
    }
    Ok(())
}

/// Fails if `root` cannot be the first root of the TUF repository at `url`. An expired root can, because later ones replace it.
pub fn check_initial_tuf_root(url: &str, root: &[u8]) -> Result<(), Error> {
    TrustedMetadataSet::from_root(root).map(|_| ()).map_err(|error| {
        Error::invalid_request(format!("the TUF root for {url} cannot be used"))
            .caused_by(error)
            .hint(MALFORMED_TUF_ROOT_HINT)
    })
}

/// Adds the hint for a failed TUF repository. It keeps the hint of the request, such as the option for an unknown issuer.
fn advise_other_sources(error: Error, setting: TrustedRootSetting) -> Error {
    let request_error = error.find_cause::<Error>().cloned();
    let error = request_error.iter().fold(error, Error::add_hints_of);
    error.add_hint(format!("`--offline` uses the cache until it expires; {}", setting.advise_root_file()))
}

/// A run does not fail if it cannot write the cache, so the errors of `--offline` name the folder.
fn describe_cache_requirement(folder: Option<&Path>) -> String {
    let Some(folder) = folder else { return "this user has no cache folder: set XDG_CACHE_HOME".to_owned() };

    let is_users_cache = files::cache_folder("tuf").is_some_and(|cache| folder.starts_with(cache));
    let setting = if is_users_cache { "XDG_CACHE_HOME" } else { "`--keep`" };
    format!("if `{}` is full or read-only, choose another place with {setting}", folder.display())
}

/// Reads the targets from the cache. Verifies all metadata again, because other programs can write there.
async fn read_cached_targets(
    cache: &TufCache,
    root: &[u8],
    config_target: Option<&str>,
) -> Result<TufTargets, Error> {
    let work = async {
        let updater = new_tuf_updater(StoreRepository::new(cache.clone()), root)?;
        refresh_and_get_targets(updater.with_store(cache.clone()), config_target).await
    };

    work.await.map_err(|error| {
        Error::undecided(format!("the cached TUF repository is invalid: `{}`", cache.folder.display()))
            .caused_by(error)
            .hint(format!(
                "run the command once without `--offline`; if the cache has not expired, find out what \
                 changed it\n{}",
                describe_cache_requirement(Some(&cache.folder))
            ))
    })
}

fn new_tuf_updater(repository: impl Repository + 'static, root: &[u8]) -> sigstore_tuf::Result<Updater> {
    let mut config = UpdaterConfig::default();
    config.target_max_length = MAX_TUF_FILE_BYTES;
    Ok(Updater::new(repository, root)?.with_config(config))
}

/// The trusted root, and the `SigningConfig` if it was requested and exists.
type TufTargets = (Vec<u8>, Option<Vec<u8>>);

async fn refresh_and_get_targets(
    mut updater: Updater,
    config_target: Option<&str>,
) -> sigstore_tuf::Result<TufTargets> {
    let now = clock::now();
    updater.refresh(now).await?;

    let root = updater.get_target(TRUSTED_ROOT_TARGET, now).await?;
    let signing_config = match config_target {
        Some(name) if updater.get_target_info(name, now).await?.is_some() => {
            Some(updater.get_target(name, now).await?)
        }
        _ => None,
    };

    Ok((root, signing_config))
}

/// A TUF repository on the network.
struct RemoteTufRepository {
    service: ServiceClient,
    base: Url,
}

impl RemoteTufRepository {
    async fn fetch_file(&self, path: &str, max_bytes: u64) -> sigstore_tuf::Result<Option<Vec<u8>>> {
        let url = self.base.join(path).map_err(|error| {
            sigstore_tuf::Error::transport_with_source(format!("no URL for {path:?}"), error)
        })?;

        let limit = usize::try_from(max_bytes.min(MAX_TUF_FILE_BYTES)).unwrap_or(usize::MAX);
        let failed = |error: Error| {
            sigstore_tuf::Error::transport_with_source(
                format!("cannot fetch {path} from the repository"),
                error,
            )
        };
        let response = self.service.fetch(&url, limit).await.map_err(failed)?;

        match response.status {
            200 => Ok(Some(response.bytes)),
            404 => Ok(None),
            // Object stores return 403 for missing files, such as the next root. The 403 of a proxy is an
            // error.
            403 if path.ends_with(".root.json") && is_object_store_denial(&response.bytes) => Ok(None),
            status => Err(failed(unexpected_response_error(&url, status, &response.bytes))),
        }
    }
}

/// Whether a response is the `AccessDenied` that S3-compatible stores return for a missing object.
fn is_object_store_denial(response: &[u8]) -> bool {
    let code = b"<Code>AccessDenied</Code>";
    let start = &response[..response.len().min(1024)];
    start.windows(code.len()).any(|part| part == code)
}

impl Repository for RemoteTufRepository {
    fn fetch_metadata<'a>(&'a self, name: &'a str, max_length: u64) -> FetchFuture<'a> {
        Box::pin(self.fetch_file(name, max_length))
    }

    fn fetch_target<'a>(&'a self, path: &'a str, max_length: u64) -> FetchFuture<'a> {
        Box::pin(async move { self.fetch_file(&format!("targets/{path}"), max_length).await })
    }
}

/// The cached files of one TUF repository. Reads have a size limit.
#[derive(Debug, Clone)]
struct TufCache {
    folder: PathBuf,
    files: FileStore,
}

impl TufCache {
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

impl TufCache {
    /// Records the time of a successful fetch.
    fn record_fetch(&self) {
        // If this fails, the next run fetches again.
        let _ = std::fs::write(self.folder.join(LAST_FETCH_FILE), b"");
    }

    /// The time since the last successful fetch.
    fn age(&self) -> Option<Duration> {
        std::fs::metadata(self.folder.join(LAST_FETCH_FILE)).ok()?.modified().ok()?.elapsed().ok()
    }

    /// Whether a target is cached. An unreadable target counts as cached.
    fn has_target(&self, target: &str) -> bool {
        !matches!(self.folder.join("targets").join(target).try_exists(), Ok(false))
    }
}

impl MetadataStore for TufCache {
    fn load(&self, name: &str) -> sigstore_tuf::Result<Option<Vec<u8>>> {
        match files::read_file(&self.folder.join(name)) {
            Ok(bytes) => Ok(Some(bytes)),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(sigstore_tuf::Error::io(format!("reading {name}"), error)),
        }
    }

    fn store(&self, name: &str, bytes: &[u8]) -> sigstore_tuf::Result<()> {
        self.files.store(name, bytes)
    }
}

fn parse_url(url: &str) -> Result<Url, Error> {
    Url::parse(url).map_err(|error| Error::invalid_request(format!("`{url}` is not a URL")).caused_by(error))
}

/// Adds a trailing slash, so that `Url::join` appends to the path.
fn with_trailing_slash(url: &Url) -> Result<Url, Error> {
    if url.path().ends_with('/') { Ok(url.clone()) } else { parse_url(&format!("{url}/")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_built_in_roots_are_valid() {
        crate::install_crypto_providers().unwrap();
        for instance in [BuiltInInstance::PublicGood, BuiltInInstance::Staging] {
            let metadata = TrustedMetadataSet::from_root(instance.initial_tuf_root()).unwrap();
            assert!(metadata.root().consistent_snapshot);
            SigstoreTrust::from_json(instance.embedded_trusted_root().as_bytes()).unwrap();
            assert!(parse_url(instance.tuf_url()).unwrap().path().ends_with('/'));
        }
    }
}
