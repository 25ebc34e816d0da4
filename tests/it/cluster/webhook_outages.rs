//! `webhook serve`: replicas share votes while they run, and an outage of Sigstore stops no start and no reload.

#![cfg(unix)]

use std::fs;

use std::process::Command;

use jiff::{SignedDuration, Timestamp};
use quorate_bed::{Fault, Gate, Tuf};
use quorate_cluster::kept::KeptVotes;
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{AMD64, OTHER_NAR_HASH, ProgramOutput, TestEnv};
use serde_json::json;

const CLUSTER: &str = "version = 1\nmode = \"enforce\"\n";
const REFUSED_IMAGES: &str = "quorate_refused_running_images{mode=\"enforce\"}";

fn start_env() -> TestEnv {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    env
}

#[test]
fn running_replicas_copy_new_votes_and_dissents() {
    let env = start_env();
    let releases = [env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2")];
    for release in &releases {
        env.attest_all(release, &["github", "garnix"]);
    }
    let [good, disputed] = releases.each_ref().map(|one| format!("{}@{}", one.reference, one.digest));
    let first = WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "first", "hook"));
    let mut command = WebhookReplica::command(&env, "second", "hook");
    command.arg(format!("--twins={}", first.client.process.reviews_address));
    let second = WebhookReplica::start(&env, "hook", &mut command);
    assert_eq!(second.answer(&disputed), "met");

    // Only the first replica reads the dissent, and the approved image.
    env.attest(&releases[1], "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH])
        .exits(0);
    assert_eq!([first.answer(&disputed), first.answer(&releases[0].reference)], ["refused", "met"]);
    env.bed.registry.add_fault(Fault::status(503));
    // Replicas copy changes in their order, and the tag was the last change.
    poll_until("the copied tag", || second.answer(&releases[0].reference) == "met");
    drop(first);

    let count_uses = || second.metric("quorate_kept_votes_used_total");
    let earlier_uses = count_uses();
    assert_eq!(second.answer(&disputed), "refused", "although its approval was cached");
    assert_eq!([second.answer(&good), second.answer(&releases[0].reference)], ["met", "met"]);
    assert_eq!(count_uses() - earlier_uses, 3);
}

#[test]
fn a_refresh_downloads_no_kept_manifest_and_finds_a_dissent() {
    let env = start_env();
    env.write("cluster.toml", format!("{CLUSTER}stale = \"24s\"\n"));
    let release = env.assemble_candidate("git-1", "1");
    env.attest_all(&release, &["github", "garnix"]);
    let replica = WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));
    assert_eq!(replica.answer(&release.reference), "met");

    let registry = &env.bed.registry;
    registry.clear_requests();
    let list_refreshes = || -> Vec<usize> {
        let requests = registry.requests().into_iter().enumerate();
        requests
            .filter(|(_, request)| request.path.ends_with("/git-1"))
            .map(|(position, _)| position)
            .collect()
    };
    poll_until("three refreshes", || list_refreshes().len() >= 3);
    assert_eq!(list_refreshes()[2] - list_refreshes()[1], 18, "the manual states the requests of a refresh");
    assert!(
        !registry
            .requests()
            .iter()
            .any(|request| request.method == "GET" && request.path.contains("/manifests/"))
    );

    env.attest(&release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    poll_until("the kept dissent", || {
        fs::read_dir(env.path("only"))
            .unwrap()
            .any(|file| file.unwrap().path().extension() == Some("dissent".as_ref()))
    });
    // The replica writes the file before it updates its memory.
    poll_until("the refusal", || replica.answer(&release.reference) == "refused");
}

#[test]
fn the_refresh_counts_a_refused_running_image() {
    let env = start_env();
    env.write("cluster.toml", format!("{CLUSTER}stale = \"24s\"\n"));
    let [running, idle] = ["1", "2"].map(|number| env.assemble_candidate(&format!("git-{number}"), number));
    for release in [&running, &idle] {
        env.attest_all(release, &["github", "garnix"]);
    }
    let replica = WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));
    assert_eq!(replica.pin(&running.reference).as_ref(), Some(&running.digest));
    // The mode `enforce` refuses a Pod whose tag is not pinned, so this image does not run.
    assert_eq!(replica.answer(&idle.reference), "met");
    assert_eq!(replica.metric(REFUSED_IMAGES), 0);

    for release in [&idle, &running] {
        env.attest(release, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH])
            .exits(0);
    }
    poll_until("the dissent", || replica.answer(&idle.reference) == "refused");
    poll_until("the gauge", || replica.metric(REFUSED_IMAGES) == 1);

    env.bed.registry.add_fault(Fault::status(401));
    poll_until("the age", || replica.metric("quorate_oldest_refresh_age_seconds") > 2);
    assert_eq!(replica.metric(REFUSED_IMAGES), 1);
}

