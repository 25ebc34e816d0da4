//! `quorate promote`.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::convert::Infallible;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use clap::Args;
use clap::builder::BoolishValueParser;
use url::Url;

use super::anchor::{anchoring, log_keys};
use super::command::{Command, Finished, RunSettings};
use super::help::HelpPage;
use super::rules::Judgement;
use super::session::Session;
use super::signing::{PASSPHRASE, SigningArguments};
use super::timeouts;
use super::typed::{List, members, named, parse_keys, time, web_address};
use crate::attestation::{SigstoreTrust, VerifierId};
use crate::ci::git;
use crate::error::Error;
use crate::http::service::ServiceClient;
use crate::interrupt::Interrupt;
use crate::oci::reference::ReferenceError;
use crate::oci::{Digest, Reference, Repository, Tag};
use crate::ops::promote::{PromoteRequest, promote};
use crate::ops::record::{Recording, gate};
use crate::ops::sign::Signing;
use crate::policy::moves::ExpectedTagTarget;
use crate::policy::{Policy, VerdictPurpose};
use crate::reason::Reason;
use crate::registry::Access;
use crate::registry::tag_writer::CandidateTag;
use crate::report::promote::{self as report, LINES, Outcome, Report, TagReport};
use crate::report::verdict::refusal;
use crate::sigstore::signer::KeySource;
use crate::sigstore::signing_config::Services;
use crate::terminal::Printer;

/// The most steps of a promotion that have the time limit [`timeouts::CHECK`].
const MAX_STEPS: u32 = 10;

/// Move tags to an image that enough builders approve
///
/// Checks the image like `verify`. Only an approved image gets tags. By default, `latest` follows the newest release, and
/// version tags never move; `[[image.tag]]` rules in the policy change this.
#[derive(Args)]
#[allow(clippy::struct_excessive_bools, reason = "each is an option of its own")]
#[command(after_help = "\
Examples:
  quorate promote ghcr.io/acme/app:git-0123abc --wait 30m
  quorate promote ghcr.io/acme/app:git-0123abc --tag latest,1.4.2 --policy quorate.toml")]
pub(super) struct Arguments {
    /// Image, by tag or digest
    #[arg(value_parser = named::<Reference>)]
    image: Reference,
    /// Tag for the image. May be repeated [default: all tags of the policy]
    #[arg(long = "tag", value_name = "TAG", env = "QUORATE_PROMOTE_TAG")]
    tags: Vec<List<Tag>>,
    #[command(flatten)]
    approval: Judgement,
    /// Move the tag only if it names this image now, or does not exist (`absent`). May be repeated
    #[arg(long, value_name = "TAG=DIGEST", env = "QUORATE_EXPECT_OLD")]
    expect_old: Vec<List<Expectation>>,
    /// Allow tags to move back to an older release
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ALLOW_ROLLBACK")]
    allow_rollback: bool,
    /// Allow tags to move away from this image, which the policy does not approve. May be repeated
    #[arg(long, value_name = "OLD_DIGEST", env = "QUORATE_ADOPT")]
    adopt: Vec<List<Digest>>,
    /// Wait this long for missing votes, such as `30m`
    ///
    /// `quorate` also waits for the image's tag, and outlasts outages and rate limits. It does not wait if a builder
    /// disagrees. `--timeout` limits each single step.
    #[arg(long, value_name = "TIME", value_parser = time, env = "QUORATE_WAIT")]
    wait: Option<Duration>,
    /// Afterwards, remove this tag of a single platform. May be repeated
    ///
    /// The tag must name an image of the release. The image stays. Some registries cannot remove a tag without its image;
    /// there, the tag stays too.
    #[arg(long, value_name = "TAG", env = "QUORATE_UNTAG", conflicts_with = "to")]
    untag: Vec<List<Tag>>,
    /// Copy the image with its votes and attachments to this repository, and move the tags there
    ///
    /// The policy rule of this repository applies. Its `names` must contain the original repository.
    #[arg(long, value_name = "REPOSITORY", value_parser = named::<Repository>, env = "QUORATE_TO")]
    to: Option<Repository>,
    /// With `--to`: do not copy SBOMs, signatures and other attachments
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_ATTACHMENTS")]
    no_attachments: bool,
    /// Sign a record of the promotion and attach it to the image
    ///
    /// The record is an SLSA verification summary, for tools that can only check one signature.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RECORD")]
    record: bool,
    /// With `--record`: URI of the verifier in the record
    #[arg(long, value_name = "URI", env = "QUORATE_VERIFIER_ID", default_value_t)]
    verifier_id: VerifierId,
    /// With `--record`: private key that signs the record. It must not be the key of a builder
    ///
    /// A file, `env:NAME`, or `program:PATH` for a signing program. Without a key, the identity of the CI job signs.
    #[arg(
        long,
        value_name = "FILE|env:NAME|program:PATH",
        env = "QUORATE_PROMOTE_KEY",
        hide_env_values = true
    )]
    key: Option<KeySource>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = PASSPHRASE)]
    key_passphrase_env: String,
    /// Private key of a release log (`[[anchor]]` in the policy), to add the release to the log. May be repeated
    #[arg(
        long,
        value_name = "FILE|env:NAME",
        value_parser = parse_keys,
        env = "QUORATE_ANCHOR",
        hide_env_values = true
    )]
    anchor: Vec<List<KeySource>>,
    /// Write each step to this file. After an interrupted run, the same command continues from it
    #[arg(long, value_name = "FILE", env = "QUORATE_JOURNAL")]
    journal: Option<PathBuf>,
    /// Show what would happen, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    /// Print this address of the release page (`pack --page`) after the promotion
    #[arg(long, value_name = "URL", value_parser = web_address, env = "QUORATE_PAGE_URL")]
    page_url: Option<Url>,
    /// Write a report as one HTML file
    #[arg(long, value_name = "FILE", env = "QUORATE_REPORT")]
    report: Option<PathBuf>,
    #[command(flatten)]
    signing: SigningArguments,
}

