//! Copies blobs from one registry to another without storing them.

use std::sync::{Arc, Mutex, OnceLock};

use bytes::Bytes;
use futures_util::future::try_join;
use reqwest::{Method, StatusCode};

use crate::oci::{Descriptor, Repository};

use super::Registry;
use super::error::Error;
use super::host::Access;
use super::relayed_blob::RelayedBlob;
use super::transport::{Call, Follow, Outlet, Payload};

impl Registry {
    /// Copies a blob to a repository of another registry while it is being read. It does not check whether
    /// the blob exists there, and does not retry.
    ///
    /// `Ok(false)` if this fails for any reason. Read the blob completely and upload it then; if that fails
    /// too, its error has the reason.
    ///
    /// # Errors
    /// [`Error::DigestMismatch`], [`Error::SizeMismatch`] and [`Error::TooLarge`] when the source registry
    /// returns wrong bytes. The target has no complete blob then.
    pub(crate) async fn relay_blob(
        &self,
        from: &Repository,
        to: &Repository,
        blob: &Descriptor,
    ) -> Result<bool, Error> {
        let (source, target) = (self.host(from)?, self.host(to)?);
        let call = source.call(Method::GET, from.path(), &format!("blobs/{}", blob.digest), Access::Pull)?;
        let asked = call.asked(&source);
        let other = Arc::new(OnceLock::new());
        let (pieces, relay) = RelayedBlob::new(blob, other.clone());
        let outlet = Some(Outlet::Pipe(pieces.clone()));
        let call = Call { limit: blob.size, outlet, follow: Follow::Anywhere, retry: false, ..call };
        let read = async {
            let answer = self.send(&source, call).await?;
            match answer.status {
                StatusCode::OK => {
                    // If sending has failed, that error is reported instead.
                    let _ = pieces.send(Bytes::new()).await;
                    Ok(())
                }
                _ => Err(self.refusal(&source, from.path(), asked.clone(), &answer).await),
            }
        };
        let payload = Payload::Relay(Arc::new(Mutex::new(Some(relay))), blob.size);
        let sent = async {
            self.upload(&target, to.path(), payload, blob.digest).await.map_err(|error| match other.get() {
                Some((found, _)) if *found != blob.digest => {
                    Error::DigestMismatch { asked: asked.clone(), expected: blob.digest, found: *found }
                }
                Some((_, found)) => {
                    Error::SizeMismatch { asked: asked.clone(), expected: blob.size, found: *found }
                }
                None => error,
            })
        };
        match try_join(read, sent).await {
            Ok(_) => Ok(true),
            Err(
                error @ (Error::DigestMismatch { .. } | Error::SizeMismatch { .. } | Error::TooLarge { .. }),
            ) => Err(error),
            Err(error) => {
                tracing::debug!(digest = %blob.digest, error = error.reason(), "blob was not copied directly");
                Ok(false)
            }
        }
    }
}
