//! Proves that a log has only grown, and collects the signatures of builders from its new entries.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::stream::{self, StreamExt as _};
use jiff::{SignedDuration, Timestamp};
use quorate_clients::http::service::{ServiceClient, ServiceFailureKind};
use quorate_clients::sigstore::reader::{RekorReader, UnverifiedTreeHead};
use quorate_judge::context::JudgingContext;
use quorate_report::monitor::{LogInconsistency, LogScanOutcome, LogScanReport};
use quorate_system::{clock, files};
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::observed::is_frozen_checkpoint;
use quorate_verify::attestation::{MonitoredLog, TreeHead};
use quorate_verify::monitor::watch::BuilderSignature;
use quorate_verify::monitor::{BuilderWatchList, MonitorState, OpenSignature, TreeProgress};
use quorate_verify::tlog::merkle;
use quorate_verify::tlog::merkle::MerkleFrontier;
use sigstore_merkle::verify_consistency_proof;
use sigstore_types::Sha256Hash;
use url::Url;

use super::log_search::{IndexSearchResult, search_rekor_index};
use super::request::MonitorRequest;

/// How many batches of entries are read concurrently.
const MAX_CONCURRENT_READS: usize = 8;
/// How often a log that seems shrunk or split is read before it is reported. A cache may have served old
/// files.
const MAX_CONSISTENCY_TRIES: usize = 3;
const CONSISTENCY_RETRY_AFTER: Duration = Duration::from_secs(2);
/// An unknown log is read from its start if its key became valid at most this long before the last run.
/// Trusted roots can be published late.
const NEW_LOG_PERIOD: SignedDuration = SignedDuration::from_hours(31 * 24);
/// The number of entries of a Rekor v1 or v2 after which the state is saved.
const SAVE_AFTER_ENTRIES_V1: u64 = 5_000;
const SAVE_AFTER_ENTRIES_V2: u64 = 1 << 16;
/// If a Rekor v1 has more new entries, its index is searched instead. Each response has only ten entries, and the public
/// instance allowed 500 requests a minute.
const MAX_NEW_ENTRIES_V1: u64 = 20_000;

/// One run of `monitor` over one log.
pub(super) struct TransparencyLogScan<'a> {
    pub(super) log: &'a MonitoredLog<'a>,
    pub(super) watch: &'a Arc<BuilderWatchList>,
    pub(super) context: &'a JudgingContext<'a>,
    pub(super) request: &'a MonitorRequest,
    /// When the last run was.
    pub(super) last_run: Timestamp,
    /// When to stop reading the log.
    pub(super) read_until: Instant,
    /// Whether the validity period of the log's key has ended.
    pub(super) is_key_expired: bool,
    /// Whether another log has the same key.
    pub(super) shares_key: bool,
}

/// The leaf hashes of a batch of entries, and the signatures of builders in it.
struct ScannedBatch {
    leaves: Vec<Digest>,
    signatures: Vec<(u64, BuilderSignature)>,
}

/// Whether a log is frozen and read to its end.
fn is_frozen_and_fully_read(log: &MonitoredLog<'_>, state: &MonitorState) -> bool {
    let id = log.id();
    let mut known =
        state.trees.iter().filter(|tree| tree.log == id && log.is_possible_origin(&tree.origin)).peekable();
    let is_read = |tree: &TreeProgress| {
        tree.checkpoint_size_and_root().is_some_and(|(size, _)| size == tree.frontier.size())
    };
    known.peek().is_some() && known.all(|tree| is_frozen_checkpoint(&tree.checkpoint) && is_read(tree))
}

