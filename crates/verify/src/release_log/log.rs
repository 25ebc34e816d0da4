//! A release log as stored in a registry: one manifest.
//!
//! Its first layers are checkpoints, the latest one first. The other layers have 256 records each, in the
//! format of C2SP `tlog-tiles`. The manifest itself contains all layers except full layers of records. Recent
//! earlier checkpoints are kept, because they show which releases are new. Tags have some time to follow
//! these.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use quorate_types::oci::manifest::ManifestError;
use quorate_types::oci::media_type::{LOG, LOG_CHECKPOINT, LOG_ENTRIES};
use quorate_types::oci::{Descriptor, Digest, Manifest};

use super::{ReleaseRecord, RepositoryNameHashes};
use crate::attestation::{LogKey, Witness};
use crate::policy::{AgreementLevel, ReleaseLogRule};
use crate::tlog::{InclusionProof, LogPolicy, SignedCheckpoint, merkle, tiles};

const RECORDS_PER_LAYER: usize = 256;
/// The largest number of releases in a log.
pub const MAX_RECORDS: usize = 64 * RECORDS_PER_LAYER;
const MAX_CHECKPOINTS: usize = 16;
/// How long tags may still point to the previous release after a newer one was logged.
pub const TAG_GRACE_PERIOD: SignedDuration = SignedDuration::from_mins(10);
const MAX_LAYER_BYTES: u64 = 4 << 20;

/// A release log.
#[derive(Debug, Clone, Default)]
pub struct ReleaseLog {
    releases: Vec<ReleaseRecord>,
    leaf_hashes: Vec<Digest>,
    /// The latest one first.
    checkpoints: Vec<SignedCheckpoint>,
}

/// The entry of a release in a release log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseLogEntry {
    /// The name of the log.
    pub log: String,
    /// The index of the release in the log.
    pub index: u64,
    /// The number of entries in the log at the time `witnessed_at`.
    pub size: u64,
    /// When a quorum of witnesses had cosigned the log's checkpoint.
    pub witnessed_at: Timestamp,
}

