//! Promotes a release with its votes from one real registry to another, and verifies it there online and offline.

use std::fs;

use libtest_mimic::Trial;
use quorate_support::peers::project::{ARCHITECTURES, PeerProject, REPOSITORY};
use quorate_support::peers::registries::RealRegistry;
use quorate_support::peers::{Peer, Peers};
use serde_json::{Value, json};

use super::assemblers::{START_OPEN_REGISTRY, StartRegistry, assemble, push_builds};

/// Each registry is the source once, and the target once.
const REGISTRY_PAIRS: [(Peer, StartRegistry, Peer, StartRegistry); 5] = [
    (Peer::DockerRegistry, START_OPEN_REGISTRY, Peer::Gitea, RealRegistry::start_gitea),
    (Peer::Gitea, RealRegistry::start_gitea, Peer::Distribution, START_OPEN_REGISTRY),
    (Peer::Distribution, START_OPEN_REGISTRY, Peer::Olareg, RealRegistry::start_olareg),
    (Peer::Olareg, RealRegistry::start_olareg, Peer::Zot, RealRegistry::start_zot),
    (Peer::Zot, RealRegistry::start_zot, Peer::DockerRegistry, START_OPEN_REGISTRY),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let way = |(from, start_from, to, start_to): (Peer, StartRegistry, Peer, StartRegistry)| {
        let name = format!("a_release_is_promoted_from::{}_to_{}", from.name(), to.name());
        peers.trial(&name, [from, to], move |[from, to]| promote_between(&start_from(from), &start_to(to)))
    };
    REGISTRY_PAIRS.into_iter().map(way).collect()
}

fn promote_between(from: &RealRegistry, to: &RealRegistry) {
    let project = PeerProject::logged_in_to(from);
    project.allow_any_version();
    let builds = push_builds(&project, from);
    let candidate = project.candidate();
    let digest = assemble(&project, &candidate)["image"]["digest"].clone();
    for builder in ["github", "garnix"] {
        for (build, (_, system)) in builds.iter().zip(ARCHITECTURES) {
            project.attest(0, &candidate, builder, system, build, &[]);
        }
    }
    let login = |registry: &RealRegistry| serde_json::from_str::<Value>(&registry.auth_json()).unwrap();
    let mut logins = login(from);
    logins["auths"].as_object_mut().unwrap().extend(login(to)["auths"].as_object().unwrap().clone());
    fs::write(project.auth_file(), logins.to_string()).unwrap();
    let target = format!("{}/{REPOSITORY}", to.host());
    let policy = fs::read_to_string(project.path("quorate.toml")).unwrap();
    let theirs = format!("repository = \"{target}\"\nnames = [\"{}\"]", project.repository());
    let policy = policy.replacen(&format!("repository = \"{}\"", project.repository()), &theirs, 1);
    fs::write(project.path("quorate.toml"), policy).unwrap();

    let promote = ["promote", &candidate, "--to", &target, "--tag", "latest,1.0.0"];
    let report = project.run_json(0, &promote);
    assert_eq!((&report["verdict"], &report["outcome"]), (&json!("met"), &json!("moved")));
    assert_eq!(report["image"], json!({"repository": target, "digest": digest}));
    assert_eq!((&report["copied"]["images"], &report["copied"]["attestations"]), (&json!(2), &json!(4)));
    let again = project.run_json(0, &promote);
    assert_eq!(again["outcome"], "unchanged");
    assert_eq!((&again["copied"]["images"], &again["copied"]["attestations"]), (&json!(0), &json!(0)));

    let image = format!("{target}:1.0.0");
    let online = project.run_json(0, &["verify", &image]);
    assert_eq!((&online["verdict"], &online["image"]["digest"]), (&json!("met"), &digest));
    let packed = project.run_json(0, &["pack", &image, "--out", "pack.json", "--attach"]);
    assert_eq!((&packed["outcome"], &packed["pack"]["bundles"]), (&json!("packed"), &json!(4)));
    let image = format!("{target}@{}", digest.as_str().unwrap());
    let online = project.run_json(0, &["verify", &image]);
    for from_pack in [["--votes-in", "offline-bundle"], ["--offline-bundle", "pack.json"]] {
        let mut offline = project.run_json(0, &[&["verify", &image], &from_pack[..]].concat());
        assert_eq!(offline["notes"].as_array_mut().unwrap().remove(0)["code"], "pack-alone");
        assert_eq!(offline, online, "{from_pack:?}");
    }
}
