//! Connections to registries: TLS, trusted certificates, HTTP/2, proxies and plain http.
//!
//! Other hosts are reached over TLS, so a proxy stands in for the internet: it connects every
//! name to the registry of the test.

use std::fs;
use std::net::SocketAddr;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use quorate_bed::image::Image;
use quorate_bed::{
    Auth, CannedResponse, ClosedPort, Fault, FaultAction, Registry, RegistryOptions, TlsAuthority, Tuf,
};
use quorate_support::{AMD64, COMMIT, NAR_HASH, ProgramOutput, TestEnv, encode_as_powershell};

use super::proxy_server::Proxy;

fn start_env() -> TestEnv {
    let env = TestEnv::start();
    for architecture in ["amd64", "arm64"] {
        env.push(architecture, architecture, "hello");
    }
    env.bed.registry.clear_requests();
    env
}

fn plain_address(env: &TestEnv) -> SocketAddr {
    env.host().parse().unwrap()
}

/// Reads two images from `host`.
fn read_images(env: &TestEnv, host: &str, more: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
    let [target, amd64, arm64] = ["all", "amd64", "arm64"].map(|tag| format!("{host}/acme/app:{tag}"));
    run(env, &[&["assemble", "--dry-run", &target, &amd64, &arm64], more].concat(), environment)
}

/// Runs a command with `environment`.
fn run(env: &TestEnv, arguments: &[&str], environment: &[(&str, &str)]) -> ProgramOutput {
    let mut command = env.command(arguments);
    let output = command.envs(environment.iter().copied()).stdin(Stdio::null()).output().unwrap();
    ProgramOutput {
        code: output.status.code().unwrap_or(-1),
        stdout: String::from_utf8(output.stdout).unwrap(),
        stderr: String::from_utf8(output.stderr).unwrap(),
    }
}

#[test]
fn one_http2_connection_serves_a_run() {
    let env = start_env();
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", true);
    env.write("ca.pem", ca);
    let proxy = Proxy::start(tls, plain_address(&env));
    let environment = [("HTTPS_PROXY", proxy.url.as_str())];
    read_images(&env, "registry.example", &["--ca-file", "ca.pem"], &environment).exits(0);
    assert_eq!(proxy.take_requests(), ["CONNECT registry.example:443 HTTP/1.1"]);
    // Two manifests and their configurations.
    let log = env.bed.registry.requests();
    assert_eq!(log.len(), 4);
    assert!(log.iter().all(|r| r.http2));
}

#[test]
fn streamed_uploads_work_over_http2() {
    let (env, other) = (TestEnv::start(), Registry::start(RegistryOptions::default()));
    let image = Image::build("linux", "amd64", None, &[("message", b"hello", 0o644)]);
    image.push(&other.host(), "builds/app", "git-1-amd64").unwrap();
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", true);
    env.write("ca.pem", ca);
    let proxy = Proxy::start(tls, plain_address(&env));
    let source = format!("{}/builds/app:git-1-amd64", other.host());
    let options = ["--platform", "linux/amd64", "--ca-file", "ca.pem", "--timeout", "300s"];
    let arguments = [&["assemble", "registry.example/acme/app:git-1", &source], &options[..]].concat();
    run(&env, &arguments, &[("HTTPS_PROXY", &proxy.url)]).exits(0);
    // A layer and a configuration, each read and sent once.
    let sent = env.bed.registry.requests();
    let sent: Vec<_> = sent.iter().filter(|r| r.method == "PUT" && r.path.contains("/blobs/")).collect();
    assert_eq!(sent.len(), 2);
    assert!(sent.iter().all(|r| r.http2));
    assert_eq!(other.requests().iter().filter(|r| r.path.ends_with(&image.layer_digest)).count(), 1);
}

