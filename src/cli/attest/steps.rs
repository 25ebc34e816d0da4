//! The steps of `attest`, which only take plain settings.

use std::path::Path;

use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{Access, Registry};
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_report::attest::AttestOutcome;
use quorate_types::error::Error;
use quorate_types::oci::pack::ImageParts;
use quorate_verify::attestation::{AcceptedSigner, NamedTrusts};
use quorate_verify::policy::Policy;

use super::settings::AttestSettings;
use crate::cli::build_args::print_derived_values;
use crate::cli::command::CommandOutput;
use crate::cli::option_files::{format_path, read_option_file, read_public_key};
use crate::cli::policy_loader::{DEFAULT_POLICY, LoadedPolicy, PolicyNeed, PolicyRequest, SelectedSource};
use crate::cli::session::CommandSession;
use crate::cli::signer_setup::SignerSetup;
use crate::cli::timeouts;
use crate::cli::vote_signer::{VoteSigner, VoteSignerOptions};
use crate::ops::attest::own_builds::{AttestOptions, OwnBuilds};
use crate::ops::attest::restore::restore_votes;
use crate::ops::attest::signed_bundle::{SignedVoteRequest, attach_signed_vote, list_accepted_signers};
use crate::ops::attest::uncounted_votes::VoteJudge;
use crate::ops::attest::{VoteContext, attest_own_builds};

/// A builder that can sign. Dropping it drops the key.
pub(in crate::cli) struct Voter<'a> {
    registry: &'a Registry,
    loaded: Option<&'a LoadedPolicy>,
    signer: VoteSigner,
    service: ServiceClient,
    policy_trusts: Option<NamedTrusts>,
}

impl Voter<'_> {
    pub(in crate::cli) fn to_context(&self) -> VoteContext<'_> {
        VoteContext {
            registry: self.registry,
            signing: self.signer.to_signing_context(&self.service),
            policy: self.loaded.map(LoadedPolicy::policy),
            policy_trusts: self.policy_trusts.as_ref(),
        }
    }
}

