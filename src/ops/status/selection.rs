//! Chooses the images that `status` reads without `--all`: the highest versions, the newest candidates, and the
//! older images that can have or cause an alarm.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use quorate_judge::context::VotePurpose;
use quorate_judge::image_parts::{fetch_required_manifest, list_child_manifests};
use quorate_report::status::{LeftOut, RepositoryStatus};
use quorate_types::error::Error;
use quorate_types::limits::{MAX_STATUS_CANDIDATES, MAX_STATUS_OTHER_IMAGES, MAX_STATUS_RELEASES};
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::policy::ImageUnderCheck;
use quorate_verify::policy::alarms::{find_highest_old_version, list_refused_versions};
use quorate_verify::policy::model::names::NameGuess;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::run::{MAX_CONCURRENT_IMAGES, StatusRun, read_concurrently};
use super::tags::{ListedTag, RepositoryTags, TaggedImage, is_candidate_tag};

pub(super) struct ImageSelection {
    /// The images to judge. The most important ones come first, because pulls can run out.
    pub(super) images: Vec<TaggedImage>,
    /// Images without a release tag, which are too many to judge them all.
    pub(super) undecided: Vec<TaggedImage>,
    /// The releases that are left out, by the priority of their tags.
    pub(super) older: Vec<TaggedImage>,
}

/// What the index and the lists of votes show about an image.
enum ImageProbe {
    /// A candidate with the time of its commit.
    Dated(u64),
    /// A candidate whose time is only in its votes.
    Undated,
    WithoutVotes,
}

impl RepositoryTags<'_> {
    /// The images, by the priority of their tags. The images of single platforms are left out.
    pub(super) fn list_images(&self) -> Vec<TaggedImage> {
        let mut images = Vec::new();
        for (&digest, tags) in &self.by_digest {
            let tags: Vec<_> = tags.iter().filter(|tag| !tag.is_of_platform).cloned().collect();
            if !tags.is_empty() {
                images.push(TaggedImage { digest, tags });
            }
        }
        images.sort_by_cached_key(|image| Reverse(image.tags.first().map(ListedTag::priority)));
        images
    }

    pub(super) fn select_among(
        &self,
        images: Vec<TaggedImage>,
        reads_all: bool,
        left_out: &mut LeftOut,
    ) -> ImageSelection {
        let prefixes = self.list_candidate_prefixes();
        let (mut releases, unreleased): (Vec<_>, Vec<_>) =
            images.into_iter().partition(TaggedImage::has_release_tag);
        let (mut candidates, mut others): (Vec<_>, Vec<_>) =
            unreleased.into_iter().partition(|image| image.has_prefix_in(&prefixes));

        let mut undecided = Vec::new();
        let mut older = Vec::new();
        if !reads_all {
            older = releases.split_off(releases.len().min(MAX_STATUS_RELEASES));
            releases.extend(
                older.extract_if(.., |image| has_untagged_version(image) || image.has_unexplained_tag()),
            );
            left_out.releases = older.len();
            left_out.tags = self.left_out;

            if candidates.len() + others.len() > MAX_STATUS_CANDIDATES {
                // Without a known form of candidate tags, any tag may be one.
                if self.by_digest.values().flatten().any(|tag| prefixes.contains(first_word(&tag.name))) {
                    let unread = others.split_off(others.len().min(MAX_STATUS_OTHER_IMAGES));
                    left_out.other_tags = unread.iter().map(|image| image.tags.len()).sum();
                }
                if candidates.len() > MAX_STATUS_CANDIDATES {
                    undecided.append(&mut candidates);
                }
                undecided.append(&mut others);
            }
        }

        let (mut images, releases): (Vec<_>, Vec<_>) =
            releases.into_iter().partition(|image| image.tags.iter().any(ListedTag::follows_releases));
        images.extend(candidates.into_iter().chain(releases).chain(others));
        ImageSelection { images, undecided, older }
    }

    /// The first words of candidate tags: `git`, and those of the other tags that released images have.
    pub(super) fn list_candidate_prefixes(&self) -> BTreeSet<&str> {
        let released = self.by_digest.values().filter(|tags| tags.iter().any(|tag| tag.kind.is_some()));
        let spent = released.flatten().filter(|tag| tag.kind.is_none());
        spent.map(|tag| first_word(&tag.name)).chain(["git"]).collect()
    }
}

impl TaggedImage {
    pub(super) fn has_prefix_in(&self, prefixes: &BTreeSet<&str>) -> bool {
        self.tags.iter().any(|tag| prefixes.contains(first_word(&tag.name)))
    }
}

/// The text before the first `-`. It is empty for a tag such as `5f1c2d9`.
fn first_word(tag: &Tag) -> &str {
    tag.as_str().split_once('-').map_or("", |(word, _)| word)
}

/// Whether a released index is also the candidate of another version, as after a change of only documents.
pub(super) fn has_untagged_version(image: &TaggedImage) -> bool {
    let list_versions = |is_selected: fn(&ListedTag) -> bool| -> BTreeSet<_> {
        let tags = image.tags.iter().filter(|tag| is_selected(tag));
        tags.filter_map(|tag| NameGuess::new(&tag.name, &[]).version)
            .filter(ReleaseVersion::is_usual)
            .collect()
    };

    let of_candidates = list_versions(|tag| is_candidate_tag(&tag.name) && tag.name.as_str().contains('.'));
    !of_candidates.is_subset(&list_versions(|tag| tag.kind.is_some()))
}

