//! The released names of renamed items of `ci`.

use quorate_types::error::Error;

use crate::ci::CiOutput;

#[doc(hidden)]
impl CiOutput {
    /// The released name of [`Self::check_writable`].
    pub fn ready(&self) -> Result<(), Error> {
        self.check_writable()
    }

    /// The released name of [`Self::write_outputs_and_summary`].
    pub fn tell(&self, outputs: &[(&str, String)], summary: &str) -> Result<(), Error> {
        self.write_outputs_and_summary(outputs, summary)
    }
}
