//! Bundles whose signers have certificates, and bundles in Rekor v1.
//!
//! Each valid bundle is next to hostile or broken ones that differ in one thing.

#![allow(clippy::too_many_lines, reason = "tables")]

use std::collections::HashMap;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate::attestation::signer::SanPattern;
use quorate::attestation::verify::verify_attestation;
use quorate::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, Bundle, CertificateClaim,
    CertificateMatcher, LogOperators, NamedTrusts, Signer, SigstoreTrust, Statement, StatementClaim,
    SubjectAlternativeName, TransparencyRequirement, WitnessQuorum,
};
use quorate::edge::registry::{Options as RegistryClientOptions, Registry};
use quorate::edge::sigstore::log::{self, By as EntryVerifier, Version as RekorVersion};
use quorate::edge::sigstore::service::Service as ServiceClient;
use quorate::edge::sigstore::signer::{KeyPair, KeySource};
use quorate::edge::sigstore::tsa;
use quorate::nix::NarHash;
use quorate::oci::{Digest, ImageIndex};
use quorate::policy::{
    Candidate, ImageEvidence, Policy, ReleaseExpectations, Verdict, decide, find_weak_spots,
};
use quorate::reason::Reason;
use quorate_bed::image::{self, Image};
use quorate_bed::issuer::github_job;
use quorate_bed::{CertificateFault, Fulcio, Issuer, RekorV1, RekorV2, Tsa, client, keyless_root};
use quorate_verify::attestation::envelope;
use serde_json::{Value, json};
use sigstore_rekor::entry::LogEntry;
use sigstore_types::{DerCertificate, DerPublicKey, KindVersion};
use x509_cert::Certificate;
use x509_cert::der::{Decode as _, Encode as _};

use super::recorded_bundles::{TestTrust, verify_and_record};

const IMAGE_NAME: &str = "ghcr.io/acme/app";
const GITHUB: &str = "https://token.actions.githubusercontent.com";
const SAN: &str = "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main";
const MAIN: &str = "refs/heads/main";
const ENTRY: &str = "/verificationMaterial/tlogEntries/0";
const TIMESTAMPS: &str = "/verificationMaterial/timestampVerificationData/rfc3161Timestamps";

/// Two certificate authorities for one issuer, of which the first is trusted, two kinds of
/// logs, and a timestamp authority.
struct SigningFixture {
    issuer: Issuer,
    fulcio: Fulcio,
    other_fulcio: Fulcio,
    old: RekorV1,
    new: RekorV2,
    tsa: Tsa,
    service: ServiceClient,
}

/// The services that logged or timestamped a signature.
#[derive(Clone, Copy, PartialEq)]
enum SigningServicesUsed {
    /// Rekor v1, which also states the time.
    Old,
    /// Rekor v2 and a timestamp.
    New,
    /// Both logs, and a timestamp.
    Both,
    /// Only a timestamp.
    Stamped,
    /// No service.
    Nowhere,
}

fn runtime() -> &'static tokio::runtime::Runtime {
    static RUNTIME: OnceLock<tokio::runtime::Runtime> = OnceLock::new();
    RUNTIME.get_or_init(|| {
        quorate::init().unwrap();
        tokio::runtime::Runtime::new().unwrap()
    })
}

fn commit() -> String {
    "a".repeat(40)
}

fn job_claims() -> Value {
    github_job("acme/app", "build.yml", MAIN, &commit())
}

impl SigningFixture {
    fn new() -> Self {
        let _entered = runtime().enter();
        let issuer = Issuer::start(GITHUB);
        let fixture = Self {
            fulcio: Fulcio::start(&[&issuer]),
            other_fulcio: Fulcio::start(&[&issuer]),
            issuer,
            old: RekorV1::start(),
            new: RekorV2::start(),
            tsa: Tsa::start(),
            service: ServiceClient::new(&Registry::new(RegistryClientOptions::default()).unwrap()),
        };
        // With more entries, inclusion proofs are not empty.
        for n in 0..3 {
            fixture.key_signed_bundle(format!("{{\"n\":{n}}}").as_bytes(), SigningServicesUsed::Both);
        }
        fixture
    }

    fn trusted_root(&self, fulcios: &[&Fulcio]) -> Value {
        keyless_root(&[&self.new], &[&self.old], &[&self.tsa], fulcios)
    }

    fn trust(&self) -> TestTrust {
        load_trust(&self.trusted_root(&[&self.fulcio]), TransparencyRequirement::default())
    }

    /// A key, and the certificate from Fulcio for it.
    fn certified_key(&self, fulcio: &Fulcio, job: &Value) -> (KeyPair, Vec<u8>) {
        let (pair, _) = KeyPair::generate().unwrap();
        let proof = pair.sign(job["sub"].as_str().unwrap().as_bytes()).unwrap();
        let request = json!({
            "credentials": {"oidcIdentityToken": self.issuer.token(job)},
            "publicKeyRequest": {
                "publicKey": {"algorithm": "ECDSA", "content": pair.public().to_pem()},
                "proofOfPossession": STANDARD.encode(proof),
            },
        });
        let host = fulcio.url().replace("http://", "");
        let headers = [("Content-Type", "application/json")];
        let body = request.to_string();
        let answer = client::send(&host, "POST", "/api/v2/signingCert", &headers, body.as_bytes()).unwrap();
        let answer: Value = serde_json::from_slice(&answer.body).unwrap();
        let pem = answer["signedCertificateEmbeddedSct"]["chain"]["certificates"][0].as_str().unwrap();
        let base64: String = pem.lines().filter(|line| !line.starts_with("-----")).collect();
        (pair, STANDARD.decode(base64).unwrap())
    }

    fn bundle(
        &self,
        pair: &KeyPair,
        certificate: Option<&[u8]>,
        payload: &[u8],
        seen: SigningServicesUsed,
    ) -> Value {
        let signature = pair.sign(&envelope::pre_auth_encoding(payload)).unwrap();
        let sealed = envelope::build_envelope(payload.to_vec(), signature.clone());
        let by = certificate.map_or(EntryVerifier::Key(pair.public()), EntryVerifier::Certificate);
        let entry = |url: String, version| {
            let log = log::Log { url: url.parse().unwrap(), version };
            runtime().block_on(log::submit(&self.service, &log, by, &sealed)).unwrap().unwrap()
        };
        let mut entries = Vec::new();
        if matches!(seen, SigningServicesUsed::Old | SigningServicesUsed::Both) {
            entries.push(entry(self.old.url(), RekorVersion::V1));
        }
        if matches!(seen, SigningServicesUsed::New | SigningServicesUsed::Both) {
            entries.push(entry(self.new.url(), RekorVersion::V2));
        }
        let stamps = if matches!(seen, SigningServicesUsed::Old | SigningServicesUsed::Nowhere) {
            Vec::new()
        } else {
            let url = self.tsa.url().parse().unwrap();
            vec![runtime().block_on(tsa::stamp(&self.service, &url, &signature)).unwrap()]
        };
        // There is no such function for keys, so the certificate is replaced by a key hint afterwards.
        let der = certificate.map_or_else(|| vec![0], <[u8]>::to_vec);
        let bundle = Bundle::from_certificate_signature(sealed, der, entries, stamps).to_json().unwrap();
        let bundle: Value = serde_json::from_str(&bundle).unwrap();
        if certificate.is_none() { with_key_hint(&bundle) } else { bundle }
    }

    /// A bundle with `payload`, signed by a job of the project.
    fn signed_bundle(&self, payload: &[u8], seen: SigningServicesUsed) -> Value {
        let (pair, certificate) = self.certified_key(&self.fulcio, &job_claims());
        self.bundle(&pair, Some(&certificate), payload, seen)
    }

    /// The bundle with an `intoto` entry for the key or certificate in `pem`, instead of its other entries.
    fn with_intoto_entry(&self, bundle: &Value, pem: &str) -> Value {
        let envelope = &bundle["dsseEnvelope"];
        let again = |text: &Value| STANDARD.encode(text.as_str().unwrap());
        let signature =
            json!({"sig": again(&envelope["signatures"][0]["sig"]), "publicKey": STANDARD.encode(pem)});
        let request = json!({"apiVersion": "0.0.2", "kind": "intoto", "spec": {"content": {"envelope": {
            "payload": again(&envelope["payload"]),
            "payloadType": envelope["payloadType"],
            "signatures": [signature],
        }}}});
        let host = self.old.url().replace("http://", "");
        let (headers, body) = ([("Content-Type", "application/json")], request.to_string());
        let answer = client::send(&host, "POST", "/api/v1/log/entries", &headers, body.as_bytes()).unwrap();
        let answer: HashMap<String, LogEntry> = serde_json::from_slice(&answer.body).unwrap();
        let entry = answer.into_values().next().unwrap().to_bundle_entry(KindVersion::IntotoV002).unwrap();
        let mut bundle = bundle.clone();
        bundle["verificationMaterial"]["tlogEntries"] = json!([entry]);
        bundle
    }

