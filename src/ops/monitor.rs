//! `monitor`: reads transparency logs, and reports signatures of builders that no release or record accounts
//! for.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt as _};
use jiff::{SignedDuration, Timestamp};
use sigstore_merkle::verify_consistency_proof;
use sigstore_types::Sha256Hash;
use url::Url;

use super::audit_signatures;
use super::context::Context;
use super::log_search::search;
use crate::attestation::observed::is_frozen_checkpoint;
use crate::attestation::{AcceptedSigner, MonitoredLog, NamedTrusts, TreeHead};
use crate::clock;
use crate::error::Error;
use crate::files;
use crate::http::service::{ServiceClient, ServiceFailureKind};
use crate::monitor::state::MAX_OPEN_SIGNATURES;
use crate::monitor::watch::BuilderSignature;
use crate::monitor::{BuilderWatchList, MonitorState, OpenSignature, SignatureRecord, TreeProgress};
use crate::oci::{Digest, Repository};
use crate::policy::Policy;
use crate::policy::builder::Revocation;
use crate::registry::Registry;
use crate::report::monitor::{Broken, Log, Progress, Round};
use crate::sigstore::reader::{Reader, Shown};
use crate::tlog::merkle::{self, MerkleFrontier};

/// How many batches of entries are read concurrently.
const MAX_CONCURRENT_READS: usize = 8;
/// How often a log that seems shrunk or split is read before it is reported. A cache may have served old
/// files.
const MAX_CONSISTENCY_TRIES: usize = 3;
const CONSISTENCY_RETRY_AFTER: Duration = Duration::from_secs(2);
/// An unknown log is read from its start if its key became valid at most this long before the last run.
/// Trusted roots can be published late.
const NEW_LOG_PERIOD: SignedDuration = SignedDuration::from_hours(31 * 24);
/// The time between searches for a signature that was not found. Each search reads all images.
const SEARCH_AGAIN_AFTER: SignedDuration = SignedDuration::from_hours(1);
/// A log that does not respond is an error until this time after the end of its key. Later, it counts as switched off.
const GONE_AFTER: SignedDuration = SignedDuration::from_hours(7 * 24);
/// The number of entries of a Rekor v1 or v2 after which the state is saved.
const SAVE_AFTER_ENTRIES_V1: u64 = 5_000;
const SAVE_AFTER_ENTRIES_V2: u64 = 1 << 16;
/// If a Rekor v1 has more new entries, its index is searched instead. Each response has only ten entries, and the public
/// instance allowed 500 requests a minute.
const MAX_NEW_V1: u64 = 20_000;

/// The inputs of `monitor`.
pub struct Request {
    /// The state of the last run.
    pub state: Option<MonitorState>,
    /// The first entry to read in a log that is not in the state. The default is the end of the log.
    pub from: Option<u64>,
    /// URLs by log name, which override the URLs in the trusted root.
    pub addresses: BTreeMap<String, Url>,
    /// Checkpoints from other monitors. The current trees must be consistent with them.
    pub checkpoints: Vec<String>,
    /// The operators' record of their own signatures.
    pub record: SignatureRecord,
    /// Repositories to search in addition to the repositories of the policy.
    pub places: Vec<Repository>,
    /// How long other builders have to agree with an attached vote.
    pub patience: SignedDuration,
    /// The delay before a second search for a missing signature. Builders attach a vote shortly after logging
    /// it.
    pub settle: Duration,
    /// Whether this is a first run, in which logs without state are expected.
    pub first: bool,
    /// The file to save the state to while logs are read.
    pub progress: Option<PathBuf>,
}

