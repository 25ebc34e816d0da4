//! The tags that a plan gives one release, and what they show about its earlier promotions.
//!
//! A promotion writes version tags first, and a rollback by another tool leaves no mark. So if a released version lacks a tag such as
//! `latest`, nothing shows whether its promotion was interrupted, or whether a person has rolled the tag back.

use std::collections::BTreeMap;

use quorate_types::oci::{Digest, Tag};

use super::tag_names::find_release_rule;
use crate::policy::decision::approval::Approval;
use crate::policy::model::ImageRule;
use crate::policy::model::tag::{TagKind, TagRule};
use crate::policy::model::tag_role::{TagRole, find_tag_role};
use crate::policy::model::version::ReleaseVersion;

/// The tags that point to a release after its promotion.
#[derive(Debug, Clone, Default)]
pub struct ReleaseTags(pub Vec<ReleaseTag>);

#[derive(Debug, Clone)]
pub struct ReleaseTag {
    pub name: Tag,
    pub form: TagForm,
    /// The version for which the release gets the tag. A commit can have several.
    pub version: Option<ReleaseVersion>,
    pub change: TagChange,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagForm {
    /// An immutable tag, such as `1.4.2`.
    Version,
    /// A moving tag whose name follows from the version, such as `1.4`.
    Line,
    /// A moving tag such as `latest`. The build of a branch, or another version of the commit, can get it too.
    Channel,
}

/// What a promotion does with a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagChange {
    Keep,
    Create,
    /// The tag leaves an older, approved release.
    Advance,
    /// The tag leaves an image that is withdrawn, or no longer approved.
    Replace(Digest),
    /// The tag leaves the image of `--adopt`.
    Adopt(Digest),
}

/// The highest version in the tags of each image.
#[derive(Debug, Clone, Default)]
pub struct ImageVersions(BTreeMap<Digest, ReleaseVersion>);

impl ImageVersions {
    pub fn from_tags<'t>(rules: &[&ImageRule], tags: impl IntoIterator<Item = (&'t Tag, Digest)>) -> Self {
        let named = tags
            .into_iter()
            .filter_map(|(tag, image)| Some((image, VersionTagName::parse(rules, tag)?.version)));
        let mut ascending: Vec<_> = named.collect();
        ascending.sort();
        Self(ascending.into_iter().collect())
    }

    pub fn get(&self, image: &Digest) -> Option<&ReleaseVersion> {
        self.0.get(image)
    }

    pub(super) fn is_higher(&self, image: Digest, version: &ReleaseVersion) -> bool {
        self.get(&image).is_some_and(|own| own > version)
    }
}

impl ReleaseTag {
    pub fn new(approval: &Approval, name: Tag, change: TagChange) -> Self {
        let rule = approval.rule_for_tag(&name);
        let fits_other_version = |rule: &TagRule| {
            let mut others = approval.other_versions().iter().filter(|other| other.shares_commit);
            others.any(|other| rule.derive_tag(Some(&other.version)).as_ref() == Some(&name))
        };
        let form = match rule {
            Some(rule) if rule.kind == TagKind::Immutable => TagForm::Version,
            Some(rule) if rule.is_template() && !fits_other_version(rule) => TagForm::Line,
            _ => TagForm::Channel,
        };

        let in_name =
            rule.filter(|_| form == TagForm::Version).and_then(|rule| rule.parse_version_in_tag(&name));
        let version = (approval.approved_versions().find(|version| Some(*version) == in_name.as_ref()))
            .or_else(|| approval.version_for(&name))
            .or_else(|| approval.version());
        Self { version: version.cloned(), name, form, change }
    }

    /// Whether a run without a person should give the tag to `version`. A tag only goes back to a lower version if it leaves
    /// a withdrawn release for a new one: `--adopt` is meant for the next release, and not for a fix of an older line.
    pub(super) fn is_due(&self, version: &ReleaseVersion, is_released: bool, images: &ImageVersions) -> bool {
        match self.change {
            TagChange::Keep => false,
            TagChange::Create | TagChange::Advance => true,
            TagChange::Replace(image) => !images.is_higher(image, version) || !is_released,
            TagChange::Adopt(image) => !images.is_higher(image, version),
        }
    }

    /// Whether only a person can decide about this write, if the release is not new. A missing tag is no rollback.
    pub(super) fn may_undo_rollback(&self) -> bool {
        self.change != TagChange::Create
    }
}

impl ReleaseTags {
    /// Whether a promotion of this version has written a tag. A line tag still shows that if the version tag was deleted.
    pub fn is_released(&self, version: Option<&ReleaseVersion>) -> bool {
        self.0.iter().any(|tag| {
            tag.change == TagChange::Keep && tag.form != TagForm::Channel && tag.version.as_ref() == version
        })
    }

    pub(super) fn lacks_version_tag(&self) -> bool {
        self.0.iter().any(|tag| tag.form == TagForm::Version && tag.change == TagChange::Create)
    }

    /// The tags that point to an older, approved release, although their version is released. Only a person can decide
    /// whether they move.
    pub fn list_tags_behind(&self) -> Vec<Tag> {
        let is_behind =
            |tag: &&ReleaseTag| tag.change == TagChange::Advance && self.is_released(tag.version.as_ref());
        self.0.iter().filter(is_behind).map(|tag| tag.name.clone()).collect()
    }
}

/// A tag that is exactly a version. It is no guess: `1.4.0-ubuntu22.04` must not show that 1.4.0 has its version tag.
pub struct VersionTagName {
    pub version: ReleaseVersion,
    /// Whether a tag rule governs the tag. Otherwise `promote` has not written it, so its version may still be due.
    pub is_governed: bool,
    /// The moving tags that would take a release of this version.
    pub moving_tags: Vec<Tag>,
}

impl VersionTagName {
    /// `None` unless the tag is immutable under these rules, and its name has a version.
    pub fn parse(rules: &[&ImageRule], tag: &Tag) -> Option<Self> {
        let Some((image_rule, own_rule)) = find_release_rule(rules, tag) else {
            let version =
                ReleaseVersion::from_tag(tag).filter(|_| find_tag_role(tag, rules) == TagRole::Version)?;
            return Some(Self { version, is_governed: false, moving_tags: Vec::new() });
        };
        let version = own_rule.parse_version_in_tag(tag).filter(|_| own_rule.kind == TagKind::Immutable)?;

        let takes_version = |rule: &&TagRule| {
            rule.kind != TagKind::Immutable
                && rule.build_filter.accepts_git_tags()
                && rule.accepts_version(&version)
                && !rule.build_filter.has_disjoint_targets(&own_rule.build_filter)
        };
        let moving_rules = image_rule.tag_rules().iter().filter(takes_version);
        let moving_tags = moving_rules.filter_map(|rule| rule.derive_tag(Some(&version))).collect();
        Some(Self { version, is_governed: true, moving_tags })
    }
}
