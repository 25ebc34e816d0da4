//! Builders without keys: CI jobs that get certificates from Fulcio for their identity tokens.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, SystemTime};

use quorate_bed::issuer::{github_job, gitlab_job};
use quorate_bed::{
    Bystander, CannedResponse, CertificateFault, Fault, FaultAction, Fulcio, Issuer, RegistryOptions,
    RekorV1, client, keyless_root,
};
use quorate_support::waiting::{wait_for_expiry, wait_until, with_rising_timeout};
use quorate_support::{
    AMD64, ARM64, COMMIT, GITHUB_ISSUER, GITLAB_ISSUER, MAIN_REF, NAR_HASH, OTHER_COMMIT, ProgramOutput,
    Release, SOURCE, TestEnv, describe_cell,
};
use serde_json::{Value, json};

/// A test environment with the services for keyless signing.
struct KeylessEnv {
    env: TestEnv,
    github: Issuer,
    gitlab: Issuer,
    fulcio: Fulcio,
    rekor: RekorV1,
}

/// The transparency log of a run.
#[derive(Clone, Copy, PartialEq)]
enum LogVersion {
    /// Rekor v1 without a timestamp authority: the time of the log counts.
    V1,
    /// Rekor v2 with a timestamp authority.
    V2,
}

impl KeylessEnv {
    fn new(options: RegistryOptions) -> Self {
        let env = TestEnv::new(options);
        let (github, gitlab) = (Issuer::start(GITHUB_ISSUER), Issuer::start(GITLAB_ISSUER));
        let fulcio = Fulcio::start(&[&github, &gitlab]);
        let rekor = RekorV1::start();
        let root = keyless_root(&[&env.bed.log], &[&rekor], &[&env.bed.tsa], &[&fulcio]);
        env.write("root.json", root.to_string());
        let keyless = Self { env, github, gitlab, fulcio, rekor };
        keyless.trust_keyless_builders(3);
        keyless
    }

    /// One builder is the job of the project. The others build its source in other repositories.
    fn trust_keyless_builders(&self, quorum: u32) {
        let workflow = |repository: &str| {
            format!("https://github.com/{repository}/.github/workflows/build.yml@{MAIN_REF}")
        };
        let builder = |name: &str, operator: &str, issuer: &str, san: &str, more: &str| {
            format!(
                "\n[[builder]]\nname = \"{name}\"\noperator = \"{operator}\"\nissuer = \"{issuer}\"\nsan = \"{san}\"\n{more}"
            )
        };
        let rebuilder = "claims = \"workflow\"\n";
        let pipeline = format!("https://gitlab.com/acme/app//.gitlab-ci.yml@{MAIN_REF}");
        self.env.write_policy(format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\", \"linux/arm64\"]\n\
                 quorum = {quorum}\nsources = [\"{SOURCE}\"]\n{}{}{}",
            self.env.repository(),
            builder("own", "Acme", GITHUB_ISSUER, &workflow("acme/app"), ""),
            builder("gitlab", "GitLab", GITLAB_ISSUER, &pipeline, rebuilder),
            builder("rebuild", "Rebuilders", GITHUB_ISSUER, &workflow("rebuilders/acme"), rebuilder),
        ));
    }

    fn environment(&self, log: LogVersion) -> Vec<(String, String)> {
        let mut environment = vec![("QUORATE_FULCIO_URL".to_owned(), self.fulcio.url())];
        if log == LogVersion::V1 {
            environment.push(("QUORATE_REKOR_URL".to_owned(), self.rekor.url()));
            environment.push(("QUORATE_REKOR_VERSION".to_owned(), "1".to_owned()));
        }
        environment
    }

    /// Runs the program with these services, and with further variables.
    fn run(&self, log: LogVersion, arguments: &[&str], more: &[(&str, &str)]) -> ProgramOutput {
        let mut command = self.env.command(arguments);
        command.envs(self.environment(log)).envs(more.iter().copied()).stdin(Stdio::null());
        if log == LogVersion::V1 {
            command.env_remove("QUORATE_TSA_URL");
        }
        let output = command.output().unwrap();
        ProgramOutput {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Attests both platforms, with a token in a variable.
    fn attest(
        &self,
        log: LogVersion,
        release: &Release,
        builder: &str,
        token: &str,
        more: &[&str],
    ) -> ProgramOutput {
        let token_at = ["--identity-token", "env:JOB_TOKEN"];
        let arguments =
            [&both_platform_arguments(release, builder)[..], &token_at.map(str::to_owned)].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(more.iter().copied()).collect();
        let run = self.run(log, &arguments, &[("JOB_TOKEN", token)]);
        assert_hidden(&run, token);
        run
    }

    /// A token for the job of the project.
    fn own_token(&self) -> String {
        self.github.token(&own_job())
    }
}

fn own_job() -> Value {
    github_job("acme/app", "build.yml", MAIN_REF, COMMIT)
}

/// The arguments of `attest` for the builds of both platforms.
fn both_platform_arguments(release: &Release, builder: &str) -> Vec<String> {
    let mut arguments: Vec<String> =
        ["attest", &release.reference, "--builder", builder].map(str::to_owned).to_vec();
    for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
        arguments.extend(["--config-digest".to_owned(), format!("{system}={}", image.config_digest)]);
        arguments.extend(["--nar-hash".to_owned(), format!("{system}={NAR_HASH}")]);
    }
    let rest =
        ["--commit", COMMIT, "--sequence", "1", "--source-uri", SOURCE, "--ref", MAIN_REF, "--no-infer"];
    arguments.extend(rest.map(str::to_owned));
    arguments
}

/// Asserts that no part of a token was printed.
#[track_caller]
fn assert_hidden(run: &ProgramOutput, token: &str) {
    for part in token.split('.').filter(|part| part.len() > 20) {
        assert!(!run.stdout.contains(part) && !run.stderr.contains(part), "{}{}", run.stdout, run.stderr);
    }
}

fn first_line(run: &ProgramOutput) -> &str {
    run.stderr.lines().next().unwrap_or_default()
}

