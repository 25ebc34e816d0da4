//! A real Rekor with real witnesses. A vote only counts if the required witnesses have cosigned its checkpoint.

use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::{Registry, RegistryOptions, client};
use quorate_support::clean_command;
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, PeerProject, combined_output, run_successfully,
};
use quorate_support::peers::services::{LOG_ORIGIN, SigstoreServices};
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use crate::signing::cosign;
use crate::signing::cosign::BUILD;
use crate::signing::other_verifiers::{field_at, save_bundle, verifier_script};

const CHECKPOINT_POINTER: &str = "/verificationMaterial/tlogEntries/0/inclusionProof/checkpoint/envelope";
const UNWITNESSED_CODE: &str = "log-unwitnessed";
/// How long the log waits for witnesses: `DefaultWitnessTimeout` of Tessera, on which Rekor v2 is built.
const WITNESS_TIMEOUT: Duration = Duration::from_secs(5);

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let services = [Peer::RekorServer, Peer::TimestampServer, Peer::Cosign];
    let [rekor, tsa, cosign] = services;
    let needs = [rekor, tsa, cosign, Peer::AicsWitness];
    let [node, modules, python] = [Peer::Node, Peer::NodeSigstore, Peer::PythonSigstore];
    vec![
        peers.trial(
            "cosigned_checkpoints_are_accepted",
            [rekor, tsa, cosign, Peer::AicsWitness, Peer::AicsTlog],
            |[rekor, tsa, cosign, witness, tlog]| {
                compare_cosignature_checks(&WitnessFixture::start([rekor, tsa, cosign, witness]), tlog);
            },
        ),
        peers.trial(
            "other_verifiers_accept_cosigned_checkpoints",
            [rekor, tsa, cosign, Peer::AicsWitness, node, modules, python],
            |[rekor, tsa, cosign, witness, node, modules, python]| {
                let fixture = WitnessFixture::start([rekor, tsa, cosign, witness]);
                verify_with_other_tools(&fixture, cosign, [node, modules, python]);
            },
        ),
        peers.trial("witnesses_cosign_no_fork", needs, |peers| {
            refuse_forked_log(WitnessFixture::start(peers));
        }),
        peers.trial("the_log_leaves_out_unreachable_witnesses", needs, |peers| {
            survive_witness_outage(WitnessFixture::start(peers));
        }),
    ]
}

/// A real witness, with its configuration.
pub(crate) struct Witness {
    program: PathBuf,
    config: PathBuf,
    pub(crate) address: SocketAddr,
    /// The verifier key that the witness prints.
    pub(crate) key: String,
    /// The process, while the witness runs.
    running: Option<ServerProcess>,
}

impl Witness {
    /// Creates a witness with a new key, and adds the Rekor of `services` to it.
    fn new(program: &Path, services: &SigstoreServices, file: &str, name: &str) -> Self {
        let witness = Self::without_log(program, &services.path(file), name);
        witness.add_log(LOG_ORIGIN, &services.log_key());
        witness
    }

    /// Creates a witness without a log. Its files are `file` with different extensions.
    pub(crate) fn without_log(program: &Path, file: &Path, name: &str) -> Self {
        let (config, address) = (file.with_extension("json"), free_address());
        let mut init = clean_command(program);
        init.args(["init", "--name", name, "--listen", &address.to_string()]);
        init.arg("--db").arg(file.with_extension("db")).arg("--key-file").arg(file.with_extension("key"));
        let key =
            String::from_utf8(run_successfully(init.arg("--config").arg(&config))).unwrap().trim().to_owned();
        Self { program: program.to_owned(), config, address, key, running: None }
    }

    /// Adds a log to the configuration. Call this before the witness starts.
    pub(crate) fn add_log(&self, origin: &str, key: &str) {
        let mut add = clean_command(&self.program);
        run_successfully(
            add.args(["add-log", "--origin", origin, "--vkey", key, "--config"]).arg(&self.config),
        );
    }

