//! `quorate policy`.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use quorate_clients::registry::Access;
use quorate_clients::sigstore::trust::check_local_trusted_roots;
use quorate_init::first_policy::FirstPolicy;
use quorate_init::{GitTagFormat, ReleaseRules};
use quorate_report::init::OPERATORS_NOTE;
use quorate_report::policy::{
    self as report, AddBuilderReport, NewPolicyReport, PolicyCheckReport, WithdrawReport,
};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, TagOrDigest};
use quorate_types::reason::Reason;
use quorate_verify::policy::advice::{
    count_active_operators, warn_of_builders_that_stay_silent, warn_of_excluded_prereleases,
    warn_of_future_epoch, warn_of_types_with_targets, warn_of_unreachable_quorum,
};
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{Policy, TransparencyLevel};

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::first_policy::{read_builders, render_valid_policy};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::new_policy_hint::format_new_policy_commands;
use super::option_files::{format_path, read_public_key};
use super::policy_args::PolicyRefArg;
use super::policy_loader::{DEFAULT_POLICY, PolicyNeed, read_policy_file};
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::{
    PATH_SEPARATORS, PlatformArg, SeparatedList, flatten_lists, list_parser, parse_image_name, parse_path,
    transparency_parser,
};
use crate::ops::init::detect_project_home;
use crate::ops::withdraw;

const SOURCES_LINE: &str = "this line below each `[[image]]`:\nsources = [\"git+https://HOST/OWNER/NAME\"]";

const MISSING_RELEASE_HINT: &str = "check the reference. A release that still waits for votes has no version tag, so name its \
    candidate, which `quorate status` shows";

/// Create, check or extend a policy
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
    /// Print the policy lines that withdraw a release
    ///
    /// Add the lines to the `[[image]]` of the repository. At the end of the file, they belong to the last `[[image]]`.
    /// `promote` and `verify` then refuse every image with one of these configurations.
    #[command(after_help = "\
Example:
  quorate policy withdraw ghcr.io/acme/app:1.4.2 \\
      --reason CVE-2026-1234 >> quorate.toml")]
    Withdraw {
        /// Image, by tag or digest
        #[arg(value_parser = parse_image_name::<Reference>)]
        image: Reference,
        /// Reason, which `verify` shows
        #[arg(long, value_name = "TEXT", default_value = "withdrawn", env = "QUORATE_REASON")]
        reason: String,
    },
    /// Print the policy lines that add a builder
    ///
    /// Add the lines to the end of the file. They are only printed if the policy is valid with them. The quorum stays the
    /// same until you raise it.
    #[command(after_help = "\
Examples:
  quorate policy add-builder basement --operator Acme \\
      --public-key basement.key.pub >> quorate.toml
  quorate policy add-builder gitlab --operator GitLab \\
      --issuer https://gitlab.com \\
      --san 'https://gitlab.com/acme/app//.gitlab-ci.yml@refs/tags/v*' \\
      >> quorate.toml")]
    AddBuilder {
        /// Name, as in `attest --builder`
        name: String,
        /// Organisation that runs the builder. All builders of an operator have one vote
        #[arg(long, value_name = "NAME", env = "QUORATE_OPERATOR")]
        operator: String,
        /// File with the public key
        #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY", required_unless_present = "issuer")]
        public_key: Option<PathBuf>,
        /// For a CI job without a key: issuer of its identity tokens
        #[arg(
            long,
            value_name = "URL",
            env = "QUORATE_ISSUER",
            requires = "san",
            conflicts_with = "public_key"
        )]
        issuer: Option<String>,
        /// For a CI job without a key: identity in its certificates
        ///
        /// A workflow needs `sources` in the policy, unless `--claims` is `workflow`.
        #[arg(long, value_name = "URI", env = "QUORATE_SAN", requires = "issuer")]
        san: Option<String>,

        /// For a CI job without a key: `workflow` if it builds another repository than its own
        #[arg(long, value_name = "KIND", value_parser = ["source", "workflow"], env = "QUORATE_CLAIMS", requires = "issuer")]
        claims: Option<String>,
        /// Policy file [default: quorate.toml]
        #[arg(
            long,
            value_name = "FILE",
            env = "QUORATE_POLICY",
            default_value = "quorate.toml",
            hide_default_value = true
        )]
        policy: PathBuf,
    },
}

