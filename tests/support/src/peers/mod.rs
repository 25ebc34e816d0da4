//! The peers: real registries, clients and services of other projects, and how tests find them on this machine.

pub mod api_server;
pub mod clients;
pub mod large_chart;
pub mod process;
pub mod project;
pub mod proxy;
pub mod registries;
pub mod services;
pub mod vote_store;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Instant;
use std::{env, fs};

use libtest_mimic::Trial;

/// A program, or a set of files, that a test needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    /// The distribution registry 2.8. It has no referrers API.
    DockerRegistry,
    /// The distribution registry 3. It has no referrers API.
    Distribution,
    /// A forge. Its registry has no referrers API.
    Gitea,
    /// Runs the jobs of Gitea Actions.
    GiteaRunner,
    /// A registry with the referrers API.
    Olareg,
    Zot,
    /// The registry client of the containers project.
    Skopeo,
    /// The registry client of go-containerregistry.
    Crane,
    /// The registry client of regclient.
    Regctl,
    /// The registry client of the ORAS project.
    Oras,
    /// A registry client that only creates indexes.
    ManifestTool,
    /// An image builder. It assembles indexes in its local store.
    Buildah,
    /// A folder with `buildkitd` and `buildctl`, in the version that `init` requires.
    Buildkit,
    /// A folder with the OCI layouts `debian`, `python`, `node` and `golang`.
    BaseImages,
    GitLfs,
    /// Docker's `buildx` plugin, which also runs without Docker.
    Buildx,
    /// The Docker client. Tests need no daemon.
    Docker,
    /// A folder with `dockerd`, `docker`, and the programs that they start, except for runc.
    DockerEngine,
    /// Nix 2.8 or later.
    Nix,
    /// Builds images from Nix store paths.
    Nix2container,
    /// The command runner whose recipes the flake module writes.
    Just,
    Bwrap,
    /// The Sigstore client that signs and verifies attestations.
    Cosign,
    /// The command-line tool of the admission controller Kyverno.
    Kyverno,
    /// The certificate authority of the Sigstore project.
    Fulcio,
    /// A certificate transparency log, from `tools/ct-log`.
    CtLog,
    /// The Rekor v2 log of the Sigstore project.
    RekorServer,
    /// The Rekor v1 log of the Sigstore project.
    RekorV1,
    /// Stores the entries of a Rekor v1, from `tools/trillian`.
    Trillian,
    /// Stores the search index of a Rekor v1.
    Redis,
    /// The RFC 3161 timestamp authority of the Sigstore project.
    TimestampServer,
    /// A witness of logs (C2SP `tlog-witness`).
    AicsWitness,
    /// Verifies the signatures of logs and witnesses.
    AicsTlog,
    /// The schemas of the image specification, from `tools/image-spec`.
    ImageSpec,
    /// Prints the entries that Go finds in tar archives, from `tools/tar-entries`.
    TarEntries,
    /// Reads a log with Sigstore's own libraries, from `tools/log-entries`.
    LogEntries,
    /// A Python that has the packages of `sigstore/requirements.txt`.
    PythonSigstore,
    /// A `node_modules` folder that has the packages of `sigstore/package.json`.
    NodeSigstore,
    /// Node.js.
    Node,
    /// Python 3.11 or later.
    Python,
    /// Signs with key files, as a stand-in for the tools of a KMS or an HSM.
    Openssl,
    /// Runs the shell completions.
    Bash,
    /// Formats and lints manual pages.
    Mandoc,
    /// Runs a command on a terminal of its own.
    Script,
    /// Runs GitHub Actions workflows locally.
    Act,
    /// A security linter for workflows.
    Zizmor,
    /// Validates CI files against their JSON schemas.
    CheckJsonschema,
    /// A `node_modules` folder that has GitHub's own parser of workflows.
    WorkflowParser,
    /// A `node_modules` folder that has the packages of `forge/package.json`.
    ForgeModules,
    /// The Go toolchain.
    Go,
    /// A second version of Go, 1.21 or later.
    OtherGo,
    /// Builds images of Go programs, in the version that `init` writes.
    Ko,
    Goreleaser,
    /// Prints the instructions that BuildKit's parser finds, from `dockerfile-parser`.
    DockerfileParser,
    /// A key management service, which signs without revealing its key.
    Vault,
    /// Creates PKCS#11 tokens in files.
    Softhsm,
    /// The PKCS#11 client of the `opensc` package.
    Pkcs11Tool,
    /// The package manager of Debian. Its tests also use the base programs of Debian, `ar` and `zip`.
    Dpkg,
    /// The package manager of Fedora, with `rpmbuild`.
    Rpm,
    /// The package manager of Node.js.
    Npm,
    /// The archiver of Java 17.0.3 or later.
    Jar,
    /// Generates host keys, and signs git tags.
    SshKeygen,
    Gpg,
    /// Generates machine IDs.
    DbusUuidgen,
    /// The database of the Kubernetes API server.
    Etcd,
    /// The Kubernetes API server, which calls admission webhooks.
    KubeApiserver,
    KubeControllerManager,
    KubeScheduler,
    KubeProxy,
    Kubelet,
    Coredns,
    /// The client of Kubernetes.
    Kubectl,
    Helm,
    /// Evaluates the alerts of the Helm chart.
    Prometheus,
    /// The container runtime of a node, 2.1 or later.
    Containerd,
    /// Starts the containers of containerd.
    ContainerdShim,
    /// A client of containerd's CRI API, which the kubelet uses too.
    Crictl,
    /// Gatekeeper's engine, without a cluster: `kubernetes/gatekeeper`.
    Gatekeeper,
    /// Amazon's credential helper: `kubernetes/ecr-login`.
    EcrLogin,
    /// The verification cases of the public Sigstore conformance suite.
    ConformanceCases,
    /// Images, layers and hashes that nix2container and Nix have written: `tools/nix2container-data`.
    Nix2containerData,
    /// The test vectors of transparency-dev/merkle, from the crate `sigstore-merkle`.
    MerkleVectors,
    /// The executable with the unit tests of `quorate-verify`.
    UnitTests,
}

