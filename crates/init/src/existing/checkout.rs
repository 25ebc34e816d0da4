//! The inputs of actions/checkout that give a build other files or git data than a second builder has.

use super::yaml::YamlNode;
use crate::SubmodulesAndLfsFiles;

/// A step with actions/checkout.
#[derive(Debug, Clone)]
pub struct OldCheckout {
    /// The line and the name of each input that adds git data, or leaves out files.
    harmful_inputs: Vec<(usize, &'static str)>,
    /// The line to change, if the step does not fetch all submodules.
    lacks_submodules: Option<usize>,
    /// The line to change, if the step does not fetch the LFS files.
    lacks_lfs_files: Option<usize>,
}

impl OldCheckout {
    /// `None` if the step checks out another repository.
    pub(super) fn read(line: usize, inputs: &YamlNode) -> Option<Self> {
        let repository = inputs.get("repository");
        if repository.exists() && repository.text().replace(' ', "") != "${{github.repository}}" {
            return None;
        }

        let find_other_value = |(name, harmless): (&'static str, &str)| {
            let input = inputs.get(name);
            (input.exists() && !input.text().eq_ignore_ascii_case(harmless)).then_some((input.line, name))
        };
        let find_missing_value = |name: &str, needed: &str| {
            let input = inputs.get(name);
            (!input.text().eq_ignore_ascii_case(needed))
                .then(|| if input.exists() { input.line } else { line })
        };

        let defaults = [("fetch-depth", "1"), ("fetch-tags", "false"), ("sparse-checkout", "")];
        Some(Self {
            harmful_inputs: defaults.into_iter().filter_map(find_other_value).collect(),
            lacks_submodules: find_missing_value("submodules", "recursive"),
            lacks_lfs_files: find_missing_value("lfs", "true"),
        })
    }

    /// The edits that give the step the checkout of a second builder, each with its line.
    pub fn list_edits(&self, sources: &SubmodulesAndLfsFiles) -> Vec<(usize, String)> {
        let removals = self.harmful_inputs.iter().map(|(line, name)| (*line, format!("remove `{name}`")));
        let additions = [
            (self.lacks_submodules.filter(|_| sources.has_submodules), "submodules: recursive"),
            (self.lacks_lfs_files.filter(|_| sources.has_lfs_files), "lfs: true"),
        ];
        let additions =
            additions.into_iter().filter_map(|(line, input)| Some((line?, format!("set `{input}`"))));
        removals.chain(additions).collect()
    }
}
