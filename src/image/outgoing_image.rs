//! Prepares images of a build for pushing: their manifests, and the content of their blobs. A blob is
//! verified in a file before it is sent.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, PipeReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};
use tempfile::{NamedTempFile, TempPath};
use tokio::process::Child;
use tokio::sync::Semaphore;

use super::archive;
use super::archive::ImageReadError;
use super::blob_source::{BlobSource, unreadable_blob_error};
use super::build_output::{self, BuildOutput, BuildOutputFormat};
use super::compressor::Compressor;
use super::images::MAX_CONCURRENT_TRANSFERS;
use super::layer_cache::LayerCache;
use super::layout::skopeo_dir_hint;
use super::store_layer;
use crate::error::Error;
use crate::files;
use crate::nix::archive::{ArchiveSelection, ArchivedImage};
use crate::nix::image::{self, NixLayerSource};
use crate::oci::decompress::CompressionFormat;
use crate::oci::{Descriptor, Digest, ImageConfig, Manifest, NixSystem, Repository, media_type};
use crate::process::{keep_only_variables, new_command, start_program};
use crate::registry::Registry;

/// The most layers that are compressed at a time. Each uses all cores, while one thread reads and hashes.
const MAX_CONCURRENT_COMPRESSIONS: usize = 2;
/// The most blobs that are in progress. Most of them only need a request that asks whether they exist.
const MAX_CONCURRENT_BLOBS: usize = 16;
/// The only variables that are passed to a program that prints an image, in addition to `PATH`.
const PASSED_VARIABLES: [&str; 2] = ["HOME", "TMPDIR"];

/// An image that is ready to be pushed.
pub struct OutgoingImage {
    /// The manifest to push.
    pub manifest: Manifest,
    /// The configuration of the image.
    pub config: ImageConfig,
    blobs: Vec<(Descriptor, BlobSource)>,
    /// The uncompressed blobs, if layers were compressed here.
    uncompressed_blobs: Vec<(Descriptor, BlobSource)>,
    /// Whether the manifest was created here. A manifest of the build is pushed unchanged.
    pub made: bool,
    /// The scratch file with the content of an archive. Blobs are read from it.
    _scratch: Option<TempPath>,
}

/// How the layers of an image are compressed.
pub(crate) struct CompressionPlan<'a> {
    compressor: Compressor,
    cache: &'a LayerCache,
    /// The blobs that need not be written again, by the digest of their layer.
    reused: BTreeMap<Digest, Descriptor>,
}

impl<'a> CompressionPlan<'a> {
    /// Compresses every layer, and records its blob in `cache`.
    pub(crate) fn new(compressor: Compressor, cache: &'a LayerCache) -> Self {
        Self { compressor, cache, reused: BTreeMap::new() }
    }

    /// Skips the layers of `image` that this machine has compressed before, if `repository` has their blobs.
    pub(crate) async fn reuse_blobs(
        &mut self,
        image: &OutgoingImage,
        registry: &Registry,
        repository: &Repository,
    ) {
        let layers = image.manifest.layers.iter().filter(|layer| layer.media_type == media_type::LAYER);
        let cached: Vec<_> = layers
            .filter_map(|layer| Some((layer.digest, self.cache.find_compressed(layer, self.compressor)?)))
            .collect();
        // After an error, the layer is compressed. Its upload reports a lasting error.
        let stored = stream::iter(cached).map(|(layer, blob)| async move {
            registry.has_blob(repository, blob.digest).await.unwrap_or(false).then_some((layer, blob))
        });
        self.reused =
            stored.buffer_unordered(MAX_CONCURRENT_BLOBS).filter_map(std::future::ready).collect().await;
    }
}

/// How an image is prepared.
#[derive(Debug, Clone)]
pub struct PrepareOptions {
    /// The folder that contains `/nix/store`.
    pub store_root: PathBuf,
    /// Whether layers are compressed with gzip.
    pub gzip: bool,
    /// Whether a program that prints an image is run.
    pub run: bool,
    /// The system of the image, if the build has several.
    pub system: Option<NixSystem>,
}

