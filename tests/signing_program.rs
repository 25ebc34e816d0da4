//! `--key program:PATH`: an external program signs. This test program also acts as that program, in place of the tool
//! of a KMS or an HSM. It uses another cryptographic library than `quorate`.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test ends where it fails")]

use std::io::{Read as _, Write as _};
use std::process::ExitCode;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use libtest_mimic::{Arguments, Trial};
use p256::ecdsa::signature::hazmat::PrehashSigner as _;
use p256::ecdsa::{Signature, SigningKey};
use quorate_support::{AMD64, ARM64, COMMIT, NAR_HASH, ProgramOutput, Release, TestEnv};

/// The position of the private scalar in the PKCS#8 encoding of a P-256 key.
const SCALAR: std::ops::Range<usize> = 36..68;

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some(task @ ("public" | "sign")) => act_as_signing_program(task),
        _ => libtest_mimic::run(&Arguments::from_args(), trials()).exit_code(),
    }
}

/// Prints the public key or a signature, with the key file `SIGNER_KEY`. `SIGNER_FAULT` injects a fault.
fn act_as_signing_program(task: &str) -> ExitCode {
    let key = std::env::var("SIGNER_KEY").unwrap();
    let fault = std::env::var("SIGNER_FAULT").unwrap_or_default();
    let printed = if task == "public" {
        std::fs::read(format!("{key}.pub")).unwrap()
    } else {
        let mut digest = Vec::new();
        std::io::stdin().read_to_end(&mut digest).unwrap();
        assert_eq!(digest.len(), 32);
        if fault == "another digest" {
            digest[0] ^= 1;
        }
        let key = if fault == "another key" { "basement.key".to_owned() } else { key };
        let pem = std::fs::read_to_string(key).unwrap();
        let der = STANDARD.decode(pem.lines().filter(|l| !l.starts_with('-')).collect::<String>()).unwrap();
        let signature: Signature =
            SigningKey::from_slice(&der[SCALAR]).unwrap().sign_prehash(&digest).unwrap();
        STANDARD.encode(signature.to_der().as_bytes()).into_bytes()
    };
    let printed = match fault.as_str() {
        "nothing" => Vec::new(),
        "too much" => vec![b'A'; 1 << 20],
        _ => printed,
    };
    // `quorate` closes the pipe if the output is too long.
    let _ = std::io::stdout().write_all(&printed);
    ExitCode::from(u8::from(fault == task))
}

fn trials() -> Vec<Trial> {
    let trial = |name: &str, test: fn()| {
        Trial::test(name, move || {
            test();
            Ok(())
        })
    };
    vec![
        trial("a_program_signs_votes_and_the_record_of_a_promotion", vote_with_program),
        trial("nothing_is_logged_if_the_program_fails_or_signs_wrongly", refuse_faulty_program),
        trial("the_path_of_the_program_is_not_run_in_a_shell", refuse_shell_commands),
        trial("a_kms_uri_gets_a_hint_with_the_supported_option", refuse_key_store_names),
    ]
}

fn key_option() -> String {
    format!("program:{}", std::env::current_exe().unwrap().display())
}

fn attest(env: &TestEnv, release: &Release, key: &str, environment: &[(&str, &str)]) -> ProgramOutput {
    let mut arguments: Vec<String> =
        ["attest", &release.reference, "--builder", "github", "--key", key].map(str::to_owned).to_vec();
    for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
        arguments.extend(["--config-digest".to_owned(), format!("{system}={}", image.config_digest)]);
        arguments.extend(["--nar-hash".to_owned(), format!("{system}={NAR_HASH}")]);
    }
    arguments.extend(["--commit", COMMIT, "--sequence", "1763700000"].map(str::to_owned));
    env.quorate_with(&arguments.iter().map(String::as_str).collect::<Vec<_>>(), environment)
}

