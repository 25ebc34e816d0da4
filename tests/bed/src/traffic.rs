//! The record of a server's requests.

use std::sync::{Arc, Mutex};
use std::time::Instant;

use http::header::{ACCEPT, AUTHORIZATION};

/// A request that a server received.
#[derive(Clone, Debug)]
pub struct RecordedRequest {
    /// The HTTP method.
    pub method: String,
    /// The path, without the query.
    pub path: String,
    /// The query, without the question mark.
    pub query: Option<String>,
    /// The value of each `Accept` header.
    pub accept: Vec<String>,
    /// Whether the request had an `Authorization` header.
    pub authorization: bool,
    /// Whether the client used HTTP/2.
    pub http2: bool,
    /// The status of the response. `None` if there was no response.
    pub status: Option<u16>,
    /// When the server had read the request's headers.
    pub started: Instant,
    /// When the response was ready, or the client had disconnected. `None` before that.
    pub ended: Option<Instant>,
}

impl RecordedRequest {
    /// Whether the method can change data.
    pub fn is_write(&self) -> bool {
        matches!(self.method.as_str(), "PUT" | "POST" | "PATCH" | "DELETE")
    }
}

/// All requests to one server, in order of arrival.
#[derive(Default)]
pub(crate) struct Traffic(Mutex<Requests>);

#[derive(Default)]
struct Requests {
    seen: Vec<(u64, RecordedRequest)>,
    next: u64,
}

impl Traffic {
    pub(crate) fn begin_request(self: &Arc<Self>, head: &http::request::Parts) -> PendingRequest {
        let request = RecordedRequest {
            method: head.method.to_string(),
            path: head.uri.path().to_owned(),
            query: head.uri.query().map(str::to_owned),
            accept: head
                .headers
                .get_all(ACCEPT)
                .iter()
                .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
                .collect(),
            authorization: head.headers.contains_key(AUTHORIZATION),
            http2: head.version == http::Version::HTTP_2,
            status: None,
            started: Instant::now(),
            ended: None,
        };
        let mut requests = self.0.lock().expect("recording never panics");
        let id = requests.next;
        requests.next += 1;
        requests.seen.push((id, request));
        PendingRequest { traffic: self.clone(), id, status: None }
    }

    pub(crate) fn requests(&self) -> Vec<RecordedRequest> {
        let requests = self.0.lock().expect("recording never panics");
        requests.seen.iter().map(|(_, r)| r.clone()).collect()
    }

    pub(crate) fn clear(&self) {
        self.0.lock().expect("recording never panics").seen.clear();
    }
}

/// A request in progress. It ends when this is dropped, which also happens if the client disconnects.
pub(crate) struct PendingRequest {
    traffic: Arc<Traffic>,
    id: u64,
    status: Option<u16>,
}

impl PendingRequest {
    pub(crate) fn record_status(mut self, status: u16) {
        self.status = Some(status);
    }
}

impl Drop for PendingRequest {
    fn drop(&mut self) {
        let mut requests = self.traffic.0.lock().expect("recording never panics");
        if let Some((_, request)) = requests.seen.iter_mut().find(|(id, _)| *id == self.id) {
            request.status = self.status;
            request.ended = Some(Instant::now());
        }
    }
}

/// The length of the longest chain of requests that did not overlap: the number of round trips for which a
/// user has to wait.
pub fn round_trip_depth(requests: &[RecordedRequest]) -> usize {
    let mut spans: Vec<_> = requests.iter().filter_map(|r| Some((r.ended?, r.started))).collect();
    spans.sort();
    let mut depth = 0;
    let mut last_end = None;
    for (ended, started) in spans {
        if last_end.is_none_or(|end| end <= started) {
            depth += 1;
            last_end = Some(ended);
        }
    }
    depth
}
