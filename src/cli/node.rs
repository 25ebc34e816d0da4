//! `quorate node`: the image verifier of containerd.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::{Args, Subcommand};
use jiff::SignedDuration;
use quorate_admission::admit::{AdmissionGuard, decide_without_votes, to_failed_decision};
use quorate_admission::containerd::{self, ContainerdHostProbe};
use quorate_admission::policies::{
    ClusterFile, ClusterPolicies, PolicySettings, ProjectReader, check_local_roots, hash_policies,
};
use quorate_admission::vote_folder::VoteFolder;
use quorate_admission::{rules, syslog};
use quorate_clients::credentials::Credentials;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::TrustedRootLocation;
use quorate_cluster::containerd::ContainerdConfig;
use quorate_cluster::review::ImageDecision;
use quorate_cluster::{
    AdmissionDecision, ClusterSettings, EnforcementMode, ImageCoverage, ImagePull, find_image_coverage,
};
use quorate_report::node::{NodeCheckReport, NodeVerifyReport, is_pull_allowed};
use quorate_system::{clock, files};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::Repository;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::text::to_printable_line;

use super::cluster_policies::{
    ProjectsFile, announce_cluster_registries, print_project_warnings, read_cluster_file,
    refuse_login_without_host,
};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, VOTE_OPTIONS};
use super::option_files::read_option_file;
use super::policy_args::PolicyFileArgs;
use super::policy_loader::{DEFAULT_POLICY, PolicyNeed, PolicyRequest, SelectedSource};
use super::session::CommandSession;
use super::timeouts;
use super::trust::TrustArgs;

/// The answer comes this much before the time limit.
const DEADLINE_MARGIN: Duration = Duration::from_millis(250);
/// Time limit for the download of a trusted root, if there is a cached one.
const TRUSTED_ROOT_TIMEOUT: Duration = Duration::from_secs(3);
/// Download the trusted root again after this time.
const TRUSTED_ROOT_REFRESH_AFTER: Duration = Duration::from_hours(6);

/// Check images before containerd pulls them
#[derive(Args)]
pub(super) struct NodeArgs {
    #[command(subcommand)]
    action: NodeSubcommand,
}

#[derive(Subcommand)]
enum NodeSubcommand {
    Verify(NodeVerifyArgs),
    Check(NodeCheckArgs),
}

/// The settings of a node.
#[derive(Args)]
struct NodeSettingsArgs {
    /// Folder with the settings
    ///
    /// It contains the policy `quorate.toml` or the folder `projects`, and optionally `cluster.toml`, `trusted_root.json`,
    /// `config.json` with logins, and `ca.crt`.
    #[arg(
        long = "settings",
        value_name = "FOLDER",
        default_value = "/etc/quorate",
        env = "QUORATE_SETTINGS"
    )]
    folder: PathBuf,
    #[command(flatten)]
    rules: PolicyFileArgs,
    /// Cluster file (TOML): exemptions, and whether nodes refuse images
    #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
    cluster: Option<PathBuf>,
}

/// Check whether a node may pull an image
///
/// containerd runs this command if its folder of image verifiers has a link to `quorate`. With exit code 0, the image is
/// pulled. Images are only refused if `cluster.toml` has `node = "enforce"`; otherwise the system log has a warning.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate node verify ghcr.io/acme/app:1.4.2@sha256:…")]
struct NodeVerifyArgs {
    /// Image with its digest
    #[arg(value_name = "IMAGE")]
    image: String,
    #[command(flatten)]
    settings: NodeSettingsArgs,
    /// Folder for cached votes, which are used while a registry does not answer
    #[arg(long, value_name = "FOLDER", default_value = "/var/lib/quorate", env = "QUORATE_KEEP")]
    keep: PathBuf,
    /// Socket of the system log
    #[arg(long, value_name = "SOCKET", default_value = "/dev/log", env = "QUORATE_LOG")]
    log: PathBuf,
}