fn vote_with_program() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["garnix"]);
    env.quorate(&["verify", &release.reference]).exits(1);
    attest(&env, &release, &key_option(), &[("SIGNER_KEY", "github.key")]).exits(0);
    env.quorate(&["verify", &release.reference]).exits(0);
    let again = attest(&env, &release, &key_option(), &[("SIGNER_KEY", "github.key")]).exits(0);
    assert!(again.stdout.contains("already"), "{}", again.stdout);

    let public = env.quorate_with(&["key", "public", &key_option()], &[("SIGNER_KEY", "github.key")]);
    assert_eq!(public.exits(0).stdout, std::fs::read_to_string(env.path("github.key.pub")).unwrap());

    // The record of a promotion needs its own key. A builder's key is refused, as it is for key files.
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let promote = ["promote", &release.reference, "--tag", "latest", "--record", "-o", "json"];
    let with = |key: &str| {
        let environment = [("SIGNER_KEY", key), ("QUORATE_PROMOTE_KEY", &key_option())];
        env.quorate_with(&promote, &environment)
    };
    with("github.key").exits(2).fails_with("the record would be signed as the builder `github`");
    assert_eq!(env.tag_digest("latest"), None);
    assert_eq!(with("gate.key").exits(0).json()["record"]["action"], "attached");
    assert_eq!(env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
}

fn refuse_faulty_program() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for name in ["ed25519.key", "ed25519.pub"] {
        let file = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name);
        env.write(&name.replace(".pub", ".key.pub"), std::fs::read(file).unwrap());
    }
    env.bed.registry.clear_requests();
    for (key, fault, code, says) in [
        ("github.key", "another key", 3, "is not a signature of the digest by its key"),
        ("github.key", "another digest", 3, "is not a signature of the digest by its key"),
        ("github.key", "sign", 3, "sign` failed (exit status: 1)"),
        ("github.key", "public", 3, "public` failed (exit status: 1)"),
        ("github.key", "nothing", 2, "public` did not print the public key"),
        ("github.key", "too much", 3, "printed more than 16384 bytes"),
        ("ed25519.key", "", 2, "it is not an ECDSA P-256 key"),
    ] {
        let run = attest(&env, &release, &key_option(), &[("SIGNER_KEY", key), ("SIGNER_FAULT", fault)]);
        let run = run.exits(code).fails_with(says);
        assert!(run.stderr.contains("`PROGRAM public` must print the public key"), "{fault}: {}", run.stderr);
    }
    assert_eq!((env.bed.log.size(), env.bed.tsa.request_count()), (0, 0));
    assert!(env.bed.registry.writes().is_empty());
}

fn refuse_shell_commands() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for key in [
        "program:./absent",
        "program:",
        "program:touch ran",
        "program:true; touch ran",
        "program:$(touch ran)",
    ] {
        attest(&env, &release, key, &[]).exits(2).fails_with("cannot be started");
    }
    assert!(!env.path("ran").exists());
    let token = ["attest", &release.reference, "--builder", "github", "--identity-token", "program:./x"];
    let bystander = quorate_bed::Bystander::start();
    let fulcio = format!("http://{}", bystander.host());
    let mut arguments = token.to_vec();
    arguments.extend(["--fulcio-url", fulcio.as_str(), "--platform", AMD64.1, "--nar-hash", NAR_HASH]);
    arguments.extend(["--config-digest", &release.images[0].config_digest]);
    arguments.extend(["--commit", COMMIT, "--sequence", "1"]);
    env.quorate(&arguments).exits(2).fails_with("cannot read the identity token `program:./x`");
    bystander.assert_not_contacted();
}

fn refuse_key_store_names() {
    let env = TestEnv::start();
    for (key, hint) in [
        ("awskms:///alias/app", "`--key program:PATH`"),
        ("gcpkms://projects/p", "`--key program:PATH`"),
        ("hashivault://app", "`--key program:PATH`"),
        ("pkcs11:token=x", "`--key program:PATH`"),
        ("k8s://ns/app", "`--key env:NAME`"),
    ] {
        // The rest of the name can have a PIN.
        let (scheme, rest) = key.split_once(':').unwrap();
        let run = env.quorate(&["key", "public", key]).exits(2).fails_with(&format!("`{scheme}:"));
        assert!(run.stderr.contains(hint) && !run.stderr.contains(rest), "{}", run.stderr);
    }
}
