//! The trusted root: options of every command that verifies signatures.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::policy_trusts::{TrustedRootFiles, load_policy_trusts, locate_trusted_roots};
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_clients::sigstore::trust::{BuiltInInstance, TrustedRootLoader, TrustedRootLocation};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::{LogOperators, NamedTrusts, SigstoreTrust, TransparencyRequirement};
use quorate_verify::policy::{Policy, TransparencyLevel, TrustRule, TrustedRootSource};
use url::Url;

use super::policy_loader::SelectedSource;
use super::session::CommandSession;
use super::signing::{SigningArgs, require_secure_url};
use crate::Verifier;

/// Options for the trusted logs and timestamp authorities.
#[derive(Args, Clone)]
pub(super) struct TrustArgs {
    /// Trust the logs and authorities of this Sigstore instance [default: public-good]
    #[arg(long, value_enum, value_name = "INSTANCE", env = "QUORATE_TRUST")]
    trust: Option<SigstoreInstanceArg>,
    /// Trust the logs and authorities in this Sigstore trusted root, instead of an instance
    #[arg(
        long,
        value_name = "FILE",
        env = "QUORATE_TRUSTED_ROOT",
        conflicts_with_all = ["trust", "tuf_url", "tuf_root"]
    )]
    pub(super) trusted_root: Option<PathBuf>,
    /// Download the trusted root from this TUF repository (target `trusted_root.json`)
    #[arg(
        long,
        value_name = "URL",
        env = "QUORATE_TUF_URL",
        value_parser = super::signing::parse_service_url,
        requires = "tuf_root",
        conflicts_with = "trust"
    )]
    tuf_url: Option<Url>,
    /// Initial root of the TUF repository (`root.json`)
    #[arg(long, value_name = "FILE", env = "QUORATE_TUF_ROOT", requires = "tuf_url")]
    tuf_root: Option<PathBuf>,
    /// Do not contact a TUF repository: use the last trusted root, or the built-in one
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_OFFLINE")]
    pub(super) offline: bool,
    /// The folder for a cached trusted root, and the time after which it is downloaded again.
    #[arg(skip)]
    root_cache: Option<(PathBuf, Duration)>,
    /// Whether to use only a Rekor v2 from the signing services that are published with the trusted root.
    #[arg(skip)]
    pub(super) only_v2: bool,
}

/// Instances of Sigstore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum SigstoreInstanceArg {
    /// The public-good instance
    PublicGood,
    /// The staging instance, for tests
    Staging,
}

impl TrustArgs {
    /// The trusted instance, unless the options name another trusted root.
    pub(super) fn instance(&self) -> Option<BuiltInInstance> {
        match (&self.trusted_root, &self.tuf_url, self.trust) {
            (None, None, None | Some(SigstoreInstanceArg::PublicGood)) => Some(BuiltInInstance::PublicGood),
            (None, None, Some(SigstoreInstanceArg::Staging)) => Some(BuiltInInstance::Staging),
            _ => None,
        }
    }

    /// These options with the trusted root in `path`, unless they name another one.
    pub(super) fn with_default_root_file(self, path: PathBuf) -> Self {
        if self.names_root() { self } else { Self { trusted_root: Some(path), ..self } }
    }

    /// These options with the public instance, unless they name another trusted root. It is loaded even if no vote needs it.
    pub(super) fn with_default_instance(&self) -> Self {
        let trust = if self.names_root() { self.trust } else { Some(SigstoreInstanceArg::PublicGood) };
        Self { trust, ..self.clone() }
    }

    /// Whether the trusted root is a file, which has no list of signing services.
    pub(super) fn has_root_file(&self) -> bool {
        self.trusted_root.is_some()
    }

    /// Whether `--tuf-url` is this address.
    pub(super) fn has_tuf_url(&self, url: &str) -> bool {
        let without_slash = |url: &Url| url.as_str().trim_end_matches('/').to_owned();
        self.tuf_url
            .as_ref()
            .zip(url.parse().ok())
            .is_some_and(|(own, url)| without_slash(own) == without_slash(&url))
    }

