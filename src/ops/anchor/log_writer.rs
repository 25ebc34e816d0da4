//! Writes a release log that witnesses sign.
//!
//! Witnesses sign the log before and after a release is added. The new content is stored before they sign it,
//! so that the next run can complete an interrupted one.
//!
//! If several runs write at once, the first witness that answers decides which run continues.
//! The others read the log again.
//!
//! The log is not stored after a failed read (invariant 40). If its tag is absent, a writer continues from the copy
//! under `.q-next`, provided that the log's key has signed it. Checks never read that copy. If both are gone, the
//! witnesses refuse a second history.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::join;
use futures_util::stream::FuturesUnordered;
use quorate_clients::http::service::ServiceClient;
use quorate_clients::registry::tag_writer::AttachmentTag;
use quorate_clients::registry::{AttachmentWrite, Registry, SeenTag};
use quorate_clients::sigstore::signer::KeyPair;
use quorate_clients::sigstore::witness::{WitnessResponse, request_cosignature};
use quorate_judge::log_check::{ReleaseLogProblem, fetch_release_log_at};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Manifest, Reference, TagOrDigest};
use quorate_types::reason::Reason;
use quorate_verify::policy::{AgreementLevel, Refusal, ReleaseLogRule};
use quorate_verify::release_log::ReleaseRecord;
use quorate_verify::release_log::log::{ReleaseLog, verify_checkpoint_time};
use quorate_verify::tlog::SignedCheckpoint;
use quorate_verify::tlog::policy::PolicyWitness;

const WITNESS_TIMEOUT: Duration = Duration::from_secs(10);
/// Once enough witnesses have signed, the others have this much time.
const REMAINING_WITNESSES_TIMEOUT: Duration = Duration::from_secs(1);
/// A witness that reports another history for this long is ignored, if the log does not grow.
const IGNORE_CONFLICTING_WITNESS_AFTER: Duration = Duration::from_secs(5);

pub(super) struct ReleaseLogWriter<'a> {
    registry: &'a Registry,
    service: ServiceClient,
    log_rule: &'a ReleaseLogRule,
    key_pair: &'a KeyPair,
    /// Witnesses that have seen another history, and when they first reported it since the log last grew.
    pub(super) conflicting_witnesses: BTreeMap<String, Instant>,
    /// Witnesses that failed, each with the reason. They are not asked again.
    pub(super) failed_witnesses: BTreeMap<String, String>,
    /// Remarks for the user.
    pub(super) notes: Vec<String>,
}

/// The content of the registry at the start of an attempt.
pub(super) struct StoredLog {
    pub(super) log: ReleaseLog,
    /// Whether the log's own tag is absent, so that `log` is its copy for the witnesses.
    pub(super) is_copy: bool,
    /// The tag of the content that witnesses sign next. A failed read only matters if the log grows.
    seen_pending: Result<SeenTag, Error>,
}

impl StoredLog {
    pub(super) async fn fetch(
        registry: &Registry,
        log_rule: &ReleaseLogRule,
        may_grow: bool,
    ) -> Result<Self, Error> {
        let read_pending = async {
            if !may_grow {
                return Ok(SeenTag::Unread);
            }
            // Like the log, this content gets a memory limit of its own.
            let found =
                registry.with_memory_share(1).fetch_tagged_artifact(log_rule.pending_reference()).await;
            let found = found.map_err(|error| log_write_error(log_rule, error.into()))?;
            Ok(SeenTag::from_read(found.as_deref().map(Digest::of)))
        };

        let (current, seen_pending) =
            join(fetch_log_or_empty(registry, log_rule), Box::pin(read_pending)).await;
        let (log, seen) = current?;
        let may_have_copy = seen == SeenTag::Absent && !matches!(seen_pending, Ok(SeenTag::Absent));
        let copy = if may_have_copy { fetch_signed_copy(registry, log_rule).await? } else { None };
        Ok(Self { is_copy: copy.is_some(), log: copy.unwrap_or(log), seen_pending })
    }
}

