//! The first step of a promotion: the verdict. A release from another repository is judged there, copied, and judged again
//! at the destination.

use std::collections::BTreeSet;
use std::pin::pin;
use std::sync::Arc;

use futures_util::future::{Either, ready, select, try_join};
use quorate_clients::registry::{RawManifest, RegistryError};
use quorate_judge::context::{ImageRepositories, JudgedImage, JudgingContext, ReadVotes};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_judge::requirements::refuse_quorum_below_policy;
use quorate_judge::version_tags::VersionTags;
use quorate_report::attachments::AttachmentResult;
use quorate_report::promote::{CopySummary, PromoteReport};
use quorate_report::verdict::VerdictNoteCode;
use quorate_system::clock;
use quorate_system::files::journal::Journal;
use quorate_system::sync::lock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::{ReleaseExpectations, Verdict, VerdictPurpose, decide};
use quorate_verify::unread_votes::{UnreadVotes, is_valid_without_unread_votes, lacks_votes};
use serde_json::json;

use super::current_tags::EarlyTags;
use super::early_tags::Attempt;
use super::run::{ApprovedImage, PromotionEarlyEnd, PromotionRun};
use crate::ops::attachments::{copy_attachments, find_release_attachments};
use crate::ops::promote::copy;

/// An approved release, with the report so far.
pub(super) struct JudgedRelease {
    pub(super) image: Arc<ApprovedImage>,
    pub(super) report: PromoteReport,
}

/// A verdict, and what else the first step has read and written.
struct Judgement {
    judged: JudgedImage,
    version_tags: VersionTags,
    remarks: Vec<String>,
    copied: Option<CopySummary>,
    attachments: Vec<AttachmentResult>,
}

