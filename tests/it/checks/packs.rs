//! Offline bundles: they give the same verdict as the registry, and changed ones never a better one.

use std::collections::BTreeMap;
use std::fs;

use quorate_bed::image::Image;
use quorate_bed::{Fault, RegistryOptions, client};
use quorate_support::{AMD64, ARM64, Release, TestEnv};
use quorate_types::oci::media_type;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use serde_json::{Value, json};

use super::page_cases::record_case;

const TWO_BUILDERS: [&str; 2] = ["github", "garnix"];

/// A release that two builders attest, its reference by digest, and its offline bundle in `pack.json`.
fn pack_release(env: &TestEnv) -> (Release, String) {
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    let image = format!("{}@{}", env.repository(), release.digest);
    let document = env.quorate(&["pack", &image, "--out", "pack.json", "-o", "json"]).exits(0).json();
    assert_eq!((&document["outcome"], &document["pack"]["bundles"]), (&"packed".into(), &4.into()));
    (release, image)
}

fn verify(env: &TestEnv, image: &str, pack: &str, more: &[&str]) -> quorate_support::ProgramOutput {
    record_case(env, image, pack, "quorate.toml");
    env.quorate(&[&["verify", image, "--offline-bundle", pack, "-o", "json"], more].concat())
}

/// How good a verdict is. An image that cannot be judged is as bad as the worst verdict.
fn verdict_rank(document: &Value) -> usize {
    let words = ["refused", "equivocation", "dissent", "short", "met"];
    document["verdict"].as_str().map_or(0, |word| words.iter().position(|w| *w == word).unwrap())
}

#[test]
fn an_offline_bundle_gives_the_verdict_of_the_registry() {
    for referrers in [true, false] {
        let env = TestEnv::new(RegistryOptions { referrers, ..Default::default() });
        let (release, image) = pack_release(&env);
        // A dissent that the policy waives is part of the offline bundle.
        let other = quorate_support::build_image("amd64", "something else");
        let arguments = ["--record-dissent", "--vote-out", "dissent.json", "-o", "json"];
        env.attest_as(&release.reference, "basement", AMD64.1, &other.config_digest, &arguments).exits(0);
        let dissent = env.quorate(&["verify", &image, "-o", "json"]).exits(1).json();
        let row = &dissent["platforms"][0]["cells"];
        let cell = row.as_array().unwrap().iter().find(|cell| cell["builder"] == "basement").unwrap();
        let statement = cell["statements"][0].as_str().unwrap();
        let waived = format!(
            "{}\n[[waive]]\nstatement = \"{statement}\"\nreason = \"a disk\"\nuntil = 2100-01-01T00:00:00Z\n",
            env.policy_text(2)
        );
        env.write("waived.toml", waived);
        let arguments =
            ["pack", &image, "--policy", "waived.toml", "--out", "pack.json", "--attach", "-o", "json"];
        let made = env.quorate(&arguments).exits(0).json();
        assert_eq!(made["pack"]["bundles"], 5);
        let tag = made["pack"]["tag"].as_str().unwrap();
        assert_eq!(tag, format!("{}.q-pack", release.digest.replace(':', "-")));
        let attached = client::get_manifest(&env.host(), "acme/app", tag).unwrap();
        assert_eq!(attached.body, fs::read(env.path("pack.json")).unwrap(), "one pack, in both places");
        let again = env.quorate(&arguments).exits(0).json();
        assert_eq!(again["pack"], made["pack"], "the same evidence gives the same pack");

        // The registry and the offline bundle give the same verdict: with a waiver, without
        // one, and with stricter options.
        for (more, verdict) in [
            (&["--policy", "waived.toml"][..], "met"),
            (&[], "dissent"),
            (&["--policy", "waived.toml", "--quorum", "3"], "short"),
            (&["--policy", "waived.toml", "--expect-commit", quorate_support::OTHER_COMMIT], "short"),
            (&["--policy", "waived.toml", "--platform", "linux/arm64"], "met"),
        ] {
            let online = env.quorate(&[&["verify", &image, "-o", "json"], more].concat()).json();
            assert_eq!(online["verdict"], verdict);
            env.bed.registry.clear_requests();
            let mut offline = verify(&env, &image, "pack.json", more).json();
            assert!(env.bed.registry.requests().is_empty(), "no network");
            let attached = [&["verify", &image, "--votes-in", "offline-bundle", "-o", "json"], more].concat();
            assert_eq!(env.quorate(&attached).json(), offline);
            // Only the note that other votes may exist is different.
            let alone = offline["notes"].as_array_mut().unwrap().remove(0);
            assert_eq!(alone["code"], "pack-alone");
            assert_eq!(offline.to_string(), online.to_string());
        }
    }
}

