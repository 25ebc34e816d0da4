//! A login without a host goes to no second registry of a cluster (invariant 26).

#![cfg(unix)]

use std::os::unix::net::UnixDatagram;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_bed::{CannedResponse, ManualServer};
use quorate_support::webhook_client::pod_with_image;
use quorate_support::webhook_replica::WebhookReplica;
use quorate_support::{ProgramOutput, TestEnv};

use super::list_server::replica_command;

/// A cluster whose only rule is for a registry that asks for a login.
struct LoginEnv {
    env: TestEnv,
    registry: ManualServer,
    has_login: Arc<AtomicBool>,
}

impl LoginEnv {
    fn start() -> Self {
        let has_login = Arc::new(AtomicBool::new(false));
        let seen = has_login.clone();
        let registry = ManualServer::start(move |request| {
            seen.fetch_or(request.header("authorization").is_some(), Ordering::SeqCst);
            request.respond(CannedResponse::status(401).header("www-authenticate", "Basic realm=\"test\""));
        });

        let env = TestEnv::start();
        env.edit_policy(&env.host(), &registry.host());
        env.write("cluster.toml", "version = 1\nmode = 'warn'\n");
        env.quorate(&["webhook", "certificate", "hook"]).exits(0);
        Self { env, registry, has_login }
    }

    fn image(&self) -> String {
        format!("{}/acme/app@sha256:{}", self.registry.host(), "a".repeat(64))
    }

    fn run(&self, words: &str, source: &str) -> ProgramOutput {
        let arguments: Vec<_> = words.split_whitespace().chain(["--creds-env", source]).collect();
        // There is no cluster, so `webhook check` only checks the files.
        self.env.quorate_with(&arguments, &[("LOGIN", "bot:secret"), ("QUORATE_REFUSE_LOSS", "false")])
    }

    /// Whether the registry has got a login since the last call.
    fn take_login(&self) -> bool {
        self.has_login.swap(false, Ordering::SeqCst)
    }

    fn second_rule(&self) -> String {
        format!(
            "[[image]]\nrepository = \"{}\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n",
            self.env.repository()
        )
    }

    fn mirror_table(&self) -> String {
        format!("[[mirror]]\nregistry = \"{}\"\nlocation = \"{}\"\n", self.registry.host(), self.env.host())
    }
}

#[test]
fn the_webhook_and_its_check_refuse_such_a_login_with_several_registries() {
    let logins = LoginEnv::start();
    let env = &logins.env;
    let check = "webhook check --cluster=cluster.toml";
    let serve =
        "webhook serve --cluster=cluster.toml --certificate=hook/tls.crt --certificate-key=hook/tls.key";

    logins.run(check, "LOGIN").exits(0);
    let mut command = replica_command(env);
    WebhookReplica::start(env, "hook", command.arg("--creds-env=LOGIN").env("LOGIN", "bot:secret"))
        .validate(&logins.image());
    assert!(logins.take_login());

    let policy = env.read_policy();
    let names = format!("names = [\"{}\"]\nquorum = 2", env.repository());
    for (policy, mirror, options) in [
        (format!("{policy}{}", logins.second_rule()), String::new(), String::new()),
        (policy.replace("quorum = 2", &names), String::new(), String::new()),
        (policy.clone(), logins.mirror_table(), String::new()),
        (policy, String::new(), format!("--votes-from={}", env.repository())),
    ] {
        env.write_policy(policy);
        env.write("cluster.toml", format!("version = 1\nmode = 'warn'\n{mirror}"));
        for command in [check, serve] {
            logins.run(&format!("{command} {options}"), "LOGIN").exits(2).fails_with("write `HOST=`");
        }
        logins.run(&format!("{check} {options}"), &format!("{}=LOGIN", logins.registry.host())).exits(0);
    }
}

#[test]
fn audit_and_nodes_send_such_a_login_only_if_the_settings_have_one_registry() {
    let logins = LoginEnv::start();
    let env = &logins.env;
    env.write("pod.json", pod_with_image(&logins.image()).to_string());
    let journal = UnixDatagram::bind(env.path("log")).unwrap();
    journal.set_nonblocking(true).unwrap();

    // Returns whether `audit` and the node have sent the login. Each must warn if it has not.
    let ask = |source: &str| {
        let warning = "the login without a host is not used";
        let audit = logins.run("audit pod.json --cluster=cluster.toml", source).exits(3);
        let by_audit = logins.take_login();
        assert_eq!(audit.stderr.contains(warning), !by_audit, "{}", audit.stderr);

        logins
            .run(&format!("node verify {} --settings=. --keep=node --log=log", logins.image()), source)
            .exits(0);
        let mut line = [0; 4096];
        let lines = std::iter::from_fn(|| {
            let length = journal.recv(&mut line).ok()?;
            Some(String::from_utf8_lossy(&line[..length]).into_owned())
        });
        let (logged, by_node) = (lines.collect::<String>(), logins.take_login());
        assert_eq!(logged.contains(warning), !by_node, "{logged}");
        [by_audit, by_node]
    };
    assert_eq!(ask("LOGIN"), [true; 2]);

    env.write("cluster.toml", format!("version = 1\n{}", logins.mirror_table()));
    assert_eq!(ask("LOGIN"), [false; 2]);

    env.write("cluster.toml", "version = 1\n");
    env.write_policy(env.read_policy() + &logins.second_rule());
    assert_eq!(ask("LOGIN"), [false; 2]);
    assert_eq!(ask(&format!("{}=LOGIN", logins.registry.host())), [true; 2]);
}
