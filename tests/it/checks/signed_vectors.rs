//! The cases of `tests/vectors`, end to end: real images in a registry, and real signatures, log entries and
//! timestamps, judged by the real program.
//!
//! Cases that need something that a registry or signer does not offer are left out, such as malformed bytes,
//! another clock, or statements that were never signed.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::OnceLock;
use std::time::{Duration, SystemTime};

use quorate_bed::image::{self, Image};
use quorate_bed::{RegistryOptions, client};
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{Referrers, Registry, RegistryClientOptions};
use quorate_clients::sigstore::signer::{KeyPair, KeySource};
use quorate_clients::sigstore::{log, tsa};
use quorate_support::TestEnv;
use quorate_types::nix::NarHash;
use quorate_types::oci::media_type;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Descriptor, Digest, Manifest, NixSystem, Repository};
use quorate_vectors::{Case, Claim, ForeignStatement};
use quorate_verify::attestation::{self, envelope};
use quorate_verify::attestation::{BuildContent, BuildPredicate, BuildRemarks, Bundle};
use serde_json::json;

use super::page_cases::{cases_folder, record_case};

/// If fewer cases run, [`can_run`] leaves out too many.
const MIN_CASES: usize = 70;

#[test]
#[ignore = "slow: `cargo test --test it -- --ignored slow_`"]
fn slow_cases_have_the_same_result_with_real_signatures() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors");
    let mut folders: Vec<_> =
        fs::read_dir(root).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_dir()).collect();
    folders.sort();
    let envs =
        [true, false].map(|referrers| TestEnv::new(RegistryOptions { referrers, ..Default::default() }));
    let mut ran = 0;
    for folder in &folders {
        let case: Case = toml::from_str(&fs::read_to_string(folder.join("case.toml")).unwrap()).unwrap();
        let policy = fs::read_to_string(folder.join(&case.policy)).unwrap();
        if can_run(&case, &policy) {
            // Cases alternate between a registry with the referrers API and one without.
            run_case(&envs[ran % 2], folder, &case);
            ran += 1;
        } else if cases_folder().is_some() {
            // The result may differ from the case, but the release page and `verify --offline-bundle` must agree on it.
            publish(&envs[0], folder, &case);
        }
    }
    assert!(ran >= MIN_CASES, "only {ran} cases ran");
}

/// Whether a case works with the real clock, one time for each bundle, and one key and slot for each builder.
fn can_run(case: &Case, policy: &str) -> bool {
    let beyond = ["_age = ", "[[waive]]", "[[image.withdrawn]]", "keys = ["];
    let in_index = |image: &str, push: u32| case.child.iter().any(|c| c.image == image && c.push == push);
    case.bytes.is_none()
        && case.tags.is_empty()
        && matches!(case.purpose, quorate_vectors::Purpose::Verify)
        && !beyond.iter().any(|rule| policy.contains(rule))
        && case.statement.iter().all(|statement| statement.and_at.is_none())
        && case.repository == "ghcr.io/acme/app"
        && case.media_type.ends_with("image.index.v1+json")
        && case.now == "2026-01-02T00:00:00Z"
        && case.rejected.is_empty()
        && case.child.iter().all(|child| child.absent.is_none() && child.media_type.is_none())
        && case.statement.iter().all(|statement| in_index(&statement.image, statement.push))
}

/// A case in its own repository.
struct CaseRepository<'a> {
    env: &'a TestEnv,
    case: &'a Case,
    repository: Repository,
    name: String,
    images: BTreeMap<(String, String), Image>,
    runtime: &'static tokio::runtime::Runtime,
}

fn runtime() -> &'static tokio::runtime::Runtime {
    static RUNTIME: OnceLock<tokio::runtime::Runtime> = OnceLock::new();
    RUNTIME.get_or_init(|| {
        quorate::init().unwrap();
        tokio::runtime::Runtime::new().unwrap()
    })
}

/// Pushes the image and the votes of a case, and writes its policy. Returns the name of the case and its repository.
fn publish(env: &TestEnv, folder: &Path, case: &Case) -> (String, String) {
    let name = folder.file_name().unwrap().to_str().unwrap().to_owned();
    let repository = format!("{}/{name}/acme/app", env.host());
    let mut case_repository = CaseRepository {
        env,
        case,
        repository: repository.parse().unwrap(),
        name: name.clone(),
        images: BTreeMap::new(),
        runtime: runtime(),
    };
    let policy = fs::read_to_string(folder.join(&case.policy)).unwrap();
    for nickname in policy.split('"').filter_map(|text| text.strip_suffix(".pub")) {
        case_repository.signer(nickname);
    }
    env.write(
        "case.toml",
        policy.replace("ghcr.io/", &format!("{}/{name}/", env.host())).replace(".pub\"", ".key.pub\""),
    );
    let mut parts = case_repository.push_index();
    for statement in &case.statement {
        parts.add_bundle(case_repository.attest(statement));
    }
    env.write("case.json", parts.to_offline_bundle().unwrap().bytes());
    record_case(env, &format!("{repository}@{}", parts.digest()), "case.json", "case.toml");
    (name, repository)
}