/// Random sets of votes, dissents and rejected bundles give the same verdict in an offline bundle and
/// next to the image in the registry.
#[test]
fn random_votes_have_the_same_verdict_in_an_offline_bundle() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    let image = format!("{}@{}", env.repository(), release.digest);
    env.write_policy(env.policy_text(1));
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    let mut signed: Vec<Vec<u8>> = Vec::new();
    let mut sign = |builder: &str, system: &str, config: &str, more: &[&str]| {
        let file = format!("{}.json", signed.len());
        let arguments = [&["--no-attach", "--vote-out", &file], more].concat();
        env.attest_as(&release.reference, builder, system, config, &arguments).exits(0);
        signed.push(fs::read(env.path(&file)).unwrap());
    };
    let [amd64, arm64] = [0, 1].map(|n| release.images[n].config_digest.as_str());
    for builder in ["github", "garnix", "basement"] {
        sign(builder, AMD64.1, amd64, &[]);
        sign(builder, ARM64.1, arm64, &[]);
    }
    sign("github", AMD64.1, amd64, &[]);
    sign("stranger", AMD64.1, amd64, &[]);
    sign("basement", ARM64.1, arm64, &["--commit", quorate_support::OTHER_COMMIT]);
    let other = format!("sha256:{}", "1".repeat(64));
    sign("garnix", ARM64.1, arm64, &["--nar-hash", &other]);
    sign("basement", AMD64.1, &other, &["--record-dissent"]);
    // An equal signature in other bytes, and a file that is not a bundle.
    signed.extend([[&signed[0][..], b"\n"].concat(), b"{}".to_vec()]);
    for (n, bundle) in signed.iter().enumerate() {
        env.write(&format!("{n}.json"), bundle);
    }

    let index = client::get_manifest(&env.host(), "acme/app", &release.digest).unwrap();
    let mut whole = ImageParts::from_root(media_type::INDEX, index.body);
    for Image { manifest, config, .. } in &release.images {
        for (media_type, bytes) in [(media_type::MANIFEST, manifest), (media_type::CONFIG, config)] {
            whole.add_child(ImagePart { media_type: media_type.to_owned(), bytes: bytes.clone() });
        }
    }
    // Pseudo-random numbers, which are equal in each run (splitmix64).
    let mut state = 0_u64;
    let mut below = |n: u64| {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (z ^ (z >> 31)) % n
    };
    let mut seen = BTreeMap::new();
    for case in 0..60 {
        let (quorum, likely) = ((1 + below(3)).to_string(), 1 + below(9));
        // Contradictions are rarer, because they would decide most verdicts.
        let chosen: Vec<usize> = (0..signed.len())
            .filter(|n| below(10) < likely && (!(9..11).contains(n) || below(3) == 0))
            .collect();
        let mut parts = whole.clone();
        for n in &chosen {
            parts.add_bundle(signed[*n].clone());
        }
        env.write("case.json", parts.to_offline_bundle().unwrap().bytes());
        let files: Vec<String> = chosen.iter().map(|n| format!("{n}.json")).collect();
        let mut online = vec!["verify", &image, "-o", "json", "--quorum", &quorum];
        online.extend(files.iter().flat_map(|file| ["--votes", file]));
        let online = env.quorate(&online);
        env.bed.registry.clear_requests();
        let offline = verify(&env, &image, "case.json", &["--quorum", &quorum]);
        assert!(env.bed.registry.requests().is_empty(), "no network");
        assert_eq!(offline.code, online.code, "case {case}: {chosen:?}");
        let (online, mut offline) = (online.json(), offline.json());
        assert_eq!(offline["notes"].as_array_mut().unwrap().remove(0)["code"], "pack-alone");
        assert_eq!(offline.to_string(), online.to_string(), "case {case}: {chosen:?}");
        *seen.entry(online["verdict"].as_str().unwrap().to_owned()).or_insert(0) += 1;
    }
    assert!(
        seen.len() == 4 && seen.values().all(|times| *times > 3),
        "every verdict is among them: {seen:?}"
    );
}

