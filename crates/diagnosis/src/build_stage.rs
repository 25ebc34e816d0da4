//! A stage of a Dockerfile, as the search for inputs that drift sees it.

use std::collections::BTreeSet;

use crate::dockerfile::DockerfileInstruction;
use crate::drift_warning::DriftWarning;
use crate::fix::{FixAction, MAX_LINE_BYTES, SuggestedFix};

/// What the instructions of a stage have set so far.
#[derive(Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct BuildStage {
    pub(super) from: ImageInstruction,
    pub(super) has_snapshot: bool,
    pub(super) is_ubuntu: bool,
    pub(super) has_epoch: bool,
    pub(super) has_fixed_go: bool,
    /// The stage in `FROM`.
    pub(super) parent: Option<usize>,
    /// The stages whose files it uses.
    pub(super) sources: BTreeSet<usize>,
    /// Whether a variable selects one of the earlier stages.
    pub(super) may_use_any_stage: bool,
    pub(super) warnings: Vec<DriftWarning>,
}

/// An instruction that names an image, without this name.
#[derive(Debug, Default)]
pub(super) struct ImageInstruction {
    /// The text before and after the name. `None` if the instruction is too long for a fix.
    around: Option<(String, String)>,
}

impl ImageInstruction {
    /// `name` must be a slice of the instruction's arguments, which can contain its text several times.
    pub(super) fn new(instruction: &DockerfileInstruction, name: &str) -> Self {
        let DockerfileInstruction { keyword, arguments, .. } = instruction;
        let at = name.as_ptr().addr() - arguments.as_ptr().addr();
        let around = (arguments.len() <= MAX_LINE_BYTES)
            .then(|| (format!("{keyword} {}", &arguments[..at]), arguments[at + name.len()..].to_owned()));
        Self { around }
    }

    /// The instruction with a digest after this image.
    pub(super) fn replace_image(&self, image: &str) -> SuggestedFix {
        match &self.around {
            Some((before, after)) => {
                SuggestedFix::new(FixAction::ReplaceFrom, format!("{before}{image}@sha256:DIGEST{after}"))
            }
            None => SuggestedFix::new(FixAction::PinVersion, format!("{image}@sha256:DIGEST")),
        }
    }
}
