//! The record of a release: everything that its builders agreed on.
//!
//! A record is a list of leaves. The first leaf has the commit and the index. One leaf for each system
//! follows, sorted by system name. The root is the Merkle root (RFC 6962) over the leaves.
//!
//! Numbers are big-endian. A text has its length before it, in two bytes. In a record, each leaf is encoded
//! as a text.
//!
//! ```text
//! build   = channel[32] sequence[8] text(commit) text(source) text(target)
//! release = 1 build index[32] place[32] count[2] quorum[2] text(ref)
//! image   = 2 SHA-256(build) manifest[32] config[32] narHash[32] text(system)
//! ```
//!
//! - `channel`: the SHA-256 of the repository name in the votes
//! - `commit`: the bytes of the commit hash
//! - `place`: the SHA-256 of the name of the repository with the tags
//! - `quorum`: how many operators had to agree
//!
//! Absent values are empty texts.

use std::collections::{BTreeMap, BTreeSet};

use data_encoding::HEXLOWER;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, Repository};

use crate::attestation::source::normalize_source;
use crate::attestation::{BuildContent, CommitHash, Statement, StatementClaim};
use crate::policy::{AgreementLevel, Verdict, VoteStatus};
use crate::tlog::merkle::{self, MerkleFrontier};

/// The first byte of a leaf is its type.
const RELEASE_LEAF: u8 = 1;
const IMAGE_LEAF: u8 = 2;
/// The limit for entries in logs, whose length has 16 bits (C2SP `tlog-tiles`).
const MAX_RECORD_BYTES: usize = u16::MAX as usize;

/// A release, as recorded in a release log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseRecord {
    build: BuildInput,
    index: Digest,
    repository_hash: Digest,
    quorum: u16,
    git_ref: String,
    images: BTreeMap<String, RecordedImage>,
}

/// The repository names that votes for an image may state, as hashes.
#[derive(Debug, Clone, Default)]
pub struct RepositoryNameHashes(BTreeSet<Digest>);

impl<'a> FromIterator<&'a Repository> for RepositoryNameHashes {
    fn from_iter<T: IntoIterator<Item = &'a Repository>>(names: T) -> Self {
        Self(names.into_iter().map(hash_repository_name).collect())
    }
}

/// The input of a build. Builders must get the same result for the same input.
#[derive(Debug, Clone, PartialEq, Eq)]
struct BuildInput {
    name_hash: Digest,
    sequence: u64,
    commit: CommitHash,
    source: String,
    target: String,
}

/// The image of one system.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordedImage {
    /// The digest of the manifest.
    pub manifest: Digest,
    /// The digest of the config, which does not depend on the compression of the layers.
    pub config: Digest,
    /// The narHash of the build result.
    pub nar_hash: NarHash,
}

/// The bytes are not a release record.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a release record")]
pub struct ReleaseRecordError;

impl ReleaseRecord {
    /// The release that a verdict approves. `None` if the quorum is not met for every platform.
    pub fn from_verdict(verdict: &Verdict) -> Option<Self> {
        let approval = verdict.approval()?;
        let group = verdict.group.as_ref()?;

        let mut images = BTreeMap::new();
        for row in &verdict.platforms {
            let Some(manifest) = row.digest else { continue };
            let mut counted =
                row.cells.iter().filter(|cell| cell.status == VoteStatus::Counted && row.have >= row.need);
            let content = counted.find_map(|cell| cell.content)?;
            let image = RecordedImage { manifest, config: content.config_digest, nar_hash: content.nar_hash };
            images.insert(row.system?.as_str().to_owned(), image);
        }

        let text_or_empty = |text: &Option<String>| text.clone().unwrap_or_default();
        let release = Self {
            build: BuildInput {
                name_hash: hash_repository_name(&group.name),
                sequence: group.sequence,
                commit: group.commit.clone(),
                source: text_or_empty(&group.source),
                target: text_or_empty(&group.target),
            },
            index: approval.digest(),
            repository_hash: hash_repository_name(approval.repository()),
            quorum: u16::try_from(approval.quorum().get()).ok()?,
            git_ref: approval.git_ref().unwrap_or_default().to_owned(),
            images,
        };

        // A release with a text of more than 65,535 bytes has no valid record.
        Self::parse(&release.to_bytes()).ok()
    }

    /// The same release under another git ref. `None` if a record cannot contain that ref.
    pub(super) fn with_git_ref(&self, git_ref: &str) -> Option<Self> {
        Self::parse(&Self { git_ref: git_ref.to_owned(), ..self.clone() }.to_bytes()).ok()
    }

