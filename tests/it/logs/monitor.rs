//! `monitor`: finds signatures in the name of builders that belong to no approved image.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, thread};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::Compression;
use flate2::write::GzEncoder;
use jiff::{SignedDuration, Timestamp};
use quorate_bed::{
    Auth, Bystander, CannedResponse, ClosedPort, Fault, FaultAction, Registry, RegistryOptions, RekorV1,
    RekorV2, client, image, keyless_root,
};
use quorate_support::waiting::poll_until;
use quorate_support::{AMD64, ProgramOutput, Release, TestEnv, clean_command};
use quorate_types::oci::Digest;
use quorate_types::oci::media_type;
use serde_json::{Value, json};

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

/// Runs `quorate monitor` with the log of the test environment. Signatures without an image are
/// searched for twice, one second apart.
fn monitor(env: &TestEnv, more: &[&str]) -> ProgramOutput {
    let log = format!("{}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let usual = ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &log, "-o", "json"];
    env.quorate(&[&usual[..], more].concat())
}

/// A test environment after its first run.
fn start_monitored_env() -> TestEnv {
    let env = TestEnv::start();
    let first = monitor(&env, &["--first"]).exits(0).json();
    assert_eq!((&first["outcome"], &first["logs"][0]["state"]), (&"clear".into(), &"begun".into()));
    env
}

fn list_findings(document: &Value) -> Vec<(&str, &str)> {
    let findings = document["findings"].as_array().unwrap().iter();
    findings.map(|one| (one["what"].as_str().unwrap(), one["builder"].as_str().unwrap())).collect()
}

#[test]
fn releases_are_accounted_for_and_a_theft_is_found() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    let clear = monitor(&env, &[]).exits(0).json();
    assert_eq!((&clear["outcome"], &clear["totals"]["accounted"]), (&"clear".into(), &4.into()));
    assert_eq!((&clear["logs"][0]["from"], &clear["logs"][0]["to"]), (&0.into(), &4.into()));

    // An attacker has the key of `garnix`, and signs a build that is not pushed yet.
    let stolen = ["--sequence", "1763700001", "--no-attach", "--vote-out", "bundle.json", "-o", "json"];
    let signed = env.attest(&release, "garnix", AMD64.1, &stolen).exits(0).stdout;
    let found = monitor(&env, &[]).exits(1).fails_with("1 found").json();
    assert_eq!(list_findings(&found), [("unknown", "garnix")]);
    assert_eq!(
        (&found["findings"][0]["index"], &found["findings"][0]["operator"]),
        (&4.into(), &"Garnix".into())
    );
    // The attacker cannot hide the signature behind a tag without an image.
    env.push("zzz", AMD64.0, "junk");
    env.bed.registry.add_fault(Fault::status(200).method("GET").path("/v2/acme/app/manifests/zzz"));
    // The signature stays a finding until it is recorded.
    let state = fs::read_to_string(env.path("state.json")).unwrap();
    env.write("state.json", state.replace("\"looked\": \"20", "\"looked\": \"19"));
    assert_eq!(list_findings(&monitor(&env, &[]).exits(1).json()), [("unknown", "garnix")]);
    // A finding is reported once, and again only if the report failed.
    env.write(
        "tell",
        "#!/bin/sh\nn=0; while [ -e told.$n ]; do n=$((n + 1)); done\ncat >told.$n\ntest -e reached\n",
    );
    fs::set_permissions(env.path("tell"), fs::Permissions::from_mode(0o755)).unwrap();
    let telling = ["--notify-program", "./tell", "--metrics", "quorate.prom"];
    monitor(&env, &telling).exits(1).fails_with("`./tell` failed");
    env.write("reached", "");
    monitor(&env, &telling).exits(1);
    monitor(&env, &telling).exits(1);
    let told: Value = serde_json::from_slice(&fs::read(env.path("told.1")).unwrap()).unwrap();
    assert_eq!(list_findings(&told), [("unknown", "garnix")]);
    assert!(!env.path("told.2").exists());
    let metrics = fs::read_to_string(env.path("quorate.prom")).unwrap();
    assert!(metrics.contains("quorate_monitor_findings{what=\"unknown\"} 1\n"), "{metrics}");
    // The signature of a revoked key is no finding, because it cannot be a vote.
    let policy = env.read_policy();
    let revoked = policy.replace("name = \"garnix\"\n", "name = \"garnix\"\nrevoked = \"compromised\"\n");
    assert_ne!(revoked, policy);
    env.write("revoked.toml", revoked);
    let state = fs::read(env.path("state.json")).unwrap();
    monitor(&env, &["--policy", "revoked.toml"]).exits(0);
    env.write("state.json", state);
    env.write("ours.json", signed);
    assert_eq!(monitor(&env, &["--signature-list", "ours.json"]).exits(0).json()["totals"]["accounted"], 1);
    monitor(&env, &[]).exits(0);
}

#[test]
fn a_failed_notification_does_not_show_the_secret_in_its_url() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    let stolen = ["--no-attach", "--vote-out", "bundle.json"];
    env.attest(&release, "garnix", AMD64.1, &stolen).exits(0);

    let server = &env.bed.registry;
    let url = format!("http://{}/hooks/s3cret", server.host());
    let notify = |url: &str| monitor(&env, &["--notify-url", url]).exits(1);

    let closed = ClosedPort::reserve();
    let mut runs = vec![
        notify(&format!("http://{}/hooks/s3cret", closed.host()))
            .fails_with("service-unreachable")
            .notes("refused"),
    ];
    for status in [404, 501] {
        let page = CannedResponse::status(status).body("text/plain", "no channel at /hooks/s3cret");
        server.clear_faults();
        server.add_fault(Fault::new(FaultAction::Status(page)).method("POST").path("/hooks/s3cret"));
        runs.push(notify(&url).fails_with(&format!("answered {status}: no channel at /***/***")));
    }

    let bystander = Bystander::start();
    let (host, name) = (bystander.reserved_host(), bystander.host().replace("127.0.0.1", "localhost"));
    for (url, cause) in [
        (format!("http://{host}/hooks/s3cret"), "`--plain-http 0.0.0.0`"),
        (format!("ftp://{host}/hooks/s3cret"), "is not https"),
        (format!("https://me:s3cret@{host}"), "contains a login"),
        (format!("{host}/hooks/s3cret"), "relative URL without a base"),
        (format!("{name}/hooks/s3cret"), "it has no host"),
    ] {
        runs.push(monitor(&env, &["--notify-url", &url]).exits(2).notes(cause));
    }
    bystander.assert_not_contacted();
    let variables =
        ["NOTIFY_URL", "SOURCE_URI", "INVOCATION", "REBUILD_CACHE"].map(|name| format!("QUORATE_{name}"));
    let variables = variables.each_ref().map(|name| (name.as_str(), url.as_str()));
    runs.extend(
        ["monitor", "rebuild", "attest"]
            .map(|command| env.quorate_with(&[command, "--help"], &variables).exits(0)),
    );

    for run in runs {
        assert!(
            !run.stderr.contains("s3cret") && !run.stdout.contains("s3cret"),
            "{}{}",
            run.stdout,
            run.stderr
        );
    }
}

