//! Options for signing: `attest`, and `promote --record`.

use std::path::PathBuf;

use clap::Args;
use quorate_clients::http::plain_http::COMPLETE_URL_HINT;
pub(super) use quorate_clients::http::plain_http::require_secure_url;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::sigstore::fulcio::KeylessSigner;
use quorate_clients::sigstore::log::{RekorLog, RekorVersion};
use quorate_clients::sigstore::oidc::{DEFAULT_AUDIENCE, IdentityTokenSource, RepositoryVisibility};
use quorate_clients::sigstore::program::SigningProgram;
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_clients::sigstore::trust::BuiltInInstance;
use quorate_system::clock;
use quorate_terminal::Printer;
use quorate_types::error::{Error, ErrorKind};
use quorate_verify::policy::TransparencyLevel;
use sigstore_crypto::KeyAlgorithm;
use url::Url;

use super::help::SIGNING_HEADING;
use super::option_files::read_option_text;
use super::value_parsers::transparency_parser;
use crate::ops::sign::SigningMethod;

/// The default environment variable for the passphrase of an encrypted key.
pub(super) const DEFAULT_PASSPHRASE_VARIABLE: &str = "QUORATE_KEY_PASSPHRASE";

/// Options for the signing services.
#[derive(Args)]
#[command(next_help_heading = SIGNING_HEADING)]
pub(super) struct SigningArgs {
    /// What confirms a signature [default: the level of the policy, or else rekor]
    ///
    /// `rekor` adds the signature to a transparency log, and `timestamp` only gets a verified time. `none` needs a key, and
    /// contacts no service. The policy must accept the level. If options name a log, the default is `rekor`.
    #[arg(long, value_name = "LEVEL", value_parser = transparency_parser(), env = "QUORATE_TRANSPARENCY")]
    pub(super) transparency: Option<TransparencyLevel>,
    /// Without a key: identity token, as a file or `env:NAME` [default: token of the CI job]
    ///
    /// The jobs of GitHub Actions, Forgejo, GitLab, Buildkite and CircleCI have such a token.
    #[arg(long, value_name = "FILE|env:NAME", env = "QUORATE_IDENTITY_TOKEN")]
    pub(super) identity_token: Option<KeySource>,
    /// Without a key: audience of the identity token, as Fulcio expects it (`client-id`)
    #[arg(long, value_name = "NAME", env = "QUORATE_TOKEN_AUDIENCE", default_value = DEFAULT_AUDIENCE)]
    token_audience: String,
    /// File with all services (Sigstore `SigningConfig` v0.2), instead of the URLs below
    #[arg(long, value_name = "FILE", env = "QUORATE_SIGNING_CONFIG")]
    signing_config: Option<PathBuf>,
    /// Without a key: URL of Fulcio, the certificate authority
    #[arg(long, value_name = "URL", value_parser = parse_service_url, env = "QUORATE_FULCIO_URL")]
    fulcio_url: Option<Url>,
    /// URL of the Rekor log
    #[arg(long, value_name = "URL", value_parser = parse_service_url, env = "QUORATE_REKOR_URL")]
    rekor_url: Option<Url>,
    /// API version of the Rekor log
    #[arg(long, value_name = "VERSION", value_enum, default_value = "2", env = "QUORATE_REKOR_VERSION")]
    rekor_version: RekorVersion,
    /// URL of the timestamp authority (RFC 3161). Optional with Rekor 1
    #[arg(long, value_name = "URL", value_parser = parse_service_url, env = "QUORATE_TSA_URL")]
    tsa_url: Option<Url>,
}

impl SigningArgs {
    /// Whether the options name the services.
    pub(super) fn has_explicit_services(&self) -> bool {
        self.signing_config.is_some()
            || self.fulcio_url.is_some()
            || self.rekor_url.is_some()
            || self.tsa_url.is_some()
    }

