//! Reads a Sigstore trusted root (sigstore/protobuf-specs, `sigstore_trustroot.proto`) entry by entry.
//!
//! An entry that cannot be read is ignored, with a note. This can only remove trust. Decisions that do not need the
//! entry still work, for example when a log has a new type of key.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, json};
use quorate_types::text::{to_printable_line, truncate_explanation};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use sigstore_crypto::KeyAlgorithm;
use sigstore_trust_root::{
    CertificateAuthority, CertificateTransparencyLog, TimestampAuthority, TransparencyLog, TrustedRoot,
};
use sigstore_types::{DerCertificate, DerPublicKey, TimeRange};
use sigstore_verify::Verifier;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use super::operators::log_name_from_url;
use super::{PublicKey, witness};

/// The usable entries of a trusted root.
pub(super) struct UsableTrustedRoot {
    /// The trusted root with only the usable entries. Two logs may have one ID.
    pub(super) root: TrustedRoot,
    /// The operator of each log in `root`, if the file has it (`TransparencyLogInstance.operator`).
    pub(super) log_operators: Vec<Option<String>>,
    /// Whether the file has a certificate transparency log, usable or not.
    pub(super) has_ct_log: bool,
    /// The ignored entries, each with the reason.
    pub(super) ignored_entries: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a trusted root object")]
struct RawTrustedRoot {
    media_type: String,
    #[serde(default)]
    tlogs: Vec<Value>,
    #[serde(default)]
    certificate_authorities: Vec<Value>,
    #[serde(default)]
    ctlogs: Vec<Value>,
    #[serde(default)]
    timestamp_authorities: Vec<Value>,
}

impl UsableTrustedRoot {
    /// Reads the JSON of a trusted root, version 0.1 or 0.2.
    pub(super) fn parse(json: &[u8]) -> Result<Self, TrustError> {
        let malformed = |error: serde_json::Error| TrustError::Malformed(error.to_string());
        let value = json::parse_strict(json, &JsonShape::Any)
            .map_err(|error| TrustError::Malformed(error.to_string()))?;
        let raw: RawTrustedRoot = serde_json::from_value(value).map_err(malformed)?;

        let empty = json!({ "mediaType": raw.media_type });
        let mut root: TrustedRoot = serde_json::from_value(empty).map_err(malformed)?;
        let mut log_operators = Vec::new();
        let mut ignored_entries = Vec::new();
        let has_ct_log = !raw.ctlogs.is_empty();

        let mut tlogs = Vec::new();
        for (at, mut entry) in raw.tlogs.into_iter().enumerate() {
            let operator = entry["operator"].as_str().map(str::to_owned);
            fill_in_log_url_and_id(&mut entry);
            match parse_log(&root, &entry) {
                Ok(log) => {
                    tlogs.push(log);
                    log_operators.push(operator);
                }
                Err(why) => ignored_entries.push(describe_ignored_entry("tlogs", at, &entry, &why)),
            }
        }

        let mut authorities = Vec::new();
        for (at, mut entry) in raw.certificate_authorities.into_iter().enumerate() {
            insert_empty_if_missing(&mut entry, "uri");
            match parse_certificate_authority(&root, &entry) {
                Ok(authority) => authorities.push(authority),
                Err(why) => {
                    ignored_entries.push(describe_ignored_entry("certificateAuthorities", at, &entry, &why));
                }
            }
        }

        let mut ctlogs: Vec<CertificateTransparencyLog> = Vec::new();
        for (at, mut entry) in raw.ctlogs.into_iter().enumerate() {
            fill_in_log_url_and_id(&mut entry);
            if let Err(why) = add_ct_log(&mut ctlogs, &root, &entry) {
                ignored_entries.push(describe_ignored_entry("ctlogs", at, &entry, &why));
            }
        }

        let mut timestamp_authorities = Vec::new();
        for (at, entry) in raw.timestamp_authorities.into_iter().enumerate() {
            match parse_timestamp_authority(&root, &entry) {
                Ok(authority) => timestamp_authorities.push(authority),
                Err(why) => {
                    ignored_entries.push(describe_ignored_entry("timestampAuthorities", at, &entry, &why));
                }
            }
        }

        root.tlogs = tlogs;
        root.certificate_authorities = authorities;
        root.ctlogs = ctlogs;
        root.timestamp_authorities = timestamp_authorities;
        Ok(Self { root, log_operators, has_ct_log, ignored_entries })
    }
}

fn parse_log(empty_root: &TrustedRoot, entry: &Value) -> Result<TransparencyLog, String> {
    let log: TransparencyLog = deserialize_entry(entry)?;
    refuse_p521(&log.public_key.raw_bytes)?;
    check_usable(empty_root, |root| root.tlogs = vec![log.clone()])?;
    Ok(log)
}

fn parse_certificate_authority(
    empty_root: &TrustedRoot,
    entry: &Value,
) -> Result<CertificateAuthority, String> {
    let mut authority: CertificateAuthority = deserialize_entry(entry)?;
    narrow_authority_validity(&mut authority).map_err(|error| error.to_string())?;
    check_usable(empty_root, |root| root.certificate_authorities = vec![authority.clone()])?;
    Ok(authority)
}

fn parse_timestamp_authority(empty_root: &TrustedRoot, entry: &Value) -> Result<TimestampAuthority, String> {
    let authority: TimestampAuthority = deserialize_entry(entry)?;
    check_usable(empty_root, |root| root.timestamp_authorities = vec![authority.clone()])?;
    Ok(authority)
}

/// Adds a certificate transparency log to `ctlogs`, or merges it with the log that has its ID.
fn add_ct_log(
    ctlogs: &mut Vec<CertificateTransparencyLog>,
    empty_root: &TrustedRoot,
    entry: &Value,
) -> Result<(), String> {
    let log: CertificateTransparencyLog = deserialize_entry(entry)?;
    refuse_p521(&log.public_key.raw_bytes)?;
    check_usable(empty_root, |root| root.ctlogs = vec![log.clone()])?;

    match ctlogs.iter_mut().find(|known| known.log_id == log.log_id) {
        None => ctlogs.push(log),
        // The verifier has only one validity period for each ID.
        Some(known) => {
            known.public_key.valid_for =
                merge_validity_periods(known.public_key.valid_for, log.public_key.valid_for)?;
        }
    }
    Ok(())
}

/// Checks that the verifier of the `sigstore-*` crates accepts the entry that `fill` adds to an empty root.
fn check_usable(empty_root: &TrustedRoot, fill: impl FnOnce(&mut TrustedRoot)) -> Result<(), String> {
    let mut single_entry_root = empty_root.clone();
    fill(&mut single_entry_root);
    Verifier::new(&single_entry_root).map(drop).map_err(|error| error.to_string())
}

/// The verifier accepts such a key, but `ring` cannot verify its signatures.
fn refuse_p521(key: &DerPublicKey) -> Result<(), String> {
    match KeyAlgorithm::from_spki(key) {
        Ok(KeyAlgorithm::EcdsaP521) => Err("the curve P-521 is not supported".to_owned()),
        _ => Ok(()),
    }
}

fn deserialize_entry<T: DeserializeOwned>(entry: &Value) -> Result<T, String> {
    T::deserialize(entry).map_err(|error| error.to_string())
}

/// Adds an empty field if it is missing. Protobuf JSON omits empty fields: `cosign trusted-root create` writes no URL
/// if it has only a key.
fn insert_empty_if_missing(entry: &mut Value, field: &str) {
    if let Value::Object(entry) = entry {
        entry.entry(field).or_insert_with(|| "".into());
    }
}

/// Adds the URL and the ID of a log if they are missing. The ID is computed from the key.
fn fill_in_log_url_and_id(entry: &mut Value) {
    insert_empty_if_missing(entry, "baseUrl");
    if entry["logId"]["keyId"].is_null()
        && let Some(id) = derive_log_id(entry)
        && let Value::Object(entry) = entry
    {
        entry.insert("logId".to_owned(), json!({ "keyId": id }));
    }
}

/// The ID of a log whose entry has no `logId`: its `checkpointKeyId`. If that is missing or shortened, the ID is
/// computed (rekor-tiles, `CLIENTS.md`, "`TrustedRoot` lookup by checkpoint key ID").
fn derive_log_id(entry: &Value) -> Option<String> {
    let stated = entry["checkpointKeyId"]["keyId"].as_str().map(str::to_owned);
    if let Some(id) = stated.filter(|id| STANDARD.decode(id).is_ok_and(|id| id.len() == 32)) {
        return Some(id);
    }

    let der = STANDARD.decode(entry["publicKey"]["rawBytes"].as_str()?).ok()?;
    let name = log_name_from_url(entry["baseUrl"].as_str()?);
    let key = PublicKey::from_pem(&DerPublicKey::new(der.clone()).to_pem()).ok();
    let id = key.and_then(|key| witness::compute_log_id(name, &key)).unwrap_or_else(|| Digest::of(&der));
    Some(STANDARD.encode(id.as_bytes()))
}

/// Two validity periods as one. An error if there is a gap between them.
fn merge_validity_periods(
    one: Option<TimeRange>,
    other: Option<TimeRange>,
) -> Result<Option<TimeRange>, &'static str> {
    let (Some(one), Some(other)) = (one, other) else { return Ok(None) };
    let (first, second) = if one.start <= other.start { (one, other) } else { (other, one) };
    if first.end.is_some_and(|end| end < second.start) {
        return Err("another log has the same ID");
    }

