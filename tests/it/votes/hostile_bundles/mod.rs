//! Hostile bundles, each next to the valid bundle that it was made from.
//!
//! They cover what an attacker can make of public votes, and what a careless or malicious builder could sign.

#![allow(clippy::too_many_lines, reason = "tables")]

mod upstream_corrections;

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig, STANDARD, URL_SAFE};
use base64::{Engine as _, alphabet};
use quorate::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, Bundle, PublicKey, Statement,
    StatementClaim, TransparencyRequirement,
};
use quorate::edge::registry::{Options as RegistryClientOptions, Registry};
use quorate::edge::sigstore::service::Service as ServiceClient;
use quorate::edge::sigstore::signer::KeyPair;
use quorate::edge::sigstore::{log, tsa};
use quorate::nix::NarHash;
use quorate::oci::{Digest, ImageIndex};
use quorate::policy::{Candidate, ImageEvidence, Policy, ReleaseExpectations, VerdictOutcome, decide};
use quorate::reason::Reason;
use quorate_bed::image::{self, Image};
use quorate_bed::{RekorV2, Tsa, trusted_root};
use quorate_verify::attestation::envelope;
use serde_json::{Value, json};

use super::recorded_bundles::{TestTrust, verify_and_record};

const IMAGE_NAME: &str = "ghcr.io/acme/app";

/// Two logs and two timestamp authorities, of which one each is trusted, and two builders.
struct SigningFixture {
    log: RekorV2,
    other_log: RekorV2,
    tsa: Tsa,
    other_tsa: Tsa,
    service: ServiceClient,
    garnix: KeyPair,
    stranger: KeyPair,
    trust: TestTrust,
}

/// A signature with its payload and message.
struct SignedPayload {
    payload: Vec<u8>,
    message: Vec<u8>,
    signature: Vec<u8>,
}

fn runtime() -> &'static tokio::runtime::Runtime {
    static RUNTIME: OnceLock<tokio::runtime::Runtime> = OnceLock::new();
    RUNTIME.get_or_init(|| {
        quorate::init().unwrap();
        tokio::runtime::Runtime::new().unwrap()
    })
}

impl SigningFixture {
    fn new() -> Self {
        let _entered = runtime().enter();
        let (log, other_log, tsa, other_tsa) =
            (RekorV2::start(), RekorV2::start(), Tsa::start(), Tsa::start());
        let trust = load_trust(&trusted_root(&[&log], &[&tsa]));
        let fixture = Self {
            log,
            other_log,
            tsa,
            other_tsa,
            service: ServiceClient::new(&Registry::new(RegistryClientOptions::default()).unwrap()),
            garnix: KeyPair::generate().unwrap().0,
            stranger: KeyPair::generate().unwrap().0,
            trust,
        };
        // With more entries, inclusion proofs are not empty.
        for n in 0..5 {
            fixture.log_signature(
                &fixture.log,
                &fixture.sign(&fixture.stranger, format!("{{\"n\":{n}}}").as_bytes()),
            );
        }
        fixture
    }

    fn sign(&self, signer: &KeyPair, payload: &[u8]) -> SignedPayload {
        self.sign_message(signer, payload, envelope::pre_auth_encoding(payload))
    }

    fn sign_message(&self, signer: &KeyPair, payload: &[u8], message: Vec<u8>) -> SignedPayload {
        let signature = signer.sign(&message).unwrap();
        let _ = self;
        SignedPayload { payload: payload.to_vec(), message, signature }
    }

    fn key_of(&self, signed: &SignedPayload) -> &PublicKey {
        [self.garnix.public(), self.stranger.public()]
            .into_iter()
            .find(|key| key.is_valid_signature(&signed.message, &signed.signature))
            .unwrap()
    }

    /// Logs a signature, and returns the entry.
    fn log_signature(&self, log: &RekorV2, signed: &SignedPayload) -> Value {
        let url = log.url().parse().unwrap();
        let key = self.key_of(signed);
        let by = log::By::Key(key);
        let submitted = log::hashedrekord(&self.service, &url, by, &signed.message, &signed.signature);
        serde_json::to_value(runtime().block_on(submitted).unwrap().unwrap()).unwrap()
    }

    /// Timestamps a signature, and returns the token in base64.
    fn timestamp(&self, tsa: &Tsa, signature: &[u8]) -> Value {
        let url = tsa.url().parse().unwrap();
        let stamp = runtime().block_on(tsa::stamp(&self.service, &url, signature)).unwrap();
        json!({ "signedTimestamp": STANDARD.encode(stamp) })
    }

    /// The bundle for a signature, as `quorate attest` makes it.
    fn bundle(&self, signed: &SignedPayload) -> Value {
        let entry = serde_json::from_value(self.log_signature(&self.log, signed)).unwrap();
        let stamp = self.timestamp(&self.tsa, &signed.signature);
        let stamp = STANDARD.decode(stamp["signedTimestamp"].as_str().unwrap()).unwrap();
        let sealed = envelope::build_envelope(signed.payload.clone(), signed.signature.clone());
        let bundle = Bundle::from_key_signature(sealed, self.key_of(signed), vec![entry], vec![stamp]);
        serde_json::from_str(&bundle.to_json().unwrap()).unwrap()
    }

    /// A bundle with this payload, signed by the builder.
    fn signed_bundle(&self, payload: &[u8]) -> Value {
        self.bundle(&self.sign(&self.garnix, payload))
    }

    fn verify(&self, bytes: &[u8]) -> Result<Attestation, Reason> {
        self.verify_with_trust(bytes, &self.trust)
    }

    fn verify_with_trust(&self, bytes: &[u8], trust: &TestTrust) -> Result<Attestation, Reason> {
        let signer = AcceptedSigner::Key(self.garnix.public().clone());
        verify_and_record(bytes, &[(&signer, trust)]).map_err(|(reason, _)| reason)
    }
}

fn load_trust(root: &Value) -> TestTrust {
    TestTrust::new(&root.to_string(), TransparencyRequirement::default())
}

fn statement(about: &[u8]) -> Statement {
    Statement {
        name: IMAGE_NAME.parse().unwrap(),
        subject: Digest::of(about),
        claim: StatementClaim::Build,
        build: BuildPredicate {
            commit: "a".repeat(40).parse().unwrap(),
            system: "x86_64-linux".parse().unwrap(),
            content: BuildContent {
                nar_hash: NarHash::from_bytes(*Digest::of(b"nar").as_bytes()),
                config_digest: Digest::of(b"config"),
            },
            builder: "garnix".to_owned(),
            sequence: 7,
            // With question marks, the two alphabets of base64 differ.
            source_uri: Some("git+https://github.com/acme/app?a=???".to_owned()),
            git_ref: None,
            target: None,
            remarks: BuildRemarks::default(),
        },
    }
}

