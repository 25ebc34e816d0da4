//! `verify --explain-dissent`: shows how the images of disagreeing builders differ.
//!
//! This does not change the verdict. An image that cannot be read is reported as unknown.

use std::collections::{BTreeMap, BTreeSet};

use quorate_clients::registry::Registry;
use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode};
use quorate_image::ImageStore;
use quorate_report::split::PlatformDifferences;
use quorate_storage::contents;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Manifest, Repository};
use quorate_verify::attestation::StatementClaim;
use quorate_verify::policy::{ImageEvidence, PlatformRow, Policy, Verdict};

use crate::ops::difference::{ComparedImage, ImageComparison, LayerLocation, unknown_difference};

const MAX_COMPARED_PER_PLATFORM: usize = 8;

/// The result of a builder that did not get the image in the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct DifferingBuildResult {
    config: Digest,
    /// The manifest that the builder approved, if any.
    manifest: Option<Digest>,
}

/// Compares the images of disagreeing builders, as far as the registry has them.
pub(super) async fn explain_disagreements(
    registry: &Registry,
    repository: &Repository,
    policy: &Policy,
    parts: &ImageParts,
    evidence: &ImageEvidence,
    verdict: &Verdict,
) -> Vec<PlatformDifferences> {
    let mut disagreements = Vec::new();
    let store = ImageStore::Repository(repository.clone());
    for row in &verdict.platforms {
        let ours = row.digest.and_then(|digest| parse_judged_image(parts, digest, &store));
        let Some(ours) = ours else { continue };

        let config = ours.config.digest;
        let others = collect_differing_results(policy, evidence, verdict, row, config);
        let comparisons = verdict.platforms.len() * others.len().min(MAX_COMPARED_PER_PLATFORM);
        for (other, builders) in others.into_iter().take(MAX_COMPARED_PER_PLATFORM) {
            let compared = compare_with_other_result(registry, repository, &ours, other, comparisons).await;
            let ImageComparison { differences, causes, .. } = compared.unwrap_or_else(|error| {
                let why = error.causes().into_iter().next_back().unwrap_or_default();
                ImageComparison::of_unexplained(unknown_difference(
                    "the other image",
                    format!("{error}: {why}"),
                ))
            });

            let platform = row.platform.clone();
            let builders = builders.into_iter().map(str::to_owned).collect();
            disagreements.push(PlatformDifferences {
                platform,
                builders,
                ours: config,
                theirs: other.config,
                differences,
                causes,
            });
        }
    }
    disagreements
}

fn parse_judged_image(parts: &ImageParts, digest: Digest, store: &ImageStore) -> Option<ComparedImage> {
    let manifest = Manifest::parse(parts.child_bytes(digest)?.to_vec()).ok()?;
    let config = parts.child_bytes(manifest.config.digest)?;
    ComparedImage::new(Some(manifest.clone()), config, LayerLocation::Store(store.clone()))
}

/// The differing results for one platform, each with its builders.
fn collect_differing_results<'a>(
    policy: &'a Policy,
    evidence: &ImageEvidence,
    verdict: &Verdict,
    row: &PlatformRow,
    config: Digest,
) -> BTreeMap<DifferingBuildResult, BTreeSet<&'a str>> {
    let mut results: BTreeMap<DifferingBuildResult, BTreeSet<&str>> = BTreeMap::new();
    for attestation in &evidence.attestations {
        let statement = attestation.statement();
        let is_same_release = verdict.group.as_ref().is_some_and(|group| group.is_same_release(statement));
        let Some(builder) = policy.find_builder(attestation.signer()) else { continue };
        if !is_same_release || Some(statement.build.system) != row.system {
            continue;
        }

        let their_config = statement.build.content.config_digest;
        let approved_manifest = (statement.claim == StatementClaim::Build).then_some(statement.subject);
        let differing_manifest = approved_manifest.filter(|manifest| Some(*manifest) != row.digest);
        let counted_cell =
            row.cells.iter().find(|cell| cell.status == quorate_verify::policy::VoteStatus::Counted);
        let has_other_nar_hash = counted_cell
            .and_then(|cell| cell.content)
            .is_some_and(|content| content.nar_hash != statement.build.content.nar_hash);

        if their_config != config || differing_manifest.is_some() || has_other_nar_hash {
            results
                .entry(DifferingBuildResult { config: their_config, manifest: differing_manifest })
                .or_default()
                .insert(&builder.name);
        }
    }
    results
}

async fn compare_with_other_result(
    registry: &Registry,
    repository: &Repository,
    ours: &ComparedImage,
    other: DifferingBuildResult,
    comparisons: usize,
) -> Result<ImageComparison, Error> {
    let manifest = match other.manifest {
        Some(digest) => registry.fetch_manifest(&repository.at_digest(digest)).await?,
        None => None,
    };
    let manifest = manifest.and_then(|raw| Manifest::parse(raw.bytes).ok());

    if other.config == ours.config.digest {
        return Ok(ImageComparison::of_equal_images(match &manifest {
            Some(theirs) => ours.compare_manifests(theirs),
            None if other.manifest.is_some() => vec![not_in_registry_difference("manifest", other.manifest)],
            None => vec![BuildDifference {
                cause: DifferenceCauseCode::StorePath,
                at: "narHash".to_owned(),
                ours: "the same configuration".to_owned(),
                theirs: "the same configuration".to_owned(),
            }],
        }));
    }

    let store = ImageStore::Repository(repository.clone());
    let Some(config) = contents::fetch_config_bytes(registry, &store, other.config).await? else {
        return Ok(ImageComparison::of_unexplained(not_in_registry_difference(
            "configuration",
            Some(other.config),
        )));
    };

    match ComparedImage::new(manifest, &config, LayerLocation::Store(store)) {
        Some(theirs) => ours.compare_with(registry, &theirs, comparisons).await,
        None => Ok(ImageComparison::of_unexplained(unknown_difference(
            "the other configuration",
            "it is malformed".to_owned(),
        ))),
    }
}

fn not_in_registry_difference(what: &str, digest: Option<Digest>) -> BuildDifference {
    let named = digest.map(|digest| digest.to_string()).unwrap_or_default();
    unknown_difference(what, format!("{named} is not in the registry: let the builder push its image"))
}
