//! The trusted root for signatures, and the logs, timestamps and witnesses that they need.

use serde::Deserialize;

use crate::attestation::trust::TrustError;
use crate::attestation::{LogOperators, SigstoreTrust, TransparencyRequirement};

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

impl TrustRule {
    /// The trust of this rule, given the JSON of the trusted root that [`Self::source`] names. The program, the webhook and
    /// the release page all create their trusts here.
    pub fn to_trust(&self, root: &[u8]) -> Result<SigstoreTrust, TrustError> {
        let tuf_url = match &self.source {
            TrustedRootSource::Tuf { url, .. } => Some(url.as_str()),
            _ => None,
        };
        let trust = SigstoreTrust::with_operators(root, self.transparency.clone(), &self.operators)?
            .with_tuf_url(tuf_url);
        Ok(if self.only_v2 { trust.require_rekor_v2() } else { trust })
    }

    /// Whether the rule names another trusted root than that of Sigstore's public instance. A file or a TUF repository can be
    /// a copy of the public one.
    pub fn has_private_root(&self) -> bool {
        match &self.source {
            TrustedRootSource::Given | TrustedRootSource::PublicGood => false,
            TrustedRootSource::Staging => true,
            TrustedRootSource::Json(root) => {
                !self.to_trust(root).is_ok_and(|trust| trust.has_log_below("sigstore.dev"))
            }
            TrustedRootSource::Tuf { url, .. } => {
                url.trim_end_matches('/') != "https://tuf-repo-cdn.sigstore.dev"
            }
        }
    }

    /// Why a trust that a caller has created does not do for this rule, if it does not.
    pub fn find_weakness(&self, trust: Option<&SigstoreTrust>) -> Option<&'static str> {
        let Some(trust) = trust else { return Some("was not loaded") };

        let has_named_root = match &self.source {
            TrustedRootSource::Given => true,
            TrustedRootSource::PublicGood => trust.has_log_below("sigstore.dev"),
            TrustedRootSource::Staging => trust.has_log_below("sigstage.dev"),
            TrustedRootSource::Json(root) => trust.has_root(root),
            TrustedRootSource::Tuf { url, .. } => trust.has_tuf_url(url),
        };
        if !has_named_root {
            Some("was loaded with another trusted root than the policy names")
        } else if !trust.requires_at_least(&self.transparency, &self.operators, self.only_v2) {
            Some("was loaded with fewer logs, witnesses or timestamps than the policy requires")
        } else {
            None
        }
    }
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
