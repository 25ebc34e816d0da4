//! Chooses the compression in which an image is pushed.
//!
//! Another compression gives another digest, which has no votes. So an image that a tag names keeps its form, after
//! this machine has checked its layers.

use std::cmp::Reverse;

use futures_util::future::{join, join_all};
use quorate_clients::registry::{Registry, UnlistedVotes, VoteSearch};
use quorate_image::ImageStore;
use quorate_judge::image_parts::VOTE_PREDICATE_TYPES;
use quorate_storage::compression::CompressionPlan;
use quorate_storage::compressor::Compressor;
use quorate_storage::layer_cache::LayerCache;
use quorate_storage::layers::{self, LayerCheck, LayerCheckDepth};
use quorate_storage::outgoing_image::OutgoingImage;
use quorate_storage::sending::EarlyUpload;
use quorate_types::error::Error;
use quorate_types::oci::{Manifest, Tag, media_type};
use quorate_verify::policy::model::names::list_commit_words;
use tokio::sync::SetOnce;

use super::destination::{ImageToPush, PushDestination, may_hide_an_image};
use super::request::PushRequest;

/// Compresses the image, unless a destination has it already. A dry run has no destinations.
pub(super) async fn choose_compressed_form(
    registry: &Registry,
    request: &PushRequest,
    uncompressed: OutgoingImage,
    destinations: &[PushDestination<'_>],
) -> Result<ImageToPush, Error> {
    let cache = if request.reuse && !request.dry_run { LayerCache::open() } else { LayerCache::default() };
    let compressor = if request.zstd { Compressor::Zstd } else { Compressor::Gzip };
    let plan = CompressionPlan::new(&uncompressed, compressor, &cache);
    let search = ExistingImageSearch { registry, destinations, cache: &cache, uncompressed: &uncompressed };
    if !request.usual {
        return choose_requested_form(&search, &plan, compressor).await;
    }

    let (ExistingImages { tagged, untagged }, compressed) = search.find_while_compressing(&plan).await;
    let own_forms: Vec<&OutgoingImage> = compressed.iter().flatten().chain([&uncompressed]).collect();
    if let Some(image) = search.find_image_with_same_content(tagged, &own_forms).await {
        return Ok(image);
    }

    let compressed = match compressed {
        Some(compressed) => compressed,
        None => plan.compress(None).await,
    };

    match (compressed, untagged) {
        // If the repository has the plain and the compressed form, the compressed form was pushed later.
        (Ok(compressed), Some(destination)) if search.is_stored(destination, &compressed.manifest).await => {
            Ok(ImageToPush::Built(compressed))
        }
        (_, Some(destination)) => {
            Ok(ImageToPush::Stored(destination.repository.clone(), uncompressed.manifest))
        }
        (Ok(compressed), None) => Ok(ImageToPush::Built(compressed)),
        (Err(error), None) if !destinations.is_empty() => {
            Ok(ImageToPush::Unreadable(uncompressed.manifest, error))
        }
        (Err(error), None) => Err(error.hint("`--compress none` prints a digest without reading the layers")),
    }
}

/// The image in the format of `--compress`. A destination may have it from another compressor of this format.
async fn choose_requested_form(
    search: &ExistingImageSearch<'_>,
    plan: &CompressionPlan<'_>,
    compressor: Compressor,
) -> Result<ImageToPush, Error> {
    // Without a tag, a repository may have the image as the first release compressed it.
    let untagged = search.destinations.iter().find(|to| to.tags.is_empty() && compressor == Compressor::Gzip);
    let is_new = SetOnce::new();
    let read_tags = async {
        let tagged = search.read_tags().await;
        let _ = is_new.set(tagged.is_empty() && untagged.is_none());
        tagged
    };
    let (mut tagged, compressed) = join(read_tags, plan.compress(search.upload_early_if(&is_new))).await;
    let compressed = compressed?;

    let own = &compressed.manifest;
    tagged.retain(|found| {
        may_be_same_image(&found.manifest, own) && has_same_compression(&found.manifest, own)
    });
    if let Some(image) = search.find_image_with_same_content(tagged, &[&compressed]).await {
        return Ok(image);
    }

    Ok(ImageToPush::Built(match untagged {
        Some(destination) => {
            compressed.match_first_release_blobs(search.registry, destination.repository).await?
        }
        None => compressed,
    }))
}

/// Searches the destinations for the image. A destination that cannot be read fails.
struct ExistingImageSearch<'a> {
    registry: &'a Registry,
    destinations: &'a [PushDestination<'a>],
    cache: &'a LayerCache,
    /// The image before its compression.
    uncompressed: &'a OutgoingImage,
}

/// The places that may have the image already.
struct ExistingImages<'a> {
    tagged: Vec<ExistingTaggedImage<'a>>,
    /// A destination without tags that has the image with uncompressed layers.
    untagged: Option<&'a PushDestination<'a>>,
}

/// An image with the same configuration that one of the requested tags names. Its layers are not checked.
struct ExistingTaggedImage<'a> {
    destination: &'a PushDestination<'a>,
    tag: &'a Tag,
    manifest: Manifest,
}

