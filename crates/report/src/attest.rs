//! The result of `attest`.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use jiff::Timestamp;
use quorate_types::error::Error;
use quorate_types::nix::NarHash;
use quorate_types::oci::{Digest, NixSystem, Platform};
use quorate_types::reason::BuildMismatchCode;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::{Attestation, CommitHash, Signer, Statement, StatementClaim};
use quorate_verify::policy::own_vote::OwnVoteRejection;
use serde::Serialize;
use serde_json::Value;

use crate::compare::{ComparedJson, to_compared_json};
use crate::json::{
    ErrorJson, WithMediaType, json_types, to_json_document, to_optional_string, with_media_type,
};
use crate::render::{RenderReport, StepOutputs};
use crate::split::{PlatformDifferences, describe_differences};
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
    /// The verified statement, which a policy can judge.
    pub attestation: Box<Attestation>,
    /// The bundle, which the trust of a policy can verify.
    pub bundle_bytes: Vec<u8>,
    /// Why the policy of this run counts neither this vote nor an equal earlier one.
    pub rejection: Option<OwnVoteRejection>,
}

/// The place of a vote in the registry.
#[derive(Debug, Serialize)]
#[cfg_attr(test, derive(schemars::JsonSchema), schemars(rename = "Attached"))]
pub struct AttachedBundleReport {
    /// The manifest that carries the bundle.
    pub manifest: Digest,
    /// `referrers`, or the tag of the vote.
    #[serde(rename = "place")]
    pub location: String,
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
    pub system: NixSystem,
    /// The name of the built image, if the builder has named one.
    pub built_image: Option<String>,
    /// How the pushed image (`ours`) and the built image (`theirs`) differ, if both could be read.
    pub comparison: Option<PlatformDifferences>,
    /// The commit of the pushed image, if its quorum states another one than the build.
    pub other_commit: Option<CommitHash>,
}

impl BuildMismatch {
    /// Whether the pushed image is broken or unsupported, so that it is not known whether the build differs from it.
    pub fn is_unusable_image(&self) -> bool {
        use BuildMismatchCode::{
            ConfigDiffers, Equivocation, LayerDiffers, LayersDiffer, NarHashDiffers, PlatformDiffers,
        };

        let differences =
            [ConfigDiffers, PlatformDiffers, LayersDiffer, LayerDiffers, NarHashDiffers, Equivocation];
        !differences.map(BuildMismatchCode::code).contains(&self.reason)
    }
}

/// The results as text. What several platforms share is printed once, and only the JSON document has all hashes.
pub fn render_attest_text(reports: &[AttestOutcome]) -> String {
    let mut groups: Vec<(SharedVoteLines, Vec<&SignedVoteReport>)> = Vec::new();
    for (verb, vote) in reports.iter().filter_map(name_signed_outcome) {
        let shared = SharedVoteLines::new(verb, vote);
        match groups.iter_mut().find(|(lines, _)| *lines == shared) {
            Some((_, votes)) => votes.push(vote),
            None => groups.push((shared, vec![vote])),
        }
    }

    // The first line must not show a success if one of the votes is rejected.
    groups.sort_by_key(|(_, votes)| !votes.iter().any(|vote| vote.rejection.is_some()));
    let votes: String = groups.iter().map(|(shared, votes)| shared.render_with(votes)).collect();
    votes + &render_mismatches(reports)
}

