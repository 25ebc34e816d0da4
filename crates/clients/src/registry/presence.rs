//! Checks whether manifests and blobs exist, with HEAD requests. Docker Hub does not count them as pulls
//! (<https://docs.docker.com/docker-hub/usage/pulls/>).

use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Reference, Repository, media_type};
use reqwest::{Method, StatusCode};

use super::Registry;
use super::error::RegistryError;
use super::host::Access;
use super::manifest::{RawManifest, parse_digest_header};
use super::request::{ACCEPTED_MANIFEST_TYPES, FollowRedirects, RegistryRequest};
use super::response::{AbsenceProof, Presence, RegistryResponse};

/// A manifest as the headers of a response describe it. The digest is not verified.
#[derive(Clone)]
pub struct ManifestHead {
    pub digest: Digest,
    pub(super) media_type: String,
}

impl ManifestHead {
    pub fn is_index(&self) -> bool {
        media_type::is_index(&self.media_type)
    }
}

impl Registry {
    /// The manifest that a reference names. It is only downloaded if the headers do not describe it.
    pub async fn fetch_manifest_head(
        &self,
        reference: &Reference,
    ) -> Result<Option<ManifestHead>, RegistryError> {
        match self.snapshot() {
            Some(snapshot) => Box::pin(snapshot.fetch_manifest_head(self, reference)).await,
            None => self.request_manifest_head(reference).await,
        }
    }

    pub(super) async fn request_manifest_head(
        &self,
        reference: &Reference,
    ) -> Result<Option<ManifestHead>, RegistryError> {
        let (response, digest) = self.send_manifest_head(reference).await?;
        if let Some((digest, media_type)) = digest.zip(response.content_type())
            && (media_type::is_index(&media_type) || media_type::is_manifest(&media_type))
        {
            return Ok(Some(ManifestHead { digest, media_type }));
        }
        if response.presence == Presence::Absent(AbsenceProof::Direct) {
            return Ok(None);
        }

        let Some(fetched) = self.download_manifest(reference, MAX_MANIFEST_BYTES, true).await? else {
            return Ok(None);
        };
        let RawManifest { digest, media_type, .. } = fetched.into_manifest()?;
        Ok(Some(ManifestHead { digest, media_type }))
    }

    /// The response to a HEAD request, and the digest that it states for an existing manifest.
    pub(super) async fn send_manifest_head(
        &self,
        reference: &Reference,
    ) -> Result<(RegistryResponse, Option<Digest>), RegistryError> {
        let repository = &*self.locate_reads(&reference.repository);
        let host = self.host_for(repository)?;
        let endpoint = format!("manifests/{}", reference.target);
        let request = RegistryRequest {
            accept: Some(ACCEPTED_MANIFEST_TYPES),
            redirects: FollowRedirects::Anywhere,
            bypass_caches: true,
            ..host.new_request(Method::HEAD, repository.path(), &endpoint, Access::Pull)?
        };
        let request_line = request.request_line(&host);

        let response = self.send_within_pull_limit(&host, request).await?;
        let digest = match response.presence {
            Presence::Found => parse_digest_header(&response, &request_line).ok().flatten(),
            Presence::Absent(_) | Presence::Unknown => None,
        };
        Ok((response, digest))
    }

    /// Whether the reference exists.
    pub async fn has_manifest(&self, reference: &Reference) -> Result<bool, RegistryError> {
        let (response, _) = self.send_manifest_head(reference).await?;
        match response.presence {
            Presence::Found if !response.is_for_other_resource => Ok(true),
            Presence::Absent(AbsenceProof::Direct) => Ok(false),
            // Only the response to a GET request contains the reason.
            _ => match self.download_manifest(reference, MAX_MANIFEST_BYTES, true).await {
                Ok(found) => Ok(found.is_some()),
                Err(RegistryError::TooLarge { .. }) => Ok(true),
                Err(error) => Err(error),
            },
        }
    }

    /// Whether the repository has a blob that this run would upload otherwise.
    pub async fn has_blob(&self, repository: &Repository, digest: Digest) -> Result<bool, RegistryError> {
        self.has_blob_with_access(repository, digest, Access::Push).await
    }

    /// Whether the repository has a blob, asked with this access. If the registry is wrong, a later push or pull
    /// fails. No decision depends on this.
    pub async fn has_blob_with_access(
        &self,
        repository: &Repository,
        digest: Digest,
        access: Access,
    ) -> Result<bool, RegistryError> {
        let host = self.host_for(repository)?;
        let path = repository.path();
        let head = host.new_request(Method::HEAD, path, &format!("blobs/{digest}"), access)?;
        let get = RegistryRequest { method: Method::GET, max_response_bytes: 0, ..head.clone() };
        let mut request_line = head.request_line(&host);

        let mut response = self.send(&host, head).await?;
        // Only the response to a GET request shows whether a 403 is a rate limit.
        if response.status == StatusCode::FORBIDDEN {
            request_line = get.request_line(&host);
            response = match self.send(&host, get).await {
                // The blob itself is not read.
                Err(RegistryError::TooLarge { .. }) => return Ok(true),
                response => response?,
            };
        }

        match response.status.as_u16() {
            // A redirect to a storage server means that the blob exists.
            200 | 301 | 302 | 303 | 307 | 308 => Ok(true),
            // This needs no proof: the transfer that follows fails if no registry answers.
            404 => Ok(false),
            _ => Err(self.error_for_response(&host, path, request_line, &response).await),
        }
    }
}
