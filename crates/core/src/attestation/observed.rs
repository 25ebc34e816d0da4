//! The trusted logs that `monitor` reads, and the verification of their checkpoints.

use std::collections::BTreeSet;

use jiff::Timestamp;
use sigstore_types::Checkpoint;

use super::trust::{Log, Trusts};
use super::trusted_root::starts;
use super::{PublicKey, Transparency, Witnesses};
use crate::oci::Digest;

/// A log whose entries at least one trust of the policy accepts.
pub struct Observed<'a> {
    log: &'a Log,
    key: PublicKey,
    witnesses: Vec<&'a Witnesses>,
    /// Whether only entries of a Rekor v2 count.
    only_v2: bool,
    since: Option<Timestamp>,
    until: Option<Timestamp>,
}

/// The contents of a verified checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head {
    /// The name of the tree; see [`tree_of`].
    pub origin: String,
    /// The number of entries.
    pub size: u64,
    /// The root hash.
    pub root: Digest,
}

/// Whether a checkpoint is the last one of a frozen log (rekor-tiles, `freeze-checkpoint`). Witnesses do not cosign it.
#[doc(hidden)]
pub fn is_frozen(checkpoint: &str) -> bool {
    let mut body = checkpoint.lines().take_while(|line| !line.is_empty());
    body.any(|line| line.starts_with("Log frozen \u{2014} "))
}

/// The stable name of the tree in a checkpoint origin. Removes the host or Pod name that a Rekor v1 puts
/// before the tree ID.
pub fn tree_of(origin: &str) -> &str {
    let parts = origin.rsplit_once(" - ");
    parts.map_or(origin, |(_, tree)| tree)
}

impl Trusts {
    /// The distinct logs of all trusts that require log entries. Also returns the names of logs with
    /// unsupported key types.
    pub fn logs(&self) -> (Vec<Observed<'_>>, BTreeSet<&str>) {
        let (mut logs, mut unknown): (Vec<Observed<'_>>, _) = (Vec::new(), BTreeSet::new());
        for trust in self.all() {
            let Transparency::Rekor { witnesses, .. } = &trust.transparency else { continue };
            for log in &trust.logs {
                let (since, until) =
                    log.valid_for.map_or((None, None), |window| (Some(window.start), window.end));
                // Two logs with one key have different names.
                let is = |known: &&mut Observed<'_>| (&known.log.id, known.name()) == (&log.id, log.name());
                if let Some(known) = logs.iter_mut().find(is) {
                    known.witnesses.push(witnesses);
                    known.only_v2 &= trust.only_v2;
                    // Use the widest validity period of all trusts.
                    known.since = known.since.zip(since).map(|(one, other)| one.min(other));
                    known.until = known.until.zip(until).map(|(one, other)| one.max(other));
                    continue;
                }
                match PublicKey::from_ed25519(&log.key).or_else(|_| PublicKey::from_point(&log.key)) {
                    Ok(key) => {
                        let (witnesses, only_v2) = (vec![witnesses], trust.only_v2);
                        logs.push(Observed { log, key, witnesses, only_v2, since, until });
                    }
                    Err(_) => {
                        unknown.insert(log.name());
                    }
                }
            }
        }
        (logs, unknown)
    }

    /// Whether the key of the log with this name is valid at any time between `from` and `to`.
    #[doc(hidden)]
    pub fn is_log_valid_between(&self, name: &str, from: Timestamp, to: Timestamp) -> bool {
        let mut logs = self.all().flat_map(|trust| &trust.logs).filter(|log| log.name() == name);
        logs.any(|log| {
            log.valid_for.is_none_or(|window| window.start <= to && window.end.is_none_or(|end| end >= from))
        })
    }

    /// The start of a certificate's validity, if a trusted authority issued it.
    pub fn issued(&self, certificate: &[u8]) -> Option<Timestamp> {
        let from = starts(certificate)?;
        self.all().any(|trust| trust.authorities.issued(certificate, from)).then_some(from)
    }
}

impl Observed<'_> {
    /// The log ID from the trusted root, in base64.
    pub fn id(&self) -> String {
        self.log.id.key_id.to_base64()
    }

