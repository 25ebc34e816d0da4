//! Reads the image of a build for pushing: its manifest, and the source of each blob.

use std::collections::BTreeSet;
use std::io::{self, BufWriter, PipeReader, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_clients::registry::Registry;
use quorate_image::decompress::CompressionFormat;
use quorate_image::nix::archive::{ArchiveReader, ArchiveSelection, ArchivedImage};
use quorate_image::nix::image;
use quorate_image::nix::image::NixLayerSource;
use quorate_image::place::ImageSelector;
use quorate_system::files;
use quorate_system::process::{keep_only_variables, new_command, start_program};
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, ImageConfig, Manifest, NixSystem, media_type};
use tempfile::{NamedTempFile, TempPath};
use tokio::process::Child;

use crate::archive::{self, ImageReadError};
use crate::blob_source::{BlobSource, OutgoingBlob, StoredBlobs};
use crate::build_files::{BuildFiles, LastLink};
use crate::build_output::{self, BuildOutput, BuildOutputFormat};
use crate::layout::{ImageLayout, blob_path};
use crate::scratch_file::fill_scratch_file;

/// The only variables that are passed to a program that prints an image, in addition to `PATH`.
const PASSED_VARIABLES: [&str; 2] = ["HOME", "TMPDIR"];

/// An image that is ready to be pushed.
#[derive(Clone)]
pub struct OutgoingImage {
    /// The manifest to push.
    pub manifest: Manifest,
    /// The configuration of the image.
    pub config: ImageConfig,
    /// The layers, followed by the configuration.
    pub(crate) blobs: Vec<OutgoingBlob>,
    /// The uncompressed blobs, if layers were compressed here.
    pub(crate) uncompressed_blobs: Vec<OutgoingBlob>,
    /// The result of the uploads during the compression.
    pub(crate) stored_blobs: Option<StoredBlobs>,
    /// Whether the manifest was created here. A manifest of the build is pushed unchanged.
    pub made: bool,
    /// The scratch file with the content of an archive. Blobs are read from it.
    pub(crate) _scratch: Option<Arc<TempPath>>,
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

        let outgoing = match output_format {
            BuildOutputFormat::Script if options.run => Self::from_program(source, selector).await?,
            BuildOutputFormat::Script => {
                return Err(Error::invalid_request(format!("`{}` is a program", path.display())).hint(
                    "if it prints an image, as the result of `streamLayeredImage` does, write its output to a file, \
                     and name that file. `push` can also run it with `--run`",
                ));
            }
            _ => {
                let from = source.clone();
                let store_root = options.store_root.clone();
                let read = move || from_file(&from, &output_format, &selector, &store_root);
                tokio::task::spawn_blocking(read).await.map_err(|_| Error::undecided("interrupted"))??
            }
        };

        if options.gzip && !outgoing.made {
            return Err(not_compressible_error(source));
        }
        if options.gzip { outgoing.compress_with_gzip(None).await } else { Ok(outgoing) }
    }

    /// Runs a program, and reads the image that it prints.
    async fn from_program(source: &BuildOutput, selector: ArchiveSelection) -> Result<Self, Error> {
        // The program is killed if this future is dropped.
        let (mut program, pipe) =
            start_image_stream(source.path()).map_err(|error| failed_program_error(source, &error))?;

        let from = source.clone();
        let read = move || {
            let mut output = ProgramOutput { pipe, has_ended: false };
            let archive = OpenArchive::unpack(&from, &mut output, CompressionFormat::Uncompressed);
            (archive.and_then(|archive| archive.select_image(&selector)), output.has_ended)
        };
        let (outgoing, has_ended) =
            tokio::task::spawn_blocking(read).await.map_err(|_| Error::undecided("interrupted"))?;

        // If the output was refused before its end, the closed pipe makes the program fail, which is not the cause.
        if outgoing.is_ok() || has_ended {
            let status = program.wait().await.map_err(|error| failed_program_error(source, &error))?;
            if !status.success() {
                return Err(failed_program_error(source, &status));
            }
        }
        outgoing
    }

    /// Reads the images of a build result, for all systems. There is at least one.
    ///
    /// All layers of an archive are hashed, because a comparison reads no layer that has the same digest in both images.
    ///
    /// # Errors
    /// The errors of [`Self::from_build_output`].
    pub async fn list_in_build_output(registry: &Registry, source: &BuildOutput) -> Result<Vec<Self>, Error> {
        let selector = source.image_selector(None);
        let mut images = Vec::new();
        match source.detect_format() {
            Ok(BuildOutputFormat::Archive(packing)) => {
                let from = source.clone();
                let read = move || OpenArchive::open(&from, packing)?.list_images(&selector);
                images = tokio::task::spawn_blocking(read)
                    .await
                    .map_err(|_| Error::undecided("interrupted"))??;
            }
            Ok(BuildOutputFormat::Layout) => {
                for digest in build_output::list_images_in_layout(source.path(), &selector.entry)? {
                    let by_digest =
                        ArchiveSelection { entry: ImageSelector::Digest(digest), ..selector.clone() };
                    images.push(Self::from_layout(registry, source.path(), &by_digest).await?);
                }
            }
            _ => {}
        }

        // Other formats have one image, or this reports why there is none.
        if images.is_empty() {
            let options = PrepareOptions { store_root: "/".into(), gzip: false, run: false, system: None };
            images.push(Self::from_build_output(registry, source, &options).await?);
        }
        Ok(images)
    }

    async fn from_layout(
        registry: &Registry,
        folder: &Path,
        selector: &ArchiveSelection,
    ) -> Result<Self, Error> {
        let (manifest, config) = build_output::read_image_in_layout(registry, folder, selector).await?;

        let build_files = BuildFiles::for_layout(folder);
        let blobs = manifest.layers.iter().chain([&manifest.config]);
        let blobs = blobs.map(|blob| OutgoingBlob {
            descriptor: blob.clone(),
            source: BlobSource::File(blob_path(blob.digest).into(), build_files.clone()),
        });

        Ok(Self {
            blobs: blobs.collect(),
            uncompressed_blobs: Vec::new(),
            stored_blobs: None,
            manifest,
            config,
            made: false,
            _scratch: None,
        })
    }

    /// Writes a layer in the form of the manifest. The first layer has the number 0.
    ///
    /// # Errors
    /// When the layer does not exist, or does not have the digest in the image.
    pub fn write_layer(&self, layer_index: usize, output: &mut impl Write) -> Result<(), Error> {
        let layer = self
            .blobs
            .get(layer_index)
            .ok_or_else(|| Error::invalid_request(format!("the image has no layer {}", layer_index + 1)))?;
        layer.write_verified(output)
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
}

