//! The checks of the fuzz targets. Each returns whether a parser accepted the input, and panics if a property is
//! violated.
//!
//! `tests/it/interface/fuzz.rs` runs all of them on the seeds, with the toolchain of the project.
//!
//! Callers install the cryptographic provider first, with [`init`].

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a finding is a panic")]

mod diagnosis;
mod names;
mod rebuild;

use std::collections::BTreeMap;
use std::sync::OnceLock;

pub use diagnosis::{dockerfile, file_formats, image_causes};
pub use names::version;
use quorate_cluster::containerd::ContainerdConfig;
use quorate_cluster::file::ClusterSettings;
use quorate_cluster::kept::KeptVotes;
use quorate_cluster::kubeconfig::{KubeconfigFile, select_context};
use quorate_cluster::list_splitter::ListSplitter;
use quorate_cluster::object;
use quorate_cluster::pin::ImagePins;
use quorate_cluster::provider::ProviderRequest;
use quorate_cluster::review::AdmissionRequest;
use quorate_image::handover;
use quorate_image::handover::{AssemblyPlan, DockerMetadata, PushedImageId};
use quorate_image::nix::archive::ArchiveReader;
use quorate_init::{ExistingCiJobs, ForgeRepository, GitTagFormat, find_flake_images};
use quorate_types::auth_challenge::{AuthChallenge, find_read_actions};
use quorate_types::encoding::decode_text;
use quorate_types::git_address::GitAddress;
use quorate_types::nix::Installables;
use quorate_types::oci::layer::ElfMachineScanner;
use quorate_types::oci::schema_1::remove_signatures;
use quorate_types::oci::{Digest, ImageConfig, ImageIndex, Manifest, Repository, Tag};
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{
    AcceptedSigner, Bundle, CertificateIdentity, Provenance, PublicKey, SigstoreTrust, Statement,
};
use quorate_verify::monitor::{MonitorState, SignatureRecord, entry, gossip};
use quorate_verify::policy::Policy;
use quorate_verify::policy::plan::rollback_mark::PlatformImages;
use quorate_verify::release_log::{ReleaseLog, ReleaseRecord};
use quorate_verify::tlog::{InclusionProof, LogPolicy, SignedCheckpoint, tiles};
pub use rebuild::{branch_pattern, signers_file};

const KEY: &str = include_str!("../../data/builder.pub");
const TRUSTED_ROOT: &[u8] = include_bytes!("../../data/trusted_root.json");
/// Installs the cryptographic provider.
pub fn init() {
    quorate_verify::attestation::provider::install_ring_provider().unwrap();
}

/// The trusted log of releases.
const LOG_POLICY: &str =
    "log log.example/app+60b23fbf+AXfGyOYo4mUTIrs8Fp5UAOrxfFWOatKQhFMPUKNjlB6q\nquorum none";
/// The statement of the seed `bundle/genuine.json`, as it was signed.
const SIGNED_STATEMENT: &[u8] = include_bytes!("../../data/statement.json");
const THREE_BUILDERS: &str = include_str!("../../seeds/policy/three-builders.toml");

fn trusted_signer() -> &'static (AcceptedSigner, SigstoreTrust) {
    static TRUSTED: OnceLock<(AcceptedSigner, SigstoreTrust)> = OnceLock::new();
    TRUSTED.get_or_init(|| {
        (PublicKey::from_pem(KEY).unwrap().into(), SigstoreTrust::from_json(TRUSTED_ROOT).unwrap())
    })
}

/// A bundle. No change to a valid bundle proves anything but the signed statement.
pub fn bundle(bytes: &[u8]) -> bool {
    let (signer, trust) = trusted_signer();
    let Ok(bundle) = Bundle::parse(bytes) else { return false };
    let Ok(attestation) = verify_attestation(&bundle, [(signer, trust)]) else { return false };
    assert_eq!(attestation.payload_digest(), Digest::of(SIGNED_STATEMENT), "another statement is proven");
    assert_eq!(attestation.statement(), &Statement::parse(SIGNED_STATEMENT).unwrap());
    true
}

