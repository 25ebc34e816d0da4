//! `anchor`: adds releases to the release logs that the policy names, and gets witnesses to sign the logs.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use backon::{BackoffBuilder as _, ExponentialBuilder};
use jiff::Timestamp;

use super::context::{Context, Judged};
use super::expected::expected;
use super::gather::{GatheredImage, resolve};
#[cfg(feature = "anchor-evm")]
use super::log_check::check_contracts;
use super::log_check::{
    Logs, Online, ReleaseLogProblem, check_logs, collect_repository_names, parse_log_proof, read,
};
use super::log_writer::{LogWriteError, WitnessConflict, Writer, index_of};
use crate::anchor::log::{ReleaseLog, ReleaseLogEntry, verify_checkpoint_time, verify_release_proof};
use crate::anchor::{ReleaseRecord, RepositoryNameHashes};
use crate::attestation::NamedTrusts;
use crate::clock;
use crate::error::{Error, ErrorKind};
use crate::oci::media_type::LOG_PROOF;
use crate::oci::{Descriptor, Digest, Manifest, Reference, Repository};
use crate::policy::promotion::decide_strictest_environment;
use crate::policy::{AgreementLevel, Policy, ReleaseLogRule, Verdict, VerdictPurpose};
use crate::reason::Reason;
use crate::registry::Registry;
use crate::report::anchor::{Action, Anchored, Report, Shown};
use crate::sigstore::signer::KeyPair;
use crate::tlog::InclusionProof;

/// After a witness conflict, the run gives up if the log has not grown for this long.
const GIVE_UP_WITHOUT_PROGRESS: Duration = Duration::from_secs(20);

/// The keys to sign release logs with.
pub struct Anchoring {
    /// One key for each log.
    pub keys: Vec<KeyPair>,
}

/// A release log after a run.
struct Written {
    log: ReleaseLog,
    /// The index of the release, if one was given.
    index: Option<u64>,
    action: Action,
    /// Witnesses that did not sign, each with the reason, and other remarks.
    notes: Vec<String>,
}

impl Anchoring {
    fn key(&self, anchor: &ReleaseLogRule) -> Option<&KeyPair> {
        self.keys.iter().find(|pair| Some(pair.public()) == anchor.key().key().as_ed25519())
    }

    /// Whether a key for one of these logs was given.
    pub fn signs(&self, anchors: &[&ReleaseLogRule]) -> bool {
        anchors.iter().any(|anchor| self.key(anchor).is_some())
    }

    /// Adds `release` to a log, or only gets witnesses to sign the log again.
    async fn add(
        &self,
        registry: &Registry,
        anchor: &ReleaseLogRule,
        release: Option<&ReleaseRecord>,
        agree: AgreementLevel,
    ) -> Result<Written, Error> {
        let mut conflict = None;
        let written = self.add_with_retries(registry, anchor, release, agree, &mut conflict).await;
        // If the time ends during a retry, the cause is the conflict and not the registry.
        written.map_err(|error| conflict.filter(|_| registry.time_left().is_zero()).unwrap_or(error))
    }

