//! Altered records of releases, and release logs that witnesses have signed.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use jiff::Timestamp;
use quorate_bed::image;
use quorate_verify::release_log::ReleaseRecord;
use quorate_verify::tlog::LogPolicy;
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::Value;
use sigstore_types::Checkpoint;

const VECTORS_FILE: &str = "tests/anchor/releases.json";

fn read_vectors() -> Vec<Value> {
    serde_json::from_slice(&fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(VECTORS_FILE)).unwrap())
        .unwrap()
}

fn from_hex(text: &str) -> Vec<u8> {
    HEXLOWER.decode(text.trim_start_matches("sha256:").as_bytes()).unwrap()
}

/// A release has only one record, and a root belongs to only one release.
#[test]
fn altered_records_are_refused() {
    for vector in read_vectors() {
        let record = from_hex(vector["record"].as_str().unwrap());
        let root = ReleaseRecord::parse(&record).unwrap().merkle_root();
        for at in 0..record.len() {
            assert!(ReleaseRecord::parse(&record[..at]).is_err(), "{at}");
            for bit in 0..8 {
                let mut turned = record.clone();
                turned[at] ^= 1 << bit;
                assert!(
                    ReleaseRecord::parse(&turned).map_or(true, |other| other.merkle_root() != root),
                    "{at}"
                );
            }
        }
    }
}

/// A key that signs notes with Ed25519 (C2SP `signed-note`).
struct NoteSigner(String, Ed25519KeyPair);

impl NoteSigner {
    fn new(name: &str) -> Self {
        let key = Ed25519KeyPair::generate_pkcs8(&SystemRandom::new()).unwrap();
        Self(name.to_owned(), Ed25519KeyPair::from_pkcs8(key.as_ref()).unwrap())
    }

    /// A verifier key of this kind, and its ID.
    fn key_and_id(&self, kind: u8) -> (Vec<u8>, Vec<u8>) {
        let key = [&[kind][..], self.1.public_key().as_ref()].concat();
        let id = from_hex(&image::digest(&[self.0.as_bytes(), b"\n", &key].concat()))[..4].to_vec();
        (key, id)
    }

    fn verifier_key(&self, kind: u8) -> String {
        let (key, id) = self.key_and_id(kind);
        format!("{}+{}+{}", self.0, HEXLOWER.encode(&id), STANDARD.encode(key))
    }

    /// A witness signature on a checkpoint. It is invalid if `time` and `signed` differ.
    fn cosign(&self, body: &str, time: u64, signed: u64) -> String {
        let signature = self.1.sign(format!("cosignature/v1\ntime {signed}\n{body}").as_bytes());
        let line = [&self.key_and_id(4).1[..], &time.to_be_bytes(), signature.as_ref()].concat();
        format!("\u{2014} {} {}\n", self.0, STANDARD.encode(line))
    }

    fn sign_as_log(&self, body: &str) -> String {
        let line = [&self.key_and_id(1).1[..], self.1.sign(body.as_bytes()).as_ref()].concat();
        format!("\u{2014} {} {}\n", self.0, STANDARD.encode(line))
    }
}

