//! From a verified attestation to a vote: finds the builder that signed it, and applies the rule.

use std::fmt;

use jiff::{SignedDuration, Timestamp};
use quorate_types::oci::{Digest, NixSystem, Repository};
use quorate_types::policy_change::PolicyHint;
use quorate_types::reason::Reason;
use quorate_types::text::truncate_explanation;

use crate::attestation::source::normalize_source;
use crate::attestation::{
    Attestation, BuildPredicate, BuildRemarks, CertificateClaim, CommitHash, Provenance, PublicKey, Signer,
    Statement, StatementClaim, SubjectAlternativeName,
};
use crate::policy::model::builder::{Builder, BuilderCredential, CommitClaimSource, Revocation};
use crate::policy::model::git_refs::advise_on_short_refs;
use crate::policy::model::{ImageRule, OptionalVoteField, Policy};
use crate::policy::question::VerdictPurpose;

/// A sequence that is a Unix time may be this much later than the verified time.
const MAX_SEQUENCE_AHEAD: SignedDuration = SignedDuration::from_mins(10);

/// A verified time may be this much later than the clock of this machine.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(1);

/// The note of a counted vote whose certificate does not name the commit that was built.
const COMMIT_NOT_IN_CERTIFICATE: &str = "only the statement names the commit, not the certificate";

/// Identifies one build: all its statements have the same repository, source, target, commit and sequence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct VoteGroup {
    /// The release order. It is the first field, because groups sort by it.
    pub sequence: u64,
    /// The commit that was built.
    pub commit: CommitHash,
    /// The repository that the statements name.
    pub name: Repository,
    /// The source repository, if the statements name it.
    pub source: Option<String>,
    /// The flake attribute, if the statements name it.
    pub target: Option<String>,
}

impl VoteGroup {
    pub fn from_statement(statement: &Statement) -> Self {
        Self {
            sequence: statement.build.sequence,
            commit: statement.build.commit.clone(),
            name: statement.name.clone(),
            source: statement.build.source_uri.as_deref().map(|named| normalize_source(named).into_owned()),
            target: statement.build.target.clone(),
        }
    }

    /// The differences to the build that was judged, such as `another commit: `. Empty if there are none.
    pub(super) fn describe_differences(&self, judged: &Self) -> String {
        let format_value =
            |text: &Option<String>| text.as_ref().map_or("none".to_owned(), |text| format!("`{text}`"));

        let mut differences = Vec::new();
        if self.commit != judged.commit {
            differences.push("commit".to_owned());
        }
        if self.sequence != judged.sequence {
            differences.push("sequence".to_owned());
        }
        if self.name != judged.name {
            differences.push(format!("name (not `{}`)", judged.name));
        }
        for (what, own, theirs) in
            [("source", &self.source, &judged.source), ("target", &self.target, &judged.target)]
        {
            if own != theirs {
                differences.push(format!("{what} ({}, not {})", format_value(own), format_value(theirs)));
            }
        }

        if differences.is_empty() { String::new() } else { format!("another {}: ", differences.join(", ")) }
    }

    /// The fields that stay the same if the image or its source moves to another address.
    pub(super) fn without_addresses(&self) -> (u64, &CommitHash, Option<&str>) {
        (self.sequence, &self.commit, self.target.as_deref())
    }

    /// Whether a statement is about this build, under any repository name and source. A signed dissent without a target is
    /// about every target of its commit.
    pub fn is_same_release(&self, statement: &Statement) -> bool {
        let build = &statement.build;
        (self.sequence, &self.commit) == (build.sequence, &build.commit)
            && (self.target == build.target || statement.disputes_every_target())
    }
}

impl Statement {
    /// Whether it is a signed dissent without a target.
    pub fn disputes_every_target(&self) -> bool {
        self.claim != StatementClaim::Build && self.build.target.is_none()
    }
}

impl fmt::Display for VoteGroup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "commit {}, sequence {}", self.commit, self.sequence)?;
        if let Some(source) = &self.source {
            write!(f, ", {source}")?;
        }
        if let Some(target) = &self.target {
            write!(f, "#{target}")?;
        }
        Ok(())
    }
}

