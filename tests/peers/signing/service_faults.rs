//! Faults of real services: a frozen, slow or stopped log, expiring tokens, killed registries, and a lossy network.
//!
//! A command that cannot finish must report this, and must approve nothing. The same command must succeed after the
//! fault.

use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::thread::{scope, sleep};
use std::time::{Duration, SystemTime};
use std::{fs, mem};

use libtest_mimic::Trial;
use quorate_bed::image::{self, Image};
use quorate_bed::{Fault, FaultAction, Gate, Registry as Front, client};
use quorate_support::clean_command;
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, PeerProject, REPOSITORY, combined_output};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::{Peer, Peers, proxy};
use quorate_support::waiting::{wait_until, with_rising_timeout};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::fulcio::{KEYLESS_PEERS, KeylessServices, job_claims};

const REKOR_URL: &str = "QUORATE_REKOR_URL";
const FULCIO_URL: &str = "QUORATE_FULCIO_URL";
/// `attest` does not send a token that expires sooner.
const MIN_TOKEN_SECONDS: u64 = 5;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let [fulcio, ct_log, rekor, tsa, cosign] = KEYLESS_PEERS;
    let mut trials = vec![peers.trial(
        "service_faults::signing_services",
        [Peer::Olareg, fulcio, ct_log, rekor, tsa, cosign],
        |[registry, services @ ..]| {
            signing_services(&RealRegistry::start_olareg(registry), KeylessServices::start(services));
        },
    )];
    let registries: [(Peer, RegistryCommand); 2] =
        [(Peer::Olareg, KillableRegistry::olareg), (Peer::DockerRegistry, KillableRegistry::docker_registry)];
    for (registry, store) in registries {
        trials.push(peers.trial(
            &format!("service_faults::{}_fails_in_mid_push", registry.name()),
            [registry],
            move |[program]| fails_in_mid_push(&KillableRegistry::start(program, store)),
        ));
        trials.push(peers.trial(
            &format!("service_faults::{}_is_far_and_the_network_loses", registry.name()),
            [registry],
            move |[program]| release_over_lossy_network(&KillableRegistry::start(program, store)),
        ));
    }
    trials
}

/// Runs a command, and returns its exit code and its JSON output.
fn run_for_outcome(command: &mut Command) -> (i32, Value) {
    let output = command.output().unwrap();
    let document = serde_json::from_slice(&output.stdout);
    (
        output.status.code().unwrap(),
        document.unwrap_or_else(|_| panic!("{command:?}\n{}", combined_output(&output))),
    )
}

/// The reason code of an error.
#[track_caller]
fn error_reason(document: &Value) -> String {
    let message = document["error"]["message"].as_str().unwrap_or_else(|| panic!("{document:#}"));
    message.rsplit_once('(').map_or(message, |(_, code)| code.trim_end_matches(')')).to_owned()
}

/// Asserts that a run fails with a hint and without a write. Returns its exit code and its reason code.
#[track_caller]
fn assert_fails(front: &Front, command: &mut Command) -> (i32, String) {
    front.clear_requests();
    let (code, document) = run_for_outcome(command);
    assert!(document["error"]["hint"].is_string(), "{document:#}");
    assert!(front.writes().is_empty(), "{:#?}", front.writes());
    (code, error_reason(&document))
}

/// A proxy that holds the requests to a service until its gate opens.
struct GatedProxy {
    /// The variable with the URL of the service.
    variable: &'static str,
    proxy: Front,
    gate: Gate,
}

impl GatedProxy {
    fn closed(variable: &'static str, service: SocketAddr) -> Self {
        let (proxy, gate) = (Front::proxy_to(&service.to_string()), Gate::default());
        proxy.add_fault(gate.fault());
        Self { variable, proxy, gate }
    }

    fn open(variable: &'static str, service: SocketAddr) -> Self {
        let gated = Self::closed(variable, service);
        gated.gate.open();
        gated
    }

    /// Makes a command use this proxy.
    fn route(&self, mut command: Command) -> Command {
        command.env(self.variable, format!("http://{}", self.proxy.host()));
        command
    }

    /// Asserts that a command reaches the service, and waits for it until the time is over.
    #[track_caller]
    fn assert_times_out(&self, front: &Front, command: impl Fn() -> Command) {
        with_rising_timeout(|seconds| {
            let failure =
                assert_fails(front, self.route(command()).args(["--timeout", &format!("{seconds}s")]));
            self.gate.is_reached() && failure == (3, "service-timeout".to_owned())
        });
    }
}

