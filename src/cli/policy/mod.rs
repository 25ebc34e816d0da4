//! `quorate policy`.

mod builders;
mod edit;
mod platform;
mod preview;
mod withdraw;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use quorate_clients::sigstore::trust::check_local_trusted_roots;
use quorate_init::first_policy::FirstPolicy;
use quorate_init::{GitTagFormat, ReleaseRules};
use quorate_report::init::OPERATORS_NOTE;
use quorate_report::policy::{self as report, NewPolicyReport, PolicyCheckReport};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::reason::Reason;
use quorate_verify::policy::advice::{
    warn_of_builders_that_stay_silent, warn_of_excluded_prereleases, warn_of_future_epoch,
    warn_of_types_with_targets, warn_of_unreachable_quorum,
};
use quorate_verify::policy::{Policy, TransparencyLevel};

use self::builders::{AddBuilderArgs, ReplaceKeyArgs, RevokeArgs, SOURCES_LINE};
use self::platform::AddPlatformArgs;
use self::withdraw::WithdrawArgs;
use crate::cli::command::{CliCommand, CommandOutput, RunSettings};
use crate::cli::first_policy::{read_builders, render_valid_policy};
use crate::cli::help::{HelpPage, NETWORK_OPTIONS};
use crate::cli::option_files::format_path;
use crate::cli::policy_args::PolicyRefArg;
use crate::cli::policy_loader::{DEFAULT_POLICY, PolicyNeed};
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::cli::value_parsers::{
    PATH_SEPARATORS, PlatformArg, SeparatedList, flatten_lists, list_parser, parse_image_name, parse_path,
    transparency_parser,
};
use crate::ops::init::detect_project_home;

/// Create, check or edit a policy
#[derive(Args)]
#[command(after_long_help = "\
A minimal policy, quorate.toml:
  version = 1

  [[image]]
  repository = \"ghcr.io/acme/app\"
  platforms = [\"linux/amd64\", \"linux/arm64\"]
  quorum = 1

  [[builder]]
  name = \"github\"
  operator = \"Acme\"
  key = \"github.key.pub\"")]
pub(super) struct PolicyArgs {
    #[command(subcommand)]
    action: PolicySubcommand,
}

#[derive(Args)]
struct NewPolicyArgs {
    /// Repository of the image
    #[arg(value_parser = parse_image_name::<Repository>)]
    repository: Repository,
    /// Public key of a builder, which gets the name of the file. May be repeated
    #[arg(long, value_name = "FILE", required = true, value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_PUBLIC_KEY")]
    public_key: Vec<SeparatedList<PathBuf>>,
    /// Platforms of each release
    #[arg(long, value_name = "PLATFORM", default_value = "amd64,arm64", env = "QUORATE_POLICY_PLATFORM")]
    platform: Vec<SeparatedList<PlatformArg>>,
    /// Number of operators that must agree [default: all]
    #[arg(long, value_name = "N", env = "QUORATE_POLICY_QUORUM")]
    quorum: Option<usize>,
    /// What must confirm a vote: a log (rekor), a timestamp, or none
    #[arg(long, value_name = "LEVEL", value_parser = transparency_parser(), hide_possible_values = true, env = "QUORATE_TRANSPARENCY")]
    transparency: Option<TransparencyLevel>,
}

#[derive(Subcommand)]
enum PolicySubcommand {
    /// Print a first policy for builders with keys
    ///
    /// The policy accepts builds of the git tags `v*`. In a checkout, it only accepts those of the remote `origin`. The command
    /// needs no network. `quorate init --only policy` also takes the platforms and tags from your workflow.
    #[command(after_help = "\
Example:
  quorate policy new ghcr.io/acme/app \\
      --public-key ../github.key.pub,../garnix.key.pub > quorate.toml")]
    New(NewPolicyArgs),
    /// Show the rules of a policy and their weak spots
    ///
    /// Weak spots are allowed, and marked with `!`. An invalid policy is an error (exit code 2).
    #[command(after_help = "Example:\n  quorate policy check --strict")]
    Check {
        /// Policy file [default: quorate.toml]
        #[arg(env = "QUORATE_POLICY")]
        file: Option<PathBuf>,
        /// The same as FILE, as in other commands
        #[arg(long, value_name = "FILE")]
        policy: Option<PathBuf>,
        #[command(flatten)]
        policy_ref: PolicyRefArg,
        /// Show only the rule for this repository
        #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_IMAGE")]
        image: Option<Repository>,
        /// Also show the exemptions in this cluster file
        #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
        cluster: Option<PathBuf>,
        /// Exit with code 1 if there is a weak spot
        #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_STRICT")]
        strict: bool,
    },
    Withdraw(WithdrawArgs),
    AddBuilder(AddBuilderArgs),
    ReplaceKey(ReplaceKeyArgs),
    Revoke(RevokeArgs),
    AddPlatform(AddPlatformArgs),
}

