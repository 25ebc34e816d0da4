//! The `quorate attest` commands that add the missing votes of a verdict.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::{NixSystem, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_verify::attestation::AcceptedSigner;
use quorate_verify::policy::{
    Builder, BuilderCell, PlatformRow, Policy, TransparencyLevel, Verdict, VoteStatus,
};

use crate::missing_votes::{find_missing_votes, has_revoked_vote};
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::style::text_columns;

/// Stands for the key that replaces a revoked one. The file with the usual name may be the stolen key.
const NEW_KEY_PLACEHOLDER: &str = "NEW.key";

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
    /// The full name of a git tag that gives the commit a version, if the votes state none.
    pub unstated_git_tag: Option<String>,
    /// The target of a first vote, if the policy allows only one.
    pub only_target: Option<String>,
}

impl VoteCommandSettings {
    pub fn for_policy(policy: &Policy, repository: &Repository) -> Self {
        let signing = policy
            .builders()
            .iter()
            .map(|builder| (builder.name.clone(), SigningOptions::of(builder, policy)));

        let rules = policy.rules_for_repository(repository);
        let targets: BTreeSet<_> = rules.iter().flat_map(|rule| &rule.targets).collect();
        let is_only = targets.len() == 1 && rules.iter().all(|rule| !rule.targets.is_empty());
        let only_target = targets.into_iter().next().filter(|_| is_only).cloned();
        Self { signing: signing.collect(), only_target, ..Self::default() }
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

/// How to add the missing votes.
pub(crate) struct VoteAdvice {
    pub lead: String,
    /// For each group of platforms, one command for each builder. They have a line end wherever a terminal needs one.
    pub commands: Vec<Vec<String>>,
}

/// The vote that a release most likely gets next.
pub struct NextVote {
    pub builder: String,
    /// Whether the builder has already voted with a key that is revoked now.
    pub needs_new_key: bool,
    /// It lacks the options of the user.
    pub command: PrintedCommand,
}

/// Platforms on which the same builders can add a vote.
struct PlatformGroup<'v> {
    rows: Vec<&'v PlatformRow>,
    builders: Vec<DueBuilder<'v>>,
}

#[derive(PartialEq, Eq)]
struct DueBuilder<'v> {
    name: &'v str,
    needs_new_key: bool,
}

impl NextVote {
    pub fn find(verdict: &Verdict, policy: &Policy) -> Option<Self> {
        let group = group_platforms(verdict).into_iter().next()?;
        let builder = group.builders.first()?;

        let settings = &VoteCommandSettings::for_policy(policy, &verdict.repository);
        let commands = VoteCommands { repository: &verdict.repository, tag: None, settings };
        Some(Self {
            builder: builder.name.to_owned(),
            needs_new_key: builder.needs_new_key,
            command: commands.to_command(verdict, &group.rows, builder),
        })
    }
}