    /// Parses a record, which must be in the canonical encoding.
    ///
    /// # Errors
    /// When the bytes are not a release record.
    pub fn parse(record: &[u8]) -> Result<Self, ReleaseRecordError> {
        let release = ReleaseRecordReader(record).read_release().ok_or(ReleaseRecordError)?;
        if record.len() <= MAX_RECORD_BYTES && release.to_bytes() == record {
            Ok(release)
        } else {
            Err(ReleaseRecordError)
        }
    }

    /// The canonical encoding of the release.
    pub fn to_bytes(&self) -> Vec<u8> {
        let mut record = Vec::new();
        for leaf in self.encode_leaves() {
            push_length_prefixed(&mut record, &leaf);
        }
        record
    }

    /// The Merkle root over the leaves. It identifies the release.
    pub fn merkle_root(&self) -> Digest {
        let mut tree = MerkleFrontier::default();
        for leaf in self.encode_leaves() {
            tree.push(merkle::hash_leaf(&leaf));
        }
        tree.root()
    }

    /// Whether both releases have the same build input, but different results. `agreement` selects the hash on
    /// which builders must agree. Another compression, git ref or index is not a contradiction.
    pub fn contradicts(&self, other: &Self, agreement: AgreementLevel) -> bool {
        let compared_content = |image: &RecordedImage| {
            agreement.compared_part(BuildContent { nar_hash: image.nar_hash, config_digest: image.config })
        };
        let differs = |(system, ours): (&String, &RecordedImage)| {
            other.images.get(system).is_some_and(|theirs| compared_content(theirs) != compared_content(ours))
        };

        // Releases with the same index have the same images.
        self.build == other.build && self.index != other.index && self.images.iter().any(differs)
    }

    /// Whether the votes for this release state one of these repository names.
    pub fn has_name_in(&self, names: &RepositoryNameHashes) -> bool {
        names.0.contains(&self.build.name_hash)
    }

    /// Whether the tags of the release are in this repository.
    pub fn is_tagged_in(&self, repository: &Repository) -> bool {
        self.repository_hash == hash_repository_name(repository)
    }

    /// Whether `image` is the release's index, or the manifest of one platform.
    pub fn contains_image(&self, image: Digest) -> bool {
        self.index == image || self.images.values().any(|one| one.manifest == image)
    }

    /// How many operators had to agree.
    pub fn quorum(&self) -> u16 {
        self.quorum
    }

    /// The position in the order of releases. A newer release has a higher number.
    pub fn sequence(&self) -> u64 {
        self.build.sequence
    }

    /// The commit that was built.
    pub fn commit(&self) -> &CommitHash {
        &self.build.commit
    }

    /// The flake attribute that was built, if the votes state one.
    pub fn target(&self) -> Option<&str> {
        Some(self.build.target.as_str()).filter(|text| !text.is_empty())
    }

    /// The digest of the release's index.
    pub fn index_digest(&self) -> Digest {
        self.index
    }

    /// The git ref by which tags accept the release, if any.
    pub fn git_ref(&self) -> Option<&str> {
        Some(self.git_ref.as_str()).filter(|text| !text.is_empty())
    }

    /// The image of each system.
    pub fn images(&self) -> &BTreeMap<String, RecordedImage> {
        &self.images
    }

    /// The first leaf, and the hashes of the other leaves. Each hash is the part that builders of one system
    /// vote for in a smart contract.
    pub fn first_leaf_and_image_hashes(&self) -> (Vec<u8>, Vec<Digest>) {
        let mut leaves = self.encode_leaves().into_iter();
        (leaves.next().unwrap_or_default(), leaves.map(|leaf| merkle::hash_leaf(&leaf)).collect())
    }

    fn encode_leaves(&self) -> Vec<Vec<u8>> {
        let build = self.build.to_bytes();
        let mut release =
            [&[RELEASE_LEAF][..], &build, self.index.as_bytes(), self.repository_hash.as_bytes()].concat();
        release.extend(encode_length(self.images.len()));
        release.extend(self.quorum.to_be_bytes());
        push_length_prefixed(&mut release, self.git_ref.as_bytes());

        let build = Digest::of(&build);
        let images = self.images.iter().map(|(system, image)| image.encode_leaf(&build, system));
        std::iter::once(release).chain(images).collect()
    }
}

impl BuildInput {
    fn to_bytes(&self) -> Vec<u8> {
        let mut build = Vec::new();
        build.extend(self.name_hash.as_bytes());
        build.extend(self.sequence.to_be_bytes());
        push_length_prefixed(
            &mut build,
            &HEXLOWER.decode(self.commit.as_str().as_bytes()).unwrap_or_default(),
        );
        push_length_prefixed(&mut build, self.source.as_bytes());
        push_length_prefixed(&mut build, self.target.as_bytes());
        build
    }
}

