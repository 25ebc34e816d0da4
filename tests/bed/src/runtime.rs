//! The async runtime of all servers. It has its own threads, because tests are blocking functions.

use std::sync::OnceLock;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::runtime::{Builder, Handle, Runtime};

/// macOS can refuse a higher soft limit.
const MAX_OPEN_FILES: u64 = 10_240;

pub(crate) fn runtime_handle() -> &'static Handle {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    RUNTIME
        .get_or_init(|| {
            raise_open_file_limit();
            Builder::new_multi_thread()
                .worker_threads(2)
                .thread_name("bed")
                .enable_all()
                .build()
                .expect("the operating system grants two threads")
        })
        .handle()
}

/// The servers of all running tests share one limit, which is 256 in a terminal on macOS.
fn raise_open_file_limit() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(MAX_OPEN_FILES, |hard| hard.min(MAX_OPEN_FILES));
    if limit.current.is_some_and(|soft| soft < wanted) {
        setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit })
            .expect("the soft limit may rise to the hard limit");
    }
}
