//! Which images `assemble` reads: those that the options name, or else those whose tags end in a platform.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use futures_util::future::try_join_all;
use quorate_clients::registry::Registry;
use quorate_image::handover::ImageSource;
use quorate_image::{ImageLocation, ImageStore};
use quorate_system::files::build_outputs;
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{NixSystem, Platform, Reference, Repository, Tag, TagOrDigest};
use quorate_verify::policy::ImageRule;

/// The options of `assemble` that select its images.
pub(crate) struct SourceOptions<'a> {
    pub(crate) target_store: &'a ImageStore,
    pub(crate) target_tag: Option<&'a Tag>,
    pub(crate) images: &'a [ImageLocation],
    pub(crate) from_tags: Option<&'a BaseTag>,
    pub(crate) suffixes: Vec<String>,
    pub(crate) digest_folder: Option<&'a Path>,
    pub(crate) descriptor_paths: &'a [PathBuf],
    pub(crate) plan_file: Option<&'a Path>,
    /// If empty, the platforms of the policy apply.
    pub(crate) platforms: BTreeSet<Platform>,
}

/// The value of `--from-tags`.
#[derive(Clone)]
pub(crate) enum BaseTag {
    /// A tag in the repository of TARGET.
    InTarget(Tag),
    Full(Reference),
}

#[derive(Default)]
pub(super) struct SelectedSources {
    pub(super) sources: Vec<ImageSource>,
    pub(super) planned_annotations: Vec<(String, String)>,
    pub(super) notes: Vec<String>,
}

impl<'a> SourceOptions<'a> {
    /// The required images. It reads the files of the options, but no registry.
    pub(super) fn select_sources(&self, rules: &[&ImageRule]) -> Result<SelectedSources, Error> {
        if self.has_no_sources() {
            let sources = self.derive_sources_from_platforms(rules)?;
            let names: Vec<String> = sources.iter().map(|source| format!("`{}`", source.place)).collect();
            let origin =
                if self.platforms.is_empty() { "the platforms of the policy" } else { "`--platform`" };
            let notes = vec![format!("using {} for {origin}", names.join(", "))];
            return Ok(SelectedSources { sources, notes, ..SelectedSources::default() });
        }

        let mut selected = SelectedSources::default();
        selected.sources.extend(self.images.iter().cloned().map(ImageSource::from));
        selected.sources.extend(self.list_suffixed_sources()?);
        if let Some(folder) = self.digest_folder {
            selected.sources.extend(build_outputs::read_digest_folder(folder, self.target_repository()?)?);
        }
        for path in self.descriptor_paths {
            selected.sources.extend(build_outputs::read_descriptor_files(path, self.target_repository()?)?);
        }
        if let Some(path) = self.plan_file {
            let plan = build_outputs::read_index_plan(path, self.target_repository()?, self.target_tag)?;
            selected.sources.extend(plan.sources);
            selected.planned_annotations.extend(plan.annotations);
        }
        Ok(selected)
    }

