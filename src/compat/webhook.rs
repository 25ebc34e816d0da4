//! The Kubernetes webhook.

pub use quorate_admission::twins::KEPT_VOTES_PATH as HEARD;
pub use quorate_admission::{AdmissionWebhook as Webhook, ReviewLogger as Log};

/// Decides whether an image may run.
pub mod admit {
    pub use quorate_admission::admit::AdmissionGuard as Guard;
    pub use quorate_admission::rules::AdmissionRules as Rules;
    pub use quorate_admission::twins::MAX_SHARED_PAGE_BYTES as MAX_SHARED;
}

/// The TLS certificate of the webhook.
pub mod certificate {
    pub use quorate_admission::certificate::{
        CertificateFolder as Folder, IssuedCertificate as Written, certificate_expiry as end_of,
    };
}

/// The image verifiers of containerd.
pub mod containerd {
    pub use quorate_admission::containerd::read_verifier_folder as in_folder;
}

/// Prometheus metrics.
pub mod metrics {
    pub use quorate_admission::metrics::{OPENMETRICS_MEDIA_TYPE as MEDIA_TYPE, WebhookMetrics as Metrics};
}

/// Copies kept votes from other replicas.
pub mod replicas {
    pub use quorate_admission::released::kept_votes::ask;
}

/// The system log of a node.
pub mod syslog {
    pub use quorate_admission::syslog::send_syslog_warning as warn;
}

/// Kept votes in a folder.
pub mod vote_store {
    pub use quorate_admission::vote_store::VoteFolder as Folder;
}