impl TransparencyLogScan<'_> {
    /// Reads each tree of the log that is new or not yet read to its end. `None` if the log is taken for a Rekor v1,
    /// and the policy accepts only a Rekor v2.
    pub(super) async fn scan_all_trees(
        &self,
        service: &ServiceClient,
        state: &mut MonitorState,
    ) -> Result<Option<Vec<LogScanReport>>, Error> {
        let name = self.log.name();
        // A frozen log is switched off later. But its key stays valid, so its answers are still checked.
        let may_be_switched_off = is_frozen_and_fully_read(self.log, state);
        let excuse_failed_read = |error| if may_be_switched_off { Ok(Some(Vec::new())) } else { Err(error) };

        let given_address = self.request.addresses.get(name);
        let address = match given_address.cloned().map_or_else(|| self.address_in_trusted_root(), Ok) {
            Ok(address) => address,
            Err(error) => return excuse_failed_read(error),
        };

        let may_be_tiles_url = given_address.is_some();
        let may_be_v1 = !self.log.is_v2();
        let reader = RekorReader::discover(service, &address, may_be_tiles_url, may_be_v1).await;
        if self.log.requires_v2() && !self.log.is_v2() {
            // The entries count only in a Rekor v2. The log is one if it was read as one before, or responds as one now.
            let is_v2 = |tree: &TreeProgress| {
                let is_v1_tree_id = tree.origin.bytes().all(|b| b.is_ascii_digit());
                tree.log == self.log.id() && !is_v1_tree_id
            };
            let was_v2 = state.trees.iter().any(is_v2);
            if !was_v2 && !reader.as_ref().is_ok_and(RekorReader::is_v2) {
                return Ok(None);
            }
        }
        let reader = match reader {
            Ok(reader) => reader,
            Err(error) => return excuse_failed_read(error),
        };

        let mut tries = 0;
        loop {
            tries += 1;
            let mut logs = Vec::new();
            let mut origins = Vec::new();
            let mut last_checkpoint = String::new();
            let shards = match reader.fetch_tree_heads().await {
                Ok(shards) => shards,
                Err(error) if tries == 1 => return excuse_failed_read(error),
                Err(error) => return Err(error),
            };
            for shard in shards {
                // Witnesses do not cosign the last checkpoint of a frozen log. It is accepted if it has no new entries, or
                // if the key of the log has ended.
                let is_final_head = |head: &TreeHead| {
                    let known = state
                        .find_tree(&self.log.id(), &head.origin)
                        .and_then(TreeProgress::checkpoint_size_and_root);
                    is_frozen_checkpoint(&shard.checkpoint)
                        && (self.is_key_expired || known == Some((head.size, head.root)))
                };
                let head = match self.log.verify_checkpoint_with_known_heads(&shard.checkpoint, is_final_head)
                {
                    Ok(head) => head,
                    // Trees that ended may have had another key.
                    Err(_) if !shard.grows => continue,
                    Err(why) => {
                        let why = format!("the checkpoint of `{name}` cannot be verified: {why}");
                        return Err(Error::undecided(why)
                            .hint("ask the operator of the log; then run the same command again"));
                    }
                };

                origins.push(head.origin.clone());
                last_checkpoint.clone_from(&shard.checkpoint);
                // Skip shards that were already inactive when the log was first read.
                if shard.grows || state.find_tree(&self.log.id(), &head.origin).is_some() {
                    logs.push(self.scan_tree(&reader, &shard, head, state).await?);
                }
            }

            // A log must keep listing its inactive shards.
            let id = self.log.id();
            let vanished_trees = state.trees.iter().filter(|tree| {
                let is_its_own = tree.log == id && self.log.is_possible_origin(&tree.origin);
                is_its_own && !origins.contains(&tree.origin) && (reader.is_v2() || !self.shares_key)
            });
            logs.extend(vanished_trees.map(|tree| LogScanReport {
                log: name.to_owned(),
                origin: Some(tree.origin.clone()),
                from: tree.frontier.size(),
                to: 0,
                checkpoint: last_checkpoint.clone(),
                progress: LogScanOutcome::Broken(LogInconsistency::Shrunk, tree.checkpoint.clone()),
                is_searched: false,
            }));

            let is_broken = logs.iter().any(|log| matches!(log.progress, LogScanOutcome::Broken(..)));
            if !is_broken || tries == MAX_CONSISTENCY_TRIES {
                return Ok(Some(logs));
            }
            tokio::time::sleep(CONSISTENCY_RETRY_AFTER).await;
        }
    }

    fn address_in_trusted_root(&self) -> Result<Url, Error> {
        let name = self.log.name();
        let address = self.log.url();

        address.parse().map_err(|error: url::ParseError| {
            Error::invalid_request(format!("the trusted root has no address for the log: `{address}`"))
                .caused_by(error)
                .hint(format!("set the URL of the log: `--log-url '{name}=URL'`"))
        })
    }

    /// The size and the text of the first checkpoint of the request that the tree does not contain.
    async fn find_contradicting_checkpoint(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        head: &TreeHead,
    ) -> Result<Option<(u64, &str)>, Error> {
        for given in &self.request.checkpoints {
            let Ok(other) = self.log.verify_checkpoint(given) else { continue };
            if other.origin == head.origin && !self.is_consistent(reader, shard, &other, head).await? {
                return Ok(Some((other.size, given)));
            }
        }
        Ok(None)
    }

    /// Checks a tree against earlier checkpoints, then reads or searches its new entries.
    async fn scan_tree(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        head: TreeHead,
        state: &mut MonitorState,
    ) -> Result<LogScanReport, Error> {
        let original_state = state.clone();
        let known_tree = original_state.find_tree(&self.log.id(), &head.origin);
        let began_after_last_run = self.is_new_tree(state);
        let starts_watching = known_tree.is_none() && !began_after_last_run;
        let start = match known_tree {
            Some(tree) => tree.frontier.clone(),
            None if began_after_last_run => MerkleFrontier::default(),
            None => {
                reader.fetch_frontier(shard, self.request.from.unwrap_or(head.size).min(head.size)).await?
            }
        };
        let from = start.size();
        let known_head = known_tree.and_then(TreeProgress::checkpoint_size_and_root);

        let to_report = |to, progress| LogScanReport {
            log: self.log.name().to_owned(),
            origin: Some(head.origin.clone()),
            from: shard.before + from,
            to: shard.before + to,
            checkpoint: shard.checkpoint.clone(),
            progress,
            is_searched: false,
        };
        let report_broken = |size: u64, inconsistency, other_checkpoint: &str| {
            let outcome = LogScanOutcome::Broken(inconsistency, other_checkpoint.to_owned());
            LogScanReport { from: shard.before + size, ..to_report(head.size, outcome) }
        };

        if let (Some(known), Some((size, _))) = (known_tree, known_head)
            && head.size < size
        {
            return Ok(report_broken(size, LogInconsistency::Shrunk, &known.checkpoint));
        }

        if let Some((size, given)) = self.find_contradicting_checkpoint(reader, shard, &head).await? {
            let inconsistency =
                if size > head.size { LogInconsistency::Shrunk } else { LogInconsistency::Split };
            return Ok(report_broken(size, inconsistency, given));
        }

        let report_split_view = |state: &mut MonitorState| {
            state.clone_from(&original_state);
            // Without an earlier checkpoint, a mismatch does not prove a split view.
            let Some(known) = known_tree else {
                return Err(
                    ServiceFailureKind::Malformed.to_error("its entries do not lead to its checkpoint")
                );
            };
            Ok(report_broken(from, LogInconsistency::Split, &known.checkpoint))
        };

        if !reader.is_v2() && head.size - from > MAX_NEW_ENTRIES_V1 {
            let last = known_head.map(|(size, root)| TreeHead { origin: head.origin.clone(), size, root });
            if let Some(earlier_head) = last
                && !self.has_consistency_proof(reader, &earlier_head, &head).await?
            {
                return report_split_view(state);
            }
            self.search_index(reader, shard, &head, shard.before + from, state).await?;
            let outcome = if starts_watching { LogScanOutcome::Begun } else { LogScanOutcome::Searched };
            return Ok(LogScanReport { is_searched: true, ..to_report(head.size, outcome) });
        }

        let mut tree = start;
        loop {
            let to = find_batch_end(reader, tree.size(), known_head.map(|(size, _)| size), head.size);
            let read = async {
                let (grown, found) = self.read_entries(reader, shard, tree.clone(), to, head.size).await?;
                let is_consistent = if to == head.size {
                    grown.root() == head.root
                } else if let Some((_, known_root)) = known_head.filter(|(size, _)| *size == to) {
                    grown.root() == known_root
                } else {
                    self.is_prefix_of_tree(reader, shard, &head, &grown).await?
                };
                Ok::<_, Error>((grown, found, is_consistent))
            };
            let (grown, found, is_consistent) = match read.await {
                Ok(read) => read,
                Err(error) if tree.size() > from => {
                    return Ok(report_partial_read(to_report, &tree, &head, Some(error)));
                }
                Err(error) => return Err(error),
            };
            if !is_consistent {
                return report_split_view(state);
            }

            self.add_open_signatures(state, shard.before, found);
            // Keep the earlier checkpoint until this size is reached: the current tree must contain it.
            let checkpoint = match known_tree.zip(known_head) {
                Some((known, (size, _))) if to < size => &known.checkpoint,
                _ => &shard.checkpoint,
            };
            self.save_position(state, &head, grown.clone(), checkpoint);
            tree = grown;

            if to == head.size {
                let outcome = if starts_watching { LogScanOutcome::Begun } else { LogScanOutcome::Read };
                return Ok(to_report(to, outcome));
            }
            if let Some(file) = &self.request.progress {
                // If the file cannot be written, the end of the run reports it.
                let _ = files::write_file(file, &state.to_bytes());
            }
            if Instant::now() >= self.read_until {
                return Ok(report_partial_read(to_report, &tree, &head, None));
            }
        }
    }

    /// Searches a Rekor v1 from the entry `from` on instead of reading it.
    async fn search_index(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        head: &TreeHead,
        from: u64,
        state: &mut MonitorState,
    ) -> Result<(), Error> {
        let tree = reader.fetch_frontier(shard, head.size).await?;
        if tree.root() != head.root {
            return Err(
                ServiceFailureKind::Malformed.to_error("its last entry does not lead to its checkpoint")
            );
        }

        let IndexSearchResult { signatures, gap } =
            search_rekor_index(reader, shard, self.context.policy, self.watch, from, state).await?;
        self.add_open_signatures(state, 0, signatures);

        // The position stays, because these entries are not checked for every builder.
        if let Some(gap) = gap {
            return Err(gap);
        }
        self.save_position(state, head, tree, &shard.checkpoint);
        Ok(())
    }

    /// Updates the position in a tree.
    fn save_position(
        &self,
        state: &mut MonitorState,
        head: &TreeHead,
        frontier: MerkleFrontier,
        checkpoint: &str,
    ) {
        let log = self.log.id();
        let origin = head.origin.clone();
        state.trees.retain(|old| (&old.log, &old.origin) != (&log, &origin));
        state.trees.push(TreeProgress { log, origin, frontier, checkpoint: checkpoint.to_owned() });
    }

    /// Whether the signed tree begins with the entries of `prefix`.
    async fn is_prefix_of_tree(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        head: &TreeHead,
        prefix: &MerkleFrontier,
    ) -> Result<bool, Error> {
        let Some(last) = prefix.size().checked_sub(1) else { return Ok(true) };
        let inclusion = reader.fetch_entry_with_proof(shard, last, head.size).await?;
        let root = match &inclusion.checkpoint {
            None => head.root,
            Some(checkpoint) => {
                let signed = self.log.verify_checkpoint(checkpoint).ok();
                let signed = signed
                    .filter(|signed| (&signed.origin, signed.size) == (&head.origin, inclusion.tree_size));
                signed
                    .ok_or_else(|| {
                        ServiceFailureKind::Malformed
                            .to_error("the proof of an entry has no checkpoint of the log")
                    })?
                    .root
            }
        };

        let leaf = merkle::hash_leaf(&inclusion.entry);
        let frontier =
            merkle::frontier_before(last, inclusion.tree_size, &inclusion.hashes).map(|mut frontier| {
                frontier.push(leaf);
                frontier
            });
        let is_included =
            merkle::root_from_inclusion_proof(leaf, last, inclusion.tree_size, &inclusion.hashes)
                == Some(root);
        Ok(is_included && frontier.as_ref() == Some(prefix))
    }

    /// Whether the log proves that its tree `to` contains all entries of `from`. Only for a Rekor v1.
    async fn has_consistency_proof(
        &self,
        reader: &RekorReader,
        from: &TreeHead,
        to: &TreeHead,
    ) -> Result<bool, Error> {
        if from.size == 0 || from.size == to.size {
            return Ok(from.size == 0 || from.root == to.root);
        }

        let hashes = reader.fetch_consistency_proof(&to.origin, from.size, to.size).await?;
        let hash = |digest: &Digest| Sha256Hash::new(*digest.as_bytes());
        let hashes: Vec<Sha256Hash> = hashes.iter().map(hash).collect();
        let old = hash(&from.root);
        let new = hash(&to.root);
        Ok(verify_consistency_proof(from.size, to.size, &hashes, &old, &new).is_ok())
    }

    /// Whether an unknown tree was created after the last run, and must be read from its start.
    fn is_new_tree(&self, state: &MonitorState) -> bool {
        let is_known_log = state.trees.iter().any(|tree| tree.log == self.log.id());
        let is_recent = |since: Timestamp| self.last_run.duration_since(since) < NEW_LOG_PERIOD;
        is_known_log || self.request.state.is_some() && self.log.valid_from().is_some_and(is_recent)
    }

    /// Whether the tree `head` is consistent with the tree `other`, which another monitor received.
    async fn is_consistent(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        other: &TreeHead,
        head: &TreeHead,
    ) -> Result<bool, Error> {
        if other.size > head.size {
            return Ok(false);
        }
        if !reader.is_v2() {
            return self.has_consistency_proof(reader, other, head).await;
        }

        let edge = reader.fetch_frontier(shard, other.size).await?;
        Ok(edge.root() == other.root
            && self.read_entries(reader, shard, edge, head.size, head.size).await?.0.root() == head.root)
    }

    /// Reads the entries up to `to` of a tree of `size`. The caller must check that the signed tree contains them.
    async fn read_entries(
        &self,
        reader: &RekorReader,
        shard: &UnverifiedTreeHead,
        mut tree: MerkleFrontier,
        to: u64,
        size: u64,
    ) -> Result<(MerkleFrontier, Vec<(u64, BuilderSignature)>), Error> {
        let from = tree.size();
        let batches = reader.batches_in_tree(from, to, size).map(|batch| {
            let reader = reader.clone();
            let shard = shard.clone();
            let watch = self.watch.clone();
            async move {
                let entries = reader.fetch_entries(&shard, batch).await?;
                let read =
                    tokio::task::spawn_blocking(move || scan_entries(batch.first, &entries, from, &watch));
                read.await.map_err(|_| Error::undecided("interrupted"))
            }
        });

        let mut batches = stream::iter(batches).buffered(MAX_CONCURRENT_READS);
        let mut signatures = Vec::new();
        while let Some(batch) = batches.next().await {
            let ScannedBatch { leaves, signatures: batch_signatures } = batch?;
            for leaf in leaves {
                tree.push(leaf);
            }
            signatures.extend(batch_signatures);
        }
        Ok((tree, signatures))
    }

    /// Adds signatures to the open ones. Skips certificates that no trusted authority issued, and signatures that are
    /// open already: a search also finds entries of later shards, which are then read.
    fn add_open_signatures(
        &self,
        state: &mut MonitorState,
        index_offset: u64,
        found: Vec<(u64, BuilderSignature)>,
    ) {
        let open_in_log = state.open.iter().filter(|open| open.log == self.log.name());
        let known: BTreeSet<_> = open_in_log.map(|open| (open.index, open.signed)).collect();

        for (index, found) in found {
            let index = index_offset + index;
            if known.contains(&(index, found.signed)) {
                continue;
            }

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
                last_search: None,
                image: None,
            });
        }
    }
}

