//! What `rebuild` refuses without an option, and how it recovers by itself.

use quorate_bed::{Auth, Registry, RegistryOptions};
use quorate_support::ProgramOutput;
use quorate_support::upstream::{UpstreamProject, list_build_statuses};

use super::fake_nix::{IMAGE, new_project, publish_and_vote, publish_candidate};

fn assert_statuses(project: &UpstreamProject, options: &[&str], code: i32, statuses: &[&str]) {
    assert_eq!(list_build_statuses(&project.rebuild(options).exits(code)), statuses, "{options:?}");
}

#[test]
fn only_the_default_branch_counts_without_an_option() {
    let project = new_project();
    project.git(&["switch", "--quiet", "--create", "trunk"]);
    publish_and_vote(&project, "v1.0.0");
    for (start, tag) in [(["--create", "main"], "v1.0.1"), (["--detach", "trunk"], "v1.0.2")] {
        project.git(&[&["switch", "--quiet"][..], &start].concat());
        publish_and_vote(&project, tag);
    }

    // A checkout that is detached has no default branch.
    project.rebuild(&[]).exits(2).notes("`--on-branch`");
    project.git(&["switch", "--quiet", "trunk"]);
    project.git(&["tag", "HEAD-of-thief", "v1.0.2"]);
    let only_versions = |more: &[&'static str]| [&["--ref", "v*"], more].concat();

    project.rebuild(&only_versions(&["--dry-run"])).exits(1).notes("--on-branch 'main,release/*'");
    let off_branch = ["v1.0.1 source-off-branch", "v1.0.2 source-off-branch"];
    assert_statuses(&project, &only_versions(&[]), 1, &["v1.0.0 voted", off_branch[0], off_branch[1]]);
    let backport = only_versions(&["--on-branch", "trunk,main"]);
    assert_statuses(&project, &backport, 1, &["v1.0.0 already", "v1.0.1 voted", off_branch[1]]);
    let any = only_versions(&["--on-branch", "any"]);
    assert_statuses(&project, &any, 0, &["v1.0.0 already", "v1.0.1 already", "v1.0.2 voted"]);
    project.rebuild(&["--on-branch", "any,main"]).exits(2).fails_with("refs/heads/any");
}

#[test]
fn a_named_branch_only_counts_for_its_own_builds() {
    let project = new_project();
    project.commit_and_tag("start");
    project.git(&["tag", "--delete", "start"]);
    project.git(&["switch", "--quiet", "--create", "stable"]);
    let commit = publish_candidate(&project, "v1.0.0", "stable");
    for git_ref in ["refs/heads/stable", "refs/tags/v1.0.0"] {
        project.vote(&commit, git_ref, IMAGE, &[]);
    }
    project.git(&["switch", "--quiet", "main"]);

    let named = ["stable unbuilt", "v1.0.0 source-off-branch"];
    let unnamed = ["stable source-off-branch", "v1.0.0 source-off-branch"];
    assert_statuses(&project, &["--dry-run", "--ref", "refs/*"], 1, &unnamed);
    assert_statuses(&project, &["--dry-run", "--ref", "stable,v*"], 1, &named);
    assert_statuses(&project, &["--dry-run", "--ref", "stable,v*", "--on-branch", "main"], 1, &unnamed);
    project.env.edit_policy("targets", "refs = [\"stable\", \"v*\"]\ntargets");
    assert_statuses(&project, &["--dry-run", "--ref", "refs/*"], 1, &named);
}

#[test]
fn git_is_asked_once_for_each_required_branch() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.git(&["switch", "--quiet", "--create", "topic"]);
    for patch in 1..=5 {
        project.commit_and_tag(&format!("v1.0.{patch}"));
        project.git(&["branch", &format!("topic-{patch}")]);
    }
    project.git(&["switch", "--quiet", "main"]);

    for (branches, questions) in [(&[][..], 1), (&["--on-branch", "main,other,topic-1"], 2)] {
        let run = project.rebuild(&[&["--dry-run", "--newest", "2", "--verbose"], branches].concat());
        assert!(list_build_statuses(&run).contains(&"v1.0.0 unbuilt".to_owned()), "{}", run.stdout);
        assert_eq!(run.stderr.matches(" --merged ").count(), questions, "{}", run.stderr);
    }
}

#[test]
fn an_old_nix_builds_for_no_vote() {
    let project = new_project();
    let commit = publish_and_vote(&project, "v1.0.0");
    let script = project.read("bin/nix");
    let install = |version: &str| {
        project.env.write("bin/nix", script.replace("(Nix) ${NIX_FAKE_VERSION-2.34.0}", version));
    };

    for (version, name) in [("(Nix) 2.19.7", "Nix 2.19.7"), ("(Lix, like Nix) 2.93.3", "Lix 2.93.3")] {
        install(version);
        project.rebuild(&["--every", "1h"]).exits(2).fails_with(&format!("{name} builds for no vote"));
        project.build_only(&["--state", "other"]).exits(2).fails_with("builds for no vote");
    }
    assert_eq!(project.read("builds.log"), "");

    let mut check =
        project.rebuild_command_without_key(&["--check", "--package", "app", "--state", "../state"]);
    ProgramOutput::from_command(check.current_dir(project.env.path("origin"))).exits(0);
    project.rebuild(&["--sign-only", "builds"]).exits(0);
    install("(Nix) 2.20.0");
    project.rebuild(&[]).exits(0);
    assert!(project.is_approved(&commit));
}

#[test]
fn a_failed_build_is_repeated_in_the_next_round_and_then_pauses() {
    let project = new_project();
    publish_and_vote(&project, "v1.0.0");
    project.env.write("hook", "exit 1");

    let count_builds = || {
        project.rebuild(&[]).exits(3);
        project.read("builds.log").lines().count()
    };
    assert_eq!([(); 3].map(|()| count_builds()), [1, 2, 2]);
}

#[test]
fn a_denied_upload_shows_before_the_first_release() {
    let project = new_project();
    project.commit_and_tag("v1.0.0");
    let auth = Auth::Basic { user: "home".to_owned(), password: "secret".to_owned() };
    let private = Registry::start(RegistryOptions { auth, ..RegistryOptions::default() });
    let votes = format!("--votes-to={}/home/votes", private.host());

    let denied = project.rebuild(&[&votes]).exits(3);
    assert_eq!(list_build_statuses(&denied), ["- failed", "v1.0.0 waiting"]);
    assert!(denied.stdout.contains("this builder cannot store votes"), "{}", denied.stdout);

    project.rebuild(&[&votes, "--dry-run"]).exits(0);
    let mut with_login =
        project.rebuild_command(&[&votes, "--creds-env", &format!("{}=LOGIN", private.host())]);
    ProgramOutput::from_command(with_login.env("LOGIN", "home:secret")).exits(0);
    project.rebuild(&[]).exits(0);
}
