//! The images that the policy withdraws by digest. `rebuild` skips them, and `status` can excuse their tags.
//!
//! Only the configuration digests in the policy count here. A vote for a withdrawn commit also refuses an image, but a
//! builder could sign such a vote to end the alarm about its own image.

use quorate_types::oci::NixSystem;

use super::decision::candidate::Candidate;
use super::model::{Policy, Withdrawal};

/// The withdrawal that lists the configuration of the candidate's image for a system.
pub fn find_platform_withdrawal<'a>(
    policy: &'a Policy,
    candidate: &Candidate,
    system: NixSystem,
) -> Option<&'a Withdrawal> {
    policy.rules_for_repository(candidate.repository()).into_iter().find_map(|rule| {
        let (images, _refusals) = candidate.check_platform_images(Some(rule));
        policy.find_withdrawal(&images.get(&system.platform())?.config_digest)
    })
}

/// Whether the policy lists the configuration of each manifest of the candidate.
pub fn is_withdrawn_by_digest(policy: &Policy, candidate: &Candidate) -> bool {
    let configs = candidate.config_digests();
    let is_listed = |config| policy.find_withdrawal(config).is_some();
    let images = candidate.manifest_descriptors();
    !images.is_empty() && images.iter().all(|image| configs.get(&image.digest).is_some_and(is_listed))
}
