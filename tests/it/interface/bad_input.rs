//! Bad input gets a clear error and changes nothing.

use quorate_bed::image::Image;
use quorate_bed::{Bystander, CannedResponse, ClosedPort, Fault, FaultAction};
use quorate_support::{AMD64, ARM64, TestEnv, encode_as_powershell};

/// Asserts the exit code and the message, and that nothing was written or logged.
#[track_caller]
fn assert_refused(env: &TestEnv, arguments: &[&str], code: i32, says: &str) {
    env.bed.registry.clear_requests();
    let logged = env.bed.log.size();
    env.quorate(arguments).exits(code).fails_with(says);
    assert!(env.bed.registry.writes().is_empty(), "something was written");
    assert_eq!(env.bed.log.size(), logged, "something was logged");
}

#[test]
fn malformed_references() {
    let env = TestEnv::start();
    for (bad, says) in [
        ("nginx:1", "names no registry host"),
        ("r.example/app", "no tag or digest"),
        ("r.example/app-:1", "not a repository name"),
        ("r.example/app:a b", "not a tag"),
        ("r.example/app@md5:aa", "not a digest"),
        ("r.example/app@sha256:../../x", "not a digest"),
        ("https://r.example/app:1", "host"),
        ("r.example/app:latest\nnext", "not a tag"),
    ] {
        assert_refused(&env, &["verify", bad], 2, says);
        assert_refused(&env, &["promote", bad, "--tag", "latest"], 2, says);
    }
    assert!(env.bed.registry.requests().is_empty(), "no request is sent for a malformed reference");
}

#[test]
fn malformed_options() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let image = release.reference.as_str();
    for (arguments, says) in [
        (vec!["promote", image, "--tag=-x"], "not a tag"),
        (vec!["promote", image, "--tag", "a;b"], "not a tag"),
        (vec!["promote", image, "--tag", "latest", "--quorum", "0"], "--quorum"),
        (vec!["promote", image, "--tag", "latest", "--quorum=-1"], "--quorum"),
        (vec!["promote", image, "--tag", "latest", "--quorum", "1"], "lower than the policy's 2"),
        (vec!["promote", image, "--tag", "latest", "--quorum", "4"], "3 operators"),
        (vec!["promote", image, "--tag", "stable"], "no rule for the tag `stable`"),
        (vec!["promote", image, "--tag", "latest", "--adopt", "sha256:aa"], "not a digest"),
        (vec!["verify", image, "--expect-commit", "main"], "not a commit"),
        (vec!["verify", image, "--timeout", "18446744073709551615s"], "at most one day"),
        // Empty values, as from a CI job with an unset variable.
        (vec!["verify", image, "--expect-commit="], "--expect-commit"),
        (vec!["verify", image, "--policy-digest="], "--policy-digest"),
        (vec!["verify", image, "--quorum="], "--quorum"),
        (vec!["verify", image, "--policy-digest", &release.digest], "not the pinned"),
        (vec!["verify", &env.reference("absent")], "there is no image"),
    ] {
        assert_refused(&env, &arguments, 2, says);
    }
    // The right digest is accepted.
    let digest = env.quorate(&["verify", image, "-o", "json"]).json()["policy"]["digest"].to_string();
    env.quorate(&["verify", image, "--policy-digest", digest.trim_matches('"')])
        .exits(1)
        .fails_with("votes are missing");
    // `any` states explicitly that no value is required.
    let any = ["verify", image, "--policy-digest", "any", "--expect-commit", "any", "--quorum", "any"];
    env.quorate(&any).exits(1).fails_with("votes are missing");
    let empty = [("QUORATE_POLICY_DIGEST", "")];
    env.quorate_with(&["verify", image], &empty).exits(2).fails_with("--policy-digest");
}

