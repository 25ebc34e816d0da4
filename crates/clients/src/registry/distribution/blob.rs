//! Reads blobs (distribution-spec, "Pulling blobs").

use quorate_types::oci::{Digest, Repository};
use reqwest::Method;

use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::snapshot::BlobRequest;
use crate::registry::transport::host::Access;
use crate::registry::transport::request::{BodyReceiver, BodySink, FollowRedirects, RegistryRequest};
use crate::registry::transport::response::Presence;

impl Registry {
    /// Fetches a blob into memory. `Ok(None)` only if it is known to be absent.
    ///
    /// # Errors
    /// - [`RegistryError::TooLarge`] when `size` or the response exceeds `limit` bytes
    /// - [`RegistryError::DigestMismatch`] when the content has another digest
    /// - [`RegistryError::SizeMismatch`] when the digest is right, but not the given `size`
    pub async fn fetch_blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: Option<u64>,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        let Some(snapshot) = self.snapshot() else {
            return self.download_blob(repository, digest, size, limit).await;
        };
        let blob = BlobRequest { repository: repository.clone(), digest, size, limit };
        Box::pin(snapshot.fetch_blob(self, blob)).await
    }

    pub(in crate::registry) async fn download_blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: Option<u64>,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        let repository = &*self.locate_reads(repository);
        let host = self.host_for(repository)?;
        let path = repository.path();
        let request = host.new_request(Method::GET, path, &format!("blobs/{digest}"), Access::Pull)?;
        let request_line = request.request_line(&host);

        if size.is_some_and(|size| size > limit) {
            return Err(RegistryError::TooLarge { what: request_line.to_string(), limit });
        }

        let has_expected_size =
            |bytes: &Vec<u8>| size.map_or(bytes.len() as u64 <= limit, |size| bytes.len() as u64 == size);
        let _turn = Box::pin(self.wait_for_other_download(repository, digest)).await;
        if let Some(bytes) = self.find_stored_blob(repository, digest).filter(has_expected_size) {
            self.count_held_bytes(&bytes)?;
            return Ok(Some(bytes));
        }

        let request =
            RegistryRequest { max_response_bytes: limit, redirects: FollowRedirects::Anywhere, ..request };
        let response = self.send(&host, request).await?;
        match response.presence {
            Presence::Found => {}
            // A 404 of another server, after a redirect, does not prove that the blob is absent.
            Presence::Absent(_) if !response.is_from_other_host => return Ok(None),
            _ => return Err(self.error_for_response(&host, path, request_line, &response).await),
        }

        let request_line = request_line.redirected_to(response.find_other_origin(&host).as_deref());
        let found = Digest::of(&response.body);
        if found != digest {
            return Err(RegistryError::DigestMismatch { request_line, expected: digest, found });
        }

        let length = response.body.len() as u64;
        if let Some(expected) = size.filter(|size| *size != length) {
            return Err(RegistryError::SizeMismatch { request_line, expected, found: length });
        }

        self.count_held_bytes(&response.body)?;
        self.store_blob(repository, digest, &response.body);
        Ok(Some(response.body))
    }

    /// Streams a blob of `size` bytes. `Ok(false)` only if it is known to be absent.
    ///
    /// `sink` gets `None` at the beginning of each attempt, then every piece. The caller must check the
    /// digest at the end.
    ///
    /// # Errors
    /// [`RegistryError::TooLarge`] when the response has more than `size` bytes.
    pub async fn stream_blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: u64,
        sink: BodySink,
    ) -> Result<bool, RegistryError> {
        let repository = &*self.locate_reads(repository);
        let host = self.host_for(repository)?;
        let path = repository.path();
        let request = host.new_request(Method::GET, path, &format!("blobs/{digest}"), Access::Pull)?;
        let request_line = request.request_line(&host);
        let request = RegistryRequest {
            max_response_bytes: size,
            receiver: Some(BodyReceiver::Sink(sink)),
            redirects: FollowRedirects::Anywhere,
            ..request
        };

        let response = self.send(&host, request).await?;
        match response.presence {
            Presence::Found => Ok(true),
            Presence::Absent(_) if !response.is_from_other_host => Ok(false),
            _ => Err(self.error_for_response(&host, path, request_line, &response).await),
        }
    }
}
