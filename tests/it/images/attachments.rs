//! SBOMs, provenance and signatures: `assemble` keeps them, `inspect` lists them, and `promote --to` copies them.

use quorate_bed::image::{self, INDEX, Image, MANIFEST};
use quorate_bed::{CannedResponse, Fault, FaultAction, Registry, RegistryOptions, client};
use quorate_support::{ProgramOutput, Release, TestEnv};
use serde_json::{Value, json};

const EMPTY: &str = "application/vnd.oci.empty.v1+json";
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";
const SPDX: &str = "application/spdx+json";
const IN_TOTO: &str = "application/vnd.in-toto+json";
const BUILDKIT: &str = "application/vnd.docker.attestation.manifest.v1+json";
const PREDICATE_TYPE: &str = "dev.sigstore.bundle.predicateType";
const COSIGN_SIGNATURE: &str = "https://sigstore.dev/cosign/sign/v1";
const PROVENANCE: &str = "https://slsa.dev/provenance/v1";

/// A repository, as other tools read and write it.
struct Repository {
    host: String,
    name: &'static str,
}

impl Repository {
    fn from_env(env: &TestEnv) -> Self {
        Self { host: env.host(), name: "acme/app" }
    }

    fn reference(&self) -> String {
        format!("{}/{}", self.host, self.name)
    }

    fn get(&self, path: &str) -> Option<Vec<u8>> {
        let accept = format!("{MANIFEST}, {INDEX}");
        let answer = client::get(&self.host, &format!("/v2/{}/{path}", self.name), Some(&accept)).unwrap();
        (answer.status == 200).then_some(answer.body)
    }

    fn manifest(&self, reference: &str) -> Option<Value> {
        self.get(&format!("manifests/{reference}")).map(|bytes| serde_json::from_slice(&bytes).unwrap())
    }

    /// The descriptor of a manifest or index.
    fn fetch_descriptor(&self, reference: &str) -> Value {
        let bytes = self.get(&format!("manifests/{reference}")).unwrap();
        descriptor_json(self.manifest(reference).unwrap()["mediaType"].as_str().unwrap(), &bytes)
    }

    fn push_blob(&self, media_type: &str, bytes: &[u8]) -> Value {
        let begun =
            client::send(&self.host, "POST", &format!("/v2/{}/blobs/uploads/", self.name), &[], &[]).unwrap();
        let location = begun.header("location").unwrap();
        let path = format!(
            "{location}{}digest={}",
            if location.contains('?') { '&' } else { '?' },
            image::digest(bytes)
        );
        assert_eq!(client::send(&self.host, "PUT", &path, &[], bytes).unwrap().status, 201);
        descriptor_json(media_type, bytes)
    }

    /// Pushes a manifest or index under a tag, or by digest. Returns its descriptor.
    fn push(&self, tag: Option<&str>, document: &Value) -> Value {
        let (media_type, bytes) =
            (document["mediaType"].as_str().unwrap(), document.to_string().into_bytes());
        let reference = tag.map_or_else(|| image::digest(&bytes), str::to_owned);
        assert_eq!(client::put_manifest(&self.host, self.name, &reference, media_type, &bytes).unwrap(), 201);
        descriptor_json(media_type, &bytes)
    }

