//! The notes about further versions that have the promoted images.

use quorate_judge::context::JudgedImage;
use quorate_judge::version_tags::{VersionTagReader, VersionTags};
use quorate_report::printed_command::PrintedCommand;
use quorate_verify::policy::{ImageUnderCheck, OtherVersion};

use super::run::PromotionRun;

impl PromotionRun<'_> {
    pub(super) fn version_tag_reader(&self) -> VersionTagReader<'_> {
        VersionTagReader {
            context: &self.context,
            source: &self.request.image.repository,
            destination: self.request.destination(),
            timeout: self.request.step_timeout,
        }
    }

    /// A note for each further version of the promoted images that lacks its tag.
    pub(super) fn describe_other_versions(&self, judged: &JudgedImage, tags: &VersionTags) -> Vec<String> {
        let Some(approval) = judged.verdict.approval() else { return Vec::new() };

        (approval.other_versions().iter())
            .filter(|other| {
                !other.tags.is_empty() && other.tags.iter().all(|tag| !tags.at_destination.contains_key(tag))
            })
            .map(|other| self.describe_untagged_version(other, &judged.gathered.candidate, tags))
            .collect()
    }

    fn describe_untagged_version(
        &self,
        other: &OtherVersion,
        candidate: &ImageUnderCheck,
        tags: &VersionTags,
    ) -> String {
        let OtherVersion { version, commit, .. } = other;
        // Its git tag may have been a mistake, so the note has no command.
        if other.shares_commit {
            return format!(
                "the votes also state {version} for this commit; it was not requested, so it got no tag"
            );
        }
        if !other.is_approved {
            return format!("{version} has the same image, but no quorum, so it got no tag");
        }

        let source = &self.request.image.repository;
        let by_digest = source.at_digest(candidate.digest());
        let (advice, image) = match other.tags.iter().find(|tag| tags.at_source.contains_key(tag)) {
            Some(tag) => ("it can be copied", source.at_tag(tag.clone())),
            None if candidate.commit_time().is_some() => {
                ("run its release job; only if it has no index of its own, give it this one", by_digest)
            }
            None => ("it needs a promotion of its own", by_digest),
        };

        let command = PrintedCommand::new("promote", image)
            .with_option("--expect-commit", commit)
            .with_options("--to", &self.request.to);
        let command = self.advisor().advise_dry_run(command);
        format!(
            "{version} is approved for the same image, but has no tag; {advice}. This command shows the plan:\n{command}"
        )
    }
}