#[test]
fn three_jobs_release_without_a_key() {
    for (log, referrers) in [(LogVersion::V1, true), (LogVersion::V2, false)] {
        let keyless = KeylessEnv::new(RegistryOptions { referrers, ..Default::default() });
        let release = keyless.env.assemble_candidate("git-1", "hello");

        // The job of the project requests its token from the runner.
        keyless.github.set_job_claims(own_job());
        let arguments =
            [both_platform_arguments(&release, "own"), vec!["-o".to_owned(), "json".to_owned()]].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let url = keyless.github.request_url();
        let runner = [
            ("GITHUB_ACTIONS", "true"),
            ("ACTIONS_ID_TOKEN_REQUEST_URL", url.as_str()),
            ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN),
        ];
        let run = keyless.run(log, &arguments, &runner).exits(0);
        assert_hidden(&run, Issuer::REQUEST_TOKEN);
        let report = run.json();
        assert_eq!(report["outcome"], "attested");
        let builds = report["builds"].as_array().unwrap();
        assert_eq!(builds.len(), 2);
        for (build, (_, system)) in builds.iter().zip([AMD64, ARM64]) {
            assert_eq!(build["system"], system);
            assert_eq!(build["signer"]["issuer"], GITHUB_ISSUER);
            assert_eq!(
                build["signer"]["san"],
                format!("https://github.com/acme/app/.github/workflows/build.yml@{MAIN_REF}")
            );
            assert!(build["time"].is_string(), "{build}");
        }
        // Both builds share one token and one certificate.
        assert_eq!((keyless.github.requests().len(), keyless.fulcio.request_count()), (1, 1));

        // GitLab passes the token in a variable. The rebuilder has it in a file.
        let arguments = both_platform_arguments(&release, "gitlab");
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let token = keyless.gitlab.token(&gitlab_job("acme/app", "main", COMMIT));
        let run = keyless.run(log, &arguments, &[("GITLAB_CI", "true"), ("SIGSTORE_ID_TOKEN", &token)]);
        assert_hidden(&run, &token);
        run.exits(0);
        let pack = format!("{}@{}", keyless.env.repository(), release.digest);
        keyless.env.quorate(&["verify", &pack]).exits(1);
        let token = keyless.github.token(&github_job("rebuilders/acme", "build.yml", MAIN_REF, OTHER_COMMIT));
        keyless.env.write("token", format!("{token}\n"));
        let arguments =
            [both_platform_arguments(&release, "rebuild"), vec!["--identity-token".into(), "token".into()]]
                .concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let run = keyless.run(log, &arguments, &[]);
        assert_hidden(&run, &token);
        run.exits(0);

        let verdict = keyless.env.quorate(&["verify", &pack, "-o", "json"]).exits(0).json();
        for platform in ["linux/amd64", "linux/arm64"] {
            for builder in ["own", "gitlab", "rebuild"] {
                assert_eq!(describe_cell(&verdict, platform, builder), "counted", "{platform} {builder}");
            }
        }
        // The promote job must not sign its record as a builder.
        let promote = ["promote", &pack, "--tag", "latest", "--record", "--identity-token", "env:JOB_TOKEN"];
        let run = keyless.run(log, &promote, &[("JOB_TOKEN", &keyless.own_token())]);
        assert_hidden(&run, &keyless.own_token());
        run.exits(2).fails_with("the record would be signed as the builder `own`");
        assert_eq!(keyless.env.tag_digest("latest"), None);
        // A separate job can sign the record.
        let gate = keyless.github.token(&github_job("acme/gate", "promote.yml", MAIN_REF, OTHER_COMMIT));
        let run = keyless.run(log, &[&promote[..], &["-o", "json"]].concat(), &[("JOB_TOKEN", &gate)]);
        assert_hidden(&run, &gate);
        assert_eq!(run.exits(0).json()["record"]["action"], "attached");
        assert_eq!(keyless.env.tag_digest("latest").as_deref(), Some(release.digest.as_str()));
        let size = if log == LogVersion::V1 { keyless.rekor.size() } else { keyless.env.bed.log.size() };
        assert_eq!(size, 7);
        assert_eq!(keyless.env.bed.tsa.request_count(), if log == LogVersion::V1 { 0 } else { 7 });
    }
}

/// Other services can reuse a token for `sigstore`. They cannot reuse a token for a private Fulcio.
#[test]
fn a_certificate_that_the_policy_lacks_gets_its_entry() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let attest = || {
        let arguments = both_platform_arguments(&release, "own");
        let arguments: Vec<&str> =
            arguments.iter().map(String::as_str).chain(["--identity-token", "env:TOKEN"]).collect();
        keyless.run(LogVersion::V2, &arguments, &[("TOKEN", &keyless.own_token())]).exits(0).stderr
    };
    assert!(!attest().contains("signer-unknown"));

    keyless.env.edit_policy("app/.github/workflows/build.yml", "app/.github/workflows/earlier.yml");
    let san = format!("https://github.com/acme/app/.github/workflows/build.yml@{MAIN_REF}");
    assert!(attest().contains(&format!("{{ issuer = {GITHUB_ISSUER:?}, san = {san:?} }}")));
}