    fn push_index(&self, tag: Option<&str>, entries: &[Value]) -> Value {
        self.push(tag, &json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": entries}))
    }

    /// The entries of the referrers API, or else of the referrers tag.
    fn list_referrers(&self, subject: &str) -> Vec<Value> {
        let listed =
            self.get(&format!("referrers/{subject}")).map(|bytes| serde_json::from_slice(&bytes).unwrap());
        let listed: Value = listed.or_else(|| self.manifest(&tag_of(subject, ""))).unwrap_or_default();
        listed["manifests"].as_array().cloned().unwrap_or_default()
    }

    fn has_referrer(&self, subject: &str, referrer: &str) -> bool {
        self.list_referrers(subject).iter().any(|entry| entry["digest"] == referrer)
    }

    /// The manifest of an artifact whose blobs are pushed, as `oras attach` writes it.
    fn build_referrer(&self, subject: &str, artifact_type: &str, content: &str) -> Value {
        json!({
            "schemaVersion": 2, "mediaType": MANIFEST, "artifactType": artifact_type,
            "config": self.push_blob(EMPTY, b"{}"), "layers": [self.push_blob(artifact_type, content.as_bytes())],
            "subject": self.fetch_descriptor(subject), "annotations": {},
        })
    }

    /// Pushes a referrer, and adds it to the referrers tag if the registry does not list it. Returns its digest.
    fn attach(&self, manifest: &Value) -> String {
        let mut entry = self.push(None, manifest);
        let (subject, digest) = (digest_of(&manifest["subject"]), digest_of(&entry));
        if self.get(&format!("referrers/{subject}")).is_none() {
            entry["artifactType"] = manifest["artifactType"].clone();
            entry["annotations"] = manifest["annotations"].clone();
            self.push_index(
                Some(&tag_of(&subject, "")),
                &[self.list_referrers(&subject), vec![entry]].concat(),
            );
        }
        digest
    }

    fn attach_sbom(&self, subject: &str, content: &str) -> String {
        self.attach(&self.build_referrer(subject, SPDX, content))
    }

    /// A manifest with the configuration of an image and one layer, as BuildKit and cosign write it.
    fn build_legacy_artifact(&self, layer_type: &str, content: &str) -> Value {
        let config = br#"{"architecture":"unknown","os":"unknown","rootfs":{"type":"layers","diff_ids":[]}}"#;
        json!({
            "schemaVersion": 2, "mediaType": MANIFEST,
            "config": self.push_blob("application/vnd.oci.image.config.v1+json", config),
            "layers": [self.push_blob(layer_type, content.as_bytes())],
        })
    }

    /// Stores a signature under cosign's tag. Returns its digest.
    fn put_cosign_signature(&self, subject: &str, content: &str) -> String {
        let signature =
            self.build_legacy_artifact("application/vnd.dev.cosign.simplesigning.v1+json", content);
        digest_of(&self.push(Some(&tag_of(subject, ".sig")), &signature))
    }

    /// Pushes an image and its provenance as BuildKit does. Returns their entries for an index.
    fn push_buildkit_output(&self, architecture: &str, provenance: &str) -> [Value; 2] {
        let image = self.push_image(&quorate_support::build_image(architecture, "hello"), architecture);
        let mut manifest = self.build_legacy_artifact(IN_TOTO, provenance);
        manifest["layers"][0]["annotations"] = json!({"in-toto.io/predicate-type": PROVENANCE});
        let mut attestation = self.push(None, &manifest);
        attestation["platform"] = json!({"os": "unknown", "architecture": "unknown"});
        attestation["annotations"] = json!({
            "vnd.docker.reference.type": "attestation-manifest", "vnd.docker.reference.digest": image["digest"],
        });
        [image, attestation]
    }

    /// Pushes an image by digest. Returns its entry for an index.
    fn push_image(&self, image: &Image, architecture: &str) -> Value {
        image.push(&self.host, self.name, &image.manifest_digest).unwrap();
        let mut entry = descriptor_json(MANIFEST, &image.manifest);
        entry["platform"] = json!({"os": "linux", "architecture": architecture});
        entry
    }
}

fn descriptor_json(media_type: &str, bytes: &[u8]) -> Value {
    json!({"mediaType": media_type, "digest": image::digest(bytes), "size": bytes.len()})
}

fn digest_of(descriptor: &Value) -> String {
    descriptor["digest"].as_str().unwrap().to_owned()
}

fn tag_of(subject: &str, ending: &str) -> String {
    format!("{}{ending}", subject.replace(':', "-"))
}

/// The action of each attachment, with its reason if it was skipped. The list is sorted.
fn list_actions(attachments: &Value) -> Vec<&str> {
    let attachments = attachments.as_array().unwrap().iter();
    let mut actions: Vec<_> =
        attachments.map(|one| one["reason"].as_str().or(one["action"].as_str()).unwrap()).collect();
    actions.sort_unstable();
    actions
}

fn assemble(env: &TestEnv, target: &str, source: &str, more: &[&str]) -> ProgramOutput {
    env.quorate(&[&["assemble", target, &env.reference(source)], more].concat())
}

#[test]
fn assemble_keeps_provenance_as_referrers_of_the_images() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let (release, source) = (env.assemble_candidate("git-1", "hello"), Repository::from_env(&env));
        let entries =
            [source.push_buildkit_output("amd64", "one"), source.push_buildkit_output("arm64", "two")];
        source.push_index(Some("built"), &entries.concat());
        env.bed.registry.clear_requests();
        let planned =
            assemble(&env, &env.reference("git-2"), "built", &["--dry-run", "-o", "json"]).exits(0).json();
        assert_eq!(list_actions(&planned["attachments"]), ["planned"; 2]);
        assert!(env.bed.registry.writes().is_empty());

