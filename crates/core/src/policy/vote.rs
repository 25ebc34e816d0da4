//! From a verified attestation to a vote: finds the builder that signed it, and applies the rule.

use std::fmt;

use jiff::{SignedDuration, Timestamp};

use super::builder::{Builder, Claims, Credential, Revocation};
use super::model::{Field, ImageRule, Policy};
use super::question::Purpose;
use crate::attestation::source::source;
use crate::attestation::{
    Attestation, Build, CertificateClaim, Claim, Commit, Provenance, PublicKey, Remarks, Signer, Statement,
};
use crate::oci::{Digest, Repository, System};
use crate::reason::Reason;
use crate::text::shortened;

/// A sequence that is a Unix time may be this much later than the verified time.
const MAX_SEQUENCE_AHEAD: SignedDuration = SignedDuration::from_mins(10);

/// A verified time may be this much later than the clock of this machine.
const MAX_CLOCK_SKEW: SignedDuration = SignedDuration::from_mins(1);

/// The note of a counted vote whose certificate does not name the commit that was built.
const COMMIT_NOT_IN_CERTIFICATE: &str = "only the statement names the commit, not the certificate";

/// Identifies one build: all its statements have the same repository, source, target, commit and sequence.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Group {
    /// The release order. It is the first field, because groups sort by it.
    pub sequence: u64,
    /// The commit that was built.
    pub commit: Commit,
    /// The repository that the statements name.
    pub name: Repository,
    /// The source repository, if the statements name it.
    pub source: Option<String>,
    /// The flake attribute, if the statements name it.
    pub target: Option<String>,
}

impl Group {
    pub(super) fn of(statement: &Statement) -> Self {
        Self {
            sequence: statement.build.sequence,
            commit: statement.build.commit.clone(),
            name: statement.name.clone(),
            source: statement.build.source_uri.as_deref().map(|named| source(named).into_owned()),
            target: statement.build.target.clone(),
        }
    }

    /// The differences to the build that was judged, such as `another commit: `. Empty if there are none.
    pub(super) fn differs_from(&self, judged: &Self) -> String {
        let shown =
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
                differences.push(format!("{what} ({}, not {})", shown(own), shown(theirs)));
            }
        }
        if differences.is_empty() { String::new() } else { format!("another {}: ", differences.join(", ")) }
    }

    /// Whether a statement is about this build.
    pub fn is_of(&self, statement: &Statement) -> bool {
        *self == Self::of(statement)
    }
}

impl fmt::Display for Group {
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
pub(super) struct BuilderStatement<'a, S> {
    pub builder: &'a Builder,
    pub statement: &'a S,
    pub bundle: Digest,
    /// The SHA-256 of the signed statement.
    pub payload: Digest,
    /// Why the statement does not count, if it does not.
    pub rejected: Option<(Reason, String)>,
    /// A remark to show if the statement counts.
    pub note: Option<&'static str>,
}

/// A statement of quorate's own type. It names the content of the image.
pub(super) type Vote<'a> = BuilderStatement<'a, Statement>;

/// A statement of another type, such as SLSA provenance. It names a manifest and a commit, but no content, so
/// it only supports full votes.
pub(super) type ProvenanceVote<'a> = BuilderStatement<'a, Provenance>;

/// The remark to show for each provenance that counts.
pub(super) const PROVENANCE_NOTE: &str = "unbound: it only confirms the manifest and the commit";

impl Provenance {
    /// Whether the provenance is about this build, as far as it names one. Fields that it lacks are not
    /// compared; a rule that requires them rejects the provenance.
    pub(super) fn joins(&self, group: &Group) -> bool {
        let Provenance { name, commit, source_uri, .. } = self;
        (name, commit) == (&group.name, &group.commit)
            && source_uri.as_deref().is_none_or(|named| group.source.as_deref() == Some(&source(named)))
    }
}