impl CliCommand for PolicyArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("policy new", &["repository", "public_key", "platform", "quorum", "transparency"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("policy check", &["file", "image", "cluster", "strict"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("policy withdraw", &["image", "reason"]),
        HelpPage::new("policy add-builder", &["name", "operator", "public_key", "issuer", "san"])
            .hide_options(&[NETWORK_OPTIONS]),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let media_type = if matches!(self.action, PolicySubcommand::Check { .. }) {
            report::MEDIA_TYPE
        } else {
            defaults.media_type
        };
        RunSettings { media_type, shows_progress: false, ..defaults.or_time_limit(timeouts::CHECK_SECONDS) }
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
            PolicySubcommand::Withdraw { image, reason } => {
                let registry = session.registry_client(timeouts::CHECK_SECONDS)?;
                registry.announce_access(&image.repository, Access::Pull)?;
                let (digest, configs) =
                    withdraw::fetch_config_digests(&registry, image).await.map_err(|error| {
                        if error.is_not_found() { error.hint(MISSING_RELEASE_HINT) } else { error }
                    })?;

                let policy = files::find_default_policy().and_then(|path| files::read_policy(&path).ok());
                if policy.is_some_and(|policy| policy.image_rules().len() > 1) {
                    session.warn(
                        "`quorate.toml` has several images: put these lines into the `[[image]]` of this release. At the \
                         end of the file, they are lost if you remove the last image",
                    );
                }

                let version = match &image.target {
                    TagOrDigest::Tag(tag) => ReleaseVersion::from_tag(tag).map(|_| tag.clone()),
                    TagOrDigest::Digest(_) => None,
                };
                let repository = image.repository.clone();
                let reason = reason.clone();
                let note = "nothing is withdrawn yet: add these lines to the policy with `>> quorate.toml`, and push it";
                let report = WithdrawReport { repository, digest, version, configs, reason };
                Ok(CommandOutput::success(report)
                    .with_notes(std::io::stdout().is_terminal().then(|| note.to_owned())))
            }
            PolicySubcommand::AddBuilder { name, operator, public_key, issuer, san, claims, policy } => {
                let key = public_key.as_deref().map(read_public_key).transpose()?;
                let identity_fields = match (&key, issuer, san) {
                    (Some(key), ..) => vec![("key", key.to_pem())],
                    (None, issuer, san) => {
                        let given = [("issuer", issuer), ("san", san), ("claims", claims)];
                        given.into_iter().filter_map(|(field, value)| Some((field, value.clone()?))).collect()
                    }
                };
                let builder = AddBuilderReport::new(name, operator, &identity_fields);

                let extended_policy =
                    files::read_policy_with_appendix(policy, &format!("\n{}", builder.to_toml()))
                        .map_err(|error| explain_refused_builder(error, policy, session))?;
                refuse_workflow_without_sources(&extended_policy, san.as_deref(), claims.as_deref())?;
                if extended_policy.image_rules().iter().any(|rule| rule.hear_all) {
                    session.warn(&format!(
                        "the policy has `hear_all`, so each release then needs the vote of `{name}` too, and earlier \
                         releases are refused until they have it. The new builder cannot replace one that is down"
                    ));
                }

                let count_operators = |rule| count_active_operators(&extended_policy, rule, clock::now());
                let fewest_operators =
                    extended_policy.image_rules().iter().map(count_operators).min().unwrap_or_default();
                let note = format!(
                    "{fewest_operators} operators can vote with this builder; `quorum` is the number that must agree"
                );
                Ok(CommandOutput::success(builder).with_notes([note]))
            }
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

/// Each project that calls a shared workflow gets certificates with its `san`. Only `sources` tells these projects apart.
fn refuse_workflow_without_sources(
    policy: &Policy,
    san: Option<&str>,
    claims: Option<&str>,
) -> Result<(), Error> {
    let is_workflow = san.is_some_and(|san| san.starts_with("https://")) && claims != Some("workflow");
    if is_workflow && policy.image_rules().iter().any(|rule| rule.sources.is_empty()) {
        return Err(Error::invalid_request(
            "`--san` names a workflow, but an `[[image]]` of the policy has no `sources`",
        )
        .caused_by("if the workflow is shared, each project that calls it could vote")
        .hint(format!("first add {SOURCES_LINE}")));
    }
    Ok(())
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

/// The error for a policy that does not load with a further builder. If it loads without, the builder is at fault.
fn explain_refused_builder(error: Error, policy: &Path, session: &CommandSession) -> Error {
    if files::is_absent(policy) {
        let commands = format_new_policy_commands(Some(policy), None);
        return error.hint(format!(
            "name the policy with `--policy FILE`, or create it with all its builders:\n{commands}"
        ));
    }
    if let Err(own_error) = read_policy_file(policy, session) {
        return own_error;
    }

    Error::invalid_request(format!("this builder cannot be added to `{}`", format_path(policy)))
        .caused_by(error.causes().join(": "))
        .hint(
            "each builder needs its own name and key. To give a builder a new key, replace its `key = OLD` by this \
             line. NEW is the content of the new `.pub` file. If OLD was stolen, add `, revoked = \"compromised\"` after it:\n\
             keys = [{ key = OLD }, { key = \"\"\"NEW\"\"\" }]",
        )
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
