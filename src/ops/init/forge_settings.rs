//! Stores the secrets of the jobs and protects the git tags of releases, through the API of Forgejo and Gitea.
//!
//! Existing secrets and rules never change.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_clients::credentials::Secret;
use quorate_clients::http::service::{ServiceClient, ServiceFailureKind, unexpected_response_error};
use quorate_init::{CiSecret, ForgeRepository, ProjectSettings};
use quorate_report::init::ForgeChanges;
use quorate_system::clock;
use quorate_types::error::Error;
use reqwest::Method;
use serde_json::{Value, json};
use url::Url;

/// A repository with more pages of secrets is not changed.
const MAX_SECRET_PAGES: usize = 20;

/// The API of a repository on Forgejo or Gitea, with the login of an owner.
pub(crate) struct ForgeApi {
    service: ServiceClient,
    /// The address of `api/v1`.
    base_url: Url,
    owner: String,
    repository_name: String,
    user: String,
    authorization: Secret,
    /// The names of the repository's secrets.
    existing_secrets: Vec<String>,
}

impl ForgeApi {
    /// Checks that `login`, which is `user:password`, may change the settings of the repository.
    pub(crate) async fn log_in(
        service: ServiceClient,
        home: &ForgeRepository,
        login: &Secret,
    ) -> Result<Self, Error> {
        let (user, _) = login.expose().split_once(':').ok_or_else(|| {
            Error::invalid_request("the variable of `--forge-login-env` has no `:`")
                .hint("set it to `user:password`")
        })?;

        // The URL is `FORGE/OWNER/NAME`. It is split from the end: a forge can be below a path of its host.
        let mut parts = home.url().rsplitn(3, '/').map(str::to_owned);
        let repository_name = parts.next().unwrap_or_default();
        let owner = parts.next().unwrap_or_default();
        let forge = parts.next().unwrap_or_default();
        let base_url = Url::parse(&format!("{forge}/api/v1")).map_err(|error| {
            Error::invalid_request(format!("`{forge}` is not the address of a forge")).caused_by(error)
        })?;

        let authorization = Secret::new(format!("Basic {}", STANDARD.encode(login.expose().trim())));
        let user = user.trim().to_owned();
        let mut api = Self {
            service,
            base_url,
            owner,
            repository_name,
            user,
            authorization,
            existing_secrets: Vec::new(),
        };

        api.existing_secrets =
            api.list_secrets().await.map_err(|error| explain_login_failure(home, &error))?;

        Ok(api)
    }

    /// Makes the settings that the project needs. A setting that fails stays a step for the user.
    pub(crate) async fn configure_repository(
        &self,
        project: &ProjectSettings,
        key: Option<&Secret>,
    ) -> ForgeChanges {
        let mut changes = ForgeChanges::default();
        let mut results = Vec::new();
        if let Some(key) = key {
            let stored = self.store_secret(CiSecret::BuilderKey.name(), async { Ok(key.clone()) }).await;
            results.push((CiSecret::BuilderKey, stored));
        }
        if project.image().host() == project.repository().host() {
            let token = self.create_registry_token();
            results.push((
                CiSecret::RegistryToken,
                self.store_secret(CiSecret::RegistryToken.name(), token).await,
            ));
        }

        for (name, result) in results {
            match result {
                Ok(()) => changes.stored_secrets.push(name),
                Err(error) => {
                    changes
                        .failures
                        .push(format!("{name} was not stored: {}", error.to_string_with_causes()));
                }
            }
        }

        match self.protect_tags(&project.git_tags().format_tag("*")).await {
            Ok(()) => changes.has_protected_tags = true,
            Err(error) => {
                changes
                    .failures
                    .push(format!("the git tags are not protected: {}", error.to_string_with_causes()));
            }
        }

        changes
    }

