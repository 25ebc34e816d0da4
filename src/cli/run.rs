//! A run of the program: parses the arguments, runs the command, and prints its report.

use std::ffi::OsString;
use std::io::Write as _;
use std::process::ExitCode;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use clap::{CommandFactory as _, FromArgMatches as _};
use quorate_report::UndecidedReport;
use quorate_system::ci;
use quorate_system::ci::CiOutput;
use quorate_terminal::progress::clear_progress;
use quorate_terminal::{ColorChoice, Printer, fit_reports_to_stdout};
use quorate_types::error::{Error, ErrorKind};
use quorate_types::text::to_printable_line;

use super::command::{CommandOutput, RunSettings};
use super::misplaced_secrets::{hide_login, hide_variable_values, refuse_private_keys};
use super::output::ReportOutputs;
use super::session::CommandSession;
use super::typed_command::TypedCommand;
use super::usage_tips::improve_tips;
use super::variables::refuse_former_variables;
use super::{AnyCommand, Cli, build_documented_command, has_option, help, node};

/// The process ends this long after its time limit. Requests end first, with a more precise error.
const TIME_LIMIT_MARGIN: Duration = Duration::from_secs(2);

/// Runs the command line and returns the exit code.
pub fn main(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    run_with_version(arguments, env!("CARGO_PKG_VERSION"))
}

/// Runs the command line, with the text that `--version` prints, and returns the exit code.
pub fn run_with_version(arguments: impl IntoIterator<Item = OsString>, version: &'static str) -> ExitCode {
    let arguments = Vec::from_iter(arguments);
    let typed = TypedCommand::new(&arguments, has_option);
    let ParsedArguments { cli: Cli { options, command }, key_check, variable_check } =
        match parse_arguments(arguments, version) {
            Ok(parsed) => parsed,
            Err(code) => return code,
        };

    let ci = CiOutput::detect(options.ci);
    let printer = Printer::new(options.color, options.quiet, ci.is_some());
    fit_reports_to_stdout();
    if options.verbose {
        printer.enable_tracing();
    }

    let settings = command.settings(RunSettings::new(options.timeout));
    let repository = settings.repository.clone();
    let held_warnings = Mutex::new(settings.warns_last.then(Vec::new));
    let session = CommandSession {
        options,
        printer,
        interrupt: Arc::default(),
        typed,
        repository,
        held_warnings,
        variable_check,
        build_command: Cli::command,
        build_documented_command,
    };
    let mut outputs = ReportOutputs::new(&session, ci);
    let complete_hint = |error: Error| error.with_user_options(&session.typed.to_user_options());
    let finished = key_check
        .and_then(|()| outputs.check_writable(settings.report_file.as_deref()))
        .and_then(|()| if settings.checks_variables_itself { Ok(()) } else { session.variable_check.clone() })
        .and_then(|()| crate::init())
        .and_then(|()| run_command(&command, &settings, &session))
        .map(|output| CommandOutput { error: output.error.map(complete_hint), ..output })
        .map_err(complete_hint)
        .unwrap_or_else(|error| {
            CommandOutput::new(
                UndecidedReport { media_type: settings.media_type, error: error.clone() },
                Some(error),
            )
        })
        .with_warnings(session.take_held_warnings());

    let is_delivered = outputs.deliver_report(&finished);
    match &finished.error {
        Some(error) => to_exit_code(error.kind()),
        None if is_delivered => ExitCode::SUCCESS,
        // A success without a readable result is a failure.
        None => to_exit_code(ErrorKind::Undecided),
    }
}

fn to_exit_code(kind: ErrorKind) -> ExitCode {
    ExitCode::from(match kind {
        ErrorKind::No => 1,
        ErrorKind::Request => 2,
        ErrorKind::Undecided => 3,
        ErrorKind::Interrupted => 130,
    })
}

struct ParsedArguments {
    cli: Cli,
    /// An error if an option has a private key. It is reported in the format that the other options select.
    key_check: Result<(), Error>,
    variable_check: Result<(), Error>,
}

