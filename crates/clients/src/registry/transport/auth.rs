//! Authentication with basic credentials and bearer tokens (distribution token specification, `token/scope`,
//! `token/oauth`).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use quorate_system::sync::lock;
use quorate_types::auth_challenge::AuthChallenge;
use reqwest::header::HeaderValue;
use reqwest::{Method, StatusCode};
use serde::Deserialize;
use url::Url;

use super::host::{Access, Authentication, BearerToken, ReadActions, RegistryHost};
use super::payload::RequestPayload;
use super::realm;
use super::request::{RegistryRequest, RequestAuthorization};
use super::send::unexpected_status_error;
use super::token_scopes::{has_room_for, order_scopes};
use crate::credentials::{FoundLogin, Login, Secret};
use crate::registry::Registry;
use crate::registry::error::{LoginUse, RegistryError, RequestLine};

/// The lifetime of a token, in seconds, if the response has no `expires_in`.
const DEFAULT_TOKEN_SECONDS: u64 = 60;
/// The longest time, in seconds, for which a token is used.
const MAX_TOKEN_SECONDS: u64 = 24 * 60 * 60;

/// The authentication of a request.
pub(in crate::registry) struct AuthorizationHeader {
    pub(in crate::registry) header: Option<HeaderValue>,
    /// The bearer token in the header. It can be renewed.
    pub(in crate::registry) token: Option<Secret>,
}

/// The response of a token service.
#[derive(Deserialize)]
struct RawTokenResponse {
    token: Option<String>,
    access_token: Option<String>,
    expires_in: Option<u64>,
}

impl Registry {
    /// The authentication for a request, if the registry is known to require one.
    pub(super) async fn authorization_header(
        &self,
        host: &RegistryHost,
        path: &str,
        access: Access,
    ) -> Result<AuthorizationHeader, RegistryError> {
        let anonymous = AuthorizationHeader { header: None, token: None };
        match host.authentication() {
            None | Some(Authentication::NotRequired) => Ok(anonymous),
            Some(Authentication::Required(AuthChallenge::Basic)) => {
                match &self.find_login(host, path).await.login {
                    Login::Password { user, password } => Ok(AuthorizationHeader {
                        header: Some(basic_auth_header(host, user, password)?),
                        token: None,
                    }),
                    Login::Anonymous | Login::Identity(_) => Ok(anonymous),
                }
            }
            Some(Authentication::Required(AuthChallenge::Bearer { realm, service })) => {
                let token = self.cached_or_new_token(host, path, access, &realm, service.as_deref()).await?;
                let header = bearer_auth_header(host, &token)?;
                Ok(AuthorizationHeader { header: Some(header), token: Some(token) })
            }
        }
    }

    /// Removes a token that the registry has rejected.
    pub(super) fn forget_token(host: &RegistryHost, token: &Secret) {
        lock(&host.run.tokens).retain(|t| t.value != *token);
    }

    /// The credentials that were used, for an error after a 401 or 403.
    pub(in crate::registry) async fn find_login_use(&self, host: &RegistryHost, path: &str) -> LoginUse {
        let found = self.find_login(host, path).await;
        let was_challenged = matches!(host.authentication(), Some(Authentication::Required(_)));
        if found.login != Login::Anonymous && !was_challenged {
            return LoginUse::NotRequested;
        }
        to_login_use(&found)
    }

    /// The credentials for a repository. They are looked up once, and again if the registry rejects them.
    async fn find_login(&self, host: &RegistryHost, path: &str) -> Arc<FoundLogin> {
        let mut logins = host.run.logins.lock().await;
        if let Some(found) = logins.get(path) {
            return found;
        }

        let Ok(repository) = format!("{}/{path}", host.name).parse() else {
            return Arc::new(FoundLogin {
                key: "nobody".to_owned(),
                login: Login::Anonymous,
                problem: Some("the repository's name cannot be looked up".to_owned()),
            });
        };
        let is_only_registry = lock(&self.shared.hosts).len() == 1;
        // Without a boxed future, the proof that the callers are `Send` exceeds the recursion limit of the compiler.
        let found = logins.search(&self.shared.credentials, &repository, is_only_registry).boxed().await;
        host.record_progress();

        if let Login::Password { password: secret, .. } | Login::Identity(secret) = &found.login {
            host.remember_secret(secret);
        }
        found
    }

