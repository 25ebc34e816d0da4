//! Runs the public suite sigstore-conformance with the client in `sigstore_conformance.rs`.
//!
//! This tests the `sigstore-*` crates with ring as their provider. Each case runs with a path and with a digest.

use std::fs;
use std::path::Path;
use std::process::Output;

use libtest_mimic::Trial;
use quorate_bed::image;
use quorate_support::peers::{Peer, Peers};
use quorate_support::{clean_command, print_notice};
use serde_json::Value;

/// The subcommand that makes this program act as the client.
pub(crate) const COMMAND: &str = "verify-bundle";

const IDENTITY: &str = "https://github.com/sigstore-conformance/extremely-dangerous-public-oidc-beacon/.github/workflows/extremely-dangerous-oidc-beacon.yml@refs/heads/main";
const ISSUER: &str = "https://token.actions.githubusercontent.com";

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![peers.trial("sigstore_conformance::verify_bundle", [Peer::ConformanceCases], |[suite]| {
        run_suite(suite);
    })]
}

fn run_suite(suite: &Path) {
    let (mut right, mut wrong) = (0, Vec::new());
    let mut cases: Vec<_> = fs::read_dir(suite).unwrap().map(|entry| entry.unwrap().path()).collect();
    cases.retain(|path| path.is_dir());
    cases.sort();
    for case in &cases {
        let name = case.file_name().unwrap().to_str().unwrap();
        let own = case.join("artifact");
        let artifact = if own.exists() { own } else { suite.join("a.txt") };
        let path = artifact.to_str().unwrap().to_owned();
        for artifact in [path, image::digest(&fs::read(&artifact).unwrap())] {
            let output = run_client(case, &artifact);
            let printed = String::from_utf8_lossy(&output.stderr).into_owned();
            // An unsupported algorithm or a crash must not count as a refusal.
            let judged = !printed.contains("Unsupported")
                && !printed.contains("Usage:")
                && !printed.contains("panicked");
            let holds = match output.status.code() {
                Some(0) => true,
                Some(1) => false,
                other => panic!("{name}: {other:?}: {printed}"),
            };
            let is_invalid = name.ends_with("_fail");
            let is_too_early =
                !is_invalid && printed.contains("is in the future") && is_logged_in_future(case);
            if is_too_early {
                print_notice(&format!("the clock is earlier than the case {name}, so its refusal is right"));
            }
            if judged && holds != (is_invalid || is_too_early) {
                right += 1;
            } else {
                wrong.push(format!("{name} {artifact}: {printed}"));
            }
        }
    }
    eprintln!("sigstore-conformance: {right} of {} results are as expected", 2 * cases.len());
    assert!(wrong.is_empty(), "{wrong:#?}");
    assert_eq!((right, cases.len()), (140, 70));
}

/// Whether the log entry of a case is later than the clock of this machine.
fn is_logged_in_future(case: &Path) -> bool {
    let bundle: Value =
        serde_json::from_slice(&fs::read(case.join("bundle.sigstore.json")).unwrap()).unwrap();
    let time = bundle["verificationMaterial"]["tlogEntries"][0]["integratedTime"].as_str();
    time.is_some_and(|seconds| seconds.parse::<i64>().unwrap() > jiff::Timestamp::now().as_second())
}

/// Runs the client with the arguments that the suite's protocol defines.
fn run_client(case: &Path, artifact: &str) -> Output {
    let text = |name: &str, default: &str| fs::read_to_string(case.join(name)).unwrap_or(default.to_owned());
    let mut command = clean_command(std::env::current_exe().unwrap());
    command.arg(COMMAND).arg("--bundle").arg(case.join("bundle.sigstore.json"));
    if case.join("key.pub").exists() {
        command.arg("--key").arg(case.join("key.pub"));
    } else {
        command.arg("--certificate-identity").arg(text("identity", IDENTITY).trim());
        command.arg("--certificate-oidc-issuer").arg(text("issuer", ISSUER).trim());
    }
    if case.join("trusted_root.json").exists() {
        command.arg("--trusted-root").arg(case.join("trusted_root.json"));
    }
    command.arg(artifact).output().unwrap()
}
