//! Manifests and tags (distribution-spec, "Pulling manifests", "Pushing manifests").

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use bytes::Bytes;
use reqwest::{Method, StatusCode};

use crate::http::retry::Retry;
use crate::interrupt::Interrupt;
use crate::limits::MAX_MANIFEST_BYTES;
use crate::oci::{Digest, Reference, Repository, Tag, TagOrDigest, media_type};

use super::Registry;
use super::error::{Asked, Error, Reply};
use super::host::{Access, Host};
use super::transport::{Answer, Call, Follow, Payload, unexpected};

/// All accepted media types in one header. Some registries only read the first `Accept` header. Others return
/// 404 for manifests that they would have to convert.
pub(super) const ACCEPT: &str = "application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json";

/// A manifest or index with verified digest and media type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RawManifest {
    /// The content, unchanged.
    pub bytes: Vec<u8>,
    /// The digest, computed from the content.
    pub digest: Digest,
    /// The media type in the document. The `Content-Type` header was the same.
    pub media_type: String,
}

/// Manifests that are held in memory, each once.
pub type Held = Mutex<BTreeMap<Digest, Arc<RawManifest>>>;

/// The content of a manifest. Its digest is verified, its media type is not.
#[derive(Clone)]
pub(super) struct Fetched {
    pub(super) bytes: Vec<u8>,
    pub(super) digest: Digest,
    pub(super) content_type: Option<String>,
    asked: Asked,
}

impl Fetched {
    /// Verifies the media type.
    pub(super) fn into_manifest(self) -> Result<RawManifest, Error> {
        let malformed = |why: String| Error::Malformed { asked: self.asked.clone(), why };
        let Some(content_type) = self.content_type.clone() else {
            return Err(malformed("it has no Content-Type".to_owned()));
        };
        if !media_type::is_index(&content_type) && !media_type::is_manifest(&content_type) {
            return Err(malformed(format!(
                "its Content-Type is `{}`, not the type of a manifest or index",
                super::error::shown(&content_type)
            )));
        }
        let media_type =
            media_type::detect_media_type(&self.bytes).map_err(|unclear| malformed(unclear.to_string()))?;
        if media_type != content_type {
            return Err(malformed(format!(
                "Content-Type is `{content_type}`, the document is `{}`",
                super::error::shown(&media_type)
            )));
        }
        Ok(RawManifest { bytes: self.bytes, digest: self.digest, media_type })
    }
}

/// A manifest, and the tag that is to name it.
#[derive(Clone, Copy)]
pub(super) struct TagPutRequest<'a> {
    pub(super) repository: &'a Repository,
    pub(super) tag: &'a Tag,
    pub(super) media_type: &'a str,
    pub(super) bytes: &'a [u8],
}

impl Registry {
    /// Fetches a manifest or index of at most 4 MiB. `Ok(None)` only if the registry returns 404.
    ///
    /// The digest is computed, and compared with the requested digest and with the `Docker-Content-Digest`
    /// header.
    pub async fn manifest(&self, reference: &Reference) -> Result<Option<RawManifest>, Error> {
        self.fetch_manifest(reference, MAX_MANIFEST_BYTES, false)
            .await?
            .map(Fetched::into_manifest)
            .transpose()
    }

    /// Fetches the current manifest of a reference. Caches must ask the registry again.
    pub async fn manifest_now(&self, reference: &Reference) -> Result<Option<RawManifest>, Error> {
        self.fetch_manifest(reference, MAX_MANIFEST_BYTES, true)
            .await?
            .map(Fetched::into_manifest)
            .transpose()
    }

    /// Fetches the current manifest of a reference. If `held` contains the manifest already, it is shared and
    /// takes no more memory.
    pub async fn manifest_once(
        &self,
        reference: &Reference,
        held: &Held,
    ) -> Result<Option<Arc<RawManifest>>, Error> {
        let Some(fetched) = self.fetch_manifest_uncounted(reference, MAX_MANIFEST_BYTES, true).await? else {
            return Ok(None);
        };
        let raw = fetched.into_manifest()?;
        let mut held = held.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(same) = held.get(&raw.digest).filter(|same| same.media_type == raw.media_type) {
            return Ok(Some(same.clone()));
        }
        self.count_held(&raw.bytes)?;
        let raw = Arc::new(raw);
        held.insert(raw.digest, raw.clone());
        Ok(Some(raw))
    }

    /// The current digest of a reference. The manifest is fetched to verify it, and then dropped.
    pub async fn digest_now(&self, reference: &Reference) -> Result<Option<Digest>, Error> {
        let found = self.fetch_manifest_uncounted(reference, MAX_MANIFEST_BYTES, true).await?;
        found.map(|fetched| Ok(fetched.into_manifest()?.digest)).transpose()
    }

