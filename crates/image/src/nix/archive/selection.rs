//! Finds the images among the files of an archive, and checks their layers.

use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Descriptor, Digest, ImageConfig, ImageIndex, Manifest, json, media_type};
use quorate_types::path::normalize_archive_path;
use serde::Deserialize;

use super::{
    ArchiveContent, ArchiveError, ArchiveSelection, ArchivedFileHashes, ArchivedImage, ArchivedLayer,
    truncate_path,
};
use crate::choice::{self, ImageSelectionError};
use crate::place::{ArchiveFormat, ImageSelector};

/// The most images that are read from one archive. Each holds its configuration in memory.
const MAX_LISTED_IMAGES: usize = 32;
/// The file that identifies a docker-archive.
const DOCKER_MANIFEST_FILE: &str = "manifest.json";
/// The file that identifies an OCI layout.
const LAYOUT_MARKER_FILE: &str = "oci-layout";
const DOCKER_MANIFEST_SHAPE: JsonShape = JsonShape::List(&JsonShape::Open(&[
    ("Config", JsonShape::Any),
    ("RepoTags", JsonShape::Any),
    ("Layers", JsonShape::Any),
]));

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase", expecting = "an object with `Config` and `Layers`")]
struct DockerManifestItem {
    config: String,
    repo_tags: Option<Vec<String>>,
    /// Docker writes `null` if there are no layers.
    layers: Option<Vec<String>>,
}

impl DockerManifestItem {
    fn is_selected(&self, entry: &ImageSelector) -> bool {
        let tags = self.repo_tags.iter().flatten();
        match entry {
            ImageSelector::Only => true,
            ImageSelector::Called(name) => tags.clone().any(|tag| choice::is_same_image_name(tag, name)),
            ImageSelector::Named(name) => {
                tags.clone().any(|tag| tag.rsplit_once(':').is_some_and(|(_, tag)| tag == name.as_str()))
            }
            ImageSelector::Digest(digest) => self.config.contains(&digest.to_hex()),
        }
    }
}

impl ArchiveContent {
    pub(super) fn select_image(&self, selection: &ArchiveSelection) -> Result<ArchivedImage, ArchiveError> {
        match selection.kind.unwrap_or_else(|| self.detect_format()) {
            ArchiveFormat::Docker => self.read_docker_image(&self.select_docker_item(selection)?),
            ArchiveFormat::Layout => {
                let listed = self.list_layout_entries(&selection.entry)?;
                let read_blob = |blob: &Descriptor| self.find_blob(blob);
                self.read_layout_image(choice::select_image(&listed, selection.system, &read_blob)?)
            }
        }
    }

    pub(super) fn list_images(
        &self,
        selection: &ArchiveSelection,
    ) -> Result<Vec<ArchivedImage>, ArchiveError> {
        let images = match selection.kind.unwrap_or_else(|| self.detect_format()) {
            ArchiveFormat::Docker => {
                let mut items = self.list_docker_items(&selection.entry)?;
                items.extend(self.list_further_platforms(&selection.entry, &items)?);
                check_image_count(items.len())?;
                items.iter().map(|item| self.read_docker_image(item)).collect::<Result<Vec<_>, _>>()?
            }
            ArchiveFormat::Layout => {
                let manifests = self.list_complete_manifests(&selection.entry)?;
                check_image_count(manifests.len())?;
                let images = manifests.into_iter().map(|manifest| self.read_layout_image(manifest));
                images.collect::<Result<Vec<_>, _>>()?
            }
        };

        // The error of the selection names the missing part.
        if images.is_empty() { Ok(vec![self.select_image(selection)?]) } else { Ok(images) }
    }

    fn detect_format(&self) -> ArchiveFormat {
        let is_only_layout =
            !self.paths.contains(DOCKER_MANIFEST_FILE) && self.paths.contains(LAYOUT_MARKER_FILE);
        if is_only_layout { ArchiveFormat::Layout } else { ArchiveFormat::Docker }
    }

