//! A release log with real witnesses. They cosign the growing log and refuse another history. Another program verifies
//! the proofs.

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Registry, RegistryOptions, client, image};
use quorate_support::clean_command;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, PeerProject, combined_output, run_successfully,
};
use quorate_support::peers::{Peer, Peers};
use quorate_support::waiting::with_rising_timeout;

use super::witnesses::Witness;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial(
        "real_witnesses_cosign_a_release_log",
        [Peer::AicsWitness, Peer::AicsTlog],
        |[witness, tlog]| cosign_with_real_witnesses(witness, tlog),
    )]
}

/// A project whose releases must be in a log that two of three witnesses have cosigned.
struct ReleaseLogProject {
    registry: Registry,
    project: PeerProject,
    witnesses: Vec<Witness>,
    /// The log's verifier key.
    key: String,
}

impl ReleaseLogProject {
    fn start(program: &Path) -> Self {
        let registry = Registry::start(RegistryOptions::default());
        let project = PeerProject::new(&registry.host());
        let line = project.run(0, &["anchor", "key", &project.repository(), "releases.key"]);
        let line = String::from_utf8(line).unwrap();
        let key = line.trim().strip_prefix("log ").unwrap().to_owned();
        let mut file = line.clone();
        let witnesses = ["one", "two", "three"].map(|name| {
            let mut witness = Witness::without_log(program, &project.path(name), &format!("{name}.test"));
            witness.add_log(&project.repository(), &key);
            witness.start();
            writeln!(file, "witness {name} {} http://{}", witness.key, witness.address).unwrap();
            witness
        });
        fs::write(project.path("releases.tlog"), file + "group most 2 one two three\nquorum most\n").unwrap();
        let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
        let anchor = "\n[[anchor]]\nlog = \"releases.tlog\"\nmax_age = \"1d\"\n";
        fs::write(project.path("quorate.toml"), policy + anchor).unwrap();
        Self { registry, project, witnesses: witnesses.into(), key }
    }

    /// A candidate that two builders agree on.
    fn approved_candidate(&self, name: &str, sequence: u32) -> String {
        let image = format!("{}:{name}", self.project.repository());
        let built = ARCHITECTURES.map(|(architecture, system)| {
            let build = BuiltImage::new(&self.project.path(""), architecture, name);
            let tag = format!("{name}-{architecture}");
            build.image.push(&self.registry.host(), "acme/app", &tag).unwrap();
            (build, system)
        });
        let [amd64, arm64] = ARCHITECTURES.map(|(architecture, _)| format!("{image}-{architecture}"));
        self.project.run_json(0, &["assemble", &image, &amd64, &arm64]);
        for (build, system) in &built {
            for builder in ["github", "garnix"] {
                let mut attest = self.project.command(&["attest", &image, "--builder", builder]);
                attest.args(["--key", &format!("{builder}.key"), "--platform", system, "--result"]);
                attest.arg(&build.result).args(["--config-digest", &build.image.config_digest]);
                attest.args(["--commit", &format!("{sequence:0>40}"), "--sequence", &sequence.to_string()]);
                run_successfully(&mut attest);
            }
        }
        image
    }

    fn promote(&self, image: &str, more: &[&str]) -> std::process::Output {
        let mut promote = self.project.command(&["promote", image, "--release-log-key", "releases.key"]);
        promote.args(more).output().unwrap()
    }
}

fn cosign_with_real_witnesses(program: &Path, tlog: &Path) {
    let mut log_project = ReleaseLogProject::start(program);
    let log =
        format!("{}.q-log", image::digest(log_project.project.repository().as_bytes()).replace(':', "-"));
    let [log, next] = ["log", "next"].map(|what| log.replace("q-log", &format!("q-{what}")));
    let copy = |from: &str, to: &str| {
        let manifest = client::get_manifest(&log_project.registry.host(), "acme/app", from).unwrap();
        let kind = manifest.header("content-type").unwrap().to_owned();
        client::put_manifest(&log_project.registry.host(), "acme/app", to, &kind, &manifest.body).unwrap();
    };
    for number in 1..=5 {
        let image = log_project.approved_candidate(&format!("git-{number}"), number);
        let promoted = log_project.promote(&image, &[]);
        assert!(promoted.status.success(), "{}", combined_output(&promoted));
        copy(&log, &format!("log-{number}"));
    }
    let latest = format!("{}:latest", log_project.project.repository());
    let found = log_project.project.run_json(0, &["verify", &latest]);
    assert_eq!((&found["anchors"][0]["index"], &found["anchors"][0]["size"]), (&4.into(), &5.into()));

    // Another implementation verifies the proof.
    let proof = log_project
        .project
        .run(0, &["anchor", "proof", &format!("{}:git-2", log_project.project.repository())]);
    let proof = String::from_utf8(proof).unwrap();
    verify_with_aics_tlog(&log_project, tlog, &proof);

    // The registry returns an old log. No witness cosigns its continuation, and the witnesses record the conflict.
    copy("log-4", &log);
    copy("log-4", &next);
    let other = log_project.approved_candidate("git-6", 6);
    with_rising_timeout(|seconds| {
        let refused = log_project.promote(&other, &["--timeout", &format!("{seconds}s")]);
        assert_eq!(refused.status.code(), Some(3), "{}", combined_output(&refused));
        combined_output(&refused).contains("a witness has seen another history")
    });
    assert!(!log_project.witnesses[0].refusal_reasons().is_empty());

    // With the current log, two of the three witnesses are enough.
    copy("log-5", &log);
    log_project.witnesses[0].stop();
    let promoted = log_project.promote(&other, &[]);
    assert!(promoted.status.success(), "{}", combined_output(&promoted));
}

/// Verifies a proof with `aics-tlog`: the entry is in the tree, and the log and all three witnesses signed the
/// checkpoint.
fn verify_with_aics_tlog(log_project: &ReleaseLogProject, tlog: &Path, proof: &str) {
    let (head, note) = proof.split_once("\n\n").unwrap();
    let mut lines = head.lines();
    assert_eq!(lines.next(), Some("c2sp.org/tlog-proof@v1"));
    let entry = STANDARD.decode(lines.next().unwrap().strip_prefix("extra ").unwrap()).unwrap();
    let index = lines.next().unwrap().strip_prefix("index ").unwrap().to_owned();
    let hashes: Vec<&str> = lines.collect();
    let path = |name: &str| log_project.project.path(name);
    fs::write(path("entry"), &entry).unwrap();
    fs::write(path("hashes"), hashes.join("\n") + "\n").unwrap();
    fs::write(path("note"), note).unwrap();
    let (size, root) = (note.lines().nth(1).unwrap(), note.lines().nth(2).unwrap());
    let included = |file: &str| {
        let mut verify = clean_command(tlog);
        verify.args(["verify-inclusion", "--index", &index, "--size", size, "--root", root, "--leaf"]);
        verify.arg(path(file)).arg("--proof").arg(path("hashes")).output().unwrap()
    };
    let found = included("entry");
    assert!(found.status.success(), "{}", combined_output(&found));
    fs::write(path("another"), [&entry[..], b"x"].concat()).unwrap();
    assert!(!included("another").status.success());

    let mut verify = clean_command(tlog);
    verify.args([
        "verify-checkpoint",
        "--log-key",
        &log_project.key,
        "--origin",
        &log_project.project.repository(),
    ]);
    verify.args(log_project.witnesses.iter().flat_map(|witness| ["--witness-key", &witness.key]));
    run_successfully(verify.args(["--quorum", "3", "--note"]).arg(path("note")));
}
