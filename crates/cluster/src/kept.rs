//! The format of cached votes. Votes are only added, so a registry outage cannot hide a dissent.
//!
//! An entry has two lines: a header and an offline bundle. Entries are not trusted, and their votes are
//! verified before use. An attacker with write access can remove votes, but cannot create them.

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::pack::{ImageParts, MAX_BYTES, PackError};
use quorate_types::oci::{Digest, Reference, Repository, Tag, TagOrDigest};
use serde::{Deserialize, Serialize};

const KEPT_VOTES_MEDIA_TYPE: &str = "application/vnd.quorate.kept.v1+json";
/// The maximum number of tags in an entry. The oldest tags are dropped first.
const MAX_TAGS: usize = 64;
/// The size limit of the header line, in bytes.
pub const MAX_HEADER_BYTES: usize = 32 << 10;
/// The size limit of an entry, in bytes.
pub const MAX_ENTRY_BYTES: usize = MAX_BYTES;

/// The cache entry of one image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptVotes {
    /// The header.
    pub header: KeptVotesHeader,
    /// The manifests and votes of the image.
    pub parts: ImageParts,
}

/// The header of a cache entry, which identifies the image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeptVotesHeader {
    /// The repository of the image.
    pub repository: Repository,
    /// The digest of the image.
    pub digest: Digest,
    /// When the image and its votes were last read completely from the registry.
    pub answered: Timestamp,
    /// When each tag last named the image.
    pub tags: BTreeMap<Tag, Timestamp>,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct RawKeptVotesHeader {
    media_type: String,
    image: String,
    answered: Timestamp,
    tags: BTreeMap<String, Timestamp>,
}

/// Why a cache entry is invalid.
#[derive(Debug, thiserror::Error)]
pub enum KeptVotesError {
    /// The header is malformed, or has another media type.
    #[error("the first line is not a valid header")]
    Head,
    /// The offline bundle is malformed, or belongs to another image.
    #[error("the second line is not an offline bundle of the image")]
    Pack(#[from] PackError),
}

impl KeptVotesHeader {
    /// The image, by its digest.
    pub fn image(&self) -> Reference {
        self.repository.at_digest(self.digest)
    }

    /// Parses the header line.
    ///
    /// # Errors
    /// [`KeptVotesError::Head`].
    pub fn parse(line: &[u8]) -> Result<Self, KeptVotesError> {
        if line.len() > MAX_HEADER_BYTES {
            return Err(KeptVotesError::Head);
        }

        let head: RawKeptVotesHeader = serde_json::from_slice(line).map_err(|_| KeptVotesError::Head)?;
        if head.media_type != KEPT_VOTES_MEDIA_TYPE {
            return Err(KeptVotesError::Head);
        }

        let image: Reference = head.image.parse().map_err(|_| KeptVotesError::Head)?;
        let TagOrDigest::Digest(digest) = image.target else { return Err(KeptVotesError::Head) };

        let tags =
            head.tags.into_iter().map(|(tag, at)| Ok((tag.parse().map_err(|_| KeptVotesError::Head)?, at)));
        let tags = tags.collect::<Result<_, KeptVotesError>>()?;
        Ok(Self { repository: image.repository, digest, answered: head.answered, tags })
    }
}

impl KeptVotes {
    /// Parses a cache entry.
    ///
    /// # Errors
    /// See [`KeptVotesError`].
    pub fn parse(bytes: &[u8]) -> Result<Self, KeptVotesError> {
        let mut lines = bytes.splitn(2, |byte| *byte == b'\n');
        let header = KeptVotesHeader::parse(lines.next().unwrap_or_default())?;
        let pack = lines.next().unwrap_or_default();
        let parts = ImageParts::from_offline_bundle(pack.strip_suffix(b"\n").unwrap_or(pack).to_vec())?;

        match parts.digest() {
            digest if digest == header.digest => Ok(Self { header, parts }),
            other => Err(PackError::OtherImage(other).into()),
        }
    }

    /// Parses concatenated cache entries, and skips invalid ones.
    pub fn parse_concatenated(bytes: &[u8]) -> impl Iterator<Item = Self> {
        let lines: Vec<&[u8]> = bytes.split_inclusive(|byte| *byte == b'\n').collect();
        let pairs: Vec<Vec<u8>> = lines.chunks(2).map(<[_]>::concat).collect();
        pairs.into_iter().filter_map(|pair| Self::parse(&pair).ok())
    }

