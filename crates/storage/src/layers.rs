//! Checks that the layers of an image are the layers that its configuration names.
//!
//! A layer whose digest equals its `diff_id` matches, whatever its media type is. A compressed layer is read
//! completely: size and digest are verified, and the uncompressed content is hashed.

use std::collections::BTreeMap;
use std::fmt;
use std::io::{self, Write};

use quorate_clients::registry::{Access, MAX_BLOBS_IN_PROGRESS, Registry, is_registry_limit_error};
use quorate_image::ImageStore;
use quorate_image::decompress::{CompressionFormat, Decompressor};
use quorate_image::hashing::HashingWriter;
use quorate_system::progress;
use quorate_types::error::Error;
use quorate_types::oci::layer::{ElfMachine, ElfMachineScanner};
use quorate_types::oci::tar::TarError;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest, media_type};
use quorate_types::reason::BuildMismatchCode;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::task::{JoinError, JoinSet};

use crate::images;
use crate::layer_cache::LayerCache;

/// The beginnings of annotations with which lazy pullers find files without reading the whole layer. They refer to
/// a table of contents that `quorate` does not verify.
const TABLE_OF_CONTENTS_ANNOTATIONS: [&str; 3] = [
    "containerd.io/snapshot/stargz/toc.digest",
    "io.github.containers.zstd-chunked.",
    "io.containers.zstd-chunked.",
];
/// containerd passes these annotations to its snapshotter. For example, `uidmapping` changes the owner of `/`.
const SNAPSHOTTER_ANNOTATIONS: &str = "containerd.io/snapshot/";
/// Only nix-snapshotter reads these annotations, and its images do not work without them.
const NIX_SNAPSHOTTER_ANNOTATIONS: &str = "containerd.io/snapshot/nix-";
/// The type that buildx gives to layers of zstd in an image of Docker's types. No specification has it.
const DOCKER_ZSTD_MEDIA_TYPE: &str = "application/vnd.docker.image.rootfs.diff.tar.zstd";

/// A layer that does not match the configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LayerMismatch {
    /// The stable reason code.
    pub reason: &'static str,
    /// The layer, the expected and the actual value.
    pub detail: String,
    /// What to do next.
    pub hint: &'static str,
}

impl LayerMismatch {
    fn new(kind: BuildMismatchCode, detail: String) -> Self {
        Self { reason: kind.code(), detail, hint: kind.hint() }
    }
}

/// The compression of a layer with this media type (image-spec, `layer.md`). Docker has no type for zstd.
fn compression_of_media_type(media_type: &str) -> Option<CompressionFormat> {
    match media_type {
        media_type::LAYER | "application/vnd.docker.image.rootfs.diff.tar" => {
            Some(CompressionFormat::Uncompressed)
        }
        media_type::LAYER_GZIP | "application/vnd.docker.image.rootfs.diff.tar.gzip" => {
            Some(CompressionFormat::Gzip)
        }
        media_type::LAYER_ZSTD => Some(CompressionFormat::Zstd),
        _ => None,
    }
}

/// Limits the number of layers that are checked at a time, for all images together. Each has a decoder with its buffers.
static LAYER_CHECKS: Semaphore = Semaphore::const_new(MAX_BLOBS_IN_PROGRESS);

/// Limits the number of zstd layers that are decoded at a time, for all images together. Each may need a
/// large window in memory.
static ZSTD_DECODERS: Semaphore = Semaphore::const_new(2);

/// Waits for permission to decode a zstd layer.
///
/// # Errors
/// Never, because the semaphore is not closed.
pub(crate) async fn acquire_zstd_permit() -> Result<SemaphorePermit<'static>, Error> {
    ZSTD_DECODERS.acquire().await.map_err(|error| Error::undecided("cannot decode a layer").caused_by(error))
}

/// Which layers are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LayerCheckDepth {
    /// Only the layers that must be read to compare them with the configuration.
    Bind,
    /// All layers. It also finds the machine types of the programs in them.
    Read,
}

/// The machine types of the programs in some layers, each with the path of one program.
pub type ProgramsByMachine = BTreeMap<ElfMachine, String>;

/// The result of comparing layers with the configuration.
pub enum LayerCheck {
    /// The layers match. The machine types are only found with [`LayerCheckDepth::Read`].
    Matches(ProgramsByMachine),
    /// The most severe mismatch of a layer.
    Differs(LayerMismatch),
}

