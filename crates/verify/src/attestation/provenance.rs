//! Provenance statements of other tools. They link a manifest to a commit, but have no config digest and no
//! sequence.
//!
//! - SLSA provenance v1 (slsa.dev/spec/v1.0/provenance) with GitHub's build type, from
//!   `actions/attest-build-provenance`.
//! - The predicates of nix-seed, with all its former type names.

use quorate_types::nix::NarHash;
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, NixSystem, Repository};
use quorate_types::reason::Reason;
use quorate_types::text::is_hidden_char;
use serde::Deserialize;
use serde_json::Value;

use super::predicate::CommitHash;
use super::statement::{RawStatement, from_value_strict};

/// The predicate type of SLSA provenance.
pub const SLSA_V1: &str = "https://slsa.dev/provenance/v1";
/// The only supported build type of SLSA provenance: a workflow of GitHub Actions. `provenance.ts` of actions/toolkit
/// writes it, with the `gitCommit` of the workflow's repository.
pub const GITHUB_WORKFLOW: &str = "https://actions.github.io/buildtypes/workflow/v1";

const MAX_TEXT_BYTES: usize = 1024;

const WORKFLOW_SHAPE: JsonShape = JsonShape::Open(&[("ref", JsonShape::Any), ("repository", JsonShape::Any)]);
const DEPENDENCY_SHAPE: JsonShape = JsonShape::Open(&[
    ("uri", JsonShape::Any),
    ("digest", JsonShape::Open(&[("gitCommit", JsonShape::Any)])),
]);
const SLSA_SHAPE: JsonShape = JsonShape::Open(&[
    (
        "buildDefinition",
        JsonShape::Open(&[
            ("buildType", JsonShape::Any),
            ("externalParameters", JsonShape::Open(&[("workflow", WORKFLOW_SHAPE)])),
            ("resolvedDependencies", JsonShape::List(&DEPENDENCY_SHAPE)),
        ]),
    ),
    ("runDetails", JsonShape::Open(&[("builder", JsonShape::Open(&[("id", JsonShape::Any)]))])),
]);
const NIX_SEED_SHAPE: JsonShape = JsonShape::Open(&[
    ("predicateType", JsonShape::Any),
    ("commit", JsonShape::Any),
    ("gitHash", JsonShape::Any),
    ("system", JsonShape::Any),
    ("narHash", JsonShape::Any),
    ("imageHash", JsonShape::Any),
    ("builder", JsonShape::Open(&[("identity", JsonShape::Any)])),
]);

/// A provenance statement about one manifest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Provenance {
    /// The predicate type, one of [`Provenance::TYPES`].
    pub predicate_type: &'static str,
    /// The image repository (`subject[0].name`).
    pub name: Repository,
    /// The manifest that was built.
    pub manifest: Digest,
    /// The commit that was built.
    pub commit: CommitHash,
    /// The source repository that was built, as a `sourceUri`.
    pub source_uri: Option<String>,
    /// The git ref that was built.
    pub git_ref: Option<String>,
    /// The Nix system it was built for.
    pub system: Option<NixSystem>,
    /// The narHash of the store path that was built.
    pub nar_hash: Option<NarHash>,
    /// The builder's name according to the statement.
    pub builder: String,
}

impl Provenance {
    /// The supported predicate types.
    pub const TYPES: &'static [&'static str] = &[
        SLSA_V1,
        "nix-seed/provenance",
        "https://github.com/0compute/nix-seed",
        "https://github.com/roundtablelove/nix-seed",
    ];

    /// Whether statements of this type name the source repository.
    pub fn type_has_source(predicate_type: &str) -> bool {
        predicate_type == SLSA_V1
    }

    /// Parses the payload of a DSSE envelope.
    ///
    /// # Errors
    /// A reason code and the detail.
    pub fn parse(payload: &[u8]) -> Result<Self, (Reason, String)> {
        let statement = RawStatement::parse(payload, Self::TYPES)?;
        let (name, manifest) = statement.parse_subject()?;

        let predicate_type = statement.predicate_type;
        let fields = if predicate_type == SLSA_V1 {
            parse_slsa(&statement.predicate)
        } else {
            parse_nix_seed(&statement.predicate, predicate_type, manifest)
        };
        let ProvenanceFields { commit, source_uri, git_ref, system, nar_hash, builder } =
            fields.map_err(|why| (Reason::PredicateMalformed, why))?;

        Ok(Self { predicate_type, name, manifest, commit, source_uri, git_ref, system, nar_hash, builder })
    }
}

