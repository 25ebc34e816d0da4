//! Manifests and tags (distribution-spec, "Pulling manifests", "Pushing manifests").

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use bytes::Bytes;
use oci_client::errors::OciErrorCode;
use quorate_system::sync::lock;
use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::media_type::MediaTypeError;
use quorate_types::oci::schema_1::{is_schema_1, remove_signatures};
use quorate_types::oci::{Digest, Reference, Repository, Tag, TagOrDigest, media_type};
use reqwest::Method;

use crate::registry::Registry;
use crate::registry::error::{RedirectProblem, RegistryError, RequestLine};
use crate::registry::transport::error_document::means_unknown_object;
use crate::registry::transport::host::{Access, RegistryHost};
use crate::registry::transport::payload::RequestPayload;
use crate::registry::transport::request::{
    ACCEPTED_MANIFEST_TYPES, FollowRedirects, HttpCaches, RegistryRequest, format_origin,
};
use crate::registry::transport::response::{AbsenceProof, Presence, RegistryResponse};
use crate::registry::transport::send::unexpected_status_error;

/// A manifest or index with verified digest and media type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawManifest {
    /// The content, unchanged. A manifest in Docker's schema 1 lacks its signatures, which its digest does not cover.
    pub bytes: Vec<u8>,
    /// The digest, computed from the content.
    pub digest: Digest,
    /// The media type in the document. The `Content-Type` header was the same.
    pub media_type: String,
}

/// Manifests that are held in memory, each once.
pub type HeldManifests = Mutex<BTreeMap<Digest, Arc<RawManifest>>>;

/// The content of a manifest. Its digest is verified, its media type is not.
#[derive(Clone)]
pub(in crate::registry) struct FetchedManifest {
    pub(in crate::registry) bytes: Vec<u8>,
    pub(in crate::registry) digest: Digest,
    pub(in crate::registry) content_type: Option<String>,
    pub(in crate::registry) request_line: RequestLine,
}

impl FetchedManifest {
    /// Verifies the media type.
    pub(in crate::registry) fn into_manifest(self) -> Result<RawManifest, RegistryError> {
        let malformed =
            |problem: String| RegistryError::Malformed { request_line: self.request_line.clone(), problem };

        let Some(content_type) = self.content_type.clone() else {
            return Err(malformed("it has no Content-Type".to_owned()));
        };
        let detected = media_type::detect_media_type(&self.bytes);
        // Schema 1 has no `mediaType`. The comparison keeps a registry from passing off another document as schema 1.
        if is_schema_1(&content_type) && detected == Err(MediaTypeError::Neither) {
            return Ok(RawManifest { bytes: self.bytes, digest: self.digest, media_type: content_type });
        }
        if !media_type::is_index(&content_type) && !media_type::is_manifest(&content_type) {
            return Err(malformed(format!(
                "its Content-Type is `{}`, not the type of a manifest or index",
                crate::registry::error::sanitize_server_text(&content_type)
            )));
        }

        let media_type = detected.map_err(|unclear| malformed(unclear.to_string()))?;
        if media_type != content_type {
            return Err(malformed(format!(
                "Content-Type is `{content_type}`, the document is `{}`",
                crate::registry::error::sanitize_server_text(&media_type)
            )));
        }

        Ok(RawManifest { bytes: self.bytes, digest: self.digest, media_type })
    }
}

impl Registry {
    /// Fetches a manifest or index of at most 4 MiB. `Ok(None)` only if it is known to be absent.
    ///
    /// The digest is computed, and compared with the requested digest and with the `Docker-Content-Digest`
    /// header.
    pub async fn fetch_manifest(&self, reference: &Reference) -> Result<Option<RawManifest>, RegistryError> {
        self.fetch_manifest_or_wait(reference).await?.map(FetchedManifest::into_manifest).transpose()
    }

    /// Fetches the current manifest of a reference. Caches must ask the registry again.
    pub async fn fetch_current_manifest(
        &self,
        reference: &Reference,
    ) -> Result<Option<RawManifest>, RegistryError> {
        self.fetch_manifest_up_to(reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass)
            .await?
            .map(FetchedManifest::into_manifest)
            .transpose()
    }

    /// Fetches the current manifest of a reference. If `held` contains the manifest already, it is shared and
    /// takes no more memory.
    pub async fn fetch_shared_manifest(
        &self,
        reference: &Reference,
        held: &HeldManifests,
    ) -> Result<Option<Arc<RawManifest>>, RegistryError> {
        let Some(fetched) =
            self.fetch_manifest_uncounted(reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass).await?
        else {
            return Ok(None);
        };
        let raw = fetched.into_manifest()?;

        let mut held = lock(held);
        if let Some(same) = held.get(&raw.digest).filter(|same| same.media_type == raw.media_type) {
            return Ok(Some(same.clone()));
        }

        self.count_held_bytes(&raw.bytes)?;
        let raw = Arc::new(raw);
        held.insert(raw.digest, raw.clone());
        Ok(Some(raw))
    }

