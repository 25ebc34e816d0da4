//! A case of the decision, as its `case.toml` says it. The README beside this file explains it.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::json;

/// One `case.toml`.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Case {
    /// What the case shows, in a sentence or two.
    pub why: String,
    /// The policy's path, from the folder of the case.
    pub policy: String,
    /// The repository under judgement.
    #[serde(default = "default_repository")]
    pub repository: String,
    /// The media type that the registry states for the image.
    #[serde(default = "default_index_type")]
    pub media_type: String,
    /// The bytes of the image, where they are not the index of the children; or, of one image without
    /// an index, the manifest of the first.
    pub bytes: Option<String>,
    /// The clock of the machine that decides.
    #[serde(default = "default_now")]
    pub now: String,
    /// `--expect-commit`: one hex digit, which is repeated.
    pub expect_commit: Option<char>,
    /// `--quorum`.
    pub quorum: Option<u32>,
    /// `--platform`.
    #[serde(default)]
    pub platforms: Vec<String>,
    /// What the verdict is for.
    #[serde(default)]
    pub purpose: Purpose,
    /// The tags to be moved, or the one to be left, or by which the image is verified.
    #[serde(default)]
    pub tags: Vec<String>,
    /// The children of the index.
    #[serde(default)]
    pub child: Vec<Child>,
    /// What was proven to be signed.
    #[serde(default)]
    pub statement: Vec<Statement>,
    /// What was found and proves nothing.
    #[serde(default)]
    pub rejected: Vec<RejectedBundle>,
    /// What must come out.
    pub expect: ExpectedResult,
}

/// What a verdict is for.
#[derive(Debug, Clone, Copy, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Purpose {
    #[default]
    Verify,
    Promote,
    Leave,
}

/// A child of the index.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Child {
    /// The image, by a name that the case makes up.
    pub image: String,
    /// Which push of the image: each compresses differently, and so makes another manifest.
    #[serde(default = "default_push")]
    pub push: u32,
    /// The platform that the index states.
    pub platform: Option<String>,
    /// The platform that the configuration states, if another.
    pub config_platform: Option<String>,
    /// The media type that the index states.
    pub media_type: Option<String>,
    /// What the registry does not have.
    pub absent: Option<MissingPart>,
}

/// A part of an image that the registry does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MissingPart {
    Manifest,
    Config,
}

/// A signed statement.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Statement {
    /// Whose key signed it; `garnix` is the key of `garnix.pub`.
    pub signer: String,
    /// The predicate type, where it is not one of ours.
    #[serde(rename = "type")]
    pub kind: Option<ForeignPredicate>,
    /// Whether the image is approved or disputed.
    #[serde(default)]
    pub claim: Claim,
    /// The image whose manifest is approved or disputed.
    pub image: String,
    /// Which push of it.
    #[serde(default = "default_push")]
    pub push: u32,
    /// The image that the builder got; by default the one that it speaks of.
    pub built: Option<String>,
    /// The narHash, by a made-up name, where it is not that of what was built.
    pub nar_hash: Option<String>,
    /// The configDigest, by a made-up name, where it is not that of what was built.
    pub config: Option<String>,
    /// The Nix system.
    #[serde(default = "default_system")]
    pub system: String,
    /// The commit: one hex digit, which is repeated.
    #[serde(default = "default_commit")]
    pub commit: char,
    /// The release order.
    #[serde(default = "default_sequence")]
    pub sequence: u64,
    /// `builder.id`; by default the signer.
    pub builder: Option<String>,
    /// `subject.name`; by default the repository under judgement.
    pub name: Option<String>,
    /// `sourceUri`.
    pub source: Option<String>,
    /// `target`.
    pub target: Option<String>,
    /// `ref`.
    #[serde(rename = "ref")]
    pub git_ref: Option<String>,
    /// What is stated besides, by the names of the fields.
    #[serde(default)]
    pub says: Vec<String>,
    /// The verified time.
    #[serde(default = "default_signed_at")]
    pub signed_at: String,
    /// A second verified time.
    pub and_at: Option<String>,
}