impl LayerCheck {
    pub fn into_result(self) -> Result<ProgramsByMachine, LayerMismatch> {
        match self {
            Self::Matches(machines) => Ok(machines),
            Self::Differs(mismatch) => Err(mismatch),
        }
    }
}

/// Compares all layers of `manifest` with the `diff_ids` of `config`, and returns the most severe mismatch.
///
/// With [`LayerCheckDepth::Read`], it also returns the machine types of the programs.
///
/// # Errors
/// When a layer cannot be read, and no other layer is refused.
pub async fn check_layers(
    registry: &Registry,
    store: &ImageStore,
    manifest: &Manifest,
    config: &ImageConfig,
    depth: LayerCheckDepth,
) -> Result<LayerCheck, Error> {
    check_layers_with_cache(registry, store, manifest, config, depth, &LayerCache::default()).await
}

/// Like [`check_layers`], but only checks that a layer exists if the cache has its content. Adds the other layers to the cache.
pub async fn check_layers_with_cache(
    registry: &Registry,
    store: &ImageStore,
    manifest: &Manifest,
    config: &ImageConfig,
    depth: LayerCheckDepth,
    cache: &LayerCache,
) -> Result<LayerCheck, Error> {
    if manifest.layers.len() != config.diff_ids.len() {
        return Ok(LayerCheck::Differs(LayerMismatch::new(
            BuildMismatchCode::LayersDiffer,
            format!(
                "the manifest has {} layers, the configuration {} diff_ids",
                manifest.layers.len(),
                config.diff_ids.len()
            ),
        )));
    }

    let work: Vec<_> =
        manifest.layers.iter().map(|layer| (layer, progress::CHECKING.add_work(layer.size))).collect();
    let mut checked = CheckedLayers::default();

    // Decoding needs the CPU, so each layer has its own task. Dropping the set ends them.
    let mut tasks = JoinSet::new();
    for (layer_index, ((layer, work), diff_id)) in work.into_iter().zip(&config.diff_ids).enumerate() {
        let permit = LAYER_CHECKS.acquire().await.map_err(|_| Error::undecided("interrupted"))?;
        // A finished task keeps its memory until it is joined.
        while let Some(joined) = tasks.try_join_next() {
            checked.add(joined)?;
        }

        let registry = registry.clone();
        let store = store.clone();
        let layer = layer.clone();
        let diff_id = *diff_id;
        let cache = cache.clone();
        tasks.spawn(async move {
            let _guards = (permit, work);
            (layer_index, check_layer(&registry, &store, &layer, diff_id, depth, &cache).await)
        });
    }

    while let Some(joined) = tasks.join_next().await {
        checked.add(joined)?;
    }
    checked.into_result()
}

/// The index of a layer in its image, and the result of its check.
type NumberedLayerCheck = (usize, Result<LayerCheck, Error>);

/// The results of some layers. On a tie, the lower layer counts, so it does not matter which task ends first.
#[derive(Default)]
struct CheckedLayers {
    worst_failure: Option<NumberedLayerCheck>,
    /// The path of one program for each machine, after the index of its layer.
    programs: BTreeMap<ElfMachine, (usize, String)>,
}

impl CheckedLayers {
    fn add(&mut self, joined: Result<NumberedLayerCheck, JoinError>) -> Result<(), Error> {
        match joined.map_err(|_| Error::undecided("interrupted"))? {
            (layer_index, Ok(LayerCheck::Matches(programs))) => {
                for (machine, path) in programs {
                    if self.programs.get(&machine).is_none_or(|(other, _)| layer_index < *other) {
                        self.programs.insert(machine, (layer_index, path));
                    }
                }
            }
            failure => {
                let failures = self.worst_failure.take().into_iter().chain([failure]);
                self.worst_failure =
                    failures.min_by_key(|(layer_index, check)| (LayerRank::of(check), *layer_index));
            }
        }
        Ok(())
    }

    fn into_result(self) -> Result<LayerCheck, Error> {
        if let Some((_, failure)) = self.worst_failure {
            return failure;
        }
        Ok(LayerCheck::Matches(
            self.programs.into_iter().map(|(machine, (_, path))| (machine, path)).collect(),
        ))
    }
}

/// The order in which the results of layers are reported. A registry must not hide a forged layer by withholding another.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum LayerRank {
    OtherContent,
    RefusedPacking,
    Unread,
    Absent,
    Matching,
}