#[test]
fn missing_services_have_no_public_default() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let key = env.path("github.key").display().to_string();
    let mut all =
        vec!["attest", &release.reference, "--builder", "github", "--key", &key, "--platform", AMD64.1];
    all.extend([
        "--commit",
        quorate_support::COMMIT,
        "--sequence",
        "1",
        "--nar-hash",
        quorate_support::NAR_HASH,
    ]);
    all.extend(["--config-digest", &release.images[0].config_digest]);
    for missing in ["QUORATE_REKOR_URL", "QUORATE_TSA_URL"] {
        let output = env.command(&all).env_remove(missing).output().unwrap();
        let option = format!("--{}", missing.trim_start_matches("QUORATE_").to_lowercase().replace('_', "-"));
        assert_eq!(output.status.code(), Some(2));
        assert!(String::from_utf8_lossy(&output.stderr).contains(&option), "{option} is not named");
    }
    let bystander = Bystander::start();
    let plain =
        env.quorate_with(&all, &[("QUORATE_REKOR_URL", &format!("http://{}", bystander.reserved_host()))]);
    plain.exits(2).fails_with("is not https");
    bystander.assert_not_contacted();
    env.quorate(&all).exits(0);
}

#[test]
fn malformed_policies() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let verify = ["verify", &release.reference, "--policy", "bad.toml"];
    let good = env.policy_text(2);
    env.write("bad.toml", &good);
    env.quorate(&verify).exits(1).fails_with("votes are missing");
    // A key of zeros, which is no point on the curve.
    let of_zeros = format!("MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE{}A==", "A".repeat(85));
    env.write("zeros.pub", format!("-----BEGIN PUBLIC KEY-----\n{of_zeros}\n-----END PUBLIC KEY-----\n"));
    for (bad, says) in [
        (String::new(), "is empty"),
        ("version = ".to_owned(), "TOML"),
        (good.replace("quorum = 2", "quorom = 2"), "quorom"),
        (good.replace("quorum = 2", "quorum = 0"), "quorum"),
        (good.replace("quorum = 2", "quorum = 4"), "3 operators"),
        (good.replace("garnix.key.pub", "github.key.pub"), "also belongs to"),
        (good.replace("garnix.key.pub", "garnix.key"), "private key"),
        (good.replace("garnix.key.pub", "absent.pub"), "absent.pub"),
        (good.replace("garnix.key.pub", "zeros.pub"), "not on the curve"),
        (good.replace("linux/arm64", "linux/mips"), "linux/mips"),
    ] {
        env.write("bad.toml", bad);
        assert_refused(&env, &verify, 2, says);
    }
    let utf_16 = encode_as_powershell(&good);
    for (bad, cause) in
        [([good.as_bytes(), &utf_16[2..]].concat(), "PowerShell's `>>`"), (utf_16, "it is UTF-16LE")]
    {
        env.write("bad.toml", bad);
        env.quorate(&verify).exits(2).fails_with("`bad.toml` is not UTF-8").notes(cause);
    }
    assert_refused(
        &env,
        &["verify", &release.reference, "--policy", "absent.toml"],
        2,
        "cannot read the policy",
    );
    // A valid policy without a rule for this image.
    env.write("bad.toml", good.replace("acme/app", "acme/other"));
    let no_rule = env.quorate(&[&verify[..], &["-o", "json"]].concat()).exits(1).json();
    assert_eq!(no_rule["refusals"][0]["reason"], "no-rule");
}

