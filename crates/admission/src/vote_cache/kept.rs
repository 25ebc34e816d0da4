//! The kept votes and tags that decide while a registry cannot be read.
//!
//! The kept digest of a tag is the digest with which a Pod last started: nodes have that image, and may lack the image
//! that the tag names in the registry. Admission records it, and the refresh corrects it if that Pod does not run. Its
//! time is that start or correction, or the last refresh that could read the tag.

use std::sync::Arc;

use jiff::Timestamp;
use quorate_cluster::kept::KeptVotes;
use quorate_judge::image_parts::verify_image_parts;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, Tag, TagOrDigest};

use super::memory::{CachedImage, ReadCompleteness, RulesGeneration, VoteSource};
use super::{READ_TIMEOUT, VoteCache};
use crate::rules::AdmissionRules;

impl VoteCache {
    /// The kept votes on an image, unless they are too old for an outage.
    pub(super) fn find_kept_votes(
        &self,
        generation: &RulesGeneration,
        image: &Reference,
    ) -> Option<Arc<CachedImage>> {
        let image = self.resolve_kept(&generation.rules, image)?;
        let kept = self.find_in_memory(generation, &image).or_else(|| {
            let loaded = self.load_from_folder(&generation.rules, &image)?;
            generation.lock_memory().insert_image(&loaded);
            Some(loaded)
        })?;
        self.is_within_stale(&generation.rules, &image, &kept.source).then_some(kept)
    }

    /// The kept votes on an image, whatever their age is. This leaves the memory to requests.
    pub(crate) fn peek_kept_votes(
        &self,
        generation: &RulesGeneration,
        image: &Reference,
    ) -> Option<Arc<CachedImage>> {
        self.find_in_memory(generation, image).or_else(|| self.load_from_folder(&generation.rules, image))
    }

    /// The votes of a recent approval, after they have left the memory. They are as fresh as that approval.
    pub(super) fn reload_approved_votes(
        &self,
        generation: &RulesGeneration,
        image: &Reference,
        name: &ImageName,
    ) -> Option<Arc<CachedImage>> {
        let source = generation.lock_memory().find_approval(image, name)?;
        let mut loaded = self.load_from_folder(&generation.rules, image)?;
        Arc::get_mut(&mut loaded)?.source = source;

        let is_same = self.has_all_kept_votes(&loaded) && loaded.is_approved_as(&generation.rules, name);
        is_same.then_some(loaded)
    }

    /// Whether the votes on an image, which is given by digest, are recent enough for an outage.
    pub(super) fn is_within_stale(
        &self,
        rules: &AdmissionRules,
        image: &Reference,
        source: &VoteSource,
    ) -> bool {
        // The refresh or another replica may have read the same votes later.
        let last_read = self.folder.last_read(image).unwrap_or(Timestamp::MIN);
        rules.is_usable_in_outage(source.last_complete_read.max(last_read))
    }

    /// Verifies the votes in the file of an image, which is given by digest.
    fn load_from_folder(&self, rules: &AdmissionRules, image: &Reference) -> Option<Arc<CachedImage>> {
        let revision = self.folder.votes_revision(image);
        let KeptVotes { header, parts } = self.folder.get(image)?;
        let gathered =
            verify_image_parts(&image.repository, &parts, Vec::new(), &rules.policy, &rules.trusts);

        let completeness = ReadCompleteness::Complete;
        let source =
            VoteSource { read_at: None, completeness, last_complete_read: header.answered, revision };
        Some(CachedImage::new(gathered, &parts, source))
    }

    /// The error after an access failure, if the kept votes of an image, or the kept digest of a tag, are too old.
    pub(super) fn explain_expired_votes(&self, image: &Reference, failure: &Error) -> Option<Error> {
        let read_at = self.folder.last_read(image).filter(|time| *time > Timestamp::UNIX_EPOCH)?;
        let failure = failure.to_string_with_causes();
        Some(Error::outage(format!(
            "{failure}, and the kept votes of {read_at:.0} are too old; a higher `stale` in the cluster file accepts them"
        )))
    }

    /// The image by its digest, which for a tag is its kept digest, unless that is too old for an outage.
    pub(crate) fn resolve_kept(&self, rules: &AdmissionRules, image: &Reference) -> Option<Reference> {
        let TagOrDigest::Tag(_) = image.target else { return Some(image.clone()) };
        let (digest, time) = self.folder.find_tag_digest(image)?;
        rules.is_usable_in_outage(time).then(|| image.repository.at_digest(digest))
    }

    /// Like [`Self::keep_tag`], for an exempt image with which a Pod has started before its votes were read.
    pub(crate) fn keep_tag_after_read(
        self: &Arc<Self>,
        generation: &Arc<RulesGeneration>,
        tag: Tag,
        image: Reference,
    ) {
        let time = clock::now();
        let name = ImageName { reference: image, pinned_tag: Some(tag.clone()) };
        if self.folder.file_summary(&name.reference).is_some() {
            return;
        }
        let Some(read) = self.read_in_background(generation, &name) else { return };

        let cache = self.clone();
        let rules = generation.rules.clone();
        tokio::spawn(async move {
            read.wait_until(tokio::time::Instant::now() + READ_TIMEOUT).await;
            cache.keep_tag(&rules, &tag, &name.reference, time).await;
        });
    }

    /// Makes `image` the kept digest of a tag, if the image has kept votes. A digest with a later `time` stays.
    pub(crate) async fn keep_tag(
        &self,
        rules: &AdmissionRules,
        tag: &Tag,
        image: &Reference,
        time: Timestamp,
    ) {
        let is_kept = || {
            let kept = self.folder.find_tag_digest(&image.repository.at_tag(tag.clone()));
            kept.is_some_and(|(digest, kept_at)| {
                image.target == TagOrDigest::Digest(digest) && rules.is_recent(kept_at)
            })
        };
        if is_kept() || self.folder.file_summary(image).is_none() {
            return;
        }

        // Many Pods with this tag may start at once.
        let _turn = self.tag_write.lock().await;
        if is_kept() {
            return;
        }

        let folder = self.folder.clone();
        let image = image.clone();
        let tag = tag.clone();
        if let Ok(Err(error)) = tokio::task::spawn_blocking(move || folder.add_tag(&image, tag, time)).await {
            self.report_storage_error(error);
        }
    }
}
