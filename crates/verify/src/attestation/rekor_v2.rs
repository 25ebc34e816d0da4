//! The proof that an entry is in a Rekor v2.
//!
//! `sigstore-verify` only accepts the host of a log's URL as the origin of its checkpoints. A private log may have signed
//! an origin with a port or a path, and a stored vote cannot be corrected. So `quorate` checks the proof of each entry,
//! and the library repeats that check for each log whose URL is only a host, as each public log has.
//!
//! The library also compares the validity of the log's key with the clock. Here, only the verified times of the vote count.

use sigstore_types::{Checkpoint, InclusionProof, TransparencyLogEntry};

use super::trust::TrustedLog;

/// Verifies that `log` has signed `checkpoint`, and that its tree contains `entry`. The caller checks the origin.
pub(super) fn verify_inclusion(
    log: &TrustedLog,
    entry: &TransparencyLogEntry,
    proof: &InclusionProof,
    checkpoint: &Checkpoint,
) -> Result<(), String> {
    let leaf = sigstore_merkle::hash_leaf(entry.canonicalized_body.as_bytes());
    let (index, size) = (entry.log_index.get(), checkpoint.tree_size());
    sigstore_merkle::verify_inclusion_proof(&leaf, index, size, &proof.hashes, checkpoint.root_hash())
        .map_err(|error| format!("the inclusion proof is invalid: {error}"))?;

    // Other lines belong to witnesses (C2SP `signed-note`).
    let is_signed = checkpoint.signatures().iter().any(|line| {
        log.id.key_id.as_bytes().starts_with(line.key_id.as_bytes())
            && line.name == checkpoint.origin()
            && log.key.verify(checkpoint.signed_data(), &line.signature).is_ok()
    });
    if !is_signed {
        return Err(format!("the checkpoint has no valid signature of `{}`", log.name()));
    }

    // Nothing would verify it, and another reader could take its time for a proven one.
    if entry.inclusion_promise.is_some() {
        return Err("the entry has an inclusion promise, which a Rekor v2 never gives".to_owned());
    }

    Ok(())
}
