//! The candidate of `release`, and the commit and git ref from which its name follows.

use std::str::FromStr;

use quorate_clients::registry::tag_writer::CandidateTag;
use quorate_system::ci::origin::{self, GivenBuildOrigin};
use quorate_system::git;
use quorate_types::error::Error;
use quorate_types::oci::reference::ReferenceError;
use quorate_types::oci::{Reference, Repository, Tag, TagOrDigest};
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::git_refs::expand_short_ref;
use quorate_verify::policy::model::names::to_tag_characters;
use quorate_verify::policy::{ImageRule, Policy};

use crate::cli::assemble::DIGEST_NOT_ALLOWED;
use crate::cli::release_name::{find_only_image, format_patterns, require_image_rule};
use crate::cli::value_parsers::parse_image_name;

/// The argument of `release`.
#[derive(Clone)]
pub(super) struct CandidateName {
    pub(super) repository: Repository,
    tag: Option<Tag>,
}

pub(super) struct Candidate {
    pub(super) repository: Repository,
    pub(super) tag: Tag,
    /// Set if the tag is named after it.
    pub(super) source: Option<ReleasedSource>,
}

#[derive(Clone)]
pub(super) struct ReleasedSource {
    pub(super) commit: CommitHash,
    pub(super) git_ref: Option<String>,
}

impl FromStr for CandidateName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match parse_image_name(text) {
            Ok(Reference { repository, target: TagOrDigest::Tag(tag) }) => {
                Ok(Self { repository, tag: Some(tag) })
            }
            Ok(_) => Err(DIGEST_NOT_ALLOWED.to_owned()),
            Err(ReferenceError::NoTarget(_)) => Ok(Self {
                repository: parse_image_name(text).map_err(|error: ReferenceError| error.to_string())?,
                tag: None,
            }),
            Err(error) => Err(error.to_string()),
        }
    }
}

impl Candidate {
    pub(super) async fn choose(
        name: Option<&CandidateName>,
        given: &GivenBuildOrigin,
        policy: &Policy,
    ) -> Result<Self, Error> {
        let repository =
            name.map(|name| &name.repository).or_else(|| find_only_image(policy)).ok_or_else(|| {
                let patterns = format_patterns(policy.image_rules().iter().map(ImageRule::pattern));
                Error::invalid_request("the policy has several images, and the command names none")
                    .hint(format!("add its repository after `release`: {patterns}"))
            })?;
        require_image_rule(policy, repository)?;
        let rules = policy.rules_for_repository(repository);

        let (tag, source) = if let Some(tag) = name.and_then(|name| name.tag.clone()) {
            (tag, None)
        } else {
            let source = ReleasedSource::find(given, policy, repository).await?;
            (source.name_candidate(&rules)?, Some(source))
        };
        CandidateTag::new(tag.clone(), rules).map_err(|error| {
            error.hint("name a candidate such as `git-v1.4.2`, or leave the tag out. The policy decides the tags of the release")
        })?;
        Ok(Self { repository: repository.clone(), tag, source })
    }

    pub(super) fn to_reference(&self) -> Reference {
        self.repository.at_tag(self.tag.clone())
    }
}

impl ReleasedSource {
    /// The options come first, then the CI job, and then the checkout.
    async fn find(given: &GivenBuildOrigin, policy: &Policy, repository: &Repository) -> Result<Self, Error> {
        let job = origin::find_commit_and_ref_of_job().await;
        let job = job.filter(|(commit, _)| given.commit.as_ref().is_none_or(|given| given == commit));
        let commit = match given.commit.clone().or_else(|| job.as_ref().map(|(commit, _)| commit.clone())) {
            Some(commit) => commit,
            None => git::find_head_commit().await.ok_or_else(|| {
                Error::invalid_request(
                    "the candidate is named after a git tag or a commit, and this folder has neither",
                )
                .hint(format!(
                    "run `release` in the checkout that was built, or name the candidate: `{repository}:TAG`"
                ))
            })?,
        };

        let git_ref = match (&given.git_ref, job) {
            (Some(name), _) => expand_short_ref(name, &policy.git_tags_for(repository)).ok(),
            (None, Some((_, git_ref))) => git_ref,
            (None, None) => find_only_git_tag(&commit).await?,
        };
        Ok(Self { commit, git_ref })
    }

    /// `rebuild` looks for both names.
    fn name_candidate(&self, rules: &[&ImageRule]) -> Result<Tag, Error> {
        let git_tag = self.git_ref.as_ref().and_then(|git_ref| git_ref.strip_prefix("refs/tags/"));
        let after_git_tag =
            git_tag.and_then(|name| format!("git-{}", to_tag_characters(name)).parse::<Tag>().ok());
        match after_git_tag.filter(|tag| CandidateTag::new(tag.clone(), rules.iter().copied()).is_ok()) {
            Some(tag) => Ok(tag),
            None => format!("git-{}", self.commit).parse().map_err(|error: ReferenceError| {
                Error::invalid_request("the commit gives no valid tag").caused_by(error)
            }),
        }
    }
}

async fn find_only_git_tag(commit: &CommitHash) -> Result<Option<String>, Error> {
    let mut git_tags = git::list_tags_of_head(commit).await;
    if git_tags.len() > 1 {
        return Err(Error::invalid_request("the commit has several git tags")
            .hint(to_printable_line(&format!("choose one with `--ref`: {}", git_tags.join(", ")))));
    }
    Ok(git_tags.pop())
}
