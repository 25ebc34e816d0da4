//! The released names of renamed items of `registry`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Digest, Manifest, Reference, Repository, Slot, Tag};

use crate::registry::tag_writer::{RollbackResult, TagRollback};
use crate::registry::{
    Access, BundleAttachment, CollectedBundles, HeldManifests, RawManifest, Referrers, Registry,
    RegistryError, UnlistedVotes, VoteSearch,
};

#[doc(hidden)]
impl Registry {
    /// The released name of [`Self::fetch_blob`].
    pub async fn blob(
        &self,
        repository: &Repository,
        digest: Digest,
        size: Option<u64>,
        limit: u64,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_blob(repository, digest, size, limit).await
    }

    /// The released name of [`Self::attach_bundle`].
    pub async fn attach(
        &self,
        has_referrers_api: bool,
        repository: &Repository,
        subject: &Descriptor,
        slot: &Slot,
        bundle: &[u8],
        annotations: BTreeMap<String, String>,
    ) -> Result<BundleAttachment, RegistryError> {
        self.attach_bundle(has_referrers_api, repository, subject, slot, bundle, annotations).await
    }

    /// The released form of [`Self::read_votes`].
    pub async fn collect_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        self.read_votes(VoteSearch { repository, subject, slots, predicate_types }, UnlistedVotes::Skip).await
    }

    /// The released form of [`Self::read_votes_with_referrers`].
    pub async fn collect_listed_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        listed: Referrers,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let search = VoteSearch { repository, subject, slots, predicate_types };
        self.read_votes_with_referrers(search, listed, UnlistedVotes::Skip).await
    }

    /// Reads only the votes that have a tag because the referrers API did not list them.
    pub async fn collect_unlisted_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        self.read_unlisted_votes(VoteSearch { repository, subject, slots, predicate_types }).await
    }

    /// The released name of [`Self::collect_bundles`].
    pub async fn collect(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        self.collect_bundles(repository, subject, slots, predicate_types).await
    }

    /// The released name of [`Self::collect_listed_bundles`].
    pub async fn collect_listed(
        &self,
        repository: &Repository,
        subject: Digest,
        listed: Referrers,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        self.collect_listed_bundles(repository, subject, listed, slots, predicate_types).await
    }

    /// The released name of [`Self::collect_unlisted_bundles`].
    pub async fn unlisted(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        self.collect_unlisted_bundles(repository, subject, slots, predicate_types).await
    }

    /// The released name of [`Self::fetch_manifest`].
    pub async fn manifest(&self, reference: &Reference) -> Result<Option<RawManifest>, RegistryError> {
        self.fetch_manifest(reference).await
    }

    /// The released name of [`Self::fetch_current_manifest`].
    pub async fn manifest_now(&self, reference: &Reference) -> Result<Option<RawManifest>, RegistryError> {
        self.fetch_current_manifest(reference).await
    }

    /// The released name of [`Self::fetch_shared_manifest`].
    pub async fn manifest_once(
        &self,
        reference: &Reference,
        held: &HeldManifests,
    ) -> Result<Option<Arc<RawManifest>>, RegistryError> {
        self.fetch_shared_manifest(reference, held).await
    }

    /// The released name of [`Self::fetch_current_digest`].
    pub async fn digest_now(&self, reference: &Reference) -> Result<Option<Digest>, RegistryError> {
        self.fetch_current_digest(reference).await
    }

    /// The released name of [`Self::for_new_run`].
    #[must_use]
    pub fn renewed(&self) -> Self {
        self.for_new_run()
    }

    /// The released name of [`Self::with_memory_share`].
    #[must_use]
    pub fn share(&self, parts: usize) -> Self {
        self.with_memory_share(parts)
    }

    /// The released name of [`Self::is_over_memory_limit`].
    pub fn is_used_up(&self) -> bool {
        self.is_over_memory_limit()
    }

    /// Attaches release log proofs to an image, replaces older ones, and reads them back.
    ///
    /// # Errors
    /// [`RegistryError::Malformed`] when the tag names another manifest afterwards.
    pub async fn attach_proofs(
        &self,
        repository: &Repository,
        image: Digest,
        proofs: &Manifest,
    ) -> Result<Tag, RegistryError> {
        self.replace_artifact(repository, image, "proof", proofs).await
    }

    /// The released name of [`Self::announce_access`].
    pub fn announce(&self, repository: &Repository, access: Access) -> Result<(), RegistryError> {
        self.announce_access(repository, access)
    }

    /// The released name of [`Self::has_manifest`].
    pub async fn has(&self, reference: &Reference) -> Result<bool, RegistryError> {
        self.has_manifest(reference).await
    }

    /// The released name of [`Self::fetch_referrers`].
    pub async fn referrers(
        &self,
        repository: &Repository,
        digest: Digest,
    ) -> Result<Referrers, RegistryError> {
        self.fetch_referrers(repository, digest).await
    }

    /// The released name of [`Self::fetch_pack`].
    pub async fn pack(
        &self,
        repository: &Repository,
        image: Digest,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_pack(repository, image).await
    }

    /// The released name of [`Self::fetch_proofs`].
    pub async fn proofs(
        &self,
        repository: &Repository,
        image: Digest,
    ) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_proofs(repository, image).await
    }

    /// The released name of [`Self::fetch_tagged_artifact`].
    pub async fn kept(&self, reference: &Reference) -> Result<Option<Vec<u8>>, RegistryError> {
        self.fetch_tagged_artifact(reference).await
    }

    /// The released name of [`Self::list_tags`].
    pub async fn tags(&self, repository: &Repository) -> Result<Option<BTreeSet<Tag>>, RegistryError> {
        self.list_tags(repository).await
    }

    /// The released name of [`Self::list_slots`].
    pub async fn listed_slots(&self, repository: &Repository) -> Result<Vec<Slot>, RegistryError> {
        self.list_slots(repository).await
    }
}

#[doc(hidden)]
impl RegistryError {
    /// The released name of [`Self::is_bad_content`].
    pub fn is_of_content(&self) -> bool {
        self.is_bad_content()
    }

    /// The released name of [`Self::is_outage`].
    pub fn may_pass(&self) -> bool {
        self.is_outage()
    }
}

#[doc(hidden)]
impl TagRollback {
    /// The released name of [`Self::roll_back`].
    pub async fn put_back(&self, registry: &Registry) -> Result<RollbackResult, Error> {
        self.roll_back(registry).await
    }
}
