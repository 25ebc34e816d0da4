//! `inspect`: an image and everything that is attached to it, as the registry returns them.

use std::collections::BTreeSet;

use futures_util::future::{try_join, try_join_all, try_join3};
use quorate_clients::registry::{
    CollectedBundles, RawManifest, Referrers, Registry, UnlistedVotes, VoteSearch,
};
use quorate_image::attachment::list_cosign_tags;
use quorate_report::inspect::{
    BundleVerification, COSIGN_TAG_ANNOTATION, ImageSummary, InspectReport, InspectedBundle, ManifestNode,
};
use quorate_types::error::Error;
use quorate_types::limits::MAX_INDEX_MANIFESTS;
use quorate_types::oci::annotation;
use quorate_types::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, Manifest, Reference, Repository, Slot, TagOrDigest,
    media_type,
};
use quorate_verify::attestation::{Bundle, BundleRejection, NamedTrusts};
use quorate_verify::policy::Policy;
use tokio::sync::OnceCell;

use quorate_judge::image_parts::{
    VOTE_PREDICATE_TYPES, accepted_predicate_types, fetch_required_manifest, verify_any_bundle,
};

/// An image to inspect.
#[derive(Debug)]
pub(crate) struct InspectRequest {
    /// The image. A tag is resolved once.
    pub(crate) image: Reference,
    /// Names the builders. It also names the slots of the votes that have tags.
    pub(crate) policy: Option<Policy>,
    /// The trusted keys and authorities. Statements are verified only if there is a policy, too.
    pub(crate) trusts: Option<NamedTrusts>,
}

/// Reads an image, its votes and other attached artifacts.
///
/// # Errors
/// If a part could not be read.
pub(crate) async fn inspect_image(
    registry: &Registry,
    request: &InspectRequest,
) -> Result<InspectReport, Error> {
    let repository = &request.image.repository;
    let policy_and_trusts = request.policy.as_ref().zip(request.trusts.as_ref());
    let slots = request.policy.as_ref().map(Policy::slots);
    let inspector =
        ImageInspector { registry, repository, policy_and_trusts, slots: OnceCell::new_with(slots) };

    let resolved = async { fetch_required_manifest(registry, &request.image).await };
    // If the digest is known, the attached artifacts are listed while the image is read.
    let (raw, listed) = match request.image.target {
        TagOrDigest::Digest(digest) => {
            let (raw, listed) = try_join(resolved, inspector.list_referrers(digest)).await?;
            (raw, Some(listed))
        }
        TagOrDigest::Tag(_) => (resolved.await?, None),
    };

    let descriptor = Descriptor::from_content(&raw.media_type, &raw.bytes);
    let digest = descriptor.digest;
    let collected = async {
        let listed = match listed {
            Some(listed) => listed,
            None => inspector.list_referrers(digest).await?,
        };
        inspector.collect_attachments(digest, listed).await
    };

    let root = if media_type::is_index(&raw.media_type) {
        let (mut root, bundles) = match ImageIndex::parse(raw.bytes) {
            Err(error) => (
                ManifestNode { problem: Some(error.to_string()), ..empty_manifest_node(descriptor) },
                Vec::new(),
            ),
            Ok(index) => {
                let children = index
                    .manifests
                    .iter()
                    .take(MAX_INDEX_MANIFESTS)
                    .map(|child| inspector.inspect_child(child));
                let (children, collected) = try_join(try_join_all(children), collected).await?;
                let hidden_count = index.manifests.len().saturating_sub(MAX_INDEX_MANIFESTS);
                let problem =
                    (hidden_count > 0).then(|| format!("{hidden_count} more manifests are not shown"));
                let root = ManifestNode {
                    children,
                    others: collected.others.clone(),
                    problem,
                    ..empty_manifest_node(descriptor)
                };
                (root, inspector.check_bundles(collected))
            }
        };
        root.bundles = bundles;
        root
    } else {
        let (read, collected) = try_join(inspector.read_manifest_content(raw), collected).await?;
        inspector.build_node(descriptor, read, collected)
    };
    Ok(InspectReport { repository: repository.clone(), root })
}

struct ImageInspector<'a> {
    registry: &'a Registry,
    repository: &'a Repository,
    policy_and_trusts: Option<(&'a Policy, &'a NamedTrusts)>,
    /// The slots of the policy. Without a policy, they are only listed if the registry has no referrers API.
    slots: OnceCell<Vec<Slot>>,
}

