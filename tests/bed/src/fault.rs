//! Faults that tests add to a server.

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde_json::json;
use tokio::sync::watch;

/// The header that distribution adds to every response.
pub(crate) const API_VERSION: (&str, &str) = ("docker-distribution-api-version", "registry/2.0");

/// A rule that makes matching requests to a server fail.
///
/// The first rule that matches, in the order in which they were added, applies to a request.
#[derive(Clone, Debug)]
pub struct Fault {
    /// The method to match. `None` matches all.
    pub method: Option<String>,
    /// A text that path and query must contain. The empty string matches all.
    pub path_contains: String,
    /// How many matching requests succeed before the rule applies.
    pub skip: usize,
    /// To how many requests the rule applies. `None` for all.
    pub times: Option<usize>,
    /// The kind of failure.
    pub action: FaultAction,
}

/// How a [`Fault`] makes a request fail.
#[derive(Clone, Debug)]
pub enum FaultAction {
    /// Return this response, and do not process the request.
    Status(CannedResponse),
    /// Close the connection in the middle of the body. `Content-Length` has the full length.
    HalfBody,
    /// Return only the first half of the body, with the matching `Content-Length`. Clients can detect this
    /// only by the digest.
    Truncate,
    /// Return the correct status and headers with this body.
    Replace(Vec<u8>),
    /// Never respond, and do not process the request.
    Hang,
    /// Reset the connection, and do not process the request.
    Reset,
    /// Delay the correct response.
    Delay(Duration),
    /// Process the request when the gate is open.
    Hold(Gate),
    /// Return this response when the gate is open, and do not process the request.
    HeldStatus(Gate, CannedResponse),
    /// Process the request, but return this response: a write that succeeded and looks failed.
    AfterWriteStatus(CannedResponse),
    /// Process the request, but never respond.
    AfterWriteHang,
    /// Return an HTML page with status 200, like a captive portal or a misconfigured proxy.
    Html,
    /// Docker Hub's limit on pulls. Each response states the remaining pulls, and each successful GET request uses one. Without
    /// one, such a request gets a 429.
    PullQuota { limit: usize, remaining: Arc<AtomicUsize> },
}

/// Holds requests until a test opens it, so that the test can act between two requests of a client.
#[derive(Clone, Debug, Default)]
pub struct Gate {
    is_open: watch::Sender<bool>,
    is_reached: Arc<AtomicBool>,
}

impl Gate {
    /// A rule that holds all requests at this gate.
    pub fn fault(&self) -> Fault {
        Fault::new(FaultAction::Hold(self.clone()))
    }

    /// Whether a request has arrived.
    pub fn is_reached(&self) -> bool {
        self.is_reached.load(Ordering::SeqCst)
    }

    /// Lets the waiting requests pass, and all later ones.
    pub fn open(&self) {
        self.is_open.send_replace(true);
    }

    pub(crate) async fn wait_until_open(&self) {
        self.is_reached.store(true, Ordering::SeqCst);
        // This cannot fail, because `self` holds the sender.
        let _ = self.is_open.subscribe().wait_for(|is_open| *is_open).await;
    }
}

/// A response that a [`Fault`] returns.
#[derive(Clone, Debug)]
pub struct CannedResponse {
    /// The HTTP status.
    pub code: u16,
    /// Additional headers, such as `Retry-After`.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Vec<u8>,
    /// The `Content-Type`, if any.
    pub content_type: Option<String>,
}

impl CannedResponse {
    /// A response without a body.
    pub fn status(code: u16) -> CannedResponse {
        CannedResponse { code, headers: Vec::new(), body: Vec::new(), content_type: None }
    }

    /// An error as distribution returns it, with its document and headers.
    pub fn registry_error(status: u16, code: &str) -> CannedResponse {
        let body = json!({"errors": [{"code": code, "message": code.to_lowercase().replace('_', " ")}]});
        CannedResponse::status(status)
            .header(API_VERSION.0, API_VERSION.1)
            .body("application/json", body.to_string())
    }

    /// The response of Traefik to every request while the server behind it is stopped.
    pub fn proxy_not_found() -> CannedResponse {
        CannedResponse::status(404).body("text/plain; charset=utf-8", "404 page not found\n")
    }

    /// Adds a header.
    pub fn header(mut self, name: &str, value: &str) -> CannedResponse {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Sets the body and its `Content-Type`.
    pub fn body(mut self, content_type: &str, body: impl Into<Vec<u8>>) -> CannedResponse {
        self.content_type = Some(content_type.to_owned());
        self.body = body.into();
        self
    }
}

impl Fault {
    /// A rule for all requests.
    pub fn new(action: FaultAction) -> Fault {
        Fault { method: None, path_contains: String::new(), skip: 0, times: None, action }
    }

    /// Returns this status without a body for all requests.
    pub fn status(code: u16) -> Fault {
        Fault::new(FaultAction::Status(CannedResponse::status(code)))
    }

    /// Returns a registry's error for a missing manifest.
    pub fn manifest_unknown() -> Fault {
        Fault::new(FaultAction::Status(CannedResponse::registry_error(404, "MANIFEST_UNKNOWN")))
    }

    /// Returns [a proxy's 404](CannedResponse::proxy_not_found).
    pub fn proxy_not_found() -> Fault {
        Fault::new(FaultAction::Status(CannedResponse::proxy_not_found()))
    }

    /// Limits the rule to requests with this method.
    pub fn method(mut self, method: &str) -> Fault {
        self.method = Some(method.to_owned());
        self
    }

    /// Limits the rule to requests whose path and query contain `part`.
    pub fn path(mut self, part: &str) -> Fault {
        self.path_contains = part.to_owned();
        self
    }

    /// Lets this many matching requests succeed first.
    pub fn skip(mut self, count: usize) -> Fault {
        self.skip = count;
        self
    }

    /// Applies the rule only this many times.
    pub fn times(mut self, count: usize) -> Fault {
        self.times = Some(count);
        self
    }

    fn matches(&self, method: &str, path_and_query: &str) -> bool {
        self.method.as_deref().is_none_or(|m| m == method) && path_and_query.contains(&self.path_contains)
    }
}

/// The rules of one server. Their counts decrease when they apply.
#[derive(Default)]
pub(crate) struct Faults(Mutex<Vec<Fault>>);

impl Faults {
    pub(crate) fn add(&self, fault: Fault) {
        self.0.lock().expect("no rule panics").push(fault);
    }

    pub(crate) fn clear(&self) {
        self.0.lock().expect("no rule panics").clear();
    }

    pub(crate) fn next_action(&self, method: &str, path_and_query: &str) -> Option<FaultAction> {
        for fault in self.0.lock().expect("no rule panics").iter_mut() {
            if fault.times == Some(0) || !fault.matches(method, path_and_query) {
                continue;
            }
            if fault.skip > 0 {
                fault.skip -= 1;
                continue;
            }
            fault.times = fault.times.map(|times| times - 1);
            return Some(fault.action.clone());
        }
        None
    }
}
