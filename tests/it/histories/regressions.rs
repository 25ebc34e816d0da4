//! Histories that are written by hand: the test of the test, and the faults that random histories found.

use quorate_bed::StoreKind;

use super::faults::{Failure, Fault, Requests, Trigger};
use super::fixtures::Fixtures;
use super::generator::publisher::list_steps_with_chosen_names;
use super::generator::rollbacks::list_steps_around_rollback;
use super::git::{Commit, GitRef};
use super::model::TagRules;
use super::player::play_history;
use super::promises::Promise;
use super::steps::{
    Action, AfterStatus, BUILDERS, Build, Checker, ConcurrentEvent, Content, ContestedTag, History,
    PLATFORMS, PolicyEdit, PromoteOption, Promotion, PushMethod, RegistryEdit, RepositoryRole, Setup, Step,
    Tool,
};

fn build_of(commit: u64, git_ref: &str, content: Content) -> Build {
    Build { commit: Commit(commit), git_ref: GitRef::parse(git_ref), content, has_optional_platforms: false }
}

/// A project with the tag rules of `init`, in which one builder is enough.
fn simple_setup() -> Setup {
    Setup {
        tag_rules: TagRules::Init,
        quorum: 1,
        platforms: &PLATFORMS[..1],
        required_platforms: 1,
        has_commit_time: false,
        has_second_name: false,
        registry: StoreKind::WithReferrers,
        has_long_tag_lists: false,
        has_release_log: false,
        needs_transparency: false,
    }
}

fn vote_by(builder: usize, stated: Build) -> Action {
    Action::Vote { builder: BUILDERS[builder], stated, tool: Tool::Other }
}

fn dissent_by(builder: usize) -> Action {
    Action::Dissent { builder: BUILDERS[builder], is_logged: false }
}

fn promote_candidate(build: Build) -> Action {
    Action::Promote(Promotion::of_candidate(build))
}

/// The steps that push and assemble a build, and then these actions.
fn run_jobs(build: Build, actions: impl IntoIterator<Item = Action>) -> Vec<Step> {
    let candidate = [Action::Push(PushMethod::OtherTool), Action::Assemble(Tool::Other)];
    candidate.into_iter().chain(actions).map(|action| Step::new(build, action)).collect()
}

#[track_caller]
fn assert_keeps_all_promises(history: &History) {
    let playback = play_history(&Fixtures::new(), history);
    assert_eq!(playback.violations, [], "{}", playback.transcript.join("\n"));
}

/// A hotfix after a newer release is right, unless the program is weakened.
#[test]
fn a_program_that_moves_tags_back_is_found() {
    let builds = [build_of(0, "refs/tags/v1.5.0", 'A'), build_of(1, "refs/tags/v1.4.3", 'B')];
    let steps = builds.map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build)]));
    let history = History { setup: simple_setup(), steps: steps.concat() };
    assert_keeps_all_promises(&history);
    let mut fixtures = Fixtures::new();
    fixtures.variables.push(("QUORATE_ALLOW_ROLLBACK", "true"));
    assert!(play_history(&fixtures, &history).breaks(Promise::OnlyAllowedMoves));
}

/// A clean-up has deleted the mark. The fix is refused, and the promotion in its hint works.
#[test]
fn a_fix_after_a_rollback_leaves_the_tags_alone() {
    let [good, broken, fix] = [(0, "1.4.2", 'A'), (1, "1.5.0", 'B'), (2, "1.4.3", 'C')]
        .map(|(commit, version, content)| build_of(commit, &format!("refs/tags/v{version}"), content));
    let release = |build| run_jobs(build, [vote_by(0, build), promote_candidate(build)]);
    let options = [PromoteOption::AllowRollback].into();
    let rollback = Step::new(good, Action::Promote(Promotion { options, ..Promotion::of_candidate(good) }));
    let clean_up = Step::new(good, Action::EditRegistry(RegistryEdit::DeleteMarks));

    let steps = [release(good), release(broken), vec![rollback, clean_up], release(fix)].concat();
    let playback = play_history(&Fixtures::new(), &History { setup: simple_setup(), steps });
    let transcript = playback.transcript.join("\n");
    assert_eq!(playback.violations, [], "{transcript}");
    assert!(transcript.contains("1.5.0 --tag 1 --tag latest"), "{transcript}");
}

#[test]
fn without_tag_rules_a_branch_gets_no_version_tag() {
    let build = build_of(0, "refs/heads/main", 'A');
    let promotion = Promotion { tags: vec!["1.4.2".to_owned()], ..Promotion::of_candidate(build) };
    let by_hand = Action::EditRegistry(RegistryEdit::MoveTag("1.4.2".to_owned()));
    let steps = run_jobs(
        build,
        [vote_by(0, build), Action::Promote(promotion), by_hand, Action::Status(AfterStatus::CleanUp)],
    );
    assert_keeps_all_promises(&History {
        setup: Setup { tag_rules: TagRules::Default, ..simple_setup() },
        steps,
    });
}

