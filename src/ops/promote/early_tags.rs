//! Reads the tags of a promotion while its image is judged, which saves round trips.

use futures_util::FutureExt as _;
use futures_util::future::{join, try_join};
use quorate_clients::registry::RawManifest;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::policy::TagKind;

use super::current_tags::EarlyTags;
use super::run::{PromotionEarlyEnd, PromotionRun};

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Attempt {
    /// It expects an approval, and begins the reads that follow one.
    First,
    /// An earlier attempt has found no approval, or the caller is only a preview.
    Later,
}

impl PromotionRun<'_> {
    /// The result of `judge`, and the tags that it probably leads to. Without `--wait`, a refusal does not wait for them.
    pub(super) async fn read_tags_during<T>(
        &self,
        judge: impl Future<Output = Result<T, PromotionEarlyEnd>>,
        image: &RawManifest,
        attempt: Attempt,
    ) -> Result<(T, Option<EarlyTags>), PromotionEarlyEnd> {
        let tags = self.list_expected_tags(attempt);
        if tags.is_empty() {
            return Ok((judge.await?, None));
        }

        let pauses = self.context.registry.count_pauses();
        let read = Box::pin(self.fetch_tag_targets_and_tag_list(image.clone(), &tags));
        let (judged, fetched): (_, Result<_, Error>) = if self.request.wait.is_some() {
            // A later attempt would repeat each download that is cut off (invariant 27).
            let (judged, fetched) = join(judge, read).await;
            (judged?, fetched)
        } else {
            try_join(judge, read.map(Ok)).await?
        };

        // During a pause of the registry, another job may have moved the tags.
        let is_outdated = fetched.is_ok() && self.context.registry.count_pauses() != pauses;
        Ok((judged, (!is_outdated).then_some(EarlyTags { tags, fetched })))
    }

    fn list_expected_tags(&self, attempt: Attempt) -> Vec<(Tag, TagKind)> {
        if attempt == Attempt::Later && self.request.wait.is_some() {
            return Vec::new();
        }
        if attempt == Attempt::Later || !self.named_tags.is_empty() {
            return self.named_tags.clone();
        }

        let rules = self.context.policy.rules_for_repository(self.request.destination());
        let ([rule], Some(git_ref)) = (&rules[..], &self.request.git_ref) else { return Vec::new() };
        let add_kind = |tag| rule.find_tag_kind(&tag).map(|kind| (tag, kind));
        rule.guess_release_tags(git_ref).into_iter().filter_map(add_kind).collect()
    }
}