fn from_file(
    source: &BuildOutput,
    format: &BuildOutputFormat,
    selector: &ArchiveSelection,
    store_root: &Path,
) -> Result<OutgoingImage, Error> {
    let path = source.path();
    let unusable = |why| unusable_image_error(source, why);

    match format {
        BuildOutputFormat::ImageJson => from_nix2container(path, store_root).map_err(unusable),
        BuildOutputFormat::Archive(packing) => OpenArchive::open(source, *packing)?.select_image(selector),
        BuildOutputFormat::Pipe => Err(source.pipe_error()),
        BuildOutputFormat::Script | BuildOutputFormat::Layout | BuildOutputFormat::Other => {
            Err(unusable("it is not a known image format".into()))
        }
    }
}

/// Reads the image JSON of nix2container.
fn from_nix2container(path: &Path, root: &Path) -> Result<OutgoingImage, ImageReadError> {
    let parsed = image::parse_nix_image(&files::read_file(path)?)?;
    let build_files = BuildFiles::for_image_json(path, root);

    let mut blobs = Vec::new();
    for layer in parsed.layers {
        let (source, size) = match layer.content {
            NixLayerSource::Paths(paths) => {
                let size = layer.size.ok_or_else(|| format!("the layer {} has no size", layer.digest))?;
                paths
                    .iter()
                    .try_for_each(|named| build_files.check(Path::new(&named.path), LastLink::Keep))?;
                (BlobSource::StorePaths(paths.into(), build_files.clone()), size)
            }
            NixLayerSource::File(file) => {
                let (_, size) = build_files.find_regular_file(Path::new(&file))?;
                (BlobSource::File(file.into(), build_files.clone()), layer.size.unwrap_or(size))
            }
        };

        let descriptor =
            Descriptor { digest: layer.digest, size, ..Descriptor::from_content(&layer.media_type, b"") };
        blobs.push(OutgoingBlob { descriptor, source });
    }

    with_new_manifest(parsed.config, parsed.config_bytes, blobs, None)
}

/// Writes the image of an image JSON as an OCI layout, with at most `max_bytes` in its blobs.
pub fn export_nix2container_image(
    json: &Path,
    store_root: &Path,
    layout: &Path,
    max_bytes: u64,
) -> Result<(), ImageReadError> {
    let image = from_nix2container(json, store_root)?;
    let layout = ImageLayout::create(layout)?;

    let mut room = max_bytes;
    for blob in &image.blobs {
        layout.write_blob_with(blob.descriptor.digest, |file| {
            let mut output = BufWriter::new(LimitedWriter { output: file, room: &mut room });
            blob.write_verified(&mut output).map_err(io::Error::other)?;
            output.flush()
        })?;
    }

    layout.write_blob(image.manifest.bytes())?;
    Ok(layout.add_to_index(&image.manifest.descriptor(), None)?)
}

/// Fails when more than `room` bytes are written. The sizes in an image JSON may be wrong.
struct LimitedWriter<'a, W> {
    output: W,
    room: &'a mut u64,
}

impl<W: Write> Write for LimitedWriter<'_, W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        *self.room = self.room.checked_sub(bytes.len() as u64).ok_or(io::ErrorKind::StorageFull)?;
        self.output.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

/// An archive that was read, and the uncompressed file from which its layers can be read again.
struct OpenArchive<'a> {
    source: &'a BuildOutput,
    reader: ArchiveReader,
    path: PathBuf,
    scratch: Option<Arc<TempPath>>,
}

