//! Measures local work, and compares it with the time of its cryptography: `cargo bench --bench local`. With `--
//! decision`, it only measures the decision.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a benchmark ends where it fails")]
#![allow(clippy::print_stdout, reason = "the table is its result")]

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::File;
use std::hint::black_box;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use quorate_clients::sigstore::signer::KeyPair;
use quorate_storage::tree::compute_nar_hash;
use quorate_types::nix::NarHash;
use quorate_types::oci::media_type;
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Manifest, Repository};
use quorate_verify::attestation::envelope;
use quorate_verify::attestation::provider::RING;
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{
    AcceptedSigner, BuildContent, BuildPredicate, BuildRemarks, Bundle, PublicKey, SigstoreTrust, Statement,
    StatementClaim, TransparencyRequirement,
};
use quorate_verify::policy::{ImageEvidence, ImageUnderCheck, Policy, ReleaseExpectations, decide};
use ring::digest::{Context, SHA256};
use sigstore_crypto::{CryptoProvider, HashContext, SigningScheme};
use sigstore_types::HashAlgorithm;

/// The size of the file whose narHash is computed, and the size of each read.
const FILE_BYTES: usize = 256 << 20;
const READ_BYTES: usize = 256 << 10;

fn main() {
    // `cargo test --all-targets` also starts benchmarks, but without `--bench`.
    if !std::env::args().any(|argument| argument == "--bench") {
        return;
    }
    if !std::env::args().any(|argument| argument == "decision") {
        println!("| | all of it | the cryptography alone | all / alone |");
        println!("|---|---|---|---|");
        measure_bundle();
        measure_nar_hash();
        println!();
    }
    println!("| the decision alone | it takes | a vote |");
    println!("|---|---|---|");
    for repetition in [Repetition::Branches, Repetition::Versions, Repetition::Commits] {
        for votes in [100, 1_000, 10_000] {
            measure_decision(votes, repetition);
        }
    }
}

/// Why one image has many votes.
#[derive(Clone, Copy)]
enum Repetition {
    /// Each vote is for another branch of one commit.
    Branches,
    /// All builders vote for each of many versions of one commit.
    Versions,
    /// All builders vote for each of many commits, which have a version each.
    Commits,
}

impl Repetition {
    fn describe(self) -> &'static str {
        match self {
            Self::Branches => "branches of one commit",
            Self::Versions => "versions of one commit",
            Self::Commits => "commits",
        }
    }
}

/// A crypto provider that records each distinct signature check, while its list is `Some`.
#[derive(Debug)]
struct SignatureRecorder(Mutex<Option<Vec<SignatureCheck>>>);

type SignatureCheck = (SigningScheme, Vec<u8>, Vec<u8>, Vec<u8>);

static RECORDER: SignatureRecorder = SignatureRecorder(Mutex::new(None));

impl CryptoProvider for SignatureRecorder {
    fn hash(&self, algorithm: HashAlgorithm) -> sigstore_crypto::Result<Box<dyn HashContext>> {
        RING.hash(algorithm)
    }

    fn verify_raw(
        &self,
        scheme: SigningScheme,
        key: &[u8],
        data: &[u8],
        signature: &[u8],
    ) -> sigstore_crypto::Result<()> {
        if let Some(checks) = self.0.lock().unwrap().as_mut() {
            let check = (scheme, key.to_vec(), data.to_vec(), signature.to_vec());
            if !checks.contains(&check) {
                checks.push(check);
            }
        }
        RING.verify_raw(scheme, key, data, signature)
    }

    fn verify_prehashed(
        &self,
        scheme: SigningScheme,
        key: &[u8],
        digest: &[u8],
        signature: &[u8],
    ) -> sigstore_crypto::Result<()> {
        RING.verify_prehashed(scheme, key, digest, signature)
    }
}

/// Compares the verification of a vote with one check of each of its signatures.
fn measure_bundle() {
    assert!(sigstore_crypto::install_default_provider(&RECORDER).is_ok());
    let fuzz = Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz");
    let read = |name: &str| std::fs::read(fuzz.join(name)).unwrap();
    let bytes = read("seeds/bundle/genuine.json");
    let key = PublicKey::from_pem(&String::from_utf8(read("data/builder.pub")).unwrap()).unwrap();
    let key = AcceptedSigner::Key(key);
    let trust = SigstoreTrust::from_json(&read("data/trusted_root.json")).unwrap();
    let whole = || verify_attestation(&Bundle::parse(&bytes).unwrap(), [(&key, &trust)]).unwrap();

    *RECORDER.0.lock().unwrap() = Some(Vec::new());
    whole();
    let checks = RECORDER.0.lock().unwrap().take().unwrap();
    let alone = || {
        for (scheme, key, data, signature) in &checks {
            RING.verify_raw(*scheme, key, data, signature).unwrap();
        }
    };
    let parsed = Bundle::parse(&bytes).unwrap();
    let verified = || drop(black_box(verify_attestation(&parsed, [(&key, &trust)]).unwrap()));
    print_row(
        &format!("one vote in memory, verified; its {} signatures", checks.len()),
        200,
        verified,
        alone,
    );
    print_row("the same, parsed first", 200, || drop(black_box(whole())), alone);
}

/// Compares the narHash of a large file with its plain SHA-256. The file is in the page cache.
fn measure_nar_hash() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("file");
    let mut file = File::create(&path).unwrap();
    let piece: Vec<u8> = (0..=250_u8).cycle().take(READ_BYTES).collect();
    (0..FILE_BYTES / READ_BYTES).for_each(|_| file.write_all(&piece).unwrap());
    file.sync_all().unwrap();
    let alone = || {
        let (mut file, mut context) = (File::open(&path).unwrap(), Context::new(&SHA256));
        let mut buffer = vec![0; READ_BYTES];
        loop {
            match file.read(&mut buffer).unwrap() {
                0 => break,
                read => context.update(&buffer[..read]),
            }
        }
        black_box(context.finish());
    };
    print_row(
        &format!("narHash of one file of {} MiB; its SHA-256", FILE_BYTES >> 20),
        1,
        || _ = black_box(compute_nar_hash(&path).unwrap()),
        alone,
    );
}