/// Signing needs Fulcio, Rekor and the timestamp authority. A promotion works without Fulcio and Rekor.
fn signing_services(registry: &RealRegistry, mut keyless: KeylessServices) {
    let front = Front::proxy_to(registry.host());
    let project = keyless.make_keyless(PeerProject::new(&front.host()));
    project.allow_any_version();
    let image = format!("{}:one", project.repository());
    let builds = ARCHITECTURES.map(|(architecture, _)| {
        let build = BuiltImage::new(&project.path(""), architecture, "one");
        build.image.push(registry.host(), REPOSITORY, &format!("one-{architecture}")).unwrap();
        build
    });
    let sources = ARCHITECTURES.map(|(architecture, _)| format!("{image}-{architecture}"));
    project.run_json(0, &["assemble", &image, &sources[0], &sources[1]]);
    let [amd64, arm64] = [0, 1];
    let attest = |keyless: &KeylessServices, builder: &str, at: usize| {
        keyless.attest_command(&project, &image, builder, ARCHITECTURES[at].1, &builds[at])
    };
    let attested = |mut command: Command| {
        let (code, document) = run_for_outcome(&mut command);
        assert_eq!((code, &document["outcome"]), (0, &json!("attested")), "{document:#}");
    };

    keyless.services.log_process().send_signal("STOP");
    GatedProxy::open(REKOR_URL, keyless.services.rekor_address())
        .assert_times_out(&front, || attest(&keyless, "github", amd64));
    keyless.services.log_process().send_signal("CONT");
    attested(attest(&keyless, "github", amd64));

    // The log is too slow for one run, but not for the next. An entry without a vote does no harm.
    let slow = GatedProxy::closed(REKOR_URL, keyless.services.rekor_address());
    slow.assert_times_out(&front, || attest(&keyless, "github", arm64));
    slow.gate.open();
    slow.proxy.clear_faults();
    slow.proxy.add_fault(Fault::new(FaultAction::Delay(Duration::from_secs(6))).times(1));
    attested(slow.route(attest(&keyless, "github", arm64)));

    // The token is valid when it is sent, and expired when it arrives.
    with_rising_timeout(|seconds| {
        let far = GatedProxy::closed(FULCIO_URL, keyless.fulcio_address());
        let mut command = far.route(attest(&keyless, "garnix", amd64));
        let now = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
        let expiry = now() + MIN_TOKEN_SECONDS + 1 + seconds;
        let mut claims = job_claims("garnix");
        claims["exp"] = expiry.into();
        fs::write(project.path("garnix.token"), keyless.issuer.token(&claims)).unwrap();
        let failure = scope(|threads| {
            let run = threads.spawn(|| assert_fails(&front, &mut command));
            wait_until("the token expires", || now() > expiry);
            far.gate.open();
            run.join().unwrap()
        });
        far.gate.is_reached() && failure == (3, "service-refused".to_owned())
    });
    attested(attest(&keyless, "garnix", amd64));

    // Without the log, signing fails, but existing votes are still verified.
    keyless.services.stop_log();
    assert_eq!(
        assert_fails(&front, &mut attest(&keyless, "garnix", arm64)),
        (3, "service-unreachable".to_owned())
    );
    let promote = ["promote", &image, "--tag", "1.0.0"];
    let short = project.run_json(1, &promote);
    assert_eq!((&short["verdict"], &short["outcome"]), (&json!("short"), &json!("refused")));
    assert!(front.writes().is_empty(), "nothing was promoted");
    keyless.services.start_log();
    attested(attest(&keyless, "garnix", arm64));
    // Fulcio issues no certificate while its certificate transparency log is down.
    keyless.stop_certificate_log();
    GatedProxy::open(FULCIO_URL, keyless.fulcio_address())
        .assert_times_out(&front, || attest(&keyless, "basement", arm64));
    keyless.services.stop_log();
    let met = project.run_json(0, &promote);
    assert_eq!((&met["verdict"], &met["outcome"]), (&json!("met"), &json!("moved")));
    for row in met["platforms"].as_array().unwrap() {
        assert_eq!((&row["have"], &row["need"]), (&json!(2), &json!(2)), "a vote was lost or counted twice");
    }
}

