//! The released paths and signatures of `ops`.

pub(crate) mod promote;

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

pub(crate) mod verify {
    use quorate_clients::registry::Registry;
    use quorate_judge::shared_checks::RunLogCache;
    use quorate_report::verdict::VerifiedImage;
    use quorate_types::error::Error;
    use quorate_verify::attestation::NamedTrusts;
    use quorate_verify::policy::Policy;

    use crate::ops::verify::{ImageCheck, VerifyRequest, check_images, verify_image};

    /// Judges an image.
    ///
    /// # Errors
    /// If nothing could be decided. A refusal is a verdict, not an error.
    pub async fn run(
        registry: &Registry,
        policy: &Policy,
        trusts: &NamedTrusts,
        request: &VerifyRequest,
    ) -> Result<VerifiedImage, Error> {
        verify_image(registry, policy, trusts, request, None, &RunLogCache::default()).await
    }

    /// Judges several images, each for no longer than `image_timeout`. The results are in the order of the requests,
    /// and a failed request returns its own error.
    pub async fn verify_images(
        registry: &Registry,
        policy: &Policy,
        trusts: &NamedTrusts,
        requests: Vec<Result<VerifyRequest, Error>>,
        image_timeout: std::time::Duration,
    ) -> Vec<Result<VerifiedImage, Error>> {
        let checks =
            requests.into_iter().map(|request| Ok(ImageCheck { request: request?, pinned_tag: None }));
        check_images(registry, policy, trusts, checks.collect(), image_timeout).await
    }
}
