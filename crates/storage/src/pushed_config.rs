//! The configuration of an image that a build has already pushed.

use std::path::Path;

use quorate_clients::registry::{Access, Registry};
use quorate_image::handover::PushedImageId;
use quorate_image::nix::nar::NarHasher;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, ImageIndex, Manifest, NixSystem, Repository, media_type};

/// The digest of the configuration, from a file that the build created.
///
/// If the file only names the image, the configuration is read from the repository to which the build pushed.
/// It is never read from the `released` repositories. Otherwise anyone could vote for a release without
/// building it.
///
/// # Errors
/// When the file cannot be used, or names no other repository that has the image.
pub async fn fetch_pushed_config_digest(
    registry: &Registry,
    path: &Path,
    system: NixSystem,
    released: &[Repository],
) -> Result<Digest, Error> {
    let shown_path = path.display();
    let unusable = || Error::invalid_request(format!("`{shown_path}` cannot be used"));

    let bytes = files::read_file(path).map_err(|error| unusable().caused_by(error))?;
    let (digest, names) = match PushedImageId::parse(bytes).map_err(|error| unusable().caused_by(error))? {
        PushedImageId::Config(digest) => return Ok(digest),
        PushedImageId::Manifest(digest, names) => (digest, names),
    };

    let Some(repository) = names.into_iter().find(|name| !released.contains(name)) else {
        return Err(Error::invalid_request(format!(
            "`{shown_path}` does not contain the digest of the built configuration"
        ))
        .caused_by("it only names the image in the repository of the release, and anyone could read that")
        .hint("build with `--provenance=false`, for one platform, or push to a repository of your own"));
    };

    registry.announce_access(&repository, Access::Pull)?;
    let absent = || {
        Error::invalid_request(format!("`{repository}` does not have {digest}, which `{shown_path}` names"))
    };
    let raw = registry.fetch_manifest(&repository.at_digest(digest)).await?.ok_or_else(absent)?;

    let raw = if media_type::is_index(&raw.media_type) {
        let index = ImageIndex::parse(raw.bytes).map_err(|error| unusable().caused_by(error))?;
        let child =
            index.child_for_platform(&system.platform()).map_err(|error| unusable().caused_by(error))?.digest;
        registry.fetch_manifest(&repository.at_digest(child)).await?.ok_or_else(absent)?
    } else {
        raw
    };

    let manifest = Manifest::parse(raw.bytes).map_err(|error| unusable().caused_by(error))?;
    Ok(manifest.config.digest)
}

/// The narHash of a file that contains only the digest of the configuration, as `--iidfile` writes it.
pub fn hash_image_id(config_digest: Digest) -> NarHash {
    let id = config_digest.to_string();
    let mut hasher = NarHasher::default();
    hasher.begin_file(false, id.len() as u64);
    hasher.add_content(id.as_bytes());
    hasher.end_file(id.len() as u64);
    hasher.finish()
}
