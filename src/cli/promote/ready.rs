//! `promote --ready`: each promotion that is due in a repository.

use std::collections::BTreeSet;

use futures_util::future::try_join;
use quorate_clients::registry::{Access, Registry};
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::shared_checks::SharedChecks;
use quorate_report::promote::PromoteReport;
use quorate_report::ready::{DuePromotion, ReadyReport};
use quorate_system::policy_source::has_origin;
use quorate_system::{files, git};
use quorate_types::error::Error;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::policy::plan::AllowedTargets;
use quorate_verify::policy::plan::forge_tags::ForgeTags;
use quorate_verify::policy::{ImageRule, Policy};

use super::ready_args::{ReadyArgs, ReviewedWrite};
use super::steps::check_quorum_and_tags;
use super::{PromoteArgs, PromoteSettings, PromotionResources};
use crate::cli::command::CommandOutput;
use crate::cli::policy_loader::{LoadedPolicy, PolicyNeed};
use crate::cli::release_name::{format_patterns, require_image_rule};
use crate::cli::release_records::ReleaseRecordArgs;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::cli::typed_command::append_command;
use crate::cli::value_parsers::{NO_REQUIREMENT, flatten_lists};
use crate::ops::ready::{ReviewedWrites, plan_ready_promotions};
use crate::ops::status::{JobOptions, StatusRun};

impl ReadyArgs {
    pub(super) fn refuse_options_without_ready(&self) -> Result<(), Error> {
        if self.only.is_empty() {
            return Ok(());
        }
        Err(Error::invalid_request("`--only` needs `--ready`")
            .hint("to choose the tags of one release, use `--tag`"))
    }

    fn list_reviewed_writes(&self) -> Option<ReviewedWrites> {
        let writes = flatten_lists(&self.only).into_iter().map(|ReviewedWrite(tag, digest)| (tag, digest));
        (!self.only.is_empty()).then(|| writes.collect())
    }
}

impl PromoteArgs {
    pub(super) async fn promote_ready(
        &self,
        named: Option<&Repository>,
        session: &CommandSession,
    ) -> Result<CommandOutput, Error> {
        self.refuse_options_for_one_release()?;
        let loaded = self.approval.rules.to_request(PolicyNeed::Promote).load(session).await?;
        let repository = self.choose_repository(named, loaded.policy())?;

        let registry = session.patient_registry_client(timeouts::AUDIT_SECONDS)?;
        let access = if self.dry_run { Access::Pull } else { Access::Push };
        for written in [&repository].into_iter().chain(&self.to) {
            registry.announce_access(written, access)?;
        }
        let mut report = Box::pin(self.plan(&repository, &loaded, &registry, session)).await?;
        report.warnings.iter().for_each(|warning| session.warn(warning));

        let resources = &mut PromotionResources {
            registry: Some(registry),
            policy: Some(loaded),
            has_paused: true,
            ..PromotionResources::default()
        };
        for due in report.due.iter_mut().filter(|_| !self.dry_run) {
            due.error = Box::pin(self.promote_due(due, &repository, resources, session)).await.err();
            if session.interrupt.is_interrupted() {
                return Ok(CommandOutput::new(report, Some(Error::interrupted("interrupted"))));
            }
        }

        let promoted = report.find_main_promotion().map(|promotion| promotion.verdict.digest);
        report.failures.extend(self.job_result.write_digest_file(promoted).err());

        // The first failure gives the exit code, and is printed last.
        let error = report.list_errors().next().cloned();
        let options = session.typed.to_user_options();
        report
            .list_errors()
            .skip(1)
            .for_each(|error| session.printer.print_error(&error.clone().with_user_options(&options)));
        Ok(CommandOutput::new(report, error))
    }

    fn refuse_options_for_one_release(&self) -> Result<(), Error> {
        let options = [
            ("--allow-rollback", self.allow_rollback),
            ("--expect-all-tags", self.job_result.expect_all_tags),
            ("--expect-commit", self.approval.expect_commit.0.is_some()),
            ("--expect-old", !self.expect_old.is_empty()),
            ("--journal", self.journal.is_some()),
            ("--ref", self.git_ref.as_ref().is_some_and(|name| name != NO_REQUIREMENT)),
            ("--report", self.report.is_some()),
            ("--untag", !self.untag.is_empty()),
        ];
        let Some((name, _)) = options.into_iter().find(|(_, is_given)| *is_given) else { return Ok(()) };
        Err(Error::invalid_request(format!(
            "`{name}` is for one release, and cannot be combined with `--ready`"
        ))
        .hint("leave out the option and its variable, or name the release instead of `--ready`"))
    }

    fn choose_repository(&self, named: Option<&Repository>, policy: &Policy) -> Result<Repository, Error> {
        let is_copy = |pattern: &&RepositoryPattern| matches!(pattern, RepositoryPattern::Exact(one) if self.to.as_ref() == Some(one));
        let patterns: BTreeSet<_> =
            policy.image_rules().iter().map(ImageRule::pattern).filter(|one| !is_copy(one)).collect();

        match (named, patterns.first()) {
            (Some(named), _) => require_image_rule(policy, named).map(|()| named.clone()),
            (None, Some(RepositoryPattern::Exact(only))) if patterns.len() == 1 => Ok(only.clone()),
            (None, _) => {
                Err(Error::invalid_request("the policy has several repositories, and the command names none")
                    .hint(format!("add one after `--ready`: {}", format_patterns(patterns))))
            }
        }
    }

