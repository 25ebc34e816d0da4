//! A builder that did not push an image compares every layer with its own configuration before it signs.

use quorate_bed::image::{self, Image};
use quorate_bed::{CannedResponse, Fault, FaultAction, client};
use quorate_support::{AMD64, TestEnv};
use serde_json::Value;

/// Pushes an image with a changed manifest, and the layer that this manifest names.
fn push_changed(env: &TestEnv, image: &Image, layer: &[u8], change: impl Fn(&mut Value)) -> String {
    let mut manifest: Value = serde_json::from_slice(&image.manifest).unwrap();
    manifest["layers"][0]["digest"] = image::digest(layer).into();
    manifest["layers"][0]["size"] = layer.len().into();
    change(&mut manifest);
    for blob in [layer, &image.config] {
        let begun = client::send(&env.host(), "POST", "/v2/acme/app/blobs/uploads/", &[], &[]).unwrap();
        let location = begun.header("location").unwrap().to_owned();
        let between = if location.contains('?') { '&' } else { '?' };
        let path = format!("{location}{between}digest={}", image::digest(blob));
        assert_eq!(client::send(&env.host(), "PUT", &path, &[], blob).unwrap().status, 201);
    }
    let bytes = serde_json::to_vec(&manifest).unwrap();
    let put = client::put_manifest(&env.host(), "acme/app", "changed", image::MANIFEST, &bytes);
    assert_eq!(put.unwrap(), 201);
    env.reference("changed")
}

fn attest(env: &TestEnv, reference: &str, image: &Image) -> quorate_support::ProgramOutput {
    env.bed.registry.clear_requests();
    env.attest_as(reference, "github", AMD64.1, &image.config_digest, &["-o", "json"])
}

#[track_caller]
fn assert_refused(env: &TestEnv, reference: &str, image: &Image, reason: &str) {
    let logged = env.bed.log.size();
    let (problem, hint) = if reason.contains("differ") {
        ("differs from the pushed image", "do not release this image")
    } else {
        ("the pushed image cannot be checked", "push the image again")
    };
    let refused = attest(env, reference, image).exits(1).fails_with(problem).fails_with(hint).json();
    assert_eq!(refused["reason"], reason, "{refused}");
    assert!(env.bed.registry.writes().is_empty());
    assert_eq!(env.bed.log.size(), logged);
}

#[test]
fn plain_and_compressed_layers_are_accepted() {
    let env = TestEnv::start();
    let plain = quorate_support::build_image("amd64", "hello");
    plain.push(&env.host(), "acme/app", "plain").unwrap();
    attest(&env, &env.reference("plain"), &plain).exits(0);
    for level in [1, 9] {
        let gzip = plain.gzip(level);
        assert_eq!(gzip.config_digest, plain.config_digest);
        gzip.push(&env.host(), "acme/app", "gzip").unwrap();
        attest(&env, &env.reference("gzip"), &plain).exits(0);
    }
    let zstd = quorate_support::with_zstd_layer(&plain);
    assert_ne!(zstd.layer, plain.layer);
    assert_eq!(zstd.config_digest, plain.config_digest);
    zstd.push(&env.host(), "acme/app", "zstd").unwrap();
    attest(&env, &env.reference("zstd"), &plain).exits(0);
}

/// skopeo labels a plain layer as gzip if the registry had the layer already.
#[test]
fn a_layer_may_have_the_media_type_of_another_compression() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let other = quorate_support::build_image("amd64", "something else");
    for label in [
        "application/vnd.oci.image.layer.v1.tar+gzip",
        "application/vnd.oci.image.layer.v1.tar+zstd",
        "application/vnd.docker.image.rootfs.diff.tar.gzip",
    ] {
        let labelled = |m: &mut Value| m["layers"][0]["mediaType"] = label.into();
        let reference = push_changed(&env, &image, &image.layer, labelled);
        attest(&env, &reference, &image).exits(0);
        let read = ["--platform", "linux/amd64", "--check-content"];
        env.quorate(&[&["assemble", &env.reference("read"), &reference], &read[..]].concat()).exits(0);
        let reference = push_changed(&env, &image, &other.layer, labelled);
        assert_refused(&env, &reference, &image, "layer-malformed");
    }
    let reference = push_changed(&env, &image, &image.layer, |m| {
        m["layers"][0]["mediaType"] = "application/vnd.oci.image.layer.v1.tar+encrypted".into();
    });
    assert_refused(&env, &reference, &image, "layer-type");
}

