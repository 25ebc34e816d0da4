//! Selects an image of an OCI layout (image-spec, `image-layout.md`). Tools store more than one image there,
//! such as provenance, signatures, further names, and images for other platforms.

use std::collections::{BTreeMap, BTreeSet};

use quorate_types::oci::annotation;
use quorate_types::oci::index::IndexError;
use quorate_types::oci::manifest::ManifestError;
use quorate_types::oci::{Descriptor, Digest, ImageIndex, Manifest, NixSystem, Platform, media_type};

use crate::place::ImageSelector;

/// The annotation with the name of an `index.json` entry (image-spec, `annotations.md`).
pub const REF_NAME: &str = annotation::REF_NAME;
/// The annotation with the full name. containerd and docker only write the tag into [`REF_NAME`].
const FULL_NAME_ANNOTATION: &str = "io.containerd.image.name";
/// The maximum number of images that are read.
const MAX_IMAGES: usize = 256;
/// An index in `index.json` may contain one more level of indexes.
const MAX_INDEX_DEPTH: usize = 2;

/// Why no image could be selected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ImageSelectionError {
    /// A document cannot be read.
    #[error("{0}")]
    Unreadable(String),
    /// An index is malformed.
    #[error(transparent)]
    Index(#[from] IndexError),
    /// A manifest is malformed.
    #[error(transparent)]
    Manifest(#[from] ManifestError),
    /// A document does not match its descriptor.
    #[error("{0} has another size, digest or media type than its descriptor states")]
    Differs(Digest),
    /// The layout contains no image.
    #[error("it contains no image")]
    None,
    /// A document is missing that another one names.
    #[error("{0} is missing")]
    Absent(Digest),
    /// The layout has several images, and none was selected.
    #[error(
        "it is an index of {0} images, not one image; if it lists them with different platforms, select one with `--platform`"
    )]
    Several(usize),
}

/// Reads the manifest or index of a descriptor. `None` if it is missing.
pub type ReadDocument<'a> = &'a dyn Fn(&Descriptor) -> Result<Option<Vec<u8>>, String>;

impl ImageSelector {
    /// Whether the reference selects this entry of `index.json`.
    pub fn selects(&self, listed: &Descriptor) -> bool {
        let has_name = |name: &str| {
            let has_name_in =
                |key| listed.annotations.get(key).is_some_and(|found| is_same_image_name(found, name));
            has_name_in(REF_NAME) || has_name_in(FULL_NAME_ANNOTATION)
        };

        match self {
            Self::Only => true,
            Self::Named(tag) => has_name(tag.as_str()),
            Self::Called(name) => has_name(name),
            Self::Digest(digest) => listed.digest == *digest,
        }
    }
}

/// Compares image names. `docker.io/` and `library/` are optional in names of Docker Hub.
pub(crate) fn is_same_image_name(left: &str, right: &str) -> bool {
    let without_docker_hub = |name: &'_ str| {
        let name = name.strip_prefix("docker.io/").unwrap_or(name);
        name.strip_prefix("library/").unwrap_or(name).to_owned()
    };
    without_docker_hub(left) == without_docker_hub(right)
}

/// Selects the image in `listed`, or in the indexes that it contains. If there are several images, the one
/// for `system` is selected.
///
/// Artifacts are ignored. So are missing manifests of an index, because docker only saves the platforms that
/// it pulled.
///
/// # Errors
/// If there is no image, more than one, or an invalid one.
pub fn select_image(
    listed: &[Descriptor],
    system: Option<NixSystem>,
    read_document: ReadDocument<'_>,
) -> Result<Manifest, ImageSelectionError> {
    let mut search = LayoutImageSearch::default();
    search.collect_images(listed, read_document, MAX_INDEX_DEPTH)?;

    if let Some(system) = system
        && search.images.len() > 1
        && search.images.values().any(|(stated, _)| stated.is_some())
    {
        let platform = system.platform();
        search.images.retain(|_, (stated, _)| stated.as_ref() == Some(&platform));
        if search.images.is_empty() {
            return Err(IndexError::Absent(platform).into());
        }
    }

    match (search.images.len(), search.first_missing) {
        (0, Some(digest)) => Err(ImageSelectionError::Absent(digest)),
        (0, None) => Err(ImageSelectionError::None),
        (1, _) => search.images.pop_first().map(|(_, (_, image))| image).ok_or(ImageSelectionError::None),
        (count, _) => Err(ImageSelectionError::Several(count)),
    }
}