    fn select_docker_item(&self, selection: &ArchiveSelection) -> Result<DockerManifestItem, ArchiveError> {
        let mut items = self.list_docker_items(&selection.entry)?;
        if let Some(system) = selection.system {
            let is_for_system = |item: &DockerManifestItem| {
                // A dropped configuration could be for any system.
                let Ok(bytes) = self.find_document(&item.config) else { return true };
                let config = bytes.and_then(|bytes| ImageConfig::parse(bytes).ok());
                config.is_some_and(|config| config.matches_platform(&system.platform()))
            };

            if !items.iter().any(is_for_system) {
                let further = self.list_further_platforms(&selection.entry, &items)?;
                items.extend(further.into_iter().filter(is_for_system));
            }
            // If the only image is for another system, the caller names both platforms in its error.
            if items.len() > 1 {
                items.retain(is_for_system);
            }
        }

        let [item] =
            <[DockerManifestItem; 1]>::try_from(items).map_err(|all| ArchiveError::Images(all.len()))?;
        Ok(item)
    }

    fn list_docker_items(&self, entry: &ImageSelector) -> Result<Vec<DockerManifestItem>, ArchiveError> {
        let manifest = self.require_document(DOCKER_MANIFEST_FILE)?;
        let mut items: Vec<DockerManifestItem> =
            serde_json::from_value(json::parse_strict(manifest, &DOCKER_MANIFEST_SHAPE)?)
                .map_err(|error| ArchiveError::Malformed(error.to_string()))?;

        items.retain(|item| item.is_selected(entry));
        Ok(items)
    }

    /// The images that only the layout of a `docker save` lists. With the containerd image store, the archive has the index
    /// of an image, but `manifest.json` has only one of its platforms.
    ///
    /// They become items too, so that a platform gets the same manifest whichever machine has saved it.
    fn list_further_platforms(
        &self,
        entry: &ImageSelector,
        listed: &[DockerManifestItem],
    ) -> Result<Vec<DockerManifestItem>, ArchiveError> {
        let is_index =
            |bytes: &[u8]| media_type::detect_media_type(bytes).is_ok_and(|kind| media_type::is_index(&kind));
        let may_have_index = self.dropped_documents.iter().any(|path| path.starts_with("blobs/"))
            || self.documents.iter().any(|(path, bytes)| path.starts_with("blobs/") && is_index(bytes));
        if !may_have_index {
            return Ok(Vec::new());
        }

        let mut further: Vec<DockerManifestItem> = Vec::new();
        for manifest in self.list_complete_manifests(entry)? {
            let config = blob_path(manifest.config.digest);
            if listed.iter().chain(&further).all(|item| normalize_archive_path(&item.config) != config) {
                let layers = manifest.layers.iter().map(|layer| blob_path(layer.digest)).collect();
                further.push(DockerManifestItem { config, repo_tags: None, layers: Some(layers) });
            }
        }
        Ok(further)
    }

    fn read_docker_image(&self, item: &DockerManifestItem) -> Result<ArchivedImage, ArchiveError> {
        let config_bytes = self.require_document(&item.config)?.to_vec();
        let config = ImageConfig::parse(&config_bytes)?;
        let layers = self.verify_layers(item.layers.as_deref().unwrap_or_default(), &config)?;
        Ok(ArchivedImage { config, config_bytes, layers, manifest: None })
    }

    /// The selected entries of `index.json`.
    fn list_layout_entries(&self, entry: &ImageSelector) -> Result<Vec<Descriptor>, ArchiveError> {
        self.require_document(LAYOUT_MARKER_FILE)?;
        let mut listed = ImageIndex::parse(self.require_document("index.json")?.to_vec())?.manifests;
        listed.retain(|listed| entry.selects(listed));

        // A digest can also select a document that `index.json` does not list.
        if let (ImageSelector::Digest(digest), []) = (entry, listed.as_slice())
            && let Some(bytes) = self.find_document(&blob_path(*digest))?
            && let Ok(kind) = media_type::detect_media_type(bytes)
        {
            listed.push(Descriptor::from_content(&kind, bytes));
        }
        Ok(listed)
    }

