//! The released names of renamed items of `sigstore`.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use quorate_system::messages::TextCallback;
use quorate_types::error::Error;
use quorate_verify::attestation::{
    CertificateIdentity, LogOperators, SigstoreTrust, TransparencyRequirement,
};
use quorate_verify::tlog::merkle::MerkleFrontier;
use url::Url;

use crate::http::service::ServiceClient;
use crate::sigstore::fulcio::{CertifiedKey, KeylessSigner};
use crate::sigstore::oidc::{DEFAULT_AUDIENCE, IdentityToken, IdentityTokenSource};
use crate::sigstore::reader::{EntryBatch, RekorReader, UnverifiedTreeHead};
use crate::sigstore::signer::KeySource;
use crate::sigstore::signing_config::SigningServices;
use crate::sigstore::trust::{BuiltInInstance, TrustedRootLoader, TrustedRootLocation};

#[doc(hidden)]
impl KeylessSigner {
    /// The released name of [`Self::obtain_certified_key`].
    pub async fn certified(
        &self,
        service: &ServiceClient,
        spent: Option<&Arc<CertifiedKey>>,
    ) -> Result<Arc<CertifiedKey>, Error> {
        self.obtain_certified_key(service, spent).await
    }
}

#[doc(hidden)]
impl KeySource {
    /// The released name of [`Self::is_inline_token`].
    pub fn is_token(&self) -> bool {
        self.is_inline_token()
    }

    /// The released name of [`Self::is_inline_key`].
    pub fn is_key(&self) -> bool {
        self.is_inline_key()
    }
}

#[doc(hidden)]
impl IdentityTokenSource {
    /// Gets a token for the audience `sigstore` that is valid for at least five more seconds.
    ///
    /// # Errors
    /// When there is no token, or it has expired or has another audience.
    pub async fn get(&self, service: &ServiceClient) -> Result<IdentityToken, Error> {
        self.obtain_token(service, DEFAULT_AUDIENCE).await
    }

    /// The released name of [`Self::obtain_token`].
    pub async fn get_for(&self, service: &ServiceClient, audience: &str) -> Result<IdentityToken, Error> {
        self.obtain_token(service, audience).await
    }
}

#[doc(hidden)]
impl IdentityToken {
    /// The released name of [`Self::matches_identity`].
    pub fn is(&self, identity: &CertificateIdentity) -> bool {
        self.matches_identity(identity)
    }
}

#[doc(hidden)]
impl RekorReader {
    /// The released name of [`Self::from_log_url`].
    pub fn of(service: &ServiceClient, address: &Url, is_v2: bool) -> Result<Self, Error> {
        Self::from_log_url(service, address, is_v2)
    }

    /// The released name of [`Self::from_api_url`].
    pub fn at(service: &ServiceClient, base: &Url, is_v2: bool) -> Self {
        Self::from_api_url(service, base, is_v2)
    }

    /// The released name of [`Self::fetch_tree_heads`].
    pub async fn trees(&self) -> Result<Vec<UnverifiedTreeHead>, Error> {
        self.fetch_tree_heads().await
    }

    /// The released name of [`Self::fetch_frontier`].
    pub async fn edge(&self, tree_head: &UnverifiedTreeHead, size: u64) -> Result<MerkleFrontier, Error> {
        self.fetch_frontier(tree_head, size).await
    }

    /// The released name of [`Self::batches`].
    pub fn parts(&self, from: u64, to: u64) -> Box<dyn Iterator<Item = EntryBatch> + Send> {
        self.batches(from, to)
    }

    /// The released name of [`Self::fetch_entries`].
    pub async fn entries(
        &self,
        tree_head: &UnverifiedTreeHead,
        batch: EntryBatch,
    ) -> Result<Vec<Vec<u8>>, Error> {
        self.fetch_entries(tree_head, batch).await
    }
}

#[doc(hidden)]
impl SigningServices {
    /// The released name of [`Self::from_instance`].
    pub fn of(instance: BuiltInInstance, now: Timestamp) -> Result<Self, Error> {
        Self::from_instance(instance, now)
    }

    /// The released name of [`Self::require_log_and_time`].
    pub fn timed(self) -> Result<Self, Error> {
        self.require_log_and_time()
    }
}

#[doc(hidden)]
impl BuiltInInstance {
    /// The released name of [`Self::is_built_in_fulcio`].
    pub fn of_fulcio(url: &Url) -> bool {
        Self::is_built_in_fulcio(url)
    }
}

#[doc(hidden)]
impl TrustedRootLoader {
    /// The released name of [`Self::with_cache`].
    #[must_use]
    pub fn kept(self, folder: &Path, lifetime: Duration) -> Self {
        self.with_cache(folder, lifetime)
    }

    /// Loads a trusted root. `note` receives messages for the user.
    ///
    /// # Errors
    /// When the root is unavailable or fails verification. Offline, an invalid cache is an error: the
    /// built-in root does not replace it.
    pub async fn load(
        &self,
        source: &TrustedRootLocation,
        transparency: TransparencyRequirement,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        self.load_with_operators(source, transparency, &LogOperators::default(), note).await
    }

    /// Like [`load`](Self::load), with requirements on the operators of the logs.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub async fn load_with_operators(
        &self,
        source: &TrustedRootLocation,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        self.load_trust(source, transparency, operators, &TextCallback(note)).await
    }

    /// The released name of [`Self::load_with_operators`].
    pub async fn load_with(
        &self,
        source: &TrustedRootLocation,
        transparency: TransparencyRequirement,
        operators: &LogOperators,
        note: impl Fn(&str),
    ) -> Result<SigstoreTrust, Error> {
        self.load_with_operators(source, transparency, operators, note).await
    }

    /// Loads a trusted root, and the `SigningConfig` that is published with it, if there is one.
    ///
    /// # Errors
    /// As [`load`](Self::load).
    pub async fn load_with_signing_config(
        &self,
        source: &TrustedRootLocation,
        note: impl Fn(&str),
    ) -> Result<(SigstoreTrust, Option<Vec<u8>>), Error> {
        let messages = TextCallback(note);
        let trust_files = self.load_files(source, true, &messages).await?;
        let trust =
            trust_files.to_trust(TransparencyRequirement::default(), &LogOperators::default(), &messages)?;
        Ok((trust, trust_files.signing_config))
    }

    /// The released name of [`Self::load_with_signing_config`].
    pub async fn load_to_sign(
        &self,
        source: &TrustedRootLocation,
        note: impl Fn(&str),
    ) -> Result<(SigstoreTrust, Option<Vec<u8>>), Error> {
        self.load_with_signing_config(source, note).await
    }
}
