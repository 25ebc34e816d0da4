//! `quorate publish`.

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::time::Duration;

use clap::Args;
use clap::builder::{BoolishValueParser, NonEmptyStringValueParser};
use quorate_clients::registry::Access;
use quorate_judge::requirements::build_requirements;
use quorate_report::publish::MEDIA_TYPE;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::policy::requested_quorum::RequestedQuorum;
use quorate_verify::policy::{Policy, VerdictPurpose};

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::PolicySourceArgs;
use super::policy_loader::PolicyNeed;
use super::promote::acknowledge_interrupt;
use super::release_records::ReleaseRecordArgs;
use super::session::CommandSession;
use super::signing::SigningArgs;
use super::timeouts;
use super::value_parsers::{
    NO_REQUIREMENT, SeparatedList, ValueOrAny, flatten_lists, parse_duration, parse_image_name,
};
use crate::ops::promote::FollowedBranch;
use crate::ops::publish::{GitSource, PublishRequest, publish_releases};

/// Copy approved releases to the repository from which users pull
///
/// Copies each new version of BUILD to PUBLIC as `promote --to` does, if it has its votes and its git tag. No tag moves beyond
/// the release that it has in BUILD. Then the command checks the tags of PUBLIC as `status` does. Run it on a schedule, with the
/// only login that can write to PUBLIC. The exit code 0 means that each checked tag is right.
#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option of its own")]
#[command(after_help = "\
Examples:
  quorate publish ghcr.io/acme/app-build --to ghcr.io/acme/app
  quorate publish ghcr.io/acme/app --to registry.example.org/acme/app --all")]
pub(super) struct PublishArgs {
    /// Repository with the votes and the releases
    #[arg(value_name = "BUILD", value_parser = parse_image_name::<Repository>)]
    build: Repository,
    /// Repository from which users pull
    ///
    /// The policy rules of this repository apply. Their `names` must contain BUILD.
    #[arg(long, value_name = "PUBLIC", value_parser = parse_image_name::<Repository>, env = "QUORATE_TO")]
    to: Repository,
    /// Git repository of the project [default: of the policy]
    ///
    /// Its git tags decide the commit of each version. Without this option, all `sources` of the policy must agree.
    #[arg(long, value_name = "URL", value_parser = NonEmptyStringValueParser::new(), env = "QUORATE_PUBLISH_SOURCE")]
    source: Option<String>,
    #[command(flatten)]
    rules: PolicySourceArgs,
    /// Cover all versions, and copy later votes and dissents
    ///
    /// Without this option, a run offers the highest missing versions. It judges the newest releases, `latest`, the tags of
    /// branches, and each tag that differs between the repositories.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_PUBLISH_ALL")]
    all: bool,
    /// Require this number of operators, if it is higher than in the policy
    #[arg(long, value_name = "N", default_value = NO_REQUIREMENT, env = "QUORATE_QUORUM")]
    quorum: ValueOrAny<NonZeroU32>,
    /// Least quorum of each public tag [default: the environment of `verify`]
    ///
    /// Without this option, a tag of a lower environment, such as `staging`, is skipped until its image has the votes that
    /// `verify` needs. A tag of a stricter environment always keeps its own quorum.
    #[arg(long, value_name = "NAME", env = "QUORATE_ENVIRONMENT")]
    environment: Option<String>,
    /// Allow tags to move away from this image, which the policy does not approve. May be repeated
    #[arg(long, value_name = "OLD_DIGEST", env = "QUORATE_ADOPT")]
    adopt: Vec<SeparatedList<Digest>>,
    /// Wait this long for the end of an outage or a scan during a promotion
    ///
    /// A run does not wait for missing votes.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration, env = "QUORATE_PUBLISH_WAIT")]
    wait: Duration,
    /// Do not copy SBOMs, signatures and other attachments
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_ATTACHMENTS")]
    no_attachments: bool,
    #[command(flatten)]
    records: ReleaseRecordArgs,
    /// Show what would happen, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    #[command(flatten)]
    signing: SigningArgs,
}

