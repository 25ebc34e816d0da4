//! `rebuild`: builds the releases that other builders have voted for, and votes for those that are identical.
//!
//! Fetch the git refs → find the work (`find`) → build and compare (`run`) → sign (`vote`). `reports` tells the
//! project how far each vote has come.

pub(crate) mod check;
mod difference;
mod disk_space;
mod find;
mod installer;
mod named_image;
mod nar_hash_guard;
mod old_builds;
mod reports;
mod run;
mod since;
mod vote;
mod voter;
mod working_request;

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroU8;
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicBool;
use std::time::Duration;

pub(crate) use disk_space::KeptBuilds;
pub(crate) use installer::Installer;
use quorate_clients::registry::Registry;
use quorate_rebuild::disk_space::is_nearly_full;
use quorate_rebuild::is_disk_full;
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::machine::BuildMachine;
use quorate_rebuild::mirror::GitMirror;
use quorate_rebuild::source_check::{FetchedSource, SourceCheck, SourceProof, SourceRequirements};
use quorate_rebuild::state::StateFolder;
use quorate_report::rebuild::{RebuildReport, RebuildRow, RebuildStatus};
use quorate_system::clock;
use quorate_system::messages::Messages;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::{NixSystem, Reference, Repository};
use quorate_verify::policy::{AgreementLevel, Glob};
pub(crate) use since::TagTimeLimit;
pub(crate) use vote::uncounted_vote_error;
pub(crate) use voter::{SignVoteCallback, VoterSettings};
pub(crate) use working_request::{FormatRequestCallback, WorkingRequest};

use quorate_judge::context::JudgingContext;

const OFF_BRANCH_HINT: &str = "ask the project who pushed it. For a backport, first protect its branch on the forge, and then \
    name all branches, as in `--on-branch 'main,release/*'`. `quorate explain source-off-branch` has more";
/// Without a signature, the branch is the only check, and anyone who can push would get the vote.
const SIGNED_GIT_TAG_HINT: &str = "the git tag has a valid signature. If that is enough for you, use `--on-branch any`. Or protect the \
    branch on the forge, and name all branches, as in `--on-branch 'main,release/*'`";

/// An image repository and the git repository that it is built from.
pub(crate) struct RebuildProject {
    pub(crate) repository: Repository,
    /// The only candidate to check.
    pub(crate) candidate: Option<Reference>,
    /// The address that git fetches.
    pub(crate) url: String,
    /// The name of the git repository in votes.
    pub(crate) source_uri: Option<String>,
    /// The full patterns of `--ref`. Empty: all branches and tags that the policy allows.
    pub(crate) refs: Vec<Glob>,
    /// The branches that `--ref` or the owner's own policy names.
    pub(crate) built_branches: Vec<Glob>,
    pub(crate) systems: Vec<NixSystem>,
}

/// The part of the work that this machine does.
pub(crate) struct RebuildScope {
    pub(crate) projects: Vec<RebuildProject>,
    pub(crate) target: Option<String>,
    pub(crate) since: TagTimeLimit,
    /// The most tags, and the most branches, of one project.
    pub(crate) max_refs: usize,
    /// The number of this machine, from 1, and the number of machines that divide the commits.
    pub(crate) machine_share: (u8, NonZeroU8),
    pub(crate) commit_prefix: String,
    pub(crate) commit_length: usize,
}

impl RebuildProject {
    fn to_source<'a>(&'a self, mirror: &'a GitMirror) -> FetchedSource<'a> {
        FetchedSource {
            mirror,
            url: &self.url,
            uri: self.source_uri.as_deref(),
            built_branches: &self.built_branches,
        }
    }

    fn includes_job(&self, job: &RebuildJob) -> bool {
        job.repository == self.repository
            && job.source_uri == self.source_uri
            && self.includes_ref(&job.git_ref)
    }

    /// Whether `--ref` allows a branch or tag.
    fn includes_ref(&self, name: &str) -> bool {
        self.refs.is_empty() || self.refs.iter().any(|pattern| pattern.matches(name))
    }
}

/// The result of the search for one ref and system.
enum RebuildTask<Job = RebuildJob> {
    /// There is nothing to build or sign.
    Report(RebuildRow),
    Run(Job),
}

/// A task after the checks of its source.
type CheckedTask = RebuildTask<(RebuildJob, SourceProof)>;

/// The git repositories that a run has fetched, by their addresses.
pub(crate) struct FetchedMirrors {
    by_url: BTreeMap<String, GitMirror>,
    time_limit: Duration,
}

impl FetchedMirrors {
    /// `time_limit` applies to each fetch.
    pub(crate) fn new(time_limit: Duration) -> Self {
        Self { by_url: BTreeMap::new(), time_limit }
    }

