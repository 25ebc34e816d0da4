//! The commit that the labels of an image state. It shows a result that is left from an earlier build, or a merge job
//! whose checkout is at another commit.

use std::collections::BTreeMap;

use quorate_image::release::{MIN_HASH_DIGITS, is_revision_of_commit};
use quorate_system::ci::git;
use quorate_types::oci::annotation;
use quorate_verify::attestation::BuildPredicate;
use quorate_verify::attestation::source::is_same_source;

/// The length of a full SHA-1 hash.
const SHA1_DIGITS: usize = 40;
/// The length of a full SHA-256 hash.
const MAX_HASH_DIGITS: usize = 64;

/// The labels `org.opencontainers.image.source` and `org.opencontainers.image.revision` of an image.
pub(super) struct LabelledCommit {
    source: String,
    /// A full or short hash, in lower case.
    pub(super) hash: String,
}

impl LabelledCommit {
    /// `None` unless the labels have a source, and a hash as the revision.
    pub(super) fn parse(labels: &BTreeMap<String, String>) -> Option<Self> {
        let source = labels.get(annotation::SOURCE)?.clone();
        let hash = labels.get(annotation::REVISION)?.trim().to_ascii_lowercase();

        let is_hex = hash.bytes().all(|byte| byte.is_ascii_hexdigit());
        // A date or the number of a build, such as `20261230`.
        let is_number = hash.len() < SHA1_DIGITS && hash.bytes().all(|byte| byte.is_ascii_digit());
        let is_hash = is_hex && !is_number && (MIN_HASH_DIGITS..=MAX_HASH_DIGITS).contains(&hash.len());
        is_hash.then_some(Self { source, hash })
    }

    /// Whether this is another commit of the project that `build` belongs to. The labels of another project come from a base
    /// image. `policy_sources` are further addresses of the project.
    pub(super) async fn contradicts(&self, build: &BuildPredicate, policy_sources: &[String]) -> bool {
        let mut sources = build.source_uri.iter().chain(policy_sources);
        sources.any(|source| is_same_source(source, &self.source))
            && !is_revision_of_commit(&self.hash, build.commit.as_str())
            && !git::is_tag_object_of(&self.hash, &build.commit, build.git_ref.as_deref()).await
    }
}
