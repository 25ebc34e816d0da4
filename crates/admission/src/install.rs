//! Collects the files and arguments with which a cluster runs the webhook.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_clients::kubernetes::check_namespace_name;
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_clients::sigstore::trust::check_initial_tuf_root;
use quorate_cluster::install::{WebhookInstallation, list_unchecked_namespaces};
use quorate_cluster::{ClusterSettings, EnforcementMode, ImageCoverage, find_image_coverage};
use quorate_system::{clock, files};
use quorate_types::encoding::decode_text;
use quorate_types::error::Error;
use quorate_types::oci::{Reference, Repository, TagOrDigest};
use quorate_verify::monitor::repositories::require_searchable_rules;
use quorate_verify::policy::advice::list_load_warnings;
use url::Url;

use super::certificate::certificate_expiry;
use super::policies::{ClusterFile, ClusterPolicies, PolicySettings, ProjectReader, check_local_roots};
use super::read_option_file;

/// The default port of the webhook's Pods.
pub const DEFAULT_WEBHOOK_PORT: u16 = 8443;
/// The name of the file of `--tuf-root` in the `ConfigMap`.
const TUF_ROOT_FILE: &str = "tuf_root.json";
/// The size limit of a `ConfigMap`, in bytes.
const MAX_CONFIG_MAP_BYTES: usize = 1 << 20;

/// The options of `webhook manifests`.
pub struct WebhookInstallRequest<'a> {
    pub image: &'a Reference,
    /// `None` for a cluster file with projects.
    pub policy: Option<&'a Path>,
    pub cluster: Option<&'a ClusterFile>,
    pub trusted_root: Option<&'a Path>,
    /// The URL of a TUF repository, and its first root.
    pub tuf: Option<(&'a Url, &'a Path)>,
    /// Further repositories with votes.
    pub votes_from: &'a [Repository],
    /// The certificate of the webhook's own authority.
    pub authority_file: Option<&'a Path>,
    pub namespace: &'a str,
    /// The namespaces without checks.
    pub excluded_namespaces: Vec<String>,
    pub port: u16,
    pub has_monitor: bool,
    /// The repositories that the monitor searches for rules with `/*`.
    pub monitored_repositories: &'a [Repository],
    pub has_audit: bool,
    pub refuses_only_pods: bool,
    /// Further certificate authorities of registries.
    pub ca_file: Option<&'a Path>,
    pub plain_http_hosts: &'a [String],
    pub tls_hosts: &'a [String],
    pub token_realms: &'a [String],
}

/// An installation, and the reasons why it may fail later.
pub struct WebhookInstallPlan {
    pub installation: WebhookInstallation,
    pub warnings: Vec<String>,
    pub cluster: Option<ClusterSettings>,
}

/// Reads the files of a request, and returns the settings of the installation.
pub fn plan_webhook_install(request: WebhookInstallRequest<'_>) -> Result<WebhookInstallPlan, Error> {
    request.check_names()?;

    let mut config_map = ConfigMapFiles::default();
    let (policies, mut warnings) = request.read_policies(&mut config_map)?;
    let cluster = policies.others().cluster.as_ref();
    let common_options =
        [request.vote_options(&mut config_map)?, request.registry_options(&mut config_map)?].concat();
    let cluster_option = config_map.add_cluster_option(request.cluster)?;
    config_map.check_size()?;
    check_local_roots(&policies, request.cluster, request.trusted_root)?;
    if let Some(((url, _), root)) = request.tuf.zip(config_map.0.get(TUF_ROOT_FILE)) {
        check_initial_tuf_root(url.as_str(), root)?;
    }

    let webhook = [
        to_strings(["webhook", "serve"]),
        common_options.clone(),
        cluster_option.clone(),
        request.server_options()?,
    ];

    let state_file = format!("{}/state.json", WebhookInstallation::MONITOR_FOLDER);
    let repositories = request
        .monitored_repositories
        .iter()
        .flat_map(|name| to_strings(["--repository", &name.to_string()]));
    let monitor = [
        to_strings(["monitor"]),
        common_options.clone(),
        to_strings(["--state", &state_file]),
        repositories.collect(),
    ];

    let unchecked_namespaces =
        list_unchecked_namespaces(request.namespace, &request.excluded_namespaces).join(",");
    let audit = [
        to_strings(["audit"]),
        common_options,
        cluster_option,
        to_strings(["--events", "--leave-out", &unchecked_namespaces]),
    ];

    let installation = WebhookInstallation {
        image: request.image.clone(),
        namespace: request.namespace.to_owned(),
        files: config_map.0,
        ca_bundle: request.authority_file.map(read_authority_certificate).transpose()?,
        excluded_namespaces: request.excluded_namespaces,
        fails_closed: cluster.is_some_and(ClusterSettings::enforces_any_namespace),
        port: request.port,
        webhook_arguments: webhook.concat(),
        monitor_arguments: request.has_monitor.then(|| monitor.concat()),
        audit_arguments: request.has_audit.then(|| audit.concat()),
    };

    warnings.extend(describe_refusal_by_nodes(request.image, policies.select(&request.image.repository)));
    if request.has_monitor
        && let Err(error) =
            require_searchable_rules(&policies.others().policy, request.monitored_repositories)
    {
        warnings.push(format!("{error}: {}", error.hint_text().unwrap_or_default()));
    }

    Ok(WebhookInstallPlan { installation, warnings, cluster: cluster.cloned() })
}

