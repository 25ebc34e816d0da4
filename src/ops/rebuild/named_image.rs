//! Finds the commit of an image that the user has named. Only a verified vote, the tag of a candidate, or the user can
//! state that commit.

use std::cmp::Reverse;

use futures_util::future::try_join_all;
use quorate_judge::image_parts::fetch_required_manifest;
use quorate_rebuild::mirror::{GitMirror, GitRef};
use quorate_report::verdict::VOTES_ELSEWHERE_ADVICE;
use quorate_types::error::Error;
use quorate_types::oci::{Digest, Reference, Tag, TagOrDigest};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::model::names::short_ref_name;

use super::working_request::WorkingRequest;
use super::{RebuildProject, RebuildRun};

/// The fewest digits of a commit in the tag of a candidate, as git abbreviates it.
const MIN_COMMIT_DIGITS: usize = 7;
/// The most refs whose image tags are read for a hint.
const MAX_SEARCHED_REFS: usize = 20;

impl RebuildRun<'_> {
    /// The allowed refs of the commit of `image`.
    pub(super) async fn find_refs_of_named_image<'m>(
        &self,
        project: &RebuildProject,
        mirror: &'m GitMirror,
        image: &Reference,
    ) -> Result<Vec<&'m GitRef>, Error> {
        let manifest = fetch_required_manifest(&self.step_registry(), image).await?;
        let digest = manifest.digest;
        let context = self.context.with_deadline(self.step_timeout);
        let gathered = context.fetch_verified_votes(&project.repository, manifest).await?;
        let votes = gathered.evidence.attestations.iter();
        let of_builders = votes.filter(|vote| context.policy.find_builder(vote.signer()).is_some());
        let voted_commits: Vec<&CommitHash> =
            of_builders.map(|vote| &vote.statement().build.commit).collect();

        let is_of_image = |git_ref: &&GitRef| {
            voted_commits.contains(&&git_ref.commit) || self.is_candidate_of(image, git_ref)
        };
        let allowed = self.allowed_refs(project, mirror);
        let refs: Vec<&GitRef> = allowed.iter().copied().filter(is_of_image).collect();
        if !refs.is_empty() {
            return Ok(refs);
        }

        if let Some(left_out) =
            mirror.refs.iter().filter(is_of_image).find(|one| !project.includes_ref(&one.name))
        {
            return Err(Error::invalid_request(format!(
                "`--ref` leaves out {}, the source of `{image}`",
                left_out.name
            ))
            .hint("add this ref to `--ref`, or leave out the option"));
        }
        if let Some(commit) = voted_commits.first() {
            return Err(Error::refusal(format!(
                "a vote for `{image}` states the commit {commit}, to which no allowed branch or tag points"
            ))
            .hint("only tagged commits and the newest commit of each branch are rebuilt; check `refs` of the policy"));
        }

        match allowed.as_slice() {
            [git_tag] if is_stated_git_tag(project, git_tag) => Ok(allowed),
            _ => Err(self.unknown_commit_error(image, digest, allowed).await),
        }
    }

    /// Whether the tag of `image` is `git-COMMIT`, also with a short commit, or `git-TAG`.
    fn is_candidate_of(&self, image: &Reference, git_ref: &GitRef) -> bool {
        let TagOrDigest::Tag(tag) = &image.target else { return false };
        let digits = tag.as_str().strip_prefix(&self.scope.commit_prefix).unwrap_or_default();
        let has_commit = digits.len() >= MIN_COMMIT_DIGITS && git_ref.commit.as_str().starts_with(digits);
        has_commit || self.candidate_tag_of_git_tag(git_ref).as_ref() == Some(tag)
    }

    async fn unknown_commit_error(&self, image: &Reference, digest: Digest, refs: Vec<&GitRef>) -> Error {
        // The search is only for the hint, so a failed read leads to the request that needs no search.
        let found = self.find_working_request(image, digest, refs).await.ok().flatten();
        let request = found.unwrap_or(WorkingRequest::Repository);
        let advice = match &request {
            WorkingRequest::Candidate(candidate) => format!("name the candidate of this image, `{candidate}`"),
            WorkingRequest::GitTag(name) => format!("state the git tag of this image with `--ref {name}`"),
            WorkingRequest::Repository => {
                "if you know the git tag of this image, add `--ref refs/tags/NAME`. Or name only the repository, to \
                 rebuild its recent releases"
                    .to_owned()
            }
        };

        let command = (self.format_request)(image, &request).map(|command| format!(":\n{command}"));
        Error::invalid_request(format!(
            "the commit of `{image}` is not known: no builder of the policy has voted for it here"
        ))
        .hint(format!("{VOTES_ELSEWHERE_ADVICE}. Otherwise, {advice}{}", command.unwrap_or_default()))
    }

    /// Searches the newest refs for one whose candidate or version tag points to the image with this digest.
    async fn find_working_request(
        &self,
        image: &Reference,
        digest: Digest,
        mut refs: Vec<&GitRef>,
    ) -> Result<Option<WorkingRequest>, Error> {
        let has_named_version = |git_ref: &GitRef| {
            list_usual_version_tags(git_ref).into_iter().any(|tag| image.repository.at_tag(tag) == *image)
        };
        refs.sort_by_cached_key(|git_ref| {
            Reverse((has_named_version(git_ref), git_ref.is_tag(), git_ref.created))
        });

        let registry = &self.step_registry();
        let find_same_image = async |tags: Vec<Tag>| {
            let reads = tags.into_iter().map(async |tag| {
                let other = image.repository.at_tag(tag);
                let is_same = registry.fetch_current_digest(&other).await? == Some(digest);
                Ok::<_, Error>(is_same.then_some(other))
            });
            Ok::<_, Error>(try_join_all(reads).await?.into_iter().flatten().next())
        };

        for git_ref in refs.into_iter().take(MAX_SEARCHED_REFS) {
            if let Some(candidate) = find_same_image(self.list_usual_candidate_tags(git_ref)).await? {
                return Ok(Some(WorkingRequest::Candidate(candidate)));
            }
            if find_same_image(list_usual_version_tags(git_ref)).await?.is_some() {
                return Ok(Some(WorkingRequest::GitTag(git_ref.name.clone())));
            }
        }
        Ok(None)
    }

    fn list_usual_candidate_tags(&self, git_ref: &GitRef) -> Vec<Tag> {
        let short = format!("{}{:.MIN_COMMIT_DIGITS$}", self.scope.commit_prefix, git_ref.commit.as_str());
        let tags = [
            self.candidate_tag_of_git_tag(git_ref),
            self.candidate_tag(&git_ref.commit).ok(),
            short.parse().ok(),
        ];
        tags.into_iter().flatten().collect()
    }
}

/// Whether `--ref` is exactly this git tag. A pattern or a branch does not state one commit.
fn is_stated_git_tag(project: &RebuildProject, git_ref: &GitRef) -> bool {
    git_ref.is_tag() && matches!(project.refs.as_slice(), [only] if only.as_str() == git_ref.name)
}

/// The image tags that a release of this git tag usually has: `v1.4.2` and `1.4.2` for `v1.4.2` and `web/v1.4.2`.
fn list_usual_version_tags(git_ref: &GitRef) -> Vec<Tag> {
    if !git_ref.is_tag() {
        return Vec::new();
    }

    let name = short_ref_name(&git_ref.name).rsplit('/').next().unwrap_or_default();
    let version = name.find(|c: char| c.is_ascii_digit()).and_then(|start| name.get(start..));
    let mut tags: Vec<Tag> = [name].into_iter().chain(version).filter_map(|tag| tag.parse().ok()).collect();
    tags.dedup();
    tags
}
