//! The steps for every new statement: sign, timestamp, log, verify, and attach to the image.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use jiff::{SignedDuration, Timestamp};
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{BundleAttachment, BundleLocation, Registry, RegistryError, annotate_bundle};
use quorate_clients::sigstore::fulcio::{CertifiedKey, KeylessSigner};
use quorate_clients::sigstore::log::{LogSubmission, RekorLog};
use quorate_clients::sigstore::pending_bundle::PendingBundleFile;
use quorate_clients::sigstore::program::SigningProgram;
use quorate_clients::sigstore::signer::KeyPair;
use quorate_clients::sigstore::signing_config::SigningServices;
use quorate_clients::sigstore::{log, tsa};
use quorate_report::attest::AttachedBundleReport;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Repository, Slot, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::bundle::Bundle;
use quorate_verify::attestation::envelope::{build_envelope, pre_auth_encoding};
use quorate_verify::attestation::verify::check_before_logging;
use quorate_verify::attestation::{AcceptedSigner, PublicKey, Signer, SigstoreTrust};
use sigstore_types::{DsseEnvelope, SignatureContent, TransparencyLogEntry};

/// How often to sign a statement, if log responses are lost or certificates expire.
const MAX_SIGNING_ATTEMPTS: usize = 3;
/// If the clock of this machine is behind the clock of a log by up to this time, `attest` waits.
const MAX_CLOCK_WAIT: SignedDuration = SignedDuration::from_mins(1);

/// The signer, the services and the trusted root for new signatures.
#[derive(Clone, Copy)]
pub(crate) struct SigningContext<'a> {
    pub(crate) method: &'a SigningMethod,
    pub(crate) services: &'a SigningServices,
    pub(crate) client: &'a ServiceClient,
    /// Verifies the complete bundle.
    pub(crate) trust: &'a SigstoreTrust,
}

/// The signing method.
pub(crate) enum SigningMethod {
    /// A private key.
    Key(KeyPair),
    /// An external signing program.
    Program(SigningProgram),
    /// A Fulcio certificate for the identity token of this run.
    Keyless(KeylessSigner),
}

