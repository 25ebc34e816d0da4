//! Uploads blobs (distribution-spec, "POST then PUT"). If the registry or a proxy limits the size of
//! requests, PATCH requests send the chunks.

use std::fs::File;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use reqwest::header::LOCATION;
use reqwest::{Method, StatusCode};
use url::Url;

use crate::oci::{Digest, Repository};

use super::Registry;
use super::error::{Asked, Error, Reply};
use super::host::{Access, Host};
use super::manifest::named_digest;
use super::transport::{Answer, Authorization, Call, Follow, Payload, origin, restore_https};

/// The chunk sizes that are tried in turn if a proxy returns 413 and announces no limit. Cloudflare allows 100 MB
/// in a request, and nginx 1 MiB by default.
const CHUNK_SIZES_AFTER_REFUSAL: [u64; 5] = [64 << 20, 16 << 20, 5 << 20, 1 << 20, 256 << 10];

impl Registry {
    /// Uploads a blob if the repository does not have it, and returns its digest.
    pub async fn push_blob(&self, repository: &Repository, bytes: Vec<u8>) -> Result<Digest, Error> {
        let digest = Digest::of(&bytes);
        if self.has_blob(repository, digest).await? {
            return Ok(digest);
        }
        self.upload_blob(repository, bytes).await
    }

    /// Uploads a blob without checking whether it exists.
    pub(super) async fn upload_blob(&self, repository: &Repository, bytes: Vec<u8>) -> Result<Digest, Error> {
        let digest = Digest::of(&bytes);
        self.upload_payload(repository, Payload::Bytes(bytes.into()), digest).await?;
        Ok(digest)
    }

    /// Uploads a part of a file as a blob, without checking whether it exists.
    pub(crate) async fn upload_file(
        &self,
        repository: &Repository,
        file: File,
        part: Range<u64>,
        digest: Digest,
    ) -> Result<(), Error> {
        self.upload_payload(repository, Payload::File(Arc::new(Mutex::new(file)), part), digest).await
    }

    async fn upload_payload(
        &self,
        repository: &Repository,
        payload: Payload,
        digest: Digest,
    ) -> Result<(), Error> {
        let host = self.host(repository)?;
        let begun = host.call(Method::POST, repository.path(), "blobs/uploads/", Access::Push)?.asked(&host);
        let named = |error| report_redirect(error, &host, &begun);
        let mut backoff = self.backoff();
        loop {
            let largest_request = payload.length().min(host.upload_limit().unwrap_or(u64::MAX));
            // A failed PUT may have ended the upload session, so each attempt begins with a new POST.
            let error = match self.upload(&host, repository.path(), payload.clone(), digest).await {
                Ok(()) => return Ok(()),
                Err(error @ (Error::Server { .. } | Error::Throttled { .. } | Error::Unreachable { .. })) => {
                    error
                }
                Err(error @ Error::Refused { reply: Reply { status: 413, .. }, .. }) => {
                    let smaller = CHUNK_SIZES_AFTER_REFUSAL.into_iter().find(|size| *size < largest_request);
                    host.lower_upload_limit(smaller.ok_or(error)?);
                    continue;
                }
                // distribution 2.8 returns 400 when several clients upload the same blob to a new repository.
                // The blob then exists, or the next attempt succeeds.
                Err(error @ Error::Refused { reply: Reply { status: 400, .. }, .. }) => {
                    if self.has_blob(repository, digest).await.unwrap_or(false) {
                        return Ok(());
                    }
                    error
                }
                Err(error) => return Err(named(error)),
            };
            if !backoff.wait_for_retry(error.retry_of_write()).await {
                return Err(named(error));
            }
        }
    }

    /// Mounts a blob from another repository of the same registry, so that it need not be uploaded
    /// (distribution-spec, "Mounting a blob from another repository").
    ///
    /// `Ok(false)` if this fails for any reason. Upload the blob then; if that fails too, its error has the
    /// reason.
    ///
    /// # Errors
    /// [`Error::DigestMismatch`] when the registry reports that it mounted another blob.
    pub async fn mount_blob(
        &self,
        into: &Repository,
        from: &Repository,
        digest: Digest,
    ) -> Result<bool, Error> {
        if into.host() != from.host() {
            return Ok(false);
        }
        let host = self.host(into)?;
        // The token must cover both repositories.
        host.announce(into.path(), Access::Push);
        host.announce(from.path(), Access::Pull);
        let rest = format!("blobs/uploads/?mount={digest}&from={}", from.path());
        let call = host.call(Method::POST, into.path(), &rest, Access::Push)?;
        let asked = call.asked(&host);
        match self.send(&host, call).await {
            Ok(answer) if answer.status == StatusCode::CREATED => match named_digest(&answer, &asked)? {
                Some(found) if found != digest => {
                    Err(Error::DigestMismatch { asked, expected: digest, found })
                }
                _ => Ok(true),
            },
            // Registries refuse a mount with various statuses, such as 500.
            _ => Ok(false),
        }
    }

