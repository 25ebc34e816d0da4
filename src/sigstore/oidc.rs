//! Identity tokens of CI jobs (OpenID Connect Core, section 2), for Fulcio.
//!
//! A token is a secret. It never appears in errors, logs or arguments.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use serde::Deserialize;
use url::Url;

use super::key_source::as_token;
use super::signer::KeySource;
use crate::attestation::{CertificateIdentity, SubjectAlternativeName};
use crate::clock;
use crate::credentials::{Secret, program};
use crate::error::Error;
use crate::http::service::{ServiceClient, ServiceFailureKind};
use crate::oci::reference::is_loopback_host;

/// The default audience of tokens. It is never read from a server, which could then obtain tokens for other
/// services.
pub const AUDIENCE: &str = "sigstore";
/// The size limit of a token, in bytes. Real tokens have 1 to 3 KiB.
const MAX_BYTES: usize = 16 * 1024;
/// A token with less remaining lifetime is refused, because it could expire before Fulcio receives it.
const MIN_TOKEN_LIFETIME: Duration = Duration::from_secs(5);
const USE_KEY_HINT: &str = "`--key FILE` signs with a key instead";

/// Where tokens come from.
#[derive(Debug, Clone)]
pub enum Tokens {
    /// A file, or an environment variable.
    Given(KeySource),
    /// The CI job that this process is part of.
    Job,
}

/// An unverified identity token. Fulcio verifies it.
pub struct Token {
    text: Secret,
    claims: Claims,
}

#[derive(Deserialize)]
struct Claims {
    iss: String,
    exp: i64,
    aud: Audience,
    #[serde(default)]
    sub: Option<String>,
    #[serde(default)]
    email: Option<String>,
    /// The workflow of a job of GitHub Actions, such as `acme/app/.github/workflows/a.yml@REF`.
    #[serde(default)]
    job_workflow_ref: Option<String>,
    /// The pipeline of a job of GitLab, such as `gitlab.com/acme/app//.gitlab-ci.yml@REF`.
    #[serde(default)]
    ci_config_ref_uri: Option<String>,
    /// The upstream issuer, if the token is from a federating issuer such as Sigstore's Dex.
    #[serde(default, rename = "federated_claims")]
    federated: Option<Federated>,
}

#[derive(Deserialize)]
struct Federated {
    connector_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Audience {
    One(String),
    Many(Vec<String>),
}

impl Tokens {
    /// Like [`get`](Self::get), for another audience.
    ///
    /// # Errors
    /// As [`get`](Self::get).
    pub async fn get_for(&self, service: &ServiceClient, audience: &str) -> Result<Token, Error> {
        let (from, text) = match self {
            Self::Given(source) => {
                let text = source.read().map_err(|error| {
                    Error::invalid_request(format!("cannot read the identity token `{source}`"))
                        .caused_by(error)
                })?;
                (source.to_string(), Secret::new(as_token(&text)))
            }
            Self::Job => job(service, audience).await?,
        };
        Token::read(text, clock::now(), audience).map_err(|why| {
            Error::invalid_request(format!("the identity token from {from} cannot be used: {why}"))
                .hint(format!("request a new token with the audience `{audience}`; {USE_KEY_HINT}"))
        })
    }
}

impl Token {
    fn read(text: Secret, now: Timestamp, audience: &str) -> Result<Self, String> {
        let token = text.expose();
        if token.len() > MAX_BYTES {
            return Err(format!("it has more than {MAX_BYTES} bytes"));
        }
        let parts: Vec<&str> = token.split('.').collect();
        let [_, claims, _] = parts[..] else {
            return Err("it is not a signed JSON web token".to_owned());
        };
        // No cause is shown: a parser's error may quote what it parsed.
        let claims: Claims = URL_SAFE_NO_PAD
            .decode(claims)
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok())
            .ok_or("its claims cannot be read")?;
        let named = match &claims.aud {
            Audience::One(one) => std::slice::from_ref(one),
            Audience::Many(many) => many,
        };
        if !named.iter().any(|name| name == audience) {
            return Err(format!("it is for {named:?}, not for `{audience}`"));
        }
        let end =
            Timestamp::from_second(claims.exp).map_err(|_| "its `exp` is not a valid time".to_owned())?;
        if now.saturating_add(MIN_TOKEN_LIFETIME).is_ok_and(|soon| soon >= end) {
            return Err(format!("it expires at {end}"));
        }
        let token = Self { text, claims };
        if token.challenge().is_empty() {
            return Err("it names no subject".to_owned());
        }
        Ok(token)
    }

