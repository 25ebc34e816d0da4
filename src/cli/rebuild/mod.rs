//! `quorate rebuild`.

mod check;
mod installer;
mod logins;
mod machine;
mod notifications;
mod policy;
mod scope;
mod secrets;
mod source;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use clap::builder::BoolishValueParser;
use futures_util::FutureExt as _;
use machine::BuildMachineArgs;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::{Access, ContentStore, Registry};
use quorate_clients::sigstore::signer::KeySource;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_rebuild::job::RebuildJob;
use quorate_rebuild::machine::BuildMachine;
use quorate_rebuild::state::{RebuildState, StateFolder};
use quorate_rebuild::unwritable_path_error;
use quorate_rebuild::work_list::RebuildWorkList;
use quorate_report::attest::AttestOutcome;
use quorate_report::rebuild::{RebuildReport, RowSummary};
use quorate_report::{RenderReport as _, rebuild, rebuild_check};
use quorate_system::messages::PrintableLines;
use quorate_system::process::hide_open_files_from_children;
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository, Slot};
use quorate_verify::attestation::{BuildRemarks, NamedTrusts, PublicKey};
use quorate_verify::policy::decision::vote::predict_signer_rejection;
use quorate_verify::policy::{Builder, Policy};
use scope::{RebuildScopeArgs, ScopeInputs};
use secrets::SecretLocations;

use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::{format_path, read_option_file};
use super::policy_args::PolicyFileArgs;
use super::policy_loader::{DEFAULT_POLICY, PolicyNeed, SelectedSource};
use super::service::{RunResult, ServiceArgs};
use super::session::CommandSession;
use super::signer_setup::SignerSetup;
use super::signing::{DEFAULT_PASSPHRASE_VARIABLE, SigningArgs};
use super::timeouts;
use super::value_parsers::{flatten_lists, parse_image_name};
use super::vote_signer::{VoteSigner, VoteSignerOptions};
use crate::ops::attest::{VoteContext, VoteRequest, sign_new_votes};
use crate::ops::rebuild::{
    FetchedMirrors, KeptBuilds, RebuildRun, RegistryFindings, SignVoteCallback, VoterSettings,
    WorkingRequest, uncounted_vote_error,
};
use crate::ops::sign::slot_for_builder;

/// The time between two runs that a timer or a scheduled job starts is not known.
const USUAL_ROUND: Duration = Duration::from_mins(10);

/// Be a second builder: build each release again, and vote
///
/// Finds the branches and tags whose candidate, `git-COMMIT` or `git-TAG`, has a vote of another builder. Builds each
/// commit, compares the images, and votes if they are identical. Git, the policy and these options decide what is built,
/// never a vote.
///
/// A flake or a command is built in bubblewrap. It sees its checkout and the programs of the machine, and neither the key nor the
/// registry login.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate rebuild ghcr.io/acme/app --source https://github.com/acme/app \\
      --signed-by allowed_signers --package image --print-installer >install.sh
  quorate rebuild --check --network
  quorate rebuild --policy quorate.toml --key ../basement.key --every 10m \\
      --signed-by allowed_signers --network --build 'sh ./build-image'
  quorate rebuild --policy quorate.toml --builder basement --build-only builds
  quorate rebuild --policy quorate.toml --builder basement --sign-only builds

