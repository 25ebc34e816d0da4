//! The image that is judged: an index with the manifests and configurations of its children. If the rule has
//! `single = true`, it can also be one manifest.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use quorate_types::oci::annotation;
use quorate_types::oci::{
    Descriptor, Digest, ImageConfig, ImageIndex, Manifest, Platform, Repository, Tag, media_type,
};
use quorate_types::reason::Reason;

use super::refusal::Refusal;
use crate::policy::model::ImageRule;

/// How much of an unknown media type a refusal repeats.
const MAX_QUOTED_TYPE_CHARS: usize = 100;

/// The image that is judged. Content is added while it is fetched. Content that is missing when the decision
/// is made refuses the image.
#[derive(Debug, Clone)]
pub struct ImageUnderCheck {
    repository: Repository,
    media_type: String,
    bytes: Vec<u8>,
    digest: Digest,
    root: Result<ImageRoot, Refusal>,
    children: BTreeMap<Digest, FetchedChild>,
    /// Whether images that the registry does not have refuse nothing.
    ignores_deleted_children: bool,
    /// The digests that the tags of the image's versions name. `None` if the tags were not read.
    version_tags: Option<BTreeMap<Tag, BTreeSet<Digest>>>,
}

/// An index, or one image without an index.
#[derive(Debug, Clone)]
enum ImageRoot {
    Index(ImageIndex),
    /// The descriptor of the image itself.
    Single(Descriptor),
}

/// The content of one child of the index, as far as it was fetched.
#[derive(Debug, Clone, Default)]
struct FetchedChild {
    manifest: Option<Result<Manifest, Refusal>>,
    config: Option<Result<ImageConfig, Refusal>>,
}

/// A child whose descriptor, manifest and configuration agree with one another.
#[derive(Debug, Clone)]
pub(crate) struct PlatformImage {
    pub platform: Platform,
    pub digest: Digest,
    pub config_digest: Digest,
}

/// Explains the platform that BuildKit gives to its attestations.
pub(super) fn buildkit_attestation_note(platform: &Platform) -> &'static str {
    if is_buildkit_attestation(platform) {
        ": an attestation of BuildKit, which `quorate assemble` leaves out"
    } else {
        ""
    }
}

/// Whether this is the platform that BuildKit gives to its attestations.
pub(in crate::policy) fn is_buildkit_attestation(platform: &Platform) -> bool {
    platform.to_string() == "unknown/unknown"
}

fn refuse_with<T>(reason: Reason, detail: impl Into<String>) -> Result<T, Refusal> {
    Err(Refusal { reason, detail: detail.into() })
}

/// Parses an index, which must have the media type that the registry states.
fn parse_index(stated_type: &str, bytes: &[u8]) -> Result<ImageIndex, Refusal> {
    let index = ImageIndex::parse(bytes.to_vec())
        .map_err(|error| Refusal { reason: Reason::IndexMalformed, detail: error.to_string() })?;

    let index_type = &index.media_type;
    if index_type != stated_type {
        let detail = format!(
            "the registry states the media type `{stated_type}`, and the index states `{index_type}`"
        );
        return refuse_with(Reason::IndexMalformed, detail);
    }
    Ok(index)
}

impl ImageUnderCheck {
    /// Reads the manifest or index that the registry returned with the media type `stated_type`.
    pub fn from_manifest_bytes(repository: Repository, stated_type: &str, bytes: Vec<u8>) -> Self {
        let digest = Digest::of(&bytes);
        let root = if media_type::is_index(stated_type) {
            parse_index(stated_type, &bytes).map(ImageRoot::Index)
        } else if media_type::is_manifest(stated_type) {
            Ok(ImageRoot::Single(Descriptor::from_content(stated_type, &bytes)))
        } else {
            let printable_type: String =
                stated_type.chars().filter(|c| !c.is_control()).take(MAX_QUOTED_TYPE_CHARS).collect();
            refuse_with(Reason::NotAnIndex, format!("the image is of type `{printable_type}`"))
        };

        let media_type = stated_type.to_owned();
        Self {
            repository,
            media_type,
            bytes,
            digest,
            root,
            children: BTreeMap::new(),
            ignores_deleted_children: false,
            version_tags: None,
        }
    }