#[test]
fn malformed_predicates() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for (option, value, says) in [
        ("--commit", "HEAD", "not a commit"),
        ("--commit", "5F1C2D9E8B7A6F5E4D3C2B1A09F8E7D6C5B4A392", "not a commit"),
        ("--sequence", "-1", "--sequence"),
        ("--sequence", "soon", "--sequence"),
        ("--nar-hash", "sha256-AAAA", "not a narHash"),
        ("--nar-hash", "sha512-AAAA", "not a narHash"),
        ("--target", "packages.x86_64-linux.image", "names a platform"),
    ] {
        env.bed.registry.clear_requests();
        env.attest(&release, "github", AMD64.1, &[option, value]).exits(2).fails_with(says);
        assert!(env.bed.registry.requests().is_empty(), "{option} {value} was asked about");
    }
    let attest =
        |system: &str, config: &str| env.attest_as(&release.reference, "github", system, config, &[]);
    attest("x86_64-darwin", &release.images[0].config_digest).exits(2).fails_with("not a platform");
    attest(AMD64.1, "sha256:aa").exits(2).fails_with("not a digest");
    attest("riscv64-linux", &release.images[0].config_digest)
        .exits(2)
        .fails_with("the index has no linux/riscv64");
    // The configuration of the other platform.
    env.bed.registry.clear_requests();
    attest(AMD64.1, &release.images[1].config_digest).exits(2).fails_with("an image for linux/arm64");
    assert!(env.bed.registry.writes().is_empty());
    // The narHash is not the one of `--result`.
    env.attest(&release, "github", AMD64.1, &["--result", "quorate.toml"])
        .exits(2)
        .fails_with("but `--result` has");
}

#[test]
fn malformed_keys() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let good = std::fs::read_to_string(env.path("github.key")).unwrap();
    for (content, says) in [
        (String::new(), "no `PRIVATE KEY` block"),
        ("\u{fffd}".to_owned(), "no `PRIVATE KEY` block"),
        (good.replace("PRIVATE", "ENCRYPTED PRIVATE"), "encrypted"),
        (good.replace("PRIVATE", "EC PRIVATE"), "SEC 1"),
        (std::fs::read_to_string(env.path("github.key.pub")).unwrap(), "public key"),
        (good.replace("MIGH", "MIGI"), "neither an ECDSA P-256 key"),
        (good.replace("MIGH", "!!!!"), "base64"),
    ] {
        assert_ne!(content, good);
        env.write("bad.key", content);
        env.bed.registry.clear_requests();
        env.attest(&release, "bad", AMD64.1, &[]).exits(2).fails_with(says);
        assert!(env.bed.registry.requests().is_empty());
        env.quorate(&["key", "public", "bad.key"]).exits(2).fails_with(says);
    }
    env.quorate(&["key", "generate", "github.key"]).exits(2).fails_with("exists already");
    assert_eq!(std::fs::read_to_string(env.path("github.key")).unwrap(), good, "the key was left alone");
    let public = env.quorate(&["key", "public", "github.key"]).exits(0);
    assert_eq!(public.stdout, std::fs::read_to_string(env.path("github.key.pub")).unwrap());
}

#[test]
fn malformed_and_foreign_trusted_roots() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let verify = ["verify", &release.reference, "--trusted-root", "bad.json", "-o", "json"];
    assert_refused(
        &env,
        &["verify", &release.reference, "--trusted-root", "absent.json"],
        3,
        "cannot read the trusted root",
    );
    for (bad, code) in [("", 2), ("{}", 2), ("[]", 2), ("{\"mediaType\":\"x\",\"tlogs\":[]}", 3)] {
        env.write("bad.json", bad);
        assert_refused(&env, &verify, code, "trusted root");
    }
    // With the trusted root of another instance, no vote counts.
    let other = TestEnv::start();
    env.write("bad.json", other.bed.trusted_root().to_string());
    let verdict = env.quorate(&verify).exits(1).json();
    assert_eq!(verdict["verdict"], "short");
    assert_eq!(quorate_support::describe_cell(&verdict, "linux/amd64", "github"), "rejected log-unknown");
    // A vote that would not count is not attached.
    env.bed.registry.clear_requests();
    env.attest(&release, "basement", AMD64.1, &["--trusted-root", "bad.json"])
        .exits(3)
        .fails_with("does not verify");
    assert!(env.bed.registry.writes().is_empty());
}