/// The warning that new nodes would not pull the image of the webhook.
fn describe_refusal_by_nodes(image: &Reference, settings: &PolicySettings) -> Option<String> {
    let (policy, cluster) = (&settings.policy, settings.cluster.as_ref()?);
    let Reference { repository, target: TagOrDigest::Digest(digest) } = image else { return None };
    let coverage = find_image_coverage(policy, Some(cluster), repository, Some(*digest), clock::now());
    if cluster.mode_on_nodes() != EnforcementMode::Enforce || !matches!(coverage, ImageCoverage::Uncovered) {
        return None;
    }

    Some(format!(
        "nodes refuse the image of the webhook, because it has no rule and no exemption. A new node cannot run the \
         webhook. Add `[[exempt]]` with `repository = \"{repository}\"` to the cluster file"
    ))
}

fn to_strings<const N: usize>(words: [&str; N]) -> Vec<String> {
    words.map(str::to_owned).into()
}

impl WebhookInstallRequest<'_> {
    /// Checks the names of the namespaces and of the image.
    fn check_names(&self) -> Result<(), Error> {
        // An empty name comes from a variable that was not set.
        let excluded = self.excluded_namespaces.iter().map(String::as_str).filter(|name| !name.is_empty());
        excluded.chain([self.namespace]).try_for_each(check_namespace_name)?;

        if !matches!(self.image.target, TagOrDigest::Digest(_)) {
            return Err(Error::invalid_request(format!(
                "`--image` needs a digest, because tags can move: `{}`",
                self.image
            ))
            .hint("`quorate resolve IMAGE` prints the digest"));
        }
        Ok(())
    }

    /// Adds the policies with their files to the `ConfigMap`. Returns them, and their warnings.
    fn read_policies(
        &self,
        config_map: &mut ConfigMapFiles,
    ) -> Result<(ClusterPolicies, Vec<String>), Error> {
        if let Some(file) = self.cluster
            && let Some(cluster) = &file.parse_projects()?
        {
            let reader = ProjectReader { cluster, default_root: None, plain_http: self.plain_http_hosts };
            let (policies, files) = reader.read_all(|path| file.read_beside(path))?;
            config_map.0.extend(files);
            let warnings = policies.values().flat_map(PolicySettings::list_project_warnings).collect();
            return Ok((policies, warnings));
        }

        let path = self.policy.ok_or_else(|| {
            Error::invalid_request("the webhook needs a policy")
                .hint("add `--policy quorate.toml`, or name a cluster file with `[[project]]` in `--cluster`")
        })?;
        let files::PolicyWithFiles { policy, named_files, .. } = files::read_policy_with_files(path)?;
        config_map.0.extend(named_files);
        let cluster = self.cluster.map(|file| file.parse_for(&policy)).transpose()?;

        let warnings = Vec::from_iter(list_load_warnings(&policy));
        let settings = PolicySettings { policy, cluster, trust_sources: Vec::new(), votes_from: Vec::new() };
        Ok((settings.into(), warnings))
    }

    /// The options for finding and judging votes.
    fn vote_options(&self, config_map: &mut ConfigMapFiles) -> Result<Vec<String>, Error> {
        let mut options = config_map.add_file_option("--policy", "quorate.toml", self.policy)?;
        options.extend(config_map.add_file_option(
            "--trusted-root",
            "trusted_root.json",
            self.trusted_root,
        )?);

        if let Some((url, root)) = self.tuf {
            options.extend(to_strings(["--tuf-url", url.as_str()]));
            options.extend(config_map.add_file_option("--tuf-root", TUF_ROOT_FILE, Some(root))?);
        }

        for repository in self.votes_from {
            options.extend(to_strings(["--votes-from", &repository.to_string()]));
        }
        Ok(options)
    }

    /// The options for connections to registries.
    fn registry_options(&self, config_map: &mut ConfigMapFiles) -> Result<Vec<String>, Error> {
        if let Some(path) = self.ca_file {
            refuse_private_key(path)?;
            // The webhook does the same check at startup.
            let options =
                RegistryClientOptions { ca_file: Some(path.to_owned()), ..RegistryClientOptions::default() };
            Registry::new(options).map_err(|error| {
                Error::invalid_request(format!(
                    "`{}` has no certificate that the webhook can use",
                    path.display()
                ))
                .caused_by(error)
            })?;
        }

        let mut options =
            config_map.add_file_option("--ca-file", WebhookInstallation::CA_FILE, self.ca_file)?;
        for (option, hosts) in [
            ("--plain-http", self.plain_http_hosts),
            ("--tls", self.tls_hosts),
            ("--token-realm", self.token_realms),
        ] {
            options.extend(hosts.iter().flat_map(|host| [option.to_owned(), host.clone()]));
        }
        Ok(options)
    }

    /// The options that only `webhook serve` has.
    fn server_options(&self) -> Result<Vec<String>, Error> {
        if self.port == WebhookInstallation::STATUS_PORT {
            return Err(Error::invalid_request(format!(
                "the webhook needs the port {} for its status",
                self.port
            ))
            .hint("give `--port` another one, such as 10250"));
        }

        let mut options = vec![
            ("--certificate", format!("{}/tls.crt", WebhookInstallation::CERTIFICATE_FOLDER)),
            ("--certificate-key", format!("{}/tls.key", WebhookInstallation::CERTIFICATE_FOLDER)),
            ("--keep", WebhookInstallation::VOTES_FOLDER.to_owned()),
            ("--vote-store", self.namespace.to_owned()),
        ];
        if self.port != DEFAULT_WEBHOOK_PORT {
            options.push(("--listen", format!("[::]:{}", self.port)));
        }

        let mut arguments: Vec<String> =
            options.into_iter().flat_map(|(option, value)| [option.to_owned(), value]).collect();
        if self.refuses_only_pods {
            arguments.push("--refuse-only-pods".to_owned());
        }
        Ok(arguments)
    }
}

