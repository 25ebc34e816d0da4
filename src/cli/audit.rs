//! `quorate audit`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_admission::policies::{ClusterFile, ClusterPolicies, FetchedRoots, PolicySettings};
use quorate_admission::vote_store::audit_dissents::store_audit_dissents;
use quorate_clients::kubernetes::pods::NamespaceFilter;
use quorate_clients::kubernetes::{KubernetesLogin, check_namespace_name};
use quorate_clients::registry::{Access, Registry};
use quorate_cluster::object::{may_have_kind, parse_objects_and_list_skipped, require_no_skipped_documents};
use quorate_cluster::pin::ImagePins;
use quorate_cluster::{
    AdmissionDecision, ByProject, ImageCoverage, KubernetesObjectError, KubernetesObjects, Workload,
    find_image_coverage,
};
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_report::audit::{
    self as report, AuditInput, AuditReport, AuditResult, AuditedImage, ExemptionsReport,
};
use quorate_report::style::{format_count, quote_for_shell};
use quorate_report::verdict::VerifiedImage;
use quorate_report::verdict::describe_repairs;
use quorate_system::files::manifests;
use quorate_system::files::manifests::KubernetesManifestFile;
use quorate_system::{clock, files};
use quorate_types::encoding::{decode_text, require_utf8};
use quorate_types::error::Error;
use quorate_types::oci::Repository;
use quorate_types::oci::image_name::ImageName;
use quorate_types::printed_command::PrintedCommand;
use quorate_types::reason::Reason;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::{ImageRule, Verdict, VerdictPurpose, VoteStatus};

use super::cluster_policies::{
    announce_cluster_registries, print_project_warnings, read_cluster_file, refuse_login_without_host,
};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::HelpPage;
use super::option_files::format_path;
use super::policy_args::ApprovalArgs;
use super::policy_loader::{PolicyNeed, PolicyRequest, SelectedSource};
use super::session::{CommandSession, OutputFormat};
use super::timeouts;
use super::value_parsers::{SeparatedList, flatten_lists};
use crate::ops::audit::cluster_pods::ClusterPods;
use crate::ops::audit::{ObjectSource, TrustedPolicy, check_workloads};
use crate::ops::verify::CheckRequest;

/// Check the images of a cluster or of manifests
///
/// Reads the Pods of a cluster, or manifests, and checks each image once. It logs in like `kubectl`, with a kubeconfig or a
/// service account. Only registries of repositories in the policy are contacted. For a running Pod, the image on the node
/// counts. In manifests, the name in the spec must pass too.
#[derive(Args)]
#[command(after_help = "\
Examples:
  quorate audit --policy quorate.toml --cluster cluster.toml
  quorate audit deploy/ --policy quorate.toml --cluster cluster.toml
  quorate audit --policy quorate.toml --exempt > cluster.toml
  quorate audit deploy/web.yaml --policy quorate.toml --pin")]
pub(super) struct AuditArgs {
    /// Manifests (YAML or JSON), or folders; `-` reads standard input [default: the Pods of the cluster]
    #[arg(value_name = "FILE|FOLDER")]
    files: Vec<PathBuf>,
    /// Cluster file (TOML) with exemptions
    #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
    cluster: Option<PathBuf>,
    #[command(flatten)]
    approval: ApprovalArgs,
    /// Print an exemption for each repository without a rule. Five or more of one owner are one exemption
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_EXEMPT", conflicts_with_all = ["pin", "report"])]
    exempt: bool,
    /// Add the digest to each approved image in the manifests
    ///
    /// Files are changed in place. Standard input is printed with digests if every image is approved.
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_PIN", requires = "files")]
    pin: bool,
    /// Write a report as one HTML file
    #[arg(long, value_name = "FILE", env = "QUORATE_REPORT")]
    report: Option<PathBuf>,
    /// Do not check this namespace. May be repeated
    #[arg(long, value_name = "NAMESPACE", env = "QUORATE_AUDIT_LEAVE_OUT")]
    leave_out: Vec<SeparatedList<String>>,
    #[command(flatten)]
    pods: PodSelectionArgs,
}

