//! Witnesses of transparency logs, and their cosignatures on checkpoints (C2SP `tlog-cosignature`).

use std::collections::BTreeSet;
use std::fmt;
use std::num::NonZeroUsize;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use quorate_types::oci::Digest;
use sigstore_types::Checkpoint;

use super::PublicKey;

const MAX_WITNESSES: usize = 32;
/// The type of a log's Ed25519 key (C2SP `signed-note`).
const LOG_KEY_TYPE: u8 = 1;
/// The type of a witness's Ed25519 key (C2SP `tlog-cosignature`).
const WITNESS_KEY_TYPE: u8 = 4;
/// The type of a witness's ML-DSA-44 key (C2SP `tlog-cosignature`).
const ML_DSA_44_KEY_TYPE: u8 = 6;
const ML_DSA_44_KEY_LEN: usize = 1312;
const KEY_ID_LEN: usize = 4;
/// A cosignature begins with its time: seconds since 1970, big-endian.
const TIMESTAMP_LEN: usize = 8;

/// The name and key of a log or a witness (C2SP `signed-note`).
#[derive(Debug, Clone, PartialEq, Eq)]
struct VerifierKey {
    name: String,
    id: [u8; KEY_ID_LEN],
    key: NoteKey,
}

/// The key of a log or a witness.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum NoteKey {
    Ed25519(PublicKey),
    /// This version cannot verify signatures with such a key, so the witness never counts.
    MlDsa44(Vec<u8>),
}

impl NoteKey {
    /// The key, if it is an Ed25519 key.
    pub fn as_ed25519(&self) -> Option<&PublicKey> {
        match self {
            Self::Ed25519(key) => Some(key),
            Self::MlDsa44(_) => None,
        }
    }

    fn is_valid_signature(&self, message: &[u8], signature: &[u8]) -> bool {
        self.as_ed25519().is_some_and(|key| key.is_valid_signature(message, signature))
    }
}

/// The name and key of a witness.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Witness(VerifierKey);

/// The name and key of a log. The name is the first line of its checkpoints.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogKey(VerifierKey);

/// The result of checking one witness's cosignatures on a checkpoint.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CosignatureStatus {
    /// The witness did not cosign the checkpoint.
    Missing,
    /// At least one cosignature is invalid.
    Invalid,
    /// All are valid. The latest has this time, in seconds since 1970.
    ValidAt(u64),
}

/// The trusted witnesses, and how many of them must have cosigned a checkpoint. The default requires none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct WitnessQuorum {
    required_count: usize,
    trusted: Vec<Witness>,
}

/// Why a verifier key, or a set of witnesses, is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WitnessError {
    /// The text is not of the form `NAME+ID+KEY`.
    #[error("not a verifier key `NAME+ID+KEY`, where ID has 8 hex digits and KEY is base64")]
    Malformed,
    /// The key is not a witness's, but for example a log's.
    #[error("the verifier key has type {0:#04x}, but a witness key has type 0x04 (Ed25519 cosignatures)")]
    Kind(u8),
    /// The key is not a log's, but for example a witness's.
    #[error("the verifier key has type {0:#04x}, but a log key has type 0x01 (Ed25519)")]
    LogKind(u8),
    /// The ID was not computed from this name and key.
    #[error("the ID in the verifier key of `{0}` does not match its name and key")]
    Id(String),
    /// The key is malformed or insecure.
    #[error("the key of `{0}`: {1}")]
    Key(String, super::key::PublicKeyError),
    /// Two witnesses have the same name or key.
    #[error("`{0}` is listed twice, by name or by key")]
    Twice(String),
    /// More witnesses are required than listed.
    #[error("{wanted} are required, but only {known} are listed")]
    TooFew {
        /// How many must have cosigned.
        wanted: usize,
        /// How many are listed.
        known: usize,
    },
    /// More witnesses are listed than can be checked for each log entry.
    #[error("more than {MAX_WITNESSES} are listed")]
    TooMany,
}

