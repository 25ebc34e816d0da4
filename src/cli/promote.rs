//! `quorate promote`.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::convert::Infallible;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clap::builder::{BoolishValueParser, NonEmptyStringValueParser};
use quorate_clients::registry::Access;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_report::printed_command::KEY_PLACEHOLDER;
use quorate_report::promote::{self as report, PromoteReport, PromotionOutcome};
use quorate_system::ci::origin;
use quorate_system::git;
use quorate_system::interrupt::Interrupt;
use quorate_system::policy_source::PolicySource;
use quorate_terminal::Printer;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Reference, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::ceilings::TagCeilings;
use quorate_verify::policy::plan::moves::ExpectedTagTarget;
use quorate_verify::policy::{ImageRule, Policy, VerdictPurpose};
use url::Url;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::ApprovalArgs;
use super::policy_request::{PolicyRequest, PolicyUse};
use super::pushed_tags::MissingIndex;
use super::release_records::{RecordServices, ReleaseRecordArgs};
use super::selected_source::SelectedSource;
use super::session::CommandSession;
use super::signing::SigningArgs;
use super::timeouts;
use super::value_parsers::{
    NO_REQUIREMENT, SeparatedList, flatten_lists, parse_duration, parse_image_name, parse_page_url,
};
use super::variables::is_variable_set;
use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::promote::{
    FollowedBranch, PromoteRequest, PromotionPolicy, PromotionProgress, continue_promotion,
};

/// The most steps of a promotion that have the time limit [`timeouts::CHECK_SECONDS`].
const MAX_TIMED_STEPS: u32 = 10;

/// Move tags to an image that enough builders approve
///
/// Checks the image like `verify`. Only an approved image gets tags. By default, `latest` follows the newest release, and
/// version tags never move; `[[image.tag]]` rules in the policy change this.
#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option of its own")]
#[command(after_help = "\
Examples:
  quorate promote ghcr.io/acme/app:git-0123abc --wait 30m
  quorate promote ghcr.io/acme/app:git-0123abc --tag latest,1.4.2")]
pub(super) struct PromoteArgs {
    /// Image, by tag or digest
    #[arg(value_parser = parse_image_name::<ImageName>)]
    image: ImageName,
    /// Tag for the image. May be repeated [default: all tags of the policy]
    #[arg(long = "tag", value_name = "TAG", env = "QUORATE_PROMOTE_TAG")]
    tags: Vec<SeparatedList<Tag>>,
    /// Git tag to release, if the commit has several, or `any`
    ///
    /// `promote` only waits for the version in this git tag, and only writes its tags. A version in `--tag` or in the tag of
    /// the image takes precedence. A branch, or a moving git tag such as `v1`, selects no version.
    #[arg(long = "ref", value_name = "REF", value_parser = NonEmptyStringValueParser::new(), env = "QUORATE_PROMOTE_REF")]
    git_ref: Option<String>,
    #[command(flatten)]
    approval: ApprovalArgs,
    /// Move the tag only if it names this image now, or does not exist (`absent`). May be repeated
    #[arg(long, value_name = "TAG=DIGEST", env = "QUORATE_EXPECT_OLD")]
    expect_old: Vec<SeparatedList<ExpectedTagValue>>,
    /// Allow tags to move back to an older release
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ALLOW_ROLLBACK")]
    allow_rollback: bool,
    /// Allow tags to leave this unapproved image: a digest, or `previous`. May be repeated
    ///
    /// With `previous`, a tag may leave an image without any vote, with a warning, if that image has the highest version
    /// below the release that the tag accepts, or is a pre-release of the release. This value can stay in a workflow.
    #[arg(long, value_name = "OLD_IMAGE", env = "QUORATE_ADOPT")]
    adopt: Vec<SeparatedList<AdoptedImage>>,
    /// Wait this long for missing votes, such as `30m`
    ///
    /// `quorate` also waits for the image's tag, and outlasts outages and rate limits. It does not wait if a builder
    /// dissents. `--timeout` limits each single step.
    ///
    /// A fetched policy is read again during the wait.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, env = "QUORATE_WAIT")]
    wait: Option<Duration>,
    /// Afterwards, remove this candidate tag. May be repeated
    ///
    /// The tag must name the index of the release, or one of its images. These stay. The tag stays too if the registry
    /// cannot remove only a tag, or if it names an index that has no version tag.
    #[arg(long, value_name = "TAG", env = "QUORATE_UNTAG", conflicts_with = "to")]
    untag: Vec<SeparatedList<Tag>>,
    /// Copy the image with its votes and attachments to this repository, and move the tags there
    ///
    /// The policy rule of this repository applies. Its `names` must contain the original repository.
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_TO")]
    to: Option<Repository>,
    /// With `--to`: do not copy SBOMs, signatures and other attachments
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_ATTACHMENTS")]
    no_attachments: bool,
    #[command(flatten)]
    records: ReleaseRecordArgs,
    /// Write each step to this file. After an interrupted run, the same command reports what the tags named before
    #[arg(long, value_name = "FILE", env = "QUORATE_JOURNAL")]
    journal: Option<PathBuf>,
    /// Show what would happen, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    /// Print this address of the release page (`pack --page`) after the promotion
    #[arg(long, value_name = "URL", value_parser = parse_page_url, env = "QUORATE_PAGE_URL")]
    page_url: Option<Url>,
    /// Write a report as one HTML file
    #[arg(long, value_name = "FILE", env = "QUORATE_REPORT")]
    report: Option<PathBuf>,
    #[command(flatten)]
    signing: SigningArgs,
}