    /// Serializes the cache entry.
    ///
    /// # Errors
    /// When the entry exceeds the limits of an offline bundle.
    pub fn to_bytes(&self) -> Result<Vec<u8>, PackError> {
        let head = RawKeptVotesHeader {
            media_type: KEPT_VOTES_MEDIA_TYPE.to_owned(),
            image: self.header.image().to_string(),
            answered: self.header.answered,
            tags: self.header.tags.iter().map(|(tag, at)| (tag.to_string(), *at)).collect(),
        };

        // Serializing strings and times cannot fail.
        let mut bytes = serde_json::to_vec(&head).unwrap_or_default();
        bytes.push(b'\n');
        bytes.extend_from_slice(self.parts.to_offline_bundle()?.bytes());
        bytes.push(b'\n');

        if bytes.len() > MAX_ENTRY_BYTES { Err(PackError::TooLarge(bytes.len())) } else { Ok(bytes) }
    }

    /// Merges `other` into this entry, if both belong to the same image. No vote is removed.
    pub fn merge(&mut self, other: Self) {
        if other.header.image() != self.header.image() {
            return;
        }

        self.header.answered = self.header.answered.max(other.header.answered);
        for (tag, seen_at) in other.header.tags {
            let last = self.header.tags.entry(tag).or_insert(seen_at);
            *last = seen_at.max(*last);
        }

        while self.header.tags.len() > MAX_TAGS {
            let oldest = self.header.tags.iter().min_by_key(|(_, at)| **at);
            let Some(oldest) = oldest.map(|(tag, _)| tag.clone()) else { break };
            self.header.tags.remove(&oldest);
        }

        self.parts.children.extend(other.parts.children);
        self.parts.bundles.extend(other.parts.bundles);
    }
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::media_type::INDEX;

    use super::*;

    fn sample_entry(tag: &str, time: &str, bundle: &str) -> KeptVotes {
        let mut parts = ImageParts::from_root(INDEX, b"index".to_vec());
        parts.add_bundle(bundle.as_bytes().to_vec());
        let header = KeptVotesHeader {
            repository: "ghcr.io/acme/app".parse().unwrap(),
            digest: parts.digest(),
            answered: time.parse().unwrap(),
            tags: [(tag.parse().unwrap(), time.parse().unwrap())].into(),
        };
        KeptVotes { header, parts }
    }

    const EARLY: &str = "2026-01-01T00:00:00Z";
    const LATE: &str = "2026-01-02T00:00:00Z";

    #[test]
    fn merging_keeps_all_votes() {
        let (early, late) = (sample_entry("1.4", EARLY, "yes"), sample_entry("latest", LATE, "no"));
        let mut both = early.clone();
        both.merge(late.clone());
        let mut other = late.clone();
        other.merge(early.clone());
        assert_eq!(both, other);
        assert_eq!((both.parts.bundles.len(), both.header.tags.len()), (2, 2));
        assert_eq!(both.header.answered, late.header.answered);
        // An entry of another image is ignored.
        let mut elsewhere = late.clone();
        elsewhere.header.repository = "ghcr.io/acme/other".parse().unwrap();
        both.merge(elsewhere);
        assert_eq!(both, other);
        for number in 0..100 {
            both.merge(sample_entry(&format!("t{number}"), LATE, "yes"));
        }
        assert_eq!(both.header.tags.len(), MAX_TAGS);
        assert!(!both.header.tags.contains_key(&"1.4".parse().unwrap()), "the oldest goes first");
    }

    #[test]
    fn single_and_concatenated_entries_round_trip() {
        let (one, other) = (sample_entry("1", EARLY, "a"), sample_entry("2", LATE, "b"));
        let bytes = one.to_bytes().unwrap();
        assert_eq!(KeptVotes::parse(&bytes).unwrap(), one);
        let text = String::from_utf8(bytes.clone()).unwrap();
        let damaged = text.replacen("sha256:", "sha256:0", 1);
        for bad in ["", "\n", "{}\n{}\n", &damaged, &text.replacen("kept.v1", "kept.v2", 1)] {
            assert!(KeptVotes::parse(bad.as_bytes()).is_err(), "{bad}");
        }
        let all = [damaged.as_bytes(), &bytes, &other.to_bytes().unwrap(), b"{"].concat();
        assert_eq!(KeptVotes::parse_concatenated(&all).collect::<Vec<_>>(), [one, other]);
    }
}
