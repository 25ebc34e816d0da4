//! The interface of a command.

use std::path::PathBuf;
use std::time::Duration;

use quorate_report::{ERROR_MEDIA_TYPE, RenderReport};
use quorate_types::error::Error;
use quorate_types::oci::Repository;

use super::help::HelpPage;
use super::session::CommandSession;

/// A command of `quorate`, with its parsed arguments.
pub(super) trait CliCommand {
    /// The help page of the command, or of each of its subcommands.
    const HELP: &[HelpPage];

    /// The settings of a run, if they differ from `defaults`.
    fn run_settings(&self, defaults: RunSettings) -> RunSettings {
        defaults
    }

    /// Does the work. An error means that there is no report; a refusal has one.
    async fn run(&self, session: &CommandSession) -> Result<CommandOutput, Error>;
}

/// The facts about a command that are needed before it runs, or if it ends without a report.
pub(super) struct RunSettings {
    /// The media type of the JSON document of a run without a report.
    pub(super) media_type: &'static str,
    /// The file of `--report`.
    pub(super) report_file: Option<PathBuf>,
    /// The time after which the process ends in any case. By default, it is the value of `--timeout`.
    pub(super) time_limit: Option<Duration>,
    /// Whether a terminal shows the progress: the command transfers or hashes images, and asks no questions.
    pub(super) shows_progress: bool,
    /// Whether all warnings follow the report, because a success would hide them.
    pub(super) warns_last: bool,
    /// Whether the command starts despite an error in `CommandSession::variable_check`, and reports it in its own way.
    pub(super) checks_variables_itself: bool,
    /// The repository that the request is about, for commands in hints.
    pub(super) repository: Option<Repository>,
}

impl RunSettings {
    pub(super) fn new(timeout: Option<Duration>) -> Self {
        Self {
            media_type: ERROR_MEDIA_TYPE,
            report_file: None,
            time_limit: timeout,
            shows_progress: true,
            warns_last: false,
            checks_variables_itself: false,
            repository: None,
        }
    }

    /// These settings with a time limit that applies without `--timeout`.
    pub(super) fn or_time_limit(self, seconds: u64) -> Self {
        Self { time_limit: self.time_limit.or(Some(Duration::from_secs(seconds))), ..self }
    }
}

/// The result of a command. The caller renders the report in the formats that the user asked for.
pub(super) struct CommandOutput<Report: ?Sized = dyn RenderReport> {
    pub(super) report: Box<Report>,
    /// The refusal, or the reason why the work is incomplete. It determines the exit code.
    pub(super) error: Option<Error>,
    /// Notes for stderr.
    pub(super) notes: Vec<String>,
    /// They follow the report and its notes, so that they do not scroll out of view.
    pub(super) warnings: Vec<String>,
}

impl CommandOutput {
    /// A success if there is no `error`.
    pub(super) fn new(report: impl RenderReport + 'static, error: Option<Error>) -> Self {
        CommandOutput::of_step(report, error).into_final()
    }

    pub(super) fn success(report: impl RenderReport + 'static) -> Self {
        Self::new(report, None)
    }
}

impl<Report: RenderReport + 'static> CommandOutput<Report> {
    /// The result of a step, whose report a larger command can read.
    pub(super) fn of_step(report: Report, error: Option<Error>) -> Self {
        Self { report: Box::new(report), error, notes: Vec::new(), warnings: Vec::new() }
    }

    pub(super) fn into_final(self) -> CommandOutput {
        CommandOutput { report: self.report, error: self.error, notes: self.notes, warnings: self.warnings }
    }

    /// Prints the notes and warnings now, because a later step may wait for hours.
    pub(super) fn end_step(self, session: &CommandSession) -> (Report, Option<Error>) {
        self.notes.iter().for_each(|note| session.print_note(note));
        self.warnings.iter().for_each(|warning| session.warn(warning));
        (*self.report, self.error)
    }
}

impl<Report: ?Sized> CommandOutput<Report> {
    pub(super) fn with_notes(mut self, notes: impl IntoIterator<Item = String>) -> Self {
        self.notes.extend(notes);
        self
    }

    pub(super) fn with_warnings(mut self, warnings: impl IntoIterator<Item = String>) -> Self {
        self.warnings.extend(warnings);
        self
    }
}