#[test]
fn other_layers_under_the_same_configuration_are_refused() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let other = quorate_support::build_image("amd64", "something else");
    let reference = push_changed(&env, &image, &other.layer, |_| {});
    assert_refused(&env, &reference, &image, "layer-differs");

    let (gzip, other) = (image.gzip(6), other.gzip(6));
    let reference = push_changed(&env, &gzip, &other.layer, |_| {});
    assert_refused(&env, &reference, &image, "layer-differs");
    let reference = push_changed(&env, &gzip, &[&gzip.layer[..], &other.layer[..]].concat(), |_| {});
    assert_refused(&env, &reference, &image, "layer-differs");
    // Decoders differ on bytes that belong to no member.
    let reference = push_changed(&env, &gzip, &[&gzip.layer[..], &[0; 20]].concat(), |_| {});
    assert_refused(&env, &reference, &image, "layer-malformed");
    let reference = push_changed(&env, &gzip, &gzip.layer[..gzip.layer.len() - 4], |_| {});
    assert_refused(&env, &reference, &image, "layer-malformed");

    let reference = push_changed(&env, &gzip, &gzip.layer, |_| {});
    attest(&env, &reference, &image).exits(0);
}

#[test]
fn a_wrong_size_gets_a_dissent_and_other_bytes_of_a_registry_get_none() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello").gzip(6);
    let forged = quorate_support::build_image("amd64", "forged").gzip(6).layer;
    let dissent = |reference: &str| {
        env.bed.registry.clear_requests();
        env.attest_as(reference, "github", AMD64.1, &image.config_digest, &["--record-dissent"])
    };

    for size in [forged.len() + 1, forged.len() - 1, 1] {
        let reference = push_changed(&env, &image, &forged, |m| m["layers"][0]["size"] = size.into());
        assert_refused(&env, &reference, &image, "layer-malformed");
        assert!(dissent(&reference).exits(0).stdout.starts_with("✓ dissent recorded"), "{size}");
    }

    let reference = push_changed(&env, &image, &image.layer, |_| {});
    let longer = [&image.layer[..], &[0]].concat();
    for (bytes, times, cause) in [
        (&longer[..], 2, "registry-too-large"),
        (&longer[..], 1, "registry-too-large"),
        (&image.layer[1..], 1, "returned other content"),
    ] {
        let response = CannedResponse::status(200).body("application/octet-stream", bytes);
        let fault = Fault::new(FaultAction::Status(response)).method("GET").path(&image.layer_digest);
        env.bed.registry.add_fault(fault.times(times));
        dissent(&reference).exits(3).fails_with(cause);
        assert!(env.bed.registry.writes().is_empty());
        env.bed.registry.clear_faults();
    }
    attest(&env, &reference, &image).exits(0);
}

