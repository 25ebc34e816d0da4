//! Measures the time and memory of a command. Needs GNU time.

use std::fs;
use std::process::{Command, Output};
use std::time::{Duration, Instant};

use crate::{clean_command, variables_of};

pub struct Measurement {
    pub elapsed: Duration,
    /// The peak memory in MiB.
    pub peak_memory_mib: u64,
    pub output: Output,
}

/// Runs a command with GNU time, in the command's folder and environment.
pub fn measure_command(command: &Command) -> Measurement {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut timed = clean_command("/usr/bin/time");
    timed.args(["-q", "-f", "%M", "-o"]).arg(file.path());
    timed.arg(command.get_program()).args(command.get_args());
    timed.current_dir(command.get_current_dir().unwrap());
    timed.envs(variables_of(command));
    let begun = Instant::now();
    let output = timed.output().unwrap();
    let took = begun.elapsed();
    let memory = fs::read_to_string(file.path()).unwrap().trim().parse::<u64>().unwrap() >> 10;
    Measurement { elapsed: took, peak_memory_mib: memory, output }
}