/// The fields that are read from a predicate.
struct ProvenanceFields {
    commit: CommitHash,
    source_uri: Option<String>,
    git_ref: Option<String>,
    system: Option<NixSystem>,
    nar_hash: Option<NarHash>,
    builder: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a SLSA provenance object")]
struct SlsaPredicate {
    build_definition: SlsaBuildDefinition,
    run_details: SlsaRunDetails,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a build definition object")]
struct SlsaBuildDefinition {
    build_type: String,
    external_parameters: SlsaExternalParameters,
    resolved_dependencies: Vec<SlsaDependency>,
}

#[derive(Deserialize)]
#[serde(expecting = "an external parameters object")]
struct SlsaExternalParameters {
    workflow: SlsaWorkflow,
}

#[derive(Deserialize)]
#[serde(expecting = "a workflow object")]
struct SlsaWorkflow {
    #[serde(rename = "ref")]
    git_ref: String,
    repository: String,
}

#[derive(Deserialize)]
#[serde(expecting = "a dependency object")]
struct SlsaDependency {
    uri: String,
    #[serde(default)]
    digest: SlsaGitDigest,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a digest object")]
struct SlsaGitDigest {
    git_commit: Option<CommitHash>,
}

#[derive(Deserialize)]
#[serde(expecting = "a run details object")]
struct SlsaRunDetails {
    builder: SlsaBuilder,
}

#[derive(Deserialize)]
#[serde(expecting = "a builder object")]
struct SlsaBuilder {
    id: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a nix-seed predicate object")]
struct NixSeedPredicate {
    predicate_type: Option<String>,
    commit: Option<CommitHash>,
    git_hash: Option<CommitHash>,
    system: String,
    nar_hash: NarHash,
    image_hash: Option<String>,
    builder: NixSeedBuilder,
}

#[derive(Deserialize)]
#[serde(expecting = "a builder object")]
struct NixSeedBuilder {
    identity: String,
}

/// Reads the commit from the only git dependency, which must be the workflow's own repository and ref. With
/// several git dependencies, the built one would be ambiguous.
fn parse_slsa(predicate: &Value) -> Result<ProvenanceFields, String> {
    let SlsaPredicate { build_definition, run_details } = from_value_strict(predicate, &SLSA_SHAPE)?;
    let SlsaBuildDefinition { build_type, external_parameters, resolved_dependencies } = build_definition;
    if build_type != GITHUB_WORKFLOW {
        return Err(format!("`buildType` is not `{GITHUB_WORKFLOW}`"));
    }

    let SlsaWorkflow { git_ref, repository } = external_parameters.workflow;
    let repository = require_printable("workflow.repository", repository)?;
    let git_ref = require_printable("workflow.ref", git_ref)?;

    let mut commits = resolved_dependencies
        .into_iter()
        .filter_map(|dependency| Some((dependency.digest.git_commit?, dependency.uri)));
    let (Some((commit, uri)), None) = (commits.next(), commits.next()) else {
        return Err("`resolvedDependencies` must have exactly one `gitCommit`".to_owned());
    };

    let source_uri = format!("git+{repository}");
    if uri != format!("{source_uri}@{git_ref}") {
        return Err("the `gitCommit` has another repository or ref than the workflow".to_owned());
    }

    Ok(ProvenanceFields {
        commit,
        source_uri: Some(source_uri),
        git_ref: Some(git_ref),
        system: None,
        nar_hash: None,
        builder: require_printable("builder.id", run_details.builder.id)?,
    })
}

fn parse_nix_seed(
    predicate: &Value,
    predicate_type: &str,
    manifest: Digest,
) -> Result<ProvenanceFields, String> {
    let seed: NixSeedPredicate = from_value_strict(predicate, &NIX_SEED_SHAPE)?;
    if seed.predicate_type.is_some_and(|stated| stated != predicate_type) {
        return Err("`predicateType` in the predicate differs from the statement's".to_owned());
    }

    // nix-seed documents `commit`, but writes `gitHash`.
    let commit = match (seed.commit, seed.git_hash) {
        (Some(commit), None) | (None, Some(commit)) => commit,
        (Some(commit), Some(git_hash)) if commit == git_hash => commit,
        _ => return Err("`commit` and `gitHash` are both missing, or differ".to_owned()),
    };

    if let Some(image) = &seed.image_hash
        && image.rsplit_once('@').map_or(image.as_str(), |(_, digest)| digest) != manifest.to_string()
    {
        return Err("`imageHash` differs from the subject's digest".to_owned());
    }

    let system = seed
        .system
        .parse()
        .map_err(|error: quorate_types::oci::platform::PlatformError| error.to_string())?;

    Ok(ProvenanceFields {
        commit,
        source_uri: None,
        git_ref: None,
        system: Some(system),
        nar_hash: Some(seed.nar_hash),
        builder: require_printable("builder.identity", seed.builder.identity)?,
    })
}

fn require_printable(field: &str, text: String) -> Result<String, String> {
    if text.is_empty() || text.len() > MAX_TEXT_BYTES || text.chars().any(is_hidden_char) {
        return Err(format!("`{field}` is empty, too long, or has control characters"));
    }
    Ok(text)
}

#[cfg(test)]
pub(crate) mod tests {
    use serde_json::json;

