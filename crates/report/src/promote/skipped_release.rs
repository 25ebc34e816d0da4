//! A tag that is behind the newest approved release, so that the promotion of a fix is refused (`tag-behind`).

use std::collections::BTreeMap;

use quorate_types::policy_change::PolicyHint;
use quorate_types::printed_command::PrintedCommand;

use super::{PromoteReport, SkippedRelease, TagAction, TagReport};

impl TagReport {
    /// Whether the tag stays, because it would otherwise go to a release that the request does not name.
    pub fn is_behind(&self) -> bool {
        self.skipped_release.is_some()
    }
}

impl PromoteReport {
    /// A tag that is behind a newer release, if nothing else refuses the promotion.
    pub fn find_blocking_tag_behind(&self) -> Option<&TagReport> {
        let mut refused = self.tags.iter().filter(|tag| tag.action == TagAction::Refused);
        self.find_refused_tag().filter(|_| refused.all(TagReport::is_behind))
    }

    /// Turns the plan of a dry run into the plan of a job that only names the release's own tags.
    pub fn skip_tags_behind(&mut self) {
        for tag in self.tags.iter_mut().filter(|tag| tag.is_behind()) {
            tag.action = TagAction::Skipped;
        }
    }

    /// Only a person knows whether a tag was rolled back, or whether the newer release's job was interrupted.
    pub(super) fn advise_on_tags_behind(&self) -> String {
        let skipped = self.tags.iter().filter_map(|tag| tag.skipped_release.as_ref());
        let releases: BTreeMap<_, _> = skipped.map(|release| (&release.tag, release)).collect();

        let mut steps = Vec::new();
        for SkippedRelease { tag, digest, promotion } in releases.into_values() {
            let withdraw = PrintedCommand::new("policy withdraw", self.verdict.repository.at_digest(*digest));
            let hint = PolicyHint::new(format!(
                "if `{tag}` is broken, withdraw it, merge that change, and promote again"
            ));
            steps.push(hint.with_lines(self.user_options.format(withdraw)).format_with_reminder());
            steps.push(format!("if `{tag}` is good, promote it first:\n{promotion}"));
        }

        let own_tags: Vec<_> = self.tags.iter().filter(|tag| tag.refusal.is_none()).collect();
        if own_tags.iter().any(|tag| tag.action != TagAction::Unchanged) {
            let names: Vec<_> = own_tags.iter().map(|tag| tag.tag.as_str()).collect();
            steps.push(format!(
                "to release now, and leave the other tags where they are, use:\n--tag {}",
                names.join(",")
            ));
        }
        steps.join("\n")
    }
}