impl OutgoingImage {
    /// Reads an image from a build result.
    ///
    /// # Errors
    /// When the build has no valid image, or a layer does not have the digest in the image.
    pub async fn from_build_output(
        registry: &Registry,
        source: &BuildOutput,
        options: &PrepareOptions,
    ) -> Result<Self, Error> {
        let path = source.path().to_owned();
        let output_format =
            source.detect_format().map_err(|error| unusable_image_error(source, error.into()))?;
        let selector = source.image_selector(options.system);
        if matches!(output_format, BuildOutputFormat::Layout) {
            if options.gzip {
                return Err(not_compressible_error(source));
            }
            return Self::from_layout(registry, &path, &selector).await;
        }
        // The program is killed if this future is dropped.
        let (mut program, program_output) = match output_format {
            BuildOutputFormat::Script if options.run => {
                let (program, program_output) =
                    start_image_stream(&path).map_err(|error| unusable_image_error(source, error.into()))?;
                (Some(program), Some(program_output))
            }
            BuildOutputFormat::Script => {
                return Err(Error::invalid_request(format!("`{}` is a program", path.display())).hint(
                    "if it prints an image, as the result of `streamLayeredImage` does, run it with `--run`",
                ));
            }
            _ => (None, None),
        };
        let (settings, from) = (options.clone(), source.clone());
        let read = tokio::task::spawn_blocking(move || {
            let outgoing = match (output_format, program_output) {
                (_, Some(printed)) => {
                    from_unpacked_archive(printed, CompressionFormat::Uncompressed, &selector)
                }
                (BuildOutputFormat::ImageJson, None) => from_nix2container(&path, &settings.store_root),
                (BuildOutputFormat::Archive(CompressionFormat::Uncompressed), None) => {
                    archive::scan_uncompressed_archive(&path, &selector)
                        .and_then(|found| from_archive(found, &path, None))
                }
                (BuildOutputFormat::Archive(packing), None) => build_output::open_buffered(&path)
                    .and_then(|file| from_unpacked_archive(file, packing, &selector)),
                (BuildOutputFormat::Script | BuildOutputFormat::Layout | BuildOutputFormat::Other, None) => {
                    Err("it is not a known image format".into())
                }
            };
            let outgoing = outgoing.map_err(|error| unusable_image_error(&from, error))?;
            if settings.gzip && !outgoing.made { Err(not_compressible_error(&from)) } else { Ok(outgoing) }
        });
        let outgoing = read.await.map_err(|_| Error::undecided("interrupted"))??;
        if let Some(program) = &mut program {
            let status = program.wait().await.map_err(|error| unusable_image_error(source, error.into()))?;
            if !status.success() {
                return Err(unusable_image_error(source, format!("the program failed: {status}").into()));
            }
        }
        if options.gzip { outgoing.compress_with_gzip(None).await } else { Ok(outgoing) }
    }

    async fn from_layout(
        registry: &Registry,
        folder: &Path,
        selector: &ArchiveSelection,
    ) -> Result<Self, Error> {
        let (manifest, config) = build_output::read_image_in_layout(registry, folder, selector).await?;
        let folder = folder.join("blobs/sha256");
        let blobs = manifest.layers.iter().chain([&manifest.config]);
        let blobs =
            blobs.map(|blob| (blob.clone(), BlobSource::FileRange(folder.join(blob.digest.to_hex()), 0)));
        Ok(Self {
            blobs: blobs.collect(),
            uncompressed_blobs: Vec::new(),
            manifest,
            config,
            made: false,
            _scratch: None,
        })
    }

    /// Compresses the layers with gzip, unless they are compressed already. An image with a manifest of the
    /// build is not changed.
    ///
    /// With `early_upload`, each compressed layer is uploaded while the next ones are compressed. Errors are
    /// ignored there, because [`OutgoingImage::send_blobs`] sends the missing blobs and reports errors.
    ///
    /// # Errors
    /// When a layer cannot be read, or does not have the digest in the image.
    pub async fn compress_with_gzip(
        self,
        early_upload: Option<(&Registry, &Repository)>,
    ) -> Result<Self, Error> {
        self.compress(&CompressionPlan::new(Compressor::Gzip, &LayerCache::default()), early_upload).await
    }

