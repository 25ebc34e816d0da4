//! The notes and warnings of `promote`: what users should know about the tags, and what to do next.

use std::collections::BTreeMap;

use quorate_types::oci::Tag;
use quorate_types::policy_change::PolicyHint;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::policy::TagKind;
use quorate_verify::policy::model::version::{MalformedVersionTag, ReleaseVersion};

use super::{PromoteReport, PromotionOutcome, RollbackMarks, TagAction, TagRemoval, TagReport, UntagReport};
use crate::attachments;
use crate::style::format_count;

/// The advice that precedes [`RELEASE_LINE_RULES`].
pub(super) const RELEASE_LINE_ADVICE: &str = "without tag rules, a version tag never moves. If `1.4` and `1` should follow the newest release, \
     add these rules (`image.tag`) to the `[[image]]` table of the policy";
/// The tag rules for a policy in which `1.4` and `1` follow the newest release.
pub(super) const RELEASE_LINE_RULES: &str = "tag = [\n  \
       { name = \"{version}\", rule = \"immutable\" },\n  \
       { name = \"{major}.{minor}\", rule = \"newest\" },\n  \
       { name = \"{major}\", rule = \"newest\" },\n  \
       { name = \"latest\", rule = \"newest\" },\n\
     ]";

impl PromoteReport {
    /// Advice on the tags and release logs of an approved release. Empty without an approval.
    pub fn list_notes(&self) -> Vec<String> {
        let mut notes = self.list_release_notes();
        notes.extend(self.advise_on_omitted_tags());
        notes
    }

    /// A warning for each risk.
    pub fn list_warnings(&self) -> Vec<String> {
        let mut warnings = self.risks.clone();
        warnings.extend(self.warn_of_previous_releases());

        if matches!(self.outcome(), PromotionOutcome::Moved | PromotionOutcome::Unchanged) {
            warnings.extend(self.list_release_warnings());
        }
        warnings
    }

    /// The warnings about a finished promotion that also apply to `publish`.
    pub(crate) fn list_release_warnings(&self) -> Vec<String> {
        let skipped = attachments::describe_skipped_attachments(&self.attachments);
        skipped.into_iter().chain(self.advise_on_rollbacks()).collect()
    }

    /// The notes that also apply to `publish`, which chooses the tags itself.
    pub(crate) fn list_release_notes(&self) -> Vec<String> {
        let Some(approval) = self.verdict.approval() else { return Vec::new() };

        let mut notes = self.remarks.clone();
        notes.extend(self.describe_left_releases());
        notes.extend(self.describe_marks());
        if let Some(line) = approval.suggest_git_tags_setting() {
            notes.push(format!(
                "the policy reads no version from the git tag of the votes; if the tag is for this image, add: {line}"
            ));
        }

        let has_moved = |tag: &&TagReport| matches!(tag.action, TagAction::Created | TagAction::Moved);
        let moved: Vec<&Tag> = self.tags.iter().filter(has_moved).map(|tag| &tag.tag).collect();
        let own_version = approval.version().map(ToString::to_string);
        let mut lines = moved.iter().filter(|tag| Some(tag.as_str()) != own_version.as_deref());
        if let Some(tag) = lines.find(|tag| approval.is_frozen_line_tag(tag)) {
            let hint =
                PolicyHint::new(format!("`{tag}` will always name this release: {RELEASE_LINE_ADVICE}"));
            notes.push(hint.with_lines(RELEASE_LINE_RULES).format_with_reminder());
        }

        let newest = moved.iter().find(|tag| approval.permitted_tag_kind(tag) == Some(TagKind::Newest));
        // A tag such as `3.1.0-SNAPSHOT` can follow a branch.
        let takes_git_tags = |tag: &&TagReport| {
            approval.rule_for_tag(&tag.tag).is_none_or(|rule| rule.build_filter.accepts_git_tags())
        };
        let version =
            self.tags.iter().filter(takes_git_tags).find_map(|tag| ReleaseVersion::from_tag(&tag.tag));
        if let Some(newest) = newest
            && let Some(version) = version
            && approval.version().is_none()
        {
            notes.push(format!(
                "`{newest}` follows the order of commits, because too few votes state a git tag; for the order of \
                 versions, build and attest after `git checkout v{version}`"
            ));
        }

        if self.tags.is_empty() {
            let git_ref = self.verdict.git_ref.as_deref().unwrap_or("no git ref");
            notes.push(format!(
                "no tag moved: the policy has no tag for this release (its votes name {git_ref})"
            ));
        }

        if !self.tags_on_withdrawn_release.is_empty() {
            let tags: Vec<String> =
                self.tags_on_withdrawn_release.iter().map(|tag| format!("`{tag}`")).collect();
            notes.push(format!(
                "these tags still name the withdrawn release, and `verify` refuses them: {}",
                tags.join(", ")
            ));
        }

        notes.extend(self.explain_kept_tags());
        notes.extend(self.advise_on_missing_version());
        notes.extend(self.logged_releases.iter().flat_map(|release| release.notes.clone()));
        notes
    }

