//! `verify` of one image or several, on all platforms or some, and without a network.

use std::fs;
use std::time::{Duration, SystemTime};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_bed::image::{self, Image};
use quorate_bed::{ClosedPort, Fault, client};
use quorate_support::{AMD64, ARM64, Release, TestEnv, describe_cell};
use serde_json::json;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

fn by_digest(env: &TestEnv, release: &Release) -> String {
    format!("{}@{}", env.repository(), release.digest)
}

#[test]
fn a_tag_is_resolved_once_and_named() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    let run = env.quorate(&["verify", &release.reference]).exits(0);
    let headline = run.stdout.lines().next().unwrap();
    assert_eq!(run.stdout.matches(&release.digest).count(), 1, "{}", run.stdout);
    assert_eq!(headline, format!("✓ approved  {}", by_digest(&env, &release)));
    let document = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(0).json();
    assert_eq!((&document["tag"], &document["notes"]), (&"git-1".into(), &serde_json::json!([])));
    env.bed.registry.clear_requests();
    let document = env.quorate(&["verify", &by_digest(&env, &release), "-o", "json"]).exits(0).json();
    assert!(document["tag"].is_null());
    assert!(env.bed.registry.requests().iter().all(|request| !request.path.contains("git-1")));
}

#[test]
fn the_most_severe_result_of_several_images_counts() {
    let env = TestEnv::start();
    let (good, short) = (env.assemble_candidate("git-1", "hello"), env.assemble_candidate("git-2", "other"));
    env.attest_all(&good, &TWO_BUILDERS);
    let (good, short) = (good.reference, short.reference);
    let closed = ClosedPort::reserve();
    let (absent, elsewhere) = (env.reference("absent"), format!("{}/acme/app:1", closed.host()));
    let run = |images: &[&str], code: i32| {
        let arguments = [&["verify", "-o", "json"], images].concat();
        env.quorate(&arguments).exits(code).json()
    };
    let met = run(&[&good, &good], 0);
    assert_eq!(met["verdict"], "met");
    assert_eq!(met["images"][1]["reference"], good.as_str());
    assert_eq!(met["images"][1]["result"], env.quorate(&["verify", &good, "-o", "json"]).json());
    // A refusal outweighs errors: repeating the command does not change it.
    for (images, code, verdict) in [
        (vec![&good, &short], 1, Some("short")),
        (vec![&short, &absent, &elsewhere, &good], 1, Some("short")),
        (vec![&good, &elsewhere, &absent], 2, None),
        (vec![&elsewhere, &good], 3, None),
    ] {
        let images: Vec<&str> = images.into_iter().map(String::as_str).collect();
        let document = run(&images, code);
        assert_eq!(document["verdict"].as_str(), verdict, "{images:?}");
        assert_eq!(document["images"].as_array().unwrap().len(), images.len());
        for (at, image) in images.iter().enumerate() {
            let one = &document["images"][at];
            assert_eq!(
                (one["reference"].as_str(), one["result"]["verdict"] == "met"),
                (Some(*image), *image == good)
            );
        }
    }
    let text =
        env.quorate(&["verify", &good, &short, &absent]).exits(1).fails_with("votes are missing").stdout;
    assert!(
        text.contains("✓ approved")
            && text.contains("✗ refused: votes are missing")
            && text.contains("✗ undecided"),
        "{text}"
    );
}