#[test]
fn malformed_bundles_are_ignored_with_a_reason() {
    for referrers in [true, false] {
        let env = TestEnv::new(quorate_bed::RegistryOptions { referrers, ..Default::default() });
        let release = env.assemble_candidate("git-1", "hello");
        let attached = env.attest(&release, "github", AMD64.1, &["-o", "json"]).exits(0).json();
        let carrier = attached["attached"]["manifest"].as_str().unwrap();
        let manifest = quorate_bed::client::get_manifest(&env.host(), "acme/app", carrier).unwrap().body;
        let manifest: serde_json::Value = serde_json::from_slice(&manifest).unwrap();
        let bundle = manifest["layers"][0]["data"].as_str().unwrap();
        let bundle = String::from_utf8(decode_base64(bundle)).unwrap();
        for (n, (from, to, reason)) in [
            ("v0.3", "v0.2", "bundle-version"),
            ("\"tlogEntries\"", "\"TlogEntries\"", "bundle-malformed"),
            ("\"dsseEnvelope\"", "\"x\":1,\"dsseEnvelope\"", "bundle-malformed"),
            ("application/vnd.in-toto+json", "application/json", "payload-type"),
            ("\"signatures\":[", "\"signatures\":[],\"x\":[", "bundle-malformed"),
        ]
        .into_iter()
        .enumerate()
        {
            let bad = bundle.replacen(from, to, 1);
            assert_ne!(bad, bundle, "{from} is not in the bundle");
            attach_bytes_as_bundle(&env, &manifest, bad.as_bytes(), n);
            let verdict = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(1).json();
            let reasons: Vec<&str> = verdict["ignored"]
                .as_array()
                .unwrap()
                .iter()
                .map(|i| i["reason"].as_str().unwrap())
                .collect();
            assert!(reasons.contains(&reason), "{from} → {to}: {reasons:?}");
            assert_eq!(
                quorate_support::describe_cell(&verdict, "linux/amd64", "github"),
                "counted",
                "the good one still counts"
            );
        }
    }
}

#[test]
fn a_wrong_size_refuses_the_image() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let body = |digest: &str| -> serde_json::Value {
        let found = quorate_bed::client::get_manifest(&env.host(), "acme/app", digest).unwrap().body;
        serde_json::from_slice(&found).unwrap()
    };
    let put = |reference: &str, kind: &str, bytes: &[u8]| {
        let put = quorate_bed::client::put_manifest(&env.host(), "acme/app", reference, kind, bytes);
        assert_eq!(put.unwrap(), 201);
    };
    let (mut index, mut image) = (body(&release.digest), body(&release.images[0].manifest_digest));
    image["config"]["size"] = (release.images[0].config.len() + 1).into();
    let image = image.to_string().into_bytes();
    let digest = quorate_bed::image::digest(&image);
    put(&digest, "application/vnd.oci.image.manifest.v1+json", &image);
    index["manifests"][0]["digest"] = digest.into();
    index["manifests"][0]["size"] = image.len().into();
    let index = index.to_string().into_bytes();
    put("untrue", "application/vnd.oci.image.index.v1+json", &index);
    let verdict = env.quorate(&["verify", &env.reference("untrue"), "-o", "json"]).exits(1).json();
    assert_eq!(verdict["refusals"][0]["reason"], "child-malformed");
    assert_eq!(verdict["verdict"], "refused");
}

