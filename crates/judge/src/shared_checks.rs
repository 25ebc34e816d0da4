//! The results of checks that many verdicts of one run need, under one policy.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use quorate_clients::registry::Registry;
use quorate_system::recently_used::RecentlyUsed;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Reference};
use quorate_verify::attestation::BundleRejection;
use quorate_verify::policy::{ImageEvidence, ImageUnderCheck, ReleaseLogRule};
use quorate_verify::release_log::log::ReleaseLog;
use tokio::sync::OnceCell;

use super::image_parts::{AnyAttestation, GatheredImage};

/// After this many bytes of other bundles were used, a bundle may be verified again.
const GENERATION_BYTES: usize = 4 << 20;

type BundleResult = Result<AnyAttestation, Box<BundleRejection>>;

/// A release log, once it is read.
type LogCell = OnceCell<Arc<ReleaseLog>>;

/// The release logs of a run, each read once. Clones share them.
#[derive(Clone, Default)]
pub struct RunLogCache(Arc<Mutex<HashMap<String, Arc<LogCell>>>>);

impl RunLogCache {
    pub(super) fn cell_for(&self, rule: &ReleaseLogRule) -> Arc<LogCell> {
        lock(&self.0).entry(rule.key().to_verifier_key()).or_default().clone()
    }
}

/// Verified bundles, images and release logs. They are only valid for one policy and its trusted roots.
pub struct SharedChecks {
    bundles: Mutex<RecentlyUsed<Digest, BundleResult>>,
    /// The key is the hash of the image's name with its tag and digest.
    tagged_images: Mutex<RecentlyUsed<Digest, Arc<(ImageUnderCheck, ImageEvidence)>>>,
    pub logs: RunLogCache,
}

impl Default for SharedChecks {
    fn default() -> Self {
        Self {
            bundles: Mutex::new(RecentlyUsed::new(GENERATION_BYTES)),
            tagged_images: Mutex::new(RecentlyUsed::new(GENERATION_BYTES)),
            logs: RunLogCache::default(),
        }
    }
}

impl SharedChecks {
    /// Whether the results for all bundles of an image fit. Otherwise most would be dropped before their next use.
    pub(super) fn can_keep_bundles(parts: &ImageParts) -> bool {
        parts.bundles.values().map(|bundle| bundle.len()).sum::<usize>() <= GENERATION_BYTES
    }

    /// The earlier result for a bundle, or else the result of `verify`.
    pub(super) fn verify_once(&self, bundle: &[u8], verify: impl FnOnce() -> BundleResult) -> BundleResult {
        let digest = Digest::of(bundle);
        if let Some(result) = lock(&self.bundles).get(digest) {
            return result;
        }

        let result = verify();
        lock(&self.bundles).insert(digest, result.clone(), bundle.len());
        result
    }

    /// The earlier result for the image `digest` as a release for `tag`, or else the result of `gather`. The plan of each
    /// release may read all newer releases. `gather` must be the only user of the memory of `registry`.
    pub(super) async fn gather_once(
        &self,
        registry: &Registry,
        tag: &Reference,
        digest: Digest,
        gather: impl Future<Output = Result<GatheredImage, Error>>,
    ) -> Result<(ImageUnderCheck, ImageEvidence), Error> {
        let key = Digest::of(format!("{tag}@{digest}").as_bytes());
        if let Some(earlier) = lock(&self.tagged_images).get(key) {
            return Ok((*earlier).clone());
        }

        let GatheredImage { candidate, evidence, verified_bundles } = gather.await?;
        // The votes in the repositories of `names` are read with another memory limit.
        let vote_bytes: usize = verified_bundles.iter().map(|vote| vote.bundle_bytes.len()).sum();
        let size = registry.read_bytes() + vote_bytes;
        lock(&self.tagged_images).insert(key, Arc::new((candidate.clone(), evidence.clone())), size);
        Ok((candidate, evidence))
    }
}
