//! Removes tags (distribution-spec, "Deleting Tags").

use quorate_types::limits::MAX_MANIFEST_BYTES;
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use reqwest::Method;
use tokio::sync::OnceCell;

use super::Registry;
use super::error::{ErrorResponse, RegistryError};
use super::error_document::means_unknown_object;
use super::host::Access;
use super::transport::RegistryRequest;
use super::untag_probe::SafeTagRemoval;

/// The result of removing a tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UntagResult {
    /// The tag was removed. Its manifest still exists.
    Done,
    /// The tag did not exist.
    Absent,
    /// The tag names another manifest, and was not removed.
    Elsewhere(Digest),
    /// The registry cannot remove only a tag, or does not allow it. The tag and its manifest stay.
    Cannot(ErrorResponse),
}

/// Why a tag or manifest was not removed.
pub(super) enum RemovalFailure {
    /// Another attempt would have the same result.
    Impossible(ErrorResponse),
    Undecided(Box<RegistryError>),
}

impl RemovalFailure {
    /// The registry has confirmed a deletion, and has done something else.
    pub(super) fn after_success(effect: &str) -> Self {
        Self::Impossible(ErrorResponse { status: 202, text: effect.to_owned() })
    }

    fn into_reply(self) -> Result<ErrorResponse, RegistryError> {
        match self {
            Self::Impossible(reply) => Ok(reply),
            Self::Undecided(error) => Err(*error),
        }
    }
}

impl From<RegistryError> for RemovalFailure {
    /// Registries that cannot remove a tag return different statuses:
    ///
    /// - distribution 2.8, GHCR and ACR return 405, and ECR 404 (<https://github.com/fluxcd/pkg/issues/328>,
    ///   <https://github.com/opencontainers/oci-conformance>).
    /// - Harbor returns 400 (<https://github.com/goharbor/harbor/blob/0063430f6d8b/src/server/registry/manifest.go>).
    fn from(error: RegistryError) -> Self {
        match error {
            RegistryError::Refused { reply, .. }
            | RegistryError::Denied { reply, .. }
            | RegistryError::Server { reply: reply @ ErrorResponse { status: 501, .. }, .. } => {
                Self::Impossible(reply)
            }
            error => Self::Undecided(Box::new(error)),
        }
    }
}

/// Removes tags of one repository. One probe serves all of them.
pub struct TagRemover<'a> {
    registry: &'a Registry,
    repository: &'a Repository,
    probe: OnceCell<Result<SafeTagRemoval, ErrorResponse>>,
}

impl<'a> TagRemover<'a> {
    pub fn new(registry: &'a Registry, repository: &'a Repository) -> Self {
        Self { registry, repository, probe: OnceCell::new() }
    }

    pub(super) fn repository(&self) -> &Repository {
        self.repository
    }

    /// Removes a tag if it names `digest`, and if the manifest is known to stay.
    pub(super) async fn untag(&self, tag: &Tag, digest: Digest) -> Result<UntagResult, RegistryError> {
        let Self { registry, repository, .. } = *self;
        let probe = async || match Box::pin(registry.probe_tag_removal(repository)).await {
            Ok(proof) => Ok(Ok(proof)),
            Err(failure) => failure.into_reply().map(Err),
        };
        match self.probe.get_or_try_init(probe).await? {
            Ok(proof) => match Box::pin(registry.remove_tag(proof, tag, digest)).await {
                Ok(result) => Ok(result),
                Err(failure) => failure.into_reply().map(UntagResult::Cannot),
            },
            Err(reply) => Ok(UntagResult::Cannot(reply.clone())),
        }
    }
}

impl Registry {
    async fn remove_tag(
        &self,
        proof: &SafeTagRemoval,
        tag: &Tag,
        digest: Digest,
    ) -> Result<UntagResult, RemovalFailure> {
        let repository = proof.repository();
        let reference = repository.at_tag(tag.clone());
        let manifest = match self.fetch_manifest_up_to(&reference, MAX_MANIFEST_BYTES, true).await? {
            None => return Ok(UntagResult::Absent),
            Some(moved) if moved.digest != digest => return Ok(UntagResult::Elsewhere(moved.digest)),
            Some(tagged) => tagged.into_manifest()?,
        };

        // The manifest of the probe was also pushed by digest.
        self.retain_manifest(repository, &manifest.media_type, &manifest.bytes).await?;
        self.delete_and_confirm(&reference).await?;
        Ok(UntagResult::Done)
    }

    pub(super) async fn delete_and_confirm(&self, reference: &Reference) -> Result<(), RemovalFailure> {
        self.send_deletion(reference).await?;
        if self.has_manifest(reference).await? {
            return Err(RemovalFailure::after_success("it ignores deletions"));
        }
        Ok(())
    }

    /// Succeeds if the registry confirms the deletion, or states that it has no such manifest.
    pub(super) async fn send_deletion(&self, reference: &Reference) -> Result<(), RegistryError> {
        let host = self.host_for(&reference.repository)?;
        let path = reference.repository.path();

        let send = async |access| {
            let request =
                host.new_request(Method::DELETE, path, &format!("manifests/{}", reference.target), access)?;
            let request_line = request.request_line(&host);
            let response = self.send(&host, RegistryRequest { may_retry: true, ..request }).await?;

            let is_absent = response.status == 404 && response.error_codes().iter().any(means_unknown_object);
            if response.status.is_success() || is_absent {
                return Ok(());
            }
            Err(self.error_for_response(&host, path, request_line, &response).await)
        };

        match send(Access::Delete).await {
            // Quay's token service does not know `delete`
            // (<https://github.com/quay/quay/blob/0488c73d82ef/endpoints/v2/v2auth.py>). There, push access is enough
            // to remove a tag (<https://github.com/quay/quay/pull/3128>).
            Err(RegistryError::Refused { asked, .. }) if !asked.url.contains(&format!("/v2/{path}/")) => {
                host.drop_delete_access(path);
                send(Access::Push).await
            }
            done => done,
        }
    }
}
