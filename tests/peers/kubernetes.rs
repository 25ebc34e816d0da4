//! The API server of Kubernetes asks the webhook, and people hear the answer from `kubectl`.
//!
//! These tests need no root; `cluster.rs` has a complete cluster. No node runs what is created here. There is no network of a cluster either, so the Service that the
//! webhook is behind leads to this machine, and to another port; the API server takes the name, the
//! certificate and the path as everywhere.

use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Authority, Fault};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::peers::{Peer, Peers};
use crate::process::{Process, free_address};
use crate::project::said;
use crate::shop::Shop;
use crate::shop::serving::Serving;

pub(crate) const PEERS: [Peer; 3] = [Peer::Etcd, Peer::KubeApiserver, Peer::Kubectl];
pub(crate) const TOKEN: &str = "of-the-test";
const CLUSTER: &str = "version = 1\n\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n\n[[exempt]]\n\
                       repository = \"docker.io/library/*\"\nreason = \"official images\"\n";
const REFUSED: &str = "Error from server (Forbidden): admission webhook \"validate.quorate.dev\" denied the \
                       request: ";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("kubernetes::a_pod_runs_by_the_judged_digest_or_not_at_all", PEERS, |peers| {
            judged(&Cluster::start(peers));
        }),
        peers.trial("kubernetes::nothing_that_is_replaced_or_down_stops_good_pods", PEERS, |peers| {
            disturbed(&Cluster::start(peers));
        }),
        peers.trial("kubernetes::the_job_that_watches_runs_as_it_is_kept", PEERS, |peers| {
            watched(&Cluster::start(peers));
        }),
        peers.trial("kubernetes::the_login_for_ecr_renews_itself", PEERS, |peers| {
            logged_in(&Cluster::start(peers));
        }),
        peers.trial("kubernetes::the_jobs_are_admitted_in_the_namespace_of_the_webhook", PEERS, |peers| {
            admitted(&Cluster::start(peers));
        }),
        peers.trial("kubernetes::gatekeeper_is_as_strict_as_the_webhook", [Peer::Gatekeeper], |[program]| {
            gatekeeper(program);
        }),
    ]
}

/// The API server, and what it keeps its objects in, until this is dropped.
pub(crate) struct Cluster {
    kubectl: PathBuf,
    pub(crate) server: SocketAddr,
    pub(crate) folder: TempDir,
    _server: Process,
    _etcd: Process,
}

