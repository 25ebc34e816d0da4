//! Attachments: SBOMs, provenance, signatures and other artifacts that belong to an image or index.
//!
//! `quorate` never verifies an attachment. This module decides which attachments are safe to copy.

use std::collections::BTreeMap;

use quorate_types::oci::{Descriptor, Digest, Manifest, Tag, media_type};
use quorate_types::reason::AttachmentCode;

/// The most attachments that one run copies.
pub const MAX_ATTACHMENTS: usize = 256;
/// The most bytes of all attachments that one run copies.
pub const MAX_ATTACHMENT_BYTES: u64 = 1024 << 20;
/// An image with this many referrers gets no more attachments. This is half the limit for reading votes.
pub const MAX_REFERRERS: usize = 100;
/// The most bytes that attachments may add to reading the votes of one release. The webhook reads at most four times
/// as much for one release.
const MAX_LISTED_BYTES: u64 = 512 << 10;
/// An upper bound for an entry in a list of referrers, without its annotations and its type.
const LIST_ENTRY_OVERHEAD_BYTES: u64 = 256;
/// The longest form of one byte in JSON, such as `\u003c`.
const MAX_JSON_ESCAPE_BYTES: u64 = 6;

/// The annotation in which Sigstore's tools store the predicate type of a bundle.
pub const PREDICATE_TYPE_ANNOTATION: &str = "dev.sigstore.bundle.predicateType";
/// The annotation in which BuildKit stores the predicate type of a layer.
const LAYER_PREDICATE_TYPE_ANNOTATION: &str = "in-toto.io/predicate-type";
/// The annotation of an index entry with which BuildKit marks its attestations.
pub(super) const BUILDKIT_REFERENCE_TYPE: &str = "vnd.docker.reference.type";
/// The annotation of an index entry with which BuildKit names the image of an attestation.
const BUILDKIT_REFERENCE_DIGEST: &str = "vnd.docker.reference.digest";
/// The artifact type that BuildKit gives an attestation if it stores it as a referrer.
pub const BUILDKIT_ATTESTATION_TYPE: &str = "application/vnd.docker.attestation.manifest.v1+json";
/// The endings of the tags in which cosign stores signatures, attestations and SBOMs.
const COSIGN_TAG_SUFFIXES: [&str; 3] = ["sig", "att", "sbom"];

/// An artifact that belongs to `subject`, and to no other manifest. It is not an image.
#[derive(Debug, Clone)]
pub struct Attachment {
    subject: Digest,
    tag: Option<Tag>,
    index_entry: Option<Digest>,
    manifest: Manifest,
}

/// Why an attachment is not copied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AttachmentError {
    /// A request failed.
    #[error("{0}")]
    RequestFailed(String),
    /// The source lists the attachment, but does not have it.
    #[error("the source lists it, but does not have it")]
    MissingAtSource,
    /// The manifest fails strict parsing.
    #[error("{0}")]
    Malformed(String),
    /// The `subject` of the manifest is not the image at which the manifest was found.
    #[error("it is not attached to this image")]
    OtherSubject,
    /// A container runtime could run the manifest.
    #[error("it is an image, and has no votes")]
    RunnableImage,
    /// A layer is on another server.
    #[error("a layer has `urls`")]
    ExternalLayer,
    /// The attachment would be read as a vote.
    #[error("it would be read as a vote, and no builder of the policy signed it")]
    MayBeVote,
    /// The run has reached [`MAX_ATTACHMENTS`].
    #[error("one run copies at most {MAX_ATTACHMENTS} attachments")]
    TooMany,
    /// The run has reached [`MAX_ATTACHMENT_BYTES`].
    #[error("one run copies at most {} MiB of attachments", MAX_ATTACHMENT_BYTES >> 20)]
    TooLarge,
    /// The referrers at the target could become too many or too large to read.
    #[error("the referrers at the target would leave too little room for votes and records")]
    NoRoomForReferrer,
    /// The tag of the attachment exists at the target.
    #[error("the tag names {0} at the target, and is not replaced")]
    TagTaken(Digest),
}

