//! The released signatures of `ops::verify`.

use std::collections::BTreeSet;

use quorate_clients::registry::Registry;
use quorate_judge::shared_checks::RunLogCache;
use quorate_report::verdict::VerifiedImage;
use quorate_system::files::BundleFiles;
use quorate_types::error::Error;
use quorate_types::oci::{Platform, Reference, Repository};
use quorate_verify::attestation::{CommitHash, NamedTrusts};
use quorate_verify::policy::{Policy, RequiredQuorum};

use crate::ops::verify::{CheckRequest, VerifySource, check_images, verify_image};

/// An image to verify.
#[derive(Debug)]
pub struct VerifyRequest {
    /// The image. A tag is resolved once.
    pub image: Reference,
    /// Where the image and its votes are read.
    pub source: VerifySource,
    /// Further repositories with votes, used only if the source is the registry.
    pub evidence_from: Vec<Repository>,
    /// Bundles from files, judged in addition to those of the source.
    pub bundles: BundleFiles,
    /// The only platforms that need the quorum. If empty, all platforms need it.
    pub platforms: BTreeSet<Platform>,
    /// Stricter requirements than those of the policy.
    pub raised: Option<RequiredQuorum>,
    /// The commit that the image must be built from.
    pub commit: Option<CommitHash>,
    /// Whether to compare the images of disagreeing builders.
    pub explain: bool,
}

impl From<&VerifyRequest> for CheckRequest {
    fn from(request: &VerifyRequest) -> Self {
        Self {
            image: request.image.clone().into(),
            source: request.source.clone(),
            further_vote_repositories: request.evidence_from.clone(),
            further_vote_files: request.bundles.clone(),
            only_platforms: request.platforms.clone(),
            raised_quorum: request.raised.clone(),
            expected_commit: request.commit.clone(),
            explain_dissent: request.explain,
        }
    }
}

/// Judges an image.
///
/// # Errors
/// If nothing could be decided. A refusal is a verdict, not an error.
pub async fn run(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &VerifyRequest,
) -> Result<VerifiedImage, Error> {
    verify_image(registry, policy, trusts, &request.into(), &RunLogCache::default()).await
}

/// Judges several images, each for no longer than `image_timeout`. The results are in the order of the requests,
/// and a failed request returns its own error.
pub async fn verify_images(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    requests: Vec<Result<VerifyRequest, Error>>,
    image_timeout: std::time::Duration,
) -> Vec<Result<VerifiedImage, Error>> {
    let checks = requests.into_iter().map(|request| Ok(CheckRequest::from(&request?)));
    check_images(registry, policy, trusts, checks.collect(), image_timeout).await
}
