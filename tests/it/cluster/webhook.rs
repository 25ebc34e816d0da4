//! `webhook`: answers the requests of a Kubernetes API server over TLS.

#![cfg(unix)]

use std::fs;

use std::process::Stdio;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::{join_all, select_all};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use quorate_bed::{Fault, FaultAction, Tuf, client};
use quorate_support::waiting::{poll_until, wait_for_expiry};
use quorate_support::webhook_client::{WEBHOOK_SERVICE_NAME, WebhookClient, client_trusting, pod_with_image};
use quorate_support::webhook_process::WebhookProcess;
use quorate_support::{AMD64, OTHER_NAR_HASH, ProgramOutput, TestEnv, encode_as_powershell};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use crate::runtime::block_on;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

const WARN: &str = "version = 1\nmode = \"warn\"\n";
const CLUSTER: &str = "version = 1\nmode = \"warn\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n[[exempt]]\n\
                       repository = \"docker.io/library/*\"\nreason = \"official\"\n";

#[test]
fn a_pod_runs_only_with_the_judged_digest() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    let hook = WebhookClient::start(&env);
    block_on(async {
        let whole = format!("{}@{}", good.reference, good.digest);
        let patched = hook.review("/mutate", "shop", &pod_with_image(&good.reference)).await;
        let patch = STANDARD.decode(patched["patch"].as_str().unwrap()).unwrap();
        let expected = json!([{ "op": "replace", "path": "/spec/containers/0/image", "value": whole }]);
        assert_eq!(serde_json::from_slice::<Value>(&patch).unwrap(), expected);
        for (namespace, image, allowed, says) in [
            ("shop", &whole, true, ""),
            ("shop", &good.reference, false, "its tag can move"),
            ("shop", &short.reference, false, "2 votes are missing on each platform"),
            ("shop", &"nginx".to_owned(), true, ""),
            ("shop", &"quay.io/acme/app".to_owned(), false, "neither the policy nor an exemption"),
            ("other", &short.reference, true, "2 votes are missing"),
        ] {
            let output = hook.review("/validate", namespace, &pod_with_image(image)).await;
            assert_eq!(output["allowed"], allowed, "{image}: {output}");
            let heard = if allowed {
                output["warnings"].to_string()
            } else {
                output["status"]["message"].to_string()
            };
            assert!(heard.contains(says) && (heard == "null") == says.is_empty(), "{image}: {output}");
        }
        // After a new vote, the next requests but a few are approved.
        env.attest_all(&short, &TWO_BUILDERS);
        let is_met = |output: &Value| output["auditAnnotations"]["answer"] == "met";
        hook.review_until("/validate", "other", &pod_with_image(&short.reference), is_met).await;

        assert_eq!(hook.get_status_page("/healthz").await.0, 200);
        assert_eq!(hook.get_status_page("/readyz").await.0, 200);
        let (_, metrics) = hook.get_status_page("/metrics").await;
        let line = "quorate_admission_reviews_total{path=\"validate\",kind=\"Pod\",answer=\"uncovered\"} 1";
        assert!(metrics.contains(line), "{metrics}");
        assert!(
            !metrics.contains("acme") && metrics.contains("quorate_certificate_expiry_timestamp_seconds 2")
        );
    });
}

#[test]
fn gatekeeper_gets_a_reference_or_a_reason_for_each_image() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    let hook = WebhookClient::start(&env);
    block_on(async {
        let question = json!({
            "apiVersion": "externaldata.gatekeeper.sh/v1beta1", "kind": "ProviderRequest",
            "request": { "keys": [good.reference, short.reference, "nginx", "quay.io/acme/db:1"] },
        });
        let (status, text) = hook.post("/gatekeeper/validate", question.to_string()).await;
        let output: Value = serde_json::from_str(&text).unwrap();
        assert_eq!((status, &output["kind"]), (200, &"ProviderResponse".into()));
        let items = output["response"]["items"].as_array().unwrap();
        let keys = items.iter().map(|item| item["key"].as_str().unwrap());
        assert!(keys.eq(question["request"]["keys"].as_array().unwrap()), "{output}");
        assert_eq!(items[0]["value"], format!("{}@{}", good.reference, good.digest));
        assert!(items[1]["error"].as_str().unwrap().starts_with("2 votes are missing"), "{output}");
        assert_eq!((&items[2]["value"], items[2].get("error")), (&"nginx".into(), None));
        assert!(items[3]["error"].as_str().unwrap().contains("ask the cluster administrator"), "{output}");
        assert_eq!(hook.post("/gatekeeper/validate", "{}".to_owned()).await.0, 400);
    });
}

#[test]
fn many_requests_for_one_image_read_it_once() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &TWO_BUILDERS);
    let hook = WebhookClient::start(&env);
    block_on(async {
        // All requests share one connection, as those of the API server do.
        hook.review("/validate", "shop", &pod_with_image("nginx")).await;
        env.bed.registry.clear_requests();
        let whole = pod_with_image(&format!("{}@{}", env.repository(), good.digest));
        let all = join_all((0..500).map(|_| hook.review("/validate", "shop", &whole))).await;
        assert!(all.iter().all(|output| output["allowed"] == true));
        let index = format!("/manifests/{}", good.digest);
        let looks =
            env.bed.registry.requests().iter().filter(|request| request.path.ends_with(&index)).count();
        assert_eq!(looks, 1);
        let asked = env.bed.registry.requests().len();
        hook.review("/validate", "shop", &whole).await;
        assert_eq!(env.bed.registry.requests().len(), asked, "a cached image is not read again");
    });
}

