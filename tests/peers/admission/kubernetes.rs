//! A real API server calls the webhook, and `kubectl` prints the result.
//!
//! These tests need no root, because they have no nodes and no cluster network. The webhook's Service leads to a port
//! of this machine. The API server still checks the usual name, certificate and path. `cluster.rs` has a complete
//! cluster.

use std::fs;
use std::io::Write as _;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::process::Stdio;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Fault, TlsAuthority};
use quorate_support::peers::api_server::{API_SERVER_PEERS, ApiServer, CLUSTER_TOML, DENIED_MESSAGE};
use quorate_support::peers::project::combined_output;
use quorate_support::peers::{Peer, Peers};
use quorate_support::webhook_process::WebhookProcess;
use quorate_support::{TestEnv, clean_command};
use serde_json::{Value, json};

use super::large_chart::install_large_chart;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("kubernetes::a_pod_runs_by_the_judged_digest_or_not_at_all", API_SERVER_PEERS, |peers| {
            admit_only_judged_digest(&ApiServer::start(peers));
        }),
        peers.trial(
            "kubernetes::approved_pods_start_during_replacements_and_outages",
            API_SERVER_PEERS,
            |peers| {
                survive_disturbances(&ApiServer::start(peers));
            },
        ),
        peers.trial(
            "kubernetes::a_chart_with_forty_new_images_installs_at_the_first_attempt",
            [Peer::Helm, Peer::Etcd, Peer::KubeApiserver, Peer::Kubectl],
            |[helm, cluster @ ..]| install_large_chart(helm, &ApiServer::start(cluster)),
        ),
        peers.trial("kubernetes::the_monitor_job_runs_as_installed", API_SERVER_PEERS, |peers| {
            run_monitor_job(&ApiServer::start(peers));
        }),
        peers.trial("kubernetes::the_login_for_ecr_renews_itself", API_SERVER_PEERS, |peers| {
            renew_ecr_login(&ApiServer::start(peers));
        }),
        peers.trial(
            "kubernetes::the_jobs_are_admitted_in_the_namespace_of_the_webhook",
            API_SERVER_PEERS,
            |peers| {
                check_pod_security(&ApiServer::start(peers));
            },
        ),
        peers.trial("kubernetes::gatekeeper_is_as_strict_as_the_webhook", [Peer::Gatekeeper], |[program]| {
            check_gatekeeper_example(program);
        }),
    ]
}

/// The arguments of `kubectl run` in a namespace.
fn kubectl_run_arguments<'a>(name: &'a str, image: &'a str, namespace: &'a str) -> [&'a str; 6] {
    ["run", name, "--image", image, "--namespace", namespace]
}

/// Runs the monitor's `CronJob` as the API server stores it, with its volumes in local folders.
fn run_monitor_job(cluster: &ApiServer) {
    let env = TestEnv::start();
    let _serving = cluster.install_webhook(&env);
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/network-policy.yaml");
    cluster.kubectl(&["apply", "--validate=strict", "-f", policy.to_str().unwrap()]);
    let read = |object: &str| -> Value {
        serde_json::from_str(&cluster.kubectl(&["get", object, "--namespace=quorate", "--output=json"]))
            .unwrap()
    };
    let (job, files) = (read("cronjob/quorate-monitor"), read("configmap/quorate"));
    let pod = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    for item in pod["volumes"][0]["projected"]["sources"][1]["configMap"]["items"].as_array().unwrap() {
        let path = env.path("files").join(item["path"].as_str().unwrap());
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, files["data"][item["key"].as_str().unwrap()].as_str().unwrap()).unwrap();
    }
    let mut arguments: Vec<String> = pod["containers"][0]["args"]
        .as_array()
        .unwrap()
        .iter()
        .map(|argument| argument.as_str().unwrap().replace("/etc/quorate/", "files/"))
        .map(|argument| argument.replace("/var/lib/quorate-monitor/", ""))
        .collect();
    arguments.push(format!("--log-url={}={}/api/v2", env.bed.log.origin(), env.bed.log.url()));
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    env.quorate(&arguments).exits(3).fails_with("no saved state");
    env.quorate(&arguments).exits(0);
    assert!(env.path("state.json").exists());
}

