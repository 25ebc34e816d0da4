//! The inputs of `promote`, and the checks that need no registry.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use quorate_clients::registry::tag_writer::{self, CandidateTag};
use quorate_report::printed_command::{PrintedCommand, UserOptions};
use quorate_storage::images::missing_image_error;
use quorate_system::interrupt::Interrupt;
use quorate_types::error::Error;
use quorate_types::oci::image_name::ImageName;
use quorate_types::oci::{Digest, Reference, Repository, Tag};
use quorate_verify::attestation::CommitHash;
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::model::names::suggest_rule_name;
use quorate_verify::policy::model::version::{GitTagTemplate, ReleaseVersion};
use quorate_verify::policy::plan::adoption::AdoptedImage;
use quorate_verify::policy::plan::moves::ExpectedTagTarget;
use quorate_verify::policy::plan::{AllowedTargets, TagMoveOptions};
use quorate_verify::policy::{Approval, Policy, RequiredQuorum, TagKind};

use crate::ops::anchor::ReleaseLogKeys;
use crate::ops::record::RecordSigner;

/// The inputs of `promote`.
pub(crate) struct PromoteRequest<'a> {
    /// The image; a tag is resolved once.
    pub(crate) image: Reference,
    /// The tag of an image that is named `IMAGE:TAG@DIGEST`.
    pub(crate) pinned_tag: Option<Tag>,
    /// Repositories in which votes are read, in addition to the image's repository.
    pub(crate) votes_from: Vec<Repository>,
    /// The repository to copy the release to and to tag it in, if it is not the image's repository.
    pub(crate) to: Option<Repository>,
    /// Whether a copy of the release leaves its SBOMs, signatures and other attachments behind.
    pub(crate) no_attachments: bool,
    /// The tags to move. If empty, all tags that the policy gives the release.
    pub(crate) tags: Vec<Tag>,
    /// A higher quorum than the policy requires.
    pub(crate) raised_quorum: Option<RequiredQuorum>,
    /// The commit that the image must be built from.
    pub(crate) commit: Option<CommitHash>,
    /// The full git ref whose version is released.
    pub(crate) git_ref: Option<String>,
    /// In a plan for the scheduled job: the versions of the commit that count.
    pub(crate) only_versions: Vec<ReleaseVersion>,
    /// The commit that is checked out in the current folder.
    pub(crate) checked_out_commit: Option<CommitHash>,
    /// The expected current values of tags.
    pub(crate) expect_old: BTreeMap<Tag, ExpectedTagTarget>,
    /// Whether tags may move back to an older release.
    pub(crate) allow_rollback: bool,
    /// Unapproved images that tags may leave.
    pub(crate) adopt: Vec<AdoptedImage>,
    pub(crate) targets: AllowedTargets,
    /// How long to wait for missing votes, and for a registry or service that is down.
    pub(crate) wait: Option<Duration>,
    /// The time limit for each step, such as judging the image once, or writing the tags.
    pub(crate) step_timeout: Duration,
    /// The time limit for copying the release.
    pub(crate) copy_timeout: Duration,
    /// The settings for signing a record of the promotion.
    pub(crate) record_signer: Option<&'a RecordSigner<'a>>,
    /// The settings for adding the release to the release logs of the policy.
    pub(crate) log_keys: Option<&'a ReleaseLogKeys>,
    /// The file that records each step.
    pub(crate) journal: Option<PathBuf>,
    /// Tags of single platforms to remove after a successful promotion.
    pub(crate) untag: Vec<CandidateTag>,
    /// Whether to write nothing.
    pub(crate) dry_run: bool,
    /// The options that the commands in hints need.
    pub(crate) user_options: UserOptions,
    /// The signal to stop early.
    pub(crate) interrupt: &'a Interrupt,
}

