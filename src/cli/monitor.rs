//! `quorate monitor`.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::BoolishValueParser;
use jiff::SignedDuration;
use quorate_clients::http::service::ServiceClient;
use quorate_report::monitor::{self as report, MonitorReport};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_verify::attestation::MonitoredLog;
use quorate_verify::monitor::repositories::require_searchable_rules;
use quorate_verify::monitor::{MonitorState, SignatureRecord, gossip};
use url::Url;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::{format_path, read_option_text};
use super::policy_args::PolicySourceArgs;
use super::policy_loader::{LoadedPolicy, PolicyNeed};
use super::service::{RunResult, ServiceArgs};
use super::session::CommandSession;
use super::signing::require_secure_url;
use super::timeouts;
use super::value_parsers::{
    NAME_SEPARATORS, PATH_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_duration,
    parse_image_name, parse_path,
};
use crate::ops::monitor::{MonitorRequest, monitor_logs};

/// Watch the logs for votes that no release explains
///
/// Reads the new entries of the logs in the policy, and proves that the logs only grew. Each signature of a builder must
/// belong to an image for which another operator votes too, or be in a `--signature-list`. Others are findings, for example the
/// votes of a stolen key.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate monitor --state monitor.json --first
  quorate monitor --state monitor.json --every 5m

Exit codes: 1 with a finding, 3 without a finding if not everything could be read.")]
pub(super) struct MonitorArgs {
    #[command(flatten)]
    rules: PolicySourceArgs,
    /// File for the position in each log. Protect it: an attacker could hide findings with it
    #[arg(long, value_name = "FILE", env = "QUORATE_STATE")]
    state: PathBuf,
    #[command(flatten)]
    service: ServiceArgs,
    /// Start monitoring a new log. Without this option, missing state is an error (exit code 3)
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_FIRST")]
    first: bool,
    /// First entry to read of a new log, counted from 0 [default: end of the log]
    #[arg(long, value_name = "ENTRY", env = "QUORATE_MONITOR_FROM")]
    from: Option<u64>,
    /// Signatures that their builders have confirmed: output of `attest -o json`, or digests. May be repeated
    #[arg(long = "signature-list", value_name = "FILE", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_SIGNATURE_LIST")]
    signature_lists: Vec<SeparatedList<PathBuf>>,
    /// Checkpoint of a log, from another place. The log must contain it. May be repeated
    #[arg(long, value_name = "FILE", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_CHECKPOINT")]
    checkpoint: Vec<SeparatedList<PathBuf>>,
    /// Also search this repository, if the policy only has a path with `/*`. May be repeated
    #[arg(long, value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_REPOSITORY")]
    repository: Vec<SeparatedList<Repository>>,
    /// How long to wait for the votes of other operators
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "1h", env = "QUORATE_AGREE_WITHIN")]
    agree_within: Duration,
    /// How long to wait before reporting a signature that is not attached to any image
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, default_value = "1m", env = "QUORATE_SETTLE")]
    settle: Duration,
    /// Name of a log, and the URL from which to read it, if it is not in the trusted root. May be repeated
    #[arg(long, value_name = "LOG=URL", value_parser = list_parser(NAME_SEPARATORS, parse_log_url), env = "QUORATE_LOG_URL")]
    log_url: Vec<SeparatedList<(String, Url)>>,
}

fn parse_log_url(text: &str) -> Result<(String, Url), String> {
    // A log without a URL is named after its ID, which ends with the padding of base64.
    let url = text.split_once('=').map_or("", |(_, rest)| rest.trim_start_matches('='));
    let log = text.strip_suffix(url).and_then(|log| log.strip_suffix('=')).ok_or("use LOG=URL")?;
    let url = url.trim().parse().map_err(|error| format!("`{url}`: {error}"))?;
    Ok((log.trim().to_owned(), url))
}