    /// The same, judged by the images that the registry still has. It tells which release a tag names; an approval of it
    /// must not move a tag.
    pub(crate) fn ignoring_deleted_children(&self) -> Self {
        Self { ignores_deleted_children: true, ..self.clone() }
    }

    /// Sets the digests that the tags of the image's versions name, at the source and the destination of a promotion.
    pub fn set_version_tags(&mut self, tags: BTreeMap<Tag, BTreeSet<Digest>>) {
        self.version_tags = Some(tags);
    }

    pub(super) fn add_version_tag(&mut self, tag: Tag, digest: Digest) {
        self.version_tags.get_or_insert_default().entry(tag).or_default().insert(digest);
    }

    pub(super) fn version_tags(&self) -> Option<&BTreeMap<Tag, BTreeSet<Digest>>> {
        self.version_tags.as_ref()
    }

    /// The time that `assemble --commit-time` wrote into the index, in seconds since 1970.
    pub fn commit_time(&self) -> Option<u64> {
        let Ok(ImageRoot::Index(index)) = &self.root else { return None };
        let time: Timestamp = index.annotations.get(annotation::CREATED)?.parse().ok()?;
        time.as_second().try_into().ok()
    }

    /// The repository of the image.
    pub fn repository(&self) -> &Repository {
        &self.repository
    }

    /// The digest of the manifest or index.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// The media type that the registry stated.
    pub fn media_type(&self) -> &str {
        &self.media_type
    }

    /// The manifest or index, byte for byte.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Whether it is a well-formed index.
    pub(super) fn is_index(&self) -> bool {
        matches!(self.root, Ok(ImageRoot::Index(_)))
    }

    /// Whether it is one image without an index.
    pub fn is_single(&self) -> bool {
        matches!(self.root, Ok(ImageRoot::Single(_)))
    }

    /// The descriptors of the manifests to fetch. An image without an index is its own only manifest.
    pub fn manifest_descriptors(&self) -> &[Descriptor] {
        match &self.root {
            Ok(ImageRoot::Index(index)) => &index.manifests,
            Ok(ImageRoot::Single(itself)) => std::slice::from_ref(itself),
            Err(_) => &[],
        }
    }

    /// The manifests that were added and are well-formed.
    pub fn parsed_manifests(&self) -> impl Iterator<Item = &Manifest> {
        self.children.values().filter_map(|child| child.manifest.as_ref()?.as_ref().ok())
    }

    /// Why the image must not be copied. A manifest with a `subject` becomes a referrer of another image, and can make the
    /// list of its votes too large to read.
    pub fn find_copy_refusal(&self) -> Option<Refusal> {
        let part = match &self.root {
            Ok(ImageRoot::Index(index)) if index.has_subject() => "the index".to_owned(),
            _ => format!(
                "the manifest {}",
                self.parsed_manifests().find(|manifest| manifest.subject.is_some())?.digest()
            ),
        };
        let detail = format!("{part} has a `subject`, so its copy would attach itself to another image");
        Some(Refusal { reason: Reason::CopyHasSubject, detail })
    }

    /// The configuration digest of each well-formed manifest, by manifest digest.
    pub fn config_digests(&self) -> BTreeMap<Digest, Digest> {
        let config_digest_of =
            |child: &FetchedChild| Some(child.manifest.as_ref()?.as_ref().ok()?.config.digest);
        self.children.iter().filter_map(|(digest, child)| Some((*digest, config_digest_of(child)?))).collect()
    }