#[test]
fn slow_images_are_answered_in_time_and_delay_no_others() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &TWO_BUILDERS);
    let hook = WebhookClient::start(&env);
    block_on(async {
        hook.review("/validate", "shop", &pod_with_image("nginx")).await;
        // Requests of one namespace wait for images that never arrive.
        env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path("/manifests/slow-"));
        let slow: Vec<Value> =
            (0..50).map(|number| pod_with_image(&env.reference(&format!("slow-{number}")))).collect();
        let flood = join_all(slow.iter().map(|slow| hook.review("/validate", "shop", slow)));
        let being_read = || {
            let log = env.bed.registry.requests();
            log.iter().find_map(|request| request.path.split_once("/slow-")?.1.parse::<usize>().ok())
        };
        let other = async {
            while being_read().is_none() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            hook.review("/validate", "other", &pod_with_image(&good.reference)).await
        };
        tokio::select! {
            _ = flood => panic!("an image that never arrives was answered first"),
            output = other => assert!(!output["warnings"].to_string().contains("in time"), "{output}"),
        }
        let output = hook.review("/validate?timeout=2s", "shop", &slow[being_read().unwrap()]).await;
        assert!(
            output["status"]["message"].as_str().unwrap().contains("has not answered in time"),
            "{output}"
        );
    });
}

#[test]
fn approved_images_still_run_while_their_registry_is_down() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let (good, other) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &TWO_BUILDERS);
    env.attest_all(&other, &TWO_BUILDERS);
    let hook = WebhookClient::start(&env);
    block_on(async {
        let whole = format!("{}@{}", good.reference, good.digest);
        assert!(!hook.review("/mutate", "shop", &pod_with_image(&good.reference)).await["patch"].is_null());
        env.bed.registry.add_fault(Fault::status(503));
        let is_read_again =
            |_: &Value| env.bed.registry.requests().iter().any(|request| request.status == Some(503));
        let patched =
            hook.review_until("/mutate", "shop", &pod_with_image(&good.reference), is_read_again).await;
        assert!(!patched["patch"].is_null(), "{patched}");
        let output = hook.review("/validate", "shop", &pod_with_image(&whole)).await;
        assert_eq!((&output["allowed"], &output["warnings"]), (&true.into(), &Value::Null), "{output}");
        let output = hook.review("/validate", "other", &pod_with_image(&good.reference)).await;
        assert!(output["warnings"].to_string().contains("cached votes were used"), "{output}");
        let unknown = hook.review("/validate", "shop", &pod_with_image(&other.reference)).await;
        assert_eq!(unknown["allowed"], false);
    });
}

#[test]
fn stored_votes_outlive_the_webhook_and_its_registry() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &TWO_BUILDERS);
    let whole = format!("{}@{}", good.reference, good.digest);
    let first = WebhookClient::start(&env);
    block_on(async {
        assert!(!first.review("/mutate", "shop", &pod_with_image(&good.reference)).await["patch"].is_null());
        let (status, text) = first.get("/heard/changes").await;
        assert_eq!(
            (status, text.trim()),
            (405, "the admission webhook only accepts POST requests"),
            "without a client certificate"
        );
    });
    env.bed.registry.add_fault(Fault::status(503));
    let (last_read, port) = (std::time::SystemTime::now(), first.process.reviews_address.port());
    // A new replica copies the votes of the first one. A restarted replica finds the stored votes.
    let second =
        WebhookClient::start_with(&env, &["--keep", "second", "--twins", &format!("localhost:{port}")]);
    poll_until("the copied tag", || {
        !block_on(second.review("/mutate", "shop", &pod_with_image(&good.reference)))["patch"].is_null()
    });
    drop(first);
    for hook in [second, WebhookClient::start(&env)] {
        block_on(async {
            let patched = hook.review("/mutate", "shop", &pod_with_image(&good.reference)).await;
            assert!(!patched["patch"].is_null(), "{patched}");
            let output = hook.review("/validate", "shop", &pod_with_image(&whole)).await;
            assert_eq!(output["allowed"], true, "{output}");
            assert!(output["warnings"].to_string().contains("cached votes were used"), "{output}");
        });
    }
    // A certificate by another authority gives no access.
    env.quorate(&["webhook", "certificate", "stranger"]).exits(0);
    let third = WebhookClient::start(&env);
    let twins = format!("localhost:{}", third.process.reviews_address.port());
    let stranger =
        WebhookProcess::with_certificate("stranger", &env, &["--keep", "fourth", "--twins", &twins]);
    poll_until("the end of the import", || {
        client::get(&stranger.status_address.to_string(), "/readyz", None).unwrap().status == 200
    });
    assert_eq!(fs::read_dir(env.path("fourth")).unwrap().count(), 0);
    drop((stranger, third));
    // Votes that are too old are not used.
    env.write("cluster.toml", format!("stale = \"1s\"\n{CLUSTER}"));
    wait_for_expiry("the kept votes", last_read + Duration::from_secs(2));
    let late = WebhookClient::start(&env);
    block_on(async {
        let output = late.review("/validate", "shop", &pod_with_image(&whole)).await;
        assert!(
            output["allowed"] == false && output["auditAnnotations"]["answer"] == "undecided",
            "{output}"
        );
    });
}