    pub(super) async fn fetch_manifest(
        &self,
        reference: &Reference,
        limit: u64,
        fresh: bool,
    ) -> Result<Option<Fetched>, Error> {
        let found = self.fetch_manifest_uncounted(reference, limit, fresh).await?;
        if let Some(fetched) = &found {
            self.count_held(&fetched.bytes)?;
        }
        Ok(found)
    }

    /// Fetches a manifest that the caller does not hold, so it does not count for the memory limit.
    pub(super) async fn fetch_manifest_uncounted(
        &self,
        reference: &Reference,
        limit: u64,
        fresh: bool,
    ) -> Result<Option<Fetched>, Error> {
        if let Some(known) = self.downloaded_manifest(reference, limit).await? {
            return Ok(Some(known));
        }
        self.download_manifest(reference, limit, fresh).await
    }

    /// Fetches a manifest from the registry, even if this run has downloaded it before.
    pub(super) async fn download_manifest(
        &self,
        reference: &Reference,
        limit: u64,
        fresh: bool,
    ) -> Result<Option<Fetched>, Error> {
        let repository = &reference.repository;
        let host = self.host(repository)?;
        let path = repository.path();
        let rest = format!("manifests/{}", reference.target);
        let call = host.call(Method::GET, path, &rest, Access::Pull)?;
        let asked = call.asked(&host);
        let call = Call { accept: Some(ACCEPT), limit, follow: Follow::SameOrigin, fresh, ..call };
        let answer = self.send(&host, call).await?;
        match answer.status {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            _ => return Err(self.refusal(&host, path, asked, &answer).await),
        }
        let found = Digest::of(&answer.body);
        let wanted = match reference.target {
            TagOrDigest::Digest(digest) => Some(digest),
            TagOrDigest::Tag(_) => None,
        };
        let named = named_digest(&answer, &asked)?;
        if let Some(expected) = [wanted, named].into_iter().flatten().find(|expected| *expected != found) {
            return Err(Error::DigestMismatch { asked, expected, found });
        }
        let fetched =
            Fetched { content_type: answer.content_type(), bytes: answer.body, digest: found, asked };
        self.keep_manifest(reference, &fetched);
        Ok(Some(fetched))
    }

    /// Pushes a manifest or index by digest. It retries, because a repeated push does no harm.
    pub async fn push_manifest(
        &self,
        repository: &Repository,
        media_type: &str,
        bytes: &[u8],
    ) -> Result<Digest, Error> {
        let digest = Digest::of(bytes);
        let target = digest.to_string();
        let mut backoff = self.backoff();
        loop {
            match self.put(repository, &target, media_type, bytes, true).await {
                Err(error) if is_unknown_blob(&error) => {
                    if !backoff.wait_for_retry(Retry::Soon).await {
                        return Err(error);
                    }
                }
                // Some registries take no manifest twice.
                Err(Error::Refused { reply: Reply { status: 409, .. }, .. })
                    if self.has(&repository.at_digest(digest)).await? =>
                {
                    return Ok(digest);
                }
                answer => return answer.map(|_| digest),
            }
        }
    }

    /// Pushes a manifest by digest and sets `tags` in the same request (distribution-spec, "Pushing
    /// Manifests", query parameter `tag`).
    ///
    /// Returns the tags that the registry confirms in `OCI-Tag`. Registries that do not support the parameter
    /// ignore it.
    pub(super) async fn push_tagged(
        &self,
        repository: &Repository,
        tags: &[&Tag],
        media_type: &str,
        bytes: &[u8],
    ) -> Result<BTreeSet<Tag>, Error> {
        let query: Vec<String> = tags.iter().map(|tag| format!("tag={tag}")).collect();
        let target = format!("{}?{}", Digest::of(bytes), query.join("&"));
        let answer = self.put(repository, &target, media_type, bytes, false).await?;
        let confirmed = answer.headers.get_all("oci-tag").iter().filter_map(|value| value.to_str().ok());
        let confirmed =
            confirmed.flat_map(|value| value.split(',')).filter_map(|tag| tag.trim().parse().ok());
        Ok(confirmed.filter(|tag| tags.contains(&tag)).collect())
    }

