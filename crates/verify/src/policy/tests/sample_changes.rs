//! Changes of a [`SampleImage`] that its short description cannot express.

use jiff::Timestamp;
use quorate_types::oci::{Digest, Tag, media_type};

use super::samples::SampleImage;
use super::vectors::{
    ForeignStatement, SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_key,
};
use crate::attestation::{Attestation, Statement};
use crate::policy::ImageUnderCheck;

/// The lines of an `[[image]]` that let provenances count.
pub(super) const WITH_PROVENANCES: &str = "types = ['https://slsa.dev/provenance/v1']\nunbound = true";

/// The tags in a list such as `1.4.2 latest`.
pub(super) fn parse_tags<T: FromIterator<Tag>>(names: &str) -> T {
    names.split_whitespace().map(|name| name.parse().unwrap()).collect()
}

/// The table of a policy that waives this statement.
pub(super) fn waive(vote: &Attestation) -> String {
    let statement = vote.payload_digest();
    format!("[[waive]]\nstatement = '{statement}'\nreason = 'a mistake'\nuntil = 2026-02-01T00:00:00Z")
}

impl SampleImage {
    /// Gives all statements to the builder `name`, with these verified times.
    pub(super) fn signed_by(self, name: &str, times: &[Timestamp]) -> Self {
        let mut image = self.change_statements(|vote| name.clone_into(&mut vote.build.builder));
        for vote in &mut image.evidence.attestations {
            let signer = sample_key(name).into();
            *vote =
                Attestation::unsigned(vote.statement().clone(), signer, times.to_vec(), vote.bundle_digest());
        }
        image
    }

    /// Changes all votes and dissents. Their signers stay.
    pub(super) fn change_statements(mut self, change: impl Fn(&mut Statement)) -> Self {
        for vote in &mut self.evidence.attestations {
            let mut statement = vote.statement().clone();
            change(&mut statement);
            let bundle = Digest::of(format!("{statement:?}").as_bytes());
            *vote = Attestation::unsigned(statement, vote.signer().clone(), vote.times().to_vec(), bundle);
        }
        self
    }

    pub(super) fn with_source(self, source: &str) -> Self {
        self.change_statements(|statement| statement.build.source_uri = Some(source.to_owned()))
    }

    pub(super) fn with_statements_of(mut self, other: Self) -> Self {
        self.evidence.attestations.extend(other.evidence.attestations);
        self.evidence.provenances.extend(other.evidence.provenances);
        self
    }

    /// Replaces the votes of `builder` with SLSA provenances. These name a source, so all statements get one.
    pub(super) fn with_provenances_of(self, builder: &str) -> Self {
        self.with_provenances_of_type(builder, "https://slsa.dev/provenance/v1")
    }

    /// Like [`Self::with_provenances_of`], with any supported predicate type.
    pub(super) fn with_provenances_of_type(self, builder: &str, kind: &str) -> Self {
        let mut image = self.change_statements(|statement| {
            statement.build.source_uri.get_or_insert_with(|| "git+https://git.example/app".to_owned());
        });

        let signer = sample_key(builder).into();
        for vote in image.evidence.attestations.extract_if(.., |vote| *vote.signer() == signer) {
            let Statement { name, subject, build, .. } = vote.statement();
            let provenance = ForeignStatement {
                kind,
                name: &name.to_string(),
                manifest: subject.to_hex(),
                commit: build.commit.to_string(),
                source: build.source_uri.as_deref().unwrap().trim_start_matches("git+"),
                git_ref: build.git_ref.as_deref().unwrap(),
                system: "x86_64-linux",
                nar_hash: build.content.nar_hash.to_string(),
                builder,
            };
            image.evidence.provenances.push(Attestation::unsigned_provenance(
                provenance.payload().as_bytes(),
                signer.clone(),
                vote.times().to_vec(),
                vote.bundle_digest(),
            ));
        }
        image
    }

    /// Sets the version tags that name this index, and those that name another index.
    pub(super) fn with_version_tags(mut self, own: &str, others: &str) -> Self {
        let point =
            |names, digest| parse_tags::<Vec<_>>(names).into_iter().map(move |tag| (tag, [digest].into()));
        let tags = point(own, self.candidate.digest()).chain(point(others, Digest::of(b"another index")));
        self.candidate.set_version_tags(tags.collect());
        self
    }

    /// The image `app` for `linux/amd64` and `linux/arm64`. Both platforms have the votes of `commits`.
    pub(super) fn for_two_platforms(commits: &[&str]) -> Self {
        let images =
            ["linux/amd64", "linux/arm64"].map(|name| (name, SamplePlatformImage::new("app", 1, name)));
        let entries = images.each_ref().map(|(platform, image)| {
            let mut entry = descriptor_json(media_type::MANIFEST, &image.manifest);
            entry["platform"] = platform_json(platform);
            entry
        });

        let mut both = Self::new("app", commits);
        let repository = both.candidate.repository().clone();
        both.candidate =
            ImageUnderCheck::from_manifest_bytes(repository, media_type::INDEX, index_bytes(&entries));
        for (child, (_, image)) in both.candidate.manifest_descriptors().to_vec().iter().zip(&images) {
            both.candidate.add_manifest(child, Some(image.manifest.clone()));
            both.candidate.add_config(child, Some(&image.config));
        }

        let [_, (_, arm64)] = &images;
        both.with_statements_of(Self::new("app", commits).change_statements(|statement| {
            statement.subject = arm64.digest();
            statement.build.content.config_digest = arm64.config_digest();
            statement.build.system = "aarch64-linux".parse().unwrap();
        }))
    }

    /// The registry has deleted the first `count` images of the index.
    pub(super) fn with_deleted_images(mut self, count: usize) -> Self {
        let children = self.candidate.manifest_descriptors().to_vec();
        for child in &children[..count] {
            self.candidate.add_manifest(child, None);
        }
        self
    }
}