    /// Adds the manifest of a child, or `None` if the registry does not have it. Returns the descriptor of
    /// the configuration to fetch next, if the manifest is well-formed.
    pub fn add_manifest(&mut self, child: &Descriptor, bytes: Option<Vec<u8>>) -> Option<Descriptor> {
        let manifest = match bytes {
            None => refuse_with(Reason::ChildAbsent, format!("there is no manifest {}", child.digest)),
            Some(bytes) if !child.matches_content(&bytes) => refuse_with(
                Reason::ChildMalformed,
                format!("the manifest {} has another size or digest than its descriptor", child.digest),
            ),
            Some(bytes) => Manifest::parse(bytes).map_err(|error| Refusal {
                reason: Reason::ChildMalformed,
                detail: format!("the manifest {}: {error}", child.digest),
            }),
        };

        let config = manifest.as_ref().ok().map(|manifest| manifest.config.clone());
        self.children.entry(child.digest).or_default().manifest = Some(manifest);
        config
    }

    /// Adds the configuration of the child `descriptor`, or `None` if the registry does not have it.
    pub fn add_config(&mut self, descriptor: &Descriptor, bytes: Option<&[u8]>) {
        let child = self.children.entry(descriptor.digest).or_default();
        let Some(Ok(manifest)) = &child.manifest else { return };

        let config = match bytes {
            None => refuse_with(
                Reason::ChildAbsent,
                format!("there is no configuration {}", manifest.config.digest),
            ),
            Some(bytes) if !manifest.config.matches_content(bytes) => refuse_with(
                Reason::ChildMalformed,
                format!("the configuration {} has another size or digest", manifest.config.digest),
            ),
            Some(bytes) => ImageConfig::parse(bytes).map_err(|error| Refusal {
                reason: Reason::ChildMalformed,
                detail: format!("the configuration of {}: {error}", descriptor.digest),
            }),
        };

        child.config = Some(config);
    }

    /// The consistent children by platform, and the reasons to refuse the image.
    pub(crate) fn check_platform_images(
        &self,
        rule: Option<&ImageRule>,
    ) -> (BTreeMap<Platform, PlatformImage>, Vec<Refusal>) {
        let mut images = BTreeMap::new();
        let mut refusals = Vec::new();
        let single_rule = rule.filter(|rule| rule.single && self.is_single());

        match &self.root {
            Err(refusal) => refusals.push(refusal.clone()),
            Ok(ImageRoot::Single(_)) if single_rule.is_none() => refusals.push(Refusal {
                reason: Reason::NotAnIndex,
                detail: if rule.is_some_and(|rule| rule.required.len() > 1) {
                    "it is the image of one platform, and the policy requires several"
                } else {
                    "it is one image without an index, and the policy does not have `single = true` for it"
                }
                .to_owned(),
            }),
            Ok(_) => {
                for descriptor in self.manifest_descriptors() {
                    match self.check_child(descriptor, single_rule) {
                        Err(refusal)
                            if self.ignores_deleted_children && refusal.reason == Reason::ChildAbsent => {}
                        Err(refusal) => refusals.push(refusal),
                        Ok(image) => {
                            if let Some(other) = images.insert(image.platform.clone(), image) {
                                let platform = &other.platform;
                                let note = buildkit_attestation_note(platform);
                                let why = format!("{platform} is in the index twice{note}");
                                refusals.push(Refusal { reason: Reason::PlatformTwice, detail: why });
                            }
                        }
                    }
                }
            }
        }

        (images, refusals)
    }

