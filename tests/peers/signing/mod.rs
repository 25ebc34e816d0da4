//! Real Sigstore services, and other verifiers.

pub(crate) mod conformance_bundles;
pub(crate) mod conformance_suite;
pub(crate) mod cosign;
pub(crate) mod fulcio;
pub(crate) mod keyless;
pub(crate) mod model;
pub(crate) mod mutations;
pub(crate) mod other_tools;
pub(crate) mod other_verifiers;
pub(crate) mod release_keyless;
pub(crate) mod service_faults;
pub(crate) mod signing_program;
pub(crate) mod sigstore_conformance;
