//! `[[builder]]`: a builder that may vote, with its keys and certificate identities.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::fields;
use quorate_types::oci::{NixSystem, Slot};
use serde::Deserialize;

use super::error::{PolicyError, check_name, check_text, table_error};
use crate::attestation::signer::SanPattern;
use crate::attestation::{AcceptedSigner, CertificateClaim, CertificateMatcher, NamedTrusts, PublicKey};
use crate::policy::model::builder::{
    Builder, BuilderCredential, CommitClaimSource, IndependenceDomain, Revocation, ValidityPeriod,
};
use crate::policy::model::time_values::PolicyTimestamp;

/// The maximum length of an issuer, a `san` or a claim.
const MAX_CLAIM_BYTES: usize = 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a `[[builder]]` table")]
pub(super) struct RawBuilder {
    pub(super) name: String,
    operator: String,
    key: Option<String>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    keys: Vec<RawBuilderKey>,
    issuer: Option<String>,
    san: Option<String>,
    claims: Option<CommitClaimSource>,
    require: Option<BTreeMap<CertificateClaim, String>>,
    #[serde(default, deserialize_with = "fields::parse_tables")]
    identities: Vec<RawBuilderIdentity>,
    trust: Option<String>,
    revoked: Option<RawRevocation>,
    systems: Option<Vec<String>>,
    organisation: Option<String>,
    jurisdiction: Option<String>,
    infrastructure: Option<String>,
    #[serde(default)]
    ids: Vec<String>,
    #[serde(default)]
    slots: Vec<String>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `key`, as in `keys = [{ key = \"a.pub\" }]`")]
struct RawBuilderKey {
    key: String,
    from: Option<PolicyTimestamp>,
    until: Option<PolicyTimestamp>,
    revoked: Option<RawRevocation>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a table with `issuer` and `san`")]
struct RawBuilderIdentity {
    issuer: String,
    san: String,
    #[serde(default)]
    claims: CommitClaimSource,
    #[serde(default)]
    require: BTreeMap<CertificateClaim, String>,
    from: Option<PolicyTimestamp>,
    until: Option<PolicyTimestamp>,
    revoked: Option<RawRevocation>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "lowercase", remote = "Self")]
enum RawRevocation {
    From(PolicyTimestamp),
    Compromised,
}

impl<'de> Deserialize<'de> for RawRevocation {
    /// Adds the valid forms to the error of the derived function.
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        const FORMS: &str = r#"`revoked = "compromised"` or `revoked = { from = 2026-01-01T00:00:00Z }`"#;

        Self::deserialize(deserializer).map_err(|error| {
            serde::de::Error::custom(format!("{}; use {FORMS}", error.to_string().trim_end()))
        })
    }
}

/// The names, ids, keys, certificates and slots of the builders so far, each with the name of its builder.
#[derive(Default)]
pub(super) struct DistinctBuilders {
    ids: BTreeMap<String, String>,
    keys: BTreeMap<PublicKey, String>,
    /// Patterns can overlap without being equal, so each is compared with all others.
    certificates: Vec<(CertificateMatcher, String)>,
    slots: BTreeMap<Slot, String>,
}

impl DistinctBuilders {
    /// Fails if a value of this builder is repeated.
    pub(super) fn add(&mut self, table: &str, builder: &Builder) -> Result<(), PolicyError> {
        let owner = || builder.name.clone();
        let refuse =
            |what: String, other: &str| Err(table_error(table, format!("{what} also belongs to {other:?}")));

        for id in std::iter::once(&builder.name).chain(&builder.ids) {
            if let Some(other) = self.ids.insert(id.clone(), owner()) {
                return refuse(format!("the name or id {id:?}"), &other);
            }
        }

        for credential in &builder.credentials {
            match &credential.may_sign {
                AcceptedSigner::Key(key) => {
                    if let Some(other) = self.keys.insert(key.clone(), owner()) {
                        return refuse(format!("the {key:?}"), &other);
                    }
                }
                AcceptedSigner::Certificate(matcher) => {
                    if let Some((_, other)) =
                        self.certificates.iter().find(|(other, _)| other.overlaps(matcher))
                    {
                        return refuse(format!("some certificate of {matcher}"), other);
                    }
                    self.certificates.push((matcher.clone(), owner()));
                }
            }
        }

        for slot in &builder.slots {
            if let Some(other) = self.slots.insert(slot.clone(), owner()) {
                return refuse(format!("the slot {:?}", slot.as_str()), &other);
            }
        }
        Ok(())
    }
}

