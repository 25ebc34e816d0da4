//! Bundles that lack a required log entry or time: a vote before it is logged, and a dissent under a stricter policy.

use std::num::NonZeroUsize;

use quorate_bed::{CertificateFault, Tsa};
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, Services, github_signer, matcher};
use super::edits::{TIMESTAMPS, with_field};
use super::outcomes::{TestTrust, load_trust};
use super::samples::payload;
use super::signing::KeyPair;
use crate::attestation::verify::{check_before_logging, verify_attestation, verify_provenance};
use crate::attestation::{
    AcceptedSigner, Attestation, Bundle, RawBundle, TransparencyRequirement, WitnessQuorum,
};

#[test]
fn signer_certificate_and_timestamp_are_checked_before_logging() {
    let fixture = CertificateFixture::new();
    let trust = fixture.trust().sigstore;
    let check = |bundle: &Value, signer: &AcceptedSigner| {
        check_before_logging(bundle.to_string().as_bytes(), signer, &trust).map_err(|(reason, _)| reason)
    };
    let other_key = KeyPair::generate().accepted();
    let other_job = AcceptedSigner::Certificate(matcher("https://github.com/lab/*@*"));

    for seen in [Services::Nowhere, Services::Stamped] {
        let certified = (fixture.signed_bundle(&payload(b"one"), seen), github_signer());
        for (bundle, signer) in [fixture.key_signed_bundle(&payload(b"one"), seen), certified] {
            assert_eq!(check(&bundle, &signer), Ok(()));
            assert_eq!(check(&bundle, &other_key), Err(Reason::SignerUnknown));
            assert_eq!(check(&bundle, &other_job), Err(Reason::SignerUnknown));
        }
    }

    let (stamped, key) = fixture.key_signed_bundle(&payload(b"one"), Services::Stamped);
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::OtherAuthority));
    let forged = fixture.signed_bundle(&payload(b"one"), Services::Stamped);
    assert_eq!(check(&forged, &github_signer()), Err(Reason::CertificateUntrusted));
    let misstamped = with_field(&stamped, TIMESTAMPS, forged.pointer(TIMESTAMPS).unwrap().clone());
    assert_eq!(check(&misstamped, &key), Err(Reason::TimestampInvalid));
}

#[test]
fn a_bundle_in_too_few_logs_still_proves_its_signer_and_time() {
    let fixture = CertificateFixture::new();
    let logs = NonZeroUsize::new(2).unwrap();
    let two_logs = TransparencyRequirement::Rekor { logs, witnesses: WitnessQuorum::default() };
    let trust = load_trust(&fixture.trusted_root(&[&fixture.fulcio]), two_logs).sigstore;
    let other_root = quorate_bed::trusted_root(&[&fixture.new], &[&Tsa::start()]);
    let (other_key, other_trust) =
        (KeyPair::generate().accepted(), TestTrust::from_root(&other_root).sigstore);

    // If the signer is verified: the missing proof, and whether a time is verified.
    let read = |bundle: &Value, signer: &AcceptedSigner| {
        let signers = [(&other_key, &other_trust), (signer, &trust)];
        let bundle = Bundle::parse(bundle.to_string().as_bytes()).unwrap();
        let rejection = verify_attestation(&bundle, signers).unwrap_err();
        let found = Attestation::from_rejected_bundle((), &bundle.raw, &rejection, signers.into_iter())?;
        assert!(signer.accepts(found.signer()));
        Some((found.missing_proof().unwrap().0, found.earliest_time().is_some()))
    };

    for (seen, reason) in [
        (Services::Old, Reason::LogTooFew),
        (Services::New, Reason::LogTooFew),
        (Services::Stamped, Reason::LogMissing),
    ] {
        let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), seen);
        assert_eq!(read(&keyed, &key), Some((reason, true)));
        assert_eq!(read(&keyed, &github_signer()), None);
        let certified = fixture.signed_bundle(&payload(b"one"), seen);
        assert_eq!(read(&certified, &github_signer()), Some((reason, true)));
        assert_eq!(read(&certified, &key), None);
    }

    // A key needs no time. A certificate does, and must be genuine.
    let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), Services::Nowhere);
    assert_eq!(read(&keyed, &key), Some((Reason::LogMissing, false)));
    assert_eq!(read(&fixture.signed_bundle(&payload(b"one"), Services::Nowhere), &github_signer()), None);
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::OtherAuthority));
    for seen in [Services::Old, Services::Stamped] {
        assert_eq!(read(&fixture.signed_bundle(&payload(b"one"), seen), &github_signer()), None);
    }
}

/// A report lists a rejected statement under the platform of this manifest.
#[test]
fn a_rejection_names_the_manifest_of_its_statement() {
    let fixture = CertificateFixture::new();
    let (job, trust, manifest) = (github_signer(), fixture.trust().sigstore, Digest::of(b"one"));
    let unlogged =
        |payload: &[u8]| fixture.signed_bundle(payload, Services::Stamped).to_string().into_bytes();
    let mut provenance: Value = serde_json::from_slice(&payload(b"one")).unwrap();
    provenance["predicateType"] = "nix-seed/provenance".into();
    let build = provenance["predicate"].take();
    provenance["predicate"] = json!({
        "gitHash": build["commit"], "system": build["system"], "narHash": build["narHash"],
        "builder": {"identity": "github"},
    });

    let vote = Bundle::parse(&unlogged(&payload(b"one"))).unwrap();
    let provenance = RawBundle::parse(&unlogged(provenance.to_string().as_bytes())).unwrap();
    for rejection in [
        verify_attestation(&vote, [(&job, &trust)]).unwrap_err(),
        verify_provenance(&provenance, [(&job, &trust)]).unwrap_err(),
    ] {
        assert_eq!(
            (rejection.reason, rejection.manifest),
            (Reason::LogMissing, Some(manifest)),
            "{rejection:?}"
        );
    }
}
