//! The reads that precede the vote for one platform.

use futures_util::future::join;
use quorate_clients::registry::{CollectedBundles, Registry};
use quorate_report::attest::BuildMismatch;
use quorate_storage::layer_cache::LayerCache;
use quorate_types::error::Error;
use quorate_types::oci::Manifest;
use quorate_verify::attestation::BuildPredicate;

use super::attached_votes::{fetch_attached_votes, limit_wait_for_votes};
use super::build_check::compare_build_with_image;
use super::request::VoteRequest;

pub(super) struct ComparedImage {
    pub(super) mismatch: Result<Option<BuildMismatch>, Error>,
    /// The votes on the image, and the warnings for its first bundle.
    pub(super) attached_votes: Result<(CollectedBundles, Vec<String>), Error>,
}

impl ComparedImage {
    /// Compares a build with the pushed image, and reads the votes on that image.
    pub(super) async fn read(
        registry: &Registry,
        request: &VoteRequest,
        build: &BuildPredicate,
        manifest: &Manifest,
    ) -> Self {
        let cache = if request.options.use_layer_cache { LayerCache::open() } else { LayerCache::default() };
        let vote_reader = &limit_wait_for_votes(registry, request);
        let (mismatch, attached_votes) = join(
            compare_build_with_image(registry, &request.image.repository, build, manifest, &cache),
            Box::pin(fetch_attached_votes(
                vote_reader,
                &request.vote_repository,
                manifest.digest(),
                &request.slot,
            )),
        )
        .await;
        Self { mismatch, attached_votes }
    }
}