impl Cluster {
    pub(crate) fn start([etcd, server, kubectl]: [&Path; 3]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = |name: &str| folder.path().join(name);
        let [clients, peers, address] = [(); 3].map(|()| free_address());
        let [clients, peers] = [clients, peers].map(|address| format!("http://{address}"));

        let mut command = Command::new(etcd);
        command.arg("--data-dir").arg(file("etcd"));
        command.args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients]);
        command.args(["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers]);
        command.args(["--initial-cluster", &format!("default={peers}")]);
        let (etcd, ()) = Process::start(&mut command, &file("etcd.txt"), |said| {
            said.contains("ready to serve client requests").then_some(())
        });

        // Tokens of its own accounts are signed with a key, as all builders have one.
        let key = crate::project::quorate().args(["key", "generate"]).arg(file("accounts.key")).output();
        assert!(key.unwrap().status.success());
        fs::write(file("tokens"), format!("{TOKEN},admin,1,system:masters\n")).unwrap();
        let mut command = Command::new(server);
        command.args([
            "--etcd-servers",
            &clients,
            "--bind-address=127.0.0.1",
            "--advertise-address=127.0.0.1",
        ]);
        command.arg(format!("--secure-port={}", address.port())).arg("--cert-dir").arg(file("certificates"));
        command.arg("--token-auth-file").arg(file("tokens")).arg("--authorization-mode=RBAC");
        command
            .args(["--service-account-issuer=https://127.0.0.1", "--service-cluster-ip-range=10.0.0.0/24"]);
        command.arg("--service-account-signing-key-file").arg(file("accounts.key"));
        command.arg("--service-account-key-file").arg(file("accounts.key.pub"));
        // Nothing runs that would give a namespace its account, or this machine its endpoints.
        command.args(["--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount"]);
        let ready = || asking(kubectl, address, folder.path()).args(["get", "--raw", "/readyz"]).output();
        let (server, ()) = Process::start(&mut command, &file("server.txt"), |_| {
            sleep(Duration::from_millis(100));
            ready().unwrap().status.success().then_some(())
        });
        Self { kubectl: kubectl.to_owned(), server: address, _server: server, _etcd: etcd, folder }
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = asking(&self.kubectl, self.server, self.folder.path());
        command.args(arguments);
        command
    }

    /// Everything that `kubectl` says.
    fn says(&self, arguments: &[&str]) -> String {
        said(&self.command(arguments).stdin(Stdio::null()).output().unwrap())
    }

    /// The same where it has to succeed.
    #[track_caller]
    fn does(&self, arguments: &[&str]) -> String {
        let output = self.command(arguments).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "kubectl {arguments:?}\n{}", said(&output));
        said(&output)
    }

    /// The same with an object on stdin.
    fn given(&self, arguments: &[&str], object: &[u8]) -> Output {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(object).unwrap();
        child.wait_with_output().unwrap()
    }

    /// Installs the webhook as the manual says, and leads its Service to the one that serves here.
    pub(crate) fn install(&self, shop: &Shop) -> Serving {
        shop.write("cluster.toml", CLUSTER);
        shop.quorate(&["webhook", "certificate", "hook"]).exits(0);
        let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
        let arguments =
            ["--image", &image, "--cluster", "cluster.toml", "--authority", "hook/ca.crt", "--monitor"];
        let objects = shop.quorate(&[&["webhook", "manifests"], &arguments[..]].concat()).exits(0).stdout;
        shop.write("install.yaml", &objects);
        let file = shop.path("install.yaml");
        let file = file.to_str().unwrap();
        let namespace = self.does(&["create", "namespace", "quorate", "--dry-run=client", "-o=yaml"]);
        assert!(self.given(&["apply", "-f", "-"], namespace.as_bytes()).status.success());
        // Each without a warning; and then again, for what is kept in git must not differ from it for ever.
        for outcome in [" created", " unchanged"] {
            let applied = self.does(&["apply", "--validate=strict", "-f", file]);
            // The namespace was there, and `kubectl` sends the selector of a budget every time.
            let is_taken = |line: &str| {
                line.ends_with(outcome) || line.starts_with("namespace/") || line.contains("budget")
            };
            assert!(applied.lines().count() == 11 && applied.lines().all(is_taken), "{outcome}: {applied}");
        }
        let serving = Serving::start(shop);
        self.lead_service_to(&serving);
        self.does(&["create", "namespace", "shop"]);
        let deadline = Instant::now() + Duration::from_secs(30);
        let probe = ["run", "probe", "--image=quay.io/acme/db", "--namespace=shop", "--dry-run=server"];
        loop {
            let heard = self.says(&probe);
            if heard.starts_with(REFUSED) {
                return serving;
            }
            assert!(Instant::now() < deadline, "{heard}");
            sleep(Duration::from_millis(200));
        }
    }

    /// Has the API server ask this one, and not the Pods of the Service.
    fn lead_service_to(&self, serving: &Serving) {
        self.does(&["delete", "service", "quorate", "--namespace=quorate"]);
        let external =
            ["create", "service", "externalname", "quorate", "--external-name=localhost", "-n=quorate"];
        self.does(&external);
        self.lead_to(serving);
    }

    /// Has the API server ask this one.
    fn lead_to(&self, serving: &Serving) {
        let path = "/webhooks/0/clientConfig/service/port";
        let patch = json!([{ "op": "replace", "path": path, "value": serving.reviews.port() }]).to_string();
        for kind in ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"] {
            self.does(&["patch", kind, "quorate", "--type=json", "--patch", &patch]);
        }
    }

    /// The images of a Pod in the namespace that refuses.
    fn images(&self, pod: &str) -> String {
        self.does(&["get", "pod", pod, "--namespace=shop", "--output=jsonpath={.spec.containers[*].image}"])
    }
}