impl CliCommand for PolicyArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("policy new", &["repository", "public_key", "platform", "quorum", "transparency"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("policy check", &["file", "image", "cluster", "strict"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("policy withdraw", &["images", "reason", "platform", "policy", "dry_run"]),
        HelpPage::new("policy add-builder", &["name", "operator", "public_key", "issuer", "san", "dry_run"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("policy replace-key", &["builder", "public_key", "stolen_since", "policy", "dry_run"]),
        HelpPage::new("policy revoke", &["builder", "stolen_since", "policy", "dry_run"]),
        HelpPage::new("policy add-platform", &["platform", "image", "policy", "dry_run"]),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let defaults = RunSettings { shows_progress: false, ..defaults };
        match self.action {
            PolicySubcommand::Check { .. } => RunSettings {
                media_type: report::MEDIA_TYPE,
                ..defaults.or_time_limit(timeouts::CHECK_SECONDS)
            },
            PolicySubcommand::New { .. } => defaults.or_time_limit(timeouts::CHECK_SECONDS),
            // The preview of an edit must report its own timeout, because the edit is made by then.
            _ => {
                let of_preview = defaults.time_limit.unwrap_or(Duration::from_secs(timeouts::AUDIT_SECONDS));
                RunSettings { time_limit: Some(of_preview * 2), ..defaults }
            }
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        match &self.action {
            PolicySubcommand::New(options) => options.create_policy(session).await,
            PolicySubcommand::Check { file, policy, policy_ref, image, cluster, strict } => {
                let file = select_policy_file(file.as_deref(), policy.as_deref())?;
                let policy =
                    policy_ref.to_request(PolicyNeed::Review, Some(file)).load(session).await?.files.policy;
                check_policy(policy, file, image.as_ref(), cluster.as_deref(), *strict, session)
            }
            PolicySubcommand::Withdraw(options) => Box::pin(options.withdraw(session)).await,
            PolicySubcommand::AddBuilder(options) => options.add_builder(session),
            PolicySubcommand::ReplaceKey(options) => Box::pin(options.replace_key(session)).await,
            PolicySubcommand::Revoke(options) => Box::pin(options.revoke(session)).await,
            PolicySubcommand::AddPlatform(options) => Box::pin(options.add_platform(session)).await,
        }
    }
}

impl NewPolicyArgs {
    async fn create_policy(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let builders = read_builders(&flatten_lists(&self.public_key))?;
        // The command also works without a checkout, and with a remote that shows no web address.
        let source = detect_project_home().await.ok();
        let git_tags = GitTagFormat::default();

        let text = render_valid_policy(&FirstPolicy {
            repository: &self.repository,
            platforms: flatten_lists(&self.platform)
                .into_iter()
                .map(|PlatformArg(platform)| platform)
                .collect(),
            quorum: self.quorum.unwrap_or(builders.len()),
            source: source.as_ref(),
            releases: ReleaseRules::for_git_tags(&git_tags),
            builders,
            keyless_workflow: None,
            transparency: self.transparency.unwrap_or_default(),
        })?;

        session.print_note(&match &source {
            Some(source) => format!("only builds of the git tags `v*` of {} count (the remote `origin`)", source.url()),
            None => format!(
                "only builds of the git tags `v*` count. No remote `origin` shows their git repository, so add {SOURCES_LINE}"
            ),
        });
        Ok(CommandOutput::success(NewPolicyReport(text)).with_notes([OPERATORS_NOTE.to_owned()]))
    }
}

/// The file of `policy check`. The argument also has the value of `QUORATE_POLICY`, which the option overrides.
fn select_policy_file<'a>(argument: Option<&'a Path>, option: Option<&'a Path>) -> Result<&'a Path, Error> {
    let variable = std::env::var_os("QUORATE_POLICY");
    let typed_argument = argument.filter(|file| variable.as_deref() != Some(file.as_os_str()));
    if typed_argument.zip(option).is_some_and(|(argument, option)| argument != option) {
        return Err(Error::invalid_request("FILE and `--policy` name different policies")
            .hint("leave one of them out"));
    }

    Ok(option.or(argument).unwrap_or(Path::new(DEFAULT_POLICY)))
}

fn check_policy(
    policy: Policy,
    file: &Path,
    image: Option<&Repository>,
    cluster: Option<&Path>,
    strict: bool,
    session: &CommandSession,
) -> Result<CommandOutput, Error> {
    check_local_trusted_roots(&policy, None)?;
    if let Some(image) = image.filter(|image| policy.rules_for_repository(image).is_empty()) {
        return Err(Error::refusal(format!(
            "the policy `{}` has no rule for `{image}` ({})",
            format_path(file),
            Reason::NoRule
        ))
        .hint_policy_change("add an `[[image]]`; without it, every release of this repository is refused"));
    }

    let now = clock::now();
    let cluster = cluster.map(|path| files::read_cluster_config(path, &policy)).transpose()?.map(|cluster| {
        let spots = cluster.weak_spots(&policy, now);
        (cluster, spots)
    });
    let report = PolicyCheckReport { policy, image: image.cloned(), cluster, now };
    for rule in report.shown_rules() {
        let warnings = [
            warn_of_unreachable_quorum(&report.policy, rule, now),
            warn_of_types_with_targets(rule),
            warn_of_future_epoch(rule, now),
        ];
        let silent_builders = warn_of_builders_that_stay_silent(&report.policy, rule, now);
        for warning in
            warnings.into_iter().flatten().chain(silent_builders).chain(warn_of_excluded_prereleases(rule))
        {
            session.warn(&warning);
        }
    }

    let weak_spot_count = report.count_weak_spots();
    if strict && weak_spot_count > 0 {
        let plural = if weak_spot_count == 1 { "" } else { "s" };
        let error = Error::refusal(format!(
            "the policy `{}` has {weak_spot_count} weak spot{plural}",
            format_path(file)
        ))
        .hint(
            "`quorate explain CODE` has the fix of each weak spot; without `--strict`, weak spots are \
             allowed",
        );
        return Ok(CommandOutput::new(report, Some(error)));
    }
    Ok(CommandOutput::success(report))
}