fn name_signed_outcome(report: &AttestOutcome) -> Option<(&'static str, &SignedVoteReport)> {
    match report {
        AttestOutcome::Attested(vote) if vote.rejection.is_some() && vote.attached.is_none() => {
            Some(("! signed, but this policy does not count the unattached vote for", vote))
        }
        AttestOutcome::Attested(vote) if vote.rejection.is_some() => {
            Some(("! signed, but this policy does not count the vote for", vote))
        }
        AttestOutcome::Already(vote) if vote.rejection.is_some() => {
            Some(("! already signed, but this policy does not count the vote for", vote))
        }
        AttestOutcome::Attested(vote) => {
            let verb = match (&vote.statement.claim, &vote.attached) {
                (StatementClaim::Build, Some(_)) => "✓ attested",
                (StatementClaim::Build, None) => "✓ signed, not attached:",
                (StatementClaim::Dissent { .. }, Some(_)) => "✓ dissent recorded for",
                (StatementClaim::Dissent { .. }, None) => "✓ dissent signed, not attached:",
            };
            Some((verb, vote))
        }
        AttestOutcome::Already(vote) => match vote.statement.claim {
            StatementClaim::Build => Some(("= already attested", vote)),
            StatementClaim::Dissent { .. } => Some(("= dissent already recorded for", vote)),
        },
        // The error of an unfinished vote is printed on stderr.
        AttestOutcome::Differs(_) | AttestOutcome::Unfinished(_) => None,
    }
}

/// The lines that are equal for all platforms of a builder's vote.
#[derive(PartialEq)]
struct SharedVoteLines {
    headline: String,
    builder: String,
}

impl SharedVoteLines {
    fn new(verb: &str, vote: &SignedVoteReport) -> Self {
        let build = &vote.statement.build;
        let commit = format_commit(&build.commit, build.sequence);
        let mut builder = format!("  builder {}, {commit}\n", to_printable_line(&build.builder));
        if let Signer::Certificate(identity) = &vote.signer {
            push_wrapped_line(&mut builder, "  signer ", 4, &to_printable_line(&identity.to_string()));
        }
        Self { headline: format!("{verb} {}\n", vote.statement.name), builder }
    }

    fn render_with(&self, votes: &[&SignedVoteReport]) -> String {
        let mut text = self.headline.clone();
        for SignedVoteReport { statement, .. } in votes {
            let manifest = format_short_digest(statement.manifest_digest());
            let _ = writeln!(text, "  {}  {manifest}", statement.build.system.platform());
        }
        text.push_str(&self.builder);

        let time = votes.iter().filter_map(|vote| vote.time).min().map(|time| format!("signed {time}"));
        let proofs: Vec<String> = time.into_iter().chain(describe_log_entries(votes)).collect();
        if !proofs.is_empty() {
            push_wrapped_line(&mut text, "  ", 4, &proofs.join(", "));
        }
        text
    }
}

fn describe_log_entries(votes: &[&SignedVoteReport]) -> Option<String> {
    let indexes: BTreeSet<u64> = votes.iter().filter_map(|vote| vote.log_index).collect();
    let indexes: Vec<String> = indexes.iter().map(u64::to_string).collect();
    match indexes.as_slice() {
        [] => None,
        [only] => Some(format!("log entry {only}")),
        several => Some(format!("log entries {}", several.join(", "))),
    }
}

fn render_mismatches(reports: &[AttestOutcome]) -> String {
    let mut text = String::new();
    let mut printed: BTreeMap<String, NixSystem> = BTreeMap::new();
    for report in reports {
        let AttestOutcome::Differs(mismatch) = report else { continue };
        push_wrapped_line(&mut text, "✗ ", 2, &format_mismatch_headline(mismatch));

        let details = describe_mismatch(mismatch);
        if let Some(system) = printed.get(&details) {
            let _ = writeln!(text, "  the same as on {}", system.platform());
        } else {
            text.push_str(&details);
            printed.insert(details, mismatch.system);
        }
    }
    text
}

fn format_mismatch_headline(mismatch: &BuildMismatch) -> String {
    let pushed = format_short_digest(mismatch.manifest);
    let headline = format!("{} on {}: pushed {pushed}", mismatch.reason, mismatch.system.platform());
    match mismatch.built_image.as_ref().filter(|_| !mismatch.is_unusable_image()) {
        Some(built) => format!("{headline}, built {}", to_printable_line(built)),
        None => headline,
    }
}

