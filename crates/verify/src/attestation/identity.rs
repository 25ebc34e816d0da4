//! The identity and build claims in a Fulcio certificate (sigstore/fulcio, `docs/oid-info.md`).

use std::collections::BTreeMap;
use std::fmt;

use quorate_types::reason::Reason;
use serde::Deserialize;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;
use x509_cert::der::asn1::Utf8StringRef;
use x509_cert::der::oid::AssociatedOid as _;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

/// The prefix of the OIDs of Fulcio's extensions.
const FULCIO_OID_PREFIX: &str = "1.3.6.1.4.1.57264.1.";
/// The extensions with the issuer: the deprecated one with a bare string, and the one with a DER
/// `UTF8String`.
const ISSUER_EXTENSIONS: (u8, u8) = (1, 8);
const MAX_TEXT_BYTES: usize = 1024;

/// The identity in a Fulcio certificate. It is only trustworthy after the certificate was verified, as in an
/// [`Attestation`](super::Attestation).
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CertificateIdentity {
    /// The OIDC issuer that authenticated the holder to Fulcio.
    pub issuer: String,
    /// The only subject alternative name of the certificate.
    pub san: SubjectAlternativeName,
    /// Claims from the issuer's token, such as the built repository.
    pub claims: BTreeMap<CertificateClaim, String>,
}

/// A subject alternative name. Fulcio issues certificates with these two types.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum SubjectAlternativeName {
    /// An `rfc822Name`: a person, or a service account.
    Email(String),
    /// A `uniformResourceIdentifier`: a workload, such as a CI job.
    Uri(String),
}

macro_rules! claims {
    ($($name:ident = $number:literal, $field:literal, $doc:literal;)*) => {
        /// A claim that Fulcio copies from a CI job's token to the extension `1.3.6.1.4.1.57264.1.N`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
        pub enum CertificateClaim {
            $(#[doc = $doc] #[serde(rename = $field)] $name,)*
        }

        impl CertificateClaim {
            fn from_extension(number: u8) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }

            /// The claim's name in policies and output, which follows Fulcio's.
            pub fn as_str(self) -> &'static str {
                match self { $(Self::$name => $field,)* }
            }
        }
    };
}

claims! {
    BuildSignerUri = 9, "build_signer_uri", "The workflow file that contains the signing job, with its ref.";
    BuildSignerDigest = 10, "build_signer_digest", "The commit of the workflow file that contains the signing job.";
    RunnerEnvironment = 11, "runner_environment", "The type of the runner, such as `github-hosted`.";
    SourceRepositoryUri = 12, "source_repository_uri", "The repository that was built.";
    SourceRepositoryDigest = 13, "source_repository_digest", "The commit that was built.";
    SourceRepositoryRef = 14, "source_repository_ref", "The git ref that was built.";
    SourceRepositoryIdentifier = 15, "source_repository_identifier", "The repository's ID, which does not change if the repository is renamed.";
    SourceRepositoryOwnerUri = 16, "source_repository_owner_uri", "The owner of the repository.";
    SourceRepositoryOwnerIdentifier = 17, "source_repository_owner_identifier", "The owner's ID, which does not change if the owner is renamed.";
    BuildConfigUri = 18, "build_config_uri", "The top-level workflow file of the run, with its ref.";
    BuildConfigDigest = 19, "build_config_digest", "The commit of the run's top-level workflow file.";
    BuildTrigger = 20, "build_trigger", "The event that triggered the build, such as `push`.";
    RunInvocationUri = 21, "run_invocation_uri", "The URL of the CI run.";
    SourceRepositoryVisibilityAtSigning = 22, "source_repository_visibility_at_signing", "The repository's visibility at the time of the signature, such as `public`.";
    DeploymentEnvironment = 23, "deployment_environment", "The job's deployment environment, such as `production`.";
    TokenSubject = 24, "token_subject", "The `sub` claim of the token.";
}

impl SubjectAlternativeName {
    /// The name without its type.
    pub fn as_str(&self) -> &str {
        match self {
            Self::Email(name) | Self::Uri(name) => name,
        }
    }
}