/// A statement about the image that a builder of the policy signed.
///
/// A rejected statement does not count, but it can still be a dissent or conflict with other votes.
#[derive(Debug, Clone)]
pub(crate) struct BuilderStatement<'a, S> {
    pub builder: &'a Builder,
    pub statement: &'a S,
    pub bundle_digest: Digest,
    /// The SHA-256 of the signed statement.
    pub payload_digest: Digest,
    /// The earliest verified time.
    pub signed_at: Option<Timestamp>,
    /// Whether the statement is known to be signed between `from` and `until` of its key or identity.
    pub is_within_period: bool,
    /// Whether the bundle lacks a required log, witness or timestamp. That is then the `rejection`.
    pub lacks_proof: bool,
    /// Why the statement does not count, if it does not.
    pub rejection: Option<(Reason, String)>,
    /// A remark to show if the statement counts.
    pub note: Option<&'static str>,
}

/// A statement of quorate's own type. It names the content of the image.
pub(crate) type Vote<'a> = BuilderStatement<'a, Statement>;

/// A statement of another type, such as SLSA provenance. It names a manifest and a commit, but no content, so
/// it only supports full votes.
pub(crate) type ProvenanceVote<'a> = BuilderStatement<'a, Provenance>;

/// The remark to show for each provenance that counts.
pub(super) const PROVENANCE_NOTE: &str = "unbound: it only confirms the manifest and the commit";

impl Provenance {
    /// Whether the provenance is about this build, as far as it names one. Fields that it lacks are not
    /// compared; a rule that requires them rejects the provenance.
    pub(crate) fn matches_group(&self, group: &VoteGroup) -> bool {
        let Provenance { name, commit, source_uri, .. } = self;
        (name, commit) == (&group.name, &group.commit)
            && source_uri
                .as_deref()
                .is_none_or(|named| group.source.as_deref() == Some(&normalize_source(named)))
    }
}

impl ProvenanceVote<'_> {
    /// Whether the provenance is about this system, for which the index has `manifest`. If it names no
    /// system, the manifest decides.
    pub(super) fn is_about_system(&self, system: NixSystem, manifest: Option<Digest>) -> bool {
        self.statement.system.map_or(manifest == Some(self.statement.manifest), |own| own == system)
    }

    /// Why the provenance does not count for a system, if it does not.
    pub(super) fn rejection_for_system(&self, system: NixSystem) -> Option<(Reason, String)> {
        if self.rejection.is_none() && !self.builder.can_vote_for(system) {
            return Some((Reason::SystemNotAllowed, format!("the manifest is for {}", system.platform())));
        }
        self.rejection.clone()
    }

    /// Whether the provenance counts for the manifest that the index has for a system.
    pub(crate) fn approves_manifest(&self, system: NixSystem, manifest: Option<Digest>) -> bool {
        manifest == Some(self.statement.manifest) && self.rejection_for_system(system).is_none()
    }
}

impl fmt::Display for ProvenanceVote<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "commit {}", self.statement.commit)?;
        if let Some(source) = &self.statement.source_uri {
            write!(f, ", {source}")?;
        }
        Ok(())
    }
}

/// The fields of a statement of any type that the policy checks.
pub(crate) struct StatedFields<'a> {
    /// The predicate type, if it is not quorate's own. The rule must accept it.
    foreign_predicate_type: Option<&'a str>,
    is_signed_dissent: bool,
    repository: &'a Repository,
    commit: &'a CommitHash,
    system: Option<NixSystem>,
    sequence: Option<u64>,
    source: Option<&'a str>,
    /// Whether statements of this type can name their source.
    type_has_source: bool,
    git_ref: Option<&'a str>,
    target: Option<&'a str>,
    remarks: Option<&'a BuildRemarks>,
    builder_id: &'a str,
}

impl<'a> From<&'a Statement> for StatedFields<'a> {
    fn from(statement: &'a Statement) -> Self {
        let build = &statement.build;
        Self {
            foreign_predicate_type: None,
            is_signed_dissent: statement.claim != StatementClaim::Build,
            repository: &statement.name,
            commit: &build.commit,
            system: Some(build.system),
            sequence: Some(build.sequence),
            source: build.source_uri.as_deref(),
            type_has_source: true,
            git_ref: build.git_ref.as_deref(),
            target: build.target.as_deref(),
            remarks: Some(&build.remarks),
            builder_id: &build.builder,
        }
    }
}