/// Regular releases must not cause findings, or operators stop reading them.
#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_a_hundred_releases_are_no_finding() {
    let env = start_monitored_env();
    let (mut accounted, mut entries) = (0, 0);
    for ten in 0..10 {
        let images: Vec<_> = (0..10)
            .map(|one| {
                let tag = format!("{ten}.{one}");
                (env.reference(&tag), env.push(&tag, AMD64.0, &tag).config_digest)
            })
            .collect();
        thread::scope(|scope| {
            for builder in TWO_BUILDERS {
                let (env, images) = (&env, &images);
                scope.spawn(move || {
                    for (image, config) in images {
                        env.attest_as(image, builder, AMD64.1, config, &[]).exits(0);
                    }
                });
            }
        });
        let run = monitor(&env, &[]).exits(0).json();
        assert_eq!(run["totals"]["waiting"], 0, "{run}");
        accounted += run["totals"]["accounted"].as_u64().unwrap();
        entries += run["totals"]["entries"].as_u64().unwrap();
    }
    assert_eq!((accounted, entries), (200, 200));
}

#[test]
fn an_uncorroborated_vote_becomes_a_finding_after_a_while() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    let waiting = monitor(&env, &[]).exits(0).json();
    assert_eq!(waiting["totals"]["waiting"], 1);
    assert!(waiting["open"][0]["image"].as_str().unwrap().starts_with(&env.repository()));
    let alone = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&alone), [("alone", "garnix")]);
    // A vote on another commit does not corroborate it.
    env.attest(&release, "github", AMD64.1, &["--commit", quorate_support::OTHER_COMMIT]).exits(0);
    assert_eq!(list_findings(&monitor(&env, &["--agree-within", "1ms"]).exits(1).json()).len(), 2);
    env.attest(&release, "basement", AMD64.1, &[]).exits(0);
    let left = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&left), [("alone", "github")]);
    // A second vote on the other commit corroborates the last finding.
    env.attest(&release, "garnix", AMD64.1, &["--commit", quorate_support::OTHER_COMMIT]).exits(0);
    monitor(&env, &["--agree-within", "1ms"]).exits(0);
}

/// Only a vote on the same build corroborates another one.
#[test]
fn a_vote_for_another_build_of_the_same_commit_is_uncorroborated() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    env.attest(&release, "garnix", AMD64.1, &["--sequence", "1999999999"]).exits(0);
    let found = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(
        (list_findings(&found), &found["totals"]["accounted"]),
        (vec![("alone", "garnix")], &4.into())
    );
}

/// A vote that the policy does not count corroborates no other.
#[test]
fn a_vote_of_a_revoked_key_corroborates_no_other() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    let policy = env.read_policy();
    let revoked = policy.replace("name = \"github\"\n", "name = \"github\"\nrevoked = \"compromised\"\n");
    assert_ne!(revoked, policy);
    env.write_policy(revoked);
    let found = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&found), [("alone", "garnix"); 2]);
}

#[test]
fn builders_agree_on_what_the_policy_requires() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    let other = "sha256-5Kmxn6K2Of3Vf0mOI/23MKpcECZAhY2JlgKBj6vwylw=";
    let policy = env.read_policy();
    let image = policy.replacen("quorum = 2\n", "quorum = 2\nagree = \"image\"\n", 1);
    assert_ne!(image, policy);
    env.write("image.toml", image);
    let by_image = ["--policy", "image.toml", "--nar-hash", other];
    env.attest(&release, "garnix", AMD64.1, &by_image).exits(0);
    let state = fs::read(env.path("state.json")).unwrap();
    let found = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&found).len(), 2);
    env.write("state.json", state);
    // Votes that are too old for `verify` still corroborate each other.
    let image = fs::read_to_string(env.path("image.toml")).unwrap();
    env.write("image.toml", image.replacen("quorum = 2\n", "quorum = 2\nverify_max_age = \"1s\"\n", 1));
    poll_until("the votes are too old", || {
        let verdict =
            env.quorate(&["verify", &release.reference, "--policy", "image.toml", "-o", "json"]).json();
        quorate_support::describe_cell(&verdict, "linux/amd64", "garnix") == "rejected too-old"
    });
    let agreed = monitor(&env, &["--policy", "image.toml", "--agree-within", "1ms"]).exits(0).json();
    assert_eq!(agreed["totals"]["accounted"], 2);
}