/// `kubectl`, with the server that has its files in `folder`.
fn asking(kubectl: &Path, server: SocketAddr, folder: &Path) -> Command {
    let mut command = Command::new(kubectl);
    command.args(["--server", &format!("https://{server}"), "--token", TOKEN]);
    command.arg("--certificate-authority").arg(folder.join("certificates/apiserver.crt"));
    command.env("HOME", folder).env_remove("KUBECONFIG");
    command
}

/// `kubectl run` in a namespace.
fn run<'a>(name: &'a str, image: &'a str, namespace: &'a str) -> [&'a str; 6] {
    ["run", name, "--image", image, "--namespace", namespace]
}

/// What the API server keeps of the job, with its folders on this machine.
fn watched(cluster: &Cluster) {
    let shop = Shop::open();
    let _serving = cluster.install(&shop);
    let policy = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/network-policy.yaml");
    cluster.does(&["apply", "--validate=strict", "-f", policy.to_str().unwrap()]);
    let read = |object: &str| -> Value {
        serde_json::from_str(&cluster.does(&["get", object, "--namespace=quorate", "--output=json"])).unwrap()
    };
    let (job, files) = (read("cronjob/quorate-monitor"), read("configmap/quorate"));
    let pod = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"];
    for item in pod["volumes"][0]["configMap"]["items"].as_array().unwrap() {
        let path = shop.path("files").join(item["path"].as_str().unwrap());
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
    arguments.push(format!("--log-url={}={}/api/v2", shop.bed.log.origin(), shop.bed.log.url()));
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    shop.quorate(&arguments).exits(3).says("no saved state");
    shop.quorate(&arguments).exits(0);
    assert!(shop.path("state.json").exists());
}

/// The Pods of the jobs meet the security level of their namespace.
fn admitted(cluster: &Cluster) {
    let shop = Shop::open();
    let _serving = cluster.install(&shop);
    let login = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/ecr-login.yaml");
    cluster.does(&["apply", "--validate=strict", "-f", login.to_str().unwrap()]);
    let template = |object: &str, place: &str| -> Value {
        let object = cluster.does(&["get", object, "--namespace=quorate", "--output=json"]);
        serde_json::from_str::<Value>(&object).unwrap().pointer(place).unwrap()["spec"].clone()
    };
    let create = |namespace: &str, spec: &Value| {
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "one", "namespace": namespace }, "spec": spec });
        said(&cluster.given(&["create", "--dry-run=server", "-f", "-"], pod.to_string().as_bytes()))
    };
    for job in ["quorate-monitor", "ecr-login"] {
        let pod = template(&format!("cronjob/{job}"), "/spec/jobTemplate/spec/template");
        assert_eq!(create("quorate", &pod), "pod/one created (server dry run)\n", "{job}");
    }
    let plain = json!({ "containers": [{ "name": "app", "image": "nginx" }] });
    let refused = create("quorate", &plain);
    assert!(refused.contains("violates PodSecurity \"restricted"), "{refused}");
}

