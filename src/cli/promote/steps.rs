//! The steps of a promotion, which only take plain settings.

use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::PathBuf;
use std::time::Duration;

use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_clients::registry::{Access, Registry};
use quorate_judge::requirements::build_requirements;
use quorate_report::printed_command::KEY_PLACEHOLDER;
use quorate_report::promote::{PromoteReport, PromotionOutcome};
use quorate_system::interrupt::Interrupt;
use quorate_system::{ci, git};
use quorate_terminal::Printer;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::AllowedTargets;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::moves::ExpectedTagTarget;
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{ImageRule, Policy, RequiredQuorum, VerdictOutcome, VerdictPurpose};
use url::Url;

use crate::cli::command::CommandOutput;
use crate::cli::policy_args::ApprovalArgs;
use crate::cli::policy_loader::{LoadedPolicy, PolicyNeed, PolicyRequest};
use crate::cli::pushed_tags::MissingIndex;
use crate::cli::release_name::{FoundImage, VersionSearch};
use crate::cli::release_records::{RecordServices, ReleaseRecordArgs};
use crate::cli::session::CommandSession;
use crate::cli::signing::SigningArgs;
use crate::cli::timeouts;
use crate::cli::trust::TrustArgs;
use crate::cli::typed_command::{TypedCommand, append_command};
use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::promote::{
    FollowedBranch, PromoteRequest, PromotionPolicy, PromotionProgress, classify_tags, continue_promotion,
};

const LOWER_COPY_HINT: &str =
    "a copy needs the quorum of `verify`. To copy for a lower environment, name it with `--environment`";

const LATE_VOTES_HINT: &str = "when the votes have arrived, a scheduled `quorate promote --ready` releases this version. \
    Without a schedule, run this job again";

/// What the user has decided about a promotion. None of it depends on the policy, which can change during a wait.
#[derive(Clone)]
pub(in crate::cli) struct PromoteSettings<'a> {
    pub(in crate::cli) policy: PolicyRequest<'a>,
    pub(in crate::cli) image: ImageName,
    pub(in crate::cli) to: Option<Repository>,
    pub(in crate::cli) votes_from: Vec<Repository>,
    pub(in crate::cli) tags: Vec<Tag>,
    /// A full ref, or the name of a git tag.
    pub(in crate::cli) git_ref: Option<String>,
    pub(in crate::cli) quorum: RequestedQuorum<'a>,
    pub(in crate::cli) expected_commit: Option<CommitHash>,
    /// The commit that the CI job implies, if the user has named none.
    pub(in crate::cli) job_commit: Option<CommitHash>,
    pub(in crate::cli) expect_old: BTreeMap<Tag, ExpectedTagTarget>,
    pub(in crate::cli) allow_rollback: bool,
    pub(in crate::cli) adopt: Vec<AdoptedImage>,
    pub(in crate::cli) targets: AllowedTargets,
    pub(in crate::cli) untag: BTreeSet<Tag>,
    pub(in crate::cli) no_attachments: bool,
    pub(in crate::cli) dry_run: bool,
    pub(in crate::cli) wait: Option<Duration>,
    pub(in crate::cli) step_timeout: Duration,
    pub(in crate::cli) copy_timeout: Duration,
    pub(in crate::cli) journal: Option<PathBuf>,
    pub(in crate::cli) page_url: Option<Url>,
    pub(in crate::cli) trust: &'a TrustArgs,
    pub(in crate::cli) records: &'a ReleaseRecordArgs,
    pub(in crate::cli) signing: &'a SigningArgs,
    /// The `promote` command that hints extend.
    pub(in crate::cli) command: TypedCommand,
}

/// The keys of a run. They are read once, and checked with each policy.
#[derive(Default)]
pub(in crate::cli) struct PromotionKeys {
    record_services: Option<RecordServices>,
    log_keys: Option<ReleaseLogKeys>,
}

/// What the steps of one run pass on to a promotion.
#[derive(Default)]
pub(in crate::cli) struct PromotionResources {
    /// The client of the earlier steps, with its login and its downloads.
    pub(in crate::cli) registry: Option<Registry>,
    /// The last policy that the run has loaded.
    pub(in crate::cli) policy: Option<LoadedPolicy>,
    /// Whether a step since that load may have taken long.
    pub(in crate::cli) has_paused: bool,
    pub(in crate::cli) keys: PromotionKeys,
}

