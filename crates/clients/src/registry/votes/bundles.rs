//! Reads the bundles that are attached to an image.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::{FutureExt as _, join, try_join, try_join_all};
use quorate_image::attachment::{PREDICATE_TYPE_ANNOTATION, may_have_predicate_type, to_referrer_descriptor};
use quorate_types::limits::{MAX_ATTESTATION_BYTES, MAX_REFERRERS};
use quorate_types::oci::{Descriptor, Digest, Manifest, Repository, Slot, media_type};
use quorate_types::reason::Reason;
use quorate_verify::attestation::predicate::DISSENT_V1;

use super::vote_tags::{DeniedTag, MAX_BUNDLE_MANIFEST_BYTES, SlotTags, TaggedManifest};
use crate::parallel::join_until_error;
use crate::registry::Registry;
use crate::registry::distribution::manifest::FetchedManifest;
use crate::registry::distribution::referrers::Referrers;
use crate::registry::error::RegistryError;
use crate::registry::transport::request::HttpCaches;

/// The most bytes of a bundle.
pub(super) const MAX_BUNDLE_BYTES: u64 = MAX_ATTESTATION_BYTES as u64;

/// The image whose votes are read.
#[derive(Clone, Copy)]
pub struct VoteSearch<'a> {
    pub repository: &'a Repository,
    pub subject: Digest,
    /// The builders whose derived tags are read.
    pub slots: &'a [Slot],
    /// Bundles of other types are left out. An empty list accepts all types.
    pub predicate_types: &'a [&'a str],
}

/// Whether to read the votes that the referrers API lists late or never. They are rare, have derived tags, and cost one
/// request for each slot.
#[derive(Clone, Copy)]
pub enum UnlistedVotes<'a> {
    Skip,
    /// They are only read if this function does not accept the listed votes.
    ReadUnless(&'a (dyn Fn(&CollectedBundles) -> bool + Sync)),
    /// A denied tag counts as absent, if the login still works.
    Read,
    /// A denied tag is an error, because it may have a dissent.
    Require,
}

