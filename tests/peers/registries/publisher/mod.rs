//! `quorate publish` between two real registries. CI has no login for the public one.

mod project;
pub(crate) mod workflow;

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_bed::{Fault, FaultAction};
use quorate_support::ProgramOutput;
use quorate_support::peers::{Peer, Peers};

use self::project::{Candidate, EXAMPLE, PublishedProject, VERSION_RULES};

const MAIN: &str = "refs/heads/main";
const BRANCH_RULES: &str = r#"tag = [
  { name = "{version}", rule = "immutable" },
  { name = "latest", rule = "newest", refs = ["main"] },
]"#;
const RULES_WITH_V: &str = r#"tag = [
  { name = "v{version}", rule = "immutable" },
  { name = "latest", rule = "newest" },
]"#;

/// A name, the tag rules of the project, and the test.
type Scenario = (&'static str, &'static str, fn(&mut PublishedProject));

const SCENARIOS: [Scenario; 15] = [
    ("only_approved_releases_reach_the_public_tags", VERSION_RULES, play_eleven_steps),
    ("an_idle_run_is_cheap", VERSION_RULES, count_idle_requests),
    ("a_company_copies_a_project_with_old_versions", VERSION_RULES, copy_foreign_project),
    ("a_copy_of_some_versions_is_cheap", VERSION_RULES, copy_some_versions),
    ("a_project_moves_with_its_releases", VERSION_RULES, move_project),
    ("only_the_commit_of_the_git_tag_is_published", VERSION_RULES, replace_commit),
    ("a_withdrawn_version_is_skipped", VERSION_RULES, withdraw_before_publication),
    ("a_failed_read_is_no_absent_tag", VERSION_RULES, fail_reads),
    ("each_run_counts_its_versions", VERSION_RULES, count_versions),
    ("an_interrupted_run_is_completed_or_reported", VERSION_RULES, interrupt_runs),
    ("a_backport_undoes_no_rollback", VERSION_RULES, release_backport_after_rollback),
    ("image_tags_with_a_v", RULES_WITH_V, publish_tags_with_v),
    ("votes_in_the_repository_of_a_builder", VERSION_RULES, read_votes_from_builder),
    ("latest_follows_a_branch", BRANCH_RULES, follow_branch),
    ("the_services_have_all_settings", VERSION_RULES, run_with_settings_of_services),
];

pub(crate) fn trials(peers: &Peers) -> Vec<Trial> {
    let to_trial = |(name, rules, test): Scenario| {
        peers.trial(&format!("publisher::{name}"), [Peer::DockerRegistry, Peer::Skopeo], move |programs| {
            test(&mut PublishedProject::start(programs, rules));
        })
    };
    // Its 200 releases take several minutes.
    let slow = to_trial(("an_idle_run_for_200_releases", VERSION_RULES, count_idle_requests_of_old_project));
    SCENARIOS.map(to_trial).into_iter().chain([slow.with_kind("slow").with_ignored_flag(true)]).collect()
}

#[track_caller]
fn assert_public(project: &PublishedProject, tags: &[(&str, Option<&Candidate>)]) {
    for (tag, expected) in tags {
        assert_eq!(project.pull(tag).as_ref(), expected.map(|candidate| &candidate.digest), "{tag}");
    }
}

/// Asserts that the report contains `text`, wherever its lines break.
#[track_caller]
fn assert_prints(output: &ProgramOutput, text: &str) {
    let words: Vec<_> = output.stdout.split_whitespace().collect();
    assert!(words.join(" ").contains(text), "{text:?} is not in: {}", output.stdout);
}