#[test]
fn invalid_zstd_layers_are_refused() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let (zstd, other) = (
        quorate_support::with_zstd_layer(&image),
        quorate_support::with_zstd_layer(&quorate_support::build_image("amd64", "something else")),
    );
    let skippable = [&0x184d_2a50_u32.to_le_bytes()[..], &[0; 4]].concat();
    for (what, layer, reason) in [
        ("other content", other.layer.clone(), "layer-differs"),
        ("a second frame", [&zstd.layer[..], &other.layer].concat(), "layer-differs"),
        ("half a frame to skip", [&zstd.layer[..], &skippable[..4]].concat(), "layer-malformed"),
        ("a tail", [&zstd.layer[..], &[0]].concat(), "layer-malformed"),
        ("cut short", zstd.layer[..zstd.layer.len() - 1].to_vec(), "layer-malformed"),
        ("another form", image.gzip(6).layer, "layer-malformed"),
    ] {
        println!("{what}");
        let reference = push_changed(&env, &zstd, &layer, |_| {});
        assert_refused(&env, &reference, &image, reason);
    }
    env.attest_as(&env.reference("changed"), "github", AMD64.1, &image.config_digest, &[]).shows(
        snapbox::str![[r#"
--- stdout
✗ layer-malformed on linux/amd64: pushed sha256:aaaaaaaaaaaa…
  the layer sha256:bbbbbbbbbbbb… of diff_id sha256:cccccccccccc… is not valid
    zstd: it does not begin with a zstd frame
--- stderr
error: the pushed image cannot be checked (layer-malformed) on linux/amd64

hint: push the image again, uncompressed or with gzip, or with zstd at a lower level
--- exit code 1

"#]],
    );

    // Docker has no media type for zstd.
    let docker = "application/vnd.docker.image.rootfs.diff.tar.zstd";
    let reference = push_changed(&env, &zstd, &zstd.layer, |m| m["layers"][0]["mediaType"] = docker.into());
    let refused = attest(&env, &reference, &image).exits(1).fails_with("oci-mediatypes=true").json();
    assert_eq!(refused["reason"], "layer-type");

    let reference = push_changed(&env, &zstd, &zstd.layer, |_| {});
    attest(&env, &reference, &image).exits(0);
}

/// As `mgzip`, `bgzip` and `pigz` write them, and Chainguard's base images have them.
#[test]
fn a_layer_may_have_several_members_or_frames() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let (one, other) = image.layer.split_at(700);
    let part = |bytes: &[u8]| image.with_layer(bytes.to_vec(), image.layer_media_type);
    let gzip = |bytes: &[u8]| part(bytes).gzip(6).layer;
    let zstd = |bytes: &[u8]| quorate_support::with_zstd_layer(&part(bytes)).layer;
    let skippable = [&0x184d_2a50_u32.to_le_bytes()[..], &4_u32.to_le_bytes(), b"size"].concat();
    for (whole, layer) in [
        (image.gzip(6), [gzip(one), gzip(other), gzip(b"")].concat()),
        (quorate_support::with_zstd_layer(&image), [zstd(one), zstd(other)].concat()),
        (
            quorate_support::with_zstd_layer(&image),
            [&zstd(one)[..], &skippable, &zstd(other), &skippable].concat(),
        ),
    ] {
        let reference = push_changed(&env, &whole, &layer, |_| {});
        attest(&env, &reference, &image).exits(0);
        let read =
            ["assemble", &env.reference("read"), &reference, "--platform", "linux/amd64", "--check-content"];
        env.quorate(&read).exits(0);
    }
}

