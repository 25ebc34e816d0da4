//! Compares builds with the pushed image, and signs the votes or dissents that are new.

use std::collections::BTreeSet;

use futures_util::future::{join, join_all, try_join_all};
use quorate_clients::registry::{CollectedBundles, RawManifest, Registry};
use quorate_report::attest::{AttestOutcome, BuildMismatch};
use quorate_storage::pushed_config::hash_image_id;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::{AcceptedSigner, BuildPredicate, NamedTrusts, Statement, StatementClaim};
use quorate_verify::policy::{AgreementLevel, Policy};
use quorate_verify::release_log::release::hash_image_leaf;

use super::address::join_existing_votes;
use super::build_check::fetch_platform_manifest;
use super::compared_image::ComparedImage;
use super::dissent_check::{DissentCheck, find_other_commit};
use super::earlier_vote::{EarlierVote, OwnVoteRules, conflicting_vote_mismatch, find_earlier_vote};
use super::existing_votes::ExistingVotes;
use super::new_bundle::{sign_and_store_vote, write_bundle_file};
use super::other_nar_hash::list_other_nar_hashes;
use super::own_builds::OwnBuilds;
use super::prepared_vote::PreparedVote;
use super::request::{VoteContext, VoteRequest};
use super::room;
use super::slip_check::{SlipCheck, check_labels_of_vote};
use super::uncounted_votes::VoteJudge;

/// The result of comparing a build with the pushed image.
enum VotePreparation {
    Ready(PreparedVote),
    /// The build differs, and this dissent is not to be signed.
    Differs(Box<BuildMismatch>, PreparedVote),
    /// The build matches, and only dissents are to be signed.
    Undisputed,
}

impl VotePreparation {
    fn has_difference(&self) -> bool {
        match self {
            Self::Ready(vote) | Self::Differs(_, vote) => vote.statement.claim != StatementClaim::Build,
            Self::Undisputed => false,
        }
    }
}

/// Attests the builds, if all of them match the pushed `image`. `warn` gets warnings before votes are attached.
///
/// It applies the waivers of `policy`, and in the end marks each vote that the policy does not count.
/// After a move, the votes get the repository and source that the existing votes name. `load_trusts` returns the trusts of
/// the policy, which verify these votes.
pub(crate) async fn sign_new_votes(
    context: VoteContext<'_>,
    request: &VoteRequest,
    image: &RawManifest,
    load_trusts: impl AsyncFn(&Policy) -> Result<NamedTrusts, Error>,
    messages: &impl Messages,
) -> Result<Vec<AttestOutcome>, Error> {
    sign_votes_for_inputs(context, request, None, image, load_trusts, messages).await
}

