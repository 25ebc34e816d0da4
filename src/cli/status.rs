//! `quorate status`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::registry::Access;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::shared_checks::SharedChecks;
use quorate_report::printed_command::PrintedCommand;
use quorate_report::status::{ApprovalChange, MEDIA_TYPE, StatusReport};
use quorate_report::style::format_count;
use quorate_report::verdict::VOTES_ELSEWHERE_ADVICE;
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::reason::Reason;
use quorate_verify::policy::alarms::is_revocation;
use quorate_verify::policy::{ImageRule, Policy};

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::format_path;
use super::policy_args::PolicySourceArgs;
use super::policy_commit::{PolicyCommit, find_other_policy_commit};
use super::policy_loader::{LoadedPolicy, PolicyNeed, read_policy_file};
use super::scheduled_job::ScheduledJobArgs;
use super::session::{CommandSession, OutputFormat};
use super::timeouts;
use super::value_parsers::parse_image_name;
use crate::ops::status::{StatusRun, ends_soon};

/// Show the releases and candidates of repositories
///
/// Prints one row for each release and candidate, with its version, votes, state and tags. Each release tag is checked as
/// by `verify`, and each release is planned as by `promote --dry-run`. The exit code is 0, or 3 if a read failed. Use `verify` to protect a deployment.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate status
  quorate status ghcr.io/acme/app --all -o json
  quorate status --new-policy quorate.toml")]
pub(super) struct StatusArgs {
    /// Repositories [default: those that the policy names without `*`]
    #[arg(value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>)]
    repositories: Vec<Repository>,
    #[command(flatten)]
    rules: PolicySourceArgs,
    /// Show all releases and candidates, not only the newest
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_STATUS_ALL")]
    all: bool,
    /// Show which approvals this policy would change
    ///
    /// All releases are read. The exit code is 1 if this policy refuses a released image, and 3 if a release cannot be
    /// judged.
    #[arg(long, value_name = "FILE", env = "QUORATE_NEW_POLICY")]
    new_policy: Option<PathBuf>,
    #[command(flatten)]
    job: ScheduledJobArgs,
}

impl CliCommand for StatusArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("status", &["repositories", "policy", "all", "new_policy"])
        .with_policy(PolicyNeed::Report)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: MEDIA_TYPE,
            repository: self.repositories.first().cloned(),
            ..defaults.or_time_limit(timeouts::AUDIT_SECONDS)
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let need = if self.new_policy.is_some() { PolicyNeed::Preview } else { PolicyNeed::Report };
        let loaded = self.rules.to_request(need).load(session).await?;
        let policy = loaded.policy();
        let new_files = self.new_policy.as_deref().map(|path| read_policy_file(path, session)).transpose()?;
        let new_policy = new_files.map(|read| read.policy);
        let policies: Vec<&Policy> = std::iter::once(policy).chain(&new_policy).collect();
        let repositories = self.select_repositories(&policies, session)?;
        let job = self.job.read_job_options()?;

        let registry = session.registry_client(timeouts::AUDIT_SECONDS)?;
        let votes_from = self.rules.announce_vote_repositories(&registry)?;
        let trusts = self.rules.trust.load_policy_trusts(policy, &loaded.source, &registry, session).await?;
        let new_trusts = match &new_policy {
            Some(new_policy) => Some(
                self.rules.trust.load_policy_trusts(new_policy, &loaded.source, &registry, session).await?,
            ),
            None => None,
        };

        for repository in &repositories {
            registry.announce_access(repository, Access::Pull)?;
        }
        let snapshot = &registry.with_snapshot(files::cache_folder("manifests"));
        let (checks, new_checks) = (SharedChecks::default(), SharedChecks::default());
        let to_context = |policy, trusts, checks| {
            JudgingContext::new(snapshot, policy, trusts, &votes_from, VotePurpose::Check)
                .with_shared_checks(checks)
        };
        let run = StatusRun {
            context: to_context(policy, &trusts, &checks),
            new_context: (new_policy.as_ref().zip(new_trusts.as_ref()))
                .map(|(policy, trusts)| to_context(policy, trusts, &new_checks)),
            reads_all: self.all || new_policy.is_some(),
            lists_kept_objects: session.options.output == OutputFormat::Json && job.is_none(),
            job,
            user_options: session.typed.to_user_options(),
        };
        let statuses = run.read_repositories(&repositories).await;

        let report = StatusReport {
            next_step: run.suggest_next_step(&statuses),
            shows_history: self.all,
            repositories: statuses,
            policy: policy.digest(),
            new_policy: new_policy.as_ref().map(Policy::digest),
            now: clock::now(),
        };
        let error = find_lost_approvals(&report)
            .or_else(|| find_failed_read(&report, run.reads_all))
            .or_else(|| new_policy.as_ref().and_then(|_| self.find_unjudged_releases(&report, policy)));
        let warnings =
            [self.describe_preview_of_itself(&loaded, session).await, describe_ended_disputes(&report)];
        for warning in warnings.into_iter().flatten() {
            session.warn(&warning);
        }
        let notes = if run.job.is_some() {
            describe_pull_limits(&report)
        } else {
            describe_waivers_without_row(&report, policy)
        };
        Ok(CommandOutput::new(report, error).with_notes(notes))
    }
}

