//! The folder in which a cluster keeps votes: one file for each image, with a limit on the total size.

use std::collections::{BTreeSet, HashMap};
use std::fs::{self, File};
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use jiff::Timestamp;
use quorate_cluster::kept::{KeptVotes, KeptVotesHeader, MAX_ENTRY_BYTES, MAX_HEADER_BYTES};
use quorate_system::files;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Tag, TagOrDigest};
use tokio::sync::Notify;

use super::retention::{RankedEntries, RetentionFacts, RetentionLimits};
use super::unwritten_dissents::UnwrittenDissents;

/// The suffix of a file name. Before it is the digest of the image's reference.
const VOTES_SUFFIX: &str = ".kept";
/// The suffix of an empty file that marks an image with a dissent. Such images are removed last.
const DISSENT_SUFFIX: &str = ".dissent";
/// The total size of all files. When it is exceeded, the images with the oldest reads are removed.
pub(super) const MAX_FOLDER_BYTES: usize = 256 << 20;

/// A folder of stored votes.
#[derive(Debug)]
pub struct VoteFolder {
    path: PathBuf,
    index: Mutex<VoteFolderIndex>,
    /// Locked while votes are added to a file, so that none is lost between reading and writing.
    write_lock: Mutex<()>,
    unwritten: Mutex<UnwrittenDissents>,
    /// Notified after each change of a file.
    pub(super) changed: Notify,
}

#[derive(Debug, Default)]
struct VoteFolderIndex {
    /// By the result of [`hash_reference`] for the image, which is also the name of the file.
    images: HashMap<Digest, VoteFileSummary>,
    /// The latest kept digest of each tag, and its time.
    tags: HashMap<Reference, (Digest, Timestamp)>,
    total_bytes: usize,
    /// The number of the latest change. Changes are numbered from 1 each time the folder is opened.
    last_change: u64,
}

/// The facts about a file that are known without reading it.
#[derive(Debug, Clone, Copy)]
pub(super) struct VoteFileSummary {
    pub(super) bytes: usize,
    /// When a registry last returned all votes.
    pub(super) last_complete_read: Timestamp,
    /// Whether a builder dissents, or has conflicting votes.
    pub(super) has_dissent: bool,
    /// The number of the latest change of the file.
    pub(super) last_change: u64,
    /// The number of the latest change that added votes or proofs.
    pub(super) revision: u64,
}

impl VoteFileSummary {
    pub(super) fn retention_facts(&self) -> RetentionFacts {
        RetentionFacts {
            has_dissent: self.has_dissent,
            last_used: self.last_complete_read,
            bytes: self.bytes,
            is_foreign: false,
        }
    }
}

/// Votes to add to the file of an image.
pub(crate) struct NewVotes {
    pub(crate) kept: KeptVotes,
    /// The bundles to remove from the file.
    pub(crate) bundles_to_remove: BTreeSet<Digest>,
    pub(crate) has_dissent: bool,
    pub(crate) origin: VoteOrigin,
}

/// Where new votes come from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum VoteOrigin {
    Registry,
    /// Another replica or the Kubernetes API, from which the votes can be copied again after a crash.
    Replica,
}

/// The votes in a file, at one revision.
pub(crate) struct VoteFileRevision {
    pub(super) number: u64,
    pub(super) bundles: BTreeSet<Digest>,
}

impl VoteFolderIndex {
    /// Records a change of a file, and returns its revision.
    fn record_change(&mut self, header: &KeptVotesHeader, file: &VoteFileChange) -> u64 {
        for (tag, at) in &header.tags {
            let last_seen =
                self.tags.entry(header.repository.at_tag(tag.clone())).or_insert((header.digest, *at));
            let (_, last_seen_at) = *last_seen;
            if last_seen_at <= *at {
                *last_seen = (header.digest, *at);
            }
        }

        self.last_change += 1;
        let key = hash_reference(&header.image());
        let change = self.last_change;
        let before = self.images.get(&key).copied();

        let revision = match before {
            Some(before) if !file.has_new_parts => before.revision,
            _ => change,
        };
        let summary = VoteFileSummary {
            bytes: file.bytes,
            last_complete_read: header.answered,
            has_dissent: file.has_dissent || before.is_some_and(|before| before.has_dissent),
            last_change: change,
            revision,
        };

        self.images.insert(key, summary);
        self.total_bytes = self.total_bytes + file.bytes - before.map_or(0, |before| before.bytes);
        summary.revision
    }

