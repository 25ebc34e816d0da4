//! `quorate policy`.

use std::path::{Path, PathBuf};

use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand};
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, TagOrDigest};
use quorate_types::reason::Reason;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::option_files::format_path;
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::parse_image_name;
use crate::ops::withdraw;
use crate::registry::Access;
use crate::report::policy::{self as report, AddBuilderReport, PolicyCheckReport, WithdrawReport};
use crate::{clock, files};

/// Check or extend a policy
#[derive(Args)]
pub(super) struct PolicyArgs {
    #[command(subcommand)]
    action: PolicySubcommand,
}

#[derive(Subcommand)]
enum PolicySubcommand {
    /// Show the rules of a policy and their weak spots
    ///
    /// Weak spots are allowed, and marked with `!`. An invalid policy is an error (exit code 2).
    #[command(after_help = "Example:\n  quorate policy check quorate.toml --strict")]
    Check {
        /// Policy file
        #[arg(env = "QUORATE_POLICY")]
        file: PathBuf,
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
    #[command(
        after_help = "Example:\n  quorate policy withdraw ghcr.io/acme/app:1.4.2 --reason CVE-2026-1234 >> quorate.toml"
    )]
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
  quorate policy add-builder basement --operator Acme --public-key basement.key.pub >> quorate.toml
  quorate policy add-builder gitlab --operator GitLab --issuer https://gitlab.com \\
      --san 'https://gitlab.com/acme/app//.gitlab-ci.yml@refs/tags/v*' >> quorate.toml")]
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
        #[arg(long, value_name = "URI", env = "QUORATE_SAN", requires = "issuer")]
        san: Option<String>,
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
            PolicySubcommand::Check { file, image, cluster, strict } => {
                check_policy(file, image.as_ref(), cluster.as_deref(), *strict)
            }
            PolicySubcommand::Withdraw { image, reason } => {
                let registry = session.registry_client(timeouts::CHECK_SECONDS)?;
                registry.announce_access(&image.repository, Access::Pull)?;
                let (digest, configs) = withdraw::fetch_config_digests(&registry, image).await?;
                let version = match &image.target {
                    TagOrDigest::Tag(tag) => ReleaseVersion::from_tag(tag).map(|_| tag.clone()),
                    TagOrDigest::Digest(_) => None,
                };
                let (repository, reason) = (image.repository.clone(), reason.clone());
                Ok(CommandOutput::success(WithdrawReport { repository, digest, version, configs, reason }))
            }
            PolicySubcommand::AddBuilder { name, operator, public_key, issuer, san, policy } => {
                let key = public_key.as_deref().map(super::option_files::read_public_key).transpose()?;
                let identity_fields = match (&key, issuer, san) {
                    (Some(key), ..) => vec![("key", key.to_pem())],
                    (None, issuer, san) => {
                        let given = [("issuer", issuer), ("san", san)];
                        given.into_iter().filter_map(|(field, value)| Some((field, value.clone()?))).collect()
                    }
                };
                let builder = AddBuilderReport::new(name, operator, &identity_fields);
                let extended_policy =
                    files::read_policy_with_appendix(policy, &format!("\n{}", builder.to_toml()))?;
                let operators =
                    extended_policy.image_rules().iter().map(|image| image.voices).min().unwrap_or_default();
                let note = format!(
                    "{operators} operators can vote with this builder; `quorum` is the number that must agree"
                );
                Ok(CommandOutput::success(builder).with_notes([note]))
            }
        }
    }
}

fn check_policy(
    file: &Path,
    image: Option<&Repository>,
    cluster: Option<&Path>,
    strict: bool,
) -> Result<CommandOutput, Error> {
    let policy = files::read_policy(file)?;
    if let Some(image) = image.filter(|image| policy.rules_for_repository(image).is_empty()) {
        return Err(Error::refusal(format!(
            "the policy `{}` has no rule for `{image}` ({})",
            format_path(file),
            Reason::NoRule
        ))
        .hint("add an `[[image]]`; without it, every release of this repository is refused"));
    }
    let cluster = cluster.map(|path| files::read_cluster_config(path, &policy)).transpose()?.map(|cluster| {
        let spots = cluster.weak_spots(&policy, clock::now());
        (cluster, spots)
    });
    let report = PolicyCheckReport { policy, image: image.cloned(), cluster };
    let weak_spot_count = report.count_weak_spots();
    if strict && weak_spot_count > 0 {
        let plural = if weak_spot_count == 1 { "" } else { "s" };
        let error = Error::refusal(format!("the policy `{}` has {weak_spot_count} weak spot{plural}", format_path(file)))
            .hint("`quorate explain CODE` has the fix of each weak spot; without `--strict`, weak spots are allowed");
        return Ok(CommandOutput::new(report, Some(error)));
    }
    Ok(CommandOutput::success(report))
}
