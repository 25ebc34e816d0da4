//! Sources of `assemble` outside its repository: OCI layouts of other clients, other registries, and other
//! repositories.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::client;
use quorate_bed::image::{self, Image, minimal_elf};
use quorate_support::peers::clients::{COPIERS, ImageLocation, RegistryTool, Skopeo};
use quorate_support::peers::project::{
    ARCHITECTURES, BuiltImage, PeerProject, REPOSITORY, candidate_tag, combined_output, run_successfully,
    write_oci_layout,
};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;

use super::assemblers::{REGISTRIES, StartRegistry, assemble, push_builds};

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let mut trials = Vec::new();
    for peer in COPIERS {
        let needs = [Peer::DockerRegistry, peer];
        let name = format!("a_layout_is_a_source_as_written_by::{}", peer.name());
        trials.push(peers.trial(&name, needs, move |[registry, program]| {
            their_layout_is_a_source(registry, peer, program);
        }));
        let name = format!("our_layout_is_pushed_by::{}", peer.name());
        trials.push(peers.trial(&name, needs, move |[registry, program]| {
            our_layout_is_pushed(registry, peer, program);
        }));
    }
    for (from, start_from) in REGISTRIES {
        for (to, start_to) in REGISTRIES {
            let name = format!("a_release_is_copied_from::{}_to_{}", from.name(), to.name());
            trials.push(peers.trial(&name, [from, to], move |[from, to]| {
                copy_between_registries(&start_from(from), &start_to(to));
            }));
        }
        let name = format!("blobs_are_mounted_between_repositories_of::{}", from.name());
        trials.push(
            peers.trial(&name, [from], move |[program]| mount_between_repositories(program, start_from)),
        );
    }
    let needs = [Peer::DockerRegistry, Peer::Skopeo];
    trials.push(peers.trial(
        "the_content_of_layers_compressed_by_skopeo_is_checked",
        needs,
        |[registry, skopeo]| {
            content_is_checked(&RealRegistry::start_distribution(registry, &RegistryAccess::Open), skopeo);
        },
    ));
    trials
}

/// A repository that the policy does not cover.
fn mirror_repository(registry: &RealRegistry) -> String {
    format!("{}/mirror/app", registry.host())
}

/// Runs `assemble` without a policy, and returns the digest of the index.
fn assemble_at(project: &PeerProject, target: &str, source: &str) -> String {
    let mut command = project.command(&["assemble", target, source, "-o", "json"]);
    let report: Value =
        serde_json::from_slice(&run_successfully(command.env_remove("QUORATE_POLICY"))).unwrap();
    report["image"]["digest"].as_str().unwrap().to_owned()
}

/// Asserts that `mirror/app` has the exact bytes of the index, its images and their blobs.
fn assert_complete(registry: &RealRegistry, tag: &str, index: &[u8], builds: &[BuiltImage]) {
    let get = |path: &str| {
        let answer = client::get(registry.host(), &format!("/v2/mirror/app/{path}"), None).unwrap();
        assert_eq!(answer.status, 200, "{path}");
        answer.body
    };
    let read = |reference: &str| {
        let answer = client::get_manifest(registry.host(), "mirror/app", reference).unwrap();
        assert_eq!(answer.status, 200, "{reference}");
        answer.body
    };
    assert_eq!(read(tag), index);
    for BuiltImage { image, .. } in builds {
        assert_eq!(read(&image.manifest_digest), image.manifest);
        assert_eq!(get(&format!("blobs/{}", image.config_digest)), image.config);
        assert_eq!(get(&format!("blobs/{}", image.layer_digest)), image.layer);
    }
}

/// Assembles the candidate, and returns the digest and the bytes of its index.
fn assemble_candidate(project: &PeerProject, registry: &RealRegistry) -> (String, Vec<u8>) {
    let report = assemble(project, &project.candidate());
    let digest = report["image"]["digest"].as_str().unwrap().to_owned();
    let index = client::get_manifest(registry.host(), REPOSITORY, &digest).unwrap().body;
    assert_eq!(image::digest(&index), digest);
    (digest, index)
}