impl VerifierKey {
    /// Reads a verifier key, `NAME+ID+KEY`, of the given type.
    fn parse(text: &str, key_type: u8) -> Result<Self, WitnessError> {
        let mut parts = text.splitn(3, '+');
        let (Some(name), Some(id), Some(key)) = (parts.next(), parts.next(), parts.next()) else {
            return Err(WitnessError::Malformed);
        };

        let is_forbidden = |c: char| c.is_whitespace() || c.is_control();
        if name.is_empty() || name.len() > 200 || name.contains(is_forbidden) || id.len() != 2 * KEY_ID_LEN {
            return Err(WitnessError::Malformed);
        }

        let id = u32::from_str_radix(id, 16).map_err(|_| WitnessError::Malformed)?.to_be_bytes();
        let key = STANDARD.decode(key).map_err(|_| WitnessError::Malformed)?;
        let Some((&found_type, point)) = key.split_first() else { return Err(WitnessError::Malformed) };

        let is_ml_dsa =
            (key_type, found_type, point.len()) == (WITNESS_KEY_TYPE, ML_DSA_44_KEY_TYPE, ML_DSA_44_KEY_LEN);
        if found_type != key_type && !is_ml_dsa {
            let error = if key_type == WITNESS_KEY_TYPE { WitnessError::Kind } else { WitnessError::LogKind };
            return Err(error(found_type));
        }

        let key_hash = Digest::of(&[name.as_bytes(), b"\n", &key].concat());
        if !key_hash.as_bytes().starts_with(&id) {
            return Err(WitnessError::Id(name.to_owned()));
        }

        let key = if is_ml_dsa {
            NoteKey::MlDsa44(point.to_vec())
        } else {
            let key = PublicKey::from_ed25519(point);
            NoteKey::Ed25519(key.map_err(|error| WitnessError::Key(name.to_owned(), error))?)
        };

        Ok(Self { name: name.to_owned(), id, key })
    }

    fn to_text(&self, key_type: u8) -> String {
        let point = self.key.as_ed25519().and_then(PublicKey::ed25519_bytes).unwrap_or_default();
        let key = [&[key_type][..], point].concat();
        format!("{}+{:08x}+{}", self.name, u32::from_be_bytes(self.id), STANDARD.encode(key))
    }

    /// The signatures on a checkpoint that claim to be made with this key, without duplicates.
    fn find_signatures<'a>(&self, checkpoint: &'a Checkpoint) -> BTreeSet<&'a [u8]> {
        let lines = checkpoint.signatures().iter();
        let own = lines.filter(|line| line.name == self.name && line.key_id.as_bytes()[..] == self.id);
        own.map(|line| line.signature.as_bytes()).collect()
    }
}

impl FromStr for Witness {
    type Err = WitnessError;

    /// Reads a witness's verifier key, `NAME+ID+KEY` (C2SP `signed-note`).
    fn from_str(text: &str) -> Result<Self, WitnessError> {
        VerifierKey::parse(text, WITNESS_KEY_TYPE).map(Self)
    }
}

impl FromStr for LogKey {
    type Err = WitnessError;

    /// Reads a log's verifier key, `NAME+ID+KEY` (C2SP `signed-note`).
    fn from_str(text: &str) -> Result<Self, WitnessError> {
        VerifierKey::parse(text, LOG_KEY_TYPE).map(Self)
    }
}

impl fmt::Display for Witness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.name)
    }
}

impl fmt::Display for LogKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.name)
    }
}

/// The complete ID of a log with this name and Ed25519 key (C2SP `signed-note`). `None` for other keys.
pub(super) fn compute_log_id(name: &str, key: &PublicKey) -> Option<Digest> {
    Some(Digest::of(&[name.as_bytes(), b"\n", &[LOG_KEY_TYPE], key.ed25519_bytes()?].concat()))
}

impl LogKey {
    /// A log with this name and key. `None` if the name is malformed, or the key is not Ed25519.
    pub fn new(name: &str, key: &PublicKey) -> Option<Self> {
        let id = *compute_log_id(name, key)?.as_bytes().first_chunk()?;
        let key = VerifierKey { name: name.to_owned(), id, key: NoteKey::Ed25519(key.clone()) };
        VerifierKey::parse(&key.to_text(LOG_KEY_TYPE), LOG_KEY_TYPE).ok().map(Self)
    }

    /// The verifier key as text, `NAME+ID+KEY`.
    pub fn to_verifier_key(&self) -> String {
        self.0.to_text(LOG_KEY_TYPE)
    }