    /// With a release log, a mutable tag must follow the newest release.
    fn advise_on_omitted_tags(&self) -> Option<String> {
        let approval = self.verdict.approval().filter(|_| !self.logged_releases.is_empty())?;
        let is_mutable =
            |tag: &Tag| !matches!(approval.permitted_tag_kind(tag), None | Some(TagKind::Immutable));
        let mutable_tags = approval.release_tags().into_iter().filter(is_mutable);
        let omitted_tags: Vec<String> = mutable_tags
            .filter(|tag| !self.tags.iter().any(|requested| requested.tag == *tag))
            .map(|tag| format!("`{tag}`"))
            .collect();
        (!omitted_tags.is_empty()).then(|| {
            format!(
                "the policy also gives this release {}: if it is the newest release, `verify` refuses these tags in ten \
                 minutes; promote it without `--tag`",
                omitted_tags.join(", ")
            )
        })
    }

    /// One note for each reason why `--untag` has left tags.
    fn explain_kept_tags(&self) -> Vec<String> {
        let mut tags_by_reason: BTreeMap<&str, Vec<String>> = BTreeMap::new();
        for UntagReport { tag, removal } in &self.untagged {
            if let TagRemoval::Kept(why) = removal {
                tags_by_reason.entry(why).or_default().push(format!("`{tag}`"));
            }
        }
        tags_by_reason
            .into_iter()
            .map(|(why, tags)| format!("`--untag` keeps {}: {}", tags.join(", "), to_printable_line(why)))
            .collect()
    }

    /// The next step if the votes lack the version of the candidate, or if a tag only stays because they have no version.
    pub fn advise_on_missing_version(&self) -> Option<String> {
        if let Some(MalformedVersionTag { git_tag, suggestion }) = &self.malformed_version_tag {
            return Some(format!(
                "the git tag `{git_tag}` has other text after its numbers, so it is no version. For a fix, create a git tag \
                 with up to four numbers, such as `{suggestion}`, and have each builder vote for it"
            ));
        }

        let is_outranked = |tag: &TagReport| {
            matches!(tag.refusal, Some((Reason::TagNotNewest, _))) && tag.before_version.is_some()
        };
        let has_no_version = self.verdict.approval().is_some_and(|approval| approval.version().is_none());
        let version = match &self.unvoted_version {
            Some(version) => version.to_string(),
            None if has_no_version && self.tags.iter().any(is_outranked) => "VERSION".to_owned(),
            None => return None,
        };

        let git_ref = self.verdict.git_ref.as_deref().unwrap_or("no git ref");
        Some(format!(
            "the votes name {git_ref}, and no version. To release a version, each builder must run \
             `git checkout v{version}`, build, and attest again"
        ))
    }

    /// The warnings if the marks are not enough to make a rollback last.
    fn advise_on_rollbacks(&self) -> Vec<String> {
        let RollbackMarks { left_releases, failure, end_failure } = &self.marks;
        let mut warnings = Vec::from_iter(end_failure.as_ref().map(|error| {
            format!(
                "if this release was rolled back earlier, it may keep that mark: {}",
                error.to_string_with_causes()
            )
        }));

        // A release log determines which release a tag should name.
        let risk = match failure {
            Some(error) => format!(
                "not all newer releases are marked, so a repeated job can move the tags again: {}",
                error.to_string_with_causes()
            ),
            None if !self.logged_releases.is_empty() && !left_releases.is_empty() => {
                "`verify` refuses the moved tags, because the release log has a newer release".to_owned()
            }
            None => return warnings,
        };

        let images = left_releases.iter().map(|digest| self.verdict.repository.at_digest(*digest));
        let withdraw = PrintedCommand::without_arguments("policy withdraw").with_arguments(images);
        let advice = format!("{risk}. Only a withdrawal of each newer release makes the rollback last");
        warnings.push(if left_releases.is_empty() {
            advice
        } else {
            format!("{advice}:\n{}", self.user_options.format(withdraw))
        });
        warnings
    }

    fn describe_marks(&self) -> Option<String> {
        let count = self.marks.left_releases.len();
        let verb = if self.dry_run { "would mark" } else { "has marked" };
        (count > 0 && self.marks.failure.is_none() && self.logged_releases.is_empty()).then(|| {
            format!(
                "the rollback {verb} {}, to which no moving tag returns. Checks approve a marked release until you withdraw it",
                format_count(count, "newer release")
            )
        })
    }
}
