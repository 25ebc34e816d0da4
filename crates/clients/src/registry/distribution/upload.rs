//! Uploads blobs (distribution-spec, "POST then PUT"). If the registry or a proxy limits the size of
//! requests, PATCH requests send the chunks.

use std::fs::File;
use std::ops::Range;
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use oci_client::errors::OciErrorCode;
use quorate_types::oci::{Digest, Repository};
use reqwest::header::LOCATION;
use reqwest::{Method, StatusCode};
use url::Url;

use super::manifest::parse_digest_header;
use crate::registry::Registry;
use crate::registry::error::{ErrorResponse, RedirectProblem, RegistryError, RequestLine};
use crate::registry::transport::host::{Access, RegistryHost};
use crate::registry::transport::payload::RequestPayload;
use crate::registry::transport::request::{
    FollowRedirects, RegistryRequest, RequestAuthorization, format_origin,
};
use crate::registry::transport::response::RegistryResponse;
use crate::registry::transport::send::restore_https;

/// The chunk sizes that are tried in turn if a proxy returns 413 and announces no limit.
///
/// - Cloudflare allows 100 MB in a request
///   (<https://developers.cloudflare.com/support/troubleshooting/http-status-codes/4xx-client-error/error-413/>).
/// - nginx allows 1 MiB by default (<https://nginx.org/en/docs/http/ngx_http_core_module.html#client_max_body_size>).
const CHUNK_SIZES_AFTER_REFUSAL: [u64; 5] = [64 << 20, 16 << 20, 5 << 20, 1 << 20, 256 << 10];
const BLOB_CONTENT_TYPE: &str = "application/octet-stream";

impl Registry {
    /// Uploads a blob if the repository does not have it, and returns its digest.
    pub async fn push_blob(&self, repository: &Repository, bytes: Vec<u8>) -> Result<Digest, RegistryError> {
        let digest = Digest::of(&bytes);
        if self.can_skip_blob_upload(repository, digest).await? {
            return Ok(digest);
        }
        self.upload_blob(repository, bytes).await
    }

    /// Uploads a blob without checking whether it exists.
    pub(super) async fn upload_blob(
        &self,
        repository: &Repository,
        bytes: Vec<u8>,
    ) -> Result<Digest, RegistryError> {
        let digest = Digest::of(&bytes);
        self.upload_payload(repository, RequestPayload::Bytes(bytes.into()), digest).await?;
        Ok(digest)
    }

    /// Uploads a small blob with one request if the registry supports that (distribution-spec, "Single POST").
    pub(in crate::registry) async fn upload_small_blob(
        &self,
        repository: &Repository,
        bytes: &[u8],
    ) -> Result<(), RegistryError> {
        let host = self.host_for(repository)?;
        let digest = Digest::of(bytes);
        let payload = RequestPayload::Bytes(Bytes::copy_from_slice(bytes));
        let endpoint = format!("blobs/uploads/?digest={digest}");
        let begin = RegistryRequest {
            body: Some((BLOB_CONTENT_TYPE.to_owned(), payload.clone())),
            ..host.new_request(Method::POST, repository.path(), &endpoint, Access::Push)?
        };

        match Box::pin(self.send_upload(&host, repository.path(), begin, payload.clone(), digest)).await {
            Ok(()) => Ok(()),
            Err(
                error @ (RegistryError::Timeout { whole_run: true, .. } | RegistryError::Credentials { .. }),
            ) => Err(error),
            Err(error @ RegistryError::Throttled { .. })
                if !self.new_backoff().wait_for_retry(error.retry_advice_for_write()).await =>
            {
                Err(error)
            }
            Err(_) => self.upload_payload(repository, payload, digest).await,
        }
    }

    /// Uploads a part of a file as a blob, without checking whether it exists.
    pub async fn upload_file(
        &self,
        repository: &Repository,
        file: File,
        part: Range<u64>,
        digest: Digest,
    ) -> Result<(), RegistryError> {
        self.upload_payload(repository, RequestPayload::File(Arc::new(Mutex::new(file)), part), digest).await
    }