/// The key for one signature.
pub(super) enum SigningKey<'a> {
    Key(&'a KeyPair),
    Program(&'a SigningProgram),
    Certified(Arc<CertifiedKey>),
}

impl SigningMethod {
    /// The public key; `None` for keyless signing.
    pub(crate) fn public_key(&self) -> Option<&PublicKey> {
        match self {
            Self::Key(pair) => Some(pair.public()),
            Self::Program(program) => Some(program.public()),
            Self::Keyless(_) => None,
        }
    }
}

impl SigningContext<'_> {
    /// The signer as a verifier will see it. Without a key, this requests the certificate.
    pub(crate) async fn identify_signer(&self) -> Result<Signer, Error> {
        Ok(self.signing_key(None).await?.to_signer())
    }

    /// The key for the next signature. The expired certificate `expired` is not used again.
    pub(super) async fn signing_key(
        &self,
        expired: Option<&Arc<CertifiedKey>>,
    ) -> Result<SigningKey<'_>, Error> {
        match self.method {
            SigningMethod::Key(pair) => Ok(SigningKey::Key(pair)),
            SigningMethod::Program(program) => Ok(SigningKey::Program(program)),
            SigningMethod::Keyless(keyless) => {
                let certified = keyless.obtain_certified_key(self.client, expired).await?;
                if self.trust.requires_sct() && !certified.has_embedded_sct {
                    return Err(Error::undecided(
                        "the Fulcio does not log its certificates, but the trusted root requires it",
                    )
                    .hint("use a trusted root without `ctlogs`, or sign with a key: `--key FILE`"));
                }
                Ok(SigningKey::Certified(certified))
            }
        }
    }

    /// The key or identity that will sign. An identity gets its certificate now.
    pub(crate) async fn find_signer(&self) -> Result<Signer, Error> {
        Ok(self.signing_key(None).await?.to_signer())
    }

    /// Signs a payload, and has it timestamped and logged. `verify_bundle` verifies the finished
    /// bundle. Returns its result, and the bundle.
    ///
    /// `pending` stores the bundle until it is attached. If an earlier run has signed a bundle (`earlier_bundle`), this completes it
    /// instead of signing again.
    pub(super) async fn sign_and_log<T>(
        &self,
        payload: Result<Vec<u8>, serde_json::Error>,
        pending: &PendingBundleFile,
        mut earlier_bundle: Option<sigstore_types::Bundle>,
        verify_bundle: impl Fn(&[u8], &AcceptedSigner, &SigstoreTrust) -> Result<T, (Reason, String)>,
    ) -> Result<(T, Vec<u8>), Error> {
        let payload =
            payload.map_err(|error| Error::undecided("cannot write the statement").caused_by(error))?;
        let message = pre_auth_encoding(&payload);

        let mut expired_key = None;
        let mut last_failure = String::new();
        for _ in 0..MAX_SIGNING_ATTEMPTS {
            let key = self.signing_key(expired_key.as_ref()).await?;
            let is_from_earlier_run = earlier_bundle.is_some();
            let bundle = if let Some(bundle) = earlier_bundle.take() {
                bundle
            } else {
                let envelope = build_envelope(payload.clone(), key.sign(&message).await?);
                self.build_timestamped_bundle(&key, envelope).await?
            };

            // Do not log a bundle that verifiers would refuse anyway.
            let verified = if let Err(why) =
                check_before_logging(&serialize_bundle(&bundle)?, &key.to_signer_matcher(), self.trust)
            {
                Err(why)
            } else {
                let Some(bundle) = self.add_log_entries(&key, bundle, pending).await? else {
                    "a log already has this signature, but does not return the entry"
                        .clone_into(&mut last_failure);
                    continue;
                };

                self.wait_for_log_times(&bundle).await;
                let json = serialize_bundle(&bundle)?;
                // The responses of the services are not checked one by one: this verifies the complete bundle.
                verify_bundle(&json, &key.to_signer_matcher(), self.trust).map(|read| (read, json))
            };

            match (verified, key) {
                (Ok(signed), _) => return Ok(signed),
                // The bundle of an earlier run may have expired: sign its statement again. The record of this
                // statement then covers both log entries for `monitor`.
                (Err((reason, detail)), _) if is_from_earlier_run => {
                    last_failure = describe_failed_verification(reason, &detail);
                }
                // The certificate expired before the services responded, or their clocks differ.
                (Err((Reason::CertificateTime, detail)), SigningKey::Certified(certified)) => {
                    last_failure = describe_failed_verification(Reason::CertificateTime, &detail);
                    expired_key = Some(certified);
                }
                (Err((reason, detail)), _) => return Err(unusable_bundle_error(reason, &detail)),
            }
        }

        let hint = if expired_key.is_some() {
            "the clock of the timestamp authority or the log may differ from the clock of Fulcio, or a service is too slow. Ask \
             their operator; then run the same command again"
        } else {
            "ask the operator of the signing services; then run the same command again"
        };
        Err(Error::undecided(last_failure).hint(hint))
    }

    /// The bundle around an envelope, with timestamps and without log entries.
    async fn build_timestamped_bundle(
        &self,
        key: &SigningKey<'_>,
        envelope: DsseEnvelope,
    ) -> Result<sigstore_types::Bundle, Error> {
        let signature = envelope.signature.sig.as_bytes();
        let tsas = self.services.tsas.iter().map(|tsa| tsa::fetch_timestamp(self.client, tsa, signature));
        let timestamps = try_join_all(tsas).await?;

        Ok(match key {
            SigningKey::Key(pair) => {
                Bundle::from_key_signature(envelope, pair.public(), Vec::new(), timestamps)
            }
            SigningKey::Program(program) => {
                Bundle::from_key_signature(envelope, program.public(), Vec::new(), timestamps)
            }
            SigningKey::Certified(certified) => Bundle::from_certificate_signature(
                envelope,
                certified.certificate.clone(),
                Vec::new(),
                timestamps,
            ),
        })
    }

    /// Adds an entry of each log to the bundle. `None` if a log needs another signature. The logs come after the timestamps,
    /// because `monitor` reports each entry that belongs to no vote.
    async fn add_log_entries(
        &self,
        key: &SigningKey<'_>,
        mut bundle: sigstore_types::Bundle,
        pending: &PendingBundleFile,
    ) -> Result<Option<sigstore_types::Bundle>, Error> {
        let SignatureContent::DsseEnvelope(envelope) = bundle.content.clone() else { return Ok(None) };
        pending.write(&serialize_bundle(&bundle)?);

        let earlier_entries = std::mem::take(&mut bundle.verification_material.tlog_entries);
        let certificate = bundle.signing_certificate().cloned();
        let verifier = certificate
            .as_ref()
            .map_or_else(|| key.to_log_verifier(), |one| log::EntryVerifier::Certificate(one.as_bytes()));
        let logs = self
            .services
            .logs
            .iter()
            .map(|log| self.submit_to_log(log, verifier, &envelope, &earlier_entries));

        // Complete all requests: a cancelled request may still create an entry.
        let mut entries = Vec::new();
        let mut first_error = None;
        let mut needs_new_signature = false;
        for answer in join_all(logs).await {
            match answer {
                Ok(Some(entry)) => entries.push(entry),
                Ok(None) => needs_new_signature = true,
                Err(error) => first_error = first_error.or(Some(error)),
            }
        }

        bundle.verification_material.tlog_entries = entries;
        pending.write(&serialize_bundle(&bundle)?);
        match first_error {
            Some(error) => Err(error),
            None if needs_new_signature => Ok(None),
            None => Ok(Some(bundle)),
        }
    }

    /// The entry of a log. `None` if the log already has the signature, but does not return the entry. `earlier_entries` has the
    /// entries from earlier runs.
    async fn submit_to_log(
        &self,
        log: &RekorLog,
        verifier: log::EntryVerifier<'_>,
        envelope: &DsseEnvelope,
        earlier_entries: &[TransparencyLogEntry],
    ) -> Result<Option<TransparencyLogEntry>, Error> {
        let find_log_id = |checkpoint: &sigstore_types::Checkpoint| self.trust.find_log_id(checkpoint);
        let index = match log::submit_envelope(self.client, log, verifier, envelope, find_log_id).await? {
            LogSubmission::Entry(entry) => return Ok(Some(*entry)),
            LogSubmission::AlreadyLogged(None) => return Ok(None),
            LogSubmission::AlreadyLogged(Some(index)) => index,
        };

        if let Some(entry) = earlier_entries.iter().find(|entry| entry.log_index.get() == index) {
            return Ok(Some(entry.clone()));
        }
        // Some logs cannot be read at the URL for new entries.
        Ok(log::fetch_entry_from_tiles(self.client, &log.url, index, find_log_id).await.ok())
    }

    /// Waits until the clock of this machine reaches the times of the log entries, if it is less than a minute behind. The
    /// verifier refuses entries from the future.
    async fn wait_for_log_times(&self, bundle: &sigstore_types::Bundle) {
        let times =
            bundle.verification_material.tlog_entries.iter().filter_map(|entry| entry.integrated_time);
        let Some(ahead) = times.max().map(|time| time.duration_since(clock::now())) else { return };
        if ahead.is_positive() && ahead <= MAX_CLOCK_WAIT {
            let ahead = Duration::try_from(ahead).unwrap_or_default();
            tokio::time::sleep(ahead.min(self.client.time_left())).await;
        }
    }
}