    /// `single_rule` is the rule for an image without an index, where no descriptor states the platform.
    fn check_child(
        &self,
        descriptor: &Descriptor,
        single_rule: Option<&ImageRule>,
    ) -> Result<PlatformImage, Refusal> {
        let digest = descriptor.digest;
        if !media_type::is_manifest(&descriptor.media_type) {
            return refuse_with(
                Reason::IndexNested,
                format!("{digest} is of type `{}`", descriptor.media_type),
            );
        }
        if descriptor.has_urls {
            return refuse_with(
                Reason::ChildMalformed,
                format!("{digest} has `urls`, so its content may come from another server"),
            );
        }

        let child = self.children.get(&digest);
        let is_artifact = |manifest: &Manifest| {
            manifest.artifact_type.is_some() || !media_type::is_config(&manifest.config.media_type)
        };
        let parsed_manifest = child.and_then(|child| child.manifest.as_ref()?.as_ref().ok());
        let lacks_platform = descriptor.platform.is_none() && single_rule.is_none();
        // An artifact is refused below, with its own reason.
        if lacks_platform && !parsed_manifest.is_some_and(is_artifact) {
            return refuse_with(Reason::ChildPlatform, format!("{digest} has no platform in the index"));
        }

        let absent = || Refusal { reason: Reason::ChildAbsent, detail: format!("{digest} was not found") };
        let fetched_manifest = child.and_then(|child| child.manifest.as_ref()).ok_or_else(absent)?;
        let manifest = fetched_manifest.as_ref().map_err(Clone::clone)?;
        if manifest.media_type != descriptor.media_type {
            let stated = &manifest.media_type;
            return refuse_with(
                Reason::ChildMalformed,
                format!("{digest} states the media type `{stated}`, unlike its descriptor"),
            );
        }
        if is_artifact(manifest) {
            let reason = if single_rule.is_some() { Reason::NotAnIndex } else { Reason::IndexNested };
            return refuse_with(reason, format!("{digest} is an artifact, not an image"));
        }
        if let Some(part) = manifest.layers.iter().chain([&manifest.config]).find(|part| part.has_urls) {
            return refuse_with(Reason::ChildMalformed, format!("{} in {digest} has `urls`", part.digest));
        }
        if manifest.config.size > ImageConfig::MAX_BYTES {
            let size = manifest.config.size;
            return refuse_with(
                Reason::ChildMalformed,
                format!("the configuration of {digest} has {size} bytes"),
            );
        }

        let fetched_config = child.and_then(|child| child.config.as_ref()).ok_or_else(absent)?;
        let config = fetched_config.as_ref().map_err(Clone::clone)?;
        let platform = match (&descriptor.platform, single_rule) {
            (Some(stated), _) => stated.clone(),
            (None, Some(rule)) => rule.platform_for_config(config).or_else(|[one, other]| {
                refuse_with(
                    Reason::ChildPlatform,
                    format!(
                        "the configuration of {digest} matches {one} and {other}: add a variant, or put the \
                         image into an index"
                    ),
                )
            })?,
            (None, None) => config.platform.clone(),
        };
        if !config.matches_platform(&platform) {
            let stated = &config.platform;
            return refuse_with(
                Reason::ChildPlatform,
                format!("the configuration of {digest} states {stated}, the index {platform}"),
            );
        }

        if config.diff_ids.len() != manifest.layers.len() {
            return refuse_with(
                Reason::ChildMalformed,
                format!(
                    "{digest} has {} layers and {} diff_ids",
                    manifest.layers.len(),
                    config.diff_ids.len()
                ),
            );
        }

        Ok(PlatformImage { platform, digest, config_digest: config.digest })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::policy::tests::vectors::{SamplePlatformImage, descriptor_json, index_bytes, platform_json};

    type JsonEdit<'a> = &'a dyn Fn(&mut Value);

    /// The reasons that refuse an index of one image, after changes to its manifest and its index entry.
    fn refusals_after_edits(
        edit_manifest: impl Fn(&mut Value),
        edit_entry: impl Fn(&mut Value),
    ) -> Vec<Reason> {
        let pushed = SamplePlatformImage::new("app", 1, "linux/amd64");
        let mut document: Value = serde_json::from_slice(&pushed.manifest).unwrap();
        edit_manifest(&mut document);
        let bytes = serde_json::to_vec(&document).unwrap();
        let mut index_entry = descriptor_json(media_type::MANIFEST, &bytes);
        index_entry["platform"] = platform_json("linux/amd64");
        edit_entry(&mut index_entry);
        refusal_reasons(media_type::INDEX, &[index_entry], &bytes, &pushed.config)
    }

    fn refusal_reasons(stated_type: &str, entries: &[Value], manifest: &[u8], config: &[u8]) -> Vec<Reason> {
        let bytes = index_bytes(entries);
        let mut candidate =
            ImageUnderCheck::from_manifest_bytes("ghcr.io/acme/app".parse().unwrap(), stated_type, bytes);
        if let [child] = candidate.manifest_descriptors().to_vec().as_slice()
            && candidate.add_manifest(child, Some(manifest.to_vec())).is_some()
        {
            candidate.add_config(child, Some(config));
        }
        candidate.check_platform_images(None).1.into_iter().map(|refusal| refusal.reason).collect()
    }

    #[test]
    fn an_inconsistent_child_is_refused() {
        let no_edit = |_: &mut Value| {};
        assert_eq!(refusals_after_edits(no_edit, no_edit), []);
        let docker = "application/vnd.docker.distribution.manifest.v2+json";
        let malformed: [(&str, JsonEdit<'_>, JsonEdit<'_>); 7] = [
            ("fewer layers than diff_ids", &|m| m["layers"] = json!([]), &no_edit),
            ("a layer with urls", &|m| m["layers"][0]["urls"] = json!(["https://a.example"]), &no_edit),
            ("a configuration with urls", &|m| m["config"]["urls"] = json!(["https://a.example"]), &no_edit),
            (
                "a configuration of 4 MiB and a byte",
                &|m| m["config"]["size"] = json!((4 << 20) + 1),
                &no_edit,
            ),
            ("a configuration of another size", &|m| m["config"]["size"] = json!(1), &no_edit),
            ("a manifest with urls", &no_edit, &|e| e["urls"] = json!(["https://a.example"])),
            ("a manifest of another type", &no_edit, &|e| e["mediaType"] = json!(docker)),
        ];
        for (what, manifest, entry) in malformed {
            assert_eq!(refusals_after_edits(manifest, entry), [Reason::ChildMalformed], "{what}");
        }
        assert_eq!(
            refusals_after_edits(no_edit, |e| e["size"] = json!(1)),
            [Reason::ChildMalformed],
            "another size"
        );
        let artifacts: [JsonEdit<'_>; 2] =
            [&|m| m["artifactType"] = json!("application/vnd.example"), &|m| {
                m["config"]["mediaType"] = json!("application/vnd.oci.empty.v1+json");
            }];
        for artifact in artifacts {
            assert_eq!(refusals_after_edits(artifact, no_edit), [Reason::IndexNested]);
        }
    }

    #[test]
    fn content_must_match_its_digest_and_media_type() {
        let (pushed, other) = (
            SamplePlatformImage::new("app", 1, "linux/amd64"),
            SamplePlatformImage::new("other", 1, "linux/amd64"),
        );
        let mut entry = descriptor_json(media_type::MANIFEST, &pushed.manifest);
        entry["platform"] = platform_json("linux/amd64");
        let entries = [entry];
        let reasons_for = |stated: &str, manifest: &[u8], config: &[u8]| {
            refusal_reasons(stated, &entries, manifest, config)
        };
        assert_eq!(reasons_for(media_type::INDEX, &pushed.manifest, &pushed.config), []);
        assert_eq!(reasons_for(media_type::INDEX, &other.manifest, &other.config), [Reason::ChildMalformed]);
        assert_eq!(reasons_for(media_type::INDEX, &pushed.manifest, &other.config), [Reason::ChildMalformed]);
        let list = "application/vnd.docker.distribution.manifest.list.v2+json";
        assert_eq!(reasons_for(list, &pushed.manifest, &pushed.config), [Reason::IndexMalformed]);
    }

    /// An index with this manifest for each of the platforms. No configuration was fetched.
    fn index_of(manifest: &[u8], platforms: &[&str]) -> ImageUnderCheck {
        let entry = |platform: &&str| {
            let mut entry = descriptor_json(media_type::MANIFEST, manifest);
            entry["platform"] = platform_json(platform);
            entry
        };
        let mut candidate =
            read(media_type::INDEX, &index_bytes(&platforms.iter().map(entry).collect::<Vec<_>>()));
        let child = candidate.manifest_descriptors()[0].clone();
        candidate.add_manifest(&child, Some(manifest.to_vec()));
        candidate
    }

    fn read(stated_type: &str, bytes: &[u8]) -> ImageUnderCheck {
        ImageUnderCheck::from_manifest_bytes("ghcr.io/acme/app".parse().unwrap(), stated_type, bytes.to_vec())
    }

    fn first_refusal(candidate: &ImageUnderCheck) -> Refusal {
        candidate.check_platform_images(None).1.remove(0)
    }

    /// A promotion writes these bytes, and copies these manifests.
    #[test]
    fn a_candidate_keeps_the_content_that_is_judged() {
        let pushed = SamplePlatformImage::new("app", 1, "linux/amd64");
        let single = read(media_type::MANIFEST, &pushed.manifest);
        assert_eq!((single.media_type(), single.bytes()), (media_type::MANIFEST, &pushed.manifest[..]));

        let index = index_of(&pushed.manifest, &["linux/amd64"]);
        assert_eq!(index.parsed_manifests().map(Manifest::digest).collect::<Vec<_>>(), [pushed.digest()]);
        assert_eq!(index.config_digests(), [(pushed.digest(), pushed.config_digest())].into());
        assert_eq!((single.is_single(), index.is_single()), (true, false));
    }

    #[test]
    fn a_configuration_above_the_limit_is_refused_by_its_stated_size() {
        let pushed = SamplePlatformImage::new("app", 1, "linux/amd64");
        let mut manifest: Value = serde_json::from_slice(&pushed.manifest).unwrap();
        for (excess, reason) in [(0, Reason::ChildAbsent), (1, Reason::ChildMalformed)] {
            manifest["config"]["size"] = json!(ImageConfig::MAX_BYTES + excess);
            let index = index_of(manifest.to_string().as_bytes(), &["linux/amd64"]);
            assert_eq!(first_refusal(&index).reason, reason);
        }
    }

    #[test]
    fn ignoring_deleted_children_does_not_hide_a_malformed_child() {
        let pushed = SamplePlatformImage::new("app", 1, "linux/amd64");
        for (config, reason, is_ignored) in
            [(None, Reason::ChildAbsent, true), (Some(&b"{}"[..]), Reason::ChildMalformed, false)]
        {
            let mut index = index_of(&pushed.manifest, &["linux/amd64"]);
            index.add_config(&index.manifest_descriptors()[0].clone(), config);
            assert_eq!(first_refusal(&index).reason, reason);

            let (_, refusals) = index.ignoring_deleted_children().check_platform_images(None);
            assert_eq!(refusals.is_empty(), is_ignored, "{reason}");
        }
    }

    #[test]
    fn an_unknown_media_type_is_quoted_without_control_characters() {
        let Refusal { reason, detail } = first_refusal(&read("text/\u{1b}html\n", b""));
        assert_eq!(reason, Reason::NotAnIndex);
        assert!(detail.contains("`text/html`"), "{detail:?}");
    }

    #[test]
    fn only_the_platform_of_buildkit_attestations_gets_a_note() {
        for (platform, has_note) in [("unknown/unknown", true), ("linux/amd64", false)] {
            let pushed = SamplePlatformImage::new("app", 1, platform);
            let mut index = index_of(&pushed.manifest, &[platform, platform]);
            index.add_config(&index.manifest_descriptors()[0].clone(), Some(&pushed.config));

            let Refusal { reason, detail } = first_refusal(&index);
            assert_eq!((reason, detail.contains("BuildKit")), (Reason::PlatformTwice, has_note), "{detail}");
        }
    }
}
