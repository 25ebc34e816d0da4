//! The record of a promotion: a signed verification summary, attached to the index before any tag is written.
//!
//! No decision ever depends on such a record.

use jiff::Timestamp;
use quorate_clients::registry::{CollectedBundles, UnlistedVotes, VoteSearch};
use quorate_clients::sigstore::pending_bundle::PendingBundleFile;
use quorate_report::promote::PromotionRecordOutcome;
use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{Descriptor, Digest};
use quorate_types::reason::Reason;
use quorate_verify::attestation::summary::SUMMARY_V1;
use quorate_verify::attestation::verify::verify_signature;
use quorate_verify::attestation::{
    AcceptedSigner, RawBundle, SigstoreTrust, VerificationSummary, VerifierId,
};
use quorate_verify::policy::{Approval, Builder, ImageUnderCheck, Policy};

use super::sign::{BundleTarget, SigningContext, attach_bundle, find_legacy_signatures, slot_for_builder};
use quorate_judge::context::JudgingContext;

/// The slot of the record in registries without the referrers API.
const RECORD_SLOT: &str = "record";

/// How to sign the record of a promotion.
pub(crate) struct RecordSigner<'a> {
    pub(crate) signing: SigningContext<'a>,
    /// The verifier that the record names.
    pub(crate) verifier: VerifierId,
}

/// Signs and attaches the record, unless the same signer has attached an equal one before.
///
/// # Errors
/// If the record could not be signed, logged or attached.
pub(super) async fn sign_and_attach_record(
    JudgingContext { registry, policy, .. }: &JudgingContext<'_>,
    approval: &Approval,
    release: &ImageUnderCheck,
    recording: &RecordSigner<'_>,
    dry_run: bool,
    messages: &(dyn Messages + Sync),
) -> Result<PromotionRecordOutcome, Error> {
    let recorded = async {
        let summary = approval.to_verification_summary(&recording.verifier.without_login(), clock::now());
        let subject = Descriptor::from_content(release.media_type(), release.bytes());
        let slot = slot_for_builder(RECORD_SLOT)?;
        let repository = approval.repository();

        let signing = &recording.signing;
        let signer = signing.signing_key(None).await?.to_signer_matcher();
        check_signer_is_not_builder(policy, &signer)?;

        let find_equal_record = |found: &CollectedBundles| {
            let mut records = found
                .bundles
                .iter()
                .filter_map(|bytes| VerifiedPromotionRecord::verify(bytes, &signer, signing.trust).ok());
            records.find(|record| record.summary.equals_ignoring_time(&summary))
        };
        let slots = std::slice::from_ref(&slot);
        let search =
            VoteSearch { repository, subject: subject.digest, slots, predicate_types: &[SUMMARY_V1] };
        let has_record = |found: &CollectedBundles| find_equal_record(found).is_some();
        let collected = registry.read_votes(search, UnlistedVotes::ReadUnless(&has_record)).await?;
        if let Some(record) = find_equal_record(&collected) {
            // Without the referrers API, other tools only find the record in a tag that any signer can overwrite.
            if !collected.by_api
                && !dry_run
                && let Some(note) =
                    Box::pin(registry.relist_tagged_bundle(repository, subject.digest, &slot, record.bundle))
                        .await
            {
                messages.note(&note);
            }
            return Ok(PromotionRecordOutcome::Already { bundle: record.bundle, time: record.time });
        }
        if dry_run {
            return Ok(PromotionRecordOutcome::Planned);
        }

        if let Some(warning) = summary.verifier.find_query_warning() {
            messages.warn(&warning);
        }
        if collected.bundles.is_empty() && collected.others.is_empty() {
            for warning in find_legacy_signatures(registry, repository, subject.digest).await? {
                messages.warn(&warning);
            }
        }

        let (record, bundle) = signing
            .sign_and_log(
                summary.to_payload(),
                &PendingBundleFile::default(),
                None,
                VerifiedPromotionRecord::verify,
            )
            .await?;

        let target =
            BundleTarget { repository, subject: &subject, slot: &slot, has_referrers_api: collected.by_api };
        let attached = attach_bundle(registry, target, &bundle, SUMMARY_V1, record.time).await?;
        let VerifiedPromotionRecord { bundle, time, log_index, .. } = record;
        Ok(PromotionRecordOutcome::Attached { bundle, time, log_index, attached })
    };

    recorded.await.map_err(unrecorded_promotion_error)
}

fn unrecorded_promotion_error(error: Error) -> Error {
    if error.kind() == ErrorKind::Request {
        return error;
    }

    Error::undecided("the promotion could not be recorded, so no tag was moved")
        .wrap(error)
        .or_hint("fix this error, then promote again")
}

/// Refuses to sign a record as a builder.
///
/// The promote job could otherwise vote. And clients that accept its signature as proof of a
/// promotion would accept a vote.
///
/// # Errors
/// If the signer can be a builder of the policy.
pub(crate) fn check_signer_is_not_builder(policy: &Policy, signer: &AcceptedSigner) -> Result<(), Error> {
    let matches_signer = |builder: &&Builder| {
        builder.credentials.iter().any(|credential| credential.may_sign.overlaps(signer))
    };
    match policy.builders().iter().find(matches_signer) {
        None => Ok(()),
        Some(builder) => Err(Error::invalid_request(format!(
            "the record would be signed as the builder `{}`",
            builder.name
        ))
        .hint("promote in a separate workflow, or sign with another key: `quorate key generate`")),
    }
}

/// A verified record.
struct VerifiedPromotionRecord {
    summary: VerificationSummary,
    bundle: Digest,
    /// The earliest verified time, if the trust settings require one.
    time: Option<Timestamp>,
    log_index: Option<u64>,
}

impl VerifiedPromotionRecord {
    fn verify(
        bundle: &[u8],
        signer: &AcceptedSigner,
        trust: &SigstoreTrust,
    ) -> Result<Self, (Reason, String)> {
        let sealed = RawBundle::parse(bundle)?;
        let summary = VerificationSummary::parse(sealed.payload())?;
        let proven = verify_signature(&sealed, [(signer, trust)])
            .map_err(|rejection| (rejection.reason, rejection.detail))?;
        let time = proven.times().first().copied();
        Ok(Self { summary, bundle: sealed.digest(), time, log_index: sealed.log_index() })
    }
}
