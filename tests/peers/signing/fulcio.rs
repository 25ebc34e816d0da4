//! The real Sigstore services for keyless signing: Fulcio, a certificate transparency log, Rekor and a timestamp
//! authority. Only the issuer of the tokens is a test server.

use std::fmt::Write as _;
use std::fs;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_bed::issuer::github_job;
use quorate_bed::{Issuer, client, fulcio_authority};
use quorate_support::clean_command;
use quorate_support::peers::Peer;
use quorate_support::peers::process::{ServerProcess, free_address};
use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, COMMIT, PeerProject, SEQUENCE};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::services::{START_TIME_OPTION, SigstoreServices};
use serde_json::Value;

/// The peers for [`KeylessServices::start`], in the order of its argument.
pub(crate) const KEYLESS_PEERS: [Peer; 5] =
    [Peer::Fulcio, Peer::CtLog, Peer::RekorServer, Peer::TimestampServer, Peer::Cosign];
/// The source repository that the builders build.
const SOURCE: &str = "git+https://github.com/acme/app";
const MAIN: &str = "refs/heads/main";
/// Each builder with its operator, the repository of its workflow, and its `claims` setting. Two builders rebuild the
/// source of another repository.
const JOBS: [(&str, &str, &str, &str); 3] = [
    ("github", "GitHub", "acme/app", "source"),
    ("garnix", "Garnix", "rebuilders/acme", "workflow"),
    ("basement", "Acme", "basement/acme", "workflow"),
];
/// Fulcio's mapping of GitHub's claims, based on its own configuration (`config/identity`).
const CLAIMS: &str = include_str!("../fulcio.yaml");

/// The running services. They stop when this value is dropped.
pub(crate) struct KeylessServices {
    /// Rekor and the timestamp authority.
    pub(crate) services: SigstoreServices,
    /// The issuer of the jobs' identity tokens.
    pub(crate) issuer: Issuer,
    fulcio: SocketAddr,
    _authority: ServerProcess,
    /// The certificate transparency log, while it runs.
    log: Option<ServerProcess>,
}

impl KeylessServices {
    /// Starts the services. cosign writes their trusted root and their signing configuration.
    pub(crate) fn start(peers: [&Path; 5]) -> Self {
        Self::start_with(peers, true)
    }

    /// Starts the services, with or without a certificate transparency log.
    pub(crate) fn start_with([fulcio, ct_log, rekor, tsa, cosign]: [&Path; 5], is_logged: bool) -> Self {
        let services = SigstoreServices::start(rekor, tsa, cosign);
        let issuer = Issuer::start_discoverable();
        let file = |name: &str| services.path(name);
        fs::write(file("fulcio.yaml"), CLAIMS.replace("ISSUER", issuer.name())).unwrap();
        let [certificate, root, key] = fulcio_authority("fulcio.test");
        fs::write(file("fulcio.pem"), certificate + &root).unwrap();
        fs::write(file("root.pem"), root).unwrap();
        fs::write(file("fulcio.key"), key).unwrap();
        let [http, grpc, log] = [(); 3].map(|()| free_address());

        let certificates = is_logged.then(|| {
            let mut command = clean_command(ct_log);
            command.arg(log.to_string()).arg(file("root.pem")).arg(file("ct.pub"));
            let (certificates, ()) = ServerProcess::start(&mut command, &file("ct.txt"), |_| {
                let answer = client::get(&log.to_string(), "/test/ct/v1/get-sth", None).ok()?;
                (answer.status == 200).then_some(())
            });
            certificates
        });

        let mut command = clean_command(fulcio);
        command.args(["serve", "--host=127.0.0.1", "--grpc-host=127.0.0.1", "--ca=fileca"]);
        command.arg(format!("--port={}", http.port())).arg(format!("--grpc-port={}", grpc.port()));
        command.arg("--fileca-cert").arg(file("fulcio.pem")).arg("--fileca-key").arg(file("fulcio.key"));
        // Fulcio requires this option, even if the key has no password.
        command.args(["--fileca-key-passwd=none", "--fileca-watch=false"]);
        // By default, each Fulcio on a machine uses the same metrics port and the same socket.
        command.args(["--metrics-port=0", "--legacy-unix-domain-socket"]).arg(file("fulcio.socket"));
        command.arg(if is_logged {
            format!("--ct-log-url=http://{log}/test")
        } else {
            "--ct-log-url=".into()
        });
        command.arg("--config-path").arg(file("fulcio.yaml"));
        let (authority, ()) = ServerProcess::start(&mut command, &file("fulcio.txt"), |_| {
            let answer = client::get(&http.to_string(), "/healthz", None).ok()?;
            (answer.status == 200).then_some(())
        });
        let keyless = Self { services, issuer, fulcio: http, _authority: authority, log: certificates };
        keyless.configure(cosign, is_logged.then_some(log));
        eprintln!(
            "fulcio, ct-log, rekor, timestamp-authority: up in {:.1?}",
            keyless.services.started_at.elapsed()
        );
        keyless
    }