    async fn plan(
        &self,
        repository: &Repository,
        loaded: &LoadedPolicy,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<ReadyReport, Error> {
        let (policy, rules) = (loaded.policy(), &self.approval.rules);
        let votes_from = rules.announce_vote_repositories(registry)?;
        let quorum = self.approval.to_requested_quorum();
        let tags: Vec<Tag> = flatten_lists(&self.tags);
        // An idle run would not notice options that no promotion accepts.
        check_quorum_and_tags(policy, repository, quorum, &tags)?;

        registry.start_login(repository);
        let trusts = rules.trust.load_policy_trusts(policy, &loaded.source, registry, session);
        let (git_tags, trusts) =
            try_join(Box::pin(fetch_git_tags(loaded, session)), Box::pin(trusts)).await?;

        let snapshot = registry.with_snapshot(files::cache_folder("manifests"));
        let checks = SharedChecks::default();
        let run = StatusRun {
            context: JudgingContext::new(&snapshot, policy, &trusts, &votes_from, VotePurpose::Check)
                .with_shared_checks(&checks),
            new_context: None,
            reads_all: false,
            lists_kept_objects: false,
            job: Some(JobOptions {
                prefix: Some(self.ready.commit_prefix.clone()).filter(|prefix| prefix != NO_REQUIREMENT),
                forge_tags: Some(git_tags),
                leaves_withdrawn_releases: true,
                tags,
                adopt: flatten_lists(&self.adopt),
                quorum: quorum.operators,
                environment: quorum.environment.map(str::to_owned),
            }),
            user_options: session.typed.to_user_options(),
        };
        Ok(plan_ready_promotions(&run, repository, self.ready.list_reviewed_writes().as_ref(), self.dry_run)
            .await)
    }

    /// Promotes one release, and copies it.
    async fn promote_due(
        &self,
        due: &mut DuePromotion,
        repository: &Repository,
        resources: &mut PromotionResources,
        session: &CommandSession,
    ) -> Result<(), Error> {
        let settings = PromoteSettings {
            to: None,
            tags: due.tags.clone(),
            targets: AllowedTargets::OnlyPromotedRelease,
            expected_commit: Some(due.commit.clone()),
            ..self.to_settings(repository.at_digest(due.digest).into(), session)?
        };
        let failure = |error: Error, what: String| {
            Error::new(error.kind(), format!("{} {what}", due.version)).wrap(error)
        };
        let promotion = settings.clone().with_own_command(session);
        let promoted = run_promotion(&promotion, &mut due.promotion, resources, session).await;
        promoted.map_err(|error| failure(error, "is not released".to_owned()))?;

        let (Some(to), Some(loaded)) = (&self.to, &resources.policy) else { return Ok(()) };
        // Without tags, a copy would move all tags of its rule. Without a rule, it reports that itself.
        let rules = loaded.policy().rules_for_repository(to);
        let mut tags = due.tags.clone();
        tags.retain(|tag| {
            rules.is_empty() || rules.iter().any(|rule| rule.has_tag_for_version(tag, &due.version))
        });
        if tags.is_empty() {
            return Ok(());
        }

        let records = &ReleaseRecordArgs::without_record(&self.records.keys);
        let copy = PromoteSettings { to: Some(to.clone()), tags, records, page_url: None, ..settings }
            .with_own_command(session);
        run_promotion(&copy, &mut due.copy, resources, session).await.map_err(|error| {
            let advice = append_command(
                "no later run repeats the copy, so complete it yourself",
                copy.command.with_options(&[""; 0]),
            );
            failure(error, format!("is released, but not copied to `{to}`")).add_hint(advice)
        })
    }
}

async fn run_promotion(
    settings: &PromoteSettings<'_>,
    report: &mut Option<PromoteReport>,
    resources: &mut PromotionResources,
    session: &CommandSession,
) -> Result<(), Error> {
    let (promoted, error) = Box::pin(settings.promote(resources, session)).await?.end_step(session);
    *report = Some(promoted);
    error.map_or(Ok(()), Err)
}

/// The git tags of the remote that has the policy, or else of `origin`.
async fn fetch_git_tags(loaded: &LoadedPolicy, session: &CommandSession) -> Result<ForgeTags, Error> {
    let listing = match loaded.source.place.as_fetched() {
        Some(fetched) => fetched.fetch_git_tags().await,
        None if has_origin().await => {
            git::fetch_git_tags("origin", session.timeout_or(timeouts::CHECK_SECONDS)).await
        }
        None => {
            return Err(Error::invalid_request(
                "`--ready` needs the git tags of the project, and this folder has no remote `origin`",
            )
            .hint("run it in a checkout of the project"));
        }
    };
    let listing = listing.map_err(|failure| {
        Error::undecided("cannot list the git tags, so no version is released")
            .caused_by(failure)
            .hint("check that the job can read the git repository")
    })?;
    Ok(listing.tags)
}
