//! Image indexes (image-spec, `image-index.md`): strict parsing and reproducible output.

use std::collections::{BTreeMap, BTreeSet};

use oci_spec::image as spec;
use serde::{Deserialize, Serialize};

use super::descriptor::{self, DescriptorError, RawDescriptor};
use super::json::{self, JsonError, JsonShape};
use super::{Descriptor, Digest, Platform, media_type};

const INDEX_SHAPE: JsonShape = JsonShape::Closed(&[
    ("schemaVersion", JsonShape::Any),
    ("mediaType", JsonShape::Any),
    ("artifactType", JsonShape::Any),
    ("manifests", JsonShape::List(&descriptor::DESCRIPTOR_SHAPE)),
    ("subject", descriptor::DESCRIPTOR_SHAPE),
    ("annotations", JsonShape::Any),
]);

/// An image index with its original bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageIndex {
    bytes: Vec<u8>,
    digest: Digest,
    has_subject: bool,
    /// The media type in the index. If the index has none, the OCI type is used.
    pub media_type: String,
    /// The descriptors of the children, in the order of the document.
    pub manifests: Vec<Descriptor>,
    /// The annotations of the index itself.
    pub annotations: BTreeMap<String, String>,
}

/// Why an index is invalid, or cannot be assembled.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IndexError {
    /// The document is not strict JSON, or has an unknown key.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// A field is missing or has the wrong type.
    #[error("malformed index: {0}")]
    Malformed(String),
    /// `schemaVersion` is not 2.
    #[error("the index has schema version {0}, not 2")]
    SchemaVersion(u64),
    /// The `mediaType` is not an index type.
    #[error("the index states the media type `{0}`")]
    MediaType(String),
    /// The descriptor of a child is invalid.
    #[error(transparent)]
    Descriptor(#[from] DescriptorError),
    /// Two children have the same platform.
    #[error("two images have the platform {0}")]
    DuplicatePlatform(Platform),
    /// Two children are the same manifest.
    #[error("the manifest {0} is given twice")]
    DuplicateDigest(Digest),
    /// A child has no platform, which a release index requires.
    #[error("the manifest {0} has no platform")]
    NoPlatform(Digest),
    /// No children were given.
    #[error("no images were given")]
    Empty,
    /// The index has no child for the platform.
    #[error("the index has no {0}")]
    Absent(Platform),
    /// The index has several children for the platform.
    #[error("the index has {0} twice")]
    Ambiguous(Platform),
    /// The index has annotations, which a Docker manifest list cannot contain.
    #[error("a Docker manifest list cannot have annotations, but the index has `{0}`")]
    Annotated(String),
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase", expecting = "an image index object")]
struct RawImageIndex {
    schema_version: u64,
    #[serde(default = "default_media_type")]
    media_type: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    artifact_type: Option<String>,
    manifests: Vec<RawDescriptor>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    subject: Option<RawDescriptor>,
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    annotations: BTreeMap<String, String>,
}

/// The type of an index without `mediaType` (image-spec, `image-index.md`). The other fields were checked: a
/// manifest has different ones.
fn default_media_type() -> String {
    media_type::INDEX.to_owned()
}

impl ImageIndex {
    /// The child for `platform`.
    ///
    /// # Errors
    /// If there is no such child, or more than one.
    pub fn child_for_platform(&self, platform: &Platform) -> Result<&Descriptor, IndexError> {
        let mut matching = self.manifests.iter().filter(|child| child.platform.as_ref() == Some(platform));
        match (matching.next(), matching.next()) {
            (Some(child), None) => Ok(child),
            (None, _) => Err(IndexError::Absent(platform.clone())),
            (Some(_), Some(_)) => Err(IndexError::Ambiguous(platform.clone())),
        }
    }

    /// Parses an index strictly, and keeps its bytes.
    ///
    /// This only checks that the index is well-formed. The policy decides whether its children are a complete
    /// release.
    pub fn parse(bytes: Vec<u8>) -> Result<Self, IndexError> {
        let value = json::parse_strict(&bytes, &INDEX_SHAPE)?;
        let raw: RawImageIndex =
            serde_json::from_value(value).map_err(|error| IndexError::Malformed(error.to_string()))?;

        if raw.schema_version != 2 {
            return Err(IndexError::SchemaVersion(raw.schema_version));
        }
        if !media_type::is_index(&raw.media_type) {
            return Err(IndexError::MediaType(raw.media_type));
        }

        let manifests = raw.manifests.into_iter().map(Descriptor::try_from).collect::<Result<_, _>>()?;
        Ok(Self {
            digest: Digest::of(&bytes),
            bytes,
            has_subject: raw.subject.is_some(),
            media_type: raw.media_type,
            manifests,
            annotations: raw.annotations,
        })
    }

    /// Creates an OCI index from manifests for different platforms.
    ///
    /// The output does not depend on the order of the arguments. Children are sorted by platform, annotations
    /// by key, and the JSON has no white space.
    ///
    /// # Errors
    /// If there are no children, two have the same platform or digest, or one has no platform.
    pub fn assemble(
        mut children: Vec<Descriptor>,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, IndexError> {
        if children.is_empty() {
            return Err(IndexError::Empty);
        }

        children.sort_by(|a, b| (&a.platform, a.digest).cmp(&(&b.platform, b.digest)));

        let mut platforms = BTreeSet::new();
        let mut digests = BTreeSet::new();
        for child in &children {
            let platform = child.platform.clone().ok_or(IndexError::NoPlatform(child.digest))?;
            if !digests.insert(child.digest) {
                return Err(IndexError::DuplicateDigest(child.digest));
            }
            if !platforms.insert(platform.clone()) {
                return Err(IndexError::DuplicatePlatform(platform));
            }
        }

        Self::from_manifests(media_type::INDEX, children, annotations)
    }

    /// Converts the index to a Docker manifest list (distribution, `manifest-v2-2.md`).
    ///
    /// # Errors
    /// If the index has annotations, because a manifest list cannot contain them.
    pub fn to_docker_manifest_list(&self) -> Result<Self, IndexError> {
        let child_annotations = self.manifests.iter().flat_map(|child| &child.annotations);
        if let Some((key, _)) = self.annotations.iter().chain(child_annotations).next() {
            return Err(IndexError::Annotated(key.clone()));
        }

        Self::from_manifests(media_type::DOCKER_INDEX, self.manifests.clone(), BTreeMap::new())
    }

    fn from_manifests(
        media_type: &str,
        manifests: Vec<Descriptor>,
        annotations: BTreeMap<String, String>,
    ) -> Result<Self, IndexError> {
        let raw = RawImageIndex {
            schema_version: 2,
            media_type: media_type.to_owned(),
            artifact_type: None,
            manifests: manifests.iter().map(RawDescriptor::from).collect(),
            subject: None,
            annotations: annotations.clone(),
        };

        let bytes = serde_json::to_vec(&raw).map_err(|error| IndexError::Malformed(error.to_string()))?;
        let index = Self {
            digest: Digest::of(&bytes),
            bytes,
            has_subject: false,
            media_type: raw.media_type,
            manifests,
            annotations,
        };
        index.check_with_second_reader()?;
        Ok(index)
    }

    /// Reads the bytes back with `oci-spec`. A fault that our writer and our reader share would otherwise be published
    /// under a tag that cannot change.
    fn check_with_second_reader(&self) -> Result<(), IndexError> {
        let read: spec::ImageIndex =
            serde_json::from_slice(&self.bytes).map_err(|error| IndexError::Malformed(error.to_string()))?;

        let is_same = read.media_type().as_ref().is_some_and(|kind| kind.as_ref() == self.media_type)
            && read
                .annotations()
                .iter()
                .flatten()
                .collect::<BTreeMap<_, _>>()
                .into_iter()
                .eq(&self.annotations)
            && read.manifests().len() == self.manifests.len()
            && read.manifests().iter().zip(&self.manifests).all(|(read, child)| is_same_child(read, child));
        if is_same {
            Ok(())
        } else {
            Err(IndexError::Malformed("another reader finds other content in it".to_owned()))
        }
    }

    /// Whether a registry would list the index as a referrer of another image.
    #[doc(hidden)]
    pub fn has_subject(&self) -> bool {
        self.has_subject
    }

    /// The original bytes.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The digest of the bytes.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The descriptor of this index, as in a `subject`.
    pub fn descriptor(&self) -> Descriptor {
        Descriptor::from_content(&self.media_type, &self.bytes)
    }
}

/// Whether `oci-spec` has read the fields by which a client selects and fetches a child.
fn is_same_child(read: &spec::Descriptor, child: &Descriptor) -> bool {
    let read_platform = read.platform().as_ref().map(|platform| {
        (platform.os().clone(), platform.architecture().clone(), platform.variant().as_deref())
    });
    let platform = child.platform.as_ref().map(|platform| {
        (spec::Os::from(platform.os()), spec::Arch::from(platform.architecture()), platform.variant())
    });

    read.media_type().as_ref() == child.media_type
        && read.digest().as_ref() == child.digest.to_string()
        && read.size() == child.size
        && read_platform == platform
}

#[cfg(test)]
mod tests {
    use super::*;

    fn child_descriptor(content: &str, platform: &str) -> Descriptor {
        Descriptor {
            platform: Some(platform.parse().unwrap()),
            ..Descriptor::from_content(media_type::MANIFEST, content.as_bytes())
        }
    }

    fn sample_annotations() -> BTreeMap<String, String> {
        [("b", "2"), ("a", "1"), ("c", "3")].map(|(k, v)| (k.to_owned(), v.to_owned())).into()
    }

    #[test]
    fn the_same_children_give_the_same_bytes_in_any_order() {
        let (a, b) = (child_descriptor("a", "linux/amd64"), child_descriptor("b", "linux/arm64"));
        let one = ImageIndex::assemble(vec![a.clone(), b.clone()], sample_annotations()).unwrap();
        let two = ImageIndex::assemble(vec![b, a], sample_annotations()).unwrap();
        assert_eq!(one.bytes(), two.bytes());
        assert_eq!(
            String::from_utf8(one.bytes().to_vec()).unwrap(),
            r#"{"schemaVersion":2,"mediaType":"application/vnd.oci.image.index.v1+json","manifests":[{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":"sha256:ca978112ca1bbdcafac231b39a23dc4da786eff8147c4e72b9807785afee48bb","size":1,"platform":{"architecture":"amd64","os":"linux"}},{"mediaType":"application/vnd.oci.image.manifest.v1+json","digest":"sha256:3e23e8160039594a33894f6564e1b1348bbd7a0088d42c4acb73eeaed59c009d","size":1,"platform":{"architecture":"arm64","os":"linux"}}],"annotations":{"a":"1","b":"2","c":"3"}}"#
        );
    }

    #[test]
    fn the_second_reader_notices_each_difference() {
        let platforms = ["linux/386", "linux/arm/v7", "linux/ppc64le", "linux/riscv64", "freebsd/amd64"];
        let children = platforms.map(|platform| child_descriptor(platform, platform));
        let index = ImageIndex::assemble(children.into(), sample_annotations()).unwrap();
        let text = String::from_utf8(index.bytes().to_vec()).unwrap();

        let digest = index.manifests[0].digest.to_string();
        for (old, new) in [
            ("image.index", "image.other"),
            ("image.manifest", "image.other"),
            (digest.as_str(), Digest::of(b"other").to_string().as_str()),
            ("\"size\":", "\"size\":1"),
            ("\"os\":\"linux", "\"os\":\"windows"),
            ("riscv64", "s390x"),
            ("v7", "v6"),
            ("\"1\"", "\"9\""),
            ("\"manifests\"", "\"images\""),
        ] {
            let changed = ImageIndex { bytes: text.replacen(old, new, 1).into_bytes(), ..index.clone() };
            assert!(matches!(changed.check_with_second_reader(), Err(IndexError::Malformed(_))), "{old}");
        }
    }

    #[test]
    fn an_assembled_index_can_be_parsed() {
        let index = ImageIndex::assemble(
            vec![child_descriptor("a", "linux/amd64"), child_descriptor("b", "linux/arm/v6")],
            sample_annotations(),
        )
        .unwrap();
        assert_eq!(ImageIndex::parse(index.bytes().to_vec()).unwrap(), index);
    }

    #[test]
    fn a_manifest_list_has_the_same_images_and_no_annotations() {
        let index =
            ImageIndex::assemble(vec![child_descriptor("a", "linux/amd64")], BTreeMap::new()).unwrap();
        let list = index.to_docker_manifest_list().unwrap();
        assert_eq!((list.media_type.as_str(), &list.manifests), (media_type::DOCKER_INDEX, &index.manifests));
        assert_eq!(ImageIndex::parse(list.bytes().to_vec()).unwrap(), list);
        let annotated =
            ImageIndex::assemble(vec![child_descriptor("a", "linux/amd64")], sample_annotations()).unwrap();
        assert_eq!(annotated.to_docker_manifest_list(), Err(IndexError::Annotated("a".to_owned())));
        let annotated =
            Descriptor { annotations: sample_annotations(), ..child_descriptor("a", "linux/amd64") };
        let annotated = ImageIndex::assemble(vec![annotated], BTreeMap::new()).unwrap();
        assert_eq!(annotated.to_docker_manifest_list(), Err(IndexError::Annotated("a".to_owned())));
    }

    #[test]
    fn duplicate_children_and_those_without_platform_are_refused() {
        let a = child_descriptor("a", "linux/arm64");
        let assemble = |children| ImageIndex::assemble(children, BTreeMap::new());
        assert_eq!(assemble(vec![]), Err(IndexError::Empty));
        assert_eq!(
            assemble(vec![a.clone(), child_descriptor("b", "linux/arm64/v8")]),
            Err(IndexError::DuplicatePlatform("linux/arm64".parse().unwrap()))
        );
        assert_eq!(
            assemble(vec![
                a.clone(),
                Descriptor { platform: Some("linux/amd64".parse().unwrap()), ..a.clone() }
            ]),
            Err(IndexError::DuplicateDigest(a.digest))
        );
        assert_eq!(assemble(vec![a.to_subject()]), Err(IndexError::NoPlatform(a.digest)));
    }

    #[test]
    fn malformed_indexes_are_refused() {
        let good = ImageIndex::assemble(vec![child_descriptor("a", "linux/amd64")], BTreeMap::new()).unwrap();
        let good = String::from_utf8(good.bytes().to_vec()).unwrap();
        assert!(ImageIndex::parse(good.clone().into_bytes()).is_ok());
        for (from, to) in [
            ("\"schemaVersion\":2", "\"schemaVersion\":1"),
            ("\"schemaVersion\":2,", ""),
            ("index.v1", "manifest.v1"),
            ("application/vnd.oci.image.index.v1+json", ""),
            ("\"size\":1", "\"size\":-1"),
            ("\"size\":1", "\"size\":1e0"),
            ("\"size\":1", "\"size\":9223372036854775808000"),
            ("\"size\":1", "\"size\":1,\"layers\":[]"),
            ("\"size\":1", "\"size\":1,\"Digest\":\"x\""),
            ("\"size\":1", "\"size\":1,\"data\":\"Yg==\""),
            ("\"size\":1", "\"size\":1,\"data\":\"!\""),
            ("sha256:", "sha512:"),
            ("\"manifests\":[", "\"layers\":[],\"manifests\":["),
        ] {
            let bad = good.replacen(from, to, 1);
            assert_ne!(bad, good, "{from} is not in the sample");
            assert!(ImageIndex::parse(bad.clone().into_bytes()).is_err(), "{bad}");
        }
        let unstated = good.replace("\"mediaType\":\"application/vnd.oci.image.index.v1+json\",", "");
        assert_ne!(unstated, good);
        let read = ImageIndex::parse(unstated.clone().into_bytes()).unwrap();
        assert_eq!((read.media_type.as_str(), read.bytes()), (media_type::INDEX, unstated.as_bytes()));
        let inlined = good.replace("\"size\":1", "\"size\":1,\"data\":\"YQ==\"");
        assert_eq!(ImageIndex::parse(inlined.into_bytes()).unwrap().manifests[0].data, Some(b"a".to_vec()));
    }
}
