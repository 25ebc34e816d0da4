//! `attest`: signs and attaches the votes of a builder, after comparing its builds with the pushed image.

mod address;
mod attached_votes;
mod build_check;
mod dissent_check;
mod earlier_vote;
mod existing_votes;
mod labelled_commit;
mod new_bundle;
pub(crate) mod pushed_builds;
pub(crate) mod restore;
mod room;
mod signed_bundle;
pub(crate) mod stated_build;
pub(crate) mod vote_content;
mod vote_ref;

use std::collections::BTreeSet;
use std::path::PathBuf;

use futures_util::future::{join, join_all, try_join_all};
use quorate_clients::registry::{CollectedBundles, RawManifest, Registry, is_unknown_content};
use quorate_report::attest::{AttachedBundleReport, AttestOutcome, BuildMismatch, SignedVoteReport};
use quorate_storage::images::copy_images;
use quorate_storage::layer_cache::LayerCache;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Descriptor, Reference, Repository, Slot, Tag};
use quorate_types::reason::{BuildMismatchCode, Reason};
use quorate_verify::anchor::release::hash_image_leaf;
use quorate_verify::attestation::{
    AcceptedSigner, Attestation, BuildPredicate, NamedTrusts, PublicKey, Signer, Statement, StatementClaim,
};
use quorate_verify::policy::decision::vote::{predict_signer_rejection, predict_vote_rejection};
use quorate_verify::policy::{AgreementLevel, Policy};
use sigstore_crypto::KeyAlgorithm;

use self::address::join_existing_votes;
use self::attached_votes::{fetch_attached_votes, limit_wait_for_votes};
use self::build_check::compare_build_with_image;
pub(crate) use self::build_check::explain_mismatch;
pub(super) use self::build_check::fetch_platform_manifest;
pub(crate) use self::dissent_check::DissentMistake;
use self::dissent_check::{DissentCheck, find_other_commit};
use self::earlier_vote::{EarlierVote, OwnVoteRules, conflicting_vote_mismatch, find_earlier_vote};
use self::existing_votes::ExistingVotes;
use self::new_bundle::{sign_and_store_vote, write_bundle_file};
pub use self::signed_bundle::{AttachBundleRequest, attach_signed_bundle};
use super::sign::{BundleTarget, SigningSetup, attach_bundle};
#[doc(hidden)]
pub use crate::compat::{ops::attest::*, renamed::ops::attest::*};
use quorate_judge::image_parts::fetch_required_manifest;

/// The builds to attest, and where their votes go.
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub struct AttestRequest {
    /// An index with an image for each build, or the manifest of one platform.
    pub image: Reference,
    /// The builds, one for each system.
    pub builds: Vec<BuildPredicate>,
    /// The repository in which votes are stored. It may differ from the repository of the image.
    pub store: Repository,
    /// The slot of the votes in registries without the referrers API.
    pub slot: Slot,
    /// The part of the build result that builders must agree on.
    pub agree: AgreementLevel,
    /// Whether to sign a dissent for each build that differs from the pushed image. The other builds then get no vote.
    pub record_dissent: bool,
    /// Whether to also sign votes for contracts.
    pub votes: bool,
    /// Whether to sign a statement again that this signer has signed before.
    pub again: bool,
    /// Whether to attach the votes to the image.
    pub attach: bool,
    /// A file to write the bundle to.
    pub bundle_out: Option<PathBuf>,
    /// With `Some`, a layer is not downloaded if this machine's cache has its content. With `None`, every compressed
    /// layer is downloaded. The tags have no effect.
    pub reuse_from: Option<Vec<Tag>>,
}

/// A statement to sign, and the votes that are already attached to its manifest.
struct PreparedVote {
    statement: Statement,
    /// The repository that has the image.
    repository: Repository,
    subject: Descriptor,
    attached_votes: CollectedBundles,
    /// Whether `attached_votes` could be read. Only a dissent is signed without them.
    are_votes_read: bool,
    /// To be printed before the vote is attached.
    warnings: Vec<String>,
}

