//! Which release of an image a request means. All commands, the webhook, nodes and the release page use
//! [`ReleaseSelector::select_release`].
//!
//! If the request names a release, that release decides. Otherwise the release with the highest [`Preference`] does.
//! An approved release only replaces a disputed one by facts that its quorum states: see [`disputes`].
//! A promotion may only mean some versions of the selected commit: see [`versions`].

mod disputes;
mod versions;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use quorate_types::oci::Tag;
use quorate_types::reason::Reason;

use super::image_under_check::ImageUnderCheck;
use super::ownership::{IndexOwnership, VersionTagTarget};
use super::refusal::Refusal;
use super::release::{Release, ReleaseFacts, ReleaseSortKey};
use super::release_names::ReleaseName;
use super::tally::GroupOutcome;
use super::vote::VoteGroup;
use crate::attestation::CommitHash;
use crate::policy::model::ImageRule;
use crate::policy::model::tag::{ReleaseOrder, TagKind, TagMismatch};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::question::{CommitHints, ReleaseExpectations, VerdictPurpose};

/// A request, and the releases of its image.
pub(super) struct ReleaseSelector<'a> {
    rule: &'a ImageRule,
    candidate: &'a ImageUnderCheck,
    pub(super) releases: &'a [Release],
    expected: &'a ReleaseExpectations,
    hints: &'a CommitHints,
    ownership: IndexOwnership<'a>,
    /// The parts of the request that name a release.
    pub(super) names: Vec<ReleaseName<'a>>,
    has_approved_release: bool,
}

/// The release that a request means.
#[derive(Default)]
pub(super) struct Selection {
    /// The release that decides. `None` if no builder has voted for it.
    pub release: Option<Release>,
    /// Further approved releases that a promotion names, as in `--tag 1.4.2,1.5.0`.
    pub also_named: Vec<Release>,
    /// Why the request does not fit the release, although the release is approved.
    pub refusal: Option<Refusal>,
    /// A version that a promotion needs, and that too few votes state.
    pub awaited: Option<AwaitedVersion>,
}

/// A version whose git tag still lacks votes.
pub(crate) struct AwaitedVersion {
    pub version: ReleaseVersion,
    pub group: VoteGroup,
    /// Whether the request names the version.
    pub is_named: bool,
}

/// Sorts the releases of an image for a request. Earlier fields take precedence.
///
/// In each example, the releases have the same images, and all earlier fields are equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Preference<'a> {
    /// 1.4.2 and 1.5.0 each have their own index. For the index under the tag `1.4.2`, 1.4.2 wins. Otherwise a
    /// promotion of this index would get the tags of 1.5.0.
    can_own_index: bool,
    /// With `promote --tag latest`, 1.4.2 wins over 1.5.0-rc.1, because `latest` accepts no pre-release.
    readiness: Readiness,
    /// If no release is approved, this selects the release for the report. A commit with a dissent wins over a commit
    /// with too few votes. Then a commit with two of three votes wins over a commit with one vote.
    progress: (GroupOutcome, usize),
    /// `None` for a release that is not approved.
    among_approved: Option<ApprovedPreference<'a>>,
    /// If two builds of `main` are otherwise equal, the higher sequence wins, and then the higher commit hash. So the
    /// order of the votes never matters.
    group: &'a VoteGroup,
}

/// Sorts approved releases. Earlier fields take precedence.
///
/// In each example, the releases share one index, and all earlier fields are equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ApprovedPreference<'a> {
    /// With `promote app:1.4`, 1.4.2 wins over 1.5.0, because the tag `1.4` does not accept 1.5.0.
    fits_source_tag: bool,
    /// With `--tag 1,1.4,2`, no release fits all tags. 1.4.2 fits two and wins over 2.0.0, so the refusal names only `2`.
    fitting_tags: usize,
    /// If the index has the commit time of 1.4.2, then 1.4.2 wins over 1.5.0, because its job assembled the index.
    has_time_of_index: bool,
    /// The position for each mutable tag of the request. For a `newest` tag, 1.5.0 wins over the later fix 1.4.3. For a
    /// `forward` tag, the later commit wins.
    positions: Vec<ReleaseSortKey<'a>>,
    /// `verify app@DIGEST` names no tag. Then 1.5.0 wins over 1.4.2, and both win over a commit without a version.
    version: Option<&'a ReleaseVersion>,
    /// The highest version of a promoted release that still lacks votes. If two commits are approved as builds of
    /// `main`, the commit with a first vote for `v1.5.0` wins. The promotion can then wait for this version.
    awaited_version: Option<&'a ReleaseVersion>,
    /// A commit with a quorum of full votes wins over a commit whose quorum needs provenances, which state no sequence.
    is_sequence_confirmed: bool,
}