    async fn upload_payload(
        &self,
        repository: &Repository,
        payload: RequestPayload,
        digest: Digest,
    ) -> Result<(), RegistryError> {
        let host = self.host_for(repository)?;
        let first_request_line = host
            .new_request(Method::POST, repository.path(), "blobs/uploads/", Access::Push)?
            .request_line(&host);
        let explain = |error| blame_upload_redirect(error, &host, &first_request_line);

        let mut backoff = self.new_backoff();
        let mut last_failure = None;
        loop {
            let largest_request = payload.length().min(host.upload_limit().unwrap_or(u64::MAX));
            // A failed PUT may have ended the upload session, so each attempt begins with a new POST.
            let error = match self.upload_once(&host, repository.path(), payload.clone(), digest).await {
                Ok(()) => return Ok(()),
                Err(error) if error.is_transient() => error,
                Err(error @ RegistryError::Refused { reply: ErrorResponse { status: 413, .. }, .. }) => {
                    let smaller = CHUNK_SIZES_AFTER_REFUSAL.into_iter().find(|size| *size < largest_request);
                    host.lower_upload_limit(smaller.ok_or(error)?);
                    continue;
                }
                // distribution 2.8 returns 400 when several clients upload the same blob to a new repository.
                // The blob then exists, or the next attempt succeeds. `retain_manifest` names the source of such
                // races, and the peer test `sixteen_votes_at_once_are_all_found` uploads one blob from many clients.
                Err(error @ RegistryError::Refused { reply: ErrorResponse { status: 400, .. }, .. }) => {
                    if self.has_blob(repository, digest).await.unwrap_or(false) {
                        return Ok(());
                    }
                    error
                }
                // Another replica may not know the session that the registry has just begun
                // (<https://github.com/deis/registry/issues/84>).
                Err(RegistryError::Refused { request_line, reply })
                    if reply.codes.contains(&OciErrorCode::BlobUploadUnknown) =>
                {
                    RegistryError::Refused { request_line, reply }
                }
                Err(error) => return Err(explain(error.or_earlier_failure(last_failure))),
            };

            host.record_pause();
            let error = error.after_attempts(backoff.attempt_number());
            if !backoff.wait_for_retry(error.retry_advice_for_write()).await {
                return Err(explain(error));
            }
            last_failure = Some(error);
        }
    }

    /// Mounts a blob from another repository of the same registry, so that it need not be uploaded
    /// (distribution-spec, "Mounting a blob from another repository").
    ///
    /// `Ok(false)` if this fails for any reason. Upload the blob then; if that fails too, its error has the
    /// reason.
    ///
    /// # Errors
    /// [`RegistryError::DigestMismatch`] when the registry reports that it mounted another blob.
    pub async fn mount_blob(
        &self,
        into: &Repository,
        from: &Repository,
        digest: Digest,
    ) -> Result<bool, RegistryError> {
        if into.host() != from.host() {
            return Ok(false);
        }

        let host = self.host_for(into)?;
        // The token must cover both repositories.
        host.announce_access(into.path(), Access::Push);
        host.announce_access(from.path(), Access::Pull);

        let endpoint = format!("blobs/uploads/?mount={digest}&from={}", from.path());
        let request = host.new_request(Method::POST, into.path(), &endpoint, Access::Push)?;
        let request_line = request.request_line(&host);

        let _turn = self.wait_for_transfer_turn(0).await;
        match self.send(&host, request).await {
            Ok(response) if response.status == StatusCode::CREATED => {
                match parse_digest_header(&response, &request_line)? {
                    Some(found) if found != digest => {
                        Err(RegistryError::DigestMismatch { request_line, expected: digest, found })
                    }
                    _ => {
                        self.confirm_write(&host, into.path(), digest);
                        Ok(true)
                    }
                }
            }
            // The specification expects 202 for a refused mount, but registries also return errors
            // (<https://github.com/google/go-containerregistry/pull/1406>).
            _ => Ok(false),
        }
    }