/// The result of comparing a build with the pushed image.
enum VotePreparation {
    Ready(PreparedVote),
    /// The build differs, and this dissent is not to be signed.
    Differs(Box<BuildMismatch>, PreparedVote),
    /// The build matches, and only dissents are to be signed.
    Undisputed,
}

/// Attests the builds, if all of them match the pushed image. `warn` gets warnings before votes are attached.
///
/// It applies the waivers of `policy`, and warns if the policy will not count a vote.
/// After a move, the votes get the repository and source that the existing votes name. `load_trusts` returns the trusts of
/// the policy, which verify these votes.
pub(crate) async fn attest_under_policy(
    registry: &Registry,
    signing: &SigningSetup<'_>,
    request: &AttestRequest,
    policy: Option<&Policy>,
    load_trusts: impl AsyncFn(&Policy) -> Result<NamedTrusts, Error>,
    warn: impl Fn(&str),
) -> Result<Vec<AttestOutcome>, Error> {
    let image = fetch_required_manifest(registry, &request.image).await?;
    attest_fetched_image(registry, signing, (request, &image), policy, load_trusts, warn).await
}

/// Like [`attest_under_policy`], for a caller that has fetched the image of the request.
pub(crate) async fn attest_fetched_image(
    registry: &Registry,
    signing: &SigningSetup<'_>,
    (request, image): (&AttestRequest, &RawManifest),
    policy: Option<&Policy>,
    load_trusts: impl AsyncFn(&Policy) -> Result<NamedTrusts, Error>,
    warn: impl Fn(&str),
) -> Result<Vec<AttestOutcome>, Error> {
    let cache = request.reuse_from.as_ref().map(|_| LayerCache::open()).unwrap_or_default();
    let compared = request.builds.iter().map(|build| prepare_vote(registry, image, request, build, &cache));
    // The search for earlier votes needs the signer.
    let (compared, signing_key) = join(join_all(compared), signing.signing_key(None)).await;

    let mut prepared_votes = Vec::new();
    let mut mismatches = Vec::new();
    for compared in compared {
        match compared? {
            VotePreparation::Ready(ready) => prepared_votes.push(ready),
            VotePreparation::Differs(mismatch, dissent) => mismatches.push((*mismatch, dissent)),
            VotePreparation::Undisputed => {}
        }
    }
    if !mismatches.is_empty() {
        return Ok(Box::pin(report_mismatches(registry, request, mismatches, policy, &load_trusts)).await);
    }
    if request.record_dissent && prepared_votes.is_empty() {
        return Err(Error::invalid_request("there is nothing to dissent from: the image matches the build")
            .hint("leave out `--record-dissent` to attest it"));
    }

    let signer = signing_key?.to_signer();
    let existing = &Box::pin(ExistingVotes::fetch(registry, request, &prepared_votes, policy)).await;
    Box::pin(join_existing_votes(
        request,
        &mut prepared_votes,
        existing,
        (policy, &signer),
        &load_trusts,
        &warn,
    ))
    .await;

    if request.record_dissent {
        let by_digest = request.image.repository.at_digest(image.digest);
        let check =
            DissentCheck { request, by_digest, dissents: &prepared_votes, existing, policy, signer: &signer };
        Box::pin(check.run(&load_trusts, &warn)).await?;
    } else if let Some(policy) = policy {
        warn_about_uncounted_votes(policy, &signer, &prepared_votes, &warn);
    }

    let may_sign = AcceptedSigner::from(&signer);
    let own_votes = OwnVoteRules { signers: &[(&may_sign, signing.trust)], agreement: request.agree, policy };

    let mut to_sign = Vec::new();
    let mut reports = Vec::new();
    let mut differences = Vec::new();
    for prepared in prepared_votes {
        match find_earlier_vote(&prepared.attached_votes, own_votes, &prepared.statement) {
            EarlierVote::Absent => to_sign.push(prepared),
            EarlierVote::Same(..) if request.again => to_sign.push(prepared),
            EarlierVote::Same(attested, bundle) => {
                write_bundle_file(request, &bundle)?;
                reports.push(AttestOutcome::Already(*attested));
            }
            EarlierVote::Contradicts(bundle, content) => differences.push(AttestOutcome::Differs(
                conflicting_vote_mismatch(&prepared.statement, prepared.subject.digest, bundle, content),
            )),
        }
    }
    if !differences.is_empty() {
        return Ok(differences);
    }

    if request.attach {
        to_sign.iter().flat_map(|vote| &vote.warnings).for_each(|warning| warn(warning));
        let platforms = room::count_platforms(image, &request.image.repository, policy);
        let checks = to_sign.iter().map(|vote| vote.make_room(registry, &request.store, platforms));
        try_join_all(checks).await?.iter().flatten().for_each(|warning| warn(warning));
    }

    let builds = to_sign.iter().map(|vote| &vote.statement.build);
    let queries: BTreeSet<String> = builds.flat_map(BuildPredicate::list_query_warnings).collect();
    for warning in &queries {
        warn(warning);
    }

    let signed = to_sign.iter().map(|vote| sign_and_store_vote(registry, signing, request, &may_sign, vote));
    // All signatures are completed, so that one error does not leave others half done.
    for report in join_all(signed).await {
        reports.push(report?);
    }
    Ok(reports)
}