fn play_eleven_steps(project: &mut PublishedProject) {
    // 1. The public `latest` is from before `quorate`.
    let public_latest = format!("{}:latest", project.public);
    let old = project.build_commit(MAIN);
    project.copy_with_skopeo("user", &old, &public_latest).exits(0);
    let first = project.release("1.0.0");
    assert_prints(&project.publish_nothing(1, &old), "tag-unverified");

    // 2. The operator lets one run replace it.
    project.set("QUORATE_ADOPT", &old.digest);
    project.publish(0, &first);
    project.settings.remove("QUORATE_ADOPT");

    // 3. Several releases arrive between two runs.
    let [minor, newest, backport, preview] =
        ["1.1.0", "1.2.0", "1.1.1", "1.3.0-rc.1"].map(|it| project.release(it));
    project.publish(0, &newest);
    assert_public(
        project,
        &[("1.1.0", Some(&minor)), ("1.2.0", Some(&newest)), ("1.3.0-rc.1", Some(&preview))],
    );
    assert_public(project, &[("1.1.1", Some(&backport)), ("1.1", Some(&backport))]);

    // 4. A version has one vote.
    let late = project.build_commit("refs/tags/v1.3.0");
    project.vote(&late, "github", &[]);
    project.publish_nothing(0, &newest);

    // 5. CI tags it, and cannot do so in the public repository.
    project.force_build_tags(&late, &["1.3.0", "latest"]);
    project.copy_with_skopeo("", &late, &public_latest).exits(1).notes("invalid username/password");
    assert_prints(&project.publish_nothing(1, &newest), "1 vote is missing");

    // 6. CI puts an old release under these tags.
    project.force_build_tags(&first, &["1.3.0", "latest"]);
    assert_prints(
        &project.publish_nothing(1, &newest).notes("`1.3.0` is not published"),
        "commit-unexpected",
    );

    // 7. The second vote arrives.
    project.force_build_tags(&late, &["1.3.0"]);
    project.vote(&late, "garnix", &[]);
    project.promote_in_ci(&late);
    project.publish(0, &late);

    // 8. A builder dissents after CI has promoted.
    project.dissent(&project.release("1.4.0"));
    let fixed = project.release("1.4.1");
    assert_prints(&project.publish(1, &fixed), "a builder dissents");
    assert_public(project, &[("1.4.0", None)]);

    // 9. The project gives up that version, and the operator rolls back.
    project.git(&["tag", "--delete", "v1.4.0"]);
    project.roll_back("1.3.0");
    project.publish_nothing(0, &late);

    // 10. The operator withdraws the release.
    project.withdraw(&format!("{}:1.4.1", project.public));
    project.publish_nothing(0, &late);

    // 11. A mistyped git tag has reached its quorum, and is corrected.
    let mistyped = project.build_commit("refs/tags/v1.50.0");
    project.vote(&mistyped, "github", &[]);
    project.vote(&mistyped, "garnix", &[]);
    project.git(&["tag", "--delete", "v1.50.0"]);
    project.git(&["tag", "v1.5.0"]);
    let corrected = mistyped.with_ref("refs/tags/v1.5.0");
    project.approve(&corrected);
    project.publish(0, &corrected);
    assert_public(project, &[("1.5.0", Some(&corrected)), ("1.50.0", None), ("1.50", None)]);

    project.roll_back("1.3.0");
    project.publish_nothing(0, &late);
}

/// Releases and publishes one version for each number, in lines of three.
fn publish_releases(project: &PublishedProject, numbers: Range<usize>) {
    let releases: Vec<_> =
        numbers.map(|number| project.release(&format!("1.{}.{}", number / 3, number % 3))).collect();
    project.run_as_operator(&[
        "publish",
        &project.build,
        "--to",
        &project.public,
        "--source",
        &project.settings["SOURCE"],
        "--all",
    ]);
    assert_public(project, &[("latest", releases.last())]);
}

/// `examples/publisher/README.md` states these numbers.
fn check_idle_run(project: &PublishedProject, releases: usize, max_requests: usize) {
    project.run_publisher().exits(0);
    let (requests, pulls) = project.count_requests();
    eprintln!("{releases} releases: {requests} requests, {pulls} manifests from the public registry");
    assert!(requests <= max_requests, "{requests} requests for {releases} releases");

    let downloads = project.list_downloads();
    assert_eq!(BTreeSet::from_iter(&downloads).len(), downloads.len(), "a manifest was downloaded twice");
}

fn count_idle_requests(project: &mut PublishedProject) {
    publish_releases(project, 0..3);
    check_idle_run(project, 3, 150);
    publish_releases(project, 3..30);
    check_idle_run(project, 30, 600);

    // Docker Hub's quota for a free account, which six hourly runs share.
    let quota = FaultAction::PullQuota { limit: 200, remaining: Arc::new(200.into()) };
    project.public_registry.front.add_fault(Fault::new(quota).path("/manifests/"));
    for _ in 0..6 {
        project.run_publisher().exits(0);
        let (requests, pulls) = project.count_requests();
        eprintln!("with a quota: {requests} requests, {pulls} manifests from the public registry");
    }
}