/// The result for a log that was read only in part.
fn report_partial_read(
    to_report: impl Fn(u64, LogScanOutcome) -> LogScanReport,
    tree: &MerkleFrontier,
    head: &TreeHead,
    cause: Option<Error>,
) -> LogScanReport {
    let error = Error::undecided(format!("only {} of {} entries were read", tree.size(), head.size));
    let error = match cause {
        Some(cause) => error.caused_by(cause),
        None => error.caused_by("the time limit for reading logs is over"),
    };
    let error =
        error.hint("run the command again to read the remaining entries, or use a longer `--timeout`");
    to_report(tree.size(), LogScanOutcome::Unread(Box::new(error)))
}

/// The size at which the next batch ends. No batch crosses the known checkpoint, whose root must be compared.
fn find_batch_end(reader: &RekorReader, start: u64, known_size: Option<u64>, head_size: u64) -> u64 {
    let save_interval = if reader.is_v2() { SAVE_AFTER_ENTRIES_V2 } else { SAVE_AFTER_ENTRIES_V1 };
    let full_batch_end = head_size.min(start + save_interval);

    match known_size {
        Some(known_size) if start < known_size => full_batch_end.min(known_size),
        _ => full_batch_end,
    }
}

fn scan_entries(first_index: u64, entries: &[Vec<u8>], from: u64, watch: &BuilderWatchList) -> ScannedBatch {
    let mut leaves = Vec::new();
    let mut signatures = Vec::new();
    for (index, entry) in (first_index..).zip(entries).filter(|(index, _)| *index >= from) {
        leaves.push(merkle::hash_leaf(entry));
        if let Some(signature) = watch.find_builder_signature(entry) {
            signatures.push((index, signature));
        }
    }
    ScannedBatch { leaves, signatures }
}