    use super::*;

    const COMMIT: &str = "0123456789abcdef0123456789abcdef01234567";

    fn statement_json(predicate_type: &str, predicate: &Value) -> String {
        json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [{
                "name": "ghcr.io/acme/app", "digest": { "sha256": Digest::of(b"manifest").to_hex() },
            }],
            "predicateType": predicate_type,
            "predicate": predicate,
        })
        .to_string()
    }

    /// A statement in the form of `actions/attest-build-provenance`.
    fn slsa_statement() -> String {
        let predicate = json!({
            "buildDefinition": {
                "buildType": GITHUB_WORKFLOW,
                "externalParameters": { "workflow": {
                    "ref": "refs/heads/main",
                    "repository": "https://github.com/acme/app",
                    "path": ".github/workflows/build.yml",
                } },
                "internalParameters": { "github": { "event_name": "push", "repository_id": "1" } },
                "resolvedDependencies": [{
                    "uri": "git+https://github.com/acme/app@refs/heads/main",
                    "digest": { "gitCommit": COMMIT },
                }],
            },
            "runDetails": {
                "builder": { "id": "https://github.com/acme/app/.github/workflows/build.yml@refs/heads/main" },
                "metadata": { "invocationId": "https://github.com/acme/app/actions/runs/1/attempts/1" },
            },
        });
        statement_json(SLSA_V1, &predicate)
    }

    fn nix_seed_statement() -> String {
        let predicate = json!({
            "schemaVersion": 1,
            "predicateType": "nix-seed/provenance",
            "timestamp": "2026-01-01T00:00:00Z",
            "system": "x86_64-linux",
            "gitHash": COMMIT,
            "narHash": "sha256-5Kmxn6K2Of3Vf0mOI/23MKpcECZAhY2JlgKBj6vwylw=",
            "imageHash": format!("ghcr.io/acme/app@{}", Digest::of(b"manifest")),
            "registry": "ghcr.io",
            "layerHashes": ["a"],
            "tags": [],
            "builder": { "identity": "github", "actor": "acme", "runId": "1" },
        });
        statement_json("nix-seed/provenance", &predicate)
    }

    #[test]
    fn supported_types_are_parsed() {
        let parse = |text: String| Provenance::parse(text.as_bytes()).unwrap();
        let parsed = parse(slsa_statement());
        assert_eq!(parsed.manifest, Digest::of(b"manifest"));
        assert_eq!(parsed.commit.as_str(), COMMIT);
        assert_eq!(parsed.source_uri.as_deref(), Some("git+https://github.com/acme/app"));
        assert_eq!(parsed.git_ref.as_deref(), Some("refs/heads/main"));
        assert_eq!((parsed.system, parsed.nar_hash), (None, None));
        let parsed = parse(nix_seed_statement());
        assert_eq!((parsed.commit.as_str(), parsed.builder.as_str()), (COMMIT, "github"));
        assert_eq!(parsed.system.map(|system| system.to_string()).as_deref(), Some("x86_64-linux"));
        assert!(parsed.nar_hash.is_some() && parsed.source_uri.is_none() && parsed.git_ref.is_none());
        assert_eq!(parse(nix_seed_statement().replace("gitHash", "commit")), parsed);
        let renamed =
            nix_seed_statement().replace("nix-seed/provenance", "https://github.com/0compute/nix-seed");
        assert_eq!(parse(renamed).predicate_type, "https://github.com/0compute/nix-seed");
    }