impl Peer {
    const ALL: &[Self] = &[
        Self::DockerRegistry,
        Self::Distribution,
        Self::Gitea,
        Self::GiteaRunner,
        Self::Olareg,
        Self::Zot,
        Self::Skopeo,
        Self::Crane,
        Self::Regctl,
        Self::Oras,
        Self::ManifestTool,
        Self::Buildah,
        Self::Buildkit,
        Self::BaseImages,
        Self::GitLfs,
        Self::Buildx,
        Self::Docker,
        Self::DockerEngine,
        Self::Nix,
        Self::Nix2container,
        Self::Just,
        Self::Bwrap,
        Self::Cosign,
        Self::Kyverno,
        Self::Fulcio,
        Self::CtLog,
        Self::RekorServer,
        Self::RekorV1,
        Self::Trillian,
        Self::Redis,
        Self::TimestampServer,
        Self::AicsWitness,
        Self::AicsTlog,
        Self::ImageSpec,
        Self::TarEntries,
        Self::LogEntries,
        Self::PythonSigstore,
        Self::NodeSigstore,
        Self::Node,
        Self::Python,
        Self::Openssl,
        Self::Bash,
        Self::Mandoc,
        Self::Script,
        Self::Act,
        Self::Zizmor,
        Self::CheckJsonschema,
        Self::WorkflowParser,
        Self::ForgeModules,
        Self::Go,
        Self::OtherGo,
        Self::Ko,
        Self::Goreleaser,
        Self::DockerfileParser,
        Self::Vault,
        Self::Softhsm,
        Self::Pkcs11Tool,
        Self::Dpkg,
        Self::Rpm,
        Self::Npm,
        Self::Jar,
        Self::SshKeygen,
        Self::Gpg,
        Self::DbusUuidgen,
        Self::Etcd,
        Self::KubeApiserver,
        Self::KubeControllerManager,
        Self::KubeScheduler,
        Self::KubeProxy,
        Self::Kubelet,
        Self::Coredns,
        Self::Kubectl,
        Self::Helm,
        Self::Prometheus,
        Self::Containerd,
        Self::ContainerdShim,
        Self::Crictl,
        Self::Gatekeeper,
        Self::EcrLogin,
        Self::ConformanceCases,
        Self::Nix2containerData,
        Self::MerkleVectors,
        Self::UnitTests,
    ];