/// Options for reading the Pods of a cluster.
#[derive(Args)]
#[command(next_help_heading = "Options for a cluster")]
#[group(conflicts_with = "files")]
struct PodSelectionArgs {
    /// Kubeconfig file [default: as for `kubectl`]
    #[arg(long, value_name = "FILE", env = "QUORATE_KUBECONFIG")]
    kubeconfig: Option<PathBuf>,
    /// Context of the kubeconfig [default: the current context]
    #[arg(long, value_name = "NAME", env = "QUORATE_CONTEXT")]
    context: Option<String>,
    /// Check only this namespace. May be repeated [default: all]
    #[arg(short, long, value_name = "NAME", env = "QUORATE_AUDIT_NAMESPACE")]
    namespace: Vec<SeparatedList<String>>,
    /// Write an Event for each Pod with an image that is refused or has no rule
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_EVENTS", conflicts_with = "exempt")]
    events: bool,

    /// Pass dissents to the webhook that keeps its votes in this namespace
    #[arg(long, value_name = "NAMESPACE", env = "QUORATE_AUDIT_VOTE_STORE", conflicts_with = "exempt")]
    vote_store: Option<String>,
}

impl PodSelectionArgs {
    async fn list_pods(&self, left_out: BTreeSet<String>) -> Result<ClusterPods, Error> {
        let selected = BTreeSet::from_iter(flatten_lists(&self.namespace));
        for name in selected.iter().chain(&self.vote_store) {
            check_namespace_name(name)?;
        }

        let login =
            KubernetesLogin::from_kubeconfig_or_pod(self.kubeconfig.as_deref(), self.context.as_deref())
                .await
                .map_err(|error| {
                    error.or_hint("check the kubeconfig").add_hint(
                        "to check manifests instead of a cluster, name their files, or `-` for a pipe",
                    )
                })?;

        ClusterPods::list(login, &NamespaceFilter { selected, left_out }).await
    }
}

/// From so many repositories of one owner on, `--exempt` prints one exemption for the owner.
const MIN_REPOSITORIES_FOR_WILDCARD: usize = 5;
/// The time for the trusted roots of projects. A TUF repository that hangs must leave time for the other projects.
const PROJECT_ROOTS_TIMEOUT: Duration = Duration::from_secs(30);

/// A text and the objects in it.
struct ParsedManifestFile {
    path: PathBuf,
    text: String,
    objects: KubernetesObjects,
}

impl CliCommand for AuditArgs {
    const HELP: &[HelpPage] =
        &[HelpPage::new("audit", &["files", "policy", "cluster", "exempt", "pin", "namespace"])
            .with_policy(PolicyNeed::Audit)];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings {
            media_type: report::MEDIA_TYPE,
            report_file: self.report.clone(),
            ..defaults.or_time_limit(timeouts::AUDIT_SECONDS)
        }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let request = self.approval.rules.to_request(PolicyNeed::Audit);
        let cluster_file = read_cluster_file(self.cluster.as_deref())?;
        let source = request.select_source(session).await?;
        let cluster_file = cluster_file.map(|file| locate_projects(file, &source));
        let policies =
            Box::pin(self.read_policies(&request, &source, cluster_file.as_ref(), session)).await?;

        let left_out = BTreeSet::from_iter(flatten_lists(&self.leave_out));
        for name in &left_out {
            check_namespace_name(name)?;
        }

        let (manifest_files, pods) = if self.files.is_empty() {
            (Vec::new(), Some(self.pods.list_pods(left_out).await?))
        } else {
            (self.read_manifest_files(&left_out, session)?, None)
        };
        let input = match &pods {
            Some(pods) => AuditInput::RunningPods { context: pods.context.clone() },
            None => AuditInput::Manifests(
                self.files.iter().map(|path| manifests::format_manifest_path(path)).collect(),
            ),
        };
        // These outputs have no line for an input that the command does not name (invariant 24).
        if pods.is_some() && (self.exempt || session.options.output == OutputFormat::Json) {
            session.print_note(&input.describe());
        }