impl<'a> From<&'a Provenance> for StatedFields<'a> {
    fn from(provenance: &'a Provenance) -> Self {
        Self {
            foreign_predicate_type: Some(provenance.predicate_type),
            is_signed_dissent: false,
            repository: &provenance.name,
            commit: &provenance.commit,
            system: provenance.system,
            sequence: None,
            source: provenance.source_uri.as_deref(),
            type_has_source: Provenance::type_has_source(provenance.predicate_type),
            git_ref: provenance.git_ref.as_deref(),
            target: None,
            remarks: None,
            builder_id: &provenance.builder,
        }
    }
}

/// Why an attestation is not a vote.
pub(crate) struct NotAVote<'a> {
    pub builder: Option<&'a Builder>,
    pub reason: Reason,
    pub detail: String,
}

impl<S> BuilderStatement<'_, S> {
    /// Whether the statement is valid, or only fails because of its age or of other statements.
    pub(super) fn was_validly_cast(&self) -> bool {
        use Reason::{BeforeEpoch, SequenceTooLow, TooOld, UnboundAmbiguous};
        matches!(self.rejection, None | Some((BeforeEpoch | TooOld | SequenceTooLow | UnboundAmbiguous, _)))
    }
}

impl Vote<'_> {
    pub(crate) fn group(&self) -> VoteGroup {
        VoteGroup::from_statement(self.statement)
    }
}

impl<'a, S> BuilderStatement<'a, S>
where
    StatedFields<'a>: From<&'a S>,
{
    /// Decides whether an attestation is the statement of a builder, and whether it counts.
    pub(crate) fn judge_attestation(
        attestation: &'a Attestation<S>,
        policy: &'a Policy,
        rule: &ImageRule,
        repository: &Repository,
        now: Timestamp,
        purpose: Option<&VerdictPurpose>,
    ) -> Result<Self, NotAVote<'a>> {
        let statement = attestation.statement();
        let fields = &StatedFields::from(statement);
        if let Some(other) = fields.foreign_predicate_type.filter(|other| !rule.types.contains(other)) {
            let detail = format!("the rule does not accept `{other}`");
            return Err(NotAVote { builder: None, reason: Reason::PredicateType, detail });
        }

        let signer = attestation.signer();
        let found =
            policy.find_builder(signer).and_then(|builder| Some((builder, builder.find_credential(signer)?)));
        let Some((builder, credential)) = found else {
            let detail = format!("signed with {signer}");
            return Err(NotAVote { builder: None, reason: Reason::SignerUnknown, detail });
        };

        check_subject(fields, rule, repository, certifies_source(signer, credential))
            .and_then(|()| check_revocation(attestation.earliest_time(), credential, now))
            .and_then(|()| check_certificate(fields, signer, credential.claims))
            .and_then(|()| match policy.find_waiver(attestation.payload_digest(), now) {
                Some(waiver) => Err((Reason::Waived, format!("until {}: {}", waiver.until, waiver.reason))),
                None => Ok(()),
            })
            .map_err(|(reason, detail)| NotAVote { builder: Some(builder), reason, detail })?;

        let times = attestation.earliest_time().zip(attestation.latest_time());
        let rejection = (attestation.missing_proof().cloned().map_or(Ok(()), Err))
            .and_then(|()| check_builder_id(fields, builder, signer))
            .and_then(|()| check_system_and_time(times, fields, builder, credential, now))
            .and_then(|()| check_ref_and_required_fields(fields, rule))
            .and_then(|()| check_age_and_sequence(attestation.earliest_time(), fields, rule, now, purpose))
            .err()
            .map(|(reason, detail)| (reason, truncate_explanation(detail)));

        let note = match (signer, credential.claims) {
            (Signer::Certificate(_), CommitClaimSource::Workflow) => Some(COMMIT_NOT_IN_CERTIFICATE),
            _ => None,
        };
        let bundle_digest = attestation.bundle_digest();
        let payload_digest = attestation.payload_digest();
        let signed_at = attestation.earliest_time();
        Ok(Self {
            builder,
            statement,
            bundle_digest,
            payload_digest,
            signed_at,
            is_within_period: is_signed_within_period(attestation, credential),
            lacks_proof: attestation.missing_proof().is_some(),
            rejection,
            note,
        })
    }
}

