//! The Helm chart, without a complete cluster. `cluster.rs` installs it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::{CannedResponse, Fault, ManualServer, Tuf, client};
use quorate_support::peers::api_server::{API_SERVER_PEERS, ApiServer};
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_process::WebhookProcess;
use quorate_support::{ProgramOutput, TestEnv, clean_command};
use serde_json::{Value, json};

use super::cloud_login::log_in_to_ecr;
use super::upgrade_check::check_upgrades;

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/templates/helm");
const WARN: &str = "version = 1\nmode = \"warn\"\n";
const IMAGE: &str =
    "ghcr.io/acme/quorate@sha256:aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa";
const PEERS: [Peer; 2] = [Peer::Helm, Peer::Kubectl];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("helm::the_chart_has_the_objects_of_webhook_manifests", PEERS, |programs| {
            compare_with_manifests(&Chart::new(programs));
        }),
        peers.trial("helm::values_reach_their_objects", PEERS, |programs| set_values(&Chart::new(programs))),
        peers.trial("helm::values_of_earlier_charts_render", PEERS, |programs| {
            render_earlier_values(&Chart::new(programs));
        }),
        peers.trial(
            "helm::the_upgrade_check_names_the_images_that_would_be_refused",
            API_SERVER_PEERS,
            |peers| {
                check_upgrades(&ApiServer::start(peers));
            },
        ),
        peers.trial("helm::all_pods_get_the_identity_of_a_cloud", PEERS, |programs| {
            set_cloud_identity(&Chart::new(programs));
        }),
        peers.trial("helm::amazons_helper_logs_in_by_the_token_of_a_pod", [Peer::EcrLogin], |[helper]| {
            log_in_to_ecr(helper);
        }),
        peers.trial("helm::each_file_of_the_policy_is_required", PEERS, |programs| {
            require_policy_files(&Chart::new(programs));
        }),
        peers.trial("helm::projects_have_the_objects_of_webhook_manifests", PEERS, |programs| {
            render_projects(&Chart::new(programs));
        }),
        peers.trial("helm::wrong_values_are_refused", PEERS, |programs| refuse_values(&Chart::new(programs))),
        peers.trial(
            "helm::alerts_begin_in_prometheus",
            [Peer::Helm, Peer::Kubectl, Peer::Prometheus],
            |programs| {
                let [helm, kubectl, prometheus] = programs;
                raise_alerts(&Chart::new([helm, kubectl]), prometheus);
            },
        ),
    ]
}

/// Objects by kind and name, such as `Service/quorate`.
type Objects = BTreeMap<String, Value>;

/// Helm, and a project with a policy.
struct Chart<'a> {
    helm: &'a Path,
    kubectl: &'a Path,
    env: TestEnv,
}

