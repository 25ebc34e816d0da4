//! The record of a promotion: a signed verification summary, attached to the index before any tag is written.
//!
//! No decision ever depends on such a record.

use jiff::Timestamp;

use super::attest::slot_of;
use super::context::Context;
use super::sign::{BundleTarget, Signing, attach, legacy};
use crate::attestation::summary::SUMMARY_V1;
use crate::attestation::verify::verify_signature;
use crate::attestation::{AcceptedSigner, RawBundle, SigstoreTrust, VerificationSummary, VerifierId};
use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::oci::{Descriptor, Digest};
use crate::policy::{Approval, Builder, Candidate, Policy};
use crate::reason::Reason;
use crate::registry::CollectedBundles;
use crate::report::promote::Record;
use crate::sigstore::pending::Pending;

/// The slot of the record in registries without the referrers API.
const RECORD_SLOT: &str = "record";

/// How to sign the record of a promotion.
pub struct Recording<'a> {
    /// The signer, and the services that log and timestamp the signature.
    pub signing: Signing<'a>,
    /// The verifier that the record names.
    pub verifier: VerifierId,
}

/// Signs and attaches the record, unless the same signer has attached an equal one before.
///
/// # Errors
/// If the record could not be signed, logged or attached.
pub(super) async fn record(
    Context { registry, policy, .. }: &Context<'_>,
    approval: &Approval,
    release: &Candidate,
    recording: &Recording<'_>,
    dry_run: bool,
    warn: impl Fn(&str),
) -> Result<Record, Error> {
    let failed = |error: Error| {
        if error.kind() == ErrorKind::Request {
            return error;
        }
        let hint = error.hint_text().unwrap_or("fix this error, then promote again").to_owned();
        Error::undecided("the promotion could not be recorded, so no tag was moved")
            .caused_by(error)
            .hint(hint)
    };
    let recorded = async {
        let summary = approval.to_verification_summary(&recording.verifier, clock::now());
        let subject = Descriptor::from_content(release.media_type(), release.bytes());
        let slot = slot_of(RECORD_SLOT)?;
        let repository = approval.repository();
        let collected = registry
            .collect_bundles(repository, subject.digest, std::slice::from_ref(&slot), &[SUMMARY_V1])
            .await?;
        let signing = &recording.signing;
        let signer = signing.signing_key(None).await?.may_sign();
        gate(policy, &signer)?;
        let equal_record = |found: &CollectedBundles| {
            let mut read = found
                .bundles
                .iter()
                .filter_map(|bytes| VerifiedRecord::read(bytes, &signer, signing.trust).ok());
            read.find(|record| record.summary.equals_ignoring_time(&summary))
        };
        let before = match equal_record(&collected) {
            None => {
                let slot = std::slice::from_ref(&slot);
                equal_record(
                    &registry
                        .collect_unlisted_bundles(repository, subject.digest, slot, &[SUMMARY_V1])
                        .await?,
                )
            }
            listed => listed,
        };
        if let Some(record) = before {
            return Ok(Record::Already { bundle: record.bundle, time: record.time });
        }
        if dry_run {
            return Ok(Record::Planned);
        }
        if collected.bundles.is_empty() && collected.others.is_empty() {
            legacy(registry, repository, subject.digest, &warn).await?;
        }
        let (record, bundle) =
            signing.sign(summary.to_payload(), &Pending::default(), None, VerifiedRecord::read).await?;
        let target =
            BundleTarget { repository, subject: &subject, slot: &slot, has_referrers_api: collected.by_api };
        let attached = attach(registry, target, &bundle, SUMMARY_V1, record.time).await?;
        let VerifiedRecord { bundle, time, log_index, .. } = record;
        Ok(Record::Attached { bundle, time, log_index, attached })
    };
    recorded.await.map_err(failed)
}

/// Refuses to sign a record as a builder.
///
/// The promote job could otherwise vote. And clients that accept its signature as proof of a
/// promotion would accept a vote.
///
/// # Errors
/// If the signer can be a builder of the policy.
pub fn gate(policy: &Policy, signer: &AcceptedSigner) -> Result<(), Error> {
    let is = |builder: &&Builder| builder.credentials.iter().any(|own| own.may_sign.overlaps(signer));
    match policy.builders().iter().find(is) {
        None => Ok(()),
        Some(builder) => Err(Error::invalid_request(format!(
            "the record would be signed as the builder `{}`",
            builder.name
        ))
        .hint("promote in a separate workflow, or sign with another key: `quorate key generate`")),
    }
}

/// A verified record.
struct VerifiedRecord {
    summary: VerificationSummary,
    bundle: Digest,
    /// The earliest verified time, if the trust settings require one.
    time: Option<Timestamp>,
    log_index: Option<u64>,
}

impl VerifiedRecord {
    fn read(bundle: &[u8], signer: &AcceptedSigner, trust: &SigstoreTrust) -> Result<Self, (Reason, String)> {
        let sealed = RawBundle::parse(bundle)?;
        let summary = VerificationSummary::parse(sealed.payload())?;
        let proven = verify_signature(&sealed, [(signer, trust)]).map_err(|r| (r.reason, r.detail))?;
        let time = proven.times().first().copied();
        Ok(Self { summary, bundle: sealed.digest(), time, log_index: sealed.log_index() })
    }
}
