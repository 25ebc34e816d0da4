//! Kubernetes objects, their images, and the settings of a cluster.
//!
//! ```text
//! bytes ─ document ─ object      workloads and their images
//!                       │
//!         name ─────────┘        image names, expanded as the kubelet does
//!
//!         file                   `cluster.toml`: modes and exemptions
//!         mirror                 its mirrors of registries
//!         project, project_files its projects, and their policies
//!         project_root           the trusted root of a project
//!         by_project             one value for each project
//!         admission, answer      the decision about an image
//!         pin                    writes approved digests into manifests
//!         review                 requests of the API server, and responses
//!         object_fields          the table of the fields that are read of an object, with json_shape
//!         pod_forecast           the images that other webhooks put into the Pods of a template
//!         provider               requests of Gatekeeper, and responses
//!         kept                   cached votes, for registry outages
//!         kubeconfig             logins for the API server
//!         list_splitter          the items of a list from the API server, one at a time
//!         listed_pod             Pods from the API server, for `audit`
//!         listed_object          Pods and workloads from the API server, and the images of their next Pods
//!         namespaces             the namespaces that the webhook checks, and their modes
//!         event                  Events about images and the certificate
//!         install, yaml          the objects that install the webhook
//!         upgrade                the installed settings, for the check of an upgrade
//!         ended_protections      the withdrawals and revocations that an upgrade ends
//!         yaml_reader            YAML for `document`, as `kubectl` reads it
//!         kubectl_syntax         where `kubectl` divides a text differently from YAML 1.2
//!         json_with_comments     settings of other tools, which are not Kubernetes objects
//!         containerd             whether a node calls image verifiers
//! ```
//!
//! Images get the same verdict as in `verify`.
//!
//! This crate is internal to `quorate`, and can change in any release. Use the library `quorate` instead.

#![allow(missing_docs, reason = "the crate is internal, and a comment must not only repeat a name")]
// No I/O and no clock: see `crates/clippy.toml`.
#![cfg_attr(not(test), deny(clippy::disallowed_methods, clippy::disallowed_types))]

mod admission;
pub mod answer;
pub mod by_project;
pub mod containerd;
mod document;
pub mod ended_protections;
pub mod event;
pub mod file;
pub mod install;
mod json_shape;
mod json_with_comments;
pub mod kept;
pub mod kubeconfig;
mod kubectl_syntax;
pub mod list_splitter;
pub mod listed_object;
pub mod listed_pod;
pub mod mirror;
pub mod name;
pub mod namespaces;
pub mod object;
pub mod object_fields;
pub mod pin;
pub mod pod_forecast;
pub mod project;
pub mod project_files;
mod project_root;
pub mod provider;
pub mod review;
pub mod upgrade;
pub mod yaml;
mod yaml_reader;

pub use admission::RepositoryAdmission;
pub use answer::AdmissionDecision;
pub use by_project::ByProject;
pub use document::DocumentError;
pub use file::{ClusterSettings, EnforcementMode, Exemption, ImageCoverage, find_image_coverage};
pub use name::ImagePull;
pub use object::{ImageRole, ImageUse, KubernetesObjectError, KubernetesObjects, RunningImageId, Workload};