/// Whether the value of `key` is the key itself, and not the path of its file.
fn is_inline_key(value: &str) -> bool {
    value.contains("-----BEGIN")
}

fn parse_builder_systems(table: &str, names: &[String]) -> Result<BTreeSet<NixSystem>, PolicyError> {
    if names.is_empty() {
        return Err(table_error(table, "systems: the list is empty, so the builder could never vote"));
    }

    let parse = |name| {
        NixSystem::from_any_name(name).map_err(|problem| table_error(table, format!("systems: {problem}")))
    };
    names.iter().map(String::as_str).map(parse).collect()
}

impl RawBuilder {
    pub(super) fn list_key_files(&self) -> impl Iterator<Item = &str> {
        let values = self.key.iter().chain(self.keys.iter().map(|entry| &entry.key));
        values.map(String::as_str).filter(|value| !is_inline_key(value))
    }

    /// `read_key_file` returns the text of a key file.
    pub(super) fn parse(
        self,
        table: &str,
        mut read_key_file: impl FnMut(&str) -> Result<String, String>,
    ) -> Result<Builder, PolicyError> {
        check_name(table, "name", &self.name)?;
        check_name(table, "operator", &self.operator)?;
        for id in &self.ids {
            check_name(table, "ids", id)?;
        }

        let keys = match (self.key, self.keys) {
            (Some(key), keys) if keys.is_empty() => {
                vec![RawBuilderKey { key, from: None, until: None, revoked: None }]
            }
            (None, keys) => keys,
            _ => return Err(table_error(table, "there must be either `key`, or `keys`")),
        };

        let identities = match (self.issuer, self.san, self.identities) {
            (Some(issuer), Some(san), identities) if identities.is_empty() => {
                vec![RawBuilderIdentity {
                    issuer,
                    san,
                    claims: self.claims.unwrap_or_default(),
                    require: self.require.unwrap_or_default(),
                    from: None,
                    until: None,
                    revoked: None,
                }]
            }
            (None, None, identities) if self.claims.is_none() && self.require.is_none() => identities,
            _ => {
                return Err(table_error(
                    table,
                    "there must be either `issuer` and `san`, with `claims` and `require`, or `identities`",
                ));
            }
        };

        let builder_revocation = Revocation::from(self.revoked);
        let mut credentials = Vec::new();
        for key in keys {
            let signer = key.load_key(table, &mut read_key_file)?;
            let label = format!("key `{}`", key.key);
            let window = parse_validity_period(table, &label, key.from, key.until)?;
            let revoked = builder_revocation.stricter(key.revoked.into());
            credentials.push(BuilderCredential {
                may_sign: signer,
                claims: CommitClaimSource::Workflow,
                window,
                revoked,
            });
        }
        for identity in identities {
            let matcher = identity.to_matcher(table)?;
            let label = format!("san `{}`", identity.san);
            let window = parse_validity_period(table, &label, identity.from, identity.until)?;
            let revoked = builder_revocation.stricter(identity.revoked.into());
            let signer = AcceptedSigner::Certificate(matcher);
            credentials.push(BuilderCredential {
                may_sign: signer,
                claims: identity.claims,
                window,
                revoked,
            });
        }
        if credentials.is_empty() {
            return Err(table_error(
                table,
                "there must be `key`, `keys`, `issuer` and `san`, or `identities`",
            ));
        }

        let systems = self.systems.map(|names| parse_builder_systems(table, &names)).transpose()?;

        let domains = [
            (IndependenceDomain::Organisation, self.organisation),
            (IndependenceDomain::Jurisdiction, self.jurisdiction),
            (IndependenceDomain::Infrastructure, self.infrastructure),
        ];
        let mut domains: BTreeMap<IndependenceDomain, String> =
            domains.into_iter().filter_map(|(domain, text)| Some((domain, text?))).collect();
        for (domain, text) in &domains {
            check_name(table, domain.as_str(), text)?;
        }
        if let Some(issuer) = find_only_issuer(&self.name, &credentials) {
            domains.insert(IndependenceDomain::Issuer, issuer);
        }

        let slots = parse_slots(table, &self.name, &self.slots)?;
        Ok(Builder {
            name: self.name,
            operator: self.operator,
            credentials,
            trust: self.trust.unwrap_or_else(|| NamedTrusts::DEFAULT.to_owned()),
            slots,
            ids: self.ids.into_iter().collect(),
            systems,
            domains,
        })
    }
}

