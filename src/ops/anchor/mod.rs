//! `anchor`: adds releases to the release logs that the policy names, and gets witnesses to sign the logs.

mod log_writer;
mod promotion;

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBuilder};
use jiff::Timestamp;
use quorate_clients::registry::Registry;
use quorate_clients::sigstore::signer::KeyPair;
use quorate_report::anchor::{
    AnchorReport, LoggedReleaseReport, ReleaseLogAction, ReleaseLogStatus, WitnessStatus,
};
use quorate_system::clock;
use quorate_types::error::{Error, ErrorKind};
use quorate_types::oci::media_type::LOG_PROOF;
use quorate_types::oci::{Descriptor, Digest, Manifest, Reference, Repository};
use quorate_types::printed_command::{KEY_PLACEHOLDER, PrintedCommand};
use quorate_types::reason::Reason;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::{AgreementLevel, Policy, ReleaseLogRule, Verdict, VerdictPurpose};
use quorate_verify::release_log::log::{
    ReleaseLog, ReleaseLogEntry, verify_checkpoint_time, verify_release_proof,
};
use quorate_verify::release_log::{ReleaseRecord, RepositoryNameHashes};
use quorate_verify::tlog::InclusionProof;

pub(crate) use self::log_writer::refuse_second_result;
use self::log_writer::{
    LogWriteError, ReleaseLogWriter, StoredLog, WitnessConflict, add_release, fetch_log_or_empty,
    find_release_index, to_log_manifest,
};
pub(super) use self::promotion::{
    MovingTag, ProtectionGap, ReleaseLogRequest, UnprotectedTag, ensure_release_logged,
};
use quorate_judge::context::{JudgedImage, JudgingContext, VotePurpose};
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_judge::log_check::{
    ReleaseLogProblem, collect_repository_names, fetch_release_log, parse_log_proof,
};
use quorate_judge::requirements::build_requirements;

const MISSING_LOG_HINT: &str = "the first promotion with `--release-log-key` creates the log";

/// After a witness conflict, the run gives up if the log has not grown for this long.
const GIVE_UP_WITHOUT_PROGRESS: Duration = Duration::from_secs(20);

/// The keys to sign release logs with.
pub(crate) struct ReleaseLogKeys {
    /// One key for each log.
    pub(crate) keys: Vec<KeyPair>,
}

/// A release log after a run.
struct WrittenReleaseLog {
    log: ReleaseLog,
    /// The index of the release, if one was given.
    index: Option<u64>,
    action: ReleaseLogAction,
    /// Witnesses that did not sign, each with the reason, and other remarks.
    notes: Vec<String>,
}

impl ReleaseLogKeys {
    fn find_key(&self, log_rule: &ReleaseLogRule) -> Option<&KeyPair> {
        self.keys.iter().find(|pair| Some(pair.public()) == log_rule.key().key().as_ed25519())
    }

    /// Whether a key for one of these logs was given.
    pub(crate) fn has_key_for_any(&self, log_rules: &[&ReleaseLogRule]) -> bool {
        log_rules.iter().any(|log_rule| self.find_key(log_rule).is_some())
    }

    /// Adds `release` to a log, or only gets witnesses to sign the log again.
    async fn add_or_renew(
        &self,
        registry: &Registry,
        log_rule: &ReleaseLogRule,
        release: Option<&ReleaseRecord>,
        agreement: AgreementLevel,
    ) -> Result<WrittenReleaseLog, Error> {
        let mut conflict = None;
        let written = self.add_with_retries(registry, log_rule, release, agreement, &mut conflict).await;
        // If the time ends during a retry, the cause is the conflict and not the registry.
        written.map_err(|error| match conflict {
            Some(conflict) if registry.time_left().is_zero() => conflict,
            _ => error,
        })
    }

