//! The steps of `release`. Each is that of its own command, with one policy and one login.

use std::path::Path;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::{join, join_all, try_join};
use quorate_clients::registry::{Access, RawManifest, Registry, UnlistedBundles, VoteSearch};
use quorate_image::{ImageLocation, ImageStore};
use quorate_judge::image_parts::VOTE_PREDICATE_TYPES;
use quorate_report::assemble::AssembleOutcome;
use quorate_report::release::ReleaseReport;
use quorate_system::ci::origin;
use quorate_system::files::{self, build_outputs};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest};
use quorate_types::reason::Reason;
use quorate_verify::attestation::AcceptedSigner;
use quorate_verify::policy::{Builder, Policy};

use super::ReleaseArgs;
use super::candidate::{Candidate, ReleasedSource};
use crate::cli::assemble::{AssembleSettings, IndexDestination};
use crate::cli::attest::AttestSettings;
use crate::cli::policy_loader::{DEFAULT_POLICY, LoadedPolicy, PolicyNeed};
use crate::cli::promote::{PromoteSettings, PromotionResources, find_commit_of_job, has_expected_commit};
use crate::cli::release_name::find_only_image;
use crate::cli::release_records::ReleaseRecordArgs;
use crate::cli::session::CommandSession;
use crate::cli::timeouts;
use crate::cli::value_parsers::flatten_lists;
use crate::ops::assemble::options::AssembleOptions;
use crate::ops::assemble::read_sources_early;
use crate::ops::assemble::source_options::SourceOptions;
use crate::ops::attest::VoteOptions;
use crate::ops::attest::own_builds::AttestOptions;

/// An early read only saves time, so it holds up the run for at most this long.
const EARLY_READ_TIMEOUT: Duration = Duration::from_secs(5);
/// More than the platforms of any release.
const MAX_EARLY_IMAGES: usize = 16;

/// What all steps share.
struct ReleaseContext<'a> {
    registry: &'a Registry,
    /// The same client, which downloads each manifest and configuration once.
    reader: &'a Registry,
    loaded: &'a LoadedPolicy,
    candidate: &'a Candidate,
    session: &'a CommandSession,
}

impl ReleaseArgs {
    /// Adds the result of each step to `report`, until one fails.
    pub(super) async fn release(
        &self,
        report: &mut ReleaseReport,
        session: &CommandSession,
    ) -> Result<(), Error> {
        let registry = &session.patient_registry_client(timeouts::CHECK_SECONDS)?;
        let reader = &registry.with_download_cache();
        let loaded = Box::pin(self.load_policy(reader, session)).await?;
        let given = self.build.to_stated_build().origin;
        let candidate = &Candidate::choose(self.candidate.as_ref(), &given, loaded.policy()).await?;
        registry.announce_access(&candidate.repository, Access::Push)?;
        self.approval.rules.announce_vote_repositories(registry)?;

        let records = ReleaseRecordArgs::without_record(&self.keys);
        let mut promotion = PromoteSettings {
            tags: flatten_lists(&self.tags),
            adopt: flatten_lists(&self.adopt),
            wait: self.wait,
            ..PromoteSettings::new(
                candidate.to_reference().into(),
                &self.approval,
                &records,
                &self.signing,
                session,
            )?
        };
        let mut resources = PromotionResources::default();
        promotion.check_request(loaded.policy(), &mut resources.keys, session)?;

        let unlisted = &UnlistedBundles::default();
        let voting = &registry.with_later_listing(unlisted);
        let context = ReleaseContext { registry: voting, reader, loaded: &loaded, candidate, session };
        let assembled = match &self.digests {
            Some(digests) => Box::pin(self.assemble_and_vote(&context, digests, report)).await,
            None => Box::pin(self.assemble(&context, report))
                .await
                .map(|index| (index.digest, candidate.source.clone())),
        };

        resources.registry = Some(reader.clone());
        resources.has_paused = self.digests.is_some();
        resources.policy = Some(loaded);
        let promote = async {
            let (index, source) = assembled?;
            // Another job may move the candidate's tag during the wait.
            promotion.image = ImageName {
                reference: candidate.repository.at_digest(index),
                pinned_tag: Some(candidate.tag.clone()),
            };
            promotion.job_commit = match &source {
                Some(source) => (!has_expected_commit(session)).then(|| source.commit.clone()),
                None => find_commit_of_job(&promotion.image, session).await,
            };
            promotion.git_ref = source.and_then(|source| source.git_ref).or(given.git_ref);

            let promotion = promotion.with_own_command(session);
            let (promoted, error) = promotion.promote(&mut resources, session).await?.end_step(session);
            report.promotion = Some(promoted);
            error.map_or(Ok(()), Err)
        };

        // The vote for one platform is also listed if that for another has failed.
        let list_votes = async {
            let registry = reader.with_deadline(session.timeout_or(timeouts::CHECK_SECONDS));
            let notes =
                session.interrupt.run_with_grace_period(Duration::ZERO, registry.list_bundles(unlisted));
            notes.await.iter().flatten().for_each(|note| session.print_note(note));
        };
        join(Box::pin(promote), Box::pin(list_votes)).await.0
    }

