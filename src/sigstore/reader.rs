//! Reads the entries of a log: from the tiles of a Rekor v2 (C2SP `tlog-tiles`), or from the API of a Rekor
//! v1.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use reqwest::StatusCode;
use serde::Deserialize;
use serde_json::{Value, json};
use sigstore_types::{Checkpoint, Sha256Hash};
use tokio::sync::Mutex;
use url::Url;

use crate::attestation::{PublicKey, SubjectAlternativeName};
use crate::error::Error;
use crate::http::service::{
    RequestBody, ServiceClient, ServiceFailureKind, join_url, unexpected_response_error,
};
use crate::oci::Digest;
use crate::tlog::merkle::{self, MerkleFrontier};
use crate::tlog::tiles::{self, Tile};

/// The path of the read API of a Rekor v2 (rekor-tiles, `rekor_service.proto`).
const API: &str = "api/v2";
/// The size limit of a checkpoint, log information or a consistency proof, in bytes.
const MAX_HEAD: usize = 1 << 20;
/// The size limit of a tile: 256 entries of 64 KiB, with their lengths.
const MAX_TILE: usize = 256 * ((1 << 16) + 1);
/// The maximum number of entries in one response of a Rekor v1.
const V1_BATCH_SIZE: u64 = 10;
/// The size limits of a response with several entries and with one entry. A log may store complete attestations.
const MAX_PART: usize = 2 << 20;
const MAX_ENTRY: usize = 16 << 20;
/// The size limit of a search result. It allows for 400,000 entries.
const MAX_SEARCH_RESULT: usize = 32 << 20;

/// A client that reads one log.
#[derive(Clone)]
pub struct Reader {
    service: ServiceClient,
    base: Url,
    is_v2: bool,
    /// Locked while a large entry is in memory, so that there is only one.
    large: Arc<Mutex<()>>,
}

/// An entry with its inclusion proof in a tree of `size`.
pub(crate) struct Included {
    pub(crate) entry: Vec<u8>,
    pub(crate) size: u64,
    pub(crate) hashes: Vec<Digest>,
    /// The checkpoint of that tree, if it is not the requested one.
    pub(crate) checkpoint: Option<String>,
}

/// The unverified state of one tree of a log.
#[derive(Debug, Clone)]
pub struct Shown {
    /// The latest checkpoint, not yet verified.
    pub checkpoint: String,
    /// The number of entries in earlier trees, which is the offset of this tree's log indexes.
    pub before: u64,
    /// Whether the tree is the active shard of the log.
    pub grows: bool,
}

