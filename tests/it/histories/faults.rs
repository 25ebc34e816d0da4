//! The faults that disturb one command. They count requests, not seconds, so they do not depend on the load.

use std::collections::BTreeMap;

use quorate_bed::{CannedResponse, Exchange, Resource, Store};
pub use rustix::process::Signal;
use serde_json::json;

use super::steps::RepositoryRole;

/// The `attempts` of a failure that does not end.
pub const LASTING: usize = usize::MAX;
/// How many new tags [`Fault::LateTags`] hides. More would only cost time.
const MAX_LATE_TAGS: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Fault {
    /// Requests fail from the trigger on, until the command has tried one of them `attempts` times.
    Failure {
        trigger: Trigger,
        failure: Failure,
        attempts: usize,
    },
    Signal {
        trigger: Trigger,
        signal: Signal,
    },
    /// Each new tag is missing for its next reads.
    LateTags {
        reads: usize,
    },
    /// The referrers API does not list new manifests, also after the command has ended.
    LateListing,
}

/// The first request of a class after `skip` others of this class.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Trigger {
    pub requests: Requests,
    pub skip: usize,
}

/// A class of requests.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Requests {
    All,
    TagLists,
    /// Reads of tags that are not for votes.
    TagReads,
    /// Reads of the lists of referrers, and of the tags for votes.
    Votes,
    Writes,
    Origin,
    Mirror,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Failure {
    BadGateway,
    /// The registry is stopped, and its proxy returns 404, also for `/v2/`.
    ProxyNotFound,
    TooManyRequests,
    /// Status 403 with the words "secondary rate limit", as GHCR returns it.
    SecondaryRateLimit,
    ClosedConnection,
    /// The registry processes the request, and then closes the connection.
    LostResponse,
    /// Status 403 for any other reason. It is not an outage.
    Denied,
}

impl Fault {
    /// A failure of all requests.
    pub fn lasting(failure: Failure) -> Self {
        Self::Failure { trigger: Trigger { requests: Requests::All, skip: 0 }, failure, attempts: LASTING }
    }

    pub fn is_outage(self) -> bool {
        matches!(self, Self::Failure { failure, .. } if failure != Failure::Denied)
    }

    pub fn only_affects_mirror(self) -> bool {
        matches!(self, Self::Failure { trigger, .. } if trigger.requests == Requests::Mirror)
    }

    /// Whether the command gets no access at all.
    pub fn is_total_outage(self) -> bool {
        Failure::ALL.map(Self::lasting).contains(&self)
    }
}

impl Requests {
    pub fn includes(self, request: &Exchange) -> bool {
        let Some((repository, resource)) = Resource::parse(&request.path) else { return self == Self::All };
        let class = match resource {
            _ if request.is_write() => Self::Writes,
            Resource::Tags => Self::TagLists,
            Resource::Referrers(_) => Self::Votes,
            Resource::Tag(tag) if tag.starts_with("sha256-") => Self::Votes,
            Resource::Tag(_) => Self::TagReads,
            Resource::Manifest(_) | Resource::Blob(_) | Resource::Upload => Self::All,
        };
        self == Self::All
            || self == class
            || self == Self::Origin && repository == RepositoryRole::Origin.path()
            || self == Self::Mirror && repository == RepositoryRole::Mirror.path()
    }
}

impl Failure {
    /// The failures that a command with `--wait` must outlast.
    pub const OUTAGES: [Self; 5] = [
        Self::BadGateway,
        Self::ProxyNotFound,
        Self::TooManyRequests,
        Self::SecondaryRateLimit,
        Self::ClosedConnection,
    ];
    pub const ALL: [Self; 7] = [
        Self::BadGateway,
        Self::ProxyNotFound,
        Self::TooManyRequests,
        Self::SecondaryRateLimit,
        Self::ClosedConnection,
        Self::LostResponse,
        Self::Denied,
    ];

