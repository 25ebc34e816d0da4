//! The builds of `--digests`: images that this builder's own jobs have pushed by digest.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use quorate_clients::registry::{RawManifest, Registry};
use quorate_image::ImageLocation;
use quorate_image::release::{self, AssemblyRefusal, SourceImage};
use quorate_system::files::build_outputs::read_digest_folder;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, NixSystem, Platform, Reference, Repository, media_type};
use quorate_verify::policy::Policy;

use super::labelled_commit::LabelledCommit;
use crate::ops::assemble::sources::{MAX_SOURCE_IMAGES, read_sources};
use crate::ops::early_stop::RefusalOrError;

const ONE_RUN_HINT: &str =
    "give a folder that contains only the digests of one image, from one run of the build jobs";
const BOTH_VARIANTS_HINT: &str = "if the images are for two variants of `arm`, vote for each file of the folder separately: `--digests FILE --platform PLATFORM`";

/// The images that a folder of digests records, one for each system.
pub(crate) struct PushedBuilds<'a> {
    pub(super) folder: &'a Path,
    images: BTreeMap<NixSystem, PushedBuild>,
}

/// The image of one build job.
struct PushedBuild {
    manifest: Reference,
    config_digest: Digest,
    /// From the labels of the configuration, and from the annotations of the manifest.
    labelled_commits: Vec<LabelledCommit>,
    guessed_variant: Option<String>,
}

impl<'a> PushedBuilds<'a> {
    /// Reads the images by their digests, as `assemble` does. So a registry cannot choose what the builder signs.
    ///
    /// `system`, or else the policy, gives the variant of an `arm` image that states none.
    pub(crate) async fn read(
        registry: &Registry,
        folder: &'a Path,
        repository: &Repository,
        system: Option<NixSystem>,
        policy: Option<&Policy>,
    ) -> Result<Self, Error> {
        let unusable =
            || Error::invalid_request(format!("the digests in `{}` cannot be used", folder.display()));

        let sources = read_digest_folder(folder, repository)?;
        if sources.len() > MAX_SOURCE_IMAGES {
            return Err(unusable()
                .caused_by(format!(
                    "it has {} files, and at most {MAX_SOURCE_IMAGES} are read",
                    sources.len()
                ))
                .hint(ONE_RUN_HINT));
        }

        let mut read = Box::pin(read_sources(registry, &sources)).await.map_err(|stop| match stop {
            RefusalOrError::Refused(AssemblyRefusal { fault, detail }) => {
                unusable().caused_by(format!("{detail} ({})", fault.code())).hint(fault.hint())
            }
            RefusalOrError::Failed(error) => error,
        })?;

        release::choose_missing_variants(
            &mut read.images,
            &list_expected_platforms(repository, system, policy),
        );

        let mut images = BTreeMap::new();
        for image in &read.images {
            let platform = image.platform();
            let system = NixSystem::for_platform(platform)
                .ok_or_else(|| unusable().caused_by(format!("{platform} is not supported")))?;

            let kept = images.entry(system).or_insert_with(|| PushedBuild::new(image, repository));
            if kept.config_digest != image.config.digest {
                let lacks_variant =
                    |other: &SourceImage| other.platform() == platform && other.config.system().is_none();
                let hint =
                    if read.images.iter().any(lacks_variant) { BOTH_VARIANTS_HINT } else { ONE_RUN_HINT };
                return Err(unusable().caused_by(format!("it has two images for {platform}")).hint(hint));
            }
        }
        Ok(Self { folder, images })
    }

    /// The warning about an `arm` image whose variant nothing shows.
    pub(super) fn describe_guessed_variant(&self) -> Option<String> {
        let guess = self.images.values().find_map(|build| build.guessed_variant.as_ref())?;
        Some(format!(
            "{guess}. To choose the variant, list either `arm/v6` or `arm/v7` in the policy, or vote for it with `--platform`"
        ))
    }

    pub(super) fn list_systems(&self) -> Vec<NixSystem> {
        self.images.keys().copied().collect()
    }

    pub(super) fn find_config_digest(&self, system: NixSystem) -> Option<Digest> {
        self.images.get(&system).map(|build| build.config_digest)
    }

    pub(super) fn find_manifest(&self, system: NixSystem) -> Option<&Reference> {
        self.images.get(&system).map(|build| &build.manifest)
    }

    pub(super) fn find_image(&self, system: NixSystem) -> Option<ImageLocation> {
        self.find_manifest(system).cloned().map(ImageLocation::Registry)
    }

    /// Only the build for one system.
    pub(crate) fn select_system(mut self, system: NixSystem) -> Result<Self, Error> {
        self.images.retain(|own, _| *own == system);
        if self.images.is_empty() {
            let message = format!("`{}` has no image for {}", self.folder.display(), system.platform());
            return Err(Error::invalid_request(message).hint("leave out `--platform`"));
        }
        Ok(self)
    }

    pub(super) fn list_labelled_commits(&self, system: NixSystem) -> &[LabelledCommit] {
        self.images.get(&system).map_or(&[], |build| &build.labelled_commits)
    }

    /// Refuses an image with other platforms than the folder. Votes for a part of it would look like a complete run.
    pub(crate) fn check_same_platforms(&self, image: &Reference, raw: &RawManifest) -> Result<(), Error> {
        let folder = self.folder.display();
        let differs = |why: String| {
            Error::refusal(format!("nothing was signed: `{image}` is not the image of `{folder}`"))
                .caused_by(why)
                .hint(
                    "give `assemble` and `attest` the same folder. To vote for one platform only, add \
                     `--platform`",
                )
        };

        // The comparison with the build checks the platform of an image without an index.
        if !media_type::is_index(&raw.media_type) {
            return match self.images.len() {
                1 => Ok(()),
                count => {
                    Err(differs(format!("the folder has {count} platforms, and the image is not an index")))
                }
            };
        }

        let index = release::flatten_index(&ImageLocation::Registry(image.clone()), raw.bytes.clone())
            .map_err(|refusal| Error::invalid_request(refusal.detail).hint(refusal.fault.hint()))?;
        let listed: BTreeSet<Platform> =
            index.images.into_iter().filter_map(|child| child.platform).collect();
        let built: BTreeSet<Platform> = self.images.keys().map(NixSystem::platform).collect();

        match listed.symmetric_difference(&built).next() {
            Some(platform) if built.contains(platform) => {
                Err(differs(format!("only the folder has {platform}")))
            }
            Some(platform) => Err(differs(format!("only the index has {platform}"))),
            None => Ok(()),
        }
    }
}

impl PushedBuild {
    fn new(image: &SourceImage, repository: &Repository) -> Self {
        Self {
            manifest: repository.at_digest(image.manifest.digest()),
            config_digest: image.config.digest,
            labelled_commits: LabelledCommit::list_of_image(&image.config, &image.manifest),
            guessed_variant: image.describe_guessed_variant(),
        }
    }
}

fn list_expected_platforms(
    repository: &Repository,
    system: Option<NixSystem>,
    policy: Option<&Policy>,
) -> BTreeSet<Platform> {
    if let Some(system) = system {
        return BTreeSet::from([system.platform()]);
    }

    let rules = policy.map_or_default(|policy| policy.rules_for_repository(repository));
    rules.iter().flat_map(|rule| rule.platforms()).map(|(platform, _)| platform.clone()).collect()
}