#[test]
fn a_token_is_requested_on_the_same_connection() {
    let auth = Auth::Bearer {
        user: "ci".to_owned(),
        password: "secret".to_owned(),
        lifetime: Duration::from_secs(300),
        anonymous_pull: false,
    };
    let env = TestEnv::new(RegistryOptions { auth, ..RegistryOptions::default() });
    for architecture in ["amd64", "arm64"] {
        env.push(architecture, architecture, "hello");
    }
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", true);
    env.write("ca.pem", ca);
    let proxy = Proxy::start(tls, plain_address(&env));
    let environment = [("HTTPS_PROXY", proxy.url.as_str())];
    env.bed.registry.clear_requests();
    let run = read_images(&env, "registry.example", &["--ca-file", "ca.pem"], &environment);
    run.exits(3).fails_with("registry-denied");
    assert!(env.bed.registry.writes().is_empty());
    // "ci:secret" in base64.
    env.write("config.json", r#"{"auths":{"registry.example":{"auth":"Y2k6c2VjcmV0"}}}"#);
    proxy.take_requests();
    env.bed.registry.clear_requests();
    read_images(&env, "registry.example", &["--ca-file", "ca.pem"], &environment).exits(0);
    assert_eq!(proxy.take_requests(), ["CONNECT registry.example:443 HTTP/1.1"]);
    // The challenge, the token, two manifests and their configurations.
    let log = env.bed.registry.requests();
    assert_eq!(log.len(), 6);
    assert!(log.iter().all(|r| r.http2));
    assert_eq!(log.iter().filter(|r| r.path == "/token").count(), 1);
}

#[test]
fn a_registry_without_http2_works() {
    let env = start_env();
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", false);
    env.write("ca.pem", ca);
    let proxy = Proxy::start(tls, plain_address(&env));
    let environment = [("HTTPS_PROXY", proxy.url.as_str())];
    read_images(&env, "registry.example", &["--ca-file", "ca.pem"], &environment).exits(0);
    assert!(proxy.take_requests().iter().all(|line| line.starts_with("CONNECT registry.example:443 ")));
    let log = env.bed.registry.requests();
    assert_eq!(log.len(), 4);
    assert!(log.iter().all(|r| !r.http2));
}

#[test]
fn only_trusted_certificates_are_accepted() {
    let env = start_env();
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", true);
    let (_, other) = env.bed.registry.listen_tls("registry.example", true);
    env.write("ca.pem", ca);
    env.write("other.pem", other);
    env.write("none.pem", "nothing\n");
    let proxy = Proxy::start(tls, plain_address(&env));
    let absolute = |name: &str| env.path(name).display().to_string();
    let (ca, other) = (absolute("ca.pem"), absolute("other.pem"));
    // The host, the option, `SSL_CERT_FILE`, and the reason if the command fails.
    for (host, option, variable, expected) in [
        ("registry.example", Some("ca.pem"), None, None),
        ("registry.example", None, Some(&ca), None),
        ("registry.example", Some("ca.pem"), Some(&other), None),
        ("registry.example", Some("other.pem"), Some(&ca), None),
        ("registry.example", Some("ca.pem"), Some(&absolute("absent.pem")), None),
        ("another.example", None, Some(&ca), Some("registry-unreachable")),
        ("registry.example", None, None, Some("registry-unreachable")),
        ("registry.example", None, Some(&String::new()), Some("registry-unreachable")),
        ("registry.example", Some("ca.pem"), Some(&String::new()), None),
        ("registry.example", None, Some(&other), Some("registry-unreachable")),
        ("registry.example", Some("other.pem"), None, Some("registry-unreachable")),
        ("another.example", Some("ca.pem"), None, Some("registry-unreachable")),
        ("registry.example", Some("none.pem"), None, Some("registry-setup")),
        ("registry.example", Some("absent.pem"), None, Some("registry-setup")),
        ("registry.example", None, Some(&absolute("absent.pem")), Some("registry-setup")),
    ] {
        env.bed.registry.clear_requests();
        let more: Vec<&str> = option.map_or(vec![], |file| vec!["--ca-file", file]);
        let mut environment = vec![("HTTPS_PROXY", proxy.url.as_str())];
        environment.extend(variable.map(|file| ("SSL_CERT_FILE", file.as_str())));
        let run = read_images(&env, host, &more, &environment);
        match expected {
            None => assert_eq!(run.code, 0, "{host} {option:?} {variable:?}: {}", run.stderr),
            Some(reason) => {
                assert!(run.stderr.contains(reason), "{host} {option:?} {variable:?}: {}", run.stderr);
                // Another certificate authority does not help against a wrong host name.
                let hint = if host == "another.example" { "check the name" } else { "--ca-file" };
                assert!(run.stderr.contains(hint), "{host} {option:?} {variable:?}: {}", run.stderr);
                run.exits(3);
                assert!(env.bed.registry.requests().is_empty(), "no request was sent");
            }
        }
    }
}

/// Guides for private registries create such self-signed certificates.
#[test]
fn a_self_signed_certificate_is_trusted_only_for_itself() {
    let (name, day) = ("registry.example", Duration::from_hours(24));
    let (env, now) = (start_env(), SystemTime::now());
    let (own, other) = (TlsAuthority::self_signed(name), TlsAuthority::self_signed(name));
    // The certificate of the server, the trusted certificate, the requested
    // host, and the reason for a refusal.
    for (shown, given, host, refused) in [
        (&own, Some(&own), name, None),
        (&own, None, name, Some("--ca-file FILE")),
        (&other, Some(&own), name, Some("--ca-file FILE")),
        (&own, Some(&own), "another.example", Some("not valid for name")),
        (&own.sign_another(name), Some(&own), name, Some("may not sign others")),
        (&own.clone().with_key_of(&other), Some(&own), name, Some("BadSignature")),
        (&TlsAuthority::self_signed_until(name, now - day / 24), None, name, Some("certificate expired")),
        (
            &TlsAuthority::self_signed_until(name, now + 3 * day),
            None,
            name,
            Some("certificate not valid yet"),
        ),
    ] {
        let tls = env.bed.registry.listen_tls_with(shown, true);
        let proxy = Proxy::start(tls, plain_address(&env));
        env.bed.registry.clear_requests();
        // An expired certificate is refused although it is the trusted one.
        let is_dated = refused.is_some_and(|why| why.starts_with("certificate"));
        let file = given.or(is_dated.then_some(shown));
        env.write("ca.pem", file.map_or(String::new(), TlsAuthority::certificate_pem));
        let more: &[&str] = if file.is_some() { &["--ca-file", "ca.pem"] } else { &[] };
        let run = read_images(&env, host, more, &[("HTTPS_PROXY", &proxy.url)]);
        match refused {
            None => {
                assert!(
                    run.code == 0 && env.bed.registry.requests().iter().all(|r| r.http2),
                    "{}",
                    run.stderr
                );
            }
            Some(why) => {
                run.exits(3).fails_with("registry-unreachable").fails_with(why);
                assert!(env.bed.registry.requests().is_empty(), "no request was sent");
            }
        }
    }
}

#[test]
fn a_ca_file_may_have_any_usual_format() {
    let env = start_env();
    let own = TlsAuthority::self_signed("registry.example");
    let proxy = Proxy::start(env.bed.registry.listen_tls_with(&own, true), plain_address(&env));
    let pem = own.certificate_pem();
    let base64: String = pem.lines().filter(|line| !line.starts_with('-')).collect();
    for file in [
        data_encoding::BASE64.decode(base64.as_bytes()).unwrap(),
        format!("\u{feff}{}", pem.replace('\n', "\r\n")).into_bytes(),
        encode_as_powershell(&pem),
        [b"# M\xfcller, in Latin-1\n", pem.as_bytes()].concat(),
        format!("subject=CN = registry.example\n{}{pem}", TlsAuthority::generate("other.example").root_pem())
            .into(),
    ] {
        env.write("ca.crt", file);
        read_images(&env, "registry.example", &["--ca-file", "ca.crt"], &[("HTTPS_PROXY", &proxy.url)])
            .exits(0);
    }

    env.write("ca.crt", &encode_as_powershell(&pem)[2..]);
    read_images(&env, "registry.example", &["--ca-file", "ca.crt"], &[("HTTPS_PROXY", &proxy.url)])
        .exits(3)
        .notes("ca.crt: it contains no readable certificate, and line 1 has a NUL character");
}

/// A registry that is set up for docker or podman needs no further setup.
#[test]
fn certificates_for_docker_and_podman_are_used_for_their_host() {
    let env = start_env();
    let [server, clients] = ["registry.example", "ci"].map(TlsAuthority::generate);
    let proxy =
        Proxy::start(env.bed.registry.listen_with_client_auth(&clients, &server), plain_address(&env));
    let home = env.path("home").display().to_string();
    let environment = [("HTTPS_PROXY", proxy.url.as_str()), ("HOME", &home), ("XDG_CONFIG_HOME", "")];
    for (place, host) in [
        (".config/containers", "registry.example"),
        (".config/docker", "registry.example:443"),
        (".docker", "registry.example:5000"),
    ] {
        let folder = format!("home/{place}/certs.d/{host}");
        fs::create_dir_all(env.path(&folder)).unwrap();
        let write = |name: &str, text: String| env.write(&format!("{folder}/{name}"), text);
        let asked = host.trim_end_matches(":443");
        read_images(&env, asked, &[], &environment).exits(3).fails_with("(registry-unreachable)");
        write("ca.crt", server.root_pem());
        // The registry requires a client certificate, so `--ca-file` does not help.
        let run = read_images(&env, asked, &[], &environment).exits(3).fails_with("(registry-unreachable)");
        assert!(!run.stderr.contains("--ca-file"), "{}", run.stderr);
        write("client.cert", clients.certificate_pem());
        read_images(&env, asked, &[], &environment)
            .exits(3)
            .fails_with("(registry-setup)")
            .fails_with("client.key");
        write("client.key", clients.key_pem());
        read_images(&env, asked, &[], &environment).exits(0);
        // The files are only for this host and port.
        read_images(&env, "registry.example:5001", &[], &environment)
            .exits(3)
            .fails_with("(registry-unreachable)");
        fs::remove_dir_all(env.path("home")).unwrap();
    }
}

#[test]
fn a_socks_proxy_gets_host_names() {
    let env = start_env();
    let (tls, ca) = env.bed.registry.listen_tls("registry.example", true);
    env.write("ca.pem", ca);
    let proxy = Proxy::start_socks(tls);
    for variable in ["HTTPS_PROXY", "ALL_PROXY"] {
        read_images(&env, "registry.example", &["--ca-file", "ca.pem"], &[(variable, &proxy.url)]).exits(0);
        assert_eq!(proxy.take_requests(), ["registry.example:443"]);
    }
}

#[test]
fn an_untrusted_certificate_of_a_log_is_not_an_outage() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    // The log has a self-signed certificate. The rules for registries also apply to signing services.
    let log = TlsAuthority::self_signed("rekor.example");
    let tls = env.bed.registry.listen_tls_with(&log, true);
    env.write("ca.pem", log.certificate_pem());
    let proxy = Proxy::start(tls, plain_address(&env));
    let attest = |more: &[&str]| {
        let config = release.images[0].config_digest.as_str();
        let built = ["--platform", AMD64.1, "--config-digest", config, "--nar-hash", NAR_HASH];
        let of = ["--builder", "github", "--key", "github.key", "--commit", COMMIT, "--sequence", "1"];
        let arguments = [&["attest", &release.reference], &built[..], &of[..], more].concat();
        run(&env, &arguments, &[("HTTPS_PROXY", &proxy.url)])
    };
    let there = ["--rekor-url", "https://rekor.example"];
    attest(&there).exits(3).fails_with("(service-unreachable)").fails_with("--ca-file");
    // With a trusted certificate, the answer still is not from a log.
    let answered = attest(&[&there[..], &["--ca-file", "ca.pem"]].concat()).exits(3).fails_with("(service-");
    assert!(!answered.stderr.contains("--ca-file"), "{}", answered.stderr);
    let closed = ClosedPort::reserve();
    let down = attest(&["--rekor-url", &format!("http://{}", closed.host())])
        .exits(3)
        .fails_with("(service-unreachable)");
    assert!(!down.stderr.contains("--ca-file"), "{}", down.stderr);
    attest(&[]).exits(0);
}

