//! Sources of credentials, token requests, and the protection of secrets.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::time::Duration;

use quorate_bed::{Auth, CannedResponse, Fault, FaultAction, RegistryOptions};
use quorate_support::waiting::{wait_until, with_rising_timeout};
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv, clean_command, encode_as_powershell};
use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

const USER: &str = "builder";
const PASSWORD: &str = "correct-horse-battery";

fn start_env(auth: Auth) -> TestEnv {
    let env = TestEnv::new(RegistryOptions { auth, ..RegistryOptions::default() });
    for architecture in ["amd64", "arm64"] {
        env.push(architecture, architecture, "hello");
    }
    env.bed.registry.clear_requests();
    env
}

fn bearer_auth(anonymous_pull: bool) -> Auth {
    Auth::Bearer {
        user: USER.to_owned(),
        password: PASSWORD.to_owned(),
        lifetime: Duration::from_secs(300),
        anonymous_pull,
    }
}

/// Reads both images and writes an index, with verbose output.
fn assemble(env: &TestEnv, more: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
    let [target, amd64, arm64] = ["all", "amd64", "arm64"].map(|tag| env.reference(tag));
    let arguments = [&["assemble", &target, &amd64, &arm64, "--verbose"], more].concat();
    env.quorate_with(&arguments, environment)
}

/// Writes a program into the scratch folder, where `PATH` from [`search_path`] finds it first.
fn install_program(env: &TestEnv, name: &str, script: &str) {
    env.write(name, format!("#!/bin/sh\n{script}\n"));
    fs::set_permissions(env.path(name), fs::Permissions::from_mode(0o755)).unwrap();
}

fn search_path(env: &TestEnv) -> String {
    format!("{}:{}", env.folder().display(), std::env::var("PATH").unwrap())
}

fn write_docker_config(env: &TestEnv, content: &serde_json::Value) {
    env.write("config.json", content.to_string());
}

/// The method and status of each token request.
fn token_requests(env: &TestEnv) -> Vec<String> {
    let log = env.bed.registry.requests();
    log.iter()
        .filter(|r| r.path == "/token")
        .map(|r| format!("{} {}", r.method, r.status.unwrap_or(0)))
        .collect()
}

trait AssertDenied {
    fn assert_denied(self) -> Self;
}

impl AssertDenied for ProgramOutput {
    #[track_caller]
    fn assert_denied(self) -> Self {
        assert!(
            self.stderr.contains("error: the registry request failed (registry-denied)"),
            "{}",
            self.stderr
        );
        self.exits(3)
    }
}

#[track_caller]
fn assert_no_secret_shown(run: &ProgramOutput, secrets: &[&str]) {
    for secret in secrets {
        assert!(
            !run.stdout.contains(secret) && !run.stderr.contains(secret),
            "it shows `{secret}`: {}",
            run.stderr
        );
    }
}