Exit codes: 1 if a build differs or its source is refused, 3 if a build or a service failed.")]
#[expect(clippy::struct_excessive_bools, reason = "each is an option")]
pub(super) struct RebuildArgs {
    #[command(flatten)]
    scope: RebuildScopeArgs,
    /// Name of this builder [default: the owner of the key]
    #[arg(long, value_name = "ID", env = "QUORATE_BUILDER")]
    builder: Option<String>,
    /// Private key of this builder
    ///
    /// A file, `env:NAME` or `program:PATH`. Without a key, the identity of the CI job signs.
    #[arg(long, value_name = "KEY", env = "QUORATE_KEY")]
    key: Option<KeySource>,
    /// Environment variable with the passphrase of an encrypted key
    #[arg(long, value_name = "NAME", env = "QUORATE_KEY_PASSPHRASE_ENV", default_value = DEFAULT_PASSPHRASE_VARIABLE)]
    key_passphrase_env: String,
    /// Folder for git mirrors and builds [default: ~/.local/state/quorate/rebuild]
    #[arg(long, value_name = "DIR", env = "QUORATE_REBUILD_STATE")]
    state: Option<PathBuf>,
    /// Build this checkout twice, and explain differences
    ///
    /// Builds the commit `HEAD` in the sandbox, under different conditions, and also warns about inputs without a fixed
    /// version. Needs no key, policy or registry. The default of `--build` is `sh ./build-image`.
    #[arg(
        long,
        value_parser = BoolishValueParser::new(),
        env = "QUORATE_REBUILD_CHECK",
        conflicts_with_all = ["images", "source", "every", "dry_run", "build_only", "sign_only"]
    )]
    check: bool,
    /// Print a script that installs this as a service
    ///
    /// Read the script, and run it as root on a machine with systemd. It stores the options of this command, and asks for the
    /// registry login. Without `--key`, it generates the key there. To change the options, print and run a new script.
    #[arg(
        long,
        value_parser = BoolishValueParser::new(),
        env = "QUORATE_PRINT_INSTALLER",
        conflicts_with_all = ["check", "dry_run", "build_only", "sign_only", "state"]
    )]
    print_installer: bool,
    /// Print the work, but build and sign nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
    /// Build failed and different images again now
    ///
    /// It also replaces each vote of this builder that lacks a log or a witness.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RETRY")]
    retry: bool,
    /// If two builds have the same difference, sign it. This blocks the release, and needs `--policy`
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_RECORD_DISSENT")]
    record_dissent: bool,
    /// Only build, into this folder, without a sandbox. For a container or job without key, login and identity token
    #[arg(long, value_name = "DIR", env = "QUORATE_BUILD_ONLY", conflicts_with_all = ["sign_only", "key", "identity_token"])]
    build_only: Option<PathBuf>,
    /// Only vote for the builds in this folder, after `--build-only` has ended. Runs no code of the project
    #[arg(long, value_name = "DIR", env = "QUORATE_SIGN_ONLY")]
    sign_only: Option<PathBuf>,
    /// List of missing builds: `--sign-only` writes it, and `--build-only` reads it instead of a private registry
    #[arg(long, value_name = "FILE", env = "QUORATE_WORK")]
    work: Option<PathBuf>,
    /// Slot of the builder, for registries without the referrers API [default: from the policy]
    #[arg(long, value_name = "SLOT", env = "QUORATE_SLOT")]
    slot: Option<Slot>,
    /// Store the votes in this repository. `verify` and `promote` then need `--votes-from`
    #[arg(long, value_name = "REPOSITORY", value_parser = parse_image_name::<Repository>, env = "QUORATE_VOTES_TO")]
    votes_to: Option<Repository>,
    /// Number that orders the releases, if the project does not use the commit time
    ///
    /// Each vote of the run gets this number, so also pass the git tag of the release as `--ref`.
    #[arg(long, value_name = "N", env = "QUORATE_SEQUENCE")]
    sequence: Option<u64>,
    /// URI of this run in the votes, such as the URL of the CI job
    #[arg(long, value_name = "URI", env = "QUORATE_INVOCATION")]
    invocation: Option<String>,
    #[command(flatten)]
    service: ServiceArgs,
    #[command(flatten)]
    rules: PolicyFileArgs,
    #[command(flatten)]
    source_checks: source::SourceCheckArgs,

    #[command(flatten)]
    machine: BuildMachineArgs,
    #[command(flatten)]
    signing: SigningArgs,
}

/// What the rounds of a service share, apart from the state folder.
#[derive(Default)]
struct ServiceMemory {
    /// Whether an earlier round has begun to look for work.
    has_searched: bool,
    has_checked_services: bool,
    findings: RegistryFindings,
    known_manifests: Option<ContentStore>,
    /// The digest of the last fetched policy.
    policy: Option<Digest>,
    /// The rows of the last round.
    rows: BTreeSet<RowSummary>,
}

/// The machine of one run, and its folders.
struct Workplace {
    /// `None` in the signing half.
    machine: Option<BuildMachine>,
    builds_folder: PathBuf,
    published_folder: PathBuf,
}