    fn respond(self, request: &Exchange, store: &mut Store) -> Option<CannedResponse> {
        let deny = |message: &str| {
            let body = json!({"errors": [{"code": "DENIED", "message": message}]});
            CannedResponse::status(403).body("application/json", body.to_string())
        };
        match self {
            Self::BadGateway => Some(CannedResponse::status(502)),
            Self::ProxyNotFound => Some(CannedResponse::proxy_not_found()),
            Self::TooManyRequests => Some(CannedResponse::status(429).header("retry-after", "0")),
            Self::SecondaryRateLimit => Some(deny("You have exceeded a secondary rate limit.")),
            Self::Denied => Some(deny("requested access to the resource is denied")),
            Self::ClosedConnection => None,
            Self::LostResponse => {
                store.serve(request);
                None
            }
        }
    }
}

/// Applies a fault to the requests of one command.
#[derive(Default)]
pub struct Injector {
    /// The fault, until it ends.
    fault: Option<Fault>,
    /// The fault, from the moment at which it had an effect.
    pub fired: Option<Fault>,
    /// The signal that the command must get now.
    pub due_signal: Option<Signal>,
    /// How many requests were in the class of the trigger.
    matching_requests: usize,
    /// For each path, how many of its requests have failed.
    failures: BTreeMap<String, usize>,
}

impl Injector {
    pub fn new(fault: Option<Fault>) -> Self {
        Self { fault, ..Self::default() }
    }

    /// Whether the fault has begun, and has not ended.
    pub fn is_active(&self) -> bool {
        self.fired.is_some() && self.fault.is_some()
    }

    pub fn end_fault(&mut self) {
        self.fault = None;
    }

    /// Returns the response to a request, or `None` to close the connection.
    pub fn serve(&mut self, request: &Exchange, store: &mut Store) -> Option<CannedResponse> {
        let fault = self.fault;
        match fault {
            Some(Fault::Failure { failure: Failure::ProxyNotFound, .. })
                if self.is_active() && request.path == "/v2/" =>
            {
                return Failure::ProxyNotFound.respond(request, store);
            }
            Some(Fault::Failure { trigger, failure, attempts }) if self.is_triggered(trigger, request) => {
                let failures = self.count_failure(request);
                if failures == attempts {
                    self.end_fault();
                }
                // A command waits for a rate limit until its time limit. An outage ends the command sooner.
                if attempts == LASTING
                    && failures > 1
                    && matches!(failure, Failure::TooManyRequests | Failure::SecondaryRateLimit)
                {
                    return Failure::BadGateway.respond(request, store);
                }
                return failure.respond(request, store);
            }
            Some(Fault::Signal { trigger, signal }) if self.is_triggered(trigger, request) => {
                self.fired = self.fault.take();
                self.due_signal = Some(signal);
            }
            Some(Fault::LateTags { reads }) if self.is_late(request, store, reads) => {
                self.count_failure(request);
                return Some(CannedResponse::registry_error(404, "MANIFEST_UNKNOWN"));
            }
            Some(Fault::LateListing) if store.has_referrers_api() => self.hide_from_list(request, store),
            _ => {}
        }
        Some(store.serve(request))
    }

    fn is_triggered(&mut self, trigger: Trigger, request: &Exchange) -> bool {
        let is_matching = trigger.requests.includes(request);
        self.matching_requests += usize::from(is_matching);
        is_matching && self.matching_requests > trigger.skip
    }

    /// Returns how often requests for this path have failed, including this one.
    fn count_failure(&mut self, request: &Exchange) -> usize {
        self.fired = self.fault;
        let count = self.failures.entry(request.path.clone()).or_default();
        *count += 1;
        *count
    }

    /// Whether the request reads a new tag that is still missing. Remembers the tags that the command creates.
    fn is_late(&mut self, request: &Exchange, store: &Store, reads: usize) -> bool {
        let Some((repository, Resource::Tag(tag))) = Resource::parse(&request.path) else { return false };
        if !request.is_write() {
            return self.failures.get(&request.path).is_some_and(|count| *count < reads);
        }
        if store.repository(repository).find(tag).is_none() && self.failures.len() < MAX_LATE_TAGS {
            self.failures.insert(request.path.clone(), 0);
        }
        false
    }

    fn hide_from_list(&mut self, request: &Exchange, store: &mut Store) {
        if let Some((repository, Resource::Manifest(digest))) = Resource::parse(&request.path)
            && request.method == "PUT"
        {
            store.repository_mut(repository).unlisted.insert(digest.to_owned());
            self.fired = self.fault;
        }
    }
}
