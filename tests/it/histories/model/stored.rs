//! Reads the votes and the release log from the store, by their published formats.
//!
//! No signature is checked, because only the builders of the history write them.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use quorate_bed::image::digest;
use quorate_bed::{Store, StoredManifest};
use serde_json::Value;

use super::{Model, Policy};
use crate::histories::addresses::Addresses;
use crate::histories::git::{Commit, GitRef};
use crate::histories::steps::RepositoryRole;

pub const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";
pub const VOTE_PREDICATE: &str = "https://quorate.dev/predicates/build/v1";
const DISSENT_PREDICATE: &str = "https://quorate.dev/predicates/dissent/v1";

/// A vote or a dissent.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Vote {
    /// The digest of the statement.
    pub statement: String,
    pub builder: String,
    /// The digest of the platform's manifest.
    pub subject: String,
    pub commit: Commit,
    pub git_ref: GitRef,
    pub names: VoteNames,
    pub is_dissent: bool,
    /// Whether the bundle has a log entry.
    pub is_logged: bool,
}

/// The repository and the source in a statement. Only votes with the same names add up.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct VoteNames {
    pub repository: String,
    pub source: String,
}

/// A vote that clients can find.
pub struct StoredVote {
    pub vote: Vote,
    pub place: RepositoryRole,
    /// The digest of the manifest that contains the vote.
    pub manifest: String,
    pub tag_count: usize,
}

pub struct LogEntry {
    /// The digest of the index.
    pub image: String,
    pub place: RepositoryRole,
    pub commit: Commit,
    pub git_ref: GitRef,
    /// The quorum with which the release was logged.
    pub quorum: usize,
}

pub struct StoreReader {
    /// The full name of the origin.
    origin: String,
    /// For each manifest that was parsed before, the vote in it.
    parsed: BTreeMap<String, Option<Vote>>,
}

impl StoreReader {
    pub fn new(origin: String) -> Self {
        Self { origin, parsed: BTreeMap::new() }
    }

    pub fn read_model(&mut self, store: &Store, policy: &Policy, addresses: Addresses) -> Model {
        let votes = RepositoryRole::ALL.into_iter().flat_map(|place| self.read_votes(store, place)).collect();
        Model {
            store: store.clone(),
            policy: policy.clone(),
            addresses,
            votes,
            release_log: self.read_release_log(store),
        }
    }

    fn read_votes(&mut self, store: &Store, place: RepositoryRole) -> Vec<StoredVote> {
        let repository = store.repository(place.path());
        let mut votes = Vec::new();
        for (digest, manifest) in &repository.manifests {
            let Some(vote) = self.parsed.entry(digest.clone()).or_insert_with(|| parse_vote(manifest)) else {
                continue;
            };
            let tag_count = repository.tags.values().filter(|named| *named == digest).count();
            if tag_count > 0 || store.is_listed(place.path(), digest) {
                votes.push(StoredVote { vote: vote.clone(), place, manifest: digest.clone(), tag_count });
            }
        }
        votes
    }

    fn read_release_log(&self, store: &Store) -> Vec<LogEntry> {
        let origin = digest(self.origin.as_bytes());
        let tag = format!("{}.q-log", origin.replace(':', "-"));
        let Some(manifest) = store.repository(RepositoryRole::Origin.path()).find(&tag) else {
            return Vec::new();
        };
        // The last layer has all records, because a history has fewer than 256.
        let layer = decode_base64(&manifest.json["layers"].as_array().unwrap().last().unwrap()["data"]);
        let (mut records, mut entries) = (Fields(&layer), Vec::new());
        while !records.0.is_empty() {
            entries.push(parse_log_entry(records.take_text(), &origin));
        }
        entries
    }
}

fn parse_vote(manifest: &StoredManifest) -> Option<Vote> {
    let subject = manifest.subject()?.to_owned();
    let bundle: Value = serde_json::from_slice(&decode_base64(&manifest.json["layers"][0]["data"])).ok()?;
    let payload = decode_base64(&bundle["dsseEnvelope"]["payload"]);
    let statement: Value = serde_json::from_slice(&payload).ok()?;
    let (build, is_dissent) = match statement["predicateType"].as_str()? {
        VOTE_PREDICATE => (&statement["predicate"], false),
        DISSENT_PREDICATE => (&statement["predicate"]["build"], true),
        _ => return None,
    };
    Some(Vote {
        statement: digest(&payload),
        builder: build["builder"]["id"].as_str()?.to_owned(),
        subject,
        commit: Commit::from_sequence(build["sequence"].as_u64()?),
        git_ref: GitRef::parse(build["ref"].as_str()?),
        names: VoteNames {
            repository: statement["subject"][0]["name"].as_str()?.to_owned(),
            source: build["sourceUri"].as_str()?.to_owned(),
        },
        is_dissent,
        is_logged: bundle["verificationMaterial"]["tlogEntries"][0].is_object(),
    })
}

/// Parses the first leaf of a record. `origin` is the digest of the origin's name.
fn parse_log_entry(record: &[u8], origin: &str) -> LogEntry {
    let mut leaf = Fields(Fields(record).take_text());
    let _kind_and_channel = leaf.take(1 + 32);
    let commit = Commit::from_sequence(u64::from_be_bytes(leaf.take(8).try_into().unwrap()));
    let _commit_source_and_target = [leaf.take_text(), leaf.take_text(), leaf.take_text()];
    let image = leaf.take_digest();
    let place = if leaf.take_digest() == origin { RepositoryRole::Origin } else { RepositoryRole::Mirror };
    let _count = leaf.take(2);
    let quorum = u16::from_be_bytes(leaf.take(2).try_into().unwrap()).into();
    LogEntry {
        image,
        place,
        commit,
        quorum,
        git_ref: GitRef::parse(str::from_utf8(leaf.take_text()).unwrap()),
    }
}

/// The unread bytes of a record.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn take(&mut self, length: usize) -> &'a [u8] {
        self.0.split_off(..length).unwrap()
    }

    fn take_text(&mut self) -> &'a [u8] {
        let length = u16::from_be_bytes(self.take(2).try_into().unwrap());
        self.take(length.into())
    }

    fn take_digest(&mut self) -> String {
        format!("sha256:{}", HEXLOWER.encode(self.take(32)))
    }
}

fn decode_base64(text: &Value) -> Vec<u8> {
    STANDARD.decode(text.as_str().unwrap_or_default()).unwrap()
}
