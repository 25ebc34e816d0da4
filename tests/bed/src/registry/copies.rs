//! Gitea's way to store manifests: one copy for each name under which a manifest was pushed.

use std::collections::HashMap;
use std::sync::Mutex;

use axum::Router;
use http::{Method, Request, Response};

use super::extras::without_body;
use crate::server::call_service;

/// The path of each copy, and the path of its manifest by digest. Both are `/v2/<name>/manifests/<reference>`.
#[derive(Default)]
pub(super) struct ManifestCopies(Mutex<HashMap<String, String>>);

impl ManifestCopies {
    /// Records the copies that a request made or deleted. Deletes each manifest that lost its last copy.
    pub(super) async fn update<B>(&self, router: &Router, request: &Request<()>, response: &Response<B>) {
        if response.status().is_success() {
            for manifest in self.record(request, response) {
                call_service(router.clone(), without_body(Method::DELETE, &manifest)).await;
            }
        }
    }

    /// Returns the paths of the manifests that lost their last copy.
    fn record<B>(&self, request: &Request<()>, response: &Response<B>) -> Vec<String> {
        let path = request.uri().path();
        let Some((repository, reference)) = path.rsplit_once("/manifests/") else { return Vec::new() };
        let path_of = |reference: &str| format!("{repository}/manifests/{reference}");
        let header = |name| response.headers().get_all(name).iter().filter_map(|value| value.to_str().ok());
        let mut copies = self.0.lock().expect("no path panics");
        let mut replaced = Vec::new();
        if request.method() == Method::PUT {
            let digest = header("docker-content-digest").next().expect("a push returns the digest");
            for name in header("oci-tag").chain([reference]) {
                replaced.extend(copies.insert(path_of(name), path_of(digest)));
            }
        } else if request.method() == Method::DELETE {
            replaced.extend(copies.remove(path));
            copies.retain(|_, manifest| manifest != path);
        }
        replaced.retain(|manifest| copies.values().all(|other| other != manifest));
        replaced
    }
}