#[test]
fn a_refused_release_is_not_packed() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &["github"]);
    env.bed.registry.clear_requests();
    let run = env.quorate(&["pack", &release.reference, "--out", "pack.json", "--attach", "-o", "json"]);
    let document = run.exits(1).fails_with("1 vote is missing").json();
    assert_eq!((&document["outcome"], &document["verdict"]), (&"refused".into(), &"short".into()));
    assert!(!env.path("pack.json").exists());
    assert!(env.bed.registry.writes().is_empty());
    env.attest_all(&release, &["garnix"]);
    env.quorate(&["pack", &release.reference, "--out", "pack.json", "--attach"]).exits(0);
    assert!(env.path("pack.json").exists());
    env.quorate(&["pack", &release.reference]).exits(2);
}

#[test]
fn bundles_of_unknown_signers_are_left_out() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    env.attest_all(&release, &TWO_BUILDERS);
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);
    env.attest(&release, "stranger", AMD64.1, &[]).exits(0);
    let image = format!("{}@{}", env.repository(), release.digest);
    let made = env.quorate(&["pack", &image, "--out", "pack.json", "-o", "json"]).exits(0).json();
    assert_eq!(made["pack"]["bundles"], 4);
    assert_eq!(verify(&env, &image, "pack.json", &[]).exits(0).json()["ignored"], json!([]));
}

