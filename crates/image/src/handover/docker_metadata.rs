//! `DOCKER_METADATA_OUTPUT_JSON`, the output of `docker/metadata-action`.

use quorate_types::oci::json::JsonShape;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::reference::add_default_registry;
use quorate_types::oci::{Reference, Repository, Tag, TagOrDigest, json};
use serde::Deserialize;

use super::HandoverFileError;
use crate::Annotations;
use crate::annotations::AnnotationError;

/// This annotation has the time of the action's run. It is dropped to keep the index reproducible.
const CREATED_ANNOTATION_PREFIX: &str = "org.opencontainers.image.created=";

const DOCKER_METADATA_SHAPE: JsonShape =
    JsonShape::Open(&[("tags", JsonShape::Any), ("labels", JsonShape::Any), ("annotations", JsonShape::Any)]);

/// Tags and annotations for an index.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct DockerMetadata {
    /// The tags in the requested repository.
    pub tags: Vec<Tag>,
    /// Annotations of the index and its descriptors.
    pub annotations: Annotations,
    /// Messages for the user about ignored tags and annotations.
    pub notes: Vec<String>,
}

#[derive(Deserialize)]
#[serde(expecting = "the JSON output of docker/metadata-action")]
struct RawDockerMetadata {
    #[serde(default)]
    tags: Vec<String>,
    /// Each as `LEVEL:KEY=VALUE`.
    #[serde(default)]
    annotations: Vec<String>,
}

impl DockerMetadata {
    /// Parses the tags and annotations for `repository`. These parts are ignored, each with a note:
    /// - tags of other repositories
    /// - annotations of manifests, which are already pushed
    /// - the creation time
    ///
    /// # Errors
    /// When the output is malformed, or has no tag in `repository`.
    pub fn parse(bytes: &[u8], repository: &Repository) -> Result<Self, HandoverFileError> {
        let value = json::parse_strict(bytes, &DOCKER_METADATA_SHAPE).map_err(HandoverFileError::new)?;
        let output: RawDockerMetadata =
            serde_path_to_error::deserialize(value).map_err(HandoverFileError::new)?;

        let mut metadata = Self::default();
        let mut foreign_tags = 0;
        let mut manifest_annotations = 0;
        let mut created_annotations = 0;
        for name in &output.tags {
            match parse_docker_reference(name).map_err(HandoverFileError::new)? {
                Reference { repository: named, target: TagOrDigest::Tag(tag) } if named == *repository => {
                    if !metadata.tags.contains(&tag) {
                        metadata.tags.push(tag);
                    }
                }
                _ => foreign_tags += 1,
            }
        }
        if metadata.tags.is_empty() {
            return Err(HandoverFileError::new(format!("it has no tag in `{repository}`")));
        }

        for annotation in &output.annotations {
            if annotation.split_once(':').is_some_and(|(_, pair)| pair.starts_with(CREATED_ANNOTATION_PREFIX))
            {
                created_annotations += 1;
                continue;
            }
            match metadata.annotations.add(annotation) {
                Ok(()) => {}
                Err(AnnotationError::OutOfReach(_)) => manifest_annotations += 1,
                Err(error) => return Err(HandoverFileError::new(error)),
            }
        }

        if foreign_tags > 0 {
            metadata.notes.push(format!(
                "tags of other repositories than `{repository}` are left out ({foreign_tags}); `quorate promote --to` copies a \
                 release there"
            ));
        }
        if manifest_annotations > 0 {
            metadata.notes.push(format!(
                "annotations of manifests, which are pushed already, are left out ({manifest_annotations}); \
                 DOCKER_METADATA_ANNOTATIONS_LEVELS=index makes docker/metadata-action write them for the \
                 index"
            ));
        }
        if created_annotations > 0 {
            metadata.notes.push(
                "`org.opencontainers.image.created` of docker/metadata-action is the time of its run, and \
                 is left out; `--commit-time` sets it"
                    .to_owned(),
            );
        }

        Ok(metadata)
    }
}

/// Parses an image name. A name without a host belongs to Docker Hub.
fn parse_docker_reference(name: &str) -> Result<Reference, ReferenceError> {
    add_default_registry(name).parse()
}

#[cfg(test)]
mod tests {
    use super::*;

    const ACTION_OUTPUT: &str = r#"{"tags":["r.example/acme/app:sha-1","acme/app:sha-1","r.example/acme/app:sha-1"],"tag-names":["sha-1"],"labels":{"org.opencontainers.image.created":"2026-01-01T00:00:00.000Z"},"annotations":["index:org.opencontainers.image.created=2026-01-01T00:00:00.000Z","index:org.opencontainers.image.title=app","manifest:org.opencontainers.image.title=app"]}"#;

    fn parse_metadata(text: &str, repository: &str) -> Result<DockerMetadata, HandoverFileError> {
        DockerMetadata::parse(text.as_bytes(), &repository.parse().unwrap())
    }

    #[test]
    fn tags_and_annotations_of_one_repository() {
        for repository in ["r.example/acme/app", "docker.io/acme/app"] {
            let metadata = parse_metadata(ACTION_OUTPUT, repository).unwrap();
            assert_eq!(metadata.tags, ["sha-1".parse().unwrap()]);
            let keys: Vec<&String> = metadata.annotations.index().keys().collect();
            assert_eq!(keys, ["org.opencontainers.image.title"]);
            assert_eq!(metadata.notes.len(), 3, "{:?}", metadata.notes);
        }
        assert!(
            parse_metadata(ACTION_OUTPUT, "r.example/acme/other")
                .unwrap_err()
                .to_string()
                .contains("no tag in")
        );
    }

    #[test]
    fn malformed_output_is_refused() {
        for bad in [
            "",
            "{}",
            r#"{"tags":"r.example/acme/app:1"}"#,
            r#"{"Tags":["r.example/acme/app:1"]}"#,
            r#"{"tags":["r.example/acme/app:a b"]}"#,
            r#"{"tags":["r.example/acme/app"]}"#,
            r#"{"tags":["r.example/acme/app:1"],"annotations":["title"]}"#,
            r#"{"tags":["r.example/acme/app:1"],"annotations":["other:a=b"]}"#,
        ] {
            assert!(parse_metadata(bad, "r.example/acme/app").is_err(), "{bad}");
        }
        assert!(parse_metadata(r#"{"tags":["r.example/acme/app:1"]}"#, "r.example/acme/app").is_ok());
    }
}