/// The payload of an envelope. A parsed statement survives writing and parsing again.
pub fn statement(bytes: &[u8]) -> bool {
    let Ok(statement) = Statement::parse(bytes) else { return false };
    let written = statement.to_payload().unwrap();
    assert_eq!(Statement::parse(&written).unwrap(), statement);
    true
}

/// The payload of an envelope of another predicate type. It names one manifest and one commit.
pub fn provenance(bytes: &[u8]) -> bool {
    let Ok(said) = Provenance::parse(bytes) else { return false };
    let text = std::str::from_utf8(bytes).unwrap();
    assert!(Provenance::TYPES.contains(&said.predicate_type));
    assert!(!said.builder.is_empty() && !said.builder.contains(char::is_control), "{:?}", said.builder);
    // Without escapes, the text must contain the parsed values literally.
    assert!(
        text.contains('\\') || text.contains(said.commit.as_str()) && text.contains(&said.manifest.to_hex())
    );
    true
}

/// A log entry, a tile of entries, or another input of `monitor`. Its state survives writing and parsing again.
pub fn monitor(bytes: &[u8]) -> bool {
    let state = MonitorState::parse(bytes);
    if let Ok(state) = &state {
        assert_eq!(&MonitorState::parse(&state.to_bytes()).unwrap(), state);
    }
    let text = String::from_utf8_lossy(bytes);
    let _ = (SignatureRecord::default().add_file_text(&text), gossip::extract_checkpoints(&text));
    let _ = (
        text.parse::<LogPolicy>(),
        text.parse::<InclusionProof>(),
        ReleaseRecord::parse(bytes),
        SignedCheckpoint::parse(&text),
    );
    if let Ok(manifest) = Manifest::parse(bytes.to_vec()) {
        let log: LogPolicy = LOG_POLICY.parse().unwrap();
        let _ = ReleaseLog::parse(&manifest, &BTreeMap::new(), &log);
    }
    let entries = tiles::split_tile_entries(bytes, 2).unwrap_or_default();
    entries.into_iter().chain([bytes]).any(|one| entry::parse_log_entry(one).is_some()) || state.is_ok()
}

/// The identity in a certificate.
pub fn certificate(bytes: &[u8]) -> bool {
    CertificateIdentity::from_der(bytes).is_ok()
}

/// The image JSON of nix2container.
pub fn image_json(bytes: &[u8]) -> bool {
    quorate_image::nix::image::derive_image_config(bytes).is_ok()
}

/// The files that build jobs leave for `r.example/app:1`. They never select an image of another repository.
pub fn handover(bytes: &[u8]) -> bool {
    let repository: Repository = "r.example/app".parse().unwrap();
    let tag: Tag = "1".parse().unwrap();
    let file = handover::parse_env_file(bytes)
        .and_then(|file| file.to_image_source(&repository))
        .map(|source| vec![source]);
    let plan = AssemblyPlan::parse(bytes, &repository, Some(&tag)).map(|plan| plan.sources);
    let text = decode_text(bytes).into_lossy();
    let digest = handover::parse_digest_file("amd64", &text, &repository).map(|source| vec![source]);
    let taken = [file, plan, digest, handover::parse_image_sources(bytes, &repository)];
    for source in taken.iter().flatten().flatten() {
        assert_eq!(source.place.store(), (&repository).into());
    }
    let metadata = DockerMetadata::parse(bytes, &repository).is_ok_and(|read| !read.tags.is_empty());
    metadata || PushedImageId::parse(&text).is_ok() || taken.iter().any(Result::is_ok)
}

/// A docker archive. The result does not depend on how the bytes are split.
pub fn docker_archive(bytes: &[u8]) -> bool {
    reads_same_in_pieces(bytes, |pieces| {
        let mut reader = ArchiveReader::default();
        pieces.iter().try_for_each(|piece| reader.feed(piece)).ok()?;
        reader.finish().ok().map(|archived| archived.config.digest)
    })
}