impl<'a> OpenArchive<'a> {
    fn open(source: &'a BuildOutput, packing: CompressionFormat) -> Result<Self, Error> {
        let unusable = |why| unusable_image_error(source, why);
        let path = source.path().to_owned();
        if packing != CompressionFormat::Uncompressed {
            return Self::unpack(source, build_output::open_buffered(&path).map_err(unusable)?, packing);
        }

        let reader = archive::scan_uncompressed_archive(&path).map_err(unusable)?;
        Ok(Self { source, reader, path, scratch: None })
    }

    /// Unpacks an archive to a scratch file. This is for archives that are compressed or cannot be read twice.
    fn unpack(source: &'a BuildOutput, input: impl Read, packing: CompressionFormat) -> Result<Self, Error> {
        let (scratch, reader) = fill_scratch_file(NamedTempFile::new(), |file| {
            archive::read_image_archive(input, packing, file).map_err(|why| unusable_image_error(source, why))
        })?;

        let path = scratch.path().to_owned();
        Ok(Self { source, reader, path, scratch: Some(Arc::new(scratch.into_temp_path())) })
    }

    fn select_image(self, selector: &ArchiveSelection) -> Result<OutgoingImage, Error> {
        let Self { source, reader, path, scratch } = self;
        archive::select_archived_image(reader, selector)
            .and_then(|archived| from_archive(archived, &path, scratch))
            .map_err(|why| unusable_image_error(source, why))
    }

    fn list_images(self, selector: &ArchiveSelection) -> Result<Vec<OutgoingImage>, Error> {
        let Self { source, reader, path, scratch } = self;
        let prepare = |archived| from_archive(archived, &path, scratch.clone());
        let images: Vec<OutgoingImage> = archive::list_archived_images(reader, selector)
            .and_then(|images| images.into_iter().map(prepare).collect())
            .map_err(|why| unusable_image_error(source, why))?;

        let mut hashed = BTreeSet::new();
        for blob in images.iter().flat_map(|image| &image.blobs) {
            if let BlobSource::Archived(_, offset, None) = blob.source
                && hashed.insert((offset, blob.descriptor.digest))
            {
                blob.write_verified(&mut io::sink())?;
            }
        }
        Ok(images)
    }
}

/// Prepares an image from an uncompressed archive at `archive_path`.
fn from_archive(
    archived: ArchivedImage,
    archive_path: &Path,
    scratch: Option<Arc<TempPath>>,
) -> Result<OutgoingImage, ImageReadError> {
    let blobs = archived.layers.into_iter().map(|layer| {
        let descriptor = Descriptor {
            digest: layer.digest,
            size: layer.size,
            ..Descriptor::from_content(layer.media_type, b"")
        };
        OutgoingBlob {
            descriptor,
            source: BlobSource::Archived(archive_path.to_owned(), layer.offset, layer.crc),
        }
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

/// The output of a program that prints an image.
struct ProgramOutput {
    pipe: PipeReader,
    has_ended: bool,
}

impl Read for ProgramOutput {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = self.pipe.read(buffer)?;
        self.has_ended |= length == 0 && !buffer.is_empty();
        Ok(length)
    }
}

fn failed_program_error(source: &BuildOutput, why: &dyn std::fmt::Display) -> Error {
    Error::invalid_request(format!("the image in `{source}` cannot be used"))
        .caused_by(format!("the program failed: {why}"))
        .hint(
            "check that the program runs on this machine, with only PATH, HOME and TMPDIR. In a cross build, its \
             interpreter must be for the machine that pushes",
        )
}

/// Creates the manifest for an image whose build has none.
fn with_new_manifest(
    config: ImageConfig,
    config_bytes: Vec<u8>,
    mut blobs: Vec<OutgoingBlob>,
    scratch: Option<Arc<TempPath>>,
) -> Result<OutgoingImage, ImageReadError> {
    let descriptor = Descriptor::from_content(media_type::CONFIG, &config_bytes);
    let layers = blobs.iter().map(|layer| layer.descriptor.clone()).collect();
    let manifest = Manifest::new_image(descriptor.clone(), layers)?;

    blobs.push(OutgoingBlob { descriptor, source: BlobSource::Bytes(config_bytes.into()) });
    Ok(OutgoingImage {
        manifest,
        config,
        blobs,
        uncompressed_blobs: Vec::new(),
        stored_blobs: None,
        made: true,
        _scratch: scratch,
    })
}

pub fn not_compressible_error(source: &BuildOutput) -> Error {
    Error::invalid_request(format!("`{source}` has a manifest of its own, and cannot be compressed"))
        .hint("leave out `--compress`")
}

fn unusable_image_error(source: &BuildOutput, why: ImageReadError) -> Error {
    let hint = source.advise_on_read_error(&why).unwrap_or_else(|| {
        if source.is_image_script() {
            return "the program must print only an uncompressed archive, of docker or of a layout"
                .to_owned();
        }
        format!(
            "it must be {}; for a program that prints an image, `push` has `--run`",
            build_output::SUPPORTED_FORMATS
        )
    });
    Error::invalid_request(format!("the image in `{source}` cannot be used")).caused_by(why).hint(hint)
}
