//! The content of a registry as a value.

mod api;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use api::Resource;
use bytes::Bytes;
use serde_json::Value;

use crate::image::{Image, MANIFEST, digest};

/// The content of a registry, which a test can read, change, copy and compare without a request.
/// [`Store::serve`] answers the requests of a [`ManualServer`](crate::ManualServer) from it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Store {
    kind: StoreKind,
    repositories: BTreeMap<String, StoredRepository>,
}

/// The registry that a [`Store`] behaves like.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StoreKind {
    /// A registry with the referrers API.
    WithReferrers,
    /// A registry without the referrers API. It deletes a manifest if one of its tags is deleted.
    WithoutReferrers,
    /// No referrers API, and a manifest goes with its last tag, unless it was also pushed by digest.
    Gitea,
}

/// One repository of a [`Store`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StoredRepository {
    /// The digest that each tag names.
    pub tags: BTreeMap<String, String>,
    /// The manifests by digest.
    pub manifests: BTreeMap<String, Arc<StoredManifest>>,
    /// The digests that the referrers API does not list yet.
    pub unlisted: BTreeSet<String>,
    /// Tags that are only in the list of tags.
    pub dangling_tags: Arc<[String]>,
    /// The digests of the manifests that are deleted with their last tag.
    only_tagged: BTreeSet<String>,
    drops_untagged: bool,
    blobs: BTreeMap<String, Bytes>,
}

/// A manifest or an index.
#[derive(Debug, PartialEq, Eq)]
pub struct StoredManifest {
    /// The digest of its bytes.
    pub digest: String,
    /// Its content. `null` if the bytes are not JSON.
    pub json: Value,
    /// Its exact bytes.
    pub bytes: Bytes,
    media_type: String,
}

impl Store {
    /// Creates a store with these empty repositories. It has no others.
    pub fn new(kind: StoreKind, repositories: &[&str]) -> Store {
        let empty = StoredRepository { drops_untagged: kind == StoreKind::Gitea, ..Default::default() };
        let repositories = repositories.iter().map(|name| ((*name).to_owned(), empty.clone())).collect();
        Store { kind, repositories }
    }

    /// Whether the registry has the referrers API.
    pub fn has_referrers_api(&self) -> bool {
        self.kind == StoreKind::WithReferrers
    }

    /// Whether the referrers API lists this manifest.
    pub fn is_listed(&self, repository: &str, digest: &str) -> bool {
        self.has_referrers_api() && !self.repository(repository).unlisted.contains(digest)
    }

    /// The repository with this name.
    pub fn repository(&self, name: &str) -> &StoredRepository {
        &self.repositories[name]
    }

    /// The repository with this name, for changes.
    pub fn repository_mut(&mut self, name: &str) -> &mut StoredRepository {
        self.repositories.get_mut(name).expect("the store was created with this repository")
    }
}

impl StoredRepository {
    /// The manifest with this tag or digest.
    pub fn find(&self, reference: &str) -> Option<&Arc<StoredManifest>> {
        self.manifests.get(self.tags.get(reference).map_or(reference, String::as_str))
    }

    /// Stores a manifest under a tag, or under its digest.
    pub fn put_manifest(&mut self, reference: &str, manifest: Arc<StoredManifest>) {
        let digest = manifest.digest.clone();
        let is_new = self.manifests.insert(digest.clone(), manifest).is_none();
        if reference == digest {
            self.only_tagged.remove(&digest);
            return;
        }
        if is_new && self.drops_untagged {
            self.only_tagged.insert(digest.clone());
        }
        if let Some(previous) = self.tags.insert(reference.to_owned(), digest) {
            self.drop_if_untagged(&previous);
        }
    }

    /// Stores an image under a tag.
    pub fn put_image(&mut self, tag: &str, image: &Image) {
        self.blobs.insert(image.layer_digest.clone(), image.layer.clone().into());
        self.blobs.insert(image.config_digest.clone(), image.config.clone().into());
        self.put_manifest(tag, StoredManifest::new(MANIFEST, image.manifest.clone()));
    }

    /// Copies the manifest under a tag of `source`, with its content but without its referrers.
    pub fn copy_tag(&mut self, source: &StoredRepository, tag: &str) {
        let Some(manifest) = source.find(tag) else { return };
        self.blobs.extend(source.blobs.clone());
        for child in manifest.children().filter_map(|digest| source.find(digest)) {
            self.put_manifest(&child.digest, child.clone());
        }
        self.put_manifest(tag, manifest.clone());
    }

    /// Deletes a tag, if it exists.
    pub fn delete_tag(&mut self, tag: &str) {
        if let Some(digest) = self.tags.remove(tag) {
            self.drop_if_untagged(&digest);
        }
    }

    /// Deletes a manifest and its tags. Its referrers stay.
    pub fn delete_manifest(&mut self, digest: &str) {
        self.manifests.remove(digest);
        self.only_tagged.remove(digest);
        self.unlisted.remove(digest);
        self.tags.retain(|_, named| named != digest);
    }

    fn drop_if_untagged(&mut self, digest: &str) {
        if self.only_tagged.contains(digest) && self.tags.values().all(|named| named != digest) {
            self.delete_manifest(digest);
        }
    }
}

impl StoredManifest {
    /// Parses a manifest with this media type.
    pub fn new(media_type: &str, bytes: impl Into<Bytes>) -> Arc<StoredManifest> {
        let bytes: Bytes = bytes.into();
        let json = serde_json::from_slice(&bytes).unwrap_or_default();
        Arc::new(StoredManifest { digest: digest(&bytes), json, media_type: media_type.to_owned(), bytes })
    }

    /// The digests of the manifests in an index.
    pub fn children(&self) -> impl Iterator<Item = &str> {
        self.list_digests("manifests")
    }

    /// The digest of the manifest that this one refers to.
    pub fn subject(&self) -> Option<&str> {
        self.json["subject"]["digest"].as_str()
    }

    /// The digest of the configuration.
    pub fn config(&self) -> Option<&str> {
        self.json["config"]["digest"].as_str()
    }

    fn list_digests(&self, field: &str) -> impl Iterator<Item = &str> {
        self.json[field].as_array().into_iter().flatten().filter_map(|entry| entry["digest"].as_str())
    }
}