#[test]
fn long_untrusted_text_is_shortened() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let long = "x".repeat(900_000);
    env.write("bundle.json", serde_json::json!({ "mediaType": long }).to_string());
    let verdict =
        env.quorate(&["verify", &release.reference, "--votes", "bundle.json", "-o", "json"]).exits(0).json();
    let ignored = &verdict["ignored"][0];
    assert_eq!(ignored["reason"], "bundle-version");
    let detail = ignored["detail"].as_str().unwrap();
    assert!(detail.starts_with("`mediaType` is \"xxx") && detail.len() < 1_100, "{} bytes", detail.len());

    let index = quorate_bed::client::get_manifest(&env.host(), "acme/app", &release.digest).unwrap().body;
    let mut index: serde_json::Value = serde_json::from_slice(&index).unwrap();
    index["manifests"][0]["mediaType"] = long.into();
    let bytes = index.to_string().into_bytes();
    let kind = "application/vnd.oci.image.index.v1+json";
    quorate_bed::client::put_manifest(&env.host(), "acme/app", "long", kind, &bytes).unwrap();
    let verdict = env.quorate(&["verify", &env.reference("long"), "-o", "json"]).exits(1).json();
    let refusal = &verdict["refusals"][0];
    assert_eq!(refusal["reason"], "index-nested");
    assert!(refusal["detail"].as_str().unwrap().len() < 1_100);
}

fn decode_base64(base64: &str) -> Vec<u8> {
    use base64::Engine as _;
    base64::engine::general_purpose::STANDARD.decode(base64).unwrap()
}

/// Attaches other bytes like a valid bundle: as a referrer, and under the next tag.
fn attach_bytes_as_bundle(env: &TestEnv, like: &serde_json::Value, bundle: &[u8], n: usize) {
    use base64::Engine as _;
    let digest = quorate_bed::image::digest(bundle);
    let host = env.host();
    let upload = quorate_bed::client::send(
        &host,
        "POST",
        &format!("/v2/acme/app/blobs/uploads/?digest={digest}"),
        &[],
        bundle,
    );
    assert!(upload.is_ok());
    let mut manifest = like.clone();
    manifest["layers"][0]["digest"] = digest.into();
    manifest["layers"][0]["size"] = bundle.len().into();
    manifest["layers"][0]["data"] = base64::engine::general_purpose::STANDARD.encode(bundle).into();
    let bytes = manifest.to_string().into_bytes();
    let subject = like["subject"]["digest"].as_str().unwrap().replace(':', "-");
    for reference in [quorate_bed::image::digest(&bytes), format!("{subject}.q-garnix.{n}")] {
        let put = quorate_bed::client::put_manifest(
            &host,
            "acme/app",
            &reference,
            "application/vnd.oci.image.manifest.v1+json",
            &bytes,
        );
        assert_eq!(put.unwrap(), 201);
    }
}

#[test]
fn assemble_refuses_unsuitable_images() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    env.push("git-1-arm64", "amd64", "mislabelled");
    env.push("git-1-aarch64-linux", "amd64", "mislabelled");
    env.push("plain", "arm64", "hello");
    env.push("twin", "arm64", "other");
    env.push("mips", "mips64le", "hello");
    let (amd64, target) = (env.reference("git-1-amd64"), env.reference("git-1"));
    for (sources, reason) in [
        (vec![env.reference("git-1-arm64")], "suffix-mismatch"),
        (vec![env.reference("git-1-aarch64-linux")], "suffix-mismatch"),
        (vec![env.reference("plain"), env.reference("twin")], "duplicate-platform"),
        (vec![amd64.clone(), amd64.clone()], "duplicate-digest"),
        (vec![env.reference("mips")], "platform-unknown"),
    ] {
        let mut arguments = vec!["assemble", &target];
        arguments.extend(sources.iter().map(String::as_str));
        assert_refused(&env, &arguments, 1, reason);
        arguments.extend(["-o", "json"]);
        assert_eq!(env.quorate(&arguments).exits(1).json()["reason"], reason);
    }
    assert_refused(&env, &["assemble", &target, &env.reference("absent")], 2, "there is no image");
    assert_refused(&env, &["assemble", &env.repository()], 2, "the command names no images for the index");
    assert_eq!(env.tag_digest("git-1"), None);
    let arm64 = env.reference("plain");
    env.quorate(&["assemble", &target, &amd64, &arm64]).exits(0);
    assert!(env.tag_digest("git-1").is_some());
}

