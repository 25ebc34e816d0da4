//! Writes a release log that witnesses sign.
//!
//! Witnesses sign the log before and after a release is added. The new content is stored before they sign it,
//! so that the next run can complete an interrupted one.
//!
//! If several runs write at once, the first witness that answers decides which run continues.
//! The others read the log again.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;

use super::log_check::{LogProblem, read, read_at};
use crate::anchor::Release;
use crate::anchor::log::{Log, seen};
use crate::clock;
use crate::error::Error;
use crate::http::service::Service;
use crate::oci::{Reference, Target};
use crate::policy::{Agreement, Anchor};
use crate::reason::Reason;
use crate::registry::Registry;
use crate::sigstore::signer::KeyPair;
use crate::sigstore::witness::{Answered, ask};
use crate::tlog::Note;
use crate::tlog::policy::Known;

const WITNESS_TIMEOUT: Duration = Duration::from_secs(10);
/// Once enough witnesses have signed, the others have this much time.
const REMAINING_WITNESSES_TIMEOUT: Duration = Duration::from_secs(1);
/// A witness that reports another history for this long is ignored, if the log does not grow.
const IGNORE_CONFLICTING_WITNESS_AFTER: Duration = Duration::from_secs(5);

pub(super) struct Writer<'a> {
    registry: &'a Registry,
    service: Service,
    anchor: &'a Anchor,
    pair: &'a KeyPair,
    /// Witnesses that have seen another history, and when they first reported it since the log last grew.
    pub(super) conflicts: BTreeMap<String, Instant>,
    /// Witnesses that failed, each with the reason. They are not asked again.
    pub(super) failed: BTreeMap<String, String>,
    /// Remarks for the user.
    pub(super) notes: Vec<String>,
}

/// A witness has seen another history than the registry returned, with this many releases if it reports that.
pub(super) struct WitnessConflict(pub(super) Option<u64>);

impl<'a> Writer<'a> {
    pub(super) fn new(registry: &'a Registry, anchor: &'a Anchor, pair: &'a KeyPair) -> Self {
        Self {
            registry,
            service: Service::with_client(registry.http()),
            anchor,
            pair,
            conflicts: BTreeMap::new(),
            failed: BTreeMap::new(),
            notes: Vec::new(),
        }
    }

    /// Adds `release` if the log lacks it, and gets enough witnesses to sign the log.
    /// Returns the index of the release.
    pub(super) async fn write(
        &mut self,
        mut log: Log,
        release: Option<&Release>,
        agree: Agreement,
    ) -> Result<Result<(Log, Option<u64>), WitnessConflict>, Error> {
        let anchor = self.anchor;
        // Witnesses sign the log before it grows. This shows later how new the next release is.
        if !log.releases().is_empty()
            && let Err(WitnessConflict(ahead)) = self.seal(&mut log).await?
        {
            // An interrupted run stored the content that the witness has seen.
            let (known, conflict) = (log.releases().len(), Ok(Err(WitnessConflict(ahead))));
            let Some(more) = ahead.and_then(|ahead| usize::try_from(ahead).ok()?.checked_sub(known)) else {
                return conflict;
            };
            let next = match read_at(self.registry, anchor, anchor.next()).await {
                Ok(next) => next,
                Err(LogProblem::Refused(_)) => Log::default(),
                Err(LogProblem::Unavailable(_)) => return conflict,
            };
            let mut longer = log.clone();
            if next.begins_with(&log) && next.releases().len() >= known + more {
                next.releases().iter().skip(known).take(more).for_each(|left| longer.add(left.clone()));
            } else if let Some(release) =
                release.filter(|release| more == 1 && index_of(&log, release).is_none())
            {
                // The interrupted run may have added this very release.
                add_release(&mut longer, release, anchor, agree)?;
            } else {
                return conflict;
            }
            if self.seal(&mut longer).await?.is_err() {
                return conflict;
            }
            let others = longer.releases().iter().skip(known).filter(|left| Some(*left) != release);
            let note = |other: &Release| {
                format!(
                    "the log `{}` now has {} from another run; if that run has ended, promote or withdraw this release",
                    anchor.key(),
                    other.index()
                )
            };
            self.notes.extend(others.map(note));
            log = longer;
        }
        let mut index = release.and_then(|release| index_of(&log, release));
        if let (None, Some(release)) = (index, release) {
            index = Some(add_release(&mut log, release, anchor, agree)?);
            // No content that a witness has signed may be lost, or overwritten by another run.
            let mut next = log.clone();
            next.seal(self.sign(&log)?, anchor, clock::now());
            self.store(anchor.next(), &next).await?;
            match read_at(self.registry, anchor, anchor.next()).await {
                Ok(there) if there.begins_with(&log) => {}
                Ok(_) | Err(LogProblem::Refused(_)) => return Ok(Err(WitnessConflict(None))),
                Err(LogProblem::Unavailable(error)) => return Err(error),
            }
            if let Err(conflict) = self.seal(&mut log).await? {
                return Ok(Err(conflict));
            }
        }
        // Another run may have added releases in the meantime.
        match read(self.registry, anchor).await {
            Ok(now) if now.releases().len() > log.releases().len() && now.begins_with(&log) => log = now,
            _ => self.store(anchor.place(), &log).await?,
        }
        Ok(Ok((log, index)))
    }

