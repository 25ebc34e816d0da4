//! Reads and writes single entries of the store.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::entry::{CacheEntry, TRUSTED_ROOTS};
use crate::admission::server::Identity;
use crate::admission::tuf_archive::TufArchive;
use crate::error::Error;
use crate::kubernetes::{ApiClient, ApiError, ApiLogin, Collection};

/// The time limit of a request. A watch only has to begin within it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the store cannot be used at the moment.
#[derive(Debug, thiserror::Error)]
pub(super) enum StoreError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("the API server has not answered in time")]
    Timeout,
    #[error(transparent)]
    Local(#[from] Error),
}

impl StoreError {
    pub(super) fn status(&self) -> Option<u16> {
        if let Self::Api(error) = self { error.status() } else { None }
    }

    /// The error for the log.
    pub(super) fn explain(self) -> Error {
        let hint = match self.status() {
            Some(401 | 403 | 404) => {
                "apply the objects of `quorate webhook manifests` again: they include the CustomResourceDefinition \
                 and the Role"
            }
            _ => "the webhook uses its own votes, and tries again",
        };
        Error::undecided("kept votes cannot be shared through the Kubernetes API").because(self).hint(hint)
    }
}

pub(super) async fn limit_time<T>(
    request: impl Future<Output = Result<T, ApiError>>,
) -> Result<T, StoreError> {
    let Ok(result) = timeout(REQUEST_TIMEOUT, request).await else { return Err(StoreError::Timeout) };
    Ok(result?)
}

/// The entries of one namespace.
pub(crate) struct ApiStore {
    pub(super) client: ApiClient,
    pub(super) entries: Collection,
    pub(super) identity: Arc<Identity>,
}

impl ApiStore {
    pub(crate) async fn new(namespace: &str, identity: Arc<Identity>) -> Result<Self, Error> {
        let entries = Collection::new("apis/quorate.dev/v1", Some(namespace), "cacheentries");
        Ok(Self { client: ApiClient::new(ApiLogin::detect().await?)?, entries, identity })
    }

    /// Copies the TUF repositories of earlier replicas into the cache.
    pub(crate) async fn restore_trusted_roots(&self, cache: &Path) -> Result<(), Error> {
        let entry = self.get(TRUSTED_ROOTS).await.map_err(StoreError::explain)?;
        self.decode_roots(entry.as_ref()).restore(cache).map_err(|error| {
            Error::undecided(format!("cannot copy the trusted roots to `{}`", cache.display())).because(error)
        })
    }

    /// The TUF repositories in an entry. There are none unless a replica wrote it.
    pub(super) fn decode_roots(&self, entry: Option<&CacheEntry>) -> TufArchive {
        let content = entry
            .filter(|entry| entry.is_authentic(&self.identity.current()))
            .and_then(CacheEntry::decode_content);
        content.and_then(|content| serde_json::from_slice(&content).ok()).unwrap_or_default()
    }

    pub(super) async fn get(&self, name: &str) -> Result<Option<CacheEntry>, StoreError> {
        limit_time(self.client.get(&self.entries, name)).await
    }

    /// Writes `entry` if the store still has `replaced`. Returns `None` if another replica was faster.
    pub(super) async fn write(
        &self,
        mut entry: CacheEntry,
        replaced: Option<&CacheEntry>,
    ) -> Result<Option<CacheEntry>, StoreError> {
        let written = if let Some(replaced) = replaced {
            entry.metadata.resource_version.clone_from(&replaced.metadata.resource_version);
            limit_time(self.client.update(&self.entries, &entry.metadata.name, &entry)).await
        } else {
            limit_time(self.client.create(&self.entries, &entry)).await
        };
        match written {
            Err(error)
                if error.status() == Some(409) || (replaced.is_some() && error.status() == Some(404)) =>
            {
                Ok(None)
            }
            written => written.map(Some),
        }
    }
}