impl AttachmentError {
    /// The stable code in JSON reports.
    pub fn code(&self) -> &'static str {
        let reason = match self {
            Self::RequestFailed(_) => AttachmentCode::Failed,
            Self::MissingAtSource
            | Self::Malformed(_)
            | Self::OtherSubject
            | Self::RunnableImage
            | Self::ExternalLayer => AttachmentCode::Invalid,
            Self::MayBeVote => AttachmentCode::UnverifiedVote,
            Self::TooMany | Self::TooLarge | Self::NoRoomForReferrer => AttachmentCode::Limit,
            Self::TagTaken(_) => AttachmentCode::TagTaken,
        };
        reason.code()
    }
}

impl Attachment {
    /// Parses a manifest that is listed as a referrer of `subject`.
    ///
    /// # Errors
    /// If the manifest is malformed, is an image, or has another subject.
    pub fn parse_referrer(subject: Digest, bytes: Vec<u8>) -> Result<Self, AttachmentError> {
        Self::new(subject, None, parse_manifest(bytes)?)
    }

    /// Parses the manifest under one of cosign's tags for `subject`.
    ///
    /// # Errors
    /// If the manifest is malformed or an image, or if a registry would list it as a referrer.
    pub fn parse_tagged(subject: Digest, tag: Tag, bytes: Vec<u8>) -> Result<Self, AttachmentError> {
        Self::new(subject, Some(tag), parse_manifest(bytes)?)
    }

    /// Parses an artifact that an index lists next to `images`. `None` if it belongs to none of the images.
    ///
    /// An attestation of BuildKit without a `subject` becomes a referrer with the same layers. The same attestation
    /// always gives the same referrer.
    ///
    /// # Errors
    /// If the manifest is malformed, or is an image.
    pub fn parse_index_entry(
        entry: &Descriptor,
        bytes: Vec<u8>,
        images: &[Descriptor],
    ) -> Result<Option<Self>, AttachmentError> {
        let manifest = parse_manifest(bytes)?;
        let subject = manifest.subject.as_ref().map(|subject| subject.digest).or(find_attested_image(entry));
        let Some(image) = images.iter().find(|image| Some(image.digest) == subject) else { return Ok(None) };

        let referrer = match manifest.subject {
            Some(_) => manifest,
            None => Manifest::new_referrer_with_layers(
                BUILDKIT_ATTESTATION_TYPE,
                manifest.layers,
                image,
                BTreeMap::new(),
            )
            .map_err(|error| AttachmentError::Malformed(error.to_string()))?,
        };

        Ok(Some(Self { index_entry: Some(entry.digest), ..Self::new(image.digest, None, referrer)? }))
    }

    fn new(subject: Digest, tag: Option<Tag>, manifest: Manifest) -> Result<Self, AttachmentError> {
        let has_file_system = manifest.layers.iter().any(|layer| !is_document(&layer.media_type));
        if has_file_system && media_type::is_config(&manifest.config.media_type) {
            return Err(AttachmentError::RunnableImage);
        }

        let expected_subject = if tag.is_some() { None } else { Some(subject) };
        if manifest.subject.as_ref().map(|stated| stated.digest) != expected_subject {
            return Err(AttachmentError::OtherSubject);
        }

        if manifest.layers.iter().any(|layer| layer.has_urls) {
            return Err(AttachmentError::ExternalLayer);
        }

        Ok(Self { subject, tag, index_entry: None, manifest })
    }

    /// The manifest or index that this attachment belongs to.
    pub fn subject(&self) -> Digest {
        self.subject
    }

    /// The tag under which cosign finds this attachment. A referrer has none.
    pub fn tag(&self) -> Option<&Tag> {
        self.tag.as_ref()
    }

    /// The entry of an index from which this attachment was taken.
    pub fn index_entry(&self) -> Option<Digest> {
        self.index_entry
    }

    /// The manifest of the attachment.
    pub fn manifest(&self) -> &Manifest {
        &self.manifest
    }

