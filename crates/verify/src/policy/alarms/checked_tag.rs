//! A release tag, with the facts of its check that can excuse a refusal, or that choose its remedy.

use std::collections::BTreeSet;

use jiff::Timestamp;
use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;

use super::refusal_cause::RefusalCause;
use super::revoked_votes::{RevokedVotes, remove_revocations};
use super::voted_releases::{Agreement, VotedRelease, list_voted_releases};
use crate::policy::decision::decide;
use crate::policy::decision::image_under_check::ImageUnderCheck;
use crate::policy::decision::verdict::{Approval, Verdict, VerdictOutcome};
use crate::policy::decision::withdrawn_images::is_withdrawn_by_digest;
use crate::policy::model::names::{NameGuess, may_be_run_number};
use crate::policy::model::tag::TagKind;
use crate::policy::model::tag_role::{
    find_whole_version, has_whole_version, is_tag_for_version, is_tag_named_after,
};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::model::{ImageRule, Policy};
use crate::policy::question::{ImageEvidence, ReleaseExpectations};

/// A release tag that `verify` has judged.
#[derive(Debug, Clone)]
pub struct CheckedTag {
    pub(super) name: Tag,
    pub(super) kind: TagKind,
    /// The digest that the tag points to.
    pub(super) image: Digest,
    /// The version or line in the name.
    version_in_name: Option<ReleaseVersion>,
    /// The sequence and the version in the verdict. They may rest on a single statement.
    pub(super) stated_release: Option<(u64, ReleaseVersion)>,
    /// The releases that fit the tag and have the votes of a quorum, whether they are approved or not.
    pub(super) quorum_releases: Vec<VotedRelease>,
    /// The version of an approved tag.
    pub(super) approved_version: Option<ReleaseVersion>,
    /// The single number in an approved, immutable tag whose votes state no version, such as 7 in `main-5f1c2d9-7`.
    pub(super) run_number: Option<ReleaseVersion>,
    pub(super) refusal: Option<RefusedImage>,
}

#[derive(Debug, Clone)]
#[allow(clippy::struct_excessive_bools, reason = "each is an independent fact")]
pub(super) struct RefusedImage {
    pub(super) cause: RefusalCause,
    /// Set if the replacement of revoked votes helps to end the alarm.
    revoked_votes: Option<Box<RevokedVotes>>,
    only_lacks_revoked_votes: bool,
    pub(super) before_revocation: Option<ReleaseBeforeRevocation>,
    /// The lowest version of the reported release, if it is above the tag's, and the image is neither disputed nor withdrawn.
    pub(super) later_version: Option<ReleaseVersion>,
    /// Whether the policy withdraws each voted release of the image, by digest or by `min_sequence`.
    is_given_up: bool,
    has_expired_quorum: bool,
    pub(super) is_withdrawn_by_digest: bool,
    /// The versions that a quorum states, that fit the tag, and that are withdrawn by digest or by `min_sequence`.
    pub(super) withdrawn_versions: BTreeSet<ReleaseVersion>,
    /// Whether further votes for the tag's version would approve the image, if it were not withdrawn.
    pub(super) only_lacks_votes: bool,
    /// The sequence and the version, if this is the version tag of a release with too few votes, but some on each platform.
    pub(super) release_without_quorum: Option<(u64, ReleaseVersion)>,
    /// Whether the image has a dissent, or the quorum for a release that is not withdrawn. A clean-up must not delete these.
    pub(super) has_needed_statements: bool,
    /// Whether only the tag is wrong, because the image has the quorum for another release that is not withdrawn.
    is_other_release: bool,
}

/// The release of a tag that is not withdrawn, if its revoked votes counted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ReleaseBeforeRevocation {
    Approved,
    /// Either a release under a lower quorum, or a forgery with the stolen key.
    LackedVotes,
}