fn run_case(env: &TestEnv, folder: &Path, case: &Case) {
    let (name, repository) = publish(env, folder, case);
    let image = format!("{repository}:candidate");
    let mut arguments =
        vec!["verify".to_owned(), image, "--policy".into(), "case.toml".into(), "-ojson".into()];
    if let Some(digit) = case.expect_commit {
        arguments.extend(["--expect-commit".into(), digit.to_string().repeat(40)]);
    }
    if let Some(quorum) = case.quorum {
        arguments.extend(["--quorum".into(), quorum.to_string()]);
    }
    if !case.platforms.is_empty() {
        arguments.extend(["--platform".into(), case.platforms.join(",")]);
    }
    let run = env.quorate(&arguments.iter().map(String::as_str).collect::<Vec<_>>());
    // A quorum below the policy's is refused before the image is judged.
    if run.code == 2 {
        assert!(run.stderr.contains("lower than the policy's"), "{name}: {}", run.stderr);
        return;
    }
    let (want, got) = (expected_lines(case), reported_lines(&run.json()));
    assert_eq!(got, want, "{name}: {}", case.why);
    assert_eq!(run.code, i32::from(case.expect.verdict != "met"), "{name}");
}

impl CaseRepository<'_> {
    fn path(&self) -> &str {
        self.repository.path()
    }

    fn signer(&self, nickname: &str) -> KeyPair {
        let key = format!("{nickname}.key");
        if !self.env.path(&key).exists() {
            self.env.quorate(&["key", "generate", &key]).exits(0);
        }
        KeyPair::load(&KeySource::File(self.env.path(&key)), "").unwrap()
    }

    /// The image with this name, for its platform in the index, or else for the system.
    fn image(&mut self, name: &str, push: u32, system: &str) -> Image {
        let child = self.case.child.iter().find(|child| child.image == name);
        let platform = match child.and_then(|c| c.config_platform.as_ref().or(c.platform.as_ref())) {
            Some(platform) => platform.clone(),
            None => system.parse::<NixSystem>().unwrap().platform().to_string(),
        };
        let image = self.images.entry((name.to_owned(), platform.clone())).or_insert_with(|| {
            let mut parts = platform.splitn(3, '/');
            let (os, architecture) = (parts.next().unwrap(), parts.next().unwrap());
            Image::build(os, architecture, parts.next(), &[("name", name.as_bytes(), 0o644)])
        });
        if push == 1 { image.clone() } else { image.gzip(push) }
    }

    fn push_index(&mut self) -> ImageParts {
        let (host, path) = (self.env.host(), self.path().to_owned());
        let (mut children, mut parts) = (Vec::new(), ImageParts::from_root(media_type::INDEX, Vec::new()));
        for child in &self.case.child {
            let image = self.image(&child.image, child.push, "x86_64-linux");
            image.push(&host, &path, &image.manifest_digest).unwrap();
            let mut entry = json!({
                "mediaType": image::MANIFEST,
                "digest": image.manifest_digest,
                "size": image.manifest.len(),
            });
            if let Some(platform) = &child.platform {
                let mut parts = platform.splitn(3, '/');
                entry["platform"] = json!({ "os": parts.next(), "architecture": parts.next() });
                if let Some(variant) = parts.next() {
                    entry["platform"]["variant"] = variant.into();
                }
            }
            children.push(entry);
            parts.add_child(ImagePart { media_type: media_type::MANIFEST.to_owned(), bytes: image.manifest });
            parts.add_child(ImagePart { media_type: media_type::CONFIG.to_owned(), bytes: image.config });
        }
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({ "schemaVersion": 2, "mediaType": kind, "manifests": children });
        let put =
            client::put_manifest(&host, &path, "candidate", kind, index.to_string().as_bytes()).unwrap();
        assert_eq!(put, 201, "{}", self.name);
        parts.root.bytes = index.to_string().into_bytes();
        parts
    }

    /// Signs, logs, timestamps and attaches a statement, without the comparisons of `quorate attest`.
    fn attest(&mut self, output: &quorate_vectors::Statement) -> Vec<u8> {
        let about = self.image(&output.image, output.push, &output.system);
        let built = output.built.clone().unwrap_or_else(|| output.image.clone());
        let config_digest: Digest = match &output.config {
            Some(name) => Digest::of(name.as_bytes()),
            None => self.image(&built, 1, &output.system).config_digest.parse().unwrap(),
        };
        let nar_hash = Digest::of(output.nar_hash.as_ref().unwrap_or(&built).as_bytes());
        let disputes: Digest = about.manifest_digest.parse().unwrap();
        let (claim, subject) = match output.claim {
            Claim::Build => (attestation::StatementClaim::Build, disputes),
            Claim::Dissent => (attestation::StatementClaim::Dissent { disputes }, config_digest),
        };
        let own = "ghcr.io/acme/app".to_owned();
        let name = output.name.as_ref().unwrap_or(&own);
        let name = name.replace("ghcr.io/", &format!("{}/{}/", self.env.host(), self.name));
        let statement = attestation::Statement {
            name: name.parse().unwrap(),
            subject,
            claim,
            build: BuildPredicate {
                commit: output.commit.to_string().repeat(40).parse().unwrap(),
                system: output.system.parse().unwrap(),
                content: BuildContent { nar_hash: NarHash::from_bytes(*nar_hash.as_bytes()), config_digest },
                builder: output.builder.clone().unwrap_or_else(|| output.signer.clone()),
                sequence: output.sequence,
                source_uri: output.source.clone(),
                git_ref: output.git_ref.clone(),
                target: output.target.clone(),
                remarks: BuildRemarks {
                    built_at: output.stated_value("builtAt").map(|_| output.signed_at.parse().unwrap()),
                    flake_lock_hash: output.stated_value("flakeLockHash"),
                    closure_manifest: output.stated_value("closureManifest"),
                    substituters: output.stated_value("substituters").map(|cache| vec![cache]),
                    invocation: output.stated_value("invocation"),
                    vote: None,
                },
            },
        };
        let kind = output.kind.map_or(statement.predicate_type(), quorate_vectors::ForeignPredicate::as_str);
        let payload = if output.kind.is_none() {
            statement.to_payload().unwrap()
        } else {
            let foreign = ForeignStatement {
                kind,
                name: &name,
                manifest: disputes.to_hex(),
                commit: statement.build.commit.to_string(),
                source: output.source.as_deref().unwrap_or("https://git.example/app"),
                git_ref: output.git_ref.as_deref().unwrap_or("refs/heads/main"),
                system: &output.system,
                nar_hash: statement.build.content.nar_hash.to_string(),
                builder: &statement.build.builder,
            };
            foreign.payload().into_bytes()
        };
        let signed_at: jiff::Timestamp = output.signed_at.parse().unwrap();
        let seconds = u64::try_from(signed_at.as_second()).unwrap();
        self.env.bed.tsa.set_time(Some(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds)));
        let signer = self.signer(&output.signer);
        let registry = Registry::new(RegistryClientOptions::default()).unwrap();
        let service = ServiceClient::with_client(registry.http());
        // A bundle with the annotation of a type that the policy does not name is not even fetched.
        let unsaid = output.kind.is_some() && self.case.expect.ignored.iter().any(|r| r == "predicate-type");
        let annotation = ("dev.sigstore.bundle.predicateType".to_owned(), kind.to_owned());
        let annotations: BTreeMap<_, _> = (!unsaid).then_some(annotation).into_iter().collect();
        let subject: Descriptor = Manifest::parse(about.manifest).unwrap().descriptor();
        let slot = output.signer.parse().unwrap_or_else(|_| "stranger".parse().unwrap());
        let (rekor, stamps) = (self.env.bed.log.url(), self.env.bed.tsa.url());
        self.runtime.block_on(async {
            let message = envelope::pre_auth_encoding(&payload);
            let signature = signer.sign(&message).unwrap();
            let by = log::EntryVerifier::Key(signer.public());
            let submission =
                log::submit_hashedrekord(&service, &rekor.parse().unwrap(), by, &message, &signature, |_| {
                    None
                })
                .await
                .unwrap();
            let log::LogSubmission::Entry(entry) = submission else {
                panic!("the log has the entry already")
            };
            let stamp = tsa::fetch_timestamp(&service, &stamps.parse().unwrap(), &signature).await.unwrap();
            let bundle = Bundle::from_key_signature(
                envelope::build_envelope(payload, signature),
                signer.public(),
                vec![*entry],
                vec![stamp],
            );
            let json = bundle.to_json().unwrap();
            let by_api = registry.fetch_referrers(&self.repository, subject.digest).await.unwrap();
            let by_api = matches!(by_api, Referrers::Listed(_));
            registry
                .attach_bundle(by_api, &self.repository, &subject, &slot, json.as_bytes(), annotations)
                .await
                .unwrap();
            json.into_bytes()
        })
    }
}

