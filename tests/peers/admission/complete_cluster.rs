//! A complete Kubernetes cluster for tests, with kubelet, controllers, DNS and containerd.
//!
//! Each test starts this program again inside the namespaces of its cluster: see the scripts in the folder `cluster`.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs, iter};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::image::Image;
use quorate_support::peers::process::path_with_programs;
use quorate_support::peers::project::{combined_output, run_successfully};
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::poll_until;
use quorate_support::{OTHER_NAR_HASH, ProgramOutput, TestEnv, clean_command, quorate_program};
use serde_json::{Value, json};

use crate::builds::reproducible::architecture;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");
const PEERS: [Peer; 12] = [
    Peer::Etcd,
    Peer::KubeApiserver,
    Peer::KubeControllerManager,
    Peer::KubeScheduler,
    Peer::KubeProxy,
    Peer::Kubelet,
    Peer::Kubectl,
    Peer::Helm,
    Peer::Containerd,
    Peer::ContainerdShim,
    Peer::Coredns,
    Peer::DockerRegistry,
];
/// The registry that replaces ghcr.io in the manual. It needs the login `bot:secret`.
const REGISTRY: &str = "registry.test";
pub(crate) const REPOSITORY: &str = "registry.test/acme/app";
pub(crate) const MISSING_VOTE: &str = "1 vote is missing";
pub(crate) const REPLICAS: &str = "pods --namespace=quorate --selector=app.kubernetes.io/name=quorate";
/// A failed test prints this many lines of each server's log.
const LOG_LINES: usize = 15;

/// A test that runs `scenario` in a new cluster without nodes.
pub(crate) fn cluster_trial(peers: &Peers, name: &'static str, scenario: fn(&Cluster)) -> Trial {
    peers.trial(name, PEERS, move |programs| match env::var_os("CLUSTER_FOLDER") {
        Some(folder) => scenario(&Cluster::prepare(folder.as_ref())),
        None => run_in_new_cluster(name, &programs),
    })
}

/// Starts a control plane, and runs the test with this name inside its namespaces.
fn run_in_new_cluster(name: &str, programs: &[&Path]) {
    let folder = tempfile::tempdir().unwrap();
    let mut command = clean_command(format!("{ROOT}/tests/peers/cluster/cluster"));
    command.arg("run").arg(folder.path()).arg(env::current_exe().unwrap()).args(["--exact", name]);
    // The cluster must not get the proxies and logins of this machine.
    command.env_clear().env("PATH", path_with_programs(&folder.path().join("bin"), programs));
    command.env("QUORATE_BED_PROGRAM", quorate_program());
    let run = ProgramOutput::from_command(
        command.envs(env::var_os("QUORATE_BED").map(|file| ("QUORATE_BED", file))),
    );
    let has_passed = run.code == 0 && run.stdout.contains("test result: ok. 1 passed");
    assert!(has_passed, "{}\n{}", read_ends_of_logs(&folder.path().join("log")), run.stderr);
    run.stderr.lines().filter(|line| line.starts_with("measured: ")).for_each(|line| eprintln!("{line}"));
}

fn read_ends_of_logs(folder: &Path) -> String {
    let read_end = |file: PathBuf| {
        let log = String::from_utf8_lossy(&fs::read(&file).unwrap()).into_owned();
        let end: Vec<&str> = log.lines().skip(log.lines().count().saturating_sub(LOG_LINES)).collect();
        format!("== {}\n{}\n", file.display(), end.join("\n"))
    };
    fs::read_dir(folder).into_iter().flatten().map(|entry| read_end(entry.unwrap().path())).collect()
}

/// The running cluster, and the folder of its administrator.
pub(crate) struct Cluster {
    /// Has the keys, the policy and the signing services. Its registry is not used.
    pub(crate) env: TestEnv,
    /// The file with the authority of the registries.
    pub(crate) authority: String,
}

/// An index in the registry.
pub(crate) struct Release {
    pub(crate) reference: String,
    pub(crate) digest: String,
    config_digest: String,
}

impl Release {
    /// The same index under another name.
    pub(crate) fn named(&self, reference: String) -> Self {
        Self { reference, digest: self.digest.clone(), config_digest: self.config_digest.clone() }
    }
}

