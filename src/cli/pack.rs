//! `quorate pack`.

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::registry::Access;
use quorate_report::pack as report;
use quorate_report::page::data::{Base64Bytes, PageData, ReleasePageTemplate};
use quorate_report::printed_command::PrintedCommand;
use quorate_report::verdict::{VerdictNoteCode, to_refusal_error};
use quorate_system::files::PolicyWithFiles;
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_types::oci::image_name::ImageName;
use quorate_verify::policy::VerdictPurpose;
use url::Url;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::format_path;
use super::policy_args::ApprovalArgs;
use super::policy_loader::PolicyNeed;
use super::session::CommandSession;
use super::timeouts;
use super::value_parsers::{parse_image_name, parse_page_url};
use crate::ops::pack::{PackRequest, pack_image};

/// Save an approved image's manifests and votes in one file
///
/// `quorate verify --offline-bundle` checks this offline bundle without a network. It contains the index, the manifests and
/// configurations of all platforms, and all votes, but no layers.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate pack ghcr.io/acme/app:1.4.2 --out app.pack.json
  quorate pack ghcr.io/acme/app:1.4.2 --attach
  quorate pack ghcr.io/acme/app:1.4.2 --page quorate-page.html --out app.html")]
pub(super) struct PackArgs {
    /// Image, by tag or digest
    #[arg(value_parser = parse_image_name::<ImageName>)]
    image: ImageName,
    #[command(flatten)]
    approval: ApprovalArgs,
    /// Write the offline bundle to this file
    #[arg(long, value_name = "FILE", env = "QUORATE_OUT", required_unless_present = "attach")]
    out: Option<PathBuf>,
    /// Attach the offline bundle to the image
    ///
    /// It gets the tag `sha256-<digest>.q-pack` and replaces an older one.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ATTACH")]
    attach: bool,
    /// Write a release page, from this empty page
    ///
    /// `--out` is then one HTML file that verifies the release in a browser. It contains the offline bundle, the policy with
    /// its public keys, and the trusted root. In the source of quorate, `.ci/page build FILE` creates the empty page.
    #[arg(long, value_name = "FILE", env = "QUORATE_PAGE", requires = "out")]
    page: Option<PathBuf>,
    /// With `--page`: link to this address for the page of the newest release
    #[arg(long, value_name = "URL", value_parser = parse_page_url, env = "QUORATE_CURRENT_URL")]
    current_url: Option<Url>,
}

impl CliCommand for PackArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("pack", &["image", "policy", "out", "attach", "page"]).with_policy(PolicyNeed::Pack)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { media_type: report::MEDIA_TYPE, ..defaults.or_time_limit(timeouts::CHECK_SECONDS) }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let loaded = self.approval.rules.to_request(PolicyNeed::Pack).load(session).await?;
        let policy = loaded.policy();
        let template = self.page.as_deref().map(read_empty_page).transpose()?;

        let access = if self.attach { Access::Push } else { Access::Pull };
        let registry = session.registry_client_for(access, timeouts::CHECK_SECONDS)?;
        let repository = &self.image.reference.repository;
        registry.announce_access(repository, access)?;

        let request = PackRequest {
            image: self.image.reference.clone(),
            votes_from: self.approval.rules.announce_vote_repositories(&registry)?,
            raised_quorum: self.approval.resolve_raised_quorum(
                policy,
                repository,
                &VerdictPurpose::Verify,
            )?,
            commit: self.approval.expect_commit.0.clone(),
            attach: self.attach,
        };
        let trust = &self.approval.rules.trust;
        let (trusts, roots) = trust.load_trusts_and_roots(policy, &loaded.source, &registry, session).await?;

        let mut notes = Vec::new();
        let write_bundle = |bundle: &[u8]| match (&self.out, template) {
            (None, _) => Ok(()),
            (Some(path), None) => write_pack_output("offline bundle", path, bundle),
            (Some(path), Some(template)) => {
                let page = template.fill(&self.build_page_data(&loaded.files, bundle, roots)?);
                notes.push(format!(
                    "the release page `{}` has the digest\n{}",
                    format_path(path),
                    Digest::of(page.as_bytes())
                ));
                write_pack_output("release page", path, page.as_bytes())
            }
        };

        let note = |note: VerdictNoteCode| session.warn(note.text());
        let report = Box::pin(pack_image(
            &registry,
            policy,
            &trusts,
            &request,
            self.image.pinned_tag.clone(),
            write_bundle,
            note,
        ))
        .await?;

        Ok(match to_refusal_error(&report.verdict) {
            None => CommandOutput::success(report).with_notes(notes),
            error => CommandOutput::new(report, error),
        })
    }
}

impl PackArgs {
    /// The data for a release page. It is an error if a browser would not approve it.
    fn build_page_data(
        &self,
        source: &PolicyWithFiles,
        bundle: &[u8],
        roots: Vec<(String, Vec<u8>)>,
    ) -> Result<PageData, Error> {
        let page_error = || Error::undecided("cannot make the release page");

        let now = clock::now();
        let data = PageData {
            repository: self.image.reference.repository.to_string(),
            bundle: Base64Bytes(bundle.to_vec()),
            policy: source.text.clone(),
            policy_files: source
                .named_files
                .iter()
                .map(|(name, bytes)| (name.clone(), Base64Bytes(bytes.clone())))
                .collect(),
            trusted_roots: roots.into_iter().map(|(name, root)| (name, Base64Bytes(root))).collect(),
            created: Some(now),
            current_url: self.current_url.as_ref().map(Url::to_string),
        };

        let verdict = data.judge(now).map_err(|error| page_error().caused_by(error))?.verified.verdict;
        match to_refusal_error(&verdict) {
            None => Ok(data),
            Some(error) => {
                let image = self.image.reference.repository.at_digest(verdict.digest);
                Err(Error::refusal("the release page would refuse this image")
                    .caused_by(error)
                    .hint_with_command(
                        "a page applies only the policy. To see the reason, run:\n",
                        PrintedCommand::new("verify", image),
                    ))
            }
        }
    }
}

fn read_empty_page(path: &Path) -> Result<ReleasePageTemplate, Error> {
    let hint = "in the source of quorate, `.ci/page build FILE` creates the empty page";
    let file = files::read_file(path).map_err(|error| {
        Error::invalid_request(format!("cannot read the empty page `{}`", format_path(path)))
            .caused_by(error)
            .hint(hint)
    })?;

    ReleasePageTemplate::parse(&file).ok_or_else(|| {
        Error::invalid_request(format!("`{}` is not an empty release page", format_path(path))).hint(hint)
    })
}

fn write_pack_output(kind: &str, path: &Path, bytes: &[u8]) -> Result<(), Error> {
    files::write_file(path, bytes).map_err(|error| {
        Error::undecided(format!("cannot write the {kind} `{}`", format_path(path))).caused_by(error)
    })
}
