//! Signers of bundles, and the signers that a policy accepts.

use std::collections::BTreeMap;
use std::fmt;

use quorate_types::glob::Glob;

use super::identity::{CertificateClaim, CertificateIdentity, SubjectAlternativeName};
use super::key::PublicKey;

/// The signer of a bundle.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Signer {
    /// The owner of a key.
    Key(PublicKey),
    /// The identity in a certificate.
    Certificate(Box<CertificateIdentity>),
}

/// A signer that a policy accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AcceptedSigner {
    /// The owner of this key.
    Key(PublicKey),
    /// The holder of a certificate that matches.
    Certificate(CertificateMatcher),
}

/// A pattern for the certificates of one signer. Issuer, name and all claims must match completely. Case
/// matters.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateMatcher {
    /// The required OIDC issuer.
    pub issuer: String,
    /// The pattern for the subject alternative name.
    pub san: SanPattern,
    /// Claims that the certificate must have, with these values.
    pub claims: BTreeMap<CertificateClaim, String>,
}

/// A pattern for subject alternative names of one type. `*` does not match `@`, which separates a workflow
/// from its ref: a branch may be named `x@refs/heads/main`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SanPattern {
    /// Email addresses.
    Email(Glob),
    /// URIs.
    Uri(Glob),
}

/// How well a certificate matches a [`CertificateMatcher`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CertificateMatch {
    /// Everything matches.
    Whole,
    /// Issuer and name match, but this claim does not.
    But(CertificateClaim),
    /// Issuer or name do not match.
    None,
}

impl fmt::Display for Signer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => write!(f, "{key:?}"),
            Self::Certificate(identity) => identity.fmt(f),
        }
    }
}

impl fmt::Display for AcceptedSigner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Key(key) => write!(f, "{key:?}"),
            Self::Certificate(matcher) => matcher.fmt(f),
        }
    }
}

impl From<PublicKey> for Signer {
    fn from(key: PublicKey) -> Self {
        Self::Key(key)
    }
}

impl From<PublicKey> for AcceptedSigner {
    fn from(key: PublicKey) -> Self {
        Self::Key(key)
    }
}

impl From<&Signer> for AcceptedSigner {
    /// Accepts this signer. For a certificate, also accepts others with the same identity and claims, from
    /// any CI run.
    fn from(signer: &Signer) -> Self {
        match signer {
            Signer::Key(key) => Self::Key(key.clone()),
            Signer::Certificate(identity) => {
                let mut claims = identity.claims.clone();
                claims.remove(&CertificateClaim::RunInvocationUri);
                Self::Certificate(CertificateMatcher {
                    claims,
                    ..CertificateMatcher::from_issuer_and_name(identity)
                })
            }
        }
    }
}

impl AcceptedSigner {
    /// Whether this accepts `signer`.
    pub fn accepts(&self, signer: &Signer) -> bool {
        match (self, signer) {
            (Self::Key(one), Signer::Key(other)) => one == other,
            (Self::Certificate(matcher), Signer::Certificate(identity)) => {
                matcher.match_identity(identity) == CertificateMatch::Whole
            }
            _ => false,
        }
    }

    /// Whether one signer could match both.
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Key(one), Self::Key(other)) => one == other,
            (Self::Certificate(one), Self::Certificate(other)) => one.overlaps(other),
            _ => false,
        }
    }
}

impl CertificateMatcher {
    /// Matches all certificates with the issuer and name of `identity`, whatever their claims.
    pub fn from_issuer_and_name(identity: &CertificateIdentity) -> Self {
        Self {
            issuer: identity.issuer.clone(),
            san: match &identity.san {
                SubjectAlternativeName::Email(name) => SanPattern::Email(Glob::new(name)),
                SubjectAlternativeName::Uri(name) => SanPattern::Uri(Glob::new(name)),
            },
            claims: BTreeMap::new(),
        }
    }

    /// How well a certificate's identity matches.
    pub fn match_identity(&self, identity: &CertificateIdentity) -> CertificateMatch {
        if self.issuer != identity.issuer || !self.san.matches(&identity.san) {
            return CertificateMatch::None;
        }

        let wrong_claim = self.claims.iter().find(|(claim, value)| identity.claim(**claim) != Some(value));
        wrong_claim.map_or(CertificateMatch::Whole, |(claim, _)| CertificateMatch::But(*claim))
    }

    /// Whether one certificate could match both.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        let conflicts = |(claim, value): (&CertificateClaim, &String)| {
            other.claims.get(claim).is_some_and(|theirs| theirs != value)
        };
        self.issuer == other.issuer && self.san.overlaps(&other.san) && !self.claims.iter().any(conflicts)
    }
}

impl fmt::Display for CertificateMatcher {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} of {:?}", self.san.glob().as_str(), self.issuer)?;
        for (claim, value) in &self.claims {
            write!(f, ", {} {value:?}", claim.as_str())?;
        }
        Ok(())
    }
}

