//! `--transparency`: votes without a log, and the refusals before a signature becomes public.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use quorate_bed::Tuf;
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
fn options_that_name_a_level_or_services_go_before_the_policy() {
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

/// Publishes the local services in a TUF repository, as the public Sigstore does. Returns the options that select it.
fn publish_services(env: &TestEnv) -> (Tuf, String) {
    let list = |url: String, version: u32| json!([{"url": url, "majorApiVersion": version, "validFor": {"start": "2020-01-01T00:00:00Z"}, "operator": "bed"}]);
    let tuf = Tuf::start(&env.bed.trusted_root());
    tuf.publish_signing_config(&json!({
        "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
        "rekorTlogUrls": list(env.bed.log.url(), 2),
        "rekorTlogConfig": {"selector": "ANY"},
        "tsaUrls": list(env.bed.tsa.url(), 1),
        "tsaConfig": {"selector": "ANY"},
    }));

    env.write("tuf-root.json", tuf.first_root());
    let options = format!("--tuf-url {} --tuf-root tuf-root.json", tuf.url());
    (tuf, options)
}

#[test]
fn votes_and_records_have_the_level_of_the_policy() {
    for (level, option, uses_log, uses_tsa) in [
        ("none", "", false, false),
        ("timestamp", "", false, true),
        ("rekor", "", true, true),
        ("none", "--transparency rekor", true, true),
    ] {
        let (env, Release { reference, .. }) = start_with_level(level);
        let (_tuf, instance) = publish_services(&env);
        env.quorate(&["key", "generate", "gate.key"]).exits(0);
        let count_requests = || (env.bed.log.requests().len(), env.bed.tsa.requests().len());

        for line in [
            format_attest(&reference, "--key github.key"),
            format!("promote {reference} --record --key gate.key"),
        ] {
            let before = count_requests();
            run_without(&env, ALL_SERVICES, &format!("{line} {instance} {option}")).exits(0);
            let after = count_requests();
            assert_eq!(
                (after.0 > before.0, after.1 > before.1),
                (uses_log, uses_tsa),
                "{level} {option} {line}"
            );
        }
    }
}

#[test]
fn a_policy_without_services_needs_a_key() {
    let (env, Release { reference, .. }) = start_with_level("none");
    run_without(&env, ALL_SERVICES, &format_attest(&reference, "--key github.key")).exits(0);

    for line in [format_attest(&reference, ""), format!("promote {reference} --record")] {
        run_without(&env, ALL_SERVICES, &line)
            .exits(2)
            .fails_with("`transparency = \"none\"`, which needs a key");
    }
}

#[test]
fn an_unreadable_policy_stops_a_vote_unless_options_decide_where_it_goes() {
    let (env, Release { reference, .. }) = start_with_level("none");
    let (_tuf, instance) = publish_services(&env);
    env.edit_policy("\"none\"", "\"non\"");
    let attest = |unset, options: &str| {
        run_without(&env, unset, &format_attest(&reference, &format!("--key github.key {options}")))
    };

    for options in ["", "--policy absent.toml", &instance] {
        attest(ALL_SERVICES, options).exits(2).notes("the policy decides whether the vote goes into");
    }
    attest(ALL_SERVICES, "--transparency none").exits(0).notes("not checked with a policy");
    assert_eq!(env.bed.log.size(), 0);

    attest(&[], "").exits(0).notes("not checked with a policy");
}

#[test]
fn a_private_root_keeps_signatures_out_of_the_public_log() {
    let (env, Release { reference, .. }) = start_with_level("rekor");
    let (tuf, instance) = publish_services(&env);
    env.quorate(&["key", "generate", "gate.key"]).exits(0);
    let set_trust =
        |lines: &str| env.write_policy(format!("{}[trust.default]\n{lines}\n", env.policy_text(1)));
    let attest = format_attest(&reference, "--key github.key");
    let refusal = "the policy trusts another Sigstore than the public one";

    for root in ["trusted_root = 'root.json'", &format!("tuf = '{}'\ntuf_root = 'tuf-root.json'", tuf.url())]
    {
        set_trust(root);
        for line in [
            &attest,
            &format!("promote {reference} --record --key gate.key"),
            "rebuild --key github.key --state state",
        ] {
            run_without(&env, ALL_SERVICES, line).exits(2).fails_with(refusal);
        }
    }
    assert_eq!(env.bed.log.size(), 0);

    run_without(&env, ALL_SERVICES, &format!("{attest} {instance}")).exits(0);
    run_without(&env, &[], &format!("{attest} --again")).exits(0);
    set_trust("trusted_root = 'root.json'\ntransparency = 'none'");
    run_without(&env, ALL_SERVICES, &attest).exits(0);

    // A copy of the public root is not private. The image does not exist, so the run ends before it signs.
    let mut public = env.bed.trusted_root();
    public["tlogs"][0]["baseUrl"] = "https://log2025-1.rekor.sigstore.dev".into();
    env.write("public.json", public.to_string());
    set_trust("trusted_root = 'public.json'");
    let absent = format_attest(&env.reference("absent"), "--key github.key --offline");
    run_without(&env, ALL_SERVICES, &absent).exits(2).notes("error: there is no image");
}

#[test]
fn a_policy_on_the_disk_without_a_log_stops_the_log_of_a_committed_policy() {
    let (env, Release { reference, .. }) = start_with_level("rekor");
    let (_tuf, instance) = publish_services(&env);
    run_git(env.folder(), &["init", "--quiet", "--initial-branch=main"]);
    run_git(env.folder(), &["add", "quorate.toml", "*.pub", "tuf-root.json"]);
    run_git(env.folder(), &["commit", "--quiet", "--message=policy"]);
    let attest = |options: &str| {
        let options = format!("--key github.key --policy-ref main --again {instance} {options}");
        run_without(&env, ALL_SERVICES, &format_attest(&reference, &options))
    };

    env.edit_policy("\"rekor\"", "\"timestamp\"");
    attest("")
        .exits(2)
        .notes("`quorate.toml` in this folder needs no log")
        .notes("`--transparency timestamp`");
    attest("--transparency timestamp").exits(0);
    assert_eq!(env.bed.log.size(), 0);

    attest("--transparency rekor").exits(0);
    env.edit_policy("\"timestamp\"", "\"rekor\"");
    attest("").exits(0);
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    attest("").exits(0);
    assert_eq!(env.bed.log.size(), 6);
}

#[test]
fn without_a_policy_only_an_option_sends_a_vote_to_the_log() {
    let (env, release) = start_with_level("none");
    let (_tuf, instance) = publish_services(&env);
    std::fs::create_dir(env.path("deploy")).unwrap();
    std::fs::rename(env.path("quorate.toml"), env.path("deploy/quorate.toml")).unwrap();
    let attest = |options: &str| format_attest(&release.reference, &format!("--key github.key {options}"));
    let unset = &[ALL_SERVICES, &["QUORATE_POLICY"]].concat();

    run_without(&env, unset, &attest(&instance)).exits(2).fails_with("there is no policy, and no option");
    run_without(&env, unset, &attest("--transparency none")).exits(0);
    assert_eq!(env.bed.log.size(), 0);

    run_without(&env, unset, &attest(&format!("{instance} --transparency rekor"))).exits(0);
    // The variables of the test name the services.
    run_without(&env, &["QUORATE_POLICY"], &attest("--again")).exits(0);
    assert_eq!(env.bed.log.size(), 4);
}

/// The image does not exist, so each run ends before it contacts a signing service.
#[test]
fn a_private_repository_only_signs_in_public_if_options_choose_that() {
    let (env, _) = start_with_level("rekor");
    let write_token = |claim: &str, visibility: &str| {
        let claims = json!({"iss": "ci", "sub": "job", "aud": "sigstore", "exp": 9_000_000_000_u64, claim: visibility});
        env.write("token", format!("e30.{}.e30", URL_SAFE_NO_PAD.encode(claims.to_string())));
    };
    let attest = |options: &str| format_attest(&env.reference("absent"), options);
    let refusal = "nothing was signed: this repository is private";

    // Without `--offline`, a request for the trusted root would fail the test.
    for (claim, visibility, line) in [
        ("repository_visibility", "private", attest("")),
        ("project_visibility", "internal", attest("")),
        ("repository_visibility", "private", attest("--transparency timestamp")),
        ("repository_visibility", "private", attest("--transparency rekor --only-public-source")),
        ("repository_visibility", "private", "rebuild --builder github --state state".to_owned()),
        ("repository_visibility", "private", format!("promote {} --record", env.reference("absent"))),
    ] {
        write_token(claim, visibility);
        run_without(&env, ALL_SERVICES, &format!("{line} --identity-token token")).exits(2).notes(refusal);
    }

    // The token of Buildkite, CircleCI or Forgejo.
    write_token("pipeline_slug", "app");
    for options in ["", "--transparency rekor --only-public-source"] {
        run_without(&env, ALL_SERVICES, &attest(&format!("--identity-token token {options}")))
            .exits(2)
            .notes("does not state that this repository is public");
    }
    run_without(&env, ALL_SERVICES, &attest("--offline --identity-token token --transparency rekor"))
        .exits(2)
        .notes("error: there is no image");

    let own_fulcio = format!("--identity-token token --fulcio-url {}", env.bed.log.url());
    for (visibility, unset, options) in [
        ("private", ALL_SERVICES, "--identity-token token --transparency rekor"),
        ("private", ALL_SERVICES, "--key github.key"),
        ("private", &[][..], &own_fulcio),
        ("public", ALL_SERVICES, "--identity-token token --only-public-source"),
    ] {
        write_token("repository_visibility", visibility);
        let run = run_without(&env, unset, &attest(&format!("--offline {options}"))).exits(2);
        assert!(!run.notes("error: there is no image").stderr.contains("is private"), "{options}");
    }
}

#[test]
fn init_writes_the_choice_into_the_policy_and_the_jobs() {
    for (option, expected) in [
        ("", &["keeps the repository's name permanently"][..]),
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