/// The outcomes of builds that differ from the pushed image, each with the dissent that was not requested.
async fn report_mismatches(
    registry: &Registry,
    request: &AttestRequest,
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

fn warn_about_uncounted_votes(policy: &Policy, signer: &Signer, votes: &[PreparedVote], warn: impl Fn(&str)) {
    let key = match signer {
        Signer::Key(key) => Some(key),
        Signer::Certificate(_) => None,
    };
    for PreparedVote { repository, statement: Statement { build, .. }, .. } in votes {
        // An unknown signer gets one warning for all votes.
        if let Some((reason, detail)) = predict_vote_rejection(policy, repository, build, key)
            && reason != Reason::SignerUnknown
        {
            warn(&format!(
                "the policy will not count this vote on {} ({reason}): {detail}",
                build.system.platform()
            ));
        }
    }

    if let Some((reason, detail)) = predict_signer_rejection(policy, signer, clock::now()) {
        warn(&format!("the policy will not count this vote ({reason}): {detail}"));
    }
}

/// Compares a build with the pushed image, and prepares the statement to sign.
async fn prepare_vote(
    registry: &Registry,
    image: &RawManifest,
    request: &AttestRequest,
    build: &BuildPredicate,
    cache: &LayerCache,
) -> Result<VotePreparation, Error> {
    let repository = &request.image.repository;
    let (subject, manifest) = fetch_platform_manifest(registry, &request.image, image, build.system).await?;
    let vote_reader = &limit_wait_for_votes(registry, request);
    let (compared, attached_votes) = join(
        compare_build_with_image(registry, repository, build, &manifest, cache),
        Box::pin(fetch_attached_votes(vote_reader, &request.store, subject.digest, &request.slot)),
    )
    .await;

    let mismatch = compared?;
    let claim = match mismatch {
        Some(_) => StatementClaim::Dissent { disputes: subject.digest },
        None if request.record_dissent => return Ok(VotePreparation::Undisputed),
        None => StatementClaim::Build,
    };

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
    let has_contract_vote = request.votes && hash_image_leaf(&statement).is_some();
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
        Some(mismatch) if !request.record_dissent => VotePreparation::Differs(Box::new(mismatch), vote),
        _ => VotePreparation::Ready(vote),
    })
}

/// Whether a vote also needs a signature for the contracts of the policy. Contracts only verify P-256 keys.
pub(crate) fn needs_contract_signature(
    policy: Option<&Policy>,
    repository: &Repository,
    key: Option<&PublicKey>,
) -> bool {
    key.is_some_and(|key| key.algorithm() == KeyAlgorithm::EcdsaP256)
        && policy.is_some_and(|policy| !policy.contracts_for(repository).is_empty())
}

impl PreparedVote {
    fn has_read_all_votes(&self) -> bool {
        self.are_votes_read && self.attached_votes.skipped.is_empty()
    }

    async fn attach_vote(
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

fn to_signed_vote_report(
    attestation: &Attestation,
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
    }
}
