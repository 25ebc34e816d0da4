//! Identity tokens of CI jobs (OpenID Connect Core, section 2), for Fulcio.
//!
//! A token is a secret. It never appears in errors, logs or arguments.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use percent_encoding::percent_decode_str;
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::reference::is_loopback_host;
use quorate_verify::attestation::{CertificateIdentity, SubjectAlternativeName};
use serde::Deserialize;
use url::Url;

use super::key_source::extract_token;
use super::signer::KeySource;
use crate::credentials::{Secret, program};
use crate::http::service::{ServiceClient, ServiceFailureKind};

/// The default audience of tokens. It is never read from a server, which could then obtain tokens for other
/// services.
pub const DEFAULT_AUDIENCE: &str = "sigstore";
/// The size limit of a token, in bytes. Real tokens have 1 to 3 KiB.
const MAX_TOKEN_BYTES: usize = 16 * 1024;
/// A token with less remaining lifetime is refused, because it could expire before Fulcio receives it.
const MIN_TOKEN_LIFETIME: Duration = Duration::from_secs(5);
const USE_KEY_HINT: &str = "`--key FILE` signs with a key instead";

/// Where tokens come from.
#[derive(Debug, Clone)]
pub enum IdentityTokenSource {
    /// A file, or an environment variable.
    Given(KeySource),
    /// The CI job that this process is part of.
    Job,
}

/// An unverified identity token. Fulcio verifies it.
pub struct IdentityToken {
    text: Secret,
    claims: TokenClaims,
}

#[derive(Deserialize)]
struct TokenClaims {
    iss: String,
    exp: i64,
    aud: AudienceClaim,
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
    /// `public`, `internal` or `private`, in the tokens of GitHub Actions and GitLab.
    #[serde(default, alias = "project_visibility")]
    repository_visibility: Option<String>,
    /// The upstream issuer, if the token is from a federating issuer such as Sigstore's Dex.
    #[serde(default, rename = "federated_claims")]
    federated: Option<FederatedClaims>,
}

#[derive(Deserialize)]
struct FederatedClaims {
    connector_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum AudienceClaim {
    One(String),
    Many(Vec<String>),
}

impl IdentityTokenSource {
    /// Gets a token for `audience` that is valid for at least five more seconds.
    ///
    /// # Errors
    /// When there is no token, or it has expired or has another audience.
    pub async fn obtain_token(
        &self,
        service: &ServiceClient,
        audience: &str,
    ) -> Result<IdentityToken, Error> {
        let (description, text) = match self {
            Self::Given(source) => {
                let text = source.read_secret().map_err(|error| {
                    Error::invalid_request(format!("cannot read the identity token `{source}`"))
                        .caused_by(error)
                })?;
                (source.to_string(), Secret::new(extract_token(&text)))
            }
            Self::Job => fetch_ci_job_token(service, audience).await?,
        };

        IdentityToken::parse(text, clock::now(), audience).map_err(|why| {
            Error::invalid_request(format!("the identity token from {description} cannot be used: {why}"))
                .hint(format!("request a new token with the audience `{audience}`; {USE_KEY_HINT}"))
        })
    }
}

/// Whether the repository of a job is public. Only GitHub and GitLab state that in their tokens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RepositoryVisibility {
    Public,
    Private,
    Unstated,
}

impl IdentityToken {
    /// What the token states about its repository.
    pub fn visibility(&self) -> RepositoryVisibility {
        match self.claims.repository_visibility.as_deref() {
            Some("public") => RepositoryVisibility::Public,
            Some(_) => RepositoryVisibility::Private,
            None => RepositoryVisibility::Unstated,
        }
    }

