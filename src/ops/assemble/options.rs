//! From the options of `assemble` and the policy to its request.
//!
//! A command with sources and without `--policy` needs no policy. The nearest policy then only protects release tags.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_image::Annotations;
use quorate_image::release::{ReleaseRequirements, RequiredPlatforms};
use quorate_system::files::build_outputs;
use quorate_types::error::Error;
use quorate_types::oci::{NixSystem, Tag, annotation};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::decision::promotion::parse_version_in_candidate_tag;
use quorate_verify::policy::model::tag_role::{TagRole, find_tag_role};

use super::request::{AssembleRequest, IndexType};
use super::source_options::{SelectedSources, SourceOptions};
use crate::ops::broken_policy::BrokenPolicy;

const METADATA_ACTION_LATEST_HINT: &str = "docker/metadata-action adds this tag by default: set its \
     `flavor: latest=false`; `quorate promote` moves `latest`";

/// The options of `assemble`, before anything is read or derived.
#[expect(clippy::struct_excessive_bools, reason = "each is an option of its own")]
pub(crate) struct AssembleOptions<'a> {
    pub(crate) sources: SourceOptions<'a>,
    pub(crate) further_tags: Vec<Tag>,
    pub(crate) use_docker_metadata: bool,
    pub(crate) is_policy_named: bool,
    pub(crate) commit: Option<&'a CommitHash>,
    pub(crate) commit_time: Option<Timestamp>,
    pub(crate) annotations: &'a [String],
    pub(crate) index_type: Option<IndexType>,
    pub(crate) check_content: bool,
    pub(crate) dry_run: bool,
}

impl AssembleOptions<'_> {
    /// The request, and the notes for its report. `note_policy` is called if a policy that the command does not need changes it.
    pub(crate) fn build_request(
        &self,
        rules: &[&ImageRule],
        note_policy: &impl Fn(),
    ) -> Result<(AssembleRequest, Vec<String>), Error> {
        let mut annotations = self.collect_annotations()?;
        let SelectedSources { sources, planned_annotations, mut notes } =
            self.sources.select_sources(rules)?;

        let mut planned = Annotations::default();
        for (key, value) in planned_annotations {
            planned.add_to_index(&key, value).map_err(invalid_annotation_error)?;
        }
        annotations.add_missing(planned);

        let mut tags = Vec::new();
        for tag in self.list_named_tags() {
            tags.push(Self::to_candidate_tag(tag, rules, note_policy)?);
        }
        if self.use_docker_metadata {
            let metadata = build_outputs::read_docker_metadata(self.sources.target_repository()?)?;
            for tag in metadata.tags {
                let is_latest = tag.as_str() == "latest";
                tags.push(Self::to_candidate_tag(tag, rules, note_policy).map_err(|error| {
                    if is_latest { error.hint(METADATA_ACTION_LATEST_HINT) } else { error }
                })?);
            }
            annotations.add_missing(metadata.annotations);
            notes.extend(metadata.notes);
        }
        let mut seen = BTreeSet::new();
        tags.retain(|tag| seen.insert(tag.tag().clone()));

        let platform_rules = self.select_rules_for_platforms(&tags, rules, note_policy);
        let request = AssembleRequest {
            store: self.sources.target_store.clone(),
            tags,
            sources,
            expected: ReleaseRequirements {
                platforms: self.required_platforms(platform_rules),
                commit: self.commit.map(ToString::to_string),
            },
            annotations,
            index_type: self.index_type,
            check_content: self.check_content,
            dry_run: self.dry_run,
        };
        Ok((request, notes))
    }

    fn collect_annotations(&self) -> Result<Annotations, Error> {
        let mut annotations = Annotations::default();
        // The lines of the variable may come from Windows, or from an indented block of YAML.
        let lines = self.annotations.iter().map(|line| line.strip_suffix('\r').unwrap_or(line));
        for annotation in lines.filter(|line| !line.trim().is_empty()) {
            annotations.add(annotation).map_err(|error| {
                Error::invalid_request(format!("the annotation `{annotation}` cannot be set"))
                    .caused_by(error)
            })?;
        }

        if let Some(time) = self.commit_time {
            annotations
                .add_to_index(annotation::CREATED, time.to_string())
                .map_err(invalid_annotation_error)?;
        }
        Ok(annotations)
    }

    /// The required platforms: of the options, or of the policy. If several rules match, the votes determine the rule of the
    /// release later. Until then, only the platforms of all rules are required.
    fn required_platforms(&self, rules: &[&ImageRule]) -> Option<RequiredPlatforms> {
        if !self.sources.platforms.is_empty() {
            let required = self.sources.platforms.clone();
            return Some(RequiredPlatforms { required, optional: BTreeSet::new(), by: "`--platform`" });
        }

        let (required, optional): (BTreeSet<_>, BTreeSet<_>) = rules
            .iter()
            .flat_map(|rule| rule.platforms().map(|(platform, _)| platform.clone()))
            .partition(|platform| rules.iter().all(|rule| rule.required.contains_key(platform)));
        (!rules.is_empty()).then_some(RequiredPlatforms { required, optional, by: "the policy" })
    }

    /// Fails if a policy that does not load may govern a tag of the request.
    pub(crate) fn check_tags(&self, broken: &BrokenPolicy) -> Result<(), Error> {
        let Ok(repository) = self.sources.target_repository() else { return Ok(()) };

        let mut tags = self.list_named_tags();
        if self.use_docker_metadata {
            tags.extend(build_outputs::read_docker_metadata(repository)?.tags);
        }
        tags.iter().try_for_each(|tag| broken.check_tag(repository, tag))
    }

    /// The tag of TARGET, and the tags of `--tag`.
    fn list_named_tags(&self) -> Vec<Tag> {
        self.sources.target_tag.into_iter().chain(&self.further_tags).cloned().collect()
    }

    fn to_candidate_tag(
        tag: Tag,
        rules: &[&ImageRule],
        note_policy: &impl Fn(),
    ) -> Result<CandidateTag, Error> {
        if matches!(find_tag_role(&tag, rules), TagRole::Release(_)) {
            note_policy();
        }
        CandidateTag::new(tag, rules.iter().copied())
    }

    /// The rules whose platforms the index must have. A preview such as `pr-12` may have any platforms.
    fn select_rules_for_platforms<'a>(
        &self,
        tags: &[CandidateTag],
        rules: &'a [&'a ImageRule],
        note_policy: &impl Fn(),
    ) -> &'a [&'a ImageRule] {
        if self.needs_policy() || rules.is_empty() {
            return rules;
        }

        if !tags.iter().any(|tag| is_for_version(tag.tag(), rules)) {
            return &[];
        }

        note_policy();
        rules
    }

    /// Whether the command names a policy, or finds its images by the platforms of the policy.
    pub(crate) fn needs_policy(&self) -> bool {
        self.is_policy_named || self.sources.has_no_sources()
    }
}

/// Whether a tag is a version, or the candidate of one, such as `git-v1.4.2`.
fn is_for_version(tag: &Tag, rules: &[&ImageRule]) -> bool {
    let is_candidate = rules.iter().any(|rule| parse_version_in_candidate_tag(tag, &rule.git_tags).is_some())
        && NixSystem::from_tag_suffix(tag.as_str()).is_none();
    is_candidate || find_tag_role(tag, rules) == TagRole::Version
}

fn invalid_annotation_error(cause: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Error {
    Error::invalid_request("an annotation cannot be set").caused_by(cause)
}
