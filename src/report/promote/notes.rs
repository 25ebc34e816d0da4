//! The notes of `promote`: what users should know about the tags, and what to do next.

use quorate_types::oci::Tag;
use quorate_verify::policy::TagKind;
use quorate_verify::policy::model::version::ReleaseVersion;

use super::{PromoteReport, TagAction, TagReport};
use crate::report::attachments;

/// The tag rules for a policy in which `1.4` and `1` follow the newest release.
pub const RELEASE_LINE_RULES_HINT: &str = "without tag rules, a version tag never moves. If `1.4` and `1` should follow the newest release, \
     add all tag rules of the image to the policy:\n\
     [[image.tag]]\nname = \"{version}\"\nrule = \"immutable\"\n\
     [[image.tag]]\nname = \"{major}.{minor}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"{major}\"\nrule = \"newest\"\n\
     [[image.tag]]\nname = \"latest\"\nrule = \"newest\"";

impl PromoteReport {
    /// Advice on the tags, attachments and release logs of an approved release. Empty without an approval.
    pub fn notes(&self) -> Vec<String> {
        let Some(approval) = self.verdict.approval() else { return Vec::new() };

        let mut notes = self.remarks.clone();
        notes.extend(attachments::describe_skipped_attachments(&self.attachments));
        notes.extend(self.describe_left_releases());
        if let Some(line) = approval.suggest_git_tags_setting() {
            notes.push(format!(
                "the policy reads no version from the git tag of the votes; if the tag is for this image, add: {line}"
            ));
        }

        let has_moved = |tag: &&TagReport| matches!(tag.action, TagAction::Created | TagAction::Moved);
        let moved: Vec<&Tag> = self.tags.iter().filter(has_moved).map(|tag| &tag.tag).collect();
        if let Some(tag) = moved.iter().find(|tag| approval.is_frozen_line_tag(tag)) {
            notes.push(format!("`{tag}` will always name this release: {RELEASE_LINE_RULES_HINT}"));
        }

        let newest = moved.iter().find(|tag| approval.permitted_tag_kind(tag) == Some(TagKind::Newest));
        let version = self.tags.iter().find_map(|tag| ReleaseVersion::from_tag(&tag.tag));
        if let Some(newest) = newest
            && let Some(version) = version
            && approval.version_for(newest).is_none()
        {
            notes.push(format!(
                "`{newest}` follows the order of commits, because too few votes state a git tag; for the order of \
                 versions, run `quorate attest` with `--ref refs/tags/v{version}`"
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

        notes.extend(self.anchored.iter().flat_map(|anchored| anchored.notes.clone()));
        if self.anchored.is_empty() {
            return notes;
        }

        // A release log determines which release a tag should name.
        for tag in self.tags.iter().filter(|tag| tag.allowed == Some("rollback")) {
            notes.push(format!(
                "`verify` refuses `{0}` until the newer release is withdrawn: `quorate policy withdraw {1}@{2}` prints \
                 the lines for the policy",
                tag.tag,
                self.verdict.repository,
                tag.before.map_or_else(String::new, |before| before.to_string())
            ));
        }

        let is_mutable =
            |tag: &Tag| !matches!(approval.permitted_tag_kind(tag), None | Some(TagKind::Immutable));
        let mutable_tags = approval.release_tags().into_iter().filter(is_mutable);
        let omitted_tags: Vec<String> = mutable_tags
            .filter(|tag| !self.tags.iter().any(|requested| requested.tag == *tag))
            .map(|tag| format!("`{tag}`"))
            .collect();
        if !omitted_tags.is_empty() {
            notes.push(format!(
                "the policy also gives this release {}: if it is the newest release, `verify` refuses these tags in ten \
                 minutes; promote it without `--tag`",
                omitted_tags.join(", ")
            ));
        }

        notes
    }
}