    fn configure(&self, cosign: &Path, log: Option<SocketAddr>) {
        let file = |name: &str| self.services.path(name).display().to_string();
        let fulcio = self.fulcio_url();
        let mut trusted =
            vec!["--fulcio".to_owned(), format!("url={fulcio},certificate-chain={}", file("fulcio.pem"))];
        if let Some(log) = log {
            let log = format!("url=http://{log}/test,public-key={},{START_TIME_OPTION}", file("ct.pub"));
            trusted.extend(["--ctfe".to_owned(), log]);
        }
        let named = [
            "--fulcio".to_owned(),
            format!("url={fulcio},api-version=1,{START_TIME_OPTION},operator=test"),
            "--oidc-provider".to_owned(),
            format!("url={},api-version=1,{START_TIME_OPTION},operator=test", self.issuer.url()),
        ];
        self.services.configure(cosign, &trusted, &named);
    }

    /// Kills the certificate transparency log. It cannot restart, because its key was only in memory.
    pub(crate) fn stop_certificate_log(&mut self) {
        self.log = None;
    }

    pub(crate) fn fulcio_address(&self) -> SocketAddr {
        self.fulcio
    }

    fn fulcio_url(&self) -> String {
        format!("http://{}", self.fulcio)
    }

    /// A project whose builders are workflows.
    pub(crate) fn project(&self, registry: &RealRegistry) -> PeerProject {
        self.make_keyless(PeerProject::logged_in_to(registry))
    }

    /// Replaces the builders of a project with workflows that sign with these services.
    pub(crate) fn make_keyless(&self, mut project: PeerProject) -> PeerProject {
        project.environment.extend(self.services.environment());
        project.environment.push(("QUORATE_FULCIO_URL", self.fulcio_url().into()));
        let policy = keyless_policy(&project, san, self.issuer.name());
        fs::write(project.path("quorate.toml"), policy).unwrap();
        project
    }

    /// Writes a new identity token for a builder's job, and returns the file.
    pub(crate) fn write_token(&self, project: &PeerProject, builder: &str) -> PathBuf {
        let file = project.path(&format!("{builder}.token"));
        fs::write(&file, self.issuer.token(&job_claims(builder))).unwrap();
        file
    }

    /// The `attest` command of a builder for one system.
    pub(crate) fn attest_command(
        &self,
        project: &PeerProject,
        image: &str,
        builder: &str,
        system: &str,
        built: &BuiltImage,
    ) -> Command {
        let mut command = project.command(&["attest", image, "--builder", builder, "-o", "json"]);
        command.args(build_arguments(built, system)).arg("--result").arg(&built.result);
        command.arg("--identity-token").arg(self.write_token(project, builder));
        command
    }
}

/// The policy of a project, with builders that have this issuer and these certificate names.
pub(crate) fn keyless_policy(project: &PeerProject, san: impl Fn(&str) -> String, issuer: &str) -> String {
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    let mut policy = policy.split("\n[[builder]]").next().unwrap().to_owned();
    for (builder, operator, _, claims) in JOBS {
        let san = san(builder);
        let _ = write!(
            policy,
            "\n[[builder]]\nname = \"{builder}\"\noperator = \"{operator}\"\nissuer = \"{issuer}\"\n\
             san = \"{san}\"\nclaims = \"{claims}\"\n"
        );
    }
    policy
}

/// The options of `attest` that describe a build, except `--result`.
pub(crate) fn build_arguments<'a>(built: &'a BuiltImage, system: &'a str) -> [&'a str; 13] {
    let config = &built.image.config_digest;
    #[rustfmt::skip]
    let output = [
        "--no-infer", "--platform", system, "--commit", COMMIT, "--sequence", SEQUENCE,
        "--config-digest", config, "--source-uri", SOURCE, "--ref", MAIN,
    ];
    output
}

/// The name in a builder's certificates.
pub(crate) fn san(builder: &str) -> String {
    format!("https://github.com/{}/.github/workflows/build.yml@{MAIN}", repository(builder))
}

/// The claims of a builder's job.
pub(crate) fn job_claims(builder: &str) -> Value {
    github_job(repository(builder), "build.yml", MAIN, COMMIT)
}

fn repository(builder: &str) -> &'static str {
    JOBS.iter().find(|(name, ..)| *name == builder).unwrap().2
}

/// The names of the builders.
pub(crate) fn builders() -> [&'static str; 3] {
    JOBS.map(|(builder, ..)| builder)
}

/// Each pair of system and builder, with the position of the system in `ARCHITECTURES`.
pub(crate) fn all_builder_systems() -> impl Iterator<Item = (usize, &'static str, &'static str)> {
    let systems = ARCHITECTURES.iter().enumerate();
    systems.flat_map(|(at, (_, system))| builders().map(|builder| (at, *system, builder)))
}
