//! Finds out what a login may do: a build must get no login that can push, and a builder needs one.

use quorate_types::oci::Repository;
use reqwest::Method;

use super::upload::parse_upload_location;
use crate::credentials::Secret;
use crate::registry::transport::host::{Access, Authentication};
use crate::registry::transport::request::RegistryRequest;
use crate::registry::{Registry, RegistryError};

impl Registry {
    /// Whether the login for a repository names no registry, so that it may belong to another one.
    pub fn uses_login_without_host(&self, repository: &Repository) -> bool {
        self.shared.credentials.uses_source_without_host(repository.host())
    }

    /// The password or token with which this client logs in to a repository, if that is its only registry.
    pub async fn find_secret(&self, repository: &Repository) -> Option<Secret> {
        self.shared.credentials.find_login(repository, true).await.login.into_secret()
    }

    /// Whether the login of this client permits an upload. `false` if the registry requires no login. No data is sent.
    ///
    /// # Errors
    /// [`RegistryError::Refused`] if the registry takes no upload from anyone now, so that the rights stay unknown.
    pub async fn login_can_push(&self, repository: &Repository) -> Result<bool, RegistryError> {
        let is_permitted = self.find_upload_denial(repository).await?.is_none();
        Ok(is_permitted
            && matches!(self.host_for(repository)?.authentication(), Some(Authentication::Required(_))))
    }

    /// Why this client may not begin an upload. `None` if it may. It has the errors of [`Self::login_can_push`].
    pub async fn find_upload_denial(
        &self,
        repository: &Repository,
    ) -> Result<Option<RegistryError>, RegistryError> {
        let host = self.host_for(repository)?;
        host.announce_access(repository.path(), Access::Push);
        let begin = host.new_request(Method::POST, repository.path(), "blobs/uploads/", Access::Push)?;
        let authorization = begin.authorization.clone();
        let request_line = begin.request_line(&host);

        // A second empty upload does no harm.
        let answer = match self.send(&host, RegistryRequest { may_retry: true, ..begin }).await {
            Ok(answer) if answer.status.is_success() => answer,
            Ok(answer) => {
                return match self.error_for_response(&host, repository.path(), request_line, &answer).await {
                    // Harbor denies every write with this message while it is read-only
                    // (<https://github.com/goharbor/harbor/blob/017132611e0d/src/server/middleware/readonly/readonly.go>).
                    RegistryError::Denied { request_line, reply, .. }
                        if reply.text.contains("read only mode") =>
                    {
                        Err(RegistryError::Refused { request_line, reply })
                    }
                    denial @ RegistryError::Denied { .. } => Ok(Some(denial)),
                    error => Err(error),
                };
            }
            // The token service has refused the access.
            Err(
                denial @ (RegistryError::Denied { .. }
                | RegistryError::Refused { .. }
                | RegistryError::Credentials { .. }),
            ) => {
                return Ok(Some(denial));
            }
            Err(error) => return Err(error),
        };

        if let Some(upload) = parse_upload_location(&answer, &host, &request_line)?
            && upload.origin() == host.api_url.origin()
        {
            // If this fails, the registry removes the empty upload later.
            let _ = self.send(&host, RegistryRequest::new(Method::DELETE, upload, authorization)).await;
        }

        Ok(None)
    }
}
