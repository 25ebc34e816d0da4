//! The trusted root for signatures, and the logs, timestamps and witnesses that they need.

use crate::attestation::{LogOperators, TransparencyRequirement};

/// The trusted root for signatures, and the proofs that a signature needs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct TrustRule {
    /// The source of the trusted root.
    pub source: TrustedRootSource,
    /// The proofs that a signature needs.
    pub transparency: TransparencyRequirement,
    /// How many operators must run the logs of a signature.
    pub operators: LogOperators,
    /// Whether only entries of a Rekor v2 count.
    pub only_v2: bool,
}

/// The source of a trusted root.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum TrustedRootSource {
    /// The trusted root that the command is given.
    #[default]
    Given,
    /// The public-good instance of Sigstore.
    PublicGood,
    /// The staging instance of Sigstore.
    Staging,
    /// A file that the policy names. The digest of the policy pins its content.
    Json(Vec<u8>),
    /// A TUF repository.
    Tuf {
        /// The address of the repository.
        url: String,
        /// The initial `root.json`. The digest of the policy pins it.
        root: Vec<u8>,
    },
}