#[test]
fn every_source_of_credentials_works() {
    let encoded = data_encoding::BASE64.encode(format!("{USER}:{PASSWORD}").as_bytes());
    let env = start_env(bearer_auth(false));
    let host = env.host();
    let identity = env.bed.registry.identity_token().to_owned();
    let login = format!("{USER}:{PASSWORD}");
    let token = format!(":{identity}");
    let at_host = format!("{host}=LOGIN");
    let gcp = format!("{host}=gcp");
    let mut op = format!("{host}=op://vault/item");
    install_program(
        &env,
        "gcloud",
        &format!("echo \"$@\" >>argv; [ \"$*\" = 'auth print-access-token' ] && echo {PASSWORD}"),
    );
    install_program(
        &env,
        "op",
        &format!(
            "echo \"$@\" >>argv\ncase \"$*\" in 'read op://vault/item/username') echo {USER};; \
             'read op://vault/item/password') echo {PASSWORD};; *) exit 1;; esac"
        ),
    );
    let stored = |user: &str, secret: &str| {
        format!("echo \"$@\" >>argv; cat >asked; echo '{{\"Username\":\"{user}\",\"Secret\":\"{secret}\"}}'")
    };
    install_program(&env, "docker-credential-password", &stored(USER, PASSWORD));
    install_program(&env, "docker-credential-identity", &stored("<token>", &identity));
    let path = search_path(&env);

    let (get, post) = ("GET 200", "POST 200");
    let empty = serde_json::json!({});
    let file = |auths: serde_json::Value| serde_json::json!({ "auths": { &host: auths } });
    let cases: &[(&str, serde_json::Value, &[&str], &str)] = &[
        ("a user and password in a file", file(serde_json::json!({ "auth": encoded })), &[], get),
        ("an identity token in a file", file(serde_json::json!({ "identitytoken": identity })), &[], post),
        ("a helper", serde_json::json!({"credHelpers": { &host: "password" }}), &[], get),
        (
            "a helper with an identity token",
            serde_json::json!({"credHelpers": { &host: "identity" }}),
            &[],
            post,
        ),
        (
            "a store, with an entry that is empty",
            serde_json::json!({"auths": { &host: {} }, "credsStore": "password"}),
            &[],
            get,
        ),
        ("a variable", empty.clone(), &["--creds-env", "LOGIN"], get),
        ("a variable for this host", empty.clone(), &["--creds-env", &at_host], get),
        ("a variable with an identity token", empty.clone(), &["--creds-env", "TOKEN"], post),
        ("1Password", empty.clone(), &["--creds", "op://vault/item"], get),
        ("1Password for this host", empty.clone(), &["--creds", &op], get),
    ];
    for (name, content, arguments, expected) in cases {
        write_docker_config(&env, content);
        env.bed.registry.clear_requests();
        let environment = [("LOGIN", login.as_str()), ("TOKEN", &token), ("PATH", &path)];
        let run = assemble(&env, arguments, &environment);
        assert_eq!(run.code, 0, "{name}: {}", run.stderr);
        // Two images, their configurations and a write need one token.
        assert_eq!(token_requests(&env), [*expected], "{name}");
        assert_no_secret_shown(&run, &[PASSWORD, &identity, &encoded]);
    }
    // The user name for tokens of gcloud is fixed, and this registry has another user.
    op = format!("{host}=op://vault/item/username,op://vault/item/password");
    write_docker_config(&env, &empty);
    assemble(&env, &["--creds", &op], &[("PATH", &path)]).exits(0);
    assemble(&env, &["--creds", &gcp], &[("PATH", &path)]).assert_denied();
    // No secret was an argument of a program, or was sent to a helper.
    let argv = fs::read_to_string(env.path("argv")).unwrap();
    assert!(argv.contains("get\n") && argv.contains("auth print-access-token\n"), "{argv}");
    assert!(!argv.contains(PASSWORD) && !argv.contains(&identity), "{argv}");
    assert_eq!(fs::read_to_string(env.path("asked")).unwrap(), host);
}