/// Check the configuration of containerd and the settings
///
/// With some options, containerd pulls images without asking `quorate`. This command finds them.
#[derive(Args)]
#[command(after_help = "\
Example:
  containerd config dump | quorate node check")]
struct NodeCheckArgs {
    /// Output of `containerd config dump`; `-` reads it from stdin
    #[arg(value_name = "FILE", default_value = "-")]
    config: PathBuf,
    #[command(flatten)]
    settings: NodeSettingsArgs,
}

impl CliCommand for NodeArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("node verify", &["image", "folder"]).with_policy(PolicyNeed::Node),
        HelpPage::new("node check", &["config", "folder"])
            .with_policy(PolicyNeed::Node)
            .hide_options(&[VOTE_OPTIONS]),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        let timeout = defaults.time_limit.unwrap_or(Duration::from_secs(timeouts::NODE_SECONDS));
        // containerd waits only a little longer.
        let time_limit = Some(timeout.saturating_sub(Duration::from_secs(1)));
        // The mode of a node decides whether an error in its settings stops a pull.
        let checks_variables_itself = matches!(self.action, NodeSubcommand::Verify(_));
        RunSettings { time_limit, shows_progress: false, checks_variables_itself, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        match &self.action {
            NodeSubcommand::Verify(arguments) => Ok(arguments.run(session).await),
            NodeSubcommand::Check(arguments) => arguments.run(session).await,
        }
    }
}

impl NodeSettingsArgs {
    /// The policy of a node whose cluster file has no projects. Its trusted roots and vote repositories follow the options.
    fn read_single_policy(
        &self,
        file: Option<&ClusterFile>,
        session: &CommandSession,
    ) -> Result<PolicySettings, Error> {
        let path = self.rules.policy.clone().unwrap_or_else(|| self.folder.join(DEFAULT_POLICY));
        let policy = PolicyRequest { path: Some(&path), ..self.rules.to_request(PolicyNeed::Node) }
            .load_file(session)?;
        let cluster = file.map(|file| file.parse_for(&policy)).transpose()?;
        Ok(PolicySettings { policy, cluster, trust_sources: Vec::new(), votes_from: Vec::new() })
    }

    fn read_all_projects(
        &self,
        projects: &ProjectsFile<'_>,
        session: &CommandSession,
    ) -> Result<ClusterPolicies, Error> {
        self.rules.check_pinned_projects(projects.read_from_disk(self.find_default_root(), session)?)
    }

    /// Reads only the project of `repository`, so that a broken policy stops no other project. A pinned digest needs all.
    fn read_project_of(
        &self,
        repository: &Repository,
        projects: &ProjectsFile<'_>,
        session: &CommandSession,
    ) -> Result<PolicySettings, Error> {
        if self.rules.policy_digest.0.is_some() {
            return Ok(self.read_all_projects(projects, session)?.select(repository).clone());
        }

        let ProjectsFile { file, cluster } = projects;
        let Some(project) = cluster.projects().find_owner(repository) else {
            return PolicySettings::outside_projects(cluster);
        };
        let reader = ProjectReader {
            cluster,
            default_root: self.find_default_root(),
            plain_http: &session.plain_http_hosts(),
        };
        Ok(reader.read_project(project, |path| file.read_beside(path))?.0)
    }

    fn find_default_root(&self) -> Option<TrustedRootLocation> {
        self.find_settings_file("trusted_root.json").map(TrustedRootLocation::File)
    }

    fn find_cluster_file(&self) -> Option<PathBuf> {
        self.cluster.clone().or_else(|| self.find_settings_file("cluster.toml"))
    }

    fn trust_args(&self) -> TrustArgs {
        let trust = self.rules.trust.clone();
        match self.find_settings_file("trusted_root.json") {
            Some(root) => trust.with_default_root_file(root),
            None => trust,
        }
    }

    fn registry_client(&self, session: &CommandSession) -> Result<Registry, Error> {
        let credentials = match self.find_settings_file("config.json") {
            Some(file) => Credentials::none().with_file(file),
            None => Credentials::from_environment(),
        };
        let ca_file = session.options.ca_file.clone().or_else(|| self.find_settings_file("ca.crt"));
        session.registry_client_with(timeouts::NODE_SECONDS, credentials, ca_file)
    }

