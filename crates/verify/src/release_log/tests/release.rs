//! Records of releases.
//!
//! `tests/anchor/releases.json` has records and their roots, for other implementations. This file computes them a
//! second time, from the format in `release_log/release.rs` and with the tree of the test bed.

use std::fs;

use data_encoding::HEXLOWER;
use quorate_bed::{Tree, image, leaf_hash};
use quorate_types::oci::{Digest, Repository};
use serde_json::{Value, json};

use super::{edit_votes, judge};
use crate::policy::tests::samples::{SampleImage, sample_policy};
use crate::policy::{AgreementLevel, PlatformRow, ReleaseExpectations};
use crate::release_log::release::{ReleaseRecord, ReleaseRecordError, hash_image_leaf};
use crate::tlog::merkle;

const VECTORS_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/anchor/releases.json");

fn read_vectors() -> Vec<Value> {
    serde_json::from_slice(&fs::read(VECTORS_FILE).unwrap()).unwrap()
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

fn parse_vector(release: &Value) -> Result<ReleaseRecord, ReleaseRecordError> {
    ReleaseRecord::parse(&from_hex(&compute_record_and_root(release).0))
}

#[test]
fn generated_vectors_are_current() {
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
    // Other tests read the file meanwhile.
    let is_stale = read_vectors() != vectors;
    if is_stale && std::env::var("UPDATE_GENERATED").is_ok_and(|value| value == "1") {
        fs::write(VECTORS_FILE, text).unwrap();
    }
    assert_eq!(read_vectors(), vectors, "run `UPDATE_GENERATED=1 cargo test --lib generated`");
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
        let stated = |name: &str| vector[name].as_str().filter(|text| !text.is_empty());
        assert_eq!((release.git_ref(), release.target()), (stated("ref"), stated("target")));
        assert!(release.contains_image(release.index_digest()));
        let images = vector["images"].as_object().unwrap();
        assert_eq!(release.images().len(), images.len());
        for (system, image) in release.images() {
            assert!(release.contains_image(image.manifest) && !release.contains_image(image.config));
            let nar_hash = format!("sha256:{:x}", image.nar_hash);
            let output = [image.manifest.to_string(), image.config.to_string(), nar_hash];
            assert_eq!(
                output,
                ["manifest", "config", "narHash"].map(|hash| images[system][hash].as_str().unwrap())
            );
        }
    }
}

#[test]
fn a_record_has_each_leaf_once_and_in_order() {
    let record = from_hex(read_vectors()[1]["record"].as_str().unwrap());
    let (mut leaves, mut rest) = (Vec::new(), &record[..]);
    while let Some((length, _)) = rest.split_first_chunk() {
        let (leaf, after) = rest.split_at(2 + usize::from(u16::from_be_bytes(*length)));
        leaves.push(leaf);
        rest = after;
    }
    let [release, one, other] = leaves[..] else { panic!("{} leaves", leaves.len()) };
    assert!(ReleaseRecord::parse(&[release, one, other].concat()).is_ok());
    for wrong in [[release, other, one], [release, one, one], [one, release, other], [&record, &[0], &[]]] {
        assert!(ReleaseRecord::parse(&wrong.concat()).is_err());
    }
}

#[test]
fn a_record_fits_a_log_entry_and_has_no_control_characters() {
    let mut vector = read_vectors().remove(0);
    let mut parse_with_ref = |git_ref: &str| {
        vector["ref"] = git_ref.into();
        parse_vector(&vector).map(|release| release.to_bytes().len())
    };
    let longest = "a".repeat(65_535 - parse_with_ref("").unwrap());

    assert_eq!(parse_with_ref(&longest), Ok(65_535));
    assert_eq!(parse_with_ref(&format!("{longest}a")), Err(ReleaseRecordError));
    assert_eq!(parse_with_ref("refs/tags/\u{1b}[2J"), Err(ReleaseRecordError));
}

#[test]
fn two_results_of_one_build_are_a_contradiction() {
    let vector = &read_vectors()[1];
    let of = |change: &dyn Fn(&mut Value)| {
        let mut release = vector.clone();
        change(&mut release);
        parse_vector(&release).unwrap()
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
        (
            &|r| {
                (r["commit"], r["images"][system]["narHash"], r["index"]) =
                    ("1".repeat(40).into(), other(), other());
            },
            false,
        ),
        (
            &|r| {
                (r["target"], r["images"][system]["narHash"], r["index"]) =
                    ("debug".into(), other(), other());
            },
            false,
        ),
    ] {
        let other = of(change);
        assert_ne!(other.merkle_root(), release.merkle_root());
        assert_eq!(
            (release.contradicts(&other, agree), other.contradicts(&release, agree)),
            (contradicts, contradicts)
        );
    }
}

#[test]
fn only_a_quorum_on_each_platform_gives_a_record() {
    let policy = sample_policy("quorum = 2", "");
    assert_eq!(ReleaseRecord::from_verdict(&judge(&policy, "app", "1 main")), None);

    // A check of one platform approves it, even if another platform lacks votes.
    for (have, is_recorded) in [(2, true), (1, false)] {
        let mut verdict = judge(&policy, "app", "1 main main");
        let system = Some("aarch64-linux".parse().unwrap());
        verdict.platforms.push(PlatformRow { system, have, ..verdict.platforms[0].clone() });
        assert_eq!(ReleaseRecord::from_verdict(&verdict).is_some(), is_recorded);
    }
}

/// A builder signs this hash for a contract before the record exists.
#[test]
fn a_vote_gives_the_hash_of_its_leaf_in_the_record() {
    let image = edit_votes(SampleImage::new("app", &["1 main main"]), |vote| {
        vote.build.source_uri = Some("https://github.com/acme/app.git".to_owned());
        vote.build.target = Some("app-image".to_owned());
    });
    let verdict = image.verdict(&sample_policy("quorum = 2", ""), &ReleaseExpectations::default());
    let release = ReleaseRecord::from_verdict(&verdict).unwrap();
    let voted = hash_image_leaf(image.evidence.attestations[0].statement()).unwrap();

    let (first_leaf, hashes) = release.first_leaf_and_image_hashes();
    assert_eq!(hashes, [voted]);
    assert_eq!(merkle::tree_hash(&[merkle::hash_leaf(&first_leaf), voted]), release.merkle_root());

    let dissent = SampleImage::new("app", &["1 !main"]);
    assert_eq!(hash_image_leaf(dissent.evidence.attestations[0].statement()), None);
}
