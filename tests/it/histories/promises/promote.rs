//! The promises about the result of `promote`: its exit code, and the tags at its end.

use std::collections::BTreeSet;

use super::{ANY_RESULT, CheckResult, check_exit_code};
use crate::histories::git::{Commit, GitRef};
use crate::histories::model::{Completeness, Fit, Image, Model, Position, TagKind};
use crate::histories::process::Outcome;
use crate::histories::steps::{ConcurrentEvent, PromoteOption, Promotion, RepositoryRole};

/// A promotion with the values of its options.
pub struct Request<'a> {
    pub promotion: &'a Promotion,
    /// The commit of the job.
    pub commit: Commit,
    /// The values of `--adopt`.
    pub adopted: BTreeSet<String>,
}

/// What must happen to a tag.
#[derive(Clone, Copy, PartialEq)]
enum ExpectedTagChange {
    NamesTheRelease,
    StaysOnNewer,
    /// Another tag names a newer release. The tag moves there, or the exit code is 3.
    Yields,
    Blocked,
    Unspecified,
}

impl<'a> Request<'a> {
    pub fn new(promotion: &'a Promotion, commit: Commit, model: &Model) -> Self {
        let adopts = promotion.options.contains(&PromoteOption::Adopt);
        let tags = model
            .list_release_tags(promotion.target)
            .filter(|(tag, _)| adopts && model.classify(tag).is_mutable());
        Self { promotion, commit, adopted: tags.map(|(_, digest)| digest.clone()).collect() }
    }

    pub fn has(&self, option: PromoteOption) -> bool {
        self.promotion.options.contains(&option)
    }

    pub fn expected_commit(&self) -> Option<Commit> {
        self.has(PromoteOption::ExpectCommit).then_some(self.commit)
    }

    /// The image to promote, judged by the votes that count in the target.
    pub fn find_release(&self, model: &Model) -> Option<Image> {
        let votes = model.list_votes(self.promotion.target).map(|stored| &stored.vote);
        model.judge_image(RepositoryRole::Origin, &self.promotion.source, votes)
    }

    fn approves(&self, release: &Image) -> bool {
        release.is_approved() && release.select_commits(self.expected_commit()).next().is_some()
    }

    /// The tags that the promotion must handle. Of several versions of one commit, only the highest needs tags.
    fn list_required_tags(&self, release: &Image) -> BTreeSet<String> {
        let commits = release.select_commits(self.expected_commit());
        let refs = commits.flat_map(|commit| {
            [GitRef::Main].into_iter().chain(commit.list_versions().max().map(GitRef::Tag))
        });
        self.list_tags(release, refs)
    }

    /// The tags that the promotion may handle.
    fn list_possible_tags(&self, release: &Image) -> BTreeSet<String> {
        self.list_tags(release, release.commits.iter().flat_map(|commit| commit.refs.iter().copied()))
    }

    fn list_tags(&self, release: &Image, refs: impl Iterator<Item = GitRef>) -> BTreeSet<String> {
        if !self.promotion.tags.is_empty() {
            return self.promotion.tags.iter().cloned().collect();
        }
        let tags = refs.flat_map(|git_ref| release.tag_rules.list_tags(git_ref)).chain(["latest".to_owned()]);
        tags.filter(|tag| matches!(release.fit_tag_by(tag, self.expected_commit()), Fit::Accepted(_)))
            .collect()
    }

    fn predict_tag(&self, model: &Model, release: &Image, tag: &str) -> ExpectedTagChange {
        match release.fit_tag_by(tag, self.expected_commit()) {
            Fit::Accepted(_) => {}
            Fit::Refused => return ExpectedTagChange::Blocked,
            Fit::Prerelease | Fit::Unspecified => return ExpectedTagChange::Unspecified,
        }
        let (place, kind) = (self.promotion.target, model.classify(tag));
        let current = model.find_image(place, tag);
        let is_newer = |image: &Image| {
            let has_tag = current.as_ref().is_some_and(|current| current.digest == image.digest);
            let fit = if has_tag { image.fit_as_holder(tag) } else { image.fit_tag(tag) };
            !self.has(PromoteOption::AllowRollback) && image.is_approved() && fit > release.fit_tag(tag)
        };
        let prospect = match &current {
            Some(image) if image.digest == release.digest => ExpectedTagChange::NamesTheRelease,
            Some(_) if kind == TagKind::Immutable => return ExpectedTagChange::Blocked,
            Some(image) if image.completeness == Completeness::Some => return ExpectedTagChange::Unspecified,
            Some(image) if image.is_withdrawn || image.completeness == Completeness::None => {
                ExpectedTagChange::NamesTheRelease
            }
            Some(image) if !image.is_approved() && !self.adopted.contains(&image.digest) => {
                return ExpectedTagChange::Blocked;
            }
            Some(image) if is_newer(image) && !image.is_logged && !self.adopted.contains(&image.digest) => {
                return ExpectedTagChange::Blocked;
            }
            Some(image) if image.is_approved() && !image.is_valid_release() => {
                return ExpectedTagChange::Unspecified;
            }
            Some(image) if is_newer(image) && kind == TagKind::Forward => return ExpectedTagChange::Blocked,
            Some(image) if is_newer(image) => ExpectedTagChange::StaysOnNewer,
            _ => ExpectedTagChange::NamesTheRelease,
        };
        let others = model.list_release_tags(place).map(|(_, digest)| digest);
        let others = others.filter(|digest| current.as_ref().is_none_or(|image| image.digest != **digest));
        let is_behind = kind.is_mutable()
            && others.filter_map(|digest| model.find_image(place, digest)).any(|image| is_newer(&image));
        if is_behind { ExpectedTagChange::Yields } else { prospect }
    }