    /// Uploads a blob without retries.
    pub(super) async fn upload_once(
        &self,
        host: &RegistryHost,
        path: &str,
        payload: RequestPayload,
        digest: Digest,
    ) -> Result<(), RegistryError> {
        let begin = host.new_request(Method::POST, path, "blobs/uploads/", Access::Push)?;
        self.send_upload(host, path, begin, payload, digest).await
    }

    /// Sends the first request of an upload, and then the blob, unless the registry has it by then.
    async fn send_upload(
        &self,
        host: &RegistryHost,
        path: &str,
        begin: RegistryRequest,
        payload: RequestPayload,
        digest: Digest,
    ) -> Result<(), RegistryError> {
        let begin = RegistryRequest { redirects: FollowRedirects::Anywhere, ..begin };
        let own_authorization = begin.authorization.clone();
        let first_request_line = begin.request_line(host);

        let response = self.send(host, begin).await?;
        match response.status.as_u16() {
            201 => {
                self.confirm_write(host, path, digest);
                return Ok(());
            }
            202 => {}
            _ => return Err(self.error_for_response(host, path, first_request_line, &response).await),
        }

        let mut url = parse_upload_location(&response, host, &first_request_line)?.ok_or_else(|| {
            RegistryError::Malformed {
                request_line: first_request_line.clone(),
                problem: "the upload has no Location".to_owned(),
            }
        })?;

        let mut final_payload = payload.clone();
        for range in chunk_ranges(payload.length(), chunk_length(&response, host)) {
            let Some(chunk) = payload.slice(range.clone()) else {
                return Err(RegistryError::Setup(
                    "a blob that is copied between registries cannot be sent in chunks".to_owned(),
                ));
            };

            let request = RegistryRequest {
                range: Some(range),
                ..new_upload_request(host, &own_authorization, Method::PATCH, url.clone(), chunk)
            };
            let request_line = request.request_line(host);
            let response = self.send(host, request).await?;
            if !response.status.is_success() {
                return Err(self.error_for_response(host, path, request_line, &response).await);
            }

            url = parse_upload_location(&response, host, &request_line)?.unwrap_or(url);
            final_payload = RequestPayload::Bytes(Bytes::new());
        }

        url.query_pairs_mut().append_pair("digest", &digest.to_string());
        let request = new_upload_request(host, &own_authorization, Method::PUT, url, final_payload);
        let request_line = request.request_line(host);
        let response = self.send(host, request).await?;
        match response.status.as_u16() {
            200 | 201 | 202 | 204 => {
                self.confirm_write(host, path, digest);
                Ok(())
            }
            _ => Err(self.error_for_response(host, path, request_line, &response).await),
        }
    }
}

/// A request that sends a blob, or a chunk of it, to the location of an upload.
fn new_upload_request(
    host: &RegistryHost,
    own_authorization: &RequestAuthorization,
    method: Method,
    url: Url,
    payload: RequestPayload,
) -> RegistryRequest {
    // Another host may receive the blob, but no credentials.
    let is_named_by_registry = url.origin() != host.api_url.origin();
    let authorization =
        if is_named_by_registry { RequestAuthorization::Header(None) } else { own_authorization.clone() };

    RegistryRequest {
        body: Some((BLOB_CONTENT_TYPE.to_owned(), payload)),
        is_named_by_registry,
        redirects: FollowRedirects::Anywhere,
        ..RegistryRequest::new(method, url, authorization)
    }
}

