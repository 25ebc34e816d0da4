//! `quorate verify`.

use std::path::PathBuf;
use std::time::Duration;

use clap::builder::BoolishValueParser;
use clap::{Args, ValueEnum};
use quorate_clients::registry::{Access, Registry};
use quorate_report::printed_command::PrintedCommand;
use quorate_report::split::may_offer_waivers;
use quorate_report::verdict as report;
use quorate_report::verify::VerifyReport;
use quorate_report::waivers::add_waivers_to_hint;
use quorate_system::files::BundleFiles;
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, Repository, TagOrDigest};
use quorate_verify::policy::requested_quorum::advise_on_lower_environment;
use quorate_verify::policy::{Policy, Verdict, VerdictOutcome, VerdictPurpose};

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::policy_args::ApprovalArgs;
use super::policy_loader::{LoadedPolicy, PolicyNeed};
use super::pushed_tags::MissingIndex;
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::{
    PATH_SEPARATORS, PlatformArg, SeparatedList, flatten_lists, list_parser, parse_image_name, parse_path,
};
use crate::ops::parent_index::{find_parent_indexes, is_refused_as_platform_image};
use crate::ops::verify::{CheckRequest, VerifySource};

/// Time limit for the search for the index that contains an image of one platform.
const PARENT_SEARCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Check whether images are approved
///
/// Downloads the index and its votes, verifies each signature, log entry and timestamp, and applies the policy. It trusts
/// neither the registry nor the tag. Exit code 0 means that every platform of every image has enough votes.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate verify ghcr.io/acme/app:1.4.2 --fetch-policy
  quorate verify ghcr.io/acme/app@sha256:… --policy quorate.toml \\
      --platform amd64 --votes-in offline-bundle
  quorate verify ghcr.io/acme/app@sha256:… --policy quorate.toml \\
      --offline-bundle app.pack.json
  quorate verify ghcr.io/acme/app:1.4.2 --policy quorate.toml \\
      --layout ./app --votes ./votes")]
pub(super) struct VerifyArgs {
    /// Images, by tag or digest
    #[arg(value_name = "IMAGE", required = true, value_parser = parse_image_name::<ImageName>)]
    images: Vec<ImageName>,
    #[command(flatten)]
    approval: ApprovalArgs,
    /// Check only this platform of the index. A dissent about another platform still refuses the image
    #[arg(long, value_name = "PLATFORM", env = "QUORATE_PLATFORM")]
    platform: Vec<SeparatedList<PlatformArg>>,
    /// Where to read votes
    #[arg(
        long, value_enum, default_value_t, value_name = "PLACE", conflicts_with_all = ["offline_bundle", "layout"],
        env = "QUORATE_VOTES_IN"
    )]
    votes_in: VoteSourceArg,
    /// Check an offline bundle of `quorate pack`, without a network
    #[arg(
        long, value_name = "FILE", conflicts_with_all = ["layout", "votes_from"], env = "QUORATE_OFFLINE_BUNDLE"
    )]
    offline_bundle: Option<PathBuf>,
    /// Check an image in an OCI layout, without a network. `--votes` names the votes
    #[arg(long, value_name = "FOLDER", conflicts_with = "votes_from", env = "QUORATE_LAYOUT")]
    layout: Option<PathBuf>,
    /// Also read this vote (a Sigstore bundle), or a folder of votes (`*.json`)
    #[arg(long, value_name = "FILE|FOLDER", value_parser = list_parser(PATH_SEPARATORS, parse_path), env = "QUORATE_VOTES")]
    votes: Vec<SeparatedList<PathBuf>>,
    /// If a builder dissents, show which field, layer or file differs
    #[arg(
        long, value_parser = BoolishValueParser::new(), conflicts_with_all = ["offline_bundle", "layout"],
        env = "QUORATE_EXPLAIN_DISSENT"
    )]
    explain_dissent: bool,
    /// Write a report as one HTML file
    #[arg(long, value_name = "FILE", env = "QUORATE_REPORT")]
    report: Option<PathBuf>,
}