/// The issuer of a builder's certificates, or `None` if there are several issuers.
fn find_only_issuer(builder_name: &str, credentials: &[BuilderCredential]) -> Option<String> {
    let issuers: BTreeSet<&str> = credentials.iter().filter_map(BuilderCredential::issuer).collect();
    match issuers.first() {
        // A builder without certificates is its own issuer.
        None => Some(builder_name.to_owned()),
        Some(&issuer) if issuers.len() == 1 => Some(issuer.to_owned()),
        Some(_) => None,
    }
}

/// The slots of a builder. By default, it has one slot that is named after it.
fn parse_slots(table: &str, builder_name: &str, slots: &[String]) -> Result<Vec<Slot>, PolicyError> {
    if slots.is_empty() {
        let problem = "name: it becomes a part of registry tags, so use at most 32 ASCII letters, digits, spaces and `._-`, or \
                   add a line such as `slots = [\"home\"]`";
        return Ok(vec![Slot::from_builder_name(builder_name).map_err(|_| table_error(table, problem))?]);
    }

    slots
        .iter()
        .map(|slot| slot.parse().map_err(|error| table_error(table, format!("slots: {error}"))))
        .collect()
}

impl From<Option<RawRevocation>> for Revocation {
    fn from(raw: Option<RawRevocation>) -> Self {
        match raw {
            None => Self::Never,
            Some(RawRevocation::From(moment)) => Self::From(moment.0),
            Some(RawRevocation::Compromised) => Self::Compromised,
        }
    }
}

impl RawBuilderKey {
    fn load_key(
        &self,
        table: &str,
        read_key_file: &mut impl FnMut(&str) -> Result<String, String>,
    ) -> Result<AcceptedSigner, PolicyError> {
        let file;
        let pem = if is_inline_key(&self.key) {
            &self.key
        } else {
            file = read_key_file(&self.key).map_err(|problem| table_error(table, problem))?;
            &file
        };

        let public =
            PublicKey::from_text(pem).map_err(|error| table_error(table, format!("key: {error}")))?;
        Ok(AcceptedSigner::Key(public))
    }
}

impl RawBuilderIdentity {
    fn to_matcher(&self, table: &str) -> Result<CertificateMatcher, PolicyError> {
        check_text(table, "issuer", &self.issuer, MAX_CLAIM_BYTES)?;
        check_text(table, "san", &self.san, MAX_CLAIM_BYTES)?;
        for (claim, value) in &self.require {
            check_text(table, claim.as_str(), value, MAX_CLAIM_BYTES)?;
            if value.contains('*') {
                return Err(table_error(
                    table,
                    format!("{}: only `san` may contain patterns", claim.as_str()),
                ));
            }
        }
        if self.issuer.contains('*') {
            return Err(table_error(table, "issuer: only `san` may contain patterns"));
        }

        let san = SanPattern::new(&self.san).ok_or_else(|| {
            table_error(table, "san: it must be a URI or an email address whose host has no `*`")
        })?;
        // A certificate for an email address does not contain what was built.
        if matches!(san, SanPattern::Email(_)) && self.claims == CommitClaimSource::Source {
            return Err(table_error(
                table,
                "san: an email address does not name a source: it needs `claims = \"workflow\"`",
            ));
        }

        Ok(CertificateMatcher { issuer: self.issuer.clone(), san, claims: self.require.clone() })
    }
}

fn parse_validity_period(
    table: &str,
    label: &str,
    from: Option<PolicyTimestamp>,
    until: Option<PolicyTimestamp>,
) -> Result<ValidityPeriod, PolicyError> {
    let window = ValidityPeriod { from: from.map(|m| m.0), until: until.map(|m| m.0) };
    if window.is_empty() {
        return Err(table_error(table, format!("{label}: `from` is not before `until`")));
    }
    Ok(window)
}
