//! Checks whether manifests and blobs exist, with HEAD requests. Docker Hub does not count them as pulls.

use reqwest::{Method, StatusCode};

use crate::limits::MAX_MANIFEST_BYTES;
use crate::oci::{Digest, Reference, Repository};

use super::Registry;
use super::error::Error;
use super::host::Access;
use super::manifest::ACCEPT;
use super::transport::{Call, Follow};

impl Registry {
    /// Whether the reference exists.
    pub async fn has(&self, reference: &Reference) -> Result<bool, Error> {
        let repository = &reference.repository;
        let host = self.host(repository)?;
        let rest = format!("manifests/{}", reference.target);
        let call = host.call(Method::HEAD, repository.path(), &rest, Access::Pull)?;
        let call = Call { accept: Some(ACCEPT), follow: Follow::SameOrigin, fresh: true, ..call };
        match self.send(&host, call).await?.status.as_u16() {
            200 => Ok(true),
            404 => Ok(false),
            // Only the response to a GET request contains the reason.
            _ => match self.download_manifest(reference, MAX_MANIFEST_BYTES, true).await {
                Ok(found) => Ok(found.is_some()),
                Err(Error::TooLarge { .. }) => Ok(true),
                Err(error) => Err(error),
            },
        }
    }

    /// Whether the repository has a blob that this run would upload otherwise.
    pub(crate) async fn has_blob(&self, repository: &Repository, digest: Digest) -> Result<bool, Error> {
        self.has_blob_for(repository, digest, Access::Push).await
    }

    /// Whether the repository has a blob, asked with this access. If the registry is wrong, a later push or pull
    /// fails. No decision depends on this.
    pub(crate) async fn has_blob_for(
        &self,
        repository: &Repository,
        digest: Digest,
        access: Access,
    ) -> Result<bool, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let head = host.call(Method::HEAD, path, &format!("blobs/{digest}"), access)?;
        let get = Call { method: Method::GET, limit: 0, ..head.clone() };
        let mut asked = head.asked(&host);
        let mut answer = self.send(&host, head).await?;
        // Only the response to a GET request shows whether a 403 is a rate limit.
        if answer.status == StatusCode::FORBIDDEN {
            asked = get.asked(&host);
            answer = match self.send(&host, get).await {
                // The blob itself is not read.
                Err(Error::TooLarge { .. }) => return Ok(true),
                answer => answer?,
            };
        }
        match answer.status.as_u16() {
            // A redirect to a storage server means that the blob exists.
            200 | 301 | 302 | 303 | 307 | 308 => Ok(true),
            404 => Ok(false),
            _ => Err(self.refusal(&host, path, asked, &answer).await),
        }
    }
}