    /// An optional file in the folder. If it cannot be read, its settings are unknown, and reading it fails.
    fn find_settings_file(&self, name: &str) -> Option<PathBuf> {
        Some(self.folder.join(name)).filter(|path| !files::is_absent(path))
    }
}

impl NodeCheckArgs {
    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let file = read_cluster_file(self.settings.find_cluster_file().as_deref())?;
        let policies = match self.settings.rules.find_projects(file.as_ref(), session)? {
            Some(projects) => self.settings.read_all_projects(&projects, session)?,
            None => self.settings.read_single_policy(file.as_ref(), session)?.into(),
        };
        print_project_warnings(&policies, session);
        check_local_roots(&policies, file.as_ref(), self.settings.trust_args().trusted_root.as_deref())?;

        let cluster = policies.others().cluster.as_ref();
        let registry = self.settings.registry_client(session)?.with_mirrors(cluster);
        if !policies.project_list().is_empty() {
            refuse_login_without_host(&registry)?;
        } else if let Some(warning) = announce_cluster_registries(policies.others(), &registry) {
            session.warn(&warning);
        }

        require_mode_of_nodes(cluster, &self.settings.folder)?;
        let mut containerd = self.read_containerd_config()?;

        let timeout = SignedDuration::try_from(session.timeout_or(timeouts::NODE_SECONDS))
            .unwrap_or(SignedDuration::MAX);
        containerd
            .check_verifier_folder(containerd::read_verifier_folder(Path::new(&containerd.folder))?, timeout);
        let sandbox_note = check_sandbox_image(&mut containerd, &policies);

        let probe_timeout = session.timeout_or(timeouts::NODE_SECONDS).saturating_sub(DEADLINE_MARGIN);
        let hosts = containerd::probe_configured_hosts(
            &containerd,
            &policies,
            &registry.with_deadline(probe_timeout),
        )
        .await;
        containerd.problems.extend(hosts.iter().filter_map(ContainerdHostProbe::unreachable_problem));

        let error = if containerd.problems.is_empty() {
            None
        } else {
            Some(
                Error::refusal("containerd does not check all images with quorate")
                    .hint("`quorate explain CODE` has the fix of each problem"),
            )
        };
        let report = NodeCheckReport::for_policies(&containerd, hash_policies(&policies), cluster);
        Ok(CommandOutput::new(report, error)
            .with_notes(hosts.iter().filter_map(ContainerdHostProbe::mirror_note).chain(sandbox_note)))
    }

    fn read_containerd_config(&self) -> Result<ContainerdConfig, Error> {
        let dump = if self.config == Path::new("-") {
            files::read_stdin()
                .map_err(|error| Error::invalid_request("cannot read stdin").caused_by(error))?
        } else {
            read_option_file(&self.config)?
        };

        ContainerdConfig::parse(&String::from_utf8_lossy(&dump)).map_err(|error| {
            Error::invalid_request(
                "this is not the output of `containerd config dump` of containerd 2.1 or later",
            )
            .caused_by(error)
            .hint("run `containerd config dump | quorate node check`")
        })
    }
}

/// A node without a mode only warns, also if the webhook has the mode `enforce`.
fn require_mode_of_nodes(cluster: Option<&ClusterSettings>, folder: &Path) -> Result<(), Error> {
    let place = match cluster {
        Some(cluster) if cluster.states_mode_of_nodes() => return Ok(()),
        Some(_) => "above the first table of the cluster file".to_owned(),
        None => format!("below `version = 1` in a new `{}`", folder.join("cluster.toml").display()),
    };
    Err(Error::invalid_request("no cluster file states `node`, so this node pulls unapproved images").hint(
        format!(
            "write `node = \"enforce\"` or `node = \"warn\"` {place}. So far, a missing mode has meant `warn`"
        ),
    ))
}

