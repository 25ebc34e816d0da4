//! Finds the builds that lack this builder's vote. The search starts at git, and never lists the tags of a registry.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt as _};
use jiff::Timestamp;
use quorate_clients::registry::RawManifest;
use quorate_judge::image_parts::{GatheredImage, fetch_required_manifest};
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::mirror::{GitMirror, GitRef};
use quorate_rebuild::source_check::SourceCheck;
use quorate_report::rebuild::{RebuildRow, RebuildStatus};
use quorate_report::style::format_count;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, NixSystem, Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::decision::ownership::list_version_tags_of_ref;
use quorate_verify::policy::decision::withdrawn_images::find_platform_withdrawal;
use quorate_verify::policy::model::names::{spell_ref_in_tag, to_tag_characters};
use quorate_verify::policy::moved_git_tag::{ImageUnderTag, find_released_commit};
use quorate_verify::policy::rebuild::{
    RebuildAction, RebuildOrder, RefToRebuild, find_platform_manifest, plan_rebuild_actions, rule_allows_ref,
};
use quorate_verify::policy::rejected_votes::find_rejected_votes;
use quorate_verify::policy::{AgreementLevel, Glob, ReleaseExpectations};

use super::{RebuildProject, RebuildRun, RebuildTask, TagTimeLimit};

const MAX_CONCURRENT_CANDIDATES: usize = 4;

/// An image that may be the build of a commit.
struct FoundImage {
    /// The tag that the search has tried. `None` if the user has named the image.
    tag: Option<Tag>,
    votes: GatheredImage,
}

/// The result of the search among the version tags of one commit's refs.
struct ReleaseSearch<'m> {
    release: Option<FoundImage>,
    /// The refs without the git tags that have moved. If `1.4.2` was released from another commit, `v1.4.2` is not here.
    open_refs: Vec<&'m GitRef>,
    /// The rows of the git tags that have moved.
    tasks: Vec<RebuildTask>,
    absent_tags: Vec<Tag>,
}

