//! The tags of votes, in registries without the referrers API: tags that appear late, and floods of tags.

use std::ops::Range;
use std::time::Duration;

use quorate_bed::waiting::with_rising_timeout;
use quorate_bed::{Fault, RegistryOptions, client, image};
use quorate_support::{AMD64, COMMIT, OTHER_COMMIT, ProgramOutput, Release, TestEnv, build_image};
use serde_json::Value;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

fn start_env() -> TestEnv {
    TestEnv::new(RegistryOptions { referrers: false, ..RegistryOptions::default() })
}

/// The tag with this number, for the amd64 image of a release.
fn vote_tag(release: &Release, slot: &str, number: usize) -> String {
    format!("{}.q-{slot}.{number}", release.images[0].manifest_digest.replace(':', "-"))
}

/// Makes the registry return 404 for all tags of attestations, as if they were new.
fn hide_tags(env: &TestEnv) {
    env.bed.registry.add_fault(Fault::manifest_unknown().method("GET").path("/manifests/sha256-"));
}

/// The paths of the writes to tags that contain `part`, sorted.
fn written_tags(env: &TestEnv, part: &str) -> Vec<String> {
    let writes = env.bed.registry.writes().into_iter().filter(|write| write.path.contains(part));
    let mut tags: Vec<_> = writes.map(|write| write.path.replace("/v2/acme/app/manifests/", "")).collect();
    tags.sort();
    tags
}

/// Copies the first vote of `github` to these tags of a slot.
fn flood(env: &TestEnv, release: &Release, slot: &str, numbers: Range<usize>) {
    let vote = client::get_manifest(&env.host(), "acme/app", &vote_tag(release, "github", 0)).unwrap().body;
    for tag in numbers.map(|number| vote_tag(release, slot, number)) {
        assert_eq!(client::put_manifest(&env.host(), "acme/app", &tag, image::MANIFEST, &vote).unwrap(), 201);
    }
}

fn dissent(env: &TestEnv, release: &Release) -> ProgramOutput {
    let other = build_image("amd64", "another result").config_digest;
    env.attest_as(&release.reference, "basement", AMD64.1, &other, &["--record-dissent"])
}

#[test]
fn attest_waits_for_a_tag_that_appears_late() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    let tag = vote_tag(&release, "github", 0);
    // Two reads come before the write.
    env.bed.registry.add_fault(Fault::manifest_unknown().method("GET").path(&tag).times(2 + 5));
    let run = env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(written_tags(&env, ".q-"), [tag], "{}", run.stderr);
}

#[test]
fn an_invisible_vote_is_neither_repeated_nor_overwritten() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    let attest = || env.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(0);
    hide_tags(&env);
    assert!(attest().stderr.contains("does not return it yet"));
    let logged = env.bed.log.size();
    assert_eq!(attest().json()["outcome"], "already");
    assert_eq!(env.bed.log.size(), logged);
    env.attest(&release, "github", AMD64.1, &["--sequence", "2"]).exits(0);
    assert_eq!(written_tags(&env, ".q-"), [0, 1].map(|number| vote_tag(&release, "github", number)));

    env.bed.registry.clear_faults();
    let shared = release.images[0].manifest_digest.replace(':', "-");
    let shared: Value =
        serde_json::from_slice(&client::get_manifest(&env.host(), "acme/app", &shared).unwrap().body)
            .unwrap();
    assert_eq!(shared["manifests"].as_array().unwrap().len(), 2);
}

#[test]
fn without_a_folder_for_state_an_invisible_vote_is_an_error() {
    with_rising_timeout(|seconds| {
        let env = start_env();
        let release = env.assemble_candidate("git-1", "hello");
        std::fs::remove_dir_all(env.path(".local")).unwrap();
        env.write(".local", "a file instead of a folder");
        hide_tags(&env);
        env.attest(&release, "github", AMD64.1, &["--timeout", &format!("{seconds}s")]).exits(3);

        let (tag, written) = (vote_tag(&release, "github", 0), written_tags(&env, ".q-"));
        assert!(written.is_empty() || written == [tag.as_str()], "{written:?}");

        // With a folder for state, at most one read would follow after a third of the time.
        let requests = env.bed.registry.requests().into_iter().filter(|request| request.path.ends_with(&tag));
        let mut reads = requests.skip_while(|request| !request.is_write()).skip(1).map(|read| read.started);
        // The wait begins between the first read and the second.
        reads.nth(1).is_some_and(|begun| {
            reads.filter(|read| *read > begun + Duration::from_secs(seconds) / 3).count() > 1
        })
    });
}

