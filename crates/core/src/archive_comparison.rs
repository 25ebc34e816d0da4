//! The comparison of two archives that fit in memory.

use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode};
use quorate_diagnosis::{BuiltImage, DifferenceDiagnosis, LayerListing};
use quorate_types::oci::Digest;
use quorate_types::oci::tar::{HeaderPart, TarEntry, TarError, TarReader, Visit};
use serde_json::Value;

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
    /// The errors of [`TarReader::finish`], or if a container runtime may unpack other files.
    pub fn finish(self) -> Result<Files, TarError> {
        self.0.finish_exactly()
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
    let mut diagnosis = DifferenceDiagnosis::new(images, 1);
    let found = diagnosis.layer_pairs().first().and_then(|pair| {
        let mut layers = diagnosis.compare_layers(pair);
        layers.add_path_batch([&ours.0, &theirs.0]);
        layers.finish()
    });
    found.unwrap_or(BuildDifference {
        cause: DifferenceCauseCode::Headers,
        at: String::new(),
        ours: String::new(),
        theirs: String::new(),
    })
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::tar::{TarAttributes, TarEntryKind};

    use super::*;

    fn file_entry(path: &str, content: &str, mtime: u64, mode: u64) -> (TarEntry, Vec<u8>) {
        let attributes = TarAttributes { mode, owner: (0, 0), mtime: mtime.to_string() };
        let kind = TarEntryKind::File { executable: false };
        let size = content.len() as u64;
        (TarEntry { path: path.to_owned(), kind, size, offset: 0, attributes }, content.as_bytes().to_vec())
    }

    fn listing_of(entries: &[(TarEntry, Vec<u8>)]) -> Files {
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
        let base =
            [file_entry("a", "1", 0, 0o644), file_entry("b", "2", 0, 0o644), file_entry("c", "3", 0, 0o644)];
        let [a, b, c] = base.clone();
        let diff_with = |entries: &[&(TarEntry, Vec<u8>)]| {
            let entries: Vec<_> = entries.iter().map(|entry| (*entry).clone()).collect();
            let found = archives(&listing_of(&base), &listing_of(&entries));
            (found.cause, found.at)
        };
        let (late, open, other) =
            (file_entry("b", "2", 9, 0o644), file_entry("b", "2", 9, 0o755), file_entry("b", "4", 9, 0o755));
        assert_eq!(diff_with(&[&a, &b, &c]), (DifferenceCauseCode::Headers, String::new()));
        assert_eq!(diff_with(&[&b, &a, &c]), (DifferenceCauseCode::Order, String::new()));
        assert_eq!(diff_with(&[&late, &a, &c]), (DifferenceCauseCode::Timestamps, "b".to_owned()));
        assert_eq!(diff_with(&[&a, &open, &c]), (DifferenceCauseCode::Permissions, "b".to_owned()));
        assert_eq!(diff_with(&[&a, &other, &c]), (DifferenceCauseCode::Files, "b".to_owned()));
        assert_eq!(diff_with(&[&a, &other]), (DifferenceCauseCode::Files, "b and 1 more".to_owned()));
        assert_eq!(
            diff_with(&[&a, &b, &c, &file_entry("d", "", 0, 0)]),
            (DifferenceCauseCode::Files, "d".to_owned())
        );
    }

    #[test]
    fn an_archive_that_is_too_large_is_not_equal() {
        const MAX_FILES: usize = 200_000;
        let many: Vec<_> = (0..=MAX_FILES).map(|n| file_entry(&n.to_string(), "", 0, 0)).collect();
        let mut late = many.clone();
        late[MAX_FILES] = file_entry("late", "x", 0, 0);
        assert_eq!(archives(&listing_of(&many), &listing_of(&late)).cause, DifferenceCauseCode::Unknown);
        late[1] = file_entry("1", "x", 0, 0);
        assert_eq!(archives(&listing_of(&many), &listing_of(&late)).cause, DifferenceCauseCode::Files);
    }
}
