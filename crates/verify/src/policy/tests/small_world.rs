//! Checks the rules for releases in every state of a small world.
//!
//! One image has two or three commits. Each commit has a kind of git ref, and each of three builders votes, dissents or
//! is absent. The builders are interchangeable, so only their numbers are varied. The quorum is two. A dissent may also lack the
//! target of the votes, or come from a fork, and all rules must still hold.

mod rival_releases;
mod several_versions;
mod tag_holders;

use std::collections::BTreeSet;
use std::num::NonZeroU32;

use quorate_types::oci::{Digest, Tag};

use super::random::draw_sample;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_commit;
use crate::attestation::StatementClaim;
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::plan::moves::CurrentTagTarget;
use crate::policy::{Approval, Policy, ReleaseExpectations, Verdict, VerdictPurpose};

const VERSION_RULES: &str = r#"tag = [
    { name = "{version}", rule = "immutable" },
    { name = "{major}.{minor}", rule = "newest" },
    { name = "latest", rule = "newest", refs = ["refs/tags/v*"] },
]"#;

const SOURCE: &str = "git+https://git.example/acme/app";
const FORK: &str = "git+https://git.example/fork/app";
const TARGET: &str = "app";

/// The possible numbers of votes and dissents for a commit.
const COUNTS: [(usize, usize); 9] = [(1, 0), (2, 0), (3, 0), (0, 1), (1, 1), (2, 1), (0, 2), (1, 2), (0, 3)];
/// One entry of [`COUNTS`] for each state of a release: waiting, approved, disputed without a vote, and with a quorum.
const COUNTS_OF_STATES: [(usize, usize); 4] = [(1, 0), (2, 0), (0, 1), (2, 1)];

#[derive(Debug, Clone, Copy, PartialEq)]
enum RefKind {
    Branch,
    Version,
    Prerelease,
}

#[derive(Debug, Clone, Copy, PartialEq)]
struct Commit {
    /// The digit of its hash, and its sequence in hex.
    digit: char,
    kind: RefKind,
    votes: usize,
    dissents: usize,
}

impl Commit {
    /// The last commit is a fix for an older line.
    fn line(self) -> &'static str {
        match self.digit {
            'a' => "1.4",
            'b' => "1.5",
            _ => "1.3",
        }
    }

    /// The version that the commit has, or would have with a git tag.
    fn version(self) -> String {
        format!("{}.0{}", self.line(), if self.kind == RefKind::Prerelease { "-rc.1" } else { "" })
    }

    fn states_version(self) -> bool {
        self.kind != RefKind::Branch && self.votes + self.dissents > 0
    }

    fn is_approved(self) -> bool {
        self.votes >= 2 && self.dissents == 0
    }

    fn sequence(self) -> u64 {
        self.digit.to_digit(16).unwrap().into()
    }

    fn to_sample_line(self) -> String {
        let git_ref =
            if self.kind == RefKind::Branch { "main".to_owned() } else { format!("v{}", self.version()) };
        let statements =
            format!(" {git_ref}").repeat(self.votes) + &format!(" !{git_ref}").repeat(self.dissents);
        format!("{}{statements} -", self.digit)
    }

    fn own_tags(self, has_rules: bool) -> BTreeSet<String> {
        match (self.kind, has_rules) {
            (RefKind::Branch, true) => [].into(),
            (RefKind::Branch, false) => ["latest".to_owned()].into(),
            (_, false) | (RefKind::Prerelease, true) => [self.version(), "latest".to_owned()].into(),
            (RefKind::Version, true) => [self.version(), self.line().to_owned(), "latest".to_owned()].into(),
        }
    }
}

fn list_worlds(digits: &str, counts: &[(usize, usize)]) -> Vec<Vec<Commit>> {
    let mut worlds = vec![Vec::new()];
    for digit in digits.chars() {
        let mut commits = vec![Commit { digit, kind: RefKind::Branch, votes: 0, dissents: 0 }];
        for kind in [RefKind::Branch, RefKind::Version, RefKind::Prerelease] {
            commits.extend(counts.iter().map(|&(votes, dissents)| Commit { digit, kind, votes, dissents }));
        }
        worlds = worlds
            .iter()
            .flat_map(|world| commits.iter().map(move |commit| [&world[..], &[*commit]].concat()))
            .collect();
    }
    worlds
}

/// The source and the target that the dissents of a world state.
#[derive(Clone, Copy)]
struct DissentForm {
    source: Option<&'static str>,
    target: Option<&'static str>,
}