    async fn load_policy(&self, reader: &Registry, session: &CommandSession) -> Result<LoadedPolicy, Error> {
        let request = self.approval.rules.to_request(PolicyNeed::Promote);
        let early_reads = Box::pin(self.read_images_early(reader)).map(Ok);
        Ok(try_join(Box::pin(request.load(session)), early_reads).await?.0)
    }

    /// Logs in, and reads the images of `--digests` with their votes. A later step repeats each read that fails, and reports it.
    async fn read_images_early(&self, reader: &Registry) -> Option<()> {
        // A login without a host must wait for the policy, which can add registries (invariant 26).
        let repository = self.guess_repository().filter(|_| !reader.has_login_without_host())?;
        reader.announce_access(&repository, Access::Push).ok()?;
        self.approval.rules.announce_vote_repositories(reader).ok()?;

        let Some(digests) = &self.digests else {
            reader.start_login(&repository);
            return None;
        };
        let sources = build_outputs::read_digest_folder(digests, &repository).ok()?;
        let reader = &reader.with_deadline(EARLY_READ_TIMEOUT);
        let images = sources.iter().take(MAX_EARLY_IMAGES).filter_map(|source| match &source.place {
            ImageLocation::Registry(Reference { target: TagOrDigest::Digest(digest), .. }) => Some(*digest),
            _ => None,
        });
        let votes = images.map(|subject| {
            let predicate_types = &VOTE_PREDICATE_TYPES;
            reader.read_votes_early(VoteSearch {
                repository: &repository,
                subject,
                slots: &[],
                predicate_types,
            })
        });
        join(read_sources_early(reader, &sources), join_all(votes)).await;
        Some(())
    }

    /// The policy of the checkout decides nothing, but it usually has the same image as the current one.
    fn guess_repository(&self) -> Option<Repository> {
        if let Some(name) = &self.candidate {
            return Some(name.repository.clone());
        }

        // A pipe would block the read, and could not be read again.
        let path = self.approval.rules.policy.as_deref().unwrap_or(Path::new(DEFAULT_POLICY));
        let policy = files::read_policy(Some(path).filter(|path| path.is_file())?).ok()?;
        find_only_image(&policy).cloned()
    }

    /// The key only lives in this step. Returns the index, and the source that the votes state.
    async fn assemble_and_vote(
        &self,
        context: &ReleaseContext<'_>,
        digests: &Path,
        report: &mut ReleaseReport,
    ) -> Result<(Digest, Option<ReleasedSource>), Error> {
        let &ReleaseContext { loaded, session, .. } = context;
        let timeout = session.timeout_or(timeouts::TRANSFER_SECONDS);
        let [registry, reader] =
            [context.registry, context.reader].map(|client| client.with_deadline(timeout));
        let mut settings = self.to_attest_settings(context, digests)?;

        let voter = match Box::pin(settings.load_voter(&registry, Some(loaded), session)).await {
            Ok(voter) => voter,
            Err(error) => return Err(settings.advise_on_failure(error, Some(loaded), session).await),
        };
        let signer = voter.to_context().signing.find_signer().await?;
        let owner = loaded.policy().find_builder(&signer).ok_or_else(|| {
            Error::invalid_request(format!(
                "the policy has no builder for {signer} ({})",
                Reason::SignerUnknown
            ))
            .hint_policy_change(
                "sign as a builder that the policy lists, or add this one with `quorate policy add-builder`",
            )
        })?;
        if self.build.builder.is_none() {
            settings.options.build.builder = Some(owner.name.clone());
        }

        let builds = match Box::pin(settings.options.read_builds(voter.to_context(), reader, session)).await {
            Ok(builds) => builds,
            Err(error) => return Err(settings.advise_on_failure(error, Some(loaded), session).await),
        };
        let source = builds
            .builds
            .first()
            .map(|build| ReleasedSource { commit: build.commit.clone(), git_ref: build.git_ref.clone() });

        let comparison = Box::pin(builds.compare_early(voter.to_context())).map(Ok);
        let (index, ()) = try_join(Box::pin(self.assemble(context, report)), comparison).await?;
        let digest = index.digest;
        let builds = builds.with_image(index);
        // The promotion judges the index that the registry returns. It repeats this read if it fails.
        let by_digest = context.candidate.repository.at_digest(digest);
        let early_reader = context.reader.with_deadline(EARLY_READ_TIMEOUT);
        let signing = Box::pin(settings.sign_votes(&voter, &builds, session));
        let (votes, _) = join(signing, early_reader.fetch_manifest(&by_digest)).await;

        let (votes, error) = settings.to_command_output(votes?).end_step(session);
        report.votes = Some(votes);
        error.map_or(Ok((digest, source)), Err)
    }

