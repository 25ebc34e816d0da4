//! Manifests that a service has read before. Docker Hub limits downloads of manifests, but not HEAD requests
//! (<https://docs.docker.com/docker-hub/usage/pulls/>).
//!
//! A known manifest is only used after a HEAD request has returned its digest. So moved tags and deletions are noticed.

use std::sync::{Arc, Mutex};

use quorate_system::recently_used::RecentlyUsed;
use quorate_system::sync::lock;
use quorate_types::oci::pack::ImagePart;
use quorate_types::oci::{Digest, Reference, TagOrDigest};
use reqwest::Method;

use super::manifest::FetchedManifest;
use super::{Access, Registry, RegistryError};

/// After this many bytes of other manifests were used, a manifest may be forgotten.
const GENERATION_BYTES: usize = 2 << 20;

/// The most recently used manifests. Clones share them.
#[derive(Clone)]
pub struct KnownManifests(Arc<Mutex<RecentlyUsed<Digest, ImagePart>>>);

impl Default for KnownManifests {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(RecentlyUsed::new(GENERATION_BYTES))))
    }
}

impl KnownManifests {
    pub fn insert(&self, manifest: ImagePart) {
        let size = manifest.bytes.len() + manifest.media_type.len();
        lock(&self.0).insert(Digest::of(&manifest.bytes), manifest, size);
    }

    fn get(&self, digest: Digest) -> Option<ImagePart> {
        lock(&self.0).get(digest)
    }
}

impl Registry {
    /// A client that downloads none of the `known` manifests, and adds the other ones to them.
    pub fn with_known_manifests(&self, known: &KnownManifests) -> Self {
        Self { known_manifests: Some(known.clone()), ..self.clone() }
    }

    /// The manifest of a reference, if it is known and the registry still has it under this reference.
    pub(super) async fn find_known_manifest(
        &self,
        reference: &Reference,
        limit: u64,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let Some(known) = &self.known_manifests else { return Ok(None) };
        let requested = match reference.target {
            TagOrDigest::Digest(digest) if known.get(digest).is_none() => return Ok(None),
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => None,
        };

        let (_, Some(digest)) = self.send_manifest_head(reference).await? else { return Ok(None) };
        let Some(manifest) = known.get(digest) else { return Ok(None) };
        if requested.is_some_and(|requested| requested != digest) || manifest.bytes.len() as u64 > limit {
            return Ok(None);
        }

        let host = self.host_for(&reference.repository)?;
        let endpoint = format!("manifests/{}", reference.target);
        let request_line = host
            .new_request(Method::HEAD, reference.repository.path(), &endpoint, Access::Pull)?
            .request_line(&host);
        Ok(Some(FetchedManifest {
            bytes: manifest.bytes,
            digest,
            content_type: Some(manifest.media_type),
            request_line,
        }))
    }

    pub(super) fn remember_manifest(&self, fetched: &FetchedManifest) {
        if let Some(known) = &self.known_manifests
            && let Ok(manifest) = fetched.clone().into_manifest()
        {
            known.insert(ImagePart { media_type: manifest.media_type, bytes: manifest.bytes });
        }
    }
}
