//! Runs the commands and policies of `examples/records/README.md` with cosign and Kyverno. Also copies attachments of cosign
//! and oras.

use std::fs;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::Trial;
use quorate_bed::issuer::github_job;
use quorate_bed::{RekorV1, Tuf, keyless_root};
use quorate_support::clean_command;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, COMMIT, PeerProject, combined_output, run_successfully,
};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::services::cosign_command;
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::cosign::assert_cosign_result;
use super::fulcio::{KEYLESS_PEERS, KeylessServices};
use super::keyless::ISSUER;
use crate::registries::assemblers::{REGISTRIES, assemble, push_builds};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let [fulcio, ct_log, rekor, tsa, cosign] = KEYLESS_PEERS;
    let mut trials = Vec::new();
    for (registry, start) in REGISTRIES {
        let name = format!("the_manual_checks_a_record_with::cosign_and_kyverno_on_{}", registry.name());
        let needs = [registry, Peer::Kyverno, fulcio, ct_log, rekor, tsa, cosign];
        trials.push(peers.trial(&name, needs, move |[registry, kyverno, services @ ..]| {
            let [.., cosign] = services;
            check_record(&start(registry), &KeylessServices::start(services), cosign, kyverno);
        }));
        for (target, start_target) in REGISTRIES {
            let name = format!("attachments_travel::from_{}_to_{}", registry.name(), target.name());
            let needs = [registry, target, cosign, Peer::Oras];
            trials.push(peers.trial(&name, needs, move |[source, target, cosign, oras]| {
                copy_attachments(&start(source), &start_target(target), cosign, oras);
            }));
        }
    }
    trials
}

/// The first block of the page that has this language and this text.
fn find_block(language: &str, text: &str) -> String {
    let page =
        fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("examples/records/README.md")).unwrap();
    let block =
        page.split("```").filter_map(|block| block.strip_prefix(language)).find(|block| block.contains(text));
    block.unwrap_or_else(|| panic!("the page has no block with `{text}`")).to_owned()
}

/// Pushes and assembles a candidate, on which two builders vote. Returns its builds.
fn prepare_release(project: &PeerProject, registry: &RealRegistry) -> Vec<BuiltImage> {
    project.allow_any_version();
    let builds = push_builds(project, registry);
    assemble(project, &project.candidate());
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        for builder in ["github", "garnix"] {
            project.attest(0, &project.candidate(), builder, system, build, &[]);
        }
    }
    builds
}

/// A block of the page, with the repository and the issuer of this test.
fn localize(block: &str, project: &PeerProject, keyless: &KeylessServices) -> String {
    block.replace("ghcr.io/acme/app", &project.repository()).replace(ISSUER, keyless.issuer.name())
}

/// The Kyverno CLI with the policy of the page.
struct Kyverno<'a> {
    program: &'a Path,
    project: &'a PeerProject,
    policy: String,
    _tuf: Tuf,
}

impl<'a> Kyverno<'a> {
    /// Publishes the trusted root, and adds its address to the policy as the page describes.
    fn new(program: &'a Path, project: &'a PeerProject, keyless: &KeylessServices) -> Self {
        let read = |name: &str| fs::read(keyless.services.path(name)).unwrap();
        let tuf = Tuf::start(&serde_json::from_slice(&read("trusted_root.json")).unwrap());
        // Kyverno also reads the files from before trusted roots existed.
        for (target, file) in
            [("rekor.pub", "log.pub"), ("ctfe.pub", "ct.pub"), ("fulcio_v1.crt.pem", "fulcio.pem")]
        {
            tuf.publish_file(target, read(file));
        }
        let (mirror, root) = (tuf.url(), STANDARD.encode(tuf.first_root()));
        let own_sigstore =
            format!("        tuf: {{mirror: {mirror}, root: {{data: {root}}}}}\n        keyless:");
        let policy = localize(&find_block("yaml", "ImageValidatingPolicy"), project, keyless);
        assert!(policy.contains("        keyless:"));
        Self { program, project, policy: policy.replace("        keyless:", &own_sigstore), _tuf: tuf }
    }

