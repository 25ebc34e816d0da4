//! The place of a difference in an image: its layer and its build step.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The position of a layer in its image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct LayerNumber {
    /// The lowest layer has the number 1.
    pub number: usize,
    /// The number of layers in the image.
    pub total: usize,
}

impl fmt::Display for LayerNumber {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "layer {} of {}", self.number, self.total)
    }
}

/// The layer and the step that an entry comes from.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct LayerOrigin<'a> {
    pub(super) layer: Option<LayerNumber>,
    pub(super) step: Option<&'a str>,
}
