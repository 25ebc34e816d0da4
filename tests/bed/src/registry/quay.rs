//! The responses of Quay 3.18.0, with its cached lists of tags.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use http::header::LINK;
use http::{Method, Request, Response, StatusCode};
use serde_json::json;

use super::access::{error_response, find_repository, parse_scopes};
use super::extras::{header_value, manifest_unknown};
use super::{Backend, is_tag, query_values};
use crate::image;
use crate::server::typed_response;

const MAX_PAGE_SIZE: usize = 100;

#[derive(Default)]
pub(super) struct Quay(Mutex<HashMap<String, QuayRepository>>);

#[derive(Default)]
struct QuayRepository {
    /// The digest of each tag, or `None` after its deletion.
    tags: BTreeMap<String, Option<String>>,
    /// The tags from the start of a page, by the page's size and its parameter `last`.
    cached_pages: HashMap<(usize, String), Vec<String>>,
}

impl Quay {
    pub(super) async fn serve(&self, backend: &Backend, request: Request<Bytes>) -> Response<Bytes> {
        if backend.is_token_request(&request) {
            return self.serve_token(backend, &request);
        }
        if let Some(challenge) = challenge_if_needed(backend, request.clone()) {
            return challenge;
        }

        let path = request.uri().path().to_owned();
        let Some(name) = find_repository(&path) else { return backend.serve_authorized(request).await };
        if request.method().is_safe() && !self.repositories().contains_key(name) {
            return error_response(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", "access is not authorized");
        }

        if path.ends_with("/tags/list") {
            return self.with_repository(name, |repository| repository.list_tags(name, &request));
        }
        if let Some((_, reference)) = path.rsplit_once("/manifests/") {
            return self.serve_manifest(backend, request, name, reference).await;
        }
        if let Some((_, subject)) = path.rsplit_once("/referrers/") {
            if !backend.options.referrers {
                return typed_response(StatusCode::NOT_FOUND, "text/html", r#"{"error": "Not Found"}"#);
            }
            if backend.resolve(name, subject).await.is_none() {
                return error_response(StatusCode::BAD_REQUEST, "MANIFEST_INVALID", "manifest invalid");
            }
        }
        backend.serve_authorized(request).await
    }

    /// The action `delete` is unknown. A token to push creates its repository.
    fn serve_token(&self, backend: &Backend, request: &Request<Bytes>) -> Response<Bytes> {
        let grants = parse_scopes(request.uri().query().unwrap_or_default().as_bytes());
        if grants.iter().any(|(_, action)| action == "delete") {
            return error_response(StatusCode::BAD_REQUEST, "INVALID_REQUEST", "Unable to decode actions");
        }

        for (resource, action) in &grants {
            if action == "push" && backend.access.has_password(request) {
                self.repositories().entry(resource.trim_start_matches("repository:").to_owned()).or_default();
            }
        }
        backend.access.serve_token(request)
    }

    async fn serve_manifest(
        &self,
        backend: &Backend,
        request: Request<Bytes>,
        name: &str,
        reference: &str,
    ) -> Response<Bytes> {
        let method = request.method().clone();
        if !method.is_safe() && backend.is_immutable(name, reference).await {
            return error_response(StatusCode::CONFLICT, "TAG_IMMUTABLE", "tag is immutable");
        }
        if method == Method::DELETE {
            return self.with_repository(name, |repository| repository.delete_tags(reference));
        }
        let is_deleted =
            self.with_repository(name, |repository| repository.tags.get(reference) == Some(&None));
        if method.is_safe() && is_deleted {
            return error_response(StatusCode::NOT_FOUND, "TAG_EXPIRED", "Tag was deleted or has expired");
        }

        let digest = image::digest(request.body());
        let response = backend.serve_authorized(request).await;
        if method == Method::PUT && is_tag(reference) && response.status().is_success() {
            self.with_repository(name, |repository| {
                repository.tags.insert(reference.to_owned(), Some(digest))
            });
        }
        response
    }

    fn with_repository<T>(&self, name: &str, action: impl FnOnce(&mut QuayRepository) -> T) -> T {
        action(self.repositories().entry(name.to_owned()).or_default())
    }

    fn repositories(&self) -> MutexGuard<'_, HashMap<String, QuayRepository>> {
        self.0.lock().expect("no request panics")
    }
}

impl QuayRepository {
    fn list_tags(&mut self, name: &str, request: &Request<Bytes>) -> Response<Bytes> {
        let size = query_values(request, "n").pop().and_then(|size| size.parse().ok());
        let size = size.unwrap_or(MAX_PAGE_SIZE).clamp(1, MAX_PAGE_SIZE);
        let last = query_values(request, "last").pop().unwrap_or_default();
        let current = self.tags.iter().filter(|(tag, digest)| **tag > last && digest.is_some());
        let current = current.map(|(tag, _)| tag.clone()).collect();
        let tags = self.cached_pages.entry((size, last)).or_insert(current);

        let body = json!({"name": name, "tags": tags[..size.min(tags.len())]});
        let mut response = typed_response(StatusCode::OK, "application/json", body.to_string());
        if tags.len() > size {
            let link = format!("</v2/{name}/tags/list?n={size}&last={}>; rel=\"next\"", tags[size - 1]);
            response.headers_mut().insert(LINK, header_value(&link));
        }
        response
    }

    /// A deletion by digest only removes the tags of the manifest, which stays readable.
    fn delete_tags(&mut self, reference: &str) -> Response<Bytes> {
        let mut response = manifest_unknown();
        for (tag, digest) in &mut self.tags {
            if digest.take_if(|digest| tag == reference || digest == reference).is_some() {
                response = typed_response(StatusCode::ACCEPTED, "text/plain", "");
            }
        }
        response
    }
}

/// The right to push includes deletions.
fn challenge_if_needed(backend: &Backend, mut request: Request<Bytes>) -> Option<Response<Bytes>> {
    if request.method() == Method::DELETE {
        *request.method_mut() = Method::PUT;
    }
    backend.access.challenge_if_needed(&request, &backend.host)
}