impl Command for Arguments {
    const HELP: &[HelpPage] = &[HelpPage::new("promote", &["image", "tags", "policy", "wait", "dry_run"])];

    fn settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            report_file: self.report.clone(),
            time_limit: Some(self.limit(defaults.time_limit)),
            ..defaults
        }
    }

    async fn run(&self, session: &Session) -> Result<Finished, Error> {
        let policy = self.approval.rules.policy_at_hand(session)?;
        let registry = session.registry(timeouts::CHECK)?;
        let access = if self.dry_run { Access::Pull } else { Access::Push };
        let place = self.to.as_ref().unwrap_or(&self.image.repository);
        if *place != self.image.repository {
            registry.announce_access(&self.image.repository, Access::Pull)?;
        }
        registry.announce_access(place, access)?;
        let evidence_from = self.approval.rules.evidence_from(&registry)?;
        let raised = self.approval.raised(&policy, place, &VerdictPurpose::Promote(members(&self.tags)))?;
        let (old, untag) = (self.old()?, self.untag(&policy)?);
        let options = &self.approval.rules.trust;
        let trusts = options.load_for(&policy, &registry, session).await?;
        let service = ServiceClient::with_client(registry.http());
        let given;
        let mut warning = None;
        let recording = if self.record {
            given = options.load_to_sign(&self.signing, &registry, session).await?;
            warning = self.signing.told_too_much(self.key.as_ref(), &given.1);
            Some(self.recording(&policy, &given.1, &service, &given.0).await?)
        } else {
            None
        };
        let anchoring = if self.anchor.is_empty() {
            None
        } else {
            let keys = log_keys(&members(&self.anchor), &self.key_passphrase_env)?;
            Some(anchoring(keys, &policy.release_logs_for(place), session)?)
        };
        let request = PromoteRequest {
            anchoring: anchoring.as_ref(),
            image: self.image.clone(),
            evidence_from,
            to: self.to.clone(),
            tags: members(&self.tags),
            no_attachments: self.no_attachments,
            raised_quorum: raised,
            commit: self.approval.expect_commit.0.clone(),
            // The checkout only tells which votes to wait for.
            checkout: if self.wait.is_some() { git::find_head_commit().await } else { None },
            expect_old: old,
            allow_rollback: self.allow_rollback,
            adopt: members(&self.adopt),
            wait: self.wait,
            step_timeout: session.timeout_or(timeouts::CHECK),
            copy_timeout: session.timeout_or(timeouts::TRANSFER),
            recording: recording.as_ref(),
            journal: self.journal.clone(),
            untag,
            dry_run: self.dry_run,
            interrupt: &session.interrupt,
        };
        let tell = |text: &str| session.printer.talk(text);
        let mut report = tokio::select! {
            report = promote(&registry, &policy, &trusts, &request, &tell) => report?,
            never = acknowledge(&session.interrupt, session.printer) => match never {},
        };
        if let Some(text) = warning.filter(|_| report.record.is_some()) {
            session.warn(&text);
        }
        report.page_url =
            self.page_url.clone().filter(|_| report.is_released() && !self.dry_run).map(String::from);
        let error = match report.outcome() {
            Outcome::Moved | Outcome::Unchanged => {
                let mut notes = report.notes();
                notes.extend(report.record.iter().flat_map(|record| record.notes().to_vec()));
                return Ok(Finished::success(report).with_notes(notes));
            }
            Outcome::Undecided => report.unfinished.clone(),
            Outcome::Refused => refusal(&report.verdict).or_else(|| tags_refused(&report)),
        };
        let error = error.unwrap_or_else(|| Error::refusal("no tag moved: no tag can name this release"));
        Ok(Finished::new(report, Some(error)))
    }
}

impl Arguments {
    /// The longest time that a promotion can take: waiting, copying and several checks.
    fn limit(&self, given: Option<Duration>) -> Duration {
        let look = given.unwrap_or(Duration::from_secs(timeouts::CHECK));
        let copying = self.to.as_ref().map(|_| given.unwrap_or(Duration::from_secs(timeouts::TRANSFER)));
        self.wait.unwrap_or_default() + copying.unwrap_or_default() + look * MAX_STEPS
    }

