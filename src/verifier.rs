//! The one way to verify images, for the library and for `quorate verify`.

use std::path::Path;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_clients::credentials::Credentials;
use quorate_clients::registry::{Registry, RegistryClientOptions};
use quorate_clients::sigstore::policy_trusts::{load_policy_trusts, locate_trusted_roots};
use quorate_clients::sigstore::trust::{TrustedRootLoader, TrustedRootLocation};
use quorate_image::place::normalize_image_name;
use quorate_judge::shared_checks::RunLogCache;
use quorate_report::verdict::{VerifiedImage, to_refusal_error};
use quorate_system::files;
use quorate_system::messages::{Messages, NoMessages};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Reference, Repository};
use quorate_types::url_login::contains_login;
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::Policy;

use crate::ops::verify::{CheckRequest, check_images, verify_image};

/// The time limit for one image.
const IMAGE_TIMEOUT: Duration = Duration::from_secs(60);

/// Verifies images by a policy, as `quorate verify` does.
///
/// A verifier loads every trust that its policy names, so no check can be left out. It uses the logins of `docker login`
/// and `podman login`. To get a changed policy or a new trusted root, load a new verifier.
///
/// The [front page](crate) has an example.
pub struct Verifier {
    registry: Registry,
    policy: Policy,
    trusts: NamedTrusts,
    vote_repositories: Vec<Repository>,
}

impl Verifier {
    /// Reads a policy file, and loads its trusts. If the policy names no trusted root, Sigstore's public instance is trusted.
    ///
    /// # Errors
    /// If the policy is invalid, or a trusted root cannot be loaded.
    pub async fn load(policy_file: impl AsRef<Path>) -> Result<Self, Error> {
        Self::load_files(policy_file.as_ref(), None).await
    }

    /// Like [`Self::load`], but this file replaces the public instance, as `--trusted-root` does. A trusted root that the
    /// policy names still applies.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub async fn load_with_trusted_root(
        policy_file: impl AsRef<Path>,
        trusted_root_file: impl AsRef<Path>,
    ) -> Result<Self, Error> {
        let root = TrustedRootLocation::File(trusted_root_file.as_ref().to_owned());
        Self::load_files(policy_file.as_ref(), Some(root)).await
    }

    /// Also reads the votes and dissents in this repository, as `--votes-from` does.
    ///
    /// # Errors
    /// If `repository` is not the name of a repository.
    pub fn with_votes_from(mut self, repository: &str) -> Result<Self, Error> {
        let parsed = normalize_image_name(repository)
            .parse()
            .map_err(|error| invalid_name_error(repository, "a repository").caused_by(error))?;
        self.vote_repositories.push(parsed);
        Ok(self)
    }

    /// Verifies an image, such as `ghcr.io/acme/app:1.4.2`, `ghcr.io/acme/app@sha256:…`, or a name with both. Returns the
    /// approved image by its digest. Deploy that name, because a tag can move after the check.
    ///
    /// # Errors
    /// If the image is not approved. The [kind](Error::kind) of the error is [`No`](crate::error::ErrorKind::No) for a
    /// refusal, and [`Undecided`](crate::error::ErrorKind::Undecided) if a registry or a release log could not be read.
    pub async fn verify(&self, image: &str) -> Result<Reference, Error> {
        let name: ImageName = normalize_image_name(image)
            .parse()
            .map_err(|error| invalid_name_error(image, "an image").caused_by(error))?;
        let request = CheckRequest {
            further_vote_repositories: self.vote_repositories.clone(),
            ..CheckRequest::new(name)
        };

        // A verifier can live for longer than a login, or than the features of a registry.
        let registry = self.registry.for_new_run().with_deadline(IMAGE_TIMEOUT);
        let logs = RunLogCache::default();
        // With its own type, this future is so deep that a caller who spawns it would exceed the compiler's recursion limit.
        let check: BoxFuture<'_, _> =
            Box::pin(verify_image(&registry, &self.policy, &self.trusts, &request, &logs));
        let VerifiedImage { verdict, release, .. } = check.await?;

        match release {
            Some(release) => Ok(release.repository().at_digest(release.digest())),
            None => {
                Err(to_refusal_error(&verdict).unwrap_or_else(|| Error::undecided("the check is incomplete")))
            }
        }
    }

    async fn load_files(policy_file: &Path, given_root: Option<TrustedRootLocation>) -> Result<Self, Error> {
        crate::init()?;
        let policy = files::read_policy(policy_file)?;
        let credentials = Credentials::from_environment();
        let registry =
            Registry::new(RegistryClientOptions { credentials, ..RegistryClientOptions::default() })?;

        let locations = locate_trusted_roots(&policy, || Ok(given_root.clone()), &[])?;
        let loader = TrustedRootLoader::with_client(registry.http(), false);
        Self::load_with_client(registry, policy, &loader, &locations, &NoMessages).await
    }

    /// Loads the trusts of `policy` from their `locations`.
    pub(crate) async fn load_with_client(
        registry: Registry,
        policy: Policy,
        loader: &TrustedRootLoader,
        locations: &[TrustedRootLocation],
        messages: &impl Messages,
    ) -> Result<Self, Error> {
        let (trusts, _) = load_policy_trusts(loader, &policy, locations, messages).await?;
        Ok(Self { registry, policy, trusts, vote_repositories: Vec::new() })
    }

    pub(crate) fn policy(&self) -> &Policy {
        &self.policy
    }

    /// The full result for each image, within the time limit of the client.
    pub(crate) async fn check_images(
        &self,
        checks: Vec<Result<CheckRequest, Error>>,
    ) -> Vec<Result<VerifiedImage, Error>> {
        check_images(&self.registry, &self.policy, &self.trusts, checks, Duration::MAX).await
    }
}

impl std::fmt::Debug for Verifier {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Verifier").field("policy", &self.policy.digest()).finish_non_exhaustive()
    }
}

fn invalid_name_error(name: &str, kind: &str) -> Error {
    let shown = if contains_login(name) { "***" } else { name };
    Error::invalid_request(format!("{shown:?} is not the name of {kind}"))
}
