//! The settings of a cluster, which the webhook and nodes share.

use quorate_cluster::ClusterSettings;
use quorate_types::oci::Repository;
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
    pub evidence_from: Vec<Repository>,
}
