//! What the test programs and the benchmarks share. The servers are in `quorate_bed`.
//!
//! Most tests begin with a [`TestEnv`].

pub mod flake_project;
pub mod git_server;
pub mod hostile_tenant;
mod keys;
pub mod paused_job;
pub mod peers;
pub mod promote_faults;
mod run;
pub mod schema;
mod snapshot;
pub mod source_tree;
mod test_env;
pub mod timed;
pub mod upstream;
pub mod webhook_client;
pub mod webhook_process;
pub mod webhook_replica;

pub use quorate_bed::waiting;
pub use run::{
    LEAVE_ROOT, ProgramOutput, clean_command, install_program, is_root, print_notice, quorate_program,
    run_git, variables_of, without_root,
};
pub use snapshot::hide_times;
pub use test_env::*;

/// A text as PowerShell's `>` writes it: UTF-16 with a byte order mark.
pub fn encode_as_powershell(text: &str) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect()
}