#[test]
fn the_webhook_remembers_a_dissent() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &TWO_BUILDERS);
    let whole = pod_with_image(&format!("{}@{}", good.reference, good.digest));
    let referrers = format!("/v2/acme/app/referrers/{}", good.images[0].manifest_digest);
    let before = client::get(&env.host(), &referrers, None).unwrap().body;
    env.attest(&good, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    let ask = |hook: &WebhookClient| {
        let mut output = Value::Null;
        block_on(async { output = hook.review("/validate", "shop", &whole).await });
        output
    };
    assert!(
        ask(&WebhookClient::start(&env))["status"]["message"]
            .to_string()
            .contains("a builder dissents: basement")
    );
    // The registry hides the dissent. A replica without stored votes misses it, the first one remembers it.
    env.bed.registry.add_fault(Fault::new(FaultAction::Replace(before)).path(&referrers));
    assert_eq!(ask(&WebhookClient::start_with(&env, &["--keep", "other"]))["allowed"], true);
    assert!(
        ask(&WebhookClient::start(&env))["status"]["message"]
            .to_string()
            .contains("a builder dissents: basement")
    );
}

#[test]
fn a_new_replica_copies_a_dissent_if_its_certificate_is_by_the_same_authority() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &TWO_BUILDERS);
    let referrers = format!("/v2/acme/app/referrers/{}", good.images[0].manifest_digest);
    let before = client::get(&env.host(), &referrers, None).unwrap().body;
    env.attest(&good, "basement", AMD64.1, &["--record-dissent", "--nar-hash", OTHER_NAR_HASH]).exits(0);
    let whole = pod_with_image(&format!("{}@{}", good.reference, good.digest));
    let allowed = |hook: &WebhookClient| {
        let mut output = Value::Null;
        block_on(async { output = hook.review("/validate", "shop", &whole).await["allowed"].clone() });
        output
    };
    let first = WebhookClient::start(&env);
    assert_eq!(allowed(&first), false);
    env.bed.registry.add_fault(Fault::new(FaultAction::Replace(before)).path(&referrers));
    let twins = format!("localhost:{}", first.process.reviews_address.port());
    let next = |folder: &str, authority: &str| {
        let options = ["--keep", &format!("kept-by-{folder}"), "--twins", &twins];
        allowed(&WebhookClient::with_certificate(folder, authority, &env, &options))
    };
    // The next certificate, in a Secret as `kubectl create secret tls` makes it.
    let read = |name: &str| fs::read_to_string(env.path(name)).unwrap();
    let old = read("hook/tls.crt");
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    assert_ne!(read("hook/tls.crt"), old);
    for folder in ["secret", "manager"] {
        fs::create_dir(env.path(folder)).unwrap();
        fs::copy(env.path("hook/tls.key"), env.path(&format!("{folder}/tls.key"))).unwrap();
    }
    env.write("secret/tls.crt", read("hook/tls.crt"));
    assert_eq!(next("secret", "hook/ca.crt"), false);
    // The Secret as cert-manager makes it.
    let (authority, chain) = (read("hook/ca.crt"), read("hook/tls.crt"));
    env.write("manager/tls.crt", chain.strip_suffix(&authority).unwrap());
    env.write("manager/ca.crt", authority);
    assert_eq!(next("manager", "hook/ca.crt"), false);
    env.quorate(&["webhook", "certificate", "stranger"]).exits(0);
    assert_eq!(next("stranger", "stranger/ca.crt"), true);
}

#[test]
fn clients_that_send_slowly_do_not_delay_others() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let hook = WebhookClient::start(&env);
    block_on(async {
        // All clients connect first. The time for that must not count towards the server's limit for a request.
        let mut clients = Vec::new();
        for _ in 0..150 {
            let client = client_trusting(&env.path("hook/ca.crt"))
                .resolve(WEBHOOK_SERVICE_NAME, hook.process.reviews_address)
                .build()
                .unwrap();
            client.get(format!("{}/validate", hook.reviews_url)).send().await.unwrap();
            clients.push(client);
        }

        // Each client sends half a request.
        let sent = Arc::new(Semaphore::new(0));
        let slow = clients.iter().map(|client| {
            let sent = sent.clone();
            let rest = stream::once(async move {
                sent.add_permits(1);
                std::future::pending::<Result<Vec<u8>, std::io::Error>>().await
            });
            let half = stream::once(async { Ok(b"{\"apiVersion\":".to_vec()) }).chain(rest);
            let request = client.post(format!("{}/validate", hook.reviews_url));
            request.body(reqwest::Body::wrap_stream(half)).send().boxed()
        });
        let mut slow = select_all(slow);
        let good = async {
            let _all = sent.acquire_many(150).await.unwrap();
            hook.review("/validate", "shop", &pod_with_image("nginx")).await
        };
        tokio::select! {
            output = good => assert_eq!(output["allowed"], true),
            _ = &mut slow => panic!("a slow client was answered first"),
        }
    });
}

