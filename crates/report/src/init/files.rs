//! The files of `init`, each with its purpose.

use quorate_init::{BUILD_SCRIPT, GeneratedFile, POLICY_PATH, SIGNING_CONFIG_PATH, TRUSTED_ROOT_PATH};

use super::advice::InitAdvice;
use super::paragraph::AdviceParagraph;
use super::shorten_copy_path;

impl InitAdvice<'_> {
    pub(super) fn describe_files(&self) -> Vec<AdviceParagraph> {
        let mut paragraphs = Vec::new();
        let mut copies = Vec::new();
        for GeneratedFile { path, .. } in self.files {
            match self.find_purpose(path) {
                Some(purpose) => paragraphs.push(AdviceParagraph::new(format!("{path}: {purpose}"))),
                None => copies.push(shorten_copy_path(path)),
            }
        }

        let count = match copies.len() {
            0 => return paragraphs,
            1 => "a copy".to_owned(),
            count => format!("{count} copies"),
        };
        copies.dedup();
        paragraphs.push(AdviceParagraph::new(format!(
            "{}: {count} of quorate's own CI files, which the jobs run. `--pieces` names a repository with them instead",
            copies.join(", ")
        )));
        paragraphs
    }

    /// `None` for a copy of quorate's workflows and actions.
    fn find_purpose(&self, path: &str) -> Option<&'static str> {
        Some(match path {
            POLICY_PATH => "the policy, with the builders that must agree on a release",
            TRUSTED_ROOT_PATH => "the keys of your Sigstore, which verify the votes",
            SIGNING_CONFIG_PATH => "the services of your Sigstore, which the jobs sign with",
            _ if path == self.project.workflow_path() => "the jobs that build, vote and release",
            _ if path.starts_with(BUILD_SCRIPT) => "the script with which all builders build the Dockerfile",
            _ => return None,
        })
    }
}
