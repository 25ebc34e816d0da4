//! The comparison of two archives that fit in memory.

use serde_json::Value;

use crate::diagnosis::{BuiltImage, Diagnosis, LayerListing};
use crate::oci::Digest;
use crate::oci::difference::{BuildDifference, Cause};
use crate::oci::tar::{HeaderPart, TarEntry, TarError, TarReader, Visit};

/// Reads an archive in pieces, and keeps the headers and content hash of each file.
#[derive(Debug, Default)]
pub struct Contents(TarReader<Files>);

impl Contents {
    /// Reads the next piece.
    ///
    /// # Errors
    /// The errors of [`TarReader::feed`].
    pub fn take(&mut self, bytes: &[u8]) -> Result<(), TarError> {
        self.0.feed(bytes)
    }

    /// The files of the archive. All pieces must have been read.
    ///
    /// # Errors
    /// The errors of [`TarReader::finish`].
    pub fn finish(self) -> Result<Files, TarError> {
        self.0.finish()
    }
}

/// The files of an archive.
#[derive(Debug, Default)]
pub struct Files(LayerListing);

#[doc(hidden)]
impl From<LayerListing> for Files {
    fn from(listing: LayerListing) -> Self {
        Self(listing)
    }
}

impl Visit for Files {
    fn header(&mut self, part: HeaderPart<'_>) {
        self.0.header(part);
    }

    fn entry(&mut self, entry: TarEntry) {
        self.0.entry(entry);
    }

    fn content(&mut self, bytes: &[u8]) {
        self.0.content(bytes);
    }

    fn end(&mut self) {
        self.0.end();
    }
}

/// The most severe difference between two archives that are not equal, at the first file that has it.
pub fn archives(ours: &Files, theirs: &Files) -> BuildDifference {
    let diff_ids = [[Digest::of(b"ours")], [Digest::of(b"theirs")]];
    let images =
        diff_ids.each_ref().map(|diff_ids| BuiltImage { config: &Value::Null, diff_ids, manifest: None });
    let mut diagnosis = Diagnosis::new(images, 1);
    let found = diagnosis.layer_pairs().first().and_then(|pair| {
        let mut layers = diagnosis.compare_layers(pair);
        layers.add_window([&ours.0, &theirs.0]);
        layers.finish()
    });
    found.unwrap_or(BuildDifference {
        cause: Cause::Headers,
        at: String::new(),
        ours: String::new(),
        theirs: String::new(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::oci::tar::{TarAttributes, TarEntryKind};

    fn file(path: &str, content: &str, mtime: u64, mode: u64) -> (TarEntry, Vec<u8>) {
        let attributes = TarAttributes { mode, owner: (0, 0), mtime: mtime.to_string() };
        let kind = TarEntryKind::File { executable: false };
        let size = content.len() as u64;
        (TarEntry { path: path.to_owned(), kind, size, offset: 0, attributes }, content.as_bytes().to_vec())
    }

    fn files(entries: &[(TarEntry, Vec<u8>)]) -> Files {
        let mut files = Files::default();
        for (entry, content) in entries {
            files.0.entry(entry.clone());
            files.0.content(content);
            files.0.end();
        }
        files
    }

    #[test]
    fn the_most_severe_difference_is_reported_at_its_first_file() {
        let base = [file("a", "1", 0, 0o644), file("b", "2", 0, 0o644), file("c", "3", 0, 0o644)];
        let [a, b, c] = base.clone();
        let with = |entries: &[&(TarEntry, Vec<u8>)]| {
            let entries: Vec<_> = entries.iter().map(|entry| (*entry).clone()).collect();
            let found = archives(&files(&base), &files(&entries));
            (found.cause, found.at)
        };
        let (late, open, other) =
            (file("b", "2", 9, 0o644), file("b", "2", 9, 0o755), file("b", "4", 9, 0o755));
        assert_eq!(with(&[&a, &b, &c]), (Cause::Headers, String::new()));
        assert_eq!(with(&[&b, &a, &c]), (Cause::Order, String::new()));
        assert_eq!(with(&[&late, &a, &c]), (Cause::Timestamps, "b".to_owned()));
        assert_eq!(with(&[&a, &open, &c]), (Cause::Permissions, "b".to_owned()));
        assert_eq!(with(&[&a, &other, &c]), (Cause::Files, "b".to_owned()));
        assert_eq!(with(&[&a, &other]), (Cause::Files, "b and 1 more".to_owned()));
        assert_eq!(with(&[&a, &b, &c, &file("d", "", 0, 0)]), (Cause::Files, "d".to_owned()));
    }

    #[test]
    fn an_archive_that_is_too_large_is_not_equal() {
        const MAX_FILES: usize = 200_000;
        let many: Vec<_> = (0..=MAX_FILES).map(|n| file(&n.to_string(), "", 0, 0)).collect();
        let mut late = many.clone();
        late[MAX_FILES] = file("late", "x", 0, 0);
        assert_eq!(archives(&files(&many), &files(&late)).cause, Cause::Unknown);
        late[1] = file("1", "x", 0, 0);
        assert_eq!(archives(&files(&many), &files(&late)).cause, Cause::Files);
    }
}