impl fmt::Display for CertificateIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} of {:?}", self.san.as_str(), self.issuer)
    }
}

impl CertificateIdentity {
    /// The value of a claim, if the certificate has it.
    pub fn claim(&self, claim: CertificateClaim) -> Option<&str> {
        self.claims.get(&claim).map(String::as_str)
    }

    /// Reads the identity from a certificate, without verifying the certificate.
    ///
    /// # Errors
    /// - `certificate-malformed` if the certificate or one of Fulcio's extensions cannot be read.
    /// - `certificate-identity` if the certificate does not name exactly one holder and one issuer, or if a
    ///   deprecated extension contradicts its replacement.
    pub fn from_der(certificate: &[u8]) -> Result<Self, (Reason, String)> {
        let certificate = Certificate::from_der(certificate).map_err(|error| malformed(error.to_string()))?;
        let extensions = certificate.tbs_certificate.extensions.unwrap_or_default();

        let mut sans = None;
        let mut fulcio_extensions: BTreeMap<u8, &[u8]> = BTreeMap::new();
        for (at, extension) in extensions.iter().enumerate() {
            let id = extension.extn_id;
            // Parsers differ in whether the first or the last duplicate applies.
            if extensions.iter().skip(at + 1).any(|other| other.extn_id == id) {
                return Err(malformed(format!("the certificate has the extension {id} twice")));
            }

            let value = extension.extn_value.as_bytes();
            if id == SubjectAltName::OID {
                let read = SubjectAltName::from_der(value);
                sans =
                    Some(read.map_err(|error| malformed(format!("the subject alternative name: {error}")))?);
            } else if let Some(number) =
                id.to_string().strip_prefix(FULCIO_OID_PREFIX).and_then(|n| n.parse().ok())
            {
                fulcio_extensions.insert(number, value);
            }
        }

        let san = parse_single_name(sans.as_ref())?;
        let extension_text = |number: u8| decode_extension(&fulcio_extensions, number);

        let mut claims = BTreeMap::new();
        // Fulcio specifies extensions up to 24 as text. Later ones are not read.
        let known =
            fulcio_extensions.keys().filter_map(|n| Some((*n, CertificateClaim::from_extension(*n)?)));
        for (number, claim) in known {
            if let Some(value) = extension_text(number)? {
                claims.insert(claim, value);
            }
        }

        let old = extension_text(ISSUER_EXTENSIONS.0)?;
        let new = extension_text(ISSUER_EXTENSIONS.1)?;
        if let (Some(old), Some(new)) = (&old, &new)
            && old != new
        {
            return Err(ambiguous_identity(format!(
                "the certificate names two issuers, {old:?} and {new:?}"
            )));
        }
        let issuer =
            new.or(old).ok_or_else(|| ambiguous_identity("the certificate names no issuer".to_owned()))?;

        let identity = Self { issuer, san, claims };
        check_deprecated_claims(&identity, &fulcio_extensions)?;

        Ok(identity)
    }
}

/// Returns the only subject alternative name of a certificate.
fn parse_single_name(sans: Option<&SubjectAltName>) -> Result<SubjectAlternativeName, (Reason, String)> {
    match sans.map(|sans| sans.0.as_slice()) {
        Some([GeneralName::Rfc822Name(name)]) => {
            check_text_length(name.as_str()).map(SubjectAlternativeName::Email).map_err(malformed)
        }
        Some([GeneralName::UniformResourceIdentifier(name)]) => {
            check_text_length(name.as_str()).map(SubjectAlternativeName::Uri).map_err(malformed)
        }
        Some([_]) => Err(ambiguous_identity(
            "the certificate's subject is neither an email address nor a URI".to_owned(),
        )),
        names => {
            let count = names.map_or(0, <[GeneralName]>::len);
            Err(ambiguous_identity(format!("the certificate names {count} subjects, not one")))
        }
    }
}

