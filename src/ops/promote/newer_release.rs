//! Reads the tags that the [search for the newest release](NewestReleaseSearch) asks for. Only the approval of that release
//! moves a tag to it.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_clients::registry::is_registry_limit_error;
use quorate_clients::registry::tag_writer::is_attachment_tag;
use quorate_judge::tagged_release::{CheckedRival, JudgedRival, TagReader};
use quorate_report::printed_command::PrintedCommand;
use quorate_report::verdict::describe_refusal;
use quorate_types::error::Error;
use quorate_types::oci::Tag;
use quorate_verify::checked_release::CheckedRelease;
use quorate_verify::policy::decision::promotion::CommitHints;
use quorate_verify::policy::plan::newest_release::{
    MAX_RIVAL_TAGS, NewestRelease, NewestReleaseSearch, RivalImage, SearchRequest, SearchStep,
};
use quorate_verify::policy::plan::rollback_mark::PlatformImages;
use quorate_verify::policy::{Approval, ReleaseExpectations, TagSearchScope, Verdict, VerdictPurpose};

use super::run::{ApprovedImage, PromotionRun};

/// The most tags that a message lists.
const MAX_TAGS_IN_MESSAGE: usize = 100;

/// The tags of all images in a repository.
pub(super) enum RepositoryTagList {
    Read(BTreeSet<Tag>),
    /// The registry has no such list.
    Unsupported,
    Failed(Error),
}

/// A valid release that is newer than the promoted one, and approved for the tag that should name it.
pub(super) struct NewerRelease {
    /// The tag under which the release was found.
    pub(super) tag: Tag,
    pub(super) image: Arc<ApprovedImage>,
    pub(super) verdict: Box<Verdict>,
    pub(super) checked: CheckedRelease,
}

impl RepositoryTagList {
    pub(super) fn tags(&self) -> Option<&BTreeSet<Tag>> {
        if let Self::Read(tags) = self { Some(tags) } else { None }
    }

    /// `None` only if the registry has no such list.
    pub(super) fn require_tags(&self) -> Result<Option<&BTreeSet<Tag>>, Error> {
        if let Self::Failed(error) = self { Err(error.clone()) } else { Ok(self.tags()) }
    }
}

