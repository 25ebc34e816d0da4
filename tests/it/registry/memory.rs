//! Memory use stays under 100 MB, whatever a registry sends. It is measured on the real program.

#![cfg(target_os = "linux")]

use std::fs;
use std::io::Write;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use quorate_bed::image::{self, INDEX, Image};
use quorate_bed::{Registry, RegistryOptions};
use quorate_support::{AMD64, TestEnv};
use serde_json::json;

use super::memory_limit::{TIMEOUT, assert_bounded, index_bytes, write_response};

const MIB: usize = 1024 * 1024;

type Responder = Box<dyn Fn(&mut dyn Write) -> std::io::Result<()> + Send + Sync>;

/// A policy for another host than the test environment's.
fn write_policy_for(env: &TestEnv, host: &str) {
    env.write_policy(env.policy_text(2).replace(&env.host(), host));
}

fn write_endless_response(out: &mut dyn Write, head: &str) -> std::io::Result<()> {
    write!(out, "{head}\r\nTransfer-Encoding: chunked\r\n\r\n")?;
    let chunk = [b"10000\r\n".as_slice(), &vec![b' '; 65536], b"\r\n"].concat();
    for _ in 0..600 * MIB / 65536 {
        out.write_all(&chunk)?;
    }
    out.write_all(b"0\r\n\r\n")
}

#[test]
fn bodies_without_measure() {
    let env = TestEnv::start();
    let ok = format!("HTTP/1.1 200 OK\r\nContent-Type: {INDEX}");
    let announced = format!("{ok}\r\nContent-Length: 629145600\r\n\r\n");
    let gzip = format!("{ok}\r\nContent-Encoding: gzip");
    let trickle = format!("{ok}\r\nContent-Length: 1000\r\n\r\n");
    let cases: [(&str, &str, Responder); 5] = [
        (
            "600 MiB without a length",
            "registry-too-large",
            Box::new(move |out| write_endless_response(out, &ok)),
        ),
        ("600 MiB announced", "registry-too-large", Box::new(move |out| out.write_all(announced.as_bytes()))),
        (
            "600 MiB declared as compressed",
            "registry-malformed",
            Box::new(move |out| write_endless_response(out, &gzip)),
        ),
        (
            "600 MiB of an error",
            "registry-refused",
            Box::new(|out| write_endless_response(out, "HTTP/1.1 418 No")),
        ),
        (
            "a byte now and then",
            TIMEOUT,
            Box::new(move |out| {
                out.write_all(trickle.as_bytes())?;
                loop {
                    out.write_all(b" ")?;
                    std::thread::sleep(Duration::from_secs(1));
                }
            }),
        ),
    ];
    for (name, reason, answer) in cases {
        let (host, _) = super::support::start_raw_server(answer);
        write_policy_for(&env, &host);
        let image = format!("{host}/acme/app:v1");
        let seconds = if reason == TIMEOUT { "3" } else { "300" };
        assert_bounded(&env, name, &["verify", &image, "--timeout", &format!("{seconds}s")], 3, reason);
    }
}

#[test]
fn an_approved_release() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("candidate", "hello");
    env.attest_all(&release, &["github", "garnix"]);
    assert_bounded(&env, "an approved release", &["verify", &release.reference], 0, "approved");
}

