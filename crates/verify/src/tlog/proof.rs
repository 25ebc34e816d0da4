//! Offline proofs that an entry is in a log (C2SP `tlog-proof`).

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use quorate_types::oci::Digest;
use sigstore_types::Checkpoint;

use super::{SignedCheckpoint, merkle};

const PROOF_HEADER: &str = "c2sp.org/tlog-proof@v1";
/// Indexes have 64 bits, so no tree is higher.
const MAX_HASHES: usize = 64;
const MAX_PROOF_BYTES: usize = 1 << 17;

/// A proof that an entry is in a log. It proves nothing until [`LogPolicy::verify_cosignature_time`](super::LogPolicy::verify_cosignature_time)
/// accepts its checkpoint.
#[derive(Debug, Clone)]
pub struct InclusionProof {
    index: u64,
    hashes: Vec<Digest>,
    /// The `extra` line of the proof. `quorate` writes the entry there.
    entry: Vec<u8>,
    note: SignedCheckpoint,
}

/// A text is not a proof.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("not a log proof: {0}")]
pub struct InclusionProofError(&'static str);

impl InclusionProof {
    /// A proof for the entry at `index`, without the entry itself.
    pub fn new(index: u64, hashes: Vec<Digest>, note: SignedCheckpoint) -> Self {
        Self { index, hashes, entry: Vec::new(), note }
    }

    /// Adds the entry to the proof, for readers who do not have it.
    #[must_use]
    pub fn with_entry(self, entry: Vec<u8>) -> Self {
        Self { entry, ..self }
    }

    /// The entry in the proof, or an empty one. Check it with [`Self::proves_inclusion_of`].
    pub fn entry(&self) -> &[u8] {
        &self.entry
    }

    /// The checkpoint, with its text.
    pub fn signed_checkpoint(&self) -> &SignedCheckpoint {
        &self.note
    }

    /// The checkpoint whose tree has the entry.
    pub fn checkpoint(&self) -> &Checkpoint {
        self.note.checkpoint()
    }

    /// The index of the entry in the log.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Whether the entry is in the tree of the checkpoint.
    pub fn proves_inclusion_of(&self, entry: &[u8]) -> bool {
        let root = merkle::root_from_inclusion_proof(
            merkle::hash_leaf(entry),
            self.index,
            self.note.tree_size(),
            &self.hashes,
        );
        root.is_some_and(|root| root.as_bytes() == self.checkpoint().root_hash().as_bytes())
    }
}

impl FromStr for InclusionProof {
    type Err = InclusionProofError;

    fn from_str(text: &str) -> Result<Self, InclusionProofError> {
        if text.len() > MAX_PROOF_BYTES {
            return Err(InclusionProofError("the text is too long"));
        }

        let (head, checkpoint) =
            text.split_once("\n\n").ok_or(InclusionProofError("the checkpoint is missing"))?;
        let mut lines = head.split('\n').peekable();
        if lines.next() != Some(PROOF_HEADER) {
            return Err(InclusionProofError("the first line must be `c2sp.org/tlog-proof@v1`"));
        }

        let extra = lines.next_if(|line| line.starts_with("extra "));
        let extra = extra.and_then(|line| line.strip_prefix("extra ")).map(|line| STANDARD.decode(line));
        let extra = extra.transpose().map_err(|_| InclusionProofError("the `extra` line is not base64"))?;

        let index = lines.next().and_then(|line| line.strip_prefix("index "));
        let index = index.and_then(|index| index.parse().ok().filter(|read: &u64| read.to_string() == index));
        let index = index.ok_or(InclusionProofError("the `index` line is missing or malformed"))?;

        let parse_hash = |line| STANDARD.decode(line).ok()?.try_into().ok().map(Digest::from_bytes);
        let hashes: Option<Vec<Digest>> = lines.take(MAX_HASHES + 1).map(parse_hash).collect();
        let hashes = hashes.filter(|hashes| hashes.len() <= MAX_HASHES);
        let hashes = hashes.ok_or(InclusionProofError("a hash is malformed, or there are too many"))?;

        let note =
            SignedCheckpoint::parse(checkpoint).ok_or(InclusionProofError("the checkpoint is malformed"))?;
        Ok(Self::new(index, hashes, note).with_entry(extra.unwrap_or_default()))
    }
}

impl fmt::Display for InclusionProof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{PROOF_HEADER}")?;
        if !self.entry.is_empty() {
            writeln!(f, "extra {}", STANDARD.encode(&self.entry))?;
        }
        writeln!(f, "index {}", self.index)?;
        for hash in &self.hashes {
            writeln!(f, "{}", STANDARD.encode(hash.as_bytes()))?;
        }

        write!(f, "\n{}", self.note.text())
    }
}

