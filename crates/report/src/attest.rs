//! The result of `attest`.

use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, NixSystem};
use quorate_types::reason::BuildMismatchCode;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{CommitHash, Signer, Statement, StatementClaim};
use serde::Serialize;
use serde_json::Value;

use crate::compare::{ComparedJson, describe_comparison, to_compared_json};
use crate::json::{
    ErrorJson, WithMediaType, json_types, to_json_document, to_optional_string, with_media_type,
};
use crate::render::{RenderReport, StepOutputs};
use crate::split::PlatformDifferences;
use crate::style::{TextStyle, format_commit, format_short_digest, push_wrapped_line, shorten_digests};

/// The media type of the JSON document.
pub const MEDIA_TYPE: &str = "application/vnd.quorate.attest.v1+json";

/// The result for the build of one system.
#[derive(Debug)]
pub enum AttestOutcome {
    /// The vote was signed, and attached unless `--no-attach` is given.
    Attested(SignedVoteReport),
    /// This signer has attached the same vote before. Nothing was signed.
    Already(SignedVoteReport),
    /// The build differs from the pushed image. Nothing was signed.
    Differs(BuildMismatch),
    /// The vote is not attached because of an error. It may be signed and logged.
    Unfinished(UnfinishedVote),
}

/// A vote that is not attached. A log entry has one of its digests.
#[derive(Debug)]
pub struct UnfinishedVote {
    /// The SHA-256 of the statement.
    pub payload: Digest,
    /// The SHA-256 of the signed message.
    pub message: Digest,
    /// The error.
    pub error: Error,
}

/// A signed statement.
#[derive(Debug)]
pub struct SignedVoteReport {
    /// The statement.
    pub statement: Statement,
    /// The signer.
    pub signer: Signer,
    /// The SHA-256 of the statement. Logs contain this digest or `message`.
    pub payload: Digest,
    /// The SHA-256 of the signed message.
    pub message: Digest,
    /// The digest of the bundle.
    pub bundle: Digest,
    /// The entry in the transparency log.
    pub log_index: Option<u64>,
    /// The verified time of the signature.
    pub time: Option<Timestamp>,
    /// The place in the registry, if this run attached the statement.
    pub attached: Option<AttachedBundleReport>,
}

/// The place of a vote in the registry.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Attached"))]
pub struct AttachedBundleReport {
    /// The manifest that carries the bundle.
    #[cfg_attr(test, schemars(with = "String", transform = super::json::forms::FieldForm::Digest))]
    pub manifest: Digest,
    /// `referrers`, or the tag of the vote.
    pub place: String,
    /// Problems that do not affect the vote.
    pub notes: Vec<String>,
}

/// A difference between the build and the pushed image.
#[derive(Debug)]
pub struct BuildMismatch {
    /// The stable reason code.
    pub reason: &'static str,
    /// The manifest of the pushed image.
    pub manifest: Digest,
    /// The difference, with both values.
    pub detail: String,
    /// What to do next.
    pub hint: &'static str,
    /// The system of the build.
    #[doc(hidden)]
    pub system: NixSystem,
    /// The name of the built image, if the builder has named one.
    #[doc(hidden)]
    pub built_image: Option<String>,
    /// How the pushed image (`ours`) and the built image (`theirs`) differ, if both could be read.
    #[doc(hidden)]
    pub comparison: Option<PlatformDifferences>,
    /// The commit of the pushed image, if its quorum states another one than the build.
    #[doc(hidden)]
    pub other_commit: Option<CommitHash>,
}

/// The result of each build as text.
pub fn render_attest_text(reports: &[AttestOutcome]) -> String {
    reports.iter().map(render_build_outcome).collect()
}

