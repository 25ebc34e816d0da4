//! Optional features of the specification that `ferro-oci-server` lacks: mounting blobs, several tags in one
//! push, and deleting tags.

use std::collections::HashSet;
use std::sync::Mutex;

use axum::Router;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, LOCATION};
use http::{HeaderValue, Method, Request, Response, StatusCode, Uri};
use serde_json::{Value, json};

use super::copies::ManifestCopies;
use super::{RegistryOptions, query_values};
use crate::server::{call_service, typed_response};

/// The state that these features need.
#[derive(Default)]
pub(super) struct OptionalFeatures {
    /// The paths `/v2/<name>/manifests/<tag>` of deleted tags.
    removed: Mutex<HashSet<String>>,
    pub(super) copies: ManifestCopies,
}

impl OptionalFeatures {
    pub(super) async fn serve(
        &self,
        router: &Router,
        options: &RegistryOptions,
        request: Request<Bytes>,
    ) -> Response<Bytes> {
        let path = request.uri().path().to_owned();
        let parameters = |wanted| query_values(&request, wanted);
        if *request.method() == Method::POST
            && let Some((repository, digest)) = parameters("from").first().zip(parameters("mount").first())
            && options.mount
        {
            let blob = format!("/v2/{repository}/blobs/{digest}");
            if call_service(router.clone(), without_body(Method::HEAD, &blob)).await.status()
                == StatusCode::OK
            {
                // The blob store is shared by all repositories, so there is nothing to copy.
                let mut response = typed_response(StatusCode::CREATED, "text/plain", "");
                let here = path.replace("uploads/", digest);
                response.headers_mut().insert(LOCATION, header_value(&here));
                response.headers_mut().insert("docker-content-digest", header_value(digest));
                return response;
            }
        }
        let tags = parameters("tag");
        if *request.method() == Method::PUT && options.tag_parameters && !tags.is_empty() {
            let mut response = call_service(router.clone(), with_path(&request, &path)).await;
            if response.status() == StatusCode::CREATED {
                let (manifests, _) = path.rsplit_once('/').expect("a manifest has a path");
                for tag in tags {
                    let path = format!("{manifests}/{tag}");
                    call_service(router.clone(), with_path(&request, &path)).await;
                    self.removed().remove(&path);
                    response.headers_mut().append("oci-tag", header_value(&tag));
                }
            }
            return response;
        }
        let is_tag = path.contains("/manifests/") && !path.contains("/manifests/sha256:");
        if is_tag && *request.method() == Method::PUT {
            let exists = !self.removed().contains(&path)
                && call_service(router.clone(), without_body(Method::GET, &path)).await.status().is_success();
            if options.immutable_tags && exists {
                let why = "it cannot be overwritten because the repository is immutable";
                let body = json!({"errors": [{"code": "TAG_INVALID", "message": why}]});
                return typed_response(StatusCode::BAD_REQUEST, "application/json", body.to_string());
            }
            self.removed().remove(&path);
        }
        if is_tag && self.removed().contains(&path) {
            return manifest_unknown();
        }
        if is_tag && *request.method() == Method::DELETE && options.tag_deletion {
            let found = call_service(router.clone(), without_body(Method::GET, &path)).await;
            if !found.status().is_success() {
                return manifest_unknown();
            }
            if options.tag_deletion_removes_manifest {
                let digest = found.headers()["docker-content-digest"].to_str().expect("a digest is text");
                delete_with_referrers(router, &path, digest).await;
            }
            self.removed().insert(path);
            return typed_response(StatusCode::ACCEPTED, "text/plain", "");
        }
        let mut response = call_service(router.clone(), request).await;
        if let Some(repository) = path.strip_suffix("/tags/list")
            && response.status() == StatusCode::OK
        {
            self.hide_removed(&format!("{repository}/manifests"), &mut response);
        }
        response
    }

    fn hide_removed(&self, manifests: &str, response: &mut Response<Bytes>) {
        let mut list: Value = serde_json::from_slice(response.body()).expect("a list of tags is JSON");
        if let Some(tags) = list["tags"].as_array_mut() {
            let removed = self.removed();
            tags.retain(|tag| {
                !removed.contains(&format!("{manifests}/{}", tag.as_str().unwrap_or_default()))
            });
        }
        response.headers_mut().remove(CONTENT_LENGTH);
        *response.body_mut() = list.to_string().into();
    }

    fn removed(&self) -> std::sync::MutexGuard<'_, HashSet<String>> {
        self.removed.lock().expect("no path panics")
    }
}

/// Deletes a manifest and its referrers, in the repository of `path`.
async fn delete_with_referrers(router: &Router, path: &str, digest: &str) {
    let (manifests, _) = path.rsplit_once('/').expect("a manifest has a path");
    let list = format!("{}/referrers/{digest}", manifests.trim_end_matches("/manifests"));
    let list = call_service(router.clone(), without_body(Method::GET, &list)).await;
    let list: Value = serde_json::from_slice(list.body()).expect("a list of referrers is JSON");
    let referrers =
        list["manifests"].as_array().into_iter().flatten().filter_map(|entry| entry["digest"].as_str());
    for digest in referrers.chain([digest]) {
        let response =
            call_service(router.clone(), without_body(Method::DELETE, &format!("{manifests}/{digest}")))
                .await;
        assert!(response.status().is_success(), "{digest}: {}", response.status());
    }
}

/// Copies a request for another path, without its query.
fn with_path(request: &Request<Bytes>, path: &str) -> Request<Bytes> {
    let mut request = request.clone();
    *request.uri_mut() = path.parse::<Uri>().expect("a path is a URI");
    request
}

pub(super) fn without_body(method: Method, path: &str) -> Request<Bytes> {
    let mut request = Request::new(Bytes::new());
    *request.method_mut() = method;
    *request.uri_mut() = path.parse().expect("a path is a URI");
    request
}

pub(super) fn header_value(text: &str) -> HeaderValue {
    HeaderValue::from_str(text).expect("a path, digest or tag is a header value")
}

pub(super) fn manifest_unknown() -> Response<Bytes> {
    let body = json!({"errors": [{"code": "MANIFEST_UNKNOWN", "message": "manifest unknown"}]});
    typed_response(StatusCode::NOT_FOUND, "application/json", body.to_string())
}