/// The Pods of the jobs meet the security level of their namespace.
fn check_pod_security(cluster: &ApiServer) {
    let env = TestEnv::start();
    let _serving = cluster.install_webhook(&env);
    let login = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/ecr-login.yaml");
    cluster.kubectl(&["apply", "--validate=strict", "-f", login.to_str().unwrap()]);
    let template = |object: &str, place: &str| -> Value {
        let object = cluster.kubectl(&["get", object, "--namespace=quorate", "--output=json"]);
        serde_json::from_str::<Value>(&object).unwrap().pointer(place).unwrap()["spec"].clone()
    };
    let create = |namespace: &str, spec: &Value| {
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "one", "namespace": namespace }, "spec": spec });
        combined_output(
            &cluster
                .kubectl_with_stdin(&["create", "--dry-run=server", "-f", "-"], pod.to_string().as_bytes()),
        )
    };
    for job in ["quorate-monitor", "ecr-login"] {
        let pod = template(&format!("cronjob/{job}"), "/spec/jobTemplate/spec/template");
        assert_eq!(create("quorate", &pod), "pod/one created (server dry run)\n", "{job}");
    }
    let plain = json!({ "containers": [{ "name": "app", "image": "nginx" }] });
    let refused = create("quorate", &plain);
    assert!(refused.contains("violates PodSecurity \"restricted"), "{refused}");
}

fn admit_only_judged_digest(cluster: &ApiServer) {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    env.attest_all(&good, &["github", "garnix"]);
    env.attest_all(&short, &["github"]);
    let _serving = cluster.install_webhook(&env);

    assert_eq!(
        cluster.kubectl(&kubectl_run_arguments("good", &good.reference, "shop")),
        "pod/good created\n"
    );
    assert_eq!(cluster.pod_images("good"), format!("{}@{}", good.reference, good.digest));
    assert_eq!(cluster.kubectl(&kubectl_run_arguments("proxy", "nginx", "shop")), "pod/proxy created\n");
    assert_eq!(cluster.pod_images("proxy"), "nginx");

    let why = "1 vote is missing on each platform: garnix or basement";
    let heard = cluster.kubectl_output(&kubectl_run_arguments("short", &short.reference, "shop"));
    let next = format!(
        "next: in the project's checkout, `quorate verify {} --fetch-policy` shows the votes. If that approves the image, \
         the cluster's policy is outdated\n",
        short.reference
    );
    assert_eq!(heard, format!("{DENIED_MESSAGE}{}: {why}\n{next}", short.reference));
    let heard = cluster.kubectl_output(&kubectl_run_arguments("short", &short.reference, "default"));
    assert_eq!(heard, format!("pod/short created\nWarning: {}: {why}\n", short.reference));
    // Another webhook may replace an image without a rule, so its Deployment only gets a warning.
    let heard =
        cluster.kubectl_output(&["create", "deployment", "web", "--image=quay.io/acme/db:1", "-n=shop"]);
    let uncovered = "quay.io/acme/db:1: neither the policy nor an exemption of the cluster matches it";
    let result = "its Pods will be refused, unless another webhook replaces the image";
    assert_eq!(heard, format!("deployment.apps/web created\nWarning: {uncovered}; {result}\n"));

    // An ephemeral container is added through its own subresource.
    let pod = cluster.kubectl(&["get", "pod", "good", "--namespace=shop", "--output=json"]);
    let mut pod: Value = serde_json::from_str(&pod).unwrap();
    let path = "/api/v1/namespaces/shop/pods/good/ephemeralcontainers";
    for (image, taken) in [("quay.io/acme/db:1", false), ("busybox", true)] {
        pod["spec"]["ephemeralContainers"] = json!([{ "name": "debug", "image": image }]);
        let output =
            cluster.kubectl_with_stdin(&["replace", "--raw", path, "-f", "-"], pod.to_string().as_bytes());
        assert_eq!(output.status.success(), taken, "{}", combined_output(&output));
        assert_eq!(
            combined_output(&output).contains("neither the policy nor an exemption"),
            !taken,
            "{}",
            combined_output(&output)
        );
    }
    cluster.kubectl(&["label", "pod", "good", "--namespace=shop", "more=less"]);

    // `audit` reads the running Pods from the output of `kubectl`.
    let pods = cluster.kubectl(&["get", "pods", "--all-namespaces", "--output=json"]);
    env.write("pods.json", pods);
    let audit = env.quorate(&["audit", "pods.json", "--cluster", "cluster.toml", "-o", "json"]);
    let audit = audit.exits(1).json();
    let images = audit["images"].as_array().unwrap();
    let answer = |image: &str| {
        let found = images.iter().find(|found| found["image"].as_str().unwrap().contains(image));
        found.unwrap_or_else(|| panic!("{audit:#}"))["answer"].clone()
    };
    assert_eq!([answer(&good.digest), answer("nginx"), answer("git-2")], ["met", "exempt", "refused"]);
    cluster.kubectl(&["delete", "pod", "good", "--namespace=shop", "--now"]);
}