#[test]
fn a_rejected_login_is_fetched_again_for_the_next_request() {
    for auth in [Auth::Basic { user: USER.to_owned(), password: PASSWORD.to_owned() }, bearer_auth(false)] {
        let env = start_env(auth);
        let login = |password: &str| format!(r#"echo '{{"Username":"{USER}","Secret":"{password}"}}'"#);
        let script =
            format!("if [ -e used ]; then {}; else touch used; {}; fi", login(PASSWORD), login("old"));
        install_program(&env, "docker-credential-cloud", &script);
        write_docker_config(&env, &serde_json::json!({"credHelpers": { env.host(): "cloud" }}));
        env.write("cluster.toml", "version = 1\n");
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        let mut command = WebhookReplica::command(&env, "only", "hook");
        let replica = WebhookReplica::start(&env, "hook", command.env("PATH", search_path(&env)));

        // The image has no votes, so a read with access refuses it.
        let answers = [(); 2].map(|()| replica.answer(&env.reference("amd64")));
        assert_eq!(answers, ["undecided", "refused"]);
    }
}

#[test]
fn logins_of_other_tools_are_found() {
    let env = start_env(bearer_auth(false));
    let host = env.host();
    let login = |password: &str| {
        let auth = data_encoding::BASE64.encode(format!("{USER}:{password}\n").as_bytes());
        serde_json::json!({ "auths": { &host: { "auth": auth } } }).to_string()
    };
    let (good, stale) = (login(PASSWORD), login("stale"));
    let named = serde_json::json!({"username": USER, "password": PASSWORD, "auth": "", "identitytoken": ""});
    // An empty entry for the repository does not hide the entry for the host.
    let both =
        serde_json::json!({"auths": { format!("{host}/acme"): {"auth": ""}, &host: named }}).to_string();
    fs::create_dir(env.path("containers")).unwrap();
    let folder = env.folder().to_str().unwrap();
    let file = env.path("containers/auth.json").display().to_string();
    for (name, config, auth, environment) in [
        ("docker's variable", "{}", "", vec![("DOCKER_AUTH_CONFIG", good.as_str())]),
        ("docker's file, before its variable", &good, "", vec![("DOCKER_AUTH_CONFIG", &stale)]),
        ("podman's file", "", &good, vec![("XDG_RUNTIME_DIR", folder)]),
        ("a file that is named", &stale, &good, vec![("REGISTRY_AUTH_FILE", &file)]),
        ("a byte-order mark", &format!("\u{feff}{good}"), "", vec![]),
        ("empty fields and entries", &both, "", vec![]),
    ] {
        env.write("config.json", config);
        env.write("containers/auth.json", auth);
        let run = assemble(&env, &[], &environment);
        assert_eq!(run.code, 0, "{name}: {}", run.stderr);
        assert_no_secret_shown(&run, &[PASSWORD]);
    }
    env.write("containers/auth.json", "");
    env.write("config.json", encode_as_powershell(&good));
    assemble(&env, &[], &[]).exits(0);
    env.write("config.json", [good.as_bytes(), b"\n\xfc"].concat());
    let damaged = assemble(&env, &[], &[]).exits(3).notes("config.json").notes("line 2 is not valid UTF-8");
    assert_no_secret_shown(&damaged, &[PASSWORD]);

    let with_line_end = format!("{USER}:{PASSWORD}\r\n");
    env.write("config.json", &stale);
    assemble(&env, &["--creds-env", "LOGIN"], &[("LOGIN", &with_line_end)]).exits(0);

    // The error names the refused login, or the file without a login.
    let run = assemble(&env, &[], &[]).assert_denied();
    let place = format!("sent with the login for `{host}` of {}", env.path("config.json").display());
    assert!(run.stderr.contains(&place), "{}", run.stderr);
    let run = assemble(&env, &[], &[("REGISTRY_AUTH_FILE", "typo.json")]).assert_denied();
    run.notes("sent without credentials: the file in REGISTRY_AUTH_FILE: No such file");
    let run = assemble(&env, &[], &[("REGISTRY_AUTH_FILE", ""), ("DOCKER_AUTH_CONFIG", "{\"auths\":")]);
    assert_no_secret_shown(&run.assert_denied(), &["stale"]);
}

#[test]
fn the_token_of_gcloud_is_a_password() {
    let env =
        start_env(Auth::Basic { user: "oauth2accesstoken".to_owned(), password: "ya29.token".to_owned() });
    install_program(&env, "gcloud", "echo ya29.token");
    let path = search_path(&env);
    let gcp = format!("{}=gcp", env.host());
    let run = assemble(&env, &["--creds", &gcp], &[("PATH", &path)]).exits(0);
    assert_no_secret_shown(&run, &["ya29.token"]);
    // Without a host, the token of Google goes only to registries of Google.
    env.bed.registry.clear_requests();
    assemble(&env, &["--creds", "gcp"], &[("PATH", &path)]).assert_denied();
    assert!(env.bed.registry.requests().iter().all(|r| !r.authorization));
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn a_source_that_fails_is_named() {
    let env = start_env(bearer_auth(false));
    let path = search_path(&env);
    let host = env.host();
    let here = |rest: &str| format!("{host}={rest}");
    install_program(&env, "gcloud", "echo s3cret >&2; exit 1");
    install_program(&env, "op", "echo s3cret; echo s3cret");
    install_program(&env, "docker-credential-broken", "echo s3cret; echo s3cret >&2; exit 1");
    install_program(&env, "docker-credential-talks", "echo s3cret");
    install_program(&env, "docker-credential-none", "echo credentials not found in native keychain; exit 1");
    install_program(&env, "docker-credential-empty", r#"echo '{"Username":"","Secret":""}'"#);
    install_program(&env, "docker-credential-flood", "yes s3cret");
    let helper = |name: &str| serde_json::json!({"credHelpers": { &host: name }});
    for (content, mode, says) in [
        (None, here("gcp"), "`gcloud auth print-access-token` failed; run it by hand"),
        (None, here("op://vault/item"), "`op read op://vault/item/username` did not print one line"),
        (
            Some(helper("broken")),
            String::new(),
            "`docker-credential-broken` failed; to see why, run it by hand: echo ",
        ),
        (Some(helper("talks")), String::new(), "`docker-credential-talks` gave a malformed answer"),
        (Some(helper("flood")), String::new(), "`docker-credential-flood` failed"),
        (Some(helper("absent")), String::new(), "`docker-credential-absent` could not be started"),
        (Some(helper("none")), String::new(), "`docker-credential-none` has no login for "),
        (Some(helper("empty")), String::new(), "`docker-credential-empty` has no login for "),
    ] {
        write_docker_config(&env, &content.unwrap_or_else(|| serde_json::json!({})));
        env.bed.registry.clear_requests();
        let more: Vec<&str> = if mode.is_empty() { vec![] } else { vec!["--creds", &mode] };
        let run = assemble(&env, &more, &[("PATH", &path)]).exits(3);
        assert!(
            run.stderr.contains("registry-denied") && run.stderr.contains(says),
            "{says}: {}",
            run.stderr
        );
        assert_no_secret_shown(&run, &["s3cret"]);
        assert!(env.bed.registry.writes().is_empty());
    }
}

#[test]
fn a_program_that_hangs_is_ended_with_the_run() {
    let env = start_env(bearer_auth(false));
    // The helper has a named pipe open for as long as it lives.
    ProgramOutput::from_command(clean_command("mkfifo").arg(env.path("alive"))).exits(0);
    install_program(&env, "docker-credential-hangs", "exec 3<>alive; : >began; exec sleep 600");
    write_docker_config(&env, &serde_json::json!({"credHelpers": { env.host(): "hangs" }}));
    with_rising_timeout(|seconds| {
        assemble(&env, &["--timeout", &format!("{seconds}s")], &[("PATH", &search_path(&env))]).exits(3);
        env.path("began").exists()
    });

    // POSIX defines this error for a pipe without a reader.
    let open = || rustix::fs::open(env.path("alive"), OFlags::WRONLY | OFlags::NONBLOCK, Mode::empty());
    wait_until("the end of the helper", || open().err() == Some(Errno::NXIO));
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn malformed_sources_are_refused_before_any_request() {
    let env = start_env(bearer_auth(false));
    for (arguments, says) in [
        (["--creds-env", "NOT_SET"], "the variable `NOT_SET` is not set"),
        (["--creds-env", "BARE"], "the variable `BARE` contains neither `user:password` nor `:TOKEN`"),
        (["--creds-env", "EMPTY"], "the variable `EMPTY` contains neither"),
        (["--creds-env", "a b=LOGIN"], "the text before `=` is not a registry host"),
        (["--creds", "s3cret"], "it is `gcp`, `op://VAULT/ITEM`, or `op://USER,op://PASSWORD`"),
        (["--creds", "user:s3cret"], "`--creds-env VAR`"),
        (["--creds", "user:s3cret=="], "`--creds-env VAR`"),
        (["--creds-env", "r.example:5000/team=LOGIN"], "`skopeo login HOST/PROJECT`"),
        (["--creds-env", "user:s3cret"], "the value is a login"),
        (["--creds-env", "r.example:5000=user:s3cret=="], "the value is a login"),
    ] {
        let environment = [("BARE", "s3cret-in-bare"), ("EMPTY", "user:"), ("LOGIN", "u:p")];
        let run = assemble(&env, &arguments, &environment).exits(2);
        assert!(run.stderr.contains(says), "{says}: {}", run.stderr);
        assert_no_secret_shown(&run, &["s3cret"]);
    }
    assert!(env.bed.registry.requests().is_empty());
}

#[test]
fn credentials_of_one_registry_do_not_go_to_another() {
    let env = start_env(bearer_auth(false));
    let login = format!("{USER}:{PASSWORD}");
    let environment = [("LOGIN", login.as_str())];
    assemble(&env, &["--creds-env", "other.example=LOGIN"], &environment).assert_denied();
    assert!(env.bed.registry.requests().iter().all(|r| !r.authorization));
    assert!(env.bed.registry.writes().is_empty());
    // `GITHUB_TOKEN` is only for ghcr.io.
    let github = [("GITHUB_TOKEN", PASSWORD), ("GITHUB_ACTOR", USER)];
    assemble(&env, &[], &github).assert_denied();
    assert!(env.bed.registry.requests().iter().all(|r| !r.authorization));
    assemble(&env, &["--creds-env", "LOGIN"], &environment).exits(0);
}

#[test]
fn tokens_are_requested_as_the_registry_demands() {
    // Anyone may read, but only a login may write.
    let env = start_env(bearer_auth(true));
    let [amd64, arm64] = ["amd64", "arm64"].map(|tag| env.reference(tag));
    env.quorate(&["assemble", &env.reference("all"), &amd64, &arm64, "--dry-run"]).exits(0);
    assert_eq!(token_requests(&env), ["GET 200"]);
    assemble(&env, &[], &[]).assert_denied();
    assert_eq!(env.tag_digest("all"), None);
    let login = format!("{USER}:{PASSWORD}");
    let environment = [("LOGIN", login.as_str())];

    // Several challenges in several headers, some of them unknown.
    let realm = format!("Bearer realm=\"http://{}/token\",service=\"{}\"", env.host(), env.host());
    for challenges in [
        vec!["Negotiate", "Basic realm=\"x\"", &realm],
        vec!["Basic realm=\"x\"", &realm],
        vec![&*realm, "Basic realm=\"x\"", "Digest nonce=\"y\""],
    ] {
        let answer =
            challenges.iter().fold(CannedResponse::status(401), |a, c| a.header("WWW-Authenticate", c));
        env.bed.registry.add_fault(Fault::new(FaultAction::Status(answer)).path("/v2/").times(1));
        env.bed.registry.clear_requests();
        assemble(&env, &["--creds-env", "LOGIN"], &environment).exits(0);
        assert_eq!(token_requests(&env), ["GET 200"], "{challenges:?}");
        env.bed.registry.clear_faults();
    }

    // If a token service refuses the wider scope, a token for the current request is fetched.
    let deny = Fault::new(FaultAction::Status(CannedResponse::status(403))).path("/token").times(1);
    env.bed.registry.add_fault(deny);
    env.bed.registry.clear_requests();
    assemble(&env, &["--creds-env", "LOGIN"], &environment).exits(0);
    assert_eq!(token_requests(&env).len(), 3);
}

#[test]
fn an_expired_token_is_renewed_and_a_wrong_one_is_refused() {
    let env = start_env(bearer_auth(false));
    let token = format!(":{}", env.bed.registry.identity_token());
    let environment = [("TOKEN", token.as_str()), ("WRONG", ":not-the-token")];
    // The token expires once during the run.
    let expired = CannedResponse::status(401).header(
        "WWW-Authenticate",
        &format!("Bearer realm=\"http://{}/token\",service=\"s\",error=\"invalid_token\"", env.host()),
    );
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(expired)).path("/blobs/").times(1));
    assemble(&env, &["--creds-env", "TOKEN"], &environment).exits(0);
    assert_eq!(token_requests(&env), ["POST 200", "POST 200"]);
    env.bed.registry.clear_faults();
    env.bed.registry.clear_requests();
    let run = assemble(&env, &["--creds-env", "WRONG"], &environment).assert_denied();
    assert_no_secret_shown(&run, &["not-the-token"]);
    assert!(run.stderr.contains("these credentials were rejected"), "{}", run.stderr);
    assert!(env.bed.registry.writes().iter().all(|r| r.path == "/token"));
}

#[test]
fn no_error_repeats_a_misplaced_password_or_key() {
    let env = TestEnv::start();
    let image = env.reference("1");
    let with_login = format!("{USER}:{PASSWORD}@{image}");
    let repository = format!("{USER}:{PASSWORD}@{}", env.repository());
    env.write("login.toml", env.read_policy().replace(&env.repository(), &repository));
    let key = fs::read_to_string(env.path("github.key")).unwrap();
    let encoded = data_encoding::BASE64.encode(key.as_bytes());
    let assert_no_secret = |run: ProgramOutput| {
        let output = run.stdout + &run.stderr;
        for secret in [PASSWORD, key.lines().nth(1).unwrap(), &encoded] {
            assert!(!output.contains(secret), "{output}");
        }
    };

    for (arguments, message) in [
        (&["verify", &with_login][..], "contains a login"),
        (&["verify", &format!("docker://{with_login}")], "contains a login"),
        (&["status", &repository], "contains a login"),
        (&["assemble", &image, &with_login], "contains a login"),
        (&["resolve", &image, &with_login], "contains a login"),
        (&["verify", &image, "--policy", "login.toml"], "contains a login"),
        (&["verify", &format!("{image}@sha256:aa")], "is not a digest"),
        (&["resolve", &image, "--creds-env", PASSWORD], "without `$`"),
        (&["resolve", &image, "--creds-env", &format!("{PASSWORD}==")], "not a registry host"),
        (&["key", "public", &format!("env:{key}")], "contains a private key"),
        (&["key", "public", &format!("env:{encoded}")], "contains a private key"),
    ] {
        assert_no_secret(env.quorate(arguments).exits(2).notes(message));
    }

    let variables = [("QUORATE_CREDS_ENV", PASSWORD), ("QUORATE_CREDS", PASSWORD)];
    for arguments in [&["--help"][..], &["verify", "--help"]] {
        assert_no_secret(env.quorate_with(arguments, &variables).exits(0));
    }
    assert!(env.bed.registry.requests().is_empty());
}
