//! Reads and writes one repository of a `push`.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use futures_util::future::{join, try_join, try_join_all};
use quorate_clients::registry::tag_writer::{self, CandidateTag};
use quorate_clients::registry::{RawManifest, Registry, RegistryError};
use quorate_image::ImageStore;
use quorate_storage::images;
use quorate_storage::outgoing_image::OutgoingImage;
use quorate_types::error::Error;
use quorate_types::oci::{Manifest, Repository, Tag};
use tokio::sync::OnceCell;

/// The form in which the image is pushed.
pub(super) enum ImageToPush {
    /// The blobs come from the build.
    Built(OutgoingImage),
    /// The blobs come from a repository that has the image.
    Stored(Repository, Manifest),
    /// Nothing is pushed: a layer has another digest, or cannot be read.
    Unreadable(Manifest, Error),
}

impl ImageToPush {
    pub(super) fn manifest(&self) -> &Manifest {
        match self {
            Self::Built(outgoing) => &outgoing.manifest,
            Self::Stored(_, manifest) | Self::Unreadable(manifest, _) => manifest,
        }
    }
}

/// A repository, and the tags that the image gets there.
pub(super) struct PushDestination<'a> {
    pub(super) repository: &'a Repository,
    pub(super) tags: Vec<CandidateTag>,
    /// The manifests that the tags named before the push.
    tagged_manifests: OnceCell<Result<Vec<(Tag, RawManifest)>, Error>>,
    /// Why nothing is written to this repository.
    failure: OnceLock<Error>,
}

impl<'a> PushDestination<'a> {
    pub(super) fn new(repository: &'a Repository, tags: Vec<CandidateTag>) -> Self {
        Self { repository, tags, tagged_manifests: OnceCell::new(), failure: OnceLock::new() }
    }

    /// Prevents all writes to this repository, because it may have the image in a form that could not be read.
    pub(super) fn mark_failed(&self, error: Error) {
        self.failure.get_or_init(|| error);
    }

    /// The tags that exist already, with their manifests. They are fetched once.
    pub(super) async fn read_tags(&self, registry: &Registry) -> Result<&[(Tag, RawManifest)], Error> {
        let read_tag = async |tag: &CandidateTag| match registry
            .fetch_current_manifest(&self.repository.at_tag(tag.tag().clone()))
            .await
        {
            Ok(found) => Ok(found.map(|manifest| (tag.tag().clone(), manifest))),
            Err(error) if may_hide_an_image(&error) => Err(Error::from(error)),
            Err(_) => Ok(None),
        };

        let read_all =
            async || Ok(try_join_all(self.tags.iter().map(read_tag)).await?.into_iter().flatten().collect());
        self.tagged_manifests.get_or_init(read_all).await.as_deref().map_err(Error::clone)
    }

    /// Sends the image, and returns the version tags that are new. Blobs are mounted from the `mount_sources` repositories.
    pub(super) async fn send_image(
        &self,
        registry: &Registry,
        image: &ImageToPush,
        mount_sources: &[Repository],
    ) -> Result<Vec<Tag>, Error> {
        if let Some(error) = self.failure.get() {
            return Err(error.clone());
        }

        let repository = self.repository;
        let manifest = image.manifest();
        try_join(
            self.send_blobs(registry, image, mount_sources),
            self.retain_replaced_manifests(registry, manifest),
        )
        .await?;

        let media_type = &manifest.media_type;
        let bytes = manifest.bytes();
        if self.tags.is_empty() {
            let digest = registry.push_manifest(repository, media_type, bytes).await?;
            registry.record_new_image(&repository.at_digest(digest), digest);
            return Ok(Vec::new());
        }

        // Gitea deletes a manifest with its last tag, unless it was pushed by digest too.
        let (stored, writes) = join(
            registry.retain_manifest(repository, media_type, bytes),
            tag_writer::write_candidate_tags(registry, repository, &self.tags, media_type, bytes),
        )
        .await;
        for written in writes.results {
            written?;
        }
        stored?;
        Ok(writes.new_versions)
    }

    async fn send_blobs(
        &self,
        registry: &Registry,
        image: &ImageToPush,
        mount_sources: &[Repository],
    ) -> Result<(), Error> {
        match image {
            ImageToPush::Built(outgoing) => {
                outgoing.send_blobs(registry, self.repository, mount_sources).await
            }
            ImageToPush::Stored(from, _) if from == self.repository => Ok(()),
            ImageToPush::Stored(from, manifest) => {
                let from = ImageStore::Repository(from.clone());
                let to = ImageStore::Repository(self.repository.clone());
                images::copy_images(registry, &[(from, manifest)], &to).await
            }
            ImageToPush::Unreadable(_, error) => Err(error.clone()),
        }
    }

    /// Stores the manifests by digest that lose a tag to `manifest`. A release may contain them, and the client that
    /// pushed them may only have written the tag.
    async fn retain_replaced_manifests(&self, registry: &Registry, manifest: &Manifest) -> Result<(), Error> {
        let tagged = self.read_tags(registry).await?;
        let mut replaced: BTreeMap<_, _> = tagged.iter().map(|(_, raw)| (raw.digest, raw)).collect();
        replaced.remove(&manifest.digest());

        let stored = replaced.values().map(|raw| async move {
            match registry.retain_manifest(self.repository, &raw.media_type, &raw.bytes).await {
                // A manifest that has lost a blob must not prevent the push that replaces it.
                Ok(()) | Err(RegistryError::Refused { .. }) => Ok(()),
                Err(error) => Err(Error::from(error)),
            }
        });
        try_join_all(stored).await.map(drop)
    }
}

/// Whether an image may exist in spite of this error. After other errors, `push` continues: a login may allow writing
/// but not reading, and a tag may name a document that is not an image.
pub(super) fn may_hide_an_image(error: &RegistryError) -> bool {
    error.is_outage() || matches!(error, RegistryError::DigestMismatch { .. })
}
