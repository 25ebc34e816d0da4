//! `init`: what is written, and what is next.

mod advice;
mod command;
mod files;
mod later;
mod old_release;
mod old_steps;
mod paragraph;
mod policy;
mod release_bots;
mod script;
mod second_builder;
mod settings;

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use quorate_init::GeneratedFile;
use serde_json::Value;

pub use self::advice::{ForgeChanges, InitAdvice};
pub use self::command::{InitCommand, InitRun};
pub use self::old_release::render_kept_build_note;
pub use self::policy::{OPERATORS_NOTE, render_policy_advice};
pub use self::script::render_script_advice;
pub use self::second_builder::start_rebuild_command;
pub use self::settings::{DerivedSettingRow, render_numbered_settings};
use crate::json::{json_types, to_json_document};
use crate::render::RenderReport;
use crate::style::TextStyle;

/// The media type of `init`'s JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.init.v1+json";

/// The folder of the copied actions for a file in it, and else the path itself.
fn shorten_copy_path(path: &str) -> &str {
    [".github/quorate/", ".forgejo/quorate/"]
        .into_iter()
        .find(|folder| path.starts_with(folder))
        .unwrap_or(path)
}

json_types! {
    pub(crate) struct InitJson<'a> {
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
pub fn render_init_json(top: &Path, files: &[GeneratedFile], is_written: bool) -> Value {
    let files = files
        .iter()
        .map(|file| FileJson { file: top.join(&file.path).display().to_string(), text: &file.text });
    let outcome = if is_written { "written" } else { "planned" };
    to_json_document(MEDIA_TYPE, InitJson { outcome, files: files.collect() })
}

/// What is in the files, for a person.
pub fn render_file_previews(files: &[GeneratedFile]) -> String {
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
pub struct InitReport {
    /// The top folder of the checkout.
    pub checkout_root: PathBuf,
    pub files: Vec<GeneratedFile>,
    pub is_written: bool,
    /// Whether the user sees the paths in the advice, so that the text need not repeat them.
    pub has_shown_paths: bool,
}

impl RenderReport for InitReport {
    fn render_text(&self, _: TextStyle) -> String {
        if self.has_shown_paths {
            return String::new();
        }

        let mut paths: Vec<&str> = self.files.iter().map(|file| shorten_copy_path(&file.path)).collect();
        paths.dedup();
        paths
            .iter()
            .map(|path| self.checkout_root.join(path).display().to_string())
            .collect::<Vec<_>>()
            .join("\n")
    }

    fn render_json(&self) -> Value {
        render_init_json(&self.checkout_root, &self.files, self.is_written)
    }
}
