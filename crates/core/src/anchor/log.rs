//! A release log as stored in a registry: one manifest.
//!
//! Its first layers are checkpoints, the latest one first. The other layers have 256 records each, in the
//! format of C2SP `tlog-tiles`. The manifest itself contains all layers except full layers of records. Recent
//! earlier checkpoints are kept, because they show which releases are new. Tags have some time to follow
//! these.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};

use super::{Names, Release};
use crate::attestation::{LogKey, Witness};
use crate::oci::manifest::ManifestError;
use crate::oci::media_type::{LOG, LOG_CHECKPOINT, LOG_ENTRIES};
use crate::oci::{Descriptor, Digest, Manifest};
use crate::policy::{AgreementLevel, ReleaseLogRule};
use crate::tlog::{LogPolicy, Note, Proof, merkle, tiles};

const RECORDS_PER_LAYER: usize = 256;
/// The largest number of releases in a log.
pub const MAX_RECORDS: usize = 64 * RECORDS_PER_LAYER;
const MAX_CHECKPOINTS: usize = 16;
/// How long tags may still point to the previous release after a newer one was logged.
pub const GRACE: SignedDuration = SignedDuration::from_mins(10);
const MAX_LAYER_BYTES: u64 = 4 << 20;

/// A release log.
#[derive(Debug, Clone, Default)]
pub struct Log {
    releases: Vec<Release>,
    leaves: Vec<Digest>,
    /// The latest one first.
    checkpoints: Vec<Note>,
}

/// The entry of a release in a release log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Held {
    /// The name of the log.
    pub log: String,
    /// The index of the release in the log.
    pub index: u64,
    /// The number of entries in the log at the time `seen`.
    pub size: u64,
    /// When a quorum of witnesses had cosigned the log's checkpoint.
    pub seen: Timestamp,
}

/// Why a release log cannot be read or written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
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

impl Log {
    /// The layers whose content is not in the manifest, and must be fetched.
    ///
    /// # Errors
    /// When the manifest is not a release log, or is too large.
    pub fn elsewhere(manifest: &Manifest) -> Result<Vec<&Descriptor>, LogError> {
        if manifest.artifact_type.as_deref() != Some(LOG) {
            return Err(LogError::OtherType);
        }
        let all = &manifest.layers;
        if all.len() > MAX_RECORDS / RECORDS_PER_LAYER + MAX_CHECKPOINTS
            || all.iter().any(|layer| layer.size > MAX_LAYER_BYTES)
        {
            return Err(LogError::TooLarge);
        }
        Ok(all.iter().filter(|layer| layer.data.is_none()).collect())
    }

    /// Reads a log that `policy` trusts. `blobs` has the layers that are not in the manifest. Cosignatures
    /// are not checked.
    ///
    /// # Errors
    /// See [`LogError`].
    pub fn parse(
        manifest: &Manifest,
        blobs: &BTreeMap<Digest, Vec<u8>>,
        policy: &LogPolicy,
    ) -> Result<Self, LogError> {
        Self::elsewhere(manifest)?;
        let (mut log, mut record_layers) = (Self::default(), Vec::new());
        for layer in &manifest.layers {
            let bytes = layer.data.as_ref().or_else(|| blobs.get(&layer.digest));
            let bytes = bytes.ok_or(LogError::Malformed("a layer is missing"))?;
            match layer.media_type.as_str() {
                LOG_ENTRIES => record_layers.push(bytes),
                LOG_CHECKPOINT => {
                    let note = std::str::from_utf8(bytes).ok().and_then(Note::parse);
                    log.checkpoints.push(note.ok_or(LogError::Malformed("a checkpoint cannot be read"))?);
                }
                _ => return Err(LogError::Malformed("a layer has an unknown media type")),
            }
        }
        let size = log.last().ok_or(LogError::Malformed("there is no checkpoint"))?.size();
        let malformed = || LogError::Malformed("a record cannot be read");
        let mut missing = usize::try_from(size).map_err(|_| LogError::TooLarge)?;
        for bytes in record_layers {
            let width = missing.min(RECORDS_PER_LAYER);
            missing -= width;
            for record in tiles::split(bytes, width as u64).ok_or_else(malformed)? {
                log.add(Release::parse(record).map_err(|_| malformed())?);
            }
        }
        for note in &log.checkpoints {
            if !policy.signed(note.checkpoint()) {
                return Err(LogError::Unsigned);
            }
            let leaves = usize::try_from(note.size()).ok().and_then(|size| log.leaves.get(..size));
            let root = leaves.map(merkle::all).ok_or(LogError::Root)?;
            if missing > 0 || root.as_bytes() != note.checkpoint().root_hash().as_bytes() {
                return Err(LogError::Root);
            }
        }
        Ok(log)
    }

