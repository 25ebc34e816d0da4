//! The notes and hints of `promote` about an image that a tag names, and that the policy does not approve.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::hint::Hint;
use quorate_types::oci::{Digest, Tag};
use quorate_types::policy_change::remind_of_changed_policy;
use quorate_types::reason::Reason;
use quorate_verify::policy::decision::withdrawn_images::SafeWithdrawal;
use quorate_verify::policy::plan::CurrentTag;
use quorate_verify::policy::plan::adoption::{AdoptAdvice, ReleaseSign};
use quorate_verify::policy::plan::former_release::suggest_repair;
use quorate_verify::policy::plan::moves::CurrentTagTarget;
use quorate_verify::policy::{Verdict, VoteStatus};

use super::{PromoteReport, TagAction, TagReport, UnapprovedImage};
use crate::status::Remedy;
use crate::style::format_short_digest;
use crate::verdict::describe_refusal;

/// The repair for a release whose verdict only shows that votes are missing.
const VOTE_AGAIN: &str = "have the missing builders vote for it";

impl UnapprovedImage {
    /// `None` if the image under the tag is approved, withdrawn or deleted.
    pub fn under_tag(current: &CurrentTag, verdict: &Verdict) -> Option<Self> {
        let name_in_votes = match &current.target {
            CurrentTagTarget::Former { version: Some(version), .. } => Some(version.to_string()),
            CurrentTagTarget::Former { digest, .. } => Some(format_short_digest(digest)),
            CurrentTagTarget::Other { .. } if verdict.approval().is_none() => None,
            _ => return None,
        };

        let release_name = current.higher_version_tag.as_ref().map(ToString::to_string).or(name_in_votes);

        // Such an image is from before the first vote, so no change of the policy would approve it.
        let (cause, repair) = if release_name.is_none() && has_no_statements(verdict) {
            let may_hide_votes = (verdict.refusals.first())
                .is_some_and(|refusal| matches!(refusal.reason, Reason::NotAnIndex | Reason::ChildAbsent));
            let cause = if may_hide_votes { describe_refusal(verdict) } else { "it has no votes".to_owned() };
            (cause, None)
        } else {
            (describe_refusal(verdict), describe_repair(verdict))
        };

        Some(Self {
            digest: verdict.digest,
            images: verdict.images.clone(),
            release_name,
            sign: ReleaseSign::under_tag(current),
            previous_version_tag: current.previous_version_tag.clone(),
            belongs_to_other_rule: false,
            only_lacks_log_entry: verdict.only_lacks_log_entry(),
            cause,
            repair,
        })
    }

    /// The same image, if an `[[image]]` rule without the tag approves it.
    #[must_use]
    pub fn into_release_of_other_rule(self) -> Self {
        let cause = "it belongs to another `[[image]]` rule".to_owned();
        Self { belongs_to_other_rule: true, cause, repair: None, ..self }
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
        let moved = self.tags.iter().filter(|tag| tag.is_written() && tag.named_former_release());
        let moved =
            moved.filter(|tag| !tag.is_adoption() || self.advise_adoption(tag) != AdoptAdvice::Remedy);

        let mut notes = BTreeSet::new();
        for image in moved.filter_map(|tag| tag.unapproved_before.as_ref()) {
            if let Some(name) = &image.release_name
                && !image.belongs_to_other_rule
            {
                let repair = image.repair.as_deref().unwrap_or(VOTE_AGAIN);
                let otherwise = if image.repair.is_none() {
                    ". If they cannot repeat its build, deploy a later release"
                } else {
                    ""
                };
                notes.insert(format!(
                    "the earlier release {name} is no longer approved ({}); to keep it valid, {repair}{otherwise}",
                    image.cause
                ));
            }
        }
        notes
    }

    /// A warning for each image that tags leave by `--adopt previous`. Nobody has examined that image.
    pub(super) fn warn_of_previous_releases(&self) -> Vec<String> {
        let mut tags_by_image: BTreeMap<(&Tag, Digest), Vec<String>> = BTreeMap::new();
        for tag in self.tags.iter().filter(|tag| tag.is_written()) {
            if let Some(UnapprovedImage { digest, previous_version_tag: Some(previous), .. }) =
                &tag.unapproved_before
            {
                tags_by_image.entry((previous, *digest)).or_default().push(format!("`{}`", tag.tag));
            }
        }

        let verb = if self.dry_run { "would leave" } else { "left" };
        let warn = |((previous, digest), tags): ((&Tag, Digest), Vec<String>)| {
            format!(
                "{} {verb} the image of `{previous}`, which has no votes (`--adopt previous`). If that is not your release \
                 from before the first vote, find out who pushed {digest}",
                tags.join(", ")
            )
        };
        tags_by_image.into_iter().map(warn).collect()
    }

    /// Whether no release job has moved the tags that cannot leave their unapproved images. The remedy is `--adopt` then,
    /// in `promote` and in `status`. Otherwise, such an image may be a newer release that has lost its approval.
    pub fn were_blocking_tags_moved_by_hand(&self) -> bool {
        let mut blocked = self.tags.iter().filter(|tag| tag.is_blocked_by_unapproved_image());
        blocked.all(|tag| self.advise_adoption(tag) == AdoptAdvice::Remedy)
    }