impl CliCommand for PublishArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("publish", &["build", "to", "source", "policy", "all", "dry_run"])
            .with_rare_options(&["wait", "no_attachments", "verifier_id"])
            .with_policy(PolicyNeed::Publish)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        // Each step has a time limit, and the number of steps is not known yet.
        RunSettings {
            media_type: MEDIA_TYPE,
            repository: Some(self.to.clone()),
            time_limit: None,
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let loaded = self.rules.to_request(PolicyNeed::Publish).load(session).await?;
        let policy = loaded.policy();
        let branch = loaded.source.place.as_fetched().map(FollowedBranch::new);
        self.check_repositories(policy)?;
        self.check_quorum(policy)?;
        let sources = self.list_sources(policy)?;

        let registry = session.patient_registry_client(timeouts::CHECK_SECONDS)?;
        registry.announce_access(&self.build, Access::Pull)?;
        registry.announce_access(&self.to, if self.dry_run { Access::Pull } else { Access::Push })?;
        let votes_from = self.rules.announce_vote_repositories(&registry)?;

        let services =
            self.records.load_services(&loaded, &self.rules.trust, &self.signing, &registry, session).await?;
        let record_signer = self.records.prepare_signer(services.as_ref(), policy)?;
        let log_keys = self.records.load_log_keys(None, policy, &self.to, session)?;
        let trusts = self.rules.trust.load_policy_trusts(policy, &loaded.source, &registry, session).await?;

        let request = PublishRequest {
            registry: &registry,
            policy,
            trusts: &trusts,
            followed_branch: branch.as_ref(),
            build: &self.build,
            public: &self.to,
            sources,
            covers_all: self.all,
            dry_run: self.dry_run,
            wait: self.wait,
            step_timeout: session.timeout_or(timeouts::CHECK_SECONDS),
            long_timeout: session.timeout_or(timeouts::TRANSFER_SECONDS),
            user_options: session.typed.to_user_options(),
            format_adopting_command: &|images: &str| {
                session.typed.with_replaced_option("--adopt", Some(images))
            },
            interrupt: &session.interrupt,
            messages: session,
            votes_from,
            quorum: self.quorum.0,
            environment: self.environment.clone(),
            adopt: flatten_lists(&self.adopt),
            no_attachments: self.no_attachments,
            record_signer: record_signer.as_ref(),
            log_keys: log_keys.as_ref(),
        };
        let report = tokio::select! {
            report = Box::pin(publish_releases(&request)) => report?,
            never = acknowledge_interrupt(&session.interrupt, session.printer) => match never {},
        };

        let has_record =
            report.offers.iter().any(|offer| offer.promotion().is_some_and(|one| one.record.is_some()));
        if let Some(text) =
            services.as_ref().and_then(|services| services.token_warning.as_ref()).filter(|_| has_record)
        {
            session.warn(text);
        }
        let (error, notes) = (report.to_error(), report.list_notes());
        let warnings = report.list_warnings();
        Ok(CommandOutput::new(report, error).with_notes(notes).with_warnings(warnings))
    }
}

impl PublishArgs {
    fn check_repositories(&self, policy: &Policy) -> Result<(), Error> {
        let (build, public) = (&self.build, &self.to);
        if build == public {
            return Err(Error::invalid_request("`--to` is the build repository itself").hint(
                "name the repository from which users pull. Within one repository, use `quorate promote`",
            ));
        }

        let rules = policy.rules_for_repository(public);
        if rules.is_empty() {
            return Err(Error::invalid_request(format!("the policy has no rule for `{public}`")).hint(
                format!(
                    "check the name, and that `--to` is the public repository. If both are right, set these lines in the `[[image]]` of the publisher's policy. Keep any other \
                     `names`:\nrepository = \"{public}\"\nnames = [\"{public}\", \"{build}\"]"
                ),
            ));
        }
        let mut names: BTreeSet<_> = rules.iter().flat_map(|rule| rule.accepted_names()).collect();
        if !names.contains(build) {
            // Without `names`, a rule accepts the votes for its own repository.
            names.extend(names.is_empty().then_some(public));
            let names: Vec<_> = names.into_iter().chain([build]).map(|name| format!("\"{name}\"")).collect();
            return Err(Error::invalid_request(format!("`{build}` is not in the `names` of `{public}`"))
                .hint_policy_lines(
                    "check the name, or add it to that `[[image]]`",
                    &format!("names = [{}]", names.join(", ")),
                ));
        }
        Ok(())
    }

    /// An idle run would not notice a quorum that no promotion accepts.
    fn check_quorum(&self, policy: &Policy) -> Result<(), Error> {
        let purpose = VerdictPurpose::Promote(Vec::new());
        let requested =
            RequestedQuorum { operators: self.quorum.0, environment: self.environment.as_deref() };
        let raised = requested.resolve(policy, &self.to, &purpose)?;
        build_requirements(policy, &self.to, raised.as_ref(), None, purpose).map(drop)
    }

    fn list_sources(&self, policy: &Policy) -> Result<Vec<GitSource>, Error> {
        let to_url = |source: &str| source.strip_prefix("git+").unwrap_or(source).to_owned();
        if let Some(source) = &self.source {
            return Ok(vec![GitSource { url: to_url(source), name: "`--source`".to_owned() }]);
        }

        let rules = policy.rules_for_repository(&self.to);
        let listed: BTreeSet<&String> = rules.iter().flat_map(|rule| &rule.sources).collect();
        if listed.is_empty() {
            return Err(Error::invalid_request(format!("the policy has no `sources` for `{}`", self.to))
                .hint(
                    "add `sources = [\"git+https://HOST/OWNER/NAME\"]` to `[[image]]`, or `--source URL`",
                ));
        }
        Ok(listed
            .into_iter()
            .map(|source| GitSource { url: to_url(source), name: format!("`{source}`") })
            .collect())
    }
}
