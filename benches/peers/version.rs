//! Which version of a peer is measured.

use std::path::Path;
use std::{fs, str};

use quorate_support::clean_command;
use quorate_support::peers::project::combined_output;

/// The version, in the words of the program or of the Go toolchain that built it.
pub(crate) fn detect_version(program: &Path) -> String {
    let binary = fs::read(program).unwrap();
    find_go_module_version(&binary).unwrap_or_else(|| {
        let ask = |argument| {
            let output = combined_output(&clean_command(program).arg(argument).output().unwrap());
            let mut words = output.lines().next()?.split([' ', ',']);
            words.find(|word| word.starts_with(|c: char| c.is_ascii_digit())).map(str::to_owned)
        };
        ask("--version").or_else(|| ask("version")).unwrap_or_else(|| "unknown".to_owned())
    })
}

/// What `go version -m` shows of the main module.
fn find_go_module_version(binary: &[u8]) -> Option<String> {
    const LINE: &[u8] = b"\nmod\t";
    binary.windows(LINE.len()).enumerate().filter(|(_, window)| *window == LINE).find_map(|(at, _)| {
        let line = binary[at + LINE.len()..].split(|byte| *byte == b'\n').next()?;
        let version = str::from_utf8(line).ok()?.split('\t').nth(1)?;
        version.starts_with('v').then(|| version.trim_start_matches('v').to_owned())
    })
}
