//! Starts real registries, each in its own process.

use std::fmt::Write as _;
use std::fs;
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use quorate_bed::{TlsAuthority, TokenService};
use serde_json::json;
use tempfile::TempDir;

use crate::clean_command;
use crate::peers::process::{ServerProcess, free_address};
use crate::peers::project::{OWNER, run_successfully};
use crate::peers::proxy;

/// The host name of a registry that is only reachable through a proxy.
const REGISTRY_NAME: &str = "registry.example";
/// The host name in the certificate of a registry on loopback.
const LOOPBACK: &str = "localhost";
pub const USER: &str = OWNER;
pub const PASSWORD: &str = "secret";
/// The password as `htpasswd -B` writes it.
const PASSWORD_HASH: &str = "$2y$05$hIiYYRJt2SkUmIJv/lOVJevbiJj3b2QkaE7AnWDQFh5xt2MdUFw66";

/// A registry that starts empty, and stops when it is dropped.
pub struct RealRegistry {
    host: String,
    folder: TempDir,
    /// Whether it has the referrers API.
    pub has_referrers_api: bool,
    /// The URL for `HTTPS_PROXY`, if the registry is only reachable through a proxy.
    pub proxy: Option<String>,
    /// Whether requests need authentication.
    pub requires_login: bool,
    _process: ServerProcess,
}

/// The transport and the authentication of a registry.
pub enum RegistryAccess<'a> {
    /// Anonymous access over plain HTTP.
    Open,
    /// Anonymous access over TLS, on loopback.
    Tls,
    /// Basic authentication over TLS, with a host name that only a proxy resolves.
    TlsPassword,
    /// Bearer tokens of this service, over plain HTTP.
    Token(&'a TokenService),
}

impl RealRegistry {
    /// The registry of the distribution project, 2.8 or 3, which has no referrers API.
    pub fn start_distribution(program: &Path, access: &RegistryAccess) -> Self {
        Self::start_distribution_with_driver(program, access, "inmemory: {}", "")
    }

    /// An open distribution registry that keeps all its state in the folder `storage`.
    pub fn start_distribution_in(program: &Path, storage: &Path) -> Self {
        let driver = format!("filesystem: {{rootdirectory: {}}}", storage.display());
        Self::start_distribution_with_driver(program, &RegistryAccess::Open, &driver, "")
    }

    /// Distribution in proxy mode: a pull-through cache for the registry at the host `origin`.
    pub fn start_distribution_as_cache(program: &Path, storage: &Path, origin: &str) -> Self {
        let driver = format!("filesystem: {{rootdirectory: {}}}", storage.display());
        let proxy = format!("proxy: {{remoteurl: 'http://{origin}'}}\n");
        Self::start_distribution_with_driver(program, &RegistryAccess::Open, &driver, &proxy)
    }