#[test]
fn assemble_does_not_write_the_tags_of_releases() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    let source = env.reference("git-1-amd64");
    for tag in ["latest", "1.0.0", "v2"] {
        assert_refused(&env, &["assemble", &env.reference(tag), &source], 2, "does not write the tag");
        assert_eq!(env.tag_digest(tag), None);
    }
    // Without a policy, no rule reserves versions. `latest` is always refused.
    std::fs::remove_file(env.path("quorate.toml")).unwrap();
    let run = |tag: &str| {
        let target = env.reference(tag);
        let output =
            env.command(&["assemble", &target, &source]).env_remove("QUORATE_POLICY").output().unwrap();
        output.status.code()
    };
    assert_eq!(run("latest"), Some(2));
    assert_eq!(run("candidate"), Some(0));
}

#[test]
fn the_same_images_give_the_same_index() {
    let env = TestEnv::start();
    env.push("git-1-amd64", "amd64", "hello");
    env.push("git-1-arm64", "arm64", "hello");
    let (amd64, arm64) = (env.reference("git-1-amd64"), env.reference("git-1-arm64"));
    let digest = |sources: [&str; 2]| {
        let arguments = [
            "assemble",
            &env.repository(),
            sources[0],
            sources[1],
            "--annotation",
            "b=2",
            "--annotation",
            "a=1",
        ];
        let run = env.quorate(&arguments).exits(0);
        run.stdout.lines().next().unwrap().to_owned()
    };
    let first = digest([&amd64, &arm64]);
    for _ in 0..5 {
        assert_eq!(digest([&arm64, &amd64]), first);
    }
}

#[test]
fn a_registry_that_is_down() {
    let env = TestEnv::start();
    let closed = ClosedPort::reserve();
    let nobody = closed.host();
    let image = format!("{nobody}/acme/app:1");
    env.write_policy(env.policy_text(2).replace(&env.host(), &nobody));
    let run = env.quorate(&["verify", &image, "-o", "json"]).exits(3).fails_with("registry-unreachable");
    assert_eq!(run.json()["verdict"], serde_json::Value::Null);
    env.quorate(&["promote", &image, "--tag", "latest"]).exits(3).fails_with("registry-unreachable");
}

#[test]
fn wrong_answers_for_the_index_move_no_tag() {
    check_wrong_answers(|_| "/manifests/git-1".to_owned());
}

#[test]
fn wrong_answers_for_a_manifest_move_no_tag() {
    check_wrong_answers(|image| format!("/manifests/{}", image.manifest_digest));
}

#[test]
fn wrong_answers_for_a_config_move_no_tag() {
    check_wrong_answers(|image| format!("/blobs/{}", image.config_digest));
}

#[test]
fn wrong_answers_for_the_referrers_move_no_tag() {
    check_wrong_answers(|_| "/referrers/".to_owned());
}

/// Promotes an approved release with each kind of wrong answer for one path of the registry.
fn check_wrong_answers(choose_path: fn(&Image) -> String) {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    let path = choose_path(&release.images[0]);
    for (name, action) in [
        ("500", FaultAction::Status(CannedResponse::status(500))),
        ("503", FaultAction::Status(CannedResponse::status(503).header("retry-after", "1"))),
        ("429", FaultAction::Status(CannedResponse::status(429))),
        ("403", FaultAction::Status(CannedResponse::status(403))),
        ("half a body", FaultAction::HalfBody),
        ("truncated", FaultAction::Truncate),
        ("other bytes", FaultAction::Replace(b"{\"schemaVersion\":2}".to_vec())),
        ("reset", FaultAction::Reset),
    ] {
        env.bed.registry.clear_faults();
        env.bed.registry.clear_requests();
        env.bed.registry.add_fault(Fault::new(action).method("GET").path(&path));
        let run =
            env.quorate(&["promote", &release.reference, "--tag", "latest", "--timeout", "4s", "-o", "json"]);
        assert!(matches!(run.code, 1 | 3), "{path} {name}: exit {}: {}", run.code, run.stderr);
        assert_ne!(run.json()["verdict"], "met", "{path} {name}");
        assert!(env.bed.registry.writes().is_empty(), "{path} {name}: something was written");
        assert_eq!(env.tag_digest("latest"), None);
        // A refusal needs a wrong answer that will not change.
        if run.code == 1 {
            assert_eq!((path.as_str(), name), ("/manifests/git-1", "other bytes"), "{}", run.stdout);
        }
    }
    env.bed.registry.clear_faults();
    env.quorate(&["promote", &release.reference, "--tag", "latest"]).exits(0);
}

