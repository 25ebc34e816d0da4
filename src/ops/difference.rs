//! Compares two images: the fields of their configurations, and the files of all layers that differ.

use std::ops::Range;
use std::sync::Arc;

use futures_util::future::{join, try_join};
use quorate_clients::registry::Registry;
use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode, diff_json_fields};
use quorate_diagnosis::{
    BuiltImage, CauseGroup, DifferenceDiagnosis, DifferingEntry, LayerListing, LayerPair, PathSelection,
};
use quorate_image::ImageStore;
use quorate_storage::contents::{list_built_layer, list_stored_layer};
use quorate_storage::layers::{self, LayerCheckDepth};
use quorate_storage::outgoing_image::OutgoingImage;
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest};
use quorate_types::reason::BuildMismatchCode;
use serde_json::Value;

/// The most pairs of layers that are read. Runtimes mount at most 128 layers.
const MAX_COMPARED_LAYERS: usize = 256;

/// How two images differ.
#[derive(Default)]
pub(super) struct ImageComparison {
    /// The fields that differ, and the most severe difference of each layer.
    pub(super) differences: Vec<BuildDifference>,
    pub(super) causes: Vec<CauseGroup>,
    pub(super) is_built_by_nix: bool,
}

impl ImageComparison {
    /// The result for images that could not be compared.
    pub(super) fn of_unexplained(difference: BuildDifference) -> Self {
        let differences = vec![difference];
        Self { causes: CauseGroup::of_unexplained(&differences), differences, ..Self::default() }
    }

    /// The result for images with the same files and the same configuration.
    pub(super) fn of_equal_images(differences: Vec<BuildDifference>) -> Self {
        Self { differences, ..Self::default() }
    }

    /// Adds an unexplained difference that the reader must see before all others.
    pub(super) fn put_first(&mut self, difference: BuildDifference) {
        self.causes.splice(..0, CauseGroup::of_unexplained(std::slice::from_ref(&difference)));
        self.differences.insert(0, difference);
    }
}

/// An image whose configuration could be read.
pub(super) struct ComparedImage {
    pub(super) manifest: Option<Manifest>,
    pub(super) config: ImageConfig,
    config_json: Value,
    layers: LayerLocation,
}

/// Where the layers of an image are.
pub(super) enum LayerLocation {
    Store(ImageStore),
    /// In the output of a build.
    Built {
        image: Arc<OutgoingImage>,
        is_nix_result: bool,
    },
}

impl ComparedImage {
    /// An image with this configuration. `None` if the configuration is malformed.
    pub(super) fn new(manifest: Option<Manifest>, config: &[u8], layers: LayerLocation) -> Option<Self> {
        let config_json = parse_strict(config, &JsonShape::Any).ok()?;
        Some(Self { manifest, config: ImageConfig::parse(config).ok()?, config_json, layers })
    }