    /// A bundle that is signed with a new key, and this key as the accepted signer.
    fn key_signed_bundle(&self, payload: &[u8], seen: SigningServicesUsed) -> (Value, AcceptedSigner) {
        let (pair, _) = KeyPair::generate().unwrap();
        (self.bundle(&pair, None, payload, seen), AcceptedSigner::Key(pair.public().clone()))
    }
}

/// The bundle with a key hint instead of its certificate.
fn with_key_hint(bundle: &Value) -> Value {
    let mut bundle = bundle.clone();
    let material = bundle["verificationMaterial"].as_object_mut().unwrap();
    material.remove("certificate");
    material.insert("publicKey".to_owned(), json!({"hint": "a key"}));
    bundle
}

/// The Ed25519 key of `tests/keys`.
fn ed25519_key() -> KeyPair {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys/ed25519.key");
    KeyPair::load(&KeySource::File(file), "").unwrap()
}

fn load_trust(root: &Value, transparency: TransparencyRequirement) -> TestTrust {
    TestTrust::new(&root.to_string(), transparency)
}

fn matcher(san: &str) -> CertificateMatcher {
    CertificateMatcher { issuer: GITHUB.to_owned(), san: SanPattern::new(san).unwrap(), claims: [].into() }
}

fn github_signer() -> AcceptedSigner {
    AcceptedSigner::Certificate(matcher(SAN))
}

fn verify_bundle(
    bundle: &Value,
    may_sign: &[(&AcceptedSigner, &TestTrust)],
) -> Result<Attestation, (Reason, String)> {
    verify_and_record(bundle.to_string().as_bytes(), may_sign)
}

/// Collects wrong results, and reports them all at the end.
#[derive(Default)]
struct Mismatches(Vec<String>);

impl Mismatches {
    fn compare(
        &mut self,
        what: &str,
        found: Result<Attestation, (Reason, String)>,
        expected: Result<(), Reason>,
    ) {
        let code = found.as_ref().map(|_| ()).map_err(|(reason, _)| *reason);
        if code != expected {
            self.0.push(format!("{what}: expected {expected:?}, found {:?}", found.map(|_| ())));
        }
    }
}

impl Drop for Mismatches {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            assert!(self.0.is_empty(), "{:#?}", self.0);
        }
    }
}

fn with_field(good: &Value, pointer: &str, value: Value) -> Value {
    let mut bundle = good.clone();
    *bundle.pointer_mut(pointer).unwrap_or_else(|| panic!("no {pointer}")) = value;
    assert_ne!(bundle, *good, "the change changes nothing");
    bundle
}

fn without_field(good: &Value, pointer: &str) -> Value {
    let mut bundle = good.clone();
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    bundle.pointer_mut(parent).unwrap().as_object_mut().unwrap().remove(key).unwrap();
    bundle
}

fn with_flipped_bit(good: &Value, pointer: &str, at: usize) -> Value {
    let mut bytes = STANDARD.decode(good.pointer(pointer).unwrap().as_str().unwrap()).unwrap();
    bytes[at] ^= 1;
    with_field(good, pointer, STANDARD.encode(bytes).into())
}

fn statement(about: &[u8]) -> Statement {
    Statement {
        name: IMAGE_NAME.parse().unwrap(),
        subject: Digest::of(about),
        claim: StatementClaim::Build,
        build: BuildPredicate {
            commit: commit().parse().unwrap(),
            system: "x86_64-linux".parse().unwrap(),
            content: BuildContent {
                nar_hash: NarHash::from_bytes(*Digest::of(b"nar").as_bytes()),
                config_digest: Digest::of(b"config"),
            },
            builder: "github".to_owned(),
            sequence: 7,
            source_uri: Some("git+https://github.com/acme/app".to_owned()),
            git_ref: Some(MAIN.to_owned()),
            target: None,
            remarks: BuildRemarks::default(),
        },
    }
}

fn payload(about: &[u8]) -> Vec<u8> {
    statement(about).to_payload().unwrap()
}

const HOUR: Duration = Duration::from_secs(3600);

#[test]
fn certificates_say_who_signed_where_all_of_it_holds() {
    let fixture = SigningFixture::new();
    let trust = fixture.trust();
    for seen in [SigningServicesUsed::Old, SigningServicesUsed::New, SigningServicesUsed::Both] {
        let proven =
            verify_bundle(&fixture.signed_bundle(&payload(b"one"), seen), &[(&github_signer(), &trust)])
                .unwrap();
        let Signer::Certificate(identity) = proven.signer() else { panic!("{:?}", proven.signer()) };
        assert_eq!(
            (identity.issuer.as_str(), &identity.san),
            (GITHUB, &SubjectAlternativeName::Uri(SAN.to_owned()))
        );
        for (claim, value) in [
            (CertificateClaim::SourceRepositoryDigest, commit().as_str()),
            (CertificateClaim::SourceRepositoryOwnerIdentifier, "200200"),
            (CertificateClaim::RunnerEnvironment, "github-hosted"),
        ] {
            assert_eq!(identity.claim(claim), Some(value));
        }
        assert_eq!(identity.claim(CertificateClaim::DeploymentEnvironment), None);
        assert!(proven.earliest_time().is_some());
    }

    let mut table = Mismatches::default();
    let mut row = |what: &str, bundle: &Value, expected| {
        table.compare(what, verify_bundle(bundle, &[(&github_signer(), &trust)]), expected);
    };
    for (misissue, reason) in [
        (CertificateFault::OtherAuthority, Reason::CertificateUntrusted),
        (CertificateFault::OtherUse, Reason::CertificateUntrusted),
        (CertificateFault::OtherLog, Reason::CertificateSct),
        (CertificateFault::NoTimestamp, Reason::CertificateSct),
        (CertificateFault::Expired, Reason::CertificateTime),
        (CertificateFault::OtherIssuer, Reason::SignerUnknown),
        (CertificateFault::OtherIdentity, Reason::SignerUnknown),
    ] {
        fixture.fulcio.set_certificate_fault(Some(misissue));
        for seen in [SigningServicesUsed::Old, SigningServicesUsed::New] {
            row(&format!("{misissue:?}"), &fixture.signed_bundle(&payload(b"one"), seen), Err(reason));
        }
        fixture.fulcio.set_certificate_fault(None);
    }

    // Timestamped before the certificate is valid, and after it has expired.
    for (what, time) in
        [("before", Some(SystemTime::now() - HOUR)), ("after", Some(SystemTime::now() + HOUR))]
    {
        fixture.tsa.set_time(time);
        row(
            &format!("stamped {what}"),
            &fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New),
            Err(Reason::CertificateTime),
        );
        // If there are several times, all must be valid.
        row(
            &format!("… and logged in time, {what}"),
            &fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both),
            Err(Reason::CertificateTime),
        );
        fixture.tsa.set_time(None);
    }
    fixture.old.set_time(Some(SystemTime::now() - HOUR));
    row(
        "logged before",
        &fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Old),
        Err(Reason::CertificateTime),
    );
    row(
        "… and stamped in time",
        &fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both),
        Err(Reason::CertificateTime),
    );
    fixture.old.set_time(None);

    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    // Issued before the timestamp, so that the time is valid.
    let (_, another) = fixture.certified_key(&fixture.fulcio, &job_claims());
    let good = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), SigningServicesUsed::New);
    row("genuine", &good, Ok(()));
    let at = "/verificationMaterial/certificate/rawBytes";
    row(
        "another certificate of the same job",
        &with_field(&good, at, STANDARD.encode(&another).into()),
        Err(Reason::SignatureInvalid),
    );
    // The end of a certificate is its signature, which covers the rest.
    row(
        "a certificate altered at its end",
        &with_flipped_bit(&good, at, certificate.len() - 1),
        Err(Reason::CertificateUntrusted),
    );
    let noise = with_field(&good, at, STANDARD.encode(b"no certificate").into());
    row("no certificate", &noise, Err(Reason::CertificateMalformed));
    row(
        "a cut certificate",
        &with_field(&good, at, STANDARD.encode(&certificate[..200]).into()),
        Err(Reason::CertificateMalformed),
    );
    let place = certificate.windows(SAN.len()).position(|window| window == SAN.as_bytes()).unwrap();
    let mut renamed = certificate.clone();
    renamed[place + SAN.len() - 1] = b'm';
    let renamed = with_field(&good, at, STANDARD.encode(&renamed).into());
    row("a certificate renamed", &renamed, Err(Reason::SignerUnknown));
    let all = AcceptedSigner::Certificate(matcher("https://github.com/*@*"));
    table.compare(
        "… and anybody believed",
        verify_bundle(&renamed, &[(&all, &trust)]),
        Err(Reason::CertificateUntrusted),
    );
}

