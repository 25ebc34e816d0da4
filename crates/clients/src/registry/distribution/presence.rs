//! Checks whether manifests and blobs exist, with HEAD requests. Docker Hub does not count them as pulls
//! (<https://docs.docker.com/docker-hub/usage/pulls/>).
//!
//! A 404 to HEAD has no error document, and a cache can return it for manifests that GET finds. So it is only final for a tag that
//! nothing names, on a registry whose HEAD has found other manifests, and has missed none.

use quorate_system::sync::lock;
use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest, media_type};
use reqwest::{Method, StatusCode};

use super::manifest::{FetchedManifest, RawManifest, parse_digest_header};
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::tag_writer::is_attachment_tag;
use crate::registry::transport::host::{Access, HeadReliability};
use crate::registry::transport::request::{
    ACCEPTED_MANIFEST_TYPES, FollowRedirects, HttpCaches, RegistryRequest,
};
use crate::registry::transport::response::{AbsenceProof, Presence, RegistryResponse};

/// A manifest as the headers of a response describe it. The digest is not verified.
#[derive(Clone)]
pub struct ManifestHead {
    pub digest: Digest,
    pub(in crate::registry) media_type: String,
}

impl ManifestHead {
    pub fn is_index(&self) -> bool {
        media_type::is_index(&self.media_type)
    }
}

/// Why a reference is read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::registry) enum ReferenceOrigin {
    /// A list of tags, an index or the user names it.
    Named,
    /// It is a tag that is usually absent, such as the next tag of a vote.
    Guessed,
}

/// What a HEAD request has shown about a manifest.
pub(in crate::registry) enum HeadAnswer {
    /// The manifest exists, and has this digest and this `Content-Type`.
    Found(Digest, Option<String>),
    Absent,
    /// A 404 that a GET request must confirm.
    UnconfirmedAbsence,
    /// The registry refuses to serve the manifest, as during a scan.
    Blocked,
    Inconclusive,
}

impl Registry {
    /// The manifest that a reference names. It is only downloaded if the headers do not describe it.
    pub async fn fetch_manifest_head(
        &self,
        reference: &Reference,
    ) -> Result<Option<ManifestHead>, RegistryError> {
        match self.snapshot() {
            Some(snapshot) => Box::pin(snapshot.fetch_manifest_head(self, reference)).await,
            None => self.request_manifest_head(reference, ReferenceOrigin::Named).await,
        }
    }

    pub(in crate::registry) async fn request_manifest_head(
        &self,
        reference: &Reference,
        origin: ReferenceOrigin,
    ) -> Result<Option<ManifestHead>, RegistryError> {
        let answer = match self.ask_by_head(reference, origin).await? {
            HeadAnswer::Found(digest, Some(media_type))
                if media_type::is_index(&media_type) || media_type::is_manifest(&media_type) =>
            {
                return Ok(Some(ManifestHead { digest, media_type }));
            }
            answer => answer,
        };

        let download = self.download_after_head(reference, answer, MAX_MANIFEST_BYTES, HttpCaches::Bypass);
        let Some(fetched) = download.await? else { return Ok(None) };
        let RawManifest { digest, media_type, .. } = fetched.into_manifest()?;
        Ok(Some(ManifestHead { digest, media_type }))
    }

    pub(in crate::registry) async fn ask_by_head(
        &self,
        reference: &Reference,
        origin: ReferenceOrigin,
    ) -> Result<HeadAnswer, RegistryError> {
        let host = self.host_for(&self.locate_reads(&reference.repository))?;
        let is_reliable = *lock(&host.lasting.head_reliability) == HeadReliability::HasFoundManifest;

        // Most tags of votes are absent. If their 404 would need a GET request too, only that request is sent.
        let is_attachment = matches!(&reference.target, TagOrDigest::Tag(tag) if is_attachment_tag(tag));
        if origin == ReferenceOrigin::Guessed && is_attachment && !is_reliable {
            return Ok(HeadAnswer::Inconclusive);
        }

        let (response, digest) = self.send_manifest_head(reference).await?;
        Ok(match (digest, response.presence) {
            (Some(digest), _) => HeadAnswer::Found(digest, response.content_type()),
            (None, Presence::Absent(AbsenceProof::Direct)) => match origin {
                ReferenceOrigin::Guessed if is_reliable => HeadAnswer::Absent,
                _ => HeadAnswer::UnconfirmedAbsence,
            },
            (None, _) if response.status == StatusCode::PRECONDITION_FAILED => HeadAnswer::Blocked,
            (None, _) => HeadAnswer::Inconclusive,
        })
    }

