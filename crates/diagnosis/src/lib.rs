//! Why two builds differ, and which line fixes it. No vote, verdict or exit code depends on a diagnosis.
//!
//! ```text
//! table                            every cause, with its paths and its fix
//! history, fields                  the build steps, and the differences between two configurations
//! listing                          the entries of a layer, in batches of bounded size
//! content                          what the rules need to know about one file
//! timeless, go_build               readers of file formats
//! package_records, packages        the installed packages, and those that changed
//! layers, entries, lower_layers    the cause of each entry that differs
//! groups, fix                      the result
//! applied_fixes                    the fixes that a build already has
//! nix_fixes                        the fixes for a flake
//! dockerfile, shell                the instructions of a Dockerfile, and the commands of a script
//! drift, installers                inputs that will change between two builds
//! ```
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

mod applied_fixes;
mod build_stage;
mod content;
pub mod difference;
pub mod dockerfile;
mod drift;
mod drift_warning;
mod entries;
mod fields;
mod fix;
mod go_build;
mod groups;
mod history;
mod installers;
mod layer_origin;
mod layers;
mod listing;
mod lower_layers;
mod nix_fixes;
mod package_records;
mod packages;
mod path_rules;
pub mod shell;
mod table;
#[cfg(test)]
mod tests;
mod timeless;

use std::ops::Range;

pub use applied_fixes::BuildSources;
use applied_fixes::KnownLines;
pub use drift::{check_shadow_day, find_drifting_inputs};
pub use drift_warning::{DriftContext, DriftWarning};
pub use fix::{FixAction, SuggestedFix};
use groups::{CauseFinding, GroupCollector};
pub use groups::{CauseGroup, DifferingEntry};
use history::ImagePair;
pub use history::{BuiltImage, LayerPair};
pub use layer_origin::LayerNumber;
use layer_origin::LayerOrigin;
pub use layers::LayerComparison;
pub use listing::{LayerListing, PathSelection};
use nix_fixes::{adapt_fixes_to_nix, split_store_path};
pub use table::{CauseEvidence, DifferenceCause};

/// The comparison of two images. The caller reads the layers that [`Self::layer_pairs`] names.
#[derive(Debug)]
pub struct DifferenceDiagnosis<'a> {
    images: ImagePair<'a>,
    groups: GroupCollector,
    has_nix_result: bool,
}

impl<'a> DifferenceDiagnosis<'a> {
    /// Compares the configurations. All `comparisons` of one report share the limit for listed entries.
    pub fn new(images: [BuiltImage<'a>; 2], comparisons: usize) -> Self {
        let images = ImagePair::new(images);
        let mut groups = GroupCollector::new(comparisons, images.common_tool());
        fields::diagnose_fields(&images, &mut groups);
        Self { images, groups, has_nix_result: false }
    }

    /// Notes that one of the images was read from the result of a Nix build. Not each such image shows that itself.
    pub fn note_nix_result(&mut self) {
        self.has_nix_result = true;
    }

    /// Whether the advice is for Nix, and not for a Dockerfile. Call it after all layers were compared.
    pub fn is_built_by_nix(&self) -> bool {
        let images = &self.images.images;
        // A Dockerfile can copy a Nix store into its image.
        let has_no_other_tool = images.iter().all(|image| image.find_tool().is_none());
        let differs_in_store = || self.groups.list_paths().any(|path| split_store_path(path).is_some());

        self.has_nix_result
            || images.iter().all(BuiltImage::ends_with_nix_step)
            || (has_no_other_tool && differs_in_store())
    }

    /// The layers that may differ, from the lowest.
    pub fn layer_pairs(&self) -> Vec<LayerPair> {
        self.images.pair_layers()
    }

    /// Begins to compare the entries of a pair of layers.
    pub fn compare_layers<'d>(&'d mut self, pair: &'d LayerPair) -> LayerComparison<'d> {
        LayerComparison::new(&self.images, pair, &mut self.groups)
    }

    /// Notes a part of the images that differs, and whose entries are not known.
    pub fn add_unexplained(&mut self, entry: DifferingEntry) {
        self.groups.add(
            &LayerOrigin::default(),
            CauseFinding::from_cause(DifferenceCause::Unexplained),
            entry,
        );
    }

    /// The differences by cause. Unexplained programs come first.
    pub fn finish(self) -> Vec<CauseGroup> {
        if self.is_built_by_nix() {
            return adapt_fixes_to_nix(self.groups.finish());
        }

        let mut groups = self.groups.finish();
        for group in &mut groups {
            if let Some((step, variables)) = group.layer.and_then(|layer| self.images.read_run_step(layer)) {
                KnownLines { step, stage: &variables, ..KnownLines::default() }.skip_in(group);
            }
        }
        groups
    }
}

/// The layers of an image that its own build has added to the base image, as far as the history shows them.
pub fn find_own_layers(image: BuiltImage<'_>) -> Range<usize> {
    let by_time = ImagePair::new([image, image]).base_layer_count(0);
    // If a step of the base image has no time, BuildKit gives it the time of the build.
    by_time.max(image.count_layers_before_buildkit())..image.diff_ids.len()
}