impl CliCommand for RebuildArgs {
    const HELP: &[HelpPage] = &[HelpPage::new(
        "rebuild",
        &[
            "images",
            "policy",
            "key",
            "source",
            "refs",
            "target",
            "system",
            "build",
            "package",
            "network",
            "every",
            "print_installer",
            "check",
            "signed_by",
            "on_branch",
        ],
    )
    .with_rare_options(&["build_only", "sign_only", "work", "slot", "sequence", "invocation"])
    .with_own_help("transparency", |arg| {
        arg.long_help(
            "What confirms a signature [default: the level of `--policy`, or else rekor]\n\n\
             `rekor` adds the signature to a transparency log, and `timestamp` only gets a verified time. `none` needs a key, \
             and contacts no service. The policy must accept the level. If options name a log, the default is `rekor`.\n\n\
             The policy of `--source` never sets the level. If it has another level and you name no service, pass this option, \
             or `rebuild` exits with 2.",
        )
    })
    .with_policy(PolicyNeed::Builder)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        if self.print_installer {
            return RunSettings { shows_progress: false, ..defaults };
        }
        RunSettings {
            media_type: if self.check { rebuild_check::MEDIA_TYPE } else { rebuild::MEDIA_TYPE },
            time_limit: None,
            shows_progress: self.check,
            ..defaults
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        self.check_option_combinations(session)?;
        if self.print_installer {
            return self.print_installer(session);
        }
        hide_open_files_from_children();

        let path = self.state.clone().or_else(|| files::state_folder("rebuild"));
        let path = path.ok_or_else(|| {
            Error::invalid_request("this user has no home folder").hint("add `--state DIR`")
        })?;
        if self.check {
            return Box::pin(self.check_checkout(&path, session)).await;
        }

        self.check_options_for_fetched_policy()?;
        self.warn_of_ignored_variables(session);
        let folder = StateFolder::open(&path);
        if let Err(error) = &folder {
            self.notify_if_disk_is_full(error, &mut RebuildState::default(), session).await;
        }
        let mut folder = folder?;
        if self.service.every.is_some() {
            folder.state.end_pauses();
        }
        let mut memory = ServiceMemory {
            known_manifests: self.service.every.map(|_| ContentStore::for_service()),
            ..ServiceMemory::default()
        };
        let run_once = async || {
            let run = Box::pin(self.run_once(&mut folder, &mut memory, session));
            // A service ends its build at the first signal.
            let run = session.interrupt.run_with_grace_period(Duration::ZERO, run).await;
            if let Some(Err(error)) = &run {
                self.notify_if_disk_is_full(error, &mut folder.state, session).await;
            }
            run.unwrap_or_else(|| Err(Error::interrupted("interrupted")))
        };

        // Each run of a service prints its own report, so the last document has no builds.
        let identical_images = 0;
        let final_document = || RebuildReport::new(Vec::new(), identical_images, clock::now()).render_json();
        self.service.run_once_or_repeat(session, run_once, final_document).await
    }
}

impl RebuildArgs {
    /// The folder in which one half hands its builds to the other.
    fn handover_folder(&self) -> Option<&PathBuf> {
        self.build_only.as_ref().or(self.sign_only.as_ref())
    }

    fn check_option_combinations(&self, session: &CommandSession) -> Result<(), Error> {
        if self.work.is_some() && self.handover_folder().is_none() {
            return Err(Error::invalid_request("`--work` needs `--build-only` or `--sign-only`"));
        }

        if self.build_only.is_some()
            && !(session.options.creds.is_empty() && session.options.creds_env.is_empty())
        {
            return Err(Error::invalid_request(
                "with `--build-only`, the build could read the registry login",
            )
            .hint("remove the login from this container or job; for a private registry, see `--work`"));
        }
        Ok(())
    }

