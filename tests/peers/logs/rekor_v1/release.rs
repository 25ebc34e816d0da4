//! The main job with a real Rekor v1: `assemble`, `attest`, `promote` and `verify`.

use std::path::Path;

use quorate_support::peers::project::{ARCHITECTURES, BuiltImage, COMMIT};
use quorate_support::peers::services::cosign_command;
use serde_json::json;

use super::project::{KEY_BUILDER, KEYLESS_BUILDER, RekorV1Project};
use crate::signing::cosign::{BUILD, assert_cosign_result, cosign_verify_command};
use crate::signing::fulcio::san;
use crate::signing::release_keyless::{assemble_candidate, builder_statuses, has_tag};

const TWO_VOTES: [[&str; 3]; 2] = [["counted", "counted", "missing"]; 2];

pub(super) fn run_whole_release(setup: &RekorV1Project, cosign: &Path) {
    let RekorV1Project { project, registry, log, .. } = setup;
    project.allow_any_version();
    let (image, builds) = assemble_candidate(project, registry, "one");
    let promote = ["promote", &image, "--quorum", "2", "--tag", "1.0.0"];

    assert_eq!(setup.vote_for_all_platforms(&image, KEYLESS_BUILDER, &builds), ["attested"; 2]);
    assert_eq!(project.run_json(1, &promote)["verdict"], "short");
    assert!(!has_tag(registry, "1.0.0"));

    assert_eq!(setup.vote_for_all_platforms(&image, KEY_BUILDER, &builds), ["attested"; 2]);
    assert_eq!(project.run_json(0, &promote)["outcome"], "moved");
    let released = format!("{}:1.0.0", project.repository());
    let verified = project.run_json(0, &["verify", &released, "--expect-commit", COMMIT]);
    assert_eq!(builder_statuses(&verified), TWO_VOTES);
    assert_eq!(verified["ignored"], json!([]));

    for builder in [KEYLESS_BUILDER, KEY_BUILDER] {
        assert_eq!(setup.vote_for_all_platforms(&image, builder, &builds), ["already"; 2]);
    }
    assert_eq!(log.size(), 4, "a repeated `attest` logs nothing");

    project.run(0, &["pack", &released, "--out", "app.pack.json"]);
    let by_digest = format!("{}@{}", project.repository(), verified["image"]["digest"].as_str().unwrap());
    let offline = project.run_json(0, &["verify", "--offline-bundle", "app.pack.json", &by_digest]);
    assert_eq!(builder_statuses(&offline), TWO_VOTES);

    for built in &builds {
        verify_with_cosign(setup, built, cosign);
    }
    block_release_by_dissent(setup);
}

/// cosign accepts both votes for an image, each only for its own signer.
fn verify_with_cosign(
    RekorV1Project { project, keyless, .. }: &RekorV1Project,
    built: &BuiltImage,
    cosign: &Path,
) {
    let root = keyless.services.trusted_root();
    let image = format!("{}@{}", project.repository(), built.image.manifest_digest);

    let by_key = |builder: &str| {
        let key = format!("{builder}.key.pub");
        cosign_verify_command(cosign, project, &root, &key, BUILD, &image).output().unwrap()
    };
    assert_cosign_result(&by_key(KEY_BUILDER), Ok(()), "the key of the builder");
    assert_cosign_result(&by_key("basement"), Err("no matching attestations"), "another key");

    let by_workflow = |builder: &str| {
        let mut verify = cosign_command(cosign, &project.path(""));
        verify.args(["verify-attestation", "--allow-http-registry", "--type", BUILD]);
        verify.args([
            "--certificate-identity",
            &san(builder),
            "--certificate-oidc-issuer",
            keyless.issuer.name(),
        ]);
        verify.arg("--trusted-root").arg(&root).arg(&image).output().unwrap()
    };
    assert_cosign_result(&by_workflow(KEYLESS_BUILDER), Ok(()), "the workflow of the builder");
    assert_cosign_result(&by_workflow("basement"), Err("expected SAN value"), "another workflow");
}

fn block_release_by_dissent(setup: &RekorV1Project) {
    let RekorV1Project { project, registry, log, .. } = setup;
    let (image, builds) = assemble_candidate(project, registry, "two");
    for builder in [KEYLESS_BUILDER, KEY_BUILDER] {
        setup.vote_for_all_platforms(&image, builder, &builds);
    }
    project.run_json(0, &["verify", &image]);

    let other = BuiltImage::new(&project.path(""), ARCHITECTURES[0].0, "other");
    let dissent = setup.vote(&image, "basement", 0, &other, &["--record-dissent"]);
    assert_eq!(dissent["logIndex"], log.size() - 1);

    let blocked = project.run_json(1, &["promote", &image, "--quorum", "2", "--tag", "1.0.1"]);
    assert_eq!(blocked["verdict"], "dissent");
    assert_eq!(builder_statuses(&blocked), [["counted", "counted", "dissent"], TWO_VOTES[1]]);
    assert!(!has_tag(registry, "1.0.1"));
}
