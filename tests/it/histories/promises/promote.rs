//! The promises about the result of `promote`: its exit code, and the tags at its end.

use std::collections::BTreeSet;

use super::{ANY_RESULT, CheckResult, check_exit_code};
use crate::histories::git::{Commit, GitRef, Version};
use crate::histories::model::{
    ApprovedCommit, Completeness, Fit, Holder, Image, Model, Position, TagKind, TagRules,
};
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
    /// Another tag names a newer release. The tag moves there, because it is not on an approved release.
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
    fn find_image(&self, model: &Model) -> Option<Image> {
        let votes = model.list_votes(self.promotion.target).map(|stored| &stored.vote);
        let mut image = model.judge_image(RepositoryRole::Origin, &self.promotion.source, votes)?;
        image.version_tags = model.find_version_tags(self.promotion.target, &image.digest, &image.statements);
        Some(image)
    }

    /// The image to promote, with only the commits that get tags. It has none if a named commit is not approved.
    pub fn find_release(&self, model: &Model) -> Option<Image> {
        let image = self.find_image(model)?;
        let Promotion { source, tags, .. } = self.promotion;
        let (mut named, versions): (BTreeSet<Commit>, Vec<Version>) =
            tags.iter().chain([source]).filter_map(|tag| image.find_named_release(tag)).unzip();
        if source.starts_with("git-") || self.expected_commit().is_some() {
            named.insert(self.commit);
        }

        let own_versions = self.list_named_versions(&image);
        let mut release = image.clone();
        for commits in [&mut release.commits, &mut release.staged_commits] {
            commits.retain(|approved| named.is_empty() || named.contains(&approved.commit));
            let has_quorum = |(commit, version): &(Commit, Version)| {
                commits.iter().any(|approved| {
                    approved.commit == *commit && approved.refs.contains(&GitRef::Tag(*version))
                })
            };
            if !own_versions.iter().all(has_quorum)
                || commits.len() < named.len()
                || named.len() > 1 && image.time.is_some()
            {
                commits.clear();
            }
            commits
                .retain(|approved| self.expected_commit().is_none_or(|expected| expected == approved.commit));

            for approved in commits {
                let commit = approved.commit;
                if own_versions.iter().any(|(named, _)| *named == commit) {
                    let is_named = |version| own_versions.contains(&(commit, version));
                    approved.refs.retain(|git_ref| git_ref.version().is_none_or(is_named));
                    approved.pending_versions.clear();
                }
                let highest = approved.list_versions().max();
                *approved = image.without_other_indexes(
                    approved,
                    if versions.is_empty() { highest.as_slice() } else { &versions },
                );
            }
        }

        // A version without the votes for production only reaches staging.
        if image.tag_rules == TagRules::Environments && tags.is_empty() {
            release.commits.retain(|approved| match versions.first() {
                Some(named) => !approved.pending_versions.contains(named),
                None => approved.pending_versions.last().copied() <= approved.list_versions().max(),
            });
        }
        Some(release)
    }

    /// The only versions that the promotion waits for and writes: those of `--tag`, or else of the source tag or the job.
    fn list_named_versions(&self, image: &Image) -> Vec<(Commit, Version)> {
        let Promotion { source, tags, git_ref, .. } = self.promotion;
        let in_tags: Vec<_> = tags.iter().filter_map(|tag| image.find_named_release(tag)).collect();
        if !in_tags.is_empty() {
            return in_tags;
        }

        let has_versions = image.list_stated_versions(self.commit).next().is_some();
        let of_job = git_ref.and_then(GitRef::version).filter(|_| has_versions);
        image
            .find_named_release(source)
            .or(of_job.map(|version| (self.commit, version)))
            .into_iter()
            .collect()
    }

    /// Whether an undisturbed promotion must succeed.
    pub fn must_succeed(&self, model: &Model) -> bool {
        self.find_release(model).is_some_and(|release| self.expect_exit_codes(model, &release) == [0])
    }

    pub fn approves(&self, release: &Image) -> bool {
        let Promotion { source, tags, target, .. } = self.promotion;
        // A copy needs the quorum of `verify`.
        let needs_production = *target != RepositoryRole::Origin || tags.iter().any(|tag| tag != "staging");
        let commits = if needs_production { &release.commits } else { &release.staged_commits };
        let at_quorum = Image { commits: commits.clone(), ..release.clone() };

        // `--tag` can name another version of the source's commit.
        let is_further_version = |version: Version| {
            release.commits_with_quorum.iter().any(|whole| {
                whole.refs.contains(&GitRef::Tag(version))
                    && commits.iter().any(|own| own.commit == whole.commit)
            })
        };
        let must_fit_source =
            Version::parse(source).is_some_and(|version| version.is_final && !is_further_version(version));
        at_quorum.is_approved() && !(must_fit_source && at_quorum.fit_tag(source) == Fit::Refused)
    }

    /// Whether the request names its release. It does not if its version tag was moved to another image by hand.
    fn names_release(&self, release: &Image) -> bool {
        let source = &self.promotion.source;
        source.starts_with("git-")
            || self.expected_commit().is_some()
            || release.find_named_release(source).is_some()
    }

    /// The tags that the promotion must handle. A pre-release gets none if its commit has a higher version.
    fn list_tags(&self, release: &Image) -> BTreeSet<String> {
        if !self.promotion.tags.is_empty() {
            return self.promotion.tags.iter().cloned().collect();
        }

        let highest = release.list_versions().max();
        let versions =
            release.list_versions().filter(|version| version.is_final || Some(*version) == highest);
        let refs = versions.map(GitRef::Tag).chain([GitRef::Main]);
        let tags = refs.flat_map(|git_ref| release.tag_rules.list_tags(git_ref)).chain(["latest".to_owned()]);
        tags.filter(|tag| matches!(release.fit_tag(tag), Fit::Accepted(_))).collect()
    }

    fn predict_tag(&self, model: &Model, release: &Image, tag: &str) -> ExpectedTagChange {
        let fit = release.fit_tag(tag);
        match fit {
            Fit::Accepted(_) => {}
            Fit::Refused => return ExpectedTagChange::Blocked,
            Fit::Prerelease | Fit::Unspecified => return ExpectedTagChange::Unspecified,
        }

        let place = self.promotion.target;
        let current = model.find_image(place, tag).map(|current| current.beside_promoted(release));
        let change = current.as_ref().map_or(ExpectedTagChange::NamesTheRelease, |current| {
            self.predict_move(model, release, tag, current)
        });
        let is_in_place = current.as_ref().is_some_and(|current| current.digest == release.digest);
        if change != ExpectedTagChange::NamesTheRelease
            || is_in_place
            || self.has(PromoteOption::AllowRollback)
        {
            return change;
        }
        if model.is_marked(place, &release.digest, tag) {
            return ExpectedTagChange::Blocked;
        }

        let mut others = model
            .list_release_tags(place)
            .filter_map(|(_, digest)| Some(model.find_image(place, digest)?.beside_promoted(release)));
        let is_behind = model.classify(tag).is_mutable()
            && others.any(|image| {
                image.digest != release.digest
                    && image.fit_as_holder(tag) > fit
                    && !model.is_marked(place, &image.digest, tag)
            });
        if !is_behind {
            return change;
        }
        if !current.is_some_and(|current| self.may_be_rolled_back(model, release, tag, &current)) {
            return ExpectedTagChange::Yields;
        }

        // Without a higher version tag, the manual does not promise that the newer release is found.
        let highest = model.find_highest_version_tag(place, tag);
        let is_found = model.classify(tag) == TagKind::Newest
            && matches!(fit, Fit::Accepted(Position { version: Some(own), .. }) if Some(own) < highest);
        if is_found { ExpectedTagChange::Blocked } else { ExpectedTagChange::Unspecified }
    }

    /// Whether a tag must not go from its `current` image to a release that the request does not name (invariant 17).
    pub fn may_be_rolled_back(&self, model: &Model, release: &Image, tag: &str, current: &Image) -> bool {
        !current.is_withdrawn_for(tag) && matches!(current.fit_as_holder(tag), Fit::Accepted(_))
            || !self.adopted.contains(&current.digest)
                && self.adopts_as_previous(model, release, tag, current)
    }

    /// Whether a tag leaves its `current` image.
    fn predict_move(&self, model: &Model, release: &Image, tag: &str, current: &Image) -> ExpectedTagChange {
        use ExpectedTagChange::{Blocked, NamesTheRelease, StaysOnNewer, Unspecified};
        let kind = model.classify(tag);
        let fit = release.fit_tag(tag);
        let is_adopted = self.adopted.contains(&current.digest);
        let is_previous = self.adopts_as_previous(model, release, tag, current);
        let may_move_back = self.has(PromoteOption::AllowRollback);

        match current.as_holder(tag) {
            _ if current.digest == release.digest => NamesTheRelease,
            _ if kind == TagKind::Immutable => Blocked,
            _ if current.completeness == Completeness::Some => Unspecified,
            _ if current.completeness == Completeness::None => NamesTheRelease,
            _ if current.is_withdrawn_for(tag) => NamesTheRelease,
            Holder::Stranger
                if is_previous && matches!(self.promotion.meanwhile, ConcurrentEvent::Rival { .. }) =>
            {
                Unspecified
            }
            Holder::Stranger | Holder::Former(_) if is_adopted || is_previous => NamesTheRelease,
            Holder::Former(_) | Holder::Release(_) if may_move_back => NamesTheRelease,
            Holder::Former(held)
                if Fit::Accepted(held) <= fit && !self.has_higher_tag(model, release, tag, current) =>
            {
                NamesTheRelease
            }
            Holder::Stranger | Holder::Former(_) => Blocked,
            Holder::Release(held) if held <= fit => NamesTheRelease,
            Holder::Release(_) if kind == TagKind::Forward || !current.is_logged && !is_adopted => Blocked,
            Holder::Release(_) if current.is_valid_release() => StaysOnNewer,
            Holder::Release(_) => Unspecified,
        }
    }

    /// Whether `--adopt previous` lets a tag leave its `current` image.
    pub fn adopts_as_previous(&self, model: &Model, release: &Image, tag: &str, current: &Image) -> bool {
        let place = self.promotion.target;
        let repository = model.repository(place);
        let platforms: Vec<&str> =
            repository.find(&current.digest).into_iter().flat_map(|index| index.children()).collect();
        let has_votes =
            model.list_votes(place).any(|stored| platforms.contains(&stored.vote.subject.as_str()));
        let is_blocked =
            self.has_higher_tag(model, release, tag, current) && !self.has(PromoteOption::AllowRollback);
        if !self.has(PromoteOption::AdoptPrevious) || has_votes || is_blocked {
            return false;
        }

        let is_accepted = |version: &Version| release.tag_rules.accepts_ref(tag, GitRef::Tag(*version));
        let own: BTreeSet<Version> = release
            .commits_for(tag)
            .iter()
            .flat_map(ApprovedCommit::list_versions)
            .filter(is_accepted)
            .collect();
        let version_tags = (model.list_release_tags(place))
            .filter(|(name, _)| model.classify(name) == TagKind::Immutable)
            .filter_map(|(name, digest)| {
                let name = name.trim_start_matches('v');
                Some((Version::parse(name).or_else(|| Version::parse(&format!("{name}.0")))?, digest))
            });

        // A rival can create a version tag after the process has listed the tags.
        let has_rival = matches!(self.promotion.meanwhile, ConcurrentEvent::Rival { .. });
        let Some(&new) = own.last() else { return false };
        let lower: Vec<_> = version_tags
            .filter(|(version, _)| *version < new && !own.contains(version))
            .map(|(version, digest)| (version, *digest == current.digest))
            .filter(|(_, is_current)| *is_current || !has_rival)
            .collect();

        let previous = lower.iter().filter(|(version, _)| is_accepted(version)).max();
        let is_prerelease = |version: Version| version.to_final() == new;
        previous.is_some_and(|(_, is_current)| *is_current)
            || lower.iter().any(|&(version, is_current)| is_current && is_prerelease(version))
    }

    /// Whether a tag with a higher version than the release names the `current` image.
    fn has_higher_tag(&self, model: &Model, release: &Image, tag: &str, current: &Image) -> bool {
        if release.tag_rules.follows_branch(tag) {
            return false;
        }

        let parse = |tag: &String| {
            Version::parse(tag.trim_start_matches('v')).or_else(|| Version::parse(&format!("{tag}.0")))
        };
        let versions = release
            .commits_for(tag)
            .iter()
            .flat_map(|commit| commit.refs.iter().filter_map(|git_ref| git_ref.version()));
        let own = versions.max().or_else(|| self.promotion.tags.iter().filter_map(parse).max());

        let same_image =
            model.list_release_tags(self.promotion.target).filter(|(_, digest)| **digest == current.digest);
        let mut higher =
            same_image.filter_map(|(other, _)| parse(other)).filter(|version| Some(*version) > own);
        if model.classify(tag) == TagKind::Forward {
            return own.is_some() && higher.next().is_some();
        }
        higher.any(|version| release.tag_rules.accepts_ref(tag, GitRef::Tag(version)))
    }

    /// The exit codes of an undisturbed promotion.
    fn expect_exit_codes(&self, model: &Model, release: &Image) -> &'static [i32] {
        if !self.is_predictable(model) {
            return ANY_RESULT;
        }
        if !self.approves(release) {
            return &[1];
        }
        if release.has_pending_version() || !self.names_release(release) {
            return &[0, 1];
        }

        let changes: Vec<ExpectedTagChange> =
            self.list_tags(release).iter().map(|tag| self.predict_tag(model, release, tag)).collect();
        let has = |change| changes.contains(&change);
        let gets_no_named_tag = !self.promotion.tags.is_empty() && !has(ExpectedTagChange::NamesTheRelease);
        if has(ExpectedTagChange::Blocked) {
            &[1]
        } else if has(ExpectedTagChange::Unspecified) || gets_no_named_tag && has(ExpectedTagChange::Yields) {
            // `check_success` finds an exit code 0 that is wrong.
            &[0, 1]
        } else if gets_no_named_tag {
            &[1]
        } else {
            &[0]
        }
    }

    /// Whether the state of the registry determines the result. It does not if the target has other votes than the
    /// origin, or if the release log has another result of the same build.
    pub fn is_predictable(&self, model: &Model) -> bool {
        let in_origin = model.find_image(RepositoryRole::Origin, &self.promotion.source);
        let both = in_origin.zip(self.find_image(model));
        both.is_none_or(|(in_origin, release)| {
            in_origin.commits == release.commits
                && in_origin.staged_commits == release.staged_commits
                && !release.is_contradicted
        })
    }
}