/// Whether a statement is known to be signed between `from` and `until` of its key or identity.
pub(super) fn is_signed_within_period<S>(
    attestation: &Attestation<S>,
    credential: &BuilderCredential,
) -> bool {
    let window = &credential.window;
    match attestation.earliest_time().zip(attestation.latest_time()) {
        Some((earliest, latest)) => window.contains_range(earliest, latest),
        None => window.from.is_none() && window.until.is_none(),
    }
}

type VoteCheckResult = Result<(), (Reason, String)>;

/// The cause and the next step, if no builder of the policy has `signer`.
pub fn advise_on_unknown_signer(signer: &Signer) -> PolicyHint {
    let Signer::Certificate(identity) = signer else {
        return PolicyHint::new("the policy has no builder with this key");
    };

    let claims = match identity.san {
        SubjectAlternativeName::Email(_) => r#", claims = "workflow""#,
        SubjectAlternativeName::Uri(_) => "",
    };
    let entry = format!("{{ issuer = {:?}, san = {:?}{claims} }}", identity.issuer, identity.san.as_str());
    PolicyHint::new(
        "no builder of the policy matches the certificate. Compare its `require`, or add this entry to its \
         `identities`",
    )
    .with_lines(entry)
}

/// Why a statement that `signer` signs now would not count, whatever it is about.
pub fn predict_signer_rejection(
    policy: &Policy,
    signer: &Signer,
    now: Timestamp,
) -> Option<(Reason, String)> {
    let Some(credential) = policy.find_builder(signer).and_then(|builder| builder.find_credential(signer))
    else {
        return Some((Reason::SignerUnknown, advise_on_unknown_signer(signer).to_string()));
    };

    if !credential.window.contains_range(now, now) {
        let detail =
            "the `from` or `until` of this key or identity excludes the current time; use the current one";
        return Some((Reason::KeyOutsideWindow, detail.to_owned()));
    }
    check_revocation(Some(now), credential, now).err()
}

/// Why a statement that is yet to be signed would not count, as far as this can be known. `key` is the key
/// that will sign it, if there is one.
pub fn predict_vote_rejection(
    policy: &Policy,
    repository: &Repository,
    build: &BuildPredicate,
    key: Option<&PublicKey>,
) -> Option<(Reason, String)> {
    let subject = build.content.config_digest;
    let statement =
        Statement { name: repository.clone(), subject, claim: StatementClaim::Build, build: build.clone() };
    let fields = &StatedFields::from(&statement);

    let named_builder = policy.builders().iter().find(|builder| builder.has_name_or_id(&build.builder));
    let signer = key.map(|key| Signer::from(key.clone()));
    let builder = match &signer {
        Some(signer) => policy.find_builder(signer),
        None => named_builder,
    };
    if signer.is_some() && builder.is_none() {
        let detail = "the policy has no builder with this key".to_owned();
        return Some((Reason::SignerUnknown, detail));
    }

    let Some(builder) = builder.filter(|builder| builder.has_name_or_id(&build.builder)) else {
        let detail = match builder {
            Some(builder) => format!("the key belongs to {:?}, not to {:?}", builder.name, build.builder),
            None => format!("the policy has no builder {:?}", build.builder),
        };
        return Some((Reason::BuilderClaim, detail));
    };
    if !builder.can_vote_for(build.system) {
        return Some((
            Reason::SystemNotAllowed,
            format!("{:?} may not vote for {}", builder.name, build.system),
        ));
    }

    // If several rules cover the repository, one that accepts the statement is enough.
    let mut first_rejection = None;
    for rule in policy.rules_for_repository(repository) {
        let checked = check_subject(fields, rule, repository, false)
            .and_then(|()| check_ref_and_required_fields(fields, rule));
        match checked {
            Ok(()) => return None,
            Err(why) => first_rejection = first_rejection.or(Some(why)),
        }
    }
    first_rejection
}

