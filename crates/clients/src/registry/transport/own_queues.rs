//! The queues of a client that shares none with other clients.

use std::collections::HashMap;
use std::sync::{Arc, Mutex};

use quorate_system::sync::lock;

use super::host::RegistryHost;
use super::queues::HostQueues;
use crate::registry::{Registry, RegistryError};

/// The queues of one client, by the name of their registry.
#[derive(Default)]
pub(in crate::registry) struct OwnQueues(Mutex<HashMap<String, Arc<HostQueues>>>);

impl Registry {
    /// A client whose requests wait for no request of another client. The caller must limit how many such clients run.
    #[must_use]
    pub fn with_own_queues(&self) -> Self {
        Self { own_queues: Some(Arc::default()), ..self.clone() }
    }

    pub(in crate::registry) fn queues_for(&self, host: &RegistryHost) -> Arc<HostQueues> {
        let Some(own) = &self.own_queues else { return host.run.shared_queues.clone() };
        let create = || HostQueues::for_memory_limit(self.memory.max_bytes());
        lock(&own.0).entry(host.name.clone()).or_insert_with(create).clone()
    }

    /// Without shared queues, only the limit of each client bounds the memory. So a larger body is not received at all.
    pub(super) fn check_body_fits(&self, length: u64) -> Result<(), RegistryError> {
        if self.own_queues.is_some() && length > self.memory.max_bytes() {
            return self.memory.add(length);
        }
        Ok(())
    }
}
