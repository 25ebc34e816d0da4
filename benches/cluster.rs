//! Measures the latency of the webhook: `cargo bench --bench cluster`. With `-- start`, it only measures the start of a
//! replica, with `-- tenant` only the load of a hostile tenant, with `-- projects` only a cluster with many projects, and with
//! `-- chart` only the installation of a large chart.
//!
//! The measurements with a Kubernetes API server need its path in the file `QUORATE_BED`, as the tests in `tests/peers`
//! do. The times with and without the webhook are from the same run.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the table is its result")]

mod voters;

use std::cell::Cell;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::{join, join_all};
use futures_util::{StreamExt as _, stream};
use hyper::{Method, StatusCode};
use quorate_admission::AdmissionWebhook;
use quorate_admission::admit::AdmissionGuard;
use quorate_admission::rules::AdmissionRules;
use quorate_admission::server::ServerRequest;
use quorate_admission::vote_folder::VoteFolder;
use quorate_bed::{Fault, FaultAction, client, round_trip_depth};
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_support::TestEnv;
use quorate_support::hostile_tenant::{HANGING_TAG_PREFIX, HostileReview, list_hostile_reviews};
use quorate_support::peers::large_chart::{CHART_IMAGES, LargeChart, REGISTRY_DELAY};
use quorate_support::peers::vote_store::VoteStore;
use quorate_support::peers::{self, api_server};
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::{WEBHOOK_SERVICE_NAME, WebhookClient, client_trusting, pod_with_image};
use quorate_support::webhook_replica::WebhookReplica;
use quorate_types::oci::media_type::INDEX;
use quorate_verify::attestation::SigstoreTrust;
use serde_json::{Value, json};
use voters::Voters;

const BUILDERS: [&str; 2] = ["github", "garnix"];
/// The number of reviews in the latency sample.
const REVIEWS: u32 = 20_000;
/// The number of concurrent Pods with one image, and the number of distinct images in the memory test.
const PODS: usize = 500;
const IMAGES: u32 = 10_000;
/// Images in the Kubernetes API when a replica starts.
const KEPT_IMAGES: u32 = 10_000;
/// Images that one client releases.
const BATCH: usize = 100;
/// How often a hostile tenant sends each kind of review, and how many of its reviews are under way at a time.
const HOSTILE_ROUNDS: usize = 50;
const HOSTILE_CLIENTS: usize = 100;
/// The new images that an honest tenant starts meanwhile.
const HONEST_IMAGES: usize = 10;
const PROJECTS: usize = 50;
/// Enough images to fill the memory of each project.
const IMAGES_PER_PROJECT: u32 = 60;
/// The answers that are timed with one project, and with many.
const PROJECT_REVIEWS: usize = 2_000;

fn main() {
    // `cargo test --all-targets` also starts benchmarks, but without `--bench`.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    quorate::init().unwrap();
    if std::env::args().any(|argument| argument == "tenant") {
        measure_hostile_tenant();
        return;
    }

    if std::env::args().any(|argument| argument == "projects") {
        measure_projects();
        return;
    }

    let is_only_start = std::env::args().any(|argument| argument == "start");
    let is_only_chart = std::env::args().any(|argument| argument == "chart");
    if !is_only_start && !is_only_chart {
        measure_reviews();
    }

    let found = peers::Peers::discover();
    let [Some(etcd), Some(server), Some(kubectl)] =
        api_server::API_SERVER_PEERS.map(|peer| found.path_of(peer))
    else {
        println!("Absent: the API server of a cluster.");
        return;
    };
    if !is_only_start {
        match found.path_of(peers::Peer::Helm) {
            Some(helm) => measure_large_chart(helm, [etcd, server, kubectl]),
            None => println!("Absent: Helm."),
        }
        if is_only_chart {
            return;
        }

        println!();
        measure_through_api_server([etcd, server, kubectl]);
        println!();
    }
    measure_start([etcd, server, kubectl]);
}