    /// Removes the images that do not fit into `max_bytes` bytes, and returns their keys.
    fn shrink_to(&mut self, max_bytes: usize) -> Vec<Digest> {
        let entries = self.images.iter().map(|(key, file)| (*key, file.retention_facts())).collect();
        let limits = RetentionLimits { max_images: usize::MAX, max_bytes, used_since: Timestamp::MIN };
        let removed: Vec<_> = RankedEntries::new(entries, limits).dropped_keys().collect();

        for key in &removed {
            self.images.remove(key);
        }
        self.total_bytes = self.images.values().map(|file| file.bytes).sum();
        self.tags.retain(|tag, (digest, _)| {
            self.images.contains_key(&hash_reference(&tag.repository.at_digest(*digest)))
        });
        removed
    }
}

/// A file that was found or written.
struct VoteFileChange {
    bytes: usize,
    has_dissent: bool,
    has_new_parts: bool,
}

impl VoteFolder {
    /// Opens or creates the folder at `path`, and reads the votes that an earlier run stored there.
    ///
    /// # Errors
    /// When the folder cannot be created, read or written.
    pub fn open(path: &Path) -> Result<Self, Error> {
        let storage_error = |error: std::io::Error| {
            let unusable = Error::invalid_request(format!("cannot store votes in `{}`", path.display()));
            files::blame_folder(unusable, error, path, "`--keep`")
        };
        fs::create_dir_all(path).map_err(storage_error)?;

        let mut index = VoteFolderIndex::default();
        for entry in fs::read_dir(path).map_err(storage_error)? {
            let file = entry.map_err(storage_error)?.path();
            let is_vote_file =
                file.file_name().is_some_and(|name| name.to_string_lossy().ends_with(VOTES_SUFFIX));
            if !is_vote_file {
                continue;
            }

            match read_file_header(&file) {
                Ok(VoteFileHeader { header, file_bytes })
                    if file.ends_with(vote_file_name(hash_reference(&header.image()), VOTES_SUFFIX)) =>
                {
                    let has_dissent =
                        path.join(vote_file_name(hash_reference(&header.image()), DISSENT_SUFFIX)).exists();
                    let change = VoteFileChange { bytes: file_bytes, has_dissent, has_new_parts: true };
                    index.record_change(&header, &change);
                }
                // This file is only an error for its own image, when it is read.
                Err(error) if error.kind() != std::io::ErrorKind::InvalidData => {}
                // The file is incomplete, of an unknown version, or has a name under which no read would find it.
                _ => fs::remove_file(&file).map_err(storage_error)?,
            }
        }

        // Checks now that the folder is writable.
        tempfile::Builder::new().prefix(".part-").tempfile_in(path).map_err(storage_error)?;
        Ok(Self {
            path: path.to_owned(),
            index: Mutex::new(index),
            write_lock: Mutex::default(),
            unwritten: Mutex::default(),
            changed: Notify::new(),
        })
    }

    /// The stored votes on an image, which is given by digest; `None` if they cannot be read.
    pub fn get(&self, image: &Reference) -> Option<KeptVotes> {
        self.read_votes(image).ok().flatten()
    }

    /// The stored votes on an image, which is given by digest. An unreadable file is an error, because it may
    /// contain a dissent.
    pub(crate) fn read_votes(&self, image: &Reference) -> Result<Option<KeptVotes>, Error> {
        self.read_vote_file(hash_reference(image)).map_err(|error| {
            Error::undecided(format!("the stored votes on `{image}` cannot be read")).caused_by(error)
        })
    }

