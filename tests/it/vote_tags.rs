//! The tags of votes, in registries without the referrers API: tags that appear late, and floods of tags.

use std::ops::Range;

use quorate_bed::{Fault, RegistryOptions, client, image};
use serde_json::Value;

use crate::shop::{AMD64, Release, Run, Shop, build};

const BOTH: [&str; 2] = ["github", "garnix"];

fn open_shop() -> Shop {
    Shop::new(RegistryOptions { referrers: false, ..RegistryOptions::default() })
}

/// The tag with this number, for the amd64 image of a release.
fn vote_tag(release: &Release, slot: &str, number: usize) -> String {
    format!("{}.q-{slot}.{number}", release.images[0].manifest_digest.replace(':', "-"))
}

/// Makes the registry return 404 for all tags of attestations, as if they were new.
fn hide_tags(shop: &Shop) {
    shop.bed.registry.fault(Fault::status(404).method("GET").path("/manifests/sha256-"));
}

/// The paths of the writes to tags that contain `part`, sorted.
fn written_tags(shop: &Shop, part: &str) -> Vec<String> {
    let writes = shop.bed.registry.writes().into_iter().filter(|write| write.path.contains(part));
    let mut tags: Vec<_> = writes.map(|write| write.path.replace("/v2/acme/app/manifests/", "")).collect();
    tags.sort();
    tags
}

/// Copies the first vote of `github` to these tags of a slot.
fn flood(shop: &Shop, release: &Release, slot: &str, numbers: Range<usize>) {
    let vote = client::manifest(&shop.host(), "acme/app", &vote_tag(release, "github", 0)).unwrap().body;
    for tag in numbers.map(|number| vote_tag(release, slot, number)) {
        assert_eq!(
            client::put_manifest(&shop.host(), "acme/app", &tag, image::MANIFEST, &vote).unwrap(),
            201
        );
    }
}

fn dissent(shop: &Shop, release: &Release) -> Run {
    let other = build("amd64", "another result").config_digest;
    shop.attest_as(&release.reference, "basement", AMD64.1, &other, &["--record-dissent"])
}

#[test]
fn attest_waits_for_a_tag_that_appears_late() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    let tag = vote_tag(&release, "github", 0);
    // Two reads come before the write.
    shop.bed.registry.fault(Fault::status(404).method("GET").path(&tag).times(2 + 5));
    let run = shop.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(written_tags(&shop, ".q-"), [tag], "{}", run.stderr);
}

#[test]
fn an_invisible_vote_is_neither_repeated_nor_overwritten() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    let attest = || shop.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(0);
    hide_tags(&shop);
    assert!(attest().stderr.contains("does not return it yet"));
    let logged = shop.bed.log.size();
    assert_eq!(attest().json()["outcome"], "already");
    assert_eq!(shop.bed.log.size(), logged);
    shop.attest(&release, "github", AMD64.1, &["--sequence", "2"]).exits(0);
    assert_eq!(written_tags(&shop, ".q-"), [0, 1].map(|number| vote_tag(&release, "github", number)));

    shop.bed.registry.clear_faults();
    let shared = release.images[0].manifest_digest.replace(':', "-");
    let shared: Value =
        serde_json::from_slice(&client::manifest(&shop.host(), "acme/app", &shared).unwrap().body).unwrap();
    assert_eq!(shared["manifests"].as_array().unwrap().len(), 2);
}

#[test]
fn without_a_folder_for_state_an_invisible_vote_is_an_error() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    shop.write(".local", "a file instead of a folder");
    hide_tags(&shop);
    shop.attest(&release, "github", AMD64.1, &["--timeout", "5"]).exits(3);
    assert!(written_tags(&shop, ".q-").len() <= 1);
}

#[test]
fn a_repeated_copy_and_record_write_each_invisible_tag_once() {
    let (source, target) = (open_shop(), open_shop());
    let policy = source.policy(1);
    let names = format!("repository = \"{}\"\nnames = [\"{}\"]", target.repository(), source.repository());
    let release = source.release("git-1", "hello");
    source.attest_all(&release, &["github"]);
    source
        .write("quorate.toml", policy.replace(&format!("repository = \"{}\"", source.repository()), &names));
    source.quorate(&["key", "generate", "record.key"]).exits(0);
    hide_tags(&target);
    let promote = ["promote", &release.reference, "--to", &target.repository(), "--tag", "1.0.0"];
    for _ in 0..2 {
        source.quorate(&[&promote[..], &["--record", "--key", "record.key"]].concat()).exits(0);
    }
    assert_eq!(
        (written_tags(&target, ".q-github.").len(), written_tags(&target, ".q-record.").len()),
        (2, 1)
    );
    // `verify` only counts the votes that every client sees.
    hide_tags(&source);
    source.quorate(&["verify", &target.at("1.0.0")]).exits(1);
    target.bed.registry.clear_faults();
    source.quorate(&["verify", &target.at("1.0.0")]).exits(0);
}

#[test]
fn a_flood_of_one_vote_hides_neither_the_quorum_nor_a_dissent() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    shop.attest_all(&release, &BOTH);
    let verify = || shop.quorate(&["verify", &release.reference]);
    for slot in ["github", "basement"] {
        flood(&shop, &release, slot, 0..100);
    }
    verify().exits(0);
    shop.quorate(&["promote", &release.reference, "--tag", "1.0.0"]).exits(0);

    // Only its own tag leads to the dissent.
    let shared = release.images[0].manifest_digest.replace(':', "-");
    let index = client::manifest(&shop.host(), "acme/app", &shared).unwrap();
    dissent(&shop, &release).exits(0);
    client::put_manifest(
        &shop.host(),
        "acme/app",
        &shared,
        index.header("content-type").unwrap(),
        &index.body,
    )
    .unwrap();
    assert!(shop.named(&vote_tag(&release, "basement", 100)).is_some());
    verify().exits(1);
}

#[test]
fn a_slot_without_room_for_a_dissent_approves_nothing() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    shop.attest_all(&release, &BOTH);
    flood(&shop, &release, "basement", 0..299);
    shop.quorate(&["verify", &release.reference]).exits(0);
    flood(&shop, &release, "basement", 299..300);
    dissent(&shop, &release).exits(3).says("registry-too-many");
    shop.quorate(&["verify", &release.reference]).exits(3).says("registry-too-many");
}

#[test]
fn a_vote_beyond_the_limit_of_readers_is_not_attached() {
    let shop = open_shop();
    let release = shop.release("git-1", "hello");
    shop.attest_all(&release, &BOTH);
    let vote = client::manifest(&shop.host(), "acme/app", &vote_tag(&release, "github", 0)).unwrap().body;
    // Each is another manifest, about another image.
    for number in 1..=197 {
        let subject = image::digest(number.to_string().as_bytes());
        let junk = String::from_utf8_lossy(&vote).replace(&release.images[0].manifest_digest, &subject);
        let tag = vote_tag(&release, "github", number);
        assert_eq!(
            client::put_manifest(&shop.host(), "acme/app", &tag, image::MANIFEST, junk.as_bytes()).unwrap(),
            201
        );
    }
    let vote_again = || shop.attest(&release, "github", AMD64.1, &["--again"]);
    vote_again().exits(0);
    vote_again().exits(3).says("has 200 attestations");
    shop.quorate(&["verify", &release.reference]).exits(0);
    dissent(&shop, &release).exits(0);
    shop.quorate(&["verify", &release.reference]).exits(3).says("registry-too-many");
}