/// Why a dissent that `signer` signs now would block nothing in `repository`, whatever the votes are. `None` also if the
/// policy has no rule for the repository.
pub fn predict_dissent_rejection(
    policy: &Policy,
    repository: &Repository,
    dissent: &Statement,
    signer: &Signer,
    now: Timestamp,
) -> Option<(Reason, String)> {
    let fields = &StatedFields::from(dissent);
    let credential = policy.find_builder(signer).and_then(|builder| builder.find_credential(signer));

    let find_rejection = |rule: &ImageRule| {
        let Some(credential) = credential else { return predict_signer_rejection(policy, signer, now) };
        check_revocation(Some(now), credential, now)
            .and_then(|()| check_certificate(fields, signer, credential.claims))
            .and_then(|()| check_subject(fields, rule, repository, certifies_source(signer, credential)))
            .err()
    };

    // One rule that accepts the dissent is enough.
    let rejections: Option<Vec<_>> =
        policy.rules_for_repository(repository).into_iter().map(find_rejection).collect();
    rejections?.into_iter().next()
}

/// Whether the signer's certificate names the source that was built. [`check_certificate`] compares it with the statement.
fn certifies_source(signer: &Signer, credential: &BuilderCredential) -> bool {
    matches!((signer, credential.claims), (Signer::Certificate(_), CommitClaimSource::Source))
}

/// Checks that a statement is about this image, with a source and target that the rule allows. Otherwise it
/// is about another build, so it is neither a vote nor a dissent.
///
/// A signed dissent needs no target. It needs no allowed source either, because the commit identifies the code. But a
/// source in a certificate identifies the signer: without this check, a job in any fork could block a release.
fn check_subject(
    fields: &StatedFields<'_>,
    rule: &ImageRule,
    repository: &Repository,
    is_source_certified: bool,
) -> VoteCheckResult {
    if !rule.accepts_statement_name(fields.repository, repository) {
        return Err((Reason::NameMismatch, format!("the vote is about `{}`", fields.repository)));
    }

    match fields.source {
        _ if rule.sources.is_empty() => {}
        _ if fields.is_signed_dissent && !is_source_certified => {}
        // Statements of this type only support full votes, and these name an allowed source.
        None if !fields.type_has_source => {}
        None => return Err((Reason::SourceMissing, "the vote has no `sourceUri`".to_owned())),
        Some(named) if !rule.sources.contains(normalize_source(named).as_ref()) => {
            let allowed: Vec<&str> = rule.sources.iter().map(String::as_str).collect();
            let detail = format!("`sourceUri` is {named:?}, and the policy allows {}", allowed.join(", "));
            return Err((Reason::SourceNotAllowed, detail));
        }
        Some(_) => {}
    }

    match fields.target {
        target if rule.allows_target(target) => Ok(()),
        None if fields.is_signed_dissent => Ok(()),
        None => Err((Reason::TargetMissing, "the vote has no `target`".to_owned())),
        Some(target) => Err((Reason::TargetNotAllowed, format!("`target` is {target:?}"))),
    }
}

/// Checks that a statement has a verified time before the revocation of its credential. If it also has a
/// later one, it does not count, but it can still be a dissent. A statement without a time was signed by `now`.
pub(crate) fn check_revocation(
    earliest: Option<Timestamp>,
    credential: &BuilderCredential,
    now: Timestamp,
) -> VoteCheckResult {
    match credential.revoked {
        Revocation::Compromised => Err((Reason::KeyCompromised, Reason::KeyCompromised.text().to_owned())),
        Revocation::From(from) if earliest.unwrap_or(now) >= from => {
            Err((Reason::KeyRevoked, format!("revoked from {from}; {}", describe_verified_time(earliest))))
        }
        _ => Ok(()),
    }
}

/// Checks that a statement names its signer. GitHub's provenance names the workflow with its git ref, as the certificate does.
fn check_builder_id(fields: &StatedFields<'_>, builder: &Builder, signer: &Signer) -> VoteCheckResult {
    let names_certificate = fields.foreign_predicate_type.is_some()
        && matches!(signer, Signer::Certificate(identity) if identity.san.as_str() == fields.builder_id);
    if names_certificate || builder.has_name_or_id(fields.builder_id) {
        return Ok(());
    }
    Err((Reason::BuilderClaim, format!("the `builder.id` of the vote is {:?}", fields.builder_id)))
}

