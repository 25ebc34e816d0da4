//! Builders without keys: CI jobs that get certificates from Fulcio for their identity tokens.

use std::fs;
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::{Duration, SystemTime};

use quorate_bed::issuer::{github_job, gitlab_job};
use quorate_bed::{
    Answer, Fault, FaultAction, Fulcio, Issuer, Misissue, RegistryOptions, RekorV1, client, keyless_root,
};
use quorate_support::waiting::{wait_for_expiry, wait_until, with_rising_timeout};
use quorate_support::{
    AMD64, ARM64, COMMIT, GITHUB, GITLAB, MAIN, NAR_HASH, OTHER_COMMIT, Release, Run, SOURCE, TestEnv, cell,
};
use serde_json::{Value, json};

/// A test environment with the services for keyless signing.
struct Works {
    env: TestEnv,
    github: Issuer,
    gitlab: Issuer,
    fulcio: Fulcio,
    rekor: RekorV1,
}

/// The transparency log of a run.
#[derive(Clone, Copy, PartialEq)]
enum Log {
    /// Rekor v1 without a timestamp authority: the time of the log counts.
    V1,
    /// Rekor v2 with a timestamp authority.
    V2,
}

impl Works {
    fn new(options: RegistryOptions) -> Self {
        let env = TestEnv::new(options);
        let (github, gitlab) = (Issuer::start(GITHUB), Issuer::start(GITLAB));
        let fulcio = Fulcio::start(&[&github, &gitlab]);
        let rekor = RekorV1::start();
        let root = keyless_root(&[&env.bed.log], &[&rekor], &[&env.bed.tsa], &[&fulcio]);
        env.write("root.json", root.to_string());
        let works = Self { env, github, gitlab, fulcio, rekor };
        works.policy(3);
        works
    }

    /// One builder is the job of the project. The others build its source in other repositories.
    fn policy(&self, quorum: u32) {
        let workflow =
            |repository: &str| format!("https://github.com/{repository}/.github/workflows/build.yml@{MAIN}");
        let builder = |name: &str, operator: &str, issuer: &str, san: &str, more: &str| {
            format!(
                "\n[[builder]]\nname = \"{name}\"\noperator = \"{operator}\"\nissuer = \"{issuer}\"\nsan = \"{san}\"\n{more}"
            )
        };
        let rebuilder = "claims = \"workflow\"\n";
        let pipeline = format!("https://gitlab.com/acme/app//.gitlab-ci.yml@{MAIN}");
        self.env.write(
            "quorate.toml",
            format!(
                "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\", \"linux/arm64\"]\n\
                 quorum = {quorum}\nsources = [\"{SOURCE}\"]\n{}{}{}",
                self.env.repository(),
                builder("own", "Acme", GITHUB, &workflow("acme/app"), ""),
                builder("gitlab", "GitLab", GITLAB, &pipeline, rebuilder),
                builder("rebuild", "Rebuilders", GITHUB, &workflow("rebuilders/acme"), rebuilder),
            ),
        );
    }

    fn environment(&self, log: Log) -> Vec<(String, String)> {
        let mut environment = vec![("QUORATE_FULCIO_URL".to_owned(), self.fulcio.url())];
        if log == Log::V1 {
            environment.push(("QUORATE_REKOR_URL".to_owned(), self.rekor.url()));
            environment.push(("QUORATE_REKOR_VERSION".to_owned(), "1".to_owned()));
        }
        environment
    }

