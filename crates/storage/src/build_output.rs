//! Images in build results on disk, and the digests of their configurations.

use std::fs::File;
use std::io::{self, BufReader, Read as _};
use std::os::unix::fs::FileTypeExt as _;
use std::path::{Path, PathBuf};
use std::str::FromStr;

use quorate_clients::registry::Registry;
use quorate_image::choice::ImageSelectionError;
use quorate_image::decompress::CompressionFormat;
use quorate_image::nix::archive::{ArchiveError, ArchiveSelection};
use quorate_image::nix::image::{self, NixImageError};
use quorate_image::place::{ArchiveFormat, ArchiveReference, ImageSelector, LAYOUT_SCHEME, LayoutReference};
use quorate_image::{ImageStore, choice};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::manifest::ManifestError;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, Manifest, NixSystem};
use quorate_types::printed_command::quote_for_shell;
use quorate_types::reason::ImageFaultCode;
use quorate_types::text::to_printable_line;

use crate::archive::{self, ImageReadError};
use crate::build_files::{self, BuildFiles, LEADS_OUTSIDE_HINT, LastLink};
use crate::layers::{self, LayerCheck, LayerCheckDepth};
use crate::layout::{ImageLayout, blob_path, skopeo_dir_hint};

/// Bytes read at a time.
const READ_SIZE: usize = 1 << 18;
/// The first block of a tar archive is enough to recognise the type of a file.
const FORMAT_PROBE_BYTES: u64 = 512;
pub(crate) const SUPPORTED_FORMATS: &str = "the image JSON of nix2container, an OCI layout, or an archive of docker or of a layout \
                                (plain, gzip or zstd)";
const TAR_MAGIC_FIELD: std::ops::Range<usize> = 257..262;

const OLD_NIX2CONTAINER_HINT: &str =
    "update nix2container to a later revision than its tag v1.0.0, and build the image again";
const UNWRITABLE_LAYER_HINT: &str = "`quorate` cannot write this layer. Push the image with nix2container's `copyTo`; \
    `quorate attest` still accepts this file";
/// The copy belongs into the build. In a job with secrets, it would follow a hostile link.
const LINKED_LAYOUT_HINT: &str = "Bazel's rules_oci writes such links: end the build with `cp -RL LAYOUT COPY`, and use the \
    copy. Do not copy it in a job that has secrets, because the build may be trying to read a secret of this machine";

/// The location of a build result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BuildOutput {
    /// A path. The type is recognised from the content.
    Path(PathBuf),
    /// An image in an OCI layout.
    Layout(LayoutReference),
    /// An image in an archive.
    Archive(ArchiveReference),
}

impl FromStr for BuildOutput {
    type Err = String;

    /// Parses `oci:PATH`, `oci:PATH:NAME` and `oci:PATH@DIGEST`. `docker-archive:` and `oci-archive:` have
    /// the same forms. Other text is a path.
    fn from_str(text: &str) -> Result<Self, String> {
        if let Some(folder) = text.strip_prefix("dir:") {
            Err(format!(
                "a `dir:` folder is not read; `skopeo copy dir:{folder} oci:{folder}-oci` makes a layout of it"
            ))
        } else if text.starts_with(LAYOUT_SCHEME) {
            text.parse().map(Self::Layout)
        } else if ArchiveFormat::from_scheme_prefix(text).is_some() {
            text.parse().map(Self::Archive)
        } else {
            Ok(Self::Path(text.into()))
        }
    }
}

impl std::fmt::Display for BuildOutput {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Path(path) => path.display().fmt(f),
            Self::Layout(reference) => reference.fmt(f),
            Self::Archive(reference) => reference.fmt(f),
        }
    }
}

/// The type of a build result, recognised from its first bytes.
pub(crate) enum BuildOutputFormat {
    ImageJson,
    Archive(CompressionFormat),
    Layout,
    /// A script, such as one that prints an image.
    Script,
    /// A pipe. It is not read, because a command reads its image several times.
    Pipe,
    Other,
}

impl BuildOutput {
    /// The path of the build result.
    pub fn path(&self) -> &Path {
        match self {
            Self::Path(path) => path,
            Self::Layout(reference) => &reference.path,
            Self::Archive(reference) => &reference.path,
        }
    }

