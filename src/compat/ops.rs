//! The released paths and signatures of `ops`.

pub(crate) mod promote;
pub(crate) mod verify;

pub(crate) mod root {
    pub use crate::compat::webhook::admit;
    #[cfg(feature = "anchor-evm")]
    pub use crate::ops::contract_votes as counted;
}

pub(crate) mod attest {
    use quorate_clients::registry::Registry;
    use quorate_report::attest::AttestOutcome;
    use quorate_types::error::Error;
    use quorate_verify::attestation::NamedTrusts;
    use quorate_verify::policy::Policy;

    pub use self::attest_builds as run;
    use crate::ops::attest::{AttestRequest, attest_under_policy};
    use crate::ops::sign::SigningSetup;

    /// Attests the builds, if all of them match the pushed image. `warn` gets warnings before votes are attached.
    ///
    /// # Errors
    /// If the request is wrong, or if the image, a signing service or the registry fails.
    pub async fn attest_builds(
        registry: &Registry,
        signing: &SigningSetup<'_>,
        request: &AttestRequest,
        warn: impl Fn(&str),
    ) -> Result<Vec<AttestOutcome>, Error> {
        attest_under_policy(
            registry,
            signing,
            request,
            None,
            async |_: &Policy| Ok(NamedTrusts::default()),
            warn,
        )
        .await
    }
}

pub(crate) mod audit {
    use quorate_clients::registry::Registry;
    use quorate_cluster::Workload;
    use quorate_report::audit::AuditResult;
    use quorate_types::error::Error;
    use quorate_types::oci::Reference;
    use quorate_types::oci::image_name::ImageName;

    use super::verify::VerifyRequest;
    use crate::ops::audit::{AuditRules, check_workloads};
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
        check_workloads(registry, rules, workloads, build_check).await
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