    /// Runs the program with these services, and with further variables.
    fn run(&self, log: Log, arguments: &[&str], more: &[(&str, &str)]) -> Run {
        let mut command = self.env.command(arguments);
        command.envs(self.environment(log)).envs(more.iter().copied()).stdin(Stdio::null());
        if log == Log::V1 {
            command.env_remove("QUORATE_TSA_URL");
        }
        let output = command.output().unwrap();
        Run {
            code: output.status.code().unwrap_or(-1),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    /// Attests both platforms, with a token in a variable.
    fn attest(&self, log: Log, release: &Release, builder: &str, token: &str, more: &[&str]) -> Run {
        let token_at = ["--identity-token", "env:JOB_TOKEN"];
        let arguments = [&both(release, builder)[..], &token_at.map(str::to_owned)].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(more.iter().copied()).collect();
        let run = self.run(log, &arguments, &[("JOB_TOKEN", token)]);
        assert_hidden(&run, token);
        run
    }

    /// A token for the job of the project.
    fn own(&self) -> String {
        self.github.token(&own_job())
    }
}

fn own_job() -> Value {
    github_job("acme/app", "build.yml", MAIN, COMMIT)
}

/// The arguments of `attest` for the builds of both platforms.
fn both(release: &Release, builder: &str) -> Vec<String> {
    let mut arguments: Vec<String> =
        ["attest", &release.reference, "--builder", builder].map(str::to_owned).to_vec();
    for ((_, system), image) in [AMD64, ARM64].iter().zip(&release.images) {
        arguments.extend(["--config-digest".to_owned(), format!("{system}={}", image.config_digest)]);
        arguments.extend(["--nar-hash".to_owned(), format!("{system}={NAR_HASH}")]);
    }
    let rest = ["--commit", COMMIT, "--sequence", "1", "--source-uri", SOURCE, "--ref", MAIN, "--no-infer"];
    arguments.extend(rest.map(str::to_owned));
    arguments
}

/// Asserts that no part of a token was printed.
#[track_caller]
fn assert_hidden(run: &Run, token: &str) {
    for part in token.split('.').filter(|part| part.len() > 20) {
        assert!(!run.stdout.contains(part) && !run.stderr.contains(part), "{}{}", run.stdout, run.stderr);
    }
}

fn first_line(run: &Run) -> &str {
    run.stderr.lines().next().unwrap_or_default()
}

#[test]
fn three_jobs_release_without_a_key() {
    for (log, referrers) in [(Log::V1, true), (Log::V2, false)] {
        let works = Works::new(RegistryOptions { referrers, ..Default::default() });
        let release = works.env.release("git-1", "hello");

        // The job of the project requests its token from the runner.
        works.github.set_job(own_job());
        let arguments = [both(&release, "own"), vec!["-o".to_owned(), "json".to_owned()]].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let url = works.github.request_url();
        let runner = [
            ("GITHUB_ACTIONS", "true"),
            ("ACTIONS_ID_TOKEN_REQUEST_URL", url.as_str()),
            ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN),
        ];
        let run = works.run(log, &arguments, &runner).exits(0);
        assert_hidden(&run, Issuer::REQUEST_TOKEN);
        let report = run.json();
        assert_eq!(report["outcome"], "attested");
        let builds = report["builds"].as_array().unwrap();
        assert_eq!(builds.len(), 2);
        for (build, (_, system)) in builds.iter().zip([AMD64, ARM64]) {
            assert_eq!(build["system"], system);
            assert_eq!(build["signer"]["issuer"], GITHUB);
            assert_eq!(
                build["signer"]["san"],
                format!("https://github.com/acme/app/.github/workflows/build.yml@{MAIN}")
            );
            assert!(build["time"].is_string(), "{build}");
        }
        // Both builds share one token and one certificate.
        assert_eq!((works.github.requests().len(), works.fulcio.request_count()), (1, 1));

        // GitLab passes the token in a variable. The rebuilder has it in a file.
        let arguments = both(&release, "gitlab");
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let token = works.gitlab.token(&gitlab_job("acme/app", "main", COMMIT));
        let run = works.run(log, &arguments, &[("GITLAB_CI", "true"), ("SIGSTORE_ID_TOKEN", &token)]);
        assert_hidden(&run, &token);
        run.exits(0);
        let pack = format!("{}@{}", works.env.repository(), release.digest);
        works.env.quorate(&["verify", &pack]).exits(1);
        let token = works.github.token(&github_job("rebuilders/acme", "build.yml", MAIN, OTHER_COMMIT));
        works.env.write("token", format!("{token}\n"));
        let arguments = [both(&release, "rebuild"), vec!["--identity-token".into(), "token".into()]].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let run = works.run(log, &arguments, &[]);
        assert_hidden(&run, &token);
        run.exits(0);

        let verdict = works.env.quorate(&["verify", &pack, "-o", "json"]).exits(0).json();
        for platform in ["linux/amd64", "linux/arm64"] {
            for builder in ["own", "gitlab", "rebuild"] {
                assert_eq!(cell(&verdict, platform, builder), "counted", "{platform} {builder}");
            }
        }
        // The promote job must not sign its record as a builder.
        let promote = ["promote", &pack, "--tag", "v1", "--record", "--identity-token", "env:JOB_TOKEN"];
        let run = works.run(log, &promote, &[("JOB_TOKEN", &works.own())]);
        assert_hidden(&run, &works.own());
        run.exits(2).says("the record would be signed as the builder `own`");
        assert_eq!(works.env.named("v1"), None);
        // A separate job can sign the record.
        let gate = works.github.token(&github_job("acme/gate", "promote.yml", MAIN, OTHER_COMMIT));
        let run = works.run(log, &[&promote[..], &["-o", "json"]].concat(), &[("JOB_TOKEN", &gate)]);
        assert_hidden(&run, &gate);
        assert_eq!(run.exits(0).json()["record"]["action"], "attached");
        assert_eq!(works.env.named("v1").as_deref(), Some(release.digest.as_str()));
        let size = if log == Log::V1 { works.rekor.size() } else { works.env.bed.log.size() };
        assert_eq!(size, 7);
        assert_eq!(works.env.bed.tsa.request_count(), if log == Log::V1 { 0 } else { 7 });
    }
}

/// Other services can reuse a token for `sigstore`. They cannot reuse a token for a private Fulcio.
#[test]
fn the_user_chooses_the_audience_of_the_token() {
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    let again = "could use it to sign as this job";
    let run = works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(0);
    assert_eq!(run.stderr.matches(again).count(), 1, "{}", run.stderr);
    assert!(run.stderr.contains(&works.fulcio.url()), "{}", run.stderr);

    works.github.set_audience("acme");
    works.github.set_job(own_job());
    let url = works.github.request_url();
    let runner = [
        ("GITHUB_ACTIONS", "true"),
        ("ACTIONS_ID_TOKEN_REQUEST_URL", url.as_str()),
        ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN),
    ];
    let arguments = [both(&release, "own"), vec!["--again".to_owned()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    // The audience that a service expects is only shown to the user, and never used automatically.
    works.run(Log::V2, &arguments, &runner).exits(3).says("expected audience");
    let named = [&arguments[..], &["--token-audience", "acme"]].concat();
    let run = works.run(Log::V2, &named, &runner).exits(0);
    assert!(!run.stderr.contains(again), "{}", run.stderr);
    // A given token must have the requested audience, too.
    let asked = works.fulcio.request_count();
    let run = works.attest(Log::V2, &release, "own", &works.own(), &["--again", "--token-audience", "acme"]);
    run.exits(2).says("it is for [\"sigstore\"], not for `acme`");
    assert_eq!(works.fulcio.request_count(), asked);
    // A token may have any form in which CI jobs store it.
    let mut claims = own_job();
    claims["aud"] = json!("acme");
    let token = works.github.token(&claims);
    for form in [format!("\"{token}\"\n"), json!({"value": token}).to_string()] {
        works.attest(Log::V2, &release, "own", &form, &["--again", "--token-audience", "acme"]).exits(0);
    }
}

#[test]
fn a_key_can_vote_through_rekor_v1() {
    let works = Works::new(RegistryOptions::default());
    works.env.write("quorate.toml", works.env.policy(1));
    let release = works.env.release("git-1", "hello");
    let arguments = [both(&release, "garnix"), vec!["--key".into(), "garnix.key".into()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    works.run(Log::V1, &arguments, &[]).exits(0);
    assert_eq!((works.rekor.size(), works.fulcio.request_count()), (2, 0));
    works.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn an_ed25519_key_can_only_vote_through_rekor_v1() {
    let works = Works::new(RegistryOptions::default());
    let env = &works.env;
    for name in ["ed25519.key", "ed25519-encrypted.key", "ed25519.pub"] {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/keys").join(name);
        env.write(name, fs::read(file).unwrap());
    }
    env.write("quorate.toml", env.policy(1).replace("garnix.key.pub", "ed25519.pub"));
    let release = env.release("git-1", "hello");
    let attest = |log: Log, key: &str| {
        let arguments = [both(&release, "garnix"), vec!["--key".into(), key.into()]].concat();
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        works.run(log, &arguments, &[("QUORATE_KEY_PASSPHRASE", "correct horse")])
    };
    env.bed.registry.clear_log();
    for key in ["ed25519.key", "ed25519-encrypted.key"] {
        let refused = attest(Log::V2, key).exits(2).says("is an Ed25519 key, but the log");
        assert!(refused.stderr.contains("--rekor-version 1"), "{}", refused.stderr);
    }
    assert!(env.bed.registry.log().is_empty(), "no request is sent");
    assert_eq!((env.bed.log.request_count(), env.bed.tsa.request_count()), (0, 0));
    attest(Log::V1, "ed25519-encrypted.key").exits(0);
    assert_eq!(works.rekor.size(), 2);
    let verified = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!(cell(&verified, "linux/amd64", "garnix"), "counted");
    // The same key from another file is the same builder, so its vote exists already.
    let again = attest(Log::V1, "ed25519.key").exits(0);
    assert!(again.stdout.contains("already"), "{}", again.stdout);
    assert_eq!(works.rekor.size(), 2);

    // `policy check` warns that this key cannot vote through Rekor v2.
    let checked = env.quorate(&["policy", "check", "quorate.toml", "-o", "json"]).exits(0).json();
    let weak = checked["images"][0]["weak"].as_array().unwrap();
    assert!(weak.iter().any(|spot| spot["code"] == "rekor-v1-only"), "{weak:?}");
    env.write("p256.toml", env.policy(1));
    let checked = env.quorate(&["policy", "check", "p256.toml", "-o", "json"]).exits(0).json();
    let weak = checked["images"][0]["weak"].as_array().unwrap();
    assert!(!weak.iter().any(|spot| spot["code"] == "rekor-v1-only"), "{weak:?}");
}

#[test]
fn the_certificate_must_be_what_the_token_says() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    works.env.bed.registry.clear_log();
    for (misissue, says) in [
        (Misissue::OtherKey, "it is for another key"),
        (Misissue::OtherIdentity, "not the bearer of the token"),
        (Misissue::OtherIssuer, "not the bearer of the token"),
        (Misissue::Expired, "it is valid from"),
        (Misissue::OtherAuthority, "(certificate-untrusted)"),
        (Misissue::OtherUse, "(certificate-untrusted)"),
        (Misissue::OtherLog, "(certificate-sct)"),
        (Misissue::NoTimestamp, "(certificate-sct)"),
        (Misissue::NoLog, "does not log its certificates"),
    ] {
        works.fulcio.misissue(Some(misissue));
        let run = works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(3).says(says);
        assert_eq!(works.env.bed.log.size(), 0, "{misissue:?}: {}", first_line(&run));
    }
    assert!(works.env.bed.registry.writes().is_empty());
    works.fulcio.misissue(None);
    works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(0);
    works.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn an_untrusted_or_faulty_log_is_refused() {
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    works.env.bed.registry.clear_log();
    let stranger = RekorV1::start();
    let url = stranger.url();
    let elsewhere = ["--rekor-url", url.as_str(), "--rekor-version", "1"];
    let run = works.attest(Log::V1, &release, "own", &works.own(), &elsewhere);
    run.exits(3).says("(log-unknown)");
    for (fault, says) in [
        (FaultAction::Replace(b"{}".to_vec()), "answered 201: {} (service-malformed)"),
        (FaultAction::Replace(b"not JSON".to_vec()), "answered 201: not JSON (service-malformed)"),
        (FaultAction::Truncate, " (service-malformed)"),
        (
            FaultAction::Status(Answer::status(400).body("text/plain", "no")),
            "answered 400: no (service-refused)",
        ),
        (FaultAction::Status(Answer::status(409)), "answered 409 (service-refused)"),
        (
            FaultAction::Status(Answer::status(409).header("Location", "http://evil.test/x")),
            "answered 409 (service-refused)",
        ),
        (FaultAction::Status(Answer::status(500)), "answered 500 (service-server-error)"),
        (FaultAction::Reset, " (service-unreachable)"),
        (FaultAction::Html, "continue.</p> (service-malformed)"),
    ] {
        // Otherwise, the next run would complete this signature.
        let _ = fs::remove_dir_all(works.env.path(".local"));
        works.rekor.fault(Fault::new(fault));
        works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(3).says(says);
        works.rekor.clear_faults();
    }
    // `attest` waits for up to a minute if the clock of this machine is slow.
    works.rekor.set_time(Some(SystemTime::now() + Duration::from_secs(120)));
    let run = works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(3).says("(time-in-future)");
    assert!(run.stderr.contains("hint: set the clock of this machine"), "{}", run.stderr);
    assert!(works.env.bed.registry.writes().is_empty());
    // With a difference of some seconds, `attest` waits and succeeds.
    let _ = fs::remove_dir_all(works.env.path(".local"));
    works.rekor.set_time(Some(SystemTime::now() + Duration::from_secs(5)));
    works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(0);
}

/// A private Fulcio may have no certificate transparency log, if the trusted root names none.
#[test]
fn a_fulcio_without_a_log_works_with_a_trusted_root_without_one() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    works.fulcio.misissue(Some(Misissue::NoLog));
    let root = fs::read(works.env.path("root.json")).unwrap();
    let mut root: Value = serde_json::from_slice(&root).unwrap();
    root["ctlogs"] = json!([]);
    works.env.write("root.json", root.to_string());
    works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(0);
    let refused = works.env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1);
    assert!(refused.stdout.contains("certificate-sct"), "{}", refused.stdout);
    let policy = fs::read_to_string(works.env.path("quorate.toml")).unwrap();
    works.env.write("quorate.toml", policy + "\n[trust.default]\ntransparency = \"timestamp\"\n");
    works.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_token_that_cannot_be_used_is_refused_before_it_is_sent() {
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    let with = |name: &str, value: Value| {
        let mut job = own_job();
        job[name] = value;
        works.github.token(&job)
    };
    for (token, says) in [
        (with("exp", json!(1_700_000_000)), "it expires at 2023-11-14"),
        (with("aud", json!("acme")), "not for `sigstore`"),
        (with("sub", json!("")), "it names no subject"),
        ("a-password-rather-than-a-token".to_owned(), "not a signed JSON web token"),
        ("x".repeat(20_000), "more than 16384 bytes"),
    ] {
        let run = works.attest(Log::V2, &release, "own", &token, &[]).exits(2).says(says);
        assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    }
    assert_eq!(works.fulcio.request_count(), 0);

    // Other users can see arguments, so a token is refused there and not printed.
    let token = works.own();
    let arguments = [both(&release, "own"), vec!["--identity-token".into(), token.clone()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let run = works.run(Log::V2, &arguments, &[]);
    assert_hidden(&run, &token);
    run.exits(2).says("contains the token");
    let run = works.run(Log::V2, &["attest", "--help"], &[("QUORATE_IDENTITY_TOKEN", &token)]);
    assert_hidden(&run, &token);

    // A Fulcio that does not know the issuer, and one that repeats the token in its answer.
    let forgejo = Issuer::start("https://git.example/api/actions");
    let run = works.attest(Log::V2, &release, "own", &forgejo.token(&own_job()), &[]).exits(3);
    let run = run.says("unsupported issuer: https://git.example");
    assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    for code in [400, 500] {
        let echo = Answer::status(code).body("text/plain", token.as_bytes());
        works.fulcio.fault(Fault::new(FaultAction::Status(echo)));
        works.attest(Log::V2, &release, "own", &token, &[]).exits(3).says("the response is not shown");
        works.fulcio.clear_faults();
    }
    works.attest(Log::V2, &release, "own", &token, &["--verbose"]).exits(0);
}

#[test]
fn a_job_without_a_token_gets_instructions() {
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    let arguments = both(&release, "own");
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    for (environment, says) in [
        (&[][..], "neither a key nor an identity token"),
        (&[("GITHUB_ACTIONS", "true")], "id-token: write"),
        (&[("GITHUB_ACTIONS", "true"), ("FORGEJO_ACTIONS", "true")], "few Fulcios accept"),
        (&[("GITLAB_CI", "true")], "id_tokens: {SIGSTORE_ID_TOKEN"),
    ] {
        let run = works.run(Log::V2, &arguments, environment).exits(2).says(says);
        assert!(run.stderr.contains("`--key FILE` signs with a key"), "{}", run.stderr);
    }
    // A runner that refuses, and one without TLS.
    let url = works.github.request_url();
    let runner = |url| {
        [("ACTIONS_ID_TOKEN_REQUEST_URL", url), ("ACTIONS_ID_TOKEN_REQUEST_TOKEN", Issuer::REQUEST_TOKEN)]
    };
    works.run(Log::V2, &arguments, &runner(&url)).exits(3).says("answered 401 (service-refused)");
    let clear = "http://runner.example/token";
    works.run(Log::V2, &arguments, &runner(clear)).exits(2).says("is not https");
    works.github.set_job(own_job());
    works.run(Log::V2, &arguments, &runner(&url)).exits(0);
}

#[test]
#[cfg(unix)]
fn tokens_are_requested_from_agents_of_other_ci_systems() {
    use std::os::unix::fs::PermissionsExt;
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    let token = works.own();
    works.env.write("token", &token);
    for (program, arguments) in [
        ("buildkite-agent", "oidc request-token --audience sigstore"),
        ("circleci", r#"run oidc get --claims {"aud":"sigstore"}"#),
    ] {
        let script = format!("#!/bin/sh\n[ \"$*\" = '{arguments}' ] && cat \"$HOME/token\"\n");
        works.env.write(program, script);
        std::fs::set_permissions(works.env.path(program), PermissionsExt::from_mode(0o755)).unwrap();
    }
    let path = format!("{}:/usr/bin:/bin", works.env.folder().display());
    let arguments = [both(&release, "own"), vec!["--again".to_owned()]].concat();
    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    let mut for_others = own_job();
    for_others["aud"] = json!("an-organisation");
    let for_others = works.github.token(&for_others);
    for environment in [
        &[("PATH", path.as_str()), ("BUILDKITE", "true")][..],
        &[("PATH", path.as_str()), ("CIRCLE_OIDC_TOKEN_V2", for_others.as_str())],
        &[("CIRCLE_OIDC_TOKEN_V2", token.as_str())],
    ] {
        let run = works.run(Log::V2, &arguments, environment).exits(0);
        assert_hidden(&run, &token);
    }
    assert_eq!(works.env.bed.log.size(), 6);
    let run = works.run(Log::V2, &arguments, &[("PATH", "/nowhere"), ("BUILDKITE", "true")]);
    run.exits(3).says("this job got no identity token");
}

#[test]
fn requests_to_services_are_retried_a_few_times() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    works.env.bed.registry.clear_log();
    works.fulcio.fault(Fault::status(500));
    works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(3).says("answered 500");
    assert_eq!(works.fulcio.request_count(), 3);
    assert!(works.env.bed.registry.writes().is_empty());
    works.fulcio.clear_faults();

    // Two requests are answered with 503. Two others arrive, but their answers are lost.
    works.fulcio.fault(Fault::status(503).times(2));
    let lost = || Fault::new(FaultAction::AfterWriteStatus(Answer::status(502))).times(2);
    works.rekor.fault(lost());
    works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(0);
    // Rekor v1 returns the existing entry, so each statement has one.
    assert_eq!(works.rekor.size(), 2);
    works.env.bed.log.fault(lost());
    works.attest(Log::V2, &release, "own", &works.own(), &["--again"]).exits(0);
    works.env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn a_certificate_that_expires_during_the_run_is_replaced() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    let lifetime = Duration::from_secs(3);
    works.fulcio.set_lifetime(lifetime);
    let gate = quorate_bed::Gate::default();
    works.rekor.fault(gate.fault().times(1));
    std::thread::scope(|scope| {
        scope.spawn(|| works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(0));
        wait_until("the first entry", || gate.is_reached());
        // The first certificate expires, and the next one does not.
        works.fulcio.set_lifetime(Duration::from_secs(600));
        // The log states its time in whole seconds.
        wait_for_expiry("the certificate", SystemTime::now() + lifetime + Duration::from_secs(1));
        gate.open();
    });
    assert!(works.rekor.size() > 2, "a vote was signed twice");
    works.env.quorate(&["verify", &release.reference]).exits(0);
    // A certificate that expires every time is an error.
    let other = works.env.release("git-2", "other");
    works.fulcio.set_lifetime(Duration::from_secs(3));
    works.rekor.fault(Fault::new(FaultAction::Delay(Duration::from_secs(5))));
    works.attest(Log::V1, &other, "own", &works.own(), &[]).exits(3).says("(certificate-time)");
}

#[test]
fn an_equal_statement_is_signed_again_only_with_the_option() {
    let works = Works::new(RegistryOptions::default());
    let release = works.env.release("git-1", "hello");
    let outcome = |more: &[&str]| {
        let more = [more, &["-o", "json"]].concat();
        let run = works.attest(Log::V2, &release, "own", &works.own(), &more).exits(0);
        run.json()["outcome"].as_str().unwrap().to_owned()
    };
    assert_eq!(outcome(&[]), "attested");
    works.env.bed.registry.clear_log();
    assert_eq!(outcome(&[]), "already");
    assert!(works.env.bed.registry.writes().is_empty());
    assert_eq!(works.env.bed.log.size(), 2);
    assert_eq!(outcome(&["--again"]), "attested");
    assert_eq!(works.env.bed.log.size(), 4);
    assert!(!works.env.bed.registry.writes().is_empty());
}

#[test]
fn no_build_is_signed_if_one_differs() {
    let works = Works::new(RegistryOptions::default());
    let mut release = works.env.release("git-1", "hello");
    let [right, wrong] = [1, 0].map(|n: usize| release.images[n].config_digest.clone());
    release.images[1].config_digest = wrong;
    works.env.bed.registry.clear_log();
    works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(1).says("(config-differs)");
    assert_eq!(works.env.bed.log.size(), 0);
    assert!(works.env.bed.registry.writes().is_empty());
    for more in [&["--record-dissent"][..], &["--bundle-out", "bundle.json"]] {
        works.attest(Log::V2, &release, "own", &works.own(), more).exits(2).says("of a single system");
    }
    release.images[1].config_digest = right;
    works.attest(Log::V2, &release, "own", &works.own(), &[]).exits(0);
    assert_eq!(works.env.bed.log.size(), 2);
}

#[test]
fn all_services_come_from_one_source() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    let service = |url: String, version: u32| json!([{"url": url, "majorApiVersion": version, "validFor": {"start": "2020-01-01T00:00:00Z"}, "operator": "bed"}]);
    let config = json!({
        "mediaType": "application/vnd.dev.sigstore.signingconfig.v0.2+json",
        "caUrls": service(works.fulcio.url(), 1),
        "oidcUrls": [],
        "rekorTlogUrls": service(works.rekor.url(), 1),
        "tsaUrls": service(works.env.bed.tsa.url(), 1),
        "rekorTlogConfig": {"selector": "ANY"},
        "tsaConfig": {"selector": "EXACT", "count": 1},
    });
    works.env.write("signing.json", config.to_string());
    let token = works.own();
    let attest = |more: &[&str], forget: &[&str]| {
        let arguments = both(&release, "own");
        let mut command = works.env.command(&[]);
        command
            .args(&arguments)
            .args(["--identity-token", "env:JOB_TOKEN"])
            .args(more)
            .env("JOB_TOKEN", &token);
        for name in forget {
            command.env_remove(name);
        }
        let output = command.stdin(Stdio::null()).output().unwrap();
        Run {
            code: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    };
    let urls = ["QUORATE_REKOR_URL", "QUORATE_TSA_URL"];
    attest(&["--signing-config", "signing.json"], &[]).exits(2).says("cannot be combined");
    // Without a URL, a custom trusted root does not lead to the public log.
    attest(&[], &urls).exits(2).says("the signing services for this trusted root are not known");
    attest(&[], &["QUORATE_TSA_URL"]).exits(2).says("no verified time");
    attest(&[], &["QUORATE_REKOR_URL"]).exits(2).says("no transparency log");
    attest(&[], &[]).exits(2).says("no key and no certificate authority");
    attest(&["--fulcio-url", "http://fulcio.example"], &[]).exits(2).says("is not https");
    // The file also lists the timestamp authority of the remaining variable.
    attest(&["--signing-config", "signing.json"], &urls[..1]).exits(0);
    assert_eq!((works.rekor.size(), works.env.bed.tsa.request_count()), (2, 2));
    works.env.quorate(&["verify", &release.reference]).exits(0);
    // With two log operators, each log gets an entry.
    let mut several = config;
    several["rekorTlogConfig"] = json!({"selector": "EXACT", "count": 2});
    let mut other = service(works.env.bed.log.url(), 2)[0].clone();
    other["operator"] = json!("another");
    several["rekorTlogUrls"].as_array_mut().unwrap().push(other);
    works.env.write("several.json", several.to_string());
    attest(&["--signing-config", "several.json", "--again"], &urls).exits(0);
    assert_eq!((works.rekor.size(), works.env.bed.log.size()), (4, 2));
    works.env.quorate(&["verify", &release.reference]).exits(0);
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

    fn fault(self, works: &Works, log: Log, fault: Fault) {
        match (self, log) {
            (Self::Registry, _) => works.env.bed.registry.fault(fault),
            (Self::Fulcio, _) => works.fulcio.fault(fault),
            (Self::Log, Log::V1) => works.rekor.fault(fault),
            (Self::Log, Log::V2) => works.env.bed.log.fault(fault),
            (Self::Tsa, _) => works.env.bed.tsa.fault(fault),
        }
    }

    fn behave(self, works: &Works, log: Log) {
        match (self, log) {
            (Self::Registry, _) => works.env.bed.registry.clear_faults(),
            (Self::Fulcio, _) => works.fulcio.clear_faults(),
            (Self::Log, Log::V1) => works.rekor.clear_faults(),
            (Self::Log, Log::V2) => works.env.bed.log.clear_faults(),
            (Self::Tsa, _) => works.env.bed.tsa.clear_faults(),
        }
    }

    fn requests(self, works: &Works, log: Log) -> usize {
        match (self, log) {
            (Self::Registry, _) => works.env.bed.registry.log().len(),
            (Self::Fulcio, _) => works.fulcio.request_count(),
            (Self::Log, Log::V1) => works.rekor.request_count(),
            (Self::Log, Log::V2) => works.env.bed.log.request_count(),
            (Self::Tsa, _) => works.env.bed.tsa.request_count(),
        }
    }
}

impl Works {
    /// A release of one platform that needs one vote. Returns its reference, and
    /// the arguments of `attest` for it.
    fn single(&self, name: &str) -> (String, Vec<String>) {
        let policy = format!(
            "version = 1\n\n[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\"]\nquorum = 1\n\n\
             [[builder]]\nname = \"own\"\noperator = \"Acme\"\nissuer = \"{GITHUB}\"\n\
             san = \"https://github.com/acme/app/.github/workflows/build.yml@{MAIN}\"\n",
            self.env.repository()
        );
        self.env.write("quorate.toml", policy);
        let (reference, pushed) = (self.env.at(name), format!("{name}-amd64"));
        let image = self.env.push(&pushed, AMD64.0, name);
        self.env.quorate(&["assemble", &reference, &self.env.at(&pushed)]).exits(0);
        let config = image.config_digest.as_str();
        let arguments = ["attest", &reference, "--builder", "own", "--system", AMD64.1];
        let said = ["--config-digest", config, "--nar-hash", NAR_HASH, "--commit", COMMIT, "--sequence", "1"];
        let source = ["--source-uri", SOURCE, "--ref", MAIN, "--no-infer", "-o", "json"];
        let arguments = [&arguments[..], &said, &source, &["--identity-token", "env:JOB_TOKEN"]].concat();
        (reference.clone(), arguments.into_iter().map(str::to_owned).collect())
    }

    fn single_attest(&self, log: Log, arguments: &[String], more: &[&str]) -> Run {
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).chain(more.iter().copied()).collect();
        self.run(log, &arguments, &[("JOB_TOKEN", &self.own())])
    }

    /// The number of bundles that are attached to the image, read without the tested program.
    fn attached(&self, reference: &str, referrers: bool) -> usize {
        let (_, tag) = reference.rsplit_once(':').unwrap();
        let digest = self.env.named(&format!("{tag}-amd64")).unwrap();
        if !referrers {
            let tag = |k: usize| format!("{}.q-own.{k}", digest.replace(':', "-"));
            return (0..9).filter(|k| self.env.named(&tag(*k)).is_some()).count();
        }
        let path = format!("/v2/acme/app/referrers/{digest}");
        let listed: Value =
            serde_json::from_slice(&client::get(&self.env.host(), &path, None).unwrap().body).unwrap();
        listed["manifests"].as_array().unwrap().len()
    }

    fn spawn(&self, log: Log, arguments: &[String]) -> Child {
        let mut command = self.env.command(&[]);
        command.args(arguments).env("JOB_TOKEN", self.own()).envs(self.environment(log));
        if log == Log::V1 {
            command.env_remove("QUORATE_TSA_URL");
        }
        command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap()
    }

    /// Kills a run when the server has received the request at `position`. Returns
    /// whether there was such a request.
    fn kill_at(&self, log: Log, server: Server, arguments: &[String], position: usize) -> bool {
        let before = server.requests(self, log);
        server.fault(self, log, Fault::new(FaultAction::Hang).skip(position).times(1));
        let mut child = self.spawn(log, arguments);
        let mut ended = None;
        wait_until(&format!("request {position}"), || {
            ended = child.try_wait().unwrap();
            ended.is_some() || server.requests(self, log) - before > position
        });
        let _ = child.kill();
        child.wait().unwrap();
        server.behave(self, log);
        assert!(ended.is_none_or(|status| status.success()), "a run that was not killed failed");
        ended.is_none()
    }

    /// Asserts that the next run completes the vote of a killed one, and that
    /// the run after it finds this vote.
    #[track_caller]
    fn assert_completed(&self, log: Log, referrers: bool, reference: &str, arguments: &[String], what: &str) {
        self.single_attest(log, arguments, &[]).exits(0);
        let again = self.single_attest(log, arguments, &[]).exits(0).json();
        assert_eq!(again["outcome"], "already", "{what}");
        assert_eq!(self.attached(reference, referrers), 1, "{what}");
        let verdict = self.env.quorate(&["verify", reference, "-o", "json"]).exits(0).json();
        assert_eq!(verdict["platforms"][0]["have"], 1, "{what}");
        assert_eq!(verdict["ignored"], json!([]), "{what}");
    }
}

/// The log, whether the registry has the referrers API, and the minimum number of
/// requests to each of [`Server::ALL`].
const RUNS: [(Log, bool, [usize; 4]); 2] = [(Log::V1, true, [10, 1, 1, 0]), (Log::V2, false, [15, 1, 1, 1])];

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_the_next_run_completes_a_run_that_was_killed_anywhere() {
    for (log, referrers, requests) in RUNS {
        let works = Works::new(RegistryOptions { referrers, ..Default::default() });
        for (server, requests) in Server::ALL.into_iter().zip(requests) {
            for position in 0.. {
                let what = format!("{server:?}, {position}");
                let name = format!("git-{server:?}-{position}").to_lowercase();
                let (reference, arguments) = works.single(&name);
                if !works.kill_at(log, server, &arguments, position) {
                    assert!(position >= requests, "{what}: there were but {position} requests");
                    break;
                }
                works.assert_completed(log, referrers, &reference, &arguments, &what);
            }
        }
    }
}

#[test]
fn the_next_run_completes_a_run_that_was_killed_after_its_log_entry() {
    for (log, referrers, _) in RUNS {
        let works = Works::new(RegistryOptions { referrers, ..Default::default() });
        let (reference, arguments) = works.single("git-1");
        let size = || if log == Log::V1 { works.rekor.size() } else { works.env.bed.log.size() };
        // The log has the entry, but never answers.
        let server = Server::Log;
        server.fault(&works, log, Fault::new(FaultAction::AfterWriteHang));
        let mut child = works.spawn(log, &arguments);
        wait_until("the entry", || size() > 0);
        child.kill().unwrap();
        assert!(!child.wait().unwrap().success());
        server.behave(&works, log);
        assert_eq!(works.attached(&reference, referrers), 0);
        works.assert_completed(log, referrers, &reference, &arguments, "killed after the log");
        // The next run completes the same signature.
        assert_eq!(size(), 1);
    }
}

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_an_outage_of_any_server_is_reported() {
    for (log, referrers, requests) in RUNS {
        let works = Works::new(RegistryOptions { referrers, ..Default::default() });
        for (server, requests) in Server::ALL.into_iter().zip(requests) {
            if requests == 0 {
                continue;
            }
            let (reference, arguments) = works.single(&format!("git-{server:?}").to_lowercase());
            let attached = || works.attached(&reference, referrers);
            let registry = matches!(server, Server::Registry);
            for (action, says, of_registry) in [
                (FaultAction::Status(Answer::status(503)), "answered 503", "registry-server-error"),
                (FaultAction::Reset, "error sending request", "registry-unreachable"),
                (FaultAction::Hang, "the time of the run is over", "registry-timeout"),
            ] {
                let what = format!("{server:?} {action:?}");
                let hangs = matches!(action, FaultAction::Hang);
                server.fault(&works, log, Fault::new(action));
                with_rising_timeout(|seconds| {
                    works.env.bed.registry.clear_log();
                    let before = server.requests(&works, log);
                    let seconds = if hangs { seconds } else { 60 }.to_string();
                    let run = works.single_attest(log, &arguments, &["--timeout", &seconds]);
                    let written = works.env.bed.registry.writes();
                    assert!(run.code == 3, "{what}: exit code {}\n{}", run.code, run.stderr);
                    assert!(written.is_empty(), "{what}: {written:?}");
                    // On a busy machine, the time can end during a read of the registry that runs at the same time.
                    let is_other_timeout = hangs && !registry && run.stderr.contains("registry-timeout");
                    let is_reached = server.requests(&works, log) > before && !is_other_timeout;
                    if is_reached {
                        run.says(if registry { of_registry } else { says });
                    }
                    is_reached
                });
                server.behave(&works, log);
                assert_eq!(attached(), 0, "{what}");
            }
            // A single error is retried.
            server.fault(&works, log, Fault::status(503).times(1));
            let run = works.single_attest(log, &arguments, &[]);
            server.behave(&works, log);
            assert_eq!(run.exits(0).json()["outcome"], "attested", "{server:?}");
            works.assert_completed(log, referrers, &reference, &arguments, "after an outage");
        }
    }
}

/// `monitor` finds votes that the jobs of the project did not make.
#[test]
fn a_misused_workflow_is_found_in_both_kinds_of_logs() {
    for log in [Log::V1, Log::V2] {
        let works = Works::new(RegistryOptions::default());
        let (new, old) = (&works.env.bed.log, &works.rekor);
        let logs = format!("{}={}/api/v2,{}={}", new.origin(), new.url(), old.name(), old.url());
        let monitor = |more: &[&str]| {
            let usual =
                ["monitor", "--state", "state.json", "--settle", "1s", "--log-url", &logs, "-o", "json"];
            works.env.quorate(&[&usual[..], more].concat())
        };
        let first = monitor(&["--first"]).exits(0).json();
        assert_eq!(first["logs"].as_array().unwrap().len(), 2);

        let release = works.env.release("git-1", "hello");
        works.attest(log, &release, "own", &works.own(), &[]).exits(0);
        if log == Log::V1 {
            // The log starts a new tree during the release. The old tree is read first.
            works.rekor.rotate();
        }
        let rebuilder = works.github.token(&github_job("rebuilders/acme", "build.yml", MAIN, OTHER_COMMIT));
        works.attest(log, &release, "rebuild", &rebuilder, &[]).exits(0);
        let clear = monitor(&[]).exits(0).json();
        assert_eq!(clear["totals"]["accounted"], 4, "{clear}");

        // An attacker can issue a certificate with the name of the job, but only with an untrusted authority.
        let stranger = Fulcio::start(&[&works.github]);
        let token = works.own();
        let forged =
            [&both(&release, "own")[..], &["--again", "--identity-token", "env:T"].map(str::to_owned)];
        let forged = forged.concat();
        let forged: Vec<&str> = forged.iter().map(String::as_str).collect();
        let url = stranger.url();
        let root = keyless_root(&[&works.env.bed.log], &[&works.rekor], &[&works.env.bed.tsa], &[&stranger]);
        works.env.write("forged.json", root.to_string());
        let attach_to = format!("{}/forger/app", works.env.host());
        let environment = [
            ("T", token.as_str()),
            ("QUORATE_FULCIO_URL", &url),
            ("QUORATE_TRUSTED_ROOT", "forged.json"),
            ("QUORATE_ATTACH_TO", &attach_to),
        ];
        works.run(log, &forged, &environment).exits(0);
        let ignored = monitor(&[]).exits(0).json();
        assert!(ignored["totals"]["entries"].as_u64().unwrap() > 0, "{ignored}");

        let elsewhere = format!("{}/thief/app", works.env.host());
        let next = works.env.release("git-2", "hello again");
        works.attest(log, &next, "own", &works.own(), &["--attach-to", &elsewhere]).exits(0);
        let found = monitor(&[]).exits(1).json();
        let findings = found["findings"].as_array().unwrap();
        assert_eq!(findings.len(), 2, "{found}");
        assert!(findings.iter().all(|one| one["what"] == "unknown" && one["builder"] == "own"), "{found}");
        if log == Log::V1 {
            // The entries of the old tree can no longer be read.
            works.rekor.hide_inactive_shards();
            let gone = monitor(&[]).exits(1).json();
            assert!(gone["logs"].as_array().unwrap().iter().any(|log| log["state"] == "shrunk"), "{gone}");
        }
    }
}

#[test]
fn ci_jobs_are_found_in_the_index_of_a_rekor_v1() {
    let works = Works::new(RegistryOptions::default());
    works.policy(1);
    let release = works.env.release("git-1", "hello");
    let log = format!("{}={}", works.rekor.name(), works.rekor.url());
    let other = format!("{0}={1}", works.env.bed.log.origin(), works.env.bed.log.url());
    let monitor = |more: &[&str]| {
        let usual = ["monitor", "--state", "state.json", "--settle", "1s", "-o", "json", "--log-url"];
        works.env.quorate(&[&usual[..], &[&log, "--log-url", &other], more].concat())
    };
    // `monitor` searches for the URI of this entry, to test whether the index has URIs.
    let older = works.env.release("git-0", "older");
    works.attest(Log::V1, &older, "own", &works.own(), &[]).exits(0);
    monitor(&["--first"]).exits(0);
    works.rekor.add_others(20_001);
    let state = fs::read(works.env.path("state.json")).unwrap();
    works.attest(Log::V1, &release, "own", &works.own(), &[]).exits(0);
    let found = monitor(&["--agree-within", "1ms"]).exits(1).json();
    let logs = found["logs"].as_array().unwrap();
    assert!(logs.iter().any(|log| log["state"] == "searched"), "{logs:?}");
    let found: Vec<&Value> = found["findings"].as_array().unwrap().iter().map(|one| &one["what"]).collect();
    assert_eq!(found, ["alone", "alone"]);
    // An index without URIs returns an empty list, which proves nothing.
    works.env.write("state.json", state);
    works.rekor.find_no_uris();
    let run = monitor(&[]).exits(3);
    assert!(run.stdout.contains("does not find the names of CI jobs"), "{}", run.stdout);
    assert!(run.stdout.contains("rekor-v2"), "{}", run.stdout);
}
