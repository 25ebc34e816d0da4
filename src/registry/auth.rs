//! Authentication with basic credentials and bearer tokens (distribution token specification, `token/scope`,
//! `token/oauth`).

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::header::HeaderValue;
use reqwest::{Method, StatusCode};
use serde::Deserialize;
use url::Url;

use super::Registry;
use super::challenge::Challenge;
use super::error::Error;
use super::host::{Access, Authentication, Host, Token};
use super::realm;
use super::transport::{Authorization, Call, Payload, unexpected};
use crate::credentials::{FoundLogin, Login, Secret};

/// The lifetime of a token, in seconds, if the response has no `expires_in`.
const DEFAULT_LIFETIME: u64 = 60;
/// The longest time, in seconds, for which a token is used.
const MAX_LIFETIME: u64 = 24 * 60 * 60;

/// The authentication of a request.
pub(super) struct Authorized {
    pub(super) header: Option<HeaderValue>,
    /// The bearer token in the header. It can be renewed.
    pub(super) token: Option<Secret>,
}

/// The response of a token service.
#[derive(Deserialize)]
struct Granted {
    token: Option<String>,
    access_token: Option<String>,
    expires_in: Option<u64>,
}

impl Registry {
    /// The authentication for a request, if the registry is known to require one.
    pub(super) async fn authorize(
        &self,
        host: &Host,
        path: &str,
        access: Access,
    ) -> Result<Authorized, Error> {
        let none = Authorized { header: None, token: None };
        match host.authentication() {
            None | Some(Authentication::NotRequired) => Ok(none),
            Some(Authentication::Required(Challenge::Basic)) => match &self.login(host, path).await.login {
                Login::Password { user, password } => {
                    Ok(Authorized { header: Some(basic(host, user, password)?), token: None })
                }
                Login::Anonymous | Login::Identity(_) => Ok(none),
            },
            Some(Authentication::Required(Challenge::Bearer { realm, service })) => {
                let token = self.token(host, path, access, &realm, service.as_deref()).await?;
                Ok(Authorized {
                    header: Some(secret_header(&format!("Bearer {}", token.expose())).ok_or_else(|| {
                        Error::Credentials {
                            host: host.name.clone(),
                            why: "the token service returned a token that is not valid in a header"
                                .to_owned(),
                            realm: None,
                        }
                    })?),
                    token: Some(token),
                })
            }
        }
    }

    /// Removes a token that the registry has rejected.
    pub(super) async fn forget(&self, host: &Host, token: &Secret) {
        host.tokens.lock().await.retain(|t| t.value != *token);
    }

    /// Describes the credentials that were used, for an error after a 401 or 403.
    pub(super) async fn lookup_note(&self, host: &Host, path: &str) -> Option<String> {
        Some(note(&*self.login(host, path).await))
    }

    /// The credentials for a repository. They are looked up once.
    async fn login(&self, host: &Host, path: &str) -> Arc<FoundLogin> {
        let mut logins = host.logins.lock().await;
        if let Some(found) = logins.get(path) {
            return found.clone();
        }
        let found = match format!("{}/{path}", host.name).parse() {
            Err(_) => FoundLogin {
                key: "nobody".to_owned(),
                login: Login::Anonymous,
                problem: Some("the repository's name cannot be looked up".to_owned()),
            },
            Ok(repository) => {
                let only_registry =
                    self.shared.hosts.lock().unwrap_or_else(PoisonError::into_inner).len() == 1;
                self.shared.credentials.find(&repository, only_registry).await
            }
        };
        if let Login::Password { password: secret, .. } | Login::Identity(secret) = &found.login {
            host.remember_secret(secret);
        }
        let found = Arc::new(found);
        logins.insert(path.to_owned(), found.clone());
        found
    }

    /// A token with at least this access, from the cache or from the token service.
    async fn token(
        &self,
        host: &Host,
        path: &str,
        access: Access,
        realm: &str,
        service: Option<&str>,
    ) -> Result<Secret, Error> {
        let found = self.login(host, path).await;
        let mut tokens = host.tokens.lock().await;
        let now = Instant::now();
        tokens.retain(|token| token.until > now);
        if let Some(token) = tokens.iter().find(|token| {
            token.key == found.key && token.grants.get(path).is_some_and(|held| *held >= access)
        }) {
            return Ok(token.value.clone());
        }
        let realm = self.trusted_realm(host, realm, found.login == Login::Anonymous)?;
        let need = BTreeMap::from([(path.to_owned(), access)]);
        // Request all access that this run needs at once.
        let mut grants = need.clone();
        for (other, access) in host.expected() {
            if self.login(host, &other).await.key == found.key {
                let entry = grants.entry(other).or_insert(access);
                *entry = (*entry).max(access);
            }
        }
        let wider = grants.len() > need.len() || grants.get(path) > need.get(path);
        let first = self.ask_token(host, &realm, service, &found, &grants).await;
        let (value, lifetime) = match first {
            // Some services reject the whole request if one scope is not allowed.
            Err(Error::Denied { .. }) if wider => {
                grants = need;
                self.ask_token(host, &realm, service, &found, &grants).await?
            }
            other => other?,
        };
        host.remember_secret(&value);
        // Renew the token a little before it expires.
        let until = now + lifetime.saturating_sub((lifetime / 10).min(Duration::from_secs(10)));
        tokens.push(Token { value: value.clone(), key: found.key.clone(), grants, until });
        Ok(value)
    }