impl DissentForm {
    const LIKE_VOTES: Self = Self { source: Some(SOURCE), target: Some(TARGET) };
}

fn list_sample_lines(world: &[Commit]) -> Vec<String> {
    world.iter().map(|commit| commit.to_sample_line()).collect()
}

fn parse_tag(name: &str) -> Tag {
    name.parse().unwrap()
}

/// The checks of `IMAGE:TAG` and `IMAGE:TAG@DIGEST`.
fn list_tag_checks(name: &str) -> [ReleaseExpectations; 2] {
    [
        ReleaseExpectations { tag: Some(parse_tag(name)), ..ReleaseExpectations::default() },
        ReleaseExpectations {
            purpose: VerdictPurpose::VerifyPinned(parse_tag(name)),
            ..ReleaseExpectations::default()
        },
    ]
}

fn expect_commit(commit: Commit, request: ReleaseExpectations) -> ReleaseExpectations {
    ReleaseExpectations { commit: Some(sample_commit(commit.digit)), ..request }
}

fn promote_to(tags: &[&str]) -> ReleaseExpectations {
    let tags = tags.iter().copied().map(parse_tag).collect();
    ReleaseExpectations { purpose: VerdictPurpose::Promote(tags), ..ReleaseExpectations::default() }
}

/// A policy, and its stricter forms.
struct Rules {
    restricts_tags: bool,
    dissent_form: DissentForm,
    policy: Policy,
    stricter: Vec<Policy>,
    /// Withdraws the first commit.
    withdrawal: Policy,
}

impl Rules {
    /// `lists` has the `sources` and `targets` of all policies.
    fn new(restricts_tags: bool, lists: &str, dissent_form: DissentForm) -> Self {
        let tag_rules = if restricts_tags { VERSION_RULES } else { "" };
        let with_line = |line: &str| sample_policy(&format!("quorum = 2\n{lists}\n{tag_rules}\n{line}"), "");
        let withdrawal = format!(
            "withdrawn = [{{ configs = [\"{}\"], commit = \"{}\", reason = \"bad\" }}]",
            Digest::of(b"another image"),
            sample_commit('a')
        );

        Self {
            restricts_tags,
            dissent_form,
            policy: with_line(""),
            stricter: ["min_sequence = 11", "min_sequence = 12", &withdrawal].map(with_line).into(),
            withdrawal: with_line(&withdrawal),
        }
    }

    fn build_image(&self, lines: &[String], time: Option<u64>) -> SampleImage {
        SampleImage::with_commit_time("app", time, lines).change_statements(|statement| {
            let form = if statement.claim == StatementClaim::Build {
                DissentForm::LIKE_VOTES
            } else {
                self.dissent_form
            };
            statement.build.source_uri = form.source.map(str::to_owned);
            statement.build.target = form.target.map(str::to_owned);
        })
    }

    fn promote(&self, image: &SampleImage, request: &ReleaseExpectations, hints: &CommitHints) -> Verdict {
        decide_promotion(&image.to_decision_input(&self.policy, request), hints)
    }

    /// The named release decides, whatever the other commits are.
    fn check_named_release(&self, world: &[Commit], image: &SampleImage, named: Commit) {
        let mut checks = vec![expect_commit(named, ReleaseExpectations::default())];
        let mut promotions = vec![
            (expect_commit(named, promote_to(&[])), None),
            (promote_to(&[]), Some(format!("git-{:.7}", sample_commit(named.digit).as_str()))),
        ];
        if named.states_version() {
            checks.extend(list_tag_checks(&named.version()));
            promotions.push((promote_to(&[&named.version(), "latest"]), None));
            promotions.push((promote_to(&[]), Some(named.version())));
            promotions.push((promote_to(&[]), Some(format!("git-v{}", named.version()))));
        }

        let mut verdicts: Vec<Verdict> =
            checks.iter().map(|check| image.verdict(&self.policy, check)).collect();
        for (request, source) in &promotions {
            for waits_for_votes in [false, true] {
                let checked_out_commit = waits_for_votes.then(|| sample_commit('b'));
                let hints = CommitHints {
                    source_tag: source.as_deref().map(parse_tag),
                    checked_out_commit,
                    waits_for_votes,
                    ..CommitHints::default()
                };
                verdicts.push(self.promote(image, request, &hints));
            }
        }

        for (number, verdict) in verdicts.iter().enumerate() {
            assert_eq!(
                verdict.approval().is_some(),
                named.is_approved(),
                "request {number} for {named:?} in {world:?}"
            );
            if let Some(approval) = verdict.approval() {
                self.check_tags(world, approval, named);
                let dissents: usize = world.iter().map(|commit| commit.dissents).sum();
                assert_eq!(verdict.other_dissents.len(), dissents, "{world:?}");
            }
        }
    }

