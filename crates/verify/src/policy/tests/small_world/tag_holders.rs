//! A second small world: each commit can have several git refs, and `latest` names one commit when another is promoted.

use std::collections::BTreeMap;

use super::{parse_tag, promote_to};
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::plan::{CurrentTag, NewerReleaseResult, TagMoveOptions, TagStep, plan_tags};
use crate::policy::tests::random::draw_sample;
use crate::policy::tests::samples::{SampleImage, sample_policy, sample_time};
use crate::policy::tests::vectors::sample_commit;
use crate::policy::{Policy, ReleaseExpectations, TagKind};

/// The commits in their order, with their versions. The second commit is a fix for an older line.
const VERSIONS: [(char, &str); 3] = [('a', "1.5.0"), ('b', "1.4.0"), ('c', "1.6.0")];

/// The git refs that `latest` accepts.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Followed {
    Branch,
    GitTags,
    Both,
}

#[derive(Debug, Clone, Copy, PartialEq)]
enum GitTags {
    None,
    /// Only one builder has voted for the version.
    Waiting,
    Prerelease,
    Version,
    PrereleaseAndVersion,
}

/// How the two commits share their image. Each commit has an index of its own.
#[derive(Debug, Clone, Copy, PartialEq)]
enum Images {
    Different,
    SameWithCommitTimes,
    SameWithoutCommitTimes,
}

#[derive(Debug, Clone, Copy)]
struct Commit {
    digit: char,
    version: &'static str,
    is_on_main: bool,
    git_tags: GitTags,
    is_disputed: bool,
}

#[derive(Debug, Clone, Copy)]
struct World {
    followed: Followed,
    images: Images,
    /// The commit that `latest` names. It has its version tags.
    holder: Commit,
    promoted: Commit,
}

impl Commit {
    fn list_states((digit, version): (char, &'static str)) -> Vec<Self> {
        use GitTags::{None, Prerelease, PrereleaseAndVersion, Version, Waiting};

        let mut states = Vec::new();
        for git_tags in [None, Waiting, Prerelease, Version, PrereleaseAndVersion] {
            for (is_on_main, is_disputed) in [(true, false), (true, true), (false, false), (false, true)] {
                states.push(Self { digit, version, is_on_main, git_tags, is_disputed });
            }
        }
        states.retain(|commit| commit.is_on_main || !commit.list_confirmed_versions().is_empty());
        states
    }

    fn sequence(self) -> u64 {
        self.digit.to_digit(16).unwrap().into()
    }

    fn list_confirmed_versions(self) -> Vec<String> {
        let (prerelease, version) = (format!("{}-rc.1", self.version), self.version.to_owned());
        match self.git_tags {
            GitTags::None | GitTags::Waiting => Vec::new(),
            GitTags::Prerelease => vec![prerelease],
            GitTags::Version => vec![version],
            GitTags::PrereleaseAndVersion => vec![prerelease, version],
        }
    }

    fn to_sample_lines(self) -> Vec<String> {
        let mut refs: Vec<String> =
            self.list_confirmed_versions().iter().map(|version| format!("v{version}")).collect();
        refs.extend(self.is_on_main.then(|| "main".to_owned()));

        let mut lines: Vec<String> =
            refs.iter().map(|git_ref| format!("{} {git_ref} {git_ref}", self.digit)).collect();
        lines
            .extend((self.git_tags == GitTags::Waiting).then(|| format!("{} v{}", self.digit, self.version)));
        lines.extend(self.is_disputed.then(|| format!("{} - - !{}", self.digit, refs[0])));
        lines
    }

    /// The position for `latest`, by the refs that it accepts. All versions have the same length, so their texts have their
    /// order.
    fn position(self, followed: Followed) -> Option<(Option<&'static str>, u64)> {
        let is_final = matches!(self.git_tags, GitTags::Version | GitTags::PrereleaseAndVersion);
        if is_final && followed != Followed::Branch {
            Some((Some(self.version), self.sequence()))
        } else {
            (self.is_on_main && followed != Followed::GitTags).then_some((None, self.sequence()))
        }
    }
}

impl World {
    fn build_index(self, commit: Commit) -> SampleImage {
        let both = [self.holder.to_sample_lines(), self.promoted.to_sample_lines()].concat();
        match self.images {
            Images::Different => SampleImage::new(commit.version, &commit.to_sample_lines()),
            Images::SameWithCommitTimes => {
                SampleImage::with_commit_time("app", Some(commit.sequence()), &both)
            }
            // No commit has this time. It only makes the indexes differ.
            Images::SameWithoutCommitTimes => {
                SampleImage::with_commit_time("app", Some(commit.sequence() + 100), &both)
            }
        }
    }