    /// Like [`OutgoingImage::compress_with_gzip`], with any compression. Layers whose blobs it reuses are not read.
    pub(crate) async fn compress(
        mut self,
        compression: &CompressionPlan<'_>,
        early_upload: Option<(&Registry, &Repository)>,
    ) -> Result<Self, Error> {
        if !self.made {
            return Ok(self);
        }
        let &CompressionPlan { compressor, cache, ref reused } = compression;
        let is_reachable = &AtomicBool::new(true);
        let compressions = &Semaphore::new(MAX_CONCURRENT_COMPRESSIONS);
        let transfers = &Semaphore::new(MAX_CONCURRENT_TRANSFERS);
        self.uncompressed_blobs = std::mem::take(&mut self.blobs);
        let blobs = self.uncompressed_blobs.clone().into_iter().map(|(blob, content)| async move {
            if blob.media_type != media_type::LAYER {
                return Ok((blob, content));
            }
            if let Some(compressed) = reused.get(&blob.digest) {
                return Ok((compressed.clone(), BlobSource::Reused(compressor, Arc::new((blob, content)))));
            }
            let turn = compressions.acquire().await;
            let layer = blob;
            let (blob, content) = compressor.compress_to_scratch_file(layer.clone(), content).await?;
            drop(turn);
            cache.record_compressed(&layer, compressor, &blob);
            if let Some((registry, to)) = early_upload
                && is_reachable.load(Ordering::Relaxed)
                && send_blob(registry, &blob, &content, to, &[], transfers).await.is_err()
            {
                // Layers that are compressed after the first failure are not uploaded here.
                is_reachable.store(false, Ordering::Relaxed);
            }
            Ok::<_, Error>((blob, content))
        });
        let blobs = stream::iter(blobs).buffered(MAX_CONCURRENT_BLOBS).try_collect().await?;
        self.with_blobs(blobs)
    }

    /// Compresses the image as the first release of `quorate` did, if `repository` has that form and not this
    /// one.
    ///
    /// A CI job that is repeated after an update then pushes the same image as before.
    ///
    /// # Errors
    /// When a layer cannot be read, or the registry does not answer.
    pub async fn match_first_release_blobs(
        self,
        registry: &Registry,
        repository: &Repository,
    ) -> Result<Self, Error> {
        let has_manifest = async |manifest: &Manifest| {
            registry
                .fetch_manifest(&repository.at_digest(manifest.digest()))
                .await
                .map(|found| found.is_some())
        };
        let mut blobs = self.uncompressed_blobs.clone();
        let mut layers: Vec<_> =
            blobs.iter_mut().filter(|(blob, _)| blob.media_type == media_type::LAYER).collect();
        if layers.is_empty() || has_manifest(&self.manifest).await? {
            return Ok(self);
        }
        // If the registry does not have the smallest layer in that form, the larger ones are not compressed
        // again.
        layers.sort_by_key(|(blob, _)| blob.size);
        for layer in layers {
            *layer = Compressor::GzipOfFirstRelease
                .compress_to_scratch_file(layer.0.clone(), layer.1.clone())
                .await?;
            if !registry.has_blob(repository, layer.0.digest).await? {
                return Ok(self);
            }
        }
        let (config, layers) = split_config_and_layers(&blobs)?;
        let is_in_registry = match Manifest::new_image(config, layers) {
            Ok(manifest) => has_manifest(&manifest).await?,
            Err(_) => false,
        };
        if is_in_registry { self.with_blobs(blobs) } else { Ok(self) }
    }

    /// Replaces the blobs, and creates the manifest for them.
    fn with_blobs(mut self, blobs: Vec<(Descriptor, BlobSource)>) -> Result<Self, Error> {
        let (config, layers) = split_config_and_layers(&blobs)?;
        self.manifest = Manifest::new_image(config, layers).map_err(|error| {
            Error::undecided("cannot create a manifest for the compressed layers").caused_by(error)
        })?;
        self.blobs = blobs;
        Ok(self)
    }