        for target in
            [Repository::from_env(&env), Repository { name: "acme/other", ..Repository::from_env(&env) }]
        {
            let index = format!("{}:git-2", target.reference());
            let report = assemble(&env, &index, "built", &["-o", "json"]).exits(0).json();
            assert_eq!(report["image"]["digest"], release.digest.as_str(), "the index has only the images");
            assert_eq!(list_actions(&report["attachments"]), ["copied"; 2]);
            for (image, content) in release.images.iter().zip(["one", "two"]) {
                let [entry] = &target.list_referrers(&image.manifest_digest)[..] else {
                    panic!("one referrer")
                };
                assert_eq!(entry["artifactType"], BUILDKIT);
                assert!(report["attachments"].to_string().contains(&digest_of(entry)));
                let layer = &target.manifest(&digest_of(entry)).unwrap()["layers"][0];
                assert_eq!(layer["annotations"]["in-toto.io/predicate-type"], PROVENANCE);
                assert_eq!(target.get(&format!("blobs/{}", digest_of(layer))).unwrap(), content.as_bytes());
            }
            let again = assemble(&env, &index, "built", &[]).exits(0).stdout;
            assert!(again.contains("already has 2 attachments") && !again.contains("left out"), "{again}");
        }
        env.attest_all(&release, &["github", "garnix"]);
        assert_eq!(
            env.quorate(&["verify", &env.reference("git-2"), "-o", "json"]).exits(0).json()["ignored"],
            json!([])
        );
        let tree = env.quorate(&["inspect", &env.reference("git-2")]).exits(0).stdout;
        assert_eq!(tree.matches(BUILDKIT).count(), 2, "{tree}");
        let tree = env.quorate(&["inspect", &env.reference("built")]).exits(0).stdout;
        assert_eq!(tree.matches("BuildKit's attestation of").count(), 2, "{tree}");
    }
}

#[test]
fn assemble_keeps_provenance_in_a_layout() {
    let env = TestEnv::start();
    let source = Repository::from_env(&env);
    source.push_index(Some("built"), &source.push_buildkit_output("amd64", "one"));
    let report = assemble(&env, "oci:out", "built", &["-o", "json"]).exits(0).json();
    let listed: Value = serde_json::from_slice(&std::fs::read(env.path("out/index.json")).unwrap()).unwrap();
    assert_eq!(listed["manifests"][0]["digest"], report["attachments"][0]["digest"]);
    assert!(env.path("out/blobs/sha256").join(&image::digest(b"one")[7..]).exists());
    // The index is still the only image of the layout.
    let again = env.quorate(&["assemble", "oci:again", "oci:out", "-o", "json"]).exits(0).json();
    assert_eq!(again["image"]["digest"], report["image"]["digest"]);
}

#[test]
fn provenance_that_cannot_be_kept_does_not_stop_assemble() {
    let env = TestEnv::start();
    let source = Repository::from_env(&env);
    let entries = [source.push_buildkit_output("amd64", "one"), source.push_buildkit_output("arm64", "two")];
    source.push_index(Some("built"), &entries.concat());
    env.bed.registry.add_fault(Fault::status(403).method("GET").path(&digest_of(&entries[0][1])).times(1));
    let run = assemble(&env, &env.reference("git-1"), "built", &["-o", "json"]).exits(0);
    assert_eq!(list_actions(&run.json()["attachments"]), ["copied", "failed"]);
    assert!(run.stderr.contains("run the same command again"), "{}", run.stderr);
    let again = assemble(&env, &env.reference("git-1"), "built", &["-o", "json"]).exits(0).json();
    assert_eq!(list_actions(&again["attachments"]), ["copied", "present"]);
}