/// The content that a run has stored for the witnesses, if the log's key has signed it. A writer continues from it if the
/// log's tag is late or deleted, because the witnesses would refuse a second history. No check reads it.
async fn fetch_signed_copy(
    registry: &Registry,
    log_rule: &ReleaseLogRule,
) -> Result<Option<ReleaseLog>, Error> {
    match Box::pin(fetch_release_log_at(registry, log_rule, log_rule.pending_reference())).await {
        Ok((copy, _)) => Ok(Some(copy)),
        Err(ReleaseLogProblem::Refused(_)) => Ok(None),
        Err(ReleaseLogProblem::Unavailable(error)) => Err(error),
    }
}

/// A witness has seen another history than the registry returned, with this many releases if it reports that.
pub(super) struct WitnessConflict(pub(super) Option<u64>);

/// The answer of a witness that reports no conflict.
enum CosignOutcome {
    Signed { is_enough: bool },
    Failed,
}

/// Why a release log was not written.
pub(super) enum LogWriteError {
    /// Another attempt may succeed, with the log that the registry has then.
    Conflict(WitnessConflict),
    /// Another run has stored the log since this run read it. Another attempt may succeed too.
    Overtaken,
    Failed(Error),
}

impl From<WitnessConflict> for LogWriteError {
    fn from(conflict: WitnessConflict) -> Self {
        Self::Conflict(conflict)
    }
}

impl From<Error> for LogWriteError {
    fn from(error: Error) -> Self {
        Self::Failed(error)
    }
}

