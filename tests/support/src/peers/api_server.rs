//! The API server of Kubernetes with etcd, and `kubectl` for it. No node runs what is created here.

use std::fs;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::thread::sleep;
use std::time::{Duration, Instant};

use serde_json::json;
use tempfile::TempDir;

use crate::TestEnv;
use crate::peers::Peer;
use crate::peers::process::{Process, free_address};
use crate::peers::project::said;
use crate::webhook_process::WebhookProcess;

pub const PEERS: [Peer; 3] = [Peer::Etcd, Peer::KubeApiserver, Peer::Kubectl];
pub const TOKEN: &str = "of-the-test";
pub const CLUSTER: &str = "version = 1\n\n[[namespace]]\nname = \"shop\"\nmode = \"enforce\"\n\n[[exempt]]\n\
                       repository = \"docker.io/library/*\"\nreason = \"official images\"\n";
pub const REFUSED: &str = "Error from server (Forbidden): admission webhook \"validate.quorate.dev\" denied the \
                       request: ";

/// The API server, and what it keeps its objects in, until this is dropped.
pub struct Cluster {
    kubectl: PathBuf,
    pub server: SocketAddr,
    pub folder: TempDir,
    _server: Process,
    _etcd: Process,
}

impl Cluster {
    pub fn start([etcd, server, kubectl]: [&Path; 3]) -> Self {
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
        let key =
            crate::peers::project::quorate().args(["key", "generate"]).arg(file("accounts.key")).output();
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

    pub fn command(&self, arguments: &[&str]) -> Command {
        let mut command = asking(&self.kubectl, self.server, self.folder.path());
        command.args(arguments);
        command
    }

    /// Everything that `kubectl` says.
    pub fn says(&self, arguments: &[&str]) -> String {
        said(&self.command(arguments).stdin(Stdio::null()).output().unwrap())
    }

    /// The same where it has to succeed.
    #[track_caller]
    pub fn does(&self, arguments: &[&str]) -> String {
        let output = self.command(arguments).stdin(Stdio::null()).output().unwrap();
        assert!(output.status.success(), "kubectl {arguments:?}\n{}", said(&output));
        said(&output)
    }

    /// The same with an object on stdin.
    pub fn given(&self, arguments: &[&str], object: &[u8]) -> Output {
        let mut command = self.command(arguments);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn().unwrap();
        child.stdin.take().unwrap().write_all(object).unwrap();
        child.wait_with_output().unwrap()
    }

    /// Installs the webhook as the manual says, and leads its Service to the one that serves here.
    pub fn install(&self, env: &TestEnv) -> WebhookProcess {
        env.write("cluster.toml", CLUSTER);
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        let image = format!("ghcr.io/acme/quorate@sha256:{}", "a".repeat(64));
        let arguments =
            ["--image", &image, "--cluster", "cluster.toml", "--authority", "hook/ca.crt", "--monitor"];
        let objects = env.quorate(&[&["webhook", "manifests"], &arguments[..]].concat()).exits(0).stdout;
        env.write("install.yaml", &objects);
        let file = env.path("install.yaml");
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
            assert!(applied.lines().count() == 15 && applied.lines().all(is_taken), "{outcome}: {applied}");
        }
        let serving = WebhookProcess::start(env);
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
    pub fn lead_service_to(&self, serving: &WebhookProcess) {
        self.does(&["delete", "service", "quorate", "--namespace=quorate"]);
        let external =
            ["create", "service", "externalname", "quorate", "--external-name=localhost", "-n=quorate"];
        self.does(&external);
        self.lead_to(serving);
    }

    /// Has the API server ask this one.
    pub fn lead_to(&self, serving: &WebhookProcess) {
        let path = "/webhooks/0/clientConfig/service/port";
        let patch = json!([{ "op": "replace", "path": path, "value": serving.reviews.port() }]).to_string();
        for kind in ["mutatingwebhookconfiguration", "validatingwebhookconfiguration"] {
            self.does(&["patch", kind, "quorate", "--type=json", "--patch", &patch]);
        }
    }

    /// The images of a Pod in the namespace that refuses.
    pub fn images(&self, pod: &str) -> String {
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
