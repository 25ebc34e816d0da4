//! A `quorate.toml` that does not load, in the folder of `push` or `assemble`. It may be for a later version, or lack its
//! key files, so it only stops the tags that it may govern.

use quorate_types::error::Error;
use quorate_types::oci::{Repository, Tag};
use quorate_types::text::to_printable_line;
use quorate_verify::policy::model::tag_role::may_govern_tag;

pub(crate) struct BrokenPolicy {
    pub(crate) text: String,
    /// Why the policy does not load.
    pub(crate) error: Error,
}

impl BrokenPolicy {
    /// Fails with the policy's own error, if it may have a rule for the tag.
    pub(crate) fn check_tag(&self, repository: &Repository, tag: &Tag) -> Result<(), Error> {
        if may_govern_tag(&self.text, repository, tag) { Err(self.error.clone()) } else { Ok(()) }
    }

    /// The warning for a command whose tags have passed the check.
    pub(crate) fn to_warning(&self) -> String {
        let cause = to_printable_line(&self.error.to_string_with_causes());
        format!("{cause}. It has no rule for these tags, so the command continues")
    }
}