/// Checks whether the builder may vote for this system, and whether the statement was signed at a valid time.
fn check_system_and_time(
    verified_time_range: Option<(Timestamp, Timestamp)>,
    fields: &StatedFields<'_>,
    builder: &Builder,
    credential: &BuilderCredential,
    now: Timestamp,
) -> VoteCheckResult {
    if let Some(system) = fields.system.filter(|system| !builder.can_vote_for(*system)) {
        return Err((Reason::SystemNotAllowed, format!("the vote is for {}", system.platform())));
    }

    if let Some((earliest, latest)) = verified_time_range {
        // Either this clock or the verified time is wrong, and there is no way to tell which.
        if latest.duration_since(now) > MAX_CLOCK_SKEW {
            return Err((
                Reason::TimeInFuture,
                format!("the verified time is {latest}, but this machine's clock is at {now}"),
            ));
        }
        // If there are several verified times, each of them must be valid.
        if !credential.window.contains_range(earliest, latest) {
            return Err((Reason::KeyOutsideWindow, describe_verified_time(Some(earliest))));
        }
        if credential.revoked.is_revoked_at(latest) {
            return Err((Reason::KeyRevoked, format!("the last verified time is {latest}")));
        }
    } else if credential.needs_verified_time() {
        return Err(no_verified_time_reason());
    }

    // A sequence can also be a plain counter, which is far below any Unix time. Without a verified time, the
    // clock is the limit.
    let time = verified_time_range.map_or(now, |(earliest, _)| earliest).as_second();
    let max_sequence = time.saturating_add(MAX_SEQUENCE_AHEAD.as_secs());
    let is_ahead = |sequence: &u64| i64::try_from(*sequence).map_or(true, |sequence| sequence > max_sequence);
    if let Some(sequence) = fields.sequence.filter(is_ahead) {
        return Err((Reason::SequenceAhead, format!("the sequence is {sequence}, but the time is {time}")));
    }
    Ok(())
}

/// Checks that the certificate was issued to a job that built what the statement names. A value that is
/// missing on either side is a difference.
///
/// If the check fails, the statement cannot even be a dissent: a job for another branch has no vote on this
/// build.
fn check_certificate(
    fields: &StatedFields<'_>,
    signer: &Signer,
    claims: CommitClaimSource,
) -> VoteCheckResult {
    let (Signer::Certificate(identity), CommitClaimSource::Source) = (signer, claims) else { return Ok(()) };

    for (field_name, stated, claim) in [
        ("sourceUri", fields.source, CertificateClaim::SourceRepositoryUri),
        ("commit", Some(fields.commit.as_str()), CertificateClaim::SourceRepositoryDigest),
        ("ref", fields.git_ref, CertificateClaim::SourceRepositoryRef),
    ] {
        let claimed = identity.claim(claim);
        // A statement has the repository as a Nix source, the certificate as a web address.
        let is_same = match claim {
            CertificateClaim::SourceRepositoryUri => {
                stated.map(normalize_source) == claimed.map(normalize_source)
            }
            _ => stated == claimed,
        };

        if stated.is_none() || !is_same {
            let describe = |document: &str, name: &str, text: Option<&str>| match text {
                Some(text) => format!("the {document}'s `{name}` is {text:?}"),
                None => format!("the {document} has no `{name}`"),
            };
            let stated = describe("statement", field_name, stated);
            let claimed = describe("certificate", claim.as_str(), claimed);
            return Err((Reason::CertificateSource, format!("{stated}, {claimed}")));
        }
    }
    Ok(())
}

fn describe_verified_time(time: Option<Timestamp>) -> String {
    time.map_or("there is no verified time".to_owned(), |time| format!("the verified time is {time}"))
}

/// The reason if a rule needs a verified time, and the statement has none.
fn no_verified_time_reason() -> (Reason, String) {
    (Reason::NoVerifiedTime, Reason::NoVerifiedTime.text().to_owned())
}