/// An attacker signs more with a stolen key than one run can search for.
#[test]
fn no_signature_is_skipped_if_there_are_too_many() {
    let env = start_monitored_env();
    let key = fs::read_to_string(env.path("garnix.key.pub")).unwrap();
    let key: String = key.lines().filter(|line| !line.starts_with("-----")).collect();
    let digests: Vec<Digest> = (0..1001_u32).map(|number| Digest::of(&number.to_be_bytes())).collect();
    for digest in &digests {
        let digest = STANDARD.encode(digest.as_bytes());
        let signature = json!({ "content": digest, "verifier": { "publicKey": { "rawBytes": key } } });
        let of = json!({ "data": { "algorithm": "SHA2_256", "digest": digest }, "signature": signature });
        let entry =
            json!({ "apiVersion": "0.0.2", "kind": "hashedrekord", "spec": { "hashedRekordV002": of } });
        env.bed.log.add(&entry.to_string());
    }
    // A first run with too many signatures stores no state.
    fs::rename(env.path("state.json"), env.path("before.json")).unwrap();
    monitor(&env, &["--first", "--from", "0"]).exits(1);
    assert!(!env.path("state.json").exists());
    fs::rename(env.path("before.json"), env.path("state.json")).unwrap();
    for _ in 0..2 {
        let found = monitor(&env, &[]).exits(1).json();
        assert_eq!((list_findings(&found).len(), &found["logs"][0]["from"]), (1000, &0.into()));
        assert_eq!(found["totals"]["unread"], 1);
    }
    let all: Vec<String> = digests.iter().map(Digest::to_string).collect();
    env.write("record", all.join("\n"));
    assert_eq!(monitor(&env, &["--signature-list", "record"]).exits(0).json()["totals"]["accounted"], 1001);
    assert_eq!(monitor(&env, &[]).exits(0).json()["logs"][0]["from"], 1001);
}

/// A registry that lists votes late, or that fails during the second search.
#[test]
fn incomplete_answers_of_a_registry_cause_no_findings() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    let empty = json!({ "schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": [] });
    let empty = CannedResponse::status(200).body(media_type::INDEX, empty.to_string());
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(empty)).path("/referrers/"));
    env.attest_all(&release, &TWO_BUILDERS);
    assert_eq!(monitor(&env, &[]).exits(0).json()["totals"]["accounted"], 4);
    env.bed.registry.clear_faults();

    let stolen = ["--sequence", "1763700001", "--no-attach", "--vote-out", "bundle.json"];
    env.attest(&release, "garnix", AMD64.1, &stolen).exits(0);
    // Each search lists the tags twice.
    env.bed.registry.add_fault(Fault::status(503).path("/v2/acme/app/tags/").skip(2));
    assert_eq!(monitor(&env, &[]).exits(3).json()["open"][0]["what"], "unread");
    env.bed.registry.clear_faults();
    assert_eq!(list_findings(&monitor(&env, &[]).exits(1).json()), [("unknown", "garnix")]);
}

/// Other errors do not hide a finding.
#[test]
fn findings_are_reported_despite_other_errors() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    let stolen = ["--no-attach", "--vote-out", "bundle.json", "-o", "json"];
    let signed = env.attest(&release, "garnix", AMD64.1, &stolen).exits(0).json();
    let run = monitor(&env, &["--metrics", "no/folder/quorate.prom"]).exits(1).fails_with("1 found");
    assert_eq!(list_findings(&run.json()), [("unknown", "garnix")]);
    assert!(run.stderr.contains("cannot write `no/folder/quorate.prom`"), "{}", run.stderr);
    // A record as text editors and shells save it.
    let message = signed["message"].as_str().unwrap();
    let state = fs::read(env.path("state.json")).unwrap();
    for record in [format!("\u{feff}{message}\r\n"), message.to_uppercase(), format!("\u{feff}{signed}")] {
        env.write("state.json", &state);
        env.write("record", record);
        monitor(&env, &["--signature-list", "record"]).exits(0);
    }
}

#[test]
fn wrong_options_and_damaged_states_are_refused() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    monitor(&env, &[]).exits(0);
    let checkpoint = env.bed.log.checkpoint();
    env.write("other.txt", checkpoint.replacen("\n4\n", "\n3\n", 1));
    monitor(&env, &["--checkpoint", "other.txt"]).exits(2).fails_with("no log of the policy signed it");
    monitor(&env, &["--log-url", &format!("other.test={}", env.bed.log.url())])
        .exits(2)
        .fails_with("has no log `other.test`");
    monitor(&env, &["--timeout", "1s"]).exits(2).fails_with("`--timeout` must be longer than `--settle`");
    // A damaged state is not used as the history of the log.
    let mut state: Value = serde_json::from_slice(&fs::read(env.path("state.json")).unwrap()).unwrap();
    state["trees"][0]["nodes"][0] = image::digest(b"other").into();
    env.write("state.json", state.to_string());
    monitor(&env, &[]).exits(2).fails_with("does not match its checkpoint");
}

#[test]
fn a_log_with_two_histories_is_found() {
    let env = start_monitored_env();
    let (one, two) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&one, &TWO_BUILDERS);
    monitor(&env, &[]).exits(0);
    let state = fs::read(env.path("state.json")).unwrap();

    let kept = env.bed.log.entry(1);
    env.bed.log.replace(1, &env.bed.log.entry(2));
    env.attest_all(&two, &TWO_BUILDERS);
    let split = monitor(&env, &[]).exits(1).json();
    let log = &split["logs"][0];
    assert_eq!((&log["state"], &log["from"], &log["to"]), (&"split".into(), &4.into(), &8.into()));
    // Both checkpoints are signed, so they prove that the log has two histories.
    assert!(log["before"].as_str().unwrap().lines().nth(1) == Some("4"), "{log}");
    assert!(log["checkpoint"].as_str().unwrap().lines().nth(1) == Some("8"), "{log}");
    assert_eq!(split["totals"]["accounted"], 0, "no entry of such a log is trusted");

    // With the checkpoints of this run, another run finds this, too, even without a state.
    env.write("theirs.json", split.to_string());
    env.bed.log.replace(1, &kept);
    monitor(&env, &[]).exits(0);
    for known in [true, false] {
        if !known {
            fs::remove_file(env.path("state.json")).unwrap();
        }
        let told = monitor(&env, &["--first", "--checkpoint", "theirs.json"]).exits(1).json();
        assert_eq!(told["logs"][0]["state"], "split");
    }
    env.write("ours.txt", env.bed.log.checkpoint());
    monitor(&env, &["--first", "--checkpoint", "ours.txt"]).exits(0);
    env.bed.log.roll_back(5);
    let shrunk = monitor(&env, &[]).exits(1).json();
    assert_eq!(shrunk["logs"][0]["state"], "shrunk");
    // Without a state, nothing shows that entries are missing. With the older
    // state, five entries are not fewer.
    env.write("state.json", state);
    assert_eq!(monitor(&env, &[]).json()["logs"][0]["state"], "read");
    fs::remove_file(env.path("state.json")).unwrap();
    monitor(&env, &[]).exits(3).fails_with("no saved state");
}