    #[test]
    fn invalid_statements_are_refused_with_a_reason() {
        let conflicting_commits =
            format!("\"gitHash\":\"{COMMIT}\",\"commit\":\"{}\"", COMMIT.replace('0', "1"));
        let git_hash_field = format!("\"gitHash\":\"{COMMIT}\"");
        let dependency = "\"resolvedDependencies\":[";
        let second =
            format!("{dependency}{{\"uri\":\"git+https://x\",\"digest\":{{\"gitCommit\":\"{COMMIT}\"}}}},");
        for (good, from, to, reason) in [
            (slsa_statement(), "provenance/v1", "provenance/v0.2", Reason::PredicateType),
            (
                slsa_statement(),
                "\"subject\":[",
                "\"subject\":[{\"name\":\"a/b\",\"digest\":{\"sha256\":\"0\"}},",
                Reason::SubjectAmbiguous,
            ),
            (slsa_statement(), "ghcr.io/acme/app", "app.tar", Reason::StatementMalformed),
            (slsa_statement(), "buildtypes/workflow/v1", "buildtypes/other/v1", Reason::PredicateMalformed),
            (slsa_statement(), "gitCommit", "sha1", Reason::PredicateMalformed),
            (slsa_statement(), "gitCommit", "gitcommit", Reason::PredicateMalformed),
            (slsa_statement(), COMMIT, "main", Reason::PredicateMalformed),
            (slsa_statement(), "app@refs/heads/main", "app@refs/heads/next", Reason::PredicateMalformed),
            (
                slsa_statement(),
                "git+https://github.com/acme",
                "git+https://github.com/evil",
                Reason::PredicateMalformed,
            ),
            (slsa_statement(), dependency, &second, Reason::PredicateMalformed),
            (slsa_statement(), "\"builder\":{\"id\"", "\"builder\":{\"name\"", Reason::PredicateMalformed),
            (
                slsa_statement(),
                "\"buildType\"",
                "\"BuildType\":\"x\",\"buildType\"",
                Reason::PredicateMalformed,
            ),
            (nix_seed_statement(), &git_hash_field, &conflicting_commits, Reason::PredicateMalformed),
            (nix_seed_statement(), "gitHash", "hash", Reason::PredicateMalformed),
            (nix_seed_statement(), "narHash", "hash", Reason::PredicateMalformed),
            (nix_seed_statement(), "x86_64-linux", "x86_64-darwin", Reason::PredicateMalformed),
            (nix_seed_statement(), "app@sha256:", "app@sha256:00", Reason::PredicateMalformed),
            (
                nix_seed_statement(),
                "\"predicateType\":\"nix-seed/provenance\",\"registry\"",
                "\"predicateType\":\"x\",\"registry\"",
                Reason::PredicateMalformed,
            ),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good, "{from} is not in the sample");
            assert_eq!(Provenance::parse(bad.as_bytes()).map_err(|(r, _)| r), Err(reason), "{from} -> {to}");
        }
    }

    #[test]
    fn commit_and_git_hash_may_both_state_the_commit() {
        let both =
            nix_seed_statement().replace("\"gitHash\"", &format!("\"commit\":\"{COMMIT}\",\"gitHash\""));
        assert_eq!(Provenance::parse(both.as_bytes()).unwrap().commit.as_str(), COMMIT);
    }

    #[test]
    fn the_name_of_a_builder_is_short_and_printable() {
        for (name, expected) in [
            ("a".repeat(MAX_TEXT_BYTES), None),
            ("a".repeat(MAX_TEXT_BYTES + 1), Some(Reason::PredicateMalformed)),
            (String::new(), Some(Reason::PredicateMalformed)),
            ("git\u{202e}hub".to_owned(), Some(Reason::PredicateMalformed)),
        ] {
            let statement = nix_seed_statement().replace("\"github\"", &json!(name).to_string());
            assert_eq!(
                Provenance::parse(statement.as_bytes()).err().map(|(reason, _)| reason),
                expected,
                "{name:?}"
            );
        }
    }
}
