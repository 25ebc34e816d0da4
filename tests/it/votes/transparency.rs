//! `--transparency`: votes without a log, and the warnings before a vote becomes public.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_support::{COMMIT, ProgramOutput, Release, TestEnv, run_git};
use quorate_verify::attestation::{NamedTrusts, SigstoreTrust, TransparencyRequirement};
use serde_json::{Value, json};

const ALL_SERVICES: &[&str] = &["QUORATE_TRUSTED_ROOT", "QUORATE_REKOR_URL", "QUORATE_TSA_URL"];

fn start_with_level(level: &str) -> (TestEnv, Release) {
    let env = TestEnv::start();
    env.write_policy(format!("{}[trust.default]\ntransparency = {level:?}\n", env.policy_text(1)));
    let release = env.assemble_candidate("git-1", "hello");
    for (name, image) in ["amd64.tar", "arm64.tar"].iter().zip(&release.images) {
        env.write(name, image.docker_archive());
    }
    (env, release)
}

/// Runs a command without some variables. The local registry is its proxy, so no request leaves this machine.
fn run_without(env: &TestEnv, variables: &[&str], line: &str) -> ProgramOutput {
    let mut command = env.command(&line.split_whitespace().collect::<Vec<_>>());
    for name in variables {
        command.env_remove(name);
    }
    let output = ProgramOutput::from_command(command.env("HTTPS_PROXY", format!("http://{}", env.host())));
    assert!(env.bed.registry.requests().iter().all(|request| request.method != "CONNECT"), "{line}");
    output
}

fn format_attest(image: &str, options: &str) -> String {
    format!(
        "attest {image} --builder github --result amd64.tar --result arm64.tar --commit {COMMIT} --sequence 1 {options}"
    )
}

#[test]
fn a_release_with_keys_needs_no_service_and_no_trusted_root() {
    let (env, Release { reference, .. }) = start_with_level("none");
    for line in [
        &format_attest(&reference, "--key github.key --transparency none"),
        &format!("promote {reference}"),
        &format!("verify {reference}"),
        &format!("inspect {reference}"),
        &format!("pack {reference} --out pack.json"),
        "status",
    ] {
        run_without(&env, ALL_SERVICES, line).exits(0);
    }

    run_without(&env, ALL_SERVICES, &format_attest(&reference, "--transparency none"))
        .exits(2)
        .notes("--key");
}

#[test]
fn only_the_option_or_a_missing_log_keeps_a_vote_out_of_the_log() {
    for (level, option, unset, uses_log, uses_tsa) in [
        ("none", "", &[][..], true, true),
        ("none", "--transparency none", &[], false, false),
        ("none", "", &["QUORATE_REKOR_URL", "QUORATE_TSA_URL"], false, false),
        ("timestamp", "--transparency timestamp", &[], false, true),
        ("timestamp", "", &["QUORATE_REKOR_URL"], false, true),
    ] {
        let (env, release) = start_with_level(level);
        run_without(&env, unset, &format_attest(&release.reference, &format!("--key github.key {option}")))
            .exits(0);

        let used = (!env.bed.log.requests().is_empty(), !env.bed.tsa.requests().is_empty());
        assert_eq!(used, (uses_log, uses_tsa), "{level} {option} {unset:?}");
        env.quorate(&["verify", &release.reference]).exits(0);
    }
}

#[test]
fn a_vote_without_a_log_does_not_count_if_the_policy_needs_one() {
    let (env, release) = start_with_level("rekor");
    let attest = format_attest(&release.reference, "--key github.key");
    run_without(&env, &["QUORATE_REKOR_URL"], &attest).exits(2);
    run_without(&env, &[], &format!("{attest} --transparency none")).exits(0).notes("log-missing");
    env.quorate(&["verify", &release.reference]).exits(1);

    run_without(&env, &[], &attest).exits(0);
    env.quorate(&["verify", &release.reference]).exits(0);
}