fn measure_reviews() {
    println!("| asked about | | |\n|---|---|---|");
    let env = TestEnv::start();
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &BUILDERS);
    let image = format!("{}@{}", good.reference, good.digest);
    measure_cached_review(&env, &image);
    measure_cold_review(&env, &image);
    drop(env);
    measure_many_images();
    measure_hostile_tenant();
    measure_projects();
    println!();
}

fn review_body(image: &str) -> String {
    json!({
        "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
        "request": { "uid": "7", "operation": "CREATE", "namespace": "shop", "object": pod_with_image(image), "oldObject": null },
    })
    .to_string()
}

/// The median and the 99th percentile.
fn format_percentiles(mut times: Vec<Duration>) -> String {
    times.sort();
    let at = |part: usize| times[times.len() * part / 100].as_secs_f64() * 1e3;
    format!("{:.3} ms; 99 of 100 within {:.3} ms", at(50), at(99))
}

/// Times a cached review from request bytes to response bytes, in this process and on one core.
fn measure_cached_review(env: &TestEnv, image: &str) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let path = env.path("quorate.toml");
        let policy = quorate_system::files::read_policy(&path).unwrap();
        let trust = SigstoreTrust::from_json(&fs::read(env.path("root.json")).unwrap()).unwrap();
        let trusts = [("default".to_owned(), trust)].into_iter().collect();
        let rules = AdmissionRules { policy, cluster: None, trusts, votes_from: Vec::new() };
        let folder = VoteFolder::open(&env.path("known")).unwrap();
        let guard =
            AdmissionGuard::new(rules, Registry::new(RegistryClientOptions::default()).unwrap(), folder);
        let webhook = AdmissionWebhook::new(guard, Box::new(|line| drop(line.to_string())), false);
        let body = Bytes::from(review_body(image));
        let ask = async || {
            let (path, query) = ("/validate".to_owned(), "timeout=10s".to_owned());
            let asked =
                ServerRequest { method: Method::POST, path, query, body: body.clone(), by_twin: false };
            webhook.clone().handle_admission_request(asked).await
        };
        assert_eq!(ask().await.status, StatusCode::OK);
        let mut times = Vec::new();
        let begun = Instant::now();
        for _ in 0..REVIEWS {
            let begun = Instant::now();
            ask().await;
            times.push(begun.elapsed());
        }
        let each_second = f64::from(REVIEWS) / begun.elapsed().as_secs_f64();
        println!(
            "| a known image, without a network | {} | {each_second:.0} a second on one core |",
            format_percentiles(times)
        );
    });
}

fn measure_cold_review(env: &TestEnv, image: &str) {
    let ask = |what: &str, pods: usize| {
        env.write("cluster.toml", "version = 1");
        let hook = WebhookClient::start_with(env, &["--keep", &format!("cold-{pods}")]);
        tokio::runtime::Runtime::new().unwrap().block_on(async {
            // Opens the connection first, because an API server reuses it.
            hook.review("/validate", "shop", &pod_with_image("nginx")).await;
            env.bed.registry.clear_requests();
            let begun = Instant::now();
            let object = pod_with_image(image);
            join_all((0..pods).map(|_| hook.review("/validate", "shop", &object))).await;
            let (took, log) = (begun.elapsed(), env.bed.registry.requests());
            let milliseconds = took.as_millis();
            println!(
                "| {what} | {milliseconds} ms | {} requests, depth {} |",
                log.len(),
                round_trip_depth(&log)
            );
        });
    };
    ask("an image of 2 platforms × 2 votes for the first time", 1);
    ask(&format!("the same by {PODS} Pods at once"), PODS);
}

