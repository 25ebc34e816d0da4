//! User names, passwords and tokens for registries.
//!
//! Files of docker and podman are read when a registry first requires a login. A run that only uses public
//! registries starts no credential helper.
//!
//! A login without a host is only sent if the run uses one registry (invariant 26). For `monitor`, `audit`, nodes,
//! `anchor status` and `anchor renew`, all registries of the policy count, and so do a cluster's mirrors. The webhook
//! and its check refuse such a login if their settings have several registries. With projects, each command refuses it.

mod cache;
mod config_location;
mod file;
mod github_token;
pub mod program;
pub mod pull_login;
mod secret;
mod source;

use std::collections::BTreeMap;
use std::path::PathBuf;

pub(crate) use cache::LoginCache;
use config_location::AuthConfigLocation;
use program::HelperResults;
use quorate_types::oci::Repository;
pub use secret::{Login, Secret};
pub use source::CredentialSource;
pub(crate) use source::describe_unset_variable;

/// The result of a search for credentials.
#[derive(Debug, Clone)]
pub struct FoundLogin {
    /// The source of the login as text. Repositories with the same key share a login.
    pub key: String,
    pub login: Login,
    /// Why an expected login cannot be used. It contains no secret.
    pub(crate) problem: Option<String>,
}

/// The credentials of a run.
///
/// They are searched in this order:
///
/// 1. sources that the user named
/// 2. files of docker and podman
/// 3. `DOCKER_AUTH_CONFIG`
/// 4. the fallback for a host
///
/// In each of them, the longest key that is a prefix of the repository wins, such as `host/team` before
/// `host` (containers-auth.json(5)).
#[derive(Debug, Clone, Default)]
pub struct Credentials {
    named_sources: Vec<CredentialSource>,
    config_locations: Vec<AuthConfigLocation>,
    fallback_logins: BTreeMap<String, Login>,
}

impl Credentials {
    /// No credentials: all requests are anonymous.
    pub fn none() -> Self {
        Self::default()
    }

    /// The credentials of docker, podman and GitHub Actions in the environment.
    ///
    /// `REGISTRY_AUTH_FILE` replaces docker's `config.json` and podman's `auth.json`. `DOCKER_AUTH_CONFIG`
    /// comes next. `GITHUB_TOKEN` is used for ghcr.io if there is no other login, unless it is a token of Gitea or Forgejo.
    pub fn from_environment() -> Self {
        let login = github_token::find_ghcr_login(|name| std::env::var(name).ok());
        Self {
            named_sources: Vec::new(),
            config_locations: AuthConfigLocation::for_this_process(),
            fallback_logins: login.into_iter().map(|login| ("ghcr.io".to_owned(), login)).collect(),
        }
    }

    /// Adds a docker or podman configuration file after the existing ones.
    #[must_use]
    pub fn with_file(mut self, path: impl Into<PathBuf>) -> Self {
        self.config_locations.push(AuthConfigLocation::DefaultFile(path.into()));
        self
    }

    /// Adds a source that has precedence over every file.
    #[must_use]
    pub fn with_source(mut self, source: CredentialSource) -> Self {
        self.named_sources.push(source);
        self
    }

    /// The files that may contain logins.
    pub fn config_files(&self) -> Vec<PathBuf> {
        let file = |location: &AuthConfigLocation| match location {
            AuthConfigLocation::DefaultFile(path) | AuthConfigLocation::NamedFile(path) => Some(path.clone()),
            AuthConfigLocation::Variable(_) => None,
        };
        self.config_locations.iter().filter_map(file).collect()
    }

    /// Finds the login for a repository, and may run a credential helper. `is_only_registry`: the run uses no
    /// other registry.
    pub async fn find_login(&self, repository: &Repository, is_only_registry: bool) -> FoundLogin {
        self.find_login_with(repository, is_only_registry, &mut HelperResults::default()).await
    }

    /// A source that names the host wins over one that implies it. Of equal sources, the last wins.
    fn find_named_source(&self, host: &str) -> Option<&CredentialSource> {
        let best_source = self.named_sources.iter().max_by_key(|source| source.match_host(host));
        best_source.filter(|source| source.match_host(host).is_some())
    }

    pub(crate) fn has_source_without_host(&self) -> bool {
        self.named_sources.iter().any(CredentialSource::lacks_host)
    }

    /// Whether the login for a host comes from a source that names no registry.
    pub(crate) fn uses_source_without_host(&self, host: &str) -> bool {
        self.find_named_source(host).is_some_and(CredentialSource::lacks_host)
    }

