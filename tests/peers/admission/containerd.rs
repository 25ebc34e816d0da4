//! containerd calls `quorate` before it pulls an image for a Pod, and returns a refusal to the kubelet.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Output, Stdio};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Auth, RegistryOptions};
use quorate_support::peers::process::ServerProcess;
use quorate_support::peers::project::combined_output;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{TestEnv, clean_command, quorate_program};
use serde_json::json;

const PEERS: [Peer; 2] = [Peer::Containerd, Peer::Crictl];
const ENFORCE: &str = "version = 1\nnode = \"enforce\"\n[[exempt]]\nrepository = \"registry.k8s.io/*\"\n\
                       reason = \"what every node needs\"\n";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("kubernetes::a_node_pulls_only_approved_images", PEERS, pull_only_approved_images),
        peers.trial("kubernetes::the_login_of_root_needs_no_variable", [], |[]| use_login_without_home()),
        peers.trial(
            "kubernetes::node_check_finds_options_that_bypass_the_verifier",
            PEERS,
            detect_bypassed_verifier,
        ),
    ]
}

/// A containerd with quorate as its only image verifier. It stops when this value is dropped.
struct Node<'a> {
    env: &'a TestEnv,
    program: &'a Path,
    crictl: &'a Path,
    _process: ServerProcess,
}

impl<'a> Node<'a> {
    /// `options` are added to the section `io.containerd.cri.v1.images`.
    fn start(env: &'a TestEnv, [program, crictl]: [&'a Path; 2], options: &str) -> Self {
        let at = |name: &str| env.path(&format!("node/{name}")).display().to_string();
        fs::create_dir_all(at("verifiers")).unwrap();
        let link = env.path("node/verifiers/10-quorate");
        if !link.exists() {
            symlink(quorate_program(), link).unwrap();
        }
        let [root, state, socket, verifiers] = ["root", "state", "socket", "verifiers"].map(at);
        let config = format!(
            "version = 3\nroot = '{root}'\nstate = '{state}'\nimports = []\n\
             disabled_plugins = ['io.containerd.nri.v1.nri', 'io.containerd.internal.v1.opt', \
             'io.containerd.snapshotter.v1.devmapper', 'io.containerd.snapshotter.v1.btrfs', \
             'io.containerd.snapshotter.v1.zfs']\n\
             [grpc]\naddress = '{socket}'\n[ttrpc]\naddress = '{socket}.ttrpc'\n\
             [plugins.'io.containerd.image-verifier.v1.bindir']\nbin_dir = '{verifiers}'\n\
             [plugins.'io.containerd.cri.v1.runtime'.cni]\nbin_dirs = ['{root}']\nconf_dir = '{root}'\n\
             [[plugins.'io.containerd.transfer.v1.local'.unpack_config]]\nplatform = 'linux'\n\
             snapshotter = 'native'\n\
             [plugins.'io.containerd.cri.v1.images']\nsnapshotter = 'native'\n{options}\n"
        );
        env.write("node/config.toml", config);
        // containerd gets its own mounts, and has no privileges outside its namespaces.
        let mut command = env.script_command("unshare".as_ref(), &["--user", "--map-root-user", "--mount"]);
        command.arg(program).args(["--config", "node/config.toml"]);
        command.env_remove("QUORATE_POLICY").env_remove("QUORATE_TRUSTED_ROOT");
        command.envs([("QUORATE_SETTINGS", "etc"), ("QUORATE_KEEP", "var"), ("QUORATE_LOG", "log")].map(
            // The paths are absolute, because containerd starts verifiers in another folder.
            |(name, folder)| (name, env.path(folder)),
        ));
        let (process, ()) = ServerProcess::start(&mut command, &env.path("node/log"), |printed| {
            printed.contains("containerd successfully booted").then_some(())
        });
        Self { env, program, crictl, _process: process }
    }

    /// Pulls as the kubelet does for a Pod.
    fn pull(&self, image: &str) -> Output {
        let socket = format!("unix://{}", self.env.path("node/socket").display());
        let mut command = clean_command(self.crictl);
        command.args(["--runtime-endpoint", &socket, "--image-endpoint", &socket, "pull", image]);
        command.env("HOME", self.env.folder()).stdin(Stdio::null()).output().unwrap()
    }

    #[track_caller]
    fn assert_pulls(&self, image: &str) {
        let output = self.pull(image);
        assert!(output.status.success(), "{}", combined_output(&output));
    }

    /// Asserts that a pull fails with `why`, as the events of a Pod would show.
    #[track_caller]
    fn assert_refuses(&self, image: &str, why: &str) {
        let output = self.pull(image);
        assert!(
            !output.status.success() && combined_output(&output).contains(why),
            "{image}: {}",
            combined_output(&output)
        );
    }

    /// The problems that `quorate node check` finds in the output of `containerd config dump`.
    fn check(&self) -> Vec<String> {
        let mut dump = clean_command(self.program);
        dump.args(["--config", "node/config.toml", "config", "dump"]).current_dir(self.env.folder());
        self.env.write("dump.toml", dump.output().unwrap().stdout);
        let run = self.env.quorate_with(
            &["node", "check", "dump.toml", "-o", "json"],
            &[("QUORATE_SETTINGS", "etc"), ("QUORATE_POLICY", "etc/quorate.toml")],
        );
        let problems = run.json()["problems"].as_array().unwrap().clone();
        assert_eq!(run.code == 0, problems.is_empty());
        problems.iter().map(|problem| problem["code"].as_str().unwrap().to_owned()).collect()
    }
}

