//! `quorate webhook check`.

use std::collections::BTreeSet;
use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_admission::certificate::ServerCertificateFiles;
use quorate_admission::certificate::check_server_certificate;
use quorate_admission::policies::{FetchedRoots, check_local_roots};
use quorate_clients::kubernetes::{KubernetesClient, KubernetesLogin, check_namespace_name};
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::trust::TrustedRootLoader;
use quorate_cluster::install::WEBHOOK_NAME;
use quorate_cluster::{ByProject, ClusterSettings};
use quorate_report::style::format_count;
use quorate_report::webhook::{UpgradeCheckReport, UpgradeFindings};
use quorate_system::files;
use quorate_system::messages::NoMessages;
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use crate::cli::cluster_policies::{print_project_warnings, read_cluster_file};
use crate::cli::command::CommandOutput;
use crate::cli::policy_args::PolicyFileArgs;
use crate::cli::session::CommandSession;
use crate::cli::timeouts::UPGRADE_CHECK_SECONDS;
use crate::ops::audit::TrustedPolicy;
use crate::ops::audit::upgrade::{
    ComparedSettings, SettingsJudge, compare_answers, fetch_installed_webhook, list_needed_images,
};

pub(super) const REFUSE_LOSS_VARIABLE: &str = "QUORATE_REFUSE_LOSS";
const WAYS_THROUGH: &str = "set QUORATE_REFUSE_LOSS=false. With Helm, add `--set upgradeCheck=warn`, or skip the check \
    with `--set upgradeCheck=skip` or `--no-hooks`";

/// Check new settings before the webhook gets them
///
/// Loads the files as `webhook serve` does, checks the certificate, and compares the settings with those of the running webhook.
/// It fails if the mode `enforce` would begin to refuse an image in use, unless its policy adds a withdrawal or a revocation. It
/// also fails if the cluster file states no `mode`, if a quorum would fall, or if a withdrawal, a revocation, a `min_sequence` or
/// the mode `enforce` would end.
///
/// It logs in like `kubectl`, and changes nothing. If it cannot read the cluster, it exits with 3. An outage of a registry or of
/// Sigstore only causes a warning, unless an exemption ends. The Helm chart runs this command before each upgrade.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate webhook check --policy quorate.toml --cluster cluster.toml")]
pub(super) struct WebhookCheckArgs {
    #[command(flatten)]
    rules: PolicyFileArgs,
    /// Cluster file (TOML)
    #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
    cluster: Option<PathBuf>,
    /// Certificate of the server with its chain (PEM)
    #[arg(long, value_name = "FILE", env = "QUORATE_CERTIFICATE", requires = "certificate_key")]
    certificate: Option<PathBuf>,
    /// Private key of the certificate (PEM)
    #[arg(long, value_name = "FILE", env = "QUORATE_CERTIFICATE_KEY", requires = "certificate")]
    certificate_key: Option<PathBuf>,
    /// Certificate authority with which the API server verifies the certificate (PEM)
    #[arg(long, value_name = "FILE", env = "QUORATE_AUTHORITY", requires = "certificate")]
    authority: Option<PathBuf>,
    /// Namespace of the webhook
    #[arg(long, value_name = "NAME", default_value = WEBHOOK_NAME, env = "QUORATE_NAMESPACE")]
    namespace: String,
    /// Check only the Pods of namespaces with these labels, as in `kubectl --selector` [default: all that the running webhook does not leave out]
    #[arg(long, value_name = "SELECTOR", env = "QUORATE_NAMESPACE_SELECTOR")]
    namespace_selector: Option<String>,
    /// Fail if an approval or a protection would be lost, or if that is not known. That is the default: set the variable to `false` to get only warnings
    #[arg(long, value_parser = BoolishValueParser::new(), default_value = "true", env = REFUSE_LOSS_VARIABLE)]
    refuse_loss: bool,
}

/// The webhook that runs in the cluster.
struct RunningWebhook {
    client: KubernetesClient,
    settings: ComparedSettings,
    left_out_namespaces: Vec<String>,
    /// The path of its certificate in its Pods, which the chart's Job shares.
    certificate: Option<PathBuf>,
}

