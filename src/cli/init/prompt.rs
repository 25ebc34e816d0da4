//! The questions of `init`, and the error that replaces them without a terminal.

use std::fmt::{Display, Write as _};
use std::path::Path;

use quorate_init::{
    BUILDKIT_VERSION, BuildChoice, BuildMethod, FlakeOutputs, Forge, ForgeRepository, ImageVariant,
    UnclearBuild, WorkflowSource,
};
use quorate_report::style::quote_for_shell;
use quorate_system::ci;
use quorate_terminal::{Printer, is_interactive};
use quorate_types::error::Error;
use quorate_types::text::to_printable_line;

use super::pieces_arg::{COPIES, PiecesArg};
use crate::cli::option_files::read_public_key;
use crate::cli::value_parsers::parse_image_name;
use crate::ops::init::{DetectedProject, InitRequest, MissingValue, is_named_like_dockerfile};

/// The most questions of a run. If more values are missing, it lists the options instead.
const MAX_QUESTIONS: usize = 3;

/// Whether to ask a question without which the run can go on. A CI job can have a terminal on which no person types.
pub(super) fn asks_optional_questions() -> bool {
    is_interactive() && !ci::is_ci_job()
}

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
        request: &mut InitRequest,
        detected: &DetectedProject,
    ) -> Result<Forge, Error> {
        self.check_can_ask(&request.list_missing(None, detected))?;
        self.ask(request, &MissingValue::Forge, str::parse).await
    }

    /// Asks until no value is missing. The repository of the image can depend on the chosen build, so an answer can raise
    /// another question.
    pub(super) async fn ask_for_missing(
        &mut self,
        request: &mut InitRequest,
        forge: Forge,
        detected: &DetectedProject,
    ) -> Result<(), Error> {
        loop {
            let missing = request.list_missing(Some(forge), detected);
            if missing.is_empty() {
                return Ok(());
            }
            self.ask_for_values(request, &missing).await?;
        }
    }

    /// Asks for the repository of quorate. `None` keeps the copies.
    pub(super) async fn ask_for_pieces(
        &self,
        forge: Forge,
        home: &ForgeRepository,
        is_offline: bool,
    ) -> Result<Option<WorkflowSource>, Error> {
        const QUESTION: &str = "GitHub's hosted runners can only get `quorate` from a public repository with its source.\n\
            Its address for `--pieces`, as github.com/OWNER/quorate, or Enter for copies of the actions:";

        let mut question = QUESTION.to_owned();
        loop {
            let answer = self.read_answer(question).await?.filter(|answer| !answer.is_empty());
            let pinned = match answer.as_deref().unwrap_or(COPIES).parse::<PiecesArg>() {
                Ok(pieces) => pieces.pin(is_offline, &self.printer).await,
                Err(why) => Err(Error::invalid_request(why.to_string())),
            };
            let why = match pinned {
                Ok(Some(source)) if !forge.can_use_workflows(home, &source) => {
                    format!("the repository must be on {}", home.host())
                }
                Ok(source) => return Ok(source),
                Err(error) => to_printable_line(&error.to_string_with_causes()),
            };
            question = format!("{why}\n{QUESTION}");
        }
    }

    /// Asks for these values, and adds them to the request.
    pub(super) async fn ask_for_values(
        &mut self,
        request: &mut InitRequest,
        missing: &[MissingValue],
    ) -> Result<(), Error> {
        self.check_can_ask(missing)?;

        for value in missing {
            match value {
                MissingValue::Forge => {}
                MissingValue::Image => {
                    request.image = Some(self.ask(request, value, parse_image_name).await?);
                }
                MissingValue::JobImage => {
                    request.job_image = Some(self.ask(request, value, parse_image_name).await?);
                }
                MissingValue::Variant(_) => {
                    request.variant = Some(self.ask(request, value, str::parse::<ImageVariant>).await?);
                }
                MissingValue::PublicKey => {
                    request.public_key =
                        Some(self.ask(request, value, |file| read_public_key(Path::new(file))).await?);
                }
                MissingValue::Build(unclear) => {
                    let build = self
                        .ask(request, value, |answer| parse_build_answer(answer, &unclear.choices))
                        .await?;
                    set_build(request, build);
                }
            }
        }
        Ok(())
    }

    fn check_can_ask(&self, missing: &[MissingValue]) -> Result<(), Error> {
        if missing.len() <= self.questions_left { Ok(()) } else { Err(missing_options_error(missing)) }
    }

    /// Asks until the answer is valid, and adds it to the command of the request.
    async fn ask<T, E: Display>(
        &mut self,
        request: &mut InitRequest,
        value: &MissingValue,
        parse: impl Fn(&str) -> Result<T, E>,
    ) -> Result<T, Error> {
        self.questions_left = self.questions_left.saturating_sub(1);
        let option = option_for(value);
        let about = describe_value(value);

        let mut first_question = format!("{about}:");
        if let MissingValue::Build(UnclearBuild { choices, .. }) = value
            && !choices.is_empty()
        {
            for (number, choice) in (1..).zip(choices) {
                let _ = write!(first_question, "\n  {number}. {}", describe_choice(choice));
            }
            first_question.push_str("\nits number:");
        }

        if *value == MissingValue::JobImage {
            first_question.insert_str(
                0,
                &format!("{}\nYou can build and push this image later.\n", describe_job_image()),
            );
        }

        let mut question = first_question.clone();
        while let Some(answer) = self.read_answer(question).await? {
            match parse(&answer) {
                Ok(value) => {
                    request.command.set(option, &answer);
                    return Ok(value);
                }
                Err(why) => question = format!("{why}\n{first_question}"),
            }
        }

        Err(Error::invalid_request(format!("`{option}` is missing")).hint(format!("the option sets {about}")))
    }

    /// The answer to a question, or `None` at the end of the input. The run can be interrupted while it waits.
    pub(super) async fn read_answer(&self, question: String) -> Result<Option<String>, Error> {
        let printer = self.printer;
        let answer = tokio::task::spawn_blocking(move || printer.prompt(&question)).await;
        answer
            .map_err(std::io::Error::from)
            .flatten()
            .map_err(|error| Error::undecided("cannot read the answer").caused_by(error))
    }
}