impl<'a> PromoteSettings<'a> {
    /// A promotion with only the options of `approval`.
    pub(in crate::cli) fn new(
        image: ImageName,
        approval: &'a ApprovalArgs,
        records: &'a ReleaseRecordArgs,
        signing: &'a SigningArgs,
        session: &CommandSession,
    ) -> Result<Self, Error> {
        Ok(Self {
            policy: approval.rules.to_request(PolicyNeed::Promote),
            image,
            to: None,
            votes_from: approval.rules.list_vote_repositories()?,
            tags: Vec::new(),
            git_ref: None,
            quorum: approval.to_requested_quorum(),
            expected_commit: approval.expect_commit.0.clone(),
            job_commit: None,
            expect_old: BTreeMap::new(),
            allow_rollback: false,
            adopt: Vec::new(),
            targets: AllowedTargets::NewerReleasesToo,
            untag: BTreeSet::new(),
            no_attachments: false,
            dry_run: false,
            wait: None,
            step_timeout: session.timeout_or(timeouts::CHECK_SECONDS),
            copy_timeout: session.timeout_or(timeouts::TRANSFER_SECONDS),
            journal: None,
            page_url: None,
            trust: &approval.rules.trust,
            records,
            signing,
            command: session.typed.clone(),
        })
    }

    /// For a step of another command, whose options `promote` does not have.
    pub(in crate::cli) fn with_own_command(self, session: &CommandSession) -> Self {
        let mut options: Vec<_> = self.tags.iter().map(|tag| ("--tag", tag.to_string())).collect();
        let commit = self.expected_commit.as_ref().or(self.job_commit.as_ref());
        options.extend(commit.map(|commit| ("--expect-commit", commit.to_string())));
        options.extend(self.git_ref.clone().map(|git_ref| ("--ref", git_ref)));
        options.extend(self.to.as_ref().map(|to| ("--to", to.to_string())));
        Self { command: session.typed.to_promotion(&self.image, &options), ..self }
    }

    /// Fails for a mistake in the options or the keys, so that a larger command can stop before its first write.
    pub(in crate::cli) fn check_request(
        &self,
        policy: &Policy,
        keys: &mut PromotionKeys,
        session: &CommandSession,
    ) -> Result<(), Error> {
        check_quorum_and_tags(policy, self.destination(), self.quorum, &self.tags)?;
        keys.log_keys =
            self.records.load_log_keys(keys.log_keys.take(), policy, self.destination(), session)?;
        Ok(())
    }

    /// Promotes, and begins again each time that the branch of a fetched policy changes it.
    pub(in crate::cli) async fn promote(
        &self,
        resources: &mut PromotionResources,
        session: &CommandSession,
    ) -> Result<CommandOutput<PromoteReport>, Error> {
        let PromotionResources { registry: shared_registry, policy: current, has_paused, keys } = resources;
        let mut progress = PromotionProgress::new(self.wait, &session.interrupt, session);
        let mut is_first_attempt = true;
        let mut found: Option<Self> = None;

        loop {
            let attempt = async {
                let registry = self.connect(shared_registry.as_ref(), session)?;
                let request = self.policy.with_early_login(&registry, &self.image.reference.repository);
                let may_reuse = std::mem::take(&mut is_first_attempt);
                let loaded: &LoadedPolicy = match current {
                    Some(earlier) if may_reuse => earlier,
                    Some(earlier) => {
                        *earlier = request.reload(earlier, session).await?;
                        earlier
                    }
                    None => current.insert(request.load(session).await?),
                };
                let follow =
                    if *has_paused && may_reuse { FollowedBranch::after_pause } else { FollowedBranch::new };
                let branch = loaded.source.place.as_fetched().map(follow);

                // A later policy must not change which image the run promotes.
                let settings = match &found {
                    Some(settings) => settings,
                    None => found.insert(Box::pin(self.find_image(loaded, &registry, session)).await?),
                };
                settings.promote_by_policy((loaded, branch), &registry, &mut progress, keys, session).await
            };
            let result = Box::pin(attempt).await;

            let is_fetched =
                current.as_ref().is_some_and(|loaded| loaded.source.place.as_fetched().is_some());
            match result {
                Ok(Some(output)) => return Ok(output),
                Ok(None) => {}
                Err(error) if is_fetched && progress.pause_after_error(&error).await => {}
                Err(error) => {
                    let report = progress.end_with_error(error)?;
                    let (error, warnings) = (report.unfinished.clone(), report.list_warnings());
                    return Ok(CommandOutput::of_step(report, error).with_warnings(warnings));
                }
            }
        }
    }