/// The findings about the images in use, and the failure of a list.
struct ComparedImages {
    findings: Option<UpgradeFindings>,
    failure: Option<Error>,
}

impl WebhookCheckArgs {
    pub(super) async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        check_namespace_name(&self.namespace)?;
        let registry = session.registry_client(UPGRADE_CHECK_SECONDS)?;

        let cluster_file = read_cluster_file(self.cluster.as_deref())?;
        let new =
            ComparedSettings(self.rules.read_webhook_policies(cluster_file.as_ref(), &registry, session)?);
        print_project_warnings(&new.0, session);
        check_local_roots(&new.0, cluster_file.as_ref(), self.rules.trust.trusted_root.as_deref())?;
        check_mode_is_stated(new.0.others().cluster.as_ref(), self.refuse_loss, session)?;

        let running = self.find_running_webhook(session).await;
        self.check_certificate(running.as_ref().ok().and_then(Option::as_ref), session)?;
        let running = match running {
            Ok(Some(running)) => running,
            Ok(None) => {
                let note =
                    format!("the namespace `{}` has no webhook yet, so nothing is compared", self.namespace);
                return Ok(CommandOutput::success(UpgradeCheckReport(None)).with_notes([note]));
            }
            Err(failure) => {
                let failure = Error::undecided("the new settings are not compared with the installed ones")
                    .wrap(failure);
                return Ok(CommandOutput::new(UpgradeCheckReport(None), self.to_undecided(failure, session)));
            }
        };

        let ended = new.list_ended_protections(&running.settings);
        for sentence in &ended {
            session.warn(&to_printable_line(sentence));
        }
        let ComparedImages { findings, failure } =
            Box::pin(self.compare_running_images(&running, &new, &registry, session)).await?;

