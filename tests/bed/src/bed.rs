use crate::{Registry, RegistryOptions, RekorV2, Tsa, trusted_root};

/// The servers that a release needs, from signing to promotion.
pub struct Bed {
    /// The registry for images and bundles.
    pub registry: Registry,
    /// The transparency log for signatures.
    pub log: RekorV2,
    /// The timestamp authority for signatures.
    pub tsa: Tsa,
}

impl Bed {
    /// Starts the servers.
    pub fn start(options: RegistryOptions) -> Bed {
        Bed { registry: Registry::start(options), log: RekorV2::start(), tsa: Tsa::start() }
    }

    /// The trusted root for this log and this timestamp authority.
    pub fn trusted_root(&self) -> serde_json::Value {
        trusted_root(&[&self.log], &[&self.tsa])
    }
}
