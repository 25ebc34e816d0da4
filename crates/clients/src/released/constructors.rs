//! Released constructors that take a [`Registry`], and only use its HTTP client.

use crate::http::service::ServiceClient;
use crate::registry::Registry;
use crate::sigstore::trust::TrustedRootLoader;

impl ServiceClient {
    /// Uses the connections and the deadline of `registry`.
    pub fn new(registry: &Registry) -> Self {
        Self::with_client(registry.http())
    }
}

impl TrustedRootLoader {
    /// Creates a loader with the connections and the deadline of `registry`. If `offline` is set, it contacts no TUF
    /// repository.
    pub fn new(registry: &Registry, offline: bool) -> Self {
        Self::with_client(registry.http(), offline)
    }
}