        let of_protections = (!ended.is_empty()).then(|| UpgradeHarm::for_ended_protections(ended.len()));
        let of_images =
            findings.iter().flat_map(|findings| review_findings(findings, &running.settings, &new, session));
        let error = match (
            self.to_refusal(of_protections.into_iter().chain(of_images).collect(), session),
            failure,
        ) {
            (None, Some(failure)) if !new.only_adds_withdrawals_to(&running.settings) => {
                self.to_undecided(failure, session)
            }
            (refusal, failure) => {
                failure.inspect(|failure| session.warn(&failure.to_string_with_causes()));
                refusal
            }
        };
        Ok(CommandOutput::new(UpgradeCheckReport(findings), error))
    }

    /// `None` before the first installation.
    async fn find_running_webhook(&self, session: &CommandSession) -> Result<Option<RunningWebhook>, Error> {
        let client = KubernetesClient::new(KubernetesLogin::from_environment().await?)?;
        let Some(installed) = fetch_installed_webhook(&client, &self.namespace).await? else {
            return Ok(None);
        };
        Ok(Some(RunningWebhook {
            client,
            settings: ComparedSettings::from_installed(&installed, &session.plain_http_hosts())?,
            left_out_namespaces: installed.list_left_out_namespaces(),
            certificate: installed.list_option_values("--certificate").first().map(PathBuf::from),
        }))
    }

    async fn compare_running_images(
        &self,
        RunningWebhook { client, settings, left_out_namespaces, .. }: &RunningWebhook,
        new: &ComparedSettings,
        registry: &Registry,
        session: &CommandSession,
    ) -> Result<ComparedImages, Error> {
        let time_limit = session.timeout_or(UPGRADE_CHECK_SECONDS);
        let loader = TrustedRootLoader::with_client(
            registry.with_deadline(time_limit).http(),
            self.rules.trust.offline,
        );
        let [policies, new_policies] = Box::pin(load_trusts(settings, new, &loader, session)).await?;
        for compared in settings.0.values().chain(new.0.values()) {
            registry.announce_registries(&compared.policy, &compared.votes_from);
        }

        let selector = self.namespace_selector.as_deref();
        let left_out: &[String] = if selector.is_some() { &[] } else { left_out_namespaces };
        let (images, failure) =
            match Box::pin(list_needed_images(client, settings, &self.namespace, selector, left_out)).await {
                Ok(listed) => listed,
                Err(error) => {
                    let failure = Error::undecided("the running images are not checked")
                        .caused_by(error)
                        .hint("try again with a login that can list the Pods of all namespaces");
                    return Ok(ComparedImages { findings: None, failure: Some(failure) });
                }
            };
        let failure = failure.map(|error| Error::undecided("idle workloads are not checked").wrap(error));

        let installed = SettingsJudge { registry, settings, policies: &policies, time_limit };
        let upgraded = SettingsJudge { settings: new, policies: &new_policies, ..installed };
        let findings =
            Box::pin(compare_answers(&images, &installed, &upgraded, client, &self.namespace)).await;
        Ok(ComparedImages { findings: Some(findings), failure })
    }

    fn check_certificate(
        &self,
        running: Option<&RunningWebhook>,
        session: &CommandSession,
    ) -> Result<(), Error> {
        let (Some(certificate), Some(key)) = (&self.certificate, &self.certificate_key) else {
            return Ok(());
        };
        // Argo CD also runs the check before the first installation, which may create the Secret.
        if running.is_none() && files::is_absent(certificate) {
            session
                .warn(&format!("the certificate is not checked: `{}` does not exist", certificate.display()));
            return Ok(());
        }

        let files = ServerCertificateFiles { certificate, key };
        let server_name = format!("{WEBHOOK_NAME}.{}.svc", self.namespace);
        let is_in_use = running.is_some_and(|running| running.certificate.as_ref() == Some(certificate));
        if let Some(warning) =
            check_server_certificate(files, self.authority.as_deref(), &server_name, is_in_use)?
        {
            session.warn(&warning);
        }
        Ok(())
    }

    /// The error for a failed read of the cluster, unless the user has asked for warnings.
    fn to_undecided(&self, failure: Error, session: &CommandSession) -> Option<Error> {
        if !self.refuse_loss {
            session.warn(&failure.to_string_with_causes());
            return None;
        }
        Some(failure.add_hint(format!("to go on without this comparison, {WAYS_THROUGH}")))
    }

    /// The error for the harms that stop the upgrade. The others get a warning.
    fn to_refusal(&self, harms: Vec<UpgradeHarm>, session: &CommandSession) -> Option<Error> {
        let (refused, tolerated): (Vec<_>, Vec<_>) =
            harms.into_iter().partition(|harm| self.refuse_loss && harm.is_severe);
        for harm in tolerated {
            session.warn(&harm.description);
        }
        if refused.is_empty() {
            return None;
        }

        let descriptions: Vec<_> = refused.iter().map(|harm| harm.description.as_str()).collect();
        let remedies: BTreeSet<_> = refused.iter().map(|harm| harm.remedy).collect();
        let error = remedies.into_iter().fold(Error::refusal(descriptions.join(", and ")), Error::add_hint);

        let release = format!("{WEBHOOK_NAME} --namespace {}", self.namespace);
        let error = error.add_hint(format!("if the change is intended, {WAYS_THROUGH}"));
        Some(error.add_hint(format!(
            "after a stopped rollback, Helm refuses upgrades until you run `helm rollback {release} --no-hooks REVISION` with \
             the revision that `helm history {release}` marks as `deployed`"
        )))
    }
}

/// No default suits each cluster: `warn` admits each image, and `enforce` can stop Pods.
pub(super) fn check_mode_is_stated(
    cluster: Option<&ClusterSettings>,
    is_required: bool,
    session: &CommandSession,
) -> Result<(), Error> {
    const PROBLEM: &str = "no cluster file states a `mode`, so the webhook would admit unapproved images";

    if cluster.is_some_and(ClusterSettings::states_mode) {
        return Ok(());
    }
    if !is_required {
        session.warn(PROBLEM);
        return Ok(());
    }

    let place = match cluster {
        Some(_) => "above the first table of the cluster file",
        None => "below `version = 1` in a new `cluster.toml`, and add `--cluster cluster.toml`",
    };
    Err(Error::invalid_request(PROBLEM).hint(format!(
        "write `mode = \"enforce\"` or `mode = \"warn\"` {place}. So far, a missing mode has meant `warn`"
    )))
}