    /// Whether the options decide how public a signature is. Otherwise, the policy does.
    pub(super) fn names_level_or_services(&self) -> bool {
        self.transparency.is_some() || self.has_explicit_services()
    }

    /// The level of a signature under a policy that has `required`. `None` if the named services decide.
    pub(super) fn choose_level(&self, required: TransparencyLevel) -> Option<TransparencyLevel> {
        if self.names_level_or_services() { self.transparency } else { Some(required) }
    }

    /// The key of `--key`, which `key_variable` also sets. `None` if the identity of a job signs.
    pub(super) async fn load_key(
        &self,
        key: Option<&KeySource>,
        key_variable: &str,
        passphrase_variable: &str,
    ) -> Result<Option<SigningMethod>, Error> {
        require_nonempty_source(key, "--key", key_variable)?;
        require_nonempty_source(self.identity_token.as_ref(), "--identity-token", "QUORATE_IDENTITY_TOKEN")?;

        match key {
            None => Ok(None),
            Some(_) if self.identity_token.is_some() => {
                Err(Error::invalid_request("`--key` and `--identity-token` cannot be combined"))
            }
            Some(KeySource::Program(path)) => {
                Ok(Some(SigningMethod::Program(SigningProgram::new(path).await?)))
            }
            Some(key) => Ok(Some(SigningMethod::Key(KeyPair::load(key, passphrase_variable)?))),
        }
    }

    /// The loaded key, if the services accept it, or else the identity of the job.
    pub(super) fn select_signing_method(
        &self,
        key: Option<SigningMethod>,
        services: &SigningServices,
    ) -> Result<SigningMethod, Error> {
        let Some(key) = key else { return self.to_keyless_signer(services) };

        // Rekor v2 accepts only Ed25519ph, which `quorate` does not accept.
        if let SigningMethod::Key(pair) = &key
            && pair.public().algorithm() == KeyAlgorithm::Ed25519
            && let Some(log) = services.logs.iter().find(|log| log.version == RekorVersion::V2)
        {
            let problem =
                format!("the key is an Ed25519 key, but the log {} (Rekor v2) needs a P-256 key", log.url);
            return Err(Error::invalid_request(problem).hint("create a P-256 key with `quorate key generate`, or use Rekor v1: `--rekor-url URL --rekor-version 1`"));
        }
        Ok(key)
    }

    fn to_keyless_signer(&self, services: &SigningServices) -> Result<SigningMethod, Error> {
        if self.transparency == Some(TransparencyLevel::None) {
            return Err(Error::invalid_request("`--transparency none` needs a key")
                .hint("add `--key FILE`; `quorate key generate FILE` creates one"));
        }

        let tokens = self.to_token_source()?;
        let fulcio = services.fulcio.clone().ok_or_else(|| {
            Error::invalid_request("there is no key and no certificate authority to sign with")
                .hint("add `--key FILE`, or `--fulcio-url URL` to sign without a key")
        })?;
        Ok(SigningMethod::Keyless(KeylessSigner::new(fulcio, tokens).with_audience(&self.token_audience)))
    }

    fn to_token_source(&self) -> Result<IdentityTokenSource, Error> {
        if self.identity_token.as_ref().is_some_and(KeySource::is_inline_token) {
            // The message must not contain the token.
            return Err(Error::invalid_request("`--identity-token` contains the token")
                .hint("other users can read arguments: use a file or `env:NAME`"));
        }
        Ok(self.identity_token.clone().map_or(IdentityTokenSource::Job, IdentityTokenSource::Given))
    }

