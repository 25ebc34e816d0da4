//! Reads the entries of a log: from the tiles of a Rekor v2 (C2SP `tlog-tiles`), or from the API of a Rekor
//! v1.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::error::Error;
use quorate_types::oci::Digest;
use quorate_verify::attestation::{PublicKey, SubjectAlternativeName};
use quorate_verify::tlog::merkle::MerkleFrontier;
use quorate_verify::tlog::tiles::Tile;
use quorate_verify::tlog::{merkle, tiles};
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use sigstore_types::{Checkpoint, Sha256Hash};
use tokio::sync::Mutex;
use url::Url;

use crate::http::service::{
    RequestBody, ServiceClient, ServiceFailureKind, join_url, unexpected_response_error,
};

/// The path of the read API of a Rekor v2 (rekor-tiles, `rekor_service.proto`).
const V2_API_PATH: &str = "api/v2";
/// The size limit of a checkpoint, log information or a consistency proof, in bytes.
const MAX_CHECKPOINT_BYTES: usize = 1 << 20;
/// The size limit of a tile: 256 entries of 64 KiB, with their lengths.
const MAX_TILE_BYTES: usize = 256 * ((1 << 16) + 1);
/// The maximum number of entries in one response of a Rekor v1.
const V1_BATCH_SIZE: u64 = 10;
/// The size limits of a response with several entries and with one entry. A log may store complete attestations.
const MAX_BATCH_BYTES: usize = 2 << 20;
const MAX_ENTRY_BYTES: usize = 16 << 20;
/// The size limit of a search result. It allows for 400,000 entries.
const MAX_SEARCH_RESULT_BYTES: usize = 32 << 20;

/// A client that reads one log.
#[derive(Clone)]
pub struct RekorReader {
    service: ServiceClient,
    base: Url,
    is_v2: bool,
    /// Locked while a large entry is in memory, so that there is only one.
    large_entry_lock: Arc<Mutex<()>>,
}

/// An entry with its inclusion proof in a tree of `size`.
pub struct EntryWithProof {
    pub entry: Vec<u8>,
    pub tree_size: u64,
    pub hashes: Vec<Digest>,
    /// The checkpoint of that tree, if it is not the requested one.
    pub checkpoint: Option<String>,
}

/// The unverified state of one tree of a log.
#[derive(Debug, Clone)]
pub struct UnverifiedTreeHead {
    /// The latest checkpoint, not yet verified.
    pub checkpoint: String,
    /// The number of entries in earlier trees, which is the offset of this tree's log indexes.
    pub before: u64,
    /// Whether the tree is the active shard of the log.
    pub grows: bool,
}

/// A batch of entries that one request reads.
#[derive(Debug, Clone, Copy)]
pub struct EntryBatch {
    /// The index of the first entry in its tree.
    pub first: u64,
    tile: Option<Tile>,
    count: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a log information object")]
struct RawLogInfo {
    signed_tree_head: String,
    /// A log that has only had one shard returns `null`.
    inactive_shards: Option<Vec<RawInactiveShard>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a log shard object")]
struct RawInactiveShard {
    signed_tree_head: String,
    tree_size: u64,
}

/// An entry as a Rekor v1 returns it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a log entry object")]
struct RawRekorEntry {
    body: String,
    log_index: u64,
    #[serde(default)]
    verification: Option<RawEntryVerification>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "a verification object")]
struct RawEntryVerification {
    inclusion_proof: Option<RawInclusionProof>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an inclusion proof object")]
struct RawInclusionProof {
    tree_size: u64,
    hashes: Vec<String>,
    checkpoint: String,
}

impl RawRekorEntry {
    /// The bytes whose hash is the leaf in the tree.
    fn decode_body(&self) -> Option<Vec<u8>> {
        STANDARD.decode(&self.body).ok()
    }
}

/// Parses hexadecimal hashes.
fn parse_hex_hashes(hashes: &[String]) -> Option<Vec<Digest>> {
    let read = |hash: &String| Some(Digest::from_bytes(*Sha256Hash::from_hex(hash).ok()?.as_bytes()));
    hashes.iter().map(read).collect()
}

impl RekorReader {
    /// Creates a reader for a log's base URL from the trusted root.
    ///
    /// # Errors
    /// When the URL of the API cannot be built.
    pub fn from_log_url(service: &ServiceClient, address: &Url, is_v2: bool) -> Result<Self, Error> {
        let base = if is_v2 { join_url(address, V2_API_PATH)? } else { address.clone() };
        Ok(Self::from_api_url(service, &base, is_v2))
    }

