//! The requests that set or delete a tag, and their retries.
//!
//! Registries have no conditional write, and another job may write the tag during a pause. So each write states what its
//! caller has read. After any failure or pause of that registry, the tag is compared with that before each attempt.

use std::future::ready;

use quorate_system::interrupt::Interrupt;
use quorate_types::oci::{Digest, Repository, Tag};

use super::manifest::is_unknown_blob;
use crate::registry::Registry;
use crate::registry::error::{RegistryError, RequestLine};

/// The state in which a writer has found a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SeenTag {
    At(Digest),
    Absent,
    /// The write may replace any manifest.
    Unread,
}

impl SeenTag {
    /// The state after a successful read.
    pub fn from_read(found: Option<Digest>) -> Self {
        found.map_or(Self::Absent, Self::At)
    }

    /// Whether another client has changed the tag, which now points to `current`.
    pub(super) fn is_outdated_by(self, current: Option<Digest>) -> bool {
        self != Self::Unread && self != Self::from_read(current)
    }
}

/// A manifest, and the tag that is to name it.
#[derive(Clone, Copy)]
pub(in crate::registry) struct TagPutRequest<'a> {
    pub(in crate::registry) repository: &'a Repository,
    pub(in crate::registry) tag: &'a Tag,
    pub(in crate::registry) seen: SeenTag,
    pub(in crate::registry) media_type: &'a str,
    pub(in crate::registry) bytes: &'a [u8],
}

/// A write or deletion of a tag.
#[derive(Clone, Copy)]
struct TagChange<'a> {
    repository: &'a Repository,
    tag: &'a Tag,
    seen: SeenTag,
    /// The media type and the bytes of the new manifest. `None` deletes the tag.
    manifest: Option<(&'a str, &'a [u8])>,
}

/// Why a tag was not set or deleted.
#[derive(Debug)]
pub(in crate::registry) enum TagPutError {
    /// Another client has changed the tag. It was left alone.
    Changed {
        current: Option<Digest>,
        /// Whether an attempt was sent before, and has ended with `failure`.
        was_sent: bool,
        failure: RegistryError,
    },
    Failed(RegistryError),
}

impl TagPutError {
    /// The error of the last request.
    pub(in crate::registry) fn into_failure(self) -> RegistryError {
        let (Self::Changed { failure, .. } | Self::Failed(failure)) = self;
        failure
    }
}

impl Registry {
    /// Sets a tag, unless it is known to differ from what the caller has seen.
    pub(in crate::registry) async fn put_tag(&self, write: TagPutRequest<'_>) -> Result<(), TagPutError> {
        self.put_confirmed_tag(write, &Interrupt::default(), || ready(Ok(false))).await
    }

    /// Like [`Self::put_tag`], but no retry begins after an interrupt, and `confirm` can stop each attempt. It returns whether
    /// it has taken time, after which the tag is read again.
    pub(in crate::registry) async fn put_confirmed_tag<
        E: From<TagPutError>,
        Check: Future<Output = Result<bool, E>>,
    >(
        &self,
        TagPutRequest { repository, tag, seen, media_type, bytes }: TagPutRequest<'_>,
        interrupt: &Interrupt,
        confirm: impl Fn() -> Check,
    ) -> Result<(), E> {
        let change = TagChange { repository, tag, seen, manifest: Some((media_type, bytes)) };
        self.change_tag(change, interrupt, confirm).await
    }

    /// Deletes a tag, unless it is known to point to another manifest than `seen`.
    pub(super) async fn delete_tag(
        &self,
        repository: &Repository,
        tag: &Tag,
        seen: Digest,
    ) -> Result<(), TagPutError> {
        let change = TagChange { repository, tag, seen: SeenTag::At(seen), manifest: None };
        self.change_tag(change, &Interrupt::default(), || ready(Ok(false))).await
    }

