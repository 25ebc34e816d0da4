//! `verify`: judges an image as a cluster does, without trust in the registry or the tag.

mod disagreements;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join;
use futures_util::stream::{self, StreamExt as _};
use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::place::{ImageSelector, LayoutReference};
use quorate_image::{ImageLocation, ImageStore};
use quorate_report::verdict::{VerdictNoteCode, VerifiedImage};
use quorate_storage::images::{self, missing_image_error};
use quorate_system::clock;
use quorate_system::files::BundleFiles;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pack::{ImageParts, PackError};
use quorate_types::oci::{Digest, Platform, Reference, Repository, TagOrDigest};
use quorate_types::printed_command::PrintedCommand;
use quorate_types::reason::Reason;
use quorate_verify::attestation::{CommitHash, NamedTrusts};
use quorate_verify::offline;
use quorate_verify::policy::{Policy, ReleaseExpectations, RequiredQuorum, VerdictPurpose, decide};

use self::disagreements::explain_disagreements;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::{
    locate_manifest, read_parts_without_votes, resolve_current_digest, verify_image_parts,
};
use quorate_judge::log_check::{RegistryLogSource, check_release_logs};
use quorate_judge::requirements::{build_requirements, refuse_quorum_below_policy};
use quorate_judge::shared_checks::RunLogCache;

/// The check of one image, by `verify`, `audit` or the library.
pub(crate) struct CheckRequest {
    pub(crate) image: ImageName,
    pub(crate) source: VerifySource,
    /// Only read if the source is the registry.
    pub(crate) further_vote_repositories: Vec<Repository>,
    pub(crate) further_vote_files: BundleFiles,
    /// If empty, all platforms need the quorum.
    pub(crate) only_platforms: BTreeSet<Platform>,
    pub(crate) raised_quorum: Option<RequiredQuorum>,
    pub(crate) expected_commit: Option<CommitHash>,
    pub(crate) explain_dissent: bool,
}

impl CheckRequest {
    /// Checks an image in its registry, with no requirements but those of the policy.
    pub(crate) fn new(image: ImageName) -> Self {
        Self {
            image,
            source: VerifySource::Registry,
            further_vote_repositories: Vec::new(),
            further_vote_files: BundleFiles::default(),
            only_platforms: BTreeSet::new(),
            raised_quorum: None,
            expected_commit: None,
            explain_dissent: false,
        }
    }
}

/// Where an image and its votes are read.
#[derive(Debug, Clone)]
pub(crate) enum VerifySource {
    /// The registry, with everything that is attached to the image.
    Registry,
    /// Only the offline bundle that is attached to the image.
    AttachedPack,
    /// Only an offline bundle that the caller has read. No network is used.
    Pack(ImageParts),
    /// An OCI image layout on disk, which has no votes. No network is used.
    Layout(PathBuf),
}

const MAX_CONCURRENT_IMAGES: usize = 8;

/// The first attempt to judge one of several images.
enum SharedMemoryAttempt {
    Done(Result<VerifiedImage, Error>),
    /// The image needs more than its share of the memory, so it is judged again on its own.
    OverMemoryShare(CheckRequest),
}

/// Judges several images, each for no longer than `image_timeout`. The results are in the order of the requests,
/// and a failed request returns its own error.
pub(crate) async fn check_images(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    checks: Vec<Result<CheckRequest, Error>>,
    image_timeout: Duration,
) -> Vec<Result<VerifiedImage, Error>> {
    let concurrent = MAX_CONCURRENT_IMAGES.min(checks.len());
    let logs = RunLogCache::default();
    let client_with_share = |share_count| {
        registry.with_deadline(image_timeout.min(registry.time_left())).with_memory_share(share_count)
    };

    let attempts = checks.into_iter().map(|check| async {
        let check = match check {
            Ok(check) => check,
            Err(error) => return SharedMemoryAttempt::Done(Err(error)),
        };

        let client = client_with_share(concurrent);
        let result = verify_image(&client, policy, trusts, &check, &logs).await;
        if client.is_over_memory_limit() && concurrent > 1 {
            SharedMemoryAttempt::OverMemoryShare(check)
        } else {
            SharedMemoryAttempt::Done(result)
        }
    });
    let attempts: Vec<_> = stream::iter(attempts).buffered(MAX_CONCURRENT_IMAGES).collect().await;

    let mut results = Vec::with_capacity(attempts.len());
    for result in attempts {
        results.push(match result {
            SharedMemoryAttempt::Done(result) => result,
            SharedMemoryAttempt::OverMemoryShare(check) => {
                // Now it runs alone, with all the memory.
                verify_image(&client_with_share(1), policy, trusts, &check, &logs).await
            }
        });
    }
    results
}

