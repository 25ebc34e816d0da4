//! Reads and writes single entries of the store.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use quorate_clients::kubernetes::{KubernetesClient, KubernetesError, KubernetesLogin, ResourceCollection};
use quorate_cluster::kept::KeptVotes;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Reference, TagOrDigest};
use tokio::task::block_in_place;
use tokio::time::timeout;

use super::ENTRIES_PER_PAGE;
use super::entry::{TRUSTED_ROOTS_ENTRY, VoteStoreObject, image_entry_name, tag_label};
use super::import::import_entry_into;
use crate::rules::AdmissionRules;
use crate::server::ServerIdentity;
use crate::tuf_archive::TufCacheArchive;
use crate::vote_folder::{VoteFolder, hash_reference};

/// The time limit of a request. A watch only has to begin within it.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Why the store cannot be used at the moment.
#[derive(Debug, thiserror::Error)]
pub(super) enum ApiStoreError {
    #[error(transparent)]
    Api(#[from] KubernetesError),
    #[error("the API server has not answered in time")]
    Timeout,
    #[error(transparent)]
    Local(#[from] Error),
}

impl ApiStoreError {
    pub(super) fn status(&self) -> Option<u16> {
        if let Self::Api(error) = self { error.status() } else { None }
    }

    /// The error for the log.
    pub(super) fn into_log_error(self) -> Error {
        let hint = match self.status() {
            Some(401 | 403 | 404) => {
                "apply the objects of `quorate webhook manifests` again: they include the CustomResourceDefinition \
                 and the Role"
            }
            _ => "the webhook uses its own votes, and tries again",
        };
        Error::undecided("kept votes cannot be shared through the Kubernetes API").caused_by(self).hint(hint)
    }
}

pub(super) async fn with_request_timeout<T>(
    request: impl Future<Output = Result<T, KubernetesError>>,
) -> Result<T, ApiStoreError> {
    let Ok(result) = timeout(REQUEST_TIMEOUT, request).await else { return Err(ApiStoreError::Timeout) };
    Ok(result?)
}

pub(super) fn entries_in(namespace: &str) -> ResourceCollection {
    ResourceCollection::new("apis/quorate.dev/v1", Some(namespace), "cacheentries")
}

/// The kept manifests and votes of an image, for a reader without the key of a replica. The entry may lack a dissent, so
/// it must not admit an image. `None` if there is no readable entry.
pub async fn fetch_kept_parts(
    client: &KubernetesClient,
    namespace: &str,
    image: &Reference,
) -> Option<ImageParts> {
    let name = image_entry_name(hash_reference(image));
    let entry: VoteStoreObject = client.get(&entries_in(namespace), &name).await.ok()??;
    Some(KeptVotes::parse(&entry.decode_content()?).ok()?.parts)
}

/// The entries of one namespace.
pub(crate) struct KubernetesVoteStore {
    pub(crate) client: Arc<KubernetesClient>,
    pub(super) entries: ResourceCollection,
    pub(super) identity: Arc<ServerIdentity>,
}

impl KubernetesVoteStore {
    pub(crate) async fn new(namespace: &str, identity: Arc<ServerIdentity>) -> Result<Self, Error> {
        let entries = entries_in(namespace);
        Ok(Self {
            client: Arc::new(KubernetesClient::new(KubernetesLogin::from_environment().await?)?),
            entries,
            identity,
        })
    }

    /// Copies the TUF repositories of earlier replicas into the cache.
    pub(crate) async fn restore_trusted_roots(&self, cache: &Path) -> Result<(), Error> {
        let entry = self.fetch_entry(TRUSTED_ROOTS_ENTRY).await.map_err(ApiStoreError::into_log_error)?;
        self.decode_roots(entry.as_ref()).restore_to_cache(cache).map_err(|error| {
            Error::undecided(format!("cannot copy the trusted roots to `{}`", cache.display()))
                .caused_by(error)
        })
    }

    /// Adds the entry of a digest to the folder, or all entries that have a tag. Returns whether the store has no more.
    ///
    /// Entries of version 0.3.0 have no labels, so a tag that is not found may still be in the store.
    pub(crate) async fn import_image(
        &self,
        image: &Reference,
        folder: &VoteFolder,
        rules: &AdmissionRules,
    ) -> Result<bool, Error> {
        let import = |entry| {
            block_in_place(|| import_entry_into(folder, |_| rules, &entry, &self.identity.current_key()))
                .result
        };

        if let TagOrDigest::Digest(_) = image.target {
            let entry = self.fetch_entry(&image_entry_name(hash_reference(image))).await;
            return entry.map_err(ApiStoreError::into_log_error)?.map_or(Ok(()), import).map(|()| true);
        }

        let with_tag = self.entries.clone().with_label_selector(&tag_label(image));
        let mut results = Vec::new();
        let listed =
            self.client.visit_all(&with_tag, ENTRIES_PER_PAGE, |entry| results.push(import(entry))).await;
        listed.map_err(|error| ApiStoreError::from(error).into_log_error())?;
        results.into_iter().try_fold(false, |_, result| result.map(|()| true))
    }

    /// The TUF repositories in an entry. There are none unless a replica wrote it.
    pub(super) fn decode_roots(&self, entry: Option<&VoteStoreObject>) -> TufCacheArchive {
        let content = entry
            .filter(|entry| entry.is_authentic(&self.identity.current_key()))
            .and_then(VoteStoreObject::decode_content);
        content.and_then(|content| serde_json::from_slice(&content).ok()).unwrap_or_default()
    }

    pub(super) async fn fetch_entry(&self, name: &str) -> Result<Option<VoteStoreObject>, ApiStoreError> {
        with_request_timeout(self.client.get(&self.entries, name)).await
    }

    /// Writes `entry` if the store still has `replaced`. Returns `None` if another replica was faster.
    pub(super) async fn write_entry(
        &self,
        mut entry: VoteStoreObject,
        replaced: Option<&VoteStoreObject>,
    ) -> Result<Option<VoteStoreObject>, ApiStoreError> {
        let written = if let Some(replaced) = replaced {
            entry.metadata.resource_version.clone_from(&replaced.metadata.resource_version);
            with_request_timeout(self.client.update(&self.entries, &entry.metadata.name, &entry)).await
        } else {
            with_request_timeout(self.client.create(&self.entries, &entry)).await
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