#[test]
fn a_repeated_copy_and_record_write_each_invisible_tag_once() {
    let (source, target) = (start_env().with_any_version(), start_env());
    let policy = source.policy_text(1);
    let names = format!("repository = \"{}\"\nnames = [\"{}\"]", target.repository(), source.repository());
    let release = source.assemble_candidate("git-1", "hello");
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
    source.quorate(&["verify", &target.reference("1.0.0")]).exits(1);
    target.bed.registry.clear_faults();
    source.quorate(&["verify", &target.reference("1.0.0")]).exits(0);
}

#[test]
fn a_flood_of_one_vote_hides_neither_the_quorum_nor_a_dissent() {
    let env = start_env().with_any_version();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    let verify = || env.quorate(&["verify", &release.reference]);
    for slot in ["github", "basement"] {
        flood(&env, &release, slot, 0..100);
    }
    verify().exits(0);
    env.quorate(&["promote", &release.reference, "--tag", "1.0.0"]).exits(0);

    // Only its own tag leads to the dissent.
    let shared = release.images[0].manifest_digest.replace(':', "-");
    let index = client::get_manifest(&env.host(), "acme/app", &shared).unwrap();
    dissent(&env, &release).exits(0);
    client::put_manifest(
        &env.host(),
        "acme/app",
        &shared,
        index.header("content-type").unwrap(),
        &index.body,
    )
    .unwrap();
    assert!(env.tag_digest(&vote_tag(&release, "basement", 100)).is_some());
    verify().exits(1);
}

#[test]
fn a_slot_without_room_for_a_dissent_approves_nothing() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    flood(&env, &release, "basement", 0..1_099);
    env.quorate(&["verify", &release.reference]).exits(0);
    flood(&env, &release, "basement", 1_099..1_100);
    dissent(&env, &release).exits(3).notes("error: the registry request failed (registry-too-many)");
    env.quorate(&["verify", &release.reference]).exits(3).fails_with("registry-too-many");
}

#[test]
fn at_the_limit_of_attest_a_dissent_leaves_earlier_releases_verifiable() {
    let env = start_env();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    let vote = client::get_manifest(&env.host(), "acme/app", &vote_tag(&release, "github", 0)).unwrap().body;
    // Each is another manifest, about another image.
    let fill = |numbers: Range<usize>| {
        for number in numbers {
            let subject = image::digest(number.to_string().as_bytes());
            let junk = String::from_utf8_lossy(&vote).replace(&release.images[0].manifest_digest, &subject);
            let tag = vote_tag(&release, "github", number);
            let status =
                client::put_manifest(&env.host(), "acme/app", &tag, image::MANIFEST, junk.as_bytes());
            assert_eq!(status.unwrap(), 201);
        }
    };
    let vote_again = || env.attest(&release, "github", AMD64.1, &["--again"]);
    let verify = || env.quorate(&["verify", &release.reference]);

    fill(1..98);
    assert!(!vote_again().exits(0).stderr.contains("attestations"));
    vote_again().exits(0).notes("has 100 attestations").notes("org.opencontainers.image.revision");

    fill(100..198);
    vote_again().exits(0);
    vote_again().exits(3).fails_with("has 200 attestations");
    verify().exits(0);

    let other = build_image("amd64", "another result").config_digest;
    let other_commit = ["--record-dissent", "--commit", OTHER_COMMIT];
    let by_digest = format!("{}@{}", env.repository(), release.digest);
    env.attest_as(&by_digest, "basement", AMD64.1, &other, &other_commit).exits(0);
    verify().exits(0);
    env.quorate(&["promote", &release.reference, "--tag", "latest", "--expect-commit", COMMIT]).exits(0);

    // With the vote of `garnix` and the dissent, the image has 1,000 attestations.
    fill(199..998);
    verify().exits(0);
    fill(998..999);
    verify().exits(3).fails_with("registry-too-many");
}