#[test]
fn without_access_a_tag_means_the_digest_of_its_last_pod() {
    let env = start_env();
    let [old, new] = ["1", "2"].map(|number| env.approved_candidate(&format!("git-{number}"), number));
    let stable = env.reference("stable");
    let start = || WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));
    let pin_without_access = || {
        env.bed.registry.add_fault(Fault::status(401));
        let replica = start();
        let digest = replica.pin(&stable).unwrap();
        let warnings = replica.validate(&format!("{stable}@{digest}"))["warnings"].to_string();
        assert!(warnings.contains("registry-denied"), "{warnings}");
        assert_eq!(replica.metric("quorate_kept_votes_used_total"), 2);

        let warnings = replica.block_on(replica.client.review("/mutate", "shop", &pod_with_image(&stable)));
        let warning = warnings["warnings"][1].as_str().unwrap();
        assert!(warning.contains("may have moved") && warning.contains(&digest), "{warning}");
        env.bed.registry.clear_faults();
        digest
    };
    env.move_tag_by_hand("stable", &old.digest);
    assert_eq!(start().pin(&stable).as_ref(), Some(&old.digest));

    // None of these requests starts a Pod with the new digest of the tag.
    env.move_tag_by_hand("stable", &new.digest);
    let replica = start();
    let pod = pod_with_image(&stable);
    let deployment = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "spec": { "template": pod } });
    let mut refused_pod = pod.clone();
    refused_pod["spec"]["initContainers"] = json!([{ "name": "other", "image": "other.test/app:1" }]);
    let request = json!({ "uid": "7", "operation": "CREATE", "dryRun": true, "object": pod });
    let dry_run =
        json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request });
    replica.block_on(async {
        assert_eq!(replica.client.review("/validate", "shop", &deployment).await["allowed"], true);
        replica.client.review("/mutate", "shop", &refused_pod).await;
        assert!(replica.client.post("/mutate", dry_run.to_string()).await.1.contains("patch"));
    });
    assert_eq!(replica.answer(&format!("{stable}@{}", new.digest)), "met");
    drop(replica);
    assert_eq!(pin_without_access(), old.digest);

    assert_eq!(start().pin(&stable).as_ref(), Some(&new.digest));
    assert_eq!(pin_without_access(), new.digest);
}

#[test]
fn each_admitted_tag_survives_an_outage_until_stale_ends() {
    let env = start_env();
    let release = env.approved_candidate("git-1", "1");
    env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
    let tags = [release.reference, env.reference("latest")];
    let start = || WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));
    let ask = |replica: WebhookReplica| tags.each_ref().map(|tag| replica.answer(tag));
    assert_eq!(ask(start()), ["met", "met"]);

    env.bed.registry.add_fault(Fault::status(503));
    assert_eq!(ask(start()), ["met", "met"]);

    env.write("cluster.toml", format!("{CLUSTER}stale = \"1s\"\n"));
    let replica = start();
    poll_until("the end of `stale`", || replica.answer(&tags[1]) == "undecided");
    assert!(replica.validate(&tags[1])["status"]["message"].as_str().unwrap().contains("a higher `stale`"));
}

#[test]
fn an_exempt_digest_starts_before_its_votes_are_read_and_its_tag_is_kept() {
    let env = start_env();
    let fix = env.assemble_candidate("git-1", "1");
    env.attest_all(&fix, &["github"]);
    let image = format!("repository = '{}'\ndigest = '{}'", env.repository(), fix.digest);
    let exemption = format!("[[exempt]]\n{image}\nuntil = 2099-01-01T00:00:00Z\nreason = 'incident'");
    env.write("cluster.toml", format!("{CLUSTER}{exemption}\n"));
    let replica = WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));

    let votes = Gate::default();
    env.bed.registry.add_fault(votes.fault().path("/referrers/"));
    assert_eq!(replica.pin(&fix.reference).as_ref(), Some(&fix.digest));

    votes.open();
    poll_until("the kept tag", || {
        // A hidden file is still being written, and the next replica would not read it.
        let entries = fs::read_dir(env.path("only")).unwrap().map(Result::unwrap);
        let finished = entries.filter(|entry| !entry.file_name().as_encoded_bytes().starts_with(b"."));
        let files = finished.filter_map(|entry| fs::read(entry.path()).ok());
        files.filter_map(|file| KeptVotes::parse(&file).ok()).any(|kept| !kept.header.tags.is_empty())
    });
    drop(replica);

    env.bed.registry.add_fault(Fault::status(401));
    let replica = WebhookReplica::start(&env, "hook", &mut WebhookReplica::command(&env, "only", "hook"));
    assert_eq!(replica.pin(&fix.reference).as_ref(), Some(&fix.digest));
}

