//! Decides whether and how a tag may move, given what it names now.

use jiff::Timestamp;

use super::candidate::Candidate;
use super::commits::{Position, explain_mismatch};
use super::decision::decide;
use super::model::Policy;
use super::question::{Evidence, Expected};
use super::tag::{TagKind, TagMismatch};
use super::verdict::{Approval, Verdict};
use super::version::Version;
use crate::attestation::Commit;
use crate::oci::{Digest, Tag};
use crate::reason::Reason;

/// What a tag names before it moves.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Before {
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
        commit: Commit,
        /// The version that counts for the tag, if the quorum states one.
        version: Option<Version>,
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
}

/// Moves that the caller permits in addition to the rules.
#[derive(Debug, Clone, Default)]
pub struct Allowances {
    /// Permits a forward-only tag to move back.
    pub rollback: bool,
    /// Permits a forward-only tag to move away from this digest, although it is not approved.
    pub adopt: Option<Digest>,
}

/// What the caller expects a tag to name before it moves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Old {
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
pub enum Move {
    /// The tag does not exist yet, and will be created.
    Create,
    /// The tag names another digest, and will be replaced.
    Replace,
    /// The tag moves back to an older release, because the caller permits it.
    Rollback,
    /// The tag moves away from an image that is not approved, because the caller names its digest.
    Adopt,
    /// The tag already names the digest.
    Keep,
}

impl Move {
    /// The permission that the caller had to give for this move, as in output and JSON.
    pub fn allowed(self) -> Option<&'static str> {
        match self {
            Self::Rollback => Some("rollback"),
            Self::Adopt => Some("adopt"),
            Self::Create | Self::Replace | Self::Keep => None,
        }
    }
}

impl Before {
    /// What `tag` names, and the verdict on it. If the registry has deleted some images of a release, the others
    /// show which release it is.
    #[doc(hidden)]
    pub fn find(
        policy: &Policy,
        candidate: &Candidate,
        evidence: &Evidence,
        now: Timestamp,
        tag: &Tag,
    ) -> (Self, Verdict) {
        let leaving = Expected::leaving(tag);
        let verdict = decide(policy, candidate, evidence, now, &leaving);
        let deleted = verdict.refusals.iter().filter(|refusal| refusal.reason == Reason::ChildAbsent).count();
        let found = if deleted == 0 || deleted < verdict.refusals.len() {
            Self::of(&verdict, tag)
        } else if deleted == candidate.manifests().len() {
            Self::Deleted { digest: verdict.digest }
        } else {
            Self::of(&decide(policy, &candidate.without_deleted(), evidence, now, &leaving), tag)
        };
        (found, verdict)
    }

    /// What `tag` names, given the verdict on the image that it names now.
    pub fn of(verdict: &Verdict, tag: &Tag) -> Self {
        let digest = verdict.digest;
        if verdict.refusals.iter().any(|refusal| refusal.reason == Reason::Withdrawn) {
            return Self::Withdrawn { digest };
        }
        let Some(approval) = verdict.approval() else { return Self::Other { digest } };
        let (group, version) = match approval.position(tag) {
            Ok(position) if position.is_comparable() => (position.group, position.version.cloned()),
            Err(TagMismatch::Feed | TagMismatch::Version) => return Self::Misplaced { digest },
            // `verify` accepts a pre-release that was tagged by hand. It counts as a build without a version.
            Err(TagMismatch::Prerelease | TagMismatch::NoRule) if approval.is_ordered() => {
                (&approval.reported.group, None)
            }
            _ => return Self::Other { digest },
        };
        Self::Release { digest, sequence: group.sequence, commit: group.commit.clone(), version }
    }