impl<'a> ExistingImageSearch<'a> {
    /// Reads the destinations, and compresses the image meanwhile. The compression is given up if a tag may name the
    /// image, because checking layers is faster than compressing them.
    async fn find_while_compressing(
        &self,
        plan: &CompressionPlan<'_>,
    ) -> (ExistingImages<'a>, Option<Result<OutgoingImage, Error>>) {
        let is_new = SetOnce::new();
        let is_compression_needed = SetOnce::new();
        let find = async {
            let (tagged, untagged) = join(self.read_tags(), self.find_without_tag()).await;
            let _ = is_new.set(tagged.is_empty() && untagged.is_none());
            let _ = is_compression_needed.set(tagged.is_empty() || plan.is_cached());
            ExistingImages { tagged, untagged }
        };

        let compress = async {
            tokio::select! {
                compressed = plan.compress(self.upload_early_if(&is_new)) => Some(compressed),
                false = is_compression_needed.wait() => None,
            }
        };
        join(find, compress).await
    }

    /// The upload to the first destination. The others can mount its blobs.
    fn upload_early_if<'b>(&'b self, is_allowed: &'b SetOnce<bool>) -> Option<EarlyUpload<'b>> {
        let repository = self.destinations.first()?.repository;
        Some(EarlyUpload { registry: self.registry, repository, is_allowed })
    }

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

        images.retain(|image| may_be_same_image(&image.manifest, &self.uncompressed.manifest));
        images
    }

    async fn find_without_tag(&self) -> Option<&'a PushDestination<'a>> {
        let untagged = self.destinations.iter().filter(|to| to.tags.is_empty());
        let found = untagged
            .map(|to| async move { self.is_stored(to, &self.uncompressed.manifest).await.then_some(to) });
        join_all(found).await.into_iter().flatten().next()
    }

    async fn is_stored(&self, destination: &PushDestination<'_>, manifest: &Manifest) -> bool {
        match self
            .registry
            .is_known_to_have_manifest(&destination.repository.at_digest(manifest.digest()))
            .await
        {
            Err(error) if may_hide_an_image(&error) => {
                destination.mark_failed(error.into());
                false
            }
            found => found.unwrap_or(false),
        }
    }

    /// The first of `images` that is one of `own_forms`, or has the layers that the configuration names.
    async fn find_image_with_same_content(
        &self,
        images: Vec<ExistingTaggedImage<'a>>,
        own_forms: &[&OutgoingImage],
    ) -> Option<ImageToPush> {
        for ExistingTaggedImage { destination, manifest, .. } in self.sort_by_precedence(images).await {
            // The blobs of the build replace those that the repository has lost.
            if let Some(&own) = own_forms.iter().find(|own| own.manifest == manifest) {
                return Some(ImageToPush::Built(own.clone()));
            }

            let store = ImageStore::Repository(destination.repository.clone());
            let config = &self.uncompressed.config;
            match layers::check_layers_with_cache(
                self.registry,
                &store,
                &manifest,
                config,
                LayerCheckDepth::Bind,
                self.cache,
            )
            .await
            {
                Ok(LayerCheck::Matches(_)) => {
                    return Some(ImageToPush::Stored(destination.repository.clone(), manifest));
                }
                Ok(LayerCheck::Differs(_)) => {}
                Err(error) => destination.mark_failed(error),
            }
        }
        None
    }

    /// If tags name different forms, some of them must move. Forms with votes come first. Among these, the tag of a
    /// commit comes before a tag such as `main`, which other commits move too.
    async fn sort_by_precedence(&self, images: Vec<ExistingTaggedImage<'a>>) -> Vec<ExistingTaggedImage<'a>> {
        if images.iter().zip(images.iter().skip(1)).all(|(one, next)| one.manifest == next.manifest) {
            return images;
        }

        let ranked = images.into_iter().map(|image| async move {
            let repository = image.destination.repository;
            let digest = image.manifest.digest();
            let search = VoteSearch {
                repository,
                subject: digest,
                slots: &[],
                predicate_types: &VOTE_PREDICATE_TYPES,
            };
            let has_votes = match self.registry.read_votes(search, UnlistedVotes::Skip).await {
                Ok(found) => !found.bundles.is_empty(),
                // Votes that cannot be read may exist.
                Err(_) => true,
            };
            let precedence = (has_votes, has_commit_hash(image.tag));
            (precedence, image)
        });

        let mut ranked = join_all(ranked).await;
        ranked.sort_by_key(|(precedence, _)| Reverse(*precedence));
        ranked.into_iter().map(|(_, image)| image).collect()
    }
}

/// Compares all that needs no download.
fn may_be_same_image(found: &Manifest, own: &Manifest) -> bool {
    let mut layers = found.layers.iter().zip(&own.layers);
    found.artifact_type.is_none()
        && media_type::is_config(&found.config.media_type)
        && (found.config.digest, found.config.size) == (own.config.digest, own.config.size)
        && !found.config.has_urls
        && layers.all(|(found, own)| found.digest != own.digest || found.size == own.size)
}

fn has_same_compression(found: &Manifest, own: &Manifest) -> bool {
    found.layers.iter().zip(&own.layers).all(|(found, own)| found.media_type == own.media_type)
}

fn has_commit_hash(tag: &Tag) -> bool {
    list_commit_words(&tag.as_str().to_ascii_lowercase()).next().is_some()
}
