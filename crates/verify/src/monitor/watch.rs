//! Matches log entries against the builders of a policy.

use memchr::memmem::Finder;

use super::entry::{self, LogEntrySigner, SignedDigest};
use crate::attestation::source::is_same_source;
use crate::attestation::{AcceptedSigner, CertificateClaim, CertificateIdentity, Signer};
use crate::policy::Policy;
use crate::policy::model::builder::{BuilderCredential, CommitClaimSource};

/// The keys and certificate identities of all builders of a policy.
#[derive(Debug, Clone)]
pub struct BuilderWatchList {
    /// The keys in DER, each with its builder.
    keys: Vec<(Vec<u8>, WatchedSigner)>,
    /// The certificate identities, each with its builder and a searcher for the longest literal part of its
    /// SAN.
    identities: Vec<(BuilderCredential, WatchedSigner, Finder<'static>)>,
    /// The git repositories of all rules. `None` if a rule allows any.
    sources: Option<Vec<String>>,
}

/// The builder that a signature belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchedSigner {
    /// The builder's name.
    pub builder: String,
    /// A description of the builder's matching key or certificate identity.
    pub signer: String,
}

/// A signature in the name of a builder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuilderSignature {
    /// The builder.
    pub who: WatchedSigner,
    /// The digest of the signed data.
    pub signed: SignedDigest,
    /// The certificate of a keyless signature. It is not verified yet, and some logs accept self-signed
    /// certificates.
    pub certificate: Option<Vec<u8>>,
}

impl BuilderWatchList {
    /// Looks for all builders of a policy.
    pub fn new(policy: &Policy) -> Self {
        let mut keys = Vec::new();
        let mut identities = Vec::new();
        for builder in policy.builders() {
            for credential in &builder.credentials {
                let watched =
                    WatchedSigner { builder: builder.name.clone(), signer: credential.may_sign.to_string() };
                match &credential.may_sign {
                    AcceptedSigner::Key(key) => keys.push((key.to_der(), watched)),
                    AcceptedSigner::Certificate(matcher) => {
                        let parts = matcher.san.glob().as_str().split('*');
                        let longest = parts.max_by_key(|part| part.len()).unwrap_or_default();
                        identities.push((credential.clone(), watched, Finder::new(longest).into_owned()));
                    }
                }
            }
        }

        let rules = policy.image_rules();
        let is_limited = rules.iter().all(|rule| !rule.sources.is_empty());
        let sources = is_limited.then(|| rules.iter().flat_map(|rule| &rule.sources).cloned().collect());
        Self { keys, identities, sources }
    }

    /// Whether a certificate states a git repository that no rule allows.
    fn is_of_other_project(&self, identity: &CertificateIdentity) -> bool {
        let Some(stated) = identity.claim(CertificateClaim::SourceRepositoryUri) else { return false };
        self.sources
            .as_ref()
            .is_some_and(|sources| !sources.iter().any(|source| is_same_source(source, stated)))
    }

    /// The first signature of a builder in a log entry.
    pub fn find_builder_signature(&self, entry: &[u8]) -> Option<BuilderSignature> {
        let (signed, signers) = entry::parse_log_entry(entry)?;
        signers.into_iter().find_map(|signer| self.match_signer(signer, signed))
    }

    fn match_signer(&self, signer: LogEntrySigner, signed: SignedDigest) -> Option<BuilderSignature> {
        match signer {
            LogEntrySigner::Key(key) => {
                let (_, who) = self.keys.iter().find(|(known, _)| *known == key)?;
                Some(BuilderSignature { who: who.clone(), signed, certificate: None })
            }
            LogEntrySigner::Certificate(certificate) => {
                // Most certificates belong to other projects. A byte search avoids parsing them.
                let is_in_certificate = |part: &Finder<'_>| part.find(&certificate).is_some();
                let mut candidates =
                    self.identities.iter().filter(|(_, _, part)| is_in_certificate(part)).peekable();
                candidates.peek()?;

                let identity = CertificateIdentity::from_der(&certificate).ok()?;
                let is_of_other_project = self.is_of_other_project(&identity);
                let signer = Signer::Certificate(Box::new(identity));

                // All callers of a shared workflow have its SAN, but `claims = "source"` lets only allowed sources vote.
                let (_, who, _) = candidates.find(|(credential, ..)| {
                    credential.may_sign.accepts(&signer)
                        && !(is_of_other_project && credential.claims == CommitClaimSource::Source)
                })?;
                Some(BuilderSignature { who: who.clone(), signed, certificate: Some(certificate) })
            }
        }
    }
}
