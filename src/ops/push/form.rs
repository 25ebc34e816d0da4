//! Chooses the compression in which an image is pushed.
//!
//! Another compression gives another digest, which has no votes. So an image that a tag names keeps its form, after
//! this machine has checked its layers.

use futures_util::future::{join, join_all};

use super::destination::{ImageToPush, PushDestination, may_hide_an_image};
use super::request::PushRequest;
use crate::error::Error;
use crate::image::compressor::Compressor;
use crate::image::layer_cache::LayerCache;
use crate::image::layers::{self, LayerCheck, LayerCheckDepth};
use crate::image::outgoing_image::{CompressionPlan, OutgoingImage};
use crate::oci::{ImageStore, Manifest, Tag, media_type};
use crate::ops::image_parts::VOTE_PREDICATE_TYPES;
use crate::registry::Registry;

/// The shortest abbreviation of a commit in a tag.
const MIN_COMMIT_DIGITS: usize = 7;

/// Compresses the image, unless a destination has it already. A dry run has no destinations.
pub(super) async fn choose_compressed_form(
    registry: &Registry,
    request: &PushRequest,
    mut outgoing: OutgoingImage,
    destinations: &[PushDestination<'_>],
) -> Result<ImageToPush, Error> {
    let cache = if request.reuse && !request.dry_run { LayerCache::open() } else { LayerCache::default() };
    let search =
        ExistingImageSearch { registry, destinations, cache: &cache, accepts_any_form: request.usual };
    let mut compression =
        CompressionPlan::new(if request.zstd { Compressor::Zstd } else { Compressor::Gzip }, &cache);
    let first = destinations.first().map(|destination| (registry, destination.repository));
    let reuse_blobs = async {
        if let Some((registry, repository)) = first {
            compression.reuse_blobs(&outgoing, registry, repository).await;
        }
    };
    let ((), (tagged, untagged)) =
        join(reuse_blobs, join(search.read_tags(), search.find_without_tag(&outgoing.manifest))).await;
    if !request.usual {
        outgoing = outgoing.compress(&compression, None).await?;
    }
    if let Some(ExistingTaggedImage { destination, manifest, .. }) =
        search.find_image_with_same_content(tagged, &outgoing).await
    {
        let is_own = manifest == outgoing.manifest;
        return Ok(if is_own {
            ImageToPush::Built(outgoing)
        } else {
            ImageToPush::Stored(destination.repository.clone(), manifest)
        });
    }
    if !request.usual {
        return Ok(ImageToPush::Built(
            match destinations.iter().find(|to| to.tags.is_empty() && !request.zstd) {
                Some(destination) => {
                    outgoing.match_first_release_blobs(registry, destination.repository).await?
                }
                None => outgoing,
            },
        ));
    }
    let uncompressed = outgoing.manifest.clone();
    let compressed = outgoing.compress(&compression, first.filter(|_| untagged.is_none())).await;
    match (compressed, untagged) {
        // If the repository has the plain and the compressed form, the compressed form was pushed later.
        (Ok(compressed), Some(destination)) if search.is_stored(destination, &compressed.manifest).await => {
            Ok(ImageToPush::Built(compressed))
        }
        (_, Some(destination)) => Ok(ImageToPush::Stored(destination.repository.clone(), uncompressed)),
        (Ok(compressed), None) => Ok(ImageToPush::Built(compressed)),
        (Err(error), None) if first.is_some() => Ok(ImageToPush::Unreadable(uncompressed, error)),
        (Err(error), None) => Err(error.hint("`--compress none` prints a digest without reading the layers")),
    }
}

/// Searches the destinations for the image. A destination that cannot be read fails.
struct ExistingImageSearch<'a> {
    registry: &'a Registry,
    destinations: &'a [PushDestination<'a>],
    cache: &'a LayerCache,
    /// Whether the layers may have another compression than the layers of the outgoing image.
    accepts_any_form: bool,
}

/// An image that one of the requested tags names. Nothing in it is checked.
struct ExistingTaggedImage<'a> {
    destination: &'a PushDestination<'a>,
    tag: &'a Tag,
    manifest: Manifest,
}

