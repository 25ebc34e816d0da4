//! Records of releases, and release logs that witnesses have signed.
//!
//! `anchor/releases.json` has records and their roots, for other implementations. This file computes them a
//! second time, from the format in `crates/verify/src/anchor/release.rs` and with the tree of the test bed.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use jiff::Timestamp;
use quorate::anchor::ReleaseRecord;
use quorate::oci::{Digest, Repository};
use quorate::policy::AgreementLevel;
use quorate::tlog::{InclusionProof, LogPolicy, SignedCheckpoint};
use quorate_bed::{RekorV2, Tree, image, leaf_hash};
use ring::rand::SystemRandom;
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};
use sigstore_types::Checkpoint;

const VECTORS_FILE: &str = "tests/anchor/releases.json";

fn read_vectors() -> Vec<Value> {
    serde_json::from_slice(&fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join(VECTORS_FILE)).unwrap())
        .unwrap()
}

fn from_hex(text: &str) -> Vec<u8> {
    HEXLOWER.decode(text.trim_start_matches("sha256:").as_bytes()).unwrap()
}

fn with_length(text: &[u8]) -> Vec<u8> {
    [&u16::try_from(text.len()).unwrap().to_be_bytes()[..], text].concat()
}

/// The record and the root of the release in a vector.
fn compute_record_and_root(release: &Value) -> (String, String) {
    let text = |name: &str| release[name].as_str().unwrap();
    let build = [
        from_hex(&image::digest(text("repository").as_bytes())),
        release["sequence"].as_u64().unwrap().to_be_bytes().to_vec(),
        with_length(&from_hex(text("commit"))),
        with_length(text("source").as_bytes()),
        with_length(text("target").as_bytes()),
    ]
    .concat();
    let images = release["images"].as_object().unwrap();
    let count = u16::try_from(images.len()).unwrap().to_be_bytes();
    let index = from_hex(text("index"));
    let place = from_hex(&image::digest(text("place").as_bytes()));
    let quorum = u16::try_from(release["quorum"].as_u64().unwrap()).unwrap().to_be_bytes();
    let mut leaves = vec![
        [&[1][..], &build, &index, &place, &count, &quorum, &with_length(text("ref").as_bytes())].concat(),
    ];
    for (system, image) in images {
        let mut leaf = [vec![2], from_hex(&image::digest(&build))].concat();
        for hash in ["manifest", "config", "narHash"] {
            leaf.extend(from_hex(image[hash].as_str().unwrap()));
        }
        leaves.push([leaf, with_length(system.as_bytes())].concat());
    }
    let mut tree = Tree::default();
    for leaf in &leaves {
        tree.add(leaf_hash(leaf));
    }
    let record: Vec<u8> = leaves.iter().flat_map(|leaf| with_length(leaf)).collect();
    (HEXLOWER.encode(&record), format!("sha256:{}", HEXLOWER.encode(&tree.root())))
}

#[test]
#[ignore = "it replaces the data"]
fn write_vectors() {
    let systems = ["aarch64-linux", "armv7l-linux", "i686-linux", "riscv64-linux", "x86_64-linux"];
    let (short, long) = ("5f1c2d9e8b7a6f5e4d3c2b1a09f8e7d6c5b4a392", "0a".repeat(32));
    let cases = [
        ("ghcr.io/acme/app", 1_763_700_000, short, "git+https://github.com/acme/app", "refs/tags/v1.4.2"),
        ("ghcr.io/acme/app", 1_763_700_000, short, "git+https://github.com/acme/app", "refs/heads/main"),
        ("registry.example:5000/a/b", 0, &long, "", ""),
        ("ghcr.io/acme/app", u64::MAX, short, "", "refs/tags/größer"),
        ("ghcr.io/acme/app", 1, &long, "git+ssh://git@example.org/app", "refs/heads/a"),
    ];
    let vectors: Vec<Value> = (1..)
        .zip(cases)
        .map(|(count, (repository, sequence, commit, source, git_ref))| {
            let digest = |what: &str| image::digest(format!("{count} {what}").as_bytes());
            let images = systems.iter().take(count).map(|system| {
                let hash = |what: &str| digest(&format!("{what} {system}"));
                let image =
                    json!({ "manifest": hash("manifest"), "config": hash("config"), "narHash": hash("nar") });
                ((*system).to_owned(), image)
            });
            let mut release = json!({
                "repository": repository, "sequence": sequence, "commit": commit, "source": source,
                "target": if count == 1 { "app-image" } else { "" }, "index": digest("index"), "place": "registry.example/released/app", "quorum": count, "ref": git_ref,
                "images": images.collect::<serde_json::Map<_, _>>(),
            });
            let (record, root) = compute_record_and_root(&release);
            (release["record"], release["root"]) = (record.into(), root.into());
            release
        })
        .collect();
    let text = serde_json::to_string_pretty(&vectors).unwrap() + "\n";
    fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join(VECTORS_FILE), text).unwrap();
}