fn render_build_outcome(report: &AttestOutcome) -> String {
    let (headline, attested) = match report {
        AttestOutcome::Attested(attested) => {
            let verb = match (&attested.statement.claim, &attested.attached) {
                (StatementClaim::Build, Some(_)) => "attested",
                (StatementClaim::Build, None) => "signed, not attached:",
                (StatementClaim::Dissent { .. }, Some(_)) => "dissent recorded for",
                (StatementClaim::Dissent { .. }, None) => "dissent signed, not attached:",
            };
            (format!("✓ {verb}"), attested)
        }
        AttestOutcome::Already(attested) => ("= already attested".to_owned(), attested),
        AttestOutcome::Differs(difference) => return render_mismatch(difference),
        // The error is printed on stderr.
        AttestOutcome::Unfinished(_) => return String::new(),
    };

    let build = &attested.statement.build;
    let mut text = format!("{headline} {}, {}\n", attested.statement.name, build.system.platform());
    let _ = writeln!(text, "  {}", attested.statement.manifest_digest());
    let _ = writeln!(
        text,
        "  builder {}, {}",
        to_printable_line(&build.builder),
        format_commit(&build.commit, build.sequence)
    );

    if let Signer::Certificate(identity) = &attested.signer {
        push_wrapped_line(&mut text, "  signer ", 4, &to_printable_line(&identity.to_string()));
    }
    let _ = writeln!(text, "  narHash {}", build.content.nar_hash);
    let _ = writeln!(text, "  configuration {}", format_short_digest(build.content.config_digest));

    let mut bundle = format!("Sigstore bundle {}", format_short_digest(attested.bundle));
    if let Some(index) = attested.log_index {
        let _ = write!(bundle, ", log entry {index}");
    }
    if let Some(time) = attested.time {
        let _ = write!(bundle, ", signed {time}");
    }
    push_wrapped_line(&mut text, "  ", 4, &bundle);

    text
}

fn render_mismatch(mismatch: &BuildMismatch) -> String {
    let mut text = String::new();
    // The detail of conflicting votes has a line for each result. Other details may quote the registry.
    let line_count = if mismatch.reason == BuildMismatchCode::Equivocation.code() { 3 } else { 1 };
    let mut lines =
        mismatch.detail.splitn(line_count, '\n').map(|line| shorten_digests(&to_printable_line(line)));
    let headline = format!("{}: {}", mismatch.reason, lines.next().unwrap_or_default());
    push_wrapped_line(&mut text, "✗ ", 2, &headline);
    for line in lines {
        push_wrapped_line(&mut text, "  ", 8, line.trim_start());
    }

    let _ = writeln!(text, "  platform {}", mismatch.system.platform());
    let _ = writeln!(text, "  pushed {}", mismatch.manifest);
    if let Some(commit) = &mismatch.other_commit {
        let _ = writeln!(text, "  its votes state another commit, {commit}");
    }
    if let Some(built) = &mismatch.built_image {
        let _ = writeln!(text, "  built  {}", to_printable_line(built));
    }

    if let Some(comparison) = &mismatch.comparison {
        text.push_str(describe_comparison(comparison, ["pushed", "built "]).trim_end());
        text.push('\n');
    }
    text
}

json_types! {
    #[serde(untagged)]
    pub(crate) enum AttestJson<'a> {
        One(AttestOutcomeJson<'a>),
        Several {
            outcome: &'static str as Words(&["attested", "already", "differs"]),
            builds: Vec<WithMediaType<AttestOutcomeJson<'a>>> as WithoutField("error"),
        },
        Unfinished { error: ErrorJson, builds: Vec<WithMediaType<AttestOutcomeJson<'a>>> as WithoutField("reason") },
    }
    #[serde(untagged, rename_all_fields = "camelCase")]
    #[cfg_attr(test, schemars(inline))]
    pub(crate) enum AttestOutcomeJson<'a> {
        Signed {
            outcome: &'static str as Words(&["attested", "already"]),
            name: String,
            predicate_type: &'static str,
            manifest: String as Digest,
            system: &'static str as System,
            builder: &'a str,
            /// The fingerprint of the key, or the identity in the certificate.
            signer: SignerJson,
            commit: String as Commit,
            sequence: u64,
            nar_hash: String as NarHash,
            config_digest: String as Digest,
            statement: String as Digest,
            message: String as Digest,
            bundle: String as Digest,
            log_index: Option<u64>,
            time: Option<String>,
            attached: Option<&'a AttachedBundleReport>,
        },
        Differs {
            outcome: &'static str as Word("differs"),
            manifest: String as Digest,
            reason: &'static str as Reason,
            detail: &'a str,
            system: &'static str as System and AddedLater,
            platform: String as Platform and AddedLater,
            /// As in `compare`: `one` is the pushed image, and `other` the built image. Null if that was not compared.
            comparison: Option<ComparedJson<'a>> as AddedLater,
        },
        Unfinished {
            error: ErrorJson,
            /// The SHA-256 of the statement, which a log may have.
            statement: String as Digest and AddedLater,
            /// The SHA-256 of the signed bytes. `monitor --signature-list` reads both digests.
            message: String as Digest and AddedLater,
        },
    }
    #[serde(untagged)]
    pub(crate) enum SignerJson {
        Key { key: String as Digest },
        Certificate { issuer: String, san: String },
    }
}