fn count_idle_requests_of_old_project(project: &mut PublishedProject) {
    publish_releases(project, 0..200);
    check_idle_run(project, 200, 2_000);
}

/// Upstream's registry may limit pulls.
fn copy_some_versions(project: &mut PublishedProject) {
    let releases: Vec<_> =
        (0..30).map(|number| project.release(&format!("1.{}.{}", number / 3, number % 3))).collect();
    let policy = project.ci.path("publisher/quorate.toml");
    let with_range = fs::read_to_string(&policy).unwrap().replace("rule = ", "versions = \"~1.8\", rule = ");
    fs::write(&policy, with_range).unwrap();

    project.publish(0, &releases[26]);
    project.run_publisher().exits(0);
    let requests = project.build_registry.front.requests();
    let downloads =
        requests.iter().filter(|one| one.method == "GET" && one.path.contains("/manifests/")).count();
    eprintln!("3 of 30 releases: {downloads} manifests from the build registry");
    assert!(downloads <= 30, "{downloads} manifests");
}

/// A company copies the releases of a project that had no votes at first. It changes nothing there.
fn copy_foreign_project(project: &mut PublishedProject) {
    let force_version = |version: &str| {
        let candidate = project.build_commit(&format!("refs/tags/v{version}"));
        project.force_build_tags(&candidate, &[version]);
        candidate
    };
    force_version("0.8.0");
    project.vote(&force_version("0.9.0"), "github", &[]);
    let [first, second] = ["1.0.0", "1.1.0"].map(|version| project.release(version));

    let policy = project.ci.path("publisher/quorate.toml");
    let only_upstream =
        fs::read_to_string(&policy).unwrap().replace(&format!("[\"{}\", ", project.public), "[");
    fs::write(&policy, only_upstream).unwrap();
    project.set("QUORATE_PUBLISH_ALL", "true");
    project.publish(0, &second).notes("`0.9.0` and `0.8.0` are skipped");
    assert_public(project, &[("0.8.0", None), ("0.9.0", None), ("1.0.0", Some(&first))]);

    project.settings.remove("QUORATE_PUBLISH_ALL");
    project.publish_nothing(0, &second);

    let unvoted = project.build_commit("refs/tags/v1.2.0");
    project.force_build_tags(&unvoted, &["1.2.0"]);
    assert_prints(&project.publish_nothing(1, &second), "quorate policy withdraw");
    project.withdraw(&format!("{}@{}", project.build, unvoted.digest));
    project.publish_nothing(0, &second);
}

/// The order of the guide: CI has released into the public repository, and then loses its login.
fn move_project(project: &mut PublishedProject) {
    let build = std::mem::replace(&mut project.build, project.public.clone());
    project.write_ci_policy(&project.public);
    fs::write(project.ci.auth_file(), project.public_login()).unwrap();
    let [_, before] = ["1.4.2", "1.5.0"].map(|version| project.release(version));

    project.build = build;
    project.write_ci_policy(&project.build);
    fs::remove_file(project.ci.auth_file()).unwrap();
    project.publish_nothing(0, &before).notes("has no release yet");

    let backport = project.release("1.4.3");
    project.publish(0, &before);
    assert_public(project, &[("1.4", Some(&backport))]);

    project.publish(0, &project.release("1.6.0"));
    for tag in ["1.4.2", "1.5.0", "1.6.0"] {
        project.run_as_operator(&["verify", &format!("{}:{tag}", project.public)]);
    }
}

fn replace_commit(project: &mut PublishedProject) {
    let first = project.release("1.0.0");
    project.publish(0, &first);

    let replaced = project.release("1.1.0");
    let corrected = project.build_commit("refs/tags/v1.1.0");
    project.git(&["tag", "--force", "--annotate", "--message", "Corrected", "v1.1.0"]);
    project.vote(&corrected, "github", &[]);
    project.vote(&corrected, "garnix", &[]);
    // Git tags that are often not protected.
    for name in ["1.1.0", "x/refs/tags/v1.1.0", "v1.1.0@x"] {
        project.git(&["tag", name, &replaced.commit]);
    }
    assert_prints(&project.publish_nothing(1, &first), "commit-unexpected");

    project.force_build_tags(&corrected, &["1.1.0"]);
    project.publish(0, &corrected);

    // CI's `latest` stays on a version whose git tag is deleted.
    project.release("1.20.0");
    project.git(&["tag", "--delete", "v1.20.0"]);
    project.publish_nothing(0, &corrected);
}

