//! The Kubernetes API server with etcd, and `kubectl` for it. The cluster has no nodes, so no Pod runs.

use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::json;
use tempfile::TempDir;

use crate::peers::Peer;
use crate::peers::process::{ServerProcess, free_address};
use crate::peers::project::combined_output;
use crate::webhook_process::WebhookProcess;
use crate::{TestEnv, clean_command};

pub const API_SERVER_PEERS: [Peer; 3] = [Peer::Etcd, Peer::KubeApiserver, Peer::Kubectl];
pub const ADMIN_TOKEN: &str = "of-the-test";
pub const CLUSTER_TOML: &str = "version = 1\nmode = \"warn\"\n\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n\n[[exempt]]\n\
                       repository = \"docker.io/library/*\"\nreason = \"official images\"\n";
pub const DENIED_MESSAGE: &str = "Error from server (Forbidden): admission webhook \"validate.quorate.dev\" denied the \
                       request: ";

/// An API server and its etcd. They stop when this is dropped.
pub struct ApiServer {
    kubectl: PathBuf,
    pub address: SocketAddr,
    pub folder: TempDir,
    _server: ServerProcess,
    _etcd: ServerProcess,
}

impl ApiServer {
    pub fn start([etcd, server, kubectl]: [&Path; 3]) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = |name: &str| folder.path().join(name);
        let [clients, peers, address] = [(); 3].map(|()| free_address());
        let [clients, peers] = [clients, peers].map(|address| format!("http://{address}"));

        let mut command = clean_command(etcd);
        command.arg("--data-dir").arg(file("etcd"));
        command.args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients]);
        command.args(["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers]);
        command.args(["--initial-cluster", &format!("default={peers}")]);
        let (etcd, ()) = ServerProcess::start(&mut command, &file("etcd.txt"), |printed| {
            printed.contains("ready to serve client requests").then_some(())
        });

        // The API server signs the tokens of service accounts with this P-256 key.
        let key = crate::peers::project::quorate_command()
            .args(["key", "generate"])
            .arg(file("accounts.key"))
            .output();
        assert!(key.unwrap().status.success());
        fs::write(file("tokens"), format!("{ADMIN_TOKEN},admin,1,system:masters\n")).unwrap();
        let mut command = clean_command(server);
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
        // No controller creates default service accounts, and loopback is not a valid endpoint address.
        command.args(["--endpoint-reconciler-type=none", "--disable-admission-plugins=ServiceAccount"]);
        let ready = || {
            new_kubectl_command(kubectl, address, folder.path()).args(["get", "--raw", "/readyz"]).output()
        };
        let (server, ()) = ServerProcess::start(&mut command, &file("server.txt"), |_| {
            sleep(Duration::from_millis(100));
            ready().unwrap().status.success().then_some(())
        });
        Self { kubectl: kubectl.to_owned(), address, _server: server, _etcd: etcd, folder }
    }

    pub fn kubectl_command(&self, arguments: &[&str]) -> Command {
        let mut command = new_kubectl_command(&self.kubectl, self.address, self.folder.path());
        command.args(arguments);
        command
    }

    /// Runs `kubectl`, and returns its stdout and stderr.
    pub fn kubectl_output(&self, arguments: &[&str]) -> String {
        combined_output(&self.kubectl_command(arguments).stdin(Stdio::null()).output().unwrap())
    }

    /// Runs `kubectl`, asserts its success, and returns its output.
    #[track_caller]
    pub fn kubectl(&self, arguments: &[&str]) -> String {
        let output = self.kubectl_command(arguments).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "kubectl {arguments:?}\n{}", combined_output(&output));
        combined_output(&output)
    }

    /// Runs `kubectl` with an object on stdin.
    pub fn kubectl_with_stdin(&self, arguments: &[&str], object: &[u8]) -> Output {
        let mut command = self.kubectl_command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(object).unwrap();
        child.wait_with_output().unwrap()
    }

    /// Installs the webhook as in the manual, and routes its Service to a local process.
    pub fn install_webhook(&self, env: &TestEnv) -> WebhookProcess {
        env.write("cluster.toml", CLUSTER_TOML);
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
        let arguments =
            ["--image", &image, "--cluster", "cluster.toml", "--authority", "hook/ca.crt", "--monitor"];
        let objects = env.quorate(&[&["webhook", "manifests"], &arguments[..]].concat()).exits(0).stdout;
        env.write("install.yaml", &objects);
        let file = env.path("install.yaml");
        let file = file.to_str().unwrap();
        let namespace = self.kubectl(&["create", "namespace", "quorate", "--dry-run=client", "-o=yaml"]);
        assert!(self.kubectl_with_stdin(&["apply", "-f", "-"], namespace.as_bytes()).status.success());
        // The second apply must change nothing. Otherwise, a GitOps tool would always report a difference.
        for outcome in [" created", " unchanged"] {
            let applied = self.kubectl(&["apply", "--validate=strict", "-f", file]);
            // The namespace exists already, and `kubectl` always sends the selector of a `PodDisruptionBudget` again.
            let is_taken = |line: &str| {
                line.ends_with(outcome) || line.starts_with("namespace/") || line.contains("budget")
            };
            assert!(applied.lines().count() == 16 && applied.lines().all(is_taken), "{outcome}: {applied}");
        }
        let webhook = WebhookProcess::start(env);
        self.route_service_to(&webhook);
        self.kubectl(&["create", "namespace", "shop"]);
        let deadline = Instant::now() + Duration::from_secs(30);
        let probe = ["run", "probe", "--image=quay.io/acme/db", "--namespace=shop", "--dry-run=server"];
        loop {
            let output = self.kubectl_output(&probe);
            if output.starts_with(DENIED_MESSAGE) {
                return webhook;
            }
            assert!(Instant::now() < deadline, "{output}");
            sleep(Duration::from_millis(200));
        }
    }

    /// Routes the webhook's Service to this process instead of the Pods.
    pub fn route_service_to(&self, webhook: &WebhookProcess) {
        self.kubectl(&["delete", "service", "quorate", "--namespace=quorate"]);
        let external =
            ["create", "service", "externalname", "quorate", "--external-name=localhost", "-n=quorate"];
        self.kubectl(&external);
        self.route_reviews_to(webhook);
    }

    /// Sets the port in both webhook configurations to the port of this process.
    pub fn route_reviews_to(&self, webhook: &WebhookProcess) {
        let path = "/webhooks/0/clientConfig/service/port";
        let patch =
            json!([{ "op": "replace", "path": path, "value": webhook.reviews_address.port() }]).to_string();
        for kind in ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"] {
            self.kubectl(&["patch", kind, "quorate", "--type=json", "--patch", &patch]);
        }
    }

    /// The images of a Pod in the namespace `shop`, which has the mode `enforce`.
    pub fn pod_images(&self, pod: &str) -> String {
        self.kubectl(&[
            "get",
            "pod",
            pod,
            "--namespace=shop",
            "--output=jsonpath={.spec.containers[*].image}",
        ])
    }
}

/// `kubectl` for the API server whose files are in `folder`.
fn new_kubectl_command(kubectl: &Path, server: SocketAddr, folder: &Path) -> Command {
    let mut command = clean_command(kubectl);
    command.args(["--server", &format!("https://{server}"), "--token", ADMIN_TOKEN]);
    command.arg("--certificate-authority").arg(folder.join("certificates/apiserver.crt"));
    command.env("HOME", folder);
    command
}
