//! `attest`: signs and attaches the votes of a builder, after comparing its builds with the pushed image.

use std::path::PathBuf;

use futures_util::future::{join, join_all, try_join, try_join_all};
use sigstore_crypto::KeyAlgorithm;

use super::image_parts::{VOTE_PREDICATE_TYPES, fetch_required_manifest};
use super::sign::{BundleTarget, SigningSetup, attach_bundle, warn_of_legacy_signatures};
use crate::anchor::release::hash_image_leaf;
use crate::anchor::vote;
use crate::attestation::bundle::Bundle;
use crate::attestation::envelope::pre_auth_encoding;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, PublicKey, RawBundle,
    SigstoreTrust, Statement, StatementClaim,
};
pub use crate::compat::renamed::ops::attest::*;
use crate::error::Error;
use crate::files;
use crate::image::layer_cache::LayerCache;
use crate::image::layers;
use crate::limits::MAX_ATTESTATIONS;
use crate::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, ImageStore, Manifest, NixSystem, Platform, Reference,
    Repository, Slot, Tag, media_type,
};
use crate::policy::collected_votes::RECOMPRESSED_HINT;
use crate::policy::{AgreementLevel, Policy};
use crate::reason::{BuildMismatchCode, Reason};
use crate::registry::{CollectedBundles, RawManifest, Registry};
use crate::report::attest::{
    AttachedBundleReport, AttestOutcome, BuildMismatch, SignedVoteReport, UnfinishedVote,
};
use crate::sigstore::pending_bundle::PendingBundleFile;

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
    /// Whether to sign a dissent if the pushed image differs from the build.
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

/// A bundle that was signed elsewhere and is to be attached.
pub struct AttachBundleRequest<'a> {
    /// The image to attach the bundle to.
    pub image: Reference,
    /// The signed bundle.
    pub bundle: Vec<u8>,
    /// Whether to attach the bundle even if another one of this signer has the same statement.
    pub again: bool,
    /// The repository in which votes are stored. It may differ from the repository of the image.
    pub store: Repository,
    /// The accepted signers, each with its trust settings.
    pub may_sign: Vec<(&'a AcceptedSigner, &'a SigstoreTrust)>,
    /// The policy, which names the slot of the builder.
    pub policy: Option<&'a Policy>,
    /// Replaces the slot from the policy. Without both, the slot is named after the builder.
    pub slot: Option<Slot>,
}

/// A statement to sign, and the votes that are already attached to its manifest.
struct PreparedVote {
    statement: Statement,
    subject: Descriptor,
    attached_votes: CollectedBundles,
}

/// The result of comparing a build with the pushed image.
enum VotePreparation {
    Ready(PreparedVote),
    /// The build differs, and no dissent is to be signed.
    Differs(BuildMismatch),
}