    /// Downloads a manifest, unless the `answer` to its HEAD request proves that it is absent.
    pub(in crate::registry) async fn download_after_head(
        &self,
        reference: &Reference,
        answer: HeadAnswer,
        limit: u64,
        caches: HttpCaches,
    ) -> Result<Option<FetchedManifest>, RegistryError> {
        if matches!(answer, HeadAnswer::Absent) {
            return Ok(None);
        }

        let found = self.download_manifest(reference, limit, caches).await?;
        if found.is_some() && matches!(answer, HeadAnswer::UnconfirmedAbsence) {
            let host = self.host_for(&self.locate_reads(&reference.repository))?;
            host.record_head_reliability(HeadReliability::HasMissedManifest);
        }
        Ok(found)
    }

    /// The response to a HEAD request, and the digest that it states for an existing manifest.
    pub(in crate::registry) async fn send_manifest_head(
        &self,
        reference: &Reference,
    ) -> Result<(RegistryResponse, Option<Digest>), RegistryError> {
        let repository = &*self.locate_reads(&reference.repository);
        let host = self.host_for(repository)?;
        let endpoint = format!("manifests/{}", reference.target);
        let request = RegistryRequest {
            accept: Some(ACCEPTED_MANIFEST_TYPES),
            redirects: FollowRedirects::Anywhere,
            caches: HttpCaches::Bypass,
            ..host.new_request(Method::HEAD, repository.path(), &endpoint, Access::Pull)?
        };
        let request_line = request.request_line(&host);

        let response = self.send_within_pull_limit(&host, request).await?;
        let digest = match response.presence {
            Presence::Found => parse_digest_header(&response, &request_line).ok().flatten(),
            Presence::Absent(_) | Presence::Unknown => None,
        };
        if digest.is_some() {
            host.record_head_reliability(HeadReliability::HasFoundManifest);
        }
        Ok((response, digest))
    }

    /// Whether the reference exists. An absent one costs two requests.
    pub async fn has_manifest(&self, reference: &Reference) -> Result<bool, RegistryError> {
        let (response, _) = self.send_manifest_head(reference).await?;
        self.is_found_by_head_or_get(reference, &response).await
    }

    /// Like [`Self::has_manifest`], but a 404 to HEAD is enough. It is for callers that then only upload the manifest again, or
    /// leave out a note.
    pub async fn is_known_to_have_manifest(&self, reference: &Reference) -> Result<bool, RegistryError> {
        let (response, _) = self.send_manifest_head(reference).await?;
        if response.presence == Presence::Absent(AbsenceProof::Direct) {
            return Ok(false);
        }
        self.is_found_by_head_or_get(reference, &response).await
    }

    /// Whether the repository is known to have a manifest. After a failed check, that only holds if this client has uploaded
    /// it: a registry may block a new image during its scan, and each upload restarts that scan.
    pub async fn can_skip_manifest_upload(&self, reference: &Reference) -> bool {
        self.is_known_to_have_manifest(reference).await.unwrap_or_else(|_| self.has_uploaded(reference))
    }

    /// Whether the repository is known to have a blob. After a failed check, the upload reports any lasting problem.
    ///
    /// # Errors
    /// If no upload may follow, because the registry requires a longer pause, or the run has no time left.
    pub async fn can_skip_blob_upload(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Result<bool, RegistryError> {
        match self.has_blob(repository, digest).await {
            Err(
                error @ (RegistryError::Throttled { .. } | RegistryError::Timeout { whole_run: true, .. }),
            ) => Err(error),
            found => Ok(found.unwrap_or(false)),
        }
    }

    async fn is_found_by_head_or_get(
        &self,
        reference: &Reference,
        head: &RegistryResponse,
    ) -> Result<bool, RegistryError> {
        if head.presence == Presence::Found && !head.is_for_other_resource {
            return Ok(true);
        }

        // Only the response to a GET request contains the reason.
        match self.download_manifest(reference, MAX_MANIFEST_BYTES, HttpCaches::Bypass).await {
            Ok(found) => Ok(found.is_some()),
            Err(RegistryError::TooLarge { .. }) => Ok(true),
            Err(error) => Err(error),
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
        // Only the response to a GET request has the reason of a refusal, such as a rate limit or a missing project.
        if response.status.is_client_error() && response.status != StatusCode::NOT_FOUND {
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