#[test]
fn only_an_own_archive_may_begin_with_a_skippable_frame() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let zstd = quorate_support::with_zstd_layer(&image);
    let skippable = |number: u8| [0x50 + number, 0x2a, 0x4d, 0x18, 0, 0, 0, 0];
    for number in [0, 15] {
        let reference = push_changed(&env, &zstd, &[&skippable(number)[..], &zstd.layer].concat(), |_| {});
        assert_refused(&env, &reference, &image, "layer-malformed");
    }
    env.attest_as(&env.reference("changed"), "github", AMD64.1, &image.config_digest, &[]).shows(
        snapbox::str![[r#"
--- stdout
✗ layer-malformed on linux/amd64: pushed sha256:aaaaaaaaaaaa…
  the layer sha256:bbbbbbbbbbbb… of diff_id sha256:cccccccccccc… is not valid
    zstd: it begins with a skippable frame, as `pzstd` writes it, so podman
    could unpack other files
--- stderr
error: the pushed image cannot be checked (layer-malformed) on linux/amd64

hint: push the image again, uncompressed or with gzip, or with zstd at a lower level
--- exit code 1

"#]],
    );

    let archive =
        quorate_support::with_zstd_layer(&image.with_layer(image.docker_archive(), image.layer_media_type));
    env.write("image.tar.zst", [&skippable(0)[..], &archive.layer].concat());
    env.quorate(&["push", "image.tar.zst", &env.reference("own"), "--compress", "zstd"]).exits(0);
    attest(&env, &env.reference("own"), &image).exits(0);
}

#[test]
fn annotations_for_a_snapshotter_get_no_vote_except_those_for_nix() {
    let env = TestEnv::start();
    let plain = quorate_support::build_image("amd64", "hello");
    for image in [&plain, &plain.gzip(6)] {
        let annotate = |more: &str| {
            push_changed(&env, image, &image.layer, |m| {
                m["layers"][0]["annotations"] =
                    serde_json::json!({ "containerd.io/snapshot/nix-layer": "true", more: "0:1000:1" });
            })
        };
        for key in ["containerd.io/snapshot/nix-store-path.0", "buildkit/rewritten-timestamp"] {
            attest(&env, &annotate(key), image).exits(0);
        }
        for key in [
            "io.github.containers.zstd-chunked.manifest-checksum",
            "io.containers.zstd-chunked.manifest-checksum",
            "containerd.io/snapshot/overlaybd/blob-digest",
            "containerd.io/snapshot/nixos",
            "containerd.io/snapshot/uidmapping",
        ] {
            assert_refused(&env, &annotate(key), image, "layer-table");
        }
    }
    env.attest_as(&env.reference("changed"), "github", AMD64.1, &plain.config_digest, &[]).shows(
        snapbox::str![[r#"
--- stdout
✗ layer-table on linux/amd64: pushed sha256:aaaaaaaaaaaa…
  the layer sha256:bbbbbbbbbbbb… of diff_id sha256:cccccccccccc… has the
    annotation `containerd.io/snapshot/uidmapping`, which can change the files
    that containerd gives a container
--- stderr
error: the pushed image cannot be checked (layer-table) on linux/amd64

hint: push the image again, without this annotation. If your build does not write it, find out who added it
--- exit code 1

"#]],
    );
}

#[test]
fn layer_metadata_for_lazy_pulling_is_refused() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let gzip = image.gzip(6);
    let digest = image::digest(b"a table");
    let url = format!("http://{}/layer", env.host());
    for (change, reason) in [
        (
            Box::new(|m: &mut Value| m["layers"][0]["urls"] = serde_json::json!([url]))
                as Box<dyn Fn(&mut Value)>,
            "layer-urls",
        ),
        (
            Box::new(|m: &mut Value| {
                m["layers"][0]["annotations"] =
                    serde_json::json!({ "containerd.io/snapshot/stargz/toc.digest": digest });
            }),
            "layer-table",
        ),
        (
            Box::new(|m: &mut Value| {
                m["layers"][0]["mediaType"] =
                    "application/vnd.oci.image.layer.nondistributable.v1.tar".into();
            }),
            "layer-type",
        ),
        (
            Box::new(|m: &mut Value| {
                let layer = m["layers"][0].clone();
                m["layers"].as_array_mut().unwrap().push(layer);
            }),
            "layers-differ",
        ),
    ] {
        let reference = push_changed(&env, &gzip, &gzip.layer, change);
        assert_refused(&env, &reference, &image, reason);
    }
}

#[test]
fn a_layer_that_cannot_be_read_decides_nothing() {
    let env = TestEnv::start();
    let image = quorate_support::build_image("amd64", "hello");
    let gzip = image.gzip(6);
    gzip.push(&env.host(), "acme/app", "gzip").unwrap();
    env.bed.registry.clear_requests();
    let blob = format!("/blobs/{}", gzip.layer_digest);
    for action in [
        FaultAction::Status(quorate_bed::CannedResponse::status(403)),
        FaultAction::HalfBody,
        FaultAction::Replace(b"other bytes".to_vec()),
        FaultAction::Replace([&gzip.layer[..], b"too long"].concat()),
    ] {
        env.bed.registry.add_fault(Fault::new(action).method("GET").path(&blob));
        let run =
            env.attest_as(&env.reference("gzip"), "github", AMD64.1, &image.config_digest, &["-o", "json"]);
        assert_eq!(run.code, 3, "{}", run.stderr);
        assert!(env.bed.registry.writes().is_empty());
        env.bed.registry.clear_faults();
    }
    // A download that breaks off is repeated.
    env.bed.registry.add_fault(Fault::new(FaultAction::HalfBody).method("GET").path(&blob).times(1));
    attest(&env, &env.reference("gzip"), &image).exits(0);
}
