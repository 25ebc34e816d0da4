//! Strict parser for in-toto statements v1 (in-toto/attestation, `spec/v1/statement.md`). Also accepts v0.1.

use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, Repository, json};
use quorate_types::reason::Reason;
use serde::{Deserialize, Serialize};

use super::predicate::{self, BUILD_V1, BuildPredicate, DISSENT_V1, RawBuildPredicate};

/// The `_type` of a statement.
pub const TYPE: &str = "https://in-toto.io/Statement/v1";
/// The `_type` that `cosign attest` writes. The fields are those of v1.
const TYPE_V0_1: &str = "https://in-toto.io/Statement/v0.1";
/// The DSSE payload type of a statement.
pub const PAYLOAD_TYPE: &str = "application/vnd.in-toto+json";

const RESOURCE_SHAPE: JsonShape = JsonShape::Closed(&[
    ("name", JsonShape::Any),
    ("digest", JsonShape::Closed(&[("sha256", JsonShape::Any)])),
]);
// Subject and predicate are checked later, with the shape of the predicate type.
const STATEMENT_SHAPE: JsonShape = JsonShape::Closed(&[
    ("_type", JsonShape::Any),
    ("subject", JsonShape::Any),
    ("predicateType", JsonShape::Any),
    ("predicate", JsonShape::Any),
]);
const SUBJECTS_SHAPE: JsonShape = JsonShape::List(&RESOURCE_SHAPE);
const DISSENT_SHAPE: JsonShape =
    JsonShape::Closed(&[("build", predicate::BUILD_SHAPE), ("disputes", RESOURCE_SHAPE)]);

/// What a builder claims about a manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StatementClaim {
    /// The builder's own build resulted in the subject, the manifest of one platform.
    Build,
    /// The builder's own build differs from a manifest. The subject is the builder's own config digest, not
    /// the manifest, so that other tools do not read a dissent as approval.
    Dissent {
        /// The manifest that the builder rejects.
        disputes: Digest,
    },
}

/// A build or dissent statement with one subject.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Statement {
    /// The image repository (`subject[0].name`).
    pub name: Repository,
    /// The subject's SHA-256.
    pub subject: Digest,
    /// Whether the builder confirms or rejects a manifest.
    pub claim: StatementClaim,
    /// The builder's own build.
    pub build: BuildPredicate,
}

impl Statement {
    /// The manifest that the builder confirms or rejects.
    pub fn manifest_digest(&self) -> Digest {
        match self.claim {
            StatementClaim::Build => self.subject,
            StatementClaim::Dissent { disputes } => disputes,
        }
    }

    /// The predicate type.
    pub fn predicate_type(&self) -> &'static str {
        match self.claim {
            StatementClaim::Build => BUILD_V1,
            StatementClaim::Dissent { .. } => DISSENT_V1,
        }
    }

    /// Parses the payload of a DSSE envelope.
    ///
    /// # Errors
    /// A reason code and the detail, unless the payload is a build or dissent statement exactly as
    /// documented.
    pub fn parse(payload: &[u8]) -> Result<Self, (Reason, String)> {
        let raw = RawStatement::parse(payload, &[BUILD_V1, DISSENT_V1])?;
        let (name, subject) = raw.parse_subject()?;

        let malformed = |why: String| (Reason::PredicateMalformed, why);
        let (claim, build) = if raw.predicate_type == BUILD_V1 {
            let build: RawBuildPredicate =
                from_value_strict(&raw.predicate, &predicate::BUILD_SHAPE).map_err(malformed)?;
            (StatementClaim::Build, build)
        } else {
            let dissent: RawDissentPredicate =
                from_value_strict(&raw.predicate, &DISSENT_SHAPE).map_err(malformed)?;
            let (disputed_name, disputes) = dissent.disputes.parse().map_err(malformed)?;
            if disputed_name != name {
                return Err(malformed("`disputes` names another repository than the subject".to_owned()));
            }
            (StatementClaim::Dissent { disputes }, dissent.build)
        };

        let build = BuildPredicate::try_from(build).map_err(malformed)?;
        if matches!(claim, StatementClaim::Dissent { .. }) && subject != build.content.config_digest {
            return Err(malformed("the subject of a dissent must be its own `configDigest`".to_owned()));
        }

        Ok(Self { name, subject, claim, build })
    }

    /// The statement as JSON without white space, with keys in a fixed order.
    ///
    /// # Errors
    /// The serializer's error. None is known to occur.
    pub fn to_payload(&self) -> Result<Vec<u8>, serde_json::Error> {
        let resource = |digest: Digest| RawResourceDescriptor {
            name: self.name.to_string(),
            digest: RawDigestSet { sha256: digest.to_hex() },
        };

        let build = RawBuildPredicate::from(&self.build);
        let predicate = match self.claim {
            StatementClaim::Build => serde_json::to_value(build)?,
            StatementClaim::Dissent { disputes } => {
                serde_json::to_value(RawDissentPredicate { build, disputes: resource(disputes) })?
            }
        };

        serde_json::to_vec(&StatementDocument {
            kind: TYPE.to_owned(),
            subject: serde_json::to_value([resource(self.subject)])?,
            predicate_type: self.predicate_type().to_owned(),
            predicate,
        })
    }
}

