//! What the clients work on: a registry with images, a release and its votes, and what a run costs.

use std::ffi::OsString;
use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::{self, JoinHandle};
use std::time::Duration;

use quorate_bed::image::{Image, minimal_elf};
use quorate_bed::{Auth, Fault, Registry, RegistryOptions, client, round_trip_depth};
use quorate_support::peers::clients::RegistryTool;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, COMMIT, PeerProject, REPOSITORY, combined_output,
};
use quorate_support::peers::services::cosign_command;
use quorate_support::peers::{Peer, proxy};
use quorate_support::{clean_command, variables_of};
use serde_json::Value;
use tempfile::NamedTempFile;

use crate::BUILDERS;

/// The platforms of the images, and how the tags of these end.
const PLATFORMS: [(&str, &str); 8] = [
    ("linux/amd64", "amd64"),
    ("linux/arm64", "arm64"),
    ("linux/386", "386"),
    ("linux/riscv64", "riscv64"),
    ("linux/ppc64le", "ppc64le"),
    ("linux/s390x", "s390x"),
    ("linux/loong64", "loong64"),
    ("linux/arm/v7", "armv7"),
];
/// How the names of registries end that are reached over TLS.
const DOMAIN: &str = ".registry.example";
/// Bytes of the large layer of a release that is copied.
const LARGE_LAYER_BYTES: usize = 64 << 20;
/// Of an empty file.
const NAR_HASH: &str = "sha256:0mdqa9w1p6cmli6976v4wi0sw9r4p5prkj7lzfd1877wk11c9c73";
/// The predicate type of votes.
const BUILD_PREDICATE: &str = "https://quorate.dev/predicates/build/v1";

/// How the registry is reached.
#[derive(Clone, Copy)]
pub(crate) struct NetworkSetting {
    /// How much later every answer comes, in milliseconds.
    pub(crate) latency: u64,
    /// TLS and HTTP/2, or else plain http.
    pub(crate) tls: bool,
    /// How many runs the figures are taken from.
    pub(crate) runs: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ReferrersApi {
    Present,
    /// The registry returns `MANIFEST_UNKNOWN`, as GHCR does.
    Absent,
}

/// A registry with an image of each platform, and a release of two of them that has its votes.
pub(crate) struct Workload {
    setting: NetworkSetting,
    options: RegistryOptions,
    registry: Registry,
    /// The root certificate of the registry (PEM).
    authority: String,
    pub(crate) project: PeerProject,
    /// The release, by digest.
    pub(crate) release: String,
    /// Its images, by digest.
    pub(crate) images: Vec<String>,
    /// A release with a large layer.
    pub(crate) large: String,
}

/// An empty registry, to which a workload pushes or copies.
pub(crate) struct TargetRegistry {
    registry: Registry,
    pub(crate) repository: String,
}

impl Workload {
    pub(crate) fn start(setting: NetworkSetting) -> Self {
        let mut workload = Self::start_empty(setting, ReferrersApi::Present);
        workload.registry.set_latency(Duration::ZERO);
        workload.push_platform_images();
        workload.publish_release();
        workload.publish_large_release();
        workload.registry.set_latency(workload.options.latency);
        workload
    }

    /// Without images. With TLS, through a proxy that leads `r1234.registry.example` to port 1234 of this machine.
    fn start_empty(setting: NetworkSetting, api: ReferrersApi) -> Self {
        let options = RegistryOptions {
            referrers: api == ReferrersApi::Present,
            latency: Duration::from_millis(setting.latency),
            auth: Auth::Bearer {
                user: "ci".to_owned(),
                password: "secret".to_owned(),
                lifetime: Duration::from_secs(300),
                anonymous_pull: false,
            },
            ..RegistryOptions::default()
        };
        let registry = Registry::start(options.clone());
        if api == ReferrersApi::Absent {
            registry.add_fault(Fault::manifest_unknown().path("/referrers/"));
        }
        let (host, authority) = address_and_certificate(&registry, setting);
        let mut project = PeerProject::new(&host);
        project.allow_any_version();
        fs::write(project.path("ca.pem"), &authority).unwrap();
        if setting.tls {
            let port = |name: &str| name.strip_prefix('r')?.strip_suffix(DOMAIN)?.parse().ok();
            let proxy = proxy::start_tls_proxy_by_name(move |name| {
                Some(SocketAddr::from((Ipv4Addr::LOCALHOST, port(name)?)))
            });
            project.environment.push(("SSL_CERT_FILE", project.path("ca.pem").into()));
            project.environment.push(("HTTPS_PROXY", OsString::from(format!("http://{proxy}"))));
        }
        let (release, images, large) = Default::default();
        let workload = Self { setting, options, registry, authority, project, release, images, large };
        workload.login(&[&host]);
        workload
    }