    /// The log as a manifest, and the blobs that must be uploaded before it.
    ///
    /// # Errors
    /// [`LogError::TooLarge`].
    pub fn to_manifest(&self) -> Result<(Manifest, Vec<Vec<u8>>), LogError> {
        if self.releases.len() > MAX_RECORDS {
            return Err(LogError::TooLarge);
        }
        let inlined = |media_type: &str, bytes: &[u8]| Descriptor {
            data: Some(bytes.to_vec()),
            ..Descriptor::of(media_type, bytes)
        };
        let checkpoints = self.checkpoints.iter().map(|note| inlined(LOG_CHECKPOINT, note.text().as_bytes()));
        let mut layers: Vec<Descriptor> = checkpoints.collect();
        let mut blobs: Vec<Vec<u8>> = layers.iter().filter_map(|layer| layer.data.clone()).collect();
        let mut last_full_layer = None;
        for releases in self.releases.chunks(RECORDS_PER_LAYER) {
            let bytes: Vec<u8> = releases.iter().flat_map(|release| entry(&release.record())).collect();
            if releases.len() == RECORDS_PER_LAYER {
                layers.push(Descriptor::of(LOG_ENTRIES, &bytes));
                // Earlier full layers were uploaded with earlier versions of the log.
                last_full_layer = Some(bytes);
            } else {
                layers.push(inlined(LOG_ENTRIES, &bytes));
                blobs.push(bytes);
            }
        }
        blobs.extend(last_full_layer);
        Ok((Manifest::alone(LOG, layers)?, blobs))
    }

    /// All releases, the oldest first.
    pub fn releases(&self) -> &[Release] {
        &self.releases
    }

    /// The releases that tags must already follow: all except those that are missing in a checkpoint from the
    /// last [`GRACE`] period.
    pub fn settled(&self, anchor: &ReleaseLogRule, now: Timestamp) -> &[Release] {
        let recent = self.checkpoints.iter().filter(|note| is_recent(note, anchor, now));
        let size = recent
            .map(Note::size)
            .min()
            .and_then(|size| usize::try_from(size).ok())
            .unwrap_or(self.releases.len());
        self.releases.get(..size).unwrap_or(&self.releases)
    }

    /// The latest checkpoint.
    pub fn last(&self) -> Option<&Note> {
        self.checkpoints.first()
    }

    /// Adds a release.
    pub fn add(&mut self, release: Release) {
        self.leaves.push(merkle::leaf(&release.record()));
        self.releases.push(release);
    }

    /// The body of a checkpoint for the whole log, for the log to sign.
    pub fn body(&self, key: &LogKey) -> String {
        key.checkpoint_body(self.leaves.len(), &merkle::all(&self.leaves))
    }

    /// Adds a signed checkpoint for the whole log. Earlier checkpoints are kept only if they are recent.
    pub fn seal(&mut self, note: Note, anchor: &ReleaseLogRule, now: Timestamp) {
        self.checkpoints.retain(|earlier| earlier.size() < note.size() && is_recent(earlier, anchor, now));
        self.checkpoints.truncate(MAX_CHECKPOINTS - 1);
        self.checkpoints.insert(0, note);
    }

