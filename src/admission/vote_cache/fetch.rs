//! Reads the votes on one image from its registries, and adds them to the kept votes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use quorate_cluster::kept::{KeptVotes, KeptVotesHeader, MAX_ENTRY_BYTES};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pack::{ImagePart, ImageParts};
use quorate_types::oci::{Digest, Tag, media_type};
use quorate_verify::policy::VerdictPurpose;

use super::read_queue::MAX_CONCURRENT_READS;
use super::{CacheFreshness, CachedImage, READ_TIMEOUT, ReadCompleteness, RulesGeneration, VoteCache};
use crate::admission::kept_proofs;
use crate::admission::rules::AdmissionRules;
use crate::admission::vote_store::{NewVotes, VoteFileRevision, VoteOrigin};
use crate::admission::votes_to_keep::{VoteSelection, has_dissent_or_conflict, select_votes_to_keep};
use crate::clock;
use crate::image::images::missing_image_error;
use crate::ops::context::JudgingContext;
use crate::ops::image_parts::{fetch_required_manifest, verify_image_parts};
use crate::ops::requirements::build_requirements;
use crate::ops::sign::annotate_bundle;
use crate::registry::{KnownManifests, Registry, build_bundle_manifest};

impl VoteCache {
    /// Reads an image for a request.
    pub(super) async fn fetch_and_keep_votes(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
    ) -> Result<Arc<CachedImage>, Error> {
        let registry = self.registry().with_deadline(READ_TIMEOUT).with_memory_share(MAX_CONCURRENT_READS);
        let result = Box::pin(self.fetch_with_client(&registry, generation, name)).await;
        if result.is_ok() || !registry.is_over_memory_limit() {
            return result;
        }

        // An image with many votes gets the whole limit of `verify`, but only one image at a time.
        let queue = self.queue_for(&name.reference.repository);
        let _turn = queue.large_read.lock().await;
        Box::pin(self.fetch_with_client(&registry.with_deadline(READ_TIMEOUT), generation, name)).await
    }

    /// Reads an image without a request. This takes no turn in the queues, and downloads no kept manifest.
    pub(in crate::admission) async fn refresh_votes(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
    ) -> Result<Arc<CachedImage>, Error> {
        let registry =
            self.registry().with_deadline(READ_TIMEOUT).with_known_manifests(&self.known_manifests);
        let mut image = name.reference.clone();
        if name.resolved_tag().is_some() {
            let head =
                registry.fetch_manifest_head(&image).await?.ok_or_else(|| missing_image_error(&image))?;
            image = image.repository.at_digest(head.digest);
        }

        if let Some(kept) = self.folder.peek_votes(&image)? {
            add_kept_manifests(&self.known_manifests, &generation.rules, kept);
        }

        let pinned = ImageName { reference: image, pinned_tag: name.tag().cloned() };
        Box::pin(self.fetch_with_client(&registry, generation, &pinned)).await
    }