    /// The name in `QUORATE_BED_REQUIRE`, and in the file of `QUORATE_BED` with `_` for `-`.
    pub fn name(self) -> &'static str {
        match self {
            Self::DockerRegistry => "docker-registry",
            Self::Distribution => "distribution",
            Self::Gitea => "gitea",
            Self::GiteaRunner => "gitea-runner",
            Self::Olareg => "olareg",
            Self::Zot => "zot",
            Self::Skopeo => "skopeo",
            Self::Crane => "crane",
            Self::Regctl => "regctl",
            Self::Oras => "oras",
            Self::ManifestTool => "manifest-tool",
            Self::Buildah => "buildah",
            Self::Buildkit => "buildkit",
            Self::BaseImages => "base-images",
            Self::GitLfs => "git-lfs",
            Self::Buildx => "buildx",
            Self::Docker => "docker",
            Self::DockerEngine => "docker-engine",
            Self::Nix => "nix",
            Self::Nix2container => "nix2container",
            Self::Just => "just",
            Self::Bwrap => "bwrap",
            Self::Cosign => "cosign",
            Self::Kyverno => "kyverno",
            Self::Fulcio => "fulcio",
            Self::CtLog => "ct-log",
            Self::RekorServer => "rekor-server",
            Self::RekorV1 => "rekor-v1",
            Self::Trillian => "trillian",
            Self::Redis => "redis-server",
            Self::TimestampServer => "timestamp-server",
            Self::AicsWitness => "aics-witness",
            Self::AicsTlog => "aics-tlog",
            Self::ImageSpec => "image-spec",
            Self::TarEntries => "tar-entries",
            Self::LogEntries => "log-entries",
            Self::PythonSigstore => "python-sigstore",
            Self::NodeSigstore => "node-sigstore",
            Self::Node => "node",
            Self::Python => "python3",
            Self::Openssl => "openssl",
            Self::Bash => "bash",
            Self::Mandoc => "mandoc",
            Self::Script => "script",
            Self::Act => "act",
            Self::Zizmor => "zizmor",
            Self::CheckJsonschema => "check-jsonschema",
            Self::WorkflowParser => "workflow-parser",
            Self::ForgeModules => "forge-modules",
            Self::Go => "go",
            Self::OtherGo => "other-go",
            Self::Ko => "ko",
            Self::Goreleaser => "goreleaser",
            Self::DockerfileParser => "dockerfile-parser",
            Self::Vault => "vault",
            Self::Softhsm => "softhsm2-util",
            Self::Pkcs11Tool => "pkcs11-tool",
            Self::Dpkg => "dpkg",
            Self::Rpm => "rpm",
            Self::Npm => "npm",
            Self::Jar => "jar",
            Self::SshKeygen => "ssh-keygen",
            Self::Gpg => "gpg",
            Self::DbusUuidgen => "dbus-uuidgen",
            Self::Etcd => "etcd",
            Self::KubeApiserver => "kube-apiserver",
            Self::KubeControllerManager => "kube-controller-manager",
            Self::KubeScheduler => "kube-scheduler",
            Self::KubeProxy => "kube-proxy",
            Self::Kubelet => "kubelet",
            Self::Coredns => "coredns",
            Self::Kubectl => "kubectl",
            Self::Helm => "helm",
            Self::Prometheus => "prometheus",
            Self::Containerd => "containerd",
            Self::ContainerdShim => "containerd-shim-runc-v2",
            Self::Crictl => "crictl",
            Self::Gatekeeper => "gatekeeper",
            Self::EcrLogin => "docker-credential-ecr-login",
            Self::ConformanceCases => "conformance-cases",
            Self::Nix2containerData => "nix2container-data",
            Self::MerkleVectors => "merkle-vectors",
            Self::UnitTests => "unit-tests",
        }
    }

    /// Whether a program of this name on `PATH` is enough. Other peers need further packages or a certain version, or
    /// are files that only cargo can find.
    fn is_usable_from_path(self) -> bool {
        !matches!(
            self,
            Self::PythonSigstore
                | Self::NodeSigstore
                | Self::WorkflowParser
                | Self::ForgeModules
                | Self::Buildkit
                | Self::DockerEngine
                | Self::BaseImages
                | Self::Node
                | Self::Python
                | Self::Nix2containerData
                | Self::MerkleVectors
                | Self::UnitTests
                | Self::Gatekeeper
                // The package of a Linux distribution may be too old.
                | Self::Containerd
                // An old version ignores the variables that redirect its requests from AWS to the test server.
                | Self::EcrLogin
        )
    }

    /// For golden data, its folder below `QUORATE_VECTORS`.
    fn golden_folder(self) -> Option<&'static str> {
        (self == Self::ConformanceCases).then_some("sigstore-conformance")
    }

    /// Whether `.ci/run` can install the peer.
    fn is_installable(self) -> bool {
        self != Self::Docker && self.golden_folder().is_none()
    }

    /// The peers that a name in `QUORATE_BED_REQUIRE` selects.
    fn find_required(name: &str) -> Vec<Self> {
        let all = Self::ALL.iter().copied();
        if name == "installable" {
            return all.filter(|peer| peer.is_installable()).collect();
        }

        let named: Vec<Self> = all.filter(|peer| peer.name() == name).collect();
        assert!(!named.is_empty(), "QUORATE_BED_REQUIRE names `{name}`, which is no peer");
        named
    }
}

