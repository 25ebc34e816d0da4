//! `quorate promote`.

mod job_result;
mod ready;
mod ready_args;
mod steps;
mod unmerged_policy;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use clap::builder::{BoolishValueParser, NonEmptyStringValueParser};
use quorate_report::promote as report;
use quorate_system::ci::origin;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::names::to_tag_characters;
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::moves::ExpectedTagTarget;
use url::Url;

use self::job_result::JobResultArgs;
use self::ready_args::ReadyArgs;
pub(super) use self::steps::{PromoteSettings, PromotionResources, acknowledge_interrupt};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::ApprovalArgs;
use super::policy_loader::{LoadedPolicy, PolicyNeed};
use super::release_name::ReleaseName;
use super::release_records::ReleaseRecordArgs;
use super::session::CommandSession;
use super::signing::SigningArgs;
use super::timeouts;
use super::value_parsers::{
    NO_REQUIREMENT, SeparatedList, flatten_lists, parse_duration, parse_image_name, parse_page_url,
};
use super::variables::is_variable_set;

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
  quorate promote 1.4.2
  quorate promote ghcr.io/acme/app:git-0123abc --wait 30m
  quorate promote ghcr.io/acme/app:git-0123abc --tag latest,1.4.2
  quorate promote --ready")]
pub(super) struct PromoteArgs {
    /// Version such as `1.4.2`, or image by tag or digest
    ///
    /// With `--ready`: a repository. By default, it is the only one of the policy.
    #[arg(required_unless_present = "ready")]
    image: Option<PromotionSubject>,
    #[command(flatten)]
    ready: ReadyArgs,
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
    /// Allow tags to move back to an older release, and keep them from returning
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
    job_result: JobResultArgs,
    #[command(flatten)]
    signing: SigningArgs,
}

impl CliCommand for PromoteArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "promote",
        &["image", "tags", "policy", "quorum", "wait", "adopt", "allow_rollback", "ready", "dry_run"],
    )
    .with_rare_options(&[
        "expect_old",
        "no_attachments",
        "verifier_id",
        "journal",
        "page_url",
        "only",
        "allow_pending",
        "expect_all_tags",
        "digest_file",
    ])
    .with_own_help("expect_commit", |arg| {
        arg.long_help(
            "Accept only an image of this commit\n\n\
             If the CI job of a git tag promotes that tag's candidate, it requires the job's commit, unless you pass a commit \
             or `any`.",
        )
    })
    .with_policy(PolicyNeed::Promote)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let repository = match &self.image {
            Some(PromotionSubject::Release(name)) => name.repository().cloned(),
            Some(PromotionSubject::Repository(repository)) => Some(repository.clone()),
            None => None,
        };
        if self.ready.ready {
            // Each step has a time limit, and the number of steps is not known yet.
            return RunSettings {
                media_type: quorate_report::ready::MEDIA_TYPE,
                repository,
                time_limit: None,
                ..defaults
            };
        }

        RunSettings {
            media_type: report::MEDIA_TYPE,
            report_file: self.report.clone(),
            repository,
            time_limit: Some(limit_total_time(defaults.time_limit, self.wait, self.to.is_some())),
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        self.job_result.empty_digest_file()?;
        match (&self.image, self.ready.ready) {
            (Some(PromotionSubject::Release(name)), false) => Box::pin(self.promote_one(name, session)).await,
            (Some(PromotionSubject::Repository(repository)), true) => {
                Box::pin(self.promote_ready(Some(repository), session)).await
            }
            (None, true) => Box::pin(self.promote_ready(None, session)).await,
            (Some(PromotionSubject::Release(_)), true) => {
                Err(Error::invalid_request("`--ready` takes a repository, not one release")
                    .hint("leave out `--ready`, or the version or tag"))
            }
            (Some(PromotionSubject::Repository(repository)), false) => {
                Err(Error::invalid_request(ReferenceError::NoTarget(repository.to_string()).to_string()))
            }
            (None, false) => Err(Error::invalid_request("the command names no release")
                .hint("add a version such as `1.4.2`, or `--ready` for all that are due")),
        }
    }
}