    fn start_distribution_with_driver(
        program: &Path,
        access: &RegistryAccess,
        driver: &str,
        further_config: &str,
    ) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let file = |name: &str, content: &str| {
            let path = folder.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, content).unwrap();
            path.display().to_string()
        };
        let mut config = format!(
            "version: 0.1\n\
             log: {{level: info, accesslog: {{disabled: true}}}}\n\
             storage: {{{driver}, delete: {{enabled: true}}}}\n\
             http:\n  addr: 127.0.0.1:0\n  secret: none\n"
        );
        match access {
            RegistryAccess::Open => {}
            RegistryAccess::Tls | RegistryAccess::TlsPassword => {
                let name = if matches!(access, RegistryAccess::Tls) { LOOPBACK } else { REGISTRY_NAME };
                let authority = TlsAuthority::generate(name);
                file("trusted/ca.crt", &authority.root_pem());
                let certificate = file("server.crt", &authority.certificate_pem());
                let key = file("server.key", &authority.key_pem());
                let _ = writeln!(config, "  tls: {{certificate: {certificate}, key: {key}}}");
            }
            RegistryAccess::Token(service) => {
                let (realm, name) = (service.url(), TokenService::NAME);
                let bundle = file("tokens.crt", &service.root_pem());
                let _ = write!(
                    config,
                    "auth:\n  token: {{realm: \"{realm}\", service: {name}, issuer: {name}, \
                     rootcertbundle: {bundle}}}\n"
                );
            }
        }
        if matches!(access, RegistryAccess::TlsPassword) {
            let users = file("htpasswd", &format!("{USER}:{PASSWORD_HASH}"));
            let _ = writeln!(config, "auth: {{htpasswd: {{realm: test, path: {users}}}}}");
        }
        let config = file("config.yml", &(config + further_config));
        let mut command = clean_command(program);
        command.args(["serve", &config]);
        let mut registry = Self::start_process(folder, &mut command, |log| {
            let address = log.split_once("listening on ")?.1.split_once('"')?.0;
            Some(address.trim_end_matches(", tls").to_owned())
        });
        registry.has_referrers_api = false;
        registry.requires_login = !matches!(access, RegistryAccess::Open | RegistryAccess::Tls);
        if matches!(access, RegistryAccess::Tls) {
            registry.host = registry.host.replace("127.0.0.1", LOOPBACK);
        }
        if matches!(access, RegistryAccess::TlsPassword) {
            let address = std::mem::replace(&mut registry.host, REGISTRY_NAME.to_owned());
            registry.proxy = Some(format!("http://{}", proxy::start_tls_proxy(address.parse().unwrap())));
        }
        registry
    }

    /// olareg, which has the referrers API.
    pub fn start_olareg(program: &Path) -> Self {
        // olareg does not log its port, so it cannot use port 0.
        let address = free_address();
        let mut command = clean_command(program);
        command.args(["serve", "--store-type", "mem", "--api-delete", "--addr", "127.0.0.1", "--port"]);
        command.arg(address.port().to_string());
        Self::start_process(tempfile::tempdir().unwrap(), &mut command, |_| {
            TcpStream::connect(address).ok().map(|_| address.to_string())
        })
    }

    /// zot, which has the referrers API.
    pub fn start_zot(program: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let address = free_address();
        let config = json!({
            "storage": { "rootDirectory": folder.path().join("storage") },
            "http": { "address": "127.0.0.1", "port": address.port().to_string() },
            "log": { "level": "warn" },
        });
        let config_file = folder.path().join("config.json");
        fs::write(&config_file, config.to_string()).unwrap();

        let mut command = clean_command(program);
        command.arg("serve").arg(config_file);
        Self::start_process(folder, &mut command, |_| {
            TcpStream::connect(address).ok().map(|_| address.to_string())
        })
    }

    /// Gitea's registry, which has no referrers API. Only its one user, the administrator, may push.
    pub fn start_gitea(program: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let address = free_address();
        // Gitea hashes the password for each login, by default with 50,000 rounds.
        let settings = format!(
            "RUN_MODE = prod\n\
             I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true\n\
             [server]\nHTTP_ADDR = 127.0.0.1\nHTTP_PORT = {}\nROOT_URL = http://{address}/\n\
             OFFLINE_MODE = true\nDISABLE_SSH = true\nLFS_START_SERVER = true\n\
             [database]\nDB_TYPE = sqlite3\nSQLITE_JOURNAL_MODE = WAL\nSQLITE_TIMEOUT = 60000\n\
             [security]\nINSTALL_LOCK = true\nMIN_PASSWORD_LENGTH = 6\nPASSWORD_HASH_ALGO = pbkdf2$1000$32\n\
             [indexer]\nISSUE_INDEXER_TYPE = db\n\
             [actions]\nDEFAULT_ACTIONS_URL = self\n\
             [cron.update_checker]\nENABLED = false\n",
            address.port()
        );
        fs::write(folder.path().join("app.ini"), settings).unwrap();
        let gitea = |arguments: &[&str]| {
            let mut command = clean_command(program);
            command.env("HOME", folder.path()).arg("--work-path").arg(folder.path());
            command.arg("--config").arg(folder.path().join("app.ini")).args(arguments);
            command
        };
        run_successfully(&mut gitea(&["migrate"]));
        let user = ["admin", "user", "create", "--username", USER, "--password", PASSWORD];
        let more = ["--admin", "--email", "ci@registry.example", "--must-change-password=false"];
        run_successfully(&mut gitea(&[&user[..], &more].concat()));
        let mut command = gitea(&["web"]);
        let mut registry = Self::start_process(folder, &mut command, |_| {
            TcpStream::connect(address).ok().map(|_| address.to_string())
        });
        registry.has_referrers_api = false;
        registry.requires_login = true;
        registry
    }

    /// Starts the program, and waits until `host` returns its address. `host` gets the log of the program.
    fn start_process(folder: TempDir, command: &mut Command, host: impl Fn(&str) -> Option<String>) -> Self {
        let (process, host) = ServerProcess::start(command, &folder.path().join("log"), host);
        Self { host, folder, has_referrers_api: true, proxy: None, requires_login: false, _process: process }
    }

    /// The host in image references, such as `127.0.0.1:PORT`.
    pub fn host(&self) -> &str {
        &self.host
    }

    /// The content of Docker's `config.json`. It has a login if the registry requires one.
    pub fn auth_json(&self) -> String {
        self.auth_json_with_password(PASSWORD)
    }

    /// Like [`Self::auth_json`], with another password.
    pub fn auth_json_with_password(&self, password: &str) -> String {
        let auth = json!({"auth": STANDARD.encode(format!("{USER}:{password}"))});
        json!({"auths": if self.requires_login { json!({&self.host: auth}) } else { json!({}) }}).to_string()
    }

    /// The value of the `Authorization` header, if the registry requires a login.
    pub fn authorization(&self) -> Option<String> {
        self.requires_login.then(|| format!("Basic {}", STANDARD.encode(format!("{USER}:{PASSWORD}"))))
    }

    /// The folder with the authority's certificate `ca.crt`, if the registry uses TLS.
    pub fn ca_folder(&self) -> Option<PathBuf> {
        Some(self.folder.path().join("trusted")).filter(|folder| folder.exists())
    }
}

/// A token service that accepts [`USER`] with [`PASSWORD`].
pub fn start_token_service() -> TokenService {
    TokenService::start(USER, PASSWORD)
}
