//! Finds out what a login may do, so that a build never gets a login that can push.

use reqwest::Method;

use super::host::{Access, Authentication};
use super::transport::Call;
use super::upload::location;
use super::{Error, Registry};
use crate::credentials::Secret;
use crate::oci::Repository;

impl Registry {
    /// The password or token with which this client logs in to a repository.
    pub(crate) async fn find_secret(&self, repository: &Repository) -> Option<Secret> {
        self.shared.credentials.find(repository, true).await.login.into_secret()
    }

    /// Whether the login of this client permits an upload. `false` if the registry requires no login. No data is sent.
    pub(crate) async fn login_can_push(&self, repository: &Repository) -> Result<bool, Error> {
        let host = self.host(repository)?;
        host.announce(repository.path(), Access::Push);
        let begin = host.call(Method::POST, repository.path(), "blobs/uploads/", Access::Push)?;
        let (authorization, asked) = (begin.authorization.clone(), begin.asked(&host));
        let answer = match self.send(&host, begin).await {
            Ok(answer) if answer.status.is_success() => answer,
            Ok(answer) if answer.status.is_server_error() => {
                return Err(self.refusal(&host, repository.path(), asked, &answer).await);
            }
            Ok(_) | Err(Error::Denied { .. } | Error::Refused { .. } | Error::Credentials { .. }) => {
                return Ok(false);
            }
            Err(error) => return Err(error),
        };
        if let Some(upload) =
            location(&answer, &host, &asked)?.filter(|url| url.origin() == host.api.origin())
        {
            // If this fails, the registry removes the empty upload later.
            let _ = self.send(&host, Call::new(Method::DELETE, upload, authorization)).await;
        }
        Ok(matches!(host.authentication(), Some(Authentication::Required(_))))
    }
}