#[test]
fn malformed_requests_get_an_error() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let hook = WebhookClient::start(&env);
    block_on(async {
        for (path, body, status, says) in [
            ("/validate", "{".to_owned(), 400, "not an AdmissionReview"),
            ("/validate", "{\"apiVersion\":\"v1\",\"kind\":\"Pod\"}".to_owned(), 400, "`v1`"),
            ("/elsewhere", String::new(), 404, "/mutate"),
            ("/validate", " ".repeat(17 << 20), 413, "16 MiB"),
        ] {
            let (code, text) = hook.post(path, body).await;
            assert!(code == status && text.contains(says), "{code} {text}");
        }
        // An object of 10 MB is accepted.
        let mut large = pod_with_image("nginx");
        large["metadata"]["annotations"] = json!({ "much": "x".repeat(10 << 20) });
        assert_eq!(hook.review("/validate", "shop", &large).await["allowed"], true);
        assert_eq!(hook.get("/validate").await.0, 405);
    });
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_changed_files_apply_without_a_restart_and_shutdown_is_orderly() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let mut hook = WebhookClient::start(&env);
    block_on(async {
        let until = async |namespace: &str, is: &dyn Fn(&Value) -> bool| {
            let changed = Instant::now();
            loop {
                let output = hook.review("/validate", namespace, &pod_with_image("quay.io/acme/db")).await;
                if is(&output) {
                    break;
                }
                assert!(changed.elapsed() < Duration::from_secs(300), "{output}");
                tokio::time::sleep(Duration::from_millis(500)).await;
            }
        };
        until("shop", &|output| output["allowed"] == false).await;
        let more = format!("{CLUSTER}[[exempt]]\nrepository = \"quay.io/acme/db\"\nreason = \"ours\"\n");
        env.write("cluster.toml", &more);
        until("shop", &|output| output["allowed"] == true && output["warnings"].is_null()).await;
        // An invalid file changes nothing, and every answer has a warning.
        env.write("cluster.toml", "version = 2");
        until("shop", &|output| {
            output["allowed"] == true && output["warnings"].to_string().contains("still uses the old ones")
        })
        .await;
        assert!(hook.get_status_page("/metrics").await.1.contains("quorate_rules_current 0"));
        env.write("cluster.toml", &more);
        until("shop", &|output| output["warnings"].is_null()).await;
        assert!(hook.get_status_page("/metrics").await.1.contains("quorate_rules_current 1"));
        // Another certificate by the same authority.
        let before = fs::read(env.path("hook/tls.crt")).unwrap();
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        assert_ne!(fs::read(env.path("hook/tls.crt")).unwrap(), before);
        until("shop", &|output| output["allowed"] == true).await;
    });
    hook.process.terminate();
    block_on(async {
        // New clients are sent elsewhere.
        while hook.get_status_page("/readyz").await.0 != 503 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        assert_eq!(
            hook.review("/validate", "shop", &pod_with_image("nginx")).await["allowed"],
            true,
            "requests are still answered"
        );
    });
    assert_eq!(hook.process.wait_for_exit(), Some(0));
}

#[test]
fn the_manifests_of_an_installation_are_reproducible() {
    let env = TestEnv::start();
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let print = |cluster: &str| {
        env.write("cluster.toml", cluster);
        let arguments = [
            "webhook",
            "manifests",
            "--image",
            &image,
            "--cluster",
            "cluster.toml",
            "--authority",
            "hook/ca.crt",
        ];
        env.quorate(&arguments).exits(0).stdout
    };
    let text = print(CLUSTER);
    assert_eq!(text, print(CLUSTER));
    assert!(text.contains("failurePolicy: Fail") && !text.contains("PRIVATE"), "{text}");
    assert!(print(WARN).contains("failurePolicy: Ignore"));
    // `quorate audit` can read the output.
    env.write("install.yaml", &text);
    let audit = env.quorate(&["audit", "install.yaml", "-o", "json"]).exits(1).json();
    assert_eq!(audit["images"][0]["image"], image.as_str());
    let watched = [
        "webhook",
        "manifests",
        "--image",
        &image,
        "--authority",
        "hook/ca.crt",
        "--cluster=cluster.toml",
        "--monitor",
    ];
    let watched = env.quorate(&watched).exits(0).stdout;
    for part in ["kind: CronJob", "kind: PersistentVolumeClaim", "- /var/lib/quorate-monitor/state.json"] {
        assert!(watched.contains(part) && !text.contains(part), "{part}: {watched}");
    }
    let tag = ["webhook", "manifests", "--image", "ghcr.io/acme/quorate:1"];
    env.quorate(&tag).exits(2).fails_with("needs a digest");
    let key = ["webhook", "manifests", "--image", &image, "--authority", "hook/ca.key"];
    env.quorate(&key).exits(2).fails_with("is not a certificate");

    // The policy may name the trusted root of the option, but no other file of that name.
    env.write_policy(env.policy_text(2) + "\n[trust.own]\ntrusted_root = \"trusted_root.json\"\n");
    fs::copy(env.path("root.json"), env.path("trusted_root.json")).unwrap();
    let same =
        ["webhook", "manifests", "--image", &image, "--cluster=cluster.toml", "--authority", "hook/ca.crt"];
    let both = env.quorate(&same).exits(0).stdout;
    assert!(both.contains("- /etc/quorate/trusted_root.json"), "{both}");
    env.write("trusted_root.json", fs::read_to_string(env.path("root.json")).unwrap() + "\n");
    env.quorate(&same).exits(2).fails_with("rename the file that the policy names");
}