/// Builds the command that starts a registry, from its program, its data folder and its address.
type RegistryCommand = fn(&Path, &Path, SocketAddr) -> Command;

/// A registry on disk that can be killed, and restarted with its data.
struct KillableRegistry {
    address: SocketAddr,
    folder: TempDir,
    command: Mutex<Command>,
    process: Mutex<Option<ServerProcess>>,
}

impl KillableRegistry {
    fn start(program: &Path, store: RegistryCommand) -> Arc<Self> {
        let (folder, address) = (tempfile::tempdir().unwrap(), free_address());
        let command = Mutex::new(store(program, folder.path(), address));
        let killable = Arc::new(Self { address, folder, command, process: Mutex::default() });
        killable.restart();
        killable
    }

    fn olareg(program: &Path, folder: &Path, address: SocketAddr) -> Command {
        let mut command = clean_command(program);
        command.args(["serve", "--store-type", "dir", "--dir"]).arg(folder.join("store"));
        command.args(["--addr", "127.0.0.1", "--port"]).arg(address.port().to_string());
        command
    }

    fn docker_registry(program: &Path, folder: &Path, address: SocketAddr) -> Command {
        let store = folder.join("store");
        let config = format!(
            "version: 0.1\nlog: {{level: warn, accesslog: {{disabled: true}}}}\n\
             storage: {{filesystem: {{rootdirectory: {}}}}}\nhttp: {{addr: \"{address}\", secret: none}}\n",
            store.display()
        );
        let file = folder.join("config.yml");
        fs::write(&file, config).unwrap();
        let mut command = clean_command(program);
        command.arg("serve").arg(file);
        command
    }

    /// Starts the registry with its existing data.
    fn restart(&self) {
        let (process, ()) =
            ServerProcess::start(&mut self.command.lock().unwrap(), &self.folder.path().join("log"), |_| {
                TcpStream::connect(self.address).ok().map(drop)
            });
        *self.process.lock().unwrap() = Some(process);
    }

    /// Kills the registry without a graceful shutdown.
    fn kill(&self) {
        *self.process.lock().unwrap() = None;
        repair_empty_links(self.folder.path());
    }

    fn send_signal(&self, name: &str) {
        self.process.lock().unwrap().as_ref().unwrap().send_signal(name);
    }

    /// Asserts that the registry has every byte of the image, under its tag.
    #[track_caller]
    fn assert_has_image(&self, image: &Image, tag: &str) {
        let host = self.address.to_string();
        let manifest = client::get_manifest(&host, REPOSITORY, tag).unwrap();
        assert_eq!(image::digest(&manifest.body), image.manifest_digest);
        for blob in [&image.config, &image.layer] {
            let path = format!("/v2/{REPOSITORY}/blobs/{}", image::digest(blob));
            assert!(client::get(&host, &path, None).unwrap().body == *blob, "{path}");
        }
    }

    /// The digest that a tag names.
    fn tag_digest(&self, tag: &str) -> Option<String> {
        let answer = client::get_manifest(&self.address.to_string(), REPOSITORY, tag).unwrap();
        (answer.status == 200).then(|| image::digest(&answer.body))
    }
}

/// distribution empties a link file before it writes it. If it is killed in between, it returns 500 for this manifest
/// (<https://github.com/distribution/distribution/issues/4489>). This repairs the file, as an administrator must.
fn repair_empty_links(folder: &Path) {
    for path in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        if path.is_dir() {
            repair_empty_links(&path);
        } else if path.ends_with("link") && path.metadata().unwrap().len() == 0 {
            match folder.file_name().unwrap().to_str().unwrap() {
                "current" => fs::remove_file(&path).unwrap(),
                hex => fs::write(&path, format!("sha256:{hex}")).unwrap(),
            }
        }
    }
}

/// A release of one platform that two builders vote for.
struct Release<'a> {
    project: &'a PeerProject,
    /// The tag of the candidate.
    name: String,
    /// The tag for the promotion.
    tag: String,
    build: BuiltImage,
}

/// The steps of a release, in their order.
const STEPS: [&str; 5] = ["push", "assemble", "github", "garnix", "promote"];