#[test]
fn a_private_authority_speaks_for_its_own_builders_only() {
    let fixture = SigningFixture::new();
    let (public, private) = (
        fixture.trust(),
        load_trust(&fixture.trusted_root(&[&fixture.other_fulcio]), TransparencyRequirement::default()),
    );
    let (pair, certificate) = fixture.certified_key(&fixture.other_fulcio, &job_claims());
    let forged = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), SigningServicesUsed::New);
    let genuine = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    let (job, lab) = (github_signer(), AcceptedSigner::Certificate(matcher("https://github.com/lab/*@*")));
    let may_sign = [(&job, &public), (&lab, &private)];
    let mut table = Mismatches::default();
    table.compare("genuine", verify_bundle(&genuine, &may_sign), Ok(()));
    table.compare("of the private one", verify_bundle(&forged, &may_sign), Err(Reason::CertificateUntrusted));
    table.compare("… where it is believed", verify_bundle(&forged, &[(&job, &private)]), Ok(()));
    table.compare(
        "genuine, where it is not",
        verify_bundle(&genuine, &[(&job, &private)]),
        Err(Reason::CertificateUntrusted),
    );

    // If two builders match, the signer is ambiguous.
    let wide = AcceptedSigner::Certificate(matcher("https://github.com/acme/*@*"));
    table.compare(
        "two",
        verify_bundle(&genuine, &[(&job, &public), (&wide, &public)]),
        Err(Reason::SignerAmbiguous),
    );
    table.compare(
        "two trusts",
        verify_bundle(&genuine, &[(&job, &public), (&wide, &private)]),
        Err(Reason::SignerAmbiguous),
    );
    table.compare("another", verify_bundle(&genuine, &[(&lab, &public)]), Err(Reason::SignerUnknown));
    let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    table.compare("keys alone", verify_bundle(&genuine, &[(&key, &public)]), Err(Reason::SignerKind));
    table.compare("a key", verify_bundle(&keyed, &[(&key, &public), (&job, &public)]), Ok(()));
    table.compare("a key of nobody", verify_bundle(&keyed, &[(&job, &public)]), Err(Reason::SignerUnknown));
    for (claim, value, expected) in [
        (CertificateClaim::RunnerEnvironment, "github-hosted", Ok(())),
        (CertificateClaim::RunnerEnvironment, "self-hosted", Err(Reason::CertificateClaims)),
        (CertificateClaim::SourceRepositoryOwnerIdentifier, "200200", Ok(())),
        (CertificateClaim::SourceRepositoryOwnerIdentifier, "200201", Err(Reason::CertificateClaims)),
        (CertificateClaim::DeploymentEnvironment, "production", Err(Reason::CertificateClaims)),
    ] {
        let claims = [(claim, value.to_owned())].into();
        let asked = AcceptedSigner::Certificate(CertificateMatcher { claims, ..matcher(SAN) });
        table.compare(value, verify_bundle(&genuine, &[(&asked, &public)]), expected);
    }

    // The trusted root can shorten the validity of an authority.
    let mut narrow = fixture.trusted_root(&[&fixture.fulcio]);
    narrow["certificateAuthorities"][0]["validFor"]["end"] = "2020-01-01T00:00:00Z".into();
    let ended = load_trust(&narrow, TransparencyRequirement::default());
    table.compare(
        "an authority that ended",
        verify_bundle(&genuine, &[(&job, &ended)]),
        Err(Reason::CertificateTime),
    );
    let mut unlogged = fixture.trusted_root(&[&fixture.fulcio]);
    unlogged["ctlogs"] = json!([]);
    let unlogged = load_trust(&unlogged, TransparencyRequirement::default());
    table.compare(
        "no certificate log",
        verify_bundle(&genuine, &[(&job, &unlogged)]),
        Err(Reason::CertificateSct),
    );
}

#[test]
fn entries_of_rekor_v1_must_be_valid() {
    let fixture = SigningFixture::new();
    let trust = fixture.trust();
    let certified = (
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Old),
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both),
        github_signer(),
    );
    let (pair, _) = KeyPair::generate().unwrap();
    let keyed = (
        fixture.bundle(&pair, None, &payload(b"one"), SigningServicesUsed::Old),
        fixture.bundle(&pair, None, &payload(b"one"), SigningServicesUsed::Both),
        AcceptedSigner::Key(pair.public().clone()),
    );
    for (good, both, may_sign) in [certified, keyed] {
        let mut table = Mismatches::default();
        let mut row = |what: &str, bundle: &Value, expected| {
            table.compare(what, verify_bundle(bundle, &[(&may_sign, &trust)]), expected);
        };
        row("genuine", &good, Ok(()));
        row("genuine, in both logs", &both, Ok(()));
        row(
            "no entries",
            &with_field(&good, "/verificationMaterial/tlogEntries", json!([])),
            Err(Reason::LogMissing),
        );
        row(
            "a promise alone",
            &without_field(&good, &format!("{ENTRY}/inclusionProof")),
            Err(Reason::LogProof),
        );
        // Without the signed promise, anyone could write the time of the log.
        let promise = format!("{ENTRY}/inclusionPromise");
        row("no promise", &without_field(&good, &promise), Err(Reason::NoVerifiedTime));
        row("no promise, but a timestamp", &without_field(&both, &promise), Ok(()));
        let signed = format!("{promise}/signedEntryTimestamp");
        row("a promise altered", &with_flipped_bit(&good, &signed, 40), Err(Reason::LogProof));
        row("… beside a timestamp", &with_flipped_bit(&both, &signed, 40), Err(Reason::LogProof));
        let time = format!("{ENTRY}/integratedTime");
        row("another time", &with_field(&good, &time, json!("1700000000")), Err(Reason::LogProof));
        // For certificates, the times are read first. For keys, the promise is checked first.
        let timeless = if matches!(may_sign, AcceptedSigner::Key(_)) {
            Reason::LogProof
        } else {
            Reason::NoVerifiedTime
        };
        row("no time", &without_field(&good, &time), Err(timeless));
        row(
            "another index",
            &with_field(&good, &format!("{ENTRY}/logIndex"), json!("7")),
            Err(Reason::LogProof),
        );

        let proof = format!("{ENTRY}/inclusionProof");
        let size: u64 =
            good.pointer(&format!("{proof}/treeSize")).unwrap().as_str().unwrap().parse().unwrap();
        for (what, size) in [("a smaller tree", size - 1), ("a larger tree", size + 1)] {
            let size = json!(size.to_string());
            row(what, &with_field(&good, &format!("{proof}/treeSize"), size), Err(Reason::LogProof));
        }
        row("another root", &with_flipped_bit(&good, &format!("{proof}/rootHash"), 3), Err(Reason::LogProof));
        row(
            "a hash altered",
            &with_flipped_bit(&good, &format!("{proof}/hashes/0"), 3),
            Err(Reason::LogProof),
        );
        let note = format!("{proof}/checkpoint/envelope");
        let text = good.pointer(&note).unwrap().as_str().unwrap();
        for (from, to) in [(" - ", " + "), ("rekor-", "Rekor-"), (".bed.test - ", ".bed.test.evil.test - ")] {
            row(
                &format!("origin with {to}"),
                &with_field(&good, &note, json!(text.replacen(from, to, 1))),
                Err(Reason::LogProof),
            );
        }
        let elsewhere =
            both.pointer("/verificationMaterial/tlogEntries/1/inclusionProof/checkpoint").unwrap();
        row(
            "checkpoint of the other log",
            &with_field(&good, &format!("{proof}/checkpoint"), elsewhere.clone()),
            Err(Reason::LogProof),
        );
        let id = both.pointer("/verificationMaterial/tlogEntries/1/logId").unwrap();
        row(
            "id of the other log",
            &with_field(&good, &format!("{ENTRY}/logId"), id.clone()),
            Err(Reason::LogProof),
        );

        let other = fixture.signed_bundle(&payload(b"two"), SigningServicesUsed::Old);
        row(
            "entry of another bundle",
            &with_field(&good, ENTRY, other.pointer(ENTRY).unwrap().clone()),
            Err(Reason::LogEntry),
        );
        let first = both.pointer(ENTRY).unwrap().clone();
        row("entry of another signature", &with_field(&good, ENTRY, first), Err(Reason::LogEntry));
        for (kind, version) in [("hashedrekord", "0.0.1"), ("intoto", "0.0.2")] {
            let kind = json!({"kind": kind, "version": version});
            row(
                "another kind",
                &with_field(&good, &format!("{ENTRY}/kindVersion"), kind),
                Err(Reason::LogEntry),
            );
        }
        let kind = json!({"kind": "hashedrekord", "version": "0.0.2"});
        row("a kind of v2", &with_field(&good, &format!("{ENTRY}/kindVersion"), kind), Err(Reason::LogProof));
    }

    // A signature that was logged with its key, not with its certificate: the entry does not name the signer.
    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    for seen in [SigningServicesUsed::Old, SigningServicesUsed::New] {
        let good = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), seen);
        assert!(verify_bundle(&good, &[(&github_signer(), &trust)]).is_ok());
        let bare = fixture.bundle(&pair, None, &payload(b"one"), seen);
        let mut dressed = bare.clone();
        dressed["verificationMaterial"].as_object_mut().unwrap().remove("publicKey");
        dressed["verificationMaterial"]["certificate"] = good["verificationMaterial"]["certificate"].clone();
        let found = verify_bundle(&dressed, &[(&github_signer(), &trust)]).unwrap_err();
        assert_eq!(found.0, Reason::LogEntry, "{found:?}");
        // A signature that was logged with its certificate does not prove a vote of the key either.
        let key = AcceptedSigner::Key(pair.public().clone());
        assert!(verify_bundle(&bare, &[(&key, &trust)]).is_ok());
        let undressed = with_key_hint(&good);
        let found = verify_bundle(&undressed, &[(&key, &trust)]).unwrap_err();
        assert_eq!(found.0, Reason::LogEntry, "{found:?}");
    }
}