/// The objects that are printed, with more options.
fn printed_manifests(env: &TestEnv, more: &[&str]) -> Vec<Value> {
    if !env.path("hook").exists() {
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    }
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    env.write("warn.toml", WARN);
    let usual = ["webhook", "manifests", "--image", &image, "--authority", "hook/ca.crt", "-o", "json"];
    let list =
        env.quorate_with(&[&usual[..], more].concat(), &[("QUORATE_CLUSTER", "warn.toml")]).exits(0).stdout;
    serde_json::from_str::<Value>(&list).unwrap()["items"].as_array().unwrap().clone()
}

#[track_caller]
fn object_of_kind<'a>(objects: &'a [Value], kind: &str) -> &'a Value {
    objects.iter().find(|object| object["kind"] == kind).unwrap_or_else(|| panic!("no {kind}"))
}

/// What the Pod security level `restricted` (Kubernetes 1.37) refuses in a Pod.
fn pod_security_violations(pod: &Value) -> Vec<&'static str> {
    let context = &pod["securityContext"];
    let containers = ["initContainers", "containers"].map(|list| pod[list].as_array().cloned());
    let containers: Vec<Value> = containers.into_iter().flatten().flatten().collect();
    let every = |is: &dyn Fn(&Value) -> bool| containers.iter().all(|one| is(&one["securityContext"]));
    let profile = |context: &Value| context["seccompProfile"]["type"] == "RuntimeDefault";
    let volumes = [
        "configMap",
        "csi",
        "downwardAPI",
        "emptyDir",
        "ephemeral",
        "persistentVolumeClaim",
        "projected",
        "secret",
    ];
    let known = |volume: &Value| volumes.iter().any(|kind| volume.get(kind).is_some());
    let rules = [
        (
            "hostNetwork, hostPID, hostIPC",
            ["hostNetwork", "hostPID", "hostIPC"].iter().all(|key| pod.get(key).is_none()),
        ),
        ("hostPort", !pod.to_string().contains("hostPort")),
        ("volumes", pod["volumes"].as_array().is_none_or(|volumes| volumes.iter().all(known))),
        ("privileged", every(&|context| context.get("privileged").is_none())),
        ("allowPrivilegeEscalation", every(&|context| context["allowPrivilegeEscalation"] == false)),
        ("capabilities", every(&|context| context["capabilities"] == json!({ "drop": ["ALL"] }))),
        (
            "runAsNonRoot",
            context["runAsNonRoot"] == true || every(&|context| context["runAsNonRoot"] == true),
        ),
        ("runAsUser", context["runAsUser"] != 0 && every(&|context| context["runAsUser"] != 0)),
        ("seccompProfile", profile(context) || every(&profile)),
    ];
    rules.into_iter().filter(|(_, holds)| !holds).map(|(rule, _)| rule).collect()
}

