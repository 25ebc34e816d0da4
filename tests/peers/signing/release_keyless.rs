//! A whole keyless release, in which three workflows attest through real Sigstore services.
//!
//! cosign and sigstore-python accept their votes, and an attestation of cosign counts as a vote.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};

use libtest_mimic::Trial;
use quorate_bed::client;
use quorate_support::clean_command;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, COMMIT, PeerProject, REPOSITORY, combined_output, run_successfully,
};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::services::cosign_command;
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::cosign::assert_cosign_result;
use super::fulcio::{
    KEYLESS_PEERS, KeylessServices, all_builder_systems, build_arguments, builders, keyless_policy, san,
};
use super::other_verifiers::verifier_script;
use crate::registries::assemblers::REGISTRIES;

const BUILD: &str = "https://quorate.dev/predicates/build/v1";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let [fulcio, ct_log, rekor, tsa, cosign] = KEYLESS_PEERS;
    let on = |(registry, start): (Peer, fn(&Path) -> RealRegistry)| {
        let name = format!("keyless_release_on_{}", registry.name());
        // olareg 0.2.2 loses entries of its list of referrers if manifests arrive at the same moment.
        let builders_at_once = if registry == Peer::Olareg { 1 } else { usize::MAX };
        let needs = [registry, Peer::PythonSigstore, fulcio, ct_log, rekor, tsa, cosign];
        peers.trial(&name, needs, move |[registry, python, services @ ..]| {
            let [.., cosign] = services;
            run_whole_release(
                &start(registry),
                builders_at_once,
                &KeylessServices::start(services),
                python,
                cosign,
            );
        })
    };
    let (registry, start) = REGISTRIES[0];
    let needs = [registry, fulcio, ct_log, rekor, tsa, cosign];
    let unlogged =
        peers.trial("keyless_without_a_log_of_certificates", needs, move |[registry, services @ ..]| {
            sign_without_ct_log(&start(registry), &KeylessServices::start_with(services, false));
        });
    REGISTRIES.into_iter().map(on).chain([unlogged]).collect()
}

/// Without a certificate transparency log, the response of Fulcio has another form.
fn sign_without_ct_log(registry: &RealRegistry, keyless: &KeylessServices) {
    let project = keyless.project(registry);
    let (image, builds) = assemble_candidate(&project, registry, "one");
    for (at, system, builder) in all_builder_systems() {
        run_successfully(&mut keyless.attest_command(&project, &image, builder, system, &builds[at]));
    }
    assert_eq!(builder_statuses(&project.run_json(1, &["verify", &image])), [["missing"; 3]; 2]);
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    let policy = policy + "\n[trust.default]\ntransparency = \"timestamp\"\n";
    fs::write(project.path("quorate.toml"), policy).unwrap();
    assert_eq!(builder_statuses(&project.run_json(0, &["verify", &image])), [["counted"; 3]; 2]);
}