impl ProvenanceVote<'_> {
    /// Whether the provenance is about this system, for which the index has `manifest`. If it names no
    /// system, the manifest decides.
    pub(super) fn is_of(&self, system: System, manifest: Option<Digest>) -> bool {
        self.statement.system.map_or(manifest == Some(self.statement.manifest), |own| own == system)
    }

    /// Why the provenance does not count for a system, if it does not.
    pub(super) fn rejected_for(&self, system: System) -> Option<(Reason, String)> {
        let eligible = self.builder.builds(system);
        let not_allowed = || (Reason::SystemNotAllowed, format!("the manifest is for {system}"));
        self.rejected.clone().or_else(|| (!eligible).then(not_allowed))
    }

    /// Whether the provenance counts for the manifest that the index has for a system.
    pub(super) fn approves(&self, system: System, manifest: Option<Digest>) -> bool {
        manifest == Some(self.statement.manifest) && self.rejected_for(system).is_none()
    }
}

impl fmt::Display for ProvenanceVote<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "commit {}", self.statement.commit)?;
        self.statement.source_uri.as_ref().map_or(Ok(()), |source| write!(f, ", {source}"))
    }
}

/// The fields of a statement of any type that the policy checks.
pub(super) struct StatedFields<'a> {
    /// The predicate type, if it is not quorate's own. The rule must accept it.
    other_type: Option<&'a str>,
    name: &'a Repository,
    commit: &'a Commit,
    system: Option<System>,
    sequence: Option<u64>,
    source: Option<&'a str>,
    /// Whether statements of this type can name their source.
    type_names_source: bool,
    git_ref: Option<&'a str>,
    target: Option<&'a str>,
    remarks: Option<&'a Remarks>,
    builder: &'a str,
}

impl<'a> From<&'a Statement> for StatedFields<'a> {
    fn from(statement: &'a Statement) -> Self {
        let build = &statement.build;
        Self {
            other_type: None,
            name: &statement.name,
            commit: &build.commit,
            system: Some(build.system),
            sequence: Some(build.sequence),
            source: build.source_uri.as_deref(),
            type_names_source: true,
            git_ref: build.git_ref.as_deref(),
            target: build.target.as_deref(),
            remarks: Some(&build.remarks),
            builder: &build.builder,
        }
    }
}

impl<'a> From<&'a Provenance> for StatedFields<'a> {
    fn from(provenance: &'a Provenance) -> Self {
        Self {
            other_type: Some(provenance.predicate_type),
            name: &provenance.name,
            commit: &provenance.commit,
            system: provenance.system,
            sequence: None,
            source: provenance.source_uri.as_deref(),
            type_names_source: Provenance::names_source(provenance.predicate_type),
            git_ref: provenance.git_ref.as_deref(),
            target: None,
            remarks: None,
            builder: &provenance.builder,
        }
    }
}

/// Why an attestation is not a vote.
pub(super) struct NoVote<'a> {
    pub builder: Option<&'a Builder>,
    pub reason: Reason,
    pub detail: String,
}

impl Vote<'_> {
    pub(super) fn group(&self) -> Group {
        Group::of(self.statement)
    }
}

