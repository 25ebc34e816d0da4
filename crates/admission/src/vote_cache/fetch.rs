//! Reads the votes on one image from its registries, and adds them to the kept votes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use quorate_clients::registry::{
    ContentStore, RawManifest, Registry, RegistryError, annotate_bundle, build_bundle_manifest,
};
use quorate_cluster::kept::{KeptVotes, KeptVotesHeader, MAX_ENTRY_BYTES};
use quorate_judge::context::{JudgingContext, OriginWait, VotePurpose};
use quorate_judge::image_parts::verify_image_parts;
use quorate_judge::requirements::build_requirements;
use quorate_storage::images::missing_image_error;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Reference, Repository, media_type};
use quorate_verify::policy::VerdictPurpose;

use super::memory::{
    CacheFreshness, CachedImage, ReadCompleteness, ReadOutcome, RulesGeneration, VoteSource,
};
use super::outage_rule::NameKind;
use super::read_turns::ReadTurn;
use super::registry_state::is_access_failure;
use super::{PROBE_TIMEOUT, READ_TIMEOUT, VoteCache};
use crate::kept_proofs;
use crate::rules::{AdmissionRules, digest_in};
use crate::vote_folder::{NewVotes, VoteFileRevision, VoteOrigin};
use crate::vote_import::import_foreign_dissent;
use crate::votes_to_keep::{VoteSelection, has_dissent_or_conflict, select_votes_to_keep};

/// The digest of `image`, if `name` is a tag that points to it, and that digest is exempt.
fn find_exempt_digest(rules: &AdmissionRules, name: &ImageName, image: &Reference) -> Option<Digest> {
    digest_in(image).filter(|_| name.resolved_tag().is_some() && !rules.needs_votes_on(image))
}

/// Passes on the error of a mirror or its origin. The other one may supply the image, but a status of 429 or 5xx has held up
/// the requests that wait for `turn`.
fn record_failed_status(turn: Option<&ReadTurn>, error: impl Into<Error>) -> Error {
    let error = error.into();
    if let (Some(turn), Some(RegistryError::Server { .. } | RegistryError::Throttled { .. })) =
        (turn, error.find_cause())
    {
        turn.record_access_failure();
    }
    error
}

impl VoteCache {
    /// Reads an image for a request.
    pub(super) async fn fetch_for_request(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
        turn: Option<&ReadTurn>,
    ) -> Result<ReadOutcome, Error> {
        let new_client = || {
            let client = self.client(generation, READ_TIMEOUT).with_mirror_time_limit();
            if self.classify_name(name) == NameKind::Kept { client.with_quick_retries() } else { client }
        };
        let read = |registry| self.fetch_unless_fresh(registry, generation, name, turn).boxed();
        self.read_within_memory(&generation.rules, &name.reference.repository, turn, new_client, read).await
    }

    /// Reads the image that `name` leads to. For a new tag of an image in memory, the index is enough.
    async fn fetch_unless_fresh(
        &self,
        registry: Registry,
        generation: &RulesGeneration,
        name: &ImageName,
        turn: Option<&ReadTurn>,
    ) -> Result<ReadOutcome, Error> {
        // The manifest of a new tag is probably new too, so a HEAD request would only add a round trip.
        let mut image = name.reference.clone();
        if self.folder.find_tag_digest(&image).is_some() {
            image = self.fetch_tag(&registry, &image, turn).await?;
            if let Some(known) = self.find_known_outcome(generation, &image, name) {
                return Ok(known);
            }
        }

        let (registry, index) = self.fetch_index(&registry, &generation.rules, &image, turn).await?;
        let image = image.repository.at_digest(index.digest);
        if let Some(known) = self.find_known_outcome(generation, &image, name) {
            return Ok(known);
        }

        let fetch =
            self.fetch_and_keep_votes(&registry, generation, name, index, OriginWait::Admission, turn);
        Box::pin(fetch).await.map(ReadOutcome::Votes)
    }

