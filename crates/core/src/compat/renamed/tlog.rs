//! The released names of renamed items of `tlog`.

use jiff::Timestamp;
use sigstore_types::Checkpoint;

use crate::attestation::Witness;
use crate::tlog::note::SignedCheckpoint;
use crate::tlog::policy::LogPolicy;
use crate::tlog::proof::InclusionProof;
use crate::tlog::tiles::Tile;

pub(crate) mod merkle {
    pub use crate::tlog::merkle::{
        MerkleFrontier as Frontier, consistency_proof as growth, frontier_before as before,
        hash_leaf as leaf, inclusion_proof as inclusion, root_from_inclusion_proof as root, tree_hash as all,
    };
}

pub(crate) mod root {
    pub use crate::tlog::{InclusionProof as Proof, SignedCheckpoint as Note};
}

pub(crate) mod note {
    pub use crate::tlog::note::SignedCheckpoint as Note;
}

pub(crate) mod policy {
    pub use crate::tlog::policy::PolicyWitness as Known;
}

pub(crate) mod proof {
    pub use crate::tlog::proof::{InclusionProof as Proof, InclusionProofError as ProofError};
}

pub(crate) mod tiles {
    pub use crate::tlog::tiles::{
        frontier_from_tiles as frontier, list_entry_tiles as entries, list_frontier_tiles as edge,
        split_tile_entries as split,
    };
}

impl SignedCheckpoint {
    /// The released name of [`Self::tree_size`].
    pub fn size(&self) -> u64 {
        self.tree_size()
    }

    /// The released name of [`Self::has_same_body`].
    pub fn says_what(&self, other: &Self) -> bool {
        self.has_same_body(other)
    }

    /// The released name of [`Self::with_cosignature`].
    pub fn cosigned(&self, witness: &Witness, response: &str) -> Option<Self> {
        self.with_cosignature(witness, response)
    }
}

impl LogPolicy {
    /// The released name of [`Self::requires_witnesses`].
    pub fn asks_witnesses(&self) -> bool {
        self.requires_witnesses()
    }

    /// The released name of [`Self::is_signed_by_trusted_log`].
    pub fn signed(&self, checkpoint: &Checkpoint) -> bool {
        self.is_signed_by_trusted_log(checkpoint)
    }

    /// The released name of [`Self::verify_cosignature_time`].
    pub fn seen(&self, checkpoint: &Checkpoint) -> Result<Option<Timestamp>, String> {
        self.verify_cosignature_time(checkpoint)
    }

    /// The released name of [`Self::smallest_quorum_size`].
    pub fn least(&self) -> Option<u32> {
        self.smallest_quorum_size()
    }

    /// The released name of [`Self::allows_split_view`].
    pub fn may_part(&self) -> bool {
        self.allows_split_view()
    }
}

impl InclusionProof {
    /// The released name of [`Self::with_entry`].
    #[must_use]
    pub fn with(self, entry: Vec<u8>) -> Self {
        self.with_entry(entry)
    }

    /// The released name of [`Self::signed_checkpoint`].
    pub fn note(&self) -> &crate::tlog::SignedCheckpoint {
        self.signed_checkpoint()
    }

    /// The released name of [`Self::proves_inclusion_of`].
    pub fn holds(&self, entry: &[u8]) -> bool {
        self.proves_inclusion_of(entry)
    }
}

impl Tile {
    /// The released name of [`Self::to_full_tile`].
    pub fn whole(&self) -> Self {
        self.to_full_tile()
    }

    /// The released name of [`Self::is_full`].
    pub fn is_whole(&self) -> bool {
        self.is_full()
    }

    /// The released name of [`Self::first_entry_index`].
    pub fn first(&self) -> u64 {
        self.first_entry_index()
    }
}