    /// Writes the log until the witnesses accept it. `conflict` gets the error of the last attempt that they refused.
    async fn add_with_retries(
        &self,
        registry: &Registry,
        anchor: &ReleaseLogRule,
        release: Option<&ReleaseRecord>,
        agree: AgreementLevel,
        conflict: &mut Option<Error>,
    ) -> Result<Written, Error> {
        let key = anchor.key();
        let mut pauses = ExponentialBuilder::default()
            .with_min_delay(Duration::from_millis(200))
            .with_max_delay(Duration::from_secs(3))
            .without_max_times()
            .with_jitter()
            .build();
        let (mut writer, mut before, mut since) = (None, 0, Instant::now());
        loop {
            let log = current_log(registry, anchor).await?;
            let known = log.releases().len();
            let there = release.and_then(|release| index_of(&log, release));
            if let Some(index) = there.filter(|_| is_fresh(&log, anchor) || self.key(anchor).is_none()) {
                // Witnesses signed this log recently.
                let notes = writer.map(|writer: Writer<'_>| writer.notes).unwrap_or_default();
                return Ok(Written { log, index: Some(index), action: Action::Already, notes });
            }
            if release.is_none() && known == 0 {
                return Err(Error::invalid_request(format!(
                    "there is no log `{key}` at `{}`",
                    anchor.reference()
                ))
                .hint("the first release creates it: `quorate promote --anchor KEY`"));
            }
            let writer = match &mut writer {
                Some(writer) => writer,
                none => none.insert(self.writer(registry, anchor)?),
            };
            if known > before {
                writer.conflicts.clear();
                since = Instant::now();
            }
            before = known;
            let ahead = match writer.write(log, release, agree).await {
                Ok((log, index)) => {
                    let is_new = index.is_some_and(|index| index >= known as u64);
                    let action = if is_new { Action::Added } else { Action::Renewed };
                    let mut notes = std::mem::take(&mut writer.notes);
                    let failed = std::mem::take(&mut writer.failed).into_iter();
                    notes.extend(
                        failed.map(|(name, why)| format!("the witness `{name}` did not sign: {why}")),
                    );
                    return Ok(Written { log, index, action, notes });
                }
                Err(LogWriteError::Conflict(WitnessConflict(size))) => size,
                Err(LogWriteError::Failed(error)) => return Err(error),
            };
            let pause = pauses.next().unwrap_or_default();
            let seen = ahead.map(|seen| format!(" with {seen} releases")).unwrap_or_default();
            let error = Error::undecided(format!(
                "a witness has seen another history{seen} of the log `{key}`; the registry returned one with {known}"
            ))
            .hint(
                "another run is writing the log, or the registry returned an old copy: run the same command again; if \
                 the log is lost, create a key for a new one with `quorate anchor key`",
            );
            if pause >= registry.time_left() || since.elapsed() > GIVE_UP_WITHOUT_PROGRESS {
                return Err(error);
            }
            *conflict = Some(error);
            tokio::time::sleep(pause).await;
        }
    }

    fn key_missing(&self, anchor: &ReleaseLogRule) -> Error {
        let (key, have) = (anchor.key(), self.keys.len());
        let why = format!("the policy requires the log `{key}`, and its key is not among the {have} given");
        Error::invalid_request(why)
            .hint("give one key for each log, or run `quorate anchor submit` where the key is")
    }

    fn writer<'a>(&'a self, registry: &'a Registry, anchor: &'a ReleaseLogRule) -> Result<Writer<'a>, Error> {
        Ok(Writer::new(registry, anchor, self.key(anchor).ok_or_else(|| self.key_missing(anchor))?))
    }

    /// Adds a release to every log that the policy names for it, and attaches the proofs to the image.
    ///
    /// # Errors
    /// If a log could not be written, or too few witnesses signed it.
    async fn submit(
        &self,
        registry: &Registry,
        policy: &Policy,
        verdict: &Verdict,
        subject: &Descriptor,
    ) -> Result<Vec<Anchored>, Error> {
        let repository = &verdict.repository;
        let release = ReleaseRecord::from_verdict(verdict).ok_or_else(|| {
            Error::invalid_request(
                "this release cannot be added to a log: too few votes state the build result",
            )
            .hint("let as many builders as the quorum requires attest with `quorate attest`")
        })?;
        let anchors = policy.release_logs_for(repository);
        // If a key is missing, no log is written.
        for anchor in anchors.iter().filter(|anchor| self.key(anchor).is_none()) {
            if index_of(&current_log(registry, anchor).await?, &release).is_none() {
                return Err(self.key_missing(anchor));
            }
        }
        let mut added = Vec::new();
        for anchor in anchors {
            let done = self.add(registry, anchor, Some(&release), policy.agreement(repository)).await?;
            let Written { log, index: Some(index), action, notes } = done else { continue };
            let proof = log.inclusion_proof(index);
            let held = proof.as_ref().and_then(|proof| {
                let (log, seen) = (
                    anchor.key().name().to_owned(),
                    verify_checkpoint_time(proof.signed_checkpoint(), anchor).ok()?,
                );
                Some(ReleaseLogEntry { log, index, size: proof.signed_checkpoint().tree_size(), seen })
            });
            let held = held.ok_or_else(|| {
                Error::undecided(format!("the log `{}` changed while it was written", anchor.key()))
                    .hint("run the same command again")
            })?;
            added.push(Anchored { held, action, proof: proof.map(|proof| proof.to_string()), notes });
        }
        attach(registry, (policy, verdict), subject, &added).await?;
        Ok(added)
    }
}

