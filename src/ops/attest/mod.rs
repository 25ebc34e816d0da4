//! `attest`: signs and attaches the votes of a builder, after comparing its builds with the pushed image.

mod address;
mod attached_votes;
mod build_check;
mod compared_image;
mod dissent_check;
mod earlier_vote;
mod existing_votes;
mod labelled_commit;
mod new_bundle;
mod new_votes;
mod other_nar_hash;
pub(crate) mod own_builds;
mod prepared_vote;
mod pushed_builds;
mod request;
pub(crate) mod restore;
mod room;
pub(crate) mod signed_bundle;
mod slip_check;
pub(crate) mod stated_build;
pub(crate) mod uncounted_votes;
pub(crate) mod vote_content;
mod vote_ref;

use quorate_clients::registry::Registry;
use quorate_report::attest::AttestOutcome;
use quorate_storage::store_origin::refuse_unstated_downloads;
use quorate_system::messages::Messages;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::Repository;
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use self::build_check::explain_mismatch;
pub(crate) use self::dissent_check::DissentMistake;
pub(crate) use self::new_votes::sign_new_votes;
use self::new_votes::sign_votes_for_inputs;
use self::own_builds::OwnBuilds;
pub(crate) use self::request::{VoteContext, VoteOptions, VoteRequest, needs_contract_signature};
use self::stated_build::StatedBuild;
use self::uncounted_votes::VoteJudge;
use self::vote_content::VoteInputs;

/// Votes for the builds, or explains how they differ from the pushed image.
pub(crate) async fn attest_own_builds(
    context: VoteContext<'_>,
    own: &OwnBuilds<'_>,
    load_trusts: impl AsyncFn(&Policy) -> Result<NamedTrusts, Error>,
    messages: &impl Messages,
) -> Result<Vec<AttestOutcome>, Error> {
    let registry = context.registry;
    let request = own.to_vote_request(context)?;
    refuse_downloads(&own.inputs.stated, &request, messages).await?;

    let repository = &request.image.repository;
    let image = own.fetch_image().await?;
    own.check_platforms_of_digest_folder(&image)?;

    let mut outcomes =
        sign_votes_for_inputs(context, &request, Some(own), &image, load_trusts, messages).await?;
    if outcomes.iter().any(|outcome| matches!(outcome, AttestOutcome::Differs(_))) {
        Box::pin(explain_mismatches(registry, repository, &own.inputs, &mut outcomes, messages)).await;
    }

    let judge = VoteJudge { policy: context.policy, trusts: context.policy_trusts, repository };
    judge.warn_of_uncounted_votes(&outcomes, messages);
    Ok(outcomes)
}

/// A failed search for a wrong input stops no dissent (invariant 38).
async fn refuse_downloads(
    stated: &StatedBuild,
    request: &VoteRequest,
    messages: &impl Messages,
) -> Result<(), Error> {
    for path in stated.list_result_paths() {
        match refuse_unstated_downloads(path, stated.substituters.as_deref()).await {
            Err(error) if error.kind() == ErrorKind::Undecided && request.options.record_dissent => {
                messages.warn(&format!("it is not known whether this machine built `{}`", path.display()));
            }
            checked => checked?,
        }
    }
    Ok(())
}

/// Compares each built image that differs with the pushed image. The refusal stays if that fails.
async fn explain_mismatches(
    registry: &Registry,
    repository: &Repository,
    inputs: &VoteInputs<'_>,
    outcomes: &mut [AttestOutcome],
    messages: &impl Messages,
) {
    for outcome in outcomes {
        let AttestOutcome::Differs(mismatch) = outcome else { continue };
        // The images of two commits are expected to differ, and another narHash belongs to an equal image.
        if mismatch.other_commit.is_some() || mismatch.reason == BuildMismatchCode::NarHashDiffers.code() {
            continue;
        }
        let Some(built) = inputs.find_built_image(mismatch.system) else { continue };

        // The time limit can end a long comparison, and with it the report.
        let platform = mismatch.system.platform();
        messages
            .note(&format!("the build for {platform} differs from the pushed image; looking for the cause"));

        if let Err(error) = explain_mismatch(registry, repository, &built, mismatch).await {
            let why = error.to_string_with_causes();
            messages.warn(&format!("the files of the images for {platform} cannot be compared: {why}"));
        }
    }
}