/// `soci convert` lists an artifact beside each image, with the platform of that image.
#[test]
fn assemble_leaves_out_an_artifact_that_states_a_platform() {
    let env = TestEnv::start();
    let (release, source) = (env.assemble_candidate("git-1", "hello"), Repository::from_env(&env));
    let [amd64, arm64] =
        [(0, "amd64"), (1, "arm64")].map(|(at, name)| source.push_image(&release.images[at], name));
    let assemble_with = |manifest: &Value| {
        let mut entry = source.push(None, manifest);
        entry["platform"] = amd64["platform"].clone();
        source.push_index(Some("converted"), &[amd64.clone(), arm64.clone(), entry.clone()]);
        (assemble(&env, &env.reference("git-2"), "converted", &["-o", "json"]), entry)
    };

    let (run, entry) = assemble_with(&json!({
        "schemaVersion": 2, "mediaType": MANIFEST,
        "config": source.push_blob("application/vnd.amazon.soci.index.v2+json", b"{}"),
        "layers": [source.push_blob("application/octet-stream", b"table of contents")],
    }));
    let report = run.exits(0).json();
    assert_eq!(report["image"]["digest"], release.digest.as_str());
    assert_eq!(report["leftOut"], json!([entry["digest"]]));

    // An image is not left out because of unknown layers.
    let mut encrypted = source.manifest(&digest_of(&amd64)).unwrap();
    encrypted["layers"][0]["mediaType"] = "application/vnd.oci.image.layer.v1.tar+encrypted".into();
    assert_eq!(assemble_with(&encrypted).0.exits(1).json()["reason"], "duplicate-platform");
}

#[test]
fn assemble_flattens_nested_indexes() {
    let env = TestEnv::start();
    let (release, source) = (env.assemble_candidate("git-1", "hello"), Repository::from_env(&env));
    let mut amd64 = source.push_index(None, &source.push_buildkit_output("amd64", "one"));
    let mut arm64 = source.push_image(&release.images[1], "arm64");
    for _ in 0..4 {
        arm64 = source.push_index(None, &[arm64]);
    }
    amd64["platform"] = json!({"os": "linux", "architecture": "amd64"});
    source.push_index(Some("nested"), &[amd64.clone(), arm64.clone()]);
    let report = assemble(&env, &env.reference("git-2"), "nested", &["-o", "json"]).exits(0).json();
    assert_eq!(report["image"]["digest"], release.digest.as_str());
    assert_eq!(list_actions(&report["attachments"]), ["copied"]);

    let too_deep = source.push_index(None, &[arm64.clone()]);
    let mut mislabelled = amd64.clone();
    mislabelled["platform"]["architecture"] = "riscv64".into();
    for (entries, reason) in
        [([amd64, too_deep], "source-nested"), ([mislabelled, arm64], "platform-mismatch")]
    {
        source.push_index(Some("nested"), &entries);
        assert_eq!(
            assemble(&env, &env.reference("git-3"), "nested", &["-o", "json"]).exits(1).json()["reason"],
            reason
        );
    }
}

#[test]
fn assemble_takes_the_gzip_image_of_two_compressions() {
    let env = TestEnv::start();
    let source = Repository::from_env(&env);
    let plain = quorate_support::build_image("amd64", "hello");
    let other = quorate_support::with_zstd_layer(&quorate_support::build_image("amd64", "other"));
    let [gzip, zstd, plain, other] = [plain.gzip(6), quorate_support::with_zstd_layer(&plain), plain, other]
        .map(|image| source.push_image(&image, "amd64"));
    let assemble = |entries: [&Value; 2]| {
        source.push_index(Some("built"), &entries.map(Value::clone));
        assemble(&env, &env.reference("git-1"), "built", &["--platform", "linux/amd64", "-o", "json"])
    };
    for entries in [[&gzip, &zstd], [&zstd, &gzip]] {
        let report = assemble(entries).exits(0).json();
        assert_eq!(
            (&report["manifests"][0]["digest"], &report["leftOut"]),
            (&gzip["digest"], &json!([zstd["digest"]]))
        );
    }
    for (entries, is_same_image) in [([&plain, &zstd], true), ([&gzip, &other], false)] {
        let refused = assemble(entries).exits(1).json();
        assert_eq!(refused["reason"], "duplicate-platform");
        let detail = refused["detail"].as_str().unwrap();
        assert!(entries.iter().all(|entry| detail.contains(&digest_of(entry))), "{detail}");
        assert_eq!(detail.contains("compression"), is_same_image, "{detail}");
    }
}

