//! The marks of rollbacks. A mark is replaced, and never deleted, because many registries cannot delete a tag.

use quorate_types::error::Error;
use quorate_types::limits::MAX_ROLLBACK_MARK_BYTES;
use quorate_types::oci::Repository;
use quorate_verify::policy::plan::rollback_mark::{BoundTags, PlatformImages};

use crate::registry::Registry;
use crate::registry::transport::request::HttpCaches;

impl Registry {
    /// The tags that a rollback keeps away from these images. Most releases have no mark, and a HEAD request counts as no pull.
    pub async fn fetch_rollback_mark(
        &self,
        repository: &Repository,
        images: &PlatformImages,
    ) -> Result<BoundTags, Error> {
        let Some(tag) = images.to_mark_tag() else { return Ok(BoundTags::NONE) };
        let tagged = repository.at_tag(tag);
        let Some(digest) = self.fetch_current_digest(&tagged).await? else { return Ok(BoundTags::NONE) };

        let stored = self
            .fetch_manifest_up_to(&repository.at_digest(digest), MAX_ROLLBACK_MARK_BYTES, HttpCaches::Allow)
            .await?;
        let Some(stored) = stored else { return Ok(BoundTags::NONE) };
        images.parse_mark(stored.bytes).ok_or_else(|| {
            Error::undecided(format!("`{tagged}` is no mark of a rollback"))
                .hint("if the release is good, `promote` with `--allow-rollback` replaces that manifest")
        })
    }

    /// Replaces the mark, and reads it back.
    pub async fn store_rollback_mark(
        &self,
        repository: &Repository,
        images: &PlatformImages,
        tags: &BoundTags,
    ) -> Result<(), Error> {
        let (tag, mark) = (images.to_mark_tag().zip(images.to_mark(tags)))
            .ok_or_else(|| Error::undecided("the release has no image that a mark could list"))?;
        Ok(self.replace_tagged_artifact(repository, &tag, &mark).await?)
    }
}