/// Rekor v1 is named after its machine, and Rekor v2 after its host. The URL in the
/// trusted root may belong to a proxy.
#[test]
fn a_log_is_identified_by_its_key_and_not_its_name() {
    let fixture = SigningFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let at = |log: usize, url: &str| with_field(&root, &format!("/tlogs/{log}/baseUrl"), json!(url));
    let judged = |root: &Value, bundle: &Value| {
        verify_bundle(bundle, &[(&github_signer(), &load_trust(root, TransparencyRequirement::default()))])
    };
    let (new, old) = (
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New),
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Old),
    );
    let name = fixture.new.origin();
    let mut table = Mismatches::default();
    let mut row = |what: &str, found, expected| table.compare(what, found, expected);
    row("v1 behind a proxy", judged(&at(1, "https://logs.acme.test/rekor"), &old), Ok(()));
    for (url, expected) in [
        (format!("https://{name}"), Ok(())),
        (format!("http://{name}:3003/"), Ok(())),
        (format!("https://{name}/rekor"), Ok(())),
        ("https://logs.acme.test".to_owned(), Err(Reason::LogProof)),
        (format!("https://{name}.evil.test"), Err(Reason::LogProof)),
        (format!("https://evil.test/{name}"), Err(Reason::LogProof)),
    ] {
        row(&format!("v2 at {url}"), judged(&at(0, &url), &new), expected);
    }
    // Another log cannot use the name of the trusted one, because it signs with another key.
    let stranger = RekorV1::start();
    let theirs = keyless_root(&[&fixture.new], &[&stranger], &[&fixture.tsa], &[&fixture.fulcio]);
    row("v1 with another key", judged(&theirs, &old), Err(Reason::LogUnknown));
    let mut named = theirs.clone();
    named["tlogs"][1]["logId"] = root["tlogs"][1]["logId"].clone();
    named["tlogs"][1]["baseUrl"] = root["tlogs"][1]["baseUrl"].clone();
    row("… under the id and name of the log", judged(&named, &old), Err(Reason::LogProof));
    let note = format!("{ENTRY}/inclusionProof/checkpoint/envelope");
    let text = old.pointer(&note).unwrap().as_str().unwrap();
    let (origin, rest) = text.split_once('\n').unwrap();
    for origin in [origin.split_once(" - ").unwrap().0, " - 7", "x - ", "x - 7a"] {
        let unnumbered = with_field(&old, &note, json!(format!("{origin}\n{rest}")));
        row(&format!("v1 as {origin:?}"), judged(&root, &unnumbered), Err(Reason::LogProof));
    }
}

#[test]
fn logs_of_one_operator_count_as_one_where_operators_are_asked_for() {
    let fixture = SigningFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let run_by = |one: Value, two: Value| {
        let mut root = root.clone();
        (root["tlogs"][0]["operator"], root["tlogs"][1]["operator"]) = (one, two);
        root.to_string()
    };
    let two_logs = || TransparencyRequirement::Rekor {
        logs: NonZeroUsize::new(2).unwrap(),
        witnesses: WitnessQuorum::default(),
    };
    let read = |root: &str, named: &[(&str, &str)]| {
        let named = named.iter().map(|(log, operator)| ((*log).to_owned(), (*operator).to_owned()));
        TestTrust::with_operators(root, two_logs(), &LogOperators::new(2, named.collect()))
    };
    let apart = run_by(json!("acme.test"), json!("sigstore.dev"));
    let both = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both);
    let mut table = Mismatches::default();
    table.compare(
        "two operators",
        verify_bundle(&both, &[(&github_signer(), &read(&apart, &[]).unwrap())]),
        Ok(()),
    );
    // The operator in the policy overrides the operator in the trusted root.
    let (new, old) = (fixture.new.origin(), fixture.old.name());
    let named = read(&root.to_string(), &[(new, "Acme"), (&format!("https://{old}"), "Sigstore")]);
    table.compare(
        "two that the policy names",
        verify_bundle(&both, &[(&github_signer(), &named.unwrap())]),
        Ok(()),
    );
    for (root, named) in [
        (run_by(json!("acme.test"), json!("acme.test")), &[][..]),
        (run_by(json!("acme.test"), json!(" Acme.test ")), &[]),
        (run_by(json!("acme.test"), Value::Null), &[]),
        (root.to_string(), &[]),
        (apart.clone(), &[(old, "acme.test")]),
    ] {
        let refused = read(&root, named).unwrap_err();
        assert!(refused.contains("logs of 1 known operators, but the policy requires 2"), "{refused}");
        // Without operators, `logs` counts every log.
        let alone = TestTrust::new(&root, two_logs());
        table.compare("two logs", verify_bundle(&both, &[(&github_signer(), &alone)]), Ok(()));
    }
    // A third log of another operator does not help if it lacks the signature.
    let third = RekorV1::start();
    let mut more =
        keyless_root(&[&fixture.new], &[&fixture.old, &third], &[&fixture.tsa], &[&fixture.fulcio]);
    for (log, operator) in ["acme.test", "acme.test", "sigstore.dev"].into_iter().enumerate() {
        more["tlogs"][log]["operator"] = json!(operator);
    }
    let more = read(&more.to_string(), &[]).unwrap();
    table.compare(
        "two of one operator",
        verify_bundle(&both, &[(&github_signer(), &more)]),
        Err(Reason::LogTooFew),
    );
}