    /// The size of the largest tree whose checkpoint has a cosignature of `witness`.
    pub fn known_to(&self, witness: &Witness) -> u64 {
        let seen = |note: &&Note| witness.cosigned_at(note.checkpoint()).is_some();
        self.checkpoints.iter().filter(seen).map(Note::size).max().unwrap_or_default()
    }

    /// Whether this log begins with all releases of `other`.
    pub fn begins_with(&self, other: &Self) -> bool {
        self.leaves.starts_with(&other.leaves)
    }

    /// The consistency proof between the log's first `old_size` releases and the whole log.
    pub fn growth(&self, size: usize) -> Vec<Digest> {
        merkle::growth(&self.leaves, size)
    }

    /// The entry of an image whose votes state one of these repository names. `None` if the log lacks the
    /// image.
    ///
    /// # Errors
    /// Why the latest checkpoint is not trusted.
    pub fn find(
        &self,
        image: Digest,
        names: &Names,
        anchor: &ReleaseLogRule,
    ) -> Result<Option<Held>, String> {
        let Some(index) = self.place(image, names) else { return Ok(None) };
        let note = self.last().ok_or("the release log has no checkpoint")?;
        let (log, seen) = (anchor.key().name().to_owned(), seen(note, anchor)?);
        Ok(Some(Held { log, index: index as u64, size: note.size(), seen }))
    }

    /// The index of the release with an image whose votes state one of these repository names.
    pub fn place(&self, image: Digest, names: &Names) -> Option<usize> {
        self.releases.iter().position(|release| release.has(image) && release.is_of(names))
    }

    /// The index of a logged release that contradicts `release`.
    pub fn contradiction(&self, release: &Release, agree: AgreementLevel) -> Option<usize> {
        self.releases.iter().position(|other| other.contradicts(release, agree))
    }

    /// The proof for the release at `index`, with its record, under the latest checkpoint.
    pub fn proof(&self, index: u64) -> Option<Proof> {
        let note = self.last()?;
        let at = usize::try_from(index).ok()?;
        let leaves = self.leaves.get(..usize::try_from(note.size()).ok()?)?;
        let record = self.releases.get(at)?.record();
        (at < leaves.len())
            .then(|| Proof::new(index, merkle::inclusion(leaves, at), note.clone()).with(record))
    }
}

/// When a quorum of witnesses had cosigned a checkpoint.
///
/// # Errors
/// Why the checkpoint is not trusted.
pub fn seen(note: &Note, anchor: &ReleaseLogRule) -> Result<Timestamp, String> {
    // The policy parser refuses release logs without witnesses.
    anchor.log.seen(note.checkpoint())?.ok_or_else(|| "the release log requires no witnesses".to_owned())
}

/// Whether a quorum of witnesses cosigned a checkpoint within the last [`GRACE`] period.
fn is_recent(note: &Note, anchor: &ReleaseLogRule, now: Timestamp) -> bool {
    seen(note, anchor).is_ok_and(|seen| now.duration_since(seen) < GRACE)
}

/// Verifies a proof that a release log has an image, whose votes state one of these repository names.
///
/// # Errors
/// Why the proof is rejected.
pub fn proven(proof: &Proof, image: Digest, names: &Names, anchor: &ReleaseLogRule) -> Result<Held, String> {
    let release = Release::parse(proof.entry()).map_err(|error| error.to_string())?;
    if !release.has(image) || !release.is_of(names) {
        return Err("the proof is for another release".to_owned());
    }
    if !proof.holds(proof.entry()) {
        return Err("the proof does not match its checkpoint".to_owned());
    }
    let seen = seen(proof.note(), anchor)?;
    let log = anchor.key().name().to_owned();
    Ok(Held { log, index: proof.index(), size: proof.note().size(), seen })
}

/// A record with its length before it, as in C2SP `tlog-tiles`. Records have at most 65,535 bytes.
fn entry(record: &[u8]) -> Vec<u8> {
    [&u16::try_from(record.len()).unwrap_or(u16::MAX).to_be_bytes()[..], record].concat()
}