    /// Looks up a rejected login again, because it may have expired. `generation` identifies the logins at the start of
    /// the rejected request. Returns whether another attempt may succeed.
    pub(super) async fn renew_login(&self, host: &RegistryHost, path: &str, generation: u64) -> bool {
        if !self.shared.credentials.can_renew_login(&host.name) {
            return false;
        }

        let mut logins = host.run.logins.lock().await;
        let is_renewed_by_other_request = logins.generation() != Some(generation);
        if is_renewed_by_other_request {
            return true;
        }
        let Some(rejected) = logins.get(path) else { return false };
        logins.clear();
        drop(logins);

        self.find_login(host, path).await.login != rejected.login
    }

    /// A token with at least this access, from the cache or from the token service.
    async fn cached_or_new_token(
        &self,
        host: &RegistryHost,
        path: &str,
        access: Access,
        realm: &str,
        service: Option<&str>,
    ) -> Result<Secret, RegistryError> {
        let found = self.find_login(host, path).await;
        let queues = self.queues_for(host);
        let _turn = queues.token_request.lock().await;
        let now = Instant::now();
        lock(&host.run.tokens).retain(|token| token.renew_at > now);
        let mut read_actions = lock(&host.lasting.read_actions).clone();
        if let Some(token) = lock(&host.run.tokens).iter().find(|token| {
            token.login_key == found.key
                && token.grants.get(path).is_some_and(|held| *held >= access)
                && token.read_actions.get(path) == read_actions.get(path)
        }) {
            return Ok(token.value.clone());
        }

        let realm = self.require_trusted_realm(host, realm, found.login == Login::Anonymous)?;
        let required_grants = BTreeMap::from([(path.to_owned(), access)]);

        // Each further repository in this token saves a request later.
        let mut grants = required_grants.clone();
        let other_scopes = order_scopes(host.needed_access(), path, &lock(&host.run.tokens));
        for (other, access) in other_scopes {
            if !has_room_for(&grants, &other) {
                break;
            }
            if self.find_login(host, &other).await.key == found.key {
                let entry = grants.entry(other).or_insert(access);
                *entry = (*entry).max(access);
            }
        }
        let mut scopes: Vec<_> =
            grants.iter().map(|(path, access)| access.token_scope(path, &read_actions)).collect();
        let mut fetched = self.fetch_token(host, &realm, service, &found, &scopes).await;

        // Some services reject the whole request if one scope or action is not allowed.
        for actions in [&read_actions, &ReadActions::new()] {
            let narrower = vec![access.token_scope(path, actions)];
            if matches!(fetched, Err(RegistryError::Denied { .. })) && narrower != scopes {
                scopes = narrower;
                grants.clone_from(&required_grants);
                fetched = self.fetch_token(host, &realm, service, &found, &scopes).await;
            }
        }
        let (value, lifetime) = fetched?;
        read_actions.retain(|path, _| grants.contains_key(path));

        host.remember_secret(&value);
        // Renew the token a little before it expires.
        let margin = (lifetime / 10).min(Duration::from_secs(10));
        let renew_at = now + lifetime.saturating_sub(margin);
        lock(&host.run.tokens).push(BearerToken {
            value: value.clone(),
            login_key: found.key.clone(),
            grants,
            read_actions,
            renew_at,
        });
        Ok(value)
    }

    fn require_trusted_realm(
        &self,
        host: &RegistryHost,
        realm: &str,
        is_anonymous: bool,
    ) -> Result<Url, RegistryError> {
        let refuse = |problem: &str, realm: Option<String>| RegistryError::Credentials {
            host: host.name.clone(),
            problem: problem.to_owned(),
            realm,
        };

        let url = realm::parse_realm(&host.api_url, realm)
            .ok_or_else(|| refuse("the registry names a token service without a valid URL", None))?;

        let check =
            |named: &[String]| realm::check_realm(&host.name, &host.api_url, &url, named, is_anonymous);
        let Err(problem) = check(&self.shared.token_realms) else { return Ok(url) };

        let realm_host = match (url.host_str(), url.port()) {
            (Some(name), Some(port)) => format!("{name}:{port}"),
            (Some(name), None) => name.to_owned(),
            (None, _) => String::new(),
        };
        let helps_to_trust_host = check(std::slice::from_ref(&realm_host)).is_ok();
        Err(refuse(
            &format!("the registry names a token service that is not trusted, {realm_host}: {problem}"),
            helps_to_trust_host.then_some(realm_host),
        ))
    }