/// Pushes the candidate's images with compressed layers. buildah would compress plain layers, and so change the
/// digests.
fn push_compressed_builds(project: &PeerProject, registry: &RealRegistry) -> Vec<BuiltImage> {
    let mut builds = push_builds(project, registry);
    for (BuiltImage { image, .. }, (architecture, _)) in builds.iter_mut().zip(ARCHITECTURES) {
        *image = image.gzip(6);
        image.push(registry.host(), REPOSITORY, &format!("{}-{architecture}", candidate_tag())).unwrap();
    }
    builds
}

/// A client copies an index to a layout. From this layout, `assemble` creates the same index in another registry.
fn their_layout_is_a_source(registry: &Path, peer: Peer, program: &Path) {
    let [here, there] = [(); 2].map(|()| RealRegistry::start_distribution(registry, &RegistryAccess::Open));
    let project = PeerProject::logged_in_to(&here);
    let builds = push_compressed_builds(&project, &here);
    let (digest, index) = assemble_candidate(&project, &here);
    let folder = project.path("theirs");
    let client = RegistryTool::new(peer, program, &project.path(""));
    for mut command in
        client.copy_commands(ImageLocation::Registry(&project.candidate()), ImageLocation::Layout(&folder))
    {
        run_successfully(&mut command);
    }
    let layout = format!("oci:{}", folder.display());
    // Each of three clients rules out one form of the source:
    // - oras lists the images next to the index, so the layout has several entries.
    // - crane writes no name.
    // - buildah writes another index, so the digest differs.
    let sources = [
        ("only", layout.clone(), peer != Peer::Oras),
        ("named", format!("{layout}:app"), peer != Peer::Crane),
        ("digest", format!("{layout}@{digest}"), peer != Peer::Buildah),
    ];
    for (tag, source, _) in sources.into_iter().filter(|(.., there)| *there) {
        let target = format!("{}:{tag}", mirror_repository(&there));
        assert_eq!(assemble_at(&project, &target, &source), digest, "{source}");
        assert_complete(&there, tag, &index, &builds);
    }
}

/// A client reads the layout that `assemble` writes, and pushes its content.
fn our_layout_is_pushed(registry: &Path, peer: Peer, program: &Path) {
    let [here, there] = [(); 2].map(|()| RealRegistry::start_distribution(registry, &RegistryAccess::Open));
    let project = PeerProject::logged_in_to(&here);
    let builds = push_compressed_builds(&project, &here);
    let (digest, index) = assemble_candidate(&project, &here);
    let folder = project.path("ours");
    let ours = format!("oci:{}:app", folder.display());
    assert_eq!(assemble_at(&project, &ours, &project.candidate()), digest);
    let client = RegistryTool::new(peer, program, &project.path(""));
    if let Some(mut command) = client.read_manifest_command(ImageLocation::Layout(&folder)) {
        let read = run_successfully(&mut command);
        assert_eq!(image::digest(read.trim_ascii_end()), digest, "{}", String::from_utf8_lossy(&read));
    }
    let target = format!("{}:pushed", mirror_repository(&there));
    for mut command in client.copy_commands(ImageLocation::Layout(&folder), ImageLocation::Registry(&target))
    {
        run_successfully(&mut command);
    }
    if peer == Peer::Buildah {
        // buildah writes its own index for the same images.
        let digest = assemble_at(&project, &format!("{}:ours", mirror_repository(&there)), &target);
        assert_eq!(digest, image::digest(&index));
        assert_complete(&there, "ours", &index, &builds);
    } else {
        assert_complete(&there, "pushed", &index, &builds);
    }
}

/// `assemble` copies the images to another registry, and creates the same index there.
fn copy_between_registries(from: &RealRegistry, to: &RealRegistry) {
    let project = PeerProject::logged_in_to(from);
    let builds = push_builds(&project, from);
    let (digest, index) = assemble_candidate(&project, from);
    let target = format!("{}:c", mirror_repository(to));
    for source in [project.candidate(), format!("{}@{digest}", project.repository())] {
        assert_eq!(assemble_at(&project, &target, &source), digest);
        assert_complete(to, "c", &index, &builds);
    }
}

