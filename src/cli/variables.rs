//! The environment variables of options.

use std::ffi::OsStr;

use clap::{ArgMatches, Command};
use quorate_types::error::Error;

/// Each variable that no option reads any more, and the variable that has replaced it.
const FORMER_VARIABLES: [(&str, &str); 13] = [
    ("QUORATE_ANCHOR", "QUORATE_RELEASE_LOG_KEY"),
    ("QUORATE_ARCH", "QUORATE_ASSEMBLE_SUFFIX"),
    ("QUORATE_ATTACH_TO", "QUORATE_VOTES_TO"),
    ("QUORATE_ATTEST_BUNDLE", "QUORATE_ATTEST_VOTES"),
    ("QUORATE_BUNDLE", "QUORATE_VOTES"),
    ("QUORATE_BUNDLE_OUT", "QUORATE_VOTE_OUT"),
    ("QUORATE_EVIDENCE", "QUORATE_VOTES_IN"),
    ("QUORATE_EVIDENCE_FROM", "QUORATE_VOTES_FROM"),
    ("QUORATE_EXPLAIN_SPLIT", "QUORATE_EXPLAIN_DISSENT"),
    ("QUORATE_MONITOR_RECORD", "QUORATE_SIGNATURE_LIST"),
    ("QUORATE_PACK", "QUORATE_OFFLINE_BUNDLE"),
    ("QUORATE_PLATFORMS", "QUORATE_ASSEMBLE_PLATFORM"),
    ("QUORATE_SYSTEM", "QUORATE_BUILD_PLATFORM"),
];

/// Fails if the former variable of an option of the selected command has a value. Ignoring it could hide a dissent.
pub(super) fn refuse_former_variables(command: &Command, matches: &ArgMatches) -> Result<(), Error> {
    for (former, today) in FORMER_VARIABLES {
        let has_option = || command.get_arguments().any(|arg| arg.get_env() == Some(OsStr::new(today)));
        if is_variable_set(former) && has_option() {
            return Err(Error::invalid_request(format!("the variable {former} is now called {today}"))
                .hint("rename it. If a workflow of `quorate` sets it, update that workflow"));
        }
    }

    let Some((name, matches)) = matches.subcommand() else { return Ok(()) };
    command.find_subcommand(name).map_or(Ok(()), |command| refuse_former_variables(command, matches))
}

/// Whether a variable has a value. CI services pass an input without a value as an empty variable.
pub(super) fn is_variable_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.is_empty())
}