/// Makes sure that a release is in the logs of the policy before tags move. Adds it if keys are given, and
/// otherwise checks that it is there. `other_commits` are the verdicts on further commits of the image that get an entry.
///
/// # Errors
/// If a log could not be written, or lacks the release. The error is awaitable if a contract has not counted it yet.
pub(super) async fn ensure_logged(
    context: &Context<'_>,
    verdict: &Verdict,
    other_commits: &[Verdict],
    subject: &Descriptor,
    anchoring: Option<&Anchoring>,
    dry_run: bool,
) -> Result<Vec<Anchored>, Error> {
    let repository = &verdict.repository;
    let anchors = context.policy.release_logs_for(repository);
    // Contracts are checked first: the log gets a release only when its tags can move.
    #[cfg(feature = "anchor-evm")]
    if !context.policy.contracts_for(repository).is_empty() && !dry_run {
        let source = Online { context, logs: &Logs::default() };
        let counted = match check_contracts(&source, context.policy, verdict.clone()).await {
            Ok(counted) => counted,
            Err(error) if error.kind() == ErrorKind::Undecided => return Err(error.into_awaitable()),
            Err(error) => return Err(error),
        };
        if let Some(log) = counted.unreachable_logs.first() {
            return Err(unavailable_error(log));
        }
        if let Some(refusal) = counted.verdict.refusals.first() {
            let why = format!("{} ({})", refusal.detail, refusal.reason);
            let error = Error::invalid_request(why)
                .hint("send the transaction that `quorate anchor transaction` prints");
            return Err(if refusal.reason == Reason::AnchorMissing { error.into_awaitable() } else { error });
        }
    }
    match anchoring.filter(|_| !anchors.is_empty()) {
        Some(_) if dry_run => {
            let source = Online { context, logs: &Logs::default() };
            let there =
                check_logs(&source, context.policy, None, verdict.clone()).await.map(|found| found.entries);
            let there = there.unwrap_or_default();
            let planned = |anchor: &&ReleaseLogRule| {
                let log = anchor.key().name().to_owned();
                if let Some(held) = there.iter().find(|held| held.log == log).cloned() {
                    return Anchored { held, action: Action::Already, proof: None, notes: Vec::new() };
                }
                let held = ReleaseLogEntry { log, index: 0, size: 0, seen: Timestamp::UNIX_EPOCH };
                Anchored { held, action: Action::Planned, proof: None, notes: Vec::new() }
            };
            return Ok(anchors.iter().map(planned).collect());
        }
        Some(anchoring) => {
            let mut anchored = Vec::new();
            for verdict in other_commits.iter().chain([verdict]) {
                anchored.extend(anchoring.submit(&context.registry, context.policy, verdict, subject).await?);
            }
            return Ok(anchored);
        }
        None if anchors.is_empty() => return Ok(Vec::new()),
        None => {}
    }
    let source = Online { context, logs: &Logs::default() };
    let found = check_logs(&source, context.policy, None, verdict.clone()).await?;
    if let Some(log) = found.unreachable_logs.first() {
        return Err(unavailable_error(log));
    }
    if let Some(refusal) = found.verdict.refusals.first() {
        let hint =
            "the policy requires this before tags move: add it with `--anchor KEY`, the key of the log";
        return Err(Error::invalid_request(format!("{} ({})", refusal.detail, refusal.reason)).hint(hint));
    }
    let there = |held| Anchored { held, action: Action::Already, proof: None, notes: Vec::new() };
    Ok(found.entries.into_iter().map(there).collect())
}

fn unavailable_error(log: &str) -> Error {
    let why = format!("`{log}` cannot be reached, and the policy requires this release there");
    Error::outage(why).hint("run the same command again when it is available")
}

/// The current log, or an empty one if the registry has none.
async fn current_log(registry: &Registry, anchor: &ReleaseLogRule) -> Result<ReleaseLog, Error> {
    match read(registry, anchor).await {
        Ok(log) => Ok(log),
        Err(ReleaseLogProblem::Refused(refusal)) if refusal.reason == Reason::AnchorMissing => {
            Ok(ReleaseLog::default())
        }
        Err(ReleaseLogProblem::Refused(refusal)) => {
            Err(Error::undecided(format!("{} ({})", refusal.detail, refusal.reason))
                .hint("the log was tampered with, or is signed with another key than the policy names"))
        }
        Err(ReleaseLogProblem::Unavailable(error)) => Err(error),
    }
}

