//! A token service for registries with external authentication.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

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
    options: TokenOptions,
}

/// The user and the token lifetime of a token service.
#[derive(Clone, Debug)]
pub struct TokenOptions {
    /// The user name.
    pub user: String,
    /// The password.
    pub password: String,
    /// How long a token is valid, in whole seconds. Tokens can expire up to one second earlier.
    pub lifetime: Duration,
    /// The value of `expires_in`, which may be wrong.
    pub claimed_lifetime: Duration,
}

impl TokenService {
    /// The issuer and the audience of the tokens.
    pub const NAME: &str = "quorate-bed";

    /// Starts a service with a new key.
    pub fn start(options: TokenOptions) -> TokenService {
        Service::spawn(TokenServiceState { authority: TlsAuthority::generate(Self::NAME), options })
    }

    /// The root certificate (PEM) for the verification of tokens.
    pub fn root_pem(&self) -> String {
        self.state.authority.root_pem()
    }
}

impl Serve for TokenServiceState {
    const PATH: &'static str = "/token";

    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes> {
        let TokenServiceState { authority, options } = self;
        let sent = request.headers().get(http::header::AUTHORIZATION).and_then(|value| value.to_str().ok());
        if sent != Some(&basic_auth(&options.user, &options.password)) {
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
            "sub": options.user,
            "jti": "1",
            "iat": now - LEEWAY_SECONDS,
            "nbf": now - LEEWAY_SECONDS,
            "exp": now - LEEWAY_SECONDS + options.lifetime.as_secs(),
            "access": access,
        });
        let signed = [header, claims].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
        let signature = URL_SAFE_NO_PAD.encode(authority.sign(signed.as_bytes()));
        let body = json!({"token": format!("{signed}.{signature}"), "expires_in": options.claimed_lifetime.as_secs()});
        typed_response(StatusCode::OK, "application/json", body.to_string())
    }
}

/// Converts a scope such as `repository:acme/app:pull,push` to an entry of a token's `access`.
fn access_entry(scope: &str) -> Option<Value> {
    let (resource, actions) = scope.rsplit_once(':')?;
    let (kind, name) = resource.split_once(':')?;
    Some(json!({"type": kind, "name": name, "actions": actions.split(',').collect::<Vec<_>>()}))
}