fn survive_disturbances(cluster: &ApiServer) {
    let env = TestEnv::start();
    let good = env.approved_candidate("git-1", "1");
    let mut serving = cluster.install_webhook(&env);
    let mut created = 0;
    let mut create = |cluster: &ApiServer| {
        created += 1;
        cluster.kubectl(&kubectl_run_arguments(&format!("p{created}"), &good.reference, "shop"))
    };
    create(cluster);

    // The certificate is replaced while requests arrive.
    env.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let changed = Instant::now();
    while changed.elapsed() < Duration::from_secs(6) {
        create(cluster);
    }
    // A new replica replaces the old replica, and no request fails in between.
    let next = WebhookProcess::start(&env);
    cluster.route_reviews_to(&next);
    serving.terminate();
    for _ in 0..5 {
        create(cluster);
    }
    assert_eq!(serving.wait_for_exit(), Some(0));

    // An approval is cached for a while, even if the registry is down.
    env.bed.registry.add_fault(Fault::status(503));
    create(cluster);
    let other = env.reference("unknown");
    let heard = cluster.kubectl_output(&kubectl_run_arguments("other", &other, "shop"));
    assert!(heard.starts_with(&format!("{DENIED_MESSAGE}{other}: ")) && heard.contains("503"), "{heard}");

    drop(next);
    let heard = cluster.kubectl_output(&kubectl_run_arguments("late", "nginx", "shop"));
    assert!(heard.contains("failed calling webhook \"mutate.quorate.dev\""), "{heard}");
    cluster.kubectl(&["delete", "pod", "p1", "--namespace=shop", "--now"]);
}