impl<'a, S> BuilderStatement<'a, S>
where
    StatedFields<'a>: From<&'a S>,
{
    pub(super) fn new(
        attestation: &'a Attestation<S>,
        policy: &'a Policy,
        rule: &ImageRule,
        repository: &Repository,
        now: Timestamp,
        purpose: Option<&Purpose>,
    ) -> Result<Self, NoVote<'a>> {
        let statement = attestation.statement();
        let fields = &StatedFields::from(statement);
        if let Some(other) = fields.other_type.filter(|other| !rule.types.contains(other)) {
            let detail = format!("the rule does not accept `{other}`");
            return Err(NoVote { builder: None, reason: Reason::PredicateType, detail });
        }
        let signer = attestation.signer();
        let found = policy.builder(signer).and_then(|builder| Some((builder, builder.credential(signer)?)));
        let Some((builder, credential)) = found else {
            let detail = format!("signed with {signer}");
            return Err(NoVote { builder: None, reason: Reason::SignerUnknown, detail });
        };
        check_subject(fields, rule, repository)
            .and_then(|()| check_revocation(attestation.earliest(), credential))
            .and_then(|()| check_certificate(fields, signer, credential.claims))
            .and_then(|()| match policy.waiver(attestation.payload(), now) {
                Some(waiver) => Err((Reason::Waived, format!("until {}: {}", waiver.until, waiver.reason))),
                None => Ok(()),
            })
            .map_err(|(reason, detail)| NoVote { builder: Some(builder), reason, detail })?;
        let times = attestation.earliest().zip(attestation.latest());
        let rejected = check_builder_and_time(times, fields, builder, credential, now)
            .and_then(|()| check_rule(fields, rule))
            .and_then(|()| check_age(attestation.earliest(), fields, rule, now, purpose))
            .err()
            .map(|(reason, detail)| (reason, shortened(detail)));
        let note = match (signer, credential.claims) {
            (Signer::Certificate(_), Claims::Workflow) => Some(COMMIT_NOT_IN_CERTIFICATE),
            _ => None,
        };
        let (bundle, payload) = (attestation.bundle(), attestation.payload());
        Ok(Self { builder, statement, bundle, payload, rejected, note })
    }
}

type Checked = Result<(), (Reason, String)>;

/// Why a statement that is yet to be signed would not count, as far as this can be known. `key` is the key
/// that will sign it, if there is one.
pub fn foreseen(
    policy: &Policy,
    repository: &Repository,
    build: &Build,
    key: Option<&PublicKey>,
) -> Option<(Reason, String)> {
    let subject = build.content.config_digest;
    let statement =
        Statement { name: repository.clone(), subject, claim: Claim::Build, build: build.clone() };
    let fields = &StatedFields::from(&statement);
    let named = policy.builders().iter().find(|builder| builder.goes_by(&build.builder));
    let signer = key.map(|key| Signer::from(key.clone()));
    let builder = match signer.as_ref().map(|signer| policy.builder(signer)) {
        Some(None) => {
            let detail = "the policy has no builder with this key".to_owned();
            return Some((Reason::SignerUnknown, detail));
        }
        Some(Some(builder)) => Some(builder),
        None => named,
    };
    let Some(builder) = builder.filter(|builder| builder.goes_by(&build.builder)) else {
        let detail = match builder {
            Some(builder) => format!("the key belongs to {:?}, not to {:?}", builder.name, build.builder),
            None => format!("the policy has no builder {:?}", build.builder),
        };
        return Some((Reason::BuilderClaim, detail));
    };
    if !builder.builds(build.system) {
        return Some((
            Reason::SystemNotAllowed,
            format!("{:?} may not vote for {}", builder.name, build.system),
        ));
    }
    let rules = policy.rules(repository);
    let checked = rules
        .iter()
        .map(|rule| check_subject(fields, rule, repository).and_then(|()| check_rule(fields, rule)));
    // If several rules cover the repository, one that accepts the statement is enough.
    let (mut first, mut accepted) = (None, rules.is_empty());
    for why in checked {
        match why {
            Ok(()) => accepted = true,
            Err(why) => first = first.or(Some(why)),
        }
    }
    first.filter(|_| !accepted)
}