/// Where to read votes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
enum VoteSourceArg {
    /// All votes that are attached to the image
    #[default]
    Registry,
    /// Only the offline bundle that `quorate pack --attach` attached, which needs the fewest requests
    OfflineBundle,
}

impl CliCommand for VerifyArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "verify",
        &["images", "policy", "fetch_policy", "votes_from", "expect_commit", "explain_dissent", "report"],
    )
    .with_policy(PolicyNeed::Verify)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let media_type = if self.images.len() > 1 { report::LIST_MEDIA_TYPE } else { report::MEDIA_TYPE };
        RunSettings {
            media_type,
            report_file: self.report.clone(),
            repository: self.images.first().map(|image| image.reference.repository.clone()),
            ..defaults.or_time_limit(timeouts::CHECK_SECONDS)
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let LoadedPolicy { files: read, source: policy_source, .. } =
            self.approval.rules.to_request(PolicyNeed::Verify).load(session).await?;
        let source = self.select_source()?;
        let bundles = files::read_bundle_files(&flatten_lists(&self.votes))?;

        let registry = session.registry_client(timeouts::CHECK_SECONDS)?;
        let votes_from = self.approval.rules.announce_vote_repositories(&registry)?;

        let trust = if matches!(source, VerifySource::Registry | VerifySource::AttachedPack) {
            for image in &self.images {
                registry.announce_access(&image.reference.repository, Access::Pull)?;
            }
            self.approval.rules.trust.clone()
        } else {
            // Files are checked without a network.
            self.approval.rules.trust.to_offline()
        };
        let verifier = trust.load_verifier(read.policy, &policy_source, registry.clone(), session).await?;

        let build_request =
            |image| self.build_request(image, verifier.policy(), &source, &votes_from, &bundles);
        let requests = self.images.iter().map(build_request).collect();
        let mut answers = verifier.check_images(requests).await;
        for verified in answers.iter_mut().flatten().filter(|verified| verified.verdict.approval().is_none())
        {
            verified.user_options = session.typed.to_user_options();
        }
        let results: Vec<report::ImageVerifyResult> =
            self.images.iter().map(|image| image.reference.clone()).zip(answers).collect();

        let error = match results.as_slice() {
            [(image, Err(error))] if matches!(source, VerifySource::Registry) => {
                return Err(advise_on_unreleased_tag(error.clone(), image, verifier.policy(), session).await);
            }
            [(_, Err(error))] => return Err(error.clone()),
            [(image, Ok(verified))] => match verified.to_refusal_error() {
                Some(error)
                    if matches!(source, VerifySource::Registry) && is_refused_as_platform_image(verified) =>
                {
                    Some(add_parent_index_hint(error, &registry, &verified.verdict).await)
                }
                // The maintainers run `--explain-dissent`. Other readers cannot change the policy.
                Some(error) if verified.split.as_deref().is_some_and(may_offer_waivers) => {
                    Some(add_waivers_to_hint(error, &verified.verdict, clock::now()))
                }
                Some(error) if matches!(verified.verdict.outcome, VerdictOutcome::Short) => {
                    Some(add_environment_hint(error, verifier.policy(), image))
                }
                error => error,
            },
            all => most_severe_error(all),
        };

        Ok(CommandOutput::new(VerifyReport { results, is_partial: !self.platform.is_empty() }, error))
    }
}