/// Times the decision for this number of signed and verified votes, from ten builders that agree on one image. Prints
/// the median of 11 runs.
fn measure_decision(votes: u32, repetition: Repetition) {
    const BUILDERS: u32 = 10;
    const REPOSITORY: &str = "ghcr.io/acme/app";
    let config = br#"{"architecture":"amd64","os":"linux","rootfs":{"type":"layers","diff_ids":[]}}"#;
    let layers = Vec::new();
    let manifest = Manifest::new_image(Descriptor::from_content(media_type::CONFIG, config), layers).unwrap();
    let child = Descriptor { platform: Some("linux/amd64".parse().unwrap()), ..manifest.descriptor() };
    let index = ImageIndex::assemble(vec![child.clone()], BTreeMap::new()).unwrap();
    let repository: Repository = REPOSITORY.parse().unwrap();
    let mut candidate =
        ImageUnderCheck::from_manifest_bytes(repository.clone(), media_type::INDEX, index.bytes().to_vec());
    candidate.add_manifest(&child, Some(manifest.bytes().to_vec()));
    candidate.add_config(&child, Some(config));

    let keys: Vec<KeyPair> = (0..BUILDERS).map(|_| KeyPair::generate().unwrap().0).collect();
    let mut policy = format!(
        "version = 1\n[trust.default]\ntransparency = \"none\"\n[[image]]\nrepository = \"{REPOSITORY}\"\n\
         platforms = [\"linux/amd64\"]\nquorum = {BUILDERS}\n"
    );
    for (n, key) in keys.iter().enumerate() {
        let pem = key.public().to_pem();
        let _ = write!(policy, "[[builder]]\nname = \"b{n}\"\noperator = \"o{n}\"\nkey = '''{pem}'''\n");
    }
    let policy = Policy::parse(&policy, |_| Err("inline".to_owned())).unwrap();
    let root =
        std::fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/data/trusted_root.json")).unwrap();
    let trust = SigstoreTrust::new(&root, TransparencyRequirement::None).unwrap();
    let commit_number = |n: u32| if matches!(repetition, Repetition::Commits) { n / BUILDERS } else { 0 };
    let statement = |n: u32| Statement {
        name: repository.clone(),
        subject: manifest.digest(),
        claim: StatementClaim::Build,
        build: BuildPredicate {
            commit: format!("a{:039}", commit_number(n)).parse().unwrap(),
            system: "x86_64-linux".parse().unwrap(),
            content: BuildContent {
                nar_hash: NarHash::from_bytes([1; 32]),
                config_digest: Digest::of(config),
            },
            builder: format!("b{}", n % BUILDERS),
            sequence: 1 + u64::from(commit_number(n)),
            source_uri: None,
            git_ref: Some(match repetition {
                Repetition::Branches => format!("refs/heads/run-{n}"),
                Repetition::Versions | Repetition::Commits => format!("refs/tags/v1.{}.0", n / BUILDERS),
            }),
            target: None,
            remarks: BuildRemarks::default(),
        },
    };
    let attestations = (0..votes).map(|n| {
        let (key, payload) = (&keys[(n % BUILDERS) as usize], statement(n).to_payload().unwrap());
        let signature = key.sign(&envelope::pre_auth_encoding(&payload)).unwrap();
        let bundle = Bundle::from_key_signature(
            envelope::build_envelope(payload, signature),
            key.public(),
            vec![],
            vec![],
        );
        let may_sign = AcceptedSigner::Key(key.public().clone());
        verify_attestation(
            &Bundle::parse(bundle.to_json().unwrap().as_bytes()).unwrap(),
            [(&may_sign, &trust)],
        )
        .unwrap()
    });
    let evidence = ImageEvidence { attestations: attestations.collect(), ..ImageEvidence::default() };
    let now = jiff::Timestamp::now();
    let time = || {
        let start = Instant::now();
        let verdict = black_box(decide(&policy, &candidate, &evidence, now, &ReleaseExpectations::default()));
        assert!(verdict.approval().is_some(), "{verdict:?}");
        start.elapsed()
    };
    let mut times: Vec<_> = (0..11).map(|_| time()).collect();
    times.sort();
    let each = times[5].as_secs_f64() / f64::from(votes);
    println!(
        "| {votes} votes of {BUILDERS} builders, for {} | {} | {:.1} µs |",
        repetition.describe(),
        format_duration(times[5]),
        each * 1e6
    );
}

/// Times `all` and its baseline `alone` alternately, and prints their medians of 11 runs.
fn print_row(what: &str, times: u32, all: impl Fn(), alone: impl Fn()) {
    let time = |work: &dyn Fn()| {
        let start = Instant::now();
        (0..times).for_each(|_| work());
        start.elapsed() / times
    };
    time(&all);
    let (mut with, mut without): (Vec<_>, Vec<_>) = (0..11).map(|_| (time(&all), time(&alone))).unzip();
    with.sort();
    without.sort();
    let (with, without) = (with[5], without[5]);
    let ratio = with.as_secs_f64() / without.as_secs_f64();
    println!("| {what} | {} | {} | {ratio:.2} |", format_duration(with), format_duration(without));
}

fn format_duration(time: Duration) -> String {
    match time.as_micros() {
        micros @ ..10_000 => format!("{micros} µs"),
        micros => format!("{} ms", micros / 1000),
    }
}