    /// Writes the log until the witnesses accept it. `last_conflict` gets the error of the last conflict.
    async fn add_with_retries(
        &self,
        registry: &Registry,
        log_rule: &ReleaseLogRule,
        release: Option<&ReleaseRecord>,
        agreement: AgreementLevel,
        last_conflict: &mut Option<Error>,
    ) -> Result<WrittenReleaseLog, Error> {
        let key = log_rule.key();
        let mut pauses = ExponentialBuilder::default()
            .with_min_delay(Duration::from_millis(200))
            .with_max_delay(Duration::from_secs(3))
            .without_max_times()
            .with_jitter()
            .build();

        let mut writer = None;
        let mut previous_size = 0;
        let mut last_progress = Instant::now();
        loop {
            let stored = StoredLog::fetch(registry, log_rule, release.is_some()).await?;
            let log = &stored.log;
            let size = log.releases().len();
            let existing_index = release.and_then(|release| find_release_index(log, release));
            if let Some(index) = existing_index
                && !stored.is_copy
                && (is_recently_witnessed(log, log_rule) || self.find_key(log_rule).is_none())
            {
                // The log needs no renewal, or this run has no key to renew it.
                let notes = writer.map_or_default(|writer: ReleaseLogWriter<'_>| writer.notes);
                return Ok(WrittenReleaseLog {
                    log: stored.log,
                    index: Some(index),
                    action: ReleaseLogAction::Already,
                    notes,
                });
            }

            if release.is_none() && size == 0 {
                return Err(Error::invalid_request(format!(
                    "there is no log `{key}` at `{}`",
                    log_rule.reference()
                ))
                .hint(MISSING_LOG_HINT));
            }

            let writer = match &mut writer {
                Some(writer) => writer,
                none => none.insert(self.create_writer(registry, log_rule)?),
            };
            if size > previous_size {
                writer.conflicting_witnesses.clear();
                last_progress = Instant::now();
            }
            previous_size = size;

            let error = match writer.write_with_witnesses(stored, release, agreement).await {
                Ok((log, index)) => {
                    let is_new = index.is_some_and(|index| index >= size as u64);
                    let action = if is_new { ReleaseLogAction::Added } else { ReleaseLogAction::Renewed };
                    let mut notes = std::mem::take(&mut writer.notes);
                    let failed = std::mem::take(&mut writer.failed_witnesses).into_iter();
                    notes.extend(
                        failed.map(|(name, why)| format!("the witness `{name}` did not sign: {why}")),
                    );
                    return Ok(WrittenReleaseLog { log, index, action, notes });
                }
                Err(LogWriteError::Conflict(WitnessConflict(witnessed_size))) => {
                    witness_conflict_error(log_rule, witnessed_size, size)
                }
                Err(LogWriteError::Overtaken) => {
                    // A rate limit may have taken minutes, and the write of the other run is progress.
                    last_progress = Instant::now();
                    changed_log_error(log_rule)
                }
                Err(LogWriteError::Failed(error)) => return Err(error),
            };

            let pause = pauses.next().unwrap_or_default();
            if pause >= registry.time_left() || last_progress.elapsed() > GIVE_UP_WITHOUT_PROGRESS {
                return Err(error);
            }

            *last_conflict = Some(error);
            tokio::time::sleep(pause).await;
        }
    }

    fn missing_key_error(&self, log_rule: &ReleaseLogRule) -> Error {
        let key = log_rule.key();
        let key_count = self.keys.len();
        let why =
            format!("the policy requires the log `{key}`, and its key is not among the {key_count} given");
        Error::invalid_request(why)
            .hint("give one key for each log, or run `quorate anchor submit` where the key is")
    }

    fn create_writer<'a>(
        &'a self,
        registry: &'a Registry,
        log_rule: &'a ReleaseLogRule,
    ) -> Result<ReleaseLogWriter<'a>, Error> {
        Ok(ReleaseLogWriter::new(
            registry,
            log_rule,
            self.find_key(log_rule).ok_or_else(|| self.missing_key_error(log_rule))?,
        ))
    }

    /// Adds a release to every log that the policy names for it, and attaches the proofs to the image. Returns the
    /// entries, and the written logs.
    ///
    /// # Errors
    /// If a log could not be written, or too few witnesses signed it.
    async fn add_to_all_logs(
        &self,
        registry: &Registry,
        policy: &Policy,
        verdict: &Verdict,
        subject: &Descriptor,
    ) -> Result<(Vec<LoggedReleaseReport>, Vec<ReleaseLog>), Error> {
        let repository = &verdict.repository;
        let release = to_release_record(verdict)?;

        let log_rules = policy.release_logs_for(repository);
        // A log whose key is missing must have the release already. Otherwise no log is written.
        for log_rule in log_rules.iter().filter(|log_rule| self.find_key(log_rule).is_none()) {
            let (log, _) = fetch_log_or_empty(registry, log_rule).await?;
            if find_release_index(&log, &release).is_none() {
                return Err(self.missing_key_error(log_rule));
            }
        }

        let mut added = Vec::new();
        let mut logs = Vec::new();
        for log_rule in log_rules {
            let (entry, log) =
                self.add_entry(registry, log_rule, &release, policy.agreement(repository)).await?;
            added.push(entry);
            logs.push(log);
        }

        attach_log_proofs(registry, policy, verdict, subject, &added).await?;
        Ok((added, logs))
    }

    /// Adds a release to one log. Returns its entry, and the written log.
    async fn add_entry(
        &self,
        registry: &Registry,
        log_rule: &ReleaseLogRule,
        release: &ReleaseRecord,
        agreement: AgreementLevel,
    ) -> Result<(LoggedReleaseReport, ReleaseLog), Error> {
        let WrittenReleaseLog { log, index, action, notes } =
            Box::pin(self.add_or_renew(registry, log_rule, Some(release), agreement)).await?;

        let proof = index.and_then(|index| log.inclusion_proof(index));
        let entry = proof
            .as_ref()
            .and_then(|proof| to_witnessed_entry(proof, log_rule))
            .ok_or_else(|| changed_log_error(log_rule))?;
        Ok((LoggedReleaseReport { entry, action, proof: proof.map(|proof| proof.to_string()), notes }, log))
    }

    /// For a dry run: the existing or planned entry of a release. It adds the release and `other_commits` to a copy of the
    /// log, and so fails if the log would refuse one. Returns that copy too.
    async fn plan_log_entry(
        &self,
        context: &JudgingContext<'_>,
        log_rule: &ReleaseLogRule,
        verdict: &Verdict,
        other_commits: &[Verdict],
    ) -> Result<(LoggedReleaseReport, ReleaseLog), Error> {
        let StoredLog { mut log, is_copy, .. } = StoredLog::fetch(&context.registry, log_rule, false).await?;
        if is_copy {
            self.find_key(log_rule).ok_or_else(|| self.missing_key_error(log_rule))?;
        }
        let existing = find_release_index(&log, &to_release_record(verdict)?)
            .and_then(|index| to_witnessed_entry(&log.inclusion_proof(index)?, log_rule));

        for verdict in other_commits.iter().chain([verdict]) {
            let release = to_release_record(verdict)?;
            if find_release_index(&log, &release).is_none() {
                self.find_key(log_rule).ok_or_else(|| self.missing_key_error(log_rule))?;
                add_release(&mut log, &release, log_rule, context.policy.agreement(&verdict.repository))?;
                to_log_manifest(&log, log_rule)?;
            }
        }

        let existing = existing.map(|entry| report_without_proof(entry, ReleaseLogAction::Already));
        Ok((existing.unwrap_or_else(|| report_planned_entry(log_rule)), log))
    }
}

