//! Manifests that a service has read before. Docker Hub limits downloads of manifests, but not HEAD requests.
//!
//! A known manifest is only used after a HEAD request has returned its digest. So moved tags and deletions are noticed.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use quorate_types::oci::pack::ImagePart;
use quorate_types::oci::{Digest, Reference, TagOrDigest};
use reqwest::Method;

use super::manifest::FetchedManifest;
use super::{Access, Registry, RegistryError};
use crate::sync::lock;

/// After this many bytes of other manifests were used, a manifest may be forgotten.
const GENERATION_BYTES: usize = 16 << 20;
/// The memory of an entry in addition to its content.
const ENTRY_OVERHEAD_BYTES: usize = 256;

/// The most recently used manifests. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct KnownManifests(Arc<Mutex<Generations>>);

#[derive(Default)]
struct Generations {
    current: HashMap<Digest, ImagePart>,
    current_bytes: usize,
    previous: HashMap<Digest, ImagePart>,
}

impl KnownManifests {
    pub(crate) fn insert(&self, manifest: ImagePart) {
        let digest = Digest::of(&manifest.bytes);
        let size = manifest.bytes.len() + manifest.media_type.len() + ENTRY_OVERHEAD_BYTES;

        let generations = &mut *lock(&self.0);
        generations.previous.remove(&digest);
        if generations.current.insert(digest, manifest).is_none() {
            generations.current_bytes += size;
        }
        if generations.current_bytes > GENERATION_BYTES {
            generations.previous = std::mem::take(&mut generations.current);
            generations.current_bytes = 0;
        }
    }

    fn get(&self, digest: Digest) -> Option<ImagePart> {
        let generations = lock(&self.0);
        generations.current.get(&digest).or_else(|| generations.previous.get(&digest)).cloned()
    }
}

impl Registry {
    /// A client that downloads none of the `known` manifests, and adds the other ones to them.
    pub(crate) fn with_known_manifests(&self, known: &KnownManifests) -> Self {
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

        known.insert(manifest.clone());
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
