//! Private keys stay out of commits, and out of commands that cannot use them.

use quorate_support::{ProgramOutput, TestEnv, run_git};

#[test]
fn no_key_is_generated_where_git_would_add_it() {
    let env = TestEnv::start();
    run_git(env.folder(), &["init", "-q", "app"]);
    env.write("app/.gitignore", "ignored.key\nsecrets/\n");
    let run = |line: &str| ProgramOutput::from_command(&mut env.example_command(line));
    run("mkdir app/keys app/secrets").exits(0);

    for line in [
        "quorate key generate 'app/keys/[a].key'",
        "cd app; quorate key generate :ignored.key",
        "cd app/keys; quorate key generate ../ci.key",
    ] {
        run(line).exits(2).fails_with("into your next commit");
    }
    let refused = run("cd app; quorate key generate ci.key").exits(2).stderr;
    assert_eq!(refused.lines().last(), Some("quorate key generate ../ci.key"));

    for file in ["../ci.key", "ignored.key", "secrets/ci.key", ".git/ci.key"] {
        assert_eq!(run(&format!("cd app; quorate key generate {file}")).exits(0).stderr, "", "{file}");
    }
    run_git(&env.path("app"), &["add", "."]);
    assert_eq!(run_git(&env.path("app"), &["ls-files"]), ".gitignore\nignored.key.pub");

    let refused = run("cd app; quorate anchor key r.example/app log.key").exits(2).stderr;
    assert_eq!(refused.lines().last(), Some("quorate anchor key r.example/app ../log.key"));
    assert!(!env.path("app/log.key").exists());
    let line = run("cd app; quorate anchor key r.example/app ../log.key").exits(0).stdout;
    run("cd app; quorate anchor key r.example/app secrets/log.key").exits(0);
    // For an existing key, the command only prints its line.
    assert_eq!(
        run("cd app; cp ../log.key .; quorate anchor key r.example/app log.key").exits(0).stdout,
        line
    );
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
