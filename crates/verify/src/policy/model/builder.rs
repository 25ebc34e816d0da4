//! Builders, their credentials, and how votes must differ to count separately.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::{NixSystem, Slot};
use serde::Deserialize;

use crate::attestation::{AcceptedSigner, PublicKey, Signer};

/// A builder that may vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Builder {
    /// The name in output. Statements may also use it as `builder.id`.
    pub name: String,
    /// The organisation behind the builder. The quorum counts operators.
    pub operator: String,
    /// The keys and certificate identities that may sign for the builder. There is at least one.
    pub credentials: Vec<BuilderCredential>,
    /// The name of the `[trust]` table that all credentials are verified with.
    pub trust: String,
    /// The tag suffixes of its votes on registries without the referrers API.
    pub slots: Vec<Slot>,
    pub(crate) ids: BTreeSet<String>,
    /// The systems that it may vote for. `None`: all.
    pub(crate) systems: Option<BTreeSet<NixSystem>>,
    /// Its organisation, jurisdiction, infrastructure and issuer, as far as the policy names them.
    pub(crate) domains: BTreeMap<IndependenceDomain, String>,
}

/// A property in which builders must differ for their votes to count separately.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum IndependenceDomain {
    /// The organisation behind a builder. Votes of one operator never count twice.
    Operator,
    /// The organisation that owns or controls the operator.
    Organisation,
    /// The jurisdiction that the operator is subject to.
    Jurisdiction,
    /// The cloud, data centre or kind of machine that the builder runs on.
    Infrastructure,
    /// The issuer of the builder's certificates. For a builder that only has keys, this is the builder
    /// itself.
    Issuer,
}

/// The properties in which votes must differ: always the operator, and those in `distinct_by`.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "RawDomains")]
pub struct IndependenceDomains(BTreeSet<IndependenceDomain>);

#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "a domain, or a list of them: operator, organisation, jurisdiction, infrastructure or issuer"
)]
enum RawDomains {
    One(IndependenceDomain),
    More(Vec<IndependenceDomain>),
}

/// A key or certificate identity of a builder, and when it is valid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BuilderCredential {
    /// The key, or the certificates that match.
    pub may_sign: AcceptedSigner,
    /// Which signed data proves the commit.
    pub claims: CommitClaimSource,
    /// The verified times at which signatures count.
    pub window: ValidityPeriod,
    /// Whether and when the credential was revoked.
    pub revoked: Revocation,
}

/// A time span. It includes `from` and excludes `until`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct ValidityPeriod {
    /// The start, which is part of the window.
    pub from: Option<Timestamp>,
    /// The end, which is no longer part of the window.
    pub until: Option<Timestamp>,
}

/// Which signed data proves the commit that was built.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum CommitClaimSource {
    /// The certificate. Its repository, commit and ref must equal those of the statement.
    #[default]
    Source,
    /// Only the statement. For certificates of a workflow that builds other repositories.
    Workflow,
}

/// When a credential was revoked. Stricter values sort first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Revocation {
    /// An attacker may have had the credential at any time. No statement counts.
    Compromised,
    /// Statements with a verified time before this moment still count.
    From(Timestamp),
    /// The credential was not revoked.
    Never,
}

impl Builder {
    /// Whether the `builder.id` of a statement names this builder.
    pub fn has_name_or_id(&self, id: &str) -> bool {
        self.name == id || self.ids.contains(id)
    }

    /// The credential that made a signature, if it is one of this builder.
    pub fn find_credential(&self, signer: &Signer) -> Option<&BuilderCredential> {
        self.credentials.iter().find(|credential| credential.may_sign.accepts(signer))
    }

    /// Its keys that were not revoked.
    pub fn unrevoked_keys(&self) -> impl Iterator<Item = &PublicKey> {
        let valid = self.credentials.iter().filter(|credential| credential.revoked == Revocation::Never);
        valid.filter_map(|credential| match &credential.may_sign {
            AcceptedSigner::Key(key) => Some(key),
            AcceptedSigner::Certificate(_) => None,
        })
    }

    /// Whether it may vote for `system`.
    pub fn can_vote_for(&self, system: NixSystem) -> bool {
        self.systems.as_ref().is_none_or(|systems| systems.contains(&system))
    }

