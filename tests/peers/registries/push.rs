//! Pushes the golden data of nix2container with `quorate push`, and reads the images with other clients.

use std::fs;
use std::path::Path;

use libtest_mimic::Trial;
use quorate_bed::{client, image};
use quorate_support::clean_command;
use quorate_support::peers::clients::Skopeo;
use quorate_support::peers::project::{ARCHITECTURES, PeerProject, REPOSITORY, run_successfully};
use quorate_support::peers::registries::{RealRegistry, RegistryAccess};
use quorate_support::peers::{Peer, Peers};
use serde_json::Value;

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let needs = [Peer::Nix2containerData, Peer::DockerRegistry, Peer::Skopeo, Peer::Buildah];
    let pushed = peers.trial("push::golden_images", needs, |[golden, registry, skopeo, buildah]| {
        push_golden_images(
            golden,
            &RealRegistry::start_distribution(registry, &RegistryAccess::Open),
            skopeo,
            buildah,
        );
    });
    let needs = [Peer::Nix2containerData, Peer::DockerRegistry];
    let guarded = peers.trial("push::over_tls_with_a_password", needs, |[golden, registry]| {
        push_with_login(golden, &RealRegistry::start_distribution(registry, &RegistryAccess::TlsPassword));
    });
    let forge =
        peers.trial("push::to_gitea", [Peer::Nix2containerData, Peer::Gitea], |[golden, registry]| {
            push_with_login(golden, &RealRegistry::start_gitea(registry));
        });
    vec![pushed, guarded, forge]
}

/// Pushes plain and compressed layers to a registry that requires a login.
fn push_with_login(golden: &Path, registry: &RealRegistry) {
    let project = PeerProject::logged_in_to(registry);
    let store = GoldenStore::new(golden, &project);
    for options in [["--compress", "none"], ["--compress", "gzip"]] {
        let pushed = store.push(&project, "amd64", &options);
        let name = format!("{}@{}", project.repository(), pushed["image"]["digest"].as_str().unwrap());
        project.run(0, &["resolve", &name]);
    }
}

/// The golden store paths, below a folder of the project.
struct GoldenStore<'a> {
    golden: &'a Path,
    root: std::path::PathBuf,
}

impl<'a> GoldenStore<'a> {
    fn new(golden: &'a Path, project: &PeerProject) -> Self {
        let root = project.path("root");
        fs::create_dir_all(root.join("nix/store")).unwrap();
        let mut tar = clean_command("tar");
        tar.arg("-xpf").arg(golden.join("store.tar")).arg("-C").arg(root.join("nix/store"));
        run_successfully(&mut tar);
        Self { golden, root }
    }

    fn push(&self, project: &PeerProject, architecture: &str, options: &[&str]) -> Value {
        let target = format!("{}:git-1", project.repository());
        let mut command = project.command(&["push"]);
        command.arg(self.golden.join(architecture).join("image.json")).args([&target, "--suffix", "arch"]);
        command.arg("--store-root").arg(&self.root).args(options).args(["-o", "json"]);
        serde_json::from_slice(&run_successfully(&mut command)).unwrap()
    }
}

impl Drop for GoldenStore<'_> {
    /// Store paths are read-only, so only root could remove them otherwise.
    fn drop(&mut self) {
        let _ = clean_command("chmod").args(["-R", "u+w"]).arg(&self.root).status();
    }
}

/// The pushed configuration and layers have exactly the golden bytes. skopeo and buildah accept the image.
fn push_golden_images(golden: &Path, registry: &RealRegistry, skopeo: &Path, buildah: &Path) {
    let project = PeerProject::logged_in_to(registry);
    let store = GoldenStore::new(golden, &project);
    for (architecture, _) in ARCHITECTURES {
        let plain = ["--compress", "none", "--dry-run"];
        let foretold = store.push(&project, architecture, &plain)["image"]["digest"].clone();
        let pushed = store.push(&project, architecture, &plain[..2]);
        assert_eq!(pushed["image"]["digest"], foretold);
        let blob = |digest: &Value| {
            let path = format!("/v2/{REPOSITORY}/blobs/{}", digest.as_str().unwrap());
            let answer = client::get(registry.host(), &path, None).unwrap();
            assert_eq!(answer.status, 200, "{path}");
            answer.body
        };
        let config = fs::read(golden.join(architecture).join("config.json")).unwrap();
        assert_eq!(blob(&pushed["configDigest"]), config);
        for layer in pushed["layers"].as_array().unwrap() {
            let hex = layer["digest"].as_str().unwrap().trim_start_matches("sha256:");
            let tar = fs::read(golden.join(format!("layers/{hex}.tar"))).unwrap();
            assert_eq!(blob(&layer["digest"]), tar, "{hex}");
        }

        let reference = format!("{}:git-1-{architecture}", project.repository());
        let client = Skopeo::new(skopeo, registry, &project);
        assert_eq!(image::digest(&client.fetch_manifest(&reference)), foretold.as_str().unwrap());
        let mut inspect = clean_command(skopeo);
        inspect.args(["--insecure-policy", "inspect", "--tls-verify=false", "--override-os", "linux"]);
        inspect.args(["--override-arch", architecture]).arg(format!("docker://{reference}"));
        let inspected: Value = serde_json::from_slice(&run_successfully(&mut inspect)).unwrap();
        assert_eq!(inspected["Digest"], foretold);
        assert_eq!(inspected["Architecture"], architecture);
        assert_eq!(inspected["Layers"].as_array().unwrap().len(), 2);

        let mut pull = clean_command(buildah);
        pull.arg("--root").arg(project.path("storage")).arg("--runroot").arg(project.path("run"));
        pull.args(["--storage-driver", "vfs", "pull", "--tls-verify=false", "--policy", "always"]);
        pull.args(["--arch", architecture, &reference]).env("HOME", project.path(""));
        pull.env("REGISTRY_AUTH_FILE", project.auth_file());
        let id = String::from_utf8(run_successfully(&mut pull)).unwrap();
        assert_eq!(format!("sha256:{}", id.trim()), pushed["configDigest"].as_str().unwrap());
    }
}
