//! SLSA verification summaries (slsa.dev, `verification_summary/v1`). They record the result of a promotion
//! for tools that can verify only one signature.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jiff::Timestamp;
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, Repository, json};
use quorate_types::reason::Reason;
use quorate_types::text::is_hidden_char;
use serde_json::{Value, json};

use super::statement::TYPE;

/// The predicate type of a verification summary.
pub const SUMMARY_V1: &str = "https://slsa.dev/verification_summary/v1";

/// The default `verifier.id`. The signature of a summary identifies who ran `promote`.
const DEFAULT_VERIFIER: &str = "https://quorate.dev/promote";
/// The level is this prefix and the quorum. SLSA reserves the prefix `SLSA_`.
const LEVEL_PREFIX: &str = "QUORATE_QUORUM_";
const MAX_URI_BYTES: usize = 1024;

const DIGEST_SHAPE: JsonShape = JsonShape::Closed(&[("sha256", JsonShape::Any)]);
const RESOURCE_SHAPE: JsonShape =
    JsonShape::Closed(&[("name", JsonShape::Any), ("uri", JsonShape::Any), ("digest", DIGEST_SHAPE)]);
const SUMMARY_SHAPE: JsonShape = JsonShape::Closed(&[
    ("_type", JsonShape::Any),
    ("subject", JsonShape::List(&RESOURCE_SHAPE)),
    ("predicateType", JsonShape::Any),
    (
        "predicate",
        JsonShape::Closed(&[
            ("verifier", JsonShape::Closed(&[("id", JsonShape::Any)])),
            ("timeVerified", JsonShape::Any),
            ("resourceUri", JsonShape::Any),
            ("policy", RESOURCE_SHAPE),
            ("inputAttestations", JsonShape::List(&RESOURCE_SHAPE)),
            ("verificationResult", JsonShape::Any),
            ("verifiedLevels", JsonShape::Any),
        ]),
    ),
]);

/// The URI of the verifier (`verifier.id`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifierId(String);

/// A text is not a verifier's URI.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not an absolute URI, such as https://example.org/release-gate")]
pub struct VerifierIdError;

/// A statement that was counted.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct InputAttestation {
    /// The manifest that the statement is about, and attached to.
    pub manifest: Digest,
    /// The name of the builder that signed the statement.
    pub builder: String,
    /// The SHA-256 of the signed payload.
    pub statement: Digest,
}

/// A summary of a successful verification. Refusals have no summary.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerificationSummary {
    /// The repository of the image.
    pub name: Repository,
    /// The digest of the approved index.
    pub index: Digest,
    /// The URI of the verifier.
    pub verifier: VerifierId,
    /// The time of the verification.
    pub time: Timestamp,
    /// The SHA-256 of the policy.
    pub policy: Digest,
    /// How many operators had to agree.
    pub quorum: u32,
    /// Every statement that was counted.
    pub inputs: BTreeSet<InputAttestation>,
}

impl VerifierId {
    /// The URI for a new summary, which must not publish a login.
    #[must_use]
    pub fn without_login(&self) -> Self {
        Self(super::remove_url_logins(&self.0))
    }

    /// A warning if the URI has a query.
    pub fn find_query_warning(&self) -> Option<String> {
        super::url_login::warn_about_query("the URL of `--verifier-id`", &self.0)
    }
}

impl Default for VerifierId {
    fn default() -> Self {
        Self(DEFAULT_VERIFIER.to_owned())
    }
}

impl FromStr for VerifierId {
    type Err = VerifierIdError;

    fn from_str(text: &str) -> Result<Self, VerifierIdError> {
        let (scheme, rest) = text.split_once(':').ok_or(VerifierIdError)?;
        let is_scheme_valid = scheme.starts_with(|c: char| c.is_ascii_alphabetic())
            && scheme.chars().all(|c| c.is_ascii_alphanumeric() || "+-.".contains(c));
        let is_rest_valid = !rest.is_empty() && rest.bytes().all(|b| b.is_ascii_graphic());

        if is_scheme_valid && is_rest_valid && text.len() <= MAX_URI_BYTES {
            Ok(Self(text.to_owned()))
        } else {
            Err(VerifierIdError)
        }
    }
}

impl fmt::Display for VerifierId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl VerificationSummary {
    /// Whether both summaries are equal except for their times.
    pub fn equals_ignoring_time(&self, other: &Self) -> bool {
        *self == Self { time: self.time, ..other.clone() }
    }

    fn to_value(&self) -> Value {
        let digest_set = |digest: Digest| json!({ "sha256": digest.to_hex() });
        let resource_uri = |digest: Digest| format!("{}@{digest}", self.name);

        let inputs: Vec<Value> = self
            .inputs
            .iter()
            .map(|input| {
                json!({
                    "name": input.builder,
                    "uri": resource_uri(input.manifest),
                    "digest": digest_set(input.statement),
                })
            })
            .collect();

        json!({
            "_type": TYPE,
            "subject": [{ "name": self.name.to_string(), "digest": digest_set(self.index) }],
            "predicateType": SUMMARY_V1,
            "predicate": {
                "verifier": { "id": self.verifier.to_string() },
                "timeVerified": self.time.to_string(),
                "resourceUri": resource_uri(self.index),
                // A URI made from the content (RFC 6920), because a policy file has no fixed location.
                "policy": {
                    "uri": format!("ni:///sha-256;{}", URL_SAFE_NO_PAD.encode(self.policy.as_bytes())),
                    "digest": digest_set(self.policy),
                },
                "inputAttestations": inputs,
                "verificationResult": "PASSED",
                "verifiedLevels": [format!("{LEVEL_PREFIX}{}", self.quorum)],
            },
        })
    }

