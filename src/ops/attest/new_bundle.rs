//! Signs a vote, and keeps its bundle until it is attached, so that a later run can complete it.

use quorate_clients::registry::Registry;
use quorate_clients::sigstore::pending_bundle::PendingBundleFile;
use quorate_report::attest::{AttestOutcome, UnfinishedVote};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use quorate_verify::attestation::bundle::Bundle;
use quorate_verify::attestation::envelope::pre_auth_encoding;
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{AcceptedSigner, Attestation, RawBundle, SigstoreTrust};
use quorate_verify::release_log::release::hash_image_leaf;
use quorate_verify::release_log::vote;

use super::earlier_vote::strip_run_details;
use super::prepared_vote::{PreparedVote, to_signed_vote_report};
use super::request::VoteRequest;
use crate::ops::sign::SigningContext;

/// Signs a vote, or completes the signature of an earlier run. Then writes the bundle to its file and attaches it, if
/// the request has these options.
pub(super) async fn sign_and_store_vote(
    registry: &Registry,
    signing: &SigningContext<'_>,
    request: &VoteRequest,
    may_sign: &AcceptedSigner,
    prepared: &PreparedVote,
) -> Result<AttestOutcome, Error> {
    let mut statement = prepared.statement.clone();
    if let (Some(_), Some(part)) = (&statement.build.remarks.vote, hash_image_leaf(&statement)) {
        let signature = signing.signing_key(None).await?.sign(&vote::contract_vote_message(&part)).await?;
        statement.build.remarks.vote = vote::encode_contract_signature(&signature);
    }

    let (pending, earlier_run) =
        find_unfinished_bundle(request, may_sign, prepared, signing.services.logs.len());
    let payload = match &earlier_run {
        // The statement of an earlier run may have another time or run ID.
        Some((_, payload)) => payload.clone(),
        None => statement
            .to_payload()
            .map_err(|error| Error::undecided("cannot write the statement").caused_by(error))?,
    };
    let payload_digest = Digest::of(&payload);
    let message_digest = Digest::of(&pre_auth_encoding(&payload));

    let finish = async {
        let signed_before = earlier_run.map(|(bundle, _)| bundle);
        let signed = signing.sign_and_log(Ok(payload), &pending, signed_before, verify_new_bundle).await;
        if let (Err(_), Some(unfinished)) = (&signed, pending.read()) {
            // A log may have the entry. With this file, another machine can complete the vote.
            let _ = write_bundle_file(request, &unfinished);
        }
        let ((attestation, log_index), json) = signed?;

        let written = write_bundle_file(request, &json);
        // A vote that was logged is attached even if its file could not be written.
        let attached = if request.options.attach {
            let attached = prepared
                .attach_vote(registry, &attestation, &request.vote_repository, &request.slot, &json)
                .await;
            Some(attached.map_err(|error| {
                if written.is_err() { bundle_not_stored_error(request, error) } else { error }
            })?)
        } else {
            None
        };

        if attached.is_some() || written.is_ok() {
            pending.remove();
        }
        written?;
        Ok::<_, Error>(AttestOutcome::Attested(to_signed_vote_report(
            &attestation,
            &json,
            log_index,
            attached,
        )))
    };

    let report_unfinished = |error: Error| {
        AttestOutcome::Unfinished(UnfinishedVote {
            payload: payload_digest,
            message: message_digest,
            error: add_pending_vote_hint(error, &pending),
        })
    };
    Ok(finish.await.unwrap_or_else(report_unfinished))
}

/// A bundle that an earlier run signed, and its payload.
type EarlierSignedBundle = (sigstore_types::Bundle, Vec<u8>);

/// The file that stores the bundle of this statement until it is attached. Also the unfinished bundle of an earlier run,
/// from this file or from `--vote-out`. A finished bundle has `log_count` log entries.
fn find_unfinished_bundle(
    request: &VoteRequest,
    may_sign: &AcceptedSigner,
    prepared: &PreparedVote,
    log_count: usize,
) -> (PendingBundleFile, Option<EarlierSignedBundle>) {
    let expected = strip_run_details(&prepared.statement);
    let name = format!("{may_sign}\n{}\n{:?}\n", request.vote_repository, expected.1).into_bytes();
    let pending =
        PendingBundleFile::new(&Digest::of(&[name, expected.0.to_payload().unwrap_or_default()].concat()));

    let parse_if_matching = |bytes: Vec<u8>| {
        // A run that was killed may have attached it.
        if prepared.attached_votes.bundles.contains(&bytes) {
            return None;
        }
        if strip_run_details(Bundle::parse(&bytes).ok()?.statement()) != expected {
            return None;
        }

        let payload = RawBundle::parse(&bytes).ok()?.payload().to_vec();
        let sigstore_bundle: sigstore_types::Bundle = serde_json::from_slice(&bytes).ok()?;
        Some((sigstore_bundle, payload))
    };
    let from_vote_file = || {
        if request.options.sign_again {
            return None;
        }

        let path = request.options.vote_file.as_ref()?;
        let (bundle, payload) = parse_if_matching(files::read_file(path).ok()?)?;
        // With `--no-attach`, each run makes a new signature.
        let is_finished = bundle.verification_material.tlog_entries.len() >= log_count;
        (request.options.attach || !is_finished).then_some((bundle, payload))
    };

    let stored = pending.read().and_then(parse_if_matching);
    (pending, stored.or_else(from_vote_file))
}

/// The attestation in a bundle, and its index in the transparency log.
fn verify_new_bundle(
    bundle: &[u8],
    signer: &AcceptedSigner,
    trust: &SigstoreTrust,
) -> Result<(Attestation, Option<u64>), (Reason, String)> {
    let bundle = Bundle::parse(bundle)?;
    let attestation = verify_attestation(&bundle, [(signer, trust)])
        .map_err(|rejection| (rejection.reason, rejection.detail))?;
    Ok((attestation, bundle.log_index()))
}

/// Adds the place of a signed vote to the hint of an error, if the vote was stored.
fn add_pending_vote_hint(error: Error, pending: &PendingBundleFile) -> Error {
    let Some(path) = pending.path() else { return error };
    error.add_hint(format!(
        "the same command completes the signed vote, which is stored in `{}`",
        path.display()
    ))
}

/// Writes the bundle to the file in the request, if there is one.
pub(super) fn write_bundle_file(request: &VoteRequest, bundle: &[u8]) -> Result<(), Error> {
    let Some(path) = &request.options.vote_file else { return Ok(()) };
    files::write_file(path, bundle).map_err(|error| {
        let hint = if request.options.attach {
            "run the same command again when the file can be written: the attached vote is not signed again"
        } else {
            "run the same command again when the file can be written"
        };
        Error::undecided(format!("cannot write the bundle to `{}`", path.display()))
            .caused_by(error)
            .hint(hint)
    })
}

fn bundle_not_stored_error(request: &VoteRequest, error: Error) -> Error {
    let path = request.options.vote_file.as_ref().map(|path| format!(" nor written to `{}`", path.display()));
    let path = path.unwrap_or_default();
    Error::undecided(format!("the bundle is not attached{path}"))
        .caused_by(error)
        .hint("run the same command again when one of them works")
}
