//! A project whose only log is a real Rekor v1. Its builder `github` is keyless, and the others have keys.

use std::fs;
use std::path::Path;
use std::process::Command;

use quorate_support::peers::Peer;
use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, PeerProject, run_successfully};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::services::{START_TIME_OPTION, cosign_command};
use serde_json::Value;

use super::server::{REKOR_V1_PEERS, RealRekorV1};
use crate::jobs::manual::replace_printed;
use crate::registries::assemblers::REGISTRIES;
use crate::signing::fulcio::{KEYLESS_PEERS, KeylessServices, build_arguments, san};

pub(super) const KEYLESS_BUILDER: &str = "github";
pub(super) const KEY_BUILDER: &str = "garnix";

/// The peers for [`RekorV1Project::start`], in the order of its argument.
pub(super) const PROJECT_PEERS: [Peer; 9] = {
    let [rekor_v1, trillian, redis] = REKOR_V1_PEERS;
    let [fulcio, ct_log, rekor_v2, tsa, cosign] = KEYLESS_PEERS;
    [REGISTRIES[0].0, rekor_v1, trillian, redis, fulcio, ct_log, rekor_v2, tsa, cosign]
};

pub(super) struct RekorV1Project {
    pub(super) project: PeerProject,
    pub(super) registry: RealRegistry,
    pub(super) log: RealRekorV1,
    pub(super) keyless: KeylessServices,
}

impl RekorV1Project {
    pub(super) fn start([registry, rekor, trillian, redis, services @ ..]: [&Path; 9]) -> Self {
        let [.., cosign] = services;
        let keyless = KeylessServices::start(services);
        let log = RealRekorV1::start([rekor, trillian, redis], &keyless.services);
        trust_only_log(&log, &keyless, cosign);

        let registry = REGISTRIES[0].1(registry);
        let mut project = keyless.services.project(&registry);
        project.environment.extend([
            ("QUORATE_FULCIO_URL", format!("http://{}", keyless.fulcio_address()).into()),
            ("QUORATE_REKOR_URL", log.url().into()),
            ("QUORATE_REKOR_VERSION", "1".into()),
        ]);

        let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
        let identity = format!("issuer = \"{}\"\nsan = \"{}\"", keyless.issuer.name(), san(KEYLESS_BUILDER));
        let policy = replace_printed(&policy, &format!("key = \"{KEYLESS_BUILDER}.key.pub\""), &identity);
        fs::write(project.path("quorate.toml"), policy).unwrap();

        Self { project, registry, log, keyless }
    }

    /// Runs `attest` for the platform at this position of `ARCHITECTURES`, and returns its report.
    ///
    /// Only votes for the first platform get a timestamp. For the others, the time of the log counts.
    pub(super) fn vote(
        &self,
        image: &str,
        builder: &str,
        platform: usize,
        built: &BuiltImage,
        more: &[&str],
    ) -> Value {
        let mut command = self.attest_command(image, builder, ARCHITECTURES[platform].1, built);
        if platform > 0 {
            command.env_remove("QUORATE_TSA_URL");
        }
        serde_json::from_slice(&run_successfully(command.args(more))).unwrap()
    }

    /// Votes for each platform as this builder, and returns the outcomes.
    pub(super) fn vote_for_all_platforms(
        &self,
        image: &str,
        builder: &str,
        builds: &[BuiltImage],
    ) -> Vec<Value> {
        let reports = builds.iter().enumerate().map(|(at, built)| self.vote(image, builder, at, built, &[]));
        reports.map(|mut report| report["outcome"].take()).collect()
    }

    fn attest_command(&self, image: &str, builder: &str, system: &str, built: &BuiltImage) -> Command {
        if builder == KEYLESS_BUILDER {
            return self.keyless.attest_command(&self.project, image, builder, system, built);
        }

        let key = format!("{builder}.key");
        let mut command = self.project.command(&["attest", image, "--builder", builder, "--key", &key]);
        command.args(build_arguments(built, system)).args(["-o", "json", "--result"]).arg(&built.result);
        command
    }
}

/// Replaces the logs in the trusted root by cosign's entry for this log.
fn trust_only_log(log: &RealRekorV1, keyless: &KeylessServices, cosign: &Path) {
    let key = log.public_key_file();
    let mut create = cosign_command(cosign, &keyless.services.path(""));
    create.args(["trusted-root", "create", "--rekor"]);
    create.arg(format!("url={},public-key={},{START_TIME_OPTION}", log.url(), key.display()));
    let mut created: Value = serde_json::from_slice(&run_successfully(&mut create)).unwrap();

    let file = keyless.services.trusted_root();
    let mut root: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    root["tlogs"] = created["tlogs"].take();
    fs::write(file, root.to_string()).unwrap();
}
