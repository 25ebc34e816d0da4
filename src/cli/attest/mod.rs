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
use quorate_report::attest::{self as report, AttestOutcome};
use quorate_system::files::find_default_policy;
use quorate_system::policy_source::PolicySource;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_types::oci::{Reference, Repository, Slot};
use quorate_verify::attestation::{AcceptedSigner, NamedTrusts};
use quorate_verify::policy::Policy;

use super::build_args::BuildArgs;
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::{format_path, read_option_file, read_public_key};
use super::policy_args::note_local_policy;
use super::policy_ref::{DEFAULT_POLICY, PolicyRefArg};
use super::policy_request::{CurrentPolicy, PolicyRequest, PolicyUse};
use super::session::CommandSession;
use super::signer_setup::SignerSetup;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, SigningArgs};
use super::timeouts;
use super::trust::TrustArgs;
use super::value_parsers::parse_image_name;
use super::vote_signer::VoteSignerOptions;
use crate::ops::attest::own_builds::AttestOptions;
use crate::ops::attest::restore::restore_votes;
use crate::ops::attest::signed_bundle::{SignedVoteRequest, attach_signed_vote, list_accepted_signers};
use crate::ops::attest::uncounted_votes::VoteJudge;
use crate::ops::attest::{VoteContext, VoteOptions, attest_own_builds};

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
  quorate attest ghcr.io/acme/app:git-0123abc --key ../garnix.key \\
      --result ./result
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
    #[arg(long, value_name = "FILE|env:NAME|program:PATH", env = "QUORATE_KEY")]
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
    /// Stop if a public log would get the name of a private repository, even if `--transparency` names a log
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
    /// Attach votes that were signed before
    ///
    /// The file is an offline bundle, or one vote (a Sigstore bundle), which needs `--public-key` or `--policy`. Each vote is
    /// verified and compared with the image. Options for the build and for signing have no effect.
    #[arg(long, value_name = "FILE", env = "QUORATE_ATTEST_VOTES", conflicts_with_all = ["vote_out", "no_attach", "record_dissent"])]
    votes: Option<PathBuf>,
    /// With `--votes`: public key of the signer
    #[arg(long, value_name = "FILE", env = "QUORATE_PUBLIC_KEY")]
    public_key: Option<PathBuf>,
    /// Policy file [default: quorate.toml]
    ///
    /// It is optional. It sets the default of `--transparency`, and `attest` warns if it does not count the vote. With `--votes`, a
    /// builder of the policy must have signed it.
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    #[command(flatten)]
    policy_ref: PolicyRefArg,
    #[command(flatten)]
    trust: TrustArgs,
    #[command(flatten)]
    signing: SigningArgs,
    #[command(flatten)]
    build: BuildArgs,
    /// File or folder with the digests that your build has pushed
    ///
    /// Your tool's digest file, or the folder of `assemble --digests`. Each platform gets a vote. Never pass the digest of
    /// another builder. The policy needs `agree = "image"`.
    // Not `QUORATE_DIGESTS`: a job may set that for `assemble`, and vote with `--result`.
    #[arg(
        long,
        value_name = "PATH",
        env = "QUORATE_ATTEST_DIGESTS",
        help_heading = "Build",
        conflicts_with_all = ["result", "built_image", "build_metadata", "config_digest", "nar_hash"]
    )]
    digests: Option<PathBuf>,
}

