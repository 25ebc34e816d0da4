//! Collects the files and arguments with which a cluster runs the webhook.

use std::collections::BTreeMap;
use std::path::Path;

use super::certificate::end_of;
use super::read_file;
use crate::cluster::Cluster;
use crate::cluster::install::Install;
use crate::error::Error;
use crate::files;
use crate::oci::{Reference, Target};
use crate::registry::{Options, Registry};

/// The default port of the webhook's Pods.
pub(crate) const DEFAULT_PORT: u16 = 8443;
/// The size limit of a `ConfigMap`, in bytes.
const MAX_CONFIG_MAP_BYTES: usize = 1 << 20;

/// The options of `webhook manifests`.
pub(crate) struct InstallRequest<'a> {
    pub(crate) image: &'a Reference,
    pub(crate) policy: &'a Path,
    pub(crate) cluster: Option<&'a Path>,
    pub(crate) trusted_root: Option<&'a Path>,
    /// The certificate of the webhook's own authority.
    pub(crate) authority: Option<&'a Path>,
    pub(crate) namespace: &'a str,
    /// The namespaces without checks.
    pub(crate) left_out: Vec<String>,
    pub(crate) port: u16,
    pub(crate) has_monitor: bool,
    /// Further certificate authorities of registries.
    pub(crate) ca_file: Option<&'a Path>,
    pub(crate) plain_http: &'a [String],
    pub(crate) tls: &'a [String],
    pub(crate) token_realm: &'a [String],
}

/// Reads the files of a request, and returns the settings of the installation.
pub(crate) fn plan_install(request: InstallRequest<'_>) -> Result<Install, Error> {
    request.check_names()?;
    let mut config_map = ConfigMapFiles::default();
    let policy = files::policy_and(request.policy, |path, bytes| {
        config_map.0.insert(path.to_owned(), bytes.to_vec());
    })?;
    let cluster = request.cluster.map(|path| files::cluster(path, &policy)).transpose()?;
    let policy_option = config_map.add_option("--policy", "quorate.toml", Some(request.policy))?;
    let cluster_option = config_map.add_option("--cluster", "cluster.toml", request.cluster)?;
    let mut shared = config_map.add_option("--trusted-root", "trusted_root.json", request.trusted_root)?;
    shared.extend(request.registry_options(&mut config_map)?);
    config_map.check_size()?;

    let serve = vec!["webhook".to_owned(), "serve".to_owned()];
    let arguments = [serve, policy_option.clone(), cluster_option, shared.clone(), request.server_options()?];
    let state = vec!["--state".to_owned(), format!("{}/state.json", Install::STATE)];
    let monitor = [vec!["monitor".to_owned()], policy_option, shared, state];
    Ok(Install {
        image: request.image.clone(),
        namespace: request.namespace.to_owned(),
        files: config_map.0,
        arguments: arguments.concat(),
        authority: request.authority.map(read_authority).transpose()?,
        left_out: request.left_out,
        fails_closed: cluster.as_ref().is_some_and(Cluster::refuses),
        monitor: request.has_monitor.then(|| monitor.concat()),
        port: request.port,
    })
}

