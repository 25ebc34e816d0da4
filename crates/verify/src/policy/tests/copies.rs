//! Which images must not be copied to another repository.

use quorate_types::oci::{Digest, media_type};
use quorate_types::reason::Reason;
use serde_json::Value;

use super::vectors::{SamplePlatformImage, descriptor_json, index_bytes};
use crate::policy::ImageUnderCheck;

fn with_subject(document: &[u8]) -> Vec<u8> {
    let mut document: Value = serde_json::from_slice(document).unwrap();
    document["subject"] = descriptor_json(media_type::MANIFEST, b"another image");
    document.to_string().into_bytes()
}

#[test]
fn neither_an_index_nor_a_manifest_with_a_subject_is_copied() {
    let plain = SamplePlatformImage::new("app", 1, "linux/amd64").manifest;
    let referrer = with_subject(&plain);
    let index_of = |manifest: &[u8]| index_bytes(&[descriptor_json(media_type::MANIFEST, manifest)]);

    for (index, manifest, part) in [
        (index_of(&plain), &plain, None),
        (with_subject(&index_of(&plain)), &plain, Some("the index".to_owned())),
        (index_of(&referrer), &referrer, Some(format!("the manifest {}", Digest::of(&referrer)))),
    ] {
        let mut candidate = ImageUnderCheck::from_manifest_bytes(
            "ghcr.io/acme/app".parse().unwrap(),
            media_type::INDEX,
            index,
        );
        candidate.add_manifest(&candidate.manifest_descriptors()[0].clone(), Some(manifest.clone()));

        let detail = part
            .map(|part| format!("{part} has a `subject`, so its copy would attach itself to another image"));
        let refusal = candidate.find_copy_refusal().map(|refusal| (refusal.reason, refusal.detail));
        assert_eq!(refusal, detail.map(|detail| (Reason::CopyHasSubject, detail)));
    }
}
