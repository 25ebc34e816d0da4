//! The options with which `promote` and `publish` sign a record of a promotion, and add it to release logs.

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::signer::KeySource;
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::{SigstoreTrust, VerifierId};
use quorate_verify::policy::Policy;

use super::anchor::{check_log_keys, load_log_keys};
use super::policy_loader::LoadedPolicy;
use super::session::CommandSession;
use super::signer_setup::SignerSetup;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, SigningArgs};
use super::trust::TrustArgs;
use super::value_parsers::{SeparatedList, flatten_lists, parse_key_sources};
use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::record::{RecordSigner, check_signer_is_not_builder};
use crate::ops::sign::{SigningContext, SigningMethod};

#[derive(Args)]
pub(super) struct ReleaseRecordArgs {
    /// Sign a record of the promotion and attach it to the image
    ///
    /// The record is an SLSA verification summary, for tools that can only check one signature. It needs the quorum of
    /// `verify`, unless `--environment` names a lower one.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RECORD")]
    record: bool,
    /// With `--record`: URI of the verifier in the record
    #[arg(long, value_name = "URI", env = "QUORATE_VERIFIER_ID", default_value_t)]
    verifier_id: VerifierId,
    /// With `--record`: private key that signs the record. It must not be the key of a builder
    ///
    /// A file, `env:NAME`, or `program:PATH` for a signing program. Without a key, the identity of the CI job signs.
    #[arg(long, value_name = "FILE|env:NAME|program:PATH", env = "QUORATE_PROMOTE_KEY")]
    key: Option<KeySource>,
    #[command(flatten)]
    pub(super) keys: ReleaseKeyArgs,
}

/// The options for keys that `release` has too. Its `--key` is that of a builder.
#[derive(Args, Clone)]
pub(super) struct ReleaseKeyArgs {
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
    pub(super) key_passphrase_env: String,
    /// Private key of a release log (`[[anchor]]` in the policy), to add the release to the log. May be repeated
    #[arg(
        long,
        value_name = "FILE|env:NAME",
        value_parser = parse_key_sources,
        env = "QUORATE_RELEASE_LOG_KEY"
    )]
    pub(super) release_log_key: Vec<SeparatedList<KeySource>>,
}

/// The key or identity and the Sigstore services that sign a record.
pub(super) struct RecordServices {
    method: SigningMethod,
    trust: SigstoreTrust,
    addresses: SigningServices,
    client: ServiceClient,
    /// The warning for a run that has signed a record.
    pub(super) token_warning: Option<String>,
}

impl ReleaseRecordArgs {
    /// For a promotion that signs no record.
    pub(super) fn without_record(keys: &ReleaseKeyArgs) -> Self {
        Self { record: false, verifier_id: VerifierId::default(), key: None, keys: keys.clone() }
    }

    /// `None` without `--record`.
    pub(super) async fn load_services(
        &self,
        loaded: &LoadedPolicy,
        trust: &TrustArgs,
        signing: &SigningArgs,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Option<RecordServices>, Error> {
        let mut services = None;
        self.renew_services(&mut services, loaded, trust, signing, registry, session).await?;
        Ok(services)
    }

    /// Loads the services, but keeps the key of earlier `services`: it may have come from a pipe.
    pub(super) async fn renew_services(
        &self,
        services: &mut Option<RecordServices>,
        loaded: &LoadedPolicy,
        trust: &TrustArgs,
        signing: &SigningArgs,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<(), Error> {
        if !self.record {
            return Ok(());
        }

        let setup = SignerSetup {
            signing,
            trust,
            policy: Some(loaded.policy()),
            policy_path: &loaded.path,
            source: &loaded.source,
            is_policy_unreviewed: false,
            only_public_source: false,
        };
        let (trust, addresses) = setup
            .load_services(|policy| policy.find_signing_rule(None), self.key.is_none(), registry, session)
            .await?;
        let token_warning = signing.token_exposure_warning(self.key.as_ref(), &addresses);
        let method = if let Some(earlier) = services.take() {
            earlier.method
        } else {
            let key = signing
                .load_key(self.key.as_ref(), "QUORATE_PROMOTE_KEY", &self.keys.key_passphrase_env)
                .await?;
            signing.select_signing_method(key, &addresses)?
        };

        let client = ServiceClient::with_client(registry.http());
        *services = Some(RecordServices { method, trust, addresses, client, token_warning });
        Ok(())
    }

    /// The signer of the record. A builder's key is refused before the first request.
    pub(super) fn prepare_signer<'a>(
        &self,
        services: Option<&'a RecordServices>,
        policy: &Policy,
    ) -> Result<Option<RecordSigner<'a>>, Error> {
        let Some(RecordServices { method, trust, addresses, client, .. }) = services.filter(|_| self.record)
        else {
            return Ok(None);
        };

        if let Some(key) = method.public_key() {
            check_signer_is_not_builder(policy, &key.clone().into())?;
        }
        let signing = SigningContext { method, services: addresses, client, trust };
        Ok(Some(RecordSigner { signing, verifier: self.verifier_id.clone() }))
    }

    /// The keys for the release logs of `repository`, if any are given. The `earlier` keys of this run are only checked again.
    pub(super) fn load_log_keys(
        &self,
        earlier: Option<ReleaseLogKeys>,
        policy: &Policy,
        repository: &Repository,
        session: &CommandSession,
    ) -> Result<Option<ReleaseLogKeys>, Error> {
        if self.keys.release_log_key.is_empty() {
            return Ok(None);
        }

        let keys = match earlier {
            Some(earlier) => earlier.keys,
            None => load_log_keys(&flatten_lists(&self.keys.release_log_key), &self.keys.key_passphrase_env)?,
        };
        check_log_keys(keys, &policy.release_logs_for(repository), session).map(Some)
    }
}