    /// An approval only gives the tags of its release, at the position of that release.
    fn check_tags(&self, world: &[Commit], approval: &Approval, release: Commit) {
        assert_eq!(*approval.commit(), sample_commit(release.digit), "{world:?}");

        let tags: BTreeSet<String> = approval.release_tags().iter().map(Tag::to_string).collect();
        assert_eq!(tags, release.own_tags(self.restricts_tags), "{release:?} in {world:?}");

        if let Some((version, sequence)) = approval.release_order_for(&parse_tag("latest")) {
            assert_eq!(
                version.map(|version| version.to_string()),
                release.states_version().then(|| release.version())
            );
            assert_eq!(sequence, release.sequence(), "{release:?} in {world:?}");
        }
    }

    /// A promotion by digest chooses one approved release. `owner` is the commit whose time the index has.
    fn check_unnamed_promotion(&self, world: &[Commit], image: &SampleImage, owner: Option<Commit>) {
        let owner = owner.filter(|owner| owner.votes + owner.dissents > 0);
        let versions = world.iter().copied().filter(|commit| commit.is_approved() && commit.states_version());
        let highest = versions.max_by_key(|commit| commit.line());

        for checkout in world.iter().map(Some).chain([None]) {
            let checked_out_commit = checkout.map(|commit| sample_commit(commit.digit));
            let hints = CommitHints {
                waits_for_votes: checkout.is_some(),
                checked_out_commit,
                ..CommitHints::default()
            };
            let verdict = self.promote(image, &promote_to(&[]), &hints);
            let Some(group) = &verdict.group else { continue };

            let chosen = *world.iter().find(|commit| commit.sequence() == group.sequence).unwrap();
            let expected = owner.or(checkout.copied().filter(|commit| commit.states_version())).or(highest);
            // The checkout of a branch can also advance `latest`.
            let is_checkout = owner.is_none() && checkout == Some(&chosen);
            assert!(
                expected.is_none_or(|expected| expected == chosen) || is_checkout,
                "{chosen:?} in {world:?}"
            );

            assert_eq!(verdict.approval().is_some(), chosen.is_approved(), "{chosen:?} in {world:?}");
            if let Some(approval) = verdict.approval() {
                self.check_tags(world, approval, chosen);
            }
        }
    }

    fn check_two_named_releases(&self, world: &[Commit], image: &SampleImage, has_time: bool) {
        let [first, second, ..] = *world else { return };
        if first.states_version() && second.states_version() {
            let verdict = self.promote(
                image,
                &promote_to(&[&first.version(), &second.version()]),
                &CommitHints::default(),
            );
            assert_eq!(
                verdict.approval().is_some(),
                first.is_approved() && second.is_approved() && !has_time,
                "{world:?}"
            );
        }
    }

    /// A refusal stays after a further dissent, a withdrawal, a higher quorum or a higher `min_sequence`.
    fn check_stricter_inputs(&self, world: &[Commit]) {
        let image = self.build_image(&list_sample_lines(world), None);
        let mut disputed = Vec::new();
        for commit in world {
            let mut lines = list_sample_lines(world);
            lines.push(format!("{} - - !v{}", commit.digit, commit.version()));
            disputed.push(self.build_image(&lines, None));
        }

        let mut checks = vec![ReleaseExpectations::default()];
        checks.extend(["latest", "9.9.9"].into_iter().flat_map(list_tag_checks));
        for commit in world {
            checks.extend([&commit.version(), commit.line()].into_iter().flat_map(list_tag_checks));
            checks.push(expect_commit(*commit, ReleaseExpectations::default()));
        }

        for check in checks {
            let raised = ReleaseExpectations { quorum: NonZeroU32::new(3), ..check.clone() };
            let mut stricter = Vec::new();
            if world[0].votes > 0 {
                stricter.extend([&check, &raised].map(|check| image.verdict(&self.withdrawal, check)));
            }
            if image.verdict(&self.policy, &check).approval().is_none() {
                stricter.push(image.verdict(&self.policy, &raised));
                stricter.extend(self.stricter.iter().map(|policy| image.verdict(policy, &check)));
                stricter.extend(disputed.iter().map(|image| image.verdict(&self.policy, &check)));
            }
            assert_eq!(
                stricter.iter().position(|verdict| verdict.approval().is_some()),
                None,
                "{check:?} in {world:?}"
            );
        }
    }