#[test]
fn unread_entries_are_no_finding_and_are_read_later() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    for path in ["/api/v2/checkpoint", "/api/v2/tile/entries/"] {
        env.bed.log.add_fault(Fault::status(500).path(path));
        let unread = monitor(&env, &[]).exits(3).json();
        assert_eq!((&unread["outcome"], &unread["logs"][0]["state"]), (&"unread".into(), &"unread".into()));
        env.bed.log.clear_faults();
    }
    // A run that is killed stores no progress.
    let state = fs::read(env.path("state.json")).unwrap();
    env.bed.log.add_fault(Fault::new(FaultAction::Hang).path("/api/v2/tile/entries/"));
    let log = format!("{}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let mut killed = env.command(&["monitor", "--state", "state.json", "--log-url", &log]).spawn().unwrap();
    while !env.bed.log.requests().iter().any(|request| request.path.contains("/tile/entries/")) {
        thread::sleep(Duration::from_millis(10));
    }
    killed.kill().unwrap();
    killed.wait().unwrap();
    env.bed.log.clear_faults();
    assert_eq!(fs::read(env.path("state.json")).unwrap(), state);

    env.bed.registry.add_fault(Fault::status(503).path("/v2/acme/app/tags/"));
    let unread = monitor(&env, &[]).exits(3).json();
    assert_eq!((&unread["outcome"], &unread["open"][0]["what"]), (&"unread".into(), &"unread".into()));
    env.bed.registry.clear_faults();
    // One image that cannot be read does not block the others.
    env.push("junk", AMD64.0, "junk");
    env.bed.registry.add_fault(Fault::status(503).path("/v2/acme/app/manifests/junk"));
    assert_eq!(monitor(&env, &[]).exits(0).json()["totals"]["accounted"], 4);
}

#[test]
fn a_log_whose_key_ended_while_it_was_down_is_read_once_more() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &["--no-attach", "--vote-out", "bundle.json"]).exits(0);
    env.bed.log.add_fault(Fault::status(500).path("/api/v2/checkpoint"));
    monitor(&env, &[]).exits(3);
    env.bed.log.clear_faults();
    let read = |name: &str| -> Value { serde_json::from_slice(&fs::read(env.path(name)).unwrap()).unwrap() };
    let last: Timestamp = read("state.json")["time"].as_str().unwrap().parse().unwrap();
    let mut root = read("root.json");
    let end = last + SignedDuration::from_millis(1);
    root["tlogs"][0]["publicKey"]["validFor"]["end"] = end.to_string().into();
    env.write("root.json", root.to_string());
    let found = monitor(&env, &[]).exits(1).json();
    assert_eq!(
        (list_findings(&found), &found["logs"][0]["state"]),
        (vec![("unknown", "garnix")], &"read".into())
    );
    // Later signatures of the log are not trusted.
    assert_eq!(monitor(&env, &[]).exits(1).json()["logs"], json!([]));
}

/// The vote of a stolen key on one image is attached to another image that the builders approved.
#[test]
fn a_vote_counts_only_on_the_image_that_it_is_about() {
    let env = start_monitored_env();
    let (host, good) = (env.host(), env.push("good", AMD64.0, "good"));
    let evil = env.push("evil", AMD64.0, "evil").config_digest;
    for builder in TWO_BUILDERS {
        env.attest_as(&env.reference("good"), builder, AMD64.1, &good.config_digest, &[]).exits(0);
    }
    let stolen = ["--no-attach", "--vote-out", "stolen.json"];
    env.attest_as(&env.reference("evil"), "garnix", AMD64.1, &evil, &stolen).exits(0);
    let bundle = fs::read(env.path("stolen.json")).unwrap();

    let read = |path: &str| -> Value {
        let answer = client::get(&host, &format!("/v2/acme/app/{path}"), None).unwrap();
        serde_json::from_slice(&answer.body).unwrap()
    };
    let listed = read(&format!("referrers/{}", good.manifest_digest));
    let mut carrier = read(&format!("manifests/{}", listed["manifests"][0]["digest"].as_str().unwrap()));
    let digest = image::digest(&bundle);
    let upload = format!("/v2/acme/app/blobs/uploads/?digest={digest}");
    client::send(&host, "POST", &upload, &[], &bundle).unwrap();
    let layer = &mut carrier["layers"][0];
    (layer["digest"], layer["size"]) = (digest.into(), bundle.len().into());
    layer.as_object_mut().unwrap().remove("data");
    let carrier = carrier.to_string();
    let put = client::put_manifest(
        &host,
        "acme/app",
        &image::digest(carrier.as_bytes()),
        image::MANIFEST,
        carrier.as_bytes(),
    );
    assert_eq!(put.unwrap(), 201);
    let found = monitor(&env, &[]).exits(1).json();
    assert_eq!(
        (list_findings(&found), &found["totals"]["accounted"]),
        (vec![("unknown", "garnix")], &2.into())
    );
}

