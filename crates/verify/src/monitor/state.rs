//! The state file of `monitor`: its progress in each log, and signatures that are not accounted for. It has
//! no secrets.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use quorate_types::oci::json::{JsonShape, parse_strict};
use quorate_types::oci::{Digest, Reference};
use quorate_types::reason::FindingCode;
use serde::{Deserialize, Serialize};
use sigstore_types::Checkpoint;

use super::SignedDigest;
use crate::attestation::observed::stable_tree_name;
use crate::tlog::merkle::MerkleFrontier;

/// The media type of a state file of version 1.
const MEDIA_TYPE: &str = "application/vnd.quorate.monitor-state.v1+json";
/// The media type if a tree was read only in part, or a log was searched.
const MEDIA_TYPE_V2: &str = "application/vnd.quorate.monitor-state.v2+json";
/// The maximum number of signatures in [`MonitorState::open`].
pub const MAX_OPEN_SIGNATURES: usize = 1000;

/// The state that `monitor` keeps between runs.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct MonitorState {
    /// When the state was written.
    pub time: Timestamp,
    /// The progress in each tree of each log.
    pub trees: Vec<TreeProgress>,
    /// Signatures that are not accounted for.
    pub open: Vec<OpenSignature>,
    /// The number of signatures that were dropped because of [`MAX_OPEN_SIGNATURES`].
    pub left_out: u64,
    /// The findings for which a notification was sent.
    pub told: BTreeSet<String>,
    /// The IDs of known entries in logs that were searched instead of read.
    pub searched: BTreeSet<LogEntryId>,
}

/// The first half of the hash of an entry.
pub type LogEntryId = [u8; 16];

/// How far a tree of a log was read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeProgress {
    /// The id of the log.
    pub log: String,
    /// The name of the tree.
    pub origin: String,
    /// The Merkle frontier of the entries that were read.
    pub frontier: MerkleFrontier,
    /// The signed checkpoint. Together with a different checkpoint of the same size, it proves a split view.
    /// Its tree is larger than the frontier if the log was read only in part.
    pub checkpoint: String,
}

impl TreeProgress {
    /// The size and the root of the tree in the checkpoint.
    pub fn checkpoint_size_and_root(&self) -> Option<(u64, Digest)> {
        let signed = Checkpoint::from_text(&self.checkpoint).ok()?;
        Some((signed.tree_size(), Digest::from_bytes(*signed.root_hash().as_bytes())))
    }
}

/// A signature of a builder that is not accounted for yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an open signature object")]
pub struct OpenSignature {
    /// The name of the log.
    pub log: String,
    /// The index of the entry in the log.
    pub index: u64,
    /// The name of the builder.
    pub builder: String,
    /// A description of the builder's matching key or certificate identity.
    pub signer: String,
    /// The digest of the signed data.
    pub signed: SignedDigest,
    /// The start of the certificate's validity. For a key, the time when the entry was read.
    pub since: Timestamp,
    /// When all repositories were last searched for the signature. If one of them denied access, the time is set back, so that
    /// the next run searches again.
    #[serde(rename = "looked")]
    pub last_search: Option<Timestamp>,
    /// The image that the signature is attached to.
    #[serde(with = "image", default, skip_serializing_if = "Option::is_none")]
    pub image: Option<Reference>,
}

/// The status of a signature that is not accounted for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum OpenSignatureStatus {
    /// The vote is attached, and other builders still have time to agree.
    Waiting,
    /// Not all repositories could be searched.
    Unread,
    /// The vote is attached, but no other builder agreed in time.
    Alone,
    /// The signature was found in no repository.
    Unknown,
}

impl OpenSignatureStatus {
    /// The name of the status in reports.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Waiting => "waiting",
            Self::Unread => "unread",
            Self::Alone => FindingCode::Alone.code(),
            Self::Unknown => FindingCode::Unknown.code(),
        }
    }
}