    /// An image under a tag is withdrawn if it has quorums, and all are below `min_sequence`. No such quorum gives a position.
    fn check_min_sequence(&self, world: &[Commit]) {
        let SampleImage { candidate, evidence } = self.build_image(&list_sample_lines(world), None);
        let newest = world.iter().filter(|commit| commit.votes >= 2).map(|commit| commit.sequence()).max();

        for (policy, min_sequence) in self.stricter.iter().zip([11, 12]) {
            let (target, _) = CurrentTagTarget::judge_tagged_image(
                policy,
                &candidate,
                &evidence,
                sample_time(),
                &parse_tag("latest"),
            );
            assert_eq!(
                matches!(target, CurrentTagTarget::Withdrawn { .. }),
                newest.is_some_and(|sequence| sequence < min_sequence),
                "{min_sequence} in {world:?}"
            );
            if let CurrentTagTarget::Release { sequence, .. } = target {
                assert!(sequence >= min_sequence, "{min_sequence} in {world:?}");
            }
        }
    }

    fn check_world(&self, world: &[Commit]) {
        self.check_min_sequence(world);
        self.check_stricter_inputs(world);

        // All commits share one index, or the first commit has its own. Then the other versions may have their tags.
        for (owner, are_others_tagged) in [(None, false), (Some(world[0]), false), (Some(world[0]), true)] {
            let mut image = self.build_image(&list_sample_lines(world), owner.map(Commit::sequence));
            let tagged = if are_others_tagged { &world[1..] } else { &[] };
            let tags = tagged
                .iter()
                .map(|commit| (parse_tag(&commit.version()), [Digest::of(b"another index")].into()));
            image.candidate.set_version_tags(tags.collect());

            for commit in world {
                self.check_named_release(world, &image, *commit);
            }
            self.check_two_named_releases(world, &image, owner.is_some());
            if !are_others_tagged || world[0].votes > 0 {
                self.check_unnamed_promotion(world, &image, owner);
            }
        }
    }
}

fn check_all_worlds(worlds: &[Vec<Commit>], lists: &str, dissent_form: DissentForm) {
    std::thread::scope(|scope| {
        for rules in [false, true].map(|restricts_tags| Rules::new(restricts_tags, lists, dissent_form)) {
            scope.spawn(move || {
                for world in worlds {
                    rules.check_world(world);
                }
            });
        }
    });
}

#[test]
fn the_rules_hold_for_two_commits() {
    check_all_worlds(&draw_sample(16, list_worlds("ab", &COUNTS)), "", DissentForm::LIKE_VOTES);
}

#[test]
#[ignore = "slow"]
fn slow_the_rules_hold_for_two_commits_in_each_state() {
    let worlds = list_worlds("ab", &COUNTS);
    assert_eq!(worlds.len(), 28 * 28);
    check_all_worlds(&worlds, "", DissentForm::LIKE_VOTES);
}

#[test]
fn the_rules_hold_for_dissents_without_a_target_and_from_a_fork() {
    check_dissent_forms(&draw_sample(4, list_worlds("ab", &COUNTS_OF_STATES)));
}

#[test]
#[ignore = "slow"]
fn slow_the_rules_hold_for_each_form_of_dissent_in_each_state() {
    check_dissent_forms(&list_worlds("ab", &COUNTS_OF_STATES));
}

fn check_dissent_forms(worlds: &[Vec<Commit>]) {
    let lists = &format!("sources = [{SOURCE:?}]\ntargets = [{TARGET:?}]");

    for (lists, source, target) in
        [("", Some(SOURCE), None), (lists, Some(FORK), Some(TARGET)), (lists, None, None)]
    {
        check_all_worlds(worlds, lists, DissentForm { source, target });
    }
}

#[test]
#[ignore = "slow"]
fn slow_the_rules_hold_for_three_commits_in_each_state() {
    let worlds = list_worlds("abc", &COUNTS_OF_STATES);
    assert_eq!(worlds.len(), 13 * 13 * 13);
    check_all_worlds(&worlds, "", DissentForm::LIKE_VOTES);
}
