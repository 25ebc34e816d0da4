//! OCI image layouts (image-spec, `image-layout.md`).

use std::fmt;
use std::fs::{self, File};
use std::io::{self, Read as _, Seek as _, Write as _};
use std::path::{Path, PathBuf};

use quorate_clients::registry::RawManifest;
use quorate_image::choice::REF_NAME;
use quorate_image::place::{ImageSelector, LAYOUT_SCHEME};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Manifest, Tag, media_type};
use serde_json::{Value, json};

/// The most image names in an error message.
const MAX_NAMES_IN_HINT: usize = 10;
const OCI_LAYOUT_FILE_CONTENT: &str = r#"{"imageLayoutVersion":"1.0.0"}"#;

/// An image layout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageLayout {
    root: PathBuf,
}

impl fmt::Display for ImageLayout {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{LAYOUT_SCHEME}{}", self.root.display())
    }
}

impl ImageLayout {
    /// Opens an existing layout.
    ///
    /// # Errors
    /// When the folder is not a layout.
    pub fn open(root: &Path) -> Result<Self, Error> {
        let layout = Self { root: root.to_owned() };
        let not_a_layout = || {
            let error = Error::invalid_request(format!("`{}` is not an OCI image layout", root.display()));
            error.hint(skopeo_dir_hint(root).unwrap_or_else(|| {
                "a layout is a folder with `oci-layout`, `index.json` and `blobs/`; `skopeo copy … oci:PATH` \
                 creates one"
                    .to_owned()
            }))
        };

        let marker = layout.read_file("oci-layout", 4096).map_err(|error| not_a_layout().caused_by(error))?;
        let version: Value =
            serde_json::from_slice(&marker).map_err(|error| not_a_layout().caused_by(error))?;
        if version["imageLayoutVersion"] != "1.0.0" {
            return Err(not_a_layout().caused_by(format!("its version is {}", version["imageLayoutVersion"])));
        }

        Ok(layout)
    }

    /// Opens a layout for writing, and creates it if necessary.
    ///
    /// # Errors
    /// When it cannot be created, or the folder contains other files.
    pub fn create(root: &Path) -> Result<Self, Error> {
        let layout = Self { root: root.to_owned() };
        let unwritable = |error: io::Error| {
            Error::invalid_request(format!("cannot write to the layout `{}`", root.display()))
                .caused_by(error)
        };

        if !layout.root.join("oci-layout").exists() {
            if fs::read_dir(root).is_ok_and(|mut found| found.next().is_some()) {
                return Err(Error::invalid_request(format!(
                    "`{}` is neither a layout nor empty",
                    root.display()
                )));
            }
            // In this order, a full disk leaves no folder that is neither a layout nor empty.
            layout.write_file("oci-layout", OCI_LAYOUT_FILE_CONTENT.as_bytes()).map_err(unwritable)?;
            fs::create_dir_all(root.join("blobs/sha256")).map_err(unwritable)?;
        }

        Self::open(root)
    }

    /// Finds the descriptor of an image; `None` if the layout does not have it.
    ///
    /// # Errors
    /// When `index.json` is malformed, or several images match.
    pub fn find_image(&self, entry: &ImageSelector) -> Result<Option<Descriptor>, Error> {
        let mut found = self.matching_entries(entry)?;
        // An image may be listed with several names.
        found.dedup_by_key(|listed| listed.digest);
        if found.len() > 1 {
            // The layout may also list signatures and other artifacts.
            found.retain(|listed| self.is_image(listed));
        }

        if found.len() > 1 {
            return Err(Error::invalid_request(format!(
                "`{self}` contains {} images that match",
                found.len()
            ))
            .hint(self.naming_hint()?));
        }

        Ok(found.pop())
    }

    fn is_image(&self, listed: &Descriptor) -> bool {
        let manifest = || Manifest::parse(self.read_manifest(listed.digest).ok()??.bytes).ok();
        media_type::is_index(&listed.media_type) || manifest().is_some_and(|manifest| manifest.is_image())
    }