    /// Creates a reader for the tiles or the API below `base`.
    pub fn from_api_url(service: &ServiceClient, base: &Url, is_v2: bool) -> Self {
        Self { service: service.clone(), base: base.clone(), is_v2, large_entry_lock: Arc::default() }
    }

    /// Finds the log at a URL: the URL of its API or, with `may_be_tiles_url`, of its tiles. Tries a Rekor v2 first, because the key
    /// of a log does not show its version.
    ///
    /// # Errors
    /// When there is no log at this URL, or it does not respond.
    pub async fn discover(
        service: &ServiceClient,
        address: &Url,
        may_be_tiles_url: bool,
        may_be_v1: bool,
    ) -> Result<Self, Error> {
        let mut bases = Vec::new();
        if may_be_tiles_url {
            bases.push(address.clone());
        }
        bases.push(join_url(address, V2_API_PATH)?);

        let mut refusal = None;
        for base in bases {
            let url = join_url(&base, "checkpoint")?;
            let response = service.fetch(&url, MAX_CHECKPOINT_BYTES).await?;
            let text = std::str::from_utf8(&response.bytes).unwrap_or_default();
            if response.status == StatusCode::OK.as_u16() && Checkpoint::from_text(text).is_ok() {
                return Ok(Self::from_api_url(service, &base, true));
            }
            refusal = Some(unexpected_response_error(&url, response.status, &response.bytes));
        }

        match refusal {
            Some(refusal) if !may_be_v1 => {
                Err(refusal.hint("set the URL of the log's `checkpoint` and tiles: `--log-url NAME=URL`"))
            }
            _ => Ok(Self::from_api_url(service, address, false)),
        }
    }

    /// Whether the log is a Rekor v2.
    pub fn is_v2(&self) -> bool {
        self.is_v2
    }

    /// The trees of the log. The active tree is last.
    ///
    /// # Errors
    /// When the log returns no valid response.
    pub async fn fetch_tree_heads(&self) -> Result<Vec<UnverifiedTreeHead>, Error> {
        if self.is_v2 {
            let checkpoint = self.get("checkpoint", MAX_CHECKPOINT_BYTES).await?;
            let checkpoint = String::from_utf8(checkpoint)
                .map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;
            return Ok(vec![UnverifiedTreeHead { checkpoint, before: 0, grows: true }]);
        }

        let log: RawLogInfo = serde_json::from_slice(&self.get("api/v1/log", MAX_CHECKPOINT_BYTES).await?)
            .map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;

        let mut before = 0_u64;
        let mut trees = Vec::new();
        for shard in log.inactive_shards.unwrap_or_default() {
            trees.push(UnverifiedTreeHead { checkpoint: shard.signed_tree_head, before, grows: false });
            before = before.saturating_add(shard.tree_size);
        }
        trees.push(UnverifiedTreeHead { checkpoint: log.signed_tree_head, before, grows: true });

        Ok(trees)
    }

    /// The frontier of a tree at `size` entries. The caller must verify it against a signed root.
    ///
    /// # Errors
    /// When the log returns no valid response.
    pub async fn fetch_frontier(
        &self,
        tree_head: &UnverifiedTreeHead,
        size: u64,
    ) -> Result<MerkleFrontier, Error> {
        let too_few_hashes = || {
            ServiceFailureKind::Malformed
                .to_error("the log returned too few hashes to prove its earlier state")
        };

        if self.is_v2 {
            let current_size =
                Checkpoint::from_text(&tree_head.checkpoint).map_or(size, |signed| signed.tree_size());
            let mut edge = Vec::new();
            for tile in tiles::list_frontier_tiles(size) {
                edge.push(self.fetch_tile(tile.for_tree_size(current_size.max(size))).await?);
            }
            return tiles::frontier_from_tiles(size, &edge).ok_or_else(too_few_hashes);
        }

        let Some(last) = size.checked_sub(1) else { return Ok(MerkleFrontier::default()) };
        let found = self.fetch_entry_with_proof(tree_head, last, size).await?;
        let mut edge =
            merkle::frontier_before(last, found.tree_size, &found.hashes).ok_or_else(too_few_hashes)?;
        edge.push(merkle::hash_leaf(&found.entry));
        Ok(edge)
    }