        let workloads_of_files =
            || manifest_files.iter().flat_map(|file| file.objects.workloads.iter().cloned()).collect();
        let workloads: Vec<Workload> = pods.as_ref().map_or_else(workloads_of_files, ClusterPods::workloads);

        let mut unchecked = BTreeMap::new();
        for (kind, count) in manifest_files.iter().flat_map(|file| &file.objects.unchecked) {
            *unchecked.entry(kind.clone()).or_default() += count;
        }

        if self.exempt {
            let repositories = group_by_owner(&policies, list_uncovered_repositories(&policies, &workloads));
            let exemptions = ExemptionsReport { repositories, is_new_file: cluster_file.is_none() };
            return Ok(
                CommandOutput::success(exemptions).with_notes(report::describe_unchecked_kinds(&unchecked))
            );
        }

        let audit =
            Box::pin(self.judge_workloads(session, &policies, &source, workloads, pods.as_ref())).await?;
        let audit = AuditResult { unchecked, ..audit };

        let format_for_image = |command, repository: &Repository| {
            let settings = policies.select(repository);
            session.format_command(self.add_project_options(command, settings, cluster_file.as_ref()))
        };
        let error = to_audit_error(&audit, self.to_exempt_command(), format_for_image, session);
        let mut notes = Vec::new();
        if pods.is_some() && !self.leave_out.is_empty() {
            let namespaces = flatten_lists(&self.leave_out).join("`, `");
            notes.push(format!("skipping the Pods in `{namespaces}` because of `--leave-out`"));
        }
        if audit.images.is_empty() {
            let is_complete = audit.unchecked.is_empty() && self.leave_out.is_empty();
            let what = if is_complete { "uses an image" } else { "was checked" };
            notes.push(format!("no object {what}"));
        }
        for namespace in flatten_lists(&self.pods.namespace) {
            if pods.as_ref().is_some_and(|pods| !pods.has_pod_in(&namespace)) {
                notes.push(format!("no Pod runs in the namespace `{namespace}`: check its name"));
            }
        }
        notes.extend(explain_old_replica_sets(&audit));

        if self.pods.events
            && let Some(pods) = pods
        {
            notes.extend(pods.write_events(&audit).await);
        }

        let pinned_input =
            if self.pin { pin_approved_images(&manifest_files, &audit, &mut notes)? } else { None };
        // The next command in a pipe may ignore the exit code, so it gets no manifests after an error.
        let pinned_input =
            pinned_input.map(|text| if error.is_none() { text.into_bytes() } else { Vec::new() });

        Ok(CommandOutput::new(AuditReport { input, audit, pinned_input }, error).with_notes(notes))
    }
}

/// The check of a pull request has a copy of the cluster file outside its checkout. No commit has a folder beside that copy, so
/// projects then come from the current folder, like the default policy.
fn locate_projects(mut file: ClusterFile, source: &SelectedSource) -> ClusterFile {
    if source.place.commit_files().is_some_and(|commit| !commit.is_in_checkout(&file.path)) {
        file.use_current_folder();
    }
    file
}

impl AuditArgs {
    /// The trusted roots and vote repositories of a single policy follow the options, and are not in the result.
    async fn read_policies(
        &self,
        request: &PolicyRequest<'_>,
        source: &Arc<SelectedSource>,
        file: Option<&ClusterFile>,
        session: &CommandSession,
    ) -> Result<ClusterPolicies, Error> {
        let rules = &self.approval.rules;
        let Some(projects) = rules.find_projects(file, session)? else {
            let policy = request.load_from(source.clone(), session).await?.files.policy;
            let cluster = file.map(|file| file.parse_for(&policy)).transpose()?;
            return Ok(
                PolicySettings { policy, cluster, trust_sources: Vec::new(), votes_from: Vec::new() }.into()
            );
        };

        let policies = match source.place.commit_files() {
            Some(commit) => projects.read_from_commit(request, source, commit, session).await?,
            None => projects.read_from_disk(None, session)?,
        };
        print_project_warnings(&policies, session);
        rules.check_pinned_projects(policies)
    }