    let end = first.end.zip(second.end).map(|(one, other)| one.max(other));
    Ok(Some(TimeRange::new(first.start, end)))
}

fn describe_ignored_entry(list: &str, index: usize, entry: &Value, why: &str) -> String {
    let address = ["baseUrl", "uri"].iter().find_map(|field| entry[*field].as_str());
    let address = address.filter(|address| !address.is_empty());
    let name = address.map_or(String::new(), |address| format!(" ({address})"));
    truncate_explanation(to_printable_line(&format!("`{list}[{index}]`{name}: {why}")))
}

/// Why a trusted root cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// Not the JSON of a trusted root.
    #[error("not a Sigstore trusted root: {0}")]
    Malformed(String),
    /// The verifier refuses a key, a validity period or a certificate chain.
    #[error("the trusted root cannot be used: {0}")]
    Refused(#[from] sigstore_verify::Error),
    /// The trusted root lacks a required log or timestamp authority.
    #[error("the trusted root names no {0}")]
    Empty(&'static str),
    /// The trusted root has fewer log operators than the policy requires.
    #[error(
        "the trusted root has logs of {known} known operators, but the policy requires {wanted}: name the \
         operators with `log_operators` in the policy"
    )]
    Operators {
        /// The required number of log operators.
        wanted: usize,
        /// The number of log operators that are known to be distinct.
        known: usize,
    },
    /// A log would be its own witness.
    #[error("the witness `{0}` has the key of a log")]
    Witness(String),
}