    fn advise_adoption(&self, tag: &TagReport) -> AdoptAdvice {
        if tag.unapproved_before.as_ref().is_some_and(|image| image.only_lacks_log_entry) {
            return AdoptAdvice::Never;
        }

        let sign = tag.unapproved_before.as_ref().map_or(ReleaseSign::Nothing, |image| image.sign);
        sign.advise_adoption(&self.to_release_tags())
    }

    /// The next step if tags cannot leave unapproved images.
    pub(super) fn advise_on_unapproved_images(&self) -> Hint {
        let blocked = self.tags.iter().filter(|tag| tag.is_blocked_by_unapproved_image());
        let images: Vec<(AdoptAdvice, &UnapprovedImage)> = blocked
            .filter_map(|tag| Some((self.advise_adoption(tag), tag.unapproved_before.as_ref()?)))
            .collect();

        if let Some(&(adoption, image)) = images.iter().min_by_key(|(adoption, _)| adoption)
            && adoption != AdoptAdvice::Remedy
            && let Some(name) = &image.release_name
        {
            return self.advise_on_newer_release(name, image, adoption);
        }

        let check = "check the image that the tag names. If an old workflow has just pushed it, as for a backport, copy the new \
            workflow to that branch. If the tag may leave the image, ";
        self.advise_adopt_option(match images.iter().find_map(|(_, image)| image.repair.as_deref()) {
            Some(repair) => format!(
                "if the tag names an earlier release, {}. Otherwise, {check}",
                remind_of_changed_policy(repair)
            ),
            None => check.to_owned(),
        })
    }

    /// How to get the release under a tag approved, or out of the way.
    fn advise_on_approval(&self, name: &str, image: &UnapprovedImage) -> String {
        if image.belongs_to_other_rule {
            return format!(
                "the tag moves with the next release of its own rule that is not older than {name}"
            );
        }

        let repair = image.repair.as_deref();
        match (repair, image.images.find_safe_withdrawal([&self.verdict.images])) {
            (None, None) => format!("to get {name} approved, {VOTE_AGAIN}"),
            (Some(repair), None) => remind_of_changed_policy(&format!("to get {name} approved, {repair}")),
            (_, Some(withdrawal)) => {
                let repair = repair.unwrap_or(VOTE_AGAIN);
                let reference = self.verdict.repository.at_digest(image.digest);
                let Remedy { command, .. } =
                    Remedy::withdrawal("", withdrawal, &reference, &self.user_options);
                let give_up = match withdrawal {
                    SafeWithdrawal::Images => format!("run `{command}`, and merge its change of the policy"),
                    SafeWithdrawal::Index(_) => format!("add the output of `{command}` to the policy"),
                };
                remind_of_changed_policy(&format!(
                    "to get {name} approved, {repair}. To give it up, {give_up}"
                ))
            }
        }
    }

    fn advise_on_newer_release(&self, name: &str, image: &UnapprovedImage, adoption: AdoptAdvice) -> Hint {
        let approval = self.advise_on_approval(name, image);
        let release_now = self.format_free_tags().map(|tags| {
            format!("To release now, and leave the tags of {name} where they are, use:\n--tag {tags}")
        });
        let if_moved_by_hand = format!("If {name} is no release, and the tag was moved by hand, ");

        match (release_now, adoption) {
            (None, AdoptAdvice::Never) => approval.into(),
            (Some(release_now), AdoptAdvice::Never) => format!("{approval}. {release_now}").into(),
            (None, _) => self.advise_adopt_option(format!("{approval}. {if_moved_by_hand}")),
            (Some(release_now), _) => {
                self.advise_adopt_option(format!("{approval}. {release_now}\n{if_moved_by_hand}"))
            }
        }
    }

    /// The value of `--tag` for the tags that are not refused. `None` if none of them would change.
    fn format_free_tags(&self) -> Option<String> {
        let free_tags = || self.tags.iter().filter(|tag| tag.refusal.is_none());
        let names: Vec<_> = free_tags().map(|tag| tag.tag.as_str()).collect();
        free_tags().any(|tag| tag.action != TagAction::Unchanged).then(|| names.join(","))
    }

    /// Advises the `--adopt` that lets all tags move. It includes the images that this run already adopts.
    fn advise_adopt_option(&self, start: String) -> Hint {
        let unapproved =
            self.tags.iter().filter(|tag| tag.is_adoption() || tag.is_blocked_by_unapproved_image());
        let digests: BTreeSet<String> = unapproved.filter_map(|tag| Some(tag.before?.to_string())).collect();
        Hint::with_missing_option(start, "--adopt", Vec::from_iter(digests).join(","))
    }
}

impl TagReport {
    /// Whether the tag named an unapproved image whose votes or version tag show that it is a release.
    pub fn named_former_release(&self) -> bool {
        self.unapproved_before.as_ref().is_some_and(|image| image.release_name.is_some())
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
