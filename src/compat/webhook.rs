//! The Kubernetes webhook.

pub use crate::admission::{HEARD, Log, Webhook};

/// Decides whether an image may run.
pub mod admit {
    pub use crate::admission::admit::{Guard, MAX_SHARED};
    pub use crate::admission::rules::Rules;
}

/// The TLS certificate of the webhook.
pub mod certificate {
    pub use crate::admission::certificate::{Folder, Written, end_of};
}

/// The image verifiers of containerd.
pub mod containerd {
    pub use crate::admission::containerd::in_folder;
}

/// Prometheus metrics.
pub mod metrics {
    pub use crate::admission::metrics::{MEDIA_TYPE, Metrics};
}

/// Copies kept votes from other replicas.
pub mod replicas {
    pub use crate::compat::kept_votes::ask;
}

/// The system log of a node.
pub mod syslog {
    pub use crate::admission::syslog::warn;
}

/// Kept votes in a folder.
pub mod vote_store {
    pub use crate::admission::vote_store::Folder;
}