/// Like [`sign_new_votes`]. If a user has named the results, as `own`, it also looks for mistakes in them.
pub(super) async fn sign_votes_for_inputs(
    VoteContext { registry, signing, policy, policy_trusts }: VoteContext<'_>,
    request: &VoteRequest,
    own: Option<&OwnBuilds<'_>>,
    image: &RawManifest,
    load_trusts: impl AsyncFn(&Policy) -> Result<NamedTrusts, Error>,
    messages: &impl Messages,
) -> Result<Vec<AttestOutcome>, Error> {
    let inputs = own.map(|own| &own.inputs);
    let reader = own.map_or(registry, |own| &own.image_reader);
    let compared =
        request.builds.iter().map(|build| prepare_vote(reader, image, request, build, own, messages));
    // The search for earlier votes needs the signer.
    let (mut compared, signing_key) = join(join_all(compared), signing.signing_key(None)).await;
    if inputs.is_some() {
        compared = leave_out_failed_platforms(request, compared, messages);
    }

    let (mut prepared_votes, mismatches) = separate_mismatches(compared)?;
    if !mismatches.is_empty() {
        return Ok(Box::pin(report_mismatches(registry, request, mismatches, policy, &load_trusts)).await);
    }
    let has_other_image = prepared_votes.iter().any(|vote| vote.statement.claim != StatementClaim::Build);
    if request.options.record_dissent {
        prepared_votes.retain(|vote| !has_other_image || vote.statement.claim != StatementClaim::Build);
        require_dissent(&prepared_votes)?;
    }

    let signer = signing_key?.to_signer();
    let with_addresses = policy.filter(|_| !request.keeps_address);
    let existing = &Box::pin(ExistingVotes::fetch(registry, request, &prepared_votes, with_addresses)).await;

    // `rebuild` has its own rule for narHashes (invariant 57).
    let compares_nar_hashes = inputs.is_some() && request.agreement == AgreementLevel::Build;
    let mut other_nar_hashes = match policy.filter(|_| compares_nar_hashes) {
        Some(policy) => {
            Box::pin(list_other_nar_hashes(&prepared_votes, existing, policy, &signer, &load_trusts)).await?
        }
        None => Vec::new(),
    };
    if request.options.record_dissent && !has_other_image {
        let disputed: Vec<_> = other_nar_hashes.drain(..).map(|mismatch| mismatch.system).collect();
        prepared_votes.retain(|vote| disputed.contains(&vote.statement.build.system));
        require_dissent(&prepared_votes).map_err(|nothing| existing.failure.clone().unwrap_or(nothing))?;
        messages
            .note("the image is equal, so the dissent is a vote with another narHash. It blocks the release");
    }

    Box::pin(join_existing_votes(
        request,
        &mut prepared_votes,
        existing,
        with_addresses,
        &signer,
        &load_trusts,
        messages,
    ))
    .await;

    if has_other_image {
        let by_digest = request.image.repository.at_digest(image.digest);
        let check =
            DissentCheck { request, by_digest, dissents: &prepared_votes, existing, policy, signer: &signer };
        Box::pin(check.run(&load_trusts, messages)).await?;
    }

    let may_sign = AcceptedSigner::from(&signer);
    let judge = VoteJudge { policy, trusts: policy_trusts, repository: &request.image.repository };
    let own_votes =
        OwnVoteRules { signers: &[(&may_sign, signing.trust)], agreement: request.agreement, judge };

    let mut to_sign = Vec::new();
    let mut reports = Vec::new();
    let mut differences = Vec::new();
    for prepared in prepared_votes {
        match find_earlier_vote(&prepared.attached_votes, own_votes, &prepared.statement) {
            EarlierVote::Absent => {
                let system = prepared.statement.build.system;
                let of_system = other_nar_hashes.extract_if(.., |other| other.system == system);
                differences.extend(of_system.map(AttestOutcome::Differs));
                to_sign.push((prepared, None));
            }
            EarlierVote::Same(earlier) if request.options.sign_again => {
                to_sign.push((prepared, Some(earlier)));
            }
            EarlierVote::Same(earlier) => {
                write_bundle_file(request, &earlier.bundle_bytes)?;
                let mut report = AttestOutcome::Already(*earlier);
                judge.mark_if_uncounted(&mut report, None);
                reports.push(report);
            }
            EarlierVote::Contradicts(bundle, content) => differences.push(AttestOutcome::Differs(
                conflicting_vote_mismatch(&prepared.statement, prepared.subject.digest, bundle, content),
            )),
        }
    }
    if !differences.is_empty() {
        return Ok(differences);
    }

    let (to_sign, earlier_votes): (Vec<_>, Vec<_>) = to_sign.into_iter().unzip();
    prepare_signing(registry, request, image, policy, &to_sign, messages).await?;

    let signed = to_sign.iter().map(|vote| sign_and_store_vote(registry, &signing, request, &may_sign, vote));
    // All signatures are completed, so that one error does not leave others half done.
    for (report, earlier) in join_all(signed).await.into_iter().zip(earlier_votes) {
        let mut report = report?;
        judge.mark_if_uncounted(&mut report, earlier.as_deref());
        reports.push(report);
    }
    Ok(reports)
}

/// A build that differs, and the dissent that it would get.
type UnsignedDissent = (BuildMismatch, PreparedVote);

fn separate_mismatches(
    compared: Vec<Result<VotePreparation, Error>>,
) -> Result<(Vec<PreparedVote>, Vec<UnsignedDissent>), Error> {
    let mut ready = Vec::new();
    let mut mismatches = Vec::new();
    for preparation in compared {
        match preparation? {
            VotePreparation::Ready(vote) => ready.push(vote),
            VotePreparation::Differs(mismatch, dissent) => mismatches.push((*mismatch, dissent)),
            VotePreparation::Undisputed => {}
        }
    }
    Ok((ready, mismatches))
}

/// Makes room for the votes in the registry, and prints their warnings.
async fn prepare_signing(
    registry: &Registry,
    request: &VoteRequest,
    image: &RawManifest,
    policy: Option<&Policy>,
    votes: &[PreparedVote],
    messages: &impl Messages,
) -> Result<(), Error> {
    if request.options.attach {
        votes.iter().flat_map(|vote| &vote.warnings).for_each(|warning| messages.warn(warning));
        let platforms = room::count_platforms(image, &request.image.repository, policy);
        let checks = votes.iter().map(|vote| vote.make_room(registry, &request.vote_repository, platforms));
        try_join_all(checks).await?.iter().flatten().for_each(|warning| messages.warn(warning));
    }

    let builds = votes.iter().map(|vote| &vote.statement.build);
    let queries: BTreeSet<String> = builds.flat_map(BuildPredicate::list_query_warnings).collect();
    for warning in &queries {
        messages.warn(warning);
    }
    Ok(())
}

fn require_dissent(dissents: &[PreparedVote]) -> Result<(), Error> {
    if dissents.is_empty() {
        return Err(Error::invalid_request("there is nothing to dissent from: the image matches the build")
            .hint("leave out `--record-dissent` to attest it"));
    }
    Ok(())
}

