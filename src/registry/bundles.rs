//! Attaches bundles to images, and collects them.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{try_join, try_join_all};

use crate::attestation::predicate::DISSENT_V1;
use crate::http::retry::RetryPolicy;
use crate::limits::{MAX_ATTESTATION_BYTES, MAX_ATTESTATIONS};
use crate::oci::attachment::{PREDICATE_TYPE_ANNOTATION, may_have_predicate_type, to_referrer_descriptor};
use crate::oci::{Descriptor, Digest, Manifest, Repository, Slot, Tag, media_type};
use crate::reason::Reason;

use super::Registry;
use super::error::Error;
use super::host::Access;
use super::manifest::Fetched;
use super::referrers::Referrers;
use super::vote_tags::{MAX_BUNDLE_MANIFEST, SlotTags, TaggedManifest, VoteTag};

/// The most bytes of a bundle.
const MAX_BUNDLE: u64 = MAX_ATTESTATION_BYTES as u64;

/// The result of attaching a bundle.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attached {
    /// The manifest that contains the bundle.
    pub manifest: Digest,
    /// How `quorate` finds the bundle.
    pub place: Place,
    /// Harmless problems: other tools may not find the bundle.
    pub notes: Vec<String>,
}

/// How an attached bundle is found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Place {
    /// Through the referrers API.
    Referrers,
    /// By a derived tag.
    Tag(Tag),
}

/// The bundles that are attached to a subject.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Collected {
    /// The bundles without duplicates, sorted by digest. Nothing in them is verified.
    pub bundles: Vec<Vec<u8>>,
    /// Manifests that should contain a bundle, but have no usable one.
    pub skipped: Vec<Skipped>,
    /// Other manifests that refer to the subject.
    pub others: Vec<Descriptor>,
    /// Whether the registry has the referrers API.
    pub by_api: bool,
}

/// A manifest that should contain a bundle, but has no usable one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Skipped {
    /// The digest of the manifest.
    pub digest: Digest,
    /// The stable reason code.
    pub reason: Reason,
    /// The reason as text.
    pub detail: String,
}

/// The result of reading a manifest.
enum ReadManifest {
    Bundle(Digest, Vec<u8>),
    Skipped(Skipped),
    /// Another kind of artifact, with its descriptor if it is a referrer of the subject.
    Other(Option<Descriptor>),
}

impl Registry {
    /// Attaches a bundle to `subject`, and checks that it can be found. `by_api` tells whether the registry
    /// has the referrers API.
    ///
    /// With the API, the manifest is pushed by digest. It also gets a derived tag if the registry does not
    /// list it soon. Quay caches the list for a minute, and some registries never list it.
    ///
    /// Without the API, the manifest gets the first free derived tag of the slot, and is added to the
    /// referrers tag if possible.
    ///
    /// A tag that the registry confirms but does not return yet leads to a note.
    ///
    /// Attaching the same manifest again changes nothing.
    pub async fn attach(
        &self,
        by_api: bool,
        repository: &Repository,
        subject: &Descriptor,
        slot: &Slot,
        bundle: &[u8],
        annotations: BTreeMap<String, String>,
    ) -> Result<Attached, Error> {
        if bundle.len() as u64 > MAX_BUNDLE {
            return Err(Error::TooLarge { what: "the bundle".to_owned(), limit: MAX_BUNDLE });
        }
        let mut layer = Descriptor::from_content(media_type::BUNDLE, bundle);
        layer.data = Some(bundle.to_vec());
        let manifest = Manifest::new_referrer(media_type::BUNDLE, layer, subject, annotations)
            .map_err(|error| Error::Setup(error.to_string()))?;
        self.announce(repository, Access::Push)?;
        try_join(self.upload_blob(repository, bundle.to_vec()), self.push_blob(repository, b"{}".to_vec()))
            .await?;
        let digest = manifest.digest();
        let by_digest = self.push_manifest(repository, media_type::MANIFEST, manifest.bytes());
        let slot_tags = SlotTags { registry: self, repository, subject: subject.digest, slot };
        let (VoteTag { tag, is_late }, note) = if by_api {
            by_digest.await?;
            if self.is_listed(repository, subject.digest, digest).await {
                return Ok(Attached { manifest: digest, place: Place::Referrers, notes: Vec::new() });
            }
            let written = slot_tags.write(&manifest).await?;
            let note = format!(
                "the registry does not list the attestation yet: `quorate` finds it by the tag `{}`, but other tools may not",
                written.tag
            );
            (written, Some(note))
        } else {
            let (_, written) = try_join(by_digest, slot_tags.write(&manifest)).await?;
            let note = self.add_to_fallback(repository, subject.digest, &[&manifest]).await.err().map(|why| {
                format!("the shared referrers tag was not updated, so other tools may not find this attestation: {why}")
            });
            (written, note)
        };
        let late_note = is_late.then(|| {
            format!("the registry has confirmed the tag `{tag}`, but does not return it yet: `verify` finds the attestation when the tag appears")
        });
        Ok(Attached {
            manifest: digest,
            place: Place::Tag(tag),
            notes: note.into_iter().chain(late_note).collect(),
        })
    }