/// A part that is removed, altered or moved to another image never improves the verdict. Without a vote of an
/// exact quorum, the quorum is not met.
#[test]
fn a_changed_offline_bundle_never_improves_the_verdict() {
    let env = TestEnv::start();
    let (release, image) = pack_release(&env);
    let pack: Value = serde_json::from_slice(&fs::read(env.path("pack.json")).unwrap()).unwrap();
    let whole = verify(&env, &image, "pack.json", &[]).exits(0).json();
    // A release that lacks one vote. No change approves it.
    let mut short = pack.clone();
    let layers = short["layers"].as_array_mut().unwrap();
    let vote =
        layers.iter().rposition(|layer| layer["mediaType"].as_str().unwrap().contains("sigstore")).unwrap();
    layers.remove(vote);
    env.write("short.json", short.to_string());
    assert_eq!(verify(&env, &image, "short.json", &[]).exits(1).json()["verdict"], "short");

    for (of, best) in [(&pack, &whole), (&short, &json!({ "verdict": "short" }))] {
        let parts = of["layers"].as_array().unwrap().len();
        for at in 0..parts {
            let kind = of["layers"][at]["mediaType"].as_str().unwrap().to_owned();
            let check = |what: &str, changed: &Value| {
                env.write("changed.json", changed.to_string());
                let run = verify(&env, &image, "changed.json", &[]);
                let found = run.json();
                assert!(verdict_rank(&found) <= verdict_rank(best), "{what} {kind}: {found}");
                assert_eq!(run.code == 0, found["verdict"] == "met");
                found
            };
            let mut changed = of.clone();
            changed["layers"].as_array_mut().unwrap().remove(at);
            let found = check("without", &changed);
            if kind.contains("sigstore") {
                assert_eq!(found["verdict"], "short");
            } else if at > 0 {
                assert_eq!(found["refusals"][0]["reason"], "child-absent", "without {kind}");
            } else {
                assert!(found["error"]["message"].as_str().unwrap().contains("pack-incomplete"));
            }
            // A repeated part changes nothing.
            let mut changed = of.clone();
            let part = of["layers"][at].clone();
            changed["layers"].as_array_mut().unwrap().push(part);
            assert_eq!(check("twice", &changed)["verdict"], best["verdict"]);
            // A part with another media type.
            let mut changed = of.clone();
            changed["layers"][at]["mediaType"] = "application/octet-stream".into();
            check("another type of", &changed);
            // Other bytes under the same digest.
            let mut changed = of.clone();
            let data = changed["layers"][at]["data"].as_str().unwrap();
            let other = if data.starts_with('e') { "Z" } else { "e" };
            changed["layers"][at]["data"] = format!("{other}{}", &data[1..]).into();
            let found = check("altered", &changed);
            assert!(found["error"]["message"].as_str().unwrap().contains("pack-malformed"));
            // A part without its content.
            let mut changed = of.clone();
            changed["layers"][at].as_object_mut().unwrap().remove("data");
            let found = check("only the name of", &changed);
            assert!(found["error"]["message"].as_str().unwrap().contains("pack-incomplete"));
        }
    }

    // Votes on another release do not count.
    let other = env.assemble_candidate("git-2", "other");
    for builder in ["github", "garnix", "basement"] {
        env.attest_platforms(&other, builder, &["--commit", quorate_support::OTHER_COMMIT]).exits(0);
    }
    let other = format!("{}@{}", env.repository(), other.digest);
    env.quorate(&["pack", &other, "--out", "other.json", "--attach"]).exits(0);
    let foreign: Value = serde_json::from_slice(&fs::read(env.path("other.json")).unwrap()).unwrap();
    let mut mixed = short.clone();
    mixed["layers"].as_array_mut().unwrap().extend(foreign["layers"].as_array().unwrap().iter().cloned());
    env.write("mixed.json", mixed.to_string());
    assert_eq!(verify(&env, &image, "mixed.json", &[]).exits(1).json()["verdict"], "short");
    let amd64 = &release.images[0].config_digest;
    assert!(pack.to_string().contains(amd64), "configurations are part of it");
}

#[test]
fn an_offline_bundle_is_only_for_its_image() {
    let env = TestEnv::start();
    let (_, image) = pack_release(&env);
    verify(&env, &image, "pack.json", &[]).exits(0);
    verify(&env, &env.reference("git-1"), "pack.json", &[])
        .exits(2)
        .fails_with("cannot be resolved without a network");
    let other = format!("{}@sha256:{}", env.repository(), "0".repeat(64));
    verify(&env, &other, "pack.json", &[]).exits(2).fails_with("the offline bundle is of");
    // In the name of another repository, these are votes on another image.
    let elsewhere = image.replace("/acme/app@", "/acme/other@");
    env.write("other.toml", env.policy_text(2).replace("/acme/app", "/acme/other"));
    let refused = verify(&env, &elsewhere, "pack.json", &["--policy", "other.toml"]).exits(1).json();
    assert_eq!(refused["verdict"], "short");
    assert_eq!(quorate_support::describe_cell(&refused, "linux/amd64", "github"), "rejected name-mismatch");
    env.quorate(&["verify", &image, &image, "--offline-bundle", "pack.json"])
        .exits(2)
        .fails_with("contains one image");
    env.quorate(&["verify", &image, "--offline-bundle", "pack.json", "--layout", "."]).exits(2);
}

