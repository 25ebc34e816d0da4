//! Verifies the DSSE bundles of Sigstore's public conformance suite, each with the trusted root of its case.
//!
//! Their statements are not votes. So the tests verify the signature first, and then check that the statement is
//! rejected.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_support::peers::{Peer, Peers};
use quorate_types::reason::Reason;
use quorate_verify::attestation::identity::{CertificateClaim, SubjectAlternativeName};
use quorate_verify::attestation::signer::SanPattern;
use quorate_verify::attestation::verify::{VerifiedSignature, verify_signature};
use quorate_verify::attestation::{
    AcceptedSigner, Bundle, CertificateMatcher, RawBundle, Signer, SigstoreTrust,
};
use serde_json::Value;
use sigstore_trust_root::SIGSTORE_PRODUCTION_TRUSTED_ROOT;

const ISSUER: &str = "https://token.actions.githubusercontent.com";
const SAN: &str = "https://github.com/sigstore-conformance/extremely-dangerous-public-oidc-beacon/.github/workflows/extremely-dangerous-oidc-beacon.yml@refs/heads/main";

/// Each DSSE bundle of the suite, with the expected result.
const CASES: [(&str, Result<(), Reason>); 15] = [
    // From the public-good instance, with `dsse` entries in Rekor v1.
    ("happy-path-intoto-in-dsse-v3", Ok(())),
    ("dsse-invalid-sig_fail", Err(Reason::SignatureInvalid)),
    ("dsse-mismatch-envelope_fail", Err(Reason::LogEntry)),
    ("dsse-mismatch-sig_fail", Err(Reason::LogEntry)),
    // From the staging instance, with entries in Rekor v2.
    ("rekor2-dsse-happy-path", Ok(())),
    ("rekor2-dsse-invalid-sig_fail", Err(Reason::SignatureInvalid)),
    ("rekor2-dsse-mismatch-envelope_fail", Err(Reason::LogEntry)),
    ("rekor2-dsse-mismatch-sig_fail", Err(Reason::LogEntry)),
    // quorate rejects bundles of version 0.2 before any other check.
    ("intoto-with-custom-trust-root", Err(Reason::BundleVersion)),
    ("intoto-expired-certificate_fail", Err(Reason::BundleVersion)),
    ("intoto-log-entry-mismatch_fail", Err(Reason::BundleVersion)),
    ("intoto-missing-inclusion-proof_fail", Err(Reason::BundleVersion)),
    ("intoto-set-outside-signing-cert-validity_fail", Err(Reason::BundleVersion)),
    ("intoto-tsa-timestamp-outside-cert-validity_fail", Err(Reason::BundleVersion)),
    ("bundle-malformed-json_fail", Err(Reason::BundleMalformed)),
];

/// The bundles of version 0.2 after a conversion to 0.3. They have `intoto` entries in Rekor v1.
const AS_0_3: [(&str, Result<(), Reason>); 6] = [
    ("intoto-with-custom-trust-root", Ok(())),
    ("intoto-expired-certificate_fail", Err(Reason::CertificateTime)),
    ("intoto-log-entry-mismatch_fail", Err(Reason::LogEntry)),
    ("intoto-missing-inclusion-proof_fail", Err(Reason::LogProof)),
    ("intoto-set-outside-signing-cert-validity_fail", Err(Reason::CertificateTime)),
    ("intoto-tsa-timestamp-outside-cert-validity_fail", Err(Reason::CertificateTime)),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("dsse_bundles_of_the_conformance_suite", [Peer::ConformanceCases], |[suite]| {
            assert_cases(&CASES, |name| judge_case(suite, name, <[u8]>::to_vec));
            // Each other case must be a signed file, which quorate rejects. So the table lacks no DSSE case.
            let listed: BTreeSet<&str> = CASES.iter().map(|(name, _)| *name).collect();
            let mut others = 0;
            for entry in fs::read_dir(suite).unwrap() {
                let folder = entry.unwrap();
                let name = folder.file_name().into_string().unwrap();
                if !folder.path().is_dir() || listed.contains(name.as_str()) {
                    continue;
                }
                let bytes = fs::read(folder.path().join("bundle.sigstore.json")).unwrap();
                let bundle: Value = serde_json::from_slice(&bytes).unwrap();
                assert!(bundle.get("dsseEnvelope").is_none(), "{name} is not in the table");
                assert!(RawBundle::parse(&bytes).is_err(), "{name}");
                others += 1;
            }
            eprintln!("{} DSSE bundles judged, {others} of signed files refused", CASES.len());
        }),
        peers.trial("older_bundles_of_the_conformance_suite_as_0_3", [Peer::ConformanceCases], |[suite]| {
            assert_cases(&AS_0_3, |name| judge_case(suite, name, to_version_0_3));
        }),
        peers.trial(
            "no_conformance_case_passes_with_another_trusted_root",
            [Peer::ConformanceCases],
            |[suite]| {
                let case = |name: &str| fs::read(suite.join(name).join("bundle.sigstore.json")).unwrap();
                let staging = load_trust(suite, "rekor2-dsse-happy-path");
                let public_good = load_trust(suite, "happy-path-intoto-in-dsse-v3");
                for (name, trust, reason) in [
                    ("happy-path-intoto-in-dsse-v3", &staging, Reason::LogUnknown),
                    ("rekor2-dsse-happy-path", &public_good, Reason::LogUnknown),
                ] {
                    let found = prove_bundle(&case(name), trust, &suite_signer()).map(|_| ());
                    assert_eq!(found.map_err(|(reason, _)| reason), Err(reason), "{name}");
                }
            },
        ),
    ]
}

