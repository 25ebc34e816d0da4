//! The settings of a cluster, which the webhook and nodes share.

use std::time::Duration;

use jiff::Timestamp;
use quorate_cluster::file::DEFAULT_STALE_PERIOD;
use quorate_cluster::namespaces::find_enforcement_mode;
use quorate_cluster::{ClusterSettings, EnforcementMode, RepositoryAdmission};
use quorate_system::clock;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Repository, TagOrDigest};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

/// The settings by which a cluster judges images.
#[derive(Debug)]
pub struct AdmissionRules {
    /// The policy.
    pub policy: Policy,
    /// The `cluster.toml`, if there is one.
    pub cluster: Option<ClusterSettings>,
    /// The trusted roots of the policy.
    pub trusts: NamedTrusts,
    /// Repositories in which votes are read, too.
    pub votes_from: Vec<Repository>,
}

/// How many refresh periods fit into `stale`.
const REFRESHES_PER_STALE_PERIOD: u32 = 24;
const MIN_REFRESH_PERIOD: Duration = Duration::from_secs(1);
const MAX_REFRESH_PERIOD: Duration = Duration::from_hours(1);

impl AdmissionRules {
    /// Whether the policy judges the images of a repository. No other repository is ever contacted.
    pub(super) fn needs_votes(&self, repository: &Repository) -> bool {
        self.admission_for(repository).decide_without_votes(None).is_none()
    }

    /// Like [`Self::needs_votes`], but an exemption for a single digest counts too.
    pub(super) fn needs_votes_on(&self, image: &Reference) -> bool {
        self.admission_for(&image.repository).decide_without_votes(digest_in(image)).is_none()
    }

    pub(super) fn project_name(&self) -> Option<&str> {
        self.cluster.as_ref()?.project_name()
    }

    /// The number of projects in the cluster.
    pub(super) fn count_projects(&self) -> usize {
        self.cluster.as_ref().map_or(0, |cluster| cluster.projects().as_slice().len())
    }

    /// Fails if these rules cannot verify the votes on the images of `repository`, so that a dissent would look invalid.
    ///
    /// The error has no cause, because the outage of a trusted root is no outage of a registry.
    pub(super) fn check_can_verify(&self, repository: &Repository) -> Result<(), Error> {
        if self.cluster.as_ref().is_some_and(|cluster| !cluster.is_responsible_for(repository)) {
            return Err(Error::undecided(format!("`{repository}` belongs to another project")));
        }
        match self.project_name() {
            Some(name) if self.policy.check_trusts(&self.trusts).is_err() => {
                Err(Error::undecided(format!("a trusted root of the project `{name}` is not loaded")))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn admission_for<'a>(&'a self, repository: &'a Repository) -> RepositoryAdmission<'a> {
        RepositoryAdmission {
            policy: &self.policy,
            cluster: self.cluster.as_ref(),
            repository,
            now: clock::now(),
        }
    }

    pub(super) fn enforcement_mode(&self, namespace: &str) -> EnforcementMode {
        find_enforcement_mode(self.cluster.as_ref(), namespace)
    }

    /// The longest outage of a registry that kept votes bridge.
    pub(super) fn stale_period(&self) -> Duration {
        self.cluster.as_ref().map_or(DEFAULT_STALE_PERIOD, ClusterSettings::stale_period).unsigned_abs()
    }

    /// The votes and tags of running images are read again within this time.
    pub(super) fn refresh_period(&self) -> Duration {
        (self.stale_period() / REFRESHES_PER_STALE_PERIOD).clamp(MIN_REFRESH_PERIOD, MAX_REFRESH_PERIOD)
    }

    /// Whether the result of a read may be used during an outage. The outage may have begun one refresh period later.
    pub(super) fn is_usable_in_outage(&self, read_at: Timestamp) -> bool {
        clock::elapsed_since(read_at) <= self.stale_period().saturating_add(self.refresh_period())
    }

    /// Whether a kept time is so recent that a later one is not worth a write.
    pub(super) fn is_recent(&self, read_at: Timestamp) -> bool {
        clock::elapsed_since(read_at) < self.refresh_period() / 12
    }
}

/// The digest of an image, unless it is named by a tag.
pub(super) fn digest_in(image: &Reference) -> Option<Digest> {
    match image.target {
        TagOrDigest::Digest(digest) => Some(digest),
        TagOrDigest::Tag(_) => None,
    }
}