    /// Selects the image in a build result with several.
    pub(crate) fn image_selector(&self, system: Option<NixSystem>) -> ArchiveSelection {
        let (kind, entry) = match self {
            Self::Path(_) => (None, ImageSelector::Only),
            Self::Layout(reference) => (Some(ArchiveFormat::Layout), reference.entry.clone()),
            Self::Archive(reference) => (Some(reference.kind), reference.entry.clone()),
        };
        ArchiveSelection { kind, entry, system }
    }

    /// The type of the build result. A folder is always treated as a layout if the user gave a prefix such as
    /// `oci:`.
    pub(crate) fn detect_format(&self) -> io::Result<BuildOutputFormat> {
        match (self, detect_path_format(self.path())?) {
            (Self::Layout(_) | Self::Archive(_), BuildOutputFormat::Other) if self.path().is_dir() => {
                Ok(BuildOutputFormat::Layout)
            }
            (_, detected) => Ok(detected),
        }
    }

    /// Computes the digest of the configuration of the image for `system`. `None` if the path has no known
    /// image format.
    ///
    /// # Errors
    /// When the image is malformed, its layers do not match the configuration, or it is for another platform.
    pub async fn config_digest(
        &self,
        registry: &Registry,
        system: NixSystem,
    ) -> Result<Option<Digest>, Error> {
        let Some(config) = self.read_config(registry, Some(system)).await? else { return Ok(None) };

        if !config.matches_platform(&system.platform()) {
            return Err(Error::invalid_request(format!(
                "the image in `{self}` is for {}, and `--platform` is {}",
                config.platform,
                system.platform()
            )));
        }

        Ok(Some(config.digest))
    }

    /// Reads the configuration of the image, or of the image for `system` if there are several.
    ///
    /// # Errors
    /// When the image is malformed, its layers do not match the configuration, or it is not clear which image
    /// is meant.
    pub async fn read_config(
        &self,
        registry: &Registry,
        system: Option<NixSystem>,
    ) -> Result<Option<ImageConfig>, Error> {
        let malformed = |error: ImageReadError| {
            let hint = self
                .advise_on_read_error(&error)
                .unwrap_or_else(|| format!("it must be {SUPPORTED_FORMATS}"));
            Error::invalid_request(format!("the image in `{self}` cannot be used"))
                .caused_by(error)
                .hint(hint)
        };

        let selector = self.image_selector(system);
        Ok(Some(match self.detect_format().map_err(|error| malformed(error.into()))? {
            BuildOutputFormat::ImageJson => files::read_file(self.path())
                .map_err(Into::into)
                .and_then(|bytes| image::derive_image_config(&bytes).map_err(Into::into))
                .map_err(malformed)?,
            BuildOutputFormat::Archive(packing) => {
                let archived = open_buffered(self.path())
                    .and_then(|file| archive::read_image_archive(file, packing, &mut io::sink()))
                    .and_then(|reader| archive::select_archived_image(reader, &selector));
                archived.map_err(malformed)?.config
            }
            BuildOutputFormat::Layout => read_image_in_layout(registry, self.path(), &selector).await?.1,
            BuildOutputFormat::Script | BuildOutputFormat::Pipe | BuildOutputFormat::Other => {
                return Ok(None);
            }
        }))
    }

    /// Whether the build result is a script, such as the result of `streamLayeredImage`.
    pub fn is_image_script(&self) -> bool {
        matches!(self.detect_format(), Ok(BuildOutputFormat::Script))
    }

    /// Whether the build result is a path in a Nix store, or a link to one.
    pub fn is_in_nix_store(&self) -> bool {
        crate::tree::resolve_store_path(self.path()).is_ok_and(|path| crate::tree::is_store_path(&path))
    }

    /// Whether the build result is the image JSON of nix2container.
    pub fn is_image_json(&self) -> bool {
        matches!(self.detect_format(), Ok(BuildOutputFormat::ImageJson))
    }

