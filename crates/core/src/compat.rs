//! The released paths and signatures that today's code no longer uses.
//!
//! Each module here completes the module of the same path, which imports it with one line.

pub(crate) mod renamed;

pub(crate) mod oci_difference;

pub(crate) mod policy {
    /// The decision, and its inputs.
    pub mod decide {
        pub use crate::policy::decision::decide;
        pub use crate::policy::question::{
            ImageEvidence as Evidence, ReleaseExpectations as Expected, VerdictPurpose as Purpose,
        };
    }

    /// The policy, and its parts.
    pub mod file {
        pub use crate::policy::model::{
            AgreementLevel as Agreement, ContractRule as Contract, ImageRule, OptionalVoteField as Field,
            Policy, ReleaseLogRule as Anchor, TrustRule, TrustedRootSource as TrustSource, Waiver,
            Withdrawal as Withdrawn,
        };
        pub use crate::policy::parser::error::PolicyError;
    }
}

pub(crate) mod policy_verdict {
    pub use crate::policy::tag::ReleaseOrder as Newness;
}

pub(crate) mod cluster_install {
    use std::collections::BTreeMap;

    use serde_json::Value;

    use crate::cluster::install::WebhookInstallation;
    use crate::oci::Reference;

    /// The settings of a webhook installation.
    #[derive(Debug)]
    pub struct Install {
        /// The image of quorate, by its digest.
        pub image: Reference,
        /// The namespace of the webhook itself.
        pub namespace: String,
        /// The contents of the `ConfigMap` by path: the policy, the files that it names, and other settings.
        pub files: BTreeMap<String, Vec<u8>>,
        /// The arguments of the webhook. Paths of its files start with [`Install::FOLDER`].
        pub arguments: Vec<String>,
        /// The CA certificates of the webhook, in PEM. If `None`, cert-manager injects them.
        pub authority: Option<String>,
        /// Namespaces that are never checked, in addition to `kube-system` and the webhook's namespace.
        pub left_out: Vec<String>,
        /// Whether the API server refuses objects while the webhook is unreachable.
        pub fails_closed: bool,
        /// The arguments of the `CronJob` that runs `monitor`. `None` installs no such job.
        pub monitor: Option<Vec<String>>,
        /// The port on which the webhook's Pods listen.
        pub port: u16,
    }

    impl Install {
        /// The mount path of the `ConfigMap`.
        pub const FOLDER: &'static str = WebhookInstallation::SETTINGS_FOLDER;
        /// The folder for cached votes.
        pub const HEARD: &'static str = WebhookInstallation::VOTES_FOLDER;
        /// The folder for the state of the monitor.
        pub const STATE: &'static str = WebhookInstallation::MONITOR_FOLDER;
        /// The headless Service through which replicas find each other.
        pub const TWINS: &'static str = WebhookInstallation::REPLICAS_SERVICE;

        /// The objects, in the order in which they must be applied.
        pub fn objects(&self) -> Vec<Value> {
            let installation = WebhookInstallation {
                image: self.image.clone(),
                namespace: self.namespace.clone(),
                files: self.files.clone(),
                ca_bundle: self.authority.clone(),
                excluded_namespaces: self.left_out.clone(),
                fails_closed: self.fails_closed,
                port: self.port,
                webhook_arguments: self.arguments.clone(),
                monitor_arguments: self.monitor.clone(),
                audit_arguments: None,
            };
            installation.kubernetes_objects()
        }
    }
}

pub(crate) mod cluster_review {
    use crate::cluster::EnforcementMode;
    use crate::cluster::review::{
        AdmissionEffect, AdmissionRequest, AdmissionResponse, AdmissionReviewError, AdmissionSubject,
        DecidedImage,
    };
    use crate::oci::Digest;

    /// An admission request of the API server.
    #[derive(Debug)]
    pub struct Review {
        /// The ID of the request, which the response repeats.
        pub uid: String,
        /// The namespace of the object.
        pub namespace: String,
        /// The images to check.
        pub subject: AdmissionSubject,
    }

    impl Review {
        /// Parses an admission request.
        ///
        /// # Errors
        /// See [`AdmissionReviewError`].
        pub fn parse(bytes: &[u8]) -> Result<Self, AdmissionReviewError> {
            let AdmissionRequest { uid, namespace, subject, .. } = AdmissionRequest::parse(bytes)?;
            Ok(Self { uid, namespace, subject })
        }
    }

    impl AdmissionResponse {
        /// The response of the validating webhook. Only Pods are refused; objects with Pod templates get
        /// warnings.
        pub fn validate(mode: EnforcementMode, kind: &str, policy: Digest, all: &[DecidedImage<'_>]) -> Self {
            let effect =
                if kind == "Pod" { AdmissionEffect::StartsContainers } else { AdmissionEffect::Harmless };
            Self::for_validation(mode, &effect, policy, all)
        }
    }
}