impl StatusArgs {
    fn select_repositories<'a>(
        &'a self,
        policies: &[&'a Policy],
        session: &CommandSession,
    ) -> Result<BTreeSet<&'a Repository>, Error> {
        for repository in &self.repositories {
            if policies.iter().all(|policy| policy.find_image_rule(repository).is_none()) {
                return Err(Error::invalid_request(format!("the policy has no rule for `{repository}`"))
                    .hint_with_command(
                        "check the name. This command lists the repositories of the policy:\n",
                        PrintedCommand::without_arguments("policy check"),
                    ));
            }
        }
        if !self.repositories.is_empty() {
            return Ok(self.repositories.iter().collect());
        }

        let patterns: BTreeSet<_> =
            policies.iter().flat_map(|policy| policy.image_rules()).map(ImageRule::pattern).collect();
        let mut exact = BTreeSet::new();
        for pattern in patterns {
            if let RepositoryPattern::Exact(repository) = pattern {
                exact.insert(repository);
            } else {
                session.warn(&format!("`{pattern}` is left out: name its repositories as arguments"));
            }
        }

        if exact.is_empty() {
            return Err(Error::invalid_request("the policy only has rules with `*`")
                .hint("add the repositories to this command, as arguments"));
        }
        Ok(exact)
    }

    /// The error of a preview that could not compare the policies on all releases.
    fn find_unjudged_releases(&self, report: &StatusReport, policy: &Policy) -> Option<Error> {
        let fail = |why: String| Error::undecided(format!("the preview is incomplete: {why}"));

        let mut patterns = policy.image_rules().iter().map(ImageRule::pattern);
        if self.repositories.is_empty()
            && let Some(pattern) = patterns.find(|pattern| !matches!(pattern, RepositoryPattern::Exact(_)))
        {
            let error = fail(format!("it does not cover `{pattern}`"));
            return Some(error.hint("add the repositories to this command, as arguments"));
        }

        let mut governed =
            report.repositories.iter().filter(|status| policy.find_image_rule(&status.repository).is_some());
        governed.find_map(|status| {
            let repository = &status.repository;
            if !status.exists {
                let hint = "check its name and the login. If it has no releases yet, the change refuses none there, and \
                            only other repositories need a preview";
                return Some(fail(format!("the registry has no repository `{repository}`")).hint(hint));
            }

            let tag = status.find_unjudged_tag()?;
            Some(fail(format!("neither policy approves `{repository}:{tag}`")).hint(
                "a preview cannot show the effect on a release that is already refused. Without `--new-policy`, `status` shows \
                 the cause",
            ))
        })
    }

    /// The warning if both policies are one file. That happens easily, because `--policy` has a default.
    async fn describe_preview_of_itself(
        &self,
        loaded: &LoadedPolicy,
        session: &CommandSession,
    ) -> Option<String> {
        const PROBLEM: &str =
            "the preview has compared nothing, because `--policy` and `--new-policy` are the same file";

        let new = self.new_policy.as_deref()?;
        let current = &loaded.path;
        if loaded.source.is_commit() || current.canonicalize().ok()? != new.canonicalize().ok()? {
            return None;
        }

        let earlier = match Box::pin(find_other_policy_commit(current, loaded.policy().digest())).await {
            PolicyCommit::Found(commit) => commit,
            PolicyCommit::NotFound => {
                return Some(format!(
                    "{PROBLEM}. Give a branch or commit from before your change as `--policy-ref`"
                ));
            }
            PolicyCommit::OutsideCheckout => {
                return Some(format!("{PROBLEM}. Give a copy from before your change as `--policy`"));
            }
        };
        let preview = PrintedCommand::without_arguments("status")
            .with_arguments(&self.repositories)
            .with_option("--policy-ref", earlier)
            .with_option("--new-policy", format_path(new));
        Some(format!(
            "{PROBLEM}. Compare it with the policy from before your change:\n{}",
            session.format_command(preview)
        ))
    }
}