/// Reads the new entries of every log, and accounts for the signatures of builders.
pub async fn run(
    registry: &Registry,
    policy: &Policy,
    trusts: &NamedTrusts,
    also: &[Repository],
    request: &Request,
) -> (MonitorState, Round) {
    let context = &Context::new(registry, policy, trusts, also);
    let (observed, unknown) = context.trusts.monitored_logs();
    let service = ServiceClient::with_client(registry.http());
    let watch = Arc::new(BuilderWatchList::new(context.policy));
    let before = request.state.clone().unwrap_or_default();
    let mut state = before.clone();
    let begun = clock::now();
    let last = request.state.as_ref().map_or(begun, |state| state.time);
    // The remaining time is for reading images.
    let read_until = Instant::now() + registry.time_left() / 4 * 3;
    let recently = last.max(begun - GONE_AFTER);
    let mut logs: Vec<Log> = unknown
        .into_iter()
        .filter(|name| context.trusts.is_log_valid_between(name, recently, begun))
        .map(|name| Log::unread(name, &Error::undecided("the type of its key is not supported")))
        .collect();
    let mut skipped_as_v1 = Vec::new();
    for log in &observed {
        let is_over = log.valid_until().is_some_and(|until| until < begun);
        // Entries after the key's expiry do not count, and earlier entries were already read.
        if log.valid_until().is_some_and(|until| until < last) || is_done(log, &state) {
            continue;
        }
        let shares_key = observed.iter().any(|other| other.id() == log.id() && other.name() != log.name());
        let scan =
            LogScan { log, watch: &watch, context, request, since: last, read_until, is_over, shares_key };
        match scan.run(&service, &mut state).await {
            Ok(Some(read)) => logs.extend(read),
            Ok(None) => skipped_as_v1.push(log.name()),
            // The key of a new log is published before the log starts (rekor-tiles, `SHARDING.md`).
            Err(_) if log.valid_from().is_some_and(|since| since > begun) => {}
            // The log was switched off.
            Err(_) if log.valid_until().is_some_and(|until| begun.duration_since(until) > GONE_AFTER) => {}
            Err(error) => logs.push(Log::unread(log.name(), &error)),
        }
    }
    if logs.is_empty() {
        let error = Error::undecided("the policy accepts only a Rekor v2, and no log responds as one")
            .hint("check the address of the log, or set it with `--log-url NAME=URL`");
        logs.extend(skipped_as_v1.into_iter().map(|name| Log::unread(name, &error)));
    }
    let (accounted, mut trouble) = account(context, request, &mut state.open).await;
    let now = clock::now();
    // The time only advances if every log was read completely and is consistent.
    let ended = |log: &Log| matches!(log.progress, Progress::Read | Progress::Searched | Progress::Begun);
    if request.state.is_none() || logs.iter().all(ended) {
        state.time = begun;
    }
    let mut new = Vec::new();
    if state.open.len() > MAX_OPEN_SIGNATURES {
        // Restore the earlier position, so that the next run reads the dropped signatures again.
        let known: BTreeSet<_> = before.open.iter().map(|open| (open.log.clone(), open.index)).collect();
        let is_known = |open: &OpenSignature| known.contains(&(open.log.clone(), open.index));
        (state.open, new) = state.open.into_iter().partition(is_known);
        new.truncate(MAX_OPEN_SIGNATURES);
        state.trees.clone_from(&before.trees);
        state.searched.clone_from(&before.searched);
        state.time = last;
        trouble.push(
            Error::undecided(format!("more than {MAX_OPEN_SIGNATURES} signatures are not accounted for")).hint(
                "the next run reads the new entries again; `--record` accounts for many signatures at once",
            ),
        );
    }
    let round = Round {
        time: now,
        policy: context.policy.digest(),
        logs,
        open: state
            .open
            .iter()
            .chain(&new)
            .map(|open| (open.status(now, request.patience), open.clone()))
            .collect(),
        operators: context.policy.builders().iter().map(|b| (b.name.clone(), b.operator.clone())).collect(),
        left_out: state.left_out,
        first: request.first,
        accounted,
        trouble,
    };
    (state, round)
}

/// Whether a log is frozen and read to its end.
fn is_done(log: &MonitoredLog<'_>, state: &MonitorState) -> bool {
    let id = log.id();
    let mut known =
        state.trees.iter().filter(|tree| tree.log == id && log.is_possible_origin(&tree.origin)).peekable();
    let is_read = |tree: &TreeProgress| {
        tree.checkpoint_size_and_root().is_some_and(|(size, _)| size == tree.frontier.size())
    };
    known.peek().is_some() && known.all(|tree| is_frozen_checkpoint(&tree.checkpoint) && is_read(tree))
}

