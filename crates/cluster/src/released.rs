//! The released names of methods that have another name today. Rust requires them in the crate of their type.

use jiff::SignedDuration;
use quorate_types::oci::{Digest, Repository};
use quorate_verify::policy::PolicyError;
use serde_json::Value;

use crate::answer::AdmissionDecision;
use crate::containerd::{ContainerdConfig, ImageVerifierFile};
use crate::file::{ClusterSettings, EnforcementMode, Exemption};
use crate::kept::KeptVotes;
use crate::object::ImageUse;
use crate::object::{
    KubernetesObjectError, KubernetesObjects, parse_objects_and_list_skipped, require_no_skipped_documents,
};
use crate::pin::{ImagePins, PinError};
use crate::provider::ProviderRequest;
use crate::review::{AdmissionEffect, AdmissionResponse, DecidedImage};

#[doc(hidden)]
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

#[doc(hidden)]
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

#[doc(hidden)]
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

#[doc(hidden)]
impl Exemption {
    /// The released name of [`Self::repository_pattern`].
    pub fn repository(&self) -> String {
        self.repository_pattern()
    }
}

#[doc(hidden)]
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

#[doc(hidden)]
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

#[doc(hidden)]
impl ImagePins {
    /// The released name of [`Self::apply_to`].
    pub fn write(&self, text: &str) -> Result<String, PinError> {
        self.apply_to(text)
    }
}

#[doc(hidden)]
impl ProviderRequest {
    /// The released name of [`Self::to_response_json`].
    pub fn json(&self, decisions: &[DecidedImage<'_>]) -> Value {
        self.to_response_json(decisions)
    }
}

#[doc(hidden)]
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

#[doc(hidden)]
impl AdmissionResponse {
    /// The response of the validating webhook. Only Pods are refused; objects with Pod templates get
    /// warnings.
    pub fn validate(mode: EnforcementMode, kind: &str, policy: Digest, all: &[DecidedImage<'_>]) -> Self {
        let effect =
            if kind == "Pod" { AdmissionEffect::StartsContainers } else { AdmissionEffect::Harmless };
        Self::for_validation(mode, &effect, policy, all)
    }
}

/// Like [`parse_objects`](crate::object::parse_objects), but also finds the byte range of each image in JSON.
///
/// # Errors
/// If the text is malformed, or a document was skipped.
pub fn parse_objects_with_spans(text: &str) -> Result<KubernetesObjects, KubernetesObjectError> {
    let (objects, skipped) = parse_objects_and_list_skipped(text, true)?;
    require_no_skipped_documents(text, &objects, &skipped).map(|()| objects)
}