#[test]
fn the_user_chooses_the_audience_of_the_token() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let again = "could use it to sign as this job";
    let run = keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);
    assert_eq!(run.stderr.matches(again).count(), 1, "{}", run.stderr);
    assert!(run.stderr.contains(&keyless.fulcio.url()), "{}", run.stderr);

    keyless.github.set_audience("acme");
    keyless.github.set_job_claims(own_job());
    let url = keyless.github.request_url();
    let runner = [
        ("GITHUB_ACTIONS", "true"),
        ("ACTIONS_ID_TOKEN_REQUEST_URL", url.as_str()),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN),
    ];
    let arguments = [both_platform_arguments(&release, "own"), vec!["--again".to_owned()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    // The audience that a service expects is only shown to the user, and never used automatically.
    keyless.run(LogVersion::V2, &arguments, &runner).exits(3).fails_with("expected audience");
    let named = [&arguments[..], &["--token-audience", "acme"]].concat();
    let run = keyless.run(LogVersion::V2, &named, &runner).exits(0);
    assert!(!run.stderr.contains(again), "{}", run.stderr);
    // A given token must have the requested audience, too.
    let asked = keyless.fulcio.request_count();
    let run = keyless.attest(
        LogVersion::V2,
        &release,
        "own",
        &keyless.own_token(),
        &["--again", "--token-audience", "acme"],
    );
    run.exits(2).fails_with("it is for [\"sigstore\"], not for `acme`");
    assert_eq!(keyless.fulcio.request_count(), asked);
    // A token may have any form in which CI jobs store it.
    let mut claims = own_job();
    claims["aud"] = json!("acme");
    let token = keyless.github.token(&claims);
    for form in [format!("\"{token}\"\n"), json!({"value": token}).to_string()] {
        keyless
            .attest(LogVersion::V2, &release, "own", &form, &["--again", "--token-audience", "acme"])
            .exits(0);
    }
}

#[test]
fn a_key_can_vote_through_rekor_v1() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.env.write_policy(keyless.env.policy_text(1));
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let arguments =
        [both_platform_arguments(&release, "garnix"), vec!["--key".into(), "garnix.key".into()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    keyless.run(LogVersion::V1, &arguments, &[]).exits(0);
    assert_eq!((keyless.rekor.size(), keyless.fulcio.request_count()), (2, 0));
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn an_ed25519_key_can_only_vote_through_rekor_v1() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let env = &keyless.env;
    for name in ["ed25519.key", "ed25519-encrypted.key", "ed25519.pub"] {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name);
        env.write(name, fs::read(file).unwrap());
    }
    env.write_policy(env.policy_text(1).replace("garnix.key.pub", "ed25519.pub"));
    let release = env.assemble_candidate("git-1", "hello");
    let attest = |log: LogVersion, key: &str| {
        let arguments =
            [both_platform_arguments(&release, "garnix"), vec!["--key".into(), key.into()]].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        keyless.run(log, &arguments, &[("QUORATE_KEY_PASSPHRASE", "correct horse")])
    };
    env.bed.registry.clear_requests();
    for key in ["ed25519.key", "ed25519-encrypted.key"] {
        let refused = attest(LogVersion::V2, key).exits(2).fails_with("is an Ed25519 key, but the log");
        assert!(refused.stderr.contains("--rekor-version 1"), "{}", refused.stderr);
    }
    assert!(env.bed.registry.requests().is_empty(), "no request is sent");
    assert_eq!((env.bed.log.request_count(), env.bed.tsa.request_count()), (0, 0));
    attest(LogVersion::V1, "ed25519-encrypted.key").exits(0);
    assert_eq!(keyless.rekor.size(), 2);
    let verified = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(describe_cell(&verified, "linux/amd64", "garnix"), "counted");
    // The same key from another file is the same builder, so its vote exists already.
    let again = attest(LogVersion::V1, "ed25519.key").exits(0);
    assert!(again.stdout.contains("already"), "{}", again.stdout);
    assert_eq!(keyless.rekor.size(), 2);

    // `policy check` warns that this key cannot vote through Rekor v2.
    let checked = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let weak = checked["images"][0]["weak"].as_array().unwrap();
    assert!(weak.iter().any(|spot| spot["code"] == "rekor-v1-only"), "{weak:?}");
    env.write("p256.toml", env.policy_text(1));
    let checked = env.quorate(&["policy", "check", "p256.toml", "-o", "json"]).exits(0).json();
    let weak = checked["images"][0]["weak"].as_array().unwrap();
    assert!(!weak.iter().any(|spot| spot["code"] == "rekor-v1-only"), "{weak:?}");
}

#[test]
fn the_certificate_must_be_what_the_token_says() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    keyless.env.bed.registry.clear_requests();
    for (misissue, says) in [
        (CertificateFault::OtherKey, "it is for another key"),
        (CertificateFault::OtherIdentity, "not the bearer of the token"),
        (CertificateFault::OtherIssuer, "not the bearer of the token"),
        (CertificateFault::Expired, "it is valid from"),
        (CertificateFault::OtherAuthority, "(certificate-untrusted)"),
        (CertificateFault::OtherUse, "(certificate-untrusted)"),
        (CertificateFault::OtherLog, "(certificate-sct)"),
        (CertificateFault::NoTimestamp, "(certificate-sct)"),
        (CertificateFault::NoLog, "does not log its certificates"),
    ] {
        keyless.fulcio.set_certificate_fault(Some(misissue));
        let run = keyless
            .attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[])
            .exits(3)
            .fails_with(says);
        assert_eq!(keyless.env.bed.log.size(), 0, "{misissue:?}: {}", first_line(&run));
    }
    assert!(keyless.env.bed.registry.writes().is_empty());
    keyless.fulcio.set_certificate_fault(None);
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn an_untrusted_or_faulty_log_is_refused() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    keyless.env.bed.registry.clear_requests();
    let stranger = RekorV1::start();
    let url = stranger.url();
    let elsewhere = ["--rekor-url", url.as_str(), "--rekor-version", "1"];
    let run = keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &elsewhere);
    run.exits(3).fails_with("(log-unknown)");
    let bystander = Bystander::start();
    let location = format!("http://{}/x", bystander.host());
    for (fault, says) in [
        (FaultAction::Replace(b"{}".to_vec()), "answered 201: {} (service-malformed)"),
        (FaultAction::Replace(b"not JSON".to_vec()), "answered 201: not JSON (service-malformed)"),
        (FaultAction::Truncate, " (service-malformed)"),
        (
            FaultAction::Status(CannedResponse::status(400).body("text/plain", "no")),
            "answered 400: no (service-refused)",
        ),
        (FaultAction::Status(CannedResponse::status(409)), "answered 409 (service-refused)"),
        (
            FaultAction::Status(CannedResponse::status(409).header("Location", &location)),
            "answered 409 (service-refused)",
        ),
        (FaultAction::Status(CannedResponse::status(500)), "answered 500 (service-server-error)"),
        (FaultAction::Reset, " (service-unreachable)"),
        (FaultAction::Html, "continue.</p> (service-malformed)"),
    ] {
        // Otherwise, the next run would complete this signature.
        let _ = fs::remove_dir_all(keyless.env.path(".local"));
        keyless.rekor.add_fault(Fault::new(fault));
        keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[]).exits(3).fails_with(says);
        keyless.rekor.clear_faults();
    }
    bystander.assert_not_contacted();
    // `attest` waits for up to a minute if the clock of this machine is slow.
    keyless.rekor.set_time(Some(SystemTime::now() + Duration::from_secs(120)));
    let run = keyless
        .attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[])
        .exits(3)
        .fails_with("(time-in-future)");
    assert!(run.stderr.contains("hint: set the clock of this machine"), "{}", run.stderr);
    assert!(keyless.env.bed.registry.writes().is_empty());
    // With a difference of some seconds, `attest` waits and succeeds.
    let _ = fs::remove_dir_all(keyless.env.path(".local"));
    keyless.rekor.set_time(Some(SystemTime::now() + Duration::from_secs(5)));
    keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[]).exits(0);
}

