//! `attest`: signs and attaches the votes of a builder, after comparing its builds with the pushed image.

use std::path::PathBuf;

use futures_util::future::{join, join_all, try_join, try_join_all};
use sigstore_crypto::KeyAlgorithm;

use super::gather::{PREDICATE_TYPES, resolve};
use super::sign::{BundleTarget, Signing, attach, legacy};
use crate::anchor::release::hash_image_leaf;
use crate::anchor::vote;
use crate::attestation::bundle::Bundle;
use crate::attestation::envelope::pre_auth_encoding;
use crate::attestation::verify::verify_attestation;
use crate::attestation::{
    AcceptedSigner, Attestation, BuildContent, BuildPredicate, BuildRemarks, PublicKey, RawBundle,
    SigstoreTrust, Statement, StatementClaim,
};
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
use crate::report::attest::{Attached, Attested, Difference, Report, Unfinished};
use crate::sigstore::pending::Pending;

/// The builds to attest, and where their votes go.
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub struct Request {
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
pub struct Signed<'a> {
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
struct Ready {
    statement: Statement,
    subject: Descriptor,
    found: CollectedBundles,
}

/// The result of comparing a build with the pushed image.
enum Preparation {
    Ready(Ready),
    /// The build differs, and no dissent is to be signed.
    Differs(Difference),
}

/// Attests the builds, if all of them match the pushed image. `warn` gets warnings before votes are attached.
///
/// # Errors
/// If the request is wrong, or if the image, a signing service or the registry fails.
pub async fn run(
    registry: &Registry,
    signing: &Signing<'_>,
    request: &Request,
    warn: impl Fn(&str),
) -> Result<Vec<Report>, Error> {
    let image = resolve(registry, &request.image).await?;
    let cache = request.reuse_from.as_ref().map(|_| LayerCache::open()).unwrap_or_default();
    let compared = request.builds.iter().map(|build| prepare(registry, &image, request, build, &cache));
    // The search for earlier votes needs the signer.
    let (compared, signing_key) = join(join_all(compared), signing.signing_key(None)).await;
    let (mut readies, mut differences) = (Vec::new(), Vec::new());
    for compared in compared {
        match compared? {
            Preparation::Ready(ready) => readies.push(ready),
            Preparation::Differs(difference) => differences.push(Report::Differs(difference)),
        }
    }
    if !differences.is_empty() {
        return Ok(differences);
    }
    let may_sign = signing_key?.may_sign();
    let own = [(&may_sign, signing.trust)];
    let warn = request.attach.then_some(&warn);
    try_join_all(readies.iter_mut().map(|ready| {
        ready.search_unlisted(registry, &request.store, &request.slot, (&own, request.agree), warn)
    }))
    .await?;
    let mut to_sign = Vec::new();
    let mut reports = Vec::new();
    for ready in readies {
        match earlier(&ready.found, (&own, request.agree), &ready.statement) {
            Earlier::Nothing { .. } => to_sign.push(ready),
            Earlier::Same(..) if request.again => to_sign.push(ready),
            Earlier::Same(attested, bundle) => {
                write_bundle(request, &bundle)?;
                reports.push(Report::Already(*attested));
            }
            Earlier::Contradicts(bundle, content) => differences.push(Report::Differs(contradiction(
                &ready.statement,
                ready.subject.digest,
                bundle,
                content,
            ))),
        }
    }
    if !differences.is_empty() {
        return Ok(differences);
    }
    if request.attach {
        to_sign.iter().try_for_each(Ready::check_room)?;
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
    signing: &Signing<'_>,
    request: &Request,
    may_sign: &AcceptedSigner,
    prepared: &Ready,
) -> Result<Report, Error> {
    let mut statement = prepared.statement.clone();
    if let (Some(_), Some(part)) = (&statement.build.remarks.vote, hash_image_leaf(&statement)) {
        let signature = signing.signing_key(None).await?.sign(&vote::contract_vote_message(&part)).await?;
        statement.build.remarks.vote = vote::encode_contract_signature(&signature);
    }
    let (pending, earlier_run) = unattached(request, may_sign, prepared, signing.services.logs.len());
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
        let signed = signing.sign(Ok(payload), &pending, signed_before, verified).await;
        if let (Err(_), Some(unfinished)) = (&signed, pending.read()) {
            // A log may have the entry. With this file, another machine can complete the vote.
            let _ = write_bundle(request, &unfinished);
        }
        let ((attestation, log_index), json) = signed?;
        let written = write_bundle(request, &json);
        // A vote that was logged is attached even if its file could not be written.
        let attached = if request.attach {
            let attached =
                prepared.attach(registry, &attestation, &request.store, &request.slot, &json).await;
            Some(
                attached
                    .map_err(|error| if written.is_err() { nowhere_stored(request, error) } else { error })?,
            )
        } else {
            None
        };
        if attached.is_some() || written.is_ok() {
            pending.remove();
        }
        written?;
        Ok::<_, Error>(Report::Attested(attested(&attestation, log_index, attached)))
    };
    let report_unfinished = |error: Error| {
        let (payload, message) = digests;
        Report::Unfinished(Unfinished { payload, message, error: with_way_to_complete(error, &pending) })
    };
    Ok(finish.await.unwrap_or_else(report_unfinished))
}

/// Compares a build with the pushed image, and prepares the statement to sign.
async fn prepare(
    registry: &Registry,
    image: &RawManifest,
    request: &Request,
    build: &BuildPredicate,
    cache: &LayerCache,
) -> Result<Preparation, Error> {
    let repository = &request.image.repository;
    let (subject, manifest) = child(registry, &request.image, image, build.system).await?;
    let (compared, found) = join(
        compare(registry, repository, build, &manifest, cache),
        registry.collect_bundles(
            &request.store,
            subject.digest,
            std::slice::from_ref(&request.slot),
            &PREDICATE_TYPES,
        ),
    )
    .await;
    let claim = match (compared?, request.record_dissent) {
        (None, false) => StatementClaim::Build,
        (Some(difference), false) => return Ok(Preparation::Differs(difference)),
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
    Ok(Preparation::Ready(Ready { statement, subject, found: found? }))
}

/// Attaches a bundle that was signed elsewhere, after verifying it and comparing it with the pushed image.
/// `warn` gets warnings before that.
///
/// # Errors
/// If the bundle is invalid or is for another image, or if the registry fails.
pub async fn attach_signed(
    registry: &Registry,
    request: &Signed<'_>,
    warn: impl Fn(&str),
) -> Result<Report, Error> {
    let refused = |reason: Reason, detail: String| {
        Error::refusal(format!("the bundle is not attached ({reason}): {detail}"))
            .hint("fix the cause, or sign a new statement with `quorate attest`")
    };
    let bundle = Bundle::parse(&request.bundle).map_err(|(reason, detail)| refused(reason, detail))?;
    let attestation = verify_attestation(&bundle, request.may_sign.iter().copied())
        .map_err(|rejection| refused(rejection.reason, rejection.detail))?;
    let (statement, signer) = (attestation.statement(), attestation.signer());
    let (repository, store) = (&request.image.repository, &request.store);
    if statement.name != *repository {
        let detail = format!("it is for `{}`, not for `{repository}`", statement.name);
        return Err(refused(Reason::NameMismatch, detail).hint(
            "name the image as the statement does; `--attach-to` stores the bundle in another repository",
        ));
    }
    let builder = request.policy.and_then(|policy| policy.find_builder(signer));
    let slot = match request.slot.as_ref().or(builder.and_then(|builder| builder.slots.first())) {
        Some(slot) => slot.clone(),
        None => slot_of(&statement.build.builder)?,
    };
    let image = resolve(registry, &request.image).await?;
    let (subject, manifest) = child(registry, &request.image, &image, statement.build.system).await?;
    if statement.manifest_digest() != subject.digest {
        let (about, system) = (statement.manifest_digest(), statement.build.system);
        let detail =
            format!("it is for {about}, and `{}` has {} for {system}", request.image, subject.digest);
        let refused = refused(Reason::OtherManifest, detail);
        return Err(if manifest.config.digest == statement.build.content.config_digest {
            refused.hint(RECOMPRESSED_HINT)
        } else {
            refused.hint(format!("attach it to `{repository}@{about}`, or attest the image that is there"))
        });
    }
    let difference =
        compare(registry, repository, &statement.build, &manifest, &LayerCache::default()).await?;
    match (difference, &statement.claim) {
        (None, StatementClaim::Build) | (Some(_), StatementClaim::Dissent { .. }) => {}
        (Some(difference), StatementClaim::Build) => return Ok(Report::Differs(difference)),
        (None, StatementClaim::Dissent { .. }) => {
            let detail = "it disputes an image that matches the build".to_owned();
            return Err(refused(Reason::NothingDisputed, detail)
                .hint("sign a statement that approves the image: `quorate attest`"));
        }
    }
    let found = registry
        .collect_bundles(store, subject.digest, std::slice::from_ref(&slot), &PREDICATE_TYPES)
        .await?;
    let same = AcceptedSigner::from(signer);
    let own = request.may_sign.iter().filter(|(may_sign, _)| may_sign.accepts(signer));
    let own: Vec<_> = own.map(|(_, trust)| (&same, *trust)).collect();
    let mut ready = Ready { statement: statement.clone(), subject, found };
    let agree = request.policy.map_or_else(AgreementLevel::default, |policy| policy.agreement(repository));
    ready.search_unlisted(registry, store, &slot, (&own, agree), Some(&warn)).await?;
    match earlier(&ready.found, (&own, agree), statement) {
        Earlier::Nothing { .. } => {}
        Earlier::Same(..) if request.again && !ready.found.bundles.contains(&request.bundle) => {}
        Earlier::Same(attested, _) => return Ok(Report::Already(*attested)),
        Earlier::Contradicts(before, content) => {
            return Ok(Report::Differs(contradiction(statement, ready.subject.digest, before, content)));
        }
    }
    ready.check_room()?;
    let put = ready.attach(registry, &attestation, store, &slot, &request.bundle).await?;
    Ok(Report::Attested(attested(&attestation, bundle.log_index(), Some(put))))
}

/// Whether a vote also needs a signature for the contracts of the policy. Contracts only verify P-256 keys.
pub(crate) fn signs_for_contracts(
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
pub fn slot_of(builder: &str) -> Result<Slot, Error> {
    Slot::from_builder_name(builder).map_err(|error| {
        Error::invalid_request(format!("the builder's name `{builder}` cannot be a slot"))
            .caused_by(error)
            .hint("name the slot that the policy has for the builder: `--slot SLOT`")
    })
}

impl Ready {
    /// Refuses a vote after which `verify` could not read the votes of the image any more. A dissent is always
    /// attached: the image must not be approved without it.
    fn check_room(&self) -> Result<(), Error> {
        let attached = self.found.bundles.len() + self.found.skipped.len();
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
    async fn search_unlisted(
        &mut self,
        registry: &Registry,
        store: &Repository,
        slot: &Slot,
        signer: (&[(&AcceptedSigner, &SigstoreTrust)], AgreementLevel),
        warn: Option<&impl Fn(&str)>,
    ) -> Result<(), Error> {
        let Earlier::Nothing { first } = earlier(&self.found, signer, &self.statement) else { return Ok(()) };
        let subject = self.subject.digest;
        let unlisted = async {
            Ok(registry
                .collect_unlisted_bundles(store, subject, std::slice::from_ref(slot), &PREDICATE_TYPES)
                .await?)
        };
        let warned = async {
            match warn.filter(|_| first) {
                Some(warn) => legacy(registry, store, subject, warn).await,
                None => Ok(()),
            }
        };
        self.found.bundles.extend(try_join(unlisted, warned).await?.0.bundles);
        Ok(())
    }

    async fn attach(
        &self,
        registry: &Registry,
        attestation: &Attestation,
        store: &Repository,
        slot: &Slot,
        bundle: &[u8],
    ) -> Result<Attached, Error> {
        let has_referrers_api = self.found.by_api;
        let target = BundleTarget { repository: store, subject: &self.subject, slot, has_referrers_api };
        attach(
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
fn verified(
    bundle: &[u8],
    signer: &AcceptedSigner,
    trust: &SigstoreTrust,
) -> Result<(Attestation, Option<u64>), (Reason, String)> {
    let bundle = Bundle::parse(bundle)?;
    let attestation = verify_attestation(&bundle, [(signer, trust)]).map_err(|r| (r.reason, r.detail))?;
    Ok((attestation, bundle.log_index()))
}

/// Adds the place of a signed vote to the hint of an error, if the vote was stored.
fn with_way_to_complete(error: Error, pending: &Pending) -> Error {
    let Some(path) = pending.path() else { return error };
    let next = error.hint_text().map(|next| format!("{next}; ")).unwrap_or_default();
    error.hint(format!(
        "{next}the same command completes the signed vote, which is stored in `{}`",
        path.display()
    ))
}

/// Writes the bundle to the file in the request, if there is one.
fn write_bundle(request: &Request, bundle: &[u8]) -> Result<(), Error> {
    let Some(path) = &request.bundle_out else { return Ok(()) };
    files::write(path, bundle).map_err(|error| {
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

fn nowhere_stored(request: &Request, error: Error) -> Error {
    let path = request.bundle_out.as_ref().map(|path| format!(" nor written to `{}`", path.display()));
    let path = path.unwrap_or_default();
    Error::undecided(format!("the bundle is not attached{path}"))
        .caused_by(error)
        .hint("run the same command again when one of them works")
}

/// The manifest for a system: a child of the index, or the image itself.
pub(super) async fn child(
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
        resolve(registry, &image.repository.at_digest(child)).await?
    } else {
        raw.clone()
    };
    if !media_type::is_manifest(&raw.media_type) {
        return Err(malformed(&format!("it is of type `{}`", raw.media_type)));
    }
    let manifest = Manifest::parse(raw.bytes).map_err(|error| malformed(&error))?;
    Ok((manifest.descriptor(), manifest))
}

async fn compare(
    registry: &Registry,
    repository: &Repository,
    build: &BuildPredicate,
    manifest: &Manifest,
    cache: &LayerCache,
) -> Result<Option<Difference>, Error> {
    let BuildContent { config_digest, .. } = build.content;
    let differs = |what: BuildMismatchCode, detail| {
        Ok(Some(Difference { reason: what.code(), manifest: manifest.digest(), detail, hint: what.hint() }))
    };
    if manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type) {
        return differs(
            BuildMismatchCode::NotAnImage,
            "the manifest is not of an image, but of another artifact".to_owned(),
        );
    }
    if manifest.config.digest != config_digest {
        let theirs = manifest.config.digest;
        return differs(
            BuildMismatchCode::ConfigDiffers,
            format!("this build has the configuration digest {config_digest}, the pushed image {theirs}"),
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
        let (system, states) = (build.system, &config.platform);
        return differs(
            BuildMismatchCode::PlatformDiffers,
            format!("this build is for the platform {platform} ({system}), the pushed image for {states}"),
        );
    }
    let store = ImageStore::Repository(repository.clone());
    let bound =
        layers::bind_with_cache(registry, &store, manifest, &config, layers::Depth::Bind, cache).await?;
    Ok(bound.into_result().err().map(|unbound| Difference {
        reason: unbound.reason,
        manifest: manifest.digest(),
        detail: unbound.detail,
        hint: unbound.hint,
    }))
}

/// A statement without its build time, run ID and contract vote, which differ in each run. The flags tell whether the
/// statement has them: a policy may require them.
fn without_run(statement: &Statement) -> (Statement, [bool; 3]) {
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
type SignedBefore = (sigstore_types::Bundle, Vec<u8>);

/// The file that stores the bundle of this statement until it is attached. Also the unfinished bundle of an earlier run,
/// from this file or from `--bundle-out`. A finished bundle has `logs` log entries.
fn unattached(
    request: &Request,
    may_sign: &AcceptedSigner,
    ready: &Ready,
    logs: usize,
) -> (Pending, Option<SignedBefore>) {
    let expected = without_run(&ready.statement);
    let name = format!("{may_sign}\n{}\n{:?}\n", request.store, expected.1).into_bytes();
    let pending = Pending::new(&Digest::of(&[name, expected.0.to_payload().unwrap_or_default()].concat()));
    let read = |bytes: Vec<u8>| {
        // A run that was killed may have attached it.
        let is_new = !ready.found.bundles.contains(&bytes);
        Bundle::parse(&bytes).ok().filter(|bundle| is_new && without_run(bundle.statement()) == expected)?;
        let payload = RawBundle::parse(&bytes).ok()?.payload().to_vec();
        let inner: sigstore_types::Bundle = serde_json::from_slice(&bytes).ok()?;
        Some((inner, payload))
    };
    let from_output = || {
        let path = request.bundle_out.as_ref().filter(|_| !request.again)?;
        let (bundle, payload) = read(files::read(path).ok()?)?;
        // With `--no-attach`, each run makes a new signature.
        let is_finished = bundle.verification_material.tlog_entries.len() >= logs;
        (request.attach || !is_finished).then_some((bundle, payload))
    };
    let stored = pending.read().and_then(read);
    (pending, stored.or_else(from_output))
}

/// The earlier statement of this signer about a manifest.
enum Earlier {
    /// There is none. `first`: no other bundle is attached either.
    Nothing { first: bool },
    /// An equal statement, in this bundle.
    Same(Box<Attested>, Vec<u8>),
    /// Another result of the same build.
    Contradicts(Digest, BuildContent),
}

fn earlier(
    found: &CollectedBundles,
    (signer, agree): (&[(&AcceptedSigner, &SigstoreTrust)], AgreementLevel),
    statement: &Statement,
) -> Earlier {
    // Parts of the result that builders need not agree on are ignored.
    let now = statement.build.content;
    let comparable = |statement: &Statement| {
        let mut statement = statement.clone();
        if agree.compared_part(statement.build.content) == agree.compared_part(now) {
            statement.build.content = now;
        }
        without_run(&statement)
    };
    let is_bundle = |found: &Descriptor| found.artifact_type.as_deref() == Some(media_type::BUNDLE);
    let mut contradicts =
        Earlier::Nothing { first: found.bundles.is_empty() && !found.others.iter().any(is_bundle) };
    for bytes in &found.bundles {
        let Ok(bundle) = Bundle::parse(bytes) else { continue };
        let Ok(attestation) = verify_attestation(&bundle, signer.iter().copied()) else { continue };
        let said = attestation.statement();
        if comparable(said) == comparable(statement) {
            let same = attested(&attestation, bundle.log_index(), None);
            return Earlier::Same(Box::new(same), bytes.clone());
        }
        let build = |s: &Statement| {
            let mut build = s.build.clone();
            build.remarks = BuildRemarks::default();
            build.content = now;
            (s.name.clone(), build)
        };
        if agree.compared_part(said.build.content) != agree.compared_part(now)
            && build(said) == build(statement)
        {
            contradicts = Earlier::Contradicts(attestation.bundle_digest(), said.build.content);
        }
    }
    contradicts
}

fn contradiction(
    statement: &Statement,
    manifest: Digest,
    bundle: Digest,
    before: BuildContent,
) -> Difference {
    let now = statement.build.content;
    Difference {
        reason: BuildMismatchCode::Equivocation.code(),
        manifest,
        detail: format!(
            "this signer has signed another result of this build (bundle {bundle})\n  \
             then: narHash {}, configuration {}\n  now:  narHash {}, configuration {}",
            before.nar_hash, before.config_digest, now.nar_hash, now.config_digest
        ),
        hint: BuildMismatchCode::Equivocation.hint(),
    }
}

fn attested(attestation: &Attestation, log_index: Option<u64>, attached: Option<Attached>) -> Attested {
    Attested {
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