    /// Sets a tag. After a failure, the tag is read before the next attempt: the write may have succeeded, or
    /// another client may have written.
    pub(crate) async fn put_tag(
        &self,
        repository: &Repository,
        tag: &Tag,
        media_type: &str,
        bytes: &[u8],
    ) -> Result<(), Error> {
        let never_interrupted = Interrupt::default();
        let write = TagPutRequest { repository, tag, media_type, bytes };
        self.put_tag_with_retries(OnceLock::new(), write, &never_interrupted).await
    }

    /// Moves a tag from `before` to a new manifest.
    ///
    /// If the tag names another manifest after a failure, another client has moved it, and it is left alone.
    /// After an interrupt, a failed write is not retried.
    pub(super) async fn move_tag(
        &self,
        before: Option<Digest>,
        write: TagPutRequest<'_>,
        interrupt: &Interrupt,
    ) -> Result<(), Error> {
        self.put_tag_with_retries(OnceLock::from(before), write, interrupt).await
    }

    async fn put_tag_with_retries(
        &self,
        before: OnceLock<Option<Digest>>,
        write: TagPutRequest<'_>,
        interrupt: &Interrupt,
    ) -> Result<(), Error> {
        let TagPutRequest { repository, tag, media_type, bytes } = write;
        let target = tag.as_str();
        let reference = repository.at_tag(tag.clone());
        let mut backoff = self.backoff();
        loop {
            let error = match self.put(repository, target, media_type, bytes, false).await {
                Ok(_) => return Ok(()),
                Err(
                    error @ (Error::Unreachable { .. }
                    | Error::Throttled { .. }
                    | Error::Server { .. }
                    | Error::Timeout { whole_run: false, .. }),
                ) => error,
                Err(error) if is_unknown_blob(&error) => error,
                Err(error) => return Err(error),
            };
            if !backoff.wait_for_retry(error.retry_of_write()).await {
                return Err(error);
            }
            let now = self
                .fetch_manifest_uncounted(&reference, MAX_MANIFEST_BYTES, true)
                .await?
                .map(|fetched| fetched.digest);
            if now == Some(Digest::of(bytes)) {
                return Ok(());
            }
            // If the tag changed between two attempts, another client is moving it. After an interrupt, no
            // other write begins.
            if *before.get_or_init(|| now) != now || interrupt.came() {
                return Err(error);
            }
        }
    }

    /// Sends a PUT request for `manifests/<target>`.
    async fn put(
        &self,
        repository: &Repository,
        target: &str,
        media_type: &str,
        bytes: &[u8],
        retry: bool,
    ) -> Result<Answer, Error> {
        let host = self.host(repository)?;
        let path = repository.path();
        let call = host.call(Method::PUT, path, &format!("manifests/{target}"), Access::Push)?;
        let asked = call.asked(&host);
        if bytes.len() as u64 > MAX_MANIFEST_BYTES {
            return Err(Error::TooLarge { what: asked.to_string(), limit: MAX_MANIFEST_BYTES });
        }
        let body = Some((media_type.to_owned(), Payload::Bytes(Bytes::copy_from_slice(bytes))));
        let answer = self.send(&host, Call { body, retry, ..call }).await?;
        if !matches!(answer.status.as_u16(), 200..=202 | 204) {
            return Err(self.refusal(&host, path, asked, &answer).await);
        }
        let found = Digest::of(bytes);
        match named_digest(&answer, &asked)? {
            Some(named) if named != found => {
                Err(Error::DigestMismatch { asked, expected: found, found: named })
            }
            _ => Ok(answer),
        }
    }

    /// The error for a response that is neither a success nor a 404.
    pub(super) async fn refusal(&self, host: &Host, path: &str, asked: Asked, answer: &Answer) -> Error {
        let lookup = if matches!(answer.status.as_u16(), 401 | 403) {
            self.lookup_note(host, path).await
        } else {
            None
        };
        unexpected(asked, host, answer, lookup)
    }
}

/// The digest in the `Docker-Content-Digest` header, if there is one.
pub(super) fn named_digest(answer: &Answer, asked: &Asked) -> Result<Option<Digest>, Error> {
    answer
        .headers
        .get("docker-content-digest")
        .map(|value| {
            value.to_str().ok().and_then(|text| text.parse().ok()).ok_or_else(|| Error::Malformed {
                asked: asked.clone(),
                why: "Docker-Content-Digest is not a SHA-256 digest".to_owned(),
            })
        })
        .transpose()
}