/// If an upload fails on another host, reports the redirect of the registry instead. The host may only be
/// known in the registry's own network.
fn blame_upload_redirect(
    error: RegistryError,
    host: &RegistryHost,
    first_request_line: &RequestLine,
) -> RegistryError {
    let other_origin = |request_line: &RequestLine| {
        Url::parse(&request_line.url)
            .ok()
            .filter(|url| url.origin() != host.api_url.origin())
            .map(|url| format_origin(&url))
    };

    match error {
        // TLS errors have their own hint.
        RegistryError::Unreachable { ref request_line, tls: None, .. } => match other_origin(request_line) {
            Some(to) => RegistryError::Redirect {
                request_line: first_request_line.clone(),
                to,
                problem: RedirectProblem::UnreachableUploadHost,
            },
            None => error,
        },
        RegistryError::Redirect { request_line, to, problem } if other_origin(&request_line).is_some() => {
            RegistryError::Redirect { request_line: first_request_line.clone(), to, problem }
        }
        error => error,
    }
}

/// The size of chunks; `None` if no limit is known. `response` is the response that began the upload.
///
/// `OCI-Chunk-Max-Length` is an extension of Cloudflare's registry
/// (<https://github.com/cloudflare/serverless-registry/blob/2139c6dac10d/push/README.md>). Chunks of that size also
/// respect `OCI-Chunk-Min-Length` of the specification.
fn chunk_length(response: &RegistryResponse, host: &RegistryHost) -> Option<u64> {
    let announced = |name| response.header(name)?.trim().parse::<u64>().ok().filter(|length| *length > 0);
    let proxy_limit =
        host.upload_limit().map(|limit| limit.max(announced("oci-chunk-min-length").unwrap_or(0)));
    proxy_limit.into_iter().chain(announced("oci-chunk-max-length")).min()
}

/// The ranges of the chunks for PATCH requests; none if the blob fits into one request.
fn chunk_ranges(length: u64, max_chunk: Option<u64>) -> impl Iterator<Item = Range<u64>> {
    let max_chunk = max_chunk.filter(|max_chunk| *max_chunk < length);
    let mut start = 0_u64;
    std::iter::from_fn(move || {
        let end = start.saturating_add(max_chunk?).min(length);
        let chunk = start..end;
        start = end;
        (!chunk.is_empty()).then_some(chunk)
    })
}

/// The URL for the next request of an upload; `None` if the response has no `Location`.
pub(super) fn parse_upload_location(
    response: &RegistryResponse,
    host: &RegistryHost,
    request_line: &RequestLine,
) -> Result<Option<Url>, RegistryError> {
    let Some(value) = response.headers.get(LOCATION) else { return Ok(None) };
    let url = value.to_str().ok().and_then(|value| response.url.join(value).ok());
    let mut url =
        url.map(|url| restore_https(url, &host.api_url)).ok_or_else(|| RegistryError::Malformed {
            request_line: request_line.clone(),
            problem: "the upload's Location is not a valid URL".to_owned(),
        })?;

    if url.origin() != host.api_url.origin() {
        check_upload_location(&url, host, request_line)?;
    }
    url.set_fragment(None);
    Ok(Some(url))
}

/// Checks whether an upload may continue on another host. The transport checks its address.
fn check_upload_location(
    url: &Url,
    host: &RegistryHost,
    request_line: &RequestLine,
) -> Result<(), RegistryError> {
    let problem = if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        RedirectProblem::NotWebAddress
    } else if host.api_url.scheme() == "https" && url.scheme() == "http" {
        RedirectProblem::UploadLeavesHttps
    } else if !url.username().is_empty() || url.password().is_some() {
        RedirectProblem::ContainsLogin
    } else {
        return Ok(());
    };
    Err(RegistryError::Redirect { request_line: request_line.clone(), to: format_origin(url), problem })
}

#[cfg(test)]
mod tests {
    use super::chunk_ranges;

    #[test]
    fn chunks_have_the_largest_allowed_size() {
        let ranges = |length, max_chunk| chunk_ranges(length, max_chunk).collect::<Vec<_>>();
        assert_eq!(ranges(10, Some(4)), [0..4, 4..8, 8..10]);
        assert_eq!(ranges(8, Some(4)), [0..4, 4..8]);
        for max_chunk in [None, Some(10), Some(u64::MAX)] {
            assert_eq!(ranges(10, max_chunk), [], "{max_chunk:?}");
        }
        assert_eq!(ranges(0, Some(1)), []);
    }
}