    /// Whether the referrers API lists `manifest`, after a few retries if necessary.
    async fn is_listed(&self, repository: &Repository, subject: Digest, manifest: Digest) -> bool {
        let mut delays = RetryPolicy::REGISTRY.delays();
        loop {
            let listed = self.referrers(repository, subject).await;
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
    pub async fn collect(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<Collected, Error> {
        let listed = self.referrers(repository, subject).await?;
        self.collect_listed(repository, subject, listed, slots, predicate_types).await
    }

    /// Like [`Registry::collect`], for a subject whose referrers are known.
    ///
    /// # Errors
    /// When a tag or manifest cannot be read.
    pub async fn collect_listed(
        &self,
        repository: &Repository,
        subject: Digest,
        listed: Referrers,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<Collected, Error> {
        let slots: BTreeSet<&Slot> = slots.iter().collect();
        let (by_api, listed, tagged) = match listed {
            Referrers::Listed(listed) => (true, listed, Vec::new()),
            Referrers::Unsupported => {
                let tags =
                    slots.iter().map(|slot| SlotTags { registry: self, repository, subject, slot }.read(2));
                let (tagged, listed) =
                    try_join(try_join_all(tags), self.fallback_entries(repository, subject)).await?;
                (false, listed, tagged.into_iter().flatten().collect())
            }
        };
        let found = self.read_all(repository, subject, tagged, listed, predicate_types).await?;
        Ok(Collected { by_api, ..found })
    }

    /// Collects bundles that have a derived tag, but that the referrers API lists late or never.
    ///
    /// [`Registry::collect`] does not read these tags on a registry with the API, because such bundles are
    /// rare. On a registry without the API, it has read them already, and this returns nothing.
    ///
    /// # Errors
    /// When a tag or manifest cannot be read.
    pub async fn unlisted(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<Collected, Error> {
        if self.host(repository)?.lacks_referrers(repository.path()) {
            return Ok(Collected::default());
        }
        match self.collect_tagged(repository, subject, slots, predicate_types).await {
            Err(Error::Denied { .. }) => {}
            collected => return collected,
        }
        // Artifactory returns 403 for an absent tag with some logins. That is only the cause if the login still works.
        self.referrers(repository, subject).await?;
        let slots: BTreeSet<&Slot> = slots.iter().collect();
        let tagged = try_join_all(slots.into_iter().map(async |slot| {
            let tags = SlotTags { registry: self, repository, subject, slot };
            match tags.read(1).await {
                Err(Error::Denied { .. }) => Ok(Vec::new()),
                found => found,
            }
        }));
        let tagged = tagged.await?.into_iter().flatten().collect();
        self.read_all(repository, subject, tagged, Vec::new(), predicate_types).await
    }

    /// Collects the bundles under the derived tags of `slots`. Unlike for [`Registry::unlisted`], a denied read is an
    /// error, because the tag may have a dissent.
    pub(crate) async fn collect_tagged(
        &self,
        repository: &Repository,
        subject: Digest,
        slots: &[Slot],
        predicate_types: &[&str],
    ) -> Result<Collected, Error> {
        let mut reads = Vec::new();
        for slot in BTreeSet::from_iter(slots) {
            reads.push(async move { SlotTags { registry: self, repository, subject, slot }.read(1).await });
        }
        let tagged = try_join_all(reads).await?.into_iter().flatten().collect();
        self.read_all(repository, subject, tagged, Vec::new(), predicate_types).await
    }

    /// Reads tagged and listed manifests, each once.
    async fn read_all(
        &self,
        repository: &Repository,
        subject: Digest,
        tagged: Vec<TaggedManifest>,
        listed: Vec<Descriptor>,
        predicate_types: &[&str],
    ) -> Result<Collected, Error> {
        let mut seen: BTreeSet<Digest> = BTreeSet::new();
        let mut reads = Vec::new();
        let (mut skipped, mut others) = (Vec::new(), Vec::new());
        for found in tagged {
            match found {
                TaggedManifest::Found(fetched) => {
                    if seen.insert(fetched.digest) {
                        reads.push(BundleEntry::Fetched(fetched));
                    }
                }
                TaggedManifest::TooLarge(digest) => skipped.push(too_large(digest)),
                TaggedManifest::Repeated => {}
            }
        }
        for entry in listed {
            if !seen.insert(entry.digest) {
                continue;
            }
            if !may_be_bundle(&entry, predicate_types) {
                others.push(entry);
            } else if entry.size > MAX_BUNDLE_MANIFEST + MAX_BUNDLE {
                skipped.push(too_large(entry.digest));
            } else {
                reads.push(BundleEntry::Listed(entry));
            }
        }
        if reads.len() > MAX_ATTESTATIONS {
            return Err(Error::TooMany {
                what: format!("attestations of {repository}@{subject}"),
                limit: MAX_ATTESTATIONS,
            });
        }
        let reads = reads.into_iter().map(|entry| self.read(repository, subject, entry, predicate_types));
        let mut bundles = BTreeMap::new();
        for read in try_join_all(reads).await? {
            match read {
                ReadManifest::Bundle(digest, bytes) => {
                    bundles.insert(digest, bytes);
                }
                ReadManifest::Skipped(one) => skipped.push(one),
                ReadManifest::Other(referrer) => others.extend(referrer),
            }
        }
        skipped.sort_by_key(|one| one.digest);
        Ok(Collected { bundles: bundles.into_values().collect(), skipped, others, by_api: false })
    }

    /// Reads a manifest and its bundle.
    async fn read(
        &self,
        repository: &Repository,
        subject: Digest,
        entry: BundleEntry,
        predicate_types: &[&str],
    ) -> Result<ReadManifest, Error> {
        // A listed entry proves nothing. Its annotation is only used if the manifest cannot be read.
        let mut about = "it".to_owned();
        let (digest, hinted, fetched) = match entry {
            BundleEntry::Fetched(fetched) => (fetched.digest, true, Some(fetched)),
            BundleEntry::Listed(entry) => {
                let reference = repository.at_digest(entry.digest);
                let fetched = match self.fetch_manifest(&reference, MAX_BUNDLE_MANIFEST, false).await {
                    Err(Error::TooLarge { .. }) => {
                        return Ok(ReadManifest::Skipped(too_large(entry.digest)));
                    }
                    other => other?,
                };
                if entry.annotations.get(PREDICATE_TYPE_ANNOTATION).is_some_and(|kind| kind == DISSENT_V1) {
                    "a dissent".clone_into(&mut about);
                }
                let hinted = entry.artifact_type.as_deref() == Some(media_type::BUNDLE);
                (entry.digest, hinted, fetched)
            }
        };
        let skip = |detail: String| {
            Ok(ReadManifest::Skipped(Skipped { digest, reason: Reason::BundleManifest, detail }))
        };
        let withheld = || {
            let detail = format!("the registry lists {about}, but does not return it");
            Ok(ReadManifest::Skipped(Skipped { digest, reason: Reason::BundleWithheld, detail }))
        };
        let Some(fetched) = fetched else {
            return withheld();
        };
        let manifest = match Manifest::parse(fetched.bytes) {
            Ok(manifest) => manifest,
            // An entry without a type may be anything, such as a child of another tool's index.
            Err(_) if !hinted => return Ok(ReadManifest::Other(None)),
            Err(error) => return skip(error.to_string()),
        };
        let is_referrer = manifest.subject.as_ref().is_some_and(|stated| stated.digest == subject);
        let other = || Ok(ReadManifest::Other(is_referrer.then(|| to_referrer_descriptor(&manifest))));
        if manifest.artifact_type.as_deref() != Some(media_type::BUNDLE) {
            return if hinted {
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
        if layer.size > MAX_BUNDLE {
            return Ok(ReadManifest::Skipped(too_large(digest)));
        }
        if let Some(data) = &layer.data {
            return Ok(ReadManifest::Bundle(layer.digest, data.clone()));
        }
        match self.blob(repository, layer.digest, Some(layer.size), MAX_BUNDLE).await {
            Ok(Some(bytes)) => Ok(ReadManifest::Bundle(layer.digest, bytes)),
            Ok(None) => withheld(),
            Err(Error::TooLarge { .. }) => Ok(ReadManifest::Skipped(too_large(digest))),
            Err(Error::SizeMismatch { .. }) => {
                skip("its bundle does not have the size in the manifest".to_owned())
            }
            Err(error) => Err(error),
        }
    }
}

/// A manifest that may contain a bundle.
enum BundleEntry {
    Fetched(Fetched),
    Listed(Descriptor),
}

fn too_large(digest: Digest) -> Skipped {
    Skipped { digest, reason: Reason::BundleTooLarge, detail: format!("more than {MAX_BUNDLE} bytes") }
}

/// Whether an entry may be a bundle, and is worth fetching.
fn may_be_bundle(entry: &Descriptor, predicate_types: &[&str]) -> bool {
    let kind = match entry.artifact_type.as_deref() {
        None | Some("" | media_type::EMPTY | media_type::BUNDLE) => true,
        Some(_) => false,
    };
    kind && may_have_predicate_type(&entry.annotations, predicate_types)
        && media_type::is_manifest(&entry.media_type)
}
