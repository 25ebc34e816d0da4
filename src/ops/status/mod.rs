//! `status`: the state of each release and candidate of a repository. It only reads.

mod judge;
mod keep;
mod next_step;
mod tags;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, StreamExt as _};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use self::judge::ImageStatus;
pub(crate) use self::next_step::suggest_next_step;
use self::tags::{ListedTag, RepositoryTags, TaggedImage};
use super::context::JudgingContext;
use super::log_check::RunLogCache;
use crate::progress;
use crate::report::status::{LeftOut, ReleaseRow, RepositoryStatus, RowTag};

/// Enough to read the releases that are shown by default, and some candidates, in one round.
const MAX_CONCURRENT_IMAGES: usize = 32;

/// The settings of a run of `status`.
pub(crate) struct StatusRun<'a> {
    pub(crate) context: JudgingContext<'a>,
    /// The policy whose effect is previewed.
    pub(crate) new_policy: Option<(&'a Policy, &'a NamedTrusts)>,
    pub(crate) reads_all: bool,
    /// Whether to list the manifests and tags that a clean-up must keep. This needs further requests.
    pub(crate) lists_kept_objects: bool,
    /// The release logs of the policy.
    pub(crate) logs: RunLogCache,
    /// The release logs of the new policy, which can require other witnesses.
    pub(crate) new_logs: RunLogCache,
}

impl StatusRun<'_> {
    pub(crate) async fn read_repository(&self, repository: &Repository) -> RepositoryStatus {
        let mut status = RepositoryStatus {
            repository: repository.clone(),
            exists: true,
            rows: Vec::new(),
            left_out: LeftOut::default(),
            error: None,
        };
        let tags = match self.read_tags(repository).await {
            Ok(Some(tags)) => tags,
            Ok(None) => return RepositoryStatus { exists: false, ..status },
            Err(error) => return RepositoryStatus { error: Some(error), ..status },
        };

        let (selected, left_out) = tags.select_images(self.reads_all);
        status.left_out = left_out;

        let mut targets = BTreeMap::new();
        let mut platform_images = BTreeSet::new();
        for (image, result) in self.judge_images(&tags, &selected).await {
            match result {
                Ok(judged) => {
                    status.rows.extend(judged.rows);
                    status.error = status.error.or(judged.keep_error);
                    targets.extend(judged.tag_targets);
                    platform_images.extend(judged.platform_images);
                }
                Err(error) => status.rows.push(unreadable_row(Some(image.digest), &image.tags, error)),
            }
        }
        for (tag, error) in &tags.unreadable {
            status.rows.push(unreadable_row(None, std::slice::from_ref(tag), error.clone()));
        }

        // The image of one platform is no candidate of its own, whatever its tag is.
        status.rows.retain(|row| {
            row.release_tags().next().is_some()
                || row.digest.is_none_or(|digest| !platform_images.contains(&digest))
        });

        for rows in status.rows.chunk_by_mut(|one, next| one.digest == next.digest) {
            // If releases share an index, `latest` can name a new version before its promotion.
            let is_shared = rows.len() > 1;
            for row in rows
                .iter_mut()
                .filter(|row| row.candidate_tag().is_some() && (is_shared || !row.has_approved_tag()))
            {
                next_step::predict_promotion(row, &tags, &targets);
            }
        }

        // The newest row comes first. Without a time, a candidate is most likely new.
        status.rows.sort_by_cached_key(|row| {
            Reverse((row.sequence.unwrap_or(u64::MAX), row.version().cloned(), row.digest))
        });
        status
    }

    /// Judges many images at a time. An image that exceeds its share of the memory is judged again on its own.
    async fn judge_images<'i>(
        &self,
        tags: &RepositoryTags<'_>,
        images: &'i [TaggedImage],
    ) -> Vec<(&'i TaggedImage, Result<ImageStatus, Error>)> {
        let registry = &self.context.registry;
        let work: Vec<_> = images.iter().map(|image| (image, progress::JUDGING.add_work(1))).collect();
        let attempts = work.into_iter().map(|(image, work)| async move {
            let share = registry.with_memory_share(MAX_CONCURRENT_IMAGES.min(images.len()));
            let result = Box::pin(self.judge_image(&share, tags, image)).await;
            drop(work);
            (image, result, share.is_over_memory_limit())
        });
        let attempts: Vec<_> = stream::iter(attempts).buffer_unordered(MAX_CONCURRENT_IMAGES).collect().await;

        let mut results = Vec::new();
        for (image, mut result, needs_more_memory) in attempts {
            if needs_more_memory {
                result = Box::pin(self.judge_image(&registry.with_memory_share(1), tags, image)).await;
            }
            results.push((image, result));
        }
        results
    }
}

fn unreadable_row(digest: Option<Digest>, tags: &[ListedTag], error: Error) -> ReleaseRow {
    let tags = tags.iter().map(|tag| RowTag { name: tag.name.clone(), kind: tag.kind, refusal: None });
    ReleaseRow::new(digest, Err(error), tags.collect())
}