    /// Gives a printed command the policy, the trusted root and the vote repositories of a project.
    fn add_project_options(
        &self,
        command: PrintedCommand,
        settings: &PolicySettings,
        file: Option<&ClusterFile>,
    ) -> PrintedCommand {
        let Some((project, file)) = settings.project().zip(file) else { return command };
        let locate = |path: &str| format_path(&file.locate(path));

        let mut command = command.with_option("--policy", locate(&project.policy_path()));
        for (option, value, is_path) in project.list_root_options() {
            command = command.with_option(option, if is_path { locate(value) } else { value.to_owned() });
        }
        let pinned = self.approval.rules.policy_digest.0.map(|_| settings.policy.digest());
        command.with_options("--votes-from", project.votes_from()).with_options("--policy-digest", pinned)
    }

    /// The command that prints the exemptions for the same files or Pods.
    fn to_exempt_command(&self) -> PrintedCommand {
        PrintedCommand::without_arguments("audit")
            .with_arguments(self.files.iter().map(|file| file.display()))
            .with_switch("--exempt")
            .with_options("--kubeconfig", self.pods.kubeconfig.as_deref().map(Path::display))
            .with_options("--context", &self.pods.context)
            .with_options("--namespace", flatten_lists(&self.pods.namespace))
            .with_options("--leave-out", flatten_lists(&self.leave_out))
    }

    fn read_manifest_files(
        &self,
        left_out: &BTreeSet<String>,
        session: &CommandSession,
    ) -> Result<Vec<ParsedManifestFile>, Error> {
        let mut manifest_files: Vec<ParsedManifestFile> = manifests::read_kubernetes_manifests(&self.files)?
            .into_iter()
            .filter_map(|manifest| self.parse_manifest_file(manifest, session).transpose())
            .collect::<Result<_, _>>()?;

        if manifest_files.iter().all(|file| file.objects.count == 0) {
            return Err(Error::invalid_request("the input has no objects")
                .hint("with a pipe, check the command before `quorate`"));
        }

        let is_checked =
            |workload: &Workload| workload.namespace.as_ref().is_none_or(|name| !left_out.contains(name));
        let workloads = manifest_files.iter().flat_map(|file| &file.objects.workloads);
        let skipped = workloads.filter(|workload| !is_checked(workload)).count();
        if skipped > 0 {
            session.print_note(&format!(
                "skipping {} because of `--leave-out`",
                format_count(skipped, "object")
            ));
        }

        for file in &mut manifest_files {
            file.objects.workloads.retain(is_checked);
        }
        Ok(manifest_files)
    }