/// The JSON document of `attest`: one build, or a list of several.
pub fn render_attest_json(reports: &[AttestOutcome]) -> Value {
    let unfinished = reports.iter().find_map(|report| match report {
        AttestOutcome::Unfinished(unfinished) => Some(&unfinished.error),
        _ => None,
    });
    let builds =
        reports.iter().map(|report| with_media_type(MEDIA_TYPE, to_attest_outcome_json(report))).collect();
    let outcome = reports.iter().map(AttestOutcome::outcome).max().unwrap_or_default();

    let body = match (reports, unfinished) {
        ([report], _) => AttestJson::One(to_attest_outcome_json(report)),
        (_, Some(error)) => AttestJson::Unfinished { error: error.into(), builds },
        _ => AttestJson::Several { outcome, builds },
    };
    to_json_document(MEDIA_TYPE, body)
}

impl AttestOutcome {
    /// The outcome as in JSON. The outcome of several builds is the alphabetically last one.
    fn outcome(&self) -> &'static str {
        match self {
            Self::Already(_) => "already",
            Self::Attested(_) => "attested",
            Self::Differs(_) => "differs",
            Self::Unfinished(_) => "undecided",
        }
    }
}

fn to_attest_outcome_json(report: &AttestOutcome) -> AttestOutcomeJson<'_> {
    let outcome = report.outcome();
    match report {
        AttestOutcome::Attested(attested) | AttestOutcome::Already(attested) => {
            let build = &attested.statement.build;
            AttestOutcomeJson::Signed {
                outcome,
                name: attested.statement.name.to_string(),
                predicate_type: attested.statement.predicate_type(),
                manifest: attested.statement.manifest_digest().to_string(),
                system: build.system.as_str(),
                builder: &build.builder,
                signer: match &attested.signer {
                    Signer::Key(key) => SignerJson::Key { key: key.fingerprint().to_string() },
                    Signer::Certificate(identity) => SignerJson::Certificate {
                        issuer: identity.issuer.clone(),
                        san: identity.san.as_str().to_owned(),
                    },
                },
                commit: build.commit.to_string(),
                sequence: build.sequence,
                nar_hash: build.content.nar_hash.to_string(),
                config_digest: build.content.config_digest.to_string(),
                statement: attested.payload.to_string(),
                message: attested.message.to_string(),
                bundle: attested.bundle.to_string(),
                log_index: attested.log_index,
                time: to_optional_string(attested.time),
                attached: attested.attached.as_ref(),
            }
        }
        AttestOutcome::Differs(mismatch) => AttestOutcomeJson::Differs {
            outcome,
            manifest: mismatch.manifest.to_string(),
            reason: mismatch.reason,
            detail: &mismatch.detail,
            system: mismatch.system.as_str(),
            platform: mismatch.system.platform().to_string(),
            comparison: mismatch.comparison.as_ref().map(to_compared_json),
        },
        AttestOutcome::Unfinished(UnfinishedVote { payload, message, error }) => {
            AttestOutcomeJson::Unfinished {
                error: error.into(),
                statement: payload.to_string(),
                message: message.to_string(),
            }
        }
    }
}

impl RenderReport for Vec<AttestOutcome> {
    fn render_text(&self, _: TextStyle) -> String {
        render_attest_text(self)
    }

    fn render_json(&self) -> Value {
        render_attest_json(self)
    }

    /// One line for each build, if all builds have a vote.
    fn step_outputs(&self) -> StepOutputs {
        let mut manifests = Vec::new();
        let mut bundles = Vec::new();
        for report in self {
            let (AttestOutcome::Attested(attested) | AttestOutcome::Already(attested)) = report else {
                return Vec::new();
            };
            manifests.push(attested.statement.manifest_digest().to_string());
            bundles.push(attested.bundle.to_string());
        }

        if manifests.is_empty() {
            return Vec::new();
        }
        vec![("manifest", manifests.join("\n")), ("bundle", bundles.join("\n"))]
    }
}
