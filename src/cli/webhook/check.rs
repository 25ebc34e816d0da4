//! `quorate webhook check`.

use std::path::PathBuf;

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_admission::certificate::ServerCertificateFiles;
use quorate_admission::certificate::check_server_certificate;
use quorate_clients::kubernetes::{KubernetesClient, KubernetesLogin, check_namespace_name};
use quorate_clients::sigstore::trust::{TrustedRootLoader, check_local_trusted_roots};
use quorate_cluster::install::WEBHOOK_NAME;
use quorate_cluster::upgrade::adds_withdrawal_or_revocation;
use quorate_report::style::format_count;
use quorate_report::webhook::{UpgradeCheckReport, UpgradeFindings};
use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::attestation::NamedTrusts;

use crate::cli::command::CommandOutput;
use crate::cli::policy_args::PolicyFileArgs;
use crate::cli::session::CommandSession;
use crate::cli::timeouts::UPGRADE_CHECK_SECONDS;
use crate::ops::audit::upgrade::{ComparedSettings, SettingsJudge, compare_answers, list_needed_images};

/// Check new settings before the webhook gets them
///
/// Loads the files as `webhook serve` does, checks the certificate, and lists the images of Pods and workloads that would
/// lose their approval. It logs in like `kubectl`, and changes nothing. An outage only causes a warning, unless an exemption
/// ends. With `upgradeCheck`, the Helm chart runs this command before each upgrade.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate webhook check --policy quorate.toml --cluster cluster.toml \\
      --refuse-loss")]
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
    /// Check only the Pods of namespaces with these labels, as in `kubectl --selector`
    #[arg(long, value_name = "SELECTOR", env = "QUORATE_NAMESPACE_SELECTOR")]
    namespace_selector: Option<String>,
    /// Fail if the mode `enforce` would begin to refuse an image, unless the policy adds a withdrawal or a revocation
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_REFUSE_LOSS")]
    refuse_loss: bool,
}

/// The webhook that runs in the cluster.
struct RunningWebhook {
    client: KubernetesClient,
    settings: ComparedSettings,
}

impl WebhookCheckArgs {
    pub(super) async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        check_namespace_name(&self.namespace)?;
        let registry = session.registry_client(UPGRADE_CHECK_SECONDS)?;
        let time_limit = session.timeout_or(UPGRADE_CHECK_SECONDS);
        let new_loader = || {
            TrustedRootLoader::with_client(
                registry.with_deadline(time_limit).http(),
                self.rules.trust.offline,
            )
        };

        let policy = self.rules.read_given_file(session)?;
        let new = ComparedSettings {
            cluster: self
                .cluster
                .as_deref()
                .map(|path| files::read_cluster_config(path, &policy))
                .transpose()?,
            trust_sources: self.rules.trust.list_trust_sources(&policy, session)?,
            evidence_from: self.rules.announce_vote_repositories(&registry)?,
            policy,
        };
        check_local_trusted_roots(&new.policy, self.rules.trust.trusted_root.as_deref())?;

        let running = self.find_running_webhook(session).await;
        self.check_certificate(running.is_ok(), session)?;

        // During an outage of Sigstore, the webhook uses its copy of a known trusted root.
        let adds_root = running.as_ref().is_ok_and(|running| new.adds_tuf_repository(&running.settings));
        let new_trusts = match new.load_trusts(&new_loader()).await {
            Err(error) if adds_root => return Err(error),
            trusts => trusts,
        };

        let comparison = async {
            let RunningWebhook { client, settings } = running?;
            for compared in [&settings, &new] {
                registry.announce_registries(&compared.policy, &compared.evidence_from);
            }

            // Without the trusted roots, no vote can be checked. But an exemption that ends is still a loss.
            let or_no_trusts = |trusts: Result<NamedTrusts, Error>| {
                trusts.unwrap_or_else(|error| {
                    session.warn(&format!("only exemptions are compared: {}", error.to_string_with_causes()));
                    NamedTrusts::default()
                })
            };
            let (trusts, new_trusts) = match new_trusts {
                Ok(new_trusts) => (or_no_trusts(settings.load_trusts(&new_loader()).await), new_trusts),
                failed => (NamedTrusts::default(), or_no_trusts(failed)),
            };

            let selector = self.namespace_selector.as_deref();
            let (images, failure) = list_needed_images(&client, &settings, &self.namespace, selector).await?;
            if let Some(failure) = failure {
                session.warn(&format!("idle workloads are not checked: {}", failure.to_string_with_causes()));
            }

            let installed =
                SettingsJudge { registry: &registry, settings: &settings, trusts: &trusts, time_limit };
            let upgraded = SettingsJudge { settings: &new, trusts: &new_trusts, ..installed };
            let findings = compare_answers(&images, &installed, &upgraded, &client, &self.namespace).await;
            Ok::<_, Error>((findings, adds_withdrawal_or_revocation(&settings.policy, &new.policy)))
        };