/// Judges an image with release logs that may have been read already. If the tag has moved in the
/// meantime, the image is judged again.
pub(crate) async fn verify_image(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &CheckRequest,
    logs: &RunLogCache,
) -> Result<VerifiedImage, Error> {
    let verified = verify_once(registry, policy, trusts, request, logs).await?;
    let is_outdated = verified.verdict.refusals.iter().any(|refusal| refusal.reason == Reason::TagOutdated);
    if is_outdated
        && resolve_current_digest(registry, &request.image.reference).await? != Some(verified.verdict.digest)
    {
        return verify_once(registry, policy, trusts, request, logs).await;
    }
    Ok(verified)
}

async fn verify_once(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &CheckRequest,
    logs: &RunLogCache,
) -> Result<VerifiedImage, Error> {
    policy.check_trusts(trusts)?;

    let image = &request.image.reference;
    let repository = &image.repository;
    let expected = build_requirements(
        policy,
        repository,
        request.raised_quorum.as_ref(),
        request.expected_commit.clone(),
        VerdictPurpose::Verify,
    )?;
    let expected = ReleaseExpectations { platforms: request.only_platforms.clone(), ..expected }
        .with_tag_of(&request.image);

    let context = &JudgingContext::new(
        registry,
        policy,
        trusts,
        &request.further_vote_repositories,
        VotePurpose::Check,
    );
    let log_source = RegistryLogSource { context, logs: logs.clone() };
    // If the origin replaces a mirror, the votes come from there too.
    let mut supplier = context.clone();
    let (mut parts, mut skipped, mut notes) = match &request.source {
        VerifySource::Registry => {
            let fetched = async {
                let (client, raw) = locate_manifest(registry, image).await?;
                supplier = context.with_client(client);
                supplier.fetch_image_parts(repository.into(), raw).await
            };
            let (fetched, ()) = join(fetched, log_source.prefetch_logs(policy, repository)).await;
            let (parts, skipped) = fetched?;
            (parts, skipped, Vec::new())
        }
        VerifySource::AttachedPack => (
            fetch_attached_offline_bundle(registry, image).await?,
            Vec::new(),
            vec![VerdictNoteCode::PackAlone],
        ),
        VerifySource::Pack(parts) => {
            (check_offline_bundle_image(parts.clone(), image)?, Vec::new(), vec![VerdictNoteCode::PackAlone])
        }
        VerifySource::Layout(path) => {
            let raw = find_manifest_in_layout(registry, path, image).await?;
            let store = ImageStore::Layout(path.clone());
            let parts = read_parts_without_votes(registry, &store, repository, raw, policy).await?;
            (parts, Vec::new(), vec![VerdictNoteCode::FilesAlone])
        }
    };
    if !request.only_platforms.is_empty() {
        notes.push(VerdictNoteCode::SomePlatforms);
    }

    for bundle in &request.further_vote_files.bundles {
        parts.add_bundle(bundle.clone());
    }
    skipped.extend(request.further_vote_files.skipped.iter().cloned());

    let tag = expected.tag.clone();
    let (gathered, log_check) = if matches!(request.source, VerifySource::Pack(_) | VerifySource::Layout(_)) {
        let (gathered, logs) = offline::judge_offline(offline::OfflineRequest {
            repository,
            parts: &parts,
            skipped,
            policy,
            trusts,
            expected: &expected,
            now: clock::now(),
        })?;
        refuse_quorum_below_policy(policy, repository, &expected, &logs.verdict)?;
        (gathered, logs)
    } else {
        let (gathered, verdict) = if matches!(request.source, VerifySource::Registry) {
            let judged = supplier
                .judge_parts(repository.into(), &mut parts, &skipped, BTreeMap::new(), &expected)
                .await?;
            if judged.is_approved_without_origin() {
                notes.push(VerdictNoteCode::OriginUnread);
            }
            (judged.gathered, judged.verdict)
        } else {
            let gathered = verify_image_parts(repository, &parts, skipped, policy, trusts);
            let verdict = decide(policy, &gathered.candidate, &gathered.evidence, clock::now(), &expected);
            (gathered, verdict)
        };

        refuse_quorum_below_policy(policy, repository, &expected, &verdict)?;
        (gathered, Box::pin(check_release_logs(&log_source, policy, tag.as_ref(), verdict)).await?)
    };

    let split = if request.explain_dissent {
        let evidence = &gathered.evidence;
        let verdict = &log_check.verdict;
        Some(Box::pin(explain_disagreements(registry, repository, policy, &parts, evidence, verdict)).await)
    } else {
        None
    };
    Ok(VerifiedImage { tag, split, ..VerifiedImage::new(policy, &gathered.candidate, log_check, notes) })
}