    pub(super) fn as_built(&self) -> BuiltImage<'_> {
        BuiltImage {
            config: &self.config_json,
            diff_ids: &self.config.diff_ids,
            manifest: self.manifest.as_ref(),
        }
    }

    /// Compares two images. The report has this many `comparisons` in all.
    pub(super) async fn compare_with(
        &self,
        registry: &Registry,
        theirs: &Self,
        comparisons: usize,
    ) -> Result<ImageComparison, Error> {
        let mut differences = Vec::new();
        if self.config.digest == theirs.config.digest {
            let Some(manifest) = &theirs.manifest else { return Ok(ImageComparison::default()) };
            match self.find_forged_layers(registry, theirs).await? {
                Some(forged) if forged.cause == DifferenceCauseCode::Files => differences.push(forged),
                Some(unreadable) => return Ok(ImageComparison::of_unexplained(unreadable)),
                None => return Ok(ImageComparison::of_equal_images(self.compare_manifests(manifest))),
            }
        }

        let mut diagnosis = DifferenceDiagnosis::new([self.as_built(), theirs.as_built()], comparisons);
        if self.is_nix_result() || theirs.is_nix_result() {
            diagnosis.note_nix_result();
        }
        for forged in &differences {
            diagnosis.add_unexplained(DifferingEntry::from(forged));
        }
        differences.extend(self.field_differences(theirs));

        let pairs = diagnosis.layer_pairs();
        let first_differing_pair = pairs.iter().position(|pair| pair.has_other_diff_ids);
        let work: Vec<_> = pairs
            .iter()
            .take(MAX_COMPARED_LAYERS)
            .map(|pair| (pair, progress::COMPARING.add_work(1)))
            .collect();
        for (position, (pair, _work)) in work.into_iter().enumerate() {
            let found = match compare_layers(registry, [self, theirs], pair, &mut diagnosis).await {
                Ok(found) => found,
                Err(error) if Some(position) == first_differing_pair => return Err(error),
                // The images differ in any case. The error is not shown: an image JSON can name any file as a layer.
                Err(_) => vec![unknown_difference(&self.name_layers(pair), "cannot be read".to_owned())],
            };
            if let [unread] = &found[..] {
                diagnosis.add_unexplained(unread.into());
            }
            differences.extend(found);
        }

        if pairs.len() > MAX_COMPARED_LAYERS {
            let unread = unknown_difference(
                "layers",
                format!("only {MAX_COMPARED_LAYERS} of {} were compared", pairs.len()),
            );
            diagnosis.add_unexplained((&unread).into());
            differences.push(unread);
        }

        let is_built_by_nix = diagnosis.is_built_by_nix();
        Ok(ImageComparison { differences, causes: diagnosis.finish(), is_built_by_nix })
    }

    fn is_nix_result(&self) -> bool {
        matches!(self.layers, LayerLocation::Built { is_nix_result: true, .. })
    }

    /// Other blobs for the same configuration may have another compression, or forged content.
    async fn find_forged_layers(
        &self,
        registry: &Registry,
        theirs: &Self,
    ) -> Result<Option<BuildDifference>, Error> {
        let digests = |image: &Self| {
            image
                .manifest
                .as_ref()
                .map(|manifest| manifest.layers.iter().map(|layer| layer.digest).collect::<Vec<_>>())
        };
        if digests(self).is_none_or(|ours| Some(ours) == digests(theirs)) {
            return Ok(None);
        }

        let (ours, others) = try_join(self.check_layers(registry), theirs.check_layers(registry)).await?;
        let cause = ours.iter().chain(&others).map(|(cause, _)| *cause).min();
        let [ours, theirs] = [ours, others]
            .map(|side| side.map_or_else(|| "as in the configuration".to_owned(), |(_, detail)| detail));
        Ok(cause.map(|cause| BuildDifference { cause, at: "layers".to_owned(), ours, theirs }))
    }

    fn field_differences(&self, theirs: &Self) -> Vec<BuildDifference> {
        // The layers are compared by their files, so their digests must not use up the list of fields.
        let [our_fields, their_fields] = [self, theirs].map(|image| {
            let mut fields = image.config_json.clone();
            if let Some(fields) = fields.as_object_mut() {
                fields.remove("rootfs");
            }
            fields
        });
        let mut found = diff_json_fields("config", &our_fields, &their_fields);

        let [ours, theirs] = [self, theirs].map(|image| image.config.diff_ids.len().to_string());
        if ours != theirs {
            found.push(BuildDifference {
                cause: DifferenceCauseCode::Files,
                at: "layers".to_owned(),
                ours,
                theirs,
            });
        }
        found
    }

    /// [`check_stored_layers`] for the content of the layers, if this image is stored with its manifest.
    async fn check_layers(
        &self,
        registry: &Registry,
    ) -> Result<Option<(DifferenceCauseCode, String)>, Error> {
        let (LayerLocation::Store(store), Some(mut manifest)) = (&self.layers, self.manifest.clone()) else {
            return Ok(None);
        };

        // Only the content is compared, so annotations for lazy pullers are no mismatch.
        manifest.layers.iter_mut().for_each(|layer| layer.annotations.clear());
        check_stored_layers(registry, store, &manifest, &self.config).await
    }

    fn name_layers(&self, pair: &LayerPair) -> String {
        let layers = &pair.layers[0];
        let total = self.config.diff_ids.len();
        match layers.len() {
            0 => "further layers".to_owned(),
            1 => format!("layer {} of {total}", layers.end),
            _ => format!("layers {} to {} of {total}", layers.start + 1, layers.end),
        }
    }

    /// The digest of a layer as it is stored. Without a manifest, the layer is looked up uncompressed.
    fn stored_layer_digest(&self, layer_index: usize) -> Option<Digest> {
        let named = self.manifest.as_ref().and_then(|manifest| manifest.layers.get(layer_index));
        named.map(|layer| layer.digest).or_else(|| self.config.diff_ids.get(layer_index).copied())
    }

    /// The selected entries of some layers, merged. `None` if the store lacks one of them.
    pub(super) async fn list_layers(
        &self,
        registry: &Registry,
        layers: Range<usize>,
        selection: PathSelection,
    ) -> Result<Option<LayerListing>, Error> {
        let mut merged = LayerListing::new(layers.start, selection);
        for at in layers {
            let listing = match (&self.layers, self.stored_layer_digest(at)) {
                (LayerLocation::Built { image, .. }, _) => {
                    Some(list_built_layer(image.clone(), at, merged.selection()).await?)
                }
                (LayerLocation::Store(store), Some(digest)) => {
                    list_stored_layer(registry, store, digest, at, merged.selection()).await?
                }
                (LayerLocation::Store(_), None) => None,
            };
            let Some(listing) = listing else { return Ok(None) };
            merged.merge_upper(listing);
        }
        Ok(Some(merged))
    }

    /// The differences between two manifests with the same configuration.
    fn compare_manifests(&self, theirs: &Manifest) -> Vec<BuildDifference> {
        let Some(manifest) = &self.manifest else { return Vec::new() };

        let pairs = manifest.layers.iter().zip(&theirs.layers).enumerate();
        let layers =
            pairs.filter(|(_, (one, other))| one.digest != other.digest).map(|(at, (one, other))| {
                let describe_layer = |layer: &Descriptor| {
                    format!("{}, {} bytes, {}", layer.digest, layer.size, layer.media_type)
                };
                let at = format!("layer {} of {}", at + 1, manifest.layers.len());
                BuildDifference {
                    cause: DifferenceCauseCode::Compression,
                    at,
                    ours: describe_layer(one),
                    theirs: describe_layer(other),
                }
            });
        let found: Vec<BuildDifference> = layers.collect();
        if !found.is_empty() {
            return found;
        }

        let document =
            |manifest: &Manifest| parse_strict(manifest.bytes(), &JsonShape::Any).unwrap_or_default();
        diff_json_fields("manifest", &document(manifest), &document(theirs))
    }
}

