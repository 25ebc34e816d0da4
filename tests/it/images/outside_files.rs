//! A build result leads to no file outside it (invariant 10).

use std::fs;
use std::os::unix::fs::symlink;

use quorate_bed::image::{self, Image};
use quorate_support::{COMMIT, ProgramOutput, TestEnv, build_image};
use serde_json::{Value, json};

const STORE_PATH: &str = "/nix/store/adsqalsl9zr9d29a0pzzbshib0hv9nbl-app";

/// The same layer is in the store below `root`, and in `root-2`. So only its place can cause a refusal.
struct SigningJob {
    env: TestEnv,
    image: Image,
}

impl SigningJob {
    fn new() -> Self {
        let job = Self { env: TestEnv::start(), image: build_image("amd64", "hello") };
        for folder in [format!("root{STORE_PATH}"), "root-2".to_owned()] {
            fs::create_dir_all(job.env.path(&folder)).unwrap();
            job.env.write(&format!("{folder}/layer"), &job.image.layer);
        }
        job
    }

    /// Makes `name` an absolute link.
    fn link(&self, name: &str, target: &str) {
        symlink(self.env.path(target), self.env.path(name)).unwrap();
    }

    /// Writes an image JSON whose layer has these further fields.
    fn write_json(&self, name: &str, fields: &Value) {
        let mut layer = json!({
            "diff_ids": self.image.diff_id, "size": self.image.layer.len(),
            "mediatype": self.image.layer_media_type, "History": {},
        });
        layer.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
        self.env.write(
            name,
            json!({"version": 1, "image-config": {}, "arch": "amd64", "layers": [layer]}).to_string(),
        );
    }