impl PromotionRun<'_> {
    pub(super) async fn judge_release(
        &self,
        image: &RawManifest,
        attempt: Attempt,
        journal: &mut Journal,
    ) -> Result<(JudgedRelease, Option<EarlyTags>), PromotionEarlyEnd> {
        let (judgement, early_tags) = if self.request.is_copy() {
            Box::pin(self.judge_and_copy(image, attempt, journal)).await?
        } else if *self.request.destination() != self.request.image.repository {
            (Box::pin(self.judge_as_if_copied(image)).await?, None)
        } else {
            return self.judge_release_at_source(image, attempt, journal).await;
        };

        Ok((self.require_approval(judgement, journal)?, early_tags))
    }

    pub(super) async fn judge_release_at_source(
        &self,
        image: &RawManifest,
        attempt: Attempt,
        journal: &mut Journal,
    ) -> Result<(JudgedRelease, Option<EarlyTags>), PromotionEarlyEnd> {
        let judge = async { self.require_approval(self.judge_with_version_tags(image).await?, journal) };
        self.read_tags_during(Box::pin(judge), image, attempt).await
    }

    /// The dry run of a copy. The real run also counts the statements that only the destination has, such as a dissent.
    async fn judge_as_if_copied(&self, image: &RawManifest) -> Result<Judgement, Error> {
        let mut judgement = self.judge_with_version_tags(image).await?;
        let verdict = &judgement.judged.verdict;
        let images: Vec<Digest> = verdict.platforms.iter().filter_map(|row| row.digest).collect();

        if verdict.approval().is_some() && self.destination_has_any(&images).await? {
            let votes = self.fetch_votes_of_both_repositories(image).await?;
            judgement.judged = self.decide_with_version_tags(votes, &judgement.version_tags)?;
        }
        Ok(judgement)
    }

    async fn judge_with_version_tags(&self, image: &RawManifest) -> Result<Judgement, Error> {
        let votes = self.fetch_votes_at_source(image).await?;
        let version_tags = self.version_tag_reader().read(&votes.gathered).await?;
        let mut judged = self.decide_with_version_tags(votes, &version_tags)?;

        // A check is repeated after the outage, but a tag stays.
        let is_needed =
            |unread: &mut UnreadVotes| !self.request.allow_rollback && unread.is_origin_of(&judged.verdict);
        if let Some(origin) = judged.unread_origin.take_if(is_needed) {
            return Err(origin.into_error());
        }

        let mut remarks = Vec::new();
        if judged.is_approved_without_origin() {
            remarks.push(VerdictNoteCode::OriginUnread.text().to_owned());
        }
        remarks.extend(self.describe_other_versions(&judged, &version_tags));
        Ok(Judgement { judged, version_tags, remarks, copied: None, attachments: Vec::new() })
    }

    async fn judge_and_copy(
        &self,
        image: &RawManifest,
        attempt: Attempt,
        journal: &mut Journal,
    ) -> Result<(Judgement, Option<EarlyTags>), PromotionEarlyEnd> {
        // This runs during the verdict, and a refusal does not wait for it.
        let registry = self.context.registry.with_deadline(self.request.copy_timeout);
        let presence = pin!(copy::find_present_manifests(&registry, self.request.destination(), image));
        let (mut judgement, presence) =
            match select(Box::pin(self.judge_with_version_tags(image)), presence).await {
                Either::Left((judgement, presence)) => (judgement?, Either::Left(presence)),
                Either::Right((present, judgement)) => (judgement.await?, Either::Right(ready(present))),
            };
        let Some(approval) = judgement.judged.verdict.approval() else { return Ok((judgement, None)) };
        self.confirm_policy().await?;

        let gathered = &judgement.judged.gathered;
        self.check_quorum_of_record(approval, &gathered.candidate, &gathered.evidence)?;

        journal.append_step("copying", json!({ "from": self.request.image.repository.to_string() }))?;
        Box::pin(self.copy_with_attachments(&mut judgement, &presence.await)).await?;

        let judge = Box::pin(async { Ok(self.judge_at_destination(image).await?) });
        let (at_destination, early_tags) = self.read_tags_during(judge, image, attempt).await?;
        judgement.judged = self.decide_with_version_tags(at_destination.into(), &judgement.version_tags)?;
        Ok((judgement, early_tags))
    }

    async fn copy_with_attachments(
        &self,
        judgement: &mut Judgement,
        present: &BTreeSet<Digest>,
    ) -> Result<(), Error> {
        let source = &self.request.image.repository;
        let destination = self.request.destination();
        let release = &judgement.judged.gathered;
        let context = self.context.with_deadline(self.request.copy_timeout);

        let search = async {
            if self.request.no_attachments {
                return Ok(None);
            }
            Ok(Some(find_release_attachments(&context.registry, source, release).await))
        };
        let (mut copied, found) =
            try_join(copy::copy_release(&context, source, destination, release, present), search).await?;

        if let Some(found) = found {
            judgement.attachments = copy_attachments(&context, source, destination, release, found).await;
        }
        lock(self.copy_totals).accumulate(&mut copied, &mut judgement.attachments);
        judgement.copied = Some(copied);
        Ok(())
    }

    /// The destination must return the index and a quorum itself: its readers may not reach the source.
    async fn judge_at_destination(&self, image: &RawManifest) -> Result<JudgedImage, Error> {
        let destination = self.request.destination();
        let context = self.release_context();
        let (_, judged) = try_join(
            fetch_required_manifest(&context.registry, &destination.at_digest(image.digest)),
            Box::pin(context.judge_without_origins(destination, image.clone(), &self.expected)),
        )
        .await?;
        Ok(judged)
    }

    fn require_approval(
        &self,
        judgement: Judgement,
        journal: &mut Journal,
    ) -> Result<JudgedRelease, PromotionEarlyEnd> {
        let Judgement { judged, remarks, copied, attachments, .. } = judgement;
        let source = &self.request.image.repository;
        let destination = self.request.destination();

        refuse_quorum_below_policy(self.context.policy, destination, &self.expected, &judged.verdict)?;
        journal.append_step("judged", json!({ "verdict": judged.verdict.outcome.as_str() }))?;

        let JudgedImage { gathered, verdict, .. } = judged;
        let are_tags_named = !self.request.tags.is_empty();
        let report = PromoteReport {
            source: source.clone(),
            user_options: self.request.user_options.clone(),
            are_tags_named,
            unvoted_version: verdict
                .approval()
                .and_then(|approval| self.request.find_unvoted_version(approval)),
            malformed_version_tag: verdict
                .approval()
                .and_then(|approval| approval.find_malformed_version_tag(self.request.git_ref.as_deref())),
            copied,
            attachments,
            remarks,
            ..PromoteReport::new(verdict, self.request.dry_run)
        };

        let Some(approval) = report.verdict.approval().cloned() else {
            return Err(PromotionEarlyEnd::Reported(Box::new(report)));
        };
        let image = Arc::new(ApprovedImage::new(&approval, gathered));
        Ok(JudgedRelease { image, report })
    }

    /// If the source has lost votes, an earlier copy at the destination may still have them.
    async fn fetch_votes_at_source(&self, image: &RawManifest) -> Result<ReadVotes, Error> {
        let source = &self.request.image.repository;
        let destination = self.request.destination();
        let location = ImageRepositories { stored_in: source, judged_as: destination };

        let context = self.release_context();
        if source == destination {
            return context.fetch_votes(source, image.clone(), &self.expected).await;
        }

        let judged = context.fetch_and_judge(location, image.clone(), &self.expected).await?;
        if !lacks_votes(&judged.verdict) {
            return Ok(judged.into());
        }

        // Votes are attached to the image of a platform, which the copy of another release can share.
        let mut short_platforms = judged.verdict.platforms.iter().filter(|row| row.have < row.need);
        let voted_image = short_platforms.find_map(|row| row.digest).unwrap_or(image.digest);
        if self.destination_has_any(&[voted_image]).await? {
            self.fetch_votes_of_both_repositories(image).await
        } else {
            Ok(judged.into())
        }
    }

    async fn destination_has_any(&self, images: &[Digest]) -> Result<bool, Error> {
        let registry = self.step_context().registry;
        for image in images {
            match registry.has_manifest(&self.request.destination().at_digest(*image)).await {
                Ok(true) => return Ok(true),
                Err(error) if error.is_blocked_read() => return Ok(true),
                // Many registries deny access to a repository that does not exist yet.
                Ok(false) | Err(RegistryError::Denied { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(false)
    }

    async fn fetch_votes_of_both_repositories(&self, image: &RawManifest) -> Result<ReadVotes, Error> {
        let destination = self.request.destination();
        let location =
            ImageRepositories { stored_in: &self.request.image.repository, judged_as: destination };

        let mut context = self.release_context();
        let repositories = [context.votes_from, std::slice::from_ref(destination)].concat();
        context.votes_from = &repositories;
        Ok(Box::pin(context.fetch_and_judge(location, image.clone(), &self.expected)).await?.into())
    }

    /// The context in which the promoted image is judged.
    fn release_context(&self) -> JudgingContext<'_> {
        self.step_context().with_commit_hints(&self.commit_hints)
    }

    /// Decides on the votes. Only the votes show which version tags must be read, and these can select another release.
    fn decide_with_version_tags(
        &self,
        ReadVotes { mut gathered, unread_origin }: ReadVotes,
        tags: &VersionTags,
    ) -> Result<JudgedImage, Error> {
        tags.add_to(&mut gathered.candidate);
        let verdict = self.release_context().decide(&gathered, &self.expected);

        let source = &self.request.image.repository;
        match unread_origin {
            Some(unread) if !is_valid_without_unread_votes(&verdict, &verdict, source, &unread) => {
                Err(unread.into_error())
            }
            unread_origin => {
                let is_copied = source != self.request.destination() && verdict.approval().is_some();
                let verdict = match gathered.candidate.find_copy_refusal() {
                    Some(refusal) if is_copied => verdict.with_refusal(refusal),
                    _ => verdict,
                };
                Ok(JudgedImage { gathered, verdict, unread_origin })
            }
        }
    }

    /// The verdict on the commit by which an approved release gets `tags`, for its entry in a release log.
    pub(super) fn judge_commit(
        &self,
        release: &JudgedRelease,
        commit: &CommitHash,
        tags: Vec<Tag>,
    ) -> Verdict {
        let commit = Some(commit.clone());
        let purpose = VerdictPurpose::Promote(tags);
        let expected = ReleaseExpectations { commit, purpose, ..self.expected.clone() };
        decide(
            self.context.policy,
            &release.image.candidate,
            &release.image.evidence,
            clock::now(),
            &expected,
        )
    }
}
