//! The decisions of `publish` about the tags that it [offers](super::offers). No person watches a run, so it follows the rules
//! of the [scheduled job](super::scheduled_job), and leaves out each write that could undo a rollback.

use quorate_types::oci::{Digest, Tag};

use super::forge_tags::ForgeTags;
use super::offers::{TagRoute, VersionOffer};
use super::release_tags::{ImageVersions, ReleaseTag, ReleaseTags, TagChange, TagForm};
use crate::attestation::CommitHash;
use crate::policy::decision::verdict::{Approval, Verdict};
use crate::policy::model::ImageRule;
use crate::policy::model::tag::TagKind;
use crate::policy::model::version::ReleaseVersion;

/// What a run knows in addition to the votes.
pub struct Publisher<'a> {
    /// The rules for the public repository.
    pub rules: &'a [&'a ImageRule],
    pub git_tags: &'a ForgeTags,
    /// The versions that have a version tag in the build repository.
    pub built_versions: Vec<ReleaseVersion>,
    /// The versions of the images in the public repository.
    pub public_images: ImageVersions,
}

/// What follows from the verdict on an offered tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OfferStep {
    /// The release may get these tags, as far as their plan permits.
    Plan(Vec<Tag>),
    /// The tag moves together with the version of its release.
    LeaveToVersion,
    Skip(OfferSkipCause),
    Refuse,
}

/// Why an offer only gets a note.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OfferSkipCause {
    Withdrawn,
    /// Git lacks the git tag of the votes, or has it at another commit.
    GitTagMissing,
    /// The tag moves with a version, and the build repository lacks the tag of that version.
    VersionTagMissing,
    /// The public tag points to a newer release.
    NotNewer,
    /// The public repository has had this version with its votes before, so the tag may have been rolled back.
    MayUndoRollback,
    /// The version is refused, and lower than every approved version of the public repository.
    BeforeQuorum,
}

impl Publisher<'_> {
    /// The commit of the git tag that the votes in `verdict` state, if git gives the version several commits.
    pub fn select_commit<'o>(&self, offer: &'o VersionOffer, verdict: &Verdict) -> Option<&'o CommitHash> {
        let git_ref = verdict.approval().and_then(Approval::git_ref).or(verdict.git_ref.as_deref());
        let stated = git_ref.and_then(|git_ref| self.git_tags.find_commit(git_ref));
        offer.commits.iter().find(|commit| Some(*commit) == stated).or(offer.commits.first())
    }

    /// The step for a version, given the verdict on its version tag at the commit that git gives it.
    pub fn judge_version(&self, offer: &VersionOffer, verdict: &Verdict) -> OfferStep {
        let Some(approval) = verdict.approval() else { return skip_if_withdrawn(verdict) };
        if !self.git_tags.has_voted_tag(approval, &offer.version) {
            return OfferStep::Skip(OfferSkipCause::GitTagMissing);
        }

        // `latest` is derived for a pre-release too, but does not accept it.
        let mut tags = approval.release_tags();
        tags.retain(|tag| !self.moves_alone(tag) && approval.release_order_for(tag).is_some());
        if !tags.contains(&offer.tag) {
            tags.push(offer.tag.clone());
        }
        OfferStep::Plan(tags)
    }

    /// The step for a tag that is offered alone, given the verdict on its image under this tag.
    pub fn judge_lone_tag(&self, tag: &Tag, verdict: &Verdict) -> OfferStep {
        if let Some(version) = verdict.version.as_ref().filter(|_| !self.moves_alone(tag)) {
            return if self.built_versions.contains(version) || version.is_release_line() {
                OfferStep::LeaveToVersion
            } else {
                OfferStep::Skip(OfferSkipCause::VersionTagMissing)
            };
        }

        let Some(approval) = verdict.approval() else { return skip_if_withdrawn(verdict) };
        match find_version_under(approval, tag) {
            Some(version) if !self.git_tags.has_voted_tag(approval, version) => {
                OfferStep::Skip(OfferSkipCause::GitTagMissing)
            }
            _ => OfferStep::Plan(vec![tag.clone()]),
        }
    }

    /// Whether a version can do without a moving tag that cannot leave the image `current`. A fix for 1.4 does not get
    /// `latest` anyway, so a dissent about 1.5.0 need not stop it.
    pub fn can_leave_out(&self, offer: &VersionOffer, tag: &Tag, current: Digest) -> bool {
        *tag != offer.tag && self.public_images.is_higher(current, &offer.version)
    }

    /// The tags that the promotion of a version names. Without them, a fix would also move `latest` to the newest release.
    pub fn list_writes(&self, offer: &VersionOffer, plan: &ReleaseTags) -> Vec<Tag> {
        // A clean-up can delete the version tag of a release that was rolled back.
        let is_released = plan.is_released(Some(&offer.version));
        let is_written = |tag: &&ReleaseTag| {
            tag.is_due(&offer.version, is_released, &self.public_images)
                && !tag.may_undo_rollback(is_released)
        };
        plan.0.iter().filter(is_written).map(|tag| tag.name.clone()).collect()
    }

    /// The tags that an interrupted run has left out, of the tags that the scheduled job would give a public release. Only
    /// the build repository can offer a version, or a tag that moves alone.
    pub fn list_completing_tags(&self, of_job: &[Tag], plan: &ReleaseTags) -> Vec<Tag> {
        let is_completing = |tag: &&ReleaseTag| {
            of_job.contains(&tag.name)
                && tag.form != TagForm::Version
                && plan.is_released(tag.version.as_ref())
                && !self.moves_alone(&tag.name)
        };
        plan.0.iter().filter(is_completing).map(|tag| tag.name.clone()).collect()
    }

    fn moves_alone(&self, tag: &Tag) -> bool {
        TagRoute::find(self.rules, tag) == Some(TagRoute::Alone)
    }
}

/// Whether the move of a lone tag would undo a rollback, if the public repository has had the release with its votes before.
/// Nothing shows the rollback of a branch.
pub fn could_be_rolled_back(approval: &Approval, tag: &ReleaseTag) -> bool {
    tag.change == TagChange::Advance && find_version_under(approval, &tag.name).is_some()
}

/// Whether a refused version is from before the quorum. Its project may be another one, whose old releases cannot change.
/// A public version that was not judged may be approved.
pub fn is_before_quorum(
    version: &ReleaseVersion,
    approved: &[ReleaseVersion],
    unread: &[ReleaseVersion],
) -> bool {
    !approved.is_empty() && approved.iter().chain(unread).all(|public| version < public)
}

fn skip_if_withdrawn(verdict: &Verdict) -> OfferStep {
    if verdict.is_withdrawn() { OfferStep::Skip(OfferSkipCause::Withdrawn) } else { OfferStep::Refuse }
}

/// The version of a release, unless `tag` follows a branch. The head of a branch can have a version too.
fn find_version_under<'a>(approval: &'a Approval, tag: &Tag) -> Option<&'a ReleaseVersion> {
    let rule = approval.rule_for_tag(tag).filter(|rule| rule.feed.accepts_git_tags())?;
    if rule.kind == TagKind::Newest { approval.version_for(tag) } else { approval.version() }
}