/// Checks that a statement is about this image, with a source and target that the rule allows. Otherwise it
/// is about another build, so it is neither a vote nor a dissent.
fn check_subject(fields: &StatedFields<'_>, rule: &ImageRule, repository: &Repository) -> Checked {
    if !rule.speaks_of(fields.name, repository) {
        return Err((Reason::NameMismatch, format!("the statement is about `{}`", fields.name)));
    }
    match fields.source {
        _ if rule.sources.is_empty() => {}
        // Statements of this type only support full votes, and these name an allowed source.
        None if !fields.type_names_source => {}
        None => return Err((Reason::SourceMissing, "the statement has no `sourceUri`".to_owned())),
        Some(named) if !rule.sources.contains(source(named).as_ref()) => {
            let allowed: Vec<&str> = rule.sources.iter().map(String::as_str).collect();
            let detail = format!("`sourceUri` is {named:?}, and the policy allows {}", allowed.join(", "));
            return Err((Reason::SourceNotAllowed, detail));
        }
        Some(_) => {}
    }
    match fields.target {
        target if rule.allows_target(target) => Ok(()),
        None => Err((Reason::TargetMissing, "the statement has no `target`".to_owned())),
        Some(target) => Err((Reason::TargetNotAllowed, format!("`target` is {target:?}"))),
    }
}

/// Checks that a statement has a verified time before the revocation of its credential. If it also has a
/// later one, it does not count, but it can still be a dissent.
fn check_revocation(earliest: Option<Timestamp>, credential: &Credential) -> Checked {
    match credential.revoked {
        Revocation::Compromised => Err((Reason::KeyCompromised, Reason::KeyCompromised.text().to_owned())),
        Revocation::From(from) if earliest.is_none_or(|earliest| earliest >= from) => {
            Err((Reason::KeyRevoked, format!("revoked from {from}; {}", verified_time(earliest))))
        }
        _ => Ok(()),
    }
}

/// Checks whether the builder may make this statement, and whether it was signed at a valid time.
fn check_builder_and_time(
    times: Option<(Timestamp, Timestamp)>,
    fields: &StatedFields<'_>,
    builder: &Builder,
    credential: &Credential,
    now: Timestamp,
) -> Checked {
    if !builder.goes_by(fields.builder) {
        return Err((
            Reason::BuilderClaim,
            format!("the `builder.id` of the statement is {:?}", fields.builder),
        ));
    }
    if let Some(system) = fields.system.filter(|system| !builder.builds(*system)) {
        return Err((Reason::SystemNotAllowed, format!("the statement is for {system}")));
    }
    if let Some((earliest, latest)) = times {
        // Either this clock or the verified time is wrong, and there is no way to tell which.
        if latest.duration_since(now) > MAX_CLOCK_SKEW {
            return Err((
                Reason::TimeInFuture,
                format!("the verified time is {latest}, but this machine's clock is at {now}"),
            ));
        }
        // If there are several verified times, each of them must be valid.
        if !credential.window.holds(earliest, latest) {
            return Err((Reason::KeyOutsideWindow, verified_time(Some(earliest))));
        }
        if credential.revoked.covers(latest) {
            return Err((Reason::KeyRevoked, format!("the last verified time is {latest}")));
        }
    } else if credential.is_timed() {
        return Err(no_verified_time());
    }
    // A sequence can also be a plain counter, which is far below any Unix time. Without a verified time, the
    // clock is the limit.
    let time = times.map_or(now, |(earliest, _)| earliest).as_second();
    let bound = time.saturating_add(MAX_SEQUENCE_AHEAD.as_secs());
    let ahead = |sequence: &u64| i64::try_from(*sequence).map_or(true, |sequence| sequence > bound);
    if let Some(sequence) = fields.sequence.filter(ahead) {
        return Err((
            Reason::SequenceAhead,
            format!("the sequence is {sequence}, but the verified time is {time}"),
        ));
    }
    Ok(())
}