    /// Requests a token: with GET for a user or anonymously, with POST for an identity token.
    async fn fetch_token(
        &self,
        host: &RegistryHost,
        realm: &Url,
        service: Option<&str>,
        found: &FoundLogin,
        scopes: &[String],
    ) -> Result<(Secret, Duration), RegistryError> {
        let mut url = realm.clone();
        url.set_fragment(None);

        let (method, header, body) = if let Login::Identity(token) = &found.login {
            let mut form = url::form_urlencoded::Serializer::new(String::new());
            form.append_pair("grant_type", "refresh_token")
                .append_pair("client_id", "quorate")
                .append_pair("scope", &scopes.join(" "))
                .append_pair("refresh_token", token.expose());
            if let Some(service) = service {
                form.append_pair("service", service);
            }
            let body = RequestPayload::Bytes(form.finish().into());
            let content_type = "application/x-www-form-urlencoded".to_owned();
            (Method::POST, None, Some((content_type, body)))
        } else {
            {
                let mut query = url.query_pairs_mut();
                if let Some(service) = service {
                    query.append_pair("service", service);
                }
                for scope in scopes {
                    query.append_pair("scope", scope);
                }
            }
            let header = match &found.login {
                Login::Password { user, password } => Some(basic_auth_header(host, user, password)?),
                _ => None,
            };
            (Method::GET, header, None)
        };

        let request = RegistryRequest {
            accept: Some("application/json"),
            body,
            may_retry: true,
            is_named_by_registry: url.host() != host.api_url.host(),
            ..RegistryRequest::new(method, url, RequestAuthorization::Header(header))
        };
        let request_line = request.request_line(host);

        // Boxed, because `send` and `fetch_token` call each other.
        let response = Box::pin(self.send(host, request)).await?;
        if response.status != StatusCode::OK {
            let login = match to_login_use(found) {
                LoginUse::Sent(description) => LoginUse::Rejected(description),
                other => other,
            };
            return Err(unexpected_status_error(request_line, host, &response, Some(login)));
        }

        parse_token_response(&response.body, request_line)
    }
}

/// The token in the response of a token service, and its lifetime.
fn parse_token_response(body: &[u8], request_line: RequestLine) -> Result<(Secret, Duration), RegistryError> {
    // The parser's message could contain the token.
    let token_response: RawTokenResponse =
        serde_json::from_slice(body).map_err(|_| RegistryError::Malformed {
            request_line: request_line.clone(),
            problem: "it is not a token response".to_owned(),
        })?;

    let value = [token_response.token, token_response.access_token]
        .into_iter()
        .flatten()
        .find(|token| !token.is_empty())
        .ok_or_else(|| RegistryError::Malformed {
            request_line,
            problem: "it contains no token".to_owned(),
        })?;
    let lifetime = token_response.expires_in.unwrap_or(DEFAULT_TOKEN_SECONDS).min(MAX_TOKEN_SECONDS);
    Ok((Secret::new(value), Duration::from_secs(lifetime)))
}

/// Describes the credentials of a denied request, without the secret.
fn to_login_use(found: &FoundLogin) -> LoginUse {
    match (&found.login, &found.problem) {
        (Login::Anonymous, None) => LoginUse::NotConfigured,
        (Login::Anonymous, Some(problem)) => LoginUse::Unavailable(problem.as_str().into()),
        (_, None) => LoginUse::Sent(found.key.as_str().into()),
        (_, Some(problem)) => LoginUse::Sent(format!("{}: {problem}", found.key).into()),
    }
}

fn basic_auth_header(
    host: &RegistryHost,
    user: &str,
    password: &Secret,
) -> Result<HeaderValue, RegistryError> {
    let encoded = Secret::new(STANDARD.encode(format!("{user}:{}", password.expose())));
    host.remember_secret(&encoded);
    sensitive_header(&format!("Basic {}", encoded.expose())).ok_or_else(|| RegistryError::Credentials {
        host: host.name.clone(),
        problem: "these credentials are not valid in a header".to_owned(),
        realm: None,
    })
}

fn bearer_auth_header(host: &RegistryHost, token: &Secret) -> Result<HeaderValue, RegistryError> {
    sensitive_header(&format!("Bearer {}", token.expose())).ok_or_else(|| RegistryError::Credentials {
        host: host.name.clone(),
        problem: "the token service returned a token that is not valid in a header".to_owned(),
        realm: None,
    })
}

fn sensitive_header(value: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::from_str(value).ok()?;
    header.set_sensitive(true);
    Some(header)
}