#[cfg(test)]
mod tests {
    use quorate_bed::{Tree, leaf_hash};

    use super::*;

    /// The text of the proof for `index` in a log whose entries are the bytes 0 to 6. The signature is a placeholder.
    fn proof_text(index: u8) -> String {
        let mut tree = Tree::default();
        for entry in 0..7 {
            tree.add(leaf_hash(&[entry]));
        }
        let hashes = tree.inclusion_proof(index.into()).into_iter().map(|hash| STANDARD.encode(hash) + "\n");
        let (hashes, root) = (hashes.collect::<String>(), STANDARD.encode(tree.root()));
        format!("c2sp.org/tlog-proof@v1\nindex {index}\n{hashes}\nlog\n7\n{root}\n\n\u{2014} log AAAAAAAA\n")
    }

    #[test]
    fn a_proof_is_valid_for_one_entry_only() {
        for index in 0..7 {
            let text = proof_text(index);
            // The `extra` line is not signed, and changes nothing.
            for text in [text.replacen("index", "extra YQ==\nindex", 1), text.clone()] {
                let proof: InclusionProof = text.parse().unwrap();
                assert_eq!(proof.to_string(), text);
                for entry in 0..7 {
                    assert_eq!(proof.proves_inclusion_of(&[entry]), entry == index, "{index} {entry}");
                }
            }

            let moved = text.replace(&format!("index {index}"), &format!("index {}", index ^ 1));
            assert!(!moved.parse::<InclusionProof>().unwrap().proves_inclusion_of(&[index]));
        }
    }

    #[test]
    fn a_malformed_proof_is_refused_with_its_cause() {
        for (from, to, problem) in [
            ("@v1", "@v2", "first line"),
            ("index ", "extra ?\nindex ", "`extra` line"),
            ("index ", "index 0", "`index` line"),
            ("index ", "index -", "`index` line"),
            ("\n\nlog", "\nlog", "a hash is malformed"),
            ("\n\nlog", "\nAAAA\n\nlog", "a hash is malformed"),
            ("\n\n", "\n", "checkpoint is missing"),
            ("\n\u{2014}", "\n-", "checkpoint is malformed"),
        ] {
            let error = proof_text(1).replace(from, to).parse::<InclusionProof>().unwrap_err();
            assert!(error.to_string().contains(problem), "{from:?} {to:?}: {error}");
        }
    }

    #[test]
    fn a_proof_has_at_most_64_hashes_and_128_kib() {
        let proof: InclusionProof = proof_text(0).parse().unwrap();
        let with_hashes =
            |count| InclusionProof::new(0, vec![Digest::of(b""); count], proof.note.clone()).to_string();
        // The name of the log fills the bytes that the entry leaves.
        let with_length = |bytes: usize| {
            let text = proof.clone().with_entry(vec![0; 90_000]).to_string();
            text.replace("\nlog", &format!("\nlog{}", "g".repeat(bytes - text.len())))
        };

        for (longest, too_long, problem) in [
            (with_hashes(64), with_hashes(65), "too many"),
            (with_length(131_072), with_length(131_073), "too long"),
        ] {
            assert_eq!(longest.parse::<InclusionProof>().err(), None);
            assert!(too_long.parse::<InclusionProof>().unwrap_err().to_string().contains(problem));
        }
    }
}
