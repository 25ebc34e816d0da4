//! The input and the result of the search for inputs that drift.

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::Digest;

use crate::difference::cut_long_value;
use crate::fix::SuggestedFix;

pub(super) const LATE_SHADOW_DAY: &str = "late-shadow-day";

/// What is known about a build besides its Dockerfile.
#[derive(Debug, Default)]
pub struct DriftContext<'a> {
    /// Files of the project, such as `requirements.txt` and `package-lock.json`, by their names.
    pub files: BTreeMap<String, String>,
    /// The entries of `[build-system] requires` in `pyproject.toml`.
    pub build_requirements: Vec<String>,
    /// The stage that is built, if it is not the last one.
    pub target: Option<&'a str>,
    /// A day whose snapshot of Debian is complete.
    pub snapshot_day: Timestamp,
}

/// An input that will change without a commit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DriftWarning {
    /// One of [`Self::CODES`].
    pub code: &'static str,
    /// The line of the Dockerfile, from 1. `None` for a warning about the image.
    pub line_number: Option<usize>,
    /// What will change.
    pub detail: String,
    /// The line that fixes the input.
    pub fix: SuggestedFix,
    /// The image whose digest the fix lacks, with its registry and tag.
    pub unpinned_image: Option<String>,
}

impl DriftWarning {
    /// The kinds of warnings.
    pub const CODES: [&str; 6] = [
        "unpinned-base",
        "unpinned-packages",
        "unpinned-go",
        "unpinned-download",
        LATE_SHADOW_DAY,
        "build-date",
    ];

    /// Puts the current digest of [`Self::unpinned_image`] into the fix.
    pub fn insert_digest(&mut self, digest: Digest) {
        self.fix.line = self.fix.line.replace("sha256:DIGEST", &digest.to_string());
        self.unpinned_image = None;
    }

    pub(super) fn new(code: &'static str, detail: &str, fix: SuggestedFix) -> Self {
        Self { code, line_number: None, detail: cut_long_value(detail), fix, unpinned_image: None }
    }
}
