//! Reads image archives: the docker-archives of `docker load`, and OCI layouts in a tar archive. An archive
//! of `docker save` has both formats.

mod selection;

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Write};

use flate2::Crc;
use quorate_types::oci::index::IndexError;
use quorate_types::oci::json::JsonError;
use quorate_types::oci::manifest::ManifestError;
use quorate_types::oci::tar::{TarEntry, TarEntryKind, TarError, TarReader, Visit};
use quorate_types::oci::{Digest, ImageConfig, Manifest, NixSystem};
use quorate_types::path::normalize_archive_path;

use crate::choice::ImageSelectionError;
use crate::decompress::{CompressionFormat, Decompressor};
use crate::hashing::HashingWriter;
use crate::place::{self, ArchiveFormat};

/// The maximum size of the JSON documents that are kept in memory.
const MAX_JSON_BYTES: usize = 8 << 20;
/// An image has at most 127 layers, each with a few entries.
const MAX_ENTRIES: usize = 10_000;
/// The maximum length of a path or link target.
const MAX_PATH_BYTES: usize = 4096;
/// How much of an input a message repeats.
const MAX_QUOTED_CHARS: usize = 200;

/// Why the image of an archive cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ArchiveError {
    /// The file is not a tar archive.
    #[error(transparent)]
    Tar(#[from] TarError),
    /// The archive is larger than an image needs.
    #[error("the archive has more than {limit} {what}")]
    TooMuch {
        /// The kind of content that exceeds the limit.
        what: &'static str,
        /// The limit.
        limit: usize,
    },
    /// The archive has two different entries with one path. Readers disagree on which one counts.
    #[error("the archive has `{0}` twice, with different content")]
    Twice(String),
    /// A file is missing that another one names.
    #[error("the archive has no `{0}`")]
    Absent(String),
    /// `manifest.json` is not strict JSON.
    #[error("`manifest.json`: {0}")]
    Json(#[from] JsonError),
    /// `manifest.json` has missing or invalid fields.
    #[error("`manifest.json` is malformed: {0}")]
    Malformed(String),
    /// The archive has no image, or several.
    #[error("the archive contains {0} images, not one")]
    Images(usize),
    /// The image configuration is invalid.
    #[error(transparent)]
    Config(#[from] ManifestError),
    /// The archive and the image configuration have different numbers of layers.
    #[error("the archive has {layers} layers, but its configuration has {diff_ids} diff_ids")]
    Layers {
        /// The number of layers in the archive.
        layers: usize,
        /// The number of layers in the configuration.
        diff_ids: usize,
    },
    /// The content of a layer differs from the configuration.
    #[error("the layer `{path}` has the digest {found}, but the configuration states {wanted}")]
    Layer {
        /// The path of the layer.
        path: String,
        /// The digest of the layer.
        found: Digest,
        /// The digest in the configuration.
        wanted: Digest,
    },
    /// A compressed layer cannot be unpacked.
    #[error("the layer `{path}` is not valid {one}: {problem}")]
    Packed {
        /// The path of the layer.
        path: String,
        /// The compression.
        one: &'static str,
        /// The message of the decoder.
        problem: String,
    },
    /// `index.json` of the layout is invalid.
    #[error("`index.json`: {0}")]
    Index(#[from] IndexError),
    /// The image of the layout cannot be selected.
    #[error("the layout in the archive: {0}")]
    Choice(#[from] ImageSelectionError),
}

/// Reads an archive in pieces. Layers are hashed, but not stored.
#[derive(Default)]
pub struct ArchiveReader(TarReader<ArchiveContent>);

/// Selects an image of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchiveSelection {
    /// The format of the archive. By default, it is read as a docker-archive if it can be one.
    pub kind: Option<ArchiveFormat>,
    /// The image, if the archive has several.
    pub entry: place::ImageSelector,
    /// The system to select from an index with several images.
    pub system: Option<NixSystem>,
}

/// An image in an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArchivedImage {
    /// The image configuration.
    pub config: ImageConfig,
    /// The configuration, byte for byte.
    pub config_bytes: Vec<u8>,
    /// The layers as stored in the archive, base first.
    pub layers: Vec<ArchivedLayer>,
    /// The manifest. A docker-archive has none.
    pub manifest: Option<Manifest>,
}

/// A layer in an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ArchivedLayer {
    /// The digest of the layer as stored, possibly compressed.
    pub digest: Digest,
    /// The start of the layer, in bytes from the start of the archive.
    pub offset: u64,
    /// The size of the layer in bytes.
    pub size: u64,
    /// The media type, which follows from the compression.
    pub media_type: &'static str,
    /// The CRC-32 of the layer as stored. A second reader can use it to check cheaply that the layer has not
    /// changed. `None` if the layer was skipped: `digest` is then the one that the configuration requires.
    pub crc: Option<u32>,
}

impl ArchiveReader {
    /// Reads the next piece.
    ///
    /// # Errors
    /// If the archive is invalid, or larger than an image needs.
    pub fn feed(&mut self, bytes: &[u8]) -> Result<(), ArchiveError> {
        self.0.feed(bytes)?;
        self.0.visitor().first_error.clone().map_or(Ok(()), Err)
    }

    /// Skips the rest of an uncompressed layer, but at most `max_bytes` bytes. Returns the number of skipped
    /// bytes; the next piece begins after them. The caller must check the layer's digest when it reads the
    /// layer later.
    pub fn skip_layer_bytes(&mut self, max_bytes: u64) -> u64 {
        let content = self.0.visitor();
        // The caller only reads the first copy of a repeated layer.
        let can_skip = |reading: &PartlyReadFile| {
            matches!(reading.format, Some(ArchivedFileFormat::Uncompressed))
                && !content.files.contains_key(&reading.path)
        };
        if !content.current_file.as_ref().is_some_and(can_skip) {
            return 0;
        }

        let skipped = self.0.skip_content(max_bytes);
        if let Some(reading) = &mut self.0.visitor_mut().current_file {
            reading.has_skipped_bytes |= skipped > 0;
        }
        skipped
    }

    /// The only image of the archive. All pieces must have been read.
    ///
    /// # Errors
    /// If the archive is truncated, does not contain exactly one image, or a layer differs from the
    /// configuration.
    pub fn finish(self) -> Result<ArchivedImage, ArchiveError> {
        self.finish_with_selection(&ArchiveSelection {
            kind: None,
            entry: place::ImageSelector::Only,
            system: None,
        })
    }

    /// The selected image of the archive. All pieces must have been read.
    ///
    /// # Errors
    /// The errors of [`ArchiveReader::finish`].
    pub fn finish_with_selection(self, selection: &ArchiveSelection) -> Result<ArchivedImage, ArchiveError> {
        self.0.finish()?.select_image(selection)
    }

    /// All images of the archive that have the selected name, whatever their system is. All pieces must have been read.
    ///
    /// # Errors
    /// If the archive is truncated, has no such image, or a layer differs from its configuration.
    pub fn finish_with_all_images(
        self,
        selection: &ArchiveSelection,
    ) -> Result<Vec<ArchivedImage>, ArchiveError> {
        self.0.finish()?.list_images(selection)
    }
}

/// The content of an archive, by normalised path.
#[derive(Default)]
struct ArchiveContent {
    paths: BTreeSet<String>,
    documents: BTreeMap<String, Vec<u8>>,
    /// The paths of the documents that did not fit into memory.
    dropped_documents: BTreeSet<String>,
    files: BTreeMap<String, ArchivedFile>,
    /// Link targets. Docker stores identical layers once, and links to them.
    links: BTreeMap<String, String>,
    json_bytes: usize,
    current_file: Option<PartlyReadFile>,
    first_error: Option<ArchiveError>,
}

/// A file that was read or skipped.
struct ArchivedFile {
    offset: u64,
    size: u64,
    compression: CompressionFormat,
    /// `None` if bytes of the file were skipped.
    hashes: Option<ArchivedFileHashes>,
    /// The digest of the later copies, if the archive repeats the file. `buildLayeredImage` repeats a layer that its base
    /// image has too.
    digest_of_copies: Option<Digest>,
}

impl ArchivedFile {
    /// Records a later copy, and returns whether it can be equal. If the file was skipped, only the configuration shows that.
    fn add_copy(&mut self, size: u64, digest: Digest) -> bool {
        let own_digest = self.hashes.as_ref().map(|hashes| hashes.digest);
        size == self.size && *self.digest_of_copies.get_or_insert(own_digest.unwrap_or(digest)) == digest
    }
}

struct ArchivedFileHashes {
    digest: Digest,
    crc: u32,
    /// The digest of the unpacked content, or why it cannot be unpacked.
    uncompressed_digest: Result<Digest, String>,
}

/// The file that is being read.
struct PartlyReadFile {
    path: String,
    size: u64,
    offset: u64,
    hasher: HashingWriter,
    crc: Crc,
    /// The first bytes, until the format is known.
    head: Vec<u8>,
    format: Option<ArchivedFileFormat>,
    /// Whether some bytes were skipped.
    has_skipped_bytes: bool,
}

/// The format of a file, detected from its first bytes.
enum ArchivedFileFormat {
    /// An uncompressed layer, or another uncompressed file.
    Uncompressed,
    JsonDocument(Vec<u8>),
    Compressed(CompressionFormat, io::Result<Decompressor<HashingWriter>>),
}

impl ArchiveContent {
    fn record_error(&mut self, error: ArchiveError) {
        self.first_error.get_or_insert(error);
    }

    fn record_exceeded_limit(&mut self, what: &'static str, limit: usize) {
        self.record_error(ArchiveError::TooMuch { what, limit });
    }

    /// Stores a document, and drops the largest ones above the limit. Only the end of an archive shows which documents are
    /// needed, but SBOMs are much larger than manifests and configurations.
    fn keep_document(&mut self, path: String, document: Vec<u8>) {
        self.json_bytes += document.len();
        self.documents.insert(path, document);

        while self.json_bytes > MAX_JSON_BYTES
            && let Some((path, largest)) = self.documents.iter().max_by_key(|(_, bytes)| bytes.len())
        {
            let path = path.clone();
            self.json_bytes -= largest.len();
            self.documents.remove(&path);
            self.dropped_documents.insert(path);
        }
    }

    /// Fails for a dropped document. If that counted as absent, another image could be selected.
    fn find_document(&self, path: &str) -> Result<Option<&[u8]>, ArchiveError> {
        let path = normalize_archive_path(path);
        if self.dropped_documents.contains(&path) {
            return Err(ArchiveError::TooMuch { what: "bytes of JSON", limit: MAX_JSON_BYTES });
        }
        Ok(self.documents.get(&path).map(Vec::as_slice))
    }

    fn require_document(&self, path: &str) -> Result<&[u8], ArchiveError> {
        self.find_document(path)?.ok_or_else(|| ArchiveError::Absent(truncate_path(path)))
    }

    /// A file, or the target of a link.
    fn require_file(&self, path: &str) -> Result<&ArchivedFile, ArchiveError> {
        let normalized = normalize_archive_path(path);
        let target = self.links.get(&normalized).unwrap_or(&normalized);
        self.files.get(target).ok_or_else(|| ArchiveError::Absent(truncate_path(path)))
    }
}

impl PartlyReadFile {
    fn feed(&mut self, bytes: &[u8]) {
        self.hasher.update(bytes);
        self.crc.update(bytes);
        if self.format.is_some() {
            return self.buffer_or_decompress(bytes);
        }

        self.head.extend_from_slice(bytes);
        if self.head.len() >= CompressionFormat::MAGIC_BYTES {
            self.detect_format();
        }
    }

    /// Detects the format from the first bytes.
    fn detect_format(&mut self) {
        let head = std::mem::take(&mut self.head);
        // A tar archive begins with a file name, a JSON document with a bracket.
        self.format = Some(match CompressionFormat::detect(&head) {
            CompressionFormat::Uncompressed
                if matches!(*head, [b'{' | b'[', ..]) && self.size <= ImageConfig::MAX_BYTES =>
            {
                ArchivedFileFormat::JsonDocument(Vec::new())
            }
            CompressionFormat::Uncompressed => ArchivedFileFormat::Uncompressed,
            packing => ArchivedFileFormat::Compressed(
                packing,
                Ok(Decompressor::new(packing, HashingWriter::default())),
            ),
        });

        self.buffer_or_decompress(&head);
    }

    fn buffer_or_decompress(&mut self, bytes: &[u8]) {
        match &mut self.format {
            Some(ArchivedFileFormat::JsonDocument(document)) => document.extend_from_slice(bytes),
            Some(ArchivedFileFormat::Compressed(_, content)) => {
                if let Ok(unpacker) = content
                    && let Err(error) = unpacker.write_all(bytes)
                {
                    *content = Err(error);
                }
            }
            Some(ArchivedFileFormat::Uncompressed) | None => {}
        }
    }
}

impl Visit for ArchiveContent {
    fn entry(&mut self, entry: TarEntry) {
        let path = normalize_archive_path(&entry.path);
        let target = match entry.kind {
            TarEntryKind::Other => return,
            TarEntryKind::File { .. } => None,
            TarEntryKind::Symlink(target) => {
                let folder = path.rsplit_once('/').map_or("", |(folder, _)| folder);
                Some(normalize_archive_path(&format!("{folder}/{target}")))
            }
            TarEntryKind::Link(target) => Some(normalize_archive_path(&target)),
        };

        if path.len().max(target.as_ref().map_or(0, String::len)) > MAX_PATH_BYTES {
            return self.record_exceeded_limit("bytes in a path", MAX_PATH_BYTES);
        }
        if self.paths.len() == MAX_ENTRIES {
            return self.record_exceeded_limit("entries", MAX_ENTRIES);
        }
        // The content of a repeated file is compared at its end.
        if !self.paths.insert(path.clone()) && self.links.get(&path) != target.as_ref() {
            return self.record_error(ArchiveError::Twice(truncate_path(&path)));
        }

        if let Some(target) = target {
            self.links.insert(path, target);
        } else {
            self.current_file = Some(PartlyReadFile {
                path,
                size: entry.size,
                offset: entry.offset,
                hasher: HashingWriter::default(),
                crc: Crc::new(),
                head: Vec::new(),
                format: None,
                has_skipped_bytes: false,
            });
        }
    }

    fn content(&mut self, bytes: &[u8]) {
        // After an error, nothing more is stored.
        if self.first_error.is_some() {
            return;
        }
        if let Some(file) = &mut self.current_file {
            file.feed(bytes);
        }
    }

    fn end(&mut self) {
        let Some(mut file) = self.current_file.take() else { return };
        if file.format.is_none() {
            file.detect_format();
        }

        let PartlyReadFile { path, size, offset, hasher, crc, format, has_skipped_bytes, .. } = file;
        let digest = hasher.digest();
        if let Some(first) = self.files.get_mut(&path) {
            if !first.add_copy(size, digest) {
                self.record_error(ArchiveError::Twice(truncate_path(&path)));
            }
            return;
        }

        let (compression, uncompressed_digest) = match format {
            Some(ArchivedFileFormat::Compressed(packing, content)) => {
                let unpacked = content.and_then(Decompressor::finish).map(|content| content.digest());
                (packing, unpacked.map_err(|error| error.to_string()))
            }
            Some(ArchivedFileFormat::JsonDocument(document)) => {
                self.keep_document(path.clone(), document);
                (CompressionFormat::Uncompressed, Ok(digest))
            }
            Some(ArchivedFileFormat::Uncompressed) | None => (CompressionFormat::Uncompressed, Ok(digest)),
        };

        let hashes = if has_skipped_bytes {
            None
        } else {
            Some(ArchivedFileHashes { digest, crc: crc.sum(), uncompressed_digest })
        };
        self.files.insert(path, ArchivedFile { offset, size, compression, hashes, digest_of_copies: None });
    }
}

fn truncate_path(path: &str) -> String {
    path.chars().take(MAX_QUOTED_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use quorate_bed::image::{Image, build_archive};
    use quorate_types::oci::tar::TarAttributes;

    use super::*;

    fn sample_image() -> Image {
        Image::build("linux", "arm64", None, &[("bin/app", b"app", 0o755)])
    }

    fn read_config_digest(tar: &[u8], chunk_size: usize) -> Result<Digest, ArchiveError> {
        let mut reader = ArchiveReader::default();
        tar.chunks(chunk_size).try_for_each(|piece| reader.feed(piece))?;
        reader.finish().map(|image| image.config.digest)
    }

    fn tar_archive(files: &[(&str, &[u8])]) -> Vec<u8> {
        let files: Vec<_> = files.iter().map(|(path, content)| (*path, *content, 0o644)).collect();
        build_archive(&files)
    }

    const MANIFEST: &str = r#"[{"Config":"c.json","RepoTags":["app:latest"],"Layers":["a/layer.tar"]}]"#;

    #[test]
    fn an_archive_can_be_read_in_pieces_of_any_size() {
        let image = sample_image();
        for piece in [1, 511, 512, 1 << 20] {
            assert_eq!(
                read_config_digest(&image.docker_archive(), piece).unwrap().to_string(),
                image.config_digest
            );
        }
        let tar = image.docker_archive();
        let mut reader = ArchiveReader::default();
        tar.chunks(1000).try_for_each(|piece| reader.feed(piece)).unwrap();
        let [layer] = reader.finish().unwrap().layers.try_into().unwrap();
        let (from, size) = (usize::try_from(layer.offset).unwrap(), usize::try_from(layer.size).unwrap());
        assert_eq!(tar[from..from + size], image.layer);
    }

    #[test]
    fn archives_without_exactly_one_valid_image_are_refused() {
        let image = sample_image();
        let (config, layer) = (image.config.as_slice(), image.layer.as_slice());
        let with_manifest = |manifest: &str| {
            tar_archive(&[
                ("./c.json", config),
                ("a/layer.tar", layer),
                ("manifest.json", manifest.as_bytes()),
            ])
        };
        assert_eq!(
            read_config_digest(&with_manifest(MANIFEST), 1000).unwrap().to_string(),
            image.config_digest
        );
        let two = format!("[{0},{0}]", &MANIFEST[1..MANIFEST.len() - 1]);
        let twice = [("c.json", config), ("./c.json", b"{}"), ("manifest.json", MANIFEST.as_bytes())];
        let other = [("c.json", config), ("a/layer.tar", b"other"), ("manifest.json", MANIFEST.as_bytes())];
        let large = vec![b'{'; 3 << 20];
        let large = ["a.json", "b.json", "manifest.json"].map(|name| (name, large.as_slice()));
        for (what, tar, expected_error) in [
            ("two images", with_manifest(&two), "contains 2 images"),
            ("no image", with_manifest("[]"), "contains 0 images"),
            ("an object", with_manifest("{}"), "malformed"),
            (
                "a look-alike",
                with_manifest(&MANIFEST.replace("\"Config", "\"config")),
                "differs from `Config`",
            ),
            ("another configuration", with_manifest(&MANIFEST.replace("c.json", "d.json")), "no `d.json`"),
            ("an absent layer", with_manifest(&MANIFEST.replace("a/layer", "b/layer")), "no `b/layer.tar`"),
            ("a layer too few", with_manifest(&MANIFEST.replace("\"a/layer.tar\"", "")), "0 layers"),
            ("a configuration twice", tar_archive(&twice), "`c.json` twice"),
            ("another layer", tar_archive(&other), "the configuration states"),
            ("much JSON", tar_archive(&large), "bytes of JSON"),
            ("no manifest", tar_archive(&[("c.json", config)]), "no `manifest.json`"),
            ("an empty archive", tar_archive(&[]), "no `manifest.json`"),
            ("half an archive", with_manifest(MANIFEST)[..700].to_vec(), "cut short"),
        ] {
            let error = read_config_digest(&tar, 4096).expect_err(what).to_string();
            assert!(error.contains(expected_error), "{what}: {error}");
        }
    }

    /// Reads an archive, and skips what it can. Returns the image, and the number of skipped bytes.
    fn scan(tar: &[u8]) -> Result<(ArchivedImage, usize), ArchiveError> {
        let (mut reader, mut offset, mut skipped) = (ArchiveReader::default(), 0, 0);
        while offset < tar.len() {
            let end = tar.len().min(offset + 1024);
            reader.feed(&tar[offset..end])?;
            let left_out = usize::try_from(reader.skip_layer_bytes((tar.len() - end) as u64)).unwrap();
            skipped += left_out;
            offset = end + left_out;
        }
        reader.finish().map(|found| (found, skipped))
    }

    #[test]
    fn a_layer_may_be_repeated_with_equal_bytes() {
        let image = sample_image();
        let layer = image.layer.as_slice();
        let with_copies = |copies: &[&[u8]]| {
            let mut files: Vec<_> = copies.iter().map(|copy| ("a/layer.tar", *copy)).collect();
            files.extend([("c.json", image.config.as_slice()), ("manifest.json", MANIFEST.as_bytes())]);
            tar_archive(&files)
        };

        let equal = with_copies(&[layer, layer, layer]);
        assert_eq!(read_config_digest(&equal, 1000).unwrap().to_string(), image.config_digest);
        assert!(scan(&equal).is_ok_and(|(_, skipped)| skipped > 0 && skipped < layer.len()));

        let mut changed = layer.to_vec();
        *changed.last_mut().unwrap() ^= 1;
        let twice = Some(ArchiveError::Twice("a/layer.tar".to_owned()));
        for copies in [&[layer, &changed][..], &[layer, layer, &changed], &[layer, &layer[..512]]] {
            assert_eq!(read_config_digest(&with_copies(copies), 1000).err(), twice);
            assert_eq!(scan(&with_copies(copies)).err(), twice);
        }
        assert_eq!(read_config_digest(&with_copies(&[&changed, layer]), 1000).err(), twice);
    }

    /// A skipped layer has the digest of the configuration.
    #[test]
    fn layers_can_be_skipped() {
        let image = sample_image();
        let tar = image.docker_archive();
        let (found, passed) = scan(&tar).unwrap();
        assert!(passed > 0);
        let layer = found.layers[0];
        assert_eq!((layer.digest, layer.crc), (found.config.diff_ids[0], None));
        let from = usize::try_from(layer.offset).unwrap();
        assert_eq!(tar[from..from + image.layer.len()], image.layer);
        // An archive that ends within a layer is truncated.
        assert!(scan(&tar[..from + image.layer.len() - 1]).unwrap_err().to_string().contains("cut short"));
    }

    #[test]
    fn an_image_is_selected_by_name_or_system() {
        let images = ["arm64", "amd64"].map(|arch| Image::build("linux", arch, None, &[("a", b"a", 0o644)]));
        let [arm64, amd64] = &images;
        let item = |name: &str| {
            format!(r#"{{"Config":"{name}.json","RepoTags":["acme/{name}:1.0"],"Layers":["layer.tar"]}}"#)
        };
        let manifest = format!("[{},{}]", item("arm64"), item("amd64"));
        let tar = tar_archive(&[
            ("arm64.json", &arm64.config),
            ("amd64.json", &amd64.config),
            ("layer.tar", &arm64.layer),
            ("manifest.json", manifest.as_bytes()),
        ]);
        let read = |entry: place::ImageSelector, system: Option<&str>| {
            let mut reader = ArchiveReader::default();
            reader.feed(&tar).unwrap();
            let system = system.map(|system| system.parse().unwrap());
            let found = reader.finish_with_selection(&ArchiveSelection { kind: None, entry, system });
            found.map(|found| found.config.digest.to_string())
        };
        let called = |name: &str| place::ImageSelector::Called(name.to_owned());
        assert_eq!(read(place::ImageSelector::Only, None), Err(ArchiveError::Images(2)));
        assert_eq!(read(place::ImageSelector::Only, Some("x86_64-linux")).as_ref(), Ok(&amd64.config_digest));
        assert_eq!(read(called("docker.io/acme/arm64:1.0"), None).as_ref(), Ok(&arm64.config_digest));
        assert_eq!(read(called("acme/arm64:2.0"), None), Err(ArchiveError::Images(0)));
    }

    #[test]
    fn a_layer_can_be_a_link_to_another_layer() {
        for (path, target, link_kind) in [
            ("b/layer.tar", "../a/layer.tar", TarEntryKind::Symlink as fn(String) -> TarEntryKind),
            ("b/layer.tar", "./a/layer.tar", TarEntryKind::Link),
        ] {
            let mut content = ArchiveContent::default();
            let path = path.to_owned();
            let attributes = TarAttributes::default();
            content.entry(TarEntry {
                path: path.clone(),
                kind: link_kind(target.to_owned()),
                size: 0,
                offset: 0,
                attributes,
            });
            content.end();
            assert!(content.require_file(&path).is_err(), "the target does not exist yet");
            let kind = TarEntryKind::File { executable: false };
            let attributes = TarAttributes::default();
            content.entry(TarEntry {
                path: "a/layer.tar".to_owned(),
                kind,
                size: 1,
                offset: 512,
                attributes,
            });
            content.content(b"x");
            content.end();
            let layer = content.require_file(&path).unwrap();
            let digest = layer.hashes.as_ref().map(|read| read.digest);
            assert_eq!((digest, layer.offset, layer.size), (Some(Digest::of(b"x")), 512, 1));
        }
    }
}
