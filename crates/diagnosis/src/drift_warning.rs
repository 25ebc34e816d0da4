//! The input and the result of the search for inputs that drift.

use std::collections::BTreeMap;

use jiff::Timestamp;
use quorate_types::oci::Digest;
use quorate_types::reason::{CodeExplanation, CodeTopic};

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

    /// The explanations for `quorate explain`.
    pub const TOPIC: CodeTopic = CodeTopic {
        title: "Inputs that drift",
        introduction: Some(
            "`rebuild --check` warns about inputs that can change before the second builder runs.",
        ),
        codes: &[
            CodeExplanation {
                code: "unpinned-base",
                meaning: "An image in the Dockerfile has no digest, so its tag can move.",
                cause: None,
                fix: "add the digest to the name; `quorate resolve IMAGE` prints it",
                manual_section: None,
            },
            CodeExplanation {
                code: "unpinned-packages",
                meaning: "A step installs the newest packages.",
                cause: None,
                fix: "use the lock file, the version or the snapshot that the warning names",
                manual_section: None,
            },
            CodeExplanation {
                code: "unpinned-go",
                meaning: "A stage compiles with Go, and has no fixed version of Go.",
                cause: None,
                fix: "pin the base image, or set `GOTOOLCHAIN` to one version",
                manual_section: None,
            },
            CodeExplanation {
                code: "unpinned-download",
                meaning: "A step downloads a file or a git repository, and does not check the content.",
                cause: None,
                fix: "check the digest of the file, or check out a commit",
                manual_section: None,
            },
            CodeExplanation {
                code: LATE_SHADOW_DAY,
                meaning: "A step adds a user, and writes the day of the build to `/etc/shadow`. A package can add a user too.",
                cause: None,
                fix: "remove the day in the step that adds the user",
                manual_section: None,
            },
            CodeExplanation {
                code: "build-date",
                meaning: "`pom.xml` uses the date of the build, so a build on another day differs.",
                cause: None,
                fix: "set `project.build.outputTimestamp`, and use it instead of `maven.build.timestamp`",
                manual_section: None,
            },
        ],
    };

    /// Puts the current digest of [`Self::unpinned_image`] into the fix.
    pub fn insert_digest(&mut self, digest: Digest) {
        self.fix.line = self.fix.line.replace("sha256:DIGEST", &digest.to_string());
        self.unpinned_image = None;
    }

    pub(super) fn new(code: &'static str, detail: &str, fix: SuggestedFix) -> Self {
        Self { code, line_number: None, detail: cut_long_value(detail), fix, unpinned_image: None }
    }
}