impl OpenSignature {
    /// The status at `now`. `time_to_agree` is the time that other builders have to agree.
    pub fn status(&self, now: Timestamp, time_to_agree: SignedDuration) -> OpenSignatureStatus {
        match (&self.image, self.last_search) {
            (Some(_), _) if now.duration_since(self.since) < time_to_agree => OpenSignatureStatus::Waiting,
            (Some(_), _) => OpenSignatureStatus::Alone,
            (None, Some(_)) => OpenSignatureStatus::Unknown,
            (None, None) => OpenSignatureStatus::Unread,
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "a monitor state object")]
struct RawMonitorState {
    media_type: String,
    time: Timestamp,
    trees: Vec<RawTreeProgress>,
    open: Vec<OpenSignature>,
    left_out: u64,
    told: BTreeSet<String>,
    /// Since version 2: the concatenated IDs, in base64.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    searched: String,
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "a log tree object")]
struct RawTreeProgress {
    log: String,
    origin: String,
    size: u64,
    nodes: Vec<Digest>,
    checkpoint: String,
}

impl MonitorState {
    /// Reads a state strictly.
    ///
    /// # Errors
    /// When the bytes are not a valid state file.
    pub fn parse(bytes: &[u8]) -> Result<Self, String> {
        let value = parse_strict(bytes, &JsonShape::Any).map_err(|error| error.to_string())?;
        let is_v2 = value["mediaType"] == MEDIA_TYPE_V2;
        if !is_v2 && value["mediaType"] != MEDIA_TYPE {
            return Err(format!("its `mediaType` is neither `{MEDIA_TYPE}` nor `{MEDIA_TYPE_V2}`"));
        }

        let raw: RawMonitorState = serde_json::from_value(value).map_err(|error| error.to_string())?;
        let trees = raw.trees.into_iter().map(|tree| parse_tree(tree, is_v2)).collect::<Result<_, _>>()?;

        let ids = STANDARD.decode(&raw.searched).map_err(|error| format!("`searched`: {error}"))?;
        let (ids, rest) = ids.as_chunks();
        if !rest.is_empty() || !is_v2 && !ids.is_empty() {
            return Err("`searched` is not a list of entry IDs".to_owned());
        }
        let searched = ids.iter().copied().collect();

        let RawMonitorState { time, open, left_out, told, .. } = raw;
        Ok(Self { time, trees, open, left_out, told, searched })
    }

    /// The bytes of the file.
    pub fn to_bytes(&self) -> Vec<u8> {
        // Older versions can read the state if it has no new fields.
        let is_partial = |tree: &TreeProgress| {
            tree.checkpoint_size_and_root().is_none_or(|(size, _)| size != tree.frontier.size())
        };
        let is_v2 = !self.searched.is_empty() || self.trees.iter().any(is_partial);

        let raw = RawMonitorState {
            media_type: if is_v2 { MEDIA_TYPE_V2 } else { MEDIA_TYPE }.to_owned(),
            time: self.time,
            trees: self
                .trees
                .iter()
                .map(|tree| RawTreeProgress {
                    log: tree.log.clone(),
                    origin: tree.origin.clone(),
                    size: tree.frontier.size(),
                    nodes: tree.frontier.nodes().to_vec(),
                    checkpoint: tree.checkpoint.clone(),
                })
                .collect(),
            open: self.open.clone(),
            left_out: self.left_out,
            told: self.told.clone(),
            searched: STANDARD.encode(self.searched.iter().flatten().copied().collect::<Vec<u8>>()),
        };

        let mut bytes = serde_json::to_vec_pretty(&raw).unwrap_or_default();
        bytes.push(b'\n');
        bytes
    }

    /// How far a tree was read.
    pub fn find_tree(&self, log: &str, origin: &str) -> Option<&TreeProgress> {
        self.trees.iter().find(|tree| tree.log == log && tree.origin == origin)
    }
}

