//! Checks whether manifests and blobs exist, with HEAD requests. Docker Hub does not count them as pulls.

use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Reference, Repository};
use reqwest::{Method, StatusCode};

use super::Registry;
use super::error::RegistryError;
use super::host::Access;
use super::manifest::ACCEPTED_MANIFEST_TYPES;
use super::transport::{FollowRedirects, RegistryRequest};

impl Registry {
    /// Whether the reference exists.
    pub async fn has_manifest(&self, reference: &Reference) -> Result<bool, RegistryError> {
        let repository = &reference.repository;
        let host = self.host_for(repository)?;
        let endpoint = format!("manifests/{}", reference.target);
        let request = host.new_request(Method::HEAD, repository.path(), &endpoint, Access::Pull)?;
        let request = RegistryRequest {
            accept: Some(ACCEPTED_MANIFEST_TYPES),
            redirects: FollowRedirects::SameOrigin,
            bypass_caches: true,
            ..request
        };
        match self.send(&host, request).await?.status.as_u16() {
            200 => Ok(true),
            404 => Ok(false),
            // Only the response to a GET request contains the reason.
            _ => match self.download_manifest(reference, MAX_MANIFEST_BYTES, true).await {
                Ok(found) => Ok(found.is_some()),
                Err(RegistryError::TooLarge { .. }) => Ok(true),
                Err(error) => Err(error),
            },
        }
    }

    /// Whether the repository has a blob that this run would upload otherwise.
    pub(crate) async fn has_blob(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Result<bool, RegistryError> {
        self.has_blob_with_access(repository, digest, Access::Push).await
    }

    /// Whether the repository has a blob, asked with this access. If the registry is wrong, a later push or pull
    /// fails. No decision depends on this.
    pub(crate) async fn has_blob_with_access(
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
            404 => Ok(false),
            _ => Err(self.error_for_response(&host, path, request_line, &response).await),
        }
    }
}