/// With a quorum that the model does not know, the program waits for a release that is decided.
#[test]
fn a_program_that_waits_without_a_cause_is_found_with_its_output() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let meanwhile = ConcurrentEvent::LateSteps { steps: Vec::new(), are_slow: false };
    let promotion = Action::Promote(Promotion { meanwhile, ..Promotion::of_candidate(build) });
    let history = History { setup: simple_setup(), steps: run_jobs(build, [vote_by(0, build), promotion]) };
    assert_keeps_all_promises(&history);

    let mut fixtures = Fixtures::new();
    fixtures.variables.push(("QUORATE_QUORUM", "2"));
    let playback = play_history(&fixtures, &history);
    let transcript = playback.transcript.join("\n");
    assert!(playback.breaks(Promise::WaitingWorks), "{transcript}");
    assert!(transcript.contains("| waiting: 1 vote is missing on linux/amd64"), "{transcript}");
}

/// The promotion of the fix gives `latest` back to 1.5.0, which was rolled back without a withdrawal.
#[test]
fn a_dry_run_shows_the_move_to_a_newer_release() {
    let good = build_of(0, "refs/tags/v1.4.3", 'A');
    let broken = build_of(1, "refs/tags/v1.5.0", 'B');
    let fix = build_of(2, "refs/tags/v1.4.4", 'C');
    let promote_with = |build, option| {
        Action::Promote(Promotion { options: [option].into(), ..Promotion::of_candidate(build) })
    };

    let mut steps =
        [good, broken].map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build)])).concat();
    steps.push(Step::new(good, promote_with(good, PromoteOption::AllowRollback)));
    steps.extend(run_jobs(fix, [vote_by(0, fix), promote_with(fix, PromoteOption::DryRunFirst)]));
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

/// One builder states a higher version of the first commit. That must not keep this commit out of the release log.
#[test]
fn each_commit_that_gives_a_tag_is_logged() {
    let (release, hotfix) = (build_of(0, "refs/tags/v1.5.0", 'A'), build_of(1, "refs/tags/v1.4.3", 'A'));
    let false_vote = vote_by(2, build_of(0, "refs/tags/v9.9.9", 'A'));
    let steps = [(release, false_vote), (hotfix, promote_candidate(hotfix))]
        .map(|(build, last)| run_jobs(build, [vote_by(0, build), vote_by(1, build), last]));
    let mut steps = steps.concat();
    let both = Promotion {
        tags: ["1.4.3", "1.5.0", "latest"].map(str::to_owned).into(),
        ..Promotion::of_candidate(hotfix)
    };
    steps.push(Step::new(hotfix, Action::Promote(both)));
    let setup = Setup { quorum: 2, has_release_log: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

/// `verify` refuses `latest` on an image that the log lacks. So a promotion that leaves the tag there must not succeed.
#[test]
fn a_newer_image_that_the_log_lacks_does_not_keep_latest() {
    let (unlogged, hotfix) = (build_of(0, "refs/tags/v1.5.0", 'A'), build_of(1, "refs/tags/v1.4.3", 'B'));
    let by_hand = Action::EditRegistry(RegistryEdit::MoveTag("latest".to_owned()));
    let adopt = Promotion { options: [PromoteOption::Adopt].into(), ..Promotion::of_candidate(hotfix) };
    let steps = [
        run_jobs(unlogged, [vote_by(0, unlogged), by_hand]),
        run_jobs(hotfix, [vote_by(0, hotfix), promote_candidate(hotfix), Action::Promote(adopt)]),
    ];
    let setup = Setup { has_release_log: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

/// The first job is a backport, which must not take `latest`. Then the same option serves both lines.
#[test]
fn a_project_with_earlier_releases_adopts_the_previous_ones() {
    let builds = [("1.3.0", 'A'), ("1.4.1", 'B'), ("1.3.1", 'C'), ("1.4.2", 'D')];
    let [old_line, old, fix, first] = [0_u8, 1, 2, 3].map(|commit| {
        let (version, content) = builds[usize::from(commit)];
        build_of(commit.into(), &format!("refs/tags/v{version}"), content)
    });
    let by_hand = |tag: &str| Action::EditRegistry(RegistryEdit::MoveTag(tag.to_owned()));
    let adopt = |build| {
        Action::Promote(Promotion {
            options: [PromoteOption::AdoptPrevious].into(),
            ..Promotion::of_candidate(build)
        })
    };
    let steps = [
        run_jobs(old_line, ["1.3.0", "1.3"].map(by_hand)),
        run_jobs(old, ["1.4.1", "1.4", "1", "latest"].map(by_hand)),
        run_jobs(fix, [vote_by(0, fix), adopt(fix)]),
        run_jobs(first, [vote_by(0, first), promote_candidate(first), adopt(first)]),
        vec![Step::new(fix, adopt(fix))],
    ];
    assert_keeps_all_promises(&History { setup: simple_setup(), steps: steps.concat() });
}

/// One builder moves `latest` back, and dissents about the newer release. Only the withdrawal makes the tag valid.
#[test]
fn a_dissent_about_a_logged_release_does_not_free_latest() {
    let builds @ [older, newer] =
        [build_of(0, "refs/tags/v1.0.0", 'A'), build_of(1, "refs/tags/v2.0.0", 'B')];
    let check = |checker| Action::Check { checker, place: RepositoryRole::Origin, tag: "latest".to_owned() };

    let mut steps =
        builds.map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build)])).concat();
    steps.push(Step::new(older, Action::EditRegistry(RegistryEdit::MoveTag("latest".to_owned()))));
    let later = [
        dissent_by(2),
        check(Checker::Verify),
        check(Checker::Audit),
        Action::EditPolicy(PolicyEdit::WithdrawImage),
        check(Checker::Verify),
    ];
    steps.extend(later.map(|action| Step::new(newer, action)));
    assert_keeps_all_promises(&History { setup: Setup { has_release_log: true, ..simple_setup() }, steps });
}