/// A batch of entries that one request reads.
#[derive(Debug, Clone, Copy)]
pub struct Part {
    /// The index of the first entry in its tree.
    pub first: u64,
    tile: Option<Tile>,
    count: u64,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct V1 {
    signed_tree_head: String,
    #[serde(default)]
    inactive_shards: Vec<Shard>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Shard {
    signed_tree_head: String,
    tree_size: u64,
}

/// An entry as a Rekor v1 returns it.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Entry {
    body: String,
    log_index: u64,
    #[serde(default)]
    verification: Option<Verification>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Verification {
    inclusion_proof: Option<Proof>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Proof {
    tree_size: u64,
    hashes: Vec<String>,
    checkpoint: String,
}

impl Entry {
    /// The bytes whose hash is the leaf in the tree.
    fn entry(&self) -> Option<Vec<u8>> {
        STANDARD.decode(&self.body).ok()
    }
}

/// Parses hexadecimal hashes.
fn digests(hashes: &[String]) -> Option<Vec<Digest>> {
    let read = |hash: &String| Some(Digest::from_bytes(*Sha256Hash::from_hex(hash).ok()?.as_bytes()));
    hashes.iter().map(read).collect()
}

impl Reader {
    /// Creates a reader for a log's base URL from the trusted root.
    ///
    /// # Errors
    /// When the URL of the API cannot be built.
    pub fn of(service: &ServiceClient, address: &Url, is_v2: bool) -> Result<Self, Error> {
        let base = if is_v2 { join_url(address, API)? } else { address.clone() };
        Ok(Self::at(service, &base, is_v2))
    }

    /// Creates a reader for the tiles or the API below `base`.
    pub fn at(service: &ServiceClient, base: &Url, is_v2: bool) -> Self {
        Self { service: service.clone(), base: base.clone(), is_v2, large: Arc::default() }
    }

    /// Finds the log at a URL: the URL of its API or, with `files`, of its tiles. Tries a Rekor v2 first, because the key
    /// of a log does not show its version.
    ///
    /// # Errors
    /// When there is no log at this URL, or it does not respond.
    pub(crate) async fn find(
        service: &ServiceClient,
        address: &Url,
        files: bool,
        may_be_v1: bool,
    ) -> Result<Self, Error> {
        let mut refusal = None;
        for base in files.then(|| address.clone()).into_iter().chain([join_url(address, API)?]) {
            let url = join_url(&base, "checkpoint")?;
            let answer = service.fetch(&url, MAX_HEAD).await?;
            let text = std::str::from_utf8(&answer.bytes).unwrap_or_default();
            if answer.status == StatusCode::OK.as_u16() && Checkpoint::from_text(text).is_ok() {
                return Ok(Self::at(service, &base, true));
            }
            refusal = Some(unexpected_response_error(&url, answer.status, &answer.bytes));
        }
        match refusal {
            Some(refusal) if !may_be_v1 => {
                Err(refusal.hint("set the URL of the log's `checkpoint` and tiles: `--log-url NAME=URL`"))
            }
            _ => Ok(Self::at(service, address, false)),
        }
    }

    /// Whether the log is a Rekor v2.
    pub(crate) fn is_v2(&self) -> bool {
        self.is_v2
    }

    /// The trees of the log. The active tree is last.
    ///
    /// # Errors
    /// When the log returns no valid response.
    pub async fn trees(&self) -> Result<Vec<Shown>, Error> {
        if self.is_v2 {
            let checkpoint = self.get("checkpoint", MAX_HEAD).await?;
            let checkpoint = String::from_utf8(checkpoint)
                .map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;
            return Ok(vec![Shown { checkpoint, before: 0, grows: true }]);
        }
        let log: V1 = serde_json::from_slice(&self.get("api/v1/log", MAX_HEAD).await?)
            .map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;
        let mut before = 0_u64;
        let mut trees = Vec::new();
        for shard in log.inactive_shards {
            trees.push(Shown { checkpoint: shard.signed_tree_head, before, grows: false });
            before = before.saturating_add(shard.tree_size);
        }
        trees.push(Shown { checkpoint: log.signed_tree_head, before, grows: true });
        Ok(trees)
    }

    /// The frontier of a tree at `size` entries. The caller must verify it against a signed root.
    ///
    /// # Errors
    /// When the log returns no valid response.
    pub async fn edge(&self, shown: &Shown, size: u64) -> Result<MerkleFrontier, Error> {
        let short = || {
            ServiceFailureKind::Malformed
                .to_error("the log returned too few hashes to prove its earlier state")
        };
        if self.is_v2 {
            let whole = Checkpoint::from_text(&shown.checkpoint).map_or(size, |signed| signed.tree_size());
            let mut edge = Vec::new();
            for tile in tiles::list_frontier_tiles(size) {
                edge.push(self.tile(tile.for_tree_size(whole.max(size))).await?);
            }
            return tiles::frontier_from_tiles(size, &edge).ok_or_else(short);
        }
        let Some(last) = size.checked_sub(1) else { return Ok(MerkleFrontier::default()) };
        let found = self.included(shown, last, size).await?;
        let mut edge = merkle::frontier_before(last, found.size, &found.hashes).ok_or_else(short)?;
        edge.push(merkle::hash_leaf(&found.entry));
        Ok(edge)
    }

    /// The batches for the entries `from..to` of a tree of size `to`.
    pub fn parts(&self, from: u64, to: u64) -> Box<dyn Iterator<Item = Part> + Send> {
        self.parts_of(from, to, to)
    }

    /// Like [`Self::parts`], for a tree of `size`. A log serves a partial tile only at its current width.
    pub(crate) fn parts_of(&self, from: u64, to: u64, size: u64) -> Box<dyn Iterator<Item = Part> + Send> {
        if self.is_v2 {
            let part = move |tile: Tile| Part {
                first: tile.first_entry_index(),
                tile: Some(tile.for_tree_size(size)),
                count: tile.width(),
            };
            return Box::new(tiles::list_entry_tiles(from, to).map(part));
        }
        let starts =
            (0..to.saturating_sub(from).div_ceil(V1_BATCH_SIZE)).map(move |part| from + part * V1_BATCH_SIZE);
        Box::new(starts.map(move |first| Part { first, tile: None, count: V1_BATCH_SIZE.min(to - first) }))
    }

    /// The entries of a part, in their order.
    ///
    /// # Errors
    /// When the log does not return all entries.
    pub async fn entries(&self, shown: &Shown, part: Part) -> Result<Vec<Vec<u8>>, Error> {
        let few = || ServiceFailureKind::Malformed.to_error("the log returned fewer entries than it has");
        if let Some(tile) = part.tile {
            let bytes = self.tile(tile).await?;
            let entries = tiles::split_tile_entries(&bytes, part.count).ok_or_else(few)?;
            return Ok(entries.into_iter().map(<[u8]>::to_vec).collect());
        }
        let found = self.retrieve(shown, part.first, part.count).await?;
        let entries: Option<Vec<_>> = found.iter().map(Entry::entry).collect();
        entries.filter(|all| all.len() as u64 == part.count).ok_or_else(few)
    }

    /// An entry with its inclusion proof. A Rekor v1 always uses its newest tree.
    ///
    /// # Errors
    /// When the log does not return them.
    pub(crate) async fn included(&self, shown: &Shown, index: u64, size: u64) -> Result<Included, Error> {
        let few =
            || ServiceFailureKind::Malformed.to_error("the log returned no complete proof for an entry");
        if !self.is_v2 {
            let found = self.retrieve(shown, index, 1).await?;
            let found = found.first().ok_or_else(few)?;
            let proof =
                found.verification.as_ref().and_then(|of| of.inclusion_proof.as_ref()).ok_or_else(few)?;
            return Ok(Included {
                entry: found.entry().ok_or_else(few)?,
                size: proof.tree_size,
                hashes: digests(&proof.hashes).ok_or_else(few)?,
                checkpoint: Some(proof.checkpoint.clone()),
            });
        }
        let tile = tiles::list_entry_tiles(index, size).next().ok_or_else(few)?;
        let bytes = self.tile(tile).await?;
        let entries = tiles::split_tile_entries(&bytes, tile.width()).ok_or_else(few)?;
        let entry = usize::try_from(index - tile.first_entry_index())
            .ok()
            .and_then(|at| entries.get(at))
            .ok_or_else(few)?;
        let mut around = Vec::new();
        for tile in tiles::list_inclusion_proof_tiles(index, size) {
            around.push((tile, self.tile(tile).await?));
        }
        let hashes = tiles::inclusion_proof_from_tiles(index, size, &around).ok_or_else(few)?;
        Ok(Included { entry: entry.to_vec(), size, hashes, checkpoint: None })
    }

    /// The consistency proof of a Rekor v1 between the sizes `from` and `to` of a tree.
    ///
    /// # Errors
    /// When the log does not return it.
    pub(crate) async fn growth(&self, tree: &str, from: u64, to: u64) -> Result<Vec<Digest>, Error> {
        #[derive(Deserialize)]
        struct Growth {
            hashes: Vec<String>,
        }
        let mut url = join_url(&self.base, "api/v1/log/proof")?;
        url.query_pairs_mut()
            .append_pair("firstSize", &from.to_string())
            .append_pair("lastSize", &to.to_string())
            .append_pair("treeID", tree);
        let answer = self.service.fetch(&url, MAX_HEAD).await?;
        let read = serde_json::from_slice::<Growth>(&answer.bytes).ok().and_then(|of| digests(&of.hashes));
        read.ok_or_else(|| unexpected_response_error(&url, answer.status, &answer.bytes))
    }

    /// The IDs of the entries with this key, from the index of a Rekor v1. The list may be incomplete.
    ///
    /// # Errors
    /// When the log cannot be searched.
    pub(crate) async fn with_key(&self, key: &PublicKey) -> Result<Vec<String>, Error> {
        let content = STANDARD.encode(key.to_pem());
        self.search(&json!({ "publicKey": { "format": "x509", "content": content } })).await
    }

    /// The IDs of the entries whose certificate has this name. The list may be incomplete.
    ///
    /// # Errors
    /// When the log cannot be searched.
    pub(crate) async fn with_name(&self, name: &SubjectAlternativeName) -> Result<Vec<String>, Error> {
        match name {
            SubjectAlternativeName::Email(mail) => self.search(&json!({ "email": mail })).await,
            SubjectAlternativeName::Uri(uri) => self.search(&json!({ "subject": uri })).await,
        }
    }

    async fn search(&self, query: &Value) -> Result<Vec<String>, Error> {
        let url = join_url(&self.base, "api/v1/index/retrieve")?;
        let Some(answer) = self.post(MAX_SEARCH_RESULT, &url, query).await? else {
            return Err(ServiceFailureKind::TooLarge
                .to_error(format!("the index of {} lists too many entries", self.base)));
        };
        let found = serde_json::from_slice::<Vec<String>>(&answer)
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
    pub(crate) async fn named(&self, ids: &[String]) -> Result<Vec<(u64, Vec<u8>)>, Error> {
        let found = self.found(ids, "entryUUIDs").await?;
        let entries: Option<Vec<_>> =
            found.iter().map(|entry| Some((entry.log_index, entry.entry()?))).collect();
        entries.filter(|entries| entries.len() == ids.len()).ok_or_else(|| {
            ServiceFailureKind::Malformed.to_error("the log lacks entries that its index lists")
        })
    }

    /// Fetches a tile. If a partial tile no longer exists, fetches the full tile.
    async fn tile(&self, tile: Tile) -> Result<Vec<u8>, Error> {
        let url = join_url(&self.base, &tile.path())?;
        let answer = self.service.fetch(&url, MAX_TILE).await?;
        match answer.status {
            200 => Ok(answer.bytes),
            404 if !tile.is_full() => Box::pin(self.tile(tile.to_full_tile())).await,
            status => Err(unexpected_response_error(&url, status, &answer.bytes)),
        }
    }

    /// Entries of a Rekor v1, in their order.
    async fn retrieve(&self, shown: &Shown, first: u64, count: u64) -> Result<Vec<Entry>, Error> {
        let first = shown.before.saturating_add(first);
        let wanted: Vec<u64> = (first..first.saturating_add(count)).collect();
        let mut entries = self.found(&wanted, "logIndexes").await?;
        entries.retain(|entry| wanted.contains(&entry.log_index));
        entries.sort_by_key(|entry| entry.log_index);
        entries.dedup_by_key(|entry| entry.log_index);
        Ok(entries)
    }

    /// Up to ten entries of a Rekor v1 by their indexes or IDs. Large entries are read one at a time.
    async fn found<T: serde::Serialize>(&self, wanted: &[T], by: &str) -> Result<Vec<Entry>, Error> {
        let url = join_url(&self.base, "api/v1/log/entries/retrieve")?;
        if let Some(answer) = self.post(MAX_PART, &url, &json!({ by: wanted })).await? {
            return listed(&answer);
        }
        let _lock = self.large.lock().await;
        let mut entries = Vec::new();
        for one in wanted {
            let answer = self.post(MAX_ENTRY, &url, &json!({ by: [one] })).await?;
            let answer = answer.ok_or_else(|| {
                ServiceFailureKind::TooLarge
                    .to_error(format!("an entry of {} has more than {MAX_ENTRY} bytes", self.base))
            })?;
            entries.extend(listed(&answer)?);
        }
        Ok(entries)
    }

    async fn post(&self, limit: usize, url: &Url, query: &Value) -> Result<Option<Vec<u8>>, Error> {
        let bytes = query.to_string().into_bytes();
        let body = RequestBody { content_type: "application/json", accept: "application/json", bytes };
        match self.service.post_up_to(limit, url, &body).await? {
            Some(answer) if answer.status != StatusCode::OK.as_u16() => {
                Err(unexpected_response_error(url, answer.status, &answer.bytes))
            }
            answer => Ok(answer.map(|answer| answer.bytes)),
        }
    }

    async fn get(&self, path: &str, limit: usize) -> Result<Vec<u8>, Error> {
        let url = join_url(&self.base, path)?;
        let answer = self.service.fetch(&url, limit).await?;
        if answer.status == StatusCode::OK.as_u16() {
            Ok(answer.bytes)
        } else {
            Err(unexpected_response_error(&url, answer.status, &answer.bytes))
        }
    }
}

/// Parses a response of a Rekor v1, which has an object with the ID as key for each entry.
fn listed(answer: &[u8]) -> Result<Vec<Entry>, Error> {
    let found: Vec<BTreeMap<String, Entry>> =
        serde_json::from_slice(answer).map_err(|error| ServiceFailureKind::Malformed.to_error(error))?;
    Ok(found.into_iter().flat_map(BTreeMap::into_values).collect())
}