impl CliCommand for PromoteArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("promote", &["image", "tags", "policy", "quorum", "wait", "adopt", "dry_run"])
            .with_rare_options(&["expect_old", "no_attachments", "verifier_id", "journal", "page_url"])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            report_file: self.report.clone(),
            repository: Some(self.image.reference.repository.clone()),
            time_limit: Some(self.total_time_limit(defaults.time_limit)),
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let mut progress = PromotionProgress::new(self.wait, &session.interrupt, session);
        let mut keys = PromotionKeys::default();

        let mut earlier_source: Option<Arc<SelectedSource>> = None;
        loop {
            let attempt = async {
                if let Some(fetched) = earlier_source.as_ref().and_then(|earlier| earlier.source.as_fetched())
                {
                    session.use_policy_source(PolicySource::Remote(Box::new(fetched.fetch_again().await?)));
                }
                self.promote_by_current_policy(&mut progress, &mut keys, session).await
            };
            let result = Box::pin(attempt).await;

            earlier_source =
                session.policy_source().filter(|selected| selected.source.as_fetched().is_some());
            match result {
                Ok(Some(output)) => return Ok(output),
                Ok(None) => {}
                Err(error) if earlier_source.is_some() && progress.pause_after_error(&error).await => {}
                Err(error) => {
                    let report = progress.end_with_error(error)?;
                    let (error, warnings) = (report.unfinished.clone(), report.list_warnings());
                    return Ok(CommandOutput::new(report, error).with_warnings(warnings));
                }
            }
        }
    }
}

/// The keys of a run. They are read once, and checked with each policy.
#[derive(Default)]
struct PromotionKeys {
    record_services: Option<RecordServices>,
    log_keys: Option<ReleaseLogKeys>,
}