/// The newer version has the votes for production, but the log only has it with the quorum of staging.
#[test]
fn a_release_for_staging_does_not_outdate_latest() {
    let [older, newer] = [build_of(0, "refs/tags/v1.0.0", 'A'), build_of(1, "refs/tags/v2.0.0", 'B')];
    let to_staging = Promotion { tags: vec!["staging".to_owned()], ..Promotion::of_candidate(newer) };
    let verify =
        Action::Check { checker: Checker::Verify, place: RepositoryRole::Origin, tag: "latest".to_owned() };

    let steps = [
        run_jobs(older, [vote_by(0, older), vote_by(1, older), promote_candidate(older)]),
        run_jobs(newer, [vote_by(0, newer), vote_by(1, newer), Action::Promote(to_staging), verify]),
    ];
    let setup =
        Setup { tag_rules: TagRules::Environments, quorum: 2, has_release_log: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

#[test]
fn a_mirror_counts_a_vote_that_its_origin_does_not_list_yet() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let vote = Action::Vote { builder: BUILDERS[0], stated: build, tool: Tool::Quorate };
    let tag = build.commit.candidate_tag();
    let copy = Action::EditRegistry(RegistryEdit::CopyToMirror(tag.clone()));
    let verify = Action::Check { checker: Checker::Verify, place: RepositoryRole::Mirror, tag };
    let mut steps = run_jobs(build, [vote, copy, verify]);
    steps[2].fault = Some(Fault::LateListing);
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

/// The list of referrers is the last request that the login may send. Missing votes are then no reason to refuse.
#[test]
fn a_denied_read_of_a_vote_tag_is_no_refusal() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let vote = Action::Vote { builder: BUILDERS[0], stated: build, tool: Tool::Quorate };
    let verify = Action::Check {
        checker: Checker::Verify,
        place: RepositoryRole::Origin,
        tag: build.commit.candidate_tag(),
    };
    let mut steps = run_jobs(build, [vote, verify]);
    let trigger = Trigger { requests: Requests::Votes, skip: 1 };
    steps[2].fault = Some(Fault::LateListing);
    steps[3].fault = Some(Fault::Failure { trigger, failure: Failure::Denied, attempts: usize::MAX });
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

/// Two versions have the same image, and each has its own index. The first is promoted again, and then both are copied.
#[test]
fn an_index_only_gets_the_tags_of_its_own_version() {
    let builds = [build_of(0, "refs/tags/v1.4.2", 'A'), build_of(1, "refs/tags/v1.5.0", 'A')];
    let mut steps =
        builds.map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build)])).concat();
    steps.push(Step::new(builds[0], promote_candidate(builds[0])));
    for build in builds {
        let source = build.git_ref.version().unwrap().to_string();
        let copy = Promotion { source, target: RepositoryRole::Mirror, ..Promotion::of_candidate(build) };
        steps.push(Step::new(build, Action::Promote(copy)));
    }

    assert_keeps_all_promises(&History { setup: Setup { has_commit_time: true, ..simple_setup() }, steps });
}

