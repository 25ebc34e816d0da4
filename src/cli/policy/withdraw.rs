//! `policy withdraw`.

use std::collections::BTreeSet;

use clap::Args;
use quorate_clients::registry::Access;
use quorate_edit::{NewWithdrawal, PolicyEdit, WithdrawnDigest};
use quorate_report::policy::WithdrawReport;
use quorate_report::printed_command::PrintedCommand;
use quorate_types::error::Error;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::{Platform, Repository, TagOrDigest};
use quorate_verify::policy::Policy;

use super::edit::{EditArgs, PolicyFile};
use super::preview::{PreviewArgs, ReleaseReader};
use crate::cli::command::CommandOutput;
use crate::cli::release_name::{ReleaseName, VersionSearch};
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::{PlatformArg, SeparatedList, flatten_lists};
use crate::ops::withdraw::{ReleaseDigests, SparedImage, fetch_release_digests, list_other_releases};

const MISSING_RELEASE_HINT: &str = "check the reference. A release without votes is only found by its candidate, which \
    `quorate status` shows";

/// Withdraw a release, so that each check refuses it
///
/// Changes the policy file, prints the new lines, and shows which releases lose their approval. The entry lists the release's
/// index, and each of its images that no other approved release has. Without a policy file, the command only prints the lines.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate policy withdraw 1.5.0 --reason CVE-2026-1234
  quorate policy withdraw ghcr.io/acme/app:1.5.0 --platform arm64")]
pub(super) struct WithdrawArgs {
    /// Version, or image by tag or digest. May be repeated
    #[arg(value_name = "IMAGE", required = true)]
    images: Vec<ReleaseName>,
    /// Reason, which `verify` shows
    #[arg(long, value_name = "TEXT", default_value = "withdrawn", env = "QUORATE_REASON")]
    reason: String,
    /// Withdraw exactly the image of this platform, also from other releases. May be repeated
    #[arg(long, value_name = "PLATFORM", env = "QUORATE_WITHDRAW_PLATFORM")]
    platform: Vec<SeparatedList<PlatformArg>>,
    #[command(flatten)]
    edit: EditArgs,
    #[command(flatten)]
    preview: PreviewArgs,
}

impl WithdrawArgs {
    pub(super) async fn withdraw(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let file = self.edit.open_if_present(session)?;
        let reader = self.preview.connect(session)?;
        let mut releases = Vec::new();
        for name in &self.images {
            releases.push(Box::pin(self.fetch_release(name, file.as_ref(), &reader, session)).await?);
        }

        // The lines can be meant for another project than that of this folder.
        let has_rules =
            |file: &PolicyFile| releases.iter().all(|release| find_rule(&file.policy, release).is_some());
        let Some(file) = file.filter(has_rules) else {
            let warning = "nothing is withdrawn yet, because no policy file here has a rule for this image. Add these lines to its \
                `[[image]]`, or name the policy with `--policy FILE`";
            let entries: Vec<_> = releases.iter().map(|release| self.to_entry(release, 0)).collect();
            return Ok(CommandOutput::success(self.to_report(&releases, &entries)?)
                .with_warnings([warning.to_owned()]));
        };

        let notes =
            Box::pin(self.spare_other_releases(&mut releases, &file.policy, &reader, session)).await?;
        let entries: Vec<_> = releases
            .iter()
            .map(|release| self.to_entry(release, find_rule(&file.policy, release).unwrap_or_default()))
            .collect();
        let mut report = self.to_report(&releases, &entries)?;
        report.lines = file.unless_stdout(report.lines);

        let edited = file.edit(&entries.into_iter().map(PolicyEdit::Withdraw).collect::<Vec<_>>())?;
        if let Err(error) = edited.save(session) {
            return Ok(CommandOutput::new(report, Some(error)));
        }
        let output = CommandOutput::success(report).with_notes(notes);
        let output =
            Box::pin(reader.add_preview(output, &edited, list_judged_repositories(&file.policy, &releases)))
                .await;
        Ok(output.with_notes(edited.describe_next_step()))
    }

    /// The digests of a release. With `--platform`, it only has these images.
    async fn fetch_release(
        &self,
        name: &ReleaseName,
        file: Option<&PolicyFile>,
        reader: &ReleaseReader<'_>,
        session: &CommandSession,
    ) -> Result<ReleaseDigests, Error> {
        let ReleaseReader { registry, votes_from, .. } = reader;
        let policy = file.map(|file| &file.policy);
        let mut image = name.to_image(policy)?;
        registry.announce_access(&image.reference.repository, Access::Pull)?;
        if let Some(policy) = policy {
            let search = VersionSearch { registry, policy, votes_from, session };
            image = search.find_image(&image, Box::pin(reader.load_trusts(policy))).await?.image;
        }

        let mut release = fetch_release_digests(registry, &image.reference)
            .await
            .map_err(|error| if error.is_not_found() { error.hint(MISSING_RELEASE_HINT) } else { error })?;

        let platforms: BTreeSet<_> =
            flatten_lists(&self.platform).into_iter().map(|PlatformArg(platform)| platform).collect();
        // An image without an index has no platform here, and is the only one.
        let is_image_of =
            |own: &Option<Platform>, platform: &Platform| own.as_ref().is_none_or(|own| own == platform);
        if let Some(absent) = platforms
            .iter()
            .find(|platform| !release.configs.iter().any(|(own, _)| is_image_of(own, platform)))
        {
            let own: Vec<_> =
                release.configs.iter().filter_map(|(own, _)| Some(own.as_ref()?.to_string())).collect();
            return Err(Error::invalid_request(format!("`{image}` has no image for {absent}"))
                .hint(format!("use one of its platforms: {}", own.join(", "))));
        }
        release.configs.retain(|(own, _)| {
            platforms.is_empty() || platforms.iter().any(|platform| is_image_of(own, platform))
        });
        Ok(release)
    }