    /// These settings with the image that a version stands for.
    async fn find_image(
        &self,
        loaded: &LoadedPolicy,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Self, Error> {
        let policy = loaded.policy();
        let registry = &registry.with_deadline(self.step_timeout);
        let search = VersionSearch { registry, policy, votes_from: &self.votes_from, session };
        let load_trusts = self.trust.load_policy_trusts(policy, &loaded.source, registry, session);

        let FoundImage { image, git_ref } = search.find_image(&self.image, Box::pin(load_trusts)).await?;
        Ok(Self { image, git_ref: self.git_ref.clone().or(git_ref), ..self.clone() })
    }

    fn destination(&self) -> &Repository {
        self.to.as_ref().unwrap_or(&self.image.reference.repository)
    }

    /// The quorum of `verify`, if only the copy raises the quorum to it.
    fn find_quorum_of_copy<'p>(&self, policy: &'p Policy) -> Option<&'p RequiredQuorum> {
        let destination = self.to.as_ref().filter(|to| **to != self.image.reference.repository)?;
        self.quorum.raise_for_copy(policy, destination, &self.tags)
    }

    fn connect(&self, shared: Option<&Registry>, session: &CommandSession) -> Result<Registry, Error> {
        let registry = match shared {
            Some(shared) => shared.with_deadline(self.step_timeout),
            None => session.patient_registry_client(timeouts::CHECK_SECONDS)?,
        };
        if *self.destination() != self.image.reference.repository {
            registry.announce_access(&self.image.reference.repository, Access::Pull)?;
        }
        registry
            .announce_access(self.destination(), if self.dry_run { Access::Pull } else { Access::Push })?;
        for repository in &self.votes_from {
            registry.announce_access(repository, Access::Pull)?;
        }
        Ok(registry)
    }

    /// Returns `None` if the branch has changed the policy.
    async fn promote_by_policy(
        &self,
        (loaded, branch): (&LoadedPolicy, Option<FollowedBranch<'_>>),
        registry: &Registry,
        progress: &mut PromotionProgress<'_>,
        keys: &mut PromotionKeys,
        session: &CommandSession,
    ) -> Result<Option<CommandOutput<PromoteReport>>, Error> {
        let policy = loaded.policy();
        let destination = self.destination();
        // The fetch has had a time limit of its own.
        let registry = &registry.with_deadline(self.step_timeout);

        let raised_quorum =
            self.quorum.resolve(policy, destination, &VerdictPurpose::Promote(self.tags.clone()))?;
        let raised_quorum = self.find_quorum_of_copy(policy).cloned().or(raised_quorum);
        let untag = self.list_tags_to_remove(policy)?;

        let services = &mut keys.record_services;
        self.records.renew_services(services, loaded, self.trust, self.signing, registry, session).await?;
        let record_signer = self.records.prepare_signer(keys.record_services.as_ref(), policy)?;
        keys.log_keys = self.records.load_log_keys(keys.log_keys.take(), policy, destination, session)?;

        let trusts = self.trust.load_policy_trusts(policy, &loaded.source, registry, session).await?;
        let request = PromoteRequest {
            log_keys: keys.log_keys.as_ref(),
            image: self.image.reference.clone(),
            pinned_tag: self.image.pinned_tag.clone(),
            votes_from: self.votes_from.clone(),
            to: self.to.clone(),
            tags: self.tags.clone(),
            no_attachments: self.no_attachments,
            raised_quorum,
            commit: self.expected_commit.clone().or_else(|| self.job_commit.clone()),
            git_ref: self.expand_git_ref(&policy.rules_for_repository(destination))?,
            only_versions: Vec::new(),
            // The checkout only tells which votes to wait for.
            checked_out_commit: if self.wait.is_some() { git::find_head_commit().await } else { None },
            expect_old: self.expect_old.clone(),
            allow_rollback: self.allow_rollback,
            adopt: self.adopt.clone(),
            targets: self.targets,
            wait: self.wait,
            step_timeout: self.step_timeout,
            copy_timeout: self.copy_timeout,
            record_signer: record_signer.as_ref(),
            journal: self.journal.clone(),
            untag,
            dry_run: self.dry_run,
            user_options: session.typed.to_user_options(),
            interrupt: &session.interrupt,
        };

        Box::pin(self.check_unmerged_policies(loaded, &request, registry, session)).await?;

        let current = PromotionPolicy {
            policy,
            trusts: &trusts,
            ceilings: TagCeilings::NONE,
            followed_branch: branch.as_ref(),
        };
        let result = tokio::select! {
            result = Box::pin(continue_promotion(registry, current, &request, progress, session)) => result,
            never = acknowledge_interrupt(&session.interrupt, session.printer) => match never {},
        };
        self.add_advice(result, policy, keys, session).await
    }

    /// Turns the result of a promotion into the output, with the next steps for the user.
    async fn add_advice(
        &self,
        result: Result<Option<PromoteReport>, Error>,
        policy: &Policy,
        keys: &PromotionKeys,
        session: &CommandSession,
    ) -> Result<Option<CommandOutput<PromoteReport>>, Error> {
        let image = &self.image.reference;
        let lacks_log_key =
            keys.log_keys.is_none() && !policy.release_logs_for(self.destination()).is_empty();
        let for_candidate = |candidate: &Reference| self.format_dry_run(candidate, lacks_log_key);
        let missing_index = MissingIndex { image, policy: Some(policy), for_candidate: &for_candidate };
        let report = match result {
            // With `--untag`, an earlier run may have removed the tag.
            Err(error) if self.untag.is_empty() => {
                return Err(missing_index.advise_on_missing_tag(error, session).await);
            }
            result => result?,
        };
        let Some(mut report) = report else { return Ok(None) };

        if report.record.is_some()
            && let Some(text) =
                keys.record_services.as_ref().and_then(|services| services.token_warning.as_ref())
        {
            session.warn(text);
        }
        let links_page = report.is_released() && !self.dry_run;
        report.page_url = if links_page { self.page_url.clone().map(String::from) } else { None };

        let is_platform_image =
            report.verdict.refusals.iter().any(|refusal| refusal.reason == Reason::NotAnIndex);
        let job_hint = self.job_commit.as_ref().and_then(|commit| advise_on_commit_of_job(&report, commit));
        let lacks_quorum_of_copy = matches!(report.verdict.outcome, VerdictOutcome::Short)
            && self.find_quorum_of_copy(policy).is_some();
        let hints = job_hint.into_iter().chain(lacks_quorum_of_copy.then(|| LOWER_COPY_HINT.to_owned()));
        let is_late = report.is_pending() && self.to.is_none() && ci::is_ci_job();
        let hints = hints.chain(is_late.then(|| LATE_VOTES_HINT.to_owned()));
        let warnings = report.list_warnings();
        let rollback = (report.needs_rollback_to_move() && !self.allow_rollback).then(|| {
            let command = self.command.with_options(&["--allow-rollback"]);
            append_command("no tag moved, because a newer release has them. To roll back to this one, add `--allow-rollback`", command)
        });
        let mut output = to_command_output(report, policy).with_warnings(warnings).with_notes(rollback);
        output.error = output.error.map(|error| complete_missing_option(error, &self.command));
        output.error = output.error.map(|error| hints.fold(error, Error::add_hint));
        if let Some(error) = output.error.take_if(|_| is_platform_image) {
            output.error = Some(missing_index.advise_on_platform_tag(error, session).await);
        }
        Ok(Some(output))
    }

    /// The full form of `--ref`. A job passes a full ref, which may belong to another image. But if a person's version had
    /// no effect, all versions of the commit would be released.
    fn expand_git_ref(&self, rules: &[&ImageRule]) -> Result<Option<String>, Error> {
        let given = self.git_ref.as_ref();
        let Some(name) = given.filter(|name| !name.starts_with("refs/")) else { return Ok(given.cloned()) };

        let git_ref = format!("refs/tags/{name}");
        let looks_like_version =
            ReleaseVersion::find_in_name(name).is_some_and(|(_, version)| !version.is_release_line());
        if looks_like_version
            && !rules.is_empty()
            && rules.iter().all(|rule| rule.parse_version_of_ref(&git_ref).is_none())
        {
            return Err(Error::invalid_request(format!("the policy reads no version from the git tag `{name}`")).hint(
                "give `--ref` the git tag as git has it, and compare it with `refs` and `git_tags` in the policy. For a \
                 branch, write `refs/heads/NAME`",
            ));
        }
        Ok(Some(git_ref))
    }

    /// The user's request for a candidate, instead of an image that does not exist. Only its plan shows whether it would undo
    /// a rollback.
    fn format_dry_run(&self, candidate: &Reference, lacks_log_key: bool) -> Option<String> {
        let mut options = Vec::new();
        if lacks_log_key {
            options.extend(["--release-log-key", KEY_PLACEHOLDER]);
        }
        if !self.dry_run {
            options.push("--dry-run");
        }
        self.command.with_image(&self.image.reference, candidate, &options)
    }

    fn list_tags_to_remove(&self, policy: &Policy) -> Result<Vec<CandidateTag>, Error> {
        let rules = policy.rules_for_repository(&self.image.reference.repository);
        self.untag
            .iter()
            .map(|tag| {
                CandidateTag::for_removal(tag.clone(), &rules).map_err(|error| {
                    Error::invalid_request(format!("`--untag` cannot remove the tag `{tag}`"))
                        .caused_by(error)
                        .hint("use the tag of a single platform, such as `git-<commit>-amd64`")
                })
            })
            .collect()
    }
}