    /// Fetches a repository once for each run, and notes its new git tags.
    pub(crate) async fn fetch(
        &mut self,
        url: &str,
        source_uri: Option<&str>,
        folder: &mut StateFolder,
    ) -> Result<&GitMirror, Error> {
        let mirror = match self.by_url.entry(url.to_owned()) {
            Entry::Occupied(fetched) => fetched.into_mut(),
            Entry::Vacant(new) => {
                new.insert(GitMirror::fetch(folder.path(), url, source_uri, self.time_limit).await?)
            }
        };
        let now = clock::now();
        folder.state.new_tags.extend(mirror.new_tags.drain(..).map(|tag| (tag, now)));
        Ok(mirror)
    }
}

/// The row of a job, before its result.
fn new_job_row(job: &RebuildJob) -> RebuildRow {
    RebuildRow::new(&job.repository, Some((&job.git_ref, &job.commit)), Some(job.system))
        .with_manifest(job.manifest)
}

/// The row of a project whose work is not known. A full disk stays until a person acts, so it is notified.
fn report_unread_project(project: &RebuildProject, error: &Error, state: &Path) -> RebuildRow {
    let row = RebuildRow::new(&project.repository, None, None);
    // The messages of git may be translated.
    let may_lack_space =
        is_disk_full(error) || (error.kind() == ErrorKind::Undecided && is_nearly_full(state));
    if may_lack_space { row.with_missing_space(error) } else { row.with_error(error) }
}

/// Returns the error of a full disk as a value. The run then goes on, because it may still free space or vote.
fn try_saving_state(folder: &StateFolder) -> Result<Option<Error>, Error> {
    match folder.save() {
        Err(error) if is_disk_full(&error) => Ok(Some(error)),
        saved => saved.map(|()| None),
    }
}

/// One run.
pub(crate) struct RebuildRun<'a> {
    pub(crate) registry: &'a Registry,
    /// The time limit for the requests of one step.
    pub(crate) step_timeout: Duration,
    pub(crate) context: JudgingContext<'a>,
    /// Whether the policy comes from the source, and not from the owner of this machine (invariant 57).
    pub(crate) is_policy_fetched: bool,
    pub(crate) scope: RebuildScope,
    pub(crate) source_requirements: SourceRequirements,
    pub(crate) voter: VoterSettings,
    /// `None` if another container or job builds.
    pub(crate) machine: Option<BuildMachine>,
    /// `None` if another container or job signs.
    pub(crate) sign: Option<SignVoteCallback<'a>>,
    /// The folder with the builds, as a path without links.
    pub(crate) builds_folder: PathBuf,
    /// The folder for published images that differ from their builds.
    pub(crate) published_folder: PathBuf,
    /// The jobs that the signing half found. With them, no registry is read.
    pub(crate) given_jobs: Option<Vec<RebuildJob>>,
    /// All jobs of that list, also those that another machine builds.
    pub(crate) listed_jobs: Vec<RebuildJob>,
    pub(crate) dry_run: bool,
    /// Whether to forget all earlier results and failures, and to replace votes that lack a proof.
    pub(crate) retry: bool,
    /// The time between two runs.
    pub(crate) round: Duration,
    pub(crate) findings: &'a RegistryFindings,
    pub(crate) messages: &'a dyn Messages,
    pub(crate) format_request: FormatRequestCallback<'a>,
}