/// A private Fulcio may have no certificate transparency log, if the trusted root names none.
#[test]
fn a_fulcio_without_a_log_works_with_a_trusted_root_without_one() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    keyless.fulcio.set_certificate_fault(Some(CertificateFault::NoLog));
    let root = fs::read(keyless.env.path("root.json")).unwrap();
    let mut root: Value = serde_json::from_slice(&root).unwrap();
    root["ctlogs"] = json!([]);
    keyless.env.write("root.json", root.to_string());
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);
    let refused = keyless.env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1);
    assert!(refused.stdout.contains("certificate-sct"), "{}", refused.stdout);
    let policy = keyless.env.read_policy();
    keyless.env.write_policy(policy + "\n[trust.default]\ntransparency = \"timestamp\"\n");
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_token_that_cannot_be_used_is_refused_before_it_is_sent() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let with = |name: &str, value: Value| {
        let mut job = own_job();
        job[name] = value;
        keyless.github.token(&job)
    };
    for (token, says) in [
        (with("exp", json!(1_700_000_000)), "it expires at 2023-11-14"),
        (with("aud", json!("acme")), "not for `sigstore`"),
        (with("sub", json!("")), "it names no subject"),
        ("a-password-rather-than-a-token".to_owned(), "not a signed JSON web token"),
        ("x".repeat(20_000), "more than 16384 bytes"),
    ] {
        let run = keyless.attest(LogVersion::V2, &release, "own", &token, &[]).exits(2).fails_with(says);
        assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    }
    assert_eq!(keyless.fulcio.request_count(), 0);

    // Other users can see arguments, so a token is refused there and not printed.
    let token = keyless.own_token();
    let arguments =
        [both_platform_arguments(&release, "own"), vec!["--identity-token".into(), token.clone()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let run = keyless.run(LogVersion::V2, &arguments, &[]);
    assert_hidden(&run, &token);
    run.exits(2).fails_with("contains the token");
    let run = keyless.run(LogVersion::V2, &["attest", "--help"], &[("QUORATE_IDENTITY_TOKEN", &token)]);
    assert_hidden(&run, &token);

    // A Fulcio that does not know the issuer, and one that repeats the token in its answer.
    let forgejo = Issuer::start("https://git.example/api/actions");
    let run = keyless.attest(LogVersion::V2, &release, "own", &forgejo.token(&own_job()), &[]).exits(3);
    let run = run.fails_with("unsupported issuer: https://git.example");
    assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    for code in [400, 500] {
        let echo = CannedResponse::status(code).body("text/plain", token.as_bytes());
        keyless.fulcio.add_fault(Fault::new(FaultAction::Status(echo)));
        keyless
            .attest(LogVersion::V2, &release, "own", &token, &[])
            .exits(3)
            .fails_with("the response is not shown");
        keyless.fulcio.clear_faults();
    }
    keyless.attest(LogVersion::V2, &release, "own", &token, &["--verbose"]).exits(0);
}

#[test]
fn a_job_without_a_token_gets_instructions() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let arguments = both_platform_arguments(&release, "own");
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    for (environment, says) in [
        (&[][..], "neither a key nor an identity token"),
        (&[("GITHUB_ACTIONS", "true")], "id-token: write"),
        (&[("GITHUB_ACTIONS", "true"), ("FORGEJO_ACTIONS", "true")], "few Fulcios accept"),
        (&[("GITLAB_CI", "true")], "id_tokens: {SIGSTORE_ID_TOKEN"),
    ] {
        let run = keyless.run(LogVersion::V2, &arguments, environment).exits(2).fails_with(says);
        assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    }
    // A runner that refuses, and one without TLS.
    let url = keyless.github.request_url();
    let runner = |url| {
        [("ACTIONS_ID_TOKEN_REQUEST_URL", url), ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN)]
    };
    keyless
        .run(LogVersion::V2, &arguments, &runner(&url))
        .exits(3)
        .fails_with("answered 401 (service-refused)");
    let bystander = Bystander::start();
    let clear = format!("http://{}/token", bystander.reserved_host());
    keyless.run(LogVersion::V2, &arguments, &runner(&clear)).exits(2).fails_with("is not https");
    bystander.assert_not_contacted();
    keyless.github.set_job_claims(own_job());
    keyless.run(LogVersion::V2, &arguments, &runner(&url)).exits(0);
}

#[test]
#[cfg(unix)]
fn tokens_are_requested_from_agents_of_other_ci_systems() {
    use std::os::unix::fs::PermissionsExt;
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let token = keyless.own_token();
    keyless.env.write("token", &token);
    for (program, arguments) in [
        ("buildkite-agent", "oidc request-token --audience sigstore"),
        ("circleci", r#"run oidc get --claims {"aud":"sigstore"}"#),
    ] {
        let script = format!("#!/bin/sh\n[ \"$*\" = '{arguments}' ] && cat \"$HOME/token\"\n");
        keyless.env.write(program, script);
        std::fs::set_permissions(keyless.env.path(program), PermissionsExt::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:{}", keyless.env.folder().display(), std::env::var("PATH").unwrap());
    let arguments = [both_platform_arguments(&release, "own"), vec!["--again".to_owned()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let mut for_others = own_job();
    for_others["aud"] = json!("an-organisation");
    let for_others = keyless.github.token(&for_others);
    for environment in [
        &[("PATH", path.as_str()), ("BUILDKITE", "true")][..],
        &[("PATH", path.as_str()), ("CIRCLE_OIDC_TOKEN_V2", for_others.as_str())],
        &[("CIRCLE_OIDC_TOKEN_V2", token.as_str())],
    ] {
        let run = keyless.run(LogVersion::V2, &arguments, environment).exits(0);
        assert_hidden(&run, &token);
    }
    assert_eq!(keyless.env.bed.log.size(), 6);
    let run = keyless.run(LogVersion::V2, &arguments, &[("PATH", "/nowhere"), ("BUILDKITE", "true")]);
    run.exits(3).fails_with("this job got no identity token");
}

#[test]
fn requests_to_services_are_retried_a_few_times() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    keyless.env.bed.registry.clear_requests();
    keyless.fulcio.add_fault(Fault::status(500));
    keyless
        .attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[])
        .exits(3)
        .fails_with("answered 500");
    assert_eq!(keyless.fulcio.request_count(), 3);
    assert!(keyless.env.bed.registry.writes().is_empty());
    keyless.fulcio.clear_faults();

    // Two requests are answered with 503. Two others arrive, but their answers are lost.
    keyless.fulcio.add_fault(Fault::status(503).times(2));
    let lost = || Fault::new(FaultAction::AfterWriteStatus(CannedResponse::status(502))).times(2);
    keyless.rekor.add_fault(lost());
    keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[]).exits(0);
    // Rekor v1 returns the existing entry, so each statement has one.
    assert_eq!(keyless.rekor.size(), 2);
    keyless.env.bed.log.add_fault(lost());
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &["--again"]).exits(0);
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_certificate_that_expires_during_the_run_is_replaced() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let lifetime = Duration::from_secs(3);
    keyless.fulcio.set_lifetime(lifetime);
    let gate = quorate_bed::Gate::default();
    keyless.rekor.add_fault(gate.fault().times(1));
    std::thread::scope(|scope| {
        scope.spawn(|| keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[]).exits(0));
        wait_until("the first entry", || gate.is_reached());
        // The first certificate expires, and the next one does not.
        keyless.fulcio.set_lifetime(Duration::from_secs(600));
        // The log states its time in whole seconds.
        wait_for_expiry("the certificate", SystemTime::now() + lifetime + Duration::from_secs(1));
        gate.open();
    });
    assert!(keyless.rekor.size() > 2, "a vote was signed twice");
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
    // A certificate that expires every time is an error.
    let other = keyless.env.assemble_candidate("git-2", "other");
    keyless.fulcio.set_lifetime(Duration::from_secs(3));
    keyless.rekor.add_fault(Fault::new(FaultAction::Delay(Duration::from_secs(5))));
    keyless
        .attest(LogVersion::V1, &other, "own", &keyless.own_token(), &[])
        .exits(3)
        .fails_with("(certificate-time)");
}

