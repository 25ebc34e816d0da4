//! Hints that must fit the cause. Each test also has the usual cause, which keeps its hint.

use quorate_bed::image::{Image, digest};
use quorate_bed::{CannedResponse, Fault, FaultAction};
use quorate_support::TestEnv;
use serde_json::{Value, json};

#[test]
fn a_version_that_follows_a_branch_needs_no_git_tag() {
    let env = TestEnv::start().with_one_platform().with_rules(
        "tag = [{ name = '3.1.0-SNAPSHOT', rule = 'newest', refs = ['refs/heads/main'] }, \
         { name = '1.*', rule = 'immutable' }, { name = 'latest', rule = 'newest' }]",
    );
    let build = env.approved_ref("refs/heads/main", "10");

    assert_eq!(env.promote(&build, &["--tag", "3.1.0-SNAPSHOT"]).exits(0).stderr, "");
    env.promote(&build, &["--tag", "1.4.2,latest"]).exits(0).notes("`git checkout v1.4.2`");
}

#[test]
fn an_attestation_of_buildkit_is_no_dropped_platform() {
    for (os, architecture, repair) in [
        ("unknown", "unknown", "use the index of `quorate assemble`"),
        ("linux", "arm64", "list the dropped platform in `optional`"),
    ] {
        let env = TestEnv::start().with_one_platform();
        env.approved_version("1.0.0", "10");
        let other = Image::build(os, architecture, None, &[("other", b"other", 0o644)]);
        other.push(&env.host(), "acme/app", "other").unwrap();
        let mut index: Value = serde_json::from_slice(&env.read_manifest("git-10")).unwrap();
        let mut child = index["manifests"][0].clone();
        child["digest"] = other.manifest_digest.into();
        child["size"] = other.manifest.len().into();
        child["platform"] = json!({ "os": os, "architecture": architecture });
        index["manifests"].as_array_mut().unwrap().push(child);
        env.put_index("latest", index.to_string().as_bytes());

        let promoted = env.promote(&env.approved_version("1.1.0", "20"), &[]).exits(0).notes(repair);
        assert_eq!(promoted.stderr.contains("`optional"), os == "linux", "{}", promoted.stderr);
    }
}

#[test]
fn a_list_with_too_many_tags_needs_no_other_login() {
    let env = TestEnv::start().with_one_platform();
    let release = env.approved_version("1.0.0", "10");
    let tags: Vec<_> = (0..=100_000).map(|number| format!("t{number}")).collect();
    let too_long = CannedResponse::status(200).body("application/json", json!({ "tags": tags }).to_string());

    for (fault, hint) in [
        (Fault::new(FaultAction::Status(too_long)), "hint: delete tags that you no longer need"),
        (Fault::status(403), "hint: run the same command again, with a login that can list tags"),
    ] {
        env.bed.registry.clear_faults();
        env.bed.registry.add_fault(fault.path("tags/list"));
        env.promote(&release, &[]).exits(3).notes(hint);
    }
}

#[test]
fn status_advises_no_promotion_if_the_policy_refuses_the_git_ref_of_all_votes() {
    let env = TestEnv::start().with_one_platform().with_rules("refs = ['refs/tags/v*']");
    let read_next = || env.quorate(&["status", "-o", "json"]).exits(0).json()["next"].clone();
    let candidate = env.candidate_with_one_vote("refs/heads/main", "10");
    assert_eq!(read_next(), Value::Null);

    env.vote(&candidate, "garnix", "refs/tags/v1.0.0", "10");
    assert!(read_next().as_str().unwrap().starts_with(&format!("quorate promote {}", candidate.reference)));
}

#[test]
fn assemble_sends_an_archive_to_push() {
    let env = TestEnv::start().with_one_platform();
    let assemble = |image: &str| env.quorate(&["assemble", &env.reference("git-1"), image]).exits(2);

    for archive in ["amd64.tar", "./amd64.tar.gz", "docker-archive:amd64"] {
        assemble(archive).notes("must be pushed first, with `quorate push`");
    }
    assemble("app:amd64").notes("names no registry host");

    env.push("amd64.tar", "amd64", "named like an archive");
    env.quorate(&["assemble", &env.reference("git-1"), &env.reference("amd64.tar")]).exits(0);
}

#[test]
fn a_reason_of_several_lines_is_refused_for_its_line_breaks() {
    let env = TestEnv::start();
    let check = |reason: &str| {
        let config = digest(b"config");
        env.set_rules(&format!("[[image.withdrawn]]\nconfigs = ['{config}']\nreason = \"{reason}\""));
        env.quorate(&["policy", "check", "quorate.toml"])
    };
    check("broken\\nbadly").exits(2).notes("without line breaks");
    check("broken").exits(0);
}
