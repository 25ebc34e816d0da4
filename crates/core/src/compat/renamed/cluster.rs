//! The released names of renamed items of `cluster`.

use jiff::SignedDuration;
use serde_json::Value;

use crate::cluster::answer::AdmissionDecision;
use crate::cluster::containerd::{ContainerdConfig, ImageVerifierFile};
use crate::cluster::file::{ClusterSettings, EnforcementMode, Exemption};
use crate::cluster::kept::KeptVotes;
use crate::cluster::object::ImageUse;
use crate::cluster::pin::{ImagePins, PinError};
use crate::cluster::provider::ProviderRequest;
use crate::cluster::review::{AdmissionResponse, DecidedImage};
use crate::oci::Repository;
use crate::policy::PolicyError;

pub(crate) mod answer {
    pub use crate::cluster::answer::AdmissionDecision as Answer;
}

pub(crate) mod containerd {
    pub use crate::cluster::containerd::{ContainerdConfig as Containerd, ImageVerifierFile as Entry};
}

pub(crate) mod file {
    pub use crate::cluster::file::{
        ClusterSettings as Cluster, DEFAULT_STALE_PERIOD as STALE, EnforcementMode as Mode,
        ImageCoverage as Standing, find_image_coverage as standing,
    };
}

pub(crate) mod install {
    pub use crate::cluster::install::{CERTIFICATE_SECRET_NAME as CERTIFICATE, WEBHOOK_NAME as NAME};
}

pub(crate) mod kept {
    pub use crate::cluster::kept::{
        KeptVotes as Kept, KeptVotesError as KeptError, KeptVotesHeader as About,
        MAX_ENTRY_BYTES as MAX_LENGTH, MAX_HEADER_BYTES as MAX_HEAD,
    };
}

pub(crate) mod root {
    pub use crate::cluster::{
        AdmissionDecision as Answer, ClusterSettings as Cluster, EnforcementMode as Mode,
        ImageCoverage as Standing, ImagePull as Pulled, ImageRole as Role, ImageUse as Use,
        KubernetesObjectError as ObjectError, KubernetesObjects as Objects, RunningImageId as Running,
        find_image_coverage as standing,
    };
}

pub(crate) mod name {
    pub use crate::cluster::name::{
        ImageNameError as NameError, ImagePull as Pulled, expand_image_name as written_out,
    };
}

pub(crate) mod object {
    pub use crate::cluster::object::{
        ImageRole as Role, ImageUse as Use, KubernetesObjectError as ObjectError,
        KubernetesObjects as Objects, RunningImageId as Running, parse_objects as objects,
        parse_objects_with_spans as objects_in_place,
    };
}

pub(crate) mod pin {
    pub use crate::cluster::pin::ImagePins as Pins;
}

pub(crate) mod provider {
    pub use crate::cluster::provider::{ProviderRequest as Asked, ProviderRequestError as AskedError};
}

pub(crate) mod review {
    pub use crate::cluster::review::{
        AdmissionResponse as Response, AdmissionReviewError as ReviewError, AdmissionSubject as Subject,
        DecidedImage as Answered,
    };
}

pub(crate) mod yaml {
    pub use crate::cluster::yaml::to_yaml_documents as documents;
}

impl AdmissionDecision {
    /// The released name of [`Self::is_allowed`].
    pub fn is_yes(self) -> bool {
        self.is_allowed()
    }

    /// The released name of [`Self::hint_text`].
    pub fn next(self, image: &str) -> Option<String> {
        self.hint_text(image)
    }

    /// The released name of [`Self::severity`].
    pub fn gravity(self) -> u8 {
        self.severity()
    }
}

impl ContainerdConfig {
    /// The released name of [`Self::check_sandbox_image`].
    pub fn refuse_sandbox(&mut self, is_covered: impl Fn(&Repository) -> bool) {
        self.check_sandbox_image(is_covered);
    }

    /// The released name of [`Self::check_verifier_folder`].
    pub fn look(&mut self, entries: Vec<ImageVerifierFile>, needed_timeout: SignedDuration) {
        self.check_verifier_folder(entries, needed_timeout);
    }
}

impl ClusterSettings {
    /// The released name of [`Self::parse_node_mode`].
    pub fn node_mode(file: &str) -> Result<EnforcementMode, PolicyError> {
        Self::parse_node_mode(file)
    }

    /// The released name of [`Self::namespace_mode`].
    pub fn mode(&self, namespace: &str) -> EnforcementMode {
        self.namespace_mode(namespace)
    }

    /// The released name of [`Self::mode_on_nodes`].
    pub fn on_nodes(&self) -> EnforcementMode {
        self.mode_on_nodes()
    }

    /// The released name of [`Self::stale_period`].
    pub fn stale(&self) -> SignedDuration {
        self.stale_period()
    }

    /// The released name of [`Self::enforces_any_namespace`].
    pub fn refuses(&self) -> bool {
        self.enforces_any_namespace()
    }
}

impl Exemption {
    /// The released name of [`Self::repository_pattern`].
    pub fn repository(&self) -> String {
        self.repository_pattern()
    }
}

impl KeptVotes {
    /// The released name of [`Self::parse_concatenated`].
    pub fn several(bytes: &[u8]) -> impl Iterator<Item = Self> {
        Self::parse_concatenated(bytes)
    }

    /// The released name of [`Self::merge`].
    pub fn join(&mut self, other: Self) {
        self.merge(other);
    }
}

impl ImageUse {
    /// The released name of [`Self::json_pointer`].
    pub fn pointer(&self) -> String {
        self.json_pointer()
    }

    /// The released name of [`Self::is_named_by_tag`].
    pub fn names_tag(&self) -> bool {
        self.is_named_by_tag()
    }
}

impl ImagePins {
    /// The released name of [`Self::apply_to`].
    pub fn write(&self, text: &str) -> Result<String, PinError> {
        self.apply_to(text)
    }
}

impl ProviderRequest {
    /// The released name of [`Self::to_response_json`].
    pub fn json(&self, decisions: &[DecidedImage<'_>]) -> Value {
        self.to_response_json(decisions)
    }
}

impl AdmissionResponse {
    /// The released name of [`Self::admit_with_reason`].
    pub fn pass(reason: &str) -> Self {
        Self::admit_with_reason(reason)
    }

    /// The released name of [`Self::for_mutation`].
    pub fn mutate(decisions: &[DecidedImage<'_>]) -> Self {
        Self::for_mutation(decisions)
    }

    /// The released name of [`Self::to_review_json`].
    pub fn json(&self, uid: &str) -> Value {
        self.to_review_json(uid)
    }
}