    /// Starts the witness. After a restart, it still has its earlier checkpoints.
    pub(crate) fn start(&mut self) {
        let mut serve = clean_command(&self.program);
        serve.args(["serve", "--config"]).arg(&self.config);
        let (running, ()) = ServerProcess::start(&mut serve, &self.config.with_extension("txt"), |_| {
            let answer = client::get(&self.address.to_string(), "/healthz", None).ok()?;
            (answer.status == 200).then_some(())
        });
        self.running = Some(running);
    }

    pub(crate) fn stop(&mut self) {
        self.running = None;
    }

    /// The output of the witness since its start.
    fn output(&self) -> String {
        fs::read_to_string(self.config.with_extension("txt")).unwrap()
    }

    /// The reason for each checkpoint that the witness refused and recorded.
    pub(crate) fn refusal_reasons(&self) -> Vec<String> {
        let mut evidence = clean_command(&self.program);
        let kept = run_successfully(evidence.args(["evidence", "--config"]).arg(&self.config));
        let kept: Vec<Value> = serde_json::from_slice(&kept).unwrap();
        kept.iter().map(|kept| kept["reason"].as_str().unwrap().to_owned()).collect()
    }
}

/// A log, two witnesses, and a policy with a quorum of one builder.
struct WitnessFixture {
    services: SigstoreServices,
    one: Witness,
    two: Witness,
    program: PathBuf,
    registry: Registry,
    project: PeerProject,
    policy: String,
}

impl WitnessFixture {
    fn start([rekor, tsa, cosign, program]: [&Path; 4]) -> Self {
        let services = SigstoreServices::start(rekor, tsa, cosign);
        let [mut one, mut two] =
            ["one", "two"].map(|name| Witness::new(program, &services, name, &format!("{name}.test")));
        one.start();
        two.start();
        let registry = Registry::start(RegistryOptions::default());
        let mut project = PeerProject::new(&registry.host());
        project.environment.extend(services.environment());
        let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
        let policy = policy.replace(", \"linux/arm64\"]\nquorum = 2", "]\nquorum = 1");
        let program = program.to_owned();
        let mut fixture = Self { services, one, two, program, registry, project, policy };
        fs::write(fixture.project.path("quorate.toml"), &fixture.policy).unwrap();
        fixture.set_log_quorum("all");
        fixture
    }

    /// Restarts the log with both witnesses. It waits for `all` or `any` of them.
    fn set_log_quorum(&mut self, quorum: &str) {
        let [one, two] =
            [&self.one, &self.two].map(|witness| format!("{} http://{}", witness.key, witness.address));
        self.services.restart_with_witnesses(&format!(
            "witness one {one}\nwitness two {two}\ngroup both {quorum} one two\nquorum both\n"
        ));
    }

    /// Writes a policy that requires `wanted` of these witnesses.
    fn require_witnesses(&self, wanted: usize, of: &[&str]) {
        let trust =
            format!("{}\n[trust.default]\nwitnesses = {wanted}\nwitness_keys = {of:?}\n", self.policy);
        fs::write(self.project.path("quorate.toml"), trust).unwrap();
    }

    /// The verifier keys of both witnesses.
    fn keys(&self) -> [&str; 2] {
        [&self.one.key, &self.two.key]
    }

    /// Attests an image, and returns the bundle.
    fn attest(&self, (build, image): &(BuiltImage, String), more: &[&str]) -> Value {
        let (_, system) = ARCHITECTURES[0];
        let more = [&["--vote-out", "bundle.json"], more].concat();
        self.project.attest(0, image, "github", system, build, &more);
        serde_json::from_slice(&fs::read(self.project.path("bundle.json")).unwrap()).unwrap()
    }