#[test]
fn trust_settings_determine_the_required_services() {
    let fixture = SigningFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let logs = |n| TransparencyRequirement::Rekor {
        logs: NonZeroUsize::new(n).unwrap(),
        witnesses: WitnessQuorum::default(),
    };
    let (one, two) = (load_trust(&root, logs(1)), load_trust(&root, logs(2)));
    let (timestamp, none) = (
        load_trust(&root, TransparencyRequirement::Timestamp),
        load_trust(&root, TransparencyRequirement::None),
    );
    let job = github_signer();
    let mut table = Mismatches::default();
    for (seen, expected) in [
        (
            SigningServicesUsed::Old,
            [Ok(()), Err(Reason::LogTooFew), Err(Reason::NoVerifiedTime), Err(Reason::NoVerifiedTime)],
        ),
        (SigningServicesUsed::New, [Ok(()), Err(Reason::LogTooFew), Ok(()), Err(Reason::NoVerifiedTime)]),
        (SigningServicesUsed::Both, [Ok(()), Ok(()), Ok(()), Err(Reason::NoVerifiedTime)]),
        (
            SigningServicesUsed::Stamped,
            [Err(Reason::LogMissing), Err(Reason::LogMissing), Ok(()), Err(Reason::NoVerifiedTime)],
        ),
        (
            SigningServicesUsed::Nowhere,
            [
                Err(Reason::LogMissing),
                Err(Reason::LogMissing),
                Err(Reason::NoVerifiedTime),
                Err(Reason::NoVerifiedTime),
            ],
        ),
    ] {
        let certified = fixture.signed_bundle(&payload(b"one"), seen);
        let (keyed, key) = fixture.key_signed_bundle(&payload(b"one"), seen);
        for (number, (trust, expected)) in
            [&one, &two, &timestamp, &none].into_iter().zip(expected).enumerate()
        {
            table.compare(
                &format!("certificate, trust {number}"),
                verify_bundle(&certified, &[(&job, trust)]),
                expected,
            );
            // A key needs no log, but then the vote has no time.
            let expected = if number == 3 { Ok(()) } else { expected };
            table.compare(&format!("key, trust {number}"), verify_bundle(&keyed, &[(&key, trust)]), expected);
        }
        if seen == SigningServicesUsed::Nowhere {
            assert_eq!(verify_bundle(&keyed, &[(&key, &none)]).unwrap().earliest_time(), None);
        }
    }
    // Two entries of one log count as one log.
    let mut twice = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    let entry = twice.pointer(ENTRY).unwrap().clone();
    twice["verificationMaterial"]["tlogEntries"].as_array_mut().unwrap().push(entry);
    table.compare("one log twice", verify_bundle(&twice, &[(&job, &two)]), Err(Reason::LogTooFew));
    // Two IDs of one key are one log, too.
    let mut renamed = root.clone();
    let mut log = renamed["tlogs"][0].clone();
    let mut id = STANDARD.decode(log["logId"]["keyId"].as_str().unwrap()).unwrap();
    *id.last_mut().unwrap() ^= 1;
    log["logId"]["keyId"] = STANDARD.encode(&id).into();
    renamed["tlogs"].as_array_mut().unwrap().push(log);
    let with_ids = load_trust(&renamed, logs(2));
    let entries = "/verificationMaterial/tlogEntries";
    twice = with_field(&twice, &format!("{entries}/1/logId/keyId"), STANDARD.encode(&id).into());
    table.compare(
        "one key under an id",
        verify_bundle(&twice, &[(&job, &load_trust(&renamed, logs(1)))]),
        Ok(()),
    );
    table.compare(
        "one key under two ids",
        verify_bundle(&twice, &[(&job, &with_ids)]),
        Err(Reason::LogTooFew),
    );
    let both = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both);
    table.compare("two keys", verify_bundle(&both, &[(&job, &with_ids)]), Ok(()));
    renamed["tlogs"].as_array_mut().unwrap().remove(1);
    SigstoreTrust::new(renamed.to_string().as_bytes(), logs(1)).unwrap();
    let refused = SigstoreTrust::new(renamed.to_string().as_bytes(), logs(2)).unwrap_err();
    assert!(refused.to_string().contains("the policy requires more logs"), "{refused}");
    // Entries are only checked if the trust settings require them.
    let good = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    let broken = with_flipped_bit(&good, &format!("{ENTRY}/canonicalizedBody"), 5);
    table.compare("a broken entry", verify_bundle(&broken, &[(&job, &one)]), Err(Reason::LogProof));
    table.compare("… that nobody asks for", verify_bundle(&broken, &[(&job, &timestamp)]), Ok(()));
    let stamp = format!("{TIMESTAMPS}/0/signedTimestamp");
    let stamp = with_field(
        &good,
        &stamp,
        fixture.signed_bundle(&payload(b"two"), SigningServicesUsed::New).pointer(&stamp).unwrap().clone(),
    );
    table.compare(
        "a stamp of another signature",
        verify_bundle(&stamp, &[(&job, &timestamp)]),
        Err(Reason::TimestampInvalid),
    );
    // If no log is required, a private authority needs no certificate transparency.
    let mut private = root.clone();
    private["ctlogs"] = json!([]);
    let private = load_trust(&private, TransparencyRequirement::Timestamp);
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::NoTimestamp));
    let unlogged = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    table.compare(
        "a certificate in no log",
        verify_bundle(&unlogged, &[(&job, &timestamp)]),
        Err(Reason::CertificateSct),
    );
    table.compare("… where there is none", verify_bundle(&unlogged, &[(&job, &private)]), Ok(()));
    fixture.fulcio.set_certificate_fault(Some(CertificateFault::OtherAuthority));
    let forged = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    table.compare(
        "… of another authority",
        verify_bundle(&forged, &[(&job, &private)]),
        Err(Reason::CertificateUntrusted),
    );
}

#[test]
fn a_trust_may_want_witnesses() {
    let fixture = SigningFixture::new();
    let before = fixture.signed_bundle(&payload(b"before there were any"), SigningServicesUsed::New);
    let keys: Vec<String> = ["one", "two", "three"]
        .iter()
        .map(|name| fixture.new.add_witness(&format!("witness.test/{name}")))
        .collect();
    let stranger = RekorV2::start().add_witness("witness.test/one");
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let of = |wanted: usize, keys: &[&String]| {
        let known = keys.iter().map(|key| key.parse().unwrap()).collect();
        let witnesses = WitnessQuorum::new(NonZeroUsize::new(wanted).unwrap(), known).unwrap();
        load_trust(&root, TransparencyRequirement::Rekor { logs: NonZeroUsize::MIN, witnesses })
    };
    let job = github_signer();
    let good = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New);
    let mut table = Mismatches::default();
    let mut row = |what: &str, bundle: &Value, trust: &TestTrust, expected| {
        table.compare(what, verify_bundle(bundle, &[(&job, trust)]), expected);
    };
    let all: Vec<&String> = keys.iter().collect();
    let (short, holds) = (Err(Reason::LogUnwitnessed), Ok(()));
    row("nobody asks", &good, &load_trust(&root, TransparencyRequirement::default()), holds);
    row("3 of 3", &good, &of(3, &all), holds);
    row("1 of another key with one name", &good, &of(1, &[&stranger]), short);
    row("2 of one that did and one that did not", &good, &of(2, &[&keys[1], &stranger]), short);
    row("1 of them", &good, &of(1, &[&keys[1], &stranger]), holds);
    row("no witness yet", &before, &of(1, &all), short);

    let note = format!("{ENTRY}/inclusionProof/checkpoint/envelope");
    let text = good.pointer(&note).unwrap().as_str().unwrap();
    let lines: Vec<&str> = text.lines().collect();
    let [_, size, head, "", log, one, two, three] = lines[..] else { panic!("{lines:?}") };
    let noted = |signatures: &[&str]| {
        let note_text = format!("{}\n{size}\n{head}\n\n{}\n", lines[0], signatures.join("\n"));
        with_field(&good, &note, note_text.into())
    };
    let (one_of, two_of, three_of) = (of(1, &all), of(2, &all), of(3, &all));
    row("in another order", &noted(&[three, one, log, two]), &three_of, holds);
    row("beside junk", &noted(&[log, &one.replace("/one", "/four"), two, three]), &two_of, holds);
    row("one line gone", &noted(&[log, one, two]), &three_of, short);
    row("… is enough for two", &noted(&[log, one, two]), &two_of, holds);
    row("one line thrice", &noted(&[log, one, one, one]), &two_of, short);
    row("under another's name", &noted(&[log, one, &one.replace("/one", "/two")]), &two_of, short);
    // Positions in the key ID, the time and the signature.
    let (dash, base64) = two.rsplit_once(' ').unwrap();
    let bytes = STANDARD.decode(base64).unwrap();
    assert_eq!(bytes.len(), 4 + 8 + 64);
    let as_line = |bytes: &[u8]| format!("{dash} {}", STANDARD.encode(bytes));
    for at in [0, 3, 4, 11, 12, 40, 75] {
        let mut changed = bytes.clone();
        changed[at] ^= 1;
        row(&format!("byte {at} changed"), &noted(&[log, one, &as_line(&changed)]), &two_of, short);
        // With another key ID, the line belongs to another witness.
        let spoilt = if at < 4 { holds } else { short };
        let beside = noted(&[log, one, &as_line(&changed), two]);
        row(&format!("… beside the genuine line, {at}"), &beside, &two_of, spoilt);
        row(
            &format!("… where one is enough, {at}"),
            &noted(&[log, one, &as_line(&changed)]),
            &one_of,
            spoilt,
        );
    }
    for length in [5, 11, 12, 75] {
        row(&format!("{length} bytes"), &noted(&[log, one, &as_line(&bytes[..length])]), &two_of, short);
    }
    row("a byte more", &noted(&[log, one, &as_line(&[&bytes[..], &[0]].concat())]), &two_of, short);
    // The signature of the log is no witness signature, and a witness signature does not replace it.
    row("without the log", &noted(&[one, two, three]), &three_of, Err(Reason::LogProof));
    // A witness signature is only valid for its tree head.
    let later = fixture.signed_bundle(&payload(b"two"), SigningServicesUsed::New);
    let later: Vec<&str> = later.pointer(&note).unwrap().as_str().unwrap().lines().collect();
    row("of another tree head", &noted(&[log, later[5], later[6]]), &two_of, short);
    row(
        "more lines than there may be",
        &noted(&[&[log][..], &[one; 96]].concat()),
        &two_of,
        Err(Reason::LogProof),
    );
    row("as many as there may be", &noted(&[&[log, two][..], &[one; 94]].concat()), &two_of, holds);

    // Every required log needs witnesses.
    let both = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both);
    row("a second log without any", &both, &of(1, &all), short);

    // A log is not its own witness.
    let witness = fixture.new.key_as_witness();
    let witnesses = WitnessQuorum::new(NonZeroUsize::MIN, vec![witness.parse().unwrap()]).unwrap();
    let own = TransparencyRequirement::Rekor { logs: NonZeroUsize::MIN, witnesses };
    let refused = SigstoreTrust::new(root.to_string().as_bytes(), own).unwrap_err();
    assert!(refused.to_string().contains("has the key of a log"), "{refused}");
}