    /// Whether another search can find a newer login for a host, without a question to the user.
    pub(crate) fn can_renew_login(&self, host: &str) -> bool {
        self.find_named_source(host).is_none()
    }

    async fn find_login_with(
        &self,
        repository: &Repository,
        is_only_registry: bool,
        helper_results: &mut HelperResults,
    ) -> FoundLogin {
        let host = repository.host();
        if let Some(source) = self.find_named_source(host) {
            let key = format!("the login that was named for {host}");
            return match source.obtain_login(is_only_registry).await {
                Ok(login) => FoundLogin { key, login, problem: None },
                Err(why) => FoundLogin { key, login: Login::Anonymous, problem: Some(why) },
            };
        }

        let mut problems = Vec::new();
        for location in &self.config_locations {
            let found = match location.read().await {
                Ok(Some(text)) => file::find_login_in_config(&text, repository, helper_results).await,
                Ok(None) => Ok(None),
                Err(why) => Err(why),
            };
            match found {
                Ok(Some((key, login))) => {
                    return FoundLogin {
                        key: format!("the login for `{key}` of {location}"),
                        login,
                        problem: None,
                    };
                }
                Ok(None) => {}
                Err(why) => problems.push(format!("{location}: {why}")),
            }
        }

        FoundLogin {
            key: format!("the token of the environment for {host}"),
            login: self.fallback_logins.get(host).cloned().unwrap_or(Login::Anonymous),
            problem: (!problems.is_empty()).then(|| problems.join("; ")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DOCKER_CONFIG_JSON: &str = r#"{"auths":{
        "r.example":{"auth":"aG9zdDpwMA=="},
        "r.example/team":{"auth":"dGVhbTpwMQ=="},
        "r.example/team/app":{"auth":"YXBwOnAy"},
        "id.example":{"identitytoken":"p3"},
        "no-user.example":{"password":"p1"},
        "no-password.example":{"username":"u"},
        "broken.example":{"auth":"!!!"},
        "https://index.docker.io/v1/":{"auth":"aHViOnA0"}
      },"https://old.example":{"auth":"aHViOnA0"},"credHelpers":{"helped.example":"quorate-no-such-helper"}}"#;

    async fn find_user(repository: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("config.json");
        std::fs::write(&path, DOCKER_CONFIG_JSON).unwrap();
        let fallback_logins =
            [("fall.example".to_owned(), Login::password("fallback", Secret::new("p9")))].into();
        let found = Credentials { fallback_logins, ..Credentials::none() }
            .with_file(dir.path().join("absent.json"))
            .with_file(path)
            .with_source(CredentialSource::from_login("given.example", "given", Secret::new("p8")))
            .find_login(&repository.parse().unwrap(), true)
            .await;
        let shown = format!("{found:?}");
        for secret in ["p0", "p1", "p2", "p3", "p4", "p8", "p9"] {
            assert!(!shown.contains(&format!("\"{secret}\"")), "{shown}");
        }
        match (found.login, found.problem) {
            (_, Some(problem)) => problem.rsplit_once(": ").unwrap().1.to_owned(),
            (Login::Anonymous, None) => "-".to_owned(),
            (Login::Identity(_), None) => "<identity>".to_owned(),
            (Login::Password { user, .. }, None) => user,
        }
    }

    #[tokio::test]
    async fn the_longest_key_wins() {
        for (repository, expected) in [
            ("r.example/team/app", "app"),
            ("r.example/team/other", "team"),
            ("r.example/team/app/deeper", "app"),
            ("r.example/teammate/app", "host"),
            ("r.example/other", "host"),
            ("r.example:5000/team/app", "-"),
            ("docker.io/library/nginx", "hub"),
            ("id.example/app", "<identity>"),
            ("fall.example/app", "fallback"),
            ("given.example/app", "given"),
            ("unknown.example/app", "-"),
            ("broken.example/app", "the entry `broken.example` cannot be read"),
            ("no-user.example/app", "the entry `no-user.example` lacks `username`"),
            ("no-password.example/app", "the entry `no-password.example` lacks `password`"),
            (
                "old.example/app",
                "the entry `https://old.example` has the old form of `.dockercfg`, and must be inside `auths`",
            ),
            ("helped.example/app", "`docker-credential-quorate-no-such-helper` could not be started"),
        ] {
            assert_eq!(find_user(repository).await, expected, "{repository}");
        }
    }
}