    fn push_platform_images(&self) {
        for (platform, end) in PLATFORMS {
            let (_, architecture) = platform.split_once('/').unwrap();
            let (architecture, variant) =
                architecture.split_once('/').map_or((architecture, None), |(a, v)| (a, Some(v)));
            // Nothing runs them, so that any program will do.
            let files: [(&str, &[u8], u32); 1] = [("bin/app", &minimal_elf("amd64"), 0o755)];
            self.push(&Image::build("linux", architecture, variant, &files), end);
        }
    }

    /// A workload with the same setting, an empty registry, and clients without caches.
    pub(crate) fn start_another(&self, api: ReferrersApi) -> Self {
        Self::start_empty(self.setting, api)
    }

    /// Starts another registry. The clients trust it and are logged in, until the next one starts.
    pub(crate) fn start_target(&self) -> TargetRegistry {
        let registry = Registry::start(self.options.clone());
        let (host, authority) = address_and_certificate(&registry, self.setting);
        fs::write(self.project.path("ca.pem"), format!("{}{authority}", self.authority)).unwrap();
        self.login(&[self.project.repository().split('/').next().unwrap(), &host]);
        TargetRegistry { registry, repository: format!("{host}/{REPOSITORY}") }
    }

    /// How many runs the figures are taken from.
    pub(crate) fn run_count(&self) -> usize {
        self.setting.runs
    }

    pub(crate) fn latency(&self) -> Duration {
        self.options.latency
    }