#[test]
fn it_runs_until_it_is_terminated() {
    let env = start_monitored_env();
    let log = format!("{}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let every = ["monitor", "--state", "state.json", "--log-url", &log, "-o", "json", "--every", "1s"];
    let mut command = env.command(&[&every[..], &["--status", "127.0.0.1:0"]].concat());
    let mut running = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let mut output = String::new();
    BufReader::new(running.stderr.as_mut().unwrap()).read_line(&mut output).unwrap();
    let status = output.trim().strip_prefix("status: listening on ").unwrap();
    let get = |path| client::get(status, path, None).unwrap();
    // Each run prints one line, after it has updated the status pages.
    let mut printed = BufReader::new(running.stdout.take().unwrap()).lines().map(Result::unwrap);
    let mut lines: Vec<String> = printed.by_ref().take(2).collect();
    assert_eq!(["/healthz", "/", "/other"].map(|path| get(path).status), [200, 200, 404]);
    let metrics = String::from_utf8(get("/metrics").body).unwrap();
    assert!(metrics.contains("quorate_monitor_findings{what=\"unknown\"} 0\n"), "{metrics}");
    assert!(clean_command("kill").arg(running.id().to_string()).status().unwrap().success());
    lines.extend(printed);
    ProgramOutput::wait_for(running).exits(0);
    let (last, runs) = lines.split_last().unwrap();
    assert_eq!(serde_json::from_str::<Value>(last).unwrap()["outcome"], "ended", "{last}");
    for run in runs {
        assert_eq!(serde_json::from_str::<Value>(run).unwrap()["outcome"], "clear", "{run}");
    }
    assert!(runs.len() >= 2, "{runs:?}");
}

#[test]
fn a_log_is_read_from_the_given_entry() {
    let env = TestEnv::new(RegistryOptions::default());
    // Entries of others, more than one tile.
    for number in 0..700 {
        env.bed.log.add(&format!("{{\"kind\":\"of another\",\"number\":{number}}}"));
    }
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &["--no-attach", "--vote-out", "bundle.json"]).exits(0);
    for (from, found) in [("0", 1), ("300", 1), ("700", 1), ("701", 0), ("9999", 0)] {
        let _ = fs::remove_file(env.path("state.json"));
        let run = monitor(&env, &["--first", "--from", from]).exits(i32::from(found > 0)).json();
        assert_eq!(list_findings(&run).len(), found, "{from}");
        assert_eq!(run["logs"][0]["from"], from.parse::<u64>().unwrap().min(701), "{from}");
    }
    env.write("state.json", "{}");
    monitor(&env, &[]).exits(2).fails_with("state.json");
    let policy = env.read_policy();
    env.write_policy(policy + "\n[trust.default]\ntransparency = \"timestamp\"\n");
    monitor(&env, &[]).exits(2).fails_with("requires no log entries");
}

/// `cosign trusted-root create` writes no URL if it has only a key.
#[test]
fn a_log_without_a_url_is_named_by_its_id() {
    let env = TestEnv::start();
    let mut root = env.bed.trusted_root();
    root["tlogs"][0].as_object_mut().unwrap().remove("baseUrl");
    env.write("root.json", root.to_string());
    let at = format!("{}={}", root["tlogs"][0]["logId"]["keyId"].as_str().unwrap(), env.bed.log.url());
    env.quorate(&["monitor", "--state", "state.json", "--first", "--log-url", &at]).exits(0);
}

/// A test environment whose trusted root has a Rekor v1, and these logs.
fn start_env_with_v1(rekor: &RekorV1, logs: &[&RekorV2]) -> TestEnv {
    let env = TestEnv::start();
    env.write("root.json", keyless_root(logs, &[rekor], &[&env.bed.tsa], &[]).to_string());
    env
}

/// Runs `monitor` with the URL of a Rekor v1.
fn monitor_v1(env: &TestEnv, rekor: &RekorV1, more: &[&str]) -> ProgramOutput {
    let log = format!("{}={}", rekor.name(), rekor.url());
    let usual = ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &log, "-o", "json"];
    env.quorate(&[&usual[..], more].concat())
}

#[test]
fn a_rekor_v1_with_too_many_new_entries_is_searched() {
    let rekor = RekorV1::start();
    let env = start_env_with_v1(&rekor, &[]);
    let (release, url) = (env.assemble_candidate("git-1", "1"), rekor.url());
    let here = ["--rekor-url", url.as_str(), "--rekor-version", "1"];
    env.attest(&release, "github", AMD64.1, &here).exits(0);
    monitor_v1(&env, &rekor, &["--first"]).exits(0);
    env.attest(&release, "garnix", AMD64.1, &here).exits(0);
    rekor.add_foreign_entries(20_001);
    let stolen =
        [&here[..], &["--sequence", "1763700001", "--no-attach", "--vote-out", "bundle.json"]].concat();
    env.attest(&release, "garnix", AMD64.1, &stolen).exits(0);
    let found = monitor_v1(&env, &rekor, &[]).exits(1).json();
    assert_eq!(
        (list_findings(&found), &found["logs"][0]["state"]),
        (vec![("unknown", "garnix")], &"searched".into())
    );
    // The vote of `github` is older than the first run, and that of `garnix` agrees with it.
    assert_eq!((&found["totals"]["accounted"], &found["logs"][0]["from"]), (&1.into(), &1001.into()));
    // Known entries are not reported again.
    rekor.add_foreign_entries(20_001);
    let again = monitor_v1(&env, &rekor, &[]).exits(1).json();
    assert_eq!(
        (again["totals"]["found"].as_u64(), &again["logs"][0]["state"]),
        (Some(1), &"searched".into())
    );
    // The state after a search in an index that did not have these entries yet.
    let mut state: Value = serde_json::from_slice(&fs::read(env.path("state.json")).unwrap()).unwrap();
    (state["open"], state["searched"]) = (json!([]), STANDARD.encode([0; 16]).into());
    env.write("state.json", state.to_string());
    rekor.add_foreign_entries(20_001);
    assert_eq!(list_findings(&monitor_v1(&env, &rekor, &[]).exits(1).json()), [("unknown", "garnix")]);
    // With few new entries, the log is read again.
    rekor.add_foreign_entries(5);
    assert_eq!(monitor_v1(&env, &rekor, &[]).exits(1).json()["logs"][0]["state"], "read");
}

#[test]
fn large_entries_of_a_rekor_v1_are_read() {
    let rekor = RekorV1::start();
    let env = start_env_with_v1(&rekor, &[]);
    monitor_v1(&env, &rekor, &["--first"]).exits(0);
    rekor.add_foreign_entries(3);
    rekor.add(&"x".repeat(3 << 20));
    rekor.add_foreign_entries(3);
    let read = monitor_v1(&env, &rekor, &[]).exits(0).json();
    assert_eq!((&read["logs"][0]["state"], &read["totals"]["entries"]), (&"read".into(), &7.into()));
}