    /// The objects of a manifest, or `None` for a file in a folder that contains none.
    fn parse_manifest_file(
        &self,
        KubernetesManifestFile { path, bytes, named }: KubernetesManifestFile,
        session: &CommandSession,
    ) -> Result<Option<ParsedManifestFile>, Error> {
        let name = manifests::format_manifest_path(&path);
        let skip_file = || {
            session.print_note(&format!("skipping `{name}`: it has no Kubernetes object"));
            Ok(None)
        };

        let text = if self.pin { require_utf8(&bytes) } else { decode_text(&bytes).into_intact() };
        let text = match text {
            Ok(text) => text,
            Err(_) if !named && !may_be_manifest(&bytes) => return skip_file(),
            Err(error) => {
                let problem = if self.pin { "is not UTF-8, which `--pin` needs" } else { "is not text" };
                return Err(Error::invalid_request(format!("`{name}` {problem}")).caused_by(error));
            }
        };

        let parsed = parse_objects_and_list_skipped(&text, self.pin);
        let is_not_kubernetes = match &parsed {
            // `kubectl` applies nothing without a `kind`.
            Ok((objects, skipped)) => objects.count == 0 && !skipped.is_empty(),
            Err(error) => matches!(error, KubernetesObjectError::Document(_)) && !may_have_kind(&text),
        };
        if is_not_kubernetes && !named {
            return skip_file();
        }

        let unreadable = |error| unreadable_objects_error(error, &name, &text);
        let (objects, skipped) = parsed.map_err(unreadable)?;
        if named {
            require_no_skipped_documents(&text, &objects, &skipped).map_err(unreadable)?;
        }
        for number in skipped {
            session.print_note(&format!("skipping document {number} of `{name}`: it has no `kind`"));
        }

        Ok(Some(ParsedManifestFile { path, text, objects }))
    }

    async fn judge_workloads(
        &self,
        session: &CommandSession,
        policies: &ClusterPolicies,
        source: &SelectedSource,
        workloads: Vec<Workload>,
        pods: Option<&ClusterPods>,
    ) -> Result<AuditResult, Error> {
        let registry = session.registry_client(timeouts::AUDIT_SECONDS)?;
        let votes_from = self.approval.rules.announce_vote_repositories(&registry)?;

        let images =
            workloads.iter().flat_map(|workload| &workload.uses).filter_map(|used| used.image.as_ref().ok());
        let mut repositories: BTreeSet<&Repository> = images.map(|image| &image.repository).collect();
        repositories
            .retain(|repository| policies.select(repository).policy.find_image_rule(repository).is_some());
        for repository in &repositories {
            registry.announce_access(repository, Access::Pull)?;
        }

        let single;
        let trusted = if policies.project_list().is_empty() {
            single = PolicySettings { votes_from, ..policies.others().clone() };
            if let Some(warning) = announce_cluster_registries(&single, &registry) {
                session.warn(&warning);
            }
            let trusts = self
                .approval
                .rules
                .trust
                .load_policy_trusts(&single.policy, source, &registry, session)
                .await?;
            TrustedPolicy::new(&single, Ok(trusts)).into()
        } else {
            refuse_login_without_host(&registry)?;
            self.load_project_trusts(policies, &repositories, &registry, session).await
        };

        let build_request = |image: &ImageName| {
            let repository = &image.reference.repository;
            let own = trusted.select(repository);
            let raised_quorum = self.approval.resolve_raised_quorum(
                &own.settings.policy,
                repository,
                &VerdictPurpose::Verify,
            )?;
            let expected_commit = self.approval.expect_commit.0.clone();
            Ok(CheckRequest { raised_quorum, expected_commit, ..own.to_request(image)? })
        };

        let source = if pods.is_some() { ObjectSource::ApiServer } else { ObjectSource::Manifests };
        let rules = trusted.map(TrustedPolicy::to_rules);
        let audit = Box::pin(check_workloads(&registry, rules, workloads, source, build_request)).await;

        if let Some(pods) = pods
            && let Some(namespace) = &self.pods.vote_store
        {
            let registry = registry.with_mirrors(policies.others().cluster.as_ref());
            let contexts = trusted.map(|TrustedPolicy { settings, trusts, .. }| {
                JudgingContext::new(
                    &registry,
                    &settings.policy,
                    trusts,
                    &settings.votes_from,
                    VotePurpose::Check,
                )
            });
            for failure in store_audit_dissents(&contexts, &pods.client, namespace, &audit).await {
                session.warn(&failure);
            }
        }

        Ok(audit)
    }