#[test]
fn a_timestamp_from_before_the_certificate_is_blamed_on_the_clocks() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let attest = || keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]);

    keyless.env.bed.tsa.set_time(Some(SystemTime::now() - Duration::from_secs(600)));
    attest().exits(3).fails_with("(certificate-time)").fails_with("the clock of the timestamp authority");
    keyless.env.bed.tsa.set_time(None);
    attest().exits(0);
}

#[test]
fn an_equal_statement_is_signed_again_only_with_the_option() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let outcome = |more: &[&str]| {
        let more = [more, &["-o", "json"]].concat();
        let run = keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &more).exits(0);
        run.json()["outcome"].as_str().unwrap().to_owned()
    };
    assert_eq!(outcome(&[]), "attested");
    keyless.env.bed.registry.clear_requests();
    assert_eq!(outcome(&[]), "already");
    assert!(keyless.env.bed.registry.writes().is_empty());
    assert_eq!(keyless.env.bed.log.size(), 2);
    assert_eq!(outcome(&["--again"]), "attested");
    assert_eq!(keyless.env.bed.log.size(), 4);
    assert!(!keyless.env.bed.registry.writes().is_empty());
}

#[test]
fn no_build_is_signed_if_one_differs() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let mut release = keyless.env.assemble_candidate("git-1", "hello");
    let right = release.images[1].config_digest.clone();
    release.images[1].config_digest = quorate_support::build_image("arm64", "something else").config_digest;
    keyless.env.bed.registry.clear_requests();
    keyless
        .attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[])
        .exits(1)
        .fails_with("(config-differs)");
    assert_eq!(keyless.env.bed.log.size(), 0);
    assert!(keyless.env.bed.registry.writes().is_empty());
    keyless
        .attest(LogVersion::V2, &release, "own", &keyless.own_token(), &["--vote-out", "bundle.json"])
        .exits(2)
        .fails_with("of a single platform");
    release.images[1].config_digest = right;
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);
    assert_eq!(keyless.env.bed.log.size(), 2);
}

#[test]
fn all_services_come_from_one_source() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let service = |url: String, version: u32| json!([{"url": url, "majorApiVersion": version, "validFor": {"start": "2020-01-01T00:00:00Z"}, "operator": "bed"}]);
    let config = json!({
        "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
        "caUrls": service(keyless.fulcio.url(), 1),
        "oidcUrls": [],
        "rekorTlogUrls": service(keyless.rekor.url(), 1),
        "tsaUrls": service(keyless.env.bed.tsa.url(), 1),
        "rekorTlogConfig": {"selector": "ANY"},
        "tsaConfig": {"selector": "EXACT", "count": 1},
    });
    keyless.env.write("signing.json", config.to_string());
    let token = keyless.own_token();
    let attest = |more: &[&str], forget: &[&str]| {
        let arguments = both_platform_arguments(&release, "own");
        let mut command = keyless.env.command(&[]);
        command
            .args(&arguments)
            .args(["--identity-token", "env:JOB_TOKEN"])
            .args(more)
            .env("JOB_TOKEN", &token);
        for name in forget {
            command.env_remove(name);
        }
        let output = command.stdin(Stdio::null()).output().unwrap();
        ProgramOutput {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    };
    let urls = ["QUORATE_REKOR_URL", "QUORATE_TSA_URL"];
    attest(&["--signing-config", "signing.json"], &[]).exits(2).fails_with("cannot be combined");
    // Without a URL, a custom trusted root does not lead to the public log.
    attest(&[], &urls).exits(2).fails_with("the signing services for this trusted root are not known");
    attest(&[], &["QUORATE_TSA_URL"]).exits(2).fails_with("no verified time");
    attest(&[], &["QUORATE_REKOR_URL"]).exits(2).fails_with("no transparency log");
    attest(&[], &[]).exits(2).fails_with("no key and no certificate authority");
    let bystander = Bystander::start();
    let plain = format!("http://{}", bystander.reserved_host());
    attest(&["--fulcio-url", &plain], &[]).exits(2).fails_with("is not https");
    bystander.assert_not_contacted();
    // The file also lists the timestamp authority of the remaining variable.
    attest(&["--signing-config", "signing.json"], &urls[..1]).exits(0);
    assert_eq!((keyless.rekor.size(), keyless.env.bed.tsa.request_count()), (2, 2));
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
    // With two log operators, each log gets an entry.
    let mut several = config;
    several["rekorTlogConfig"] = json!({"selector": "EXACT", "count": 2});
    let mut other = service(keyless.env.bed.log.url(), 2)[0].clone();
    other["operator"] = json!("another");
    several["rekorTlogUrls"].as_array_mut().unwrap().push(other);
    keyless.env.write("several.json", several.to_string());
    attest(&["--signing-config", "several.json", "--again"], &urls).exits(0);
    assert_eq!((keyless.rekor.size(), keyless.env.bed.log.size()), (4, 2));
    keyless.env.quorate(&["verify", &release.reference]).exits(0);
}

/// The servers that a run uses.
#[derive(Clone, Copy, Debug)]
enum Server {
    Registry,
    Fulcio,
    Log,
    Tsa,
}

impl Server {
    const ALL: [Self; 4] = [Self::Registry, Self::Fulcio, Self::Log, Self::Tsa];

    fn add_fault(self, keyless: &KeylessEnv, log: LogVersion, fault: Fault) {
        match (self, log) {
            (Self::Registry, _) => keyless.env.bed.registry.add_fault(fault),
            (Self::Fulcio, _) => keyless.fulcio.add_fault(fault),
            (Self::Log, LogVersion::V1) => keyless.rekor.add_fault(fault),
            (Self::Log, LogVersion::V2) => keyless.env.bed.log.add_fault(fault),
            (Self::Tsa, _) => keyless.env.bed.tsa.add_fault(fault),
        }
    }