/// Attests, promotes and verifies a release. Then a dissent blocks a second release.
fn run_whole_release(
    registry: &RealRegistry,
    builders_at_once: usize,
    keyless: &KeylessServices,
    python: &Path,
    cosign: &Path,
) {
    let project = keyless.project(registry);
    project.allow_any_version();
    let (image, builds) = assemble_candidate(&project, registry, "one");
    let promote = ["promote", &image, "--tag", "1.0.0"];
    let refused = project.run_json(1, &promote);
    assert_eq!((&refused["verdict"], &refused["outcome"]), (&json!("short"), &json!("refused")));
    assert!(!has_tag(registry, "1.0.0"), "nothing was promoted");

    // Each builder attests in its own process.
    let start_attesting = |&(at, system, builder): &(usize, &str, &str)| {
        let mut command = keyless.attest_command(&project, &image, builder, system, &builds[at]);
        command.arg("--vote-out").arg(bundle_path(&project, builder, system));
        command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap()
    };
    for together in all_builder_systems().collect::<Vec<_>>().chunks(builders_at_once) {
        let started: Vec<Child> = together.iter().map(start_attesting).collect();
        for attesting in started {
            let output = attesting.wait_with_output().unwrap();
            assert!(output.status.success(), "{}", combined_output(&output));
            assert_eq!(serde_json::from_slice::<Value>(&output.stdout).unwrap()["outcome"], "attested");
        }
    }
    let met = project.run_json(0, &promote);
    assert_eq!((&met["verdict"], &met["outcome"]), (&json!("met"), &json!("moved")));
    assert!(has_tag(registry, "1.0.0"));
    let released = format!("{}:1.0.0", project.repository());
    let verified = project.run_json(0, &["verify", &released, "--expect-commit", COMMIT]);
    assert_eq!(verified["verdict"], "met");
    assert_eq!(builder_statuses(&verified), [["counted"; 3]; 2]);
    assert_eq!(verified["ignored"], json!([]));

    verify_with_other_tools(keyless, &project, &builds, python, cosign);
    strangers_do_not_count(keyless, &project, &released);
    let image = cosign_votes(registry, keyless, &project, cosign);

    let (_, system) = ARCHITECTURES[0];
    let other = BuiltImage::new(&project.path(""), ARCHITECTURES[0].0, "other");
    let mut dissent = keyless.attest_command(&project, &image, "basement", system, &other);
    let dissent: Value = serde_json::from_slice(&run_successfully(dissent.arg("--record-dissent"))).unwrap();
    assert_eq!(dissent["predicateType"], "https://quorate.dev/predicates/dissent/v1");
    let blocked = project.run_json(1, &["promote", &image, "--tag", "1.0.1"]);
    assert_eq!((&blocked["verdict"], &blocked["outcome"]), (&json!("dissent"), &json!("refused")));
    assert_eq!(
        builder_statuses(&blocked),
        [["counted", "counted", "dissent"], ["counted", "counted", "missing"]]
    );
    assert!(!has_tag(registry, "1.0.1"), "nothing was promoted");
}

/// Pushes and assembles images that contain `message`.
pub(crate) fn assemble_candidate(
    project: &PeerProject,
    registry: &RealRegistry,
    message: &str,
) -> (String, Vec<BuiltImage>) {
    let image = format!("{}:{message}", project.repository());
    let builds = ARCHITECTURES.map(|(architecture, _)| {
        let build = BuiltImage::new(&project.path(""), architecture, message);
        build.image.push(registry.host(), REPOSITORY, &format!("{message}-{architecture}")).unwrap();
        build
    });
    let sources = ARCHITECTURES.map(|(architecture, _)| format!("{image}-{architecture}"));
    project.run_json(0, &["assemble", &image, &sources[0], &sources[1]]);
    (image, builds.into())
}

/// The file for the bundle of a builder and a system.
fn bundle_path(project: &PeerProject, builder: &str, system: &str) -> PathBuf {
    project.path(&format!("{builder}-{system}.json"))
}

/// cosign and sigstore-python accept each vote, but only for its own identity and issuer.
fn verify_with_other_tools(
    keyless: &KeylessServices,
    project: &PeerProject,
    builds: &[BuiltImage],
    python: &Path,
    cosign: &Path,
) {
    let root = keyless.services.trusted_root();
    let issuer = keyless.issuer.name();
    let by_cosign = |san: &str, issuer: &str, build: &BuiltImage| {
        let mut verify = cosign_command(cosign, &project.path(""));
        verify.args(["verify-attestation", "--allow-http-registry", "--type", BUILD]);
        verify.args(["--certificate-identity", san, "--certificate-oidc-issuer", issuer]);
        verify.arg("--trusted-root").arg(&root);
        verify.arg(format!("{}@{}", project.repository(), build.image.manifest_digest)).output().unwrap()
    };
    let by_python = |san: &str, issuer: &str, bundles: &[PathBuf]| {
        let mut verify = clean_command(python);
        verify.args(["-I", "-W", "ignore"]).arg(verifier_script("keyless.py")).arg("verify");
        let output = run_successfully(verify.arg(&root).args([san, issuer]).args(bundles));
        String::from_utf8(output).unwrap().lines().map(str::to_owned).collect::<Vec<_>>()
    };
    for (at, system, builder) in all_builder_systems() {
        let held = by_cosign(&san(builder), issuer, &builds[at]);
        assert!(held.status.success(), "{builder} {system}: {}", combined_output(&held));
        assert_eq!(String::from_utf8(held.stdout).unwrap().lines().count(), 1, "one by {builder}");
    }
    let bundles = |builder| ARCHITECTURES.map(|(_, system)| bundle_path(project, builder, system));
    for builder in builders() {
        assert_eq!(by_python(&san(builder), issuer, &bundles(builder)), ["holds"; 2], "{builder}");
    }
    for (san, issuer, cause, why) in [
        (&san("github").replace("build.yml", "test.yml"), issuer, "expected SAN value", "another workflow"),
        (&san("github").replace("main", "side"), issuer, "expected SAN value", "another branch"),
        (
            &san("github"),
            "https://token.actions.githubusercontent.com",
            "expected issuer value",
            "another issuer",
        ),
    ] {
        assert_cosign_result(&by_cosign(san, issuer, &builds[0]), Err(cause), why);
        let refused = by_python(san, issuer, &bundles("github"));
        assert!(refused.iter().all(|output| output.starts_with("VerificationError")), "{why}: {refused:?}");
    }
}

