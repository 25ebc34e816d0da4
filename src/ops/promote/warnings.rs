//! The warnings for a promotion that succeeds, but protects less than its user may expect.

use std::collections::BTreeMap;

use quorate_report::printed_command::PrintedCommand;
use quorate_report::verdict::describe_refusal;
use quorate_system::clock;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::{ReleaseExpectations, decide};

use super::tag_write::TagWrite;
use super::{ApprovedImage, PromotionRun};
use crate::ops::anchor::{MovingTag, ProtectionGap, UnprotectedTag};

impl PromotionRun<'_> {
    /// With `--record`: a warning if the image only has the quorum of a lower environment. Other tools count no votes.
    pub(super) fn warn_of_refused_record(&self, image: &ApprovedImage) -> Option<String> {
        self.request.record_signer?;
        let why = self.find_refusal_of_verify(image, None)?;
        Some(format!(
            "`verify` refuses {} ({why}), but cosign and Kyverno accept its record under any tag. Sign the records of a lower \
             environment with another key or workflow than releases, or leave out `--record`",
            image.approval.digest()
        ))
    }

    /// The tags of a copy that `verify` refuses, each with the cause.
    pub(super) fn list_tags_refused_by_verify(&self, writes: &[TagWrite]) -> Vec<(Tag, String)> {
        let copied = writes.iter().filter(|write| self.request.to.is_some() && write.is_due());
        copied
            .filter_map(|write| {
                Some((write.tag().clone(), self.find_refusal_of_verify(write.target(), Some(write.tag()))?))
            })
            .collect()
    }

    fn find_refusal_of_verify(&self, image: &ApprovedImage, tag: Option<&Tag>) -> Option<String> {
        let expected = ReleaseExpectations { tag: tag.cloned(), ..ReleaseExpectations::default() };
        let verdict = decide(self.context.policy, &image.candidate, &image.evidence, clock::now(), &expected);
        verdict.approval().is_none().then(|| describe_refusal(&verdict))
    }

    /// One warning for all tags that have the same log, cause and remedy.
    pub(super) fn warn_of_unprotected_tags(
        &self,
        promoted: Digest,
        tags: &[UnprotectedTag<'_>],
    ) -> Vec<String> {
        let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for UnprotectedTag { moving, log, gap } in tags {
            let command = self.advisor().complete(self.repeat_promotion(promoted, *moving)).to_string();
            groups.entry((log, *gap, command)).or_default().push(format!("`{}`", moving.tag));
        }

        let mut warnings = Vec::new();
        for ((log, gap, command), tags) in groups {
            let problem = match gap {
                ProtectionGap::NoKey => {
                    "has no entry of this release that counts for such a tag. To add one, run"
                }
                ProtectionGap::UnreadLog => {
                    "could not be read, and may need a further entry. When it is available, run"
                }
                ProtectionGap::NoFittingRef => {
                    "records one git ref in an entry, and no ref of the votes fits all tag rules. If the builders state \
                     different refs, let them vote for the same one, and run"
                }
            };
            warnings.push(format!(
                "`verify` may miss a rollback of {}: the log `{log}` {problem}:\n{command}",
                tags.join(", ")
            ));
        }
        warnings
    }

    /// The promotion that leaves a tag where this run puts it.
    fn repeat_promotion(
        &self,
        promoted: Digest,
        MovingTag { tag, verdict }: MovingTag<'_>,
    ) -> PrintedCommand {
        let request = self.request;
        let loses_image_tag = request.untag.iter().any(|removed| request.is_image_tag(removed.tag()));
        let mut command = if verdict.digest == promoted && !loses_image_tag {
            request.to_command(&request.tags, &request.adopt.iter().copied().collect())
        } else {
            let git_refs = verdict
                .approval()
                .and_then(|approval| approval.refs_by_version().get(approval.version_for(tag)?));
            PrintedCommand::new("promote", verdict.repository.at_digest(verdict.digest))
                .with_options("--expect-commit", verdict.group.as_ref().map(|group| &group.commit))
                .with_options("--ref", git_refs.and_then(|refs| refs.first()))
                .with_option("--tag", tag)
        };

        // Otherwise, `promote` would search for a newer release.
        if request.allow_rollback || request.tags.iter().any(|tag| self.context.ceilings.is_held(tag)) {
            command = command.with_switch("--allow-rollback");
        }
        if request.dry_run { command.with_switch("--dry-run") } else { command }
    }
}