fn payload(about: &[u8]) -> Vec<u8> {
    statement(about).to_payload().unwrap()
}

/// Collects wrong results, and reports them all at the end.
#[derive(Default)]
struct Mismatches(Vec<String>);

impl Mismatches {
    fn compare(&mut self, what: &str, found: &Result<Attestation, Reason>, expected: Result<(), Reason>) {
        let found = found.as_ref().map(|_| ()).map_err(|reason| *reason);
        if found != expected {
            self.0.push(format!("{what}: expected {expected:?}, found {found:?}"));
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

const ENTRY: &str = "/verificationMaterial/tlogEntries/0";
const PROOF: &str = "/verificationMaterial/tlogEntries/0/inclusionProof";
const TIMESTAMPS: &str = "/verificationMaterial/timestampVerificationData/rfc3161Timestamps";

/// `good` with the value at `pointer` replaced or added.
fn with_field(good: &Value, pointer: &str, value: Value) -> Vec<u8> {
    edited_bundle(good, |bundle| set_field(bundle, pointer, value))
}

fn set_field(bundle: &mut Value, pointer: &str, value: Value) {
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    match bundle.pointer_mut(parent).unwrap() {
        Value::Array(items) => items[key.parse::<usize>().unwrap()] = value,
        object => object[key] = value,
    }
}

fn without_field(good: &Value, pointer: &str) -> Vec<u8> {
    edited_bundle(good, |bundle| remove_field(bundle, pointer))
}

fn remove_field(bundle: &mut Value, pointer: &str) {
    let (parent, key) = pointer.rsplit_once('/').unwrap();
    match bundle.pointer_mut(parent).unwrap() {
        Value::Array(items) => drop(items.remove(key.parse().unwrap())),
        object => drop(object.as_object_mut().unwrap().remove(key)),
    }
}

fn edited_bundle(good: &Value, change: impl FnOnce(&mut Value)) -> Vec<u8> {
    let mut bundle = good.clone();
    change(&mut bundle);
    assert_ne!(bundle, *good, "the change changes nothing");
    serde_json::to_vec(&bundle).unwrap()
}

/// The bundle with one text replaced by another.
fn with_replaced_text(good: &Value, from: &str, to: &str) -> Vec<u8> {
    let text = good.to_string();
    assert!(text.contains(from), "{from}");
    text.replacen(from, to, 1).into_bytes()
}

fn text_at<'a>(bundle: &'a Value, pointer: &str) -> &'a str {
    bundle.pointer(pointer).unwrap().as_str().unwrap()
}

/// Base64 with one bit of one byte changed.
fn with_flipped_bit(base64: &str, at: usize) -> Value {
    let mut bytes = STANDARD.decode(base64).unwrap();
    let at = at.min(bytes.len() - 1);
    bytes[at] ^= 1;
    STANDARD.encode(bytes).into()
}

#[test]
fn log_entries_must_be_of_this_signature_and_of_a_trusted_log() {
    let fixture = SigningFixture::new();
    let signed = fixture.sign(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let other = fixture.signed_bundle(&payload(b"two"));
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    let entries = "/verificationMaterial/tlogEntries";
    let mine = good.pointer(ENTRY).unwrap().clone();
    let theirs = other.pointer(ENTRY).unwrap().clone();
    row("genuine", serde_json::to_vec(&good).unwrap(), Ok(()));
    row("genuine, the other", serde_json::to_vec(&other).unwrap(), Ok(()));

    row("no entries", with_field(&good, entries, json!([])), Err(Reason::LogMissing));
    row("no list of entries", without_field(&good, entries), Err(Reason::LogMissing));
    row("entries null", with_field(&good, entries, Value::Null), Err(Reason::BundleMalformed));
    row("entry of another bundle", with_field(&good, ENTRY, theirs.clone()), Err(Reason::LogEntry));
    row("… after the right one", with_field(&good, entries, json!([mine, theirs])), Err(Reason::LogEntry));
    row("… before the right one", with_field(&good, entries, json!([theirs, mine])), Err(Reason::LogEntry));
    row("the entry twice", with_field(&good, entries, json!([mine, mine])), Ok(()));
    row("8 entries", with_field(&good, entries, vec![mine.clone(); 8].into()), Ok(()));
    row("9 entries", with_field(&good, entries, vec![mine.clone(); 9].into()), Err(Reason::LogTooMany));
    row("33 nulls", with_field(&good, entries, vec![Value::Null; 33].into()), Err(Reason::LogTooMany));
    row("an entry null", with_field(&good, entries, json!([mine, null])), Err(Reason::BundleMalformed));

    let elsewhere = fixture.log_signature(&fixture.other_log, &signed);
    let moved = |change: &dyn Fn(&mut Value)| {
        let mut entry = elsewhere.clone();
        change(&mut entry);
        entry
    };
    let id = mine["logId"].clone();
    let checkpoint = mine["inclusionProof"]["checkpoint"].clone();
    row("entry of an unknown log", with_field(&good, ENTRY, elsewhere.clone()), Err(Reason::LogUnknown));
    let renamed = moved(&|entry| entry["logId"] = id.clone());
    row("… under the id of the known one", with_field(&good, ENTRY, renamed), Err(Reason::LogProof));
    let dressed = moved(&|entry| {
        entry["logId"] = id.clone();
        entry["inclusionProof"]["checkpoint"] = checkpoint.clone();
    });
    row("… with its checkpoint too", with_field(&good, ENTRY, dressed), Err(Reason::LogProof));
    let foreign = elsewhere["inclusionProof"]["checkpoint"].clone();
    let at = format!("{PROOF}/checkpoint");
    row("checkpoint of another log", with_field(&good, &at, foreign.clone()), Err(Reason::LogProof));
    let id = with_flipped_bit(text_at(&good, &format!("{ENTRY}/logId/keyId")), 31);
    row("id of no log", with_field(&good, &format!("{ENTRY}/logId/keyId"), id), Err(Reason::LogUnknown));
    row("id cut", with_field(&good, &format!("{ENTRY}/logId/keyId"), json!("AAAA")), Err(Reason::LogUnknown));

    // Even if both logs are trusted, only its own log proves an entry.
    let both = load_trust(&trusted_root(&[&fixture.log, &fixture.other_log], &[&fixture.tsa]));
    let mut row = |what: &str, bytes: Vec<u8>, expected| {
        table.compare(what, &fixture.verify_with_trust(&bytes, &both), expected);
    };
    row("entry of the second log", with_field(&good, ENTRY, elsewhere.clone()), Ok(()));
    row("an entry of each log", with_field(&good, entries, json!([mine, elsewhere])), Ok(()));
    let renamed = moved(&|entry| entry["logId"] = mine["logId"].clone());
    row("… under the id of the first", with_field(&good, ENTRY, renamed), Err(Reason::LogProof));
    row("checkpoint of the second log", with_field(&good, &at, foreign), Err(Reason::LogProof));
    let id = elsewhere["logId"].clone();
    row("id of the second log", with_field(&good, &format!("{ENTRY}/logId"), id), Err(Reason::LogProof));
}

#[test]
fn proofs_and_checkpoints_must_hold() {
    let fixture = SigningFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    row("genuine", serde_json::to_vec(&good).unwrap(), Ok(()));

    row("no proof", without_field(&good, PROOF), Err(Reason::LogProof));
    row("proof null", with_field(&good, PROOF, Value::Null), Err(Reason::LogProof));
    row("no checkpoint", without_field(&good, &format!("{PROOF}/checkpoint")), Err(Reason::LogProof));
    let note = format!("{PROOF}/checkpoint/envelope");
    row("empty checkpoint", with_field(&good, &note, json!("")), Err(Reason::LogProof));
    let hashes = format!("{PROOF}/hashes");
    let first = with_flipped_bit(text_at(&good, &format!("{hashes}/0")), 0);
    row("a hash altered", with_field(&good, &format!("{hashes}/0"), first), Err(Reason::LogProof));
    row("a hash gone", without_field(&good, &format!("{hashes}/0")), Err(Reason::LogProof));
    row("no hashes", with_field(&good, &hashes, json!([])), Err(Reason::LogProof));
    row("hashes absent", without_field(&good, &hashes), Err(Reason::LogProof));
    row("a hash of 31 bytes", with_field(&good, &hashes, json!(["AAAA"])), Err(Reason::BundleMalformed));
    let many = vec![STANDARD.encode([0; 32]); 10_000];
    row("10,000 hashes", with_field(&good, &hashes, many.into()), Err(Reason::LogProof));

    // The index of the entry counts. The numbers in the proof repeat those of the checkpoint.
    let index = format!("{ENTRY}/logIndex");
    for (number, reason) in [
        ("0", Reason::LogProof),
        ("4", Reason::LogProof),
        ("6", Reason::LogProof),
        ("9223372036854775807", Reason::LogProof),
        ("9223372036854775808", Reason::BundleMalformed),
        ("18446744073709551616", Reason::BundleMalformed),
        ("-1", Reason::BundleMalformed),
        ("1e3", Reason::BundleMalformed),
        ("", Reason::BundleMalformed),
        ("five", Reason::BundleMalformed),
    ] {
        row(&format!("logIndex {number:?}"), with_field(&good, &index, json!(number)), Err(reason));
    }
    row("logIndex absent", without_field(&good, &index), Err(Reason::LogProof));
    for (what, number) in [("a fraction", json!(5.5)), ("a list", json!(["5"])), ("-1", json!(-1))] {
        row(&format!("logIndex {what}"), with_field(&good, &index, number), Err(Reason::BundleMalformed));
    }
    for number in ["-1", "1e3", "18446744073709551616"] {
        let size = with_field(&good, &format!("{PROOF}/treeSize"), json!(number));
        row(&format!("treeSize {number:?}"), size, Err(Reason::BundleMalformed));
    }

    let lines: Vec<&str> = text_at(&good, &note).lines().collect();
    let [origin, size, root, "", signature] = lines[..] else { panic!("{lines:?}") };
    let (_, base64) = signature.rsplit_once(' ').unwrap();
    let mut noted = |what: &str, lines: [&str; 5], reason| {
        let envelope = lines.join("\n") + "\n";
        row(what, with_field(&good, &note, json!(envelope)), Err(reason));
    };
    let line = |base64: &str| format!("\u{2014} {origin} {base64}");
    for at in [4, 20, 67] {
        let forged = line(with_flipped_bit(base64, at).as_str().unwrap());
        noted("signature altered", [origin, size, root, "", &forged], Reason::LogProof);
    }
    let hint = line(with_flipped_bit(base64, 0).as_str().unwrap());
    noted("signature of another key id", [origin, size, root, "", &hint], Reason::LogProof);
    noted("cut signature", [origin, size, root, "", &line(&base64[..16])], Reason::LogProof);
    let flipped_root = with_flipped_bit(root, 3);
    noted("another root", [origin, size, flipped_root.as_str().unwrap(), "", signature], Reason::LogProof);
    for size in ["0", "1", "7", "18446744073709551615"] {
        noted(&format!("size {size}"), [origin, size, root, "", signature], Reason::LogProof);
    }
    for size in ["-1", "1e3", "18446744073709551616"] {
        noted(&format!("size {size}"), [origin, size, root, "", signature], Reason::BundleMalformed);
    }
    for other in [".*", "(", "log", &origin[..origin.len() - 1], &format!("{origin}.evil.test")] {
        noted(&format!("origin {other}"), [other, size, root, "", signature], Reason::LogProof);
    }

    let body = format!("{ENTRY}/canonicalizedBody");
    let told = String::from_utf8(STANDARD.decode(text_at(&good, &body)).unwrap()).unwrap();
    for (from, to) in [
        ("PKIX_ECDSA_P256_SHA_256", "PKIX_ECDSA_P384_SHA_384"),
        ("SHA2_256", "SHA2_512"),
        ("0.0.2", "0.0.1"),
        ("{", "{ "),
    ] {
        let altered = told.replacen(from, to, 1);
        assert_ne!(altered, told);
        let bytes = with_field(&good, &body, STANDARD.encode(altered).into());
        row(&format!("body with {to}"), bytes, Err(Reason::LogProof));
    }
    row("empty body", with_field(&good, &body, json!("")), Err(Reason::LogProof));
    row("no body", without_field(&good, &body), Err(Reason::BundleMalformed));

    let kind = format!("{ENTRY}/kindVersion");
    for (name, version, reason) in [
        ("hashedrekord", "0.0.1", Reason::LogEntry),
        ("dsse", "0.0.1", Reason::LogProof),
        ("intoto", "0.0.2", Reason::LogProof),
        ("hashedrekord", "0.0.3", Reason::BundleMalformed),
        ("dsse", "0.0.2", Reason::BundleMalformed),
        ("HashedRekord", "0.0.2", Reason::BundleMalformed),
        ("", "", Reason::BundleMalformed),
    ] {
        let bytes = with_field(&good, &kind, json!({ "kind": name, "version": version }));
        row(&format!("kind {name} {version}"), bytes, Err(reason));
    }
    let promise = json!({ "signedEntryTimestamp": STANDARD.encode([0x30; 70]) });
    row(
        "a promise that nobody made",
        with_field(&good, &format!("{ENTRY}/inclusionPromise"), promise),
        Err(Reason::LogProof),
    );
    row("promise null", with_field(&good, &format!("{ENTRY}/inclusionPromise"), Value::Null), Ok(()));
}

#[test]
fn timestamps_must_hold_and_one_must_be_there() {
    let fixture = SigningFixture::new();
    let signed = fixture.sign(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    row("genuine", serde_json::to_vec(&good).unwrap(), Ok(()));

    let data = "/verificationMaterial/timestampVerificationData";
    row("none", with_field(&good, TIMESTAMPS, json!([])), Err(Reason::NoVerifiedTime));
    row("no list", without_field(&good, TIMESTAMPS), Err(Reason::NoVerifiedTime));
    row("no data", without_field(&good, data), Err(Reason::NoVerifiedTime));
    row("data null", with_field(&good, data, Value::Null), Err(Reason::NoVerifiedTime));

    let mine = good.pointer(TIMESTAMPS).unwrap()[0].clone();
    let other = fixture.timestamp(&fixture.tsa, b"another signature");
    let stranger = fixture.timestamp(&fixture.other_tsa, &signed.signature);
    let invalid = Err(Reason::TimestampInvalid);
    row("of another signature", with_field(&good, TIMESTAMPS, json!([other])), invalid);
    row("… beside the right one", with_field(&good, TIMESTAMPS, json!([mine, other])), invalid);
    row("… before the right one", with_field(&good, TIMESTAMPS, json!([other, mine])), invalid);
    row("of another authority", with_field(&good, TIMESTAMPS, json!([stranger])), invalid);
    row("… beside the right one", with_field(&good, TIMESTAMPS, json!([mine, stranger])), invalid);
    row("twice", with_field(&good, TIMESTAMPS, json!([mine, mine])), Ok(()));
    row("32", with_field(&good, TIMESTAMPS, vec![mine.clone(); 32].into()), Ok(()));
    row("33", with_field(&good, TIMESTAMPS, vec![mine.clone(); 33].into()), Err(Reason::TimestampTooMany));
    let token = text_at(&mine, "/signedTimestamp");
    let length = STANDARD.decode(token).unwrap().len();
    for at in [length - 1, length - 20] {
        let tampered = json!([{ "signedTimestamp": with_flipped_bit(token, at) }]);
        row(&format!("byte {at} of {length} altered"), with_field(&good, TIMESTAMPS, tampered), invalid);
    }
    for (what, token) in [("empty", ""), ("no DER", "AAAA"), ("a cut length", "MIIF/w==")] {
        let broken = json!([{ "signedTimestamp": token }]);
        row(what, with_field(&good, TIMESTAMPS, broken), invalid);
    }

    let at = |seconds: u64| Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds));
    // Before and after the certificates of the authority are valid.
    for (what, seconds) in [("1970", 0), ("2015", 1_420_070_400), ("2060", 2_840_140_800)] {
        fixture.tsa.set_time(at(seconds));
        let stamp = json!([fixture.timestamp(&fixture.tsa, &signed.signature)]);
        row(what, with_field(&good, TIMESTAMPS, stamp), invalid);
    }
    fixture.tsa.set_time(at(1_600_000_000));
    let old = fixture.timestamp(&fixture.tsa, &signed.signature);
    row("2020", with_field(&good, TIMESTAMPS, json!([old])), Ok(()));
    // A timestamp shows that a signature existed, not when it was made. Anyone can timestamp it again.
    let both = fixture.verify(&with_field(&good, TIMESTAMPS, json!([mine, old]))).unwrap();
    assert_eq!(both.earliest_time().unwrap().as_second(), 1_600_000_000);
    let again = fixture.verify(&serde_json::to_vec(&good).unwrap()).unwrap();
    assert_eq!(both.latest_time(), again.latest_time());
    fixture.tsa.set_time(None);

    // The validity periods in the trusted root.
    let window = |part: &str, end: &str| {
        let mut root = trusted_root(&[&fixture.log], &[&fixture.tsa]);
        match part {
            "log" => root["tlogs"][0]["publicKey"]["validFor"]["end"] = end.into(),
            _ => root["timestampAuthorities"][0]["validFor"]["end"] = end.into(),
        }
        load_trust(&root)
    };
    let bytes = with_field(&good, TIMESTAMPS, json!([old]));
    for (what, part, end, expected) in [
        ("authority, until the second", "tsa", "2020-09-13T12:26:40Z", Ok(())),
        ("authority, until the second before", "tsa", "2020-09-13T12:26:39Z", invalid),
        ("log, until the second", "log", "2020-09-13T12:26:40Z", Ok(())),
        ("log, until the second before", "log", "2020-09-13T12:26:39Z", Err(Reason::LogTime)),
    ] {
        table.compare(what, &fixture.verify_with_trust(&bytes, &window(part, end)), expected);
    }
    // With several entries, each timestamp must still be in the validity period of their log.
    let entry = good.pointer(ENTRY).unwrap();
    let several = with_field(&good, "/verificationMaterial/tlogEntries", json!([entry, entry]));
    let several: Value = serde_json::from_slice(&several).unwrap();
    let bytes = with_field(&several, TIMESTAMPS, json!([old, mine]));
    for (end, expected) in [("2049-01-01T00:00:00Z", Ok(())), ("2020-09-13T12:26:40Z", Err(Reason::LogTime))]
    {
        table.compare(
            "two entries, two times",
            &fixture.verify_with_trust(&bytes, &window("log", end)),
            expected,
        );
    }
}

/// Each entry is verified with only the first timestamp, so all timestamps are verified once separately.
#[test]
fn every_timestamp_is_checked_with_several_entries() {
    let fixture = SigningFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let (entry, stamp) = (good.pointer(ENTRY).unwrap(), &good.pointer(TIMESTAMPS).unwrap()[0]);
    let entries = vec![entry.clone(); 8];
    let stamped = |stamps: Vec<Value>, entries: &[Value]| {
        let mut bundle = good.clone();
        set_field(&mut bundle, TIMESTAMPS, stamps.into());
        set_field(&mut bundle, "/verificationMaterial/tlogEntries", entries.into());
        serde_json::to_vec(&bundle).unwrap()
    };
    let mut bad = stamp.clone();
    bad["signedTimestamp"] = with_flipped_bit(stamp["signedTimestamp"].as_str().unwrap(), 100);
    for entries in [&entries[..1], &entries] {
        let stamps = vec![stamp.clone(), bad.clone()];
        assert_eq!(fixture.verify(&stamped(stamps, entries)), Err(Reason::TimestampInvalid));
    }
}

#[test]
fn envelopes_are_read_in_one_way_only() {
    let fixture = SigningFixture::new();
    let signed = fixture.sign(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    row("genuine", serde_json::to_vec(&good).unwrap(), Ok(()));

    let signatures = "/dsseEnvelope/signatures";
    let mine = good.pointer(signatures).unwrap()[0].clone();
    let bogus = json!({ "sig": STANDARD.encode([0x30; 70]) });
    let content = Err(Reason::BundleContent);
    row("no signature", with_field(&good, signatures, json!([])), content);
    row("no signatures", without_field(&good, signatures), content);
    row("signatures null", with_field(&good, signatures, Value::Null), content);
    row("the signature twice", with_field(&good, signatures, json!([mine, mine])), content);
    row("a bogus one after", with_field(&good, signatures, json!([mine, bogus])), content);
    row("a bogus one before", with_field(&good, signatures, json!([bogus, mine])), content);
    row("a bogus one alone", with_field(&good, signatures, json!([bogus])), Err(Reason::SignerUnknown));
    row("empty", with_field(&good, &format!("{signatures}/0/sig"), json!("")), Err(Reason::SignerUnknown));
    row("a hint", with_field(&good, &format!("{signatures}/0/keyid"), json!("somebody")), Ok(()));
    row("another hint", with_field(&good, "/verificationMaterial/publicKey/hint", json!("x")), Ok(()));

    let at = "/dsseEnvelope/payload";
    let bytes = STANDARD.decode(text_at(&good, at)).unwrap();
    // The JSON mapping of Protobuf allows this alphabet, and the bytes are equal.
    row("url-safe", with_field(&good, at, URL_SAFE.encode(&bytes).into()), Ok(()));
    let later = String::from_utf8(bytes.clone()).unwrap().replace("\"sequence\":7", "\"sequence\":8");
    row("payload altered", with_field(&good, at, STANDARD.encode(later).into()), Err(Reason::SignerUnknown));
    row(
        "payload with a space",
        with_field(&good, at, STANDARD.encode([&bytes[..], b" "].concat()).into()),
        Err(Reason::SignerUnknown),
    );
    row("no base64", with_field(&good, at, json!("{}")), Err(Reason::BundleMalformed));
    row("no payload", without_field(&good, at), Err(Reason::BundleMalformed));

    for kind in [
        "application/json",
        "application/vnd.in-toto+json;v=1",
        "application/vnd.in-toto+json ",
        "APPLICATION/VND.IN-TOTO+JSON",
        "",
    ] {
        row(
            &format!("payload type {kind:?}"),
            with_field(&good, "/dsseEnvelope/payloadType", json!(kind)),
            Err(Reason::PayloadType),
        );
    }
    for kind in [
        json!("application/vnd.dev.sigstore.bundle.v0.3+JSON"),
        json!("application/vnd.dev.sigstore.bundle+json;version=0.3"),
        json!("application/vnd.dev.sigstore.bundle+json;version=0.1"),
        json!("application/vnd.dev.sigstore.bundle.v0.4+json"),
        json!(""),
        Value::Null,
        json!(3),
    ] {
        row(&format!("media type {kind}"), with_field(&good, "/mediaType", kind), Err(Reason::BundleVersion));
    }
    row("no media type", without_field(&good, "/mediaType"), Err(Reason::BundleVersion));

    let digest = json!({ "algorithm": "SHA2_256", "digest": STANDARD.encode([0; 32]) });
    let message = json!({ "messageDigest": digest, "signature": STANDARD.encode(&signed.signature) });
    row("a message signature too", with_field(&good, "/messageSignature", message.clone()), content);
    row("a message signature, null", with_field(&good, "/messageSignature", Value::Null), content);
    let only = edited_bundle(&good, |bundle| {
        remove_field(bundle, "/dsseEnvelope");
        set_field(bundle, "/messageSignature", message);
    });
    row("a message signature alone", only, content);
    row("no envelope", without_field(&good, "/dsseEnvelope"), content);
    row("envelope null", with_field(&good, "/dsseEnvelope", Value::Null), content);

    let key = "/verificationMaterial/publicKey";
    let der = STANDARD.encode(&fixture.tsa.chain()[0]);
    let certificate = json!({ "rawBytes": der });
    let instead = |name: &str, value: &Value| {
        edited_bundle(&good, |bundle| {
            remove_field(bundle, key);
            set_field(bundle, &format!("/verificationMaterial/{name}"), value.clone());
        })
    };
    row("a certificate of nobody", instead("certificate", &certificate), Err(Reason::CertificateIdentity));
    let chain = json!({ "certificates": [certificate] });
    row("a chain", instead("x509CertificateChain", &chain), Err(Reason::BundleMalformed));
    let beside = with_field(&good, "/verificationMaterial/certificate", certificate);
    row("a certificate beside the key", beside, Err(Reason::BundleMalformed));
    row("neither", without_field(&good, key), Err(Reason::BundleMalformed));
    row("key null", with_field(&good, key, Value::Null), Err(Reason::BundleMalformed));

    // Signed by an unknown key, whatever the hint is.
    let theirs = fixture.bundle(&fixture.sign(&fixture.stranger, &payload(b"one")));
    let hint = good.pointer(&format!("{key}/hint")).unwrap().clone();
    row("a stranger", serde_json::to_vec(&theirs).unwrap(), Err(Reason::SignerUnknown));
    row(
        "… with the hint of the builder",
        with_field(&theirs, &format!("{key}/hint"), hint),
        Err(Reason::SignerUnknown),
    );
    // The signature must be over the encoding of type and payload, with lengths in bytes.
    let about = payload(b"one");
    let wide: Vec<u8> = String::from_utf8(about.clone()).unwrap().replace("\"garnix\"", "\"gärnix\"").into();
    let characters = String::from_utf8(wide.clone()).unwrap().chars().count();
    let counted = format!("DSSEv1 28 application/vnd.in-toto+json {characters} ").into_bytes();
    for (what, payload, message) in [
        ("the payload itself", &about, about.clone()),
        ("its base64", &about, STANDARD.encode(&about).into_bytes()),
        ("another type", &about, quorate_pae("application/json", &about)),
        ("lengths in characters", &wide, [&counted[..], &wide[..]].concat()),
    ] {
        let bundle = fixture.bundle(&fixture.sign_message(&fixture.garnix, payload, message));
        row(what, serde_json::to_vec(&bundle).unwrap(), Err(Reason::SignerUnknown));
    }
    row("lengths in bytes", serde_json::to_vec(&fixture.signed_bundle(&wide)).unwrap(), Ok(()));
}

fn quorate_pae(kind: &str, payload: &[u8]) -> Vec<u8> {
    let head = format!("DSSEv1 {} {kind} {} ", kind.len(), payload.len());
    [head.as_bytes(), payload].concat()
}

#[test]
fn malformed_json_is_refused() {
    let fixture = SigningFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let bytes = serde_json::to_vec(&good).unwrap();
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    let malformed = Err(Reason::BundleMalformed);
    row("genuine", bytes.clone(), Ok(()));
    row("pretty", serde_json::to_vec_pretty(&good).unwrap(), Ok(()));

    for key in ["extra", "MediaType", "dsseenvelope", "dſseEnvelope"] {
        row(key, with_field(&good, &format!("/{key}"), json!(1)), malformed);
    }
    for (from, to) in [
        ("\"mediaType\":", "\"mediaType\":\"x\",\"mediaType\":"),
        ("\"dsseEnvelope\":", "\"dsseEnvelope\":{},\"dsseEnvelope\":"),
        ("\"sig\":", "\"sig\":\"\",\"sig\":"),
        ("\"payload\":", "\"payload\":\"\",\"payload\":"),
        ("\"keyId\":", "\"keyId\":\"\",\"keyId\":"),
        ("\"sig\":", "\"Sig\":\"\",\"sig\":"),
        ("\"envelope\":", "\"note\":\"\",\"envelope\":"),
        ("\"signedTimestamp\":", "\"time\":\"\",\"signedTimestamp\":"),
    ] {
        row(to, with_replaced_text(&good, from, to), malformed);
    }
    let space = " ".repeat((1 << 20) - bytes.len());
    row("1 MiB", [&bytes[..], space.as_bytes()].concat(), Ok(()));
    row("more", [&bytes[..], space.as_bytes(), b" "].concat(), Err(Reason::BundleTooLarge));
    row("far more", vec![b'['; 5 << 20], Err(Reason::BundleTooLarge));
    for (what, bad) in [
        ("nothing", Vec::new()),
        ("a byte order mark", [b"\xef\xbb\xbf", &bytes[..]].concat()),
        ("a document after", [&bytes[..], b"{}"].concat()),
        ("a NUL after", [&bytes[..], b"\0"].concat()),
        ("cut", bytes[..bytes.len() - 1].to_vec()),
        ("100,000 lists", vec![b'['; 100_000]),
        ("100,000 objects", b"{\"a\":".repeat(100_000)),
        ("invalid UTF-8", replaced_bytes(&bytes, b"0.0.2", b"0.0.\xff")),
        ("half a surrogate", replaced_bytes(&bytes, b"0.0.2", b"\\ud800")),
        ("UTF-16", bytes.iter().flat_map(|b| [*b, 0]).collect()),
    ] {
        row(what, bad, malformed);
    }
    for other in ["null", "[]", "{}", "0", "\"\"", "true"] {
        assert!(fixture.verify(other.as_bytes()).is_err(), "{other}");
    }
}

fn replaced_bytes(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let at = bytes.windows(from.len()).position(|window| window == from).unwrap();
    [&bytes[..at], to, &bytes[at + from.len()..]].concat()
}

#[test]
fn signed_statements_must_follow_the_specification() {
    let fixture = SigningFixture::new();
    let good = String::from_utf8(payload(b"one")).unwrap();
    let subject = Digest::of(b"one").to_hex();
    let digest = format!("\"sha256\":\"{subject}\"");
    let resource = format!("{{\"digest\":{{{digest}}},\"name\":\"{IMAGE_NAME}\"}}");
    let written = if good.contains(&resource) {
        resource
    } else {
        format!("{{\"name\":\"{IMAGE_NAME}\",\"digest\":{{{digest}}}}}")
    };
    let mut table = Mismatches::default();
    table.compare(
        "genuine",
        &fixture.verify(&serde_json::to_vec(&fixture.signed_bundle(good.as_bytes())).unwrap()),
        Ok(()),
    );
    // As `cosign attest` writes it.
    let older = fixture.signed_bundle(good.replacen("Statement/v1", "Statement/v0.1", 1).as_bytes());
    table.compare("Statement/v0.1", &fixture.verify(&serde_json::to_vec(&older).unwrap()), Ok(()));
    let build = "https://quorate.dev/predicates/build/v1";
    let dissent = "https://quorate.dev/predicates/dissent/v1";
    let config = Digest::of(b"config");
    for (from, to, reason) in [
        ("Statement/v1", "Statement/v0.2", Reason::StatementType),
        ("Statement/v1", "Statement/v1/", Reason::StatementType),
        ("https://in-toto.io", "http://in-toto.io", Reason::StatementType),
        (&*written, &*format!("{written},{written}"), Reason::SubjectAmbiguous),
        (&written, "", Reason::SubjectAmbiguous),
        (&digest, &format!("{digest},\"sha512\":\"{}\"", "0".repeat(128)), Reason::SubjectAmbiguous),
        (&digest, "\"sha512\":\"00\"", Reason::SubjectAmbiguous),
        (&digest, "", Reason::SubjectAmbiguous),
        (&digest, &digest.to_uppercase().replace("SHA256", "sha256"), Reason::StatementMalformed),
        (&digest, &format!("{digest},{digest}"), Reason::StatementMalformed),
        (build, "https://quorate.dev/predicates/build/v1/", Reason::PredicateType),
        (build, "https://quorate.dev/predicates/Build/v1", Reason::PredicateType),
        (build, "https://quorate.dev/predicates/build/v10", Reason::PredicateType),
        (build, "https://slsa.dev/provenance/v1", Reason::PredicateType),
        (build, "", Reason::PredicateType),
        (build, dissent, Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":7,\"approved\":true", Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":-7", Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":\"7\"", Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":18446744073709551616", Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":7,\"sequence\":8", Reason::StatementMalformed),
        ("\"configDigest\"", "\"configdigest\"", Reason::PredicateMalformed),
        (&format!("\"configDigest\":\"{config}\","), "", Reason::PredicateMalformed),
        (&format!("\"{config}\""), "null", Reason::PredicateMalformed),
        ("\"sequence\":7", "\"sequence\":7,\"target\":null", Reason::PredicateMalformed),
        ("x86_64-linux", "x86_64-darwin", Reason::PredicateMalformed),
        ("\"garnix\"", "null", Reason::PredicateMalformed),
        ("\"garnix\"", "\"\"", Reason::PredicateMalformed),
        ("\"predicate\":{", "\"predicate\":null,\"more\":{", Reason::StatementMalformed),
        (IMAGE_NAME, "acme/app", Reason::StatementMalformed),
        (IMAGE_NAME, "ghcr.io/acme/app:latest", Reason::StatementMalformed),
    ] {
        assert!(good.contains(from), "{from} is not in {good}");
        let bundle = fixture.signed_bundle(good.replacen(from, to, 1).as_bytes());
        table.compare(
            &format!("{from} → {to}"),
            &fixture.verify(&serde_json::to_vec(&bundle).unwrap()),
            Err(reason),
        );
    }
    for (what, payload) in [
        ("nothing", ""),
        ("null", "null"),
        ("a list", "[]"),
        ("no statement", "{}"),
        ("text", "\"x\""),
        ("a byte order mark", "\u{feff}{}"),
    ] {
        let bundle = serde_json::to_vec(&fixture.signed_bundle(payload.as_bytes())).unwrap();
        table.compare(what, &fixture.verify(&bundle), Err(Reason::StatementMalformed));
    }
    let long = good.replacen("\"garnix\"", &format!("\"{}\"", "x".repeat(500_000)), 1);
    let long = serde_json::to_vec(&fixture.signed_bundle(long.as_bytes())).unwrap();
    table.compare("a long name", &fixture.verify(&long), Err(Reason::PredicateMalformed));

    // A dissent, and one that could be mistaken for an approval.
    let mut disputed = statement(b"one");
    disputed.claim = StatementClaim::Dissent { disputes: disputed.subject };
    let mut mistaken = disputed.clone();
    disputed.subject = disputed.build.content.config_digest;
    let other = Digest::of(b"other").to_hex();
    mistaken.subject = Digest::from_hex(&other).unwrap();
    for (what, statement, expected) in [
        ("a dissent", &disputed, Ok(())),
        ("a dissent on what it disputes", &mistaken, Err(Reason::PredicateMalformed)),
    ] {
        let bundle = fixture.signed_bundle(&statement.to_payload().unwrap());
        table.compare(what, &fixture.verify(&serde_json::to_vec(&bundle).unwrap()), expected);
    }
}

/// Some parsers accept a list instead of an object and read it by position. Such lists are
/// refused, even if they are signed.
#[test]
fn lists_instead_of_objects_are_refused() {
    let fixture = SigningFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, &fixture.verify(&bytes), expected);
    let malformed = Err(Reason::BundleMalformed);
    let stamp = good.pointer(TIMESTAMPS).unwrap()[0].clone();
    let data = "/verificationMaterial/timestampVerificationData";
    row("the timestamps", with_field(&good, data, json!([[stamp]])), malformed);
    row("33 timestamps", with_field(&good, data, json!([vec![stamp.clone(); 33]])), malformed);
    row(
        "a timestamp",
        with_field(&good, &format!("{TIMESTAMPS}/0"), json!([stamp["signedTimestamp"]])),
        malformed,
    );
    let entry = good.pointer(ENTRY).unwrap().clone();
    row(
        "a log id",
        with_field(&good, &format!("{ENTRY}/logId"), json!([entry["logId"]["keyId"]])),
        malformed,
    );
    let kind = json!(["hashedrekord", "0.0.2"]);
    row("a kind", with_field(&good, &format!("{ENTRY}/kindVersion"), kind), malformed);
    let proof = &entry["inclusionProof"];
    let parts = json!([
        proof["logIndex"],
        proof["rootHash"],
        proof["treeSize"],
        proof["hashes"],
        proof["checkpoint"],
    ]);
    row("a proof", with_field(&good, PROOF, parts), malformed);
    row("a hint", with_field(&good, "/verificationMaterial/publicKey", json!(["x"])), malformed);
    let signature = good.pointer("/dsseEnvelope/signatures/0/sig").unwrap().clone();
    row("a signature", with_field(&good, "/dsseEnvelope/signatures/0", json!([signature])), malformed);

    let text = String::from_utf8(payload(b"one")).unwrap();
    let told: Value = serde_json::from_str(&text).unwrap();
    let predicate = &told["predicate"];
    let [commit, system, nar, id, config] =
        ["commit", "system", "narHash", "builder", "configDigest"].map(|key| predicate[key].clone());
    for (what, pointer, list, reason) in [
        ("a builder", "/predicate/builder", json!([id["id"]]), Reason::PredicateMalformed),
        (
            "a predicate",
            "/predicate",
            json!([commit, system, nar, id, config, 7]),
            Reason::PredicateMalformed,
        ),
        (
            "a subject",
            "/subject/0",
            json!([IMAGE_NAME, told["subject"][0]["digest"]]),
            Reason::SubjectAmbiguous,
        ),
        (
            "a digest",
            "/subject/0/digest",
            json!([told["subject"][0]["digest"]["sha256"]]),
            Reason::SubjectAmbiguous,
        ),
    ] {
        row(
            what,
            serde_json::to_vec(&fixture.signed_bundle(&with_field(&told, pointer, list))).unwrap(),
            Err(reason),
        );
    }
    let all = json!([told["_type"], told["subject"], told["predicateType"], told["predicate"]]);
    let bundle = fixture.signed_bundle(all.to_string().as_bytes());
    row("a statement", serde_json::to_vec(&bundle).unwrap(), Err(Reason::StatementMalformed));
}

/// The order of P-256 (SEC 2, section 2.4.2).
const P256_ORDER: [u8; 32] = [
    0xff, 0xff, 0xff, 0xff, 0x00, 0x00, 0x00, 0x00, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xbc,
    0xe6, 0xfa, 0xad, 0xa7, 0x17, 0x9e, 0x84, 0xf3, 0xb9, 0xca, 0xc2, 0xfc, 0x63, 0x25, 0x51,
];

/// The other valid signature for (r, s), which is (r, n − s).
fn malleate_signature(signature: &[u8]) -> Vec<u8> {
    let r = usize::from(signature[3]);
    let s = &signature[4 + r + 2..];
    let s = s.strip_prefix(&[0]).unwrap_or(s);
    let mut number = [0; 32];
    number[32 - s.len()..].copy_from_slice(s);
    let mut borrow = 0;
    let mut rest = Vec::new();
    for at in (0..32).rev() {
        let digit = i32::from(P256_ORDER[at]) - i32::from(number[at]) - borrow;
        borrow = i32::from(digit < 0);
        rest.insert(0, u8::try_from(digit + borrow * 256).unwrap());
    }
    let zeros = rest.iter().take_while(|byte| **byte == 0).count();
    rest.drain(..zeros);
    if rest[0] >= 0x80 {
        rest.insert(0, 0);
    }
    let body = [&signature[2..4 + r], &[2, u8::try_from(rest.len()).unwrap()], &rest[..]].concat();
    [&[0x30, u8::try_from(body.len()).unwrap()], &body[..]].concat()
}

/// All copies and variants of a builder's statement are one vote.
#[test]
fn copies_of_a_vote_are_one_vote() {
    let fixture = SigningFixture::new();
    let built = Image::build("linux", "amd64", None, &[("app", b"hello", 0o755)]);
    let mut output = statement(&built.manifest);
    output.build.content.config_digest = built.config_digest.parse().unwrap();
    let signed = fixture.sign(&fixture.garnix, &output.to_payload().unwrap());
    let good = fixture.bundle(&signed);
    let bytes = serde_json::to_vec(&good).unwrap();

    // The changed signature is valid, but the log entry and the timestamp are for the original.
    let other = SignedPayload {
        signature: malleate_signature(&signed.signature),
        payload: signed.payload.clone(),
        message: signed.message.clone(),
    };
    assert!(fixture.garnix.public().is_valid_signature(&other.message, &other.signature));
    let swapped =
        with_field(&good, "/dsseEnvelope/signatures/0/sig", STANDARD.encode(&other.signature).into());
    assert!(matches!(fixture.verify(&swapped), Err(Reason::LogEntry | Reason::TimestampInvalid)));
    // Anyone can log and timestamp it, but it is still the same vote.
    let mut bundles = vec![bytes.clone(), serde_json::to_vec(&fixture.bundle(&other)).unwrap()];
    bundles.push(serde_json::to_vec_pretty(&good).unwrap());
    let entry = good.pointer(ENTRY).unwrap().clone();
    bundles.push(with_field(&good, "/verificationMaterial/tlogEntries", json!([entry, entry])));
    let payload = URL_SAFE.encode(&signed.payload);
    bundles.push(with_replaced_text(&good, &STANDARD.encode(&signed.payload), &payload));
    bundles.push(serde_json::to_vec(&fixture.signed_bundle(&signed.payload)).unwrap());
    let attestations: Vec<Attestation> = bundles.iter().map(|bytes| fixture.verify(bytes).unwrap()).collect();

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
    let policy = |quorum: u32| {
        let builder = |name: &str, key: &PublicKey| {
            format!("[[builder]]\nname = {name:?}\noperator = {name:?}\nkey = '''{}'''\n", key.to_pem())
        };
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"{IMAGE_NAME}\"\nplatforms = [\"linux/amd64\"]\nquorum = {quorum}\n{}{}",
            builder("garnix", fixture.garnix.public()),
            builder("other", fixture.stranger.public()),
        );
        Policy::parse(&text, |_| Err("inline".to_owned())).unwrap()
    };
    let evidence = ImageEvidence { attestations, ..ImageEvidence::default() };
    let now = jiff::Timestamp::now();
    let judged =
        |quorum| decide(&policy(quorum), &candidate, &evidence, now, &ReleaseExpectations::default());
    assert!(matches!(judged(1).outcome, VerdictOutcome::Met(_)), "{:?}", judged(1));
    let two = judged(2);
    assert!(matches!(two.outcome, VerdictOutcome::Short), "{two:?}");
    assert_eq!(two.platforms[0].have, 1);
}