impl LayerRank {
    fn of(check: &Result<LayerCheck, Error>) -> Self {
        match check {
            Ok(LayerCheck::Differs(found)) if found.reason == BuildMismatchCode::LayerDiffers.code() => {
                Self::OtherContent
            }
            Ok(LayerCheck::Differs(found)) if found.reason == BuildMismatchCode::LayerAbsent.code() => {
                Self::Absent
            }
            Ok(LayerCheck::Differs(_)) => Self::RefusedPacking,
            Ok(LayerCheck::Matches(_)) => Self::Matching,
            Err(_) => Self::Unread,
        }
    }
}

/// Determines how to read a layer with this descriptor and `diff_id`.
///
/// # Errors
/// When the descriptor is not allowed for any content, or cannot match the `diff_id`.
pub(crate) fn check_layer_descriptor(
    layer: &Descriptor,
    diff_id: Digest,
) -> Result<CompressionFormat, LayerMismatch> {
    if layer.has_urls {
        return Err(layer_mismatch(
            layer,
            diff_id,
            BuildMismatchCode::LayerUrls,
            "sends readers to other addresses (`urls`)",
        ));
    }

    let is_table = |key: &&String| TABLE_OF_CONTENTS_ANNOTATIONS.iter().any(|table| key.starts_with(table));
    if let Some(table) = layer.annotations.keys().find(is_table) {
        let why = format!("has the annotation `{table}`, which lazy pullers would trust");
        return Err(layer_mismatch(layer, diff_id, BuildMismatchCode::LayerTable, why));
    }

    let is_for_snapshotter = |key: &&String| {
        key.starts_with(SNAPSHOTTER_ANNOTATIONS) && !key.starts_with(NIX_SNAPSHOTTER_ANNOTATIONS)
    };
    if let Some(key) = layer.annotations.keys().find(is_for_snapshotter) {
        let why = format!(
            "has the annotation `{key}`, which can change the files that containerd gives a container"
        );
        let hint = "push the image again, without this annotation. If your build does not write it, find out who added it";
        return Err(LayerMismatch {
            hint,
            ..layer_mismatch(layer, diff_id, BuildMismatchCode::LayerTable, why)
        });
    }

    // The digest proves that the layer is not compressed. skopeo states gzip for a plain layer that the
    // registry already had.
    if layer.digest == diff_id && media_type::is_layer(&layer.media_type) {
        return Ok(CompressionFormat::Uncompressed);
    }

    match compression_of_media_type(&layer.media_type) {
        Some(CompressionFormat::Uncompressed) => Err(layer_mismatch(
            layer,
            diff_id,
            BuildMismatchCode::LayerDiffers,
            "is not compressed, and has another digest",
        )),
        Some(compression) => Ok(compression),
        None if layer.media_type == DOCKER_ZSTD_MEDIA_TYPE => {
            let why =
                format!("is of type `{DOCKER_ZSTD_MEDIA_TYPE}`, and Docker's images have no layers of zstd");
            let hint = "let buildx write the types of OCI: `--output type=image,oci-mediatypes=true,…`";
            Err(LayerMismatch { hint, ..layer_mismatch(layer, diff_id, BuildMismatchCode::LayerType, why) })
        }
        None => {
            let why = format!("is of type `{}`, which cannot be compared", layer.media_type);
            Err(layer_mismatch(layer, diff_id, BuildMismatchCode::LayerType, why))
        }
    }
}

fn layer_mismatch(
    layer: &Descriptor,
    diff_id: Digest,
    kind: BuildMismatchCode,
    why: impl fmt::Display,
) -> LayerMismatch {
    LayerMismatch::new(kind, format!("the layer {} of diff_id {diff_id} {why}", layer.digest))
}