    fn clear_faults(self, keyless: &KeylessEnv, log: LogVersion) {
        match (self, log) {
            (Self::Registry, _) => keyless.env.bed.registry.clear_faults(),
            (Self::Fulcio, _) => keyless.fulcio.clear_faults(),
            (Self::Log, LogVersion::V1) => keyless.rekor.clear_faults(),
            (Self::Log, LogVersion::V2) => keyless.env.bed.log.clear_faults(),
            (Self::Tsa, _) => keyless.env.bed.tsa.clear_faults(),
        }
    }

    fn request_count(self, keyless: &KeylessEnv, log: LogVersion) -> usize {
        match (self, log) {
            (Self::Registry, _) => keyless.env.bed.registry.requests().len(),
            (Self::Fulcio, _) => keyless.fulcio.request_count(),
            (Self::Log, LogVersion::V1) => keyless.rekor.request_count(),
            (Self::Log, LogVersion::V2) => keyless.env.bed.log.request_count(),
            (Self::Tsa, _) => keyless.env.bed.tsa.request_count(),
        }
    }
}

impl KeylessEnv {
    /// A release of one platform that needs one vote. Returns its reference, and
    /// the arguments of `attest` for it.
    fn single_platform_release(&self, name: &str) -> (String, Vec<String>) {
        let policy = format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\n\
             [[builder]]\nname = \"own\"\noperator = \"Acme\"\nissuer = \"{GITHUB_ISSUER}\"\n\
             san = \"https://github.com/acme/app/.github/workflows/build.yml@{MAIN_REF}\"\n",
            self.env.repository()
        );
        self.env.write_policy(policy);
        let (reference, pushed) = (self.env.reference(name), format!("{name}-amd64"));
        let image = self.env.push(&pushed, AMD64.0, name);
        self.env.quorate(&["assemble", &reference, &self.env.reference(&pushed)]).exits(0);
        let config = image.config_digest.as_str();
        let arguments = ["attest", &reference, "--builder", "own", "--platform", AMD64.1];
        let output =
            ["--config-digest", config, "--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1"];
        let source = ["--source-uri", SOURCE, "--ref", MAIN_REF, "--no-infer", "-o", "json"];
        let arguments = [&arguments[..], &output, &source, &["--identity-token", "env:JOB_TOKEN"]].concat();
        (reference.clone(), arguments.into_iter().map(str::to_owned).collect())
    }

    fn attest_single_platform(&self, log: LogVersion, arguments: &[String], more: &[&str]) -> ProgramOutput {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(more.iter().copied()).collect();
        self.run(log, &arguments, &[("JOB_TOKEN", &self.own_token())])
    }

    /// The number of bundles that are attached to the image, read without the tested program.
    fn count_attached(&self, reference: &str, referrers: bool) -> usize {
        let (_, tag) = reference.rsplit_once(':').unwrap();
        let digest = self.env.tag_digest(&format!("{tag}-amd64")).unwrap();
        if !referrers {
            let tag = |k: usize| format!("{}.q-own.{k}", digest.replace(':', "-"));
            return (0..9).filter(|k| self.env.tag_digest(&tag(*k)).is_some()).count();
        }
        let path = format!("/v2/acme/app/referrers/{digest}");
        let listed: Value =
            serde_json::from_slice(&client::get(&self.env.host(), &path, None).unwrap().body).unwrap();
        listed["manifests"].as_array().unwrap().len()
    }

    fn spawn(&self, log: LogVersion, arguments: &[String]) -> Child {
        let mut command = self.env.command(&[]);
        command.args(arguments).env("JOB_TOKEN", self.own_token()).envs(self.environment(log));
        if log == LogVersion::V1 {
            command.env_remove("QUORATE_TSA_URL");
        }
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    }

    /// Kills a run when the server has received the request at `position`. Returns
    /// whether there was such a request.
    fn kill_at(&self, log: LogVersion, server: Server, arguments: &[String], position: usize) -> bool {
        let before = server.request_count(self, log);
        server.add_fault(self, log, Fault::new(FaultAction::Hang).skip(position).times(1));
        let mut child = self.spawn(log, arguments);
        let mut ended = None;
        wait_until(&format!("request {position}"), || {
            ended = child.try_wait().unwrap();
            ended.is_some() || server.request_count(self, log) - before > position
        });
        let _ = child.kill();
        child.wait().unwrap();
        server.clear_faults(self, log);
        assert!(ended.is_none_or(|status| status.success()), "a run that was not killed failed");
        ended.is_none()
    }

    /// Asserts that the next run completes the vote of a killed one, and that
    /// the run after it finds this vote.
    #[track_caller]
    fn assert_completed(
        &self,
        log: LogVersion,
        referrers: bool,
        reference: &str,
        arguments: &[String],
        what: &str,
    ) {
        self.attest_single_platform(log, arguments, &[]).exits(0);
        let again = self.attest_single_platform(log, arguments, &[]).exits(0).json();
        assert_eq!(again["outcome"], "already", "{what}");
        assert_eq!(self.count_attached(reference, referrers), 1, "{what}");
        let verdict = self.env.quorate(&["verify", reference, "-o", "json"]).exits(0).json();
        assert_eq!(verdict["platforms"][0]["have"], 1, "{what}");
        assert_eq!(verdict["ignored"], json!([]), "{what}");
    }
}

/// The log, whether the registry has the referrers API, and the minimum number of
/// requests to each of [`Server::ALL`].
const RUNS: [(LogVersion, bool, [usize; 4]); 2] =
    [(LogVersion::V1, true, [10, 1, 1, 0]), (LogVersion::V2, false, [15, 1, 1, 1])];

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_the_next_run_completes_a_run_that_was_killed_anywhere() {
    for (log, referrers, requests) in RUNS {
        let keyless = KeylessEnv::new(RegistryOptions { referrers, ..Default::default() });
        for (server, requests) in Server::ALL.into_iter().zip(requests) {
            for position in 0.. {
                let what = format!("{server:?}, {position}");
                let name = format!("git-{server:?}-{position}").to_lowercase();
                let (reference, arguments) = keyless.single_platform_release(&name);
                if !keyless.kill_at(log, server, &arguments, position) {
                    assert!(position >= requests, "{what}: there were but {position} requests");
                    break;
                }
                keyless.assert_completed(log, referrers, &reference, &arguments, &what);
            }
        }
    }
}

