//! The released signatures of `ops::promote`.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Duration;

use quorate_clients::registry::Registry;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_report::printed_command::UserOptions;
use quorate_report::promote::PromoteReport;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::TextCallback;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use quorate_verify::attestation::{CommitHash, NamedTrusts};
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::moves::{ExpectedTagTarget, MoveAllowances};
use quorate_verify::policy::{Policy, RequiredQuorum};

use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::promote::{PromoteRequest, promote_release};
use crate::ops::record::{PromotionRecordSigner, RecordSigner};

/// The inputs of `promote`.
pub struct Request<'a> {
    /// The image; a tag is resolved once.
    pub image: Reference,
    /// Repositories in which votes are read, in addition to the image's repository.
    pub evidence_from: Vec<Repository>,
    /// The repository to copy the release to and to tag it in, if it is not the image's repository.
    pub to: Option<Repository>,
    /// The tags to move. If empty, all tags that the policy gives the release.
    pub tags: Vec<Tag>,
    /// A higher quorum than the policy requires.
    pub raised: Option<RequiredQuorum>,
    /// The commit that the image must be built from.
    pub commit: Option<CommitHash>,
    /// The expected current values of tags (`--expect-old`).
    pub old: BTreeMap<Tag, ExpectedTagTarget>,
    /// The allowed exceptions to the tag rules.
    pub allow: MoveAllowances,
    /// Unapproved images that tags may leave, in addition to the image in `allow`.
    pub adopt: Vec<Digest>,
    /// How long to wait for missing votes, and for a registry or service that is down.
    pub wait: Option<Duration>,
    /// The time limit for each step, such as judging the image once, or writing the tags.
    pub look: Duration,
    /// The time limit for copying the release.
    pub copying: Duration,
    /// The settings for signing a record of the promotion.
    pub recording: Option<PromotionRecordSigner<'a>>,
    /// The settings for adding the release to the release logs of the policy.
    pub anchoring: Option<ReleaseLogKeys>,
    /// The file that records each step.
    pub journal: Option<PathBuf>,
    /// Tags of single platforms to remove after a successful promotion.
    pub untag: Vec<CandidateTag>,
    /// Whether to write nothing.
    pub dry_run: bool,
    /// The signal to stop early.
    pub interrupt: &'a Interrupt,
}

impl<'a> PromoteRequest<'a> {
    fn from_released(request: &'a Request<'a>, record_signer: Option<&'a RecordSigner<'a>>) -> Self {
        Self {
            image: request.image.clone(),
            pinned_tag: None,
            git_ref: None,
            only_versions: Vec::new(),
            evidence_from: request.evidence_from.clone(),
            to: request.to.clone(),
            no_attachments: false,
            tags: request.tags.clone(),
            raised_quorum: request.raised.clone(),
            commit: request.commit.clone(),
            checked_out_commit: None,
            expect_old: request.old.clone(),
            allow_rollback: request.allow.rollback,
            adopt: request
                .adopt
                .iter()
                .copied()
                .chain(request.allow.adopt)
                .map(AdoptedImage::Digest)
                .collect(),
            wait: request.wait,
            step_timeout: request.look,
            copy_timeout: request.copying,
            record_signer,
            log_keys: request.anchoring.as_ref(),
            journal: request.journal.clone(),
            untag: request.untag.clone(),
            dry_run: request.dry_run,
            later_policy: None,
            user_options: UserOptions::default(),
            interrupt: request.interrupt,
        }
    }
}

/// Promotes the image. `tell` receives progress messages, notes and warnings.
///
/// # Errors
/// When no decision was reached. Failures after the decision are in the report.
pub async fn run(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    request: &Request<'_>,
    tell: &(dyn Fn(&str) + Sync),
) -> Result<PromoteReport, Error> {
    let record_signer = request.recording.as_ref().map(RecordSigner::from);
    let request = PromoteRequest::from_released(request, record_signer.as_ref());
    promote_release(registry, policy, trusts, &request, &TextCallback(tell)).await
}
