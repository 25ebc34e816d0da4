//! Selects a cluster and a user from kubeconfig files, by the rules of `kubectl`.
//!
//! The types contain credentials, so they do not implement `Debug`.

use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::text::to_printable_line;

use crate::document::{DocumentError, DocumentNode};
use crate::yaml_reader::parse_kubeconfig_yaml;

/// Fields of a user that would change the identity, and that only `kubectl` supports.
const UNSUPPORTED_USER_FIELDS: [&str; 3] = ["as", "username", "auth-provider"];

/// The text of one kubeconfig file.
pub struct KubeconfigFile {
    /// The path of the file. Relative paths in the file start in its folder.
    pub path: PathBuf,
    /// YAML or JSON.
    pub text: String,
}

/// The cluster and the user of one context.
pub struct KubeContext {
    /// The name of the context.
    pub name: String,
    /// The API server.
    pub cluster: KubeCluster,
    /// The credentials.
    pub user: KubeUser,
}

/// An entry of `clusters`.
pub struct KubeCluster {
    /// The URL of the API server.
    pub server: String,
    /// The certificate authorities of the server.
    pub certificate_authorities: Option<PemSource>,
    /// The name in the certificate of the server, if it is not the host of `server`.
    pub server_name: Option<String>,
    /// Whether any certificate of the server is accepted.
    pub skips_tls_verification: bool,
    /// The URL of a proxy, which replaces the proxy of the environment.
    pub proxy: Option<String>,
}

/// An entry of `users`.
#[derive(Default)]
pub struct KubeUser {
    /// The certificate of the client, and its key.
    pub certificate_and_key: Option<(PemSource, PemSource)>,
    /// A bearer token.
    pub token: Option<String>,
    /// A file with a bearer token. It has priority over `token`.
    pub token_file: Option<PathBuf>,
    /// A program that prints credentials. `None` if the user has other credentials.
    pub exec_plugin: Option<ExecPlugin>,
}

/// Certificates or a key.
#[derive(PartialEq, Eq)]
pub enum PemSource {
    /// The content.
    Data(Vec<u8>),
    /// The path of a file.
    File(PathBuf),
}

/// A program that prints an `ExecCredential`.
pub struct ExecPlugin {
    /// A path, or a name to search for in `PATH`.
    pub program: PathBuf,
    /// The arguments of the program.
    pub arguments: Vec<String>,
    /// Additional environment variables.
    pub variables: Vec<(String, String)>,
    /// The version of `ExecCredential` that the program reads and prints.
    pub api_version: String,
    /// Whether the program needs the address and the authorities of the cluster.
    pub needs_cluster_info: bool,
    /// How to install the program.
    pub install_hint: Option<String>,
}

/// Why kubeconfig files give no login. The messages contain no credentials.
#[derive(Debug, thiserror::Error)]
pub enum KubeconfigError {
    /// A file is not YAML or JSON.
    #[error("`{}` is not a kubeconfig file", .0.display())]
    Malformed(PathBuf, #[source] DocumentError),
    /// No context is selected.
    #[error("the kubeconfig has no `current-context`")]
    NoCurrentContext,
    /// A context, cluster or user is not defined.
    #[error("the kubeconfig has no {kind} `{}`", to_printable_line(.name))]
    NoEntry {
        /// `context`, `cluster` or `user`.
        kind: &'static str,
        /// The name of the entry.
        name: String,
    },
    /// A required field is missing.
    #[error("the kubeconfig has no `{0}` for this context")]
    NoField(&'static str),
    /// A field is not base64.
    #[error("`{0}-data` in the kubeconfig is not base64")]
    NotBase64(&'static str),
    /// The user has a field that only `kubectl` supports.
    #[error("the user in the kubeconfig has `{0}`, which is not supported")]
    Unsupported(&'static str),
}

/// Finds the context with this name, or the current context. If several files define a name, the first file applies.
///
/// # Errors
/// See [`KubeconfigError`].
pub fn select_context(files: &[KubeconfigFile], name: Option<&str>) -> Result<KubeContext, KubeconfigError> {
    let mut documents = Vec::new();
    for KubeconfigFile { path, text } in files {
        let parsed =
            parse_kubeconfig_yaml(text).map_err(|error| KubeconfigError::Malformed(path.clone(), error))?;
        if let Some(document) = parsed.into_iter().next() {
            documents.push((document, path.parent().unwrap_or(path)));
        }
    }

    let roots: Vec<KubeconfigObject<'_>> =
        documents.iter().map(|(node, folder)| KubeconfigObject { node, folder }).collect();
    let find = |kind: &'static str, name: &str| {
        let found = roots.iter().find_map(|root| root.find_named(kind, name));
        found.ok_or_else(|| KubeconfigError::NoEntry { kind, name: name.to_owned() })
    };

    let current = || roots.iter().find_map(|root| root.text_field("current-context"));
    let name = name.or_else(current).ok_or(KubeconfigError::NoCurrentContext)?;
    let context = find("context", name)?;
    let cluster = find("cluster", context.require_field("cluster")?)?.to_cluster()?;
    let user = context.text_field("user").map(|name| find("user", name)?.to_user()).transpose()?;
    Ok(KubeContext { name: name.to_owned(), cluster, user: user.unwrap_or_default() })
}

/// An object in a kubeconfig file, and the folder of that file.
#[derive(Clone, Copy)]
struct KubeconfigObject<'a> {
    node: &'a DocumentNode,
    folder: &'a Path,
}

impl<'a> KubeconfigObject<'a> {
    /// The context, cluster or user with this name.
    fn find_named(self, kind: &str, name: &str) -> Option<Self> {
        let named = self.items(&format!("{kind}s")).find(|item| item.text_field("name") == Some(name))?;
        Some(named.child(kind))
    }

    fn child(self, key: &str) -> Self {
        Self { node: self.node.get(key), ..self }
    }

    fn items(self, key: &str) -> impl Iterator<Item = Self> + use<'a> {
        self.node.get(key).as_list().unwrap_or_default().iter().map(move |node| Self { node, ..self })
    }

    /// The text of a field. An empty field counts as absent.
    fn text_field(self, key: &str) -> Option<&'a str> {
        self.node.get(key).as_text().filter(|text| !text.is_empty())
    }