    /// Its value for a domain, or `None` if the policy does not state one.
    pub fn domain_value(&self, domain: IndependenceDomain) -> Option<&str> {
        match domain {
            IndependenceDomain::Operator => Some(&self.operator),
            other => self.domains.get(&other).map(String::as_str),
        }
    }

    /// Whether it has a credential that is not compromised.
    pub fn has_uncompromised_credential(&self) -> bool {
        self.credentials.iter().any(|credential| credential.revoked != Revocation::Compromised)
    }

    /// Whether it has a credential whose signature at `time` would count.
    pub fn can_sign_at(&self, time: Timestamp) -> bool {
        self.credentials.iter().any(|credential| credential.is_valid_at(time))
    }

    /// Whether it has a credential that is valid at `time`, or that becomes valid later.
    pub(crate) fn can_sign_at_or_after(&self, time: Timestamp) -> bool {
        self.credentials.iter().any(|credential| {
            let earliest = credential.window.from.map_or(time, |from| from.max(time));
            credential.is_valid_at(earliest)
        })
    }
}

impl BuilderCredential {
    fn is_valid_at(&self, time: Timestamp) -> bool {
        self.window.contains_range(time, time) && !self.revoked.is_revoked_at(time)
    }

    /// Whether it is limited to a time span, so that a statement needs a verified time.
    pub fn needs_verified_time(&self) -> bool {
        self.window != ValidityPeriod::default() || matches!(self.revoked, Revocation::From(_))
    }

    /// The issuer of the certificates. `None` for a key.
    pub fn issuer(&self) -> Option<&str> {
        match &self.may_sign {
            AcceptedSigner::Key(_) => None,
            AcceptedSigner::Certificate(matcher) => Some(&matcher.issuer),
        }
    }
}

impl IndependenceDomain {
    /// The name in a policy and in output.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Operator => "operator",
            Self::Organisation => "organisation",
            Self::Jurisdiction => "jurisdiction",
            Self::Infrastructure => "infrastructure",
            Self::Issuer => "issuer",
        }
    }
}

impl TryFrom<RawDomains> for IndependenceDomains {
    type Error = &'static str;

    fn try_from(raw: RawDomains) -> Result<Self, Self::Error> {
        let mut domains = Self::default();
        match raw {
            RawDomains::One(domain) => {
                domains.0.insert(domain);
            }
            RawDomains::More(list) => {
                if list.is_empty() || list.iter().collect::<BTreeSet<_>>().len() < list.len() {
                    return Err("distinct_by: the list is empty, or has a value twice");
                }
                domains.0.extend(list);
            }
        }
        Ok(domains)
    }
}

impl Default for IndependenceDomains {
    fn default() -> Self {
        Self(BTreeSet::from([IndependenceDomain::Operator]))
    }
}

impl IndependenceDomains {
    /// All domains. The operator is the first.
    pub fn iter(&self) -> impl Iterator<Item = IndependenceDomain> {
        self.0.iter().copied()
    }

    /// The domains other than the operator, as text: `jurisdiction and infrastructure`.
    pub fn describe_extra_domains(&self) -> Option<String> {
        let named: Vec<_> = self.iter().skip(1).map(IndependenceDomain::as_str).collect();
        (!named.is_empty()).then(|| named.join(" and "))
    }
}

impl ValidityPeriod {
    /// Whether both moments are in the window.
    pub fn contains_range(&self, earliest: Timestamp, latest: Timestamp) -> bool {
        self.from.is_none_or(|from| from <= earliest) && self.until.is_none_or(|until| latest < until)
    }

    /// Whether the window contains no moment at all.
    pub(crate) fn is_empty(&self) -> bool {
        matches!((self.from, self.until), (Some(from), Some(until)) if from >= until)
    }
}

impl Revocation {
    /// The revocation that lets fewer statements count.
    pub(crate) fn stricter(self, other: Self) -> Self {
        self.min(other)
    }

    /// Whether a statement with this verified time comes too late to count.
    pub fn is_revoked_at(self, time: Timestamp) -> bool {
        match self {
            Self::Compromised => true,
            Self::From(from) => time >= from,
            Self::Never => false,
        }
    }
}