/// A layer. The result does not depend on how the bytes are split.
pub fn layer(bytes: &[u8]) -> bool {
    reads_same_in_pieces(bytes, |pieces| {
        let mut programs = ElfMachineScanner::default();
        pieces.iter().try_for_each(|piece| programs.feed(piece)).ok()?;
        programs.finish().ok()
    })
}

fn reads_same_in_pieces<T: PartialEq + std::fmt::Debug>(
    bytes: &[u8],
    read: impl Fn(&[&[u8]]) -> Option<T>,
) -> bool {
    let whole = read(&[bytes]);
    let (one, other) = bytes.split_at(bytes.len() / 3);
    assert_eq!(read(&[one, other]), whole);
    whole.is_some()
}

/// An image index. Its bytes are kept. An index that is assembled from its entries parses to the same entries.
pub fn index(bytes: &[u8]) -> bool {
    let Ok(index) = ImageIndex::parse(bytes.to_vec()) else { return false };
    assert_eq!((index.bytes(), index.digest()), (bytes, Digest::of(bytes)));
    if let Ok(made) = ImageIndex::assemble(index.manifests, index.annotations) {
        let read = ImageIndex::parse(made.bytes().to_vec()).unwrap();
        assert_eq!(read.manifests, made.manifests);
    }
    true
}

/// A manifest, whose bytes are kept, a signed manifest in Docker's schema 1, the mark of a rollback, or the kept votes of a cluster.
pub fn manifest(bytes: &[u8]) -> bool {
    for kept in KeptVotes::parse_concatenated(bytes) {
        assert_eq!(KeptVotes::parse(&kept.to_bytes().unwrap()).unwrap(), kept);
    }
    let images = PlatformImages::from_iter([b"amd64", b"arm64"].map(|name| Digest::of(name)));
    if let Some(tags) = images.parse_mark(bytes.to_vec()) {
        assert_eq!(images.parse_mark(images.to_mark(&tags).unwrap().bytes().to_vec()), Some(tags));
    }
    assert!(remove_signatures(bytes).is_none_or(|content| content.len() <= 2 * bytes.len()));
    let Ok(manifest) = Manifest::parse(bytes.to_vec()) else { return false };
    assert_eq!((manifest.bytes(), manifest.digest()), (bytes, Digest::of(bytes)));
    true
}

/// An image configuration.
pub fn config(bytes: &[u8]) -> bool {
    ImageConfig::parse(bytes).is_ok_and(|config| config.digest == Digest::of(bytes))
}

/// Kubernetes objects, their lists, admission requests and kubeconfigs. Pinning the images of objects only appends digests.
pub fn objects(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let _ = object::parse_objects(text);
    let _ = AdmissionRequest::parse(bytes);
    let _ = select_context(&[KubeconfigFile { path: "config".into(), text: text.to_owned() }], None);
    let _ = ProviderRequest::parse(bytes);
    check_list(bytes);
    let Ok(before) = quorate_cluster::object::parse_objects_with_spans(text) else { return false };
    let (mut pins, digest) = (ImagePins::default(), Digest::of(bytes));
    before.workloads.iter().flat_map(|one| &one.uses).for_each(|one| pins.add(one, digest));
    if let Ok(pinned) = pins.apply_to(text) {
        let mut after = quorate_cluster::object::parse_objects_with_spans(&pinned).unwrap();
        assert_eq!(before.workloads.len(), after.workloads.len());
        for (before, after) in before.workloads.iter().zip(&mut after.workloads) {
            for (before, after) in before.uses.iter().zip(&after.uses) {
                let end = after.written.strip_prefix(&before.written).unwrap();
                assert!(end.is_empty() || end == format!("@{digest}"), "{end}");
            }
            after.uses.clone_from(&before.uses);
            assert_eq!(before, after);
        }
    }
    !before.workloads.is_empty()
}