    /// Whether a write needs a new read of its tag, because another job may have had the time to change the tag.
    pub(in crate::registry) fn needs_new_read(&self, repository: &Repository, seen: SeenTag) -> bool {
        seen != SeenTag::Unread && self.host_for(repository).is_ok_and(|host| host.count_pauses() > 0)
    }

    /// A client for one attempt to write a tag. Even its request for a token is not repeated, because that pause would lie
    /// between the read and the write.
    pub(in crate::registry) fn without_retries(&self) -> Self {
        Self { skips_retries: true, ..self.clone() }
    }

    async fn change_tag<E: From<TagPutError>, Check: Future<Output = Result<bool, E>>>(
        &self,
        change: TagChange<'_>,
        interrupt: &Interrupt,
        confirm: impl Fn() -> Check,
    ) -> Result<(), E> {
        let TagChange { repository, tag, seen, manifest } = change;
        let bytes = manifest.map(|(_, bytes)| bytes);
        let fail = |error: RegistryError| E::from(TagPutError::Failed(error));

        let mut backoff = self.new_backoff();
        let mut last_failure = None;
        loop {
            // A failed attempt may also have succeeded.
            let mut needs_read =
                confirm().await? || last_failure.is_some() || self.needs_new_read(repository, seen);
            while needs_read {
                let current = match self.fetch_digest_before_write(repository, tag).await {
                    Ok(current) => current,
                    Err(error) => return Err(fail(error.or_earlier_failure(last_failure))),
                };
                if current == bytes.map(Digest::of) {
                    return Ok(());
                }
                if seen.is_outdated_by(current) {
                    let was_sent = last_failure.is_some();
                    let failure = last_failure.unwrap_or_else(|| other_writer_error(repository, tag));
                    return Err(TagPutError::Changed { current, was_sent, failure }.into());
                }
                // That read may have paused too.
                needs_read = confirm().await?;
            }
            if let Some(failure) = last_failure.take_if(|_| interrupt.is_interrupted()) {
                return Err(fail(failure));
            }

            let failure = match self.send_tag_change(change).await {
                Ok(()) => return Ok(()),
                Err(error) if error.is_transient() || is_unknown_blob(&error) => error,
                Err(error) => return Err(fail(error.or_earlier_failure(last_failure))),
            };

            let host = self.host_for(repository).map_err(fail)?;
            host.record_pause();
            let failure = failure.after_attempts(backoff.attempt_number());
            let advice = self.advise_on_manifest_write(repository, bytes.unwrap_or_default(), &failure);
            if !backoff.wait_for_retry(advice).await {
                return Err(fail(failure));
            }
            host.record_pause();
            last_failure = Some(failure);
        }
    }

    async fn send_tag_change(&self, change: TagChange<'_>) -> Result<(), RegistryError> {
        let TagChange { repository, tag, manifest, .. } = change;
        let registry = self.without_retries();
        match manifest {
            Some((media_type, bytes)) => {
                registry.put_manifest(repository, tag.as_str(), media_type, bytes, false).await.map(drop)
            }
            None => Box::pin(registry.send_deletion(&repository.at_tag(tag.clone()))).await.map(drop),
        }
    }

    /// The digest that a write of the tag would replace.
    pub(in crate::registry) async fn fetch_digest_before_write(
        &self,
        repository: &Repository,
        tag: &Tag,
    ) -> Result<Option<Digest>, RegistryError> {
        let found = Box::pin(self.fetch_tag_or_late_write(&repository.at_tag(tag.clone()))).await?;
        Ok(found.map(|fetched| fetched.digest))
    }
}