        Ok(match Box::pin(comparison).await {
            Ok((findings, is_urgent)) => self.to_output(findings, &new, is_urgent, session),
            Err(error) => {
                session
                    .warn(&format!("the running images are not checked: {}", error.to_string_with_causes()));
                CommandOutput::success(UpgradeCheckReport(None))
            }
        })
    }

    async fn find_running_webhook(&self, session: &CommandSession) -> Result<RunningWebhook, Error> {
        let client = KubernetesClient::new(KubernetesLogin::from_environment().await?)?;
        let settings =
            ComparedSettings::fetch_installed(&client, &self.namespace, &session.plain_http_hosts()).await?;
        let settings = settings.ok_or_else(|| {
            Error::undecided(format!("the namespace `{}` has no Deployment `{WEBHOOK_NAME}`", self.namespace))
        })?;
        Ok(RunningWebhook { client, settings })
    }

    fn check_certificate(&self, is_installed: bool, session: &CommandSession) -> Result<(), Error> {
        let (Some(certificate), Some(key)) = (&self.certificate, &self.certificate_key) else {
            return Ok(());
        };
        // Argo CD also runs the check before the first installation, which may create the Secret.
        if !is_installed && files::is_absent(certificate) {
            session
                .warn(&format!("the certificate is not checked: `{}` does not exist", certificate.display()));
            return Ok(());
        }

        let files = ServerCertificateFiles { certificate, key };
        let server_name = format!("{WEBHOOK_NAME}.{}.svc", self.namespace);
        if let Some(warning) = check_server_certificate(files, self.authority.as_deref(), &server_name)? {
            session.warn(&warning);
        }
        Ok(())
    }

    /// `is_urgent` tells whether the policy adds a withdrawal or a revocation.
    fn to_output(
        &self,
        findings: UpgradeFindings,
        new: &ComparedSettings,
        is_urgent: bool,
        session: &CommandSession,
    ) -> CommandOutput {
        if !findings.newly_enforced.is_empty() {
            let images = format_count(findings.newly_enforced.len(), "running image");
            session.warn(&format!(
                "the new settings refuse {images} that the installed settings do not approve either"
            ));
        }

        let mut refusals = Vec::new();
        for UpgradeHarm { description, stops_pods } in list_harms(&findings, new) {
            if is_urgent {
                session.warn(&format!(
                    "{description}. A policy that adds a withdrawal or a revocation is never refused"
                ));
            } else if self.refuse_loss && stops_pods {
                refusals.push(description);
            } else {
                session.warn(&description);
            }
        }

        let error = (!refusals.is_empty()).then(|| {
            Error::refusal(refusals.join(", and ")).hint(
                "correct the settings, or exempt or replace these images first. If the refusals are intended, give Helm \
                 `--set upgradeCheck=warn`, or leave out `--refuse-loss`",
            )
        });
        CommandOutput::new(UpgradeCheckReport(Some(findings)), error)
    }
}

/// A way in which new settings make things worse for running images.
struct UpgradeHarm {
    description: String,
    /// Whether it affects a namespace with the mode `enforce`.
    stops_pods: bool,
}

fn list_harms(findings: &UpgradeFindings, new: &ComparedSettings) -> Vec<UpgradeHarm> {
    let UpgradeFindings { lost, unready_namespaces, .. } = findings;
    let mut harms = Vec::new();

    if !lost.is_empty() {
        harms.push(UpgradeHarm {
            description: format!("{} would no longer be approved", format_count(lost.len(), "running image")),
            stops_pods: lost.iter().flat_map(|image| &image.namespaces).any(|name| new.enforces(name)),
        });
    }

    if !unready_namespaces.is_empty() {
        let names = unready_namespaces.iter().map(|name| format!("`{name}`")).collect::<Vec<_>>().join(", ");
        harms.push(UpgradeHarm {
            description: format!("the switch to the mode `enforce` would refuse Pods in {names}"),
            stops_pods: true,
        });
    }
    harms
}