    /// All entries that match.
    ///
    /// # Errors
    /// When `index.json` is malformed.
    pub(crate) fn matching_entries(&self, entry: &ImageSelector) -> Result<Vec<Descriptor>, Error> {
        if let ImageSelector::Digest(digest) = entry {
            let Some(bytes) = self.read_blob(*digest, MAX_MANIFEST_BYTES)? else { return Ok(Vec::new()) };
            return Ok(vec![Descriptor::from_content(&self.detect_media_type(*digest, &bytes)?, &bytes)]);
        }

        let mut all = self.read_index_entries()?;
        all.retain(|listed| entry.selects(listed));
        all.sort_by_key(|listed| listed.digest);
        Ok(all)
    }

    /// A hint that tells how to name an image, and which names exist.
    pub(crate) fn naming_hint(&self) -> Result<String, Error> {
        let all = self.read_index_entries()?;
        let names = all.iter().filter_map(|listed| listed.annotations.get(REF_NAME));
        let names: Vec<&str> = names.take(MAX_NAMES_IN_HINT).map(String::as_str).collect();
        let existing =
            if names.is_empty() { String::new() } else { format!("; it has {}", names.join(", ")) };
        Ok(format!("name one of them: `oci:PATH:NAME` or `oci:PATH@DIGEST`{existing}"))
    }

    /// Reads a manifest or index, and verifies its digest. `None` if the layout does not have it.
    ///
    /// # Errors
    /// When it cannot be read, is larger than 4 MiB, or has another digest.
    pub fn read_manifest(&self, digest: Digest) -> Result<Option<RawManifest>, Error> {
        let Some(bytes) = self.read_blob(digest, MAX_MANIFEST_BYTES)? else { return Ok(None) };
        let media_type = self.detect_media_type(digest, &bytes)?;
        if !media_type::is_index(&media_type) && !media_type::is_manifest(&media_type) {
            return Err(self.bad_blob_error(digest, "is neither a manifest nor an index"));
        }

        Ok(Some(RawManifest { bytes, digest, media_type }))
    }

    /// Reads the manifest or index of a descriptor.
    ///
    /// # Errors
    /// When it cannot be read, or its digest, size or media type differs from the descriptor.
    pub(crate) fn descriptor(&self, named: &Descriptor) -> Result<Option<RawManifest>, Error> {
        let Some(raw) = self.read_manifest(named.digest)? else { return Ok(None) };
        if raw.media_type != named.media_type || raw.bytes.len() as u64 != named.size {
            let why = format!(
                "is a `{}` of {} bytes, and its descriptor states `{}` of {}",
                raw.media_type,
                raw.bytes.len(),
                named.media_type,
                named.size
            );
            return Err(self.bad_blob_error(named.digest, &why));
        }

        Ok(Some(raw))
    }

    /// The media type of a document.
    fn detect_media_type(&self, digest: Digest, bytes: &[u8]) -> Result<String, Error> {
        media_type::detect_media_type(bytes)
            .map_err(|unclear| self.bad_blob_error(digest, "cannot be used").caused_by(unclear))
    }

    /// Reads a blob of at most `limit` bytes, and verifies its digest. `None` if the layout does not have it.
    ///
    /// # Errors
    /// When it cannot be read, is too large, or has another digest.
    pub fn read_blob(&self, digest: Digest, limit: u64) -> Result<Option<Vec<u8>>, Error> {
        let bytes = match self.read_file(&blob_path(digest), limit) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(self.bad_blob_error(digest, "cannot be read").caused_by(error)),
        };

        if Digest::of(&bytes) != digest {
            return Err(self.bad_blob_error(digest, "has other content"));
        }

