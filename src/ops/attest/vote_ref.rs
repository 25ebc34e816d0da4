//! The git ref that a vote names: from `--ref`, the CI job or the checkout.

use quorate_report::style::quote_for_shell;
use quorate_system::git;
use quorate_system::messages::Messages;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_types::text::to_printable_line;
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::ImageRule;
use quorate_verify::policy::decision::promotion::{
    find_other_version_in_candidate_tag, parse_commit_in_candidate_tag,
};
use quorate_verify::policy::model::git_refs::expand_short_ref;
use quorate_verify::policy::model::names::{list_commit_words, list_versions_in_candidate_tag};
use quorate_verify::policy::model::version::GitTagTemplate;
use quorate_verify::policy::rebuild::rule_allows_ref;
use tokio::sync::OnceCell;

use crate::ops::assemble::platform_tags::list_platforms_in_tag;

const SHOWN_HASH_DIGITS: usize = 12;
/// The fewest digits by which git abbreviates a hash on request.
const MIN_OWN_HASH_DIGITS: usize = 4;

/// Finds and checks the git ref of a vote for one commit.
pub(super) struct VoteRefFinder<'a> {
    commit: &'a CommitHash,
    git_tags: &'a GitTagTemplate,
    /// Empty if no policy has a rule for the image.
    rules: &'a [ImageRule],
    messages: &'a dyn Messages,
    /// Kept for this vote only, because a caller of the library may change its folder or its git tags before the next vote.
    version_tags: OnceCell<Vec<String>>,
}

/// A name in the request that stands for another commit than the vote.
pub(super) struct OtherCommit {
    /// Such as "the tag `git-v1.4.2`".
    subject: String,
    hash: String,
    /// The argument of `git checkout` for that commit.
    revision: String,
    /// A branch may have moved since the build.
    is_branch: bool,
}

impl<'a> VoteRefFinder<'a> {
    pub(super) fn new(
        commit: &'a CommitHash,
        git_tags: &'a GitTagTemplate,
        rules: &'a [ImageRule],
        messages: &'a dyn Messages,
    ) -> Self {
        Self { commit, git_tags, rules, messages, version_tags: OnceCell::new() }
    }

    /// The full name of a git ref. An unclear name stays as it is, so that it passes neither as a branch nor as a tag.
    pub(super) fn expand_ref(&self, name: String) -> String {
        match expand_short_ref(&name, self.git_tags) {
            Ok(_) if name.is_empty() => name,
            Ok(full) => full,
            Err(unclear) => {
                self.warn(&format!("the vote names no branch and no version, because {unclear}"));
                name
            }
        }
    }

    /// The git tag of the checkout whose version is in the tag of the candidate, as in `git-v1.4.2`.
    pub(super) async fn find_tag_of_candidate(&self, candidate: &Tag) -> Option<String> {
        let tags = self.list_version_tags().await;
        list_versions_in_candidate_tag(candidate).iter().find_map(|version| {
            tags.iter().find(|tag| self.git_tags.parse_version(tag).as_ref() == Some(version)).cloned()
        })
    }

    /// The only version tag of a checkout that is on no branch, as after `git checkout v1.4.2`.
    pub(super) async fn find_only_version_tag(&self) -> Option<String> {
        if let [only] = self.list_version_tags().await {
            return Some(only.clone());
        }

        let allowed = self.list_allowed_version_tags().await.join(", ");
        if !allowed.is_empty() {
            self.warn(&format!(
                "the vote names no version; state the git tag that you have built with `--ref`: {allowed}"
            ));
        }
        None
    }

    /// Warns if a vote for a branch will not count for a version of its commit. A build can read its git ref, so the version
    /// needs its own build.
    pub(super) async fn warn_of_unnamed_version(&self, branch: &str) {
        if let Some(tag) = self.list_allowed_version_tags().await.last() {
            let tag = quote_for_shell(tag);
            self.warn(&format!(
                "the vote names {branch}, and no version; for a release, run `git checkout {tag}`, build again, and attest \
                 that build with `--ref {tag}`"
            ));
        }
    }

    /// The commit that the checkout has for this ref, unless it is the commit of the vote.
    pub(super) async fn find_other_commit_of_ref(&self, git_ref: &str) -> Option<OtherCommit> {
        let other = git::find_commit_of_ref(git_ref).await.filter(|other| other != self.commit)?;
        let name = ["refs/tags/", "refs/heads/"].iter().find_map(|kind| git_ref.strip_prefix(kind));
        let name = name.filter(|name| !name.starts_with('-')).unwrap_or(other.as_str());

        Some(OtherCommit {
            subject: format!("in the checkout, {git_ref}"),
            hash: other.to_string(),
            revision: name.to_owned(),
            is_branch: !git_ref.starts_with("refs/tags/"),
        })
    }