/// Compares stored layers with their configuration. Returns the cause and the description of a mismatch.
pub(super) async fn check_stored_layers(
    registry: &Registry,
    store: &ImageStore,
    manifest: &Manifest,
    config: &ImageConfig,
) -> Result<Option<(DifferenceCauseCode, String)>, Error> {
    let checked = layers::check_layers(registry, store, manifest, config, LayerCheckDepth::Bind).await?;
    let Err(mismatch) = checked.into_result() else { return Ok(None) };

    let differs =
        [BuildMismatchCode::LayerDiffers, BuildMismatchCode::LayersDiffer].map(BuildMismatchCode::code);
    let cause = if differs.contains(&mismatch.reason) {
        DifferenceCauseCode::Files
    } else {
        DifferenceCauseCode::Unknown
    };
    Ok(Some((cause, mismatch.detail)))
}

/// Adds the entries of a pair of layers to a diagnosis. Returns the difference of the blobs and that of the most important
/// entry, or only the difference of the blobs if a store lacks one of them.
async fn compare_layers(
    registry: &Registry,
    images: [&ComparedImage; 2],
    pair: &LayerPair,
    diagnosis: &mut DifferenceDiagnosis<'_>,
) -> Result<Vec<BuildDifference>, Error> {
    let name = images[0].name_layers(pair);
    let [ours, theirs] = [0, 1].map(|side| {
        let top = pair.layers[side].clone().next_back().and_then(|at| images[side].stored_layer_digest(at));
        top.map_or_else(|| "no layer".to_owned(), |digest| digest.to_string())
    });

    let mut comparison = diagnosis.compare_layers(pair);
    let list =
        |side: usize, selection| images[side].list_layers(registry, pair.layers[side].clone(), selection);
    while let Some(selection) = comparison.next_path_batch() {
        let (one, other) = join(list(0, selection.clone()), list(1, selection)).await;
        let Some(one) = one? else {
            let ours = format!("{ours}, which is not in the registry");
            return Ok(vec![BuildDifference { cause: DifferenceCauseCode::Unknown, at: name, ours, theirs }]);
        };
        let Some(other) = other? else {
            let theirs = format!("{theirs}, which is not in the registry");
            return Ok(vec![BuildDifference { cause: DifferenceCauseCode::Unknown, at: name, ours, theirs }]);
        };
        comparison.add_path_batch([&one, &other]);
    }

    while let Some((side, layers, selection)) = comparison.next_lookup() {
        // Without the lower layers, the entries stay unexplained.
        let listing = images[side].list_layers(registry, layers, selection).await;
        comparison.add_lookup(side, &listing.ok().flatten().unwrap_or_default());
    }

    let Some(entry) = comparison.finish() else { return Ok(Vec::new()) };
    let at = if entry.at.is_empty() { name.clone() } else { format!("{name}: {}", entry.at) };
    Ok(vec![BuildDifference { cause: entry.cause, at: name, ours, theirs }, BuildDifference { at, ..entry }])
}

pub(super) fn unknown_difference(location: &str, why: String) -> BuildDifference {
    BuildDifference {
        cause: DifferenceCauseCode::Unknown,
        at: location.to_owned(),
        ours: "available".to_owned(),
        theirs: why,
    }
}