/// The expected lines, in the format of [`reported_lines`].
fn expected_lines(case: &Case) -> Vec<String> {
    let expect = &case.expect;
    let mut lines = vec![format!("verdict {}", expect.verdict)];
    lines.extend(expect.refusals.iter().map(|reason| format!("refused {reason}")));
    lines.extend(expect.ignored.iter().map(|reason| format!("ignored {reason}")));
    if let (Some(digit), Some(sequence)) = (expect.commit, expect.sequence) {
        lines.push(format!("group {} {sequence}", digit.to_string().repeat(40)));
    }
    for (platform, row) in &expect.platform {
        lines.push(format!("{platform} {}", row.votes));
        lines.extend(row.cells.iter().map(|(builder, cell)| format!("{platform} {builder} {cell}")));
    }
    lines.sort();
    lines
}

fn reported_lines(document: &serde_json::Value) -> Vec<String> {
    let list = |key: &str| document[key].as_array().cloned().unwrap_or_default();
    let text = |value: &serde_json::Value| value.as_str().unwrap_or_default().to_owned();
    let mut lines = vec![format!("verdict {}", text(&document["verdict"]))];
    lines.extend(list("refusals").iter().map(|refusal| format!("refused {}", text(&refusal["reason"]))));
    lines.extend(list("ignored").iter().map(|ignored| format!("ignored {}", text(&ignored["reason"]))));
    if let Some(group) = document["group"].as_object() {
        lines.push(format!("group {} {}", text(&group["commit"]), group["sequence"]));
    }
    for row in list("platforms") {
        let platform = text(&row["platform"]);
        lines.push(format!("{platform} {} of {}", row["have"], row["need"]));
        for cell in row["cells"].as_array().unwrap() {
            let builder = text(&cell["builder"]);
            lines.push(format!(
                "{platform} {builder} {}",
                quorate_support::describe_cell(document, &platform, &builder)
            ));
        }
    }
    lines.sort();
    lines
}