/// Fields that no signature covers, and that no decision depends on.
const UNSIGNED_FIELDS: &[&str] = &[
    "/verificationMaterial/publicKey/hint",
    "/verificationMaterial/tlogEntries/0/inclusionProof/logIndex",
    "/verificationMaterial/tlogEntries/0/inclusionProof/rootHash",
    "/verificationMaterial/tlogEntries/0/inclusionProof/treeSize",
    // Other spellings of the same signature line.
    "/verificationMaterial/tlogEntries/0/inclusionProof/checkpoint/envelope",
    // Parts of the token that its signature does not cover. The time is compared.
    "/verificationMaterial/timestampVerificationData/rfc3161Timestamps/0/signedTimestamp",
];

/// Every field in a document, with its meaning.
fn collect_leaves(value: &Value, at: &str, found: &mut BTreeSet<(String, String)>) {
    match value {
        Value::Object(object) => {
            object.iter().for_each(|(k, v)| collect_leaves(v, &format!("{at}/{k}"), found));
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(i, v)| collect_leaves(v, &format!("{at}/{i}"), found));
        }
        leaf => drop(found.insert((at.to_owned(), canonical_value(leaf)))),
    }
}

/// The meaning of a value. Base64 is compared by its bytes, in either alphabet and with any padding.
fn canonical_value(leaf: &Value) -> String {
    let lenient = GeneralPurposeConfig::new()
        .with_decode_allow_trailing_bits(true)
        .with_decode_padding_mode(DecodePaddingMode::Indifferent);
    leaf.as_str()
        .filter(|text| text.len() >= 40)
        .and_then(|text| {
            let text = text.replace('-', "+").replace('_', "/");
            GeneralPurpose::new(&alphabet::STANDARD, lenient).decode(text).ok()
        })
        .map_or_else(|| leaf.to_string(), |bytes| format!("{bytes:x?}"))
}