/// All images in `listed`, and in the indexes that it contains. It ignores what [`select_image`] ignores.
///
/// # Errors
/// If an image or index is invalid.
pub fn list_images(
    listed: &[Descriptor],
    read_document: ReadDocument<'_>,
) -> Result<Vec<Manifest>, ImageSelectionError> {
    let mut search = LayoutImageSearch::default();
    search.collect_images(listed, read_document, MAX_INDEX_DEPTH)?;
    Ok(search.images.into_values().map(|(_, manifest)| manifest).collect())
}

#[derive(Default)]
struct LayoutImageSearch {
    images: BTreeMap<Digest, (Option<Platform>, Manifest)>,
    /// The documents that were read, each with the remaining index depth.
    visited: BTreeSet<(Digest, usize)>,
    first_missing: Option<Digest>,
}

impl LayoutImageSearch {
    fn collect_images(
        &mut self,
        listed: &[Descriptor],
        read_document: ReadDocument<'_>,
        remaining_depth: usize,
    ) -> Result<(), ImageSelectionError> {
        for descriptor in listed {
            let is_index = media_type::is_index(&descriptor.media_type) && remaining_depth > 0;
            if !is_index && !media_type::is_manifest(&descriptor.media_type) {
                continue;
            }

            // The same document can be listed several times.
            if !self.visited.insert((descriptor.digest, remaining_depth)) {
                if let Some((platform, _)) = self.images.get_mut(&descriptor.digest) {
                    *platform = platform.take().or_else(|| descriptor.platform.clone());
                }
                continue;
            }

            let Some(bytes) = read_document(descriptor).map_err(ImageSelectionError::Unreadable)? else {
                self.first_missing.get_or_insert(descriptor.digest);
                continue;
            };
            if !descriptor.matches_content(&bytes)
                || media_type::detect_media_type(&bytes).as_ref() != Ok(&descriptor.media_type)
            {
                return Err(ImageSelectionError::Differs(descriptor.digest));
            }

            if is_index {
                self.collect_images(
                    &ImageIndex::parse(bytes)?.manifests,
                    read_document,
                    remaining_depth - 1,
                )?;
                continue;
            }

            let manifest = Manifest::parse(bytes)?;
            if manifest.is_image() {
                self.images.insert(descriptor.digest, (descriptor.platform.clone(), manifest));
            }
            if self.images.len() > MAX_IMAGES {
                return Err(ImageSelectionError::Several(self.images.len()));
            }
        }

        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The documents of a layout, by digest.
    #[derive(Default)]
    struct LayoutDocuments(BTreeMap<Digest, Vec<u8>>);

    impl LayoutDocuments {
        fn add(&mut self, bytes: &[u8]) -> Descriptor {
            self.0.insert(Digest::of(bytes), bytes.to_vec());
            Descriptor::from_content(&media_type::detect_media_type(bytes).unwrap(), bytes)
        }

        fn add_manifest(&mut self, name: &str, layer_type: &str) -> Descriptor {
            let config = Descriptor::from_content(media_type::CONFIG, name.as_bytes());
            let layer = Descriptor::from_content(layer_type, name.as_bytes());
            self.add(Manifest::new_image(config, vec![layer]).unwrap().bytes())
        }

        fn add_image(&mut self, platform: &str) -> Descriptor {
            let platform_of = Some(platform.parse().unwrap());
            Descriptor { platform: platform_of, ..self.add_manifest(platform, media_type::LAYER_GZIP) }
        }

        fn add_index(&mut self, children: Vec<Descriptor>) -> Descriptor {
            let index = ImageIndex::assemble(children, BTreeMap::new()).unwrap();
            self.add(index.bytes())
        }

        fn select_digest(
            &self,
            listed: &[Descriptor],
            system: Option<&str>,
        ) -> Result<Digest, ImageSelectionError> {
            let system = system.map(|system| system.parse().unwrap());
            let read = |named: &Descriptor| Ok(self.0.get(&named.digest).cloned());
            select_image(listed, system, &read).map(|manifest| manifest.digest())
        }
    }

    #[test]
    fn artifacts_of_tools_are_ignored() {
        let mut layout = LayoutDocuments::default();
        let amd64 = layout.add_image("linux/amd64");
        let mut provenance = layout.add_manifest("provenance", "application/vnd.in-toto+json");
        provenance.platform = Some("unknown/unknown".parse().unwrap());
        let signature = layout.add_manifest("signature", "application/vnd.dev.cosign.simplesigning.v1+json");
        let built = layout.add_index(vec![amd64.clone(), provenance]);
        let second_name = amd64.clone();
        for listed in [vec![amd64.clone(), second_name, signature.clone()], vec![built.clone()]] {
            for system in [None, Some("x86_64-linux")] {
                assert_eq!(layout.select_digest(&listed, system), Ok(amd64.digest));
            }
        }
        assert_eq!(layout.select_digest(&[signature], None), Err(ImageSelectionError::None));
        assert_eq!(layout.select_digest(&[], None), Err(ImageSelectionError::None));
    }

    #[test]
    fn a_document_is_read_once() {
        let mut layout = LayoutDocuments::default();
        let amd64 = layout.add_image("linux/amd64");
        let read_count = std::cell::Cell::new(0);
        let read_and_count = |named: &Descriptor| {
            read_count.set(read_count.get() + 1);
            Ok(layout.0.get(&named.digest).cloned())
        };
        let unnamed = Descriptor { platform: None, ..amd64.clone() };
        let listed = [vec![unnamed; 1000], vec![amd64.clone(); 1000]].concat();
        let chosen = select_image(&listed, Some("x86_64-linux".parse().unwrap()), &read_and_count).unwrap();
        assert_eq!((chosen.digest(), read_count.get()), (amd64.digest, 1));
    }

    #[test]
    fn the_system_selects_one_of_several_images() {
        let mut layout = LayoutDocuments::default();
        let (amd64, arm64) = (layout.add_image("linux/amd64"), layout.add_image("linux/arm64"));
        let both = [layout.add_index(vec![amd64.clone(), arm64.clone()])];
        assert_eq!(layout.select_digest(&both, None), Err(ImageSelectionError::Several(2)));
        assert_eq!(layout.select_digest(&both, Some("aarch64-linux")), Ok(arm64.digest));
        assert!(matches!(
            layout.select_digest(&both, Some("riscv64-linux")),
            Err(ImageSelectionError::Index(_))
        ));
        let unstated = [&amd64, &arm64].map(|image| Descriptor { platform: None, ..image.clone() });
        assert_eq!(
            layout.select_digest(&unstated, Some("aarch64-linux")),
            Err(ImageSelectionError::Several(2))
        );
        // Docker saves only the platforms that were pulled.
        layout.0.remove(&arm64.digest);
        assert_eq!(layout.select_digest(&both, None), Ok(amd64.digest));
        layout.0.remove(&amd64.digest);
        assert!(matches!(layout.select_digest(&both, None), Err(ImageSelectionError::Absent(_))));
    }

    #[test]
    fn a_document_must_match_its_descriptor() {
        let mut layout = LayoutDocuments::default();
        let amd64 = layout.add_image("linux/amd64");
        let other_type = Descriptor { media_type: media_type::DOCKER_MANIFEST.to_owned(), ..amd64.clone() };
        let other_size = Descriptor { size: 1, ..amd64.clone() };
        for bad in [other_type, other_size] {
            assert_eq!(layout.select_digest(&[bad], None), Err(ImageSelectionError::Differs(amd64.digest)));
        }
    }

    #[test]
    fn names_match_in_the_notation_of_docker() {
        let mut listed = Descriptor::from_content(media_type::MANIFEST, b"");
        listed.annotations.insert(REF_NAME.to_owned(), "1.0".to_owned());
        listed.annotations.insert(FULL_NAME_ANNOTATION.to_owned(), "docker.io/library/app:1.0".to_owned());
        let selects = |text: &str| {
            format!("oci:a:{text}").parse::<crate::place::LayoutReference>().unwrap().entry.selects(&listed)
        };
        assert!(["1.0", "app:1.0", "docker.io/library/app:1.0"].into_iter().all(selects));
        assert!(!["2.0", "other:1.0", "ghcr.io/library/app:1.0"].into_iter().any(selects));
    }
}
