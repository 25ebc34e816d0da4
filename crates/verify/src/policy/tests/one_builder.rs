//! Checks in every state of a small world that one builder cannot end a dispute, move a tag back, or give a release
//! a tag that does not accept it.
//!
//! One image has the commits `a` and `b`, and the quorum is two. The third builder adds one statement: a vote or dissent
//! for any commit, with any git ref. To rename a release, a builder may also delete or replace its own vote.
//!
//! A line such as `b - !v1.5.0` has the statements about one commit. The first word is the commit: a hex digit that is also
//! its sequence, so `a` is 10 and `b` is 11. One word for each builder follows, in their order:
//!
//! | word | statement |
//! |---|---|
//! | `main` | a vote, built from that branch |
//! | `v1.5.0` | a vote, built from that git tag |
//! | `!v1.5.0` | a dissent, built from that git tag |
//! | `-`, or no word | none |
//!
//! So in `b - !v1.5.0`, the second builder disputes the commit `b` as 1.5.0, and the other two have signed nothing about it.

use quorate_types::oci::{Digest, Tag};

use super::random::draw_sample;
use super::samples::{SampleImage, sample_policy, sample_time};
use super::vectors::sample_commit;
use crate::policy::decision::promotion::{CommitHints, decide_promotion};
use crate::policy::model::tag::TagKind;
use crate::policy::plan::moves::{CurrentTagTarget, ExpectedTagTarget, MoveAllowances, plan_tag_move};
use crate::policy::{Policy, ReleaseExpectations, Verdict, VerdictOutcome, VerdictPurpose};

const TAG_RULES: [&str; 2] = [
    "",
    r#"tag = [
        { name = "{version}", rule = "immutable" },
        { name = "{major}.{minor}", rule = "newest" },
        { name = "latest", rule = "newest" },
        { name = "edge", rule = "forward" },
    ]"#,
];
/// The statements of the first two builders about the earlier commit. Each gives it the quorum.
const EARLIER_COMMITS: [&str; 4] = ["a main main", "a v1.4.0 v1.4.0", "a v1.4.0 main", "a v1.0.0 main"];
/// The statements about the later commit. Each disputes it.
const DISPUTED_COMMITS: [&str; 5] =
    ["b - !v1.5.0", "b v1.5.0 !v1.5.0", "b v1.5.0 v1.5.0 !v1.5.0", "b main !main", "b main main !main"];
/// The git refs of the further statement. The tag of 1.0.0 names another index.
const STATED_REFS: [&str; 6] = ["main", "v1.0.0", "v1.4.0", "v1.5.0", "v1.5.1", "v9.0.0"];
/// The time in the index: none, or the sequence of `a`, of `b`, or of the commit `1`.
const INDEX_TIMES: [Option<u64>; 4] = [None, Some(10), Some(11), Some(1)];
/// The versions whose tags name the index.
const RELEASED_VERSIONS: [&[&str]; 4] = [&[], &["1.4.0"], &["1.5.0"], &["1.4.0", "1.5.0"]];

/// An index, and the statements about its image.
#[derive(Debug, Clone)]
struct World {
    lines: Vec<String>,
    time: Option<u64>,
    released: &'static [&'static str],
}

impl World {
    fn list_all(earlier: &[&str], later: &[&str]) -> Vec<Self> {
        let mut worlds = Vec::new();
        for lines in earlier.iter().flat_map(|one| later.iter().map(move |other| [*one, *other])) {
            for time in INDEX_TIMES {
                let lines = lines.map(str::to_owned).to_vec();
                worlds.extend(RELEASED_VERSIONS.map(|released| Self {
                    lines: lines.clone(),
                    time,
                    released,
                }));
            }
        }
        worlds
    }

    /// The worlds after one more statement. The commits `1` and `d` have no other statement.
    fn list_successors(&self) -> Vec<Self> {
        let mut successors = Vec::new();
        for commit in ['1', 'a', 'b', 'd'] {
            for statement in STATED_REFS.iter().flat_map(|name| [(*name).to_owned(), format!("!{name}")]) {
                let mut successor = self.clone();
                successor.lines.push(format!("{commit} - - {statement}"));
                successors.push(successor);
            }
        }
        successors
    }