    /// The commit in the tag of the candidate, or of one of its platforms, unless it is the commit of the vote.
    pub(super) async fn find_other_commit_of_candidate(
        &self,
        tag: &Tag,
        may_use_git: bool,
    ) -> Option<OtherCommit> {
        let candidate = &self.remove_platform_unless_own(tag)?;

        let in_checkout = if may_use_git { self.find_commit_of_candidate(candidate).await } else { None };
        let hash = match &in_checkout {
            Some(commit) if commit == self.commit => return None,
            Some(commit) => commit.as_str(),
            None => parse_commit_in_candidate_tag(candidate)?,
        };
        Some(OtherCommit {
            subject: format!("the tag `{tag}`"),
            hash: hash.to_owned(),
            revision: format!("{hash:.SHOWN_HASH_DIGITS$}"),
            is_branch: false,
        })
    }

    /// The tag of the candidate, without the suffix of a platform. `None` if it has the commit of the vote, which then
    /// names the release.
    fn remove_platform_unless_own(&self, tag: &Tag) -> Option<Tag> {
        let without_platform = list_platforms_in_tag(tag).pop().and_then(|named| named.rest.parse().ok());
        let candidate: Tag = without_platform.unwrap_or_else(|| tag.clone());

        let is_own = |word: &str| word.len() >= MIN_OWN_HASH_DIGITS && self.commit.as_str().starts_with(word);
        let has_own_commit = candidate.as_str().split(['-', '_', '.']).any(is_own);
        (!has_own_commit).then_some(candidate)
    }

    /// Refuses a candidate of another version than `git_ref`. This needs no git tag, which a shallow checkout lacks.
    pub(super) fn check_version_of_candidate(&self, tag: &Tag, git_ref: &str) -> Result<(), Error> {
        let candidate = self.remove_platform_unless_own(tag);
        let other =
            candidate.and_then(|name| find_other_version_in_candidate_tag(&name, self.git_tags, git_ref));
        let Some(other) = other else { return Ok(()) };

        let problem = format!("the tag `{tag}` names the version {other}, but the vote is for {git_ref}");
        Err(Error::invalid_request(to_printable_line(&problem)).hint(format!(
            "name the candidate of the version that you have built, or check out {other} and build it. If you mean to vote for \
             this image, add `--commit {}`",
            self.commit
        )))
    }

    /// Refuses a request that names another commit. If it states its commit, or the name is a branch, it only warns.
    pub(super) fn check_other_commits(
        &self,
        mut others: Vec<OtherCommit>,
        is_commit_given: bool,
    ) -> Result<(), Error> {
        let describe = |OtherCommit { subject, hash, .. }: &OtherCommit| {
            let own = self.commit.as_str();
            to_printable_line(&format!(
                "{subject} names the commit {hash:.SHOWN_HASH_DIGITS$}, but the vote is for {own:.SHOWN_HASH_DIGITS$}"
            ))
        };
        let advise = |other: &OtherCommit| {
            let revision = to_printable_line(&quote_for_shell(&other.revision));
            format!("`git checkout {revision}`, and build and attest again")
        };

        if let Some(other) = others.iter().find(|other| !other.is_branch && !is_commit_given) {
            return Err(Error::invalid_request(describe(other)).hint(format!(
                "run {}. If you mean to vote for this commit, state it with `--commit`",
                advise(other)
            )));
        }

        others.dedup_by(|later, first| later.hash == first.hash);
        for other in &others {
            self.warn(&format!("{}. Run {}", describe(other), advise(other)));
        }
        Ok(())
    }

    /// The commit that the checkout has for the hash or the version in the tag of a candidate.
    async fn find_commit_of_candidate(&self, candidate: &Tag) -> Option<CommitHash> {
        for word in list_commit_words(&candidate.as_str().to_ascii_lowercase()) {
            // git also resolves a branch or a git tag whose name looks like a hash, such as `20261230`.
            if let Some(commit) = git::find_commit_by_hash(word).await
                && commit.as_str().starts_with(word)
            {
                return Some(commit);
            }
        }

        let versions = list_versions_in_candidate_tag(candidate);
        if versions.is_empty() {
            return None;
        }
        if self.find_tag_of_candidate(candidate).await.is_some() {
            return Some(self.commit.clone());
        }

        let tags: Vec<String> =
            git::list_git_tags().await.iter().map(|name| format!("refs/tags/{name}")).collect();
        let git_tag = versions.iter().find_map(|version| {
            tags.iter().find(|tag| self.git_tags.parse_version(tag).as_ref() == Some(version))
        })?;
        git::find_commit_of_ref(git_tag).await
    }

    /// The version tags of the commit that the policy lets a vote state.
    async fn list_allowed_version_tags(&self) -> Vec<&str> {
        let is_allowed =
            |tag: &&str| self.rules.is_empty() || self.rules.iter().any(|rule| rule_allows_ref(rule, tag));
        self.list_version_tags().await.iter().map(String::as_str).filter(is_allowed).collect()
    }

    async fn list_version_tags(&self) -> &[String] {
        let ask_git = || async {
            let mut tags = git::list_tags_of_head(self.commit).await;
            tags.retain(|tag| self.git_tags.parse_version(tag).is_some());
            tags
        };
        self.version_tags.get_or_init(ask_git).await
    }

    fn warn(&self, text: &str) {
        self.messages.warn(&to_printable_line(text));
    }
}