async fn find_manifest_in_layout(
    registry: &Registry,
    path: &Path,
    image: &Reference,
) -> Result<RawManifest, Error> {
    let require = |entry| async move {
        let location = ImageLocation::Layout(LayoutReference { path: path.to_owned(), entry });
        images::require_manifest_at(registry, &location).await
    };

    match &image.target {
        TagOrDigest::Digest(digest) => require(ImageSelector::Digest(*digest)).await,
        // Some tools write the whole reference, others only the tag.
        TagOrDigest::Tag(tag) => match require(ImageSelector::Called(image.to_string())).await {
            Ok(raw) => Ok(raw),
            Err(_) => require(ImageSelector::Named(tag.clone())).await,
        },
    }
}

/// The offline bundle that is attached to an image.
async fn fetch_attached_offline_bundle(registry: &Registry, image: &Reference) -> Result<ImageParts, Error> {
    let digest = match &image.target {
        TagOrDigest::Digest(digest) => *digest,
        TagOrDigest::Tag(_) => {
            registry.fetch_manifest(image).await?.ok_or_else(|| missing_image_error(image))?.digest
        }
    };

    let image = image.repository.at_digest(digest);
    let attach = || PrintedCommand::new("pack", &image).with_switch("--attach");
    let bytes = registry.fetch_pack(&image.repository, digest).await?.ok_or_else(|| {
        Error::invalid_request(format!("no offline bundle is attached to `{image}`"))
            .hint_with_command("verify without `--votes-in offline-bundle`, or attach one:\n", attach())
    })?;

    let unusable = |error: PackError| {
        let reason = error.reason();
        Error::undecided(format!("the offline bundle attached to `{image}` cannot be used ({reason})"))
            .caused_by(error)
            .hint_with_command("verify without `--votes-in offline-bundle`, or attach a new one:\n", attach())
    };
    let parts = ImageParts::from_offline_bundle(bytes).map_err(unusable)?;
    let bundle_digest = parts.digest();
    if bundle_digest == digest { Ok(parts) } else { Err(unusable(PackError::OtherImage(bundle_digest))) }
}

/// Checks that an offline bundle is of the requested image.
fn check_offline_bundle_image(parts: ImageParts, image: &Reference) -> Result<ImageParts, Error> {
    let bundle_digest: Digest = parts.digest();
    let bundle_image = image.repository.at_digest(bundle_digest);
    match &image.target {
        TagOrDigest::Digest(digest) if *digest == bundle_digest => Ok(parts),
        TagOrDigest::Digest(_) => Err(Error::invalid_request(format!(
            "the offline bundle is of `{bundle_image}`, not of `{image}`"
        ))
        .hint("name the image of the offline bundle, or use the offline bundle of the image")),
        TagOrDigest::Tag(tag) => {
            Err(Error::invalid_request(format!("the tag `{tag}` cannot be resolved without a network"))
                .hint(format!("use the digest: the offline bundle is of `{bundle_image}`")))
        }
    }
}
