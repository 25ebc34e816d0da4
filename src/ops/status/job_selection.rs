//! Reads the images that the scheduled job needs: the open candidates, the releases under moving tags, and the highest
//! version for each of these tags. Most runs have no work, and each of them counts against a registry's limit on pulls.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_report::status::{LeftOut, ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_types::limits::{MAX_STATUS_CANDIDATES, MAX_STATUS_RELEASES};
use quorate_types::oci::{Digest, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::names::list_versions_in_candidate_tag;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::release_tags::VersionTagName;
use quorate_verify::policy::plan::scheduled_job::{FailureCause, JobStep, ScheduledJob, split_candidate_tag};
use quorate_verify::policy::{ImageRule, TagKind};

use super::job_options::JobOptions;
use super::run::StatusRun;
use super::selection::{ImageSelection, has_untagged_version};
use super::tags::{ListedTag, RepositoryTags, TaggedImage, is_candidate_tag};

/// What the names of the tags show, before any image is read.
struct JobImages<'a> {
    job: &'a ScheduledJob,
    tags: &'a RepositoryTags<'a>,
    /// The images that can belong to the job, by the priority of their tags.
    images: Vec<TaggedImage>,
    /// Their version tags, highest first.
    version_tags: Vec<(VersionTagName, Digest)>,
    /// If so, images that can only give a warning are left out, and so are older release lines.
    has_pull_limit: bool,
    read: BTreeSet<Digest>,
}

impl StatusRun<'_> {
    pub(super) async fn add_rows_for_job(
        &self,
        options: &JobOptions,
        job: &ScheduledJob,
        tags: &RepositoryTags<'_>,
        status: &mut RepositoryStatus,
    ) {
        let rules = self.context.policy.rules_for_repository(tags.repository);
        let has_pull_limit = self.context.registry.count_spare_pulls(tags.repository).is_some();
        let mut images = JobImages::new(job, tags, &rules, has_pull_limit);

        let first = [images.list_tagged_candidates(), images.list_moving_tag_targets()].concat();
        self.add_rows(status, &images.take_unread(first)).await;

        let open = images.list_other_candidates();
        let ImageSelection { images: mut open, undecided, .. } =
            tags.select_among(open, false, &mut LeftOut::default());
        open.extend(self.find_newest_candidates(tags, undecided, &mut LeftOut::default()).await);
        self.add_rows(status, &images.take_unread(open.iter().map(|image| image.digest))).await;

        for _ in 0..MAX_STATUS_RELEASES {
            let higher = images.take_unread(images.list_highest_versions(&status.rows));
            if higher.is_empty() {
                break;
            }
            self.add_rows(status, &higher).await;
        }

        // The release that has replaced a candidate may be under no moving tag.
        Box::pin(self.plan_job(options, job, status)).await;
        let further = [images.list_successors(&status.rows), images.list_neighbours(&status.rows)].concat();
        self.add_rows(status, &images.take_unread(further)).await;

        status.left_out.tags = tags.left_out;
        for image in tags.list_images().iter().filter(|image| !images.read.contains(&image.digest)) {
            status.left_out.count_image(image.has_release_tag());
        }
    }
}

impl<'a> JobImages<'a> {
    fn new(
        job: &'a ScheduledJob,
        tags: &'a RepositoryTags<'a>,
        rules: &[&ImageRule],
        has_pull_limit: bool,
    ) -> Self {
        let mut images = tags.list_images();
        images.retain(|image| job.may_own(&list_candidate_tags(image)));

        let mut version_tags: Vec<(VersionTagName, Digest)> = Vec::new();
        for image in &images {
            let names = image.tags.iter().filter_map(|tag| VersionTagName::parse(rules, &tag.name));
            version_tags.extend(names.filter(|name| name.is_governed).map(|name| (name, image.digest)));
        }
        version_tags.sort_by(|(one, _), (other, _)| other.version.cmp(&one.version));

        Self { job, tags, images, version_tags, has_pull_limit, read: BTreeSet::new() }
    }