/// Parses the arguments. If they name no command to run, it prints the help or the error, and returns the exit code.
fn parse_arguments(
    arguments: impl IntoIterator<Item = OsString>,
    version: &'static str,
) -> Result<ParsedArguments, ExitCode> {
    let node::ProgramArguments { arguments, is_from_containerd } = node::translate_containerd_args(arguments);
    // The first argument is the name of the program.
    let has_no_arguments = arguments.len() < 2;
    let has_argument = |word: &str| arguments.iter().any(|argument| argument == word);
    let is_short_help = has_no_arguments || has_argument("-h");
    let mut command = hide_variable_values(Cli::with_help(is_short_help).version(version));
    if !is_short_help && (has_argument("--help") || has_argument("help")) {
        command = help::arrange_long_help(command);
    }
    if has_no_arguments {
        let _ = write!(std::io::stderr(), "{}", command.render_help());
        return Err(to_exit_code(ErrorKind::Request));
    }

    let matches = command.try_get_matches_from_mut(&arguments);
    let key_check = refuse_private_keys(&arguments, &command, matches.as_ref());
    let error = match matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
        Ok((cli, matches)) => {
            let variable_check = refuse_former_variables(&command, &matches);
            return Ok(ParsedArguments { cli, key_check, variable_check });
        }
        Err(error) => error,
    };

    // Help and version are results.
    if error.exit_code() == 0 {
        return Err(error.print().map_or(to_exit_code(ErrorKind::Undecided), |()| ExitCode::SUCCESS));
    }

    // A former variable may be the reason why a required option is missing.
    let variable_check = || {
        let matches = Cli::with_help(false).ignore_errors(true).try_get_matches_from(&arguments);
        matches.map_or(Ok(()), |matches| refuse_former_variables(&command, &matches))
    };
    let error = match key_check.and_then(|()| variable_check()) {
        Ok(()) => hide_login(improve_tips(error)),
        Err(refusal) => {
            let hint = refusal.hint_text().unwrap_or_default();
            clap::Error::raw(error.kind(), format!("{refusal}\n\nhint: {hint}\n"))
        }
    };
    print_argument_error(&error);
    if is_from_containerd {
        // containerd only reads stdout.
        let line = to_printable_line(&error.render().to_string());
        let _ = Printer::new(ColorChoice::Never, false, false).print_result(&line);
    }
    Err(to_exit_code(ErrorKind::Request))
}

/// Prints an error in the arguments. In a CI job, the printer escapes text that the runner would take for a command.
fn print_argument_error(error: &clap::Error) {
    if CiOutput::detect(ci::CiOutputMode::Auto).is_some() {
        let text = error.render().to_string();
        let text = text.trim_start_matches("error: ").trim_end();
        Printer::new(ColorChoice::Never, false, true).print_error(&Error::invalid_request(text));
    } else {
        let _ = error.print();
    }
}

/// Runs a command until it ends, is interrupted, or reaches its time limit.
fn run_command(
    command: &AnyCommand,
    settings: &RunSettings,
    session: &CommandSession,
) -> Result<CommandOutput, Error> {
    const MIN_THREADS: usize = 2;
    const MAX_THREADS: usize = 4;
    const CLEANUP_TIME: Duration = Duration::from_millis(250);

    let thread_count = std::thread::available_parallelism()
        .map_or(MIN_THREADS, |cores| cores.get().clamp(MIN_THREADS, MAX_THREADS));
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        // Each transfer of a copy hashes its blob on one of these threads.
        .worker_threads(thread_count)
        .build()
        .map_err(|error| Error::undecided("quorate cannot start").caused_by(error))?;

    let CommandSession { printer, ref interrupt, .. } = *session;
    interrupt
        .listen_for_signals(settings.time_limit.map(|limit| limit + TIME_LIMIT_MARGIN), move |error| {
            printer.print_error(error);
        })
        .map_err(|error| Error::undecided("quorate cannot start").caused_by(error))?;

    let shows_progress = settings.shows_progress && !session.options.verbose;
    // A separate task, because the work may block its thread.
    let progress = shows_progress.then(|| runtime.spawn(printer.show_progress()));
    let result = runtime.block_on(interrupt.run_until_interrupted(command.run(session)));

    if let Some(progress) = progress {
        progress.abort();
    }
    // Tasks that still wait for a disk or a name get a moment to clean up.
    runtime.shutdown_timeout(CLEANUP_TIME);
    clear_progress();
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A run only checks the command that it parses. This checks all commands.
    #[test]
    fn the_command_line_passes_the_checks_of_clap() {
        let build = Cli::with_help;
        build(true).debug_assert();
        build(false).debug_assert();
        help::arrange_long_help(build(false)).debug_assert();
    }

    /// Without `clap_builder.debug-assertions` in `Cargo.toml`, `debug_assert` checks nothing.
    #[test]
    #[should_panic(expected = "no_such_option")]
    fn the_checks_of_clap_find_an_unknown_name() {
        let option = clap::Arg::new("new_option").long("new-option").conflicts_with("no_such_option");
        Cli::with_help(false).mut_subcommand("verify", |verify| verify.arg(option)).debug_assert();
    }
}
