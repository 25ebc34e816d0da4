//! The released names of renamed items of `files`.

use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use serde_json::Value;

use crate::files::journal::Journal;

#[doc(hidden)]
impl Journal {
    /// The released name of [`Self::append_step`].
    pub fn note(&mut self, step: &str, fields: Value) -> Result<(), Error> {
        self.append_step(step, fields)
    }

    /// The released name of [`Self::record_tags_before_write`].
    pub fn writing<'a>(
        &mut self,
        tags: impl Iterator<Item = (&'a Tag, Option<Digest>)>,
    ) -> Result<(), Error> {
        self.record_tags_before_write(tags)
    }
}
