//! The reports of builders. No result depends on them (invariant 58), so each request gets one short attempt.

use std::time::Duration;

use quorate_types::limits::MAX_BUILDER_REPORT_BYTES;
use quorate_types::oci::{Manifest, Repository, Tag};

use crate::registry::Registry;
use crate::registry::distribution::tag_requests::SeenTag;
use crate::registry::error::RegistryError;
use crate::registry::tag_writer::AttachmentTag;
use crate::registry::transport::request::HttpCaches;
use crate::registry::transport::response::Presence;

const READ_FAILS_AFTER: Duration = Duration::from_secs(2);
const WRITE_FAILS_AFTER: Duration = Duration::from_secs(10);

impl Registry {
    /// The manifest under the tag of a report. Most of these tags are absent, and a HEAD request counts as no pull.
    pub async fn fetch_builder_report(
        &self,
        repository: &Repository,
        tag: &Tag,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        if self.is_unlisted(repository, tag) {
            return Ok(None);
        }

        let client = self.with_deadline(READ_FAILS_AFTER).without_retries();
        let tagged = repository.at_tag(tag.clone());
        let (response, digest) = client.send_manifest_head(&tagged).await?;
        if matches!(response.presence, Presence::Absent(_)) {
            return Ok(None);
        }

        // A client that asks again finds an unchanged report in its cache.
        let (reference, caches) = match digest {
            Some(digest) => (repository.at_digest(digest), HttpCaches::Allow),
            None => (tagged, HttpCaches::Bypass),
        };
        let fetched = client.fetch_manifest_up_to(&reference, MAX_BUILDER_REPORT_BYTES, caches).await?;
        Ok(fetched.map(|fetched| fetched.bytes))
    }

    /// Replaces a report.
    pub async fn store_builder_report(
        &self,
        repository: &Repository,
        tag: &Tag,
        report: &Manifest,
    ) -> Result<(), RegistryError> {
        let client = self.with_deadline(WRITE_FAILS_AFTER).without_retries();
        let write =
            client.push_attachment(repository, AttachmentTag::new(tag)?, SeenTag::Unread, report, Vec::new());
        write.await.map(drop)
    }
}