#[test]
fn malformed_offline_bundles_are_refused() {
    let env = TestEnv::start();
    let (_, image) = pack_release(&env);
    let good = fs::read_to_string(env.path("pack.json")).unwrap();
    let refused = |bad: String, reason: &str| {
        env.write("bad.json", bad);
        let document = verify(&env, &image, "bad.json", &[]).exits(2).fails_with(reason).json();
        assert!(document["verdict"].is_null());
    };
    refused(String::new(), "pack-malformed");
    refused("{}".to_owned(), "pack-malformed");
    refused(good.replacen("\"layers\":", "\"layers\":[],\"layers\":", 1), "pack-malformed");
    refused(good.replacen("\"layers\":", "\"Layers\":[],\"layers\":", 1), "pack-malformed");
    refused(good.replacen("\"schemaVersion\":2", "\"schemaVersion\":2,\"more\":1", 1), "pack-malformed");
    refused(good.replacen("quorate.pack.v1", "quorate.pack.v2", 1), "pack-type");
    refused(format!("{good}{}", " ".repeat(4 << 20)), "larger than 4 MiB");
    let mut many: Value = serde_json::from_str(&good).unwrap();
    let empty = json!({ "mediaType": "x/y", "size": 0, "data": "",
        "digest": "sha256:e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855" });
    many["layers"].as_array_mut().unwrap().extend(vec![empty; 1_001]);
    refused(many.to_string(), "pack-too-large");

    // An invalid offline bundle in the registry is an error. It is neither a refusal nor a missing one.
    let pack = ["verify", &image, "--votes-in", "offline-bundle", "-o", "json"];
    env.quorate(&pack).exits(2).fails_with("no offline bundle is attached");
    env.quorate(&["pack", &image, "--attach"]).exits(0);
    assert_eq!(env.quorate(&pack).exits(0).json()["verdict"], "met");
    env.quorate(&["verify", &env.reference("git-1"), "--votes-in", "offline-bundle"]).exits(0);
    let tag = format!("sha256-{}.q-pack", &image[image.find("sha256:").unwrap() + 7..]);
    let bad = good.replacen("quorate.pack.v1", "quorate.pack.v2", 1);
    let manifest = "application/vnd.oci.image.manifest.v1+json";
    client::put_manifest(&env.host(), "acme/app", &tag, manifest, bad.as_bytes()).unwrap();
    assert!(env.quorate(&pack).exits(3).fails_with("pack-type").json()["verdict"].is_null());
    env.bed.registry.add_fault(Fault::status(500).method("GET").path("q-pack"));
    env.quorate(&pack).exits(3).fails_with("registry-server-error");
}

#[test]
fn an_offline_bundle_needs_the_quorum_on_every_platform() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("git-1", "hello");
    for builder in TWO_BUILDERS {
        env.attest(&release, builder, AMD64.1, &[]).exits(0);
    }
    env.quorate(&["pack", &release.reference, "--out", "pack.json"]).exits(1);
    for builder in TWO_BUILDERS {
        env.attest(&release, builder, ARM64.1, &[]).exits(0);
    }
    env.quorate(&["pack", &release.reference, "--out", "pack.json"]).exits(0);
}

#[test]
fn an_attached_offline_bundle_of_another_image_decides_nothing() {
    let env = TestEnv::start();
    let [one, other] = [("git-1", "1"), ("git-2", "2")].map(|(name, sequence)| {
        let release = env.approved_candidate(name, sequence);
        let image = format!("{}@{}", env.repository(), release.digest);
        env.quorate(&["pack", &image, "--out", &format!("{name}.json"), "--attach"]).exits(0);
        (image, release.digest)
    });
    let verify = ["verify", &other.0, "--votes-in", "offline-bundle", "-o", "json"];
    assert_eq!(env.quorate(&verify).exits(0).json()["verdict"], "met");
    let bytes = fs::read(env.path("git-1.json")).unwrap();
    let tag = format!("{}.q-pack", other.1.replace(':', "-"));
    let kind = "application/vnd.oci.image.manifest.v1+json";
    client::put_manifest(&env.host(), "acme/app", &tag, kind, &bytes).unwrap();
    let run = env.quorate(&verify).exits(3).fails_with("pack-incomplete").fails_with(&one.1);
    assert!(run.json()["verdict"].is_null());
}
