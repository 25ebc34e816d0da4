//! The parts of a history. A step is valid in every state, so each subset of the steps is a history too.

use std::collections::BTreeSet;

use quorate_bed::StoreKind;

use super::faults::{Failure, Fault};
use super::git::{Commit, GitRef};
use super::model::TagRules;

pub const BUILDERS: [&str; 3] = ["github", "garnix", "basement"];

/// The source of the votes, before and after [`PolicyEdit::RenameSource`].
pub const SOURCE: &str = "https://codeberg.org/acme/app";
pub const RENAMED_SOURCE: &str = "https://codeberg.org/acme/renamed";
pub const TARGET: &str = "app";

/// An architecture and its Nix system.
pub type Platform = (&'static str, &'static str);
pub const PLATFORMS: [Platform; 2] = [quorate_support::AMD64, quorate_support::ARM64];

/// The content of an image, as a letter from `A` to [`DISSENT_CONTENT`].
pub type Content = char;
/// The result of a builder that disagrees. No job pushes it.
pub const DISSENT_CONTENT: Content = 'H';

#[derive(Clone, Debug, PartialEq)]
pub struct History {
    pub setup: Setup,
    pub steps: Vec<Step>,
}

/// The settings at the start of a history.
#[derive(Clone, Copy, Debug, PartialEq)]
#[allow(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub struct Setup {
    pub tag_rules: TagRules,
    pub quorum: usize,
    pub platforms: &'static [Platform],
    /// How many of the platforms each release must have. The others are optional.
    pub required_platforms: usize,
    /// Whether each index has the time of its commit.
    pub has_commit_time: bool,
    /// Whether the rule of the origin also lists the mirror in `names`.
    pub has_second_name: bool,
    pub registry: StoreKind,
    /// Whether old tags fill the first page of each list of tags. The registry sends no `Link`.
    pub has_long_tag_lists: bool,
    pub has_release_log: bool,
    /// Whether votes need a log entry and a timestamp. Otherwise other tools can sign them.
    pub needs_transparency: bool,
}

/// One run of the project's pipeline. Builds can share their commit, their content, or both.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Build {
    pub commit: Commit,
    pub git_ref: GitRef,
    pub content: Content,
    pub has_optional_platforms: bool,
}

impl Build {
    pub fn list_platforms(self, setup: Setup) -> &'static [Platform] {
        if self.has_optional_platforms {
            setup.platforms
        } else {
            &setup.platforms[..setup.required_platforms.min(setup.platforms.len())]
        }
    }

    pub fn platform_tag(self, (architecture, _): Platform) -> String {
        format!("{}-{architecture}", self.commit.candidate_tag())
    }
}

/// A repository.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RepositoryRole {
    /// The repository to which builders push and attach their votes.
    Origin,
    /// A repository whose rule has the origin in `names`. It is also the target of `promote --to`.
    Mirror,
}

impl RepositoryRole {
    pub const ALL: [Self; 2] = [Self::Origin, Self::Mirror];

    pub fn other(self) -> Self {
        match self {
            Self::Origin => Self::Mirror,
            Self::Mirror => Self::Origin,
        }
    }