/// Checks the git ref and the fields that the rule requires.
fn check_ref_and_required_fields(fields: &StatedFields<'_>, rule: &ImageRule) -> VoteCheckResult {
    if !rule.allows_ref(fields.git_ref) {
        let stated_ref = fields.git_ref.map_or("absent".to_owned(), |text| format!("{text:?}"));
        let allowed: Vec<&str> = rule.refs.iter().map(String::as_str).collect();
        let advice = advise_on_short_refs(allowed.iter().copied(), &rule.git_tags);
        let detail = format!("`ref` is {stated_ref}, and the policy allows {}{advice}", allowed.join(", "));
        return Err((Reason::RefNotAllowed, detail));
    }

    // Statements of other types have none of these fields.
    let has_remark = |of: fn(&BuildRemarks) -> bool| fields.remarks.is_some_and(of);
    for field in &rule.required_fields {
        let is_stated = match field {
            OptionalVoteField::SourceUri => fields.source.is_some(),
            OptionalVoteField::Ref => fields.git_ref.is_some(),
            OptionalVoteField::Target => fields.target.is_some(),
            OptionalVoteField::BuiltAt => has_remark(|remarks| remarks.built_at.is_some()),
            OptionalVoteField::FlakeLockHash => has_remark(|remarks| remarks.flake_lock_hash.is_some()),
            OptionalVoteField::ClosureManifest => has_remark(|remarks| remarks.closure_manifest.is_some()),
            OptionalVoteField::Substituters => has_remark(|remarks| remarks.substituters.is_some()),
            OptionalVoteField::Invocation => has_remark(|remarks| remarks.invocation.is_some()),
        };
        if !is_stated {
            return Err((Reason::FieldMissing, format!("the vote has no `{}`", field.as_str())));
        }
    }
    Ok(())
}

/// Checks the age of a statement. It counts from the earliest verified time, so that a new timestamp cannot
/// make an old statement younger.
fn check_age_and_sequence(
    time: Option<Timestamp>,
    fields: &StatedFields<'_>,
    rule: &ImageRule,
    now: Timestamp,
    purpose: Option<&VerdictPurpose>,
) -> VoteCheckResult {
    let max_age = match purpose {
        Some(VerdictPurpose::Verify | VerdictPurpose::VerifyPinned(_)) => rule.verify_max_age,
        Some(VerdictPurpose::Promote(_)) => rule.max_age,
        Some(VerdictPurpose::Leave(_)) | None => return Ok(()),
    };

    if (rule.epoch.is_some() || max_age.is_some()) && time.is_none() {
        return Err(no_verified_time_reason());
    }
    if let Some(time) = time {
        check_age(time, rule, max_age, now)?;
    }

    // A statement without a sequence never meets `min_sequence`.
    let sequence = fields.sequence.unwrap_or_default();
    if !rule.allows_sequence(sequence) {
        let min_sequence = rule.min_sequence;
        return Err((
            Reason::SequenceTooLow,
            format!("the sequence is {sequence}, and the policy requires at least {min_sequence}"),
        ));
    }
    Ok(())
}

