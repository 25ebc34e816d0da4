//! The proposal of `init`: if a setting is a guess, the user accepts the settings or changes them.
//!
//! Each answer and each accepted guess becomes an option of the request. So the printed command gives the same files.

use std::fmt::Display;

use quorate_clients::registry::Registry;
use quorate_init::{
    BuildMethod, FlakeOutputs, FlakePackage, Forge, GitTagPattern, SettingOption, list_flake_builds,
};
use quorate_report::init::{DerivedSettingRow, render_numbered_settings};
use quorate_types::error::Error;

use super::prompt::{
    TerminalPrompt, asks_optional_questions, parse_build_answer, parse_one_line_command, set_build,
};
use crate::cli::session::CommandSession;
use crate::cli::value_parsers::{PlatformArg, flatten_lists, parse_image_name};
use crate::ops::init::{
    DetectedProject, InitPlan, InitRequest, InitScope, InitSettings, is_named_like_dockerfile,
};

/// Seconds to wait for the registry.
const REGISTRY_TIMEOUT_SECONDS: u64 = 10;
const QUESTION: &str = "Enter to accept, the number of a setting to change it, or `q` to quit:";

pub(super) fn connect_unless_offline(
    session: &CommandSession,
    is_offline: bool,
) -> Result<Option<Registry>, Error> {
    (!is_offline).then(|| session.registry_client(REGISTRY_TIMEOUT_SECONDS)).transpose()
}

pub(super) struct SettingsReview<'a> {
    pub(super) session: &'a CommandSession,
    pub(super) detected: &'a DetectedProject,
    pub(super) forge: Forge,
    pub(super) is_offline: bool,
}

/// A request, and the settings that follow from it.
pub(super) struct Proposal {
    pub(super) request: InitRequest,
    pub(super) settings: InitSettings,
    pub(super) rows: Vec<DerivedSettingRow>,
    /// Whether a question has shown these settings.
    pub(super) is_reviewed: bool,
}

impl Proposal {
    fn list_guesses(&self) -> impl Iterator<Item = &DerivedSettingRow> {
        self.rows.iter().filter(|row| row.derived.is_guess())
    }

    fn list_values(&self) -> impl Iterator<Item = &String> {
        self.rows.iter().map(|row| &row.derived.value)
    }

    fn find_row(&self, answer: &str) -> Option<&DerivedSettingRow> {
        let name = answer.trim_matches(['-', '.']).replace('-', " ");
        let is_named =
            |row: &DerivedSettingRow| row.name == name || row.changed_by.contains(&format!("`{answer}`"));
        (1_usize..)
            .zip(&self.rows)
            .find(|(number, row)| number.to_string() == name || is_named(row))
            .map(|(_, row)| row)
    }
}

