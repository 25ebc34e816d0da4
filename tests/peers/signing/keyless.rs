//! sigstore-js and sigstore-python verify the keyless bundles of `attest`. A keyless bundle of sigstore-python counts
//! as a vote.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use libtest_mimic::Trial;
use quorate_bed::issuer::github_job;
use quorate_bed::{Fulcio, Issuer, Registry, RegistryOptions, RekorV1, Tsa, keyless_root};
use quorate_support::clean_command;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, COMMIT, PeerProject, SEQUENCE, run_successfully,
};
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::other_verifiers::{
    SampleBundles, field_at, forged_checkpoint, payload_with_other_commit, save_bundle, verifier_script,
};

pub(crate) const ISSUER: &str = "https://token.actions.githubusercontent.com";
pub(crate) const SAN: &str = "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main";
const SOURCE: &str = "git+https://github.com/acme/app";
const MAIN: &str = "refs/heads/main";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = Vec::new();
    for version in [1, 2] {
        trials.push(peers.trial(
            &format!("keyless_bundles_are_accepted_by::sigstore_js_from_rekor_v{version}"),
            [Peer::Node, Peer::NodeSigstore],
            move |[node, modules]| {
                check_with_verifier(version, |root, san, issuer, bundles| {
                    let mut command = clean_command(node);
                    command.arg(verifier_script("verify.cjs")).arg(modules).arg(root);
                    command.arg(format!("{san},{issuer}")).args(bundles);
                    command
                });
            },
        ));
        trials.push(peers.trial(
            &format!("keyless_bundles_are_accepted_by::sigstore_python_from_rekor_v{version}"),
            [Peer::PythonSigstore],
            move |[python]| {
                check_with_verifier(version, |root, san, issuer, bundles| {
                    let mut command = clean_command(python);
                    command.args(["-I", "-W", "ignore"]).arg(verifier_script("keyless.py")).arg("verify");
                    command.arg(root).args([san, issuer]).args(bundles);
                    command
                });
            },
        ));
    }
    for version in [1, 2] {
        let name = format!("a_bundle_of_sigstore_python_is_a_vote_from_rekor_v{version}");
        trials.push(peers.trial(&name, [Peer::PythonSigstore], move |[python]| {
            count_python_signature(python, version);
        }));
    }
    trials
}

/// A project whose only builder is its own CI job.
struct KeylessProject {
    registry: Registry,
    project: PeerProject,
    issuer: Issuer,
    fulcio: Fulcio,
    rekor: RekorV1,
    tsa: Tsa,
}

impl KeylessProject {
    fn new() -> Self {
        let registry = Registry::start(RegistryOptions::default());
        let project = PeerProject::new(&registry.host());
        let issuer = Issuer::start(ISSUER);
        let (fulcio, rekor, tsa) = (Fulcio::start(&[&issuer]), RekorV1::start(), Tsa::start());
        let keyless_project = Self { registry, project, issuer, fulcio, rekor, tsa };
        fs::write(
            keyless_project.project.path("trusted_root.json"),
            keyless_project.trusted_root().to_string(),
        )
        .unwrap();
        let policy = format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\n\
             [[builder]]\nname = \"github\"\noperator = \"GitHub\"\nissuer = \"{ISSUER}\"\nsan = \"{SAN}\"\n",
            keyless_project.project.repository()
        );
        fs::write(keyless_project.project.path("quorate.toml"), policy).unwrap();
        keyless_project
    }

    fn trusted_root(&self) -> Value {
        keyless_root(&[&self.project.log], &[&self.rekor], &[&self.tsa], &[&self.fulcio])
    }

    fn rekor_url(&self, version: u8) -> String {
        if version == 1 { self.rekor.url() } else { self.project.log.url() }
    }

    /// Writes an identity token of the job, and returns the file.
    fn write_token(&self) -> PathBuf {
        let file = self.project.path("token");
        fs::write(&file, self.issuer.token(&github_job("acme/app", "build.yml", MAIN, COMMIT))).unwrap();
        file
    }

    /// Attests a new image with this version of Rekor, and returns the bundle.
    fn attest(&self, version: u8, name: &str) -> Value {
        let (build, image) = self.project.push_and_assemble(name);
        let rekor = self.rekor_url(version);
        let mut command = self.project.command(&["attest", &image, "--builder", "github", "--no-infer"]);
        command.arg("--identity-token").arg(self.write_token()).args(["--fulcio-url", &self.fulcio.url()]);
        command.args(["--rekor-url", &rekor, "--rekor-version", &version.to_string()]);
        command.args(["--tsa-url", &self.tsa.url(), "--vote-out", "bundle.json"]);
        run_successfully(command.args(build_arguments(&build)).arg("--result").arg(&build.result));
        serde_json::from_slice(&fs::read(self.project.path("bundle.json")).unwrap()).unwrap()
    }
}

/// Six keyless bundles, logged to this version of Rekor.
pub(crate) fn make_keyless_bundles(version: u8) -> SampleBundles {
    let keyless_project = KeylessProject::new();
    let bundles = (0..6).map(|number| keyless_project.attest(version, &format!("hello-{number}"))).collect();
    SampleBundles { registry: keyless_project.registry, project: keyless_project.project, bundles }
}

/// The options of `attest` that describe a build, except `--result`.
fn build_arguments(build: &BuiltImage) -> [&str; 12] {
    let (_, system) = ARCHITECTURES[0];
    let config = &build.image.config_digest;
    [
        "--platform",
        system,
        "--commit",
        COMMIT,
        "--sequence",
        SEQUENCE,
        "--config-digest",
        config,
        "--source-uri",
        SOURCE,
        "--ref",
        MAIN,
    ]
}

