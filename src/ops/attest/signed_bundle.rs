//! Attaches a bundle that was signed elsewhere.

use quorate_clients::registry::Registry;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::attest::AttestOutcome;
use quorate_storage::layer_cache::LayerCache;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository, Slot};
use quorate_types::reason::Reason;
use quorate_verify::attestation::bundle::Bundle;
use quorate_verify::attestation::verify::verify_attestation;
use quorate_verify::attestation::{AcceptedSigner, NamedTrusts, SigstoreTrust, Statement, StatementClaim};
use quorate_verify::policy::decision::collected_votes::RECOMPRESSED_HINT;
use quorate_verify::policy::{AgreementLevel, Policy};

use super::attached_votes::fetch_attached_votes;
use super::build_check::{compare_build_with_image, fetch_platform_manifest};
use super::earlier_vote::{EarlierVote, OwnVoteRules, conflicting_vote_mismatch, find_earlier_vote};
use super::prepared_vote::{PreparedVote, to_signed_vote_report};
use super::room::count_platforms;
use super::uncounted_votes::VoteJudge;
use crate::ops::sign::slot_for_builder;

/// A vote that was signed elsewhere and is to be attached.
pub(crate) struct SignedVoteRequest<'a> {
    pub(crate) image: Reference,
    pub(crate) bundle: Vec<u8>,
    /// Whether to attach the bundle even if another one of this signer has the same statement.
    pub(crate) attach_again: bool,
    pub(crate) vote_repository: Repository,
    pub(crate) accepted_signers: Vec<(&'a AcceptedSigner, &'a SigstoreTrust)>,
    pub(crate) policy: Option<&'a Policy>,
    /// Replaces the slot from the policy. Without both, the slot is named after the builder.
    pub(crate) slot: Option<Slot>,
}

/// Who may have signed a vote: the builders of `policy`, or `key`. With both, the policy only gives the key its trust.
pub(crate) fn list_accepted_signers<'a>(
    policy: Option<&'a Policy>,
    key: Option<&'a AcceptedSigner>,
    trusts: &'a NamedTrusts,
) -> Vec<(&'a AcceptedSigner, &'a SigstoreTrust)> {
    match policy {
        Some(policy) => policy
            .accepted_signers(trusts)
            .filter(|(signer, _)| key.is_none_or(|key| *signer == key))
            .collect(),
        None => key.into_iter().zip(trusts.get(NamedTrusts::DEFAULT)).collect(),
    }
}

