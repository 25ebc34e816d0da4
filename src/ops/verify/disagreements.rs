//! `verify --explain-dissent`: shows how the images of disagreeing builders differ.
//!
//! This does not change the verdict. An image that cannot be read is reported as unknown.

use std::collections::{BTreeMap, BTreeSet};

use quorate_clients::registry::Registry;
use quorate_diagnosis::difference::{BuildDifference, DifferenceCauseCode};
use quorate_image::ImageStore;
use quorate_report::split::{OWN_LAYERS, PlatformDifferences, list_disputing_builders};
use quorate_storage::contents;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, ImageConfig, Manifest, Repository};
use quorate_verify::attestation::StatementClaim;
use quorate_verify::policy::{ImageEvidence, PlatformRow, Policy, Verdict};

use crate::ops::difference::{
    ComparedImage, ImageComparison, LayerLocation, check_stored_layers, unknown_difference,
};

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
    for row in &verdict.platforms {
        let Some(judged) = row.digest.and_then(|digest| JudgedImage::parse(parts, digest)) else { continue };
        let config = judged.config.digest;
        let mut others = collect_differing_results(policy, evidence, verdict, row, config);
        let mut disputing = list_disputing_builders(row);
        if others.is_empty() && disputing.is_empty() {
            continue;
        }

        // Each comparison takes the configuration for the content of the image.
        let layer_fault = judged.find_layer_fault(registry, repository).await;
        disputing.retain(|builder| !others.values().any(|builders| builders.contains(builder)));
        if layer_fault.is_some() && !disputing.is_empty() {
            others.entry(DifferingBuildResult { config, manifest: None }).or_default().extend(disputing);
        }

        let comparisons = verdict.platforms.len() * others.len().min(MAX_COMPARED_PER_PLATFORM);
        for (other, builders) in others.into_iter().take(MAX_COMPARED_PER_PLATFORM) {
            let mut compared = if layer_fault.is_some() && other.config == config {
                ImageComparison::default()
            } else {
                let compared = compare_with_other_result(registry, repository, &judged, other, comparisons);
                compared.await.unwrap_or_else(|error| {
                    let why = describe_failure(&error);
                    ImageComparison::of_unexplained(unknown_difference("the other image", why))
                })
            };
            if let Some(fault) = &layer_fault {
                compared.put_first(fault.clone());
            }

            disagreements.push(PlatformDifferences {
                platform: row.platform.clone(),
                builders: builders.into_iter().map(str::to_owned).collect(),
                ours: config,
                theirs: other.config,
                differences: compared.differences,
                causes: compared.causes,
            });
        }
    }
    disagreements
}

/// The image of one platform, as the verdict has read it.
struct JudgedImage<'a> {
    manifest: Manifest,
    config: ImageConfig,
    config_bytes: &'a [u8],
}

impl<'a> JudgedImage<'a> {
    fn parse(parts: &'a ImageParts, digest: Digest) -> Option<Self> {
        let manifest = Manifest::parse(parts.child_bytes(digest)?.to_vec()).ok()?;
        let config_bytes = parts.child_bytes(manifest.config.digest)?;
        Some(Self { manifest, config: ImageConfig::parse(config_bytes).ok()?, config_bytes })
    }

    /// `None` only if the layers are known to match the configuration.
    async fn find_layer_fault(
        &self,
        registry: &Registry,
        repository: &Repository,
    ) -> Option<BuildDifference> {
        let store = ImageStore::Repository(repository.clone());
        let (cause, ours) = match check_stored_layers(registry, &store, &self.manifest, &self.config).await {
            Ok(mismatch) => mismatch?,
            Err(error) => {
                (DifferenceCauseCode::Unknown, format!("not checked: {}", describe_failure(&error)))
            }
        };
        Some(BuildDifference { cause, at: OWN_LAYERS.to_owned(), ours, theirs: "not compared".to_owned() })
    }
}

fn describe_failure(error: &Error) -> String {
    match error.causes().last() {
        Some(cause) => format!("{error}: {cause}"),
        None => error.to_string(),
    }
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
    judged: &JudgedImage<'_>,
    other: DifferingBuildResult,
    comparisons: usize,
) -> Result<ImageComparison, Error> {
    let store = ImageStore::Repository(repository.clone());
    let layers = || LayerLocation::Store(store.clone());
    let malformed =
        |what| Ok(ImageComparison::of_unexplained(unknown_difference(what, "it is malformed".to_owned())));
    let Some(ours) = ComparedImage::new(Some(judged.manifest.clone()), judged.config_bytes, layers()) else {
        return malformed("the configuration of this image");
    };

    let manifest = match other.manifest {
        Some(digest) => registry.fetch_manifest(&repository.at_digest(digest)).await?,
        None => None,
    };
    let manifest = manifest.and_then(|raw| Manifest::parse(raw.bytes).ok());

    let has_same_config = other.config == ours.config.digest;
    if has_same_config && manifest.is_none() {
        return Ok(ImageComparison::of_equal_images(vec![match other.manifest {
            Some(_) => not_in_registry_difference("manifest", other.manifest),
            None => BuildDifference {
                cause: DifferenceCauseCode::StorePath,
                at: "narHash".to_owned(),
                ours: "the same configuration".to_owned(),
                theirs: "the same configuration".to_owned(),
            },
        }]));
    }

    let config = if has_same_config {
        Some(judged.config_bytes.to_vec())
    } else {
        contents::fetch_config_bytes(registry, &store, other.config).await?
    };
    let Some(config) = config else {
        return Ok(ImageComparison::of_unexplained(not_in_registry_difference(
            "configuration",
            Some(other.config),
        )));
    };

    match ComparedImage::new(manifest, &config, layers()) {
        Some(theirs) => ours.compare_with(registry, &theirs, comparisons).await,
        None => malformed("the other configuration"),
    }
}

fn not_in_registry_difference(what: &str, digest: Option<Digest>) -> BuildDifference {
    let named = digest.map_or_default(|digest| digest.to_string());
    unknown_difference(what, format!("{named} is not in the registry: let the builder push its image"))
}
