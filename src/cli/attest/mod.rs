//! `quorate attest`.

mod edited_policy;
mod hints;

use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{Access, Registry};
use quorate_clients::sigstore::signer::KeySource;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_report::attest::{self as report, AttestOutcome};
use quorate_storage::store_origin::describe_downloaded_paths;
use quorate_system::ci;
use quorate_system::files::find_default_policy;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Reference, Repository, Slot};
use quorate_types::reason::Reason;
use quorate_verify::attestation::{AcceptedSigner, NamedTrusts, PublicKey};
use quorate_verify::policy::{AgreementLevel, Policy};

use super::build_args::BuildArgs;
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::{format_path, read_option_file, read_public_key};
use super::policy_args::find_policy_path;
use super::session::CommandSession;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, SigningArgs};
use super::timeouts;
use super::trust::TrustArgs;
use super::value_parsers::parse_image_name;
use super::vote_signer::{VoteSigner, VoteSignerOptions};
use crate::ops::attest::pushed_builds::PushedBuilds;
use crate::ops::attest::restore::restore_votes;
use crate::ops::attest::stated_build::StatedBuild;
use crate::ops::attest::vote_content::{VoteInputs, VotedRelease};
use crate::ops::attest::{
    AttachBundleRequest, AttestRequest, attach_signed_bundle, attest_fetched_image, explain_mismatch,
    needs_contract_signature,
};
use crate::ops::sign::{SigningSetup, slot_for_builder};

/// Vote for an image: sign the result of your own build
///
/// Compares the build with the pushed image, signs a vote, and attaches it to the image. If the build
/// differs, nothing is signed (exit code 1), and the difference is shown. `--record-dissent` signs a dissent, which blocks
/// the release.
///
/// With `--key`, the vote is signed with the builder's key. Without it, the identity of the CI job signs.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate attest ghcr.io/acme/app:git-0123abc --key ../garnix.key --result ./result
  quorate attest ghcr.io/acme/app:git-0123abc --builder github \\
      --result result-amd64 --result result-arm64
  quorate attest ghcr.io/acme/app:git-0123abc --builder github \\
      --digests /tmp/digests")]
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(super) struct AttestArgs {
    /// Image, by tag or digest: an index, or the image of one platform
    #[arg(value_parser = parse_image_name::<Reference>)]
    image: Reference,
    /// Private key of the builder
    ///
    /// A file, `env:NAME` for an environment variable, or `program:PATH` for a signing program. The key can be encrypted.
    #[arg(long, value_name = "FILE|env:NAME|program:PATH", env = "QUORATE_KEY", hide_env_values = true)]
    key: Option<KeySource>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
    key_passphrase_env: String,
    /// Slot of the builder in the policy, for registries without the referrers API [default: the builder's name]
    #[arg(long, value_name = "SLOT", env = "QUORATE_SLOT")]
    slot: Option<Slot>,
    /// Sign a dissent for each build that differs. This blocks the release
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RECORD_DISSENT")]
    record_dissent: bool,
    /// Vote again, for a policy that accepts only recent votes
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_AGAIN")]
    again: bool,
    /// Stop if a public log would get the name of a private repository, unless `--transparency` names a log
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_ONLY_PUBLIC_SOURCE")]
    only_public_source: bool,
    /// Download every compressed layer, also if this machine has compressed or checked it before
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_NO_REUSE")]
    no_reuse: bool,
    /// Also write the vote (a Sigstore bundle) to this file
    #[arg(long, value_name = "FILE", env = "QUORATE_VOTE_OUT")]
    vote_out: Option<PathBuf>,
    /// Do not attach the vote; only write it to `--vote-out`
    #[arg(long, value_parser = BoolishValueParser::new(), requires = "vote_out", env = "QUORATE_NO_ATTACH")]
    no_attach: bool,
    /// Store the vote in this repository. `verify` and `promote` then need `--votes-from`
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_VOTES_TO", conflicts_with = "no_attach")]
    votes_to: Option<Repository>,
    /// Attach votes that were signed before. Needs `--public-key` or `--policy`
    ///
    /// The file is one vote (a Sigstore bundle), or an offline bundle. Each vote is verified and compared with the image.
    /// Options for the build and for signing have no effect.
    #[arg(long, value_name = "FILE", env = "QUORATE_ATTEST_VOTES", conflicts_with_all = ["vote_out", "no_attach", "record_dissent"])]
    votes: Option<PathBuf>,
    /// With `--votes`: public key of the signer
    #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY")]
    public_key: Option<PathBuf>,
    /// Policy file [default: quorate.toml, if it exists]
    ///
    /// `attest` warns if the policy will not count the vote. With `--votes`, a builder of the policy must have signed it.
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    signing: SigningArgs,
    #[command(flatten)]
    build: BuildArgs,
    /// Folder with the digests that your own build jobs have pushed
    ///
    /// The folder of `assemble --digests`. Each of its platforms gets a vote. The policy needs `agree = "image"`.
    // Not `QUORATE_DIGESTS`: a job may set that for `assemble`, and vote with `--result`.
    #[arg(
        long,
        value_name = "DIR",
        env = "QUORATE_ATTEST_DIGESTS",
        help_heading = "Build",
        conflicts_with_all = ["result", "built_image", "build_metadata", "config_digest", "nar_hash"]
    )]
    digests: Option<PathBuf>,
}