#[test]
fn records_have_the_content_and_the_root_of_a_release() {
    let vectors = read_vectors();
    assert!(vectors.len() >= 5);
    for vector in vectors {
        let (record, root) = (vector["record"].as_str().unwrap(), vector["root"].as_str().unwrap());
        assert_eq!(compute_record_and_root(&vector), (record.to_owned(), root.to_owned()));
        let release = ReleaseRecord::parse(&from_hex(record)).unwrap();
        assert_eq!(release.merkle_root().to_string(), root);
        let name: Repository = vector["repository"].as_str().unwrap().parse().unwrap();
        let other: Repository = "r.example/other".parse().unwrap();
        assert!(release.has_name_in(&[&other, &name].into_iter().collect()));
        assert!(!release.has_name_in(&[&other].into_iter().collect()));
        assert!(
            release.is_tagged_in(&vector["place"].as_str().unwrap().parse().unwrap())
                && !release.is_tagged_in(&other)
        );
        assert_eq!(u64::from(release.quorum()), vector["quorum"].as_u64().unwrap());
        assert_eq!(release.sequence(), vector["sequence"]);
        assert_eq!(release.commit().as_str(), vector["commit"]);
        assert_eq!(release.index_digest().to_string(), vector["index"].as_str().unwrap());
        assert_eq!(release.git_ref().unwrap_or_default(), vector["ref"]);
        let images = vector["images"].as_object().unwrap();
        assert_eq!(release.images().len(), images.len());
        for (system, image) in release.images() {
            let nar_hash = format!("sha256:{:x}", image.nar_hash);
            let output = [image.manifest.to_string(), image.config.to_string(), nar_hash];
            assert_eq!(
                output,
                ["manifest", "config", "narHash"].map(|hash| images[system][hash].as_str().unwrap())
            );
        }
    }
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
        assert!(ReleaseRecord::parse(&[&record[..], &[0]].concat()).is_err());
    }
    // Two images in the wrong order, and one of them twice.
    let record = from_hex(read_vectors()[1]["record"].as_str().unwrap());
    let (mut leaves, mut rest) = (Vec::new(), &record[..]);
    while let Some((length, _)) = rest.split_first_chunk() {
        let (leaf, after) = rest.split_at(2 + usize::from(u16::from_be_bytes(*length)));
        leaves.push(leaf);
        rest = after;
    }
    let [release, one, other] = leaves[..] else { panic!("{} leaves", leaves.len()) };
    assert!(ReleaseRecord::parse(&[release, one, other].concat()).is_ok());
    for wrong in [[release, other, one], [release, one, one], [one, release, other]] {
        assert!(ReleaseRecord::parse(&wrong.concat()).is_err());
    }
}