/// Adds the problem that the node refuses its pause image. If the node refuses nothing yet, returns a note instead.
fn check_sandbox_image(containerd: &mut ContainerdConfig, policies: &ClusterPolicies) -> Option<String> {
    let is_covered = |image: &Repository| {
        let PolicySettings { policy, cluster, .. } = policies.select(image);
        !matches!(
            find_image_coverage(policy, cluster.as_ref(), image, None, clock::now()),
            ImageCoverage::Uncovered
        )
    };
    let cluster = policies.others().cluster.as_ref();
    if cluster.is_some_and(|cluster| cluster.mode_on_nodes() == EnforcementMode::Enforce) {
        containerd.check_sandbox_image(is_covered);
        return None;
    }

    let image = to_printable_line(containerd.find_uncovered_sandbox_image(is_covered)?);
    Some(format!(
        "the pause image {image} has no rule and no exemption. Exempt it before you set `node = \"enforce\"`, or a new \
         node can start no Pod"
    ))
}

impl NodeVerifyArgs {
    /// Errors reach containerd in the same way as refusals.
    async fn run(&self, session: &CommandSession) -> CommandOutput {
        let cluster = self.settings.find_cluster_file();
        let mode = cluster.as_deref().map_or(Ok(EnforcementMode::default()), files::read_node_mode);
        let file = mode.clone().and_then(|_| read_cluster_file(cluster.as_deref()));
        let judged = match &file {
            Ok(file) => Box::pin(self.judge_image(file.as_ref(), session)).await,
            Err(error) => Err(error.clone()),
        };

        // The usual next step for an invalid request blames the image, but a setting or folder of the node can cause it.
        let invalid = judged.as_ref().err().filter(|error| error.kind() == ErrorKind::Request);
        let next_step = invalid.and_then(Error::hint_text).map(str::to_owned);
        let ImageDecision { answer, reason, uses_kept_votes } =
            judged.unwrap_or_else(|error| to_failed_decision(&error));
        // If the name in the Pod has a digest, the argument has two, which `verify` does not accept.
        let next_step =
            next_step.or_else(|| answer.hint_text(&self.parse_pulled_image().ok()?.to_full_name()));
        // If the cluster file cannot be read, it may require refusals.
        let mode = mode.unwrap_or(EnforcementMode::Enforce);
        let mut report =
            NodeVerifyReport::with_next_step(&self.image, answer, &reason, uses_kept_votes, mode, next_step);
        report.project = file.ok().flatten().and_then(|file| self.find_project_name(&file));
        let line = &report.line;

        if is_pull_allowed(answer, mode) {
            if mode != EnforcementMode::Audit && (uses_kept_votes || !answer.is_allowed()) {
                syslog::send_syslog_warning(&self.log, &format!("{}: {line}", self.image));
            }
            return CommandOutput::success(report);
        }

        let error = match answer {
            AdmissionDecision::Undecided(kind) => Error::new(kind, line),
            _ => Error::refusal(line),
        };
        CommandOutput::new(report, Some(error))
    }

    async fn judge_image(
        &self,
        file: Option<&ClusterFile>,
        session: &CommandSession,
    ) -> Result<ImageDecision, Error> {
        session.variable_check.clone()?;

        let start = Instant::now();
        let timeout = session.timeout_or(timeouts::NODE_SECONDS);
        let pulled = self.parse_pulled_image()?;
        let settings = match self.settings.rules.find_projects(file, session)? {
            Some(projects) => self.settings.read_project_of(&pulled.image.repository, &projects, session)?,
            None => self.settings.read_single_policy(file, session)?,
        };

        // A new node has no trusted root, and needs its exempt images even while Sigstore is down.
        if let Some(answer) = decide_without_votes(&settings.policy, settings.cluster.as_ref(), &pulled.image)
        {
            return Ok(answer);
        }
        let guard = self.prepare_guard(settings, session).await?;

        let time_left = timeout.saturating_sub(start.elapsed() + DEADLINE_MARGIN);
        // The digest that the node has resolved follows the name in the Pod, which may have its own.
        let is_pinned = self.image.matches('@').count() > 1;
        let answer = guard.decide_pull(&pulled, is_pinned, time_left).await;

        if let Some(trouble) = guard.take_storage_error() {
            session.printer.print_error(&trouble);
        }
        Ok(answer)
    }