#[test]
fn only_requested_platforms_need_the_quorum() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for builder in TWO_BUILDERS {
        env.attest(&release, builder, AMD64.1, &[]).exits(0);
    }
    let verify = |platform: &str, code: i32| {
        env.quorate(&["verify", &release.reference, "--platform", platform, "-o", "json"]).exits(code).json()
    };
    env.quorate(&["verify", &release.reference]).exits(1);
    let met = verify("linux/amd64", 0);
    assert_eq!(met["platforms"].as_array().unwrap().len(), 1);
    assert_eq!(met["platforms"][0]["platform"], "linux/amd64");
    assert_eq!(verify("linux/arm64", 1)["verdict"], "short");
    assert_eq!(verify("linux/amd64,linux/arm64", 1)["verdict"], "short");
    let absent = verify("linux/riscv64", 1);
    assert_eq!(absent["refusals"][0]["reason"], "platform-missing");

    // A dissent about one platform applies to the whole release.
    let other = quorate_support::build_image("arm64", "something else");
    env.attest_as(&release.reference, "basement", ARM64.1, &other.config_digest, &["--record-dissent"])
        .exits(0);
    let refused = verify("linux/amd64", 1);
    assert_eq!(refused["verdict"], "dissent");
    assert_eq!(describe_cell(&refused, "linux/arm64", "basement"), "dissent signed-dissent");
    // `promote` has no such option: a tag needs the quorum on all platforms.
    env.quorate(&["promote", &release.reference, "--tag", "latest", "--platform", "linux/amd64"]).exits(2);
}

/// Writes the release to a layout, and the bundles of these builders to a folder.
fn write_to_disk(env: &TestEnv, builders: &[&str]) -> (Release, String) {
    let release = env.assemble_candidate("git-1", "hello");
    fs::create_dir(env.path("bundles")).unwrap();
    for builder in builders {
        for (architecture, system) in [AMD64, ARM64] {
            let file = format!("bundles/{builder}-{architecture}.json");
            env.attest(&release, builder, system, &["--vote-out", &file, "--no-attach"]).exits(0);
        }
    }
    let [amd64, arm64] = ["amd64", "arm64"].map(|name| env.reference(&format!("git-1-{name}")));
    env.quorate(&["assemble", "oci:layout:git-1", &amd64, &arm64]).exits(0);
    let reference = by_digest(env, &release);
    (release, reference)
}

#[test]
fn a_layout_and_bundles_are_judged_without_a_network() {
    let env = TestEnv::start();
    let (release, image) = write_to_disk(&env, &TWO_BUILDERS);
    env.bed.registry.clear_requests();
    let offline = ["--layout", "layout", "-o", "json"];
    let run = |image: &str, more: &[&str]| env.quorate(&[&["verify", image], &offline[..], more].concat());
    let met = run(&image, &["--votes", "bundles"]).exits(0).json();
    assert_eq!((&met["verdict"], &met["notes"][0]["code"]), (&"met".into(), &"files-alone".into()));
    assert_eq!(run(&release.reference, &["--votes", "bundles"]).exits(0).json()["tag"], "git-1");
    // arm64 lacks a vote. A repeated bundle counts once.
    let some = "bundles/github-amd64.json,bundles/garnix-amd64.json,bundles/github-arm64.json,bundles/github-arm64.json";
    assert_eq!(run(&image, &["--votes", some]).exits(1).json()["verdict"], "short");
    assert_eq!(run(&image, &[]).exits(1).json()["verdict"], "short");
    run(&env.reference("absent"), &["--votes", "bundles"]).exits(2).fails_with("there is no image");
    // The name in the layout may also be the whole reference.
    let index = fs::read_to_string(env.path("layout/index.json")).unwrap();
    let whole = index.replace("\"git-1\"", &format!("\"{}\"", release.reference));
    assert_ne!(index, whole);
    env.write("layout/index.json", whole);
    run(&release.reference, &["--votes", "bundles"]).exits(0);
    assert!(env.bed.registry.requests().is_empty(), "the registry was not asked");
    env.quorate(&["verify", &image, "--layout", "bundles"]).exits(2).fails_with("not an OCI image layout");
}

