//! Checkpoints as text, to which witnesses add cosignatures (C2SP `signed-note`).

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sigstore_types::Checkpoint;

use crate::attestation::Witness;

const MAX_NOTE_BYTES: usize = 1 << 14;
/// Further lines in a witness's response are ignored.
const MAX_RESPONSE_LINES: usize = 32;

/// A checkpoint with its exact text. Its signatures are not verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SignedCheckpoint {
    text: String,
    checkpoint: Checkpoint,
}

impl SignedCheckpoint {
    /// Parses a checkpoint. `None` if the text is malformed, not in its canonical form, or too long.
    pub fn parse(text: &str) -> Option<Self> {
        if text.len() > MAX_NOTE_BYTES {
            return None;
        }
        let checkpoint = Checkpoint::from_text(text).ok()?;

        let lines = checkpoint.signatures().iter().map(|line| {
            let signature = [&line.key_id.as_bytes()[..], line.signature.as_bytes()].concat();
            format!("\u{2014} {} {}\n", line.name, STANDARD.encode(signature))
        });
        let body = std::str::from_utf8(checkpoint.signed_data()).ok()?;
        let is_canonical = format!("{body}\n{}", lines.collect::<String>()) == text;
        let is_text = !text.contains(|c: char| c.is_control() && c != '\n');

        (is_canonical && is_text).then(|| Self { text: text.to_owned(), checkpoint })
    }

    /// The exact text of the checkpoint.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// The parsed checkpoint.
    pub fn checkpoint(&self) -> &Checkpoint {
        &self.checkpoint
    }

    /// The number of entries in the tree.
    pub fn tree_size(&self) -> u64 {
        self.checkpoint.tree_size()
    }

    /// Adds the cosignature in a witness's response. Other lines of the response are ignored. `None` if there
    /// is no valid cosignature of `witness`.
    pub fn with_cosignature(&self, witness: &Witness, response: &str) -> Option<Self> {
        let (body, _) = self.text.split_once("\n\n")?;
        let is_valid = |line: &&str| {
            let with_line_only = Self::parse(&format!("{body}\n\n{line}\n"));
            with_line_only.is_some_and(|note| witness.cosigned_at(&note.checkpoint).is_some())
        };
        let line = response.lines().take(MAX_RESPONSE_LINES).find(is_valid)?;

        Self::parse(&format!("{}{line}\n", self.text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::tests::samples::SampleLog;
    use crate::release_log::ReleaseLog;

    #[test]
    fn a_checkpoint_is_canonical_text_of_at_most_16_kib() {
        let note = |name: &str| format!("{name}\n7\n{}\n\n\u{2014} log AAAAAAAA\n", STANDARD.encode([7; 32]));
        let longest = "a".repeat(16_384 - note("").len());
        for (what, text, is_valid) in [
            ("the longest", note(&longest), true),
            ("too long", note(&format!("{longest}a")), false),
            ("a control character", note("log\u{1b}"), false),
            ("text after the signatures", note("log") + "\nmore\n", false),
        ] {
            assert_eq!(SignedCheckpoint::parse(&text).is_some(), is_valid, "{what}");
        }
    }

    #[test]
    fn only_the_valid_cosignature_in_a_response_is_added() {
        let owner = SampleLog::new("owner");
        let policy = owner.policy("");
        let witness = &policy.release_logs()[0].log.witnesses()[0].witness;
        let cosigned = owner.sign(&ReleaseLog::default());
        let (note, valid) = cosigned.text().split_at(cosigned.text().rfind('\u{2014}').unwrap());
        let add = |response: &str| SignedCheckpoint::parse(note).unwrap().with_cosignature(witness, response);
        // The last bytes of the signature are replaced.
        let invalid = format!("{}AAAAAA==\n", &valid[..valid.len() - 9]);

        assert_eq!(add(&invalid), None);
        assert_eq!(add(&(invalid.repeat(31) + valid)).as_ref(), Some(&cosigned));
        assert_eq!(add(&(invalid.repeat(32) + valid)), None);
    }
}