fn withdraw_before_publication(project: &mut PublishedProject) {
    let [good, broken] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.withdraw(&format!("{}:1.1.0", project.build));
    project.publish(0, &good).notes("`1.1.0` is skipped: the release is withdrawn");
    assert_public(project, &[("1.1.0", None)]);

    project.write_publisher_policy();
    project.publish(0, &broken);

    // Users get a published release until the operator moves the tag.
    project.withdraw(&format!("{}:1.1.0", project.public));
    project.publish_nothing(1, &broken).notes("`latest` is wrong");
    project.run_as_operator(&["promote", &format!("{}:1.0.0", project.public)]);
    project.publish_nothing(0, &good);
}

fn fail_reads(project: &mut PublishedProject) {
    let [_, newest] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &newest);

    let (build, public) = (&project.build_registry.front, &project.public_registry.front);
    for (front, fault) in [
        (build, Fault::status(403)),
        (build, Fault::status(403).path("/manifests/1.0.0")),
        (build, Fault::proxy_not_found().path("/acme/")),
        (public, Fault::status(403).path("/manifests/1.1.0")),
    ] {
        front.add_fault(fault.clone());
        let output = project.run_publisher().exits(3);
        assert!(public.writes().is_empty(), "{fault:?}");
        assert!(!output.stderr.contains("no release yet") && output.stderr.contains("error: "), "{fault:?}");
        front.clear_faults();
    }
    project.publish_nothing(0, &newest);
}

fn count_versions(project: &mut PublishedProject) {
    let run = |project: &PublishedProject, text: &str| {
        assert_prints(&project.run_publisher().exits(0), text);
    };
    run(project, "versions: 0 in git, 0 in");

    let candidate = project.build_commit("refs/tags/v1.0.0-rc.1");
    project.run_publisher().exits(0).notes("has no release yet");
    assert_public(project, &[("latest", None)]);

    project.approve(&candidate);
    run(project, "versions: 1 in git, 1 in");
    assert_public(project, &[("1.0.0-rc.1", Some(&candidate)), ("latest", None)]);

    project.set("BUILD", &format!("{}-misspelt", project.build));
    project.run_publisher().exits(2).notes("is not in the `names`");
    project.set("BUILD", &project.build.clone());

    project.set("SOURCE", &project.ci.path("misspelt").display().to_string());
    project.run_publisher().exits(3).notes("misspelt");
}

fn interrupt_runs(project: &mut PublishedProject) {
    let [_, newest] = ["1.1.0", "1.2.0"].map(|version| project.release(version));
    project.publish(0, &newest);
    let complete = |report: &str| {
        let report = report.replace("\\\n  ", "");
        let command = report.lines().find_map(|line| line.strip_prefix("quorate promote ")).unwrap();
        let arguments: Vec<_> = ["promote"].into_iter().chain(command.split(' ')).collect();
        project.run_as_operator(&arguments);
    };

    // A missing tag cannot be a rollback.
    let older_line = project.release("1.0.0");
    project.kill_run_before("1.0", 1);
    assert_public(project, &[("1.0.0", Some(&older_line)), ("1.0", None)]);
    project.publish(0, &newest);
    assert_public(project, &[("1.0", Some(&older_line))]);

    let backport = project.release("1.1.1");
    project.kill_run_before("1.1", 1);
    complete(&project.publish_nothing(1, &newest).notes("`1.1`").stdout);
    project.publish_nothing(0, &newest);
    assert_public(project, &[("1.1", Some(&backport))]);

    let next = project.release("1.2.1");
    project.kill_run_before("1.2.1", 0);
    project.publish(0, &next);

    let last = project.release("1.3.0");
    project.kill_run_before("latest", 0);
    complete(&project.publish(1, &next).notes("`latest`").stdout);
    project.publish_nothing(0, &last);
}

