//! A vote or dissent on its way into the registry.

use quorate_clients::registry::{CollectedBundles, Registry, is_unknown_content};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::attest::{AttachedBundleReport, SignedVoteReport};
use quorate_storage::images::copy_images;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Repository, Slot};
use quorate_verify::attestation::{Attestation, Statement};

use super::build_check::fetch_platform_manifest;
use crate::ops::sign::{BundleTarget, attach_bundle};

/// A statement to sign, and the votes that are already attached to its manifest.
pub(super) struct PreparedVote {
    pub(super) statement: Statement,
    /// The repository that has the image.
    pub(super) repository: Repository,
    pub(super) subject: Descriptor,
    pub(super) attached_votes: CollectedBundles,
    /// Whether `attached_votes` could be read. Only a dissent is signed without them.
    pub(super) are_votes_read: bool,
    /// To be printed before the vote is attached.
    pub(super) warnings: Vec<String>,
}

impl PreparedVote {
    pub(super) fn has_read_all_votes(&self) -> bool {
        self.are_votes_read && self.attached_votes.skipped.is_empty()
    }

    pub(super) async fn attach_vote(
        &self,
        registry: &Registry,
        attestation: &Attestation,
        vote_repository: &Repository,
        slot: &Slot,
        bundle: &[u8],
    ) -> Result<AttachedBundleReport, Error> {
        let has_referrers_api = self.attached_votes.by_api;
        let target =
            BundleTarget { repository: vote_repository, subject: &self.subject, slot, has_referrers_api };

        let predicate_type = attestation.statement().predicate_type();
        let attach = || attach_bundle(registry, target, bundle, predicate_type, attestation.earliest_time());
        match attach().await {
            Err(error) if *vote_repository != self.repository && is_unknown_content(&error) => {}
            result => return result,
        }

        // GitLab only accepts a manifest whose subject is in the same repository.
        Box::pin(self.copy_subject(registry, vote_repository)).await?;
        let mut attached = attach().await?;
        attached.notes.push(format!(
            "`{vote_repository}` accepts no vote without its image, so the image was copied there"
        ));
        Ok(attached)
    }

    async fn copy_subject(&self, registry: &Registry, vote_repository: &Repository) -> Result<(), Error> {
        let image = self.repository.at_digest(self.subject.digest);
        let raw = fetch_required_manifest(registry, &image).await?;
        let (_, manifest) =
            fetch_platform_manifest(registry, &image, &raw, self.statement.build.system).await?;

        copy_images(registry, &[((&self.repository).into(), &manifest)], &vote_repository.into()).await?;
        Ok(registry.tag_subject_copy(vote_repository, &manifest).await?)
    }
}

pub(super) fn to_signed_vote_report(
    attestation: &Attestation,
    bundle_bytes: &[u8],
    log_index: Option<u64>,
    attached: Option<AttachedBundleReport>,
) -> SignedVoteReport {
    SignedVoteReport {
        statement: attestation.statement().clone(),
        signer: attestation.signer().clone(),
        payload: attestation.payload_digest(),
        message: attestation.message_digest(),
        bundle: attestation.bundle_digest(),
        log_index,
        time: attestation.earliest_time(),
        attached,
        attestation: Box::new(attestation.clone()),
        bundle_bytes: bundle_bytes.to_vec(),
        rejection: None,
    }
}