/// The entry of a proof. `None` if too few witnesses have signed its checkpoint.
fn to_witnessed_entry(proof: &InclusionProof, log_rule: &ReleaseLogRule) -> Option<ReleaseLogEntry> {
    let checkpoint = proof.signed_checkpoint();
    Some(ReleaseLogEntry {
        log: log_rule.key().name().to_owned(),
        index: proof.index(),
        size: checkpoint.tree_size(),
        witnessed_at: verify_checkpoint_time(checkpoint, log_rule).ok()?,
    })
}

fn to_release_record(verdict: &Verdict) -> Result<ReleaseRecord, Error> {
    ReleaseRecord::from_verdict(verdict).ok_or_else(|| {
        Error::invalid_request("this release cannot be added to a log: too few votes state the build result")
            .hint("let as many builders as the quorum requires attest with `quorate attest`")
    })
}

/// A planned entry has only the name of its log. The other values are placeholders.
fn report_planned_entry(log_rule: &ReleaseLogRule) -> LoggedReleaseReport {
    let log = log_rule.key().name().to_owned();
    let entry = ReleaseLogEntry { log, index: 0, size: 0, witnessed_at: Timestamp::UNIX_EPOCH };
    report_without_proof(entry, ReleaseLogAction::Planned)
}

fn report_without_proof(entry: ReleaseLogEntry, action: ReleaseLogAction) -> LoggedReleaseReport {
    LoggedReleaseReport { entry, action, proof: None, notes: Vec::new() }
}