    /// The repository of the index, for options that name images in it.
    pub(crate) fn target_repository(&self) -> Result<&'a Repository, Error> {
        match self.target_store {
            ImageStore::Repository(repository) => Ok(repository),
            ImageStore::Layout(_) => {
                Err(Error::invalid_request(format!("`{}` is a layout, not a repository", self.target_store))
                    .hint("name the images as SOURCE, or use a repository as TARGET"))
            }
        }
    }

    pub(crate) fn has_files(&self) -> bool {
        self.digest_folder.is_some() || !self.descriptor_paths.is_empty() || self.plan_file.is_some()
    }

    /// Whether only the policy determines the images.
    pub(crate) fn follows_policy(&self) -> bool {
        self.has_no_sources() && self.platforms.is_empty()
    }

    /// Whether the images must be derived from the platforms.
    pub(crate) fn has_no_sources(&self) -> bool {
        !self.has_files() && self.images.is_empty() && self.suffixes.is_empty()
    }

    /// The images whose tags end in the architecture of a required platform.
    fn derive_sources_from_platforms(&self, rules: &[&ImageRule]) -> Result<Vec<ImageSource>, Error> {
        // If the policy has several images in the repository, it is not known yet which one this is. All their platforms
        // are required, so that the index is not incomplete.
        let required: BTreeSet<Platform> = if self.platforms.is_empty() {
            rules.iter().flat_map(|rule| rule.required.keys().cloned()).collect()
        } else {
            self.platforms.clone()
        };
        let Some((repository, tag)) = self.find_base_tag()?.filter(|_| !required.is_empty()) else {
            return Err(Error::invalid_request("the command names no images for the index").hint(
                "name them after TARGET. If they have the tags `TAG-amd64` and so on, give TARGET a tag, and add `--platform` or \
                 a policy",
            ));
        };

        let suffixes = required.iter().filter_map(NixSystem::for_platform).map(|system| system.tag_suffix());
        suffixes.map(|suffix| to_suffixed_source(repository, tag, suffix)).collect()
    }

    /// The pushed images of the platforms in `optional` and `since`. The jobs for them may have failed, or not have run.
    pub(crate) async fn find_optional_images(
        &self,
        rules: &[&ImageRule],
        registry: &Registry,
    ) -> Result<Vec<ImageSource>, Error> {
        let Some((repository, tag)) = self.find_base_tag()?.filter(|_| self.follows_policy()) else {
            return Ok(Vec::new());
        };
        let mut platforms: BTreeMap<&Platform, &NixSystem> =
            rules.iter().flat_map(|rule| &rule.optional).collect();
        platforms.retain(|platform, _| rules.iter().all(|rule| !rule.required.contains_key(platform)));

        let reads = platforms.into_values().map(async |system| {
            let source = to_suffixed_source(repository, tag, system.tag_suffix())?;
            let is_pushed = match &source.place {
                ImageLocation::Registry(image) => registry.has_manifest(image).await?,
                ImageLocation::Layout(_) => false,
            };
            Ok::<_, Error>(is_pushed.then_some(source))
        });
        Ok(try_join_all(reads).await?.into_iter().flatten().collect())
    }

    /// The tag that the suffixes follow: that of `--from-tags`, or else that of TARGET.
    pub(crate) fn find_base_tag(&self) -> Result<Option<(&'a Repository, &'a Tag)>, Error> {
        match self.from_tags {
            Some(BaseTag::InTarget(tag)) => Ok(Some((self.target_repository()?, tag))),
            Some(BaseTag::Full(Reference { repository, target: TagOrDigest::Tag(tag) })) => {
                Ok(Some((repository, tag)))
            }
            Some(BaseTag::Full(base)) => {
                Err(Error::invalid_request(format!("`--from-tags` needs a tag, and `{base}` has none"))
                    .hint("name images with a digest as SOURCE"))
            }
            None => Ok(self.target_repository().ok().zip(self.target_tag)),
        }
    }

    /// The images of `--suffix`.
    fn list_suffixed_sources(&self) -> Result<Vec<ImageSource>, Error> {
        let base = self.find_base_tag()?;
        if self.suffixes.is_empty() {
            return Ok(Vec::new());
        }

        let (repository, tag) = base.ok_or_else(|| {
            Error::invalid_request("`--suffix` needs a tag").hint("add a tag to TARGET, or add `--from-tags`")
        })?;
        self.suffixes.iter().map(|suffix| to_suffixed_source(repository, tag, suffix)).collect()
    }
}

/// The image with the tag of the index and this ending.
fn to_suffixed_source(repository: &Repository, tag: &Tag, suffix: &str) -> Result<ImageSource, Error> {
    let tag = format!("{tag}-{suffix}").parse().map_err(|error: ReferenceError| {
        Error::invalid_request(format!("`{tag}-{suffix}` is not a valid tag")).caused_by(error)
    })?;
    Ok(ImageLocation::Registry(repository.at_tag(tag)).into())
}
