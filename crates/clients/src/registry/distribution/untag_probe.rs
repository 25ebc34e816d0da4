//! Finds out whether a registry removes a tag without its manifest.
//!
//! Some registries delete the manifest instead, as zot did before 2.1.2 (<https://github.com/project-zot/zot/pull/2626>).
//! The probe uses an empty artifact, so that it cannot delete a release.

use futures_util::future::join_all;
use quorate_types::oci::annotation;
use quorate_types::oci::{Digest, Reference, Repository, Tag, media_type};
use ring::rand::{SystemRandom, generate};
use serde_json::json;

use super::deletion::RemovalFailure;
use super::tag_requests::{SeenTag, TagPutError, TagPutRequest};
use crate::registry::{ErrorResponse, Registry, RegistryError};

const PROBE_TAG_SUFFIX: &str = ".probe";

/// The proof that a repository keeps a manifest if its tag is removed.
pub(in crate::registry) struct SafeTagRemoval(Repository);

impl SafeTagRemoval {
    pub(in crate::registry) fn repository(&self) -> &Repository {
        &self.0
    }
}

impl Registry {
    /// Tags an empty artifact, and removes this tag. If the registry cannot delete it again, at most one such tag stays.
    pub(super) async fn probe_tag_removal(
        &self,
        repository: &Repository,
    ) -> Result<SafeTagRemoval, RemovalFailure> {
        let tag = draw_probe_tag()?;
        let manifest = build_probe_manifest(&tag);
        let by_tag = repository.at_tag(tag.clone());
        let by_digest = repository.at_digest(Digest::of(&manifest));

        // Most registries that cannot remove tags also refuse this for an absent tag. Then nothing is written.
        self.send_deletion(&by_tag).await?;

        self.push_blob(repository, b"{}".to_vec()).await?;
        self.push_manifest(repository, media_type::MANIFEST, &manifest).await?;
        match self.delete_and_confirm(&by_digest).await {
            Ok(()) => {}
            // A registry can be set to delete only tags. Quay always does so, and returns 404 for a manifest without one.
            Err(RemovalFailure::Impossible(ErrorResponse { status: 404 | 405, .. })) => {
                if let Some(earlier) = self.list_probes(repository).await.first() {
                    self.delete_and_confirm(earlier).await?;
                }
            }
            Err(failure) => return Err(failure),
        }

        self.push_manifest(repository, media_type::MANIFEST, &manifest).await?;
        let has_manifest = async {
            let write = TagPutRequest {
                repository,
                tag: &tag,
                seen: SeenTag::Unread,
                media_type: media_type::MANIFEST,
                bytes: &manifest,
            };
            self.put_tag(write).await.map_err(TagPutError::into_failure)?;
            self.delete_and_confirm(&by_tag).await?;
            Ok::<_, RemovalFailure>(self.has_manifest(&by_digest).await?)
        };
        let has_manifest = has_manifest.await;
        // This also removes the tag, if it is left. A failure does not change what the probe has shown.
        let _ = self.send_deletion(&by_digest).await;

        if !has_manifest? {
            return Err(RemovalFailure::after_success("it deletes the image with its tag"));
        }
        self.remove_earlier_probes(repository).await;
        Ok(SafeTagRemoval(repository.clone()))
    }

    /// A killed job can leave its tag. A probe that still runs only checks that its tag is gone, so it is not disturbed.
    async fn remove_earlier_probes(&self, repository: &Repository) {
        let probes = self.list_probes(repository).await;
        join_all(probes.iter().map(|probe| self.send_deletion(probe))).await;
    }

    /// The tags of other probes, as far as the registry lists them.
    async fn list_probes(&self, repository: &Repository) -> Vec<Reference> {
        let Ok(Some(tags)) = self.list_tags(repository).await else { return Vec::new() };
        tags.into_iter().filter(is_probe_tag).map(|tag| repository.at_tag(tag)).collect()
    }
}

fn is_probe_tag(tag: &Tag) -> bool {
    tag.as_str().starts_with("sha256-") && tag.as_str().ends_with(PROBE_TAG_SUFFIX)
}

/// The tag is random. If two jobs shared it, one could take the manifest of the other for its own.
fn draw_probe_tag() -> Result<Tag, RegistryError> {
    let no_tag = || RegistryError::Setup("the system's random source failed".to_owned());
    let random: [u8; 32] = generate(&SystemRandom::new()).map_err(|_| no_tag())?.expose();
    format!("sha256-{}{PROBE_TAG_SUFFIX}", Digest::of(&random).to_hex()).parse().map_err(|_| no_tag())
}

fn build_probe_manifest(tag: &Tag) -> Vec<u8> {
    let empty = json!({"mediaType": media_type::EMPTY, "digest": Digest::of(b"{}"), "size": 2});
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": media_type::MANIFEST,
        "artifactType": "application/vnd.quorate.probe.v1",
        "config": empty,
        "layers": [empty],
        "annotations": {annotation::TITLE: tag.as_str()},
    });
    manifest.to_string().into_bytes()
}