impl CliCommand for MonitorArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("monitor", &["policy", "state", "every", "first"]).with_policy(PolicyNeed::Review)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let time_limit = defaults.time_limit.unwrap_or(Duration::from_secs(timeouts::MONITOR_SECONDS));
        let time_limit = self.service.every.is_none().then_some(time_limit);
        RunSettings { media_type: report::MEDIA_TYPE, time_limit, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let policy = self.rules.to_request(PolicyNeed::Review);
        if self.service.every.is_some() && policy.names_git() {
            let option = if policy.fetch { "--fetch-policy" } else { "--policy-ref" };
            return Err(Error::invalid_request(format!("`{option}` and `--every` cannot be combined"))
                .hint("`monitor` fetches no later commits, so give it a file with `--policy FILE`"));
        }

        self.service
            .run_once_or_repeat(
                session,
                async || {
                    let (output, metrics) = self.run_once(session).await?;
                    Ok(RunResult { output, metrics, changes: None })
                },
                report::render_monitor_ended_json,
            )
            .await
    }
}

impl MonitorArgs {
    /// The result of one run, and its metrics.
    async fn run_once(&self, session: &CommandSession) -> Result<(CommandOutput, String), Error> {
        if session.options.timeout.is_some_and(|timeout| timeout <= self.settle) {
            return Err(Error::invalid_request("`--timeout` must be longer than `--settle`")
                .hint("use a shorter `--settle`"));
        }

        let LoadedPolicy { files: read, source, .. } =
            self.rules.to_request(PolicyNeed::Review).load(session).await?;
        let policy = read.policy;
        let registry = session.registry_client(timeouts::MONITOR_SECONDS)?;
        let trusts = self
            .rules
            .trust
            .with_default_instance()
            .load_policy_trusts(&policy, &source, &registry, session)
            .await?;
        let (logs, _) = trusts.monitored_logs();
        if logs.is_empty() {
            return Err(Error::invalid_request(
                "the policy requires no log entries, so there is nothing to monitor",
            )
            .hint_policy_change("use `transparency = \"rekor\"` in the policy"));
        }

        self.check_log_names(&logs)?;

        let votes_from = self.rules.announce_vote_repositories(&registry)?;
        for (_, url) in &flatten_lists(&self.log_url) {
            require_secure_url(url, &session.plain_http_hosts())?;
        }

        let request = MonitorRequest {
            state: read_monitor_state(&self.state)?,
            from: self.from,
            addresses: flatten_lists(&self.log_url).into_iter().collect(),
            record: self.read_records()?,
            checkpoints: self.read_checkpoints(&logs)?,
            places: flatten_lists(&self.repository),
            patience: SignedDuration::try_from(self.agree_within).unwrap_or(SignedDuration::MAX),
            settle: self.settle,
            first: self.first,
            progress: Some(self.state.clone()),
        };

        let unread_hint = match require_searchable_rules(&policy, &request.places) {
            Ok(()) => "run the command again: it continues with the missing entries",
            Err(error) if request.state.is_none() => return Err(error),
            Err(error) => {
                session.warn(&format!("{error}: add `--repository`"));
                "name the repositories of each rule with `/*`: add `--repository`"
            }
        };

        let (mut state, round) = monitor_logs(&registry, &policy, &trusts, &votes_from, &request).await;
        let notified =
            self.notify_new_findings(&ServiceClient::with_client(registry.http()), &mut state, &round).await;

        let metrics = report::render_monitor_metrics(&round);
        // If no log could be read, the next run is a first run too.
        let state_saved = if state.trees.is_empty() {
            Ok(())
        } else {
            super::option_files::write_option_file("--state", &self.state, &state.to_bytes())
        };
        let metrics_written = self.service.write_metrics(&metrics);

        // Findings are the first error, also if a notification failed.
        let mut errors = to_monitor_error(&round, unread_hint)
            .into_iter()
            .chain([notified, state_saved, metrics_written].into_iter().filter_map(Result::err));
        let error = errors.next();
        errors.for_each(|error| session.printer.print_error(&error));
        Ok((CommandOutput::new(round, error), metrics))
    }