#[test]
fn a_policy_may_accept_only_rekor_v2() {
    let (rekor, log) = (RekorV1::start(), RekorV2::start());
    let env = start_env_with_v1(&rekor, &[&log]);
    let release = env.assemble_candidate("git-1", "1");
    let (v1, v2) = (rekor.url(), log.url());
    env.attest(&release, "github", AMD64.1, &["--rekor-url", &v1, "--rekor-version", "1"]).exits(0);
    env.attest(&release, "garnix", AMD64.1, &["--rekor-url", &v2]).exits(0);
    let votes = |policy: &str| {
        let verdict = env.quorate(&["verify", &release.reference, "--policy", policy, "-o", "json"]).exits(1);
        let verdict = verdict.json();
        ["github", "garnix"].map(|builder| quorate_support::describe_cell(&verdict, "linux/amd64", builder))
    };
    assert_eq!(votes("quorate.toml"), ["counted", "counted"]);
    let policy = env.policy_text(2) + "\n[trust.default]\ntransparency = \"rekor-v2\"\n";
    env.write("v2.toml", policy);
    assert_eq!(votes("v2.toml"), ["rejected log-unknown", "counted"]);
    // `monitor` does not need the Rekor v1 of the trusted root.
    let at = format!("{}={v2}", log.origin());
    let monitor = |policy: &str| {
        let state = format!("{policy}.json");
        env.quorate(&[
            "monitor",
            "--policy",
            policy,
            "--state",
            &state,
            "--log-url",
            &at,
            "--first",
            "-o",
            "json",
        ])
    };
    let read = monitor("v2.toml").exits(0).json();
    assert_eq!(read["logs"].as_array().unwrap().len(), 1);
    let unread = monitor("quorate.toml").exits(3).json();
    assert_eq!(unread["logs"][1]["state"], "unread");
}

/// The ID of such a log has the form of a Rekor v1.
#[test]
fn a_rekor_v2_with_an_ecdsa_key_is_read() {
    let log = RekorV2::start_ecdsa();
    let env = TestEnv::start();
    env.write("root.json", keyless_root(&[&log], &[], &[&env.bed.tsa], &[]).to_string());
    let url = log.url();
    let at = format!("{}={url}", log.origin());
    let monitor = |more: &[&str]| {
        let usual = ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &at, "-o", "json"];
        env.quorate(&[&usual[..], more].concat())
    };
    monitor(&["--first"]).exits(0);
    let release = env.assemble_candidate("git-1", "1");
    for builder in TWO_BUILDERS {
        env.attest(&release, builder, AMD64.1, &["--rekor-url", &url]).exits(0);
    }
    assert_eq!(monitor(&[]).exits(0).json()["totals"]["accounted"], 2);
}

#[test]
fn a_known_rekor_v2_that_returns_404_is_not_skipped_as_a_rekor_v1() {
    let log = RekorV2::start_ecdsa();
    let env = TestEnv::start();
    env.write("root.json", keyless_root(&[&log], &[], &[&env.bed.tsa], &[]).to_string());
    env.write_policy(env.policy_text(2) + "\n[trust.default]\ntransparency = \"rekor-v2\"\n");
    let at = format!("{}={}", log.origin(), log.url());
    let usual = ["monitor", "--state", "state.json", "--log-url", &at, "-o", "json"];
    let first = [&usual[..], &["--first"]].concat();
    log.add_fault(Fault::status(404));
    let unread = env.quorate(&[&usual[..5], &["--first"]].concat()).exits(3).stdout;
    assert!(unread.contains("no log responds as one\n  hint: check the address"), "{unread}");
    log.clear_faults();
    env.quorate(&first).exits(0);
    log.add_fault(Fault::status(404));
    assert_eq!(env.quorate(&usual).exits(3).json()["logs"][0]["state"], "unread");
}

/// Logs are frozen once or twice a year. Witnesses do not cosign the last checkpoint. Later, the log is switched off.
#[test]
fn frozen_logs_are_read_to_their_end_and_then_skipped() {
    let env = TestEnv::start();
    let witness = env.bed.log.add_witness("witness.test");
    let trust = format!("\n[trust.default]\nwitnesses = 1\nwitness_keys = [\"{witness}\"]\n");
    env.write_policy(env.policy_text(2) + &trust);
    monitor(&env, &["--first"]).exits(0);
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &["--no-attach", "--vote-out", "bundle.json"]).exits(0);
    // No witness has seen the last entries.
    let state = fs::read(env.path("state.json")).unwrap();
    env.bed.log.freeze();
    let unseen = monitor(&env, &[]).exits(3).json();
    assert!(
        unseen["logs"][0]["error"]["message"].as_str().unwrap().contains("too few witnesses"),
        "{unseen}"
    );
    let mut root: Value = serde_json::from_slice(&fs::read(env.path("root.json")).unwrap()).unwrap();
    root["tlogs"][0]["publicKey"]["validFor"]["end"] = Timestamp::now().to_string().into();
    env.write("root.json", root.to_string());
    assert_eq!(list_findings(&monitor(&env, &[]).exits(1).json()), [("unknown", "garnix")]);
    env.bed.log.add_fault(Fault::status(404));
    assert_eq!(monitor(&env, &[]).exits(1).json()["logs"], json!([]));
    // A log that does not respond is an error for a week after the end of its key.
    for (days, code) in [(1, 3), (8, 0)] {
        env.write("state.json", &state);
        let end = Timestamp::now() - SignedDuration::from_hours(24 * days);
        root["tlogs"][0]["publicKey"]["validFor"]["end"] = end.to_string().into();
        env.write("root.json", root.to_string());
        let mut older: Value = serde_json::from_slice(&state).unwrap();
        older["time"] = (end - SignedDuration::from_hours(1)).to_string().into();
        env.write("state.json", older.to_string());
        monitor(&env, &[]).exits(code);
    }
}

#[test]
fn a_frozen_log_is_still_asked_and_only_its_silence_is_excused() {
    let env = start_monitored_env();
    let log = &env.bed.log;
    log.freeze();
    monitor(&env, &[]).exits(0);

    log.add_fault(Fault::status(404));
    assert_eq!(monitor(&env, &[]).exits(0).json()["logs"], json!([]));
    log.clear_faults();

    log.thaw();
    let release = env.assemble_candidate("git-late", "late");
    env.attest(&release, "garnix", AMD64.1, &["--no-attach", "--vote-out", "bundle.json"]).exits(0);
    assert_eq!(list_findings(&monitor(&env, &[]).exits(1).json()), [("unknown", "garnix")]);
}

