//! The statements that the tests sign, and an image that they can be about.

use quorate_bed::image;
use quorate_bed::image::Image;
use quorate_types::nix::NarHash;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Digest, ImageIndex, media_type};
use serde_json::{Value, json};

use crate::attestation::verify::verify_attestation;
use crate::attestation::{
    BuildContent, BuildPredicate, BuildRemarks, Bundle, NamedTrusts, Statement, StatementClaim,
};
use crate::policy::{ImageEvidence, ImageUnderCheck, Policy, ReleaseExpectations, Verdict, decide};

pub(super) const IMAGE_NAME: &str = "ghcr.io/acme/app";

pub(super) fn commit() -> String {
    "a".repeat(40)
}

pub(super) fn statement(about: &[u8]) -> Statement {
    Statement {
        name: IMAGE_NAME.parse().unwrap(),
        subject: Digest::of(about),
        claim: StatementClaim::Build,
        build: BuildPredicate {
            commit: commit().parse().unwrap(),
            system: "x86_64-linux".parse().unwrap(),
            content: BuildContent {
                nar_hash: NarHash::from_bytes(*Digest::of(b"nar").as_bytes()),
                config_digest: Digest::of(b"config"),
            },
            builder: "garnix".to_owned(),
            sequence: 7,
            // With question marks, the two alphabets of base64 differ.
            source_uri: Some("git+https://github.com/acme/app?a=???".to_owned()),
            git_ref: None,
            target: None,
            remarks: BuildRemarks::default(),
        },
    }
}

pub(super) fn payload(about: &[u8]) -> Vec<u8> {
    statement(about).to_payload().unwrap()
}

/// An image of one platform that a policy judges.
pub(super) struct JudgedImage {
    built: Image,
    pub(super) candidate: ImageUnderCheck,
}

impl JudgedImage {
    pub(super) fn new() -> Self {
        let built = Image::build("linux", "amd64", None, &[("app", b"hello", 0o755)]);
        let manifests = json!([{
            "mediaType": image::MANIFEST, "digest": built.manifest_digest, "size": built.manifest.len(),
            "platform": { "os": "linux", "architecture": "amd64" },
        }]);
        let kind = "application/vnd.oci.image.index.v1+json";
        let index = json!({ "schemaVersion": 2, "mediaType": kind, "manifests": manifests }).to_string();
        let mut candidate = ImageUnderCheck::from_manifest_bytes(
            IMAGE_NAME.parse().unwrap(),
            kind,
            index.clone().into_bytes(),
        );
        let child = ImageIndex::parse(index.into_bytes()).unwrap().manifests.remove(0);
        candidate.add_manifest(&child, Some(built.manifest.clone()));
        candidate.add_config(&child, Some(&built.config));
        Self { built, candidate }
    }

    pub(super) fn statement(&self) -> Statement {
        let mut statement = statement(&self.built.manifest);
        statement.build.content.config_digest = self.built.config_digest.parse().unwrap();
        statement
    }

    /// The image with these bundles, as a registry or an offline bundle has it.
    pub(super) fn to_parts(&self, bundles: &[Value]) -> ImageParts {
        let mut parts = ImageParts::from_root(media_type::INDEX, self.candidate.bytes().to_vec());
        for (kind, bytes) in
            [(media_type::MANIFEST, &self.built.manifest), (media_type::CONFIG, &self.built.config)]
        {
            parts.add_child(ImagePart { media_type: kind.to_owned(), bytes: bytes.clone() });
        }
        for bundle in bundles {
            parts.add_bundle(bundle.to_string().into_bytes());
        }
        parts
    }

    pub(super) fn verdict(&self, policy: &Policy, trusts: &NamedTrusts, bundles: &[Value]) -> Verdict {
        let mut evidence = ImageEvidence::default();
        for bundle in bundles {
            let bundle = Bundle::parse(bundle.to_string().as_bytes()).unwrap();
            match verify_attestation(&bundle, policy.accepted_signers(trusts)) {
                Ok(attestation) => evidence.attestations.push(attestation),
                Err(rejection) => evidence.rejections.push(*rejection),
            }
        }
        decide(policy, &self.candidate, &evidence, jiff::Timestamp::now(), &ReleaseExpectations::default())
    }
}