/// Checks that a verifier accepts valid bundles, and rejects changed bundles and other identities.
///
/// `verifier` gets a trusted root, a SAN, an issuer and bundles. Its command prints one line for each bundle.
fn check_with_verifier(version: u8, verifier: impl Fn(&Path, &str, &str, &[PathBuf]) -> Command) {
    let keyless_project = KeylessProject::new();
    let project = &keyless_project.project;
    let bundles = [keyless_project.attest(version, "one"), keyless_project.attest(version, "two")];
    let files = [0, 1].map(|number| save_bundle(project, &format!("bundle-{number}.json"), &bundles[number]));
    let root = project.path("trusted_root.json");
    let judge = |root: &Path, san: &str, issuer: &str, bundles: &[PathBuf]| {
        let lines = String::from_utf8(run_successfully(&mut verifier(root, san, issuer, bundles))).unwrap();
        let lines: Vec<_> = lines.lines().map(str::to_owned).collect();
        assert_eq!(lines.len(), bundles.len(), "a line for each bundle: {lines:#?}");
        lines
    };
    assert_eq!(judge(&root, SAN, ISSUER, &files), ["holds", "holds"]);

    let other_root = project.path("other_root.json");
    fs::write(&other_root, KeylessProject::new().trusted_root().to_string()).unwrap();
    for (root, san, issuer) in [
        (&root, SAN, "https://gitlab.com"),
        (&root, &SAN.replace("main", "side"), ISSUER),
        (&other_root, SAN, ISSUER),
    ] {
        let refused = judge(root, san, issuer, &files[..1]);
        assert_ne!(refused, ["holds"], "{} {san} {issuer}", root.display());
    }
    let entry = "/verificationMaterial/tlogEntries/0";
    let checkpoint = format!("{entry}/inclusionProof/checkpoint/envelope");
    let [other, bundle] = &bundles;
    let twins = [
        ("/dsseEnvelope/payload", payload_with_other_commit(bundle)),
        ("/dsseEnvelope/signatures/0/sig", field_at(other, "/dsseEnvelope/signatures/0/sig")),
        ("/verificationMaterial/certificate", field_at(other, "/verificationMaterial/certificate")),
        (entry, field_at(other, entry)),
        (&checkpoint, forged_checkpoint(bundle, &checkpoint)),
    ];
    for (pointer, value) in twins {
        let mut bundle = bundle.clone();
        *bundle.pointer_mut(pointer).unwrap() = value;
        let refused = judge(&root, SAN, ISSUER, &[save_bundle(project, "broken.json", &bundle)]);
        assert_ne!(refused, ["holds"], "{pointer}");
    }
}

/// sigstore-python signs the output of `quorate predicate` with the token of the job. The bundle counts as a vote.
fn count_python_signature(python: &Path, version: u8) {
    let keyless_project = KeylessProject::new();
    let project = &keyless_project.project;
    let (build, image) = keyless_project.project.push_and_assemble("one");
    let mut predicate = project.command(&["predicate", "--builder", "github", "--no-infer"]);
    predicate.args(build_arguments(&build)).arg("--result").arg(&build.result);
    let predicate: Value = serde_json::from_slice(&run_successfully(&mut predicate)).unwrap();
    let statement = json!({
        "_type": "https://in-toto.io/Statement/v1",
        "subject": [{
            "name": project.repository(),
            "digest": {"sha256": build.image.manifest_digest.trim_start_matches("sha256:")},
        }],
        "predicateType": "https://quorate.dev/predicates/build/v1",
        "predicate": predicate,
    });
    let service = |url: String, version: u8| {
        let valid = json!({"start": "2025-01-01T00:00:00Z"});
        json!([{"url": url, "majorApiVersion": version, "validFor": valid, "operator": "test"}])
    };
    let config = json!({
        "mediaType": "application/vnd.dev.sigstore.clienttrustconfig.v0.1+json",
        "trustedRoot": keyless_project.trusted_root(),
        "signingConfig": {
            "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
            "caUrls": service(keyless_project.fulcio.url(), 1),
            "oidcUrls": service(keyless_project.issuer.url(), 1),
            "rekorTlogUrls": service(keyless_project.rekor_url(version), version),
            "rekorTlogConfig": {"selector": "ANY"},
            "tsaUrls": service(keyless_project.tsa.url(), 1),
            "tsaConfig": {"selector": "ANY"},
        },
    });
    let [config, statement] = [("config.json", config), ("statement.json", statement)]
        .map(|(name, content)| save_bundle(project, name, &content));
    let mut sign = clean_command(python);
    sign.args(["-I", "-W", "ignore"]).arg(verifier_script("keyless.py")).arg("sign");
    let bundle = run_successfully(sign.arg(config).arg(keyless_project.write_token()).arg(statement));
    fs::write(project.path("bundle.json"), bundle).unwrap();

    let entries = if version == 1 { keyless_project.rekor.size() } else { project.log.size() };
    assert_eq!(entries, 1);
    let before = project.run_json(1, &["verify", &image]);
    assert_eq!(before["verdict"], "short");
    let attached = project.run_json(0, &["attest", &image, "--votes", "bundle.json"]);
    assert_eq!(attached["outcome"], "attested");
    let after = project.run_json(0, &["verify", &image, "--expect-commit", COMMIT]);
    assert_eq!(after["verdict"], "met");
    assert_eq!(after["platforms"][0]["cells"][0]["status"], "counted");
}