#[test]
fn an_untrusted_certificate_of_a_tuf_repository_leads_to_the_ca_file() {
    let env = start_env();
    let (tls, _) = env.bed.registry.listen_tls("localhost", true);
    env.write("tuf-root.json", Tuf::start(&env.bed.trusted_root()).first_root());
    let trust = ["--tuf-url", &format!("https://localhost:{}", tls.port()), "--tuf-root", "tuf-root.json"];
    let mut verify = env.command(&[&["verify", &env.reference("amd64")], &trust[..]].concat());

    let run = ProgramOutput::from_command(verify.env_remove("QUORATE_TRUSTED_ROOT"));
    run.exits(3).fails_with("(service-unreachable)").fails_with("--ca-file").fails_with("`--offline`");
}

#[test]
fn plain_http_is_only_for_named_hosts() {
    let env = start_env();
    let proxy = Proxy::start(plain_address(&env), plain_address(&env));
    let environment = [("HTTP_PROXY", proxy.url.as_str()), ("HTTPS_PROXY", &proxy.url)];
    let host = "plain.example:5000";
    let refused = read_images(&env, host, &[], &environment).exits(3).fails_with("registry-unreachable");
    assert!(refused.stderr.contains("--plain-http plain.example:5000"), "{}", refused.stderr);
    assert!(proxy.take_requests().iter().all(|line| line.starts_with("CONNECT plain.example:5000 ")));
    assert!(env.bed.registry.requests().iter().all(|r| !r.path.starts_with("/v2/")));
    for other in ["plain.example", "example:5000"] {
        read_images(&env, host, &["--plain-http", other], &environment)
            .exits(3)
            .fails_with("registry-unreachable");
    }
    proxy.take_requests();
    read_images(&env, host, &["--plain-http", host], &environment).exits(0);
    let asked = proxy.take_requests();
    assert!(asked.iter().all(|line| line.starts_with("GET http://plain.example:5000/v2/")), "{asked:?}");
}