#[test]
fn bundles_from_files_count_in_addition_to_the_registry() {
    let env = TestEnv::start();
    let (release, image) = write_to_disk(&env, &["garnix"]);
    env.attest_all(&release, &["github"]);
    let run = |more: &[&str]| env.quorate(&[&["verify", &image, "-o", "json"], more].concat());
    assert_eq!(run(&[]).exits(1).json()["verdict"], "short");
    let met = run(&["--votes", "bundles"]).exits(0).json();
    assert_eq!((&met["verdict"], &met["notes"]), (&"met".into(), &serde_json::json!([])));
    // A file that is not a bundle is reported and does not count.
    env.write("junk.json", "{}");
    let junk = run(&["--votes", "junk.json"]).exits(1).json();
    assert_eq!(junk["ignored"][0]["reason"], "bundle-version");
    // Text from a file cannot forge a line of the output.
    for forged in [r#"{"x\n✓ approved  forged":1}"#, r#"{"mediaType":"x\n✓ approved  forged"}"#] {
        env.write("forged.json", forged);
        let told = env.quorate(&["verify", &image, "--votes", "forged.json"]).exits(1).stdout;
        assert!(told.contains("ignored") && !told.contains("\n✓"), "{told}");
    }
    fs::create_dir(env.path("empty")).unwrap();
    run(&["--votes", "empty"]).exits(2).fails_with("has no bundle");
    run(&["--votes", "absent.json"]).exits(2).fails_with("cannot read");
    // Files do not make up for a registry error.
    env.bed.registry.add_fault(Fault::status(500).method("GET").path("/referrers/"));
    run(&["--votes", "bundles", "--timeout", "3s"]).exits(3);
}

#[test]
fn votes_count_only_if_they_are_older_than_a_revocation() {
    let env = TestEnv::start();
    let (before, after) =
        (env.assemble_candidate("git-1", "hello"), env.assemble_candidate("git-2", "later"));
    let hour = Duration::from_secs(3600);
    env.bed.tsa.set_time(Some(SystemTime::now() - 2 * hour));
    env.attest_all(&before, &["basement"]);
    env.bed.tsa.set_time(None);
    env.attest_all(&after, &["basement"]);
    for release in [&before, &after] {
        env.attest_all(release, &["github"]);
    }
    let judged = |release: &Release, code: i32| {
        let document = env.quorate(&["verify", &release.reference, "-o", "json"]).exits(code).json();
        describe_cell(&document, "linux/amd64", "basement")
    };
    for release in [&before, &after] {
        assert_eq!(judged(release, 0), "counted");
    }
    let from = Timestamp::try_from(SystemTime::now() - hour).unwrap().strftime("%Y-%m-%dT%H:%M:%SZ");
    let revoked = format!("operator = \"Acme\"\nrevoked = {{ from = {from} }}\n");
    env.write_policy(env.policy_text(2).replace("operator = \"Acme\"\n", &revoked));
    assert_eq!(judged(&before, 0), "counted");
    assert_eq!(judged(&after, 1), "rejected key-revoked");
    // An attacker with the revoked key can repeat the earlier vote. This changes nothing.
    env.attest_platforms(&before, "basement", &["--again"]).exits(0);
    assert_eq!(judged(&before, 0), "counted");
}

/// Attaches a megabyte of junk in the form of a bundle.
fn attach_junk(env: &TestEnv, subject: &Image, n: usize) {
    let junk = format!("{n:02}").into_bytes().repeat(500_000);
    let blob = |bytes: &[u8], media_type: &str| {
        let digest = image::digest(bytes);
        let upload = format!("/v2/acme/app/blobs/uploads/?digest={digest}");
        assert_eq!(client::send(&env.host(), "POST", &upload, &[], bytes).unwrap().status, 201);
        json!({ "mediaType": media_type, "digest": digest, "size": bytes.len() })
    };
    let bundle = "application/vnd.dev.sigstore.bundle.v0.3+json";
    let mut layer = blob(&junk, bundle);
    layer["data"] = STANDARD.encode(&junk).into();
    let manifest = json!({
        "schemaVersion": 2, "mediaType": image::MANIFEST, "artifactType": bundle,
        "config": blob(b"{}", "application/vnd.oci.empty.v1+json"), "layers": [layer],
        "subject": { "mediaType": image::MANIFEST, "digest": subject.manifest_digest, "size": subject.manifest.len() },
    });
    let manifest = manifest.to_string().into_bytes();
    let put =
        client::put_manifest(&env.host(), "acme/app", &image::digest(&manifest), image::MANIFEST, &manifest);
    assert_eq!(put.unwrap(), 201);
}