async fn check_layer(
    registry: &Registry,
    store: &ImageStore,
    layer: &Descriptor,
    diff_id: Digest,
    depth: LayerCheckDepth,
    cache: &LayerCache,
) -> Result<LayerCheck, Error> {
    let differs = |kind, why: String| Ok(LayerCheck::Differs(layer_mismatch(layer, diff_id, kind, why)));

    let compression = match check_layer_descriptor(layer, diff_id) {
        Ok(CompressionFormat::Uncompressed) if depth == LayerCheckDepth::Bind => {
            return Ok(LayerCheck::Matches(ProgramsByMachine::new()));
        }
        Ok(compression) => compression,
        // Other content can get a dissent. Only the blob shows whether it is the built layer under a wrong type.
        Err(mismatch) if mismatch.reason == BuildMismatchCode::LayerDiffers.code() => {
            CompressionFormat::Uncompressed
        }
        Err(mismatch) => return Ok(LayerCheck::Differs(mismatch)),
    };

    if let ImageStore::Repository(repository) = store
        && depth == LayerCheckDepth::Bind
        && cache.is_checked(layer, compression, diff_id)
        && registry.has_blob_with_access(repository, layer.digest, Access::Pull).await?
    {
        return Ok(LayerCheck::Matches(ProgramsByMachine::new()));
    }

    let _permit =
        if compression == CompressionFormat::Zstd { Some(acquire_zstd_permit().await?) } else { None };
    let new_writer = move || {
        let programs = Ok((depth == LayerCheckDepth::Read).then(ElfMachineScanner::default));
        Ok(Decompressor::for_layer(
            compression,
            HashingWriter::new(LayerScanner { head: Vec::new(), programs }),
        ))
    };
    let wrong_size = |length: u64| {
        differs(
            BuildMismatchCode::LayerMalformed,
            format!("has {length} bytes, its descriptor states {}", layer.size),
        )
    };
    let streamed = match images::stream_blob_into(registry, store, layer, new_writer).await {
        Err(error) if is_registry_limit_error(&error) => {
            return Box::pin(measure_blob(registry, store, layer)).await?.map_or(Err(error), wrong_size);
        }
        streamed => streamed?,
    };
    let Some(streamed) = streamed else {
        return differs(BuildMismatchCode::LayerAbsent, "is absent".to_owned());
    };

    let length = streamed.hash.length();
    // A blob that a registry cut off is no fault of the image. If a blob is too long, its download has
    // failed above, and of a layout's file only a part was read.
    if streamed.hash.digest() != layer.digest && length <= layer.size {
        return Err(Error::undecided(format!(
            "`{store}` returned other content for the layer {}",
            layer.digest
        ))
        .hint("do not trust this registry or proxy until the cause is known"));
    }
    if length != layer.size {
        return wrong_size(length);
    }

    match streamed.writer.and_then(Decompressor::finish) {
        Err(error) => differs(
            BuildMismatchCode::LayerMalformed,
            format!("is not valid {}: {error}", compression.name()),
        ),
        Ok(content) if content.digest() != diff_id => {
            let digest = content.digest();
            let found = CompressionFormat::detect(&content.into_inner().head);
            if compression == CompressionFormat::Uncompressed && found != compression {
                return differs(
                    BuildMismatchCode::LayerMalformed,
                    format!("is {}, but its type states no compression", found.name()),
                );
            }
            differs(BuildMismatchCode::LayerDiffers, format!("contains {digest}"))
        }
        Ok(content) => {
            cache.record_checked(layer, compression, diff_id, content.length());
            match content.into_inner().finish() {
                Err(error) => differs(BuildMismatchCode::LayerMalformed, format!("is {error}")),
                Ok(machines) => Ok(LayerCheck::Matches(machines)),
            }
        }
    }
}

/// The real size of a blob that exceeds its descriptor. `None` if the store returns other bytes, which is no fault of the image.
/// Only the time limit of the run ends this download, because any other limit would let a forged layer avoid a dissent.
async fn measure_blob(
    registry: &Registry,
    store: &ImageStore,
    layer: &Descriptor,
) -> Result<Option<u64>, Error> {
    let of_any_size = Descriptor { size: u64::MAX, ..layer.clone() };
    let streamed = images::stream_blob_into(registry, store, &of_any_size, || Ok(io::sink())).await?;
    let size = streamed.filter(|blob| blob.hash.digest() == layer.digest).map(|blob| blob.hash.length());
    // If the size is right now, the first response had other bytes.
    Ok(size.filter(|size| *size != layer.size))
}

/// Keeps the first bytes of a layer, and looks for programs if that is wanted. A malformed archive does not stop the hashing.
struct LayerScanner {
    head: Vec<u8>,
    programs: Result<Option<ElfMachineScanner>, TarError>,
}

impl LayerScanner {
    fn finish(self) -> Result<ProgramsByMachine, TarError> {
        self.programs?.map_or_else(|| Ok(ProgramsByMachine::new()), ElfMachineScanner::finish)
    }
}

impl Write for LayerScanner {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let missing = CompressionFormat::MAGIC_BYTES - self.head.len();
        self.head.extend(bytes.iter().take(missing));

        if let Ok(Some(programs)) = &mut self.programs
            && let Err(error) = programs.feed(bytes)
        {
            self.programs = Err(error);
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