    /// The configuration and the layers.
    pub fn blobs(&self) -> impl Iterator<Item = &Descriptor> {
        self.manifest.layers.iter().chain([&self.manifest.config])
    }

    /// The bytes of all blobs.
    pub fn size(&self) -> u64 {
        self.blobs().map(|blob| blob.size).fold(0, u64::saturating_add)
    }

    /// Whether a reader of bundles with one of `predicate_types` would download this attachment. An empty list stands
    /// for all types.
    pub fn is_read_as_bundle(&self, predicate_types: &[&str]) -> bool {
        self.tag.is_none()
            && to_referrer_descriptor(&self.manifest).artifact_type.as_deref() == Some(media_type::BUNDLE)
            && may_have_predicate_type(&self.manifest.annotations, predicate_types)
    }

    /// The predicate types of the statements in this attachment, as far as its annotations state them.
    pub fn predicate_types(&self) -> Vec<String> {
        let layer_types = self
            .manifest
            .layers
            .iter()
            .filter_map(|layer| layer.annotations.get(LAYER_PREDICATE_TYPE_ANNOTATION));

        self.manifest
            .annotations
            .get(PREDICATE_TYPE_ANNOTATION)
            .into_iter()
            .chain(layer_types)
            .cloned()
            .collect()
    }
}

/// Whether a layer has the type of a signature, a statement or an SBOM. cosign and BuildKit give these the configuration of
/// an image, and a client may unpack a layer of any other type.
fn is_document(layer_type: &str) -> bool {
    !layer_type.contains(".tar")
        && (layer_type.starts_with("text/") || layer_type.ends_with("json") || layer_type.ends_with("xml"))
}

fn parse_manifest(bytes: Vec<u8>) -> Result<Manifest, AttachmentError> {
    Manifest::parse(bytes).map_err(|error| AttachmentError::Malformed(error.to_string()))
}

/// The room for attachments among the referrers of one manifest. A reader of votes downloads the list of referrers,
/// and on some registries each listed manifest.
#[derive(Debug)]
pub struct ReferrerBudget {
    remaining_entries: usize,
    remaining_bytes: u64,
}

impl ReferrerBudget {
    /// The room that the `listed` referrers leave, in a release with this number of images. Referrers that `quorate`
    /// wrote itself (`is_own`) count as entries, but their size does not count.
    pub fn new(listed: &[Descriptor], image_count: usize, is_own: impl Fn(&Descriptor) -> bool) -> Self {
        let used_bytes = listed
            .iter()
            .filter(|entry| !is_own(entry))
            .map(estimate_read_bytes)
            .fold(0, u64::saturating_add);

        Self {
            remaining_entries: MAX_REFERRERS.saturating_sub(listed.len()),
            remaining_bytes: (MAX_LISTED_BYTES / image_count.max(1) as u64).saturating_sub(used_bytes),
        }
    }

    /// Takes the room for one more referrer.
    ///
    /// # Errors
    /// If too little room is left. A smaller referrer may still fit.
    pub fn reserve(&mut self, referrer: &Manifest) -> Result<(), AttachmentError> {
        let bytes = self.remaining_bytes.checked_sub(estimate_read_bytes(&to_referrer_descriptor(referrer)));
        let entries = self.remaining_entries.checked_sub(1);
        let (Some(entries), Some(bytes)) = (entries, bytes) else {
            return Err(AttachmentError::NoRoomForReferrer);
        };

        self.remaining_entries = entries;
        self.remaining_bytes = bytes;
        Ok(())
    }
}

/// An upper bound for the bytes of a referrer's list entry and manifest.
fn estimate_read_bytes(entry: &Descriptor) -> u64 {
    let annotations = entry.annotations.iter().flat_map(|(key, value)| [key, value]);
    // One more byte for each text covers its quotes and its separator.
    let text_bytes: usize =
        annotations.chain(&entry.artifact_type).map(|text_bytes| text_bytes.len() + 1).sum();
    entry.size.saturating_add(LIST_ENTRY_OVERHEAD_BYTES + MAX_JSON_ESCAPE_BYTES * text_bytes as u64)
}

