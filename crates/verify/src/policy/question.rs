//! The input of a decision: the votes and attestations of an image, and what the caller expects of the
//! release.

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Platform, Tag};

use crate::attestation::{Attestation, BundleRejection, CommitHash, Provenance};
use crate::policy::model::version::ReleaseVersion;

/// All signed statements that were found for an image, verified or not.
#[derive(Debug, Clone, Default)]
pub struct ImageEvidence {
    /// Verified statements of quorate's own types.
    pub attestations: Vec<Attestation>,
    /// Verified statements of other types, such as SLSA provenance.
    pub provenances: Vec<Attestation<Provenance>>,
    /// Statements that could not be verified, each with the reason.
    pub rejections: Vec<BundleRejection>,
}

/// What the caller expects of the release.
#[derive(Debug, Clone, Default)]
pub struct ReleaseExpectations {
    /// The commit that the release must be built from.
    pub commit: Option<CommitHash>,
    /// A higher quorum than the policy requires. A lower one changes nothing.
    pub quorum: Option<NonZeroU32>,
    /// The environment that requires `quorum`, if it belongs to one.
    pub environment: Option<String>,
    /// What the verdict is for.
    pub purpose: VerdictPurpose,
    /// The tag in the reference that the caller verifies. The policy must allow the release to have this tag,
    /// by its version, git ref and target.
    pub tag: Option<Tag>,
    /// The only platforms that need the quorum. Empty: all platforms of the index. An approval for some
    /// platforms does not permit a tag to move. A dissent on any other platform still counts.
    pub platforms: BTreeSet<Platform>,
}

impl ReleaseExpectations {
    /// The question about a release that `tag` names, or could name: where does it stand for this tag?
    pub fn for_tagged_release(tag: &Tag) -> Self {
        Self { purpose: VerdictPurpose::Leave(tag.clone()), ..Self::default() }
    }

    /// Adds the tag in the name of an image to the expectations of a check.
    pub fn with_tag_of(self, image: &ImageName) -> Self {
        match &image.pinned_tag {
            Some(tag) => Self { purpose: VerdictPurpose::VerifyPinned(tag.clone()), ..self },
            None => Self { tag: image.resolved_tag().cloned(), ..self },
        }
    }

    /// The tag in the name of a checked image.
    pub(super) fn checked_tag(&self) -> Option<&Tag> {
        match &self.purpose {
            VerdictPurpose::VerifyPinned(tag) => Some(tag),
            _ => self.tag.as_ref(),
        }
    }

    /// The tags that the release has or will have, as far as the caller names them.
    pub(super) fn named_tags(&self) -> &[Tag] {
        match &self.purpose {
            VerdictPurpose::Verify => self.tag.as_slice(),
            VerdictPurpose::Promote(tags) => tags,
            VerdictPurpose::VerifyPinned(tag) | VerdictPurpose::Leave(tag) => std::slice::from_ref(tag),
        }
    }

    pub(super) fn includes_platform(&self, platform: &Platform) -> bool {
        self.platforms.is_empty() || self.platforms.contains(platform)
    }
}

/// The purpose of a verdict. It selects the quorum and the age limits.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum VerdictPurpose {
    /// The image is about to run. Votes may be as old as `verify_max_age`.
    #[default]
    Verify,
    /// These tags will move to the image. `max_age` applies, and the strictest quorum of the tags. An empty
    /// list stands for all tags that the policy gives the release.
    Promote(Vec<Tag>),
    /// This tag will move away from the image, and its release order is needed. No age limit applies, because
    /// an old release is still a release. An image whose releases are all below `min_sequence` is withdrawn.
    Leave(Tag),
    /// As `Verify`, for an image that is named `IMAGE:TAG@DIGEST`. Only a version or line in the tag is compared.
    VerifyPinned(Tag),
}

impl VerdictPurpose {
    /// Whether the verdict decides if the image may run.
    pub(super) fn is_check(&self) -> bool {
        matches!(self, Self::Verify | Self::VerifyPinned(_))
    }
}

/// The parts of a promotion that select a release, in addition to `--expect-commit` and `--tag`.
#[derive(Debug, Clone, Default)]
pub struct CommitHints {
    /// The tag by which the request names the image, such as `git-5f1c2d9` or `1.4.2`.
    pub source_tag: Option<Tag>,
    /// With `--wait`: the commit that is checked out in the current folder.
    pub checked_out_commit: Option<CommitHash>,
    /// Whether the promotion has `--wait`.
    pub waits_for_votes: bool,
    /// The full git ref whose job runs the promotion.
    pub git_ref: Option<String>,
    /// For the scheduled job: if the commit has one of these versions, its other versions do not count.
    pub only_versions: Vec<ReleaseVersion>,
    /// With [`VerdictPurpose::Leave`]: whether the tag points to the image now.
    pub is_under_tag: bool,
    /// With [`VerdictPurpose::Verify`]: whether the verdict becomes the entry of a release log or a contract.
    pub is_for_log_entry: bool,
}

impl CommitHints {
    /// The hints of a request that does not wait.
    pub fn for_image(image: &ImageName) -> Self {
        Self { source_tag: image.tag().cloned(), ..Self::default() }
    }

    /// The hints of a request that logs a release without promoting it.
    pub fn for_log_entry(image: &ImageName) -> Self {
        Self { is_for_log_entry: true, ..Self::for_image(image) }
    }
}