    pub(super) fn names_root(&self) -> bool {
        self.trust.is_some() || self.trusted_root.is_some() || self.tuf_url.is_some()
    }

    /// These options with a cache in `folder`. The trusted root is downloaded again after `refresh_after`.
    pub(super) fn with_root_cache(self, folder: PathBuf, refresh_after: Duration) -> Self {
        Self { root_cache: Some((folder, refresh_after)), ..self }
    }

    pub(super) fn root_loader(&self, registry: &Registry) -> TrustedRootLoader {
        let roots = TrustedRootLoader::with_client(registry.http(), self.offline);
        match &self.root_cache {
            Some((folder, refresh_after)) => roots.with_cache(folder, *refresh_after),
            None => roots,
        }
    }

    /// These options for signing: the signer's trust may accept only Rekor v2.
    pub(super) fn for_signing_under(&self, rule: Option<&TrustRule>) -> Self {
        Self { only_v2: rule.is_some_and(|rule| rule.only_v2), ..self.clone() }
    }

    /// These options with `--offline`.
    pub(super) fn to_offline(&self) -> Self {
        Self { offline: true, ..self.clone() }
    }

    /// The digest of the file in `--trusted-root`.
    pub(super) fn hash_trusted_root_file(&self) -> Option<Digest> {
        files::read_file(self.trusted_root.as_deref()?).ok().map(|bytes| Digest::of(&bytes))
    }

    /// The file of an option comes from the source of the policy (invariant 9).
    async fn resolve_trust_source(
        &self,
        source: &SelectedSource,
        session: &CommandSession,
    ) -> Result<TrustedRootLocation, Error> {
        let path = self.trusted_root.as_ref().or(self.tuf_root.as_ref());
        let committed = match path {
            Some(path) => source.read_root(path, session).await?,
            None => None,
        };
        self.locate_root(committed, session)
    }

    /// The trusted root of the options. `committed` replaces the file on the disk.
    fn locate_root(
        &self,
        committed: Option<Vec<u8>>,
        session: &CommandSession,
    ) -> Result<TrustedRootLocation, Error> {
        Ok(match (&self.trusted_root, &self.tuf_url, &self.tuf_root) {
            (Some(path), ..) => match committed {
                Some(root) => TrustedRootLocation::CommittedFile(path.clone(), root),
                None => TrustedRootLocation::File(path.clone()),
            },
            (_, Some(url), Some(root)) => {
                require_secure_url(url, &session.plain_http_hosts())?;
                let root = committed.map_or_else(|| files::read_file(root), Ok).map_err(|error| {
                    Error::invalid_request(format!("cannot read the TUF root `{}`", root.display()))
                        .caused_by(error)
                })?;
                TrustedRootLocation::Tuf { url: url.clone(), root }
            }
            _ => TrustedRootLocation::Instance(self.instance().unwrap_or(BuiltInInstance::PublicGood)),
        })
    }

    /// The source of each trust, in the order of the policy.
    async fn resolve_trust_sources(
        &self,
        policy: &Policy,
        source: &SelectedSource,
        session: &CommandSession,
    ) -> Result<Vec<TrustedRootLocation>, Error> {
        let is_needed = policy.trusts().values().any(|rule| matches!(rule.source, TrustedRootSource::Given));
        let given = if is_needed && self.names_root() {
            Some(self.resolve_trust_source(source, session).await?)
        } else {
            None
        };
        locate_trusted_roots(policy, || Ok(given.clone()), &session.plain_http_hosts())
    }

    /// The source of each trust, for a service. It has no `--policy-ref`, so its files come from the disk.
    pub(super) fn list_trust_sources(
        &self,
        policy: &Policy,
        session: &CommandSession,
    ) -> Result<Vec<TrustedRootLocation>, Error> {
        let given = || self.names_root().then(|| self.locate_root(None, session)).transpose();
        locate_trusted_roots(policy, given, &session.plain_http_hosts())
    }