impl PromoteArgs {
    /// Reads the policy and all that depends on it, and promotes. Returns `None` if the branch has changed the policy.
    async fn promote_by_current_policy(
        &self,
        progress: &mut PromotionProgress<'_>,
        PromotionKeys { record_services: services, log_keys }: &mut PromotionKeys,
        session: &CommandSession,
    ) -> Result<Option<CommandOutput>, Error> {
        let registry = session.patient_registry_client(timeouts::CHECK_SECONDS)?;

        let access = if self.dry_run { Access::Pull } else { Access::Push };
        let destination = self.to.as_ref().unwrap_or(&self.image.reference.repository);
        if *destination != self.image.reference.repository {
            registry.announce_access(&self.image.reference.repository, Access::Pull)?;
        }
        registry.announce_access(destination, access)?;
        let votes_from = self.approval.rules.announce_vote_repositories(&registry)?;

        let rules = &self.approval.rules;
        let early_login = Some((&registry, &self.image.reference.repository));
        let policy_request = PolicyRequest { early_login, ..rules.to_request(PolicyUse::Promote) };
        let policy = rules.load_policy_files(&policy_request, session).await?.policy;
        let selected = session.policy_source();
        let branch =
            selected.as_ref().and_then(|selected| selected.source.as_fetched()).map(FollowedBranch::new);
        // The fetch has had a time limit of its own.
        let registry = registry.with_deadline(session.timeout_or(timeouts::CHECK_SECONDS));

        let raised_quorum = self.approval.resolve_raised_quorum(
            &policy,
            destination,
            &VerdictPurpose::Promote(flatten_lists(&self.tags)),
        )?;
        let expect_old = self.collect_expected_tags()?;
        let untag = self.list_tags_to_remove(&policy)?;

        self.records.renew_services(services, rules, &policy, &self.signing, &registry, session).await?;
        let record_signer = self.records.prepare_signer(services.as_ref(), &policy)?;
        *log_keys = self.records.load_log_keys(log_keys.take(), &policy, destination, session)?;

        let trusts = rules.trust.load_policy_trusts(&policy, &registry, session).await?;
        let job_commit = self.find_commit_of_job(session).await;
        let request = PromoteRequest {
            log_keys: log_keys.as_ref(),
            image: self.image.reference.clone(),
            pinned_tag: self.image.pinned_tag.clone(),
            votes_from,
            to: self.to.clone(),
            tags: flatten_lists(&self.tags),
            no_attachments: self.no_attachments,
            raised_quorum,
            commit: self.approval.expect_commit.0.clone().or(job_commit.clone()),
            git_ref: self.expand_git_ref(&policy.rules_for_repository(destination))?,
            only_versions: Vec::new(),
            // The checkout only tells which votes to wait for.
            checked_out_commit: if self.wait.is_some() { git::find_head_commit().await } else { None },
            expect_old,
            allow_rollback: self.allow_rollback,
            adopt: flatten_lists(&self.adopt),
            wait: self.wait,
            step_timeout: session.timeout_or(timeouts::CHECK_SECONDS),
            copy_timeout: session.timeout_or(timeouts::TRANSFER_SECONDS),
            record_signer: record_signer.as_ref(),
            journal: self.journal.clone(),
            untag,
            dry_run: self.dry_run,
            user_options: session.typed.to_user_options(),
            interrupt: &session.interrupt,
        };

        let current = PromotionPolicy {
            policy: &policy,
            trusts: &trusts,
            ceilings: TagCeilings::NONE,
            followed_branch: branch.as_ref(),
        };
        let result = tokio::select! {
            result = Box::pin(continue_promotion(&registry, current, &request, progress, session)) => result,
            never = acknowledge_interrupt(&session.interrupt, session.printer) => match never {},
        };

        let image = &self.image.reference;
        let lacks_log_key = log_keys.is_none() && !policy.release_logs_for(destination).is_empty();
        let for_candidate = |candidate: &Reference| self.format_dry_run(candidate, lacks_log_key, session);
        let missing_index = MissingIndex { image, policy: Some(&policy), for_candidate: &for_candidate };
        let report = match result {
            // With `--untag`, an earlier run may have removed the tag.
            Err(error) if self.untag.is_empty() => {
                return Err(missing_index.advise_on_missing_tag(error, session).await);
            }
            result => result?,
        };
        let Some(mut report) = report else { return Ok(None) };

        if report.record.is_some()
            && let Some(text) = services.as_ref().and_then(|services| services.token_warning.as_ref())
        {
            session.warn(text);
        }
        let links_page = report.is_released() && !self.dry_run;
        report.page_url = if links_page { self.page_url.clone().map(String::from) } else { None };

        let is_platform_image =
            report.verdict.refusals.iter().any(|refusal| refusal.reason == Reason::NotAnIndex);
        let job_hint = job_commit.and_then(|commit| advise_on_commit_of_job(&report, &commit));
        let warnings = report.list_warnings();
        let mut output = to_command_output(report, &policy).with_warnings(warnings);
        output.error = output.error.map(|error| complete_missing_option(error, session));
        output.error = output.error.map(|error| job_hint.into_iter().fold(error, Error::add_hint));
        if let Some(error) = output.error.take_if(|_| is_platform_image) {
            output.error = Some(missing_index.advise_on_platform_tag(error, session).await);
        }
        Ok(Some(output))
    }
}

