//! The places that get a report: stdout, the file of `--report`, and the files of a CI job. A format is only rendered if
//! one of them needs it.

use std::path::Path;

use quorate_report::{RenderReport, html, markdown};
use quorate_system::ci::CiOutput;
use quorate_system::files;
use quorate_types::error::Error;

use super::command::CommandOutput;
use super::option_files::format_path;
use super::session::{CommandSession, OutputFormat};

/// The places that get the report of this run.
pub(super) struct ReportOutputs<'a> {
    session: &'a CommandSession,
    ci: Option<CiOutput>,
    /// The file of `--report`, if it can be written.
    report_file: Option<&'a Path>,
}

impl<'a> ReportOutputs<'a> {
    pub(super) fn new(session: &'a CommandSession, ci: Option<CiOutput>) -> Self {
        Self { session, ci, report_file: None }
    }

    /// Finds out whether all files can be written, before a tag moves. It replaces the report of an earlier run.
    pub(super) fn check_writable(&mut self, report_file: Option<&'a Path>) -> Result<(), Error> {
        if let Some(file) = report_file {
            let unfinished = Error::undecided("this run has not finished, or was killed");
            write_html_report(
                file,
                &html::render_undecided_html(&unfinished.hint("run the same command again")),
            )?;
            self.report_file = Some(file);
        }

        self.ci.as_ref().map_or(Ok(()), CiOutput::check_writable)
    }

    /// Prints the report, the notes and the error, and writes the files. Returns whether every place got the report.
    pub(super) fn deliver_report(&self, output: &CommandOutput) -> bool {
        let CommandOutput { report, error, notes, warnings } = output;
        let printer = self.session.printer;
        let printed = self.print_report(report.as_ref());
        for note in notes {
            self.session.print_note(note);
        }
        for warning in warnings {
            self.session.warn(warning);
        }
        if let Some(error) = error {
            printer.print_error(error);
        }

        let written = self
            .report_file
            .map_or(Ok(()), |file| write_html_report(file, &report.render_html().unwrap_or_default()));
        let step_results = self.ci.as_ref().map_or(Ok(()), |ci| write_step_results(ci, output));

        let output_errors: Vec<Error> =
            [printed, written, step_results].into_iter().filter_map(Result::err).collect();
        for error in &output_errors {
            printer.print_error(error);
        }
        if !output_errors.is_empty()
            && let Some(changes) = report.describe_changes()
        {
            printer.print_error(
                &Error::undecided(format!("the result could not be printed, but {changes}"))
                    .hint("run the same command again: it prints the same result"),
            );
        }

        output_errors.is_empty()
    }

    fn print_report(&self, report: &dyn RenderReport) -> Result<(), Error> {
        let printer = self.session.printer;
        let printed = if self.session.options.output == OutputFormat::Json {
            printer.print_result(&report.render_json_text())
        } else if let Some(bytes) = report.raw_output() {
            printer.print_bytes(&bytes)
        } else {
            let text = report.render_text(self.session.style());
            if text.is_empty() { Ok(()) } else { printer.print_result(&text) }
        };
        printed.map_err(|error| Error::undecided("cannot write the result to stdout").caused_by(error))
    }
}

/// Writes the step outputs with the JSON document, and the summary. Without a summary, the job shows the error.
fn write_step_results(
    ci: &CiOutput,
    CommandOutput { report, error, .. }: &CommandOutput,
) -> Result<(), Error> {
    let mut outputs = report.step_outputs();
    outputs.push(("json", report.render_json().to_string()));

    let summary = match (report.render_markdown(), error) {
        (Some(summary), Some(error)) => markdown::add_next_step(summary, error),
        (None, Some(error)) => markdown::render_error_markdown(error),
        (summary, None) => summary.unwrap_or_default(),
    };
    ci.write_outputs_and_summary(&outputs, &summary)
}

fn write_html_report(file: &Path, page: &str) -> Result<(), Error> {
    files::write_file(file, page.as_bytes()).map_err(|error| {
        Error::undecided(format!("cannot write the report `{}`", format_path(file))).caused_by(error)
    })
}