    /// The current digest of a reference. The manifest is fetched to verify it, and then dropped.
    pub async fn fetch_current_digest(&self, reference: &Reference) -> Result<Option<Digest>, RegistryError> {
        let found = self.fetch_manifest_uncounted(reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass).await?;
        found.map(|fetched| Ok(fetched.into_manifest()?.digest)).transpose()
    }

    pub(in crate::registry) async fn fetch_manifest_up_to(
        &self,
        reference: &Reference,
        limit: u64,
        caches: HttpCaches,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let found = self.fetch_manifest_uncounted(reference, limit, caches).await?;
        if let Some(fetched) = &found {
            self.count_held_bytes(&fetched.bytes)?;
        }
        Ok(found)
    }

    /// The request for a manifest, as an error shows it.
    pub(in crate::registry) fn describe_manifest_request(
        &self,
        reference: &Reference,
    ) -> Result<RequestLine, RegistryError> {
        let host = self.host_for(&reference.repository)?;
        let endpoint = format!("manifests/{}", reference.target);
        Ok(host
            .new_request(Method::GET, reference.repository.path(), &endpoint, Access::Pull)?
            .request_line(&host))
    }

    /// Fetches a manifest from the registry, even if this run has downloaded it before.
    pub(in crate::registry) async fn download_manifest(
        &self,
        reference: &Reference,
        limit: u64,
        caches: HttpCaches,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        let repository = &*self.locate_reads(&reference.repository);
        let host = self.host_for(repository)?;
        let path = repository.path();
        let endpoint = format!("manifests/{}", reference.target);
        let request = host.new_request(Method::GET, path, &endpoint, Access::Pull)?;
        let request_line = request.request_line(&host);
        let request = RegistryRequest {
            accept: Some(ACCEPTED_MANIFEST_TYPES),
            max_response_bytes: limit,
            redirects: FollowRedirects::Anywhere,
            caches,
            ..request
        };

        let asked_at = Instant::now();
        let response = self.send_within_pull_limit(&host, request).await?;
        match response.presence {
            Presence::Found => {}
            Presence::Absent(AbsenceProof::Direct) => return Ok(None),
            Presence::Absent(AbsenceProof::Indirect) => {
                Box::pin(self.require_unlisted(reference, asked_at)).await?;
                return Ok(None);
            }
            // The other host has not got the login, so another login would not help.
            Presence::Unknown if response.is_from_other_host => {
                return Err(RegistryError::Redirect {
                    request_line,
                    to: format_origin(&response.url),
                    problem: RedirectProblem::OtherHost,
                });
            }
            Presence::Unknown => {
                return Err(self.error_for_response(&host, path, request_line, &response).await);
            }
        }

        let stated_digest = parse_digest_header(&response, &request_line)?;
        let content_type = response.content_type();
        let is_signed = content_type.as_deref().is_some_and(is_schema_1);
        let bytes = is_signed.then(|| remove_signatures(&response.body)).flatten().unwrap_or(response.body);

        let found = Digest::of(&bytes);
        let requested_digest = match reference.target {
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => None,
        };
        if let Some(expected) =
            [requested_digest, stated_digest].into_iter().flatten().find(|expected| *expected != found)
        {
            return Err(RegistryError::DigestMismatch { request_line, expected, found });
        }

        let fetched = FetchedManifest { bytes, digest: found, content_type, request_line };
        self.store_manifest(reference, &fetched).await;
        Ok(Some(fetched))
    }

    /// Pushes a manifest or index by digest. It retries, because a repeated push does no harm. A refusal is no error if the
    /// registry has the manifest already.
    pub async fn push_manifest(
        &self,
        repository: &Repository,
        media_type: &str,
        bytes: &[u8],
    ) -> Result<Digest, RegistryError> {
        let digest = Digest::of(bytes);
        let target = digest.to_string();

        let mut backoff = self.new_backoff();
        loop {
            match self.put_manifest(repository, &target, media_type, bytes, true).await {
                Err(error) if is_unknown_blob(&error) => {
                    self.host_for(repository)?.record_pause();
                    if !backoff.wait_for_retry(self.advise_on_manifest_write(repository, bytes, &error)).await
                    {
                        return Err(error);
                    }
                }
                Err(refusal) if may_refuse_duplicate(&refusal) => {
                    return match self.has_manifest(&repository.at_digest(digest)).await {
                        Ok(true) => Ok(digest),
                        Err(outage) if outage.is_outage() => Err(outage),
                        _ => Err(refusal),
                    };
                }
                Err(error) => return Err(error),
                Ok(_) => {
                    self.record_upload(repository, digest);
                    return Ok(digest);
                }
            }
        }
    }