/// The hint if votes were rejected because of the commit that the job has implied.
fn advise_on_commit_of_job(report: &PromoteReport, commit: &CommitHash) -> Option<String> {
    let mut cells = report.verdict.platforms.iter().flat_map(|platform| &platform.cells);
    cells.any(|cell| cell.reason == Some(Reason::CommitUnexpected)).then(|| {
        format!(
            "this job is for the commit {commit}. If the release is built from another commit, as by a release bot, name it \
             with `--expect-commit`"
        )
    })
}

/// Advises a whole command instead of an option such as `--adopt`. The git tag of a failed job fixes its workflow, so that
/// job cannot get the option.
fn complete_missing_option(error: Error, session: &CommandSession) -> Error {
    let advise = |name, value: &str| {
        // This run has not planned the moves that the option allows, so it only advises a preview (invariant 36).
        let promotion = session.typed.without_switch("--dry-run").without_option(name);
        let command = promotion.with_options(&[name, value, "--dry-run"])?;
        Some(format!(
            "run this in a checkout of the default branch, and then again without `--dry-run`:\n{command}"
        ))
    };
    error.map_hints(|hint| hint.replace_missing_option(advise))
}

fn to_command_output(report: PromoteReport, policy: &Policy) -> CommandOutput {
    let error = match report.outcome() {
        PromotionOutcome::Moved | PromotionOutcome::Unchanged => {
            let mut notes = report.list_notes();
            notes.extend(report.record.iter().flat_map(|record| record.notes().to_vec()));
            return CommandOutput::success(report).with_notes(notes);
        }
        PromotionOutcome::Undecided => report.unfinished.clone(),
        PromotionOutcome::Refused => Some(report.to_refusal_error(policy)),
    };
    CommandOutput::new(report, error)
}

impl PromoteArgs {
    /// The longest time that a promotion can take: waiting, copying and several checks.
    fn total_time_limit(&self, timeout: Option<Duration>) -> Duration {
        let step_timeout = timeout.unwrap_or(Duration::from_secs(timeouts::CHECK_SECONDS));
        let copy_timeout =
            self.to.as_ref().map(|_| timeout.unwrap_or(Duration::from_secs(timeouts::TRANSFER_SECONDS)));
        self.wait.unwrap_or_default() + copy_timeout.unwrap_or_default() + step_timeout * MAX_TIMED_STEPS
    }

