//! Transparency logs, as specified by RFC 6962 and C2SP.
//!
//! ```text
//! merkle     Merkle trees: roots, inclusion and consistency proofs
//! policy     trusted logs, and the witnesses that must have cosigned a checkpoint
//! tiles      the files of a tiled log
//! note       checkpoints, to which witnesses add cosignatures
//! proof      offline proofs that an entry is in a log
//! ```

pub mod merkle;
pub mod note;
pub mod policy;
pub mod proof;
pub mod tiles;

pub use note::SignedCheckpoint;
pub use policy::LogPolicy;
pub use proof::InclusionProof;
