//! `policy withdraw`: lists the digests that a policy needs to withdraw a release.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use quorate_clients::registry::Registry;
use quorate_image::ImageStore;
use quorate_report::status::{ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_storage::images;
use quorate_types::error::Error;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::{
    Descriptor, Digest, ImageIndex, Manifest, Platform, Reference, Repository, Tag, TagOrDigest, media_type,
};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::requested_quorum::find_higher_quorum_of_verify;
use quorate_verify::policy::{Policy, RequiredQuorum};

use quorate_judge::image_parts::fetch_required_manifest;

/// The most version tags that are read to find the tags of an image.
const MAX_VERSION_TAGS: usize = 16;
/// The time for reading these tags.
const VERSION_TAGS_TIMEOUT: Duration = Duration::from_secs(5);

/// The end of a sentence about a release that may only be refused because of the options.
pub(crate) const LACKS_OPTIONS: &str =
    "is not approved, perhaps for lack of `--trusted-root` or `--votes-from`";

/// A release, and the digests by which a policy can withdraw it.
pub(crate) struct ReleaseDigests {
    pub(crate) reference: Reference,
    /// The digest of the index, or of the only manifest.
    pub(crate) digest: Digest,
    /// The configuration of each image. An image that is deleted, or has no configuration, is left out.
    pub(crate) configs: Vec<(Option<Platform>, Digest)>,
}

/// An image of a withdrawn release that stays approved, because other releases have it.
pub(crate) struct SparedImage {
    pub(crate) platform: Option<Platform>,
    /// The names of these releases.
    pub(crate) releases: Vec<String>,
}

impl ReleaseDigests {
    /// The rows that this name stands for. A digest, and a tag that the rows lack, stand for each commit of the index.
    fn select_rows<'r>(&self, rows: impl Iterator<Item = &'r ReleaseRow>) -> Vec<&'r ReleaseRow> {
        let has_tag = |row: &&ReleaseRow| matches!(&self.reference.target, TagOrDigest::Tag(tag) if row.tags.iter().any(|listed| listed.name == *tag));
        let (tagged, others): (Vec<_>, Vec<_>) =
            rows.filter(|row| row.digest == Some(self.digest)).partition(has_tag);
        if tagged.is_empty() { others } else { tagged }
    }

    /// Removes the images that one of the `others` has.
    pub(crate) fn spare_images_of(&mut self, others: &[&ReleaseRow]) -> Vec<SparedImage> {
        let mut spared = Vec::new();
        self.configs.retain(|(platform, config)| {
            let sharing =
                others.iter().filter(|row| row.images.as_ref().is_some_and(|images| images.contains(config)));
            let releases: Vec<_> = sharing.map(|row| name_release(row)).collect();
            let is_own = releases.is_empty();
            spared.extend((!is_own).then(|| SparedImage { platform: platform.clone(), releases }));
            is_own
        });
        spared
    }
}

/// The releases with the quorum of `verify`, except for the commits of the `withdrawn` ones.
///
/// # Errors
/// If an image was not judged, because it may be such a release.
pub(crate) fn list_other_releases<'s>(
    policy: &Policy,
    statuses: &'s [RepositoryStatus],
    withdrawn: &[ReleaseDigests],
) -> Result<Vec<&'s ReleaseRow>, Error> {
    let rows = || statuses.iter().flat_map(|status| status.rows.iter().map(move |row| (status, row)));
    let unjudged = rows().filter(|(_, row)| row.images.is_none()).filter_map(|(_, row)| row.error.as_ref());
    let unlisted =
        statuses.iter().filter_map(|status| status.error.as_ref().filter(|_| status.rows.is_empty()));
    if let Some(error) =
        unjudged.chain(unlisted).chain(statuses.iter().flat_map(|status| &status.pull_limit)).next()
    {
        return Err(error.clone());
    }

    let named = withdrawn.iter().flat_map(|release| release.select_rows(rows().map(|(_, row)| row)));
    let commits: BTreeSet<_> = named.filter_map(|row| row.commit.as_ref()).collect();

    // Without the right options, a good release looks unapproved, and would lose its images unseen.
    let may_be_other_release = |row: &ReleaseRow| {
        let is_shared =
            |(_, config): &(_, Digest)| row.images.as_ref().is_some_and(|images| images.contains(config));
        row.state == ReleaseState::Unapproved
            && row.commit.as_ref().is_none_or(|commit| !commits.contains(commit))
            && withdrawn.iter().all(|release| row.digest != Some(release.digest))
            && withdrawn.iter().flat_map(|release| &release.configs).any(is_shared)
    };
    let mut in_doubt =
        statuses.iter().filter(|status| status.find_unjudged_tag().is_some()).flat_map(|status| &status.rows);
    if let Some(row) = in_doubt.find(|row| may_be_other_release(row)) {
        return Err(Error::undecided(format!("{} has one of them, and {LACKS_OPTIONS}", name_release(row))));
    }

    let has_quorum = |status: &RepositoryStatus, row: &ReleaseRow| {
        let higher = find_higher_quorum_of_verify(policy, &status.repository, &[]);
        let has_votes = |needed: &RequiredQuorum| {
            row.votes.iter().all(|votes| votes.have >= needed.quorum.get() as usize)
        };
        let is_approved = row.promotion.is_some() || row.state == ReleaseState::Superseded;
        row.has_approved_tag() || is_approved && higher.is_none_or(has_votes)
    };

    let others = rows().filter(|(status, row)| {
        has_quorum(status, row) && row.commit.as_ref().is_some_and(|commit| !commits.contains(commit))
    });
    Ok(others.map(|(_, row)| row).collect())
}