/// The image does not exist, so each run ends before it contacts a signing service.
#[test]
fn a_publication_is_announced_unless_the_user_chose_it() {
    let (env, _) = start_with_level("timestamp");
    let attest = |options: &str| {
        let line = format_attest(&env.reference("absent"), &format!("--offline {options}"));
        run_without(&env, ALL_SERVICES, &line).exits(2).stderr
    };
    assert!(attest("--key github.key").contains("public log, although the policy needs no log"));
    assert!(!attest("--key github.key --transparency rekor").contains("public log"));

    for (claim, visibility, options, warns, stops) in [
        ("repository_visibility", "private", "", true, false),
        ("repository_visibility", "private", "--only-public-source", true, true),
        ("project_visibility", "internal", "--only-public-source", true, true),
        ("repository_visibility", "private", "--only-public-source --transparency timestamp", true, true),
        ("repository_visibility", "private", "--only-public-source --transparency rekor", false, false),
        ("repository_visibility", "public", "--only-public-source", false, false),
    ] {
        let claims = json!({"iss": "ci", "sub": "job", "aud": "sigstore", "exp": 9_000_000_000_u64, claim: visibility});
        env.write("token", format!("e30.{}.e30", URL_SAFE_NO_PAD.encode(claims.to_string())));

        let messages = attest(&format!("--identity-token token {options}"));
        let found =
            (messages.contains("this repository is private"), messages.contains("nothing was signed"));
        assert_eq!(found, (warns, stops), "{visibility} {options}: {messages}");
    }
}

#[test]
fn init_writes_the_choice_into_the_policy_and_the_jobs() {
    for (option, expected) in [
        ("", &["only-public-source: true", "keeps the repository's name permanently"][..]),
        ("--transparency rekor", &["transparency: 'rekor'"]),
        ("--transparency none", &["transparency: 'none'", "transparency = \"none\"", "BUILDER_KEY"]),
    ] {
        let env = TestEnv::start();
        run_git(env.folder(), &["init", "--quiet"]);
        let line = format!(
            "init --dry-run --offline --source-uri https://github.com/acme/app --package app {option}"
        );

        let shown = run_without(&env, ALL_SERVICES, &line).exits(0).stderr;
        assert!(expected.iter().all(|text| shown.contains(text)), "{shown}");
        assert_eq!(shown.contains("only-public-source"), option.is_empty(), "{shown}");
    }
}

fn parse_trusted_root(
    edit: impl FnOnce(&mut Value),
    transparency: TransparencyRequirement,
) -> Result<SigstoreTrust, String> {
    quorate::init().unwrap();
    let mut root: Value =
        serde_json::from_slice(include_bytes!("../../../fuzz/data/trusted_root.json")).unwrap();
    edit(&mut root);
    SigstoreTrust::new(root.to_string().as_bytes(), transparency).map_err(|error| error.to_string())
}

#[test]
fn a_trust_that_requires_timestamps_needs_an_authority() {
    assert!(parse_trusted_root(|_| {}, TransparencyRequirement::Timestamp).is_ok());
    let error = parse_trusted_root(
        |root| root["timestampAuthorities"] = json!([]),
        TransparencyRequirement::Timestamp,
    );
    assert!(error.unwrap_err().contains("timestamp authority"));
}

#[test]
fn the_monitor_refuses_a_checkpoint_that_names_another_log() {
    let log = quorate_bed::RekorV2::start();
    let verify_as = |url: &str| {
        let mut entry = quorate_bed::trusted_root(&[&log], &[])["tlogs"][0].take();
        entry["baseUrl"] = url.into();
        let trust =
            parse_trusted_root(|root| root["tlogs"] = json!([entry]), TransparencyRequirement::default());
        let trusts: NamedTrusts = [("default".to_owned(), trust.unwrap())].into_iter().collect();
        trusts.monitored_logs().0[0].verify_checkpoint(&log.checkpoint()).map(drop)
    };

    assert_eq!(verify_as(&format!("https://{}", log.origin())), Ok(()));
    assert!(verify_as("https://other.test").unwrap_err().contains("its origin is"));
}