    /// Asserts that `verify` counts the vote, or rejects it as unwitnessed.
    fn assert_verdict(&self, image: &str, holds: bool) {
        let found = self.project.run_json(i32::from(!holds), &["verify", image]);
        let cell = &found["platforms"][0]["cells"][0];
        let expected = if holds {
            ("met", "counted", Value::Null)
        } else {
            ("short", "rejected", UNWITNESSED_CODE.into())
        };
        assert_eq!(
            (&found["verdict"], &cell["status"], &cell["reason"]),
            (&expected.0.into(), &expected.1.into(), &expected.2),
            "{found:#}"
        );
    }

    /// Asserts that `attest --votes` refuses a bundle as unwitnessed, and writes nothing.
    fn assert_bundle_refused(&self, what: &str, image: &str, bundle: &Value) {
        save_bundle(&self.project, "judged.json", bundle);
        self.registry.clear_requests();
        let mut attach = self.project.command(&["attest", image, "--votes", "judged.json"]);
        let output = attach.output().unwrap();
        assert!(
            output.status.code() == Some(1)
                && combined_output(&output).contains(&format!("({UNWITNESSED_CODE})")),
            "{what}: {}",
            combined_output(&output)
        );
        assert!(self.registry.writes().is_empty(), "{what}");
    }
}

/// The lines of a bundle's checkpoint: the origin, the size, the root hash, an empty line, the log's signature, and the
/// cosignatures.
fn checkpoint_lines(bundle: &Value) -> Vec<String> {
    bundle.pointer(CHECKPOINT_POINTER).unwrap().as_str().unwrap().lines().map(str::to_owned).collect()
}

/// The names of the witnesses that cosigned a bundle's checkpoint.
fn cosigners(bundle: &Value) -> Vec<String> {
    let mut names: Vec<_> =
        checkpoint_lines(bundle)[5..].iter().map(|line| line.split(' ').nth(1).unwrap().to_owned()).collect();
    names.sort();
    names
}

