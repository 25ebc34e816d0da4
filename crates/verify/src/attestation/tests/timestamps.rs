//! Timestamps of RFC 3161.

use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::trusted_root;
use quorate_types::reason::Reason;
use serde_json::{Value, json};

use super::edits::{ENTRY, TIMESTAMPS, flip_bit, set_field, text_at, with_field, without_field};
use super::key_fixture::{KeyFixture, SignedPayload};
use super::outcomes::{Mismatches, TestTrust, outcome};
use super::samples::payload;
use crate::attestation::RawBundle;
use crate::attestation::verify::verify_signature;

#[test]
fn timestamps_must_hold_and_one_must_be_there() {
    let fixture = KeyFixture::new();
    let signed = SignedPayload::new(&fixture.garnix, &payload(b"one"));
    let good = fixture.bundle(&signed);
    let mut table = Mismatches::default();
    let mut row =
        |what: &str, bundle: Value, expected| table.compare(what, fixture.verify(&bundle), expected);
    row("genuine", good.clone(), Ok(()));

    let data = "/verificationMaterial/timestampVerificationData";
    row("none", with_field(&good, TIMESTAMPS, json!([])), Err(Reason::NoVerifiedTime));
    row("no list", without_field(&good, TIMESTAMPS), Err(Reason::NoVerifiedTime));
    row("no data", without_field(&good, data), Err(Reason::NoVerifiedTime));
    row("data null", with_field(&good, data, Value::Null), Err(Reason::NoVerifiedTime));

    let mine = good.pointer(TIMESTAMPS).unwrap()[0].clone();
    let other = SignedPayload::new(&fixture.garnix, b"another payload").timestamp(&fixture.tsa);
    let stranger = signed.timestamp(&fixture.other_tsa);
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
        let tampered = json!([{ "signedTimestamp": flip_bit(token, at) }]);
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
        let stamp = json!([signed.timestamp(&fixture.tsa)]);
        row(what, with_field(&good, TIMESTAMPS, stamp), invalid);
    }
    fixture.tsa.set_time(at(1_600_000_000));
    let old = signed.timestamp(&fixture.tsa);
    row("2020", with_field(&good, TIMESTAMPS, json!([old])), Ok(()));
    // A timestamp shows that a signature existed, not when it was made. Anyone can timestamp it again.
    let both = fixture.verify(&with_field(&good, TIMESTAMPS, json!([mine, old]))).unwrap();
    assert_eq!(both.earliest_time().unwrap().as_second(), 1_600_000_000);
    let again = fixture.verify(&good).unwrap();
    assert_eq!(both.latest_time(), again.latest_time());
    fixture.tsa.set_time(None);

    // The validity periods in the trusted root.
    let window = |part: &str, end: &str| {
        let mut root = trusted_root(&[&fixture.log], &[&fixture.tsa]);
        match part {
            "log" => root["tlogs"][0]["publicKey"]["validFor"]["end"] = end.into(),
            _ => root["timestampAuthorities"][0]["validFor"]["end"] = end.into(),
        }
        TestTrust::from_root(&root)
    };
    let bundle = with_field(&good, TIMESTAMPS, json!([old]));
    for (what, part, end, expected) in [
        ("authority, until the second", "tsa", "2020-09-13T12:26:40Z", Ok(())),
        ("authority, until the second before", "tsa", "2020-09-13T12:26:39Z", invalid),
        ("log, until the second", "log", "2020-09-13T12:26:40Z", Ok(())),
        ("log, until the second before", "log", "2020-09-13T12:26:39Z", Err(Reason::LogTime)),
    ] {
        table.compare(what, fixture.verify_with_trust(&bundle, &window(part, end)), expected);
    }
    // With several entries, each timestamp must still be in the validity period of their log.
    let entry = good.pointer(ENTRY).unwrap();
    let several = with_field(&good, "/verificationMaterial/tlogEntries", json!([entry, entry]));
    let bundle = with_field(&several, TIMESTAMPS, json!([old, mine]));
    for (end, expected) in [("2049-01-01T00:00:00Z", Ok(())), ("2020-09-13T12:26:40Z", Err(Reason::LogTime))]
    {
        table.compare(
            "two entries, two times",
            fixture.verify_with_trust(&bundle, &window("log", end)),
            expected,
        );
    }
}

/// Each entry is verified with only the first timestamp, so all timestamps are verified once separately.
#[test]
fn every_timestamp_is_checked_with_several_entries() {
    let fixture = KeyFixture::new();
    let good = fixture.signed_bundle(&payload(b"one"));
    let (entry, stamp) = (good.pointer(ENTRY).unwrap(), &good.pointer(TIMESTAMPS).unwrap()[0]);
    let entries = vec![entry.clone(); 8];
    let stamped = |stamps: Vec<Value>, entries: &[Value]| {
        let mut bundle = good.clone();
        set_field(&mut bundle, TIMESTAMPS, stamps.into());
        set_field(&mut bundle, "/verificationMaterial/tlogEntries", entries.into());
        bundle
    };
    let mut bad = stamp.clone();
    bad["signedTimestamp"] = flip_bit(stamp["signedTimestamp"].as_str().unwrap(), 100);
    for entries in [&entries[..1], &entries] {
        let stamps = vec![stamp.clone(), bad.clone()];
        assert_eq!(outcome(fixture.verify(&stamped(stamps, entries))), Err(Reason::TimestampInvalid));
    }
}

#[test]
fn verified_times_are_sorted_and_listed_once() {
    let fixture = KeyFixture::new();
    let signed = SignedPayload::new(&fixture.garnix, &payload(b"one"));
    let stamps = [1_700_000_000, 1_600_000_000, 1_700_000_000].map(|seconds| {
        fixture.tsa.set_time(Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)));
        signed.timestamp(&fixture.tsa)
    });
    let bundle = with_field(&fixture.bundle(&signed), TIMESTAMPS, json!(stamps));

    let bundle = RawBundle::parse(bundle.to_string().as_bytes()).unwrap();
    let verified =
        verify_signature(&bundle, [(&fixture.garnix.accepted(), &fixture.trust.sigstore)]).unwrap();
    let seconds: Vec<i64> = verified.times().iter().map(|time| time.as_second()).collect();
    assert_eq!(seconds, [1_600_000_000, 1_700_000_000]);
}