fn pull_only_approved_images(peers: [&Path; 2]) {
    let env = TestEnv::start();
    env.install_node_settings();
    let (good, short) = (env.approved_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    let node = Node::start(&env, peers, "");
    node.assert_pulls(&short.reference);
    env.write("etc/cluster.toml", "version = 1\nnode = \"warn\"\n");
    assert!(node.check().is_empty());
    env.write("etc/cluster.toml", "version = 1\nnode = \"enforce\"\n");
    assert_eq!(node.check(), ["sandbox-refused"]);
    env.write("etc/cluster.toml", ENFORCE);
    assert!(node.check().is_empty());
    node.assert_pulls(&good.reference);
    node.assert_pulls(&format!("{}@{}", env.repository(), good.digest));
    let why = "rejected image (exit code 1): 2 votes are missing on each platform";
    node.assert_refuses(&short.reference, why);
    // Without a policy, the verifier refuses each image and names the cause.
    fs::rename(env.path("etc/quorate.toml"), env.path("etc/old.toml")).unwrap();
    node.assert_refuses(&good.reference, "cannot read the policy");
    fs::rename(env.path("etc/old.toml"), env.path("etc/quorate.toml")).unwrap();
    // The registry is slower than containerd's time limit, so the verifier must give up first.
    env.bed.registry.add_fault(
        quorate_bed::Fault::new(quorate_bed::FaultAction::Delay(Duration::from_secs(20))).path("referrers"),
    );
    node.assert_refuses(&short.reference, "has not answered in time");
}

/// systemd starts containerd without `HOME`. The test mounts another home folder for root in its own namespace.
fn use_login_without_home() {
    let auth = Auth::Basic { user: "node".to_owned(), password: "secret".to_owned() };
    let env = TestEnv::new(RegistryOptions { auth, ..RegistryOptions::default() });
    env.push("1", "amd64", "hello");
    let login = json!({ "auths": { env.host(): { "auth": STANDARD.encode("node:secret") } } });
    let resolve = || {
        let home = env.path("home");
        // The mount may hide the program, so the script opens it first.
        let script = "exec 3<\"$1\"; mount --bind \"$2\" /root; exec env -i /proc/self/fd/3 resolve \"$3\"";
        let mut command = clean_command("unshare");
        command.args(["--user", "--map-root-user", "--mount", "sh", "-euc", script, "sh"]);
        command.arg(quorate_program()).arg(home).arg(env.reference("1"));
        command.stdin(Stdio::null()).output().unwrap()
    };
    fs::create_dir_all(env.path("home/.docker")).unwrap();
    assert!(!resolve().status.success());
    env.write("home/.docker/config.json", login.to_string());
    let output = resolve();
    assert!(output.status.success(), "{}", combined_output(&output));
}

fn detect_bypassed_verifier(peers: [&Path; 2]) {
    let env = TestEnv::start();
    env.install_node_settings();
    env.write("etc/cluster.toml", ENFORCE);
    let (good, short) = (env.approved_candidate("git-1", "1"), env.assemble_candidate("git-2", "2"));
    for option in ["max_concurrent_downloads = 5", "discard_unpacked_layers = true"] {
        let node = Node::start(&env, peers, option);
        assert_eq!(node.check(), ["local-pull"], "{option}");
        // The image has no votes, but containerd pulls it without the verifier.
        node.assert_pulls(&short.reference);
    }
    fs::write(env.path("node/verifiers/README"), "").unwrap();
    let node = Node::start(&env, peers, "");
    assert_eq!(node.check(), ["no-program"]);
    node.assert_refuses(&good.reference, "permission denied");
}
