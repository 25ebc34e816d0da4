//! The key or identity with which `attest` and `rebuild` vote, and the services that confirm its signatures.

use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::signer::KeySource;
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_clients::sigstore::trust::BuiltInInstance;
use quorate_types::error::Error;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{NamedTrusts, PublicKey, SigstoreTrust};
use quorate_verify::policy::{Policy, TransparencyLevel, TrustRule};

use super::session::CommandSession;
use super::signing::SigningArgs;
use super::trust::TrustArgs;
use crate::ops::sign::{SigningContext, SigningMethod};

/// The options that select a signer.
pub(super) struct VoteSignerOptions<'a> {
    pub(super) signing: &'a SigningArgs,
    pub(super) trust: &'a TrustArgs,
    pub(super) key: Option<&'a KeySource>,
    pub(super) passphrase_variable: &'a str,
    pub(super) builder: Option<&'a str>,
    pub(super) policy: Option<&'a Policy>,
}

pub(super) struct VoteSigner {
    pub(super) method: SigningMethod,
    pub(super) trust: SigstoreTrust,
    pub(super) services: SigningServices,
    /// Whether the policy may reject a vote that `trust` verifies.
    pub(super) has_weaker_trust: bool,
    /// The value of `--transparency`.
    chosen: Option<TransparencyLevel>,
    /// The level that the policy requires of this builder.
    required: Option<TransparencyLevel>,
}

impl VoteSignerOptions<'_> {
    pub(super) async fn load_signer(
        &self,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<VoteSigner, Error> {
        let key = self.signing.load_key(self.key, "QUORATE_KEY", self.passphrase_variable).await?;
        let rule = self.find_trust_rule(key.as_ref().and_then(SigningMethod::public_key));
        let required = rule.map(TransparencyLevel::required_by);

        let trust = self.trust.for_signing_under(rule);
        let (trust, services) = trust
            .load_trust_and_services(self.signing, required.unwrap_or_default(), registry, session)
            .await?;
        let method = self.signing.select_signing_method(key, &services)?;
        let has_weaker_trust = rule.is_some_and(|rule| rule.find_weakness(Some(&trust)).is_some());
        Ok(VoteSigner {
            method,
            trust,
            services,
            has_weaker_trust,
            chosen: self.signing.transparency,
            required,
        })
    }

    fn find_trust_rule(&self, key: Option<&PublicKey>) -> Option<&TrustRule> {
        let policy = self.policy?;
        let builder = match key {
            Some(key) => policy.find_builder(&key.clone().into()),
            None => policy
                .builders()
                .iter()
                .find(|builder| self.builder.is_some_and(|name| builder.has_name_or_id(name))),
        };
        let trust_name = builder.map_or(NamedTrusts::DEFAULT, |builder| &builder.trust);
        policy.trusts().get(trust_name)
    }
}

impl VoteSigner {
    pub(super) fn to_signing_context<'a>(&'a self, client: &'a ServiceClient) -> SigningContext<'a> {
        SigningContext { method: &self.method, services: &self.services, client, trust: &self.trust }
    }

    /// Why the policy will not count the votes, if `--transparency` is too weak for it.
    pub(super) fn describe_missing_proof(&self) -> Option<String> {
        let (chosen, required) = self.chosen.zip(self.required)?;
        if chosen.has_log() || chosen >= required {
            return None;
        }

        let reason = if required.has_log() { Reason::LogMissing } else { Reason::NoVerifiedTime };
        Some(format!(
            "the policy will not count this vote ({reason}): it requires `--transparency {}`",
            required.as_str()
        ))
    }

    /// Warns before a signature becomes public, unless the user has chosen a log. With `only_public_source`, a private
    /// repository is an error.
    pub(super) async fn check_publication(
        &self,
        only_public_source: bool,
        service: &ServiceClient,
        session: &CommandSession,
    ) -> Result<(), Error> {
        if self.chosen.is_some_and(TransparencyLevel::has_log) {
            return Ok(());
        }

        let has_public_log = self.services.has_public_log();
        if let Some(required) = self.required
            && !required.has_log()
            && has_public_log
        {
            session.warn_in_advance(&format!("the vote goes into Sigstore's public log, although the policy needs no log; to avoid this, add \
                 `--transparency {}`", required.as_str()));
        }

        // The public Fulcio publishes its certificates, also without a Rekor.
        let is_public =
            has_public_log || self.services.fulcio.as_ref().is_some_and(BuiltInInstance::is_built_in_fulcio);
        let SigningMethod::Keyless(keyless) = &self.method else { return Ok(()) };
        if !is_public || !keyless.has_private_repository(service).await? {
            return Ok(());
        }

        let problem = "this repository is private, and Sigstore's public logs keep its name, commit and git ref permanently";
        let choices = "to accept this, set `transparency` to `rekor` in the job (`--transparency`, QUORATE_TRANSPARENCY). \
             Otherwise sign with a key, or with your own Sigstore services";
        if only_public_source {
            return Err(Error::invalid_request(format!("nothing was signed: {problem}")).hint(choices));
        }
        session.warn_in_advance(&format!("{problem}; {choices}"));
        Ok(())
    }
}