/// Returns the harms to running images, and warns of those that a new withdrawal or revocation excuses.
fn review_findings(
    findings: &UpgradeFindings,
    installed: &ComparedSettings,
    new: &ComparedSettings,
    session: &CommandSession,
) -> Vec<UpgradeHarm> {
    if !findings.newly_enforced.is_empty() {
        let images = format_count(findings.newly_enforced.len(), "running image");
        session.warn(&format!(
            "the new settings refuse {images} that the installed settings do not approve either"
        ));
    }

    let is_urgent = |image: &str| new.is_urgent_for(image, installed);
    for UpgradeHarm { description, .. } in list_harms(findings, new, is_urgent) {
        session.warn(&format!(
            "{description}. That stops no upgrade, because the policy adds a withdrawal or a revocation"
        ));
    }
    list_harms(findings, new, |image| !is_urgent(image))
}

/// The installed and the new policies with their trusts. Without its trusted roots, a policy cannot check a vote. But an
/// exemption that ends is still a loss.
async fn load_trusts<'a>(
    installed: &'a ComparedSettings,
    new: &'a ComparedSettings,
    loader: &TrustedRootLoader,
    session: &CommandSession,
) -> Result<[ByProject<TrustedPolicy<'a>>; 2], Error> {
    let roots = FetchedRoots::fetch(new.0.values().chain(installed.0.values()), loader, &NoMessages).await;
    let load = async |one| TrustedPolicy::new(one, roots.load_trusts(one, loader, &NoMessages).await);
    let (installed_policies, new_policies) = (installed.0.map_async(load).await, new.0.map_async(load).await);

    // During an outage of Sigstore, the webhook uses its copy of a known trusted root.
    let has_new_root = |one: &&TrustedPolicy<'_>| !installed.has_tuf_repositories_of(one.settings);
    if let Some(failure) = new_policies.values().filter(has_new_root).find_map(|one| one.root_failure.clone())
    {
        return Err(failure);
    }

    let failures =
        new_policies.values().chain(installed_policies.values()).filter_map(|one| one.root_failure.as_ref());
    for failure in failures.map(Error::to_string_with_causes).collect::<BTreeSet<_>>() {
        session.warn(&format!("only exemptions are compared: {failure}"));
    }
    Ok([installed_policies, new_policies])
}

/// A way in which new settings make things worse.
struct UpgradeHarm {
    description: String,
    remedy: &'static str,
    /// Whether it ends a protection, or stops Pods in a namespace with the mode `enforce`.
    is_severe: bool,
}

impl UpgradeHarm {
    fn for_ended_protections(count: usize) -> Self {
        Self {
            description: format!("the new settings would end {}", format_count(count, "protection")),
            remedy: "install the current policy and cluster file, also to return to an earlier image",
            is_severe: true,
        }
    }
}

/// The harms to the images for which `is_included` returns true.
fn list_harms(
    findings: &UpgradeFindings,
    new: &ComparedSettings,
    is_included: impl Fn(&str) -> bool,
) -> Vec<UpgradeHarm> {
    let lost: Vec<_> = findings.lost.iter().filter(|lost| is_included(&lost.image)).collect();
    let unready = findings.unready_namespaces.iter().filter(|(_, image)| is_included(image));
    let unready_namespaces: BTreeSet<_> = unready.map(|(namespace, _)| namespace).collect();
    let remedy = "correct the settings, or exempt or replace these images first";
    let mut harms = Vec::new();

    if !lost.is_empty() {
        harms.push(UpgradeHarm {
            description: format!("{} would no longer be approved", format_count(lost.len(), "running image")),
            remedy,
            is_severe: lost.iter().flat_map(|image| &image.namespaces).any(|name| new.enforces(name)),
        });
    }

    if !unready_namespaces.is_empty() {
        let names = unready_namespaces.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
        harms.push(UpgradeHarm {
            description: format!("the switch to the mode `enforce` would refuse Pods in {names}"),
            remedy,
            is_severe: true,
        });
    }
    harms
}
