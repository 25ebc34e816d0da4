//! Attaches bundles to images.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use futures_util::future::{join_all, try_join, try_join_all};
use jiff::Timestamp;
use quorate_image::attachment::PREDICATE_TYPE_ANNOTATION;
use quorate_system::sync::lock;
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Slot, Tag, annotation, media_type};

use super::bundles::MAX_BUNDLE_BYTES;
use super::vote_tags::{DeniedTag, SlotTags, TaggedManifest, VoteTag};
use crate::http::retry::RetryPolicy;
use crate::registry::Registry;
use crate::registry::distribution::inline_data::write_with_or_without_data;
use crate::registry::distribution::referrers::Referrers;
use crate::registry::error::RegistryError;
use crate::registry::transport::host::Access;

/// The result of attaching a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BundleAttachment {
    /// The manifest that contains the bundle.
    pub manifest: Digest,
    /// How `quorate` finds the bundle.
    pub place: BundleLocation,
    /// Harmless problems: other tools may not find the bundle.
    pub notes: Vec<String>,
}

/// How an attached bundle is found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BundleLocation {
    /// Through the referrers API.
    Referrers,
    /// By a derived tag.
    Tag(Tag),
}

/// The new bundles that their referrers tags still lack, each with its repository and its subject. Clones share them.
#[derive(Clone, Default)]
pub struct UnlistedBundles(Arc<Mutex<Vec<(Repository, Digest, Manifest)>>>);

impl Registry {
    /// A client whose [`Self::attach_bundle`] leaves the referrers tag to [`Self::list_bundles`]. Only other tools need that
    /// tag, and its update takes longer than the vote.
    #[must_use]
    pub fn with_later_listing(&self, unlisted: &UnlistedBundles) -> Self {
        Self { unlisted_bundles: Some(unlisted.clone()), ..self.clone() }
    }

    /// Adds bundles to their referrers tags. Returns a note for each failure.
    pub async fn list_bundles(&self, unlisted: &UnlistedBundles) -> Vec<String> {
        let bundles = std::mem::take(&mut *lock(&unlisted.0));
        let updates = bundles.iter().map(|(repository, subject, manifest)| async move {
            self.list_for_other_tools(repository, *subject, &[manifest]).await
        });
        join_all(updates).await.into_iter().flatten().collect()
    }

    /// Attaches a bundle to `subject`, and checks that it can be found. `has_referrers_api` tells whether the registry
    /// has the referrers API.
    ///
    /// With the API, the manifest is pushed by digest. It also gets a derived tag if the registry does not
    /// list it soon. With Redis as its cache, Quay can list it late (<https://github.com/quay/quay/issues/6510>).
    ///
    /// Without the API, the manifest gets the first free derived tag of the slot, and is added to the
    /// referrers tag if possible.
    ///
    /// A tag that the registry confirms but does not return yet leads to a note.
    ///
    /// Attaching the same manifest again changes nothing.
    pub async fn attach_bundle(
        &self,
        has_referrers_api: bool,
        repository: &Repository,
        subject: &Descriptor,
        slot: &Slot,
        bundle: &[u8],
        annotations: BTreeMap<String, String>,
    ) -> Result<BundleAttachment, RegistryError> {
        let manifest = build_bundle_manifest(subject, bundle, annotations)?;
        self.upload_bundles(repository, &[bundle]).await?;

        let slot_tags = SlotTags { registry: self, repository, subject: subject.digest, slot };
        if has_referrers_api {
            let manifest = self.push_without_tag(repository, &manifest).await?;
            return self.tag_unless_listed(slot_tags, &manifest).await;
        }

        let (manifest, written) = self.push_with_vote_tag(slot_tags, &manifest).await?;
        let note = if let Some(UnlistedBundles(unlisted)) = &self.unlisted_bundles {
            lock(unlisted).push((repository.clone(), subject.digest, manifest.clone()));
            None
        } else {
            self.list_for_other_tools(repository, subject.digest, &[&manifest]).await
        };
        Ok(describe_tagged_bundle(&manifest, written, note))
    }

