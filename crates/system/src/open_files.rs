//! The limit of open files. A terminal on macOS allows 256, but over HTTP/1.1 each concurrent request needs a socket.

use std::sync::OnceLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// macOS can refuse a higher soft limit, even if there is no hard limit (`OPEN_MAX`).
const MAX_SOFT_LIMIT: u64 = 10_240;

static INHERITED_LIMIT: OnceLock<u64> = OnceLock::new();

/// Raises the soft limit of this process as far as the hard limit allows, to at most 10,240. A higher limit stays.
pub fn raise_limit() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(MAX_SOFT_LIMIT, |hard| hard.min(MAX_SOFT_LIMIT));
    let Some(inherited) = limit.current.filter(|soft| *soft < wanted) else { return };

    // Most commands also work with the low limit. The others get a hint with their error.
    if setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit }).is_ok() {
        INHERITED_LIMIT.get_or_init(|| inherited);
    }
}

/// The soft limit with which this process started, if [`raise_limit`] has changed it.
pub fn inherited_limit() -> Option<u64> {
    INHERITED_LIMIT.get().copied()
}