/// Checks that the certificate was issued to a job that built what the statement names. A value that is
/// missing on either side is a difference.
///
/// If the check fails, the statement cannot even be a dissent: a job for another branch has no vote on this
/// build.
fn check_certificate(fields: &StatedFields<'_>, signer: &Signer, claims: Claims) -> Checked {
    let (Signer::Certificate(identity), Claims::Source) = (signer, claims) else { return Ok(()) };
    for (what, stated, claim) in [
        ("sourceUri", fields.source, CertificateClaim::SourceRepositoryUri),
        ("commit", Some(fields.commit.as_str()), CertificateClaim::SourceRepositoryDigest),
        ("ref", fields.git_ref, CertificateClaim::SourceRepositoryRef),
    ] {
        let claimed = identity.claim(claim);
        // A statement has the repository as a Nix source, the certificate as a web address.
        let same = match claim {
            CertificateClaim::SourceRepositoryUri => stated.map(source) == claimed.map(source),
            _ => stated == claimed,
        };
        if stated.is_none() || !same {
            let describe = |of: &str, name: &str, text: Option<&str>| match text {
                Some(text) => format!("the {of}'s `{name}` is {text:?}"),
                None => format!("the {of} has no `{name}`"),
            };
            let (stated, claimed) =
                (describe("statement", what, stated), describe("certificate", claim.as_str(), claimed));
            return Err((Reason::CertificateSource, format!("{stated}, {claimed}")));
        }
    }
    Ok(())
}

fn verified_time(time: Option<Timestamp>) -> String {
    time.map_or("there is no verified time".to_owned(), |time| format!("the verified time is {time}"))
}

/// The reason if a rule needs a verified time, and the statement has none.
fn no_verified_time() -> (Reason, String) {
    (Reason::NoVerifiedTime, Reason::NoVerifiedTime.text().to_owned())
}

/// Checks the git ref and the fields that the rule requires.
fn check_rule(fields: &StatedFields<'_>, rule: &ImageRule) -> Checked {
    if !rule.allows_ref(fields.git_ref) {
        let shown = fields.git_ref.map_or("absent".to_owned(), |text| format!("{text:?}"));
        let allowed: Vec<&str> = rule.refs.iter().map(String::as_str).collect();
        let detail = format!("`ref` is {shown}, and the policy allows {}", allowed.join(", "));
        return Err((Reason::RefNotAllowed, detail));
    }
    // Statements of other types have none of these fields.
    let has_remark = |of: fn(&Remarks) -> bool| fields.remarks.is_some_and(of);
    for field in &rule.required_fields {
        let stated = match field {
            Field::SourceUri => fields.source.is_some(),
            Field::Ref => fields.git_ref.is_some(),
            Field::Target => fields.target.is_some(),
            Field::BuiltAt => has_remark(|remarks| remarks.built_at.is_some()),
            Field::FlakeLockHash => has_remark(|remarks| remarks.flake_lock_hash.is_some()),
            Field::ClosureManifest => has_remark(|remarks| remarks.closure_manifest.is_some()),
            Field::Substituters => has_remark(|remarks| remarks.substituters.is_some()),
            Field::Invocation => has_remark(|remarks| remarks.invocation.is_some()),
        };
        if !stated {
            return Err((Reason::FieldMissing, format!("the statement has no `{}`", field.as_str())));
        }
    }
    Ok(())
}

