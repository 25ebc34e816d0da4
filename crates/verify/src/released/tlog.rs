//! The released names of methods in `tlog`.

use jiff::Timestamp;
use sigstore_types::Checkpoint;

use crate::attestation::Witness;
use crate::tlog::note::SignedCheckpoint;
use crate::tlog::policy::LogPolicy;
use crate::tlog::proof::InclusionProof;
use crate::tlog::tiles::Tile;

#[doc(hidden)]
impl SignedCheckpoint {
    /// The released name of [`Self::tree_size`].
    pub fn size(&self) -> u64 {
        self.tree_size()
    }

    /// Whether both are checkpoints of the same tree, whatever their signatures.
    pub fn has_same_body(&self, other: &Self) -> bool {
        self.checkpoint().signed_data() == other.checkpoint().signed_data()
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

#[doc(hidden)]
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

#[doc(hidden)]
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

#[doc(hidden)]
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