/// quorate and aics-tlog agree for each policy and each change of the cosignatures. They only differ for a duplicate
/// line.
fn compare_cosignature_checks(fixture: &WitnessFixture, tlog: &Path) {
    let pushed = fixture.project.push_and_assemble("app");
    let bundle = fixture.attest(&pushed, &["--no-attach"]);
    assert_eq!(cosigners(&bundle), ["one.test", "two.test"]);
    let image = &pushed.1;
    let [one, two] = fixture.keys();
    // The log does not use these two witnesses. The second has the name of a real witness, but another key.
    let [three, namesake] = [("three", "three.test"), ("namesake", "one.test")]
        .map(|(file, name)| Witness::new(&fixture.program, &fixture.services, file, name).key);

    let theirs = |note: &str, wanted: usize, of: &[&str]| {
        let file = fixture.project.path("checkpoint");
        fs::write(&file, note).unwrap();
        let mut verify = clean_command(tlog);
        verify.args(["verify-checkpoint", "--log-key", &fixture.services.log_key(), "--origin", LOG_ORIGIN]);
        verify.args(of.iter().flat_map(|key| ["--witness-key", key]));
        verify.args(["--quorum", &wanted.to_string(), "--note"]).arg(file).output().unwrap()
    };
    let judge = |what: &str, bundle: &Value, wanted: usize, of: &[&str], holds: bool| {
        let output = theirs(bundle.pointer(CHECKPOINT_POINTER).unwrap().as_str().unwrap(), wanted, of);
        assert_eq!(output.status.success(), holds, "{what}: {}", combined_output(&output));
        fixture.require_witnesses(wanted, of);
        if holds {
            save_bundle(&fixture.project, "judged.json", bundle);
            fixture.project.run_json(0, &["attest", image, "--votes", "judged.json"]);
            fixture.assert_verdict(image, true);
        } else {
            fixture.assert_bundle_refused(what, image, bundle);
        }
    };

    let all = checkpoint_lines(&bundle);
    let (note, log) = (&all[..4], &all[4]);
    let cosigned = |signatures: &[&str]| {
        let mut bundle = bundle.clone();
        let text = [note, &signatures.iter().map(|&line| line.to_owned()).collect::<Vec<_>>()].concat();
        *bundle.pointer_mut(CHECKPOINT_POINTER).unwrap() = (text.join("\n") + "\n").into();
        bundle
    };
    let (first, second) = (all[5].as_str(), all[6].as_str());
    let changed = |at: usize| {
        let (name, base64) = second.rsplit_once(' ').unwrap();
        let mut bytes = STANDARD.decode(base64).unwrap();
        assert_eq!(bytes.len(), 4 + 8 + 64);
        bytes[at] ^= 1;
        format!("{name} {}", STANDARD.encode(bytes))
    };
    // These bytes are in the time, and in both halves of the signature.
    for at in [4, 11, 12, 44, 75] {
        let line = changed(at);
        let instead = cosigned(&[log, first, &line]);
        judge(&format!("byte {at} changed"), &instead, 2, &[one, two], false);
        judge(&format!("… where one is enough, {at}"), &instead, 1, &[one, two], false);
        let beside = cosigned(&[log, first, second, &line]);
        judge(&format!("… beside the genuine line, {at}"), &beside, 2, &[one, two], false);
    }
    // No witness has this key ID.
    let stranger = changed(0);
    judge("another key id", &cosigned(&[log, first, &stranger]), 2, &[one, two], false);
    judge("a line gone", &cosigned(&[log, first]), 2, &[one, two], false);
    judge("the other line gone", &cosigned(&[log, second]), 2, &[one, two], false);
    judge("both lines gone", &cosigned(&[log]), 1, &[one, two], false);
    judge("another's key", &bundle, 1, &[&three], false);
    judge("another's key under that name", &bundle, 2, &[&namesake, two], false);
    judge("one of two", &bundle, 2, &[one, &three], false);
    // Each bundle so far was refused. From here on, the image has a vote.
    judge("as it is", &bundle, 2, &[one, two], true);
    judge("one of them", &bundle, 1, &[one, &three], true);
    judge("the other of them", &bundle, 1, &[&three, two], true);
    judge("beside a stranger's", &cosigned(&[log, first, second, &stranger]), 2, &[one, two], true);
    judge("the lines in another order", &cosigned(&[log, second, first]), 2, &[one, two], true);
    // The specification does not cover a duplicate line. aics-tlog refuses it, and quorate accepts it.
    let twice = cosigned(&[log, first, second, second]);
    let output = theirs(field_at(&twice, CHECKPOINT_POINTER).as_str().unwrap(), 2, &[one, two]);
    assert!(
        !output.status.success() && combined_output(&output).contains("duplicate"),
        "{}",
        combined_output(&output)
    );
    save_bundle(&fixture.project, "judged.json", &twice);
    fixture.require_witnesses(2, &[one, two]);
    fixture.project.run_json(0, &["attest", image, "--votes", "judged.json"]);
    for (wanted, of) in [(1, &[&three[..]][..]), (2, &[one, &three]), (2, &[&namesake, two])] {
        fixture.require_witnesses(wanted, of);
        fixture.assert_verdict(image, false);
    }
}