/// The entry of a manifest in a list of referrers (distribution-spec, "Listing Referrers").
pub fn to_referrer_descriptor(manifest: &Manifest) -> Descriptor {
    let stated = manifest.artifact_type.as_ref().filter(|stated| !stated.is_empty());
    Descriptor {
        artifact_type: Some(stated.unwrap_or(&manifest.config.media_type).clone()),
        annotations: manifest.annotations.clone(),
        ..manifest.descriptor()
    }
}

/// Whether the annotations of a bundle allow one of these predicate types. An empty list allows all types.
pub fn may_have_predicate_type(annotations: &BTreeMap<String, String>, predicate_types: &[&str]) -> bool {
    let stated = annotations.get(PREDICATE_TYPE_ANNOTATION);
    predicate_types.is_empty() || stated.is_none_or(|stated| predicate_types.contains(&stated.as_str()))
}

/// The image that an index entry is about, if the entry is an attestation of BuildKit.
pub fn find_attested_image(entry: &Descriptor) -> Option<Digest> {
    if entry.annotations.get(BUILDKIT_REFERENCE_TYPE)? != "attestation-manifest" {
        return None;
    }
    entry.annotations.get(BUILDKIT_REFERENCE_DIGEST)?.parse().ok()
}

/// The tags in which cosign stores attachments of `subject` without the referrers API.
pub fn list_cosign_tags(subject: Digest) -> impl Iterator<Item = Tag> {
    COSIGN_TAG_SUFFIXES
        .into_iter()
        .filter_map(move |ending| format!("sha256-{}.{ending}", subject.to_hex()).parse().ok())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const IN_TOTO_MEDIA_TYPE: &str = "application/vnd.in-toto+json";

    fn image_descriptor(name: &str) -> Descriptor {
        Descriptor::from_content(media_type::MANIFEST, name.as_bytes())
    }

    fn referrer_manifest(artifact_type: &str, annotations: &[(&str, &str)]) -> Manifest {
        let annotations = annotations.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
        Manifest::new_referrer(
            artifact_type,
            Descriptor::from_content(artifact_type, b"content"),
            &image_descriptor("app"),
            annotations.collect(),
        )
        .unwrap()
    }

    /// A manifest with the configuration of an image, as BuildKit and cosign write it.
    fn manifest_with_image_config(layer_type: &str) -> Vec<u8> {
        let layers = vec![Descriptor::from_content(layer_type, b"content")];
        Manifest::new_image(Descriptor::from_content(media_type::CONFIG, b"{}"), layers)
            .unwrap()
            .bytes()
            .to_vec()
    }

    #[test]
    fn an_attachment_belongs_to_one_subject_and_is_no_image() {
        let (app, other) = (image_descriptor("app").digest, image_descriptor("other").digest);
        let sbom = || referrer_manifest("application/spdx+json", &[]).bytes().to_vec();
        let tag = || list_cosign_tags(app).next().unwrap();
        assert_eq!(Attachment::parse_referrer(app, sbom()).unwrap().size(), 9);
        assert_eq!(Attachment::parse_referrer(other, sbom()).unwrap_err(), AttachmentError::OtherSubject);
        assert_eq!(
            Attachment::parse_referrer(app, manifest_with_image_config(IN_TOTO_MEDIA_TYPE)).unwrap_err(),
            AttachmentError::OtherSubject
        );
        assert_eq!(
            Attachment::parse_tagged(app, tag(), manifest_with_image_config(IN_TOTO_MEDIA_TYPE))
                .unwrap()
                .tag(),
            Some(&tag())
        );
        assert_eq!(Attachment::parse_tagged(app, tag(), sbom()).unwrap_err(), AttachmentError::OtherSubject);
        let parse_layer =
            |layer_type| Attachment::parse_tagged(app, tag(), manifest_with_image_config(layer_type));
        for layer_type in [
            media_type::LAYER_GZIP,
            "application/octet-stream",
            "application/vnd.oci.image.layer.v1.tar+json",
        ] {
            assert_eq!(parse_layer(layer_type).unwrap_err(), AttachmentError::RunnableImage, "{layer_type}");
        }
        for layer_type in
            ["text/spdx", "application/vnd.cyclonedx+xml", "application/vnd.dsse.envelope.v1+json"]
        {
            assert!(parse_layer(layer_type).is_ok(), "{layer_type}");
        }
        let external = String::from_utf8(sbom())
            .unwrap()
            .replace("\"size\":7", "\"size\":7,\"urls\":[\"https://a.example\"]");
        assert_eq!(
            Attachment::parse_referrer(app, external.into_bytes()).unwrap_err(),
            AttachmentError::ExternalLayer
        );
    }

    #[test]
    fn an_attestation_of_buildkit_becomes_a_referrer_of_its_image() {
        let entry = |kind: &str, image_name: &str| Descriptor {
            annotations: [
                (BUILDKIT_REFERENCE_TYPE, kind),
                (BUILDKIT_REFERENCE_DIGEST, &image_descriptor(image_name).digest.to_string()),
            ]
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into(),
            ..image_descriptor("attestation")
        };
        let images = [image_descriptor("first"), image_descriptor("app")];
        let parse = |entry: Descriptor, bytes| Attachment::parse_index_entry(&entry, bytes, &images).unwrap();
        let kept =
            parse(entry("attestation-manifest", "app"), manifest_with_image_config(IN_TOTO_MEDIA_TYPE))
                .unwrap();
        assert_eq!(kept.manifest().subject, Some(image_descriptor("app")));
        assert_eq!(kept.manifest().layers, [Descriptor::from_content(IN_TOTO_MEDIA_TYPE, b"content")]);
        assert!(
            parse(entry("attestation-manifest", "absent"), manifest_with_image_config(IN_TOTO_MEDIA_TYPE))
                .is_none()
        );
        assert!(parse(entry("other", "app"), manifest_with_image_config(IN_TOTO_MEDIA_TYPE)).is_none());
        // A referrer keeps its bytes, so that its signatures stay valid.
        let stored = referrer_manifest(BUILDKIT_ATTESTATION_TYPE, &[("a", "b")]);
        assert_eq!(
            parse(entry("attestation-manifest", "app"), stored.bytes().to_vec()).unwrap().manifest(),
            &stored
        );
    }

    #[test]
    fn a_bundle_without_a_predicate_type_may_have_any() {
        let is_read = |kind, annotations: &[(&str, &str)]| {
            let bytes = referrer_manifest(kind, annotations).bytes().to_vec();
            Attachment::parse_referrer(image_descriptor("app").digest, bytes)
                .unwrap()
                .is_read_as_bundle(&["vote"])
        };
        assert!(
            is_read(media_type::BUNDLE, &[])
                && is_read(media_type::BUNDLE, &[(PREDICATE_TYPE_ANNOTATION, "vote")])
        );
        assert!(!is_read(media_type::BUNDLE, &[(PREDICATE_TYPE_ANNOTATION, "sbom")]) && !is_read("a/b", &[]));
    }

    proptest! {
        #[test]
        fn repeated_runs_never_exceed_the_room(
            runs in prop::collection::vec(prop::collection::vec(prop_oneof![0..10_usize, 0..30_000_usize], 0..60), 1..5),
            images in 1..9_usize,
        ) {
            let mut listed: Vec<Descriptor> = Vec::new();
            for lengths in runs {
                let mut room = ReferrerBudget::new(&listed, images, |_| false);
                let referrers = lengths.into_iter().map(|length| referrer_manifest("a/b", &[("note", &"<".repeat(length))]));
                listed.extend(referrers.filter(|new| room.reserve(new).is_ok()).map(|new| to_referrer_descriptor(&new)));
            }
            // Go writes `<` with six bytes.
            let read: u64 = listed.iter().map(|entry| entry.size + 6 * entry.annotations["note"].len() as u64).sum();
            prop_assert!(listed.len() <= MAX_REFERRERS && read * images as u64 <= MAX_LISTED_BYTES);
        }
    }
}
