//! The two phases in which the API server calls a webhook.

/// The two calls of the API server for one object, in their order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum AdmissionPhase {
    Mutate,
    Validate,
}

impl AdmissionPhase {
    /// The value of the label `path` in metrics.
    pub(crate) fn metrics_label(self) -> &'static str {
        match self {
            Self::Mutate => "mutate",
            Self::Validate => "validate",
        }
    }
}
