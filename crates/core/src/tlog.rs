//! Transparency logs, as specified by RFC 6962 and C2SP.

pub use quorate_verify::tlog::{InclusionProof, LogPolicy, SignedCheckpoint};
#[doc(hidden)]
pub use quorate_verify::tlog::{InclusionProof as Proof, SignedCheckpoint as Note};

/// Merkle trees (RFC 6962, section 2.1): roots, inclusion proofs and consistency proofs.
pub mod merkle {
    pub use quorate_verify::tlog::merkle::{
        MerkleFrontier, consistency_proof, frontier_before, hash_leaf, inclusion_proof,
        root_from_inclusion_proof, tree_hash,
    };
    #[doc(hidden)]
    pub use quorate_verify::tlog::merkle::{
        MerkleFrontier as Frontier, consistency_proof as growth, frontier_before as before,
        hash_leaf as leaf, inclusion_proof as inclusion, root_from_inclusion_proof as root, tree_hash as all,
    };
}

/// Checkpoints as text, to which witnesses add cosignatures (C2SP `signed-note`).
pub mod note {
    pub use quorate_verify::tlog::note::SignedCheckpoint;
    #[doc(hidden)]
    pub use quorate_verify::tlog::note::SignedCheckpoint as Note;
}

/// Policy files for transparency logs (C2SP `tlog-policy`): the trusted logs, and the witnesses that must have
/// cosigned their checkpoints.
pub mod policy {
    #[doc(hidden)]
    pub use quorate_verify::tlog::policy::PolicyWitness as Known;
    pub use quorate_verify::tlog::policy::{LogPolicy, LogPolicyError, PolicyWitness};
}

/// Offline proofs that an entry is in a log (C2SP `tlog-proof`).
pub mod proof {
    pub use quorate_verify::tlog::proof::{InclusionProof, InclusionProofError};
    #[doc(hidden)]
    pub use quorate_verify::tlog::proof::{InclusionProof as Proof, InclusionProofError as ProofError};
}

/// The files of a tiled log (C2SP `tlog-tiles`). Each has 256 hashes or entries. The last one may be partial.
pub mod tiles {
    pub use quorate_verify::tlog::tiles::{
        Tile, frontier_from_tiles, list_entry_tiles, list_frontier_tiles, split_tile_entries,
    };
    #[doc(hidden)]
    pub use quorate_verify::tlog::tiles::{
        frontier_from_tiles as frontier, list_entry_tiles as entries, list_frontier_tiles as edge,
        split_tile_entries as split,
    };
}