#[test]
fn the_webhook_may_start_in_every_cluster() {
    let env = TestEnv::start();
    let objects = printed_manifests(&env, &["--monitor"]);
    let template = &object_of_kind(&objects, "Deployment")["spec"]["template"];
    let job = &object_of_kind(&objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    let pod = &template["spec"];
    // Its own namespace admits nothing else.
    let level =
        &object_of_kind(&objects, "Namespace")["metadata"]["labels"]["pod-security.kubernetes.io/enforce"];
    assert_eq!(level, "restricted");
    assert_eq!((pod_security_violations(pod), pod_security_violations(job)), (vec![], vec![]));
    let plain = json!({ "containers": [{ "image": "a" }], "volumes": [{ "hostPath": {} }] });
    assert_eq!(
        pod_security_violations(&plain),
        ["volumes", "allowPrivilegeEscalation", "capabilities", "runAsNonRoot", "seccompProfile"]
    );

    // GKE admits Pods of this priority only where a quota for it is.
    let quota = &object_of_kind(&objects, "ResourceQuota")["spec"];
    let scope = &quota["scopeSelector"]["matchExpressions"][0];
    assert_eq!((&scope["scopeName"], &scope["operator"]), (&"PriorityClass".into(), &"In".into()));
    assert_eq!(scope["values"], json!([pod["priorityClassName"]]));
    assert!(quota["hard"]["pods"].as_str().unwrap().parse::<u32>().unwrap() >= 4);

    // OpenShift admits no user or group of another's choice.
    for key in ["runAsUser", "runAsGroup", "fsGroup", "supplementalGroups"] {
        assert!(!pod.to_string().contains(key), "{key}");
    }

    // The control plane of a private cluster of GKE reaches one port that a user may open.
    let objects = printed_manifests(&env, &["--port", "10250"]);
    let pod = &object_of_kind(&objects, "Deployment")["spec"]["template"]["spec"];
    let container = &pod["containers"][0];
    assert_eq!(container["ports"][0], json!({ "name": "webhook", "containerPort": 10250 }));
    let arguments = container["args"].to_string();
    assert!(arguments.contains(r#""--listen","[::]:10250""#), "{arguments}");
    assert!(!arguments.contains("8443"), "{arguments}");
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let status = ["webhook", "manifests", "--image", &image, "--port", "8080"];
    env.quorate(&status).exits(2).fails_with("needs the port 8080 for its status");
}

#[test]
fn namespaces_are_left_out_in_addition_to_those_that_a_cluster_starts_with() {
    let env = TestEnv::start();
    let left_out = |more: &[&str]| {
        let objects = printed_manifests(&env, more);
        let [one, other] = ["Mutating", "Validating"].map(|kind| {
            let hook = &object_of_kind(&objects, &format!("{kind}WebhookConfiguration"))["webhooks"][0];
            let expression = &hook["namespaceSelector"]["matchExpressions"][0];
            assert_eq!(expression["operator"], "NotIn");
            expression["values"].clone()
        });
        assert_eq!(one, other);
        one
    };
    assert_eq!(left_out(&[]), json!(["quorate", "kube-system"]));
    for more in [&["--leave-out", "kube-flannel"][..], &["--leave-out", "kube-system, kube-flannel"]] {
        assert_eq!(left_out(more), json!(["quorate", "kube-system", "kube-flannel"]));
    }
}

#[test]
fn namespaces_of_the_cluster_are_not_changed() {
    let env = TestEnv::start();
    let has = |namespace: &str, kind: &str| {
        printed_manifests(&env, &["--namespace", namespace]).iter().any(|object| object["kind"] == kind)
    };
    assert!(!has("kube-system", "Namespace") && !has("kube-system", "ResourceQuota"));
    assert!(!has("default", "Namespace") && has("default", "ResourceQuota"));
    assert!(has("gate", "Namespace"));
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let pattern = ["webhook", "manifests", "--image", &image, "--leave-out", "openshift-*"];
    env.quorate(&pattern).exits(2).fails_with("is not the name of a namespace");
}

#[test]
fn options_for_registries_reach_the_webhook_or_are_refused() {
    let env = TestEnv::start();
    env.quorate(&["webhook", "certificate", "company"]).exits(0);
    let certificate = fs::read_to_string(env.path("company/ca.crt")).unwrap();
    let more = ["--ca-file", "company/ca.crt", "--plain-http", "registry.local:5000", "--monitor"];
    let objects = printed_manifests(&env, &more);
    assert_eq!(object_of_kind(&objects, "ConfigMap")["data"]["ca.crt"], certificate.as_str());
    let template = &object_of_kind(&objects, "Deployment")["spec"]["template"];
    let job = &object_of_kind(&objects, "CronJob")["spec"]["jobTemplate"]["spec"]["template"];
    for pod in [template, job] {
        let arguments = pod["spec"]["containers"][0]["args"].to_string();
        for option in [r#""--ca-file","/etc/quorate/ca.crt""#, r#""--plain-http","registry.local:5000""#] {
            assert!(arguments.contains(option), "{arguments}");
        }
    }
    // Another certificate replaces the Pods.
    let before = template["metadata"]["annotations"].clone();
    env.quorate(&["webhook", "certificate", "other"]).exits(0);
    let objects = printed_manifests(&env, &["--ca-file", "other/ca.crt"]);
    assert_ne!(object_of_kind(&objects, "Deployment")["spec"]["template"]["metadata"]["annotations"], before);

    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    let manifests = |more: &[&str], environment: &[(&str, &str)]| {
        env.quorate_with(
            &[&["webhook", "manifests", "--image", &image, "--cluster=warn.toml"], more].concat(),
            environment,
        )
    };
    manifests(&["--ca-file", "missing.crt"], &[]).exits(2).fails_with("missing.crt");
    manifests(&["--ca-file", "company/ca.key"], &[]).exits(2);
    let both = format!("{certificate}{}", fs::read_to_string(env.path("company/ca.key")).unwrap());
    let appended = [certificate.as_bytes(), &encode_as_powershell(&both)[2..]].concat();
    for saved in [encode_as_powershell(&both), appended, both.into_bytes()] {
        env.write("both.pem", saved);
        manifests(&["--ca-file", "both.pem"], &[]).exits(2).fails_with("private key");
    }
    env.write("saved.pem", encode_as_powershell(&certificate));
    manifests(&["--ca-file", "saved.pem"], &[]).exits(0);
    manifests(&["--creds", "gcp"], &[]).exits(2).fails_with("quorate-registry");
    manifests(&["--timeout", "5s"], &[]).exits(2).fails_with("has no effect");
    // Variables are for all commands of a job.
    manifests(&[], &[("QUORATE_CREDS", "gcp"), ("QUORATE_TIMEOUT", "5s")]).exits(0);
}

#[test]
fn the_sources_of_votes_and_trust_reach_the_webhook_and_both_jobs() {
    let env = TestEnv::start();
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    env.write("cluster.toml", WARN);
    env.write("tuf.json", Tuf::start(&env.bed.trusted_root()).first_root());
    let options =
        "--votes-from ghcr.io/acme/votes --tuf-root tuf.json --monitor --audit --output json --tuf-url";
    let print = |url: &str, more: &[&str]| {
        let mut command = env.command(&["webhook", "manifests", "--image", &image, "--cluster=cluster.toml"]);
        ProgramOutput::from_command(
            command.args(options.split(' ')).arg(url).args(more).env_remove("QUORATE_TRUSTED_ROOT"),
        )
    };
    let objects = print("https://tuf.example/", &[]).exits(0).stdout;
    let objects = serde_json::from_str::<Value>(&objects).unwrap()["items"].take();
    let passed = r#""--tuf-url","https://tuf.example/","--tuf-root","/etc/quorate/tuf_root.json","--votes-from","ghcr.io/acme/votes""#;
    assert_eq!(objects.to_string().matches(passed).count(), 3, "{objects:#}");
    let files = &object_of_kind(objects.as_array().unwrap(), "ConfigMap")["data"];
    assert_eq!(files["tuf_5f_root.json"], fs::read_to_string(env.path("tuf.json")).unwrap());
    print("http://tuf.example/", &[]).exits(2).fails_with("is not https");
    print("https://tuf.example/", &["--trusted-root", "root.json"])
        .exits(2)
        .fails_with("both name a trusted root");
}

#[test]
fn manifests_warn_if_nodes_would_refuse_the_image_of_the_webhook() {
    let env = TestEnv::start();
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let print = |cluster: &str| {
        env.write("cluster.toml", format!("version = 1\nmode = \"enforce\"\n{cluster}"));
        let options = ["--image", &image, "--cluster=cluster.toml", "--authority=hook/ca.crt"];
        env.quorate(&[&["webhook", "manifests"], &options[..]].concat()).exits(0)
    };
    let exemption = "repository = \"ghcr.io/acme/quorate\"";
    print("node = \"enforce\"").notes("nodes refuse the image of the webhook").notes(exemption);
    assert_eq!(print(&format!("node = \"enforce\"\n[[exempt]]\n{exemption}\nreason = \"own\"")).stderr, "");
    assert_eq!(print("").stderr, "");
}

#[test]
fn manifests_warn_without_an_authority() {
    let env = TestEnv::start();
    let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
    env.write("cluster.toml", WARN);
    assert_eq!(
        env.quorate(&[
            "webhook",
            "manifests",
            "--image",
            &image,
            "--cluster=cluster.toml",
            "--namespace=gate"
        ])
        .exits(0)
        .stderr,
        "warning: the API server cannot verify the webhook, unless cert-manager has a Certificate `quorate-webhook` in \
         the namespace `gate`. Without cert-manager, add `--authority webhook/ca.crt`\n"
    );
}

#[test]
fn an_update_is_refused_unless_its_new_image_is_approved() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let (good, short) = (env.approved_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    let hook = WebhookClient::start(&env);
    let workload = |image: &str| json!({ "apiVersion": "apps/v1", "kind": "StatefulSet", "spec": { "template": pod_with_image(image) } });
    block_on(async {
        for (namespace, image, refusal) in [
            ("shop", &good.reference, None),
            ("shop", &short.reference, Some("2 votes are missing")),
            ("shop", &env.reference("misspelled"), Some("check the name and the tag")),
            ("other", &short.reference, None),
        ] {
            let output =
                hook.review_update("/validate", namespace, &workload("nginx"), &workload(image)).await;
            assert_eq!(output["allowed"], refusal.is_none(), "{image}: {output}");
            assert!(
                refusal.is_none_or(|why| output["status"]["message"].to_string().contains(why)),
                "{output}"
            );
        }
        assert!(hook.get_status_page("/metrics").await.1.contains("\nquorate_admission_denials_total 2\n"));
    });
}

#[test]
fn applying_an_unchanged_pod_keeps_its_digest() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let (refused, approved) = (env.assemble_candidate("git-1", "1"), env.approved_candidate("git-2", "2"));
    let running = format!("{}@{}", refused.reference, refused.digest);
    let hook = WebhookClient::start(&env);
    block_on(async {
        let pinned = format!("{}@{}", approved.reference, approved.digest);
        for (image, expected) in [(&refused.reference, &running), (&approved.reference, &pinned)] {
            let response = hook
                .review_update("/mutate", "shop", &pod_with_image(&running), &pod_with_image(image))
                .await;
            let patch = STANDARD.decode(response["patch"].as_str().unwrap()).unwrap();
            let expected =
                json!([{ "op": "replace", "path": "/spec/containers/0/image", "value": expected }]);
            assert_eq!(serde_json::from_slice::<Value>(&patch).unwrap(), expected);
        }
    });
}

#[test]
fn the_mutating_webhook_reads_only_images_that_it_can_pin() {
    let env = TestEnv::start();
    env.write("cluster.toml", format!("{CLUSTER}[[namespace]]\nname = \"quiet\"\nmode = \"audit\"\n"));
    let good = env.approved_candidate("git-1", "1");
    let hook = WebhookClient::start(&env);
    env.bed.registry.clear_requests();
    block_on(async {
        hook.review("/mutate", "shop", &pod_with_image(&format!("{}@{}", good.reference, good.digest))).await;
        hook.review("/mutate", "quiet", &pod_with_image(&good.reference)).await;
        assert!(env.bed.registry.requests().is_empty());
        assert!(hook.review("/mutate", "shop", &pod_with_image(&good.reference)).await["patch"].is_string());
    });
}

#[test]
fn the_manual_lists_all_metrics() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    let hook = WebhookClient::start(&env);
    block_on(async {
        hook.review("/validate", "shop", &pod_with_image("nginx")).await;
        let (_, metrics) = hook.get_status_page("/metrics").await;
        let types: Vec<_> =
            metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split_once(' ')).collect();
        assert!(types.len() > 4, "{metrics}");
        for (name, kind) in types {
            let row = format!("\n| `{name}{}` |", if kind == "counter" { "_total" } else { "" });
            assert!(include_str!("../../../docs/reference/cluster.md").contains(&row), "{row}");
        }
    });
}