/// Without a sequence, nothing shows that a release is newer.
#[test]
fn a_release_that_needs_provenance_moves_no_tag_forward() {
    let env = TestEnv::new(RegistryOptions::default());
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/vectors/unbound");
    let case: Case = toml::from_str(&fs::read_to_string(folder.join("case.toml")).unwrap()).unwrap();
    let release = |commit: char, sequence: u64, provenance: bool| {
        let mut case = case.clone();
        let image = format!("app-{commit}");
        case.child[0].image.clone_from(&image);
        for output in &mut case.statement {
            output.image.clone_from(&image);
            (output.commit, output.sequence) = (commit, sequence);
            if !provenance {
                (output.kind, output.source) = (None, Some("git+https://git.example/app".to_owned()));
            }
        }
        (case.expect.commit, case.expect.sequence) = (Some(commit), Some(sequence));
        run_case(&env, &folder, &case);
    };
    let image = format!("{}/unbound/acme/app:candidate", env.host());
    let promote = |more: &[&str], code: i32| {
        let arguments = [&["promote", &image, "--policy", "case.toml", "-ojson", "--tag"], more].concat();
        env.quorate(&arguments).exits(code).json()
    };
    let refused = |more: &[&str], reason: &str| {
        let writes = env.bed.registry.writes().len();
        assert_eq!(promote(more, 1)["tags"][0]["reason"], reason);
        assert_eq!(env.bed.registry.writes().len(), writes, "nothing is written");
    };
    release('a', 1, false);
    assert_eq!(promote(&["latest"], 0)["outcome"], "moved");
    release('b', 2, true);
    refused(&["latest"], "tag-unordered");
    let output =
        env.quorate(&["promote", &image, "--policy", "case.toml", "--tag", "latest"]).exits(1).stderr;
    assert!(output.contains("hint: vote with `quorate attest`"), "{output}");
    assert_eq!(promote(&["20260105"], 0)["outcome"], "moved");
    env.quorate(&["pack", &image, "--policy", "case.toml", "--out", "pack.json"]).exits(0);
    let digest = env.quorate(&["resolve", &image]).exits(0).stdout;
    let packed = format!("{}/unbound/acme/app@{}", env.host(), digest.trim());
    let verified =
        env.quorate(&["verify", &packed, "--policy", "case.toml", "--offline-bundle", "pack.json", "-ojson"]);
    assert_eq!(quorate_support::describe_cell(&verified.exits(0).json(), "linux/amd64", "github"), "counted");
    let output = env.quorate(&["verify", &image, "--policy", "case.toml"]).exits(0).stdout;
    assert!(output.contains("github: unbound: it only confirms the manifest and the commit"), "{output}");
    assert_eq!(promote(&["latest", "--allow-rollback"], 0)["tags"][0]["allowed"], "rollback");
    // The release after it cannot be compared either.
    release('c', 3, false);
    refused(&["latest"], "tag-unverified");
}