/// Whether the registry does not know a blob of the manifest. This may be temporary: while two clients upload
/// the same blob, distribution does not know it, even if it had it before.
fn is_unknown_blob(error: &Error) -> bool {
    matches!(error, Error::Refused { reply, .. } if reply.text.contains("MANIFEST_BLOB_UNKNOWN"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_bed::{Answer, Fault, FaultAction, Registry as Bed, RegistryOptions};

    use super::*;
    use crate::registry::Options;

    /// These tests are here because `put_tag` is not public.
    struct Case {
        bed: Bed,
        registry: Registry,
        repository: Repository,
        one: Vec<u8>,
        two: Vec<u8>,
    }

    fn case() -> Case {
        crate::init().unwrap();
        let bed = Bed::start(RegistryOptions::default());
        let repository: Repository = format!("{}/acme/app", bed.host()).parse().unwrap();
        let registry =
            Registry::new(Options { deadline: Duration::from_secs(20), ..Options::default() }).unwrap();
        let index = |name: &str| {
            format!(
                r#"{{"schemaVersion":2,"mediaType":"{}","manifests":[],"annotations":{{"a":"{name}"}}}}"#,
                media_type::INDEX
            )
            .into_bytes()
        };
        Case { bed, registry, repository, one: index("one"), two: index("two") }
    }

    fn tag() -> Tag {
        "latest".parse().unwrap()
    }

    impl Case {
        async fn put(&self, bytes: &[u8]) -> Result<(), Error> {
            self.registry.put_tag(&self.repository, &tag(), media_type::INDEX, bytes).await
        }

        async fn now(&self) -> Option<Vec<u8>> {
            let reference = self.repository.at_tag(tag());
            let found = self.registry.manifest_now(&reference).await.unwrap();
            found.map(|raw| raw.bytes)
        }

        fn requests(&self) -> Vec<String> {
            self.bed.log().into_iter().map(|r| r.method).collect()
        }
    }

    #[tokio::test]
    async fn a_tag_write_is_one_request() {
        let case = case();
        case.put(&case.one).await.unwrap();
        assert_eq!(case.requests(), ["PUT"]);
        assert_eq!(case.now().await.unwrap(), case.one);
    }

    #[tokio::test]
    async fn a_push_is_retried_while_a_blob_is_unknown() {
        let case = case();
        let body = r#"{"errors":[{"code":"MANIFEST_BLOB_UNKNOWN","message":"blob unknown to registry"}]}"#;
        let unknown = || FaultAction::Status(Answer::status(404).body("application/json", body));
        case.bed.fault(Fault::new(unknown()).method("PUT").times(1));
        case.put(&case.one).await.unwrap();
        assert_eq!(case.requests(), ["PUT", "GET", "PUT"]);
        case.bed.fault(Fault::new(unknown()).method("PUT").times(9));
        assert!(matches!(case.put(&case.two).await, Err(Error::Refused { .. })));
    }

    #[tokio::test]
    async fn a_successful_write_is_not_repeated() {
        let case = case();
        for action in [
            FaultAction::AfterWriteStatus(Answer::status(500)),
            FaultAction::AfterWriteStatus(Answer::status(429)),
        ] {
            case.bed.clear_log();
            case.bed.fault(Fault::new(action).method("PUT").times(1));
            case.put(&case.one).await.unwrap();
            assert_eq!(case.requests(), ["PUT", "GET"]);
            case.put(&case.two).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_failed_write_is_repeated_after_reading_the_tag() {
        let case = case();
        case.put(&case.one).await.unwrap();
        for action in [FaultAction::Reset, FaultAction::Status(Answer::status(503))] {
            case.put(&case.one).await.unwrap();
            case.bed.clear_log();
            case.bed.fault(Fault::new(action).method("PUT").times(1));
            case.put(&case.two).await.unwrap();
            assert_eq!(case.requests(), ["PUT", "GET", "PUT"]);
            assert_eq!(case.now().await.unwrap(), case.two);
        }
        case.bed.clear_log();
        let refuse = Fault::new(FaultAction::Status(Answer::status(403)));
        case.bed.fault(refuse.method("PUT"));
        assert_eq!(case.put(&case.one).await.unwrap_err().reason(), "registry-denied");
        assert_eq!(case.requests(), ["PUT"]);
        assert_eq!(case.now().await.unwrap(), case.two);
    }

    #[tokio::test]
    async fn a_write_is_not_repeated_if_the_tag_cannot_be_read() {
        let case = case();
        case.put(&case.one).await.unwrap();
        case.bed.clear_log();
        for method in ["PUT", "GET"] {
            let fail = Fault::new(FaultAction::Status(Answer::status(500)));
            case.bed.fault(fail.method(method));
        }
        assert_eq!(case.put(&case.two).await.unwrap_err().reason(), "registry-server-error");
        let puts = case.requests().iter().filter(|m| *m == "PUT").count();
        assert_eq!(puts, 1);
    }
}
