//! Private keys stay out of commits, and out of commands that cannot use them.

use quorate_support::{ProgramOutput, TestEnv, run_git};

#[test]
fn a_new_key_gets_a_warning_if_git_would_add_it() {
    let env = TestEnv::start();
    run_git(env.folder(), &["init", "-q", "app"]);
    env.write("app/.gitignore", "ignored.key\n");

    for (line, is_added) in [
        ("cd app; quorate key generate ci.key", true),
        ("mkdir app/keys; quorate key generate 'app/keys/[a].key'", true),
        ("cd app; quorate anchor key r.example/app log.key", true),
        ("cd app; quorate key generate ignored.key", false),
        ("cd app; quorate key generate ../outside.key", false),
    ] {
        let run = ProgramOutput::from_command(&mut env.example_command(line)).exits(0);
        assert_eq!(run.stderr.contains("warning: `git add`"), is_added, "{line}: {}", run.stderr);
    }
}

#[test]
fn git_adds_no_key_of_the_webhook() {
    let env = TestEnv::start();
    run_git(env.folder(), &["init", "-q", "app"]);
    env.quorate(&["webhook", "certificate", "app/webhook"]).exits(0);

    run_git(&env.path("app"), &["add", "."]);
    let added = run_git(&env.path("app"), &["ls-files"]);
    assert!(added.contains("ca.crt") && !added.contains(".key"), "{added}");
}

#[test]
fn no_command_is_printed_with_a_key_that_cannot_vote() {
    let env = TestEnv::start();
    env.quorate(&["key", "generate", "stranger.key"]).exits(0);

    for (key, is_usable) in [("github.key", true), ("github.key.pub", false), ("stranger.key", false)] {
        let stop = env.quorate(&["attest", &env.reference("git-1"), "--key", key]).exits(2).stderr;
        assert_eq!(stop.contains("\nquorate attest"), is_usable, "{stop}");
    }
}