impl InstallRequest<'_> {
    /// Checks the names of the namespaces and of the image.
    fn check_names(&self) -> Result<(), Error> {
        let is_plain = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        let mut namespaces = self.left_out.iter().map(String::as_str).chain([self.namespace]);
        if let Some(name) = namespaces.find(|name| !name.bytes().all(is_plain)) {
            return Err(Error::request(format!("`{name}` is not the name of a namespace"))
                .hint("write each name in full, with lower-case letters, digits and `-`"));
        }
        if !matches!(self.image.target, Target::Digest(_)) {
            return Err(Error::request(format!(
                "`--image` needs a digest, because tags can move: `{}`",
                self.image
            ))
            .hint("`quorate resolve IMAGE` prints the digest"));
        }
        Ok(())
    }

    /// The options for connections to registries.
    fn registry_options(&self, config_map: &mut ConfigMapFiles) -> Result<Vec<String>, Error> {
        if let Some(path) = self.ca_file {
            refuse_private_key(path)?;
            // The webhook does the same check at startup.
            let options = Options { ca_file: Some(path.to_owned()), ..Options::default() };
            Registry::new(options).map_err(|error| {
                Error::request(format!("`{}` has no certificate that the webhook can use", path.display()))
                    .because(error)
            })?;
        }
        let mut options = config_map.add_option("--ca-file", Install::CA_FILE, self.ca_file)?;
        for (option, hosts) in
            [("--plain-http", self.plain_http), ("--tls", self.tls), ("--token-realm", self.token_realm)]
        {
            options.extend(hosts.iter().flat_map(|host| [option.to_owned(), host.clone()]));
        }
        Ok(options)
    }

    /// The options that only `webhook serve` has.
    fn server_options(&self) -> Result<Vec<String>, Error> {
        if self.port == Install::STATUS_PORT {
            return Err(Error::request(format!("the webhook needs the port {} for its status", self.port))
                .hint("give `--port` another one, such as 10250"));
        }
        let mut options = vec![
            ("--certificate", "/etc/quorate-certificate/tls.crt".to_owned()),
            ("--certificate-key", "/etc/quorate-certificate/tls.key".to_owned()),
            ("--keep", Install::HEARD.to_owned()),
            ("--twins", format!("{}.{}.svc:{}", Install::TWINS, self.namespace, self.port)),
        ];
        if self.port != DEFAULT_PORT {
            options.push(("--listen", format!("[::]:{}", self.port)));
        }
        Ok(options.into_iter().flat_map(|(option, value)| [option.to_owned(), value]).collect())
    }
}

/// The contents of the webhook's `ConfigMap`, by path.
#[derive(Default)]
struct ConfigMapFiles(BTreeMap<String, Vec<u8>>);

impl ConfigMapFiles {
    /// Adds the file at `path` as `name`, and returns `option` with the path of the file in a Pod.
    fn add_option(&mut self, option: &str, name: &str, path: Option<&Path>) -> Result<Vec<String>, Error> {
        let Some(path) = path else { return Ok(Vec::new()) };
        let bytes = read_file(path)?;
        if self.0.get(name).is_some_and(|other| *other != bytes) {
            let message =
                format!("the policy names a file `{name}`, which differs from `{}`", path.display());
            return Err(Error::request(message).hint("rename the file that the policy names"));
        }
        self.0.insert(name.to_owned(), bytes);
        Ok(vec![option.to_owned(), format!("{}/{name}", Install::FOLDER)])
    }

    fn check_size(&self) -> Result<(), Error> {
        if self.0.values().map(Vec::len).sum::<usize>() > MAX_CONFIG_MAP_BYTES {
            return Err(Error::request("the files are larger than a ConfigMap may be: 1 MiB")
                .hint("give `--ca-file` only the certificates of your registries"));
        }
        Ok(())
    }
}

/// Reads the certificate of the webhook's own authority.
fn read_authority(path: &Path) -> Result<String, Error> {
    refuse_private_key(path)?;
    let text = String::from_utf8(read_file(path)?).unwrap_or_default();
    if end_of(text.as_bytes()).is_none() {
        return Err(Error::request(format!("`{}` is not a certificate", path.display()))
            .hint("use the `ca.crt` of `quorate webhook certificate`"));
    }
    Ok(text)
}

/// Refuses a file with a private key: everyone who can read the objects could read it.
fn refuse_private_key(path: &Path) -> Result<(), Error> {
    if String::from_utf8_lossy(&read_file(path)?).contains("PRIVATE KEY") {
        return Err(Error::request(format!("`{}` is not a certificate, but a private key", path.display()))
            .hint("give a file that only has certificates, such as `ca.crt`"));
    }
    Ok(())
}