impl CheckedTag {
    /// `verdict` is the result of `verify` for the candidate under this tag.
    pub fn classify(
        policy: &Policy,
        candidate: &ImageUnderCheck,
        evidence: &ImageEvidence,
        now: Timestamp,
        name: &Tag,
        kind: TagKind,
        verdict: &Verdict,
    ) -> Self {
        let mut tag = Self::from_verdict(policy, candidate, evidence, now, name, kind, verdict);

        if let Some(image) = &mut tag.refusal
            && image.may_need_votes(tag.version_in_name.is_some())
            && let Some(revoked) = RevokedVotes::find(policy, candidate, evidence, now, name)
        {
            // A revocation also ends the dissents of its key, and missing votes can hide that a tag is wrong.
            let policy = &remove_revocations(policy);
            let expected = ReleaseExpectations { tag: Some(name.clone()), ..ReleaseExpectations::default() };
            let verdict = &decide(policy, candidate, evidence, now, &expected);
            let before = Self::from_verdict(policy, candidate, evidence, now, name, kind, verdict);

            let is_withdrawn = matches!(image.cause, RefusalCause::Withdrawn { .. });
            let had_no_alarm = before.refusal.is_none() || is_withdrawn && before.is_withdrawn_release();
            image.only_lacks_revoked_votes = had_no_alarm && revoked.are_only_gap();
            if !is_withdrawn {
                image.before_revocation = match &before.refusal {
                    None => Some(ReleaseBeforeRevocation::Approved),
                    Some(refused) if refused.is_other_release || refused.is_given_up => None,
                    Some(_) => matches!(verdict.outcome, VerdictOutcome::Short)
                        .then_some(ReleaseBeforeRevocation::LackedVotes),
                };
                image.cause = RefusalCause::TooFewVotes(Some(revoked.reason));
            }
            image.revoked_votes = Some(Box::new(revoked));
        }
        tag
    }

    /// The facts of a check, except for its revoked votes.
    fn from_verdict(
        policy: &Policy,
        candidate: &ImageUnderCheck,
        evidence: &ImageEvidence,
        now: Timestamp,
        name: &Tag,
        kind: TagKind,
        verdict: &Verdict,
    ) -> Self {
        let rules = &policy.rules_for_tags(candidate.repository(), std::slice::from_ref(name));
        let version_in_name = NameGuess::new(name, rules).into_promised_version();
        let voted =
            rules.iter().flat_map(|rule| list_voted_releases(policy, rule, candidate, evidence, now, name));
        let check = TagCheck {
            rules,
            name,
            version_of_tag: version_in_name.as_ref().filter(|_| kind == TagKind::Immutable),
            verdict,
            voted: voted.collect(),
            is_withdrawn_by_digest: is_withdrawn_by_digest(policy, candidate),
        };

        let approved = verdict.approval().map(|approval| check.describe_approval(approval));
        let approved_version = approved.as_ref().and_then(|release| release.version.clone());
        let run_number = check.version_of_tag.filter(|_| approved.is_some() && approved_version.is_none());
        let mut quorum_releases = check.list_quorum_releases(version_in_name.is_some());
        if quorum_releases.iter().all(|release| release.version != approved_version) {
            quorum_releases.extend(approved);
        }

        Self {
            name: name.clone(),
            kind,
            image: verdict.digest,
            stated_release: verdict.group.as_ref().map(|group| group.sequence).zip(verdict.version.clone()),
            quorum_releases,
            approved_version,
            run_number: run_number.cloned(),
            refusal: verdict.approval().is_none().then(|| check.describe_refusal(evidence)),
            version_in_name,
        }
    }

    pub fn name(&self) -> &Tag {
        &self.name
    }

    /// Whether a quorum states a version that fits the tag, and the policy withdraws it by digest or by `min_sequence`.
    pub fn is_withdrawn_release(&self) -> bool {
        self.refusal.as_ref().is_some_and(|image| !image.withdrawn_versions.is_empty())
    }

    pub fn revoked_votes(&self) -> Option<&RevokedVotes> {
        self.refusal.as_ref()?.revoked_votes.as_deref()
    }

    /// Whether the release of the tag keeps a counted vote on each platform, and the tag would pass without the
    /// revocation, or be excused as a withdrawn version.
    pub fn only_lacks_revoked_votes(&self) -> bool {
        self.refusal.as_ref().is_some_and(|image| image.only_lacks_revoked_votes)
    }

