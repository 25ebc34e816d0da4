//! `init`: what is written, and what is next.

mod advice;
mod second_builder;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use serde_json::Value;

#[cfg(feature = "cli")]
pub(crate) use self::advice::ShownSetting;
pub(crate) use self::advice::{ForgeChanges, InitAdvice};
use super::json::{document, json_types};
use super::render::Render;
use super::style::Style;
pub use crate::compat::report::init::*;
use crate::project::GeneratedFile;

/// The media type of `init`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.init.v1+json";

/// The files, a line each, as they are named from the current folder.
pub fn text(top: &Path, files: &[GeneratedFile]) -> String {
    let files = files.iter().map(|file| top.join(file.path).display().to_string());
    files.collect::<Vec<_>>().join("\n")
}

json_types! {
    pub(super) struct InitJson<'a> {
        /// Whether the files were written, or only shown.
        outcome: &'static str as Words(&["written", "planned"]),
        files: Vec<FileJson<'a>>,
    }
    struct FileJson<'a> {
        /// The path of the file, from the current folder.
        file: String,
        /// The content of the file.
        text: &'a str,
    }
}

/// The JSON document of `init`: the files with their content.
pub fn json(top: &Path, files: &[GeneratedFile], written: bool) -> Value {
    let files = files
        .iter()
        .map(|file| FileJson { file: top.join(file.path).display().to_string(), text: &file.text });
    let outcome = if written { "written" } else { "planned" };
    document(MEDIA_TYPE, InitJson { outcome, files: files.collect() })
}

/// What is in the files, for a person.
pub fn shown(files: &[GeneratedFile]) -> String {
    let mut text = String::new();
    for file in files {
        let _ = writeln!(text, "{}:", file.path);
        for line in file.text.lines() {
            let _ = writeln!(text, "{}", format!("    {line}").trim_end());
        }
        text.push('\n');
    }
    text.trim_end().to_owned()
}

/// The result of `init`.
pub(crate) struct InitReport {
    /// The top folder of the checkout.
    pub(crate) top: PathBuf,
    pub(crate) files: Vec<GeneratedFile>,
    pub(crate) is_written: bool,
}

impl Render for InitReport {
    fn text(&self, _: Style) -> String {
        text(&self.top, &self.files)
    }

    fn json(&self) -> Value {
        json(&self.top, &self.files, self.is_written)
    }
}