impl RebuildRun<'_> {
    /// Names the systems for which a release also needs this builder's vote, and which this run does not build.
    fn note_unbuilt_systems(&self) {
        let policy = self.context.policy;
        let builder = policy.builders().iter().find(|builder| builder.name == self.voter.name);

        let mut others = BTreeSet::new();
        for project in &self.scope.projects {
            for rule in policy.rules_for_repository(&project.repository) {
                let required_since = rule.since.keys().filter_map(|platform| rule.optional.get(platform));
                let unbuilt = rule.required.values().chain(required_since).filter(|system| {
                    !project.systems.contains(system)
                        && builder.is_some_and(|builder| builder.can_vote_for(**system))
                });
                others.extend(unbuilt.map(NixSystem::tag_suffix));
            }
        }

        if !others.is_empty() {
            let others = Vec::from_iter(others).join(",");
            self.messages.note(&format!(
                "this run does not build {others}: use `--platform`, here or on another machine"
            ));
        }
    }

    /// Does all work, and also returns the jobs that still need a build. The failure of one job is a row of the report.
    pub(crate) async fn run(
        &self,
        mut mirrors: FetchedMirrors,
        folder: &mut StateFolder,
    ) -> Result<(RebuildReport, Vec<RebuildJob>), Error> {
        if let Some(machine) = self.machine.as_ref().filter(|_| !self.dry_run) {
            machine.prepare(self.messages)?;
        }
        self.forget_old_builds(&mut folder.state).await;
        self.note_unbuilt_systems();

        let mut tasks = Vec::new();
        let mut rows = Vec::new();
        let mut unread = Vec::new();
        // All votes are read before the first build, while the git refs are still current.
        for project in &self.scope.projects {
            match self.find_project_tasks(project, &mut mirrors, folder).await {
                Ok(found) => tasks.extend(found.into_iter().map(|task| (project, task))),
                Err(error) => {
                    rows.push(report_unread_project(project, &error, folder.path()));
                    unread.push(project);
                }
            }
        }
        let mut save_error = try_saving_state(folder)?;

        let kept = KeptBuilds {
            builds_folder: &self.builds_folder,
            published_folder: &self.published_folder,
            is_building_half: self.sign.is_none(),
            old_results: self.list_old_results(&tasks, &unread),
            messages: self.messages,
        };
        Box::pin(self.report_search(&tasks)).await;

        let mut unbuilt = Vec::new();
        for (project, task) in tasks {
            match (task, mirrors.by_url.get(&project.url)) {
                (RebuildTask::Report(row), _) => rows.push(row),
                (RebuildTask::Run((job, SourceProof { signer, branch })), Some(mirror)) => {
                    let row =
                        Box::pin(self.run_job(&job, mirror, &kept, folder)).await.with_source(signer, branch);
                    Box::pin(self.report_row(&job.repository, &row)).await;
                    if matches!(row.status, RebuildStatus::Unbuilt | RebuildStatus::Failed) {
                        unbuilt.push(job);
                    }
                    rows.push(row);
                    save_error = try_saving_state(folder)?;
                }
                (RebuildTask::Run(_), None) => {}
            }
        }

        let denials = Box::pin(self.list_upload_denials(&rows)).await;
        rows.extend(denials);
        if let (Some(error), Some(project)) = (save_error, self.scope.projects.last())
            && !rows.iter().any(RebuildRow::lacks_space)
        {
            rows.push(RebuildRow::new(&project.repository, None, None).with_missing_space(&error));
        }
        if rows.iter().all(|row| row.status != RebuildStatus::Invalid) {
            self.warn_of_revoked_key();
        }
        Ok((RebuildReport::new(rows, folder.state.identical, clock::now()), unbuilt))
    }

    async fn find_project_tasks(
        &self,
        project: &RebuildProject,
        mirrors: &mut FetchedMirrors,
        folder: &mut StateFolder,
    ) -> Result<Vec<CheckedTask>, Error> {
        let mirror = mirrors.fetch(&project.url, project.source_uri.as_deref(), folder).await?;
        self.source_requirements.check_can_apply(project.to_source(mirror)).await?;

        let tasks = match &self.given_jobs {
            Some(jobs) => {
                jobs.iter().filter(|job| project.includes_job(job)).cloned().map(RebuildTask::Run).collect()
            }
            None => Box::pin(self.find_tasks(project, mirror, &folder.state.new_tags)).await?,
        };

        let mut checked = Vec::new();
        for task in tasks {
            checked.push(match task {
                RebuildTask::Report(row) => RebuildTask::Report(row),
                RebuildTask::Run(job) => Box::pin(self.check_source(job, project, mirror)).await,
            });
        }
        Ok(checked)
    }

    /// A job whose source fails the owner's checks, or cannot be checked, becomes a row of the report.
    async fn check_source(
        &self,
        job: RebuildJob,
        project: &RebuildProject,
        mirror: &GitMirror,
    ) -> CheckedTask {
        let row = new_job_row(&job);
        RebuildTask::Report(match self.source_requirements.check_job(project.to_source(mirror), &job).await {
            Ok(SourceCheck::Passed(proof)) => return RebuildTask::Run((job, proof)),
            Ok(SourceCheck::Unsigned(detail)) => row.with_status(RebuildStatus::Unsigned, detail),
            Ok(SourceCheck::OffBranch { problem, is_signed_git_tag }) => {
                let hint = if is_signed_git_tag { SIGNED_GIT_TAG_HINT } else { OFF_BRANCH_HINT };
                row.with_status(RebuildStatus::OffBranch, problem).with_hint(hint.to_owned())
            }
            Err(error) => row.with_error(&error),
        })
    }

    /// A client with a new time limit, because a build may take hours.
    fn step_registry(&self) -> Registry {
        self.registry.with_deadline(self.step_timeout)
    }

    fn agreement(&self, repository: &Repository, target: Option<&str>) -> AgreementLevel {
        self.context.policy.agreement_for_target(repository, target)
    }

    /// The repository that gets this builder's votes for the images of `repository`.
    fn vote_repository<'r>(&'r self, repository: &'r Repository) -> &'r Repository {
        self.voter.votes_to.as_ref().unwrap_or(repository)
    }

    fn stores_votes(&self) -> bool {
        self.sign.is_some() && !self.dry_run
    }
}

/// What the rounds of this process have found out about the registry, so that a service prints it once.
#[derive(Default)]
pub(crate) struct RegistryFindings {
    is_upload_checked: AtomicBool,
    is_refused_report_known: AtomicBool,
}
