//! Stores the secrets of the jobs and protects the git tags of releases, through the API of Forgejo and Gitea.
//!
//! Existing secrets and rules never change.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_clients::credentials::Secret;
use quorate_clients::http::service::{ServiceClient, ServiceFailureKind, unexpected_response_error};
use quorate_init::{CiSecret, Forge, ForgeRepository, ProjectSettings};
use quorate_report::init::ForgeChanges;
use quorate_system::clock;
use quorate_types::error::Error;
use reqwest::Method;
use serde_json::{Value, json};
use url::Url;

/// A repository with more pages of secrets is not changed.
const MAX_SECRET_PAGES: usize = 20;
/// The first version of Gitea that limits the token of a job by the `permissions` of its workflow.
const GITEA_WITH_PERMISSIONS: [u32; 2] = [1, 26];
/// The pattern of a rule for all branches or git tags.
const ALL_REFS: &str = "**";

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

    /// Fails if `init` would store a key that a build could read, by pushing a workflow with the token of its job.
    ///
    /// `init` does not create the rules that prevent this, because they also keep people from deleting branches.
    pub(crate) async fn check_key_is_safe(&self, project: &ProjectSettings) -> Result<(), Error> {
        if self.has_secret(CiSecret::BuilderKey.name()) {
            return Ok(());
        }
        let unread = |error: Error| explain_login_failure(project.repository(), &error);
        let Some(gap) = self.find_way_of_job_token(project.forge()).await.map_err(unread)? else {
            return Ok(());
        };

        Err(Error::invalid_request(format!(
            "nothing was written: on this forge, a build could push a workflow that reads the key, because {gap}"
        ))
        .hint(format!(
            "in {}/settings, add two rules with the pattern `**`, and run `init` again. Below \"Branches\", allow only listed \
             people to push and to merge, as in each other rule there. Below \"Tags\", list the people who may release. With \
             these rules, no one can delete a branch. Gitea 1.26 and later need neither",
            project.repository().url()
        ))
        .add_hint("to accept that risk, leave out `--forge-login-env`, and add the secrets yourself"))
    }

    /// The setting that lets the token of a job push. `None` if it cannot.
    async fn find_way_of_job_token(&self, forge: Forge) -> Result<Option<String>, Error> {
        let version = self.send_request(Method::GET, &self.api_url(&["version"]), None).await?;
        if forge == Forge::Gitea && obeys_permissions(version["version"].as_str().unwrap_or_default()) {
            return Ok(None);
        }

        let branch_rules = self.fetch_list(&self.repository_api_url(&["branch_protections"])).await?;
        let tag_rules = self.fetch_list(&self.repository_api_url(&["tag_protections"])).await?;
        Ok(find_gap_in_rules(&branch_rules, &tag_rules))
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

    fn has_secret(&self, name: &str) -> bool {
        self.existing_secrets.iter().any(|existing| existing.eq_ignore_ascii_case(name))
    }

    /// Stores a new secret. `value` is only computed if the secret does not exist.
    async fn store_secret(
        &self,
        name: &str,
        value: impl Future<Output = Result<Secret, Error>>,
    ) -> Result<(), Error> {
        if self.has_secret(name) {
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
        let objects = self.fetch_list(url).await?;
        Ok(objects.iter().map(|object| object[field].as_str().unwrap_or_default().to_owned()).collect())
    }

    async fn fetch_list(&self, url: &Url) -> Result<Vec<Value>, Error> {
        match self.send_request(Method::GET, url, None).await? {
            Value::Array(objects) => Ok(objects),
            _ => Err(ServiceFailureKind::Malformed.to_error(format!("{url} returned no list"))),
        }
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

/// Forgejo has higher numbers, and appends the version of Gitea that it is based on, as in `15.0.2+gitea-1.22.0`.
fn obeys_permissions(version: &str) -> bool {
    let numbers: Vec<u32> = version.split('.').take(2).map_while(|number| number.parse().ok()).collect();
    !version.contains("gitea-") && numbers.len() == 2 && numbers[..] >= GITEA_WITH_PERMISSIONS[..]
}

/// Only the first rule that matches a branch applies, so each rule needs its lists.
fn find_gap_in_rules(branch_rules: &[Value], tag_rules: &[Value]) -> Option<String> {
    let has_lists = |rule: &&Value| {
        (rule["enable_push"] == false || rule["enable_push_whitelist"] == true)
            && rule["enable_merge_whitelist"] == true
    };

    if !branch_rules.iter().any(|rule| rule["rule_name"] == ALL_REFS) {
        return Some("no rule protects all branches".to_owned());
    }
    if let Some(open) = branch_rules.iter().find(|rule| !has_lists(rule)) {
        return Some(format!("the branch rule {} does not list who may push and merge", open["rule_name"]));
    }
    let has_tag_rule = tag_rules.iter().any(|rule| rule["name_pattern"] == ALL_REFS);
    (!has_tag_rule).then(|| "no rule protects all git tags".to_owned())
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_recent_gitea_obeys_permissions() {
        for version in ["1.26.0", "1.27.0+dev-12-g5f1c2d9", "2.0.1"] {
            assert!(obeys_permissions(version), "{version}");
        }
        for version in ["1.25.5", "1.9.6", "15.0.2+gitea-1.22.0", "1.21.11+0", "2", "development", ""] {
            assert!(!obeys_permissions(version), "{version}");
        }
    }

    #[test]
    fn each_branch_rule_needs_its_lists() {
        let rule = |name: &str, [push, push_list, merge_list]: [bool; 3]| {
            json!({
                "rule_name": name, "enable_push": push,
                "enable_push_whitelist": push_list, "enable_merge_whitelist": merge_list,
            })
        };
        let all = rule("**", [true; 3]);
        for (branches, tags, expected) in [
            (vec![all.clone()], "**", ""),
            (vec![rule("main", [false, false, true]), all.clone()], "**", ""),
            (vec![rule("main", [true; 3])], "**", "no rule protects all branches"),
            (vec![all.clone()], "v*", "no rule protects all git tags"),
            (
                vec![rule("**", [true, true, false])],
                "**",
                "the branch rule \"**\" does not list who may push and merge",
            ),
            (
                vec![rule("dev", [true, false, true]), all],
                "**",
                "the branch rule \"dev\" does not list who may push and merge",
            ),
        ] {
            assert_eq!(
                find_gap_in_rules(&branches, &[json!({ "name_pattern": tags })]).unwrap_or_default(),
                expected
            );
        }
    }
}