fn serialize_bundle(bundle: &sigstore_types::Bundle) -> Result<Vec<u8>, Error> {
    let json = bundle.to_json();
    json.map(String::into_bytes).map_err(|error| Error::undecided("cannot write the bundle").caused_by(error))
}

fn describe_failed_verification(reason: Reason, detail: &str) -> String {
    format!("the new signature does not verify ({reason}): {detail}")
}

/// The error for a bundle that every verifier would refuse.
fn unusable_bundle_error(reason: Reason, detail: &str) -> Error {
    Error::undecided(describe_failed_verification(reason, detail)).hint(match reason {
        Reason::TimeInFuture => "set the clock of this machine; then run the same command again",
        Reason::TimestampInvalid => {
            "the trusted root must name the timestamp authority, with a certificate that has not expired. \
             The authority must sign with ECDSA P-256 or P-384"
        }
        Reason::CertificateSct => {
            "the Fulcio must log its certificates in a log of the trusted root; or sign with a key: `--key FILE`"
        }
        _ => "use the signing services that the trusted root names",
    })
}

impl SigningKey<'_> {
    pub(super) async fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Error> {
        match self {
            Self::Key(pair) => pair.sign(message),
            Self::Program(program) => program.sign(message).await,
            Self::Certified(certified) => certified.pair.sign(message),
        }
    }

    fn to_log_verifier(&self) -> log::EntryVerifier<'_> {
        match self {
            Self::Key(pair) => log::EntryVerifier::Key(pair.public()),
            Self::Program(program) => log::EntryVerifier::Key(program.public()),
            Self::Certified(certified) => log::EntryVerifier::Certificate(&certified.certificate),
        }
    }

    /// A matcher for this signer, which also matches its certificates from other runs.
    pub(super) fn to_signer_matcher(&self) -> AcceptedSigner {
        (&self.to_signer()).into()
    }

    pub(super) fn to_signer(&self) -> Signer {
        match self {
            Self::Key(pair) => pair.public().clone().into(),
            Self::Program(program) => program.public().clone().into(),
            Self::Certified(certified) => Signer::Certificate(Box::new(certified.identity.clone())),
        }
    }
}

