//! The key or identity with which `attest` and `rebuild` vote, and the services that confirm its signatures.

use futures_util::future::join_all;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::signer::KeySource;
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_types::error::Error;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{PublicKey, SigstoreTrust};
use quorate_verify::policy::{Policy, TransparencyLevel, TrustRule};

use super::session::CommandSession;
use super::signer_setup::SignerSetup;
use crate::ops::sign::{SigningContext, SigningMethod};

/// The options that select a signer.
pub(super) struct VoteSignerOptions<'a> {
    pub(super) setup: SignerSetup<'a>,
    pub(super) key: Option<&'a KeySource>,
    pub(super) passphrase_variable: &'a str,
    pub(super) builder: Option<&'a str>,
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
        let SignerSetup { signing, policy, .. } = self.setup;
        let key = signing.load_key(self.key, "QUORATE_KEY", self.passphrase_variable).await?;
        let public_key = key.as_ref().and_then(SigningMethod::public_key);

        let rule = policy.and_then(|policy| self.find_trust_rule(policy, public_key));
        let (trust, services) = self
            .setup
            .load_services(
                |policy| self.find_trust_rule(policy, public_key),
                key.is_none(),
                registry,
                session,
            )
            .await?;

        Ok(VoteSigner {
            method: signing.select_signing_method(key, &services)?,
            has_weaker_trust: rule.is_some_and(|rule| rule.find_weakness(Some(&trust)).is_some()),
            trust,
            services,
            chosen: signing.transparency,
            required: rule.map(TransparencyLevel::required_by),
        })
    }

    fn find_trust_rule<'p>(&self, policy: &'p Policy, key: Option<&PublicKey>) -> Option<&'p TrustRule> {
        let builder = match key {
            Some(key) => policy.find_builder(&key.clone().into()),
            None => policy
                .builders()
                .iter()
                .find(|builder| self.builder.is_some_and(|name| builder.has_name_or_id(name))),
        };
        policy.find_signing_rule(builder)
    }
}

impl VoteSigner {
    pub(super) fn to_signing_context<'a>(&'a self, client: &'a ServiceClient) -> SigningContext<'a> {
        SigningContext { method: &self.method, services: &self.services, client, trust: &self.trust }
    }

    /// Otherwise, a firewall or a wrong address would only show at the next release. Nothing is signed.
    pub(super) async fn warn_of_silent_services(&self, registry: &Registry, session: &CommandSession) {
        let SigningServices { fulcio, logs, tsas } = &self.services;
        let authority = fulcio.iter().filter(|_| self.method.public_key().is_none());
        let urls = authority.chain(logs.iter().map(|log| &log.url)).chain(tsas);

        let answers = join_all(urls.map(|url| ServiceClient::check_answers(registry.http(), url))).await;
        for error in answers.into_iter().filter_map(Result::err) {
            let cause = error.to_string_with_causes();
            session.warn(&format!("this builder cannot vote until a signing service answers: {cause}"));
        }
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
}
