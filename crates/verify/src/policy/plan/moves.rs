//! Decides whether and how a tag may move, given what it names now.

use jiff::Timestamp;
use quorate_types::oci::{Digest, Tag};
use quorate_types::reason::Reason;

use super::former_release::{FormerRelease, find_former_release};
use crate::attestation::CommitHash;
use crate::policy::decision::image_under_check::ImageUnderCheck;
use crate::policy::decision::release::ReleasePosition;
use crate::policy::decision::verdict::{Approval, Verdict};
use crate::policy::decision::{DecisionInput, ExtraRequirements};
use crate::policy::model::Policy;
use crate::policy::model::tag::{TagKind, TagMismatch};
use crate::policy::model::version::ReleaseVersion;
use crate::policy::question::{CommitHints, ImageEvidence, ReleaseExpectations};

/// What a tag names before it moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CurrentTagTarget {
    /// The tag does not exist.
    Absent,
    /// The tag already names the approved digest.
    Same,
    /// The tag names a release that the same policy approves.
    Release {
        /// The digest that the tag names.
        digest: Digest,
        /// The sequence of the release.
        sequence: u64,
        /// The commit of the release.
        commit: CommitHash,
        /// The version that counts for the tag, if the quorum states one.
        version: Option<ReleaseVersion>,
    },
    /// The tag names a release that the policy has withdrawn. It may move to any other release.
    Withdrawn {
        /// The digest that the tag names.
        digest: Digest,
    },
    /// The tag names a release that it does not accept, such as a release of another line. It may move to any other
    /// release.
    Misplaced {
        /// The digest that the tag names.
        digest: Digest,
    },
    /// An index whose images the registry has deleted. Clean-up jobs do this, and keep the index.
    Deleted {
        /// The digest of the index.
        digest: Digest,
    },
    /// The tag names an image that the policy does not approve, or that was not verified.
    Other {
        /// The digest that the tag names.
        digest: Digest,
    },
    /// The tag names a release that is no longer approved. Its position is the newest that a verified statement shows.
    Former { digest: Digest, sequence: u64, commit: CommitHash, version: Option<ReleaseVersion> },
}

/// Moves that the caller permits in addition to the rules.
#[derive(Debug, Clone, Default)]
pub struct MoveAllowances {
    /// Permits a forward-only tag to move back.
    pub rollback: bool,
    /// Permits a forward-only tag to move away from this digest, although it is not approved.
    pub adopt: Option<Digest>,
}

/// What the caller expects a tag to name before it moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ExpectedTagTarget {
    /// No expectation. Only the rules decide.
    #[default]
    Any,
    /// The tag must not exist.
    Absent,
    /// The tag must name this digest.
    Is(Digest),
}

/// The move of a tag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TagMove {
    /// The tag does not exist yet, and will be created.
    Create,
    /// The tag names another digest, and will be replaced.
    Replace,
    /// The tag moves back to an older release, because the caller permits it.
    Rollback,
    /// The tag moves away from an image that is not approved, because the caller adopts it.
    Adopt,
    /// The tag already names the digest.
    Keep,
}

impl TagMove {
    /// The permission that the caller had to give for this move, as in output and JSON.
    pub fn required_allowance(self) -> Option<&'static str> {
        match self {
            Self::Rollback => Some("rollback"),
            Self::Adopt => Some("adopt"),
            Self::Create | Self::Replace | Self::Keep => None,
        }
    }
}

impl CurrentTagTarget {
    /// What `tag` names, and the verdict on it. If the registry has deleted some images of a release, the others
    /// show which release it was.
    pub fn judge_tagged_image(
        policy: &Policy,
        candidate: &ImageUnderCheck,
        evidence: &ImageEvidence,
        now: Timestamp,
        tag: &Tag,
    ) -> (Self, Verdict) {
        let expected = &ReleaseExpectations::for_tagged_release(tag);
        let hints = CommitHints { is_under_tag: true, ..CommitHints::default() };
        let judge = |candidate: &ImageUnderCheck| {
            let input = DecisionInput { policy, candidate, evidence, now, expected };
            input.decide(&hints, ExtraRequirements::default()).verdict
        };
        let verdict = judge(candidate);

        let deleted_count =
            verdict.refusals.iter().filter(|refusal| refusal.reason == Reason::ChildAbsent).count();
        let has_other_refusals = deleted_count < verdict.refusals.len();
        let target = if deleted_count == 0 || has_other_refusals {
            Self::from_verdict(&verdict, tag)
        } else if deleted_count == candidate.manifest_descriptors().len() {
            Self::Deleted { digest: verdict.digest }
        } else {
            Self::from_verdict(&judge(&candidate.ignoring_deleted_children()), tag).into_former()
        };

        if matches!(target, Self::Other { .. })
            && verdict.approval().is_none()
            && let Some(FormerRelease { sequence, commit, version }) =
                find_former_release(policy, candidate, evidence, tag)
        {
            return (Self::Former { digest: candidate.digest(), sequence, commit, version }, verdict);
        }
        (target, verdict)
    }

