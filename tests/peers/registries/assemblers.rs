//! Compares the index of `assemble` with the indexes of other clients, and lets these clients read it.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::image;
use quorate_support::peers::clients::{ASSEMBLERS, ImageLocation, RegistryTool};
use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, PeerProject, REPOSITORY, run_successfully};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;

/// Starts a registry from the path of its program.
pub(crate) type StartRegistry = fn(&Path) -> RealRegistry;

/// Starts distribution without authentication.
pub(crate) const START_OPEN_REGISTRY: StartRegistry =
    |program| RealRegistry::start_distribution(program, &RegistryAccess::Open);

pub(crate) const REGISTRIES: [(Peer, StartRegistry); 2] =
    [(Peer::DockerRegistry, START_OPEN_REGISTRY), (Peer::Olareg, RealRegistry::start_olareg)];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = Vec::new();
    for (registry, start) in REGISTRIES {
        for client in ASSEMBLERS {
            let name = format!("the_index_is_the_same_with::{}_on_{}", client.name(), registry.name());
            trials.push(peers.trial(&name, [registry, client], move |[registry, program]| {
                same_index(&start(registry), client, program);
            }));
        }
        for client in [Peer::Crane, Peer::Regctl, Peer::Oras, Peer::Buildx, Peer::Skopeo] {
            let name = format!("index_is_read_by::{}_on_{}", client.name(), registry.name());
            trials.push(peers.trial(&name, [registry, client], move |[registry, program]| {
                index_is_read(&start(registry), client, program);
            }));
        }
        for client in [Peer::Regctl, Peer::Oras] {
            let name = format!("bundles_are_found_by::{}_on_{}", client.name(), registry.name());
            trials.push(peers.trial(&name, [registry, client], move |[registry, program]| {
                bundles_are_found(&start(registry), client, program);
            }));
        }
    }
    trials
}

/// Pushes an image for each architecture, under the candidate tag with the architecture as its suffix.
pub(crate) fn push_builds(project: &PeerProject, registry: &RealRegistry) -> Vec<BuiltImage> {
    let push = |(architecture, _): (&str, &str)| {
        let build = BuiltImage::new(&project.path(""), architecture, "hello");
        let tag = format!("{}-{architecture}", tag_of(&project.candidate()));
        let authorization = registry.authorization();
        build
            .image
            .push_with_authorization(authorization.as_deref(), registry.host(), REPOSITORY, &tag)
            .unwrap();
        build
    };
    ARCHITECTURES.map(push).into()
}

fn tag_of(reference: &str) -> &str {
    reference.rsplit_once(':').unwrap().1
}

/// Assembles the images of [`push_builds`] into an index.
pub(crate) fn assemble(project: &PeerProject, target: &str) -> Value {
    let sources = ARCHITECTURES.map(|(architecture, _)| format!("{}-{architecture}", project.candidate()));
    project.run_json(0, &["assemble", target, &sources[0], &sources[1]])
}

/// The digest, size, media type and platform of each entry of an index.
fn list_children(index: &[u8]) -> Vec<[Value; 4]> {
    let index: Value = serde_json::from_slice(index).unwrap();
    let children = index["manifests"].as_array().unwrap_or_else(|| panic!("{index:#}")).iter();
    children.map(|child| ["digest", "size", "mediaType", "platform"].map(|key| child[key].clone())).collect()
}

/// From the same images, a client assembles an index with the same entries as ours.
fn same_index(registry: &RealRegistry, client: Peer, program: &Path) {
    let project = PeerProject::logged_in_to(registry);
    push_builds(&project, registry);
    let client = RegistryTool::new(client, program, &project.path(""));
    let theirs = project.candidate();
    let sources = ARCHITECTURES
        .map(|(architecture, _)| (format!("linux/{architecture}"), format!("{theirs}-{architecture}")));
    let sources: Vec<_> = sources.iter().map(|(platform, source)| (&**platform, &**source)).collect();
    for mut command in client.assemble_commands(&theirs, &sources) {
        run_successfully(&mut command);
    }
    let ours = format!("{}:ours", project.repository());
    assemble(&project, &ours);
    let [theirs, ours] = [theirs, ours].map(|reference| {
        let answer =
            quorate_bed::client::get_manifest(registry.host(), REPOSITORY, tag_of(&reference)).unwrap();
        assert_eq!(answer.status, 200, "{reference}");
        answer.body
    });
    assert_eq!(list_children(&ours).len(), ARCHITECTURES.len());
    assert_eq!(list_children(&ours), list_children(&theirs));
}

/// A client prints our index byte for byte, by tag and by digest.
fn index_is_read(registry: &RealRegistry, client: Peer, program: &Path) {
    let project = PeerProject::logged_in_to(registry);
    push_builds(&project, registry);
    let candidate = project.candidate();
    let assembled = assemble(&project, &candidate);
    let digest = assembled["image"]["digest"].as_str().unwrap();
    let client = RegistryTool::new(client, program, &project.path(""));
    for reference in [candidate, format!("{}@{digest}", project.repository())] {
        let read =
            run_successfully(&mut client.read_manifest_command(ImageLocation::Registry(&reference)).unwrap());
        assert_eq!(image::digest(read.trim_ascii_end()), digest, "{}", String::from_utf8_lossy(&read));
    }
}

/// A client finds the bundles of two builders, and no bundle on the image without votes.
fn bundles_are_found(registry: &RealRegistry, client: Peer, program: &Path) {
    let project = PeerProject::logged_in_to(registry);
    let builds = push_builds(&project, registry);
    let candidate = project.candidate();
    assemble(&project, &candidate);
    let (_, system) = ARCHITECTURES[0];
    let client = RegistryTool::new(client, program, &project.path(""));
    let found = |build: &BuiltImage| {
        let subject = format!("{}@{}", project.repository(), build.image.manifest_digest);
        let printed = run_successfully(&mut client.list_referrers_command(&subject).unwrap());
        let listed: Value = serde_json::from_slice(&printed).unwrap();
        // oras and regctl each have their own name for the list.
        let listed = [&listed["referrers"], &listed["descriptors"]].into_iter().find_map(Value::as_array);
        let listed = listed.map_or_default(Vec::as_slice).iter();
        let mut digests: Vec<_> = listed.map(|entry| entry["digest"].clone()).collect();
        digests.sort_by_key(Value::to_string);
        digests
    };
    let mut attached = Vec::new();
    for builder in ["github", "garnix"] {
        let report = project.attest(0, &candidate, builder, system, &builds[0], &[]);
        attached.push(report["attached"]["manifest"].clone());
    }
    attached.sort_by_key(Value::to_string);
    assert_eq!(found(&builds[0]), attached);
    assert_eq!(found(&builds[1]), Vec::<Value>::new());
}