/// Checks the age of a statement. It counts from the earliest verified time, so that a new timestamp cannot
/// make an old statement younger.
fn check_age(
    time: Option<Timestamp>,
    fields: &StatedFields<'_>,
    rule: &ImageRule,
    now: Timestamp,
    purpose: Option<&Purpose>,
) -> Checked {
    let max_age = match purpose {
        Some(Purpose::Verify) => rule.verify_max_age,
        Some(Purpose::Promote(_)) => rule.max_age,
        Some(Purpose::Leave(_)) | None => return Ok(()),
    };
    if (rule.epoch.is_some() || max_age.is_some()) && time.is_none() {
        return Err(no_verified_time());
    }
    if let Some((time, epoch)) = time.zip(rule.epoch).filter(|(time, epoch)| time < epoch) {
        return Err((Reason::BeforeEpoch, format!("the verified time {time} is before the epoch {epoch}")));
    }
    if let Some((time, _)) = time.zip(max_age).filter(|(time, max_age)| now.duration_since(*time) > *max_age)
    {
        return Err((
            Reason::TooOld,
            format!("the verified time is {time}, and this machine's clock is at {now}"),
        ));
    }
    // A statement without a sequence never meets `min_sequence`.
    let sequence = fields.sequence.unwrap_or_default();
    if !rule.allows_sequence(sequence) {
        let least = rule.min_sequence;
        return Err((
            Reason::SequenceTooLow,
            format!("the sequence is {sequence}, and the policy requires at least {least}"),
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::super::vectors::{Foreign, Pushed, commit, descriptor, index, key, nar_hash, platform};
    use super::super::{Candidate, Evidence, Expected, decide};
    use super::*;
    use crate::attestation::{Build, Claim, Content, Identity, San};
    use crate::oci::media_type;

    #[test]
    fn a_provenance_whose_certificate_names_no_commit_has_a_note() {
        const JOB: &str = "https://git.example/ci/.ci/build.yml@refs/heads/main";
        let text = format!(
            "version = 1\n[[image]]\nrepository = \"ghcr.io/acme/app\"\nplatforms = [\"linux/amd64\"]\nquorum = 2\n\
             types = [\"https://slsa.dev/provenance/v1\"]\nunbound = true\n\
             [[builder]]\nname = \"ci\"\noperator = \"CI\"\nissuer = \"https://ci.example\"\nsan = \"{JOB}\"\n\
             claims = \"workflow\"\n[[builder]]\nname = \"garnix\"\noperator = \"Garnix\"\nkey = \"garnix.pub\"\n"
        );
        let policy = Policy::parse(&text, |_| Ok(key("garnix").to_pem().into_bytes())).unwrap();
        let image = Pushed::new("app", 1, "linux/amd64");
        let mut entry = descriptor(media_type::MANIFEST, &image.manifest);
        entry["platform"] = platform("linux/amd64");
        let mut candidate =
            Candidate::read("ghcr.io/acme/app".parse().unwrap(), media_type::INDEX, index(&[entry]));
        let descriptor = candidate.manifests()[0].clone();
        candidate.add_manifest(&descriptor, Some(image.manifest.clone()));
        candidate.add_config(&descriptor, Some(&image.config));
        let now: Timestamp = "2026-01-01T00:00:00Z".parse().unwrap();

        let statement = Statement {
            name: "ghcr.io/acme/app".parse().unwrap(),
            subject: image.digest(),
            claim: Claim::Build,
            build: Build {
                commit: commit('a'),
                system: "x86_64-linux".parse().unwrap(),
                content: Content { nar_hash: nar_hash("app"), config_digest: image.config_digest() },
                builder: "garnix".to_owned(),
                sequence: 1,
                source_uri: Some("git+https://git.example/app".to_owned()),
                git_ref: None,
                target: None,
                remarks: Remarks::default(),
            },
        };
        let payload = Foreign {
            kind: "https://slsa.dev/provenance/v1",
            name: "ghcr.io/acme/app",
            manifest: image.digest().hex(),
            commit: commit('a').to_string(),
            source: "https://git.example/app",
            git_ref: "refs/heads/main",
            system: "x86_64-linux",
            nar_hash: nar_hash("app").to_string(),
            builder: "ci",
        }
        .payload();
        let job = Signer::Certificate(Box::new(Identity {
            issuer: "https://ci.example".to_owned(),
            san: San::Uri(JOB.to_owned()),
            claims: [].into(),
        }));
        let bundle = Digest::of(b"bundle");
        let evidence = Evidence {
            attestations: vec![Attestation::unproven(statement, key("garnix").into(), vec![now], bundle)],
            provenances: vec![Attestation::unproven_provenance(payload.as_bytes(), job, vec![now], bundle)],
            ..Evidence::default()
        };
        let verdict = decide(&policy, &candidate, &evidence, now, &Expected::default());
        assert_eq!(verdict.outcome.as_str(), "met");
        let details = verdict.platforms[0].cells.iter().map(|cell| cell.detail.clone()).collect::<Vec<_>>();
        assert_eq!(details, [Some(format!("{PROVENANCE_NOTE}; {COMMIT_NOT_IN_CERTIFICATE}")), None]);
    }
}