/// The place in a registry that gets a bundle.
#[derive(Clone, Copy)]
pub(super) struct BundleTarget<'a> {
    pub(super) repository: &'a Repository,
    /// The manifest or index that the bundle is about.
    pub(super) subject: &'a Descriptor,
    pub(super) slot: &'a Slot,
    pub(super) has_referrers_api: bool,
}

/// Attaches a bundle to its image.
pub(super) async fn attach_bundle(
    registry: &Registry,
    BundleTarget { repository, subject, slot, has_referrers_api }: BundleTarget<'_>,
    bundle: &[u8],
    predicate_type: &str,
    time: Option<Timestamp>,
) -> Result<AttachedBundleReport, Error> {
    let annotations = annotate_bundle(predicate_type, time);
    let attached =
        registry.attach_bundle(has_referrers_api, repository, subject, slot, bundle, annotations).await?;
    Ok(report_attachment(attached))
}

pub(super) fn report_attachment(attached: BundleAttachment) -> AttachedBundleReport {
    AttachedBundleReport {
        manifest: attached.manifest,
        location: match attached.place {
            BundleLocation::Referrers => "referrers".to_owned(),
            BundleLocation::Tag(tag) => tag.to_string(),
        },
        notes: attached.notes,
    }
}

/// A warning for each tag with signatures in cosign's older format. Verifiers ignore them as soon as the image has a bundle.
pub(super) async fn find_legacy_signatures(
    registry: &Registry,
    repository: &Repository,
    subject: Digest,
) -> Result<Vec<String>, RegistryError> {
    let tag = |suffix: &str| format!("sha256-{}.{suffix}", subject.to_hex()).parse::<Tag>();
    let tags = [tag("sig"), tag("att")].into_iter().flatten().map(async |tag| {
        let exists = registry.is_known_to_have_manifest(&repository.at_tag(tag.clone())).await?;
        Ok::<_, RegistryError>(exists.then(|| legacy_signature_warning(&tag)))
    });
    Ok(try_join_all(tags).await?.into_iter().flatten().collect())
}

fn legacy_signature_warning(tag: &Tag) -> String {
    format!(
        "the tag `{tag}` has signatures in cosign's older form: if an image has a bundle, \
         cosign, Kyverno and Flux read only bundles, so a policy that requires the older \
         signatures may refuse the image from now on"
    )
}

/// The slot that is named after a builder.
///
/// # Errors
/// If the name is not a valid slot.
pub(crate) fn slot_for_builder(builder: &str) -> Result<Slot, Error> {
    Slot::from_builder_name(builder).map_err(|error| {
        Error::invalid_request(format!("the builder's name `{builder}` cannot be a slot"))
            .caused_by(error)
            .hint("name the slot that the policy has for the builder: `--slot SLOT`")
    })
}