impl Statement {
    /// A value for a field, if it is stated.
    pub fn stated_value(&self, field: &str) -> Option<String> {
        self.says.iter().any(|output| output == field).then(|| format!("a {field}"))
    }
}

/// A predicate type that is not one of ours.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ForeignPredicate {
    /// Provenance of GitHub's build type: it names no system, and no content.
    Slsa,
    /// The predicate of nix-seed: it names a system and a narHash.
    NixSeed,
}

impl ForeignPredicate {
    /// The predicate type.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Slsa => "https://slsa.dev/provenance/v1",
            Self::NixSeed => "nix-seed/provenance",
        }
    }
}

/// A statement of one of those types.
pub struct ForeignStatement<'a> {
    pub kind: &'a str,
    pub name: &'a str,
    /// SHA-256 in hex.
    pub manifest: String,
    pub commit: String,
    /// A web address.
    pub source: &'a str,
    pub git_ref: &'a str,
    pub system: &'a str,
    pub nar_hash: String,
    pub builder: &'a str,
}

impl ForeignStatement<'_> {
    /// The statement as JSON.
    pub fn payload(&self) -> String {
        let predicate = if self.kind == ForeignPredicate::Slsa.as_str() {
            json!({
                "buildDefinition": {
                    "buildType": "https://actions.github.io/buildtypes/workflow/v1",
                    "externalParameters": { "workflow": { "ref": self.git_ref, "repository": self.source } },
                    "resolvedDependencies": [{
                        "uri": format!("git+{}@{}", self.source, self.git_ref),
                        "digest": { "gitCommit": self.commit },
                    }],
                },
                "runDetails": { "builder": { "id": self.builder } },
            })
        } else {
            json!({
                "predicateType": self.kind,
                "gitHash": self.commit,
                "system": self.system,
                "narHash": self.nar_hash,
                "builder": { "identity": self.builder },
            })
        };
        json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [{ "name": self.name, "digest": { "sha256": self.manifest } }],
            "predicateType": self.kind,
            "predicate": predicate,
        })
        .to_string()
    }
}

/// What a statement says of its image.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Claim {
    #[default]
    Build,
    Dissent,
}

/// Evidence that proves nothing.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RejectedBundle {
    /// Whose signature it bears, if that much holds.
    pub signer: Option<String>,
    /// The image that it is about, if that could be read.
    pub image: Option<String>,
    /// The reason code.
    pub reason: String,
}

/// What must come out, all of it.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedResult {
    /// The verdict in one word.
    pub verdict: String,
    /// What refuses the image, as reason codes.
    #[serde(default)]
    pub refusals: Vec<String>,
    /// The commit of the group that was judged, if one was.
    pub commit: Option<char>,
    /// The sequence of that group.
    pub sequence: Option<u64>,
    /// The rows of the matrix.
    #[serde(default)]
    pub platform: BTreeMap<String, ExpectedRow>,
    /// Whose statements were waived.
    #[serde(default)]
    pub waived: Vec<String>,
    /// Of `tags`, those that may move, where the case says so.
    pub permits: Option<Vec<String>>,
    /// Why evidence was ignored, as reason codes.
    #[serde(default)]
    pub ignored: Vec<String>,
}

/// A row of the matrix.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ExpectedRow {
    /// How many operators agree, of how many that must: `"1 of 2"`.
    pub votes: String,
    /// By builder: the status, and the reason code if there is one.
    pub cells: BTreeMap<String, String>,
}

fn default_repository() -> String {
    "ghcr.io/acme/app".to_owned()
}

fn default_index_type() -> String {
    "application/vnd.oci.image.index.v1+json".to_owned()
}

fn default_now() -> String {
    "2026-01-02T00:00:00Z".to_owned()
}

fn default_signed_at() -> String {
    "2026-01-01T12:00:00Z".to_owned()
}

fn default_push() -> u32 {
    1
}

fn default_system() -> String {
    "x86_64-linux".to_owned()
}

fn default_commit() -> char {
    'a'
}

fn default_sequence() -> u64 {
    1
}
