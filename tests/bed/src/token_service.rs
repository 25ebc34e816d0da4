//! A token service for registries with external authentication.

use std::sync::Mutex;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use http::{Response, StatusCode};
use serde_json::{Value, json};

use crate::authority::TlsAuthority;
use crate::server::typed_response;
use crate::service::{Serve, Service};
use crate::{base64, basic_auth};

/// Registries of the distribution project accept a token for this many seconds after its `exp`, because
/// clocks differ.
const LEEWAY_SECONDS: u64 = 60;

/// A service that issues JSON web tokens (distribution specification `token/jwt`). One user gets full access.
pub type TokenService = Service<TokenServiceState>;

pub struct TokenServiceState {
    authority: TlsAuthority,
    user: String,
    password: String,
    lifetime: Mutex<TokenLifetime>,
}

/// How long new tokens last.
#[derive(Clone, Copy, Debug)]
pub struct TokenLifetime {
    /// How long a registry accepts a token. It can expire up to one second earlier.
    pub seconds: u64,
    /// The value of `expires_in`, which may be wrong.
    pub claimed_seconds: u64,
}

impl TokenService {
    /// The issuer and the audience of the tokens.
    pub const NAME: &str = "quorate-bed";

    /// Starts a service with a new key. Its tokens last five minutes.
    pub fn start(user: &str, password: &str) -> TokenService {
        Service::spawn(TokenServiceState {
            authority: TlsAuthority::generate(Self::NAME),
            user: user.to_owned(),
            password: password.to_owned(),
            lifetime: Mutex::new(TokenLifetime { seconds: 300, claimed_seconds: 300 }),
        })
    }

    /// Changes the lifetime of all later tokens.
    pub fn set_lifetime(&self, lifetime: TokenLifetime) {
        *self.state.lifetime.lock().expect("copying never panics") = lifetime;
    }

    /// The root certificate (PEM) for the verification of tokens.
    pub fn root_pem(&self) -> String {
        self.state.authority.root_pem()
    }
}

impl Serve for TokenServiceState {
    const PATH: &'static str = "/token";

    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        let TokenServiceState { authority, user, password, lifetime } = self;
        let lifetime = *lifetime.lock().expect("copying never panics");
        let sent = request.headers().get(http::header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if sent != Some(&basic_auth(user, password)) {
            return typed_response(StatusCode::UNAUTHORIZED, "text/plain", "wrong user name or password");
        }
        let query = request.uri().query().unwrap_or_default();
        let access: Vec<Value> = form_urlencoded::parse(query.as_bytes())
            .filter(|(name, _)| name == "scope")
            .flat_map(|(_, scopes)| scopes.split(' ').filter_map(access_entry).collect::<Vec<_>>())
            .collect();
        let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("it is past 1970").as_secs();
        let header = json!({"typ": "JWT", "alg": "ES256", "x5c": [base64(authority.certificate_der())]});
        let claims = json!({
            "iss": TokenService::NAME,
            "aud": TokenService::NAME,
            "sub": user,
            "jti": "1",
            "iat": now - LEEWAY_SECONDS,
            "nbf": now - LEEWAY_SECONDS,
            "exp": now - LEEWAY_SECONDS + lifetime.seconds,
            "access": access,
        });
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = URL_SAFE_NO_PAD.encode(authority.sign(signed.as_bytes()));
        let body = json!({"token": format!("{signed}.{signature}"), "expires_in": lifetime.claimed_seconds});
        typed_response(StatusCode::OK, "application/json", body.to_string())
    }
}

/// Converts a scope such as `repository:acme/app:pull,push` to an entry of a token's `access`.
fn access_entry(scope: &str) -> Option<Value> {
    let (resource, actions) = scope.rsplit_once(':')?;
    let (kind, name) = resource.split_once(':')?;
    Some(json!({"type": kind, "name": name, "actions": actions.split(',').collect::<Vec<_>>()}))
}
