//! `push` and `assemble` find the policy from a subfolder, so that they take no release tag there (invariant 7).

use quorate_support::{ProgramOutput, TestEnv, build_image};

const USES_TOP: &str = "note: using the policy `../../quorate.toml`";

/// The folder `app` has the policy, and `app/build/out` and `outside` have none. Nor has the folder above them.
fn start_with_project() -> TestEnv {
    let env =
        TestEnv::start().with_one_platform().with_rules("tag = [{ name = '{version}', rule = 'immutable' }]");
    env.write("image.tar", build_image("amd64", "unvoted").docker_archive());
    run(
        &env,
        "mkdir -p app/build/out outside; mv quorate.toml *.pub app; quorate push image.tar APP:git-1-amd64",
    )
    .exits(0);
    env
}

fn run(env: &TestEnv, lines: &str) -> ProgramOutput {
    ProgramOutput::from_command(&mut env.example_command(&lines.replace("APP", &env.repository())))
}

fn list_writers(tag: &str) -> [String; 2] {
    [format!("quorate push $HOME/image.tar APP:{tag}"), format!("quorate assemble APP:{tag} APP:git-1-amd64")]
}

#[test]
fn a_subfolder_of_the_checkout_takes_no_version() {
    let env = start_with_project();
    run(&env, "git init -q app").exits(0);

    for command in list_writers("1.4.2") {
        run(&env, &format!("cd app/build/out; {command}")).exits(2).notes(USES_TOP);
    }
    assert_eq!(env.tag_digest("1.4.2"), None);

    for tag in ["git-v1.4.2", "1.4.2-amd64", "pr-12"] {
        run(&env, &format!("cd app/build/out; quorate push $HOME/image.tar APP:{tag}")).exits(0);
    }
    run(&env, "cd app/build/out; quorate assemble APP:git-1").exits(0);
}

#[test]
fn outside_a_checkout_the_workspace_of_the_job_has_the_policy() {
    let env = start_with_project();
    for variables in [
        "GITHUB_WORKSPACE=$HOME/app",
        "CI_PROJECT_DIR=$HOME/app",
        "CIRCLE_WORKING_DIRECTORY='~/app'",
        "JENKINS_URL=j WORKSPACE=$HOME/app",
    ] {
        for command in list_writers("1.4.2") {
            run(&env, &format!("cd outside; {variables} {command}")).exits(2).notes("/app/quorate.toml`");
            run(&env, &format!("cd app/build/out; {variables} {command}")).exits(2).notes(USES_TOP);
        }
    }
    assert_eq!(env.tag_digest("1.4.2"), None);
}

#[test]
fn the_search_ends_at_the_top_and_then_the_named_tag_is_written() {
    let env = start_with_project();
    for (version, place) in [
        ("1.0.0", "cd app/build/out;"),
        ("1.1.0", "cd outside; WORKSPACE=$HOME/app"),
        ("1.2.0", "git init -q app; git init -q app/build; cd app/build/out; GITHUB_WORKSPACE=$HOME/app"),
    ] {
        run(&env, &format!("{place} quorate push $HOME/image.tar APP:{version}"))
            .exits(0)
            .notes("without a quorum");
        assert!(env.tag_digest(version).is_some());
    }
}

#[test]
fn the_nearest_policy_applies_even_if_it_does_not_load() {
    let env = start_with_project();
    run(&env, "git init -q app; cp app/quorate.toml app/build").exits(0);

    for command in list_writers("1.4.2") {
        run(&env, &format!("cd app/build/out; {command}"))
            .exits(2)
            .fails_with("the policy `../quorate.toml` is refused");
    }
    run(&env, "cd app/build/out; quorate push $HOME/image.tar APP:pr-12")
        .exits(0)
        .notes("so the command continues");
}
