//! Reads the images that `publish` judges in its public repository. Some must be read, even with the pulls that `status`
//! reserves. A limit on pulls only shortens the list of the newest releases.

use std::collections::BTreeSet;

use quorate_report::status::{ReleaseRow, RepositoryStatus};
use quorate_types::limits::MAX_STATUS_RELEASES;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::policy::TagKind;
use quorate_verify::policy::alarms::find_highest_old_version;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::tags::{RepositoryTags, TaggedImage};
use super::{MAX_CONCURRENT_IMAGES, StatusRun, read_concurrently};
use crate::judge::context::ImageRepositories;
use crate::judge::image_parts::fetch_required_manifest;

/// The images to read in a public repository.
pub(crate) struct PublicImages<'a> {
    /// The repository from which the images were copied.
    pub(crate) build: &'a Repository,
    pub(crate) required: BTreeSet<Digest>,
    /// The refused versions for which the caller must know whether a lower version is approved.
    pub(crate) refused_versions: Vec<ReleaseVersion>,
    /// Whether the newest releases are read too, or with `--all` every release.
    pub(crate) has_further_releases: bool,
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
        let refused: Vec<_> =
            list_refused_versions(status).chain(wanted.refused_versions.iter().cloned()).collect();

        let further: Vec<_> =
            unread.iter().filter(|image| further.contains(&image.digest)).cloned().collect();
        self.add_copied_rows(wanted.build, status, &further).await;
        let read: BTreeSet<_> = status.rows.iter().filter_map(|row| row.digest).collect();
        unread.retain(|image| !read.contains(&image.digest));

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
            let checks = status.rows.iter().flat_map(|row| &row.tags).filter_map(|tag| tag.check.as_ref());
            let Some(limit) = find_highest_old_version(checks, refused) else { return };

            let is_lower = |image: &mut TaggedImage| {
                let version_tags = image.tags.iter().filter(|tag| tag.kind == Some(TagKind::Immutable));
                version_tags
                    .filter_map(|tag| ReleaseVersion::find_in_tag(&tag.name))
                    .any(|version| version <= *limit)
            };
            let batch: Vec<_> = unread.extract_if(.., is_lower).take(batch_size).collect();
            if batch.is_empty() {
                return;
            }
            self.add_copied_rows(build, status, &batch).await;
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

fn list_refused_versions(status: &RepositoryStatus) -> impl Iterator<Item = ReleaseVersion> {
    let tags = status.rows.iter().flat_map(ReleaseRow::release_tags);
    tags.filter(|tag| tag.refusal.is_some()).filter_map(|tag| ReleaseVersion::find_in_tag(&tag.name))
}
