//! After a refusal: the releases on which tags such as `latest` stay. Only the report needs them.

use std::time::Duration;

use futures_util::future::join_all;
use quorate_types::oci::Tag;
use quorate_verify::policy::{ImageRule, ReleaseExpectations, TagKind, Verdict};

use super::run::PromotionRun;

/// A refusal is reported without the tags if they take longer to read.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(5);

impl PromotionRun<'_> {
    /// The mutable tags of the request, or else of the policy, with the verdicts on their images.
    pub(super) async fn read_unmoved_tags(&self) -> Vec<(Tag, Verdict)> {
        let mut tags = self.named_tags.clone();
        if tags.is_empty() {
            let rules = self.context.policy.rules_for_repository(self.request.destination());
            let tag_rules = rules.into_iter().flat_map(ImageRule::tag_rules);
            tags.extend(tag_rules.filter_map(|rule| Some((rule.derive_tag(None)?, rule.kind))));
        }
        tags.retain(|(_, kind)| *kind != TagKind::Immutable);

        let reads = join_all(tags.into_iter().map(|(tag, _)| self.read_unmoved_tag(tag)));
        let found = self.request.interrupt.run_with_grace_period(Duration::ZERO, reads).await;
        found.into_iter().flatten().flatten().collect()
    }

    /// `None` if the tag does not exist, or cannot be read. The report then makes no statement about it.
    async fn read_unmoved_tag(&self, tag: Tag) -> Option<(Tag, Verdict)> {
        let context = self.context.with_deadline(READ_TIMEOUT.min(self.request.step_timeout));
        let repository = self.request.destination();
        let image = context.registry.fetch_manifest(&repository.at_tag(tag.clone())).await.ok()??;

        let expected = ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
        let checked = Box::pin(context.fetch_and_judge(repository.into(), image, &expected)).await.ok()?;
        if checked.verdict.vote_outlook().is_none() {
            return Some((tag, checked.verdict));
        }

        // A tag such as `staging` only needs the quorum of its own environment.
        let for_tag = context.decide(&checked.gathered, &ReleaseExpectations::for_tagged_release(&tag));
        let has_own_quorum = for_tag.approval().is_some_and(|approval| {
            checked.verdict.platforms.iter().all(|row| row.have >= approval.quorum().get() as usize)
        });
        Some((tag, if has_own_quorum { for_tag } else { checked.verdict }))
    }
}