fn judged(cluster: &Cluster) {
    let shop = Shop::open();
    let (good, short) = (shop.release("git-1", "1"), shop.release("git-2", "2"));
    shop.attest_all(&good, &["github", "garnix"]);
    shop.attest_all(&short, &["github"]);
    let _serving = cluster.install(&shop);

    assert_eq!(cluster.does(&run("good", &good.reference, "shop")), "pod/good created\n");
    assert_eq!(cluster.images("good"), format!("{}@{}", good.reference, good.digest));
    assert_eq!(cluster.does(&run("proxy", "nginx", "shop")), "pod/proxy created\n");
    assert_eq!(cluster.images("proxy"), "nginx");

    let why = "1 vote is missing on each platform: garnix or basement";
    let heard = cluster.says(&run("short", &short.reference, "shop"));
    let next = format!("next: `quorate verify {}` shows the votes\n", short.reference);
    assert_eq!(heard, format!("{REFUSED}{}: {why}\n{next}", short.reference));
    let heard = cluster.says(&run("short", &short.reference, "default"));
    assert_eq!(heard, format!("pod/short created\nWarning: {}: {why}\n", short.reference));
    // What makes Pods is told of in time, and never refused.
    let heard = cluster.says(&["create", "deployment", "web", "--image=quay.io/acme/db:1", "-n=shop"]);
    let uncovered = "quay.io/acme/db:1: neither the policy nor an exemption of the cluster matches it\n";
    assert_eq!(heard, format!("deployment.apps/web created\nWarning: {uncovered}"));

    // A container for debugging comes on a way of its own.
    let pod = cluster.does(&["get", "pod", "good", "--namespace=shop", "--output=json"]);
    let mut pod: Value = serde_json::from_str(&pod).unwrap();
    let path = "/api/v1/namespaces/shop/pods/good/ephemeralcontainers";
    for (image, taken) in [("quay.io/acme/db:1", false), ("busybox", true)] {
        pod["spec"]["ephemeralContainers"] = json!([{ "name": "debug", "image": image }]);
        let output = cluster.given(&["replace", "--raw", path, "-f", "-"], pod.to_string().as_bytes());
        assert_eq!(output.status.success(), taken, "{}", said(&output));
        assert_eq!(
            said(&output).contains("neither the policy nor an exemption"),
            !taken,
            "{}",
            said(&output)
        );
    }
    cluster.does(&["label", "pod", "good", "--namespace=shop", "more=less"]);

    // What runs is read as `kubectl` prints it.
    let pods = cluster.does(&["get", "pods", "--all-namespaces", "--output=json"]);
    shop.write("pods.json", pods);
    let audit = shop.quorate(&["audit", "pods.json", "--cluster", "cluster.toml", "-o", "json"]);
    let audit = audit.exits(1).json();
    let images = audit["images"].as_array().unwrap();
    let answer = |image: &str| {
        let found = images.iter().find(|found| found["image"].as_str().unwrap().contains(image));
        found.unwrap_or_else(|| panic!("{audit:#}"))["answer"].clone()
    };
    assert_eq!([answer(&good.digest), answer("nginx"), answer("git-2")], ["met", "exempt", "refused"]);
    cluster.does(&["delete", "pod", "good", "--namespace=shop", "--now"]);
}

fn disturbed(cluster: &Cluster) {
    let shop = Shop::open();
    let good = shop.agreed("git-1", "1");
    let mut serving = cluster.install(&shop);
    let mut created = 0;
    let mut create = |cluster: &Cluster| {
        created += 1;
        cluster.does(&run(&format!("p{created}"), &good.reference, "shop"))
    };
    create(cluster);

    // Another certificate, while it is asked.
    shop.quorate(&["webhook", "certificate", "hook"]).exits(0);
    let changed = Instant::now();
    while changed.elapsed() < Duration::from_secs(6) {
        create(cluster);
    }
    // One takes over from the other; who is in between is still answered.
    let next = Serving::start(&shop);
    cluster.lead_to(&next);
    serving.terminate();
    for _ in 0..5 {
        create(cluster);
    }
    assert_eq!(serving.ended(), Some(0));

    // What was met is known for a while, whatever its registry says.
    shop.bed.registry.fault(Fault::status(503));
    create(cluster);
    let other = shop.at("unknown");
    let heard = cluster.says(&run("other", &other, "shop"));
    assert!(heard.starts_with(&format!("{REFUSED}{other}: ")) && heard.contains("503"), "{heard}");

    drop(next);
    let heard = cluster.says(&run("late", "nginx", "shop"));
    assert!(heard.contains("failed calling webhook \"mutate.quorate.dev\""), "{heard}");
    cluster.does(&["delete", "pod", "p1", "--namespace=shop", "--now"]);
}

