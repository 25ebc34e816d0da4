//! The released paths and signatures of `ops`.

pub(crate) mod attest;
pub(crate) mod promote;
pub(crate) mod verify;

pub(crate) mod root {
    pub use crate::compat::webhook::admit;
    #[cfg(feature = "anchor-evm")]
    pub use crate::ops::contract_votes as counted;
}

pub(crate) mod audit {
    use quorate_clients::registry::Registry;
    use quorate_cluster::Workload;
    use quorate_report::audit::AuditResult;
    use quorate_types::error::Error;
    use quorate_types::oci::Reference;
    use quorate_types::oci::image_name::ImageName;

    use super::verify::VerifyRequest;
    use crate::ops::audit::{AuditRules, ObjectSource, check_workloads};
    use crate::ops::verify::CheckRequest;

    /// Checks each distinct image of the workloads. Only contacts repositories that the policy names. `build_request`
    /// creates the verification request for an image.
    pub async fn audit_workloads(
        registry: &Registry,
        rules: AuditRules<'_>,
        workloads: Vec<Workload>,
        build_request: impl Fn(&Reference) -> Result<VerifyRequest, Error>,
    ) -> AuditResult {
        let build_check = move |image: &ImageName| {
            let mut check = CheckRequest::from(&build_request(&image.reference)?);
            check.image.pinned_tag.clone_from(&image.pinned_tag);
            Ok(check)
        };
        check_workloads(registry, rules, workloads, ObjectSource::Manifests, build_check).await
    }
}

pub(crate) mod pack {
    use quorate_clients::registry::Registry;
    use quorate_report::pack::PackReport;
    use quorate_types::error::Error;
    use quorate_verify::attestation::NamedTrusts;
    use quorate_verify::policy::Policy;

    use crate::ops::pack::{PackRequest, pack_image};

    /// Makes an offline bundle, if the votes in it meet the quorum. `keep` gets its content before
    /// anything is written to the registry.
    ///
    /// # Errors
    /// If nothing was decided, or the offline bundle is too large or could not be stored.
    pub async fn run(
        registry: &Registry,
        policy: &Policy,
        trusts: &NamedTrusts,
        request: &PackRequest,
        keep: impl FnOnce(&[u8]) -> Result<(), Error>,
    ) -> Result<PackReport, Error> {
        pack_image(registry, policy, trusts, request, None, keep, |_| {}).await
    }
}

pub(crate) mod record {
    use quorate_verify::attestation::VerifierId;

    use super::sign::SigningSetup;
    use crate::ops::record::RecordSigner;

    /// How to sign the record of a promotion.
    pub struct PromotionRecordSigner<'a> {
        /// The signer, and the services that log and timestamp the signature.
        pub signing: SigningSetup<'a>,
        /// The verifier that the record names.
        pub verifier: VerifierId,
    }

    impl<'a> From<&'a PromotionRecordSigner<'a>> for RecordSigner<'a> {
        fn from(signer: &'a PromotionRecordSigner<'a>) -> Self {
            Self { signing: (&signer.signing).into(), verifier: signer.verifier.clone() }
        }
    }
}

pub(crate) mod sign {
    use quorate_clients::http::service::ServiceClient;
    use quorate_clients::sigstore::signing_config::SigningServices;
    use quorate_verify::attestation::SigstoreTrust;

    use crate::ops::sign::{SigningContext, SigningMethod};

    /// The signer, the services and the trusted root for new signatures.
    pub struct SigningSetup<'a> {
        /// The signer.
        pub hand: SigningMethod,
        /// Logs and timestamp authorities.
        pub services: &'a SigningServices,
        /// The HTTP client for the services.
        pub service: &'a ServiceClient,
        /// The trusted root that verifies the complete bundle.
        pub trust: &'a SigstoreTrust,
    }

    impl<'a> From<&'a SigningSetup<'a>> for SigningContext<'a> {
        fn from(setup: &'a SigningSetup<'a>) -> Self {
            Self { method: &setup.hand, services: setup.services, client: setup.service, trust: setup.trust }
        }
    }
}