    /// The batches for the entries `from..to` of a tree of size `to`.
    pub fn batches(&self, from: u64, to: u64) -> Box<dyn Iterator<Item = EntryBatch> + Send> {
        self.batches_in_tree(from, to, to)
    }

    /// Like [`Self::batches`], for a tree of `size`. A log serves a partial tile only at its current width.
    pub fn batches_in_tree(
        &self,
        from: u64,
        to: u64,
        size: u64,
    ) -> Box<dyn Iterator<Item = EntryBatch> + Send> {
        if self.is_v2 {
            let batch = move |tile: Tile| EntryBatch {
                first: tile.first_entry_index(),
                tile: Some(tile.for_tree_size(size)),
                count: tile.width(),
            };
            return Box::new(tiles::list_entry_tiles(from, to).map(batch));
        }

        let starts = (0..to.saturating_sub(from).div_ceil(V1_BATCH_SIZE))
            .map(move |batch| from + batch * V1_BATCH_SIZE);
        Box::new(starts.map(move |first| EntryBatch {
            first,
            tile: None,
            count: V1_BATCH_SIZE.min(to - first),
        }))
    }

    /// The entries of a part, in their order.
    ///
    /// # Errors
    /// When the log does not return all entries.
    pub async fn fetch_entries(
        &self,
        tree_head: &UnverifiedTreeHead,
        batch: EntryBatch,
    ) -> Result<Vec<Vec<u8>>, Error> {
        let incomplete =
            || ServiceFailureKind::Malformed.to_error("the log returned fewer entries than it has");

        if let Some(tile) = batch.tile {
            let bytes = self.fetch_tile(tile).await?;
            let entries = tiles::split_tile_entries(&bytes, batch.count).ok_or_else(incomplete)?;
            return Ok(entries.into_iter().map(<[u8]>::to_vec).collect());
        }

        let found = self.fetch_entry_range(tree_head, batch.first, batch.count).await?;
        let entries: Option<Vec<_>> = found.iter().map(RawRekorEntry::decode_body).collect();
        entries.filter(|all| all.len() as u64 == batch.count).ok_or_else(incomplete)
    }

    /// An entry with its inclusion proof. A Rekor v1 always uses its newest tree.
    ///
    /// # Errors
    /// When the log does not return them.
    pub async fn fetch_entry_with_proof(
        &self,
        tree_head: &UnverifiedTreeHead,
        index: u64,
        size: u64,
    ) -> Result<EntryWithProof, Error> {
        let incomplete =
            || ServiceFailureKind::Malformed.to_error("the log returned no complete proof for an entry");

        if !self.is_v2 {
            let found = self.fetch_entry_range(tree_head, index, 1).await?;
            let found = found.first().ok_or_else(incomplete)?;
            let proof = found
                .verification
                .as_ref()
                .and_then(|of| of.inclusion_proof.as_ref())
                .ok_or_else(incomplete)?;
            return Ok(EntryWithProof {
                entry: found.decode_body().ok_or_else(incomplete)?,
                tree_size: proof.tree_size,
                hashes: parse_hex_hashes(&proof.hashes).ok_or_else(incomplete)?,
                checkpoint: Some(proof.checkpoint.clone()),
            });
        }

        let tile = tiles::list_entry_tiles(index, size).next().ok_or_else(incomplete)?;
        let bytes = self.fetch_tile(tile).await?;
        let entries = tiles::split_tile_entries(&bytes, tile.width()).ok_or_else(incomplete)?;
        let entry = usize::try_from(index - tile.first_entry_index())
            .ok()
            .and_then(|at| entries.get(at))
            .ok_or_else(incomplete)?;

        let mut proof_tiles = Vec::new();
        for tile in tiles::list_inclusion_proof_tiles(index, size) {
            proof_tiles.push((tile, self.fetch_tile(tile).await?));
        }
        let hashes = tiles::inclusion_proof_from_tiles(index, size, &proof_tiles).ok_or_else(incomplete)?;

        Ok(EntryWithProof { entry: entry.to_vec(), tree_size: size, hashes, checkpoint: None })
    }

