//! The JSON of a bundle, its envelope and its statement: each has only one reading.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE};
use quorate_bed::trusted_root;
use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::edits::{
    ENTRY, PROOF, TIMESTAMPS, edited_bundle, remove_field, set_field, text_at, with_field, without_field,
};
use super::key_fixture::{KeyFixture, SignedPayload};
use super::outcomes::{Mismatches, load_trust, outcome};
use super::samples::{IMAGE_NAME, payload, statement};
use crate::attestation::{RawBundle, StatementClaim, TransparencyRequirement};

#[test]
fn envelopes_are_read_in_one_way_only() {
    let fixture = KeyFixture::new();
    let signed = SignedPayload::new(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bundle: Value, expected| table.compare(what, fixture.verify(&bundle), expected);
    row("genuine", good.clone(), Ok(()));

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
    let theirs = fixture.bundle(&SignedPayload::new(&fixture.stranger, &payload(b"one")));
    let hint = good.pointer(&format!("{key}/hint")).unwrap().clone();
    row("a stranger", theirs.clone(), Err(Reason::SignerUnknown));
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
        ("another type", &about, encode_with_type("application/json", &about)),
        ("lengths in characters", &wide, [&counted[..], &wide[..]].concat()),
    ] {
        let bundle = fixture.bundle(&SignedPayload::with_message(&fixture.garnix, payload, message));
        row(what, bundle, Err(Reason::SignerUnknown));
    }
    row("lengths in bytes", fixture.signed_bundle(&wide), Ok(()));
}

fn encode_with_type(kind: &str, payload: &[u8]) -> Vec<u8> {
    let head = format!("DSSEv1 {} {kind} {} ", kind.len(), payload.len());
    [head.as_bytes(), payload].concat()
}

#[test]
fn malformed_json_is_refused() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let bytes = serde_json::to_vec(&good).unwrap();
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bytes: Vec<u8>, expected| table.compare(what, fixture.verify_bytes(&bytes), expected);
    let malformed = Err(Reason::BundleMalformed);
    row("genuine", bytes.clone(), Ok(()));
    row("pretty", serde_json::to_vec_pretty(&good).unwrap(), Ok(()));

    for key in ["extra", "MediaType", "dsseenvelope", "dſseEnvelope"] {
        row(key, with_field(&good, &format!("/{key}"), json!(1)).to_string().into_bytes(), malformed);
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
        assert!(fixture.verify_bytes(other.as_bytes()).is_err(), "{other}");
    }
}

/// The bundle with one text replaced by another.
fn with_replaced_text(good: &Value, from: &str, to: &str) -> Vec<u8> {
    let text = good.to_string();
    assert!(text.contains(from), "{from}");
    text.replacen(from, to, 1).into_bytes()
}

fn replaced_bytes(bytes: &[u8], from: &[u8], to: &[u8]) -> Vec<u8> {
    let at = bytes.windows(from.len()).position(|window| window == from).unwrap();
    [&bytes[..at], to, &bytes[at + from.len()..]].concat()
}

#[test]
fn signed_statements_must_follow_the_specification() {
    let fixture = KeyFixture::new();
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
    table.compare("genuine", fixture.verify(&fixture.signed_bundle(good.as_bytes())), Ok(()));
    // As `cosign attest` writes it.
    let older = fixture.signed_bundle(good.replacen("Statement/v1", "Statement/v0.1", 1).as_bytes());
    table.compare("Statement/v0.1", fixture.verify(&older), Ok(()));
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
        table.compare(&format!("{from} → {to}"), fixture.verify(&bundle), Err(reason));
    }
    for (what, payload) in [
        ("nothing", ""),
        ("null", "null"),
        ("a list", "[]"),
        ("no statement", "{}"),
        ("text", "\"x\""),
        ("a byte order mark", "\u{feff}{}"),
    ] {
        let bundle = fixture.signed_bundle(payload.as_bytes());
        table.compare(what, fixture.verify(&bundle), Err(Reason::StatementMalformed));
    }
    let long = good.replacen("\"garnix\"", &format!("\"{}\"", "x".repeat(500_000)), 1);
    let long = fixture.signed_bundle(long.as_bytes());
    table.compare("a long name", fixture.verify(&long), Err(Reason::PredicateMalformed));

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
        table.compare(what, fixture.verify(&bundle), expected);
    }
}

/// Some parsers accept a list instead of an object and read it by position. Such lists are
/// refused, even if they are signed.
#[test]
fn lists_instead_of_objects_are_refused() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bundle: Value, expected| table.compare(what, fixture.verify(&bundle), expected);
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
            fixture.signed_bundle(with_field(&told, pointer, list).to_string().as_bytes()),
            Err(reason),
        );
    }
    let all = json!([told["_type"], told["subject"], told["predicateType"], told["predicate"]]);
    let bundle = fixture.signed_bundle(all.to_string().as_bytes());
    row("a statement", bundle, Err(Reason::StatementMalformed));
}

/// If the trust requires no proof, no other step checks the signature.
#[test]
fn a_key_hint_does_not_replace_the_signature() {
    let fixture = KeyFixture::new();
    let trust = load_trust(&trusted_root(&[&fixture.log], &[&fixture.tsa]), TransparencyRequirement::None);
    let good = fixture.signed_bundle(&payload(b"one"));
    assert_eq!(outcome(fixture.verify_with_trust(&good, &trust)), Ok(()));

    let forged = with_field(&good, "/dsseEnvelope/payload", STANDARD.encode(payload(b"two")).into());
    assert_eq!(outcome(fixture.verify_with_trust(&forged, &trust)), Err(Reason::SignerUnknown));

    let forged = RawBundle::parse(forged.to_string().as_bytes()).unwrap();
    assert!(forged.has_hint_for(fixture.garnix.public()) && !forged.has_hint_for(fixture.stranger.public()));
}