    fn build_image(&self) -> SampleImage {
        let mut image = SampleImage::with_commit_time("app", self.time, &self.lines);
        let own_tags =
            self.released.iter().map(|version| (parse_tag(version), [image.candidate.digest()].into()));
        let other_tag = (parse_tag("1.0.0"), [Digest::of(b"another index")].into());
        image.candidate.set_version_tags(own_tags.chain([other_tag]).collect());
        image
    }

    /// Whether the last statement is the second vote for a version, so that a quorum states it.
    fn completes_a_version(&self) -> bool {
        let added = self.lines.last().unwrap().replace(" - -", "");
        added.contains(" v") && self.lines.iter().any(|line| line.starts_with(&added))
    }
}

fn parse_tag(name: &str) -> Tag {
    name.parse().unwrap()
}

/// A policy that withdraws the commit `d`.
fn build_policy(tag_rules: &str) -> Policy {
    let config = Digest::of(b"another image");
    let commit = sample_commit('d');
    let withdrawal =
        format!(r#"withdrawn = [{{ configs = ["{config}"], commit = "{commit}", reason = "bad" }}]"#);
    sample_policy(&format!("quorum = 2\n{withdrawal}\n{tag_rules}"), "")
}

/// Checks and promotions, with each way to name a release.
fn list_requests() -> Vec<(ReleaseExpectations, CommitHints)> {
    let with_purpose = |purpose| ReleaseExpectations { purpose, ..ReleaseExpectations::default() };
    let promotion = with_purpose(VerdictPurpose::Promote(Vec::new()));
    let waiting_in_checkout = CommitHints {
        checked_out_commit: Some(sample_commit('b')),
        waits_for_votes: true,
        ..CommitHints::default()
    };

    let mut requests =
        vec![(promotion.clone(), CommitHints::default()), (promotion.clone(), waiting_in_checkout)];
    for tag in ["1.5.0", "1.5", "latest"].map(parse_tag) {
        let tagging = with_purpose(VerdictPurpose::Promote(vec![tag.clone()]));
        let expectations = [
            ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() },
            with_purpose(VerdictPurpose::VerifyPinned(tag)),
            ReleaseExpectations { commit: Some(sample_commit('a')), ..tagging.clone() },
            tagging,
        ];
        requests.extend(expectations.map(|expected| (expected, CommitHints::default())));
    }
    for source in ["1.5.0", "git-v1.5.0", "git-bbbbbbb"] {
        requests.push((
            promotion.clone(),
            CommitHints { source_tag: Some(parse_tag(source)), ..CommitHints::default() },
        ));
    }
    requests
}

fn judge(
    policy: &Policy,
    image: &SampleImage,
    (expected, hints): &(ReleaseExpectations, CommitHints),
) -> Verdict {
    match expected.purpose {
        VerdictPurpose::Promote(_) => decide_promotion(&image.to_decision_input(policy, expected), hints),
        _ => image.verdict(policy, expected),
    }
}

/// Checks that no request that is disputed in one of the `worlds` is approved after one more statement.
fn check_disputes(worlds: &[World]) {
    let requests = list_requests();
    let mut disputes = 0;
    let mut faults = Vec::new();

    for policy in TAG_RULES.map(build_policy) {
        for world in worlds {
            let image = world.build_image();
            let mut disputed: Vec<_> = requests.iter().collect();
            disputed
                .retain(|request| matches!(judge(&policy, &image, request).outcome, VerdictOutcome::Dissent));
            disputes += disputed.len();

            for successor in world.list_successors().iter().filter(|world| !world.completes_a_version()) {
                let image = successor.build_image();
                for request in &disputed {
                    if judge(&policy, &image, request).approval().is_some() {
                        faults.push(format!("{request:?} in {successor:?}"));
                    }
                }
            }
        }
    }

    assert!(faults.is_empty(), "{}", faults.join("\n"));
    assert!(disputes > worlds.len(), "only {disputes} requests were disputed");
}

#[test]
fn one_builder_never_ends_a_dispute() {
    check_disputes(&draw_sample(4, World::list_all(&EARLIER_COMMITS, &DISPUTED_COMMITS)));
}

#[test]
#[ignore = "slow"]
fn slow_one_builder_never_ends_a_dispute_in_any_world() {
    check_disputes(&World::list_all(&EARLIER_COMMITS, &DISPUTED_COMMITS));
}