    /// The log's name, which is the first line of its checkpoints.
    pub fn name(&self) -> &str {
        &self.0.name
    }

    /// The text of a checkpoint that the log signs: its name, the tree's size and root (C2SP
    /// `tlog-checkpoint`).
    pub fn checkpoint_body(&self, size: usize, root: &Digest) -> String {
        format!("{}\n{size}\n{}\n", self.0.name, STANDARD.encode(root.as_bytes()))
    }

    /// A checkpoint made of a body and the log's signature.
    pub fn format_signed_note(&self, body: &str, signature: &[u8]) -> String {
        let line = STANDARD.encode([&self.0.id[..], signature].concat());
        format!("{body}\n\u{2014} {} {line}\n", self.0.name)
    }

    pub fn key(&self) -> &NoteKey {
        &self.0.key
    }

    /// Whether a checkpoint has the log's name and valid signatures of its key.
    pub fn has_signed(&self, checkpoint: &Checkpoint) -> bool {
        let signatures = self.0.find_signatures(checkpoint);
        let is_valid = |signature: &[u8]| self.0.key.is_valid_signature(checkpoint.signed_data(), signature);
        checkpoint.origin() == self.0.name && !signatures.is_empty() && signatures.into_iter().all(is_valid)
    }
}

impl Witness {
    pub fn key(&self) -> &NoteKey {
        &self.0.key
    }

    /// When the witness cosigned a checkpoint. `None` if it did not, or if a cosignature is invalid.
    pub fn cosigned_at(&self, checkpoint: &Checkpoint) -> Option<Timestamp> {
        match self.check_cosignatures(checkpoint) {
            CosignatureStatus::ValidAt(time) => Some(cosignature_time(time)),
            CosignatureStatus::Missing | CosignatureStatus::Invalid => None,
        }
    }

    /// Checks the witness's cosignatures on a checkpoint. With a cosignature, a witness states that it has
    /// seen no other history of the log.
    pub fn check_cosignatures(&self, checkpoint: &Checkpoint) -> CosignatureStatus {
        let mut result = CosignatureStatus::Missing;
        if self.0.key.as_ed25519().is_none() {
            return result;
        }

        for signature in self.0.find_signatures(checkpoint) {
            let Some((time, signature)) = signature.split_first_chunk::<TIMESTAMP_LEN>() else {
                return CosignatureStatus::Invalid;
            };
            let time = u64::from_be_bytes(*time);
            let header = format!("cosignature/v1\ntime {time}\n");
            let message = [header.as_bytes(), checkpoint.signed_data()].concat();
            if !self.0.key.is_valid_signature(&message, signature) {
                return CosignatureStatus::Invalid;
            }

            // The set is sorted, and each signature begins with its time: the last is the latest.
            result = CosignatureStatus::ValidAt(time);
        }

        result
    }
}

/// The time of a cosignature. A number that is no valid time counts as 1970, the oldest possible.
pub(crate) fn cosignature_time(seconds: u64) -> Timestamp {
    let time = i64::try_from(seconds).ok().and_then(|time| Timestamp::from_second(time).ok());
    time.unwrap_or(Timestamp::UNIX_EPOCH)
}

impl WitnessQuorum {
    /// Requires cosignatures of `required_count` of the `trusted` witnesses.
    ///
    /// # Errors
    /// When two witnesses have the same name or key, or `trusted` has too few or too many.
    pub fn new(required_count: NonZeroUsize, trusted: Vec<Witness>) -> Result<Self, WitnessError> {
        if trusted.len() > MAX_WITNESSES {
            return Err(WitnessError::TooMany);
        }

        let mut names = BTreeSet::new();
        let mut keys = BTreeSet::new();
        for witness in &trusted {
            if !names.insert(&witness.0.name) || !keys.insert(witness.key()) {
                return Err(WitnessError::Twice(witness.to_string()));
            }
        }

        let required_count = required_count.get();
        if required_count > trusted.len() {
            return Err(WitnessError::TooFew { wanted: required_count, known: trusted.len() });
        }

        Ok(Self { required_count, trusted })
    }

    /// How many witnesses must have cosigned a checkpoint.
    pub fn required_count(&self) -> usize {
        self.required_count
    }