#[test]
fn inspect_lists_referrers_and_the_tags_of_cosign() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let (release, source) = (env.assemble_candidate("git-1", "hello"), Repository::from_env(&env));
        let mut bundle = source.build_referrer(&release.digest, BUNDLE, "signature");
        bundle["annotations"][PREDICATE_TYPE] = COSIGN_SIGNATURE.into();
        // cosign 3.0.4 lists its bundle in the referrers tag without its type and its annotations.
        let mut entry = source.push(None, &bundle);
        entry["artifactType"] = EMPTY.into();
        source.push_index(Some(&tag_of(&release.digest, "")), &[entry.clone()]);
        let amd64 = &release.images[0].manifest_digest;
        let (sbom, signature) =
            (source.attach_sbom(amd64, "sbom"), source.put_cosign_signature(amd64, "signature"));

        let root = &env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(0).json()["root"];
        let [listed] = &root["referrers"].as_array().unwrap()[..] else { panic!("{root}") };
        assert_eq!(
            (&listed["digest"], &listed["predicateType"]),
            (&entry["digest"], &json!(COSIGN_SIGNATURE))
        );
        let of_image = root["manifests"][0]["referrers"].as_array().unwrap().iter();
        let of_image: Vec<_> = of_image.map(|one| (digest_of(one), one["tag"].clone())).collect();
        assert_eq!(of_image, [(sbom, Value::Null), (signature, json!(tag_of(amd64, ".sig")))]);
        let tree = env.quorate(&["inspect", &release.reference]).exits(0).stdout;
        assert!(
            [COSIGN_SIGNATURE, SPDX, "cosign's tag .sig"].iter().all(|kind| tree.contains(kind)),
            "{tree}"
        );

        // On GitLab, the referrers tag can be an alias of the index. Its images are no referrers.
        let index = source.get(&format!("manifests/{}", release.digest)).unwrap();
        client::put_manifest(&source.host, source.name, &tag_of(&release.digest, ""), INDEX, &index).unwrap();
        let root = &env.quorate(&["inspect", &release.reference, "-o", "json"]).exits(0).json()["root"];
        assert_eq!(source.has_referrer(&release.digest, &digest_of(&entry)), referrers);
        assert_eq!(root["referrers"].as_array().unwrap().len(), usize::from(referrers));

        env.bed.registry.add_fault(Fault::status(501).path(".sig"));
        env.quorate(&["inspect", &release.reference]).exits(3);
    }
}

/// An approved release in one registry, and a policy for a repository in another registry.
struct Promotion {
    env: TestEnv,
    release: Release,
    source: Repository,
    target: Repository,
    target_registry: Registry,
}