impl<'a> ReleaseLogWriter<'a> {
    pub(super) fn new(registry: &'a Registry, log_rule: &'a ReleaseLogRule, key_pair: &'a KeyPair) -> Self {
        Self {
            registry,
            service: ServiceClient::with_client(registry.http()),
            log_rule,
            key_pair,
            conflicting_witnesses: BTreeMap::new(),
            failed_witnesses: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// Adds `release` if the log lacks it, and gets enough witnesses to sign the log.
    /// Returns the index of the release.
    pub(super) async fn write_with_witnesses(
        &mut self,
        StoredLog { mut log, is_copy, seen_pending }: StoredLog,
        release: Option<&ReleaseRecord>,
        agreement: AgreementLevel,
    ) -> Result<(ReleaseLog, Option<u64>), LogWriteError> {
        let log_rule = self.log_rule;

        if is_copy {
            let note =
                format!("the log `{}` was absent, so this run continues from its copy", log_rule.key());
            self.add_note(note);
            // A run that has failed before a witness answered leaves a copy too, with a release that no log has had.
            if let Some(last) = log.releases().last().filter(|last| Some(*last) != release) {
                self.note_release_of_other_run(last);
            }
        }

        // Witnesses sign the log before it grows. This shows later how new the next release is.
        if !log.releases().is_empty() {
            match self.sign_and_cosign(&mut log).await {
                Err(LogWriteError::Conflict(WitnessConflict(witnessed_size))) => {
                    log = self.complete_interrupted_write(&log, witnessed_size, release, agreement).await?;
                }
                cosigned => cosigned?,
            }
        }

        let mut index = release.and_then(|release| find_release_index(&log, release));
        if let (None, Some(release)) = (index, release) {
            index = Some(add_release(&mut log, release, log_rule, agreement)?);

            // No content that a witness has signed may be lost, or overwritten by another run.
            let mut pending_log = log.clone();
            pending_log.add_checkpoint(self.sign_checkpoint(&log)?, log_rule, clock::now());
            self.store_log(log_rule.pending_reference(), seen_pending?, &pending_log).await?;
            match fetch_release_log_at(self.registry, log_rule, log_rule.pending_reference()).await {
                Ok((stored, _)) if stored.begins_with(&log) => {}
                Ok(_) | Err(ReleaseLogProblem::Refused(_)) => return Err(WitnessConflict(None).into()),
                Err(ReleaseLogProblem::Unavailable(error)) => return Err(error.into()),
            }

            self.sign_and_cosign(&mut log).await?;
        }

        // Another run may have added releases in the meantime.
        let (current, seen) = fetch_log_or_empty(self.registry, log_rule).await?;
        if current.releases().len() > log.releases().len() && current.begins_with(&log) {
            return Ok((current, index));
        }

        self.store_log(log_rule.reference(), seen, &log).await?;
        Ok((log, index))
    }

    /// The longer log that a witness has seen, signed by enough witnesses. An interrupted run stored its content.
    async fn complete_interrupted_write(
        &mut self,
        log: &ReleaseLog,
        witnessed_size: Option<u64>,
        release: Option<&ReleaseRecord>,
        agreement: AgreementLevel,
    ) -> Result<ReleaseLog, LogWriteError> {
        let log_rule = self.log_rule;
        let size = log.releases().len();
        let conflict = Err(LogWriteError::Conflict(WitnessConflict(witnessed_size)));
        let missing_count =
            witnessed_size.and_then(|witnessed| usize::try_from(witnessed).ok()?.checked_sub(size));
        let Some(missing_count) = missing_count else { return conflict };

        let pending_log =
            match fetch_release_log_at(self.registry, log_rule, log_rule.pending_reference()).await {
                Ok((pending_log, _)) => pending_log,
                Err(ReleaseLogProblem::Refused(_)) => ReleaseLog::default(),
                Err(ReleaseLogProblem::Unavailable(_)) => return conflict,
            };

        let mut longer = log.clone();
        if pending_log.begins_with(log) && pending_log.releases().len() >= size + missing_count {
            pending_log
                .releases()
                .iter()
                .skip(size)
                .take(missing_count)
                .for_each(|added| longer.append(added.clone()));
        } else if let Some(release) =
            release.filter(|release| missing_count == 1 && find_release_index(log, release).is_none())
        {
            // The interrupted run may have added this very release.
            add_release(&mut longer, release, log_rule, agreement)?;
        } else {
            return conflict;
        }

        match self.sign_and_cosign(&mut longer).await {
            Err(LogWriteError::Conflict(_)) => return conflict,
            cosigned => cosigned?,
        }

        for other in longer.releases().iter().skip(size).filter(|added| Some(*added) != release) {
            self.note_release_of_other_run(other);
        }
        Ok(longer)
    }

    fn note_release_of_other_run(&mut self, release: &ReleaseRecord) {
        self.add_note(format!(
            "the log `{}` now has {} from another run; if that run has ended, promote or withdraw this release",
            self.log_rule.key(),
            release.index_digest()
        ));
    }

    /// Each attempt of a run can come to the same note.
    fn add_note(&mut self, note: String) {
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    /// Signs the whole log, and gets enough witnesses to sign it.
    async fn sign_and_cosign(&mut self, log: &mut ReleaseLog) -> Result<(), LogWriteError> {
        let note = self.sign_checkpoint(log)?;
        let note = self.collect_cosignatures(log, note).await?;
        log.add_checkpoint(note, self.log_rule, clock::now());
        Ok(())
    }

    fn sign_checkpoint(&self, log: &ReleaseLog) -> Result<SignedCheckpoint, Error> {
        let key = self.log_rule.key();
        let body = log.checkpoint_body(key);
        SignedCheckpoint::parse(&key.format_signed_note(&body, &self.key_pair.sign(body.as_bytes())?))
            .ok_or_else(|| {
                Error::invalid_request(format!("the name of the log `{key}` is not valid in a checkpoint"))
            })
    }

    /// Collects signatures from enough witnesses. The first witness that answers decides whether this is the
    /// history of the log, unless it has reported another one for too long.
    async fn collect_cosignatures(
        &mut self,
        log: &ReleaseLog,
        signed: SignedCheckpoint,
    ) -> Result<SignedCheckpoint, LogWriteError> {
        let log_rule = self.log_rule;
        let service = &self.service;
        let ask_witness = |known: &'_ PolicyWitness| {
            let known = known.clone();
            let signed = signed.clone();
            async move {
                let timeout_error = || {
                    Err(Error::undecided(format!("the witness `{}` did not answer in time", known.witness)))
                };
                let answered =
                    tokio::time::timeout(WITNESS_TIMEOUT, request_cosignature(service, &known, log, &signed))
                        .await;
                (answered.unwrap_or_else(|_| timeout_error()), known)
            }
        };

        let mut cosigned = signed.clone();
        let mut failed = BTreeMap::new();
        let mut has_conflict = false;

        let is_ignored = |known: &PolicyWitness| {
            let name = known.witness.to_string();
            self.failed_witnesses.contains_key(&name)
                || self
                    .conflicting_witnesses
                    .get(&name)
                    .is_some_and(|at| at.elapsed() > IGNORE_CONFLICTING_WITNESS_AFTER)
        };
        let with_url = log_rule.log.witnesses().iter().filter(|known| known.url.is_some());
        let witnesses: Vec<&PolicyWitness> = with_url.filter(|known| !is_ignored(known)).collect();
        let mut witnesses = witnesses.into_iter();

        let mut record_answer =
            |answered: Result<WitnessResponse, Error>, known: &PolicyWitness| match answered {
                Ok(WitnessResponse::Cosigned(line)) => {
                    cosigned =
                        cosigned.with_cosignature(&known.witness, &line).unwrap_or_else(|| cosigned.clone());
                    Ok(CosignOutcome::Signed {
                        is_enough: verify_checkpoint_time(&cosigned, log_rule).is_ok(),
                    })
                }
                Ok(WitnessResponse::Elsewhere(witnessed_size)) => Err(WitnessConflict(witnessed_size)),
                Err(error) => {
                    let why = [vec![error.to_string()], error.causes()].concat().join(": ");
                    failed.insert(known.witness.to_string(), why);
                    Ok(CosignOutcome::Failed)
                }
            };

        let mut has_enough = false;
        for known in witnesses.by_ref() {
            let (answered, known) = ask_witness(known).await;
            match record_answer(answered, &known) {
                Ok(CosignOutcome::Failed) => {}
                Ok(CosignOutcome::Signed { is_enough }) => {
                    self.conflicting_witnesses.remove(&known.witness.to_string());
                    has_enough = is_enough;
                    break;
                }
                Err(conflict_found) => {
                    self.conflicting_witnesses.entry(known.witness.to_string()).or_insert_with(Instant::now);
                    self.failed_witnesses.append(&mut failed);
                    return Err(conflict_found.into());
                }
            }
        }

        let witnesses: Vec<&PolicyWitness> = witnesses.collect();
        let mut unanswered: BTreeSet<String> =
            witnesses.iter().map(|known| known.witness.to_string()).collect();
        let mut pending: FuturesUnordered<_> = witnesses.into_iter().map(ask_witness).collect();
        loop {
            let limit = if has_enough {
                REMAINING_WITNESSES_TIMEOUT
            } else {
                WITNESS_TIMEOUT + REMAINING_WITNESSES_TIMEOUT
            };
            let Ok(Some((answered, known))) = tokio::time::timeout(limit, pending.next()).await else {
                break;
            };

            unanswered.remove(&known.witness.to_string());
            match record_answer(answered, &known) {
                Ok(CosignOutcome::Failed) => {}
                Ok(CosignOutcome::Signed { is_enough }) => {
                    self.conflicting_witnesses.remove(&known.witness.to_string());
                    has_enough |= is_enough;
                }
                Err(_) => {
                    self.conflicting_witnesses.entry(known.witness.to_string()).or_insert_with(Instant::now);
                    has_conflict = true;
                }
            }
        }
        drop(pending);

        failed.extend(unanswered.into_iter().map(|name| (name, "it did not answer in time".to_owned())));
        self.failed_witnesses.append(&mut failed);

        let Err(why) = verify_checkpoint_time(&cosigned, log_rule) else { return Ok(cosigned) };
        if has_conflict {
            // Another run may be ahead. A witness that keeps reporting another history is ignored later.
            return Err(WitnessConflict(None).into());
        }
        Err(self.too_few_witnesses_error(&why).into())
    }

    fn too_few_witnesses_error(&self, why: &str) -> Error {
        let error = Error::undecided(format!("the log `{}`: {why}", self.log_rule.key()));
        let reasons: Vec<String> = self.failed_witnesses.values().cloned().collect();
        let error = if reasons.is_empty() { error } else { error.caused_by(reasons.join("; ")) };

        let hint = if self
            .conflicting_witnesses
            .values()
            .any(|at| at.elapsed() > IGNORE_CONFLICTING_WITNESS_AFTER)
        {
            "witnesses have seen two histories of this log: create a key for a new log with `quorate anchor key`"
        } else {
            "fix the errors of the witnesses, or run the same command again when they are available"
        };
        error.hint(hint)
    }

    async fn store_log(
        &self,
        location: &Reference,
        seen: SeenTag,
        log: &ReleaseLog,
    ) -> Result<(), LogWriteError> {
        let (manifest, parts) = to_log_manifest(log, self.log_rule)?;

        let TagOrDigest::Tag(tag) = &location.target else { return Ok(()) };
        let tag = AttachmentTag::new(tag).map_err(Error::from)?;
        match self.registry.push_attachment(&location.repository, tag, seen, &manifest, parts).await {
            Ok(AttachmentWrite::Stored) => Ok(()),
            Ok(AttachmentWrite::Conflict) => Err(LogWriteError::Overtaken),
            Err(error) => Err(log_write_error(self.log_rule, error.into()).into()),
        }
    }
}

/// The current log, or an empty one if the registry has none, and the state of its tag.
pub(super) async fn fetch_log_or_empty(
    registry: &Registry,
    log_rule: &ReleaseLogRule,
) -> Result<(ReleaseLog, SeenTag), Error> {
    match fetch_release_log_at(registry, log_rule, log_rule.reference()).await {
        Ok((log, digest)) => Ok((log, SeenTag::At(digest))),
        Err(ReleaseLogProblem::Refused(refusal)) if refusal.reason == Reason::AnchorMissing => {
            Ok((ReleaseLog::default(), SeenTag::Absent))
        }
        Err(ReleaseLogProblem::Refused(refusal)) => {
            Err(Error::undecided(format!("{} ({})", refusal.detail, refusal.reason))
                .hint("the log was tampered with, or is signed with another key than the policy names"))
        }
        Err(ReleaseLogProblem::Unavailable(error)) => Err(error),
    }
}

/// The manifest of a log, and the blobs to upload before it. Fails if the log has too many releases.
pub(super) fn to_log_manifest(
    log: &ReleaseLog,
    log_rule: &ReleaseLogRule,
) -> Result<(Manifest, Vec<Vec<u8>>), Error> {
    log.to_manifest().map_err(|error| {
        log_write_error(log_rule, Error::undecided(error.to_string()))
            .hint("create a key for a new log with `quorate anchor key`")
    })
}

fn log_write_error(log_rule: &ReleaseLogRule, cause: Error) -> Error {
    Error::undecided(format!("the log `{}` could not be written", log_rule.key())).caused_by(cause)
}

/// The index of a release that is in a log already.
pub(super) fn find_release_index(log: &ReleaseLog, release: &ReleaseRecord) -> Option<u64> {
    log.releases().iter().position(|known| known == release).map(|at| at as u64)
}

/// Adds a release, unless the log has another result of the same build.
pub(super) fn add_release(
    log: &mut ReleaseLog,
    release: &ReleaseRecord,
    log_rule: &ReleaseLogRule,
    agreement: AgreementLevel,
) -> Result<u64, Error> {
    let index = log.releases().len();
    if let Some(Refusal { reason, detail }) = refuse_second_result(log, release, log_rule, agreement) {
        return Err(Error::refusal(format!("{detail} ({reason})")).hint(
            "find out why one build has two results, before the second image is deployed. The log keeps the \
                first result, so release a new commit",
        ));
    }

    log.append(release.clone());
    Ok(index as u64)
}

/// Why a log does not take a release, if it has another result of the same build.
pub(crate) fn refuse_second_result(
    log: &ReleaseLog,
    release: &ReleaseRecord,
    log_rule: &ReleaseLogRule,
    agreement: AgreementLevel,
) -> Option<Refusal> {
    let other = log.find_contradiction(release, agreement)?;
    let detail =
        format!("the log `{}` has another result of the same build as entry {other}", log_rule.key());
    Some(Refusal { reason: Reason::AnchorContradiction, detail })
}