    /// The secret text of the token, for the request to Fulcio.
    pub(super) fn expose(&self) -> &str {
        self.text.expose()
    }

    /// The `iss` claim.
    pub fn issuer(&self) -> &str {
        &self.claims.iss
    }

    /// The text to sign as proof of key possession: the email address, or else the subject. This matches the
    /// issuer types in Fulcio's `config.yaml`.
    pub fn challenge(&self) -> &str {
        self.claims.email.as_deref().or(self.claims.sub.as_deref()).unwrap_or_default()
    }

    /// Whether a certificate identity matches this token. URIs are only compared for GitHub and GitLab,
    /// because Fulcio's configuration determines them for other issuers.
    pub fn is(&self, identity: &CertificateIdentity) -> bool {
        let claims = &self.claims;
        let connector = claims.federated.as_ref().and_then(|other| other.connector_id.as_ref());
        let issuer = identity.issuer == claims.iss || Some(&identity.issuer) == connector;
        let name = match (&identity.san, &claims.email) {
            (SubjectAlternativeName::Email(name), Some(email)) => name == email,
            (SubjectAlternativeName::Uri(name), None) => {
                if let Some(workflow) = &claims.job_workflow_ref {
                    name.strip_suffix(workflow.as_str()).is_some_and(|before| before.ends_with('/'))
                } else if let Some(pipeline) = &claims.ci_config_ref_uri {
                    name.strip_prefix("https://") == Some(pipeline)
                } else {
                    true
                }
            }
            _ => false,
        };
        issuer && name
    }
}

/// The value of an environment variable, unless it is empty.
fn variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Gets the token of the CI job. Returns a description of the source, and the token.
async fn job(service: &ServiceClient, audience: &str) -> Result<(String, Secret), Error> {
    let none = |why: &str, hint: &str| Error::invalid_request(why).hint(format!("{hint}; {USE_KEY_HINT}"));
    if let Some(token) = variable("SIGSTORE_ID_TOKEN") {
        return Ok(("`SIGSTORE_ID_TOKEN`".to_owned(), Secret::new(as_token(&token))));
    }
    match (variable("ACTIONS_ID_TOKEN_REQUEST_URL"), variable("ACTIONS_ID_TOKEN_REQUEST_TOKEN")) {
        (Some(url), Some(bearer)) => return actions(service, &url, &Secret::new(bearer), audience).await,
        _ if variable("FORGEJO_ACTIONS").or(variable("GITEA_ACTIONS")).is_some() => {
            return Err(none(
                "this job may not ask for an identity token",
                "with Forgejo 15 or later, add `enable-openid-connect: true` at the top of the workflow; few Fulcios \
                 accept Forgejo's tokens, and Gitea issues no tokens",
            ));
        }
        _ if variable("GITHUB_ACTIONS").is_some() => {
            return Err(none(
                "this job may not ask for an identity token",
                "add `permissions: {id-token: write}` to the job",
            ));
        }
        _ => {}
    }
    if variable("GITLAB_CI").is_some() {
        return Err(none(
            "this job has no identity token in `SIGSTORE_ID_TOKEN`",
            &format!(
                "add `id_tokens: {{SIGSTORE_ID_TOKEN: {{aud: {audience}}}}}` to the job in `.gitlab-ci.yml`"
            ),
        ));
    }
    let printed = async |program: &'static str, arguments: &[&str]| {
        let token = program::read_secret_from_program(program, arguments).await.map_err(|why| {
            Error::undecided("this job got no identity token").caused_by(why).hint(USE_KEY_HINT)
        })?;
        Ok((format!("`{program}`"), token))
    };
    if variable("BUILDKITE").is_some() {
        return printed("buildkite-agent", &["oidc", "request-token", "--audience", audience]).await;
    }
    if let Some(token) = variable("CIRCLE_OIDC_TOKEN_V2") {
        // By default, the audience of this token is the organisation.
        let token = Secret::new(token.trim());
        if Token::read(token.clone(), clock::now(), audience).is_ok() {
            return Ok(("`CIRCLE_OIDC_TOKEN_V2`".to_owned(), token));
        }
        let claims = serde_json::json!({"aud": audience}).to_string();
        return printed("circleci", &["run", "oidc", "get", "--claims", &claims]).await;
    }
    Err(none(
        "there is neither a key nor an identity token to sign with",
        "in a job of GitHub Actions, GitLab, Buildkite or CircleCI the token is found; elsewhere give \
         `--identity-token FILE`",
    ))
}