#[test]
fn ed25519_keys_work_with_all_services_but_rekor_v2() {
    let fixture = SigningFixture::new();
    let root = fixture.trusted_root(&[]);
    let [log, stamp, none] = [
        TransparencyRequirement::default(),
        TransparencyRequirement::Timestamp,
        TransparencyRequirement::None,
    ]
    .map(|transparency| load_trust(&root, transparency));
    let (pair, p256) = (ed25519_key(), KeyPair::generate().unwrap().0);
    let [key, other] = [&pair, &p256].map(|pair| AcceptedSigner::Key(pair.public().clone()));
    let mut table = Mismatches::default();
    for (what, seen, trust, expected) in [
        ("in Rekor v1", SigningServicesUsed::Old, &log, Ok(())),
        ("stamped", SigningServicesUsed::Stamped, &stamp, Ok(())),
        ("stamped, where a log is wanted", SigningServicesUsed::Stamped, &log, Err(Reason::LogMissing)),
        ("seen by nobody", SigningServicesUsed::Nowhere, &none, Ok(())),
        (
            "seen by nobody, where a time is wanted",
            SigningServicesUsed::Nowhere,
            &stamp,
            Err(Reason::NoVerifiedTime),
        ),
    ] {
        let bundle = fixture.bundle(&pair, None, &payload(b"one"), seen);
        table.compare(what, verify_bundle(&bundle, &[(&other, trust), (&key, trust)]), expected);
        table.compare("another key", verify_bundle(&bundle, &[(&other, trust)]), Err(Reason::SignerUnknown));
    }
    let good = fixture.bundle(&pair, None, &payload(b"one"), SigningServicesUsed::Old);
    let signature = "/dsseEnvelope/signatures/0/sig";
    let bytes = STANDARD.decode(good.pointer(signature).unwrap().as_str().unwrap()).unwrap();
    assert_eq!(bytes.len(), 64);
    for (what, bytes) in [("short", bytes[..63].to_vec()), ("long", [&bytes[..], &[0]].concat())] {
        let cut = with_field(&good, signature, STANDARD.encode(bytes).into());
        table.compare(what, verify_bundle(&cut, &[(&key, &log)]), Err(Reason::SignerUnknown));
    }
    table.compare(
        "altered",
        verify_bundle(&with_flipped_bit(&good, signature, 40), &[(&key, &log)]),
        Err(Reason::SignerUnknown),
    );

    // A faulty log may contain the signature as one with P-256.
    fixture.new.skip_validation();
    for (seen, about) in [(SigningServicesUsed::New, b"two"), (SigningServicesUsed::Both, b"six")] {
        let bundle = fixture.bundle(&pair, None, &payload(about), seen);
        table.compare("in Rekor v2", verify_bundle(&bundle, &[(&key, &log)]), Err(Reason::LogEntry));
        let bundle = fixture.bundle(&p256, None, &payload(about), seen);
        table.compare("P-256 in Rekor v2", verify_bundle(&bundle, &[(&other, &log)]), Ok(()));
    }
}

#[test]
fn an_intoto_entry_must_have_the_signer_of_the_bundle() {
    let fixture = SigningFixture::new();
    let trust = fixture.trust();
    let mut table = Mismatches::default();
    let (pair, certificate) = fixture.certified_key(&fixture.fulcio, &job_claims());
    let bare = Certificate::from_der(&certificate).unwrap().tbs_certificate.subject_public_key_info;
    let bare = DerPublicKey::new(bare.to_der().unwrap()).to_pem();
    let certified = fixture.bundle(&pair, Some(&certificate), &payload(b"one"), SigningServicesUsed::Nowhere);
    let logged = fixture.with_intoto_entry(&certified, &DerCertificate::new(certificate).to_pem());
    table.compare("under its certificate", verify_bundle(&logged, &[(&github_signer(), &trust)]), Ok(()));
    // A monitor that searches the log for the certificate would not find this entry.
    let hidden = fixture.with_intoto_entry(&certified, &bare);
    let found = verify_bundle(&hidden, &[(&github_signer(), &trust)]);
    table.compare("under the bare key of its certificate", found, Err(Reason::LogEntry));

    let keyed = fixture.bundle(&pair, None, &payload(b"two"), SigningServicesUsed::Nowhere);
    let key = AcceptedSigner::Key(pair.public().clone());
    let good = fixture.with_intoto_entry(&keyed, &bare);
    table.compare("under the key", verify_bundle(&good, &[(&key, &trust)]), Ok(()));
    let named = with_key_hint(&logged);
    table.compare(
        "under a certificate of the key",
        verify_bundle(&named, &[(&key, &trust)]),
        Err(Reason::LogEntry),
    );
    let other = with_field(&good, ENTRY, hidden.pointer(ENTRY).unwrap().clone());
    table.compare("of another statement", verify_bundle(&other, &[(&key, &trust)]), Err(Reason::LogEntry));
    let ed25519 = ed25519_key();
    let keyed = fixture.bundle(&ed25519, None, &payload(b"two"), SigningServicesUsed::Nowhere);
    let key = AcceptedSigner::Key(ed25519.public().clone());
    let good = fixture.with_intoto_entry(&keyed, &ed25519.public().to_pem());
    table.compare("under an Ed25519 key", verify_bundle(&good, &[(&key, &trust)]), Ok(()));
}

/// Every text in a document, with its path.
fn collect_leaves(value: &Value, at: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Object(object) => {
            object.iter().for_each(|(key, v)| collect_leaves(v, &format!("{at}/{key}"), found));
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(n, item)| collect_leaves(item, &format!("{at}/{n}"), found));
        }
        Value::String(text) => found.push((at.to_owned(), text.clone())),
        _ => {}
    }
}

/// Whether no signature covers a field, and no decision depends on it.
fn is_neutral(place: &str) -> bool {
    let proof = "/inclusionProof/";
    [
        "/publicKey/hint",
        // The name next to a signature. Only the key ID and the signature count.
        "/checkpoint/envelope",
        // Parts of the token that its signature does not cover. The time is compared.
        "/signedTimestamp",
        // Entries of unknown logs are ignored. An attacker who can change an entry can also remove it.
        "/logId/keyId",
    ]
    .iter()
    .any(|end| place.ends_with(end))
        // For Rekor v2, these fields repeat the checkpoint and are not used.
        || (place.contains("/tlogEntries/1/") && place.contains(proof) && !place.contains("/hashes/"))
}

