//! The results of checks that many verdicts of one run need, under one policy.

use std::sync::Mutex;

use quorate_system::recently_used::RecentlyUsed;
use quorate_system::sync::lock;
use quorate_types::oci::Digest;
use quorate_verify::attestation::BundleRejection;

use super::image_parts::AnyAttestation;
use super::log_check::RunLogCache;

/// After this many bytes of other bundles were used, a bundle may be verified again.
const GENERATION_BYTES: usize = 4 << 20;

type BundleResult = Result<AnyAttestation, Box<BundleRejection>>;

/// Verified bundles and release logs. They are only valid for the policy and the trusted roots that they were checked with.
pub(crate) struct SharedChecks {
    bundles: Mutex<RecentlyUsed<Digest, BundleResult>>,
    pub(crate) logs: RunLogCache,
}

impl SharedChecks {
    pub(crate) fn new() -> Self {
        Self { bundles: Mutex::new(RecentlyUsed::new(GENERATION_BYTES)), logs: RunLogCache::default() }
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
}
