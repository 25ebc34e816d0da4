//! Deletes a tag or a manifest (distribution-spec, "Deleting Tags", "Deleting Manifests").

use quorate_types::oci::Reference;
use reqwest::Method;

use crate::registry::Registry;
use crate::registry::error::{ErrorResponse, RegistryError};
use crate::registry::transport::error_document::means_unknown_object;
use crate::registry::transport::host::Access;
use crate::registry::transport::request::RegistryRequest;

/// Why a tag or manifest was not removed.
pub(in crate::registry) enum RemovalFailure {
    /// Another attempt would have the same result.
    Impossible(ErrorResponse),
    Undecided(Box<RegistryError>),
}

impl RemovalFailure {
    /// The registry has confirmed a deletion, and has done something else.
    pub(super) fn after_success(effect: &str) -> Self {
        Self::Impossible(ErrorResponse::without_codes(202, effect))
    }

    pub(super) fn into_reply(self) -> Result<ErrorResponse, RegistryError> {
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

impl Registry {
    pub(super) async fn delete_and_confirm(&self, reference: &Reference) -> Result<(), RemovalFailure> {
        let status = self.send_deletion(reference).await?;
        if self.has_manifest(reference).await? {
            return Err(RemovalFailure::Impossible(ErrorResponse::without_codes(
                status,
                "it ignores deletions".to_owned(),
            )));
        }
        Ok(())
    }

    /// Returns the status if the registry confirms the deletion, or states that it has no such manifest.
    pub(super) async fn send_deletion(&self, reference: &Reference) -> Result<u16, RegistryError> {
        let host = self.host_for(&reference.repository)?;
        let path = reference.repository.path();

        let send = async |access| {
            let request =
                host.new_request(Method::DELETE, path, &format!("manifests/{}", reference.target), access)?;
            let request_line = request.request_line(&host);
            let response = self.send(&host, RegistryRequest { may_retry: true, ..request }).await?;

            let is_absent = response.status == 404 && response.error_codes().iter().any(means_unknown_object);
            if response.status.is_success() || is_absent {
                return Ok(response.status.as_u16());
            }
            Err(self.error_for_response(&host, path, request_line, &response).await)
        };

        match send(Access::Delete).await {
            // Quay's token service does not know `delete`
            // (<https://github.com/quay/quay/blob/0488c73d82ef/endpoints/v2/v2auth.py>). There, push access is enough
            // to remove a tag (<https://github.com/quay/quay/pull/3128>).
            Err(RegistryError::Refused { request_line, .. })
                if !request_line.url.contains(&format!("/v2/{path}/")) =>
            {
                host.drop_delete_access(path);
                send(Access::Push).await
            }
            done => done,
        }
    }
}