/// Within one registry, `assemble` mounts the blobs instead of transferring them.
fn mount_between_repositories(program: &Path, start: StartRegistry) {
    let registry = start(program);
    let project = PeerProject::logged_in_to(&registry);
    let builds = push_builds(&project, &registry);
    let (digest, index) = assemble_candidate(&project, &registry);
    let target = format!("{}:c", mirror_repository(&registry));
    let mut command = project.command(&["--verbose", "assemble", &target, &project.candidate()]);
    let output = command.env_remove("QUORATE_POLICY").output().unwrap();
    assert!(output.status.success(), "{}", combined_output(&output));
    let printed = combined_output(&output);
    assert!(printed.contains(&digest), "{printed}");
    assert_complete(&registry, "c", &index, &builds);
    let lines =
        |all: &[&str]| printed.lines().filter(|line| all.iter().all(|part| line.contains(part))).count();
    // Each image has a configuration and a layer. 201 confirms a mount, and 202 would begin an upload.
    assert_eq!(lines(&["POST http", "/v2/mirror/app/blobs/uploads/", " 201"]), 4, "{printed}");
    assert_eq!(lines(&["POST http"]), 4, "{printed}");
    assert_eq!(lines(&["PUT http", "/blobs/"]), 0, "{printed}");
    for BuiltImage { image, .. } in &builds {
        assert_ne!(lines(&["GET http", &image.config_digest]), 0, "{printed}");
        assert_eq!(lines(&["GET http", &image.layer_digest]), 0, "{printed}");
    }
}

/// `--check-content` finds programs of another architecture in layers that skopeo has compressed.
fn content_is_checked(registry: &RealRegistry, skopeo: &Path) {
    let project = PeerProject::logged_in_to(registry);
    let skopeo = Skopeo::new(skopeo, registry, &project);
    let push = |image: &Image, tag: &str, format: &str| {
        let folder = project.path(tag);
        write_oci_layout(
            &folder,
            &[&image.layer, &image.config, &image.manifest],
            image::MANIFEST,
            &image.manifest,
        );
        let target = format!("{}:{tag}", project.repository());
        skopeo.push(&["--dest-compress-format", format], &folder, &target);
        let manifest: Value = serde_json::from_slice(&skopeo.fetch_manifest(&target)).unwrap();
        let media_type = manifest["layers"][0]["mediaType"].as_str().unwrap();
        assert!(media_type.ends_with(&format!("+{format}")), "{media_type}");
        target
    };
    let [amd64, arm64] = [("amd64", "gzip"), ("arm64", "zstd")].map(|(architecture, format)| {
        let image = BuiltImage::new(&project.path(""), architecture, "hello").image;
        push(&image, &format!("git-1-{architecture}"), format)
    });
    let target = format!("{}:checked", project.repository());
    for format in ["gzip", "zstd"] {
        // Each format gets its own content, because skopeo would reuse a layer that it has compressed in another
        // format.
        let files: [(&str, &[u8], u32); 2] =
            [("bin/app", &minimal_elf("amd64"), 0o755), ("format", format.as_bytes(), 0o644)];
        let image = Image::build("linux", "arm64", None, &files);
        let wrong = push(&image, &format!("wrong-{format}-arm64"), format);
        let before = skopeo.list_tags(&project.repository());
        let refused = project.run_json(1, &["assemble", &target, &amd64, &wrong, "--check-content"]);
        assert_eq!(refused["reason"], "programs-mismatch", "{refused:#}");
        assert_eq!(skopeo.list_tags(&project.repository()), before, "nothing was written");
    }
    let checked = project.run_json(0, &["assemble", &target, &amd64, &arm64, "--check-content"]);
    assert_eq!(checked["outcome"], "assembled");
    assert_eq!(image::digest(&skopeo.fetch_manifest(&target)), checked["image"]["digest"].as_str().unwrap());
}