    /// Whether the version in the name is below each version tag that has its quorum, or had it before a revocation.
    pub fn precedes_each_quorum<'a>(&self, tags: impl IntoIterator<Item = &'a Self>) -> bool {
        let had_quorum = |tag: &&Self| {
            let is_approved =
                |image: &RefusedImage| image.before_revocation == Some(ReleaseBeforeRevocation::Approved);
            tag.kind == TagKind::Immutable && tag.refusal.as_ref().is_none_or(is_approved)
        };
        let mut versions = tags.into_iter().filter(had_quorum).filter_map(|tag| tag.version_in_name.as_ref());
        self.version_in_name.as_ref().is_some_and(|own| versions.all(|version| own < version))
    }

    /// Whether the tag has a revoked vote, and the policy has not given its release up.
    pub(super) fn has_lost_vote_to_revocation(&self) -> bool {
        self.refusal.as_ref().is_some_and(|image| image.revoked_votes.is_some() && !image.is_given_up)
    }

    /// Whether the quorum of the tag is only short because of `verify_max_age`.
    pub fn has_expired_quorum(&self) -> bool {
        self.refusal.as_ref().is_some_and(|image| image.has_expired_quorum)
    }

    /// Records that a release log or a contract would not accept the tag, even without the revocation.
    pub fn record_refusal_by_log(&mut self) {
        if let Some(image) = &mut self.refusal {
            image.only_lacks_revoked_votes = false;
            image.before_revocation = None;
        }
    }

    /// The sequence and the version of an approved tag.
    pub fn find_approved_release(&self) -> Option<&(u64, ReleaseVersion)> {
        self.stated_release.as_ref().filter(|_| self.refusal.is_none())
    }

    /// The image of a refused tag, if a quorum has built it as another release. That release may have no tag yet.
    pub fn find_image_of_other_release(&self) -> Option<Digest> {
        self.refusal.as_ref().filter(|image| image.is_other_release).map(|_| self.image)
    }

    /// The version in the name, and the refusal. `None` for an approved tag, and for `latest`, which is never excused.
    pub(super) fn to_versioned_refusal(&self) -> Option<(&ReleaseVersion, &RefusedImage)> {
        self.version_in_name.as_ref().zip(self.refusal.as_ref())
    }

    /// Whether the tag is immutable, and its name has this version, and not only one of its lines.
    pub(super) fn is_version_tag_of(&self, version: &ReleaseVersion, rules: &[&ImageRule]) -> bool {
        self.kind == TagKind::Immutable && has_whole_version(&self.name, version, rules)
    }
}

impl RefusedImage {
    /// Whether further votes may approve the tag, or excuse it as the tag of a withdrawn version.
    fn may_need_votes(&self, has_version_in_name: bool) -> bool {
        match self.cause {
            RefusalCause::TooFewVotes(_) | RefusalCause::WrongTag => true,
            RefusalCause::Withdrawn { can_get_votes } => {
                can_get_votes && has_version_in_name && self.withdrawn_versions.is_empty()
            }
            _ => false,
        }
    }
}

/// The input and the verdict of one check.
struct TagCheck<'a> {
    rules: &'a [&'a ImageRule],
    name: &'a Tag,
    /// The version in the name of an immutable tag.
    version_of_tag: Option<&'a ReleaseVersion>,
    verdict: &'a Verdict,
    voted: Vec<VotedRelease>,
    is_withdrawn_by_digest: bool,
}