/// A note for each repository in which the scheduled job may miss a version.
fn describe_pull_limits(report: &StatusReport) -> Vec<String> {
    let limited = report.repositories.iter().filter(|status| status.pull_limit.is_some());
    limited
        .map(|status| {
            format!("{} limits pulls, so some versions are left to a later run", status.repository.host())
        })
        .collect()
}

/// The warning if the new policy ends a dispute.
fn describe_ended_disputes(report: &StatusReport) -> Option<String> {
    let count = report.rows().filter(|row| !row.ended_disputes.is_empty()).count();
    (count > 0).then(|| {
        format!(
            "the new policy ends a dispute about {}. If a key is replaced, keep the old one in `keys`, because its dissents \
             end with it",
            format_count(count, "release")
        )
    })
}

/// A note for each waiver that ends soon, and may be about a release that was left out.
fn describe_waivers_without_row(report: &StatusReport, policy: &Policy) -> Vec<String> {
    if report.repositories.iter().all(|status| status.left_out.releases == 0) {
        return Vec::new();
    }

    let shown: BTreeSet<_> =
        report.rows().filter_map(|row| Some(row.ending_waiver.as_ref()?.until)).collect();
    let ending = policy.waivers().iter().filter(|waiver| ends_soon(waiver.until, report.now));
    ending
        .filter(|waiver| !shown.contains(&waiver.until))
        .map(|waiver| {
            format!("the waiver for {} ends at {}; `--all` shows its release", waiver.statement, waiver.until)
        })
        .collect()
}

/// The error if the new policy refuses a released image.
fn find_lost_approvals(report: &StatusReport) -> Option<Error> {
    let mut refusals = Vec::new();
    let mut refused_releases = 0;
    for row in report.rows() {
        if let Some(ApprovalChange::Loses(refusal)) = &row.change {
            refusals.push(refusal);
            refused_releases += usize::from(row.has_approved_tag());
        }
    }

    if refused_releases == 0 {
        return None;
    }

    let error = Error::refusal(format!(
        "the new policy refuses {}",
        format_count(refused_releases, "released image")
    ));

    let mut hint = "check whether these releases may end".to_owned();
    if refusals.iter().any(|refusal| refusal.reason.is_some_and(is_revocation)) {
        hint.push_str(
            ". If the key is stolen, merge the revocation and roll it out now, because the key counts until then. These \
             releases are then refused until they have new votes",
        );
    } else if refusals.iter().any(|refusal| refusal.lacks_votes) {
        hint.push_str(". If not, get their missing votes first, or deploy a newer release if a builder cannot repeat their builds. ");
        hint.push_str(VOTES_ELSEWHERE_ADVICE);
    }
    if refusals.iter().any(|refusal| refusal.reason == Some(Reason::NoRule)) {
        hint.push_str(". The new policy has no rule for their repository: keep its `[[image]]` until no deployment pulls from there");
    }
    // The lines for the newest row also keep the earlier ones. They may not apply: an unknown signer can be a removed builder.
    if let Some(refusal) = refusals.iter().find(|refusal| !refusal.repairs.is_empty()) {
        hint = format!("{hint}. {}", refusal.repairs);
    }
    Some(error.hint(hint))
}

/// The error if a read failed. Without `--all`, a limit on pulls only shortens the report, unless it leaves no row.
fn find_failed_read(report: &StatusReport, reads_all: bool) -> Option<Error> {
    let cut_short = report.repositories.iter().filter(|status| reads_all || status.rows.is_empty());
    let failure =
        report.read_errors().chain(cut_short.filter_map(|status| status.pull_limit.as_ref())).next()?;

    Some(
        Error::undecided("the status is incomplete")
            .wrap(failure.clone())
            .or_hint("run the same command again"),
    )
}