/// What a manifest and its configuration describe.
enum ManifestContent {
    Image(ImageSummary),
    OtherArtifact,
    /// The reason why the manifest or the configuration could not be read.
    Unreadable(String),
}

fn empty_manifest_node(descriptor: Descriptor) -> ManifestNode {
    ManifestNode {
        descriptor,
        image: None,
        problem: None,
        children: Vec::new(),
        bundles: Vec::new(),
        others: Vec::new(),
    }
}

impl ImageInspector<'_> {
    async fn inspect_child(&self, child: &Descriptor) -> Result<ManifestNode, Error> {
        let problem = |what: &str| {
            Ok(ManifestNode { problem: Some(what.to_owned()), ..empty_manifest_node(child.clone()) })
        };
        if media_type::is_index(&child.media_type) {
            return problem("an index inside an index is not inspected");
        }
        if !media_type::is_manifest(&child.media_type) {
            return problem("not the manifest of an image");
        }

        let read = async {
            match self.registry.fetch_manifest(&self.repository.at_digest(child.digest)).await? {
                Some(raw) => {
                    let manifest = Manifest::parse(raw.bytes.clone()).ok();
                    let artifact_type = manifest.and_then(|manifest| manifest.artifact_type);
                    Ok((self.read_manifest_content(raw).await?, artifact_type))
                }
                None => Ok::<_, Error>((
                    ManifestContent::Unreadable("the registry does not have it".to_owned()),
                    None,
                )),
            }
        };
        let collected =
            async { self.collect_attachments(child.digest, self.list_referrers(child.digest).await?).await };

        let ((read, artifact_type), collected) = try_join(read, collected).await?;
        let artifact_type = child.artifact_type.clone().or(artifact_type);
        Ok(self.build_node(Descriptor { artifact_type, ..child.clone() }, read, collected))
    }

    fn build_node(
        &self,
        descriptor: Descriptor,
        read: ManifestContent,
        collected: CollectedBundles,
    ) -> ManifestNode {
        let (image, problem) = match read {
            ManifestContent::Image(image) => (Some(image), None),
            ManifestContent::OtherArtifact => (None, None),
            ManifestContent::Unreadable(problem) => (None, Some(problem)),
        };

        let others = collected.others.clone();
        ManifestNode {
            image,
            problem,
            others,
            bundles: self.check_bundles(collected),
            ..empty_manifest_node(descriptor)
        }
    }

    /// Reads the configuration of an image.
    async fn read_manifest_content(&self, raw: RawManifest) -> Result<ManifestContent, Error> {
        let manifest = match Manifest::parse(raw.bytes) {
            Ok(manifest) => manifest,
            Err(error) => return Ok(ManifestContent::Unreadable(error.to_string())),
        };

        let config_descriptor = &manifest.config;
        if !media_type::is_config(&config_descriptor.media_type) {
            return Ok(ManifestContent::OtherArtifact);
        }
        if config_descriptor.size > ImageConfig::MAX_BYTES {
            let problem = format!(
                "the configuration {} has {} bytes",
                config_descriptor.digest, config_descriptor.size
            );
            return Ok(ManifestContent::Unreadable(problem));
        }

        let found = self
            .registry
            .fetch_blob(
                self.repository,
                config_descriptor.digest,
                Some(config_descriptor.size),
                ImageConfig::MAX_BYTES,
            )
            .await?;
        let Some(bytes) = found else {
            let problem =
                format!("the registry does not have the configuration {}", config_descriptor.digest);
            return Ok(ManifestContent::Unreadable(problem));
        };

        Ok(match ImageConfig::parse(&bytes) {
            Err(error) => ManifestContent::Unreadable(error.to_string()),
            Ok(config) => ManifestContent::Image(ImageSummary {
                config: config.digest,
                platform: config.platform.to_string(),
                revision: config
                    .labels
                    .get(annotation::REVISION)
                    .or(manifest.annotations.get(annotation::REVISION))
                    .cloned(),
                layers: manifest.layers.len(),
                size: manifest.layers.iter().map(|layer| layer.size).fold(0, u64::saturating_add),
            }),
        })
    }

    async fn list_referrers(&self, digest: Digest) -> Result<Referrers, Error> {
        Ok(self.registry.fetch_referrers(self.repository, digest).await?)
    }

    /// Reads the votes on a manifest, and lists its other attachments.
    async fn collect_attachments(
        &self,
        digest: Digest,
        listed: Referrers,
    ) -> Result<CollectedBundles, Error> {
        let has_referrers_api = matches!(listed, Referrers::Listed(_));
        let tagged_referrers = async {
            // Without the referrers API, the search for votes reads this tag.
            if !has_referrers_api {
                return Ok(Vec::new());
            }
            Ok(self.registry.list_tagged_referrers(self.repository, digest).await?)
        };

        let listed_digests: BTreeSet<Digest> = match &listed {
            Referrers::Listed(entries) => entries.iter().map(|entry| entry.digest).collect(),
            Referrers::Unsupported => BTreeSet::new(),
        };
        let (mut collected, tagged_referrers, cosign_tags) =
            try_join3(self.collect_votes(digest, listed), tagged_referrers, self.read_cosign_tags(digest))
                .await?;

        collected
            .others
            .extend(tagged_referrers.into_iter().filter(|entry| !listed_digests.contains(&entry.digest)));
        // Only cosign's tags have this annotation in the report.
        for referrer in &mut collected.others {
            referrer.annotations.remove(COSIGN_TAG_ANNOTATION);
        }
        collected.others.extend(cosign_tags);
        Ok(collected)
    }

    /// The manifests under cosign's tags, each with its tag as an annotation.
    async fn read_cosign_tags(&self, subject: Digest) -> Result<Vec<Descriptor>, Error> {
        let reads = list_cosign_tags(subject).map(|tag| async move {
            let found = self.registry.fetch_cosign_tag(self.repository, &tag).await?;
            Ok::<_, Error>(found.map(|bytes| Descriptor {
                annotations: [(COSIGN_TAG_ANNOTATION.to_owned(), tag.to_string())].into(),
                ..Descriptor::from_content(&media_type::detect_media_type(&bytes).unwrap_or_default(), &bytes)
            }))
        });
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    async fn collect_votes(&self, digest: Digest, listed: Referrers) -> Result<CollectedBundles, Error> {
        let types = match self.policy_and_trusts {
            Some((policy, _)) => accepted_predicate_types(policy, self.repository),
            None => VOTE_PREDICATE_TYPES.to_vec(),
        };

        let slots = match listed {
            Referrers::Listed(_) if self.policy_and_trusts.is_none() => &[],
            // Without a policy, only the list of all tags shows the slots.
            _ => self.slots.get_or_try_init(|| self.registry.list_slots(self.repository)).await?.as_slice(),
        };
        let search =
            VoteSearch { repository: self.repository, subject: digest, slots, predicate_types: &types };
        Ok(self.registry.read_votes_with_referrers(search, listed, UnlistedVotes::Read).await?)
    }

    fn check_bundles(&self, collected: CollectedBundles) -> Vec<InspectedBundle> {
        let mut inspected: Vec<InspectedBundle> =
            collected.bundles.iter().map(|bytes| self.check_bundle(bytes)).collect();
        inspected.extend(collected.skipped.into_iter().map(|skipped| InspectedBundle {
            bundle: skipped.digest,
            statement: None,
            statement_digest: None,
            verification: BundleVerification::Rejected { reason: skipped.reason, detail: skipped.detail },
        }));
        inspected
    }

    fn check_bundle(&self, bytes: &[u8]) -> InspectedBundle {
        let parsed = Bundle::parse(bytes);
        let statement = parsed.as_ref().ok().map(|bundle| bundle.statement().clone());
        let statement_digest = parsed.as_ref().ok().map(Bundle::payload_digest);
        let bundle = Digest::of(bytes);

        let rejected = |rejection: BundleRejection, statement| InspectedBundle {
            bundle: rejection.bundle,
            statement,
            statement_digest,
            verification: BundleVerification::Rejected { reason: rejection.reason, detail: rejection.detail },
        };
        let Some((policy, trusts)) = self.policy_and_trusts else {
            return match parsed {
                Ok(_) => InspectedBundle {
                    bundle,
                    statement,
                    statement_digest,
                    verification: BundleVerification::Unverified,
                },
                Err(why) => rejected(BundleRejection::from_unreadable_bytes(bytes, why), None),
            };
        };
        let proven = match verify_any_bundle(bytes, policy, trusts) {
            Ok(proven) => proven,
            Err(rejection) => return rejected(*rejection, statement),
        };

        let (statement_digest, signer) = proven.statement_digest_and_signer();
        let builder = policy.find_builder(signer);
        let builder = builder.map_or_default(|builder| builder.name.clone());
        let time = proven.verified_time_range().map(|(first, _)| first);
        InspectedBundle {
            bundle,
            statement,
            statement_digest: Some(statement_digest),
            verification: BundleVerification::Proven { builder, time },
        }
    }
}