/// An in-toto statement whose subjects and predicate are not parsed yet.
pub(super) struct RawStatement {
    subject: serde_json::Value,
    pub predicate_type: &'static str,
    pub predicate: serde_json::Value,
}

impl RawStatement {
    /// Parses a payload with one of the given predicate types.
    pub(super) fn parse(payload: &[u8], types: &[&'static str]) -> Result<Self, (Reason, String)> {
        let malformed = |why: String| (Reason::StatementMalformed, why);
        let value = json::parse_strict(payload, &STATEMENT_SHAPE).map_err(|e| malformed(e.to_string()))?;
        let wire: StatementDocument = serde_json::from_value(value).map_err(|e| malformed(e.to_string()))?;

        if wire.kind != TYPE && wire.kind != TYPE_V0_1 {
            return Err((
                Reason::StatementType,
                format!("`_type` is `{}`", truncate_for_message(&wire.kind)),
            ));
        }
        let Some(predicate_type) = types.iter().find(|known| **known == wire.predicate_type) else {
            return Err((
                Reason::PredicateType,
                format!("`predicateType` is `{}`", truncate_for_message(&wire.predicate_type)),
            ));
        };

        Ok(Self { subject: wire.subject, predicate_type, predicate: wire.predicate })
    }

    /// The name and digest of the only subject.
    pub(super) fn parse_subject(&self) -> Result<(Repository, Digest), (Reason, String)> {
        let ambiguous = |why: String| (Reason::SubjectAmbiguous, why);
        let subjects: Vec<RawResourceDescriptor> =
            from_value_strict(&self.subject, &SUBJECTS_SHAPE).map_err(ambiguous)?;
        let [subject] = <[RawResourceDescriptor; 1]>::try_from(subjects)
            .map_err(|all| ambiguous(format!("the statement has {} subjects", all.len())))?;

        subject.parse().map_err(|why| (Reason::StatementMalformed, why))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an in-toto statement object")]
struct StatementDocument {
    #[serde(rename = "_type")]
    kind: String,
    subject: serde_json::Value,
    predicate_type: String,
    predicate: serde_json::Value,
}

#[derive(Serialize, Deserialize)]
#[serde(expecting = "a resource descriptor object")]
struct RawResourceDescriptor {
    name: String,
    digest: RawDigestSet,
}

#[derive(Serialize, Deserialize)]
#[serde(expecting = "a digest object")]
struct RawDigestSet {
    sha256: String,
}

#[derive(Serialize, Deserialize)]
#[serde(expecting = "a dissent predicate object")]
struct RawDissentPredicate {
    build: RawBuildPredicate,
    disputes: RawResourceDescriptor,
}

impl RawResourceDescriptor {
    fn parse(&self) -> Result<(Repository, Digest), String> {
        let name: Repository =
            self.name.parse().map_err(|e: quorate_types::oci::reference::ReferenceError| e.to_string())?;
        let digest = Digest::from_hex(&self.digest.sha256).map_err(|e| e.to_string())?;
        Ok((name, digest))
    }
}

/// Checks a JSON value against a shape, then deserializes it.
pub(super) fn from_value_strict<T: serde::de::DeserializeOwned>(
    value: &serde_json::Value,
    shape: &JsonShape,
) -> Result<T, String> {
    json::check_shape(value, shape).map_err(|e| e.to_string())?;
    T::deserialize(value).map_err(|e| e.to_string())
}

fn truncate_for_message(text: &str) -> String {
    text.chars().filter(|c| !c.is_control()).take(100).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_statement(claim: StatementClaim) -> Statement {
        let config_digest = Digest::of(b"config");
        let subject = match claim {
            StatementClaim::Build => Digest::of(b"manifest"),
            StatementClaim::Dissent { .. } => config_digest,
        };
        Statement {
            name: "ghcr.io/acme/app".parse().unwrap(),
            subject,
            claim,
            build: BuildPredicate {
                commit: "0123456789abcdef0123456789abcdef01234567".parse().unwrap(),
                system: "x86_64-linux".parse().unwrap(),
                content: predicate::BuildContent {
                    nar_hash: "sha256-5Kmxn6K2Of3Vf0mOI/23MKpcECZAhY2JlgKBj6vwylw=".parse().unwrap(),
                    config_digest,
                },
                builder: "garnix".to_owned(),
                sequence: 7,
                source_uri: Some("git+https://github.com/acme/app".to_owned()),
                git_ref: None,
                target: None,
                remarks: predicate::BuildRemarks::default(),
            },
        }
    }

    fn sample_payload() -> String {
        String::from_utf8(sample_statement(StatementClaim::Build).to_payload().unwrap()).unwrap()
    }

    #[test]
    fn both_types_survive_a_round_trip() {
        for claim in [StatementClaim::Build, StatementClaim::Dissent { disputes: Digest::of(b"manifest") }] {
            let statement = sample_statement(claim);
            assert_eq!(Statement::parse(&statement.to_payload().unwrap()), Ok(statement));
        }
    }

    #[test]
    fn statement_v0_1_is_accepted() {
        let v0_1 = sample_payload().replace("Statement/v1", "Statement/v0.1");
        assert_eq!(Statement::parse(v0_1.as_bytes()), Ok(sample_statement(StatementClaim::Build)));
    }

    #[test]
    fn invalid_statements_are_refused_with_a_reason() {
        let good = sample_payload();
        assert!(Statement::parse(good.as_bytes()).is_ok());
        let sha = Digest::of(b"manifest").to_hex();
        for (from, to, reason) in [
            ("Statement/v1", "Statement/v0.2", Reason::StatementType),
            ("build/v1", "build/v1/", Reason::PredicateType),
            ("build/v1", "Build/v1", Reason::PredicateType),
            ("build/v1", "build/v10", Reason::PredicateType),
            ("\"subject\":[", "\"Subject\":[],\"subject\":[", Reason::StatementMalformed),
            (
                "\"subject\":[",
                "\"subject\":[{\"name\":\"r.example/a\",\"digest\":{\"sha256\":\"00\"}},",
                Reason::SubjectAmbiguous,
            ),
            ("\"sha256\":", "\"sha512\":\"00\",\"sha256\":", Reason::SubjectAmbiguous),
            ("\"subject\":[", "\"subject\":[],\"x\":[", Reason::StatementMalformed),
            (sha.as_str(), "00", Reason::StatementMalformed),
            ("ghcr.io/acme/app", "acme/app", Reason::StatementMalformed),
            ("\"sequence\":7", "\"sequence\":-7", Reason::PredicateMalformed),
            ("\"sequence\":7", "\"sequence\":7.0", Reason::PredicateMalformed),
            (",\"sequence\":7", "", Reason::PredicateMalformed),
            ("\"sequence\":7", "\"sequence\":7,\"more\":1", Reason::PredicateMalformed),
            ("\"sequence\":7", "\"sequence\":7,\"Commit\":1", Reason::PredicateMalformed),
            ("\"sequence\":7", "\"sequence\":7,\"commit\":\"0\"", Reason::StatementMalformed),
            ("x86_64-linux", "x86_64-darwin", Reason::PredicateMalformed),
            ("0123456789abcdef0123456789abcdef01234567", "main", Reason::PredicateMalformed),
            ("sha256-5K", "sha256-", Reason::PredicateMalformed),
            ("garnix", "gar\\nnix", Reason::PredicateMalformed),
            ("\"predicate\":{", "\"predicate\":null,\"x\":{", Reason::StatementMalformed),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good, "{from} is not in the sample");
            assert_eq!(Statement::parse(bad.as_bytes()).map_err(|(r, _)| r), Err(reason), "{from} -> {to}");
        }
        for bad in ["", "null", "[]", "{}", "\"x\"", "{\"_type\":1}"] {
            assert_eq!(Statement::parse(bad.as_bytes()).unwrap_err().0, Reason::StatementMalformed, "{bad}");
        }
    }

    #[test]
    fn a_dissent_with_the_manifest_as_its_subject_is_refused() {
        let mut dissent = sample_statement(StatementClaim::Dissent { disputes: Digest::of(b"manifest") });
        dissent.subject = Digest::of(b"manifest");
        assert_eq!(
            Statement::parse(&dissent.to_payload().unwrap()).unwrap_err().0,
            Reason::PredicateMalformed
        );
    }

    #[test]
    fn documented_optional_fields_and_extensions_are_read() {
        let with_optional_fields = sample_payload().replace(
            "\"sequence\":7",
            r#""sequence":7,"flakeLockHash":"x","closureManifest":"y","substituters":["z"],"invocation":"i","builtAt":"2026-01-02T03:04:05Z","extensions":{"any":{"thing":1}}"#,
        );
        let parsed = Statement::parse(with_optional_fields.as_bytes()).unwrap();
        let remarks = predicate::BuildRemarks {
            built_at: Some("2026-01-02T03:04:05Z".parse().unwrap()),
            flake_lock_hash: Some("x".to_owned()),
            closure_manifest: Some("y".to_owned()),
            substituters: Some(vec!["z".to_owned()]),
            invocation: Some("i".to_owned()),
            vote: None,
        };
        assert_eq!(parsed.build.remarks, remarks);
        assert_eq!(Statement::parse(&parsed.to_payload().unwrap()).unwrap(), parsed);
    }

    #[test]
    fn null_is_refused_in_optional_fields() {
        for (field, value) in [
            ("sourceUri", "\"u\""),
            ("ref", "\"refs/heads/main\""),
            ("target", "\"image\""),
            ("builtAt", "\"2026-01-02T03:04:05Z\""),
            ("flakeLockHash", "\"x\""),
            ("closureManifest", "\"x\""),
            ("substituters", "[]"),
            ("invocation", "\"x\""),
            ("extensions", "{}"),
        ] {
            let plain = sample_payload().replace(",\"sourceUri\":\"git+https://github.com/acme/app\"", "");
            let with_value =
                |value: &str| plain.replace("\"sequence\":7", &format!("\"sequence\":7,\"{field}\":{value}"));
            assert!(Statement::parse(with_value(value).as_bytes()).is_ok(), "{field}");
            let (reason, _) = Statement::parse(with_value("null").as_bytes()).unwrap_err();
            assert_eq!(reason, Reason::PredicateMalformed, "{field}");
        }
    }

    #[test]
    fn only_a_short_and_printable_ref_is_read_or_written() {
        for (git_ref, expected) in [
            ("a".repeat(1024), None),
            ("a".repeat(1025), Some(Reason::PredicateMalformed)),
            (String::new(), Some(Reason::PredicateMalformed)),
            ("main\n".to_owned(), Some(Reason::PredicateMalformed)),
        ] {
            let mut statement = sample_statement(StatementClaim::Build);
            statement.build.git_ref = Some(git_ref.clone());
            let payload = statement.to_payload().unwrap();
            assert_eq!(Statement::parse(&payload).err().map(|(reason, _)| reason), expected, "{git_ref:?}");

            let document: StatementDocument = serde_json::from_slice(&payload).unwrap();
            assert_eq!(statement.build.to_predicate().ok(), expected.is_none().then_some(document.predicate));
        }
    }

    #[test]
    fn an_unknown_type_is_shown_shortened_and_without_control_characters() {
        let payload = sample_payload().replace(BUILD_V1, &format!("a\\n{}", "b".repeat(200)));
        let detail = format!("`predicateType` is `a{}`", "b".repeat(99));
        assert_eq!(Statement::parse(payload.as_bytes()), Err((Reason::PredicateType, detail)));
    }
}
