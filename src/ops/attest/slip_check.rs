//! Stops a statement that comes from a wrong input of the builder. A dissent would block an honest release, and a vote
//! would approve the image of another commit.
//!
//! The author of a candidate must not be able to pass off a real difference as a slip. So a platform is only read from a
//! configuration that has the digest in question, and is compared as `verify` does. Only the builder's own labels count,
//! and only if the pushed image lacks them.
//!
//! If the pushed image cannot be read, no label stops a dissent (invariant 38).

use futures_util::future::join;
use quorate_clients::registry::{Access, Registry};
use quorate_report::attest::BuildMismatch;
use quorate_storage::pushed_config::{self, PUSHED_BUILD_ADVICE};
use quorate_system::ci::is_ci_job;
use quorate_system::ci::origin::find_ci_system;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, ImageConfig, Manifest, Reference, Repository, media_type};
use quorate_types::reason::BuildMismatchCode;
use quorate_verify::attestation::BuildPredicate;

use super::attached_votes::limit_optional_reads;
use super::labelled_commit::LabelledCommit;
use super::vote_content::VoteInputs;

/// A build, and the pushed image from which it differs.
pub(super) struct SlipCheck<'a> {
    pub(super) inputs: &'a VoteInputs<'a>,
    pub(super) build: &'a BuildPredicate,
    /// The image as the builder has named it.
    pub(super) image: &'a Reference,
    pub(super) pushed: &'a Manifest,
}

/// The content that has the configuration digest of a build.
enum BuiltContent {
    Config(ImageConfig),
    ManifestOrIndex,
}

