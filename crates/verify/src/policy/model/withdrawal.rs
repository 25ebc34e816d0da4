//! Releases that must no longer run.

use quorate_types::oci::Digest;

use super::Policy;
use super::image::{ImageRule, Withdrawal};
use crate::attestation::CommitHash;

/// Everything by which a withdrawal can name a release.
pub(crate) struct ReleaseIdentity<'a> {
    pub(crate) index: Digest,
    pub(crate) images: Vec<ImageDigests>,
    /// The commits with a vote for one of the images.
    pub(crate) commits: Vec<&'a CommitHash>,
}

/// The image of one platform.
pub(crate) struct ImageDigests {
    pub(crate) platform: String,
    pub(crate) manifest: Digest,
    pub(crate) config: Digest,
}

impl Policy {
    /// Why a release is withdrawn: the withdrawn parts, each with its reason. Empty if it is not withdrawn.
    ///
    /// Withdrawals name configurations. A new index or manifest for the same image is easily made, but its
    /// configuration keeps the digest. The digest of a manifest or an index works too. A digest counts in all image rules,
    /// and a commit only in `rules`. One withdrawn commit is enough: the other commits give the same image.
    pub(crate) fn explain_withdrawal(
        &self,
        rules: &[&ImageRule],
        release: &ReleaseIdentity<'_>,
    ) -> Vec<String> {
        let images: Vec<String> =
            release.images.iter().filter_map(|image| self.explain_image_withdrawal(image)).collect();
        if !images.is_empty() {
            return images;
        }

        let index = &release.index;
        if let Some(Withdrawal { reason, .. }) = self.find_withdrawal(index) {
            return vec![format!(
                "index {index} (another index of the same images is not withdrawn): {reason}"
            )];
        }

        for &commit in &release.commits {
            let mut withdrawals = rules.iter().flat_map(|rule| &rule.withdrawn);
            if let Some(withdrawal) = withdrawals.find(|one| one.commit.as_ref() == Some(commit)) {
                return vec![format!("commit {commit}: {}", withdrawal.reason)];
            }
        }

        Vec::new()
    }

    fn explain_image_withdrawal(&self, image: &ImageDigests) -> Option<String> {
        let ImageDigests { platform, manifest, config } = image;
        let parts = [("configuration", config), ("manifest", manifest)];
        parts.into_iter().find_map(|(part, digest)| {
            Some(format!("{platform}, {part} {digest}: {}", self.find_withdrawal(digest)?.reason))
        })
    }

    /// The `[[image.withdrawn]]` entry with this digest, in any image rule.
    pub fn find_withdrawal(&self, digest: &Digest) -> Option<&Withdrawal> {
        self.image_rules.iter().flat_map(|rule| &rule.withdrawn).find(|one| one.configs.contains(digest))
    }
}
