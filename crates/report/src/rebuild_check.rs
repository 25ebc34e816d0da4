//! The result of `rebuild --check`.

use std::fmt::Write as _;
use std::path::PathBuf;

use quorate_diagnosis::{CauseGroup, DriftWarning};
use quorate_types::oci::Platform;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use serde_json::Value;

use crate::causes::{CauseJson, FixJson, describe_causes, describe_fix, list_causes};
use crate::json::{json_types, to_json_document, to_strings};
use crate::render::RenderReport;
use crate::style::{ReportHeadline, ResultTone, TextStyle, format_count};

pub const MEDIA_TYPE: &str = "application/vnd.quorate.rebuild-check.v1+json";

/// A warning, and the Dockerfile that it is about.
#[derive(Debug)]
pub struct FileWarning {
    pub file: Option<String>,
    pub warning: DriftWarning,
}

/// The result of two builds of one commit.
#[derive(Debug)]
pub struct CheckReport {
    pub commit: CommitHash,
    pub platform: Platform,
    pub is_built_by_nix: bool,
    pub is_same: bool,
    pub causes: Vec<CauseGroup>,
    pub warnings: Vec<FileWarning>,
    /// The two images, if they differ.
    pub images: Vec<PathBuf>,
}

json_types! {
    pub(crate) struct CheckJson<'a> {
        /// Whether both builds gave the same image. Warnings do not change it.
        same: bool,
        commit: &'a CommitHash,
        platform: Platform,
        causes: Vec<CauseJson>,
        /// The inputs that will change without a commit.
        warnings: Vec<DriftJson<'a>>,
        /// The two images, if they differ. The next check removes them.
        files: Vec<String>,
    }
    struct DriftJson<'a> {
        code: &'static str as Words(&DriftWarning::CODES),
        file: Option<&'a str>,
        line_number: Option<usize>,
        detail: &'a str,
        fix: FixJson,
    }
}

impl CheckReport {
    /// The hint for two builds that differ.
    pub fn describe_next_step(&self) -> &'static str {
        let without_fix = || self.causes.iter().filter(|group| group.fixes.is_empty());
        let mut unexplained =
            without_fix().filter(|group| group.applied_fixes.is_empty()).flat_map(|group| &group.entries);
        if self.is_built_by_nix && unexplained.next().is_some() {
            "apply the fixes. For a file without a fix, look for a time or a random value in the derivation that writes it: \
             `nix build --rebuild` checks one derivation. Then commit, and run the check again"
        } else if unexplained.any(|entry| entry.is_program) {
            "apply any fixes, and look for a time or a path in the program. docs/guides/reproducible.md in quorate's source has \
             the settings for usual frameworks and compilers. Then commit, and run the check again"
        } else if without_fix().next().is_some() {
            "apply any fixes. For a file without a fix, look for your framework in docs/guides/reproducible.md of quorate's source, \
             or compare the two images with `diffoscope`. Then commit, and run the check again"
        } else {
            "apply the fixes, commit them, and run the check again"
        }
    }
}

impl RenderReport for CheckReport {
    fn render_text(&self, style: TextStyle) -> String {
        let headline = if self.is_same {
            ReportHeadline::new(ResultTone::Good, "two builds gave the same image")
        } else {
            ReportHeadline::new(ResultTone::Bad, "two builds differ")
        };
        let mut text = headline
            .to_terminal_line(format!("commit {:.12}, {}", self.commit.as_str(), self.platform), style);

        text.push_str(&describe_causes(&self.causes, 2, ["first ", "second"]));
        if let [one, other] = &self.images[..] {
            let _ = writeln!(text, "  the images:\n    {}\n    {}", one.display(), other.display());
        }

        if !self.warnings.is_empty() {
            let _ = writeln!(
                text,
                "\n{} can change before the second builder runs:",
                format_count(self.warnings.len(), "input")
            );
        }
        for FileWarning { file, warning } in &self.warnings {
            let place = file.as_ref().zip(warning.line_number).map(|(file, line)| format!("{file}:{line}: "));
            let line = format!("{}{}", place.unwrap_or_default(), warning.detail);
            let _ = write!(
                text,
                "  ! {}  {}\n{}",
                warning.code,
                to_printable_line(&line),
                describe_fix(&warning.fix, 6)
            );
            if let Some(image) = &warning.unpinned_image {
                let _ = writeln!(text, "      `quorate resolve {image}` prints the digest");
            }
        }

        text.trim_end().to_owned()
    }

    fn render_json(&self) -> Value {
        let warnings = self.warnings.iter().map(|FileWarning { file, warning }| DriftJson {
            code: warning.code,
            file: file.as_deref(),
            line_number: warning.line_number,
            detail: &warning.detail,
            fix: (&warning.fix).into(),
        });

        let body = CheckJson {
            same: self.is_same,
            commit: &self.commit,
            platform: self.platform.clone(),
            causes: list_causes(&self.causes),
            warnings: warnings.collect(),
            files: to_strings(self.images.iter().map(|image| image.display())),
        };
        to_json_document(MEDIA_TYPE, body)
    }
}
