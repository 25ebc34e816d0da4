//! The `quorate attest` commands that add the missing votes of a verdict.

use std::collections::BTreeMap;

use quorate_types::oci::{NixSystem, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::AcceptedSigner;
use quorate_verify::policy::{
    Builder, BuilderCell, PlatformRow, Policy, TransparencyLevel, Verdict, VoteStatus,
};

use crate::missing_votes::find_missing_votes;
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::style::text_columns;

/// How a builder of the policy signs.
#[derive(Debug, Clone, Default)]
pub struct SigningOptions {
    pub has_key: bool,
    /// The private key, if this machine has it under its usual name.
    pub key_file: Option<String>,
    /// The value of `--transparency`, if the policy needs no log.
    pub transparency: Option<TransparencyLevel>,
}

impl SigningOptions {
    pub fn of(builder: &Builder, policy: &Policy) -> Self {
        let level = policy.trusts().get(&builder.trust).map(TransparencyLevel::required_by);
        Self {
            has_key: builder.credentials.iter().all(|one| matches!(one.may_sign, AcceptedSigner::Key(_))),
            key_file: None,
            transparency: level.filter(|level| !level.has_log()),
        }
    }
}

/// The options of the `attest` commands that a report prints.
#[derive(Debug, Clone, Default)]
pub struct VoteCommandSettings {
    /// How each builder signs, by its name.
    pub signing: BTreeMap<String, SigningOptions>,
    pub user_options: UserOptions,
    /// Whether the reader is no builder, and so gets no commands.
    pub are_omitted: bool,
}

impl VoteCommandSettings {
    pub fn for_policy(policy: &Policy) -> Self {
        let signing = policy
            .builders()
            .iter()
            .map(|builder| (builder.name.clone(), SigningOptions::of(builder, policy)));
        Self { signing: signing.collect(), ..Self::default() }
    }
}

/// The usual name of a builder's private key. `policy new` names builders after such files.
pub fn name_key_file(builder: &str) -> String {
    format!("{builder}.key")
}

/// The usual name of the build result for a platform.
pub fn name_result_file(system: NixSystem) -> String {
    format!("result-{}", system.tag_suffix())
}

/// The image that builders vote for, and how they sign.
pub(crate) struct VoteCommands<'a> {
    pub repository: &'a Repository,
    /// The tag by which the user named the image. `attest` derives the git tag from it.
    pub tag: Option<&'a Tag>,
    pub settings: &'a VoteCommandSettings,
}

impl VoteCommands<'_> {
    /// For each platform with too few votes, the command of each builder that can still vote.
    pub(crate) fn list(&self, verdict: &Verdict) -> Vec<Vec<String>> {
        if self.settings.are_omitted {
            return Vec::new();
        }

        let rows = verdict.platforms.iter().filter(|row| find_missing_votes(verdict, row).is_some());
        rows.map(|row| self.list_for_platform(verdict, row)).filter(|all| !all.is_empty()).collect()
    }

    /// The commands have a line end wherever a terminal needs one.
    fn list_for_platform(&self, verdict: &Verdict, row: &PlatformRow) -> Vec<String> {
        let (Some(system), Some(digest)) = (row.system, row.digest) else { return Vec::new() };

        let is_due = |cell: &&BuilderCell| {
            matches!(cell.status, VoteStatus::Missing | VoteStatus::Waived)
                || cell.reason == Some(Reason::VersionMissing)
        };
        let due = row.cells.iter().filter(|cell| cell.can_vote_now()).filter(is_due);

        // All builders must vote for the same target.
        let target = verdict.group.as_ref().and_then(|group| group.target.as_deref());
        let target = target.filter(|name| is_shell_safe(name) && !name.starts_with('-'));

        // Without the git tag, the release lacks its version.
        let git_ref = verdict.git_ref.as_deref().filter(|git_ref| is_plain_ref(git_ref));

        let image = match self.tag {
            Some(tag) if verdict.git_ref.is_none() => self.repository.at_tag(tag.clone()),
            _ => self.repository.at_digest(digest),
        };

        let format_command = |cell: &BuilderCell| {
            let signing = self.settings.signing.get(&cell.builder).cloned().unwrap_or_default();
            let key = signing.key_file.unwrap_or_else(|| name_key_file(&cell.builder));
            let command = PrintedCommand::new("attest", &image)
                .with_option("--builder", &cell.builder)
                .with_options("--key", signing.has_key.then_some(key))
                .with_options("--transparency", signing.transparency.map(TransparencyLevel::as_str))
                .with_option("--platform", system.tag_suffix())
                .with_options("--target", target)
                .with_options("--ref", git_ref)
                .with_option("--result", name_result_file(system));
            format_wrapped(&self.settings.user_options.complete(command))
        };

        due.filter(|cell| is_shell_safe(&cell.builder)).map(format_command).collect()
    }
}

/// Whether a shell leaves the name as it is. Users copy the suggested commands.
fn is_shell_safe(name: &str) -> bool {
    name.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'-' | b'_' | b'.'))
}

fn is_plain_ref(git_ref: &str) -> bool {
    let rest = git_ref.strip_prefix("refs/");
    rest.is_some_and(|rest| rest.split(['/', '+', '@']).all(is_shell_safe))
}

/// The command with its options on continuation lines that fit the terminal.
fn format_wrapped(printed: &PrintedCommand) -> String {
    let mut command = printed.format_start();
    let mut line = String::new();
    for option in printed.options().iter().map(ToString::to_string) {
        let width_with_option = line.len() + " ".len() + option.len() + " \\".len();
        if line.is_empty() || width_with_option > text_columns() {
            command.push_str(&line);
            command.push_str(" \\\n");
            " ".clone_into(&mut line);
        }
        line.push(' ');
        line.push_str(&option);
    }
    command + &line
}
