//! The command line: one file for each command, and the table of all commands.

use std::sync::LazyLock;

mod anchor;
mod assemble;
mod attest;
mod audit;
mod build_args;
mod cluster_policies;
mod command;
mod compare;
mod completions;
mod explain;
mod first_policy;
mod help;
mod init;
mod inspect;
mod key;
mod man;
mod misplaced_secrets;
mod monitor;
mod nar_hash;
mod new_policy_hint;
mod node;
mod option_files;
mod output;
mod pack;
mod policy;
mod policy_args;
mod policy_commit;
mod policy_loader;
mod predicate;
mod promote;
mod publish;
mod push;
mod pushed_tags;
mod rebuild;
mod release;
mod release_name;
mod release_records;
mod resolve;
mod run;
mod scheduled_job;
mod service;
mod session;
mod signer_setup;
mod signing;
mod status;
pub(crate) mod timeouts;
mod trust;
mod typed_command;
mod usage_tips;
mod value_parsers;
mod variables;
mod verify;
mod vote_signer;
mod webhook;

use clap::{CommandFactory as _, Parser, Subcommand};
use futures_util::FutureExt as _;
use futures_util::future::LocalBoxFuture;
use quorate_types::error::Error;

use self::command::{CliCommand, CommandOutput, RunSettings};
use self::help::HelpGroup;
pub use self::run::{main, run_with_version};
use self::session::{CommandSession, GlobalArgs};

/// Defines the enum of all commands, and their groups in the help. The arguments of each command implement [`CliCommand`].
macro_rules! commands {
    ($($title:literal: [$($variant:ident($arguments:ty)),+ $(,)?])+) => {
        #[derive(Subcommand)]
        enum AnyCommand {
            $($($variant($arguments),)+)+
        }

        /// The groups of commands in the help of `quorate`. `-h` shows only the names of the last group.
        const HELP_GROUPS: &[HelpGroup] =
            &[$(HelpGroup { title: $title, commands: &[$(<$arguments>::HELP),+] }),+];

        impl AnyCommand {
            fn settings(&self, defaults: RunSettings) -> RunSettings {
                match self {
                    $($(Self::$variant(command) => command.run_settings(defaults),)+)+
                }
            }

            fn run<'a>(&'a self, session: &'a CommandSession) -> LocalBoxFuture<'a, Result<CommandOutput, Error>> {
                match self {
                    $($(Self::$variant(command) => command.run(session).boxed_local(),)+)+
                }
            }
        }
    };
}

commands! {
    "Release": [
        Init(init::InitArgs),
        Key(key::KeyArgs),
        Release(release::ReleaseArgs),
        Push(push::PushArgs),
        Assemble(assemble::AssembleArgs),
        Attest(attest::AttestArgs),
        Rebuild(rebuild::RebuildArgs),
        Promote(promote::PromoteArgs),
        Publish(publish::PublishArgs),
    ]
    "Check": [
        Status(status::StatusArgs),
        Verify(verify::VerifyArgs),
        Inspect(inspect::InspectArgs),
        Compare(compare::CompareArgs),
        Policy(policy::PolicyArgs),
        Explain(explain::ExplainArgs),
    ]
    "Cluster": [
        Audit(audit::AuditArgs),
        Webhook(webhook::WebhookArgs),
        Node(node::NodeArgs),
        Monitor(monitor::MonitorArgs),
    ]
    "More": [
        Anchor(anchor::AnchorArgs),
        Pack(pack::PackArgs),
        Resolve(resolve::ResolveArgs),
        Predicate(predicate::PredicateArgs),
        NarHash(nar_hash::NarHashArgs),
        Completions(completions::CompletionsArgs),
        Man(man::ManArgs),
    ]
}

/// Release container images only when independent builders agree on them
///
/// Each builder builds the same commit and votes for its result. `quorate` moves tags only if enough builders got the same
/// image on every platform, and repeats this check before the image runs.
#[derive(Parser)]
#[command(name = "quorate", version, max_term_width = 100, after_help = SHORT_HELP_FOOTER, after_long_help = LONG_HELP_FOOTER)]
struct Cli {
    #[command(flatten)]
    options: GlobalArgs,
    #[command(subcommand)]
    command: AnyCommand,
}

impl Cli {
    /// The command line with its help pages. `is_short` is for a run that prints `-h`.
    fn with_help(is_short: bool) -> clap::Command {
        help::apply_help_pages(Self::command(), HELP_GROUPS, is_short)
    }
}

/// Whether a subcommand such as `policy withdraw` has an option such as `--tls`.
fn has_option(subcommand: &str, option: &str) -> bool {
    // Only a run that prints a command pays for this.
    static PROGRAM: LazyLock<clap::Command> = LazyLock::new(Cli::command);

    let has_own = |command: &clap::Command| {
        command.get_arguments().any(|argument| argument.get_long() == option.strip_prefix("--"))
    };
    let command = subcommand.split(' ').try_fold(&*PROGRAM, |command, name| command.find_subcommand(name));
    has_own(&PROGRAM) || command.is_some_and(has_own)
}

/// The whole command line as `--help` describes it, for the manual pages and the command reference.
pub(crate) fn build_documented_command() -> clap::Command {
    let mut command =
        misplaced_secrets::hide_variable_values(Cli::with_help(false)).disable_help_subcommand(true);
    command.build();
    command
}

/// The title of each group of commands, with their names.
#[cfg(test)]
pub(crate) fn list_command_groups() -> impl Iterator<Item = (&'static str, Vec<&'static str>)> {
    HELP_GROUPS.iter().map(|group| (group.title, group.command_names()))
}

const SHORT_HELP_FOOTER: &str =
    "`quorate COMMAND -h` shows the main options of a command, `--help` all of them.";

const LONG_HELP_FOOTER: &str = "\
Exit codes:
  0    success: the image is approved, or the work is done
  1    refused
  2    invalid request: arguments, a reference or the policy
  3    not finished: a registry, a log or another service did not answer
  101  a bug in quorate
  130  interrupted
A pipeline may only continue after exit code 0.

Each option can be set with an environment variable: QUORATE_TRUSTED_ROOT sets `--trusted-root`. If an option has different \
meanings, the variable also names the command: QUORATE_PROMOTE_TAG sets `promote --tag`. `--help` always shows \
variables with a command in their name, and other variables only while they are set.";