/// Fails if no promotion in this repository can have this quorum and these tags.
pub(super) fn check_quorum_and_tags(
    policy: &Policy,
    repository: &Repository,
    quorum: RequestedQuorum<'_>,
    tags: &[Tag],
) -> Result<(), Error> {
    classify_tags(policy, repository, tags)?;
    let purpose = VerdictPurpose::Promote(tags.to_vec());
    let raised_quorum = quorum.resolve(policy, repository, &purpose)?;
    build_requirements(policy, repository, raised_quorum.as_ref(), None, purpose).map(drop)
}

/// The hint if votes were rejected because of the commit that the job has implied.
fn advise_on_commit_of_job(report: &PromoteReport, commit: &CommitHash) -> Option<String> {
    let mut cells = report.verdict.platforms.iter().flat_map(|platform| &platform.cells);
    cells.any(|cell| cell.reason == Some(Reason::CommitUnexpected)).then(|| {
        format!(
            "this job is for the commit {commit}. If the release is built from another commit, as by a release bot, name it \
             with `--expect-commit`"
        )
    })
}

/// Advises a whole command instead of an option such as `--adopt`. The git tag of a failed job fixes its workflow, so that
/// job cannot get the option.
fn complete_missing_option(error: Error, typed: &TypedCommand) -> Error {
    let advise = |name, value: &str| {
        // This run has not planned the moves that the option allows, so it only advises a preview (invariant 36).
        let promotion = typed.without_switch("--dry-run").without_option(name);
        let command = promotion.with_options(&[name, value, "--dry-run"])?;
        Some(format!(
            "run this in a checkout of the default branch, and then again without `--dry-run`:\n{command}"
        ))
    };
    error.map_hints(|hint| hint.replace_missing_option(advise))
}

fn to_command_output(report: PromoteReport, policy: &Policy) -> CommandOutput<PromoteReport> {
    let error = match report.outcome() {
        PromotionOutcome::Moved | PromotionOutcome::Unchanged => {
            let mut notes = report.list_notes();
            notes.extend(report.record.iter().flat_map(|record| record.notes().to_vec()));
            return CommandOutput::of_step(report, None).with_notes(notes);
        }
        PromotionOutcome::Undecided => report.unfinished.clone(),
        PromotionOutcome::Refused => Some(report.to_refusal_error(policy)),
    };
    CommandOutput::of_step(report, error)
}

/// Tells the user why the run does not end at once after an interrupt.
pub(in crate::cli) async fn acknowledge_interrupt(interrupt: &Interrupt, printer: Printer) -> Infallible {
    interrupt.wait_while_held().await;
    // Stderr may block, and restoring the tags must not wait for it.
    tokio::task::spawn_blocking(move || {
        printer.print_message("stopping safely; interrupt again to exit at once");
    });
    std::future::pending().await
}