    fn find_project_name(&self, file: &ClusterFile) -> Option<String> {
        let cluster = file.parse_projects().ok()??;
        Some(
            cluster
                .projects()
                .find_owner(&self.parse_pulled_image().ok()?.image.repository)?
                .name()
                .to_owned(),
        )
    }

    async fn prepare_guard(
        &self,
        settings: PolicySettings,
        session: &CommandSession,
    ) -> Result<Arc<AdmissionGuard>, Error> {
        let registry = self.settings.registry_client(session)?;
        let root_client = registry.with_deadline(TRUSTED_ROOT_TIMEOUT);
        let trust =
            self.settings.trust_args().with_root_cache(self.keep.join("tuf"), TRUSTED_ROOT_REFRESH_AFTER);

        let (trusts, votes_from) = if settings.project().is_some() {
            refuse_login_without_host(&registry)?;
            let trusts = settings.load_trusts(&trust.root_loader(&root_client), session).await;
            (trusts.map_err(|error| settings.to_root_error(error))?, settings.votes_from)
        } else {
            let trusts = trust
                .load_policy_trusts(&settings.policy, SelectedSource::on_disk(), &root_client, session)
                .await?;
            let votes_from = self.settings.rules.announce_vote_repositories(&registry)?;
            if let Some(warning) = announce_cluster_registries(&settings, &registry) {
                syslog::send_syslog_warning(&self.log, &warning);
            }
            (trusts, votes_from)
        };

        let PolicySettings { policy, cluster, .. } = settings;
        let rules = rules::AdmissionRules { policy, cluster, trusts, votes_from };
        Ok(AdmissionGuard::new(rules, registry, VoteFolder::open(&self.keep.join("heard"))?))
    }

    fn parse_pulled_image(&self) -> Result<ImagePull, Error> {
        let (name, digest) = self.image.rsplit_once('@').ok_or_else(|| {
            Error::invalid_request(format!("`{}` has no digest", self.image)).hint_with_command(
                "this command prints the digest: ",
                PrintedCommand::new("resolve", &self.image),
            )
        })?;

        let digest = digest
            .parse()
            .map_err(|error| Error::invalid_request("the digest of the image is invalid").caused_by(error))?;
        ImagePull::parse(name, digest)
            .map_err(|error| Error::invalid_request("the name of the image is invalid").caused_by(error))
    }
}

/// The arguments of the program, in the form that its parser reads.
pub(super) struct ProgramArguments {
    pub(super) arguments: Vec<OsString>,
    pub(super) is_from_containerd: bool,
}

/// Translates the arguments of containerd (`-name IMAGE -digest DIGEST …`) to `node verify`. Other arguments stay.
pub(super) fn translate_containerd_args(arguments: impl IntoIterator<Item = OsString>) -> ProgramArguments {
    let arguments: Vec<OsString> = arguments.into_iter().collect();
    let is_name = |argument: &OsString| argument == "-name";
    if !arguments.get(1).is_some_and(|first| first.to_string_lossy().starts_with('-'))
        || !arguments.iter().any(is_name)
    {
        return ProgramArguments { arguments, is_from_containerd: false };
    }

    // Newer versions of containerd may add arguments.
    let find_value = |name: &str| {
        let at = arguments.iter().position(|argument| argument == name)?;
        arguments.get(at + 1).map(|value| value.to_string_lossy().into_owned())
    };
    let name = find_value("-name").unwrap_or_default();
    let digest = find_value("-digest").unwrap_or_default();

    let program = arguments.first().cloned().unwrap_or_default();
    let arguments =
        vec![program, "node".into(), "verify".into(), "--".into(), format!("{name}@{digest}").into()];
    ProgramArguments { arguments, is_from_containerd: true }
}