    /// Each run reads the policy again.
    async fn run_once(
        &self,
        folder: &mut StateFolder,
        memory: &mut ServiceMemory,
        session: &CommandSession,
    ) -> Result<RunResult, Error> {
        let file = self.read_policy_file(session)?;
        let registry = session.registry_client(timeouts::TRANSFER_SECONDS)?;
        let known_manifests = memory.known_manifests.as_ref();
        let registry = &known_manifests.map(|known| registry.with_manifest_store(known)).unwrap_or(registry);

        let mut mirrors = FetchedMirrors::new(session.timeout_or(timeouts::SOURCE_FETCH_SECONDS));
        let (policy, prepared) = if let Some(policy) = file {
            (policy, None)
        } else {
            // A wrong setting must show while the source is down too, and the fetch needs disk space.
            let workplace = Box::pin(self.prepare_workplace(None, folder, registry, session)).await?;
            (
                Box::pin(self.fetch_policy(&mut mirrors, folder, &mut memory.policy, session)).await?,
                Some(workplace),
            )
        };
        let policy = &policy;
        let is_policy_fetched = prepared.is_some();

        let is_signing = self.build_only.is_none() && (self.key.is_some() || !self.dry_run);
        let key = if is_signing {
            let signer = self.load_signer(policy, registry, session).await?;
            if self.service.every.is_some() && !std::mem::replace(&mut memory.has_checked_services, true) {
                Box::pin(signer.warn_of_silent_services(registry, session)).await;
            }
            signer.method.public_key().cloned()
        } else {
            None
        };

        let builder = self.find_own_builder(policy, key.as_ref())?;
        let scope = self.scope.resolve_scope(ScopeInputs {
            policy,
            builder,
            is_policy_fetched,
            has_fixed_recipe: self.machine.has_fixed_recipe(),
            package: self.machine.find_package_name(),
        })?;
        let Workplace { machine, builds_folder, published_folder } = match prepared {
            Some(workplace) => workplace,
            None => Box::pin(self.prepare_workplace(Some(policy), folder, registry, session)).await?,
        };

        let trusts =
            self.rules.trust.load_policy_trusts(policy, SelectedSource::on_disk(), registry, session).await?;
        let vote_repositories =
            [self.rules.announce_vote_repositories(registry)?, self.votes_to.iter().cloned().collect()]
                .concat();
        for project in &scope.projects {
            registry.announce_access(&project.repository, Access::Pull)?;
        }

        let sign: SignVoteCallback<'_> =
            &|request| self.sign_vote(request, policy, &trusts, session).boxed_local();
        let listed_jobs =
            self.work.as_deref().filter(|_| self.build_only.is_some()).map(read_jobs).transpose()?;
        let rebuild = RebuildRun {
            registry,
            step_timeout: session.timeout_or(timeouts::TRANSFER_SECONDS),
            context: JudgingContext::new(registry, policy, &trusts, &vote_repositories, VotePurpose::Check),
            is_policy_fetched,
            scope,
            source_requirements: self.source_checks.read_requirements(folder.path()).await?,
            voter: self.to_voter(builder, key)?,
            machine,
            sign: is_signing.then_some(sign),
            builds_folder,
            published_folder,
            given_jobs: listed_jobs.clone().map(|jobs| self.scope.select_jobs(jobs)),
            listed_jobs: listed_jobs.unwrap_or_default(),
            dry_run: self.dry_run,
            // A service only retries in its first round.
            retry: self.retry && !memory.has_searched,
            round: self.service.every.unwrap_or(USUAL_ROUND),
            findings: &memory.findings,
            messages: &PrintableLines(session),
            format_request: &|image, request| format_working_request(image, request, session),
        };

        memory.has_searched = true;
        let (report, jobs) = rebuild.run(mirrors, folder).await?;
        self.finish_run(report, jobs, folder, memory, session).await
    }

    /// Notifies, and writes the work list and the metrics.
    async fn finish_run(
        &self,
        report: RebuildReport,
        jobs: Vec<RebuildJob>,
        folder: &mut StateFolder,
        memory: &mut ServiceMemory,
        session: &CommandSession,
    ) -> Result<RunResult, Error> {
        let notified = self.notify_of_new_findings(&report, folder, session).await;
        if let Some((path, builds)) = self.work.as_ref().zip(self.sign_only.as_ref()) {
            RebuildWorkList::V1 { jobs }.write(path, builds)?;
        }

        let metrics = report.render_metrics();

        // The first error determines the exit code. The others are only printed.
        let mut errors = [report.to_error(), notified.err(), self.service.write_metrics(&metrics).err()]
            .into_iter()
            .flatten();
        let error = errors.next();
        errors.for_each(|error| session.printer.print_error(&error));

        let changes = Some(report.render_changes(&memory.rows, session.style()));
        memory.rows = report.summarize_rows();
        Ok(RunResult { output: CommandOutput::new(report, error), metrics, changes })
    }