/// If a build differs, the errors of the other platforms become warnings. Otherwise, the author of a candidate could avoid a
/// dissent by breaking or omitting another platform.
fn leave_out_failed_platforms(
    request: &VoteRequest,
    mut compared: Vec<Result<VotePreparation, Error>>,
    messages: &impl Messages,
) -> Vec<Result<VotePreparation, Error>> {
    if !compared.iter().flatten().any(VotePreparation::has_difference) {
        return compared;
    }

    for (build, result) in request.builds.iter().zip(&compared) {
        let Err(error) = result else { continue };
        let platform = build.system.platform();
        messages.warn(&format!("{platform} is left out: {}", error.to_string_with_hints()));
    }
    compared.retain(Result::is_ok);
    compared
}

/// The outcomes of builds that differ from the pushed image, each with the dissent that was not requested.
async fn report_mismatches(
    registry: &Registry,
    request: &VoteRequest,
    mismatches: Vec<(BuildMismatch, PreparedVote)>,
    policy: Option<&Policy>,
    load_trusts: impl AsyncFnOnce(&Policy) -> Result<NamedTrusts, Error>,
) -> Vec<AttestOutcome> {
    let (mut mismatches, dissents): (Vec<_>, Vec<_>) = mismatches.into_iter().unzip();
    let other_commit = find_other_commit(registry, request, &dissents, policy, load_trusts).await;

    // Another commit explains another configuration, but no fault of the pushed image.
    for mismatch in &mut mismatches {
        if mismatch.reason == BuildMismatchCode::ConfigDiffers.code() {
            mismatch.other_commit.clone_from(&other_commit);
        }
    }
    mismatches.into_iter().map(AttestOutcome::Differs).collect()
}

/// Compares a build with the pushed image, and prepares the statement to sign.
async fn prepare_vote(
    registry: &Registry,
    image: &RawManifest,
    request: &VoteRequest,
    build: &BuildPredicate,
    own: Option<&OwnBuilds<'_>>,
    messages: &impl Messages,
) -> Result<VotePreparation, Error> {
    let inputs = own.map(|own| &own.inputs);
    let repository = &request.image.repository;
    let (subject, manifest) = fetch_platform_manifest(registry, &request.image, image, build.system).await?;
    let ComparedImage { mismatch, attached_votes } =
        match own.and_then(|own| own.take_compared_image(build.system, subject.digest)) {
            Some(compared) => compared,
            None => Box::pin(ComparedImage::read(registry, request, build, &manifest)).await,
        };

    let mismatch = mismatch?;
    if let Some((inputs, mismatch)) = inputs.zip(mismatch.as_ref()) {
        let check = SlipCheck { inputs, build, image: &request.image, pushed: &manifest };
        Box::pin(check.run(registry, mismatch, messages)).await?;
    }

    // A build that has only left its image ID has no narHash of its own.
    let may_dispute_nar_hash = inputs.is_some()
        && request.agreement == AgreementLevel::Build
        && build.content.nar_hash != hash_image_id(build.content.config_digest);
    let claim = match mismatch {
        Some(_) => StatementClaim::Dissent { disputes: subject.digest },
        None if request.options.record_dissent && !may_dispute_nar_hash => {
            return Ok(VotePreparation::Undisputed);
        }
        None => StatementClaim::Build,
    };
    if let Some(inputs) = inputs.filter(|_| claim == StatementClaim::Build) {
        Box::pin(check_labels_of_vote(registry, inputs, build, repository, &manifest)).await?;
    }

    let mut statement = Statement {
        name: repository.clone(),
        subject: match claim {
            StatementClaim::Build => subject.digest,
            StatementClaim::Dissent { .. } => build.content.config_digest,
        },
        claim,
        build: build.without_logins(),
    };

    // A placeholder: the signature is added when the statement is signed.
    let has_contract_vote = request.sign_for_contracts && hash_image_leaf(&statement).is_some();
    statement.build.remarks.vote = has_contract_vote.then(String::new);

    let are_votes_read = attached_votes.is_ok();
    let (attached_votes, warnings) = match attached_votes {
        Ok(read) => read,
        // If the registry then lists no referrer, the dissent gets a tag. So it is found with or without that API.
        Err(error) if mismatch.is_some() => (
            CollectedBundles { by_api: true, ..CollectedBundles::default() },
            vec![format!("the dissent is not compared with the votes: {}", error.to_string_with_causes())],
        ),
        Err(error) => return Err(error),
    };

    let repository = repository.clone();
    let vote = PreparedVote { statement, repository, subject, attached_votes, are_votes_read, warnings };
    Ok(match mismatch {
        Some(mismatch) if !request.options.record_dissent => {
            VotePreparation::Differs(Box::new(mismatch), vote)
        }
        _ => VotePreparation::Ready(vote),
    })
}