fn describe_mismatch(mismatch: &BuildMismatch) -> String {
    if let Some(commit) = &mismatch.other_commit {
        return format!("  its votes state another commit, {commit}\n");
    }

    let compared = mismatch.comparison.as_ref();
    let differences = compared.map_or_default(|found| describe_differences(found, ["pushed", "built "]));
    // Beside the files and fields, the digests of the two configurations add nothing.
    if mismatch.reason == BuildMismatchCode::ConfigDiffers.code() && !differences.is_empty() {
        return differences;
    }

    // The detail of conflicting votes has a line for each result. Other details may quote the registry.
    let line_count = if mismatch.reason == BuildMismatchCode::Equivocation.code() { 3 } else { 1 };
    let mut text = String::new();
    for line in mismatch.detail.splitn(line_count, '\n') {
        push_wrapped_line(&mut text, "  ", 4, shorten_digests(&to_printable_line(line)).trim_start());
    }
    text + &differences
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
            manifest: Digest,
            system: NixSystem,
            builder: &'a str,
            /// The fingerprint of the key, or the identity in the certificate.
            signer: SignerJson,
            commit: CommitHash,
            sequence: u64,
            nar_hash: NarHash,
            config_digest: Digest,
            statement: Digest,
            message: Digest,
            bundle: Digest,
            log_index: Option<u64>,
            time: Option<String>,
            attached: Option<&'a AttachedBundleReport>,
        },
        Differs {
            outcome: &'static str as Word("differs"),
            manifest: Digest,
            reason: &'static str as Reason,
            detail: &'a str,
            system: NixSystem as AddedLater,
            platform: Platform as AddedLater,
            /// As in `compare`: `one` is the pushed image, and `other` the built image. Null if that was not compared.
            comparison: Option<ComparedJson<'a>> as AddedLater,
        },
        Unfinished {
            error: ErrorJson,
            /// The SHA-256 of the statement, which a log may have.
            statement: Digest as AddedLater,
            /// The SHA-256 of the signed bytes. `monitor --signature-list` reads both digests.
            message: Digest as AddedLater,
        },
    }
    #[serde(untagged)]
    pub(crate) enum SignerJson {
        Key { key: Digest },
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
    /// The signed vote. `None` for a dissent, which has to meet fewer requirements.
    pub fn as_vote_mut(&mut self) -> Option<&mut SignedVoteReport> {
        let (Self::Attested(vote) | Self::Already(vote)) = self else { return None };
        (vote.statement.claim == StatementClaim::Build).then_some(vote)
    }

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
                manifest: attested.statement.manifest_digest(),
                system: build.system,
                builder: &build.builder,
                signer: match &attested.signer {
                    Signer::Key(key) => SignerJson::Key { key: key.fingerprint() },
                    Signer::Certificate(identity) => SignerJson::Certificate {
                        issuer: identity.issuer.clone(),
                        san: identity.san.as_str().to_owned(),
                    },
                },
                commit: build.commit.clone(),
                sequence: build.sequence,
                nar_hash: build.content.nar_hash,
                config_digest: build.content.config_digest,
                statement: attested.payload,
                message: attested.message,
                bundle: attested.bundle,
                log_index: attested.log_index,
                time: to_optional_string(attested.time),
                attached: attested.attached.as_ref(),
            }
        }
        AttestOutcome::Differs(mismatch) => AttestOutcomeJson::Differs {
            outcome,
            manifest: mismatch.manifest,
            reason: mismatch.reason,
            detail: &mismatch.detail,
            system: mismatch.system,
            platform: mismatch.system.platform(),
            comparison: mismatch.comparison.as_ref().map(to_compared_json),
        },
        AttestOutcome::Unfinished(UnfinishedVote { payload, message, error }) => {
            AttestOutcomeJson::Unfinished { error: error.into(), statement: *payload, message: *message }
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