    /// Reads an image, even if it is in memory.
    pub(super) async fn fetch_for_refresh(
        &self,
        generation: &RulesGeneration,
        name: &ImageName,
        time_limit: Duration,
    ) -> Result<ReadOutcome, Error> {
        let new_client = || self.client(generation, time_limit);
        let read = |registry| self.fetch_again(registry, generation, name).boxed();
        self.read_within_memory(&generation.rules, &name.reference.repository, None, new_client, read).await
    }

    async fn fetch_again(
        &self,
        registry: Registry,
        generation: &RulesGeneration,
        name: &ImageName,
    ) -> Result<ReadOutcome, Error> {
        let image = match name.resolved_tag() {
            Some(_) => self.fetch_tag(&registry, &name.reference, None).await?,
            None => name.reference.clone(),
        };

        // The manifests of an image without votes are in no file.
        let registry = registry.with_manifest_store(&self.known_manifests);
        let fetch = async {
            let (registry, index) = self.fetch_index(&registry, &generation.rules, &image, None).await?;
            Box::pin(self.fetch_and_keep_votes(&registry, generation, name, index, OriginWait::Refresh, None))
                .await
        };

        // The votes on an exempt digest keep its tag for an outage. But its Pods also start without them.
        fetch.await.map(ReadOutcome::Votes).or_else(|error| {
            find_exempt_digest(&generation.rules, name, &image).map(ReadOutcome::Exempt).ok_or(error)
        })
    }

    /// The outcome for a tag that the registry has resolved to `image`, if that image is exempt, or if its votes in memory
    /// need no refresh.
    fn find_known_outcome(
        &self,
        generation: &RulesGeneration,
        image: &Reference,
        name: &ImageName,
    ) -> Option<ReadOutcome> {
        name.resolved_tag()?;
        if let Some(digest) = find_exempt_digest(&generation.rules, name, image) {
            return Some(ReadOutcome::Exempt(digest));
        }

        let reload = || self.reload_approved_votes(generation, image, name);
        let cached = self.find_in_memory(generation, image).or_else(reload)?;
        let is_fresh = cached.freshness(&generation.rules, name) == CacheFreshness::Fresh;
        is_fresh.then_some(ReadOutcome::Votes(cached))
    }

    /// The image that a tag names. Docker Hub does not count this HEAD request as a pull.
    async fn fetch_tag(
        &self,
        registry: &Registry,
        tag: &Reference,
        turn: Option<&ReadTurn>,
    ) -> Result<Reference, Error> {
        let read = |client: Registry| async move {
            let head =
                client.fetch_manifest_head(tag).await.map_err(|error| record_failed_status(turn, error))?;
            self.confirm_if_absent(&client, tag, head).await
        };
        let lookup = registry.read_mirror_or_origin(&tag.repository, read).boxed();
        let head = self.look_up(registry, tag, lookup).await?;
        head.map(|head| tag.repository.at_digest(head.digest)).ok_or_else(|| missing_image_error(tag))
    }

    /// The index of an image, and the client of the mirror or origin that has it. That client does not download kept
    /// manifests again.
    async fn fetch_index(
        &self,
        registry: &Registry,
        rules: &AdmissionRules,
        image: &Reference,
        turn: Option<&ReadTurn>,
    ) -> Result<(Registry, RawManifest), Error> {
        let mut registry = registry.clone();
        if self.folder.file_summary(image).is_some()
            && let Some(kept) = self.folder.read_votes(image)?
        {
            add_kept_manifests(&self.known_manifests, rules, kept);
            registry = registry.with_manifest_store(&self.known_manifests);
        }

        let read = |client: Registry| async move {
            let index =
                client.fetch_manifest(image).await.map_err(|error| record_failed_status(turn, error))?;
            self.confirm_if_absent(&client, image, index).await
        };
        let lookup = registry.find_supplier(&image.repository, read).boxed();
        self.look_up(&registry, image, lookup).await?.ok_or_else(|| missing_image_error(image))
    }