    fn old(&self) -> Result<BTreeMap<Tag, ExpectedTagTarget>, Error> {
        let mut olds = BTreeMap::new();
        for Expectation(tag, old) in &members(&self.expect_old) {
            match olds.entry(tag.clone()) {
                Entry::Vacant(entry) => entry.insert(*old),
                Entry::Occupied(entry) if entry.get() == old => continue,
                Entry::Occupied(_) => {
                    return Err(Error::invalid_request(format!("`--expect-old` has two values for `{tag}`"))
                        .hint("give only the digest that the tag names now"));
                }
            };
        }
        Ok(olds)
    }

    /// The signer of the record. A builder's key is refused before the first request.
    async fn recording<'a>(
        &self,
        policy: &Policy,
        services: &'a Services,
        service: &'a ServiceClient,
        trust: &'a SigstoreTrust,
    ) -> Result<Recording<'a>, Error> {
        let (key, passphrase) = (self.key.as_ref(), &self.key_passphrase_env);
        let hand = self.signing.hand(key, "QUORATE_PROMOTE_KEY", passphrase, services).await?;
        if let Some(key) = hand.key() {
            gate(policy, &key.clone().into())?;
        }
        let signing = Signing { hand, services, service, trust };
        Ok(Recording { signing, verifier: self.verifier_id.clone() })
    }

    fn untag(&self, policy: &Policy) -> Result<Vec<CandidateTag>, Error> {
        let rules = policy.rules_for_repository(&self.image.repository);
        let mut tags = members(&self.untag);
        tags.sort();
        tags.dedup();
        tags.into_iter()
            .map(|tag| {
                CandidateTag::new(tag.clone(), rules.iter().copied()).map_err(|error| {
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
struct Expectation(Tag, ExpectedTagTarget);

impl FromStr for Expectation {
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

/// Why an approved release has no tag.
fn tags_refused(report: &Report) -> Option<Error> {
    let Some(TagReport { tag, before, refusal: Some((reason, _)), .. }) = report.refused() else {
        let (reason, detail) = report.tags.iter().find_map(|tag| tag.refusal.as_ref())?;
        return Some(Error::refusal(format!("no tag moved: {detail} ({reason})")).hint(reason.hint()));
    };
    let error = Error::refusal(format!("no tag moved, because `{tag}` cannot move ({reason})"));
    Some(match (reason, before) {
        (Reason::TagImmutable, _) if report.is_line(tag) => error.hint(LINES),
        // On its own line, the option fits a terminal.
        (Reason::TagUnverified, Some(_)) => error.hint(format!(
            "check the image that the tag names; if the tag may leave it, add this option:\n--adopt {}",
            images_to_adopt(report)
        )),
        (Reason::TagImmutable, _) => {
            error.hint(without_build_metadata(report).unwrap_or_else(|| reason.hint().to_owned()))
        }
        _ => error.hint(reason.hint()),
    })
}

/// The value of `--adopt` that lets all tags move. It includes the images that this run already adopts.
fn images_to_adopt(report: &Report) -> String {
    let unapproved = report.tags.iter().filter(|tag| {
        tag.allowed == Some("adopt") || matches!(tag.refusal, Some((Reason::TagUnverified, _)))
    });
    let digests: BTreeSet<String> = unapproved.filter_map(|tag| Some(tag.before?.to_string())).collect();
    Vec::from_iter(digests).join(",")
}

/// The next step for a git tag such as `v1.30.1+k3s2`, if the version tag names `v1.30.1+k3s1`.
fn without_build_metadata(report: &Report) -> Option<String> {
    let approval = report.verdict.approval()?;
    let git_tag = approval.git_ref()?.strip_prefix("refs/tags/").filter(|git_tag| git_tag.contains('+'))?;
    let own: Option<Tag> = git_tag.replace('+', "-").parse().ok();
    let next = match own.filter(|own| approval.permitted_tag_kind(own).is_some()) {
        Some(own) => {
            let others = report.tags.iter().filter(|tag| tag.refusal.is_none()).map(|tag| tag.tag.as_str());
            let tags: Vec<&str> = [own.as_str()].into_iter().chain(others).collect();
            format!("`--tag {}` releases it under a tag of its own", tags.join(","))
        }
        None => "choose a new version".to_owned(),
    };
    Some(format!(
        "build metadata does not count: without what follows the `+`, `{git_tag}` is the version of another release; {next}"
    ))
}

/// Tells the user why the run does not end at once after an interrupt.
async fn acknowledge(interrupt: &Interrupt, printer: Printer) -> Infallible {
    interrupt.coming_while_held().await;
    // Stderr may block, and restoring the tags must not wait for it.
    tokio::task::spawn_blocking(move || printer.talk("stopping safely; interrupt again to exit at once"));
    std::future::pending().await
}
