//! The steps that all edits of a policy share: read the file, load the result, and replace the file. No edit commits.

use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use clap::builder::BoolishValueParser;
use quorate_edit::{NewBuilder, PolicyEdit, append_builder, apply_edits, list_changed_lines};
use quorate_report::policy::PolicyEditReport;
use quorate_system::files;
use quorate_types::error::Error;
use quorate_verify::policy::Policy;

use crate::cli::command::CommandOutput;
use crate::cli::new_policy_hint::format_new_policy_commands;
use crate::cli::option_files::format_path;
use crate::cli::policy_loader::{DEFAULT_POLICY, print_policy_warnings, read_policy_silently};
use crate::cli::session::CommandSession;

const NEXT_STEP: &str =
    "merge this change into the default branch. Then update each copy of the policy, as in a cluster";

#[derive(Args)]
pub(super) struct EditArgs {
    /// Policy file [default: quorate.toml]
    #[arg(long, value_name = "FILE", env = "QUORATE_POLICY")]
    policy: Option<PathBuf>,
    /// Show the change, but write nothing
    #[arg(long, value_parser = BoolishValueParser::new(), env = "QUORATE_DRY_RUN")]
    dry_run: bool,
}

/// A policy on the disk, before its edit.
pub(super) struct PolicyFile {
    path: PathBuf,
    /// With its byte order mark, if it has one.
    text: String,
    pub(super) policy: Policy,
    dry_run: bool,
    /// Whether stdout is this file, as with `>> quorate.toml`.
    is_stdout: bool,
    /// Whether `text` has a builder that the file lacks.
    is_completed: bool,
}

/// An edit whose result is a valid policy.
pub(super) struct EditedPolicy<'a> {
    pub(super) before: &'a PolicyFile,
    text: String,
    pub(super) policy: Policy,
}

impl EditArgs {
    /// `None` if no option names a policy, and the folder has none.
    pub(super) fn open_if_present(&self, session: &CommandSession) -> Result<Option<PolicyFile>, Error> {
        let is_absent = self.policy.is_none() && files::is_absent(Path::new(DEFAULT_POLICY));
        (!is_absent).then(|| self.open(session)).transpose()
    }

    pub(super) fn open(&self, session: &CommandSession) -> Result<PolicyFile, Error> {
        let path = self.path();
        let read = read_policy_silently(path, session).map_err(|error| {
            if !files::is_absent(path) {
                return error;
            }
            let commands = format_new_policy_commands(Some(path), None);
            error.hint(format!(
                "name the policy with `--policy FILE`, or create it with all its builders:\n{commands}"
            ))
        })?;

        Ok(self.to_file(self.read_stored_text().unwrap_or(read.text), read.policy))
    }

    /// The policy with this builder, if it is valid then. People may raise the quorum before they add the builder for it.
    pub(super) fn open_with_builder(&self, builder: &NewBuilder) -> Option<PolicyFile> {
        let text = append_builder(&self.read_stored_text()?, builder).ok()?;
        let policy = files::parse_edited_policy(self.path(), &text).ok()?;
        Some(PolicyFile { is_completed: true, ..self.to_file(text, policy) })
    }

    fn path(&self) -> &Path {
        self.policy.as_deref().unwrap_or(Path::new(DEFAULT_POLICY))
    }

    /// `None` for a pipe, which cannot be read twice.
    fn read_stored_text(&self) -> Option<String> {
        String::from_utf8(self.path().is_file().then(|| files::read_file(self.path()).ok())??).ok()
    }

    fn to_file(&self, text: String, policy: Policy) -> PolicyFile {
        let (path, dry_run) = (self.path().to_owned(), self.dry_run);
        PolicyFile { is_stdout: files::is_stdout(&path), path, text, policy, dry_run, is_completed: false }
    }
}

impl PolicyFile {
    pub(super) fn edit(&self, edits: &[PolicyEdit]) -> Result<EditedPolicy<'_>, Error> {
        let text = apply_edits(&self.text, &self.policy, edits)?;
        let policy = files::parse_edited_policy(&self.path, &text).map_err(|error| {
            Error::invalid_request(format!("nothing was changed: `{}` would not be valid", self.name()))
                .caused_by(error.causes().join(": "))
                .hint("correct the arguments")
        })?;
        Ok(EditedPolicy { before: self, text, policy })
    }

    /// The lines that a command prints. In the policy itself, they would be a second entry.
    pub(super) fn unless_stdout(&self, lines: String) -> String {
        if self.is_stdout { String::new() } else { lines }
    }

    pub(super) fn name(&self) -> String {
        format_path(&self.path)
    }
}

impl EditedPolicy<'_> {
    pub(super) fn has_changes(&self) -> bool {
        self.before.is_completed || self.text != self.before.text
    }

    /// Replaces the file, and says so at once, because the preview can take long.
    pub(super) fn save(&self, session: &CommandSession) -> Result<(), Error> {
        print_policy_warnings(&self.policy, session);
        let name = self.before.name();
        if !self.has_changes() {
            session.print_note(&format!("`{name}` has this change already"));
        } else if self.before.dry_run {
            session.print_note(&format!("`{name}` is unchanged, because this is a dry run"));
        } else {
            // A link must stay a link.
            let write = |target: PathBuf| {
                files::replace_atomically(&target, |file| file.write_all(self.text.as_bytes()))
            };
            self.before.path.canonicalize().and_then(write).map_err(|error| {
                Error::invalid_request(format!("cannot change `{name}`"))
                    .caused_by(error)
                    .hint("name a policy that you can write with `--policy FILE`")
            })?;
            session.print_note(&format!("changed `{name}`"));
        }
        Ok(())
    }

    pub(super) fn describe_next_step(&self) -> Option<String> {
        (self.has_changes() && !self.before.dry_run).then(|| NEXT_STEP.to_owned())
    }

    /// The output of a command that prints its changed lines.
    pub(super) fn to_output(&self) -> CommandOutput {
        let PolicyFile { text, dry_run, is_stdout, .. } = self.before;
        let changed_lines = if *is_stdout { Vec::new() } else { list_changed_lines(text, &self.text) };
        CommandOutput::success(PolicyEditReport {
            file: self.before.name(),
            changed_lines,
            dry_run: *dry_run,
        })
    }
}