impl SlipCheck<'_> {
    /// Fails if a slip explains the mismatch. A failed read only causes a warning.
    pub(super) async fn run(
        &self,
        registry: &Registry,
        mismatch: &BuildMismatch,
        messages: &impl Messages,
    ) -> Result<(), Error> {
        if mismatch.reason == BuildMismatchCode::PlatformDiffers.code() {
            return Err(self.other_platform_error(mismatch.detail.clone()));
        }
        // No input of the builder explains that an image contradicts its own configuration.
        if mismatch.reason != BuildMismatchCode::ConfigDiffers.code() {
            return Ok(());
        }

        let registry = &limit_optional_reads(registry);
        let (pushed, built) = join(
            fetch_config(registry, &self.image.repository, self.pushed),
            self.find_built_content(registry),
        )
        .await;
        if let Ok(Some(config)) = &pushed {
            self.check_pushed_config(config)?;
        }
        if let Ok(Some(content)) = &built {
            self.check_built_content(content)?;
        }
        if let Ok(Some(config)) = &pushed {
            let built = built.as_ref().ok().and_then(Option::as_ref);
            self.check_labels(built, config).await?;
        }

        if let Some(error) = pushed.err().or(built.err()) {
            let platform = self.build.system.platform();
            let why = error.to_string_with_causes();
            messages.warn(&format!("the inputs for {platform} cannot be checked for a mistake: {why}"));
        }
        Ok(())
    }

    /// A label that both images have explains no difference. It may come from a base image, or from each build.
    async fn check_labels(&self, built: Option<&BuiltContent>, pushed: &ImageConfig) -> Result<(), Error> {
        let built = match built {
            Some(BuiltContent::Config(config)) => Some(config),
            Some(BuiltContent::ManifestOrIndex) | None => None,
        };
        let of_pushed = LabelledCommit::list_of_image(pushed, self.pushed);
        let is_only_built =
            |own: &LabelledCommit| !of_pushed.iter().any(|other| other.has_same_revision(own));
        self.inputs.check_labels(self.build, built, is_only_built).await
    }

    /// Reads the builder's own image. If the builder only has a digest, the registry may have its content.
    async fn find_built_content(&self, registry: &Registry) -> Result<Option<BuiltContent>, Error> {
        let system = self.build.system;
        let digest = self.build.content.config_digest;
        if let Some(output) = self.inputs.find_build_output(system)
            && let Some(config) = output.read_config(registry, Some(system)).await?
            && config.digest == digest
        {
            return Ok(Some(BuiltContent::Config(config)));
        }

        let Some(bytes) = self.fetch_blob_or_manifest(registry, digest).await? else { return Ok(None) };
        if let Ok(config) = ImageConfig::parse(&bytes) {
            return Ok(Some(BuiltContent::Config(config)));
        }
        let is_manifest = media_type::detect_media_type(&bytes)
            .is_ok_and(|kind| media_type::is_index(&kind) || media_type::is_manifest(&kind));
        Ok(is_manifest.then_some(BuiltContent::ManifestOrIndex))
    }

    async fn fetch_blob_or_manifest(
        &self,
        registry: &Registry,
        digest: Digest,
    ) -> Result<Option<Vec<u8>>, Error> {
        let repository = &self.image.repository;
        // distribution 2.8 returns 500 if a configuration is requested as a manifest. Other registries return manifests as blobs.
        if registry.has_blob_with_access(repository, digest, Access::Pull).await? {
            return Ok(registry.fetch_blob(repository, digest, None, ImageConfig::MAX_BYTES).await?);
        }
        Ok(registry.fetch_current_manifest(&repository.at_digest(digest)).await?.map(|raw| raw.bytes))
    }

    fn check_pushed_config(&self, config: &ImageConfig) -> Result<(), Error> {
        if config.matches_platform(&self.build.system.platform()) {
            return Ok(());
        }
        Err(self.other_platform_error(format!("the pushed image is for {}", config.platform)))
    }

    fn other_platform_error(&self, cause: String) -> Error {
        Error::invalid_request(format!("`{}` has no image for {}", self.image, self.build.system.platform()))
            .caused_by(cause)
            .hint(
                "check the name of the image, and the platform of your build. If both are right, another job has pushed \
                 over this tag, or has written a wrong index",
            )
    }

    fn check_built_content(&self, content: &BuiltContent) -> Result<(), Error> {
        let platform = self.build.system.platform();
        let metadata = self.inputs.find_metadata_file(self.build.system);

        match (content, metadata) {
            (BuiltContent::Config(config), _) if config.matches_platform(&platform) => Ok(()),
            (BuiltContent::Config(config), _) => {
                let error = Error::invalid_request(format!(
                    "the configuration that is given for {platform} belongs to an image for {}",
                    config.platform
                ));
                let hint = "give each platform the result of its own build";
                Err(match metadata {
                    Some(_) => error.hint(format!(
                        "{hint}. Some tools write one image ID for all platforms. In that case, and {PUSHED_BUILD_ADVICE}"
                    )),
                    None => error.hint(hint),
                })
            }
            (BuiltContent::ManifestOrIndex, Some(path)) => Err(pushed_config::missing_config_digest_error(path)),
            (BuiltContent::ManifestOrIndex, None) => Err(Error::invalid_request(format!(
                "`--config-digest` for {platform} is the digest of a manifest or index, not of a configuration"
            ))
            .hint("leave out `--config-digest`, and name the image of your own build with `--result`")),
        }
    }
}

/// Refuses the vote for a build that matches the pushed image, if its labels state another commit.
///
/// In a CI job, a label with `-dirty` shows no wrong input: the job begins with a clean checkout, which its build can change.
pub(super) async fn check_labels_of_vote(
    registry: &Registry,
    inputs: &VoteInputs<'_>,
    build: &BuildPredicate,
    repository: &Repository,
    pushed: &Manifest,
) -> Result<(), Error> {
    let config = fetch_config(registry, repository, pushed).await?;
    let is_job = is_ci_job() || find_ci_system().is_some();
    inputs.check_labels(build, config.as_ref(), |labelled| !(labelled.is_dirty && is_job)).await
}

async fn fetch_config(
    registry: &Registry,
    repository: &Repository,
    Manifest { config, .. }: &Manifest,
) -> Result<Option<ImageConfig>, Error> {
    let bytes =
        registry.fetch_blob(repository, config.digest, Some(config.size), ImageConfig::MAX_BYTES).await?;
    Ok(bytes.and_then(|bytes| ImageConfig::parse(&bytes).ok()))
}