#[test]
fn a_quorum_can_give_a_disputed_version_to_another_commit() {
    let request = ReleaseExpectations { tag: Some(parse_tag("1.5.0")), ..ReleaseExpectations::default() };
    for policy in TAG_RULES.map(build_policy) {
        let image = SampleImage::new("app", &["a v1.5.0 v1.5.0", "b - - !v1.5.0"]);
        assert_eq!(*image.verdict(&policy, &request).approval().unwrap().commit(), sample_commit('a'));
    }
}

/// Whether the approved release of `old_job` takes `tag` from `holder`.
fn takes_tag(policy: &Policy, old_job: &SampleImage, tag: &Tag, holder: &World) -> bool {
    let expected = ReleaseExpectations {
        purpose: VerdictPurpose::Promote(vec![tag.clone()]),
        ..ReleaseExpectations::default()
    };
    let verdict = old_job.verdict(policy, &expected);
    let kind: TagKind = policy.image_rules()[0].find_tag_kind(tag).unwrap();

    let SampleImage { candidate, evidence } = holder.build_image();
    let (current, _) =
        CurrentTagTarget::judge_tagged_image(policy, &candidate, &evidence, sample_time(), tag);
    let allowances = MoveAllowances::default();
    plan_tag_move(verdict.approval().unwrap(), tag, kind, &current, ExpectedTagTarget::Any, &allowances)
        .is_ok()
}

/// The images that a tag can point to before an old job runs.
fn list_holders() -> Vec<World> {
    let mut holders = World::list_all(&["a -"], &["b main main", "b v1.5.0 v1.5.0", "b v1.5.0 !v1.5.0"]);
    // If two approved commits share an index, only its version tag shows that the later commit was released.
    let shared = World::list_all(&["a v1.4.0 v1.4.0"], &["b v1.5.0 v1.5.0"]);
    holders.extend(shared.into_iter().filter(|world| world.released.contains(&"1.5.0")));
    // If no commit has a quorum, nothing shows which commit an index with another time belongs to.
    holders.retain(|world| matches!(world.time, None | Some(11)) || !world.lines[1].contains('!'));
    holders
}

/// Checks that a tag that stays on one of the `holders` also stays after one more statement. Returns how many tags stayed.
fn check_kept_tags(holders: &[World]) -> usize {
    let old_jobs = ["1 main main", "a v1.4.5 v1.4.5"].map(|line| SampleImage::new("old", &[line]));
    let [without_rules, with_rules] = TAG_RULES.map(build_policy);
    let mut kept_tags = 0;
    let mut faults = Vec::new();

    for (policy, tag) in [(&without_rules, "latest"), (&with_rules, "latest"), (&with_rules, "edge")] {
        let tag = &parse_tag(tag);
        for old_job in &old_jobs {
            for holder in holders.iter().filter(|holder| !takes_tag(policy, old_job, tag, holder)) {
                kept_tags += 1;
                for successor in holder.list_successors().iter().filter(|world| !world.completes_a_version())
                {
                    if takes_tag(policy, old_job, tag, successor) {
                        faults.push(format!("`{tag}` leaves {successor:?}"));
                    }
                }
            }
        }
    }

    assert!(faults.is_empty(), "{}", faults.join("\n"));
    kept_tags
}

#[test]
fn one_builder_never_moves_a_tag_back() {
    let kept_tags = check_kept_tags(&draw_sample(3, list_holders()));
    assert!(kept_tags > 3, "only {kept_tags} tags stayed");
}

#[test]
#[ignore = "slow"]
fn slow_one_builder_never_moves_a_tag_back_in_any_world() {
    let kept_tags = check_kept_tags(&list_holders());
    assert!(kept_tags > 200, "only {kept_tags} tags stayed");
}

#[test]
fn a_quorum_for_a_withdrawn_commit_frees_a_tag() {
    let holder = World {
        lines: vec!["b v1.5.0 v1.5.0".to_owned(), "d - main main".to_owned()],
        time: None,
        released: &[],
    };
    let old_job = SampleImage::new("old", &["a v1.4.0 v1.4.0"]);
    assert!(takes_tag(&build_policy(""), &old_job, &parse_tag("latest"), &holder));
}