impl Promotion {
    fn new(source_has_api: bool, target_has_api: bool) -> Self {
        let env = TestEnv::new(RegistryOptions { referrers: source_has_api, ..Default::default() })
            .with_any_version();
        let target_registry =
            Registry::start(RegistryOptions { referrers: target_has_api, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        env.attest_all(&release, &["github", "garnix"]);
        let (source, target) = (
            Repository::from_env(&env),
            Repository { host: target_registry.host(), name: "acme/production" },
        );
        let rule = format!("{}\"\nnames = [\"{}\"]", target.reference(), source.reference());
        env.write(
            "production.toml",
            env.policy_text(2).replacen(&format!("{}\"", source.reference()), &rule, 1),
        );
        Self { env, release, source, target, target_registry }
    }

    /// Promotes the release, and asserts that it can be verified at the target.
    #[track_caller]
    fn run(&self, more: &[&str]) -> ProgramOutput {
        let (to, policy) = (self.target.reference(), ["--policy", "production.toml"]);
        let promote = ["promote", &self.release.reference, "--to", &to, "--tag", "1.0.0"];
        let run = self.env.quorate(&[&promote[..], &policy, more].concat()).exits(0);
        let verified =
            self.env.quorate(&[&["verify", &format!("{to}:1.0.0"), "-o", "json"][..], &policy].concat());
        assert_eq!(verified.exits(0).json()["image"]["digest"], self.release.digest.as_str());
        run
    }

    /// Promotes the release, and returns the attachments in the report.
    #[track_caller]
    fn copy_attachments(&self) -> Value {
        self.run(&["-o", "json"]).json()["copied"]["attachments"].clone()
    }
}

#[test]
fn promote_copies_referrers_and_the_tags_of_cosign() {
    for (source_has_api, target_has_api) in [(true, true), (true, false), (false, true), (false, false)] {
        let promotion = Promotion::new(source_has_api, target_has_api);
        let Promotion { release, source, target, target_registry, .. } = &promotion;
        let (index, arm64) = (&release.digest, &release.images[1].manifest_digest);
        let (of_index, of_image) = (source.attach_sbom(index, "index"), source.attach_sbom(arm64, "image"));
        let of_sbom = source.attach(&source.build_referrer(
            &of_image,
            "application/vnd.cncf.notary.signature",
            "signed",
        ));
        let signatures =
            [index, arm64, &of_index].map(|subject| (subject, source.put_cosign_signature(subject, subject)));

        let text = promotion.run(&[]).stdout;
        assert!(text.contains("copied 6 attachments, not verified:") && text.contains(SPDX), "{text}");
        for (subject, referrer, content) in
            [(index, &of_index, "index"), (arm64, &of_image, "image"), (&of_image, &of_sbom, "signed")]
        {
            assert!(target.has_referrer(subject, referrer), "{content}");
            assert!(
                target.get(&format!("blobs/{}", image::digest(content.as_bytes()))).is_some(),
                "{content}"
            );
        }
        for (subject, signature) in signatures {
            assert_eq!(digest_of(&target.fetch_descriptor(&tag_of(subject, ".sig"))), signature);
        }
        assert_eq!(target.list_referrers(arm64).len(), 3, "two votes and the SBOM");
        assert!(target_registry.writes().last().unwrap().path.ends_with("/1.0.0"), "the tag is written last");

        target_registry.clear_requests();
        assert_eq!(list_actions(&promotion.copy_attachments()), ["present"; 6]);
        assert!(target_registry.writes().is_empty());
    }
}

#[test]
fn an_option_leaves_attachments_behind() {
    let promotion = Promotion::new(true, true);
    let Promotion { env, release, source, target, .. } = &promotion;
    let sbom = source.attach_sbom(&release.digest, "sbom");
    env.bed.registry.clear_requests();
    assert_eq!(promotion.run(&["--no-attachments", "-o", "json"]).json()["copied"]["attachments"], json!([]));
    assert!(env.bed.registry.requests().iter().all(|request| !request.path.contains(".sig")));
    assert!(!target.has_referrer(&release.digest, &sbom));
    assert_eq!(list_actions(&promotion.copy_attachments()), ["copied"]);
}

#[test]
fn tags_and_referrers_at_the_target_stay() {
    let promotion = Promotion::new(true, false);
    let Promotion { release, source, target, .. } = &promotion;
    let (index, amd64) = (&release.digest, &release.images[0].manifest_digest);
    promotion.run(&[]);
    let (their_signature, their_sbom) =
        (target.put_cosign_signature(index, "production"), target.attach_sbom(index, "production"));
    // On GitLab, the referrers tag can be an alias of the image.
    client::put_manifest(
        &target.host,
        target.name,
        &tag_of(amd64, ""),
        MANIFEST,
        &release.images[0].manifest,
    )
    .unwrap();
    source.put_cosign_signature(index, "staging");
    let sbom = source.attach_sbom(index, "staging");
    source.attach_sbom(amd64, "staging");

    assert_eq!(list_actions(&promotion.copy_attachments()), ["copied", "failed", "tag-taken"]);
    assert_eq!(digest_of(&target.fetch_descriptor(&tag_of(index, ".sig"))), their_signature);
    assert!(target.has_referrer(index, &their_sbom) && target.has_referrer(index, &sbom));
    assert_eq!(&digest_of(&target.fetch_descriptor(&tag_of(amd64, ""))), amd64);
}

#[test]
fn the_referrers_tag_is_read_in_addition_to_the_api() {
    let promotion = Promotion::new(true, true);
    let Promotion { env, release, source, target, .. } = &promotion;
    let sbom = source.push(None, &source.build_referrer(&release.digest, SPDX, "sbom"));
    source.push_index(Some(&tag_of(&release.digest, "")), std::slice::from_ref(&sbom));
    let empty = CannedResponse::status(200).body(INDEX, r#"{"manifests":[]}"#);
    env.bed
        .registry
        .add_fault(Fault::new(FaultAction::Status(empty)).path(&format!("referrers/{}", release.digest)));
    assert_eq!(list_actions(&promotion.copy_attachments()), ["copied"]);
    assert!(target.has_referrer(&release.digest, &digest_of(&sbom)));
}

#[test]
fn images_votes_and_misplaced_artifacts_are_not_copied() {
    let promotion = Promotion::new(false, true);
    let Promotion { release, source, target, .. } = &promotion;
    let (index, amd64) = (&release.digest, &release.images[0].manifest_digest);
    let bundle = |subject: &str, predicate_type: Option<&str>, content: &str| {
        let mut bundle = source.build_referrer(subject, BUNDLE, content);
        if let Some(predicate_type) = predicate_type {
            bundle["annotations"][PREDICATE_TYPE] = predicate_type.into();
        }
        source.attach(&bundle)
    };
    let signature = bundle(amd64, Some(COSIGN_SIGNATURE), "signature");
    let large_record = bundle(index, Some("https://slsa.dev/verification_summary/v1"), &"x".repeat(65 << 10));
    let unapproved = quorate_support::build_image("amd64", "unapproved");
    unapproved.push(&source.host, source.name, &tag_of(index, ".sig")).unwrap();
    let misplaced = source.push(None, &source.build_referrer(amd64, SPDX, "misplaced"));
    source.push_index(
        Some(&tag_of(index, "")),
        &[source.list_referrers(index), vec![misplaced.clone()]].concat(),
    );
    let junk = bundle(amd64, None, "junk");

    assert_eq!(
        list_actions(&promotion.copy_attachments()),
        ["copied", "invalid", "invalid", "limit", "unverified-vote"]
    );
    assert!(target.has_referrer(amd64, &signature));
    for digest in [large_record, unapproved.manifest_digest, digest_of(&misplaced), junk] {
        assert_eq!(target.manifest(&digest), None);
    }
}

#[test]
fn attachments_leave_room_for_votes() {
    let promotion = Promotion::new(true, true);
    let Promotion { env, release, source, target, .. } = &promotion;
    let [amd64, arm64] = [0, 1].map(|position| &release.images[position].manifest_digest);
    let mut sbom = source.build_referrer(amd64, SPDX, "sbom");
    for number in 0..260 {
        sbom["annotations"]["number"] = number.to_string().into();
        source.push(None, &sbom);
    }
    for _ in 0..2 {
        let attachments = promotion.copy_attachments();
        assert!(attachments.to_string().contains("at most 256 attachments"));
        assert_eq!(target.list_referrers(amd64).len(), 100);
    }
    let vote = ["--policy", "production.toml"];
    let image = format!("{}:1.0.0", target.reference());
    env.attest_as(&image, "basement", quorate_support::AMD64.1, &release.images[0].config_digest, &vote)
        .exits(0);
    assert_eq!(target.list_referrers(arm64).len(), 2);
}

#[test]
fn large_attachments_are_not_copied() {
    let promotion = Promotion::new(true, true);
    let Promotion { env, release, source, .. } = &promotion;
    let mut wordy = source.build_referrer(&release.images[0].manifest_digest, SPDX, "wordy");
    wordy["annotations"]["note"] = "x".repeat(50_000).into();
    source.attach(&wordy);
    source.attach_sbom(&release.images[0].manifest_digest, "small");
    let mut huge = source.build_legacy_artifact(SPDX, "huge");
    huge["layers"][0]["size"] = (1_u64 << 30).into();
    let answer = FaultAction::Status(CannedResponse::status(200).body(MANIFEST, huge.to_string()));
    env.bed.registry.add_fault(Fault::new(answer).path(&tag_of(&release.digest, ".sbom")));
    assert_eq!(list_actions(&promotion.copy_attachments()), ["copied", "limit", "limit"]);
}

#[test]
fn a_failed_attachment_does_not_stop_a_promotion() {
    let promotion = Promotion::new(true, true);
    let Promotion { env, release, source, target_registry, .. } = &promotion;
    let sbom = source.attach_sbom(&release.images[0].manifest_digest, "refused");
    source.attach_sbom(&release.digest, "unlisted");
    source.put_cosign_signature(&release.digest, "signature");
    target_registry.add_fault(Fault::status(400).method("PUT").path(&sbom).times(1));
    env.bed.registry.add_fault(Fault::status(403).path(&format!("referrers/{}", release.digest)).times(1));
    let run = promotion.run(&["-o", "json", "--quiet"]);
    assert_eq!(list_actions(&run.json()["copied"]["attachments"]), ["copied", "failed", "failed"]);
    assert!(run.stderr.contains("warning: some attachments were not copied"), "{}", run.stderr);
    assert_eq!(list_actions(&promotion.copy_attachments()), ["copied", "copied", "present"]);
}