        Ok(Some(bytes))
    }

    /// Opens a blob. The caller must verify its content.
    ///
    /// # Errors
    /// When the blob exists, but cannot be opened.
    pub fn open_blob(&self, digest: Digest) -> Result<Option<File>, Error> {
        match open_regular_file(&self.root.join(blob_path(digest))) {
            Ok(file) => Ok(Some(file)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(self.bad_blob_error(digest, "cannot be read").caused_by(error)),
        }
    }

    /// Writes a blob if the layout does not have it.
    ///
    /// # Errors
    /// When the blob cannot be written.
    pub fn write_blob(&self, bytes: &[u8]) -> Result<Digest, Error> {
        let digest = Digest::of(bytes);
        if self.read_blob(digest, u64::MAX).ok().flatten().is_none() {
            self.write_file(&blob_path(digest), bytes).map_err(|error| self.unwritable_error(error))?;
        }
        Ok(digest)
    }

    /// Whether a blob of this size exists. Its content is not verified.
    pub fn has_blob(&self, descriptor: &Descriptor) -> bool {
        fs::symlink_metadata(self.root.join(blob_path(descriptor.digest)))
            .is_ok_and(|found| found.is_file() && found.len() == descriptor.size)
    }

    /// Copies a verified file to the blob `digest`.
    ///
    /// # Errors
    /// When the blob cannot be written.
    pub fn copy_file_to_blob(&self, mut content: File, digest: Digest) -> io::Result<()> {
        content.rewind()?;
        self.write_blob_with(digest, |file| io::copy(&mut content, file).map(|_| ()))
    }

    /// Writes the blob `digest`. `write_content` must verify the content.
    pub(crate) fn write_blob_with(
        &self,
        digest: Digest,
        write_content: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<()> {
        self.write_file_with(&blob_path(digest), write_content)
    }

    /// Lists an image in `index.json`, optionally with a name. An image that had the same name is removed
    /// from the list.
    ///
    /// # Errors
    /// When `index.json` is malformed, or cannot be written.
    pub fn add_to_index(&self, image: &Descriptor, name: Option<&Tag>) -> Result<(), Error> {
        let mut index = self.read_index()?;

        let mut entry = json!({ "mediaType": image.media_type, "digest": image.digest, "size": image.size });
        if let Some(name) = name {
            entry["annotations"] = json!({ REF_NAME: name.as_str() });
        }

        let entries = index["manifests"].as_array().cloned().unwrap_or_default();
        let kept = entries.into_iter().filter(|other| match name {
            Some(name) => other["annotations"][REF_NAME] != name.as_str(),
            None => other["digest"] != entry["digest"],
        });
        index["manifests"] = kept.chain([entry.clone()]).collect();

        self.write_file("index.json", index.to_string().as_bytes())
            .map_err(|error| self.unwritable_error(error))
    }

    /// The entries of `index.json`.
    fn read_index_entries(&self) -> Result<Vec<Descriptor>, Error> {
        let index = ImageIndex::parse(self.read_index()?.to_string().into_bytes());
        let malformed = || Error::invalid_request(format!("`{self}` has a malformed `index.json`"));
        index.map(|index| index.manifests).map_err(|error| malformed().caused_by(error))
    }

    /// The content of `index.json`; an empty index if the file is missing.
    fn read_index(&self) -> Result<Value, Error> {
        let malformed = || Error::invalid_request(format!("`{self}` has a malformed `index.json`"));
        let index = match self.read_file("index.json", MAX_MANIFEST_BYTES) {
            Ok(bytes) => {
                parse_strict(&bytes, &JsonShape::Any).map_err(|error| malformed().caused_by(error))?
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                json!({ "schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": [] })
            }
            Err(error) => return Err(malformed().caused_by(error)),
        };

        if index.is_object() { Ok(index) } else { Err(malformed()) }
    }

    fn bad_blob_error(&self, digest: Digest, why: &str) -> Error {
        Error::invalid_request(format!("the blob {digest} in `{self}` {why}"))
    }

    fn unwritable_error(&self, error: io::Error) -> Error {
        Error::undecided(format!("cannot write to the layout `{self}`")).caused_by(error)
    }

    fn read_file(&self, name: &str, limit: u64) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        open_regular_file(&self.root.join(name))?.take(limit.saturating_add(1)).read_to_end(&mut bytes)?;
        if bytes.len() as u64 > limit {
            return Err(io::Error::new(
                io::ErrorKind::FileTooLarge,
                format!("it has more than {limit} bytes"),
            ));
        }

        Ok(bytes)
    }

    /// Writes a file atomically.
    fn write_file(&self, name: &str, bytes: &[u8]) -> io::Result<()> {
        self.write_file_with(name, |file| file.write_all(bytes))
    }

    fn write_file_with(
        &self,
        name: &str,
        write_content: impl FnOnce(&mut File) -> io::Result<()>,
    ) -> io::Result<()> {
        let path = self.root.join(name);
        if let Some(folder) = path.parent() {
            fs::create_dir_all(folder)?;
        }
        files::replace_atomically(&path, write_content)
    }
}

