//! The released names of methods in `anchor`.

use jiff::Timestamp;
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository};

use crate::anchor::log::{ReleaseLog, ReleaseLogEntry, ReleaseLogError};
use crate::anchor::{ReleaseRecord, RepositoryNameHashes};
use crate::attestation::{LogKey, Witness};
use crate::policy::{AgreementLevel, ReleaseLogRule, Verdict};
use crate::tlog::{InclusionProof, SignedCheckpoint};

#[doc(hidden)]
impl ReleaseLog {
    /// The released name of [`Self::layers_to_fetch`].
    pub fn elsewhere(manifest: &Manifest) -> Result<Vec<&Descriptor>, ReleaseLogError> {
        Self::layers_to_fetch(manifest)
    }

    /// The released name of [`Self::releases_past_grace_period`].
    pub fn settled(&self, log_rule: &ReleaseLogRule, now: Timestamp) -> &[ReleaseRecord] {
        self.releases_past_grace_period(log_rule, now)
    }

    /// The released name of [`Self::latest_checkpoint`].
    pub fn last(&self) -> Option<&SignedCheckpoint> {
        self.latest_checkpoint()
    }

    /// The released name of [`Self::append`].
    pub fn add(&mut self, release: ReleaseRecord) {
        self.append(release);
    }

    /// The released name of [`Self::checkpoint_body`].
    pub fn body(&self, key: &LogKey) -> String {
        self.checkpoint_body(key)
    }

    /// The released name of [`Self::add_checkpoint`].
    pub fn seal(&mut self, note: SignedCheckpoint, log_rule: &ReleaseLogRule, now: Timestamp) {
        self.add_checkpoint(note, log_rule, now);
    }

    /// The released name of [`Self::size_cosigned_by`].
    pub fn known_to(&self, witness: &Witness) -> u64 {
        self.size_cosigned_by(witness)
    }

    /// The released name of [`Self::consistency_proof`].
    pub fn growth(&self, old_size: usize) -> Vec<Digest> {
        self.consistency_proof(old_size)
    }

    /// The released name of [`Self::find_entry`].
    pub fn find(
        &self,
        image: Digest,
        names: &RepositoryNameHashes,
        log_rule: &ReleaseLogRule,
    ) -> Result<Option<ReleaseLogEntry>, String> {
        self.find_entry(image, names, log_rule)
    }

    /// The released name of [`Self::find_index`].
    pub fn place(&self, image: Digest, names: &RepositoryNameHashes) -> Option<usize> {
        self.find_index(image, names)
    }

    /// The released name of [`Self::find_contradiction`].
    pub fn contradiction(&self, release: &ReleaseRecord, agreement: AgreementLevel) -> Option<usize> {
        self.find_contradiction(release, agreement)
    }

    /// The released name of [`Self::inclusion_proof`].
    pub fn proof(&self, index: u64) -> Option<InclusionProof> {
        self.inclusion_proof(index)
    }
}

#[doc(hidden)]
impl crate::anchor::release::ReleaseRecord {
    /// The released name of [`Self::from_verdict`].
    pub fn of(verdict: &Verdict) -> Option<Self> {
        Self::from_verdict(verdict)
    }

    /// The released name of [`Self::to_bytes`].
    pub fn record(&self) -> Vec<u8> {
        self.to_bytes()
    }

    /// The released name of [`Self::merkle_root`].
    pub fn root(&self) -> Digest {
        self.merkle_root()
    }

    /// The released name of [`Self::has_name_in`].
    pub fn is_of(&self, names: &crate::anchor::release::RepositoryNameHashes) -> bool {
        self.has_name_in(names)
    }

    /// The released name of [`Self::is_tagged_in`].
    pub fn is_at(&self, repository: &Repository) -> bool {
        self.is_tagged_in(repository)
    }

    /// The released name of [`Self::contains_image`].
    pub fn has(&self, image: Digest) -> bool {
        self.contains_image(image)
    }

    /// The released name of [`Self::index_digest`].
    pub fn index(&self) -> Digest {
        self.index_digest()
    }

    /// The released name of [`Self::first_leaf_and_image_hashes`].
    pub fn parts(&self) -> (Vec<u8>, Vec<Digest>) {
        self.first_leaf_and_image_hashes()
    }
}