#[test]
fn no_field_of_a_bundle_can_be_changed() {
    let fixture = SigningFixture::new();
    let trust = fixture.trust();
    let good = fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both);
    let genuine = verify_bundle(&good, &[(&github_signer(), &trust)]).unwrap();
    let mut places = Vec::new();
    collect_leaves(&good, "", &mut places);
    assert!(places.len() > 20, "{places:?}");
    let mut proven = Vec::new();
    for (place, text) in &places {
        // Testing every character would take minutes, so only some of each text
        // are changed, including its ends.
        let step = (text.len() / 24).max(1);
        for at in (0..text.len()).step_by(step).chain([text.len() - 1]) {
            let mut bytes = text.clone().into_bytes();
            bytes[at] = match bytes[at] {
                b'A' => b'B',
                b'0' => b'1',
                _ if text.bytes().all(|b| b.is_ascii_digit()) => b'0',
                _ => b'A',
            };
            let Ok(changed) = String::from_utf8(bytes) else { continue };
            let bundle = with_field(&good, place, changed.into());
            if let Ok(found) = verify_bundle(&bundle, &[(&github_signer(), &trust)]) {
                assert_eq!(found.statement(), genuine.statement(), "{place}");
                assert_eq!(found.signer(), genuine.signer(), "{place}");
                if !place.ends_with("/logId/keyId") {
                    assert_eq!(found.earliest_time(), genuine.earliest_time(), "{place}");
                }
                proven.push((place, at));
            }
        }
    }
    proven.retain(|(place, _)| !is_neutral(place));
    assert!(proven.is_empty(), "{proven:?}");
}

/// A change of the build in a statement.
type Change<'a> = &'a dyn Fn(&mut BuildPredicate);

/// An image of one platform that a policy judges.
struct JudgedImage {
    built: Image,
    candidate: Candidate,
}

impl JudgedImage {
    fn new() -> Self {
        let built = Image::build("linux", "amd64", None, &[("app", b"hello", 0o755)]);
        let manifests = json!([{
            "mediaType": image::MANIFEST, "digest": built.manifest_digest, "size": built.manifest.len(),
            "platform": { "os": "linux", "architecture": "amd64" },
        }]);
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({ "schemaVersion": 2, "mediaType": kind, "manifests": manifests }).to_string();
        let mut candidate =
            Candidate::from_manifest_bytes(IMAGE_NAME.parse().unwrap(), kind, index.clone().into_bytes());
        let child = ImageIndex::parse(index.into_bytes()).unwrap().manifests.remove(0);
        candidate.add_manifest(&child, Some(built.manifest.clone()));
        candidate.add_config(&child, Some(&built.config));
        Self { built, candidate }
    }

    fn statement(&self) -> Statement {
        let mut statement = statement(&self.built.manifest);
        statement.build.content.config_digest = self.built.config_digest.parse().unwrap();
        statement
    }

    fn verdict(&self, policy: &Policy, trusts: &NamedTrusts, bundles: &[Value]) -> Verdict {
        let mut evidence = ImageEvidence::default();
        for bundle in bundles {
            let bundle = Bundle::parse(bundle.to_string().as_bytes()).unwrap();
            match verify_attestation(&bundle, policy.accepted_signers(trusts)) {
                Ok(attestation) => evidence.attestations.push(attestation),
                Err(rejection) => evidence.rejections.push(*rejection),
            }
        }
        decide(policy, &self.candidate, &evidence, jiff::Timestamp::now(), &ReleaseExpectations::default())
    }
}

fn policy(lines: &str) -> Policy {
    let text = format!(
        "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\
         [[builder]]\nname = \"github\"\noperator = \"GitHub\"\nissuer = \"{GITHUB}\"\n{lines}\n"
    );
    Policy::parse(&text, |_| Err("inline".to_owned())).unwrap()
}

#[test]
fn a_certificate_must_be_of_a_job_on_what_was_built() {
    let (fixture, judged) = (SigningFixture::new(), JudgedImage::new());
    let trusts = NamedTrusts::from_default_trust(fixture.trust().sigstore);
    let cell = |lines: &str, change: &dyn Fn(&mut BuildPredicate), job: &Value| {
        let mut statement = judged.statement();
        change(&mut statement.build);
        let (pair, certificate) = fixture.certified_key(&fixture.fulcio, job);
        let bundle = fixture.bundle(
            &pair,
            Some(&certificate),
            &statement.to_payload().unwrap(),
            SigningServicesUsed::New,
        );
        let verdict = judged.verdict(&policy(lines), &trusts, &[bundle]);
        let cell = verdict.platforms[0].cells[0].clone();
        let code = cell.reason.map_or("", Reason::code);
        (verdict.outcome.as_str(), format!("{} {code}", cell.status.as_str()), cell.detail)
    };
    let same = |_: &mut BuildPredicate| {};
    let source = format!("san = \"{SAN}\"");
    let workflow = format!("{source}\nclaims = \"workflow\"");
    let (outcome, status, detail) = cell(&source, &same, &job_claims());
    assert_eq!((outcome, status.as_str(), detail), ("met", "counted ", None));
    let changes: [(&str, Change); 5] = [
        ("another commit", &|build| build.commit = "b".repeat(40).parse().unwrap()),
        ("another source", &|build| build.source_uri = Some("git+https://github.com/acme/fork".to_owned())),
        ("no source", &|build| build.source_uri = None),
        ("another ref", &|build| build.git_ref = Some("refs/heads/next".to_owned())),
        ("no ref", &|build| build.git_ref = None),
    ];
    for (what, change) in changes {
        let (outcome, status, detail) = cell(&source, change, &job_claims());
        assert_eq!(
            (outcome, status.as_str()),
            ("short", "rejected certificate-source"),
            "{what}: {detail:?}"
        );
        // With `claims = "workflow"`, the certificate does not prove the commit, and the cell notes that.
        let (outcome, status, detail) = cell(&workflow, change, &job_claims());
        assert_eq!((outcome, status.as_str()), ("met", "counted "), "{what}: {detail:?}");
        assert_eq!(
            detail.as_deref(),
            Some("only the statement names the commit, not the certificate"),
            "{what}"
        );
    }

    // Certificates of other jobs belong to no builder.
    let fork = github_job("mallory/app", "build.yml", MAIN, &commit());
    assert_eq!(cell(&source, &same, &fork).1, "missing ");
    let branch = github_job("acme/app", "build.yml", "refs/heads/next", &commit());
    assert_eq!(cell(&source, &same, &branch).1, "missing ");
    let glob = "san = \"https://github.com/acme/app/.github/workflows/build.yml@refs/heads/*\"";
    let on_next = |build: &mut BuildPredicate| build.git_ref = Some("refs/heads/next".to_owned());
    assert_eq!(cell(glob, &on_next, &branch).0, "met");
    assert_eq!(cell(glob, &same, &fork).1, "missing ");

    // Validity periods and revocation work as for keys.
    let identity = |more: &str| format!("identities = [{{ issuer = \"{GITHUB}\", san = \"{SAN}\"{more} }}]");
    let told = |more: &str| {
        let bundle =
            fixture.signed_bundle(&judged.statement().to_payload().unwrap(), SigningServicesUsed::New);
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\
             [[builder]]\nname = \"github\"\noperator = \"GitHub\"\n{}\n\
             [[builder]]\nname = \"spare\"\noperator = \"Spare\"\nkey = '''{}'''\n",
            identity(more),
            KeyPair::generate().unwrap().0.public().to_pem()
        );
        let policy = Policy::parse(&text, |_| Err("inline".to_owned())).unwrap();
        let verdict = judged.verdict(&policy, &trusts, &[bundle]);
        verdict.platforms[0].cells[0].reason
    };
    assert_eq!(told(""), None);
    assert_eq!(told(", from = 2020-01-01T00:00:00Z"), None);
    assert_eq!(told(", until = 2020-01-01T00:00:00Z"), Some(Reason::KeyOutsideWindow));
    assert_eq!(told(", revoked = { from = 2020-01-01T00:00:00Z }"), Some(Reason::KeyRevoked));
    assert_eq!(told(", revoked = \"compromised\""), Some(Reason::KeyCompromised));
}