fn release_backport_after_rollback(project: &mut PublishedProject) {
    let [_, broken] = ["1.0.0", "1.1.0"].map(|version| project.release(version));
    project.publish(0, &broken);
    project.roll_back("1.0.0");

    let backport = project.release("1.0.1");
    project.publish(0, &backport);
    assert_public(project, &[("1.0.1", Some(&backport)), ("1.0", Some(&backport))]);

    project.publish(0, &project.release("1.1.1"));
}

fn publish_tags_with_v(project: &mut PublishedProject) {
    let [good, broken] = ["1.0.0", "1.1.0+build.7"].map(|version| project.release(version));
    project.publish(0, &broken);
    assert_public(project, &[("v1.0.0", Some(&good)), ("v1.1.0", Some(&broken)), ("1.1.0", None)]);

    project.roll_back("v1.0.0");
    project.publish_nothing(0, &good);

    let without_v = project.release_ref("refs/tags/1.2.0");
    project.publish(0, &without_v);
}

fn read_votes_from_builder(project: &mut PublishedProject) {
    let first = project.release("1.0.0");
    project.publish(0, &first);

    let votes = format!("{}/home/votes", project.build_registry.front.host());
    let second = project.build_commit("refs/tags/v1.1.0");
    project.vote(&second, "github", &[]);
    project.vote(&second, "garnix", &["--votes-to", &votes]);
    project.ci.environment.push(("QUORATE_VOTES_FROM", votes.clone().into()));
    project.promote_in_ci(&second);
    assert_prints(&project.publish_nothing(1, &first), "1 vote is missing");

    project.set("QUORATE_VOTES_FROM", &votes);
    project.publish(0, &second);
    project.publish_nothing(0, &second);
}

fn follow_branch(project: &mut PublishedProject) {
    let good = project.release_ref(MAIN);
    project.publish(0, &good);
    project.publish_nothing(0, &good);

    let version = project.release("1.0.0");
    project.publish(0, &good);
    assert_public(project, &[("1.0.0", Some(&version))]);

    // The head of the branch also has the votes of a deleted git tag.
    let head = project.release_ref(MAIN);
    project.approve(&head.with_ref("refs/tags/v1.10.0"));
    project.publish(0, &head);
    assert_public(project, &[("1.10.0", None)]);

    let unapproved = project.build_commit(MAIN);
    project.vote(&unapproved, "github", &[]);
    for (forced, code) in [(&unapproved, 1), (&good, 0)] {
        project.force_build_tags(forced, &["latest"]);
        project.publish_nothing(code, &head);
    }

    // The rollback of the guide.
    let broken = project.release_ref(MAIN);
    project.publish(0, &broken);
    project.withdraw(&format!("{}:latest", project.public));
    project.run_as_operator(&["promote", &format!("{}@{}", project.public, head.digest), "--tag", "latest"]);
    project.publish_nothing(0, &head);

    project.publish(0, &project.release_ref(MAIN));
}

/// Replaces the addresses and folders in the units, as systemd does not run here.
fn run_with_settings_of_services(project: &mut PublishedProject) {
    let folder = project.ci.path("publisher").display().to_string();
    let (source, build, public) =
        (project.settings["SOURCE"].clone(), project.build.clone(), project.public.clone());
    let read = |name: &str| {
        (fs::read_to_string(Path::new(EXAMPLE).join(name))
            .unwrap()
            .replace("https://github.com/acme/app", &source))
        .replace("ghcr.io/acme/app-build", &build)
        .replace("ghcr.io/acme/app", &public)
        .replace("/etc/quorate-publish", &folder)
        .replace("/usr/local/bin/", "")
        .replace("%d", &folder)
        .replace("%C/%N", &folder)
    };

    for (name, version) in [("quorate-publish-all.service", "1.0.0"), ("quorate-publish.service", "1.1.0")] {
        let (unit, settings) = (read(name), read("settings"));
        assert!(unit.contains(&format!("EnvironmentFile={folder}/settings")), "{unit}");

        project.settings.retain(|name, _| name == "QUORATE_TRUSTED_ROOT");
        for setting in
            unit.lines().filter_map(|line| line.strip_prefix("Environment=")).chain(settings.lines())
        {
            let (name, value) = setting.split_once('=').unwrap();
            project.set(name, value);
        }
        unit.lines()
            .find_map(|line| line.strip_prefix("ExecStart="))
            .unwrap()
            .clone_into(&mut project.command);
        project.publish(0, &project.release(version));
    }
}