impl RebuildRun<'_> {
    /// The tasks for one repository and source, newest first.
    pub(super) async fn find_tasks(
        &self,
        project: &RebuildProject,
        mirror: &GitMirror,
        new_tags: &BTreeMap<String, Timestamp>,
    ) -> Result<Vec<RebuildTask>, Error> {
        let refs = match &project.candidate {
            Some(candidate) => self.find_refs_of_named_image(project, mirror, candidate).await?,
            None => self.recent_refs(project, mirror, new_tags).await,
        };

        let mut commits: BTreeMap<_, Vec<&GitRef>> = BTreeMap::new();
        for git_ref in refs {
            commits.entry((Reverse(git_ref.committer_time), &git_ref.commit)).or_default().push(git_ref);
        }

        let mut ref_names: BTreeMap<&CommitHash, Vec<&str>> = BTreeMap::new();
        for git_ref in &mirror.refs {
            ref_names.entry(&git_ref.commit).or_default().push(&git_ref.name);
        }

        let searches = commits.iter().map(async |((_, commit), refs)| {
            let names = ref_names.get(commit).map_or(&[][..], Vec::as_slice);
            // One candidate that cannot be read must not hide the others.
            self.find_commit_tasks(project, commit, refs, names).await.unwrap_or_else(|error| {
                refs.iter()
                    .map(|git_ref| {
                        RebuildTask::Report(new_report_row(project, git_ref, None).with_error(&error))
                    })
                    .collect()
            })
        });
        Ok(stream::iter(searches).buffered(MAX_CONCURRENT_CANDIDATES).concat().await)
    }

    pub(super) fn allowed_refs<'m>(
        &self,
        project: &RebuildProject,
        mirror: &'m GitMirror,
    ) -> Vec<&'m GitRef> {
        let rules = self.context.policy.rules_for_repository(&project.repository);
        let is_allowed = |GitRef { name, .. }: &&GitRef| {
            project.includes_ref(name) && rules.iter().any(|rule| rule_allows_ref(rule, name))
        };
        mirror.refs.iter().filter(is_allowed).collect()
    }

    /// The branches and the recent tags that this machine is responsible for.
    async fn recent_refs<'m>(
        &self,
        project: &RebuildProject,
        mirror: &'m GitMirror,
        new_tags: &BTreeMap<String, Timestamp>,
    ) -> Vec<&'m GitRef> {
        let mut refs = self.allowed_refs(project, mirror);
        if refs.is_empty() {
            let patterns: Vec<&str> = project.refs.iter().map(Glob::as_str).collect();
            let read_as = if patterns.is_empty() {
                String::new()
            } else {
                format!("; `--ref` means {}", patterns.join(", "))
            };
            self.messages
                .warn(&format!("no branch or tag matches both `--ref` and `refs` of the policy{read_as}"));
        }

        let tag_time =
            |git_ref: &GitRef| new_tags.get(&git_ref.name).map_or(git_ref.created, |seen| seen.as_second());
        let (machine_number, machine_count) = self.scope.machine_share;
        let is_ours = |commit: &CommitHash| {
            let hash_byte = Digest::of(commit.as_str().as_bytes()).as_bytes()[0];
            let assigned_machine = hash_byte % machine_count + 1;
            assigned_machine == machine_number
        };
        refs.retain(|git_ref| is_ours(&git_ref.commit));
        self.remove_old_tags(&mut refs, new_tags);
        refs.sort_by_key(|git_ref| Reverse((tag_time(git_ref), git_ref.created)));

        let (tags, branches): (Vec<_>, Vec<_>) = refs.into_iter().partition(|git_ref| git_ref.is_tag());
        let limit = self.scope.max_refs;
        if tags.len().max(branches.len()) > limit {
            self.messages.note(&format!(
                "only the newest {limit} tags and branches are checked; `--newest N` checks more"
            ));
        }
        [self.take_newest(branches, project, mirror).await, self.take_newest(tags, project, mirror).await]
            .concat()
    }

    fn remove_old_tags(&self, refs: &mut Vec<&GitRef>, new_tags: &BTreeMap<String, Timestamp>) {
        let now = clock::now();
        let earlier_count = refs.len();
        refs.retain(|git_ref| {
            !git_ref.is_tag()
                || self.scope.since.includes_tag(git_ref, new_tags.get(&git_ref.name).copied(), now)
        });

        if refs.len() < earlier_count {
            let tags = format_count(earlier_count - refs.len(), "git tag");
            self.messages.note(&match self.scope.since {
                TagTimeLimit::Fixed(time) => format!("`--since` leaves out {tags} from before {time}"),
                TagTimeLimit::MaxAge(_) => {
                    format!("the age limit leaves out {tags}; `--since any` lifts it")
                }
            });
        }
    }

    /// The first refs that pass the checks of the source, and as many that do not. Anyone who can push can create refs of
    /// the second kind, with any date. With one limit for both, 200 unsigned git tags dated tomorrow would hide the signed `v1.4.2`.
    async fn take_newest<'m>(
        &self,
        mut refs: Vec<&'m GitRef>,
        project: &RebuildProject,
        mirror: &GitMirror,
    ) -> Vec<&'m GitRef> {
        let limit = self.scope.max_refs;
        if refs.len() <= limit || self.source_requirements.is_empty() {
            refs.truncate(limit);
            return refs;
        }

        let (mut passed, mut failed) = (Vec::new(), Vec::new());
        for git_ref in refs {
            if passed.len() == limit {
                break;
            }
            let check = self.source_requirements.check_ref(project.to_source(mirror), git_ref);
            match Box::pin(check).await {
                Ok(SourceCheck::Passed(_)) => passed.push(git_ref),
                _ => failed.push(git_ref),
            }
        }
        failed.truncate(limit);
        [passed, failed].concat()
    }

    pub(super) fn candidate_tag(&self, commit: &CommitHash) -> Result<Tag, Error> {
        let tag = format!("{}{:.*}", self.scope.commit_prefix, self.scope.commit_length, commit.as_str());
        tag.parse().map_err(|_| {
            Error::invalid_request(format!("`{tag}` is not a valid tag")).hint("check `--commit-prefix`")
        })
    }

    /// The tag that a merge job gives its candidate, such as `git-v1.4.2`.
    pub(super) fn candidate_tag_of_git_tag(&self, git_ref: &GitRef) -> Option<Tag> {
        let name = git_ref.name.strip_prefix("refs/tags/")?;
        format!("{}{}", self.scope.commit_prefix, to_tag_characters(name)).parse().ok()
    }

    /// The tags of a released version, such as `1.4.2` for `v1.4.2`. They keep its index after a clean-up has removed `git-COMMIT`.
    fn list_version_tags(&self, repository: &Repository, git_ref: &GitRef) -> Vec<Tag> {
        list_version_tags_of_ref(self.context.policy, repository, &git_ref.name).into_iter().collect()
    }

    /// The first of these tags that exists, with its manifest.
    async fn fetch_first_manifest(
        &self,
        repository: &Repository,
        tags: impl IntoIterator<Item = Tag>,
    ) -> Result<Option<(Tag, RawManifest)>, Error> {
        let registry = self.step_registry();
        for tag in tags {
            if let Some(manifest) = registry.fetch_manifest(&repository.at_tag(tag.clone())).await? {
                return Ok(Some((tag, manifest)));
            }
        }
        Ok(None)
    }

    /// The image under the first of these tags that exists.
    async fn fetch_first_image(
        &self,
        repository: &Repository,
        tags: impl IntoIterator<Item = Tag>,
    ) -> Result<Option<FoundImage>, Error> {
        let Some((tag, manifest)) = self.fetch_first_manifest(repository, tags).await? else {
            return Ok(None);
        };
        self.fetch_votes(repository, Some(tag), manifest).await.map(Some)
    }

    async fn fetch_votes(
        &self,
        repository: &Repository,
        tag: Option<Tag>,
        manifest: RawManifest,
    ) -> Result<FoundImage, Error> {
        let context = self.context.with_deadline(self.step_timeout);
        let (parts, skipped) = Box::pin(context.fetch_image_parts(repository.into(), manifest)).await?;

        let expected = ReleaseExpectations::default();
        let mut votes = context.judge_own_votes(repository.into(), &parts, &skipped, &expected)?.gathered;
        votes.add_unproven_votes(&self.voter.name, &parts, context.policy, context.trusts);
        Ok(FoundImage { tag, votes })
    }

    /// The rows of a git tag whose version is taken, if `image` is the release of an earlier commit of that git tag. For example,
    /// `v1.4.2` was released, and then moved to a fix. `1.4.2` cannot move, so a build of the fix would be in vain.
    fn report_moved_git_tag(
        &self,
        project: &RebuildProject,
        git_ref: &GitRef,
        image: &FoundImage,
    ) -> Option<Vec<RebuildTask>> {
        let policy = self.context.policy;
        let tag = image.tag.as_ref()?;
        let GatheredImage { candidate, evidence, .. } = &image.votes;
        let image = ImageUnderTag { tag, candidate, evidence };
        let released = find_released_commit(policy, image, &git_ref.name, &git_ref.commit, clock::now())?;

        let detail = format!(
            "the git tag has moved, but `{tag}` is already released from commit {:.12}; release this commit under a new version",
            released.as_str()
        );
        let rows = project.systems.iter().map(|system| new_report_row(project, git_ref, Some(*system)));
        Some(rows.map(|row| RebuildTask::Report(row.with_status(RebuildStatus::Waiting, &detail))).collect())
    }

    /// The image of a ref, if the candidate of its commit is the build of another ref. For example, `git-COMMIT` is the build of
    /// `v1.4.2-rc.1`, and contains that version. So the jobs of `init` also tag the build of `v1.4.2` as `git-COMMIT-v1.4.2`.
    async fn fetch_image_of_ref(
        &self,
        repository: &Repository,
        git_ref: &GitRef,
        shared: &GatheredImage,
    ) -> Result<Option<FoundImage>, Error> {
        let mut voted_refs =
            shared.evidence.attestations.iter().filter_map(|vote| vote.statement().build.git_ref.as_ref());
        if voted_refs.any(|name| *name == git_ref.name) {
            return Ok(None);
        }

        let with_ref =
            format!("{}-{}", self.candidate_tag(&git_ref.commit)?, spell_ref_in_tag(&git_ref.name));
        let mut tags = Vec::from_iter(with_ref.parse::<Tag>().ok());
        tags.extend(self.list_version_tags(repository, git_ref));
        tags.extend(self.candidate_tag_of_git_tag(git_ref));

        let found = self.fetch_first_manifest(repository, tags).await?;
        let Some((tag, manifest)) =
            found.filter(|(_, manifest)| manifest.digest != shared.candidate.digest())
        else {
            return Ok(None);
        };
        self.fetch_votes(repository, Some(tag), manifest).await.map(Some)
    }

    /// The tasks for the refs of one commit. `all_ref_names` has all its refs, also those that are not rebuilt.
    ///
    /// For the git tag `v1.4.2`, the searches try `git-COMMIT`, then `1.4.2`, and then `git-v1.4.2`. The image of the first two may
    /// be the build of another ref of the commit, so [`Self::fetch_image_of_ref`] then also tries `git-COMMIT-v1.4.2`.
    async fn find_commit_tasks(
        &self,
        project: &RebuildProject,
        commit: &CommitHash,
        refs: &[&GitRef],
        all_ref_names: &[&str],
    ) -> Result<Vec<RebuildTask>, Error> {
        let plan = async |image: FoundImage, refs: &[&GitRef]| {
            Box::pin(self.plan_image_tasks(project, &image, refs, all_ref_names)).await
        };
        if let Some(image) = self.fetch_named_image(project).await? {
            return plan(image, refs).await;
        }

        let commit_tag = self.candidate_tag(commit)?;
        if let Some(image) = self.fetch_first_image(&project.repository, [commit_tag.clone()]).await? {
            return plan(image, refs).await;
        }

        let ReleaseSearch { release, open_refs, mut tasks, absent_tags } =
            self.search_version_tags(project, refs).await?;
        if let Some(image) = release {
            tasks.extend(plan(image, &open_refs).await?);
            return Ok(tasks);
        }

        // Most branches never get a candidate, so they get no row.
        for git_ref in open_refs.iter().filter(|git_ref| git_ref.is_tag()) {
            let merge_job_tag = self.candidate_tag_of_git_tag(git_ref);
            if let Some(image) = self.fetch_first_image(&project.repository, merge_job_tag.clone()).await? {
                tasks.extend(plan(image, std::slice::from_ref(git_ref)).await?);
            } else {
                let tried = [&commit_tag].into_iter().chain(&absent_tags).chain(&merge_job_tag);
                tasks.push(report_missing_candidate(project, git_ref, tried));
            }
        }
        Ok(tasks)
    }

    /// The image that the user has passed as an argument, such as `ghcr.io/acme/app:1.4.2`.
    async fn fetch_named_image(&self, project: &RebuildProject) -> Result<Option<FoundImage>, Error> {
        let Some(candidate) = &project.candidate else { return Ok(None) };
        let manifest = fetch_required_manifest(&self.step_registry(), candidate).await?;
        self.fetch_votes(&project.repository, None, manifest).await.map(Some)
    }

    /// Looks for a release of one of these refs, such as `1.4.2` for `v1.4.2`.
    async fn search_version_tags<'m>(
        &self,
        project: &RebuildProject,
        refs: &[&'m GitRef],
    ) -> Result<ReleaseSearch<'m>, Error> {
        let mut search = ReleaseSearch {
            release: None,
            open_refs: refs.to_vec(),
            tasks: Vec::new(),
            absent_tags: Vec::new(),
        };
        for git_ref in refs {
            let version_tags = self.list_version_tags(&project.repository, git_ref);
            let Some(image) = self.fetch_first_image(&project.repository, version_tags.clone()).await? else {
                search.absent_tags.extend(version_tags);
                continue;
            };
            let Some(rows) = self.report_moved_git_tag(project, git_ref, &image) else {
                search.release = Some(image);
                break;
            };
            search.tasks.extend(rows);
            search.open_refs.retain(|open| open.name != git_ref.name);
        }
        Ok(search)
    }

    /// The tasks for refs of one commit whose candidate is `image`.
    async fn plan_image_tasks(
        &self,
        project: &RebuildProject,
        image: &FoundImage,
        refs: &[&GitRef],
        all_ref_names: &[&str],
    ) -> Result<Vec<RebuildTask>, Error> {
        let mut tasks = Vec::new();
        for git_ref in refs {
            let of_ref = match project.candidate {
                None => Box::pin(self.fetch_image_of_ref(&project.repository, git_ref, &image.votes)).await?,
                Some(_) => None,
            };

            let image = of_ref.as_ref().unwrap_or(image);
            tasks.extend(self.report_moved_git_tag(project, git_ref, image).unwrap_or_else(|| {
                let plan = |system: &NixSystem| {
                    self.plan_ref_tasks(project, &image.votes, git_ref, *system, all_ref_names)
                };
                project.systems.iter().flat_map(plan).collect()
            }));
        }
        Ok(tasks)
    }

    /// The tasks for one ref and system.
    fn plan_ref_tasks(
        &self,
        project: &RebuildProject,
        GatheredImage { candidate, evidence, .. }: &GatheredImage,
        git_ref: &GitRef,
        system: NixSystem,
        all_ref_names: &[&str],
    ) -> Vec<RebuildTask> {
        let policy = self.context.policy;
        let row = new_report_row(project, git_ref, Some(system));
        // A person who names a withdrawn image wants to examine it.
        if project.candidate.is_none()
            && let Some(withdrawal) = find_platform_withdrawal(policy, candidate, system)
        {
            let detail = format!("withdrawn: {}", withdrawal.reason);
            return vec![RebuildTask::Report(row.with_status(RebuildStatus::Withdrawn, detail))];
        }
        let Some(manifest) = find_platform_manifest(policy, candidate, system) else { return Vec::new() };

        let key = self.voter.key.clone().filter(|_| self.voter.can_start_builds).map(Into::into);
        let checkout = RefToRebuild {
            builder: &self.voter.name,
            key: key.as_ref(),
            source: project.source_uri.as_deref(),
            git_ref: &git_ref.name,
            commit: &git_ref.commit,
            refs_of_commit: all_ref_names,
            sequence: self.voter.sequence.unwrap_or(git_ref.committer_time),
            target: self.scope.target.as_deref(),
            system,
        };
        let work = plan_rebuild_actions(policy, candidate, evidence, checkout, clock::now());
        if work == [RebuildAction::Wait] {
            let rejected = find_rejected_votes(policy, candidate, evidence, checkout, clock::now());
            let row = if rejected.is_empty() { row } else { row.with_manifest(manifest) };
            return vec![RebuildTask::Report(row.waiting(&rejected))];
        }
        work.into_iter().map(|work| self.to_task(project, git_ref, system, manifest, work)).collect()
    }

    /// Only a refusal gets the manifest, and with it a report.
    fn to_task(
        &self,
        project: &RebuildProject,
        git_ref: &GitRef,
        system: NixSystem,
        manifest: Digest,
        work: RebuildAction,
    ) -> RebuildTask {
        let row = new_report_row(project, git_ref, Some(system));
        let row = match work {
            RebuildAction::Build(order) => return self.to_build_task(project, git_ref, system, *order),
            RebuildAction::Wait => row.waiting(&[]),
            RebuildAction::Voted => row.with_status(RebuildStatus::Already, "voted before"),
            RebuildAction::Expired(reason) => row.with_status(
                RebuildStatus::Already,
                format!(
                    "voted before; the vote has expired ({reason}), and is renewed if another builder \
                     votes again"
                ),
            ),
            RebuildAction::Dissented(manifest) => row
                .with_manifest(manifest)
                .with_status(RebuildStatus::Dissented, "differs, and the dissent is signed"),
            RebuildAction::Contradiction(detail) => {
                row.with_manifest(manifest).with_status(RebuildStatus::Contradiction, detail)
            }
            RebuildAction::UnlistedTarget(target) => row.with_manifest(manifest).with_error(
                &Error::invalid_request(format!(
                    "a vote names the target {target:?}, and the policy lists no targets"
                ))
                .hint_policy_change(&format!(
                    "if this is the released package, add `targets = [{target:?}]` to `[[image]]`, or \
                     `--target NAME`"
                )),
            ),
        };
        RebuildTask::Report(row)
    }

    fn to_build_task(
        &self,
        project: &RebuildProject,
        git_ref: &GitRef,
        system: NixSystem,
        order: RebuildOrder,
    ) -> RebuildTask {
        if let Some((reason, detail)) = order.missing_proof.as_ref().filter(|_| !self.retry) {
            let row = new_report_row(project, git_ref, Some(system));
            return RebuildTask::Report(
                row.with_manifest(order.manifest).with_missing_proof(*reason, detail),
            );
        }

        let nar_hashes =
            if self.agreement(&project.repository, order.target.as_deref()) == AgreementLevel::Build {
                order.other_results.iter().map(|result| result.nar_hash).collect()
            } else {
                Vec::new()
            };
        RebuildTask::Run(RebuildJob {
            repository: project.repository.clone(),
            source_uri: project.source_uri.clone(),
            git_ref: git_ref.name.clone(),
            commit: git_ref.commit.clone(),
            committer_time: git_ref.committer_time,
            system,
            target: order.target,
            manifest: order.manifest,
            config_digest: order.config_digest,
            nar_hashes,
            may_dissent: order.is_build_of_ref,
            renews_vote: order.renews_vote,
        })
    }
}

fn report_missing_candidate<'t>(
    project: &RebuildProject,
    git_ref: &GitRef,
    tried: impl Iterator<Item = &'t Tag>,
) -> RebuildTask {
    let tried: Vec<&str> = tried.map(Tag::as_str).collect();
    let detail = format!("waiting for its candidate; looked for {}", tried.join(", "));
    RebuildTask::Report(new_report_row(project, git_ref, None).with_status(RebuildStatus::Waiting, detail))
}

fn new_report_row(project: &RebuildProject, git_ref: &GitRef, system: Option<NixSystem>) -> RebuildRow {
    RebuildRow::new(&project.repository, Some((&git_ref.name, &git_ref.commit)), system)
}