/// The peers that were found.
///
/// If `QUORATE_BED` is the path of a JSON file such as `{"skopeo": "/usr/bin/skopeo"}`, only its entries are used.
/// Otherwise, programs are searched on `PATH`. `QUORATE_VECTORS` is the folder of golden data. With
/// `QUORATE_BED_REQUIRE=nix,skopeo,…`, a test fails if it lacks one of these peers. The name `installable` selects all
/// peers except Docker and the golden data.
pub struct Peers {
    found: BTreeMap<Peer, PathBuf>,
    required: Vec<Peer>,
}

impl Peers {
    /// Finds the peers on this machine.
    pub fn discover() -> Self {
        let bed = env::var_os("QUORATE_BED").map(|file| {
            let text = fs::read(&file).expect("the file that QUORATE_BED names is there");
            serde_json::from_slice::<BTreeMap<String, PathBuf>>(&text).expect("QUORATE_BED names a JSON file")
        });
        let vectors = env::var_os("QUORATE_VECTORS").filter(|folder| !folder.is_empty());

        let mut found = BTreeMap::new();
        for &peer in Peer::ALL {
            let path = match (peer.golden_folder(), &bed) {
                (Some(folder), _) => vectors.as_ref().map(|vectors| Path::new(vectors).join(folder)),
                (None, Some(bed)) => bed.get(&peer.name().replace('-', "_")).cloned(),
                (None, None) if peer.is_usable_from_path() => find_on_path(peer.name()),
                (None, None) => None,
            };
            // Tests run programs in other working directories.
            if let Some(path) = path.and_then(|path| std::path::absolute(path).ok())
                && path.exists()
            {
                found.insert(peer, path);
            }
        }
        let required = env::var("QUORATE_BED_REQUIRE").unwrap_or_default();
        let required = required
            .split(',')
            .map(str::trim)
            .filter(|name| !name.is_empty())
            .flat_map(Peer::find_required)
            .collect();
        Self { found, required }
    }

    /// The path of a peer, if it was found.
    pub fn path_of(&self, peer: Peer) -> Option<&Path> {
        self.found.get(&peer).map(PathBuf::as_path)
    }

    /// A test that gets the paths of the peers in `needs`, and prints its duration. If a peer is missing, the test is
    /// ignored, or fails if that peer is required.
    pub fn trial<const N: usize>(
        &self,
        name: &str,
        needs: [Peer; N],
        test: impl FnOnce([&Path; N]) + Send + 'static,
    ) -> Trial {
        let name = name.to_owned();
        let absent: Vec<Peer> = needs.into_iter().filter(|peer| !self.found.contains_key(peer)).collect();
        if absent.is_empty() {
            let paths = needs.map(|peer| self.found[&peer].clone());
            let shown = name.clone();
            return Trial::test(name, move || {
                let begun = Instant::now();
                test(std::array::from_fn(|position| paths[position].as_path()));
                println!("time {shown} <{:.3}s>", begun.elapsed().as_secs_f64());
                Ok(())
            });
        }
        let names: Vec<_> = absent.iter().map(|peer| peer.name()).collect();
        let reason = format!("no {}", names.join(", no "));
        let required = absent.iter().any(|peer| self.required.contains(peer));
        let failure = format!("{reason}, and QUORATE_BED_REQUIRE wants it");
        Trial::test(name, move || Err(failure.into())).with_kind(reason).with_ignored_flag(!required)
    }
}

fn find_on_path(program: &str) -> Option<PathBuf> {
    let path = env::var_os("PATH")?;
    env::split_paths(&path).map(|folder| folder.join(program)).find(|file| file.is_file())
}