#[test]
fn loopback_hosts_are_never_reached_through_a_proxy() {
    let env = start_env();
    let proxy = Proxy::start(plain_address(&env), plain_address(&env));
    let everywhere =
        ["HTTP_PROXY", "http_proxy", "HTTPS_PROXY", "ALL_PROXY"].map(|name| (name, proxy.url.as_str()));
    let port = plain_address(&env).port();
    for host in [env.host(), format!("localhost:{port}")] {
        read_images(&env, &host, &[], &everywhere).exits(0);
    }
    assert!(proxy.take_requests().is_empty());
    read_images(&env, "plain.example", &["--plain-http", "plain.example"], &everywhere).exits(0);
    assert!(!proxy.take_requests().is_empty(), "other hosts are");
}

/// The answer of Go's `net/http`, which most registries use, to plain http on a TLS port.
const WANTS_TLS: &str = "Client sent an HTTP request to an HTTPS server.\n";

#[test]
fn loopback_hosts_use_tls_if_they_are_named() {
    let env = start_env();
    let (tls, ca) = env.bed.registry.listen_tls("localhost", true);
    env.write("ca.pem", ca);
    let host = format!("localhost:{}", tls.port());
    let wished = ["--ca-file", "ca.pem", "--tls", &host];
    read_images(&env, &host, &wished, &[]).exits(0);
    // No proxy is used, and `--tls` overrides `--plain-http`.
    let proxy = Proxy::start(tls, tls);
    read_images(&env, &host, &wished, &[("HTTPS_PROXY", &proxy.url), ("QUORATE_PLAIN_HTTP", &host)]).exits(0);
    assert!(proxy.take_requests().is_empty());
    assert!(env.bed.registry.requests().iter().all(|r| r.http2));
    env.bed.registry.clear_requests();
    for more in [&wished[2..], &["--ca-file", "ca.pem", "--tls", "localhost"], &wished[..2]] {
        read_images(&env, &host, more, &[]).exits(3).fails_with("registry-unreachable");
    }
    assert!(env.bed.registry.requests().is_empty(), "no request came through");
}

#[test]
fn a_server_that_requires_tls_is_recognised() {
    let env = start_env();
    let answer = CannedResponse::status(400).body("text/plain; charset=utf-8", WANTS_TLS);
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(answer)));
    let host = env.host();
    let run = read_images(&env, &host, &[], &[]).exits(3).fails_with("registry-refused");
    assert!(run.stderr.contains(&format!("hint: the server requires TLS: --tls {host}")), "{}", run.stderr);
    env.bed.registry.clear_faults();
    let run = read_images(&env, &host, &["--tls", &host], &[]).exits(3).fails_with("registry-unreachable");
    assert!(run.stderr.contains(&format!("leave out --tls {host}")), "{}", run.stderr);
    read_images(&env, &host, &[], &[]).exits(0);
}