    /// A verifier with every trust of the policy.
    pub(super) async fn load_verifier(
        &self,
        policy: Policy,
        source: &SelectedSource,
        registry: Registry,
        session: &CommandSession,
    ) -> Result<Verifier, Error> {
        let sources = self.resolve_trust_sources(&policy, source, session).await?;
        let loader = self.root_loader(&registry);
        Verifier::load_with_client(registry, policy, &loader, &sources, session).await
    }

    /// Every trust of the policy. The options apply if the policy does not name a trusted root.
    pub(super) async fn load_policy_trusts(
        &self,
        policy: &Policy,
        source: &SelectedSource,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<NamedTrusts, Error> {
        Ok(self.load_trusts_and_roots(policy, source, registry, session).await?.0)
    }

    /// Every trust of the policy, and the JSON of the trusted root of each trust.
    pub(super) async fn load_trusts_and_roots(
        &self,
        policy: &Policy,
        source: &SelectedSource,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<(NamedTrusts, TrustedRootFiles), Error> {
        let sources = self.resolve_trust_sources(policy, source, session).await?;
        load_policy_trusts(&self.root_loader(registry), policy, &sources, session).await
    }

    /// The trust of the options, for signatures of this level.
    pub(super) async fn load_trust(
        &self,
        level: TransparencyLevel,
        source: &SelectedSource,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<SigstoreTrust, Error> {
        let location = match level {
            TransparencyLevel::None => TrustedRootLocation::empty(),
            _ => self.resolve_trust_source(source, session).await?,
        };
        self.root_loader(registry)
            .load_trust(&location, to_requirement(level), &LogOperators::default(), session)
            .await
    }

    /// The trust of the options, and the signing services. They come from the TUF repository unless `signing` names them.
    /// `required` is the level that the policy requires of the signer.
    pub(super) async fn load_trust_and_services(
        &self,
        signing: &SigningArgs,
        required: TransparencyLevel,
        source: &SelectedSource,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<(SigstoreTrust, SigningServices), Error> {
        let chosen = signing.choose_level(required);
        if chosen == Some(TransparencyLevel::None) {
            return Ok((
                self.load_trust(TransparencyLevel::None, source, registry, session).await?,
                SigningServices::NONE,
            ));
        }

        let uses_published_services = !signing.has_explicit_services();
        let only_v2 = self.only_v2 || signing.transparency == Some(TransparencyLevel::RekorV2);
        let roots = self.root_loader(registry);
        let roots = if only_v2 { roots.with_only_rekor_v2() } else { roots };
        let files = roots
            .load_files(&self.resolve_trust_source(source, session).await?, uses_published_services, session)
            .await?;

        let published = files.signing_config.as_deref();
        if only_v2 && uses_published_services && published.is_none() {
            return Err(Error::invalid_request(
                "the policy accepts only Rekor v2, but the trusted instance publishes no such log",
            )
            .hint("name the log: `--rekor-url URL --tsa-url URL`, or `--signing-config FILE`"));
        }

        let services = signing.select_services(
            self.instance(),
            published,
            &session.plain_http_hosts(),
            session.printer,
        )?;

        // A log that the options name is used even if this policy needs none.
        let default_level = if services.logs.is_empty() { required } else { TransparencyLevel::Rekor };
        let level = chosen.unwrap_or(default_level);
        let trust = files.to_trust(to_requirement(level), &LogOperators::default(), session)?;
        Ok((trust.for_signing(), services.select_for(level)?))
    }
}

/// The proofs that a new signature of this level must have.
fn to_requirement(level: TransparencyLevel) -> TransparencyRequirement {
    match level {
        TransparencyLevel::None => TransparencyRequirement::None,
        TransparencyLevel::Timestamp => TransparencyRequirement::Timestamp,
        TransparencyLevel::Rekor | TransparencyLevel::RekorV2 => TransparencyRequirement::default(),
    }
}
