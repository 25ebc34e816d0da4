//! `monitor` reads a real Rekor from its files. A reader that uses Sigstore's Go libraries confirms the findings.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::{Registry, RegistryOptions, client, image};
use quorate_support::clean_command;
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::project::{
    ARCHITECTURES, BUILDERS, BuiltImage, PeerProject, REPOSITORY, run_successfully,
};
use quorate_support::peers::services::{LOG_ORIGIN, SigstoreServices};
use quorate_support::peers::{Peer, Peers};
use quorate_verify::attestation::PublicKey;
use serde_json::Value;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::RekorServer, Peer::TimestampServer, Peer::Cosign, Peer::Python, Peer::LogEntries];
    vec![
        peers.trial("a_theft_is_found_in_a_real_log", needs, |peers| detect_stolen_key(&peers)),
        peers.trial("a_fork_of_a_real_log_is_found", needs, |peers| {
            detect_rewritten_log(&peers);
        }),
    ]
}

/// A project, its registry, and a log whose files can be read.
struct MonitoredProject {
    services: SigstoreServices,
    registry: Registry,
    project: PeerProject,
    files: Option<ServerProcess>,
    url: String,
}

impl MonitoredProject {
    /// Starts the services, and runs `monitor --first`.
    fn start([rekor, tsa, cosign, python, _]: &[&Path; 5]) -> Self {
        let services = SigstoreServices::start(rekor, tsa, cosign);
        let address = free_address();
        let mut files = clean_command(python);
        files.args(["-m", "http.server", &address.port().to_string(), "--bind", "127.0.0.1", "--directory"]);
        files.arg(services.path("log"));
        let (files, ()) = ServerProcess::start(&mut files, &services.path("files.txt"), |_| {
            let answer = client::get(&address.to_string(), "/checkpoint", None).ok()?;
            (answer.status == 200).then_some(())
        });
        let registry = Registry::start(RegistryOptions::default());
        let mut project = PeerProject::new(&registry.host());
        project.environment.extend(services.environment());
        let watched =
            Self { services, registry, project, files: Some(files), url: format!("http://{address}") };
        watched.monitor(0, &["--first"]);
        watched
    }

    fn monitor(&self, code: i32, more: &[&str]) -> Value {
        let log = format!("{LOG_ORIGIN}={}", self.url);
        let usual = ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &log];
        self.project.run_json(code, &[&usual[..], more].concat())
    }

    /// An image on which two builders agree.
    fn push_approved_image(&self, tag: &str) -> BuiltImage {
        let (architecture, system) = ARCHITECTURES[0];
        let built = BuiltImage::new(&self.project.path(""), architecture, tag);
        built.image.push(&self.registry.host(), REPOSITORY, tag).unwrap();
        for (builder, _) in &BUILDERS[..2] {
            let image = format!("{}:{tag}", self.project.repository());
            self.project.attest(0, &image, builder, system, &built, &[]);
        }
        built
    }

    /// Stops the log, replaces the folder `to` with a copy of `from`, and restarts the log. The log's own folder is
    /// `log`.
    fn switch_log_files(&mut self, from: &str, to: &str) {
        self.services.stop_log();
        let [from, to] = [from, to].map(|name| self.services.path(name));
        if to.exists() {
            fs::remove_dir_all(&to).unwrap();
        }
        run_successfully(clean_command("cp").arg("-a").args([from, to]));
        self.services.start_log();
    }
}

fn detect_stolen_key(peers: &[&Path; 5]) {
    let watched = MonitoredProject::start(peers);
    let built = watched.push_approved_image("one");
    let clear = watched.monitor(0, &[]);
    assert_eq!(clear["totals"]["accounted"], 2, "{clear}");
    // Another target makes this a new statement, which is logged but not attached.
    let stolen = ["--again", "--target", "another", "--no-attach", "--vote-out", "stolen.json"];
    let (project, thief) = (&watched.project, BUILDERS[1].0);
    project.attest(0, &format!("{}:one", project.repository()), thief, ARCHITECTURES[0].1, &built, &stolen);
    let found = watched.monitor(1, &[]);
    assert_eq!((&found["findings"][0]["what"], &found["totals"]["found"]), (&"unknown".into(), &1.into()));

    // Sigstore's own libraries find this key in the same entry, and in the builder's earlier vote.
    let key = fs::read_to_string(project.path(&format!("{thief}.key.pub"))).unwrap();
    let key = image::digest(&PublicKey::from_pem(&key).unwrap().to_der());
    let mut reader = clean_command(peers[4]);
    reader.args([&watched.url, LOG_ORIGIN]).arg(watched.services.path("log.pub"));
    let seen = run_successfully(reader.arg(key.trim_start_matches("sha256:")));
    let index = &found["findings"][0]["index"];
    assert_eq!(String::from_utf8_lossy(&seen), format!("1\n{index}\n"));
}

/// The operator of the log restores an older state, and continues from there.
fn detect_rewritten_log(peers: &[&Path; 5]) {
    let mut watched = MonitoredProject::start(peers);
    let state = |document: &Value| document["logs"][0]["state"].as_str().unwrap().to_owned();
    watched.push_approved_image("one");
    watched.switch_log_files("log", "before");
    watched.push_approved_image("two");
    assert_eq!(watched.monitor(0, &[])["totals"]["accounted"], 4);
    watched.switch_log_files("log", "after");

    watched.switch_log_files("before", "log");
    assert_eq!(state(&watched.monitor(1, &[])), "shrunk");
    for tag in ["three", "four"] {
        watched.push_approved_image(tag);
    }
    assert_eq!(state(&watched.monitor(1, &[])), "split");
    // The monitor has kept nothing from the forked history, so it accepts the original log again.
    watched.switch_log_files("after", "log");
    assert_eq!(state(&watched.monitor(0, &[])), "read");
    watched.files = None;
    assert_eq!(state(&watched.monitor(3, &[])), "unread");
}