    /// Uploads a blob without retries.
    pub(super) async fn upload(
        &self,
        host: &Host,
        path: &str,
        payload: Payload,
        digest: Digest,
    ) -> Result<(), Error> {
        let begin = host.call(Method::POST, path, "blobs/uploads/", Access::Push)?;
        let begin = Call { follow: Follow::Anywhere, ..begin };
        let (ours, named) = (begin.authorization.clone(), begin.asked(host));
        let answer = self.send(host, begin).await?;
        match answer.status.as_u16() {
            201 => return Ok(()),
            202 => {}
            _ => return Err(self.refusal(host, path, named, &answer).await),
        }
        let mut url = location(&answer, host, &named)?.ok_or_else(|| Error::Malformed {
            asked: named.clone(),
            why: "the upload has no Location".to_owned(),
        })?;
        let upload_call = |method: Method, url: Url, payload: Payload| {
            // Another host may receive the blob, but no credentials.
            let named_by_registry = url.origin() != host.api.origin();
            let authorization = if named_by_registry { Authorization::Given(None) } else { ours.clone() };
            let body = Some(("application/octet-stream".to_owned(), payload));
            Call {
                body,
                named_by_registry,
                follow: Follow::Anywhere,
                ..Call::new(method, url, authorization)
            }
        };
        let mut last = payload.clone();
        for range in chunks(payload.length(), chunk_length(&answer, host)) {
            let Some(chunk) = payload.part(range.clone()) else {
                return Err(Error::Setup(
                    "a blob that is copied between registries cannot be sent in chunks".to_owned(),
                ));
            };
            let call = Call { range: Some(range), ..upload_call(Method::PATCH, url.clone(), chunk) };
            let asked = call.asked(host);
            let answer = self.send(host, call).await?;
            if !answer.status.is_success() {
                return Err(self.refusal(host, path, asked, &answer).await);
            }
            url = location(&answer, host, &asked)?.unwrap_or(url);
            last = Payload::Bytes(Bytes::new());
        }
        url.query_pairs_mut().append_pair("digest", &digest.to_string());
        let call = upload_call(Method::PUT, url, last);
        let asked = call.asked(host);
        let answer = self.send(host, call).await?;
        match answer.status.as_u16() {
            200 | 201 | 202 | 204 => Ok(()),
            _ => Err(self.refusal(host, path, asked, &answer).await),
        }
    }
}

/// If an upload fails on another host, reports the redirect of the registry instead. The host may only be
/// known in the registry's own network.
fn report_redirect(error: Error, host: &Host, begun: &Asked) -> Error {
    let elsewhere = |asked: &Asked| {
        Url::parse(&asked.url).ok().filter(|url| url.origin() != host.api.origin()).map(|url| origin(&url))
    };
    match error {
        // TLS errors have their own hint.
        Error::Unreachable { ref asked, tls: None, .. } => match elsewhere(asked) {
            Some(to) => Error::Redirect {
                asked: begun.clone(),
                to,
                why: "the registry sends uploads there, and the server cannot be reached",
            },
            None => error,
        },
        Error::Redirect { asked, to, why } if elsewhere(&asked).is_some() => {
            Error::Redirect { asked: begun.clone(), to, why }
        }
        error => error,
    }
}

/// The size of chunks; `None` if no limit is known. `answer` is the response that began the upload.
///
/// Only some registries return `OCI-Chunk-Max-Length`. Chunks of that size also respect `OCI-Chunk-Min-Length` of
/// the specification.
fn chunk_length(answer: &Answer, host: &Host) -> Option<u64> {
    let announced = |name| answer.header(name)?.trim().parse::<u64>().ok().filter(|length| *length > 0);
    let of_proxy = host.upload_limit().map(|limit| limit.max(announced("oci-chunk-min-length").unwrap_or(0)));
    of_proxy.into_iter().chain(announced("oci-chunk-max-length")).min()
}

/// The ranges of the chunks for PATCH requests; none if the blob fits into one request.
fn chunks(length: u64, most: Option<u64>) -> impl Iterator<Item = Range<u64>> {
    let most = most.filter(|most| *most < length);
    let mut start = 0_u64;
    std::iter::from_fn(move || {
        let end = start.saturating_add(most?).min(length);
        let chunk = start..end;
        start = end;
        (!chunk.is_empty()).then_some(chunk)
    })
}

/// The URL for the next request of an upload; `None` if the response has no `Location`.
pub(super) fn location(answer: &Answer, host: &Host, asked: &Asked) -> Result<Option<Url>, Error> {
    let Some(value) = answer.headers.get(LOCATION) else { return Ok(None) };
    let url = value.to_str().ok().and_then(|value| answer.url.join(value).ok());
    let mut url = url.map(|url| restore_https(url, &host.api)).ok_or_else(|| Error::Malformed {
        asked: asked.clone(),
        why: "the upload's Location is not a valid URL".to_owned(),
    })?;
    if url.origin() != host.api.origin() {
        check_location(&url, host, asked)?;
    }
    url.set_fragment(None);
    Ok(Some(url))
}

/// Checks whether an upload may continue on another host. The transport checks its address.
fn check_location(url: &Url, host: &Host, asked: &Asked) -> Result<(), Error> {
    let why = if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        "it is not a web address"
    } else if host.api.scheme() == "https" && url.scheme() == "http" {
        "the registry sends uploads there, and that leaves https"
    } else if !url.username().is_empty() || url.password().is_some() {
        "it contains a user or password"
    } else {
        return Ok(());
    };
    Err(Error::Redirect { asked: asked.clone(), to: origin(url), why })
}

#[cfg(test)]
mod tests {
    use super::chunks;

    #[test]
    fn chunks_have_the_largest_allowed_size() {
        let of = |length, most| chunks(length, most).collect::<Vec<_>>();
        assert_eq!(of(10, Some(4)), [0..4, 4..8, 8..10]);
        assert_eq!(of(8, Some(4)), [0..4, 4..8]);
        for most in [None, Some(10), Some(u64::MAX)] {
            assert_eq!(of(10, most), [], "{most:?}");
        }
        assert_eq!(of(0, Some(1)), []);
    }
}
