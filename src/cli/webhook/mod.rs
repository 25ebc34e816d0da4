//! `quorate webhook`.

mod check;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use check::{REFUSE_LOSS_VARIABLE, WebhookCheckArgs, check_mode_is_stated};
use clap::builder::BoolishValueParser;
use clap::{Args, Subcommand, value_parser};
use quorate_admission::certificate;
use quorate_admission::certificate::ServerCertificateFiles;
use quorate_admission::install::{
    DEFAULT_WEBHOOK_PORT, WebhookInstallPlan, WebhookInstallRequest, plan_webhook_install,
};
use quorate_admission::rules_loader::{AdmissionRulesSource, WebhookSettings};
use quorate_admission::serve::{WebhookServeRequest, serve_webhook};
use quorate_clients::registry::Registry;
use quorate_cluster::install::{CERTIFICATE_SECRET_NAME, WEBHOOK_NAME};
use quorate_report::ServiceEndedReport;
use quorate_report::webhook::{self as report, CertificateReport, ManifestsReport};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository};
use url::Url;

use super::cluster_policies::{ProjectsFile, SinglePolicyOptions, read_cluster_file};
use super::command::{CliCommand, CommandOutput, RunSettings};
use super::help::{HelpPage, NETWORK_OPTIONS};
use super::option_files::format_path;
use super::policy_args::{PolicyFileArgs, check_votes_from};
use super::policy_loader::PolicyNeed;
use super::session::CommandSession;
use super::signing::{parse_service_url, require_secure_url};
use super::typed_command::is_switched_on;
use super::value_parsers::MAX_TIMEOUT_SECONDS;
use super::value_parsers::{NAME_SEPARATORS, SeparatedList, flatten_lists, list_parser, parse_image_name};
use super::variables::is_variable_set;

/// Check images when Kubernetes creates objects
#[derive(Args)]
pub(super) struct WebhookArgs {
    #[command(subcommand)]
    action: WebhookSubcommand,
}

#[derive(Subcommand)]
enum WebhookSubcommand {
    Serve(WebhookServeArgs),
    Manifests(WebhookManifestsArgs),
    Certificate(WebhookCertificateArgs),
    Check(WebhookCheckArgs),
}

/// Run the admission webhook
///
/// `/validate` warns about images that are not approved, or refuses them in the mode `enforce`. `/mutate` adds the
/// approved digests to Pods. Changed files are loaded again. stdout has one line of JSON for each object.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate webhook serve --policy quorate.toml --cluster cluster.toml \\
      --certificate tls.crt --certificate-key tls.key")]
struct WebhookServeArgs {
    #[command(flatten)]
    rules: PolicyFileArgs,
    /// Cluster file (TOML): exemptions, and namespaces that refuse images
    #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
    cluster: Option<PathBuf>,
    /// Certificate of the server with its chain (PEM)
    #[arg(long, value_name = "FILE", env = "QUORATE_CERTIFICATE")]
    certificate: PathBuf,
    /// Private key of the certificate (PEM)
    #[arg(long, value_name = "FILE", env = "QUORATE_CERTIFICATE_KEY")]
    certificate_key: PathBuf,
    /// Address for requests of the API server; `0.0.0.0` includes all IPv6 addresses
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:8443", env = "QUORATE_LISTEN")]
    listen: SocketAddr,
    /// Address for `/healthz`, `/readyz` and `/metrics`, without TLS
    #[arg(long, value_name = "ADDRESS", default_value = "0.0.0.0:8080", env = "QUORATE_STATUS")]
    status: SocketAddr,
    /// Folder for cached votes, which are used while a registry does not answer [default: cache folder of the user]
    #[arg(long, value_name = "FOLDER", env = "QUORATE_KEEP")]
    keep: Option<PathBuf>,
    /// DNS name and port of the other replicas, to copy their cached votes
    #[arg(long, value_name = "HOST:PORT", env = "QUORATE_TWINS")]
    twins: Option<String>,
    /// Share cached votes and trusted roots in this namespace of the Kubernetes API, and refresh the images of all Pods
    #[arg(long, value_name = "NAMESPACE", env = "QUORATE_VOTE_STORE")]
    vote_store: Option<String>,
    /// Labels of the namespaces that the webhook checks, as in `kubectl --selector`. Other namespaces raise no alert
    #[arg(long, value_name = "SELECTOR", env = "QUORATE_NAMESPACE_SELECTOR")]
    namespace_selector: Option<String>,
    /// In the mode `enforce`, only warn about Deployments and other objects that create Pods
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_REFUSE_ONLY_PODS")]
    refuse_only_pods: bool,
}