    /// Reads the fields of a summary. The caller checks that there are no other fields.
    fn from_value(value: &Value) -> Option<Self> {
        let text = |pointer: &str| value.pointer(pointer)?.as_str();
        let inputs = value.pointer("/predicate/inputAttestations")?.as_array()?.iter().map(parse_input);

        Some(Self {
            name: text("/subject/0/name")?.parse().ok()?,
            index: parse_sha256(value.pointer("/subject/0")?)?,
            verifier: text("/predicate/verifier/id")?.parse().ok()?,
            time: text("/predicate/timeVerified")?.parse().ok()?,
            policy: parse_sha256(value.pointer("/predicate/policy")?)?,
            quorum: text("/predicate/verifiedLevels/0")?.strip_prefix(LEVEL_PREFIX)?.parse().ok()?,
            inputs: inputs.collect::<Option<_>>()?,
        })
    }

    /// Parses the payload of a DSSE envelope.
    ///
    /// # Errors
    /// A reason code and the detail, unless the payload is exactly as [`VerificationSummary::to_payload`] writes it.
    pub fn parse(payload: &[u8]) -> Result<Self, (Reason, String)> {
        let value = json::parse_strict(payload, &SUMMARY_SHAPE)
            .map_err(|error| (Reason::StatementMalformed, error.to_string()))?;

        Self::from_value(&value).filter(|summary| summary.to_value() == value).ok_or_else(|| {
            (
                Reason::PredicateMalformed,
                "not a verification summary as `quorate promote` writes it".to_owned(),
            )
        })
    }

    /// The summary as JSON without white space.
    ///
    /// # Errors
    /// The serializer's error. None is known to occur.
    pub fn to_payload(&self) -> Result<Vec<u8>, serde_json::Error> {
        serde_json::to_vec(&self.to_value())
    }
}

/// Parses one item of a summary's `inputAttestations`.
fn parse_input(input: &Value) -> Option<InputAttestation> {
    let (_, manifest) = input.get("uri")?.as_str()?.rsplit_once('@')?;
    let builder = input.get("name")?.as_str().filter(|name| !name.chars().any(is_hidden_char))?;

    Some(InputAttestation {
        manifest: manifest.parse().ok()?,
        builder: builder.to_owned(),
        statement: parse_sha256(input)?,
    })
}

fn parse_sha256(resource: &Value) -> Option<Digest> {
    Digest::from_hex(resource.pointer("/digest/sha256")?.as_str()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::attestation::Statement;

    fn sample_summary() -> VerificationSummary {
        let input = |builder: &str| InputAttestation {
            manifest: Digest::of(b"amd64"),
            builder: builder.to_owned(),
            statement: Digest::of(builder.as_bytes()),
        };
        VerificationSummary {
            name: "ghcr.io/acme/app".parse().unwrap(),
            index: Digest::of(b"index"),
            verifier: VerifierId::default(),
            time: "2026-01-02T03:04:05Z".parse().unwrap(),
            policy: Digest::of(b"policy"),
            quorum: 2,
            inputs: [input("garnix"), input("github")].into(),
        }
    }

    #[test]
    fn a_summary_survives_a_round_trip_and_is_no_vote() {
        let payload = sample_summary().to_payload().unwrap();
        assert_eq!(VerificationSummary::parse(&payload), Ok(sample_summary()));
        assert_eq!(Statement::parse(&payload).unwrap_err().0, Reason::PredicateType);
    }

    #[test]
    fn changed_summaries_are_refused() {
        let good = String::from_utf8(sample_summary().to_payload().unwrap()).unwrap();
        for (from, to) in [
            ("PASSED", "FAILED"),
            ("QUORATE_QUORUM_2", "SLSA_BUILD_LEVEL_3"),
            ("QUORATE_QUORUM_2", "QUORATE_QUORUM_02"),
            ("Statement/v1", "Statement/v0.1"),
            ("verification_summary/v1", "verification_summary/v2"),
            ("\"resourceUri\":\"ghcr.io/acme/app@", "\"resourceUri\":\"ghcr.io/acme/other@"),
            ("ni:///sha-256;", "ni:///sha-512;"),
            ("\"subject\":[", "\"subject\":[],\"x\":["),
            ("\"verifier\":{", "\"slsaVersion\":\"1.1\",\"verifier\":{"),
            ("\"name\":\"garnix\"", "\"name\":\"gar\\nnix\""),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good, "{from} is not in the sample");
            assert!(VerificationSummary::parse(bad.as_bytes()).is_err(), "{from} -> {to}");
        }
    }

    #[test]
    fn summaries_are_compared_without_their_times() {
        let (summary, mut other) = (sample_summary(), sample_summary());
        other.time = "2027-01-02T03:04:05Z".parse().unwrap();
        assert!(summary.equals_ignoring_time(&other));
        other.quorum = 3;
        assert!(!summary.equals_ignoring_time(&other));
    }

    #[test]
    fn a_verifier_must_be_a_uri() {
        for good in ["https://example.org/gate", "urn:example:gate", "spiffe://example.org/gate"] {
            assert!(good.parse::<VerifierId>().is_ok(), "{good}");
        }
        for bad in ["", "gate", ":", "https:", "https://a b", "1s://x", "https://x\n", "https://ä"] {
            assert!(bad.parse::<VerifierId>().is_err(), "{bad}");
        }
    }
}