    /// Whether the policy admits a Pod. Each entry of `images` has a field such as `initContainers`, and an image.
    fn admits(&self, images: &[(&str, &str)]) -> bool {
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": {}});
        for (number, (list, image)) in images.iter().enumerate() {
            let mut containers = pod["spec"][list].as_array().cloned().unwrap_or_default();
            containers.push(json!({"name": format!("c{number}"), "image": image}));
            pod["spec"][list] = containers.into();
        }
        fs::write(self.project.path("pod.yaml"), pod.to_string()).unwrap();
        fs::write(self.project.path("policy.yaml"), &self.policy).unwrap();
        let mut apply = clean_command(self.program);
        apply
            .args(["apply", "policy.yaml", "--resource", "pod.yaml", "--registry"])
            .current_dir(self.project.path(""));
        let output = apply.env("HOME", self.project.path("")).output().unwrap();
        let expected = if output.status.success() { "pass: 1, fail: 0" } else { "the image has no record" };
        assert!(combined_output(&output).contains(expected), "{}", combined_output(&output));
        output.status.success()
    }
}

/// Starts a Rekor v1, and adds it to the trusted root of the other services.
fn start_rekor_v1(keyless: &KeylessServices) -> RekorV1 {
    let (log, file) = (RekorV1::start(), keyless.services.trusted_root());
    let mut root: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    let entry = keyless_root(&[], &[&log], &[], &[])["tlogs"][0].take();
    root["tlogs"].as_array_mut().unwrap().push(entry);
    fs::write(file, root.to_string()).unwrap();
    log
}

/// cosign and Kyverno accept a release only after the workflow of the page has recorded it.
fn check_record(registry: &RealRegistry, keyless: &KeylessServices, cosign: &Path, kyverno: &Path) {
    let (rekor_v1, project) = (start_rekor_v1(keyless), keyless.services.project(registry));
    let builds = prepare_release(&project, registry);
    let (candidate, release) = (project.candidate(), format!("{}:1.4.2", project.repository()));
    let mut kyverno = Kyverno::new(kyverno, &project, keyless);
    let pod = ("containers", release.as_str());
    let line =
        localize(&find_block("sh", "cosign verify-attestation"), &project, keyless).replace("\\\n", "");
    let words: Vec<&str> = line.split_whitespace().skip(1).map(|word| word.trim_matches('\'')).collect();
    let run_cosign = |words: &[&str]| {
        let mut verify = cosign_command(cosign, &project.path(""));
        verify.args(words).arg("--trusted-root").arg(keyless.services.trusted_root());
        verify.output().unwrap()
    };
    let promote = ["promote", candidate.as_str(), "--tag", "1.4.2", "--record"];
    let fulcio = format!("http://{}", keyless.fulcio_address());
    let promote_as = |workflow: &str, more: &[&str]| {
        let job = github_job("acme/app", workflow, "refs/tags/v1.4.2", COMMIT);
        fs::write(project.path("token"), keyless.issuer.token(&job)).unwrap();
        let identity = ["--identity-token", "token", "--fulcio-url", fulcio.as_str()];
        let report = project.run_json(0, &[&promote[..], &identity[..], more].concat());
        assert_eq!(report["record"]["action"], "attached");
        report
    };
    let v1_url = rekor_v1.url();
    let in_rekor_v1 = ["--rekor-url", v1_url.as_str(), "--rekor-version", "1"];

    promote_as("other.yml", &in_rekor_v1);
    assert_cosign_result(&run_cosign(&words), Err("expected SAN value to match regex"), "another workflow");
    assert!(!kyverno.admits(&[pod]), "another workflow signed");
    promote_as("promote.yml", &[]);
    assert_cosign_result(&run_cosign(&words), Ok(()), "the workflow of the page");
    assert!(!kyverno.admits(&[pod]), "the page states that this version reads no entry of a Rekor v2");
    // One more vote leads to a new record.
    project.attest(0, &candidate, "basement", ARCHITECTURES[0].1, &builds[0], &[]);
    let report = promote_as("promote.yml", &in_rekor_v1);
    let by_digest = format!("{}@{}", project.repository(), report["image"]["digest"].as_str().unwrap());
    // The policy does not apply to this image.
    let sidecar = format!("{}-sidecar:1", project.repository());
    builds[0].image.push(registry.host(), "acme/app-sidecar", "1").unwrap();
    assert!(kyverno.admits(&[pod]));
    assert!(kyverno.admits(&[pod, ("initContainers", by_digest.as_str()), ("containers", sidecar.as_str())]));
    // The image of one platform has votes, but no record.
    let platform = format!("{}@{}", project.repository(), builds[0].image.manifest_digest);
    for list in ["containers", "initContainers", "ephemeralContainers"] {
        assert!(!kyverno.admits(&[pod, (list, platform.as_str())]), "{list}");
    }
    kyverno.policy = kyverno.policy.replace("https://quorate.dev/promote", "https://example.org/gate");
    assert!(!kyverno.admits(&[pod]), "the record names another verifier");

    project.run(0, &["key", "generate", "record.key"]);
    let with_key = [&words[..words.len() - 4], &["--key", "record.key.pub"]].concat();
    assert_cosign_result(&run_cosign(&with_key), Err("expected key signature"), "only keyless records");
    project.run_json(0, &[&promote[..], &["--key", "record.key"]].concat());
    assert_cosign_result(&run_cosign(&with_key), Ok(()), "a record with the key");
}