impl CliCommand for AttestArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "attest",
        &["image", "result", "digests", "key", "builder", "target", "transparency"],
    )
    .with_rare_options(&[
        "slot",
        "again",
        "only_public_source",
        "no_reuse",
        "no_attach",
        "public_key",
        "nar_hash",
        "config_digest",
        "built_at",
        "flake_lock",
        "closure_manifest",
        "substituters",
        "invocation",
        "no_infer",
    ])];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            repository: Some(self.image.repository.clone()),
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = session.patient_registry_client(timeouts::TRANSFER_SECONDS)?;
        let vote_repository = self.votes_to.as_ref().unwrap_or(&self.image.repository);
        let reports = if let Some(path) = &self.votes {
            let bundle = read_option_file(path)?;
            match ImageParts::from_offline_bundle(bundle.clone()) {
                Ok(parts) => {
                    Box::pin(self.restore_from_pack(&parts, &registry, vote_repository, session)).await?
                }
                Err(_) => vec![
                    Box::pin(self.attach_bundle_file(bundle, &registry, vote_repository, session)).await?,
                ],
            }
        } else {
            let policy = self.read_policy_or_warn(session);
            match Box::pin(self.sign_votes(&registry, vote_repository, policy.as_ref(), session)).await {
                Ok(reports) => reports,
                Err(error) => {
                    let error = self.advise_on_edited_policy(error, session).await;
                    return Err(self.add_working_command(error, policy.as_ref(), session).await);
                }
            }
        };

        let mut notes = Vec::new();
        let mut mismatches = Vec::new();
        let mut failure = None;
        for report in &reports {
            match report {
                AttestOutcome::Attested(attested) => {
                    notes.extend(attested.attached.iter().flat_map(|attached| attached.notes.clone()));
                }
                AttestOutcome::Already(_) => {}
                AttestOutcome::Differs(mismatch) => mismatches.push(mismatch),
                AttestOutcome::Unfinished(unfinished) => {
                    failure = failure.or_else(|| Some(unfinished.error.clone()));
                }
            }
        }
        let error = self.refuse_mismatches(&mismatches, session).or(failure);

        if *vote_repository != self.image.repository && !self.no_attach {
            notes.push(format!(
                "`verify` and `promote` find the vote only with `--votes-from {vote_repository}`"
            ));
        }

        Ok(match error {
            None => CommandOutput::success(reports).with_notes(notes),
            error => CommandOutput::new(reports, error),
        })
    }
}