    /// Uploads the blobs that the manifests of these bundles need. No reader finds a bundle without its manifest.
    pub async fn upload_bundles(
        &self,
        repository: &Repository,
        bundles: &[&[u8]],
    ) -> Result<(), RegistryError> {
        if bundles.is_empty() {
            return Ok(());
        }
        if bundles.iter().any(|bundle| bundle.len() as u64 > MAX_BUNDLE_BYTES) {
            return Err(RegistryError::TooLarge { what: "the bundle".to_owned(), limit: MAX_BUNDLE_BYTES });
        }

        self.announce_access(repository, Access::Push)?;
        let mut uploads = Vec::new();
        for bundle in bundles {
            uploads.push(async move {
                let _turn = self.wait_for_transfer_turn(0).await;
                self.upload_small_blob(repository, bundle).await
            });
        }
        try_join(try_join_all(uploads), self.push_blob(repository, b"{}".to_vec())).await.map(drop)
    }

    /// The second half of [`Self::attach_bundle`], for several bundles of one image, after [`Self::upload_bundles`].
    pub async fn attach_uploaded_bundles(
        &self,
        has_referrers_api: bool,
        repository: &Repository,
        subject: Digest,
        bundles: &[(Slot, Manifest)],
    ) -> Result<Vec<BundleAttachment>, RegistryError> {
        if !has_referrers_api {
            return self.attach_under_vote_tags(repository, subject, bundles).await;
        }

        // olareg 0.2.2 rewrites its list without a lock, so a push can remove an entry that was already listed. The
        // checks therefore begin after the last push.
        let mut pushes = Vec::new();
        for (_, manifest) in bundles {
            pushes.push(self.push_without_tag(repository, manifest));
        }
        let pushed = try_join_all(pushes).await?;

        let mut checks = Vec::new();
        for ((slot, _), manifest) in bundles.iter().zip(&pushed) {
            checks.push(
                self.tag_unless_listed(SlotTags { registry: self, repository, subject, slot }, manifest),
            );
        }
        try_join_all(checks).await
    }

    /// Writes the tags of all slots at the same time, and then the referrers tag once.
    async fn attach_under_vote_tags(
        &self,
        repository: &Repository,
        subject: Digest,
        bundles: &[(Slot, Manifest)],
    ) -> Result<Vec<BundleAttachment>, RegistryError> {
        let mut writes = Vec::new();
        for (slot, manifest) in bundles {
            let slot_tags = SlotTags { registry: self, repository, subject, slot };
            writes.push(self.push_with_vote_tag(slot_tags, manifest));
        }
        let results = join_all(writes).await;

        // A repeated run skips the bundles that have their tags. So these are listed even if another write has failed.
        let tagged: Vec<&Manifest> = results.iter().flatten().map(|(manifest, _)| manifest).collect();
        let note = self.list_for_other_tools(repository, subject, &tagged).await;

        let describe = |(manifest, written)| describe_tagged_bundle(&manifest, written, note.clone());
        results.into_iter().map(|result| result.map(describe)).collect()
    }

    /// Pushes a manifest by digest. Returns the form that the registry has accepted.
    async fn push_without_tag(
        &self,
        repository: &Repository,
        manifest: &Manifest,
    ) -> Result<Manifest, RegistryError> {
        let push = |manifest: Manifest| async move {
            self.push_manifest(repository, media_type::MANIFEST, manifest.bytes()).await
        };
        let (accepted, _) = write_with_or_without_data(manifest, push).await?;
        Ok(accepted)
    }

    /// Pushes a manifest by digest, and to the first free tag of its slot. Returns the form that the registry has accepted.
    async fn push_with_vote_tag(
        &self,
        slot_tags: SlotTags<'_>,
        manifest: &Manifest,
    ) -> Result<(Manifest, VoteTag), RegistryError> {
        let push = |manifest: Manifest| async move {
            let push_by_digest =
                self.push_manifest(slot_tags.repository, media_type::MANIFEST, manifest.bytes());
            let (_, written) = try_join(push_by_digest, slot_tags.write_to_free_tag(&manifest)).await?;
            Ok(written)
        };
        write_with_or_without_data(manifest, push).await
    }

