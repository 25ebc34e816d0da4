//! Authentication: basic, and the token protocol of registries.

use std::collections::{HashMap, HashSet};
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use http::header::{AUTHORIZATION, HOST, WWW_AUTHENTICATE};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use serde_json::json;

use super::RegistryOptions;
use crate::server::{OverTls, typed_response};
use crate::{base64, basic_auth};

/// The credentials that a registry requires.
#[derive(Clone, Debug)]
pub enum Auth {
    /// The registry requires no credentials.
    None,
    /// Each request needs a user name and password.
    Basic {
        /// The user name.
        user: String,
        /// The password.
        password: String,
    },
    /// Each request needs a token. The registry's `/token` issues tokens for a user name and password.
    Bearer {
        /// The user name.
        user: String,
        /// The password.
        password: String,
        /// How long a token is valid.
        lifetime: Duration,
        /// Whether tokens for pulls need no credentials.
        anonymous_pull: bool,
    },
}

/// A repository (`repository:NAME`) and an action on it.
type Grant = (String, String);

#[derive(Clone)]
struct Token {
    grants: HashSet<Grant>,
    everything: bool,
    valid_until: Instant,
}

pub(super) struct AccessControl {
    auth: Auth,
    token_path: &'static str,
    tag_list_action: &'static str,
    tokens: Mutex<HashMap<String, Token>>,
    /// The identity token, which replaces the user's password in POST requests for tokens.
    identity: String,
}

impl AccessControl {
    pub(super) fn new(options: &RegistryOptions) -> AccessControl {
        AccessControl {
            auth: options.auth.clone(),
            token_path: options.product.token_path(),
            tag_list_action: options.tag_list_action,
            tokens: Mutex::default(),
            identity: random_token(),
        }
    }

    pub(super) fn identity_token(&self) -> &str {
        &self.identity
    }

    /// Whether a request has the user's password instead of a token.
    pub(super) fn has_password(&self, request: &Request<Bytes>) -> bool {
        let Auth::Bearer { user, password, .. } = &self.auth else { return false };
        request.headers().get(AUTHORIZATION).is_some_and(|sent| *sent == basic_auth(user, password))
    }

    /// Returns a challenge, unless the request has sufficient credentials.
    pub(super) fn challenge_if_needed(
        &self,
        request: &Request<Bytes>,
        host: &str,
    ) -> Option<Response<Bytes>> {
        let sent = request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok());
        match &self.auth {
            Auth::None => None,
            Auth::Basic { user, password } => {
                if sent.is_some_and(|sent| is_basic(sent, user, password)) {
                    return None;
                }
                Some(challenge_response("Basic realm=\"quorate-bed\""))
            }
            Auth::Bearer { .. } => {
                let needed = needed_scopes(request, self.tag_list_action);
                let refusal = match sent.and_then(|sent| sent.strip_prefix("Bearer ")) {
                    None => "",
                    Some(token) => match self.find_valid_token(token) {
                        None => ",error=\"invalid_token\"",
                        Some(token) if token.everything => return None,
                        Some(token) if token.grants.is_superset(&to_grants(&needed)) => return None,
                        Some(_) => ",error=\"insufficient_scope\"",
                    },
                };
                let scope = if needed.is_empty() {
                    String::new()
                } else {
                    format!(",scope=\"{}\"", needed.join(" "))
                };
                let realm = realm_origin(request, host) + self.token_path;
                Some(challenge_response(&format!(
                    "Bearer realm=\"{realm}\",service=\"{host}\"{scope}{refusal}"
                )))
            }
        }
    }

    /// Handles a request to the token endpoint.
    pub(super) fn serve_token(&self, request: &Request<Bytes>) -> Response<Bytes> {
        let Auth::Bearer { user, password, lifetime, anonymous_pull } = &self.auth else {
            return error_response(StatusCode::NOT_FOUND, "UNSUPPORTED", "no tokens are needed");
        };
        if request.method() == Method::POST {
            return self.token_for_identity(request, *lifetime);
        }
        let known = match request.headers().get(AUTHORIZATION) {
            None if *anonymous_pull => false,
            Some(sent) if sent.to_str().is_ok_and(|s| is_basic(s, user, password)) => true,
            _ => {
                return error_response(
                    StatusCode::UNAUTHORIZED,
                    "UNAUTHORIZED",
                    "wrong user name or password",
                );
            }
        };
        let query = request.uri().query().unwrap_or_default();
        // Scopes that the user lacks are silently omitted, as the protocol requires.
        let grants = parse_scopes(query.as_bytes())
            .into_iter()
            .filter(|(_, action)| known || action == "pull")
            .collect();
        let token = self.issue_token(grants, false, *lifetime);
        let body = json!({
            "token": token,
            "access_token": token,
            "expires_in": lifetime.as_secs().max(1),
        });
        typed_response(StatusCode::OK, "application/json", body.to_string())
    }

    /// Issues a token for an identity token (OAuth2). The response has only `access_token`, not `token`.
    fn token_for_identity(&self, request: &Request<Bytes>, lifetime: Duration) -> Response<Bytes> {
        let form: HashMap<_, _> = form_urlencoded::parse(request.body()).into_owned().collect();
        let given = |name: &str| form.get(name).map_or("", String::as_str);
        if given("grant_type") != "refresh_token"
            || ["service", "client_id"].iter().any(|n| given(n).is_empty())
        {
            return error_response(StatusCode::BAD_REQUEST, "UNSUPPORTED", "invalid_request");
        }
        if given("refresh_token") != self.identity {
            return error_response(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", "wrong identity token");
        }
        let token = self.issue_token(parse_scopes(request.body()), false, lifetime);
        let body = json!({
            "access_token": token,
            "refresh_token": self.identity,
            "scope": given("scope"),
            "expires_in": lifetime.as_secs().max(1),
        });
        typed_response(StatusCode::OK, "application/json", body.to_string())
    }

    /// An `Authorization` header with full access.
    pub(super) fn full_authorization(&self) -> Option<String> {
        match &self.auth {
            Auth::None => None,
            Auth::Basic { user, password } => Some(basic_auth(user, password)),
            Auth::Bearer { .. } => {
                let hour = Duration::from_secs(3600);
                Some(format!("Bearer {}", self.issue_token(HashSet::new(), true, hour)))
            }
        }
    }

    pub(super) fn expire_tokens(&self) {
        self.tokens.lock().expect("no token panics").clear();
    }

    fn issue_token(&self, grants: HashSet<Grant>, everything: bool, lifetime: Duration) -> String {
        let name = random_token();
        let token = Token { grants, everything, valid_until: Instant::now() + lifetime };
        let mut tokens = self.tokens.lock().expect("no token panics");
        tokens.insert(name.clone(), token);
        name
    }

    fn find_valid_token(&self, name: &str) -> Option<Token> {
        let tokens = self.tokens.lock().expect("no token panics");
        let token = tokens.get(name)?;
        (Instant::now() < token.valid_until).then(|| token.clone())
    }
}