/// Whether witnesses signed the log within half of `max_age`.
fn is_fresh(log: &ReleaseLog, anchor: &ReleaseLogRule) -> bool {
    let seen = log.latest_checkpoint().and_then(|note| verify_checkpoint_time(note, anchor).ok());
    seen.is_some_and(|seen| clock::now().duration_since(seen) < anchor.max_age / 2)
}

/// Attaches the proofs to the release. Proofs from other logs stay.
async fn attach(
    registry: &Registry,
    (policy, verdict): (&Policy, &Verdict),
    subject: &Descriptor,
    added: &[Anchored],
) -> Result<(), Error> {
    let repository = &verdict.repository;
    let before = registry.fetch_proofs(repository, subject.digest).await?;
    let before = before.and_then(|bytes| Manifest::parse(bytes).ok()).map(|manifest| manifest.layers);
    let before: Vec<(Option<InclusionProof>, Descriptor)> = before
        .into_iter()
        .flatten()
        .map(|layer| {
            (layer.data.as_deref().filter(|_| layer.media_type == LOG_PROOF).and_then(parse_log_proof), layer)
        })
        .collect();
    let (names, anchors) = (collect_repository_names(policy, verdict), policy.release_logs_for(repository));
    let is_there = |new: &Anchored| {
        let anchor = anchors.iter().find(|anchor| anchor.key().name() == new.held.log);
        let proofs = before.iter().filter_map(|(proof, _)| proof.as_ref());
        let holds = |anchor| {
            proofs.clone().any(|proof| verify_release_proof(proof, subject.digest, &names, anchor).is_ok())
        };
        new.action == Action::Already && anchor.is_some_and(|anchor| holds(anchor))
    };
    if added.iter().all(is_there) {
        return Ok(());
    }
    let is_new = |proof: &InclusionProof| added.iter().any(|new| new.held.log == proof.checkpoint().origin());
    let others =
        before.iter().filter(|(proof, layer)| layer.data.is_some() && !proof.as_ref().is_some_and(is_new));
    let others = others.map(|(_, layer)| layer.clone());
    let new = added.iter().filter_map(|new| new.proof.clone()).map(|proof| {
        let bytes = proof.into_bytes();
        Descriptor { data: Some(bytes.clone()), ..Descriptor::from_content(LOG_PROOF, &bytes) }
    });
    let layers = others.chain(new);
    let failed = |error| Error::undecided("the proofs of the release cannot be written").caused_by(error);
    let manifest = Manifest::new_referrer_with_layers(LOG_PROOF, layers.collect(), subject, BTreeMap::new());
    registry.attach_proofs(repository, subject.digest, &manifest.map_err(failed)?).await?;
    Ok(())
}

/// Judges an image, and adds it to the logs that the policy names for it.
///
/// # Errors
/// If nothing was decided, or a log could not be written.
pub async fn submit(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    (image, evidence_from): (&Reference, &[Repository]),
    anchoring: &Anchoring,
) -> Result<(Verdict, Report), Error> {
    let context = &Context::new(registry, policy, trusts, evidence_from).with_unlisted_votes();
    let expected = expected(policy, &image.repository, None, None, VerdictPurpose::Verify)?;
    let raw = resolve(registry, image).await?;
    let subject = Descriptor::from_content(&raw.media_type, &raw.bytes);
    let Judged { gathered, verdict, .. } = context.judge((&image.repository).into(), raw, &expected).await?;
    if verdict.approval().is_none() {
        return Ok((verdict, Report::default()));
    }
    // Tag rules may need more votes than the quorum, so the log records the highest
    // quorum that the release meets.
    let GatheredImage { candidate, evidence, .. } = &gathered;
    let verdict = decide_strictest_environment(policy, candidate, evidence, clock::now(), &expected);
    let anchored = anchoring.submit(registry, policy, &verdict, &subject).await?;
    Ok((verdict, Report { anchored, ..Report::default() }))
}