#[test]
fn the_next_run_completes_a_run_that_was_killed_after_its_log_entry() {
    for (log, referrers, _) in RUNS {
        let keyless = KeylessEnv::new(RegistryOptions { referrers, ..Default::default() });
        let (reference, arguments) = keyless.single_platform_release("git-1");
        let size = || if log == LogVersion::V1 { keyless.rekor.size() } else { keyless.env.bed.log.size() };
        // The log has the entry, but never answers.
        let server = Server::Log;
        server.add_fault(&keyless, log, Fault::new(FaultAction::AfterWriteHang));
        let mut child = keyless.spawn(log, &arguments);
        wait_until("the entry", || size() > 0);
        child.kill().unwrap();
        assert!(!child.wait().unwrap().success());
        server.clear_faults(&keyless, log);
        assert_eq!(keyless.count_attached(&reference, referrers), 0);
        keyless.assert_completed(log, referrers, &reference, &arguments, "killed after the log");
        // The next run completes the same signature.
        assert_eq!(size(), 1);
    }
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_an_outage_of_any_server_is_reported() {
    for (log, referrers, requests) in RUNS {
        let keyless = KeylessEnv::new(RegistryOptions { referrers, ..Default::default() });
        for (server, requests) in Server::ALL.into_iter().zip(requests) {
            if requests == 0 {
                continue;
            }
            let (reference, arguments) =
                keyless.single_platform_release(&format!("git-{server:?}").to_lowercase());
            let attached = || keyless.count_attached(&reference, referrers);
            let registry = matches!(server, Server::Registry);
            for (action, says, of_registry) in [
                (FaultAction::Status(CannedResponse::status(503)), "answered 503", "registry-server-error"),
                (FaultAction::Reset, "error sending request", "registry-unreachable"),
                (FaultAction::Hang, "the time of the run is over", "registry-timeout"),
            ] {
                let what = format!("{server:?} {action:?}");
                let hangs = matches!(action, FaultAction::Hang);
                server.add_fault(&keyless, log, Fault::new(action));
                with_rising_timeout(|seconds| {
                    keyless.env.bed.registry.clear_requests();
                    let before = server.request_count(&keyless, log);
                    let seconds = seconds.to_string();

                    let run = keyless.attest_single_platform(
                        log,
                        &arguments,
                        &["--timeout", &format!("{seconds}s")],
                    );
                    let written = keyless.env.bed.registry.writes();
                    assert!(run.code == 3, "{what}: exit code {}\n{}", run.code, run.stderr);
                    assert!(written.is_empty(), "{what}: {written:?}");
                    // On a busy machine, the time can end before the first answer, or during a read of the registry.
                    let is_registry_timeout = run.stderr.contains("registry-timeout");
                    let is_other_timeout = if hangs {
                        is_registry_timeout && !registry
                    } else {
                        is_registry_timeout || run.stderr.contains("the time of the run is over")
                    };

                    let is_reached = server.request_count(&keyless, log) > before && !is_other_timeout;
                    if is_reached {
                        run.fails_with(if registry { of_registry } else { says });
                    }
                    is_reached
                });
                server.clear_faults(&keyless, log);
                assert_eq!(attached(), 0, "{what}");
            }
            // A single error is retried.
            server.add_fault(&keyless, log, Fault::status(503).times(1));
            let run = keyless.attest_single_platform(log, &arguments, &[]);
            server.clear_faults(&keyless, log);
            assert_eq!(run.exits(0).json()["outcome"], "attested", "{server:?}");
            keyless.assert_completed(log, referrers, &reference, &arguments, "after an outage");
        }
    }
}

/// `monitor` finds votes that the jobs of the project did not make.
#[test]
fn a_misused_workflow_is_found_in_both_kinds_of_logs() {
    for log in [LogVersion::V1, LogVersion::V2] {
        let keyless = KeylessEnv::new(RegistryOptions::default());
        let (new, old) = (&keyless.env.bed.log, &keyless.rekor);
        let logs = format!("{}={}/api/v2,{}={}", new.origin(), new.url(), old.name(), old.url());
        let monitor = |more: &[&str]| {
            let usual =
                ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &logs, "-o", "json"];
            keyless.env.quorate(&[&usual[..], more].concat())
        };
        let first = monitor(&["--first"]).exits(0).json();
        assert_eq!(first["logs"].as_array().unwrap().len(), 2);

        let release = keyless.env.assemble_candidate("git-1", "hello");
        keyless.attest(log, &release, "own", &keyless.own_token(), &[]).exits(0);
        if log == LogVersion::V1 {
            // The log starts a new tree during the release. The old tree is read first.
            keyless.rekor.rotate_shard();
        }
        let rebuilder =
            keyless.github.token(&github_job("rebuilders/acme", "build.yml", MAIN_REF, OTHER_COMMIT));
        keyless.attest(log, &release, "rebuild", &rebuilder, &[]).exits(0);
        let clear = monitor(&[]).exits(0).json();
        assert_eq!(clear["totals"]["accounted"], 4, "{clear}");

        // An attacker can issue a certificate with the name of the job, but only with an untrusted authority.
        let stranger = Fulcio::start(&[&keyless.github]);
        let token = keyless.own_token();
        let forged = [
            &both_platform_arguments(&release, "own")[..],
            &["--again", "--identity-token", "env:T"].map(str::to_owned),
        ];
        let forged = forged.concat();
        let forged: Vec<&str> = forged.iter().map(String::as_str).collect();
        let url = stranger.url();
        let root =
            keyless_root(&[&keyless.env.bed.log], &[&keyless.rekor], &[&keyless.env.bed.tsa], &[&stranger]);
        keyless.env.write("forged.json", root.to_string());
        let attach_to = format!("{}/forger/app", keyless.env.host());
        let environment = [
            ("T", token.as_str()),
            ("QUORATE_FULCIO_URL", &url),
            ("QUORATE_TRUSTED_ROOT", "forged.json"),
            ("QUORATE_VOTES_TO", &attach_to),
        ];
        keyless.run(log, &forged, &environment).exits(0);
        let ignored = monitor(&[]).exits(0).json();
        assert!(ignored["totals"]["entries"].as_u64().unwrap() > 0, "{ignored}");

        let elsewhere = format!("{}/thief/app", keyless.env.host());
        let next = keyless.env.assemble_candidate("git-2", "hello again");
        keyless.attest(log, &next, "own", &keyless.own_token(), &["--votes-to", &elsewhere]).exits(0);
        let found = monitor(&[]).exits(1).json();
        let findings = found["findings"].as_array().unwrap();
        assert_eq!(findings.len(), 2, "{found}");
        assert!(findings.iter().all(|one| one["what"] == "unknown" && one["builder"] == "own"), "{found}");
        if log == LogVersion::V1 {
            // The entries of the old tree can no longer be read.
            keyless.rekor.hide_inactive_shards();
            let gone = monitor(&[]).exits(1).json();
            assert!(gone["logs"].as_array().unwrap().iter().any(|log| log["state"] == "shrunk"), "{gone}");
        }
    }
}