fn changed_log_error(log_rule: &ReleaseLogRule) -> Error {
    Error::undecided(format!("the log `{}` changed while it was written", log_rule.key()))
        .hint("run the same command again")
}

fn witness_conflict_error(log_rule: &ReleaseLogRule, witnessed_size: Option<u64>, size: usize) -> Error {
    let key = log_rule.key();
    let size_text = witnessed_size.map_or_default(|count| format!(" with {count} releases"));

    Error::undecided(format!(
        "a witness has seen another history{size_text} of the log `{key}`; the registry returned one with \
         {size}"
    ))
    .hint(
        "another run is writing the log, or the registry returned an old copy: run the same command again; \
         if the log is lost, create a key for a new one with `quorate anchor key`",
    )
}

/// Whether witnesses signed the log within half of `max_age`.
fn is_recently_witnessed(log: &ReleaseLog, log_rule: &ReleaseLogRule) -> bool {
    let witnessed_at = log.latest_checkpoint().and_then(|note| verify_checkpoint_time(note, log_rule).ok());
    witnessed_at.is_some_and(|witnessed_at| clock::now().duration_since(witnessed_at) < log_rule.max_age / 2)
}

/// Attaches those of `proofs` that show the release in a log of the policy, so that a check of a copy needs no log.
pub(super) async fn attach_verified_proofs(
    context: &JudgingContext<'_>,
    verdict: &Verdict,
    subject: &Descriptor,
    proofs: &[InclusionProof],
) -> Result<(), Error> {
    let names = collect_repository_names(context.policy, verdict);
    let mut verified = Vec::new();
    for log_rule in context.policy.release_logs_for(&verdict.repository) {
        verified.extend(proofs.iter().find_map(|proof| {
            let entry = verify_release_proof(proof, subject.digest, &names, log_rule).ok()?;
            Some(LoggedReleaseReport {
                proof: Some(proof.to_string()),
                ..report_without_proof(entry, ReleaseLogAction::Already)
            })
        }));
    }

    if verified.is_empty() {
        return Ok(());
    }
    attach_log_proofs(&context.registry, context.policy, verdict, subject, &verified).await
}

/// Attaches the proofs to the release. Proofs from other logs stay.
async fn attach_log_proofs(
    registry: &Registry,
    policy: &Policy,
    verdict: &Verdict,
    subject: &Descriptor,
    added: &[LoggedReleaseReport],
) -> Result<(), Error> {
    let merge = |old_manifest| merge_log_proofs(old_manifest, policy, verdict, subject, added);
    registry.update_proofs(&verdict.repository, subject.digest, merge).await
}

/// The manifest with the old and the added proofs. `None` if the old manifest has all of them.
fn merge_log_proofs(
    old_manifest: Option<Vec<u8>>,
    policy: &Policy,
    verdict: &Verdict,
    subject: &Descriptor,
    added: &[LoggedReleaseReport],
) -> Result<Option<Manifest>, Error> {
    let repository = &verdict.repository;
    let old_layers =
        old_manifest.and_then(|bytes| Manifest::parse(bytes).ok()).map(|manifest| manifest.layers);
    let old_proofs: Vec<(Option<InclusionProof>, Descriptor)> =
        old_layers.into_iter().flatten().map(|layer| (parse_proof_layer(&layer), layer)).collect();

    let names = collect_repository_names(policy, verdict);
    let log_rules = policy.release_logs_for(repository);
    let is_attached = |new: &LoggedReleaseReport| {
        let log_rule = log_rules.iter().find(|log_rule| log_rule.key().name() == new.entry.log);
        let proofs = old_proofs.iter().filter_map(|(proof, _)| proof.as_ref());
        let has_valid_proof = |log_rule| {
            proofs.clone().any(|proof| verify_release_proof(proof, subject.digest, &names, log_rule).is_ok())
        };
        new.action == ReleaseLogAction::Already && log_rule.is_some_and(|log_rule| has_valid_proof(log_rule))
    };
    if added.iter().all(is_attached) {
        return Ok(None);
    }

    let is_replaced =
        |proof: &InclusionProof| added.iter().any(|new| new.entry.log == proof.checkpoint().origin());
    let kept_layers = old_proofs
        .iter()
        .filter(|(proof, layer)| layer.data.is_some() && !proof.as_ref().is_some_and(is_replaced));
    let kept_layers = kept_layers.map(|(_, layer)| layer.clone());
    let new_layers = added.iter().filter_map(|new| new.proof.clone()).map(|proof| {
        let bytes = proof.into_bytes();
        Descriptor { data: Some(bytes.clone()), ..Descriptor::from_content(LOG_PROOF, &bytes) }
    });
    let layers = kept_layers.chain(new_layers);

    let write_error =
        |error| Error::undecided("the proofs of the release cannot be written").caused_by(error);
    let manifest = Manifest::new_referrer_with_layers(LOG_PROOF, layers.collect(), subject, BTreeMap::new());
    manifest.map(Some).map_err(write_error)
}

