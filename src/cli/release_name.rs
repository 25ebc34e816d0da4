//! The argument of `promote` and `policy withdraw`: an image, or only a version.

use std::collections::BTreeSet;
use std::str::FromStr;

use quorate_clients::registry::Registry;
use quorate_judge::context::{JudgingContext, VotePurpose};
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::pattern::RepositoryPattern;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Repository, Tag};
use quorate_verify::attestation::NamedTrusts;
use quorate_verify::policy::model::version::ReleaseVersion;
use quorate_verify::policy::{ImageRule, Policy};

use super::session::CommandSession;
use super::value_parsers::parse_image_name;
use crate::ops::release_search::{find_candidate, find_version_tag};

#[derive(Clone)]
pub(super) enum ReleaseName {
    Image(ImageName),
    /// `1.5.2` or `v1.5.2`.
    Version(Tag),
}

/// The image that a name stands for.
pub(super) struct FoundImage {
    pub(super) image: ImageName,
    /// If a search has found the image: the git tag with which its votes state the version.
    pub(super) git_ref: Option<String>,
}

/// What the search for a version reads.
pub(super) struct VersionSearch<'a> {
    pub(super) registry: &'a Registry,
    pub(super) policy: &'a Policy,
    pub(super) votes_from: &'a [Repository],
    pub(super) session: &'a CommandSession,
}

impl FromStr for ReleaseName {
    type Err = ReferenceError;

    fn from_str(text: &str) -> Result<Self, ReferenceError> {
        match text.trim().parse::<Tag>().ok().filter(|tag| ReleaseVersion::from_tag(tag).is_some()) {
            Some(version) => Ok(Self::Version(version)),
            None => parse_image_name(text).map(Self::Image),
        }
    }
}

impl ReleaseName {
    pub(super) fn repository(&self) -> Option<&Repository> {
        if let Self::Image(image) = self { Some(&image.reference.repository) } else { None }
    }

    /// A version stands for a tag of the policy's only image.
    pub(super) fn to_image(&self, policy: Option<&Policy>) -> Result<ImageName, Error> {
        let version = match self {
            Self::Image(image) => return Ok(image.clone()),
            Self::Version(version) => version,
        };

        if let Some(repository) = policy.and_then(find_only_image) {
            return Ok(repository.at_tag(version.clone()).into());
        }

        let rules = policy.map_or(&[][..], Policy::image_rules);
        let names: BTreeSet<_> = rules.iter().map(|rule| format!("{}:{version}", rule.pattern())).collect();
        Err(if names.is_empty() {
            Error::invalid_request(format!("`{version}` is only a version, and no policy names its image"))
                .hint(format!("write `IMAGE:{version}`, or name the policy with `--policy FILE`"))
        } else {
            Error::invalid_request(format!(
                "`{version}` is only a version, and the policy has several images"
            ))
            .hint(format!("name the image too:\n{}", Vec::from_iter(names).join("\n")))
        })
    }
}

/// The repository of a policy with one `[[image]]`.
pub(super) fn find_only_image(policy: &Policy) -> Option<&Repository> {
    match policy.image_rules() {
        [rule] if let RepositoryPattern::Exact(repository) = rule.pattern() => Some(repository),
        _ => None,
    }
}

pub(super) fn require_image_rule(policy: &Policy, repository: &Repository) -> Result<(), Error> {
    if policy.find_image_rule(repository).is_some() {
        return Ok(());
    }

    let patterns = format_patterns(policy.image_rules().iter().map(ImageRule::pattern));
    Err(Error::invalid_request(format!("the policy has no rule for `{repository}`"))
        .hint_policy_change(&format!("check the name. The policy has {patterns}")))
}

/// A list for a message. The variants of an image share their pattern.
pub(super) fn format_patterns<'a>(patterns: impl IntoIterator<Item = &'a RepositoryPattern>) -> String {
    let distinct = BTreeSet::from_iter(patterns);
    distinct.iter().map(|pattern| format!("`{pattern}`")).collect::<Vec<_>>().join(", ")
}

impl VersionSearch<'_> {
    /// The version tag or the candidate for `IMAGE:VERSION`. Each other name, and a version without either, stays as it is.
    /// The trusts are only loaded to search for a candidate.
    pub(super) async fn find_image(
        &self,
        typed: &ImageName,
        load_trusts: impl Future<Output = Result<NamedTrusts, Error>>,
    ) -> Result<FoundImage, Error> {
        let Self { registry, policy, votes_from, session } = *self;
        let repository = &typed.reference.repository;
        let unchanged = FoundImage { image: typed.clone(), git_ref: None };
        let tag = typed.resolved_tag().filter(|_| policy.find_image_rule(repository).is_some());
        let Some((tag, version)) = tag.zip(tag.and_then(ReleaseVersion::from_tag)) else {
            return Ok(unchanged);
        };

        // After a failed read, the command reads the typed tag itself, and reports or outlasts the failure.
        match find_version_tag(registry, policy, (repository, tag), &version).await {
            Ok(Some(tagged)) => return Ok(FoundImage { image: tagged.into(), git_ref: None }),
            Ok(None) => {}
            Err(_) => return Ok(unchanged),
        }

        let trusts = load_trusts.await?;
        let context = JudgingContext::new(registry, policy, &trusts, votes_from, VotePurpose::Check);
        let Some(candidate) = Box::pin(find_candidate(&context, repository, &version)).await? else {
            return Ok(unchanged);
        };

        let image = repository.at_tag(candidate.tag);
        session.print_note(&format!("{version} has no version tag yet, so using its candidate `{image}`"));
        Ok(FoundImage { image: image.into(), git_ref: Some(candidate.git_ref) })
    }
}