    /// Removes the images that other approved releases have, and returns a note for each.
    async fn spare_other_releases(
        &self,
        releases: &mut [ReleaseDigests],
        policy: &Policy,
        reader: &ReleaseReader<'_>,
        session: &CommandSession,
    ) -> Result<Vec<String>, Error> {
        if !self.platform.is_empty() {
            return Ok(Vec::new());
        }

        let exact_command = self.format_exact_command(releases, session);
        let unknown = |error: Error| {
            Error::undecided(
                "nothing is withdrawn: it is not known whether other releases have the same images",
            )
            .caused_by(error)
            .hint(format!(
                "try again, with the options that `verify` needs. Or withdraw these images from each release that has them:\n{exact_command}"
            ))
        };
        let statuses = reader
            .read_releases(policy, None, &list_judged_repositories(policy, releases))
            .await
            .map_err(unknown)?;
        let others = list_other_releases(policy, &statuses, releases).map_err(unknown)?;

        let mut notes = Vec::new();
        for release in releases {
            let spared = release.spare_images_of(&others);
            if release.configs.is_empty()
                && !spared.is_empty()
                && policy.find_withdrawal(&release.digest).is_none()
            {
                let names: BTreeSet<_> = spared.into_iter().flat_map(|image| image.releases).collect();
                return Err(Error::invalid_request(format!(
                    "nothing is withdrawn: each image of `{}` also belongs to {}",
                    release.reference,
                    Vec::from_iter(names).join(", ")
                ))
                .hint(format!("to withdraw these images from all their releases, run:\n{exact_command}")));
            }

            notes.extend(spared.iter().map(|SparedImage { platform, releases }| {
                let platform = platform.as_ref().map_or_default(|platform| format!(" for {platform}"));
                format!(
                    "the image{platform} stays approved, because it also belongs to {}",
                    releases.join(", ")
                )
            }));
        }
        Ok(notes)
    }

    /// This command with `--platform` for each image.
    fn format_exact_command(&self, releases: &[ReleaseDigests], session: &CommandSession) -> String {
        let platforms = releases.iter().flat_map(|release| &release.configs);
        let platforms: BTreeSet<_> = platforms
            .map(|(platform, _)| platform.as_ref().map_or("linux/amd64".to_owned(), ToString::to_string))
            .collect();
        let options: Vec<_> = platforms.iter().flat_map(|platform| ["--platform", platform]).collect();

        session.typed.with_options(&options).unwrap_or_else(|| {
            let command = PrintedCommand::without_arguments("policy withdraw")
                .with_arguments(releases.iter().map(|release| &release.reference))
                .with_option("--reason", &self.reason)
                .with_options("--platform", &platforms);
            session.format_command(command)
        })
    }

    fn to_entry(&self, release: &ReleaseDigests, image_rule: usize) -> NewWithdrawal {
        let configs = release.configs.iter().map(|(platform, digest)| WithdrawnDigest {
            digest: *digest,
            label: platform.as_ref().map_or("image".to_owned(), ToString::to_string),
        });
        let index = WithdrawnDigest { digest: release.digest, label: "index".to_owned() };

        let (title, reason) = (release.reference.to_string(), self.reason.clone());
        NewWithdrawal { image_rule, title, digests: configs.chain([index]).collect(), reason }
    }

    fn to_report(
        &self,
        releases: &[ReleaseDigests],
        entries: &[NewWithdrawal],
    ) -> Result<WithdrawReport, Error> {
        let first = releases.first().ok_or_else(|| Error::invalid_request("name a release"))?;
        Ok(WithdrawReport {
            repository: first.reference.repository.clone(),
            digest: first.digest,
            configs: entries.iter().flat_map(|entry| &entry.digests).map(|listed| listed.digest).collect(),
            reason: self.reason.clone(),
            lines: entries.iter().map(NewWithdrawal::to_toml).collect(),
        })
    }
}

/// The position of the `[[image]]` of a release. A publisher's policy only has a rule for its copy.
fn find_rule(policy: &Policy, release: &ReleaseDigests) -> Option<usize> {
    let repository = &release.reference.repository;
    let tags = match &release.reference.target {
        TagOrDigest::Tag(tag) => std::slice::from_ref(tag),
        TagOrDigest::Digest(_) => &[],
    };
    let own = policy
        .rules_for_tags(repository, tags)
        .first()
        .copied()
        .or_else(|| policy.find_image_rule(repository));

    let position = |is_wanted: &dyn Fn(_) -> bool| policy.image_rules().iter().position(is_wanted);
    position(&|rule| Some(rule) == own)
        .or_else(|| position(&|rule| rule.accepted_names().contains(repository)))
}

/// The repositories in which the policy judges these releases: their own, or else their copies.
fn list_judged_repositories<'a>(
    policy: &'a Policy,
    releases: &'a [ReleaseDigests],
) -> BTreeSet<&'a Repository> {
    let to_judged = |release: &'a ReleaseDigests| match policy
        .image_rules()
        .get(find_rule(policy, release)?)?
        .pattern()
    {
        RepositoryPattern::Exact(repository) => Some(repository),
        RepositoryPattern::Below(_) => Some(&release.reference.repository),
    };
    releases.iter().filter_map(to_judged).collect()
}