/// Verifiers that do not check witnesses still accept a checkpoint with cosignatures.
fn verify_with_other_tools(fixture: &WitnessFixture, cosign: &Path, [node, modules, python]: [&Path; 3]) {
    let pushed = fixture.project.push_and_assemble("app");
    let bundle = fixture.attest(&pushed, &[]);
    assert_eq!(cosigners(&bundle), ["one.test", "two.test"]);
    fixture.require_witnesses(2, &fixture.keys());
    fixture.assert_verdict(&pushed.1, true);

    let mut root: Value =
        serde_json::from_slice(&fs::read(fixture.services.trusted_root()).unwrap()).unwrap();
    // sigstore-python requires these fields, even if they are empty.
    for empty in ["certificateAuthorities", "ctlogs"] {
        root[empty] = json!([]);
    }
    let (root, key) =
        (save_bundle(&fixture.project, "root.json", &root), fixture.project.path("github.key.pub"));
    let manifest = format!("{}@{}", fixture.project.repository(), pushed.0.image.manifest_digest);
    for (name, expected) in [("github", Ok(())), ("garnix", Err(cosign::OTHER_ROOT))] {
        let key = format!("{name}.key.pub");
        let theirs = cosign::cosign_verify_command(cosign, &fixture.project, &root, &key, BUILD, &manifest)
            .output()
            .unwrap();
        cosign::assert_cosign_result(&theirs, expected, &key);
    }
    let mut unsigned = bundle.clone();
    let own = checkpoint_lines(&bundle)[4].clone() + "\n";
    *unsigned.pointer_mut(CHECKPOINT_POINTER).unwrap() =
        field_at(&bundle, CHECKPOINT_POINTER).as_str().unwrap().replace(&own, "").into();
    let files = [
        save_bundle(&fixture.project, "whole.json", &bundle),
        save_bundle(&fixture.project, "unsigned.json", &unsigned),
    ];
    let mut js = clean_command(node);
    js.arg(verifier_script("verify.cjs")).arg(modules);
    let mut py = clean_command(python);
    py.args(["-I", "-W", "ignore"]).arg(verifier_script("verify.py"));
    for mut verifier in [js, py] {
        let lines = String::from_utf8(run_successfully(verifier.args([&root, &key]).args(&files))).unwrap();
        let [whole, unsigned] = &lines.lines().collect::<Vec<_>>()[..] else { panic!("{lines}") };
        assert_eq!(*whole, "holds");
        assert_ne!(*unsigned, "holds", "without the line of the log");
    }
}

/// The log continues with another tree under the same name and key. Only a policy that requires witnesses rejects its
/// entries.
fn refuse_forked_log(mut fixture: WitnessFixture) {
    let [one, two] = fixture.keys().map(str::to_owned);
    let want = |fixture: &WitnessFixture| fixture.require_witnesses(2, &[&one, &two]);
    for name in ["first", "second"] {
        let pushed = fixture.project.push_and_assemble(name);
        fixture.attest(&pushed, &[]);
        want(&fixture);
        fixture.assert_verdict(&pushed.1, true);
    }
    fixture.services.stop_log();
    let (tree, aside) = (fixture.services.path("log"), fixture.services.path("log.aside"));
    fs::rename(&tree, &aside).unwrap();
    fixture.services.start_log();
    // The new tree is first smaller than the witnessed tree, then equally large, and then larger.
    for (name, size) in [("third", "1"), ("fourth", "2"), ("fifth", "3")] {
        let pushed = fixture.project.push_and_assemble(name);
        let bundle = fixture.attest(&pushed, &["--no-attach"]);
        assert_eq!((cosigners(&bundle).len(), checkpoint_lines(&bundle)[1].as_str()), (0, size));
        want(&fixture);
        fixture.assert_bundle_refused(name, &pushed.1, &bundle);
        fs::write(fixture.project.path("quorate.toml"), &fixture.policy).unwrap();
        fixture.project.run_json(0, &["attest", &pushed.1, "--votes", "judged.json"]);
        fixture.project.run_json(0, &["verify", &pushed.1]);
        want(&fixture);
        fixture.assert_verdict(&pushed.1, false);
    }
    for witness in [&fixture.one, &fixture.two] {
        let output = witness.output();
        assert!(output.contains("refused (409)") && output.contains("refused (422)"), "{output}");
        assert_eq!(
            witness.refusal_reasons(),
            [
                "same size, different root (old size mismatch)",
                "same tree size as the latest cosigned checkpoint but a different root hash",
                "consistency proof from size 2 to 3 does not verify",
            ]
        );
    }

    fixture.services.stop_log();
    fs::remove_dir_all(&tree).unwrap();
    fs::rename(&aside, &tree).unwrap();
    fixture.services.start_log();
    let pushed = fixture.project.push_and_assemble("sixth");
    let bundle = fixture.attest(&pushed, &[]);
    assert_eq!((cosigners(&bundle).len(), checkpoint_lines(&bundle)[1].as_str()), (2, "3"));
    fixture.assert_verdict(&pushed.1, true);
}

