//! The `quorate attest` commands that add the missing votes of a verdict.

use std::collections::BTreeMap;

use quorate_types::oci::{NixSystem, Repository, Tag};
use quorate_types::reason::Reason;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::AcceptedSigner;
use quorate_verify::policy::decision::outlook::{VoteTarget, VoteTerms};
use quorate_verify::policy::model::OptionalVoteField;
use quorate_verify::policy::{
    Builder, BuilderCell, PlatformRow, Policy, TransparencyLevel, Verdict, VoteStatus,
};

use crate::missing_votes::{has_revoked_vote, list_helpers};
use crate::printed_command::{PrintedCommand, UserOptions};
use crate::style::{join_with_conjunction, text_columns};

/// Stands for the key that replaces a revoked one. The file with the usual name may be the stolen key.
const NEW_KEY_PLACEHOLDER: &str = "NEW.key";
/// Stands for the target that a builder has built, if no counted vote shows it.
const TARGET_PLACEHOLDER: &str = "TARGET";

/// Precedes the commands. `rebuild` may have refused the git tag, and a vote by hand would lead around that refusal.
const REBUILD_ADVICE: &str =
    "If a builder runs `rebuild`, that output has its reason. A vote by hand checks no source.";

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
    /// Whether `attest` would keep an equal earlier vote that does not count.
    must_sign_again: bool,
}

impl NextVote {
    pub fn find(verdict: &Verdict, policy: &Policy) -> Option<Self> {
        let group = group_platforms(verdict).into_iter().next()?;
        let builder = group.builders.first()?;

        let settings = &VoteCommandSettings::for_policy(policy);
        let commands = VoteCommands { repository: &verdict.repository, tag: None, settings };
        Some(Self {
            builder: builder.name.to_owned(),
            needs_new_key: builder.needs_new_key,
            command: commands.to_command(verdict, &verdict.vote_outlook()?.terms, &group.rows, builder),
        })
    }
}

impl VoteCommands<'_> {
    /// `None` if no builder can add a missing vote.
    pub(crate) fn advise(&self, verdict: &Verdict) -> Option<VoteAdvice> {
        let terms = &verdict.vote_outlook()?.terms;
        let groups = group_platforms(verdict);
        if self.settings.are_omitted || groups.is_empty() {
            return None;
        }

        let list_commands = |group: &PlatformGroup| {
            let commands =
                group.builders.iter().map(|builder| self.to_command(verdict, terms, &group.rows, builder));
            commands.map(|command| format_wrapped(&self.settings.user_options.complete(command))).collect()
        };
        Some(VoteAdvice {
            lead: format!(
                "{REBUILD_ADVICE} {}{}",
                describe_target(&terms.target),
                self.describe_build(terms)
            ),
            commands: groups.iter().map(list_commands).collect(),
        })
    }

    /// A vote takes its commit from the checkout, and a branch may have moved on since the git tag.
    fn describe_build(&self, terms: &VoteTerms) -> String {
        const FOR_COMMIT: &str = "To add a vote, build this commit, and pass the image:";
        const RUN: &str = "and pass the image:";

        if let Some(git_tag) = self.find_unstated_git_tag(terms) {
            return format!(
                "The votes so far state no version. To release {git_tag}, each builder must build after \
                 `git checkout {git_tag}`, and pass the image:"
            );
        }
        if let Some(git_tag) = terms.git_ref.as_deref().and_then(name_git_tag) {
            return format!("To add a vote, build after `git checkout {git_tag}`, {RUN}");
        }

        match (&terms.git_ref, &terms.version) {
            (Some(git_ref), _) if git_ref.starts_with("refs/heads/") && terms.allows_git_tags => format!(
                "These votes are for a branch. For a version, each builder must check out its git tag, and vote \
                 without `--ref`. {FOR_COMMIT}"
            ),
            (None, Some(version)) if terms.allows_git_tags => {
                format!("To add a vote, check out the git tag of {version}, build it, {RUN}")
            }
            (None, _) if !terms.allowed_refs.is_empty() => format!(
                "To add a vote, check out a git ref that the policy allows ({}), build it, {RUN}",
                format_choices(&terms.allowed_refs)
            ),
            _ => FOR_COMMIT.to_owned(),
        }
    }

    fn find_unstated_git_tag(&self, terms: &VoteTerms) -> Option<&str> {
        name_git_tag(self.settings.unstated_git_tag.as_deref()?).filter(|_| terms.allows_git_tags)
    }

    fn to_command(
        &self,
        verdict: &Verdict,
        terms: &VoteTerms,
        rows: &[&PlatformRow],
        builder: &DueBuilder,
    ) -> PrintedCommand {
        let only_row = rows.first().filter(|_| rows.len() == 1);
        let image = match self.tag {
            Some(tag) if verdict.git_ref.is_none() => self.repository.at_tag(tag.clone()),
            _ => self.repository.at_digest(only_row.and_then(|row| row.digest).unwrap_or(verdict.digest)),
        };

        let target = match &terms.target {
            VoteTarget::None => None,
            VoteTarget::Known(name) if is_shell_safe(name) && !name.starts_with('-') => Some(name.as_str()),
            VoteTarget::Known(_) | VoteTarget::OneOf(_) => Some(TARGET_PLACEHOLDER),
        };
        // Without the option, `attest` states the git ref that the builder has really checked out.
        let git_ref = (terms.git_ref.as_deref())
            .filter(|git_ref| is_plain_ref(git_ref) && self.find_unstated_git_tag(terms).is_none());
        let systems: Vec<_> = rows.iter().filter_map(|row| row.system).collect();

        let signing = self.settings.signing.get(builder.name).cloned().unwrap_or_default();
        let key = if builder.needs_new_key {
            NEW_KEY_PLACEHOLDER.to_owned()
        } else {
            signing.key_file.unwrap_or_else(|| name_key_file(builder.name))
        };

        let mut command = PrintedCommand::new("attest", image)
            .with_option("--builder", builder.name)
            .with_options("--key", signing.has_key.then_some(key))
            .with_options("--transparency", signing.transparency.map(TransparencyLevel::as_str))
            .with_options(
                "--platform",
                only_row.and_then(|row| row.system.as_ref()).map(NixSystem::tag_suffix),
            )
            .with_options("--target", target)
            .with_options("--ref", git_ref)
            .with_options("--result", systems.iter().copied().map(name_result_file));
        for field in &terms.required_fields {
            command = add_required_field(command, *field, &systems);
        }
        if builder.must_sign_again { command.with_switch("--again") } else { command }
    }
}

