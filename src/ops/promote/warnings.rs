//! The warnings for a promotion that succeeds, but protects less than its user may expect.

use std::collections::{BTreeMap, BTreeSet};

use quorate_report::printed_command::PrintedCommand;
use quorate_system::clock;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::{ReleaseExpectations, decide};

use super::run::{ApprovedImage, PromotionRun};
use super::tag_state::TagWrite;
use crate::ops::anchor::{MovingTag, ProtectionGap, UnprotectedTag};

pub(super) const EXPIRED_VOTES: &str = "the votes are older than `verify_max_age`";
pub(super) const RENEWAL_ADVICE: &str =
    "Have the builders build the release again, and renew their votes with `attest --again`";

impl PromotionRun<'_> {
    /// A warning for the tags whose votes are recent enough for a promotion, but not for `verify`.
    pub(super) fn warn_of_expired_votes(&self, writes: &[TagWrite]) -> Option<String> {
        let rules = self.context.policy.rules_for_repository(self.request.destination());
        if rules.iter().all(|rule| rule.verify_max_age.is_none()) {
            return None;
        }

        let due = writes.iter().filter(|write| write.is_due());
        let expired = due.filter(|write| self.has_expired_quorum(write.target(), write.tag()));
        let tags: Vec<_> = expired.map(|write| format!("`{}`", write.tag())).collect();
        (!tags.is_empty()).then(|| {
            format!("`verify` refuses {}, because {EXPIRED_VOTES}. {RENEWAL_ADVICE}", tags.join(", "))
        })
    }

    fn has_expired_quorum(&self, image: &ApprovedImage, tag: &Tag) -> bool {
        let expected = ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
        let verdict = decide(self.context.policy, &image.candidate, &image.evidence, clock::now(), &expected);
        verdict.approval().is_none() && verdict.has_expired_quorum()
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
            request.to_command(&request.tags, &BTreeSet::new())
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
