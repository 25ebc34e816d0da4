//! The settings of `publish`.

use std::num::NonZeroU32;
use std::time::Duration;

use quorate_clients::registry::Registry;
use quorate_judge::shared_checks::SharedChecks;
use quorate_report::printed_command::UserOptions;
use quorate_system::files;
use quorate_system::interrupt::Interrupt;
use quorate_system::messages::Messages;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::promote::FollowedBranch;
use crate::ops::record::RecordSigner;

/// The settings of a run.
pub(crate) struct PublishRequest<'a> {
    pub(crate) registry: &'a Registry,
    pub(crate) policy: &'a Policy,
    pub(crate) trusts: &'a NamedTrusts,
    /// The branch of a fetched policy.
    pub(crate) followed_branch: Option<&'a FollowedBranch<'a>>,
    pub(crate) build: &'a Repository,
    pub(crate) public: &'a Repository,
    pub(crate) sources: Vec<GitSource>,
    /// Whether every version is offered, every release is judged, and later votes are copied.
    pub(crate) covers_all: bool,
    pub(crate) dry_run: bool,
    /// How long a promotion waits for the end of an outage.
    pub(crate) wait: Duration,
    /// The time limit for git, and for each step of a promotion.
    pub(crate) step_timeout: Duration,
    /// The time limit for a copy, and for reading a whole repository.
    pub(crate) long_timeout: Duration,
    pub(crate) user_options: UserOptions,
    /// The typed command with another value for `--adopt`. `None` if it may contain a secret.
    pub(crate) format_adopting_command: &'a (dyn Fn(&str) -> Option<String> + Sync),
    pub(crate) interrupt: &'a Interrupt,
    pub(crate) messages: &'a (dyn Messages + Sync),
    // The options that each promotion gets.
    pub(crate) votes_from: Vec<Repository>,
    pub(crate) quorum: Option<NonZeroU32>,
    pub(crate) environment: Option<String>,
    pub(crate) adopt: Vec<Digest>,
    pub(crate) no_attachments: bool,
    pub(crate) record_signer: Option<&'a RecordSigner<'a>>,
    pub(crate) log_keys: Option<&'a ReleaseLogKeys>,
}

/// The answers of the registries since the last write.
pub(super) struct Snapshot {
    pub(super) registry: Registry,
    pub(super) checks: SharedChecks,
}

impl PublishRequest<'_> {
    pub(super) fn take_snapshot(&self) -> Snapshot {
        let registry = self.registry.with_snapshot(files::cache_folder("manifests"));
        Snapshot { registry, checks: SharedChecks::default() }
    }

    /// The result of work that only reads. After its first write, a run must notice an interrupt itself.
    pub(super) async fn unless_interrupted<T>(&self, work: impl Future<Output = T>) -> Option<T> {
        if self.interrupt.is_interrupted() {
            return None;
        }
        self.interrupt.run_with_grace_period(Duration::ZERO, Box::pin(work)).await
    }
}

/// The address of a git repository.
pub(crate) struct GitSource {
    pub(crate) url: String,
    /// The text for messages. An address that a user has typed may contain a login.
    pub(crate) name: String,
}