/// Returns the text of the Fulcio extension `number`, if the certificate has it.
fn decode_extension(
    fulcio_extensions: &BTreeMap<u8, &[u8]>,
    number: u8,
) -> Result<Option<String>, (Reason, String)> {
    let Some(value) = fulcio_extensions.get(&number) else { return Ok(None) };

    let decoded = if number < ISSUER_EXTENSIONS.1 {
        std::str::from_utf8(value).map_err(|error| error.to_string())
    } else {
        Utf8StringRef::from_der(value).map(|text| text.as_str()).map_err(|error| error.to_string())
    };
    decoded
        .and_then(check_text_length)
        .map(Some)
        .map_err(|error| malformed(format!("the extension {FULCIO_OID_PREFIX}{number}: {error}")))
}

/// Checks that each deprecated Fulcio extension agrees with its replacement.
fn check_deprecated_claims(
    identity: &CertificateIdentity,
    fulcio_extensions: &BTreeMap<u8, &[u8]>,
) -> Result<(), (Reason, String)> {
    for (number, claim) in [
        (2, CertificateClaim::BuildTrigger),
        (3, CertificateClaim::SourceRepositoryDigest),
        (5, CertificateClaim::SourceRepositoryUri),
        (6, CertificateClaim::SourceRepositoryRef),
    ] {
        let Some(old) = decode_extension(fulcio_extensions, number)? else { continue };
        let Some(new) = identity.claim(claim) else { continue };

        // The deprecated extension has `OWNER/REPOSITORY`, and its replacement the URL.
        let is_same = match claim {
            CertificateClaim::SourceRepositoryUri => {
                new.strip_suffix(old.as_str()).is_some_and(|before| before.ends_with('/'))
            }
            _ => new == old,
        };
        if !is_same {
            return Err(ambiguous_identity(format!(
                "{} is {new:?}, but the deprecated extension has {old:?}",
                claim.as_str()
            )));
        }
    }

    Ok(())
}

fn malformed(why: String) -> (Reason, String) {
    (Reason::CertificateMalformed, why)
}

fn ambiguous_identity(why: String) -> (Reason, String) {
    (Reason::CertificateIdentity, why)
}

fn check_text_length(text: &str) -> Result<String, String> {
    if text.is_empty() || text.len() > MAX_TEXT_BYTES {
        return Err(format!("the text has {} bytes, not 1 to {MAX_TEXT_BYTES}", text.len()));
    }
    Ok(text.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_neither_empty_nor_too_long() {
        for (length, is_accepted) in
            [(0, false), (1, true), (MAX_TEXT_BYTES, true), (MAX_TEXT_BYTES + 1, false)]
        {
            let address = "a".repeat(length).try_into().unwrap();
            let name = parse_single_name(Some(&SubjectAltName(vec![GeneralName::Rfc822Name(address)])));
            assert_eq!(
                name.err().map(|(reason, _)| reason),
                (!is_accepted).then_some(Reason::CertificateMalformed)
            );
        }
    }

    #[test]
    fn a_deprecated_extension_must_agree_with_its_replacement() {
        const REPOSITORY: &str = "https://github.com/acme/app";
        for (number, claim, value, agreeing, differing) in [
            (2, CertificateClaim::BuildTrigger, "push", "push", "pull_request"),
            (3, CertificateClaim::SourceRepositoryDigest, "5f1c2d9", "5f1c2d9", "91bcabc"),
            (5, CertificateClaim::SourceRepositoryUri, REPOSITORY, "acme/app", "acme/fork"),
            (5, CertificateClaim::SourceRepositoryUri, REPOSITORY, "acme/app", "me/app"),
            (6, CertificateClaim::SourceRepositoryRef, "refs/heads/main", "refs/heads/main", "main"),
        ] {
            let identity = CertificateIdentity {
                issuer: "https://ci.test".to_owned(),
                san: SubjectAlternativeName::Uri(REPOSITORY.to_owned()),
                claims: [(claim, value.to_owned())].into(),
            };
            let check = |old: &str| {
                check_deprecated_claims(&identity, &[(number, old.as_bytes())].into())
                    .map_err(|(reason, _)| reason)
            };
            assert_eq!(check(agreeing), Ok(()), "{agreeing}");
            assert_eq!(check(differing), Err(Reason::CertificateIdentity), "{differing}");
        }
    }
}