impl<'a> Release<'a> {
    /// A release with a layer of this size.
    fn new(project: &'a PeerProject, name: &str, tag: &str, kilobytes: u32) -> Self {
        let mut build = BuiltImage::new(&project.path(""), "amd64", name);
        // Each kilobyte has another content.
        let parts: Vec<u8> = (0..kilobytes).flat_map(|part| part.to_be_bytes().repeat(256)).collect();
        build.image = Image::build("linux", "amd64", None, &[(name, &parts, 0o644)]);
        build.write_layout(&project.path(name));
        Self { project, name: name.to_owned(), tag: tag.to_owned(), build }
    }

    fn reference(&self, suffix: &str) -> String {
        format!("{}:{}{suffix}", self.project.repository(), self.name)
    }

    /// The command of a step.
    fn command(&self, step: &str) -> Command {
        let (pushed, index) = (self.reference("-amd64"), self.reference(""));
        let mut command = match step {
            "push" => self.project.command(&["push", &self.name, &pushed]),
            "assemble" => self.project.command(&["assemble", &index, &pushed]),
            "verify" => self.project.command(&["verify", &index]),
            "promote" => self.project.command(&["promote", &index, "--tag", &self.tag]),
            builder => self.project.attest_command(&index, builder, ARCHITECTURES[0].1, &self.build),
        };
        command.args(["-o", "json"]);
        command
    }

    /// Runs a step, and asserts its result in the registry. A repeated `attest` must find its vote.
    #[track_caller]
    fn assert_done(&self, killable: &KillableRegistry, step: &str) {
        let (code, document) = run_for_outcome(&mut self.command(step));
        assert_eq!(code, 0, "{step}: {document:#}");
        match step {
            "push" => killable.assert_has_image(&self.build.image, &format!("{}-amd64", self.name)),
            "assemble" => {
                assert_eq!(killable.tag_digest(&self.name).as_deref(), document["image"]["digest"].as_str());
            }
            "promote" => assert_eq!(killable.tag_digest(&self.tag), killable.tag_digest(&self.name)),
            _ => assert_eq!(run_for_outcome(&mut self.command(step)).1["outcome"], "already", "{step}"),
        }
    }
}

/// A project for one platform on this registry.
fn new_project(host: &str) -> PeerProject {
    let project = PeerProject::new(host);
    project.allow_any_version();
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    fs::write(project.path("quorate.toml"), policy.replace(", \"linux/arm64\"", "")).unwrap();
    project
}

/// How a registry fails.
#[derive(Clone, Copy, Debug)]
enum Outage {
    Killed,
    Frozen,
}

impl Outage {
    fn begin(self, killable: &KillableRegistry) {
        match self {
            Self::Killed => killable.kill(),
            Self::Frozen => killable.send_signal("STOP"),
        }
    }

    fn end(self, killable: &KillableRegistry) {
        match self {
            Self::Killed => killable.restart(),
            Self::Frozen => killable.send_signal("CONT"),
        }
    }

    /// Runs a command. If the registry is frozen, the command gets a timeout of `seconds`.
    fn outcome(self, mut command: Command, seconds: u64) -> (i32, Value) {
        if let Self::Frozen = self {
            command.args(["--timeout", &format!("{seconds}s")]);
        }
        run_for_outcome(&mut command)
    }

    fn reason(self) -> &'static str {
        match self {
            Self::Killed => "registry-unreachable",
            Self::Frozen => "registry-timeout",
        }
    }
}

/// The pieces of data that went to and from a registry, and the piece at which an outage begins.
#[derive(Default)]
struct Traffic {
    pieces: usize,
    outage: Option<(usize, Outage)>,
}