/// Print the Kubernetes objects of the webhook as YAML
///
/// They contain no secrets and stay the same, so you can keep them in git. If the cluster file refuses images nowhere,
/// Kubernetes ignores a webhook that does not answer. Print the objects again before you change that.
///
/// The webhook gets `--ca-file`, `--plain-http`, `--tls` and `--token-realm` as given here. Its registry login is the Secret
/// `quorate-registry`.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate webhook manifests --image ghcr.io/acme/quorate@sha256:… \\
      --policy quorate.toml --cluster cluster.toml \\
      --authority webhook/ca.crt > quorate.yaml
  kubectl apply --server-side --force-conflicts -f quorate.yaml")]
struct WebhookManifestsArgs {
    /// Image of quorate, by digest
    #[arg(long, value_name = "IMAGE", value_parser = parse_image_name::<Reference>, env = "QUORATE_WEBHOOK_IMAGE")]
    image: Reference,
    /// Policy file, unless the cluster file has projects. The files that it names are included
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    /// Cluster file (TOML)
    #[arg(long, value_name = "FILE", env = "QUORATE_CLUSTER")]
    cluster: Option<PathBuf>,
    /// Sigstore trusted root, if the cluster does not use a Sigstore instance
    #[arg(long, value_name = "FILE", env = "QUORATE_TRUSTED_ROOT")]
    trusted_root: Option<PathBuf>,
    /// TUF repository from which the webhook downloads the trusted root
    #[arg(long, value_name = "URL", value_parser = parse_service_url, env = "QUORATE_TUF_URL", requires = "tuf_root")]
    tuf_url: Option<Url>,
    /// Initial root of the TUF repository (`root.json`)
    #[arg(long, value_name = "FILE", env = "QUORATE_TUF_ROOT", requires = "tuf_url")]
    tuf_root: Option<PathBuf>,
    /// Further repository from which the webhook reads votes. May be repeated
    #[arg(long, value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_VOTES_FROM")]
    votes_from: Vec<SeparatedList<Repository>>,
    /// Certificate authority of the webhook (PEM) [default: the cert-manager Certificate `quorate-webhook`]
    #[arg(long, value_name = "FILE", env = "QUORATE_AUTHORITY")]
    authority: Option<PathBuf>,
    /// Namespace of the webhook
    #[arg(long, value_name = "NAME", default_value = WEBHOOK_NAME, env = "QUORATE_NAMESPACE")]
    namespace: String,
    /// Further namespace without checks, such as `kube-flannel`. May be repeated
    #[arg(long, value_name = "NAMESPACE", env = "QUORATE_LEAVE_OUT", default_value = "kube-system")]
    leave_out: Vec<SeparatedList<String>>,
    /// Port of the webhook's Pods. In a private GKE cluster, the API server only reaches 443 and 10250
    #[arg(long, value_name = "PORT", default_value_t = DEFAULT_WEBHOOK_PORT, env = "QUORATE_WEBHOOK_PORT", value_parser = value_parser!(u16).range(1024..))]
    port: u16,
    /// Add a `CronJob` that runs `quorate monitor` every ten minutes
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_WITH_MONITOR")]
    monitor: bool,

    /// Repository that `--monitor` searches, if the policy only has a path with `/*`. May be repeated
    #[arg(long, value_name = "REPOSITORY", value_parser = list_parser(NAME_SEPARATORS, parse_image_name::<Repository>), env = "QUORATE_MONITOR_REPOSITORY", requires = "monitor")]
    repository: Vec<SeparatedList<Repository>>,
    /// Add a `CronJob` that checks the running Pods every ten minutes, and reports refused images as Events
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_WITH_AUDIT")]
    audit: bool,
    /// In the mode `enforce`, only warn about Deployments and other objects that create Pods
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_REFUSE_ONLY_PODS")]
    refuse_only_pods: bool,
}