impl Cluster {
    /// Writes the policy and the login, and pushes the image that each Pod needs for its sandbox.
    fn prepare(folder: &Path) -> Self {
        let cluster = Self { env: TestEnv::start(), authority: folder.join("ca.crt").display().to_string() };
        let Self { env, .. } = &cluster;
        let policy = env.policy_text(2).replace(&env.repository(), REPOSITORY);
        env.write("quorate.toml", policy.replace("amd64\", \"linux/arm64", architecture().0));
        let logins = json!({ "auths": { REGISTRY: { "auth": STANDARD.encode("bot:secret") } } });
        env.write("config.json", logins.to_string());
        env.write("pause.tar", build_idle_image("pause").docker_archive());
        cluster.run_script("quorate push pause.tar open.test/system/pause:1");
        cluster
    }

    pub(crate) fn script(&self, text: &str) -> Command {
        let mut command = self.env.script_command("bash".as_ref(), &["-euo", "pipefail", "-c", text]);
        command.envs(["KUBECONFIG", "CLUSTER_FOLDER"].map(|name| (name, env::var_os(name).unwrap())));
        // Compression would only take time.
        command.envs([
            ("QUORATE_CA_FILE", &*self.authority),
            ("QUORATE_COMPRESS", "none"),
            ("TOKEN", "secret"),
        ]);
        command
    }

    /// Runs lines of bash that must succeed, and returns their stdout and stderr.
    #[track_caller]
    pub(crate) fn run_script(&self, text: &str) -> String {
        let run = ProgramOutput::from_command(&mut self.script(text));
        assert!(run.code == 0, "{text}\n{}{}\n{}", run.stdout, run.stderr, self.describe());
        run.stdout + &run.stderr
    }

    #[track_caller]
    pub(crate) fn kubectl(&self, arguments: &str) -> String {
        self.run_script(&format!("kubectl {arguments}"))
    }

    #[track_caller]
    pub(crate) fn list(&self, arguments: &str) -> Vec<Value> {
        let listed = run_successfully(&mut self.script(&format!("kubectl get {arguments} --output=json")));
        serde_json::from_slice::<Value>(&listed).unwrap()["items"].as_array().unwrap().clone()
    }

    /// The log of the newest Job of the chart's check.
    pub(crate) fn read_last_upgrade_check(&self) -> String {
        let jobs = self.kubectl(
            "get jobs --namespace=quorate --selector=app.kubernetes.io/name=quorate-upgrade-check \
             --sort-by=.metadata.creationTimestamp --output=name",
        );
        self.kubectl(&format!("logs {} --namespace=quorate", jobs.lines().last().unwrap()))
    }

    fn describe(&self) -> String {
        let script =
            "kubectl get pods,events --all-namespaces; kubectl logs --namespace=quorate deployment/quorate";
        combined_output(&self.script(script).output().unwrap())
    }

    /// Pushes the candidate `git-COMMIT`, with the votes of these builders.
    pub(crate) fn release(&self, commit: &str, builders: &[&str]) -> Release {
        self.release_in(REPOSITORY, commit, builders)
    }

    pub(crate) fn release_in(&self, repository: &str, commit: &str, builders: &[&str]) -> Release {
        let (image, reference) = (build_idle_image(commit), format!("{repository}:git-{commit}"));
        self.env.write("app.tar", image.docker_archive());
        self.run_script(&format!(
            "quorate push app.tar {reference}-image; quorate assemble {reference} {reference}-image --digest-file=digest"
        ));
        for builder in builders {
            let options = ["--ca-file", &self.authority];
            self.env
                .attest_as(&reference, builder, architecture().1, &image.config_digest, &options)
                .exits(0);
        }
        let digest = fs::read_to_string(self.env.path("digest")).unwrap().trim().to_owned();
        Release { reference, digest, config_digest: image.config_digest }
    }

    /// Attests another result for a release as the third builder.
    pub(crate) fn dissent(&self, release: &Release) {
        let options = ["--ca-file", &self.authority, "--record-dissent", "--nar-hash", OTHER_NAR_HASH];
        self.env
            .attest_as(&release.reference, "basement", architecture().1, &release.config_digest, &options)
            .exits(0);
    }