    /// The images of the layout that have all their blobs. Docker may have the manifest of a platform that it has not pulled.
    fn list_complete_manifests(&self, entry: &ImageSelector) -> Result<Vec<Manifest>, ArchiveError> {
        let listed = self.list_layout_entries(entry)?;
        let mut manifests = choice::list_images(&listed, &|blob| self.find_blob(blob))?;

        let is_present = |blob: &Descriptor| self.paths.contains(&blob_path(blob.digest));
        manifests.retain(|manifest| is_present(&manifest.config) && manifest.layers.iter().all(is_present));
        Ok(manifests)
    }

    fn find_blob(&self, blob: &Descriptor) -> Result<Option<Vec<u8>>, String> {
        let found = self.find_document(&blob_path(blob.digest)).map_err(|error| error.to_string())?;
        Ok(found.map(<[u8]>::to_vec))
    }

    fn read_layout_image(&self, manifest: Manifest) -> Result<ArchivedImage, ArchiveError> {
        let config_bytes = self.require_document(&blob_path(manifest.config.digest))?.to_vec();
        if !manifest.config.matches_content(&config_bytes) {
            return Err(ImageSelectionError::Differs(manifest.config.digest).into());
        }
        let config = ImageConfig::parse(&config_bytes)?;

        let paths: Vec<String> = manifest.layers.iter().map(|layer| blob_path(layer.digest)).collect();
        let layers = self.verify_layers(&paths, &config)?;
        for (named, found) in manifest.layers.iter().zip(&layers) {
            if named.digest != found.digest || named.size != found.size {
                return Err(ImageSelectionError::Differs(named.digest).into());
            }
        }

        Ok(ArchivedImage { config, config_bytes, layers, manifest: Some(manifest) })
    }

    /// The layers at these paths. Each one must match the configuration.
    fn verify_layers(
        &self,
        paths: &[String],
        config: &ImageConfig,
    ) -> Result<Vec<ArchivedLayer>, ArchiveError> {
        if paths.len() != config.diff_ids.len() {
            return Err(ArchiveError::Layers { layers: paths.len(), diff_ids: config.diff_ids.len() });
        }

        paths.iter().zip(&config.diff_ids).map(|(path, diff_id)| self.verify_layer(path, *diff_id)).collect()
    }

    fn verify_layer(&self, path: &str, diff_id: Digest) -> Result<ArchivedLayer, ArchiveError> {
        let file = self.require_file(path)?;
        let layer = |digest, media_type, crc| ArchivedLayer {
            digest,
            offset: file.offset,
            size: file.size,
            media_type,
            crc,
        };

        let Some(ArchivedFileHashes { digest, crc, uncompressed_digest }) = &file.hashes else {
            if file.digest_of_copies.is_some_and(|digest| digest != diff_id) {
                return Err(ArchiveError::Twice(truncate_path(path)));
            }
            return Ok(layer(diff_id, media_type::LAYER, None));
        };

        // An uncompressed layer needs no unpacking.
        if *digest == diff_id {
            return Ok(layer(diff_id, media_type::LAYER, Some(*crc)));
        }

        match uncompressed_digest {
            Ok(found) if *found == diff_id => {
                Ok(layer(*digest, file.compression.layer_media_type(), Some(*crc)))
            }
            Ok(found) => {
                Err(ArchiveError::Layer { path: truncate_path(path), found: *found, wanted: diff_id })
            }
            Err(problem) => Err(ArchiveError::Packed {
                path: truncate_path(path),
                one: file.compression.name(),
                problem: problem.clone(),
            }),
        }
    }
}

fn check_image_count(count: usize) -> Result<(), ArchiveError> {
    if count > MAX_LISTED_IMAGES {
        return Err(ArchiveError::TooMuch { what: "images", limit: MAX_LISTED_IMAGES });
    }
    Ok(())
}

/// The path of a blob in an OCI layout.
fn blob_path(digest: Digest) -> String {
    format!("blobs/sha256/{}", digest.to_hex())
}