/// Create the certificate of the webhook
///
/// Creates a certificate authority that is valid for ten years, and a certificate that lasts as long. Run the command again
/// to renew the certificate. In its last year, the authority is renewed too, and the cluster needs the new `ca.crt`.
#[derive(Args)]
#[command(after_help = "\
Example:
  quorate webhook certificate webhook
  kubectl create secret tls quorate-webhook --namespace quorate \\
      --cert webhook/tls.crt --key webhook/tls.key \\
      --dry-run=client -o yaml | kubectl apply -f -")]
struct WebhookCertificateArgs {
    /// Folder for `ca.crt`, `ca.key`, `tls.crt` and `tls.key`
    #[arg(value_name = "FOLDER")]
    folder: PathBuf,
    /// Namespace of the webhook
    #[arg(long, value_name = "NAME", default_value = WEBHOOK_NAME, env = "QUORATE_NAMESPACE")]
    namespace: String,
}

impl CliCommand for WebhookArgs {
    const HELP: &[HelpPage] = &[
        HelpPage::new("webhook serve", &["policy", "cluster", "certificate", "certificate_key"])
            .with_policy(PolicyNeed::Webhook),
        HelpPage::new("webhook manifests", &["image", "policy", "cluster", "authority"])
            .hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("webhook certificate", &["folder"]).hide_options(&[NETWORK_OPTIONS]),
        HelpPage::new("webhook check", &["policy", "cluster"]).with_policy(PolicyNeed::Webhook),
    ];

    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        RunSettings { time_limit: None, shows_progress: false, ..defaults }
    }

    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        match &self.action {
            WebhookSubcommand::Serve(arguments) => arguments.run(session).await,
            WebhookSubcommand::Manifests(arguments) => arguments.run(session),
            WebhookSubcommand::Certificate(arguments) => arguments.run(session),
            WebhookSubcommand::Check(arguments) => Box::pin(arguments.run(session)).await,
        }
    }
}

impl WebhookCertificateArgs {
    fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let folder = certificate::CertificateFolder::new(&self.folder);
        let server_name = format!("{WEBHOOK_NAME}.{}.svc", self.namespace);
        let issued = folder.issue_certificate(&server_name)?;

        if let Some(end) = issued.previous_authority_expiry {
            let (verb, when) = if end < clock::now() { ("ended", "now") } else { ("ends", "before that") };
            session.warn(&format!(
                "the certificate authority of the webhook {verb} {end}, so `{}` is a new one; install the webhook again \
                 with this file as its authority {when}",
                format_path(&folder.file_path("ca.crt"))
            ));
        }

        Ok(CommandOutput::success(CertificateReport {
            folder: format_path(&self.folder),
            namespace: self.namespace.clone(),
            valid_until: issued.until,
            is_new_authority: issued.new_authority,
        }))
    }
}

impl WebhookManifestsArgs {
    fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        refuse_unused_options(session)?;
        check_votes_from(&flatten_lists(&self.votes_from))?;

        let cluster_file = read_cluster_file(self.cluster.as_deref())?;
        let options = SinglePolicyOptions {
            has_root: self.trusted_root.is_some() || self.tuf_url.is_some(),
            has_vote_repositories: !flatten_lists(&self.votes_from).is_empty(),
        };
        let has_projects = ProjectsFile::find(cluster_file.as_ref(), &options, session)?.is_some();
        if has_projects && self.monitor {
            return Err(Error::invalid_request("`--monitor` does not work with the projects of the cluster file").hint(
                "start `quorate monitor` for each project elsewhere. Then remove the option, and delete the CronJob \
                 `quorate-monitor`",
            ));
        }

        let WebhookInstallPlan { installation, warnings, cluster } =
            plan_webhook_install(WebhookInstallRequest {
                image: &self.image,
                policy: self.policy.as_deref().filter(|_| !has_projects),
                cluster: cluster_file.as_ref(),
                trusted_root: self.trusted_root.as_deref(),
                tuf: self.select_tuf_repository(session)?,
                votes_from: &flatten_lists(&self.votes_from),
                authority_file: self.authority.as_deref(),
                namespace: &self.namespace,
                excluded_namespaces: flatten_lists(&self.leave_out),
                port: self.port,
                has_monitor: self.monitor,
                monitored_repositories: &flatten_lists(&self.repository),
                has_audit: self.audit,
                refuses_only_pods: self.refuse_only_pods,
                ca_file: session.options.ca_file.as_deref(),
                plain_http_hosts: &session.plain_http_hosts(),
                tls_hosts: &flatten_lists(&session.options.tls),
                token_realms: &flatten_lists(&session.options.token_realm),
            })?;