#[test]
fn a_log_needs_its_quorum_of_witnesses() {
    let log = NoteSigner::new("log.test/app");
    let [one, two, three, four, five] =
        ["one", "two", "three", "four", "five"].map(|name| NoteSigner::new(&format!("{name}.test")));
    let mut file = format!("# Two of one side, and one of the other.\r\n\nlog {}\n", log.verifier_key(1));
    for (name, witness) in [("X1", &one), ("X2", &two), ("X3", &three), ("Y1", &four), ("Y2", &five)] {
        writeln!(file, "witness {name}\t{}  https://{}/", witness.verifier_key(4), witness.0).unwrap();
    }
    file += "group X 2 X1 X2 X3\ngroup Y any Y1 Y2\ngroup both all X Y\nquorum both\n";
    let policy: LogPolicy = file.parse().unwrap();
    assert_eq!(policy.witnesses()[3].url.as_deref(), Some("https://four.test/"));

    let body = format!("log.test/app\n7\n{}\n", STANDARD.encode([7; 32]));
    let note = |lines: &[String]| format!("{body}\n{}{}", log.sign_as_log(&body), lines.concat());
    let saw = |witness: &NoteSigner, time| witness.cosign(&body, time, time);
    let seen = |policy: &LogPolicy, note: &str| {
        policy
            .verify_cosignature_time(&Checkpoint::from_text(note).unwrap())
            .map(|time| time.map(Timestamp::as_second))
    };
    for (lines, expected) in [
        (vec![saw(&one, 10), saw(&two, 20), saw(&four, 30)], Ok(Some(10))),
        (vec![saw(&one, 10), saw(&two, 20), saw(&three, 30), saw(&four, 40), saw(&five, 5)], Ok(Some(20))),
        (vec![saw(&one, 10), saw(&one, 99), saw(&three, 30), saw(&five, 40)], Ok(Some(30))),
        (vec![saw(&one, u64::MAX), saw(&two, u64::MAX), saw(&four, u64::MAX)], Ok(Some(0))),
        (vec![saw(&one, 10), saw(&four, 30)], Err("it lacks: two.test, three.test, five.test")),
        (vec![saw(&one, 10), saw(&two, 20), saw(&three, 30)], Err("it lacks: four.test, five.test")),
        (vec![], Err("too few witnesses")),
        (
            vec![saw(&one, 10), saw(&two, 20), saw(&four, 30), three.cosign(&body, 40, 30)],
            Err("the cosignature of three.test is invalid"),
        ),
    ] {
        match (seen(&policy, &note(&lines)), expected) {
            (Err(why), Err(part)) => assert!(why.contains(part), "{why}"),
            (found, expected) => assert_eq!(found, expected.map_err(str::to_owned)),
        }
    }
    // A log without witnesses, and two policies that accept only other logs.
    let alone: LogPolicy = format!("log {}\nquorum none", log.verifier_key(1)).parse().unwrap();
    assert_eq!(seen(&alone, &note(&[])), Ok(None));
    let other: LogPolicy =
        format!("log {}\nquorum none", NoteSigner::new("log.test/app").verifier_key(1)).parse().unwrap();
    let named: LogPolicy =
        format!("log {}\nquorum none", NoteSigner::new("log.test/other").verifier_key(1)).parse().unwrap();
    for policy in [other, named] {
        assert!(seen(&policy, &note(&[])).unwrap_err().contains("no trusted log signed"));
    }

    let (key, witness) =
        (format!("log {}\n", log.verifier_key(1)), format!("witness a {}\n", one.verifier_key(4)));
    for (text, line, why) in [
        (String::new(), 1, "the file has no log"),
        (key.clone(), 2, "the file has no quorum"),
        (format!("{key}quorum a"), 2, "`a` is not defined"),
        (format!("{key}quorum none\nquorum none"), 3, "a second quorum"),
        (format!("{key}{key}quorum none"), 2, "is listed twice"),
        (format!("{key}{witness}{}", witness.replace(" a ", " b ")), 3, "is listed twice"),
        (format!("{key}{witness}group a any a"), 3, "is already defined"),
        (format!("{key}{witness}group none any a"), 3, "is already defined"),
        (format!("{key}{witness}group b 2 a"), 3, "needs a threshold"),
        (format!("{key}{witness}group b 0 a"), 3, "needs a threshold"),
        (format!("{key}{witness}group b any a a"), 3, "already in a group"),
        (format!("{key}{witness}group b any a\ngroup c any a b"), 4, "already in a group"),
        (format!("{key}{witness}group b any none"), 3, "`none` is not defined"),
        (format!("{key}{witness}group b any"), 3, "not a `log KEY`"),
        (format!("log {}", one.verifier_key(4)), 1, "a log key has type 0x01"),
        (format!("witness a {}", log.verifier_key(1)), 1, "a witness key has type 0x04"),
        (format!("{key}quorum\x0bnone"), 2, "a control character"),
        (format!("{key}Quorum none"), 2, "not a `log KEY`"),
    ] {
        let found = text.parse::<LogPolicy>().unwrap_err();
        assert!(found.line == line && found.problem.contains(why), "{text}: {found}");
    }
    let many: Vec<String> =
        (0..33).map(|n| format!("log {}", NoteSigner::new(&format!("{n}")).verifier_key(1))).collect();
    assert!(many.join("\n").parse::<LogPolicy>().unwrap_err().problem.contains("more than 32 logs"));
}