#[test]
fn a_log_that_cannot_be_read_is_an_error_only_while_its_key_is_valid() {
    const P384: &str = "MHYwEAYHKoZIzj0CAQYFK4EEACIDYgAEreeUXNRm/AkELvGdkyXyRaUGL7utEkj0rJ3jGyuqX9tefop/\
                        uHJzm+28HZKiFjvzsMvtvM790yEPH+nxARrc4GWnN097jwUifSYiyiiUN297UPEn6+7Rn9O/Rs1yC/hQ";
    let env = start_monitored_env();
    let root: Value = serde_json::from_slice(&fs::read(env.path("root.json")).unwrap()).unwrap();
    let other = RekorV2::start();
    other.add_fault(Fault::status(404));
    let mut silent = keyless_root(&[&other], &[], &[], &[])["tlogs"][0].take();
    silent["baseUrl"] = other.url().into();
    let mut unsupported = silent.clone();
    unsupported["publicKey"] = json!({"rawBytes": P384, "keyDetails": "PKIX_ECDSA_P384_SHA_384"});
    let (past, future) = ("2020-01-01T00:00:00Z", "2100-01-01T00:00:00Z");
    let periods = [
        (json!({"start": future}), 0),
        (json!({"start": past, "end": "2021-01-01T00:00:00Z"}), 0),
        (json!({"start": past}), 3),
    ];
    for (period, code) in periods {
        for mut log in [silent.clone(), unsupported.clone()] {
            log["publicKey"]["validFor"] = period.clone();
            let mut root = root.clone();
            root["tlogs"].as_array_mut().unwrap().push(log);
            env.write("root.json", root.to_string());
            monitor(&env, &[]).exits(code);
        }
    }
}

#[test]
fn the_state_is_saved_while_a_log_is_read() {
    let env = start_monitored_env();
    for number in 0..70_000 {
        env.bed.log.add(&format!("{{\"number\":{number}}}"));
    }
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &["--no-attach", "--vote-out", "bundle.json"]).exits(0);
    env.bed.log.add_fault(Fault::status(500).path("/tile/entries/x000/270"));
    env.bed.log.add_fault(Fault::status(500).path("/tile/entries/270"));
    let unread = monitor(&env, &[]).exits(3).json();
    assert_eq!((&unread["logs"][0]["state"], &unread["logs"][0]["to"]), (&"unread".into(), &65_536.into()));
    env.bed.log.clear_faults();
    env.bed.log.clear_requests();
    let rest = monitor(&env, &[]).exits(1).json();
    assert_eq!(
        (list_findings(&rest), &rest["logs"][0]["from"]),
        (vec![("unknown", "garnix")], &65_536.into())
    );
    assert!(env.bed.log.request_count() < 40);
    let state = fs::read_to_string(env.path("state.json")).unwrap();
    assert!(state.contains("monitor-state.v1"), "older versions can read it");
}

/// A tiled log may use gzip even if the request does not accept it (C2SP `tlog-tiles`).
#[test]
fn compressed_files_of_a_log_are_read() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &TWO_BUILDERS);
    let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
    gzip.write_all(env.bed.log.checkpoint().as_bytes()).unwrap();
    let answer = CannedResponse::status(200).header("Content-Encoding", "gzip");
    let answer = answer.body("text/plain", gzip.finish().unwrap());
    env.bed.log.add_fault(Fault::new(FaultAction::Status(answer)).path("/checkpoint"));
    assert_eq!(monitor(&env, &[]).exits(0).json()["totals"]["accounted"], 4);
}

/// Like the example in `docs/guides/monitor.md`, but one `attest` fails.
#[test]
fn the_output_of_a_failed_attest_is_a_record() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.bed.registry.add_fault(Fault::status(403).method("PUT"));
    let failed = env.attest(&release, "garnix", AMD64.1, &["-o", "json"]).exits(3).stdout;
    env.bed.registry.clear_faults();
    assert_eq!(list_findings(&monitor(&env, &[]).exits(1).json()), [("unknown", "garnix")]);
    env.write("signed.json", failed);
    monitor(&env, &["--signature-list", "signed.json"]).exits(0);
}

#[test]
fn a_release_that_waits_for_its_copy_is_explained() {
    let env = start_monitored_env();
    let public = format!("repository = \"{0}-public\"\nnames = [\"{0}\"]", env.repository());
    env.write(
        "public.toml",
        env.read_policy().replace(&format!("repository = \"{}\"", env.repository()), &public),
    );
    let with_public_policy = ["--policy", "public.toml", "--agree-within", "1ms"];

    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    assert_eq!(list_findings(&monitor(&env, &with_public_policy).exits(1).json()), [("alone", "garnix")]);

    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(monitor(&env, &with_public_policy).exits(0).json()["totals"]["accounted"], 2);
}

/// After a first run, `garnix` has voted in `acme/app`. The policy has a rule for `acme/public`, with `acme/app` in `names`.
fn start_with_vote_in_names() -> (TestEnv, Release) {
    let env = start_monitored_env();
    let own = format!("repository = \"{}\"", env.repository());
    let public = format!("repository = \"{}/acme/public\"\nnames = [\"{}\"]", env.host(), env.repository());
    env.write("public.toml", env.read_policy().replace(&own, &public));

    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    (env, release)
}