    /// The exit codes of an undisturbed promotion.
    fn expect_exit_codes(&self, model: &Model, release: &Image) -> &'static [i32] {
        if !self.is_predictable(model) {
            return ANY_RESULT;
        }
        if !self.approves(release) {
            return &[1];
        }
        let is_disputed = release.votes.iter().any(|vote| vote.is_dissent && vote.commit == self.commit);
        if is_disputed && matches!(self.promotion.meanwhile, ConcurrentEvent::LateSteps { .. }) {
            // With `--wait`, the commit that the request names can decide, although other commits are approved.
            return ANY_RESULT;
        }
        let tags = self.list_possible_tags(release);
        let prospects: Vec<ExpectedTagChange> =
            tags.iter().map(|tag| self.predict_tag(model, release, tag)).collect();
        let has = |prospect| prospects.contains(&prospect);
        let gets_no_named_tag = !self.promotion.tags.is_empty() && !has(ExpectedTagChange::NamesTheRelease);
        if release.has_pending_version()
            || has(ExpectedTagChange::Unspecified)
            || has(ExpectedTagChange::Blocked)
        {
            // `check_success` finds an exit code 0 that is wrong.
            return &[0, 1, 3];
        }
        match (gets_no_named_tag, has(ExpectedTagChange::Yields)) {
            (false, false) => &[0],
            (false, true) => &[0, 3],
            (true, false) => &[1],
            (true, true) => &[0, 1, 3],
        }
    }

    /// Whether the state of the registry determines the result. It does not if the target has other votes than the
    /// origin, or if the release log has another result of the same build.
    pub fn is_predictable(&self, model: &Model) -> bool {
        let in_origin = model.find_image(RepositoryRole::Origin, &self.promotion.source);
        let both = in_origin.zip(self.find_release(model));
        both.is_none_or(|(in_origin, release)| {
            in_origin.commits == release.commits && !release.is_contradicted
        })
    }
}

pub fn check_result(before: &Model, request: &Request<'_>, outcome: &Outcome) -> CheckResult {
    let Some(release) = request.find_release(before) else {
        return check_exit_code(outcome, &[1, 2], "promote of a missing image");
    };
    require!(request.approves(&release) || !outcome.is_success(), NoWrongApproval, "{release} was promoted");
    require!(
        outcome.code != Some(1) || outcome.tag_writes.is_empty(),
        OnlyApprovedWrites,
        "{release} was refused, but tags were written"
    );
    check_exit_code(outcome, request.expect_exit_codes(before, &release), &format!("promote of {release}"))
}

/// Checks the tags after exit code 0.
pub fn check_success(before: &Model, after: &Model, request: &Request<'_>, outcome: &Outcome) -> CheckResult {
    let Some(release) = request.find_release(before).filter(|_| outcome.is_success()) else { return Ok(()) };
    let (place, named_tags) = (request.promotion.target, &request.promotion.tags);
    // Without `--tag`, the blocked tag of one version does not stop the other versions.
    let skips_blocked =
        named_tags.is_empty() && release.commits.iter().flat_map(|commit| &commit.refs).count() > 1;
    for tag in request.list_required_tags(&release) {
        let fit = release.fit_tag(&tag);
        require!(fit != Fit::Refused, NoWrongApproval, "`{tag}` does not accept {release}");
        if release.fit_tag_by(&tag, request.expected_commit()) == Fit::Prerelease
            || skips_blocked && request.predict_tag(before, &release, &tag) == ExpectedTagChange::Blocked
        {
            continue;
        }
        let named = after.find_image(place, &tag);
        let is_right = named.as_ref().is_some_and(|image| {
            image.digest == release.digest
                || after.classify(&tag).is_mutable()
                    && image.is_approved()
                    && image.fit_as_holder(&tag) >= fit
        });
        let named = named.map_or("nothing".to_owned(), |image| image.to_string());
        require!(is_right, TagsAfterSuccess, "{release} was promoted, and `{tag}` names {named}");
    }
    let has_a_tag =
        named_tags.iter().any(|tag| after.repository(place).tags.get(tag) == Some(&release.digest));
    let has_effect = named_tags.is_empty() || has_a_tag || !outcome.tag_writes.is_empty();
    require!(has_effect, TagsAfterSuccess, "{release} has none of the tags {named_tags:?}");
    Ok(())
}

/// Checks that no `newest` tag was written for an older release than a version tag names.
pub fn check_newest_tags(
    before: &Model,
    after: &Model,
    request: &Request<'_>,
    outcome: &Outcome,
) -> CheckResult {
    if !outcome.is_success() || request.has(PromoteOption::AllowRollback) {
        return Ok(());
    }
    for write in outcome.tag_writes.iter().filter(|write| after.classify(&write.tag) == TagKind::Newest) {
        let (place, tag) = (write.place, &write.tag);
        let Some((image, highest)) =
            after.find_image(place, tag).zip(after.find_highest_version_tag(place, tag))
        else {
            continue;
        };
        // A build without a version replaces another such build without a search.
        let has_no_version =
            |image: &Image| matches!(image.fit_as_holder(tag), Fit::Accepted(Position { version: None, .. }));
        let previous = write.seen.as_ref().and_then(|digest| before.find_image(place, digest));
        if has_no_version(&image) && previous.as_ref().is_some_and(has_no_version) {
            continue;
        }
        let is_newest =
            matches!(image.fit_tag(tag), Fit::Accepted(position) if position.version >= Some(highest));
        require!(
            is_newest,
            TagsAfterSuccess,
            "`{tag}` moved to {image}, but `{highest}` is a newer release (fault: {:?})",
            outcome.fault
        );
    }
    Ok(())
}
