//! The plan of the scheduled job, which releases versions after their last vote. No person watches that job, so it leaves
//! out each write that could undo a person's decision.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use quorate_types::oci::{Digest, Tag};

use super::forge_tags::TaggedVersions;
use super::release_tags::{ImageVersions, ReleaseTag, ReleaseTags, TagChange, TagForm};
use crate::attestation::CommitHash;
use crate::policy::model::names::list_versions_in_candidate_tag;
use crate::policy::model::version::ReleaseVersion;

/// The job with this prefix also has the images whose tags contain no commit.
const DEFAULT_PREFIX: &str = "git-";
/// The lengths of a commit hash with SHA-256 and with SHA-1.
const COMMIT_LENGTHS: [usize; 2] = [64, 40];

/// One job, and what it knows in addition to the releases.
pub struct ScheduledJob {
    /// The text before the commit in the tags of its candidates. Each variant of an image has a job of its own, which may
    /// need other reviewers. `None` takes all candidates.
    pub prefix: Option<String>,
    /// `None` if the git tags are not known. Then each version counts as tagged.
    pub tagged_versions: Option<TaggedVersions>,
    pub image_versions: ImageVersions,
}

/// A release with a version.
pub struct JobRelease {
    pub digest: Digest,
    pub commit: CommitHash,
    pub version: ReleaseVersion,
    /// All versions that the votes state for the commit. Only an approved release needs them.
    pub commit_versions: Vec<ReleaseVersion>,
    /// The approved versions that lack the git tag of their votes. Git may still give the commit such a version by another git tag.
    pub untagged_versions: Vec<ReleaseVersion>,
    pub sequence: u64,
    pub candidate_tags: Vec<Tag>,
    pub state: JobReleaseState,
}

pub enum JobReleaseState {
    Waiting,
    DisputedCandidate,
    DisputedRelease,
    /// `verify` approves the release, but its votes are too old for a promotion.
    Released,
    Approved {
        /// The plan of `promote` without options.
        by_policy: ReleaseTags,
        /// The plan with the options of the job. It is empty while the job requires more votes.
        by_job: ReleaseTags,
        /// Whether a rule or a release log refuses the job's plan.
        is_refused: bool,
    },
}

