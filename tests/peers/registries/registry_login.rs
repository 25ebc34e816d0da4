//! Registries that require a login or TLS: wrong passwords, untrusted certificates, and expiring tokens.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use libtest_mimic::Trial;
use quorate_bed::{Fault, FaultAction, TlsAuthority, TokenLifetime};
use quorate_support::peers::clients::Skopeo;
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, PeerProject, combined_output, run_successfully,
};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess, start_token_service};
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::DockerRegistry, Peer::Skopeo];
    vec![
        peers.trial(
            "strangers_are_refused_by_docker_registry_with_a_password",
            needs,
            |[program, skopeo]| {
                let registry = RealRegistry::start_distribution(program, &RegistryAccess::TlsPassword);
                strangers_are_refused(&Publisher::start(&registry, skopeo));
            },
        ),
        peers.trial("strangers_are_refused_by_docker_registry_with_tokens", needs, |[program, skopeo]| {
            let service = start_token_service();
            let registry = RealRegistry::start_distribution(program, &RegistryAccess::Token(&service));
            strangers_are_refused(&Publisher::start(&registry, skopeo));
        }),
        peers.trial("strangers_are_refused_by_gitea", [Peer::Gitea, Peer::Skopeo], |[program, skopeo]| {
            strangers_are_refused(&Publisher::start(&RealRegistry::start_gitea(program), skopeo));
        }),
        peers.trial("only_a_trusted_certificate_is_accepted", needs, |[program, skopeo]| {
            let registry = RealRegistry::start_distribution(program, &RegistryAccess::TlsPassword);
            only_a_trusted_certificate_is_accepted(&Publisher::start(&registry, skopeo));
        }),
        peers.trial("the_tls_option_applies_to_loopback", needs, |[program, skopeo]| {
            let registry = RealRegistry::start_distribution(program, &RegistryAccess::Tls);
            loopback_over_tls(&Publisher::start(&registry, skopeo));
        }),
        peers.trial("a_token_that_expires_early_is_renewed", needs, |[program, skopeo]| {
            renew_expired_token(program, skopeo, 300);
        }),
        peers.trial("a_token_that_expires_on_time_is_renewed", needs, |[program, skopeo]| {
            renew_expired_token(program, skopeo, 1);
        }),
    ]
}

/// A project with the image of each architecture in its registry.
struct Publisher<'a> {
    registry: &'a RealRegistry,
    project: PeerProject,
    skopeo: Skopeo,
    builds: Vec<BuiltImage>,
}

impl<'a> Publisher<'a> {
    fn start(registry: &'a RealRegistry, skopeo: &Path) -> Self {
        let project = PeerProject::logged_in_to(registry);
        let skopeo = Skopeo::new(skopeo, registry, &project);
        let builds = ARCHITECTURES
            .map(|(architecture, _)| {
                let build = BuiltImage::new(&project.path(""), architecture, "hello");
                let layout = project.path(&format!("layout-{architecture}"));
                build.write_layout(&layout);
                let target = format!("{}-{architecture}", project.candidate());
                skopeo.push(&["--preserve-digests"], &layout, &target);
                build
            })
            .into();
        Self { registry, project, skopeo, builds }
    }

    /// The `assemble` command for a tag.
    fn assemble_command(&self, tag: &str) -> Command {
        let target = format!("{}:{tag}", self.project.repository());
        let sources =
            ARCHITECTURES.map(|(architecture, _)| format!("{}-{architecture}", self.project.candidate()));
        self.project.command(&["assemble", &target, &sources[0], &sources[1], "-o", "json"])
    }

    fn tags(&self) -> Vec<String> {
        self.skopeo.list_tags(&self.project.repository())
    }
}

/// Runs a command that must exit with code 3, and returns its error.
fn undecided_error(command: &mut Command) -> Value {
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(3), "{}", combined_output(&output));
    let mut document: Value = serde_json::from_slice(&output.stdout).unwrap();
    document["error"].take()
}