    /// Checks that this machine can build for a vote, and frees the disk space that the search needs.
    async fn prepare_workplace(
        &self,
        policy: Option<&Policy>,
        folder: &mut StateFolder,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Workplace, Error> {
        let machine = self.create_machine(policy, folder.path(), registry, session).await?;
        let builds_folder = self.create_builds_folder(folder)?;
        let published_folder = folder.path().join("published");

        if let Some(machine) = &machine {
            let messages = &PrintableLines(session);
            let is_building_half = self.build_only.is_some();
            machine.check(messages).await?;
            machine.check_for_votes().await?;

            if !self.dry_run {
                let kept = KeptBuilds {
                    builds_folder: &builds_folder,
                    published_folder: &published_folder,
                    is_building_half,
                    old_results: Vec::new(),
                    messages,
                };
                Box::pin(kept.make_space_for_search(machine, folder)).await?;
            }
        }
        Ok(Workplace { machine, builds_folder, published_folder })
    }

    /// Returns the folder as a path without links.
    fn create_builds_folder(&self, state: &StateFolder) -> Result<PathBuf, Error> {
        let builds = self.handover_folder().cloned().unwrap_or_else(|| state.path().join("builds"));
        let created = std::fs::create_dir_all(&builds).and_then(|()| builds.canonicalize());
        created.map_err(unwritable_path_error(&builds))
    }

    /// The machine that builds. `None` in the signing half.
    async fn create_machine(
        &self,
        policy: Option<&Policy>,
        state: &Path,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<Option<BuildMachine>, Error> {
        if self.sign_only.is_some() {
            return Ok(None);
        }

        // A build must not push to the copies either.
        let images = self.scope.list_images(policy)?;
        let built = self.scope.list_built_images(policy)?;
        let built: Vec<&Repository> = built.iter().map(|(repository, _)| repository).collect();
        let vote_stores = self.votes_to.as_ref().map_or(built, |store| vec![store]);
        let logins = logins::LoginCheck {
            images: images.iter().map(|(repository, _)| repository).collect(),
            vote_stores,
            may_be_offline: self.work.is_some(),
            registry,
            session,
        };

        if self.build_only.is_some() {
            return self.machine.to_machine_without_secrets(state, &logins).await.map(Some);
        }
        self.machine
            .to_sandboxed_machine(self.collect_secrets(session, state), state, &logins)
            .await
            .map(Some)
    }

    /// This builder in the policy.
    fn find_own_builder<'p>(
        &self,
        policy: &'p Policy,
        key: Option<&PublicKey>,
    ) -> Result<&'p Builder, Error> {
        let (found, what) = match (&self.builder, key) {
            (Some(name), _) => {
                (policy.builders().iter().find(|builder| builder.has_name_or_id(name)), format!("`{name}`"))
            }
            (None, Some(key)) => (policy.find_builder(&key.clone().into()), "with this key".to_owned()),
            (None, None) => return Err(unknown_builder_error()),
        };

        found.ok_or_else(|| {
            let error = Error::invalid_request(format!("the policy has no builder {what}")).hint_policy_change(
                "to try the build, run `quorate rebuild --check` in a checkout. The project adds a builder with \
                 `quorate policy add-builder NAME --operator NAME --public-key FILE`",
            );
            // A new service waits until the project has added its key.
            if self.policy_source().is_some() { error.into_awaitable() } else { error }
        })
    }

    fn to_voter(&self, builder: &Builder, key: Option<PublicKey>) -> Result<VoterSettings, Error> {
        let name = &builder.name;
        let slot = self.slot.as_ref().or(builder.slots.first());
        // The signing half does not know which caches the other half used.
        let substituters = if self.sign_only.is_some() { None } else { self.machine.binary_caches() };

        Ok(VoterSettings {
            name: name.clone(),
            key,
            can_start_builds: self.sign_only.is_none() || self.work.is_some(),
            slot: slot.cloned().map_or_else(|| slot_for_builder(name), Ok)?,
            votes_to: self.votes_to.clone(),
            sequence: self.sequence,
            remarks: BuildRemarks {
                substituters,
                invocation: self.invocation.clone(),
                ..BuildRemarks::default()
            },
            record_dissent: self.record_dissent,
        })
    }

