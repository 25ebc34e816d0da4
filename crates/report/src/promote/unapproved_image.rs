//! The notes and hints of `promote` about an image that a tag names, and that the policy does not approve.

use std::collections::BTreeSet;

use quorate_types::oci::Digest;
use quorate_types::reason::Reason;
use quorate_verify::policy::plan::CurrentTag;
use quorate_verify::policy::plan::former_release::suggest_repair;
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::withdrawn_images::ReleaseImages;
use quorate_verify::policy::{TagKind, Verdict, VoteStatus};

use super::{PromoteReport, TagAction, TagReport};
use crate::status::Remedy;
use crate::style::format_short_digest;
use crate::verdict::describe_refusal;

/// The repair for a release whose verdict only shows that votes are missing.
const VOTE_AGAIN: &str = "have the missing builders attest it";

/// An unapproved image under a tag.
#[derive(Debug, Clone)]
pub struct UnapprovedImage {
    digest: Digest,
    images: ReleaseImages,
    /// The name of the release, if its votes or a version tag show that the image is one.
    release_name: Option<String>,
    has_higher_version_tag: bool,
    /// Why the image is not approved.
    pub cause: String,
    repair: Option<String>,
}

impl UnapprovedImage {
    /// `None` if the image under the tag is approved, withdrawn or deleted.
    pub fn under_tag(current: &CurrentTag, verdict: &Verdict) -> Option<Self> {
        let name_in_votes = match &current.target {
            CurrentTagTarget::Former { version: Some(version), .. } => Some(version.to_string()),
            CurrentTagTarget::Former { digest, .. } => Some(format_short_digest(digest)),
            CurrentTagTarget::Other { .. } if verdict.approval().is_none() => None,
            _ => return None,
        };

        let digest = verdict.digest;
        let images = verdict.images.clone();
        let has_higher_version_tag = current.higher_version_tag.is_some();
        let release_name = current.higher_version_tag.as_ref().map(ToString::to_string).or(name_in_votes);

        // Such an image is from before the first vote, so no change of the policy would approve it.
        if release_name.is_none() && has_no_statements(verdict) {
            let may_hide_votes = (verdict.refusals.first())
                .is_some_and(|refusal| matches!(refusal.reason, Reason::NotAnIndex | Reason::ChildAbsent));
            let cause = if may_hide_votes { describe_refusal(verdict) } else { "it has no votes".to_owned() };
            return Some(Self { digest, images, has_higher_version_tag, release_name, cause, repair: None });
        }
        Some(Self {
            digest,
            images,
            has_higher_version_tag,
            release_name,
            cause: describe_refusal(verdict),
            repair: describe_repair(verdict),
        })
    }
}

fn has_no_statements(verdict: &Verdict) -> bool {
    let mut cells = verdict.platforms.iter().flat_map(|row| &row.cells);
    verdict.group.is_none()
        && verdict.ignored.is_empty()
        && verdict.waived.is_empty()
        && cells.all(|cell| cell.status == VoteStatus::Missing)
}

impl PromoteReport {
    /// A note for each former release that a tag has left.
    pub(super) fn describe_left_releases(&self) -> BTreeSet<String> {
        let moved = self.tags.iter().filter(|tag| tag.action == TagAction::Moved || tag.after != tag.before);
        let moved = moved.filter(|tag| tag.allowed != Some("adopt") || !self.was_moved_by_hand(tag));

        let mut notes = BTreeSet::new();
        for image in moved.filter_map(|tag| tag.unapproved_before.as_ref()) {
            if let Some(name) = &image.release_name {
                let repair = image.repair.as_deref().unwrap_or(VOTE_AGAIN);
                notes.insert(format!(
                    "the earlier release {name} is no longer approved ({}); to keep it valid, {repair}",
                    image.cause
                ));
            }
        }
        notes
    }

    /// Whether no release job has moved the tags that cannot leave their unapproved images. The remedy is `--adopt` then,
    /// in `promote` and in `status`. Otherwise, such an image may be a newer release that has lost its approval.
    #[doc(hidden)]
    pub fn were_blocking_tags_moved_by_hand(&self) -> bool {
        let mut blocked = self.tags.iter().filter(|tag| tag.is_blocked_by_unapproved_image());
        blocked.all(|tag| self.was_moved_by_hand(tag))
    }

    /// `promote` writes version tags first. So it has not moved the tag to a version that lacks its own tag.
    fn was_moved_by_hand(&self, tag: &TagReport) -> bool {
        !tag.named_former_release()
            || self.has_version_tag() && tag.before_version.is_some() && !tag.named_higher_version()
    }