    /// What the identity token states about its repository. `None` for a job without a token: it cannot sign, and a dry run
    /// needs none.
    pub(super) async fn find_visibility(
        &self,
        service: &ServiceClient,
    ) -> Result<Option<RepositoryVisibility>, Error> {
        match self.to_token_source()?.obtain_token(service, &self.token_audience).await {
            Ok(token) => Ok(Some(token.visibility())),
            Err(error) if self.identity_token.is_none() && error.kind() == ErrorKind::Request => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The warning about an identity token that a private Fulcio could misuse.
    pub(super) fn token_exposure_warning(
        &self,
        key: Option<&KeySource>,
        services: &SigningServices,
    ) -> Option<String> {
        let fulcio =
            services.fulcio.as_ref().filter(|fulcio| !BuiltInInstance::is_built_in_fulcio(fulcio))?;
        if key.is_some() || self.token_audience != DEFAULT_AUDIENCE {
            return None;
        }

        Some(format!(
            "{fulcio} received an identity token for `{DEFAULT_AUDIENCE}`: until the token expires, this server could use it to \
             sign as this job at the public Fulcio; if the server supports its own audience, add `--token-audience NAME`"
        ))
    }

    /// The services: from the options, from the `published_config` list next to the trusted root, or the built-in list of the
    /// trusted instance.
    pub(super) fn select_services(
        &self,
        trusted_instance: Option<BuiltInInstance>,
        published_config: Option<&[u8]>,
        plain_http: &[String],
        printer: Printer,
    ) -> Result<SigningServices, Error> {
        let has_urls = self.fulcio_url.is_some() || self.rekor_url.is_some() || self.tsa_url.is_some();
        let now = clock::now();

        let services = match &self.signing_config {
            Some(path) => {
                let services = SigningServices::parse_config(&read_option_text(path)?, now)?;
                // A runner may have variables with the URLs, while the project has a file with the same services.
                if !self.are_urls_in(&services) {
                    return Err(Error::invalid_request(
                        "`--signing-config` and the URLs of other services cannot be combined",
                    )
                    .hint("remove the file or the URLs; variables such as QUORATE_REKOR_URL set them too"));
                }
                services
            }
            None if has_urls => SigningServices {
                fulcio: self.fulcio_url.clone(),
                logs: self
                    .rekor_url
                    .iter()
                    .map(|url| RekorLog { url: url.clone(), version: self.rekor_version })
                    .collect(),
                tsas: self.tsa_url.iter().cloned().collect(),
            },
            None => match (published_config, trusted_instance) {
                (Some(config), _) => SigningServices::parse_config(&String::from_utf8_lossy(config), now)?,
                (None, Some(instance)) => {
                    printer.print_note(
                        "the TUF repository has no list of signing services, so the built-in list is used, which may be \
                         outdated",
                    );
                    SigningServices::from_instance(instance, now)?
                }
                // A signature for a private log must not be published in another log.
                (None, None) => SigningServices::NONE,
            },
        };

        let service_urls = services.fulcio.iter().chain(services.logs.iter().map(|log| &log.url));
        for url in service_urls.chain(&services.tsas) {
            require_secure_url(url, plain_http)?;
        }
        Ok(services)
    }

    fn are_urls_in(&self, services: &SigningServices) -> bool {
        self.fulcio_url.iter().all(|url| services.fulcio.as_ref() == Some(url))
            && self.rekor_url.iter().all(|url| services.logs.iter().any(|log| log.url == *url))
            && self.tsa_url.iter().all(|url| services.tsas.contains(url))
    }
}

/// Refuses an empty option, such as a missing secret. Signing in another way would be a surprise.
fn require_nonempty_source(source: Option<&KeySource>, option: &str, variable: &str) -> Result<(), Error> {
    if !source.is_some_and(KeySource::is_empty) {
        return Ok(());
    }

    let is_from_variable = std::env::var_os(variable).is_some_and(|value| value.is_empty());
    let what = if is_from_variable { format!("the variable `{variable}`") } else { format!("`{option}`") };
    Err(Error::invalid_request(format!("{what} is empty")).hint(
        "a CI job gets an empty value if a secret is not available to its branch, fork or environment; to sign without a \
         key, leave the option out",
    ))
}

/// Reads the URL of a service.
pub(super) fn parse_service_url(text: &str) -> Result<Url, String> {
    text.parse().map_err(|error| format!("{error}; {COMPLETE_URL_HINT}"))
}
