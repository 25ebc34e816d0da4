//! Reads blobs (distribution-spec, "Pulling blobs").

use reqwest::{Method, StatusCode};

use crate::oci::{Digest, Repository};

use super::Registry;
use super::error::Error;
use super::host::Access;
use super::transport::{Call, Follow, Outlet, Sink};

impl Registry {
    /// Fetches a blob into memory. `Ok(None)` only if the registry returns 404.
    ///
    /// # Errors
    /// - [`Error::TooLarge`] when `size` or the response exceeds `limit` bytes
    /// - [`Error::DigestMismatch`] when the content has another digest
    /// - [`Error::SizeMismatch`] when the digest is right, but not the given `size`
    pub async fn blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: Option<u64>,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let call = host.call(Method::GET, path, &format!("blobs/{digest}"), Access::Pull)?;
        let asked = call.asked(&host);
        if size.is_some_and(|size| size > limit) {
            return Err(Error::TooLarge { what: asked.to_string(), limit });
        }
        let fits =
            |bytes: &Vec<u8>| size.map_or(bytes.len() as u64 <= limit, |size| bytes.len() as u64 == size);
        if let Some(bytes) = self.downloaded_blob(repository, digest).filter(fits) {
            self.count_held(&bytes)?;
            return Ok(Some(bytes));
        }
        let answer = self.send(&host, Call { limit, follow: Follow::Anywhere, ..call }).await?;
        match answer.status {
            StatusCode::OK => {}
            // A 404 of another server, after a redirect, does not prove that the blob is absent.
            StatusCode::NOT_FOUND if !answer.foreign => return Ok(None),
            _ => return Err(self.refusal(&host, path, asked, &answer).await),
        }
        let found = Digest::of(&answer.body);
        if found != digest {
            return Err(Error::DigestMismatch { asked, expected: digest, found });
        }
        let length = answer.body.len() as u64;
        if let Some(expected) = size.filter(|size| *size != length) {
            return Err(Error::SizeMismatch { asked, expected, found: length });
        }
        self.count_held(&answer.body)?;
        self.keep_blob(repository, digest, &answer.body);
        Ok(Some(answer.body))
    }

    /// Streams a blob of `size` bytes. `Ok(false)` only if the registry returns 404.
    ///
    /// `sink` gets `None` at the beginning of each attempt, then every piece. The caller must check the
    /// digest at the end.
    ///
    /// # Errors
    /// [`Error::TooLarge`] when the response has more than `size` bytes.
    pub(crate) async fn read_blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: u64,
        sink: Sink,
    ) -> Result<bool, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let call = host.call(Method::GET, path, &format!("blobs/{digest}"), Access::Pull)?;
        let asked = call.asked(&host);
        let call = Call { limit: size, outlet: Some(Outlet::Sink(sink)), follow: Follow::Anywhere, ..call };
        let answer = self.send(&host, call).await?;
        match answer.status {
            StatusCode::OK => Ok(true),
            StatusCode::NOT_FOUND if !answer.foreign => Ok(false),
            _ => Err(self.refusal(&host, path, asked, &answer).await),
        }
    }
}