impl VerifyArgs {
    fn select_source(&self) -> Result<VerifySource, Error> {
        Ok(match (&self.offline_bundle, &self.layout) {
            (Some(_), _) if self.images.len() > 1 => {
                return Err(Error::invalid_request(
                    "`--offline-bundle` contains one image, but several are given",
                )
                .hint("verify each image with its own offline bundle"));
            }
            (Some(pack), _) => VerifySource::Pack(files::read_pack(pack)?),
            (None, Some(layout)) => VerifySource::Layout(layout.clone()),
            (None, None) if self.votes_in == VoteSourceArg::OfflineBundle => {
                if !self.approval.rules.votes_from.is_empty() {
                    return Err(Error::invalid_request(
                        "`--votes-in offline-bundle` and `--votes-from` cannot be combined",
                    )
                    .hint("leave one option out"));
                }
                VerifySource::AttachedPack
            }
            (None, None) => VerifySource::Registry,
        })
    }

    fn build_request(
        &self,
        image: &ImageName,
        policy: &Policy,
        source: &VerifySource,
        votes_from: &[Repository],
        bundles: &BundleFiles,
    ) -> Result<CheckRequest, Error> {
        Ok(CheckRequest {
            image: image.clone(),
            source: source.clone(),
            further_vote_repositories: votes_from.to_vec(),
            further_vote_files: bundles.clone(),
            only_platforms: flatten_lists(&self.platform).into_iter().map(|platform| platform.0).collect(),
            raised_quorum: self.approval.resolve_raised_quorum(
                policy,
                &image.reference.repository,
                &VerdictPurpose::Verify,
            )?,
            expected_commit: self.approval.expect_commit.0.clone(),
            explain_dissent: self.explain_dissent,
        })
    }
}

/// Adds the next step to the error about a tag that does not exist. Only the plan of `status` shows whether the promotion
/// of its candidate would undo a rollback.
async fn advise_on_unreleased_tag(
    error: Error,
    image: &Reference,
    policy: &Policy,
    session: &CommandSession,
) -> Error {
    let for_candidate = |candidate: &Reference| {
        Some(session.format_command(PrintedCommand::new("status", &candidate.repository)))
    };
    MissingIndex { image, policy: Some(policy), for_candidate: &for_candidate }
        .advise_on_missing_tag(error, session)
        .await
}

fn add_environment_hint(refusal: Error, policy: &Policy, image: &Reference) -> Error {
    let TagOrDigest::Tag(tag) = &image.target else { return refusal };
    match advise_on_lower_environment(policy, &image.repository, tag) {
        Some(advice) => refusal.add_hint(advice),
        None => refusal,
    }
}

/// Adds a hint to the refusal of a single platform's image, if an index in the repository contains it.
async fn add_parent_index_hint(refusal: Error, registry: &Registry, verdict: &Verdict) -> Error {
    let repository = &verdict.repository;
    let digest = verdict.digest;
    let registry = registry.with_deadline(PARENT_SEARCH_TIMEOUT.min(registry.time_left()));
    let parents = find_parent_indexes(&registry, repository, &[digest].into()).await;

    match parents.get(&digest).and_then(|indexes| indexes.first()) {
        Some(index) => refusal.hint_with_command(
            &format!(
                "name the index that contains it: `{repository}@{index}`\n\
                 If a release tag was overwritten, this command shows how to move it back:\n"
            ),
            PrintedCommand::new("status", repository),
        ),
        None => refusal,
    }
}

/// The most severe error, with its image; `None` if all images are approved.
fn most_severe_error(results: &[report::ImageVerifyResult]) -> Option<Error> {
    match report::find_most_severe_result(results)? {
        (image, Ok(verified)) => {
            let error = verified.to_refusal_error()?;

            let refused = results.iter().filter(|(_, result)| {
                result.as_ref().is_ok_and(|verified| verified.verdict.approval().is_none())
            });
            let others: Vec<String> = refused.skip(1).map(|(image, _)| image.to_string()).collect();
            let also = if others.is_empty() {
                String::new()
            } else {
                format!("; also refused: {}", others.join(", "))
            };

            Some(Error::refusal(format!("{image}: {error}{also}")).add_hints_of(&error))
        }
        (_, Err(error)) => Some(error.clone()),
    }
}