    /// Runs the first request for an image. If a new name hangs, that shows nothing about its registry.
    async fn look_up<T>(&self, registry: &Registry, image: &Reference, lookup: BoxFuture<'_, T>) -> T {
        match self.classify_name(&image.clone().into()) {
            NameKind::Kept => lookup.await,
            NameKind::New => registry.read_beside_probes(&image.repository, lookup).await,
        }
    }

    /// Passes on the result of a read. If the cluster may know the image, it matters whether a 404 is from a proxy.
    async fn confirm_if_absent<T>(
        &self,
        registry: &Registry,
        image: &Reference,
        found: Option<T>,
    ) -> Result<Option<T>, Error> {
        let may_be_kept = || self.is_importing() || self.folder.last_read(image).is_some();
        if found.is_none() && may_be_kept() {
            Box::pin(registry.confirm_missing_image(image)).await?;
        }
        Ok(found)
    }

    async fn fetch_and_keep_votes(
        &self,
        registry: &Registry,
        generation: &RulesGeneration,
        name: &ImageName,
        index: RawManifest,
        origin_wait: OriginWait,
        turn: Option<&ReadTurn>,
    ) -> Result<Arc<CachedImage>, Error> {
        let rules = &*generation.rules;
        let repository = &name.reference.repository;
        let by_digest = repository.at_digest(index.digest);
        rules.check_can_verify(repository)?;

        let context = JudgingContext::new(
            registry,
            &rules.policy,
            &rules.trusts,
            &rules.votes_from,
            VotePurpose::Check,
        )
        .with_origin_wait(origin_wait);
        let fetched = context.fetch_image_parts(repository.into(), index.clone()).await;
        if fetched.as_ref().is_err_and(is_access_failure) {
            Box::pin(self.keep_readable_dissents(registry, rules, repository, &index)).await;
        }
        let (mut parts, skipped) = fetched?;

        let revision = self.folder.votes_revision(&by_digest);
        let earlier = self.folder.read_votes(&by_digest)?;
        let last_complete_read = earlier.as_ref().map(|earlier| earlier.header.answered);
        for proof in earlier.iter().flat_map(|earlier| kept_proofs::log_proof_parts(&earlier.parts)) {
            parts.add_child(proof.clone());
        }
        let kept_bundles = earlier.map_or_default(|earlier| earlier.parts.bundles);
        let kept_digests: BTreeSet<Digest> = kept_bundles.keys().copied().collect();

        let expected = build_requirements(&rules.policy, repository, None, None, VerdictPurpose::Verify)?;
        let expected_for_name = expected.clone().with_tag_of(name);
        let origin_start = clock::monotonic_now();
        let judged = context
            .judge_parts(repository.into(), &mut parts, &skipped, kept_bundles, &expected_for_name)
            .await?;

        // A silent origin is skipped, and holds up no request. Behind a firewall, each long queue would else get kept votes.
        if let (Some(turn), Some(unread)) = (turn, &judged.unread_origin)
            && unread.failure.is_outage()
            && registry.with_mirrors(None).last_answer_time(&unread.repository) >= Some(origin_start)
        {
            turn.record_access_failure();
        }

        let completeness = match judged.unread_origin {
            None => ReadCompleteness::Complete,
            Some(_) if judged.is_approved_without_origin() => ReadCompleteness::WithoutOrigin,
            Some(_) => ReadCompleteness::Partial,
        };
        let last_complete_read = match last_complete_read {
            Some(time) if completeness == ReadCompleteness::Partial || rules.is_recent(time) => time,
            _ => clock::now(),
        };

        // The kept votes serve all names of the image.
        let gathered = judged.gathered;
        let verdict = context.decide(&gathered, &expected);
        // A log may need its mirror, even if the image came from its origin.
        let log_client = registry.with_mirrors(rules.cluster.as_ref());
        kept_proofs::add_log_proofs(&log_client, &rules.policy, &verdict, &mut parts).await;

        let selection =
            select_votes_to_keep(&parts, &kept_digests, &gathered.verified_bundles, MAX_ENTRY_BYTES);
        let has_dissent = has_dissent_or_conflict(&verdict, &gathered.verified_bundles);
        let header = KeptVotesHeader {
            repository: repository.clone(),
            digest: parts.digest(),
            answered: last_complete_read,
            tags: BTreeMap::new(),
        };
        let written = self.write_votes(header, &parts, selection, has_dissent).await;

        // Another replica may have added votes that this read has not judged.
        let is_judged =
            |file: &&VoteFileRevision| file.bundles.iter().all(|digest| parts.bundles.contains_key(digest));
        let revision = written.as_ref().filter(is_judged).map_or(revision, |file| file.number);
        let source =
            VoteSource { read_at: Some(clock::monotonic_now()), completeness, last_complete_read, revision };
        let image = CachedImage::new(gathered, &parts, source);

        // Otherwise, requests only get the result of a refresh through the folder.
        if has_dissent && written.is_none() {
            generation.lock_memory().insert_image(&image);
        }
        Ok(image)
    }