    /// Whether the promoted release had its version tag before this run.
    fn has_version_tag(&self) -> bool {
        let kind = |tag: &TagReport| self.verdict.approval()?.permitted_tag_kind(&tag.tag);
        self.tags
            .iter()
            .any(|tag| tag.action == TagAction::Unchanged && kind(tag) == Some(TagKind::Immutable))
    }

    /// The next step if tags cannot leave unapproved images.
    pub fn advise_on_unapproved_images(&self) -> String {
        let blocked = self.tags.iter().filter(|tag| tag.is_blocked_by_unapproved_image());
        let images: Vec<&UnapprovedImage> =
            blocked.filter_map(|tag| tag.unapproved_before.as_ref()).collect();

        // `--adopt` would move the tag back from a newer release.
        for image in images.iter().filter(|_| !self.were_blocking_tags_moved_by_hand()) {
            if let Some(name) = &image.release_name {
                return self.advise_on_newer_release(name, image);
            }
        }

        let repair = images.iter().find_map(|image| image.repair.as_deref());
        let repair =
            repair.map(|repair| format!("if the tag names an earlier release, {repair}. Otherwise, "));
        // On its own line, the option fits a terminal.
        format!(
            "{}check the image that the tag names; if the tag may leave it, add this option:\n--adopt {}",
            repair.unwrap_or_default(),
            self.format_adopt_value()
        )
    }

    fn advise_on_newer_release(&self, name: &str, image: &UnapprovedImage) -> String {
        let mut advice = format!("to get {name} approved, {}", image.repair.as_deref().unwrap_or(VOTE_AGAIN));
        if let Some(withdrawal) = image.images.find_safe_withdrawal([&self.verdict.images]) {
            let reference = self.verdict.repository.at_digest(image.digest);
            let Remedy { command, .. } =
                Remedy::withdrawal("", withdrawal, &reference, &self.vote_commands.user_options);
            advice = format!("{advice}. To give it up, add the output of `{command}` to the policy");
        }

        let free_tags: Vec<&TagReport> = self.tags.iter().filter(|tag| tag.refusal.is_none()).collect();
        let mut separator = ". ";
        if free_tags.iter().any(|tag| tag.action != TagAction::Unchanged) {
            let tags = free_tags.iter().map(|tag| tag.tag.as_str()).collect::<Vec<_>>().join(",");
            advice = format!(
                "{advice}. To release now, and leave the tags of {name} where they are, use:\n--tag {tags}"
            );
            separator = "\n";
        }

        // A new fix of an older line is no place to return to from a tagged version.
        if image.has_higher_version_tag && !self.has_version_tag() {
            return advice;
        }
        format!(
            "{advice}{separator}If {name} is no release, and the tag was moved by hand, add this option:\n--adopt {}",
            self.format_adopt_value()
        )
    }

    /// The value of `--adopt` that lets all tags move. It includes the images that this run already adopts.
    fn format_adopt_value(&self) -> String {
        let unapproved = self
            .tags
            .iter()
            .filter(|tag| tag.allowed == Some("adopt") || tag.is_blocked_by_unapproved_image());
        let digests: BTreeSet<String> = unapproved.filter_map(|tag| Some(tag.before?.to_string())).collect();
        Vec::from_iter(digests).join(",")
    }
}

impl TagReport {
    /// Whether the tag named an unapproved image whose votes or version tag show that it is a release.
    pub fn named_former_release(&self) -> bool {
        self.unapproved_before.as_ref().is_some_and(|image| image.release_name.is_some())
    }

    /// Whether the tag named an unapproved image that also has the tag of a higher version.
    fn named_higher_version(&self) -> bool {
        self.unapproved_before.as_ref().is_some_and(|image| image.has_higher_version_tag)
    }

    fn is_blocked_by_unapproved_image(&self) -> bool {
        matches!(self.refusal, Some((Reason::TagUnverified, _)))
    }
}

/// The step that gets a release approved again, with its lines for the policy.
fn describe_repair(verdict: &Verdict) -> Option<String> {
    let step = suggest_repair(verdict)?;
    let lines: Vec<_> =
        verdict.repairs.iter().flat_map(|repair| &repair.lines).map(|line| format!("`{line}`")).collect();
    Some(if lines.is_empty() { step.to_owned() } else { format!("{step}: {}", lines.join(", ")) })
}