impl AttestSettings<'_> {
    pub(super) async fn attest(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = session.patient_registry_client(timeouts::TRANSFER_SECONDS)?;
        let reports = match self.signed_votes {
            Some(file) => Box::pin(self.attach_signed_votes(file, &registry, session)).await?,
            None => Box::pin(self.vote(&registry, session)).await?,
        };
        Ok(self.to_command_output(reports).into_final())
    }

    async fn vote(&self, registry: &Registry, session: &CommandSession) -> Result<Vec<AttestOutcome>, Error> {
        self.announce_access(registry)?;
        let request = self.policy.with_early_login(registry, &self.options.image.repository);
        let loaded =
            request.load_if_present(|error| self.continue_without_policy(error, session), session).await?;

        let loaded = loaded.as_ref();
        let steps = async {
            let voter = self.load_voter(registry, loaded, session).await?;
            let builds = self.options.read_builds_and_image(voter.to_context(), session).await?;
            self.sign_votes(&voter, &builds, session).await
        };
        match Box::pin(steps).await {
            Ok(reports) => Ok(reports),
            Err(error) => Err(self.advise_on_failure(error, loaded, session).await),
        }
    }

    pub(in crate::cli) async fn advise_on_failure(
        &self,
        error: Error,
        loaded: Option<&LoadedPolicy>,
        session: &CommandSession,
    ) -> Error {
        let error = self.advise_on_edited_policy(error, session).await;
        self.add_working_command(error, loaded.map(LoadedPolicy::policy), session).await
    }

    /// A builder can vote without its policy. But that policy may keep votes out of the public log, so the options must then
    /// decide where the vote goes.
    fn continue_without_policy(&self, error: Error, session: &CommandSession) -> Result<(), Error> {
        if !self.signing.names_level_or_services() {
            return Err(error.add_hint(
                "the policy decides whether the vote goes into Sigstore's public log. To vote without it, add `--builder NAME` \
                 and `--transparency LEVEL`",
            ));
        }

        session.warn(&format!("the vote is not checked with a policy: {}", error.to_string_with_causes()));
        Ok(())
    }

    /// Reads the key, and chooses the signing services.
    pub(in crate::cli) async fn load_voter<'v>(
        &self,
        registry: &'v Registry,
        loaded: Option<&'v LoadedPolicy>,
        session: &CommandSession,
    ) -> Result<Voter<'v>, Error> {
        if let Some(path) = &self.options.vote.vote_file {
            check_vote_out_path(path)?;
        }

        let policy = loaded.map(LoadedPolicy::policy);
        let source = find_source(loaded);
        let signer_options = VoteSignerOptions {
            setup: SignerSetup {
                signing: self.signing,
                trust: self.trust,
                policy,
                policy_path: loaded.map_or(Path::new(DEFAULT_POLICY), |loaded| &loaded.path),
                source,
                is_policy_unreviewed: false,
                only_public_source: self.only_public_source,
            },
            key: self.key,
            passphrase_variable: self.passphrase_variable,
            builder: self.options.build.builder.as_deref(),
        };
        let signer = signer_options.load_signer(registry, session).await?;
        let service = ServiceClient::with_client(registry.http());
        let policy_trusts =
            match loaded.filter(|_| signer.has_weaker_trust && !self.options.vote.record_dissent) {
                Some(loaded) => Box::pin(self.load_stored_trusts(loaded, registry, session)).await,
                None => None,
            };
        Ok(Voter { registry, loaded, signer, service, policy_trusts })
    }

    pub(in crate::cli) async fn sign_votes(
        &self,
        voter: &Voter<'_>,
        own: &OwnBuilds<'_>,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let Voter { registry, loaded, signer, .. } = voter;
        let found_policy = loaded.filter(|loaded| loaded.is_default_file).map(|loaded| loaded.path.as_path());
        print_derived_values(&self.options.build, &own.builds, found_policy, session.printer);

        let source = find_source(*loaded);
        let load_trusts =
            async |policy: &Policy| self.trust.load_policy_trusts(policy, source, registry, session).await;
        let reports = Box::pin(attest_own_builds(voter.to_context(), own, load_trusts, session)).await?;

        if !reports.iter().any(has_failed)
            && let Some(warning) = self.signing.token_exposure_warning(self.key, &signer.services)
        {
            session.warn(&warning);
        }

        Ok(reports)
    }

    /// The trusts of the policy, without a download. They only decide on a warning, so they must not delay or stop the vote.
    async fn load_stored_trusts(
        &self,
        loaded: &LoadedPolicy,
        registry: &Registry,
        session: &CommandSession,
    ) -> Option<NamedTrusts> {
        let warn = |error: Error| {
            let why = error.to_string_with_causes();
            session.warn(&format!("the vote is not compared with the policy's trust: {why}"));
        };
        let trust = self.trust.to_offline();
        trust.load_policy_trusts(loaded.policy(), &loaded.source, registry, session).await.map_err(warn).ok()
    }

    async fn attach_signed_votes(
        &self,
        file: &Path,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let bundle = read_option_file(file)?;
        match ImageParts::from_offline_bundle(bundle.clone()) {
            Ok(parts) => Box::pin(self.restore_from_pack(&parts, registry, session)).await,
            Err(_) => Ok(vec![Box::pin(self.attach_bundle_file(bundle, registry, session)).await?]),
        }
    }

    async fn restore_from_pack(
        &self,
        parts: &ImageParts,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let loaded = self.policy.load_if_present(Err, session).await?.ok_or_else(|| {
            Error::invalid_request("the signers of the offline bundle are not known")
                .hint("add `--policy FILE`")
        })?;
        loaded.note_default_file(session);
        let trusts =
            self.trust.load_policy_trusts(loaded.policy(), &loaded.source, registry, session).await?;

        self.announce_access(registry)?;
        let AttestOptions { image, vote_repository, .. } = &self.options;
        let context = JudgingContext::new(registry, loaded.policy(), &trusts, &[], VotePurpose::Check);
        let outcomes = restore_votes(&context, image, vote_repository, parts, session).await?;

        // The report has the name that the votes state, which differs in a copy of the repository.
        session.print_note(&format!("the votes are now in `{vote_repository}`"));
        Ok(outcomes)
    }

    /// Attaches a vote that was signed before. The policy names the trust of its signer.
    async fn attach_bundle_file(
        &self,
        bundle: Vec<u8>,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<AttestOutcome, Error> {
        let key = self.public_key.map(read_public_key).transpose()?;
        let loaded =
            PolicyRequest { need: PolicyNeed::Inspect, ..self.policy }.load_if_present(Err, session).await?;
        let named_policy = loaded.as_ref().map(LoadedPolicy::policy);
        if key.is_none() && named_policy.is_none() {
            return Err(Error::invalid_request("the signer of `--votes` is not known")
                .hint("add `--public-key` or `--policy`"));
        }

        // A policy without the key cannot verify it.
        let policy = named_policy
            .filter(|p| key.as_ref().is_none_or(|key| p.find_builder(&key.clone().into()).is_some()));

        self.announce_access(registry)?;
        let source = find_source(loaded.as_ref());
        let trusts = if let Some(policy) = policy {
            self.trust.load_policy_trusts(policy, source, registry, session).await?
        } else {
            let level = self.signing.transparency.unwrap_or_default();
            NamedTrusts::from_default_trust(self.trust.load_trust(level, source, registry, session).await?)
        };

        let key = key.map(AcceptedSigner::Key);
        let request = SignedVoteRequest {
            image: self.options.image.clone(),
            bundle,
            attach_again: self.options.vote.sign_again,
            vote_repository: self.options.vote_repository.clone(),
            accepted_signers: list_accepted_signers(policy, key.as_ref(), &trusts),
            policy,
            slot: self.options.slot.clone(),
        };
        let mut outcome = Box::pin(attach_signed_vote(registry, &request, session)).await?;

        let judge =
            VoteJudge { policy: named_policy, trusts: None, repository: &self.options.image.repository };
        if policy.is_none() {
            judge.mark_if_uncounted(&mut outcome, None);
        }
        judge.warn_of_uncounted_votes(std::slice::from_ref(&outcome), session);
        Ok(outcome)
    }

    /// Requests access to the repositories.
    fn announce_access(&self, registry: &Registry) -> Result<(), Error> {
        let AttestOptions { image, vote_repository, vote, .. } = &self.options;
        if *vote_repository != image.repository {
            registry.announce_access(&image.repository, Access::Pull)?;
        }
        registry.announce_access(vote_repository, if vote.attach { Access::Push } else { Access::Pull })?;
        Ok(())
    }

    pub(in crate::cli) fn to_command_output(
        &self,
        reports: Vec<AttestOutcome>,
    ) -> CommandOutput<Vec<AttestOutcome>> {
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

        let AttestOptions { image, vote_repository, vote, .. } = &self.options;
        if *vote_repository != image.repository && vote.attach {
            notes.push(format!(
                "`verify` and `promote` find the vote only with `--votes-from {vote_repository}`"
            ));
        }

        match error {
            None => CommandOutput::of_step(reports, None).with_notes(notes),
            error => CommandOutput::of_step(reports, error),
        }
    }
}

fn find_source(loaded: Option<&LoadedPolicy>) -> &SelectedSource {
    loaded.map_or(SelectedSource::on_disk(), |loaded| &loaded.source)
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