fn random_token() -> String {
    let mut random = [0; 24];
    getrandom::fill(&mut random).expect("the system has randomness");
    base64(random)
}

/// The scopes in a query or form. One parameter can have several.
pub(super) fn parse_scopes(parameters: &[u8]) -> HashSet<Grant> {
    let scopes: Vec<String> = form_urlencoded::parse(parameters)
        .filter(|(name, _)| name == "scope")
        .flat_map(|(_, value)| value.split(' ').map(str::to_owned).collect::<Vec<_>>())
        .collect();
    to_grants(&scopes)
}

fn is_basic(sent: &str, user: &str, password: &str) -> bool {
    sent == basic_auth(user, password)
}

/// The origin of the token endpoint: the host of the request if it came over TLS.
fn realm_origin(request: &Request<Bytes>, host: &str) -> String {
    if request.extensions().get::<OverTls>().is_none() {
        return format!("http://{host}");
    }
    // HTTP/2 has the host in the target, HTTP/1.1 in a header.
    let named = request.headers().get(HOST).and_then(|value| value.to_str().ok());
    let host = request.uri().authority().map(|authority| authority.as_str()).or(named).unwrap_or(host);
    format!("https://{host}")
}

/// The scopes that a request needs, in the form of a challenge.
fn needed_scopes(request: &Request<Bytes>, tag_list_action: &str) -> Vec<String> {
    let Some(repository) = find_repository(request.uri().path()) else {
        return Vec::new();
    };
    let actions = match *request.method() {
        Method::GET if request.uri().path().ends_with("/tags/list") => tag_list_action,
        Method::GET | Method::HEAD => "pull",
        Method::DELETE => "delete",
        _ => "pull,push",
    };
    let mut scopes = vec![format!("repository:{repository}:{actions}")];
    let query = request.uri().query().unwrap_or_default();
    for (name, value) in form_urlencoded::parse(query.as_bytes()) {
        // Mounting a blob needs read access to its repository.
        if name == "from" {
            scopes.push(format!("repository:{value}:pull"));
        }
    }
    scopes
}

pub(super) fn find_repository(path: &str) -> Option<&str> {
    let rest = path.strip_prefix("/v2/")?;
    let end =
        ["/manifests/", "/blobs/", "/tags/list", "/referrers/"].iter().find_map(|part| rest.rfind(part))?;
    Some(&rest[..end])
}

fn to_grants(scopes: &[String]) -> HashSet<Grant> {
    let mut grants = HashSet::new();
    for scope in scopes {
        // Repository names can contain a colon before a registry's port.
        let Some((resource, actions)) = scope.rsplit_once(':') else {
            continue;
        };
        for action in actions.split(',') {
            grants.insert((resource.to_owned(), action.to_owned()));
        }
    }
    grants
}

pub(super) fn challenge_response(value: &str) -> Response<Bytes> {
    let mut response = error_response(StatusCode::UNAUTHORIZED, "UNAUTHORIZED", "authentication required");
    let value = HeaderValue::from_str(value).expect("a challenge is a header value");
    response.headers_mut().insert(WWW_AUTHENTICATE, value);
    response
}

pub(super) fn error_response(status: StatusCode, code: &str, message: &str) -> Response<Bytes> {
    let body = json!({"errors": [{"code": code, "message": message, "detail": null}]});
    typed_response(status, "application/json", body.to_string())
}