    /// Like [`Self::read_votes`], for the image with this key.
    pub(super) fn read_votes_by_key(&self, key: Digest) -> Result<Option<KeptVotes>, Error> {
        self.read_vote_file(key).map_err(|error| {
            let file = self.path.join(vote_file_name(key, VOTES_SUFFIX));
            Error::undecided(format!("the stored votes in `{}` cannot be read", file.display()))
                .caused_by(error)
        })
    }

    /// The summary of an image's file. A file that is read afterwards is at least as new.
    pub(super) fn file_summary(&self, image: &Reference) -> Option<VoteFileSummary> {
        self.file_summary_by_key(hash_reference(image))
    }

    /// Like [`Self::file_summary`], for the image with this key.
    pub(super) fn file_summary_by_key(&self, key: Digest) -> Option<VoteFileSummary> {
        self.lock_index().images.get(&key).copied()
    }

    /// The key of each file, and the facts that decide whether it stays.
    pub(super) fn list_retention_facts(&self) -> Vec<(Digest, RetentionFacts)> {
        self.lock_index().images.iter().map(|(key, file)| (*key, file.retention_facts())).collect()
    }

    /// The revision of an image's votes; 0 if there are none.
    pub(super) fn votes_revision(&self, image: &Reference) -> u64 {
        self.file_summary(image).map_or(0, |summary| summary.revision)
    }

    /// Gives the file with this key the number of a new change.
    pub(super) fn mark_as_changed(&self, key: Digest) {
        let index = &mut *self.lock_index();
        if let Some(entry) = index.images.get_mut(&key) {
            index.last_change += 1;
            entry.last_change = index.last_change;
        }
    }

    /// The files whose latest change has a number above `change`, in the order of their changes.
    pub(super) fn list_changes_after(&self, change: u64) -> Vec<(Digest, VoteFileSummary)> {
        let mut changes: Vec<_> = self
            .lock_index()
            .images
            .iter()
            .filter(|(_, entry)| entry.last_change > change)
            .map(|(key, entry)| (*key, *entry))
            .collect();
        changes.sort_unstable_by_key(|(_, summary)| summary.last_change);
        changes
    }

    /// The number of images in the folder.
    pub(super) fn count_images(&self) -> usize {
        self.lock_index().images.len()
    }

    /// The latest kept digest of a tag, and its time.
    pub fn find_tag_digest(&self, tag: &Reference) -> Option<(Digest, Timestamp)> {
        self.lock_index().tags.get(tag).copied()
    }

    /// Whether `digest` has ever been the kept digest of a tag.
    pub(super) fn has_tag_named(&self, tag: &Reference, digest: Digest) -> bool {
        let TagOrDigest::Tag(name) = &tag.target else { return false };
        self.find_tag_digest(tag).is_some_and(|(kept, _)| kept == digest)
            || self
                .get(&tag.repository.at_digest(digest))
                .is_some_and(|kept| kept.header.tags.contains_key(name))
    }

    /// When a registry last returned all votes on an image. For a tag, the time of its kept digest counts too.
    pub(super) fn last_read(&self, image: &Reference) -> Option<Timestamp> {
        match image.target {
            TagOrDigest::Tag(_) => {
                let (digest, time) = self.find_tag_digest(image)?;
                Some(time.min(self.last_read(&image.repository.at_digest(digest))?))
            }
            TagOrDigest::Digest(_) => self.file_summary(image).map(|summary| summary.last_complete_read),
        }
    }

    /// Records a tag in the file of an image, if there is such a file.
    pub(super) fn add_tag(&self, image: &Reference, tag: Tag, time: Timestamp) -> Result<(), Error> {
        let Some(mut kept) = self.read_votes(image)? else { return Ok(()) };
        kept.header.tags = [(tag, time)].into();
        // Another write may remove some of these votes first.
        kept.parts.bundles.clear();

        let origin = VoteOrigin::Registry;
        self.add_votes(NewVotes { kept, bundles_to_remove: BTreeSet::new(), has_dissent: false, origin })
            .map(drop)
    }

