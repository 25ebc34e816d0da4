//! The verdicts on the tags of the build repository, by the rules for the public one. They never move a tag: they give the
//! ceilings, and show what is older than the quorum.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;
use quorate_clients::registry::are_pulls_reserved;
use quorate_judge::context::{ImageRepositories, JudgedImage};
use quorate_judge::image_parts::{GatheredImage, fetch_required_manifest, list_child_manifests};
use quorate_report::publish::{OfferReport, OfferResult};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::policy::alarms::CheckedTag;
use quorate_verify::policy::plan::ceilings::Ceiling;
use quorate_verify::policy::plan::offers::{OfferSkipCause, is_channel};
use quorate_verify::policy::{ReleaseExpectations, Verdict};

use super::PublishRun;
use super::release_tags::ComparedTags;

impl PublishRun<'_> {
    pub(super) async fn read_ceilings(&mut self) {
        let listed = self.tags.build.listed.iter();
        let moving: Vec<_> = listed.filter(|tag| self.publisher.follows_versions(tag)).cloned().collect();

        for tag in moving {
            match self.request.unless_interrupted(self.read_ceiling(&tag)).await {
                Some(Ok(Some(ceiling))) => self.ceilings.insert(tag, ceiling),
                Some(Err(error)) => drop(self.unknown_ceilings.insert(tag, error)),
                // After an interrupt, nothing is offered.
                Some(Ok(None)) | None => {}
            }
        }
    }

    async fn read_ceiling(&self, tag: &Tag) -> Result<Option<Ceiling>, Error> {
        let unreadable = &self.tags.build.unreadable;
        let Some(image) = self.tags.build.find_digest(tag) else {
            return unreadable.get(tag).cloned().map_or(Ok(None), Err);
        };

        let mut verdict = None;
        if self.publisher.needs_votes_for_ceiling(tag) {
            verdict = Some(
                self.judge_built_image(image, &ReleaseExpectations::for_tagged_release(tag)).await?.verdict,
            );
        }
        let ceiling = self.publisher.find_ceiling(tag, verdict.as_ref().and_then(Verdict::approval));

        // An unreadable version tag may point to this image.
        let mut unread_versions =
            unreadable.iter().filter(|(other, _)| self.tags.build.versions.contains_key(other));
        match unread_versions.next() {
            Some((_, error)) if ceiling.is_none() => Err(error.clone()),
            _ => Ok(ceiling),
        }
    }

    /// The checks of the offered versions that the public repository lacks. Only a refused offer and a dry run need them.
    pub(super) async fn check_offered_versions(&self) -> Result<Vec<CheckedTag>, Error> {
        if !self.request.dry_run && !self.offers.iter().any(OfferReport::is_unapproved) {
            return Ok(Vec::new());
        }

        let is_missing = |offer: &&OfferReport| match offer.result {
            OfferResult::Refused(_) | OfferResult::Skipped(OfferSkipCause::Withdrawn) => true,
            OfferResult::Published(_) => self.request.dry_run,
            OfferResult::Skipped(_) | OfferResult::Undecided(..) => false,
        };
        let mut checks = Vec::new();
        for OfferReport { tag, .. } in
            self.offers.iter().filter(|offer| offer.version.is_some()).filter(is_missing)
        {
            let kind = self.publisher.names.rules.iter().find_map(|rule| rule.find_tag_kind(tag));
            let Some((image, kind)) = self.tags.build.find_digest(tag).zip(kind) else { continue };

            let JudgedImage { gathered, verdict, .. } = self.verify_built_tag(image, tag).await?;
            let GatheredImage { candidate, evidence, .. } = &gathered;
            checks.push(CheckedTag::classify(
                self.request.policy,
                candidate,
                evidence,
                clock::now(),
                tag,
                kind,
                &verdict,
            ));
        }
        Ok(checks)
    }

    /// The public versions and lines under which the build repository has another, approved image.
    pub(super) async fn list_replaced_tags(&self, tags: &ComparedTags) -> Result<BTreeSet<Tag>, Error> {
        // `latest` is never older than the quorum.
        let is_in_question = |tag: &&Tag| {
            tags.differs(tag)
                && !is_channel(self.publisher.names.rules, tag)
                && !self.publisher.points_to_excluded_version(tag)
        };

        let mut replaced = BTreeSet::new();
        for tag in tags.list_common().filter(is_in_question) {
            let Some(image) = tags.build.find_digest(tag) else { continue };
            if self.verify_built_tag(image, tag).await?.verdict.approval().is_some() {
                replaced.insert(tag.clone());
            }
        }
        Ok(replaced)
    }

    /// Whether an offer of this tag is worth its downloads. The answer only costs the index, and never a reserved pull.
    pub(super) async fn may_have_votes(&self, tag: &Tag) -> bool {
        let request = self.request;
        let context = self.context(&request.votes_from, request.step_timeout);
        let search = async {
            let root = fetch_required_manifest(&context.registry, &request.build.at_tag(tag.clone())).await?;
            let parts = ImageParts::from_root(&root.media_type, root.bytes);
            let children = list_child_manifests(&parts, request.policy, request.public);
            try_join_all(children.iter().map(|child| context.has_bundles(request.build, child.digest))).await
        };

        // The offer reports each other failure.
        Box::pin(search).await.map_or_else(|error| !are_pulls_reserved(&error), |found| found.contains(&true))
    }

    async fn verify_built_tag(&self, image: Digest, tag: &Tag) -> Result<JudgedImage, Error> {
        let expected = ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
        self.judge_built_image(image, &expected).await
    }

    async fn judge_built_image(
        &self,
        image: Digest,
        expected: &ReleaseExpectations,
    ) -> Result<JudgedImage, Error> {
        let request = self.request;
        let context = self.context(&request.votes_from, request.step_timeout);
        let judged = async {
            let root = fetch_required_manifest(&context.registry, &request.build.at_digest(image)).await?;
            let location = ImageRepositories { stored_in: request.build, judged_as: request.public };
            context.fetch_and_judge(location, root, expected).await
        };
        self.snapshot.registry.use_reserved_pulls(Box::pin(judged)).await
    }
}