impl SanPattern {
    /// Reads a pattern from a policy. It is for URIs if it has a scheme, and for email addresses if it has an
    /// `@` but no scheme. `None` for other texts, and if there is a `*` in scheme or host.
    pub fn new(pattern: &str) -> Option<Self> {
        let is_fixed = |text: &str| !text.is_empty() && !text.contains('*');
        let glob = Glob::new(pattern);

        if let Some((scheme, rest)) = pattern.split_once("://") {
            let host = rest.split_once('/').map_or(rest, |(host, _)| host);
            (is_fixed(scheme) && is_fixed(host)).then_some(Self::Uri(glob))
        } else {
            let host = pattern.rsplit_once('@').map(|(_, host)| host);
            host.is_some_and(is_fixed).then_some(Self::Email(glob))
        }
    }

    /// The pattern without its type.
    pub fn glob(&self) -> &Glob {
        match self {
            Self::Email(glob) | Self::Uri(glob) => glob,
        }
    }

    /// Whether the pattern is for URIs.
    pub fn is_uri(&self) -> bool {
        matches!(self, Self::Uri(_))
    }

    fn matches(&self, san: &SubjectAlternativeName) -> bool {
        match (self, san) {
            (Self::Email(glob), SubjectAlternativeName::Email(name))
            | (Self::Uri(glob), SubjectAlternativeName::Uri(name)) => {
                let count_at_signs = |text: &str| text.matches('@').count();
                count_at_signs(glob.as_str()) == count_at_signs(name) && glob.matches(name)
            }
            _ => false,
        }
    }

    fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Email(one), Self::Email(other)) | (Self::Uri(one), Self::Uri(other)) => {
                one.overlaps(other)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKFLOW_URI: &str = "https://git.test/acme/app/build.yml@refs/heads/main";

    #[test]
    fn names_match_completely_and_by_type() {
        let uri = |name: &str| SubjectAlternativeName::Uri(name.to_owned());
        let email = |name: &str| SubjectAlternativeName::Email(name.to_owned());
        for (pattern, yes, no) in [
            (
                WORKFLOW_URI,
                vec![uri(WORKFLOW_URI)],
                vec![
                    email(WORKFLOW_URI),
                    uri(&WORKFLOW_URI[1..]),
                    uri(&format!("{WORKFLOW_URI}/x")),
                    uri(&WORKFLOW_URI.to_uppercase()),
                ],
            ),
            (
                "https://git.test/acme/*@refs/heads/main",
                vec![uri(WORKFLOW_URI)],
                vec![
                    uri("https://git.test/acme2/app/build.yml@refs/heads/main"),
                    // The branch `x@refs/heads/main` is not `main`.
                    uri("https://git.test/acme/app/build.yml@refs/heads/x@refs/heads/main"),
                ],
            ),
            (
                "https://git.test/acme/app/build.yml@refs/tags/v*",
                vec![uri("https://git.test/acme/app/build.yml@refs/tags/v1")],
                vec![uri(WORKFLOW_URI), uri("https://git.test/acme/app/build.yml@refs/tags/v1@x")],
            ),
            (
                "joe@acme.test",
                vec![email("joe@acme.test")],
                vec![uri("joe@acme.test"), email("joe@acme.test.evil")],
            ),
            (
                "*@acme.test",
                vec![email("joe@acme.test")],
                vec![email("joe@evil@acme.test"), email("joe@other.test")],
            ),
        ] {
            let parsed = SanPattern::new(pattern).unwrap();
            assert!(yes.iter().all(|san| parsed.matches(san)), "{pattern} {yes:?}");
            assert!(!no.iter().any(|san| parsed.matches(san)), "{pattern} {no:?}");
        }
        for bad in
            ["", "*", "joe", "https://", "https://*/x", "https://git*/x", "*://git.test/x", "joe@*", "@"]
        {
            assert_eq!(SanPattern::new(bad), None, "{bad}");
        }
    }

    /// The signer in one run of a CI job.
    fn job_signer(runner: &str, run: &str) -> Signer {
        let claims =
            [(CertificateClaim::RunnerEnvironment, runner), (CertificateClaim::RunInvocationUri, run)];
        Signer::Certificate(Box::new(CertificateIdentity {
            issuer: "https://issuer.test".to_owned(),
            san: SubjectAlternativeName::Uri(WORKFLOW_URI.to_owned()),
            claims: claims.map(|(claim, value)| (claim, value.to_owned())).into(),
        }))
    }

    #[test]
    fn an_accepted_job_may_differ_only_in_its_run() {
        let accepted = AcceptedSigner::from(&job_signer("hosted", "1"));
        assert!(accepted.accepts(&job_signer("hosted", "2")));
        assert!(!accepted.accepts(&job_signer("private", "1")));
    }

    #[test]
    fn messages_name_the_workflow_the_issuer_and_the_required_claims() {
        let signer = job_signer("hosted", "1");
        let accepted = AcceptedSigner::from(&signer).to_string();
        for text in [&signer.to_string(), &accepted] {
            assert!(text.contains(WORKFLOW_URI) && text.contains("https://issuer.test"), "{text}");
        }
        assert!(accepted.contains("runner_environment \"hosted\""), "{accepted}");
    }
}