impl PromoteRequest<'_> {
    /// Whether an approved release is copied before its tags move.
    pub(super) fn is_copy(&self) -> bool {
        *self.destination() != self.image.repository && !self.dry_run
    }

    /// The repository of the release tags.
    pub(super) fn destination(&self) -> &Repository {
        self.to.as_ref().unwrap_or(&self.image.repository)
    }

    /// Whether the request names its image by this tag.
    pub(super) fn is_image_tag(&self, tag: &Tag) -> bool {
        self.image == self.image.repository.at_tag(tag.clone())
    }

    pub(super) fn missing_image_error(&self) -> Error {
        let error = missing_image_error(&self.image);
        if self.untag.iter().any(|removed| self.is_image_tag(removed.tag())) {
            return error.hint(
                "if an earlier run has removed this tag with `--untag`, the release is complete. Otherwise check the reference",
            );
        }
        error
    }

    pub(super) fn tag_options(&self) -> TagMoveOptions {
        TagMoveOptions {
            are_tags_named: !self.tags.is_empty(),
            expected_targets: self.expect_old.clone(),
            allow_rollback: self.allow_rollback,
            adopted: self.adopt.clone(),
            targets: self.targets,
        }
    }

    fn image_name(&self) -> ImageName {
        ImageName { reference: self.image.clone(), pinned_tag: self.pinned_tag.clone() }
    }

    pub(super) fn commit_hints(&self) -> CommitHints {
        CommitHints {
            checked_out_commit: self.checked_out_commit.clone(),
            waits_for_votes: self.wait.is_some(),
            git_ref: self.git_ref.clone(),
            only_versions: self.only_versions.clone(),
            ..CommitHints::for_image(&self.image_name())
        }
    }

    /// The version that a candidate such as `git-v1.4.2` is to release, if its votes name no git tag.
    pub(super) fn find_unvoted_version(&self, approval: &Approval) -> Option<ReleaseVersion> {
        let has_git_tag = approval.git_ref().is_some_and(|git_ref| git_ref.starts_with("refs/tags/"));
        if has_git_tag || approval.version().is_some() || !self.tags.is_empty() {
            return None;
        }

        let candidate = self.commit_hints().source_tag?;
        let git_tag = candidate.as_str().strip_prefix("git-")?;
        GitTagTemplate::default().parse_version(&format!("refs/tags/{git_tag}"))
    }

    /// The main options of this request as a command, with other values for `--tag`, and further ones for `--adopt`.
    pub(super) fn to_command(&self, tags: &[Tag], also_adopted: &BTreeSet<Digest>) -> PrintedCommand {
        let digests = also_adopted.iter().copied().map(AdoptedImage::Digest);
        let adopt: BTreeSet<_> = self.adopt.iter().copied().chain(digests).collect();

        PrintedCommand::new("promote", self.image_name())
            .with_options("--to", &self.to)
            .with_options("--expect-commit", &self.commit)
            .with_options("--ref", &self.git_ref)
            .with_options("--votes-from", &self.votes_from)
            .with_options("--tag", tags)
            .with_options("--adopt", &adopt)
    }

    /// The tags of the request, and how each may move.
    pub(super) fn classify_named_tags(&self, policy: &Policy) -> Result<Vec<(Tag, TagKind)>, Error> {
        if let Some(tag) = self.expect_old.keys().find(|tag| !self.tags.contains(tag)) {
            return Err(Error::invalid_request(format!(
                "`--expect-old` names `{tag}`, which is not to be moved"
            ))
            .hint(format!("add `--tag {tag}`, or leave the expectation out")));
        }

        classify_tags(policy, self.destination(), &self.tags)
    }
}

/// How each tag may move. Fails unless one rule of the repository has them all.
pub(crate) fn classify_tags(
    policy: &Policy,
    repository: &Repository,
    tags: &[Tag],
) -> Result<Vec<(Tag, TagKind)>, Error> {
    let mut kinds: Vec<(Tag, TagKind)> = Vec::new();
    // An image without a rule is refused by the decision, not here.
    let rules = policy.rules_for_repository(repository);
    if rules.is_empty() {
        return Ok(kinds);
    }

    let mut first_match = None;
    for tag in tags {
        if tag_writer::is_attachment_tag(tag) {
            return Err(Error::invalid_request(format!(
                "`{tag}` is not a release tag: votes are stored under such tags"
            ))
            .hint("name the release by a tag that does not begin with `sha256-`"));
        }

        let found = rules.iter().enumerate().find_map(|(at, rule)| Some((at, rule.find_tag_kind(tag)?)));
        let (rule_index, kind) = found.ok_or_else(|| {
            Error::invalid_request(format!("the policy has no rule for the tag `{tag}` of `{repository}`"))
                .hint_policy_change(&format!(
                    "check the name of the tag, or add `[[image.tag]]` with `name = \"{}\"`; the \
                     first such rule replaces the default rules for `latest` and versions",
                    suggest_rule_name(tag)
                ))
        })?;

        let (first_rule_index, first_tag) = first_match.get_or_insert((rule_index, tag));
        if *first_rule_index != rule_index {
            return Err(Error::invalid_request(format!(
                "`{first_tag}` and `{tag}` are tags of two `[[image]]` rules, but a release belongs to \
                     one rule"
            ))
            .hint("leave out `--tag` to use the tags that the policy gives the release"));
        }

        if !kinds.iter().any(|(known, _)| known == tag) {
            kinds.push((tag.clone(), kind));
        }
    }

    Ok(kinds)
}