#[test]
fn html_instead_of_a_registry() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    env.bed.registry.add_fault(Fault::new(FaultAction::Html).method("GET").path("/manifests/"));
    let run =
        env.quorate(&["verify", &release.reference, "-o", "json"]).exits(3).fails_with("registry-malformed");
    assert_eq!(run.json()["verdict"], serde_json::Value::Null);
    env.bed.registry.clear_faults();
    env.quorate(&["verify", &release.reference]).exits(0);
}

#[test]
fn services_that_fail_leave_nothing_half_done() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let attest = || {
        env.bed.registry.clear_requests();
        // Otherwise, this run would complete the vote of an earlier run.
        let _ = std::fs::remove_dir_all(env.path(".local"));
        env.attest(&release, "github", ARM64.1, &["-o", "json"])
    };
    for fault in [Fault::status(500), Fault::status(400), Fault::new(FaultAction::Html)] {
        env.bed.log.add_fault(fault);
        attest().exits(3);
        assert!(env.bed.registry.writes().is_empty());
        env.bed.log.clear_faults();
    }
    for fault in [Fault::status(500), Fault::status(400), Fault::new(FaultAction::Html)] {
        env.bed.tsa.add_fault(fault);
        attest().exits(3);
        assert!(env.bed.registry.writes().is_empty());
        env.bed.tsa.clear_faults();
    }
    // The log has the entry, but the answer is lost: the entry is read from the tiles of the log.
    env.bed.log.add_fault(Fault::new(FaultAction::AfterWriteStatus(CannedResponse::status(502))).times(1));
    let logged = env.bed.log.size();
    attest().exits(0);
    assert_eq!(env.bed.log.size(), logged + 1);
}

#[test]
fn a_key_that_is_given_instead_of_its_file_is_not_printed() {
    let env = TestEnv::start();
    let image = env.push("git-1-amd64", "amd64", "hello");
    let secret = "-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMG\n-----END PRIVATE KEY-----\n";
    let arguments = [
        "--platform",
        "x86_64-linux",
        "--config-digest",
        &image.config_digest,
        "--nar-hash",
        quorate_support::NAR_HASH,
        "--commit",
        quorate_support::COMMIT,
        "--sequence",
        "1",
    ];
    let reference = env.reference("git-1-amd64");
    let arguments = [&["attest", &reference, "--builder", "github"][..], &arguments].concat();
    let run = env.quorate_with(&arguments, &[("QUORATE_KEY", secret)]);
    assert!(!run.stderr.contains("MIGHAg"), "{}", run.stderr);
    run.exits(2).fails_with("`--key` contains a private key");
    let help = env.quorate_with(&["attest", "--help"], &[("QUORATE_KEY", secret)]).exits(0);
    assert!(!help.stdout.contains("MIGHAg"), "{}", help.stdout);
    let bystander = Bystander::start();
    let service =
        ["--key", "github.key", "--rekor-url", &format!("https://user:hidden@{}", bystander.host())];
    let run = env.quorate(&[&arguments[..], &service].concat());
    assert!(!run.stderr.contains("hidden"), "{}", run.stderr);
    run.exits(2).fails_with("contains a login");
    bystander.assert_not_contacted();
}