    /// The same release, after a check in addition to the votes has refused it.
    pub fn into_former(self) -> Self {
        match self {
            Self::Release { digest, sequence, commit, version } => {
                Self::Former { digest, sequence, commit, version }
            }
            other => other,
        }
    }

    /// What `tag` names, given the verdict on the image that it names now.
    pub fn from_verdict(verdict: &Verdict, tag: &Tag) -> Self {
        let digest = verdict.digest;
        // A withdrawn release has no approval either, but must not block its tag as an unknown image does.
        if verdict.is_withdrawn() {
            return Self::Withdrawn { digest };
        }
        let Some(approval) = verdict.approval() else { return Self::Other { digest } };

        let version = match approval.position_under_tag(tag) {
            Ok(position) if position.is_comparable() => {
                approval.release.confirmed.to_position_for_moves(tag, position).version.cloned()
            }
            Err(TagMismatch::NoRule) if approval.is_sequence_confirmed() => None,
            Ok(_) | Err(TagMismatch::NoRule) => return Self::Other { digest },
            Err(_) => return Self::Misplaced { digest },
        };
        Self::Release { digest, sequence: approval.sequence(), commit: approval.commit().clone(), version }
    }

    /// The digest that the tag names, if it is not the approved one.
    pub fn other_digest(&self) -> Option<Digest> {
        match self {
            Self::Absent | Self::Same => None,
            Self::Release { digest, .. }
            | Self::Former { digest, .. }
            | Self::Withdrawn { digest }
            | Self::Misplaced { digest }
            | Self::Deleted { digest }
            | Self::Other { digest } => Some(*digest),
        }
    }
}

/// Decides how `tag` moves to the approved digest.
///
/// A tag that already names this digest is correct, whatever it was `expected` to name. So an interrupted
/// promotion can be run again.
///
/// # Errors
/// The reason and its detail, if the tag must not move.
pub fn plan_tag_move(
    approval: &Approval,
    tag: &Tag,
    kind: TagKind,
    current: &CurrentTagTarget,
    expected: ExpectedTagTarget,
    allowances: &MoveAllowances,
) -> Result<TagMove, (Reason, String)> {
    let expected = match expected {
        ExpectedTagTarget::Any => current.other_digest(),
        ExpectedTagTarget::Absent => None,
        ExpectedTagTarget::Is(digest) => Some(digest),
    };

    let release = approval.release_for_tag(tag);
    let facts = &release.confirmed;
    // This also applies if the tag already names the release. `verify` would refuse that tag.
    if let Some(mismatch) = facts.find_mismatch_in_check(tag)
        && (mismatch != TagMismatch::Prerelease || *current == CurrentTagTarget::Same)
        && let Some(refusal) = facts.explain_mismatch(tag, mismatch)
    {
        return Err((refusal.reason, refusal.detail));
    }

    if *current == CurrentTagTarget::Same {
        return Ok(TagMove::Keep);
    }
    if current.other_digest() != expected {
        let describe = |digest: Option<Digest>| digest.map_or("nothing".to_owned(), |d| d.to_string());
        let actual = describe(current.other_digest());
        let expected = describe(expected);
        return Err((
            Reason::TagUnexpected,
            format!("`{tag}` names {actual}, but was expected to name {expected}"),
        ));
    }

    let new_release = match facts.position_for_tag(tag) {
        Ok(position) => facts.to_position_for_moves(tag, position),
        Err(TagMismatch::NoRule) => approval.position_by_sequence(kind),
        Err(_) => {
            let detail = match approval.version() {
                Some(version) => format!("this release is {version}"),
                None => "the quorum needs a vote that states a pre-release".to_owned(),
            };
            return Err((Reason::TagPrerelease, detail));
        }
    };

    let Some(digest) = current.other_digest() else { return Ok(TagMove::Create) };
    match current {
        _ if kind == TagKind::Immutable => Err((Reason::TagImmutable, format!("`{tag}` names {digest}"))),
        CurrentTagTarget::Other { .. } | CurrentTagTarget::Former { .. }
            if allowances.adopt == Some(digest) =>
        {
            Ok(TagMove::Adopt)
        }
        CurrentTagTarget::Other { .. } => Err((Reason::TagUnverified, format!("`{tag}` names {digest}"))),
        CurrentTagTarget::Release { sequence, commit, version, .. }
        | CurrentTagTarget::Former { sequence, commit, version, .. } => {
            // One builder can state any commit for a former release, so the commit does not replace the order.
            let is_commit_proven = matches!(current, CurrentTagTarget::Release { .. });
            let tagged_release = CurrentlyTaggedRelease {
                digest,
                sequence: *sequence,
                is_same_commit: *commit == release.group.commit
                    && (is_commit_proven || *sequence <= release.group.sequence),
                version: version.as_ref(),
            };
            let order_check = match kind {
                _ if !facts.can_order(tag, [new_release.version, tagged_release.version]) => {
                    Err(explain_unordered_dates(tag))
                }
                TagKind::Newest => check_is_newest(tag, &new_release, &tagged_release),
                _ => check_moves_forward(tag, &new_release, &tagged_release),
            };

            match order_check {
                Ok(()) => Ok(TagMove::Replace),
                Err(_) if allowances.rollback => Ok(TagMove::Rollback),
                // The tag can neither move back, nor stay on an image that `verify` refuses.
                Err((_, detail)) if matches!(current, CurrentTagTarget::Former { .. }) => {
                    Err((Reason::TagUnverified, format!("{detail}; the newer release is not approved")))
                }
                Err(refusal) => Err(refusal),
            }
        }
        // The tag names a withdrawn, misplaced or deleted release.
        _ => Ok(TagMove::Replace),
    }
}