    fn check_log_names(&self, logs: &[MonitoredLog<'_>]) -> Result<(), Error> {
        for (name, _) in &flatten_lists(&self.log_url) {
            if logs.iter().all(|log| log.name() != name) {
                let known: Vec<&str> = logs.iter().map(MonitoredLog::name).collect();
                return Err(Error::invalid_request(format!("`--log-url`: the policy has no log `{name}`"))
                    .hint(format!("use one of: {}", known.join(", "))));
            }
        }
        Ok(())
    }

    /// Sends notifications about new findings. After an error, the next run sends them again.
    async fn notify_new_findings(
        &self,
        service: &ServiceClient,
        state: &mut MonitorState,
        round: &MonitorReport,
    ) -> Result<(), Error> {
        let findings = round.finding_ids();
        state.told.retain(|name| findings.contains(name));

        if self.service.has_notification_target() && !findings.is_subset(&state.told) {
            self.service.send_notification(service, &report::render_monitor_json(round)).await?;
            state.told = findings;
        }
        Ok(())
    }

    fn read_records(&self) -> Result<SignatureRecord, Error> {
        let mut record = SignatureRecord::default();
        for path in &flatten_lists(&self.signature_lists) {
            record.add_file_text(&read_option_text(path)?).map_err(|why| unusable_file_error(path, &why))?;
        }
        Ok(record)
    }

    /// The given checkpoints. Each must belong to a log of the policy.
    fn read_checkpoints(&self, logs: &[MonitoredLog<'_>]) -> Result<Vec<String>, Error> {
        let mut checkpoints = Vec::new();
        for path in &flatten_lists(&self.checkpoint) {
            for given in gossip::extract_checkpoints(&read_option_text(path)?)
                .map_err(|why| unusable_file_error(path, &why))?
            {
                let rejections: Vec<String> =
                    logs.iter().filter_map(|log| log.verify_checkpoint(&given).err()).collect();
                if rejections.len() == logs.len() {
                    return Err(unusable_file_error(
                        path,
                        &format!("no log of the policy signed it: {}", rejections.join("; ")),
                    ));
                }

                checkpoints.push(given);
            }
        }
        Ok(checkpoints)
    }
}

/// The error for findings and for logs that could not be read.
fn to_monitor_error(round: &MonitorReport, unread_hint: &str) -> Option<Error> {
    let totals = round.describe_totals();
    if round.count_findings() > 0 {
        let first_step = round.advise_login().map_or_default(|advice| format!("{advice}. "));
        return Some(
            Error::refusal(totals)
                .hint(format!("{first_step}`quorate explain CODE` has the fix of each finding")),
        );
    }

    let logs_without_state: Vec<&str> = round.logs_without_state().map(|log| log.log.as_str()).collect();
    if !logs_without_state.is_empty() {
        return Some(
            Error::undecided(format!("no saved state for log {}", logs_without_state.join(", "))).hint(
                "add `--first` to start monitoring a new log; otherwise, restore the file of `--state`",
            ),
        );
    }
    (round.count_unread() > 0).then(|| Error::undecided(totals).hint(unread_hint))
}

fn unusable_file_error(path: &Path, why: &str) -> Error {
    Error::invalid_request(format!("`{}` cannot be used: {why}", format_path(path)))
}

/// The saved state, if there is one.
fn read_monitor_state(path: &Path) -> Result<Option<MonitorState>, Error> {
    match files::read_file(path) {
        Ok(bytes) => MonitorState::parse(&bytes).map(Some).map_err(|why| {
            unusable_file_error(path, &why)
                .hint("if the file is damaged, remove it and start again with `--first`")
        }),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(unusable_file_error(path, "it cannot be read").caused_by(error)),
    }
}