    /// The consistency proof of a Rekor v1 between the sizes `from` and `to` of a tree.
    ///
    /// # Errors
    /// When the log does not return it.
    pub async fn fetch_consistency_proof(
        &self,
        tree_id: &str,
        from: u64,
        to: u64,
    ) -> Result<Vec<Digest>, Error> {
        #[derive(Deserialize)]
        struct RawConsistencyProof {
            hashes: Vec<String>,
        }

        let mut url = join_url(&self.base, "api/v1/log/proof")?;
        url.query_pairs_mut()
            .append_pair("firstSize", &from.to_string())
            .append_pair("lastSize", &to.to_string())
            .append_pair("treeID", tree_id);

        let response = self.service.fetch(&url, MAX_CHECKPOINT_BYTES).await?;
        let read = serde_json::from_slice::<RawConsistencyProof>(&response.bytes)
            .ok()
            .and_then(|of| parse_hex_hashes(&of.hashes));
        read.ok_or_else(|| unexpected_response_error(&url, response.status, &response.bytes))
    }

    /// The IDs of the entries with this key, from the index of a Rekor v1. The list may be incomplete, and may have
    /// entries of other signers.
    ///
    /// # Errors
    /// When the log cannot be searched.
    pub async fn search_by_key(&self, key: &PublicKey) -> Result<Vec<String>, Error> {
        // Rekor indexes a key by the hash of its PEM text, and returns the matches of both fields. Only `hash` finds `dsse`
        // and `intoto` entries, whose hash has the prefix `sha256:`. Only `publicKey` finds `hashedrekord` entries.
        let pem = key.to_pem();
        let query = json!({
            "hash": Digest::of(pem.as_bytes()).to_string(),
            "publicKey": { "format": "x509", "content": STANDARD.encode(&pem) },
        });
        self.search_index(&query).await
    }

    /// The IDs of the entries whose certificate has this name. The list may be incomplete.
    ///
    /// # Errors
    /// When the log cannot be searched.
    pub async fn search_by_name(&self, name: &SubjectAlternativeName) -> Result<Vec<String>, Error> {
        match name {
            SubjectAlternativeName::Email(mail) => self.search_index(&json!({ "email": mail })).await,
            SubjectAlternativeName::Uri(uri) => self.search_index(&json!({ "subject": uri })).await,
        }
    }

    async fn search_index(&self, query: &Value) -> Result<Vec<String>, Error> {
        let url = join_url(&self.base, "api/v1/index/retrieve")?;
        let Some(response) = self.post(MAX_SEARCH_RESULT_BYTES, &url, query).await? else {
            return Err(ServiceFailureKind::TooLarge
                .to_error(format!("the index of {} lists too many entries", self.base)));
        };
        let found = serde_json::from_slice::<Vec<String>>(&response)
            .map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;

        // The ID of the tree may be in front of the hash.
        let is_id = |id: &String| matches!(id.len(), 64 | 80) && id.bytes().all(|b| b.is_ascii_hexdigit());
        if found.iter().all(is_id) {
            Ok(found)
        } else {
            Err(ServiceFailureKind::Malformed
                .to_error(format!("the index of {} contains invalid entry IDs", self.base)))
        }
    }