/// How close a release is to the tags of a request. The examples are for `promote --tag 1.5`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Readiness {
    /// For example, a build of `main` with too few votes.
    Unapproved,
    /// For example, an approved 1.4.2.
    ApprovedWithoutTags,
    /// The release has a version, and would get the tags with more votes. For example, 1.5.0 with one of two votes. It
    /// wins over an approved 1.4.2, so the promotion lacks votes instead of failing with `tag-version`.
    WaitingVersion,
    /// For example, an approved 1.5.0.
    Ready,
}

impl<'a> ReleaseSelector<'a> {
    /// Finds the releases that the options and tags of a request name.
    pub(super) fn resolve_names(
        rule: &'a ImageRule,
        candidate: &'a ImageUnderCheck,
        releases: &'a [Release],
        expected: &'a ReleaseExpectations,
        hints: &'a CommitHints,
    ) -> Self {
        let by_option = expected.commit.as_ref().map(|commit| ReleaseName::Commit(commit.as_str()));
        // With `--expect-commit`, a hash that no vote states is not taken for a commit.
        let by_source = (hints.source_tag.as_ref())
            .and_then(|tag| ReleaseName::in_source_tag(tag, rule, releases))
            .filter(|name| by_option.is_none() || name.matches_any(releases));
        let by_tags =
            expected.named_tags().iter().filter_map(|tag| ReleaseName::in_release_tag(tag, rule, releases));

        let mut names: Vec<_> = by_option.into_iter().chain(by_source).chain(by_tags).collect();
        if names.is_empty()
            && let Some(version) = parse_version_of_job(rule, hints)
        {
            names.extend(ReleaseName::of_stated_version(&version, releases));
        }

        Self {
            rule,
            candidate,
            releases,
            expected,
            hints,
            ownership: IndexOwnership::new(
                rule,
                candidate,
                releases.iter().map(|release| release.group.sequence),
            ),
            names,
            has_approved_release: releases.iter().any(Release::is_approved),
        }
    }

    /// Selects the release that decides the request. `settled` is the result of an earlier selection for the request.
    pub(super) fn select_release(&self, settled: Option<&VoteGroup>) -> Selection {
        let mut selected = if let Some(group) = settled {
            self.releases.iter().filter(|release| release.group == *group).collect()
        } else if self.names.is_empty() {
            Vec::from_iter(self.choose_unnamed_release())
        } else {
            self.find_named_releases()
        };

        let unapproved = selected.iter().copied().find(|release| !release.is_approved());
        if let Some(unapproved) = unapproved.or_else(|| self.find_bypassed_dispute(&selected, settled)) {
            return self.select_unapproved(unapproved);
        }

        let conflict = self.refuse_shared_index(&selected);
        // Only the expected commit gets tags.
        if self.expected.commit.is_some() {
            selected.truncate(1);
        }
        let limit = |release: &Release| release.limited_to(&self.list_counted_versions(release));
        selected.sort_by_cached_key(|release| Reverse((limit(release).version().cloned(), &release.group)));

        let mut releases =
            selected.iter().map(|release| self.without_versions_of_other_indexes(&limit(release)));
        Selection {
            release: releases.next(),
            also_named: releases.collect(),
            refusal: conflict.or_else(|| self.refuse_tag_of_image(&selected)),
            awaited: self.find_awaited_version(&selected),
        }
    }

    /// If the commit lacks votes, the report only counts and advises those for the promoted version.
    fn select_unapproved(&self, release: &Release) -> Selection {
        let versions = self.list_counted_versions(release);
        let limited = release.limited_to(&versions);
        let has_other_versions = limited.stated.versions != release.stated.versions;

        let awaited = (versions.into_iter().max())
            .filter(|_| has_other_versions && release.outcome == GroupOutcome::Short)
            .map(|version| self.await_version(version, release));
        Selection { release: Some(limited), awaited, ..Selection::default() }
    }

    fn await_version(&self, version: ReleaseVersion, release: &Release) -> AwaitedVersion {
        let is_named = self.list_named_versions(release).contains(&version);
        AwaitedVersion { version, group: release.group.clone(), is_named }
    }

