//! The trusted logs that `monitor` reads, and the verification of their checkpoints.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::Digest;
use sigstore_types::Checkpoint;

use super::trust::{NamedTrusts, TrustedLog};
use super::trusted_root::parse_not_before;
use super::{PublicKey, TransparencyRequirement, WitnessQuorum};

/// A log whose entries at least one trust of the policy accepts.
pub struct MonitoredLog<'a> {
    log: &'a TrustedLog,
    key: PublicKey,
    witnesses: Vec<&'a WitnessQuorum>,
    /// Whether only entries of a Rekor v2 count.
    requires_v2: bool,
    valid_from: Option<Timestamp>,
    valid_until: Option<Timestamp>,
}

/// The contents of a verified checkpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TreeHead {
    /// The name of the tree; see [`stable_tree_name`].
    pub origin: String,
    /// The number of entries.
    pub size: u64,
    /// The root hash.
    pub root: Digest,
}

/// Whether a checkpoint is the last one of a frozen log (rekor-tiles, `freeze-checkpoint`). Witnesses do not cosign it.
pub fn is_frozen_checkpoint(checkpoint: &str) -> bool {
    let mut body = checkpoint.lines().take_while(|line| !line.is_empty());
    body.any(|line| line.starts_with("Log frozen \u{2014} "))
}

/// The stable name of the tree in a checkpoint origin. Removes the host or Pod name that a Rekor v1 puts
/// before the tree ID.
pub fn stable_tree_name(origin: &str) -> &str {
    let parts = origin.rsplit_once(" - ");
    parts.map_or(origin, |(_, tree)| tree)
}

impl NamedTrusts {
    /// The distinct logs of all trusts that require log entries. Also returns the names of logs with
    /// unsupported key types.
    pub fn monitored_logs(&self) -> (Vec<MonitoredLog<'_>>, BTreeSet<&str>) {
        let mut logs: Vec<MonitoredLog<'_>> = Vec::new();
        let mut unsupported = BTreeSet::new();
        for trust in self.iter() {
            let TransparencyRequirement::Rekor { witnesses, .. } = &trust.transparency else { continue };
            for log in &trust.logs {
                let since = log.valid_for.map(|window| window.start);
                let until = log.valid_for.and_then(|window| window.end);

                // Two logs with one key have different names.
                let is_same_log =
                    |known: &&mut MonitoredLog<'_>| (&known.log.id, known.name()) == (&log.id, log.name());
                if let Some(known) = logs.iter_mut().find(is_same_log) {
                    known.witnesses.push(witnesses);
                    known.requires_v2 &= trust.requires_rekor_v2;
                    // Use the widest validity period of all trusts.
                    known.valid_from = known.valid_from.zip(since).map(|(one, other)| one.min(other));
                    known.valid_until = known.valid_until.zip(until).map(|(one, other)| one.max(other));
                    continue;
                }

                match PublicKey::from_ed25519(log.key.as_bytes())
                    .or_else(|_| PublicKey::from_p256_point(log.key.as_bytes()))
                {
                    Ok(key) => {
                        logs.push(MonitoredLog {
                            log,
                            key,
                            witnesses: vec![witnesses],
                            requires_v2: trust.requires_rekor_v2,
                            valid_from: since,
                            valid_until: until,
                        });
                    }
                    Err(_) => {
                        unsupported.insert(log.name());
                    }
                }
            }
        }

        (logs, unsupported)
    }

    /// Whether the key of the log with this name is valid at any time between `from` and `to`.
    pub fn is_log_valid_between(&self, name: &str, from: Timestamp, to: Timestamp) -> bool {
        let mut logs = self.iter().flat_map(|trust| &trust.logs).filter(|log| log.name() == name);
        logs.any(|log| {
            log.valid_for.is_none_or(|window| window.start <= to && window.end.is_none_or(|end| end >= from))
        })
    }