/// Removes the signatures that are accounted for from `open`. Returns their number, and the errors of the
/// search.
async fn account(
    context: &Context<'_>,
    request: &Request,
    open: &mut Vec<OpenSignature>,
) -> (usize, Vec<Error>) {
    let before = open.len();
    open.retain(|open| !request.record.contains(open.signed) && !is_revoked(context.policy, open));
    let now = clock::now();
    let due = |open: &OpenSignature| {
        open.looked.is_none_or(|looked| now.duration_since(looked) >= SEARCH_AGAIN_AFTER)
    };
    let mut trouble = audit_signatures::remove_corroborated(context, &request.places, open, &due).await;
    let new = |open: &OpenSignature| open.image.is_none() && open.looked.is_some_and(|looked| looked >= now);
    if trouble.is_empty() && open.iter().any(new) {
        tokio::time::sleep(request.settle).await;
        trouble = audit_signatures::remove_corroborated(context, &request.places, open, &new).await;
        if !trouble.is_empty() {
            // A signature only counts as missing after two complete searches.
            open.iter_mut().filter(|open| new(open)).for_each(|open| open.looked = None);
        }
    }
    (before - open.len(), trouble)
}

/// Whether a revocation prevents the signature from counting. The signing time of a key is unknown here, so a
/// key must be revoked as `compromised`.
fn is_revoked(policy: &Policy, open: &OpenSignature) -> bool {
    let of = policy.builders().iter().filter(|builder| builder.name == open.builder);
    let mut credentials = of.flat_map(|builder| &builder.credentials);
    credentials.any(|known| {
        let revoked = match known.may_sign {
            AcceptedSigner::Key(_) => known.revoked == Revocation::Compromised,
            AcceptedSigner::Certificate(_) => known.revoked.is_revoked_at(open.since),
        };
        revoked && known.may_sign.to_string() == open.signer
    })
}

struct LogScan<'a> {
    log: &'a MonitoredLog<'a>,
    watch: &'a Arc<BuilderWatchList>,
    context: &'a Context<'a>,
    request: &'a Request,
    /// When the last run was.
    since: Timestamp,
    /// When to stop reading the log.
    read_until: Instant,
    /// Whether the validity period of the log's key has ended.
    is_over: bool,
    /// Whether another log has the same key.
    shares_key: bool,
}

/// The leaf hashes of a batch of entries, and the signatures of builders in it.
struct Part {
    leaves: Vec<Digest>,
    found: Vec<(u64, BuilderSignature)>,
}

