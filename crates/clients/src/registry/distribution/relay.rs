//! Copies blobs from one registry to another without storing them.

use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use futures_util::future::try_join;
use quorate_types::oci::{Descriptor, Digest, Repository};
use reqwest::{Method, StatusCode};

use crate::registry::Registry;
use crate::registry::error::{RegistryError, RequestLine};
use crate::registry::transport::host::Access;
use crate::registry::transport::payload::RequestPayload;
use crate::registry::transport::relayed_blob::RelayedBlob;
use crate::registry::transport::request::{BodyReceiver, FollowRedirects, RegistryRequest};

impl Registry {
    /// Copies a blob to a repository of another registry while it is being read. It does not check whether
    /// the blob exists there, and does not retry.
    ///
    /// `Ok(false)` if this fails for any reason. Read the blob completely and upload it then; if that fails
    /// too, its error has the reason.
    ///
    /// # Errors
    /// [`RegistryError::DigestMismatch`], [`RegistryError::SizeMismatch`] and [`RegistryError::TooLarge`] when the source registry
    /// returns wrong bytes. The target has no complete blob then.
    pub async fn relay_blob(
        &self,
        from: &Repository,
        to: &Repository,
        blob: &Descriptor,
    ) -> Result<bool, RegistryError> {
        let source = self.host_for(from)?;
        let destination = self.host_for(to)?;
        let request =
            source.new_request(Method::GET, from.path(), &format!("blobs/{}", blob.digest), Access::Pull)?;
        let request_line = request.request_line(&source);

        let mismatch = Arc::new(OnceLock::new());
        let (pieces, relay) = RelayedBlob::new(blob, mismatch.clone());
        let outlet = Some(BodyReceiver::Pipe(pieces.clone()));
        let request = RegistryRequest {
            max_response_bytes: blob.size,
            receiver: outlet,
            redirects: FollowRedirects::Anywhere,
            may_retry: false,
            ..request
        };

        let download = async {
            let response = self.send(&source, request).await?;
            match response.status {
                StatusCode::OK => {
                    // An empty piece ends the blob. If sending has failed, that error is reported instead.
                    let _ = pieces.send(Bytes::new()).await;
                    Ok(())
                }
                _ => {
                    Err(self.error_for_response(&source, from.path(), request_line.clone(), &response).await)
                }
            }
        };

        let payload = RequestPayload::Relay(Arc::new(Mutex::new(Some(relay))), blob.size);
        let upload = async {
            let uploaded = self.upload_once(&destination, to.path(), payload, blob.digest).await;
            uploaded.map_err(|error| match mismatch.get() {
                Some(&(digest, size)) => mismatch_error(request_line.clone(), blob, digest, size),
                None => error,
            })
        };

        match try_join(download, upload).await {
            Ok(_) => Ok(true),
            Err(
                error @ (RegistryError::DigestMismatch { .. }
                | RegistryError::SizeMismatch { .. }
                | RegistryError::TooLarge { .. }),
            ) => Err(error),
            Err(error) => {
                tracing::debug!(digest = %blob.digest, error = error.reason(), "blob was not copied directly");
                Ok(false)
            }
        }
    }
}

/// The error for received bytes whose `digest` or `size` differs from `blob`.
fn mismatch_error(request_line: RequestLine, blob: &Descriptor, digest: Digest, size: u64) -> RegistryError {
    if digest == blob.digest {
        RegistryError::SizeMismatch { request_line, expected: blob.size, found: size }
    } else {
        RegistryError::DigestMismatch { request_line, expected: blob.digest, found: digest }
    }
}