    /// Whether a vote for this commit is about the commit that the request names, if it names one.
    pub(super) fn expects_commit(&self, commit: &CommitHash) -> bool {
        match self.names.first() {
            Some(ReleaseName::Commit(digits)) => commit.as_str().starts_with(digits),
            Some(ReleaseName::Version(_)) | None => true,
        }
    }

    /// A release for each name. Empty if a named commit has no vote.
    fn find_named_releases(&self) -> Vec<&'a Release> {
        let mut named: Vec<&Release> = Vec::new();
        for &name in &self.names {
            if named.iter().any(|release| name.matches(release)) {
                continue;
            }

            // Several commits can state one version, after a git tag was moved, or in a false vote. An approved
            // commit comes first, so that one false vote for `v1.4.2` cannot block the real 1.4.2.
            let best = self.releases.iter().filter(|release| name.matches(release)).max_by_key(|release| {
                let preference = self.rank_release(release);
                let is_confirmed =
                    name.version().is_some_and(|version| release.confirmed.versions.contains(version));
                (release.is_approved(), preference.readiness, is_confirmed, preference)
            });
            let Some(best) = best else { return Vec::new() };
            named.push(best);
        }
        named
    }

    /// The release for a request that names none.
    fn choose_unnamed_release(&self) -> Option<&'a Release> {
        let best = self.releases.iter().max_by_key(|release| self.rank_release(release))?;

        let checked_out = (self.releases.iter())
            .filter(|release| Some(&release.group.commit) == self.hints.checked_out_commit.as_ref())
            .max_by_key(|release| self.rank_release(release));
        // The checkout may only be there for the policy.
        match checked_out {
            Some(release) if self.can_own_index(release) && self.adds_or_advances_tag(release, best) => {
                Some(release)
            }
            _ => Some(best),
        }
    }

    fn rank_release(&self, release: &'a Release) -> Preference<'a> {
        Preference {
            can_own_index: self.can_own_index(release),
            readiness: self.find_readiness(release),
            progress: (release.outcome, release.agreeing_operators),
            among_approved: if release.is_approved() {
                Some(self.rank_approved_release(release))
            } else {
                None
            },
            group: &release.group,
        }
    }

    fn rank_approved_release(&self, release: &'a Release) -> ApprovedPreference<'a> {
        let facts = &release.confirmed;
        let tags = self.expected.named_tags();
        let positions = (tags.iter())
            .filter_map(|tag| facts.position_under_tag(tag).ok())
            .filter(|position| position.tag_kind != TagKind::Immutable);
        // An index under an existing tag has the position of its best release, whatever its time is.
        let follows_time = !matches!(self.expected.purpose, VerdictPurpose::Leave(_));

        ApprovedPreference {
            fits_source_tag: self.hints.source_tag.iter().all(|tag| facts.position_under_tag(tag).is_ok()),
            fitting_tags: tags.iter().filter(|tag| self.find_mismatch(facts, tag).is_none()).count(),
            has_time_of_index: follows_time && self.ownership.has_time_of(release.group.sequence),
            positions: positions.map(|position| position.sort_key()).collect(),
            version: release.version(),
            awaited_version: if self.is_promotion() { release.stated.versions.last() } else { None },
            is_sequence_confirmed: release.is_sequence_confirmed,
        }
    }

    fn can_own_index(&self, release: &Release) -> bool {
        if self.is_under_branch_tag() {
            return self.can_own_index_as(release, &[]);
        }
        if !release.confirmed.versions.is_empty() {
            return self.can_own_index_as(release, &release.confirmed.versions);
        }

        // One builder could state a version whose tag names another index. That must neither hide a dispute, nor take
        // its position from the release under a tag.
        let is_under_tag = release.is_approved() && matches!(self.expected.purpose, VerdictPurpose::Leave(_));
        let is_protected = is_under_tag || release.outcome.is_disputed();
        self.can_own_index_as(release, &release.stated.versions)
            || is_protected && self.can_own_index_as(release, &[])
    }

    /// Whether the index can belong to a release, if it has these versions.
    fn can_own_index_as(&self, Release { group, .. }: &Release, versions: &[ReleaseVersion]) -> bool {
        self.ownership.can_belong_to(group.sequence, group.target.as_deref(), versions)
    }

    fn find_readiness(&self, release: &Release) -> Readiness {
        let may_wait = self.has_approved_release && !self.expected.purpose.is_check();

        if release.is_approved() && self.gets_requested_tags(&release.confirmed) {
            Readiness::Ready
        } else if may_wait && !release.version_names.is_empty() && self.gets_requested_tags(&release.stated) {
            Readiness::WaitingVersion
        } else if release.is_approved() {
            Readiness::ApprovedWithoutTags
        } else {
            Readiness::Unapproved
        }
    }

    /// Whether all tags of the request accept a release. A promotion without tags needs one tag of the policy.
    fn gets_requested_tags(&self, facts: &ReleaseFacts) -> bool {
        match self.expected.named_tags() {
            [] if self.is_promotion() => !facts.obtainable_tags().is_empty(),
            tags => tags.iter().all(|tag| self.find_mismatch(facts, tag).is_none()),
        }
    }

    /// Why a tag of the request does not accept a release.
    fn find_mismatch(&self, facts: &ReleaseFacts, tag: &Tag) -> Option<TagMismatch> {
        let mismatch = match self.expected.purpose {
            VerdictPurpose::Promote(_) => facts.position_for_tag(tag).err(),
            VerdictPurpose::Verify => facts.find_mismatch_in_check(tag),
            VerdictPurpose::Leave(_) => facts.position_under_tag(tag).err(),
            VerdictPurpose::VerifyPinned(_) => {
                (!facts.has_version_of_tag(tag)).then_some(TagMismatch::Version)
            }
        };
        mismatch.filter(|mismatch| *mismatch != TagMismatch::NoRule)
    }

    /// Whether a release, with all its votes, would give the index a tag or a position that `other` does not give it.
    fn adds_or_advances_tag(&self, release: &Release, other: &Release) -> bool {
        if self.source_version_tag().is_some_and(|tag| !release.stated.has_version_of_tag(tag)) {
            return false;
        }

        let own = self.list_positions(&release.stated);
        let others =
            if other.is_approved() { self.list_positions(&other.confirmed) } else { BTreeMap::new() };
        self.gets_requested_tags(&release.stated)
            && own.iter().any(|(tag, order)| Some(order) > others.get(tag))
    }

    /// The position of a release for each tag that the promotion would give it.
    fn list_positions(&self, facts: &ReleaseFacts) -> BTreeMap<Tag, ReleaseOrder> {
        let tags = match self.expected.named_tags() {
            [] => Vec::from_iter(facts.obtainable_tags()),
            tags => tags.to_vec(),
        };
        tags.iter()
            .filter_map(|tag| Some((tag.clone(), facts.position_for_tag(tag).ok()?.release_order())))
            .collect()
    }

    /// One commit can have several versions, each with its own index. This index does not get their tags.
    fn without_versions_of_other_indexes(&self, release: &Release) -> Release {
        let mut requested: Vec<_> = self.names.iter().filter_map(|name| name.version()).collect();
        // If the tag of the promoted version is taken, the promotion must fail, and not leave the version out.
        if requested.is_empty() && self.is_promotion() {
            requested.extend(release.version());
        }
        let is_kept = |version: &ReleaseVersion| {
            let target = self.ownership.find_tag_target(release.group.target.as_deref(), version);
            target != VersionTagTarget::OtherIndex || requested.contains(&version)
        };

        let mut narrowed = release.clone();
        if release.confirmed.versions.iter().any(is_kept) {
            narrowed.confirmed.retain_versions(is_kept);
        }
        narrowed
    }

    /// An index with the time of a commit must not get the tags of several commits.
    fn refuse_shared_index(&self, selected: &[&Release]) -> Option<Refusal> {
        let [first, second, ..] = selected else { return None };
        if !self.is_promotion() || self.candidate.commit_time().is_none() {
            return None;
        }

        let detail = format!(
            "the request names {} and {}, but the index has the time of one commit",
            first.describe(),
            second.describe()
        );
        Some(Refusal { reason: Reason::SeveralReleases, detail })
    }

    /// Refuses the tag by which the request names the image. The plan of a promotion checks the tags that it writes.
    fn refuse_tag_of_image(&self, selected: &[&Release]) -> Option<Refusal> {
        let release = selected.first()?;

        if let Some(tag) = self.source_version_tag()
            && !selected.iter().any(|release| release.confirmed.has_version_of_tag(tag))
        {
            return release.explain_mismatch(tag, TagMismatch::Version);
        }

        let tag = self.expected.checked_tag()?;
        release.explain_mismatch(tag, self.find_mismatch(&release.confirmed, tag)?)
    }

    /// The tag of a promoted image, if it is a plain version or line. Tags such as `57` or `1.4.2-next` mark candidates.
    fn source_version_tag(&self) -> Option<&'a Tag> {
        let tag = self.hints.source_tag.as_ref()?;
        let version = ReleaseVersion::from_tag(tag)?;
        (!version.is_prerelease() && !version.is_single_number() && !version.is_dashed_date()).then_some(tag)
    }

    /// A commit can have its quorum before all builders have voted for its git tag.
    fn find_awaited_version(&self, selected: &[&Release]) -> Option<AwaitedVersion> {
        if !self.is_promotion() {
            let release = selected.first()?;
            let version = self.find_version_of_log_entry(release)?;
            let lacks_votes = !release.confirmed.versions.contains(&version);
            return lacks_votes.then(|| self.await_version(version, release));
        }

        let mut open_tags: Vec<&Tag> =
            self.expected.named_tags().iter().chain(self.source_version_tag()).collect();
        open_tags.retain(|tag| {
            selected.iter().all(|release| self.find_mismatch(&release.confirmed, tag).is_some())
        });

        selected.iter().find_map(|release| {
            let version = (self.find_unconfirmed_version(release, &open_tags))
                .or_else(|| self.find_unvoted_version(release, &open_tags))?;
            Some(self.await_version(version, release))
        })
    }

    /// A version that the promotion needs, and that too few votes for the release state.
    fn find_unconfirmed_version(&self, release: &Release, open_tags: &[&Tag]) -> Option<ReleaseVersion> {
        let mut named = self.list_named_versions(release);
        if named.is_empty() {
            // A moving git tag such as `v1.4` limits nothing, but needs its votes if the request names it.
            let names = self.names.iter().filter(|name| name.matches(release));
            named.extend(names.filter_map(|name| name.version()).cloned());
        }

        let Release { confirmed, stated, .. } = release.limited_to(&self.list_counted_versions(release));
        let is_unconfirmed = |version: &&ReleaseVersion| !confirmed.versions.contains(version);
        let unconfirmed_name = named.iter().find(is_unconfirmed);
        if open_tags.iter().any(|tag| stated.position_for_tag(tag).is_ok()) {
            return unconfirmed_name.or(stated.versions.last()).cloned();
        }

        // The job of a pre-release needs the votes for its git tag. With them, it skips `latest`.
        let lacks_regular_quorum = |tag: &&Tag| confirmed.find_rule_without_regular_quorum(tag).is_some();
        if unconfirmed_name.is_some() && open_tags.iter().any(lacks_regular_quorum) {
            return unconfirmed_name.cloned();
        }

        let derives_tags = self.expected.named_tags().is_empty();
        if named.is_empty() {
            return stated.versions.last().filter(|version| derives_tags && is_unconfirmed(version)).cloned();
        }

        // The votes for another version of the commit, such as a pre-release, do not approve the named one.
        let facts = if derives_tags { &release.stated } else { &release.confirmed };
        unconfirmed_name.filter(|_| !facts.versions.is_empty()).cloned()
    }

    /// With `--wait`: a whole version in a tag, for which no builder has voted yet.
    fn find_unvoted_version(&self, release: &Release, open_tags: &[&Tag]) -> Option<ReleaseVersion> {
        if !self.hints.waits_for_votes {
            return None;
        }

        (open_tags.iter())
            .filter(|tag| !release.confirmed.has_version_of_tag(tag))
            .filter_map(|tag| self.rule.find_tag_rule(tag)?.parse_version_in_tag(tag))
            .find(|version| !version.is_release_line())
    }

    /// Whether the request is about the image under a tag that follows branches. Git tags must not change its position.
    fn is_under_branch_tag(&self) -> bool {
        let VerdictPurpose::Leave(tag) = &self.expected.purpose else { return false };
        self.rule.find_tag_rule(tag).is_some_and(|rule| !rule.build_filter.accepts_git_tags())
    }

    fn is_promotion(&self) -> bool {
        matches!(self.expected.purpose, VerdictPurpose::Promote(_))
    }
}

/// The version that the git ref of a job has for the image of this rule.
fn parse_version_of_job(rule: &ImageRule, hints: &CommitHints) -> Option<ReleaseVersion> {
    rule.parse_version_of_ref(hints.git_ref.as_deref()?)
}
