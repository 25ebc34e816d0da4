//! Attaches bundles to images, and collects them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{try_join, try_join_all};
use quorate_image::attachment::{PREDICATE_TYPE_ANNOTATION, may_have_predicate_type, to_referrer_descriptor};
use quorate_types::limits::{MAX_ATTESTATION_BYTES, MAX_ATTESTATIONS};
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Slot, Tag, media_type};
use quorate_types::reason::Reason;
use quorate_verify::attestation::predicate::DISSENT_V1;

use super::Registry;
use super::error::RegistryError;
use super::host::Access;
use super::manifest::FetchedManifest;
use super::referrers::Referrers;
use super::vote_tags::{MAX_BUNDLE_MANIFEST_BYTES, SlotTags, TaggedManifest, VoteTag};
use crate::http::retry::RetryPolicy;

/// The most bytes of a bundle.
const MAX_BUNDLE_BYTES: u64 = MAX_ATTESTATION_BYTES as u64;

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

/// The bundles that are attached to a subject.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CollectedBundles {
    /// The bundles without duplicates, sorted by digest. Nothing in them is verified.
    pub bundles: Vec<Vec<u8>>,
    /// Manifests that should contain a bundle, but have no usable one.
    pub skipped: Vec<SkippedManifest>,
    /// Other manifests that refer to the subject.
    pub others: Vec<Descriptor>,
    /// Whether the registry has the referrers API.
    pub by_api: bool,
}

/// A manifest that should contain a bundle, but has no usable one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SkippedManifest {
    /// The digest of the manifest.
    pub digest: Digest,
    /// The stable reason code.
    pub reason: Reason,
    /// The reason as text.
    pub detail: String,
}

/// The result of reading a manifest.
enum ReferrerContent {
    Bundle(Digest, Vec<u8>),
    Skipped(SkippedManifest),
    /// Another kind of artifact, with its descriptor if it is a referrer of the subject.
    Other(Option<Descriptor>),
}

impl Registry {
    /// Attaches a bundle to `subject`, and checks that it can be found. `has_referrers_api` tells whether the registry
    /// has the referrers API.
    ///
    /// With the API, the manifest is pushed by digest. It also gets a derived tag if the registry does not
    /// list it soon. Quay caches the list for a minute (<https://github.com/quay/quay/issues/6510>).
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
        self.attach_uploaded_bundle(has_referrers_api, repository, subject.digest, slot, &manifest).await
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

    /// The second half of [`Self::attach_bundle`], after [`Self::upload_bundles`].
    pub async fn attach_uploaded_bundle(
        &self,
        has_referrers_api: bool,
        repository: &Repository,
        subject: Digest,
        slot: &Slot,
        manifest: &Manifest,
    ) -> Result<BundleAttachment, RegistryError> {
        let digest = manifest.digest();
        let push_by_digest = self.push_manifest(repository, media_type::MANIFEST, manifest.bytes());
        let slot_tags = SlotTags { registry: self, repository, subject, slot };

        let (VoteTag { tag, is_late }, note) = if has_referrers_api {
            push_by_digest.await?;
            if self.is_listed_as_referrer(repository, subject, digest).await {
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
            (written, Some(note))
        } else {
            let (_, written) = try_join(push_by_digest, slot_tags.write_to_free_tag(manifest)).await?;
            let note = self.add_to_referrers_tag(repository, subject, &[manifest]).await.err().map(|why| {
                format!("the shared referrers tag was not updated, so other tools may not find this attestation: {why}")
            });
            (written, note)
        };

        let mut notes = Vec::from_iter(note);
        if is_late {
            notes.push(format!(
                "the registry has confirmed the tag `{tag}`, but does not return it yet: `verify` finds the attestation when the tag appears"
            ));
        }
        Ok(BundleAttachment { manifest: digest, place: BundleLocation::Tag(tag), notes })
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

    /// Collects the bundles that are attached to `subject`.
    ///
    /// They come from the referrers API. On a registry without it, they come from the derived tags of `slots`
    /// and the referrers tag.
    ///
    /// Bundles with other `predicate_types` are left out. An empty list accepts all types.
    ///
    /// # Errors
    /// When any of these places cannot be read. An empty result means that all of them are empty.
    pub async fn collect_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let listed = self.fetch_referrers(repository, subject).await?;
        self.collect_listed_bundles(repository, subject, listed, slots, predicate_types).await
    }

    /// Like [`Registry::collect_bundles`], for a subject whose referrers are known.
    ///
    /// # Errors
    /// When a tag or manifest cannot be read.
    pub async fn collect_listed_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        listed: Referrers,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let slots: BTreeSet<&Slot> = slots.iter().collect();
        let (by_api, listed, tagged) = match listed {
            Referrers::Listed(listed) => (true, listed, Vec::new()),
            Referrers::Unsupported => {
                let tags = slots
                    .iter()
                    .map(|slot| SlotTags { registry: self, repository, subject, slot }.fetch_manifests(2));
                let (tagged, listed) =
                    try_join(try_join_all(tags), self.fetch_referrers_tag(repository, subject)).await?;
                (false, listed, tagged.into_iter().flatten().collect())
            }
        };

        let found = self.fetch_bundles(repository, subject, tagged, listed, predicate_types).await?;
        Ok(CollectedBundles { by_api, ..found })
    }