/// Measures the memory of the webhook after it has admitted many distinct images.
fn measure_many_images() {
    let env = TestEnv::start();
    env.write("cluster.toml", "version = 1");
    let systems = ["x86_64-linux".parse().unwrap()];
    let repository = env.repository();
    let voters = Voters::new(&repository, BUILDERS.len());
    env.write("quorate.toml", voters.policy(&systems));
    let hook = WebhookClient::start(&env);
    let memory = || hook.process.memory_mib();
    let before = memory();
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        let registry = Registry::new(RegistryClientOptions {
            deadline: Duration::from_secs(3_600),
            ..RegistryClientOptions::default()
        });
        let registry = registry.unwrap();
        let image = async |number: u32| {
            let digest = voters.release(&registry, &systems, number, 1).await;
            let output =
                hook.review("/validate", "shop", &pod_with_image(&format!("{repository}@{digest}"))).await;
            assert_eq!((&output["allowed"], &output["warnings"]), (&true.into(), &Value::Null), "{output}");
        };
        stream::iter(0..IMAGES).map(image).buffer_unordered(8).collect::<Vec<()>>().await;
    });
    println!("| {IMAGES} images in turn | {before} MiB of memory before | {} MiB after |", memory());
}

/// Measures the memory of the webhook under the reviews of a hostile tenant, and counts the admitted Pods of an honest one.
fn measure_hostile_tenant() {
    let env = TestEnv::start();
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"");
    let release = |number: usize| env.approved_candidate(&format!("git-{number}"), &number.to_string());
    let releases: Vec<_> = (1..=HONEST_IMAGES).map(release).collect();
    let images: Vec<_> = releases.iter().map(|one| format!("{}@{}", one.reference, one.digest)).collect();
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang).path(HANGING_TAG_PREFIX));
    let hook = WebhookClient::start(&env);

    let sent = Cell::new(0);
    let send = async |HostileReview { path, body }| {
        let (_, text) = hook.post(path, body).await;
        assert!(!text.contains(r#""allowed":true"#), "{text}");
        sent.set(sent.get() + 1);
    };
    let list_round =
        |round: usize| list_hostile_reviews(&env.repository(), &images[round % HONEST_IMAGES], round);
    let total = HOSTILE_ROUNDS * list_round(0).len();
    let reviews = stream::iter((0..HOSTILE_ROUNDS).flat_map(list_round));
    let hostile = reviews.for_each_concurrent(HOSTILE_CLIENTS, send);

    // In one connection, the client would send these reviews after the large ones.
    let honest_client = client_trusting(&env.path("hook/ca.crt"));
    let honest_client =
        honest_client.resolve(WEBHOOK_SERVICE_NAME, hook.process.reviews_address).build().unwrap();
    let honest = async {
        let mut admitted = 0;
        for (number, image) in images.iter().enumerate() {
            while sent.get() < total * number / HONEST_IMAGES {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            let request = honest_client.post(format!("{}/validate?timeout=10s", hook.reviews_url));
            let response = request.body(review_body(image)).send().await.unwrap().text().await.unwrap();
            admitted += usize::from(response.contains(r#""allowed":true"#));
        }
        admitted
    };

    let ((), admitted) = tokio::runtime::Runtime::new().unwrap().block_on(join(hostile, honest));
    println!(
        "| {total} hostile reviews, {HOSTILE_CLIENTS} at a time | {admitted} of {HONEST_IMAGES} honest Pods admitted | {} MiB at most |",
        hook.process.peak_memory_mib()
    );
}

/// Compares the kept answers of a replica with many projects and of a replica with one, by their own histograms. Each project
/// has its own keys, and loads the same trusted root.
fn measure_projects() {
    let env = TestEnv::start();
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let systems = ["x86_64-linux".parse().unwrap()];

    let mut tables = Vec::new();
    let mut projects = Vec::new();
    for number in 0..PROJECTS {
        let voters = Voters::new(&format!("{}/team{number}/app", env.host()), BUILDERS.len());
        fs::create_dir_all(env.path(&format!("projects/p{number}"))).unwrap();
        env.write(&format!("projects/p{number}/quorate.toml"), voters.policy(&systems));
        tables.push(format!(
            "[[project]]\nname = \"p{number}\"\nrepositories = [\"{}/team{number}/*\"]\ntrusted_root = \"root.json\"\n",
            env.host()
        ));
        projects.push(voters);
    }
    let start = |name: &str, tables: &[String]| {
        let file = format!("{name}.toml");
        env.write(&file, format!("version = 1\nmode = \"enforce\"\n{}", tables.concat()));
        let mut command = env.command(&["webhook", "serve", "--cluster", &file, "--keep", name]);
        command.args(["--listen=127.0.0.1:0", "--status=127.0.0.1:0"]);
        command.args(["--certificate=hook/tls.crt", "--certificate-key=hook/tls.key"]);
        WebhookReplica::start(&env, "hook", command.env_remove("QUORATE_TRUSTED_ROOT"))
    };
    let (one, many) = (start("one", &tables[..1]), start("many", &tables));

    // The first images are those of the project that both replicas have.
    let mut images = Vec::new();
    for voters in &projects {
        env.bed.registry.clear_requests();
        let options = RegistryClientOptions {
            deadline: Duration::from_secs(3_600),
            ..RegistryClientOptions::default()
        };
        let registry = Registry::new(options).unwrap();
        let admit = async |number: u32| {
            let image =
                format!("{}@{}", voters.repository, voters.release(&registry, &systems, number, 1).await);
            assert_eq!(
                many.client.review("/validate", "shop", &pod_with_image(&image)).await["allowed"],
                true
            );
            image
        };
        images.extend(
            many.block_on(stream::iter(0..IMAGES_PER_PROJECT).map(admit).buffered(8).collect::<Vec<_>>()),
        );
    }

    // Both replicas answer for equally many images. With many projects, each image is of another project.
    let of_one: Vec<_> = images.iter().take(PROJECTS).collect();
    let of_many: Vec<_> = images.iter().step_by(IMAGES_PER_PROJECT as usize).collect();
    let samples = [(&one, of_one), (&many, of_many)];
    let mut times = [Vec::new(), Vec::new()];
    // The replicas take turns, so that a change of the machine's load affects both.
    for number in 0..PROJECTS + PROJECT_REVIEWS {
        for ((replica, images), times) in samples.iter().zip(&mut times) {
            let before = sum_answer_seconds(replica);
            assert_eq!(replica.answer(images[number % PROJECTS]), "met");
            times.push(sum_answer_seconds(replica) - before);
        }
    }

    // The first answer for each image is a warm-up, which may read the votes.
    let [with_one, with_many] = times.map(|mut times| {
        let mut times = times.split_off(PROJECTS);
        times.sort_by(f64::total_cmp);
        times[times.len() / 2] * 1e3
    });
    println!(
        "| a known image, with 1 project | {with_one:.3} ms | {} MiB at most |",
        one.client.process.peak_memory_mib()
    );
    println!(
        "| the same with {PROJECTS} projects and {} images | {with_many:.3} ms, {:.2} times as long | {} MiB at most |",
        images.len(),
        with_many / with_one,
        many.client.process.peak_memory_mib()
    );
}

/// The time that a replica has needed for all its answers.
fn sum_answer_seconds(replica: &WebhookReplica) -> f64 {
    let (_, metrics) = replica.block_on(replica.client.get_status_page("/metrics"));
    let sum = metrics.lines().find_map(|line| line.strip_prefix("quorate_admission_duration_seconds_sum "));
    sum.unwrap().parse().unwrap()
}

/// Times `helm install` for a chart whose images are all new to the webhook.
fn measure_large_chart(helm: &Path, peers: [&Path; 3]) {
    println!("| `helm install` | time | Deployments | peak memory |\n|---|---|---|---|");
    let cluster = api_server::ApiServer::start(peers);
    let env = TestEnv::start();
    let chart = LargeChart::create(&env);
    let webhook = cluster.install_webhook(&env);

    let installation = chart.install(&env, helm, &cluster);
    println!(
        "| {CHART_IMAGES} new images, {} ms for each answer of the registry | {} ms | {} created, {} with a warning | {} MiB |",
        REGISTRY_DELAY.as_millis(),
        installation.duration.as_millis(),
        installation.created_deployments,
        installation.warnings,
        webhook.peak_memory_mib()
    );
}

/// Times the round trip of a request that creates a Pod, with and without the webhook.
fn measure_through_api_server(peers: [&Path; 3]) {
    println!("| a Pod that the API server creates | |\n|---|---|");
    let cluster = api_server::ApiServer::start(peers);
    let env = TestEnv::start();
    let good = env.assemble_candidate("git-1", "1");
    env.attest_all(&good, &BUILDERS);
    let image = format!("{}@{}", good.reference, good.digest);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    let client = client_trusting(&cluster.folder.path().join("certificates/apiserver.crt")).build().unwrap();
    let url = format!("https://{}/api/v1/namespaces/default/pods?dryRun=All", cluster.address);
    let time = || {
        runtime.block_on(async {
            let mut times = Vec::new();
            for number in 0..550 {
                let mut object = pod_with_image(&image);
                object["metadata"]["name"] = format!("p{number}").into();
                let begun = Instant::now();
                let asked = client.post(&url).bearer_auth(api_server::ADMIN_TOKEN);
                let asked = asked.header("Content-Type", "application/json").body(object.to_string());
                let answer = asked.send().await.unwrap();
                let (status, text) = (answer.status(), answer.text().await.unwrap());
                times.push(begun.elapsed());
                assert_eq!(status, 201, "{text}");
            }
            // The first requests are a warm-up, which opens the connections.
            times.split_off(50)
        })
    };
    println!("| without the webhook | {} |", format_percentiles(time()));
    let _serving = cluster.install_webhook(&env);
    println!("| asked twice, to write the digest and to judge | {} |", format_percentiles(time()));
}

/// Starts a replica without votes, after another replica has written many images to the Kubernetes API.
fn measure_start(peers: [&Path; 3]) {
    println!("| a new replica | time | peak memory |\n|---|---|---|");
    let cluster = api_server::ApiServer::start(peers);
    let env = TestEnv::start();
    let store = VoteStore::install(&cluster, &env);
    let systems = ["x86_64-linux", "aarch64-linux"].map(|system| system.parse().unwrap());
    let voters = Voters::new(&env.repository(), BUILDERS.len());
    env.write("quorate.toml", voters.policy(&systems));
    let first = start_replica(&env, "first", "listens, with an empty store");
    let runtime = tokio::runtime::Runtime::new().unwrap();
    // A client limits what it reads in total, and the registry gets slower with each recorded request.
    let admit_batch = async |first_number: u32| -> Vec<String> {
        env.bed.registry.clear_requests();
        let registry = Registry::new(RegistryClientOptions {
            deadline: Duration::from_secs(3_600),
            ..RegistryClientOptions::default()
        })
        .unwrap();
        let admit = async |number: u32| {
            let image =
                format!("{}@{}", env.repository(), voters.release(&registry, &systems, number, 1).await);
            assert_eq!(
                first.client.review("/validate", "shop", &pod_with_image(&image)).await["allowed"],
                true
            );
            image
        };
        stream::iter(first_number..KEPT_IMAGES).take(BATCH).map(admit).buffer_unordered(8).collect().await
    };
    let images: Vec<String> =
        (0..KEPT_IMAGES).step_by(BATCH).flat_map(|number| runtime.block_on(admit_batch(number))).collect();
    let tag = env.reference("stable");
    let (_, tagged_digest) = images[1].split_once('@').unwrap();
    let index = client::get_manifest(&env.host(), "acme/app", tagged_digest).unwrap().body;
    client::put_manifest(&env.host(), "acme/app", "stable", INDEX, &index).unwrap();
    assert_eq!(first.pin(&tag).as_deref(), Some(tagged_digest));
    let count_entries =
        || cluster.kubectl(&["get", "cacheentries", "--namespace=quorate", "--no-headers"]).lines().count();
    let deadline = Instant::now() + Duration::from_mins(20);
    let has_tag =
        || store.find_entry(tagged_digest).is_some_and(|entry| entry["metadata"]["labels"].is_object());
    while count_entries() < images.len() || !has_tag() {
        assert!(Instant::now() < deadline, "the store is incomplete");
        std::thread::sleep(Duration::from_secs(30));
    }
    let memory = first.client.process.peak_memory_mib();
    println!("| has admitted {KEPT_IMAGES} images, and written them to the store | | {memory} MiB |");
    drop(first);
    measure_new_replica(&env, &images, &tag, tagged_digest);
}

/// Starts a replica. `row` names its result.
fn start_replica(env: &TestEnv, name: &str, row: &str) -> WebhookReplica {
    let begun = Instant::now();
    let replica = WebhookReplica::start(env, "hook", &mut VoteStore::replica_command(env, name, "hook"));
    println!(
        "| {row} | {} ms | {} MiB |",
        begun.elapsed().as_millis(),
        replica.client.process.peak_memory_mib()
    );
    replica
}

/// The store has `images`, and one tag with its digest.
fn measure_new_replica(env: &TestEnv, images: &[String], tag: &str, tagged_digest: &str) {
    let files = fs::read_dir(env.path("first")).unwrap().map(|file| file.unwrap().metadata().unwrap().len());
    let size = files.sum::<u64>() >> 20;

    env.bed.registry.add_fault(Fault::status(503));
    let begun = Instant::now();
    let second = start_replica(
        env,
        "second",
        &format!("listens, with {KEPT_IMAGES} images of 2 platforms × 2 votes, {size} MiB in all"),
    );
    let print_time = |row: &str| {
        println!(
            "| {row} | {} ms | {} MiB |",
            begun.elapsed().as_millis(),
            second.client.process.peak_memory_mib()
        );
    };
    assert_eq!(second.answer(&images[0]), "met");
    print_time("has approved a kept image, while the registry is down");
    // The search in the store can take longer than one review may. A controller would then create the Pod again.
    let mut pinned = None;
    poll_until("the kept tag", || {
        pinned = second.pin(tag);
        pinned.is_some()
    });
    assert_eq!(pinned.as_deref(), Some(tagged_digest));
    print_time("has pinned a kept tag");
    poll_until("all images", || second.metric("quorate_kept_images") == u64::from(KEPT_IMAGES));
    print_time("has imported all images");

    env.bed.registry.clear_faults();
    env.bed.registry.add_fault(Fault::new(FaultAction::Hang));
    // If the replica has not noticed the outage, this request waits for its time limit.
    second.answer(&images[0]);
    println!("\n| each kept image once | within 1 ms | peak memory |\n|---|---|---|");
    measure_answers(env, &second, images, "first requests, while the registry hangs");
    measure_answers(env, &second, images, "known images, while the registry hangs");

    env.bed.registry.clear_faults();
    poll_until("the end of the outage", || second.validate(&images[2])["warnings"].is_null());
    measure_answers(env, &second, images, "first requests after the outage, which read the registry");
    measure_answers(env, &second, images, "known images");
}

/// The time inside a replica, from its own histogram.
fn measure_answers(env: &TestEnv, replica: &WebhookReplica, images: &[String], row: &str) {
    let count_fast_answers = || replica.metric("quorate_admission_duration_seconds_bucket{le=\"0.001\"}");

    let before = count_fast_answers();
    for image in images {
        env.bed.registry.clear_requests();
        assert_eq!(replica.answer(image), "met");
    }
    let (fast, memory) = (count_fast_answers() - before, replica.client.process.peak_memory_mib());
    println!("| {row} | {fast} of {} | {memory} MiB |", images.len());
}