fn strangers_are_refused(publisher: &Publisher) {
    let before = publisher.tags();
    for login in [publisher.registry.auth_json_with_password("not-the-one"), json!({"auths": {}}).to_string()]
    {
        fs::write(publisher.project.auth_file(), &login).unwrap();
        let error = undecided_error(&mut publisher.assemble_command("stranger"));
        assert!(error["message"].as_str().unwrap().ends_with("(registry-denied)"), "{error:#}");
        let command = format!("docker login {}", publisher.registry.host());
        assert!(error["hint"].as_str().unwrap().ends_with(&command), "{error:#}");
        assert!(!error.to_string().contains("not-the-one"), "the password is not shown: {error:#}");
    }
    fs::write(publisher.project.auth_file(), publisher.registry.auth_json()).unwrap();
    assert_eq!(publisher.tags(), before, "nothing was written");
    assert!(publisher.assemble_command("known").output().unwrap().status.success());
    assert_ne!(publisher.tags(), before);
}

fn only_a_trusted_certificate_is_accepted(publisher: &Publisher) {
    let before = publisher.tags();
    let another = publisher.project.path("another.crt");
    fs::write(&another, TlsAuthority::generate(publisher.registry.host()).root_pem()).unwrap();
    let [mut without, mut with_another] =
        [publisher.assemble_command("stranger"), publisher.assemble_command("stranger")];
    without.env_remove("QUORATE_CA_FILE");
    with_another.env("QUORATE_CA_FILE", &another);
    for mut command in [without, with_another] {
        let error = undecided_error(&mut command);
        assert!(error["message"].as_str().unwrap().ends_with("(registry-unreachable)"), "{error:#}");
        assert!(error["causes"].to_string().contains("certificate"), "{error:#}");
    }
    assert_eq!(publisher.tags(), before, "nothing was written");
    assert!(publisher.assemble_command("known").output().unwrap().status.success());
}

fn loopback_over_tls(publisher: &Publisher) {
    let before = publisher.tags();
    let error = undecided_error(&mut publisher.assemble_command("plain"));
    assert!(error["message"].as_str().unwrap().ends_with("(registry-refused)"), "{error:#}");
    assert_eq!(error["hint"], format!("the server requires TLS: --tls {}", publisher.registry.host()));
    assert_eq!(publisher.tags(), before, "nothing was written");
    let mut wished = publisher.assemble_command("wished");
    wished.env("QUORATE_TLS", publisher.registry.host());
    run_successfully(&mut wished);
    assert!(publisher.tags().contains(&"wished".to_owned()));
}

/// The log takes longer than a token lasts, so `attest` needs a new token to attach the bundle.
fn renew_expired_token(registry: &Path, skopeo: &Path, claimed_seconds: u64) {
    let service = start_token_service();
    let registry = RealRegistry::start_distribution(registry, &RegistryAccess::Token(&service));
    let publisher = Publisher::start(&registry, skopeo);
    assert!(publisher.assemble_command("known").output().unwrap().status.success());

    // The tokens only become short now, because skopeo fails if one expires early.
    let lifetime = TokenLifetime { seconds: 10, claimed_seconds };
    service.set_lifetime(lifetime);
    let delay = FaultAction::Delay(Duration::from_secs(lifetime.seconds + 1));
    publisher.project.log.add_fault(Fault::new(delay).method("POST").times(1));
    service.clear_requests();
    let candidate = format!("{}:known", publisher.project.repository());
    let (_, system) = ARCHITECTURES[0];
    let attested = publisher.project.attest(0, &candidate, "github", system, &publisher.builds[0], &[]);
    assert_eq!(attested["outcome"], "attested");
    let asked = service.requests();
    assert!(asked.len() >= 2, "no second token was requested: {asked:#?}");
    assert!(asked.iter().all(|request| request.status == Some(200)));
    let again = publisher.project.attest(0, &candidate, "github", system, &publisher.builds[0], &[]);
    assert_eq!(again["outcome"], "already", "the bundle was not attached");
}
