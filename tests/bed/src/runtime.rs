//! The async runtime of all servers. It has its own threads, because tests are blocking functions.

use std::sync::OnceLock;

use tokio::runtime::{Builder, Handle, Runtime};

pub(crate) fn runtime_handle() -> &'static Handle {
    static RUNTIME: OnceLock<Runtime> = OnceLock::new();
    RUNTIME
        .get_or_init(|| {
            Builder::new_multi_thread()
                .worker_threads(2)
                .thread_name("bed")
                .enable_all()
                .build()
                .expect("the operating system grants two threads")
        })
        .handle()
}
