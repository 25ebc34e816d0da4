//! The waiting rule for content that a registry has confirmed, and then calls unknown.
//!
//! Replicas and object stores can lag behind (GHCR: <https://github.com/docker/build-push-action/issues/271>).
//! Without a confirmation, "unknown" is final, so that a mistake fails at once.

use std::time::{Duration, Instant};

use quorate_system::sync::lock;
use quorate_types::oci::{Digest, Repository};
use reqwest::{Method, StatusCode};
use serde_json::Value;

use super::host::RegistryHost;
use super::request::RegistryRequest;
use super::response::{Presence, RegistryResponse};
use super::write_record::{NEW_IMAGE_LIFETIME, WriteRecord};
use crate::http::retry::RetryAdvice;
use crate::registry::Registry;
use crate::registry::distribution::manifest::is_unknown_blob;
use crate::registry::error::RegistryError;

/// A request for a blob or a manifest.
struct ContentRequest<'a> {
    path: &'a str,
    is_blob: bool,
    /// `None` for a tag.
    digest: Option<Digest>,
}

impl<'a> ContentRequest<'a> {
    fn from_request(request: &'a RegistryRequest) -> Option<Self> {
        let (rest, name) = request.url.path().strip_prefix("/v2/")?.rsplit_once('/')?;
        let (path, kind) = rest.rsplit_once('/').filter(|(_, kind)| ["blobs", "manifests"].contains(kind))?;
        Some(Self { path, is_blob: kind == "blobs", digest: name.parse().ok() })
    }
}

impl Registry {
    pub(in crate::registry) fn confirm_write(&self, host: &RegistryHost, path: &str, digest: Digest) {
        if self.is_patient {
            lock(&host.run.confirmed.0).insert((path.to_owned(), digest), Some(Instant::now()));
        }
    }

    /// Records what a response confirms.
    pub(super) fn record_confirmation(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        response: &RegistryResponse,
    ) {
        let Some(content) = ContentRequest::from_request(request).filter(|_| self.is_patient) else { return };
        if request.method == Method::DELETE {
            // A deletion can take other content with it.
            return lock(&host.run.confirmed.0).clear();
        }

        let digest = content.digest.or_else(|| response.header("docker-content-digest")?.parse().ok());
        // A redirect to a storage server means that the blob exists.
        let is_confirmed =
            response.status.is_success() || content.is_blob && response.status.is_redirection();
        match digest.filter(|_| is_confirmed) {
            Some(digest) if request.method == Method::PUT => self.confirm_write(host, content.path, digest),
            Some(digest) => {
                lock(&host.run.confirmed.0).entry((content.path.to_owned(), digest)).or_default();
            }
            None => {}
        }
    }

    /// Pauses if a download has failed for content that was just written. Returns whether to ask again.
    pub(super) async fn wait_for_late_content(
        &self,
        host: &RegistryHost,
        request: &RegistryRequest,
        response: &RegistryResponse,
        delay: Duration,
    ) -> bool {
        let is_absent =
            response.status == StatusCode::NOT_FOUND && matches!(response.presence, Presence::Absent(_));
        if !(self.is_patient && is_absent && request.method == Method::GET) {
            return false;
        }
        let Some(ContentRequest { path, is_blob, digest: Some(digest) }) =
            ContentRequest::from_request(request)
        else {
            return false;
        };

        let written = lock(&host.run.confirmed.0).get(&(path.to_owned(), digest)).copied().flatten();
        let validity = match written {
            Some(time) => NEW_IMAGE_LIFETIME.checked_sub(time.elapsed()),
            // Only a manifest names blobs, and an earlier command may have pushed it.
            None if is_blob => WriteRecord::for_repository(&host.name, path).time_left(),
            None => None,
        };
        let Some(validity) = validity.filter(|_| self.http.deadline().allows_pause(delay * 2)) else {
            return false;
        };

        let reason = format!(
            "the registry has confirmed new content of `{}/{path}`, but does not return it yet",
            host.name
        );
        self.announce_wait(&reason, validity.min(self.time_left()));
        host.record_pause();
        tokio::time::sleep(delay).await;
        host.record_pause();
        true
    }

    /// When to send a manifest again after an error. A registry that calls a confirmed part unknown counts as busy.
    pub(in crate::registry) fn advise_on_manifest_write(
        &self,
        repository: &Repository,
        manifest: &[u8],
        error: &RegistryError,
    ) -> RetryAdvice {
        let (RegistryError::Refused { reply, .. }, Ok(host)) = (error, self.host_for(repository)) else {
            return error.retry_advice_for_write();
        };

        let parts = list_parts(manifest);
        let is_named = |part: &&Digest| reply.text.contains(&part.to_hex());
        let names_any = parts.iter().any(|part| is_named(&part));
        let are_confirmed = {
            let confirmed = lock(&host.run.confirmed.0);
            let mut suspects = parts.iter().filter(|part| !names_any || is_named(part));
            suspects.all(|part| confirmed.contains_key(&(repository.path().to_owned(), *part)))
        };
        if !(self.is_patient && is_unknown_blob(error) && are_confirmed) {
            return error.retry_advice_for_write();
        }

        let reason = format!(
            "the registry has confirmed the parts of a manifest in `{repository}`, but does not know them yet"
        );
        self.announce_wait(&reason, self.time_left());
        RetryAdvice::After(Duration::ZERO)
    }
}

/// The digests that a registry may require for a manifest or an index. GitLab also requires the subject
/// (<https://github.com/moby/buildkit/issues/7007>).
fn list_parts(manifest: &[u8]) -> Vec<Digest> {
    let document: Value = serde_json::from_slice(manifest).unwrap_or_default();
    let single = ["config", "subject"].into_iter().filter_map(|field| document.get(field));
    let listed =
        ["layers", "manifests"].into_iter().filter_map(|field| document.get(field)?.as_array()).flatten();
    single.chain(listed).filter_map(|part| part.get("digest")?.as_str()?.parse().ok()).collect()
}