impl<'a> Chart<'a> {
    fn new([helm, kubectl]: [&'a Path; 2]) -> Self {
        let env = TestEnv::start();
        // This path needs escapes in the key of a ConfigMap.
        fs::create_dir(env.path("keys")).unwrap();
        fs::copy(env.path("basement.key.pub"), env.path("keys/at_müller.pub")).unwrap();
        env.write("quorate.toml", env.policy_text(2).replace("basement.key.pub", "keys/at_müller.pub"));
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        Self { helm, kubectl, env }
    }

    fn read(&self, path: &str) -> String {
        fs::read_to_string(self.env.path(path)).unwrap()
    }

    /// Runs Helm with the required values, and with `more`.
    fn run(&self, command: &[&str], more: &Value) -> ProgramOutput {
        let keys =
            ["github.key.pub", "garnix.key.pub", "keys/at_müller.pub"].map(|path| (path, self.read(path)));
        let required = if self.env.path("projects").exists() {
            json!({ "image": IMAGE, "cluster": WARN })
        } else {
            json!({ "image": IMAGE, "cluster": WARN, "policy": self.read("quorate.toml"), "files": Value::from_iter(keys) })
        };
        self.env.write("required.json", required.to_string());
        self.env.write("more.json", more.to_string());
        let arguments = [command, &[CHART, "--values=required.json", "--values=more.json"]].concat();
        ProgramOutput::from_command(&mut self.env.script_command(self.helm, &arguments))
    }

    /// The objects of the chart, which must pass `helm lint`.
    fn render(&self, namespace: &str, values: &Value) -> Objects {
        let lint =
            ["lint", "--strict", "--set=authority=,certManager.enabled=true", "--namespace", namespace];
        self.run(&lint, values).exits(0);
        self.parse(
            &self
                .run(&["template", "--api-versions=cert-manager.io/v1", "--namespace", namespace], values)
                .exits(0)
                .stdout,
        )
    }

    /// Reads YAML with `kubectl`.
    fn parse(&self, yaml: &str) -> Objects {
        self.env.write("objects.yaml", yaml);
        let arguments =
            ["patch", "--local", "--filename=objects.yaml", "--type=merge", "--patch={}", "--output=json"];
        let printed = ProgramOutput::from_command(&mut self.env.script_command(self.kubectl, &arguments))
            .exits(0)
            .stdout;
        let objects = serde_json::Deserializer::from_str(&printed).into_iter::<Value>().map(Result::unwrap);
        let name =
            |object: &Value| format!("{}/{}", object["kind"], object["metadata"]["name"]).replace('"', "");
        let mut objects: Objects = objects.map(|object| (name(&object), object)).collect();

        // The chart and the manifests compute this checksum in different ways.
        if let Some(webhook) = objects.get_mut("Deployment/quorate") {
            let checksum = &mut webhook["spec"]["template"]["metadata"]["annotations"]["quorate.dev/files"];
            assert!(checksum.as_str().unwrap().starts_with("sha256:"), "{checksum}");
            *checksum = "sha256:".into();
        }
        objects
    }
}

fn compare_with_manifests(chart: &Chart<'_>) {
    let compare = |namespace: &str, options: &str, values: Value| {
        let arguments = ["webhook", "manifests", "--image", IMAGE, "--namespace", namespace];
        let mut command = chart.env.command(&arguments);
        command.args(options.split_whitespace()).env_remove("QUORATE_TRUSTED_ROOT");
        let mut printed = chart.parse(&ProgramOutput::from_command(&mut command).exits(0).stdout);
        // Helm needs the namespace before it installs a release.
        printed.remove(&format!("Namespace/{namespace}"));
        let mut rendered = chart.render(namespace, &values);
        remove_additions_of_chart(&mut rendered);
        assert!(printed.contains_key("Deployment/quorate"));
        assert_eq!(rendered.keys().collect::<Vec<_>>(), printed.keys().collect::<Vec<_>>(), "{options}");
        for (name, object) in &printed {
            assert_eq!(rendered[name], *object, "{name} with `{options}`");
        }
    };
    chart.env.write("cluster.toml", WARN);
    compare("quorate", "--cluster cluster.toml", json!({}));
    for cluster in [
        "mode = \"enforce\"",
        "mode = \"warn\"\nnode = \"enforce\"",
        "mode = \"warn\"\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"",
    ] {
        chart.env.write("cluster.toml", format!("version = 1\n{cluster}\n"));
        let values = json!({ "cluster": chart.read("cluster.toml"), "trustedRoot": chart.read("root.json") });
        compare("kube-system", "--cluster cluster.toml --trusted-root root.json", values);
    }
    chart.env.write("tuf.json", Tuf::start(&chart.env.bed.trusted_root()).first_root());
    let options = "--cluster cluster.toml --authority hook/ca.crt --tuf-url https://tuf.example/a --tuf-root tuf.json \
                   --votes-from ghcr.io/acme/votes --ca-file hook/ca.crt --plain-http one.example --tls localhost \
                   --token-realm two.example --leave-out kube-flannel --port 10250 --refuse-only-pods --monitor --audit \
                   --repository ghcr.io/acme/web";
    let values = json!({
        "cluster": chart.read("cluster.toml"), "authority": chart.read("hook/ca.crt"),
        "tufUrl": "https://tuf.example/a", "tufRoot": chart.read("tuf.json"), "evidenceFrom": ["ghcr.io/acme/votes"],
        "caFile": chart.read("hook/ca.crt"), "plainHttp": ["one.example"], "tls": ["localhost"],
        "tokenRealm": ["two.example"], "leaveOut": ["kube-flannel"], "port": 10250, "refuseOnlyPods": true,
        "monitor": { "enabled": true, "repositories": ["ghcr.io/acme/web"] }, "audit": { "enabled": true },
    });
    compare("gate", options, values);
}

/// Removes the parts that only the chart has: the upgrade check, and the monitor's first Job.
fn remove_additions_of_chart(objects: &mut Objects) {
    objects.retain(|name, _| {
        !name.starts_with("Job/quorate-monitor-first-") && !name.contains("/quorate-upgrade-check")
    });
}

fn render_projects(chart: &Chart<'_>) {
    let table = |name: &str| {
        format!(
            "[[project]]\nname = \"{name}\"\nrepositories = [\"r.test/{name}/*\"]\ntrusted_root = \"./root.json\"\n"
        )
    };
    let cluster = format!("{WARN}{}{}", table("shop"), table("search"));
    chart.env.write("cluster.toml", &cluster);

    let mut files = json!({ "root.json": chart.read("root.json") });
    for name in ["quorate.toml", "github.key.pub", "garnix.key.pub", "keys/at_müller.pub"] {
        for project in ["shop", "search"] {
            let path = format!("projects/{project}/{name}");
            fs::create_dir_all(chart.env.path(&format!("projects/{project}/keys"))).unwrap();
            chart.env.write(&path, chart.read(name));
            files[path] = chart.read(name).into();
        }
    }
    let mut values = json!({ "cluster": cluster, "files": files, "audit": { "enabled": true } });

    for (field, value, message) in [
        ("policy", chart.read("quorate.toml").into(), "`policy` does not work with the projects"),
        ("trustedRoot", "{}".into(), "do not work with the projects"),
        ("evidenceFrom", json!(["r.test/votes"]), "do not work with the projects"),
        ("monitor", json!({ "enabled": true }), "`monitor.enabled` does not work with the projects"),
    ] {
        let mut wrong = values.clone();
        wrong[field] = value;
        chart.run(&["template"], &wrong).exits(1).notes(message);
    }
    for path in ["projects/search/quorate.toml", "projects/shop/keys/at_müller.pub", "root.json"] {
        let mut wrong = values.clone();
        wrong["files"].as_object_mut().unwrap().remove(path).unwrap();
        let option = format!("--set-file 'files.{}={path}'", path.replace('.', r"\."));
        chart.run(&["template"], &wrong).exits(1).notes(&option);
    }

    let mut command =
        chart.env.command(&["webhook", "manifests", "--image", IMAGE, "--cluster=cluster.toml", "--audit"]);
    let printed = ProgramOutput::from_command(command.env_remove("QUORATE_TRUSTED_ROOT")).exits(0).stdout;
    let mut printed = chart.parse(&printed);
    printed.remove("Namespace/quorate");
    let mut rendered = chart.render("quorate", &values);
    remove_additions_of_chart(&mut rendered);
    assert!(printed["ConfigMap/quorate"]["data"]["projects_2f_search_2f_github.key.pub"].is_string());
    assert_eq!(rendered, printed);

    // The upgrade check looks for a file under the key that the program would give it.
    values["files"]["./further.pub"] = "text".into();
    assert_eq!(chart.render("quorate", &values)["ConfigMap/quorate"]["data"]["further.pub"], "text");
}

fn set_values(chart: &Chart<'_>) {
    let toleration = json!({ "key": "platform", "operator": "Exists" });
    let expression = json!({ "key": "team", "operator": "Exists" });
    let values = json!({
        "replicas": 3, "resources": { "limits": { "memory": "1Gi" } }, "tolerations": [toleration],
        "nodeSelector": { "pool": "platform" }, "podLabels": { "team": "blue" }, "env": [{ "name": "A", "value": "b" }],
        "proxy": { "url": "http://proxy.example:3128", "noProxy": ["10.0.0.0/8"] },
        "namespaceSelector": { "matchExpressions": [expression] },
        "certManager": { "enabled": true }, "serviceMonitor": { "enabled": true, "labels": { "release": "main" } },
        "audit": { "enabled": true, "namespaces": ["shop"] }, "monitor": { "enabled": true }, "upgradeCheck": "warn",
    });
    let objects = chart.render("gate", &values);
    let deployment = &objects["Deployment/quorate"]["spec"];
    assert_eq!(deployment["replicas"], 3);
    let job = |name: &str| &objects[&format!("CronJob/{name}")]["spec"]["jobTemplate"]["spec"]["template"];
    let find_job = |prefix: &str| {
        &objects.iter().find(|(name, _)| name.starts_with(prefix)).unwrap().1["spec"]["template"]
    };
    let (first_run, check) = (find_job("Job/quorate-monitor-first-"), find_job("Job/quorate-upgrade-check-"));
    let selector = r#""--namespace-selector","kubernetes.io/metadata.name notin (gate,kube-system),team"]"#;
    assert!(check["spec"]["containers"][0]["args"].to_string().ends_with(selector), "{check}");
    assert_eq!(first_run["spec"]["containers"][0]["args"].as_array().unwrap().last().unwrap(), "--first");
    for template in [&deployment["template"], first_run, check, job("quorate-audit"), job("quorate-monitor")]
    {
        let (pod, container) = (&template["spec"], &template["spec"]["containers"][0]);
        assert_eq!(template["metadata"]["labels"]["team"], "blue");
        assert_eq!(pod["tolerations"].as_array().unwrap().last(), Some(&toleration));
        assert_eq!(pod["nodeSelector"], json!({ "kubernetes.io/os": "linux", "pool": "platform" }));
        assert_eq!(container["resources"]["limits"]["memory"], "1Gi");
        for (name, value) in [
            ("HTTPS_PROXY", "http://proxy.example:3128"),
            ("NO_PROXY", ".svc,.cluster.local,10.0.0.0/8"),
            ("A", "b"),
        ] {
            assert!(
                container["env"].as_array().unwrap().contains(&json!({ "name": name, "value": value })),
                "{name}"
            );
        }
    }
    assert!(
        job("quorate-audit")["spec"]["containers"][0]["args"]
            .to_string()
            .ends_with(r#""--namespace","shop"]"#)
    );

    for kind in ["Mutating", "Validating"] {
        let configuration = &objects[&format!("{kind}WebhookConfiguration/quorate")];
        let expressions = &configuration["webhooks"][0]["namespaceSelector"]["matchExpressions"];
        assert_eq!(
            (&expressions[0]["values"], &expressions[1]),
            (&json!(["gate", "kube-system"]), &expression)
        );
        assert_eq!(
            configuration["metadata"]["annotations"]["cert-manager.io/inject-ca-from"],
            "gate/quorate-webhook"
        );
    }
    let certificate = &objects["Certificate/quorate-webhook"]["spec"];
    assert_eq!(certificate["dnsNames"], json!(["quorate.gate.svc"]));
    let issuer = &objects[&format!("Issuer/{}", certificate["issuerRef"]["name"].as_str().unwrap())];
    assert_eq!(
        issuer["spec"]["ca"]["secretName"],
        objects["Certificate/quorate-authority"]["spec"]["secretName"]
    );

    let (monitor, service) = (&objects["ServiceMonitor/quorate"], &objects["Service/quorate"]);
    assert_eq!(monitor["metadata"]["labels"]["release"], "main");
    assert_eq!(monitor["spec"]["selector"]["matchLabels"], service["metadata"]["labels"]);
    assert_eq!(monitor["spec"]["endpoints"][0]["port"], service["spec"]["ports"][1]["name"]);

    // A disruption budget would keep the only replica on its node forever.
    let issuer = json!({ "kind": "ClusterIssuer", "name": "acme" });
    let objects = chart
        .render("gate", &json!({ "replicas": 1, "certManager": { "enabled": true, "issuerRef": issuer } }));
    assert_eq!(objects["Certificate/quorate-webhook"]["spec"]["issuerRef"], issuer);
    assert!(
        !objects.keys().any(|name| name.starts_with("PodDisruptionBudget/") || name.starts_with("Issuer/"))
    );
}

fn set_cloud_identity(chart: &Chart<'_>) {
    let role = "arn:aws:iam::123456789012:role/quorate";
    let own_term = json!({ "weight": 1, "podAffinityTerm": { "topologyKey": "zone" } });
    let values = json!({
        "credentialHelper": { "name": "ecr-login", "registries": ["ecr.test"], "image": IMAGE, "folder": null },
        "serviceAccount": { "annotations": { "eks.amazonaws.com/role-arn": role } },
        "affinity": { "podAffinity": { "preferredDuringSchedulingIgnoredDuringExecution": [own_term] } },
        "audit": { "enabled": true }, "monitor": { "enabled": true },
    });
    let objects = chart.render("gate", &values);

    let pods = objects.values().filter_map(|object| {
        object.pointer("/spec/template/spec").or(object.pointer("/spec/jobTemplate/spec/template/spec"))
    });
    let mut accounts = BTreeMap::new();
    for pod in pods {
        let account = pod["serviceAccountName"].as_str().unwrap();
        let annotations = &objects[&format!("ServiceAccount/{account}")]["metadata"]["annotations"];
        assert_eq!(annotations["eks.amazonaws.com/role-arn"], role, "{account}");

        let login =
            json!({ "name": "DOCKER_AUTH_CONFIG", "value": r#"{"credHelpers":{"ecr.test":"ecr-login"}}"# });
        assert!(pod["containers"][0]["env"].as_array().unwrap().contains(&login), "{pod}");
        assert_eq!(pod["initContainers"][0]["command"][2], "/usr/local/bin/docker-credential-ecr-login");

        let terms = pod["affinity"]["podAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
            .as_array()
            .unwrap();
        assert_eq!(terms[0], own_term);
        accounts.insert(account, terms.len());
    }
    // The replicas and the check also prefer a node with a replica.
    let expected =
        [("quorate", 2), ("quorate-audit", 1), ("quorate-monitor", 1), ("quorate-upgrade-check", 2)];
    assert_eq!(accounts, expected.into());
}

fn refuse_values(chart: &Chart<'_>) {
    let (authority, key) = (chart.read("hook/ca.crt"), chart.read("hook/ca.key"));
    let key_in_utf_16: String = key.chars().flat_map(|letter| [letter, '\0']).collect();
    for (values, message) in [
        (json!({ "caFile": key_in_utf_16 }), "`caFile` has a NUL character"),
        (json!({ "files": { "github.key.pub": key_in_utf_16 } }), "`files` has a NUL character"),
        (json!({ "image": "ghcr.io/acme/quorate:1" }), "needs a digest"),
        (json!({ "policy": "" }), "the policy is missing"),
        (
            json!({ "policy": chart.env.policy_text(2) }),
            r"--set-file 'files.basement\.key\.pub=basement.key.pub'",
        ),
        (json!({ "authority": key }), "private key"),
        (json!({ "files": { "github.key.pub": key } }), "private key"),
        (json!({ "files": { "ca.crt": "other" }, "caFile": authority }), "Rename the file"),
        (json!({ "authority": authority, "certManager": { "enabled": true } }), "Remove `authority`"),
        (json!({ "tufUrl": "https://tuf.example" }), "Set both"),
        (json!({ "cluster": "" }), "no cluster file states a `mode`"),
        (
            json!({ "cluster": "version = 1\n[[namespace]]\nname = 'shop'\nmode = 'warn'" }),
            "above its first table",
        ),
        (json!({ "cluster": "mode = enforce" }), "cannot read the cluster file"),
        (json!({ "upgradeCheck": "never" }), "upgradeCheck"),
        (json!({ "credentialHelper": { "name": "ecr-login" } }), "a `name` and `registries`"),
        (
            json!({ "credentialHelper": { "name": "a", "registries": ["b"], "image": "c:1" } }),
            "needs a digest",
        ),
        (json!({ "replicaCount": 3 }), "replicaCount"),
        (json!({ "port": 8080 }), "port"),
    ] {
        chart.run(&["template", "--api-versions=cert-manager.io/v1"], &values).exits(1).notes(message);
    }
}

fn require_policy_files(chart: &Chart<'_>) {
    let render = |values: Value| chart.run(&["template", "--api-versions=cert-manager.io/v1"], &values);
    let policy = chart.read("quorate.toml");
    let key = chart.read("basement.key.pub");
    let revoke = |new_key: &str| {
        let keys = format!(
            r#"keys = [{{ key = "garnix.key.pub", revoked = "compromised" }}, {{ key = """{new_key}""" }}]"#
        );
        policy.replace(r#"key = "garnix.key.pub""#, &keys)
    };

    for policy in [
        revoke("new"),
        format!("{policy}\n[[anchor]]\nlog = \"new\""),
        format!("{policy}\n[trust.own]\ntrusted_root = \"new\""),
        format!("{policy}\n[trust.own]\ntuf_root = \"new\""),
    ] {
        render(json!({ "policy": policy })).exits(1).notes("--set-file 'files.new=new'");
        render(json!({ "policy": policy, "files": { "new": key } })).exits(0);
    }

    render(json!({ "policy": revoke(&key) })).exits(0);
    let with_root = format!("{policy}\n[trust.own]\ntrusted_root = \"./trusted_root.json\"");
    render(json!({ "policy": with_root, "trustedRoot": chart.read("root.json") })).exits(0);
}

fn render_earlier_values(chart: &Chart<'_>) {
    // With `--reuse-values`, the values of later chart versions are missing.
    let values = json!({
        "audit": { "enabled": true }, "namespaceSelector": { "matchLabels": { "a": "b" } },
        "upgradeCheck": null, "statusPort": null, "hostNetwork": null, "twins": null, "credentialHelper": null,
        "serviceAccount": null,
    });
    let notes = chart.run(&["install", "quorate", "--dry-run=client"], &values).exits(0).stdout;
    assert!(notes.contains("authority=webhook/ca.crt") && notes.contains("`audit.namespaces`"), "{notes}");
    assert!(notes.contains("containerPort: 8080"), "{notes}");

    for (value, is_strict) in
        [(Value::Null, true), ("".into(), true), ("enforce".into(), true), ("warn".into(), false)]
    {
        let objects = chart.render("gate", &json!({ "upgradeCheck": value }));
        let job = objects
            .iter()
            .find(|(name, _)| name.starts_with("Job/quorate-upgrade-check"))
            .unwrap()
            .1
            .to_string();
        let only_warns = job.contains(r#"{"name":"QUORATE_REFUSE_LOSS","value":"false"}"#);
        assert_eq!((job.contains("--refuse-loss"), only_warns), (is_strict, !is_strict), "{job}");
    }

    for way_through in ["warn", "skip"] {
        chart.render("gate", &json!({ "cluster": "", "upgradeCheck": way_through }));
    }

    let objects = chart.render("gate", &json!({ "twins": true, "upgradeCheck": "skip" }));
    assert!(objects["Deployment/quorate"].to_string().contains(r#""--twins","quorate-twins.gate.svc:8443""#));
    assert!(
        objects.contains_key("Service/quorate-twins") && !objects.keys().any(|name| name.contains("upgrade"))
    );
}

/// Causes each problem in a real webhook, and waits for its alert. An alert begins as `pending`, and fires if the
/// problem lasts.
fn raise_alerts(chart: &Chart<'_>, prometheus: &Path) {
    let Chart { env, .. } = chart;
    let release = env.approved_candidate("git-1", "1");
    env.write("cluster.toml", "version = 1\nmode = \"enforce\"\n");
    let webhook = WebhookProcess::start(env);
    let rules = chart.render("quorate", &json!({ "alerts": { "enabled": true } }))["PrometheusRule/quorate"]
        ["spec"]
        .clone();
    env.write("rules.json", rules.to_string());
    let config = json!({
        "global": { "scrape_interval": "1s", "evaluation_interval": "1s" }, "rule_files": ["rules.json"],
        "scrape_configs": [{ "job_name": "quorate", "static_configs": [{ "targets": [webhook.status_address] }] }],
    });
    env.write("prometheus.json", config.to_string());
    let address = free_address().to_string();
    let mut command = clean_command(prometheus);
    command.current_dir(env.folder()).args([
        "--config.file=prometheus.json",
        "--web.listen-address",
        &address,
    ]);
    let (_prometheus, ()) = ServerProcess::start(&mut command, &env.path("prometheus.log"), |log| {
        log.contains("Server is ready to receive web requests").then_some(())
    });
    let query = |metric: &str| -> Vec<Value> {
        let response = client::get(&address, &format!("/api/v1/query?query={metric}"), None).unwrap();
        serde_json::from_slice::<Value>(&response.body).unwrap()["data"]["result"].as_array().unwrap().clone()
    };
    let list_alerts = || -> BTreeSet<String> {
        query("ALERTS")
            .iter()
            .map(|alert| alert["metric"]["alertname"].as_str().unwrap().to_owned())
            .collect()
    };
    let admit = || {
        let pinned = format!("{}@{}", release.reference, release.digest);
        for (path, image) in [("mutate", &release.reference), ("validate", &pinned)] {
            let request = json!({ "uid": "1", "operation": "CREATE", "namespace": "shop", "object": pod_with_image(image) });
            let review =
                json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request });
            let url = format!("https://{}/{path}", webhook.reviews_address);
            let arguments = ["--silent", "--insecure", "--noproxy", "*", "--data", &review.to_string(), &url];
            ProgramOutput::from_command(&mut env.script_command("curl".as_ref(), &arguments)).exits(0);
        }
    };
    admit();
    poll_until("several scrapes", || !query("count_over_time(quorate_rules_current%5B1m%5D)%3E2").is_empty());
    poll_until("no alert", || list_alerts().is_empty());

    for metric in ["quorate_oldest_refresh_age_seconds", "quorate_cluster_list_current"] {
        assert!(rules.to_string().contains(metric) && !query(metric).is_empty(), "{metric}");
    }

    env.write("quorate.toml", env.policy_text(3));
    poll_until("the alert for the running image", || list_alerts().iter().eq(["QuorateRefusesRunningImage"]));
    env.write("quorate.toml", env.policy_text(2));
    poll_until("the end of this alert", || list_alerts().is_empty());

    // The login has expired.
    env.bed.registry.add_fault(Fault::status(401));
    env.write("quorate.toml", "not a policy");
    let issue = "openssl req -x509 -key hook/tls.key -subj /CN=quorate -days 13 -out new.crt && mv new.crt hook/tls.crt";
    ProgramOutput::from_command(&mut env.script_command("sh".as_ref(), &["-c", issue])).exits(0);
    poll_until("the alerts", || {
        admit();
        list_alerts().iter().eq(["QuorateCertificateExpires", "QuorateUsesKeptVotes", "QuorateUsesOldRules"])
    });

    let status_address = webhook.status_address.to_string();
    drop(webhook);
    poll_until("the alert for the outage", || list_alerts().contains("QuorateIsDown"));

    let api_server = ManualServer::start(|request| request.respond(CannedResponse::status(403)));
    env.write("quorate.toml", env.policy_text(2));
    let _webhook = start_listing_webhook(env, &api_server.host(), &status_address);
    poll_until("the alert for the list", || list_alerts().contains("QuorateCannotListCluster"));
}

fn start_listing_webhook(env: &TestEnv, api_server: &str, status_address: &str) -> WebhookProcess {
    let config = json!({
        "current-context": "a", "contexts": [{ "name": "a", "context": { "cluster": "b" } }],
        "clusters": [{ "name": "b", "cluster": { "server": format!("http://{api_server}") } }],
    });
    env.write("kubeconfig", config.to_string());

    let mut command =
        env.command(&["webhook", "serve", "--cluster=cluster.toml", "--vote-store=quorate", "--keep=kept"]);
    command.args(["--certificate=hook/tls.crt", "--certificate-key=hook/tls.key"]);
    command.args(["--listen=127.0.0.1:0", "--status", status_address]);
    WebhookProcess::spawn(command.env("KUBECONFIG", "kubeconfig"))
}