    /// The error for a path in which [`BuildOutput::config_digest`] found no image.
    pub fn unknown_format_error(&self) -> Error {
        if matches!(self.detect_format(), Ok(BuildOutputFormat::Pipe)) {
            return self.pipe_error();
        }

        let error = Error::invalid_request(format!("`{self}` contains no image with a known format"));
        if let Some(hint) = skopeo_dir_hint(self.path()) {
            return error.hint(hint);
        }
        if self.is_image_script() {
            return error.hint(
                "it is a program: if it prints an image, write its output to a file and name that with `--built-image`",
            );
        }
        error.hint(format!(
            "`--built-image` accepts {SUPPORTED_FORMATS}; `--config-digest` accepts a digest that you computed yourself"
        ))
    }

    /// The next step, if the error has a more likely cause than an unknown format.
    pub(crate) fn advise_on_read_error(&self, error: &ImageReadError) -> Option<String> {
        if files::is_absent(self.path()) {
            return Some(advise_on_missing_path(&self.path().to_string_lossy()));
        }
        if let Some(hint) = self.advise_on_broken_link() {
            return Some(hint);
        }

        if error.downcast_ref::<io::Error>().is_some_and(build_files::leads_outside) {
            return Some(LEADS_OUTSIDE_HINT.to_owned());
        }

        let has_invalid_platform =
            matches!(error.downcast_ref(), Some(ArchiveError::Config(ManifestError::Platform(_))))
                || matches!(error.downcast_ref(), Some(NixImageError::Config(ManifestError::Platform(_))));
        if has_invalid_platform {
            return Some(ImageFaultCode::PlatformUnknown.hint().to_owned());
        }
        if matches!(error.downcast_ref(), Some(ArchiveError::Images(2..))) {
            return Some("select one with `--platform`, or name it: `docker-archive:PATH:NAME`".to_owned());
        }
        if matches!(error.downcast_ref(), Some(ArchiveError::Choice(ImageSelectionError::Several(_)))) {
            return Some(
                "you can also name the image: `oci-archive:PATH:NAME` or `oci-archive:PATH@DIGEST`"
                    .to_owned(),
            );
        }
        match error.downcast_ref() {
            Some(NixImageError::NoHistory) => Some(OLD_NIX2CONTAINER_HINT.to_owned()),
            Some(NixImageError::Paths(_)) => Some(UNWRITABLE_LAYER_HINT.to_owned()),
            _ => skopeo_dir_hint(self.path()),
        }
    }

    /// The next step, if the path or one of its folders is a link whose target is missing.
    pub fn advise_on_broken_link(&self) -> Option<String> {
        let is_broken = |path: &&Path| path.is_symlink() && matches!(path.try_exists(), Ok(false));
        let link = self.path().ancestors().find(is_broken)?;
        let target = std::fs::read_link(link).ok()?;
        Some(format!(
            "`{}` is a link to `{}`, which does not exist. Build the image again, or name the file itself: after \
             `nix build --store DIR`, it is below DIR",
            link.display(),
            to_printable_line(&target.to_string_lossy())
        ))
    }

    pub(crate) fn pipe_error(&self) -> Error {
        Error::invalid_request(format!("cannot read an image from `{self}`: it is a pipe"))
            .hint("write the archive to a file, and name that file")
    }
}

/// People also type the names that other tools accept in this place.
fn advise_on_missing_path(typed: &str) -> String {
    if let Some(path) = typed.strip_prefix("nix:") {
        return format!("leave out `nix:`, and name the path: `{path}`");
    }
    if typed.contains(',') {
        return "name one path, not a list. For several platforms, repeat the option or the command"
            .to_owned();
    }
    if typed.starts_with(['.', '/']) || typed.contains(".tar") {
        return "check the path, and that the build has written its image there".to_owned();
    }

    let name = quote_for_shell(typed.strip_prefix("docker-daemon:").unwrap_or(typed));
    format!(
        "check the path. If this is the name of an image in Docker, `docker save -o image.tar {name}` writes it to a file. \
         For an image that your own build has pushed, `attest` takes its digest file with `--digests`"
    )
}