    async fn list_secrets(&self) -> Result<Vec<String>, Error> {
        let mut names = Vec::new();
        for page in 1..=MAX_SECRET_PAGES {
            let mut url = self.repository_api_url(&["actions", "secrets"]);
            url.set_query(Some(&format!("page={page}&limit=50")));
            let listed = self.fetch_field_of_list(&url, "name").await?;
            if listed.is_empty() {
                return Ok(names);
            }
            names.extend(listed);
        }

        Err(Error::undecided("the repository has too many secrets"))
    }

    /// Stores a new secret. `value` is only computed if the secret does not exist.
    async fn store_secret(
        &self,
        name: &str,
        value: impl Future<Output = Result<Secret, Error>>,
    ) -> Result<(), Error> {
        if self.existing_secrets.iter().any(|existing| existing.eq_ignore_ascii_case(name)) {
            return Err(Error::invalid_request("the secret exists already"));
        }

        let body = json!({ "data": value.await?.expose() });
        self.send_request(Method::PUT, &self.repository_api_url(&["actions", "secrets", name]), Some(&body))
            .await
            .map(drop)
    }

    /// Creates an access token of the user that can only write packages.
    async fn create_registry_token(&self) -> Result<Secret, Error> {
        // The names of a user's tokens must differ.
        let name = format!("quorate {}/{} {}", self.owner, self.repository_name, clock::now().as_second());
        let body = json!({ "name": name, "scopes": ["write:package"] });
        let created = self
            .send_request(Method::POST, &self.api_url(&["users", &self.user, "tokens"]), Some(&body))
            .await?;

        let token = created["sha1"]
            .as_str()
            .ok_or_else(|| ServiceFailureKind::Malformed.to_error("the forge returned no token"))?;
        Ok(Secret::new(token))
    }

    /// Lets only the user push these git tags, unless they have a rule already.
    async fn protect_tags(&self, pattern: &str) -> Result<(), Error> {
        let url = self.repository_api_url(&["tag_protections"]);
        if self.fetch_field_of_list(&url, "name_pattern").await?.iter().any(|existing| existing == pattern) {
            return Ok(());
        }

        let rule = json!({ "name_pattern": pattern, "whitelist_usernames": [self.user] });
        self.send_request(Method::POST, &url, Some(&rule)).await.map(drop)
    }

    /// One field of each object in a list.
    async fn fetch_field_of_list(&self, url: &Url, field: &str) -> Result<Vec<String>, Error> {
        let Value::Array(objects) = self.send_request(Method::GET, url, None).await? else {
            return Err(ServiceFailureKind::Malformed.to_error(format!("{url} returned no list")));
        };
        Ok(objects.iter().map(|object| object[field].as_str().unwrap_or_default().to_owned()).collect())
    }

    /// Sends a request. A response without JSON is `null`.
    async fn send_request(&self, method: Method, url: &Url, body: Option<&Value>) -> Result<Value, Error> {
        let answer = self.service.send_with_login(method, url, &self.authorization, body).await?;
        match answer.status {
            200..=299 => Ok(serde_json::from_slice(&answer.bytes).unwrap_or_default()),
            401 | 403 => Err(Error::invalid_request(format!(
                "{} refused the login with status {}",
                self.base_url, answer.status
            ))),
            // The response could repeat a secret.
            status => Err(unexpected_response_error(url, status, &[])),
        }
    }

    fn repository_api_url(&self, path: &[&str]) -> Url {
        self.api_url(&[&["repos", &self.owner, &self.repository_name], path].concat())
    }

    fn api_url(&self, path: &[&str]) -> Url {
        let mut url = self.base_url.clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.extend(path);
        }
        url
    }
}

fn explain_login_failure(home: &ForgeRepository, error: &Error) -> Error {
    let message = format!("cannot read the settings of {}; nothing was written", home.url());
    let hint = match error.hint_text() {
        Some(hint) if error.is_outage() => hint,
        _ => {
            "use the login of an owner of the repository, or leave out `--forge-login-env` and follow the printed steps"
        }
    };

    Error::new(error.kind(), message).hint(hint.to_owned()).caused_by(error.to_string_with_causes())
}