    fn collect_secrets(&self, session: &CommandSession, state_folder: &Path) -> SecretLocations {
        let mut secrets = SecretLocations {
            files: vec![state_folder.to_owned()],
            variables: vec![self.key_passphrase_env.clone()],
        };
        secrets.variables.extend(
            flatten_lists(&session.options.creds_env)
                .iter()
                .filter_map(|named| named.rsplit('=').next().map(str::to_owned)),
        );

        for source in self.key.iter().chain(&self.signing.identity_token) {
            match source {
                KeySource::File(path) => secrets.files.push(path.clone()),
                KeySource::Environment(name) => secrets.variables.push(name.clone()),
                KeySource::Program(_) => {}
            }
        }
        secrets
    }

    async fn load_signer(
        &self,
        policy: &Policy,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<VoteSigner, Error> {
        let options = VoteSignerOptions {
            setup: SignerSetup {
                signing: &self.signing,
                trust: &self.rules.trust,
                policy: Some(policy),
                is_policy_unreviewed: self.policy_source().is_some(),
                policy_path: self.rules.policy.as_deref().unwrap_or(Path::new(DEFAULT_POLICY)),
                source: SelectedSource::on_disk(),
                only_public_source: false,
            },
            key: self.key.as_ref(),
            passphrase_variable: &self.key_passphrase_env,
            builder: self.builder.as_deref(),
        };
        let signer = options.load_signer(registry, session).await?;

        match signer.describe_missing_proof() {
            Some(problem) => Err(Error::invalid_request(problem)),
            None => Ok(signer),
        }
    }

    /// Signs one vote. Logins and certificates are read again, because they may expire during a build.
    async fn sign_vote(
        &self,
        request: VoteRequest,
        policy: &Policy,
        policy_trusts: &NamedTrusts,
        session: &CommandSession,
    ) -> Result<Vec<AttestOutcome>, Error> {
        let registry = session.patient_registry_client(timeouts::TRANSFER_SECONDS)?;
        registry.announce_access(&request.image.repository, Access::Pull)?;
        registry.announce_access(&request.vote_repository, Access::Push)?;

        let service = ServiceClient::with_client(registry.http());
        let signer = self.load_signer(policy, &registry, session).await?;
        let signing = signer.to_signing_context(&service);

        if let Some((reason, detail)) =
            predict_signer_rejection(policy, &signing.identify_signer().await?, clock::now())
        {
            return Err(uncounted_vote_error(reason, &detail));
        }

        let load_trusts = async |policy: &Policy| {
            self.rules.trust.load_policy_trusts(policy, SelectedSource::on_disk(), &registry, session).await
        };
        let context = VoteContext {
            registry: &registry,
            signing,
            policy: Some(policy),
            policy_trusts: Some(policy_trusts),
        };
        let image = fetch_required_manifest(&registry, &request.image).await?;
        sign_new_votes(context, &request, &image, load_trusts, session).await
    }
}

/// The typed command, changed so that it finds the commit of `image`.
fn format_working_request(
    image: &Reference,
    request: &WorkingRequest,
    session: &CommandSession,
) -> Option<String> {
    match request {
        WorkingRequest::Candidate(candidate) => session.typed.with_image(image, candidate, &[]),
        WorkingRequest::GitTag(git_ref) => session.typed.with_replaced_option("--ref", Some(git_ref)),
        WorkingRequest::Repository => session.typed.with_image(image, &image.repository, &[]),
    }
}

fn unknown_builder_error() -> Error {
    Error::invalid_request("the name of this builder is not known").hint("add `--builder NAME`")
}

fn read_jobs(path: &Path) -> Result<Vec<RebuildJob>, Error> {
    let RebuildWorkList::V1 { jobs } = serde_json::from_slice(&read_option_file(path)?).map_err(|error| {
        Error::invalid_request(format!("`{}` is not a list of builds", format_path(path)))
            .caused_by(error)
            .hint("write it with `--sign-only DIR --work FILE`")
    })?;
    Ok(jobs)
}