impl PromoteArgs {
    async fn promote_one(
        &self,
        name: &ReleaseName,
        session: &CommandSession,
    ) -> Result<CommandOutput, Error> {
        self.ready.refuse_options_without_ready()?;
        let need = if self.allow_rollback { PolicyNeed::Rollback } else { PolicyNeed::Promote };
        let policy = self.approval.rules.to_request(need);
        let loaded = match name {
            ReleaseName::Version(_) => Some(Box::pin(policy.load(session)).await?),
            ReleaseName::Image(_) => None,
        };

        let image = name.to_image(loaded.as_ref().map(LoadedPolicy::policy))?;
        let job_commit = find_commit_of_job(&image, session).await;
        let settings = PromoteSettings { policy, job_commit, ..self.to_settings(image, session)? };
        let resources = &mut PromotionResources { policy: loaded, ..PromotionResources::default() };
        Ok(self.job_result.conclude(settings.promote(resources, session).await?))
    }

    fn to_settings(&self, image: ImageName, session: &CommandSession) -> Result<PromoteSettings<'_>, Error> {
        Ok(PromoteSettings {
            to: self.to.clone(),
            tags: flatten_lists(&self.tags),
            git_ref: self.git_ref.clone().filter(|name| name != NO_REQUIREMENT),
            expect_old: self.collect_expected_tags()?,
            allow_rollback: self.allow_rollback,
            adopt: flatten_lists(&self.adopt),
            untag: flatten_lists(&self.untag).into_iter().collect(),
            no_attachments: self.no_attachments,
            dry_run: self.dry_run,
            wait: self.wait,
            journal: self.journal.clone(),
            page_url: self.page_url.clone(),
            ..PromoteSettings::new(image, &self.approval, &self.records, &self.signing, session)?
        })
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
}

/// The longest time that a promotion can take: waiting, a transfer of layers, and several checks.
pub(super) fn limit_total_time(
    timeout: Option<Duration>,
    wait: Option<Duration>,
    has_transfer: bool,
) -> Duration {
    let step_timeout = timeout.unwrap_or(Duration::from_secs(timeouts::CHECK_SECONDS));
    let transfer = has_transfer.then(|| timeout.unwrap_or(Duration::from_secs(timeouts::TRANSFER_SECONDS)));
    wait.unwrap_or_default() + transfer.unwrap_or_default() + step_timeout * MAX_TIMED_STEPS
}

/// Whether the user has set `--expect-commit`, perhaps to `any`.
pub(super) fn has_expected_commit(session: &CommandSession) -> bool {
    is_variable_set("QUORATE_EXPECT_COMMIT") || !session.typed.list_values(&["--expect-commit"]).is_empty()
}

/// The default of `--expect-commit`: the commit of a CI job that promotes the candidate of its own git tag. That git tag may
/// have moved since the job began. Other jobs, such as a rollback, promote other commits.
pub(super) async fn find_commit_of_job(image: &ImageName, session: &CommandSession) -> Option<CommitHash> {
    if has_expected_commit(session) {
        return None;
    }

    let git_tag = image.tag()?.as_str().strip_prefix("git-")?;
    let job = origin::find_git_tag_of_job().await?;
    // Scripts also replace the `/` or `+` of a git tag by `_`.
    let spell = |name: &str| to_tag_characters(name).replace('_', "-");
    (spell(&job.name) == spell(git_tag)).then_some(job.commit)
}

#[derive(Clone)]
enum PromotionSubject {
    Release(ReleaseName),
    /// For `--ready`.
    Repository(Repository),
}

impl FromStr for PromotionSubject {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        match text.parse() {
            Err(ReferenceError::NoTarget(_)) => parse_image_name(text).map(Self::Repository),
            parsed => parsed.map(Self::Release),
        }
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
