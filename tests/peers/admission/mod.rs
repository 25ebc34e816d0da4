//! Kubernetes and containerd.

pub(crate) mod cloud_login;
pub(crate) mod cluster;
pub(crate) mod complete_cluster;
pub(crate) mod containerd;
pub(crate) mod guides;
pub(crate) mod helm;
pub(crate) mod kept_votes;
pub(crate) mod kubectl_manifests;
pub(crate) mod kubernetes;
pub(crate) mod large_chart;
pub(crate) mod neighbours;
pub(crate) mod projects;
pub(crate) mod upgrade_check;
pub(crate) mod vote_store;
