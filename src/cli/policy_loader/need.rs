//! The table of invariant 9: for each need, where its policy comes from, and what each doubt means.

/// The path of the policy without `--policy`.
pub(in crate::cli) const DEFAULT_POLICY: &str = "quorate.toml";

/// What a command needs a policy for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum PolicyNeed {
    Promote,
    /// `promote --allow-rollback`.
    Rollback,
    /// `publish` and `anchor submit`.
    Publish,
    Pack,
    Verify,
    Audit,
    /// `attest`.
    Vote,
    /// `status`, and the other commands of `anchor`.
    Report,
    /// `status --new-policy`.
    Preview,
    /// `push` and `assemble`.
    Candidate,
    /// `monitor` and `policy check`.
    Review,
    Inspect,
    Webhook,
    Node,
    /// `rebuild`.
    Builder,
}

/// One row of the table.
pub(super) struct PolicyRules {
    pub(super) default: DefaultPolicy,
    /// The source may be a fork, a mirror, or a folder that the release has chosen.
    pub(super) doubtful_source: Reaction,
    /// The checkout has changes to the policy that the source lacks.
    pub(super) local_changes: Reaction,
    /// The file on the disk belongs to the checked-out git tag.
    pub(super) policy_of_git_tag: Reaction,
}

/// Where the policy comes from if no option names it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DefaultPolicy {
    /// The default branch of `origin`. Without a checkout or a remote, the file in the current folder.
    DefaultBranch,
    /// The first file from the current folder up to the top of the checkout.
    NearestFile,
    FolderFile,
    /// The command runs without a policy.
    Nothing,
    /// An option must name it, because the author of a checkout must not decide which images run, and `origin` may be another
    /// project.
    NeedsOption,
    /// Like [`Self::NeedsOption`], for a service, which would never see a later commit.
    NeedsFile,
    /// Another option of the command leads to it. The text is for the help.
    FromOption(&'static str),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Reaction {
    Stop,
    /// The changed policy must approve the release too.
    Compare,
    Warn,
    Ignore,
}

impl PolicyNeed {
    pub(super) fn rules(self) -> PolicyRules {
        use DefaultPolicy::{
            DefaultBranch, FolderFile, FromOption, NearestFile, NeedsFile, NeedsOption, Nothing,
        };
        use Reaction::{Compare, Ignore, Stop, Warn};

        let (default, doubtful_source, local_changes, policy_of_git_tag) = match self {
            Self::Promote => (DefaultBranch, Stop, Stop, Stop),
            Self::Rollback => (DefaultBranch, Stop, Compare, Stop),
            // A publisher and a cluster have a repository of their own, whose git tags are no releases.
            Self::Publish => (DefaultBranch, Stop, Stop, Ignore),
            Self::Audit => (NeedsOption, Stop, Warn, Ignore),
            Self::Pack => (DefaultBranch, Stop, Warn, Stop),
            Self::Verify => (NeedsOption, Stop, Warn, Stop),
            Self::Vote | Self::Report => (DefaultBranch, Ignore, Warn, Ignore),
            // A changed file is its usual input.
            Self::Preview => (DefaultBranch, Ignore, Ignore, Ignore),
            Self::Candidate => (NearestFile, Ignore, Warn, Ignore),
            Self::Review => (FolderFile, Ignore, Warn, Ignore),
            Self::Inspect => (Nothing, Ignore, Warn, Ignore),
            Self::Webhook => (NeedsFile, Ignore, Ignore, Ignore),
            Self::Node => (FromOption("quorate.toml in `--folder`"), Ignore, Ignore, Ignore),
            Self::Builder => (FromOption("the policy of `--source`"), Ignore, Ignore, Ignore),
        };
        PolicyRules { default, doubtful_source, local_changes, policy_of_git_tag }
    }

    /// The end of the help of `--policy`, with its leading space.
    pub(in crate::cli) fn describe_default(self) -> String {
        match self.rules().default {
            // A name would invite the user to type it, and `--policy quorate.toml` reads the disk.
            DefaultPolicy::DefaultBranch => " [default: from origin's default branch]".to_owned(),
            DefaultPolicy::NearestFile => format!(" [default: the nearest {DEFAULT_POLICY}]"),
            DefaultPolicy::FolderFile => format!(" [default: {DEFAULT_POLICY}]"),
            DefaultPolicy::Nothing => String::new(),
            DefaultPolicy::NeedsOption => " (required without `--fetch-policy`)".to_owned(),
            DefaultPolicy::NeedsFile => " (required)".to_owned(),
            DefaultPolicy::FromOption(place) => format!(" [default: {place}]"),
        }
    }
}