    /// The name of the log.
    pub fn name(&self) -> &str {
        self.log.name()
    }

    /// The base URL from the trusted root.
    pub fn url(&self) -> &str {
        &self.log.url
    }

    /// Whether only entries of a Rekor v2 count.
    #[doc(hidden)]
    pub fn only_v2(&self) -> bool {
        self.only_v2
    }

    /// Whether a tree with this [`Head::origin`] can be of this log.
    #[doc(hidden)]
    pub fn may_have(&self, origin: &str) -> bool {
        let is_number = !origin.is_empty() && origin.bytes().all(|b| b.is_ascii_digit());
        is_number && !self.is_v2() || self.log.is_called(origin, true)
    }

    /// Whether the log is certainly a Rekor v2. The ID of a Rekor v1 is the hash of its key, but so is the ID of a
    /// Rekor v2 with an ECDSA key.
    pub fn is_v2(&self) -> bool {
        self.log.id.key_id.as_bytes() != self.key.fingerprint().as_bytes()
    }

    /// The end of the validity of the log's key, if there is one.
    pub fn until(&self) -> Option<Timestamp> {
        self.until
    }

    /// The start of the validity of the log's key.
    pub fn since(&self) -> Option<Timestamp> {
        self.since
    }

    /// Verifies the signatures of the log and the required witnesses on a checkpoint.
    ///
    /// # Errors
    /// When the checkpoint belongs to another log, or lacks a valid signature.
    pub fn head(&self, note: &str) -> Result<Head, String> {
        self.head_unless(note, |_| false)
    }

    /// Like [`Self::head`], but a head that is `is_known` needs no cosignatures.
    ///
    /// # Errors
    /// When the checkpoint is of another log, or lacks a valid signature of the log or the witnesses.
    #[doc(hidden)]
    pub fn head_unless(&self, note: &str, known: impl Fn(&Head) -> bool) -> Result<Head, String> {
        let checkpoint = Checkpoint::from_text(note).map_err(|error| error.to_string())?;
        let origin = checkpoint.origin();
        if !self.log.is_called(origin, true) && (self.is_v2() || !self.log.is_called(origin, false)) {
            return Err(format!("its origin is {origin:?}, but the log is `{}`", self.name()));
        }
        let id = self.log.id.key_id.as_bytes();
        let mut ours =
            checkpoint.signatures().iter().filter(|line| id.starts_with(line.key_id.as_bytes())).peekable();
        let holds = |signature: &[u8]| self.key.verifies(checkpoint.signed_data(), signature);
        if ours.peek().is_none() || !ours.all(|line| holds(line.signature.as_bytes())) {
            return Err("the log's key did not sign it".to_owned());
        }
        let head = Head {
            origin: tree_of(origin).to_owned(),
            size: checkpoint.tree_size(),
            root: Digest::from_bytes(*checkpoint.root_hash().as_bytes()),
        };
        let lacking = self.witnesses.iter().find_map(|witnesses| witnesses.lacking(Some(&checkpoint)));
        match lacking.filter(|_| !known(&head)) {
            Some(why) => Err(format!("too few witnesses cosigned it; {why}")),
            None => Ok(head),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::tree_of;

    #[test]
    fn a_tree_is_the_same_on_another_machine() {
        let [one, other] =
            ["rekor-server-7d4f - 1193050959916656506", "rekor.sigstore.dev - 1193050959916656506"];
        assert_eq!((tree_of(one), tree_of(other)), ("1193050959916656506", "1193050959916656506"));
        assert_eq!(tree_of("log2025-1.rekor.sigstore.dev"), "log2025-1.rekor.sigstore.dev");
    }
}