    fn take_unread(&mut self, digests: impl IntoIterator<Item = Digest>) -> Vec<TaggedImage> {
        let unread = digests.into_iter().filter(|digest| self.read.insert(*digest));
        unread.filter_map(|digest| self.images.iter().find(|image| image.digest == digest).cloned()).collect()
    }

    fn list_own_images(&self) -> impl Iterator<Item = &TaggedImage> {
        self.images.iter().filter(|image| self.job.owns(&list_candidate_tags(image)))
    }

    fn has_version_tag(&self, version: &ReleaseVersion) -> bool {
        self.version_tags.binary_search_by(|(name, _)| version.cmp(&name.version)).is_ok()
    }

    /// The candidates whose commit or name has a git tag with an unreleased version. The highest version comes first.
    fn list_tagged_candidates(&self) -> Vec<Digest> {
        let Some(tagged) = &self.job.tagged_versions else { return Vec::new() };

        let in_git = tagged.list_all();
        let mut candidates = Vec::new();
        for image in self.list_own_images() {
            let (commits, tags) = (list_commits(image), list_candidate_tags(image));
            // The word after `git-` may be an abbreviated commit.
            let words = tags.iter().flat_map(|tag| tag.as_str().split('-'));
            let hashes = commits.iter().map(CommitHash::as_str).chain(words);
            let named = tags
                .iter()
                .flat_map(list_versions_in_candidate_tag)
                .filter_map(|name| in_git.get(&name).copied());
            let versions = hashes.flat_map(|hash| tagged.list_due_versions(hash)).chain(named);
            let unreleased = versions.filter(|version| !self.has_version_tag(version)).max();
            candidates.extend(unreleased.map(|version| (Reverse(version), image.digest)));
        }
        candidates.sort();
        candidates.into_iter().map(|(_, digest)| digest).take(MAX_STATUS_CANDIDATES).collect()
    }

    /// The images that may be open candidates, although no git tag shows that.
    fn list_other_candidates(&self) -> Vec<TaggedImage> {
        let prefixes = self.tags.list_candidate_prefixes();
        let released: BTreeSet<Digest> = self.version_tags.iter().map(|(_, digest)| *digest).collect();
        let is_open = |image: &&TaggedImage| {
            let commits = list_commits(image);
            let is_decided_by_git = self.job.tagged_versions.is_some() && !commits.is_empty();
            if released.contains(&image.digest) {
                return !is_decided_by_git && self.may_have_further_version(image);
            }

            let may_be_late = !is_decided_by_git && (!commits.is_empty() || image.has_prefix_in(&prefixes));
            image.tags.iter().any(|tag| tag.kind.is_none()) && (may_be_late || !self.has_pull_limit)
        };

        let unread = self.list_own_images().filter(|image| !self.read.contains(&image.digest));
        unread.filter(is_open).cloned().collect()
    }

    /// Whether a released index may also be the candidate of another commit, or of the version after its pre-release.
    fn may_have_further_version(&self, image: &TaggedImage) -> bool {
        let own_tags = self.version_tags.iter().filter(|(_, digest)| *digest == image.digest);
        let versions: BTreeSet<_> = own_tags.map(|(name, _)| &name.version).collect();

        let commit_count = match list_commits(image).len() {
            0 => image.tags.iter().filter(|tag| is_candidate_tag(&tag.name)).count(),
            count => count,
        };
        has_untagged_version(image)
            || commit_count > versions.len()
            || versions.iter().any(|version| !self.has_version_tag(&version.to_final_release()))
    }

    fn list_moving_tag_targets(&self) -> Vec<Digest> {
        let is_moving = |tag: &ListedTag| tag.kind.is_some_and(|kind| kind != TagKind::Immutable);
        let targets = self.list_own_images().filter(|image| image.tags.iter().any(is_moving));
        let is_needed = |(index, image): &(usize, &TaggedImage)| {
            !self.has_pull_limit || *index == 0 || image.tags.iter().any(ListedTag::follows_releases)
        };
        targets
            .enumerate()
            .filter(is_needed)
            .map(|(_, image)| image.digest)
            .take(MAX_STATUS_RELEASES)
            .collect()
    }