impl SettingsReview<'_> {
    /// The final settings. Without a terminal, in a CI job, and at the end of the input, the guesses stay.
    pub(super) async fn settle(&self, request: InitRequest) -> Result<Proposal, Error> {
        let mut proposal = self.propose(request, None).await?;
        if !asks_optional_questions() || proposal.list_guesses().next().is_none() {
            return Ok(proposal);
        }

        let columns = self.session.printer.message_columns().unwrap_or(usize::MAX);
        let mut shown_table = String::new();
        loop {
            let table = render_numbered_settings(&proposal.rows, columns);
            let question =
                if table == shown_table { QUESTION.to_owned() } else { format!("{table}{QUESTION}") };
            shown_table = table;
            let Some(answer) = self.ask(question).await? else {
                return Ok(Proposal { is_reviewed: true, ..proposal });
            };

            let next = match answer.to_lowercase().as_str() {
                "" | "y" | "yes" => match self.accept_guesses(&proposal).await {
                    // An accepted guess can change another setting, which the user has not seen yet.
                    Ok(next)
                        if next.list_guesses().next().is_none()
                            && next.list_values().eq(proposal.list_values()) =>
                    {
                        return Ok(Proposal { is_reviewed: true, ..next });
                    }
                    next => next,
                },
                "q" | "quit" => {
                    return Err(Error::invalid_request(
                        "the settings were not accepted; nothing was written",
                    ));
                }
                choice => self.change_setting(&proposal, choice).await,
            };

            match next {
                Ok(next) => proposal = next,
                Err(error) => self.session.printer.print_error(&error),
            }
        }
    }

    async fn ask(&self, question: String) -> Result<Option<String>, Error> {
        TerminalPrompt::new(self.session.printer).read_answer(question).await
    }

    async fn propose(
        &self,
        mut request: InitRequest,
        previous: Option<&Proposal>,
    ) -> Result<Proposal, Error> {
        let Self { session, detected, forge, is_offline } = *self;
        TerminalPrompt::new(session.printer).ask_for_missing(&mut request, forge, detected).await?;

        let registry = connect_unless_offline(session, is_offline)?;
        let previous = previous.map(|previous| &previous.settings);
        let settings = InitSettings::derive(&request, forge, detected, registry.as_ref(), previous).await?;
        Ok(Proposal { rows: settings.to_rows(&request, detected), request, settings, is_reviewed: false })
    }

    async fn accept_guesses(&self, proposal: &Proposal) -> Result<Proposal, Error> {
        let mut request = proposal.request.clone();
        for (option, value) in proposal.list_guesses().flat_map(|row| &row.options) {
            self.set_option(&mut request, *option, value)?;
        }

        let next = self.propose(request, Some(proposal)).await?;
        if next.request.scope == InitScope::Project && next.list_values().eq(proposal.list_values()) {
            InitPlan::check_settings(&next.request, self.forge, self.detected, &next.settings)?;
        }
        Ok(next)
    }

    /// Asks for the new value of a setting, until it is valid or empty.
    async fn change_setting(&self, proposal: &Proposal, choice: &str) -> Result<Proposal, Error> {
        let row = proposal.find_row(choice).ok_or_else(|| {
            Error::invalid_request(format!("choose a setting from 1 to {}", proposal.rows.len()))
        })?;
        let &(option, _) = row.options.first().ok_or_else(|| {
            Error::invalid_request("a branch has no versions, so first add git tags to the releases")
        })?;

        let question = format!("{}, or Enter to go back:", describe_answer(option));
        while let Some(answer) = self.ask(question.clone()).await?.filter(|answer| !answer.is_empty()) {
            let mut request = proposal.request.clone();
            match self.apply_answer(&mut request, option, remove_quotes(&answer)) {
                Ok(()) => return self.propose(request, Some(proposal)).await,
                Err(error) => self.session.printer.print_error(&error),
            }
        }
        self.propose(proposal.request.clone(), Some(proposal)).await
    }

    /// The build and the releases have two options each, and the form of the answer chooses between them.
    fn apply_answer(
        &self,
        request: &mut InitRequest,
        option: SettingOption,
        answer: &str,
    ) -> Result<(), Error> {
        match option {
            SettingOption::Build | SettingOption::Package => {
                let is_name = answer.parse::<FlakePackage>().is_ok() && !is_named_like_dockerfile(answer);
                let images = list_flake_builds(&self.detected.flake_images);
                if is_name
                    && (option == SettingOption::Package
                        || images.iter().any(|image| image.value.to_option().1 == answer))
                {
                    return self.set_option(request, SettingOption::Package, answer);
                }
                set_build(
                    request,
                    parse_build_answer(answer.trim_start_matches("nix build "), &[])
                        .map_err(invalid_answer_error)?,
                );
                Ok(())
            }
            SettingOption::GitTags | SettingOption::Branch => {
                (request.git_tags, request.branch) = (None, None);
                request.command.remove(SettingOption::GitTags.as_str());
                request.command.remove(SettingOption::Branch.as_str());

                let (first, rest) = answer.split_once([' ', ',']).unwrap_or((answer, ""));
                if first.contains(['*', '[', '{', '^'])
                    || first.parse::<GitTagPattern>().is_ok() && !first.starts_with("refs/heads/")
                {
                    return self.set_option(request, SettingOption::GitTags, answer);
                }
                self.set_option(request, SettingOption::Branch, first)?;
                if rest.is_empty() {
                    Ok(())
                } else {
                    self.set_option(request, SettingOption::GitTags, rest.trim())
                }
            }
            SettingOption::Image | SettingOption::Platform | SettingOption::ImageTags => {
                self.set_option(request, option, answer)
            }
        }
    }

    fn set_option(&self, request: &mut InitRequest, option: SettingOption, value: &str) -> Result<(), Error> {
        match option {
            SettingOption::Image => {
                request.image = Some(parse_image_name(value).map_err(invalid_answer_error)?);
                // The files of a further image are named after it.
                if request.earlier.take().is_some() {
                    request.continue_earlier_setup(self.forge, self.detected)?;
                    if request.earlier.is_none() {
                        return Err(invalid_answer_error("the policy has this image already"));
                    }
                }
            }
            SettingOption::Platform => {
                let platforms: Vec<PlatformArg> =
                    flatten_lists(&[value.parse().map_err(invalid_answer_error)?]);
                request.platforms = platforms.into_iter().map(|PlatformArg(platform)| platform).collect();
            }
            SettingOption::Package => {
                let outputs = FlakeOutputs::new(&value.parse().map_err(invalid_answer_error)?)
                    .map_err(invalid_answer_error)?;
                set_build(request, BuildMethod::Flake(outputs));
            }
            SettingOption::Build => {
                request.build = Some(parse_one_line_command(value).map_err(invalid_answer_error)?);
            }
            SettingOption::Branch => request.branch = Some(value.parse().map_err(invalid_answer_error)?),
            SettingOption::GitTags => request.git_tags = Some(value.parse().map_err(invalid_answer_error)?),
            SettingOption::ImageTags => {
                request.image_tag_prefix = Some(value.parse().map_err(invalid_answer_error)?);
            }
        }

        request.command.set(option.as_str(), value);
        Ok(())
    }
}

fn describe_answer(option: SettingOption) -> &'static str {
    match option {
        SettingOption::Image => "The repository, such as `ghcr.io/acme/app`",
        SettingOption::Platform => "The platforms, such as `amd64,arm64`",
        SettingOption::Build | SettingOption::Package => {
            "A Dockerfile, a flake output such as `.#image`, a command that writes `$RESULT`"
        }
        SettingOption::GitTags | SettingOption::Branch => {
            "Git tags such as `v*` or `[0-9]*`, a branch such as `main`, both as `main v*`"
        }
        SettingOption::ImageTags => "The image tag of version 1.4.2, such as `v1.4.2` or `1.4.2`",
    }
}

/// People quote a pattern as they would in a shell.
fn remove_quotes(answer: &str) -> &str {
    let unquote =
        |quote: char| answer.strip_prefix(quote)?.strip_suffix(quote).filter(|text| !text.contains(quote));
    ['\'', '"', '`'].into_iter().find_map(unquote).unwrap_or(answer)
}

fn invalid_answer_error(why: impl Display) -> Error {
    Error::invalid_request(why.to_string())
}
