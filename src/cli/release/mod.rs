//! `quorate release`.

mod candidate;
mod steps;

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use quorate_clients::sigstore::signer::KeySource;
use quorate_report::release::{MEDIA_TYPE, ReleaseReport};
use quorate_system::process;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::policy::plan::adoption::AdoptedImage;

use self::candidate::CandidateName;
use super::build_args::BuildOriginArgs;
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::ApprovalArgs;
use super::policy_loader::PolicyNeed;
use super::promote::limit_total_time;
use super::release_records::ReleaseKeyArgs;
use super::session::CommandSession;
use super::signing::SigningArgs;
use super::typed_command::is_switched_on;
use super::value_parsers::{SeparatedList, flatten_lists, parse_duration};

/// Assemble, vote and promote: the last job of a build
///
/// Runs the steps of `assemble`, `attest` and `promote`, with the policy of the default branch. With `--digests`, it votes for
/// these images. Without it, it assembles the images `CANDIDATE-amd64` and so on, and signs nothing.
///
/// The exit code is that of the first step that fails. A repeated job signs nothing new, and completes the release.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate release --digests /tmp/digests --adopt previous --wait 1h
  quorate release --digests /tmp/digests --key env:BUILDER_KEY
  quorate release ghcr.io/acme/app:git-0123abc")]
pub(super) struct ReleaseArgs {
    /// Repository, or tag for the index [default: `git-TAG` in the policy's image]
    ///
    /// TAG is the git tag of the job, or else the only one of the checkout. Without a git tag, or if a tag rule matches that
    /// name, the default is `git-COMMIT`.
    candidate: Option<CandidateName>,
    /// File or folder with the digests that your build has pushed
    ///
    /// Each platform gets a vote. Never pass the digest of another builder. The policy needs `agree = "image"`.
    // Not `QUORATE_DIGESTS`: a job may set that for `assemble`, and not mean a vote.
    #[arg(long, value_name = "PATH", env = "QUORATE_RELEASE_DIGESTS")]
    digests: Option<PathBuf>,
    /// Private key of the builder [default: the identity of the CI job signs]
    ///
    /// A file, `env:NAME` for an environment variable, or `program:PATH` for a signing program. The key can be encrypted.
    #[arg(long, value_name = "KEY", env = "QUORATE_KEY")]
    key: Option<KeySource>,
    /// Wait this long for missing votes, such as `30m`
    ///
    /// A fetched policy is read again during the wait.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, env = "QUORATE_WAIT")]
    wait: Option<Duration>,
    /// Allow tags to leave this unapproved image: a digest, or `previous`
    ///
    /// As for `promote`. May be repeated.
    #[arg(long, value_name = "OLD_IMAGE", env = "QUORATE_ADOPT")]
    adopt: Vec<SeparatedList<AdoptedImage>>,
    /// Tag for the release. May be repeated [default: all tags of the policy]
    #[arg(long = "tag", value_name = "TAG", env = "QUORATE_PROMOTE_TAG")]
    tags: Vec<SeparatedList<Tag>>,
    /// Annotation of the index. May be repeated
    ///
    /// As for `assemble`. The variable has one annotation on each line.
    #[arg(long = "annotation", value_name = "KEY=VALUE", value_delimiter = '\n', env = "QUORATE_ANNOTATION")]
    annotations: Vec<String>,
    #[command(flatten)]
    approval: ApprovalArgs,
    #[command(flatten)]
    keys: ReleaseKeyArgs,
    #[command(flatten)]
    signing: SigningArgs,
    #[command(flatten, next_help_heading = "Build")]
    build: BuildOriginArgs,
}

impl CliCommand for ReleaseArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("release", &["candidate", "digests", "key", "wait", "adopt", "policy"])
            .with_own_help("expect_commit", |arg| {
                arg.hide_default_value(true).long_help(
                    "Accept only an image of this commit, or of `any` [default: the commit of the build]\n\n\
                     Without `--digests`, a `CANDIDATE` with a tag is checked as by `promote`.",
                )
            })
            .with_policy(PolicyNeed::Promote)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: MEDIA_TYPE,
            repository: self.candidate.as_ref().map(|name| name.repository.clone()),
            time_limit: Some(limit_total_time(defaults.time_limit, self.wait, true)),
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        self.check_options()?;
        self.hide_keys_from_children();

        let mut report = ReleaseReport::default();
        report.error = Box::pin(self.release(&mut report, session)).await.err();
        let error = report.error.clone();
        Ok(CommandOutput::new(report, error))
    }
}

impl ReleaseArgs {
    fn check_options(&self) -> Result<(), Error> {
        if self.digests.is_none() && (self.key.is_some() || self.signing.identity_token.is_some()) {
            return Err(Error::invalid_request("a key or an identity token is given, but nothing to vote for").hint(
                "add `--digests` with the digests that your build has pushed. If each platform's job has voted, leave out \
                 `--key`, `--identity-token` and their variables",
            ));
        }

        // The three commands obey this variable, so a job that has it expects no write.
        if is_switched_on("QUORATE_DRY_RUN") {
            return Err(Error::invalid_request("QUORATE_DRY_RUN is set, but `release` has no dry run")
                .hint("unset it, or preview the steps with `assemble --dry-run` and `promote --dry-run`"));
        }
        Ok(())
    }

    /// git and the helpers for logins run before and after the vote.
    fn hide_keys_from_children(&self) {
        process::hide_open_files_from_children();

        let log_keys: Vec<KeySource> = flatten_lists(&self.keys.release_log_key);
        for source in self.key.iter().chain(&log_keys) {
            if let KeySource::Environment(name) = source {
                process::hide_variable_from_children(name);
            }
        }
        if !matches!(self.key, Some(KeySource::Program(_))) {
            process::hide_variable_from_children(&self.keys.key_passphrase_env);
        }
    }
}