/// The votes do not count under a policy with other workflows, or with another issuer.
fn strangers_do_not_count(keyless: &KeylessServices, project: &PeerProject, released: &str) {
    let other: fn(&str) -> String = |builder| san(builder).replace("build.yml", "test.yml");
    for (what, san, issuer) in [
        ("workflows", other, keyless.issuer.name()),
        ("issuer", san, "https://token.actions.githubusercontent.com"),
    ] {
        let file = project.path(&format!("other-{what}.toml"));
        fs::write(&file, keyless_policy(project, san, issuer)).unwrap();
        let refused = project.run_json(1, &["verify", released, "--policy", file.to_str().unwrap()]);
        assert_eq!(refused["verdict"], "short", "{what}");
        assert_eq!(builder_statuses(&refused), [["missing"; 3]; 2], "{what}");
        let ignored = refused["ignored"].as_array().unwrap();
        assert_eq!(ignored.len(), all_builder_systems().count(), "{what}");
        assert!(ignored.iter().all(|one| one["reason"] == "signer-unknown"), "{what}: {ignored:#?}");
    }
}

/// `cosign attest` signs our predicate with the token of a job, and completes the quorum of a second release. Returns
/// this release.
fn cosign_votes(
    registry: &RealRegistry,
    keyless: &KeylessServices,
    project: &PeerProject,
    cosign: &Path,
) -> String {
    let (image, builds) = assemble_candidate(project, registry, "two");
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        run_successfully(&mut keyless.attest_command(project, &image, "github", system, build));
    }
    assert_eq!(project.run_json(1, &["verify", &image])["verdict"], "short");
    for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
        let mut predicate = project.command(&["predicate", "--builder", "garnix"]);
        predicate.args(build_arguments(build, system)).arg("--result").arg(&build.result);
        fs::write(project.path("predicate.json"), run_successfully(&mut predicate)).unwrap();
        let mut attest = cosign_command(cosign, &project.path(""));
        attest.args(["attest", "--yes", "--predicate", "predicate.json", "--type", BUILD]);
        attest
            .args(["--allow-http-registry", "--identity-token"])
            .arg(keyless.write_token(project, "garnix"));
        attest.arg("--signing-config").arg(keyless.services.signing_config());
        attest.arg("--trusted-root").arg(keyless.services.trusted_root());
        run_successfully(attest.arg(format!("{}@{}", project.repository(), build.image.manifest_digest)));
    }
    let met = project.run_json(0, &["verify", &image, "--expect-commit", COMMIT]);
    assert_eq!(met["verdict"], "met");
    assert_eq!(builder_statuses(&met), [["counted", "counted", "missing"]; 2]);
    assert_eq!(met["ignored"], json!([]));
    image
}

pub(crate) fn has_tag(registry: &RealRegistry, tag: &str) -> bool {
    client::get_manifest(registry.host(), REPOSITORY, tag).unwrap().status == 200
}

/// The status of each builder, for each platform.
pub(crate) fn builder_statuses(verdict: &Value) -> Vec<Vec<&str>> {
    let rows = verdict["platforms"].as_array().unwrap().iter();
    rows.map(|row| {
        let cells = row["cells"].as_array().unwrap().iter();
        cells.map(|cell| cell["status"].as_str().unwrap()).collect()
    })
    .collect()
}
