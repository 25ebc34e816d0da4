//! The plan of a promotion, for `status` and `publish`. It runs the steps of `promote` up to the first write.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use quorate_judge::context::JudgingContext;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::printed_command::{PrintedCommand, UserOptions};
use quorate_report::promote::PromoteReport;
use quorate_system::files::journal::Journal;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::NoMessages;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::RequiredQuorum;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::plan::AllowedTargets;
use quorate_verify::policy::plan::adoption::AdoptedImage;

use super::PromoteRequest;
use super::early_tags::Attempt;
use super::run::{PromotionEarlyEnd, PromotionRun, to_changed_policy_error};
use super::steps::PlannedPromotion;

/// The arguments of `promote` that `status` can suggest, and that `publish` uses.
#[derive(Clone)]
pub(crate) struct PromoteArguments {
    pub(crate) image: Reference,
    pub(crate) to: Option<Repository>,
    pub(crate) commit: Option<CommitHash>,
    pub(crate) git_ref: Option<String>,
    /// The versions of the commit that count. No option sets them, so a printed command needs `git_ref`.
    pub(crate) only_versions: Vec<ReleaseVersion>,
    pub(crate) tags: Vec<Tag>,
    pub(crate) adopt: Vec<AdoptedImage>,
    pub(crate) raised_quorum: Option<RequiredQuorum>,
}

impl PromoteArguments {
    pub(crate) fn new(image: Reference) -> Self {
        Self {
            image,
            to: None,
            commit: None,
            git_ref: None,
            only_versions: Vec::new(),
            tags: Vec::new(),
            adopt: Vec::new(),
            raised_quorum: None,
        }
    }

    pub(crate) fn to_command(&self) -> PrintedCommand {
        self.to_dry_run(&Interrupt::default()).to_command(&self.tags, &BTreeSet::new())
    }

    pub(crate) fn to_dry_run<'a>(&self, interrupt: &'a Interrupt) -> PromoteRequest<'a> {
        PromoteRequest {
            image: self.image.clone(),
            pinned_tag: None,
            votes_from: Vec::new(),
            to: self.to.clone(),
            no_attachments: false,
            tags: self.tags.clone(),
            raised_quorum: self.raised_quorum.clone(),
            commit: self.commit.clone(),
            git_ref: self.git_ref.clone(),
            only_versions: self.only_versions.clone(),
            checked_out_commit: None,
            expect_old: [].into(),
            allow_rollback: false,
            adopt: self.adopt.clone(),
            targets: AllowedTargets::NewerReleasesToo,
            wait: None,
            step_timeout: Duration::ZERO,
            copy_timeout: Duration::ZERO,
            record_signer: None,
            log_keys: None,
            journal: None,
            untag: Vec::new(),
            dry_run: true,
            user_options: UserOptions::default(),
            interrupt,
        }
    }
}

/// The verdict and the planned tags of `promote` with these arguments. If a tag cannot be read, the report is unfinished.
///
/// # Errors
/// If there is no verdict.
pub(crate) async fn preview_promotion(
    context: &JudgingContext<'_>,
    arguments: &PromoteArguments,
) -> Result<PromoteReport, Error> {
    let interrupt = Interrupt::default();
    let request =
        PromoteRequest { step_timeout: context.registry.time_left(), ..arguments.to_dry_run(&interrupt) };
    let copy_totals = Mutex::default();
    let promotion = PromotionRun::new(context.clone(), &request, &copy_totals, &NoMessages)?;
    let image = fetch_required_manifest(&context.registry, &request.image).await?;

    let journal = &mut Journal::default();
    let steps = async {
        let (judged, early_tags) = promotion.judge_release_at_source(&image, Attempt::Later, journal).await?;
        match Box::pin(promotion.read_and_plan_tags(&judged.image, early_tags)).await {
            Ok(tags) => Ok(PlannedPromotion::new(judged, tags, journal)?.into_report()),
            Err(error) => Ok(PromoteReport { unfinished: Some(error), ..judged.report }),
        }
    };

    match Box::pin(steps).await {
        Ok(report) => Ok(report),
        Err(PromotionEarlyEnd::Reported(report)) => Ok(*report),
        Err(PromotionEarlyEnd::Undecided(error)) => Err(error),
        Err(PromotionEarlyEnd::PolicyChanged) => Err(to_changed_policy_error()),
    }
}