    /// Logs in to these registries.
    fn login(&self, hosts: &[&str]) {
        // "ci:secret" in base64.
        let logins: Vec<_> =
            hosts.iter().map(|host| format!(r#""{host}":{{"auth":"Y2k6c2VjcmV0"}}"#)).collect();
        fs::write(self.project.auth_file(), format!(r#"{{"auths":{{{}}}}}"#, logins.join(","))).unwrap();
    }

    /// Pushes an image under the tag of a platform.
    pub(crate) fn push(&self, image: &Image, end: &str) {
        let authorization = self.registry.authorization();
        image
            .push_with_authorization(
                authorization.as_deref(),
                &self.registry.host(),
                REPOSITORY,
                &format!("git-1-{end}"),
            )
            .unwrap();
    }

    /// A workload with the same setting, whose registry has a release of two platforms for each version.
    pub(crate) fn start_with_releases(&self, versions: &[String]) -> Self {
        let workload = self.start_another(ReferrersApi::Present);
        let project = &workload.project;

        workload.without_latency(|| {
            for version in versions {
                let (release, builds) = workload.assemble_version(version);
                for (system, build) in &builds {
                    for builder in BUILDERS {
                        project.attest(0, &release, builder, system, build, &[]);
                    }
                }
                project.run(0, &["promote", &release, "--tag", version]);
            }
        });
        workload
    }

    /// Prepares a measurement, with a registry that answers at once.
    pub(crate) fn without_latency<T>(&self, prepare: impl FnOnce() -> T) -> T {
        self.registry.set_latency(Duration::ZERO);
        let prepared = prepare();
        self.registry.set_latency(self.options.latency);
        prepared
    }

    /// Pushes and assembles the candidate of a version. Returns its reference by digest, and the build for each system.
    pub(crate) fn assemble_version(&self, version: &str) -> (String, [(&'static str, BuiltImage); 2]) {
        let builds = ARCHITECTURES.map(|(architecture, system)| {
            let build = BuiltImage::new(&self.project.path(""), architecture, version);
            self.push(&build.image, architecture);
            (system, build)
        });
        let repository = self.project.repository();
        let candidate = format!("{repository}:git-v{}", version.replace('.', "-"));
        let sources: Vec<_> = self.sources(builds.len()).map(|(_, source)| source).collect();
        let report = self.project.run_json(0, &["assemble", &candidate, &sources[0], &sources[1]]);
        (format!("{repository}@{}", report["image"]["digest"].as_str().unwrap()), builds)
    }

    /// Assembles and attests the release, and attaches its pack.
    fn publish_release(&mut self) {
        let builds = ARCHITECTURES.map(|(architecture, system)| {
            (architecture, system, BuiltImage::new(&self.project.path(""), architecture, "hello"))
        });
        for (architecture, _, build) in &builds {
            self.push(&build.image, architecture);
        }
        let sources: Vec<_> = self.sources(builds.len()).map(|(_, source)| source).collect();
        let report =
            self.project.run_json(0, &["assemble", &self.project.repository(), &sources[0], &sources[1]]);
        let digest = report["image"]["digest"].as_str().unwrap();
        self.release = format!("{}@{digest}", self.project.repository());
        for (_, system, build) in &builds {
            self.images.push(format!("{}@{}", self.project.repository(), build.image.manifest_digest));
            for builder in BUILDERS {
                self.project.attest(0, &self.release, builder, system, build, &[]);
            }
        }
        self.project.run(0, &["pack", &self.release, "--attach"]);
    }

    /// Assembles a release with a large layer.
    fn publish_large_release(&mut self) {
        let content = vec![b'x'; LARGE_LAYER_BYTES];
        let files: [(&str, &[u8], u32); 1] = [("data", &content, 0o644)];
        self.push(&Image::build("linux", "amd64", None, &files), "large");
        self.large = format!("{}:large", self.project.repository());
        let [large, small] =
            ["git-1-large", "git-1-arm64"].map(|tag| format!("{}:{tag}", self.project.repository()));
        self.project.run_json(0, &["assemble", &self.large, &large, &small]);
    }

    /// A peer that is logged in.
    pub(crate) fn client(&self, peer: Peer, program: &Path) -> RegistryTool {
        let client = RegistryTool::new(peer, program, &self.project.path(""));
        if self.setting.tls { client.over_tls() } else { client }
    }

    /// quorate for images that no policy speaks of, or that are not to be judged.
    pub(crate) fn without_policy(&self, arguments: &[&str]) -> Command {
        let mut command = self.project.command(arguments);
        command.env_remove("QUORATE_POLICY").env_remove("QUORATE_TRUSTED_ROOT");
        command
    }

    /// A command of cosign that signs or verifies a vote.
    pub(crate) fn cosign_vote_command(&self, program: &Path, subcommand: &str) -> Command {
        let mut command = cosign_command(program, &self.project.path(""));
        command.args([subcommand, "--type", BUILD_PREDICATE, "--trusted-root", "trusted_root.json"]);
        command.args((!self.setting.tls).then_some("--allow-http-registry"));
        command
    }

    /// `cosign verify-attestation` for each vote on these images.
    pub(crate) fn cosign_verify_commands(&self, program: &Path, images: &[String]) -> Vec<Command> {
        let each = images.iter().flat_map(|image| BUILDERS.map(|builder| (image, builder)));
        each.map(|(image, builder)| {
            let mut command = self.cosign_vote_command(program, "verify-attestation");
            command.args(["--key", &format!("{builder}.key.pub"), image]);
            command
        })
        .collect()
    }

    /// The vote of a builder on an image, whose own build needs no reading.
    pub(crate) fn vote_command(&self, builder: &str, image: &str, config_digest: &str) -> Command {
        let mut command = self.without_policy(&["attest", image, "--builder", builder, "--again"]);
        command.args(["--key", &format!("{builder}.key"), "--config-digest", config_digest]);
        command.args([
            "--nar-hash",
            NAR_HASH,
            "--platform",
            "x86_64-linux",
            "--commit",
            COMMIT,
            "--sequence",
            "1",
        ]);
        command.env("QUORATE_TRUSTED_ROOT", self.project.path("trusted_root.json"));
        command
    }

    /// Platform and reference of the first images.
    pub(crate) fn sources(&self, count: usize) -> impl Iterator<Item = (&'static str, String)> {
        let image = self.project.repository();
        PLATFORMS.iter().take(count).map(move |(platform, end)| (*platform, format!("{image}:git-1-{end}")))
    }

    /// Runs the commands as often as the setting says. They get a number that no run had before.
    pub(crate) fn measure(&self, commands: &dyn Fn(usize) -> Vec<Command>) -> Figures {
        let one = |_| {
            static COUNT: AtomicUsize = AtomicUsize::new(0);
            self.measure_run(&[&self.registry], &commands(COUNT.fetch_add(1, Ordering::Relaxed)))
        };
        Figures::summarize((0..self.setting.runs).map(one).collect())
    }

    pub(crate) fn measure_once(&self, command: Command) -> Figures {
        self.measure_run(&[&self.registry], &[command])
    }

    /// Runs the steps in turn, and the commands of a step at the same time.
    pub(crate) fn measure_steps(&self, steps: &[Vec<Command>]) -> Figures {
        self.measure_steps_at(&[&self.registry], steps.iter().map(Vec::as_slice))
    }

    /// Whether a client has written this tag in the last run.
    pub(crate) fn has_written(&self, tag: &str) -> bool {
        let (path, parameter) = (format!("/manifests/{tag}"), format!("tag={tag}"));
        self.registry.writes().iter().any(|request| {
            let mut parameters = request.query.iter().flat_map(|query| query.split('&'));
            request.path.ends_with(&path) || parameters.any(|other| other == parameter)
        })
    }

    /// Runs the commands once, and also counts their requests to another registry.
    pub(crate) fn measure_with_target(&self, target: &TargetRegistry, commands: &[Command]) -> Figures {
        self.measure_run(&[&self.registry, &target.registry], commands)
    }

    /// Runs the commands for a reference in a registry that is empty, as often as the setting says.
    pub(crate) fn measure_copy(&self, commands: &dyn Fn(&str) -> Vec<Command>) -> Figures {
        let one = |_| {
            let target = self.start_target();
            let figures =
                self.measure_with_target(&target, &commands(&format!("{}:large", target.repository)));
            assert!(target.registry.writes().iter().any(|r| r.path.ends_with("/manifests/large")));
            Figures { sent: pushed_layer_bytes(&target.registry), ..figures }
        };
        Figures::summarize((0..self.setting.runs).map(one).collect())
    }

    /// Runs the commands in turn.
    fn measure_run(&self, registries: &[&Registry], commands: &[Command]) -> Figures {
        self.measure_steps_at(registries, commands.chunks(1))
    }

    /// Runs the steps of one run, and asks these registries what it cost.
    fn measure_steps_at<'a>(
        &self,
        registries: &[&Registry],
        steps: impl Iterator<Item = &'a [Command]>,
    ) -> Figures {
        for registry in registries {
            registry.clear_requests();
        }
        let connections = || registries.iter().map(|registry| registry.connections()).sum::<usize>();
        let before = connections();
        let mut figures = Figures::default();
        for step in steps {
            figures.add(self.time_step(step));
        }
        let log: Vec<_> = registries.iter().flat_map(|registry| registry.requests()).collect();
        figures.requests = log.len();
        figures.depth = round_trip_depth(&log);
        figures.connections = connections() - before;
        figures
    }

    /// Runs commands at the same time. The step takes as long as its slowest command.
    fn time_step(&self, commands: &[Command]) -> (u64, u64, u64) {
        let started: Vec<_> = commands.iter().map(|command| self.start_timed(command)).collect();
        let costs = started.into_iter().map(TimedCommand::wait);
        costs.fold((0, 0, 0), |all, one| (all.0.max(one.0), all.1 + one.1, all.2.max(one.2)))
    }

    /// Runs a command; its wall and processor time in milliseconds, and its peak memory in KiB.
    pub(crate) fn time_command(&self, command: &Command) -> (u64, u64, u64) {
        self.start_timed(command).wait()
    }

    fn start_timed(&self, command: &Command) -> TimedCommand {
        // bash counts milliseconds, GNU time hundredths of a second, but only the latter knows memory.
        const SCRIPT: &str = r#"TIMEFORMAT='%R %U %S'; time /usr/bin/time -f %M -o "$0" "$@""#;
        let memory = NamedTempFile::new().unwrap();
        let mut measured = clean_command("bash");
        measured.args(["-c", SCRIPT]).arg(memory.path()).arg(command.get_program()).args(command.get_args());
        measured.envs(self.project.environment.iter().map(|(name, value)| (name, value)));
        // As root, skopeo would use the cache of the machine instead of one in its home folder.
        measured.env("_CONTAINERS_ROOTLESS_UID", "1");
        measured.envs(variables_of(command));
        if let Some(folder) = command.get_current_dir() {
            measured.current_dir(folder);
        }
        measured.stdin(Stdio::null()).env("LC_ALL", "C");

        // A thread of its own reads the output, so that a full pipe never delays a command.
        let output = thread::spawn(move || measured.output().unwrap());
        TimedCommand { name: format!("{command:?}"), output, memory }
    }
}

/// A command that runs.
struct TimedCommand {
    name: String,
    output: JoinHandle<Output>,
    /// The file in which GNU time writes the peak memory.
    memory: NamedTempFile,
}

impl TimedCommand {
    fn wait(self) -> (u64, u64, u64) {
        let output = self.output.join().unwrap();
        assert!(output.status.success(), "{}\n{}", self.name, combined_output(&output));
        let times = String::from_utf8_lossy(&output.stderr);
        let times = times.lines().last().unwrap().split(' ');
        let times: Vec<u64> = times.map(|seconds| seconds.replace('.', "").parse().unwrap()).collect();
        let memory = fs::read_to_string(self.memory.path()).unwrap().trim().parse().unwrap();
        (times[0], times[1] + times[2], memory)
    }
}

/// The bytes of the layers of the image that was pushed to a registry; of an index, none.
fn pushed_layer_bytes(registry: &Registry) -> u64 {
    let path = format!("/v2/{REPOSITORY}/manifests/large");
    let authorization = registry.authorization();
    let headers: Vec<_> = authorization.iter().map(|value| ("Authorization", value.as_str())).collect();
    let answer = client::send(&registry.host(), "GET", &path, &headers, &[]).unwrap();
    let manifest: Value = serde_json::from_slice(&answer.body).unwrap();
    manifest["layers"].as_array().into_iter().flatten().filter_map(|layer| layer["size"].as_u64()).sum()
}

/// Where a registry is reached, and the certificate (PEM) to trust there.
fn address_and_certificate(registry: &Registry, setting: NetworkSetting) -> (String, String) {
    if !setting.tls {
        return (registry.host(), String::new());
    }
    // The certificate names the host, whose name tells the port, which is known only afterwards.
    let (address, authority) = registry.listen_tls(&format!("*{DOMAIN}"), true);
    (format!("r{}{DOMAIN}", address.port()), authority)
}

/// What a run cost: milliseconds, kibibytes, counts.
#[derive(Clone, Copy, Default)]
pub(crate) struct Figures {
    pub(crate) wall: u64,
    pub(crate) cpu: u64,
    pub(crate) memory: u64,
    pub(crate) requests: usize,
    pub(crate) depth: usize,
    pub(crate) connections: usize,
    /// Bytes, where they were counted.
    pub(crate) sent: u64,
}

impl Figures {
    /// The median of times, the most of everything else.
    pub(crate) fn summarize(mut all: Vec<Self>) -> Self {
        let mut median = |key: fn(&Self) -> u64| {
            all.sort_by_key(key);
            key(&all[all.len() / 2])
        };
        let (wall, cpu) = (median(|figures| figures.wall), median(|figures| figures.cpu));
        let most = |key: fn(&Self) -> usize| all.iter().map(key).max().unwrap();
        Self {
            wall,
            cpu,
            memory: all.iter().map(|figures| figures.memory).max().unwrap(),
            requests: most(|figures| figures.requests),
            depth: most(|figures| figures.depth),
            connections: most(|figures| figures.connections),
            sent: all.iter().map(|figures| figures.sent).max().unwrap(),
        }
    }

    /// Another step of the same run.
    fn add(&mut self, (wall, cpu, memory): (u64, u64, u64)) {
        self.wall += wall;
        self.cpu += cpu;
        self.memory = self.memory.max(memory);
    }
}