#[test]
fn a_statement_that_contradicts_its_certificate_is_no_dissent() {
    let (fixture, judged) = (SigningFixture::new(), JudgedImage::new());
    let trusts = NamedTrusts::from_default_trust(fixture.trust().sigstore);
    let (pair, _) = KeyPair::generate().unwrap();
    let spare = format!(
        "[[builder]]\nname = \"spare\"\noperator = \"Spare\"\nkey = '''{}'''",
        pair.public().to_pem()
    );
    let source = policy(&format!("san = \"{SAN}\"\n{spare}"));
    let workflow = policy(&format!("san = \"{SAN}\"\nclaims = \"workflow\"\n{spare}"));
    let mut vote = judged.statement();
    vote.build.builder = "spare".to_owned();
    let vote = fixture.bundle(&pair, None, &vote.to_payload().unwrap(), SigningServicesUsed::New);
    // The job on the main branch signs another result than the vote.
    let verdict = |policy: &Policy, change: &dyn Fn(&mut Statement)| {
        let mut output = judged.statement();
        output.build.content.config_digest = Digest::of(b"another");
        change(&mut output);
        let output = fixture.signed_bundle(&output.to_payload().unwrap(), SigningServicesUsed::New);
        let verdict = judged.verdict(policy, &trusts, &[vote.clone(), output]);
        let cell = &verdict.platforms[0].cells[0];
        let code = cell.reason.map_or("", Reason::code);
        format!("{}: {} {code}", verdict.outcome.as_str(), cell.status.as_str())
    };
    let next = Some("refs/heads/next".to_owned());
    let dissent = |statement: &mut Statement| {
        statement.claim = StatementClaim::Dissent { disputes: statement.subject };
        statement.subject = statement.build.content.config_digest;
    };
    for (what, dissents) in [("other content", false), ("a dissent", true)] {
        let change = |git_ref: Option<String>| {
            move |statement: &mut Statement| {
                if dissents {
                    dissent(statement);
                }
                statement.build.git_ref = git_ref.clone();
            }
        };
        let heard = verdict(&source, &change(Some(MAIN.to_owned())));
        assert!(heard.starts_with("dissent: dissent "), "{what}: {heard}");
        for git_ref in [next.clone(), None] {
            let told = verdict(&source, &change(git_ref.clone()));
            assert_eq!(told, "met: rejected certificate-source", "{what}: {git_ref:?}");
            // With `claims = "workflow"`, the certificate does not contradict the statement.
            assert_eq!(verdict(&workflow, &change(git_ref)), heard, "{what}");
        }
    }
}

#[test]
fn weak_spots_of_certificates_are_reported() {
    let codes = |lines: &str| {
        let policy = policy(lines);
        let spots = find_weak_spots(&policy, &policy.image_rules()[0]);
        spots
            .into_iter()
            .map(|spot| spot.code)
            .filter(|code| !matches!(*code, "quorum-below-two" | "one-voice" | "no-sources" | "one-domain"))
            .collect::<Vec<_>>()
    };
    let exact = format!("san = \"{SAN}\"");
    let open = "san = \"https://github.com/acme/app/.github/workflows/build.yml@*\"";
    let owner = "require = { source_repository_owner_identifier = \"200200\" }";
    assert_eq!(codes(&exact), ["no-owner-id"]);
    assert_eq!(codes(&format!("{exact}\n{owner}")), [""; 0]);
    assert_eq!(codes(&format!("{open}\n{owner}")), ["any-ref"]);
    assert_eq!(
        codes(&format!("{exact}\n{owner}\ntrust = \"t\"\n[trust.t]\ntransparency = \"timestamp\"")),
        ["no-log"]
    );
}

/// An instance may add entries that this version does not support. The other entries still work.
#[test]
fn unreadable_entries_of_a_trusted_root_are_ignored() {
    let fixture = SigningFixture::new();
    let root = fixture.trusted_root(&[&fixture.fulcio]);
    let (old, new) = (
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Old),
        fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::New),
    );
    let job = github_signer();
    let mut table = Mismatches::default();
    // An ECDSA key on P-521 (RFC 5480), and an unknown type of key.
    let p521 = [
        &[0x30, 0x81, 0x9b, 0x30, 0x10, 0x06, 0x07, 0x2a, 0x86, 0x48, 0xce, 0x3d, 2, 1, 0x06, 0x05][..],
        &[0x2b, 0x81, 0x04, 0x00, 0x23, 0x03, 0x81, 0x86, 0, 4],
        &[7; 132],
    ]
    .concat();
    let key = |bytes: &[u8]| json!({"rawBytes": STANDARD.encode(bytes), "keyDetails": "NEW"});
    let log = |bytes: &[u8]| {
        json!({
            "baseUrl": "https://new.test", "hashAlgorithm": "SHA2_256", "publicKey": key(bytes),
            "logId": {"keyId": STANDARD.encode([9; 32])},
        })
    };
    let authority = json!({"uri": "https://new.test", "certChain": {"certificates": [{"rawBytes": "AAAA"}]}});
    for (list, entry) in [
        ("tlogs", log(&p521)),
        ("tlogs", log(b"new")),
        ("tlogs", json!({})),
        ("tlogs", json!("a text")),
        ("ctlogs", log(&p521)),
        ("certificateAuthorities", authority.clone()),
        ("certificateAuthorities", json!({"uri": "https://new.test"})),
        ("timestampAuthorities", authority),
    ] {
        for first in [true, false] {
            let mut root = root.clone();
            let entries = root[list].as_array_mut().unwrap();
            entries.insert(if first { 0 } else { entries.len() }, entry.clone());
            let trust = load_trust(&root, TransparencyRequirement::default());
            table.compare(&format!("{list} {entry}"), verify_bundle(&old, &[(&job, &trust)]), Ok(()));
            table.compare(&format!("{list} {entry}"), verify_bundle(&new, &[(&job, &trust)]), Ok(()));
        }
    }
    // `cosign trusted-root create` omits URLs. Version 0.2 may omit IDs.
    let without = |list: &str, at: usize, fields: &[&str]| {
        let mut root = root.clone();
        for field in fields {
            root[list][at].as_object_mut().unwrap().remove(*field);
        }
        root
    };
    for root in [
        without("certificateAuthorities", 0, &["uri"]),
        without("timestampAuthorities", 0, &["uri"]),
        without("ctlogs", 0, &["baseUrl", "logId"]),
        without("tlogs", 0, &["baseUrl"]),
        without("tlogs", 0, &["logId"]),
        without("tlogs", 1, &["baseUrl", "logId"]),
    ] {
        let trust = load_trust(&root, TransparencyRequirement::default());
        for bundle in [&old, &new] {
            table.compare(&format!("{root}"), verify_bundle(bundle, &[(&job, &trust)]), Ok(()));
        }
    }
    // Logs may share a key (rekor-tiles, `CLIENTS.md`).
    let mut shared = root.clone();
    for (list, at) in [("tlogs", 0), ("tlogs", 2), ("ctlogs", 0)] {
        let mut twin = shared[list][at.min(1)].clone();
        twin["baseUrl"] = json!("https://twin.test");
        shared[list].as_array_mut().unwrap().insert(at, twin);
    }
    let shared = load_trust(&shared, TransparencyRequirement::default());
    table.compare("v1 with a shared key", verify_bundle(&old, &[(&job, &shared)]), Ok(()));
    table.compare("v2 with a shared key", verify_bundle(&new, &[(&job, &shared)]), Ok(()));
    // An ignored entry still counts as an entry: certificates must be logged.
    let mut unread = root.clone();
    unread["ctlogs"] = json!([log(&p521)]);
    let unread = load_trust(&unread, TransparencyRequirement::Timestamp);
    table.compare(
        "only an unknown CT log",
        verify_bundle(&new, &[(&job, &unread)]),
        Err(Reason::CertificateSct),
    );
    assert!(SigstoreTrust::new(b"{}", TransparencyRequirement::default()).is_err());
    assert!(
        SigstoreTrust::new(br#"{"mediaType":"x","tlogs":[{}]}"#, TransparencyRequirement::default()).is_err()
    );
}

#[test]
fn entries_of_unknown_logs_are_ignored() {
    let fixture = SigningFixture::new();
    let (both, job) = (fixture.signed_bundle(&payload(b"one"), SigningServicesUsed::Both), github_signer());
    let mut table = Mismatches::default();
    for known in 0..2 {
        let mut root = fixture.trusted_root(&[&fixture.fulcio]);
        let logs = root["tlogs"].as_array_mut().unwrap();
        *logs = vec![logs[known].clone()];
        let one = load_trust(&root, TransparencyRequirement::default());
        table.compare(&format!("log {known}"), verify_bundle(&both, &[(&job, &one)]), Ok(()));
        let other = if known == 0 { SigningServicesUsed::Old } else { SigningServicesUsed::New };
        let other = fixture.signed_bundle(&payload(b"one"), other);
        table.compare("only the other log", verify_bundle(&other, &[(&job, &one)]), Err(Reason::LogUnknown));
    }
}