#[test]
fn a_denial_in_names_hides_no_vote_and_a_login_ends_the_finding() {
    let (env, release) = start_with_vote_in_names();
    let registry = &env.bed.registry;
    env.write("tell", "#!/bin/sh\ncat >>told\n");
    fs::set_permissions(env.path("tell"), fs::Permissions::from_mode(0o755)).unwrap();
    let run = || monitor(&env, &["--policy=public.toml", "--notify-program=./tell"]);

    // Neither an outage nor a denial in the repository of a rule shows that the vote is missing.
    for faults in [
        &[(501, "/acme/app/")][..],
        &[(403, "/acme/public/")],
        &[(403, "/acme/app/"), (501, "/acme/public/")],
    ] {
        for (status, path) in faults {
            registry.add_fault(Fault::status(*status).path(path));
        }
        registry.add_fault(Fault::status(404).path("/acme/app/tags/"));
        assert_eq!(list_findings(&run().exits(3).json()), [], "{faults:?}");
        registry.clear_faults();
    }
    assert!(!env.path("told").exists());

    registry.add_fault(Fault::status(403).path("/acme/app/"));
    let advice = format!("first give `monitor` a login for `{}`, and run it again", env.repository());
    for _ in 0..2 {
        let found = run().exits(1).fails_with(&advice).json();
        // A second notification would append a second document.
        let told: Value = serde_json::from_slice(&fs::read(env.path("told")).unwrap()).unwrap();
        for document in [found, told] {
            assert_eq!(list_findings(&document), [("unknown", "garnix")]);
            assert!(document["findings"][0]["detail"].as_str().unwrap().ends_with(&advice), "{document}");
        }
    }
    let log = format!("--log-url={}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let as_text =
        env.quorate(&["monitor", "--policy=public.toml", "--state=state.json", "--settle=1ms", &log]);
    let text = as_text.exits(1).stdout.split_whitespace().collect::<Vec<_>>().join(" ");
    let (before_advice, after_advice) = text.split_once(&advice).unwrap();
    assert!(
        before_advice.contains("✗ unknown: garnix (Garnix)") && !before_advice.contains("revoke"),
        "{text}"
    );
    assert!(after_advice.contains("If the finding stays, or the repository is gone"), "{text}");

    env.bed.registry.clear_faults();
    assert_eq!(run().exits(0).json()["totals"]["waiting"], 1);
    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    assert_eq!(run().exits(0).json()["totals"]["accounted"], 2);
}

#[test]
fn a_waiting_vote_in_a_denied_repository_hides_no_theft() {
    let (env, release) = start_with_vote_in_names();
    let run = || monitor(&env, &["--policy=public.toml"]);
    assert_eq!(run().exits(0).json()["totals"]["waiting"], 1);

    let stolen = ["--sequence", "1763700001", "--no-attach", "--vote-out", "bundle.json"];
    env.attest(&release, "basement", AMD64.1, &stolen).exits(0);
    env.bed.registry.add_fault(Fault::status(403).path("/acme/app/"));
    assert_eq!(list_findings(&run().exits(1).json()), [("unknown", "basement")]);

    env.bed.registry.clear_faults();
    let found = run().exits(1).json();
    assert_eq!(found["findings"][0]["detail"], "signed something that is not attached to any image");
}

#[test]
fn the_first_run_needs_the_repositories_of_a_wildcard_rule() {
    let env = TestEnv::start();
    env.write_policy(env.policy_text(2).replace("/acme/app\"", "/acme/*\""));

    env.quorate(&["monitor", "--state=state.json", "--first"]).exits(2).notes("`--repository`");
    assert!(!env.path("state.json").exists());
}

#[test]
fn a_second_signature_of_a_statement_does_not_explain_its_vote() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);

    // The thief has first logged the statement with a revoked key of another builder.
    let vote = env.bed.log.entry(0);
    let [stolen, revoked] = ["garnix", "github"].map(|name| {
        let key = fs::read_to_string(env.path(&format!("{name}.key.pub"))).unwrap();
        key.lines().filter(|line| !line.starts_with("-----")).collect::<String>()
    });
    assert!(vote.contains(&stolen));
    env.bed.log.replace(0, &vote.replace(&stolen, &revoked));
    env.bed.log.add(&vote);
    env.add_builder_fields("github", "revoked = { from = 2020-01-01T00:00:00Z }\n");

    monitor(&env, &[]).exits(0);
    let found = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&found), [("alone", "garnix")]);

    env.attest(&release, "basement", AMD64.1, &[]).exits(0);
    monitor(&env, &["--agree-within", "1ms"]).exits(0);
}

#[test]
fn the_vote_of_a_renamed_builder_does_not_explain_itself() {
    let env = start_monitored_env();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    monitor(&env, &[]).exits(0);

    let state = fs::read_to_string(env.path("state.json")).unwrap();
    env.write("state.json", state.replace("\"garnix\"", "\"former\""));
    let found = monitor(&env, &["--agree-within", "1ms"]).exits(1).json();
    assert_eq!(list_findings(&found), [("alone", "former")]);

    env.attest(&release, "github", AMD64.1, &[]).exits(0);
    monitor(&env, &["--agree-within", "1ms"]).exits(0);
}

#[test]
fn a_login_without_a_host_goes_to_none_of_several_registries() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "1");
    env.attest(&release, "garnix", AMD64.1, &[]).exits(0);
    let [own, other] = [(); 2].map(|()| {
        let auth = Auth::Basic { user: "ci".to_owned(), password: "s3cret".to_owned() };
        Registry::start(RegistryOptions { auth, ..RegistryOptions::default() })
    });
    env.write_policy(env.read_policy().replace(&env.host(), &own.host()));

    let log = format!("--log-url={}={}/api/v2", env.bed.log.origin(), env.bed.log.url());
    let find_receivers = |more: &[&str], code: i32| {
        let usual = ["monitor", "--state=state.json", "--first", "--from=0", "--settle=1ms", &log];
        env.quorate_with(&[&usual[..], more].concat(), &[("LOGIN", "ci:s3cret")]).exits(code);
        fs::remove_file(env.path("state.json")).unwrap();
        [&own, &other].map(|registry| {
            let has_login = registry.requests().iter().any(|request| request.authorization);
            registry.clear_requests();
            has_login
        })
    };

    let tool = format!("{}/acme/tool", other.host());
    assert_eq!(find_receivers(&["--creds-env=LOGIN"], 1), [true, false]);
    assert_eq!(find_receivers(&["--creds-env=LOGIN", "--repository", &tool], 3), [false, false]);

    env.append_to_policy(&format!(
        "\n[[image]]\nrepository = \"{tool}\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n"
    ));
    assert_eq!(find_receivers(&["--creds-env=LOGIN"], 3), [false, false]);
    assert_eq!(find_receivers(&[&format!("--creds-env={}=LOGIN", own.host())], 3), [true, false]);
}