    async fn fetch_with_client(
        &self,
        registry: &Registry,
        generation: &RulesGeneration,
        name: &ImageName,
    ) -> Result<Arc<CachedImage>, Error> {
        let rules = &*generation.rules;
        let repository = &name.reference.repository;

        let index = fetch_required_manifest(registry, &name.reference).await?;
        let by_digest = repository.at_digest(index.digest);
        if name.resolved_tag().is_some()
            && let Some(cached) = self.find_in_memory(generation, &by_digest)
            && cached.freshness(rules, name) == CacheFreshness::Fresh
        {
            return Ok(cached);
        }

        let context = JudgingContext::new(registry, &rules.policy, &rules.trusts, &rules.evidence_from);
        let (mut parts, skipped) = context.fetch_image_parts(repository.into(), index).await?;

        let mut revision = self.folder.votes_revision(&by_digest);
        let earlier = self.folder.read_votes(&by_digest)?;
        let last_complete_read = earlier.as_ref().map(|earlier| earlier.about.answered);
        for proof in earlier.iter().flat_map(|earlier| kept_proofs::log_proof_parts(&earlier.parts)) {
            parts.add_child(proof.clone());
        }
        let kept_bundles = earlier.map(|earlier| earlier.parts.bundles).unwrap_or_default();
        let kept_digests: BTreeSet<Digest> = kept_bundles.keys().copied().collect();

        let expected = build_requirements(&rules.policy, repository, None, None, VerdictPurpose::Verify)?;
        let expected_for_name = expected.clone().with_tag_of(name);
        let judged = context
            .judge_parts(repository.into(), &mut parts, &skipped, kept_bundles, &expected_for_name)
            .await?;

        let completeness = match judged.unread_origin {
            None => ReadCompleteness::Complete,
            Some(_) if judged.is_approved_without_origin() => ReadCompleteness::WithoutOrigin,
            Some(_) => ReadCompleteness::Partial,
        };
        let answered = match last_complete_read {
            Some(time) if completeness == ReadCompleteness::Partial || rules.is_recent(time) => time,
            _ => clock::now(),
        };

        // The kept votes serve all names of the image.
        let gathered = judged.gathered;
        let verdict = context.decide(&gathered, &expected);
        kept_proofs::add_log_proofs(registry, &rules.policy, &verdict, &mut parts).await;

        let VoteSelection { bundles_to_keep: bundles, bundles_to_remove } =
            select_votes_to_keep(&parts, &kept_digests, &gathered.verified_bundles, MAX_ENTRY_BYTES);
        let mut has_unsaved_dissent = false;
        if !bundles.is_empty() {
            let about = KeptVotesHeader {
                repository: repository.clone(),
                digest: parts.digest(),
                answered,
                tags: BTreeMap::new(),
            };
            let kept = KeptVotes { about, parts: ImageParts { bundles, ..parts.clone() } };
            let has_dissent = has_dissent_or_conflict(&verdict, &gathered.verified_bundles);
            let votes = NewVotes { kept, bundles_to_remove, has_dissent, origin: VoteOrigin::Registry };

            let written = self.write_votes(votes).await;
            has_unsaved_dissent = has_dissent && written.is_none();

            // Another replica may have added votes that this read has not judged.
            if let Some(file) = written
                && file.bundles.iter().all(|digest| parts.bundles.contains_key(digest))
            {
                revision = file.number;
            }
        }

        let read = CachedImage::new(gathered.candidate, gathered.evidence, &parts, answered, revision);
        let read = Arc::new(CachedImage { read_at: Some(Instant::now()), completeness, ..read });

        // Otherwise, requests only get the result of a refresh through the folder.
        if has_unsaved_dissent {
            generation.lock_cache().insert(by_digest, &read);
        }
        Ok(read)
    }

    /// Records that a tag names `image` now, if the image has kept votes.
    pub(in crate::admission) async fn keep_tag_digest(
        &self,
        rules: &AdmissionRules,
        tag: &Tag,
        image: &CachedImage,
    ) {
        let candidate = &image.candidate;
        let repository = candidate.repository();
        let digest = candidate.digest();

        let is_recorded = || {
            let kept = self.folder.find_tag_digest(&repository.at_tag(tag.clone()));
            kept.is_some_and(|(kept_digest, time)| kept_digest == digest && rules.is_recent(time))
        };
        if is_recorded() || self.folder.file_summary(&repository.at_digest(digest)).is_none() {
            return;
        }

        // Many Pods with this tag may start at once.
        let _turn = self.tag_write.lock().await;
        if is_recorded() {
            return;
        }

        let about = KeptVotesHeader {
            repository: repository.clone(),
            digest,
            answered: image.last_complete_read,
            tags: [(tag.clone(), clock::now())].into(),
        };
        let kept = KeptVotes {
            about,
            parts: ImageParts::from_root(candidate.media_type(), candidate.bytes().to_vec()),
        };
        let votes = NewVotes {
            kept,
            bundles_to_remove: BTreeSet::new(),
            has_dissent: false,
            origin: VoteOrigin::Registry,
        };
        self.write_votes(votes).await;
    }

    async fn write_votes(&self, votes: NewVotes) -> Option<VoteFileRevision> {
        let folder = self.folder.clone();
        let written = tokio::task::spawn_blocking(move || folder.add_votes(votes)).await.ok()?;
        written.map_err(|error| self.report_storage_error(error)).ok()
    }
}

/// Adds the manifests of a kept image and of its votes. The manifest of a vote is not kept, but follows from its bundle.
fn add_kept_manifests(known: &KnownManifests, rules: &AdmissionRules, kept: KeptVotes) {
    let gathered =
        verify_image_parts(&kept.about.repository, &kept.parts, Vec::new(), &rules.policy, &rules.trusts);
    for vote in gathered.verified_bundles {
        let time = vote.attestation.verified_time_range().map(|(first, _)| first);
        let annotations = annotate_bundle(vote.attestation.predicate_type(), time);
        if let Ok(manifest) = build_bundle_manifest(&vote.subject, &vote.bundle_bytes, annotations) {
            known.insert(ImagePart {
                media_type: media_type::MANIFEST.to_owned(),
                bytes: manifest.bytes().to_vec(),
            });
        }
    }

    known.insert(kept.parts.root);
    for child in kept.parts.children.into_values().filter(|child| media_type::is_manifest(&child.media_type))
    {
        known.insert(child);
    }
}
