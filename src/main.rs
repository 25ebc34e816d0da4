//! Parse, run, exit.

use std::panic;
use std::process::{self, ExitCode};

/// The exit code of a bug.
const EXIT_CODE_BUG: i32 = 101;

/// The allocator of musl maps and unmaps each buffer of a download, which takes as long as hashing it.
#[cfg(target_env = "musl")]
#[global_allocator]
static ALLOCATOR: dlmalloc::GlobalDlmalloc = dlmalloc::GlobalDlmalloc;

fn main() -> ExitCode {
    let print_panic = panic::take_hook();
    panic::set_hook(Box::new(move |bug| {
        print_panic(bug);
        exit_after_panic();
    }));

    quorate_system::open_files::raise_limit();
    quorate::cli::run_with_version(std::env::args_os(), quorate_version::version_with_commit!())
}

#[allow(clippy::exit, reason = "without unwinding, a panic would end in a signal")]
fn exit_after_panic() -> ! {
    process::exit(EXIT_CODE_BUG)
}