    fn to_attest_settings(
        &self,
        context: &ReleaseContext<'_>,
        digests: &Path,
    ) -> Result<AttestSettings<'_>, Error> {
        let candidate = context.candidate;
        let mut build = self.build.to_stated_build();
        // A checkout on a branch would otherwise vote for that branch.
        if origin::find_job_ref().is_none() {
            build.origin.git_ref =
                build.origin.git_ref.or_else(|| candidate.source.as_ref()?.git_ref.clone());
        }
        if self.key.is_none() && build.builder.is_none() {
            build.builder = find_keyless_builder(context.loaded.policy())?;
        }

        let vote = VoteOptions {
            record_dissent: false,
            sign_again: false,
            attach: true,
            vote_file: None,
            use_layer_cache: true,
        };
        Ok(AttestSettings {
            policy: self.approval.rules.to_request(PolicyNeed::Promote),
            options: AttestOptions {
                image: candidate.to_reference(),
                build,
                digest_folder: Some(digests.to_owned()),
                vote_repository: candidate.repository.clone(),
                slot: None,
                vote,
            },
            key: self.key.as_ref(),
            passphrase_variable: &self.keys.key_passphrase_env,
            only_public_source: false,
            signed_votes: None,
            public_key: None,
            trust: &self.approval.rules.trust,
            signing: &self.signing,
        })
    }

    /// Writes the candidate, and returns its index.
    async fn assemble(
        &self,
        context: &ReleaseContext<'_>,
        report: &mut ReleaseReport,
    ) -> Result<RawManifest, Error> {
        let &ReleaseContext { reader, loaded, candidate, session, .. } = context;
        let target = &IndexDestination {
            store: ImageStore::Repository(candidate.repository.clone()),
            tag: Some(candidate.tag.clone()),
            has_digest: false,
            typed: candidate.to_reference().to_string(),
        };
        let sources = SourceOptions {
            target_store: &target.store,
            target_tag: Some(&candidate.tag),
            images: &[],
            from_tags: None,
            suffixes: Vec::new(),
            digest_folder: self.digests.as_deref(),
            descriptor_paths: &[],
            plan_file: None,
            platforms: [].into(),
        };
        let options = AssembleOptions {
            sources,
            further_tags: Vec::new(),
            use_docker_metadata: false,
            is_policy_named: true,
            commit: None,
            commit_time: None,
            annotations: &self.annotations,
            index_type: None,
            check_content: false,
            dry_run: false,
        };
        let settings = AssembleSettings {
            policy: self.approval.rules.to_request(PolicyNeed::Promote),
            options,
            target,
            typed_tags: Vec::new(),
            prints_raw_index: false,
            digest_file: None,
            metadata_file: None,
        };

        let rules = loaded.policy().rules_for_repository(&candidate.repository);
        let registry = reader.with_deadline(session.timeout_or(timeouts::CHECK_SECONDS));
        let (assembled, error) =
            settings.assemble_by_rules(&registry, &rules, session).await?.end_step(session);
        match (&report.index.insert(assembled).result, error) {
            (AssembleOutcome::Assembled(assembled), None) => Ok(RawManifest {
                bytes: assembled.index.bytes().to_vec(),
                digest: assembled.index.digest(),
                media_type: assembled.index.media_type.clone(),
            }),
            (_, error) => Err(error.unwrap_or_else(|| Error::refusal("the images do not fit together"))),
        }
    }
}

/// The only builder that signs with an identity. Its trust chooses the services, before the certificate shows the signer.
fn find_keyless_builder(policy: &Policy) -> Result<Option<String>, Error> {
    let has_identity = |builder: &&Builder| {
        builder.credentials.iter().any(|credential| !matches!(credential.may_sign, AcceptedSigner::Key(_)))
    };
    match policy.builders().iter().filter(has_identity).collect::<Vec<_>>()[..] {
        [] => Err(Error::invalid_request("each builder of the policy signs with a key, and none is given")
            .hint("add `--key FILE`, or `--key env:NAME`")),
        [only] => Ok(Some(only.name.clone())),
        _ => Ok(None),
    }
}
