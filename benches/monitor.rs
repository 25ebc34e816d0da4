//! What it costs to look through a log of a million entries: `cargo bench --bench monitor`.
//!
//! Beside `log-entries` (`tests/peers/tools`), which does with Sigstore's own libraries what rekor-monitor does,
//! if `PATH` or the file that `QUORATE_BED` names has it. The log is that of `tests/bed`, on loopback. Needs GNU
//! time, and 2 GB of memory.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the table is its result")]

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_support::peers::{Peer, Peers};
use quorate_support::timed::{self, Measurement};
use quorate_support::{GITHUB_ISSUER, SOURCE, TestEnv, clean_command};
use quorate_types::oci::Digest;
use quorate_verify::attestation::PublicKey;
use serde_json::Value;

const ENTRIES: u64 = 1 << 20;
/// How many of them are in the name of a builder.
const BUILDER_ENTRIES: u64 = 100;
/// That of somebody else's job, issued by the public Fulcio: most entries have one like it.
const CERTIFICATE: &[u8] = include_bytes!("../fuzz/seeds/certificate/github-actions.der");

fn main() {
    // `cargo test --all-targets` runs benchmarks too, without this.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    let env = TestEnv::start();
    env.assemble_candidate("git-1", "1");
    let workflow = format!(
        "{}/.github/workflows/images.yml@{}",
        SOURCE.trim_start_matches("git+"),
        quorate_support::MAIN_REF
    );
    let keyless = format!(
        "\n[[builder]]\nname = \"keyless\"\noperator = \"Hub\"\nissuer = \"{GITHUB_ISSUER}\"\nsan = \"{workflow}\"\n\
         claims = \"workflow\"\n"
    );
    env.write("quorate.toml", env.policy_text(2) + &keyless);
    let key = PublicKey::from_pem(&fs::read_to_string(env.path("garnix.key.pub")).unwrap()).unwrap().to_der();
    let [stranger, thief] = [("x509Certificate", CERTIFICATE), ("publicKey", &key)]
        .map(|(what, der)| format!("\"{what}\":{{\"rawBytes\":\"{}\"}}", STANDARD.encode(der)));
    for index in 0..ENTRIES {
        let by = if index % (ENTRIES / BUILDER_ENTRIES + 1) == 0 { &thief } else { &stranger };
        let digest = STANDARD.encode(Digest::of(&index.to_be_bytes()).as_bytes());
        env.bed.log.add(&format!(
            "{{\"apiVersion\":\"0.0.2\",\"kind\":\"hashedrekord\",\"spec\":{{\"hashedRekordV002\":{{\"data\":{{\
             \"algorithm\":\"SHA2_256\",\"digest\":\"{digest}\"}},\"signature\":{{\"content\":\"{digest}\",\
             \"verifier\":{{\"keyDetails\":\"PKIX_ECDSA_P256_SHA_256\",{by}}}}}}}}}}}"
        ));
    }
    let (origin, url) = (env.bed.log.origin(), format!("{}/api/v2", env.bed.log.url()));

    println!("| {ENTRIES} entries | time | memory |\n|---|---|---|");
    let log = format!("{origin}={url}");
    let ours =
        ["monitor", "--state", "state.json", "--first", "--from", "0", "--settle", "1s", "--log-url", &log];
    let ours = timed::measure_command(&env.command(&[&ours[..], &["-o", "json"]].concat()));
    let found: Value = serde_json::from_slice(&ours.output.stdout).unwrap();
    assert_eq!(found["totals"]["found"], BUILDER_ENTRIES, "{found}");
    print_row("quorate monitor", &ours, &ours);

    let Some(reader) = Peers::discover().path_of(Peer::LogEntries).map(clean_command) else {
        println!("\nAbsent: log-entries.");
        return;
    };
    let root: Value = serde_json::from_slice(&fs::read(env.path("root.json")).unwrap()).unwrap();
    let log_key = root["tlogs"][0]["publicKey"]["rawBytes"].as_str().unwrap();
    env.write("log.pub", format!("-----BEGIN PUBLIC KEY-----\n{log_key}\n-----END PUBLIC KEY-----\n"));
    let mut reader = reader;
    reader.current_dir(env.folder()).args([&url, origin, "log.pub", &Digest::of(&key).to_hex(), &workflow]);
    let theirs = timed::measure_command(&reader);
    let output = String::from_utf8(theirs.output.stdout.clone()).unwrap();
    assert_eq!(
        output.lines().count() as u64,
        BUILDER_ENTRIES,
        "{}",
        String::from_utf8_lossy(&theirs.output.stderr)
    );
    print_row("Sigstore's libraries, in Go", &theirs, &ours);
}

fn print_row(who: &str, run: &Measurement, ours: &Measurement) {
    let (took, ratio) = (run.elapsed.as_secs_f64(), run.elapsed.as_secs_f64() / ours.elapsed.as_secs_f64());
    println!("| {who} | {took:.1} s ({ratio:.1}) | {} MiB |", run.peak_memory_mib);
}
