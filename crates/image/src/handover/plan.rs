//! A plan: a file that lists the images of a release.

use std::collections::BTreeMap;

use quorate_types::fields;
use quorate_types::oci::json::JsonShape;
use quorate_types::oci::{Digest, NixSystem, Repository, Tag, json};
use serde::Deserialize;

use super::{HandoverFileError, ImageSource, StatedImageProperties};
use crate::ImageLocation;

const PLAN_SHAPE: JsonShape = JsonShape::Closed(&[
    ("version", JsonShape::Any),
    ("repository", JsonShape::Any),
    (
        "images",
        JsonShape::List(&JsonShape::Closed(&[
            ("system", JsonShape::Any),
            ("suffix", JsonShape::Any),
            ("tag", JsonShape::Any),
            ("digest", JsonShape::Any),
        ])),
    ),
    ("annotations", JsonShape::Any),
]);

/// The images of a release and the annotations of its index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AssemblyPlan {
    /// The images, each with the platform it must have.
    pub sources: Vec<ImageSource>,
    /// Annotations of the index.
    pub annotations: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `version`, `repository` and `images`")]
struct RawAssemblyPlan {
    #[serde(deserialize_with = "fields::parse_positive")]
    version: u64,
    repository: String,
    images: Vec<RawPlannedImage>,
    #[serde(default)]
    annotations: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(expecting = "an object with `system`, and `suffix`, `tag` or `digest`")]
struct RawPlannedImage {
    system: String,
    suffix: Option<String>,
    tag: Option<String>,
    digest: Option<Digest>,
}

impl RawPlannedImage {
    fn to_image_source(
        &self,
        repository: &Repository,
        target_tag: Option<&Tag>,
    ) -> Result<ImageSource, HandoverFileError> {
        let system: NixSystem = self.system.parse().map_err(HandoverFileError::new)?;
        let stated =
            StatedImageProperties { platform: Some(system.platform()), ..StatedImageProperties::default() };

        let parse_tag = |tag: &str| tag.parse::<Tag>().map_err(HandoverFileError::new);
        let reference = match (&self.suffix, &self.tag, self.digest) {
            (Some(suffix), None, None) => {
                let tag = target_tag.ok_or_else(|| {
                    HandoverFileError::new(format!("the suffix `{suffix}` needs a TARGET with a tag"))
                })?;
                repository.at_tag(parse_tag(&format!("{tag}-{suffix}"))?)
            }
            (None, Some(tag), None) => repository.at_tag(parse_tag(tag)?),
            (None, None, Some(digest)) => repository.at_digest(digest),
            _ => {
                return Err(HandoverFileError::new(format!(
                    "the image for {} needs one of `suffix`, `tag` and `digest`",
                    self.system
                )));
            }
        };

        Ok(ImageSource { place: ImageLocation::Registry(reference), stated })
    }
}

impl AssemblyPlan {
    /// Parses a plan for an index in `repository`. An image with a `suffix` has the tag `<tag>-<suffix>`.
    ///
    /// # Errors
    /// When the plan is malformed, is for another repository, or an image is not named in exactly
    /// one way.
    pub fn parse(
        bytes: &[u8],
        repository: &Repository,
        tag: Option<&Tag>,
    ) -> Result<Self, HandoverFileError> {
        let value = json::parse_strict(bytes, &PLAN_SHAPE).map_err(HandoverFileError::new)?;
        let file: RawAssemblyPlan =
            serde_path_to_error::deserialize(value).map_err(HandoverFileError::new)?;
        if file.version != 1 {
            return Err(HandoverFileError::new(format!(
                "version {} is not supported; use version 1",
                file.version
            )));
        }

        let planned_repository: Repository = file.repository.parse().map_err(HandoverFileError::new)?;
        if planned_repository != *repository {
            return Err(HandoverFileError::new(format!(
                "it is for `{planned_repository}`, not for `{repository}`"
            )));
        }

        let sources = file
            .images
            .iter()
            .map(|image| image.to_image_source(repository, tag))
            .collect::<Result<Vec<_>, HandoverFileError>>()?;
        if sources.is_empty() {
            return Err(HandoverFileError::new("it has no images"));
        }

        Ok(Self { sources, annotations: file.annotations })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PLAN: &str = r#"{"version":1,"repository":"r.example/app","images":[{"system":"x86_64-linux","suffix":"amd64"},{"system":"aarch64-linux","tag":"arm"}],"annotations":{"a":"b"}}"#;

    fn parse_plan(text: &str, tag: Option<&str>) -> Result<AssemblyPlan, HandoverFileError> {
        let tag = tag.map(|tag| tag.parse::<Tag>().unwrap());
        AssemblyPlan::parse(text.as_bytes(), &"r.example/app".parse().unwrap(), tag.as_ref())
    }

    #[test]
    fn a_value_of_the_wrong_type_is_named() {
        let error = parse_plan(&PLAN.replace(r#""arm""#, "64"), None).unwrap_err().to_string();
        assert!(error.starts_with("images[1].tag: "), "{error}");
    }

    #[test]
    fn a_plan_names_images_and_their_systems() {
        let plan = parse_plan(PLAN, Some("git-1")).unwrap();
        let shown: Vec<String> = plan
            .sources
            .iter()
            .map(|s| format!("{} {}", s.place, s.stated.platform.as_ref().unwrap()))
            .collect();
        assert_eq!(shown, ["r.example/app:git-1-amd64 linux/amd64", "r.example/app:arm linux/arm64"]);
        assert_eq!(plan.annotations.len(), 1);
    }

    #[test]
    fn an_incomplete_or_ambiguous_plan_is_refused() {
        assert!(parse_plan(PLAN, None).unwrap_err().to_string().contains("TARGET with a tag"));
        for (from, to) in [
            ("\"version\":1", "\"version\":2"),
            ("\"version\":1,", ""),
            ("r.example/app", "r.example/other"),
            ("x86_64-linux", "x86_64-darwin"),
            ("\"suffix\":\"amd64\"", "\"suffix\":\"a b\""),
            ("\"suffix\":\"amd64\"", "\"suffix\":\"amd64\",\"tag\":\"x\""),
            (",\"tag\":\"arm\"", ""),
            ("\"tag\":\"arm\"", "\"tag\":\"-arm\""),
            ("\"tag\":\"arm\"", "\"digest\":\"sha256:aa\""),
            ("\"images\"", "\"Images\""),
            ("\"annotations\":{\"a\":\"b\"}", "\"annotations\":{\"a\":1}"),
            ("\"annotations\"", "\"extra\""),
        ] {
            let bad = PLAN.replacen(from, to, 1);
            assert_ne!(bad, PLAN, "{from}");
            assert!(parse_plan(&bad, Some("git-1")).is_err(), "{bad}");
        }
        let none = r#"{"version":1,"repository":"r.example/app","images":[]}"#;
        assert!(parse_plan(none, Some("git-1")).is_err());
    }
}
