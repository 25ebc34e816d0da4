//! The questions of `init`, and the error that replaces them without a terminal.

use std::fmt::Display;
use std::path::Path;

use quorate_init::{BUILDKIT_VERSION, FlakeOutputs, Forge};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use crate::cli::option_files::read_public_key;
use crate::cli::value_parsers::parse_image_name;
use crate::ops::init::{DetectedProject, InitRequest, MissingValue};
use crate::terminal::{Printer, is_interactive};

/// The most questions of a run. If more values are missing, it lists the options instead.
const MAX_QUESTIONS: usize = 3;

/// Asks the user, if the run has a terminal.
pub(super) struct TerminalPrompt {
    printer: Printer,
    questions_left: usize,
}

impl TerminalPrompt {
    pub(super) fn new(printer: Printer) -> Self {
        Self { printer, questions_left: if is_interactive() { MAX_QUESTIONS } else { 0 } }
    }

    /// Asks for the forge, if the other missing values can be asked for as well.
    pub(super) async fn ask_for_forge(
        &mut self,
        request: &InitRequest,
        detected: &DetectedProject,
    ) -> Result<Forge, Error> {
        self.check_can_ask(&request.list_missing(None, detected))?;
        self.ask(&MissingValue::Forge, str::parse).await
    }

    /// Asks for the missing values, and adds them to the request.
    pub(super) async fn ask_for_missing(
        &mut self,
        request: &mut InitRequest,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Result<(), Error> {
        let missing = request.list_missing(Some(forge), detected);
        self.check_can_ask(&missing)?;

        for value in &missing {
            match value {
                MissingValue::Forge => {}
                MissingValue::Image => request.image = Some(self.ask(value, parse_image_name).await?),
                MissingValue::JobImage => request.job_image = Some(self.ask(value, parse_image_name).await?),
                MissingValue::PublicKey => {
                    request.public_key =
                        Some(self.ask(value, |file| read_public_key(Path::new(file))).await?);
                }
                MissingValue::Build { .. } => {
                    let answer = self.ask(value, parse_one_line_command).await?;
                    let is_flake = answer.contains('#')
                        || detected.flake_images.iter().any(|image| image.package.as_str() == answer);
                    match answer.parse().ok().and_then(|given| FlakeOutputs::new(&given).ok()) {
                        Some(outputs) if is_flake => request.package = Some(outputs),
                        _ => request.build = Some(answer),
                    }
                }
            }
        }
        Ok(())
    }

    fn check_can_ask(&self, missing: &[MissingValue]) -> Result<(), Error> {
        if missing.len() <= self.questions_left { Ok(()) } else { Err(missing_options_error(missing)) }
    }

    /// Asks until the answer is valid.
    async fn ask<T, E: Display>(
        &mut self,
        value: &MissingValue,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, Error> {
        self.questions_left = self.questions_left.saturating_sub(1);
        let option = option_for(value);
        let about = describe_value(value);

        let mut question = format!("{about}:");
        while let Some(answer) = self.read_answer(question).await? {
            match parse(&answer) {
                Ok(value) => return Ok(value),
                Err(why) => question = format!("{why}\n{about}:"),
            }
        }

        Err(Error::invalid_request(format!("`{option}` is missing")).hint(format!("the option sets {about}")))
    }

    /// The answer to a question, or `None` at the end of the input. The run can be interrupted while it waits.
    async fn read_answer(&self, question: String) -> Result<Option<String>, Error> {
        let printer = self.printer;
        let answer = tokio::task::spawn_blocking(move || printer.prompt(&question)).await;
        answer
            .map_err(std::io::Error::from)
            .flatten()
            .map_err(|error| Error::undecided("cannot read the answer").caused_by(error))
    }
}

/// A command for one line of a workflow.
pub(super) fn parse_one_line_command(text: &str) -> Result<String, &'static str> {
    let is_one_line = !text.trim().is_empty() && !text.contains(char::is_control);
    if is_one_line { Ok(text.to_owned()) } else { Err("use one line; put longer commands into a script") }
}

fn option_for(value: &MissingValue) -> &'static str {
    match value {
        MissingValue::Forge => "--forge",
        MissingValue::Image => "--image",
        MissingValue::PublicKey => "--public-key",
        MissingValue::JobImage => "--job-image",
        MissingValue::Build { .. } => "--build",
    }
}

fn describe_value(value: &MissingValue) -> String {
    let description = match value {
        MissingValue::Forge => {
            "the CI system: github, gitlab, forgejo or gitea (gitlab needs `--image` and `--job-image`, too)"
        }
        MissingValue::Image => "the repository of the image, such as `registry.example/app`",
        MissingValue::PublicKey => {
            "the public key of the CI jobs, a file; `quorate key generate ../builder.key` creates ../builder.key.pub"
        }
        MissingValue::JobImage => {
            "the container image of the jobs, with bash, git, quorate, and nix or BuildKit"
        }
        MissingValue::Build { .. } => {
            "a Dockerfile, or the command that builds the image as `$RESULT`; or `--package`, the flake package of the image"
        }
    };

    match value {
        MissingValue::Build { finding: Some(finding) } => {
            format!("{description} ({})", to_printable_line(finding))
        }
        _ => description.to_owned(),
    }
}

/// How to make the image of `--job-image`.
fn describe_job_image() -> String {
    format!(
        "
a Dockerfile for the job image (for a flake: `FROM nixos/nix`, without `RUN`):
  FROM moby/buildkit:{BUILDKIT_VERSION}
  RUN apk add --no-cache bash coreutils git git-lfs grep tar
  COPY quorate /opt/bin/
  ENV PATH=/opt/bin:$PATH
  ENTRYPOINT []"
    )
}

/// The error for options that must be given.
fn missing_options_error(missing: &[MissingValue]) -> Error {
    let options: Vec<String> = missing.iter().map(|value| format!("`{}`", option_for(value))).collect();
    let lines: Vec<String> =
        missing.iter().map(|value| format!("\n  {}: {}", option_for(value), describe_value(value))).collect();
    let verb = if missing.len() == 1 { "is" } else { "are" };
    let needs_job_image = missing.contains(&MissingValue::JobImage);
    let job_image = if needs_job_image { describe_job_image() } else { String::new() };

    Error::invalid_request(format!("{} {verb} missing", options.join(", ")))
        .hint(format!("add these options:{}{job_image}", lines.concat()))
}