    /// Entries by their IDs, each with its index in the log.
    ///
    /// # Errors
    /// When the log does not return all of them.
    pub async fn fetch_entries_by_id(&self, ids: &[String]) -> Result<Vec<(u64, Vec<u8>)>, Error> {
        let found = self.retrieve_entries(ids, "entryUUIDs").await?;
        let entries: Option<Vec<_>> =
            found.iter().map(|entry| Some((entry.log_index, entry.decode_body()?))).collect();
        entries.filter(|entries| entries.len() == ids.len()).ok_or_else(|| {
            ServiceFailureKind::Malformed.to_error("the log lacks entries that its index lists")
        })
    }

    /// Fetches a tile. If a partial tile no longer exists, fetches the full tile.
    async fn fetch_tile(&self, tile: Tile) -> Result<Vec<u8>, Error> {
        let url = join_url(&self.base, &tile.path())?;
        let response = self.service.fetch(&url, MAX_TILE_BYTES).await?;
        match response.status {
            200 => Ok(response.bytes),
            404 if !tile.is_full() => Box::pin(self.fetch_tile(tile.to_full_tile())).await,
            status => Err(unexpected_response_error(&url, status, &response.bytes)),
        }
    }

    /// Entries of a Rekor v1, in their order.
    async fn fetch_entry_range(
        &self,
        tree_head: &UnverifiedTreeHead,
        first: u64,
        count: u64,
    ) -> Result<Vec<RawRekorEntry>, Error> {
        let first = tree_head.before.saturating_add(first);
        let wanted: Vec<u64> = (first..first.saturating_add(count)).collect();
        let mut entries = self.retrieve_entries(&wanted, "logIndexes").await?;

        entries.retain(|entry| wanted.contains(&entry.log_index));
        entries.sort_by_key(|entry| entry.log_index);
        entries.dedup_by_key(|entry| entry.log_index);
        Ok(entries)
    }

    /// Up to ten entries of a Rekor v1 by their indexes or IDs. Large entries are read one at a time.
    async fn retrieve_entries<T: serde::Serialize>(
        &self,
        wanted: &[T],
        query_field: &str,
    ) -> Result<Vec<RawRekorEntry>, Error> {
        let url = join_url(&self.base, "api/v1/log/entries/retrieve")?;
        if let Some(response) = self.post(MAX_BATCH_BYTES, &url, &json!({ query_field: wanted })).await? {
            return parse_v1_entries(&response);
        }

        let _lock = self.large_entry_lock.lock().await;
        let mut entries = Vec::new();
        for one in wanted {
            let response = self.post(MAX_ENTRY_BYTES, &url, &json!({ query_field: [one] })).await?;
            let response = response.ok_or_else(|| {
                ServiceFailureKind::TooLarge
                    .to_error(format!("an entry of {} has more than {MAX_ENTRY_BYTES} bytes", self.base))
            })?;
            entries.extend(parse_v1_entries(&response)?);
        }

        Ok(entries)
    }

    async fn post(&self, limit: usize, url: &Url, query: &Value) -> Result<Option<Vec<u8>>, Error> {
        let bytes = query.to_string().into_bytes();
        let body = RequestBody { content_type: "application/json", accept: "application/json", bytes };

        match self.service.post_up_to(limit, url, &body).await? {
            Some(response) if response.status != StatusCode::OK.as_u16() => {
                Err(unexpected_response_error(url, response.status, &response.bytes))
            }
            response => Ok(response.map(|response| response.bytes)),
        }
    }

    async fn get(&self, path: &str, limit: usize) -> Result<Vec<u8>, Error> {
        let url = join_url(&self.base, path)?;
        let response = self.service.fetch(&url, limit).await?;
        if response.status == StatusCode::OK.as_u16() {
            Ok(response.bytes)
        } else {
            Err(unexpected_response_error(&url, response.status, &response.bytes))
        }
    }
}

/// Parses a response of a Rekor v1, which has an object with the ID as key for each entry.
fn parse_v1_entries(response: &[u8]) -> Result<Vec<RawRekorEntry>, Error> {
    let found: Vec<BTreeMap<String, RawRekorEntry>> =
        serde_json::from_slice(response).map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;
    Ok(found.into_iter().flat_map(BTreeMap::into_values).collect())
}