impl LogScan<'_> {
    /// Reads each tree of the log that is new or not yet read to its end. `None` if the log is taken for a Rekor v1,
    /// and the policy accepts only a Rekor v2.
    async fn run(
        &self,
        service: &ServiceClient,
        state: &mut MonitorState,
    ) -> Result<Option<Vec<Log>>, Error> {
        let name = self.log.name();
        let given = self.request.addresses.get(name);
        let address = match given {
            Some(address) => address.clone(),
            None => self.log.url().parse().map_err(|error: url::ParseError| {
                Error::invalid_request(format!(
                    "the trusted root has no address for the log: `{}`",
                    self.log.url()
                ))
                .caused_by(error)
                .hint(format!("set the URL of the log: `--log-url '{name}=URL'`"))
            })?,
        };
        let reader = Reader::find(service, &address, given.is_some(), !self.log.is_v2()).await;
        if self.log.requires_v2() && !self.log.is_v2() {
            // The entries count only in a Rekor v2. The log is one if it was read as one before, or responds as one now.
            let is_v2 = |tree: &TreeProgress| {
                tree.log == self.log.id() && !tree.origin.bytes().all(|b| b.is_ascii_digit())
            };
            let was_v2 = state.trees.iter().any(is_v2);
            if !was_v2 && !reader.as_ref().is_ok_and(Reader::is_v2) {
                return Ok(None);
            }
        }
        let reader = reader?;
        let mut tries = 0;
        loop {
            tries += 1;
            let (mut logs, mut origins, mut last) = (Vec::new(), Vec::new(), String::new());
            for shown in reader.trees().await? {
                // Witnesses do not cosign the last checkpoint of a frozen log. It is accepted if it has no new entries, or
                // if the key of the log has ended.
                let is_last = |head: &TreeHead| {
                    let known = state
                        .find_tree(&self.log.id(), &head.origin)
                        .and_then(TreeProgress::checkpoint_size_and_root);
                    is_frozen_checkpoint(&shown.checkpoint)
                        && (self.is_over || known == Some((head.size, head.root)))
                };
                let head = match self.log.verify_checkpoint_with_known_heads(&shown.checkpoint, is_last) {
                    Ok(head) => head,
                    // Trees that ended may have had another key.
                    Err(_) if !shown.grows => continue,
                    Err(why) => {
                        let why = format!("the checkpoint of `{name}` cannot be verified: {why}");
                        return Err(Error::undecided(why)
                            .hint("ask the operator of the log; then run the same command again"));
                    }
                };
                origins.push(head.origin.clone());
                last.clone_from(&shown.checkpoint);
                // Skip shards that were already inactive when the log was first read.
                if shown.grows || state.find_tree(&self.log.id(), &head.origin).is_some() {
                    logs.push(self.tree(&reader, &shown, head, state).await?);
                }
            }
            // A log must keep listing its inactive shards.
            let id = self.log.id();
            let known = state.trees.iter().filter(|tree| {
                let is_its_own = tree.log == id && self.log.is_possible_origin(&tree.origin);
                is_its_own && !origins.contains(&tree.origin) && (reader.is_v2() || !self.shares_key)
            });
            logs.extend(known.map(|tree| Log {
                log: name.to_owned(),
                origin: Some(tree.origin.clone()),
                from: tree.frontier.size(),
                to: 0,
                checkpoint: last.clone(),
                progress: Progress::Broken(Broken::Shrunk, tree.checkpoint.clone()),
            }));
            let broken = logs.iter().any(|log| matches!(log.progress, Progress::Broken(..)));
            if !broken || tries == MAX_CONSISTENCY_TRIES {
                return Ok(Some(logs));
            }
            tokio::time::sleep(CONSISTENCY_RETRY_AFTER).await;
        }
    }

    async fn tree(
        &self,
        reader: &Reader,
        shown: &Shown,
        head: TreeHead,
        state: &mut MonitorState,
    ) -> Result<Log, Error> {
        let untouched = state.clone();
        let before = untouched.find_tree(&self.log.id(), &head.origin);
        let is_new = self.is_new(state);
        let start = match before {
            Some(tree) => tree.frontier.clone(),
            None if is_new => MerkleFrontier::default(),
            None => reader.edge(shown, self.request.from.unwrap_or(head.size).min(head.size)).await?,
        };
        let (from, last) = (start.size(), before.and_then(TreeProgress::checkpoint_size_and_root));
        let log = |to, progress| Log {
            log: self.log.name().to_owned(),
            origin: Some(head.origin.clone()),
            from: shown.before + from,
            to: shown.before + to,
            checkpoint: shown.checkpoint.clone(),
            progress,
        };
        let broken = |broken, before: &str| log(head.size, Progress::Broken(broken, before.to_owned()));
        if let (Some(before), Some((size, _))) = (before, last)
            && head.size < size
        {
            return Ok(Log { from: shown.before + size, ..broken(Broken::Shrunk, &before.checkpoint) });
        }
        for given in &self.request.checkpoints {
            let Ok(other) = self.log.verify_checkpoint(given) else { continue };
            if other.origin == head.origin && !self.is_consistent(reader, shown, &other, &head).await? {
                let how = if other.size > head.size { Broken::Shrunk } else { Broken::Split };
                return Ok(Log { from: shown.before + other.size, ..broken(how, given) });
            }
        }
        let split = |state: &mut MonitorState| {
            state.clone_from(&untouched);
            match before {
                Some(before) => Ok(broken(Broken::Split, &before.checkpoint)),
                // Without an earlier checkpoint, a mismatch does not prove a split view.
                None => {
                    Err(ServiceFailureKind::Malformed.to_error("its entries do not lead to its checkpoint"))
                }
            }
        };
        if !reader.is_v2() && head.size - from > MAX_NEW_V1 {
            let last = last.map(|(size, root)| TreeHead { origin: head.origin.clone(), size, root });
            if let Some(earlier_head) = last
                && !self.grew(reader, &earlier_head, &head).await?
            {
                return split(state);
            }
            self.search(reader, shown, &head, shown.before + from, state).await?;
            return Ok(log(head.size, if before.is_some() { Progress::Searched } else { Progress::Begun }));
        }
        let mut tree = start;
        loop {
            let stretch = if reader.is_v2() { SAVE_AFTER_ENTRIES_V2 } else { SAVE_AFTER_ENTRIES_V1 };
            let next = last.map(|(size, _)| size).filter(|size| tree.size() < *size).unwrap_or(head.size);
            let to = next.min(head.size).min(tree.size() + stretch);
            let read = async {
                let (grown, found) = self.read(reader, shown, tree.clone(), to, head.size).await?;
                let is_right = match last {
                    _ if to == head.size => grown.root() == head.root,
                    Some((size, root)) if size == to => grown.root() == root,
                    _ => self.is_part(reader, shown, &head, &grown).await?,
                };
                Ok::<_, Error>((grown, found, is_right))
            };
            let (grown, found, is_right) = match read.await {
                Ok(read) => read,
                Err(error) if tree.size() > from => return Ok(read_in_part(log, &tree, &head, Some(error))),
                Err(error) => return Err(error),
            };
            if !is_right {
                return split(state);
            }
            self.keep(state, shown.before, found);
            // Keep the earlier checkpoint until this size is reached: the current tree must contain it.
            let checkpoint = match before.zip(last) {
                Some((before, (size, _))) if to < size => &before.checkpoint,
                _ => &shown.checkpoint,
            };
            self.read_to(state, &head, grown.clone(), checkpoint);
            tree = grown;
            if to == head.size {
                return Ok(log(
                    to,
                    if before.is_some() || is_new { Progress::Read } else { Progress::Begun },
                ));
            }
            if let Some(file) = &self.request.progress {
                // If the file cannot be written, the end of the run reports it.
                let _ = files::write(file, &state.to_bytes());
            }
            if Instant::now() >= self.read_until {
                return Ok(read_in_part(log, &tree, &head, None));
            }
        }
    }

    /// Searches a Rekor v1 from the entry `from` on instead of reading it.
    async fn search(
        &self,
        reader: &Reader,
        shown: &Shown,
        head: &TreeHead,
        from: u64,
        state: &mut MonitorState,
    ) -> Result<(), Error> {
        let tree = reader.edge(shown, head.size).await?;
        if tree.root() != head.root {
            return Err(
                ServiceFailureKind::Malformed.to_error("its last entry does not lead to its checkpoint")
            );
        }
        let mut found = search(reader, shown, self.context.policy, self.watch, from, state).await?;
        found.retain(|(index, _)| {
            !state.open.iter().any(|open| open.index == *index && open.log == self.log.name())
        });
        self.keep(state, 0, found);
        self.read_to(state, head, tree, &shown.checkpoint);
        Ok(())
    }

    /// Updates the position in a tree.
    fn read_to(&self, state: &mut MonitorState, head: &TreeHead, frontier: MerkleFrontier, checkpoint: &str) {
        let (log, origin) = (self.log.id(), head.origin.clone());
        state.trees.retain(|old| (&old.log, &old.origin) != (&log, &origin));
        state.trees.push(TreeProgress { log, origin, frontier, checkpoint: checkpoint.to_owned() });
    }

    /// Whether the signed tree begins with the entries of `part`.
    async fn is_part(
        &self,
        reader: &Reader,
        shown: &Shown,
        head: &TreeHead,
        part: &MerkleFrontier,
    ) -> Result<bool, Error> {
        let Some(last) = part.size().checked_sub(1) else { return Ok(true) };
        let found = reader.included(shown, last, head.size).await?;
        let root = match &found.checkpoint {
            None => head.root,
            Some(checkpoint) => {
                let signed = self.log.verify_checkpoint(checkpoint).ok();
                let signed =
                    signed.filter(|signed| (&signed.origin, signed.size) == (&head.origin, found.size));
                signed
                    .ok_or_else(|| {
                        ServiceFailureKind::Malformed
                            .to_error("the proof of an entry has no checkpoint of the log")
                    })?
                    .root
            }
        };
        let leaf = merkle::hash_leaf(&found.entry);
        let edge = merkle::frontier_before(last, found.size, &found.hashes).map(|mut edge| {
            edge.push(leaf);
            edge
        });
        let is_there = merkle::root_from_inclusion_proof(leaf, last, found.size, &found.hashes) == Some(root);
        Ok(is_there && edge.as_ref() == Some(part))
    }

    /// Whether the log proves that its tree `to` contains all entries of `from`. Only for a Rekor v1.
    async fn grew(&self, reader: &Reader, from: &TreeHead, to: &TreeHead) -> Result<bool, Error> {
        if from.size == 0 || from.size == to.size {
            return Ok(from.size == 0 || from.root == to.root);
        }
        let hashes = reader.growth(&to.origin, from.size, to.size).await?;
        let hash = |digest: &Digest| Sha256Hash::new(*digest.as_bytes());
        let hashes: Vec<Sha256Hash> = hashes.iter().map(hash).collect();
        let (old, new) = (hash(&from.root), hash(&to.root));
        Ok(verify_consistency_proof(from.size, to.size, &hashes, &old, &new).is_ok())
    }

    /// Whether an unknown tree was created after the last run, and must be read from its start.
    fn is_new(&self, state: &MonitorState) -> bool {
        let grew = state.trees.iter().any(|tree| tree.log == self.log.id());
        let is_recent = |since: Timestamp| self.since.duration_since(since) < NEW_LOG_PERIOD;
        grew || self.request.state.is_some() && self.log.valid_from().is_some_and(is_recent)
    }

    /// Whether the tree `head` is consistent with the tree `other`, which another monitor received.
    async fn is_consistent(
        &self,
        reader: &Reader,
        shown: &Shown,
        other: &TreeHead,
        head: &TreeHead,
    ) -> Result<bool, Error> {
        if other.size > head.size {
            return Ok(false);
        }
        if !reader.is_v2() {
            return self.grew(reader, other, head).await;
        }
        let edge = reader.edge(shown, other.size).await?;
        Ok(edge.root() == other.root
            && self.read(reader, shown, edge, head.size, head.size).await?.0.root() == head.root)
    }

    /// Reads the entries up to `to` of a tree of `size`. The caller must check that the signed tree contains them.
    async fn read(
        &self,
        reader: &Reader,
        shown: &Shown,
        mut tree: MerkleFrontier,
        to: u64,
        size: u64,
    ) -> Result<(MerkleFrontier, Vec<(u64, BuilderSignature)>), Error> {
        let from = tree.size();
        let parts = reader.parts_of(from, to, size).map(|part| {
            let (reader, shown, watch) = (reader.clone(), shown.clone(), self.watch.clone());
            async move {
                let entries = reader.entries(&shown, part).await?;
                let read =
                    tokio::task::spawn_blocking(move || scan_entries(part.first, &entries, from, &watch));
                read.await.map_err(|_| Error::undecided("interrupted"))
            }
        });
        let mut parts = stream::iter(parts).buffered(MAX_CONCURRENT_READS);
        let mut all = Vec::new();
        while let Some(part) = parts.next().await {
            let Part { leaves, found } = part?;
            for leaf in leaves {
                tree.push(leaf);
            }
            all.extend(found);
        }
        Ok((tree, all))
    }

    /// Adds signatures to the open ones. Skips certificates that no trusted authority issued.
    fn keep(&self, state: &mut MonitorState, before: u64, found: Vec<(u64, BuilderSignature)>) {
        for (index, found) in found {
            let index = before + index;
            let since = match &found.certificate {
                None => clock::now(),
                Some(certificate) => match self.context.trusts.verify_certificate_start(certificate) {
                    Some(since) => since,
                    None => continue,
                },
            };
            state.open.push(OpenSignature {
                log: self.log.name().to_owned(),
                index,
                builder: found.who.builder,
                signer: found.who.signer,
                signed: found.signed,
                since,
                looked: None,
                image: None,
            });
        }
    }
}

/// The result for a log that was read only in part.
fn read_in_part(
    log: impl Fn(u64, Progress) -> Log,
    tree: &MerkleFrontier,
    head: &TreeHead,
    cause: Option<Error>,
) -> Log {
    let error = Error::undecided(format!("only {} of {} entries were read", tree.size(), head.size));
    let error = match cause {
        Some(cause) => error.caused_by(cause),
        None => error.caused_by("the time limit for reading logs is over"),
    };
    let error =
        error.hint("run the command again to read the remaining entries, or use a longer `--timeout`");
    log(tree.size(), Progress::Unread(Box::new(error)))
}

fn scan_entries(first: u64, entries: &[Vec<u8>], from: u64, watch: &BuilderWatchList) -> Part {
    let (mut leaves, mut found) = (Vec::new(), Vec::new());
    for (index, entry) in (first..).zip(entries).filter(|(index, _)| *index >= from) {
        leaves.push(merkle::hash_leaf(entry));
        found.extend(watch.find_builder_signature(entry).map(|found| (index, found)));
    }
    Part { leaves, found }
}
