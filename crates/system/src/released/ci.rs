//! The released names of renamed items of `ci`.

use std::sync::Mutex;

use quorate_types::error::Error;

use crate::ci::CiOutput;
use crate::ci::origin::{BuildOrigin, GivenBuildOrigin, derive_build_origin};
use crate::messages::TextCallback;
use crate::sync::lock;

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

/// Completes the origin from the CI job and the current checkout. Without `infer`, only the given values are used.
///
/// # Errors
/// - The commit or the release order is neither given nor found.
/// - The commit is not given, and the job and the checkout have different commits, or the checkout has changes.
pub async fn complete_build_origin(given: GivenBuildOrigin, infer: bool) -> Result<BuildOrigin, Error> {
    let notes = Mutex::new(Vec::new());
    let collect = TextCallback(|text: &str| lock(&notes).push(text.to_owned()));
    let origin = derive_build_origin(given, infer, &collect).await?;

    let notes = std::mem::take(&mut *lock(&notes));
    Ok(BuildOrigin { notes, ..origin })
}
