//! The configuration of an image that a build has already pushed.

use std::path::Path;

use quorate_clients::registry::{Access, Registry};
use quorate_image::handover::PushedImageId;
use quorate_image::nix::nar::NarHasher;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, ImageIndex, Manifest, NixSystem, Repository, media_type};

/// How to vote without the digest of the configuration. The program cannot see who pushed an image, and `--digests` accepts a
/// copied digest too. So this advice states its condition, and has no digest or command to paste.
pub const PUSHED_BUILD_ADVICE: &str = "only if this job has built and pushed the image, use `attest --digests FILE` instead \
    of `--build-metadata`, with the digest that your tool has reported for its push. Any other builder saves the image of its \
    own build, and uses `--result`";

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

    let text = files::read_text(path).map_err(|error| unusable().caused_by(error))?;
    let (digest, names) = match PushedImageId::parse(&text).map_err(|error| unusable().caused_by(error))? {
        PushedImageId::Config(digest) => return Ok(digest),
        PushedImageId::Manifest(digest, names) => (digest, names),
    };

    let Some(repository) = names.into_iter().find(|name| !released.contains(name)) else {
        return Err(missing_config_digest_error(path));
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

/// The error for a file that only has the digest of a manifest or index in the repository of the release. Docker's `--iidfile`
/// has such a digest with the containerd image store.
pub fn missing_config_digest_error(path: &Path) -> Error {
    Error::invalid_request(format!(
        "`{}` does not contain the digest of the built configuration",
        path.display()
    ))
    .caused_by("it only names the image in the repository of the release, and anyone could read that")
    .hint(PUSHED_BUILD_ADVICE)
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
