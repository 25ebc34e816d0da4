//! Finds out whether a registry removes a tag without its manifest.
//!
//! Some registries delete the manifest instead, with all its tags. The index of a release must not be the test for that.

use quorate_types::oci::{Digest, Reference, Repository, Tag, media_type};
use reqwest::{Method, StatusCode};
use serde_json::json;

use super::{Registry, RegistryError};

impl Registry {
    /// Pushes an empty artifact under a tag, and removes this tag. The tag is derived from `index`, so that the promotions of
    /// two releases do not meet.
    pub(crate) async fn removes_only_tags(
        &self,
        repository: &Repository,
        index: Digest,
    ) -> Result<bool, RegistryError> {
        let Ok(tag) = format!("sha256-{}.probe", index.to_hex()).parse::<Tag>() else { return Ok(false) };
        let by_tag = repository.at_tag(tag.clone());

        // Most registries that cannot remove tags also refuse this for an absent tag. Then nothing is left behind.
        let status = self.send_delete(&by_tag).await?;
        if !status.is_success() && status != StatusCode::NOT_FOUND {
            return Ok(false);
        }

        let manifest = build_probe_manifest(&tag);
        let by_digest = repository.at_digest(Digest::of(&manifest));
        self.push_blob(repository, b"{}".to_vec()).await?;
        self.put_tag(repository, &tag, media_type::MANIFEST, &manifest).await?;
        self.retain_manifest(repository, media_type::MANIFEST, &manifest).await?;

        let is_removed = self.send_delete(&by_tag).await?.is_success() && !self.has_manifest(&by_tag).await?;
        let has_manifest = self.has_manifest(&by_digest).await?;
        self.send_delete(&by_digest).await?;
        Ok(is_removed && has_manifest)
    }

    async fn send_delete(
        &self,
        Reference { repository, target }: &Reference,
    ) -> Result<StatusCode, RegistryError> {
        let host = self.host_for(repository)?;
        let endpoint = format!("manifests/{target}");
        self.with_delete_access(repository, |access| {
            let request = host.new_request(Method::DELETE, repository.path(), &endpoint, access);
            async { Ok(self.send(&host, request?).await?.status) }
        })
        .await
    }
}

fn build_probe_manifest(tag: &Tag) -> Vec<u8> {
    let empty = json!({"mediaType": media_type::EMPTY, "digest": Digest::of(b"{}"), "size": 2});
    let manifest = json!({
        "schemaVersion": 2,
        "mediaType": media_type::MANIFEST,
        "artifactType": "application/vnd.quorate.probe.v1",
        "config": empty,
        "layers": [empty],
        "annotations": {"org.opencontainers.image.title": tag.as_str()},
    });
    manifest.to_string().into_bytes()
}