    /// Adds votes to the stored votes on the same image.
    pub(crate) fn add_votes(&self, new: NewVotes) -> Result<VoteFileRevision, Error> {
        let NewVotes { kept: new, bundles_to_remove, has_dissent, origin } = new;
        let image = new.header.image();
        let key = hash_reference(&image);

        let _write_guard = lock(&self.write_lock);
        // Another process may use the same folder, if the file system supports locks.
        let _folder_lock = File::create(self.path.join(".lock")).and_then(|file| file.lock().map(|()| file));

        let not_stored = || {
            Error::undecided(format!("the votes on `{image}` cannot be stored in `{}`", self.path.display()))
        };
        let before = self.read_vote_file(key).map_err(|error| not_stored().caused_by(error))?;
        let mut merged = before.clone().unwrap_or_else(|| new.clone());
        merged.merge(new);
        merged.parts.bundles.retain(|digest, _| !bundles_to_remove.contains(digest));
        let bundles = merged.parts.bundles.keys().copied().collect();

        let known = self.file_summary_by_key(key);
        let has_new_dissent = has_dissent && !known.is_some_and(|known| known.has_dissent);
        let has_new_parts = before.as_ref().is_none_or(|before| has_new_parts(&merged, before));
        let is_unchanged =
            |before: &KeptVotes| before.parts == merged.parts && !has_newer_content(&merged, before);
        if let Some(known) = known
            && !has_new_dissent
            && before.as_ref().is_some_and(is_unchanged)
            && lock(&self.unwritten).find(key).is_none()
        {
            return Ok(VoteFileRevision { number: known.revision, bundles });
        }

        let bytes = merged.to_bytes().map_err(|error| not_stored().caused_by(error))?;
        let path = self.path.join(vote_file_name(key, VOTES_SUFFIX));
        let written = if before.is_none() && origin == VoteOrigin::Replica {
            // A new replica copies thousands of files, and cannot wait for the disk each time.
            fs::write(&path, &bytes)
        } else {
            files::replace_atomically(&path, |file| file.write_all(&bytes))
        };
        let file_bytes = bytes.len();
        let is_disputed = has_dissent || known.is_some_and(|known| known.has_dissent);
        match written.map_err(|error| files::blame_folder(not_stored(), error, &self.path, "`--keep`")) {
            Ok(()) => self.mark_as_written(key, is_disputed),
            Err(error) if is_disputed => {
                if has_new_dissent {
                    // After a restart, the earlier votes would approve the image.
                    let _ = fs::remove_file(&path);
                }
                lock(&self.unwritten).hold(key, bytes, error)?;
            }
            Err(error) => return Err(error),
        }

        let mut index = self.lock_index();
        let number = index
            .record_change(&merged.header, &VoteFileChange { bytes: file_bytes, has_dissent, has_new_parts });
        self.shrink_to_size_limit(&mut index);

        self.changed.notify_one();
        Ok(VoteFileRevision { number, bundles })
    }

    fn mark_as_written(&self, key: Digest, is_disputed: bool) {
        lock(&self.unwritten).remove(key);
        if is_disputed {
            // Without this file, the image only loses its priority after a restart.
            let _ = fs::write(self.path.join(vote_file_name(key, DISSENT_SUFFIX)), b"");
        }
    }

    /// Why a dissent is only in memory, if that was not reported yet.
    pub(super) fn take_write_error(&self) -> Option<Error> {
        lock(&self.unwritten).take_error()
    }