    /// Signs the whole log, and gets enough witnesses to sign it.
    async fn seal(&mut self, log: &mut Log) -> Result<Result<(), WitnessConflict>, Error> {
        let note = self.sign(log)?;
        Ok(match self.cosigned(log, note).await? {
            Ok(note) => {
                log.seal(note, self.anchor, clock::now());
                Ok(())
            }
            Err(conflict) => Err(conflict),
        })
    }

    fn sign(&self, log: &Log) -> Result<Note, Error> {
        let key = self.anchor.key();
        let body = log.body(key);
        Note::parse(&key.note(&body, &self.pair.sign(body.as_bytes())?)).ok_or_else(|| {
            Error::request(format!("the name of the log `{key}` is not valid in a checkpoint"))
        })
    }

    /// Collects signatures from enough witnesses. The first witness that answers decides whether this is the
    /// history of the log, unless it has reported another one for too long.
    async fn cosigned(&mut self, log: &Log, signed: Note) -> Result<Result<Note, WitnessConflict>, Error> {
        let (anchor, service) = (self.anchor, &self.service);
        let ask_one = |known: &'_ Known| {
            let (known, signed) = (known.clone(), signed.clone());
            async move {
                let late = || {
                    Err(Error::undecided(format!("the witness `{}` did not answer in time", known.witness)))
                };
                let answered =
                    tokio::time::timeout(WITNESS_TIMEOUT, ask(service, &known, log, &signed)).await;
                (answered.unwrap_or_else(|_| late()), known)
            }
        };
        let (mut note, mut failed, mut conflict) = (signed.clone(), BTreeMap::new(), false);
        let is_ignored = |known: &Known| {
            let name = known.witness.to_string();
            self.failed.contains_key(&name)
                || self.conflicts.get(&name).is_some_and(|at| at.elapsed() > IGNORE_CONFLICTING_WITNESS_AFTER)
        };
        let all = anchor.log.witnesses().iter().filter(|known| known.url.is_some());
        let witnesses: Vec<&Known> = all.filter(|known| !is_ignored(known)).collect();
        let mut witnesses = witnesses.into_iter();
        let mut take = |answered: Result<Answered, Error>, known: &Known| match answered {
            Ok(Answered::Cosigned(line)) => {
                note = note.cosigned(&known.witness, &line).unwrap_or_else(|| note.clone());
                Ok(Some(seen(&note, anchor).is_ok()))
            }
            Ok(Answered::Elsewhere(ahead)) => Err(WitnessConflict(ahead)),
            Err(error) => {
                let why = [vec![error.to_string()], error.causes()].concat().join(": ");
                failed.insert(known.witness.to_string(), why);
                Ok(None)
            }
        };
        let mut enough = false;
        for known in witnesses.by_ref() {
            let (answered, known) = ask_one(known).await;
            match take(answered, &known) {
                Ok(None) => {}
                Ok(Some(is_enough)) => {
                    self.conflicts.remove(&known.witness.to_string());
                    enough = is_enough;
                    break;
                }
                Err(ahead) => {
                    self.conflicts.entry(known.witness.to_string()).or_insert_with(Instant::now);
                    self.failed.append(&mut failed);
                    return Ok(Err(ahead));
                }
            }
        }
        let witnesses: Vec<&Known> = witnesses.collect();
        let mut unanswered: BTreeSet<String> =
            witnesses.iter().map(|known| known.witness.to_string()).collect();
        let mut others: FuturesUnordered<_> = witnesses.into_iter().map(ask_one).collect();
        loop {
            let limit = if enough {
                REMAINING_WITNESSES_TIMEOUT
            } else {
                WITNESS_TIMEOUT + REMAINING_WITNESSES_TIMEOUT
            };
            let Ok(Some((answered, known))) = tokio::time::timeout(limit, others.next()).await else { break };
            unanswered.remove(&known.witness.to_string());
            match take(answered, &known) {
                Ok(None) => {}
                Ok(Some(is_enough)) => {
                    self.conflicts.remove(&known.witness.to_string());
                    enough |= is_enough;
                }
                Err(_) => {
                    self.conflicts.entry(known.witness.to_string()).or_insert_with(Instant::now);
                    conflict = true;
                }
            }
        }
        drop(others);
        failed.extend(unanswered.into_iter().map(|name| (name, "it did not answer in time".to_owned())));
        self.failed.append(&mut failed);
        let Err(why) = seen(&note, anchor) else { return Ok(Ok(note)) };
        if conflict {
            // Another run may be ahead. A witness that keeps reporting another history is ignored later.
            return Ok(Err(WitnessConflict(None)));
        }
        let error = Error::undecided(format!("the log `{}`: {why}", anchor.key()));
        let reasons: Vec<String> = self.failed.values().cloned().collect();
        let error = if reasons.is_empty() { error } else { error.because(reasons.join("; ")) };
        Err(error.hint(if self.conflicts.values().any(|at| at.elapsed() > IGNORE_CONFLICTING_WITNESS_AFTER) {
            "witnesses have seen two histories of this log: create a key for a new log with `quorate anchor key`"
        } else {
            "fix the errors of the witnesses, or run the same command again when they are available"
        }))
    }

    async fn store(&self, place: &Reference, log: &Log) -> Result<(), Error> {
        let failed = |error: Error| {
            Error::undecided(format!("the log `{}` could not be written", self.anchor.key())).because(error)
        };
        let (manifest, parts) = log.to_manifest().map_err(|error| {
            failed(Error::undecided(error.to_string()))
                .hint("create a key for a new log with `quorate anchor key`")
        })?;
        let Target::Tag(tag) = &place.target else { return Ok(()) };
        let kept = self.registry.keep_as(&place.repository, tag, &manifest, parts).await;
        kept.map_err(|error| failed(error.into()))
    }
}

/// The index of a release that is in a log already.
pub(super) fn index_of(log: &Log, release: &Release) -> Option<u64> {
    log.releases().iter().position(|known| known == release).map(|at| at as u64)
}

/// Adds a release, unless the log has another result of the same build.
fn add_release(log: &mut Log, release: &Release, anchor: &Anchor, agree: Agreement) -> Result<u64, Error> {
    let index = log.releases().len();
    if let Some(other) = log.contradiction(release, agree) {
        return Err(Error::no(format!(
            "the log `{}` has another result of the same build as entry {other} ({})",
            anchor.key(),
            Reason::AnchorContradiction
        ))
        .hint("find out why one build has two results, before the second image is deployed"));
    }
    log.add(release.clone());
    Ok(index as u64)
}