    /// The trusted witnesses.
    pub fn trusted(&self) -> &[Witness] {
        &self.trusted
    }

    /// Whether two disjoint groups of witnesses are each large enough. A log could then show each group a
    /// different history.
    pub fn allows_split_view(&self) -> bool {
        self.required_count > 0 && 2 * self.required_count <= self.trusted.len()
    }

    /// Why `checkpoint` lacks cosignatures; `None` if it has enough. One invalid cosignature of a trusted
    /// witness is enough to reject it, as C2SP `signed-note` advises. Other witnesses are ignored.
    pub(super) fn describe_missing_cosignatures(&self, checkpoint: &Checkpoint) -> Option<String> {
        let mut missing = Vec::new();
        for witness in &self.trusted {
            // The time of the cosignature does not matter: the witness's clock may be wrong.
            match witness.check_cosignatures(checkpoint) {
                CosignatureStatus::ValidAt(_) => {}
                CosignatureStatus::Invalid => {
                    return Some(format!("the cosignature of {witness} is invalid"));
                }
                CosignatureStatus::Missing if witness.0.key.as_ed25519().is_none() => {
                    missing.push(format!("{witness} (ML-DSA-44, which this version cannot verify)"));
                }
                CosignatureStatus::Missing => missing.push(witness.to_string()),
            }
        }

        let found = self.trusted.len() - missing.len();
        (found < self.required_count).then(|| format!("it lacks: {}", missing.join(", ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "witness.test/one";

    /// The verifier key of `point`, with the correct ID unless another is given.
    fn format_verifier_key(name: &str, key_type: u8, point: &[u8], id: Option<&str>) -> String {
        let key = [&[key_type], point].concat();
        let key_hash = Digest::of(&[name.as_bytes(), b"\n", &key].concat());
        format!("{name}+{}+{}", id.unwrap_or(&key_hash.to_hex()[..2 * KEY_ID_LEN]), STANDARD.encode(key))
    }

    /// The base point of the curve (RFC 8032, section 5.1), which is a valid key.
    fn base_point() -> [u8; 32] {
        let mut point = [0x66; 32];
        point[0] = 0x58;
        point
    }

    #[test]
    fn malformed_verifier_keys_are_refused() {
        let good = format_verifier_key(NAME, WITNESS_KEY_TYPE, &base_point(), None);
        let witness: Witness = good.parse().unwrap();
        assert_eq!(
            (witness.to_string().as_str(), witness.key()),
            (NAME, &NoteKey::Ed25519(PublicKey::from_ed25519(&base_point()).unwrap()))
        );
        // Base64 may contain `+`, which also separates the three parts.
        let mut plus = base_point();
        plus[2..5].copy_from_slice(&[0xfb, 0xef, 0xbe]);
        let plus = format_verifier_key(NAME, WITNESS_KEY_TYPE, &plus, None);
        assert!(plus.ends_with('m') && plus.contains("++++") && plus.parse::<Witness>().is_ok(), "{plus}");

        let longest = format_verifier_key(&"w".repeat(200), WITNESS_KEY_TYPE, &base_point(), None);
        assert!(longest.parse::<Witness>().is_ok());

        let id = Some("00000000");
        for (bad, why) in [
            (String::new(), WitnessError::Malformed),
            (NAME.to_owned(), WitnessError::Malformed),
            (format!("{NAME}+00000000+"), WitnessError::Malformed),
            (good.replacen('+', " ", 1), WitnessError::Malformed),
            (good.replace(NAME, ""), WitnessError::Malformed),
            (good.replace(NAME, "witness test"), WitnessError::Malformed),
            (good.replace(NAME, &"w".repeat(201)), WitnessError::Malformed),
            (good.clone() + "=", WitnessError::Malformed),
            (good.clone() + "\n", WitnessError::Malformed),
            (
                format_verifier_key(NAME, WITNESS_KEY_TYPE, &base_point(), Some("0000000")),
                WitnessError::Malformed,
            ),
            (
                format_verifier_key(NAME, WITNESS_KEY_TYPE, &base_point(), Some("0000000g")),
                WitnessError::Malformed,
            ),
            (
                format_verifier_key(NAME, WITNESS_KEY_TYPE, &base_point(), id),
                WitnessError::Id(NAME.to_owned()),
            ),
            (good.replace("/one", "/two"), WitnessError::Id("witness.test/two".to_owned())),
            // The types of a log's key, and of ML-DSA-44.
            (format_verifier_key(NAME, 1, &base_point(), None), WitnessError::Kind(1)),
            (format_verifier_key(NAME, 6, &base_point(), None), WitnessError::Kind(6)),
        ] {
            assert_eq!(bad.parse::<Witness>(), Err(why), "{bad:?}");
        }
        for (what, weak) in [("of order 1", [&[1][..], &[0; 31]].concat()), ("too short", vec![9; 31])] {
            let found = format_verifier_key(NAME, WITNESS_KEY_TYPE, &weak, None).parse::<Witness>();
            assert!(matches!(found, Err(WitnessError::Key(..))), "{what}: {found:?}");
        }
    }

    #[test]
    fn a_log_is_shown_by_its_name() {
        let log: LogKey = format_verifier_key(NAME, LOG_KEY_TYPE, &base_point(), None).parse().unwrap();
        assert_eq!(log.to_string(), NAME);
    }

    /// A policy may list such a witness, but it never counts.
    #[test]
    fn witnesses_with_ml_dsa_keys_never_count() {
        let line = format_verifier_key(NAME, ML_DSA_44_KEY_TYPE, &[7; ML_DSA_44_KEY_LEN], None);
        let witness: Witness = line.parse().unwrap();
        let other: Witness =
            format_verifier_key("other", WITNESS_KEY_TYPE, &base_point(), None).parse().unwrap();
        assert_eq!(
            format_verifier_key(NAME, 1, &[7; ML_DSA_44_KEY_LEN], None).parse::<Witness>(),
            Err(WitnessError::Kind(1))
        );
        assert_eq!(line.parse::<LogKey>(), Err(WitnessError::LogKind(ML_DSA_44_KEY_TYPE)));
        let id = [NAME.as_bytes(), b"\n", &[ML_DSA_44_KEY_TYPE], &[7; ML_DSA_44_KEY_LEN]].concat();
        let id = &Digest::of(&id);
        let signature = [&id.as_bytes()[..KEY_ID_LEN], &[0; TIMESTAMP_LEN + 2420]].concat();
        let (signature, root) = (STANDARD.encode(signature), STANDARD.encode([0; 32]));
        let note = format!("log\n1\n{root}\n\n\u{2014} {NAME} {signature}\n");
        let checkpoint = Checkpoint::from_text(&note).unwrap();
        assert_eq!(witness.cosigned_at(&checkpoint), None);
        let both = WitnessQuorum::new(NonZeroUsize::MIN, vec![witness, other]).unwrap();
        assert!(
            both.describe_missing_cosignatures(&checkpoint)
                .unwrap()
                .contains("(ML-DSA-44, which this version")
        );
    }

    #[test]
    fn witnesses_must_differ_and_be_as_many_as_required() {
        let witness = |name: &str, first: u8| {
            let mut point = base_point();
            point[0] = first;
            format_verifier_key(name, WITNESS_KEY_TYPE, &point, None).parse::<Witness>().unwrap()
        };
        let new_quorum =
            |wanted, known: Vec<Witness>| WitnessQuorum::new(NonZeroUsize::new(wanted).unwrap(), known);
        let (one, two) = (witness("one", 1), witness("two", 2));
        assert!(!new_quorum(2, vec![one.clone(), two.clone()]).unwrap().allows_split_view());
        assert!(new_quorum(1, vec![one.clone(), two.clone()]).unwrap().allows_split_view());
        assert!(!WitnessQuorum::default().allows_split_view());
        for (known, why) in [
            (vec![], WitnessError::TooFew { wanted: 2, known: 0 }),
            (vec![one.clone()], WitnessError::TooFew { wanted: 2, known: 1 }),
            (vec![one.clone(), witness("one", 2)], WitnessError::Twice("one".to_owned())),
            (vec![one.clone(), witness("two", 1)], WitnessError::Twice("two".to_owned())),
            ((0..33).map(|n| witness(&n.to_string(), n)).collect(), WitnessError::TooMany),
        ] {
            assert_eq!(new_quorum(2, known), Err(why));
        }
    }
}
