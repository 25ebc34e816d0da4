//! The first step of a promotion: the verdict. A release from another repository is judged there, copied, and judged again
//! at the destination.

use std::sync::Arc;

use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::{ImageEvidence, ReleaseExpectations, Verdict, VerdictPurpose, decide};
use quorate_verify::unread_votes::is_valid_without_unread_votes;
use serde_json::json;

use super::version_tags::VersionTags;
use super::{ApprovedImage, PromotionEarlyEnd, PromotionRun};
use crate::clock;
use crate::files::journal::Journal;
use crate::ops::attachments::copy_attachments;
use crate::ops::context::{ImageRepositories, JudgedImage, JudgingContext};
use crate::ops::image_parts::fetch_required_manifest;
use crate::ops::promote::copy;
use crate::ops::requirements::refuse_quorum_below_policy;
use crate::registry::RawManifest;
use crate::registry::RegistryError;
use crate::report::promote::PromoteReport;
use crate::report::verdict::VerdictNoteCode;
use quorate_verify::unread_votes::lacks_votes;

/// An approved release, with the report so far.
pub(super) struct JudgedRelease {
    pub(super) image: Arc<ApprovedImage>,
    pub(super) evidence: ImageEvidence,
    pub(super) report: PromoteReport,
}

impl PromotionRun<'_> {
    pub(super) async fn judge_release(
        &self,
        image: &RawManifest,
        journal: &mut Journal,
    ) -> Result<JudgedRelease, PromotionEarlyEnd> {
        let (source, destination) = (&self.request.image.repository, self.request.destination());
        let judged = self.judge_at_source(image).await?;
        let version_tags = self.read_version_tags(&judged.gathered).await?;
        let mut judged = self.decide_with_version_tags(judged, &version_tags)?;

        let mut remarks = Vec::from_iter(
            judged.is_approved_without_origin().then(|| VerdictNoteCode::OriginUnread.text().to_owned()),
        );
        remarks.extend(self.describe_other_versions(&judged, &version_tags));

        let (mut copied, mut attachments) = (None, Vec::new());
        if source != destination && judged.verdict.approval().is_some() && !self.request.dry_run {
            journal.append_step("copying", json!({ "from": source.to_string() }))?;
            let context = self.context.with_deadline(self.request.copy_timeout);
            copied = Some(copy::copy_release(&context, source, destination, &judged.gathered).await?);
            if !self.request.no_attachments {
                attachments =
                    Box::pin(copy_attachments(&context, source, destination, &judged.gathered)).await;
            }
            // The destination must return a quorum itself: its readers may not reach the source.
            let context = self.release_context();
            let copy =
                fetch_required_manifest(&context.registry, &destination.at_digest(image.digest)).await?;
            let at_destination = context.judge_without_origins(destination, copy, &self.expected).await?;
            judged = self.decide_with_version_tags(at_destination, &version_tags)?;
        }
        refuse_quorum_below_policy(self.context.policy, destination, &self.expected, &judged.verdict)?;
        journal.append_step("judged", json!({ "verdict": judged.verdict.outcome.as_str() }))?;
        let JudgedImage { gathered, verdict, .. } = judged;
        let are_tags_named = !self.request.tags.is_empty();
        let report = PromoteReport {
            source: source.clone(),
            are_tags_named,
            copied,
            attachments,
            remarks,
            ..PromoteReport::new(verdict, self.request.dry_run)
        };
        let Some(approval) = report.verdict.approval().cloned() else {
            return Err(PromotionEarlyEnd::Reported(Box::new(report)));
        };
        let image = Arc::new(ApprovedImage { approval, candidate: gathered.candidate });
        Ok(JudgedRelease { image, evidence: gathered.evidence, report })
    }

    /// If the source has lost votes, an earlier copy at the destination may still have them.
    async fn judge_at_source(&self, image: &RawManifest) -> Result<JudgedImage, Error> {
        let source = &self.request.image.repository;
        let destination = self.request.destination();
        let location = ImageRepositories { stored_in: source, judged_as: destination };

        let mut context = self.release_context();
        let judged = context.fetch_and_judge(location, image.clone(), &self.expected).await?;
        if source == destination || !lacks_votes(&judged.verdict) {
            return Ok(judged);
        }

        match context.registry.has_manifest(&destination.at_digest(image.digest)).await {
            Ok(true) => {}
            // Many registries deny access to a repository that does not exist yet.
            Ok(false) | Err(RegistryError::Denied { .. }) => return Ok(judged),
            Err(error) => return Err(error.into()),
        }
        let repositories = [context.evidence_from, std::slice::from_ref(destination)].concat();
        context.evidence_from = &repositories;
        Box::pin(context.fetch_and_judge(location, image.clone(), &self.expected)).await
    }

    /// The context in which the promoted image is judged.
    fn release_context(&self) -> JudgingContext<'_> {
        self.step_context().with_commit_hints(&self.commit_hints)
    }

    /// Decides again. Only the votes show which version tags must be read, and these can select another release.
    fn decide_with_version_tags(
        &self,
        mut judged: JudgedImage,
        tags: &VersionTags,
    ) -> Result<JudgedImage, Error> {
        tags.add_to(&mut judged.gathered.candidate);
        let verdict = self.release_context().decide(&judged.gathered, &self.expected);

        let source = &self.request.image.repository;
        match judged.unread_origin {
            Some(unread) if !is_valid_without_unread_votes(&verdict, &verdict, source, &unread) => {
                Err(unread.into_error())
            }
            _ => Ok(JudgedImage { verdict, ..judged }),
        }
    }

    /// The verdict on the commit by which an approved release gets `tags`, for its entry in a release log.
    pub(super) fn judge_commit(
        &self,
        release: &JudgedRelease,
        commit: &CommitHash,
        tags: Vec<Tag>,
    ) -> Verdict {
        let (commit, purpose) = (Some(commit.clone()), VerdictPurpose::Promote(tags));
        let expected = ReleaseExpectations { commit, purpose, ..self.expected.clone() };
        decide(self.context.policy, &release.image.candidate, &release.evidence, clock::now(), &expected)
    }
}