#[test]
fn attachments_of_one_image_use_no_memory_of_another() {
    let env = TestEnv::start();
    let full = [("git-1", "1"), ("git-2", "2"), ("git-3", "3")].map(|(name, sequence)| {
        let release = env.approved_candidate(name, sequence);
        (0..9).for_each(|n| attach_junk(&env, &release.images[0], n));
        by_digest(&env, &release)
    });
    for image in &full {
        env.quorate(&["verify", image]).exits(0);
    }
    let small = by_digest(&env, &env.approved_candidate("git-4", "4"));
    let mut all = vec!["verify", "-o", "json"];
    all.extend(full.iter().chain([&small]).map(String::as_str));
    let document = env.quorate(&all).exits(0).json();
    assert_eq!(document["verdict"], "met");
}

#[test]
fn a_table_of_ten_builders_fits_a_terminal() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let mut policy = env.policy_text(2);
    for number in 4..=10 {
        let (name, key) = (format!("rebuilder-{number}"), format!("{number}.key"));
        env.quorate(&["key", "generate", &key]).exits(0);
        let builder =
            format!("\n[[builder]]\nname = \"{name}\"\noperator = \"{name}\"\nkey = \"{key}.pub\"\n");
        policy.push_str(&builder);
    }
    let table = |policy: &str| {
        env.write_policy(policy);
        let output = env.quorate(&["verify", &release.reference]).exits(1).stdout;
        let from = output.find("\nplatform ").unwrap_or_else(|| panic!("{output}"));
        output[from + 1..].to_owned()
    };
    let shown = table(&policy);
    assert!(
        shown.starts_with(
            "platform      linux/amd64   linux/arm64\nvotes         1 (2 needed)  1 (2 needed)\n"
        ),
        "{shown}"
    );
    assert!(shown.contains("\ngithub        ✓ counted     ✓ counted\n"), "{shown}");
    assert!(shown.contains("\nrebuilder-10  · missing     · missing\n"), "{shown}");

    // Platforms that do not fit get a second table. Each platform appears once.
    let more = ["386", "arm/v7", "ppc64le", "riscv64", "s390x"].map(|name| format!("linux/{name}"));
    let all = format!("\"linux/arm64\", \"{}\"", more.join("\", \""));
    let shown = table(&policy.replace("\"linux/arm64\"", &all));
    assert!(shown.lines().all(|line| line.chars().count() <= 80), "{shown}");
    for platform in more.iter().map(String::as_str).chain(["linux/amd64", "linux/arm64"]) {
        assert_eq!(shown.matches(platform).count(), 1, "{platform}: {shown}");
    }
    assert_eq!(shown.matches("\nrebuilder-10 ").count(), 2, "{shown}");
}

#[test]
fn the_policy_in_the_current_folder_judges_no_image() {
    let env = TestEnv::start();
    let release = env.approved_candidate("git-1", "1");
    let verify = |options: &[&str]| {
        let mut command = env.command(&[&["verify", &release.reference], options].concat());
        quorate_support::ProgramOutput::from_command(command.env_remove("QUORATE_POLICY"))
    };

    verify(&[]).exits(2).fails_with("`--policy FILE` must be given");
    verify(&["--policy", "quorate.toml"]).exits(0);
}

#[test]
fn a_vote_from_the_future_leads_to_the_clock() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    let checks = [&["verify", &release.reference][..], &["promote", &release.reference, "--tag", "1.0.0"]];
    for check in checks {
        assert!(!env.quorate(check).exits(1).stderr.contains("clock"));
    }

    env.bed.tsa.set_time(Some(std::time::SystemTime::now() + std::time::Duration::from_secs(3600)));
    env.attest_all(&release, &["garnix"]);
    for check in checks {
        env.quorate(check).exits(1).fails_with("check the clock");
    }
}