    /// Loads the trusts of the projects that have one of the `repositories`. A failure only concerns its project.
    async fn load_project_trusts<'a>(
        &self,
        policies: &'a ClusterPolicies,
        repositories: &BTreeSet<&Repository>,
        registry: &Registry,
        session: &CommandSession,
    ) -> ByProject<TrustedPolicy<'a>> {
        let used: BTreeSet<_> =
            repositories.iter().map(|repository| policies.select(repository).project_name()).collect();
        let is_used = |settings: &PolicySettings| used.contains(&settings.project_name());

        let time_limit = PROJECT_ROOTS_TIMEOUT.min(registry.time_left() / 2);
        let loader = self.approval.rules.trust.root_loader(&registry.with_deadline(time_limit));
        let roots =
            FetchedRoots::fetch(policies.values().filter(|settings| is_used(settings)), &loader, session)
                .await;

        let load = async |settings| {
            let trusts = if is_used(settings) {
                roots.load_trusts(settings, &loader, session).await
            } else {
                Ok(NamedTrusts::default())
            };
            TrustedPolicy::new(settings, trusts)
        };
        policies.map_async(load).await
    }
}

fn unreadable_objects_error(cause: KubernetesObjectError, file: &str, text: &str) -> Error {
    let has_no_kind = matches!(cause, KubernetesObjectError::NoKind(_));
    let is_too_large = cause == KubernetesObjectError::TooMany;
    // The output of Helm can contain braces too, such as the templates of Prometheus.
    let is_from_helm = text.lines().any(|line| line.starts_with("# Source: "));
    let error = Error::invalid_request(format!("cannot read the objects of `{file}`")).caused_by(cause);
    let audit = PrintedCommand::new("audit", "-");

    if is_too_large {
        error.hint("check the objects in parts, such as one namespace at a time")
    } else if has_no_kind && is_from_helm {
        error.hint("correct the chart or its values: `kubectl` refuses this document too")
    } else if has_no_kind && text.lines().any(|line| line.trim_end() == "services:") {
        let verify = PrintedCommand::new("verify", "IMAGE");
        error.hint_with_command("this is a Compose file: check its images one by one:\n", verify)
    } else if text.contains("{{") && !is_from_helm {
        error.hint_with_command("this is a Helm template:\nhelm template CHART | ", audit)
    } else if has_no_kind {
        error.hint(
            "use the manifests that you apply, such as the output of `helm template` or `kustomize build`",
        )
    } else {
        // An empty patch prints the objects, and needs no cluster.
        let read =
            format!("kubectl patch --local --type merge -p '{{}}' -o json -f {}", quote_for_shell(file));
        error.hint_with_command(
            &format!("correct the YAML, or let `kubectl` read the file:\n{read} | "),
            audit,
        )
    }
}

/// Whether `kubectl` may find an object in a file whose text is refused here. `kubectl` also reads UTF-16.
fn may_be_manifest(bytes: &[u8]) -> bool {
    let text = decode_text(bytes);
    !text.is_utf8() || may_have_kind(&text.into_lossy())
}

/// Writes digests behind the images whose quorum is met. Returns standard input with its digests.
fn pin_approved_images(
    manifest_files: &[ParsedManifestFile],
    audit: &AuditResult,
    notes: &mut Vec<String>,
) -> Result<Option<String>, Error> {
    // The audit lists the uses in the order of the files, so each file takes the next ones.
    let mut uses = audit.image_uses();
    let mut pinned_files = Vec::new();
    for file in manifest_files {
        let mut pins = ImagePins::default();
        let count = file.objects.workloads.iter().map(|workload| workload.uses.len()).sum();
        for (used, image) in uses.by_ref().take(count) {
            if let AdmissionDecision::Met(digest) = image.answer {
                pins.add(used, digest);
            }
        }

        let text = pins.apply_to(&file.text).map_err(|error| {
            Error::invalid_request(format!(
                "cannot add digests to `{}`",
                manifests::format_manifest_path(&file.path)
            ))
            .caused_by(error)
            .hint("add the digest by hand, or write the image as one string")
        })?;
        pinned_files.push((&file.path, text, pins.len()));
    }

    let mut pinned_input = None;
    for (path, text, count) in pinned_files {
        if path == Path::new("-") {
            pinned_input = Some(text);
            notes.extend(report::describe_gaps(audit));
            notes.extend(report::describe_blocked_images(audit));
        } else if count > 0 {
            files::write_file(path, text.as_bytes()).map_err(|error| {
                Error::undecided(format!("cannot write `{}`", manifests::format_manifest_path(path)))
                    .caused_by(error)
            })?;
            let digests = if count == 1 { "digest" } else { "digests" };
            notes.push(format!("added {count} {digests} to `{}`", manifests::format_manifest_path(path)));
        }
    }

    Ok(pinned_input)
}