/// After `promote --to`, cosign and oras find their attachments in the target repository.
fn copy_attachments(source: &RealRegistry, target: &RealRegistry, cosign: &Path, oras: &Path) {
    let project = PeerProject::logged_in_to(source);
    let builds = prepare_release(&project, source);
    let index = String::from_utf8(project.run(0, &["resolve", &project.candidate()])).unwrap();
    let (index, amd64, arm64) =
        (index.trim(), &builds[0].image.manifest_digest, builds[1].image.manifest_digest.as_str());
    let (from, to) = (project.repository(), format!("{}/acme/production", target.host()));
    let run = |program: &Path, arguments: &[&str]| {
        String::from_utf8(run_successfully(cosign_command(program, &project.path("")).args(arguments)))
            .unwrap()
    };
    fs::write(project.path("sbom.json"), r#"{"spdxVersion":"SPDX-2.3"}"#).unwrap();
    let attach = ["attach", "--plain-http", "--artifact-type", "application/spdx+json", "--format", "json"];
    let attached = run(oras, &[&attach[..], &[format!("{from}@{amd64}").as_str(), "sbom.json"]].concat());
    let sbom = serde_json::from_str::<Value>(&attached).unwrap()["digest"].as_str().unwrap().to_owned();
    // The SBOM gets a signature under a tag, and the index and one image get a bundle.
    run(cosign, &["generate-key-pair"]);
    let offline = ["--yes", "--key", "cosign.key", "--use-signing-config=false", "--tlog-upload=false"];
    let signed = [
        (sbom.as_str(), "--new-bundle-format=false"),
        (index, "--new-bundle-format"),
        (arm64, "--new-bundle-format"),
    ];
    for (digest, format) in signed {
        run(cosign, &[&["sign", format, &format!("{from}@{digest}")], &offline[..]].concat());
    }
    let tree = String::from_utf8(project.run(0, &["inspect", &project.candidate()])).unwrap();
    assert_eq!(tree.matches("https://sigstore.dev/cosign/sign/v1").count(), 2, "{tree}");

    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    let policy = policy.replacen(&format!("{from}\""), &format!("{to}\"\nnames = [\"{from}\"]"), 1);
    fs::write(project.path("quorate.toml"), policy).unwrap();
    for action in ["copied", "present"] {
        let report = project.run_json(0, &["promote", &project.candidate(), "--to", &to, "--tag", "1.4.2"]);
        let attachments = report["copied"]["attachments"].as_array().unwrap();
        assert_eq!(attachments.iter().map(|one| &one["action"]).collect::<Vec<_>>(), [action; 4], "{report}");
    }
    for (digest, format) in signed {
        let verify = [
            "verify",
            "--key",
            "cosign.pub",
            "--insecure-ignore-tlog",
            "--trusted-root",
            "trusted_root.json",
        ];
        run(cosign, &[&verify[..], &[format, &format!("{to}@{digest}")]].concat());
    }
    assert!(run(oras, &["discover", "--plain-http", &format!("{to}@{amd64}")]).contains(&sbom));
    run(oras, &["pull", "--plain-http", "--output", "pulled", &format!("{to}@{sbom}")]);
    assert_eq!(
        fs::read(project.path("pulled/sbom.json")).unwrap(),
        fs::read(project.path("sbom.json")).unwrap()
    );
    project.run_json(0, &["verify", &format!("{to}:1.4.2")]);
}