    fn write_layout(&self, folder: &str) {
        let Self { env, image: built } = self;
        fs::create_dir_all(env.path(folder).join("blobs/sha256")).unwrap();
        for blob in [&built.layer, &built.config, &built.manifest] {
            env.write(&format!("{folder}/blobs/{}", image::digest(blob).replace(':', "/")), blob);
        }
        let entry = json!({"mediaType": image::MANIFEST, "digest": built.manifest_digest, "size": built.manifest.len()});
        env.write(
            &format!("{folder}/index.json"),
            json!({"schemaVersion": 2, "manifests": [entry]}).to_string(),
        );
        env.write(&format!("{folder}/oci-layout"), r#"{"imageLayoutVersion":"1.0.0"}"#);
    }

    fn push(&self, result: &str, root: &str) -> ProgramOutput {
        self.env.bed.registry.clear_requests();
        self.env.quorate(&["push", result, &self.env.reference("git-1"), "--store-root", root])
    }

    fn attest(&self, result: &str) -> ProgramOutput {
        let vote = ["--builder", "github", "--key", "github.key", "--commit", COMMIT, "--sequence", "1"];
        self.env.quorate(&[&["attest", &self.env.reference("git-1"), "--result", result], &vote[..]].concat())
    }

    #[track_caller]
    fn assert_refused(&self, run: ProgramOutput) {
        run.exits(2).notes("` leads out of `").notes("the build may be trying to read a secret");
        assert!(self.env.bed.registry.writes().is_empty());
    }
}

#[test]
fn an_image_json_leads_to_no_file_outside_the_store_root() {
    let job = SigningJob::new();
    job.link("root/file", "root-2/layer");
    job.link("root/folder", "root-2");
    symlink("../root-2", job.env.path("root/relative")).unwrap();
    let push = |fields: Value| {
        job.write_json("result", &fields);
        job.push("result", "root")
    };

    for path in
        ["/../root-2/layer", "/nix/../../root-2/layer", "/folder/layer", "/relative/layer", "/folder/.."]
    {
        job.assert_refused(push(json!({"layer-path": path})));
        job.assert_refused(push(json!({"paths": [{"path": path}]})));
    }
    for path in ["/file", "../root-2/layer"] {
        job.assert_refused(push(json!({"layer-path": path})));
    }
    let absolute = job.env.path("root-2/layer").display().to_string();
    for path in [format!("/{absolute}"), absolute] {
        push(json!({"layer-path": path})).exits(2).notes("No such file");
    }

    // Below the root, only its Nix store counts.
    job.write_json("result", &json!({"layer-path": job.env.path("root-2/layer")}));
    job.assert_refused(job.push("result", "/"));

    job.link("root/inside", &format!("root{STORE_PATH}"));
    push(json!({"layer-path": "/inside/layer"})).exits(0);
    job.link("linked-root", "root");
    job.push("result", "linked-root").exits(0);
}

#[test]
fn a_store_path_that_is_a_link_stays_a_link() {
    use quorate_image::nix::header::{FilePermissions, LayerEntryKind, encode_tar_header};

    let job = SigningJob::new();
    symlink("../../../root-2", job.env.path("root/nix/store/link")).unwrap();
    let owner = FilePermissions { mode: 0o777, uid: 0, gid: 0, uname: "root".into(), gname: "root".into() };
    let header = encode_tar_header(b"link", &LayerEntryKind::Symlink(b"../../../root-2".to_vec()), &owner);
    let layer = [&header[..], &[0; 1024]].concat();

    // With the last two forms, the system would follow the link.
    for path in ["/nix/store/link", "/nix/store/link/", "/nix/store/link/."] {
        let paths = json!([{"path": path, "options": {"rewrite": {"regex": "^/nix/store/link[/.]*", "repl": "link"}}}]);
        job.write_json(
            "result",
            &json!({"paths": paths, "diff_ids": image::digest(&layer), "size": layer.len()}),
        );
        job.env
            .quorate(&["push", "result", &job.env.repository(), "--store-root", "root", "--dry-run"])
            .exits(0);
    }
}

#[test]
fn a_result_of_nix_leads_to_no_file_outside_its_store() {
    let job = SigningJob::new();
    let stored = |suffix: &str| format!("root{STORE_PATH}{suffix}");

    job.link("result", &stored(".json"));
    job.write_json(&stored(".json"), &json!({"layer-path": job.env.path("root-2/layer")}));
    job.assert_refused(job.push("result", "/"));
    job.write_json(&stored(".json"), &json!({"layer-path": job.env.path(&stored("/layer"))}));
    job.push("result", "/").exits(0);

    for (name, archive) in [("inside", stored(".tar")), ("outside", "root-2/image.tar".to_owned())] {
        job.env.write(&archive, job.image.docker_archive());
        job.link(&stored(name), &archive);
        job.link(name, &stored(name));
    }
    job.push("inside", "/").exits(0);
    job.assert_refused(job.push("outside", "/"));
    job.assert_refused(job.attest("outside"));
    job.attest("inside").exits(0);

    job.write_layout(&stored("-layout"));
    fs::rename(job.env.path(&stored("-layout/blobs")), job.env.path(&stored("-blobs"))).unwrap();
    job.link(&stored("-layout/blobs"), &stored("-blobs"));
    job.push(&stored("-layout"), "/").exits(0);
}

#[test]
fn a_layout_leads_to_no_file_outside_it() {
    let job = SigningJob::new();
    job.write_layout("layout");
    job.link("result", "layout");
    job.push("result", "/").exits(0);

    let layer = format!("layout/blobs/{}", job.image.layer_digest.replace(':', "/"));
    for part in ["layout/blobs", "layout/blobs/sha256", &layer] {
        fs::rename(job.env.path(part), job.env.path("moved")).unwrap();
        job.link(part, "moved");
        job.assert_refused(job.push("result", "/").notes("cp -RL"));
        job.assert_refused(job.attest("result").notes("cp -RL"));
        fs::remove_file(job.env.path(part)).unwrap();
        fs::rename(job.env.path("moved"), job.env.path(part)).unwrap();
    }
    job.attest("result").exits(0);
}

#[test]
fn attest_reads_no_file_to_explain_a_layer_that_a_build_has_forged() {
    let job = SigningJob::new();
    let forged = build_image("amd64", "forged").gzip(6);
    let outside = job.env.path("root-2/guess");
    let inside = format!("root{}", outside.display());
    fs::create_dir_all(job.env.path(&inside).parent().unwrap()).unwrap();
    job.link(&inside, &format!("root{STORE_PATH}/layer"));
    job.env.write("root/nix/store/forged", &forged.layer);

    // `push` compresses the first layer, so a comparison would read it again.
    let Image { diff_id, layer_media_type, .. } = &job.image;
    let layers = json!([
        {"layer-path": outside, "diff_ids": diff_id, "mediatype": layer_media_type, "History": {}},
        {"layer-path": "/nix/store/forged", "diff_ids": diff_id, "mediatype": forged.layer_media_type, "History": {}, "digest": forged.layer_digest},
    ]);
    job.env.write(
        "result",
        json!({"version": 1, "image-config": {}, "arch": "amd64", "layers": layers}).to_string(),
    );
    job.push("result", "root").exits(0);

    let attest = || {
        let refused = job.attest("result").exits(1).notes("(layer-differs)");
        (refused.stdout, refused.stderr)
    };
    let without_file = attest();
    fs::write(outside, &job.image.layer).unwrap();
    assert_eq!(attest(), without_file);
}

/// An image JSON can name each file of the store, also one of another project.
#[test]
fn a_refusal_reveals_nothing_about_the_content_of_a_file() {
    let job = SigningJob::new();
    let secret = "/nix/store/secret";
    let guess = json!({"layer-path": secret, "size": 2, "diff_ids": image::digest(b"ma")});

    for fields in [guess, json!({"paths": [{"path": secret}]})] {
        job.write_json("result", &fields);
        let [one, other] = ["marker".to_owned(), "other".repeat(200)].map(|content| {
            job.env.write(&format!("root{secret}"), content);
            let refused = job.push("result", "root").exits(1).fails_with("(layer-differs)");
            (refused.stdout, refused.stderr)
        });
        assert_eq!(one, other);
    }
}