/// Why a release log cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReleaseLogError {
    /// The manifest has another artifact type.
    #[error("the manifest is not a release log")]
    OtherType,
    /// A layer is missing or malformed.
    #[error("malformed: {0}")]
    Malformed(&'static str),
    /// No trusted log signed a checkpoint.
    #[error("a checkpoint is not signed with the log's key")]
    Unsigned,
    /// The records do not match a signed checkpoint.
    #[error("the records do not match a signed checkpoint")]
    Root,
    /// The log exceeds a limit.
    #[error("more than {MAX_RECORDS} releases, or too large layers")]
    TooLarge,
    /// The manifest cannot be written.
    #[error("cannot write the manifest: {0}")]
    Manifest(#[from] ManifestError),
}

impl ReleaseLog {
    /// The layers whose content is not in the manifest, and must be fetched.
    ///
    /// # Errors
    /// When the manifest is not a release log, or is too large.
    pub fn layers_to_fetch(manifest: &Manifest) -> Result<Vec<&Descriptor>, ReleaseLogError> {
        if manifest.artifact_type.as_deref() != Some(LOG) {
            return Err(ReleaseLogError::OtherType);
        }

        let layers = &manifest.layers;
        if layers.len() > MAX_RECORDS / RECORDS_PER_LAYER + MAX_CHECKPOINTS
            || layers.iter().any(|layer| layer.size > MAX_LAYER_BYTES)
        {
            return Err(ReleaseLogError::TooLarge);
        }

        Ok(layers.iter().filter(|layer| layer.data.is_none()).collect())
    }

    /// Reads a log that `policy` trusts. `blobs` has the layers that are not in the manifest. Cosignatures
    /// are not checked.
    ///
    /// # Errors
    /// See [`ReleaseLogError`].
    pub fn parse(
        manifest: &Manifest,
        blobs: &BTreeMap<Digest, Vec<u8>>,
        policy: &LogPolicy,
    ) -> Result<Self, ReleaseLogError> {
        // Only its checks of the manifest are needed here.
        Self::layers_to_fetch(manifest)?;

        let mut log = Self::default();
        let mut record_layers = Vec::new();
        for layer in &manifest.layers {
            let bytes = layer.data.as_ref().or_else(|| blobs.get(&layer.digest));
            let bytes = bytes.ok_or(ReleaseLogError::Malformed("a layer is missing"))?;
            match layer.media_type.as_str() {
                LOG_ENTRIES => record_layers.push(bytes),
                LOG_CHECKPOINT => {
                    let note = std::str::from_utf8(bytes).ok().and_then(SignedCheckpoint::parse);
                    log.checkpoints
                        .push(note.ok_or(ReleaseLogError::Malformed("a checkpoint cannot be read"))?);
                }
                _ => return Err(ReleaseLogError::Malformed("a layer has an unknown media type")),
            }
        }

        let size =
            log.latest_checkpoint().ok_or(ReleaseLogError::Malformed("there is no checkpoint"))?.tree_size();
        let malformed = || ReleaseLogError::Malformed("a record cannot be read");
        let mut unread_records = usize::try_from(size).map_err(|_| ReleaseLogError::TooLarge)?;
        for bytes in record_layers {
            let width = unread_records.min(RECORDS_PER_LAYER);
            unread_records -= width;
            for record in tiles::split_tile_entries(bytes, width as u64).ok_or_else(malformed)? {
                log.append(ReleaseRecord::parse(record).map_err(|_| malformed())?);
            }
        }

        for note in &log.checkpoints {
            if !policy.is_signed_by_trusted_log(note.checkpoint()) {
                return Err(ReleaseLogError::Unsigned);
            }

            // If a layer of records was removed, the latest checkpoint lacks leaves.
            let leaves = usize::try_from(note.tree_size()).ok().and_then(|size| log.leaf_hashes.get(..size));
            let root = leaves.map(merkle::tree_hash).ok_or(ReleaseLogError::Root)?;
            if root.as_bytes() != note.checkpoint().root_hash().as_bytes() {
                return Err(ReleaseLogError::Root);
            }
        }

        Ok(log)
    }

    /// The log as a manifest, and the blobs that must be uploaded before it.
    ///
    /// # Errors
    /// [`ReleaseLogError::TooLarge`].
    pub fn to_manifest(&self) -> Result<(Manifest, Vec<Vec<u8>>), ReleaseLogError> {
        if self.releases.len() > MAX_RECORDS {
            return Err(ReleaseLogError::TooLarge);
        }

        let inline_descriptor = |media_type: &str, bytes: &[u8]| Descriptor {
            data: Some(bytes.to_vec()),
            ..Descriptor::from_content(media_type, bytes)
        };
        let checkpoints =
            self.checkpoints.iter().map(|note| inline_descriptor(LOG_CHECKPOINT, note.text().as_bytes()));
        let mut layers: Vec<Descriptor> = checkpoints.collect();
        let mut blobs: Vec<Vec<u8>> = layers.iter().filter_map(|layer| layer.data.clone()).collect();

        let mut last_full_layer = None;
        for releases in self.releases.chunks(RECORDS_PER_LAYER) {
            let bytes: Vec<u8> =
                releases.iter().flat_map(|release| encode_tile_entry(&release.to_bytes())).collect();
            if releases.len() == RECORDS_PER_LAYER {
                layers.push(Descriptor::from_content(LOG_ENTRIES, &bytes));
                // Earlier full layers were uploaded with earlier versions of the log.
                last_full_layer = Some(bytes);
            } else {
                layers.push(inline_descriptor(LOG_ENTRIES, &bytes));
                blobs.push(bytes);
            }
        }
        blobs.extend(last_full_layer);

        Ok((Manifest::new_standalone_artifact(LOG, layers)?, blobs))
    }

    /// All releases, the oldest first.
    pub fn releases(&self) -> &[ReleaseRecord] {
        &self.releases
    }

    /// The releases that tags must already follow: all except those that are missing in a checkpoint from the
    /// last [`TAG_GRACE_PERIOD`] period.
    pub fn releases_past_grace_period(&self, log_rule: &ReleaseLogRule, now: Timestamp) -> &[ReleaseRecord] {
        let recent = self.checkpoints.iter().filter(|note| is_within_grace_period(note, log_rule, now));
        let size = recent
            .map(SignedCheckpoint::tree_size)
            .min()
            .and_then(|size| usize::try_from(size).ok())
            .unwrap_or(self.releases.len());
        self.releases.get(..size).unwrap_or(&self.releases)
    }

    /// The latest checkpoint.
    pub fn latest_checkpoint(&self) -> Option<&SignedCheckpoint> {
        self.checkpoints.first()
    }

    /// Adds a release.
    pub fn append(&mut self, release: ReleaseRecord) {
        self.leaf_hashes.push(merkle::hash_leaf(&release.to_bytes()));
        self.releases.push(release);
    }

    /// The body of a checkpoint for the whole log, for the log to sign.
    pub fn checkpoint_body(&self, key: &LogKey) -> String {
        key.checkpoint_body(self.leaf_hashes.len(), &merkle::tree_hash(&self.leaf_hashes))
    }

    /// Adds a signed checkpoint for the whole log. Earlier checkpoints are kept only if they are recent.
    pub fn add_checkpoint(&mut self, note: SignedCheckpoint, log_rule: &ReleaseLogRule, now: Timestamp) {
        self.checkpoints.retain(|earlier| {
            earlier.tree_size() < note.tree_size() && is_within_grace_period(earlier, log_rule, now)
        });
        self.checkpoints.truncate(MAX_CHECKPOINTS - 1);
        self.checkpoints.insert(0, note);
    }

    /// The size of the largest tree whose checkpoint has a cosignature of `witness`.
    pub fn size_cosigned_by(&self, witness: &Witness) -> u64 {
        let is_cosigned = |note: &&SignedCheckpoint| witness.cosigned_at(note.checkpoint()).is_some();
        self.checkpoints.iter().filter(is_cosigned).map(SignedCheckpoint::tree_size).max().unwrap_or_default()
    }

    /// Whether this log begins with all releases of `other`.
    pub fn begins_with(&self, other: &Self) -> bool {
        self.leaf_hashes.starts_with(&other.leaf_hashes)
    }

    /// The consistency proof between the log's first `old_size` releases and the whole log.
    pub fn consistency_proof(&self, old_size: usize) -> Vec<Digest> {
        merkle::consistency_proof(&self.leaf_hashes, old_size)
    }

    /// The entry of an image whose votes state one of these repository names. `None` if the log lacks the
    /// image.
    ///
    /// # Errors
    /// Why the latest checkpoint is not trusted.
    pub fn find_entry(
        &self,
        image: Digest,
        names: &RepositoryNameHashes,
        log_rule: &ReleaseLogRule,
    ) -> Result<Option<ReleaseLogEntry>, String> {
        let Some(index) = self.find_index(image, names) else { return Ok(None) };
        let note = self.latest_checkpoint().ok_or("the release log has no checkpoint")?;

        let log = log_rule.key().name().to_owned();
        let witnessed_at = verify_checkpoint_time(note, log_rule)?;
        Ok(Some(ReleaseLogEntry { log, index: index as u64, size: note.tree_size(), witnessed_at }))
    }

    /// The index of the release with an image whose votes state one of these repository names.
    pub fn find_index(&self, image: Digest, names: &RepositoryNameHashes) -> Option<usize> {
        self.releases.iter().position(|release| release.contains_image(image) && release.has_name_in(names))
    }

    /// The index of a logged release that contradicts `release`.
    pub fn find_contradiction(&self, release: &ReleaseRecord, agreement: AgreementLevel) -> Option<usize> {
        self.releases.iter().position(|other| other.contradicts(release, agreement))
    }

    /// The proof for the release at `index`, with its record, under the latest checkpoint.
    pub fn inclusion_proof(&self, index: u64) -> Option<InclusionProof> {
        let note = self.latest_checkpoint()?;
        let position = usize::try_from(index).ok()?;
        let leaves = self.leaf_hashes.get(..usize::try_from(note.tree_size()).ok()?)?;
        let record = self.releases.get(position)?.to_bytes();
        if position >= leaves.len() {
            return None;
        }

        let hashes = merkle::inclusion_proof(leaves, position);
        Some(InclusionProof::new(index, hashes, note.clone()).with_entry(record))
    }
}

/// When a quorum of witnesses had cosigned a checkpoint.
///
/// # Errors
/// Why the checkpoint is not trusted.
pub fn verify_checkpoint_time(
    note: &SignedCheckpoint,
    log_rule: &ReleaseLogRule,
) -> Result<Timestamp, String> {
    // The policy parser refuses release logs without witnesses.
    log_rule
        .log
        .verify_cosignature_time(note.checkpoint())?
        .ok_or_else(|| "the release log requires no witnesses".to_owned())
}

/// Whether a quorum of witnesses cosigned a checkpoint within the last [`TAG_GRACE_PERIOD`] period.
fn is_within_grace_period(note: &SignedCheckpoint, log_rule: &ReleaseLogRule, now: Timestamp) -> bool {
    verify_checkpoint_time(note, log_rule)
        .is_ok_and(|witnessed_at| now.duration_since(witnessed_at) < TAG_GRACE_PERIOD)
}

/// Verifies a proof that a release log has an image, whose votes state one of these repository names.
///
/// # Errors
/// Why the proof is rejected.
pub fn verify_release_proof(
    proof: &InclusionProof,
    image: Digest,
    names: &RepositoryNameHashes,
    log_rule: &ReleaseLogRule,
) -> Result<ReleaseLogEntry, String> {
    let release = ReleaseRecord::parse(proof.entry()).map_err(|error| error.to_string())?;
    if !release.contains_image(image) || !release.has_name_in(names) {
        return Err("the proof is for another release".to_owned());
    }
    if !proof.proves_inclusion_of(proof.entry()) {
        return Err("the proof does not match its checkpoint".to_owned());
    }

    let witnessed_at = verify_checkpoint_time(proof.signed_checkpoint(), log_rule)?;
    let log = log_rule.key().name().to_owned();
    Ok(ReleaseLogEntry {
        log,
        index: proof.index(),
        size: proof.signed_checkpoint().tree_size(),
        witnessed_at,
    })
}

/// A record with its length before it, as in C2SP `tlog-tiles`. Records have at most 65,535 bytes.
fn encode_tile_entry(record: &[u8]) -> Vec<u8> {
    [&u16::try_from(record.len()).unwrap_or(u16::MAX).to_be_bytes()[..], record].concat()
}