    /// The digest that the tag names, if it is not the approved one.
    #[doc(hidden)]
    pub fn digest(&self) -> Option<Digest> {
        match self {
            Self::Absent | Self::Same => None,
            Self::Release { digest, .. }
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
pub fn plan(
    approval: &Approval,
    tag: &Tag,
    kind: TagKind,
    before: &Before,
    expected: Old,
    allow: &Allowances,
) -> Result<Move, (Reason, String)> {
    let expected = match expected {
        Old::Any => before.digest(),
        Old::Absent => None,
        Old::Is(digest) => Some(digest),
    };
    let position = approval.position(tag);
    // This also applies if the tag already names the release. `verify` would refuse that tag.
    if let Some(refusal) = position.err().and_then(|why| explain_mismatch(why, tag, &approval.approved)) {
        return Err((refusal.reason, refusal.detail));
    }
    if *before == Before::Same {
        return Ok(Move::Keep);
    }
    if before.digest() != expected {
        let describe = |digest: Option<Digest>| digest.map_or("nothing".to_owned(), |d| d.to_string());
        let (now, expected) = (describe(before.digest()), describe(expected));
        return Err((
            Reason::TagUnexpected,
            format!("`{tag}` names {now}, but was expected to name {expected}"),
        ));
    }
    let ours = match position {
        Ok(position) => position,
        Err(TagMismatch::NoRule) => approval.reported_position(kind),
        Err(_) => {
            let version = approval.version().map(ToString::to_string).unwrap_or_default();
            return Err((Reason::TagPrerelease, format!("this release is {version}")));
        }
    };
    let Some(digest) = before.digest() else { return Ok(Move::Create) };
    match before {
        _ if kind == TagKind::Immutable => Err((Reason::TagImmutable, format!("`{tag}` names {digest}"))),
        Before::Other { .. } if allow.adopt == Some(digest) => Ok(Move::Adopt),
        Before::Other { .. } => Err((Reason::TagUnverified, format!("`{tag}` names {digest}"))),
        Before::Release { sequence, commit, version, .. } => {
            let theirs = TaggedRelease { digest, sequence: *sequence, commit, version: version.as_ref() };
            let order = match kind {
                TagKind::Newest => check_newest(tag, &ours, &theirs),
                _ => check_forward(tag, &ours, &theirs),
            };
            order
                .map(|()| Move::Replace)
                .or_else(|why| if allow.rollback { Ok(Move::Rollback) } else { Err(why) })
        }
        _ => Ok(Move::Replace),
    }
}

/// The release that a tag names before it moves.
struct TaggedRelease<'a> {
    digest: Digest,
    sequence: u64,
    commit: &'a Commit,
    version: Option<&'a Version>,
}

/// Checks that our release is not older, by version and then by sequence.
fn check_newest(tag: &Tag, ours: &Position<'_>, theirs: &TaggedRelease<'_>) -> Result<(), (Reason, String)> {
    if ours.version == theirs.version && !ours.ordered && ours.group.commit != *theirs.commit {
        // Neither release is known to be newer.
        let detail =
            format!("`{tag}` names {}; too few votes state the sequence of this release", theirs.digest);
        return Err((Reason::TagUnordered, detail));
    }
    let (ours, theirs) = ((ours.version, ours.group.sequence), (theirs.version, theirs.sequence));
    if ours >= theirs {
        return Ok(());
    }
    let describe = |(version, sequence): (Option<&Version>, u64)| match version {
        Some(version) => version.to_string(),
        None => format!("a release of sequence {sequence} without a version"),
    };
    Err((Reason::TagNotNewest, format!("`{tag}` names {}, and this is {}", describe(theirs), describe(ours))))
}

/// Checks that our release has a higher sequence, or is another build of the same commit.
fn check_forward(tag: &Tag, ours: &Position<'_>, theirs: &TaggedRelease<'_>) -> Result<(), (Reason, String)> {
    let TaggedRelease { digest, sequence, commit, .. } = *theirs;
    if ours.ordered && ours.group.sequence > sequence || ours.group.commit == *commit {
        return Ok(());
    }
    let current = format!("`{tag}` names {digest} of sequence {sequence}");
    Err(if ours.ordered {
        (Reason::TagBackwards, format!("{current}; this release has {}", ours.group.sequence))
    } else {
        (Reason::TagUnordered, format!("{current}; too few votes state the sequence of this release"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::policy::Bar;
    use crate::policy::approval::ReportedCommit;
    use crate::policy::commits::{CommitFacts, CommitSet, RuleFacts};
    use crate::policy::tag::default_rules;
    use crate::policy::version::GitTags;
    use crate::policy::vote::Group;

    /// An approval of one commit, under the default tag rules.
    fn approval_of(version: &str, sequence: u64, ordered: bool) -> Approval {
        let repository: crate::oci::Repository = "ghcr.io/acme/app".parse().unwrap();
        let commit = "a".repeat(40).parse().unwrap();
        let group = Group { sequence, commit, name: repository.clone(), source: None, target: None };
        let bar = Bar { quorum: std::num::NonZeroU32::MIN, environment: None };
        let versions: Vec<Version> = Version::parse(version).into_iter().collect();
        let rules = default_rules(&bar, &GitTags::default());
        let facts =
            RuleFacts { feed_matches: true, ordered, versions: versions.clone(), nameable_versions: None };
        let by_rule = vec![Some(facts); rules.len()];
        let commits = vec![CommitFacts { group: group.clone(), is_expected: true, versions, by_rule }];
        Approval {
            repository,
            digest: Digest::of(format!("{version} {sequence}").as_bytes()),
            policy: Digest::of(b"policy"),
            bar,
            reported: ReportedCommit {
                group,
                ordered,
                version: Version::parse(version),
                git_ref: None,
                unparsed_git_tag: None,
                counted: std::collections::BTreeSet::new(),
            },
            approved: CommitSet { rules, commits },
            pending: CommitSet::default(),
        }
    }

    fn approval() -> Approval {
        approval_of("", 10, true)
    }

    fn moved(kind: TagKind, before: &Before, allow: &Allowances) -> Result<Move, Reason> {
        expecting(Old::Any, kind, before, allow)
    }

    fn expecting(old: Old, kind: TagKind, before: &Before, allow: &Allowances) -> Result<Move, Reason> {
        plan(&approval(), &"x".parse().unwrap(), kind, before, old, allow).map_err(|(reason, _)| reason)
    }

    fn release(sequence: u64, commit: &str) -> Before {
        let commit = commit.repeat(40).parse().unwrap();
        Before::Release { digest: Digest::of(b"old"), sequence, commit, version: None }
    }

    #[test]
    fn a_tag_that_is_absent_or_correct_is_always_allowed() {
        for kind in [TagKind::Immutable, TagKind::Forward] {
            assert_eq!(moved(kind, &Before::Absent, &Allowances::default()), Ok(Move::Create));
            assert_eq!(moved(kind, &Before::Same, &Allowances::default()), Ok(Move::Keep));
        }
    }

    #[test]
    fn an_immutable_tag_never_moves() {
        let all = Allowances { rollback: true, adopt: Some(Digest::of(b"old")) };
        for before in [release(1, "b"), Before::Other { digest: Digest::of(b"old") }] {
            assert_eq!(moved(TagKind::Immutable, &before, &all), Err(Reason::TagImmutable));
        }
    }

    /// Promotes releases one after the other, given by version and sequence. Returns the one that the tag
    /// names at the end.
    fn ends_on(tag: &str, order: &[(&str, u64)]) -> (String, u64) {
        let tag = tag.parse().unwrap();
        let mut before = Before::Absent;
        for (version, sequence) in order {
            let approval = approval_of(version, *sequence, true);
            match plan(&approval, &tag, TagKind::Newest, &before, Old::Any, &Allowances::default()) {
                Ok(_) => {
                    before = Before::Release {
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
        let Before::Release { sequence, version, .. } = before else { panic!("{before:?}") };
        (version.map(|version| version.to_string()).unwrap_or_default(), sequence)
    }

    #[test]
    fn latest_ends_on_the_newest_release_in_any_order_of_jobs() {
        fn orders<T: Copy>(of: &[T]) -> Vec<Vec<T>> {
            let rest = |at: usize| [&of[..at], &of[at + 1..]].concat();
            let from =
                |at: usize| orders(&rest(at)).into_iter().map(move |more| [&[of[at]], &more[..]].concat());
            if of.is_empty() { vec![Vec::new()] } else { (0..of.len()).flat_map(from).collect() }
        }
        for (releases, newest) in [
            (vec![("1.5.0", 20), ("1.4.3", 30), ("1.4.2", 10), ("2.0.0-rc.1", 40), ("", 50)], ("1.5.0", 20)),
            (vec![("1.5.0", 20), ("1.5.0", 25), ("1.5.0", 22), ("", 99)], ("1.5.0", 25)),
            (vec![("1.9.0", 30), ("1.10.0", 20), ("1.10.0", 20)], ("1.10.0", 20)),
            (vec![("", 7), ("", 9), ("", 8), ("3.0.0-rc.2", 6)], ("", 9)),
        ] {
            for order in orders(&releases) {
                assert_eq!(ends_on("latest", &order), (newest.0.to_owned(), newest.1), "{order:?}");
            }
        }
    }

    #[test]
    fn a_forward_tag_moves_forward() {
        let none = Allowances::default();
        assert_eq!(moved(TagKind::Forward, &release(9, "b"), &none), Ok(Move::Replace));
        assert_eq!(moved(TagKind::Forward, &release(10, "b"), &none), Err(Reason::TagBackwards));
        assert_eq!(moved(TagKind::Forward, &release(11, "b"), &none), Err(Reason::TagBackwards));
        assert_eq!(moved(TagKind::Forward, &release(11, "a"), &none), Ok(Move::Replace));
        let back = Allowances { rollback: true, adopt: None };
        assert_eq!(moved(TagKind::Forward, &release(11, "b"), &back), Ok(Move::Rollback));
        assert_eq!(moved(TagKind::Forward, &release(9, "b"), &back), Ok(Move::Replace), "nothing was used");
    }

    #[test]
    fn a_release_without_a_confirmed_sequence_does_not_move_a_forward_tag() {
        let approval = approval_of("", 10, false);
        let moved = |kind, before: &Before, allow: &Allowances| {
            let tag = "latest".parse().unwrap();
            plan(&approval, &tag, kind, before, Old::Any, allow).map_err(|(reason, _)| reason)
        };
        let none = Allowances::default();
        assert_eq!(moved(TagKind::Forward, &release(9, "b"), &none), Err(Reason::TagUnordered));
        assert_eq!(moved(TagKind::Forward, &release(9, "a"), &none), Ok(Move::Replace), "the same commit");
        assert_eq!(moved(TagKind::Forward, &Before::Absent, &none), Ok(Move::Create));
        assert_eq!(moved(TagKind::Immutable, &Before::Absent, &none), Ok(Move::Create));
        let back = Allowances { rollback: true, adopt: None };
        assert_eq!(moved(TagKind::Forward, &release(9, "b"), &back), Ok(Move::Rollback));
    }

    #[test]
    fn a_tag_must_name_the_expected_or_the_approved_digest() {
        let none = Allowances::default();
        let (old, other) = (Old::Is(Digest::of(b"old")), Old::Is(Digest::of(b"other")));
        let forward = |old, before: &Before| expecting(old, TagKind::Forward, before, &none);
        assert_eq!(forward(old, &release(9, "b")), Ok(Move::Replace));
        assert_eq!(forward(other, &release(9, "b")), Err(Reason::TagUnexpected));
        assert_eq!(forward(Old::Absent, &release(9, "b")), Err(Reason::TagUnexpected));
        assert_eq!(forward(Old::Absent, &Before::Absent), Ok(Move::Create));
        assert_eq!(forward(old, &Before::Absent), Err(Reason::TagUnexpected));
        for expected in [old, Old::Absent] {
            assert_eq!(forward(expected, &Before::Same), Ok(Move::Keep));
        }
        // A correct expectation does not override the rules.
        assert_eq!(forward(old, &release(11, "b")), Err(Reason::TagBackwards));
        assert_eq!(forward(old, &Before::Other { digest: Digest::of(b"old") }), Err(Reason::TagUnverified));
        assert_eq!(expecting(old, TagKind::Immutable, &release(9, "b"), &none), Err(Reason::TagImmutable));
    }

    #[test]
    fn a_tag_leaves_an_unverified_image_only_if_the_caller_names_its_digest() {
        let before = Before::Other { digest: Digest::of(b"old") };
        let adopt = |digest| Allowances { rollback: true, adopt: digest };
        assert_eq!(moved(TagKind::Forward, &before, &adopt(None)), Err(Reason::TagUnverified));
        assert_eq!(
            moved(TagKind::Forward, &before, &adopt(Some(Digest::of(b"x")))),
            Err(Reason::TagUnverified)
        );
        assert_eq!(moved(TagKind::Forward, &before, &adopt(Some(Digest::of(b"old")))), Ok(Move::Adopt));
    }
}