    fn trusted_realm(&self, host: &Host, realm: &str, anonymous: bool) -> Result<Url, Error> {
        let refuse = |why: &str, realm: Option<String>| Error::Credentials {
            host: host.name.clone(),
            why: why.to_owned(),
            realm,
        };
        let url = realm::parse(&host.api, realm)
            .ok_or_else(|| refuse("the registry names a token service without a valid URL", None))?;
        let check = |named: &[String]| realm::check(&host.name, &host.api, &url, named, anonymous);
        check(&self.shared.token_realms).map_err(|why| {
            let named = match (url.host_str(), url.port()) {
                (Some(name), Some(port)) => format!("{name}:{port}"),
                (Some(name), None) => name.to_owned(),
                (None, _) => String::new(),
            };
            refuse(
                &format!("the registry names a token service that is not trusted, {named}: {why}"),
                check(std::slice::from_ref(&named)).is_ok().then_some(named),
            )
        })?;
        Ok(url)
    }

    /// Requests a token: with GET for a user or anonymously, with POST for an identity token.
    async fn ask_token(
        &self,
        host: &Host,
        realm: &Url,
        service: Option<&str>,
        found: &FoundLogin,
        grants: &BTreeMap<String, Access>,
    ) -> Result<(Secret, Duration), Error> {
        let scopes: Vec<String> = grants.iter().map(|(p, a)| a.scope(p)).collect();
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
            let body = Payload::Bytes(form.finish().into());
            let content_type = "application/x-www-form-urlencoded".to_owned();
            (Method::POST, None, Some((content_type, body)))
        } else {
            {
                let mut query = url.query_pairs_mut();
                if let Some(service) = service {
                    query.append_pair("service", service);
                }
                for scope in &scopes {
                    query.append_pair("scope", scope);
                }
            }
            let header = match &found.login {
                Login::Password { user, password } => Some(basic(host, user, password)?),
                _ => None,
            };
            (Method::GET, header, None)
        };
        let call = Call {
            accept: Some("application/json"),
            body,
            retry: true,
            named_by_registry: url.host() != host.api.host(),
            ..Call::new(method, url, Authorization::Given(header))
        };
        let named = call.asked(host);
        // Boxed, because `send` and `ask_token` call each other.
        let answer = Box::pin(self.send(host, call)).await?;
        if answer.status != StatusCode::OK {
            let lookup = match &found.login {
                Login::Anonymous => note(found),
                _ => format!("these credentials were rejected; {}", note(found)),
            };
            return Err(unexpected(named, host, &answer, Some(lookup)));
        }
        // The parser's message could contain the token.
        let granted: Granted = serde_json::from_slice(&answer.body).map_err(|_| Error::Malformed {
            asked: named.clone(),
            why: "it is not a token response".to_owned(),
        })?;
        let value = [granted.token, granted.access_token]
            .into_iter()
            .flatten()
            .find(|token| !token.is_empty())
            .ok_or_else(|| Error::Malformed { asked: named, why: "it contains no token".to_owned() })?;
        let lifetime = granted.expires_in.unwrap_or(DEFAULT_LIFETIME).min(MAX_LIFETIME);
        Ok((Secret::new(value), Duration::from_secs(lifetime)))
    }
}

/// Describes credentials that were rejected, without the secret.
fn note(found: &FoundLogin) -> String {
    let sent = match found.login {
        Login::Anonymous => "sent without credentials".to_owned(),
        _ => format!("sent with {}", found.key),
    };
    match (&found.problem, &found.login) {
        (Some(problem), _) => format!("{sent}: {problem}"),
        (None, Login::Anonymous) => format!("{sent}, because none are configured"),
        (None, _) => sent,
    }
}

fn basic(host: &Host, user: &str, password: &Secret) -> Result<HeaderValue, Error> {
    let encoded = Secret::new(STANDARD.encode(format!("{user}:{}", password.expose())));
    host.remember_secret(&encoded);
    secret_header(&format!("Basic {}", encoded.expose())).ok_or_else(|| Error::Credentials {
        host: host.name.clone(),
        why: "these credentials are not valid in a header".to_owned(),
        realm: None,
    })
}

fn secret_header(value: &str) -> Option<HeaderValue> {
    let mut header = HeaderValue::from_str(value).ok()?;
    header.set_sensitive(true);
    Some(header)
}