    /// The default of `--expect-commit`: the commit of a CI job that promotes the candidate of its own git tag. That git tag may
    /// have moved since the job began. Other jobs, such as a rollback, promote other commits.
    async fn find_commit_of_job(&self, session: &CommandSession) -> Option<CommitHash> {
        if is_variable_set("QUORATE_EXPECT_COMMIT")
            || !session.typed.list_values(&["--expect-commit"]).is_empty()
        {
            return None;
        }

        let git_tag = self.image.tag()?.as_str().strip_prefix("git-")?;
        // A tag cannot have the `/` or `+` of a git tag.
        let simplify = |name: &str| name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "-");
        let job = origin::find_git_tag_of_job().await?;
        (simplify(&job.name) == simplify(git_tag)).then_some(job.commit)
    }

    /// The full form of `--ref`. A job passes a full ref, which may belong to another image. But if a person's version had
    /// no effect, all versions of the commit would be released.
    fn expand_git_ref(&self, rules: &[&ImageRule]) -> Result<Option<String>, Error> {
        let given = self.git_ref.as_ref().filter(|name| *name != NO_REQUIREMENT);
        let Some(name) = given.filter(|name| !name.starts_with("refs/")) else { return Ok(given.cloned()) };

        let git_ref = format!("refs/tags/{name}");
        let looks_like_version =
            ReleaseVersion::find_in_name(name).is_some_and(|(_, version)| !version.is_release_line());
        if looks_like_version
            && !rules.is_empty()
            && rules.iter().all(|rule| rule.parse_version_of_ref(&git_ref).is_none())
        {
            return Err(Error::invalid_request(format!("the policy reads no version from the git tag `{name}`")).hint(
                "give `--ref` the git tag as git has it, and compare it with `refs` and `git_tags` in the policy. For a \
                 branch, write `refs/heads/NAME`",
            ));
        }
        Ok(Some(git_ref))
    }

    /// The user's request for a candidate, instead of an image that does not exist. Only its plan shows whether it would undo
    /// a rollback.
    fn format_dry_run(
        &self,
        candidate: &Reference,
        lacks_log_key: bool,
        session: &CommandSession,
    ) -> Option<String> {
        let mut options = Vec::new();
        if lacks_log_key {
            options.extend(["--release-log-key", KEY_PLACEHOLDER]);
        }
        if !self.dry_run {
            options.push("--dry-run");
        }
        session.typed.with_image(&self.image.reference, candidate, &options)
    }

    fn collect_expected_tags(&self) -> Result<BTreeMap<Tag, ExpectedTagTarget>, Error> {
        let mut expected = BTreeMap::new();
        for ExpectedTagValue(tag, old) in &flatten_lists(&self.expect_old) {
            match expected.entry(tag.clone()) {
                Entry::Vacant(entry) => entry.insert(*old),
                Entry::Occupied(entry) if entry.get() == old => continue,
                Entry::Occupied(_) => {
                    return Err(Error::invalid_request(format!("`--expect-old` has two values for `{tag}`"))
                        .hint("give only the digest that the tag names now"));
                }
            };
        }
        Ok(expected)
    }

    fn list_tags_to_remove(&self, policy: &Policy) -> Result<Vec<CandidateTag>, Error> {
        let rules = policy.rules_for_repository(&self.image.reference.repository);
        let mut tags = flatten_lists(&self.untag);
        tags.sort();
        tags.dedup();

        tags.into_iter()
            .map(|tag| {
                CandidateTag::for_removal(tag.clone(), &rules).map_err(|error| {
                    Error::invalid_request(format!("`--untag` cannot remove the tag `{tag}`"))
                        .caused_by(error)
                        .hint("use the tag of a single platform, such as `git-<commit>-amd64`")
                })
            })
            .collect()
    }
}

/// The image that a tag must name before it moves.
#[derive(Debug, Clone)]
struct ExpectedTagValue(Tag, ExpectedTagTarget);

impl FromStr for ExpectedTagValue {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (tag, old) = text.split_once('=').ok_or("write TAG=DIGEST or TAG=absent")?;
        let tag = tag.parse().map_err(|error: ReferenceError| error.to_string())?;
        let old = match old {
            "absent" => ExpectedTagTarget::Absent,
            digest => ExpectedTagTarget::Is(
                digest.parse().map_err(|error| format!("{error}; or write TAG=absent"))?,
            ),
        };
        Ok(Self(tag, old))
    }
}

/// Tells the user why the run does not end at once after an interrupt.
pub(super) async fn acknowledge_interrupt(interrupt: &Interrupt, printer: Printer) -> Infallible {
    interrupt.wait_while_held().await;
    // Stderr may block, and restoring the tags must not wait for it.
    tokio::task::spawn_blocking(move || {
        printer.print_message("stopping safely; interrupt again to exit at once");
    });
    std::future::pending().await
}