/// The version of a release, or else its first tag.
pub(crate) fn name_release(row: &ReleaseRow) -> String {
    let tag = || row.tags.first().map_or_default(|tag| format!("`{}`", tag.name));
    row.version.as_ref().map_or_else(tag, ToString::to_string)
}

/// # Errors
/// If the registry could not be read, or the reference is not an image.
pub(crate) async fn fetch_release_digests(
    registry: &Registry,
    image: &Reference,
) -> Result<ReleaseDigests, Error> {
    let raw_manifest = fetch_required_manifest(registry, image).await?;
    let malformed =
        |what: Digest| Error::invalid_request(format!("`{}@{what}` is not an image", image.repository));
    let digest = raw_manifest.digest;
    let to_digests = |configs| ReleaseDigests { reference: image.clone(), digest, configs };

    if media_type::is_manifest(&raw_manifest.media_type) {
        let manifest =
            Manifest::parse(raw_manifest.bytes).map_err(|error| malformed(digest).caused_by(error))?;
        return Ok(to_digests(vec![(None, manifest.config.digest)]));
    }
    // Docker's schema 1 has no configuration.
    if !media_type::is_index(&raw_manifest.media_type) {
        return Ok(to_digests(Vec::new()));
    }

    let index = ImageIndex::parse(raw_manifest.bytes).map_err(|error| malformed(digest).caused_by(error))?;
    let store = ImageStore::Repository(image.repository.clone());
    let images = index.manifests.iter().filter(|child| child.has_real_platform()).take(MAX_INDEX_MANIFESTS);

    let reads = images.map(async |child: &Descriptor| {
        let Some(raw) = images::fetch_stored_manifest(registry, &store, child.digest).await? else {
            return Ok(None);
        };
        let manifest =
            Manifest::parse(raw.bytes).map_err(|error| malformed(child.digest).caused_by(error))?;
        Ok::<_, Error>(Some((child.platform.clone(), manifest.config.digest)))
    });

    Ok(to_digests(try_join_all(reads).await?.into_iter().flatten().collect()))
}

/// The highest version tags in `tags` that name one of the `images`. Tags that cannot be read are left out.
pub(super) async fn find_version_tags_of_images(
    registry: &Registry,
    repository: &Repository,
    tags: &BTreeSet<Tag>,
    images: &BTreeSet<Digest>,
) -> Vec<Tag> {
    let mut versions: Vec<(ReleaseVersion, &Tag)> =
        tags.iter().filter_map(|tag| Some((ReleaseVersion::from_tag(tag)?, tag))).collect();
    versions.sort();
    let registry = &registry.with_deadline(VERSION_TAGS_TIMEOUT);
    let highest = versions.split_off(versions.len().saturating_sub(MAX_VERSION_TAGS));

    let mut reads = Vec::new();
    for (_, tag) in highest {
        reads.push(async move {
            let digest = registry.fetch_current_digest(&repository.at_tag(tag.clone())).await.ok()??;
            images.contains(&digest).then(|| tag.clone())
        });
    }

    let found: BTreeSet<Tag> = join_all(reads).await.into_iter().flatten().collect();
    found.into_iter().collect()
}