        // The guides run `webhook check` first, and its way through must not end here.
        let refuses_loss = !is_variable_set(REFUSE_LOSS_VARIABLE) || is_switched_on(REFUSE_LOSS_VARIABLE);
        check_mode_is_stated(cluster.as_ref(), refuses_loss, session)?;

        for warning in warnings {
            session.warn(&warning);
        }
        if self.authority.is_none() {
            session.warn(&format!(
                "the API server cannot verify the webhook, unless cert-manager has a Certificate \
                 `{CERTIFICATE_SECRET_NAME}` in the namespace `{}`. Without cert-manager, add `--authority webhook/ca.crt`",
                self.namespace
            ));
        }
        Ok(CommandOutput::success(ManifestsReport(installation.kubernetes_objects())))
    }

    /// The URL of the TUF repository, and its first root. A variable may be for other commands, so it yields to
    /// `--trusted-root`.
    fn select_tuf_repository(&self, session: &CommandSession) -> Result<Option<(&Url, &Path)>, Error> {
        let (Some(url), Some(root)) = (&self.tuf_url, &self.tuf_root) else { return Ok(None) };
        if self.trusted_root.is_none() {
            require_secure_url(url, &session.plain_http_hosts())?;
            return Ok(Some((url, root)));
        }

        if std::env::var_os("QUORATE_TUF_URL").is_some() {
            return Ok(None);
        }
        Err(Error::invalid_request("`--tuf-url` and `--trusted-root` both name a trusted root")
            .hint("remove one of them, or the variable QUORATE_TRUSTED_ROOT"))
    }
}

/// Refuses options of every command that the installed webhook cannot have. Variables may be for other commands.
fn refuse_unused_options(session: &CommandSession) -> Result<(), Error> {
    let login_hint =
        "put the login into the Secret `quorate-registry`, from which the webhook reads its logins";
    let timeout_hint = "leave it out: the API server sets how long the webhook may take";

    for (option, is_given, variable, hint) in [
        ("--creds", !session.options.creds.is_empty(), "QUORATE_CREDS", login_hint),
        ("--creds-env", !session.options.creds_env.is_empty(), "QUORATE_CREDS_ENV", login_hint),
        ("--timeout", session.options.timeout.is_some(), "QUORATE_TIMEOUT", timeout_hint),
    ] {
        if is_given && std::env::var_os(variable).is_none() {
            return Err(
                Error::invalid_request(format!("`{option}` has no effect on the printed objects")).hint(hint)
            );
        }
    }
    Ok(())
}

impl WebhookServeArgs {
    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error> {
        let registry = session.registry_client(MAX_TIMEOUT_SECONDS)?;
        let read_settings = || self.read_settings(&registry, session);
        let settings = read_settings()?;

        let source =
            AdmissionRulesSource { read_settings: &read_settings, is_offline: self.rules.trust.offline };
        let request = WebhookServeRequest {
            registry: registry.clone(),
            certificate_files: ServerCertificateFiles {
                certificate: &self.certificate,
                key: &self.certificate_key,
            },
            review_address: self.listen,
            status_address: self.status,
            votes_folder: self.keep.as_deref(),
            replicas_address: self.twins.as_deref(),
            vote_store_namespace: self.vote_store.as_deref(),
            namespace_selector: self.namespace_selector.as_deref(),
            refuses_only_pods: self.refuse_only_pods,
        };

        serve_webhook(request, settings, source, session.printer, &session.interrupt).await?;
        Ok(CommandOutput::success(ServiceEndedReport(report::render_webhook_ended_json())))
    }

    fn read_settings(&self, registry: &Registry, session: &CommandSession) -> Result<WebhookSettings, Error> {
        let cluster_file = read_cluster_file(self.cluster.as_deref())?;
        Ok(WebhookSettings {
            policies: self.rules.read_webhook_policies(cluster_file.as_ref(), registry, session)?,
            trusted_root_digest: self.rules.trust.hash_trusted_root_file(),
        })
    }
}