/// The command of a replica that gets its trusted root from `tuf`.
fn command_with_tuf(env: &TestEnv, name: &str, tuf: &Tuf) -> Command {
    env.write("tuf-root.json", tuf.first_root());
    let mut command = WebhookReplica::command(env, name, "hook");
    command.env_remove("QUORATE_TRUSTED_ROOT").args(["--tuf-url", &tuf.url(), "--tuf-root=tuf-root.json"]);
    command
}

/// Asserts that a replica logs the address of `tuf` first, and then exits because it has no trusted root.
#[track_caller]
fn assert_start_fails(env: &TestEnv, name: &str, tuf: &Tuf) {
    let ProgramOutput { code, stderr, .. } =
        ProgramOutput::from_command(&mut command_with_tuf(env, name, tuf));
    assert!(stderr.starts_with(&format!("fetching the trusted root from {}", tuf.url())), "{stderr}");
    assert!(code == 3 && stderr.contains("error: cannot get the trusted root"), "{code}: {stderr}");
}

#[test]
fn the_webhook_starts_and_reloads_while_sigstore_is_down() {
    let env = start_env();
    let (good, short) = (env.approved_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&short, &["github"]);
    let tuf = Tuf::start(&env.bed.trusted_root());
    let start = || WebhookReplica::start(&env, "hook", &mut command_with_tuf(&env, "known", &tuf));
    drop(start());
    tuf.add_fault(Fault::status(503));
    let replica = start();
    assert_eq!([replica.answer(&good.reference), replica.answer(&short.reference)], ["met", "refused"]);
    // Without a cache, the webhook would retry status 503 for a minute.
    tuf.clear_faults();
    tuf.add_fault(Fault::status(403));
    assert_start_fails(&env, "new", &tuf);

    // A reload needs neither the repository nor its cache.
    fs::remove_dir_all(env.path("known-cache")).unwrap();
    tuf.clear_requests();
    env.write_policy(env.policy_text(1));
    env.write(
        "cluster.toml",
        format!("{CLUSTER}[[exempt]]\nrepository = \"other.test/*\"\nreason = \"emergency\"\n"),
    );
    poll_until("the new cluster file", || replica.answer("other.test/app:1") == "exempt");
    poll_until("the new policy", || replica.answer(&short.reference) == "met");
    assert_eq!(tuf.request_count(), 0);
}

#[test]
fn the_webhook_does_not_start_from_an_expired_root() {
    let env = start_env();
    let tuf = Tuf::start(&env.bed.trusted_root());
    // On a busy machine, the metadata can expire before it is cached. Then it gets a longer life.
    let cache_root = |seconds| {
        let expiry =
            Timestamp::from_second((Timestamp::now() + SignedDuration::from_secs(seconds)).as_second())
                .unwrap();
        tuf.set_expiry("timestamp", &expiry.to_string());
        let mut command = env.command(&[
            "verify",
            &env.reference("none"),
            "--tuf-url",
            &tuf.url(),
            "--tuf-root=tuf-root.json",
        ]);
        env.write("tuf-root.json", tuf.first_root());
        ProgramOutput::from_command(
            command.env_remove("QUORATE_TRUSTED_ROOT").env("XDG_CACHE_HOME", env.path("old-cache")),
        );
        (Timestamp::now() < expiry).then_some(expiry)
    };
    let expiry = [3, 10, 30, 100].into_iter().find_map(cache_root).unwrap();
    assert_eq!(fs::read_dir(env.path("old-cache/quorate/tuf")).unwrap().count(), 1);
    tuf.add_fault(Fault::status(503));
    poll_until("the expiry", || Timestamp::now() > expiry);
    assert_start_fails(&env, "old", &tuf);
}