    /// The step for `latest`, or `None` if the commit is not approved for this tag.
    fn plan_latest(self, policy: &Policy, promoted: &SampleImage, holder: &SampleImage) -> Option<TagStep> {
        let expected =
            ReleaseExpectations { commit: Some(sample_commit(self.promoted.digit)), ..promote_to(&[]) };
        let verdict =
            decide_promotion(&promoted.to_decision_input(policy, &expected), &CommitHints::default());
        let tag = parse_tag("latest");
        let approval = verdict.approval().filter(|approval| approval.release_order_for(&tag).is_some())?;

        let mut candidate = holder.candidate.clone();
        candidate.assume_promoted(approval);
        let (target, _) =
            CurrentTagTarget::judge_tagged_image(policy, &candidate, &holder.evidence, sample_time(), &tag);

        let searches = [(tag.clone(), NewerReleaseResult::NoNewerRelease)].into();
        let current = CurrentTag::new(tag, TagKind::Newest, target);
        plan_tags(approval, &[current], &searches, &TagMoveOptions::default()).steps.pop()
    }

    /// The step for `latest` before and after the promotion has written its version tags.
    fn plan_twice(self, policy: &Policy) -> [Option<TagStep>; 2] {
        let [mut holder, mut promoted] = [self.holder, self.promoted].map(|commit| self.build_index(commit));
        let mut tags = BTreeMap::new();

        [(self.holder, holder.candidate.digest()), (self.promoted, promoted.candidate.digest())].map(
            |(commit, digest)| {
                tags.extend(
                    commit
                        .list_confirmed_versions()
                        .iter()
                        .map(|version| (parse_tag(version), [digest].into())),
                );
                holder.candidate.set_version_tags(tags.clone());
                promoted.candidate.set_version_tags(tags.clone());
                self.plan_latest(policy, &promoted, &holder)
            },
        )
    }

    fn check(self, policy: &Policy) {
        let Self { followed, images, holder, promoted } = self;
        let [step, repeated] = self.plan_twice(policy);
        assert_eq!(step, repeated, "own writes change the plan in {self:?}");

        let is_held_back = promoted.git_tags == GitTags::Waiting
            || promoted.git_tags == GitTags::Prerelease && followed != Followed::Branch;
        let position = promoted.position(followed).filter(|_| !is_held_back);
        assert_eq!(step.is_some(), position.is_some(), "{step:?} in {self:?}");
        let Some(step) = step else { return };

        let moves = matches!(step, TagStep::Write(_));
        if holder.position(followed) > position {
            // Without a time and a version, the index of a disputed commit can just as well belong to the promoted commit.
            let has_no_signs = images == Images::SameWithoutCommitTimes
                && (followed == Followed::Branch || promoted.list_confirmed_versions().is_empty());
            assert!(!moves || holder.is_disputed && has_no_signs, "`latest` moves back in {self:?}");
        } else if !holder.is_disputed || followed == Followed::Branch && holder.is_on_main {
            assert!(moves, "{step:?} in {self:?}");
        }
    }
}

fn list_commits() -> Vec<Commit> {
    VERSIONS.into_iter().flat_map(Commit::list_states).collect()
}

/// Checks each pair of these commits.
fn check_pairs(commits: &[Commit]) {
    for (followed, refs) in [(Followed::Branch, "'main'"), (Followed::GitTags, "'v*'"), (Followed::Both, "")]
    {
        let rules = format!(
            "quorum = 2\ntag = [{{ name = '{{version}}', rule = 'immutable' }}, {{ name = 'latest', rule = 'newest', refs = [{refs}] }}]"
        );
        let policy = sample_policy(&rules, "");

        for images in [Images::Different, Images::SameWithCommitTimes, Images::SameWithoutCommitTimes] {
            for &holder in commits {
                for &promoted in
                    commits.iter().filter(|commit| commit.digit != holder.digit && !commit.is_disputed)
                {
                    World { followed, images, holder, promoted }.check(&policy);
                }
            }
        }
    }
}

#[test]
fn latest_moves_by_the_refs_that_it_accepts() {
    check_pairs(&draw_sample(8, list_commits()));
}

#[test]
#[ignore = "slow"]
fn slow_latest_moves_by_the_refs_that_it_accepts_in_each_world() {
    let commits = list_commits();
    assert_eq!(commits.len(), 3 * 16);
    check_pairs(&commits);
}