impl RecordedImage {
    fn encode_leaf(&self, build_hash: &Digest, system: &str) -> Vec<u8> {
        let Self { manifest, config, nar_hash } = self;
        let mut leaf = vec![IMAGE_LEAF];
        for hash in [build_hash.as_bytes(), manifest.as_bytes(), config.as_bytes(), nar_hash.as_bytes()] {
            leaf.extend(hash);
        }
        push_length_prefixed(&mut leaf, system.as_bytes());
        leaf
    }
}

/// The hash of the leaf that a build statement confirms in the record of its release. `None` for a dissent.
pub fn hash_image_leaf(statement: &Statement) -> Option<Digest> {
    let StatementClaim::Build = statement.claim else { return None };

    let stated = &statement.build;
    let build = BuildInput {
        name_hash: hash_repository_name(&statement.name),
        sequence: stated.sequence,
        commit: stated.commit.clone(),
        source: stated.source_uri.as_deref().map_or_default(normalize_source).into_owned(),
        target: stated.target.clone().unwrap_or_default(),
    };

    let BuildContent { nar_hash, config_digest: config } = stated.content;
    let image = RecordedImage { manifest: statement.subject, config, nar_hash };
    Some(merkle::hash_leaf(&image.encode_leaf(&Digest::of(&build.to_bytes()), stated.system.as_str())))
}

fn hash_repository_name(name: &Repository) -> Digest {
    Digest::of(name.to_string().as_bytes())
}

/// A length that does not fit is written as the maximum. `ReleaseRecord::parse` refuses the resulting record.
fn encode_length(length: usize) -> [u8; 2] {
    u16::try_from(length).unwrap_or(u16::MAX).to_be_bytes()
}

fn push_length_prefixed(output: &mut Vec<u8>, bytes: &[u8]) {
    output.extend(encode_length(bytes.len()));
    output.extend(bytes);
}

/// The rest of a record or leaf that is not parsed yet.
struct ReleaseRecordReader<'a>(&'a [u8]);

impl<'a> ReleaseRecordReader<'a> {
    fn read_release(mut self) -> Option<ReleaseRecord> {
        let mut first_leaf = ReleaseRecordReader(self.read_length_prefixed()?);
        first_leaf.expect_type(RELEASE_LEAF)?;
        let build = BuildInput {
            name_hash: first_leaf.read_digest()?,
            sequence: u64::from_be_bytes(first_leaf.read_array()?),
            commit: HEXLOWER.encode(first_leaf.read_length_prefixed()?).parse().ok()?,
            source: first_leaf.read_string()?,
            target: first_leaf.read_string()?,
        };
        let index = first_leaf.read_digest()?;
        let repository_hash = first_leaf.read_digest()?;
        let image_count = u16::from_be_bytes(first_leaf.read_array()?);
        let quorum = u16::from_be_bytes(first_leaf.read_array()?);
        let git_ref = first_leaf.read_string()?;

        let mut images = BTreeMap::new();
        for _ in 0..image_count {
            let mut leaf = ReleaseRecordReader(self.read_length_prefixed()?);
            leaf.expect_type(IMAGE_LEAF)?;
            // `ReleaseRecord::parse` checks the hash of the build when it compares the encodings.
            leaf.read_digest()?;
            let manifest = leaf.read_digest()?;
            let config = leaf.read_digest()?;
            let image = RecordedImage { manifest, config, nar_hash: NarHash::from_bytes(leaf.read_array()?) };
            images.insert(leaf.read_string()?, image);
        }

        Some(ReleaseRecord { build, index, repository_hash, quorum, git_ref, images })
    }

    fn read_array<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (bytes, rest) = self.0.split_first_chunk()?;
        self.0 = rest;
        Some(*bytes)
    }

    fn expect_type(&mut self, leaf_type: u8) -> Option<()> {
        (self.read_array()? == [leaf_type]).then_some(())
    }

    fn read_digest(&mut self) -> Option<Digest> {
        self.read_array().map(Digest::from_bytes)
    }

    fn read_length_prefixed(&mut self) -> Option<&'a [u8]> {
        let length = u16::from_be_bytes(self.read_array()?);
        let (text, rest) = self.0.split_at_checked(length.into())?;
        self.0 = rest;
        Some(text)
    }

    fn read_string(&mut self) -> Option<String> {
        let text = std::str::from_utf8(self.read_length_prefixed()?).ok()?;
        // The text appears in output.
        (!text.contains(char::is_control)).then(|| text.to_owned())
    }
}