/// The release that a tag names before it moves.
struct CurrentlyTaggedRelease<'a> {
    digest: Digest,
    sequence: u64,
    /// Whether it has the commit of the promoted release.
    is_same_commit: bool,
    version: Option<&'a ReleaseVersion>,
}

/// Why a tag does not change between a date and another version.
fn explain_unordered_dates(tag: &Tag) -> (Reason, String) {
    let detail = format!(
        "dates and other versions have no order without `git_tags`, so `{tag}` only changes between them with \
         `--allow-rollback`"
    );
    (Reason::TagNotNewest, detail)
}

/// Checks that our release is not older, by version and then by sequence.
fn check_is_newest(
    tag: &Tag,
    new_release: &ReleasePosition<'_>,
    tagged_release: &CurrentlyTaggedRelease<'_>,
) -> Result<(), (Reason, String)> {
    if new_release.version == tagged_release.version
        && !new_release.is_sequence_confirmed
        && !tagged_release.is_same_commit
    {
        // Neither release is known to be newer.
        let detail = format!(
            "`{tag}` names {}; too few votes state the sequence of this release",
            tagged_release.digest
        );
        return Err((Reason::TagUnordered, detail));
    }

    let ours = (new_release.version, new_release.sequence);
    let theirs = (tagged_release.version, tagged_release.sequence);
    if ours >= theirs {
        return Ok(());
    }

    let describe = |(version, sequence): (Option<&ReleaseVersion>, u64)| match version {
        Some(version) => version.to_string(),
        None => format!("a release of sequence {sequence} without a version"),
    };
    Err((Reason::TagNotNewest, format!("`{tag}` names {}, and this is {}", describe(theirs), describe(ours))))
}

