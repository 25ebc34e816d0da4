//! The referrers API (distribution-spec, "Listing Referrers").

use oci_client::errors::OciErrorCode;
use quorate_system::sync::lock;
use quorate_types::limits::{MAX_MANIFEST_BYTES, MAX_REFERRERS};
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::{Descriptor, Digest, Repository, media_type};
use reqwest::Method;
use serde_json::Value;

use super::pages::Pagination;
use crate::registry::Registry;
use crate::registry::error::RegistryError;
use crate::registry::transport::host::{Access, RegistryHost};
use crate::registry::transport::request::{FollowRedirects, HttpCaches, RegistryRequest};
use crate::registry::transport::response::{Presence, RegistryResponse};

/// The response of the referrers API.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Referrers {
    /// All manifests that refer to the subject, from all pages and of every type.
    Listed(Vec<Descriptor>),
    /// The registry does not have this API.
    Unsupported,
}

impl Registry {
    /// Lists the manifests whose `subject` is `digest`.
    ///
    /// A registry without the API returns 303, 400, 404, 405, 406, 501 or an HTML page. Any other failure is an error,
    /// never an empty list.
    pub async fn fetch_referrers(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Result<Referrers, RegistryError> {
        match self.snapshot() {
            Some(snapshot) => Box::pin(snapshot.fetch_referrers(self, repository, digest)).await,
            None => self.request_referrers(repository, digest).await,
        }
    }

    pub(in crate::registry) async fn request_referrers(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Result<Referrers, RegistryError> {
        let repository = &*self.locate_reads(repository);
        let host = self.host_for(repository)?;
        let path = repository.path();
        if host.lacks_referrers_api(path, digest) {
            return Ok(Referrers::Unsupported);
        }

        let list_name = format!("referrers of {repository}@{digest}");
        let request = new_referrers_request(&host, path, digest)?;
        let mut pages = Pagination::new(request, list_name.clone());
        let mut listed = Vec::new();
        while let Some(request) = pages.next_request()? {
            let request_line = request.request_line(&host);
            let response = self.send(&host, request).await?;
            if pages.is_first_page() && means_no_referrers_api(&response) {
                let has_seen_subject = self.has_seen_manifest(&repository.at_digest(digest));
                let may_lack_subject =
                    is_about_subject(&response) && !is_ghcr_without_api(&host.name, has_seen_subject);
                host.remember_no_referrers_api(path, may_lack_subject.then_some(digest));
                return Ok(Referrers::Unsupported);
            }
            if response.presence != Presence::Found {
                return Err(self.error_for_response(&host, path, request_line, &response).await);
            }

            pages.follow_next_link(&response, &request_line)?;
            self.count_held_bytes(&response.body)?;
            let entries = parse_index_entries(&response.body)
                .map_err(|problem| RegistryError::Malformed { request_line, problem })?;
            listed.extend(entries);
            if listed.len() > MAX_REFERRERS {
                return Err(RegistryError::TooMany { what: list_name, limit: MAX_REFERRERS });
            }
        }

        Ok(Referrers::Listed(listed))
    }

    /// Lets the next reads ask for the referrers API again. A repository may have been created since, or a registry upgraded.
    pub fn forget_missing_referrers_apis(&self) {
        for host in lock(&self.shared.hosts).values() {
            host.forget_missing_referrers_api();
        }
    }

    /// Whether the referrers API exists and lists nothing, for a subject that may not exist yet. Any other answer tells
    /// nothing: a new repository also returns 404.
    pub async fn lists_no_referrers(&self, repository: &Repository, digest: Digest) -> bool {
        let Ok(host) = self.host_for(repository) else { return false };
        let Ok(request) = new_referrers_request(&host, repository.path(), digest) else { return false };
        let Ok(response) = self.send(&host, RegistryRequest { may_retry: false, ..request }).await else {
            return false;
        };

        response.presence == Presence::Found
            && parse_index_entries(&response.body).is_ok_and(|entries| entries.is_empty())
    }
}

fn new_referrers_request(
    host: &RegistryHost,
    path: &str,
    digest: Digest,
) -> Result<RegistryRequest, RegistryError> {
    Ok(RegistryRequest {
        accept: Some(media_type::INDEX),
        max_response_bytes: MAX_MANIFEST_BYTES,
        redirects: FollowRedirects::SameList,
        caches: HttpCaches::Bypass,
        is_optional_api: true,
        ..host.new_request(Method::GET, path, &format!("referrers/{digest}"), Access::Pull)?
    })
}

fn means_no_referrers_api(response: &RegistryResponse) -> bool {
    match response.presence {
        Presence::Absent(_) => true,
        Presence::Found => response.content_type().as_deref() == Some("text/html") || response.is_html(),
        // Older versions of Artifactory return 406 (<https://github.com/google/go-containerregistry/issues/1962>).
        // GHCR returns 404 or 303 (<https://github.com/NVIDIA/aicr/issues/1957>).
        Presence::Unknown => matches!(response.status.as_u16(), 303 | 400 | 405 | 406 | 501),
    }
}

/// Whether the registry has only reported that the subject or its repository is absent. It may list other subjects.
fn is_about_subject(response: &RegistryResponse) -> bool {
    // Quay returns 400 for an absent subject.
    response.status == 400
        || response
            .error_codes()
            .iter()
            .any(|code| matches!(code, OciErrorCode::NameUnknown | OciErrorCode::ManifestUnknown))
}

/// GHCR has no such API, and returns `MANIFEST_UNKNOWN` also for an image that it has. Another registry may have just deleted
/// the image, and taking its API for missing would hide the votes and dissents of all other images.
fn is_ghcr_without_api(host: &str, has_seen_subject: bool) -> bool {
    host == "ghcr.io" && has_seen_subject
}

/// The entries of an index.
///
/// They only tell where to look, so unknown fields are ignored, and entries without a usable digest are
/// skipped.
///
/// # Errors
/// The reason as text, when the document is not an index.
pub(in crate::registry) fn parse_index_entries(list: &[u8]) -> Result<Vec<Descriptor>, String> {
    let list = parse_strict(list, &JsonShape::Any).map_err(|error| error.to_string())?;
    let list = list.as_object().ok_or("it is not a list of manifests")?;
    match list.get("manifests") {
        Some(Value::Array(entries)) => Ok(entries.iter().filter_map(parse_index_entry).collect()),
        Some(Value::Null) => Ok(Vec::new()),
        // Harbor 2.8 to 2.10 return `{}` for an image that they do not have
        // (<https://github.com/goharbor/harbor/blob/22b249cc8dfd/src/server/registry/referrers.go>).
        None if list.is_empty() => Ok(Vec::new()),
        _ => Err("it contains no `manifests`".to_owned()),
    }
}

/// The bytes that an entry of a list takes in memory.
pub(in crate::registry) fn estimate_entry_memory(entry: &Descriptor) -> usize {
    let annotations =
        entry.annotations.iter().map(|(key, value)| key.len() + value.len() + 2 * size_of::<String>());
    let types = entry.media_type.len() + entry.artifact_type.as_ref().map_or(0, String::len);
    size_of::<Descriptor>() + types + annotations.sum::<usize>()
}

fn parse_index_entry(entry: &Value) -> Option<Descriptor> {
    let text = |key: &str| entry.get(key).and_then(Value::as_str);
    let annotations = entry.get("annotations").and_then(Value::as_object);
    let annotations = annotations.into_iter().flatten();

    Some(Descriptor {
        media_type: text("mediaType").unwrap_or(media_type::MANIFEST).to_owned(),
        digest: text("digest")?.parse().ok()?,
        size: entry.get("size").and_then(Value::as_u64).unwrap_or_default(),
        platform: None,
        artifact_type: text("artifactType").map(str::to_owned),
        annotations: annotations.filter_map(|(k, v)| Some((k.clone(), v.as_str()?.to_owned()))).collect(),
        data: None,
        has_urls: false,
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_an_image_that_ghcr_has_shows_that_the_api_is_missing() {
        assert!(is_ghcr_without_api("ghcr.io", true));
        assert!(!is_ghcr_without_api("ghcr.io", false) && !is_ghcr_without_api("quay.io", true));
    }

    #[test]
    fn lists_of_all_known_registries_are_read() {
        let digest = Digest::of(b"x");
        let read = |list: Value| parse_index_entries(list.to_string().as_bytes());
        let bare = json!({"mediaType": media_type::MANIFEST, "digest": digest, "size": 7});
        let one = read(json!({"schemaVersion": 2, "manifests": [bare]})).unwrap().remove(0);
        assert_eq!((one.digest, one.size, one.annotations.len()), (digest, 7, 0));
        let with = |key: &str, value: Value| {
            let mut entry = bare.clone();
            entry[key] = value;
            read(json!({"manifests": [entry], "next": null, "annotations": null})).unwrap()
        };
        for (key, value) in [
            ("annotations", Value::Null),
            ("annotations", json!({"count": 1})),
            ("artifactType", Value::Null),
            ("platform", json!({"architecture": "", "os": ""})),
            ("createdAt", json!("2026-01-01")),
            ("urls", Value::Null),
            ("data", Value::Null),
        ] {
            assert_eq!(with(key, value.clone()), std::slice::from_ref(&one), "{key}: {value}");
        }
        assert_eq!(with("annotations", json!({"a": "b"}))[0].annotations["a"], "b");
        // An entry without a usable digest is skipped.
        assert_eq!(with("digest", json!("sha512:00")), []);
        for none in [json!({"manifests": null}), json!({"manifests": []}), json!({})] {
            assert_eq!(read(none.clone()), Ok(Vec::new()), "{none}");
        }
        for bad in [json!([]), json!({"manifests": "x"}), json!({"layers": []}), json!(null)] {
            assert!(read(bad.clone()).is_err(), "{bad}");
        }
        assert!(parse_index_entries(b"<html>").is_err() && parse_index_entries(b"").is_err());
    }
}