    /// Pushes a manifest by digest and sets `tags` in the same request (distribution-spec, "Pushing
    /// Manifests", query parameter `tag`).
    ///
    /// Returns the tags that the registry confirms in `OCI-Tag`. Registries that do not support the parameter
    /// ignore it.
    pub(in crate::registry) async fn push_manifest_with_tags(
        &self,
        repository: &Repository,
        tags: &[&Tag],
        media_type: &str,
        bytes: &[u8],
    ) -> Result<BTreeSet<Tag>, RegistryError> {
        let query: Vec<String> = tags.iter().map(|tag| format!("tag={tag}")).collect();
        let target = format!("{}?{}", Digest::of(bytes), query.join("&"));
        let response =
            self.without_retries().put_manifest(repository, &target, media_type, bytes, false).await?;

        let confirmed = response.headers.get_all("oci-tag").iter().filter_map(|value| value.to_str().ok());
        let confirmed =
            confirmed.flat_map(|value| value.split(',')).filter_map(|tag| tag.trim().parse().ok());
        Ok(confirmed.filter(|tag| tags.contains(&tag)).collect())
    }

    /// Sends a PUT request for `manifests/<target>`.
    pub(super) async fn put_manifest(
        &self,
        repository: &Repository,
        target: &str,
        media_type: &str,
        bytes: &[u8],
        may_retry: bool,
    ) -> Result<RegistryResponse, RegistryError> {
        let host = self.host_for(repository)?;
        let path = repository.path();
        let request = host.new_request(Method::PUT, path, &format!("manifests/{target}"), Access::Push)?;
        let request_line = request.request_line(&host);

        if bytes.len() as u64 > MAX_MANIFEST_BYTES {
            return Err(RegistryError::TooLarge {
                what: request_line.to_string(),
                limit: MAX_MANIFEST_BYTES,
            });
        }

        let body = Some((media_type.to_owned(), RequestPayload::Bytes(Bytes::copy_from_slice(bytes))));
        let response = self.send(&host, RegistryRequest { body, may_retry, ..request }).await?;
        if !matches!(response.status.as_u16(), 200..=202 | 204) {
            return Err(self.error_for_response(&host, path, request_line, &response).await);
        }

        let sent_digest = Digest::of(bytes);
        match parse_digest_header(&response, &request_line)? {
            Some(stated_digest) if stated_digest != sent_digest => Err(RegistryError::DigestMismatch {
                request_line,
                expected: sent_digest,
                found: stated_digest,
            }),
            _ => Ok(response),
        }
    }

    /// The error for a response that is neither a success nor a proof of absence.
    pub(in crate::registry) async fn error_for_response(
        &self,
        host: &RegistryHost,
        path: &str,
        request_line: RequestLine,
        response: &RegistryResponse,
    ) -> RegistryError {
        let other_origin = response.find_other_origin(host);
        let login = if matches!(response.status.as_u16(), 401 | 403) && other_origin.is_none() {
            Some(self.find_login_use(host, path).await)
        } else {
            None
        };
        unexpected_status_error(request_line.redirected_to(other_origin.as_deref()), host, response, login)
    }
}

/// The digest in the `Docker-Content-Digest` header, if there is one. Harbor's proxy cache sends an empty header.
pub(super) fn parse_digest_header(
    response: &RegistryResponse,
    request_line: &RequestLine,
) -> Result<Option<Digest>, RegistryError> {
    let Some(value) = response.headers.get("docker-content-digest").filter(|value| !value.is_empty()) else {
        return Ok(None);
    };

    match value.to_str().ok().and_then(|text| text.parse().ok()) {
        Some(digest) => Ok(Some(digest)),
        None => Err(RegistryError::Malformed {
            request_line: request_line.clone(),
            problem: "Docker-Content-Digest is not a SHA-256 digest".to_owned(),
        }),
    }
}

/// Whether the cause of a failed push can be that the registry has the manifest. A registry that overwrites nothing also
/// refuses an equal manifest, and the specification has no code for that.
fn may_refuse_duplicate(error: &RegistryError) -> bool {
    match error {
        RegistryError::Refused { reply, .. } => !reply.codes.iter().any(means_unknown_object),
        RegistryError::Denied { reply, .. } => reply.is_immutable_tag(),
        _ => false,
    }
}

/// Whether the registry does not know a part of the manifest. This may be temporary: while two clients upload
/// the same blob, distribution does not know it, even if it had it before. For this race in its Azure driver, see
/// <https://github.com/distribution/distribution/issues/2077>.
pub(in crate::registry) fn is_unknown_blob(error: &RegistryError) -> bool {
    use OciErrorCode::{BlobUnknown, ManifestBlobUnknown, ManifestUnknown};

    let RegistryError::Refused { reply, .. } = error else { return false };
    reply.codes.iter().any(|code| matches!(code, BlobUnknown | ManifestBlobUnknown | ManifestUnknown))
}