    /// Adds a bundle under a tag of `slot` to the referrers tag, if another client has dropped its entry. Returns a note if
    /// that fails.
    pub async fn relist_tagged_bundle(
        &self,
        repository: &Repository,
        subject: Digest,
        slot: &Slot,
        bundle: Digest,
    ) -> Option<String> {
        let slot_tags = SlotTags { registry: self, repository, subject, slot };
        let tagged = match slot_tags.fetch_manifests(2, DeniedTag::IsError).await {
            Ok(tagged) => tagged,
            Err(error) => return Some(describe_unlisted_bundle(&error.to_string())),
        };

        let stored = tagged.into_iter().find_map(|tagged| {
            let TaggedManifest::Found(fetched) = tagged else { return None };
            let manifest = Manifest::parse(fetched.bytes).ok()?;
            let has_bundle = matches!(&*manifest.layers, [layer] if layer.digest == bundle);
            (has_bundle && manifest.subject.as_ref()?.digest == subject).then_some(manifest)
        })?;
        self.list_for_other_tools(repository, subject, &[&stored]).await
    }

    /// Adds manifests to the referrers tag. Returns a note if that fails.
    async fn list_for_other_tools(
        &self,
        repository: &Repository,
        subject: Digest,
        manifests: &[&Manifest],
    ) -> Option<String> {
        if manifests.is_empty() {
            return None;
        }

        let problem = self.add_to_referrers_tag(repository, subject, manifests).await.err()?;
        Some(describe_unlisted_bundle(&problem))
    }

    /// Gives a pushed manifest a tag of its slot, unless the referrers API lists it.
    async fn tag_unless_listed(
        &self,
        slot_tags: SlotTags<'_>,
        manifest: &Manifest,
    ) -> Result<BundleAttachment, RegistryError> {
        let digest = manifest.digest();
        if self.is_listed_as_referrer(slot_tags.repository, slot_tags.subject, digest).await {
            return Ok(BundleAttachment {
                manifest: digest,
                place: BundleLocation::Referrers,
                notes: Vec::new(),
            });
        }

        let written = slot_tags.write_to_free_tag(manifest).await?;
        let note = format!(
            "the registry does not list the attestation yet: `quorate` finds it by the tag `{}`, but other tools may not",
            written.tag
        );
        Ok(describe_tagged_bundle(manifest, written, Some(note)))
    }

    /// Whether the referrers API lists `manifest`, after a few retries if necessary.
    async fn is_listed_as_referrer(
        &self,
        repository: &Repository,
        subject: Digest,
        manifest: Digest,
    ) -> bool {
        let mut delays = RetryPolicy::REGISTRY.delays();
        loop {
            let listed = self.fetch_referrers(repository, subject).await;
            if matches!(listed, Ok(Referrers::Listed(listed)) if listed.iter().any(|e| e.digest == manifest))
            {
                return true;
            }

            let Some(delay) = delays.next() else { return false };
            tokio::time::sleep(delay).await;
        }
    }
}

fn describe_unlisted_bundle(problem: &str) -> String {
    format!(
        "the shared referrers tag was not updated, so other tools may not find this attestation: {problem}"
    )
}

fn describe_tagged_bundle(
    manifest: &Manifest,
    VoteTag { tag, is_late }: VoteTag,
    note: Option<String>,
) -> BundleAttachment {
    let mut notes = Vec::from_iter(note);
    if is_late {
        notes.push(format!(
            "the registry has confirmed the tag `{tag}`, but does not return it yet: `verify` finds the attestation when the tag appears"
        ));
    }
    BundleAttachment { manifest: manifest.digest(), place: BundleLocation::Tag(tag), notes }
}

/// The manifest with which a bundle is attached to `subject`.
pub fn build_bundle_manifest(
    subject: &Descriptor,
    bundle: &[u8],
    annotations: BTreeMap<String, String>,
) -> Result<Manifest, RegistryError> {
    let layer =
        Descriptor { data: Some(bundle.to_vec()), ..Descriptor::from_content(media_type::BUNDLE, bundle) };
    Manifest::new_referrer(media_type::BUNDLE, layer, subject, annotations)
        .map_err(|error| RegistryError::Setup(error.to_string()))
}

/// The annotations of the manifest of a bundle.
pub fn annotate_bundle(predicate_type: &str, time: Option<Timestamp>) -> BTreeMap<String, String> {
    let mut annotations = BTreeMap::from([
        ("dev.sigstore.bundle.content".to_owned(), "dsse-envelope".to_owned()),
        (PREDICATE_TYPE_ANNOTATION.to_owned(), predicate_type.to_owned()),
    ]);
    if let Some(time) = time {
        let time = time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string();
        annotations.insert(annotation::CREATED.to_owned(), time);
    }
    annotations
}