impl VoteCommands<'_> {
    /// `None` if no builder can add a missing vote.
    pub(crate) fn advise(&self, verdict: &Verdict) -> Option<VoteAdvice> {
        let groups = group_platforms(verdict);
        if self.settings.are_omitted || groups.is_empty() {
            return None;
        }

        let list_commands = |group: &PlatformGroup| {
            let commands =
                group.builders.iter().map(|builder| self.to_command(verdict, &group.rows, builder));
            commands.map(|command| format_wrapped(&self.settings.user_options.complete(command))).collect()
        };
        Some(VoteAdvice {
            lead: self.describe_build(verdict),
            commands: groups.iter().map(list_commands).collect(),
        })
    }

    /// A vote takes its commit from the checkout, and a branch may have moved on since the git tag.
    fn describe_build(&self, verdict: &Verdict) -> String {
        const FOR_COMMIT: &str = "To add a vote, build this commit and run, with your own file names:";
        let git_ref = self.find_git_ref(verdict).unwrap_or_default();

        match git_ref.strip_prefix("refs/tags/").filter(|name| !name.starts_with('-')) {
            Some(git_tag) if self.settings.unstated_git_tag.is_some() => format!(
                "The votes so far state no version. To release {git_tag}, each builder must build after \
                 `git checkout {git_tag}`, and run with its own names:"
            ),
            Some(git_tag) => {
                format!("To add a vote, build after `git checkout {git_tag}`, and run with your file names:")
            }
            None if git_ref.starts_with("refs/heads/") => format!(
                "These votes are for a branch. For a version, each builder must check out its git tag, and vote \
                 without `--ref`. {FOR_COMMIT}"
            ),
            None => FOR_COMMIT.to_owned(),
        }
    }

    /// Without the git tag, the release lacks its version.
    fn find_git_ref<'s>(&'s self, verdict: &'s Verdict) -> Option<&'s str> {
        let git_ref = self.settings.unstated_git_tag.as_deref().or(verdict.git_ref.as_deref());
        git_ref.filter(|git_ref| is_plain_ref(git_ref))
    }

    fn to_command(&self, verdict: &Verdict, rows: &[&PlatformRow], builder: &DueBuilder) -> PrintedCommand {
        let only_row = rows.first().filter(|_| rows.len() == 1);
        let image = match self.tag {
            Some(tag) if verdict.git_ref.is_none() => self.repository.at_tag(tag.clone()),
            _ => self.repository.at_digest(only_row.and_then(|row| row.digest).unwrap_or(verdict.digest)),
        };

        // All builders must vote for the same target.
        let target = verdict.group.as_ref().and_then(|group| group.target.as_deref());
        let target = target
            .or(self.settings.only_target.as_deref())
            .filter(|name| is_shell_safe(name) && !name.starts_with('-'));

        let signing = self.settings.signing.get(builder.name).cloned().unwrap_or_default();
        let key = if builder.needs_new_key {
            NEW_KEY_PLACEHOLDER.to_owned()
        } else {
            signing.key_file.unwrap_or_else(|| name_key_file(builder.name))
        };

        PrintedCommand::new("attest", image)
            .with_option("--builder", builder.name)
            .with_options("--key", signing.has_key.then_some(key))
            .with_options("--transparency", signing.transparency.map(TransparencyLevel::as_str))
            .with_options(
                "--platform",
                only_row.and_then(|row| row.system.as_ref()).map(NixSystem::tag_suffix),
            )
            .with_options("--target", target)
            .with_options("--ref", self.find_git_ref(verdict))
            .with_options("--result", rows.iter().filter_map(|row| row.system).map(name_result_file))
    }
}

/// The platforms with too few votes, if a builder can vote for them.
fn group_platforms(verdict: &Verdict) -> Vec<PlatformGroup<'_>> {
    let present = verdict.platforms.iter().filter(|row| row.system.is_some() && row.digest.is_some());

    let mut groups: Vec<PlatformGroup> = Vec::new();
    for row in present.filter(|row| find_missing_votes(verdict, row).is_some()) {
        let builders = list_due_builders(row);
        match groups.iter_mut().find(|group| group.builders == builders) {
            Some(group) => group.rows.push(row),
            None => groups.push(PlatformGroup { rows: vec![row], builders }),
        }
    }
    groups.retain(|group| !group.builders.is_empty());
    groups
}

/// A builder with a rejected vote comes first, because it is known to build this image.
fn list_due_builders(row: &PlatformRow) -> Vec<DueBuilder<'_>> {
    let is_due = |cell: &&BuilderCell| {
        matches!(cell.status, VoteStatus::Missing | VoteStatus::Waived)
            || matches!(cell.reason, Some(Reason::VersionMissing | Reason::TagFeed | Reason::TagPrerelease))
            || has_revoked_vote(cell)
    };
    let able = row.cells.iter().filter(|cell| cell.can_vote_now() && is_shell_safe(&cell.builder));

    let mut due: Vec<_> = able.filter(is_due).collect();
    due.sort_by_key(|cell| cell.status != VoteStatus::Rejected);
    due.into_iter()
        .map(|cell| DueBuilder { name: &cell.builder, needs_new_key: has_revoked_vote(cell) })
        .collect()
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