pub fn check_result(before: &Model, request: &Request<'_>, outcome: &Outcome) -> CheckResult {
    let Some(release) = request.find_release(before) else {
        // A version without its tag stands for its candidate. The promises of each write apply to the image that was found.
        let source = &request.promotion.source;
        let has_votes = Version::parse(source).is_some_and(|version| {
            let mut images =
                before.repository(RepositoryRole::Origin).tags.keys().filter(|tag| tag.starts_with("git-"));
            images.any(|tag| {
                let image = before.find_image(RepositoryRole::Origin, tag);
                image.is_some_and(|image| {
                    (0..10).any(|commit| image.list_stated_versions(Commit(commit)).any(|own| own == version))
                })
            })
        });
        let codes: &[i32] = if has_votes { &[0, 1, 2] } else { &[1, 2] };
        return check_exit_code(outcome, codes, "promote of a missing image");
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
    if !request.names_release(&release) && release.staged_commits.len() > 1 {
        return Ok(());
    }

    for tag in request.list_tags(&release) {
        let fit = release.fit_tag(&tag);
        require!(fit != Fit::Refused, NoWrongApproval, "`{tag}` does not accept {release}");
        if fit == Fit::Prerelease {
            continue;
        }
        let named = after.find_image(place, &tag);
        let is_right = named.as_ref().is_some_and(|image| {
            image.digest == release.digest
                || after.classify(&tag).is_mutable() && image.fit_as_holder(&tag) >= fit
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
        let has_no_version = |fit: Fit| matches!(fit, Fit::Accepted(Position { version: None, .. }));
        let previous = write.seen.as_ref().and_then(|digest| before.find_image(place, digest));
        let promoted = request.find_release(before).filter(|release| release.digest == image.digest);
        // The request selects the commit, also if the index has a further one with a version.
        let fit = promoted.map_or_else(|| image.fit_as_holder(tag), |release| release.fit_tag(tag));
        if has_no_version(fit) && previous.is_some_and(|previous| has_no_version(previous.fit_as_holder(tag)))
        {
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