/// The contents of the webhook's `ConfigMap`, by path.
#[derive(Default)]
struct ConfigMapFiles(BTreeMap<String, Vec<u8>>);

impl ConfigMapFiles {
    /// Adds the file at `path` as `name`, and returns `option` with the path of the file in a Pod.
    fn add_file_option(
        &mut self,
        option: &str,
        name: &str,
        path: Option<&Path>,
    ) -> Result<Vec<String>, Error> {
        let Some(path) = path else { return Ok(Vec::new()) };
        self.add_content(option, name, path, read_option_file(path)?)
    }

    fn add_cluster_option(&mut self, file: Option<&ClusterFile>) -> Result<Vec<String>, Error> {
        let Some(ClusterFile { path, text, .. }) = file else { return Ok(Vec::new()) };
        self.add_content("--cluster", "cluster.toml", path, text.clone().into_bytes())
    }

    fn add_content(
        &mut self,
        option: &str,
        name: &str,
        path: &Path,
        bytes: Vec<u8>,
    ) -> Result<Vec<String>, Error> {
        if self.0.get(name).is_some_and(|other| *other != bytes) {
            let message =
                format!("the policy names a file `{name}`, which differs from `{}`", path.display());
            return Err(Error::invalid_request(message).hint("rename the file that the policy names"));
        }

        self.0.insert(name.to_owned(), bytes);
        Ok(vec![option.to_owned(), format!("{}/{name}", WebhookInstallation::SETTINGS_FOLDER)])
    }

    fn check_size(&self) -> Result<(), Error> {
        if self.0.values().map(Vec::len).sum::<usize>() > MAX_CONFIG_MAP_BYTES {
            return Err(Error::invalid_request("the files are larger than a ConfigMap may be: 1 MiB")
                .hint("give `--ca-file` only the certificates of your registries"));
        }
        Ok(())
    }
}

/// Reads the certificate of the webhook's own authority.
fn read_authority_certificate(path: &Path) -> Result<String, Error> {
    refuse_private_key(path)?;
    let text = decode_text(&read_option_file(path)?).into_intact().map_err(|error| {
        Error::invalid_request(format!("`{}` is not a certificate in PEM", path.display())).caused_by(error)
    })?;
    if certificate_expiry(text.as_bytes()).is_none() {
        return Err(Error::invalid_request(format!("`{}` is not a certificate", path.display()))
            .hint("use the `ca.crt` of `quorate webhook certificate`"));
    }
    Ok(text)
}

/// Refuses a file with a private key: everyone who can read the objects could read it.
fn refuse_private_key(path: &Path) -> Result<(), Error> {
    // A key that PowerShell's `>>` has appended to UTF-8 has a NUL after each character.
    let text = decode_text(&read_option_file(path)?).into_lossy().replace('\0', "");
    if text.contains("PRIVATE KEY") {
        return Err(Error::invalid_request(format!(
            "`{}` is not a certificate, but a private key",
            path.display()
        ))
        .hint("give a file that only has certificates, such as `ca.crt`"));
    }
    Ok(())
}