/// `examples/kubernetes/ecr-login.yaml`, with a stand-in for the client of AWS.
fn logged_in(cluster: &Cluster) {
    let folder = cluster.folder.path();
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/ecr-login.yaml");
    cluster.does(&["create", "namespace", "quorate"]);
    let logins = ["create", "secret", "docker-registry", "quorate-registry", "--namespace=quorate"];
    let nobody = ["--docker-server=none", "--docker-username=none", "--docker-password=none"];
    cluster.does(&[&logins[..], &nobody].concat());
    cluster.does(&["apply", "--validate=strict", "-f", example.to_str().unwrap()]);
    let job = cluster.does(&["get", "cronjob", "ecr-login", "--namespace=quorate", "--output=json"]);
    let job: Value = serde_json::from_str(&job).unwrap();
    let container = &job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["containers"][0];
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let command =
        container["command"].as_array().unwrap().iter().chain(container["args"].as_array().unwrap());
    let command: Vec<String> = command.map(text).collect();

    // As its account, which may do no more than this.
    let token = cluster.does(&["create", "token", "ecr-login", "--namespace=quorate"]);
    fs::write(folder.join("token"), token.trim()).unwrap();
    fs::copy(folder.join("certificates/apiserver.crt"), folder.join("ca.crt")).unwrap();
    fs::write(folder.join("aws"), "#!/bin/sh\n[ \"$*\" = 'ecr get-login-password' ] && echo a+/=b\n")
        .unwrap();
    fs::set_permissions(folder.join("aws"), fs::Permissions::from_mode(0o755)).unwrap();
    let path = format!("{}:{}", folder.display(), std::env::var("PATH").unwrap());
    let run = |registry: &str| {
        let mut run = Command::new(&command[0]);
        run.args(&command[1..]).env("PATH", &path).env("REGISTRY", registry).env("ACCOUNT", folder);
        run.env("KUBERNETES_SERVICE_HOST", "127.0.0.1");
        run.env("KUBERNETES_SERVICE_PORT", cluster.server.port().to_string());
        run.stdin(Stdio::null()).output().unwrap()
    };
    let registry = "123456789012.dkr.ecr.eu-central-1.amazonaws.com";
    let output = run(registry);
    assert!(output.status.success(), "{}", said(&output));
    let logins = "--output=jsonpath={.data.\\.dockerconfigjson}";
    let logins = cluster.does(&["get", "secret", "quorate-registry", "--namespace=quorate", logins]);
    let logins: Value = serde_json::from_slice(&STANDARD.decode(logins).unwrap()).unwrap();
    assert_eq!(logins, json!({ "auths": { registry: { "auth": STANDARD.encode("AWS:a+/=b") } } }));
    // Without a token the old login stays.
    fs::write(folder.join("aws"), "#!/bin/sh\nexit 1\n").unwrap();
    assert!(!run("other").status.success());
}

/// `examples/kubernetes/gatekeeper.yaml`, in the engine of Gatekeeper.
fn gatekeeper(program: &Path) {
    let shop = Shop::open();
    shop.write("cluster.toml", CLUSTER);
    let (good, short) = (shop.agreed("git-1", "1"), shop.release("git-2", "2"));
    let authority = Authority::generate("localhost");
    fs::create_dir(shop.path("hook")).unwrap();
    shop.write("hook/ca.crt", authority.root());
    shop.write("hook/tls.crt", authority.certificate());
    shop.write("hook/tls.key", authority.key());
    let serving = Serving::start(&shop);
    let example = Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/kubernetes/gatekeeper.yaml");
    let example = fs::read_to_string(example).unwrap();
    let without_mutation = example.find("# These write the approved digest").unwrap();
    shop.write("validation.yaml", example[..without_mutation].trim_end().trim_end_matches("---"));
    shop.write("all.yaml", &example);

    let url = format!("https://localhost:{}/gatekeeper/validate", serving.reviews.port());
    let once = |manifests: &str, operation: &str, pod: &Value, old: &Value| -> Value {
        let mut command = Command::new(program);
        command.current_dir(shop.path(".")).args([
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
    // A Pod that runs can be changed, but gets no other image.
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
