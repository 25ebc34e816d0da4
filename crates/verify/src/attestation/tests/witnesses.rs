//! Cosignatures of witnesses on the checkpoints in a bundle.

use std::num::NonZeroUsize;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_bed::RekorV2;
use quorate_types::reason::Reason;
use serde_json::Value;
use sigstore_types::Checkpoint;

use super::certificate_fixture::{CertificateFixture, Services, github_signer};
use super::edits::{ENTRY, with_field};
use super::outcomes::{Mismatches, TestTrust, load_trust, verify_bundle};
use super::samples::payload;
use crate::attestation::witness::WitnessError;
use crate::attestation::{LogKey, SigstoreTrust, TransparencyRequirement, Witness, WitnessQuorum};
use crate::policy::tests::samples::sample_witness;

#[test]
fn a_trust_may_want_witnesses() {
    let fixture = CertificateFixture::new();
    let before = fixture.signed_bundle(&payload(b"before there were any"), Services::New);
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
    let good = fixture.signed_bundle(&payload(b"one"), Services::New);
    let mut table = Mismatches::default();
    let mut row = |what: &str, bundle: &Value, trust: &TestTrust, expected| {
        table.compare(what, verify_bundle(bundle, &[(&job, trust)]), expected);
    };
    let all: Vec<&String> = keys.iter().collect();
    let (short, holds) = (Err(Reason::LogUnwitnessed), Ok(()));
    row("nobody asks", &good, &TestTrust::from_root(&root), holds);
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
    let later = fixture.signed_bundle(&payload(b"two"), Services::New);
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
    let both = fixture.signed_bundle(&payload(b"one"), Services::Both);
    row("a second log without any", &both, &of(1, &all), short);

    // A log is not its own witness.
    let witness = fixture.new.key_as_witness();
    let witnesses = WitnessQuorum::new(NonZeroUsize::MIN, vec![witness.parse().unwrap()]).unwrap();
    let own = TransparencyRequirement::Rekor { logs: NonZeroUsize::MIN, witnesses };
    let refused = SigstoreTrust::new(root.to_string().as_bytes(), own).unwrap_err();
    assert!(refused.to_string().contains("has the key of a log"), "{refused}");
}

#[test]
fn a_rejection_names_the_missing_witnesses() {
    let fixture = CertificateFixture::new();
    let present = fixture.new.add_witness("witness.test/present");
    let absent = ["witness.test/a", "witness.test/b"].map(|name| RekorV2::start().add_witness(name));
    let known = absent.iter().chain([&present]).map(|key| key.parse().unwrap()).collect();
    let witnesses = WitnessQuorum::new(NonZeroUsize::new(2).unwrap(), known).unwrap();
    let transparency = TransparencyRequirement::Rekor { logs: NonZeroUsize::MIN, witnesses };
    let trust = load_trust(&fixture.trusted_root(&[]), transparency);

    let (bundle, key) = fixture.key_signed_bundle(&payload(b"one"), Services::New);
    let (reason, detail) = verify_bundle(&bundle, &[(&key, &trust)]).unwrap_err();
    assert_eq!(reason, Reason::LogUnwitnessed);
    assert!(detail.contains("2 of 3") && detail.ends_with("witness.test/a, witness.test/b"), "{detail}");
}

#[test]
fn a_cosignature_proves_its_time() {
    let log = RekorV2::start();
    let checkpoint = || Checkpoint::from_text(&log.checkpoint()).unwrap();
    let (unwitnessed, start) = (checkpoint(), Timestamp::now().as_second());
    let witness: Witness = log.add_witness("witness.test").parse().unwrap();

    let time = witness.cosigned_at(&checkpoint()).unwrap().as_second();
    assert!((start..=Timestamp::now().as_second()).contains(&time), "{time}");
    assert_eq!(witness.cosigned_at(&unwitnessed), None);
}

#[test]
fn a_log_has_signed_only_its_unchanged_checkpoint() {
    let log = RekorV2::start();
    let key: LogKey = log.verifier_key().parse().unwrap();
    let has_signed = |note: &str| key.has_signed(&Checkpoint::from_text(note).unwrap());

    assert!(has_signed(&log.checkpoint()));
    assert!(!has_signed(&log.checkpoint().replace("\n0\n", "\n1\n")));
}

#[test]
fn a_quorum_has_up_to_32_witnesses() {
    for (count, expected) in [(32, None), (33, Some(WitnessError::TooMany))] {
        let names = (0..count).map(|number| format!("witness.test/{number}"));
        let keys = names.map(|name| sample_witness(&name, &name).parse().unwrap()).collect();
        assert_eq!(WitnessQuorum::new(NonZeroUsize::MIN, keys).err(), expected);
    }
}