fn detect_path_format(path: &Path) -> io::Result<BuildOutputFormat> {
    let metadata = std::fs::metadata(path)?;
    build_files::check_stays_in_nix_store(path)?;

    if metadata.is_dir() {
        return Ok(if path.join("oci-layout").exists() {
            BuildOutputFormat::Layout
        } else {
            BuildOutputFormat::Other
        });
    }
    if metadata.file_type().is_fifo() || metadata.file_type().is_socket() {
        return Ok(BuildOutputFormat::Pipe);
    }
    if !metadata.is_file() {
        return Ok(BuildOutputFormat::Other);
    }

    let mut head = Vec::new();
    File::open(path)?.take(FORMAT_PROBE_BYTES).read_to_end(&mut head)?;

    Ok(match (CompressionFormat::detect(&head), head.as_slice()) {
        (CompressionFormat::Uncompressed, [b'#', b'!', ..]) => BuildOutputFormat::Script,
        (CompressionFormat::Uncompressed, [b'{', ..]) => BuildOutputFormat::ImageJson,
        (CompressionFormat::Uncompressed, head) if head.get(TAR_MAGIC_FIELD) != Some(b"ustar") => {
            BuildOutputFormat::Other
        }
        (compression, _) => BuildOutputFormat::Archive(compression),
    })
}

pub(crate) fn open_buffered(path: &Path) -> Result<BufReader<File>, ImageReadError> {
    Ok(BufReader::with_capacity(READ_SIZE, File::open(path)?))
}

/// The wanted image in a layout, and its configuration. The layers match the configuration.
pub(crate) async fn read_image_in_layout(
    registry: &Registry,
    folder: &Path,
    selector: &ArchiveSelection,
) -> Result<(Manifest, ImageConfig), Error> {
    let layout = ImageLayout::open(folder)?;
    let malformed = |error: &dyn std::fmt::Display| {
        Error::invalid_request(format!("the image `{layout}{}` cannot be used: {error}", selector.entry))
    };

    let own_files = BuildFiles::for_layout(folder);
    let check_path = |path: &str| {
        own_files
            .check(Path::new(path), LastLink::Follow)
            .map_err(|error| malformed(&error).hint(LINKED_LAYOUT_HINT))
    };
    check_path("blobs/sha256")?;

    let listed = layout.matching_entries(&selector.entry)?;
    if listed.is_empty() {
        return Err(malformed(&"the layout does not have it").hint(layout.naming_hint()?));
    }

    let read_manifest = |named: &Descriptor| read_manifest_bytes(&layout, named);
    let manifest = choice::select_image(&listed, selector.system, &read_manifest).map_err(|error| {
        let is_ambiguous = matches!(error, ImageSelectionError::Several(_));
        let error = malformed(&error);
        if is_ambiguous {
            return error.hint(format!(
                "{}; `quorate assemble` copies all images of an index",
                layout.naming_hint().unwrap_or_default()
            ));
        }
        error
    })?;

    let config_descriptor = &manifest.config;
    let bytes = layout.read_blob(config_descriptor.digest, ImageConfig::MAX_BYTES)?;
    let bytes = bytes.ok_or_else(|| malformed(&ImageSelectionError::Absent(config_descriptor.digest)))?;
    let config = ImageConfig::parse(&bytes).map_err(|error| malformed(&error))?;

    manifest.layers.iter().try_for_each(|layer| check_path(&blob_path(layer.digest)))?;
    let store = ImageStore::Layout(folder.to_owned());
    match layers::check_layers(registry, &store, &manifest, &config, LayerCheckDepth::Bind).await? {
        LayerCheck::Matches(_) => Ok((manifest, config)),
        LayerCheck::Differs(mismatch) => {
            Err(malformed(&format!("{} ({})", mismatch.detail, mismatch.reason)))
        }
    }
}

/// The digests of the wanted images in a layout, for all systems.
pub(crate) fn list_images_in_layout(folder: &Path, entry: &ImageSelector) -> Result<Vec<Digest>, Error> {
    let layout = ImageLayout::open(folder)?;
    let listed = layout.matching_entries(entry)?;
    let manifests =
        choice::list_images(&listed, &|named| read_manifest_bytes(&layout, named)).map_err(|error| {
            Error::invalid_request(format!("the image `{layout}{entry}` cannot be used: {error}"))
        })?;
    Ok(manifests.iter().map(Manifest::digest).collect())
}

fn read_manifest_bytes(layout: &ImageLayout, named: &Descriptor) -> Result<Option<Vec<u8>>, String> {
    let found = layout.read_manifest(named.digest).map_err(|error| error.to_string_with_causes())?;
    Ok(found.map(|raw| raw.bytes))
}