fn assert_cases(cases: &[(&str, Result<(), Reason>)], judge: impl Fn(&str) -> Result<(), (Reason, String)>) {
    let mut wrong = Vec::new();
    for (name, expected) in cases {
        let found = judge(name);
        let code = found.as_ref().copied().map_err(|(reason, _)| *reason);
        // An unsupported algorithm must not count as the expected refusal.
        let cannot = found.as_ref().is_err_and(|(_, why)| why.to_lowercase().contains("unsupported"));
        if code != *expected || cannot {
            wrong.push(format!("{name}: expected {expected:?}, found {found:?}"));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Verifies one case for the identity of the suite. If the signature is valid, asserts that the statement is not a
/// vote.
fn judge_case(suite: &Path, name: &str, convert: impl Fn(&[u8]) -> Vec<u8>) -> Result<(), (Reason, String)> {
    let bytes = convert(&fs::read(suite.join(name).join("bundle.sigstore.json")).unwrap());
    let proven = prove_bundle(&bytes, &load_trust(suite, name), &suite_signer())?;
    assert!(!proven.times().is_empty(), "{name}");
    let Signer::Certificate(identity) = proven.signer() else { panic!("{name}: {:?}", proven.signer()) };
    assert_eq!(
        (identity.issuer.as_str(), &identity.san),
        (ISSUER, &SubjectAlternativeName::Uri(SAN.to_owned())),
        "{name}"
    );
    let reference = identity.claim(CertificateClaim::SourceRepositoryRef);
    assert!(reference.is_none_or(|reference| reference == "refs/heads/main"), "{name}: {reference:?}");
    assert_eq!(Bundle::parse(&bytes).unwrap_err().0, Reason::PredicateType, "{name}");
    Ok(())
}

fn prove_bundle(
    bytes: &[u8],
    trust: &SigstoreTrust,
    may_sign: &AcceptedSigner,
) -> Result<VerifiedSignature, (Reason, String)> {
    let sealed = RawBundle::parse(bytes)?;
    verify_signature(&sealed, [(may_sign, trust)]).map_err(|rejection| (rejection.reason, rejection.detail))
}

fn suite_signer() -> AcceptedSigner {
    let san = SanPattern::new(SAN).unwrap();
    AcceptedSigner::Certificate(CertificateMatcher { issuer: ISSUER.to_owned(), san, claims: [].into() })
}

fn load_trust(suite: &Path, name: &str) -> SigstoreTrust {
    quorate::init().unwrap();
    let own = suite.join(name).join("trusted_root.json");
    let root = if own.exists() { fs::read(own).unwrap() } else { SIGSTORE_PRODUCTION_TRUSTED_ROOT.into() };
    SigstoreTrust::from_json(&root).unwrap()
}

/// Converts a bundle to version 0.3, which has one certificate instead of a chain.
fn to_version_0_3(bytes: &[u8]) -> Vec<u8> {
    let mut bundle: Value = serde_json::from_slice(bytes).unwrap();
    bundle["mediaType"] = "application/vnd.dev.sigstore.bundle.v0.3+json".into();
    let material = bundle["verificationMaterial"].as_object_mut().unwrap();
    let chain = material.remove("x509CertificateChain").unwrap();
    material.insert("certificate".to_owned(), chain["certificates"][0].clone());
    serde_json::to_vec(&bundle).unwrap()
}