/// Requests a token from GitHub Actions or a compatible runner.
async fn actions(
    service: &ServiceClient,
    url: &str,
    bearer: &Secret,
    audience: &str,
) -> Result<(String, Secret), Error> {
    #[derive(Deserialize)]
    struct Given {
        value: String,
    }
    let from = "`ACTIONS_ID_TOKEN_REQUEST_URL`";
    let mut url: Url = url
        .parse()
        .map_err(|error| Error::invalid_request(format!("{from} is not a URL")).caused_by(error))?;
    if url.scheme() != "https" && !url.host_str().is_some_and(is_loopback_host) {
        return Err(Error::invalid_request(format!(
            "{from} is not https, but the request contains a secret"
        )));
    }
    url.query_pairs_mut().append_pair("audience", audience);
    let answer = service.get_json(&url, Some(bearer)).await?;
    // The response may contain a token, so errors do not show it.
    let given = serde_json::from_slice::<Given>(&answer.bytes).ok().filter(|_| answer.status == 200);
    let given = given.ok_or_else(|| {
        let status = answer.status;
        ServiceFailureKind::from_status(status)
            .to_error(format!("the runner gave no identity token: {from} answered {status}"))
            .hint(USE_KEY_HINT)
    })?;
    Ok((from.to_owned(), Secret::new(given.value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(claims: &str) -> Result<Token, String> {
        read_for(claims, AUDIENCE)
    }

    fn read_for(claims: &str, audience: &str) -> Result<Token, String> {
        let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let text = format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(claims));
        Token::read(Secret::new(text), now, audience)
    }

    #[test]
    fn unusable_tokens_are_refused_before_they_are_sent() {
        let good = r#"{"iss":"https://i","sub":"s","aud":["x","sigstore"],"exp":1767225700}"#;
        assert_eq!(read(good).ok().unwrap().challenge(), "s");
        for (from, to, why) in [
            ("sigstore", "acme", "not for `sigstore`"),
            ("1767225700", "1767225603", "it expires at 2026-01-01T00:00:03Z"),
            (r#""sub":"s","#, "", "no subject"),
            (r#""iss":"https://i","#, "", "cannot be read"),
        ] {
            let error = read(&good.replace(from, to)).err().unwrap();
            assert!(error.contains(why), "{error}");
        }
        assert!(read_for(&good.replace("sigstore", "acme"), "acme").is_ok());
        let other = read_for(good, "acme").err().unwrap();
        assert!(other.contains("not for `acme`"), "{other}");
        let mail = good.replace(r#""sub":"s""#, r#""sub":"s","email":"a@b.test""#);
        assert_eq!(read(&mail).ok().unwrap().challenge(), "a@b.test");
    }
}