/// The repositories without a rule or an exemption, with the namespaces that use them. Those of a project are left out,
/// because they need a rule in its policy.
fn list_uncovered_repositories(
    policies: &ClusterPolicies,
    workloads: &[Workload],
) -> BTreeMap<String, BTreeSet<String>> {
    let mut repositories: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for workload in workloads {
        for image in workload.uses.iter().filter_map(|image_use| image_use.image.as_ref().ok()) {
            let repository = &image.repository;
            let settings = policies.select(repository);
            let coverage = find_image_coverage(
                &settings.policy,
                settings.cluster.as_ref(),
                repository,
                None,
                clock::now(),
            );
            if settings.project().is_none() && matches!(coverage, ImageCoverage::Uncovered) {
                let namespace = workload.namespace.as_deref().unwrap_or("the namespace of the manifest");
                repositories.entry(repository.to_string()).or_default().insert(namespace.to_owned());
            }
        }
    }
    repositories
}

/// Groups many repositories of one owner as `host/owner/*`, unless a rule or a project has an image of this owner: its
/// next image may need a quorum, too.
fn group_by_owner(
    policies: &ClusterPolicies,
    repositories: BTreeMap<String, BTreeSet<String>>,
) -> BTreeMap<String, BTreeSet<String>> {
    let find_owner = |repository: &str| {
        let owner = repository.rsplit_once('/').map(|(owner, _)| format!("{owner}/"));
        // A whole registry is left to a person.
        owner.filter(|owner| owner.matches('/').count() > 1)
    };
    let has_rule = |owner: &str| {
        let of_rules = policies.others().policy.image_rules().iter().map(ImageRule::pattern);
        let of_projects =
            policies.project_list().as_slice().iter().flat_map(|project| project.repositories());
        of_rules.chain(of_projects).any(|pattern| pattern.to_string().starts_with(owner))
    };

    let mut counts: BTreeMap<String, usize> = BTreeMap::new();
    for owner in repositories.keys().filter_map(|repository| find_owner(repository)) {
        *counts.entry(owner).or_default() += 1;
    }
    counts.retain(|owner, count| *count >= MIN_REPOSITORIES_FOR_WILDCARD && !has_rule(owner));

    let mut grouped: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (repository, namespaces) in repositories {
        let owner = find_owner(&repository).filter(|owner| counts.contains_key(owner));
        grouped.entry(owner.map_or(repository, |owner| owner + "*")).or_default().extend(namespaces);
    }
    grouped
}

/// The note for a list such as `kubectl get all`, if only `ReplicaSet`s use an image that would not run.
fn explain_old_replica_sets(audit: &AuditResult) -> Option<String> {
    let used_by = |is_replica_set: bool| -> BTreeSet<usize> {
        let workloads =
            audit.workloads.iter().filter(|(workload, _)| (workload.kind == "ReplicaSet") == is_replica_set);
        workloads.flat_map(|(_, images)| images.iter().copied()).collect()
    };
    let would_not_run =
        |image_index: &usize| audit.images.get(*image_index).is_some_and(|image| !image.answer.is_allowed());

    used_by(true).difference(&used_by(false)).any(would_not_run).then(|| {
        "only ReplicaSets use some of these images. A Deployment keeps its old ReplicaSets, scaled to zero. \
         Without a file, `quorate audit` checks only the Pods"
            .to_owned()
    })
}

