//! `quorate status`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_verify::policy::{ImageRule, Policy};

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::format_path;
use super::policy_args::PolicySourceArgs;
use super::session::{CommandSession, OutputFormat};
use super::timeouts;
use super::value_parsers::{flatten_lists, parse_image_name};
use crate::ops::context::JudgingContext;
use crate::ops::log_check::RunLogCache;
use crate::ops::status::{StatusRun, suggest_next_step};
use crate::registry::Access;
use crate::report::status::{ApprovalChange, MEDIA_TYPE, StatusReport};
use crate::report::style::{format_count, quote_for_shell};
use crate::{clock, files};

/// Show the releases and candidates of repositories
///
/// Prints one row for each release and candidate, with its version, votes, state and tags. Each release tag is checked as
/// by `verify`. The exit code is 0, or 3 if a read failed. Use `verify` to protect a deployment.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate status
  quorate status ghcr.io/acme/app --all -o json
  quorate status --policy main/quorate.toml --new-policy quorate.toml")]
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
    /// All releases are read. The exit code is 1 if this policy refuses a released image.
    #[arg(long, value_name = "FILE", env = "QUORATE_NEW_POLICY")]
    new_policy: Option<PathBuf>,
}

impl CliCommand for StatusArgs {
    const HELP: &[HelpPage] = &[HelpPage::new("status", &["repositories", "policy", "all", "new_policy"])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: MEDIA_TYPE, ..defaults.or_time_limit(timeouts::AUDIT_SECONDS) }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let policy = self.rules.read_given_or_local_policy(session)?;
        let new_policy = self.new_policy.as_deref().map(|path| session.read_policy(path)).transpose()?;
        let policies: Vec<&Policy> = std::iter::once(&policy).chain(&new_policy).collect();
        let repositories = self.select_repositories(&policies, session)?;

        let registry = session.registry_client(timeouts::AUDIT_SECONDS)?;
        let evidence_from = self.rules.announce_vote_repositories(&registry)?;
        let trusts = self.rules.trust.load_policy_trusts(&policy, &registry, session).await?;
        let new_trusts = match &new_policy {
            Some(new_policy) => {
                Some(self.rules.trust.load_policy_trusts(new_policy, &registry, session).await?)
            }
            None => None,
        };

        let run = StatusRun {
            context: JudgingContext::new(&registry, &policy, &trusts, &evidence_from),
            new_policy: new_policy.as_ref().zip(new_trusts.as_ref()),
            reads_all: self.all || new_policy.is_some(),
            lists_kept_objects: session.options.output == OutputFormat::Json,
            logs: RunLogCache::default(),
            new_logs: RunLogCache::default(),
        };
        let mut statuses = Vec::new();
        for repository in repositories {
            registry.announce_access(repository, Access::Pull)?;
            statuses.push(run.read_repository(repository).await);
        }

        let next_step = if new_policy.is_some() { None } else { suggest_next_step(&statuses) };
        let report = StatusReport {
            repositories: statuses,
            policy: policy.digest(),
            new_policy: new_policy.as_ref().map(Policy::digest),
            next_command: next_step.map(|command| command + &self.format_shared_options(session)),
            now: clock::now(),
        };
        let error = find_error(&report);
        Ok(CommandOutput::new(report, error))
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
                    .hint("check the name; `quorate policy check` lists the repositories of the policy"));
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
                .hint("name the repositories: `quorate status REPOSITORY…`"));
        }
        Ok(exact)
    }

    /// The options that the next command needs to reach the same verdict.
    fn format_shared_options(&self, session: &CommandSession) -> String {
        let policy = self.rules.policy.clone().or_else(files::find_default_policy);
        let mut options = Vec::from_iter(policy.map(|path| ("policy", format_path(&path))));
        options.extend(self.rules.trust.list_given_options());
        options.extend(
            flatten_lists(&self.rules.evidence_from).iter().map(|name| ("evidence-from", name.to_string())),
        );
        options.extend(session.plain_http_hosts().into_iter().map(|host| ("plain-http", host)));

        let mut text = String::new();
        for (name, value) in options {
            let variable = format!("QUORATE_{}", name.to_uppercase().replace('-', "_"));
            if std::env::var(variable).as_ref() != Ok(&value) {
                text = format!("{text} --{name} {}", quote_for_shell(&value));
            }
        }
        text
    }
}

/// The error that sets the exit code. A lost approval is more severe than a failed read.
fn find_error(report: &StatusReport) -> Option<Error> {
    let mut refusals = Vec::new();
    let mut refused_releases = 0;
    for row in report.rows() {
        if let Some(ApprovalChange::Loses(refusal)) = &row.change {
            refusals.push(refusal);
            refused_releases += usize::from(row.has_approved_tag());
        }
    }

    if refused_releases > 0 {
        let error = Error::refusal(format!(
            "the new policy refuses {}",
            format_count(refused_releases, "released image")
        ));
        // The lines for the newest row also keep the earlier ones.
        return Some(match refusals.iter().find(|refusal| !refusal.repairs.is_empty()) {
            // A line may not apply: an unknown signer can also be a removed builder.
            Some(refusal) if refusal.lacks_votes => error.hint(format!(
                "check whether these releases may end. If not, get their missing votes first. {}",
                refusal.repairs
            )),
            Some(refusal) => error.hint(format!("check whether these releases may end. {}", refusal.repairs)),
            None => error.hint("check whether these releases may end. If not, get their missing votes first"),
        });
    }

    let failure = report.read_errors().next()?;
    let hint = failure.hint_text().unwrap_or("run the same command again");
    Some(Error::undecided("the status is incomplete").caused_by(failure.clone()).hint(hint))
}