#[test]
fn ci_jobs_are_found_in_the_index_of_a_rekor_v1() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    keyless.trust_keyless_builders(1);
    let release = keyless.env.assemble_candidate("git-1", "hello");
    let log = format!("{}={}", keyless.rekor.name(), keyless.rekor.url());
    let other = format!("{0}={1}", keyless.env.bed.log.origin(), keyless.env.bed.log.url());
    let monitor = |more: &[&str]| {
        let usual = ["monitor", "--state", "state.json", "--settle", "1s", "-o", "json", "--log-url"];
        keyless.env.quorate(&[&usual[..], &[&log, "--log-url", &other], more].concat())
    };
    // `monitor` searches for the URI of this entry, to test whether the index has URIs.
    let older = keyless.env.assemble_candidate("git-0", "older");
    keyless.attest(LogVersion::V1, &older, "own", &keyless.own_token(), &[]).exits(0);
    monitor(&["--first"]).exits(0);
    keyless.rekor.add_foreign_entries(20_001);
    let state = fs::read(keyless.env.path("state.json")).unwrap();
    keyless.attest(LogVersion::V1, &release, "own", &keyless.own_token(), &[]).exits(0);
    let found = monitor(&["--agree-within", "1ms"]).exits(1).json();
    let logs = found["logs"].as_array().unwrap();
    assert!(logs.iter().any(|log| log["state"] == "searched"), "{logs:?}");
    let found: Vec<&Value> = found["findings"].as_array().unwrap().iter().map(|one| &one["what"]).collect();
    assert_eq!(found, ["alone", "alone"]);
    // An index without URIs returns an empty list, which proves nothing.
    keyless.env.write("state.json", state);
    keyless.rekor.disable_uri_search();
    let run = monitor(&[]).exits(3);
    assert!(run.stdout.contains("does not find the names of CI jobs"), "{}", run.stdout);
    assert!(run.stdout.contains("rekor-v2"), "{}", run.stdout);
}

#[test]
fn the_dissent_of_a_job_outlasts_a_stricter_trust() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let env = &keyless.env;
    let release = env.assemble_candidate("git-1", "hello");
    let keys = "[[builder]]\nname = \"garnix\"\noperator = \"Garnix\"\nkey = \"garnix.key.pub\"\n";
    keyless.trust_keyless_builders(1);
    env.add_rules(keys);
    env.attest_platforms(&release, "garnix", &["--source-uri", SOURCE]).exits(0);
    env.quorate(&["verify", &release.reference]).exits(0);

    // The job logs another result in a Rekor v1, which the policy then excludes.
    let other_result = quorate_support::OTHER_NAR_HASH;
    let line = format!(
        "attest {} --builder own --identity-token env:JOB_TOKEN --platform {} --config-digest {} --nar-hash {other_result} \
         --record-dissent --commit {COMMIT} --sequence 1763700000 --source-uri {SOURCE} --ref {MAIN_REF}",
        release.reference, AMD64.1, release.images[0].config_digest
    );
    let arguments: Vec<&str> = line.split_whitespace().collect();
    keyless.run(LogVersion::V1, &arguments, &[("JOB_TOKEN", &keyless.own_token())]).exits(0);
    env.add_rules("[trust.default]\ntransparency = \"rekor-v2\"\n");

    let report = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
    assert_eq!(describe_cell(&report, "linux/amd64", "own"), "dissent content-differs");
}

#[test]
fn monitor_only_skips_a_certificate_whose_repository_cannot_vote() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let env = &keyless.env;
    let root = keyless_root(&[&env.bed.log], &[], &[&env.bed.tsa], &[&keyless.fulcio]);
    env.write("root.json", root.to_string());
    let release = env.assemble_candidate("git-1", "hello");
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);

    let own = env.read_policy();
    let sources = format!("sources = [\"{SOURCE}\"]\n");
    // Another project calls the same workflow.
    let other = own.replace(&sources, "sources = [\"git+https://github.com/acme/other\"]\n");
    let rule = format!(
        "\n[[image]]\nrepository = \"{}/acme/tool\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n",
        env.host()
    );
    let log = format!("--log-url={}={}/api/v2", env.bed.log.origin(), env.bed.log.url());

    for (policy, watched) in [
        (own, 2),
        (format!("{other}{rule}{sources}"), 2),
        (format!("{other}{rule}"), 2),
        (other.replace("name = \"own\"\n", "name = \"own\"\nclaims = \"workflow\"\n"), 2),
        (other, 0),
    ] {
        env.write_policy(&policy);
        let run = env.quorate(&["monitor", "--state=state.json", "--first", "--from=0", &log, "-o", "json"]);
        assert_eq!(run.exits(0).json()["totals"]["waiting"], watched, "{policy}");
        fs::remove_file(env.path("state.json")).unwrap();
    }
}

#[test]
fn an_authority_cannot_vote_for_a_builder_with_a_key_or_another_trusted_root() {
    let keyless = KeylessEnv::new(RegistryOptions::default());
    let env = &keyless.env;
    keyless.trust_keyless_builders(1);
    let release = env.assemble_candidate("git-1", "hello");
    keyless.attest(LogVersion::V2, &release, "own", &keyless.own_token(), &[]).exits(0);
    let verify = || env.quorate(&["verify", &release.reference, "-o", "json"]);
    verify().exits(0);

    // The two roots only differ in their certificate authority.
    let authority = Fulcio::start(&[&keyless.github]);
    let root = keyless_root(&[&env.bed.log], &[&keyless.rekor], &[&env.bed.tsa], &[&authority]);
    env.write("private.json", root.to_string());
    env.add_builder_fields("own", "trust = 'private'");
    env.append_to_policy("[trust.private]\ntrusted_root = 'private.json'\n");
    assert_eq!(verify().exits(1).json()["ignored"][0]["reason"], "certificate-untrusted");

    // The other builders still use the authority that has certified the vote.
    keyless.trust_keyless_builders(1);
    let san = format!("https://github.com/acme/app/.github/workflows/build.yml@{MAIN_REF}");
    env.edit_policy(&format!("issuer = {GITHUB_ISSUER:?}\nsan = {san:?}"), "key = 'github.key.pub'");
    assert_eq!(verify().exits(1).json()["ignored"][0]["reason"], "signer-unknown");
}