/// The registry is killed or frozen in the middle of each step. The run then reports whether it has finished, and
/// the same command completes the step.
fn fails_in_mid_push(killable: &Arc<KillableRegistry>) {
    let traffic = Arc::new(Mutex::new(Traffic::default()));
    // The relay outlives the test. A weak reference lets the registry stop with the test.
    let (counted, registry) = (traffic.clone(), Arc::downgrade(killable));
    let host = proxy::start_lossy_relay(killable.address, move || {
        let Traffic { pieces, outage } = &mut *counted.lock().unwrap();
        let due = outage.take_if(|(piece, _)| piece == pieces);
        *pieces += 1;
        let Some(((_, outage), killable)) = due.zip(registry.upgrade()) else { return true };
        outage.begin(&killable);
        matches!(outage, Outage::Frozen)
    });
    let restart = |outage| mem::replace(&mut *traffic.lock().unwrap(), Traffic { pieces: 0, outage });
    let project = new_project(&host.to_string());
    let first = Release::new(&project, "first", "0.0.1", 512);
    let mut undone = 0;
    for (number, step) in STEPS.iter().enumerate() {
        restart(None);
        assert_eq!(run_for_outcome(&mut first.command(step)).0, 0, "{step}");
        let whole = restart(None).pieces;
        first.assert_done(killable, step);
        for (tenths, outage) in [(1, Outage::Killed), (4, Outage::Frozen), (8, Outage::Killed)] {
            with_rising_timeout(|seconds| {
                let (name, tag) =
                    (format!("{step}-{tenths}-{seconds}"), format!("{tenths}.{number}.{seconds}"));
                let release = Release::new(&project, &name, &tag, 512);
                for before in &STEPS[..number] {
                    release.assert_done(killable, before);
                }
                restart(Some((whole * tenths / 10, outage)));
                let (code, document) = outage.outcome(release.command(step), seconds);
                if restart(None).outage.is_some() {
                    return false;
                }
                let what = format!("{step}, {outage:?} at {tenths} of 10 of {whole}: {code}: {document:#}");
                let (unknown, dead) = outage.outcome(release.command("verify"), 1);
                assert_eq!((unknown, &*error_reason(&dead)), (3, outage.reason()), "{dead:#}");
                outage.end(killable);
                if code != 0 {
                    assert_eq!(code, 3, "{what}");
                    undone += 1;
                    let named = killable.tag_digest(&release.tag);
                    assert!(named.is_none() || named == killable.tag_digest(&release.name), "{what}");
                }
                for step in &STEPS[number..] {
                    release.assert_done(killable, step);
                }
                let met = project.run_json(0, &["verify", &release.reference("")]);
                assert_eq!(
                    (&met["verdict"], &met["platforms"][0]["have"]),
                    (&json!("met"), &json!(2)),
                    "{what}"
                );
                true
            });
        }
    }
    assert!(undone > STEPS.len(), "only {undone} runs were interrupted");
}

/// Releases through a relay that delays each piece of data by 20 ms, and drops the connection at each twentieth piece.
///
/// The relay is in front of the registry, the log and the timestamp authority. It replaces netem, which many CI
/// machines lack.
fn release_over_lossy_network(killable: &Arc<KillableRegistry>) {
    let carried = Arc::new(AtomicUsize::new(0));
    let far = |server: SocketAddr| {
        let carried = carried.clone();
        proxy::start_lossy_relay(server, move || {
            sleep(Duration::from_millis(20));
            carried.fetch_add(1, Ordering::SeqCst) % 20 != 19
        })
    };
    let mut project = new_project(&far(killable.address).to_string());
    let by_wire = |url: String| {
        let server = url.split('/').nth(2).unwrap();
        url.replace(server, &far(server.parse().unwrap()).to_string()).into()
    };
    project.environment =
        vec![(REKOR_URL, by_wire(project.log.url())), ("QUORATE_TSA_URL", by_wire(project.tsa.url()))];
    let release = Release::new(&project, "one", "1.0.0", 64);
    // Repeats a step while its exit code is 3, as a user would repeat the job.
    let decided = |step: &str| {
        for _ in 0..10 {
            let (code, document) = run_for_outcome(&mut release.command(step));
            if code != 3 {
                return (code, document);
            }
            assert!(document["error"]["hint"].is_string() || !document["tags"].is_null(), "{document:#}");
        }
        panic!("{step}: still undecided after ten runs");
    };
    for step in &STEPS[..3] {
        let (code, document) = decided(step);
        assert_eq!(code, 0, "{step}: {document:#}");
    }
    let (code, short) = decided("promote");
    assert_eq!((code, &short["verdict"], &short["outcome"]), (1, &json!("short"), &json!("refused")));
    assert_eq!(killable.tag_digest("1.0.0"), None, "nothing was promoted");
    for step in &STEPS[3..] {
        let (code, document) = decided(step);
        assert_eq!(code, 0, "{step}: {document:#}");
    }
    killable.assert_has_image(&release.build.image, "one-amd64");
    assert_eq!(killable.tag_digest("1.0.0"), killable.tag_digest("one"));
    assert!(killable.tag_digest("1.0.0").is_some());
    assert!(carried.load(Ordering::SeqCst) > 100, "too little traffic passed the relay");
}