pub(in crate::registry) fn other_writer_error(repository: &Repository, tag: &Tag) -> RegistryError {
    let url = format!("{repository}:{tag}");
    let request_line = RequestLine {
        method: "GET".into(),
        url: url.into(),
        host: repository.host().into(),
        redirect_origin: None,
    };
    let problem = "the tag names an unexpected manifest; another client writes it too".to_owned();
    RegistryError::Malformed { request_line, problem }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use quorate_bed::{CannedResponse, Fault, FaultAction, Registry as Bed, RegistryOptions};
    use quorate_types::oci::media_type;

    use super::*;
    use crate::registry::RegistryClientOptions;

    /// These tests are here because `put_tag` is not public.
    struct TagWriteFixture {
        bed: Bed,
        registry: Registry,
        repository: Repository,
        one: Vec<u8>,
        two: Vec<u8>,
    }

    fn start_fixture() -> TagWriteFixture {
        crate::install_crypto_providers().unwrap();
        let bed = Bed::start(RegistryOptions::default());
        let repository: Repository = format!("{}/acme/app", bed.host()).parse().unwrap();
        let registry = Registry::new(RegistryClientOptions {
            deadline: Duration::from_secs(20),
            ..RegistryClientOptions::default()
        })
        .unwrap();
        let index = |name: &str| {
            format!(
                r#"{{"schemaVersion":2,"mediaType":"{}","manifests":[],"annotations":{{"a":"{name}"}}}}"#,
                media_type::INDEX
            )
            .into_bytes()
        };
        TagWriteFixture { bed, registry, repository, one: index("one"), two: index("two") }
    }

    fn latest_tag() -> Tag {
        "latest".parse().unwrap()
    }

    impl TagWriteFixture {
        async fn put_latest(&self, bytes: &[u8]) -> Result<(), RegistryError> {
            self.put_latest_after(SeenTag::Unread, bytes).await.map_err(TagPutError::into_failure)
        }

        async fn put_latest_after(&self, seen: SeenTag, bytes: &[u8]) -> Result<(), TagPutError> {
            let write = TagPutRequest {
                repository: &self.repository,
                tag: &latest_tag(),
                seen,
                media_type: media_type::INDEX,
                bytes,
            };
            self.registry.put_tag(write).await
        }

        async fn fetch_latest(&self) -> Option<Vec<u8>> {
            let reference = self.repository.at_tag(latest_tag());
            let found = self.registry.fetch_current_manifest(&reference).await.unwrap();
            found.map(|raw| raw.bytes)
        }

        fn request_methods(&self) -> Vec<String> {
            self.bed.requests().into_iter().map(|r| r.method).collect()
        }
    }

    #[tokio::test]
    async fn a_tag_write_is_one_request() {
        let fixture = start_fixture();
        fixture.put_latest_after(SeenTag::Absent, &fixture.one).await.unwrap();
        assert_eq!(fixture.request_methods(), ["PUT"]);
        assert_eq!(fixture.fetch_latest().await.unwrap(), fixture.one);
    }

    #[tokio::test]
    async fn a_retry_only_replaces_the_manifest_that_its_caller_has_read() {
        let TagWriteFixture { one, two, .. } = start_fixture();
        for (seen, expected) in [
            (SeenTag::Absent, &one),
            (SeenTag::At(Digest::of(b"earlier")), &one),
            (SeenTag::At(Digest::of(&one)), &two),
            (SeenTag::Unread, &two),
        ] {
            let fixture = start_fixture();
            fixture.put_latest(&fixture.one).await.unwrap();
            fixture.bed.add_fault(Fault::status(429).method("PUT").times(1));

            let result = fixture.put_latest_after(seen, &fixture.two).await;

            assert_eq!(
                matches!(result, Err(TagPutError::Changed { was_sent: true, .. })),
                *expected == fixture.one,
                "{seen:?}"
            );
            assert_eq!(fixture.fetch_latest().await.as_ref(), Some(expected), "{seen:?}");
        }
    }

    #[tokio::test]
    async fn after_a_pause_a_tag_is_read_before_its_first_write() {
        let late_part = CannedResponse::registry_error(400, "MANIFEST_BLOB_UNKNOWN");
        for response in [CannedResponse::status(429), late_part] {
            let fixture = start_fixture();
            fixture.put_latest(&fixture.one).await.unwrap();
            fixture.bed.add_fault(Fault::new(FaultAction::Status(response)).times(1));
            fixture
                .registry
                .push_manifest(&fixture.repository, media_type::INDEX, &fixture.two)
                .await
                .unwrap();
            fixture.bed.clear_requests();

            let outdated = fixture.put_latest_after(SeenTag::Absent, &fixture.two).await;
            assert!(matches!(outdated, Err(TagPutError::Changed { was_sent: false, .. })), "{outdated:?}");
            assert_eq!(fixture.request_methods(), ["GET"]);

            fixture.put_latest_after(SeenTag::At(Digest::of(&fixture.one)), &fixture.two).await.unwrap();
            assert_eq!(fixture.request_methods(), ["GET", "GET", "PUT"]);
        }
    }

    #[tokio::test]
    async fn a_push_is_retried_while_a_blob_is_unknown() {
        let fixture = start_fixture();
        let body = r#"{"errors":[{"code":"MANIFEST_BLOB_UNKNOWN","message":"blob unknown to registry"}]}"#;
        let unknown = || FaultAction::Status(CannedResponse::status(404).body("application/json", body));
        fixture.bed.add_fault(Fault::new(unknown()).method("PUT").times(1));
        fixture.put_latest(&fixture.one).await.unwrap();
        assert_eq!(fixture.request_methods(), ["PUT", "GET", "PUT"]);
        fixture.bed.add_fault(Fault::new(unknown()).method("PUT").times(9));
        assert!(matches!(fixture.put_latest(&fixture.two).await, Err(RegistryError::Refused { .. })));
    }

    #[tokio::test]
    async fn a_successful_write_is_not_repeated() {
        let fixture = start_fixture();
        for action in [
            FaultAction::AfterWriteStatus(CannedResponse::status(500)),
            FaultAction::AfterWriteStatus(CannedResponse::status(429)),
        ] {
            fixture.bed.clear_requests();
            fixture.bed.add_fault(Fault::new(action).method("PUT").times(1));
            fixture.put_latest(&fixture.one).await.unwrap();
            assert_eq!(fixture.request_methods(), ["PUT", "GET"]);
            fixture.put_latest(&fixture.two).await.unwrap();
        }
    }

    #[tokio::test]
    async fn a_failed_write_is_repeated_after_reading_the_tag() {
        let fixture = start_fixture();
        fixture.put_latest(&fixture.one).await.unwrap();
        for action in [FaultAction::Reset, FaultAction::Status(CannedResponse::status(503))] {
            fixture.put_latest(&fixture.one).await.unwrap();
            fixture.bed.clear_requests();
            fixture.bed.add_fault(Fault::new(action).method("PUT").times(1));
            fixture.put_latest(&fixture.two).await.unwrap();
            assert_eq!(fixture.request_methods(), ["PUT", "GET", "PUT"]);
            assert_eq!(fixture.fetch_latest().await.unwrap(), fixture.two);
        }
        fixture.bed.clear_requests();
        let refuse = Fault::new(FaultAction::Status(CannedResponse::status(403)));
        fixture.bed.add_fault(refuse.method("PUT"));
        assert_eq!(fixture.put_latest(&fixture.one).await.unwrap_err().reason(), "registry-denied");
        assert_eq!(fixture.request_methods(), ["PUT"]);
        assert_eq!(fixture.fetch_latest().await.unwrap(), fixture.two);
    }

    #[tokio::test]
    async fn a_write_is_not_repeated_if_the_tag_cannot_be_read() {
        let fixture = start_fixture();
        fixture.put_latest(&fixture.one).await.unwrap();
        fixture.bed.clear_requests();
        for method in ["PUT", "GET"] {
            let fail = Fault::new(FaultAction::Status(CannedResponse::status(500)));
            fixture.bed.add_fault(fail.method(method));
        }
        assert_eq!(fixture.put_latest(&fixture.two).await.unwrap_err().reason(), "registry-server-error");
        let puts = fixture.request_methods().iter().filter(|m| *m == "PUT").count();
        assert_eq!(puts, 1);
    }
}