    /// Runs the commands of "Warn about images" before the installation. They push the image, and create the Secrets.
    pub(crate) fn prepare_installation(&self) {
        self.env.write("cluster.toml", "version = 1\nmode = \"warn\"\n");
        self.run_script(&format!("strip -o quorate '{}'; mkdir dist", quorate_program().display()));
        // A static build would take as long as all tests. So the image contains the program of the tests.
        self.env.write("dist/image", build_image(&self.env.path("quorate"), &[], "", &[]).docker_archive());
        let builds_image = |line: &&str| line.starts_with("rustup ") || line.starts_with(".ci/dist ");
        let (commands, _) = split_installation();
        let commands: Vec<&str> = commands.lines().filter(|line| !builds_image(line)).collect();
        self.run_script(&format!(
            "export GIT_DIR=\"$(git -C '{ROOT}' rev-parse --absolute-git-dir)\"\n{}",
            commands.join("\n")
        ));
    }

    /// Prepares the installation, and returns the command of "Install with Helm".
    pub(crate) fn prepare_helm_installation(&self) -> String {
        self.prepare_installation();
        let read = |path: &str| fs::read_to_string(self.env.path(path)).unwrap();
        let keys = ["github", "garnix", "basement"].map(|builder| format!("{builder}.key.pub"));
        let keys: Value = keys.iter().map(|path| (path, read(path))).collect();
        let values =
            json!({ "files": keys, "trustedRoot": read("root.json"), "caFile": read(&self.authority) });
        self.env.write("test.json", values.to_string());

        let install = read_blocks("Install with Helm", "sh").remove(0);
        install.trim_end().replace("templates/helm", &format!("'{ROOT}/templates/helm'"))
            + " --values test.json"
    }

    /// Runs the commands of "Warn about images".
    pub(crate) fn install_webhook(&self) {
        self.prepare_installation();
        self.run_script(&split_installation().1);
        self.wait_for_warning();
    }

    /// Waits for the warning that the section "Warn about images" shows at its end.
    pub(crate) fn wait_for_warning(&self) {
        self.wait_for_rollout("quorate", "quorate");

        let example = read_blocks("Warn about images", "text").remove(0);
        let (command, expected) = example.strip_prefix("$ ").unwrap().split_once('\n').unwrap();
        poll_until("the warning of the manual", || {
            let answer = self.run_script(command);
            expected.lines().all(|line| answer.contains(line))
        });
    }

    /// Applies the cluster file of "Refuse images", and waits until the webhook has it.
    pub(crate) fn refuse_images(&self) {
        self.env.write("cluster.toml", read_blocks("Refuse images", "toml").remove(0));
        self.run_script(&split_installation().1);
        self.kubectl("create namespace shop");
        self.wait_for_refusals();
    }

    /// Waits until the webhook refuses images in the namespace `shop`.
    pub(crate) fn wait_for_refusals(&self) {
        // Each replica reads the new file at its own time, so the test asks each of them.
        for replica in self.list_replicas() {
            poll_until("a refusal", || self.review(&replica, "other.test/app:1")["allowed"] == false);
        }
    }

    /// Waits until each replica gives this answer for an image.
    pub(crate) fn wait_for_answer(&self, image: &str, answer: &str) {
        for replica in self.list_replicas() {
            poll_until(answer, || self.ask_replica(&replica, image) == answer);
        }
    }

    /// The address and port of each replica that is not being deleted.
    pub(crate) fn list_replicas(&self) -> Vec<String> {
        let address = |pod: &Value| {
            let port = &pod["spec"]["containers"][0]["ports"][0]["containerPort"];
            format!("{}:{port}", pod["status"]["podIP"].as_str().unwrap())
        };
        self.list(REPLICAS)
            .iter()
            .filter(|pod| pod["metadata"]["deletionTimestamp"].is_null())
            .map(address)
            .collect()
    }

    /// The answer of one replica for a Pod in the namespace `shop`.
    pub(crate) fn ask_replica(&self, replica: &str, image: &str) -> String {
        self.review(replica, image)["auditAnnotations"]["answer"].as_str().unwrap().to_owned()
    }