#[test]
fn a_release_that_needs_a_vote_for_a_prerelease_keeps_its_position() {
    let holder = World { lines: vec!["b main v1.5.0-rc.1".to_owned()], time: None, released: &[] };
    for (job, takes) in [("a main main", false), ("c main main", true)] {
        let image = SampleImage::new("job", &[job]);
        assert_eq!(takes_tag(&build_policy(""), &image, &parse_tag("latest"), &holder), takes, "{job}");
    }
}

/// Whether checks approve `tag` with and without a digest, whether a promotion may write it, and whether a promotion takes it
/// as its source.
fn try_version_tag(policy: &Policy, lines: &[&str], tag: &Tag) -> [bool; 4] {
    let image = SampleImage::new("app", lines);
    let approve = |purpose, tag, source_tag| {
        let expected = ReleaseExpectations { purpose, tag, ..ReleaseExpectations::default() };
        let hints = CommitHints { source_tag, ..CommitHints::default() };
        judge(policy, &image, &(expected, hints)).approval().cloned()
    };

    [
        approve(VerdictPurpose::Verify, Some(tag.clone()), None).is_some(),
        approve(VerdictPurpose::VerifyPinned(tag.clone()), None, None).is_some(),
        approve(VerdictPurpose::Promote(vec![tag.clone()]), None, None)
            .is_some_and(|approval| approval.permitted_tag_kind(tag).is_some()),
        approve(VerdictPurpose::Promote(vec![parse_tag("latest")]), None, Some(tag.clone())).is_some(),
    ]
}

#[test]
fn one_builder_never_renames_a_release_even_if_it_deletes_or_replaces_its_vote() {
    // The first builder leaves any two of these statements in the registry. Its honest vote was for 1.3.0.
    let own = ["a -", "a v1.3.0", "a main", "a v1.4.2", "a v1.4", "a !v1.4.2", "b v1.4.2"];
    let pairs: Vec<_> =
        (0..own.len()).flat_map(|one| (0..=one).map(move |other| (own[one], own[other]))).collect();

    for policy in TAG_RULES.map(build_policy) {
        for tag in ["1.4.2", "v1.4.2", "1.4"].map(parse_tag) {
            let has_rule = policy.image_rules()[0].find_tag_kind(&tag).is_some();
            assert_eq!(try_version_tag(&policy, &["a v1.4.2 v1.4.2"], &tag), [true, true, has_rule, true]);

            for honest in ["a - v1.3.0", "a - v1.3.0 v1.3.0", "a - v1.3.0 v1.3.0-rc.1"] {
                for &(first, second) in &pairs {
                    let lines = [honest, first, second];
                    assert_eq!(try_version_tag(&policy, &lines, &tag), [false; 4], "`{tag}` of {lines:?}");
                }
            }
        }
    }
}

#[test]
fn a_release_whose_votes_state_two_versions_keeps_its_position() {
    let SampleImage { candidate, evidence } = SampleImage::new("app", &["b v1.4.2 v1.3.0"]);
    let (policy, latest) = (build_policy(""), parse_tag("latest"));
    let (target, _) =
        CurrentTagTarget::judge_tagged_image(&policy, &candidate, &evidence, sample_time(), &latest);
    assert!(matches!(target, CurrentTagTarget::Release { sequence: 11, .. }), "{target:?}");
}

#[test]
fn one_builder_never_decides_whether_min_sequence_frees_a_tag() {
    let policy = build_policy("min_sequence = 11");
    let fix = SampleImage::new("fix", &["c v1.3.1 v1.3.1"]);
    for (later, is_free) in [("b -", true), ("b v1.5.0 v1.5.0", false)] {
        let lines = vec!["a v1.4.0 v1.4.0".to_owned(), later.to_owned()];
        for holder in (World { lines, time: None, released: &["1.4.0"] }).list_successors() {
            assert_eq!(takes_tag(&policy, &fix, &parse_tag("latest"), &holder), is_free, "{holder:?}");
        }
    }
}

/// A git ref and a target.
type StatedBuild = (&'static str, &'static str);