    /// Collects bundles that have a derived tag, but that the referrers API lists late or never.
    ///
    /// [`Registry::collect_bundles`] does not read these tags on a registry with the API, because such bundles are
    /// rare. On a registry without the API, it has read them already, and this returns nothing.
    ///
    /// # Errors
    /// When a tag or manifest cannot be read.
    pub async fn collect_unlisted_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let repository = &*self.locate_reads(repository);
        if self.host_for(repository)?.lacks_referrers_api(repository.path(), subject) {
            return Ok(CollectedBundles::default());
        }

        match self.collect_tagged_bundles(repository, subject, slots, predicate_types).await {
            Err(RegistryError::Denied { .. }) => {}
            collected => return collected,
        }

        // Artifactory returns 403 for an absent tag with some logins (<https://github.com/sigstore/cosign/issues/2973>).
        // That is only the cause if the login still works.
        self.fetch_referrers(repository, subject).await?;

        let slots: BTreeSet<&Slot> = slots.iter().collect();
        let tagged = try_join_all(slots.into_iter().map(async |slot| {
            let tags = SlotTags { registry: self, repository, subject, slot };
            let first_batch_size = 1;
            match tags.fetch_manifests(first_batch_size).await {
                Err(RegistryError::Denied { .. }) => Ok(Vec::new()),
                found => found,
            }
        }));
        let tagged = tagged.await?.into_iter().flatten().collect();
        self.fetch_bundles(repository, subject, tagged, Vec::new(), predicate_types).await
    }

    /// Collects the bundles under the derived tags of `slots`. Unlike for [`Registry::collect_unlisted_bundles`], a denied read is an
    /// error, because the tag may have a dissent.
    pub async fn collect_tagged_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let mut reads = Vec::new();
        for slot in BTreeSet::from_iter(slots) {
            reads.push(async move {
                SlotTags { registry: self, repository, subject, slot }.fetch_manifests(1).await
            });
        }

        let tagged = try_join_all(reads).await?.into_iter().flatten().collect();
        self.fetch_bundles(repository, subject, tagged, Vec::new(), predicate_types).await
    }

    /// Reads tagged and listed manifests, each once.
    async fn fetch_bundles(
        &self,
        repository: &Repository,
        subject: Digest,
        tagged: Vec<TaggedManifest>,
        listed: Vec<Descriptor>,
        predicate_types: &[&str],
    ) -> Result<CollectedBundles, RegistryError> {
        let mut seen: BTreeSet<Digest> = BTreeSet::new();
        let mut reads = Vec::new();
        let mut skipped = Vec::new();
        let mut others = Vec::new();

        for found in tagged {
            match found {
                TaggedManifest::Found(fetched) => {
                    if seen.insert(fetched.digest) {
                        reads.push(PossibleBundle::Fetched(fetched));
                    }
                }
                TaggedManifest::TooLarge(digest) => skipped.push(skipped_as_too_large(digest)),
                TaggedManifest::Repeated => {}
            }
        }

        for entry in listed {
            if !seen.insert(entry.digest) {
                continue;
            }
            if !may_be_bundle(&entry, predicate_types) {
                others.push(entry);
            } else if entry.size > MAX_BUNDLE_MANIFEST_BYTES + MAX_BUNDLE_BYTES {
                skipped.push(skipped_as_too_large(entry.digest));
            } else {
                reads.push(PossibleBundle::Listed(entry));
            }
        }

        if reads.len() > MAX_ATTESTATIONS {
            return Err(RegistryError::TooMany {
                what: format!("attestations of {repository}@{subject}"),
                limit: MAX_ATTESTATIONS,
            });
        }

        let reads =
            reads.into_iter().map(|entry| self.fetch_bundle(repository, subject, entry, predicate_types));
        let mut bundles = BTreeMap::new();
        for read in try_join_all(reads).await? {
            match read {
                ReferrerContent::Bundle(digest, bytes) => {
                    bundles.insert(digest, bytes);
                }
                ReferrerContent::Skipped(one) => skipped.push(one),
                ReferrerContent::Other(referrer) => others.extend(referrer),
            }
        }

        skipped.sort_by_key(|one| one.digest);
        Ok(CollectedBundles { bundles: bundles.into_values().collect(), skipped, others, by_api: false })
    }

    /// Reads a manifest and its bundle.
    async fn fetch_bundle(
        &self,
        repository: &Repository,
        subject: Digest,
        entry: PossibleBundle,
        predicate_types: &[&str],
    ) -> Result<ReferrerContent, RegistryError> {
        // A listed entry proves nothing. Its annotation is only used if the manifest cannot be read.
        let mut description = "it".to_owned();
        let (digest, claims_to_be_bundle, fetched) = match entry {
            PossibleBundle::Fetched(fetched) => (fetched.digest, true, Some(fetched)),
            PossibleBundle::Listed(entry) => {
                let reference = repository.at_digest(entry.digest);
                let fetched =
                    match self.fetch_manifest_up_to(&reference, MAX_BUNDLE_MANIFEST_BYTES, false).await {
                        Err(RegistryError::TooLarge { .. }) => {
                            return Ok(ReferrerContent::Skipped(skipped_as_too_large(entry.digest)));
                        }
                        other => other?,
                    };
                if entry.annotations.get(PREDICATE_TYPE_ANNOTATION).is_some_and(|kind| kind == DISSENT_V1) {
                    "a dissent".clone_into(&mut description);
                }
                let claims_to_be_bundle = entry.artifact_type.as_deref() == Some(media_type::BUNDLE);
                (entry.digest, claims_to_be_bundle, fetched)
            }
        };

        let skip = |detail: String| {
            Ok(ReferrerContent::Skipped(SkippedManifest { digest, reason: Reason::BundleManifest, detail }))
        };
        let withheld = || {
            let detail = format!("the registry lists {description}, but does not return it");
            Ok(ReferrerContent::Skipped(SkippedManifest { digest, reason: Reason::BundleWithheld, detail }))
        };

        let Some(fetched) = fetched else {
            return withheld();
        };
        let manifest = match Manifest::parse(fetched.bytes) {
            Ok(manifest) => manifest,
            // An entry without a type may be anything, such as a child of another tool's index.
            Err(_) if !claims_to_be_bundle => return Ok(ReferrerContent::Other(None)),
            Err(error) => return skip(error.to_string()),
        };

        let is_referrer = manifest.subject.as_ref().is_some_and(|stated| stated.digest == subject);
        let other = || Ok(ReferrerContent::Other(is_referrer.then(|| to_referrer_descriptor(&manifest))));
        if manifest.artifact_type.as_deref() != Some(media_type::BUNDLE) {
            return if claims_to_be_bundle {
                skip("its artifact type is not the type of a bundle".to_owned())
            } else {
                other()
            };
        }
        if !is_referrer {
            return skip("it is about another image".to_owned());
        }
        if !may_have_predicate_type(&manifest.annotations, predicate_types) {
            return other();
        }

        let [layer] = manifest.layers.as_slice() else {
            return skip(format!("it has {} layers, not one", manifest.layers.len()));
        };
        if layer.media_type != media_type::BUNDLE || layer.has_urls {
            return skip("its layer is not a bundle".to_owned());
        }
        if layer.size > MAX_BUNDLE_BYTES {
            return Ok(ReferrerContent::Skipped(skipped_as_too_large(digest)));
        }

        if let Some(data) = &layer.data {
            return Ok(ReferrerContent::Bundle(layer.digest, data.clone()));
        }
        match self.fetch_blob(repository, layer.digest, Some(layer.size), MAX_BUNDLE_BYTES).await {
            Ok(Some(bytes)) => Ok(ReferrerContent::Bundle(layer.digest, bytes)),
            Ok(None) => withheld(),
            Err(RegistryError::TooLarge { .. }) => Ok(ReferrerContent::Skipped(skipped_as_too_large(digest))),
            Err(RegistryError::SizeMismatch { .. }) => {
                skip("its bundle does not have the size in the manifest".to_owned())
            }
            Err(error) => Err(error),
        }
    }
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

/// A manifest that may contain a bundle.
enum PossibleBundle {
    Fetched(FetchedManifest),
    Listed(Descriptor),
}

fn skipped_as_too_large(digest: Digest) -> SkippedManifest {
    SkippedManifest {
        digest,
        reason: Reason::BundleTooLarge,
        detail: format!("more than {MAX_BUNDLE_BYTES} bytes"),
    }
}

/// Whether an entry may be a bundle, and is worth fetching.
fn may_be_bundle(entry: &Descriptor, predicate_types: &[&str]) -> bool {
    let has_bundle_type = match entry.artifact_type.as_deref() {
        None | Some("" | media_type::EMPTY | media_type::BUNDLE) => true,
        Some(_) => false,
    };
    has_bundle_type
        && may_have_predicate_type(&entry.annotations, predicate_types)
        && media_type::is_manifest(&entry.media_type)
}