/// Parses one tree of a state file, and checks it against its checkpoint.
fn parse_tree(raw: RawTreeProgress, is_v2: bool) -> Result<TreeProgress, String> {
    let RawTreeProgress { log, origin, size, nodes, checkpoint } = raw;
    let frontier = MerkleFrontier::new(size, nodes)
        .ok_or_else(|| format!("a tree of {size} entries has the wrong number of nodes: `{origin}`"))?;
    let origin = stable_tree_name(&origin).to_owned();
    let tree = TreeProgress { log, origin, frontier, checkpoint };

    let (size, root) =
        tree.checkpoint_size_and_root().ok_or_else(|| format!("`{}` has no checkpoint", tree.origin))?;
    let is_partial = is_v2 && tree.frontier.size() < size;
    if !is_partial && (size, root) != (tree.frontier.size(), tree.frontier.root()) {
        return Err(format!("its tree of `{}` does not match its checkpoint", tree.origin));
    }

    Ok(tree)
}

mod image {
    use quorate_types::oci::Reference;
    use serde::de::Error as _;
    use serde::{Deserialize as _, Deserializer, Serializer};

    #[allow(clippy::ref_option, reason = "serde requires this signature")]
    pub(super) fn serialize<S: Serializer>(
        image: &Option<Reference>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        match image {
            Some(image) => serializer.collect_str(image),
            None => serializer.serialize_none(),
        }
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<Reference>, D::Error> {
        let text = Option::<String>::deserialize(deserializer)?;
        text.map(|text| text.parse().map_err(D::Error::custom)).transpose()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tlog::merkle::hash_leaf;

    fn sample_checkpoint(tree: &MerkleFrontier) -> String {
        let root = STANDARD.encode(tree.root().as_bytes());
        format!("log.test\n{}\n{root}\n\n\u{2014} log.test {}\n", tree.size(), STANDARD.encode([0; 68]))
    }

    #[test]
    fn partly_read_and_searched_logs_need_version_2() {
        let (mut part, mut whole) = (MerkleFrontier::default(), MerkleFrontier::default());
        for number in 0..5_u64 {
            whole.push(hash_leaf(&number.to_be_bytes()));
            if number < 3 {
                part.push(hash_leaf(&number.to_be_bytes()));
            }
        }
        let state = |frontier: &MerkleFrontier, searched: &[LogEntryId]| MonitorState {
            trees: vec![TreeProgress {
                log: "id".to_owned(),
                origin: "log.test".to_owned(),
                frontier: frontier.clone(),
                checkpoint: sample_checkpoint(&whole),
            }],
            searched: searched.iter().copied().collect(),
            ..MonitorState::default()
        };
        for (state, version) in [
            (state(&whole, &[]), MEDIA_TYPE),
            (state(&part, &[]), MEDIA_TYPE_V2),
            (state(&whole, &[[1; 16], [2; 16]]), MEDIA_TYPE_V2),
        ] {
            let text = String::from_utf8(state.to_bytes()).unwrap();
            assert!(text.contains(version), "{text}");
            assert_eq!(MonitorState::parse(text.as_bytes()).as_ref(), Ok(&state));
            // Version 1 does not allow the new content.
            let first = MonitorState::parse(text.replace(MEDIA_TYPE_V2, MEDIA_TYPE).as_bytes());
            assert_eq!(first.is_ok(), version == MEDIA_TYPE, "{first:?}");
        }
        let other = String::from_utf8(state(&whole, &[[1; 16]]).to_bytes()).unwrap();
        assert!(MonitorState::parse(other.replace("AQEB", "AQ").as_bytes()).is_err());
        let mut longer = whole.clone();
        longer.push(hash_leaf(b"5"));
        let longer = String::from_utf8(state(&longer, &[]).to_bytes()).unwrap();
        assert!(
            MonitorState::parse(longer.as_bytes()).unwrap_err().contains("does not match its checkpoint")
        );
    }
}
