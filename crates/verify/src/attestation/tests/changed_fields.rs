//! Changes of each field of a valid bundle. A change that is accepted must not change the result.

use std::collections::BTreeSet;

use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::{Engine as _, alphabet};
use serde_json::{Value, json};

use super::certificate_fixture::{CertificateFixture, Services, github_signer};
use super::edits::{with_field, without_field};
use super::key_fixture::KeyFixture;
use super::outcomes::verify_bundle;
use super::samples::payload;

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
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let bytes = serde_json::to_vec(&good).unwrap();
    let genuine = fixture.verify_bytes(&bytes).unwrap();
    let mut before = BTreeSet::new();
    collect_leaves(&good, "", &mut before);
    let mut survived = BTreeSet::new();
    let mut judge = |mutant: &[u8]| {
        let Ok(found) = fixture.verify_bytes(mutant) else { return };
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
        judge(without_field(&good, place).to_string().as_bytes());
        for other in [json!(null), json!([]), json!({}), json!(""), json!(-1), json!(true)] {
            if good.pointer(place) != Some(&other) {
                judge(with_field(&good, place, other).to_string().as_bytes());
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

/// Every text in a document, with its path.
fn collect_texts(value: &Value, at: &str, found: &mut Vec<(String, String)>) {
    match value {
        Value::Object(object) => {
            object.iter().for_each(|(key, v)| collect_texts(v, &format!("{at}/{key}"), found));
        }
        Value::Array(items) => {
            items.iter().enumerate().for_each(|(n, item)| collect_texts(item, &format!("{at}/{n}"), found));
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
    let fixture = CertificateFixture::new();
    let trust = fixture.trust();
    let good = fixture.signed_bundle(&payload(b"one"), Services::Both);
    let genuine = verify_bundle(&good, &[(&github_signer(), &trust)]).unwrap();
    let mut places = Vec::new();
    collect_texts(&good, "", &mut places);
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