#[test]
fn json_that_grows_when_it_is_read() {
    let env = TestEnv::start();
    let fill = |piece: &str| vec![piece; 4 * MIB / (piece.len() + 1) - 200].join(",");
    for (name, reason, filling) in [
        ("empty lists", "more than 250000 values", format!(r#""x":[{}]"#, fill("[]"))),
        ("numbers", "more than 250000 values", format!(r#""x":[{}]"#, fill("1"))),
        ("lists in lists", "index-malformed", format!(r#""x":{}{}"#, "[".repeat(100), "]".repeat(100))),
        (
            "keys",
            "more than 250000 values",
            format!(
                r#""annotations":{{{}}}"#,
                (0..300_000).map(|n| format!("\"{n}\":\"\"")).collect::<Vec<_>>().join(",")
            ),
        ),
        ("entries", "more than 250000 values", format!(r#""manifests":[{}]"#, fill("{}"))),
    ] {
        let body = format!(r#"{{"schemaVersion":2,"mediaType":"{INDEX}",{filling}}}"#).into_bytes();
        assert!(body.len() <= 4 * MIB, "{name}");
        let (host, _) = super::support::start_raw_server(move |out| write_response(out, INDEX, "", &body));
        write_policy_for(&env, &host);
        assert_bounded(&env, name, &["verify", &format!("{host}/acme/app:v1")], 1, reason);
    }
}

#[test]
fn many_large_children() {
    let env = TestEnv::start();
    // 32 images whose manifests and configurations have the maximum size.
    let digest = |bytes: &[u8]| quorate_types::oci::Digest::of(bytes).to_string();
    let padding = "a".repeat(4 * MIB - 20_000);
    let pieces: Vec<(String, Vec<u8>)> = (0..32)
        .flat_map(|n| {
            let config = json!({"architecture": "amd64", "os": "linux", "author": padding,
                                "config": {}, "rootfs": {"type": "layers", "diff_ids": []}, "created": format!("1970-01-01T00:00:{:02}Z", n % 60)});
            let config = format!("{config}{}", " ".repeat(n)).into_bytes();
            let manifest = json!({"schemaVersion": 2, "mediaType": image::MANIFEST, "layers": [],
                "config": {"mediaType": "application/vnd.oci.image.config.v1+json",
                           "digest": digest(&config), "size": config.len()},
                "annotations": {"a": padding}});
            let manifest = manifest.to_string().into_bytes();
            [(digest(&manifest), manifest), (digest(&config), config)]
        })
        .collect();
    let entries: Vec<_> = pieces
        .iter()
        .step_by(2)
        .map(|(digest, bytes)| {
            json!({"mediaType": image::MANIFEST, "digest": digest, "size": bytes.len(),
                   "platform": {"os": "linux", "architecture": "amd64"}})
        })
        .collect();
    let index = index_bytes(&entries);
    let (host, _) = super::support::start_raw_server_by_path(move |target, out| {
        if target.contains("/referrers/") {
            return write_response(out, INDEX, "", &index_bytes(&[]));
        }
        match pieces.iter().find(|(digest, _)| target.ends_with(digest)) {
            Some((_, bytes)) if target.contains("/manifests/") => {
                write_response(out, image::MANIFEST, "", bytes)
            }
            Some((_, bytes)) => write_response(out, "application/octet-stream", "", bytes),
            None => write_response(out, INDEX, "", &index),
        }
    });
    write_policy_for(&env, &host);
    assert_bounded(
        &env,
        "many large children",
        &["verify", &format!("{host}/acme/app:v1")],
        3,
        "registry-too-many",
    );
}

/// Serves two images and their index. `referrers` answers the requests for attached artifacts.
fn serve_release(
    referrers: impl Fn(&str, &mut dyn Write) -> std::io::Result<()> + Send + Sync + 'static,
) -> String {
    let images = ["amd64", "arm64"]
        .map(|architecture| (architecture, quorate_support::build_image(architecture, "hello")));
    let entries: Vec<_> = images
        .iter()
        .map(|(architecture, image)| {
            json!({"mediaType": image::MANIFEST, "digest": image.manifest_digest, "size": image.manifest.len(),
                   "platform": {"os": "linux", "architecture": architecture}})
        })
        .collect();
    let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": entries}).to_string();
    super::support::start_raw_server_by_path(move |target, out| {
        if target.contains("/referrers/") {
            return referrers(target, out);
        }
        for (_, image) in &images {
            if target.contains(&image.manifest_digest) {
                return write_response(out, image::MANIFEST, "", &image.manifest);
            }
            if target.contains(&image.config_digest) {
                return write_response(out, "application/octet-stream", "", &image.config);
            }
        }
        write_response(out, INDEX, "", index.as_bytes())
    })
    .0
}

#[test]
fn pages_without_end() {
    let env = TestEnv::start();
    // Few entries of the maximum size: pages must not add up in memory.
    let entry = json!({"mediaType": image::MANIFEST, "digest": image::digest(b"x"), "size": 1,
                       "annotations": {"a": "a".repeat(80_000)}});
    let page = index_bytes(&vec![entry; 49]);
    let asked = AtomicUsize::new(0);
    let host = serve_release(move |_, out| {
        let n = asked.fetch_add(1, Ordering::Relaxed);
        write_response(out, INDEX, &format!("Link: <?n={n}>; rel=\"next\"\r\n"), &page)
    });
    write_policy_for(&env, &host);
    assert_bounded(
        &env,
        "pages without end",
        &["verify", &format!("{host}/acme/app:v1")],
        3,
        "registry-too-many",
    );
}

#[test]
fn a_flood_of_evidence() {
    let env = TestEnv::start();
    // Different bundles of the maximum size.
    let release = env.assemble_candidate("candidate", "hello");
    let subject = &release.images[0];
    let repository: quorate_types::oci::Repository = env.repository().parse().unwrap();
    let descriptor = quorate_types::oci::Descriptor::from_content(image::MANIFEST, &subject.manifest);
    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(async {
        for n in 0..30 {
            let bundle = [n.to_string().as_bytes(), &vec![b'0'; 1_000_000]].concat();
            let slot = super::support::slot("a");
            // Each upload has a time limit of its own, because machines may be slow.
            super::support::anonymous_client()
                .attach_bundle(
                    true,
                    &repository,
                    &descriptor,
                    &slot,
                    &bundle,
                    super::support::annotations(super::support::BUILD_PREDICATE),
                )
                .await
                .unwrap();
        }
    });
    assert_bounded(&env, "thirty bundles of 1 MB", &["verify", &release.reference], 3, "registry-too-many");
    let many = [&["verify"][..], &[release.reference.as_str(); 8]].concat();
    assert_bounded(&env, "… eight times at once", &many, 3, "registry-too-many");
}

#[test]
fn folders_of_bundles() {
    let env = TestEnv::start();
    let release = env.assemble_candidate("candidate", "hello");
    fs::create_dir(env.path("bundles")).unwrap();
    // All bundles are different.
    let bundle = |n: usize, bytes: usize| format!("{{\"messageSignature\":[{n},\"{}\"]}}", "0".repeat(bytes));
    for n in 0..16 {
        env.write(&format!("bundles/{n}.json"), bundle(n, 1_000_000));
        // Larger than a bundle may be.
        env.write(&format!("bundles/large-{n}.json"), bundle(n, 3 * MIB));
    }
    let mut arguments = vec!["verify", "--timeout=300s", "--votes", "bundles"];
    arguments.extend([release.reference.as_str(); 8]);
    assert_bounded(&env, "32 files for eight images", &arguments, 1, "bundle-too-large");
    let verify = ["verify", "--timeout=300s", "--votes", "bundles", &release.reference];
    let judged = env.quorate(&[&verify[..], &["-o", "json"]].concat()).exits(1).json();
    let ignored = |reason: &str| {
        judged["ignored"].as_array().unwrap().iter().filter(|one| one["reason"] == reason).count()
    };
    assert_eq!((ignored("bundle-too-large"), ignored("bundle-version")), (16, 16));

    env.write("bundles/one-more.json", bundle(16, 1_000_000));
    assert_bounded(&env, "17 MB of bundles", &verify, 2, "more than 16 MiB");
    fs::create_dir(env.path("many")).unwrap();
    for n in 0..200 {
        env.write(&format!("many/{n}.json"), bundle(n, 2));
    }
    let many = ["verify", "--votes", "many", &release.reference];
    assert_bounded(&env, "200 bundles", &many, 1, "bundle-version");
    env.write("many/one-more.json", "{}");
    assert_bounded(&env, "201 bundles", &many, 2, "more than 200 bundles");
}

#[test]
fn copied_layers() {
    let (env, other) = (TestEnv::start(), Registry::start(RegistryOptions::default()));
    let large = vec![7; 64 * MIB];
    for (tag, architecture) in [("amd64", "amd64"), ("arm64", "arm64")] {
        let files: [(&str, &[u8], u32); 2] = [("data", &large, 0o644), ("name", tag.as_bytes(), 0o644)];
        let image = Image::build("linux", architecture, None, &files);
        image.push(&other.host(), "builds/app", tag).unwrap();
    }
    let [amd64, arm64] = ["amd64", "arm64"].map(|tag| format!("{}/builds/app:{tag}", other.host()));
    let target = env.reference("git-1");
    assert_bounded(&env, "to a registry", &["assemble", &target, &amd64, &arm64], 0, "git-1");
    assert!(env.tag_digest("git-1").is_some());
    let layout = format!("oci:{}:git-1", env.path("disk").display());
    assert_bounded(
        &env,
        "to a layout",
        &["assemble", &layout, &amd64, &arm64, "--check-content"],
        0,
        "git-1",
    );
}

/// A zstd frame with a window of 8 MiB, which decompresses to `blocks` times 128 KiB of this byte.
fn zstd_bomb(byte: u8, blocks: usize) -> Vec<u8> {
    // RFC 8878, section 3.1.1: the window, and for each block its size, its type and one byte.
    let block = |last: u32| [&(last | 1 << 1 | (128 << 10) << 3).to_le_bytes()[..3], &[byte]].concat();
    [&[0x28, 0xb5, 0x2f, 0xfd, 0, 13 << 3], &block(0).repeat(blocks - 1)[..], &block(1)].concat()
}

#[test]
fn a_layer_that_is_a_bomb() {
    use std::io::Read as _;
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let mut gzip = Vec::new();
    let zeros = std::io::repeat(0).take(600 * MIB as u64);
    flate2::read::GzEncoder::new(zeros, flate2::Compression::best()).read_to_end(&mut gzip).unwrap();
    let gzip = image.with_layer(gzip, "application/vnd.oci.image.layer.v1.tar+gzip");
    // 600 MiB, and 1 MiB that decompresses to 32 GiB.
    let zstd = |blocks| image.with_layer(zstd_bomb(0, blocks), quorate_support::LAYER_ZSTD);
    for (tag, image, code, reason) in [
        ("gzip", gzip, 1, "layer-differs"),
        ("zstd", zstd(600 * 8), 1, "layer-differs"),
        ("zstd-without-measure", zstd(1 << 18), 1, "layer-malformed"),
        ("plain", image.clone(), 0, ""),
    ] {
        image.push(&env.host(), "acme/app", tag).unwrap();
        assert_bounded(
            &env,
            tag,
            &attest_arguments(&env.reference(tag), &image.config_digest, &[]),
            code,
            reason,
        );
    }
}

fn attest_arguments<'a>(reference: &'a str, config_digest: &'a str, more: &[&'a str]) -> Vec<&'a str> {
    let mut arguments = vec!["attest", reference, "--builder", "github", "--key", "github.key"];
    arguments.extend([
        "--platform",
        AMD64.1,
        "--config-digest",
        config_digest,
        "--commit",
        quorate_support::COMMIT,
    ]);
    arguments.extend(["--sequence", "1763700000", "--nar-hash", quorate_support::NAR_HASH]);
    arguments.extend(more);
    arguments
}

#[test]
fn many_layers_that_look_back_far() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    // 16 MiB each. The registry sends the last bytes of each layer late, so that many are open at once.
    let layers: Vec<Vec<u8>> = (0..24).map(|byte| zstd_bomb(byte, 128)).collect();
    let mut diff_ids: Vec<_> = (0..24).map(|byte| image::digest(&vec![byte; 16 * MIB])).collect();
    let mut config: serde_json::Value = serde_json::from_slice(&image.config).unwrap();
    config.as_object_mut().unwrap().remove("history");
    for (reason, code) in [("registry-denied", 3), ("layer-differs", 1)] {
        config["rootfs"]["diff_ids"] = json!(diff_ids);
        let config = config.to_string().into_bytes();
        let image = image.with_config(config);
        let mut manifest: serde_json::Value = serde_json::from_slice(&image.manifest).unwrap();
        let named = layers.iter().map(
            |layer| json!({"mediaType": quorate_support::LAYER_ZSTD, "digest": image::digest(layer), "size": layer.len()}),
        );
        manifest["layers"] = named.collect();
        let (manifest, config, layers) = (manifest.to_string(), image.config.clone(), layers.clone());
        let config_digest = image.config_digest.clone();
        let (host, _) = super::support::start_raw_server_by_path(move |target, out| {
            if target == "/v2/" {
                return write_response(out, "application/json", "", b"{}");
            }
            if target.contains("/manifests/") {
                return write_response(out, image::MANIFEST, "", manifest.as_bytes());
            }
            if target.contains(&image.config_digest) {
                return write_response(out, "application/octet-stream", "", &config);
            }
            // Requests that follow the comparison of the layers are refused.
            let Some(layer) = layers.iter().find(|layer| target.contains(&image::digest(layer))) else {
                return write!(out, "HTTP/1.1 403 No\r\nConnection: close\r\nContent-Length: 0\r\n\r\n");
            };
            let (most, end) = layer.split_at(layer.len() - 4);
            write!(out, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", layer.len())?;
            out.write_all(most)?;
            std::thread::sleep(Duration::from_millis(200));
            out.write_all(end)
        });
        let reference = format!("{host}/acme/app:v1");
        let arguments = attest_arguments(&reference, &config_digest, &["--timeout", "300s"]);
        assert_bounded(&env, reason, &arguments, code, reason);
        diff_ids[23] = image::digest(b"another");
    }
}

#[test]
fn pushed_images_are_not_held_in_memory() {
    let env = TestEnv::start();
    let large = vec![b'x'; 200 * MIB];
    let image = Image::build("linux", "amd64", None, &[("bin/app", &large, 0o755)]);
    env.write("image.tar", image.docker_archive());
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(&image.docker_archive()).unwrap();
    env.write("image.tar.gz", encoder.finish().unwrap());
    for source in ["image.tar", "image.tar.gz"] {
        let target = format!("{}/{}", env.host(), source.replace('.', "-"));
        assert_bounded(&env, source, &["push", source, &target], 0, "configuration");
    }
    let compressed = ["push", "image.tar", &env.reference("compressed-amd64"), "--compress", "gzip"];
    assert_bounded(&env, "compressed", &compressed, 0, "configuration");

    // These store paths are read completely before the digest of their layer is known.
    fs::create_dir_all(env.path("root/nix/store/x")).unwrap();
    env.write("root/nix/store/x/large", &large);
    let absent = image::digest(b"a layer that the registry does not have");
    let image = json!({
        "version": 1, "image-config": {}, "arch": "amd64", "layers": [{
            "digest": absent, "size": 1, "diff_ids": absent,
            "paths": [{"path": "/nix/store/x"}],
            "mediatype": "application/vnd.oci.image.layer.v1.tar", "History": {},
        }],
    });
    env.write("result", image.to_string());
    let paths = ["push", "result", &env.reference("paths-amd64"), "--store-root", "root"];
    assert_bounded(&env, "store paths", &paths, 1, "layer-differs");
}

#[test]
#[ignore = "slow"]
fn slow_large_layers_are_compared_in_bounded_memory() {
    let (env, large) = (TestEnv::start(), vec![7; 100 * MIB]);
    let paths: Vec<String> = (0..160_000).map(|number| format!("node_modules/package/{number}.js")).collect();
    for (name, content) in [("one.tar", b"1"), ("other.tar", b"2")] {
        let mut files: Vec<(&str, &[u8], u32)> =
            paths.iter().map(|path| (path.as_str(), &b""[..], 0o644)).collect();
        files.extend([("large", &large[..], 0o644), ("usr/bin/last", &content[..], 0o755)]);
        env.write(name, image::layered_archive(&[image::build_archive(&files)]).0);
    }
    assert_bounded(&env, "many files", &["compare", "one.tar", "other.tar"], 1, "usr/bin/last (program)");
}
