//! The search index of a Rekor v1: the UUIDs of entries under names in lower case.

use std::collections::{BTreeMap, BTreeSet};

use der::Decode;
use serde_json::Value;
use x509_cert::Certificate;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::GeneralName;

use super::{to_canonical_pem, to_hex};
use crate::fulcio::from_pem;
use crate::sha256;

/// The longest `subject` of a query, in characters.
const MAX_SUBJECT_LENGTH: usize = 512;

#[derive(Default)]
pub(super) struct SearchIndex {
    uuids: BTreeMap<String, BTreeSet<String>>,
    /// Whether the field `subject` of a query is unknown.
    pub(super) ignores_subjects: bool,
}

impl SearchIndex {
    /// Lists a `dsse` or `intoto` entry under its signers, its payload, and the subjects of the statement in the payload.
    pub(super) fn add(&mut self, uuid: &str, body: &str, payload: &[u8]) {
        let mut names = vec![format!("sha256:{}", to_hex(&sha256(payload)))];

        let body: Value = serde_json::from_str(body).unwrap_or_default();
        let spec = &body["spec"];
        let verifiers = list_items(&spec["signatures"]).map(|signature| &signature["verifier"]);
        let keys =
            list_items(&spec["content"]["envelope"]["signatures"]).map(|signature| &signature["publicKey"]);
        for pem in verifiers.chain(keys).filter_map(to_canonical_pem) {
            names.push(format!("sha256:{}", to_hex(&sha256(pem.as_bytes()))));
            names.extend(list_certificate_names(&pem).unwrap_or_default());
        }

        let statement: Value = serde_json::from_slice(payload).unwrap_or_default();
        let digests =
            list_items(&statement["subject"]).filter_map(|subject| subject["digest"]["sha256"].as_str());
        names.extend(digests.map(|digest| format!("sha256:{digest}")));

        for name in names {
            self.uuids.entry(name.to_lowercase()).or_default().insert(uuid.to_owned());
        }
    }

    /// The UUIDs that match any field of a query, or the reason why the query is invalid.
    pub(super) fn search(&self, query: &Value) -> Result<Vec<String>, &'static str> {
        let email = query["email"].as_str();
        if email.is_some_and(|email| !email.contains('@')) {
            return Err("email in body must be of type email");
        }
        let subject = query["subject"].as_str().filter(|_| !self.ignores_subjects);
        if subject.is_some_and(|subject| subject.chars().count() > MAX_SUBJECT_LENGTH) {
            return Err("subject in body is too long");
        }

        let hash =
            query["hash"].as_str().map(|hash| format!("sha256:{}", hash.trim_start_matches("sha256:")));
        // Without the prefix, so this field finds no `dsse` or `intoto` entry.
        let key = to_canonical_pem(&query["publicKey"]["content"]).map(|pem| to_hex(&sha256(pem.as_bytes())));

        let names = [hash.as_deref(), key.as_deref(), email, subject].into_iter().flatten();
        let found: BTreeSet<&String> =
            names.filter_map(|name| self.uuids.get(&name.to_lowercase())).flatten().collect();
        Ok(found.into_iter().cloned().collect())
    }
}

fn list_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The email addresses and URIs of a certificate. `None` for a key.
fn list_certificate_names(pem: &str) -> Option<Vec<String>> {
    let certificate = Certificate::from_der(&from_pem(pem)?.1).ok()?;
    let (_, SubjectAltName(names)) =
        certificate.tbs_certificate().get_extension::<SubjectAltName>().ok()??;
    let names = names.iter().filter_map(|name| match name {
        GeneralName::Rfc822Name(text) | GeneralName::UniformResourceIdentifier(text) => {
            Some(text.as_str().to_owned())
        }
        _ => None,
    });
    Some(names.collect())
}