/// Checks that our release has a higher sequence, or is another build of the same commit.
fn check_moves_forward(
    tag: &Tag,
    new_release: &ReleasePosition<'_>,
    tagged_release: &CurrentlyTaggedRelease<'_>,
) -> Result<(), (Reason, String)> {
    let CurrentlyTaggedRelease { digest, sequence, is_same_commit, .. } = *tagged_release;
    if new_release.is_sequence_confirmed && new_release.sequence > sequence || is_same_commit {
        return Ok(());
    }

    let current = format!("`{tag}` names {digest} of sequence {sequence}");
    Err(if new_release.is_sequence_confirmed {
        (Reason::TagBackwards, format!("{current}; this release has {}", new_release.sequence))
    } else {
        (Reason::TagUnordered, format!("{current}; too few votes state the sequence of this release"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::RequiredQuorum;
    use crate::policy::decision::release::{Maturity, RegularQuorum, Release, ReleaseFacts, TagRuleFacts};
    use crate::policy::decision::tally::GroupOutcome;
    use crate::policy::decision::vote::VoteGroup;
    use crate::policy::model::tag::default_tag_rules;
    use crate::policy::model::version::GitTagTemplate;

    /// An approval of one commit, under the default tag rules.
    fn approval_with_version(version: &str, sequence: u64, is_sequence_confirmed: bool) -> Approval {
        let repository: quorate_types::oci::Repository = "ghcr.io/acme/app".parse().unwrap();
        let commit = "a".repeat(40).parse().unwrap();
        let group = VoteGroup { sequence, commit, name: repository.clone(), source: None, target: None };
        let required_quorum = RequiredQuorum { quorum: std::num::NonZeroU32::MIN, environment: None };
        let versions: Vec<ReleaseVersion> = ReleaseVersion::parse(version).into_iter().collect();
        let rules = default_tag_rules(&required_quorum, &GitTagTemplate::default());
        let by_rule = rules.into_iter().map(|rule| TagRuleFacts {
            rule: rule.into(),
            has_quorum: true,
            passes_build_filter: true,
            accepts_ref_without_version: true,
            is_sequence_confirmed,
            versions: versions.clone(),
            unordered_git_tags: Vec::new(),
            maturity: Maturity::Regular,
            regular_quorum: RegularQuorum::Met,
        });
        let facts = ReleaseFacts {
            by_rule: by_rule.collect(),
            versions: versions.clone(),
            sequence,
            for_ungoverned_versions: None,
        };
        Approval {
            repository,
            digest: Digest::of(format!("{version} {sequence}").as_bytes()),
            policy_digest: Digest::of(b"policy"),
            required_quorum,
            release: Release {
                has_cast_quorum: true,
                group,
                outcome: GroupOutcome::Met,
                agreeing_operators: 0,
                is_sequence_confirmed,
                version_names: versions,
                confirmed: facts.clone(),
                stated: facts,
            },
            also_named: Vec::new(),
            git_ref: None,
            unparsed_git_tag: None,
            refs_by_version: [].into(),
            confirmed_refs: [].into(),
            counted_refs: Vec::new(),
            counted_statements: std::collections::BTreeSet::new(),
            other_versions: Vec::new(),
        }
    }

    fn sample_approval() -> Approval {
        approval_with_version("", 10, true)
    }

    fn plan_move(
        kind: TagKind,
        before: &CurrentTagTarget,
        allow: &MoveAllowances,
    ) -> Result<TagMove, Reason> {
        plan_move_expecting(ExpectedTagTarget::Any, kind, before, allow)
    }

    fn plan_move_expecting(
        old: ExpectedTagTarget,
        kind: TagKind,
        before: &CurrentTagTarget,
        allow: &MoveAllowances,
    ) -> Result<TagMove, Reason> {
        plan_tag_move(&sample_approval(), &"x".parse().unwrap(), kind, before, old, allow)
            .map_err(|(reason, _)| reason)
    }

    fn tagged_release(sequence: u64, commit: &str) -> CurrentTagTarget {
        let commit = commit.repeat(40).parse().unwrap();
        CurrentTagTarget::Release { digest: Digest::of(b"old"), sequence, commit, version: None }
    }

    #[test]
    fn a_tag_that_is_absent_or_correct_is_always_allowed() {
        for kind in [TagKind::Immutable, TagKind::Forward] {
            assert_eq!(
                plan_move(kind, &CurrentTagTarget::Absent, &MoveAllowances::default()),
                Ok(TagMove::Create)
            );
            assert_eq!(
                plan_move(kind, &CurrentTagTarget::Same, &MoveAllowances::default()),
                Ok(TagMove::Keep)
            );
        }
    }

    #[test]
    fn an_immutable_tag_never_moves() {
        let all = MoveAllowances { rollback: true, adopt: Some(Digest::of(b"old")) };
        for before in [tagged_release(1, "b"), CurrentTagTarget::Other { digest: Digest::of(b"old") }] {
            assert_eq!(plan_move(TagKind::Immutable, &before, &all), Err(Reason::TagImmutable));
        }
    }

    /// Promotes releases one after the other, given by version and sequence. Returns the one that the tag
    /// names at the end.
    fn promote_in_order(tag: &str, order: &[(&str, u64)]) -> (String, u64) {
        let tag = tag.parse().unwrap();
        let mut before = CurrentTagTarget::Absent;
        for (version, sequence) in order {
            let approval = approval_with_version(version, *sequence, true);
            match plan_tag_move(
                &approval,
                &tag,
                TagKind::Newest,
                &before,
                ExpectedTagTarget::Any,
                &MoveAllowances::default(),
            ) {
                Ok(_) => {
                    before = CurrentTagTarget::Release {
                        digest: approval.digest(),
                        sequence: *sequence,
                        commit: approval.commit().clone(),
                        version: approval.version_for(&tag).cloned(),
                    }
                }
                Err((Reason::TagNotNewest | Reason::TagPrerelease, _)) => {}
                Err((reason, detail)) => panic!("{reason}: {detail}"),
            }
        }
        let CurrentTagTarget::Release { sequence, version, .. } = before else { panic!("{before:?}") };
        (version.map_or_default(|version| version.to_string()), sequence)
    }

    #[test]
    fn latest_ends_on_the_newest_release_in_any_order_of_jobs() {
        fn all_permutations<T: Copy>(items: &[T]) -> Vec<Vec<T>> {
            let rest = |at: usize| [&items[..at], &items[at + 1..]].concat();
            let from = |at: usize| {
                all_permutations(&rest(at)).into_iter().map(move |more| [&[items[at]], &more[..]].concat())
            };
            if items.is_empty() { vec![Vec::new()] } else { (0..items.len()).flat_map(from).collect() }
        }
        for (releases, newest) in [
            (vec![("1.5.0", 20), ("1.4.3", 30), ("1.4.2", 10), ("2.0.0-rc.1", 40), ("", 50)], ("1.5.0", 20)),
            (vec![("1.5.0", 20), ("1.5.0", 25), ("1.5.0", 22), ("", 99)], ("1.5.0", 25)),
            (vec![("1.9.0", 30), ("1.10.0", 20), ("1.10.0", 20)], ("1.10.0", 20)),
            (vec![("", 7), ("", 9), ("", 8), ("3.0.0-rc.2", 6)], ("", 9)),
        ] {
            for order in all_permutations(&releases) {
                assert_eq!(promote_in_order("latest", &order), (newest.0.to_owned(), newest.1), "{order:?}");
            }
        }
    }

    #[test]
    fn a_forward_tag_moves_forward() {
        let none = MoveAllowances::default();
        assert_eq!(plan_move(TagKind::Forward, &tagged_release(9, "b"), &none), Ok(TagMove::Replace));
        assert_eq!(plan_move(TagKind::Forward, &tagged_release(10, "b"), &none), Err(Reason::TagBackwards));
        assert_eq!(plan_move(TagKind::Forward, &tagged_release(11, "b"), &none), Err(Reason::TagBackwards));
        assert_eq!(plan_move(TagKind::Forward, &tagged_release(11, "a"), &none), Ok(TagMove::Replace));
        let back = MoveAllowances { rollback: true, adopt: None };
        assert_eq!(plan_move(TagKind::Forward, &tagged_release(11, "b"), &back), Ok(TagMove::Rollback));
        assert_eq!(
            plan_move(TagKind::Forward, &tagged_release(9, "b"), &back),
            Ok(TagMove::Replace),
            "nothing was used"
        );
    }

    #[test]
    fn a_release_without_a_confirmed_sequence_does_not_move_a_forward_tag() {
        let approval = approval_with_version("", 10, false);
        let moved = |kind, before: &CurrentTagTarget, allow: &MoveAllowances| {
            let tag = "latest".parse().unwrap();
            plan_tag_move(&approval, &tag, kind, before, ExpectedTagTarget::Any, allow)
                .map_err(|(reason, _)| reason)
        };
        let none = MoveAllowances::default();
        assert_eq!(moved(TagKind::Forward, &tagged_release(9, "b"), &none), Err(Reason::TagUnordered));
        assert_eq!(
            moved(TagKind::Forward, &tagged_release(9, "a"), &none),
            Ok(TagMove::Replace),
            "the same commit"
        );
        assert_eq!(moved(TagKind::Forward, &CurrentTagTarget::Absent, &none), Ok(TagMove::Create));
        assert_eq!(moved(TagKind::Immutable, &CurrentTagTarget::Absent, &none), Ok(TagMove::Create));
        let back = MoveAllowances { rollback: true, adopt: None };
        assert_eq!(moved(TagKind::Forward, &tagged_release(9, "b"), &back), Ok(TagMove::Rollback));
    }

    #[test]
    fn a_release_without_a_confirmed_sequence_needs_a_higher_version_for_a_newest_tag() {
        let moved = |version, before: &CurrentTagTarget| {
            let (approval, tag) = (approval_with_version(version, 10, false), "latest".parse().unwrap());
            plan_tag_move(
                &approval,
                &tag,
                TagKind::Newest,
                before,
                ExpectedTagTarget::Any,
                &MoveAllowances::default(),
            )
            .map_err(|(reason, _)| reason)
        };
        assert_eq!(moved("", &tagged_release(9, "b")), Err(Reason::TagUnordered));
        assert_eq!(moved("", &tagged_release(9, "a")), Ok(TagMove::Replace), "the same commit");
        assert_eq!(moved("1.4.2", &tagged_release(9, "b")), Ok(TagMove::Replace));
    }

    #[test]
    fn the_commit_of_a_former_release_does_not_replace_its_sequence() {
        let leave_former = |sequence| {
            plan_move(
                TagKind::Forward,
                &tagged_release(sequence, "a").into_former(),
                &MoveAllowances::default(),
            )
        };
        assert_eq!(leave_former(10), Ok(TagMove::Replace));
        assert_eq!(leave_former(11), Err(Reason::TagUnverified));
    }

    #[test]
    fn only_a_move_against_the_rules_names_a_permission() {
        let permissions =
            [TagMove::Replace, TagMove::Rollback, TagMove::Adopt].map(TagMove::required_allowance);
        assert_eq!(permissions, [None, Some("rollback"), Some("adopt")]);
    }

    #[test]
    fn a_tag_must_name_the_expected_or_the_approved_digest() {
        let none = MoveAllowances::default();
        let (old, other) =
            (ExpectedTagTarget::Is(Digest::of(b"old")), ExpectedTagTarget::Is(Digest::of(b"other")));
        let forward =
            |old, before: &CurrentTagTarget| plan_move_expecting(old, TagKind::Forward, before, &none);
        assert_eq!(forward(old, &tagged_release(9, "b")), Ok(TagMove::Replace));
        assert_eq!(forward(other, &tagged_release(9, "b")), Err(Reason::TagUnexpected));
        assert_eq!(forward(ExpectedTagTarget::Absent, &tagged_release(9, "b")), Err(Reason::TagUnexpected));
        assert_eq!(forward(ExpectedTagTarget::Absent, &CurrentTagTarget::Absent), Ok(TagMove::Create));
        assert_eq!(forward(old, &CurrentTagTarget::Absent), Err(Reason::TagUnexpected));
        for expected in [old, ExpectedTagTarget::Absent] {
            assert_eq!(forward(expected, &CurrentTagTarget::Same), Ok(TagMove::Keep));
        }
        // A correct expectation does not override the rules.
        assert_eq!(forward(old, &tagged_release(11, "b")), Err(Reason::TagBackwards));
        assert_eq!(
            forward(old, &CurrentTagTarget::Other { digest: Digest::of(b"old") }),
            Err(Reason::TagUnverified)
        );
        assert_eq!(
            plan_move_expecting(old, TagKind::Immutable, &tagged_release(9, "b"), &none),
            Err(Reason::TagImmutable)
        );
    }

    #[test]
    fn a_tag_leaves_an_unverified_image_only_if_the_caller_names_its_digest() {
        let before = CurrentTagTarget::Other { digest: Digest::of(b"old") };
        let adopt = |digest| MoveAllowances { rollback: true, adopt: digest };
        assert_eq!(plan_move(TagKind::Forward, &before, &adopt(None)), Err(Reason::TagUnverified));
        assert_eq!(
            plan_move(TagKind::Forward, &before, &adopt(Some(Digest::of(b"x")))),
            Err(Reason::TagUnverified)
        );
        assert_eq!(
            plan_move(TagKind::Forward, &before, &adopt(Some(Digest::of(b"old")))),
            Ok(TagMove::Adopt)
        );
    }
}