#[test]
fn only_pods_are_changed_and_every_container_of_theirs_is_checked() {
    let env = TestEnv::start();
    let exempt =
        |repository: &str| format!("[[exempt]]\nrepository = \"{repository}\"\nreason = \"known\"\n");
    let exempt = ["docker.io/istio/proxyv2", "docker.io/library/busybox"].map(exempt).concat();
    env.write("cluster.toml", format!("version = 1\nmode = \"enforce\"\n{exempt}"));
    let good = env.approved_candidate("git-1", "1");
    let hook = WebhookClient::start(&env);
    block_on(async {
        // GitOps tools would see a difference for ever, and a Job cannot be changed.
        let template = |image: &str| json!({ "spec": pod_with_image(image)["spec"] });
        for kind in ["Deployment", "ReplicaSet", "StatefulSet", "DaemonSet", "Job", "CronJob"] {
            let (version, spec) = match kind {
                "CronJob" => (
                    "batch/v1",
                    json!({ "jobTemplate": { "spec": { "template": template(&good.reference) } } }),
                ),
                "Job" => ("batch/v1", json!({ "template": template(&good.reference) })),
                _ => ("apps/v1", json!({ "template": template(&good.reference) })),
            };
            let maker =
                json!({ "apiVersion": version, "kind": kind, "metadata": { "name": "web" }, "spec": spec });
            let output = hook.review("/mutate", "shop", &maker).await;
            assert!(output["allowed"] == true && output.get("patch").is_none(), "{kind}: {output}");
        }
        assert!(hook.review("/mutate", "shop", &pod_with_image(&good.reference)).await["patch"].is_string());

        // Istio replaces `auto` when the Pod is created. The Deployment has to pass until then.
        let gateway = json!({ "apiVersion": "apps/v1", "kind": "Deployment", "metadata": { "name": "gateway" }, "spec": { "template": template("auto") } });
        assert_eq!(hook.review("/validate", "shop", &gateway).await["allowed"], true);
        for (image, allowed) in [("istio/proxyv2:1.29.1", true), ("auto", false)] {
            assert_eq!(
                hook.review("/validate", "shop", &pod_with_image(image)).await["allowed"],
                allowed,
                "{image}"
            );
        }

        // `kubectl debug` adds a container to a running Pod. Exemptions apply to it as to others.
        let old = pod_with_image("quay.io/acme/db");
        for (image, allowed) in [("busybox", true), ("quay.io/acme/tools", false)] {
            let mut new = old.clone();
            new["spec"]["ephemeralContainers"] = json!([{ "name": "debug", "image": image }]);
            let output = hook.review_update("/validate", "shop", &old, &new).await;
            assert_eq!(output["allowed"], allowed, "{image}: {output}");
        }
    });
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_what_is_wrong_with_the_files_is_logged_once() {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER);
    for folder in ["hook", "other"] {
        env.quorate(&["webhook", "certificate", folder]).exits(0);
    }
    let mut command = env.command(&[
        "webhook",
        "serve",
        "--cluster",
        "cluster.toml",
        "--certificate",
        "hook/tls.crt",
        "--certificate-key",
        "hook/tls.key",
        "--listen",
        "127.0.0.1:0",
        "--status",
        "127.0.0.1:0",
    ]);
    let log = fs::File::create(env.path("log")).unwrap();
    let mut child = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().unwrap();
    let logged = || fs::read_to_string(env.path("log")).unwrap();
    let until = |text: &str| {
        let begun = Instant::now();
        while !logged().contains(text) {
            assert!(begun.elapsed() < Duration::from_secs(300), "{text}: {}", logged());
            std::thread::sleep(Duration::from_millis(200));
        }
    };
    until("listening on");
    until("status: listening on");
    env.write("cluster.toml", "version = 2");
    until("the cluster's file `cluster.toml` is refused");
    // It takes two looks to know that the key stays wrong.
    fs::copy(env.path("other/tls.key"), env.path("hook/tls.key")).unwrap();
    until("the new certificate `hook/tls.crt` is not used");
    child.kill().unwrap();
    child.wait().unwrap();
    assert_eq!(logged().matches("`cluster.toml` is refused").count(), 1, "{}", logged());
}