    /// If the folder is too large, frees a hundredth of it, so that not each write has to sort all images.
    fn shrink_to_size_limit(&self, index: &mut VoteFolderIndex) {
        if index.total_bytes <= MAX_FOLDER_BYTES {
            return;
        }

        for key in index.shrink_to(MAX_FOLDER_BYTES - MAX_FOLDER_BYTES / 100) {
            lock(&self.unwritten).remove(key);
            for suffix in [VOTES_SUFFIX, DISSENT_SUFFIX] {
                let _ = fs::remove_file(self.path.join(vote_file_name(key, suffix)));
            }
        }
    }

    fn read_vote_file(&self, key: Digest) -> std::io::Result<Option<KeptVotes>> {
        let held = lock(&self.unwritten).find(key).map(<[u8]>::to_vec);
        match held.map_or_else(|| files::read_file(&self.path.join(vote_file_name(key, VOTES_SUFFIX))), Ok) {
            Ok(bytes) => {
                Ok(KeptVotes::parse(&bytes).ok().filter(|kept| hash_reference(&kept.header.image()) == key))
            }
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn lock_index(&self) -> MutexGuard<'_, VoteFolderIndex> {
        lock(&self.index)
    }
}

/// Whether `kept` has votes, proofs or tags that `other` lacks, or a later time.
pub(super) fn has_newer_content(kept: &KeptVotes, other: &KeptVotes) -> bool {
    let other_time = |tag| other.header.tags.get(tag);
    has_new_parts(kept, other)
        || kept.header.answered > other.header.answered
        || kept.header.tags.iter().any(|(tag, at)| other_time(tag).is_none_or(|before| at > before))
}

fn has_new_parts(kept: &KeptVotes, other: &KeptVotes) -> bool {
    kept.parts.bundles.keys().any(|digest| !other.parts.bundles.contains_key(digest))
        || kept.parts.children.keys().any(|digest| !other.parts.children.contains_key(digest))
}

/// The key of an image. Unlike a reference, it is valid in the names of files and objects, and small enough for a table of
/// all images.
pub(super) fn hash_reference(image: &Reference) -> Digest {
    Digest::of(image.to_string().as_bytes())
}

/// The name of the file for the image with this key.
fn vote_file_name(key: Digest, suffix: &str) -> String {
    key.to_hex() + suffix
}

/// A file with votes, of which only the first line was read.
struct VoteFileHeader {
    header: KeptVotesHeader,
    file_bytes: usize,
}

/// Reads the first line and the metadata of a file.
fn read_file_header(path: &Path) -> std::io::Result<VoteFileHeader> {
    let file = File::open(path)?;
    let metadata = file.metadata()?;
    let length = usize::try_from(metadata.len()).unwrap_or(usize::MAX);

    let mut line = Vec::new();
    BufReader::new(file.take(MAX_HEADER_BYTES as u64 + 1)).read_until(b'\n', &mut line)?;

    match KeptVotesHeader::parse(line.strip_suffix(b"\n").unwrap_or(&line)) {
        Ok(header) if length <= MAX_ENTRY_BYTES => Ok(VoteFileHeader { header, file_bytes: length }),
        _ => Err(std::io::ErrorKind::InvalidData.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_folder_drops_old_images_with_their_tags_before_a_dissent() {
        let mut index = VoteFolderIndex::default();
        for (second, has_dissent) in (0..).zip([true, false, false]) {
            let answered = Timestamp::from_second(second).unwrap();
            let header = KeptVotesHeader {
                repository: format!("ghcr.io/acme/{second}").parse().unwrap(),
                digest: Digest::of(b""),
                answered,
                tags: [("latest".parse().unwrap(), answered)].into(),
            };
            index.record_change(&header, &VoteFileChange { bytes: 1, has_dissent, has_new_parts: true });
        }

        let removed = index.shrink_to(2);

        let oldest_without_dissent = format!("ghcr.io/acme/1@{}", Digest::of(b"")).parse().unwrap();
        assert_eq!(removed, [hash_reference(&oldest_without_dissent)]);
        assert_eq!((index.images.len(), index.tags.len(), index.total_bytes), (2, 2, 2));
    }
}