    fn string_field(self, key: &str) -> Option<String> {
        self.text_field(key).map(str::to_owned)
    }

    fn require_field(self, key: &'static str) -> Result<&'a str, KubeconfigError> {
        self.text_field(key).ok_or(KubeconfigError::NoField(key))
    }

    fn is_true(self, key: &str) -> bool {
        self.text_field(key).is_some_and(|text| ["true", "yes", "on"].contains(&&*text.to_ascii_lowercase()))
    }

    fn path_field(self, key: &str) -> Option<PathBuf> {
        self.text_field(key).map(|path| self.folder.join(path))
    }

    /// The content of the field `KEY-data`, or else the file in the field `KEY`.
    fn pem_field(self, key: &'static str) -> Result<Option<PemSource>, KubeconfigError> {
        let Some(data) = self.text_field(&format!("{key}-data")) else {
            return Ok(self.path_field(key).map(PemSource::File));
        };

        let data = STANDARD.decode(data.split_ascii_whitespace().collect::<String>());
        data.map(|data| Some(PemSource::Data(data))).map_err(|_| KubeconfigError::NotBase64(key))
    }

    fn to_cluster(self) -> Result<KubeCluster, KubeconfigError> {
        let server = self.require_field("server")?;
        Ok(KubeCluster {
            server: if server.contains("://") { server.to_owned() } else { format!("https://{server}") },
            certificate_authorities: self.pem_field("certificate-authority")?,
            server_name: self.string_field("tls-server-name"),
            skips_tls_verification: self.is_true("insecure-skip-tls-verify"),
            proxy: self.string_field("proxy-url"),
        })
    }

    fn to_user(self) -> Result<KubeUser, KubeconfigError> {
        let is_set =
            |key: &&str| self.text_field(key).is_some() || matches!(self.node.get(key), DocumentNode::Map(_));
        if let Some(field) = UNSUPPORTED_USER_FIELDS.into_iter().find(is_set) {
            return Err(KubeconfigError::Unsupported(field));
        }

        let certificate = self.pem_field("client-certificate")?;
        let key = self.pem_field("client-key")?;
        if certificate.is_some() && key.is_none() {
            return Err(KubeconfigError::NoField("client-key"));
        }

        let certificate_and_key = certificate.zip(key);
        let token = self.string_field("token");
        let token_file = self.path_field("tokenFile");

        let needs_plugin =
            is_set(&"exec") && certificate_and_key.is_none() && token.is_none() && token_file.is_none();
        let exec_plugin = if needs_plugin { Some(self.child("exec").to_plugin()?) } else { None };
        Ok(KubeUser { certificate_and_key, token, token_file, exec_plugin })
    }

    fn to_plugin(self) -> Result<ExecPlugin, KubeconfigError> {
        let command = self.require_field("command")?;
        let to_variable =
            |item: Self| Some((item.string_field("name")?, item.string_field("value").unwrap_or_default()));

        Ok(ExecPlugin {
            program: if command.contains('/') { self.folder.join(command) } else { command.into() },
            arguments: self
                .items("args")
                .map(|item| item.node.as_text().unwrap_or_default().to_owned())
                .collect(),
            variables: self.items("env").filter_map(to_variable).collect(),
            api_version: self.require_field("apiVersion")?.to_owned(),
            needs_cluster_info: self.is_true("provideClusterInfo"),
            install_hint: self.string_field("installHint"),
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    const KUBECONFIG: &str = "\
kind: Config
current-context: shop
contexts:
- { name: shop, context: { cluster: one, user: admin } }
- { name: cloud, context: { cluster: one, user: plugin } }
- { name: anonymous, context: { cluster: one, user: '' } }
clusters:
- name: one
  cluster: { server: 'one.test:6443', certificate-authority: ca.crt, tls-server-name: kubernetes }
users:
- name: admin
  user: { client-certificate-data: YQ==, client-key: /keys/admin.key, exec: null }
- name: plugin
  user:
    exec:
      apiVersion: client.authentication.k8s.io/v1
      command: bin/login
      args: [get-token, '']
      env: [{ name: PROFILE, value: shop }]
";

    fn select_from_texts(texts: &[&str], name: Option<&str>) -> Result<KubeContext, String> {
        let file = |(number, text): (usize, &&str)| KubeconfigFile {
            path: format!("/{number}/config").into(),
            text: (*text).to_owned(),
        };
        let files: Vec<_> = texts.iter().enumerate().map(file).collect();
        select_context(&files, name).map_err(|error| error.to_string())
    }

    #[test]
    fn too_many_keys_or_values_are_refused() {
        let select = |more: String| {
            select_context(
                &[KubeconfigFile { path: "config".into(), text: format!("{more}\n{KUBECONFIG}") }],
                None,
            )
        };
        let keys = |count: usize| (0..count).map(|key| format!("k{key}: 1")).collect::<Vec<_>>().join("\n");
        let list = |count: usize| format!("list:{}", "\n- a".repeat(count));

        assert!(select(keys(150)).is_ok());
        assert!(select(list(10_000)).is_ok());
        assert!(matches!(select(keys(80_000)), Err(KubeconfigError::Malformed(..))));
        assert!(matches!(select(list(200_000)), Err(KubeconfigError::Malformed(..))));
    }

    #[test]
    fn a_context_selects_its_cluster_and_user() {
        let KubeContext { cluster, user, .. } = select_from_texts(&[KUBECONFIG], None).unwrap();
        assert_eq!(cluster.server, "https://one.test:6443");
        assert!(cluster.certificate_authorities == Some(PemSource::File("/0/ca.crt".into())));
        assert_eq!(
            (cluster.server_name.as_deref(), cluster.skips_tls_verification),
            (Some("kubernetes"), false)
        );
        let identity = (PemSource::Data(b"a".to_vec()), PemSource::File("/keys/admin.key".into()));
        assert!(user.certificate_and_key == Some(identity) && user.exec_plugin.is_none());

        let plugin = select_from_texts(&[KUBECONFIG], Some("cloud")).unwrap().user.exec_plugin.unwrap();
        assert_eq!(plugin.program, Path::new("/0/bin/login"));
        assert_eq!(plugin.arguments, ["get-token", ""]);
        assert_eq!(plugin.variables, [("PROFILE".to_owned(), "shop".to_owned())]);
        assert!(
            select_from_texts(&[KUBECONFIG], Some("anonymous")).unwrap().user.certificate_and_key.is_none()
        );
    }

    #[test]
    fn the_first_file_with_a_name_applies() {
        let first = "current-context: cloud\nusers: [{ name: plugin, user: { tokenFile: token } }]";
        let KubeContext { cluster, user, .. } = select_from_texts(&["", first, KUBECONFIG], None).unwrap();
        assert_eq!(user.token_file, Some("/1/token".into()));
        assert!(
            user.exec_plugin.is_none()
                && cluster.certificate_authorities == Some(PemSource::File("/2/ca.crt".into()))
        );
    }

    #[test]
    fn errors_name_the_cause() {
        for (from, to, cause) in [
            ("current-context: shop", "", "no `current-context`"),
            ("current-context: shop", "current-context: other", "no context `other`"),
            ("- name: admin", "- name: other", "no user `admin`"),
            ("server: 'one.test:6443',", "", "no `server`"),
            ("YQ==", "s-e-c-r-e-t", "`client-certificate-data` in the kubeconfig is not base64"),
            ("client-key:", "other:", "no `client-key`"),
            ("exec: null", "as: viewer", "has `as`, which is not supported"),
            ("exec: null", "auth-provider: { name: oidc }", "has `auth-provider`"),
            ("users:", "users: [", "`/0/config` is not a kubeconfig file"),
        ] {
            let error = select_from_texts(&[&KUBECONFIG.replace(from, to)], None).err().unwrap();
            assert!(error.contains(cause), "{to}: {error}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 200, failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn yaml_and_json_give_the_same_token(token in "[ -~]{1,40}") {
            let config = json!({
                "current-context": "a",
                "contexts": [{ "name": "a", "context": { "cluster": "b", "user": "c" } }],
                "clusters": [{ "name": "b", "cluster": { "server": "https://one.test" } }],
                "users": [{ "name": "c", "user": { "token": token } }],
            });
            for text in [config.to_string(), crate::yaml::to_yaml_documents(&[config])] {
                prop_assert_eq!(select_from_texts(&[&text], None).unwrap().user.token, Some(token.clone()));
            }
        }
    }
}