/// Narrows an authority's validity to the period in which all its certificates are valid. The verifier treats
/// them as roots, and does not check their validity.
fn narrow_authority_validity(authority: &mut CertificateAuthority) -> Result<(), TrustError> {
    for certificate in &authority.cert_chain.certificates {
        let certificate_period =
            parse_validity_period(&certificate.raw_bytes).map_err(TrustError::Malformed)?;
        let window = authority.valid_for.unwrap_or(certificate_period);
        let end = match (window.end, certificate_period.end) {
            (Some(one), Some(other)) => Some(one.min(other)),
            (one, other) => one.or(other),
        };
        authority.valid_for = Some(TimeRange::new(window.start.max(certificate_period.start), end));
    }

    Ok(())
}

/// The `notBefore` time of an unverified certificate.
pub(super) fn parse_not_before(certificate: &[u8]) -> Option<Timestamp> {
    parse_validity_period(&DerCertificate::from_bytes(certificate)).ok().map(|window| window.start)
}

fn parse_validity_period(certificate: &DerCertificate) -> Result<TimeRange, String> {
    let read = Certificate::from_der(certificate.as_bytes()).map_err(|error| error.to_string())?;
    let validity = read.tbs_certificate.validity;

    let to_timestamp = |time: x509_cert::time::Time| {
        i64::try_from(time.to_unix_duration().as_secs())
            .map_err(|error| error.to_string())
            // RFC 5280, section 4.1.2.5: the end of the year 9999 means no expiry.
            .map(|seconds| Timestamp::from_second(seconds).unwrap_or(Timestamp::MAX))
    };

    Ok(TimeRange::new(to_timestamp(validity.not_before)?, Some(to_timestamp(validity.not_after)?)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use sigstore_trust_root::SIGSTORE_PRODUCTION_TRUSTED_ROOT;

    use super::*;
    use crate::attestation::provider::install_ring_provider;

    /// The JSON pointers of all values in a document.
    fn list_json_pointers(value: &Value, prefix: &str) -> Vec<String> {
        let below: Vec<(String, &Value)> = match value {
            Value::Array(items) => items.iter().enumerate().map(|(i, item)| (i.to_string(), item)).collect(),
            Value::Object(fields) => fields.iter().map(|(name, field)| (name.clone(), field)).collect(),
            _ => Vec::new(),
        };
        let below = below
            .into_iter()
            .flat_map(|(name, value)| list_json_pointers(value, &format!("{prefix}/{name}")));
        [prefix.to_owned()].into_iter().chain(below).collect()
    }

    proptest! {
        /// A change in one entry never affects another entry. Each entry is either used or reported.
        #[test]
        fn a_malformed_entry_does_not_affect_the_others(pick in any::<prop::sample::Index>(), text in ".{0,20}", kind in 0..5) {
            install_ring_provider().unwrap();
            let mut root: Value = serde_json::from_str(SIGSTORE_PRODUCTION_TRUSTED_ROOT).unwrap();
            let places: Vec<String> = list_json_pointers(&root, "").into_iter().filter(|at| at.matches('/').count() > 1).collect();
            let place = pick.get(&places);
            *root.pointer_mut(place).unwrap() = match kind {
                0 => Value::Null,
                1 => json!(text),
                2 => json!([text]),
                3 => json!({ text: 1 }),
                _ => json!(-1),
            };
            let read = UsableTrustedRoot::parse(root.to_string().as_bytes()).unwrap();
            let UsableTrustedRoot { root, ignored_entries: left_out, log_operators: operators, has_ct_log: names_ct_log } = read;
            prop_assert!(left_out.len() <= 1, "{place}: {left_out:?}");
            let used = root.tlogs.len() + root.certificate_authorities.len() + root.timestamp_authorities.len();
            // Two certificate transparency logs with one ID are joined.
            prop_assert!((6..=7).contains(&(used + root.ctlogs.len() + left_out.len())), "{place}: {left_out:?}");
            prop_assert_eq!((operators.len(), names_ct_log), (root.tlogs.len(), true));
        }

        #[test]
        fn no_text_causes_a_panic(text in "\\PC{0,200}") {
            let _ = UsableTrustedRoot::parse(text.as_bytes());
        }
    }

    #[test]
    fn validity_periods_are_joined_only_without_a_gap() {
        let at = |second| jiff::Timestamp::from_second(second).unwrap();
        let window = |start, end: Option<i64>| Some(TimeRange::new(at(start), end.map(at)));
        assert_eq!(merge_validity_periods(window(1, Some(3)), window(3, Some(5))), Ok(window(1, Some(5))));
        assert_eq!(merge_validity_periods(window(3, None), window(1, Some(3))), Ok(window(1, None)));
        assert_eq!(merge_validity_periods(window(1, Some(9)), window(3, Some(5))), Ok(window(1, Some(9))));
        assert!(merge_validity_periods(window(1, Some(2)), window(3, Some(5))).is_err());
        assert_eq!(merge_validity_periods(None, window(3, Some(5))), Ok(None));
    }
}