impl AttestArgs {
    async fn sign_votes(
        &self,
        registry: &Registry,
        vote_repository: &Repository,
        policy: Option<&Policy>,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        if let Some(path) = &self.vote_out {
            check_vote_out_path(path)?;
        }

        let key = self.key.as_ref();
        let options = VoteSignerOptions {
            signing: &self.signing,
            trust: &self.trust,
            key,
            passphrase_variable: &self.key_passphrase_env,
            builder: self.build.builder.as_deref(),
            policy,
        };
        let signer = options.load_signer(registry, session).await?;
        let service = ServiceClient::with_client(registry.http());
        signer.check_publication(self.only_public_source, &service, session).await?;
        if let Some(problem) = signer.describe_missing_proof() {
            session.warn(&problem);
        }
        let VoteSigner { method, trust, services, .. } = signer;

        let builder = self.find_builder_name(policy, method.public_key())?;
        let repository = &self.image.repository;
        self.announce_access(registry, vote_repository)?;
        let pushed = self.read_pushed_builds(registry, policy, session).await?;
        let stated = StatedBuild { builder: builder.clone(), ..self.build.to_stated_build() };
        let inputs =
            VoteInputs::read(registry, stated, pushed.as_ref(), VotedRelease::new(&self.image, policy))
                .await?;
        let warn = |text: &str| session.warn(text);
        let builds = inputs.resolve_builds(registry, |text| session.print_note(text), warn).await?;
        let found_policy = policy.filter(|_| self.policy.is_none()).and_then(|_| find_default_policy());
        self.build.print_derived_values(&builds, found_policy.as_deref(), session.printer);
        for path in inputs.stated.list_result_paths() {
            if let Some(warning) = describe_downloaded_paths(path).await {
                session.warn(&warning);
            }
        }

        if builds.len() > 1 && self.vote_out.is_some() {
            return Err(Error::invalid_request("`--vote-out` needs the build of a single platform")
                .hint("run the command once for each platform, each time with another file"));
        }

        let builder = builder.as_deref().unwrap_or_default();
        let policy_builder =
            policy.and_then(|policy| policy.builders().iter().find(|b| b.has_name_or_id(builder)));
        let policy_slot = policy_builder.and_then(|builder| builder.slots.first());
        let slot = self.slot.as_ref().or(policy_slot).cloned();

        let request = AttestRequest {
            image: self.image.clone(),
            builds,
            store: vote_repository.clone(),
            slot: slot.map_or_else(|| slot_for_builder(builder), Ok)?,
            agree: policy.map_or_else(AgreementLevel::default, |policy| policy.agreement(repository)),
            record_dissent: self.record_dissent,
            votes: needs_contract_signature(policy, repository, method.public_key()),
            again: self.again,
            attach: !self.no_attach,
            bundle_out: self.vote_out.clone(),
            reuse_from: (!self.no_reuse).then(Vec::new),
        };

        let image = fetch_required_manifest(registry, &self.image).await?;
        // A missing platform must not stop the dissent about another one.
        if let Some(pushed) = pushed.as_ref().filter(|_| self.build.system.is_none() && !self.record_dissent)
        {
            pushed.check_same_platforms(&self.image, &image)?;
        }

        // This check takes further requests, so it only precedes a dissent, or the advice to sign one.
        let check_image_ids = || inputs.check_image_ids(registry, repository, &request.builds);
        if self.record_dissent {
            check_image_ids().await?;
        }

        let signing = SigningSetup { hand: method, services: &services, service: &service, trust: &trust };
        let load_trusts =
            async |policy: &Policy| self.trust.load_policy_trusts(policy, registry, session).await;
        let mut reports =
            attest_fetched_image(registry, &signing, (&request, &image), policy, load_trusts, warn).await?;
        if reports.iter().any(|report| matches!(report, AttestOutcome::Differs(_))) {
            check_image_ids().await?;
        }
        Box::pin(self.explain_mismatches(&mut reports, &inputs, registry, session)).await;

        let has_failed = |report: &AttestOutcome| {
            matches!(report, AttestOutcome::Differs(_) | AttestOutcome::Unfinished(_))
        };
        if !reports.iter().any(has_failed)
            && let Some(warning) = self.signing.token_exposure_warning(key, &services)
        {
            session.warn(&warning);
        }

        Ok(reports)
    }

    /// Compares each built image that differs with the pushed image. The refusal stays if that fails.
    async fn explain_mismatches(
        &self,
        reports: &mut [AttestOutcome],
        inputs: &VoteInputs<'_>,
        registry: &Registry,
        session: &CommandSession,
    ) {
        for report in reports {
            let AttestOutcome::Differs(mismatch) = report else { continue };
            // The images of two commits are expected to differ.
            if mismatch.other_commit.is_some() {
                continue;
            }
            let Some(built) = inputs.find_built_image(mismatch.system) else { continue };

            if let Err(error) = explain_mismatch(registry, &self.image.repository, &built, mismatch).await {
                let (platform, why) = (mismatch.system.platform(), error.to_string_with_causes());
                session.warn(&format!("the files of the images for {platform} cannot be compared: {why}"));
            }
        }
    }

    /// The builds of `--digests`.
    async fn read_pushed_builds(
        &self,
        registry: &Registry,
        policy: Option<&Policy>,
        session: &CommandSession,
    ) -> Result<Option<PushedBuilds<'_>>, Error> {
        let Some(folder) = &self.digests else { return Ok(None) };
        let repository = &self.image.repository;
        let pushed = PushedBuilds::read(registry, folder, repository).await?;

        match policy.map(|policy| policy.agreement(repository)) {
            Some(AgreementLevel::Image) => {}
            Some(AgreementLevel::Build) => session.warn(
                "the policy compares the narHashes of build results, and `--digests` only shows the image. So the vote of a \
                 builder with `--result` would be a dissent; add `agree = \"image\"` to `[[image]]`",
            ),
            None => session.print_note("votes from `--digests` need `agree = \"image\"` in the policy"),
        }

