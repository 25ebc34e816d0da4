//! The trusted root for signatures, and the logs, timestamps and witnesses that they need.

use serde::Deserialize;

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

/// A value of `transparency` in a policy, or of `--transparency`. Each level is weaker than the next one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum TransparencyLevel {
    None,
    Timestamp,
    #[default]
    Rekor,
    RekorV2,
}

impl TransparencyLevel {
    pub const ALL: [Self; 4] = [Self::Rekor, Self::RekorV2, Self::Timestamp, Self::None];

    pub fn required_by(rule: &TrustRule) -> Self {
        match rule.transparency {
            TransparencyRequirement::None => Self::None,
            TransparencyRequirement::Timestamp => Self::Timestamp,
            TransparencyRequirement::Rekor { .. } if rule.only_v2 => Self::RekorV2,
            TransparencyRequirement::Rekor { .. } => Self::Rekor,
        }
    }

    pub fn has_log(self) -> bool {
        self >= Self::Rekor
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::None => "none",
            Self::Timestamp => "timestamp",
            Self::Rekor => "rekor",
            Self::RekorV2 => "rekor-v2",
        }
    }

    /// The lines that set this level for all builders of a policy. Empty for the default.
    pub fn to_policy_table(self) -> String {
        if self == Self::default() {
            return String::new();
        }
        format!("\n[trust.default]\ntransparency = \"{}\"\n", self.as_str())
    }
}