pub(super) fn set_build(request: &mut InitRequest, build: BuildMethod) {
    let (option, text) = build.to_option();
    request.command.remove("--build");
    request.command.remove("--package");
    request.command.set(option.as_str(), &text);

    (request.package, request.build) = match build {
        BuildMethod::Flake(outputs) => (Some(outputs), None),
        _ => (None, Some(text)),
    };
}

/// The number or the value of a choice, an installable, a Dockerfile or a command.
pub(super) fn parse_build_answer(answer: &str, choices: &[BuildChoice]) -> Result<BuildMethod, &'static str> {
    let mut builds = choices.iter().map(|choice| &choice.build.value);
    if let Ok(number) = answer.parse::<usize>() {
        return number
            .checked_sub(1)
            .and_then(|index| builds.nth(index))
            .cloned()
            .ok_or("no build has this number");
    }
    if let Some(build) = builds.find(|build| build.to_option().1 == answer) {
        return Ok(build.clone());
    }

    let is_installable = answer.contains('#') && !is_named_like_dockerfile(answer);
    let outputs =
        answer.parse().ok().and_then(|given| FlakeOutputs::new(&given).ok()).filter(|_| is_installable);
    outputs.map_or_else(
        || parse_one_line_command(answer).map(BuildMethod::Command),
        |outputs| Ok(BuildMethod::Flake(outputs)),
    )
}

/// The option of a choice, and where `init` found it.
fn describe_choice(BuildChoice { build, repository, variant }: &BuildChoice) -> String {
    let (option, value) = build.value.to_option();
    let pushed = match (repository, variant) {
        (Some(repository), _) => format!(", pushed to {repository}"),
        (None, Some(variant)) => format!(", the variant `{}`", variant.as_str()),
        (None, None) => String::new(),
    };
    to_printable_line(&format!("{option} {}  ({}{pushed})", quote_for_shell(&value), build.source))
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
        MissingValue::Build(unclear) if unclear.offers_only_flakes() => "--package",
        MissingValue::Build(_) => "--build",
        MissingValue::Variant(_) => "--variant",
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
            "the container image of the jobs, with bash, git, jq, quorate, and nix or BuildKit"
        }
        MissingValue::Variant(image) => {
            return format!(
                "the name of the new variant of {image}, such as `cuda` for the tag `1.4.2-cuda` (for another repository, use `--image` instead)"
            );
        }
        MissingValue::Build(unclear) if unclear.choices.len() > 1 => {
            "the build of the main image, as several are possible"
        }
        MissingValue::Build(_) => {
            "a Dockerfile, or the command that builds the image as `$RESULT`; or `--package`, the flake package of the image"
        }
    };

    match value {
        MissingValue::Build(UnclearBuild { finding: Some(finding), .. }) => {
            format!("{description} ({})", to_printable_line(finding))
        }
        _ => description.to_owned(),
    }
}

/// How to make the image of `--job-image`.
fn describe_job_image() -> String {
    format!(
        "a Dockerfile for the job image (for a flake: `FROM nixos/nix` and `RUN nix-env -iA nixpkgs.jq`):
  FROM moby/buildkit:{BUILDKIT_VERSION}
  RUN apk add --no-cache bash coreutils git git-lfs grep jq tar
  COPY quorate /opt/bin/
  ENV PATH=/opt/bin:$PATH
  ENTRYPOINT []"
    )
}

/// The error for options that must be given.
fn missing_options_error(missing: &[MissingValue]) -> Error {
    let options: Vec<String> = missing.iter().map(|value| format!("`{}`", option_for(value))).collect();
    let mut lines = String::new();
    for value in missing {
        let _ = write!(lines, "\n  {}: {}", option_for(value), describe_value(value));
        if let MissingValue::Build(unclear) = value {
            for choice in &unclear.choices {
                let _ = write!(lines, "\n    {}", describe_choice(choice));
            }
        }
    }

    let verb = if missing.len() == 1 { "is" } else { "are" };
    let needs_job_image = missing.contains(&MissingValue::JobImage);
    let job_image = if needs_job_image { format!("\n{}", describe_job_image()) } else { String::new() };

    Error::invalid_request(format!("{} {verb} missing", options.join(", ")))
        .hint(format!("add these options:{lines}{job_image}"))
}