/// Each rule in [`REFUSED_BUILDS`] accepts this build.
const ACCEPTED_BUILD: StatedBuild = ("v1.5.0", "app");
/// Further fields of a `newest` rule, and builds that it refuses.
const REFUSED_BUILDS: [(&str, &[StatedBuild]); 4] = [
    ("", &[("v1.5.0-rc.1", "app"), ("v1.5.0-rc.2", "app")]),
    (", versions = '^1'", &[("v1.5.0-rc.1", "app"), ("v2.0.0", "app"), ("main", "app")]),
    (", refs = ['refs/tags/v1.*']", &[("v1.5.0-rc.1", "app"), ("v2.0.0", "app"), ("main", "app")]),
    (", targets = ['app']", &[("v1.5.0-rc.1", "app"), ("v1.5.0", "debug")]),
];

/// The statement of one builder. `line_start` has its commit, and a `-` for each earlier builder. An empty ref is left out.
fn state_build(line_start: &str, (git_ref, target): StatedBuild) -> SampleImage {
    SampleImage::new("app", &[format!("{line_start} {git_ref}")]).change_statements(|statement| {
        statement.build.target = Some(target.to_owned());
        if git_ref.is_empty() {
            statement.build.git_ref = None;
        }
    })
}

/// Whether a check approves `tag`, and whether a promotion writes it with and without `--tag`.
fn try_tag(policy: &Policy, image: &SampleImage, tag: &Tag) -> [bool; 3] {
    let is_written = |tags| {
        let expected =
            ReleaseExpectations { purpose: VerdictPurpose::Promote(tags), ..ReleaseExpectations::default() };
        judge(policy, image, &(expected, CommitHints::default())).approval().is_some_and(|approval| {
            let allowances = MoveAllowances { rollback: true, adopt: None };
            plan_tag_move(
                approval,
                tag,
                TagKind::Newest,
                &CurrentTagTarget::Absent,
                ExpectedTagTarget::Any,
                &allowances,
            )
            .is_ok()
        })
    };

    let check = ReleaseExpectations { tag: Some(tag.clone()), ..ReleaseExpectations::default() };
    [
        image.verdict(policy, &check).approval().is_some(),
        is_written(vec![tag.clone()]),
        is_written(Vec::new()),
    ]
}

/// Checks that the tag refuses these votes, whatever the third builder adds.
fn check_refused_tag(policy: &Policy, tag: &Tag, votes: [(&str, StatedBuild); 2]) {
    let refs = ["", "main", "v1.5", "v1.5.0", "!v1.5.0", "v1.5.0-rc.1", "v1.5.0-rc.3", "v1.5.0rc1", "v2.0.0"];
    let builds = refs.into_iter().flat_map(|git_ref| [(git_ref, "app"), (git_ref, "debug")]);

    for added in builds.flat_map(|build| [("a - -", build), ("b - -", build)]) {
        let statements =
            votes.into_iter().chain([added]).map(|(line_start, build)| state_build(line_start, build));
        let image = statements.reduce(SampleImage::with_statements_of).unwrap();
        assert_eq!(try_tag(policy, &image, tag), [false; 3], "`{tag}` with {votes:?} and {added:?}");
    }
}

/// Checks each pair of refused builds under a rule with this name.
fn check_refused_builds(rule_name: &str, tag: &Tag) {
    for (fields, builds) in REFUSED_BUILDS {
        let policy = build_policy(&format!(
            "targets = ['app', 'debug']\ntag = [{{ name = '{rule_name}', rule = 'newest'{fields} }}]"
        ));
        let accepted =
            state_build("a", ACCEPTED_BUILD).with_statements_of(state_build("a - -", ACCEPTED_BUILD));
        assert_eq!(try_tag(&policy, &accepted, tag), [true; 3], "`{tag}`{fields}");

        for (index, &first) in builds.iter().enumerate() {
            for &second in &builds[index..] {
                // The second vote is from the same builder, or from the next one.
                for line_start in ["a", "a -"] {
                    check_refused_tag(&policy, tag, [("a", first), (line_start, second)]);
                }
            }
        }
    }
}

#[test]
fn one_builder_never_gets_latest_for_a_build_that_it_refuses() {
    check_refused_builds("latest", &parse_tag("latest"));
}

#[test]
#[ignore = "slow"]
fn slow_one_builder_never_gets_a_line_for_a_build_that_it_refuses() {
    check_refused_builds("{major}.{minor}", &parse_tag("1.5"));
}