/// What the job does with one release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum JobStep {
    Nothing,
    Promote(Vec<Tag>),
    /// The job writes nothing, and warns.
    Skip(SkipCause),
    /// The job writes nothing, and fails after it has promoted the other releases.
    Fail(FailureCause),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SkipCause {
    /// The git tag of this version was deleted, or points to another commit.
    GitTagMissing(ReleaseVersion),
    /// The candidate cannot be released, and this higher version has taken its place.
    Replaced(ReleaseVersion),
    /// The job would only move these tags, so it cannot tell a late version from a rollback.
    NoVersionTag(Vec<Tag>),
    /// The release is withdrawn, and no other one takes these tags.
    Withdrawn(Vec<Tag>),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FailureCause {
    Dissent,
    Refused,
    /// The version is released, and these tags point to older images.
    TagsBehind(Vec<Tag>),
    /// Like [`SkipCause::Withdrawn`], and one of the tags is `latest`.
    Withdrawn(Vec<Tag>),
}

/// The text before the commit in a tag such as `git-cuda-COMMIT-v1.4.2`, and the commit.
pub fn split_candidate_tag(tag: &Tag) -> Option<(&str, CommitHash)> {
    let name = tag.as_str();
    let is_end = |end: &usize| !name.as_bytes().get(*end).is_some_and(u8::is_ascii_hexdigit);
    (0..=name.len()).filter(is_end).find_map(|end| {
        let mut starts = COMMIT_LENGTHS.iter().filter_map(|length| end.checked_sub(*length));
        starts.find_map(|start| Some((&name[..start], name[start..end].parse().ok()?)))
    })
}

impl JobStep {
    /// A tag that this run writes is no longer behind.
    pub(super) fn clear_tags_behind(steps: &mut [Self], written: &BTreeSet<Tag>) {
        for step in steps {
            if let Self::Fail(FailureCause::TagsBehind(tags)) = step {
                tags.retain(|tag| !written.contains(tag));
                if tags.is_empty() {
                    *step = Self::Nothing;
                }
            }
        }
    }
}

impl ScheduledJob {
    /// The step for each release, in the same order.
    pub fn plan(&self, releases: &[JobRelease]) -> Vec<JobStep> {
        // Several rows can claim one version. The index of the newest release job gets it.
        let mut by_preference: Vec<_> = releases.iter().enumerate().collect();
        by_preference.sort_by_cached_key(|(_, release)| {
            (
                release.candidate_tags.is_empty(),
                Reverse(release.sequence),
                Reverse(release.rank_candidate_tags()),
            )
        });

        let mut steps = vec![JobStep::Nothing; releases.len()];
        let mut planned = BTreeSet::new();
        let mut written = BTreeSet::new();
        for (index, release) in by_preference {
            // The versions that git has at one commit share a step. Each deleted version has its own.
            let deleted = Some(&release.version).filter(|version| !self.has_git_tag(release, version));
            let only_waits = deleted.is_none() && matches!(release.state, JobReleaseState::Waiting);
            if only_waits
                || !self.owns(&release.candidate_tags)
                || !planned.insert((release.digest, &release.commit, deleted))
            {
                continue;
            }

            let step = self.plan_release(release, releases);
            if let JobStep::Promote(tags) = &step {
                if tags.iter().any(|tag| written.contains(tag) && release.has_version_tag(tag)) {
                    continue;
                }
                written.extend(tags.iter().cloned());
            }
            steps[index] = step;
        }

        JobStep::clear_tags_behind(&mut steps, &written);
        steps
    }

    /// Whether an image with these candidate tags belongs to this job.
    pub fn owns(&self, candidate_tags: &[Tag]) -> bool {
        let Some(own) = self.prefix.as_deref() else { return true };
        let prefixes: Vec<_> = candidate_tags.iter().filter_map(split_candidate_tag).collect();
        if prefixes.is_empty() {
            own == DEFAULT_PREFIX
        } else {
            prefixes.iter().any(|(prefix, _)| *prefix == own)
        }
    }

    /// Whether a release with these candidate tags can replace a candidate of this job. A clean-up may have removed the
    /// tags that showed its job.
    pub fn may_own(&self, candidate_tags: &[Tag]) -> bool {
        candidate_tags.is_empty() || self.owns(candidate_tags)
    }

    /// The versions to which the plan for one version of a commit is limited. Empty if the git tags are not known.
    pub fn list_planned_versions(
        &self,
        commit: &CommitHash,
        version: &ReleaseVersion,
    ) -> Vec<ReleaseVersion> {
        match &self.tagged_versions {
            Some(tagged) if tagged.contains(commit, version) => tagged.of_commit(commit).to_vec(),
            Some(_) => vec![version.clone()],
            None => Vec::new(),
        }
    }

    /// Whether the votes state a version that git does not have at this commit. Then a promotion must name its version.
    pub fn has_deleted_version(&self, commit: &CommitHash, versions: &[ReleaseVersion]) -> bool {
        versions.iter().any(|version| !self.has_version_in_git(commit, version))
    }

    fn plan_release(&self, release: &JobRelease, releases: &[JobRelease]) -> JobStep {
        let (by_policy, by_job, is_refused) = match &release.state {
            JobReleaseState::DisputedRelease => return JobStep::Fail(FailureCause::Dissent),
            JobReleaseState::DisputedCandidate => {
                return self.fail_while_wanted(release, releases, FailureCause::Dissent);
            }
            JobReleaseState::Waiting if self.is_commit_tagged(&release.commit, releases) => {
                return JobStep::Skip(SkipCause::GitTagMissing(release.version.clone()));
            }
            JobReleaseState::Waiting | JobReleaseState::Released => return JobStep::Nothing,
            JobReleaseState::Approved { by_policy, by_job, is_refused } => (by_policy, by_job, *is_refused),
        };

        if !release.is_released() {
            if !by_policy.lacks_version_tag() && !by_job.lacks_version_tag() {
                return JobStep::Nothing;
            }
            if is_refused {
                return self.fail_while_wanted(release, releases, FailureCause::Refused);
            }
        }

        let due = by_job.0.iter().filter(|tag| self.is_due(tag, release));
        let due = due.filter(|tag| !self.is_left_to_later_release(tag, release, releases));
        let (writes, without_git_tag): (Vec<_>, Vec<_>) =
            due.partition(|tag| self.has_git_tag(release, release.version_of(tag)));
        let list_names = |is_selected: &dyn Fn(&ReleaseTag) -> bool| -> Vec<Tag> {
            writes.iter().filter(|tag| is_selected(tag)).map(|tag| tag.name.clone()).collect()
        };

        let behind = list_names(&|tag| {
            tag.may_undo_rollback() && release.is_version_released(release.version_of(tag))
        });
        if !behind.is_empty() {
            JobStep::Fail(FailureCause::TagsBehind(behind))
        } else if is_refused {
            JobStep::Nothing
        } else if writes.iter().any(|tag| tag.change == TagChange::Create) {
            // Without `--tag`, the promotion of a fix is refused if `latest` is behind the newest release.
            JobStep::Promote(self.list_promoted_tags(release, by_job, &writes))
        } else if let Some(tag) = without_git_tag.first() {
            JobStep::Skip(SkipCause::GitTagMissing(release.version_of(tag).clone()))
        } else if writes.is_empty() {
            JobStep::Nothing
        } else {
            JobStep::Skip(SkipCause::NoVersionTag(list_names(&|_| true)))
        }
    }

    /// The value of `--tag` for these writes. Its version tags tell `promote` which versions of the commit count, so it may
    /// need one that exists already.
    fn list_promoted_tags(
        &self,
        release: &JobRelease,
        plan: &ReleaseTags,
        writes: &[&ReleaseTag],
    ) -> Vec<Tag> {
        let named: Vec<_> =
            writes.iter().filter(|tag| tag.form == TagForm::Version).map(|tag| &tag.version).collect();
        let names_versions = !named.is_empty()
            || !release.untagged_versions.is_empty()
            || self.has_deleted_version(&release.commit, &release.commit_versions);

        let is_listed = |tag: &&ReleaseTag| {
            let adds_version =
                names_versions && tag.form == TagForm::Version && !named.contains(&&tag.version);
            writes.iter().any(|write| write.name == tag.name || adds_version && write.version == tag.version)
        };
        plan.0.iter().filter(is_listed).map(|tag| tag.name.clone()).collect()
    }

    /// Whether a release of this commit has its git tag.
    fn is_commit_tagged(&self, commit: &CommitHash, releases: &[JobRelease]) -> bool {
        releases
            .iter()
            .any(|release| release.commit == *commit && self.has_git_tag(release, &release.version))
    }

    fn is_due(&self, tag: &ReleaseTag, release: &JobRelease) -> bool {
        let version = release.version_of(tag);
        tag.is_due(version, release.is_version_released(version), &self.image_versions)
    }

    /// If a tag such as `staging` was deleted, the plan of each released version creates it. Only the latest commit gets it, so
    /// that the tag does not pass through old releases.
    fn is_left_to_later_release(
        &self,
        tag: &ReleaseTag,
        release: &JobRelease,
        releases: &[JobRelease],
    ) -> bool {
        let gets_tag = |other: &JobRelease| {
            let JobReleaseState::Approved { by_job, is_refused: false, .. } = &other.state else {
                return false;
            };
            let planned = by_job.0.iter().find(|planned| planned.name == tag.name);
            planned.is_some_and(|planned| self.has_git_tag(other, other.version_of(planned)))
        };

        tag.change == TagChange::Create
            && release.is_version_released(release.version_of(tag))
            && releases.iter().any(|other| other.sequence > release.sequence && gets_tag(other))
    }

    /// A candidate that cannot be released fails the job until the project has given it up. A job that always fails would
    /// hide the next dissent.
    fn fail_while_wanted(
        &self,
        candidate: &JobRelease,
        releases: &[JobRelease],
        cause: FailureCause,
    ) -> JobStep {
        if !self.has_git_tag(candidate, &candidate.version) {
            return JobStep::Skip(SkipCause::GitTagMissing(candidate.version.clone()));
        }

        let replaces = |release: &&JobRelease| {
            release.is_released()
                && release.version > candidate.version
                && release.sequence >= candidate.sequence
                && self.may_own(&release.candidate_tags)
        };
        match releases.iter().filter(replaces).map(|release| &release.version).min() {
            Some(version) => JobStep::Skip(SkipCause::Replaced(version.clone())),
            None => JobStep::Fail(cause),
        }
    }

    pub(super) fn has_git_tag(&self, release: &JobRelease, version: &ReleaseVersion) -> bool {
        self.has_version_in_git(&release.commit, version) && !release.untagged_versions.contains(version)
    }

    fn has_version_in_git(&self, commit: &CommitHash, version: &ReleaseVersion) -> bool {
        self.tagged_versions.as_ref().is_none_or(|tagged| tagged.contains(commit, version))
    }
}

impl JobRelease {
    /// The job of a deleted git tag can leave its own index of the commit. So an index with the tag `git-COMMIT-VERSION`
    /// comes first, and then one with the plain tag `git-COMMIT`, which the last job has moved.
    fn rank_candidate_tags(&self) -> Option<(bool, bool)> {
        let rank = |tag: &Tag| {
            let versions = list_versions_in_candidate_tag(tag);
            (versions.contains(&self.version), versions.is_empty() && split_candidate_tag(tag).is_some())
        };
        self.candidate_tags.iter().map(rank).max()
    }

    /// Whether the main version was promoted. A commit with several git tags has further versions.
    fn is_released(&self) -> bool {
        self.is_version_released(&self.version)
    }

    /// Whether the release is approved, and this one of its versions was promoted.
    fn is_version_released(&self, version: &ReleaseVersion) -> bool {
        match &self.state {
            JobReleaseState::Waiting
            | JobReleaseState::DisputedCandidate
            | JobReleaseState::DisputedRelease => false,
            JobReleaseState::Released => true,
            JobReleaseState::Approved { by_policy, by_job, .. } => {
                by_policy.is_released(Some(version)) || by_job.is_released(Some(version))
            }
        }
    }

    pub(super) fn version_of<'a>(&'a self, tag: &'a ReleaseTag) -> &'a ReleaseVersion {
        tag.version.as_ref().unwrap_or(&self.version)
    }

    fn has_version_tag(&self, name: &Tag) -> bool {
        let JobReleaseState::Approved { by_job, .. } = &self.state else { return false };
        by_job.0.iter().any(|tag| tag.name == *name && tag.form == TagForm::Version)
    }
}