    fn review(&self, replica: &str, image: &str) -> Value {
        let pod = json!({ "kind": "Pod", "spec": { "containers": [{ "name": "app", "image": image }] } });
        let request =
            json!({ "uid": "1", "operation": "CREATE", "namespace": "shop", "dryRun": true, "object": pod });
        let review =
            json!({ "apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request });
        self.env.write("review.json", review.to_string());
        let curl = format!(
            "curl --silent --show-error --cacert webhook/ca.crt --connect-to quorate.quorate.svc:443:{replica} \
             --json @review.json https://quorate.quorate.svc/validate"
        );
        serde_json::from_str::<Value>(&self.run_script(&curl)).unwrap()["response"].take()
    }

    /// Runs the commands of "Check images on the nodes" on the first node.
    pub(crate) fn check_images_on_node(&self) {
        let section = "Check images on the nodes";
        let settings = read_blocks(section, "toml").remove(1).replace("registry.k8s.io", "open.test");
        self.env.write("cluster.toml", settings);
        let optional_files = format!(
            "install -D -m 644 -t /etc/quorate config.json '{}'; cp root.json /etc/quorate/trusted_root.json\n",
            self.authority
        );
        self.env.write("node.sh", optional_files + &read_blocks(section, "sh").remove(0));
        self.run_script("cluster-node run 1 env -i PATH=\"/usr/local/bin:$PATH\" bash -euo pipefail node.sh");
    }

    /// Runs `kubectl apply` for a Deployment, `StatefulSet` or `DaemonSet` with one container.
    pub(crate) fn apply_workload(
        &self,
        kind: &str,
        namespace: &str,
        name: &str,
        release: &Release,
    ) -> ProgramOutput {
        let labels = json!({ "app": name });
        let template = json!({ "metadata": { "labels": labels }, "spec": pod_spec(release) });
        let spec = json!({ "selector": { "matchLabels": labels }, "template": template });
        self.apply(
            namespace,
            &json!({ "apiVersion": "apps/v1", "kind": kind, "metadata": { "name": name }, "spec": spec }),
        )
    }

    /// Runs `kubectl apply` for an object, and for the login of [`pod_spec`].
    pub(crate) fn apply(&self, namespace: &str, object: &Value) -> ProgramOutput {
        let login = json!({
            "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "login" }, "type": "kubernetes.io/dockerconfigjson",
            "data": { ".dockerconfigjson": STANDARD.encode(fs::read(self.env.path("config.json")).unwrap()) },
        });
        self.env.write("objects.json", format!("{login}{object}"));
        let apply = format!("kubectl apply --namespace={namespace} --filename=objects.json");
        // The API server keeps its connections to a replica on a dead node, until a request on them fails.
        let mut answered = None;
        poll_until("an answer of the webhook", || {
            answered = Some(ProgramOutput::from_command(&mut self.script(&apply)))
                .filter(|run| !run.stderr.contains("failed calling webhook"));
            answered.is_some()
        });
        answered.unwrap()
    }

    /// Creates a Deployment with one Pod.
    #[track_caller]
    pub(crate) fn deploy(&self, namespace: &str, name: &str, release: &Release) {
        self.apply_workload("Deployment", namespace, name, release).exits(0);
    }

    #[track_caller]
    pub(crate) fn wait_for_rollout(&self, namespace: &str, name: &str) {
        self.kubectl(&format!("rollout status deployment/{name} --namespace={namespace} --timeout=5m"));
    }

    /// Asserts that a Deployment in the namespace `shop` runs, by the approved digest.
    #[track_caller]
    pub(crate) fn assert_runs(&self, name: &str, release: &Release) {
        self.deploy("shop", name, release);
        self.wait_for_rollout("shop", name);
        let pod = &self.list(&format!("pods --namespace=shop --selector=app={name}"))[0];
        assert_eq!(
            pod["spec"]["containers"][0]["image"],
            format!("{}@{}", release.reference, release.digest)
        );
        assert_eq!(
            pod["status"]["containerStatuses"][0]["imageID"],
            format!("{REPOSITORY}@{}", release.digest)
        );
    }

    /// Asserts that the namespace `shop` refuses a Deployment and a Pod with this image, which lacks a vote.
    #[track_caller]
    pub(crate) fn assert_is_refused(&self, name: &str, release: &Release) {
        self.apply_workload("Deployment", "shop", name, release).exits(1).notes(MISSING_VOTE);
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": name }, "spec": pod_spec(release) });
        self.apply("shop", &pod).exits(1).notes(MISSING_VOTE);
    }

    /// The node of each replica of the webhook that is ready, in alphabetical order.
    pub(crate) fn list_nodes_of_webhook(&self) -> Vec<String> {
        let slices =
            self.list("endpointslices --namespace=quorate --selector=kubernetes.io/service-name=quorate");
        let endpoints = slices.iter().filter_map(|slice| slice["endpoints"].as_array()).flatten();
        let ready = endpoints.filter(|endpoint| endpoint["conditions"]["ready"] == true);
        let mut nodes: Vec<String> =
            ready.map(|endpoint| endpoint["nodeName"].as_str().unwrap().into()).collect();
        nodes.sort();
        nodes
    }
}

/// The spec of a Pod that runs a release.
pub(crate) fn pod_spec(release: &Release) -> Value {
    json!({
        "containers": [{ "name": "app", "image": release.reference }],
        "imagePullSecrets": [{ "name": "login" }],
        // The program of the image ignores SIGTERM.
        "terminationGracePeriodSeconds": 0,
    })
}

/// An image of a program and its libraries, with the user and the entrypoint of `.ci/dist image`.
///
/// `more_files` are paths in the image, each with its source.
pub(crate) fn build_image(
    program: &Path,
    arguments: &[&str],
    version: &str,
    more_files: &[(&str, &Path)],
) -> Image {
    // For a static program, ldd may fail.
    let libraries = ProgramOutput::from_command(clean_command("ldd").arg(program)).stdout;
    let libraries = libraries.split_whitespace().filter_map(|word| word.strip_prefix('/'));
    // The libraries of a compiler may be outside the usual folders, and the image has no `ld.so.cache`.
    let folders: Vec<_> =
        libraries.clone().map(|library| format!("/{}", library.rsplit_once('/').unwrap().0)).collect();
    let search_path = format!("LD_LIBRARY_PATH={}", folders.join(":"));
    let place = format!("bin/{}", program.file_name().unwrap().display());
    let mut contents = vec![(&*place, fs::read(program).unwrap())];
    contents.extend(libraries.map(|library| (library, fs::read(format!("/{library}")).unwrap())));
    contents.extend(more_files.iter().map(|(path, source)| (*path, fs::read(source).unwrap())));
    let files: Vec<_> = contents.iter().map(|(path, content)| (*path, &content[..], 0o755)).collect();
    let image = Image::build("linux", architecture().0, None, &files);
    let entrypoint = format!("/{place}");
    let entrypoint: Vec<&str> = iter::once(&*entrypoint).chain(arguments.iter().copied()).collect();
    let mut config: Value = serde_json::from_slice(&image.config).unwrap();
    config["config"] = json!({ "User": "65532:65532", "Entrypoint": entrypoint, "Env": [search_path], "Labels": { "version": version } });
    image.with_config(config.to_string().into_bytes())
}

fn build_idle_image(version: &str) -> Image {
    build_image("/bin/sleep".as_ref(), &["infinity"], version, &[])
}

/// The code blocks of a section of the guides for clusters, each with its language, for the registry of the cluster.
fn read_section(section: &str) -> Vec<(String, String)> {
    // The title of a page counts as a section.
    let read_page = |name| format!("\n#{}", fs::read_to_string(format!("{ROOT}/docs/{name}.md")).unwrap());
    let pages = ["guides/kubernetes", "guides/nodes", "reference/cluster"];
    let page = pages.map(read_page).concat().replace("ghcr.io", REGISTRY);
    let (_, text) = page.split_once(&format!("\n## {section}\n")).unwrap();
    let blocks = text.split("\n## ").next().unwrap().split("\n```").skip(1).step_by(2);
    let blocks = blocks.map(|block| block.split_once('\n').unwrap());
    blocks.map(|(language, lines)| (language.to_owned(), format!("{lines}\n"))).collect()
}

pub(crate) fn read_blocks(section: &str, language: &str) -> Vec<String> {
    read_section(section).into_iter().filter(|block| block.0 == language).map(|block| block.1).collect()
}

/// The commands of "Warn about images", split before `webhook check`.
fn split_installation() -> (String, String) {
    let mut commands = read_commands("Warn about images");
    let installation = commands.split_off(commands.find("quorate webhook check").unwrap());
    // Other scripts of the tests get the policy from this variable, but a reader of the page does not.
    [commands, installation].map(|script| format!("unset QUORATE_POLICY\n{script}")).into()
}

/// All commands of a section, as one script.
fn read_commands(section: &str) -> String {
    let extract = |(language, lines): (String, String)| match &*language {
        "sh" => lines,
        "console" => lines.split_inclusive('\n').filter_map(|line| line.strip_prefix("$ ")).collect(),
        _ => String::new(),
    };
    read_section(section).into_iter().map(extract).collect()
}
