//! Reads the images that `publish` judges in its public repository. Some must be read, even with the pulls that `status`
//! reserves. A limit on pulls only shortens the list of the newest releases.

use std::collections::BTreeSet;

use quorate_judge::context::ImageRepositories;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::status::RepositoryStatus;
use quorate_types::limits::MAX_STATUS_RELEASES;
use quorate_types::oci::{Digest, Repository, Tag};
use quorate_verify::policy::alarms::{
    CheckedTag, FirstApprovals, find_highest_old_version, list_refused_versions,
};
use quorate_verify::policy::model::version::ReleaseVersion;

use super::run::{MAX_CONCURRENT_IMAGES, StatusRun, read_concurrently};
use super::tags::{RepositoryTags, TaggedImage};

/// The images to read in a public repository.
pub(crate) struct PublicImages<'a> {
    /// The repository from which the images were copied.
    pub(crate) build: &'a Repository,
    pub(crate) required: BTreeSet<Digest>,
    /// The refused versions for which the caller must know whether they are older than the quorum.
    pub(crate) refused_versions: Vec<ReleaseVersion>,
    /// The offered versions that are not public. A withdrawn one can still be the first release of the quorum.
    pub(crate) offered: &'a [CheckedTag],
    /// The tags under which the build repository has another, approved image.
    pub(crate) replaced: &'a BTreeSet<Tag>,
    /// The tags that a dry run would have written. The registry still shows their earlier images, which are not judged.
    pub(crate) planned: &'a BTreeSet<Tag>,
    /// Whether the newest releases are read too, or with `--all` every release.
    pub(crate) has_further_releases: bool,
}

impl PublicImages<'_> {
    /// The checks of the versions that a dry run would have published.
    pub(super) fn list_planned_versions(&self) -> impl Iterator<Item = &CheckedTag> {
        self.offered.iter().filter(|check| self.planned.contains(check.name()))
    }
}

impl StatusRun<'_> {
    pub(crate) async fn read_public_repository(
        &self,
        repository: &Repository,
        wanted: &PublicImages<'_>,
    ) -> RepositoryStatus {
        self.read_repository(repository, Some(wanted)).await.status
    }

    pub(super) async fn add_public_rows(
        &self,
        wanted: &PublicImages<'_>,
        tags: &RepositoryTags<'_>,
        status: &mut RepositoryStatus,
    ) {
        let mut releases = tags.list_images();
        for image in &mut releases {
            image.tags.retain(|tag| !wanted.planned.contains(&tag.name));
        }
        releases.retain(TaggedImage::has_release_tag);
        let further_count = match wanted.has_further_releases {
            true if self.reads_all => releases.len(),
            true => MAX_STATUS_RELEASES,
            false => 0,
        };
        let further: BTreeSet<_> = releases.iter().take(further_count).map(|image| image.digest).collect();

        let registry = &self.context.registry;
        let (required, mut unread): (Vec<_>, Vec<_>) =
            releases.into_iter().partition(|image| wanted.required.contains(&image.digest));
        registry.use_reserved_pulls(self.add_copied_rows(wanted.build, status, &required)).await;
        let mut refused = list_refused_versions(status.list_checked_tags());
        refused.extend_from_slice(&wanted.refused_versions);

        let further: Vec<_> =
            unread.iter().filter(|image| further.contains(&image.digest)).cloned().collect();
        self.add_copied_rows(wanted.build, status, &further).await;
        let read: BTreeSet<_> = status.rows.iter().filter_map(|row| row.digest).collect();
        unread.retain(|image| !read.contains(&image.digest));

        registry.use_reserved_pulls(self.add_earlier_releases(wanted, status, &mut unread)).await;

        // This comes last, because each further release can change the earliest approved version.
        registry
            .use_reserved_pulls(self.add_lower_versions(wanted.build, &refused, status, &mut unread))
            .await;
        status.left_out.releases = unread.len();
        status.left_out.tags = tags.left_out;
    }

    /// A refused version needs no alarm if it is older than the quorum. Among the newest releases, an old tag that a client
    /// has overwritten would look like that. So lower versions are read until none of the `refused` versions does.
    async fn add_lower_versions(
        &self,
        build: &Repository,
        refused: &[ReleaseVersion],
        status: &mut RepositoryStatus,
        unread: &mut Vec<TaggedImage>,
    ) {
        // The first lower version is usually approved.
        let mut batch_size = 1;
        loop {
            let Some(limit) = find_highest_old_version(status.list_checked_tags(), refused) else { return };

            let is_lower = |image: &mut TaggedImage| image.list_versions().any(|version| version <= limit);
            let batch: Vec<_> = unread.extract_if(.., is_lower).take(batch_size).collect();
            if batch.is_empty() {
                return;
            }
            self.add_copied_rows(build, status, &batch).await;
            batch_size = (batch_size * 2).min(MAX_CONCURRENT_IMAGES);
        }
    }

    /// While the first release of the quorum is unread, a later backport looks like the first. So before an offer fails,
    /// the unread releases are read, from the lowest on, until none is higher than the offer.
    async fn add_earlier_releases(
        &self,
        wanted: &PublicImages<'_>,
        status: &mut RepositoryStatus,
        unread: &mut Vec<TaggedImage>,
    ) {
        let mut batch_size = 1;
        loop {
            let limit = FirstApprovals::find(status.list_checked_tags().chain(wanted.offered));
            let failing = wanted.refused_versions.iter().filter(|one| !limit.is_older_than_quorum(one));
            let Some(lowest) = failing.min() else { return };

            if !unread.iter().flat_map(TaggedImage::list_versions).any(|version| version > lowest) {
                return;
            }
            let batch = unread.split_off(unread.len().saturating_sub(batch_size));
            self.add_copied_rows(wanted.build, status, &batch).await;
            batch_size = (batch_size * 2).min(MAX_CONCURRENT_IMAGES);
        }
    }

    /// If only the public registry limits pulls, the manifests are downloaded from the build repository. The public one
    /// then confirms each of them by a HEAD request, which is no pull.
    async fn add_copied_rows(
        &self,
        build: &Repository,
        status: &mut RepositoryStatus,
        images: &[TaggedImage],
    ) {
        let public = &status.repository.clone();
        let has_pull_limit = |repository| self.context.registry.count_spare_pulls(repository).is_some();
        let download = async |image: &TaggedImage, shares| {
            let context = self.context.with_memory_share(shares);
            let root = fetch_required_manifest(&context.registry, &build.at_digest(image.digest)).await?;
            let location = ImageRepositories { stored_in: build, judged_as: public };
            context.fetch_image_parts(location, root).await.map(drop)
        };

        for batch in images.chunks(MAX_CONCURRENT_IMAGES) {
            if has_pull_limit(public) && !has_pull_limit(build) {
                // A failure only costs pulls.
                read_concurrently(batch, &download).await;
            }
            Box::pin(self.add_rows(status, batch)).await;
        }
    }
}