impl CliCommand for AttestArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "attest",
        &["image", "result", "digests", "key", "policy", "builder", "target", "transparency"],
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
            warns_last: true,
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
            self.announce_access(&registry, vote_repository)?;
            let policy = Box::pin(self.read_optional_policy(&registry, session)).await?;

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
        let error = self.refuse_mismatches(&mismatches).or(failure);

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
            setup: SignerSetup {
                signing: &self.signing,
                trust: &self.trust,
                policy,
                policy_path: self.policy.as_deref().unwrap_or(Path::new(DEFAULT_POLICY)),
                is_policy_unreviewed: false,
                only_public_source: self.only_public_source,
            },
            key,
            passphrase_variable: &self.key_passphrase_env,
            builder: self.build.builder.as_deref(),
        };
        let signer = options.load_signer(registry, session).await?;
        let service = ServiceClient::with_client(registry.http());
        let policy_trusts = match policy.filter(|_| signer.has_weaker_trust && !self.record_dissent) {
            Some(policy) => Box::pin(self.load_stored_trusts(policy, registry, session)).await,
            None => None,
        };

        let signing = signer.to_signing_context(&service);
        let context = VoteContext { registry, signing, policy, policy_trusts: policy_trusts.as_ref() };
        let options = self.to_attest_options(vote_repository);
        let own = options.read_own_builds(context, session).await?;
        let found_policy = policy.and_then(|_| self.find_local_policy(session));
        self.build.print_derived_values(&own.builds, found_policy.as_deref(), session.printer);

        let load_trusts =
            async |policy: &Policy| self.trust.load_policy_trusts(policy, registry, session).await;
        let reports = Box::pin(attest_own_builds(context, &own, load_trusts, session)).await?;

        if !reports.iter().any(has_failed)
            && let Some(warning) = self.signing.token_exposure_warning(key, &signer.services)
        {
            session.warn(&warning);
        }

        Ok(reports)
    }

    /// The trusts of the policy, without a download. They only decide on a warning, so they must not delay or stop the vote.
    async fn load_stored_trusts(
        &self,
        policy: &Policy,
        registry: &Registry,
        session: &CommandSession,
    ) -> Option<NamedTrusts> {
        let warn = |error: Error| {
            let why = error.to_string_with_causes();
            session.warn(&format!("the vote is not compared with the policy's trust: {why}"));
        };
        self.trust.to_offline().load_policy_trusts(policy, registry, session).await.map_err(warn).ok()
    }

    fn to_attest_options(&self, vote_repository: &Repository) -> AttestOptions {
        AttestOptions {
            image: self.image.clone(),
            build: self.build.to_stated_build(),
            digest_folder: self.digests.clone(),
            vote_repository: vote_repository.clone(),
            slot: self.slot.clone(),
            vote: VoteOptions {
                record_dissent: self.record_dissent,
                sign_again: self.again,
                attach: !self.no_attach,
                vote_file: self.vote_out.clone(),
                use_layer_cache: !self.no_reuse,
            },
        }
    }

    fn to_policy_request(&self) -> PolicyRequest<'_> {
        self.policy_ref.to_request(self.policy.as_deref(), PolicyUse::Other)
    }

    /// The file in the current folder, if the run has taken it without an option.
    fn find_local_policy(&self, session: &CommandSession) -> Option<PathBuf> {
        find_default_policy().filter(|_| self.policy.is_none() && !session.has_policy_of_commit())
    }

    /// `--policy-ref` must work: it is given for a waiver or a new key, and a signature cannot be taken back.
    async fn read_optional_policy(
        &self,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Option<Policy>, Error> {
        let early_login = Some((registry, &self.image.repository));
        match (PolicyRequest { early_login, ..self.to_policy_request() }).find_current(session).await {
            Ok(CurrentPolicy::Found(read)) => Ok(Some(read.policy)),
            Ok(CurrentPolicy::Missing(_)) => Ok(None),
            Ok(CurrentPolicy::Unpushed(error)) => Err(error),
            Err(error) if self.policy_ref.is_given() => Err(error),
            Err(error) => {
                session.use_policy_source(PolicySource::Disk);
                self.continue_without_policy(error, session)
            }
        }
    }

    /// A builder can vote without its policy. But that policy may keep votes out of the public log, so the options must then
    /// decide where the vote goes.
    fn continue_without_policy(
        &self,
        error: Error,
        session: &CommandSession,
    ) -> Result<Option<Policy>, Error> {
        if !self.signing.names_level_or_services() {
            return Err(error.add_hint(
                "the policy decides whether the vote goes into Sigstore's public log. To vote without it, add `--builder NAME` \
                 and `--transparency LEVEL`",
            ));
        }

        session.warn(&format!("the vote is not checked with a policy: {}", error.to_string_with_causes()));
        Ok(None)
    }

    async fn restore_from_pack(
        &self,
        parts: &ImageParts,
        registry: &Registry,
        vote_repository: &Repository,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let policy = match Box::pin(self.to_policy_request().find_current(session)).await? {
            CurrentPolicy::Missing(_) => {
                return Err(Error::invalid_request("the signers of the offline bundle are not known")
                    .hint("add `--policy FILE`"));
            }
            current => current.require()?.policy,
        };
        if let Some(path) = self.find_local_policy(session) {
            note_local_policy(&path, session);
        }
        let trusts = self.trust.load_policy_trusts(&policy, registry, session).await?;

        self.announce_access(registry, vote_repository)?;
        let context = JudgingContext::new(registry, &policy, &trusts, &[], VotePurpose::Check);
        let outcomes = restore_votes(&context, &self.image, vote_repository, parts, session).await?;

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
        let named_policy = self.policy_ref.read_named_policy(self.policy.as_deref(), session).await?;
        if key.is_none() && named_policy.is_none() {
            return Err(Error::invalid_request("the signer of `--votes` is not known")
                .hint("add `--public-key` or `--policy`"));
        }

        // A policy without the key cannot verify it.
        let policy = named_policy
            .as_ref()
            .filter(|p| key.as_ref().is_none_or(|key| p.find_builder(&key.clone().into()).is_some()));

        self.announce_access(registry, vote_repository)?;
        let trusts = match policy {
            Some(policy) => self.trust.load_policy_trusts(policy, registry, session).await?,
            None => NamedTrusts::from_default_trust(
                self.trust
                    .load_trust(self.signing.transparency.unwrap_or_default(), registry, session)
                    .await?,
            ),
        };

        let key = key.map(AcceptedSigner::Key);
        let request = SignedVoteRequest {
            image: self.image.clone(),
            bundle,
            attach_again: self.again,
            vote_repository: vote_repository.clone(),
            accepted_signers: list_accepted_signers(policy, key.as_ref(), &trusts),
            policy,
            slot: self.slot.clone(),
        };
        let mut outcome = Box::pin(attach_signed_vote(registry, &request, session)).await?;

        let judge =
            VoteJudge { policy: named_policy.as_ref(), trusts: None, repository: &self.image.repository };
        if policy.is_none() {
            judge.mark_if_uncounted(&mut outcome, None);
        }
        judge.warn_of_uncounted_votes(std::slice::from_ref(&outcome), session);
        Ok(outcome)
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

fn has_failed(report: &AttestOutcome) -> bool {
    matches!(report, AttestOutcome::Differs(_) | AttestOutcome::Unfinished(_))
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