/// The bundles that are attached to a subject.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct CollectedBundles {
    /// The bundles without duplicates. Nothing in them is verified.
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
    /// Reads the bundles that are attached to an image. They come from the referrers API. On a registry without it, they
    /// come from the derived tags of the slots, and from the referrers tag.
    ///
    /// # Errors
    /// When any of these places cannot be read. An empty result means that all of them are empty.
    pub async fn read_votes(
        &self,
        search: VoteSearch<'_>,
        unlisted: UnlistedVotes<'_>,
    ) -> Result<CollectedBundles, RegistryError> {
        // With their own types, these futures would exceed the recursion limit of the compiler in some callers.
        match self.snapshot() {
            Some(snapshot) => snapshot.parsed_votes.read(self, search, unlisted).boxed().await,
            None => self.search_votes(search, unlisted).boxed().await,
        }
    }

    /// Fills the download cache with the listed votes, as far as it can. A later search then only reads the lists again.
    pub async fn read_votes_early(&self, search: VoteSearch<'_>) {
        let VoteSearch { repository, subject, .. } = search;
        let lists =
            join(self.fetch_referrers(repository, subject), self.fetch_referrers_tag(repository, subject));
        if let (Ok(Referrers::Listed(listed)), _) | (Ok(Referrers::Unsupported), Ok(listed)) = lists.await {
            let _ = self.fetch_bundles(search, Vec::new(), listed).await;
        }
    }

    pub(super) async fn search_votes(
        &self,
        search: VoteSearch<'_>,
        unlisted: UnlistedVotes<'_>,
    ) -> Result<CollectedBundles, RegistryError> {
        let reads_tags = matches!(unlisted, UnlistedVotes::Read | UnlistedVotes::Require);
        if reads_tags && !self.is_known_to_lack_referrers_api(search)? {
            return Box::pin(self.read_list_and_tags_together(search, unlisted)).await;
        }

        let referrers = self.fetch_referrers(search.repository, search.subject).await?;
        self.read_votes_with_referrers(search, referrers, unlisted).await
    }

    /// The tags are needed with and without the referrers API, so they do not wait for its answer. A vote that is listed
    /// and also has a tag is downloaded once.
    async fn read_list_and_tags_together(
        &self,
        search: VoteSearch<'_>,
        unlisted: UnlistedVotes<'_>,
    ) -> Result<CollectedBundles, RegistryError> {
        let listed = async {
            Ok::<_, RegistryError>(match self.fetch_referrers(search.repository, search.subject).await? {
                Referrers::Listed(listed) => (true, listed),
                Referrers::Unsupported => {
                    (false, self.fetch_referrers_tag(search.repository, search.subject).await?)
                }
            })
        };
        let ((by_api, listed), tagged) =
            try_join(listed, self.fetch_tagged_manifests(search, 1, DeniedTag::IsError).map(Ok)).await?;

        let tagged = match tagged {
            Err(RegistryError::Denied { .. }) if by_api && matches!(unlisted, UnlistedVotes::Read) => {
                self.fetch_allowed_tags(search).await?
            }
            tagged => tagged?,
        };
        Ok(CollectedBundles { by_api, ..self.fetch_bundles(search, tagged, listed).await? })
    }

    fn is_known_to_lack_referrers_api(&self, search: VoteSearch<'_>) -> Result<bool, RegistryError> {
        let repository = &*self.locate_reads(search.repository);
        Ok(self.host_for(repository)?.lacks_referrers_api(repository.path(), search.subject))
    }

    /// Like [`Self::read_votes`], for an image whose referrers are known.
    pub async fn read_votes_with_referrers(
        &self,
        search: VoteSearch<'_>,
        referrers: Referrers,
        unlisted: UnlistedVotes<'_>,
    ) -> Result<CollectedBundles, RegistryError> {
        let has_api = referrers != Referrers::Unsupported;
        let read_at_once = async {
            match unlisted {
                UnlistedVotes::Read if has_api => Box::pin(self.read_unlisted_votes(search)).await,
                UnlistedVotes::Require if has_api => self.read_tagged_votes(search).await,
                _ => Ok(CollectedBundles::default()),
            }
        };
        let (mut votes, mut more) = try_join(self.read_listed_votes(search, referrers), read_at_once).await?;

        if let UnlistedVotes::ReadUnless(is_enough) = unlisted
            && has_api
            && !is_enough(&votes)
        {
            more = Box::pin(self.read_unlisted_votes(search)).await?;
        }

        more.bundles.retain(|bundle| !votes.bundles.contains(bundle));
        votes.bundles.extend(more.bundles);
        more.skipped.retain(|tagged| votes.skipped.iter().all(|listed| listed.digest != tagged.digest));
        votes.skipped.extend(more.skipped);
        Ok(votes)
    }

    async fn read_listed_votes(
        &self,
        search: VoteSearch<'_>,
        referrers: Referrers,
    ) -> Result<CollectedBundles, RegistryError> {
        let (by_api, listed, tagged) = match referrers {
            Referrers::Listed(listed) => (true, listed, Vec::new()),
            Referrers::Unsupported => {
                let shared_tag = self.fetch_referrers_tag(search.repository, search.subject);
                let own_tags = self.fetch_tagged_manifests(search, 2, DeniedTag::IsError);
                let (tagged, listed) = try_join(own_tags, shared_tag).await?;
                (false, listed, tagged)
            }
        };

        let found = self.fetch_bundles(search, tagged, listed).await?;
        Ok(CollectedBundles { by_api, ..found })
    }

    /// Reads the bundles under the derived tags, as [`UnlistedVotes::Read`] describes.
    pub(crate) async fn read_unlisted_votes(
        &self,
        search: VoteSearch<'_>,
    ) -> Result<CollectedBundles, RegistryError> {
        if self.is_known_to_lack_referrers_api(search)? {
            return Ok(CollectedBundles::default());
        }

        let tagged = match self.fetch_tagged_manifests(search, 1, DeniedTag::IsError).await {
            Err(RegistryError::Denied { .. }) => self.fetch_allowed_tags(search).await?,
            tagged => tagged?,
        };
        self.fetch_bundles(search, tagged, Vec::new()).await
    }

    /// Reads the bundles under the derived tags. A denied read is an error.
    async fn read_tagged_votes(&self, search: VoteSearch<'_>) -> Result<CollectedBundles, RegistryError> {
        let tagged = self.fetch_tagged_manifests(search, 1, DeniedTag::IsError).await?;
        self.fetch_bundles(search, tagged, Vec::new()).await
    }

    async fn fetch_tagged_manifests(
        &self,
        search: VoteSearch<'_>,
        first_batch_size: usize,
        denied: DeniedTag,
    ) -> Result<Vec<TaggedManifest>, RegistryError> {
        let VoteSearch { repository, subject, slots, .. } = search;
        let mut reads = Vec::new();
        for slot in BTreeSet::from_iter(slots) {
            let tags = SlotTags { registry: self, repository, subject, slot };
            reads.push(tags.fetch_manifests(first_batch_size, denied));
        }
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// Reads the derived tags again after a denial, and takes a denied tag for an absent one.
    async fn fetch_allowed_tags(&self, search: VoteSearch<'_>) -> Result<Vec<TaggedManifest>, RegistryError> {
        // Artifactory returns 403 for an absent tag with some logins (<https://github.com/sigstore/cosign/issues/2973>).
        // That is only the cause if the login still works.
        self.fetch_referrers(search.repository, search.subject).await?;
        self.fetch_tagged_manifests(search, 1, DeniedTag::IsAbsent).await
    }

    /// Reads tagged and listed manifests, each once.
    async fn fetch_bundles(
        &self,
        search: VoteSearch<'_>,
        tagged: Vec<TaggedManifest>,
        listed: Vec<Descriptor>,
    ) -> Result<CollectedBundles, RegistryError> {
        let VoteSearch { repository, subject, predicate_types, .. } = search;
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

        if reads.len() > MAX_REFERRERS {
            return Err(RegistryError::TooMany {
                what: format!("attestations of {repository}@{subject}"),
                limit: MAX_REFERRERS,
            });
        }

        let reads = reads.into_iter().map(|entry| async move {
            let _turn = self.memory.wait_for_vote_turn().await;
            // Boxed, so that the reads that wait for their turn are small.
            Box::pin(self.fetch_bundle(repository, subject, entry, predicate_types)).await
        });
        let mut bundles = BTreeMap::new();
        for read in join_until_error(reads.collect()).await? {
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
                let fetched = match self
                    .fetch_manifest_up_to(&reference, MAX_BUNDLE_MANIFEST_BYTES, HttpCaches::Allow)
                    .await
                {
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
