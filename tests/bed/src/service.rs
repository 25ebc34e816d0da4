//! The common part of all servers except the registry.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::Bytes;
use http::Response;

use crate::fault::Fault;
use crate::server::Server;
use crate::traffic::RecordedRequest;

/// A server on its own loopback port. It stops when dropped.
pub struct Service<S> {
    server: Server,
    pub(crate) state: Arc<S>,
}

/// The request handler of a [`Service`].
pub trait Serve: Send + Sync + 'static {
    /// The path in the service's URL.
    const PATH: &'static str = "";

    /// Returns the response to a request.
    fn serve(&self, request: &http::Request<Bytes>) -> Response<Bytes>;
}

impl<S: Serve> Service<S> {
    pub(crate) fn spawn(state: S) -> Self {
        Self::spawn_with_address(|_| state)
    }

    /// Starts a service whose state depends on its address.
    pub(crate) fn spawn_with_address(state: impl FnOnce(SocketAddr) -> S) -> Self {
        let mut shared = None;
        let server = Server::start(Duration::ZERO, |address| {
            let state = shared.insert(Arc::new(state(address))).clone();
            move |request: http::Request<Bytes>| {
                let state = state.clone();
                // Runs only when polled: a fault may delay or replace the response.
                async move { state.serve(&request) }
            }
        });
        Self { server, state: shared.expect("the handler was made") }
    }

    /// The URL of the service.
    pub fn url(&self) -> String {
        format!("http://{}{}", self.server.address(), S::PATH)
    }

    /// Makes matching requests fail.
    pub fn add_fault(&self, fault: Fault) {
        self.server.add_fault(fault);
    }

    /// Removes all faults.
    pub fn clear_faults(&self) {
        self.server.clear_faults();
    }

    /// All recorded requests, in order of arrival.
    pub fn requests(&self) -> Vec<RecordedRequest> {
        self.server.requests()
    }

    /// The number of recorded requests.
    pub fn request_count(&self) -> usize {
        self.server.requests().len()
    }

    /// Deletes the recorded requests.
    pub fn clear_requests(&self) {
        self.server.clear_requests();
    }
}

/// A host name that is unique in this process.
pub(crate) fn unique_name(kind: &str) -> String {
    static COUNT: AtomicUsize = AtomicUsize::new(0);
    format!("{kind}-{}.bed.test", COUNT.fetch_add(1, Ordering::Relaxed))
}