impl<'a> ExistingImageSearch<'a> {
    async fn read_tags(&self) -> Vec<ExistingTaggedImage<'a>> {
        let reads = self.destinations.iter().map(|destination| destination.read_tags(self.registry));
        let mut images = Vec::new();
        for (destination, read) in self.destinations.iter().zip(join_all(reads).await) {
            match read {
                Ok(tagged) => images.extend(tagged.iter().filter_map(|(tag, raw)| {
                    Some(ExistingTaggedImage {
                        destination,
                        tag,
                        manifest: Manifest::parse(raw.bytes.clone()).ok()?,
                    })
                })),
                Err(error) => destination.mark_failed(error),
            }
        }
        images
    }

    /// A destination without tags that has the `uncompressed` manifest, with uncompressed layers.
    async fn find_without_tag(&self, uncompressed: &Manifest) -> Option<&'a PushDestination<'a>> {
        let untagged = self.destinations.iter().filter(|to| to.tags.is_empty() && self.accepts_any_form);
        let found = untagged.map(|to| async move { self.is_stored(to, uncompressed).await.then_some(to) });
        join_all(found).await.into_iter().flatten().next()
    }

    async fn is_stored(&self, destination: &PushDestination<'_>, manifest: &Manifest) -> bool {
        match self.registry.has_manifest(&destination.repository.at_digest(manifest.digest())).await {
            Err(error) if may_hide_an_image(&error) => {
                destination.mark_failed(error.into());
                false
            }
            found => found.unwrap_or(false),
        }
    }

    /// The first of `images` with the configuration of `outgoing`, and with the layers that it names.
    async fn find_image_with_same_content(
        &self,
        mut images: Vec<ExistingTaggedImage<'a>>,
        outgoing: &OutgoingImage,
    ) -> Option<ExistingTaggedImage<'a>> {
        images.retain(|image| self.may_be_same_image(&image.manifest, &outgoing.manifest));
        for image in self.sort_by_precedence(images).await {
            if image.manifest == outgoing.manifest {
                return Some(image);
            }
            let (store, config) =
                (ImageStore::Repository(image.destination.repository.clone()), &outgoing.config);
            match layers::check_layers_with_cache(
                self.registry,
                &store,
                &image.manifest,
                config,
                LayerCheckDepth::Bind,
                self.cache,
            )
            .await
            {
                Ok(LayerCheck::Matches(_)) => return Some(image),
                Ok(LayerCheck::Differs(_)) => {}
                Err(error) => image.destination.mark_failed(error),
            }
        }
        None
    }

    /// Compares all that needs no download.
    fn may_be_same_image(&self, found: &Manifest, own: &Manifest) -> bool {
        let mut layers = found.layers.iter().zip(&own.layers);
        found.artifact_type.is_none()
            && media_type::is_config(&found.config.media_type)
            && (found.config.digest, found.config.size) == (own.config.digest, own.config.size)
            && !found.config.has_urls
            && layers.all(|(found, own)| {
                (found.digest != own.digest || found.size == own.size)
                    && (self.accepts_any_form || found.media_type == own.media_type)
            })
    }

    /// If tags name different forms, some of them must move. Forms with votes come first. Among these, the tag of a
    /// commit comes before a tag such as `main`, which other commits move too.
    async fn sort_by_precedence(&self, images: Vec<ExistingTaggedImage<'a>>) -> Vec<ExistingTaggedImage<'a>> {
        if images.iter().zip(images.iter().skip(1)).all(|(one, next)| one.manifest == next.manifest) {
            return images;
        }
        let ranked = images.into_iter().map(|image| async move {
            let (repository, digest) = (image.destination.repository, image.manifest.digest());
            let has_votes =
                match self.registry.collect_bundles(repository, digest, &[], &VOTE_PREDICATE_TYPES).await {
                    Ok(found) => !found.bundles.is_empty(),
                    // Votes that cannot be read may exist.
                    Err(_) => true,
                };
            ((!has_votes, !has_commit_hash(image.tag)), image)
        });
        let mut ranked = join_all(ranked).await;
        ranked.sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, image)| image).collect()
    }
}

fn has_commit_hash(tag: &Tag) -> bool {
    let mut words = tag.as_str().split(['-', '_', '.']);
    words.any(|word| word.len() >= MIN_COMMIT_DIGITS && word.bytes().all(|byte| byte.is_ascii_hexdigit()))
}