/// Gets witnesses to sign the logs again. Logs without a given key are left out.
///
/// # Errors
/// If a log could not be read or written, or too few witnesses signed it.
pub async fn renew(registry: &Registry, policy: &Policy, anchoring: &Anchoring) -> Result<Report, Error> {
    let (mut logs, mut notes) = (Vec::new(), Vec::new());
    for anchor in policy.release_logs() {
        if !anchoring.signs(&[anchor]) {
            notes.push(format!("the log `{}` was not renewed: its key was not given", anchor.key()));
            continue;
        }
        let mut done = anchoring.add(registry, anchor, None, AgreementLevel::Build).await?;
        notes.append(&mut done.notes);
        logs.push(shown(policy, anchor, &done.log));
    }
    Ok(Report { logs, anchored: Vec::new(), notes })
}

/// The state of the logs in a policy.
///
/// # Errors
/// If a log is missing, invalid or cannot be read.
pub async fn status(registry: &Registry, policy: &Policy) -> Result<Report, Error> {
    let mut logs = Vec::new();
    for anchor in policy.release_logs() {
        match read(registry, anchor).await {
            Ok(log) => logs.push(shown(policy, anchor, &log)),
            Err(ReleaseLogProblem::Unavailable(error)) => return Err(error),
            Err(ReleaseLogProblem::Refused(refusal)) => {
                return Err(Error::new(ErrorKind::No, format!("{} ({})", refusal.detail, refusal.reason))
                    .hint(match refusal.reason {
                        Reason::AnchorMissing => {
                            "the first release creates it: `quorate promote --anchor KEY`"
                        }
                        _ => "the log was tampered with, or is signed with another key than the policy names",
                    }));
            }
        }
    }
    Ok(Report { logs, ..Report::default() })
}

/// Proofs that an image is in the logs that the policy names for it, under their last checkpoints.
///
/// # Errors
/// If a log lacks the image, or could not be read.
pub async fn proofs(registry: &Registry, policy: &Policy, image: &Reference) -> Result<Report, Error> {
    let digest: Digest = resolve(registry, image).await?.digest;
    let rules = policy.rules_for_repository(&image.repository);
    let names = rules.iter().flat_map(|rule| rule.accepted_names()).chain([&image.repository]).collect();
    let mut anchored = Vec::new();
    for anchor in policy.release_logs_for(&image.repository) {
        let log = match read(registry, anchor).await {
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
                anchor.key(),
                image.repository.at_digest(digest),
                Reason::AnchorMissing
            ))
            .hint("`quorate anchor submit` adds it, if it is approved")
        })?;
        let seen = verify_checkpoint_time(proof.signed_checkpoint(), anchor).map_err(|why| {
            Error::refusal(format!("the log `{}`: {why} ({})", anchor.key(), Reason::AnchorInvalid))
        })?;
        let (index, size) = (proof.index(), proof.signed_checkpoint().tree_size());
        let held = ReleaseLogEntry { log: anchor.key().name().to_owned(), index, size, seen };
        anchored.push(Anchored {
            held,
            action: Action::Already,
            proof: Some(proof.to_string()),
            notes: Vec::new(),
        });
    }
    Ok(Report { anchored, ..Report::default() })
}

fn shown(policy: &Policy, anchor: &ReleaseLogRule, log: &ReleaseLog) -> Shown {
    let known = policy.image_rules().iter().flat_map(|rule| {
        let own = rule.repository().parse::<Repository>().ok();
        rule.accepted_names().iter().cloned().chain(own).collect::<Vec<_>>()
    });
    let known: Vec<(RepositoryNameHashes, Repository)> =
        known.map(|name| ([&name].into_iter().collect(), name)).collect();
    let repository = |release: &ReleaseRecord| {
        known.iter().find(|(names, _)| release.has_name_in(names)).map(|(_, name)| name.clone())
    };
    let head = log.latest_checkpoint();
    let witnesses = anchor.log.witnesses().iter().map(|known| {
        let at = head.and_then(|head| known.witness.cosigned_at(head.checkpoint()));
        (known.witness.to_string(), at)
    });
    let seen = head.and_then(|head| verify_checkpoint_time(head, anchor).ok());
    Shown {
        log: anchor.key().name().to_owned(),
        place: anchor.reference().clone(),
        seen,
        is_stale: seen.is_none_or(|seen| clock::now().duration_since(seen) > anchor.max_age),
        witnesses: witnesses.collect(),
        settled: log.releases_past_grace_period(anchor, clock::now()).len(),
        releases: log.releases().iter().map(|release| (release.clone(), repository(release))).collect(),
    }
}