    /// For each moving tag, the highest version that it may be behind. Once `rows` shows that this version is not approved,
    /// the next one follows. A tag on a withdrawn release can also go back, past the releases with a mark.
    fn list_highest_versions(&self, rows: &[ReleaseRow]) -> Vec<Digest> {
        let mut targets = BTreeMap::new();
        for (digest, listed) in &self.tags.by_digest {
            targets.extend(listed.iter().map(|tag| (&tag.name, self.job.image_versions.get(digest))));
        }
        let own: BTreeSet<_> = self.list_own_images().map(|image| image.digest).collect();

        let withdrawn = rows.iter().filter(|row| row.state == ReleaseState::Withdrawn);
        let withdrawn_tags: BTreeSet<_> = withdrawn.flat_map(|row| &row.tags).map(|tag| &tag.name).collect();

        let mut settled = BTreeSet::new();
        let mut highest = Vec::new();
        for (name, digest) in self.version_tags.iter().filter(|(_, digest)| own.contains(digest)) {
            let own_rows: Vec<_> = rows.iter().filter(|row| row.digest == Some(*digest)).collect();
            let is_unapproved = !own_rows.is_empty() && !own_rows.iter().any(|row| row.has_approved_tag());
            let is_marked = own_rows.iter().any(|row| row.state == ReleaseState::RolledBack);
            let has_votes = own_rows.iter().any(|row| row.has_votes);

            // A missing tag of an older line was probably removed on purpose.
            let is_newest = settled.is_empty();
            for tag in &name.moving_tags {
                let target = targets.get(tag).copied();
                let must_move = withdrawn_tags.contains(tag);
                let may_be_behind =
                    must_move || target.map_or(is_newest, |version| version < Some(&name.version));
                if may_be_behind && !settled.contains(tag) {
                    highest.push(*digest);
                }

                // Without a version under the tag, only the first vote limits the search.
                let continues =
                    is_unapproved && (has_votes || target.flatten().is_some()) || must_move && is_marked;
                if !continues {
                    settled.insert(tag);
                }
            }
        }
        highest
    }

    /// For each candidate that fails the job, the release with the next higher version.
    fn list_successors(&self, rows: &[ReleaseRow]) -> Vec<Digest> {
        let is_failing_candidate = |row: &&ReleaseRow| {
            let step = row.job.as_ref().map(|task| &task.step);
            matches!(step, Some(JobStep::Fail(FailureCause::Dissent | FailureCause::Refused)))
                && row.release_tags().next().is_none()
        };
        let find_successor = |row: &ReleaseRow| {
            let higher =
                self.version_tags.iter().rfind(|(name, _)| Some(&name.version) > row.version.as_ref());
            higher.map(|(_, digest)| *digest)
        };
        rows.iter().filter(is_failing_candidate).filter_map(find_successor).collect()
    }

    /// The releases before and after each disputed version. They most likely share an image with it, which rules out its
    /// withdrawal.
    fn list_neighbours(&self, rows: &[ReleaseRow]) -> Vec<Digest> {
        let is_disputed = |row: &&ReleaseRow| {
            row.job.as_ref().is_some_and(|task| task.step == JobStep::Fail(FailureCause::Dissent))
        };

        let mut neighbours = Vec::new();
        for version in rows.iter().filter(is_disputed).filter_map(|row| row.version.as_ref()) {
            let lower = self.version_tags.iter().find(|(name, _)| name.version < *version);
            let higher = self.version_tags.iter().rfind(|(name, _)| name.version > *version);
            neighbours.extend(lower.into_iter().chain(higher).map(|(_, digest)| *digest));
        }
        neighbours
    }
}

fn list_candidate_tags(image: &TaggedImage) -> Vec<Tag> {
    image.tags.iter().filter(|tag| tag.kind.is_none()).map(|tag| tag.name.clone()).collect()
}

/// The commits in the candidate tags of an image.
fn list_commits(image: &TaggedImage) -> BTreeSet<CommitHash> {
    list_candidate_tags(image).iter().filter_map(split_candidate_tag).map(|(_, commit)| commit).collect()
}