impl TagCheck<'_> {
    fn describe_approval(&self, approval: &Approval) -> VotedRelease {
        let confirmed =
            find_whole_version(self.name, approval.approved_versions(), self.rules).or(approval.version());
        VotedRelease {
            sequence: approval.sequence(),
            version: confirmed.or(self.version_of_tag.filter(|named| !may_be_run_number(named))).cloned(),
            agreement: match confirmed {
                None => Agreement::Image,
                Some(_) if approval.is_sequence_confirmed() => Agreement::Sequence,
                Some(_) => Agreement::Version,
            },
            is_withdrawn: false,
        }
    }

    fn list_quorum_releases(&self, has_version_in_name: bool) -> Vec<VotedRelease> {
        let Self { rules, verdict, .. } = *self;
        let fits_tag = |release: &&VotedRelease| !has_version_in_name || self.is_named_after(release);
        // These rules require more than a number of operators. Otherwise, a quorum is only short if its votes have expired.
        let has_further_rules =
            rules.iter().any(|rule| rule.hear_all || rule.distinct_by.describe_extra_domains().is_some());
        let needs_further_votes = |release: &VotedRelease| {
            has_further_rules
                && matches!(verdict.outcome, VerdictOutcome::Short)
                && !release.is_withdrawn
                && verdict.group.as_ref().is_some_and(|group| group.sequence == release.sequence)
                && verdict.version == release.version
        };

        let with_quorum = self.voted.iter().filter(|release| release.agreement > Agreement::None);
        with_quorum.filter(fits_tag).filter(|release| !needs_further_votes(release)).cloned().collect()
    }

    fn describe_refusal(&self, evidence: &ImageEvidence) -> RefusedImage {
        let Self { rules, name, verdict, is_withdrawn_by_digest, .. } = *self;
        let (withdrawn, valid): (Vec<_>, Vec<_>) = (self.voted.iter())
            .filter(|release| release.agreement > Agreement::None)
            .partition(|release| release.is_withdrawn);
        let withdrawn_versions = (withdrawn.into_iter().filter_map(|release| release.version.clone()))
            .filter(|version| is_tag_for_version(name, version, rules));

        // A check of a line such as `1.4` reports `tag-version` if another commit of the image is approved.
        let is_harmless = |reason| matches!(reason, Reason::Withdrawn | Reason::TagVersion);
        let only_lacks_votes = match verdict.outcome {
            VerdictOutcome::Short => true,
            VerdictOutcome::Refused => {
                verdict.refusals.iter().all(|refusal| is_harmless(refusal.reason))
                    && !verdict.is_withdrawal_disputed
                    && (is_withdrawn_by_digest || !verdict.has_disputed_platform())
            }
            _ => false,
        };

        let is_about_tag =
            |reason| matches!(reason, Reason::TagVersion | Reason::TagFeed | Reason::TagPrerelease);
        RefusedImage {
            cause: RefusalCause::find(verdict, evidence, is_withdrawn_by_digest),
            revoked_votes: None,
            only_lacks_revoked_votes: false,
            before_revocation: None,
            is_given_up: is_withdrawn_by_digest
                || !self.voted.is_empty() && self.voted.iter().all(|release| release.is_withdrawn),
            later_version: self.find_later_version(),
            has_expired_quorum: verdict.has_expired_quorum(),
            is_withdrawn_by_digest,
            withdrawn_versions: withdrawn_versions.collect(),
            only_lacks_votes,
            release_without_quorum: self.find_release_of_version_tag().filter(|_| only_lacks_votes),
            has_needed_statements: verdict.has_any_dispute() || !valid.is_empty(),
            is_other_release: verdict.refusals.iter().all(|refusal| is_about_tag(refusal.reason))
                && valid.iter().any(|release| !self.is_named_after(release)),
        }
    }

    fn find_later_version(&self) -> Option<ReleaseVersion> {
        let Self { rules, name, verdict, .. } = *self;
        let in_name = NameGuess::new(name, rules).into_promised_version()?;
        let is_later =
            |version: &ReleaseVersion| *version > in_name && !is_tag_named_after(name, version, rules);

        let is_withdrawn = verdict.refusals.iter().any(|refusal| refusal.reason == Reason::Withdrawn)
            || self.voted.iter().any(|release| release.is_withdrawn);
        let is_only_later =
            !is_withdrawn && !verdict.has_any_dispute() && verdict.commit_versions.iter().all(is_later);
        verdict.commit_versions.iter().min().filter(|_| is_only_later).cloned()
    }

    fn is_named_after(&self, release: &VotedRelease) -> bool {
        release.version.as_ref().is_some_and(|version| is_tag_named_after(self.name, version, self.rules))
    }

    /// The release whose version tag this is, if it has a vote on each platform.
    fn find_release_of_version_tag(&self) -> Option<(u64, ReleaseVersion)> {
        let Self { name, rules, .. } = *self;
        let Verdict { group, platforms, commit_versions, version, .. } = self.verdict;
        let withdrawn = self.voted.iter().filter(|release| release.is_withdrawn);

        let (sequence, stated) = match group {
            Some(group) if platforms.iter().all(|platform| platform.have > 0) => {
                (group.sequence, find_whole_version(name, commit_versions, rules).or(version.as_ref()))
            }
            // No vote below `min_sequence` is counted. Such a release precedes each approved one.
            _ if !self.is_withdrawn_by_digest && withdrawn.clone().next().is_some() => {
                let versions: BTreeSet<_> =
                    withdrawn.filter_map(|release| release.version.as_ref()).collect();
                (0, find_whole_version(name, versions.iter().copied(), rules).or(versions.first().copied()))
            }
            _ => return None,
        };

        // The version 1.4 gets its tag from the rule for lines, which is not immutable.
        let version = stated.or(self.version_of_tag)?;
        let is_version_tag = self.version_of_tag.is_some() || has_whole_version(name, version, rules);
        (is_version_tag && is_tag_named_after(name, version, rules)).then(|| (sequence, version.clone()))
    }
}
