//! Reads all releases as `status` does, to show the effect of an edit. No failure keeps the edit out.

use std::collections::BTreeSet;

use clap::Args;
use quorate_clients::registry::{Access, Registry};
use quorate_edit::PolicyEdit;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::shared_checks::SharedChecks;
use quorate_report::status::{ApprovalChange, ReleaseRow, ReleaseState, RepositoryStatus};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use super::edit::{EditedPolicy, PolicyFile};
use crate::cli::command::CommandOutput;
use crate::cli::policy_args::check_votes_from;
use crate::cli::policy_loader::SelectedSource;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::cli::trust::TrustArgs;
use crate::cli::value_parsers::{
    NAME_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_image_name,
};
use crate::ops::status::StatusRun;
use crate::ops::withdraw::{LACKS_OPTIONS, name_release};

/// The options with which an edit reads the releases.
#[derive(Args)]
pub(super) struct PreviewArgs {
    #[command(flatten)]
    trust: TrustArgs,
    /// Also read votes from this repository
    ///
    /// A builder stores them there with `--votes-to`. May be repeated.
    #[arg(long, value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_VOTES_FROM")]
    votes_from: Vec<SeparatedList<Repository>>,
}

pub(super) struct ReleaseReader<'a> {
    /// A snapshot, so that the preview repeats no request of an earlier step.
    pub(super) registry: Registry,
    pub(super) votes_from: Vec<Repository>,
    trust: &'a TrustArgs,
    session: &'a CommandSession,
}

impl PreviewArgs {
    pub(super) fn connect<'a>(&'a self, session: &'a CommandSession) -> Result<ReleaseReader<'a>, Error> {
        let votes_from = flatten_lists(&self.votes_from);
        check_votes_from(&votes_from)?;

        let registry = session.registry_client(timeouts::AUDIT_SECONDS)?;
        for repository in &votes_from {
            registry.announce_access(repository, Access::Pull)?;
        }
        let registry = registry.with_snapshot(files::cache_folder("manifests"));
        Ok(ReleaseReader { registry, votes_from, trust: &self.trust, session })
    }

    /// Makes the edits, and reports the changed lines and their effect.
    pub(super) async fn edit_and_preview(
        &self,
        file: &PolicyFile,
        edits: &[PolicyEdit],
        session: &CommandSession,
    ) -> Result<CommandOutput, Error> {
        let edited = file.edit(edits)?;
        edited.save(session)?;

        let output = match self.connect(session) {
            Ok(reader) => Box::pin(reader.add_preview(edited.to_output(), &edited, BTreeSet::new())).await,
            Err(error) => edited.to_output().with_warnings([describe_unknown_effect("the releases", &error)]),
        };
        Ok(output.with_notes(edited.describe_next_step()))
    }
}

impl ReleaseReader<'_> {
    pub(super) async fn load_trusts(&self, policy: &Policy) -> Result<NamedTrusts, Error> {
        self.trust.load_policy_trusts(policy, SelectedSource::on_disk(), &self.registry, self.session).await
    }

    /// All releases of the repositories. With a `new_policy`, each row has its effect. No edit changes a trust.
    pub(super) async fn read_releases(
        &self,
        policy: &Policy,
        new_policy: Option<&Policy>,
        repositories: &BTreeSet<&Repository>,
    ) -> Result<Vec<RepositoryStatus>, Error> {
        let trusts = self.load_trusts(policy).await?;
        for repository in repositories {
            self.registry.announce_access(repository, Access::Pull)?;
        }

        let (checks, new_checks) = (SharedChecks::default(), SharedChecks::default());
        let to_context = |policy, checks| {
            JudgingContext::new(&self.registry, policy, &trusts, &self.votes_from, VotePurpose::Check)
                .with_shared_checks(checks)
        };
        let run = StatusRun {
            context: to_context(policy, &checks),
            new_context: new_policy.map(|policy| to_context(policy, &new_checks)),
            reads_all: true,
            lists_kept_objects: false,
            job: None,
            user_options: self.session.typed.to_user_options(),
        };
        Ok(Box::pin(run.read_repositories(repositories)).await)
    }

    /// Adds the releases that gain or lose their approval, in the policy's repositories and in the `named` ones.
    pub(super) async fn add_preview<'r>(
        &self,
        mut output: CommandOutput,
        edited: &'r EditedPolicy<'_>,
        mut named: BTreeSet<&'r Repository>,
    ) -> CommandOutput {
        if !edited.has_changes() {
            return output;
        }

        let policy = &edited.before.policy;
        for rule in policy.image_rules() {
            match rule.pattern() {
                RepositoryPattern::Exact(repository) => drop(named.insert(repository)),
                pattern @ RepositoryPattern::Below(_) => output
                    .warnings
                    .push(format!("the effect on the other releases of `{pattern}` is not known")),
            }
        }

        let statuses = match self.read_releases(policy, Some(&edited.policy), &named).await {
            Ok(statuses) => statuses,
            Err(error) => return output.with_warnings([describe_unknown_effect("the releases", &error)]),
        };
        output.warnings.extend(statuses.iter().filter_map(describe_unread_releases));
        output.warnings.extend(statuses.iter().filter_map(|status| {
            let release = status.repository.at_tag(status.find_unjudged_tag()?.clone());
            Some(format!("the effect on some releases is not known: `{release}` {LACKS_OPTIONS}"))
        }));

        let rows = statuses.iter().flat_map(|status| status.rows.iter().map(move |row| (status, row)));
        let effects: Vec<_> =
            rows.flat_map(|(status, row)| describe_effects(&status.repository, row)).collect();
        if !effects.is_empty() {
            // `--quiet` must not hide that a release ends.
            output.warnings.push(format!("this change affects these releases:\n{}", effects.join("\n")));
        } else if output.warnings.is_empty() {
            output.notes.push("no release gains or loses its approval".to_owned());
        }
        output
    }
}

fn describe_effects(repository: &Repository, row: &ReleaseRow) -> Vec<String> {
    let change = row.change.as_ref().map(|change| match change {
        ApprovalChange::Loses(refusal) => format!("loses its approval: {}", refusal.detail),
        ApprovalChange::Gains(_) => "gains its approval".to_owned(),
    });
    let dispute = (!row.ended_disputes.is_empty()).then(|| "is no longer disputed".to_owned());
    let effects = change.into_iter().chain(dispute);
    effects
        .map(|effect| to_printable_line(&format!("{} of {repository} {effect}", name_release(row))))
        .collect()
}

fn describe_unread_releases(status: &RepositoryStatus) -> Option<String> {
    let repository = &status.repository;
    if !status.exists {
        return Some(format!("the registry has no repository `{repository}`, or hides it from this login"));
    }

    let unread = status
        .rows
        .iter()
        .filter(|row| row.state == ReleaseState::Unreadable)
        .filter_map(|row| row.error.as_ref());
    let error = status.error.iter().chain(&status.pull_limit).chain(unread).next()?;
    Some(describe_unknown_effect(&format!("some releases of `{repository}`"), error))
}

fn describe_unknown_effect(releases: &str, error: &Error) -> String {
    format!("the effect on {releases} is not known: {}", error.to_string_with_causes())
}