/// Attests the builds, if all of them match the pushed image. `warn` gets warnings before votes are attached.
///
/// # Errors
/// If the request is wrong, or if the image, a signing service or the registry fails.
pub async fn attest_builds(
    registry: &Registry,
    signing: &SigningSetup<'_>,
    request: &AttestRequest,
    warn: impl Fn(&str),
) -> Result<Vec<AttestOutcome>, Error> {
    let image = fetch_required_manifest(registry, &request.image).await?;
    let cache = request.reuse_from.as_ref().map(|_| LayerCache::open()).unwrap_or_default();
    let compared = request.builds.iter().map(|build| prepare_vote(registry, &image, request, build, &cache));
    // The search for earlier votes needs the signer.
    let (compared, signing_key) = join(join_all(compared), signing.signing_key(None)).await;
    let (mut prepared_votes, mut differences) = (Vec::new(), Vec::new());
    for compared in compared {
        match compared? {
            VotePreparation::Ready(ready) => prepared_votes.push(ready),
            VotePreparation::Differs(difference) => differences.push(AttestOutcome::Differs(difference)),
        }
    }
    if !differences.is_empty() {
        return Ok(differences);
    }
    let may_sign = signing_key?.to_signer_matcher();
    let own_signers = [(&may_sign, signing.trust)];
    let warn = request.attach.then_some(&warn);
    try_join_all(prepared_votes.iter_mut().map(|prepared| {
        prepared.add_unlisted_votes(
            registry,
            &request.store,
            &request.slot,
            (&own_signers, request.agree),
            warn,
        )
    }))
    .await?;
    let mut to_sign = Vec::new();
    let mut reports = Vec::new();
    for prepared in prepared_votes {
        match find_earlier_vote(&prepared.attached_votes, (&own_signers, request.agree), &prepared.statement)
        {
            EarlierVote::Absent { .. } => to_sign.push(prepared),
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
        to_sign.iter().try_for_each(PreparedVote::check_attestation_limit)?;
    }
    let signed = to_sign.iter().map(|vote| sign_and_store_vote(registry, signing, request, &may_sign, vote));
    // All signatures are completed, so that one error does not leave others half done.
    for report in join_all(signed).await {
        reports.push(report?);
    }
    Ok(reports)
}

/// Signs a vote, or completes the signature of an earlier run. Then writes the bundle to its file and attaches it, if
/// the request has these options.
async fn sign_and_store_vote(
    registry: &Registry,
    signing: &SigningSetup<'_>,
    request: &AttestRequest,
    may_sign: &AcceptedSigner,
    prepared: &PreparedVote,
) -> Result<AttestOutcome, Error> {
    let mut statement = prepared.statement.clone();
    if let (Some(_), Some(part)) = (&statement.build.remarks.vote, hash_image_leaf(&statement)) {
        let signature = signing.signing_key(None).await?.sign(&vote::contract_vote_message(&part)).await?;
        statement.build.remarks.vote = vote::encode_contract_signature(&signature);
    }
    let (pending, earlier_run) =
        find_unfinished_bundle(request, may_sign, prepared, signing.services.logs.len());
    let payload = match &earlier_run {
        // The statement of an earlier run may have another time or run ID.
        Some((_, payload)) => payload.clone(),
        None => statement
            .to_payload()
            .map_err(|error| Error::undecided("cannot write the statement").caused_by(error))?,
    };
    let digests = (Digest::of(&payload), Digest::of(&pre_auth_encoding(&payload)));
    let finish = async {
        let signed_before = earlier_run.map(|(bundle, _)| bundle);
        let signed = signing.sign_and_log(Ok(payload), &pending, signed_before, verify_new_bundle).await;
        if let (Err(_), Some(unfinished)) = (&signed, pending.read()) {
            // A log may have the entry. With this file, another machine can complete the vote.
            let _ = write_bundle_file(request, &unfinished);
        }
        let ((attestation, log_index), json) = signed?;
        let written = write_bundle_file(request, &json);
        // A vote that was logged is attached even if its file could not be written.
        let attached = if request.attach {
            let attached =
                prepared.attach_vote(registry, &attestation, &request.store, &request.slot, &json).await;
            Some(attached.map_err(|error| {
                if written.is_err() { bundle_not_stored_error(request, error) } else { error }
            })?)
        } else {
            None
        };
        if attached.is_some() || written.is_ok() {
            pending.remove();
        }
        written?;
        Ok::<_, Error>(AttestOutcome::Attested(to_signed_vote_report(&attestation, log_index, attached)))
    };
    let report_unfinished = |error: Error| {
        let (payload, message) = digests;
        AttestOutcome::Unfinished(UnfinishedVote {
            payload,
            message,
            error: add_pending_vote_hint(error, &pending),
        })
    };
    Ok(finish.await.unwrap_or_else(report_unfinished))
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
    let (compared, attached_votes) = join(
        compare_build_with_image(registry, repository, build, &manifest, cache),
        registry.collect_bundles(
            &request.store,
            subject.digest,
            std::slice::from_ref(&request.slot),
            &VOTE_PREDICATE_TYPES,
        ),
    )
    .await;
    let claim = match (compared?, request.record_dissent) {
        (None, false) => StatementClaim::Build,
        (Some(difference), false) => return Ok(VotePreparation::Differs(difference)),
        (Some(_), true) => StatementClaim::Dissent { disputes: subject.digest },
        (None, true) => {
            return Err(Error::invalid_request(
                "there is nothing to dissent from: the image matches the build",
            )
            .hint("leave out `--record-dissent` to attest it"));
        }
    };
    let mut statement = Statement {
        name: repository.clone(),
        subject: match claim {
            StatementClaim::Build => subject.digest,
            StatementClaim::Dissent { .. } => build.content.config_digest,
        },
        claim,
        build: build.clone(),
    };
    // A placeholder: the signature is added when the statement is signed.
    statement.build.remarks.vote =
        hash_image_leaf(&statement).filter(|_| request.votes).map(|_| String::new());
    Ok(VotePreparation::Ready(PreparedVote { statement, subject, attached_votes: attached_votes? }))
}

/// Attaches a bundle that was signed elsewhere, after verifying it and comparing it with the pushed image.
/// `warn` gets warnings before that.
///
/// # Errors
/// If the bundle is invalid or is for another image, or if the registry fails.
pub async fn attach_signed_bundle(
    registry: &Registry,
    request: &AttachBundleRequest<'_>,
    warn: impl Fn(&str),
) -> Result<AttestOutcome, Error> {
    let refused = |reason: Reason, detail: String| {
        Error::refusal(format!("the bundle is not attached ({reason}): {detail}"))
            .hint("fix the cause, or sign a new statement with `quorate attest`")
    };
    let bundle = Bundle::parse(&request.bundle).map_err(|(reason, detail)| refused(reason, detail))?;
    let attestation = verify_attestation(&bundle, request.may_sign.iter().copied())
        .map_err(|rejection| refused(rejection.reason, rejection.detail))?;
    let (statement, signer) = (attestation.statement(), attestation.signer());
    let (repository, vote_repository) = (&request.image.repository, &request.store);
    if statement.name != *repository {
        let detail = format!("it is for `{}`, not for `{repository}`", statement.name);
        return Err(refused(Reason::NameMismatch, detail).hint(
            "name the image as the statement does; `--attach-to` stores the bundle in another repository",
        ));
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
        let (voted_manifest, system) = (statement.manifest_digest(), statement.build.system);
        let detail = format!(
            "it is for {voted_manifest}, and `{}` has {} for {system}",
            request.image, subject.digest
        );
        let refused = refused(Reason::OtherManifest, detail);
        return Err(if manifest.config.digest == statement.build.content.config_digest {
            refused.hint(RECOMPRESSED_HINT)
        } else {
            refused.hint(format!(
                "attach it to `{repository}@{voted_manifest}`, or attest the image that is there"
            ))
        });
    }
    let difference =
        compare_build_with_image(registry, repository, &statement.build, &manifest, &LayerCache::default())
            .await?;
    match (difference, &statement.claim) {
        (None, StatementClaim::Build) | (Some(_), StatementClaim::Dissent { .. }) => {}
        (Some(difference), StatementClaim::Build) => return Ok(AttestOutcome::Differs(difference)),
        (None, StatementClaim::Dissent { .. }) => {
            let detail = "it disputes an image that matches the build".to_owned();
            return Err(refused(Reason::NothingDisputed, detail)
                .hint("sign a statement that approves the image: `quorate attest`"));
        }
    }
    let attached_votes = registry
        .collect_bundles(vote_repository, subject.digest, std::slice::from_ref(&slot), &VOTE_PREDICATE_TYPES)
        .await?;
    let same_signer = AcceptedSigner::from(signer);
    let own_signers = request.may_sign.iter().filter(|(may_sign, _)| may_sign.accepts(signer));
    let own_signers: Vec<_> = own_signers.map(|(_, trust)| (&same_signer, *trust)).collect();
    let mut prepared = PreparedVote { statement: statement.clone(), subject, attached_votes };
    let agreement =
        request.policy.map_or_else(AgreementLevel::default, |policy| policy.agreement(repository));
    prepared
        .add_unlisted_votes(registry, vote_repository, &slot, (&own_signers, agreement), Some(&warn))
        .await?;
    match find_earlier_vote(&prepared.attached_votes, (&own_signers, agreement), statement) {
        EarlierVote::Absent { .. } => {}
        EarlierVote::Same(..)
            if request.again && !prepared.attached_votes.bundles.contains(&request.bundle) => {}
        EarlierVote::Same(attested, _) => return Ok(AttestOutcome::Already(*attested)),
        EarlierVote::Contradicts(earlier_bundle, content) => {
            return Ok(AttestOutcome::Differs(conflicting_vote_mismatch(
                statement,
                prepared.subject.digest,
                earlier_bundle,
                content,
            )));
        }
    }
    prepared.check_attestation_limit()?;
    let attached =
        prepared.attach_vote(registry, &attestation, vote_repository, &slot, &request.bundle).await?;
    Ok(AttestOutcome::Attested(to_signed_vote_report(&attestation, bundle.log_index(), Some(attached))))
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

/// The slot that is named after a builder.
///
/// # Errors
/// If the name is not a valid slot.
pub fn slot_for_builder(builder: &str) -> Result<Slot, Error> {
    Slot::from_builder_name(builder).map_err(|error| {
        Error::invalid_request(format!("the builder's name `{builder}` cannot be a slot"))
            .caused_by(error)
            .hint("name the slot that the policy has for the builder: `--slot SLOT`")
    })
}

impl PreparedVote {
    /// Refuses a vote after which `verify` could not read the votes of the image any more. A dissent is always
    /// attached: the image must not be approved without it.
    fn check_attestation_limit(&self) -> Result<(), Error> {
        let attached = self.attached_votes.bundles.len() + self.attached_votes.skipped.len();
        if self.statement.claim != StatementClaim::Build || attached < MAX_ATTESTATIONS {
            return Ok(());
        }
        let image = self.subject.digest;
        Err(Error::undecided(format!("the vote is not attached: {image} has {attached} attestations"))
            .caused_by(format!("`verify` reads at most {MAX_ATTESTATIONS}"))
            .hint("delete old votes of this image in the registry, or release a new image"))
    }

    /// Before this signer makes a new statement, searches for votes that the registry does not list,
    /// and warns of older signatures.
    async fn add_unlisted_votes(
        &mut self,
        registry: &Registry,
        vote_repository: &Repository,
        slot: &Slot,
        signer: (&[(&AcceptedSigner, &SigstoreTrust)], AgreementLevel),
        warn: Option<&impl Fn(&str)>,
    ) -> Result<(), Error> {
        let EarlierVote::Absent { is_first_bundle } =
            find_earlier_vote(&self.attached_votes, signer, &self.statement)
        else {
            return Ok(());
        };
        let subject = self.subject.digest;
        let unlisted = async {
            Ok(registry
                .collect_unlisted_bundles(
                    vote_repository,
                    subject,
                    std::slice::from_ref(slot),
                    &VOTE_PREDICATE_TYPES,
                )
                .await?)
        };
        let warned = async {
            match warn.filter(|_| is_first_bundle) {
                Some(warn) => warn_of_legacy_signatures(registry, vote_repository, subject, warn).await,
                None => Ok(()),
            }
        };
        self.attached_votes.bundles.extend(try_join(unlisted, warned).await?.0.bundles);
        Ok(())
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
        attach_bundle(
            registry,
            target,
            bundle,
            attestation.statement().predicate_type(),
            attestation.earliest_time(),
        )
        .await
    }
}

/// The attestation in a bundle, and its index in the transparency log.
fn verify_new_bundle(
    bundle: &[u8],
    signer: &AcceptedSigner,
    trust: &SigstoreTrust,
) -> Result<(Attestation, Option<u64>), (Reason, String)> {
    let bundle = Bundle::parse(bundle)?;
    let attestation = verify_attestation(&bundle, [(signer, trust)])
        .map_err(|rejection| (rejection.reason, rejection.detail))?;
    Ok((attestation, bundle.log_index()))
}

/// Adds the place of a signed vote to the hint of an error, if the vote was stored.
fn add_pending_vote_hint(error: Error, pending: &PendingBundleFile) -> Error {
    let Some(path) = pending.path() else { return error };
    let next = error.hint_text().map(|next| format!("{next}; ")).unwrap_or_default();
    error.hint(format!(
        "{next}the same command completes the signed vote, which is stored in `{}`",
        path.display()
    ))
}

/// Writes the bundle to the file in the request, if there is one.
fn write_bundle_file(request: &AttestRequest, bundle: &[u8]) -> Result<(), Error> {
    let Some(path) = &request.bundle_out else { return Ok(()) };
    files::write_file(path, bundle).map_err(|error| {
        let hint = if request.attach {
            "run the same command again when the file can be written: the attached vote is not signed again"
        } else {
            "run the same command again when the file can be written"
        };
        Error::undecided(format!("cannot write the bundle to `{}`", path.display()))
            .caused_by(error)
            .hint(hint)
    })
}

fn bundle_not_stored_error(request: &AttestRequest, error: Error) -> Error {
    let path = request.bundle_out.as_ref().map(|path| format!(" nor written to `{}`", path.display()));
    let path = path.unwrap_or_default();
    Error::undecided(format!("the bundle is not attached{path}"))
        .caused_by(error)
        .hint("run the same command again when one of them works")
}

/// The manifest for a system: a child of the index, or the image itself.
pub(super) async fn fetch_platform_manifest(
    registry: &Registry,
    image: &Reference,
    raw: &RawManifest,
    system: NixSystem,
) -> Result<(Descriptor, Manifest), Error> {
    let malformed = |error: &dyn std::fmt::Display| {
        Error::invalid_request(format!("`{image}` cannot be attested: {error}"))
    };
    let raw = if media_type::is_index(&raw.media_type) {
        let index = ImageIndex::parse(raw.bytes.clone()).map_err(|error| malformed(&error))?;
        let child = index.child_for_platform(&system.platform()).map_err(|error| malformed(&error))?.digest;
        fetch_required_manifest(registry, &image.repository.at_digest(child)).await?
    } else {
        raw.clone()
    };
    if !media_type::is_manifest(&raw.media_type) {
        return Err(malformed(&format!("it is of type `{}`", raw.media_type)));
    }
    let manifest = Manifest::parse(raw.bytes).map_err(|error| malformed(&error))?;
    Ok((manifest.descriptor(), manifest))
}

async fn compare_build_with_image(
    registry: &Registry,
    repository: &Repository,
    build: &BuildPredicate,
    manifest: &Manifest,
    cache: &LayerCache,
) -> Result<Option<BuildMismatch>, Error> {
    let BuildContent { config_digest, .. } = build.content;
    let differs = |mismatch: BuildMismatchCode, detail| {
        Ok(Some(BuildMismatch {
            reason: mismatch.code(),
            manifest: manifest.digest(),
            detail,
            hint: mismatch.hint(),
        }))
    };
    if manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type) {
        return differs(
            BuildMismatchCode::NotAnImage,
            "the manifest is not of an image, but of another artifact".to_owned(),
        );
    }
    if manifest.config.digest != config_digest {
        let pushed_config = manifest.config.digest;
        return differs(
            BuildMismatchCode::ConfigDiffers,
            format!(
                "this build has the configuration digest {config_digest}, the pushed image {pushed_config}"
            ),
        );
    }
    let size = manifest.config.size;
    let Some(bytes) =
        registry.fetch_blob(repository, config_digest, Some(size), ImageConfig::MAX_BYTES).await?
    else {
        return differs(
            BuildMismatchCode::ConfigAbsent,
            format!("the registry does not have the configuration {config_digest}"),
        );
    };
    let config = match ImageConfig::parse(&bytes) {
        Ok(config) => config,
        Err(error) => {
            return differs(
                BuildMismatchCode::ConfigMalformed,
                format!("the configuration {config_digest}: {error}"),
            );
        }
    };
    let platform: Platform = build.system.platform();
    if !config.matches_platform(&platform) {
        let (system, pushed_platform) = (build.system, &config.platform);
        return differs(
            BuildMismatchCode::PlatformDiffers,
            format!(
                "this build is for the platform {platform} ({system}), the pushed image for {pushed_platform}"
            ),
        );
    }
    let store = ImageStore::Repository(repository.clone());
    let layer_check = layers::check_layers_with_cache(
        registry,
        &store,
        manifest,
        &config,
        layers::LayerCheckDepth::Bind,
        cache,
    )
    .await?;
    Ok(layer_check.into_result().err().map(|unbound| BuildMismatch {
        reason: unbound.reason,
        manifest: manifest.digest(),
        detail: unbound.detail,
        hint: unbound.hint,
    }))
}

/// A statement without its build time, run ID and contract vote, which differ in each run. The flags tell whether the
/// statement has them: a policy may require them.
fn strip_run_details(statement: &Statement) -> (Statement, [bool; 3]) {
    let mut statement = statement.clone();
    let remarks = &mut statement.build.remarks;
    let present = [
        remarks.built_at.take().is_some(),
        remarks.invocation.take().is_some(),
        remarks.vote.take().is_some(),
    ];
    (statement, present)
}

/// A bundle that an earlier run signed, and its payload.
type EarlierSignedBundle = (sigstore_types::Bundle, Vec<u8>);

/// The file that stores the bundle of this statement until it is attached. Also the unfinished bundle of an earlier run,
/// from this file or from `--bundle-out`. A finished bundle has `log_count` log entries.
fn find_unfinished_bundle(
    request: &AttestRequest,
    may_sign: &AcceptedSigner,
    prepared: &PreparedVote,
    log_count: usize,
) -> (PendingBundleFile, Option<EarlierSignedBundle>) {
    let expected = strip_run_details(&prepared.statement);
    let name = format!("{may_sign}\n{}\n{:?}\n", request.store, expected.1).into_bytes();
    let pending =
        PendingBundleFile::new(&Digest::of(&[name, expected.0.to_payload().unwrap_or_default()].concat()));
    let parse_if_matching = |bytes: Vec<u8>| {
        // A run that was killed may have attached it.
        let is_new = !prepared.attached_votes.bundles.contains(&bytes);
        Bundle::parse(&bytes)
            .ok()
            .filter(|bundle| is_new && strip_run_details(bundle.statement()) == expected)?;
        let payload = RawBundle::parse(&bytes).ok()?.payload().to_vec();
        let sigstore_bundle: sigstore_types::Bundle = serde_json::from_slice(&bytes).ok()?;
        Some((sigstore_bundle, payload))
    };
    let from_bundle_out = || {
        let path = request.bundle_out.as_ref().filter(|_| !request.again)?;
        let (bundle, payload) = parse_if_matching(files::read_file(path).ok()?)?;
        // With `--no-attach`, each run makes a new signature.
        let is_finished = bundle.verification_material.tlog_entries.len() >= log_count;
        (request.attach || !is_finished).then_some((bundle, payload))
    };
    let stored = pending.read().and_then(parse_if_matching);
    (pending, stored.or_else(from_bundle_out))
}

/// The earlier statement of this signer about a manifest.
enum EarlierVote {
    /// There is none. `first`: no other bundle is attached either.
    Absent { is_first_bundle: bool },
    /// An equal statement, in this bundle.
    Same(Box<SignedVoteReport>, Vec<u8>),
    /// Another result of the same build.
    Contradicts(Digest, BuildContent),
}

fn find_earlier_vote(
    attached_votes: &CollectedBundles,
    (own_signers, agreement): (&[(&AcceptedSigner, &SigstoreTrust)], AgreementLevel),
    statement: &Statement,
) -> EarlierVote {
    // Parts of the result that builders need not agree on are ignored.
    let new_content = statement.build.content;
    let comparable = |statement: &Statement| {
        let mut statement = statement.clone();
        if agreement.compared_part(statement.build.content) == agreement.compared_part(new_content) {
            statement.build.content = new_content;
        }
        strip_run_details(&statement)
    };
    let is_bundle = |found: &Descriptor| found.artifact_type.as_deref() == Some(media_type::BUNDLE);
    let mut earlier_vote = EarlierVote::Absent {
        is_first_bundle: attached_votes.bundles.is_empty() && !attached_votes.others.iter().any(is_bundle),
    };
    for bytes in &attached_votes.bundles {
        let Ok(bundle) = Bundle::parse(bytes) else { continue };
        let Ok(attestation) = verify_attestation(&bundle, own_signers.iter().copied()) else { continue };
        let earlier_statement = attestation.statement();
        if comparable(earlier_statement) == comparable(statement) {
            let same = to_signed_vote_report(&attestation, bundle.log_index(), None);
            return EarlierVote::Same(Box::new(same), bytes.clone());
        }
        let build_identity = |signed: &Statement| {
            let mut build = signed.build.clone();
            build.remarks = BuildRemarks::default();
            build.content = new_content;
            (signed.name.clone(), build)
        };
        if agreement.compared_part(earlier_statement.build.content) != agreement.compared_part(new_content)
            && build_identity(earlier_statement) == build_identity(statement)
        {
            earlier_vote =
                EarlierVote::Contradicts(attestation.bundle_digest(), earlier_statement.build.content);
        }
    }
    earlier_vote
}

fn conflicting_vote_mismatch(
    statement: &Statement,
    manifest: Digest,
    bundle: Digest,
    earlier_content: BuildContent,
) -> BuildMismatch {
    let new_content = statement.build.content;
    BuildMismatch {
        reason: BuildMismatchCode::Equivocation.code(),
        manifest,
        detail: format!(
            "this signer has signed another result of this build (bundle {bundle})\n  \
             then: narHash {}, configuration {}\n  now:  narHash {}, configuration {}",
            earlier_content.nar_hash,
            earlier_content.config_digest,
            new_content.nar_hash,
            new_content.config_digest
        ),
        hint: BuildMismatchCode::Equivocation.hint(),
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