/// The log leaves out the witnesses that it cannot reach, and only waits for its own quorum.
fn survive_witness_outage(mut fixture: WitnessFixture) {
    let [one, two] = fixture.keys().map(str::to_owned);
    let both = [&one[..], &two];
    let judged = |fixture: &WitnessFixture, image: &str, wanted: usize, holds: bool| {
        fixture.require_witnesses(wanted, &both);
        fixture.assert_verdict(image, holds);
    };
    // With a quorum of one, the log does not wait for the second witness, although both run.
    fixture.set_log_quorum("any");
    let pushed = fixture.project.push_and_assemble("any");
    assert_eq!(cosigners(&fixture.attest(&pushed, &[])).len(), 1);
    judged(&fixture, &pushed.1, 1, true);
    judged(&fixture, &pushed.1, 2, false);

    fixture.two.stop();
    let pushed = fixture.project.push_and_assemble("any-of-one");
    assert_eq!(cosigners(&fixture.attest(&pushed, &[])), ["one.test"]);
    judged(&fixture, &pushed.1, 1, true);
    judged(&fixture, &pushed.1, 2, false);

    // The log needs both witnesses, but still responds with only one cosignature.
    fixture.set_log_quorum("all");
    let stopped = fixture.project.push_and_assemble("stopped");
    assert_eq!(cosigners(&fixture.attest(&stopped, &[])), ["one.test"]);
    judged(&fixture, &stopped.1, 1, true);
    judged(&fixture, &stopped.1, 2, false);
    let found = fixture.project.run_json(1, &["verify", &stopped.1]);
    assert!(found["platforms"][0]["cells"][0]["detail"].as_str().unwrap().ends_with("it lacks: two.test"));

    fixture.two.start();
    fixture.two.running.as_ref().unwrap().send_signal("STOP");
    let frozen = fixture.project.push_and_assemble("frozen");
    let began = Instant::now();
    assert_eq!(cosigners(&fixture.attest(&frozen, &[])), ["one.test"]);
    assert!(began.elapsed() >= WITNESS_TIMEOUT, "{:?}", began.elapsed());
    judged(&fixture, &frozen.1, 1, true);
    judged(&fixture, &frozen.1, 2, false);
    fixture.two.running.as_ref().unwrap().send_signal("CONT");

    fixture.one.stop();
    fixture.two.stop();
    let nobody = fixture.project.push_and_assemble("nobody");
    assert!(cosigners(&fixture.attest(&nobody, &[])).is_empty());
    judged(&fixture, &nobody.1, 1, false);
    // `attest --votes` applies the policy, so it does not attach a bundle without cosignatures.
    let held = fixture.project.push_and_assemble("held");
    let bundle = fixture.attest(&held, &["--no-attach"]);
    fixture.assert_bundle_refused("no cosignature", &held.1, &bundle);

    // After the witnesses are back, only `--again` repeats a vote.
    fixture.one.start();
    fixture.two.start();
    for pushed in [&stopped, &frozen, &nobody] {
        fixture.registry.clear_requests();
        fixture.attest(pushed, &[]);
        assert!(fixture.registry.writes().is_empty());
        judged(&fixture, &pushed.1, 2, false);
        assert_eq!(cosigners(&fixture.attest(pushed, &["--again"])).len(), 2);
        judged(&fixture, &pushed.1, 2, true);
    }
    fixture.require_witnesses(1, &both);
    save_bundle(&fixture.project, "judged.json", &fixture.attest(&held, &["--no-attach"]));
    fixture.project.run_json(0, &["attest", &held.1, "--votes", "judged.json"]);
    judged(&fixture, &held.1, 2, true);
}