/// The error if an image would not run. `format_for_image` completes a command about an image of a repository.
fn to_audit_error(
    audit: &AuditResult,
    exempt: PrintedCommand,
    format_for_image: impl Fn(PrintedCommand, &Repository) -> String,
    session: &CommandSession,
) -> Option<Error> {
    let worst = audit.most_severe().filter(|image| !image.answer.is_allowed())?;
    let count = audit.images.iter().filter(|image| !image.answer.is_allowed()).count();
    let message = format!("{count} of {} images did not pass", audit.images.len());

    if let AdmissionDecision::Undecided(kind) = worst.answer {
        let error = Error::new(kind, message)
            .hint("the output has the error of each image; the other results are valid");
        let remedy = audit.judged.iter().find_map(|(image, result)| {
            Some(format!("for `{image}`: {}", result.as_ref().err()?.hint_text()?))
        });
        return Some(remedy.into_iter().fold(error, Error::add_hint));
    }

    let mut steps = Vec::new();
    let uncovered = || audit.images.iter().filter(|image| image.answer == AdmissionDecision::Uncovered);
    if let Some(project) = uncovered().find_map(|image| image.project.as_ref()) {
        steps.push(format!(
            "add a rule to the policy of the project `{project}`, or list fewer `repositories` for it in the cluster file"
        ));
    }
    if uncovered().any(|image| image.project.is_none()) {
        steps.push(format!(
            "with the same input, this command prints an exemption for each repository without a rule:\n{}",
            session.format_command(exempt)
        ));
    }
    steps.extend(
        worst
            .judged_name()
            .map(|image| advise_on_refused_image(audit, worst, &image, format_for_image, session)),
    );
    Some(Error::refusal(message).hint(steps.join("\n")))
}

fn advise_on_refused_image(
    audit: &AuditResult,
    refused: &AuditedImage,
    image: &ImageName,
    format_for_image: impl Fn(PrintedCommand, &Repository) -> String,
    session: &CommandSession,
) -> String {
    if let Some(Ok(VerifiedImage { verdict, .. })) = audit.judged_by_name.get(image)
        && verdict.refusals.iter().any(|refusal| refusal.reason == Reason::TagVersion)
    {
        if !verdict.repairs.is_empty() {
            let repairs = describe_repairs(&verdict.repairs);
            return format!("the votes for `{image}` state no version. {repairs}");
        }
        if let Some(tag) = refused.written_name.as_ref().and_then(|name| name.pinned_tag.as_ref()) {
            return format!(
                "the pinned digest is not release `{tag}`. If you have changed the tag of a pinned image, delete \
                 its digest, and pin it again with `--pin`"
            );
        }
    }

    let commits = session.typed.list_values(&["--expect-commit"]);
    let verify = PrintedCommand::new("verify", image).with_options("--expect-commit", commits);
    let repository = &image.reference.repository;
    let commands = format!(
        "these commands show the votes of a refused image, and the next step:\n{}\n{}",
        format_for_image(verify, repository),
        format_for_image(PrintedCommand::new("status", repository), repository)
    );

    match audit.judged_by_name.get(image) {
        Some(Ok(VerifiedImage { verdict, .. })) if refused.running.is_some() && has_no_votes(verdict) => {
            format!(
                "{commands}\nif this release is older than your first votes, replace it with an approved one. Until then, exempt \
             it in the cluster file: add `[[exempt]]` with `repository = \"{repository}\"`, `digest = \"{}\"`, `until` and \
             `reason`",
                verdict.digest
            )
        }
        _ => commands,
    }
}

fn has_no_votes(verdict: &Verdict) -> bool {
    verdict.platforms.iter().flat_map(|row| &row.cells).all(|cell| cell.status == VoteStatus::Missing)
}