    /// Writes a layer in the form of the manifest. The first layer has the number 0.
    ///
    /// # Errors
    /// When the layer does not exist, or does not have the digest in the image.
    pub fn write_layer(&self, layer_index: usize, output: &mut impl Write) -> Result<(), Error> {
        let (descriptor, content) = self
            .blobs
            .get(layer_index)
            .ok_or_else(|| Error::invalid_request(format!("the image has no layer {}", layer_index + 1)))?;
        content.write_verified(descriptor, output)
    }

    /// The configuration, unchanged.
    ///
    /// # Errors
    /// When the configuration does not have the digest in the image.
    pub fn config_bytes(&self) -> Result<Vec<u8>, Error> {
        let mut bytes = Vec::new();
        // The configuration follows the layers.
        self.write_layer(self.manifest.layers.len(), &mut bytes)?;
        Ok(bytes)
    }

    /// Sends the blobs to a repository. Existing blobs are skipped. Blobs in one of the `mount_sources` repositories
    /// of the same registry are mounted.
    ///
    /// # Errors
    /// When a blob cannot be read or sent, or does not have the digest in the image.
    pub async fn send_blobs(
        &self,
        registry: &Registry,
        to: &Repository,
        mount_sources: &[Repository],
    ) -> Result<(), Error> {
        // Equal layers are one blob.
        let blobs: BTreeMap<Digest, _> = self.blobs.iter().map(|part| (part.0.digest, part)).collect();
        let transfers = &Semaphore::new(MAX_CONCURRENT_TRANSFERS);
        stream::iter(
            blobs
                .into_values()
                .map(|(blob, content)| send_blob(registry, blob, content, to, mount_sources, transfers)),
        )
        .buffer_unordered(MAX_CONCURRENT_BLOBS)
        .try_collect()
        .await
    }
}

/// Sends a blob that the repository lacks, when one of the `transfers` is free.
async fn send_blob(
    registry: &Registry,
    blob: &Descriptor,
    content: &BlobSource,
    to: &Repository,
    mount_sources: &[Repository],
    transfers: &Semaphore,
) -> Result<(), Error> {
    for from in mount_sources.iter().filter(|from| from.host() == to.host()) {
        if registry.mount_blob(to, from, blob.digest).await? {
            return Ok(());
        }
    }
    if registry.has_blob(to, blob.digest).await? {
        return Ok(());
    }
    let _turn = transfers.acquire().await;
    let (descriptor, content) = (blob.clone(), content.clone());
    let file = tokio::task::spawn_blocking(move || {
        let failed = |error| unreadable_blob_error(descriptor.digest, error);
        // A blob that is already in a file is sent from there.
        let (file, start) = match &content {
            BlobSource::ScratchFile(path) => (File::open(&**path).map_err(failed)?, 0),
            BlobSource::Archived(path, offset, _) => {
                content.write_verified(&descriptor, &mut io::sink())?;
                (File::open(path).map_err(failed)?, *offset)
            }
            _ => {
                let file = tempfile::tempfile().map_err(failed)?;
                content.write_verified(&descriptor, &mut &file)?;
                (file, 0)
            }
        };
        Ok::<_, Error>((file, start..start + descriptor.size))
    });
    let (file, part) = file.await.map_err(|_| Error::undecided("interrupted"))??;
    registry.upload_file(to, file, part, blob.digest).await?;
    Ok(())
}

/// Reads the image JSON of nix2container.
fn from_nix2container(path: &Path, root: &Path) -> Result<OutgoingImage, ImageReadError> {
    let parsed = image::parse_nix_image(&files::read_file(path)?)?;
    let mut blobs = Vec::new();
    for layer in parsed.layers {
        let (content, size) = match layer.content {
            NixLayerSource::Paths(paths) => {
                let size = layer.size.ok_or_else(|| format!("the layer {} has no size", layer.digest))?;
                (BlobSource::StorePaths(paths.into(), root.to_owned()), size)
            }
            NixLayerSource::File(file) => {
                let file = store_layer::path_under_root(root, Path::new(&file));
                let metadata =
                    std::fs::metadata(&file).map_err(|error| format!("{}: {error}", file.display()))?;
                if !metadata.is_file() {
                    return Err(format!("{} is not a file", file.display()).into());
                }
                (BlobSource::FileRange(file, 0), layer.size.unwrap_or(metadata.len()))
            }
        };
        let descriptor =
            Descriptor { digest: layer.digest, size, ..Descriptor::from_content(&layer.media_type, b"") };
        blobs.push((descriptor, content));
    }
    with_new_manifest(parsed.config, parsed.config_bytes, blobs, None)
}