    fn parse(text: Secret, now: Timestamp, audience: &str) -> Result<Self, String> {
        let token = text.expose();
        if token.len() > MAX_TOKEN_BYTES {
            return Err(format!("it has more than {MAX_TOKEN_BYTES} bytes"));
        }

        let parts: Vec<&str> = token.split('.').collect();
        let [_, claims, _] = parts[..] else {
            return Err("it is not a signed JSON web token".to_owned());
        };

        // No cause is shown: a parser's error may quote what it parsed.
        let claims: TokenClaims = URL_SAFE_NO_PAD
            .decode(claims)
            .ok()
            .and_then(|json| serde_json::from_slice(&json).ok())
            .ok_or("its claims cannot be read")?;

        let audiences = match &claims.aud {
            AudienceClaim::One(one) => std::slice::from_ref(one),
            AudienceClaim::Many(many) => many,
        };
        if !audiences.iter().any(|name| name == audience) {
            return Err(format!("it is for {audiences:?}, not for `{audience}`"));
        }

        let expires_at =
            Timestamp::from_second(claims.exp).map_err(|_| "its `exp` is not a valid time".to_owned())?;
        if now.saturating_add(MIN_TOKEN_LIFETIME).is_ok_and(|soon| soon >= expires_at) {
            return Err(format!("it expires at {expires_at}"));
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
    pub fn matches_identity(&self, identity: &CertificateIdentity) -> bool {
        let claims = &self.claims;
        let connector = claims.federated.as_ref().and_then(|other| other.connector_id.as_ref());
        let issuer_matches = identity.issuer == claims.iss || Some(&identity.issuer) == connector;

        let name_matches = match (&identity.san, &claims.email) {
            (SubjectAlternativeName::Email(name), Some(email)) => name == email,
            (SubjectAlternativeName::Uri(name), None) => {
                // Fulcio writes the name as a URL, so a space becomes `%20`.
                let decoded = percent_decode_str(name).decode_utf8_lossy();
                claims.has_job_uri(name) || claims.has_job_uri(&decoded)
            }
            _ => false,
        };

        issuer_matches && name_matches
    }
}

impl TokenClaims {
    /// Whether `uri` names the workflow of GitHub, or the pipeline of GitLab. True for the tokens of other issuers.
    fn has_job_uri(&self, uri: &str) -> bool {
        match (&self.job_workflow_ref, &self.ci_config_ref_uri) {
            (Some(workflow), _) => {
                uri.strip_suffix(workflow.as_str()).is_some_and(|before| before.ends_with('/'))
            }
            (None, Some(pipeline)) => uri.strip_prefix("https://") == Some(pipeline),
            (None, None) => true,
        }
    }
}

/// The value of an environment variable, unless it is empty.
fn non_empty_variable(name: &str) -> Option<String> {
    std::env::var(name).ok().filter(|value| !value.is_empty())
}

/// Gets the token of the CI job. Returns a description of the source, and the token.
async fn fetch_ci_job_token(service: &ServiceClient, audience: &str) -> Result<(String, Secret), Error> {
    let no_token =
        |why: &str, hint: &str| Error::invalid_request(why).hint(format!("{hint}; {USE_KEY_HINT}"));

    if let Some(token) = non_empty_variable("SIGSTORE_ID_TOKEN") {
        return Ok(("`SIGSTORE_ID_TOKEN`".to_owned(), Secret::new(extract_token(&token))));
    }

    if let Some(url) = non_empty_variable("ACTIONS_ID_TOKEN_REQUEST_URL")
        && let Some(bearer) = non_empty_variable("ACTIONS_ID_TOKEN_REQUEST_TOKEN")
    {
        return fetch_actions_token(service, &url, &Secret::new(bearer), audience).await;
    }

    if non_empty_variable("FORGEJO_ACTIONS").or(non_empty_variable("GITEA_ACTIONS")).is_some() {
        return Err(no_token(
            "this job may not ask for an identity token",
            "with Forgejo 15 or later, add `enable-openid-connect: true` at the top of the workflow; few Fulcios \
             accept Forgejo's tokens, and Gitea issues no tokens",
        ));
    }
    if non_empty_variable("GITHUB_ACTIONS").is_some() {
        return Err(no_token(
            "this job may not ask for an identity token",
            "add `permissions: {id-token: write}` to the job",
        ));
    }
    if non_empty_variable("GITLAB_CI").is_some() {
        return Err(no_token(
            "this job has no identity token in `SIGSTORE_ID_TOKEN`",
            &format!(
                "add `id_tokens: {{SIGSTORE_ID_TOKEN: {{aud: {audience}}}}}` to the job in `.gitlab-ci.yml`"
            ),
        ));
    }

    if non_empty_variable("BUILDKITE").is_some() {
        return run_token_program("buildkite-agent", &["oidc", "request-token", "--audience", audience])
            .await;
    }

    if let Some(token) = non_empty_variable("CIRCLE_OIDC_TOKEN_V2") {
        // By default, the audience of this token is the organisation.
        let token = Secret::new(token.trim());
        if IdentityToken::parse(token.clone(), clock::now(), audience).is_ok() {
            return Ok(("`CIRCLE_OIDC_TOKEN_V2`".to_owned(), token));
        }

        let claims = serde_json::json!({"aud": audience}).to_string();
        return run_token_program("circleci", &["run", "oidc", "get", "--claims", &claims]).await;
    }

    Err(no_token(
        "there is neither a key nor an identity token to sign with",
        "in a job of GitHub Actions, GitLab, Buildkite or CircleCI the token is found; elsewhere give \
         `--identity-token FILE`",
    ))
}

/// Runs a CI service's program that prints a token. Returns a description of the source, and the token.
async fn run_token_program(program: &'static str, arguments: &[&str]) -> Result<(String, Secret), Error> {
    let token = program::read_secret_from_program(program, arguments).await.map_err(|why| {
        Error::undecided("this job got no identity token").caused_by(why).hint(USE_KEY_HINT)
    })?;
    Ok((format!("`{program}`"), token))
}

/// Requests a token from GitHub Actions or a compatible runner.
async fn fetch_actions_token(
    service: &ServiceClient,
    url: &str,
    bearer: &Secret,
    audience: &str,
) -> Result<(String, Secret), Error> {
    #[derive(Deserialize)]
    struct RawRunnerToken {
        value: String,
    }

    let description = "`ACTIONS_ID_TOKEN_REQUEST_URL`";
    let mut url: Url = url
        .parse()
        .map_err(|error| Error::invalid_request(format!("{description} is not a URL")).caused_by(error))?;
    if url.scheme() != "https" && !url.host_str().is_some_and(is_loopback_host) {
        return Err(Error::invalid_request(format!(
            "{description} is not https, but the request contains a secret"
        )));
    }

    url.query_pairs_mut().append_pair("audience", audience);
    let response = service.get_json(&url, Some(bearer)).await?;

    // The response may contain a token, so errors do not show it.
    let given: Option<RawRunnerToken> =
        if response.status == 200 { serde_json::from_slice(&response.bytes).ok() } else { None };
    let given = given.ok_or_else(|| {
        let status = response.status;
        ServiceFailureKind::from_status(status)
            .to_error(format!("the runner gave no identity token: {description} answered {status}"))
            .hint(USE_KEY_HINT)
    })?;

    Ok((description.to_owned(), Secret::new(given.value)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse_claims(claims: &str) -> Result<IdentityToken, String> {
        parse_claims_for(claims, DEFAULT_AUDIENCE)
    }

    fn parse_claims_for(claims: &str, audience: &str) -> Result<IdentityToken, String> {
        let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();
        let text = format!("e30.{}.c2ln", URL_SAFE_NO_PAD.encode(claims));
        IdentityToken::parse(Secret::new(text), now, audience)
    }

    #[test]
    fn a_certificate_may_escape_the_name_of_its_workflow() {
        let claims = r#"{"iss":"https://i","sub":"s","aud":"sigstore","exp":1767225700,"job_workflow_ref":"a/My Image.yml@ü"}"#;
        let token = parse_claims(claims).ok().unwrap();
        for (name, matches) in
            [("My%20Image.yml@%C3%BC", true), ("My Image.yml@ü", true), ("My+Image.yml@ü", false)]
        {
            let san = SubjectAlternativeName::Uri(format!("https://git.example/a/{name}"));
            let identity = CertificateIdentity { issuer: "https://i".to_owned(), san, claims: [].into() };
            assert_eq!(token.matches_identity(&identity), matches, "{name}");
        }
    }

    #[test]
    fn unusable_tokens_are_refused_before_they_are_sent() {
        let good = r#"{"iss":"https://i","sub":"s","aud":["x","sigstore"],"exp":1767225700}"#;
        assert_eq!(parse_claims(good).ok().unwrap().challenge(), "s");
        for (from, to, why) in [
            ("sigstore", "acme", "not for `sigstore`"),
            ("1767225700", "1767225603", "it expires at 2026-01-01T00:00:03Z"),
            (r#""sub":"s","#, "", "no subject"),
            (r#""iss":"https://i","#, "", "cannot be read"),
        ] {
            let error = parse_claims(&good.replace(from, to)).err().unwrap();
            assert!(error.contains(why), "{error}");
        }
        assert!(parse_claims_for(&good.replace("sigstore", "acme"), "acme").is_ok());
        let other = parse_claims_for(good, "acme").err().unwrap();
        assert!(other.contains("not for `acme`"), "{other}");
        let mail = good.replace(r#""sub":"s""#, r#""sub":"s","email":"a@b.test""#);
        assert_eq!(parse_claims(&mail).ok().unwrap().challenge(), "a@b.test");
    }
}