#[test]
fn two_results_of_one_build_are_a_contradiction() {
    let vector = &read_vectors()[1];
    let of = |change: &dyn Fn(&mut Value)| {
        let mut release = vector.clone();
        change(&mut release);
        ReleaseRecord::parse(&from_hex(&compute_record_and_root(&release).0)).unwrap()
    };
    let release = of(&|_| {});
    let other = || Value::from(Digest::of(b"other").to_string());
    let (system, agree) = ("armv7l-linux", AgreementLevel::Build);
    for (change, contradicts) in [
        (
            &(|r: &mut Value| (r["images"][system]["narHash"], r["index"]) = (other(), other()))
                as &dyn Fn(&mut Value),
            true,
        ),
        (&|r| (r["images"][system]["config"], r["index"]) = (other(), other()), true),
        // An index has only one content, so two records of one index are no contradiction.
        (&|r| r["images"][system]["narHash"] = other(), false),
        // Another compression, git ref or index.
        (&|r| r["images"][system]["manifest"] = other(), false),
        (&|r| r["ref"] = "refs/tags/v1".into(), false),
        (&|r| r["index"] = other(), false),
        // Releases of another commit or another target.
        (&|r| (r["commit"], r["images"][system]["narHash"]) = ("1".repeat(40).into(), other()), false),
        (&|r| (r["target"], r["images"][system]["narHash"]) = ("debug".into(), other()), false),
    ] {
        let other = of(change);
        assert_ne!(other.merkle_root(), release.merkle_root());
        assert_eq!(
            (release.contradicts(&other, agree), other.contradicts(&release, agree)),
            (contradicts, contradicts)
        );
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
        assert!(found.line == line && found.why.contains(why), "{text}: {found}");
    }
    let many: Vec<String> =
        (0..33).map(|n| format!("log {}", NoteSigner::new(&format!("{n}")).verifier_key(1))).collect();
    assert!(many.join("\n").parse::<LogPolicy>().unwrap_err().why.contains("more than 32 logs"));
}

#[test]
fn a_proof_is_valid_for_one_entry_only() {
    let (log, mut tree) = (RekorV2::start(), Tree::default());
    let entries: Vec<String> = (0..7).map(|number| format!("entry {number}")).collect();
    for entry in &entries {
        log.add(entry);
        tree.add(leaf_hash(entry.as_bytes()));
    }
    let policy: LogPolicy = format!("log {}\nquorum none", log.verifier_key()).parse().unwrap();
    for (index, entry) in (0..).zip(&entries) {
        let path = tree.inclusion_proof(index).into_iter().map(Digest::from_bytes).collect();
        let written =
            InclusionProof::new(index, path, SignedCheckpoint::parse(&log.checkpoint()).unwrap()).to_string();
        let proof: InclusionProof = written.parse().unwrap();
        assert_eq!(proof.to_string(), written);
        assert_eq!(policy.verify_cosignature_time(proof.checkpoint()), Ok(None));
        for other in &entries {
            assert_eq!(proof.proves_inclusion_of(other.as_bytes()), other == entry, "{index} {other}");
        }
        // With another index, and with an additional line that is not signed.
        let moved = written.replace(&format!("index {index}"), &format!("index {}", index ^ 1));
        assert!(!moved.parse::<InclusionProof>().unwrap().proves_inclusion_of(entry.as_bytes()));
        let more = written.replacen("index", "extra YQ==\nindex", 1);
        assert!(more.parse::<InclusionProof>().unwrap().proves_inclusion_of(entry.as_bytes()));
        for (from, to, why) in [
            ("@v1", "@v2", "first line"),
            ("index ", "index 0", "`index` line"),
            ("index ", "index -", "`index` line"),
            ("\n\n", "\n", "a hash is malformed"),
            ("\n\n", "\nAAAA\n\n", "a hash is malformed"),
            ("\n\n", &format!("{}\n\n", format!("\n{}", STANDARD.encode([0; 32])).repeat(65)), "malformed"),
            ("\n\u{2014}", "\n-", "checkpoint is malformed"),
        ] {
            let error = written.replacen(from, to, 1).parse::<InclusionProof>().unwrap_err().to_string();
            assert!(error.contains(why), "{from:?} {to:?}: {error}");
        }
    }
    let error = "c2sp.org/tlog-proof@v1\nindex 0\n".parse::<InclusionProof>().unwrap_err();
    assert!(error.to_string().contains("checkpoint is missing"), "{error}");
}