/// Attaches a bundle that was signed elsewhere, after verifying it and comparing it with the pushed image.
/// `warn` gets warnings before that.
///
/// # Errors
/// If the bundle is invalid or is for another image, or if the registry fails.
pub(crate) async fn attach_signed_vote(
    registry: &Registry,
    request: &SignedVoteRequest<'_>,
    messages: &impl Messages,
) -> Result<AttestOutcome, Error> {
    let bundle =
        Bundle::parse(&request.bundle).map_err(|(reason, detail)| bundle_refusal(reason, &detail))?;
    let attestation = verify_attestation(&bundle, request.accepted_signers.iter().copied())
        .map_err(|rejection| bundle_refusal(rejection.reason, &rejection.detail))?;

    let statement = attestation.statement();
    let signer = attestation.signer();
    let repository = &request.image.repository;
    let vote_repository = &request.vote_repository;
    let rules = request.policy.map_or_default(|policy| policy.rules_for_repository(repository));
    let is_former_name = rules.iter().any(|rule| rule.accepts_statement_name(&statement.name, repository));
    if statement.name != *repository && !is_former_name {
        let detail = format!("it is for `{}`, not for `{repository}`", statement.name);
        return Err(bundle_refusal(Reason::NameMismatch, &detail)
            .hint("name the image as the vote does; `--votes-to` stores the vote in another repository"));
    }

    let builder = request.policy.and_then(|policy| policy.find_builder(signer));
    let slot = match request.slot.as_ref().or(builder.and_then(|builder| builder.slots.first())) {
        Some(slot) => slot.clone(),
        None => slot_for_builder(&statement.build.builder)?,
    };

    let image = fetch_required_manifest(registry, &request.image).await?;
    let (subject, manifest) =
        fetch_platform_manifest(registry, &request.image, &image, statement.build.system).await?;
    if statement.manifest_digest() != subject.digest {
        return Err(other_manifest_error(statement, &request.image, subject.digest, manifest.config.digest));
    }

    let difference =
        compare_build_with_image(registry, repository, &statement.build, &manifest, &LayerCache::default())
            .await?;
    match (difference, &statement.claim) {
        (None, StatementClaim::Build) | (Some(_), StatementClaim::Dissent { .. }) => {}
        (Some(difference), StatementClaim::Build) => return Ok(AttestOutcome::Differs(difference)),
        (None, StatementClaim::Dissent { .. }) => {
            return Err(bundle_refusal(
                Reason::NothingDisputed,
                "it is a dissent against an image that matches the build",
            )
            .hint("sign a vote instead: `quorate attest`"));
        }
    }

    let (attached_votes, warnings) =
        fetch_attached_votes(registry, vote_repository, subject.digest, &slot).await?;
    let same_signer = AcceptedSigner::from(signer);
    let own_signers = request.accepted_signers.iter().filter(|(may_sign, _)| may_sign.accepts(signer));
    let own_signers: Vec<_> = own_signers.map(|(_, trust)| (&same_signer, *trust)).collect();
    let prepared = PreparedVote {
        repository: request.image.repository.clone(),
        statement: statement.clone(),
        subject,
        attached_votes,
        are_votes_read: true,
        warnings,
    };

    let agreement = request.policy.map_or_else(AgreementLevel::default, |policy| {
        policy.agreement_for_target(repository, statement.build.target.as_deref())
    });
    let judge = VoteJudge { policy: request.policy, trusts: None, repository };
    let own_votes = OwnVoteRules { signers: &own_signers, agreement, judge };
    let earlier = match find_earlier_vote(&prepared.attached_votes, own_votes, statement) {
        EarlierVote::Absent => None,
        EarlierVote::Same(earlier)
            if request.attach_again && !prepared.attached_votes.bundles.contains(&request.bundle) =>
        {
            Some(earlier)
        }
        EarlierVote::Same(earlier) => {
            let mut outcome = AttestOutcome::Already(*earlier);
            judge.mark_if_uncounted(&mut outcome, None);
            return Ok(outcome);
        }
        EarlierVote::Contradicts(earlier_bundle, content) => {
            return Ok(AttestOutcome::Differs(conflicting_vote_mismatch(
                statement,
                prepared.subject.digest,
                earlier_bundle,
                content,
            )));
        }
    };

    prepared.warnings.iter().for_each(|warning| messages.warn(warning));
    prepared
        .make_room(registry, vote_repository, count_platforms(&image, repository, request.policy))
        .await?;
    let attached =
        prepared.attach_vote(registry, &attestation, vote_repository, &slot, &request.bundle).await?;

    let report = to_signed_vote_report(&attestation, &request.bundle, bundle.log_index(), Some(attached));
    let mut outcome = AttestOutcome::Attested(report);
    judge.mark_if_uncounted(&mut outcome, earlier.as_deref());
    Ok(outcome)
}

/// The error if a statement is for another manifest than the pushed image has.
fn other_manifest_error(
    statement: &Statement,
    image: &Reference,
    pushed_manifest: Digest,
    pushed_config: Digest,
) -> Error {
    let voted_manifest = statement.manifest_digest();
    let platform = statement.build.system.platform();
    let detail = format!("it is for {voted_manifest}, and `{image}` has {pushed_manifest} for {platform}");
    let error = bundle_refusal(Reason::OtherManifest, &detail);

    if pushed_config == statement.build.content.config_digest {
        return error.hint(RECOMPRESSED_HINT);
    }
    let repository = &image.repository;
    error.hint(format!("attach it to `{repository}@{voted_manifest}`, or attest the image that is there"))
}

fn bundle_refusal(reason: Reason, detail: &str) -> Error {
    Error::refusal(format!("the bundle is not attached ({reason}): {detail}"))
        .hint("fix the cause, or sign a new vote with `quorate attest`")
}