fn parse_proof_layer(layer: &Descriptor) -> Option<InclusionProof> {
    if layer.media_type != LOG_PROOF {
        return None;
    }
    layer.data.as_deref().and_then(parse_log_proof)
}

/// Judges an image, and adds it to the logs that the policy names for it.
///
/// # Errors
/// If nothing was decided, or a log could not be written.
pub(crate) async fn submit_to_release_logs(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    (image, votes_from): (&Reference, &[Repository]),
    log_keys: &ReleaseLogKeys,
) -> Result<(Verdict, AnchorReport), Error> {
    // Tag rules may need more votes than the quorum, so the log records the highest quorum that the release meets.
    let hints = CommitHints::for_log_entry(&image.clone().into());
    let context = &JudgingContext::new(registry, policy, trusts, votes_from, VotePurpose::LastingResult)
        .with_commit_hints(&hints);
    let expected = build_requirements(policy, &image.repository, None, None, VerdictPurpose::Verify)?;

    let raw = fetch_required_manifest(registry, image).await?;
    let subject = Descriptor::from_content(&raw.media_type, &raw.bytes);
    let JudgedImage { verdict, .. } =
        context.fetch_and_judge((&image.repository).into(), raw, &expected).await?;
    if verdict.approval().is_none() {
        return Ok((verdict, AnchorReport::default()));
    }

    let (logged_releases, _) = log_keys.add_to_all_logs(registry, policy, &verdict, &subject).await?;
    Ok((verdict, AnchorReport { logged_releases, ..AnchorReport::default() }))
}

/// Gets witnesses to sign the logs again. Logs without a given key are left out.
///
/// # Errors
/// If a log could not be read or written, or too few witnesses signed it.
pub(crate) async fn renew_release_logs(
    registry: &Registry,
    policy: &Policy,
    log_keys: &ReleaseLogKeys,
) -> Result<AnchorReport, Error> {
    let mut logs = Vec::new();
    let mut notes = Vec::new();
    for log_rule in policy.release_logs() {
        if !log_keys.has_key_for_any(&[log_rule]) {
            notes.push(format!("the log `{}` was not renewed: its key was not given", log_rule.key()));
            continue;
        }

        let mut written = log_keys.add_or_renew(registry, log_rule, None, AgreementLevel::Build).await?;
        notes.append(&mut written.notes);
        logs.push(summarize_release_log(policy, log_rule, &written.log));
    }
    Ok(AnchorReport { logs, logged_releases: Vec::new(), notes })
}

/// The state of the logs in a policy.
///
/// # Errors
/// If a log is missing, invalid or cannot be read.
pub(crate) async fn fetch_release_log_status(
    registry: &Registry,
    policy: &Policy,
) -> Result<AnchorReport, Error> {
    let mut logs = Vec::new();
    for log_rule in policy.release_logs() {
        match fetch_release_log(registry, log_rule).await {
            Ok(log) => logs.push(summarize_release_log(policy, log_rule, &log)),
            Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
            Err(ReleaseLogProblem::Refused(refusal)) => {
                let error = Error::new(ErrorKind::No, format!("{} ({})", refusal.detail, refusal.reason));
                return Err(match refusal.reason {
                    Reason::AnchorMissing => error.hint(format!(
                        "if the tag of the log was deleted, `quorate anchor renew` restores it. Otherwise, {MISSING_LOG_HINT}"
                    )),
                    _ => error.hint("the log was tampered with, or is signed with another key than the policy names"),
                });
            }
        }
    }
    Ok(AnchorReport { logs, ..AnchorReport::default() })
}