/// A page has the same items and the same end, in whichever chunks it arrives.
fn check_list(bytes: &[u8]) {
    let split = |chunk_bytes: usize| {
        let mut splitter = ListSplitter::default();
        let items: Vec<Vec<u8>> = bytes.chunks(chunk_bytes).flat_map(|chunk| splitter.push(chunk)).collect();
        (items, splitter.finish().ok())
    };

    let (items, metadata) = split(usize::MAX);
    assert!(items.iter().all(|item| item.starts_with(b"{")));
    assert!(items.iter().map(Vec::len).sum::<usize>() <= bytes.len());
    assert_eq!(split(7), (items, metadata));
}

/// A file that people write: a policy, the configuration of containerd, or a workflow or flake that `init` reads.
///
/// Each file that a policy names has a key of its own. No accepted rule needs more operators than the policy has.
pub fn policy(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let _ = ContainerdConfig::parse(text);
    let file = |path: &str| BTreeMap::from([(path.to_owned(), text.to_owned())]);
    let home: ForgeRepository = "https://github.com/acme/app".parse().unwrap();
    let _ = ExistingCiJobs::from_ci_files(
        file(".github/workflows/release.yml"),
        &home,
        &GitTagFormat::default(),
        None,
    );
    let _ = find_flake_images(&file("flake.nix"));
    if let Ok(installables) = text.parse::<Installables>() {
        assert_eq!(installables.to_string().parse(), Ok(installables));
    }
    let Ok(policy) = Policy::parse(text, derive_key) else { return false };
    for rule in policy.image_rules() {
        let quorum =
            rule.required_quorum(&quorate_verify::policy::VerdictPurpose::Verify).quorum.get() as usize;
        assert!(quorum <= rule.active_operators, "{quorum} of {}", rule.active_operators);
    }
    true
}

fn derive_key(path: &str) -> Result<Vec<u8>, String> {
    let key = PublicKey::from_ed25519(Digest::of(path.as_bytes()).as_bytes());
    key.map(|key| key.to_pem().into_bytes()).map_err(|error| error.to_string())
}

/// A cluster file. The webhook and the nodes read the same mode from it, no mirror has a mirror, and no repository has
/// two projects.
pub fn cluster_file(bytes: &[u8]) -> bool {
    static POLICY: OnceLock<Policy> = OnceLock::new();
    let policy = POLICY.get_or_init(|| Policy::parse(THREE_BUILDERS, derive_key).unwrap());
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let with_projects = ClusterSettings::parse_with_projects(text).ok().flatten();
    let Some(settings) = with_projects.or_else(|| ClusterSettings::parse(text, policy).ok()) else {
        return false;
    };

    let projects = settings.projects().as_slice();
    for pattern in projects.iter().flat_map(|project| project.repositories()) {
        assert_eq!(projects.iter().filter(|project| project.overlaps(pattern)).count(), 1, "{pattern}");
    }

    assert_eq!(ClusterSettings::parse_node_mode(text).unwrap(), settings.mode_on_nodes());
    let mirrors = settings.mirrors();
    for repository in ["ghcr.io/acme/app", "docker.io/library/nginx"] {
        let mirror = mirrors.find_mirror(&repository.parse().unwrap());
        assert_eq!(mirror.and_then(|mirror| mirrors.find_mirror(&mirror)), None);
    }
    true
}

/// The address of a submodule or an LFS server. Git gets an address with the host that was checked.
pub fn git_address(bytes: &[u8]) -> bool {
    let base: GitAddress = "https://ci:secret@git.example/acme/app".parse().unwrap();
    let Some(address) = std::str::from_utf8(bytes).ok().and_then(|text| base.resolve(text).ok()) else {
        return false;
    };
    assert_eq!(address.to_url_with_login().parse::<GitAddress>().unwrap().host(), address.host());
    true
}

/// The `WWW-Authenticate` headers of a registry, one on each line. They add no scope to a token, and only rights to read.
pub fn auth_challenge(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let headers: Vec<_> = text.lines().collect();
    for action in find_read_actions(&headers, "acme/app") {
        assert!(action.ends_with("_read") && !action.contains([' ', '\t', ',', ':', '*']), "{action}");
    }
    AuthChallenge::from_headers(&headers).is_some()
}