    /// Reads the repositories of `--votes-from` one by one, after one of them has failed. The kept votes decide
    /// next, and must include a dissent in the other repositories.
    async fn keep_readable_dissents(
        &self,
        registry: &Registry,
        rules: &AdmissionRules,
        repository: &Repository,
        index: &RawManifest,
    ) {
        if rules.votes_from.is_empty() {
            return;
        }
        let Some(mut kept) = self.folder.get(&repository.at_digest(index.digest)) else { return };

        let none: &[Repository] = &[];
        let selections: Vec<_> = [none].into_iter().chain(rules.votes_from.chunks(1)).collect();
        for others in selections {
            let client = registry.with_deadline(PROBE_TIMEOUT).within_memory_share_of(registry);
            let context =
                JudgingContext::new(&client, &rules.policy, &rules.trusts, others, VotePurpose::Check);
            let Ok((parts, _)) = context.fetch_image_parts(repository.into(), index.clone()).await else {
                continue;
            };

            kept.parts.bundles.extend(parts.bundles);
            if let Err(error) = import_foreign_dissent(&self.folder, rules, &kept) {
                self.report_storage_error(error);
            }
        }
    }

    /// Adds the selected votes to the file of an image. `None` if there are none, or if they cannot be written.
    async fn write_votes(
        &self,
        header: KeptVotesHeader,
        parts: &ImageParts,
        selection: VoteSelection,
        has_dissent: bool,
    ) -> Option<VoteFileRevision> {
        let VoteSelection { bundles_to_keep: bundles, bundles_to_remove } = selection;
        if bundles.is_empty() {
            return None;
        }

        let kept = KeptVotes { header, parts: ImageParts { bundles, ..parts.clone() } };
        let votes = NewVotes { kept, bundles_to_remove, has_dissent, origin: VoteOrigin::Registry };
        let folder = self.folder.clone();
        let written = tokio::task::spawn_blocking(move || folder.add_votes(votes)).await.ok()?;
        written.map_err(|error| self.report_storage_error(error)).ok()
    }
}

/// Adds the manifests of a kept image and of its votes. The manifest of a vote is not kept, but follows from its bundle.
fn add_kept_manifests(known: &ContentStore, rules: &AdmissionRules, kept: KeptVotes) {
    let gathered =
        verify_image_parts(&kept.header.repository, &kept.parts, Vec::new(), &rules.policy, &rules.trusts);
    for vote in gathered.verified_bundles {
        let time = vote.attestation.verified_time_range().map(|(first, _)| first);
        let annotations = annotate_bundle(vote.attestation.predicate_type(), time);
        if let Ok(manifest) = build_bundle_manifest(&vote.subject, &vote.bundle_bytes, annotations) {
            known.insert(manifest.bytes());
        }
    }

    known.insert(&kept.parts.root.bytes);
    for child in kept.parts.children.into_values().filter(|child| media_type::is_manifest(&child.media_type))
    {
        known.insert(&child.bytes);
    }
}