/// The next step if a folder has the `dir:` format of skopeo, which only related tools read.
pub(crate) fn skopeo_dir_hint(folder: &Path) -> Option<String> {
    let is_dir = folder.join("version").is_file() && folder.join("manifest.json").is_file();
    if !is_dir {
        return None;
    }

    let shown = folder.display();
    Some(format!("it is a `dir:` folder of skopeo: `skopeo copy dir:{shown} oci:{shown}-oci` converts it"))
}

/// Opens a regular file. A pipe could block, and a link could lead out of the layout.
fn open_regular_file(path: &Path) -> io::Result<File> {
    if !fs::symlink_metadata(path)?.is_file() {
        let why = "it is not a regular file; `cp -RL` makes a copy of a layout without links";
        return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
    }
    File::open(path)
}

pub(crate) fn blob_path(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.to_hex())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use quorate_image::place::LayoutReference;

    use super::*;

    fn sample_index(name: &str) -> Vec<u8> {
        json!({ "schemaVersion": 2, "mediaType": media_type::INDEX, "manifests": [], "annotations": { "a": name } })
            .to_string()
            .into_bytes()
    }

    fn layout_reference(path: &Path, rest: &str) -> LayoutReference {
        format!("oci:{}{rest}", path.display()).parse().unwrap()
    }

    #[test]
    fn images_are_found_by_name_and_digest() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("layout");
        let layout = ImageLayout::create(&path).unwrap();
        let (one, two) = (sample_index("one"), sample_index("two"));
        let name: Tag = "app".parse().unwrap();
        for bytes in [&one, &two] {
            layout.write_blob(bytes).unwrap();
            layout.add_to_index(&Descriptor::from_content(media_type::INDEX, bytes), Some(&name)).unwrap();
        }
        let layout = ImageLayout::open(&path).unwrap();
        let find = |rest: &str| layout.find_image(&layout_reference(&path, rest).entry);
        assert_eq!(find(":app").unwrap().unwrap().digest, Digest::of(&two));
        assert_eq!(find("").unwrap().unwrap().digest, Digest::of(&two));
        assert_eq!(find(&format!("@{}", Digest::of(&one))).unwrap().unwrap().digest, Digest::of(&one));
        assert_eq!(find(":other").unwrap(), None);
        assert_eq!(layout.read_manifest(Digest::of(&one)).unwrap().unwrap().bytes, one);
        assert_eq!(layout.read_manifest(Digest::of(b"absent")).unwrap(), None);
        layout.add_to_index(&Descriptor::from_content(media_type::INDEX, &one), None).unwrap();
        assert!(find("").unwrap_err().to_string().contains("contains 2 images"));

        let folder = tempfile::tempdir().unwrap();
        let layout = ImageLayout::create(folder.path()).unwrap();
        let image = Descriptor::from_content(media_type::INDEX, &one);
        let layer = Descriptor::from_content(media_type::BUNDLE, b"{}");
        let signature = Manifest::new_referrer("a/b", layer, &image, BTreeMap::new()).unwrap();
        for bytes in [&one[..], signature.bytes()] {
            layout.write_blob(bytes).unwrap();
        }
        layout.add_to_index(&image, Some(&name)).unwrap();
        layout.add_to_index(&image, Some(&"second".parse().unwrap())).unwrap();
        layout.add_to_index(&signature.descriptor(), None).unwrap();
        assert_eq!(layout.find_image(&ImageSelector::Only).unwrap().unwrap().digest, image.digest);
    }

    #[test]
    fn the_media_type_is_inferred_from_the_content() {
        let folder = tempfile::tempdir().unwrap();
        let layout = ImageLayout::create(folder.path()).unwrap();
        let bytes = br#"{"schemaVersion":2,"manifests":[]}"#;
        let digest = layout.write_blob(bytes).unwrap();
        let list = |kind: &str| {
            let entry = json!({ "mediaType": kind, "digest": digest, "size": bytes.len() });
            let listed = json!({ "schemaVersion": 2, "manifests": [entry] }).to_string();
            fs::write(folder.path().join("index.json"), listed).unwrap();
            layout.descriptor(&layout.find_image(&ImageSelector::Only).unwrap().unwrap())
        };
        let raw = list(media_type::INDEX).unwrap().unwrap();
        assert_eq!((raw.media_type.as_str(), raw.digest), (media_type::INDEX, digest));
        assert_eq!(
            layout.find_image(&ImageSelector::Digest(digest)).unwrap(),
            Some(Descriptor::from_content(media_type::INDEX, bytes))
        );
        let refused = list(media_type::MANIFEST).unwrap_err().to_string();
        assert!(refused.contains("its descriptor states"), "{refused}");
        let both = layout.write_blob(br#"{"manifests":[],"config":{},"layers":[]}"#).unwrap();
        assert!(layout.read_manifest(both).is_err());
    }

    #[test]
    fn folders_that_are_not_layouts_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        assert!(ImageLayout::open(folder.path()).is_err());
        fs::write(folder.path().join("notes.txt"), "mine").unwrap();
        assert!(
            ImageLayout::create(folder.path()).is_err(),
            "a folder with other things in it is left alone"
        );
        fs::write(folder.path().join("oci-layout"), r#"{"imageLayoutVersion":"2.0.0"}"#).unwrap();
        assert!(ImageLayout::open(folder.path()).is_err());
        fs::write(folder.path().join("oci-layout"), OCI_LAYOUT_FILE_CONTENT).unwrap();
        assert!(ImageLayout::open(folder.path()).is_ok());
    }

    #[test]
    fn blobs_with_wrong_content_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        let layout = ImageLayout::create(folder.path()).unwrap();
        let bytes = sample_index("one");
        let digest = layout.write_blob(&bytes).unwrap();
        assert!(layout.read_manifest(digest).unwrap().is_some());
        fs::write(layout.root.join(blob_path(digest)), sample_index("two")).unwrap();
        assert!(layout.read_manifest(digest).unwrap_err().to_string().contains("has other content"));
        fs::write(layout.root.join(blob_path(digest)), vec![b' '; 5 << 20]).unwrap();
        assert!(layout.read_manifest(digest).unwrap_err().to_string().contains("cannot be read"));
        let path = layout.root.join(blob_path(digest));
        fs::rename(&path, folder.path().join("elsewhere")).unwrap();
        fs::write(folder.path().join("elsewhere"), &bytes).unwrap();
        std::os::unix::fs::symlink(folder.path().join("elsewhere"), &path).unwrap();
        assert!(layout.read_manifest(digest).unwrap_err().to_string().contains("cannot be read"));
        fs::remove_file(&path).unwrap();
        fs::rename(folder.path().join("elsewhere"), &path).unwrap();
        assert!(layout.read_manifest(digest).unwrap().is_some());
        fs::write(folder.path().join("index.json"), r#"{"manifests":1,"manifests":2}"#).unwrap();
        assert!(layout.find_image(&ImageSelector::Only).is_err());
    }
}
