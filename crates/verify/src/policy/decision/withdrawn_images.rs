//! The images that the policy withdraws by digest. `rebuild` skips them, and `status` can excuse their tags. Reports also
//! ask here which withdrawal they may advise.
//!
//! Only the digests in the policy count here. A vote for a withdrawn commit also refuses an image, but a
//! builder could sign such a vote to end the alarm about its own image.

use std::collections::BTreeSet;

use quorate_types::oci::{Digest, NixSystem};

use super::image_under_check::ImageUnderCheck;
use crate::policy::model::{Policy, Withdrawal};

/// The withdrawal that lists the configuration of the candidate's image for a system.
pub fn find_platform_withdrawal<'a>(
    policy: &'a Policy,
    candidate: &ImageUnderCheck,
    system: NixSystem,
) -> Option<&'a Withdrawal> {
    policy.rules_for_repository(candidate.repository()).into_iter().find_map(|rule| {
        let (images, _refusals) = candidate.check_platform_images(Some(rule));
        policy.find_withdrawal(&images.get(&system.platform())?.config_digest)
    })
}

/// Whether the policy lists the candidate's index, or the configuration of each of its manifests.
pub fn is_withdrawn_by_digest(policy: &Policy, candidate: &ImageUnderCheck) -> bool {
    let configs = candidate.config_digests();
    let is_listed = |digest: &Digest| policy.find_withdrawal(digest).is_some();
    let images = candidate.manifest_descriptors();
    is_listed(&candidate.digest())
        || !images.is_empty() && images.iter().all(|image| configs.get(&image.digest).is_some_and(is_listed))
}

/// The digests by which a policy can withdraw a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseImages {
    index: Digest,
    /// The manifests and configurations of the platforms.
    parts: BTreeSet<Digest>,
}

/// A withdrawal that ends no other approved release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SafeWithdrawal {
    /// The configurations of all images, which `policy withdraw` lists.
    Images,
    /// Only this index. Another release can have its images, as 1.0.0 does if 1.0.1 only adds a platform.
    Index(Digest),
}

impl ReleaseImages {
    pub fn from_candidate(candidate: &ImageUnderCheck) -> Self {
        let manifests = candidate.manifest_descriptors().iter().map(|image| image.digest);
        Self::from_manifests(candidate.digest(), manifests.chain(candidate.config_digests().into_values()))
    }

    pub fn from_manifests(index: Digest, manifests: impl IntoIterator<Item = Digest>) -> Self {
        Self { index, parts: manifests.into_iter().collect() }
    }

    /// Whether the release has this manifest or configuration.
    pub fn contains(&self, part: &Digest) -> bool {
        self.parts.contains(part)
    }

    /// The widest withdrawal of this release that ends none of the `approved` releases. `None` if one of them has the same index.
    pub fn find_safe_withdrawal<'a>(
        &self,
        approved: impl IntoIterator<Item = &'a Self>,
    ) -> Option<SafeWithdrawal> {
        let mut withdrawal = SafeWithdrawal::Images;
        for other in approved {
            if other.index == self.index {
                return None;
            }
            if !other.parts.is_disjoint(&self.parts) {
                withdrawal = SafeWithdrawal::Index(self.index);
            }
        }
        Some(withdrawal)
    }
}