impl StatusRun<'_> {
    pub(super) async fn add_newest_rows(&self, tags: &RepositoryTags<'_>, status: &mut RepositoryStatus) {
        let ImageSelection { images, undecided, older } =
            tags.select_among(tags.list_images(), self.reads_all, &mut status.left_out);
        self.add_rows(status, &images).await;
        let candidates = self.find_newest_candidates(tags, undecided, &mut status.left_out).await;
        self.add_rows(status, &candidates).await;
        Box::pin(self.add_lower_voted_versions(tags.repository, older, status)).await;
    }

    /// Among the newest releases, a replaced version can look older than the quorum. So lower versions are read until no
    /// refused version looks like that. An image without votes cannot change the limit, and stays left out.
    async fn add_lower_voted_versions(
        &self,
        repository: &Repository,
        mut unread: Vec<TaggedImage>,
        status: &mut RepositoryStatus,
    ) {
        // The first lower version is often approved.
        let mut batch_size = 1;
        while status.pull_limit.is_none() {
            let checks = status.rows.iter().flat_map(|row| &row.tags).filter_map(|tag| tag.check.as_ref());
            let refused = list_refused_versions(checks.clone());
            let Some(highest) = find_highest_old_version(checks, &refused) else { return };

            let is_lower = |image: &mut TaggedImage| image.list_versions().any(|version| version <= highest);
            let batch: Vec<_> = unread.extract_if(.., is_lower).take(batch_size).collect();
            if batch.is_empty() {
                return;
            }

            let probe = async |image, shares| self.probe_image(repository, image, shares).await;
            let voted: Vec<_> = (read_concurrently(&batch, probe).await.into_iter())
                .filter(|(_, probe)| !matches!(probe, Ok(ImageProbe::WithoutVotes)))
                .map(|(image, _)| image.clone())
                .collect();
            status.left_out.releases = status.left_out.releases.saturating_sub(voted.len());
            self.add_rows(status, &voted).await;
            batch_size = (batch_size * 2).min(MAX_CONCURRENT_IMAGES);
        }
    }

    /// The images that can be among the newest candidates, newest first.
    pub(super) async fn find_newest_candidates(
        &self,
        tags: &RepositoryTags<'_>,
        mut images: Vec<TaggedImage>,
        left_out: &mut LeftOut,
    ) -> Vec<TaggedImage> {
        let repository = tags.repository;
        if let Some(spare_pulls) = self.context.registry.count_spare_pulls(repository) {
            // The other half is for the candidates that the search finds.
            let unread = images.split_off(images.len().min(spare_pulls / 2));
            for image in &unread {
                count_unread_image(image, left_out);
            }
        }

        let probe = async |image, shares| self.probe_image(repository, image, shares).await;
        let probes: Vec<_> =
            read_concurrently(&images, probe).await.into_iter().map(|(_, probe)| probe).collect();

        let mut dated = Vec::new();
        let mut undated = Vec::new();
        for (image, probe) in images.into_iter().zip(probes) {
            match probe {
                Ok(ImageProbe::Dated(time)) => dated.push((time, image)),
                // The row of an unreadable image shows the error.
                Ok(ImageProbe::Undated) | Err(_) => undated.push(image),
                Ok(ImageProbe::WithoutVotes) => count_unread_image(&image, left_out),
            }
        }

        dated.sort_by_key(|(time, _)| Reverse(*time));
        left_out.candidates += dated.len().saturating_sub(MAX_STATUS_CANDIDATES);
        dated.into_iter().take(MAX_STATUS_CANDIDATES).map(|(_, image)| image).chain(undated).collect()
    }

    async fn probe_image(
        &self,
        repository: &Repository,
        image: &TaggedImage,
        shares: usize,
    ) -> Result<ImageProbe, Error> {
        let context = self.context.with_memory_share(shares).with_purpose(VotePurpose::LastingResult);
        let root = fetch_required_manifest(&context.registry, &repository.at_digest(image.digest)).await?;
        let parts = ImageParts::from_root(&root.media_type, root.bytes.clone());
        let time = ImageUnderCheck::from_manifest_bytes(repository.clone(), &root.media_type, root.bytes)
            .commit_time();
        if let Some(time) = time.filter(|_| has_candidate_tag(image)) {
            return Ok(ImageProbe::Dated(time));
        }

        let children = list_child_manifests(&parts, context.policy, repository);
        let searches = children.iter().map(|child| context.has_bundles(repository, child.digest));
        let has_bundles = try_join_all(searches).await?.contains(&true);
        Ok(if has_bundles {
            time.map_or(ImageProbe::Undated, ImageProbe::Dated)
        } else {
            ImageProbe::WithoutVotes
        })
    }
}

fn has_candidate_tag(image: &TaggedImage) -> bool {
    image.tags.iter().any(|tag| is_candidate_tag(&tag.name))
}

fn count_unread_image(image: &TaggedImage, left_out: &mut LeftOut) {
    if has_candidate_tag(image) {
        left_out.candidates += 1;
    } else {
        left_out.other_tags += image.tags.len();
    }
}