fn collect_pointers(value: &Value, at: &str, found: &mut Vec<String>) {
    if !at.is_empty() {
        found.push(at.to_owned());
    }
    match value {
        Value::Object(object) => {
            object.iter().for_each(|(k, v)| collect_pointers(v, &format!("{at}/{k}"), found));
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(i, v)| collect_pointers(v, &format!("{at}/{i}"), found));
        }
        _ => {}
    }
}

#[test]
fn no_mutation_says_something_else() {
    let fixture = SigningFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let bytes = serde_json::to_vec(&good).unwrap();
    let genuine = fixture.verify(&bytes).unwrap();
    let mut before = BTreeSet::new();
    collect_leaves(&good, "", &mut before);
    let mut survived = BTreeSet::new();
    let mut judge = |mutant: &[u8]| {
        let Ok(found) = fixture.verify(mutant) else { return };
        assert_eq!(found.statement(), genuine.statement());
        assert_eq!(found.signer(), genuine.signer());
        assert_eq!(
            (found.earliest_time(), found.latest_time()),
            (genuine.earliest_time(), genuine.latest_time())
        );
        let mut after = BTreeSet::new();
        collect_leaves(&serde_json::from_slice(mutant).unwrap(), "", &mut after);
        for (place, _) in before.symmetric_difference(&after) {
            assert!(UNSIGNED_FIELDS.contains(&place.as_str()), "a change of {place} verifies");
            survived.insert(place.clone());
        }
    };
    let mut everywhere = Vec::new();
    collect_pointers(&good, "", &mut everywhere);
    for place in &everywhere {
        judge(&without_field(&good, place));
        for other in [json!(null), json!([]), json!({}), json!(""), json!(-1), json!(true)] {
            if good.pointer(place) != Some(&other) {
                judge(&with_field(&good, place, other));
            }
        }
    }
    // Pseudo-random numbers (xorshift64), so that a failure can be repeated.
    let mut state: u64 = 0x9e37_79b9_7f4a_7c15;
    let mut random = move |below: usize| {
        state ^= state << 13;
        state ^= state >> 7;
        state ^= state << 17;
        usize::try_from(state % below as u64).unwrap()
    };
    for _ in 0..2000 {
        let mut mutant = bytes.clone();
        let at = random(mutant.len());
        match random(4) {
            0 => mutant[at] ^= 1 << random(8),
            1 => mutant[at] = b"0123456789ABCDEFabcdef+/=\"{}[],:\\ "[random(34)],
            2 => drop(mutant.remove(at)),
            _ => mutant.insert(at, mutant[random(bytes.len())]),
        }
        judge(&mutant);
    }
    println!("neutral: {survived:#?}");
}
