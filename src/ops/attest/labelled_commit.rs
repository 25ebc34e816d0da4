//! The commit that the labels of an image state. It shows a result that is left from an earlier build, or a merge job
//! whose checkout is at another commit.
//!
//! A revision label without a source label only shows a wrong input if the checkout has its commit. It must name
//! another commit than the statement, or end in `-dirty` (invariant 38).

use std::collections::BTreeMap;

use quorate_image::release::{MIN_HASH_DIGITS, is_revision_of_commit};
use quorate_system::git;
use quorate_types::oci::{ImageConfig, Manifest, annotation};
use quorate_verify::attestation::BuildPredicate;
use quorate_verify::attestation::source::is_same_source;

/// The length of a full SHA-1 hash.
const SHA1_DIGITS: usize = 40;
/// The length of a full SHA-256 hash.
const MAX_HASH_DIGITS: usize = 64;
/// Nix and `git describe` add this to a hash if the checkout has uncommitted changes.
const DIRTY_SUFFIX: &str = "-dirty";

/// The labels `org.opencontainers.image.source` and `org.opencontainers.image.revision` of an image.
pub(super) struct LabelledCommit {
    /// The flake module writes no source.
    source: Option<String>,
    /// A full or short hash, in lower case.
    pub(super) hash: String,
    /// Whether the image was built with uncommitted changes.
    pub(super) is_dirty: bool,
}

impl LabelledCommit {
    /// `None` unless the revision looks like a hash.
    pub(super) fn parse(labels: &BTreeMap<String, String>) -> Option<Self> {
        let revision = labels.get(annotation::REVISION)?.trim().to_ascii_lowercase();
        let hash = revision.strip_suffix(DIRTY_SUFFIX).unwrap_or(&revision);

        let is_hex = hash.bytes().all(|byte| byte.is_ascii_hexdigit());
        let is_hash = is_hex && (MIN_HASH_DIGITS..=MAX_HASH_DIGITS).contains(&hash.len());
        is_hash.then(|| Self {
            source: labels.get(annotation::SOURCE).cloned(),
            hash: hash.to_owned(),
            is_dirty: hash != revision,
        })
    }

    /// The commits that the labels of a configuration and the annotations of its manifest state.
    pub(super) fn list_of_image(config: &ImageConfig, manifest: &Manifest) -> Vec<Self> {
        [&config.labels, &manifest.annotations].into_iter().filter_map(Self::parse).collect()
    }

    pub(super) fn has_same_revision(&self, other: &Self) -> bool {
        (&self.hash, self.is_dirty) == (&other.hash, other.is_dirty)
    }

    /// Whether this is another state of the project that `build` belongs to. The labels of another project come from a base
    /// image. `policy_sources` are further addresses of the project.
    pub(super) async fn contradicts(&self, build: &BuildPredicate, policy_sources: &[String]) -> bool {
        if !self.is_dirty && is_revision_of_commit(&self.hash, build.commit.as_str()) {
            return false;
        }

        self.belongs_to_project(build, policy_sources).await
            && (self.is_dirty
                || !git::is_tag_object_of(&self.hash, &build.commit, build.git_ref.as_deref()).await)
    }

    async fn belongs_to_project(&self, build: &BuildPredicate, policy_sources: &[String]) -> bool {
        let Some(labelled_source) = &self.source else {
            // git also resolves a branch or a git tag whose name looks like a hash.
            let found = git::find_commit_by_hash(&self.hash).await;
            return found.is_some_and(|commit| is_revision_of_commit(&self.hash, commit.as_str()));
        };

        // A date or the number of a build, such as `20261230`.
        let is_number = self.hash.len() < SHA1_DIGITS && self.hash.bytes().all(|byte| byte.is_ascii_digit());
        let mut sources = build.source_uri.iter().chain(policy_sources);
        !is_number && sources.any(|source| is_same_source(source, labelled_source))
    }
}