impl PromotionRun<'_> {
    pub(super) async fn list_tags(&self) -> RepositoryTagList {
        match self.step_context().registry.list_tags(self.request.destination()).await {
            Ok(tags) => {
                // The first release of `--to` is planned before its repository exists.
                let mut tags = tags.unwrap_or_default();
                tags.retain(|tag| !is_attachment_tag(tag));
                RepositoryTagList::Read(tags)
            }
            Err(error) if error.is_unsupported() => RepositoryTagList::Unsupported,
            Err(error) => RepositoryTagList::Failed(error.into()),
        }
    }

    /// The newest valid release under the listed tags, if it is newer than the `promoted` one.
    ///
    /// # Errors
    /// If that is not known, or if the newest release does not meet the requirements of this promotion.
    pub(super) async fn search_newer_release(
        &self,
        promoted: &Approval,
        request: &SearchRequest,
        list: &RepositoryTagList,
    ) -> Result<Option<NewerRelease>, Error> {
        let tag = &request.tag;
        let listed = match list {
            RepositoryTagList::Read(listed) => listed,
            RepositoryTagList::Unsupported if request.scope == TagSearchScope::HigherVersions => {
                return Ok(None);
            }
            RepositoryTagList::Unsupported => return Err(unlisted_tags_error(promoted, tag, None)),
            RepositoryTagList::Failed(error) => {
                return Err(unlisted_tags_error(promoted, tag, Some(error)).caused_by(error.clone()));
            }
        };

        let context = self.step_context();
        let mut search = NewestReleaseSearch::new(promoted, request, listed);
        loop {
            let rival = match search.next_step() {
                SearchStep::Read(rival) => rival,
                SearchStep::Done(newest) => {
                    return newest.map(|newest| self.approve_for_tag(promoted, tag, *newest)).transpose();
                }
                SearchStep::TooManyRivals(rivals) => return Err(too_many_newer_tags_error(tag, &rivals)),
            };

            // Each rival has memory of its own, because anyone may have pushed a large image.
            let reader =
                TagReader { context: &context.with_own_memory(), repository: promoted.repository(), tag };
            let image = match Box::pin(self.read_rival(reader, &rival, promoted, &search)).await {
                Ok(RivalImage::Release(newer, _)) if context.ceilings.is_exceeded(tag, &newer) => {
                    RivalImage::TooNew(newer.digest())
                }
                Ok(image) => image,
                Err(error) if is_registry_limit_error(&error) => RivalImage::TooLarge,
                Err(error) => {
                    let problem = format!("`{tag}` stays: `{rival}` looks newer, and cannot be read");
                    return Err(Error::undecided(problem)
                        .caused_by(error)
                        .hint("run the same command again"));
                }
            };
            search.record(rival, image);
        }
    }

    async fn read_rival(
        &self,
        reader: TagReader<'_>,
        rival: &Tag,
        promoted: &Approval,
        search: &NewestReleaseSearch<'_, CheckedRival>,
    ) -> Result<JudgedRival, Error> {
        let reference = reader.repository.at_tag(rival.clone());
        let Some(image) = reader.context.registry.fetch_manifest(&reference).await? else {
            return Ok(RivalImage::Absent);
        };
        if search.knows_image(image.digest) {
            return Ok(RivalImage::Known(image.digest));
        }

        // No tag can move to a blocked image.
        let Ok(votes) = self.read_unless_blocked(rival, || reader.fetch_rival_votes(image.clone())).await?
        else {
            return Ok(RivalImage::Unapproved(image.digest));
        };
        let judged = reader.judge_rival(votes, self.version_tag_reader(), promoted).await?;
        let RivalImage::Release(_, CheckedRival { gathered, .. }) = &judged else { return Ok(judged) };

        let images = PlatformImages::of(&gathered.candidate);
        let mark = reader.context.registry.fetch_rollback_mark(reader.repository, &images).await?;
        Ok(if mark.contains(reader.tag) { RivalImage::RolledBack(image.digest) } else { judged })
    }

    /// Judges the newest release for the tag. The quorum that the caller requires, and `max_age`, apply to every tag that
    /// moves.
    fn approve_for_tag(
        &self,
        promoted: &Approval,
        tag: &Tag,
        newest: NewestRelease<CheckedRival>,
    ) -> Result<NewerRelease, Error> {
        let NewestRelease { found_by, approval, kept: CheckedRival { checked, gathered } } = newest;

        let commit = Some(approval.commit().clone());
        let purpose = VerdictPurpose::Promote(vec![tag.clone()]);
        let expected = ReleaseExpectations { commit, purpose, ..self.expected.clone() };
        // The commit may have further versions, which were never released.
        let only_versions = approval.refs_by_version().keys().cloned().collect();
        let hints = CommitHints { only_versions, ..CommitHints::default() };
        let verdict = self.context.clone().with_commit_hints(&hints).decide(&gathered, &expected);
        if let Some(approval) = verdict.approval().filter(|newer| newer.is_newer_than(promoted, tag)) {
            let image = Arc::new(ApprovedImage::new(approval, gathered));
            return Ok(NewerRelease { tag: found_by, image, verdict: Box::new(verdict), checked });
        }

        let why = Some(describe_refusal(&verdict)).filter(|why| !why.is_empty());
        let command = PrintedCommand::new("promote", verdict.repository.at_tag(found_by.clone()))
            .with_option("--tag", tag);
        Err(Error::undecided(format!(
            "`{found_by}` is the newest valid release, and `{tag}` could not move to it"
        ))
        .caused_by(why.unwrap_or_else(|| "too few votes state its version".to_owned()))
        .hint(format!(
            "`{}` shows what it lacks; then run this command again",
            self.advisor().advise_dry_run(command)
        )))
    }
}

fn unlisted_tags_error(promoted: &Approval, tag: &Tag, failure: Option<&Error>) -> Error {
    let repository = promoted.repository();
    let remedy = if failure.is_some_and(is_registry_limit_error) {
        "delete tags that you no longer need, and run the same command again"
    } else {
        "run the same command again, with a login that can list tags"
    };
    Error::undecided(format!("`{tag}` stays: the tags of `{repository}` cannot be listed")).hint(format!(
        "{remedy}; if this release is the newest, \
         `--tag {tag} --allow-rollback` moves the tag without the list"
    ))
}

/// The error if too many tags look newer and name no valid release.
fn too_many_newer_tags_error(tag: &Tag, rivals: &[Tag]) -> Error {
    let shown: Vec<&str> = rivals.iter().take(MAX_TAGS_IN_MESSAGE).map(Tag::as_str).collect();
    let more = rivals.len() - shown.len();
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };

    Error::undecided(format!(
        "`{tag}` stays: {} tags look newer than this release, and the first {MAX_RIVAL_TAGS} name no newer \
         valid release: {}{more}",
        rivals.len(),
        shown.join(", ")
    ))
    .hint(format!(
        "delete the tags that name no release, and run the same command again; if this release is the \
         newest, `--tag {tag} --allow-rollback` moves the tag"
    ))
}