    /// The start of a certificate's validity, if a trusted authority issued it.
    pub fn verify_certificate_start(&self, certificate: &[u8]) -> Option<Timestamp> {
        let not_before = parse_not_before(certificate)?;
        self.iter().any(|trust| trust.authorities.has_issued(certificate, not_before)).then_some(not_before)
    }
}

impl MonitoredLog<'_> {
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
    pub fn requires_v2(&self) -> bool {
        self.requires_v2
    }

    /// Whether a tree with this [`TreeHead::origin`] can be of this log.
    pub fn is_possible_origin(&self, origin: &str) -> bool {
        let is_number = !origin.is_empty() && origin.bytes().all(|b| b.is_ascii_digit());
        is_number && !self.is_v2() || self.log.is_possible_origin(origin, true)
    }

    /// Whether the log is certainly a Rekor v2. The ID of a Rekor v1 is the hash of its key, but so is the ID of a
    /// Rekor v2 with an ECDSA key.
    pub fn is_v2(&self) -> bool {
        self.log.id.key_id.as_bytes() != self.key.fingerprint().as_bytes()
    }

    /// The end of the validity of the log's key, if there is one.
    pub fn valid_until(&self) -> Option<Timestamp> {
        self.valid_until
    }

    /// The start of the validity of the log's key.
    pub fn valid_from(&self) -> Option<Timestamp> {
        self.valid_from
    }

    /// Verifies the signatures of the log and the required witnesses on a checkpoint.
    ///
    /// # Errors
    /// When the checkpoint belongs to another log, or lacks a valid signature.
    pub fn verify_checkpoint(&self, note: &str) -> Result<TreeHead, String> {
        self.verify_checkpoint_with_known_heads(note, |_| false)
    }

    /// Like [`Self::verify_checkpoint`], but a head that is `is_known` needs no cosignatures.
    ///
    /// # Errors
    /// When the checkpoint is of another log, or lacks a valid signature of the log or the witnesses.
    pub fn verify_checkpoint_with_known_heads(
        &self,
        note: &str,
        is_known: impl Fn(&TreeHead) -> bool,
    ) -> Result<TreeHead, String> {
        let checkpoint = Checkpoint::from_text(note).map_err(|error| error.to_string())?;
        let origin = checkpoint.origin();
        if !self.log.is_possible_origin(origin, true)
            && (self.is_v2() || !self.log.is_possible_origin(origin, false))
        {
            return Err(format!("its origin is {origin:?}, but the log is `{}`", self.name()));
        }

        let id = self.log.id.key_id.as_bytes();
        let mut log_signatures =
            checkpoint.signatures().iter().filter(|line| id.starts_with(line.key_id.as_bytes())).peekable();
        let is_valid = |signature: &[u8]| self.key.is_valid_signature(checkpoint.signed_data(), signature);
        if log_signatures.peek().is_none() || !log_signatures.all(|line| is_valid(line.signature.as_bytes()))
        {
            return Err("the log's key did not sign it".to_owned());
        }

        let head = TreeHead {
            origin: stable_tree_name(origin).to_owned(),
            size: checkpoint.tree_size(),
            root: Digest::from_bytes(*checkpoint.root_hash().as_bytes()),
        };

        let missing_cosignatures =
            self.witnesses.iter().find_map(|witnesses| witnesses.describe_missing_cosignatures(&checkpoint));
        if let Some(why) = missing_cosignatures
            && !is_known(&head)
        {
            return Err(format!("too few witnesses cosigned it; {why}"));
        }

        Ok(head)
    }
}

#[cfg(test)]
mod tests {
    use super::stable_tree_name;

    #[test]
    fn a_tree_is_the_same_on_another_machine() {
        let [one, other] =
            ["rekor-server-7d4f - 1193050959916656506", "rekor.sigstore.dev - 1193050959916656506"];
        assert_eq!(
            (stable_tree_name(one), stable_tree_name(other)),
            ("1193050959916656506", "1193050959916656506")
        );
        assert_eq!(stable_tree_name("log2025-1.rekor.sigstore.dev"), "log2025-1.rekor.sigstore.dev");
    }
}