    /// The path in the store. Commands use [`Addresses`](super::addresses::Addresses).
    pub fn path(self) -> &'static str {
        match self {
            Self::Origin => "acme/app",
            Self::Mirror => "mirror/app",
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub struct Step {
    /// The build that this step is about.
    pub build: Build,
    pub action: Action,
    pub fault: Option<Fault>,
    /// Whether the command runs again after a success. After a fault, it always does.
    pub is_repeated: bool,
}

impl Step {
    /// A step without a fault and without a repeat.
    pub fn new(build: Build, action: Action) -> Self {
        Self { build, action, fault: None, is_repeated: false }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// Push the image of each platform under the candidate tags.
    Push(PushMethod),
    Assemble(Tool),
    /// Vote for the candidate. In a false vote, `stated` has another commit or ref than the build.
    Vote {
        builder: &'static str,
        stated: Build,
        tool: Tool,
    },
    Dissent {
        builder: &'static str,
        /// Whether the dissent has a log entry even if the policy requires none.
        is_logged: bool,
    },
    Promote(Promotion),
    /// Ask whether the image under a tag is approved.
    Check {
        checker: Checker,
        place: RepositoryRole,
        tag: String,
    },
    /// Ask whether the candidate is approved as `IMAGE:TAG@DIGEST`.
    CheckPinned {
        checker: Checker,
        tag: String,
    },
    /// Ask `verify` and `promote` about the name of the git tag, such as `v1.4.2`, while the candidate also has the tag `git-v1.4.2`.
    CheckGitTag,
    Status(AfterStatus),
    /// One run of the scheduled job. A fault hits its first promotion, and then the next run follows.
    ScheduledJob,
    /// One run of `publish` from the origin to the mirror. After a fault, the next run follows.
    Publish {
        covers_all: bool,
    },
    /// Delete the git tag of the build on the forge.
    DeleteGitTag,
    EditPolicy(PolicyEdit),
    EditRegistry(RegistryEdit),
    /// The mirror becomes the origin, and both rules list both repositories in `names`.
    MoveRegistry,
    /// A job's write of a tag fails, and another job runs before the retry. Both work on a copy of the state.
    FailedWrite(ContestedTag, Failure),
}

/// A tag that two jobs write.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ContestedTag {
    /// `anchor renew` and a promotion.
    ReleaseLog,
    /// `push` without a policy, and a promotion.
    Version,
    /// A vote and a dissent of one builder.
    Vote,
    /// The votes of two builders.
    Referrers,
}

/// What a user does with the report of `status`.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum AfterStatus {
    RunNextCommand,
    /// Delete everything that `keep` does not list, in each repository that is `complete`.
    CleanUp,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Tool {
    Quorate,
    /// The test writes to the store itself.
    Other,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PushMethod {
    Default,
    /// `--compress none`
    Uncompressed,
    /// By tag only, as other tools and older versions of `quorate` push.
    OtherTool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Promotion {
    /// The tag of the image in the origin.
    pub source: String,
    pub target: RepositoryRole,
    /// The values of `--tag`.
    pub tags: Vec<String>,
    /// The value of `--ref`, by which the job of a git tag names its version.
    pub git_ref: Option<GitRef>,
    pub options: BTreeSet<PromoteOption>,
    pub meanwhile: ConcurrentEvent,
}

impl Promotion {
    /// The promotion of a build's candidate, without options.
    pub fn of_candidate(build: Build) -> Self {
        Self::of_commit(build.commit)
    }

    pub fn of_commit(commit: Commit) -> Self {
        Self {
            source: commit.candidate_tag(),
            target: RepositoryRole::Origin,
            tags: Vec::new(),
            git_ref: None,
            options: BTreeSet::new(),
            meanwhile: ConcurrentEvent::Nothing,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum PromoteOption {
    /// `--adopt`, with the image of each mutable tag.
    Adopt,
    /// `--adopt previous`.
    AdoptPrevious,
    AllowRollback,
    /// `--expect-commit`, with the commit of the build.
    ExpectCommit,
    /// With `--expect-commit`: name the image by its digest.
    ByDigest,
    /// Name the image as `TAG@DIGEST`.
    Pinned,
    Record,
    /// Run the command with `--dry-run` first.
    DryRunFirst,
    /// After a fault, the history goes on as if the command had not been repeated.
    Abandon,
    /// `--untag`, with all candidate tags of the commit.
    Untag,
    /// With `--wait`: the job reads the policy from its git remote, and the late steps can change that policy.
    FetchPolicy,
}

/// The events during a promotion.
#[derive(Clone, Debug, PartialEq)]
pub enum ConcurrentEvent {
    Nothing,
    /// The promotion has `--wait`. These steps run when it waits, and after its `--timeout` if they are slow.
    LateSteps {
        steps: Vec<Step>,
        are_slow: bool,
    },
    /// Another promotion runs completely, after this many requests.
    Rival {
        step: Box<Step>,
        after: usize,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Checker {
    Verify,
    Audit,
    Pack,
    /// `node verify`, by digest.
    Node,
    /// A new replica of the webhook with the votes that earlier replicas kept, by digest.
    Webhook,
}

impl Checker {
    pub const ALL: [Self; 5] = [Self::Verify, Self::Audit, Self::Pack, Self::Node, Self::Webhook];
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum PolicyEdit {
    /// Waive all dissents about the commit.
    WaiveDissents,
    WithdrawImage,
    /// Withdraw the image, and all other images of the commit.
    WithdrawCommit,
    /// Sets `min_sequence` to the sequence of the commit.
    WithdrawEarlierCommits,
    Revoke(&'static str),
    /// Removes a builder from the policy, or adds it again.
    ListBuilder(&'static str, bool),
    /// Requires two votes, also of earlier releases.
    RaiseQuorum,
    /// The jobs get a new source. The policy accepts both.
    RenameSource,
    /// Sets `transparency` to `"rekor"`, or to `"none"`.
    RequireLog(bool),
}

/// A change by a client with push access, by a clean-up job, or by the registry.
#[derive(Clone, Debug, PartialEq)]
pub enum RegistryEdit {
    /// Let a tag name the candidate.
    MoveTag(String),
    DeleteTag(String),
    DeleteCandidateTags,
    /// Delete the images of the candidate's platforms, and keep the index.
    DeleteImages,
    /// Deletes the manifest of a candidate, and so all its tags.
    DeleteIndex,
    /// Delete the votes and dissents of a builder about the candidate.
    DeleteVotes(&'static str),
    /// A clean-up that knows no marks of rollbacks deletes them.
    DeleteMarks,
    /// Copy a tag to the mirror, without the votes.
    CopyToMirror(String),
    /// Let the cached lists of referrers expire.
    ListAllReferrers,
}
