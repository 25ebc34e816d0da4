//! Kubernetes objects, their images, and the settings of a cluster.

pub use quorate_cluster::{
    AdmissionDecision, ClusterSettings, DocumentError, EnforcementMode, Exemption, ImageCoverage, ImagePull,
    ImageRole, ImageUse, KubernetesObjectError, KubernetesObjects, RunningImageId, Workload,
    find_image_coverage,
};
#[doc(hidden)]
pub use quorate_cluster::{
    AdmissionDecision as Answer, ClusterSettings as Cluster, EnforcementMode as Mode,
    ImageCoverage as Standing, ImagePull as Pulled, ImageRole as Role, ImageUse as Use,
    KubernetesObjectError as ObjectError, KubernetesObjects as Objects, RunningImageId as Running,
    find_image_coverage as standing,
};

/// The decision of a cluster about an image.
pub mod answer {
    pub use quorate_cluster::answer::AdmissionDecision;
    #[doc(hidden)]
    pub use quorate_cluster::answer::AdmissionDecision as Answer;
}

/// Checks that containerd is configured to call image verifiers. If containerd skips them, only its log shows
/// that.
pub mod containerd {
    pub use quorate_cluster::containerd::{ContainerdConfig, ImageVerifierFile};
    #[doc(hidden)]
    pub use quorate_cluster::containerd::{ContainerdConfig as Containerd, ImageVerifierFile as Entry};
}

/// `cluster.toml`: the modes and exemptions of one cluster. They affect neither release jobs nor the digest of
/// the policy.
pub mod file {
    pub use quorate_cluster::file::{
        ClusterSettings, DEFAULT_STALE_PERIOD, EnforcementMode, Exemption, ImageCoverage, find_image_coverage,
    };
    #[doc(hidden)]
    pub use quorate_cluster::file::{
        ClusterSettings as Cluster, DEFAULT_STALE_PERIOD as STALE, EnforcementMode as Mode,
        ImageCoverage as Standing, find_image_coverage as standing,
    };
}

/// The Kubernetes objects that install the webhook. The Helm chart in `templates/helm` has the same objects.
pub mod install {
    pub use quorate_cluster::install::{CERTIFICATE_SECRET_NAME, WEBHOOK_NAME};
    #[doc(hidden)]
    pub use quorate_cluster::install::{CERTIFICATE_SECRET_NAME as CERTIFICATE, WEBHOOK_NAME as NAME};

    #[doc(hidden)]
    pub use crate::cluster_install::Install;
}

/// The format of cached votes. Votes are only added, so a registry outage cannot hide a dissent.
pub mod kept {
    pub use quorate_cluster::kept::{
        KeptVotes, KeptVotesError, KeptVotesHeader, MAX_ENTRY_BYTES, MAX_HEADER_BYTES,
    };
    #[doc(hidden)]
    pub use quorate_cluster::kept::{
        KeptVotes as Kept, KeptVotesError as KeptError, KeptVotesHeader as About,
        MAX_ENTRY_BYTES as MAX_LENGTH, MAX_HEADER_BYTES as MAX_HEAD,
    };
}

/// Expands image names in manifests to full references, as the kubelet does.
pub mod name {
    pub use quorate_cluster::name::{ImageNameError, ImagePull, expand_image_name};
    #[doc(hidden)]
    pub use quorate_cluster::name::{
        ImageNameError as NameError, ImagePull as Pulled, expand_image_name as written_out,
    };
}

/// Finds the images of Pods and of objects with Pod templates.
pub mod object {
    pub use quorate_cluster::object::{
        ImageRole, ImageUse, KubernetesObjectError, KubernetesObjects, RunningImageId, Workload,
        parse_objects,
    };
    #[doc(hidden)]
    pub use quorate_cluster::object::{
        ImageRole as Role, ImageUse as Use, KubernetesObjectError as ObjectError,
        KubernetesObjects as Objects, RunningImageId as Running, parse_objects as objects,
    };
    pub use quorate_cluster::released::parse_objects_with_spans;
    #[doc(hidden)]
    pub use quorate_cluster::released::parse_objects_with_spans as objects_in_place;
}

/// Appends digests to the image names in a manifest. All other bytes stay unchanged.
pub mod pin {
    #[doc(hidden)]
    pub use quorate_cluster::pin::ImagePins as Pins;
    pub use quorate_cluster::pin::{ImagePins, PinError};
}

/// Requests of Gatekeeper (`externaldata.gatekeeper.sh`) and their responses. For each image, the response has
/// the name with the approved digest, or the reason why the image must not run. A constraint compares the names.
pub mod provider {
    pub use quorate_cluster::provider::{ProviderRequest, ProviderRequestError};
    #[doc(hidden)]
    pub use quorate_cluster::provider::{ProviderRequest as Asked, ProviderRequestError as AskedError};
}

/// Requests of the API server (`AdmissionReview`, `admission.k8s.io/v1`) and their responses.
pub mod review {
    pub use quorate_cluster::review::{AdmissionResponse, AdmissionReviewError, DecidedImage};
    #[doc(hidden)]
    pub use quorate_cluster::review::{
        AdmissionResponse as Response, AdmissionReviewError as ReviewError, DecidedImage as Answered,
    };

    pub use crate::cluster_review::AdmissionSubject;
    #[doc(hidden)]
    pub use crate::cluster_review::{AdmissionSubject as Subject, Review};
}

/// Writes JSON values as block-style YAML.
pub mod yaml {
    pub use quorate_cluster::yaml::to_yaml_documents;
    #[doc(hidden)]
    pub use quorate_cluster::yaml::to_yaml_documents as documents;
}