/// Unpacks an archive to a scratch file. This is for archives that are compressed or cannot be read twice.
fn from_unpacked_archive(
    from: impl Read,
    packing: CompressionFormat,
    selector: &ArchiveSelection,
) -> Result<OutgoingImage, ImageReadError> {
    let scratch = NamedTempFile::new()?;
    let found = archive::read_image_archive(from, packing, selector, Some(scratch.as_file()))?;
    let archive_path = scratch.path().to_owned();
    from_archive(found, &archive_path, Some(scratch.into_temp_path()))
}

/// Prepares an image from an uncompressed archive at `archive_path`.
fn from_archive(
    archived: ArchivedImage,
    archive_path: &Path,
    scratch: Option<TempPath>,
) -> Result<OutgoingImage, ImageReadError> {
    let blobs = archived.layers.into_iter().map(|layer| {
        let descriptor = Descriptor {
            digest: layer.digest,
            size: layer.size,
            ..Descriptor::from_content(layer.media_type, b"")
        };
        (descriptor, BlobSource::Archived(archive_path.to_owned(), layer.offset, layer.crc))
    });
    let with_own_manifest =
        with_new_manifest(archived.config, archived.config_bytes, blobs.collect(), scratch)?;
    Ok(match archived.manifest {
        Some(manifest) => OutgoingImage { manifest, made: false, ..with_own_manifest },
        None => with_own_manifest,
    })
}

/// Starts a program that prints a docker-archive, such as the result of `streamLayeredImage`. It gets only a
/// few variables, because others may contain credentials.
fn start_image_stream(path: &Path) -> io::Result<(Child, PipeReader)> {
    let (printed, output) = io::pipe()?;
    // A relative name without a slash would be searched in `PATH`.
    let mut program = new_command(std::path::absolute(path)?);
    keep_only_variables(&mut program, |name| PASSED_VARIABLES.contains(&name));
    Ok((start_program(program.stdout(output))?, printed))
}

/// Creates the manifest for an image whose build has none.
fn with_new_manifest(
    config: ImageConfig,
    config_bytes: Vec<u8>,
    mut blobs: Vec<(Descriptor, BlobSource)>,
    scratch: Option<TempPath>,
) -> Result<OutgoingImage, ImageReadError> {
    let descriptor = Descriptor::from_content(media_type::CONFIG, &config_bytes);
    let layers = blobs.iter().map(|(layer, _)| layer.clone()).collect();
    let manifest = Manifest::new_image(descriptor.clone(), layers)?;
    blobs.push((descriptor, BlobSource::Bytes(config_bytes.into())));
    Ok(OutgoingImage {
        manifest,
        config,
        blobs,
        uncompressed_blobs: Vec::new(),
        made: true,
        _scratch: scratch,
    })
}

/// Splits the blobs into the configuration, which is the last one, and the layers.
fn split_config_and_layers(
    blobs: &[(Descriptor, BlobSource)],
) -> Result<(Descriptor, Vec<Descriptor>), Error> {
    let mut blobs: Vec<Descriptor> = blobs.iter().map(|(blob, _)| blob.clone()).collect();
    let config = blobs.pop().ok_or_else(|| Error::invalid_request("the image has no configuration"))?;
    Ok((config, blobs))
}

pub(crate) fn not_compressible_error(source: &BuildOutput) -> Error {
    Error::invalid_request(format!("`{source}` has a manifest of its own, and cannot be compressed"))
        .hint("leave out `--compress`")
}

fn unusable_image_error(source: &BuildOutput, why: ImageReadError) -> Error {
    let hint = skopeo_dir_hint(source.path()).unwrap_or_else(|| {
        format!(
            "it must be {}; for a program that prints an image, use `--run`",
            build_output::SUPPORTED_FORMATS
        )
    });
    Error::invalid_request(format!("the image in `{source}` cannot be used")).caused_by(why).hint(hint)
}
