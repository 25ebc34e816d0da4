//! `NO_PROXY`, and the errors of connections through a proxy. The unit tests of `http::proxy` have each form of an entry.

use quorate_bed::{Bystander, CannedResponse, Fault, FaultAction, Tuf};
use quorate_support::{ProgramOutput, TestEnv};

use super::proxy_server::Proxy;

/// Another address for a server on loopback. A proxy gets the requests for it.
fn to_proxied_address(address: &str) -> String {
    address.replace("127.0.0.1", "0.0.0.0")
}

#[track_caller]
fn assert_names_proxy(run: ProgramOutput, variable: &str, target: &str) -> ProgramOutput {
    let hint = format!("check the proxy in {variable}; to connect directly, add `{target}` to NO_PROXY");
    let run = run.exits(3).notes(&hint);
    for secret in ["proxy-user", "hunter2"] {
        assert!(!run.stderr.contains(secret) && !run.stdout.contains(secret), "{}", run.stderr);
    }
    run
}

#[test]
fn an_entry_with_a_port_avoids_the_proxy_of_a_registry() {
    let env = TestEnv::start();
    env.push("one", "amd64", "hello");
    let (proxy, host) = (Proxy::start_refusing(), to_proxied_address(&env.host()));
    let resolve = |no_proxy: &[(&str, &str)]| {
        let arguments = ["resolve", &format!("{host}/acme/app:one"), "--plain-http", &host];
        env.quorate_with(&arguments, &[&[("HTTP_PROXY", proxy.url.as_str())], no_proxy].concat())
    };

    resolve(&[("NO_PROXY", &format!("*.corp.test, {host} "))]).exits(0);
    resolve(&[("NO_PROXY", "0.0.0.0/8")]).exits(0);
    resolve(&[("NO_PROXY", ""), ("no_proxy", &host)]).exits(0);
    assert!(proxy.take_requests().is_empty());

    assert_names_proxy(resolve(&[("NO_PROXY", "0.0.0.0:1")]), "HTTP_PROXY", &host)
        .fails_with("registry-denied");
}

#[test]
fn a_failed_tunnel_names_the_variable_in_use() {
    let env = TestEnv::start();
    let proxy = Proxy::start_refusing();
    let url = proxy.url.as_str();

    for (variable, others) in [
        ("HTTPS_PROXY", [("https_proxy", url), ("ALL_PROXY", url)]),
        ("https_proxy", [("HTTP_PROXY", url), ("ALL_PROXY", url)]),
        ("all_proxy", [("HTTPS_PROXY", ""), ("NO_PROXY", "*.registry.corp.test")]),
    ] {
        let environment = [&[(variable, url)], &others[..]].concat();
        let run = env.quorate_with(&["resolve", "registry.corp.test:5443/acme/app:1", "-v"], &environment);
        assert_names_proxy(run, variable, "registry.corp.test:5443")
            .notes("registry-unreachable")
            .notes(&format!("the request went through the proxy in {variable}"));
    }
}

#[test]
fn a_registry_that_is_reached_directly_names_no_proxy() {
    let env = TestEnv::start();
    env.bed.registry.add_fault(Fault::new(FaultAction::Reset));
    let (proxy, host) = (Proxy::start_refusing(), to_proxied_address(&env.host()));

    for host in [&env.host(), &host] {
        let arguments = ["resolve", &format!("{host}/acme/app:one"), "--plain-http", host];
        let run = env.quorate_with(&arguments, &[("HTTP_PROXY", &proxy.url), ("NO_PROXY", "0.0.0.0")]);
        let run = run.exits(3).fails_with("registry-unreachable");
        assert!(!run.stderr.contains("_PROXY"), "{}", run.stderr);
    }
}

#[test]
fn the_hint_names_the_token_service_if_only_its_connection_fails() {
    let env = TestEnv::start();
    let (proxy, host) = (Proxy::start_refusing(), to_proxied_address(&env.host()));
    let bystander = Bystander::start();
    let realm = bystander.reserved_host();
    let challenge = CannedResponse::status(401)
        .header("WWW-Authenticate", &format!(r#"Bearer realm="https://{realm}/token""#));
    env.bed.registry.add_fault(Fault::new(FaultAction::Status(challenge)));

    let arguments =
        ["resolve", &format!("{host}/acme/app:one"), "--plain-http", &host, "--token-realm", &realm];
    let run = env.quorate_with(&arguments, &[("ALL_PROXY", &proxy.url), ("NO_PROXY", &host)]);

    assert_names_proxy(run, "ALL_PROXY", &realm);
    bystander.assert_not_contacted();
}

#[test]
fn services_follow_the_same_variables() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let (proxy, tuf) = (Proxy::start_refusing(), Tuf::start(&env.bed.trusted_root()));
    env.write("tuf-root.json", tuf.first_root());
    let url = to_proxied_address(&tuf.url());
    let host = url.split('/').nth(2).unwrap();
    let verify = |url: &str, no_proxy: &str| {
        let trust = ["--tuf-url", url, "--tuf-root", "tuf-root.json", "--plain-http", host];
        let mut command = env.command(&[&["verify", &release.reference], &trust[..]].concat());
        command.env_remove("QUORATE_TRUSTED_ROOT").env("ALL_PROXY", &proxy.url).env("NO_PROXY", no_proxy);
        ProgramOutput::from_command(&mut command)
    };

    assert_names_proxy(verify(&url, "0.0.0.0:1"), "ALL_PROXY", host).fails_with("service-refused");
    assert_names_proxy(verify("https://tuf.corp.test", host), "ALL_PROXY", "tuf.corp.test")
        .fails_with("service-unreachable");
    verify(&url, host).exits(0);
}
