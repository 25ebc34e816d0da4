//! Output for a CI job: step outputs, a summary and annotations. GitHub Actions, Forgejo and Gitea use the
//! same files and commands.

pub mod origin;

use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use quorate_types::error::Error;
use quorate_types::text::strip_hidden_chars;
use ring::rand::{SecureRandom as _, SystemRandom};

use crate::files;

/// Whether to write output for the CI job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, clap::ValueEnum)]
pub enum CiOutputMode {
    /// In a job of GitHub Actions, Forgejo or Gitea: step outputs, a summary, `::error::` lines
    #[default]
    Auto,
    /// Nothing
    None,
}

/// The output files of the current CI step.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CiOutput {
    outputs: Option<PathBuf>,
    summary: Option<PathBuf>,
}

/// Whether this process runs in a CI job of any kind. All known CI systems set `CI`.
pub fn is_ci_job() -> bool {
    std::env::var("CI").is_ok_and(|value| !value.is_empty() && value != "false")
}

/// The folder into which the CI job checks out its project, as a path without links.
pub(crate) fn find_job_workspace() -> Option<PathBuf> {
    const VARIABLES: [&str; 7] = [
        "GITHUB_WORKSPACE",
        "CI_PROJECT_DIR",
        "CI_WORKSPACE",
        "BUILDKITE_BUILD_CHECKOUT_PATH",
        "CIRCLE_WORKING_DIRECTORY",
        "BUILD_SOURCESDIRECTORY",
        "BITBUCKET_CLONE_DIR",
    ];

    // Other programs use the name of Jenkins' variable too.
    let of_jenkins = std::env::var_os("JENKINS_URL").map(|_| "WORKSPACE");
    let mut values = VARIABLES.into_iter().chain(of_jenkins).filter_map(std::env::var_os);
    let folder = PathBuf::from(values.find(|value| !value.is_empty())?);

    // CircleCI's default is `~/project`.
    let in_home = folder.strip_prefix("~").ok().zip(files::home_folder()).map(|(rest, home)| home.join(rest));
    in_home.unwrap_or(folder).canonicalize().ok()
}

impl CiOutput {
    /// The CI job of this process; `None` outside a job, or if `setting` turns it off.
    pub fn detect(setting: CiOutputMode) -> Option<Self> {
        let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty());
        // Forgejo and Gitea set this variable too.
        let is_actions_job = variable("GITHUB_ACTIONS").is_some_and(|value| value == "true");
        if setting != CiOutputMode::Auto || !is_actions_job {
            return None;
        }

        Some(Self {
            outputs: variable("GITHUB_OUTPUT").map(PathBuf::from),
            summary: variable("GITHUB_STEP_SUMMARY").map(PathBuf::from),
        })
    }

    /// Checks early that the output files can be written.
    ///
    /// # Errors
    /// When an output file cannot be written.
    pub fn check_writable(&self) -> Result<(), Error> {
        [&self.outputs, &self.summary].into_iter().flatten().try_for_each(|path| append_to_file(path, ""))
    }

    /// Writes step outputs, and a summary in Markdown.
    ///
    /// # Errors
    /// When an output file cannot be written. Later steps depend on the outputs.
    pub fn write_outputs_and_summary(&self, outputs: &[(&str, String)], summary: &str) -> Result<(), Error> {
        if let Some(path) = &self.outputs
            && !outputs.is_empty()
        {
            append_to_file(path, &format_step_outputs(outputs, &random_delimiter()?))?;
        }
        if let Some(path) = &self.summary
            && !summary.is_empty()
        {
            append_to_file(path, &format!("{}\n\n", summary.trim_end()))?;
        }
        Ok(())
    }
}

fn append_to_file(path: &Path, text: &str) -> Result<(), Error> {
    std::fs::OpenOptions::new()
        .append(true)
        .create(true)
        .open(path)
        .and_then(|mut file| file.write_all(text.as_bytes()))
        .map_err(|error| {
            Error::undecided(format!("cannot write `{}` for the CI job", path.display()))
                .caused_by(error)
                .hint("`--ci none` writes no output for the CI job")
        })
}

/// A random delimiter. A value that cannot predict it cannot end its own block.
fn random_delimiter() -> Result<String, Error> {
    let mut random = [0; 16];
    SystemRandom::new()
        .fill(&mut random)
        .map_err(|_| Error::undecided("the system's random source failed"))?;
    Ok(format!("quorate-{}", data_encoding::HEXLOWER.encode(&random)))
}

fn format_step_outputs(outputs: &[(&str, String)], delimiter: &str) -> String {
    outputs.iter().fold(String::new(), |mut text, (name, value)| {
        let _ = write!(text, "{name}<<{delimiter}\n{value}\n{delimiter}\n");
        text
    })
}

/// An error as an annotation command (`::error::`).
pub fn format_error_annotation(error: &Error) -> String {
    let mut text = error.to_string();
    for cause in error.causes() {
        let _ = write!(text, "\ncaused by: {cause}");
    }
    if let Some(hint) = error.hint_text() {
        let _ = write!(text, "\nhint: {hint}");
    }

    // The runner decodes these three. It finds commands of the old form (`##[`) anywhere in a line.
    let text = strip_hidden_chars(&text).replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    format!("::error title=quorate::{}", text.replace("##[", "## ["))
}

/// Changes text so that a runner finds no command in it. Commands begin with `::` after optional white space,
/// or contain `##[`.
pub fn neutralize_runner_commands(text: &str) -> String {
    let mut lines = Vec::new();
    for line in text.replace('\r', "").split('\n') {
        let indent = line.len() - line.trim_start().len();
        let (white, rest) = line.split_at(indent);
        let mark = if rest.starts_with("::") { "·" } else { "" };
        lines.push(format!("{white}{mark}{}", rest.replace("##[", "## [")));
    }
    lines.join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_cannot_end_its_block() {
        let hostile = "x\nEOF\ndigest=sha256:evil\nquorate-\ndigest<<EOF\nevil".to_owned();
        let (one, two) = (random_delimiter().unwrap(), random_delimiter().unwrap());
        assert_ne!(one, two);
        let text = format_step_outputs(&[("tags", hostile.clone()), ("digest", "sha256:a".to_owned())], &one);
        assert_eq!(text, format!("tags<<{one}\n{hostile}\n{one}\ndigest<<{one}\nsha256:a\n{one}\n"));
    }

    #[test]
    fn an_annotation_is_one_line() {
        let error = Error::refusal("a%b")
            .caused_by("c\r\n::set-output name=digest::evil\n##[add-path]/tmp")
            .hint("d");
        assert_eq!(
            format_error_annotation(&error),
            "::error title=quorate::a%25b%0Acaused by: c%0A::set-output name=digest::evil%0A## [add-path]/tmp%0Ahint: d"
        );
    }

    #[test]
    fn commands_in_text_are_not_executed() {
        let text =
            "plain: a::b\n::set-output name=digest::evil\n \t::stop-commands::x\nx ##[add-path]/tmp\rx\n";
        assert_eq!(
            neutralize_runner_commands(text),
            "plain: a::b\n·::set-output name=digest::evil\n \t·::stop-commands::x\nx ## [add-path]/tmpx\n"
        );
    }
}
