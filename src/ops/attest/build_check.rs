//! Checks that a pushed image is the result of a build.

use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::{ImageLocation, ImageStore};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::attest::BuildMismatch;
use quorate_storage::layer_cache::LayerCache;
use quorate_storage::layers;
use quorate_types::error::Error;
use quorate_types::oci::{
    Descriptor, ImageConfig, ImageIndex, Manifest, NixSystem, Platform, Reference, Repository, media_type,
};
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::{BuildContent, BuildPredicate};

use crate::ops::compare::{CompareSource, compare_platform_images};

/// The manifest for a system: a child of the index, or the image itself.
pub(in crate::ops) async fn fetch_platform_manifest(
    registry: &Registry,
    image: &Reference,
    raw: &RawManifest,
    system: NixSystem,
) -> Result<(Descriptor, Manifest), Error> {
    let malformed = |error: &dyn std::fmt::Display| {
        Error::invalid_request(format!("`{image}` cannot be attested: {error}"))
    };

    let raw = if media_type::is_index(&raw.media_type) {
        let index = ImageIndex::parse(raw.bytes.clone()).map_err(|error| malformed(&error))?;
        let child = index.child_for_platform(&system.platform()).map_err(|error| malformed(&error))?.digest;
        fetch_required_manifest(registry, &image.repository.at_digest(child)).await?
    } else {
        raw.clone()
    };

    if !media_type::is_manifest(&raw.media_type) {
        return Err(malformed(&format!("it is of type `{}`", raw.media_type)));
    }
    let manifest = Manifest::parse(raw.bytes).map_err(|error| malformed(&error))?;
    Ok((manifest.descriptor(), manifest))
}

/// How the pushed image differs from the build; `None` if they match.
pub(super) async fn compare_build_with_image(
    registry: &Registry,
    repository: &Repository,
    build: &BuildPredicate,
    manifest: &Manifest,
    cache: &LayerCache,
) -> Result<Option<BuildMismatch>, Error> {
    let BuildContent { config_digest, .. } = build.content;
    let new_mismatch = |reason, detail, hint| BuildMismatch {
        reason,
        manifest: manifest.digest(),
        detail,
        hint,
        system: build.system,
        built_image: None,
        comparison: None,
        other_commit: None,
    };
    let differs = |code: BuildMismatchCode, detail| Ok(Some(new_mismatch(code.code(), detail, code.hint())));

    if manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type) {
        return differs(
            BuildMismatchCode::NotAnImage,
            "the manifest is not of an image, but of another artifact".to_owned(),
        );
    }

    if manifest.config.digest != config_digest {
        let pushed_config = manifest.config.digest;
        return differs(
            BuildMismatchCode::ConfigDiffers,
            format!(
                "this build has the configuration digest {config_digest}, the pushed image {pushed_config}"
            ),
        );
    }

    let size = manifest.config.size;
    let Some(bytes) =
        registry.fetch_blob(repository, config_digest, Some(size), ImageConfig::MAX_BYTES).await?
    else {
        return differs(
            BuildMismatchCode::ConfigAbsent,
            format!("the registry does not have the configuration {config_digest}"),
        );
    };
    let config = match ImageConfig::parse(&bytes) {
        Ok(config) => config,
        Err(error) => {
            return differs(
                BuildMismatchCode::ConfigMalformed,
                format!("the configuration {config_digest}: {error}"),
            );
        }
    };

    let platform: Platform = build.system.platform();
    if !config.matches_platform(&platform) {
        let pushed_platform = &config.platform;
        return differs(
            BuildMismatchCode::PlatformDiffers,
            format!("this build is for the platform {platform}, the pushed image for {pushed_platform}"),
        );
    }

    let store = ImageStore::Repository(repository.clone());
    let layer_check = layers::check_layers_with_cache(
        registry,
        &store,
        manifest,
        &config,
        layers::LayerCheckDepth::Bind,
        cache,
    )
    .await?;
    Ok(layer_check
        .into_result()
        .err()
        .map(|unbound| new_mismatch(unbound.reason, unbound.detail, unbound.hint)))
}

/// Adds the report of `compare` to a mismatch, if it is about the content of the image.
pub(super) async fn explain_mismatch(
    registry: &Registry,
    repository: &Repository,
    built: &CompareSource,
    mismatch: &mut BuildMismatch,
) -> Result<(), Error> {
    mismatch.built_image = Some(match built {
        CompareSource::Place(place) => place.to_string(),
        CompareSource::Built(output) => output.to_string(),
    });

    // A job that signs has pushed the result itself, so a build can only cause other layers there. `attest` has no
    // `--store-root`, so its search would tell that build which files this machine has (invariant 10).
    let may_name_any_file =
        matches!(built, CompareSource::Built(output) if output.is_image_json() && !output.is_in_nix_store());
    let has_other_layer = mismatch.reason == BuildMismatchCode::LayerDiffers.code();
    if mismatch.reason == BuildMismatchCode::ConfigDiffers.code() || (has_other_layer && !may_name_any_file) {
        let pushed = CompareSource::Place(ImageLocation::Registry(repository.at_digest(mismatch.manifest)));
        mismatch.comparison =
            Some(compare_platform_images(registry, [&pushed, built], mismatch.system).await?);
    }
    Ok(())
}