/// After a withdrawal, tags of two environments move to one newer release, which also needs its record.
#[test]
fn each_tag_moves_to_a_newer_release_with_its_own_approval() {
    let builds = [
        build_of(0, "refs/tags/v1.4.2", 'A'),
        build_of(1, "refs/tags/v1.5.0", 'B'),
        build_of(2, "refs/tags/v2.0.0", 'C'),
    ];
    let mut steps = builds
        .map(|build| run_jobs(build, [vote_by(0, build), vote_by(1, build), promote_candidate(build)]))
        .concat();
    let oldest = Promotion { options: [PromoteOption::Record].into(), ..Promotion::of_candidate(builds[0]) };
    steps.push(Step::new(builds[2], Action::EditPolicy(PolicyEdit::WithdrawImage)));
    steps.push(Step::new(builds[0], Action::Promote(oldest)));

    let setup = Setup { tag_rules: TagRules::Environments, quorum: 2, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

#[test]
fn a_dissent_about_one_commit_does_not_hide_the_unlisted_votes_for_another() {
    let approved = build_of(0, "refs/tags/v1.0.0", 'A');
    let disputed = build_of(1, "refs/tags/v2.0.0", 'A');
    let vote = Action::Vote { builder: BUILDERS[0], stated: approved, tool: Tool::Quorate };
    let check = Action::Check {
        checker: Checker::Node,
        place: RepositoryRole::Origin,
        tag: disputed.commit.candidate_tag(),
    };

    let mut steps = run_jobs(approved, []);
    steps.push(Step { fault: Some(Fault::LateListing), ..Step::new(approved, vote) });
    steps.extend(run_jobs(disputed, [vote_by(1, disputed), dissent_by(0), check]));
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

/// The index under `latest` is approved as the hotfix too, because they share an image. Its disputed version keeps the tag.
#[test]
fn a_promotion_judges_the_image_under_a_tag_before_its_own_writes() {
    let disputed = build_of(0, "refs/tags/v2.0.0", 'A');
    let hotfix = Build { has_optional_platforms: true, ..build_of(1, "refs/tags/v1.4.10", 'A') };

    let mut steps = run_jobs(disputed, [vote_by(0, disputed), promote_candidate(disputed), dissent_by(2)]);
    steps.extend(run_jobs(hotfix, [vote_by(0, hotfix), promote_candidate(hotfix)]));
    assert_keeps_all_promises(&History { setup: Setup { platforms: &PLATFORMS, ..simple_setup() }, steps });
}

#[test]
fn a_copy_can_be_repeated_after_the_source_has_lost_a_vote() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let copy =
        Action::Promote(Promotion { target: RepositoryRole::Mirror, ..Promotion::of_candidate(build) });
    let loss = Action::EditRegistry(RegistryEdit::DeleteVotes(BUILDERS[0]));

    let steps = run_jobs(build, [vote_by(0, build), copy.clone(), loss, copy]);
    assert_keeps_all_promises(&History { setup: Setup { has_second_name: true, ..simple_setup() }, steps });
}

/// Each commit has its own index. The copy of the first one also has the votes for the second, because both share an image.
#[test]
fn a_copy_finds_the_lost_votes_that_an_earlier_release_has_copied() {
    let [first, second] = [build_of(0, "refs/tags/v1.5.0", 'A'), build_of(1, "refs/tags/v1.6.0", 'A')];
    let copy = |build| {
        let promotion = Promotion { target: RepositoryRole::Mirror, ..Promotion::of_candidate(build) };
        Step::new(build, Action::Promote(promotion))
    };
    let loss = Step::new(second, Action::EditRegistry(RegistryEdit::DeleteVotes(BUILDERS[0])));

    let mut steps = [first, second].map(|build| run_jobs(build, [vote_by(0, build)])).concat();
    steps.extend([copy(first), loss, copy(second)]);
    let setup = Setup { has_second_name: true, has_commit_time: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

#[test]
fn no_success_leaves_a_tag_on_a_release_that_has_lost_a_platform() {
    let newer = Build { has_optional_platforms: true, ..build_of(0, "refs/tags/v1.5.1", 'A') };
    let hotfix = build_of(1, "refs/tags/v1.4.3", 'A');
    let loss = Action::EditRegistry(RegistryEdit::DeleteImages);

    let mut steps = run_jobs(newer, [vote_by(0, newer), promote_candidate(newer), loss]);
    steps.extend(run_jobs(hotfix, [vote_by(0, hotfix), promote_candidate(hotfix)]));
    assert_keeps_all_promises(&History { setup: Setup { platforms: &PLATFORMS, ..simple_setup() }, steps });
}

/// The copied votes have the former names. A dissent must block the release, and a further vote must add to them.
#[test]
fn statements_after_a_move_count() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let copy = Promotion { target: RepositoryRole::Mirror, ..Promotion::of_candidate(build) };
    let copy_candidate = Action::EditRegistry(RegistryEdit::CopyToMirror(build.commit.candidate_tag()));
    let second_vote = Action::Vote { builder: BUILDERS[1], stated: build, tool: Tool::Quorate };

    for change in [Action::MoveRegistry, Action::EditPolicy(PolicyEdit::RenameSource)] {
        let before = [vote_by(0, build), Action::Promote(copy.clone()), copy_candidate.clone(), change];
        let after = [
            Action::EditPolicy(PolicyEdit::RaiseQuorum),
            second_vote.clone(),
            promote_candidate(build),
            dissent_by(2),
        ];
        let steps = run_jobs(build, before.into_iter().chain(after));
        assert_keeps_all_promises(&History { setup: simple_setup(), steps });
    }
}

#[test]
fn a_vote_after_a_move_joins_an_unlisted_vote() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let vote = |builder| Action::Vote { builder: BUILDERS[builder], stated: build, tool: Tool::Quorate };

    let mut steps = run_jobs(build, []);
    steps.push(Step { fault: Some(Fault::LateListing), ..Step::new(build, vote(0)) });
    steps.extend(
        [Action::EditPolicy(PolicyEdit::RenameSource), vote(1)].map(|action| Step::new(build, action)),
    );
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

#[test]
fn a_dissent_without_a_log_outlasts_a_stricter_policy() {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let logged_vote = Action::Vote { builder: BUILDERS[0], stated: build, tool: Tool::Quorate };
    let steps =
        run_jobs(build, [logged_vote, dissent_by(2), Action::EditPolicy(PolicyEdit::RequireLog(true))]);
    assert_keeps_all_promises(&History { setup: simple_setup(), steps });
}

#[test]
fn a_git_tag_does_not_stop_a_tag_that_follows_a_branch() {
    let builds = [(0, "refs/heads/main", 'A'), (0, "refs/tags/v1.5.0", 'A'), (1, "refs/heads/main", 'B')]
        .map(|(commit, git_ref, content)| build_of(commit, git_ref, content));
    let steps = builds.map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build)]));
    let setup = Setup { tag_rules: TagRules::InitWithBranch, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

/// The fix has the image of the disputed release, in another index. Neither index has a time.
#[test]
fn a_fix_does_not_take_the_index_of_a_disputed_release_for_its_own() {
    let release = build_of(0, "refs/tags/v2.0.0", 'A');
    let fix = Build { has_optional_platforms: true, ..build_of(1, "refs/tags/v1.4.10", 'A') };
    let dissent = Action::Dissent { builder: BUILDERS[2], is_logged: false };
    let steps = [
        run_jobs(release, [vote_by(0, release), promote_candidate(release), dissent]),
        run_jobs(fix, [vote_by(0, fix), promote_candidate(fix)]),
    ];
    let setup = Setup { platforms: &PLATFORMS, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

#[test]
fn a_false_vote_does_not_hide_the_unlisted_vote_of_its_builder() {
    let build = build_of(0, "refs/tags/v1.4.10", 'A');
    let vote = |builder, stated| Action::Vote { builder: BUILDERS[builder], stated, tool: Tool::Quorate };
    let check = Action::Check {
        checker: Checker::Node,
        place: RepositoryRole::Origin,
        tag: build.commit.candidate_tag(),
    };

    let mut steps = run_jobs(build, []);
    steps.push(Step { fault: Some(Fault::LateListing), ..Step::new(build, vote(0, build)) });
    let later = [vote(1, build), vote(0, build_of(9, "refs/tags/v9.9.9", 'A')), check];
    steps.extend(later.map(|action| Step::new(build, action)));
    assert_keeps_all_promises(&History { setup: Setup { quorum: 2, ..simple_setup() }, steps });
}

/// Without the dissent, the index under `latest` would be the release of the newest commit, which has the same image.
#[test]
fn a_dissent_that_claims_an_index_for_its_first_commit_moves_no_tag_back() {
    let [first, between, newest] =
        [(0, 'A'), (1, 'B'), (2, 'A')].map(|(commit, content)| build_of(commit, "refs/heads/main", content));
    let loss = Action::EditRegistry(RegistryEdit::DeleteVotes(BUILDERS[0]));

    let mut steps = run_jobs(first, [vote_by(0, first), promote_candidate(first), loss]);
    steps.push(Step::new(build_of(0, "refs/tags/v1.4.3", 'A'), dissent_by(2)));
    steps.extend(run_jobs(newest, [vote_by(1, newest)]));
    steps.extend(run_jobs(between, [vote_by(0, between), promote_candidate(between)]));
    let setup = Setup { tag_rules: TagRules::InitWithBranch, has_commit_time: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

#[test]
fn untag_loses_nothing_on_any_registry() {
    for registry in [StoreKind::WithReferrers, StoreKind::WithoutReferrers, StoreKind::Gitea] {
        let mut steps = Vec::new();
        for build in [build_of(0, "refs/tags/v1.0.0", 'A'), build_of(1, "refs/heads/main", 'B')] {
            let untag =
                Promotion { options: [PromoteOption::Untag].into(), ..Promotion::of_candidate(build) };
            steps.extend(run_jobs(build, [vote_by(0, build), Action::Promote(untag)]));
        }
        let setup = Setup { tag_rules: TagRules::InitWithBranch, registry, ..simple_setup() };
        assert_keeps_all_promises(&History { setup, steps });
    }
}

/// The log has the image already, but only as the first release.
#[test]
fn the_next_command_logs_a_second_release_of_the_same_image() {
    let [first, second] = [build_of(0, "refs/tags/v1.4.3", 'A'), build_of(1, "refs/tags/v1.5.1", 'A')];
    let steps = [
        run_jobs(first, [vote_by(0, first), promote_candidate(first)]),
        run_jobs(second, [vote_by(0, second), Action::Status(AfterStatus::RunNextCommand)]),
    ];

    let setup = Setup { tag_rules: TagRules::Init, has_release_log: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

/// Only the release log still names the first release. Its copy is in the mirror, and its votes are in the origin.
#[test]
fn a_clean_up_keeps_a_logged_release_without_a_tag_in_each_repository() {
    let [first, second] = [build_of(0, "refs/heads/main", 'A'), build_of(1, "refs/tags/v1.5.0", 'B')];
    let untag = || Action::EditRegistry(RegistryEdit::DeleteCandidateTags);
    let copy = Action::EditRegistry(RegistryEdit::CopyToMirror("latest".to_owned()));
    let to_mirror = |build| {
        Action::Promote(Promotion { target: RepositoryRole::Mirror, ..Promotion::of_candidate(build) })
    };
    let releases = [vote_by(0, second), promote_candidate(second), to_mirror(second)];
    let setup = Setup { tag_rules: TagRules::Environments, has_release_log: true, ..simple_setup() };

    for release in [vec![promote_candidate(first), copy], vec![to_mirror(first)]] {
        let mut steps = run_jobs(first, [vec![vote_by(0, first)], release, vec![untag()]].concat());
        steps.extend(run_jobs(second, releases.clone()));
        steps.push(Step::new(second, Action::Status(AfterStatus::CleanUp)));
        assert_keeps_all_promises(&History { setup, steps });
    }
}

#[test]
fn an_unlisted_vote_does_not_outweigh_an_unlisted_dissent_in_another_repository() {
    let build = build_of(0, "refs/heads/main", 'A');
    let unlisted = |action| Step { fault: Some(Fault::LateListing), ..Step::new(build, action) };
    let copy = Action::EditRegistry(RegistryEdit::CopyToMirror(build.commit.candidate_tag()));
    let verify =
        Action::Check { checker: Checker::Verify, place: RepositoryRole::Mirror, tag: "edge".to_owned() };

    let mut steps = run_jobs(build, [vote_by(0, build)]);
    steps.push(unlisted(Action::Vote { builder: BUILDERS[1], stated: build, tool: Tool::Quorate }));
    steps.extend(
        [promote_candidate(build), copy, Action::MoveRegistry].map(|action| Step::new(build, action)),
    );
    steps.push(unlisted(dissent_by(2)));
    steps
        .extend([verify, Action::Status(AfterStatus::RunNextCommand)].map(|action| Step::new(build, action)));
    let setup = Setup { tag_rules: TagRules::WithEdge, quorum: 2, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

fn move_latest() -> Action {
    Action::EditRegistry(RegistryEdit::MoveTag("latest".to_owned()))
}

fn verify_latest() -> Action {
    Action::Check { checker: Checker::Verify, place: RepositoryRole::Origin, tag: "latest".to_owned() }
}

/// With environments, the newest release needs a repeated promotion.
#[test]
fn a_release_log_protects_latest_after_a_higher_quorum() {
    let [old, fix] = [build_of(0, "refs/tags/v1.4.2", 'A'), build_of(1, "refs/tags/v1.4.3", 'B')];
    let releases = [old, fix]
        .map(|build| run_jobs(build, [vote_by(0, build), promote_candidate(build), vote_by(1, build)]));
    let raise = Action::EditPolicy(PolicyEdit::RaiseQuorum);

    for (tag_rules, later) in [
        (TagRules::Init, vec![(old, move_latest()), (old, raise.clone())]),
        (TagRules::Environments, vec![(old, raise), (fix, promote_candidate(fix)), (old, move_latest())]),
    ] {
        let mut steps = releases.concat();
        steps.extend(later.into_iter().map(|(build, action)| Step::new(build, action)));
        steps.push(Step::new(old, verify_latest()));
        let setup = Setup { tag_rules, has_release_log: true, ..simple_setup() };
        assert_keeps_all_promises(&History { setup, steps });
    }
}

#[test]
fn the_next_command_logs_a_release_from_staging_for_production() {
    let build = build_of(0, "refs/tags/v2.0.0", 'A');
    let next = Action::Status(AfterStatus::RunNextCommand);
    let steps = run_jobs(build, [vote_by(0, build), next.clone(), next.clone(), vote_by(1, build), next]);
    let setup =
        Setup { tag_rules: TagRules::Environments, quorum: 2, has_release_log: true, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

/// The correction is released by its own job or the scheduled job, rolled back, and then replaced by a later version.
#[test]
fn a_deleted_git_tag_neither_blocks_its_correction_nor_gets_a_tag() {
    let [first, mistake, correction, later] =
        [(0, "v1.4.2", 'A'), (1, "v1.43.0", 'B'), (1, "v1.4.3", 'B'), (2, "v1.5.0", 'C')]
            .map(|(commit, git_ref, content)| build_of(commit, git_ref, content));
    let own_job = |build: Build| {
        let options = [PromoteOption::ExpectCommit, PromoteOption::ByDigest].into();
        Action::Promote(Promotion { git_ref: Some(build.git_ref), options, ..Promotion::of_candidate(build) })
    };
    let release = |build, job| run_jobs(build, [vote_by(0, build), vote_by(1, build), job]);

    for mistaken_votes in [1, 2] {
        for job in [own_job(correction), Action::ScheduledJob] {
            let votes = (0..mistaken_votes).map(|builder| vote_by(builder, mistake));
            let after_rollback = [Action::CheckGitTag, Action::ScheduledJob, own_job(correction)];
            let steps = [
                release(first, own_job(first)),
                run_jobs(mistake, votes.chain([Action::DeleteGitTag])),
                release(correction, job),
                vec![Step::new(first, move_latest())],
                after_rollback.map(|action| Step::new(correction, action)).into(),
                release(later, own_job(later)),
                [Action::Status(AfterStatus::RunNextCommand), verify_latest()]
                    .map(|action| Step::new(later, action))
                    .into(),
            ];
            let setup = Setup { quorum: 2, has_commit_time: true, has_release_log: true, ..simple_setup() };
            assert_keeps_all_promises(&History { setup, steps: steps.concat() });
        }
    }
}

#[test]
fn a_fix_does_not_take_latest_from_a_version_without_its_own_tag() {
    let [candidate, last, fix] = [(0, "v1.5.0-rc.1", 'A'), (0, "v1.5.0", 'A'), (1, "v1.4.3", 'B')]
        .map(|(commit, git_ref, content)| build_of(commit, git_ref, content));
    let only_latest = Promotion { tags: vec!["latest".to_owned()], ..Promotion::of_candidate(last) };
    let steps = [
        run_jobs(candidate, [vote_by(0, candidate), promote_candidate(candidate)]),
        run_jobs(last, [vote_by(0, last), Action::Promote(only_latest)]),
        run_jobs(fix, [vote_by(0, fix), promote_candidate(fix)]),
    ];
    assert_keeps_all_promises(&History { setup: simple_setup(), steps: steps.concat() });
}

#[test]
fn one_builder_does_not_make_a_prerelease_latest() {
    let [candidate, last] = ["v2.0.0-rc.1", "v2.0.0"].map(|git_ref| build_of(0, git_ref, 'A'));
    let promote_latest =
        || Action::Promote(Promotion { tags: vec!["latest".to_owned()], ..Promotion::of_candidate(last) });

    for tag_rules in [TagRules::Default, TagRules::Init] {
        let with_one_final_vote =
            [vote_by(0, last), vote_by(1, candidate), promote_latest(), move_latest(), verify_latest()];
        let with_both = [vote_by(1, last), promote_latest(), verify_latest()];
        let steps = run_jobs(last, with_one_final_vote.into_iter().chain(with_both));
        assert_keeps_all_promises(&History {
            setup: Setup { tag_rules, quorum: 2, ..simple_setup() },
            steps,
        });
    }
}

#[test]
fn the_scheduled_job_moves_no_deleted_tag_through_old_releases() {
    let builds = [build_of(0, "v1.4.2", 'A'), build_of(1, "v1.5.0", 'B')];
    let release = |build| run_jobs(build, [vote_by(0, build), vote_by(1, build), promote_candidate(build)]);
    let mut steps = builds.map(release).concat();
    let deletion = Action::EditRegistry(RegistryEdit::DeleteTag("staging".to_owned()));
    steps.extend([deletion, Action::ScheduledJob].map(|action| Step::new(builds[1], action)));

    let setup = Setup { tag_rules: TagRules::Environments, quorum: 2, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps });
}

#[test]
fn the_advice_to_plan_a_promotion_has_the_key_of_the_log() {
    let build = build_of(0, "v1.4.2", 'A');
    let raise = Action::EditPolicy(PolicyEdit::RaiseQuorum);
    let status = Action::Status(AfterStatus::RunNextCommand);
    let steps = run_jobs(build, [vote_by(0, build), promote_candidate(build), raise, status]);
    assert_keeps_all_promises(&History { setup: Setup { has_release_log: true, ..simple_setup() }, steps });
}

#[test]
fn publish_succeeds_if_the_registry_deletes_the_index_that_latest_leaves() {
    let release = |build, copy| run_jobs(build, [vote_by(0, build), promote_candidate(build), copy]);
    let by_hand = Action::EditRegistry(RegistryEdit::CopyToMirror("latest".to_owned()));
    let steps = [
        release(build_of(0, "main", 'A'), by_hand),
        release(build_of(1, "main", 'B'), Action::Publish { covers_all: true }),
    ];
    let setup = Setup { tag_rules: TagRules::InitOnlyBranch, registry: StoreKind::Gitea, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: steps.concat() });
}

#[test]
fn publish_moves_both_tags_of_a_pattern() {
    let setup = Setup { tag_rules: TagRules::OnlyGitTags, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: list_steps_with_chosen_names(setup.tag_rules) });
}

#[test]
fn publish_undoes_no_rollback_for_a_second_name() {
    let setup = Setup { tag_rules: TagRules::Default, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: list_steps_with_chosen_names(setup.tag_rules) });
}

#[test]
fn publish_leaves_latest_where_the_origin_holds_it() {
    let [first, held_back] = [build_of(0, "v1.4.2", 'A'), build_of(1, "v1.5.0", 'B')];
    let only_version = Promotion { tags: vec!["1.5.0".to_owned()], ..Promotion::of_candidate(held_back) };
    let publish = Action::Publish { covers_all: true };
    let steps = [
        run_jobs(first, [vote_by(0, first), promote_candidate(first)]),
        run_jobs(held_back, [vote_by(0, held_back), Action::Promote(only_version), publish]),
    ];

    let history = History { setup: simple_setup(), steps: steps.concat() };
    let playback = play_history(&Fixtures::new(), &history);
    assert_eq!(
        (&playback.violations[..], playback.publications),
        (&[][..], 1),
        "{}",
        playback.transcript.join("\n")
    );
}

/// The first fix has its own image, or the image of 2.0.0. In the end, a client moves `latest` back to it.
#[test]
fn latest_neither_stays_on_a_release_below_min_sequence_nor_waits_for_it() {
    for (content, has_commit_time) in [('B', false), ('A', false), ('A', true)] {
        let [bad, fix, next] =
            [build_of(0, "v2.0.0", 'A'), build_of(1, "v1.9.1", content), build_of(2, "v1.9.2", 'C')];
        let release = |build| run_jobs(build, [vote_by(0, build), promote_candidate(build)]);
        let withdrawal = vec![Step::new(fix, Action::EditPolicy(PolicyEdit::WithdrawEarlierCommits))];
        let rollback = vec![
            Step::new(fix, Action::EditRegistry(RegistryEdit::MoveTag("latest".to_owned()))),
            Step::new(fix, Action::Status(AfterStatus::RunNextCommand)),
        ];

        assert_keeps_all_promises(&History {
            setup: Setup { has_commit_time, has_release_log: true, ..simple_setup() },
            steps: [release(bad), withdrawal, release(fix), release(next), rollback].concat(),
        });
    }
}

#[test]
fn a_builder_that_replaces_its_vote_renames_no_release() {
    let [old, renamed] = ["v1.3.0", "v1.4.2"].map(|git_tag| build_of(0, git_tag, 'A'));
    let mut actions = vec![vote_by(0, old), vote_by(1, old), promote_candidate(old)];
    actions.extend([Action::EditRegistry(RegistryEdit::DeleteVotes(BUILDERS[0])), vote_by(0, renamed)]);
    actions.extend(Checker::ALL.map(|checker| Action::CheckPinned { checker, tag: "1.4.2".to_owned() }));
    actions.push(Action::EditRegistry(RegistryEdit::MoveTag("1.4.2".to_owned())));
    actions.push(Action::Status(AfterStatus::RunNextCommand));

    let setup = Setup { tag_rules: TagRules::Default, quorum: 2, ..simple_setup() };
    assert_keeps_all_promises(&History { setup, steps: run_jobs(old, actions) });
}

#[test]
fn a_retry_keeps_the_write_of_another_job() {
    let (first, second) = (build_of(0, "refs/tags/v1.4.2", 'A'), build_of(1, "refs/tags/v1.5.0", 'B'));
    let setup = Setup {
        tag_rules: TagRules::Default,
        registry: StoreKind::WithoutReferrers,
        has_release_log: true,
        ..simple_setup()
    };
    let actions = [
        Action::FailedWrite(ContestedTag::Vote, Failure::BadGateway),
        Action::FailedWrite(ContestedTag::Referrers, Failure::ClosedConnection),
        vote_by(0, second),
        Action::FailedWrite(ContestedTag::ReleaseLog, Failure::TooManyRequests),
        Action::FailedWrite(ContestedTag::Version, Failure::SecondaryRateLimit),
    ];
    let steps = [run_jobs(first, [vote_by(0, first), promote_candidate(first)]), run_jobs(second, actions)];

    let playback = play_history(&Fixtures::new(), &History { setup, steps: steps.concat() });

    let transcript = playback.transcript.join("\n");
    assert_eq!(playback.violations, [], "{transcript}");
    assert_eq!(playback.overtaken_commands, [0, 0, 0, 1].map(Some), "{transcript}");
}

/// A job waits for the vote of the second builder, and the policy changes before that vote.
fn change_policy_during_wait(quorum: usize, edit: PolicyEdit) -> History {
    let build = build_of(0, "refs/tags/v1.5.0", 'A');
    let mut early = Vec::from_iter((quorum > 1).then(|| vote_by(0, build)));
    if let PolicyEdit::ListBuilder(builder, _) = edit {
        early.push(Action::EditPolicy(PolicyEdit::ListBuilder(builder, false)));
    }

    let steps = [Action::EditPolicy(edit), vote_by(1, build)].map(|action| Step::new(build, action)).into();
    early.push(Action::Promote(Promotion {
        options: [PromoteOption::FetchPolicy].into(),
        meanwhile: ConcurrentEvent::LateSteps { steps, are_slow: false },
        ..Promotion::of_candidate(build)
    }));
    History { setup: Setup { quorum, ..simple_setup() }, steps: run_jobs(build, early) }
}

#[test]
fn a_waiting_promotion_follows_its_policy() {
    let edits = [
        (2, PolicyEdit::WithdrawImage),
        (2, PolicyEdit::Revoke(BUILDERS[0])),
        (1, PolicyEdit::RaiseQuorum),
        (2, PolicyEdit::ListBuilder(BUILDERS[1], true)),
    ];
    std::thread::scope(|scope| {
        for (quorum, edit) in edits {
            let history = change_policy_during_wait(quorum, edit);
            scope.spawn(move || assert_keeps_all_promises(&history));
        }
    });
}

/// Without the switch, the program misses the withdrawal.
#[test]
fn a_program_that_keeps_its_first_policy_is_found() {
    let history = change_policy_during_wait(2, PolicyEdit::WithdrawImage);
    let mut fixtures = Fixtures::new();
    fixtures.variables.push(("QUORATE_FETCH_POLICY", "false"));
    let playback = play_history(&fixtures, &history);
    assert!(!playback.violations.is_empty(), "{}", playback.transcript.join("\n"));
}

#[test]
fn a_rollback_lasts_until_its_mark_ends_or_is_lost() {
    let setup = simple_setup();
    let history = History { setup, steps: list_steps_around_rollback(setup.tag_rules) };
    let playback = play_history(&Fixtures::new(), &history);
    let transcript = playback.transcript.join("\n");
    let refused_job = "promote acme/app:git-c800000\n    # exit code 1\n";
    assert!(playback.violations.is_empty() && transcript.matches(refused_job).count() == 1, "{transcript}");
}