/// Checks a verified time against the epoch of the rule, and one of its age limits.
pub(crate) fn check_age(
    time: Timestamp,
    rule: &ImageRule,
    max_age: Option<SignedDuration>,
    now: Timestamp,
) -> VoteCheckResult {
    if let Some(epoch) = rule.epoch
        && time < epoch
    {
        return Err((Reason::BeforeEpoch, format!("the verified time {time} is before the epoch {epoch}")));
    }
    if max_age.is_some_and(|max_age| now.duration_since(time) > max_age) {
        return Err((
            Reason::TooOld,
            format!("the verified time is {time}, and this machine's clock is at {now}"),
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use quorate_types::oci::media_type;

    use super::*;
    use crate::attestation::{
        BuildContent, BuildPredicate, CertificateIdentity, StatementClaim, SubjectAlternativeName,
    };
    use crate::policy::tests::samples::{SampleImage, sample_policy};
    use crate::policy::tests::vectors::{
        ForeignStatement, SamplePlatformImage, descriptor_json, index_bytes, platform_json, sample_commit,
        sample_key, sample_nar_hash,
    };
    use crate::policy::{ImageEvidence, ImageUnderCheck, ReleaseExpectations, decide};

    #[test]
    fn only_a_provenance_may_name_its_builder_as_the_certificate_does() {
        const JOB: &str = "https://git.example/app/release.yml@refs/tags/v1.0.0";
        let policy = sample_policy("quorum = 2", "");
        let image = SampleImage::new("app", &["a main"]);
        let certificate = Signer::Certificate(Box::new(CertificateIdentity {
            issuer: "https://ci.example".to_owned(),
            san: SubjectAlternativeName::Uri(JOB.to_owned()),
            claims: [].into(),
        }));
        let key = sample_key("github").into();
        let provenance = Some("https://slsa.dev/provenance/v1");

        for (foreign_predicate_type, builder_id, signer, is_accepted) in [
            (provenance, JOB, &certificate, true),
            (provenance, "github", &certificate, true),
            (provenance, "https://git.example/app/release.yml@refs/tags/v2.0.0", &certificate, false),
            (provenance, JOB, &key, false),
            (None, JOB, &certificate, false),
        ] {
            let stated = StatedFields::from(image.evidence.attestations[0].statement());
            let fields = StatedFields { foreign_predicate_type, builder_id, ..stated };
            let reason =
                check_builder_id(&fields, &policy.builders()[0], signer).err().map(|(reason, _)| reason);
            assert_eq!(reason, (!is_accepted).then_some(Reason::BuilderClaim), "{builder_id}");
        }
    }

    #[test]
    fn a_provenance_whose_certificate_names_no_commit_has_a_note() {
        const JOB: &str = "https://git.example/ci/.ci/build.yml@refs/heads/main";
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n\
             types = [\"https://slsa.dev/provenance/v1\"]\nunbound = true\n\
             [[builder]]\nname = \"ci\"\noperator = \"CI\"\nissuer = \"https://ci.example\"\nsan = \"{JOB}\"\n\
             claims = \"workflow\"\n[[builder]]\nname = \"garnix\"\noperator = \"Garnix\"\nkey = \"garnix.pub\"\n"
        );
        let policy = Policy::parse(&text, |_| Ok(sample_key("garnix").to_pem().into_bytes())).unwrap();
        let image = SamplePlatformImage::new("app", 1, "linux/amd64");
        let mut entry = descriptor_json(media_type::MANIFEST, &image.manifest);
        entry["platform"] = platform_json("linux/amd64");
        let mut candidate = ImageUnderCheck::from_manifest_bytes(
            "ghcr.io/acme/app".parse().unwrap(),
            media_type::INDEX,
            index_bytes(&[entry]),
        );
        let descriptor = candidate.manifest_descriptors()[0].clone();
        candidate.add_manifest(&descriptor, Some(image.manifest.clone()));
        candidate.add_config(&descriptor, Some(&image.config));
        let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();

        let statement = Statement {
            name: "ghcr.io/acme/app".parse().unwrap(),
            subject: image.digest(),
            claim: StatementClaim::Build,
            build: BuildPredicate {
                commit: sample_commit('a'),
                system: "x86_64-linux".parse().unwrap(),
                content: BuildContent {
                    nar_hash: sample_nar_hash("app"),
                    config_digest: image.config_digest(),
                },
                builder: "garnix".to_owned(),
                sequence: 1,
                source_uri: Some("git+https://git.example/app".to_owned()),
                git_ref: None,
                target: None,
                remarks: BuildRemarks::default(),
            },
        };
        let payload = ForeignStatement {
            kind: "https://slsa.dev/provenance/v1",
            name: "ghcr.io/acme/app",
            manifest: image.digest().to_hex(),
            commit: sample_commit('a').to_string(),
            source: "https://git.example/app",
            git_ref: "refs/heads/main",
            system: "x86_64-linux",
            nar_hash: sample_nar_hash("app").to_string(),
            builder: "ci",
        }
        .payload();
        let job = Signer::Certificate(Box::new(CertificateIdentity {
            issuer: "https://ci.example".to_owned(),
            san: SubjectAlternativeName::Uri(JOB.to_owned()),
            claims: [].into(),
        }));
        let bundle = Digest::of(b"bundle");
        let evidence = ImageEvidence {
            attestations: vec![Attestation::unsigned(
                statement,
                sample_key("garnix").into(),
                vec![now],
                bundle,
            )],
            provenances: vec![Attestation::unsigned_provenance(payload.as_bytes(), job, vec![now], bundle)],
            ..ImageEvidence::default()
        };
        let verdict = decide(&policy, &candidate, &evidence, now, &ReleaseExpectations::default());
        assert_eq!(verdict.outcome.as_str(), "met");
        let details = verdict.platforms[0].cells.iter().map(|cell| cell.detail.clone()).collect::<Vec<_>>();
        assert_eq!(details, [Some(format!("{PROVENANCE_NOTE}; {COMMIT_NOT_IN_CERTIFICATE}")), None]);
    }
}