/// `examples/kubernetes/ecr-login.yaml`, with a stand-in for the client of AWS.
fn renew_ecr_login(cluster: &ApiServer) {
    let folder = cluster.folder.path();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/ecr-login.yaml");
    cluster.kubectl(&["create", "namespace", "quorate"]);
    let logins = ["create", "secret", "docker-registry", "quorate-registry", "--namespace=quorate"];
    let nobody = ["--docker-server=none", "--docker-username=none", "--docker-password=none"];
    cluster.kubectl(&[&logins[..], &nobody].concat());
    cluster.kubectl(&["apply", "--validate=strict", "-f", example.to_str().unwrap()]);
    let job = cluster.kubectl(&["get", "cronjob", "ecr-login", "--namespace=quorate", "--output=json"]);
    let job: Value = serde_json::from_str(&job).unwrap();
    let container = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let command =
        container["command"].as_array().unwrap().iter().chain(container["args"].as_array().unwrap());
    let command: Vec<String> = command.map(text).collect();

    // The job runs with its own account, which may only update this Secret.
    let token = cluster.kubectl(&["create", "token", "ecr-login", "--namespace=quorate"]);
    fs::write(folder.join("token"), token.trim()).unwrap();
    fs::copy(folder.join("certificates/apiserver.crt"), folder.join("ca.crt")).unwrap();
    fs::write(folder.join("aws"), "#!/bin/sh\n[ \"$*\" = 'ecr get-login-password' ] && echo a+/=b\n")
        .unwrap();
    fs::set_permissions(folder.join("aws"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let run = |registry: &str| {
        let mut run = clean_command(&command[0]);
        run.args(&command[1..]).env("PATH", &path).env("REGISTRY", registry).env("ACCOUNT", folder);
        run.env("KUBERNETES_SERVICE_HOST", "127.0.0.1");
        run.env("KUBERNETES_SERVICE_PORT", cluster.address.port().to_string());
        run.stdin(Stdio::null()).output().unwrap()
    };
    let registry = "123456789012.dkr.ecr.eu-central-1.amazonaws.com";
    let output = run(registry);
    assert!(output.status.success(), "{}", combined_output(&output));
    let logins = "--output=jsonpath={.data.\\.dockerconfigjson}";
    let logins = cluster.kubectl(&["get", "secret", "quorate-registry", "--namespace=quorate", logins]);
    let logins: Value = serde_json::from_slice(&STANDARD.decode(logins).unwrap()).unwrap();
    assert_eq!(logins, json!({ "auths": { registry: { "auth": STANDARD.encode("AWS:a+/=b") } } }));
    // If the client of AWS returns no token, the job fails.
    fs::write(folder.join("aws"), "#!/bin/sh\nexit 1\n").unwrap();
    assert!(!run("other").status.success());
}

/// `examples/kubernetes/gatekeeper.yaml`, in the engine of Gatekeeper.
fn check_gatekeeper_example(program: &Path) {
    let env = TestEnv::start();
    env.write("cluster.toml", CLUSTER_TOML);
    let (good, short) = (env.approved_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    let authority = TlsAuthority::generate("localhost");
    fs::create_dir(env.path("hook")).unwrap();
    env.write("hook/ca.crt", authority.root_pem());
    env.write("hook/tls.crt", authority.certificate_pem());
    env.write("hook/tls.key", authority.key_pem());
    let serving = WebhookProcess::start(&env);
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/gatekeeper.yaml");
    let example = fs::read_to_string(example).unwrap();
    let without_mutation = example.find("# These write the approved digest").unwrap();
    env.write("validation.yaml", example[..without_mutation].trim_end().trim_end_matches("---"));
    env.write("all.yaml", &example);

    let url = format!("https://localhost:{}/gatekeeper/validate", serving.reviews_address.port());
    let once = |manifests: &str, operation: &str, pod: &Value, old: &Value| -> Value {
        let mut command = clean_command(program);
        command.current_dir(env.path(".")).args([
            manifests,
            &url,
            "hook/ca.crt",
            "hook/tls.crt",
            "hook/tls.key",
        ]);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let request = json!({
            "uid": "7", "operation": operation, "namespace": "shop", "name": "web", "object": pod, "oldObject": old,
            "kind": { "group": "", "version": "v1", "kind": "Pod" },
            "resource": { "group": "", "version": "v1", "resource": "pods" },
        });
        child.stdin.take().unwrap().write_all(request.to_string().as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        assert!(output.status.success());
        serde_json::from_slice(&output.stdout).unwrap()
    };
    // The first answer about an image can come too late for Gatekeeper, which then asks again.
    let review = |manifests: &str, operation: &str, pod: &Value, old: &Value| {
        let mut answers = (0..20).map(|_| once(manifests, operation, pod, old));
        answers.find(|found| !found["violations"].to_string().contains("next: try again")).unwrap()
    };
    let pod = |image: &str| {
        let containers = json!([{ "name": "app", "image": image }]);
        json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "web" }, "spec": { "containers": containers } })
    };
    let whole = format!("{}@{}", good.reference, good.digest);
    let with = |list: &str, more: Value| {
        let mut pod = pod(&whole);
        pod["spec"][list] = more;
        pod
    };
    let other = "quay.io/acme/db";
    let uncovered = "quay.io/acme/db: neither the policy nor an exemption";
    let volumes = json!([
        { "name": "settings", "configMap": { "name": "settings" } },
        { "name": "data", "image": { "reference": other } },
    ]);
    for (pod, why) in [
        (pod(&whole), None),
        (pod("nginx"), None),
        (pod(&good.reference), Some("its tag can move: name the digest")),
        (pod(&short.reference), Some("missing on each platform")),
        (pod(other), Some(uncovered)),
        (with("initContainers", json!([{ "name": "first", "image": other }])), Some(uncovered)),
        (with("volumes", volumes), Some(uncovered)),
    ] {
        let found = review("validation.yaml", "CREATE", &pod, &Value::Null);
        let violations = found["violations"].as_array().unwrap();
        assert_eq!(violations.len(), usize::from(why.is_some()), "{found:#}");
        assert!(why.is_none_or(|why| violations[0].as_str().unwrap().contains(why)), "{found:#}");
    }
    // A running Pod can be changed, but cannot get an unapproved image.
    let old = pod(&short.reference);
    assert_eq!(review("all.yaml", "UPDATE", &old, &old)["violations"], json!([]));
    let debug = with("ephemeralContainers", json!([{ "name": "debug", "image": other }]));
    let found = review("all.yaml", "UPDATE", &debug, &pod(&whole));
    assert!(found["violations"][0].as_str().unwrap().contains(uncovered), "{found:#}");

    let mut tags = pod(&good.reference);
    tags["spec"]["initContainers"] = json!([{ "name": "first", "image": good.reference }]);
    tags["spec"]["volumes"] = json!([
        { "name": "settings", "configMap": { "name": "settings" } },
        { "name": "data", "image": { "reference": good.reference } },
    ]);
    let found = review("all.yaml", "CREATE", &tags, &Value::Null);
    assert_eq!(found["violations"], json!([]), "{found:#}");
    let written = tags.to_string().replace(&good.reference, &whole);
    assert_eq!(found["object"]["spec"], serde_json::from_str::<Value>(&written).unwrap()["spec"]);

    drop(serving);
    let found = review("all.yaml", "CREATE", &pod(&whole), &Value::Null);
    assert!(found["violations"][0].as_str().unwrap().contains("quorate gave no answer"), "{found:#}");
}
