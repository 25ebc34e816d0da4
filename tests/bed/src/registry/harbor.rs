//! The responses of Harbor 2.15.2, with its projects and their rules for pulls.

use std::collections::{HashMap, HashSet};
use std::sync::{Mutex, MutexGuard};

use bytes::Bytes;
use http::header::AUTHORIZATION;
use http::{Method, Request, Response, StatusCode};
use serde_json::{Value, json};

use super::access::{challenge_response, error_response, find_repository};
use super::extras::header_value;
use super::{Backend, is_tag, query_values};
use crate::image::{self, INDEX};
use crate::server::typed_response;

/// The settings of a project, which is the first part of a repository's name.
#[derive(Clone, Debug, Default)]
pub struct HarborProject {
    /// Whether the user has no rights in this project.
    pub is_closed: bool,
    /// Whether the user may delete.
    pub allows_deletion: bool,
    /// Whether a `GET` by tag has an empty digest header, as in a proxy cache that has not stored the manifest yet.
    pub is_cold_cache: bool,
    /// Content trust: an image or index is blocked unless it is the subject of a Sigstore bundle.
    pub requires_signature: bool,
    /// After each push of an image or its index, a scan blocks this many reads of the image. It counts no time, so that tests
    /// do not depend on load.
    pub reads_per_scan: usize,
    /// The digests of the images that are blocked for a vulnerability.
    pub vulnerable: Vec<String>,
}

/// A repository, and the digest of a manifest.
type Artifact = (String, String);

#[derive(Default)]
pub(super) struct Harbor(Mutex<HarborState>);

#[derive(Default)]
struct HarborState {
    projects: HashMap<String, HarborProject>,
    /// The bundles and their subjects.
    signed: HashSet<Artifact>,
    /// The reads that each scan still blocks.
    scans: HashMap<Artifact, usize>,
}

impl Harbor {
    pub(super) fn set_project(&self, name: &str, project: HarborProject) {
        self.state().projects.insert(name.to_owned(), project);
    }

    pub(super) async fn serve(&self, backend: &Backend, request: Request<Bytes>) -> Response<Bytes> {
        if backend.is_token_request(&request) {
            return serve_token(backend, &request);
        }
        if let Some(refusal) = self.check_access(backend, &request) {
            return refusal;
        }

        let path = request.uri().path().to_owned();
        let response = match find_repository(&path).zip(path.rsplit_once("/manifests/")) {
            Some((repository, (_, reference))) => {
                self.serve_manifest(backend, request, repository, reference).await
            }
            None => backend.serve_authorized(request).await,
        };
        match response.status() {
            StatusCode::NOT_FOUND if path.contains("/referrers/") => {
                let index = json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": []});
                typed_response(StatusCode::OK, INDEX, index.to_string())
            }
            StatusCode::NOT_FOUND => error_response(StatusCode::NOT_FOUND, "NOT_FOUND", "not found"),
            _ => response,
        }
    }

    fn check_access(&self, backend: &Backend, request: &Request<Bytes>) -> Option<Response<Bytes>> {
        let missing_right = || challenge_response("Basic realm=\"harbor\"");
        if !backend.access.has_password(request)
            && let Some(challenge) = backend.access.challenge_if_needed(request, &backend.host)
        {
            return Some(if request.headers().contains_key(AUTHORIZATION) {
                missing_right()
            } else {
                challenge
            });
        }

        let mut repositories = query_values(request, "from");
        repositories.extend(find_repository(request.uri().path()).map(str::to_owned));
        for repository in repositories {
            let Some((name, _)) = repository.split_once('/') else {
                return Some(error_response(
                    StatusCode::BAD_REQUEST,
                    "BAD_REQUEST",
                    "invalid repository name",
                ));
            };
            let Some(project) = self.find_project(&repository) else {
                let message = format!("project {name} not found");
                let mut refusal = error_response(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", &message);
                refusal.headers_mut().insert("www-authenticate", header_value(""));
                return Some(refusal);
            };
            if project.is_closed || (request.method() == Method::DELETE && !project.allows_deletion) {
                return Some(missing_right());
            }
        }
        None
    }

    async fn serve_manifest(
        &self,
        backend: &Backend,
        request: Request<Bytes>,
        repository: &str,
        reference: &str,
    ) -> Response<Bytes> {
        let project = self.find_project(repository).expect("the access was checked");
        let method = request.method().clone();
        if method == Method::DELETE && is_tag(reference) {
            return error_response(StatusCode::BAD_REQUEST, "UNSUPPORTED", "unsupported digest");
        }
        if method == Method::PUT && backend.is_immutable(repository, reference).await {
            let message = "the tag is configured as immutable";
            return error_response(StatusCode::PRECONDITION_FAILED, "PRECONDITION", message);
        }
        if method.is_safe()
            && let Some(digest) = backend.resolve(repository, reference).await
            && let Some(reason) = self.state().block_read(&project, (repository.to_owned(), digest))
        {
            return error_response(StatusCode::PRECONDITION_FAILED, "PROJECTPOLICYVIOLATION", reason);
        }

        let body = request.body().clone();
        let mut response = backend.serve_authorized(request).await;
        if method == Method::PUT && response.status().is_success() {
            self.state().record_push(&project, repository, &body);
        }
        if method == Method::GET && project.is_cold_cache && is_tag(reference) {
            response.headers_mut().insert("docker-content-digest", header_value(""));
        }
        response
    }

    fn find_project(&self, repository: &str) -> Option<HarborProject> {
        self.state().projects.get(repository.split_once('/')?.0).cloned()
    }

    fn state(&self) -> MutexGuard<'_, HarborState> {
        self.0.lock().expect("no request panics")
    }
}

impl HarborState {
    fn record_push(&mut self, project: &HarborProject, repository: &str, body: &[u8]) {
        let manifest: Value = serde_json::from_slice(body).expect("an accepted manifest is JSON");
        let to_artifact = |digest: &str| (repository.to_owned(), digest.to_owned());
        let pushed = to_artifact(&image::digest(body));

        if let Some(subject) = manifest["subject"]["digest"].as_str() {
            if manifest["artifactType"].as_str().is_some_and(|kind| kind.contains("sigstore.bundle")) {
                self.signed.extend([pushed, to_artifact(subject)]);
            }
        } else if let Some(entries) = manifest["manifests"].as_array() {
            let images = entries.iter().filter_map(|entry| entry["digest"].as_str());
            self.scans.extend(images.map(|image| (to_artifact(image), project.reads_per_scan)));
        } else if manifest["artifactType"].is_null() {
            // Harbor blocks no artifact that it cannot scan.
            self.scans.insert(pushed, project.reads_per_scan);
        }
    }

    /// The reason why a read is blocked, if it is.
    fn block_read(&mut self, project: &HarborProject, artifact: Artifact) -> Option<&'static str> {
        if project.requires_signature && !self.signed.contains(&artifact) {
            return Some("The image is not signed by cosign.");
        }
        if project.vulnerable.contains(&artifact.1) {
            return Some("current image with 1 vulnerability cannot be pulled");
        }

        let reads_left = self.scans.get_mut(&artifact)?;
        *reads_left = reads_left.checked_sub(1)?;
        Some("current image with \"Pending\" status of vulnerability scanning cannot be pulled")
    }
}

/// A wrong password gets a token too, which grants nothing.
fn serve_token(backend: &Backend, request: &Request<Bytes>) -> Response<Bytes> {
    let response = backend.access.serve_token(request);
    if response.status() == StatusCode::UNAUTHORIZED {
        return typed_response(StatusCode::OK, "application/json", r#"{"token":"without-rights"}"#);
    }
    response
}