        match self.build.system {
            Some(system) => pushed.select_system(system).map(Some),
            None => Ok(Some(pushed)),
        }
    }

    /// The policy, or `None` with a warning if it cannot be read. A builder can vote without one.
    fn read_policy_or_warn(&self, session: &CommandSession) -> Option<Policy> {
        let read = session.read_policy(&self.policy.clone().or_else(find_default_policy)?);
        read.map_err(|error| session.warn(&format!("the vote is not checked with a policy: {error}"))).ok()
    }

    /// The builder of `--builder`, or the owner of the key. CI jobs must name the builder: a job with the secret of another
    /// builder must not vote as this builder by accident.
    fn find_builder_name(
        &self,
        policy: Option<&Policy>,
        key: Option<&PublicKey>,
    ) -> Result<Option<String>, Error> {
        if let Some(name) = &self.build.builder {
            return Ok(Some(name.clone()));
        }
        let Some((policy, key)) = policy.zip(key) else { return Ok(None) };

        let owner = policy.find_builder(&key.clone().into()).ok_or_else(|| {
            Error::invalid_request(format!(
                "the policy has no builder with this key ({})",
                Reason::SignerUnknown
            ))
            .hint(hints::UNKNOWN_KEY_HINT)
        })?;
        Ok((!ci::is_ci_job()).then(|| owner.name.clone()))
    }

    async fn restore_from_pack(
        &self,
        parts: &ImageParts,
        registry: &Registry,
        vote_repository: &Repository,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let path = find_policy_path(self.policy.as_deref(), session).ok_or_else(|| {
            Error::invalid_request("the signers of the offline bundle are not known")
                .hint("add `--policy FILE`")
        })?;
        let policy = session.read_policy(&path)?;
        let trusts = self.trust.load_policy_trusts(&policy, registry, session).await?;

        self.announce_access(registry, vote_repository)?;
        let context = JudgingContext::new(registry, &policy, &trusts, &[], VotePurpose::Check);
        let outcomes =
            restore_votes(&context, &self.image, vote_repository, parts, |text| session.warn(text)).await?;

        // The report has the name that the votes state, which differs in a copy of the repository.
        session.print_note(&format!("the votes are now in `{vote_repository}`"));
        Ok(outcomes)
    }

    /// Attaches a vote that was signed before. The policy names the trust of its signer.
    async fn attach_bundle_file(
        &self,
        bundle: Vec<u8>,
        registry: &Registry,
        vote_repository: &Repository,
        session: &CommandSession,
    ) -> Result<AttestOutcome, Error> {
        let key = self.public_key.as_deref().map(read_public_key).transpose()?;
        let policy = self.policy.as_deref().map(|path| session.read_policy(path)).transpose()?;
        if key.is_none() && policy.is_none() {
            return Err(Error::invalid_request("the signer of `--votes` is not known")
                .hint("add `--public-key` or `--policy`"));
        }

        // A policy without the key cannot verify it.
        let policy =
            policy.filter(|p| key.as_ref().is_none_or(|key| p.find_builder(&key.clone().into()).is_some()));

        self.announce_access(registry, vote_repository)?;
        let trusts = match &policy {
            Some(policy) => self.trust.load_policy_trusts(policy, registry, session).await?,
            None => NamedTrusts::from_default_trust(
                self.trust
                    .load_trust(self.signing.transparency.unwrap_or_default(), registry, session)
                    .await?,
            ),
        };

        let key = key.map(AcceptedSigner::Key);
        let may_sign = match (&policy, &key) {
            (Some(policy), key) => policy
                .accepted_signers(&trusts)
                .filter(|(may, _)| key.as_ref().is_none_or(|key| *may == key))
                .collect(),
            (None, key) => key.iter().zip(trusts.get(NamedTrusts::DEFAULT)).collect(),
        };

        let request = AttachBundleRequest {
            image: self.image.clone(),
            bundle,
            again: self.again,
            store: vote_repository.clone(),
            may_sign,
            policy: policy.as_ref(),
            slot: self.slot.clone(),
        };
        Box::pin(attach_signed_bundle(registry, &request, |text| session.warn(text))).await
    }

    /// Requests access to the repositories.
    fn announce_access(&self, registry: &Registry, vote_repository: &Repository) -> Result<(), Error> {
        if *vote_repository != self.image.repository {
            registry.announce_access(&self.image.repository, Access::Pull)?;
        }
        registry
            .announce_access(vote_repository, if self.no_attach { Access::Pull } else { Access::Push })?;
        Ok(())
    }
}

/// Refuses a path that cannot be written, before anything is signed.
fn check_vote_out_path(path: &Path) -> Result<(), Error> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    if path.is_dir() || folder.is_some_and(|folder| !folder.is_dir()) {
        return Err(Error::invalid_request(format!(
            "`--vote-out` cannot be written to `{}`",
            format_path(path)
        ))
        .hint("use the path of a file in an existing folder"));
    }
    Ok(())
}
