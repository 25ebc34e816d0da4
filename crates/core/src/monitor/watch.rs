//! Matches log entries against the builders of a policy.

use memchr::memmem::Finder;

use super::entry::{self, By, Signed};
use crate::attestation::{AcceptedSigner, CertificateIdentity, Signer};
use crate::policy::Policy;

/// The keys and certificate identities of all builders of a policy.
#[derive(Debug, Clone)]
pub struct Watch {
    /// The keys in DER, each with its builder.
    keys: Vec<(Vec<u8>, Who)>,
    /// The certificate identities, each with its builder and a searcher for the longest literal part of its
    /// SAN.
    named: Vec<(AcceptedSigner, Who, Finder<'static>)>,
}

/// The builder that a signature belongs to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Who {
    /// The builder's name.
    pub builder: String,
    /// A description of the builder's matching key or certificate identity.
    pub signer: String,
}

/// A signature in the name of a builder.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// The builder.
    pub who: Who,
    /// The digest of the signed data.
    pub signed: Signed,
    /// The certificate of a keyless signature. It is not verified yet, and some logs accept self-signed
    /// certificates.
    pub certificate: Option<Vec<u8>>,
}

impl Watch {
    /// Looks for all builders of a policy.
    pub fn new(policy: &Policy) -> Self {
        let (mut keys, mut named) = (Vec::new(), Vec::new());
        for builder in policy.builders() {
            for credential in &builder.credentials {
                let who = Who { builder: builder.name.clone(), signer: credential.may_sign.to_string() };
                match &credential.may_sign {
                    AcceptedSigner::Key(key) => keys.push((key.to_der(), who)),
                    AcceptedSigner::Certificate(matcher) => {
                        let parts = matcher.san.glob().as_str().split('*');
                        let longest = parts.max_by_key(|part| part.len()).unwrap_or_default();
                        named.push((credential.may_sign.clone(), who, Finder::new(longest).into_owned()));
                    }
                }
            }
        }
        Self { keys, named }
    }

    /// The first signature of a builder in a log entry.
    pub fn find(&self, entry: &[u8]) -> Option<Found> {
        let (signed, by) = entry::read(entry)?;
        by.into_iter().find_map(|by| match by {
            By::Key(key) => {
                let (_, who) = self.keys.iter().find(|(known, _)| *known == key)?;
                Some(Found { who: who.clone(), signed, certificate: None })
            }
            By::Certificate(certificate) => {
                // Most certificates belong to other projects. A byte search avoids parsing them.
                let has = |part: &Finder<'_>| part.find(&certificate).is_some();
                let mut near = self.named.iter().filter(|(_, _, part)| has(part)).peekable();
                near.peek()?;
                let signer = Signer::Certificate(Box::new(CertificateIdentity::from_der(&certificate).ok()?));
                let (_, who, _) = near.find(|(may, ..)| may.accepts(&signer))?;
                Some(Found { who: who.clone(), signed, certificate: Some(certificate) })
            }
        })
    }
}
