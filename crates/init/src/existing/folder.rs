//! The folder in which the commands of an old job run.

use quorate_types::path::normalize_path;

use super::variables::UNKNOWN_TEXT;

const TOP_FOLDER: &str = ".";

/// Follows `cd`, `pushd` and `popd`. Each path is from the top of the checkout, or unknown.
#[derive(Debug, Clone)]
pub(super) struct WorkingFolder {
    current: String,
    /// The folder of `cd -`.
    previous: Option<String>,
    /// The folders of `popd`.
    stack: Vec<String>,
    /// Whether a change may not have run, or may have ended with its subshell.
    pub(super) has_uncertain_change: bool,
}

impl Default for WorkingFolder {
    fn default() -> Self {
        Self {
            current: TOP_FOLDER.to_owned(),
            previous: None,
            stack: Vec::new(),
            has_uncertain_change: false,
        }
    }
}

impl WorkingFolder {
    pub(super) fn path(&self) -> &str {
        &self.current
    }

    pub(super) fn is_certainly_top(&self) -> bool {
        self.current == TOP_FOLDER && !self.has_uncertain_change
    }

    /// A path of a command, from the top of the checkout.
    pub(super) fn resolve(&self, path: &str) -> String {
        if self.current == UNKNOWN_TEXT {
            return UNKNOWN_TEXT.to_owned();
        }
        normalize_relative_path(&format!("{}/{path}", self.current))
    }

    /// `None` is a folder that is not known.
    pub(super) fn change_to(&mut self, folder: Option<String>) {
        let folder = folder.unwrap_or_else(|| UNKNOWN_TEXT.to_owned());
        self.previous = Some(std::mem::replace(&mut self.current, folder));
    }

    pub(super) fn change_back(&mut self) {
        let previous = self.previous.take();
        self.change_to(previous);
    }

    pub(super) fn push_current(&mut self) {
        self.stack.push(self.current.clone());
    }

    pub(super) fn pop(&mut self) {
        let folder = self.stack.pop();
        self.change_to(folder);
    }

    /// Follows a command that changes the folder and the stack in a way that is not read.
    pub(super) fn forget(&mut self) {
        self.stack.clear();
        self.change_to(None);
    }
}

/// Removes `./`, `FOLDER/..` and a final `/` from a path.
pub(super) fn normalize_relative_path(path: &str) -> String {
    let path = normalize_path(path);
    if path.is_empty() { TOP_FOLDER.to_owned() } else { path }
}
