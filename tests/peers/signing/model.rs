//! Compares the decision with a second model in Python, on random cases from the unit tests of the verifier.
//!
//! `model/decide.py` is based only on docs/reference/policy.md and docs/concepts/votes.md, and not on the Rust code.

use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use libtest_mimic::Trial;
use quorate_support::clean_command;
use quorate_support::peers::{Peer, Peers};

/// Each seed gives one stream of `CASES` cases.
const SEEDS: [u64; 2] = [1, 2];
const CASES: usize = 8_000;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    vec![
        peers.trial("the_second_model_matches_the_manual", [Peer::Python], |[python]| {
            let judged = clean_command(python).arg("-B").arg(script("test_decide.py")).output().unwrap();
            assert!(judged.status.success(), "{}", output_text(&judged));
        }),
        peers.trial("decisions_equal_those_of_a_second_model", [Peer::Python, Peer::UnitTests], |peers| {
            let [python, writer] = peers;
            std::thread::scope(|scope| {
                for seed in SEEDS {
                    scope.spawn(move || compare(python, writer, seed));
                }
            });
        }),
    ]
}

fn script(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/peers/model").join(name)
}

/// The unit test writes the cases into a pipe, and the model reads them.
fn compare(python: &Path, writer: &Path, seed: u64) {
    let folder = tempfile::tempdir().unwrap();
    let pipe = folder.path().join("cases");
    assert!(clean_command("mkfifo").arg(&pipe).status().unwrap().success());
    let writing = clean_command(writer)
        .args(["policy::tests::second_model::random_cases_reach_every_verdict_and_are_written", "--exact"])
        .env("QUORATE_MODEL_CASES", &pipe)
        .env("QUORATE_MODEL_COUNT", CASES.to_string())
        .env("QUORATE_MODEL_SEED", seed.to_string())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let judged = clean_command(python).arg("-B").arg(script("decide.py")).arg(&pipe).output().unwrap();
    let written = writing.wait_with_output().unwrap();
    let output = output_text(&judged);
    assert!(judged.status.success(), "seed {seed}: {output}");
    assert!(written.status.success(), "seed {seed}: {}", self::output_text(&written));
    assert!(output.contains(&format!("judged {CASES}, agreed {CASES}")), "seed {seed}: {output}");
    eprintln!("seed {seed}: {}", output.trim());
}

fn output_text(output: &Output) -> String {
    let texts = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    texts.concat()
}