/// Proofs that an image is in the logs that the policy names for it, under their last checkpoints.
///
/// # Errors
/// If a log lacks the image, or could not be read.
pub(crate) async fn fetch_inclusion_proofs(
    registry: &Registry,
    policy: &Policy,
    image: &Reference,
) -> Result<AnchorReport, Error> {
    let digest: Digest = fetch_required_manifest(registry, image).await?.digest;
    let rules = policy.rules_for_repository(&image.repository);
    let names = rules.iter().flat_map(|rule| rule.accepted_names()).chain([&image.repository]).collect();

    let mut logged_releases = Vec::new();
    for log_rule in policy.release_logs_for(&image.repository) {
        let log = match fetch_release_log(registry, log_rule).await {
            Ok(log) => log,
            Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
            Err(ReleaseLogProblem::Refused(refusal)) => {
                return Err(Error::refusal(format!("{} ({})", refusal.detail, refusal.reason)));
            }
        };

        let index = log.find_index(digest, &names);
        let proof = index.and_then(|index| log.inclusion_proof(index as u64)).ok_or_else(|| {
            Error::refusal(format!(
                "the log `{}` does not have `{}` ({})",
                log_rule.key(),
                image.repository.at_digest(digest),
                Reason::AnchorMissing
            ))
            .hint_with_command(
                "if it is an approved release, add it:\n",
                PrintedCommand::new("anchor submit", image).with_option("--key", KEY_PLACEHOLDER),
            )
        })?;
        let witnessed_at = verify_checkpoint_time(proof.signed_checkpoint(), log_rule).map_err(|why| {
            Error::refusal(format!("the log `{}`: {why} ({})", log_rule.key(), Reason::AnchorInvalid))
        })?;

        let index = proof.index();
        let size = proof.signed_checkpoint().tree_size();
        let entry = ReleaseLogEntry { log: log_rule.key().name().to_owned(), index, size, witnessed_at };
        logged_releases.push(LoggedReleaseReport {
            entry,
            action: ReleaseLogAction::Already,
            proof: Some(proof.to_string()),
            notes: Vec::new(),
        });
    }
    Ok(AnchorReport { logged_releases, ..AnchorReport::default() })
}

fn summarize_release_log(policy: &Policy, log_rule: &ReleaseLogRule, log: &ReleaseLog) -> ReleaseLogStatus {
    let repositories = policy.image_rules().iter().flat_map(|rule| {
        let own = rule.repository().parse::<Repository>().ok();
        rule.accepted_names().iter().cloned().chain(own).collect::<Vec<_>>()
    });
    let repositories: Vec<(RepositoryNameHashes, Repository)> =
        repositories.map(|name| ([&name].into_iter().collect(), name)).collect();
    let find_repository = |release: &ReleaseRecord| {
        repositories.iter().find(|(names, _)| release.has_name_in(names)).map(|(_, name)| name.clone())
    };

    let head = log.latest_checkpoint();
    let witnesses = log_rule.log.witnesses().iter().map(|known| {
        let signed_at = head.and_then(|head| known.witness.cosigned_at(head.checkpoint()));
        WitnessStatus { name: known.witness.to_string(), signed_at }
    });
    let witnessed_at = head.and_then(|head| verify_checkpoint_time(head, log_rule).ok());

    ReleaseLogStatus {
        log: log_rule.key().name().to_owned(),
        location: log_rule.reference().clone(),
        witnessed_at,
        is_stale: witnessed_at
            .is_none_or(|witnessed_at| clock::now().duration_since(witnessed_at) > log_rule.max_age),
        witnesses: witnesses.collect(),
        settled: log.releases_past_grace_period(log_rule, clock::now()).len(),
        releases: log.releases().iter().map(|release| (release.clone(), find_repository(release))).collect(),
    }
}