/// Adds the option that states a field, with a placeholder for its value.
fn add_required_field(
    command: PrintedCommand,
    field: OptionalVoteField,
    systems: &[NixSystem],
) -> PrintedCommand {
    match field {
        // The checkout and the other options already give these fields.
        OptionalVoteField::SourceUri | OptionalVoteField::Ref | OptionalVoteField::Target => command,
        OptionalVoteField::BuiltAt => command.with_option("--built-at", "TIME"),
        OptionalVoteField::FlakeLockHash => command.with_option("--flake-lock", "flake.lock"),
        OptionalVoteField::ClosureManifest => {
            let files = systems.iter().map(|system| format!("{0}=closure-{0}", system.tag_suffix()));
            command.with_options("--closure-manifest", files)
        }
        OptionalVoteField::Substituters => command.with_option("--substituters", "URLS"),
        OptionalVoteField::Invocation => command.with_option("--invocation", "URI"),
    }
}

/// The sentence that explains [`TARGET_PLACEHOLDER`]. Empty if the target is known.
fn describe_target(target: &VoteTarget) -> String {
    let VoteTarget::OneOf(allowed) = target else { return String::new() };
    if allowed.is_empty() {
        return format!("All builders must build the same target, and state it as {TARGET_PLACEHOLDER}. ");
    }
    format!(
        "Build a target that the policy allows ({}), and state it as {TARGET_PLACEHOLDER}. ",
        format_choices(allowed)
    )
}

fn format_choices<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    let quoted: Vec<_> = names.into_iter().map(|name| format!("`{}`", to_printable_line(name))).collect();
    join_with_conjunction(&quoted, "or")
}

/// The name of a git tag, if it is safe after `git checkout`.
fn name_git_tag(git_ref: &str) -> Option<&str> {
    git_ref.strip_prefix("refs/tags/").filter(|name| is_plain_ref(git_ref) && !name.starts_with('-'))
}

/// The platforms with too few votes, if a builder can vote for them.
fn group_platforms(verdict: &Verdict) -> Vec<PlatformGroup<'_>> {
    let mut groups: Vec<PlatformGroup> = Vec::new();
    for row in &verdict.platforms {
        let builders = list_due_builders(verdict, row);
        match groups.iter_mut().find(|group| group.builders == builders) {
            Some(group) => group.rows.push(row),
            None => groups.push(PlatformGroup { rows: vec![row], builders }),
        }
    }
    groups.retain(|group| !group.builders.is_empty());
    groups
}

/// The builders that can help, except those that must first fix their build or their set-up. A builder with a rejected vote
/// comes first, because it is known to build this image.
fn list_due_builders<'v>(verdict: &'v Verdict, row: &'v PlatformRow) -> Vec<DueBuilder<'v>> {
    let must_sign_again = |cell: &BuilderCell| {
        matches!(cell.reason, Some(Reason::TooOld | Reason::BeforeEpoch | Reason::FieldMissing))
    };
    let is_due = |cell: &&BuilderCell| {
        cell.status != VoteStatus::Rejected
            || matches!(cell.reason, Some(Reason::VersionMissing | Reason::TagFeed | Reason::TagPrerelease))
            || has_revoked_vote(cell)
            || must_sign_again(cell)
    };

    let mut due: Vec<_> =
        list_helpers(verdict, row).filter(is_due).filter(|cell| is_shell_safe(&cell.builder)).collect();
    due.sort_by_key(|cell| cell.status != VoteStatus::Rejected);
    due.into_iter()
        .map(|cell| DueBuilder {
            name: &cell.builder,
            needs_new_key: has_revoked_vote(cell),
            must_sign_again: must_sign_again(cell),
        })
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
